/* Fetch: reads committed batches by offset. Fetches without new batches wait in fetch_set.c. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "node/shard/partition/partition_internal.h"
#include "node/shard/partition/partition_tiered.h"
#include "proto/base/mutant.h"
#include "proto/base/prefetch.h"
#include "raft/wal/wal.h"

#define PREFETCH_ENTRIES 8 /* the headers of batches are far apart, and seldom in the CPU's cache */

static void fetch_try(struct partition *p, struct partition_fetch *fetch);
static void fetch_read(struct partition *p, struct partition_fetch *fetch);
static void fetch_read_at(struct partition *p, struct partition_fetch *fetch, bool is_first);

static void fetch_finish(struct partition_fetch *fetch, int error)
{
    struct partition *p = partition_find(fetch->op.shard, fetch->group);
    if (fetch->stable && fetch->n > 0) {
        int rv = partition_fetch_resolve_aborted(p, fetch);
        error = rv != 0 ? rv : error;
    }
    if (error == 0 && p == NULL) {
        error = ERR_UNKNOWN_TOPIC; /* removed while the fetch waited, so there is no high watermark to report */
    }
    if (error == ERR_OFFSET_OUT_OF_RANGE && fetch->from_follower && (p == NULL || !p->replica.leading)) {
        error = ERR_NOT_LEADER; /* the log start has moved while a follower read */
    }
    fetch->error = error;
    /* Batches that were found before stay valid, and so does the leader that served them, even if it has lost its
     * leadership since. */
    if (error == 0 || fetch->n == 0) {
        partition_fill_end(p, &fetch->where, error, fetch->term);
    }
    shard_op_complete(&fetch->op);
}

void partition_fetch_release(struct partition_fetch *fetch)
{
    for (uint32_t i = 0; i < fetch->n; i++) {
        entry_release(fetch->entries[i]);
    }
    free(fetch->entries);
    free(fetch->aborted);
    fetch->entries = NULL;
    fetch->aborted = NULL;
    fetch->n_aborted = 0;
    fetch->named_end = 0;
    fetch->compacted = 0;
    fetch->is_closed = false;
    fetch->n = 0;
    fetch->bytes = 0;
}

void partition_fetch_truncate(struct partition_fetch *fetch, uint32_t n)
{
    struct record_batch_header last;
    int rv;

    assert(n > 0 && n <= fetch->n);
    if (n == fetch->n) {
        return;
    }
    while (fetch->n > n) {
        struct entry *entry = fetch->entries[--fetch->n];
        fetch->bytes -= entry->length;
        entry_release(entry);
    }
    rv = record_batch_peek(fetch->entries[n - 1]->data, fetch->entries[n - 1]->length, &last);
    assert(rv == 0); /* the fetch has parsed it before */
    fetch->position = record_batch_offset_next(&last);
    while (fetch->n_aborted > 0 && fetch->aborted[fetch->n_aborted - 1].first_offset >= fetch->position) {
        fetch->n_aborted--;
    }
}

bool partition_fetch_take_oversized(struct partition_fetch *fetch, uint64_t bytes)
{
    if (fetch->oversized_read == NULL || fetch->n > 0 || bytes <= fetch->oversized_bytes) {
        return true;
    }
    if (*fetch->oversized_read) {
        return false;
    }
    *fetch->oversized_read = true;
    fetch->oversized_read = NULL;
    return true;
}

/* The offset at which @fetch stops. */
static int64_t end_for(const struct partition *p, const struct partition_fetch *fetch)
{
    bool stable = fetch->stable && (p->replica.leading || !MUTANT(FOLLOWER_PASSES_STABLE));

    if (fetch->in_set && partition_is_held(p)) {
        return 0;
    }
    return stable ? partition_fsm_last_stable(p->fsm) : partition_fsm_high_watermark(p->fsm);
}

static void fetch_confirmed(struct group_barrier *barrier, int status)
{
    struct partition_fetch *fetch = container_of(barrier, struct partition_fetch, barrier);
    struct partition *p = partition_find(fetch->op.shard, fetch->group);
    if (p == NULL) {
        fetch_finish(fetch, ERR_UNKNOWN_TOPIC);
        return;
    }
    if (status != 0) {
        fetch_finish(fetch, ERR_NOT_LEADER);
        return;
    }
    fetch->confirmed = true;
    fetch_try(p, fetch);
}

static void fetch_confirm(struct partition *p, struct partition_fetch *fetch)
{
    int rv;
    assert(!fetch->confirmed);
    fetch->oversized_read = NULL; /* afterwards it would find that taken, whenever its turn has come */
    fetch->barrier.done = fetch_confirmed;
    rv = group_barrier(p->replica.group, &fetch->barrier);
    if (rv != 0) {
        fetch_finish(fetch, rv);
    }
}

/* Take over the entries of a read, after those that the fetch has. False: no memory, the entries were released. */
static bool fetch_add(struct partition_fetch *fetch, struct entry **entries, uint32_t n)
{
    struct entry **grown;
    if (n == 0) {
        free(entries);
        return true;
    }
    if (fetch->entries == NULL) {
        fetch->entries = entries;
        fetch->n = n;
        return true;
    }
    grown = realloc(fetch->entries, (fetch->n + (size_t)n) * sizeof *grown);
    if (grown != NULL) {
        memcpy(grown + fetch->n, entries, n * sizeof *grown);
        fetch->entries = grown;
        fetch->n += n;
    }
    for (uint32_t i = 0; grown == NULL && i < n; i++) {
        entry_release(entries[i]);
    }
    free(entries);
    return grown != NULL;
}

/* Whoever reads from this position next begins with the entry at @index: mostly the next fetch of the same consumer. */
static void remember_reader(struct partition *p, const struct partition_fetch *fetch, uint64_t index)
{
    uint32_t at = 0;

    while (at < PARTITION_READERS && p->readers_next[at].offset != fetch->seek.offset) {
        at++; /* a reader keeps its place, so that a fast one does not push the others out */
    }
    at = at < PARTITION_READERS ? at : p->readers_at++ % PARTITION_READERS;
    p->readers_next[at].offset = fetch->position;
    p->readers_next[at].index = index;
}

/* Keep the batches, as many as were asked for. Drop Raft's own entries, records before the requested offset, and
 * entries that are committed but not applied yet: nothing from @end on may be served, which is the high watermark
 * or the last stable offset. */
static int fetch_keep(struct partition_fetch *fetch, int64_t end)
{
    struct wal_read *read = &fetch->read;
    int64_t position = fetch->position;
    uint32_t bytes = 0;
    uint32_t n = 0;
    bool full = false;
    for (uint32_t i = 0; i < read->n; i++) {
        struct entry *entry = read->entries[i];
        struct record_batch_header batch;
        if (i + PREFETCH_ENTRIES < read->n) {
            prefetch(read->entries[i + PREFETCH_ENTRIES]->data, RECORD_BATCH_HEADER_SIZE + PREFETCH_LINE_BYTES);
        }
        full = full || (n > 0 && bytes + entry->length > fetch->room_bytes);
        if (entry->kind == ENTRY_BATCH && !full && record_batch_peek(entry->data, entry->length, &batch) == 0 &&
            record_batch_offset_next(&batch) > position &&
            (record_batch_offset_next(&batch) <= end || MUTANT(SERVE_ABOVE_HIGH_WATERMARK))) {
            read->entries[n++] = entry;
            bytes += entry->length;
            position = record_batch_offset_next(&batch);
            fetch->index_next = entry->index + 1;
        } else {
            entry_release(entry);
        }
    }
    assert(n == 0 || position <= end); /* I4 */
    if (!fetch_add(fetch, read->entries, n)) {
        return ERR_NOMEM;
    }
    fetch->bytes += bytes;
    fetch->position = position;
    fetch->op.shard->stats.fetched_bytes += bytes;
    return 0;
}

/* A disk may fail a read from time to time. If a position stays unreadable, it counts as corrupt. This needs some time
 * and not only many failures, because many clients may read the same position at the same moment. */
static bool stays_unreadable(struct partition *p, uint64_t index)
{
    uint64_t now_ms = env_now_ms(p->replica.shard->env);
    if (p->unreadable != index || p->unreadable_n == 0) {
        p->unreadable = index;
        p->unreadable_n = 0;
        p->unreadable_ms = now_ms;
    }
    p->unreadable_n++;
    return p->unreadable_n >= SHARD_READ_FAILURES_MAX && now_ms - p->unreadable_ms >= SHARD_UNREADABLE_MS;
}

static void read_well(struct partition *p, const struct wal_read *read)
{
    if (p != NULL && p->unreadable == read->first) {
        p->unreadable_n = 0;
    }
}

/* A corrupt entry is repaired (I6), and the client asks again. */
int partition_read_failed(struct partition *p, const struct wal_read *read, int status)
{
    if (p != NULL && (status == ERR_CORRUPT || (status == ERR_IO && stays_unreadable(p, read->first)))) {
        group_suspect(p->replica.group, read);
        return ERR_NOT_LEADER;
    }
    /* the entry has moved, or cannot be read now: the client must try again */
    return status == ERR_NOT_FOUND || status == ERR_IO ? ERR_LEADER_NOT_READY : status;
}

/* How much a fetch may read from disk now. 0: it must wait. A buffer's size is a power of two, so a read can take twice
 * its bytes, and must still leave the memory for small reads alone. */
static size_t reading_room(struct shard *shard)
{
    uint64_t reading = shard_partitions(shard)->reading_bytes;
    size_t room = buf_pool_room(shard->set->pool) / 2;

    return reading >= SHARD_READING_MAX_BYTES || room <= reading ? 0 : room - reading;
}

static const struct wal_group *log_with(const struct partition *p, uint64_t index)
{
    return wal_group_find(p->replica.shard->wal, group_log_of(p->replica.id, index));
}

static bool is_on_disk(const struct partition *p, uint64_t index)
{
    const struct wal_group *log = log_with(p, index);

    return log == NULL || wal_cached(log, index) == NULL;
}

/* Clients that do not take their answers may hold all memory that large batches get. */
static bool is_small_read(const struct shard *shard, const struct wal_group *log, uint64_t index)
{
    return log != NULL && wal_group_length(log, index) <= SHARD_READING_SMALL_BYTES &&
           !buf_pool_is_short_by(shard->set->pool, SHARD_READING_SMALL_SHARE);
}

/* Start the fetches that wait for their turn, while there is memory. A fetch from several partitions may hold memory
 * while one of them waits here. So that such fetches never wait for each other forever, the wait ends without records.
 */
void partition_read_on(struct shard *shard)
{
    struct list *readers = &shard_partitions(shard)->readers;

    while (!list_empty(readers)) {
        struct partition_fetch *fetch = list_entry(readers->next, struct partition_fetch, link);
        struct partition *p = partition_find(shard, fetch->group);
        bool over = env_now_ms(shard->env) >= fetch->turn_ms + SHARD_READING_WAIT_MS;

        if (reading_room(shard) == 0 && !over) {
            return;
        }
        list_remove(&fetch->link);
        assert(fetch->parked);
        fetch->parked = false;
        if (p == NULL) {
            fetch_finish(fetch, ERR_UNKNOWN_TOPIC);
        } else if (reading_room(shard) == 0) {
            fetch_finish(fetch, 0);
        } else {
            fetch_read(p, fetch);
        }
    }
}

static void fetch_read_done(struct wal_read *read, int status)
{
    struct partition_fetch *fetch = container_of(read, struct partition_fetch, read);
    struct partition *p = partition_find(fetch->op.shard, fetch->group);
    if (status == 0 && p != NULL && partition_seek_narrow(&fetch->seek, read)) {
        fetch_read_at(p, fetch, false);
        return;
    }
    if (status == 0) {
        int64_t position = fetch->position;
        uint64_t next = read->first + read->n;
        uint32_t bytes = fetch->bytes;
        uint32_t first = fetch->n;
        read_well(p, read);
        status = fetch_keep(fetch, p == NULL ? 0 : end_for(p, fetch));
        status = p == NULL ? ERR_UNKNOWN_TOPIC : status;
        if (status == 0 && fetch->position > position) {
            partition_count_served(p, fetch->bytes - bytes, 0);
            sustained_read(&p->sustained, group_entry_time(p->replica.group) - fetch->entries[first]->time_ms,
                           fetch->bytes - bytes);
            remember_reader(p, fetch, fetch->index_next);
        } else if (status == 0 && position < end_for(p, fetch)) {
            remember_reader(p, fetch, next); /* all of them come before the requested offset */
            fetch->seek = (struct partition_seek){.offset = position, .begin = next, .bytes = SEEK_READ_BYTES};
            fetch_read_at(p, fetch, false);
            return;
        }
    } else {
        status = partition_read_failed(p, read, status);
    }
    fetch_finish(fetch, status);
}

/* The answer waits if consumers of old records have to yield to producers. */
static void set_pause(struct partition *p, struct partition_fetch *fetch, int status)
{
    uint32_t bytes = 0;

    for (uint32_t i = 0; status == 0 && i < fetch->read.n; i++) {
        bytes += fetch->read.entries[i]->length;
    }
    fetch->pause_ms =
        p == NULL ? 0 : replay_pause_ms(p, bytes, (env_now_ns(fetch->op.shard->env) - fetch->read_ns) / 1000);
    fetch->op.shard->stats.replay_pauses += fetch->pause_ms > 0;
}

static void fetch_read_later(struct wal_read *read, int status)
{
    struct partition_fetch *fetch = container_of(read, struct partition_fetch, read);

    set_pause(partition_find(fetch->op.shard, fetch->group), fetch, status);
    assert(shard_partitions(fetch->op.shard)->reading_bytes >= fetch->reading_bytes);
    shard_partitions(fetch->op.shard)->reading_bytes -= fetch->reading_bytes;
    struct shard *shard = fetch->op.shard;
    fetch_read_done(read, status); /* first, because a search goes on with the memory that it had */
    partition_read_on(shard);
}

/* A disk is faster with long reads of a few partitions than with short ones of all. False: others have the turn. */
static bool take_disk_room(struct partition *p, struct partition_fetch *fetch)
{
    int64_t behind = p->index.bytes - batch_index_part(&p->index, p->fsm, fetch->position)->bytes_before;

    if (*fetch->disk_room <= 0 && fetch->n == 0) {
        return false;
    }
    fetch->max_bytes = fetch->disk_max_bytes;
    *fetch->disk_room -= behind > 0 && behind < fetch->max_bytes ? behind : fetch->max_bytes;
    fetch->disk_room = NULL;
    return true;
}

/* I12: whatever the bucket does, the client asks again for the same offset. */
static int bucket_error(int status)
{
    if (status == 0 || status == ERR_TIMEOUT || status == ERR_BUSY) {
        return 0; /* without records */
    }
    return MUTANT(TIER_FAILURE_OUT_OF_RANGE) ? ERR_OFFSET_OUT_OF_RANGE : ERR_LEADER_NOT_READY;
}

static void bucket_answered(struct segment_waiter *waiter, int status)
{
    struct partition_fetch *fetch = container_of(waiter, struct partition_fetch, waiter);
    struct partition *p = partition_find(fetch->op.shard, fetch->group);

    if (p == NULL || p->settings.topic_deleted) {
        fetch_finish(fetch, ERR_UNKNOWN_TOPIC);
    } else if (status != 0) {
        fetch_finish(fetch, bucket_error(status));
    } else {
        fetch_try(p, fetch);
    }
}

static void fetch_from_bucket(struct partition *p, struct partition_fetch *fetch)
{
    int rv;

    fetch->waiter =
        (struct segment_waiter){.done = bucket_answered, .wait_ms = fetch->in_set ? 0 : FETCH_BUCKET_WAIT_MS};
    rv = partition_fetch_tiered(p, fetch);
    if (rv != SEGMENT_PENDING) {
        fetch_finish(fetch, bucket_error(rv));
    }
}

static void fetch_read(struct partition *p, struct partition_fetch *fetch)
{
    int rv;

    if (fetch->is_closed) {
        fetch_finish(fetch, 0);
        return;
    }
    if (partition_has_erased_records(p, fetch->position) && !MUTANT(RESTORED_SERVES_ERASED)) {
        fetch_finish(fetch, p->replica.leading ? ERR_LEADER_NOT_READY : ERR_NOT_LEADER);
        return;
    }
    if (partition_is_tiered_at(p, fetch->position)) {
        fetch_from_bucket(p, fetch);
        return;
    }
    /* A pass that ends from now on says nothing about the batches of this read, or of earlier ones. */
    if (fetch->n == 0 || p->index.extract.compacted < fetch->compacted) {
        fetch->compacted = MUTANT(MIRROR_GETS_ABORTED_AS_PLAIN) ? INT64_MAX : p->index.extract.compacted;
    }
    rv = partition_seek_begin(p, fetch->position, &fetch->seek);
    if (rv != 0 || (fetch->disk_room != NULL && is_on_disk(p, fetch->seek.begin) && !take_disk_room(p, fetch))) {
        fetch_finish(fetch, rv);
        return;
    }
    fetch_read_at(p, fetch, true);
}

static void fetch_read_at(struct partition *p, struct partition_fetch *fetch, bool is_first)
{
    uint64_t index = fetch->seek.begin;
    struct shard *shard = p->replica.shard;
    bool on_disk = is_on_disk(p, index);
    const struct wal_group *log = on_disk ? log_with(p, index) : NULL;
    uint32_t max_bytes = fetch->max_bytes;
    size_t room = reading_room(shard);

    if (log != NULL && !partition_fetch_take_oversized(fetch, wal_group_length(log, index))) {
        fetch_finish(fetch, 0);
        return;
    }
    fetch->oversized_read = NULL; /* the later reads of a search come after those of all other partitions */
    /* Reads from the disk need memory. If there is none, they wait in order, except for small batches. A search that
     * has begun does not: it would begin again, and many searches could keep each other from ever ending. */
    if (room == 0 && on_disk && is_first && !is_small_read(shard, log, index)) {
        fetch->parked = true;
        fetch->turn_ms = env_now_ms(shard->env);
        list_push_back(&shard_partitions(shard)->readers, &fetch->link);
        return;
    }
    if (max_bytes == 0 || max_bytes > SHARD_FETCH_BYTES_MAX) {
        max_bytes = SHARD_FETCH_BYTES_MAX;
    }
    max_bytes = max_bytes < room ? max_bytes : (uint32_t)room;
    fetch->room_bytes = max_bytes > fetch->bytes ? max_bytes - fetch->bytes : 0;
    fetch->room_bytes = on_disk ? replay_piece(p, fetch->room_bytes) : fetch->room_bytes;
    fetch->read = (struct wal_read){.done = fetch_read_later, .consumer = true};
    /* Only for a reader that needs no search, and whose many partitions do not take turns at the disk. */
    fetch->read.read_ahead = on_disk && fetch->seek.bytes == 0 && fetch->disk_max_bytes == 0 && !replay_is_limited(p);
    fetch->read_ns = env_now_ns(shard->env);
    partition_seek_aim(&fetch->seek, fetch->room_bytes, &fetch->read);
    /* A read returns at least one batch, however little was requested. */
    fetch->reading_bytes = max_bytes > SHARD_READING_MIN_BYTES ? max_bytes : SHARD_READING_MIN_BYTES;
    shard_partitions(shard)->reading_bytes += fetch->reading_bytes;
    if (group_read(p->replica.group, &fetch->read)) {
        shard_partitions(shard)->reading_bytes -= fetch->reading_bytes;
        if (on_disk) {
            set_pause(p, fetch, 0); /* another consumer has read them, but sending them takes time too */
        }
        fetch_read_done(&fetch->read, 0);
    }
}

static void fetch_as_follower(struct partition *p, struct partition_fetch *fetch)
{
    struct group_info info;

    group_info(p->replica.group, &info);
    fetch->term = info.term;
    if (fetch->position > partition_fsm_high_watermark(p->fsm) && MUTANT(FOLLOWER_OUT_OF_RANGE)) {
        fetch->from_follower = false;
        fetch_finish(fetch, ERR_OFFSET_OUT_OF_RANGE);
    } else if (!follower_may_serve(p, fetch->position)) {
        fetch_finish(fetch, ERR_NOT_LEADER);
    } else if (fetch->position >= end_for(p, fetch)) {
        fetch_finish(fetch, 0);
    } else {
        fetch_read(p, fetch);
    }
}

static void fetch_try(struct partition *p, struct partition_fetch *fetch)
{
    int64_t high_watermark = partition_fsm_high_watermark(p->fsm);
    int rv = partition_check_leading(p);
    fetch->aborts_from = partition_aborts_from(p);
    if (rv == ERR_NOT_LEADER && fetch->from_follower) {
        fetch_as_follower(p, fetch);
        return;
    }
    if (rv != 0 && !MUTANT(FETCH_FROM_FOLLOWER)) {
        fetch_finish(fetch, rv);
        return;
    }
    fetch->term = p->replica.term;
    /* After a stall, another leader may have been elected. So a quorum must confirm this one before it answers. The
     * same is true for an offset out of range, because this error makes consumers reset their position. */
    if (!fetch->confirmed && (!group_confirmed(p->replica.group) || fetch->position > high_watermark ||
                              fetch->position < partition_fsm_log_start(p->fsm)) &&
        !MUTANT(OUT_OF_RANGE_WITHOUT_BARRIER) && !MUTANT(FETCH_FROM_FOLLOWER)) {
        fetch_confirm(p, fetch);
        return;
    }
    if (fetch->position >= end_for(p, fetch) && fetch->position <= high_watermark) {
        fetch_finish(fetch, 0);
        return;
    }
    if (fetch->position < partition_fsm_log_start(p->fsm)) {
        partition_unread_missed(p, fetch->position, fetch->reader);
    }
    fetch_read(p, fetch);
}

void partition_fetch_run(struct shard *shard, struct shard_op *op)
{
    struct partition_fetch *fetch = container_of(op, struct partition_fetch, op);
    struct partition *p = partition_find(shard, fetch->group);
    fetch->confirmed = false;
    if (fetch->n == 0) {
        fetch->position = fetch->offset;
    }
    if (p == NULL || (p->settings.topic_deleted && !fetch->even_deleted)) {
        fetch->error = ERR_UNKNOWN_TOPIC;
        shard_op_complete(op);
        return;
    }
    partition_count_served(p, 0, 1);
    fetch_try(p, fetch);
}

void partition_end_readers(struct shard *shard)
{
    struct list *pos;
    while ((pos = list_pop_front(&shard_partitions(shard)->readers)) != NULL) {
        struct partition_fetch *fetch = list_entry(pos, struct partition_fetch, link);
        fetch->parked = false;
        fetch_finish(fetch, ERR_SHUTDOWN);
    }
}

void partition_fetch_give_up(struct partition_fetch *fetch)
{
    fetch->hurried = true;
    if (segment_cache_cancel(&fetch->waiter)) {
        fetch_finish(fetch, 0);
    } else if (fetch->parked) {
        fetch->parked = false;
        list_remove(&fetch->link);
        fetch_finish(fetch, 0);
    }
}
