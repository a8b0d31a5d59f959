/* Preferred leaders: hands over what this node leads, and waits for the other nodes to do the same. */
#include "node/fsm/metadata/offsets_topic.h"
#include "node/service/service_internal.h"

static void release_one(struct service_parts *p)
{
    p->pending--;
    if (p->pending == 0) {
        p->done(p);
    }
}

static void transferred(struct shard_op *op)
{
    release_one(container_of(op, struct service_part, op.transfer.op)->request);
}

/* True while it is worth waiting for. */
static bool look(struct service_part *part, bool first)
{
    struct service *s = part->request->service;
    const struct metadata_partition *at =
        metadata_topic_partition(metadata_readable_topic(service_metadata(s), &part->topic_id), part->partition);

    if (at == NULL) {
        part->error = ERR_UNKNOWN_TOPIC;
        return false;
    }
    if (cluster_leader_of(service_cluster(s), at->group, NULL) == at->preferred_node) {
        part->error = first ? ERR_EXISTS : 0;
        return false;
    }
    if (at->preferred_node != service_self(s) &&
        !service_node_alive(s, at->preferred_node)) {
        part->error = ERR_LEADER_NOT_READY;
        return false;
    }
    part->error = ERR_TIMEOUT;
    if (first && cluster_leader_of(service_cluster(s), at->group, NULL) == service_self(s)) {
        part->op.transfer.group = at->group;
        part->op.transfer.node = at->preferred_node;
        part->op.transfer.op.run = replica_transfer_run;
        part->op.transfer.op.done = transferred;
        part->request->pending++;
        shards_submit(cluster_shards(service_cluster(s)), at->group, &part->op.transfer.op);
    }
    return true;
}

static bool all_elected(struct service *s, struct service_wait *wait)
{
    struct service_parts *p = container_of(wait, struct service_parts, wait);
    bool waiting = false;

    for (uint32_t i = 0; i < p->n; i++) {
        p->parts[i].waiting = p->parts[i].waiting && look(&p->parts[i], false);
        waiting = waiting || p->parts[i].waiting;
    }
    return !waiting;
}

static void elections_awaited(struct service_wait *wait, int error)
{
    release_one(container_of(wait, struct service_parts, wait)); /* each part has its own error */
}

void service_elect_leaders(struct service *s, const struct service_context *ctx, struct service_parts *p)
{
    uint64_t now_ms = env_now_ms(s->env);
    uint64_t deadline_ms = ctx->deadline_ms == 0 ? now_ms : service_deadline_of(s, ctx);

    p->pending = 1;
    for (uint32_t i = 0; i < p->n; i++) {
        p->parts[i].request = p;
        p->parts[i].waiting = look(&p->parts[i], true);
    }
    p->wait = (struct service_wait){.holds = all_elected, .done = elections_awaited};
    if (deadline_ms <= now_ms || !service_await(s, &p->wait, (uint32_t)(deadline_ms - now_ms))) {
        release_one(p);
    }
}
