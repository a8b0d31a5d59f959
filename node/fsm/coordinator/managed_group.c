/* A managed group: its targets, and how each member gets from what it has to what it should have. */
#include <stdlib.h>
#include <string.h>

#include "node/fsm/coordinator/streams.h"
#include "node/fsm/coordinator/targets.h"
#include "proto/base/mutant.h"

/* After computing targets, a group pauses 1 ms for this many partitions and subscribed topics. So a storm of joins
 * takes only a part of the loop's time. */
#define WORK_PER_PAUSE_MS 250u
#define PRICES_PER_WORK 32u /* the assignor of streams groups compares so many in the time that a partition takes */
#define PAUSE_MAX_MS 1000u

void managed_mark(struct live_member *m)
{
    m->unsaved = true;
    m->group->unsaved = true;
}

void managed_replace(struct live_member *m, struct blob **place, struct blob *value)
{
    if (!blob_equal(*place, value)) {
        group_set_blob(place, value);
        managed_mark(m);
    }
}

void managed_note_removal(struct live_member *m)
{
    struct live_group *g = m->group;
    g->save_whole |= g->removed != NULL;
    g->unsaved = true;
    group_set_blob(&g->removed, m->info.id);
}

void managed_save(struct coordinator *c, struct live_group *g)
{
    if (g == NULL || !g->unsaved) {
        return;
    }
    if (g->save_whole) {
        group_save(c, g);
    } else {
        group_save_changes(c, g);
    }
    list_for_each (pos, &g->members) {
        list_entry(pos, struct live_member, link)->unsaved = false;
    }
    group_set_blob(&g->removed, NULL);
    g->unsaved = g->save_whole = false;
}

void managed_members_left(struct coordinator *c, struct live_group *g)
{
    g->replan = g->members_changed = true;
    if (g->n_members == 0) {
        g->state = COORDINATOR_EMPTY;
        g->generation += g->generation < INT32_MAX;
        group_set_blob(&g->streams.shutdown_by, NULL);
    } else if (managed_try_downgrade(c, g)) {
        return;
    }
    managed_save(c, g);
}

void managed_touch(struct coordinator *c, struct live_member *m, bool owes)
{
    if (!owes) {
        m->due_ms = 0;
    } else if (m->due_ms == 0) {
        m->due_ms = c->now_ms + (uint64_t)m->info.rebalance_timeout_ms;
    }
    group_touch(c, m);
}

static bool shares(const struct live_group *g)
{
    return consumer_is_share(g->managed, g->protocol_type);
}

bool managed_is_share(const struct coordinator *c, const struct live_group *g, const char *id)
{
    const struct saved_group *saved = g != NULL ? NULL : consumer_groups_find(c->fsm, id);
    return g != NULL ? shares(g) : saved != NULL && consumer_is_share(saved->managed, saved->protocol_type);
}

enum coordinator_state managed_state(const struct live_group *g)
{
    if (!g->managed || g->n_members == 0) {
        return g->state;
    }
    if (shares(g)) {
        return COORDINATOR_STABLE; /* no member ever waits for another */
    }
    if (g->streams.layout != NULL && streams_layout_of(g->streams.layout)->status != STREAMS_READY) {
        return COORDINATOR_NOT_READY;
    }
    if (g->replan) {
        return COORDINATOR_ASSIGNING;
    }
    list_for_each (pos, &g->members) {
        const struct managed_member *m = &list_entry(pos, struct live_member, link)->info.managed;
        if (m->epoch != g->generation || !managed_has_target(m)) {
            return COORDINATOR_RECONCILING;
        }
    }
    return COORDINATOR_STABLE;
}

/* ---- targets ----------------------------------------------------------------------------------------------------- */

/* The majority of those that name one decides. */
const char *managed_assignor(const struct live_group *g)
{
    int votes = 0;
    if (g->streams.topology != NULL) {
        return TARGETS_STICKY;
    }
    list_for_each (pos, &g->members) {
        const struct blob *name = list_entry(pos, struct live_member, link)->info.managed.assignor;
        votes += blob_is(name, TARGETS_RANGE) - blob_is(name, TARGETS_UNIFORM);
    }
    return shares(g) ? TARGETS_SIMPLE : votes > 0 ? TARGETS_RANGE : TARGETS_UNIFORM;
}

/* A new coordinator computes the targets that the group has already. Then the epoch stays, and no member notices. */
static void take_targets(struct coordinator *c, struct live_group *g, const struct target *next, uint64_t work)
{
    bool changed = g->members_changed || g->generation == 0;
    list_for_each (pos, &g->members) {
        struct live_member *m = list_entry(pos, struct live_member, link);
        if (!blob_equal(m->info.managed.target, next->after)) {
            group_set_blob(&m->info.managed.target, next->after);
            managed_mark(m);
            changed = true;
        }
        g->revision = m->topics.revision > g->revision ? m->topics.revision : g->revision;
        work += topic_table_count(&m->topics) + part_set_count(next->after);
        next++;
    }
    if (changed) {
        g->generation += g->generation > 0 && MUTANT(TARGET_WITHOUT_EPOCH) ? 0 : 1;
        g->unsaved = true;
        c->stats.rebalances++;
    }
    g->replan = g->members_changed = false;
    g->plan_ms = c->now_ms + (work / WORK_PER_PAUSE_MS < PAUSE_MAX_MS ? work / WORK_PER_PAUSE_MS : PAUSE_MAX_MS);
}

int managed_plan(struct coordinator *c, struct live_group *g)
{
    struct target *targets;
    uint64_t prices = 0;
    uint32_t n = 0;
    int rv;

    if (!g->replan || c->now_ms < g->plan_ms) {
        return 0;
    }
    if (g->generation >= INT32_MAX - 1) {
        return ERR_TOO_BIG;
    }
    targets = calloc(g->n_members, sizeof *targets);
    if (targets == NULL) {
        return ERR_NOMEM;
    }
    list_for_each (pos, &g->members) {
        const struct live_member *m = list_entry(pos, struct live_member, link);
        targets[n++] =
            (struct target){.topics = &m->topics, .before = m->info.managed.target, .disconnected = m->disconnected};
    }
    if (g->streams.topology != NULL) {
        rv = streams_plan(g, c->now_ms, targets, &prices);
    } else if (shares(g)) {
        rv = targets_share(targets, n);
    } else {
        rv = targets_compute(strcmp(managed_assignor(g), TARGETS_RANGE) == 0, targets, n);
    }
    if (rv == 0) {
        take_targets(c, g, targets, prices / PRICES_PER_WORK);
    }
    for (uint32_t i = 0; i < n; i++) {
        blob_release(targets[i].after);
    }
    free(targets);
    return rv;
}

/* ---- one member -------------------------------------------------------------------------------------------------- */

/* Add those of @set to @held that @m waits for. @held has a place for each partition of the target. */
static void note_held(const struct managed_member *m, const struct blob *set, struct part *held)
{
    for (uint32_t i = 0; i < part_set_count(set); i++) {
        const struct part *p = part_set_find(m->target, part_set_at(set, i));
        if (p != NULL && part_set_find(m->assigned, p) == NULL && !MUTANT(GIVEN_BEFORE_RELEASED)) {
            held[p - part_set_at(m->target, 0)] = *p;
        }
    }
}

int managed_available(const struct live_member *member, struct blob **out)
{
    const struct managed_member *m = &member->info.managed;
    struct part *parts;
    size_t n = 0;
    int rv;

    if (blob_equal(m->assigned, m->target) || shares(member->group)) {
        *out = blob_acquire(m->target);
        return 0;
    }
    parts = calloc(part_set_count(m->target) + 1, sizeof *parts);
    if (parts == NULL) {
        return ERR_NOMEM;
    }
    list_for_each (pos, &member->group->members) {
        const struct managed_member *other = &list_entry(pos, struct live_member, link)->info.managed;
        /* Whoever has the group's epoch holds only partitions of its own target. */
        if (other != m && other->epoch != member->group->generation && other->epoch != CONSUMER_EPOCH_AWAY) {
            note_held(m, other->assigned, parts);
            note_held(m, other->revoking, parts);
        }
    }
    for (uint32_t i = 0; i < part_set_count(m->target); i++) {
        if (uuid_is_nil(&parts[i].topic)) {
            parts[n++] = *part_set_at(m->target, i);
        }
    }
    rv = part_set_new(parts, n, out);
    free(parts);
    return rv;
}

static bool still_holds(const struct managed_member *m, const struct claim *claim)
{
    if (m->revoking == NULL || !claim->given) {
        return m->revoking != NULL;
    }
    return claim->by_name ? !part_set_within(claim->set, m->assigned) : part_set_common(m->revoking, claim->set) > 0;
}

/* What is not in the member's target moves from its assignment to what it must give up. */
static int begin_revoking(struct live_member *member)
{
    struct managed_member *m = &member->info.managed;
    struct blob *lost = NULL;
    struct blob *kept = NULL;
    int rv = part_set_minus(m->assigned, m->target, &lost);

    rv = rv == 0 ? part_set_minus(m->assigned, lost, &kept) : rv;
    if (rv == 0) {
        managed_replace(member, &m->revoking, lost);
        managed_replace(member, &m->assigned, kept);
        member->due_ms = 0;
    }
    blob_release(lost);
    blob_release(kept);
    return rv;
}

void managed_advance(struct live_member *member, const struct claim *claim, struct blob *assigned)
{
    struct managed_member *m = &member->info.managed;
    int32_t epoch = member->group->generation;

    if (m->epoch != epoch) {
        managed_note_kept(member, assigned, epoch);
        m->previous_epoch = claim->epoch;
        m->epoch = epoch;
        managed_mark(member);
    }
    managed_replace(member, &m->revoking, NULL);
    managed_replace(member, &m->assigned, assigned);
}

int managed_reconcile(struct live_member *member, const struct claim *claim)
{
    struct managed_member *m = &member->info.managed;
    int32_t epoch = member->group->generation;
    struct blob *available;
    int rv = m->epoch == epoch || still_holds(m, claim) ? 0 : begin_revoking(member);

    /* The member keeps its epoch until it has let go, so it can still commit these partitions. */
    if (rv != 0 || still_holds(m, claim)) {
        return rv;
    }
    rv = managed_available(member, &available);
    if (rv == 0) {
        managed_advance(member, claim, available);
        blob_release(available);
    }
    return rv;
}
