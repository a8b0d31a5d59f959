/* A restore goes through phases, which the metadata records (struct restore_job). A phase's work is done by background
 * jobs that run while the restore is in that phase. Each has one round, and leaves its result in a struct restore_work.
 * The job "restore_progress" reads these results, and proposes the next phase. Hub thread. */
#ifndef CAIRN_SERVICE_RESTORE_INTERNAL_H
#define CAIRN_SERVICE_RESTORE_INTERNAL_H

#include <assert.h>

#include "node/fsm/metadata/metadata_restore_job.h"
#include "node/fsm/partition/restored.h"
#include "node/service/backup/backup_bucket.h"
#include "node/service/backup/space_plan.h"
#include "node/service/restore/service_restore.h"
#include "node/service/service_internal.h"
#include "node/service/task/job.h"
#include "node/shard/log_space.h"
#include "node/shard/restore/block_replay.h"
#include "raft/bucket/read/point_reader.h"

#define RESTORE_PROPOSAL_TIMEOUT_MS 10000u

static inline const struct restore_job *restore_job_of(const struct service *s)
{
    return metadata_fsm_restore_job(service_metadata(s));
}

static inline Cairn__Command__MetadataCommand restore_command(Cairn__Native__ChangeRestore *change)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;

    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_CHANGE_RESTORE;
    command.change_restore = change;
    return command;
}

/* Proposes a result of the present attempt's work. */
static inline void restore_propose(struct task *t, Cairn__Native__ChangeRestore *change, task_reply_cb *cb)
{
    Cairn__Command__MetadataCommand command = restore_command(change);

    change->id = restore_job_of(t->service)->id;
    change->attempt = restore_job_of(t->service)->attempt;
    task_propose(t, &command, RESTORE_PROPOSAL_TIMEOUT_MS, cb);
}

/* ---- restore_work.c: the instance of a phase's job ---- */

struct restore_work {
    uint64_t attempt; /* restore_attempt() */
    enum restore_work_state { RESTORE_RUNNING, RESTORE_DONE, RESTORE_GAVE_UP } state;
    uint64_t bytes;
    bool has_only_lost; /* of the segments: it is running, but only repeats those that cannot be read */
    char problem[RESTORE_TEXT_SIZE];
    struct source source; /* its reads wait while the bucket is down */
    struct object_ref point;
};
task_hook restore_work_init, restore_work_stop, restore_work_free;
void restore_work_check(const struct task *t);
void restore_work_tick(struct job *job);
/* The fields of a struct job_kind that are the same for all phases. */
#define RESTORE_WORK_FIELDS                                                                                            \
    .tick = restore_work_tick, .pause_ms = JOB_NEVER,                                                                  \
    .instance = {sizeof(struct restore_work), restore_work_init, restore_work_stop, .free = restore_work_free,         \
                 .check = restore_work_check}

uint64_t restore_attempt(const struct restore_job *job); /* differs for each restore, and each time it is resumed */
/* A generation: restore_attempt() while the restore is in @phase, otherwise 0. So a step always finds the restore. */
uint64_t restore_in_phase(const struct service *s, enum restore_phase phase);
uint64_t restore_in_background(const struct service *s); /* likewise, while it copies segments after it was ready */
/* Only a step is sure to find its restore. A callback may run after that has ended or was resumed. */
bool restore_work_is_current(const struct task *t);
task_hook restore_open_backup; /* a step */
/* These two end the round, and the first call counts. A failure ends the whole restore. */
task_hook restore_work_done;
void restore_work_failed(struct task *t, const char *problem);
void restore_work_note(struct task *t, const char *problem);    /* an error that will be retried; empty: it is over */
const char *restore_work_problem(const struct restore_work *w); /* why it waits or gave up; empty: it does not */
/* As backup_source_open(), for the bucket that @spec names. */
int restore_source_open(struct task *t, const Cairn__Native__RestoreSpec *spec, struct bucket_params limits,
                        struct source *source, char *errmsg) MUST_USE;

/* ---- restore_saved.c: the metadata and the coordinators, as they were at a point ---- */

typedef void restore_saved_cb(struct task *t, int status, const char *errmsg);
/* It is in the memory of a task, zeroed. The task's `stop` hook closes it. */
struct restore_saved {
    const struct metadata_fsm *metadata; /* these two are valid from @done on */
    const struct point *point;
    /* With RestoreSpec.skips_damaged: for the metadata and each coordinator, the object that has cut it short. */
    struct object_name damaged[1 + METADATA_COORDINATORS_MAX];
    int64_t times_ms[1 + METADATA_COORDINATORS_MAX]; /* of their last entries */

    /* private */
    struct task_op op;
    restore_saved_cb *done;
    bool skips_damaged;
    bool with_coordinators;
    struct source *source;
    struct point_reader *reader;
    struct older_metadata *older;
    struct block_replay replays[1 + METADATA_COORDINATORS_MAX];
};

/* An operation of @t. The offsets of the point's decided transactions count as committed. */
void restore_saved_read(struct task *t, struct restore_saved *saved, struct source *source,
                        const Cairn__Native__RestoreSpec *spec, bool with_coordinators, restore_saved_cb *done);
void restore_saved_close(struct restore_saved *saved);
const struct consumer_groups *restore_saved_coordinator(const struct restore_saved *saved, uint32_t i); /* NULL: none */
bool restore_saved_has(const struct restore_saved *saved, const struct metadata_topic *t); /* it was backed up */
/* The point lacks @t, although the metadata has it in the backup, because damage has cut the metadata short. */
bool restore_saved_dropped(const struct restore_saved *saved, const struct metadata_topic *t);
/* Whether @spec restores @t, a topic of the saved metadata. */
bool restore_selects(const struct restore_saved *saved, const Cairn__Native__RestoreSpec *spec,
                     const struct metadata_topic *t);
/* Whether @t is a schedule topic that is restored with schedule.paused=true, because its target may not match it. */
bool restore_pauses_schedule(const struct restore_saved *saved, const Cairn__Native__RestoreSpec *spec,
                             const struct metadata_topic *t);
/* How many replicas the partitions of @t get here. */
uint32_t restore_replication(const struct service *s, const struct metadata_topic *t);

static inline bool restore_is_whole(const Cairn__Native__RestoreSpec *spec)
{
    return spec->n_topics == 0;
}

/* Of a log that a restore may fill. Beside other topics, it leaves room for their producers. */
static inline unsigned restore_fill_percent(const Cairn__Native__RestoreSpec *spec)
{
    return restore_is_whole(spec) ? WAL_LEVEL_FILL : WAL_LEVEL_WARN;
}

static inline const char *restore_name(const Cairn__Native__RestoreSpec *spec, const struct metadata_topic *t)
{
    return spec->new_name[0] != '\0' ? spec->new_name : t->name;
}

/* Whether this cluster has made the backup. */
static inline bool restore_is_from_here(const struct service *s, const Cairn__Native__RestoreSpec *spec)
{
    return memcmp(spec->cluster.data, cluster_uuid(service_cluster(s))->bytes, sizeof(struct uuid)) == 0;
}

/* ---- restore_forecast.c: finds out why a restore would fail after it has started ---- */

/* It is in the memory of a task, whose `stop` hook closes it. The caller sets the first part, and zeroes the rest. */
struct restore_forecast {
    const struct restore_saved *saved;
    Cairn__Native__RestoreSpec *spec; /* gets the nodes' space */
    struct source *source;            /* NULL: do not look for missing objects */
    void (*done)(struct task *t, struct restore_forecast *forecast);
    struct restore_obstacle {
        int error; /* 0: there is none */
        char text[RESTORE_TEXT_SIZE];
    } space, schemas;
    int error;                             /* 0: no object that is needed is missing */
    char text[RESTORE_TEXT_SIZE];          /* without an error: a damaged object that would be skipped, or empty */
    char chain_damage[BUCKET_ERRMSG_SIZE]; /* point_reader_chain_damage() */
    char given_up[BUCKET_ERRMSG_SIZE];     /* the first text of segment_verify.given_up */

    /* private */
    struct space_reports reports;
    struct task_op op;
    struct point_reader *reader;
    struct forecast_segments *segments;
};
void restore_forecast_run(struct task *t, struct restore_forecast *forecast);
void restore_forecast_close(struct restore_forecast *forecast);

/* ---- restore_omitted.c: what a restore does not bring ---- */

#define RESTORE_CONFIGS_MAX 1000
#define RESTORE_WARNINGS_MAX 26

/* Lists in @spec the cluster configs and mirrors of @saved. Their texts are borrowed. False: out of memory. */
bool restore_list_omitted(struct task *t, const struct restore_saved *saved, Cairn__Native__RestoreSpec *spec);

/* The memory that a response points to. */
struct restore_notes {
    Cairn__Native__RestoreConfig *configs[RESTORE_CONFIGS_MAX];
    char *warnings[RESTORE_WARNINGS_MAX];
    char texts[RESTORE_WARNINGS_MAX][RESTORE_TEXT_SIZE];
};
/* Adds to @response the configs of @spec that this cluster lacks, and warnings. */
/* Whether single topics would be open here, although the source protected them and nobody has chosen that. */
bool restore_exposes_topics(const struct service *s, const Cairn__Native__RestoreSpec *spec,
                            char text[RESTORE_TEXT_SIZE]);
void restore_note_omitted(const struct service *s, const Cairn__Native__RestoreSpec *spec, struct restore_notes *notes,
                          Cairn__Native__RestoreResponse *response);
/* Adds warnings about the topics that damage or --exclude leaves out, and about roles that tokens do not give here. */
void restore_note_left_out(const struct service *s, const struct restore_saved *saved,
                           const Cairn__Native__RestoreSpec *spec, struct restore_notes *notes,
                           Cairn__Native__RestoreResponse *response);
__attribute__((format(printf, 3, 4))) void
restore_warn(struct restore_notes *notes, Cairn__Native__RestoreResponse *response, const char *format, ...);

/* ---- restore_erasures.c ---- */

/* An operation of the round of "restore_prepare", after the topics were created. It stores their requests to erase
 * keys, and the hashes of those that the point may lack. */
void restore_store_erasures(struct task *t, const struct restore_saved *saved);

/* ---- restore_keys.c: whether this cluster can decrypt what a restore needs ---- */

struct key_survey;
bool restore_uses_keys(const struct point *point);
/* @survey is NULL unless the point uses keys. @text (RESTORE_TEXT_SIZE) gets a warning, or is empty.
 * @refuse gets each reason not to start. */
void restore_check_keys(struct task *t, const struct restore_saved *saved, const Cairn__Native__RestoreSpec *spec,
                        struct key_survey *survey, char *text, void (*refuse)(struct task *t, const char *reason));
/* NULL: the operator need not be warned of plaintext. */
const char *restore_plaintext_warning(const struct service *s, const struct restore_saved *saved,
                                      const Cairn__Native__RestoreSpec *spec);

/* ---- restore_load.c ---- */

/* The batches of @row before this offset were deleted, or are in segments. */
int64_t restore_skip_before(const struct point *point, const struct point_row *row);

/* ---- restore_cuts.c: how far the damaged objects of a backup let each partition be restored ---- */

/* An operation of the round of "restore_prepare". Unless it fails the restore, the job then has all its cuts. */
void restore_find_cuts(struct task *t, const struct restore_saved *saved);

struct restore_cuts {
    int status;
    char errmsg[RESTORE_TEXT_SIZE];
    Cairn__Native__RestoreLoss **items; /* in the memory of the task that has asked for them */
    size_t n;
};
/* The same for a dry run, which stores nothing. @done gets a struct restore_cuts. */
void restore_predict_cuts(struct task *t, const struct restore_saved *saved, struct source *source,
                          const Cairn__Native__RestoreSpec *spec, task_cb *done);

/* Whether segments have brought the partition as far as it goes. */
static inline bool restore_cut_has_history(const Cairn__Native__RestoreLoss *cut)
{
    return cut->end > 0 && cut->begin == cut->end;
}

/* ---- restore_history.c: the segments of a tiered partition beyond its cut ---- */

struct restore_history {
    int status;
    char errmsg[BUCKET_ERRMSG_SIZE];
    enum restore_history_outcome {
        HISTORY_NONE,       /* no such segment can be read */
        HISTORY_FOUND,      /* @list is valid */
        HISTORY_LEFT_BEHIND /* the folder does not tell which segments are the right ones */
    } outcome;
    struct restored_history list; /* it points into the memory of the task that has asked for it */
    uint32_t checksum;            /* of @list */
};
bool restore_history_exists(const struct point *point, uint64_t group, int64_t cut); /* according to @point */
/* If so. @fsm is the state at the cut; NULL: there is none. @done gets a struct restore_history. */
void restore_history_find(struct task *t, struct source *source, const struct point *point, uint64_t group,
                          const struct partition_fsm *fsm, task_cb *done);

/* ---- restore_leaders.c ---- */

/* The state of a round of "restore_progress". */
struct restore_leaders {
    bool all_serve;    /* each restored partition has a leader that has applied its log and has responded */
    bool has_erasures; /* a replica has requests to erase keys, ... */
    char erasing[BUCKET_ERRMSG_SIZE]; /* ... and what keeps it from erasing them; empty: nothing does */
    struct cluster_log_ends ends;
    struct task_op op;
};
task_hook restore_ask_leaders, restore_ask_replicas; /* steps */

/* ---- restore_preview.c: reads the backup for PLAN and START ---- */

/* Begins the preview for @request, unless it exists. Errors, with @text (ERRMSG_SIZE): ERR_INVALID, ERR_BUSY,
 * ERR_VERSION, ERR_NOMEM, ERR_SHUTDOWN. */
int restore_preview_request(struct service *s, const Cairn__Native__RestoreRequest *request, char *text) MUST_USE;
/* Valid until the preview ends. NULL: there is no such preview, or it is still reading. */
Cairn__Native__RestoreResponse *restore_preview_result(struct service *s, uint64_t request_id);
void restore_preview_end(struct service *s, uint64_t request_id); /* if it exists */

/* ---- restore_settings.c: the commands that bring a cluster's settings and topics back ---- */

/* How far a kind of setting has got. Zeroed: at its beginning. */
struct restore_cursor {
    const void *at;
    size_t i;
    size_t table;
    bool begun;
    bool ended;
};

/* What the topics that were created so far will take on each node. */
struct restore_placement {
    struct space_plan plan;
    size_t n_counted; /* of the job's groups */
};

struct restore_step {
    struct task *task;
    const struct restore_job *job;
    const struct restore_saved *saved;
    struct restore_cursor cursor; /* moves on when the command is proposed */
    task_reply_cb *committed;
    char *text; /* ERRMSG_SIZE */
    struct restore_placement *placement;
};
#define RESTORE_PROPOSED (-1)
/* Each returns RESTORE_PROPOSED, 0 if it has only moved the cursor, or an error with a text. */
int restore_next_schemas(struct restore_step *step) MUST_USE;
int restore_next_access(struct restore_step *step) MUST_USE;
int restore_next_protection(struct restore_step *step) MUST_USE;
int restore_next_configs(struct restore_step *step) MUST_USE;
int restore_next_defaults(struct restore_step *step) MUST_USE;
int restore_next_topic(struct restore_step *step) MUST_USE;
bool restore_brings_config(const struct service *s, const char *key); /* of a whole cluster */
/* These two are in restore_field_keys.c. The second tells whether a key of the DEK registry conflicts, and why. */
int restore_next_field_key(struct restore_step *step) MUST_USE;
bool restore_field_keys_conflict(const struct service *s, const struct restore_saved *saved,
                                 const Cairn__Native__RestoreSpec *spec, char text[RESTORE_TEXT_SIZE]);
/* The id that the topic with @source_id gets. Every leader derives the same. */
struct uuid restore_topic_id(const Cairn__Native__RestoreSpec *spec, const struct uuid *source_id);

#endif
