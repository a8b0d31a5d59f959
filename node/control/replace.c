/* Replaces a replica whose records are corrupt with a successor that has a new id on the same disk. The replica's node
 * asks the metadata for a successor, deletes the old records (reconcile.c) and joins with an empty log. The leader of the
 * group exchanges the two (moves.c). */
#include "node/cluster/leaders.h"
#include "node/control/control_internal.h"
#include "raft/group/election/force.h"

static void replace_corrupt(struct control *c);

static void proposed(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    struct control *c = container_of(proposal, struct control, replace.proposal);
    c->replace.proposing = false;
    if (error == 0) {
        log_event(c->env->logger, LOG_INFO, "replica_replaced", "group=%llu new_replica=%llu node=%u",
                  (unsigned long long)c->replace.group, (unsigned long long)reply->value, c->node);
    }
    if (error == 0 && !c->closing) {
        replace_corrupt(c); /* thousands may wait */
    }
}

void replace_propose(struct control *c, uint64_t group, uint64_t replica, const struct metadata_node *n,
                     struct cluster_proposal *proposal)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__ReplaceReplica body = CAIRN__COMMAND__REPLACE_REPLICA__INIT;
    body.group = group;
    body.old_replica = replica;
    body.node = n->node;
    body.disk_id.data = (uint8_t *)(uintptr_t)n->disk_id.bytes;
    body.disk_id.len = sizeof n->disk_id.bytes;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_REPLACE_REPLICA;
    command.replace_replica = &body;
    proposal->timeout_ms = CONTROL_PROPOSAL_TIMEOUT_MS;
    cluster_propose(c->cluster, &command, proposal);
}

static void tell_leader(struct control *c, const struct local *l)
{
    uint32_t leader = cluster_leader_of(c->cluster, l->group, NULL);

    if (l->corrupt && leader != 0 && leader != c->node) {
        group_host_say_lost(shard_host(shards_at(c->shards, 0)), leader, l->group, l->replica);
    }
}

static void propose_successor(struct control *c, const struct local *l)
{
    tell_leader(c, l); /* the last chance: the successor does not know the old id */
    c->replace.proposing = true;
    c->replace.group = l->group;
    c->replace.proposal.done = proposed;
    replace_propose(c, l->group, l->replica, metadata_fsm_node(c->metadata, c->node), &c->replace.proposal);
}

/* Whether enough replicas are left that could admit a successor. Those that a move has just added may be empty, so they
 * do not count. But the group began the move without them, and a replica that is in no log has no records to keep. */
static bool healable(const struct metadata_partition *p, const struct metadata_replica *mine, const struct local *l)
{
    uint32_t nodes[METADATA_REPLICAS_MAX];
    return mine->adding || (p->moves && l->untraced) || metadata_partition_origin(p, nodes) >= 3;
}

/* Without a leader nobody could feed a successor, and the damaged records may be the best that is left. */
static bool is_led(const struct control *c, uint64_t group)
{
    uint32_t leader = cluster_leader_of(c->cluster, group, NULL);
    return leader != 0 && leader != c->node && cluster_node_alive(c->cluster, leader);
}

static void replace_corrupt(struct control *c)
{
    list_for_each (pos, &c->reconcile.failed) {
        struct local *l = list_entry(pos, struct local, failed_link);
        const struct metadata_partition *p;
        const struct metadata_replica *mine;
        if (l->state != LOCAL_FAILED || !l->corrupt) {
            continue;
        }
        p = metadata_fsm_stored_partition(c->metadata, l->group);
        mine = p == NULL ? NULL : reconcile_own_replica(c, p);
        if (mine == NULL || mine->replica != l->replica || mine->removing) {
            continue; /* deleted, already replaced, or about to go */
        }
        if (healable(p, mine, l) && is_led(c, l->group)) {
            propose_successor(c, l);
            return;
        }
        if (!healable(p, mine, l) && !l->hopeless_told) {
            l->hopeless_told = true;
            log_event(c->env->logger, LOG_ERROR, "replica_not_replaceable",
                      "group=%llu topic=%s partition=%u replicas=%u text=\"too few replicas are left to heal it; "
                      "see: cairn partition recover --help\"",
                      (unsigned long long)l->group, p->topic->name, p->partition, p->n_replicas);
        }
    }
}

/* Whether each replica that the metadata wants here is in a log. */
static bool all_traced(const struct control *c)
{
    list_for_each (pos, &c->reconcile.failed) {
        if (list_entry(pos, struct local, failed_link)->untraced) {
            return false;
        }
    }
    return reconcile_settled(c);
}

/* Without a majority no new leader is announced, so other nodes would name a stopped one for ever. */
static void deny_stopped(struct control *c)
{
    list_for_each (pos, &c->reconcile.failed) {
        const struct local *l = list_entry(pos, struct local, failed_link);
        if (l->state == LOCAL_FAILED) {
            cluster_leader_deny(c->cluster, l->group);
            tell_leader(c, l);
        }
    }
}

void replace_tick(struct control *c, uint64_t now_ms)
{
    if (now_ms < c->replace.next_ms || !cluster_metadata_confirmed(c->cluster) || !c->reconcile.scanned) {
        return;
    }
    c->replace.next_ms = now_ms + CONTROL_REPLACE_MS;
    deny_stopped(c);
    if (all_traced(c)) {
        cluster_logs_healed(c->cluster);
    }
    if (!c->replace.proposing) {
        replace_corrupt(c);
    }
}
