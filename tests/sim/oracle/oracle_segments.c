#include "tests/sim/oracle/oracle_segments.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/fsm/partition/partition_tier.h"
#include "node/fsm/partition/restored.h"
#include "tests/sim/oracle/oracle_check.h"
#include "tests/sim/oracle/oracle_internal.h"
#include "tests/sim/world/bucket.h"

#define KEY_SIZE (sizeof ORACLE_BUCKET_KEY + SEGMENT_NAME_SIZE)
#define LEAK_LIMIT_NS (300 * SIM_S) /* a request that an outage has swallowed takes two minutes to fail */
#define LEAK_LOOK_NS (50 * SIM_MS)

/* A segment that a partition has listed. */
struct listed_segment {
    struct segment_name name;
    uint64_t added;   /* the index of the entry that added it, ... */
    uint64_t dropped; /* ... and of the one that dropped it; UINT64_MAX: none has */
    uint64_t point;   /* the newest one that needs it; 0: none does */
};

/* The history of a partition's list, from its committed entries. */
struct segment_history {
    struct segment_history *next;
    uint64_t group;
    struct partition_fsm *fsm;
    uint64_t index;
    struct listed_segment *segments;
    uint64_t n;
    uint64_t capacity;
    uint64_t n_dropped;
};

static void note_list(struct segment_history *h)
{
    const struct tier_state *tier = partition_fsm_tier(h->fsm);

    while (h->n_dropped < h->n &&
           (tier->n == 0 || tier->segments[0].ref.name.id != h->segments[h->n_dropped].name.id)) {
        h->segments[h->n_dropped++].dropped = h->index;
    }
    for (size_t i = h->n - h->n_dropped; i < tier->n; i++) {
        h->segments = oracle_grow(h->segments, &h->capacity, h->n, sizeof *h->segments);
        h->segments[h->n++] = (struct listed_segment){tier->segments[i].ref.name, h->index, UINT64_MAX, 0};
    }
}

static struct segment_history *history_of(struct oracle_backup *b, uint64_t group)
{
    const struct seen_group *g = oracle_group(b->oracle, group);
    struct segment_history *h = b->histories;

    while (h != NULL && h->group != group) {
        h = h->next;
    }
    if (h == NULL) {
        h = calloc(1, sizeof *h);
        assert(h != NULL);
        *h = (struct segment_history){.next = b->histories, .group = group, .fsm = oracle_first_state(b->oracle)};
        b->histories = h;
    }
    while (h->index < g->n_committed) {
        h->index = index_after(g, h->index);
        struct entry *entry = oracle_committed_entry(g, h->index);
        int rv = restored_apply_without_once(h->fsm, entry);
        assert(rv == 0);
        entry_release(entry);
        note_list(h);
    }
    return h;
}

void oracle_segments_add_point(struct oracle_backup *b, const struct point *point)
{
    for (size_t i = 0; i < point->n_tiers; i++) {
        const struct point_tier *tier = &point->tiers[i];
        const struct point_row *row = point_row(point, tier->group);
        struct segment_history *h = history_of(b, tier->group);
        for (uint64_t k = 0; row != NULL && k < h->n; k++) {
            struct listed_segment *s = &h->segments[k];
            if (s->added > row->index || s->dropped <= row->index) {
                continue;
            }
            s->point = point->self.name.point;
            ORACLE_CHECK(b->oracle, s->name.end > tier->log_start,
                         "backup: point %" PRIu64 " has too high a log start for group %" PRIu64, s->point,
                         tier->group);
        }
    }
}

static bool is_in_bucket(const struct oracle_backup *b, uint64_t group, const struct segment_name *name,
                         char key[KEY_SIZE])
{
    char text[SEGMENT_NAME_SIZE];

    snprintf(key, KEY_SIZE, ORACLE_BUCKET_KEY "%s", segment_name_format(&b->cluster, group, name, text));
    return sim_bucket_find(b->oracle->world, key) != NULL;
}

/* A point that a later one has passed over is on no chain, and promises nothing. */
static bool is_promised(const struct oracle_backup *b, uint64_t number)
{
    const struct point *at = oracle_backup_newest(b);

    while (at != NULL && at->self.name.point > number) {
        at = oracle_backup_previous(b, at);
    }
    return number >= b->promised && at != NULL && at->self.name.point == number;
}

void oracle_segments_check(struct oracle_backup *b)
{
    const struct point *newest = oracle_backup_newest(b);
    char key[KEY_SIZE];

    for (struct segment_history *h = b->histories; h != NULL; h = h->next) {
        bool exists = point_tier(newest, h->group) != NULL;
        (void)history_of(b, h->group);
        for (uint64_t i = 0; i < h->n; i++) {
            const struct listed_segment *s = &h->segments[i];
            if (exists && s->dropped == UINT64_MAX) {
                ORACLE_CHECK(b->oracle, is_in_bucket(b, h->group, &s->name, key),
                             "backup: %s is missing, but its partition needs it", key);
            } else if (s->point != 0 && s->point >= b->promised && is_promised(b, s->point)) {
                ORACLE_CHECK_WITH(retention, b->oracle, is_in_bucket(b, h->group, &s->name, key),
                                  "backup: %s is missing, but a restore point needs it", key);
            }
        }
    }
}

/* Whether @key is a segment that its partition does not list. */
static bool is_unused(struct oracle_backup *b, const char *key)
{
    struct segment_name name;
    struct uuid cluster;
    uint64_t group;

    if (strncmp(key, ORACLE_BUCKET_KEY, strlen(ORACLE_BUCKET_KEY)) != 0 ||
        !segment_name_parse(key + strlen(ORACLE_BUCKET_KEY), &cluster, &group, &name)) {
        return false;
    }
    const struct segment_history *h = history_of(b, group);
    bool exists = point_tier(oracle_backup_newest(b), group) != NULL;
    for (uint64_t i = h->n_dropped; exists && i < h->n; i++) {
        if (h->segments[i].name.id == name.id) {
            return false;
        }
    }
    return true;
}

void oracle_segments_await_no_leak(struct oracle_backup *b)
{
    struct sim_world *world = b->oracle->world;
    uint64_t end_ns = sim_world_now(world) + LEAK_LIMIT_NS;
    char **keys = (char **)calloc(sim_bucket_size(world) + 1, sizeof *keys);
    size_t n = 0;

    assert(keys != NULL);
    for (size_t i = 0; b->n_points > 0 && i < sim_bucket_size(world); i++) {
        if (is_unused(b, sim_bucket_at(world, i)->key)) {
            keys[n++] = strdup(sim_bucket_at(world, i)->key);
        }
    }
    while (n > 0) {
        if (sim_bucket_find(world, keys[n - 1]) == NULL || !is_unused(b, keys[n - 1])) {
            free(keys[--n]);
        } else {
            ORACLE_CHECK_WITH(retention, b->oracle, sim_world_now(world) <= end_ns,
                              "backup: nobody needs %s, but it is never deleted", keys[n - 1]);
            sim_world_run_for(world, LEAK_LOOK_NS);
        }
    }
    free((void *)keys);
}

void oracle_segments_close(struct oracle_backup *b)
{
    while (b->histories != NULL) {
        struct segment_history *h = b->histories;
        b->histories = h->next;
        partition_fsm_free(h->fsm);
        free(h->segments);
        free(h);
    }
}
