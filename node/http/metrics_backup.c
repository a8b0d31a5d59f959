/* Backups, restores and erasure. The metadata's leader reports the backup of the whole cluster. */
#include <stdio.h>
#include <stdlib.h>

#include "node/fsm/metadata/metadata_restore_job.h"
#include "node/http/metrics.h"
#include "node/service/backup/service_backup.h"
#include "node/service/erase/service_erase.h"

typedef Cairn__Native__BackupResponse Status;

static void single(struct metrics *m, const char *name, enum metrics_type type, const char *help, bool known,
                   uint64_t value)
{
    metrics_family(&m->text, name, type, help);
    if (known) {
        metrics_sample(&m->text, name, NULL, 0, (int64_t)value);
    }
}

static void seconds(struct metrics *m, const char *name, const char *help, bool known, int64_t ms)
{
    metrics_family(&m->text, name, METRICS_GAUGE, help);
    if (known) {
        metrics_sample_seconds(&m->text, name, NULL, 0, ms > 0 ? (uint64_t)ms : 0, 1000);
    }
}

static void by_node(struct metrics *m, const Status *s)
{
#define FIELD(name) offsetof(Cairn__Native__BackupNode, name)
    static const struct metrics_row rows[] = {
        {"cairn_backup_puts_total", METRICS_COUNTER, METRICS_NUMBER_U64, FIELD(puts), "Uploads, including retries."},
        {"cairn_backup_other_requests_total", METRICS_COUNTER, METRICS_NUMBER_U64, FIELD(other_requests),
         "Other requests to the bucket."},
        {"cairn_backup_request_errors_total", METRICS_COUNTER, METRICS_NUMBER_U64, FIELD(errors),
         "Failed requests, including those whose retry succeeded."},
        {"cairn_backup_written_bytes_total", METRICS_COUNTER, METRICS_NUMBER_U64, FIELD(bytes_written),
         "Bytes uploaded."},
        {"cairn_backup_waiting_bytes", METRICS_GAUGE, METRICS_NUMBER_U64, FIELD(bytes_waiting),
         "An estimate of the bytes that are due for upload."},
    };
    char number[16];

    for (size_t r = 0; r < sizeof rows / sizeof rows[0]; r++) {
        metrics_family(&m->text, rows[r].name, rows[r].type, rows[r].help);
        for (size_t i = 0; i < s->n_nodes; i++) {
            (void)snprintf(number, sizeof number, "%u", s->nodes[i]->node);
            metrics_row_sample(&m->text, &rows[r], s->nodes[i], &(struct metrics_label){"of_node", number}, 1);
        }
    }
}

static void restore(struct metrics *m)
{
    const struct restore_job *job = metadata_fsm_restore_job(service_metadata(m->service));
    uint64_t bytes = job != NULL ? job->remote_copied_bytes : 0;

    for (uint32_t i = 0; job != NULL && i < job->n_nodes; i++) {
        bytes += job->nodes[i].bytes;
    }
    single(m, "cairn_restore_bytes", METRICS_GAUGE, "What the present restore copies, over all replicas and segments.",
           job != NULL, job != NULL ? job->spec->disk_bytes + job->spec->remote_bytes : 0);
    single(m, "cairn_restore_copied_bytes", METRICS_GAUGE, "Bytes that the present restore has copied.", job != NULL,
           bytes);
}

static void erasure(struct metrics *m)
{
    Cairn__Native__EraseResponse e = service_erase_status(m->service);

    seconds(m, "cairn_erasure_disks_age_seconds", "Whatever was deleted longer ago has left the files of all nodes.",
            e.disks_ms != 0, e.now_ms - e.disks_ms);
    seconds(m, "cairn_erasure_bucket_age_seconds", "Whatever was deleted longer ago has left the bucket.",
            e.bucket_ms != 0, e.now_ms - e.bucket_ms);
    seconds(m, "cairn_erasure_remaining_seconds",
            "The time until the oldest deletion that may be incomplete misses erase.deadline.ms.", e.due_ms != 0,
            e.due_ms - e.now_ms);
}

void metrics_backup(struct metrics *m)
{
    static const Status none = CAIRN__NATIVE__BACKUP_RESPONSE__INIT;
    Status *own = service_backup_status(m->service);
    const Status *s = own != NULL ? own : &none;

    seconds(m, "cairn_backup_age_seconds", "The age of the newest complete restore point.", s->newest_complete != NULL,
            s->newest_complete != NULL ? s->now_ms - s->newest_complete->time_ms : 0);
    seconds(m, "cairn_backup_pause_seconds", "How long the last point delayed commits of transactions and queues.",
            own != NULL, s->pause_last_ms);
    single(m, "cairn_backup_stale_groups", METRICS_GAUGE, "Raft groups that the newest point has in an older state.",
           own != NULL, s->stale_groups);
    single(m, "cairn_backup_missing_objects", METRICS_GAUGE, "Objects that the last check of the bucket did not find.",
           own != NULL, s->missing_objects);
    single(m, "cairn_backup_unreadable_objects", METRICS_GAUGE,
           "Objects that the background verification could not read, or found corrupt.", own != NULL,
           s->unreadable_objects);
    seconds(m, "cairn_backup_verified_age_seconds",
            "How long ago the last verification began that found the whole backup intact.", s->verified_ms != 0,
            s->now_ms - s->verified_ms);
    by_node(m, s);
    restore(m);
    erasure(m);
    free(own);
}
