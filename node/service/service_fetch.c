/* Fetch from many partitions, with one operation for each shard (node/shard/partition/fetch_set.h). The first operation
 * that ends has found enough or has met an error, so the others are cancelled. */
#include "node/service/service_fetch.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/metadata/offsets_topic.h"
#include "node/fsm/metadata/queue_rules.h"
#include "node/service/service_answer.h"
#include "node/service/service_audit.h"
#include "node/service/service_fetch_limits.h"
#include "node/service/service_fetch_offsets.h"
#include "node/service/service_internal.h"
#include "node/service/service_read_replica.h"
#include "proto/base/block.h"
#include "proto/record/record_filter.h"

#define MANY_PARTS 32               /* with more, they take turns at the disk, ... */
#define DISK_SHARE_BYTES (1u << 20) /* ... and read this much each */

struct service_fetch *service_fetch_new(uint32_t parts)
{
    struct service_fetch *f = calloc(1, sizeof *f);
    if (f == NULL) {
        return NULL;
    }
    f->parts = calloc(MAX(parts, 1), sizeof *f->parts);
    if (f->parts == NULL) {
        free(f);
        return NULL;
    }
    f->n = parts;
    list_init(&f->link);
    return f;
}

void service_fetch_set_rack(struct service_fetch *f, const char *rack, size_t size)
{
    if (size > 0 && size < sizeof f->rack && memchr(rack, '\0', size) == NULL) {
        memcpy(f->rack, rack, size);
        f->rack[size] = '\0';
    }
}

void service_fetch_drop_records(struct service_fetch *f)
{
    for (uint32_t i = 0; i < f->n; i++) {
        fetch_cursor_release(&f->parts[i].cursor);
    }
}

void service_fetch_free(struct service_fetch *f)
{
    if (f->service != NULL) {
        env_timer_stop(f->service->env, &f->timer); /* it can still run only if the node is abandoned */
    }
    service_fetch_drop_records(f);
    for (uint32_t i = 0; f->coordinators != 0 && i < f->n; i++) {
        service_offsets_fetch_free(f->parts[i].offsets);
    }
    if (f->session == NULL) {
        free(f->shards);
    }
    free(f->parts);
    free(f);
}

/* ---- the answer -------------------------------------------------------------------------------------------------- */

/* A client that has exceeded its quota gets no records. */
static void trim(struct service_fetch *f)
{
    uint64_t bytes = 0;

    if (service_quota_owed_ms(f->service, f->ctx, QUOTA_FETCH) > 0) {
        service_fetch_drop_records(f);
    } else {
        bytes = service_fetch_apply_limits(f);
    }
    for (uint32_t i = 0; i < f->n; i++) {
        if (fetch_cursor_bytes(&f->parts[i].cursor) > 0) {
            service_audit_fetch(f->service, f->ctx, metadata_fsm_topic(service_metadata(f->service), &f->parts[i].topic_id));
        }
    }
    service_quota_use(f->service, f->ctx, QUOTA_FETCH, bytes);
    meter_rack_bytes(f->service, METER_FETCH, f->rack, strlen(f->rack), bytes);
}

/* The Java consumer repeats a fetch from a deleted topic without a pause. So a response is delayed if it has nothing to
 * tell but that. Other errors are reported at once, unless the client keeps repeating them. */
static uint32_t error_pause_ms(const struct service_fetch *f)
{
    for (uint32_t i = 0; i < f->n; i++) {
        const struct fetch_cursor *c = &f->parts[i].cursor;
        bool unknown = c->error == ERR_UNKNOWN_TOPIC && f->parts[i].topic_unknown;
        if (fetch_cursor_bytes(c) > 0 || (c->error != 0 && !unknown && !f->repeats_errors)) {
            return 0;
        }
    }
    return MIN(f->max_wait_ms, FETCH_ERROR_PAUSE_MS);
}

/* Readers that are far behind yield to producers (node/shard/partition/replay.h). New records never wait for that. */
static uint32_t pause_ms(const struct service_fetch *f)
{
    uint32_t ms = f->urgent ? 0 : f->max_wait_ms;
    bool found = false;

    for (uint32_t i = 0; i < f->n && ms > 0; i++) {
        const struct fetch_cursor *c = &f->parts[i].cursor;
        if (c->error != 0 || f->repeats_errors) {
            return error_pause_ms(f);
        }
        if (c->read != NULL) {
            found = true;
            ms = MIN(ms, c->read->pause_ms);
        }
    }
    return found ? ms : 0;
}

static void answer(struct service_fetch *f)
{
    uint32_t ms = pause_ms(f);

    env_timer_stop(f->service->env, &f->timer);
    if (ms > 0) {
        env_timer_start(f->service->env, &f->timer, ms);
        return;
    }
    trim(f);
    f->done(f);
}

static bool is_retry_topic(const struct service *s, const struct uuid *id)
{
    const struct metadata_topic *t = metadata_fsm_topic(service_metadata(s), id);
    const char *suffix = t == NULL ? NULL : strrchr(t->name, '.');

    return suffix != NULL && strcmp(suffix, QUEUE_RETRY_SUFFIX) == 0 &&
           queue_usable_topic(service_metadata(s), t->name) != NULL;
}

/* An error below the log start of GROUP.retry would make a consumer with auto.offset.reset=latest skip the retries that
 * remain. It gets an empty batch for the deleted offsets instead, as after compaction, and continues after it. */
static int skip_deleted(struct fetch_cursor *c)
{
    int64_t end = c->offset + MIN(c->where.log_start - c->offset, INT32_MAX - 1);
    struct partition_fetch *op = calloc(1, sizeof *op);
    struct entry **entries = calloc(1, sizeof(struct entry *));
    struct buf *buf = entries == NULL || op == NULL ? NULL : record_filter_gap(c->offset, end);
    struct entry *entry = buf == NULL ? NULL : entry_new(ENTRY_BATCH, buf, buf->data, RECORD_BATCH_HEADER_SIZE);

    if (buf != NULL) {
        buf_release(buf);
    }
    if (entry == NULL) {
        free(entries);
        free(op);
        return ERR_NOMEM;
    }
    c->read = op;
    entries[0] = entry;
    op->offset = c->offset;
    op->entries = entries;
    op->n = 1;
    op->bytes = entry->length;
    op->position = end;
    return 0;
}

/* A partition has answered with an error. */
static void complete_error(const struct service_fetch *f, struct service_fetch_part *part)
{
    struct fetch_cursor *c = &part->cursor;

    if (c->error == ERR_OFFSET_OUT_OF_RANGE && c->offset < c->where.log_start &&
        is_retry_topic(f->service, &part->topic_id)) {
        c->error = skip_deleted(c);
    }
    if (c->error == ERR_UNKNOWN_TOPIC && read_replica_is_local(f->service, f->rack)) {
        c->error = ERR_NOT_LEADER; /* the client may have read from a replica that has moved away */
    }
    if (c->error != 0) {
        service_complete_where(f->service, c->group, &c->where);
    }
}

/* ---- waiting ----------------------------------------------------------------------------------------------------- */

static void release_one(struct service_fetch *f)
{
    if (--f->pending > 0) {
        return;
    }
    if (f->collect != NULL) {
        f->collect(f);
    }
    for (uint32_t i = 0; i < f->n; i++) {
        if (f->parts[i].cursor.error != 0 && f->parts[i].cursor.visited) {
            complete_error(f, &f->parts[i]);
        } else if (f->parts[i].cursor.read_node != 0) {
            read_replica_redirected(f->service, f->ctx, &f->parts[i].cursor);
        }
    }
    answer(f);
}

void service_fetch_end_wait(struct service_fetch *f)
{
    if (f->cancelling || f->pending == 0) {
        return;
    }
    f->cancelling = true;
    f->pending++; /* the operations may end inside the calls */
    for (uint32_t i = 0; f->shards != NULL && i < service_shards(f->service); i++) {
        if (f->shards[i].under_way) {
            f->pending++;
            service_submit_to(f->service, i, &f->shards[i].set.cancel);
        }
    }
    for (uint32_t i = 0; f->coordinators != 0 && i < f->n; i++) {
        if (f->parts[i].offsets != NULL && !f->parts[i].cursor.visited) {
            f->pending++;
            service_offsets_fetch_cancel(&f->parts[i], release_one);
        }
    }
    release_one(f);
}

void service_fetch_cancel(struct service_fetch *f)
{
    service_lock_routing(f->service);
    f->urgent = true;
    if (f->pending > 0) {
        service_fetch_end_wait(f);
    } else if (timer_active(&f->timer)) {
        answer(f);
    }
}

static void timed_out(struct timer *timer)
{
    struct service_fetch *f = container_of(timer, struct service_fetch, timer);

    service_lock_routing(f->service);
    f->urgent = true;
    (f->pending > 0 ? service_fetch_end_wait : answer)(f);
}

static void operation_done(struct service_fetch *f)
{
    service_fetch_end_wait(f);
    release_one(f);
}

static void shard_done(struct shard_op *op)
{
    struct service_fetch_shard *shard = container_of(op, struct service_fetch_shard, set.op);

    shard->under_way = false;
    operation_done(shard->request);
}

static void shard_cancelled(struct shard_op *op)
{
    release_one(container_of(op, struct service_fetch_shard, set.cancel)->request);
}

/* ---- the request ------------------------------------------------------------------------------------------------- */

void service_fetch_begin(struct service *s, const struct service_context *ctx, struct service_fetch *f, uint32_t parts)
{
    struct fetch_limits *limits = &f->limits;
    uint32_t allowed = (uint32_t)cluster_config_number(service_metadata(s), CLUSTER_CONFIG_FETCH_BYTES);
    uint32_t asked = ctx->bytes_max == 0 ? SERVICE_FETCH_MAX_BYTES : MIN(ctx->bytes_max, SERVICE_FETCH_MAX_BYTES);

    service_enter(ctx);
    f->service = s;
    f->ctx = ctx;
    f->max_wait_ms = MIN(f->max_wait_ms, SERVICE_TIMEOUT_MAX_MS);
    f->cancelling = f->max_wait_ms == 0;
    f->pending = 1;
    timer_init(&f->timer, timed_out);
    limits->max_bytes = service_quota_limit(s, ctx, QUOTA_FETCH, MIN(asked, allowed));
    limits->min_bytes = MAX(MIN(f->min_bytes, limits->max_bytes), 1);
    limits->share_bytes = MAX(limits->max_bytes / MAX(parts, 1), SERVICE_FETCH_SHARE_MIN_BYTES);
    limits->reader = (uint32_t)service_hash_client(ctx->address);
    limits->stable = f->stable;
    limits->drop_aborted = f->drop_aborted;
    if (parts > MANY_PARTS && limits->max_bytes >= DISK_SHARE_BYTES) {
        limits->disk_bytes = limits->max_bytes / 2 / service_shards(s);
        limits->disk_share_bytes = DISK_SHARE_BYTES;
    }
}

bool service_fetch_same_topic(const struct service_fetch_part *a, const struct service_fetch_part *b)
{
    if (a->topic == NULL) {
        return memcmp(&a->topic_id, &b->topic_id, sizeof a->topic_id) == 0;
    }
    return a->topic_size == b->topic_size && memcmp(a->topic, b->topic, a->topic_size) == 0;
}

/* A name is authorized before it is looked up, so that a refusal does not show whether the topic exists. */
static void find_topic(const struct service_fetch *f, const struct service_fetch_part *part,
                       struct service_fetch_topic *out)
{
    const struct metadata_fsm *m = service_metadata(f->service);
    char name[ACL_NAME_MAX + 2]; /* a longer name is cut, and then equals no rule's name */
    size_t size = MIN(part->topic_size, sizeof name - 1);

    out->part = part;
    if (part->topic == NULL) {
        out->topic = metadata_readable_topic(m, &part->topic_id);
        out->error = out->topic == NULL ? 0 : service_authorize(f->service, f->ctx, ACL_TOPIC, out->topic->name);
        return;
    }
    for (size_t i = 0; i < size; i++) {
        name[i] = part->topic[i] == '\0' ? '\1' : part->topic[i];
    }
    name[size] = '\0';
    out->error = service_authorize(f->service, f->ctx, ACL_TOPIC, name);
    out->topic = metadata_readable_topic_named(m, name);
}

int service_fetch_resolve(const struct service_fetch *f, struct service_fetch_part *part,
                          struct service_fetch_topic *last, uint64_t *group)
{
    if (last->part == NULL || !service_fetch_same_topic(part, last->part)) {
        find_topic(f, part, last);
    }
    part->topic_unknown = last->topic == NULL;
    if (last->error != 0 || f->refusal != 0) {
        return last->error != 0 ? last->error : f->refusal;
    }
    if (last->topic == NULL || part->partition >= last->topic->n_partitions) {
        return ERR_UNKNOWN_TOPIC;
    }
    part->topic_id = last->topic->id;
    *group = last->topic->partitions[part->partition].group;
    if (!metadata_is_coordinator(*group)) {
        read_replica_choose(f->service, f->ctx, f->any_replica ? NULL : f->rack,
                            &last->topic->partitions[part->partition], &part->cursor);
    }
    return part->cursor.offset < 0 ? ERR_OFFSET_OUT_OF_RANGE : 0;
}

void service_fetch_shards_init(const struct service *s, struct service_fetch_shard *shards, bool keep)
{
    for (uint32_t i = 0; i < service_shards(s); i++) {
        fetch_set_init(&shards[i].set, shard_done, shard_cancelled);
        shards[i].set.keep = keep;
        shards[i].index = i;
    }
}

void service_fetch_shard_add(struct service_fetch_shard *shard, struct fetch_cursor *cursor)
{
    cursor->next = NULL;
    if (shard->last == NULL) {
        shard->set.changed = cursor;
    } else {
        shard->last->next = cursor;
    }
    shard->last = cursor;
}

void service_fetch_submit(struct service_fetch *f)
{
    struct service *s = f->service;

    for (uint32_t i = 0; f->shards != NULL && i < service_shards(s); i++) {
        struct service_fetch_shard *shard = &f->shards[i];
        if (shard->parts == 0 && shard->last == NULL) {
            continue;
        }
        shard->request = f;
        shard->last = NULL;
        shard->under_way = true;
        shard->set.limits = &f->limits;
        shard->set.wait = !f->cancelling; /* once there is something to answer, the other shards need not wait */
        f->pending++;
        service_submit_to(s, i, &shard->set.op);
    }
    if (!f->cancelling) {
        env_timer_start(s->env, &f->timer, f->max_wait_ms);
    }
    release_one(f);
}

/* Returns the part's error. */
static int begin_part(struct service_fetch *f, struct service_fetch_part *part, struct service_fetch_topic *last)
{
    int rv = service_fetch_resolve(f, part, last, &part->cursor.group);

    if (rv != 0) {
        return rv;
    }
    if (f->shards == NULL) {
        return ERR_NOMEM;
    }
    if (metadata_is_coordinator(part->cursor.group)) {
        f->pending++;
        rv = service_offsets_fetch_submit(f, part, operation_done);
        f->pending -= rv != 0;
        return rv;
    }
    service_fetch_shard_add(&f->shards[service_shard_of(f->service, part->cursor.group)], &part->cursor);
    return 0;
}

void service_fetch(struct service *s, const struct service_context *ctx, struct service_fetch *f)
{
    struct service_fetch_topic last = {0};

    service_fetch_begin(s, ctx, f, f->n);
    f->shards = calloc(service_shards(s), sizeof *f->shards);
    if (f->shards != NULL) {
        service_fetch_shards_init(s, f->shards, false);
    }
    /* Each fetch begins with another partition, so that none is left out for long if there is not enough for all. */
    f->first = f->n == 0 ? 0 : (uint32_t)((f->n > MANY_PARTS ? env_random(s->env) : s->fetch_rotor++) % f->n);
    for (uint32_t i = f->first; i < f->first + f->n; i++) {
        struct service_fetch_part *part = &f->parts[i < f->n ? i : i - f->n];
        int rv = begin_part(f, part, &last);
        if (rv != 0) {
            part->cursor.error = rv;
            service_fetch_end_wait(f);
        }
    }
    service_fetch_submit(f);
}

void service_answer_release(struct service_answer *a)
{
    if (a->fetch != NULL) {
        service_fetch_free(a->fetch);
    }
    buf_release(a->head);
    if (a->iov != a->iov_inline) {
        free(a->iov);
    }
    block_free(a, sizeof *a);
}
