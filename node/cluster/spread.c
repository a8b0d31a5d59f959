/* A proposal with @everywhere is answered when the other living nodes have applied it, too. So a client that has made a
 * user, or changed a rule, finds it at whichever node it asks next.
 *
 * The proposing node asks one node after the other to apply the command's index. Such commands are rare. */
#include <sys/param.h>

#include "node/cluster/call.h"
#include "proto/base/cursor.h"

#define SPREAD_VERSION 7 /* older nodes do not answer the question */

/* ---- the proposing node ------------------------------------------------------------------------------------------ */

/* The living node with the lowest id above @after. 0: there is none. */
static uint32_t next_node(const struct cluster *c, uint32_t after)
{
    const struct metadata_fsm *m = cluster_metadata(c);
    uint32_t next = 0;

    for (uint32_t i = 0; i < metadata_fsm_nodes(m); i++) {
        uint32_t node = metadata_fsm_node_at(m, i)->node;
        if (node > after && (next == 0 || node < next) && node != c->node && cluster_node_alive(c, node)) {
            next = node;
        }
    }
    return next;
}

static void ask_next(struct cluster_call *call)
{
    uint8_t question[sizeof call->index];
    struct writer w;

    call->ask.node = next_node(call->cluster, call->ask.node);
    if (call->ask.node == 0) {
        call_finish(call, 0);
        return;
    }
    writer_init(&w, question, sizeof question);
    writer_u64(&w, call->index);
    cluster_ask(call->cluster, &call->ask, question, sizeof question);
}

/* An error changes nothing: the command is committed, and that node gets it when it can. */
static void answered(struct cluster_ask *ask, int error, const uint8_t *bytes, size_t size)
{
    ask_next(container_of(ask, struct cluster_call, ask));
}

void call_spread(struct cluster_call *call)
{
    uint64_t now_ms = env_now_ms(call->cluster->env);

    if (metadata_fsm_version(cluster_metadata(call->cluster)) < SPREAD_VERSION || now_ms >= call->deadline_ms) {
        call_finish(call, 0);
        return;
    }
    /* The answer must reach the client before its own time limit, also if a node hangs. */
    call->deadline_ms = now_ms + MIN(CLUSTER_SPREAD_TIMEOUT_MS, (call->deadline_ms - now_ms) / 2);
    call->state = CALL_SPREADING;
    call->ask.subject = CLUSTER_ASK_APPLY;
    call->ask.done = answered;
    ask_next(call);
}

/* ---- the other nodes --------------------------------------------------------------------------------------------- */

void call_spread_serve(void *cluster, uint32_t node, uint64_t id, const uint8_t *bytes, size_t size)
{
    struct cluster *c = cluster;
    struct cluster_call *call;
    struct cursor question;
    uint64_t index;

    cursor_init(&question, bytes, size);
    index = cursor_u64(&question);
    call = cursor_failed(&question) || c->closing ? NULL : call_new(c, CALL_KIND_APPLY, CLUSTER_SPREAD_TIMEOUT_MS);
    if (call != NULL) {
        call->remote_node = node;
        call->remote_id = id;
        call->index = index;
        call->state = CALL_APPLYING;
    }
}
