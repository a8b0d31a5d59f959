/* The content of each entry, recorded when its leader proposes it. The linker sends the nodes' writes to their logs
 * through this file, so it does not matter how soon an entry leaves the memory of a node, or whether the node dies. */
#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "node/fsm/metadata/metadata_fsm.h"
#include "node/shard/shard.h"
#include "raft/group/group.h"
#include "raft/wal/wal_internal.h"
#include "tests/sim/oracle/oracle_backup.h"
#include "tests/sim/oracle/oracle_internal.h"
#include "tests/sim/world/impl.h"

static struct oracle *watching; /* all that know a machine: a process can have several clusters */

void oracle_watch_writes(struct oracle *o, unsigned i, struct env *env)
{
    const struct oracle *known = watching;

    while (known != NULL && known != o) {
        known = known->next;
    }
    if (known == NULL) {
        o->next = watching;
        watching = o;
    }
    o->machines[i] = sim_loop_of(env)->node;
}

void oracle_unwatch_writes(struct oracle *o)
{
    for (struct oracle **link = &watching; *link != NULL; link = &(*link)->next) {
        if (*link == o) {
            *link = o->next;
            return;
        }
    }
}

struct seen_entry *oracle_find_entry(const struct seen_group *g, uint64_t index, uint64_t term)
{
    struct seen_entry *e;
    struct seen_entry wanted;

    memset(&wanted, 0, sizeof wanted);
    wanted.key.index = index;
    wanted.key.term = term;
    HASH_FIND(hh, g->entries, &wanted.key, sizeof wanted.key, e);
    return e;
}

/* The epoch and offset in the batch, which readers rely on. */
static void check_stamps(struct oracle *o, uint64_t group, const struct entry *entry)
{
    struct record_batch_header h = {0};

    if (entry->kind == ENTRY_BATCH &&
        (record_batch_peek(entry->data, entry->length, &h) != 0 || h.size != entry->length ||
         h.base_offset != entry->base_offset || (uint64_t)h.leader_epoch != entry->term)) {
        oracle_violation(o,
                         "group %" PRIu64 " entry %" PRIu64 ".%" PRIu64 ": a batch of epoch %d at offset %" PRId64
                         " in an entry at %" PRId64,
                         group, entry->index, entry->term, h.leader_epoch, h.base_offset, entry->base_offset);
    }
}

struct seen_entry *oracle_record_entry(struct oracle *o, struct seen_group *g, const struct entry *entry)
{
    struct seen_entry *e = oracle_find_entry(g, entry->index, entry->term);

    if (e == NULL) {
        e = calloc(1, sizeof *e);
        assert(e != NULL);
        e->key.index = entry->index;
        e->key.term = entry->term;
        e->prev_term = UINT64_MAX;
        HASH_ADD(hh, g->entries, key, sizeof e->key, e);
    }
    if (e->event != 0) {
        return e; /* a turn has ended with it, so it may not change: oracle_log.c compares it */
    }
    free(e->payload);
    e->payload = malloc(entry->length + 1);
    assert(e->payload != NULL);
    if (entry->length > 0) {
        memcpy(e->payload, entry->data, entry->length);
    }
    e->length = entry->length;
    e->crc = entry->crc;
    e->kind = entry->kind;
    e->base_offset = entry->base_offset;
    e->time_ms = entry->time_ms;
    e->backup_floor = oracle_backup_floor_of(g->id, entry);
    oracle_note_command(g, e, entry);
    check_stamps(o, g->id, entry);
    oracle_check_version(o, g->id, entry);
    return e;
}

struct entry *oracle_committed_entry(const struct seen_group *g, uint64_t index)
{
    const struct committed *c = committed_at(g, index);
    struct buf *buf = buf_new(NULL, c->entry->length + 1);

    assert(buf != NULL);
    if (c->entry->length > 0) {
        memcpy(buf->data, c->entry->payload, c->entry->length);
    }
    struct entry *entry = entry_new(c->entry->kind, buf, buf->data, c->entry->length);
    assert(entry != NULL);
    buf_release(buf);
    entry->group = g->id;
    entry->index = index;
    entry->term = c->term;
    entry->time_ms = c->entry->time_ms;
    entry->base_offset = c->entry->base_offset;
    return entry;
}

struct oracle *oracle_of_env(struct env *env, unsigned *i)
{
    for (struct oracle *o = watching; o != NULL && env->ops == &sim_ops; o = o->next) {
        for (*i = 0; *i < o->nodes; ++*i) {
            if (o->machines[*i] == sim_loop_of(env)->node) {
                return o;
            }
        }
    }
    return NULL;
}

/* A group's other logs have its snapshots and extracts. */
static void record_write(struct wal *wal, uint64_t log, const struct wal_write *write)
{
    unsigned i;
    struct oracle *o = group_of_log(log) == log ? oracle_of_env(wal->env, &i) : NULL;

    for (uint32_t k = 0; o != NULL && k < write->n_entries; k++) {
        (void)oracle_record_entry(o, oracle_group(o, log), write->entries[k]);
    }
}

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,readability-identifier-naming) */
__typeof__(wal_append) __real_wal_append, __wrap_wal_append;
__typeof__(wal_group_create) __real_wal_group_create, __wrap_wal_group_create;

void __wrap_wal_append(struct wal *wal, struct wal_write *write)
{
    record_write(wal, write->group->group, write);
    __real_wal_append(wal, write);
}

int __wrap_wal_group_create(struct wal *wal, uint64_t group, uint64_t replica, bool founder, struct wal_write *write,
                            struct wal_group **out)
{
    record_write(wal, group, write);
    return __real_wal_group_create(wal, group, replica, founder, write, out);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,readability-identifier-naming) */
