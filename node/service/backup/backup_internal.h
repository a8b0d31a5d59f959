/* The state of the backup on the metadata leader, and the steps of its jobs.
 *
 * The job "backup" takes one restore point in each round, which this code calls a run. Its instance is the struct
 * backup_leader. After a run, the job "backup_maintenance" deletes old objects and looks for missing ones. It uses the
 * leader's state, and is cancelled when that stops. Hub thread. */
#ifndef CAIRN_SERVICE_BACKUP_INTERNAL_H
#define CAIRN_SERVICE_BACKUP_INTERNAL_H

#include <assert.h>

#include "node/fsm/metadata/cluster_config.h"
#include "node/fsm/metadata/metadata_backup.h"
#include "node/service/backup/backup_bucket.h"
#include "node/service/backup/service_backup.h"
#include "node/service/service_internal.h"
#include "node/service/task/job.h"
#include "node/service/task/peer.h"
#include "node/shard/backup/backup.h"
#include "proto/native/merge.h"

#define BACKUP_STEP(name) CAIRN__BACKUP__STEP__STEP_##name
#define BACKUP_STATE(name) CAIRN__NATIVE__BACKUP_STATE__BACKUP_##name
#define BACKUP_MEMBERS_MAX (METADATA_MEMBERS_MAX * SHARDS_MAX)
#define BACKUP_MISSING_NAMED 10

/* The messages of PEER_BACKUP. */
typedef Cairn__Backup__Ask BackupRequest;
typedef Cairn__Backup__Answer BackupResponse;

/* A shard of a live node, in one attempt. */
struct backup_member {
    uint32_t node;
    uint32_t shard;
    bool active;              /* it takes part */
    BackupResponse *reported; /* its response to STEP_RESUME */
    bool has_order;
    Cairn__Native__BackupNode stats;
    char error[ERRMSG_SIZE];
};

struct backup_run {
    bool claims;
    bool is_awaited; /* an operator has asked for it */
    /* backup_chain.c */
    struct backup_read read;
    struct metadata_backup known; /* as of its beginning */
    bool lists_all;
    struct found_point {
        struct object_name name;
        uint64_t size;
    } base, own, foreign, newest; /* what the listing has found. Zeroed: nothing */
    uint64_t claimed;             /* see struct metadata_backup */
    /* backup_rounds.c */
    uint32_t attempts;
    uint64_t attempt;
    Cairn__Backup__Step step;
    bool unconfirmed;
    char void_text[ERRMSG_SIZE]; /* not empty: the attempt is void */
    struct point_commit *commits;
    size_t n_commits;
    uint64_t new_groups;   /* partitions with this group id or a higher one were created after round 2 */
    bool new_coordinators; /* the same for the coordinators */
    /* backup_point.c */
    struct point *draft;
    uint32_t *owners; /* for each of its rows: the member that uploads it, plus 1 */
    uint64_t metadata_index;
    uint64_t upload_until_ms;
    struct uuid cluster; /* a worker encodes the draft with these three */
    struct buf *object;
    int encode_error;
    struct task_bucket_request put;
};

struct backup_leader {
    struct service *service;
    struct job *job;
    uint64_t generation;
    Cairn__Backup__Location location; /* its strings belong to the task */
    struct source source;             /* opened by the first run */
    struct point *base;               /* the newest point of the chain, if it was read or written; else NULL */
    struct backup_run *run;           /* NULL: none is under way */
    struct backup_member members[BACKUP_MEMBERS_MAX];
    uint32_t n_members;

    uint64_t due_from_ms; /* the next run begins an interval after this time, ... */
    uint64_t sooner_ms;   /* ... or this long after it, if that is less. 0: not sooner */
    bool wanted;          /* ... or at once */
    bool claim_wanted;

    struct point *floor;    /* the one that the last deletion went by */
    uint64_t swept;         /* the number of the floor for which nothing is left to delete */
    int64_t checked_age_ms; /* when the last check began; 0: there was none */

    /* For the status. */
    char too_large[ERRMSG_SIZE]; /* backup_fit.c; empty: the newest point fits */
    Cairn__Native__BackupState state;
    uint64_t runs_ended;
    char error[BUCKET_ERRMSG_SIZE + ERRMSG_SIZE];
    int64_t error_ms;
    uint32_t pause_last_ms;
    uint32_t pause_max_ms;
    uint64_t attempts_void;
    uint64_t deleted;
    int64_t checked_ms;
    struct backup_missing {
        uint64_t n;
        char names[BACKUP_MISSING_NAMED][OBJECT_NAME_SIZE];
    } missing;
};

static inline int64_t backup_config(const struct backup_leader *l, enum cluster_config id)
{
    return cluster_config_number(service_metadata(l->service), id);
}

static inline const struct uuid *backup_cluster(const struct backup_leader *l)
{
    return metadata_fsm_cluster_id(service_metadata(l->service));
}

static inline void backup_call(struct task *t, uint32_t node, const BackupRequest *request, peer_response_cb *cb,
                               void *data)
{
    task_call(t, &(struct peer_call){.name = PEER_BACKUP, .request = request, .node = node, .data = data}, cb);
}

static inline const char *backup_error_text(const BackupResponse *response)
{
    return response->text[0] != '\0' ? response->text : err_text((int)response->error);
}

/* backup_leader.c */
struct backup_leader *backup_leader_find(const struct service *s); /* NULL: the job does not run here */
bool backup_leader_is_settled(struct service *s); /* false: the scheduler has yet to start, replace or cancel the job */
void backup_leader_want(struct backup_leader *l, bool claim);
/* Reports an error of either job to the log, the backup's status and the scheduler. */
void backup_report_error(struct task *t, const char *event, const char *text);
/* Both end the run. */
void backup_run_failed(struct task *t, Cairn__Native__BackupState state, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
void backup_run_succeeded(struct task *t);

/* The steps of a run: backup_chain.c, backup_rounds.c and backup_point.c. */
task_hook backup_find_base;
task_hook backup_prepare, backup_pause, backup_index_coordinators, backup_index_partitions, backup_resume,
    backup_review_attempt;
task_hook backup_commit_point, backup_upload_packs, backup_write_point;
void backup_member_note_stats(struct backup_member *member, const BackupResponse *response);
void backup_members_clear(struct backup_leader *l);
/* backup_tiers.c: the draft's rows for segments. Errors: ERR_NOMEM. */
int backup_tiers_draft(struct backup_leader *l) MUST_USE; /* from the metadata that its other rows follow */
void backup_tiers_finish(struct backup_leader *l);        /* when these are final */

/* The steps of the maintenance: backup_sweep.c and backup_check.c. Each does nothing unless it is due. */
task_hook backup_sweep, backup_check;
bool backup_sweep_is_due(const struct backup_leader *l);
bool backup_check_is_due(const struct backup_leader *l);

/* The handlers in backup_probe.c and backup_status.c. */
task_cb backup_handle_probe, backup_handle_status;

#endif
