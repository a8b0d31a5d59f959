#include "node/fsm/coordinator/targets.h"

#include <stdlib.h>
#include <string.h>

#include "node/fsm/consumer/consumer_limits.h"
#include "proto/base/arena.h"
#include "proto/base/mutant.h"

#define HASH_NONFATAL_OOM 1
#include <uthash.h>

#define NOBODY UINT32_MAX
#define PASSES_MAX 32 /* equal subscriptions need two passes; chains of different ones get better with each */

struct topic {
    struct uuid id;
    uint32_t n_partitions;
    uint32_t *owners;  /* by partition: a member's index, or NOBODY */
    uint32_t *readers; /* the members that subscribe to it */
    uint32_t n_readers;
    uint32_t n_served; /* simple: readers that have their partitions */
    uint32_t n_teams_connected; /* simple: teams with a connected member */
    bool was_owned;
    struct topic *next_pattern; /* range: the topics whose owners others copy */
    UT_hash_handle hh;
};

struct plan {
    struct arena arena;
    struct target *members;
    uint32_t n_members;
    struct topic *topics;
    uint32_t n_partitions;
    uint32_t *loads; /* by member: how many partitions it has */
    uint32_t *gains; /* by member; all 0 between two steps */
};

static void *take(struct plan *p, size_t n, size_t size)
{
    void *memory;
    return arena_alloc(&p->arena, n + 1, size, &memory) == 0 ? memset(memory, 0, (n + 1) * size) : NULL;
}

static struct topic *find_topic(const struct plan *p, const struct uuid *id)
{
    struct topic *t;
    HASH_FIND(hh, p->topics, id, sizeof *id, t);
    return t;
}

static int count_reader(struct plan *p, const struct topic_row *row)
{
    struct topic *t = find_topic(p, &row->id);
    if (t == NULL) {
        t = take(p, 0, sizeof *t);
        if (t == NULL) {
            return ERR_NOMEM;
        }
        t->id = row->id;
        HASH_ADD(hh, p->topics, id, sizeof t->id, t);
        if (t->hh.tbl == NULL) {
            return ERR_NOMEM;
        }
    }
    if (row->n_partitions > t->n_partitions) { /* tables may differ in age, and topics only grow */
        p->n_partitions += row->n_partitions - t->n_partitions;
        t->n_partitions = row->n_partitions;
    }
    t->n_readers++;
    return p->n_partitions > CONSUMER_PARTITIONS_MAX ? ERR_TOO_BIG : 0;
}

/* A member keeps the partitions that still exist, if it still subscribes to their topics. */
static void enter_member(struct plan *p, uint32_t member)
{
    const struct target *m = &p->members[member];
    for (uint32_t i = 0; i < topic_table_count(m->topics); i++) {
        struct topic *t = find_topic(p, &topic_table_at(m->topics, i)->id);
        t->readers[t->n_readers++] = member;
    }
    for (uint32_t i = 0; i < part_set_count(m->before); i++) {
        const struct part *part = part_set_at(m->before, i);
        struct topic *t = topic_table_find(m->topics, &part->topic) == NULL ? NULL : find_topic(p, &part->topic);
        if (t != NULL && (uint32_t)part_number(part) < t->n_partitions) {
            t->owners[part_number(part)] = member;
            t->was_owned = true;
        }
    }
}

static int plan_fill(struct plan *p)
{
    for (uint32_t m = 0; m < p->n_members; m++) {
        for (uint32_t i = 0; i < topic_table_count(p->members[m].topics); i++) {
            int rv = count_reader(p, topic_table_at(p->members[m].topics, i));
            if (rv != 0) {
                return rv;
            }
        }
    }
    for (struct topic *t = p->topics; t != NULL; t = t->hh.next) {
        t->owners = take(p, t->n_partitions, sizeof *t->owners);
        t->readers = take(p, t->n_readers, sizeof *t->readers);
        if (t->owners == NULL || t->readers == NULL) {
            return ERR_NOMEM;
        }
        memset(t->owners, 0xff, t->n_partitions * sizeof *t->owners);
        t->n_readers = 0;
    }
    for (uint32_t m = 0; m < p->n_members; m++) {
        enter_member(p, m);
    }
    p->loads = take(p, p->n_members, sizeof *p->loads);
    p->gains = take(p, p->n_members, sizeof *p->gains);
    return p->loads == NULL || p->gains == NULL ? ERR_NOMEM : 0;
}

/* ---- balance ----------------------------------------------------------------------------------------------------- */

/* Walks through the readers of a topic. None has fewer than @load partitions. */
struct search {
    uint32_t load;
    uint32_t at;
};

static uint32_t least_loaded(const struct plan *p, const struct topic *t, struct search *s)
{
    while (s->at < t->n_readers && p->loads[t->readers[s->at]] > s->load) {
        s->at++;
    }
    if (s->at == t->n_readers) {
        s->load = UINT32_MAX;
        for (uint32_t i = 0; i < t->n_readers; i++) {
            if (p->loads[t->readers[i]] < s->load) {
                *s = (struct search){p->loads[t->readers[i]], i};
            }
        }
    }
    return t->readers[s->at];
}

static void add_loads(uint32_t *loads, const struct topic *t)
{
    for (uint32_t i = 0; i < t->n_partitions; i++) {
        if (t->owners[i] != NOBODY) {
            loads[t->owners[i]]++;
        }
    }
}

/* Partitions without an owner go to the members with the fewest. Each of them gets neighbouring ones. */
static void place_free(struct plan *p, struct topic *t)
{
    struct search s = {0};
    const uint32_t *reader = t->readers;
    for (uint32_t i = 0; i < t->n_partitions; i++) {
        if (t->owners[i] == NOBODY) {
            uint32_t to = least_loaded(p, t, &s);
            p->loads[to]++;
            p->gains[to]++;
        }
    }
    for (uint32_t i = 0; i < t->n_partitions; i++) {
        if (t->owners[i] == NOBODY) {
            while (p->gains[*reader] == 0) {
                reader++;
            }
            p->gains[*reader]--;
            t->owners[i] = *reader;
        }
    }
}

/* Members with more than @keep partitions give some to those that have at least two less. True: some moved. */
static bool level(struct plan *p, struct topic *t, uint32_t keep)
{
    struct search s = {0};
    bool moved = false;
    for (uint32_t i = t->n_partitions; i-- > 0;) {
        uint32_t from = t->owners[i];
        uint32_t to = least_loaded(p, t, &s);
        if (p->loads[from] > keep && p->loads[from] > p->loads[to] + 1) {
            p->loads[from]--;
            p->loads[to]++;
            t->owners[i] = to;
            moved = true;
        }
    }
    return moved;
}

/* Balance the topics [begin, end). Members first go down to their @share, then to one less, so that nobody gives
 * and then takes. */
static void balance(struct plan *p, struct topic *begin, const struct topic *end, uint32_t share)
{
    bool moved = true;
    memset(p->loads, 0, p->n_members * sizeof *p->loads);
    for (struct topic *t = begin; t != end; t = t->hh.next) {
        add_loads(p->loads, t);
    }
    for (struct topic *t = begin; t != end; t = t->hh.next) {
        place_free(p, t);
    }
    for (uint32_t pass = 0; moved && pass < PASSES_MAX; pass++) {
        moved = pass < 2;
        for (struct topic *t = begin; t != end; t = t->hh.next) {
            moved |= level(p, t, pass < 2 ? share - pass : 0);
        }
    }
}

static bool alike(const struct topic *a, const struct topic *b)
{
    return a->n_partitions == b->n_partitions && a->n_readers == b->n_readers &&
           memcmp(a->readers, b->readers, a->n_readers * sizeof *a->readers) == 0;
}

static void balance_each(struct plan *p, bool was_owned, struct topic **patterns)
{
    for (struct topic *t = p->topics; t != NULL; t = t->hh.next) {
        const struct topic *pattern = *patterns;
        if (t->was_owned != was_owned) {
            continue;
        }
        while (pattern != NULL && !alike(pattern, t)) {
            pattern = pattern->next_pattern;
        }
        if (pattern != NULL) {
            memcpy(t->owners, pattern->owners, t->n_partitions * sizeof *t->owners);
            continue;
        }
        balance(p, t, t->hh.next, (t->n_partitions + t->n_readers - 1) / t->n_readers);
        t->next_pattern = *patterns;
        *patterns = t;
    }
}

static int hand_out(struct plan *p)
{
    struct part *parts = take(p, p->n_partitions, sizeof *parts);
    struct part **ends = take(p, p->n_members, sizeof *ends);
    int rv = 0;
    if (parts == NULL || ends == NULL) {
        return ERR_NOMEM;
    }
    for (const struct topic *t = p->topics; t != NULL; t = t->hh.next) {
        add_loads(p->gains, t);
    }
    for (uint32_t m = 0; m < p->n_members; parts += p->gains[m++]) {
        ends[m] = parts;
    }
    for (const struct topic *t = p->topics; t != NULL; t = t->hh.next) {
        for (uint32_t i = 0; i < t->n_partitions; i++) {
            *ends[t->owners[i]]++ = part_make(&t->id, (int32_t)i);
        }
    }
    for (uint32_t m = 0; rv == 0 && m < p->n_members; m++) {
        rv = part_set_new(ends[m] - p->gains[m], p->gains[m], &p->members[m].after);
    }
    return rv;
}

int targets_compute(bool range, struct target *members, uint32_t n)
{
    struct plan p = {.members = members, .n_members = n};
    struct topic *patterns = NULL;
    int rv;

    arena_init(&p.arena, SIZE_MAX / 2); /* the limits of a group bound it */
    rv = plan_fill(&p);
    if (rv == 0 && range) {
        balance_each(&p, true, &patterns); /* new topics follow the old ones */
        balance_each(&p, false, &patterns);
    } else if (rv == 0 && n > 0) {
        balance(&p, p.topics, NULL, (p.n_partitions + n - 1) / n);
    }
    rv = rv == 0 ? hand_out(&p) : rv;
    HASH_CLEAR(hh, p.topics);
    arena_close(&p.arena);
    return rv;
}

/* ---- share groups ------------------------------------------------------------------------------------------------ */

/* The readers of a topic join its teams in turn. The members of a team get the same partitions. */
static uint32_t count_teams(const struct topic *t)
{
    uint32_t teams = (t->n_readers + TARGETS_SHARERS - 1) / TARGETS_SHARERS;
    return teams < t->n_partitions ? teams : t->n_partitions;
}

/* Notes a connected member of each team as the owner of the team's first partition. */
static int find_connected_teams(struct plan *p)
{
    for (struct topic *t = p->topics; t != NULL; t = t->hh.next) {
        t->owners = take(p, count_teams(t), sizeof *t->owners);
        if (t->owners == NULL) {
            return ERR_NOMEM;
        }
        for (uint32_t team = 0; team < count_teams(t); team++) {
            t->owners[team] = NOBODY;
        }
    }
    for (uint32_t m = 0; m < p->n_members; m++) {
        for (uint32_t i = 0; i < topic_table_count(p->members[m].topics); i++) {
            struct topic *t = find_topic(p, &topic_table_at(p->members[m].topics, i)->id);
            uint32_t team = t->n_served++ % count_teams(t);
            if (!p->members[m].disconnected && t->owners[team] == NOBODY) {
                t->owners[team] = m;
                t->n_teams_connected++;
            }
        }
    }
    return 0;
}

/* Removes the disconnected members' topics if a team has only such members, and others could read its partitions. */
static int leave_out_disconnected(struct plan *p)
{
    static const struct topic_table no_topics;
    bool is_needed = false;
    int rv = find_connected_teams(p);

    for (struct topic *t = p->topics; t != NULL; t = t->hh.next) {
        is_needed |= (t->n_teams_connected > 0 && t->n_teams_connected < count_teams(t)) || MUTANT(DISCONNECT_REASSIGNS);
        t->n_served = 0;
    }
    for (uint32_t m = 0; is_needed && m < p->n_members; m++) {
        struct target *member = &p->members[m];
        if (member->disconnected) {
            for (uint32_t i = 0; i < topic_table_count(member->topics); i++) {
                find_topic(p, &topic_table_at(member->topics, i)->id)->n_readers--;
            }
            member->topics = &no_topics;
        }
    }
    return rv;
}

/* @parts has room for *@left, which is what the group may still get. */
static int share_out(struct plan *p, struct target *member, struct part *parts, uint32_t *left)
{
    uint32_t n = 0;

    for (uint32_t i = 0; i < topic_table_count(member->topics); i++) {
        struct topic *t = find_topic(p, &topic_table_at(member->topics, i)->id);
        uint32_t teams = count_teams(t);
        for (uint32_t k = t->n_served++ % teams; k < t->n_partitions; k += teams) {
            if (n == *left) {
                return ERR_TOO_BIG;
            }
            parts[n++] = part_make(&t->id, (int32_t)k);
        }
    }
    *left -= n;
    return part_set_new(parts, n, &member->after);
}

int targets_share(struct target *members, uint32_t n)
{
    uint32_t left = CONSUMER_PARTITIONS_MAX;
    struct part *parts = malloc(left * sizeof *parts);
    struct plan p = {.members = members, .n_members = n};
    int rv = parts == NULL ? ERR_NOMEM : 0;

    arena_init(&p.arena, SIZE_MAX / 2);
    for (uint32_t m = 0; m < n; m++) {
        for (uint32_t i = 0; rv == 0 && i < topic_table_count(members[m].topics); i++) {
            rv = count_reader(&p, topic_table_at(members[m].topics, i));
        }
    }
    rv = rv == 0 ? leave_out_disconnected(&p) : rv;
    for (uint32_t m = 0; rv == 0 && m < n; m++) {
        rv = share_out(&p, &members[m], parts, &left);
    }
    HASH_CLEAR(hh, p.topics);
    arena_close(&p.arena);
    free(parts);
    return rv;
}
