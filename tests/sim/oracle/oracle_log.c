/* Checks replicas from inside: the safety properties of Raft, and equal states. */
#include "tests/sim/oracle/oracle_internal.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "node/cluster/cluster_internal.h"
#include "node/control/control_internal.h"
#include "node/fsm/partition/partition_fsm.h"
#include "node/shard/partition/partition_internal.h"
#include "raft/core/core_internal.h"
#include "raft/group/internal.h"
#include "raft/wal/wal_internal.h"

/* ---- log matching ---------------------------------------------------------------------------------------------------- */

#define AHEAD_MAX_MS (600000 + 60000) /* the swarm's longest jump, what clocks drift, what counts as agreement */

void oracle_one_clock_is_off(struct oracle *o, bool one)
{
    o->one_clock_off = one;
}

/* The leaders' clocks jump, the entries' time does not go back: retention and expiry go by it. */
static void check_time(struct oracle *o, const struct seen_replica *r, const struct seen_entry *e)
{
    const struct seen_entry *before = oracle_find_entry(r->group, e->key.index - 1, e->prev_term);

    if (before != NULL && before->time_ms > e->time_ms) {
        oracle_violation(o, "group %" PRIu64 " entry %" PRIu64 ".%" PRIu64 " on node %" PRIu64 " is of time %" PRId64
                         ", the one before it of %" PRId64, r->group->id, e->key.index, e->key.term, r->key.node + 1,
                         e->time_ms, before->time_ms);
    }
    if (o->one_clock_off && e->time_ms - sim_world_wall_ms(o->world) > AHEAD_MAX_MS) {
        oracle_violation(o, "group %" PRIu64 " entry %" PRIu64 ".%" PRIu64 " on node %" PRIu64 " is stamped %" PRId64
                         " s ahead, by one clock against all others", r->group->id, e->key.index, e->key.term,
                         r->key.node + 1, (e->time_ms - sim_world_wall_ms(o->world)) / 1000);
    }
}

/* Raft's log matching: the same index and term means the same entry, and the same entries before it. */
static const struct seen_entry *note_entry(struct oracle *o, const struct seen_replica *r, uint64_t index, uint64_t term,
                                           uint64_t prev_term, const struct entry *entry)
{
    struct seen_group *g = r->group;
    bool is_cached = entry != NULL && entry->term == term && entry->index == index;
    struct seen_entry *e = oracle_find_entry(g, index, term);

    if (e == NULL && !is_cached) {
        oracle_violation(o, "group %" PRIu64 ": node %" PRIu64 " has entry %" PRIu64 ".%" PRIu64 ", which nobody has proposed",
                         g->id, r->key.node + 1, index, term);
    }
    e = e != NULL ? e : oracle_record_entry(o, g, entry); /* written before the node's first start had ended */
    e->event = e->event != 0 ? e->event : sim_world_events(o->world);
    if (prev_term != UINT64_MAX) {
        if (e->prev_term != UINT64_MAX && e->prev_term != prev_term) {
            oracle_violation(o, "log matching: group %" PRIu64 " entry %" PRIu64 ".%" PRIu64 " on node %" PRIu64
                             " stands behind term %" PRIu64 ", elsewhere behind term %" PRIu64,
                             g->id, index, term, r->key.node + 1, prev_term, e->prev_term);
        }
        e->prev_term = prev_term;
    }
    if (is_cached) {
        if (e->crc != entry->crc || e->kind != entry->kind || e->base_offset != entry->base_offset) {
            oracle_violation(o, "log matching: group %" PRIu64 " entry %" PRIu64 ".%" PRIu64 " on node %" PRIu64
                             " has other bytes than elsewhere: kind %u crc %08x offset %" PRId64 ", not kind %u crc %08x "
                             "offset %" PRId64, g->id, index, term, r->key.node + 1, entry->kind, entry->crc,
                             entry->base_offset, e->kind, e->crc, e->base_offset);
        }
        if (!entry_intact(entry)) {
            oracle_violation(o, "group %" PRIu64 " entry %" PRIu64 ".%" PRIu64 " on node %" PRIu64
                             ": the payload does not have its checksum", g->id, index, term, r->key.node + 1);
        }
    }
    check_time(o, r, e);
    return e;
}

void oracle_founded_at(struct oracle *o, uint64_t group, uint64_t index, uint64_t term)
{
    static const struct seen_entry first = {.kind = ENTRY_BARRIER, .base_offset = -1};
    struct seen_group *g = oracle_group(o, group);

    if (g->n_committed == 0) {
        g->skipped = index - 1;
        g->n_committed = index;
        g->committed = oracle_grow(g->committed, &g->capacity, 1, sizeof *g->committed);
        *committed_at(g, index) = (struct committed){.term = term, .commit_term = term, .entry = &first};
    }
}

/* A log begins after a snapshot of committed entries. So its replica has them all, whatever it had before. */
void oracle_follow_base(struct oracle *o, struct seen_replica *r, uint64_t base, uint64_t term)
{
    if (base == r->base) {
        return;
    }
    r->base = base;
    if (o->restores && r->group->n_committed == 0 && base > 0) { /* all founders import the same snapshot */
        oracle_founded_at(o, r->key.group, base, term);
        r->group->imported = true;
    }
    if (base > r->group->n_committed || (base > 0 && term != 0 && term != committed_at(r->group, base)->term)) {
        oracle_violation(o, "group %" PRIu64 ": the log of node %" PRIu64 " begins after entry %" PRIu64 ".%" PRIu64
                         ", committed are %" PRIu64, r->key.group, r->key.node + 1, base, term, r->group->n_committed);
    }
    r->terms = oracle_grow(r->terms, &r->capacity, place_of(r->group, base), sizeof *r->terms);
    for (uint64_t i = r->group->skipped + 1; i <= base; i++) {
        *term_at(r, i) = committed_at(r->group, i)->term;
    }
}

/* Copies the terms of the replica's present log to @r->terms. */
static void follow_log(struct oracle *o, struct seen_replica *r, const struct group *g)
{
    uint64_t last = core_last(g->core);
    uint64_t first = core_first(g->core);
    uint64_t same = r->last < last ? r->last : last;

    oracle_follow_base(o, r, first - 1, core_term_at(g->core, first - 1));
    if (last == first - 1) {
        same = last; /* a snapshot has replaced the log */
    }
    while (same > 0 && same >= first && core_term_at(g->core, same) != *term_at(r, same)) {
        same--;
    }
    if (same < r->last) {
        o->counts.truncated++;
        if (same < r->commit) {
            oracle_violation(o, "group %" PRIu64 ": node %" PRIu64 " truncated its log to %" PRIu64 ", committed was %" PRIu64,
                             r->key.group, r->key.node + 1, same, r->commit);
        }
        oracle_trace(o, "oracle: n%" PRIu64 " group %" PRIu64 " truncated from %" PRIu64 " to %" PRIu64, r->key.node + 1,
                     r->key.group, r->last, same);
    }
    r->terms = oracle_grow(r->terms, &r->capacity, place_of(r->group, last), sizeof *r->terms);
    for (uint64_t i = same + 1 > first ? same + 1 : first; i <= last; i++) {
        *term_at(r, i) = core_term_at(g->core, i);
        if (*term_at(r, i) > core_term(g->core)) {
            oracle_violation(o, "group %" PRIu64 ": node %" PRIu64 " in term %" PRIu64 " holds entry %" PRIu64 ".%" PRIu64,
                             r->key.group, r->key.node + 1, core_term(g->core), i, *term_at(r, i));
        }
        (void)note_entry(o, r, i, *term_at(r, i), i > first ? *term_at(r, i - 1) : UINT64_MAX, wal_cached(g->wal, i));
    }
    r->last = last;
    r->stored = core_stored(g->core) < last ? core_stored(g->core) : last;
}

/* ---- commit ---------------------------------------------------------------------------------------------------------- */

/* Its topic was deleted. The replica was dropped in a turn that may have stored and acknowledged entries before. */
static bool dropped(const struct oracle *o, const struct seen_replica *r)
{
    unsigned node = (unsigned)r->key.node;

    return r->session == o->sessions[node] && r->turn != o->turns[node][r->shard] && oracle_group_doomed(o, r->key.group);
}

/* I1: committed entries are durable on a majority. Dead replicas count as well, and learners do not. */
static void check_majority(struct oracle *o, const struct seen_group *g, const struct seen_replica *by, uint64_t index,
                           uint64_t term, const struct core_config *config)
{
    uint32_t durable = 0;

    for (unsigned node = 0; node < o->nodes; node++) {
        const struct seen_replica *r = oracle_find_replica(o, node, g->id);
        /* A stopping node flushes everything, and its last turn is not checked. */
        uint64_t end = r == NULL ? 0 : o->leaving[node] || (r->stored < index && dropped(o, r)) ? r->last : r->stored;
        const struct core_member *member = r != NULL && by->leads ? core_config_find(config, r->replica) : NULL;
        if (member != NULL && member->role == CORE_LEARNER) {
            end = 0;
        }
        if (r != NULL && end < r->gone.end) {
            end = r->gone.end;
        }
        durable += end >= index && *term_at(r, index) == term;
    }
    if (ORACLE_JUDGES(o, majority, g->voters > 0) && durable < g->voters / 2 + 1) {
        oracle_violation(o, "group %" PRIu64 ": entry %" PRIu64 ".%" PRIu64 " is committed on node %" PRIu64
                         ", but durable on %u of %u voters only", g->id, index, term, by->key.node + 1, durable, g->voters);
    }
}

static void commit_next(struct oracle *o, const struct seen_replica *r, const struct group *g, uint64_t commit_term)
{
    struct seen_group *all = r->group;
    uint64_t i = all->n_committed + 1;

    all->committed = oracle_grow(all->committed, &all->capacity, place_of(all, i), sizeof *all->committed);
    committed_at(all, i)->term = *term_at(r, i);
    committed_at(all, i)->commit_term = commit_term;
    committed_at(all, i)->event = sim_world_events(o->world);
    committed_at(all, i)->entry = note_entry(o, r, i, *term_at(r, i), UINT64_MAX, wal_cached(g->wal, i));
    all->n_committed = i;
    o->counts.committed++;
}

/* What a log has before the group's first leader was imported from a backup, by all founders alike. It counts as
 * committed: every leader must have it. A single voter has already added entries of its own term. */
static void follow_import(struct oracle *o, const struct seen_replica *r, const struct group *g)
{
    bool leads = core_role(g->core) == CORE_LEADER;

    for (uint64_t i = r->group->n_committed + 1; i <= r->last && !(leads && *term_at(r, i) == core_term(g->core)); i++) {
        commit_next(o, r, g, *term_at(r, i));
    }
}

static void follow_commit(struct oracle *o, struct seen_replica *r, const struct group *g)
{
    struct seen_group *all = r->group;
    uint64_t commit = core_commit(g->core);

    if (commit < r->commit) {
        oracle_violation(o, "group %" PRIu64 ": the commit index of node %" PRIu64 " went back from %" PRIu64 " to %" PRIu64,
                         all->id, r->key.node + 1, r->commit, commit);
    }
    if (commit > r->last) {
        oracle_violation(o, "group %" PRIu64 ": node %" PRIu64 " has commit %" PRIu64 " beyond its log's end %" PRIu64,
                         all->id, r->key.node + 1, commit, r->last);
    }
    if (commit > all->n_committed && commit > 1) { /* all founders begin with entry 1 */
        check_majority(o, all, r, commit, *term_at(r, commit), core_config(g->core));
    }
    for (uint64_t i = index_after(all, r->commit); i <= commit; i++) {
        struct committed *c;
        if (i > all->n_committed) {
            assert(i == all->n_committed + 1);
            commit_next(o, r, g, core_term(g->core));
        }
        c = committed_at(all, i);
        if (c->term != *term_at(r, i)) {
            oracle_violation(o, "group %" PRIu64 ": entry %" PRIu64 " is committed with term %" PRIu64 " on node %" PRIu64
                             ", with term %" PRIu64 " elsewhere", all->id, i, *term_at(r, i), r->key.node + 1, c->term);
        }
    }
    r->commit = commit;
}

/* ---- leaders --------------------------------------------------------------------------------------------------------- */

/* Votes count when they are durable: a leader needs a majority that cannot forget its votes. A replica that is in a
 * later term by now may have voted. */
static void check_votes(struct oracle *o, const struct seen_replica *leader, uint64_t replica, uint64_t term)
{
    const struct seen_group *g = leader->group;
    uint32_t votes = 0;

    for (unsigned node = 0; node < o->nodes; node++) {
        const struct seen_replica *r = oracle_find_replica(o, node, g->id);
        if (r != NULL) {
            uint64_t at = o->leaving[node] ? r->term : r->durable_term;
            votes += at > term || r->gone.term > term ||
                     (at == term && (o->leaving[node] ? r->vote : r->durable_vote) == replica) ||
                     (r->gone.term == term && r->gone.vote == replica);
        }
    }
    if (ORACLE_JUDGES(o, votes, g->voters > 0) && g->voters > 1 && votes < g->voters / 2 + 1) {
        oracle_violation(o, "group %" PRIu64 ": node %" PRIu64 " leads in term %" PRIu64 " on %u durable votes of %u voters",
                         g->id, leader->key.node + 1, term, votes, g->voters);
    }
}

/* A vote may become durable, and be sent, in the same turn in which the next term and vote are queued after it. */
static void follow_hard_state(struct seen_replica *r, const struct core *core)
{
    size_t done = 0;

    if (r->n_hard == 0 || r->hard[r->n_hard - 1].sequence != core->sequence_hard) {
        r->n_hard -= r->n_hard == SEEN_HARD_MAX;
        r->hard[r->n_hard++] = (struct seen_hard_state){core->sequence_hard, core_term(core), core->raft.voted_for};
    }
    while (done < r->n_hard && r->hard[done].sequence <= core->sequence_durable) {
        r->durable_term = r->hard[done].term;
        r->durable_vote = r->hard[done++].vote;
    }
    r->n_hard -= done;
    memmove(r->hard, r->hard + done, r->n_hard * sizeof r->hard[0]);
}

static void note_leader(struct oracle *o, struct seen_replica *r, uint64_t replica, uint64_t term)
{
    struct seen_group *g = r->group;

    for (size_t i = g->n_leaders; i-- > 0;) {
        if (g->leaders[i].term == term) {
            if (g->leaders[i].node != r->key.node) {
                oracle_violation(o, "group %" PRIu64 ": two leaders in term %" PRIu64 ": node %u and node %" PRIu64, g->id,
                                 term, g->leaders[i].node + 1, r->key.node + 1);
            }
            return;
        }
    }
    g->leaders = realloc(g->leaders, (g->n_leaders + 1) * sizeof *g->leaders);
    assert(g->leaders != NULL);
    g->leaders[g->n_leaders++] = (struct leadership){.term = term, .node = (unsigned)r->key.node};
    check_votes(o, r, replica, term);
    o->counts.elections++;
    o->counts.leader_changes += g->n_leaders > 1;
    oracle_trace(o, "oracle: n%" PRIu64 " leads group %" PRIu64 " in term %" PRIu64, r->key.node + 1, g->id, term);
    /* Leader completeness: everything that was committed in earlier terms is in the log of this term's leader. (Raft
     * 5.4: the term of the commit counts, not that of the entry. A leader that was paused may become visible late.) */
    for (uint64_t i = g->skipped + 1; i <= g->n_committed; i++) {
        if (committed_at(g, i)->commit_term >= term) {
            continue;
        }
        if (i > r->last || *term_at(r, i) != committed_at(g, i)->term) {
            oracle_violation(o, "leader completeness: group %" PRIu64 ": node %" PRIu64 " leads in term %" PRIu64
                             " without the committed entry %" PRIu64 ".%" PRIu64 " (its log ends at %" PRIu64 ")",
                             g->id, r->key.node + 1, term, i, committed_at(g, i)->term, r->last);
        }
    }
}

static void note_latest_leader(struct oracle *o, struct seen_group *g, const struct leadership *leader)
{
    if (leader->term > g->latest_leader.term) {
        g->latest_leader.earlier_gain_ns = oracle_gain_while_leading_ns(o, g->id);
        g->latest_leader.own_gain_ns = sim_node_clock_gain_ns(o->machines[leader->node]);
        g->latest_leader.node = leader->node;
        g->latest_leader.term = leader->term;
    }
}

static void note_ready(struct oracle *o, struct seen_group *g, uint64_t term)
{
    for (size_t i = g->n_leaders; i-- > 0;) {
        if (g->leaders[i].term == term) {
            g->leaders[i].ready_ns = g->leaders[i].ready ? g->leaders[i].ready_ns : sim_world_now(o->world);
            g->leaders[i].ready = true;
            note_latest_leader(o, g, &g->leaders[i]);
            return;
        }
    }
}

uint64_t oracle_succession(struct oracle *o, const struct oracle_part *part, unsigned *leader, unsigned *before)
{
    const struct seen_group *g = oracle_group(o, part->group);
    const struct leadership *newest = NULL;

    for (size_t i = 0; i < g->n_leaders; i++) {
        newest = newest == NULL || g->leaders[i].term > newest->term ? &g->leaders[i] : newest;
    }
    for (unsigned node = 0; newest != NULL && node < o->nodes; node++) {
        const struct seen_replica *r = oracle_find_replica(o, node, g->id);
        if (r != NULL && r->leads && node != newest->node) {
            *leader = newest->node + 1;
            *before = node + 1;
            return newest->term;
        }
    }
    return 0;
}

bool oracle_leads(const struct oracle *o, unsigned i)
{
    const struct seen_replica *r, *next;

    HASH_ITER(hh, o->replicas, r, next)
    {
        if (r->key.node == i && r->leads && r->key.group != METADATA_GROUP) {
            return true;
        }
    }
    return false;
}

/* ---- states ---------------------------------------------------------------------------------------------------------- */

void oracle_note_state(struct oracle *o, struct seen_replica *r, uint64_t applied, uint32_t digest)
{
    struct seen_group *g = r->group;
    struct seen_state *s;

    HASH_FIND(hh, g->states, &applied, sizeof applied, s);
    if (s == NULL) {
        s = calloc(1, sizeof *s);
        assert(s != NULL);
        s->applied = applied;
        s->digest = digest;
        s->node = (unsigned)r->key.node;
        HASH_ADD(hh, g->states, applied, sizeof s->applied, s);
        return;
    }
    o->counts.digests++;
    if (s->digest != digest) {
        oracle_violation(o, "group %" PRIu64 ": at index %" PRIu64 " the state of node %" PRIu64 " is not that of node %u",
                         g->id, applied, r->key.node + 1, s->node + 1);
    }
}

bool oracle_state(struct cluster *cluster, struct shard *shard, uint64_t group, struct oracle_state *out)
{
    const struct replica *r;

    if (group == METADATA_GROUP) {
        out->kind = &metadata_fsm_kind;
        out->fsm = metadata_applied(&cluster->metadata);
    } else {
        r = replica_find(shard, group, NULL);
        if (r == NULL) {
            return false;
        }
        out->kind = r->kind->fsm;
        out->fsm = r->fsm;
    }
    out->digest = out->kind->digest(out->fsm);
    return true;
}

/* Digests are expensive if the state is large. So only a fourth of the indexes is compared, fewer for large states,
 * and the same ones on all nodes. */
static bool sampled(const struct seen_group *g, uint64_t index)
{
    unsigned shift = place_of(g, index) < 128 ? 62 : place_of(g, index) < 1024 ? 60 : 58;
    return ((g->id * 31 + index) * 0x9e3779b97f4a7c15ull) >> shift == 0;
}

static void follow_applied(struct oracle *o, struct seen_replica *r, const struct group *g, struct cluster *cluster,
                           struct shard *shard)
{
    struct oracle_state state;
    struct partition *p;

    if (g->applied > r->commit && g->applied > g->restored) {
        oracle_violation(o, "group %" PRIu64 ": node %" PRIu64 " applied %" PRIu64 ", committed is %" PRIu64,
                         r->key.group, r->key.node + 1, g->applied, r->commit);
    }
    r->applied = g->applied;
    p = r->key.group == METADATA_GROUP ? NULL : partition_find(shard, r->key.group);
    if (p != NULL && partition_fsm_high_watermark(p->fsm) > r->group->high_watermark) {
        r->group->high_watermark = partition_fsm_high_watermark(p->fsm);
    }
    if (r->key.group == METADATA_GROUP) {
        oracle_check_metadata(o, r, cluster);
        oracle_follow_topics(o, metadata_applied(&cluster->metadata));
    }
    oracle_follow_copy(o, r, g);
    if (sampled(r->group, g->applied) && oracle_state(cluster, shard, r->key.group, &state)) {
        oracle_note_state(o, r, g->applied, state.digest);
        oracle_check_copy(o, r, &state);
    }
}

/* ---- turns ----------------------------------------------------------------------------------------------------------- */

struct turn {
    struct oracle *o;
    unsigned i;
    struct cluster *cluster;
    struct shard *shard;
    unsigned looks; /* so far */
};

void oracle_expect_two_voters(struct oracle *o)
{
    o->two_voters = true;
}

/* @config is committed, and follows the members that @all had. */
static void check_renewal(struct oracle *o, struct seen_group *all, const struct core_config *config)
{
    if (core_config_voters(config) < 2) {
        oracle_violation(o, "group %" PRIu64 ": a renewal has left a single voter", all->id);
    }
    for (uint32_t i = 0; i < all->n_removed && i < CORE_MEMBERS_MAX; i++) {
        if (core_config_find(config, all->removed[i]) != NULL) {
            oracle_violation(o, "group %" PRIu64 ": replica %" PRIu64 " was removed, and is a member again", all->id,
                             all->removed[i]);
        }
    }
    for (uint32_t i = 0; i < all->n_members; i++) {
        if (core_config_find(config, all->members[i]) == NULL) {
            all->removed[all->n_removed++ % CORE_MEMBERS_MAX] = all->members[i];
        }
    }
}

static void note_members(struct oracle *o, struct seen_group *all, const struct core *core)
{
    const struct core_config *config = core_config(core);
    if (!core_leader_ready(core) || !core_config_committed(core) || core_term(core) < all->members_term) {
        return;
    }
    if (o->two_voters && all->id != METADATA_GROUP && !metadata_is_coordinator(all->id)) {
        check_renewal(o, all, config);
    }
    all->members_term = core_term(core);
    all->n_members = config->n;
    for (uint32_t i = 0; i < config->n; i++) {
        all->members[i] = config->members[i].id;
    }
}

void oracle_replica_deleted(struct oracle *o, const struct seen_replica *r)
{
    if (r->group->n_members == 0) {
        oracle_violation(o, "group %" PRIu64 ": node %" PRIu64 " has deleted a replica, though nobody ever led the group", r->group->id,
                         r->key.node + 1);
    }
    for (uint32_t i = 0; i < r->group->n_members; i++) {
        if (r->group->members[i] == r->replica) {
            oracle_violation(o, "group %" PRIu64 ": node %" PRIu64 " has deleted replica %" PRIu64 ", which is a member", r->group->id,
                             r->key.node + 1, r->replica);
        }
    }
}

static bool another_member_keeps(struct oracle *o, const struct seen_replica *r, uint64_t index)
{
    for (unsigned node = 0; node < o->nodes; node++) {
        const struct seen_replica *other = oracle_find_replica(o, node, r->group->id);
        if (other == NULL || other == r || index < other->kept_first || index > other->last) {
            continue;
        }
        for (uint32_t i = 0; i < r->group->n_members; i++) {
            if (r->group->members[i] == other->replica) {
                return true;
            }
        }
    }
    return false;
}

/* A damaged run may begin with entries that all other replicas have cut off. Nobody can repair those, so the replica may
 * stop to be replaced (spoils_snapshot() in raft/group/copy/repair.c). The turn in which it stops decides. */
static bool has_rightly_given_up(struct oracle *o, unsigned node, const struct group *g)
{
    struct seen_replica *r = oracle_find_replica(o, node, g->id);

    if (r == NULL || r->damaged.replica != g->replica || g->fail_err != ERR_CORRUPT ||
        (g->fail_text != NULL && strstr(g->fail_text, "no other replica gives a copy") == NULL)) {
        return false;
    }
    r->damaged.has_given_up = r->damaged.has_given_up || !another_member_keeps(o, r, r->damaged.first);
    return r->damaged.has_given_up;
}

static void look(void *data, struct group *g)
{
    struct turn *t = data;
    struct oracle *o = t->o;
    struct seen_replica *r;
    uint32_t voters = 0;

    if (g->fail_err != 0 && !o->rotten[t->i] && !has_rightly_given_up(o, t->i, g)) {
        oracle_violation(o, "group %" PRIu64 ": the replica on node %u stopped: %s: %s", g->id, t->i + 1,
                         err_name(g->fail_err), g->fail_text == NULL ? "" : g->fail_text);
    }
    if (g->state == GROUP_FAILED && (r = oracle_find_replica(o, t->i, g->id)) != NULL && r->last > r->gone.end) {
        r->gone.end = r->last; /* entries that became durable in its last turn were not noticed */
    }
    if (g->state != GROUP_OPEN || core_failed(g->core)) {
        return;
    }
    if (o->wiped[t->i]) {
        oracle_violation(o, "group %" PRIu64 ": node %u, whose disk was wiped, has replica %" PRIu64 " again", g->id, t->i + 1,
                         core_replica(g->core));
    }
    r = oracle_get_replica(o, t->i, g->id);
    oracle_counts(o)->renewals += r->replica != 0 && r->replica != core_replica(g->core) && r->shard != t->shard->id;
    oracle_same_replica(r, core_replica(g->core));
    r->shard = t->shard->id;
    r->turn = o->turns[t->i][r->shard];
    r->kept_first = g->wal->index.first;
    if (r->session != o->sessions[t->i] || r->generation != g->generation) {
        r->session = o->sessions[t->i];
        r->generation = g->generation;
        r->commit = 0;
        r->applied = 0;
        r->checked.applied = 0;
        r->checked.snapshot = 0;
        r->term = 0;
        r->leads = false;
        r->n_hard = 0;
    }
    if (r->last != core_last(g->core) || *term_at(r, r->last) != core_term_at(g->core, r->last)) {
        follow_log(o, r, g);
    }
    if (o->restores && r->group->n_leaders == 0) {
        follow_import(o, r, g);
    }
    r->stored = core_stored(g->core) < r->last ? core_stored(g->core) : r->last;
    follow_hard_state(r, g->core);
    if (core_term(g->core) < r->term) {
        oracle_violation(o, "group %" PRIu64 ": the term of node %u went back", g->id, t->i + 1);
    }
    if (core_role(g->core) == CORE_LEADER) {
        voters = core_config_voters(core_config(g->core));
        if (voters < r->group->voters || r->group->voters == 0) {
            r->group->voters = voters; /* entries committed in this turn may have been committed before the change */
        }
    }
    note_members(o, r->group, g->core);
    if (core_role(g->core) == CORE_LEADER && (!r->leads || r->term != core_term(g->core))) {
        note_leader(o, r, g->replica, core_term(g->core));
    }
    if (g->ready) {
        note_ready(o, r->group, g->lead_term);
    }
    r->leads = core_role(g->core) == CORE_LEADER;
    r->term = core_term(g->core);
    r->vote = g->core->raft.voted_for;
    if (r->commit != core_commit(g->core)) {
        follow_commit(o, r, g);
    }
    if (r->leads) {
        r->group->voters = voters;
    }
    if (r->applied != g->applied) {
        follow_applied(o, r, g, t->cluster, t->shard);
    }
    oracle_follow_promises(o, r, g, t->shard);
    oracle_check_group(o, r, g);
    oracle_check_partition(o, r, t->shard);
    oracle_check_coordinator(o, r, t->shard);
    oracle_check_snapshot(o, r, g, t->cluster, t->shard);
}

/* Most turns leave most replicas alone. A replica changes only by calls of its core, by applying, or in its role. */
static void look_if_changed(void *data, struct group *g)
{
    struct turn *t = data;
    struct oracle *o = t->o;
    struct last_looks *looks = &o->looks[t->i][t->shard->id];

    if (t->looks >= looks->capacity) {
        looks->at = oracle_grow(looks->at, &looks->capacity, t->looks, sizeof *looks->at);
    }
    struct last_look *last = &looks->at[t->looks++];
    struct seen_replica *r = last->r;

    if (g->state != GROUP_OPEN || g->fail_err != 0) {
        look(t, g);
        return;
    }
    if (r != NULL && last->signs[0] == g->core->calls && last->signs[1] == g->applied &&
        last->signs[2] == g->replica && last->signs[3] == g->leading + 2u * g->ready && r->key.group == g->id &&
        r->session == o->sessions[t->i] && r->generation == g->generation) {
        r->turn = o->turns[t->i][t->shard->id];
        r->kept_first = g->wal->index.first;
        if (r->checked.serves_queues) {
            oracle_check_partition(o, r, t->shard);
        }
        if (r->checked.coordinates) {
            oracle_check_coordinator(o, r, t->shard);
        }
        if (g->snapshots.taking != NULL) {
            oracle_check_snapshot(o, r, g, t->cluster, t->shard);
        }
        return;
    }
    look(t, g);
    *last = (struct last_look){oracle_find_replica(o, t->i, g->id),
                               {g->core->calls, g->applied, g->replica, g->leading + 2u * g->ready}};
}

void oracle_turn(struct oracle *o, unsigned i, struct cluster *cluster, struct shard *shard)
{
    struct turn t = {o, i, cluster, shard, 0};

    o->counts.turns++;
    static_assert(SHARDS_MAX <= ORACLE_SHARDS_MAX, "a counter each");
    o->turns[i][shard->id]++;
    group_host_each(shard_host(shard), look_if_changed, &t);
    oracle_check_shard(o, i, shard);
    if (shard_is_hub(shard)) {
        oracle_follow_founding(o, i, cluster);
    }
    if (shard_is_hub(shard) && cluster_formed(cluster)) {
        const struct uuid *id = cluster_uuid(cluster);
        if (uuid_is_nil(&o->cluster_id)) {
            o->cluster_id = *id;
        }
        if (!uuid_equal(&o->cluster_id, id)) {
            oracle_violation(o, "two clusters: node %u belongs to another one", i + 1);
        }
    }
}
