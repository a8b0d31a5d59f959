/* The operations that tasks have built in: timers, shards, workers, proposals and bucket requests. */
#include "node/service/task/task_internal.h"

/* ---- timers ---- */

struct sleep_op {
    struct task_op op;
    struct timer timer;
    task_cb *cb;
    void *data;
};

static void sleep_cancel(struct task_op *op)
{
    env_timer_stop(op->task->service->env, &((struct sleep_op *)op)->timer);
}

static void sleep_done(struct timer *timer)
{
    struct sleep_op *o = container_of(timer, struct sleep_op, timer);

    task_op_complete(&o->op, o->cb, o->data);
}

void task_sleep(struct task *t, uint32_t delay_ms, task_cb *cb, void *data)
{
    struct sleep_op *o = task_op_new(t, sizeof *o, sleep_cancel, NULL);

    if (o != NULL && delay_ms == 0) {
        task_op_complete(&o->op, cb, data);
    } else if (o != NULL) {
        o->cb = cb;
        o->data = data;
        timer_init(&o->timer, sleep_done);
        env_timer_start(t->service->env, &o->timer, delay_ms);
    }
}

/* ---- shards ---- */

struct shard_visit {
    struct task_op op;
    struct shard_op *shard_op;
    uint32_t shard;
    task_cb *each;
    task_cb *cb;
    bool all;
};

static void visit_shard(struct task *t, struct shard_visit visit);

static void shard_visited(struct task *t, void *data)
{
    struct shard_visit *v = data;

    if (v->each != NULL) {
        v->each(t, v->shard_op);
    }
    if (t->status != TASK_RUNNING) {
        return;
    }
    v->shard++;
    if (v->all && v->shard < service_shards(t->service)) {
        visit_shard(t, *v);
    } else if (v->cb != NULL) {
        v->cb(t, v->shard_op);
    }
}

static void shard_returned(struct shard_op *op)
{
    task_op_complete(op->owner, shard_visited, op->owner);
}

static void visit_shard(struct task *t, struct shard_visit visit)
{
    struct shard_visit *v = task_op_new(t, sizeof *v, NULL, NULL);

    assert(visit.shard_op->run != NULL);
    if (v != NULL) {
        visit.op = v->op;
        *v = visit;
        v->shard_op->owner = v;
        v->shard_op->done = shard_returned;
        service_ask_shard(t->service, v->shard, v->shard_op);
    }
}

void task_on_shard_at(struct task *t, uint32_t shard, struct shard_op *op, task_cb *cb)
{
    visit_shard(t, (struct shard_visit){.shard_op = op, .shard = shard, .cb = cb});
}

void task_on_shard(struct task *t, uint64_t group, struct shard_op *op, task_cb *cb)
{
    task_on_shard_at(t, shards_index_of_group(cluster_shards(service_cluster(t->service)), group), op, cb);
}

void task_on_each_shard(struct task *t, struct shard_op *op, task_cb *each, task_cb *cb)
{
    visit_shard(t, (struct shard_visit){.shard_op = op, .each = each, .cb = cb, .all = true});
}

/* ---- workers ---- */

struct worker_op {
    struct task_op op;
    struct env_work work;
    void (*run)(void *data);
    task_cb *cb;
    void *data;
};

static void worker_run(struct env_work *work)
{
    struct worker_op *o = container_of(work, struct worker_op, work);

    o->run(o->data);
}

static void worker_done(struct env_work *work)
{
    struct worker_op *o = container_of(work, struct worker_op, work);
    struct task_feature *f = o->op.task->service->tasks;

    task_op_complete(&o->op, o->cb, o->data);
    f->workers--;
    if (f->workers_returned != NULL) {
        service_await_workers(f->service, f->workers_returned, f->workers_data);
    }
}

void task_on_worker(struct task *t, void (*run)(void *data), task_cb *cb, void *data)
{
    struct worker_op *o = task_op_new(t, sizeof *o, NULL, NULL);

    if (o != NULL) {
        *o = (struct worker_op){o->op, {.run = worker_run, .done = worker_done}, run, cb, data};
        t->service->tasks->workers++;
        env_work(t->service->env, ENV_QUEUE_POOL, &o->work);
    }
}

void service_await_workers(struct service *s, void (*done)(void *data), void *data)
{
    assert(s->ending);
    s->tasks->workers_returned = done;
    s->tasks->workers_data = data;
    if (s->tasks->workers == 0) {
        done(data);
    }
}

/* ---- proposals ---- */

struct proposal_op {
    struct task_op op;
    struct cluster_proposal proposal;
    task_reply_cb *cb;
    int error;
    struct metadata_reply reply;
};

static void proposal_deliver(struct task *t, void *data)
{
    const struct proposal_op *o = data;

    o->cb(t, o->error, &o->reply);
}

static void proposal_done(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    struct proposal_op *o = container_of(proposal, struct proposal_op, proposal);

    o->error = error;
    o->reply = *reply;
    task_op_complete(&o->op, o->cb != NULL ? proposal_deliver : NULL, o);
}

static void propose(struct task *t, Cairn__Command__MetadataCommand *command, uint32_t timeout_ms, bool everywhere,
                    task_reply_cb *cb)
{
    struct proposal_op *o = task_op_new(t, sizeof *o, NULL, NULL);

    if (o != NULL) {
        o->cb = cb;
        o->proposal =
            (struct cluster_proposal){.done = proposal_done, .timeout_ms = timeout_ms, .everywhere = everywhere};
        cluster_propose(service_cluster(t->service), command, &o->proposal);
    }
}

void task_propose(struct task *t, Cairn__Command__MetadataCommand *command, uint32_t timeout_ms, task_reply_cb *cb)
{
    propose(t, command, timeout_ms, false, cb);
}

void task_propose_everywhere(struct task *t, Cairn__Command__MetadataCommand *command, uint32_t timeout_ms,
                             task_reply_cb *cb)
{
    propose(t, command, timeout_ms, true, cb);
}

/* ---- buckets ---- */

static void bucket_request_cancel(struct task_op *op)
{
    bucket_cancel(&container_of(op, struct task_bucket_request, op)->request);
}

/* A listing is valid only during this call, which never happens inside the one that made the request. */
static void bucket_request_done(struct bucket_request *request, int status)
{
    struct task_bucket_request *r = container_of(request, struct task_bucket_request, request);

    if (task_op_end(&r->op) && r->cb != NULL) {
        r->cb(r->op.task, request, status);
    } else if (status == 0 && request->op == BUCKET_GET) {
        buf_release(request->result);
    }
}

bucket_cb task_bucket_cb(struct task *t, struct task_bucket_request *r, task_bucket_done *cb)
{
    r->cb = cb;
    task_op_begin(t, &r->op, bucket_request_cancel);
    return bucket_request_done;
}
