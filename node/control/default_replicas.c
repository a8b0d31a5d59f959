/* Gives topics that were created in a small cluster the rest of their default replicas, as nodes join. The leader of
 * the metadata group begins the moves that "cairn topic alter --replicas" would. So they obey the same throttle, pause
 * and limit for copies. */
#include "node/control/control_internal.h"
#include "proto/base/mutant.h"

static uint32_t usable_nodes(const struct control *c)
{
    uint32_t usable = 0;

    for (uint32_t i = 0; i < metadata_fsm_nodes(c->metadata); i++) {
        const struct metadata_node *n = metadata_fsm_node_at(c->metadata, i);
        usable += !n->leaving && cluster_node_alive(c->cluster, n->node) && !cluster_node_full(c->cluster, n->node);
    }
    return usable;
}

/* On the way to the default, even numbers are left out: they survive no more failures than one replica less, and a
 * partition with two goes offline when either node stops. */
static uint32_t replicas_due(const struct metadata_topic *t, uint32_t nodes)
{
    if (nodes >= t->default_replicas) {
        return t->default_replicas;
    }
    return nodes % 2 == 0 && nodes > 0 && !MUTANT(DEFAULT_REPLICAS_BECOME_TWO) ? nodes - 1 : nodes;
}

static void proposed(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    container_of(proposal, struct default_replicas, proposal)->proposing = false; /* the next round sees the result */
}

static void propose(struct control *c, struct control_move *moves, uint32_t n)
{
    struct default_replicas *d = &c->default_replicas;
    Cairn__Command__MetadataCommand *command;

    if (control_move(c, moves, n, &command) != 0) {
        return;
    }
    Cairn__Command__MovePartitions *body = command->move_partitions;
    for (size_t i = 0; i < body->n_moves; i++) {
        body->moves[i]->by_default = true;
    }
    if (body->n_moves > 0) {
        log_event(c->env->logger, LOG_INFO, "default_replicas_added", "partitions=%zu", body->n_moves);
        d->proposing = true;
        d->proposal.done = proposed;
        d->proposal.timeout_ms = CONTROL_PROPOSAL_TIMEOUT_MS;
        cluster_propose(c->cluster, command, &d->proposal);
    }
    cairn__command__metadata_command__free_unpacked(command, nullptr);
}

void default_replicas_tick(struct control *c, uint64_t now_ms)
{
    struct default_replicas *d = &c->default_replicas;

    if (now_ms < d->next_ms || d->proposing || !cluster_leads_metadata(c->cluster) ||
        d->complete_revision == metadata_fsm_revision(c->metadata)) {
        return;
    }
    d->next_ms = now_ms + CONTROL_EVACUATE_MS;

    struct control_move moves[CONTROL_EVACUATE_BATCH];
    uint32_t nodes = usable_nodes(c);
    uint32_t n = 0;
    bool is_complete = true;
    metadata_for_each_partition (p, c->metadata) {
        uint32_t due = replicas_due(p->topic, nodes);
        is_complete &= p->n_replicas >= p->topic->default_replicas;
        if (n < CONTROL_EVACUATE_BATCH && !p->moves && p->n_replicas < due &&
            cluster_node_alive(c->cluster, cluster_leader_of(c->cluster, p->group, nullptr))) {
            moves[n++] = (struct control_move){.group = p->group, .replicas = due};
        }
    }
    d->complete_revision = is_complete ? metadata_fsm_revision(c->metadata) : 0;
    if (n > 0) {
        propose(c, moves, n);
    }
}
