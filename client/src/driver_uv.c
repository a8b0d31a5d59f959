#include "client/src/driver_uv.h"

#include <assert.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

uint64_t driver_now_ns(void)
{
    return uv_hrtime();
}

static void driver_timer(struct client_io *io, uint64_t deadline_ns)
{
    container_of(io, struct driver, io)->deadline_ns = deadline_ns;
}

static void driver_event(struct client_io *io, const struct engine_event *event)
{
    struct driver *d = container_of(io, struct driver, io);

    d->event(d, event);
}

static void on_timer(uv_timer_t *timer)
{
    struct driver *d = timer->data;

    d->armed_ns = UINT64_MAX;
}

static void on_async(uv_async_t *async)
{
    /* on_prepare takes the turn */
}

static void run_tasks(struct driver *d)
{
    struct list tasks;

    list_init(&tasks);
    uv_mutex_lock(&d->mutex);
    list_splice_back(&tasks, &d->tasks);
    uv_mutex_unlock(&d->mutex);
    if (list_empty(&tasks)) {
        return;
    }
    list_for_each (pos, &tasks) {
        struct driver_task *task = list_entry(pos, struct driver_task, link);
        task->run(&d->engine, task->arg);
    }
    uv_mutex_lock(&d->mutex);
    while (!list_empty(&tasks)) {
        list_entry(list_pop_front(&tasks), struct driver_task, link)->done = true;
    }
    uv_cond_broadcast(&d->ran);
    uv_mutex_unlock(&d->mutex);
}

static void arm_timer(struct driver *d, uint64_t now_ns)
{
    uint64_t ms;

    if (d->deadline_ns == d->armed_ns) {
        return;
    }
    d->armed_ns = d->deadline_ns;
    if (d->deadline_ns == UINT64_MAX) {
        uv_timer_stop(&d->timer);
        return;
    }
    ms = d->deadline_ns > now_ns ? (d->deadline_ns - now_ns + NS_PER_MS - 1) / NS_PER_MS : 0;
    uv_update_time(&d->loop);
    uv_timer_start(&d->timer, on_timer, ms, 0);
}

/* Runs just before the loop sleeps, so there is one turn for everything that happened in this round. */
static void on_prepare(uv_prepare_t *prepare)
{
    struct driver *d = prepare->data;
    uint64_t now_ns;
    bool stopping;

    d->engine.now_ns = driver_now_ns();
    run_tasks(d);
    uv_mutex_lock(&d->mutex);
    stopping = d->stopping;
    uv_mutex_unlock(&d->mutex);
    now_ns = driver_now_ns();
    if (stopping) {
        engine_shutdown(&d->engine);
        if (engine_closed(&d->engine)) {
            resolver_close(&d->resolver);
            uv_close((uv_handle_t *)&d->async, NULL);
            uv_close((uv_handle_t *)&d->prepare, NULL);
            uv_close((uv_handle_t *)&d->timer, NULL);
        }
        return;
    }
    engine_turn(&d->engine, now_ns);
    arm_timer(d, now_ns);
}

static void loop_main(void *arg)
{
    struct driver *d = arg;

    uv_run(&d->loop, UV_RUN_DEFAULT);
}

/* Signals belong to the program: it may wait for them with sigwait(), or expect its handlers to run in one of its
 * own threads. So this thread blocks them. It does not block signals that it causes itself by a fault: these are for
 * the program's crash handler. The threads that resolve names are created by this thread and inherit its
 * mask. */
int driver_create_thread(uv_thread_t *thread, uv_thread_cb run, void *arg)
{
    static const int faults[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGABRT, SIGTRAP, SIGSYS};
    sigset_t blocked;
    sigset_t before;
    int rv;

    sigfillset(&blocked);
    for (size_t i = 0; i < sizeof faults / sizeof faults[0]; i++) {
        sigdelset(&blocked, faults[i]);
    }
    if (pthread_sigmask(SIG_BLOCK, &blocked, &before) != 0) {
        return UV_EINVAL;
    }
    rv = uv_thread_create(thread, run, arg);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return rv;
}

int driver_start(struct driver *d, const struct engine_config *config, struct driver_tls *tls,
                 void (*event)(struct driver *d, const struct engine_event *event))
{
    uint64_t seed = driver_now_ns();
    int rv;

    memset(d, 0, sizeof *d);
    d->io.connect = driver_connect;
    d->io.send = driver_send;
    d->io.delay = driver_delay;
    d->io.close = driver_close;
    d->io.timer = driver_timer;
    d->io.event = driver_event;
    d->event = event;
    d->tls = tls;
    d->deadline_ns = UINT64_MAX;
    d->armed_ns = UINT64_MAX;
    list_init(&d->tasks);
    resolver_init(&d->resolver, &d->loop);
    (void)uv_random(NULL, NULL, &seed, sizeof seed, 0, NULL);
    rv = engine_init(&d->engine, &d->io, config, seed);
    if (rv != 0) {
        return rv;
    }
    rv = ERR_NOMEM;
    if (uv_loop_init(&d->loop) != 0) {
        goto err_after_engine;
    }
    if (uv_mutex_init(&d->mutex) != 0) {
        goto err_after_loop;
    }
    if (uv_cond_init(&d->ran) != 0) {
        goto err_after_mutex;
    }
    if (uv_async_init(&d->loop, &d->async, on_async) != 0) {
        goto err_after_cond;
    }
    uv_prepare_init(&d->loop, &d->prepare);
    uv_timer_init(&d->loop, &d->timer);
    d->prepare.data = d;
    d->timer.data = d;
    uv_prepare_start(&d->prepare, on_prepare);
    if (driver_create_thread(&d->thread, loop_main, d) != 0) {
        uv_close((uv_handle_t *)&d->async, NULL);
        uv_close((uv_handle_t *)&d->prepare, NULL);
        uv_close((uv_handle_t *)&d->timer, NULL);
        uv_run(&d->loop, UV_RUN_DEFAULT);
        goto err_after_cond;
    }
    return 0;

err_after_cond:
    uv_cond_destroy(&d->ran);
err_after_mutex:
    uv_mutex_destroy(&d->mutex);
err_after_loop:
    uv_loop_close(&d->loop);
err_after_engine:
    engine_free(&d->engine);
    return rv;
}

void driver_stop(struct driver *d)
{
    int rv;

    uv_mutex_lock(&d->mutex);
    d->stopping = true;
    uv_mutex_unlock(&d->mutex);
    driver_wake(d);
    uv_thread_join(&d->thread);
    rv = uv_loop_close(&d->loop);
    assert(rv == 0);
    (void)rv;
    engine_free(&d->engine);
    uv_cond_destroy(&d->ran);
    uv_mutex_destroy(&d->mutex);
}

void driver_wake(struct driver *d)
{
    uv_async_send(&d->async);
}

bool driver_on_loop(struct driver *d)
{
    uv_thread_t self = uv_thread_self();

    return uv_thread_equal(&self, &d->thread) != 0;
}

void driver_run(struct driver *d, void (*run)(struct engine *engine, void *arg), void *arg)
{
    struct driver_task task = {.run = run, .arg = arg};

    if (driver_on_loop(d)) {
        run(&d->engine, arg);
        return;
    }
    uv_mutex_lock(&d->mutex);
    list_push_back(&d->tasks, &task.link);
    driver_wake(d);
    while (!task.done) {
        uv_cond_wait(&d->ran, &d->mutex);
    }
    uv_mutex_unlock(&d->mutex);
}
