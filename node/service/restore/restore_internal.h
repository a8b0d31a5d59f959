/* Internals of the restore, shared by its files. Hub thread. */
#ifndef CAIRN_SERVICE_RESTORE_INTERNAL_H
#define CAIRN_SERVICE_RESTORE_INTERNAL_H

#include "node/fsm/metadata/metadata_restore_job.h"
#include "node/service/restore/service_restore.h"
#include "node/service/service_internal.h"
#include "node/shard/restore/block_replay.h"
#include "raft/bucket/read/point_reader.h"

#define RESTORE_PROPOSAL_TIMEOUT_MS 10000u

/* A proposal of the job. Only one is under way at a time. */
struct restore_proposal {
    struct cluster_proposal proposal;
    bool busy;
};

struct restore_feature {
    struct service *service;
    struct list previews;              /* struct restore_preview */
    struct restore_prepare *prepare;   /* on the metadata's leader, while the job prepares; else NULL */
    struct restore_load *load;         /* while the job copies; else NULL */
    struct restore_segments *segments; /* on the metadata's leader, while the job copies tiered topics; else NULL */
    uint64_t progress_ms;              /* when it may report its progress again */
    struct restore_proposal change;    /* of the job's phase, or this node's report */
    uint64_t report_ms;                /* when this node may report its progress again */
};

/* ---- restore_job.c ---- */

/* Takes the job's next steps on this node. */
void restore_job_step(struct service *s);
void restore_propose(struct service *s, Cairn__Native__ChangeRestore *change, struct cluster_proposal *proposal);
/* Errors, with @errmsg: those of source_open(). */
int restore_source_of_preview(struct service *s, const Cairn__Native__RestoreSpec *spec, struct source *source,
                              char *errmsg) MUST_USE;
/* The same for a job, whose reads wait while the bucket is down. Also decodes its @point. */
int restore_source_of_job(struct service *s, const struct restore_job *job, struct source *source,
                          struct object_ref *point, char *errmsg) MUST_USE;

/* ---- restore_saved.c: the metadata and the coordinators, as they were at a point ---- */

/* The caller embeds it, zeroed. */
struct restore_saved {
    const struct metadata_fsm *metadata; /* these two are valid from @done on */
    const struct point *point;

    /* private */
    void (*done)(struct restore_saved *saved, int status, const char *errmsg);
    bool with_coordinators;
    struct point_reader *reader;
    struct block_replay replays[1 + METADATA_COORDINATORS_MAX];
};

/* The offsets of the point's decided transactions count as committed. Errors: ERR_NOMEM, and @done does not run. */
int restore_saved_read(struct restore_saved *saved, struct service *s, struct source *source,
                       const struct object_ref *point, bool with_coordinators,
                       void (*done)(struct restore_saved *saved, int status, const char *errmsg)) MUST_USE;
void restore_saved_close(struct restore_saved *saved);
const struct consumer_groups *restore_saved_coordinator(const struct restore_saved *saved, uint32_t i); /* NULL: none */
bool restore_saved_has(const struct restore_saved *saved, const struct metadata_topic *t); /* it was backed up */
/* Whether @spec restores @t, a topic of the saved metadata. */
bool restore_selects(const struct restore_saved *saved, const Cairn__Native__RestoreSpec *spec,
                     const struct metadata_topic *t);
/* How many replicas the partitions of @t get here. */
uint32_t restore_replication(const struct service *s, const struct metadata_topic *t);

static inline bool restore_is_whole(const Cairn__Native__RestoreSpec *spec)
{
    return spec->n_topics == 0;
}

static inline const char *restore_name(const Cairn__Native__RestoreSpec *spec, const struct metadata_topic *t)
{
    return spec->new_name[0] != '\0' ? spec->new_name : t->name;
}

/* ---- restore_preview.c: reads the backup for PLAN and START ---- */

struct restore_preview;
/* Begins the preview for @request, unless it exists. Errors, with @text (ERRMSG_SIZE): ERR_INVALID, ERR_BUSY,
 * ERR_NOMEM. */
int restore_preview_ask(struct service *s, const Cairn__Native__RestoreRequest *request, char *text) MUST_USE;
struct restore_preview *restore_preview_find(struct service *s, uint64_t request_id); /* NULL: there is none */
/* Valid until the preview is freed. NULL: @p is NULL, or is still reading. */
Cairn__Native__RestoreResponse *restore_preview_result(struct restore_preview *p);
void restore_preview_free(struct restore_preview *p);
/* Frees those that nobody has asked for since @before_ms. */
void restore_previews_expire(struct service *s, uint64_t before_ms, bool crashed);

/* ---- restore_prepare.c and restore_load.c: this node's work in one phase ---- */

/* What the work has to say to the job. */
struct restore_outcome {
    enum { RESTORE_WORKS, RESTORE_DONE, RESTORE_GAVE_UP } state;
    const char *problem; /* why it waits or gave up; empty: it does not */
    uint64_t bytes;
};

/* Each of the two runs until it is stopped, and is then freed as soon as nothing of it is under way. */
struct restore_outcome restore_prepare_step(struct service *s, const struct restore_job *job);
void restore_prepare_stop(struct service *s, uint64_t keep_job, bool crashed);
void restore_prepare_free(struct service *s);
struct restore_outcome restore_load_step(struct service *s, const struct restore_job *job);
void restore_load_stop(struct service *s, uint64_t keep_job, bool crashed);
void restore_load_free(struct service *s);

/* restore_segments.c. Nothing of it outlives the stop. */
struct restore_outcome restore_segments_step(struct service *s, const struct restore_job *job);
void restore_segments_stop(struct service *s, uint64_t keep_job, bool crashed);

/* ---- restore_settings.c: the commands that bring a cluster's settings and topics back ---- */

/* How far a kind of setting has got. Zeroed: at its beginning. */
struct restore_cursor {
    const void *at;
    size_t i;
    size_t table;
    bool begun;
    bool ended;
};

struct restore_step {
    struct service *service;
    const struct restore_job *job;
    const struct restore_saved *saved;
    struct restore_cursor cursor;      /* moves on when the command is proposed */
    struct cluster_proposal *proposal; /* its callback is set */
    char *text;                        /* ERRMSG_SIZE */
};
#define RESTORE_PROPOSED (-1)
/* Each returns RESTORE_PROPOSED, 0 if it has only moved the cursor, or an error with a text. */
int restore_next_schemas(struct restore_step *step) MUST_USE;
int restore_next_access(struct restore_step *step) MUST_USE;
int restore_next_configs(struct restore_step *step) MUST_USE;
int restore_next_topic(struct restore_step *step) MUST_USE;
/* The id that the topic with @source_id gets. Every leader derives the same. */
struct uuid restore_topic_id(const Cairn__Native__RestoreSpec *spec, const struct uuid *source_id);

#endif
