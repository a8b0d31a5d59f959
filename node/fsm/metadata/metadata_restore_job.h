/* The job that restores a backup. A cluster has at most one. node/service/restore/README.md explains its steps. */
#ifndef CAIRN_FSM_METADATA_RESTORE_JOB_H
#define CAIRN_FSM_METADATA_RESTORE_JOB_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/bucket/point.h"
#include "proto/bucket/segment.h"
#include "proto/native/restore.pb-c.h"

#define RESTORE_TEXT_SIZE 1024   /* of a problem, with its NUL */
#define RESTORE_NODES_MAX 128    /* METADATA_MEMBERS_MAX */
#define RESTORE_TOPICS_MAX 1000u /* that can be named */
#define RESTORE_SALT_SIZE 16
#define RESTORE_ORIGINS_MAX (1 + POINT_ORIGINS_MAX) /* the backup's folder, and those from which its point borrows */
#define RESTORE_LOSSES_MAX 2000u                    /* in one command or response */
#define RESTORE_CUTS_MAX 50000u
#define RESTORE_ORIGINS_TEXT                                                                                           \
    "the point borrows segments from too many other clusters: restore without --open-early, which copies them first"
#define RESTORE_FILLING_TEXT                                                                                           \
    "the restored topics are open, so the restore cannot be cancelled. It ends when their segments are copied, or "    \
    "when the topics are deleted and purged"

struct metadata_fsm;
struct metadata_topic;

/* The numbers are stored. */
enum restore_phase {
    RESTORE_PREPARING = 1, /* the metadata's leader stores settings and offsets, and creates the topics */
    RESTORE_COPYING = 2,   /* each node imports its replicas */
    RESTORE_READY = 3,     /* the topics can be read. They stay frozen until an operator finishes the job */
    RESTORE_FAILED = 4,    /* it can be cancelled or resumed */
    RESTORE_FILLING = 5    /* the topics are open, but some segments are only in the origins. It ends by itself */
};

/* Of the segments of tiered partitions. The numbers are stored. */
enum restore_copy_state {
    RESTORE_COPY_PENDING = 0,
    RESTORE_COPY_ONLY_LOST = 1, /* all are copied, except for those that cannot be read */
    RESTORE_COPY_COMPLETE = 2
};

struct restore_node {
    uint32_t node;
    bool done;
    uint64_t bytes;
    char problem[RESTORE_TEXT_SIZE];
};

struct restore_job {
    uint64_t id; /* the index of the command that started it */
    Cairn__Native__RestoreSpec *spec;
    enum restore_phase phase;
    char problem[RESTORE_TEXT_SIZE];
    struct restore_node nodes[RESTORE_NODES_MAX];
    uint32_t n_nodes;
    uint64_t remote_copied_bytes; /* of the segments of tiered partitions */
    /* These do not change after RESTORE_PREPARING, so all replicas of a partition import the same. */
    uint64_t *groups; /* ascending */
    uint64_t *source_groups;
    uint64_t *inherited_groups; /* for each group, one for each of spec->inherited */
    size_t n_groups;
    Cairn__Native__RestoreUndo **undo; /* the settings that it has added, oldest first */
    size_t n_undo;

    /* Only with spec->resumable. */
    uint32_t attempt;   /* rises when the work must begin again, so that late reports are refused */
    uint32_t failed_in; /* the phase; 0: it has not failed */
    enum restore_copy_state copy_state;
    /* First the cuts, sorted by group. Then lost segments whose loss is accepted, and last the other ones. */
    Cairn__Native__RestoreLoss **losses;
    size_t n_losses;
    size_t n_cuts;
    size_t n_accepted;
    bool has_all_cuts;      /* from then on they never change, so all replicas import the same */
    uint64_t lost_segments; /* that are not accepted, also those for which @losses has no room */
    uint64_t losses_index;  /* of the last command that has changed @losses */

    /* Only with spec->applies_erasures. */
    Cairn__Native__ErasureKeys **keys; /* of requests that the point may lack. They are dropped when it is ready */
    size_t n_keys;
    bool has_erasures; /* a round of erasure must follow the finish */
};

const struct restore_job *metadata_fsm_restore_job(const struct metadata_fsm *m);          /* NULL: there is none */
const struct restore_node *restore_job_node(const struct restore_job *job, uint32_t node); /* NULL: no report yet */
const char *restore_job_exists_text(const struct restore_job *job); /* why no other restore can start */
/* Whether the job has created @t, and has not opened it yet. */
bool restore_job_has_topic(const struct metadata_fsm *m, const struct metadata_topic *t);
/* Whether the founders of @group get their logs from the backup, and so must not found it. */
bool restore_job_imports(const struct metadata_fsm *m, uint64_t group);

/* Whether this cluster's bucket may lack segments, which are then read from the origins. @job may be NULL. */
bool restore_job_needs_origin(const struct restore_job *job);
/* Whether that is so for @group, or its replicas are still being imported. */
bool restore_job_lacks_segments(const struct metadata_fsm *m, uint64_t group);
/* Whether the job still has objects to read in the folder of @cluster. @job may be NULL. */
bool restore_job_reads(const struct restore_job *job, const struct uuid *cluster);
/* The folders that the job reads segments from, in this order. Returns how many there are. */
size_t restore_job_origins(const struct restore_job *job, struct point_origin out[RESTORE_ORIGINS_MAX]);
/* The ids that @group has in them, or 0. False: the job has not created it. */
bool restore_job_origin_groups(const struct restore_job *job, uint64_t group, uint64_t out[RESTORE_ORIGINS_MAX]);

/* restore_losses.c */
const Cairn__Native__RestoreLoss *restore_job_cut(const struct restore_job *job,
                                                  uint64_t source_group); /* NULL: none */
bool restore_job_accepts_loss(const struct restore_job *job, uint64_t group, const struct segment_name *segment);

/* Whether cancelling the job would remove the password of @user, or its rights as an administrator. */
bool restore_job_added_user(const struct metadata_fsm *m, const char *user);
/* Whether the registry has another schema with the id or the version of this one, with @text (ERRMSG_SIZE). */
bool restore_schema_conflicts(const struct metadata_fsm *m, const char *subject, uint32_t version, uint32_t id,
                              const uint8_t *identity, char *text);

/* For the state machine: removes the topics of a cancelled @job, even protected ones. Errors: ERR_NOMEM. */
int metadata_purge_restored_topics(struct metadata_fsm *m, uint64_t job);

/* A RestoreJob message that borrows from the job. It must not be moved. */
struct restore_job_message {
    Cairn__Native__RestoreJob job;
    Cairn__Native__RestoreNode nodes[RESTORE_NODES_MAX];
    Cairn__Native__RestoreNode *pointers[RESTORE_NODES_MAX];
};
Cairn__Native__RestoreJob *restore_job_encode(const struct restore_job *job, struct restore_job_message *out);

#endif
