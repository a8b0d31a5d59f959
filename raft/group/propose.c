/* Proposals and barriers: queued during a turn, submitted together at its end, ended when applied or at step-down. */
#include "proto/base/mutant.h"
#include "raft/group/internal.h"

#include <assert.h>

static void finish(struct group *g, struct group_proposal *p, int status)
{
    struct entry *entry = p->entry;

    assert(g->uncommitted_bytes >= entry->length);
    g->uncommitted_bytes -= entry->length;
    p->done(p, status); /* the caller owns @p again */
    entry_release(entry);
}

static void finish_all(struct group *g, struct list *from, int status)
{
    struct list ending;
    struct list *node;

    list_init(&ending);
    list_splice_back(&ending, from);
    while ((node = list_pop_front(&ending)) != NULL) {
        finish(g, list_entry(node, struct group_proposal, link), status);
    }
}

static void barriers_end(struct list *from, int status)
{
    struct list ending;
    struct list *node;

    list_init(&ending);
    list_splice_back(&ending, from);
    while ((node = list_pop_front(&ending)) != NULL) {
        struct group_barrier *b = list_entry(node, struct group_barrier, link);
        b->done(b, status);
    }
}

void proposals_end(struct group *g, int submitted, int queued)
{
    finish_all(g, &g->pending, submitted);
    finish_all(g, &g->queued, queued);
    barriers_end(&g->barriers_pending, queued); /* barriers serve reads, so the outcome is never unknown */
    barriers_end(&g->barriers, queued);
}

/* Pending proposals are in the order of the log, and all before @entry have ended. */
struct group_proposal *proposal_of(struct group *g, const struct entry *entry)
{
    struct group_proposal *p;

    if (list_empty(&g->pending)) {
        return NULL;
    }
    p = list_entry(g->pending.next, struct group_proposal, link);
    return p->entry->index == entry->index && p->entry->term == entry->term ? p : NULL;
}

void proposals_applied(struct group *g, const struct entry *entry)
{
    while (!list_empty(&g->pending)) {
        struct group_proposal *p = list_entry(g->pending.next, struct group_proposal, link);
        if (p->entry->index > entry->index) {
            return;
        }
        list_remove(&p->link);
        /* All pending proposals are from the term in which this replica leads, so the log has exactly these entries. */
        finish(g, p, p->entry->index == entry->index && p->entry->term == entry->term ? 0 : ERR_UNKNOWN_OUTCOME);
    }
}

void barriers_applied(struct group *g)
{
    if (!list_empty(&g->barriers_pending) && g->applied >= g->barrier_index) {
        barriers_end(&g->barriers_pending, 0);
    }
}

static int may_propose(struct group *g)
{
    if (g->state != GROUP_OPEN || !g->leading || !group_still_leads(g)) {
        return ERR_NOT_LEADER;
    }
    return g->ready ? 0 : ERR_LEADER_NOT_READY;
}

static bool stays_within(const struct group *g, uint32_t bytes, uint64_t limit_bytes)
{
    return g->uncommitted_bytes == 0 || g->uncommitted_bytes + bytes <= limit_bytes;
}

bool group_has_room(const struct group *g, uint32_t bytes)
{
    return stays_within(g, bytes, NEARLY_FULL_UNCOMMITTED_BYTES) ||
           (stays_within(g, bytes, GROUP_UNCOMMITTED_MAX_BYTES) && !space_runs_out(g));
}

int group_propose(struct group *g, struct group_proposal *p)
{
    int rv = may_propose(g);

    if (rv != 0) {
        return rv;
    }
    assert(p->entry->kind == ENTRY_BATCH || p->entry->kind == ENTRY_COMMAND);
    if (!stays_within(g, p->entry->length, GROUP_UNCOMMITTED_MAX_BYTES)) {
        return ERR_BUSY;
    }
    /* The entry is stamped when it is submitted, and the node's clock may be corrected until then. But the proposer may
     * have acted on the present time, as retention and LogAppendTime do, so the group's time must not go below it. */
    if (!MUTANT(STAMP_BEFORE_PROPOSAL)) {
        g->time_ms = group_entry_time(g);
    }
    g->uncommitted_bytes += p->entry->length;
    list_push_back(&g->queued, &p->link);
    group_wake(g);
    group_dirty(g);
    return 0;
}

int group_barrier(struct group *g, struct group_barrier *b)
{
    int rv = may_propose(g);

    if (rv != 0) {
        return rv;
    }
    list_push_back(&g->barriers, &b->link);
    group_wake(g);
    group_dirty(g);
    return 0;
}

/* Submit all queued proposals that have room to the core in one call. Returns the index of the last one, 0: none. */
static uint64_t submit_queued(struct group *g)
{
    struct entry **entries = g->host->scratch;
    size_t room = core_submit_room(g->core);
    int64_t now_ms = group_entry_time(g);
    size_t n = 0;
    int rv;

    if (room > CORE_APPEND_ENTRIES_MAX) {
        room = CORE_APPEND_ENTRIES_MAX;
    }
    while (n < room && !list_empty(&g->queued)) {
        struct group_proposal *p = list_entry(g->queued.next, struct group_proposal, link);
        p->entry->group = g->id;
        p->entry->time_ms = now_ms;
        entries[n++] = p->entry;
        list_remove(&p->link);
        list_push_back(&g->pending, &p->link); /* from here on its outcome may be unknown */
    }
    if (n == 0) {
        return 0;
    }
    assert(now_ms >= g->time_ms);
    g->time_ms = now_ms;
    g->host->stats.submits++;
    g->host->stats.proposals += n;
    rv = core_submit(g->core, entries, n);
    assert(rv == 0 || rv == ERR_SHUTDOWN); /* this replica leads, and there was room */
    if (rv == 0 &&
        (MUTANT(ACK_AT_SUBMIT) || (g->peers != NULL && g->host->now_ms - g->peers->beat_ms > SLEEP_AFTER_MS / 2 &&
                                   MUTANT(WAKING_LEADER_COMMITS_ALONE)))) {
        finish_all(g, &g->pending, 0);
    }
    return rv == 0 ? core_last(g->core) : 0;
}

/* @index: the last entry that was just submitted, which then serves as the barrier; or 0. */
static void submit_barrier(struct group *g, uint64_t index)
{
    if (core_failed(g->core) || list_empty(&g->barriers) || !list_empty(&g->barriers_pending)) {
        return; /* only one barrier at a time: new waiters share the next one */
    }
    if (index == 0) {
        if (core_submit_room(g->core) == 0 || core_barrier(g->core, &index) != 0) {
            return; /* tried again when an entry commits */
        }
        g->host->stats.barriers++;
    }
    /* A barrier proves the leadership only with an entry that is newer than its request. */
    assert(index > g->applied);
    g->barrier_index = index;
    list_splice_back(&g->barriers_pending, &g->barriers);
}

void group_submit(struct group *g)
{
    uint64_t last;

    if (g->state != GROUP_OPEN || !group_still_leads(g) || (list_empty(&g->queued) && list_empty(&g->barriers))) {
        return;
    }
    assert(g->ready && g->in_turn);
    last = core_last(g->core);
    submit_barrier(g, submit_queued(g));
    feed_submitted(g, last);
}
