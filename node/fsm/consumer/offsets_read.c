/* Reads the records of __consumer_offsets, and encodes their values as Kafka's group coordinator does. */
#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

#include "node/fsm/consumer/consumer_state.h"
#include "proto/base/cursor.h"

/* Of OffsetCommitValue and GroupMetadataValue: the last version without tagged fields, which Burrow cannot read. */
#define VALUE_VERSION 3
#define FIXED_BYTES 32   /* enough for the numbers and lengths of a value, or of one of its members */
#define RECORD_BYTES 128 /* about what a record takes besides its group id and its value */

/* ---- values ------------------------------------------------------------------------------------------------------ */

static size_t size_of(const struct blob *blob)
{
    return blob == NULL ? 0 : blob->size;
}

static void put_string(struct writer *w, const struct blob *text)
{
    size_t size = MIN(text->size, INT16_MAX);

    writer_i16_be(w, (int16_t)size);
    writer_bytes(w, text->data, size);
}

static void put_nullable_string(struct writer *w, const struct blob *text)
{
    if (size_of(text) == 0) {
        writer_i16_be(w, -1);
    } else {
        put_string(w, text);
    }
}

static void put_bytes(struct writer *w, const struct blob *bytes)
{
    writer_i32_be(w, (int32_t)size_of(bytes));
    if (bytes != NULL) {
        writer_bytes(w, bytes->data, bytes->size);
    }
}

static void put_commit(struct writer *w, const struct consumer_offset *commit, int64_t time_ms)
{
    writer_i64_be(w, commit->offset);
    writer_i32_be(w, commit->leader_epoch);
    put_string(w, commit->metadata);
    writer_i64_be(w, time_ms);
}

static void put_group(struct writer *w, const struct saved_group *g, int64_t time_ms)
{
    put_string(w, g->protocol_type);
    writer_i32_be(w, g->generation);
    put_nullable_string(w, g->protocol);
    put_nullable_string(w, g->leader);
    writer_i64_be(w, time_ms);
    writer_i32_be(w, (int32_t)g->n_members);
    for (uint32_t i = 0; i < g->n_members; i++) {
        const struct consumer_member *m = &g->members[i];
        put_string(w, m->id);
        put_nullable_string(w, m->instance);
        put_string(w, m->client_id);
        put_string(w, m->client_host);
        writer_i32_be(w, m->rebalance_timeout_ms);
        writer_i32_be(w, m->session_timeout_ms);
        put_bytes(w, consumer_member_metadata(m, g->protocol->data));
        put_bytes(w, m->assignment);
    }
}

static size_t value_size_max(const struct offsets_slot *slot)
{
    const struct saved_group *g;
    size_t size = FIXED_BYTES;

    if (slot->tombstone != NULL) {
        return 0;
    }
    if (slot->commit != NULL) {
        return size + slot->commit->offset.metadata->size;
    }
    g = &slot->group->group;
    size += size_of(g->protocol_type) + size_of(g->protocol) + size_of(g->leader);
    for (uint32_t i = 0; i < g->n_members; i++) {
        const struct consumer_member *m = &g->members[i];
        size += FIXED_BYTES + size_of(m->id) + size_of(m->instance) + size_of(m->client_id) + size_of(m->client_host) +
                size_of(consumer_member_metadata(m, g->protocol->data)) + size_of(m->assignment);
    }
    return size;
}

static int encode_value(const struct offsets_slot *slot, size_t size_max, struct offsets_record *record)
{
    struct writer w;

    record->value = malloc(size_max);
    if (record->value == NULL) {
        return ERR_NOMEM;
    }
    writer_init(&w, record->value, size_max);
    writer_i16_be(&w, VALUE_VERSION);
    if (slot->commit != NULL) {
        put_commit(&w, &slot->commit->offset, slot->time_ms);
    } else {
        put_group(&w, &slot->group->group, slot->time_ms);
    }
    assert(!writer_failed(&w));
    record->value_size = (uint32_t)w.position;
    return 0;
}

/* ---- reading ----------------------------------------------------------------------------------------------------- */

struct offsets_record offsets_slot_key(const struct offsets_slot *slot)
{
    struct offsets_record key = {.offset = slot->offset, .time_ms = slot->time_ms, .partition = OFFSETS_GROUP_METADATA};

    if (slot->tombstone != NULL) {
        key.group = slot->tombstone->group;
        key.topic = slot->tombstone->topic;
        key.partition = slot->tombstone->partition;
        key.topic_name = slot->tombstone->topic_name;
        return key;
    }
    key.group = slot->group->group.id;
    if (slot->commit != NULL) {
        key.topic = slot->commit->key.topic;
        key.partition = slot->commit->key.partition;
    }
    return key;
}

int offsets_log_read(const struct consumer_groups *f, int64_t offset, uint32_t max_bytes, struct offsets_page *page)
{
    const struct offsets_log *log = &f->log;
    size_t i = offsets_log_seek(log, offset);
    size_t n_max = MIN(log->n - i, OFFSETS_PAGE_RECORDS_MAX);
    size_t bytes = 0;

    *page = (struct offsets_page){.records = calloc(n_max + 1, sizeof *page->records), .names_index = log->names_index};
    if (page->records == NULL) {
        return ERR_NOMEM;
    }
    for (; i < log->n; i++) {
        const struct offsets_slot *slot = &log->slots[i];
        if (!offsets_slot_has_record(slot)) {
            continue;
        }
        struct offsets_record record = offsets_slot_key(slot);
        size_t size_max = value_size_max(slot);
        bytes += RECORD_BYTES + record.group->size + size_max;
        if (page->n == n_max || (page->n > 0 && bytes > MIN(max_bytes, OFFSETS_PAGE_MAX_BYTES))) {
            return 0;
        }
        if (size_max > 0 && encode_value(slot, size_max, &record) != 0) {
            offsets_page_release(page);
            return ERR_NOMEM;
        }
        blob_acquire(record.group);
        blob_acquire(record.topic_name);
        page->records[page->n++] = record;
        page->end = record.offset + 1;
    }
    page->end = log->end;
    return 0;
}

void offsets_page_release(struct offsets_page *page)
{
    for (uint32_t i = 0; i < page->n; i++) {
        blob_release(page->records[i].group);
        blob_release(page->records[i].topic_name);
        free(page->records[i].value);
    }
    free(page->records);
    *page = (struct offsets_page){0};
}

bool offsets_log_enabled(const struct consumer_groups *f)
{
    return f->log.enabled;
}

int64_t offsets_log_end(const struct consumer_groups *f)
{
    return f->log.end;
}

uint64_t offsets_log_names_index(const struct consumer_groups *f)
{
    return f->log.names_index;
}

int64_t offsets_log_find_time(const struct consumer_groups *f, int64_t *time_ms)
{
    for (size_t i = 0; i < f->log.n; i++) {
        const struct offsets_slot *slot = &f->log.slots[i];
        if (offsets_slot_has_record(slot) && slot->time_ms >= *time_ms) {
            *time_ms = slot->time_ms;
            return slot->offset;
        }
    }
    *time_ms = -1;
    return -1;
}

int64_t offsets_log_newest_ms(const struct consumer_groups *f)
{
    int64_t newest_ms = -1;

    for (size_t i = 0; i < f->log.n; i++) {
        if (offsets_slot_has_record(&f->log.slots[i])) {
            newest_ms = MAX(newest_ms, f->log.slots[i].time_ms);
        }
    }
    return newest_ms;
}
