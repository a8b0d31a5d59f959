/* Which replicas a partition should have. The metadata only says what is wanted; the leader of the partition's group
 * changes the group's members one by one until it has exactly these (node/control/moves.c). A replica stays listed
 * until the leader has reported that, because its node deletes the data of a replica that is not listed. */
#include <string.h>

#include "node/fsm/cluster_features.h"
#include "node/fsm/metadata/metadata_disk_moves.h"
#include "node/fsm/metadata/metadata_state.h"
#include "proto/base/mutant.h"

uint32_t metadata_partition_origin(const struct metadata_partition *p, uint32_t nodes[METADATA_REPLICAS_MAX])
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < p->n_replicas; i++) {
        if (p->replicas[i].adding) {
            continue;
        }
        nodes[n++] = p->replicas[i].node;
        if (p->replicas[i].node == p->preferred_node) { /* it goes first, and the others keep their order */
            memmove(&nodes[1], &nodes[0], (n - 1) * sizeof nodes[0]);
            nodes[0] = p->preferred_node;
        }
    }
    return n;
}

static bool has_left_disk(const struct metadata_replica *r)
{
    return r->wanted_shard != 0 && !r->renew && !r->adding && !r->founder;
}

/* The replicas of a partition move one after another, so only the newest can still lack records. */
const struct metadata_replica *metadata_refilled_replica(const struct metadata_partition *p)
{
    const struct metadata_replica *newest = NULL;

    for (const struct metadata_replica *r = p->replicas; r < p->replicas + p->n_replicas; r++) {
        if (has_left_disk(r) && (newest == NULL || r->replica > newest->replica)) {
            newest = r;
        }
    }
    return newest;
}

bool metadata_disk_move_needs(const struct metadata_partition *p, uint32_t node, bool count_marked)
{
    const struct metadata_replica *own = metadata_replica_on(p, node);
    const struct metadata_replica *refilled = metadata_refilled_replica(p);
    uint32_t origin[METADATA_REPLICAS_MAX];
    bool lacks_voter = refilled != NULL && refilled != own;

    for (const struct metadata_replica *r = p->replicas; r < p->replicas + p->n_replicas; r++) {
        lacks_voter |= count_marked && r->renew && r != own;
    }
    return lacks_voter && own != NULL && !own->adding && metadata_partition_origin(p, origin) == 3;
}

void metadata_expect_replicas(const struct metadata_fsm *m, struct metadata_topic *t, uint32_t replicas)
{
    if (t == metadata_fsm_coordinators(m) || strcmp(t->name, METADATA_AUDIT_TOPIC) == 0) {
        replicas = METADATA_INTERNAL_REPLICAS;
    }
    if (m->cluster_version >= SAFE_DEFAULTS_VERSION && t->replication < replicas && replicas <= METADATA_REPLICAS_MAX &&
        !MUTANT(DEFAULT_REPLICAS_FORGOTTEN)) {
        t->default_replicas = replicas;
    }
}

uint64_t metadata_fsm_issued(const struct metadata_fsm *m)
{
    return m->replica_next;
}

static struct metadata_replica *replica_on(struct metadata_partition *p, const struct metadata_node *n)
{
    for (uint32_t i = 0; i < p->n_replicas; i++) {
        if (p->replicas[i].node == n->node && uuid_equal(&p->replicas[i].disk_id, &n->disk_id)) {
            return &p->replicas[i];
        }
    }
    return NULL;
}

/* The move only gives one replica another disk. */
static bool keeps_nodes(const Cairn__Command__PartitionMove *move)
{
    return move->disk != NULL && move->n_nodes == 0;
}

static bool disk_goal_fits(const struct metadata_partition *p, const Cairn__Command__PartitionMove *move,
                           struct metadata_reply *reply)
{
    const struct metadata_replica *r = metadata_replica_on(p, move->disk->node);
    bool is_wanted = keeps_nodes(move) && r != NULL && !r->removing;

    for (size_t i = 0; i < move->n_nodes; i++) {
        is_wanted |= move->nodes[i] == move->disk->node;
    }
    if (move->disk->shard >= UINT8_MAX) {
        metadata_refuse(reply, ERR_INVALID, "no node has a shard %u", move->disk->shard);
        return false;
    }
    if (!is_wanted) {
        metadata_refuse(reply, ERR_BUSY, "%s/%u has just left node %u: try again", p->topic->name, p->partition,
                        move->disk->node);
    }
    return is_wanted;
}

static bool move_fits(const struct metadata_fsm *m, const Cairn__Command__PartitionMove *move,
                      struct metadata_reply *reply)
{
    struct metadata_partition *p = metadata_find_partition(m, move->group);
    size_t listed;

    if (p == NULL) {
        metadata_refuse(reply, ERR_UNKNOWN_TOPIC, "no partition has group %llu", (unsigned long long)move->group);
        return false;
    }
    if (move->disk != NULL && !disk_goal_fits(p, move, reply)) {
        return false;
    }
    if (keeps_nodes(move)) {
        return true;
    }
    if (p->revision != move->revision) {
        metadata_refuse(reply, ERR_BUSY, "the replicas of %s/%u have just been changed by somebody else: try again",
                        p->topic->name, p->partition);
        return false;
    }
    if (move->n_nodes == 0 || move->n_nodes > METADATA_REPLICAS_MAX) {
        metadata_refuse(reply, ERR_INVALID_REPLICAS, "a partition has 1 to %d replicas", METADATA_REPLICAS_MAX);
        return false;
    }
    if (!metadata_nodes_fit(m, move->nodes, move->n_nodes, reply)) {
        return false;
    }
    listed = p->n_replicas;
    for (size_t i = 0; i < move->n_nodes; i++) {
        listed += replica_on(p, metadata_find_node(m, move->nodes[i])) == NULL;
    }
    if (listed > METADATA_LISTED_MAX) {
        metadata_refuse(reply, ERR_BUSY,
                        "%s/%u still has replicas of earlier moves: cancel the present one, or wait for its end",
                        p->topic->name, p->partition);
        return false;
    }
    return true;
}

/* Give @p the goal of @move. */
static void aim(struct metadata_fsm *m, const Cairn__Command__PartitionMove *move, uint64_t index)
{
    struct metadata_partition *p = metadata_find_partition(m, move->group);
    struct metadata_replica next[METADATA_LISTED_MAX];
    uint32_t n = 0;

    metadata_partition_changing(m, p);
    bool sets_number = move->by_number || move->n_nodes != metadata_partition_wanted(p);
    if (sets_number && !move->by_default && !MUTANT(DEFAULT_REPLICAS_BEAT_OPERATOR)) {
        p->topic->default_replicas = 0; /* somebody has chosen a number */
    }
    for (size_t i = 0; i < move->n_nodes; i++) {
        const struct metadata_node *node = metadata_find_node(m, move->nodes[i]);
        struct metadata_replica *r = replica_on(p, node);
        if (r == NULL) {
            next[n++] = (struct metadata_replica){
                .replica = m->replica_next++, .node = node->node, .disk_id = node->disk_id, .adding = true};
            continue;
        }
        next[n] = *r;
        next[n].returning |= r->removing;
        next[n++].removing = false;
        r->replica = 0; /* taken over */
    }
    for (uint32_t i = 0; i < p->n_replicas; i++) {
        if (p->replicas[i].replica != 0 && !MUTANT(MOVE_DELETES_EARLY) &&
            !(move->automatic && MUTANT(HEAL_FORGETS_REPLICA))) {
            next[n] = p->replicas[i];
            next[n].returning = false;
            next[n++].removing = true;
        }
    }
    memcpy(p->replicas, next, n * sizeof next[0]);
    p->n_replicas = n;
    p->revision = index;
    for (struct metadata_replica *r = p->replicas; r < p->replicas + n; r++) {
        p->moves |= r->adding || r->removing;
        if (r->removing || (move->cancel && !has_left_disk(r))) {
            r->renew = false; /* it stays returning, because its group may have removed it already */
            r->wanted_shard = 0;
        }
    }
    p->automatic = p->moves && move->automatic;
    if (!p->moves) {
        p->preferred_node = p->replicas[0].node; /* only the order was changed */
    }
    metadata_partition_changed(m, p);
}

/* Replicas from the id @first_new on were issued by this command, so their nodes open them on the wanted shard. */
static void aim_at_disk(struct metadata_fsm *m, const Cairn__Command__PartitionMove *move, uint64_t first_new,
                        uint64_t index)
{
    struct metadata_partition *p = metadata_find_partition(m, move->group);
    struct metadata_replica *r = &p->replicas[metadata_replica_on(p, move->disk->node) - p->replicas];

    metadata_partition_changing(m, p);
    r->renew = r->replica < first_new && r->replica != move->disk->placed_replica;
    r->returning |= r->renew && !MUTANT(RENEW_KEEPS_ID);
    r->wanted_shard = (uint8_t)(move->disk->shard + 1);
    p->moves = true;
    p->automatic = false; /* or the cluster might cancel it */
    p->revision = index;
    metadata_partition_changed(m, p);
}

int metadata_apply_move_partitions(struct metadata_fsm *m, const Cairn__Command__MetadataCommand *command,
                                   uint64_t index, struct metadata_reply *reply)
{
    const Cairn__Command__MovePartitions *c = command->move_partitions;

    for (size_t i = 0; i < c->n_moves; i++) {
        if (i > 0 && c->moves[i]->group <= c->moves[i - 1]->group) { /* proposers sort them */
            metadata_refuse(reply, ERR_INVALID, "a partition is named twice");
            return 0;
        }
        if (!move_fits(m, c->moves[i], reply)) {
            return 0;
        }
    }
    uint64_t first_new = m->replica_next;
    for (size_t i = 0; i < c->n_moves; i++) {
        if (!keeps_nodes(c->moves[i])) {
            aim(m, c->moves[i], index);
        }
        if (c->moves[i]->disk != NULL) {
            aim_at_disk(m, c->moves[i], first_new, index);
        }
    }
    return 0;
}

int metadata_apply_finish_move(struct metadata_fsm *m, const Cairn__Command__MetadataCommand *command, uint64_t index,
                               struct metadata_reply *reply)
{
    const Cairn__Command__FinishMove *c = command->finish_move;
    struct metadata_partition *p = metadata_find_partition(m, c->group);
    uint32_t n = 0;

    if (p == NULL || !p->moves || (p->revision != c->revision && !MUTANT(MOVE_OLD_GOAL_WINS))) {
        metadata_refuse(reply, ERR_BUSY, "group %llu has another goal by now", (unsigned long long)c->group);
        return 0;
    }
    metadata_partition_changing(m, p);
    while (n < p->n_replicas && !p->replicas[n].removing) { /* they are listed first */
        p->replicas[n].adding = p->replicas[n].returning = p->replicas[n].renew = false;
        p->replicas[n].wanted_shard = 0;
        p->replicas[n].founder = false; /* the group exists: whoever is still empty gets its log from the others */
        p->replicas[n].founded_as = 0;
        n++;
    }
    p->n_replicas = n;
    p->moves = p->automatic = p->lost = false;
    p->preferred_node = p->replicas[0].node;
    p->revision = index;
    metadata_partition_changed(m, p);
    if (p->partition == 0) {
        p->topic->replication = n; /* partitions that are created later get as many */
    }
    if (metadata_is_coordinator(p->group)) {
        offsets_topic_derive(m);
    }
    return 0;
}

int metadata_apply_replace_replica(struct metadata_fsm *m, const Cairn__Command__MetadataCommand *command,
                                   uint64_t index, struct metadata_reply *reply)
{
    const Cairn__Command__ReplaceReplica *c = command->replace_replica;
    struct metadata_partition *p = metadata_find_partition(m, c->group);
    const struct metadata_node *n = metadata_find_node(m, c->node);
    if (p == NULL || n == NULL) {
        metadata_refuse(reply, ERR_NOT_FOUND, "group %llu or node %u is not known", (unsigned long long)c->group,
                        c->node);
        return 0;
    }
    for (uint32_t i = 0; i < p->n_replicas; i++) {
        struct metadata_replica *r = &p->replicas[i];
        if (r->replica == c->old_replica) {
            metadata_partition_changing(m, p);
            r->replica = m->replica_next++;
            r->node = n->node;
            r->disk_id = n->disk_id;
            r->founder = false;
            r->returning = r->renew = false; /* the successor opens on the wanted shard */
            p->revision = p->revision == 0 ? 0 : index; /* older programs do not count it */
            metadata_partition_changed(m, p);
            reply->value = (int64_t)r->replica;
            return 0;
        }
    }
    metadata_refuse(reply, ERR_NOT_FOUND, "group %llu has no such replica", (unsigned long long)c->group);
    return 0;
}
