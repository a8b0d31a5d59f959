/* One segment on its way to the bucket. Once it is built it holds no buffers of the pool, so a slow bucket takes no
 * memory from producers (I10). */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/shard/shard_bucket.h"
#include "node/shard/tier/tier_internal.h"
#include "proto/base/mutant.h"

#define READ_BYTES (4u << 20)
#define SHORT_OF_MEMORY_BYTES (1 << 20) /* a segment ends at this size while the pool is short */
#define BLOCKS_LEAST 4                  /* of a small segment */
#define RETRY_FIRST_MS 500u
#define RETRY_MAX_MS 4000u

static void release_batches(struct tier_upload *u)
{
    for (size_t i = 0; i < u->n_batches; i++) {
        entry_release(u->batches[i]);
    }
    free((void *)u->batches);
    u->batches = NULL;
    u->n_batches = 0;
}

static void upload_free(struct tier_upload *u)
{
    list_remove(&u->link);
    u->shard->n_uploads--;
    release_batches(u);
    free(u->aborted);
    buf_release(u->object);
    free(u);
}

static void leave_owner(struct tier_upload *u)
{
    if (u->owner != NULL) {
        list_remove(&u->owner_link);
        u->owner = NULL;
    }
}

void tier_upload_drop(struct tier_upload *u)
{
    leave_owner(u);
    if (u->state == TIER_READING || u->state == TIER_BUILDING) {
        return; /* its callback frees it */
    }
    bucket_cancel(&u->request);
    env_timer_stop(u->shard->shard->env, &u->retry);
    upload_free(u);
}

void tier_uploads_drop(struct tiered *t)
{
    list_for_each_safe (pos, &t->uploads) {
        tier_upload_drop(list_entry(pos, struct tier_upload, owner_link));
    }
}

void tier_uploads_free(struct tier_shard *s)
{
    list_for_each_safe (pos, &s->uploads) {
        upload_free(list_entry(pos, struct tier_upload, link));
    }
}

/* The partition's later uploads would leave a gap. It tries again at its next check. */
static void give_up(struct tier_upload *u, int error)
{
    struct tiered *owner = u->owner;
    char text[ERRMSG_SIZE];

    if (owner != NULL && error != 0) {
        snprintf(text, sizeof text, "cannot make a segment from the log: %s", err_text(error));
        tier_note_error(u->shard, text);
    }
    leave_owner(u);
    upload_free(u);
    if (owner != NULL && error != 0) {
        tier_uploads_drop(owner);
    }
}

/* ---- sending ----------------------------------------------------------------------------------------------------- */

static const char *name_of(const struct tier_upload *u, char out[SEGMENT_NAME_SIZE])
{
    return segment_name_format(&u->shard->address.cluster, u->owner->partition->replica.id, &u->segment.ref.name, out);
}

static void send_later(struct tier_upload *u, const char *why)
{
    tier_note_error(u->shard, why);
    u->retry_ms = u->retry_ms == 0 ? RETRY_FIRST_MS : MIN(2 * u->retry_ms, RETRY_MAX_MS);
    env_timer_start(u->shard->shard->env, &u->retry, u->retry_ms);
}

static void uploaded(struct tier_upload *u)
{
    buf_release(u->object);
    u->object = NULL;
    u->state = TIER_UPLOADED;
    u->shard->error[0] = '\0';
    tier_check_soon(u->owner);
}

static void footer_read(struct bucket_request *request, int status)
{
    struct tier_upload *u = container_of(request, struct tier_upload, request);
    struct segment_footer *footer = NULL;

    if (status == 0) {
        status = segment_footer_read(&u->segment.ref, request->result->data, &footer);
        snprintf(request->errmsg, sizeof request->errmsg, "reading back %s: %s", request->name, err_text(status));
        buf_release(request->result);
        free(footer);
    }
    if (status != 0) {
        send_later(u, request->errmsg);
        return;
    }
    uploaded(u);
}

/* Records leave the disks on the strength of this object, so it must also be readable (I12). */
static void put_ended(struct bucket_request *request, int status)
{
    struct tier_upload *u = container_of(request, struct tier_upload, request);
    char name[SEGMENT_NAME_SIZE];

    if (status != 0 && MUTANT(TIER_FAILED_PUT_COUNTS)) {
        uploaded(u);
    } else if (status != 0) {
        send_later(u, request->errmsg);
    } else {
        bucket_get(u->shard->bucket, request, name_of(u, name), u->segment.ref.footer_offset,
                   u->segment.ref.footer_size, footer_read);
    }
}

/* Every attempt has the same name and bytes, so failures leave no more than one unused object. */
static void put(struct timer *timer)
{
    struct tier_upload *u = container_of(timer, struct tier_upload, retry);
    char name[SEGMENT_NAME_SIZE];

    if (env_now_ms(u->shard->shard->env) < u->shard->shard->segments_held_until_ms) {
        send_later(u, "the bucket was full, and the next restore point goes first");
        return;
    }
    bucket_put(u->shard->bucket, &u->request, name_of(u, name), u->object, u->object->data,
               segment_size(&u->segment.ref), put_ended);
}

/* ---- building ---------------------------------------------------------------------------------------------------- */

/* The worker has its own result, because the loop reads the segment's offsets meanwhile. */
static void build(struct env_work *work)
{
    struct tier_upload *u = container_of(work, struct tier_upload, work);

    u->error = segment_build(&u->input, &u->object, &u->built, &u->segment.summary);
}

static void built(struct env_work *work)
{
    struct tier_upload *u = container_of(work, struct tier_upload, work);
    struct tier_shard *s = u->shard;

    s->building--;
    release_batches(u);
    if (u->owner == NULL || u->error != 0) {
        give_up(u, u->error);
    } else {
        u->segment.ref = u->built;
        u->state = TIER_SENDING;
        put(&u->retry);
    }
    if (s->building == 0 && s->idle != NULL) {
        s->idle(s->idle_data);
    }
}

/* While the batches were read, the log start or the local start may have passed some of them. The partition has then
 * forgotten their aborted transactions, so the footer would call them committed. Nobody needs these batches any more.
 * Beginning again instead would store nothing as long as retention moves during every read. */
static void drop_passed_batches(struct tier_upload *u)
{
    int64_t aborts_from = partition_aborts_from(u->owner->partition);
    size_t n = 0;

    for (; n < u->n_batches; n++) {
        struct record_batch_header h;
        int rv = record_batch_peek(u->batches[n]->data, u->batches[n]->length, &h);
        assert(rv == 0); /* take_batch() has read it */
        int64_t end = record_batch_offset_next(&h);
        if (end > aborts_from || MUTANT(TIER_UPLOAD_OUTLIVES_ABORTS)) {
            break;
        }
        u->segment.ref.name.begin = end;
        u->size_bytes -= ENTRY_HEADER_SIZE + u->batches[n]->length;
        entry_release(u->batches[n]);
    }
    u->n_batches -= n;
    memmove((void *)u->batches, (void *)(u->batches + n), u->n_batches * sizeof(void *));
}

static int list_aborted(struct tier_upload *u)
{
    const struct segment_name *name = &u->segment.ref.name;
    struct aborted_transaction *found;
    uint32_t n;
    int rv = partition_fsm_aborted(u->owner->partition->fsm, name->begin, name->end, &found, &n);

    if (rv != 0 || n == 0 || MUTANT(TIER_FORGETS_ABORTED)) {
        free(found);
        return rv;
    }
    u->aborted = malloc(n * sizeof *u->aborted);
    for (uint32_t i = 0; u->aborted != NULL && i < n; i++) {
        u->aborted[i] = (struct segment_aborted){found[i].producer_id, found[i].first_offset, found[i].marker_offset};
    }
    free(found);
    u->input.aborted = u->aborted;
    u->input.n_aborted = n;
    return u->aborted == NULL ? ERR_NOMEM : 0;
}

static void start_building(struct tier_upload *u)
{
    struct env *env = u->shard->shard->env;

    drop_passed_batches(u);
    u->input = (struct segment_input){
        .id = env_random(env),
        .begin = u->segment.ref.name.begin,
        .batches = u->batches,
        .n_batches = u->n_batches,
        .block_bytes = (uint32_t)MIN(OBJECT_BLOCK_BYTES, u->size_bytes / BLOCKS_LEAST),
        .cipher = &u->cipher,
    };
    int rv = shard_draw_cipher(env, &u->key, &u->cipher);
    if (rv == 0) {
        rv = list_aborted(u);
    }
    if (cipher_is_on(&u->cipher)) {
        u->segment.key = u->key.id;
        u->segment.home = u->input.home = segment_home(&u->shard->address.cluster, u->owner->partition->replica.id);
    }
    if (rv != 0 || u->n_batches == 0) {
        give_up(u, rv);
        return;
    }
    u->state = TIER_BUILDING;
    u->work = (struct env_work){.run = build, .done = built};
    u->shard->building++;
    env_work(env, ENV_QUEUE_POOL, &u->work);
    tier_check_soon(u->owner); /* its next upload may begin */
}

/* ---- reading ----------------------------------------------------------------------------------------------------- */

static bool is_complete(const struct tier_upload *u)
{
    if (u->segment.ref.name.end >= u->limit || u->size_bytes >= tier_segment_bytes(u->owner)) {
        return true;
    }
    return u->size_bytes >= SHORT_OF_MEMORY_BYTES && buf_pool_is_short(u->shard->shard->set->pool);
}

/* A read begins with a part of the batch index, so the first batches may be before the segment. */
static int take_batch(struct tier_upload *u, struct entry *entry)
{
    struct segment_name *name = &u->segment.ref.name;
    struct record_batch_header h;
    int rv = record_batch_peek(entry->data, entry->length, &h);

    if (rv != 0) {
        return rv;
    }
    int64_t end = record_batch_offset_next(&h);
    if (end > u->limit || h.base_offset > name->end) { /* the second: a mirror has dropped all records meanwhile */
        u->limit = name->end;
        return 0;
    }
    u->segment.bytes_end += entry->length;
    if (end > name->end) {
        name->begin = MIN(name->begin, h.base_offset); /* DeleteRecords may have put the log start inside it */
        name->end = end;
        u->size_bytes += ENTRY_HEADER_SIZE + entry->length;
        u->batches[u->n_batches++] = entry_acquire(entry);
    }
    return 0;
}

static int take_entries(struct tier_upload *u)
{
    struct entry **batches = (struct entry **)realloc((void *)u->batches, (u->n_batches + u->read.n) * sizeof(void *));
    int rv = batches == NULL ? ERR_NOMEM : 0;

    u->batches = batches != NULL ? batches : u->batches;
    for (uint32_t i = 0; i < u->read.n; i++) {
        struct entry *entry = u->read.entries[i];
        if (rv == 0 && u->owner != NULL && entry->kind == ENTRY_BATCH && !is_complete(u)) {
            rv = take_batch(u, entry);
        }
        entry_release(entry);
    }
    free((void *)u->read.entries);
    return rv;
}

static void read_done(struct wal_read *read, int status);

/* True: the entries were in memory. */
static bool read_from(struct tier_upload *u, uint64_t index)
{
    int64_t missing_bytes = tier_segment_bytes(u->owner) - u->size_bytes;

    u->read = (struct wal_read){.first = index,
                                .n_max = WAL_READ_ENTRIES_MAX,
                                .bytes_max = (uint32_t)MIN(READ_BYTES, MAX(missing_bytes, BATCH_PART_BYTES)),
                                .done = read_done};
    return group_read(u->owner->partition->replica.group, &u->read);
}

static void read_done(struct wal_read *read, int status)
{
    struct tier_upload *u = container_of(read, struct tier_upload, read);

    if (status != 0 && u->owner != NULL) {
        int rv = partition_read_failed(u->owner->partition, read, status); /* has corrupt entries repaired */
        (void)rv;
    }
    while (status == 0) {
        status = take_entries(u);
        if (status != 0 || u->owner == NULL) {
            break;
        }
        if (is_complete(u)) {
            start_building(u);
            return;
        }
        if (!read_from(u, read->first + read->n)) {
            return;
        }
    }
    give_up(u, status == ERR_NOT_FOUND ? 0 : status); /* not found: retention was faster */
}

void tier_upload_start(struct tiered *t, int64_t begin, int64_t limit)
{
    const struct batch_part *part = batch_index_part(&t->partition->index, t->partition->fsm, begin);
    struct tier_upload *u = part == NULL ? NULL : calloc(1, sizeof *u);

    if (u == NULL) {
        return;
    }
    u->owner = t;
    u->shard = t->shard;
    const struct batch_extract *x = &t->partition->index.extract;
    u->limit = part->index >= ENTRY_EXTRACT_INDEX ? MIN(limit, begin < x->front.end ? x->front.end : x->end) : limit;
    u->key = t->shard->key;
    u->segment.ref.name = (struct segment_name){begin, begin, 0};
    u->segment.bytes_end = part->bytes_before;
    timer_init(&u->retry, put);
    list_push_back(&t->uploads, &u->owner_link);
    list_push_back(&t->shard->uploads, &u->link);
    t->shard->n_uploads++;
    if (read_from(u, part->index)) {
        read_done(&u->read, 0);
    }
}
