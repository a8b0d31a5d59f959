/* The state of the backup on the metadata leader, and the steps of its jobs.
 *
 * The job "backup" takes one restore point in each round, which this code calls a run. Its instance is the struct
 * backup_leader. After a run, the job "backup_maintenance" deletes old objects and looks for missing ones. It uses the
 * leader's state, and is cancelled when that stops. Hub thread. */
#ifndef CAIRN_SERVICE_BACKUP_INTERNAL_H
#define CAIRN_SERVICE_BACKUP_INTERNAL_H

#include <assert.h>

#include "node/fsm/age.h"
#include "node/fsm/metadata/cluster_config.h"
#include "node/fsm/metadata/metadata_backup.h"
#include "node/service/backup/backup_bucket.h"
#include "node/service/backup/backup_rules.h"
#include "node/service/backup/service_backup.h"
#include "node/service/keyring/service_keyring.h"
#include "node/service/service_internal.h"
#include "node/service/task/job.h"
#include "node/service/task/peer.h"
#include "node/shard/backup/backup.h"
#include "proto/native/merge.h"

#define BACKUP_STEP(name) CAIRN__BACKUP__STEP__STEP_##name
#define BACKUP_STATE(name) CAIRN__NATIVE__BACKUP_STATE__BACKUP_##name
#define BACKUP_MEMBERS_MAX (METADATA_MEMBERS_MAX * SHARDS_MAX)
#define BACKUP_MISSING_NAMED 10
#define BACKUP_RESERVE_OBJECT_BYTES (UINT64_C(1) << 20)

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
    bool resets;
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
    uint64_t begin;               /* see struct backup_release */
    /* backup_rounds.c */
    uint32_t attempts;
    uint64_t attempt;
    Cairn__Backup__Step step;
    bool unconfirmed;
    bool has_guarded_port;       /* on some node */
    char void_text[ERRMSG_SIZE]; /* not empty: the attempt is void */
    struct point_commit *commits;
    size_t n_commits;
    uint64_t new_groups;   /* partitions with this group id or a higher one were created after round 2 */
    bool new_coordinators; /* the same for the coordinators */
    /* backup_point.c */
    struct point *draft;
    uint32_t *owners; /* for each of its rows: the member that uploads it, plus 1 */
    const struct point_row *early_copies[BACKUP_EARLY_COPIES];
    uint64_t metadata_index;
    struct cipher cipher;  /* signs it. Its key is also that of the orders */
    uint64_t carried_keys; /* of the tier rows that it takes from the base */
    bool deletes_all;      /* it only drafts the floor for the deletion after a reset */
    bool holds_segments;   /* its orders stop the uploads of segments */
    uint64_t upload_until_ms;
    struct uuid cluster; /* a worker encodes the draft with these three */
    struct buf *object;
    int encode_error;
    struct task_bucket_request put;
    int put_error; /* the point was not written; then @put deletes its packs */
    char put_errmsg[BUCKET_ERRMSG_SIZE];
};

/* Since the last point that was written (backup_release.c). */
struct backup_unwritten {
    struct age age;         /* continues that of the base */
    uint64_t expired;       /* the oldest point that had not expired, ... */
    int64_t expired_age_ms; /* ... at this age */
    uint64_t floor;         /* to be committed: see struct backup_release */
    struct point *draft;    /* after a reset: it stands in for the floor */
};

/* Whether the bucket has room, as of the last run that has uploaded (backup_release.c). */
struct backup_space {
    bool is_full;
    bool holds_segments; /* the shards upload no segments */
    uint32_t held_runs;  /* space has been freed for so many more runs */
    /* Estimates: ... */
    uint64_t waiting_bytes;  /* ... what the next complete point must upload, ... */
    uint64_t copies_bytes;   /* ... new full copies of all groups that need packs, ... */
    uint64_t released_bytes; /* ... and the full copies and segments that only older points need */
};

/* backup_reserve.c */
struct backup_reserve {
    enum {
        RESERVE_UNKNOWN, /* this leader has not listed it */
        RESERVE_KEPT,
        RESERVE_WANTED /* it is deleted as soon as the shards hold their segments */
    } state;
    uint32_t objects;
    uint64_t copies_before; /* groups that need the packs of an earlier point get full copies. 0: none are left */
    uint64_t runs_ended;    /* when the step ran last */
};

/* Where a partition's segments began after the last deletion. */
struct segments_start {
    uint64_t group;
    int64_t offset;
};

struct backup_leader {
    struct service *service;
    struct job *job;
    uint64_t generation;
    Cairn__Backup__Location location; /* its strings belong to the task */
    struct source source;             /* opened by the first run */
    struct point *base;               /* the newest point of the chain, if it was read or written; else NULL */
    bool distrusts_base;              /* anybody can have written it, so all groups are uploaded again */
    uint64_t tried_key;               /* the fingerprint of bucket.key when the last run began */
    struct backup_run *run;           /* NULL: none is under way */
    struct backup_member members[BACKUP_MEMBERS_MAX];
    uint32_t n_members;

    uint64_t due_from_ms; /* the next run begins an interval after this time, ... */
    uint64_t sooner_ms;   /* ... or this long after it, if that is less. 0: not sooner */
    bool wanted;          /* ... or at once */
    bool claim_wanted;
    bool reset_wanted;

    struct point *floor;    /* the one that the last deletion went by */
    uint64_t swept;         /* the number of the floor for which nothing is left to delete */
    uint64_t swept_whole;   /* the same, after a deletion that has listed everything and skipped nothing */
    int64_t checked_age_ms; /* when the last check began; 0: there was none */
    bool check_wanted;
    struct backup_unwritten unwritten;
    struct backup_space space;
    struct backup_reserve reserve;
    /* A deletion lists only what has changed since the one before, but now and then everything. */
    uint32_t partial_sweeps;       /* since it last listed everything, ... */
    uint64_t whole_sweep_ms;       /* ... at this time */
    struct segments_start *starts; /* sorted by group */
    size_t n_starts;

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
    uint64_t resets;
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
uint64_t backup_leader_generation(struct service *s, uint64_t key); /* of its jobs */
void backup_start_maintenance(struct backup_leader *l);             /* if it is due */
void backup_leader_want(struct backup_leader *l, Cairn__Native__BackupAction action);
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
/* backup_origins.c: for each of these two. @drafted is the row that @tier was before its uploads. */
void backup_origins_draft(struct backup_leader *l);
void backup_origins_follow(struct point *point, const struct point *base, const struct point_tier *drafted,
                           struct point_tier *tier);
int64_t backup_origin_needed_until_ms(const struct backup_leader *l); /* 0: no unexpired point borrows */

/* backup_keys.c: the keys that the draft lists. */
int backup_keys_draft(struct backup_leader *l) MUST_USE; /* Errors: ERR_NOMEM, ERR_MALFORMED */
bool backup_row_has_old_key(const struct backup_run *run, const struct point_row *row);
void backup_keys_finish(struct backup_leader *l); /* when its rows and its expiry are final */
/* Adds the keys of the backup and of @survey to @status, in the memory of @t. @l may be NULL. */
struct key_survey;
void backup_keys_describe(struct task *t, const struct backup_leader *l, struct key_survey *survey,
                          Cairn__Native__BackupResponse *status);

/* backup_release.c */
struct backup_release backup_release_next(const struct backup_leader *l); /* for the next PointTaken */
const struct object_ref *backup_floor(const struct backup_leader *l);     /* it has a base. Zeroed: none yet */
uint64_t backup_begin(const struct backup_leader *l);                     /* as committed */
bool backup_is_resetting(const struct backup_leader *l); /* the points before that may not be deleted yet */
void backup_release_clear(struct backup_leader *l);      /* it has a new base */
/* For how long this node has had @base and the present retention in its metadata (backup_shards.c). */
uint64_t backup_unchanged_for_ms(const struct service *s, uint64_t base);
void backup_expire_unwritten(struct backup_leader *l);           /* the bucket had no room for the run's draft */
void backup_space_estimate(struct backup_leader *l);             /* after the uploads, before backup_tiers_finish() */
bool backup_space_holds_segments(const struct backup_leader *l); /* for the orders of a run */
void backup_space_note_run(struct backup_leader *l, bool is_full);
void backup_space_note_freed(struct backup_leader *l);
bool backup_space_cannot_be_freed(const struct backup_leader *l);

/* The steps of the maintenance: backup_sweep.c, backup_reserve.c and backup_check.c. Each does nothing unless it is
 * due. */
task_hook backup_sweep, backup_update_reserve, backup_check;
bool backup_sweep_is_due(const struct backup_leader *l);
bool backup_reserve_is_due(const struct backup_leader *l);
bool backup_check_is_due(const struct backup_leader *l);
bool backup_is_being_restored(const struct backup_leader *l); /* by this cluster: nothing may be deleted */

/* The handlers in backup_probe.c and backup_status.c. */
task_cb backup_handle_probe, backup_handle_status;

#endif
