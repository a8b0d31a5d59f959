/* Snapshots: a state that was encoded and restored is the same, and stays the same when the entries behind it are
 * applied. */
#include "tests/sim/oracle/oracle_internal.h"

#include <assert.h>
#include <inttypes.h>

#include "node/cluster/cluster.h"
#include "node/fsm/snapshot.h"
#include "node/node.h"
#include "node/shard/shard.h"
#include "raft/group/internal.h"
#include "raft/wal/wal.h"

#define COPY_SAMPLES 12 /* of states that its node shows: so long a copy is followed */
#define SLICE_BYTES 1000

void oracle_copies_free(struct oracle *o)
{
    for (unsigned i = 0; i < ORACLE_NODES_MAX; i++) {
        if (o->copies[i].fsm != NULL) {
            o->copies[i].kind->free(o->copies[i].fsm);
            o->copies[i].fsm = NULL;
        }
    }
}

void *oracle_round_trip(struct oracle *o, const struct seen_replica *r, const struct oracle_state *state)
{
    void *fsm = state->kind->new();
    struct snapshot s;
    struct restore in;
    bool done;

    assert(fsm != NULL);
    snapshot_init(&s);
    restore_init(&in);
    while (!s.done) {
        int rv = snapshot_encode(&s, state->kind, state->fsm, SLICE_BYTES);
        if (rv == 0) {
            rv = restore_feed(&in, state->kind, fsm, s.data, s.size);
        }
        if (rv != 0) {
            oracle_violation(o,
                             "group %" PRIu64 ": the snapshot of node %" PRIu64 " at index %" PRIu64 " is refused: %s",
                             r->key.group, r->key.node + 1, r->applied, err_text(rv));
        }
        s.size = 0;
    }
    snapshot_close(&s);
    done = in.done;
    restore_close(&in);
    o->counts.snapshots++;
    if (!done || state->kind->digest(fsm) != state->digest) {
        oracle_violation(o,
                         "group %" PRIu64 ": the snapshot of node %" PRIu64 " at index %" PRIu64 " gives another state",
                         r->key.group, r->key.node + 1, r->applied);
    }
    oracle_compare_copies(o, r, state, fsm);
    return fsm;
}

/* Apply what the replica has applied since. */
static void advance(struct oracle *o, struct copied_state *copy, const struct group *g)
{
    while (copy->applied < g->applied) {
        struct entry *entry = oracle_committed_entry(oracle_group(o, copy->group), copy->applied + 1);
        int rv = copy->kind->apply(copy->fsm, entry);
        if (rv != 0) {
            oracle_violation(o, "group %" PRIu64 ": a restored state does not take entry %" PRIu64 ": %s", copy->group,
                             entry->index, err_text(rv));
        }
        entry_release(entry);
        copy->applied++;
    }
}

void oracle_follow_copy(struct oracle *o, const struct seen_replica *r, const struct group *g)
{
    struct copied_state *copy = &o->copies[r->key.node];
    if (copy->fsm != NULL && copy->group == r->key.group) {
        advance(o, copy, g);
    }
}

void oracle_check_copy(struct oracle *o, const struct seen_replica *r, const struct oracle_state *state)
{
    struct copied_state *copy = &o->copies[r->key.node];

    if (copy->fsm != NULL && copy->group == r->key.group && copy->applied == r->applied) {
        o->counts.snapshots_followed++;
        if (copy->kind->digest(copy->fsm) != state->digest) {
            oracle_violation(o,
                             "group %" PRIu64 ": a restored state with the entries behind it is at index %" PRIu64
                             " not that of node %" PRIu64,
                             r->key.group, r->applied, r->key.node + 1);
        }
    }
    if (copy->fsm != NULL && copy->samples_left > 0) {
        copy->samples_left--;
        return;
    }
    if (copy->fsm != NULL) {
        copy->kind->free(copy->fsm);
    }
    *copy = (struct copied_state){
        .kind = state->kind,
        .fsm = oracle_round_trip(o, r, state),
        .group = r->key.group,
        .applied = r->applied,
        .samples_left = COPY_SAMPLES,
    };
}

void oracle_final_states(struct oracle *o, struct node *const *nodes, unsigned n)
{
    struct seen_group *all, *next;

    HASH_ITER (hh, o->groups, all, next) {
        for (unsigned i = 0; i < n; i++) {
            const struct seen_replica *r = nodes[i] == NULL ? NULL : oracle_find_replica(o, i, all->id);
            struct oracle_state state;
            struct cluster *c = r == NULL ? NULL : node_cluster(nodes[i]);
            if (c != NULL && oracle_state(c, shards_of_group(cluster_shards(c), all->id), all->id, &state)) {
                state.kind->free(oracle_round_trip(o, r, &state));
            }
        }
    }
}
