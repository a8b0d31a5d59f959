/* The second phase, on the metadata's leader: copies the segments of tiered partitions to this cluster's bucket. A
 * partition lists them once it has a leader, and the bucket shows which are there, so nothing else is remembered.
 *
 * The source deletes old segments first. So each pass takes only the oldest missing ones of each partition, twice as
 * many as the pass before. Objects go through this node, because they are verified, and because the two buckets may be
 * on different servers. */
#include <stdio.h>
#include <stdlib.h>

#include "node/fsm/metadata/cluster_config.h"
#include "node/service/backup/segment_inventory.h"
#include "node/service/restore/restore_internal.h"
#include "node/shard/backup/backup.h"

#define TRANSFERS 4 /* segments in memory at once; one while memory is short */
#define FIRST_QUOTA 8u
#define QUOTA_MAX (1u << 20)
#define RETRY_MS 1000u
#define LEADER_WAIT_MS 200u

struct transfer {
    struct restore_segments *owner;
    bool busy;
    size_t partition; /* in the job's groups */
    struct tier_segment segment;
    struct source_read read;
    struct bucket_request put;
    struct timer retry;
};

struct progress {
    bool done;
    uint64_t bytes; /* that this cluster's bucket has */
};

struct restore_segments {
    struct service *service;
    uint64_t job;
    enum {
        SEGMENTS_CHOOSING, /* the next partition */
        SEGMENTS_LISTING,  /* its inventory is being taken */
        SEGMENTS_COPYING,  /* transfers of its missing segments begin */
        SEGMENTS_DONE,
        SEGMENTS_FAILED
    } state;
    struct source source;
    struct bucket *bucket;
    struct progress *partitions; /* one for each of the job's groups */
    size_t next_partition;
    uint32_t quota;                     /* of each partition in this pass */
    bool has_copied;                    /* in this pass */
    struct segment_inventory inventory; /* of the partition before @next_partition */
    size_t next_segment;
    uint32_t quota_left;
    struct transfer transfers[TRANSFERS];
    uint32_t n_busy;
    uint64_t bytes;
    struct timer timer;
    char problem[RESTORE_TEXT_SIZE];
};

static void wake(struct restore_segments *r, uint64_t delay_ms)
{
    env_timer_start(r->service->env, &r->timer, delay_ms);
}

static void note_problem(struct restore_segments *r, const char *text)
{
    if (r->state != SEGMENTS_FAILED) {
        (void)snprintf(r->problem, sizeof r->problem, "%s", text);
    }
}

static void give_up(struct restore_segments *r, const char *text)
{
    note_problem(r, text);
    r->state = SEGMENTS_FAILED;
}

/* NULL: it has ended, and the next tick stops this work. */
static const struct restore_job *job_of(const struct restore_segments *r)
{
    const struct restore_job *job = metadata_fsm_restore_job(service_metadata(r->service));

    return job != NULL && job->id == r->job ? job : NULL;
}

static void set_bytes(struct restore_segments *r, size_t partition, uint64_t bytes)
{
    r->bytes += bytes - r->partitions[partition].bytes;
    r->partitions[partition].bytes = bytes;
}

/* ---- one segment ---- */

static void on_stored(struct bucket_request *request, int status)
{
    struct transfer *t = container_of(request, struct transfer, put);
    struct restore_segments *r = t->owner;

    note_problem(r, status != 0 ? request->errmsg : "");
    if (status != 0) {
        env_timer_start(r->service->env, &t->retry, RETRY_MS);
        return;
    }
    source_cancel(&t->read);
    t->busy = false;
    r->n_busy--;
    set_bytes(r, t->partition, r->partitions[t->partition].bytes + (uint64_t)t->segment.summary.bytes);
    wake(r, 0);
}

static void store(struct timer *timer)
{
    struct transfer *t = container_of(timer, struct transfer, retry);
    const struct restore_job *job = job_of(t->owner);
    char name[SEGMENT_NAME_SIZE];

    if (job != NULL) {
        segment_name_format(cluster_uuid(t->owner->service->cluster), job->groups[t->partition], &t->segment.ref.name,
                            name);
        bucket_put(t->owner->bucket, &t->put, name, t->read.bytes, t->read.bytes->data, segment_size(&t->segment.ref),
                   on_stored);
    }
}

static void on_read(struct source_read *read, int status)
{
    struct transfer *t = container_of(read, struct transfer, read);

    if (status != 0) {
        give_up(t->owner, read->req.errmsg);
    } else {
        store(&t->retry);
    }
}

/* False: as many as possible are under way. */
static bool begin_transfer(struct restore_segments *r, const struct restore_job *job,
                           const struct tier_segment *segment)
{
    struct transfer *t = r->transfers;

    if (r->n_busy == TRANSFERS ||
        (r->n_busy > 0 && buf_pool_is_short(shards_pool(cluster_shards(r->service->cluster))))) {
        return false;
    }
    while (t->busy) {
        t++;
    }
    r->n_busy++;
    t->busy = true;
    t->partition = r->next_partition - 1;
    t->segment = *segment;
    t->read.done = on_read;
    source_read_segment(&r->source, &t->read, job->source_groups[t->partition], &segment->ref,
                        segment_size(&segment->ref));
    return true;
}

/* ---- passes ---- */

static void on_inventory(struct segment_inventory *inventory, int status)
{
    struct restore_segments *r = container_of(inventory, struct restore_segments, inventory);
    uint64_t bytes = 0;
    size_t n_there = 0;

    if (r->state == SEGMENTS_FAILED) {
        return;
    }
    if (status != ERR_NOT_LEADER) {
        note_problem(r, status != 0 ? inventory->request.errmsg : "");
    }
    r->state = status == 0 ? SEGMENTS_COPYING : SEGMENTS_CHOOSING;
    wake(r, 0);
    if (status != 0) {
        return;
    }
    for (size_t i = 0; i < inventory->n_segments; i++) {
        if (segment_inventory_has_object(inventory, &inventory->segments[i].ref)) {
            bytes += (uint64_t)inventory->segments[i].summary.bytes;
            n_there++;
        }
    }
    set_bytes(r, r->next_partition - 1, bytes);
    r->partitions[r->next_partition - 1].done = n_there == inventory->n_segments;
    r->next_segment = 0;
    r->quota_left = r->quota;
}

/* False: it waits for a transfer to end. */
static bool copy_missing(struct restore_segments *r, const struct restore_job *job)
{
    for (; r->next_segment < r->inventory.n_segments && r->quota_left > 0; r->next_segment++) {
        const struct tier_segment *segment = &r->inventory.segments[r->next_segment];
        if (segment_inventory_has_object(&r->inventory, &segment->ref)) {
            continue;
        }
        if (!begin_transfer(r, job, segment)) {
            return false;
        }
        r->quota_left--;
        r->has_copied = true;
    }
    return true;
}

static void end_pass(struct restore_segments *r, const struct restore_job *job)
{
    size_t n_done = 0;

    for (size_t i = 0; i < job->n_groups; i++) {
        n_done += r->partitions[i].done;
    }
    if (n_done == job->n_groups) {
        r->state = SEGMENTS_DONE;
        return;
    }
    wake(r, r->has_copied ? 0 : LEADER_WAIT_MS);
    r->quota *= r->has_copied && r->quota < QUOTA_MAX ? 2 : 1;
    r->has_copied = false;
    r->next_partition = 0;
}

static void on_timer(struct timer *timer)
{
    struct restore_segments *r = container_of(timer, struct restore_segments, timer);
    const struct restore_job *job = job_of(r);

    if (job != NULL && r->state == SEGMENTS_COPYING && copy_missing(r, job)) {
        r->state = SEGMENTS_CHOOSING;
    }
    if (job == NULL || r->state != SEGMENTS_CHOOSING) {
        return;
    }
    while (r->next_partition < job->n_groups) {
        size_t i = r->next_partition++;
        r->partitions[i].done |= metadata_fsm_partition_of_group(service_metadata(r->service), job->groups[i]) == NULL;
        if (!r->partitions[i].done) {
            r->state = SEGMENTS_LISTING;
            segment_inventory_take(&r->inventory, r->service, r->bucket, job->groups[i], INVENTORY_FINDS_MISSING,
                                   on_inventory);
            return;
        }
    }
    if (r->n_busy == 0) {
        end_pass(r, job);
    }
}

/* ---- beginning and end ---- */

static int open_own_bucket(struct restore_segments *r, char *errmsg)
{
    const struct metadata_fsm *m = service_metadata(r->service);
    Cairn__Backup__Location location = CAIRN__BACKUP__LOCATION__INIT;

    location.url = (char *)(uintptr_t)cluster_config_text(m, CLUSTER_CONFIG_BUCKET_URL);
    location.endpoint = (char *)(uintptr_t)cluster_config_text(m, CLUSTER_CONFIG_BUCKET_ENDPOINT);
    location.region = (char *)(uintptr_t)cluster_config_text(m, CLUSTER_CONFIG_BUCKET_REGION);
    return shard_bucket_open(shards_at(cluster_shards(r->service->cluster), 0), &location, (struct bucket_params){0},
                             &r->bucket, errmsg);
}

static struct restore_segments *begin(struct service *s, const struct restore_job *job)
{
    struct restore_segments *r = calloc(1, sizeof *r);
    struct progress *partitions = calloc(job->n_groups + 1, sizeof *partitions);
    char errmsg[ERRMSG_SIZE];
    struct object_ref point;

    if (r == NULL || partitions == NULL) {
        free(r);
        free(partitions);
        return NULL;
    }
    r->service = s;
    r->job = job->id;
    r->partitions = partitions;
    r->quota = FIRST_QUOTA;
    timer_init(&r->timer, on_timer);
    for (size_t i = 0; i < TRANSFERS; i++) {
        r->transfers[i].owner = r;
        timer_init(&r->transfers[i].retry, store);
    }
    if (restore_source_of_job(s, job, &r->source, &point, errmsg) != 0 || open_own_bucket(r, errmsg) != 0) {
        give_up(r, errmsg);
    }
    wake(r, 0);
    return r;
}

struct restore_outcome restore_segments_step(struct service *s, const struct restore_job *job)
{
    struct restore_outcome outcome = {.state = job->spec->tiered ? RESTORE_WORKS : RESTORE_DONE, .problem = ""};

    if (job->spec->tiered && s->restore->segments == NULL) {
        s->restore->segments = begin(s, job);
    }
    const struct restore_segments *r = s->restore->segments;
    if (r == NULL) {
        return outcome;
    }
    outcome.bytes = r->bytes;
    outcome.problem = r->problem[0] != '\0' ? r->problem : r->source.problem;
    if (r->state == SEGMENTS_DONE || r->state == SEGMENTS_FAILED) {
        outcome.state = r->state == SEGMENTS_DONE ? RESTORE_DONE : RESTORE_GAVE_UP;
    }
    return outcome;
}

void restore_segments_stop(struct service *s, uint64_t keep_job, bool crashed)
{
    struct restore_segments *r = s->restore->segments;

    if (r == NULL || r->job == keep_job) {
        return;
    }
    r->source.crashed = crashed;
    for (size_t i = 0; i < TRANSFERS; i++) {
        source_cancel(&r->transfers[i].read);
        env_timer_stop(s->env, &r->transfers[i].retry);
    }
    segment_inventory_close(&r->inventory);
    env_timer_stop(s->env, &r->timer);
    source_close(&r->source);
    bucket_close(r->bucket);
    free(r->partitions);
    free(r);
    s->restore->segments = NULL;
}
