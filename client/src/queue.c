/* The public calls of <cairn/queue.h>. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "client/src/admin_call.h"
#include "client/src/consumer.h"
#include "client/src/producer.h"
#include "client/src/queue_describe.h"
#include "client/src/queue_host.h"

static void host_lock(struct consumer_host *host)
{
    uv_mutex_lock(&container_of(host, struct cairn_queue, host)->mutex);
}

static void host_unlock(struct consumer_host *host)
{
    uv_mutex_unlock(&container_of(host, struct cairn_queue, host)->mutex);
}

void queue_host_set_readable(struct cairn_queue *q, bool readable)
{
    if (readable != q->readable) {
        q->readable = readable;
        (void)(readable ? eventfd_write(q->ready_fd, 1) : eventfd_read(q->ready_fd, &(eventfd_t){0}));
    }
}

static void queue_changed(struct consumer_host *host)
{
    struct cairn_queue *q = container_of(host, struct cairn_queue, host);

    queue_host_set_readable(q, engine_queue_can_take(&q->engine) || q->engine.trouble.code != 0 || !q->engine.wanted);
    uv_cond_broadcast(&q->changed);
}

void queue_host_notify(struct cairn_queue *q)
{
    if (q->engine.due) {
        driver_wake(&q->client->driver);
    }
    q->host.changed(&q->host);
}

int queue_host_take_error(struct cairn_queue *q, struct cairn_error *error)
{
    int code = (int)q->engine.trouble.code;

    q->engine.trouble.code = 0;
    return code == 0 ? 0 : error_set(error, code, "%s", q->engine.trouble.text);
}

bool queue_host_wait(struct cairn_queue *q, uint64_t deadline_ns)
{
    uint64_t now_ns = driver_now_ns();
    return now_ns < deadline_ns && uv_cond_timedwait(&q->changed, &q->mutex, deadline_ns - now_ns) == 0;
}

/* ---- open and close ---------------------------------------------------------------------------------------------- */

void queue_host_delete(struct cairn_queue *q)
{
    for (size_t i = 0; i < q->engine.topic_count; i++) {
        free(q->engine.topics[i]);
    }
    if (q->ready_fd >= 0) {
        close(q->ready_fd);
    }
    uv_cond_destroy(&q->changed);
    uv_mutex_destroy(&q->mutex);
    free(q->engine.group);
    free(q);
}

struct cairn_queue *queue_host_new(struct cairn_client *client, const char *group, size_t topics)
{
    struct cairn_queue *q = calloc(1, sizeof *q + (topics + 1) * sizeof *q->engine.topics);

    if (q == NULL || uv_mutex_init(&q->mutex) != 0) {
        free(q);
        return NULL;
    }
    if (uv_cond_init(&q->changed) != 0) {
        uv_mutex_destroy(&q->mutex);
        free(q);
        return NULL;
    }
    q->client = client;
    q->host = (struct consumer_host){host_lock, host_unlock, queue_changed};
    engine_queue_init(&q->engine, &q->host);
    q->engine.topics = (char **)(q + 1);
    q->ready_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    q->engine.group = strdup(group);
    if (q->engine.group == NULL || q->ready_fd < 0) {
        queue_host_delete(q);
        return NULL;
    }
    return q;
}

static int add_topic(struct cairn_queue *q, const char *name, const char *suffix, struct cairn_error *error)
{
    if (name == NULL || name[0] == '\0' || strlen(name) + strlen(suffix) > CLIENT_TOPIC_NAME_MAX) {
        return error_set(error, ERR_INVALID, "open queue: the name of a topic has 1 to %d bytes",
                         CLIENT_TOPIC_NAME_MAX);
    }
    if (asprintf(&q->engine.topics[q->engine.topic_count], "%s%s", name, suffix) < 0) {
        return error_set(error, ERR_NOMEM, "open queue: out of memory");
    }
    q->engine.topic_count++;
    return 0;
}

int admin_describe_queues(struct cairn_client *client, const char *group, uint32_t timeout_ms,
                          Cairn__Native__DescribeQueuesResponse **out, struct cairn_error *error)
{
    Cairn__Native__DescribeQueuesRequest m = CAIRN__NATIVE__DESCRIBE_QUEUES_REQUEST__INIT;

    m.group = admin_borrow(group);
    return admin_ask(client, &m, timeout_ms, "describe the group's queues", out, error);
}

static bool has_started(const Cairn__Native__DescribeQueuesResponse *rules, const char *topic)
{
    for (size_t i = 0; i < rules->n_queues; i++) {
        if (rules->queues[i]->kind == SHARE_QUEUE && strcmp(rules->queues[i]->topic, topic) == 0) {
            return true;
        }
    }
    return false;
}

/* By default, a group gets aborted records. With nodes of 0.8.0, it also skips the waiting ones and drops failed ones. */
static bool is_prepared(const struct engine_queue *engine, const Cairn__Native__DescribeQueuesResponse *rules)
{
    size_t length = strlen(engine->group);

    for (size_t i = 0; rules->start_is_unset && i < engine->topic_count; i++) {
        const char *topic = engine->topics[i];
        bool is_retry_topic = strncmp(topic, engine->group, length) == 0 && strcmp(topic + length, ".retry") == 0;
        if (!is_retry_topic && !has_started(rules, topic)) {
            return false;
        }
    }
    return !rules->rules_are_unset;
}

static int ask_rules(struct cairn_queue *q, struct cairn_error *error)
{
    Cairn__Native__DescribeQueuesResponse *rules;
    int rv = admin_describe_queues(q->client, q->engine.group, q->client->request_timeout_ms, &rules, error);

    if (rv == 0) {
        q->is_prepared = is_prepared(&q->engine, rules);
        q->engine.attempts = rules->attempts;
        if (rules->ordered) {
            q->order = rules->ordered_by_partition ? ORDER_PARTITION : ORDER_KEY;
        }
        q->engine.drops_rejected = rules->dead_topic[0] == '\0';
        rv = q->engine.drops_rejected ? 0 : add_topic(q, q->engine.group, ".retry", error);
        cairn__native__describe_queues_response__free_unpacked(rules, NULL);
    }
    return rv;
}

int queue_host_subscribe(struct cairn_queue *q, const char *const *topics, size_t count, struct cairn_error *error)
{
    for (size_t i = 0; i < count; i++) {
        int rv = add_topic(q, topics[i], "", error);
        if (rv != 0) {
            return rv;
        }
    }
    return ask_rules(q, error);
}

int queue_host_check_group(const struct cairn_queue *q, enum queue_order order, struct cairn_error *error)
{
    const char *unit = order == ORDER_KEY ? "key" : "partition";

    if (q->order < order) {
        return error_set(error, ERR_CONFIG,
                         "open worker: the group has no order per %s: run \"cairn group retries %s on --order %s "
                         "--from earliest\" (or --from latest, or --from-group NAME), or set the option order=none",
                         unit, q->engine.group, unit);
    }
    if (!q->is_prepared && !q->allows_unprepared) {
        return error_set(error, ERR_CONFIG,
                         "open %s: the group may skip or drop records, or deliver aborted ones: run \"cairn group "
                         "retries %s on --from earliest\" (or --from latest), or set the option unprepared_group=allow",
                         q->worker != NULL ? "worker" : "queue", q->engine.group);
    }
    return 0;
}

void queue_host_start(struct cairn_queue *q)
{
    driver_run(&q->client->driver, engine_queue_start, &q->engine);
    q->client->users++;
}

int queue_host_stop(struct cairn_queue *q, uint64_t deadline_ns)
{
    uv_mutex_lock(&q->mutex);
    engine_queue_leave(&q->engine);
    driver_wake(&q->client->driver);
    while (!q->engine.closed && queue_host_wait(q, deadline_ns)) {
    }
    int rv = engine_queue_flushed(&q->engine);
    uv_mutex_unlock(&q->mutex);
    driver_run(&q->client->driver, engine_queue_stop, &q->engine);
    q->client->users--;
    return rv;
}

static int configure(struct cairn_queue *q, const struct cairn_options *options, struct cairn_error *error)
{
    const struct option_field fields[] = {
        {"max_jobs", OPTION_U32, &q->engine.max_jobs, 1, QUEUE_JOBS_MAX, NULL},
        {"max_hold_ms", OPTION_U32, &q->engine.max_hold_ms, 0, UINT32_MAX, NULL},
        {"unprepared_group", OPTION_CHOICE, &q->allows_unprepared, 0, 0, "refuse|allow"},
    };

    return options_apply(options, fields, sizeof fields / sizeof fields[0], error);
}

int cairn_queue_open(struct cairn_client *client, const char *group, const char *const *topics, size_t count,
                     const struct cairn_options *options, struct cairn_queue **out, struct cairn_error *error)
{
    struct cairn_queue *q;
    int rv = client_check_waits(client, "open queue", error);

    rv = rv != 0 ? rv : ARGUMENTS("open queue", error, {"group", group}, {"topics", topics}, {"out", out});
    q = rv != 0 ? NULL : queue_host_new(client, group, count);
    if (q == NULL) {
        return rv != 0 ? rv : error_set(error, ERR_NOMEM, "open queue: out of memory or descriptors");
    }
    rv = configure(q, options, error);
    if (rv == 0) {
        rv = queue_host_subscribe(q, topics, count, error);
    }
    if (rv == 0) {
        rv = queue_host_check_group(q, ORDER_NONE, error);
    }
    if (rv != 0) {
        queue_host_delete(q);
        return rv;
    }
    queue_host_start(q);
    *out = q;
    return 0;
}

int cairn_queue_close(struct cairn_queue *q, uint32_t timeout_ms)
{
    uint64_t deadline_ns = driver_now_ns() + timeout_ms * NS_PER_MS;
    int rv = q == NULL ? 0 : client_check_waits(q->client, "close queue", NULL);

    if (q == NULL || rv != 0) {
        return rv;
    }
    (void)queue_host_stop(q, deadline_ns);
    queue_host_delete(q);
    return 0;
}

/* ---- jobs -------------------------------------------------------------------------------------------------------- */

int cairn_queue_take(struct cairn_queue *q, uint32_t timeout_ms, struct cairn_job **job, struct cairn_error *error)
{
    uint64_t deadline_ns = driver_now_ns() + timeout_ms * NS_PER_MS;
    int rv = client_check_waits(CLIENT_OF(q), "take a job", error);

    rv = rv != 0 ? rv : ARGUMENTS("take a job", error, {"job", job});
    if (rv != 0) {
        return rv;
    }
    *job = NULL;
    uv_mutex_lock(&q->mutex);
    do {
        rv = queue_host_take_error(q, error);
        if (rv == 0) {
            *job = (struct cairn_job *)engine_queue_take(&q->engine, driver_now_ns());
        }
    } while (rv == 0 && *job == NULL && queue_host_wait(q, deadline_ns));
    queue_host_notify(q);
    uv_mutex_unlock(&q->mutex);
    return rv;
}

int cairn_queue_fd(struct cairn_queue *q)
{
    return q != NULL ? q->ready_fd : -1;
}

/* Returns the job's queue with its mutex locked. NULL: the job cannot be used. */
static struct cairn_queue *lock_job(struct cairn_job *shown)
{
    struct job *job = (struct job *)shown;
    struct cairn_queue *q = job != NULL ? container_of(job->queue, struct cairn_queue, engine) : NULL;

    if (client_check(CLIENT_OF(q), "end a job", NULL) != 0) {
        return NULL;
    }
    uv_mutex_lock(&q->mutex);
    return q;
}

static void end(struct cairn_job *job, uint32_t type, const char *reason, uint32_t delay_ms)
{
    struct cairn_queue *q = lock_job(job);

    if (q != NULL) {
        engine_queue_end((struct job *)job, type, reason, delay_ms);
        queue_host_notify(q);
        uv_mutex_unlock(&q->mutex);
    }
}

void cairn_job_accept(struct cairn_job *job)
{
    end(job, JOB_ACCEPT, NULL, 0);
}

void cairn_job_release(struct cairn_job *job, const char *reason, uint32_t delay_ms)
{
    end(job, JOB_RELEASE, reason, delay_ms);
}

void cairn_job_reject(struct cairn_job *job, const char *reason)
{
    end(job, JOB_REJECT, reason, 0);
}

void cairn_job_return(struct cairn_job *job, uint32_t delay_ms)
{
    end(job, JOB_RETURN, NULL, delay_ms);
}

void cairn_job_ignore(struct cairn_job *job)
{
    struct cairn_queue *q = lock_job(job);

    if (q != NULL) {
        engine_queue_ignore((struct job *)job);
        queue_host_notify(q);
        uv_mutex_unlock(&q->mutex);
    }
}

void cairn_job_suspend(struct cairn_job *job, const char *reason)
{
    struct cairn_queue *q = lock_job(job);

    if (q != NULL) {
        engine_queue_set_time(&q->engine, driver_now_ns());
        engine_queue_suspend((struct job *)job, reason);
        queue_host_notify(q);
        uv_mutex_unlock(&q->mutex);
    }
}

int cairn_queue_flush(struct cairn_queue *q, uint32_t timeout_ms, struct cairn_error *error)
{
    uint64_t deadline_ns = driver_now_ns() + timeout_ms * NS_PER_MS;
    int rv = client_check_waits(CLIENT_OF(q), "flush the queue", error);

    if (rv != 0) {
        return rv;
    }
    uv_mutex_lock(&q->mutex);
    while (q->engine.unsettled > 0 && queue_host_wait(q, deadline_ns)) {
    }
    rv = engine_queue_flushed(&q->engine);
    uv_mutex_unlock(&q->mutex);
    return rv == 0 ? 0 : error_set(error, rv, "flush the queue: some records may come again: %s", err_text(rv));
}
