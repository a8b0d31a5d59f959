/* Describes the metadata group as its leader sees it, on any node. */
#include "node/cluster/call.h"

static int64_t last_of(const struct cluster *c, uint64_t replica)
{
    const struct core *core = group_core(c->metadata.group);
    uint64_t last;
    if (replica == core_replica(core)) {
        return (int64_t)core_last(core); /* the leader's log, of which a follower never has more */
    }
    return core_match(core, replica, &last) == 0 ? (int64_t)last : -1;
}

/* Runs on the leader. A member is up to date if it has what the log had at the previous tick; newer entries are still
 * on their way. */
void quorum_tick(struct cluster *c)
{
    struct quorum_levels before = c->levels;
    const struct core_config *config;

    if (!c->metadata.leading || c->metadata.group == NULL) {
        c->levels.last = 0;
        return;
    }
    config = group_config(c->metadata.group);
    for (uint32_t i = 0; i < config->n; i++) {
        uint64_t replica = config->members[i].id;
        int64_t level_ms = -1;
        for (uint32_t k = 0; k < CORE_MEMBERS_MAX; k++) {
            if (before.seen[k].replica == replica) {
                level_ms = before.seen[k].level_ms;
            }
        }
        if (before.last != 0 && last_of(c, replica) >= (int64_t)before.last) {
            level_ms = env_wall_ms(c->env);
        }
        c->levels.seen[i].replica = replica;
        c->levels.seen[i].level_ms = level_ms;
    }
    c->levels.last = core_last(group_core(c->metadata.group));
}

static void describe(struct cluster *c, struct cluster_quorum *q)
{
    const struct core *core = group_core(c->metadata.group);
    const struct core_config *config = group_config(c->metadata.group);
    int64_t wall_ms = env_wall_ms(c->env);

    q->leader = c->node;
    q->term = core_term(core);
    q->commit = core_commit(core);
    q->n = config->n;
    for (uint32_t i = 0; i < config->n; i++) {
        struct cluster_member *m = &q->members[i];
        uint64_t silent_ms;

        m->node = group_address_node(config->members[i].address);
        m->voter = config->members[i].role == CORE_VOTER;
        m->last = last_of(c, config->members[i].id);
        silent_ms = m->node == c->node ? 0 : transport_peer_silent_ms(c->transport, m->node);
        m->heard_ms = silent_ms == UINT64_MAX ? -1 : wall_ms - (int64_t)silent_ms;
        m->level_ms = c->levels.seen[i].replica == config->members[i].id ? c->levels.seen[i].level_ms : -1;
    }
}

Cairn__Cluster__MetadataGroup *quorum_tell(struct cluster *c, struct quorum_message *storage)
{
    struct cluster_quorum q;

    if (!c->metadata.leading) {
        return NULL;
    }
    describe(c, &q);
    cairn__cluster__metadata_group__init(&storage->group);
    storage->group.term = q.term;
    storage->group.commit = q.commit;
    storage->group.members = storage->pointers;
    storage->group.n_members = q.n;
    for (uint32_t i = 0; i < q.n; i++) {
        Cairn__Cluster__MetadataMember *m = &storage->members[i];
        cairn__cluster__metadata_member__init(m);
        m->node = q.members[i].node;
        m->voter = q.members[i].voter;
        m->last = q.members[i].last;
        m->heard_ms = q.members[i].heard_ms;
        m->level_ms = q.members[i].level_ms;
        storage->pointers[i] = m;
    }
    return &storage->group;
}

void quorum_take(struct cluster_quorum *q, uint32_t node, const Cairn__Cluster__MetadataGroup *group)
{
    q->leader = node;
    q->term = group->term;
    q->commit = group->commit;
    q->n = group->n_members < CORE_MEMBERS_MAX ? (uint32_t)group->n_members : CORE_MEMBERS_MAX;
    for (uint32_t i = 0; i < q->n; i++) {
        const Cairn__Cluster__MetadataMember *m = group->members[i];
        q->members[i] = (struct cluster_member){m->node, m->voter, m->last, m->heard_ms, m->level_ms};
    }
}

static void confirmed(struct cluster_barrier *barrier, int error)
{
    struct cluster_quorum *q = container_of(barrier, struct cluster_quorum, barrier);
    struct cluster *c = q->cluster;

    if (error == 0 && q->n == 0 && c->metadata.leading) {
        describe(c, q);
    } else if (error == 0 && q->n == 0) {
        error = ERR_LEADER_NOT_READY; /* this node has answered the barrier itself, and has lost the leadership since */
    }
    q->done(q, error);
}

void cluster_quorum(struct cluster *c, struct cluster_quorum *q)
{
    q->cluster = c;
    q->n = 0;
    q->barrier.done = confirmed;
    q->barrier.timeout_ms = q->timeout_ms;
    cluster_barrier_describe(c, &q->barrier, q);
}
