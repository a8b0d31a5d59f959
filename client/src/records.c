/* Returns the records of a poll one by one, decoded in the caller's thread. Also reads the headers of a record.
 *
 * A chunk can hold hours of slow work, and a group commits and rebalances only in a poll. So a poll ends early when its
 * time is up, and the next one continues with the chunk. To the program, this must look as if the chunk had been
 * smaller: both polls have at least one record, the last record stays valid, and the position is the offset after it. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "client/src/consumer.h"

#define WOKEN_POLL_MIN_NS (100 * NS_PER_MS) /* frequent wakeups must not cost a poll and a commit for each record */
#define DECOMPRESSED_MAX_BYTES (8u << 20) /* a poll that holds so much ends before its next batch */

struct decompressed {
    struct decompressed *older;
    uint8_t bytes[];
};

static void free_decompressed(struct decompressed **list)
{
    while (*list != NULL) {
        struct decompressed *batch = *list;
        *list = batch->older;
        free(batch);
    }
}

/* Records stay valid until the next poll, but the next batch overwrites the scratch. Errors: ERR_NOMEM. */
static int keep_decompressed(struct cairn_records *r)
{
    size_t size = (size_t)(r->iter.end - r->iter.next);
    struct decompressed *batch = malloc(sizeof *batch + size);

    if (batch == NULL) {
        return ERR_NOMEM;
    }
    batch->older = r->decompressed;
    r->decompressed = batch;
    r->decompressed_bytes += size;
    r->iter.next = memcpy(batch->bytes, r->iter.next, size);
    r->iter.end = batch->bytes + size;
    return 0;
}

void records_close(struct cairn_records *r)
{
    free_decompressed(&r->decompressed);
    codec_scratch_close(&r->scratch);
}

struct consumer_partition *records_partition(const struct cairn_consumer *c)
{
    const struct cairn_records *r = &c->records;

    if (r->chunk == NULL) {
        return NULL;
    }
    struct consumer_partition *p = consumer_find(c->engine, r->topic, (uint32_t)r->partition);
    return p != NULL && p->generation == r->generation ? p : NULL;
}

bool records_have_rest(const struct cairn_consumer *c)
{
    const struct consumer_partition *p = records_partition(c);

    return p != NULL && !p->paused && c->records.err == 0;
}

void records_begin(struct cairn_consumer *c, uint64_t now_ns)
{
    struct cairn_records *r = &c->records;
    const struct membership *g = c->engine->group;
    struct consumer_partition *p = records_partition(c);

    assert(p != NULL);
    if (r->ended_early && p->position == r->wanted) {
        p->position = r->chunk->end;
    }
    if (r->decompressed != NULL) {
        free_decompressed(&r->decompressed->older); /* this poll may continue with the newest */
    }
    r->decompressed_bytes = 0;
    r->ended_early = false;
    r->end_is_known = false;
    r->count_before += r->count;
    r->count = 0;
    r->group = g != NULL && g->state != MEMBERSHIP_IDLE ? g : NULL;
    r->thread = uv_thread_self();
    r->polled_ns = now_ns;
    r->is_rewound = false; /* the rebalance callback may have aborted a transaction */
    if (c->input.first_poll_ns == 0) {
        c->input.first_poll_ns = now_ns;
    }
}

void records_note_position(struct cairn_consumer *c, const struct consumer_partition *p)
{
    uv_thread_t self = uv_thread_self();

    /* Other threads, which report the lag for example, do not know which poll a position belongs to. */
    if (p != NULL && p == records_partition(c) && !c->records.ended_early && uv_thread_equal(&self, &c->records.thread)) {
        c->records.end_is_known = true;
    }
}

int64_t records_limit_commit(const struct cairn_consumer *c, const struct cairn_topic_partition *asked)
{
    const struct cairn_records *r = &c->records;

    if (r->ended_early && r->end_is_known && records_partition(c) != NULL && asked->offset == r->chunk->end &&
        asked->partition == r->partition && strcmp(asked->topic, r->topic) == 0) {
        return r->wanted; /* the position that the program has read would now skip the rest */
    }
    return asked->offset;
}

/* Ends the poll before its next record, unless the program may rely on getting all of them. Returns true if it did. */
static __attribute__((noinline)) bool records_end_early(struct cairn_records *r)
{
    struct cairn_consumer *c = container_of(r, struct cairn_consumer, records);

    if (fork_guard_forked(&c->client->fork)) {
        return r->count >= r->count_max; /* a child cannot poll for the rest */
    }
    /* A program that has read the position may store it after the last record. So it gets all records up to there,
     * unless that would cost the consumer its partitions. */
    uint64_t latest_ns = r->polled_ns + c->config.group.max_poll_interval_ms * NS_PER_MS / 4 * 3;

    uv_mutex_lock(&c->mutex);
    r->ended_early = !r->end_is_known || r->count >= r->count_max || driver_now_ns() >= latest_ns;
    struct consumer_partition *p = records_partition(c);
    if (r->ended_early && p != NULL && p->position == r->chunk->end) {
        p->position = r->wanted;
    }
    uv_mutex_unlock(&c->mutex);
    return r->ended_early;
}

/* True if the poll should end before its next record. */
static inline bool records_are_due(const struct cairn_records *r)
{
    if (r->count >= r->count_max) {
        return true;
    }
    if (r->group == NULL || r->count == 0) {
        return false;
    }
    return atomic_load_explicit(&r->group->turn_ns, memory_order_relaxed) >= r->deadline_ns ||
           atomic_load_explicit(&r->group->event_waits, memory_order_relaxed) ||
           (atomic_load_explicit(&r->interrupted, memory_order_relaxed) &&
            driver_now_ns() - r->polled_ns >= WOKEN_POLL_MIN_NS);
}

/* The time runs from the first record, or a program that is slow to begin would get one record from each poll. */
static inline void records_count(struct cairn_records *r)
{
    if (__builtin_expect(r->count == 0, 0) && r->group != NULL) {
        r->deadline_ns = driver_now_ns() + membership_poll_work_ns(&r->group->config);
    }
    r->count++;
}

/* The records from r->wanted on cannot be read (r->err). This moves the position at once: back to them, so that they
 * do not count as read, or after them if a damaged batch must be skipped. */
static void records_broken(struct cairn_records *r)
{
    struct cairn_consumer *c = container_of(r, struct cairn_consumer, records);
    struct consumer_partition *p;
    struct record_batch_header h;
    bool wake = false;

    r->in_batch = false;
    r->broken = r->wanted;
    if (fork_guard_forked(&c->client->fork)) {
        return; /* the position is the parent's */
    }
    uv_mutex_lock(&c->mutex);
    p = consumer_find(c->engine, r->topic, (uint32_t)r->partition);
    if (p != NULL && p->generation == r->generation) {
        if (r->skip_damaged && r->err != ERR_NOMEM && record_batch_peek(r->next, r->left, &h) == 0 &&
            record_batch_offset_next(&h) > r->wanted) {
            r->wanted = record_batch_offset_next(&h);
        }
        consumer_refetch(c->engine, p, r->wanted, &wake);
        r->generation = p->generation;
    }
    consumer_unlock_and_wake(c, wake);
}

/* Opens the next batch that has wanted records. Returns false if this poll has none, or if r->err is set. */
static bool records_open(struct cairn_records *r)
{
    struct record_batch_header h;

    while (r->left > 0 && r->err == 0) {
        const uint8_t *batch = r->next;

        r->err = record_batch_peek(batch, r->left, &h);
        if (r->err != 0) {
            return false;
        }
        if (!record_batch_intact(batch, h.size)) {
            r->err = ERR_CORRUPT;
            return false;
        }
        if (record_batch_is_control(&h) || record_batch_offset_next(&h) <= r->wanted) {
            r->next += h.size;
            r->left -= h.size;
            continue;
        }
        bool is_full = r->count > 0 && r->decompressed_bytes >= DECOMPRESSED_MAX_BYTES;
        if (h.count > 0 && (is_full || records_are_due(r)) && records_end_early(r)) {
            return false;
        }
        r->err = record_iter_init(&r->iter, batch, h.size, &r->scratch);
        if (r->err == 0 && h.count > 0 && record_batch_codec(&h) != CODEC_NONE) {
            r->err = keep_decompressed(r);
        }
        r->in_batch = r->err == 0;
        return r->in_batch;
    }
    return false;
}

/* With done_by=record: the program gets the record at @offset, and will report when it has processed it. */
static int record_given(struct cairn_records *r, int64_t offset)
{
    struct cairn_consumer *c = container_of(r, struct cairn_consumer, records);
    struct consumer_partition *p;
    int rv = 0;

    if (fork_guard_forked(&c->client->fork)) {
        return 0; /* the parent reports what is processed */
    }
    uv_mutex_lock(&c->mutex);
    p = consumer_find(c->engine, r->topic, (uint32_t)r->partition);
    if (p != NULL && p->generation == r->generation) {
        rv = consumer_given(p, offset);
    }
    uv_mutex_unlock(&c->mutex);
    return rv;
}

bool cairn_records_next(struct cairn_records *r, struct cairn_record *out)
{
    struct record record;

    if (r == NULL || out == NULL || r->ended_early || atomic_load_explicit(&r->is_rewound, memory_order_relaxed)) {
        return false;
    }
    if (__builtin_expect(records_are_due(r), 0) && r->in_batch && r->iter.left > 0 && records_end_early(r)) {
        return false;
    }
    for (;;) {
        if (__builtin_expect(!r->in_batch, 0)) {
            if (r->err != 0) {
                return false; /* the next poll tells */
            }
            if (!records_open(r)) {
                if (r->err != 0) {
                    records_broken(r);
                }
                return false;
            }
        }
        while (record_iter_next(&r->iter, &record)) {
            if (__builtin_expect(record.offset < r->wanted, 0)) {
                continue;
            }
            if (__builtin_expect(r->done_by_record, 0)) {
                r->err = record_given(r, record.offset);
                if (r->err != 0) {
                    records_broken(r);
                    return false;
                }
            }
            r->wanted = record.offset + 1;
            records_count(r);
            out->offset = record.offset;
            out->timestamp_ms = record.timestamp;
            out->key = record.key;
            out->key_size = record.key_length > 0 ? (size_t)record.key_length : 0;
            out->value = record.value;
            out->value_size = record.value_length > 0 ? (size_t)record.value_length : 0;
            out->header_count = (size_t)record.header_count;
            out->headers = record.headers;
            out->headers_end = record.headers_end;
            return true;
        }
        r->err = record_iter_error(&r->iter);
        r->in_batch = false;
        if (r->err != 0) {
            records_broken(r);
            return false;
        }
        r->left -= r->iter.batch.size;
        r->next += r->iter.batch.size;
    }
}

const char *cairn_records_topic(const struct cairn_records *r)
{
    return r != NULL ? r->topic : "";
}

int32_t cairn_records_partition(const struct cairn_records *r)
{
    return r != NULL ? r->partition : -1;
}

size_t cairn_records_size(const struct cairn_records *r)
{
    return r != NULL && r->chunk != NULL && !r->continues ? r->chunk->size : 0;
}

static void header_fill(struct cairn_record_header *out, const struct record_header *h)
{
    out->key = (const char *)h->key;
    out->key_size = (size_t)h->key_length;
    out->value = h->value;
    out->value_size = h->value_length > 0 ? (size_t)h->value_length : 0;
}

static struct record headers_of(const struct cairn_record *record)
{
    return (struct record){
        .header_count = (int32_t)record->header_count, .headers = record->headers, .headers_end = record->headers_end};
}

bool cairn_record_header(struct cairn_record *record, struct cairn_record_header *header)
{
    struct record_header h;
    struct record r;

    if (record == NULL || header == NULL) {
        return false;
    }
    r = headers_of(record);
    if (!record_header_next(&r, &h)) {
        return false;
    }
    record->header_count = (size_t)r.header_count;
    record->headers = r.headers;
    header_fill(header, &h);
    return true;
}

bool cairn_record_find_header(const struct cairn_record *record, const char *key, struct cairn_record_header *header)
{
    struct record_header h;
    bool found = false;
    struct record r;
    size_t size;

    if (record == NULL || key == NULL || header == NULL) {
        return false;
    }
    r = headers_of(record);
    size = strlen(key);
    while (record_header_next(&r, &h)) {
        if ((size_t)h.key_length == size && memcmp(h.key, key, size) == 0) {
            header_fill(header, &h);
            found = true;
        }
    }
    return found;
}
