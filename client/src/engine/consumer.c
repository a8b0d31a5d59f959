#include "client/src/engine/consumer.h"

#include <stdlib.h>
#include <string.h>

#include "client/src/engine/conn.h"
#include "client/src/engine/consumer_session.h"
#include "proto/base/mutant.h"

#define TROUBLE_TELL_MS 3000 /* how long a topic may be unknown before the program gets an error */

void consumer_config_init(struct consumer_config *config)
{
    memset(config, 0, sizeof *config);
    config->on_out_of_range = POLICY_ERROR;
    config->fetch_max_bytes = CONSUMER_FETCH_MAX_BYTES;
    config->prefetch_max_bytes = CONSUMER_PREFETCH_MAX_BYTES;
    config->prefetch_total_bytes = CONSUMER_PREFETCH_TOTAL_BYTES;
    config->fetch_max_wait_ms = CONSUMER_FETCH_WAIT_MS;
    config->session_partitions_min = CONSUMER_SESSION_PARTITIONS_MIN;
    membership_config_init(&config->group);
}

int consumer_new(struct engine *engine, struct consumer_host *host, const struct consumer_config *config,
                 struct consumer **out)
{
    struct consumer *c = calloc(1, sizeof *c);

    if (c == NULL) {
        return ERR_NOMEM;
    }
    c->engine = engine;
    c->host = host;
    c->config = *config;
    list_init(&c->partitions);
    list_init(&c->sessions);
    list_init(&c->chunks);
    if (config->group.id[0] != '\0') {
        c->group = membership_new(c, &config->group);
        if (c->group == NULL) {
            free(c);
            return ERR_NOMEM;
        }
    }
    list_push_back(&engine->consumers, &c->link);
    *out = c;
    return 0;
}

void chunk_free(struct chunk *chunk)
{
    buf_release(chunk->buf);
    free(chunk);
}

static void consumer_drop_chunks(struct consumer *c, const struct consumer_partition *of)
{
    list_for_each_safe (pos, &c->chunks) {
        struct chunk *chunk = list_entry(pos, struct chunk, link);
        if (of == NULL || chunk->partition == of) {
            chunk->partition->buffered_bytes -= chunk->size;
            list_remove(&chunk->link);
            chunk_free(chunk);
        }
    }
}

/* The key of a partition in the index. The factor is odd, so two partitions of a topic never have the same value.
 * Topic name and this value together are unique. */
static unsigned index_hash(const char *topic, size_t length, uint32_t partition)
{
    unsigned value;

    HASH_VALUE(topic, length, value);
    return value + partition * 2654435761u;
}

static void index_remove(struct consumer_partition *p)
{
    if (!p->removed) {
        HASH_DELETE(hh, p->consumer->index, p);
    }
}

static void partition_free(struct consumer_partition *p)
{
    list_remove(&p->link);
    index_remove(p);
    consumer_session_leave(p);
    marks_clear(&p->marks);
    marks_clear(&p->failed);
    if (p->meta != NULL) {
        meta_topic_release(p->consumer->engine, p->meta);
    }
    free(p);
}

void consumer_destroy(struct consumer *c)
{
    while (!list_empty(&c->partitions)) {
        partition_free(list_entry(c->partitions.next, struct consumer_partition, link));
    }
    consumer_sessions_free(c);
    free(c->picks);
    free(c);
}

void consumer_close(struct consumer *c)
{
    consumer_lock(c);
    consumer_drop_chunks(c, NULL);
    c->closed = true;
    consumer_unlock(c);
    if (c->group != NULL) {
        membership_free(c->group);
        c->group = NULL;
    }
    c->host = NULL;
    list_remove(&c->link);
    list_for_each (pos, &c->partitions) {
        struct consumer_partition *p = list_entry(pos, struct consumer_partition, link);
        if (p->meta != NULL) {
            meta_topic_release(c->engine, p->meta);
            p->meta = NULL;
        }
    }
    if (c->requests == 0) {
        consumer_destroy(c);
    }
}

struct consumer_partition *consumer_find(struct consumer *c, const char *topic, uint32_t partition)
{
    struct consumer_partition *p = NULL;
    size_t length = topic != NULL ? strlen(topic) : 0;

    if (length > 0) {
        HASH_FIND_BYHASHVALUE(hh, c->index, topic, length, index_hash(topic, length, partition), p);
    }
    return p;
}

static void consumer_wake(struct consumer *c, bool *wake)
{
    if (!c->attention) {
        c->attention = true;
        *wake = true;
    }
}

void consumer_refetch(struct consumer *c, struct consumer_partition *p, int64_t offset, bool *wake)
{
    consumer_drop_chunks(c, p);
    p->position = offset;
    p->generation = ++c->seeks;
    consumer_wake(c, wake);
}

void consumer_seek(struct consumer *c, struct consumer_partition *p, int64_t offset, bool *wake)
{
    consumer_refetch(c, p, offset, wake);
    p->done_offset = offset >= 0 ? offset : -1;
    p->given_offset = p->done_offset;
    p->rewind_offset = p->done_offset;
    marks_clear(&p->marks);
    marks_clear(&p->failed);
}

void consumer_set_rewind_point(struct consumer *c)
{
    list_for_each (pos, &c->partitions) {
        struct consumer_partition *p = list_entry(pos, struct consumer_partition, link);
        if (p->done_offset >= 0) {
            p->rewind_offset = p->done_offset;
        }
    }
}

bool consumer_rewind(struct consumer *c, bool *wake)
{
    bool has_moved = false;

    list_for_each (pos, &c->partitions) {
        struct consumer_partition *p = list_entry(pos, struct consumer_partition, link);

        p->committed_offset = -1; /* the transaction's offset may be in its place, and must be sent again */
        if (!p->removed && p->rewind_offset >= 0 && p->position > p->rewind_offset && !MUTANT(ABORT_SKIPS_INPUT)) {
            consumer_seek(c, p, p->rewind_offset, wake);
            has_moved = true;
        }
    }
    return has_moved;
}

int consumer_assign(struct consumer *c, const char *topic, uint32_t partition, int64_t offset, bool *wake)
{
    struct consumer_partition *p;
    size_t length = strlen(topic);

    if (length == 0 || length > CLIENT_TOPIC_NAME_MAX || offset < CONSUMER_EARLIEST) {
        return ERR_INVALID;
    }
    p = consumer_find(c, topic, partition);
    if (p == NULL) {
        p = calloc(1, sizeof *p);
        if (p == NULL) {
            return ERR_NOMEM;
        }
        p->consumer = c;
        memcpy(p->topic, topic, length);
        p->partition = partition;
        p->committed_offset = -1;
        p->high_watermark = -1;
        p->log_start = -1;
        list_push_back(&c->partitions, &p->link);
        HASH_ADD_KEYPTR_BYHASHVALUE(hh, c->index, p->topic, length, index_hash(topic, length, partition), p);
    }
    consumer_seek(c, p, offset, wake);
    return 0;
}

void consumer_unassign(struct consumer *c, struct consumer_partition *p, bool *wake)
{
    consumer_drop_chunks(c, p);
    index_remove(p);
    p->removed = true;
    p->generation = ++c->seeks;
    consumer_wake(c, wake);
}

void consumer_pause(struct consumer *c, struct consumer_partition *p, bool paused, bool *wake)
{
    p->paused = paused;
    consumer_wake(c, wake);
}

static bool partition_has_room(const struct consumer *c, const struct consumer_partition *p)
{
    return p->buffered_bytes == 0 || p->buffered_bytes + c->config.fetch_max_bytes <= c->config.prefetch_max_bytes;
}

void consumer_processed(struct consumer_partition *p, int64_t offset)
{
    int64_t low = marks_low(&p->marks);

    p->given_offset = offset > p->given_offset ? offset : p->given_offset;
    offset = low >= 0 && !MUTANT(COMMIT_UNFINISHED) ? low : p->given_offset;
    p->done_offset = offset > p->done_offset ? offset : p->done_offset;
}

bool consumer_close_covers_poll(const struct consumer *c)
{
    return c->config.done_by_record || MUTANT(CLOSE_COMMITS_UNFINISHED);
}

int consumer_given(struct consumer_partition *p, int64_t offset)
{
    return marks_give(&p->marks, offset);
}

bool consumer_done(struct consumer_partition *p, int64_t offset)
{
    bool found = marks_done(&p->marks, offset);

    if (found) {
        consumer_processed(p, offset + 1);
    }
    return found || marks_done(&p->failed, offset);
}

bool consumer_failed(struct consumer_partition *p, int64_t offset)
{
    if (!marks_done(&p->marks, offset)) {
        return false;
    }
    consumer_processed(p, offset + 1);
    if (offset < p->failed_end) {
        marks_clear(&p->failed); /* its offsets must rise */
    } else if (marks_count(&p->failed) >= CONSUMER_FAILED_MAX) {
        (void)marks_done(&p->failed, marks_low(&p->failed));
    }
    if (marks_give(&p->failed, offset) == 0) {
        p->failed_end = offset + 1;
    }
    return true;
}

/* The program may take the chunk now. */
static bool partition_takes(const struct consumer_partition *p)
{
    return !p->paused && marks_count(&p->marks) < CONSUMER_UNFINISHED_MAX;
}

bool consumer_has(const struct consumer *c)
{
    list_for_each (pos, &c->chunks) {
        if (partition_takes(list_entry(pos, struct chunk, link)->partition)) {
            return true;
        }
    }
    return false;
}

/* Chunks that the program cannot take do not count, or a paused partition could stop all others. */
static uint64_t ready_bytes(const struct consumer *c)
{
    uint64_t bytes = 0;

    list_for_each (pos, &c->partitions) {
        const struct consumer_partition *p = list_entry(pos, struct consumer_partition, link);
        if (partition_takes(p)) {
            bytes += p->buffered_bytes;
        }
    }
    return bytes;
}

struct chunk *consumer_take(struct consumer *c, bool *wake)
{
    if (c->is_full) {
        consumer_wake(c, wake);
    }
    list_for_each (pos, &c->chunks) {
        struct chunk *chunk = list_entry(pos, struct chunk, link);
        struct consumer_partition *p = chunk->partition;
        bool had_room = partition_has_room(c, p);

        if (!partition_takes(p)) {
            continue;
        }
        list_remove(&chunk->link);
        p->buffered_bytes -= chunk->size;
        if (chunk->status == 0) {
            p->position = chunk->end;
            p->rewind_offset = p->rewind_offset >= 0 ? p->rewind_offset : chunk->begin;
        }
        if (!had_room && partition_has_room(c, p)) {
            consumer_wake(c, wake);
        }
        return chunk;
    }
    return NULL;
}

void consumer_give(struct consumer *c, struct chunk *chunk)
{
    chunk->partition->buffered_bytes += chunk->size;
    list_push_back(&c->chunks, &chunk->link);
    if (c->host != NULL && c->host->changed != NULL) {
        c->host->changed(c->host);
    }
}

void consumer_tell(struct consumer_partition *p, int status)
{
    struct chunk *chunk = calloc(1, sizeof *chunk);

    if (chunk == NULL) {
        return; /* the next attempt tells */
    }
    chunk->partition = p;
    chunk->status = status;
    consumer_give(p->consumer, chunk);
}

void consumer_wake_at(struct consumer *c, uint64_t when_ns)
{
    c->wake_ns = when_ns < c->wake_ns ? when_ns : c->wake_ns;
    engine_wake_at(c->engine, c->wake_ns);
}

void consumer_later(struct consumer_partition *p, bool at_once)
{
    struct consumer *c = p->consumer;

    p->retry_ns = c->engine->now_ns;
    if (!at_once || p->attempts > 0) {
        p->retry_ns += engine_backoff_ns(c->engine, p->attempts, CONSUMER_RETRY_MIN_MS, CONSUMER_RETRY_MAX_MS);
    }
    p->attempts++;
    consumer_wake_at(c, p->retry_ns);
}

/* Metadata says that the topic or the partition does not exist. Wait for a while, then report an error. */
static void partition_missing(struct consumer_partition *p)
{
    struct engine *engine = p->consumer->engine;
    bool missing = p->meta->error != 0 && p->meta->error != ERR_LEADER_NOT_READY;

    missing =
        missing || (p->meta->error == 0 && p->meta->partition_count > 0 && p->partition >= p->meta->partition_count);
    if (!missing) {
        p->trouble_ns = 0;
        return;
    }
    if (p->trouble_ns == 0) {
        p->trouble_ns = engine->now_ns;
    } else if (engine->now_ns - p->trouble_ns >= TROUBLE_TELL_MS * NS_PER_MS) {
        p->trouble_ns = engine->now_ns;
        consumer_tell(p, p->meta->error != 0 ? p->meta->error : ERR_UNKNOWN_TOPIC);
    }
    meta_topic_refresh(engine, p->meta);
}

/* The topic was deleted, and another one with the same name was created. An offset of the old topic means nothing in
 * the new one, and the program has read none of the new records. */
static void partition_renew(struct consumer *c, struct consumer_partition *p)
{
    bool renewed = p->topic_known && memcmp(p->topic_id, p->meta->id, sizeof p->topic_id) != 0;
    bool restarts = c->group != NULL && p->meta->replaced_index != 0; /* its coordinator assigns the partition anew */
    bool wake = false;

    if (p->meta->partition_count == 0 || (p->topic_known && !renewed)) {
        return;
    }
    consumer_session_leave(p);
    memcpy(p->topic_id, p->meta->id, sizeof p->topic_id);
    p->topic_known = true;
    if (!renewed || p->state == CONSUME_STOPPED) {
        return;
    }
    p->high_watermark = -1;
    p->log_start = -1;
    p->committed_offset = -1;
    if (p->position < 0) {
        consumer_seek(c, p, p->position, &wake);
    } else if (c->config.on_out_of_range != POLICY_ERROR || restarts) {
        consumer_seek(c, p, CONSUMER_EARLIEST, &wake);
    } else {
        consumer_seek(c, p, p->position, &wake);
        p->generation_seen = p->generation;
        p->asking = false;
        p->state = CONSUME_STOPPED;
        consumer_tell(p, ERR_OFFSET_OUT_OF_RANGE);
    }
}

/* Apply what the program has changed. Locked. Returns false if the partition was removed. */
static bool partition_follow(struct consumer *c, struct consumer_partition *p)
{
    if (p->removed) {
        consumer_session_leave(p);
        if (p->refs == 0) {
            partition_free(p);
        }
        return false;
    }
    if (p->meta == NULL) {
        p->meta = meta_topic_acquire(c->engine, p->topic);
        if (p->meta == NULL) {
            consumer_wake_at(c, c->engine->now_ns + CONSUMER_RETRY_MAX_MS * NS_PER_MS);
            return false;
        }
    }
    partition_renew(c, p);
    if (p->generation_seen != p->generation) {
        p->generation_seen = p->generation;
        p->state = p->position >= 0 ? CONSUME_FETCH : CONSUME_RESOLVE;
        p->fetch_offset = p->position;
        p->asking = false; /* an answer that is still under way belongs to the old generation */
        p->follower = 0;   /* only the leader resolves offsets, and knows whether the new one exists */
        p->resolve_to = p->position == CONSUMER_EARLIEST ? POLICY_EARLIEST : POLICY_LATEST;
        p->attempts = 0;
        p->retry_ns = 0;
    }
    partition_missing(p);
    return true;
}

void consumer_turn(struct consumer *c)
{
    struct engine *engine = c->engine;

    if (c->group != NULL) {
        membership_follow(c->group);
    }
    consumer_lock(c);
    if (!c->attention && c->meta_generation == engine->meta.generation && engine->now_ns < c->wake_ns) {
        engine_wake_at(engine, c->wake_ns);
        consumer_unlock(c);
        return;
    }
    c->attention = false;
    c->meta_generation = engine->meta.generation;
    c->wake_ns = UINT64_MAX;
    list_for_each_safe (pos, &c->partitions) {
        (void)partition_follow(c, list_entry(pos, struct consumer_partition, link));
    }
    c->is_full = ready_bytes(c) >= c->config.prefetch_total_bytes;
    consumer_ask(c);
    engine_wake_at(engine, c->wake_ns);
    consumer_unlock(c);
}
