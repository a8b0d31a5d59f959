#include "raft/group/invariants.h"

#include "raft/group/internal.h"
#include "raft/wal/wal.h"

/* I4: only a leader that serves has proposals, and those that it has submitted are the unapplied end of its log. */
static void check_proposals(const struct group *g, bool is_running)
{
    uint64_t index = g->applied;
    uint64_t bytes = 0;

    assert(g->ready || (list_empty(&g->queued) && list_empty(&g->pending) && list_empty(&g->barriers) &&
                        list_empty(&g->barriers_pending)));
    list_for_each (node, &g->pending) {
        const struct entry *entry = list_entry(node, struct group_proposal, link)->entry;
        assert(!is_running || (entry->index > index && entry->term == g->lead_term));
        index = entry->index;
        bytes += entry->length;
    }
    list_for_each (node, &g->queued) {
        bytes += list_entry(node, struct group_proposal, link)->entry->length;
    }
    assert(bytes == g->uncommitted_bytes);
    assert(!is_running || list_empty(&g->barriers_pending) || g->barrier_index > g->applied);
}

/* Whatever the group has to do, a turn or a timer is certain to come for it (I5). */
static void check_wakeups(const struct group *g)
{
    bool is_dirty = !list_empty(&g->dirty_link);

    assert(is_dirty || !list_empty(&g->wheel_link) || g->asleep);
    assert(is_dirty || !g->state_changed);
    assert(g->state_changed || (core_role(g->core) == CORE_LEADER ? group_still_leads(g) : !g->leading));
    assert(!g->asleep || (!g->wakeful && g->applied == core_last(g->core) && g->uncommitted_bytes == 0));
}

/* A start finds the log, term and vote that the core has, once the queued writes are durable. */
static void check_log(const struct group *g)
{
    uint64_t base = core_snapshot_index(g->core);
    uint64_t commit = core_commit(g->core);
    uint64_t last = core_last(g->core);
    struct wal_group_info log;

    wal_group_info(g->wal, &log);
    assert(log.replica == g->replica && !log.tombstone && log.term == core_term(g->core));
    assert(log.first_index == base + 1 && log.last_index == last);
    assert(last == base || wal_group_term(g->wal, last) == core_term_at(g->core, last));
    assert(base <= commit && commit <= last && core_stored(g->core) <= last);
    /* A new core may not know yet that the restored state is committed. */
    assert(base <= g->applied && g->applied <= last && (g->applied <= commit || g->applied == g->restored));
    assert(g->ahead_at == g->ahead_n || g->ahead[g->ahead_at]->index == g->applied + 1);
    /* Raft 8: a leader serves only when it has applied all entries of earlier terms. */
    assert(!g->ready || (g->applied >= g->lead_index && core_term_at(g->core, g->applied) == g->lead_term));
}

/* A log that was cut begins at the first snapshot. Each snapshot is of this log, and whole in the state log. */
static void check_snapshots(const struct group *g)
{
    const struct group_snapshots *s = &g->snapshots;
    uint64_t base = core_snapshot_index(g->core);
    struct wal_group_info states;

    assert(base == 0 || (s->n > 0 && s->ladder[0].index == base));
    if (s->n == 0) {
        return;
    }
    wal_group_info(s->log, &states);
    assert(states.first_index <= s->ladder[0].first && s->ladder[s->n - 1].head <= states.last_index);
    assert(s->ladder[s->n - 1].term == core_term_at(g->core, s->ladder[s->n - 1].index));
    assert(s->taking == NULL || s->ladder[s->n - 1].index < s->taking->at.index);
    for (const struct group_snapshot *at = s->ladder; at < s->ladder + s->n; at++) {
        assert(at->first + at->parts <= at->head && (at->index > g->applied || at->log_bytes <= s->log_bytes));
        assert(at == s->ladder || (at[-1].index < at->index && at[-1].term <= at->term && at[-1].head < at->first));
    }
}

void group_check(const struct group *g)
{
    const struct state_head *taking = g->snapshots.taking;
    bool is_running = g->state == GROUP_OPEN && g->fail_err == 0 && !core_failed(g->core);
    bool is_encoding = taking != NULL && !taking->encoded;

    assert(!g->in_turn && (g->leading || !g->ready));
    assert(g->core == NULL ? !g->leading : g->state == GROUP_OPEN || g->state == GROUP_BROKEN);
    assert(g->fail_err != 0 || (g->load != NULL) == (g->state == GROUP_LOADING));
    assert(g->state == GROUP_FAILED ? g->fail_err != 0 : g->fail_err == 0 || !list_empty(&g->dirty_link));
    /* One group at a time encodes its state, which does not change meanwhile. */
    assert(is_encoding == (g->host->encoding == g) && (!is_encoding || taking->at.index == g->applied));
    assert(taking == NULL || g->install == NULL);
    check_proposals(g, is_running);
    if (is_running) {
        check_wakeups(g);
        /* The extract stays whole while the next one is written. */
        const struct group_extracts *x = &g->extracts;
        assert(x->now.index == 0 || wal_group_term(x->log, group_extract_oldest(&x->now)) != 0);
        assert(x->now.index == 0 || wal_group_term(x->log, x->now.end) == x->now.end);
        assert(x->now.rest_first <= x->now.rest_end && x->now.rest_end <= x->now.first && x->now.first <= x->now.end);
    }
    if (is_running && !core_installing(g->core)) { /* else the core, the log and the state are replaced in turn */
        check_log(g);
        check_snapshots(g);
    }
}

static uint32_t issued_reads(const struct list *ios)
{
    uint32_t n = 0;

    list_for_each (node, ios) {
        n += list_entry(node, struct group_io, link)->issued;
    }
    return n;
}

void group_host_check(const struct group_host *host)
{
    uint32_t reads = issued_reads(&host->orphan_ios);
    size_t n = 0;

    list_for_each (node, &host->groups) {
        const struct group *g = list_entry(node, struct group, link);
        assert(group_table_find(&host->table, g->id) == g && wal_group_find(host->wal, g->id) == g->wal);
        group_check(g);
        reads += issued_reads(&g->ios);
        n++;
    }
    assert(n == host->table.n && host->ticking == (n > 0));
    /* A read that is counted for good would in the end stop all starts and all replication from the disk. */
    assert(reads == host->reads && (reads == READS_MAX || list_empty(&host->io_waiting)));
}
