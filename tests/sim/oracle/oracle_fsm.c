/* The invariants of the state machines: after each turn that may have changed them, and in their snapshots. */
#include "tests/sim/oracle/oracle_internal.h"

#include <inttypes.h>
#include <string.h>

#include "node/cluster/cluster_internal.h"
#include "node/fsm/consumer/consumer_check.h"
#include "node/fsm/consumer/consumer_state.h"
#include "node/fsm/coordinator/coordinator_check.h"
#include "node/fsm/metadata/metadata_check.h"
#include "node/fsm/metadata/metadata_state.h"
#include "node/fsm/partition/partition_check.h"
#include "node/fsm/partition/partition_state.h"
#include "node/shard/coordinator/coordinator_replica.h"
#include "node/shard/replica.h"
#include "raft/group/internal.h"

void oracle_assert(struct oracle *o, const struct seen_replica *r, const char *file, const char *broken)
{
    if (broken != NULL) {
        oracle_violation(o, "invariant: group %" PRIu64 " on node %" PRIu64 ": assertion failed in %s: %s",
                         r->key.group, r->key.node + 1, file, broken);
    }
}

/* ---- what the digests leave out ---------------------------------------------------------------------------------- */

static bool same_values(const struct once_set *a, const struct once_set *b)
{
    bool same = a->first == b->first && a->end == b->end;

    for (uint64_t number = a->first; same && number < a->end; number++) {
        same = memcmp(once_set_at(a, number), once_set_at(b, number), sizeof(struct once_value)) == 0;
    }
    return same;
}

static bool same_partition(const struct partition_fsm *a, const struct partition_fsm *b)
{
    const struct once_pending *other = b->once == NULL ? NULL : b->once->pending;
    bool same = memcmp(producers_age(a->applied), producers_age(b->applied), sizeof(struct age)) == 0 &&
                memcmp(&a->follow.gap, &b->follow.gap, sizeof a->follow.gap) == 0 &&
                memcmp(&a->follow.holes, &b->follow.holes, sizeof a->follow.holes) == 0;

    for (size_t i = 0; same && i < a->tier.n; i++) {
        const struct tier_segment *segment = &b->tier.segments[i];
        same = a->tier.segments[i].home == segment->home && !strcmp(a->tier.segments[i].key.name, segment->key.name);
    }
    if (a->once == NULL || b->once == NULL) {
        return same && a->once == b->once;
    }
    for (const struct once_pending *t = a->once->pending; same && t != NULL; t = t->next) {
        same = other != NULL && same_values(&t->values, &other->values);
        other = same ? other->next : NULL;
    }
    return same && same_values(&a->once->recent, &b->once->recent);
}

/* The order counts too: __consumer_offsets is numbered by it. */
static bool same_groups(const struct consumer_groups *a, const struct consumer_groups *b)
{
    struct list *other = consumer_groups_groups(b)->next;
    bool same = true;

    list_for_each (pos, consumer_groups_groups(a)) {
        const struct saved_group *g = list_entry(pos, struct saved_group, link);
        const struct saved_group *copy = list_entry(other, struct saved_group, link);
        const struct consumer_offset *x = consumer_groups_offset_next(g, NULL);
        const struct consumer_offset *y = consumer_groups_offset_next(copy, NULL);
        same = same && blob_equal(g->id, copy->id) && g->revision == copy->revision && g->sequence == copy->sequence;
        other = other->next;
        for (; same && x != NULL; x = consumer_groups_offset_next(g, x), y = consumer_groups_offset_next(copy, y)) {
            same = uuid_equal(&x->topic, &y->topic) && x->partition == y->partition;
        }
    }
    return same;
}

/* The digests are sums, so they have no order. Sweeps and expiry follow it. */
static bool same_transactions(const struct consumer_groups *a, const struct consumer_groups *b)
{
    struct list *other = b->pending.next;
    const struct txn *y = txns_next(b->txns, NULL);
    bool same = true;

    for (const struct txn *x = txns_next(a->txns, NULL); same && x != NULL; x = txns_next(a->txns, x)) {
        same = strcmp(x->id, y->id) == 0 && x->previous_id == y->previous_id && x->chained == y->chained;
        y = txns_next(b->txns, y);
    }
    list_for_each (pos, &a->pending) {
        const struct pending_commit *p = list_entry(pos, struct pending_commit, link);
        const struct pending_commit *copy = list_entry(other, struct pending_commit, link);
        same = same && p->producer_id == copy->producer_id && strcmp(p->key, copy->key) == 0;
        other = other->next;
    }
    return same;
}

/* metadata_fsm_check() compares the other derived parts with what the digest has. */
static bool same_metadata(const struct metadata_fsm *a, const struct metadata_fsm *b)
{
    return a->names.count == b->names.count && a->names.last_replacement == b->names.last_replacement &&
           a->registry.keys.size_bytes == b->registry.keys.size_bytes &&
           memcmp(a->configs.numbers, b->configs.numbers, sizeof a->configs.numbers) == 0;
}

void oracle_compare_copies(struct oracle *o, const struct seen_replica *r, const struct oracle_state *state,
                           const void *restored)
{
    bool same = true;

    if (state->kind == &partition_fsm_kind) {
        oracle_assert(o, r, "partition_check.c", partition_fsm_check(restored));
        same = same_partition(state->fsm, restored);
    } else if (state->kind == &consumer_groups_kind) {
        oracle_assert(o, r, "consumer_check.c", consumer_groups_check(restored));
        same = same_groups(state->fsm, restored) && same_transactions(state->fsm, restored);
    } else if (state->kind == &metadata_fsm_kind) {
        oracle_assert(o, r, "metadata_check.c", metadata_fsm_check(restored));
        same = same_metadata(state->fsm, restored);
    }
    oracle_assert(o, r, "oracle_fsm.c", same ? NULL : "a snapshot loses a part of the state that is not in the digest");
}

/* ---- turns ------------------------------------------------------------------------------------------------------- */

void oracle_check_metadata(struct oracle *o, const struct seen_replica *r, struct cluster *cluster)
{
    oracle_assert(o, r, "metadata_check.c", metadata_fsm_check(metadata_applied(&cluster->metadata)));
}

void oracle_check_coordinator(struct oracle *o, struct seen_replica *r, struct shard *shard)
{
    struct coordinator_replica *replica = coordinator_replica_find(shard, r->key.group);

    r->checked.coordinates = replica != NULL && r->leads;
    if (replica == NULL) {
        return;
    }
    if (r->checked.applied != r->applied) {
        r->checked.applied = r->applied;
        oracle_assert(o, r, "consumer_check.c", consumer_groups_check(coordinator_replica_state(replica)));
    }
    oracle_assert(o, r, "coordinator_check.c", coordinator_check(coordinator_replica_groups(replica)));
}

/* The digest is noted, so that a replica which starts from this snapshot, or installs it, is compared with it. */
void oracle_check_snapshot(struct oracle *o, struct seen_replica *r, const struct group *g, struct cluster *cluster,
                           struct shard *shard)
{
    uint64_t index = g->snapshots.taking != NULL ? g->snapshots.taking->at.index : g->restored;
    struct oracle_state state;

    if (index > r->checked.snapshot && oracle_state(cluster, shard, g->id, &state)) {
        r->checked.snapshot = index;
        oracle_note_state(o, r, g->applied, state.digest);
        state.kind->free(oracle_round_trip(o, r, &state));
    }
}
