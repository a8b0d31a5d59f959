#include "tests/sim/oracle/oracle_history.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <xxhash.h>

#include "node/fsm/partition/erasure.h"
#include "proto/base/entry.h"
#include "proto/base/siphash.h"
#include "proto/record/record_iter.h"
#include "proto/record/record_marker.h"
#include "proto/record/record_origin.h"

static uint64_t hash_of(const void *bytes, int64_t length)
{
    return length < 0 ? 0 : XXH3_64bits(bytes, (size_t)length);
}

static struct history_key *key_of(struct history *h, const void *bytes, size_t size)
{
    uint64_t hash = hash_of(bytes, (int64_t)size);
    struct history_key *key;

    HASH_FIND(hh, h->keys, &hash, sizeof hash, key);
    if (key == NULL) {
        key = calloc(1, sizeof *key);
        assert(key != NULL);
        key->hash = hash;
        HASH_ADD(hh, h->keys, hash, sizeof key->hash, key);
    }
    return key;
}

static void may_be_erased(struct history_key *key, const void *bytes, size_t size)
{
    if (key->bytes == NULL) {
        key->bytes = malloc(size + 1);
        assert(key->bytes != NULL);
        memcpy(key->bytes, bytes, size);
        key->size = size;
    }
}

/* ---- following the log ------------------------------------------------------------------------------------------- */

static void commit_record(struct history *h, struct history_record *r)
{
    r->fate = HISTORY_COMMITTED;
    for (size_t at = r->previous; at > 0 && h->records[at - 1].replaced_at > r->offset;
         at = h->records[at - 1].previous) {
        h->records[at - 1].replaced_at = r->offset;
    }
}

static void end_transaction(struct history *h, const struct record_marker *marker)
{
    for (struct history_record *r = h->records + h->n_stable; r < h->records + h->n; r++) {
        if (r->fate == HISTORY_OPEN && r->producer_id == marker->producer_id && marker->commit) {
            commit_record(h, r);
        } else if (r->fate == HISTORY_OPEN && r->producer_id == marker->producer_id) {
            r->fate = HISTORY_ABORTED;
        }
    }
    while (h->n_stable < h->n && h->records[h->n_stable].fate != HISTORY_OPEN) {
        h->n_stable++;
    }
}

static void take_batch(struct oracle *o, struct history *h, const struct seen_entry *e)
{
    struct record_marker marker;
    struct record_iter it;
    struct record record;
    int rv = record_iter_init(&it, e->payload, e->length, oracle_real_scratch(o));

    assert(rv == 0);
    if (record_batch_is_control(&it.batch)) {
        if (record_marker_read(e->payload, e->length, &marker) == 0) {
            end_transaction(h, &marker);
        }
        return;
    }
    for (const uint8_t *begin = it.next; record_iter_next(&it, &record); begin = it.next) {
        h->records = oracle_grow(h->records, &h->capacity, h->n, sizeof *h->records);
        struct history_record *r = &h->records[h->n++];
        *r = (struct history_record){.offset = record.offset,
                                     .timestamp_ms = record.timestamp,
                                     .producer_id = it.batch.producer_id,
                                     .replaced_at = INT64_MAX,
                                     .entry = e,
                                     .value = hash_of(record.value, record.value_length),
                                     .size_bytes = (uint32_t)(it.next - begin),
                                     .is_tombstone = record.value_length < 0};
        if (record.key_length >= 0) {
            r->key = key_of(h, record.key, (size_t)record.key_length);
            if (o->scripted) { /* a script does not announce its erasures */
                may_be_erased(r->key, record.key, (size_t)record.key_length);
            }
            r->previous = r->key->last;
            r->key->last = h->n;
        }
        if (!record_batch_is_transactional(&it.batch)) {
            commit_record(h, r);
        }
    }
}

/* The command has only hashes. They tell which of the workload's keys it is for. */
static struct history_key *requested_key(struct oracle *o, const struct history *h, const struct history_erasure *e,
                                         const uint8_t *wanted)
{
    for (struct history_key *key = h->keys; key != NULL; key = key->hh.next) {
        uint64_t hash[2];
        if (key->bytes == NULL) {
            continue;
        }
        siphash128(e->secret, key->bytes, key->size, hash);
        if (memcmp(hash, wanted, sizeof hash) == 0) {
            return key;
        }
    }
    if (o->scripted) {
        return NULL; /* no record has it */
    }
    oracle_violation(o, "erasure: entry %" PRIu64 " of group %" PRIu64 " erases a key that nobody has asked for",
                     e->index, h->group->id);
}

/* Whether @c has the hash of the record's key together with a topic from which the record says that it came. */
static bool erases_as_copy(struct oracle *o, const struct history_erasure *e,
                           const Cairn__Command__PartitionEraseKeys *c, const struct history_record *r)
{
    struct record_header header;
    struct record record;

    history_read(o, r, &record);
    while (record_header_next(&record, &header)) {
        uint64_t secret[2];
        uint64_t hash[2];
        size_t length = record_origin_length(&header);
        if (length == 0) {
            continue;
        }
        siphash128(e->secret, header.value, length, secret);
        siphash128(secret, record.key, (size_t)record.key_length, hash);
        if (memmem(c->hashes.data, c->hashes.len, hash, sizeof hash) != NULL) {
            return true;
        }
    }
    return false;
}

static void take_erasure(struct oracle *o, struct history *h, const Cairn__Command__PartitionEraseKeys *c)
{
    struct history_erasure *e = h->erasures;
    bool takes_tombstones = c->restored && c->state == ERASE_RESTORED; /* the source has removed them already */

    assert(c->secret.len == sizeof e->secret);
    while (e != NULL && memcmp(e->secret, c->secret.data, sizeof e->secret) != 0) {
        e = e->next;
    }
    if (e != NULL && e->done_index == UINT64_MAX) {
        e->takes_tombstones = e->takes_tombstones || takes_tombstones;
        return; /* a node or a restore has repeated a request that is still pending */
    }
    e = malloc(sizeof *e);
    assert(e != NULL);
    *e = (struct history_erasure){
        .next = h->erasures, .request = c->request, .index = h->now.index, .done_index = UINT64_MAX};
    e->takes_tombstones = takes_tombstones;
    memcpy(e->secret, c->secret.data, sizeof e->secret);
    h->erasures = e;
    bool has_other_hashes = false;
    for (size_t i = 0; i < c->hashes.len; i += 2 * sizeof(uint64_t)) {
        struct history_key *key = requested_key(o, h, e, c->hashes.data + i);
        if (key == NULL) {
            has_other_hashes = true;
            continue;
        }
        key->n_erased++;
        for (size_t at = key->last; at > 0; at = h->records[at - 1].previous) {
            if (h->records[at - 1].erasure == NULL) {
                h->records[at - 1].erasure = e;
            }
        }
    }
    for (struct history_record *r = h->records; has_other_hashes && r < h->records + h->n; r++) {
        if (r->key != NULL && r->erasure == NULL && erases_as_copy(o, e, c, r)) {
            r->erasure = e;
        }
    }
}

static void take_round(struct history *h, const Cairn__Command__PartitionErase *c)
{
    for (struct history_erasure *e = h->erasures; e != NULL && e->done_index == UINT64_MAX; e = e->next) {
        if (e->round != 0 && e->round <= c->clean_round) {
            e->done_index = h->now.index;
            continue;
        }
        e->round = e->round == 0 && c->round > h->round ? c->round : e->round;
        e->takes_tombstones = e->takes_tombstones || !c->compacts;
    }
    h->round = MAX(h->round, c->round);
}

static void take_counts(struct history *h, const Cairn__Command__PartitionEraseCounts *c)
{
    for (struct history_erasure *e = h->erasures; e != NULL; e = e->next) {
        for (size_t i = 0; i < c->n_secrets; i++) {
            e->takes_tombstones = e->takes_tombstones || (e->secret[0] == c->secrets[i] && !c->compacts);
        }
    }
}

Cairn__Command__PartitionCommand *history_command(const struct seen_entry *e)
{
    return e->kind == ENTRY_COMMAND ? cairn__command__partition_command__unpack(NULL, e->length, e->payload) : NULL;
}

static void take_command(struct oracle *o, struct history *h, const Cairn__Command__PartitionCommand *c)
{
    switch (c->kind_case) {
    case CAIRN__COMMAND__PARTITION_COMMAND__KIND_TRIM:
        h->log_start = MAX(h->log_start, c->trim->offset);
        break;
    case CAIRN__COMMAND__PARTITION_COMMAND__KIND_FOLLOW:
        h->log_start = MAX(h->log_start, c->follow->log_start);
        break;
    case CAIRN__COMMAND__PARTITION_COMMAND__KIND_STORED:
        h->local_start = MAX(h->local_start, c->stored->local_start);
        break;
    case CAIRN__COMMAND__PARTITION_COMMAND__KIND_COMPACT:
        h->now.compacted = MAX(h->now.compacted, c->compact->end);
        h->now.expired = MAX(h->now.expired, c->compact->expired);
        break;
    case CAIRN__COMMAND__PARTITION_COMMAND__KIND_ERASE_KEYS:
        take_erasure(o, h, c->erase_keys);
        break;
    case CAIRN__COMMAND__PARTITION_COMMAND__KIND_ERASE_COUNTS:
        take_counts(h, c->erase_counts);
        break;
    case CAIRN__COMMAND__PARTITION_COMMAND__KIND_ERASE:
        take_round(h, c->erase);
        break;
    default:
        break;
    }
}

struct history *oracle_history(struct oracle *o, uint64_t group)
{
    struct seen_group *g = oracle_group(o, group);

    if (g->history == NULL) {
        g->history = calloc(1, sizeof *g->history);
        assert(g->history != NULL);
        *g->history = (struct history){.group = g, .log_start = o->first_offset};
        g->history->records = oracle_grow(NULL, &g->history->capacity, 0, sizeof *g->history->records);
    }
    struct history *h = g->history;
    while (h->now.index < g->n_committed) {
        h->now.index = index_after(g, h->now.index);
        const struct seen_entry *e = committed_at(g, h->now.index)->entry;
        Cairn__Command__PartitionCommand *c = history_command(e);
        if (e->kind == ENTRY_BATCH) {
            take_batch(o, h, e);
        } else if (c != NULL) {
            take_command(o, h, c);
        }
        cairn__command__partition_command__free_unpacked(c, NULL);
    }
    return h;
}

void oracle_history_free(struct history *h)
{
    if (h == NULL) {
        return;
    }
    struct history_key *key = h->keys;
    HASH_CLEAR(hh, h->keys);
    for (struct history_key *next; key != NULL; key = next) {
        next = key->hh.next;
        free(key->bytes);
        free(key);
    }
    for (struct history_erasure *next; h->erasures != NULL; h->erasures = next) {
        next = h->erasures->next;
        free(h->erasures);
    }
    for (struct history_deletion *next; h->deletions != NULL; h->deletions = next) {
        next = h->deletions->next;
        free(h->deletions);
    }
    free(h->records);
    free(h);
}

/* ---- what the workload asks for ---------------------------------------------------------------------------------- */

void oracle_erase_requested(struct oracle *o, uint64_t group, const void *bytes, size_t size)
{
    may_be_erased(key_of(oracle_history(o, group), bytes, size), bytes, size);
}

void oracle_erase_acknowledged(struct oracle *o, uint64_t group, const void *bytes, size_t size)
{
    struct history_key *key = key_of(oracle_history(o, group), bytes, size);

    key->n_acknowledged++;
    if (key->n_acknowledged > key->n_erased) {
        oracle_violation(o, "erasure: a request has succeeded, but group %" PRIu64 " has not committed its key", group);
    }
}

void oracle_delete_requested(struct oracle *o, uint64_t group, int64_t offset)
{
    struct history *h = oracle_history(o, group);
    struct history_deletion *d = malloc(sizeof *d);

    assert(d != NULL);
    *d = (struct history_deletion){.next = h->deletions,
                                   .index = h->now.index,
                                   .offset = offset < 0 ? h->group->high_watermark : offset,
                                   .is_to_end = offset < 0};
    h->deletions = d;
}

/* ---- judging ----------------------------------------------------------------------------------------------------- */

size_t history_find(const struct history *h, int64_t offset)
{
    size_t begin = 0;

    for (size_t end = h->n; begin < end;) {
        size_t middle = begin + ((end - begin) / 2);
        if (h->records[middle].offset < offset) {
            begin = middle + 1;
        } else {
            end = middle;
        }
    }
    return begin;
}

void history_read(struct oracle *o, const struct history_record *r, struct record *out)
{
    struct record_iter it;
    int rv = record_iter_init(&it, r->entry->payload, r->entry->length, oracle_real_scratch(o));

    assert(rv == 0);
    while (record_iter_next(&it, out) && out->offset < r->offset) {
    }
}

bool history_matches(const struct history_record *r, const struct record *record)
{
    return r->value == hash_of(record->value, record->value_length) &&
           (r->key == NULL ? 0 : r->key->hash) == hash_of(record->key, record->key_length);
}

static bool is_erased(const struct history_record *r, uint64_t index)
{
    return r->erasure != NULL && r->erasure->index <= index && (!r->is_tombstone || r->erasure->takes_tombstones);
}

bool history_may_lack(const struct history_record *r, const struct history_moment *at)
{
    return is_erased(r, at->index) || r->replaced_at < at->compacted ||
           (r->fate == HISTORY_ABORTED && r->offset < at->compacted) || (r->is_tombstone && r->offset < at->expired);
}

static void fail(struct oracle *o, const struct history *h, const struct holding *holding, int64_t offset,
                 const char *what)
{
    oracle_violation(o, "group %" PRIu64 ", offset %" PRId64 ": %s %s", h->group->id, offset, holding->who, what);
}

void holding_end(struct oracle *o, const struct history *h, struct holding *holding, int64_t end)
{
    for (size_t at = history_find(h, MAX(holding->next, h->log_start)); at < h->n && h->records[at].offset < end;
         at++) {
        const struct history_record *r = &h->records[at];
        if (r->fate == HISTORY_ABORTED && r->offset < holding->committed_end) {
            continue;
        }
        if (!history_may_lack(r, &h->now)) {
            fail(o, h, holding, r->offset, "lacks a record that was neither deleted, replaced nor erased");
        }
        bool is_last_tombstone = r->is_tombstone && r->fate == HISTORY_COMMITTED && r->replaced_at == INT64_MAX;
        if (is_last_tombstone && r->key != NULL && holding->number != 0 && r->key->holding == holding->number &&
            !is_erased(r, h->now.index)) {
            fail(o, h, holding, r->offset, "lacks a tombstone, but has an older value of its key");
        }
        o->counts.tombstones_gone += is_last_tombstone && r->offset < h->now.expired;
        o->counts.erasure_gaps += r->erasure != NULL;
    }
    holding->next = MAX(holding->next, end);
}

static void hold_record(struct oracle *o, struct history *h, struct holding *holding, const struct record *record)
{
    size_t at = history_find(h, record->offset);
    const struct history_record *r = &h->records[at];

    if (at == h->n || r->offset != record->offset || !history_matches(r, record) ||
        (r->fate != HISTORY_COMMITTED && r->offset < holding->committed_end)) {
        fail(o, h, holding, record->offset, "has a record that was not committed there");
    }
    if (holding->erased != MAY_HAVE_ERASED && is_erased(r, h->now.index) &&
        (holding->erased == LACKS_ALL_ERASURES || r->erasure->done_index != UINT64_MAX)) {
        fail(o, h, holding, r->offset, "has a record whose key was erased");
    }
    holding_end(o, h, holding, r->offset);
    holding->next = r->offset + 1;
    if (r->key != NULL && r->key->holding == holding->number && r->offset < holding->unique_end) {
        fail(o, h, holding, r->offset, "has two records of a key");
    }
    if (r->key != NULL) {
        r->key->holding = holding->number;
    }
}

struct record_batch_header holding_add(struct oracle *o, struct history *h, struct holding *holding,
                                       const uint8_t *bytes, size_t size)
{
    bool is_first = holding->number == 0; /* it may begin before the range */
    struct record_iter it;
    struct record record;

    holding->number = is_first ? ++h->n_holdings : holding->number;
    if (record_iter_init(&it, bytes, size, oracle_real_scratch(o)) != 0 || !record_batch_intact(bytes, it.batch.size)) {
        fail(o, h, holding, holding->next, "has a batch that cannot be read");
    }
    while (!record_batch_is_control(&it.batch) && record_iter_next(&it, &record)) {
        if (record.offset >= MAX(holding->next, h->log_start)) {
            hold_record(o, h, holding, &record);
        } else if (!is_first && record.offset >= MAX(h->log_start, h->local_start)) {
            fail(o, h, holding, record.offset, "has a record out of order");
        }
    }
    return it.batch;
}
