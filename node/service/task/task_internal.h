/* Shared by the files of this folder. */
#ifndef CAIRN_SERVICE_TASK_INTERNAL_H
#define CAIRN_SERVICE_TASK_INTERNAL_H

#include "node/service/service_internal.h"
#include "node/service/task/job.h"
#include "node/service/task/peer.h"

struct task_feature {
    struct list roots;    /* struct task: those without a parent */
    struct list ready;    /* struct task_op: they have returned, and their callbacks are next */
    struct list due;      /* struct task: they may be idle, or out of memory */
    struct env_hook hook; /* works through these two lists */
    struct service *service;
    const void *thread;
    uint32_t workers; /* operations that a worker thread has */
    void (*workers_returned)(void *data);
    void *workers_data;
    bool checked; /* service_check_invariants() was called */
    /* peer.c */
    struct peer_endpoint {
        struct service *service;
        enum peer_call_name name;
    } endpoints[PEER_CALLS];
    /* job.c */
    struct list jobs;
    struct timer update;
    uint32_t rounds;                    /* that have begun */
    const struct job_kind *cancel_kind; /* see jobs_cancel_at() */
    uint32_t cancel_step;
};

/* Allocates and begins an operation of @size bytes, which start with its struct task_op. @release frees it after its
 * callback or its cancellation; NULL: free(). Returns NULL if memory is short. */
void *task_op_new(struct task *t, size_t size, void (*cancel)(struct task_op *op), void (*release)(struct task_op *op));
void peer_calls_init(struct service *s);
void jobs_init(struct service *s);

#endif
