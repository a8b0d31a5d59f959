/* Checks replicas when a node starts (everything durable is there again) and at the end (all are equal). */
#include "tests/sim/oracle/oracle_internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "node/cluster/cluster_internal.h"
#include "node/control/control_internal.h"
#include "node/node.h"
#include "node/shard/partition/partition_internal.h"
#include "raft/core/core_internal.h"
#include "raft/group/import.h"
#include "raft/group/internal.h"
#include "raft/wal/wal_invariants.h"

/* ---- starts and ends ------------------------------------------------------------------------------------------------- */

struct start {
    struct oracle *o;
    unsigned i;
};

/* A replica that is the only voter leads before its new term is durable, and tells nobody. If it loses the term in a crash,
 * it uses it again, for other entries. */
static void forget_lost(struct seen_group *g, uint64_t term)
{
    struct seen_entry *e, *next;

    HASH_ITER(hh, g->entries, e, next)
    {
        if (e->key.term > term) {
            HASH_DEL(g->entries, e);
            free(e->payload);
            free(e);
        }
    }
}

static void look_recovered(void *data, struct wal_group *w)
{
    struct start *start = data;
    struct oracle *o = start->o;
    struct wal_group_info info;
    struct seen_replica *r;

    wal_group_info(w, &info);
    if ((info.group & GROUP_STATE_LOG) != 0) {
        return;
    }
    if (info.damaged && o->rotten[start->i]) {
        o->counts.rot_found++;
        r = oracle_get_replica(o, start->i, info.group);
        r->session = o->sessions[start->i];
        r->generation = UINT32_MAX;
        oracle_forget_replica(r); /* a new replica may take its place */
        return;
    }
    if (info.damaged) {
        oracle_violation(o, "group %" PRIu64 ": damaged on node %u, though no disk has rotted", info.group, start->i + 1);
    }
    r = oracle_get_replica(o, start->i, info.group);
    oracle_same_replica(r, info.replica);
    r->session = o->sessions[start->i]; /* met */
    r->generation = UINT32_MAX;
    if (info.tombstone) {
        if (!oracle_group_doomed(o, info.group)) {
            oracle_replica_deleted(o, r);
        }
        oracle_forget_replica(r);
        return;
    }
    if (o->restores && r->last == 0 && (r->group->n_committed == 0 || import_is_unfinished(&info))) {
        return; /* an import that has not run yet has promised nothing */
    }
    if (info.term < r->durable_term || (info.term == r->durable_term && info.vote != r->durable_vote && r->durable_vote != 0)) {
        oracle_violation(o, "durability: group %" PRIu64 " on node %u: term %" PRIu64 " with a vote for %" PRIu64
                         " was durable, recovered was term %" PRIu64 " with a vote for %" PRIu64,
                         info.group, start->i + 1, r->durable_term, r->durable_vote, info.term, info.vote);
    }
    r->durable_term = info.term;
    r->durable_vote = info.vote;
    for (uint64_t i = info.first_index; i <= r->stored; i++) {
        uint64_t term = i > info.last_index ? 0 : wal_group_term(w, i);
        bool stands = i > r->group->n_committed || committed_at(r->group, i)->term == term;
        if (term > *term_at(r, i) && stands) {
            break; /* uncommitted entries were replaced by those of a later leader, in the turn in which the node
                      died */
        }
        if (term != *term_at(r, i)) {
            oracle_violation(o, "durability: group %" PRIu64 " on node %u: entry %" PRIu64 ".%" PRIu64
                             " was reported durable, recovered was term %" PRIu64 " (log %" PRIu64 "..%" PRIu64 ")",
                             info.group, start->i + 1, i, *term_at(r, i), term, info.first_index, info.last_index);
        }
    }
    r->base = 0;
    oracle_follow_base(o, r, info.first_index - 1, 0);
    r->terms = oracle_grow(r->terms, &r->capacity, place_of(r->group, info.last_index), sizeof *r->terms);
    for (uint64_t i = info.first_index; i <= info.last_index; i++) {
        *term_at(r, i) = wal_group_term(w, i);
    }
    r->last = info.last_index;
    r->stored = info.last_index;
    r->commit = 0;
    if (r->group->voters == 1 && info.last_index >= r->group->n_committed) {
        forget_lost(r->group, info.term);
    }
}

void oracle_node_started(struct oracle *o, unsigned i, struct cluster *cluster)
{
    struct start start = {o, i};
    struct shards *shards = cluster_shards(cluster);
    struct seen_replica *r, *next;

    oracle_watch_writes(o, i, shard_env(shards_at(shards, 0)));
    o->sessions[i]++;
    o->leaving[i] = false;
    o->counts.node_starts++;
    for (uint32_t s = 0; s < shards_count(shards); s++) {
        const struct wal_recovery *recovery = shard_recovery(shards_at(shards, s));
        struct wal_stats stats;
        wal_stats(shard_wal(shards_at(shards, s)), &stats);
        o->counts.torn_tails += recovery->torn_bytes > 0;
        o->counts.starts_by_index += recovery->by_index;
        o->counts.packs_recovered += stats.packs;
        o->counts.stale_records += recovery->stale_records;
        o->counts.recovered += recovery->entries;
        if ((recovery->all_damaged || recovery->groups_damaged > 0) && !o->rotten[i]) {
            oracle_violation(o, "node %u: shard log damaged, though no disk has rotted", i + 1);
        }
        wal_check(shard_wal(shards_at(shards, s)));
        wal_group_each(shard_wal(shards_at(shards, s)), look_recovered, &start);
    }
    HASH_ITER(hh, o->replicas, r, next)
    {
        if (r->key.node == i && r->session != o->sessions[i] && r->stored > 0) {
            if (!oracle_group_doomed(o, r->key.group) && !o->rotten[i]) { /* a corrupt replica is dropped */
                oracle_replica_deleted(o, r);
            }
            oracle_forget_replica(r);
        }
    }
}

void oracle_node_rots(struct oracle *o, unsigned i)
{
    o->rotten[i] = true;
    o->counts.rots++;
}

static void forget_node(struct oracle *o, unsigned i)
{
    struct seen_replica *r, *next;

    HASH_ITER(hh, o->replicas, r, next)
    {
        if (r->key.node == i) {
            oracle_forget_replica(r);
        }
    }
}

void oracle_node_wiped(struct oracle *o, unsigned i)
{
    o->wiped[i] = true;
    o->counts.wipes++;
    forget_node(o, i);
}

void oracle_node_replaced(struct oracle *o, unsigned i)
{
    o->counts.replacements++;
    forget_node(o, i);
}

uint64_t oracle_committed(struct oracle *o, uint64_t group)
{
    return oracle_group(o, group)->n_committed;
}

uint64_t oracle_leaders_clock_gain_ns(struct oracle *o, uint64_t group)
{
    const struct seen_group *g = oracle_group(o, group);
    uint64_t most_ns = 0;

    for (size_t i = 0; i < g->n_leaders; i++) {
        uint64_t gain_ns = sim_node_clock_gain_ns(o->machines[g->leaders[i].node]);
        most_ns = gain_ns > most_ns ? gain_ns : most_ns;
    }
    return most_ns;
}

uint64_t oracle_gain_while_leading_ns(struct oracle *o, uint64_t group)
{
    const struct seen_group *g = oracle_group(o, group);

    if (g->latest_leader.term == 0) {
        return 0;
    }
    return g->latest_leader.earlier_gain_ns + sim_node_clock_gain_ns(o->machines[g->latest_leader.node]) -
           g->latest_leader.own_gain_ns;
}

/* A node whose clock is off by more uses the time of the others. */
static int64_t tolerated_offset_ms(const struct oracle *o, const struct leadership *leader)
{
    int64_t offset_ms = sim_node_clock_offset_ms(o->machines[leader->node]);

    return MAX(-CLUSTER_CLOCK_TOLERANCE_MS, MIN(offset_ms, CLUSTER_CLOCK_TOLERANCE_MS));
}

uint64_t oracle_leaders_clock_step_ns(struct oracle *o, uint64_t group, uint64_t since_ns)
{
    const struct seen_group *g = oracle_group(o, group);
    uint64_t first_term = 0; /* no leader of an earlier term could commit anything new at @since_ns */
    int64_t most_ms = 0;

    for (size_t i = 0; i < g->n_leaders; i++) {
        if (g->leaders[i].ready && g->leaders[i].ready_ns <= since_ns) {
            first_term = MAX(first_term, g->leaders[i].term);
        }
    }
    for (size_t i = 0; i < g->n_leaders; i++) {
        const struct leadership *before = &g->leaders[i];
        for (size_t j = 0; before->term >= first_term && j < g->n_leaders; j++) {
            const struct leadership *after = &g->leaders[j];
            if (after->term > before->term && after->ready) {
                most_ms = MAX(most_ms, tolerated_offset_ms(o, after) - tolerated_offset_ms(o, before));
            }
        }
    }
    return (uint64_t)most_ms * SIM_MS;
}

void oracle_node_leaves(struct oracle *o, unsigned i)
{
    o->leaving[i] = true;
}

void oracle_check_orphans(struct oracle *o, unsigned i, struct cluster *cluster)
{
    struct shards *shards = cluster_shards(cluster);

    for (uint32_t s = 0; s < shards_count(shards); s++) {
        if (shards_at(shards, s)->stats.orphans_ended > 0) {
            oracle_violation(o, "node %u has ended a transaction that no coordinator knew, though no majority was lost",
                             i + 1);
        }
    }
}

void oracle_node_ended(struct oracle *o, unsigned i, struct cluster *cluster)
{
    struct shards *shards = cluster_shards(cluster);

    for (uint32_t s = 0; s < shards_count(shards); s++) {
        struct shard *shard = shards_at(shards, s);
        struct wal_stats wal;
        struct group_host_stats host;
        wal_stats(shard_wal(shard), &wal);
        group_host_stats(shard_host(shard), &host);
        if (wal.files_damaged > 0 && !o->rotten[i] && o->counts.entries_rotted == 0) {
            oracle_violation(o, "node %u has found a damaged file, though no disk has rotted", i + 1);
        }
        o->counts.files_damaged += wal.files_damaged;
        o->counts.scrubs += wal.scrub_passes;
        o->counts.entries_repaired += host.entries_repaired;
        o->counts.files_recycled += wal.files_recycled;
        o->counts.coalesced_bytes += wal.bytes_coalesced;
        o->counts.carried_bytes += wal.bytes_carried;
        o->counts.packed_bytes += wal.bytes_packed;
        o->counts.saved_bytes += wal.bytes_saved;
        o->counts.decoded_bytes += wal.decoded_bytes;
        o->counts.disk_reads += wal.cache_misses;
        o->counts.duplicates += shard->stats.duplicates;
        o->counts.once_reads += shard->stats.once_reads;
        o->counts.once_merges += shard->stats.once_merges;
        o->counts.reopened += host.reopened;
        o->counts.states_saved += host.snapshots;
        o->counts.logs_cut += host.cuts;
        o->counts.files_copied += host.files_copied;
        o->counts.extracts_copied += host.extracts_copied;
        o->counts.merge_heads += host.merge_heads;
        o->counts.relayed_bytes += host.relayed_bytes;
        o->counts.index_reads += wal.pages_read;
        o->counts.files_sorted += wal.files_sorted;
        o->counts.states_installed += host.installs;
        o->counts.entry_bytes_in += host.entry_bytes_in;
        o->counts.entry_bytes_vain += host.entry_bytes_vain;
    }
}

/* ---- convergence ----------------------------------------------------------------------------------------------------- */

/* If entries were committed after @since, it is enough to have applied those up to there. */
static bool group_converged(struct oracle *o, struct seen_group *all, uint64_t since, struct node *const *nodes,
                            unsigned n, char *why, size_t size)
{
    unsigned replicas = 0;
    unsigned leaders = 0;
    unsigned lost = 0;

    for (unsigned i = 0; i < n; i++) {
        struct shard *shard;
        struct group *g;
        struct seen_replica *r;
        struct oracle_state state;
        if (nodes[i] == NULL) {
            lost++;
            continue;
        }
        shard = shards_of_group(cluster_shards(node_cluster(nodes[i])), all->id);
        g = group_host_find(shard_host(shard), all->id);
        if (g == NULL) {
            continue;
        }
        replicas++;
        leaders += g->ready;
        if (g->state != GROUP_OPEN || g->applied < since || (since == all->n_committed && core_last(g->core) != since)) {
            snprintf(why, size, "group %" PRIu64 " on node %u: state %d, applied %" PRIu64 ", log's end %" PRIu64
                     ", committed %" PRIu64, all->id, i + 1, g->state, g->applied,
                     g->core == NULL ? 0 : core_last(g->core), all->n_committed);
            return false;
        }
        r = oracle_find_replica(o, i, all->id);
        if (r != NULL && oracle_state(node_cluster(nodes[i]), shard, all->id, &state)) {
            const struct partition *p = partition_find(shard, all->id);
            oracle_note_state(o, r, g->applied, state.digest);
            if (p != NULL && g->applied == all->n_committed && !oracle_group_doomed(o, all->id)) {
                oracle_check_epochs(o, all, i, partition_state(p));
            }
        }
    }
    if (all->n_committed > 0 && !oracle_group_doomed(o, all->id) && (leaders != 1 || replicas + lost < all->voters)) {
        snprintf(why, size, "group %" PRIu64 ": %u replicas of %u, %u leaders", all->id, replicas, all->voters, leaders);
        return false;
    }
    return true;
}

bool oracle_converged(struct oracle *o, struct node *const *nodes, unsigned n, char *why, size_t size)
{
    struct seen_group *g, *next;

    HASH_ITER(hh, o->groups, g, next)
    {
        if (!group_converged(o, g, g->n_committed, nodes, n, why, size)) {
            return false;
        }
    }
    return true;
}

void oracle_note_commits(struct oracle *o)
{
    for (struct seen_group *g = o->groups; g != NULL; g = g->hh.next) {
        g->noted_commit = g->n_committed;
    }
}

bool oracle_converged_up_to_barriers(struct oracle *o, struct node *const *nodes, unsigned n)
{
    char why[200];

    for (struct seen_group *g = o->groups; g != NULL; g = g->hh.next) {
        uint64_t since = g->n_committed;

        while (since > g->noted_commit && committed_at(g, since)->entry->kind == ENTRY_BARRIER) {
            since--;
        }
        if (!group_converged(o, g, since, nodes, n, why, sizeof why)) {
            return false;
        }
    }
    return true;
}

static bool group_whole(const struct seen_group *all, struct node *const *nodes, unsigned n, char *why, size_t size)
{
    for (unsigned i = 0; i < n; i++) {
        const struct group *g = nodes[i] == NULL ? NULL
            : group_host_find(shard_host(shards_of_group(cluster_shards(node_cluster(nodes[i])), all->id)), all->id);
        const struct core_config *config = g == NULL || g->core == NULL ? NULL : core_config(g->core);
        const struct core_member *self;
        if (config == NULL) {
            continue;
        }
        self = core_config_find(config, g->replica);
        if (self == NULL || self->role != CORE_VOTER || core_config_voters(config) != config->n ||
            config->n > 3) {
            snprintf(why, size, "group %" PRIu64 " on node %u: %u members, %u of them voters, replica %" PRIu64 " is %s", all->id,
                     i + 1, config->n, core_config_voters(config), g->replica, self == NULL ? "none" : "one");
            return false;
        }
    }
    return true;
}

bool oracle_members_whole(struct oracle *o, struct node *const *nodes, unsigned n, char *why, size_t size)
{
    struct seen_group *g, *next;

    HASH_ITER(hh, o->groups, g, next)
    {
        if (!oracle_group_doomed(o, g->id) && g->id != METADATA_GROUP && !group_whole(g, nodes, n, why, size)) {
            return false;
        }
    }
    return true;
}
