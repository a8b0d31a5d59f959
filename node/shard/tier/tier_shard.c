/* What the tiered partitions of a shard share: the bucket, the memory for uploads, and the timer for their checks. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/shard/partition/partition_tiered.h"
#include "node/shard/shard_bucket.h"
#include "node/shard/tier/tier_internal.h"
#include "proto/base/mutant.h"

#define TICK_MS 250
#define CHECKS_PER_TICK 256
#define UPLOADS_MAX 8
#define UPLOAD_ATTEMPTS 2 /* then the error is reported, and the upload starts again */
#define MEMORY_SHARE 2    /* uploads take at most this part of what a shard has for buffers, within these bounds: */
#define MEMORY_LEAST_BYTES (4 << 20)
#define MEMORY_MOST_BYTES (INT64_C(4) * TIER_SEGMENT_MAX_BYTES)
#define SEGMENTS_LEAST 2 /* that fit into that memory */
#define ERROR_LOG_MS 60000

/* ---- the bucket -------------------------------------------------------------------------------------------------- */

static void close_bucket(struct tier_shard *s)
{
    list_for_each (pos, &s->replicas) {
        tier_uploads_drop(list_entry(pos, struct tiered, link));
    }
    bucket_close(s->bucket);
    s->bucket = NULL;
    s->error[0] = '\0';
}

/* NULL: there is no bucket, or it cannot be opened. */
static struct bucket *open_bucket(struct tier_shard *s, struct bucket_params params)
{
    Cairn__Backup__Location location = CAIRN__BACKUP__LOCATION__INIT;
    struct bucket *bucket = NULL;
    char errmsg[ERRMSG_SIZE];

    location.url = s->address.url;
    location.endpoint = s->address.endpoint;
    location.region = s->address.region;
    location.storage_class = s->address.storage_class;
    location.sse = s->address.sse;
    location.kms_key_id = s->address.kms_key_id;
    if (!s->stopped && location.url[0] != '\0' &&
        shard_bucket_open(s->shard, &location, params, &bucket, errmsg) != 0) {
        tier_note_error(s, errmsg);
    }
    return bucket;
}

static int open_origins(struct shard *shard, struct tier_locate *locate)
{
    struct segment_cache *cache = shard_segment_cache(shard);
    struct segment_origins origins = {.n_borrowers = locate->n_borrowers};
    char errmsg[ERRMSG_SIZE];
    int rv = 0;

    origins.borrowers = malloc(locate->n_borrowers * sizeof *origins.borrowers);
    if (origins.borrowers == NULL) {
        return ERR_NOMEM;
    }
    memcpy(origins.borrowers, locate->borrowers, locate->n_borrowers * sizeof *origins.borrowers);
    for (size_t i = 0; i < locate->n_origins; i++) {
        Cairn__Backup__Location location = shard_origin_location(&locate->origins[i]);
        origins.clusters[i] = locate->origins[i].cluster;
        /* The restore reports an origin whose URL is not valid. */
        if (shard_bucket_open(shard, &location, segment_cache_bucket_params(cache), &origins.buckets[i], errmsg) ==
            ERR_NOMEM) {
            rv = ERR_NOMEM;
        }
    }
    segment_cache_borrow(cache, &origins);
    return rv;
}

static bool is_same_address(const struct tier_address *a, const struct tier_address *b)
{
    return strcmp(a->url, b->url) == 0 && strcmp(a->endpoint, b->endpoint) == 0 && strcmp(a->region, b->region) == 0 &&
           strcmp(a->storage_class, b->storage_class) == 0 && strcmp(a->sse, b->sse) == 0 &&
           strcmp(a->kms_key_id, b->kms_key_id) == 0 && uuid_equal(&a->cluster, &b->cluster) &&
           a->key.fingerprint == b->key.fingerprint && strcmp(a->key.name, b->key.name) == 0 &&
           a->is_confirmed == b->is_confirmed;
}

void tier_locate_run(struct shard *shard, struct shard_op *op)
{
    struct tier_locate *locate = container_of(op, struct tier_locate, op);
    struct tier_shard *s = tier_shard_of(shard);
    struct segment_cache *cache = shard_segment_cache(shard);

    if (!is_same_address(&s->address, &locate->address) || s->keyring.revision != locate->keyring.revision) {
        close_bucket(s);
    }
    s->address = locate->address;
    s->keyring = locate->keyring;
    s->bucket_id = tier_bucket_id(s->address.url, s->address.key.fingerprint);
    segment_cache_use_keys(cache, &s->keyring);
    /* Readers have their own requests, so that uploads do not delay them. */
    segment_cache_use(cache, open_bucket(s, segment_cache_bucket_params(cache)), &s->address.cluster);
    if (locate->n_borrowers > 0 && !s->stopped && open_origins(shard, locate) != 0) {
        locate->error = ERR_NOMEM;
    }
    shard_op_complete(op);
}

bool tier_has_bucket(const struct tiered *t)
{
    struct tier_shard *s = t->shard;
    char errmsg[ERRMSG_SIZE];

    if (!s->address.is_confirmed) {
        return false;
    }
    if (keyring_find(&s->keyring, &s->address.key, &s->key, errmsg) != 0) {
        s->key = (struct bucket_key){0};
        tier_note_error(s, errmsg);
        if (!MUTANT(KEYLESS_NODE_UPLOADS_SEGMENTS)) {
            return false;
        }
    }
    if (s->bucket_id != t->partition->settings.tier.bucket_id) {
        return false;
    }
    if (s->bucket == NULL) {
        s->bucket = open_bucket(s, (struct bucket_params){.concurrency = UPLOADS_MAX, .attempts = UPLOAD_ATTEMPTS});
    }
    return s->bucket != NULL;
}

bool tier_lacks_key(const struct partition *p, char *errmsg)
{
    const struct tier_shard *s = tier_shard_of(p->replica.shard);
    const struct tier_state *state = partition_fsm_tier(p->fsm);
    uint64_t checked = 0;

    for (size_t i = 0; i < state->n && s->address.is_confirmed; i++) {
        const struct key_id *key = &state->segments[i].key;
        if (key->fingerprint != checked && keyring_find(&s->keyring, key, NULL, errmsg) != 0) {
            return true;
        }
        checked = key->fingerprint;
    }
    return false;
}

const struct bucket_stats *tier_upload_stats(const struct shard *shard)
{
    const struct tier_shard *s = tier_shard_of(shard);

    return s->bucket == NULL ? NULL : bucket_stats(s->bucket);
}

void tier_note_error(struct tier_shard *s, const char *text)
{
    uint64_t now_ms = env_now_ms(s->shard->env);
    char quoted[ERRMSG_SIZE * 2];

    snprintf(s->error, sizeof s->error, "%s", text);
    if (s->error_logged_ms == 0 || now_ms - s->error_logged_ms >= ERROR_LOG_MS) {
        s->error_logged_ms = now_ms;
        log_event(s->shard->env->logger, LOG_WARN, "tier_upload_failed", "shard=%" PRIu32 " text=%s", s->shard->id,
                  log_quote(quoted, sizeof quoted, text));
    }
}

/* ---- taking turns ------------------------------------------------------------------------------------------------ */

static int64_t memory_bytes(const struct tier_shard *s)
{
    const struct shards *set = s->shard->set;
    int64_t share = (int64_t)(set->memory_pressure_bytes / set->count / MEMORY_SHARE);

    return share == 0 ? MEMORY_MOST_BYTES : MIN(MAX(share, MEMORY_LEAST_BYTES), MEMORY_MOST_BYTES);
}

int64_t tier_segment_bytes(const struct tiered *t)
{
    int64_t most = memory_bytes(t->shard) / SEGMENTS_LEAST;

    return MIN(t->partition->settings.tier.segment_bytes, most);
}

/* One upload reads at a time, because reads take buffers from the pool. */
static bool has_room_for(const struct tier_shard *s, const struct tiered *t)
{
    int64_t bytes = tier_segment_bytes(t) / 2; /* segments exceed their size by up to a batch */

    list_for_each (pos, &s->uploads) {
        const struct tier_upload *u = list_entry(pos, struct tier_upload, link);
        if (u->state == TIER_READING) {
            return false;
        }
        bytes += u->state == TIER_UPLOADED ? 0 : u->size_bytes;
    }
    return s->n_uploads < UPLOADS_MAX && bytes <= memory_bytes(s);
}

static void tier_turn(struct shard *shard)
{
    struct tier_shard *s = tier_shard_of(shard);

    while (!s->stopped && !list_empty(&s->queue) &&
           has_room_for(s, list_entry(s->queue.next, struct tiered, queue_link))) {
        tier_begin_upload(list_entry(list_pop_front(&s->queue), struct tiered, queue_link));
    }
}

/* Partitions that grow are also checked as they do. */
static void tick(struct timer *timer)
{
    struct tier_shard *s = container_of(timer, struct tier_shard, tick);

    for (size_t i = 0; i < MIN(s->shard->tiered_replicas, CHECKS_PER_TICK); i++) {
        struct tiered *t = list_entry(list_pop_front(&s->replicas), struct tiered, link);
        list_push_back(&s->replicas, &t->link);
        tier_check_soon(t);
    }
    if (s->shard->tiered_replicas > 0) {
        env_timer_start(s->shard->env, &s->tick, TICK_MS);
    }
}

void tier_add_replica(struct tier_shard *s, struct tiered *t)
{
    t->shard = s;
    list_push_back(&s->replicas, &t->link);
    s->shard->directory->tiered_replicas++;
    if (s->shard->tiered_replicas++ == 0 && !s->stopped) {
        env_timer_start(s->shard->env, &s->tick, TICK_MS);
    }
}

/* ---- life -------------------------------------------------------------------------------------------------------- */

static int tier_new(struct shard *shard)
{
    struct tier_shard *s = calloc(1, sizeof *s);

    if (s == NULL) {
        return ERR_NOMEM;
    }
    s->shard = shard;
    list_init(&s->replicas);
    list_init(&s->queue);
    list_init(&s->uploads);
    timer_init(&s->tick, tick);
    shard->of_kind[REPLICA_TIER] = s;
    return 0;
}

static void tier_stop(struct shard *shard, bool crashed)
{
    struct tier_shard *s = tier_shard_of(shard);

    s->stopped = true;
    close_bucket(s);
    env_timer_stop(shard->env, &s->tick);
}

static void tier_when_idle(struct shard *shard, void (*idle)(void *data), void *data)
{
    struct tier_shard *s = tier_shard_of(shard);

    if (s->building == 0) {
        idle(data);
        return;
    }
    s->idle = idle;
    s->idle_data = data;
}

static void tier_free(struct shard *shard)
{
    struct tier_shard *s = tier_shard_of(shard);

    if (s != NULL) {
        tier_uploads_free(s);
        free(s);
    }
}

const struct replica_kind tier_kind = {
    .id = REPLICA_TIER,
    .shard_new = tier_new,
    .shard_turn = tier_turn,
    .shard_stop = tier_stop,
    .shard_when_idle = tier_when_idle,
    .shard_free = tier_free,
};
