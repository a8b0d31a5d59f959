/* Shared by the files of this folder. Hub thread. */
#ifndef CAIRN_SERVICE_BACKUP_INTERNAL_H
#define CAIRN_SERVICE_BACKUP_INTERNAL_H

#include "node/fsm/metadata/cluster_config.h"
#include "node/fsm/metadata/metadata_backup.h"
#include "node/service/backup/service_backup.h"
#include "node/service/service_internal.h"
#include "node/shard/backup/backup.h"
#include "proto/bucket/point.h"
#include "proto/native/merge.h"

#define BACKUP_STEP(name) CAIRN__BACKUP__STEP__STEP_##name
#define BACKUP_MEMBERS_MAX (METADATA_MEMBERS_MAX * SHARDS_MAX)
#define BACKUP_MISSING_NAMED 10
#define BACKUP_READ_TRIES 3 /* of an object whose hash is wrong: it may have been damaged on its way */

typedef Cairn__Backup__Ask BackupAsk;
typedef Cairn__Backup__Answer BackupAnswer;

struct backup_feature {
    struct service *service;
    struct backup_leader *leader; /* while this node leads the metadata, and bucket.url is set */
    struct list asks;             /* to other nodes */
    struct list serving;          /* their questions that a shard has */
    struct list checks;           /* of new settings, that this node runs, ... */
    struct list probes;           /* ... and its part in those of any node */
    struct shard_tick {
        struct backup_tick tick;
        bool busy;
    } ticks[SHARDS_MAX];
    uint64_t tick_ms;
    /* It cannot be cancelled, so it outlives its leader. */
    struct cluster_proposal proposal;
    bool proposing;
};

/* ---- backup_asks.c: questions between nodes ---- */

/* Takes over @answer. If that is NULL, the node has not answered. */
typedef void backup_answered_cb(void *owner, uint32_t tag, BackupAnswer *answer);
/* @done runs once, perhaps inside the call, unless @owner is NULL or disowns the question. */
void backup_ask(struct backup_feature *f, uint32_t node, const BackupAsk *ask, backup_answered_cb *done, void *owner,
                uint32_t tag);
void backup_asks_disown(struct backup_feature *f, const void *owner);
void backup_reply(struct backup_feature *f, uint32_t node, uint64_t id, const BackupAnswer *answer);
void backup_ask_shard(struct backup_feature *f, uint32_t node, uint64_t id, BackupAsk *ask); /* takes over @ask */
void backup_asks_free(struct backup_feature *f);

/* ---- backup_probe.c ---- */

void backup_probe_serve(struct backup_feature *f, uint32_t node, uint64_t id, BackupAsk *ask); /* takes over @ask */
void backup_probes_stop(struct backup_feature *f);
void backup_probes_free(struct backup_feature *f);

/* ---- the metadata leader ---- */

/* A shard of a living node, in one attempt. */
struct backup_member {
    uint32_t node;
    uint32_t shard;
    bool active;            /* it takes part */
    bool asked;             /* and its answer is awaited */
    BackupAnswer *reported; /* its answer in round 4 */
    bool has_order;
    Cairn__Native__BackupNode stats;
    char error[ERRMSG_SIZE];
};

/* A run takes one point. Its steps follow each other in this order. */
struct backup_run {
    bool claims;
    /* backup_chain.c */
    struct metadata_backup known; /* as of its beginning */
    bool lists_all;
    struct found_point {
        struct object_name name;
        uint64_t size;
    } base, own, foreign, newest; /* what the listing has found. Zeroed: nothing */
    struct found_point chosen;
    uint32_t read_tries;
    uint64_t claimed; /* see struct metadata_backup */
    /* backup_rounds.c */
    uint32_t attempts;
    uint64_t attempt;
    Cairn__Backup__Step step;
    uint32_t awaited;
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
};

struct backup_leader {
    struct backup_feature *feature;
    struct service *service;
    uint64_t term;
    Cairn__Backup__Location location; /* owns its strings */
    struct bucket *bucket;
    struct bucket_request request; /* of the run */
    struct timer timer;            /* its next step */
    struct point *base;            /* the newest point of the chain, if it was read or written; else NULL */
    bool running;
    struct backup_run run;
    struct backup_member members[BACKUP_MEMBERS_MAX];
    uint32_t n_members;

    uint64_t due_from_ms; /* the next run begins an interval after this time, ... */
    uint64_t sooner_ms;   /* ... or this long after it, if that is less. 0: not sooner */
    bool wanted;          /* ... or at once */
    bool claim_wanted;

    struct backup_sweep *sweep;
    struct point *floor; /* the one that the last deletion went by */
    uint64_t swept;      /* the number of the floor for which nothing is left to delete */
    struct backup_check *check;
    int64_t checked_age_ms; /* when the last check began; 0: there was none */

    /* For the status. */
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

/* Run @step from the loop, so that answers inside a call do not nest. */
static inline void backup_continue(struct backup_leader *l, void (*step)(struct timer *timer), uint64_t delay_ms)
{
    l->timer.fire = step;
    env_timer_start(l->service->env, &l->timer, delay_ms);
}

/* backup_leader.c */
void backup_leader_follow(struct backup_feature *f); /* begin or end to lead, as the metadata says now */
void backup_leader_free(struct backup_feature *f);
void backup_leader_want(struct backup_leader *l, bool claim);
/* Both for the log and the status. */
void backup_note(struct backup_leader *l, const char *event, const char *text);
void backup_run_failed(struct backup_leader *l, Cairn__Native__BackupState state, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
void backup_run_succeeded(struct backup_leader *l);

/* The steps of a run. Each ends by calling the next one, or backup_run_failed(). */
void backup_chain_begin(struct backup_leader *l);
void backup_rounds_begin(struct backup_leader *l);
void backup_point_begin(struct backup_leader *l);
/* backup_tiers.c: the draft's rows for segments. Errors: ERR_NOMEM. */
int backup_tiers_draft(struct backup_leader *l) MUST_USE; /* from the metadata that its other rows follow */
void backup_tiers_finish(struct backup_leader *l);        /* when these are final */
void backup_member_note_stats(struct backup_member *member, const BackupAnswer *answer);
void backup_members_clear(struct backup_leader *l);

/* backup_sweep.c, backup_check.c. One of them runs at a time. */
bool backup_sweep_begin(struct backup_leader *l); /* false: none is due */
void backup_sweep_free(struct backup_leader *l);
void backup_check_begin(struct backup_leader *l); /* if one is due */
void backup_check_free(struct backup_leader *l);

/* backup_status.c */
void backup_status_serve(struct backup_feature *f, uint32_t node, uint64_t id, Cairn__Native__BackupAction action);

#endif
