/* Brings one segment into this cluster's bucket, from the first origin that has it intact. Every block is verified
 * first, even for a server-side copy: once the object is here, nothing would list it as lost. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "node/service/backup/backup_internal.h"
#include "node/service/restore/restore_copy.h"

#define RETRY_MS 1000u
#define UPLOADS_MS 600000u /* after the store has refused a copy */

static void end_transfer(struct task *t, enum transfer_result result, const char *problem)
{
    struct restore_transfer *transfer = t->state;

    transfer->result = result;
    (void)snprintf(transfer->problem, sizeof transfer->problem, "%s", problem);
    task_finish(t);
}

static bool is_damage(int status)
{
    return status == ERR_NOT_FOUND || status == ERR_CORRUPT || status == ERR_VERSION;
}

static const char *own_name(const struct task *t, char name[SEGMENT_NAME_SIZE])
{
    const struct restore_transfer *transfer = t->state;

    return segment_name_format(cluster_uuid(service_cluster(t->service)), transfer->group, &transfer->segment.ref.name,
                               name);
}

/* ---- storing it ---- */

static task_cb store_segment;

/* The bytes stay in memory meanwhile, which stops further downloads while this cluster's bucket fails. */
static void segment_stored(struct task *t, struct bucket_request *request, int status)
{
    if (status == 0) {
        end_transfer(t, TRANSFER_DONE, "");
    } else {
        restore_work_note(t, request->errmsg);
        task_sleep(t, RETRY_MS, store_segment, NULL);
    }
}

static void store_segment(struct task *t, void *data)
{
    struct restore_transfer *transfer = t->state;
    char name[SEGMENT_NAME_SIZE];

    bucket_put(transfer->buckets->own, &transfer->put.request, own_name(t, name), transfer->bytes,
               transfer->bytes->data, segment_size(&transfer->segment.ref),
               task_bucket_cb(t, &transfer->put, segment_stored));
}

/* The credentials may allow a GET and a PUT, but no copy between the two buckets. */
static void segment_copied(struct task *t, struct bucket_request *request, int status)
{
    struct restore_transfer *transfer = t->state;
    struct env *env = t->service->env;
    char quoted[2 * BUCKET_ERRMSG_SIZE];

    if (status == 0) {
        end_transfer(t, TRANSFER_DONE, "");
        return;
    }
    if (env_now_ms(env) >= transfer->buckets->uploads_until_ms) {
        transfer->buckets->uploads_until_ms = env_now_ms(env) + UPLOADS_MS;
        log_event(env->logger, LOG_WARN, "restore_copy_failed", "text=%s",
                  log_quote(quoted, sizeof quoted, request->errmsg));
    }
    store_segment(t, NULL);
}

static void copy_in_store(struct task *t)
{
    struct restore_transfer *transfer = t->state;
    const struct source *origin = &transfer->buckets->origins[transfer->origin];
    char from[SEGMENT_NAME_SIZE];
    char to[SEGMENT_NAME_SIZE];

    segment_name_format(&origin->cluster, transfer->origin_groups[transfer->origin], &transfer->segment.ref.name, from);
    bucket_copy_from(transfer->buckets->own, &transfer->put.request, origin->bucket, from, own_name(t, to),
                     task_bucket_cb(t, &transfer->put, segment_copied));
}

/* ---- placeholders ---- */

static void placeholder_listed(struct task *t, struct peer_response *response)
{
    const struct restore_transfer *transfer = t->state;
    const struct segment_name *name = &transfer->segment.ref.name;

    if (response->error != 0) {
        end_transfer(t, TRANSFER_FAILED, "");
        return;
    }
    log_event(t->service->env->logger, LOG_WARN, "restore_records_lost",
              "group=%" PRIu64 " first_offset=%" PRId64 " last_offset=%" PRId64, transfer->group, name->begin,
              name->end - 1);
    store_segment(t, NULL);
}

/* The partition lists it first, because deletion removes objects that are not listed. If it is never stored, a later
 * pass or a restore of this cluster builds the same bytes again. */
static void make_placeholder(struct task *t)
{
    struct restore_transfer *transfer = t->state;
    struct tier_segment *segment = &transfer->segment;
    struct segment_name name = segment->ref.name;
    BackupRequest request = CAIRN__BACKUP__ASK__INIT;

    assert(segment->lost || transfer->is_loss_accepted); /* I12 */
    name.id = segment->lost ? name.id : tier_placeholder_id(segment);
    int rv = segment_build_placeholder(&name, segment->summary.appended_ms, &transfer->bytes, &segment->ref);
    if (rv != 0) {
        end_transfer(t, TRANSFER_FAILED, err_text(rv));
    } else if (segment->lost) {
        store_segment(t, NULL);
    } else {
        segment->lost = true;
        segment->key = (struct key_id){0}; /* a placeholder has no records to hide */
        segment->home = 0;
        Cairn__Command__TierSegment placeholder = tier_segment_message(segment);
        request.step = BACKUP_STEP(LOST);
        request.group = transfer->group;
        request.placeholder = &placeholder;
        task_call(t, &(struct peer_call){.name = PEER_BACKUP, .request = &request, .group = transfer->group},
                  placeholder_listed);
    }
}

static task_hook find_placeholder;

static void placeholder_checked(struct task *t, struct source_read *read, int status)
{
    struct restore_transfer *transfer = t->state;

    if (status == 0) {
        transfer->result = TRANSFER_GIVEN_UP;
        task_finish(t);
    } else if (is_damage(status)) {
        find_placeholder(t);
    } else {
        end_transfer(t, TRANSFER_FAILED, read->req.errmsg);
    }
}

/* A point names only offsets, so for the checks of a backup a later placeholder stands in for the segment. A restore of
 * such a point must not fail either. */
static void find_placeholder(struct task *t)
{
    struct restore_transfer *transfer = t->state;
    struct segment_name name = transfer->segment.ref.name;
    struct buf *bytes = NULL;
    struct segment_ref ref;
    size_t i = 0;

    while (i < transfer->buckets->n_origins && !transfer->lacks_it[i]) {
        i++;
    }
    if (i == transfer->buckets->n_origins) {
        task_finish(t);
        return;
    }
    transfer->lacks_it[i] = false;
    name.id = tier_placeholder_id(&transfer->segment);
    int rv = segment_build_placeholder(&name, transfer->segment.summary.appended_ms, &bytes, &ref);
    buf_release(bytes);
    if (rv != 0) {
        end_transfer(t, TRANSFER_FAILED, err_text(rv));
        return;
    }
    source_check_segment(&transfer->buckets->origins[i], backup_read(t, &transfer->get, placeholder_checked),
                         transfer->origin_groups[i], &ref);
}

/* ---- reading it ---- */

static task_hook read_segment;

/* It is lost only if no origin may have it. An error that can pass counts for more than a missing object. */
static void segment_read(struct task *t, struct source_read *read, int status)
{
    struct restore_transfer *transfer = t->state;

    if (status == 0) {
        transfer->bytes = buf_acquire(read->bytes);
        if (transfer->method == TRANSFER_IN_STORE) {
            copy_in_store(t);
        } else {
            store_segment(t, NULL);
        }
        return;
    }
    transfer->lacks_it[transfer->origin] = is_damage(status);
    if (transfer->problem[0] == '\0' || (!is_damage(status) && transfer->result == TRANSFER_LOST)) {
        transfer->result = is_damage(status) ? TRANSFER_LOST : TRANSFER_FAILED;
        memcpy(transfer->problem, read->req.errmsg, sizeof transfer->problem);
    }
    transfer->origin++;
    read_segment(t);
}

static void read_segment(struct task *t)
{
    struct restore_transfer *transfer = t->state;
    struct restore_buckets *buckets = transfer->buckets;
    const struct segment_ref *ref = &transfer->segment.ref;

    while (transfer->origin < buckets->n_origins && transfer->origin_groups[transfer->origin] == 0) {
        transfer->origin++;
    }
    if (transfer->origin == buckets->n_origins) {
        if (transfer->is_loss_accepted) {
            make_placeholder(t);
        } else {
            find_placeholder(t);
        }
        return;
    }
    source_read_segment(&buckets->origins[transfer->origin], backup_read(t, &transfer->get, segment_read),
                        transfer->origin_groups[transfer->origin], ref, segment_size(ref));
}

/* ---- the task ---- */

static void transfer_stop(struct task *t)
{
    source_cancel(&((struct restore_transfer *)t->state)->get.read);
}

static void transfer_free(struct task *t)
{
    buf_release(((struct restore_transfer *)t->state)->bytes);
}

static void transfer_check(const struct task *t)
{
    const struct restore_transfer *transfer = t->state;

    assert(transfer->origin <= transfer->buckets->n_origins && transfer->origin_groups[0] != 0);
}

bool restore_transfer_start(struct task *t, const struct restore_transfer *order, task_cb *done)
{
    static const struct task_kind kind = {sizeof *order, .stop = transfer_stop, .free = transfer_free,
                                          .check = transfer_check};
    struct task *child = task_spawn(t, &kind, done);

    if (child == NULL) {
        return false;
    }
    memcpy(child->state, order, offsetof(struct restore_transfer, result));
    if (order->method == TRANSFER_PLACEHOLDER) {
        make_placeholder(child);
    } else {
        read_segment(child);
    }
    return true;
}
