/* Chooses the stopped groups that must go when a coordinator has more than CONSUMER_GROUPS_KEPT.
 *
 * By their age alone, a flood of throwaway groups would push out a job that runs once a month. So the groups are
 * ranked by how long they were in use, and only within a rank do those go first that have been stopped longest. A job
 * that has run only once cannot be told from a throwaway, so the groups that were there before a flood outlast it too.
 * A group that must not go yet still counts as gone, so that it never pushes out one of a higher rank. */
#include <stdlib.h>
#include <string.h>

#include "node/fsm/coordinator/coordinator_internal.h"
#include "node/fsm/coordinator/watched_groups.h"
#include "proto/base/mutant.h"

#define BRIEF_USE_MS 3600000                  /* from a group's creation to its last activity */
#define RETURN_EXPECTED_MS (400LL * 86400000) /* a yearly job has run again by then */
#define EARLY_GROUPS (CONSUMER_GROUPS_KEPT / 5)
#define LATE_STOPPED_MS 60000 /* more than a restart takes */
#define LISTED_MAX 1000       /* at a time */

enum rank {
    RANK_FORGOTTEN, /* it is not expected to return */
    RANK_LATE,      /* it was used briefly, and at least EARLY_GROUPS others are older */
    RANK_EARLY,     /* it was used briefly */
    RANK_LASTING    /* it has run for long, or has come back */
};

struct candidate {
    const struct saved_group *group;
    int64_t stopped_ms;
    enum rank rank;
};

static bool is_stopped(const struct coordinator *c, const struct saved_group *g)
{
    struct live_group *live;

    HASH_FIND(hh, c->groups, g->id->data, g->id->size, live);
    return live == NULL && g->n_members == 0 && consumer_groups_time(c->fsm) >= g->restart_end_ms &&
           !consumer_groups_is_pending(c->fsm, g->id->data, NULL, 0);
}

/* Returns how many there are. @out has room for all groups. */
static uint32_t rank_groups(const struct coordinator *c, struct candidate *out)
{
    uint32_t n_seen = 0;
    uint32_t n = 0;

    list_for_each (pos, consumer_groups_groups(c->fsm)) { /* in the order of their creation */
        const struct saved_group *g = list_entry(pos, struct saved_group, link);
        n_seen++;
        if (!is_stopped(c, g) || watched_groups_has(c->watched, g->id->data)) {
            continue;
        }
        int64_t active_ms = consumer_groups_active_ms(g);
        struct candidate *added = &out[n++];
        *added = (struct candidate){g, consumer_groups_time(c->fsm) - active_ms, RANK_LASTING};
        if (added->stopped_ms > RETURN_EXPECTED_MS) {
            added->rank = RANK_FORGOTTEN;
        } else if (active_ms - g->created_ms < BRIEF_USE_MS) {
            added->rank = n_seen > EARLY_GROUPS ? RANK_LATE : RANK_EARLY;
        }
    }
    return n;
}

static int first_to_go(const void *left, const void *right)
{
    const struct candidate *a = left;
    const struct candidate *b = right;

    if (a->rank != b->rank && !MUTANT(EVICTION_BY_AGE_ALONE)) {
        return a->rank < b->rank ? -1 : 1;
    }
    if (a->stopped_ms != b->stopped_ms) {
        return a->stopped_ms > b->stopped_ms ? -1 : 1;
    }
    return strcmp(a->group->id->data, b->group->id->data);
}

static bool may_go(const struct coordinator *c, const struct candidate *candidate)
{
    for (uint32_t i = 0; i < c->kept.n; i++) {
        if (blob_is(candidate->group->id, c->kept.topics[i].group)) {
            return false; /* it has retries */
        }
    }
    return candidate->stopped_ms >= (candidate->rank == RANK_LATE ? LATE_STOPPED_MS : CONSUMER_DORMANT_MS);
}

int coordinator_list_surplus(const struct coordinator *c, struct coordinator_list *l)
{
    uint32_t count = consumer_groups_count(c->fsm);

    if (count <= CONSUMER_GROUPS_KEPT || !c->kept.known) {
        return 0;
    }
    struct candidate *all = calloc(count, sizeof *all);
    if (all == NULL) {
        return ERR_NOMEM;
    }
    uint32_t n = rank_groups(c, all);
    qsort(all, n, sizeof *all, first_to_go);
    for (uint32_t i = 0; i < n && i < count - CONSUMER_GROUPS_KEPT && l->n_groups < LISTED_MAX; i++) {
        if (may_go(c, &all[i])) {
            l->groups[l->n_groups++] =
                (struct coordinator_listed){.id = blob_acquire(all[i].group->id),
                                            .protocol_type = blob_acquire(all[i].group->protocol_type),
                                            .managed = all[i].group->managed,
                                            .stopped_ms = all[i].stopped_ms};
        }
    }
    free(all);
    return 0;
}
