/* A proposal with @everywhere is answered when the other living nodes have applied it, too. So a client that has made a
 * user, or changed a rule, finds it at whichever node it asks next.
 *
 * The proposing node asks all of them at once to apply the command's index. */
#include <stdlib.h>
#include <sys/param.h>

#include "node/cluster/call.h"
#include "node/cluster/condition.h"
#include "proto/base/cursor.h"

/* ---- the proposing node ------------------------------------------------------------------------------------------ */

/* The questions of one call. It is freed with the call, so never inside cluster_ask(). */
struct spread {
    uint32_t awaited; /* answers, plus one while the questions are being sent */
    uint32_t n;
    struct spread_ask {
        struct cluster_ask ask;
        struct cluster_call *call;
        bool has_applied;
    } asks[];
};

static void count_down(struct cluster_call *call)
{
    call->spread->awaited--;
    if (call->spread->awaited == 0) {
        call_finish(call, 0);
    }
}

/* An error does not fail the call: the command is committed, and that node gets it when it can. A node also answers when
 * its own wait has timed out, which is after this call's deadline. */
static void answered(struct cluster_ask *ask, int error, const uint8_t *bytes, size_t size)
{
    struct spread_ask *one = container_of(ask, struct spread_ask, ask);

    one->has_applied = error == 0 && env_now_ms(one->call->cluster->env) + CLUSTER_TICK_MS < one->call->deadline_ms;
    count_down(one->call);
}

static bool has_applied(const struct cluster_call *call, uint32_t node)
{
    for (uint32_t i = 0; call->spread != NULL && i < call->spread->n; i++) {
        if (call->spread->asks[i].ask.node == node) {
            return call->spread->asks[i].has_applied;
        }
    }
    return node == call->cluster->node && metadata_fsm_index(cluster_metadata(call->cluster)) >= call->index;
}

void call_spread_confirmations(const struct cluster_call *call, struct cluster_confirmations *out)
{
    const struct metadata_fsm *m = cluster_metadata(call->cluster);

    out->n_confirmed = 0;
    out->n_unconfirmed = 0;
    for (uint32_t i = 0; i < metadata_fsm_nodes(m); i++) {
        uint32_t node = metadata_fsm_node_at(m, i)->node;
        if (has_applied(call, node)) {
            out->n_confirmed++;
        } else {
            out->unconfirmed[out->n_unconfirmed++] = node;
        }
    }
}

/* A node that reports that it gets no changes would delay each one until the time limit. It is asked only if the caller
 * is told which nodes have confirmed. */
static bool is_awaited(const struct cluster_call *call, uint32_t node)
{
    uint32_t faults = NODE_LINKS_BAD | NODE_OUTDATED | NODE_DISK_HANGS | NODE_SHARD_BLOCKED;
    uint32_t condition = cluster_node_condition(call->cluster, node);
    bool is_sick = (condition & faults) != 0 && (condition & NODE_RECOVERING) != 0;

    return cluster_node_alive(call->cluster, node) && (!is_sick || call->proposal->confirmations != NULL);
}

static void ask_living_nodes(struct cluster_call *call)
{
    struct cluster *c = call->cluster;
    const struct metadata_fsm *m = cluster_metadata(c);
    struct spread *spread = call->spread;
    uint8_t question[sizeof call->index];
    struct writer w;

    writer_init(&w, question, sizeof question);
    writer_u64(&w, call->index);
    spread->awaited = 1;
    for (uint32_t i = 0; i < metadata_fsm_nodes(m); i++) {
        uint32_t node = metadata_fsm_node_at(m, i)->node;
        if (node != c->node && is_awaited(call, node)) {
            struct spread_ask *one = &spread->asks[spread->n++];
            one->call = call;
            one->ask = (struct cluster_ask){.node = node, .subject = CLUSTER_ASK_APPLY, .done = answered};
            spread->awaited++;
            cluster_ask(c, &one->ask, question, sizeof question);
        }
    }
    count_down(call);
}

void call_spread_end(struct cluster_call *call)
{
    for (uint32_t i = 0; call->spread != NULL && i < call->spread->n; i++) {
        list_remove(&call->spread->asks[i].ask.link);
    }
}

void call_spread(struct cluster_call *call)
{
    const struct metadata_fsm *m = cluster_metadata(call->cluster);
    uint64_t now_ms = env_now_ms(call->cluster->env);

    if (now_ms < call->deadline_ms) {
        call->spread = calloc(1, sizeof *call->spread + metadata_fsm_nodes(m) * sizeof call->spread->asks[0]);
    }
    if (call->spread == NULL) {
        call_finish(call, 0);
        return;
    }
    /* The answer must reach the client before its own time limit, also if a node hangs. */
    call->deadline_ms = now_ms + MIN(CLUSTER_SPREAD_TIMEOUT_MS, (call->deadline_ms - now_ms) / 2);
    call->state = CALL_SPREADING;
    ask_living_nodes(call);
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
