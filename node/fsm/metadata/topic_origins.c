#include "node/fsm/metadata/topic_origins.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <xxhash.h>

#include "node/fsm/metadata/metadata_state.h"
#include "node/fsm/metadata/name_history.h"
#include "proto/base/arena.h"
#include "proto/base/mutant.h"

enum key_kind { BY_NAME, BY_TOPIC_ID, BY_ORIGIN_ID, BY_RAFT_GROUP };

struct topic_origins {
    struct arena arena;
    size_t n_slots;
    struct slot {
        uint64_t key;
        struct name_period *period; /* NULL: the slot is free */
    } slots[];                      /* open addressing, at most half full */
};

static uint64_t key_of(enum key_kind kind, const void *bytes, size_t size)
{
    return XXH3_64bits(bytes, size) + kind;
}

static size_t slot_of(const struct topic_origins *o, uint64_t key)
{
    size_t at = key % o->n_slots;

    while (o->slots[at].period != NULL && o->slots[at].key != key) {
        at = (at + 1) % o->n_slots;
    }
    return at;
}

static struct name_period *find(const struct topic_origins *o, enum key_kind kind, const void *bytes, size_t size)
{
    return o->slots[slot_of(o, key_of(kind, bytes, size))].period;
}

static void put(struct topic_origins *o, enum key_kind kind, const void *bytes, size_t size, struct name_period *p)
{
    uint64_t key = key_of(kind, bytes, size);

    o->slots[slot_of(o, key)] = (struct slot){key, p};
}

static const char *copy_name(struct topic_origins *o, const char *name)
{
    void *copy;

    return arena_alloc(&o->arena, strlen(name) + 1, 1, &copy) == 0 ? memcpy(copy, name, strlen(name) + 1) : NULL;
}

static void follow(struct name_period *p, struct name_period *previous, const struct name_change *c)
{
    int64_t latest_ms = MAX(c->time_ms, c->latest_ms);

    previous->next = p;
    p->previous = previous;
    if (uuid_equal(&previous->origin_id, &p->origin_id)) { /* a topic was restored in its own place */
        p->since_ms = MAX(latest_ms, previous->since_ms);
        p->certain_ms = previous->certain_ms;
    } else {
        p->since_ms = c->time_ms;
        p->certain_ms = latest_ms != 0 ? latest_ms + LATE_REPORT_MS : INT64_MAX;
    }
}

/* False: out of memory. */
static bool add_change(struct topic_origins *o, const struct metadata_fsm *m, const struct name_change *c,
                       bool has_same_command)
{
    const struct metadata_topic *t = metadata_fsm_topic(m, &c->topic);
    struct name_period *newest = find(o, BY_NAME, c->name, strlen(c->name));
    struct name_period *own = find(o, BY_TOPIC_ID, &c->topic, sizeof c->topic);
    bool is_reversal = has_same_command && own == NULL; /* see name_history_reversal() */
    struct name_period *p = newest;

    if (newest == NULL || (newest != own && !is_reversal)) {
        void *memory;
        if (arena_alloc(&o->arena, 1, sizeof *p, &memory) != 0) {
            return false;
        }
        p = memory;
        *p = (struct name_period){.name = copy_name(o, c->name), .earlier_name = own};
        p->certain_ms = metadata_fsm_version(m) < NAME_HISTORY_VERSION ? INT64_MAX : 0;
    }
    p->origin_id = uuid_is_nil(&c->origin_id) ? c->topic : c->origin_id;
    if (t != NULL) {
        p->origin_id = metadata_topic_origin(t);
        p->topic = strcmp(t->name, c->name) == 0 ? p->name : copy_name(o, t->name);
    }
    if (newest != NULL && p != newest) {
        follow(p, newest, c);
    }
    put(o, BY_NAME, c->name, strlen(c->name), p);
    put(o, BY_TOPIC_ID, &c->topic, sizeof c->topic, p);
    return p->name != NULL && (t == NULL || p->topic != NULL);
}

static bool fill(struct topic_origins *o, const struct metadata_fsm *m)
{
    uint64_t index = 0;

    for (const struct name_change *c = name_history_after(m, NULL); c != NULL; c = name_history_after(m, c)) {
        if (!add_change(o, m, c, c->index == index)) {
            return false;
        }
        index = c->index;
    }
    list_for_each (pos, metadata_fsm_topics(m)) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        if (!add_change(o, m, &(struct name_change){.topic = t->id, .name = t->name}, false)) {
            return false;
        }
        struct name_period *p = find(o, BY_TOPIC_ID, &t->id, sizeof t->id);
        put(o, BY_ORIGIN_ID, &p->origin_id, sizeof p->origin_id, p);
        for (uint32_t i = 0; i < t->n_partitions; i++) {
            put(o, BY_RAFT_GROUP, &t->partitions[i].group, sizeof t->partitions[i].group, p);
        }
    }
    return true;
}

struct topic_origins *topic_origins_new(const struct metadata_fsm *m)
{
    size_t keys =
        2 * (size_t)m->names.count + 3 * (size_t)metadata_fsm_topic_count(m) + metadata_fsm_partition_count(m);
    size_t n_slots = 2 * keys + 1;
    struct topic_origins *o = calloc(1, sizeof *o + n_slots * sizeof o->slots[0]);

    if (o == NULL) {
        return NULL;
    }
    o->n_slots = n_slots;
    arena_init(&o->arena, SIZE_MAX / 2);
    if (!fill(o, m)) {
        topic_origins_free(o);
        return NULL;
    }
    return o;
}

void topic_origins_free(struct topic_origins *o)
{
    if (o != NULL) {
        arena_close(&o->arena);
        free(o);
    }
}

const struct name_period *topic_origins_named(const struct topic_origins *o, const char *name)
{
    return find(o, BY_NAME, name, strlen(name));
}

const struct name_period *topic_origins_of_group(const struct topic_origins *o, uint64_t raft_group)
{
    return find(o, BY_RAFT_GROUP, &raft_group, sizeof raft_group);
}

bool topic_origins_is_unique(const struct topic_origins *o, const char *name)
{
    const struct name_period *p = topic_origins_named(o, name);

    return p != NULL && p->certain_ms == 0;
}

struct letter_topic letter_topic(const struct topic_origins *o, const struct letter *l, int64_t written_ms)
{
    const struct name_period *p = topic_origins_named(o, l->original.topic);
    struct letter_topic found = {.origin_id = l->origin_id, .is_certain = !uuid_is_nil(&l->origin_id)};
    int64_t failed_ms = l->first_ms != 0 ? l->first_ms : written_ms;

    while (p != NULL && p->since_ms > failed_ms) {
        p = p->previous;
    }
    if (!found.is_certain && p != NULL) {
        found.origin_id = p->origin_id;
        found.is_certain = !l->origin_is_unknown && (failed_ms >= p->certain_ms || MUTANT(REPLAY_TRUSTS_LATE_REPORT));
    }
    /* A restored copy can exist beside its original, and then the name decides between them. */
    if (p == NULL || p->topic == NULL || !uuid_equal(&p->origin_id, &found.origin_id)) {
        p = find(o, BY_ORIGIN_ID, &found.origin_id, sizeof found.origin_id);
    }
    found.name = p != NULL ? p->topic : NULL;
    return found;
}
