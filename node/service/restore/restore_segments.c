/* The second phase, on the metadata's leader: copies the segments of tiered partitions to this cluster's bucket. A
 * partition lists them once it has a leader, and the bucket shows which are there, so nothing else is remembered.
 *
 * The source deletes old segments first. So each pass takes only the oldest missing ones of each partition, twice as
 * many as the pass before. Objects go through this node, because they are verified, and because the two buckets may be
 * on different servers. */
#include "node/service/backup/segment_inventory.h"
#include "node/service/restore/restore_internal.h"

#define TRANSFERS 4 /* segments in memory at once; one while memory is short */
#define FIRST_QUOTA 8u
#define QUOTA_MAX (1u << 20)
#define RETRY_MS 1000u
#define LEADER_WAIT_MS 200u

struct partition_copy {
    uint64_t group;
    uint64_t source_group;
    bool done;
    uint64_t bytes; /* that this cluster's bucket has */
};

struct segments {
    struct bucket *bucket;
    struct partition_copy *partitions;
    size_t n_partitions;
    /* The present pass. */
    size_t next_partition;
    uint32_t quota; /* of each partition */
    bool has_copied;
    uint32_t n_transfers;
    /* The partition before @next_partition. */
    struct segment_inventory inventory;
    bool listing; /* @inventory is being taken */
    size_t next_segment;
    uint32_t quota_left;
};

/* A child of the round, for each segment that is being copied. */
struct transfer {
    struct partition_copy *partition;
    struct tier_segment segment;
    struct backup_read get;
    struct task_bucket_request put;
};

static task_hook continue_pass;

static void set_bytes(struct task *t, struct partition_copy *partition, uint64_t bytes)
{
    ((struct restore_work *)job_state(t))->bytes += bytes - partition->bytes;
    partition->bytes = bytes;
}

/* ---- one segment ---- */

static task_cb store_segment;

static void segment_stored(struct task *t, struct bucket_request *request, int status)
{
    struct transfer *transfer = t->state;

    restore_work_note(t, status != 0 ? request->errmsg : "");
    if (status != 0) {
        task_sleep(t, RETRY_MS, store_segment, NULL);
        return;
    }
    set_bytes(t, transfer->partition, transfer->partition->bytes + (uint64_t)transfer->segment.summary.bytes);
    task_finish(t);
}

static void store_segment(struct task *t, void *data)
{
    struct transfer *transfer = t->state;
    const struct segment_ref *ref = &transfer->segment.ref;
    struct buf *bytes = transfer->get.read.bytes;
    char name[SEGMENT_NAME_SIZE];

    segment_name_format(cluster_uuid(t->service->cluster), transfer->partition->group, &ref->name, name);
    bucket_put(((struct segments *)t->parent->state)->bucket, &transfer->put.request, name, bytes, bytes->data,
               segment_size(ref), task_bucket_cb(t, &transfer->put, segment_stored));
}

static void segment_read(struct task *t, struct source_read *read, int status)
{
    if (status != 0) {
        restore_work_failed(t, read->req.errmsg);
        task_finish(t);
    } else {
        store_segment(t, NULL);
    }
}

static void transfer_stop(struct task *t)
{
    source_cancel(&((struct transfer *)t->state)->get.read);
}

static void transfer_ended(struct task *t, void *transfer)
{
    ((struct segments *)t->state)->n_transfers--;
    continue_pass(t);
}

/* False: as many as possible are under way. */
static bool begin_transfer(struct task *t, const struct tier_segment *segment)
{
    static const struct task_kind kind = {.size = sizeof(struct transfer), .stop = transfer_stop};
    struct segments *r = t->state;
    uint32_t limit = buf_pool_is_short(shards_pool(cluster_shards(t->service->cluster))) ? 1 : TRANSFERS;
    struct task *child = r->n_transfers < limit ? task_spawn(t, &kind, transfer_ended) : NULL;

    if (child == NULL) {
        return false;
    }
    struct transfer *transfer = child->state;
    r->n_transfers++;
    transfer->partition = &r->partitions[r->next_partition - 1];
    transfer->segment = *segment;
    source_read_segment(&((struct restore_work *)job_state(t))->source,
                        backup_read(child, &transfer->get, segment_read), transfer->partition->source_group,
                        &segment->ref, segment_size(&segment->ref));
    return true;
}

/* ---- passes ---- */

static void inventory_taken(struct task *t, struct segment_inventory *inventory, int status)
{
    struct segments *r = t->state;
    struct partition_copy *partition = &r->partitions[r->next_partition - 1];
    uint64_t bytes = 0;
    size_t n_there = 0;

    r->listing = false;
    if (status != ERR_NOT_LEADER) {
        restore_work_note(t, status != 0 ? inventory->listing.request.errmsg : "");
    }
    if (status == 0) {
        for (size_t i = 0; i < inventory->n_segments; i++) {
            if (segment_inventory_has_object(inventory, &inventory->segments[i].ref)) {
                bytes += (uint64_t)inventory->segments[i].summary.bytes;
                n_there++;
            }
        }
        set_bytes(t, partition, bytes);
        partition->done = n_there == inventory->n_segments;
        r->next_segment = 0;
        r->quota_left = r->quota;
    }
    continue_pass(t);
}

/* False: it waits for a transfer to end. */
static bool copy_missing(struct task *t)
{
    struct segments *r = t->state;

    for (; r->quota_left > 0 && r->next_segment < r->inventory.n_segments; r->next_segment++) {
        const struct tier_segment *segment = &r->inventory.segments[r->next_segment];
        if (segment_inventory_has_object(&r->inventory, &segment->ref)) {
            continue;
        }
        if (!begin_transfer(t, segment)) {
            return false;
        }
        r->quota_left--;
        r->has_copied = true;
    }
    r->quota_left = 0;
    return true;
}

/* The next partition is listed while the last transfers of the previous one are under way. */
static void continue_pass(struct task *t)
{
    struct segments *r = t->state;

    if (job_of(t)->ended || r->listing || !copy_missing(t)) {
        return;
    }
    while (!r->listing && r->next_partition < r->n_partitions) {
        struct partition_copy *p = &r->partitions[r->next_partition++];
        p->done |= metadata_fsm_partition_of_group(service_metadata(t->service), p->group) == NULL;
        if (!p->done) {
            r->listing = true;
            segment_inventory_take(t, &r->inventory, r->bucket, p->group, INVENTORY_FINDS_MISSING, inventory_taken);
        }
    }
}

static void review_pass(struct task *t)
{
    struct segments *r = t->state;
    size_t n_done = 0;

    assert(r->next_partition == r->n_partitions && r->n_transfers == 0 && !r->listing);
    for (size_t i = 0; i < r->n_partitions; i++) {
        n_done += r->partitions[i].done;
    }
    if (n_done == r->n_partitions) {
        restore_work_done(t);
        return;
    }
    job_repeat(t, 1, r->has_copied ? 0 : LEADER_WAIT_MS);
    r->quota *= r->has_copied && r->quota < QUOTA_MAX ? 2 : 1;
    r->has_copied = false;
    r->next_partition = 0;
}

/* ---- the job ---- */

static void open_own_bucket(struct task *t)
{
    const struct restore_job *job = restore_job_of(t->service);
    Cairn__Backup__Location location = backup_location(t->service);
    struct segments *r = t->state;
    char errmsg[ERRMSG_SIZE];

    r->quota = FIRST_QUOTA;
    r->partitions = task_alloc(t, job->n_groups + 1, sizeof *r->partitions);
    for (size_t i = 0; r->partitions != NULL && i < job->n_groups; i++) {
        r->partitions[r->n_partitions++] =
            (struct partition_copy){job->groups[i], .source_group = job->source_groups[i]};
    }
    if (backup_bucket_open(t->service, &location, (struct bucket_params){0}, &r->bucket, errmsg) != 0) {
        restore_work_failed(t, errmsg);
    }
}

static void segments_stop(struct task *t)
{
    struct segments *r = t->state;

    segment_inventory_free(&r->inventory);
    bucket_close(r->bucket);
}

static void segments_check(const struct task *t)
{
    const struct segments *r = t->state;
    uint64_t bytes = 0;

    for (size_t i = 0; i < r->n_partitions; i++) {
        bytes += r->partitions[i].bytes;
    }
    assert(bytes == ((const struct restore_work *)job_state(t))->bytes);
    assert(r->n_transfers <= TRANSFERS && (r->quota_left == 0 || !r->listing));
}

static uint64_t segments_generation(struct service *s, uint64_t key)
{
    uint64_t id = restore_in_phase(s, RESTORE_COPYING);

    return id != 0 && restore_job_of(s)->spec->tiered ? id : 0;
}

const struct job_kind restore_segments_job = {
    .name = "restore_segments",
    .has_own_finding = true,
    .where = JOB_ON_METADATA_LEADER,
    .generation = segments_generation,
    .steps = (const struct job_step[]){{"open the backup", restore_open_backup},
                                       {"open this cluster's bucket", open_own_bucket},
                                       {"copy missing segments", continue_pass},
                                       {"review the pass", review_pass},
                                       {0}},
    .round = {sizeof(struct segments), .stop = segments_stop, .check = segments_check},
    RESTORE_WORK_FIELDS,
};
