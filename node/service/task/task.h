/* A task is one piece of asynchronous work, such as a request that is being served or one round of a background job. It
 * owns its memory and the operations that it has started, so that it can be stopped at any time: its callbacks no
 * longer run, and its memory stays until the operations that cannot be cancelled have returned. README.md has examples.
 *
 * Each callback runs at most once, from the loop, never inside the call that starts the operation, and never after the
 * task has stopped. A task is never freed inside a call either. Only a running task may start an operation. If there is
 * no memory for one, the task and its ancestors are cancelled from the loop, so callers need no error path for that.
 *
 * Hub thread. */
#ifndef CAIRN_SERVICE_TASK_H
#define CAIRN_SERVICE_TASK_H

#include "node/service/service.h"
#include "raft/bucket/bucket.h"

struct task;
typedef void task_hook(struct task *t);
typedef void task_cb(struct task *t, void *data);

/* The hooks are optional, and run in this order. */
struct task_kind {
    size_t size;          /* of task.state, which is zeroed */
    task_hook *init;      /* inside task_new() or task_spawn() */
    task_hook *stop;      /* it has stopped, for whatever reason: close its connections, buckets and readers */
    task_hook *cancelled; /* it was cancelled, or the node is closing: respond to its client */
    task_hook *drained;   /* its last operation has returned. Not called if the node is closing */
    task_hook *free;      /* release what the state points at. The cluster and the shards may be gone */
    /* True: what it works on is gone. No callback of it or its descendants runs any more, and its root is cancelled. */
    bool (*is_obsolete)(const struct task *t);
    void (*check)(const struct task *t); /* asserts the invariants of a running task; the simulator calls it */
};

enum task_status {
    TASK_RUNNING,
    TASK_FINISHED,  /* by task_finish() */
    TASK_CANCELLED, /* by task_cancel(), by its parent's end, or because the node is closing */
    TASK_ABANDONED  /* the simulator has crashed the node, so no operation will return */
};

struct task {
    struct service *service;
    void *state;
    struct task *parent; /* NULL: none */
    enum task_status status;
    /* private */
    const struct task_kind *kind;
    bool out_of_memory;
    struct list link; /* among its parent's children, or the service's tasks */
    struct list due;  /* in the service's list of tasks to look at */
    struct list children;
    struct list ops;
    struct task_cleanup *cleanups;
    task_hook *when_idle;
    task_cb *done;
};

/* NULL: the node is closing, or out of memory. task_new_error() tells which: ERR_SHUTDOWN or ERR_NOMEM. */
struct task *task_new(struct service *s, const struct task_kind *kind) MUST_USE;
int task_new_error(const struct service *s);
uint32_t task_count(const struct service *s, const struct task_kind *kind); /* running, and without a parent */
/* A child counts as an operation of @parent, and is cancelled when that stops. If it finishes, @done (may be NULL) runs
 * with @parent and the child's state, just before the child is freed. NULL: out of memory. */
struct task *task_spawn(struct task *parent, const struct task_kind *kind, task_cb *done);
/* Both stop the task, cancel its children and what else can be cancelled, and do nothing if it has stopped already.
 * Forget pointers to the task in its `stop` hook. */
void task_finish(struct task *t);
void task_cancel(struct task *t); /* NULL is allowed */

/* Zeroed, and freed with the task. NULL: out of memory; just return. */
void *task_alloc(struct task *t, size_t count, size_t size);
/* Call @release(@object) when the task is freed, newest first. Returns @object, or NULL if that is NULL or memory is
 * short; both count as out of memory. */
void *task_own(struct task *t, void *object, void (*release)(void *object));

/* ---- operations. Their @cb may be NULL ---- */

/* With @delay_ms 0, @cb runs as soon as the loop gets to it. */
void task_sleep(struct task *t, uint32_t delay_ms, task_cb *cb, void *data);
/* @cb runs when the task has no operations and children left. A later call replaces an earlier one. */
void task_when_idle(struct task *t, task_hook *cb);
/* @op is in the task's memory, and has its `run` set. The callbacks get it as their data. */
void task_on_shard(struct task *t, uint64_t group, struct shard_op *op, task_cb *cb);
void task_on_shard_at(struct task *t, uint32_t shard, struct shard_op *op, task_cb *cb);
/* On one shard after the other. @each runs after every shard, and @cb after the last. */
void task_on_each_shard(struct task *t, struct shard_op *op, task_cb *each, task_cb *cb);
/* @run gets a worker thread, and may use only @data, which is in the task's memory. A closing node waits for it. */
void task_on_worker(struct task *t, void (*run)(void *data), task_cb *cb, void *data);
/* As cluster_propose(). Cancelling the task does not withdraw the command. */
typedef void task_reply_cb(struct task *t, int error, const struct metadata_reply *reply);
void task_propose(struct task *t, Cairn__Command__MetadataCommand *command, uint32_t timeout_ms, task_reply_cb *cb);
/* The same, but @cb also waits until the other live nodes have applied the command. */
void task_propose_everywhere(struct task *t, Cairn__Command__MetadataCommand *command, uint32_t timeout_ms,
                             task_reply_cb *cb);

/* A bucket request that is cancelled with its task, in whose memory it is:
 *     bucket_get(bucket, &r->request, name, 0, size, task_bucket_cb(t, r, object_read)); */
struct task_bucket_request;
typedef void task_bucket_done(struct task *t, struct bucket_request *request, int status);
bucket_cb task_bucket_cb(struct task *t, struct task_bucket_request *r, task_bucket_done *cb);

/* ---- any other operation with a callback ---- */

/* It is in the task's memory, and needs no initialization. */
struct task_op {
    struct task *task;
    /* private */
    struct list link;
    struct list ready;
    void (*cancel)(struct task_op *op);
    void (*release)(struct task_op *op);
    task_cb *cb;
    void *data;
};
/* Call it before starting the operation. @cancel must make sure that the operation's own callback never runs. If it is
 * NULL, the task's memory stays until that callback has called one of the next two functions. */
void task_op_begin(struct task *t, struct task_op *op, void (*cancel)(struct task_op *op));
/* The operation has returned, perhaps inside its call: run @cb from the loop. */
void task_op_complete(struct task_op *op, task_cb *cb, void *data);
/* The same for a callback that must use its results at once. False: the task has stopped, so leave it alone. */
bool task_op_end(struct task_op *op);

struct task_bucket_request {
    struct bucket_request request;
    struct task_op op;
    task_bucket_done *cb;
};

/* ---- for the node and the simulator ---- */

/* After service_end(): @done runs, perhaps inside the call, when no worker uses the memory of a task any more. */
void service_await_workers(struct service *s, void (*done)(void *data), void *data);
/* Asserts the invariants of all tasks and jobs. From then on, service_free() also asserts that a clean stop has left no
 * task behind. */
void service_check_invariants(struct service *s);

#endif
