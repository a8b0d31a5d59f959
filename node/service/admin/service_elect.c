/* Asks the present leaders to hand over, and waits until they have. */
#include "node/service/admin/service_elect.h"

#include "node/fsm/metadata/offsets_topic.h"
#include "node/service/service_internal.h"
#include "node/service/task/peer.h"
#include "proto/native/cluster.pb-c.h"
#include "proto/native/merge.h"

#define ASK_EVERY_MS 500 /* a preferred replica may still be catching up */

struct elected_partition {
    struct uuid topic_id;
    uint32_t partition;
};

/* It has its own list, because a request without a timeout is answered at once. */
struct election {
    struct elected_partition *partitions;
    uint32_t n;
    uint64_t deadline_ms;
};

static const struct metadata_partition *find(const struct service *s, const struct uuid *topic_id, uint32_t partition)
{
    return metadata_topic_partition(metadata_readable_topic(service_metadata(s), topic_id), partition);
}

/* ERR_TIMEOUT: it is worth waiting for. */
static int status_of(const struct service *s, const struct metadata_partition *p)
{
    if (p == NULL) {
        return ERR_UNKNOWN_TOPIC;
    }
    if (cluster_leader_of(service_cluster(s), p->group, NULL) == p->preferred_node) {
        return 0;
    }
    if (p->preferred_node != service_self(s) && !service_node_alive(s, p->preferred_node)) {
        return ERR_LEADER_NOT_READY;
    }
    return ERR_TIMEOUT;
}

/* ---- the present leaders ---- */

static void respond(struct task *t)
{
    peer_respond_bytes(t, NULL, 0);
}

/* A node that is drained, faulty or full would only hand the leadership on again. */
static bool may_lead(const struct service *s, const Cairn__Cluster__PreferredLeader *wanted)
{
    return control_node_steady(service_control(s), wanted->node) &&
           !cluster_log_full(service_cluster(s), wanted->node, wanted->group);
}

/* A hand-over to a replica that is behind would stop the partition, so that one is left for a later request. */
void service_handle_elect(struct task *t, void *data)
{
    const Cairn__Cluster__PreferredLeaders *m = data;
    struct replica_transfer *transfers = task_alloc(t, m->n_leaders + 1, sizeof *transfers);

    if (transfers == NULL) {
        return;
    }
    for (size_t i = 0; i < m->n_leaders; i++) {
        const Cairn__Cluster__PreferredLeader *wanted = m->leaders[i];
        if (cluster_leader_of(service_cluster(t->service), wanted->group, NULL) != service_self(t->service) ||
            !may_lead(t->service, wanted)) {
            continue;
        }
        transfers[i] = (struct replica_transfer){.op.run = replica_transfer_run,
                                                 .group = wanted->group,
                                                 .node = wanted->node,
                                                 .replica = wanted->replica,
                                                 .urgency = TRANSFER_IF_LEVEL};
        task_on_shard(t, wanted->group, &transfers[i].op, NULL);
    }
    task_when_idle(t, respond);
}

/* ---- the node that has the request ---- */

/* Without memory, the list is incomplete until the next time. */
static void list_outstanding(const struct task *t, Cairn__Cluster__PreferredLeaders *out)
{
    const struct election *e = t->state;

    for (uint32_t i = 0; i < e->n; i++) {
        const struct metadata_partition *p = find(t->service, &e->partitions[i].topic_id, e->partitions[i].partition);
        const struct metadata_replica *preferred =
            status_of(t->service, p) == ERR_TIMEOUT ? metadata_replica_on(p, p->preferred_node) : NULL;
        Cairn__Cluster__PreferredLeader *leader = preferred != NULL ? message_add(out, "leaders") : NULL;

        if (leader != NULL) {
            leader->group = p->group;
            leader->node = preferred->node;
            leader->replica = preferred->replica;
        }
    }
}

static void ask_leaders(struct task *t, void *data)
{
    const struct election *e = t->state;
    Cairn__Cluster__PreferredLeaders *request = message_new(&cairn__cluster__preferred_leaders__descriptor);

    if (request != NULL) {
        list_outstanding(t, request);
    }
    bool has_work = request != NULL && request->n_leaders > 0;
    if (has_work) {
        task_call(t, &(struct peer_call){.name = PEER_ELECT, .request = request, .node = PEER_ALL_LIVE_NODES}, NULL);
    }
    message_free(request);
    if (has_work && env_now_ms(t->service->env) + ASK_EVERY_MS < e->deadline_ms) {
        task_sleep(t, ASK_EVERY_MS, ask_leaders, NULL);
    } else {
        task_when_idle(t, task_finish);
    }
}

/* If this fails, the request times out, unless the leaderships return by themselves. */
static void begin_election(struct service *s, const struct service_parts *p, uint64_t deadline_ms)
{
    static const struct task_kind kind = {.size = sizeof(struct election)};
    struct task *t = task_new(s, &kind);
    struct elected_partition *partitions = t != NULL ? task_alloc(t, p->n + 1, sizeof *partitions) : NULL;

    if (partitions == NULL) {
        return;
    }
    struct election *e = t->state;
    *e = (struct election){.partitions = partitions, .deadline_ms = deadline_ms};
    for (uint32_t i = 0; i < p->n; i++) {
        if (p->parts[i].error == ERR_TIMEOUT) {
            partitions[e->n++] = (struct elected_partition){p->parts[i].topic_id, p->parts[i].partition};
        }
    }
    ask_leaders(t, NULL);
}

static bool all_elected(struct service *s, struct service_wait *wait)
{
    struct service_parts *p = container_of(wait, struct service_parts, wait);
    bool is_waiting = false;

    for (struct service_part *part = p->parts; part < p->parts + p->n; part++) {
        if (part->error == ERR_TIMEOUT) {
            part->error = status_of(s, find(s, &part->topic_id, part->partition));
        }
        is_waiting |= part->error == ERR_TIMEOUT;
    }
    return !is_waiting;
}

static void elections_awaited(struct service_wait *wait, int error)
{
    struct service_parts *p = container_of(wait, struct service_parts, wait);

    p->done(p); /* each part has its own error */
}

void service_elect_leaders(struct service *s, const struct service_context *ctx, struct service_parts *p)
{
    uint64_t now_ms = env_now_ms(s->env);
    uint64_t deadline_ms = ctx->deadline_ms == 0 ? now_ms : service_deadline_of(s, ctx);

    service_enter(ctx);
    for (struct service_part *part = p->parts; part < p->parts + p->n; part++) {
        int status = status_of(s, find(s, &part->topic_id, part->partition));
        part->error = status == 0 ? ERR_EXISTS : status;
    }
    begin_election(s, p, deadline_ms);
    p->wait = (struct service_wait){.holds = all_elected, .done = elections_awaited};
    if (deadline_ms <= now_ms || !service_await(s, &p->wait, (uint32_t)(deadline_ms - now_ms))) {
        p->done(p);
    }
}
