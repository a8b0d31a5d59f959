/* The public calls of <cairn/worker.h>: the threads that call the handler, and the producer of the results. Which job
 * may begin is decided in engine/queue_flow.c. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

#include "client/src/client_tokens.h"
#include "client/src/producer.h"
#include "client/src/queue_host.h"

#define DEFAULT_CONCURRENCY 64
#define DISPATCH_NS (10 * NS_PER_MS) /* after this time, an event loop gets its turn although more jobs are ready */

/* A thread that is in the handler, or in cairn_worker_run(). */
struct caller {
    struct list link;
    uv_thread_t thread;
};

struct cairn_worker {
    struct cairn_queue *queue;
    struct cairn_producer *producer;
    void (*handle)(void *arg, struct cairn_job *job);
    void *arg;
    int order; /* enum queue_order */
    uint32_t thread_count;
    uint32_t threads_started;
    uv_thread_t *threads;
    _Atomic unsigned stops_under_way; /* the thread that such a call wakes must not free the worker under it */
    /* the queue's mutex protects the rest */
    uv_cond_t job_ready; /* for @threads. Each one that takes a job wakes the next */
    struct list callers;
    bool was_run; /* the program calls cairn_worker_run() */
};

/* ---- calling the handler. The mutex is held ---------------------------------------------------------------------- */

static bool has_finished(const struct engine_queue *q)
{
    return q->stopping && q->counts[JOB_RUNNING] == 0;
}

/* For a program without a callback for events. It may end at any error of cairn_worker_run(), which therefore returns
 * only a missing right for which jobs wait, as it does for the topics that the worker reads. */
static void pass_on_reports(struct cairn_worker *w)
{
    struct engine_queue *engine = &w->queue->engine;
    struct cairn_error report;

    while (engine_queue_take_report(engine, &report)) {
        bool lacks_right = report.code == ERR_TOPIC_FORBIDDEN || report.code == ERR_FORBIDDEN;
        if (lacks_right && engine->results.refused_jobs > 0 && w->was_run && !engine->stopping &&
            engine->trouble.code == 0) {
            engine->trouble = report;
        } else {
            (void)dprintf(STDERR_FILENO, "libcairn: group %s: %s\n", engine->group, report.text);
        }
    }
}

static void worker_changed(struct consumer_host *host)
{
    struct cairn_queue *q = container_of(host, struct cairn_queue, host);

    pass_on_reports(q->worker);
    bool can_take = engine_queue_can_take(&q->engine);
    bool needs_program = q->engine.trouble.code != 0 || (can_take && q->worker->thread_count == 0);

    queue_host_set_readable(q, needs_program || has_finished(&q->engine));
    if (can_take) {
        uv_cond_signal(&q->worker->job_ready);
    }
    if (needs_program || q->engine.stopping) {
        uv_cond_broadcast(&q->changed);
    }
}

static void caller_enter(struct cairn_worker *w, struct caller *caller)
{
    caller->thread = uv_thread_self();
    list_push_back(&w->callers, &caller->link);
}

static void caller_leave(struct cairn_worker *w, struct caller *caller)
{
    list_remove(&caller->link);
    if (w->queue->engine.stopping) {
        uv_cond_broadcast(&w->queue->changed);
    }
}

/* False: no job can begin. */
static bool run_job(struct cairn_worker *w)
{
    struct job *job = engine_queue_take(&w->queue->engine, driver_now_ns());
    struct caller caller;

    if (job == NULL) {
        return false;
    }
    caller_enter(w, &caller);
    queue_host_notify(w->queue);
    uv_mutex_unlock(&w->queue->mutex);
    w->handle(w->arg, &job->shown);
    uv_mutex_lock(&w->queue->mutex);
    caller_leave(w, &caller);
    return true;
}

/* ---- threads and event loops ------------------------------------------------------------------------------------- */

static void thread_main(void *worker)
{
    struct cairn_worker *w = worker;

    uv_mutex_lock(&w->queue->mutex);
    while (!w->queue->engine.stopping) {
        if (!run_job(w)) {
            uv_cond_wait(&w->job_ready, &w->queue->mutex);
        }
    }
    uv_mutex_unlock(&w->queue->mutex);
}

/* Begins a call that neither a handler nor a callback may make. After a success, the mutex is held. */
static int lock_outside_handler(struct cairn_worker *w, const char *what, struct cairn_error *error)
{
    uv_thread_t self = uv_thread_self();

    if (w == NULL) {
        (void)ARGUMENTS(what, error, {"worker", w});
        return ERR_INVALID;
    }
    int rv = client_check_waits(w->queue->client, what, error);
    if (rv != 0) {
        return rv;
    }
    uv_mutex_lock(&w->queue->mutex);
    list_for_each (pos, &w->callers) {
        if (uv_thread_equal(&self, &list_entry(pos, struct caller, link)->thread)) {
            uv_mutex_unlock(&w->queue->mutex);
            return error_set(error, ERR_INVALID, "%s: this is not allowed in its handler", what);
        }
    }
    return 0;
}

int cairn_worker_run(struct cairn_worker *w, struct cairn_error *error)
{
    struct caller caller;
    int rv = lock_outside_handler(w, "run the worker", error);

    if (rv != 0) {
        return rv;
    }
    struct cairn_queue *q = w->queue;
    caller_enter(w, &caller);
    w->was_run = true;
    while (!q->engine.stopping && q->engine.trouble.code == 0) {
        if (w->thread_count > 0 || !run_job(w)) {
            uv_cond_wait(&q->changed, &q->mutex);
        }
    }
    if (!q->engine.stopping) {
        rv = queue_host_take_error(q, error);
    }
    caller_leave(w, &caller);
    uv_mutex_unlock(&q->mutex);
    return rv;
}

int cairn_worker_fd(struct cairn_worker *w)
{
    return w != NULL ? w->queue->ready_fd : -1;
}

int cairn_worker_dispatch(struct cairn_worker *w)
{
    uint64_t deadline_ns = driver_now_ns() + DISPATCH_NS;
    int rv = lock_outside_handler(w, "dispatch jobs", NULL);

    if (rv != 0) {
        return rv;
    }
    while (w->thread_count == 0 && run_job(w) && driver_now_ns() < deadline_ns) {
    }
    rv = has_finished(&w->queue->engine) ? ERR_SHUTDOWN : queue_host_take_error(w->queue, NULL);
    queue_host_notify(w->queue);
    uv_mutex_unlock(&w->queue->mutex);
    return rv;
}

/* ---- results ----------------------------------------------------------------------------------------------------- */

static struct cairn_queue *queue_of(const struct job *job)
{
    return container_of(job->queue, struct cairn_queue, engine);
}

static void unlock_and_notify(struct cairn_queue *q)
{
    queue_host_notify(q);
    uv_mutex_unlock(&q->mutex);
}

static void results_delivered(void *queue, const struct cairn_delivery *delivery)
{
    struct cairn_queue *q = queue;

    uv_mutex_lock(&q->mutex);
    engine_queue_results_delivered(delivery);
    unlock_and_notify(q);
}

/* The record's tag is its job. */
static int send_result(struct cairn_producer *p, const struct accum_record *r, struct cairn_error *error)
{
    struct cairn_queue *q = queue_of(r->tag);
    struct accum_record tagged = *r;
    struct job_result *result = job_result_new(r);
    bool must_send = false;
    int rv = ERR_NOMEM;

    if (result != NULL) {
        uv_mutex_lock(&q->mutex);
        engine_queue_set_time(&q->engine, driver_now_ns());
        rv = engine_queue_result_add(r->tag, result, &must_send);
        uv_mutex_unlock(&q->mutex);
    }
    if (rv != 0) {
        return error_set(error, rv, "send to %.100s: %s", r->topic, err_text(rv));
    }
    tagged.tag = result;
    rv = must_send ? producer_send_record(p, &tagged, error) : 0;
    if (rv != 0) {
        uv_mutex_lock(&q->mutex);
        rv = engine_queue_result_not_sent(result, rv);
        unlock_and_notify(q);
    }
    return rv;
}

int cairn_job_send(struct cairn_job *shown, const struct cairn_message *message)
{
    struct job *job = (struct job *)shown;
    struct cairn_queue *q = job != NULL ? queue_of(job) : NULL;
    struct cairn_message tagged = message != NULL ? *message : (struct cairn_message){0};
    struct cairn_error error;

    if (q == NULL || q->worker == NULL || client_check(q->client, "send", NULL) != 0) {
        return ERR_INVALID;
    }
    tagged.tag = job;
    int rv = cairn_producer_send(q->worker->producer, &tagged, &error);
    if (rv != 0) {
        uv_mutex_lock(&q->mutex);
        engine_queue_result_lost(job, rv, error.text);
        unlock_and_notify(q);
    }
    return rv;
}

/* ---- pauses and statistics --------------------------------------------------------------------------------------- */

/* Locks the mutex, and brings the engine's time up to date. NULL: the worker cannot be used. */
static struct engine_queue *lock_engine(struct cairn_worker *w)
{
    if (w == NULL || client_check(w->queue->client, "use the worker", NULL) != 0) {
        return NULL;
    }
    uv_mutex_lock(&w->queue->mutex);
    engine_queue_set_time(&w->queue->engine, driver_now_ns());
    return &w->queue->engine;
}

void cairn_worker_pause(struct cairn_worker *w, uint32_t duration_ms)
{
    struct engine_queue *engine = lock_engine(w);

    if (engine != NULL) {
        uint64_t until_ns = duration_ms == CAIRN_UNTIL_RESUMED ? UINT64_MAX : engine->now_ns + duration_ms * NS_PER_MS;
        engine->paused_until_ns = MAX(engine->paused_until_ns, until_ns);
        unlock_and_notify(w->queue);
    }
}

void cairn_worker_resume(struct cairn_worker *w)
{
    struct engine_queue *engine = lock_engine(w);

    if (engine != NULL) {
        engine->due = engine->due || engine->paused_until_ns != 0;
        engine->paused_until_ns = 0;
        unlock_and_notify(w->queue);
    }
}

int64_t cairn_worker_stat(struct cairn_worker *w, enum cairn_worker_stat stat)
{
    const struct engine_queue *engine = lock_engine(w);

    if (engine == NULL) {
        return -1;
    }
    int64_t value = engine_queue_stat(engine, stat);
    uv_mutex_unlock(&w->queue->mutex);
    return value;
}

const char *cairn_worker_stat_name(enum cairn_worker_stat stat)
{
    static const char *const names[] = {
        [CAIRN_WORKER_RUNNING_JOBS] = "running_jobs",
        [CAIRN_WORKER_WAITING_JOBS] = "waiting_jobs",
        [CAIRN_WORKER_WRITING_JOBS] = "writing_jobs",
        [CAIRN_WORKER_OVERDUE_JOBS] = "overdue_jobs",
        [CAIRN_WORKER_OLDEST_JOB_MS] = "oldest_job_ms",
        [CAIRN_WORKER_ACCEPTED_TOTAL] = "accepted_total",
        [CAIRN_WORKER_RELEASED_TOTAL] = "released_total",
        [CAIRN_WORKER_REJECTED_TOTAL] = "rejected_total",
        [CAIRN_WORKER_RETURNED_TOTAL] = "returned_total",
        [CAIRN_WORKER_FAILED_RESULTS_TOTAL] = "failed_results_total",
        [CAIRN_WORKER_LOST_LOCKS_TOTAL] = "lost_locks_total",
    };

    return (size_t)stat < sizeof names / sizeof names[0] ? names[stat] : NULL;
}

enum cairn_worker_state cairn_worker_state(struct cairn_worker *w, struct cairn_error *why)
{
    const struct engine_queue *engine = lock_engine(w);
    struct cairn_error unused;

    if (engine == NULL) {
        (void)error_set(why, ERR_INVALID, "the worker is NULL, or belongs to the parent process");
        return CAIRN_WORKER_UNAVAILABLE;
    }
    enum cairn_worker_state state = engine_queue_state(engine, why != NULL ? why : &unused);
    uv_mutex_unlock(&w->queue->mutex);
    return state;
}

/* ---- open and close ---------------------------------------------------------------------------------------------- */

static struct cairn_worker *worker_new(struct cairn_client *client, const char *group, size_t topics)
{
    struct cairn_worker *w = calloc(1, sizeof *w);

    if (w == NULL || uv_cond_init(&w->job_ready) != 0) {
        free(w);
        return NULL;
    }
    w->queue = queue_host_new(client, group, topics);
    if (w->queue == NULL) {
        uv_cond_destroy(&w->job_ready);
        free(w);
        return NULL;
    }
    list_init(&w->callers);
    w->queue->worker = w;
    w->queue->host.changed = worker_changed;
    return w;
}

/* No handler runs, and the engine is not started. */
static void worker_delete(struct cairn_worker *w)
{
    uv_mutex_lock(&w->queue->mutex);
    w->queue->engine.stopping = true;
    uv_cond_broadcast(&w->job_ready);
    uv_mutex_unlock(&w->queue->mutex);
    for (uint32_t i = 0; i < w->threads_started; i++) {
        uv_thread_join(&w->threads[i]);
    }
    queue_host_delete(w->queue);
    uv_cond_destroy(&w->job_ready);
    free(w->threads);
    free(w);
}

struct opening {
    struct cairn_worker *worker;
    struct cairn_options *options;
    struct cairn_error *error;
    int rv;
};

/* A worker without results may have no right to write, so only its first result makes it ask for a producer id. */
static void open_producer(struct engine *engine, void *opening)
{
    struct opening *o = opening;

    o->rv = cairn_producer_open(o->worker->queue->client, o->options, &o->worker->producer, o->error);
    if (o->rv != 0) {
        return;
    }
    struct producer *producer = o->worker->producer->engine;
    producer->next_epoch_wanted = false;
    if (options_get(o->options, "delivery_timeout_ms") == NULL) {
        producer->config.accum.delivery_timeout_ms = WORKER_DELIVERY_TIMEOUT_MS;
        producer->accum.config.delivery_timeout_ms = WORKER_DELIVERY_TIMEOUT_MS;
    }
    o->worker->producer->send_record = send_result;
    o->worker->queue->engine.results.producer = producer;
}

static int configure(struct cairn_worker *w, const struct cairn_options *options, struct cairn_error *error)
{
    struct engine_queue *engine = &w->queue->engine;
    struct opening producer = {.worker = w, .error = error};
    int retry_overdue = 0;
    const struct option_field fields[] = {
        {"concurrency", OPTION_U32, &engine->concurrency, 1, QUEUE_JOBS_MAX, NULL},
        {"threads", OPTION_U32, &w->thread_count, 0, QUEUE_JOBS_MAX, NULL},
        {"order", OPTION_CHOICE, &w->order, 0, 0, "none|key|partition"},
        {"max_hold_ms", OPTION_U32, &engine->max_hold_ms, 0, UINT32_MAX, NULL},
        {"retry_overdue", OPTION_CHOICE, &retry_overdue, 0, 0, "false|true"},
        {"unprepared_group", OPTION_CHOICE, &w->queue->allows_unprepared, 0, 0, "refuse|allow"},
    };

    if (options_get(options, "transactional_id") != NULL || options_get(options, "callbacks") != NULL) {
        return error_set(error, ERR_CONFIG, "open worker: the options transactional_id and callbacks do not apply");
    }
    engine->concurrency = DEFAULT_CONCURRENCY;
    engine->max_jobs = 2 * QUEUE_JOBS_MAX;
    w->thread_count = QUEUE_JOBS_MAX;
    w->order = ORDER_KEY;
    int rv = options_apply_known(options, fields, sizeof fields / sizeof fields[0], &producer.options, error);
    if (rv == 0) {
        engine->retries_overdue = retry_overdue != 0;
        w->thread_count = MIN(w->thread_count, engine->concurrency);
        driver_run(&w->queue->client->driver, open_producer, &producer);
        rv = producer.rv;
    }
    cairn_options_free(producer.options);
    return rv;
}

static int start_threads(struct cairn_worker *w, struct cairn_error *error)
{
    w->threads = calloc(w->thread_count + 1, sizeof *w->threads);
    for (; w->threads_started < w->thread_count; w->threads_started++) {
        if (w->threads == NULL || driver_create_thread(&w->threads[w->threads_started], thread_main, w) != 0) {
            return error_set(error, ERR_NOMEM,
                             "open worker: only %u of %u threads could start: lower the option threads",
                             w->threads_started, w->thread_count);
        }
    }
    return 0;
}

int cairn_worker_open(struct cairn_client *client, const char *group, const char *const *topics, size_t count,
                      const struct cairn_options *options, void (*handle)(void *arg, struct cairn_job *job), void *arg,
                      struct cairn_worker **out, struct cairn_error *error)
{
    int rv = client_check_waits(client, "open worker", error);

    if (rv == 0) {
        rv = ARGUMENTS("open worker", error, {"group", group}, {"topics", (const void *)topics}, {"out", (void *)out});
    }
    if (rv != 0) {
        return rv;
    }
    if (handle == NULL || count == 0) {
        return error_set(error, ERR_INVALID, "open worker: %s", handle == NULL ? "handle is NULL" : "count is 0");
    }
    struct cairn_worker *w = worker_new(client, group, count);
    if (w == NULL) {
        return error_set(error, ERR_NOMEM, "open worker: out of memory or descriptors");
    }
    w->handle = handle;
    w->arg = arg;
    w->queue->engine.expected_count = count;
    rv = configure(w, options, error);
    if (rv == 0) {
        rv = queue_host_subscribe(w->queue, topics, count, error);
    }
    if (rv == 0) {
        rv = queue_host_check_group(w->queue, (enum queue_order)w->order, error);
    }
    if (rv == 0) {
        rv = start_threads(w, error);
    }
    if (rv != 0) {
        (void)cairn_producer_close(w->producer, 0);
        worker_delete(w);
        return rv;
    }
    cairn_producer_on_delivery(w->producer, results_delivered, w->queue);
    *out = w; /* before the first handler, which may use it */
    queue_host_start(w->queue);
    return 0;
}

/* It takes no lock, and libuv's wakeup is async-signal-safe. */
void cairn_worker_stop(struct cairn_worker *w)
{
    struct cairn_client *client = w != NULL ? w->queue->client : NULL;
    int saved_errno = errno;

    if (client != NULL && !fork_guard_forked(&client->fork)) {
        w->stops_under_way++;
        w->queue->engine.stopping = true;
        driver_wake(&client->driver);
        w->stops_under_way--;
    }
    errno = saved_errno;
}

static bool is_idle(const struct cairn_worker *w)
{
    return has_finished(&w->queue->engine) && list_empty(&w->callers);
}

int cairn_worker_close(struct cairn_worker *w, uint32_t timeout_ms)
{
    uint64_t deadline_ns = driver_now_ns() + timeout_ms * NS_PER_MS;
    int rv = w != NULL ? lock_outside_handler(w, "close the worker", NULL) : 0;

    if (w == NULL || rv != 0) {
        return rv;
    }
    struct cairn_queue *q = w->queue;
    cairn_worker_stop(w);
    while ((!is_idle(w) || q->engine.counts[JOB_WRITING] > 0) && queue_host_wait(q, deadline_ns)) {
    }
    bool can_close = is_idle(w);
    bool has_all_results = q->engine.counts[JOB_WRITING] == 0;
    q->engine.ack_error = 0; /* of jobs that may have ended long ago */
    if (can_close) {
        q->engine.results.producer = NULL;
    }
    uv_mutex_unlock(&q->mutex);
    if (!can_close) {
        return ERR_TIMEOUT;
    }
    (void)cairn_producer_close(w->producer, 0); /* first, because its last callbacks need the jobs */
    rv = queue_host_stop(q, deadline_ns);
    while (w->stops_under_way > 0) {
        uv_sleep(1);
    }
    worker_delete(w);
    return rv == 0 && has_all_results ? 0 : ERR_UNKNOWN_OUTCOME;
}
