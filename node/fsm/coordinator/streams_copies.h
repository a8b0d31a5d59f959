/* What the coordinator knows about the state of a streams group: which process has a copy of which task, and how many
 * records that copy lacks. It is gathered for each run of the assignor. */
#ifndef CAIRN_FSM_STREAMS_COPIES_H
#define CAIRN_FSM_STREAMS_COPIES_H

#include "node/fsm/coordinator/streams.h"

#define STREAMS_RECORDS_MAX ((int64_t)1 << 40) /* larger numbers of records count as this */

enum copy_flag {
    COPY_ACTIVE = 1,          /* the process holds the task as an active one */
    COPY_STANDBY = 2,         /* or as a standby */
    COPY_ACTIVE_TARGET = 4,   /* the last assignment has put the active task here */
    COPY_STANDBY_TARGET = 8,  /* or a standby */
    COPY_RESTORING = 16,      /* its holder reports an end offset that it has not reached */
    COPY_BEFORE_RESTART = 32, /* the process ran the task when it left, and is coming back */
    COPY_KEPT = 64            /* a stateless task that the process should not give up */
};

struct task_copy {
    uint32_t task;
    uint32_t process;
    uint32_t member; /* that has it as a target, or else holds it; STREAMS_NONE: none */
    uint32_t next;   /* of the same task, or STREAMS_NONE */
    unsigned flags;
    int64_t offset; /* the sum over its changelogs; -1: not reported */
};

struct known_task {
    struct part id;
    uint32_t subtopology;
    bool stateful;
    uint32_t first_copy; /* or STREAMS_NONE */
    int64_t end;         /* the highest offset that was reported */
    int64_t size;        /* the records that a process without a copy must restore */
};

struct known_member {
    struct live_member *live;
    uint32_t position; /* in the group's list */
};

struct streams_copies {
    struct known_member *members; /* by process */
    uint32_t n_members;
    uint32_t *first_members; /* of each process, and then n_members */
    uint32_t n_processes;
    struct known_task *tasks; /* in the order of a set. A group that is not ready has none */
    uint32_t n_tasks;
    uint32_t n_stateless;
    int64_t stateless_per_thread; /* in fixed point; 0: no process runs a stateless task yet */
    int64_t largest_size;
    uint32_t *first_tasks; /* of each subtopology, and then n_tasks */
    uint32_t n_subtopologies;
    struct task_copy *copies;
    uint32_t n_copies;
    uint32_t copies_capacity;
    int error;
};

/* The caller closes @k, also after an error. Errors: ERR_NOMEM. */
int streams_copies_open(struct streams_copies *k, struct live_group *g, uint64_t now_ms) MUST_USE;
void streams_copies_close(struct streams_copies *k);
/* The stateless tasks that @process has in any balanced placement of these. */
uint32_t streams_stateless_share(const struct streams_copies *k, uint32_t process);
/* The records that the process of @copy must restore before it can run @task. */
int64_t streams_copy_lag(const struct known_task *task, const struct task_copy *copy);

#endif
