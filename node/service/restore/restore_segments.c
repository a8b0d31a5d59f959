/* On the metadata's leader: copies the segments of tiered partitions to this cluster's bucket, before the restore is
 * ready or, if it opens early, after that. A partition lists them once it has a leader, and the bucket shows which are
 * there, so nothing else is remembered.
 *
 * The source deletes old segments first. So each pass takes only the oldest missing ones of each partition, twice as
 * many as the pass before. A segment that cannot be read delays no other one, and each pass tries it again. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <xxhash.h>

#include "node/service/backup/key_survey.h"
#include "node/service/backup/segment_inventory.h"
#include "node/service/keyring/service_keyring.h"
#include "node/service/restore/restore_copy.h"
#include "node/shard/shard_bucket.h"
#include "proto/base/mutant.h"

#define DOWNLOADS_LEAST 4u         /* segments in memory at once, unless memory is short, ... */
#define DOWNLOAD_BYTES (32u << 20) /* ... and more while they are smaller than this together */
#define FIRST_QUOTA 8u
#define QUOTA_MAX (1u << 20)
#define LEADER_WAIT_MS 200u
#define FAILED_WAIT_MS 1000u
#define KEY_WAIT_MS 2000u    /* between two requests for the keys that are lost */
#define LOST_WAIT_MS 600000u /* "cairn restore resume" does not wait for it */

struct partition_copy {
    uint64_t group;
    bool done;
    bool is_listed;         /* since the job began */
    uint64_t missing_bytes; /* that this cluster's bucket lacks */
};

struct pass {
    size_t next_partition;
    bool has_copied;
    bool has_left_out;       /* segments beyond the quota */
    bool has_failed;         /* so it does not know of all segments whether they are lost */
    bool has_disproved_list; /* the job lists a segment that is copied now, or whose key may exist */
    char problem[BUCKET_ERRMSG_SIZE];
    struct restore_lost lost;
    struct key_id checked_key; /* the last one that this node was found to lack */
    enum key_state checked_key_state;
    bool is_checking_key; /* the other nodes are being asked for it */
};

struct segments {
    struct restore_buckets buckets;
    bool may_copy_in_store;
    struct partition_copy *partitions;
    size_t n_partitions;
    size_t n_listed;
    uint64_t missing_bytes;
    uint32_t quota; /* of each partition in a pass */
    struct pass pass;
    struct key_uses lost_keys; /* that the last pass has found */
    uint64_t next_pass_ms;     /* while all of them stay lost */
    uint32_t n_transfers;
    uint32_t n_downloads;
    uint64_t download_bytes;
    /* The partition before pass.next_partition. */
    struct segment_inventory inventory;
    bool listing; /* @inventory is being taken */
    size_t next_segment;
    uint32_t quota_left;
};

static task_hook continue_pass;

static void set_missing(struct task *t, struct partition_copy *partition, uint64_t bytes)
{
    uint64_t all_bytes = restore_job_of(t->service)->spec->remote_bytes;
    struct segments *r = t->state;

    r->n_listed += !partition->is_listed;
    r->missing_bytes += bytes - partition->missing_bytes;
    partition->is_listed = true;
    partition->missing_bytes = bytes;
    if (r->n_listed == r->n_partitions) {
        ((struct restore_work *)job_state(t))->bytes = all_bytes - MIN(r->missing_bytes, all_bytes);
    }
}

/* The first @problem of a pass counts. */
static void note_failure(struct task *t, const char *problem)
{
    struct pass *pass = &((struct segments *)t->state)->pass;

    pass->has_failed = true;
    if (pass->problem[0] == '\0' && problem[0] != '\0') {
        (void)snprintf(pass->problem, sizeof pass->problem, "%s", problem);
        restore_work_note(t, problem);
    }
}

static void list_lost(struct task *t, uint64_t group, const struct tier_segment *segment)
{
    if (!restore_lost_add(&((struct segments *)t->state)->pass.lost, group, segment)) {
        note_failure(t, err_text(ERR_NOMEM));
    }
}

static void note_lost(struct task *t, uint64_t group, const struct tier_segment *segment, const char *problem)
{
    const Cairn__Native__RestoreSpec *spec = restore_job_of(t->service)->spec;
    char text[BUCKET_ERRMSG_SIZE + 128];

    if (!spec->lists_lost) {
        (void)snprintf(text, sizeof text, "%s%s", problem,
                       spec->resumable ? ". To go on without it: cairn restore resume --allow-partial" : "");
        restore_work_failed(t, text);
    } else {
        list_lost(t, group, segment);
    }
}

/* ---- keys that this node lacks ---- */

static const struct task_kind key_check_kind; /* it only holds the responses, which must not pile up in the round */

static void keys_received(struct task *child, struct key_survey *survey)
{
    struct segments *r = child->parent->state;
    struct pass *pass = &r->pass;
    char errmsg[ERRMSG_SIZE];

    pass->is_checking_key = false;
    pass->checked_key_state = key_survey_state(survey, service_metadata(child->service), &pass->checked_key, errmsg);
    if (pass->checked_key_state == KEY_UNDECIDED) {
        note_failure(child->parent, errmsg);
    } else if (pass->checked_key_state == KEY_LOST && key_uses_add(&r->lost_keys, &pass->checked_key) == NULL) {
        note_failure(child->parent, err_text(ERR_NOMEM));
    }
    task_finish(child);
}

static void key_checked(struct task *t, void *data)
{
    if (restore_work_is_current(t)) {
        continue_pass(t);
    }
}

/* Copying needs no key, and any node may serve the segment later. So this node's keyring alone cannot show a loss. */
static enum key_state check_key(struct task *t, const struct key_id *key)
{
    struct pass *pass = &((struct segments *)t->state)->pass;
    char errmsg[ERRMSG_SIZE];

    if (keyring_find(service_keyring(t->service), key, NULL, errmsg) == 0) {
        return KEY_AVAILABLE;
    }
    if (MUTANT(LEADER_ALONE_LOSES_KEY)) {
        return KEY_LOST;
    }
    if (pass->checked_key.fingerprint != key->fingerprint) {
        struct task *child = task_spawn(t, &key_check_kind, key_checked);
        pass->checked_key = *key;
        pass->checked_key_state = KEY_UNDECIDED;
        pass->is_checking_key = true;
        if (child != NULL) {
            key_survey_start(child, keys_received);
        }
    }
    return pass->checked_key_state;
}

static void lost_keys_received(struct task *child, struct key_survey *survey)
{
    struct segments *r = child->parent->state;
    char errmsg[ERRMSG_SIZE];

    for (size_t i = 0; i < r->lost_keys.n; i++) {
        if (key_survey_state(survey, service_metadata(child->service), &r->lost_keys.items[i].key, errmsg) !=
            KEY_LOST) {
            r->next_pass_ms = 0;
        }
    }
    task_finish(child);
}

static void lost_keys_checked(struct task *t, void *data)
{
    struct segments *r = t->state;

    if (env_now_ms(t->service->env) < r->next_pass_ms) {
        job_repeat(t, 0, KEY_WAIT_MS);
    } else {
        r->lost_keys.n = 0;
    }
}

/* Consumers read a listed segment as soon as its key is added, so the list must not wait for the next regular pass. */
static void watch_lost_keys(struct task *t)
{
    struct segments *r = t->state;
    struct task *child = r->lost_keys.n > 0 ? task_spawn(t, &key_check_kind, lost_keys_checked) : NULL;

    if (child != NULL) {
        key_survey_start(child, lost_keys_received);
    }
}

/* ---- one segment ---- */

static int compare_partition(const void *group, const void *partition)
{
    uint64_t a = *(const uint64_t *)group;
    uint64_t b = ((const struct partition_copy *)partition)->group;

    return (a > b) - (a < b);
}

static void transfer_ended(struct task *t, void *data)
{
    const struct restore_transfer *transfer = data;
    struct segments *r = t->state;
    struct partition_copy *partition =
        bsearch(&transfer->group, r->partitions, r->n_partitions, sizeof *partition, compare_partition);

    r->n_transfers--;
    if (transfer->method != TRANSFER_PLACEHOLDER) {
        r->n_downloads--;
        r->download_bytes -= transfer->size_bytes;
    }
    if (!restore_work_is_current(t)) {
        return;
    }
    if (transfer->result == TRANSFER_DONE) {
        r->pass.has_copied = true;
        r->pass.has_disproved_list |=
            restore_lost_is_listed(restore_job_of(t->service), transfer->group, &transfer->segment.ref.name);
        set_missing(t, partition,
                    partition->missing_bytes -
                        MIN(partition->missing_bytes, (uint64_t)transfer->segment.summary.bytes));
        restore_work_note(t, r->pass.problem);
    } else if (transfer->result == TRANSFER_GIVEN_UP && restore_job_of(t->service)->spec->resumable) {
        list_lost(t, transfer->group, &transfer->segment);
    } else if (transfer->result != TRANSFER_FAILED) {
        note_lost(t, transfer->group, &transfer->segment, transfer->problem);
    } else {
        note_failure(t, transfer->problem);
    }
    continue_pass(t);
}

/* A server-side copy would repeat an object that has the wrong size for ever. */
static enum transfer_method choose_method(const struct task *t, const struct restore_transfer *order)
{
    const struct tier_segment *segment = &order->segment;
    const struct segments *r = t->state;

    if (segment->lost || restore_job_of(t->service)->spec->without_origin) {
        return TRANSFER_PLACEHOLDER;
    }
    if (r->may_copy_in_store && env_now_ms(t->service->env) >= r->buckets.uploads_until_ms &&
        segment_inventory_object(&r->inventory, &segment->ref.name) == NULL) {
        return TRANSFER_IN_STORE;
    }
    return TRANSFER_UPLOAD;
}

static bool has_room(const struct task *t, const struct restore_transfer *order)
{
    const struct segments *r = t->state;

    if (order->method == TRANSFER_PLACEHOLDER || r->n_downloads == 0) {
        return r->n_transfers < RESTORE_TRANSFERS_MAX;
    }
    return r->n_transfers < RESTORE_TRANSFERS_MAX &&
           !buf_pool_is_short(shards_pool(cluster_shards(service_cluster(t->service)))) &&
           (r->n_downloads < DOWNLOADS_LEAST || r->download_bytes + order->size_bytes <= DOWNLOAD_BYTES);
}

/* False: as many as possible are under way, or its key is being checked. */
static bool begin_transfer(struct task *t, const struct tier_segment *segment)
{
    const struct restore_job *job = restore_job_of(t->service);
    struct segments *r = t->state;
    struct restore_transfer order = {
        .buckets = &r->buckets,
        .group = r->inventory.group,
        .segment = *segment,
        .size_bytes = segment_size(&segment->ref),
        .is_loss_accepted = restore_job_accepts_loss(job, r->inventory.group, &segment->ref.name),
    };
    enum key_state key = job->spec->skips_damaged ? check_key(t, &segment->key) : KEY_AVAILABLE;
    bool lacks_key = key == KEY_LOST;

    if (r->pass.is_checking_key) {
        return false;
    }
    if (key == KEY_UNDECIDED) { /* the pass has failed, so the next one asks again */
        r->pass.has_disproved_list |= restore_lost_is_listed(job, order.group, &segment->ref.name);
        return true;
    }
    if ((job->spec->without_origin || lacks_key) && !segment->lost && !order.is_loss_accepted) {
        note_lost(t, order.group, segment, "");
        return true;
    }
    order.method = lacks_key ? TRANSFER_PLACEHOLDER : choose_method(t, &order);
    (void)restore_job_origin_groups(job, order.group, order.origin_groups);
    if (!has_room(t, &order) || !restore_transfer_start(t, &order, transfer_ended)) {
        return false;
    }
    r->n_transfers++;
    r->quota_left--;
    if (order.method != TRANSFER_PLACEHOLDER) {
        r->n_downloads++;
        r->download_bytes += order.size_bytes;
    }
    return true;
}

/* ---- passes ---- */

static void losses_reported(struct task *t, int error, const struct metadata_reply *reply)
{
    ((struct segments *)t->state)->pass.has_failed |= error != 0;
}

static void inventory_taken(struct task *t, struct segment_inventory *inventory, int status)
{
    struct segments *r = t->state;
    struct partition_copy *partition = &r->partitions[r->pass.next_partition - 1];
    uint64_t missing_bytes = 0;

    r->listing = false;
    if (!restore_work_is_current(t)) {
        return;
    }
    if (status != 0) {
        note_failure(t, status != ERR_NOT_LEADER ? inventory->listing.request.errmsg : "");
        continue_pass(t);
        return;
    }
    partition->done = !restore_lost_withdraw(t, inventory, losses_reported); /* or the next pass checks the list */
    r->pass.has_left_out |= !partition->done;
    for (size_t i = 0; i < inventory->n_segments; i++) {
        if (!segment_inventory_has_object(inventory, &inventory->segments[i].ref)) {
            missing_bytes += (uint64_t)inventory->segments[i].summary.bytes;
            partition->done = false;
        }
    }
    set_missing(t, partition, missing_bytes);
    r->next_segment = 0;
    r->quota_left = r->quota;
    continue_pass(t);
}

/* False: it waits for a transfer or the check of a key to end. */
static bool copy_missing(struct task *t)
{
    struct segments *r = t->state;

    for (; r->next_segment < r->inventory.n_segments; r->next_segment++) {
        const struct tier_segment *segment = &r->inventory.segments[r->next_segment];
        if (segment_inventory_has_object(&r->inventory, &segment->ref)) {
            continue;
        }
        if (r->quota_left == 0) {
            r->pass.has_left_out = true;
            break;
        }
        if (!begin_transfer(t, segment)) {
            return false;
        }
    }
    r->next_segment = SIZE_MAX;
    return true;
}

/* The next partition is listed while the last transfers of the previous one are under way. A deleted topic keeps its
 * segments until it is purged. */
static void continue_pass(struct task *t)
{
    struct segments *r = t->state;

    if (job_of(t)->ended || r->listing || r->pass.is_checking_key || !copy_missing(t)) {
        return;
    }
    while (!r->listing && r->pass.next_partition < r->n_partitions) {
        struct partition_copy *p = &r->partitions[r->pass.next_partition++];
        if (metadata_fsm_stored_partition(service_metadata(t->service), p->group) == NULL) {
            p->done = true;
            set_missing(t, p, 0);
        } else if (!p->done) {
            r->listing = true;
            segment_inventory_take(t, &r->inventory, r->buckets.own, p->group, INVENTORY_FINDS_MISSING,
                                   inventory_taken);
        }
    }
}

/* A pass that has not tried every segment can only make the list longer, unless it has shown the list to be wrong. */
static void report_losses(struct task *t)
{
    const struct restore_job *job = restore_job_of(t->service);
    struct pass *pass = &((struct segments *)t->state)->pass;

    if (restore_job_needs_origin(job) &&
        (pass->lost.n > job->lost_segments || pass->has_disproved_list || (!pass->has_left_out && !pass->has_failed))) {
        restore_lost_report(t, &pass->lost, losses_reported);
    }
}

/* The job says that only lost segments are left, and that has stopped being true. Only a new attempt takes it back. */
static void resume_copying(struct task *t)
{
    const struct restore_job *job = restore_job_of(t->service);
    const struct pass *pass = &((struct segments *)t->state)->pass;
    Cairn__Native__ChangeRestore change = CAIRN__NATIVE__CHANGE_RESTORE__INIT;
    Cairn__Native__RestoreResume resume = CAIRN__NATIVE__RESTORE_RESUME__INIT;

    if (pass->has_disproved_list && restore_work_is_current(t) && restore_in_background(t->service) != 0 &&
        job->copy_state == RESTORE_COPY_ONLY_LOST) {
        resume.without_origin = job->spec->without_origin;
        change.change_case = CAIRN__NATIVE__CHANGE_RESTORE__CHANGE_RESUME;
        change.resume = &resume;
        restore_propose(t, &change, losses_reported);
    }
}

static void review_pass(struct task *t)
{
    struct job *progress = job_find(t->service, &restore_progress_job, 0);
    struct restore_work *w = job_state(t);
    struct segments *r = t->state;
    struct pass *pass = &r->pass;
    bool is_last = !pass->has_copied && !pass->has_left_out && !pass->has_failed;
    uint32_t wait_ms = pass->problem[0] != '\0' ? FAILED_WAIT_MS : LEADER_WAIT_MS;

    assert(pass->next_partition == r->n_partitions && r->n_transfers == 0 && !r->listing);
    restore_work_note(t, pass->problem);
    if (is_last && pass->lost.n == 0) {
        assert(r->missing_bytes == 0);
        restore_work_done(t);
        return;
    }
    if (is_last) {
        w->has_only_lost = true;
        r->next_pass_ms = env_now_ms(t->service->env) + LOST_WAIT_MS;
        wait_ms = r->lost_keys.n > 0 ? KEY_WAIT_MS : LOST_WAIT_MS;
    } else {
        r->lost_keys.n = 0;
    }
    if (is_last && progress != NULL) {
        job_schedule(progress, 0);
    }
    job_repeat(t, 4, pass->has_copied ? 0 : wait_ms);
    if (pass->has_left_out && r->quota < QUOTA_MAX) { /* slowly while the origin may be down */
        r->quota += pass->has_copied || pass->problem[0] == '\0' ? r->quota : FIRST_QUOTA;
    }
    restore_lost_clear(&pass->lost);
    *pass = (struct pass){0};
}

/* ---- the job ---- */

static int open_buckets(struct task *t, char *errmsg)
{
    const struct restore_job *job = restore_job_of(t->service);
    struct bucket_params limits = {.concurrency = RESTORE_TRANSFERS_MAX};
    Cairn__Backup__Location location = backup_location(t->service);
    struct point_origin origins[RESTORE_ORIGINS_MAX];
    struct segments *r = t->state;
    struct restore_buckets *b = &r->buckets;
    int rv = backup_bucket_open(t->service, &location, limits, &b->own, errmsg);

    b->n_origins = restore_job_origins(job, origins);
    r->may_copy_in_store = job->spec->open_early;
    limits.pool = shards_pool(cluster_shards(service_cluster(t->service)));
    for (size_t i = 0; i < b->n_origins && rv == 0; i++) {
        location = shard_origin_location(&origins[i]);
        rv = i == 0 ? restore_source_open(t, job->spec, limits, &b->origins[i], errmsg)
                    : backup_source_open(t, &location, limits, &b->origins[i], errmsg);
        b->origins[i].cluster = origins[i].cluster;
        r->may_copy_in_store = r->may_copy_in_store && rv == 0 && bucket_can_copy_from(b->own, b->origins[i].bucket);
    }
    return rv;
}

static void close_buckets(struct restore_buckets *b)
{
    for (size_t i = 0; i < b->n_origins; i++) {
        source_close(&b->origins[i]);
    }
    bucket_close(b->own);
    b->own = NULL;
}

static bool has_tiered_partition(const struct service *s, const struct restore_job *job)
{
    for (size_t i = 0; i < job->n_groups; i++) {
        const struct metadata_partition *p = metadata_fsm_stored_partition(service_metadata(s), job->groups[i]);
        if (p != NULL && p->topic->rules.tier.enabled) {
            return true;
        }
    }
    return false;
}

/* bucket.url can be removed once no topic is tiered any more, and then nothing is left to copy. */
static void begin_copying(struct task *t)
{
    const struct restore_job *job = restore_job_of(t->service);
    struct segments *r = t->state;
    char errmsg[ERRMSG_SIZE];

    if (open_buckets(t, errmsg) != 0) {
        close_buckets(&r->buckets);
        if (job->phase == RESTORE_COPYING) {
            restore_work_failed(t, errmsg);
        } else if (!has_tiered_partition(t->service, job)) {
            restore_work_done(t);
        } else {
            restore_work_note(t, errmsg);
            job_repeat(t, 0, FAILED_WAIT_MS);
        }
        return;
    }
    r->quota = FIRST_QUOTA;
    r->partitions = task_alloc(t, job->n_groups + 1, sizeof *r->partitions);
    for (size_t i = 0; r->partitions != NULL && i < job->n_groups; i++) {
        r->partitions[r->n_partitions++].group = job->groups[i];
    }
}

static void segments_stop(struct task *t)
{
    struct segments *r = t->state;

    segment_inventory_free(&r->inventory);
    restore_lost_clear(&r->pass.lost);
    close_buckets(&r->buckets);
}

static void segments_free(struct task *t)
{
    struct segments *r = t->state;

    for (size_t i = 0; i < r->buckets.n_origins; i++) {
        source_release(&r->buckets.origins[i]);
    }
    free(r->lost_keys.items);
}

static void segments_check(const struct task *t)
{
    const struct segments *r = t->state;
    uint64_t bytes = 0;

    for (size_t i = 0; i < r->n_partitions; i++) {
        bytes += r->partitions[i].missing_bytes;
    }
    assert(bytes == r->missing_bytes && r->n_listed <= r->n_partitions);
    assert(r->n_downloads <= r->n_transfers && r->n_transfers <= RESTORE_TRANSFERS_MAX);
    assert(r->next_segment == SIZE_MAX || !r->listing);
}

/* If the restore opens early, the import has the nodes and the bucket to itself. */
static uint64_t segments_generation(struct service *s, uint64_t key)
{
    const struct restore_job *job = restore_job_of(s);
    Cairn__Backup__Location location = backup_location(s);
    uint64_t generation = restore_in_background(s);

    if (job != NULL && job->spec->tiered && !job->spec->open_early) {
        generation |= restore_in_phase(s, RESTORE_COPYING);
    }
    if (generation == 0) {
        return 0;
    }
    uint32_t checksum = backup_location_checksum(&location);
    return XXH3_64bits_withSeed(&checksum, sizeof checksum, generation) | 1;
}

const struct job_kind restore_segments_job = {
    .name = "restore_segments",
    .has_own_finding = true,
    .where = JOB_ON_METADATA_LEADER,
    .generation = segments_generation,
    .steps = (const struct job_step[]){{"open the buckets", begin_copying},
                                       {"watch for lost keys", watch_lost_keys},
                                       {"copy missing segments", continue_pass},
                                       {"report lost segments", report_losses},
                                       {"resume copying", resume_copying},
                                       {"review the pass", review_pass},
                                       {0}},
    .round = {sizeof(struct segments), .stop = segments_stop, .free = segments_free, .check = segments_check},
    RESTORE_WORK_FIELDS,
};
