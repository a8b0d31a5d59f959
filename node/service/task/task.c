/* The life cycle of tasks, and the hook that runs their callbacks. */
#include <stdlib.h>

#include "node/service/task/task_internal.h"
#include "proto/base/block.h"

struct task_cleanup {
    struct task_cleanup *next;
    void (*release)(void *object);
    void *object;
    size_t size; /* of @memory */
    max_align_t memory[];
};

struct task_block {
    struct task task;
    max_align_t state[];
};

static _Thread_local char this_thread; /* its address identifies the thread */

static void call_hook(task_hook *hook, struct task *t)
{
    if (hook != NULL) {
        hook(t);
    }
}

static bool is_idle(const struct task *t)
{
    return list_empty(&t->ops) && list_empty(&t->children);
}

static bool is_obsolete(const struct task *t)
{
    while (t != NULL && (t->kind->is_obsolete == NULL || !t->kind->is_obsolete(t))) {
        t = t->parent;
    }
    return t != NULL;
}

static bool may_continue(const struct task *t)
{
    return t->status == TASK_RUNNING && !t->out_of_memory && !is_obsolete(t);
}

/* Has the loop look at @t, if there is something to do. */
static void mark_due(struct task *t)
{
    bool waits = t->status != TASK_RUNNING || t->when_idle != NULL;

    if (t->status != TASK_ABANDONED && list_empty(&t->due) && (t->out_of_memory || (waits && is_idle(t)))) {
        list_push_back(&t->service->tasks->due, &t->due);
        env_wake(t->service->env);
    }
}

static void *check_memory(struct task *t, void *memory)
{
    for (; memory == NULL && t != NULL; t = t->parent) {
        t->out_of_memory = true;
        mark_due(t);
    }
    return memory;
}

/* ---- memory ---- */

static struct task_cleanup *add_cleanup(struct task *t, size_t count, size_t size)
{
    bool fits = size == 0 || count <= SIZE_MAX / 2 / size;
    struct task_cleanup *c = check_memory(t, fits ? block_new_zeroed(sizeof *c + count * size) : NULL);

    if (c != NULL) {
        c->size = count * size;
        c->next = t->cleanups;
        t->cleanups = c;
    }
    return c;
}

void *task_alloc(struct task *t, size_t count, size_t size)
{
    struct task_cleanup *c = add_cleanup(t, count, size);

    return c != NULL ? c->memory : NULL;
}

void *task_own(struct task *t, void *object, void (*release)(void *object))
{
    if (check_memory(t, object) == NULL) {
        return NULL;
    }
    struct task_cleanup *c = add_cleanup(t, 0, 0);
    if (c == NULL) {
        release(object);
        return NULL;
    }
    c->release = release;
    c->object = object;
    return object;
}

/* ---- operations ---- */

void task_op_begin(struct task *t, struct task_op *op, void (*cancel)(struct task_op *op))
{
    assert(t->status == TASK_RUNNING && t->service->tasks->thread == &this_thread);
    *op = (struct task_op){.task = t, .cancel = cancel};
    list_init(&op->ready);
    list_push_back(&t->ops, &op->link);
}

static void free_op(struct task_op *op)
{
    free(op);
}

void *task_op_new(struct task *t, size_t size, void (*cancel)(struct task_op *op), void (*release)(struct task_op *op))
{
    struct task_op *op = check_memory(t, calloc(1, size));

    if (op != NULL) {
        task_op_begin(t, op, cancel);
        op->release = release != NULL ? release : free_op;
    }
    return op;
}

void task_op_complete(struct task_op *op, task_cb *cb, void *data)
{
    struct service *s = op->task->service;

    assert(!list_empty(&op->link) && list_empty(&op->ready) && s->tasks->thread == &this_thread);
    op->cb = cb;
    op->data = data;
    list_push_back(&s->tasks->ready, &op->ready);
    env_wake(s->env);
}

bool task_op_end(struct task_op *op)
{
    assert(!list_empty(&op->link) && op->task->service->tasks->thread == &this_thread);
    list_remove(&op->link);
    list_remove(&op->ready);
    mark_due(op->task);
    return may_continue(op->task);
}

/* The callback may begin an embedded operation again, or free it. */
static void end_op(struct task_op *op)
{
    void (*release)(struct task_op *op) = op->release;

    if (task_op_end(op) && op->cb != NULL) {
        op->cb(op->task, op->data);
    }
    if (release != NULL) {
        release(op);
    }
}

void task_when_idle(struct task *t, task_hook *cb)
{
    assert(t->status == TASK_RUNNING);
    t->when_idle = cb;
    mark_due(t);
}

/* ---- life cycle ---- */

static struct task *create(struct service *s, struct task *parent, const struct task_kind *kind, task_cb *done)
{
    struct task_block *memory = block_new_zeroed(sizeof *memory + kind->size);

    assert(s->tasks->thread == &this_thread);
    if (memory == NULL) {
        return NULL;
    }
    struct task *t = &memory->task;
    *t = (struct task){.service = s, .state = memory->state, .parent = parent, .kind = kind, .done = done};
    list_init(&t->due);
    list_init(&t->children);
    list_init(&t->ops);
    list_push_back(parent != NULL ? &parent->children : &s->tasks->roots, &t->link);
    call_hook(kind->init, t);
    return t;
}

struct task *task_new(struct service *s, const struct task_kind *kind)
{
    return s->ending ? NULL : create(s, NULL, kind, NULL);
}

int task_new_error(const struct service *s)
{
    return s->ending ? ERR_SHUTDOWN : ERR_NOMEM;
}

uint32_t task_count(const struct service *s, const struct task_kind *kind)
{
    uint32_t n = 0;

    list_for_each (pos, &s->tasks->roots) {
        const struct task *t = list_entry(pos, struct task, link);
        n += t->kind == kind && t->status == TASK_RUNNING;
    }
    return n;
}

struct task *task_spawn(struct task *parent, const struct task_kind *kind, task_cb *done)
{
    assert(parent->status == TASK_RUNNING);
    return check_memory(parent, create(parent->service, parent, kind, done));
}

/* NOLINTNEXTLINE(misc-no-recursion): tasks nest only a few levels deep */
static void stop(struct task *t, enum task_status status)
{
    if (t->status != TASK_RUNNING) {
        return;
    }
    t->status = status;
    list_for_each (pos, &t->children) {
        stop(list_entry(pos, struct task, link), status == TASK_FINISHED ? TASK_CANCELLED : status);
    }
    list_for_each_safe (pos, &t->ops) {
        struct task_op *op = list_entry(pos, struct task_op, link);
        if (op->cancel != NULL && list_empty(&op->ready)) {
            op->cancel(op);
            end_op(op);
        }
    }
    call_hook(t->kind->stop, t);
    call_hook(status == TASK_CANCELLED ? t->kind->cancelled : NULL, t);
    mark_due(t);
}

void task_finish(struct task *t)
{
    stop(t, TASK_FINISHED);
}

void task_cancel(struct task *t)
{
    if (t != NULL) {
        stop(t, TASK_CANCELLED);
    }
}

static void destroy(struct task *t)
{
    assert(t->status != TASK_RUNNING && is_idle(t));
    call_hook(t->kind->free, t);
    while (t->cleanups != NULL) {
        struct task_cleanup *c = t->cleanups;
        t->cleanups = c->next;
        if (c->release != NULL) {
            c->release(c->object);
        }
        block_free(c, sizeof *c + c->size);
    }
    list_remove(&t->link);
    list_remove(&t->due);
    if (t->parent != NULL) {
        mark_due(t->parent);
    }
    block_free(t, sizeof(struct task_block) + t->kind->size);
}

static void advance(struct task *t)
{
    if (t->out_of_memory) {
        task_cancel(t);
    }
    if (t->status == TASK_RUNNING && is_obsolete(t)) {
        struct task *root = t;
        while (root->parent != NULL) {
            root = root->parent;
        }
        task_cancel(root);
    }
    if (!is_idle(t)) {
        return;
    }
    if (t->status == TASK_RUNNING) {
        task_hook *cb = t->when_idle;
        t->when_idle = NULL;
        call_hook(cb, t);
        return;
    }
    call_hook(t->service->ending ? NULL : t->kind->drained, t);
    if (t->status == TASK_FINISHED && t->done != NULL && may_continue(t->parent)) {
        t->done(t->parent, t->state);
    }
    destroy(t);
}

/* What the callbacks add to a list waits for the next pass, so that a busy task cannot starve the loop. */
static void run_callbacks(struct env_hook *hook)
{
    struct task_feature *f = container_of(hook, struct task_feature, hook);
    struct list batch;

    list_init(&batch);
    list_splice_back(&batch, &f->ready);
    while (!list_empty(&batch)) {
        end_op(list_entry(list_pop_front(&batch), struct task_op, ready));
    }
    list_splice_back(&batch, &f->due);
    while (!list_empty(&batch)) {
        advance(list_entry(list_pop_front(&batch), struct task, due));
    }
}

/* ---- invariants ---- */

/* NOLINTNEXTLINE(misc-no-recursion) */
static void check_tasks(const struct list *tasks, const struct task *parent)
{
    list_for_each (pos, tasks) {
        const struct task *t = list_entry(pos, struct task, link);
        bool running = t->status == TASK_RUNNING;
        assert(t->parent == parent);
        assert(!running || (!t->service->ending && (parent == NULL || parent->status == TASK_RUNNING)));
        assert(!is_idle(t) || !list_empty(&t->due) || (running && t->when_idle == NULL)); /* it is not forgotten */
        if (may_continue(t) && t->kind->check != NULL) {
            t->kind->check(t);
        }
        check_tasks(&t->children, t);
    }
}

void service_check_invariants(struct service *s)
{
    s->tasks->checked = true;
    check_tasks(&s->tasks->roots, NULL);
}

/* ---- the feature's hooks ---- */

int service_init_tasks(struct service *s)
{
    struct task_feature *f = calloc(1, sizeof *f);

    if (f == NULL) {
        return ERR_NOMEM;
    }
    s->tasks = f;
    *f = (struct task_feature){.service = s, .thread = &this_thread, .hook.run = run_callbacks};
    list_init(&f->roots);
    list_init(&f->ready);
    list_init(&f->due);
    env_hook_add_at(s->env, &f->hook, ENV_PHASE_DECIDE);
    peer_calls_init(s);
    jobs_init(s);
    return 0;
}

static void stop_all(struct service *s, enum task_status status)
{
    env_timer_stop(s->env, &s->tasks->update);
    list_for_each (pos, &s->tasks->roots) {
        stop(list_entry(pos, struct task, link), status);
    }
}

void service_end_tasks(struct service *s)
{
    stop_all(s, TASK_CANCELLED);
}

void service_abandon_tasks(struct service *s)
{
    s->tasks->checked = false;
    env_hook_remove(&s->tasks->hook); /* now, because its neighbours in the list are freed without being removed */
    stop_all(s, TASK_ABANDONED);
}

/* NOLINTNEXTLINE(misc-no-recursion) */
static void destroy_all(struct list *tasks)
{
    list_for_each_safe (pos, tasks) {
        struct task *t = list_entry(pos, struct task, link);
        t->status = TASK_ABANDONED;
        destroy_all(&t->children);
        list_for_each_safe (at, &t->ops) {
            struct task_op *op = list_entry(at, struct task_op, link);
            assert(!t->service->tasks->checked || !list_empty(&op->ready)); /* else a clean stop has left it behind */
            end_op(op);
        }
        destroy(t);
    }
}

void service_free_tasks(struct service *s)
{
    env_hook_remove(&s->tasks->hook);
    destroy_all(&s->tasks->roots);
}
