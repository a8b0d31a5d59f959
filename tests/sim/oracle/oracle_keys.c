/* Compaction: every replica, and every reader, has the newest value of each key, and no deleted key comes back. The
 * committed entries of the keeper's partition (real_client_keeper.c) say what that is. */
#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "node/shard/partition/partition_internal.h"
#include "proto/native/command.pb-c.h"
#include "proto/record/record_marker.h"
#include "raft/group/internal.h"
#include "raft/wal/wal_internal.h"
#include "tests/sim/oracle/oracle_erasure.h"
#include "tests/sim/oracle/oracle_internal.h"

enum fate { OPEN, COMMITTED, ABORTED, MARKER };

struct keyed_record {
    int64_t producer_id;
    uint64_t index; /* of its entry */
    int32_t length; /* of its value; -1: a tombstone */
    uint8_t key;
    uint8_t fate;
};

struct oracle_keys {
    const struct seen_group *group;
    struct codec_scratch *scratch;
    uint64_t index; /* the committed entries up to here are taken */
    struct keyed_record *records; /* record_at() */
    uint64_t capacity;
    int64_t begin;
    int64_t end;
    int64_t log_start;
    int64_t expired;
};

/* ---- what is committed ------------------------------------------------------------------------------------------- */

static struct keyed_record *record_at(const struct oracle_keys *k, int64_t offset)
{
    return &k->records[offset - k->begin];
}

static void end_transaction(struct oracle_keys *k, const struct seen_entry *e)
{
    struct record_marker marker;
    int rv = record_marker_read(e->payload, e->length, &marker);

    assert(rv == 0);
    for (int64_t at = k->begin; at < k->end; at++) {
        if (record_at(k, at)->fate == OPEN && record_at(k, at)->producer_id == marker.producer_id) {
            record_at(k, at)->fate = marker.commit ? COMMITTED : ABORTED;
        }
    }
}

static void take_batch(struct oracle_keys *k, const struct seen_entry *e)
{
    struct record_iter it;
    struct record r;
    int rv = record_iter_init(&it, e->payload, e->length, k->scratch);

    assert(rv == 0 && it.batch.base_offset == k->end);
    while (record_iter_next(&it, &r)) {
        uint8_t fate = record_batch_is_control(&it.batch)         ? MARKER
                       : record_batch_is_transactional(&it.batch) ? OPEN
                                                                  : COMMITTED;
        k->records = oracle_grow(k->records, &k->capacity, (uint64_t)(k->end - k->begin), sizeof *k->records);
        *record_at(k, k->end++) = (struct keyed_record){it.batch.producer_id, e->key.index, r.value_length, r.key[0], fate};
    }
    if (record_batch_is_control(&it.batch)) {
        end_transaction(k, e);
    }
}

static void take_command(struct oracle_keys *k, const struct seen_entry *e)
{
    Cairn__Command__PartitionCommand *c = cairn__command__partition_command__unpack(NULL, e->length, e->payload);

    assert(c != NULL);
    if (c->kind_case == CAIRN__COMMAND__PARTITION_COMMAND__KIND_COMPACT) {
        k->expired = c->compact->expired;
    }
    k->log_start = e->trim > k->log_start ? e->trim : k->log_start;
    cairn__command__partition_command__free_unpacked(c, NULL);
}

/* False: no node had some entry in memory when it was looked at, so nothing can be judged. */
static bool catch_up(struct oracle_keys *k)
{
    for (; k != NULL && k->index < k->group->n_committed; k->index++) {
        const struct seen_entry *e = committed_at(k->group, k->index + 1)->entry;
        if (!e->has_crc && k->index > k->group->skipped) {
            return false;
        }
        if (e->kind == ENTRY_BATCH) {
            take_batch(k, e);
        } else if (e->kind == ENTRY_COMMAND) {
            take_command(k, e);
        }
    }
    return k != NULL;
}

/* The offset of each key's newest committed record before @end; -1: none. */
static void find_newest(const struct oracle_keys *k, int64_t end, int64_t newest[ORACLE_KEYS])
{
    memset(newest, 0xff, ORACLE_KEYS * sizeof *newest);
    for (int64_t at = k->begin; at < end; at++) {
        if (record_at(k, at)->fate == COMMITTED) {
            newest[record_at(k, at)->key] = at;
        }
    }
}

/* ---- judging ----------------------------------------------------------------------------------------------------- */

/* What somebody has of the offsets [begin, end). */
struct holding {
    const char *who;
    int64_t begin;
    int64_t end;
    int64_t next;                /* offsets must rise */
    int64_t has[ORACLE_KEYS];    /* one past the offset of the key's last record; 0: none */
    int64_t oldest[ORACLE_KEYS]; /* the same for its first one */
};

static size_t hold_batch(struct oracle *o, struct holding *h, const uint8_t *bytes, size_t size)
{
    const struct oracle_keys *k = o->keys;
    struct record_iter it;
    struct record r;

    if (record_iter_init(&it, bytes, size, k->scratch) != 0 || !record_batch_intact(bytes, it.batch.size)) {
        oracle_violation(o, "compaction: %s has a batch that cannot be read", h->who);
    }
    while (!record_batch_is_control(&it.batch) && record_iter_next(&it, &r)) {
        const struct keyed_record *real = r.offset < h->end ? record_at(k, r.offset) : NULL;
        if (r.offset < h->begin || r.offset < k->log_start) {
            continue;
        }
        if (real == NULL || r.offset < h->next || real->fate != COMMITTED || real->key != r.key[0] ||
            real->length != r.value_length) {
            oracle_violation(o, "compaction: %s has a record at offset %" PRId64 " that was not committed there", h->who,
                             r.offset);
        }
        h->next = h->has[real->key] = r.offset + 1;
        h->oldest[real->key] = h->oldest[real->key] == 0 ? r.offset + 1 : h->oldest[real->key];
    }
    return it.batch.size;
}

static void check_nothing_lacks(struct oracle *o, const struct holding *h)
{
    const struct oracle_keys *k = o->keys;
    int64_t newest[ORACLE_KEYS];

    find_newest(k, k->end, newest);
    for (unsigned key = 0; key < ORACLE_KEYS; key++) {
        int64_t at = newest[key];
        if (at < h->begin || at < k->log_start || at >= h->end || h->has[key] == at + 1) {
            continue;
        }
        if (record_at(k, at)->length >= 0 || at >= k->expired || h->has[key] != 0) {
            oracle_violation(o, "compaction: %s lacks the newest record of key %u, at offset %" PRId64, h->who, key, at);
        }
        o->counts.tombstones_gone++;
    }
}

void oracle_keys_read(struct oracle *o, const uint8_t *bytes, size_t size, int64_t begin, int64_t end)
{
    struct holding h = {.who = "a reader", .begin = begin, .end = end};

    if (catch_up(o->keys) && end <= o->keys->end) {
        for (size_t at = 0; at < size;) {
            at += hold_batch(o, &h, bytes + at, size - at);
        }
        check_nothing_lacks(o, &h);
    }
}

int64_t oracle_keys_end(struct oracle *o)
{
    return o->keys == NULL ? 0 : o->keys->group->high_watermark;
}

/* Reads the extract from the node's disk. */
static void check_extract(struct oracle *o, const struct group *g)
{
    const struct group_extract *x = &g->extracts.now;
    const struct wal_index *index = &g->extracts.log->index;
    struct holding h = {.who = "an extract", .end = x->mark};

    for (uint64_t i = x->first; i < x->end; i++) {
        int rv = wal_page_need(index->wal, *wal_index_page(index, i));
        struct wal_item item = *wal_index_at(index, i);
        uint8_t *bytes = malloc(item.length);
        size_t n;
        assert(rv == 0 && bytes != NULL);
        rv = env_file_read(g->host->env, index->wal->slots[item.file]->file, bytes, item.length,
                           item.position + WAL_ENTRY_OVERHEAD, &n);
        n = rv == 0 ? hold_batch(o, &h, bytes, n) : 0;
        free(bytes);
        if (n == 0) {
            return; /* this disk fails reads */
        }
    }
    check_nothing_lacks(o, &h);
    if (memcmp(h.has, h.oldest, sizeof h.has) != 0) {
        oracle_violation(o, "compaction: an extract has two records of a key");
    }
    o->counts.extracts++;
}

void oracle_follow_keys(struct oracle *o, struct seen_replica *r, const struct group *g, const struct partition *p)
{
    const struct group_extract *x = &g->extracts.now;
    int64_t from;

    if (o->erasure != NULL && p != NULL) {
        oracle_erasure_check_replica(o, p);
    }
    if (o->keys == NULL && !o->scripted && p != NULL && p->settings.compaction.segment_bytes != 0 &&
        p->settings.compaction.segment_bytes != ERASURE_SEGMENT_BYTES) {
        o->keys = calloc(1, sizeof *o->keys);
        assert(o->keys != NULL);
        o->keys->group = r->group;
        o->keys->index = r->group->skipped;
        o->keys->begin = o->keys->end = o->keys->log_start = o->first_offset;
        o->keys->scratch = oracle_real_scratch(o);
    }
    if (p == NULL || o->keys == NULL || o->keys->group != r->group || !catch_up(o->keys) || x->mark > o->keys->end) {
        return;
    }
    from = x->mark > o->keys->log_start ? x->mark : o->keys->log_start;
    if (from < o->keys->end && record_at(o->keys, from)->index < core_first(g->core)) {
        oracle_violation(o, "compaction: node %" PRIu64 " has offset %" PRId64 " neither in its log nor in its extract",
                         r->key.node + 1, from);
    }
    if (partition_fsm_marks(p->fsm)->cleaned > from) {
        oracle_violation(o, "compaction: tombstones before offset %" PRId64 " may go, but node %" PRIu64
                         " has cleaned only up to %" PRId64, partition_fsm_marks(p->fsm)->cleaned, r->key.node + 1, from);
    }
    if (x->index != 0 && r->extract != x->end + r->session && !o->rotten[r->key.node] && x->end != r->rotted_extract) {
        r->extract = x->end + r->session;
        check_extract(o, g);
    }
}

void oracle_keys_free(struct oracle *o)
{
    if (o->keys != NULL) {
        free(o->keys->records);
        free(o->keys);
    }
}
