/* The life of a shard's backup state, and the requests of the hub. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/shard/backup/backup_internal.h"
#include "proto/base/mutant.h"
#include "proto/native/merge.h"

#define MEMORY_SHARE 12               /* an object takes at most this part of a shard's memory for buffers, ... */
#define OBJECT_LEAST_BYTES (1u << 20) /* ... unless that is less than this */
#define COPY_PATIENCE_LEAST_MS                                                                                         \
    60000u                   /* a full copy is given up if no part is stored for so long, or five intervals            \
                              */
#define PROGRESS_INTERVALS 2 /* a backup makes progress if it has stored an object within so many */
#define ERROR_LOG_MS 60000   /* errors are logged at most this often */

static struct backup_shard *backup_of(const struct shard *shard)
{
    return shard->of_kind[REPLICA_BACKUP];
}

/* ---- answers ----------------------------------------------------------------------------------------------------- */

void backup_note_error(struct backup_shard *b, const char *format, ...)
{
    int64_t now_ms = shard_bucket_time_ms(b->shard);
    char quoted[ERRMSG_SIZE * 2];
    va_list args;

    va_start(args, format);
    vsnprintf(b->error, sizeof b->error, format, args);
    va_end(args);
    if (now_ms / ERROR_LOG_MS != b->error_ms / ERROR_LOG_MS) {
        log_event(b->shard->env->logger, LOG_WARN, "backup_upload_failed", "shard=%" PRIu32 " text=%s", b->shard->id,
                  log_quote(quoted, sizeof quoted, b->error));
    }
    b->error_ms = now_ms;
}

void backup_count_requests(const struct bucket *bucket, Cairn__Native__BackupNode *stats)
{
    const struct bucket_stats *counted = bucket == NULL ? NULL : bucket_stats(bucket);

    if (counted == NULL) {
        return;
    }
    for (size_t op = 0; op < BUCKET_OPS; op++) {
        *(op == BUCKET_PUT ? &stats->puts : &stats->other_requests) += counted->requests[op];
        stats->errors += counted->errors[op];
    }
    stats->bytes_written += counted->bytes_written;
    if (counted->warning_ms > stats->last_error_ms) {
        stats->last_error = (char *)(uintptr_t)counted->warning;
        stats->last_error_ms = counted->warning_ms;
    }
}

void backup_answer(struct backup_shard *b, Cairn__Backup__Answer *answer)
{
    Cairn__Native__BackupNode stats = CAIRN__NATIVE__BACKUP_NODE__INIT;
    struct backup_op *op = b->op;

    if (op == NULL) {
        return;
    }
    b->op = NULL;
    env_timer_stop(b->shard->env, &b->op_timer);
    if (answer != NULL &&
        (op->ask->step == CAIRN__BACKUP__STEP__STEP_PREPARE || op->ask->step == CAIRN__BACKUP__STEP__STEP_UPLOAD)) {
        stats.last_error = b->error;
        stats.last_error_ms = b->error_ms;
        backup_count_requests(b->bucket, &stats);
        full_copies_count(b, &stats);
        stats.bytes_waiting += packs_waiting_bytes(b);
        stats.bucket_full = env_now_ms(b->shard->env) < b->full_until_ms;
        answer->stats = &stats;
    }
    if (answer != NULL) {
        answer->shards = b->shard->set->count;
        answer->has_guarded_port = op->has_guarded_port;
        op->answer = message_pack(answer, &op->size);
        answer->stats = NULL;
    }
    shard_op_complete(&op->op);
}

void backup_answer_error(struct backup_shard *b, int error, const char *text)
{
    Cairn__Backup__Answer answer = CAIRN__BACKUP__ANSWER__INIT;

    answer.error = (uint32_t)error;
    answer.text = (char *)(uintptr_t)text;
    backup_answer(b, &answer);
}

static void answer_is_due(struct timer *timer)
{
    struct backup_shard *b = container_of(timer, struct backup_shard, op_timer);

    if (b->op->ask->step == CAIRN__BACKUP__STEP__STEP_UPLOAD) {
        packs_answer(b);
    } else {
        rounds_answer(b);
    }
}

/* ---- uploads ----------------------------------------------------------------------------------------------------- */

static void step(struct timer *timer)
{
    struct backup_shard *b = container_of(timer, struct backup_shard, wake);

    packs_step(b);
    full_copies_step(b);
}

static void pause_ended(struct timer *timer)
{
    packs_step(container_of(timer, struct backup_shard, pace));
}

static void throttle_ended(struct timer *timer)
{
    full_copies_step(container_of(timer, struct backup_shard, copy_timer));
}

void backup_wake(struct backup_shard *b)
{
    if (!b->stopped) {
        env_timer_start(b->shard->env, &b->wake, 0);
    }
}

static void close_bucket(struct backup_shard *b)
{
    packs_free(b);
    full_copies_free(b);
    upload_discards_cancel(b);
    bucket_close(b->bucket);
    b->bucket = NULL;
    free(b->location);
    b->location = NULL;
    b->error[0] = '\0';
    b->error_ms = 0;
    b->full_until_ms = 0;
}

static int open_bucket(struct backup_shard *b, const Cairn__Backup__Location *location, char *errmsg)
{
    size_t size;
    uint8_t *packed = message_pack(location, &size);

    if (packed == NULL) {
        snprintf(errmsg, ERRMSG_SIZE, "%s", err_text(ERR_NOMEM));
        return ERR_NOMEM;
    }
    if (b->bucket != NULL && size == b->location_size && memcmp(packed, b->location, size) == 0) {
        free(packed);
        return 0;
    }
    close_bucket(b);
    b->location = packed;
    b->location_size = size;
    return shard_bucket_open(b->shard, location, (struct bucket_params){0}, &b->bucket, errmsg);
}

static uint64_t object_bytes(const struct shards *set, uint64_t wanted)
{
    uint64_t share = set->memory_pressure_bytes / set->count / MEMORY_SHARE;

    share = share > OBJECT_LEAST_BYTES ? share : OBJECT_LEAST_BYTES;
    return set->memory_pressure_bytes != 0 && share < wanted ? share : wanted;
}

static int take_order(struct backup_shard *b, const Cairn__Backup__Ask *ask, char *errmsg)
{
    const Cairn__Backup__Order *order = ask->order;
    int rv;

    if (order == NULL || ask->attempt != b->rounds.attempt || b->rounds.step != CAIRN__BACKUP__STEP__STEP_RESUME) {
        snprintf(errmsg, ERRMSG_SIZE, "it has restarted, or another node has begun a restore point");
        return ERR_NOT_FOUND;
    }
    if (order->location == NULL || order->cluster.len != sizeof b->cluster.bytes || order->point == 0 ||
        order->object_bytes == 0 || order->object_bytes > OBJECT_SIZE_MAX / 2 || order->full_bytes_per_s == 0) {
        snprintf(errmsg, ERRMSG_SIZE, "%s", err_text(ERR_MALFORMED));
        return ERR_MALFORMED;
    }
    rv = open_bucket(b, order->location, errmsg);
    if (rv != 0) {
        return rv;
    }
    if (b->key.id.fingerprint != b->op->key.id.fingerprint) { /* a point adds only objects with its own key */
        full_copies_free(b);
    }
    b->key = b->op->key;
    memcpy(b->cluster.bytes, order->cluster.data, sizeof b->cluster.bytes);
    b->shard->segments_held_until_ms = env_now_ms(b->shard->env) + order->hold_segments_ms;
    b->object_bytes = object_bytes(b->shard->set, order->object_bytes);
    b->full_bytes_per_s = order->full_bytes_per_s / b->shard->set->count + 1;
    snprintf(errmsg, ERRMSG_SIZE, "%s", err_text(ERR_NOMEM));
    return packs_begin(b, ask->attempt, order);
}

static void upload_ask(struct backup_shard *b, const Cairn__Backup__Ask *ask)
{
    char errmsg[ERRMSG_SIZE];
    int rv = packs_are_of(b, ask->attempt) ? 0 : take_order(b, ask, errmsg);

    if (rv != 0) {
        backup_answer_error(b, rv, errmsg);
        return;
    }
    if (ask->stop) {
        packs_stop(b);
    }
    env_timer_start(b->shard->env, &b->op_timer, packs_are_done(b) ? 0 : BACKUP_POLL_MS);
    backup_wake(b);
}

/* ---- requests ---------------------------------------------------------------------------------------------------- */

void backup_op_run(struct shard *shard, struct shard_op *shard_op)
{
    struct backup_op *op = container_of(shard_op, struct backup_op, op);
    struct backup_shard *b = backup_of(shard);

    backup_answer_error(b, ERR_CANCELLED, "another question has replaced this one");
    op->answer = NULL;
    b->op = op;
    if (b->stopped) {
        backup_answer(b, NULL);
    } else if (op->ask->step == CAIRN__BACKUP__STEP__STEP_UPLOAD) {
        upload_ask(b, op->ask);
    } else {
        rounds_ask(b, op->ask);
    }
}

/* I10: a nearly full log keeps the least that a backup can go on with, and only while the bucket takes objects. */
static enum group_keep what_to_keep(const struct backup_shard *b)
{
    if (b->interval_ms == 0) {
        return GROUP_KEEP_NOTHING;
    }
    if (b->shard->log_space == LOG_SPACE_ENOUGH) {
        return GROUP_KEEP_RECENT;
    }
    bool makes_progress =
        b->stored_ms != 0 && env_now_ms(b->shard->env) - b->stored_ms <= PROGRESS_INTERVALS * b->interval_ms;
    bool is_compacting = env_now_ms(b->shard->env) < b->shard->directory->compacting_until_ms;
    bool has_room = log_space_is_below(b->shard, is_compacting ? 100 - WAL_LEVEL_MARGIN : WAL_LEVEL_HIGH);
    if (has_room && (makes_progress || MUTANT(LOW_SPACE_AWAITS_BUCKET)) && !MUTANT(LOW_SPACE_STOPS_BACKUP)) {
        return GROUP_KEEP_UNEXPORTED;
    }
    return GROUP_KEEP_NOTHING;
}

static void update_keep(struct backup_shard *b)
{
    b->keep = what_to_keep(b);
    group_host_keep(b->shard->host, b->interval_ms * BACKUP_KEEP_INTERVALS, b->keep);
}

void backup_tick_run(struct shard *shard, struct shard_op *op)
{
    const struct backup_tick *tick = container_of(op, struct backup_tick, op);
    uint64_t keep_ms = tick->interval_ms * BACKUP_KEEP_INTERVALS;
    struct backup_shard *b = backup_of(shard);

    if (!b->stopped) {
        if (keep_ms == 0) {
            close_bucket(b);
        }
        if (tick->is_encrypted && b->key.id.fingerprint == 0) { /* they would go on in plaintext until the next order */
            full_copies_free(b);
        }
        full_copies_tick(b, keep_ms > COPY_PATIENCE_LEAST_MS ? keep_ms : COPY_PATIENCE_LEAST_MS);
        b->interval_ms = tick->interval_ms;
        update_keep(b);
    }
    shard_op_complete(op);
}

/* ---- life -------------------------------------------------------------------------------------------------------- */

static int backup_new(struct shard *shard)
{
    struct backup_shard *b = calloc(1, sizeof *b);

    if (b == NULL) {
        return ERR_NOMEM;
    }
    b->shard = shard;
    timer_init(&b->op_timer, answer_is_due);
    timer_init(&b->wake, step);
    timer_init(&b->pace, pause_ended);
    timer_init(&b->copy_timer, throttle_ended);
    list_init(&b->uploads);
    list_init(&b->discards);
    rounds_init(b);
    shard->of_kind[REPLICA_BACKUP] = b;
    return 0;
}

/* A fast producer can fill the rest of the log before the next tick (I10). */
static void backup_turn(struct shard *shard)
{
    struct backup_shard *b = backup_of(shard);

    if (!b->stopped && b->keep != what_to_keep(b)) {
        update_keep(b);
    }
}

static void backup_stop(struct shard *shard, bool crashed)
{
    struct backup_shard *b = backup_of(shard);

    b->stopped = true;
    if (crashed) {
        b->op = NULL;
    }
    backup_answer(b, NULL);
    close_bucket(b);
    env_timer_stop(shard->env, &b->op_timer);
    env_timer_stop(shard->env, &b->wake);
    env_timer_stop(shard->env, &b->pace);
    env_timer_stop(shard->env, &b->copy_timer);
    env_timer_stop(shard->env, &b->rounds.pause_timer);
}

static void backup_when_idle(struct shard *shard, void (*idle)(void *data), void *data)
{
    struct backup_shard *b = backup_of(shard);

    if (b->hashing == 0) {
        idle(data);
        return;
    }
    b->idle = idle;
    b->idle_data = data;
}

static void backup_free(struct shard *shard)
{
    struct backup_shard *b = backup_of(shard);

    if (b != NULL) {
        uploads_free(b);
        rounds_free(b);
        free(b);
    }
}

const struct replica_kind backup_kind = {
    .id = REPLICA_BACKUP,
    .shard_new = backup_new,
    .shard_turn = backup_turn,
    .shard_stop = backup_stop,
    .shard_when_idle = backup_when_idle,
    .shard_free = backup_free,
};
