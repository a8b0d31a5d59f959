#include "raft/group/snapshot/cut.h"

#include "proto/base/mutant.h"
#include "raft/group/internal.h"
#include "raft/wal/wal.h"

static bool is_open(const struct group *g)
{
    return g->state == GROUP_OPEN && g->fail_err == 0 && g->install == NULL;
}

static uint64_t first_index(const struct wal_group *log)
{
    struct wal_group_info info;

    wal_group_info(log, &info);
    return info.first_index;
}

void group_snapshot_here(struct group *g)
{
    g->snapshots.take_index = g->applied + 1;
}

uint64_t group_cut_after(struct group *g, uint64_t index)
{
    struct group_snapshots *s = &g->snapshots;

    if (!is_open(g) || g->applied < index) {
        return 0;
    }
    s->cut_index = index;
    s->changed = true;
    group_dirty(g);
    for (uint32_t i = 0; i < s->n; i++) {
        if (s->ladder[i].index >= index) {
            return s->ladder[i].index;
        }
    }
    if (s->taking == NULL && s->take_index < g->applied) {
        s->take_index = g->applied;
    }
    return 0;
}

bool group_cut_awaits_export(struct group *g)
{
    uint32_t end = is_open(g) ? snapshots_find_base(g) : 0;

    return exports_limit_base(g, end) < end;
}

static bool has_only_own_extract(struct group *g, uint64_t ticket)
{
    struct group_extracts *x = &g->extracts;

    if (x->log == NULL) {
        return true;
    }
    if (install_mends(g) || x->ending || (x->now.index != 0 && first_index(x->log) < group_extract_oldest(&x->now))) {
        return false;
    }
    if ((ticket != 0 && ticket == x->ticket) || ((int64_t)extract_added(g) <= 0 && x->writes == 0)) {
        return true;
    }
    if (x->writes == 0 && extract_begin_from(g, (struct extract_source){0}) != 0) {
        group_dirty(g); /* out of memory: the next call tries again */
    }
    return false;
}

bool group_is_cut_after(struct group *g, uint64_t index, uint64_t ticket)
{
    const struct group_snapshots *s = &g->snapshots;

    if (!is_open(g) || (index > 0 && first_index(g->wal) <= index && !MUTANT(ERASE_KEEPS_LOG))) {
        return false;
    }
    if (s->n > 0 && s->ladder[0].index == core_snapshot_index(g->core)) {
        wal_group_trim(g->host->wal, s->log, s->ladder[0].first); /* a crash may have come between the two cuts */
    }
    return has_only_own_extract(g, ticket);
}

void group_raise_cleaned(struct group *g, int64_t mark)
{
    if (mark > g->extracts.cleaned && g->extracts.cut_first == first_index(g->wal)) {
        g->extracts.cleaned = mark;
    }
}

uint64_t group_host_copied(const struct group_host *host)
{
    return host->extract_pieces + host->stats.installs + host->stats.files_copied;
}
