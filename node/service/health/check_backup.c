/* Backups that fail or fall behind, as the metadata's leader knows them, and restores that wait for an operator. */
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "node/fsm/metadata/cluster_config.h"
#include "node/fsm/metadata/metadata_restore_job.h"
#include "node/service/backup/service_backup.h"
#include "node/service/health/service_check.h"
#include "node/service/keyring/service_keyring.h"
#include "node/service/service_internal.h"

#define LATE_INTERVALS 3 /* the newest complete point is late at this age, */
#define LATE_MS 30000    /* and so much more */

typedef Cairn__Native__BackupResponse Status;

static const char *upload_error(const Status *status, int64_t since_ms)
{
    const Cairn__Native__BackupNode *newest = NULL;

    for (size_t i = 0; i < status->n_nodes; i++) {
        if (status->nodes[i]->last_error_ms > (newest != NULL ? newest->last_error_ms : since_ms)) {
            newest = status->nodes[i];
        }
    }
    return newest != NULL ? newest->last_error : NULL;
}

static void check_points(struct check *c, const Status *status)
{
    const struct metadata_fsm *m = service_metadata(c->service);
    int64_t complete_ms = status->newest_complete != NULL ? status->newest_complete->time_ms : 0;
    int64_t late_ms = LATE_INTERVALS * cluster_config_number(m, CLUSTER_CONFIG_BACKUP_INTERVAL_MS) + LATE_MS;
    const char *error = upload_error(status, complete_ms);

    if (status->stale_groups > 0 && error != NULL) {
        check_add(c, CHECK_WARNING, "backup_failing", "cairn backup describe", "Uploads to the bucket fail: %.400s",
                  error);
    } else if (complete_ms != 0 && status->now_ms - complete_ms > late_ms) {
        struct check_finding *f =
            check_add(c, CHECK_WARNING, "backup_behind", "cairn backup describe",
                      "The newest complete restore point is %" PRId64 " s old", (status->now_ms - complete_ms) / 1000);
        for (size_t i = 0; i < status->n_stale; i++) {
            const struct metadata_partition *p = metadata_fsm_partition_of_group(m, status->stale[i]->group);
            if (p != NULL) {
                check_concerns(f, p);
            }
        }
    } else if (complete_ms == 0 && status->newest != NULL) {
        check_add(c, CHECK_WARNING, "backup_behind", "cairn backup describe",
                  "The backup has no complete restore point yet");
    }
}

void check_backup(struct check *c)
{
    const struct metadata_fsm *m = service_metadata(c->service);
    const struct restore_job *job = metadata_fsm_restore_job(m);
    Status *status = service_backup_status(c->service);

    if (status == NULL) {
        return;
    }
    if (status->state == CAIRN__NATIVE__BACKUP_STATE__BACKUP_UNCLAIMED) {
        check_add(c, CHECK_WARNING, "bucket_unclaimed", "if no other cluster uses the bucket: cairn bucket claim",
                  "Backups have stopped: %.400s", status->last_error);
    } else if (status->state == CAIRN__NATIVE__BACKUP_STATE__BACKUP_FAILING) {
        check_add(c, CHECK_WARNING, "backup_failing", "cairn backup describe", "No restore point can be taken: %.400s",
                  status->last_error);
    } else {
        check_points(c, status);
    }
    if (status->bucket_full && restore_job_reads(job, metadata_fsm_cluster_id(m))) {
        check_add(c, CHECK_WARNING, "backup_bucket_full",
                  job->phase == RESTORE_FILLING
                      ? "enlarge the bucket, or delete and purge the restored topics"
                      : "enlarge the bucket, or give up the restore with: cairn restore cancel",
                  "The bucket is full, and nothing in it is deleted while a restore reads from it");
    } else if (status->cannot_free_space && status->newest == NULL && status->resets > 0) {
        check_add(c, CHECK_WARNING, "backup_bucket_full",
                  "enlarge the bucket, expire its old versions, or set backup.enable=false on large topics",
                  "The bucket is still full after a reset, and has no restore point");
    } else if (status->cannot_free_space) {
        check_add(c, CHECK_WARNING, "backup_bucket_full",
                  "enlarge the bucket; if it has versioning, expire its old versions; otherwise delete all restore "
                  "points with: cairn backup reset",
                  "The bucket is full, and no space can be freed without giving up the newest restore point");
    } else if (status->bucket_full) {
        check_add(c, CHECK_WARNING, "backup_bucket_full",
                  "enlarge the bucket, or lower backup.retention.ms and backup.delete.delay.ms",
                  "The bucket is full. Older restore points are deleted as they expire");
    }
    if (status->too_large[0] != '\0') {
        check_add(c, CHECK_WARNING, "backup_too_large", "cairn backup describe",
                  "The backup could not be restored into a cluster of this size: %s", status->too_large);
    }
    if (status->n_missing > 0) {
        check_add(c, CHECK_WARNING, "backup_objects_missing",
                  "cairnd bucket verify URL [--endpoint URL], as in the bucket.* configs",
                  "Objects that restore points need are missing from the bucket (%" PRIu64 "), such as %s",
                  status->missing_objects, status->missing[0]);
    }
    if (status->n_unreadable > 0) {
        check_add(c, CHECK_WARNING, "backup_objects_unreadable", "cairn backup describe",
                  "Objects of the backup cannot be read (%" PRIu64 "), such as: %.400s", status->unreadable_objects,
                  status->unreadable[0]);
    }
    free(status);
}

const char *check_missing_key_fix(const struct check *c)
{
    if (service_keyring_error(c->service)[0] != '\0') {
        return "correct bucket.keys.file, or the node's access to Vault";
    }
    if (cluster_config_bucket_key(service_metadata(c->service)).fingerprint == 0 &&
        service_upload_key(c->service).fingerprint != 0) {
        return "cairn config alter bucket.key=NAME";
    }
    return "copy the key's line from another node to bucket.keys.file, and check with: cairn bucket keys";
}

void check_bucket_keys(struct check *c)
{
    const char *error = service_keyring_error(c->service);
    uint32_t node = service_self(c->service);
    char errmsg[ERRMSG_SIZE];

    if (error[0] != '\0') {
        check_add(c, CHECK_WARNING, "bucket_keys_not_loaded", check_missing_key_fix(c),
                  "Node %u cannot load its keyring, and keeps the keys that it has: %s", node, error);
    }
    if (service_bucket_key(c->service, NULL, errmsg) != 0) {
        check_add(c, CHECK_WARNING, "bucket_key_missing", check_missing_key_fix(c),
                  "Node %u uploads nothing to the bucket: %s", node, errmsg);
    } else if (service_backup_lacks_key(c->service, errmsg)) {
        check_add(c, CHECK_WARNING, "bucket_key_missing", check_missing_key_fix(c),
                  "Node %u lacks a key that the backup needs: %s", node, errmsg);
    }
}

static void check_origin(struct check *c, const struct restore_job *job)
{
    const Cairn__Native__RestoreSpec *spec = job->spec;
    uint64_t left_bytes = spec->remote_bytes - MIN(job->remote_copied_bytes, spec->remote_bytes);

    if (job->lost_segments > 0) {
        check_add(c, CHECK_WARNING, "restore_segments_lost", "cairn restore lost",
                  "Segments of restored topics are missing, corrupt or without their key (%" PRIu64
                  "), and consumers wait at them",
                  job->lost_segments);
    }
    if (job->copy_state == RESTORE_COPY_PENDING && job->phase != RESTORE_COPYING) {
        check_add(c, job->problem[0] != '\0' ? CHECK_WARNING : CHECK_NOTE, "restore_needs_origin",
                  "cairn restore describe", "Restored topics have %" PRIu64 " bytes that are only in %.200s%s%.300s",
                  left_bytes, spec->url, job->problem[0] != '\0' ? ", and copying them fails: " : "", job->problem);
    }
}

void check_restore(struct check *c)
{
    const struct restore_job *job = metadata_fsm_restore_job(service_metadata(c->service));

    if (restore_job_needs_origin(job)) {
        check_origin(c, job);
    }
    if (job != NULL && job->phase == RESTORE_FAILED) {
        check_add(c, CHECK_WARNING, "restore_failed",
                  job->spec->resumable ? "cairn restore resume, or cairn restore cancel" : "cairn restore cancel",
                  "A restore has failed: %.400s", job->problem);
    } else if (job != NULL && job->phase != RESTORE_FILLING) {
        check_add(c, CHECK_NOTE, "restore_unfinished",
                  job->phase == RESTORE_READY ? "cairn restore finish" : "cairn restore describe",
                  job->phase == RESTORE_READY ? "Restored topics are read-only until the restore is finished"
                                              : "A restore is in progress");
    }
}
