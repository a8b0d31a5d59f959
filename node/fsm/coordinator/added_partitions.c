/* Starts a group at the beginning of the partitions that are added to a topic in which it has committed. A running
 * group without such a commit gets an offer instead, which is not stored: the first member that holds the partition and
 * asks for its offset gets 0. After that, the group follows its auto.offset.reset.
 *
 * Every request brings the additions, so the offsets are proposed before a consumer can fetch them. A group's revision
 * says which additions it has seen. The next coordinator may repeat some, which replaces no commit of a client. */
#include <stdlib.h>

#include "node/fsm/coordinator/streams.h"
#include "node/fsm/metadata/partition_additions.h"
#include "proto/base/mutant.h"

#define NOT_ASSIGNED UINT64_MAX

struct start_offer {
    struct start_offer *next;
    struct partition_addition added;
    struct topic_table topic; /* its one topic, because classic members hold partitions by name */
    /* For each added partition: the offer stands until then. A member that was not recognized when it asked is already
     * reading, and must not go back at a later rebalance. */
    uint64_t end_ms[];
};

/* The @age newest addition, from 0. NULL: it is not newer than @revision, or there is none. */
static const struct named_addition *addition_after(const struct coordinator *c, uint64_t revision, size_t age)
{
    const struct blob *all = c->replaced.additions;
    size_t n = all != NULL ? all->size / sizeof(struct named_addition) : 0;

    if (age >= n) {
        return NULL;
    }
    const struct named_addition *a = (const struct named_addition *)(const void *)all->data + (n - 1 - age);
    return a->added.index > revision || MUTANT(ADDED_PARTITION_REWINDS) ? a : NULL;
}

static bool members_read(const struct live_group *g, const struct named_addition *a)
{
    struct part first = part_make(&a->added.topic, 0);

    if (g->streams.topology != NULL) {
        return g->n_members > 0 && consumer_subscribes(g->streams.topology->inputs, a->name);
    }
    if (!blob_is(g->protocol_type, "consumer")) {
        return false;
    }
    list_for_each (pos, &g->members) {
        const struct consumer_member *m = &list_entry(pos, struct live_member, link)->info;
        const struct blob *names = consumer_member_names(m);
        /* The target also has the topics that a pattern has matched. */
        if ((names != NULL && consumer_subscribes(names, a->name)) ||
            part_set_find(m->managed.target, &first) != NULL) {
            return true;
        }
    }
    return false;
}

static bool lacks_offset(const struct saved_group *saved, const struct partition_addition *added)
{
    for (uint32_t i = added->begin; i < added->end; i++) {
        if (consumer_groups_offset(saved, &added->topic, (int32_t)i) == NULL) {
            return true;
        }
    }
    return false;
}

static void start_partitions(struct coordinator *c, const struct saved_group *saved,
                             const struct partition_addition *added)
{
    if (lacks_offset(saved, added) && group_has_committed(saved, &added->topic)) {
        group_commit_start(c, saved, added->topic, added->begin, added->end);
    }
}

/* It has at least the partitions of the offer's topic. The caller releases it. NULL: none, or they cannot be read. */
static struct blob *held_by(const struct live_member *m, const struct start_offer *o)
{
    const struct live_group *g = m->group;
    struct blob *held = NULL;
    int rv = 0;

    if (g->streams.topology != NULL) {
        rv = streams_partitions(g->streams.topology, &o->topic, m->info.managed.assigned, &held);
    } else if (g->managed) {
        held = blob_acquire(m->info.managed.assigned);
    } else if (m->info.assignment != NULL) {
        rv = part_set_of_assignment(&o->topic, m->info.assignment, &held);
    }
    return rv == 0 ? held : NULL;
}

static void limit_offer(struct start_offer *o, const struct live_member *m, uint64_t end_ms)
{
    struct blob *held = held_by(m, o);

    for (uint32_t i = 0; i < o->added.end - o->added.begin; i++) {
        struct part p = part_make(&o->added.topic, (int32_t)(o->added.begin + i));
        if (o->end_ms[i] == NOT_ASSIGNED && part_set_find(held, &p) != NULL) {
            o->end_ms[i] = end_ms;
        }
    }
    blob_release(held);
}

/* Without memory there is no offer, and the group follows its auto.offset.reset. */
static void make_offer(struct live_group *g, const struct named_addition *a)
{
    struct topic_found topic = {.name = a->name, .id = a->added.topic, .n_partitions = a->added.end};
    uint32_t n = a->added.end - a->added.begin;
    struct start_offer *o = calloc(1, sizeof *o + n * sizeof o->end_ms[0]);

    if (o == NULL || topic_table_init(&o->topic, &topic, 1, a->added.index) != 0) {
        free(o);
        return;
    }
    o->added = a->added;
    for (uint32_t i = 0; i < n; i++) {
        o->end_ms[i] = NOT_ASSIGNED;
    }
    list_for_each (pos, &g->members) {
        const struct live_member *m = list_entry(pos, struct live_member, link);
        if (m->inherited) { /* the previous coordinator may have told it where to start */
            limit_offer(o, m, 0);
        }
    }
    o->next = g->offers;
    g->offers = o;
}

static void free_offer(struct start_offer **place)
{
    struct start_offer *o = *place;

    *place = o->next;
    topic_table_clear(&o->topic);
    free(o);
}

void group_free_offers(struct live_group *g)
{
    while (g->offers != NULL) {
        free_offer(&g->offers);
    }
}

/* If every member has joined after the addition, the application has been started again. */
static bool is_same_run(const struct live_group *g, const struct start_offer *o)
{
    list_for_each (pos, &g->members) {
        if (list_entry(pos, struct live_member, link)->joined_revision < o->added.index) {
            return true;
        }
    }
    return false;
}

static bool has_open_partition(const struct start_offer *o, uint64_t now_ms)
{
    for (uint32_t i = 0; i < o->added.end - o->added.begin; i++) {
        if (now_ms < o->end_ms[i]) {
            return true;
        }
    }
    return false;
}

void group_age_offers(const struct coordinator *c, const struct live_member *m)
{
    struct start_offer **place = &m->group->offers;

    while (*place != NULL) {
        if (has_open_partition(*place, c->now_ms) && is_same_run(m->group, *place)) {
            limit_offer(*place, m, c->now_ms + (uint64_t)m->info.session_timeout_ms);
            place = &(*place)->next;
        } else {
            free_offer(place);
        }
    }
}

/* Only the new protocol names the member in an OffsetFetch. Other members are known by their connections. */
static bool is_sender(const struct live_member *m, const struct coordinator_fetch *f)
{
    return (f->member != NULL && blob_is(m->info.id, f->member)) ||
           (m->connection != 0 && m->connection == f->request.connection);
}

static bool sender_holds(const struct live_group *g, const struct coordinator_fetch *f, const struct start_offer *o,
                         const struct coordinator_part *part)
{
    struct part p = part_make(&part->topic, part->partition);
    bool holds = false;

    list_for_each (pos, &g->members) {
        const struct live_member *m = list_entry(pos, struct live_member, link);
        if (is_sender(m, f)) {
            struct blob *held = held_by(m, o);
            holds |= part_set_find(held, &p) != NULL;
            blob_release(held);
        }
    }
    return holds;
}

bool group_take_offer(const struct coordinator *c, struct live_group *g, const struct coordinator_fetch *f,
                      const struct coordinator_part *part)
{
    uint32_t partition = (uint32_t)part->partition;

    for (struct start_offer *o = g->offers; o != NULL; o = o->next) {
        if (!uuid_equal(&o->added.topic, &part->topic) || partition < o->added.begin || partition >= o->added.end) {
            continue;
        }
        uint64_t *end_ms = &o->end_ms[partition - o->added.begin];
        if (c->now_ms < *end_ms && is_same_run(g, o) && sender_holds(g, f, o, part)) {
            *end_ms = 0;
            return true;
        }
    }
    return false;
}

void group_start_added_partitions(struct coordinator *c, struct live_group *g)
{
    const struct saved_group *saved = consumer_groups_find(c->fsm, g->id->data);
    const struct named_addition *a;

    for (size_t age = 0; (a = addition_after(c, g->revision, age)) != NULL; age++) {
        if (!members_read(g, a) || MUTANT(ADDED_PARTITION_SKIPPED)) {
            continue;
        }
        if (saved != NULL && group_has_committed(saved, &a->added.topic)) {
            start_partitions(c, saved, &a->added);
        } else {
            make_offer(g, a);
        }
    }
}

/* The group was stopped, perhaps to be deployed with more consumers. Its offsets say which topics it has read. */
static bool is_stopped(const struct saved_group *saved)
{
    return saved != NULL && saved->n_members == 0 && saved->generation != 0;
}

void group_resume_added_partitions(struct coordinator *c, const char *id)
{
    const struct saved_group *saved = consumer_groups_find(c->fsm, id);
    const struct named_addition *a;

    if (!is_stopped(saved)) {
        return;
    }
    for (size_t age = 0; (a = addition_after(c, saved->revision, age)) != NULL; age++) {
        start_partitions(c, saved, &a->added);
    }
}

static int list_partitions(const struct coordinator *c, const struct saved_group *saved,
                           const struct partition_addition *added, struct coordinator_fetch *f)
{
    struct coordinator_part *parts = realloc(f->parts, (f->n_parts + added->end - added->begin) * sizeof *parts);

    if (parts == NULL) {
        return ERR_NOMEM;
    }
    f->parts = parts;
    for (int32_t i = (int32_t)added->begin; i < (int32_t)added->end; i++) {
        if (consumer_groups_offset(saved, &added->topic, i) == NULL) {
            parts[f->n_parts++] = (struct coordinator_part){
                .topic = added->topic, .partition = i, .leader_epoch = -1, .metadata_out = blob_acquire(c->none)};
        }
    }
    return 0;
}

int group_list_start_offsets(const struct coordinator *c, const struct saved_group *saved, struct coordinator_fetch *f)
{
    const struct named_addition *a;

    if (!is_stopped(saved)) {
        return 0;
    }
    for (size_t age = 0; (a = addition_after(c, saved->revision, age)) != NULL; age++) {
        if (group_has_committed(saved, &a->added.topic) && list_partitions(c, saved, &a->added, f) != 0) {
            return ERR_NOMEM;
        }
    }
    return 0;
}
