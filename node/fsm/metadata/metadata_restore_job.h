/* The job that restores a backup. A cluster has at most one. node/service/restore/README.md explains its steps. */
#ifndef CAIRN_FSM_METADATA_RESTORE_JOB_H
#define CAIRN_FSM_METADATA_RESTORE_JOB_H

#include <stdbool.h>
#include <stdint.h>

#include "node/fsm/cluster_features.h"
#include "proto/native/restore.pb-c.h"

#define RESTORE_TEXT_SIZE 1024   /* of a problem, with its NUL */
#define RESTORE_NODES_MAX 128    /* METADATA_MEMBERS_MAX */
#define RESTORE_TOPICS_MAX 1000u /* that can be named */
#define RESTORE_SALT_SIZE 16
#define RESTORE_EXISTS_TEXT "another restore is in progress: finish or cancel it first"

struct metadata_fsm;
struct metadata_topic;

/* The numbers are stored. */
enum restore_phase {
    RESTORE_PREPARING = 1, /* the metadata's leader stores settings and offsets, and creates the topics */
    RESTORE_COPYING = 2,   /* each node imports its replicas */
    RESTORE_READY = 3,     /* the topics can be read. They stay frozen until an operator finishes the job */
    RESTORE_FAILED = 4     /* it can only be cancelled */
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
    /* These two do not change after RESTORE_PREPARING, so all replicas of a partition import the same. */
    uint64_t *groups; /* ascending */
    uint64_t *source_groups;
    size_t n_groups;
    Cairn__Native__RestoreUndo **undo; /* the settings that it has added, oldest first */
    size_t n_undo;
};

const struct restore_job *metadata_fsm_restore_job(const struct metadata_fsm *m);          /* NULL: there is none */
const struct restore_node *restore_job_node(const struct restore_job *job, uint32_t node); /* NULL: no report yet */
/* Whether the job has created @t. */
bool restore_job_has_topic(const struct metadata_fsm *m, const struct metadata_topic *t);
/* Whether the founders of @group get their logs from the backup, and so must not found it. */
bool restore_job_imports(const struct metadata_fsm *m, uint64_t group);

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
