/* The results of a worker's jobs, from cairn_job_send() until they are durable.
 *
 * The work of a job cannot be undone, so its results are kept and sent again for as long as the cause of their failure
 * may pass, and the job's lock is held. Without the lock, they could follow the results of the key's later records,
 * which another worker may have run.
 *
 * A topic that refuses results (it is missing, forbidden, read-only or a full schedule) may concern all jobs, or only
 * those whose records name it. Only other jobs can show which: see blame_job(), and queue_probe.c. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "client/src/engine/producer.h"
#include "client/src/engine/queue_internal.h"
#include "proto/base/mutant.h"

#define RESULT_OVERDUE_MS 5000   /* longer than a failover takes */
#define RESULT_PROMPT_MAX_MS 100 /* however slow the cluster usually is */
#define RESULT_JITTER_MS 10
#define RESULT_RETRY_NS NS_PER_S

struct written_topic {
    uint64_t written_ns; /* its latest result; 0: it has refused results since, while other topics took theirs */
    UT_hash_handle hh;
    char name[];
};

struct job_result {
    struct job *job;
    struct list job_link; /* job->kept */
    struct list link;     /* queue_results.all */
    uint64_t created_ns;
    size_t size_bytes;
    bool is_waiting;   /* to be sent again; otherwise the producer has it */
    bool is_failing;   /* it has failed or is overdue, and was reported */
    bool is_refused;   /* by its topic: see concerns_one_topic() */
    bool is_withdrawn; /* the program was told that its topic is missing. It only waits for that, and is never sent */
    int32_t partition; /* of its last batch; -1: it was in none */
    struct accum_record record;
    struct record_header headers[];
};

static bool concerns_one_record(int error)
{
    return error == ERR_TOO_BIG || error == ERR_BATCH_TOO_BIG || error == ERR_INVALID || error == ERR_INVALID_RECORD ||
           error == ERR_INVALID_TIMESTAMP || error == ERR_REPEATED;
}

/* Of the other errors. If a refusal concerns all topics after all, no job succeeds, so all of them wait. */
static bool concerns_one_topic(int error)
{
    if (error == ERR_UNKNOWN_TOPIC || error == ERR_TOPIC_FORBIDDEN) {
        return true;
    }
    bool is_refusal = error == ERR_QUEUE_FULL || (!err_retriable(error) && error != ERR_AUTHENTICATION);

    return is_refusal && !MUTANT(ONE_TOPIC_STOPS_WORKER);
}

/* ---- the topics that have taken results -------------------------------------------------------------------------- */

static struct written_topic *find_topic(const struct queue_results *results, const char *name)
{
    struct written_topic *topic;

    HASH_FIND_STR(results->topics, name, topic);
    return topic;
}

/* Without memory, the topic stays unknown. */
static void note_written(struct engine_queue *q, const char *name)
{
    struct written_topic *topic = find_topic(&q->results, name);

    if (topic == NULL) {
        size_t size = strlen(name) + 1;
        topic = calloc(1, sizeof *topic + size);
        if (topic == NULL) {
            return;
        }
        memcpy(topic->name, name, size);
        HASH_ADD_STR(q->results.topics, name, topic);
        if (topic->hh.tbl == NULL) {
            free(topic);
            return;
        }
    }
    topic->written_ns = q->now_ns;
}

void queue_results_free(struct engine_queue *q)
{
    struct written_topic *topic = q->results.topics;

    HASH_CLEAR(hh, q->results.topics);
    while (topic != NULL) {
        struct written_topic *next = topic->hh.next;
        free(topic);
        topic = next;
    }
}

/* ---- the life of a result ---------------------------------------------------------------------------------------- */

struct job_result *job_result_new(const struct accum_record *r)
{
    size_t size = sizeof(struct job_result) + (size_t)r->header_count * sizeof *r->headers + strlen(r->topic) + 1 +
                  record_size_max(r->key_length, r->value_length, r->headers, r->header_count);
    struct job_result *result = malloc(size);

    if (result == NULL) {
        return NULL;
    }
    *result = (struct job_result){.size_bytes = size, .partition = -1, .record = *r};
    uint8_t *at = (uint8_t *)&result->headers[r->header_count];
    result->record.topic = queue_copy(&at, r->topic, strlen(r->topic) + 1);
    result->record.key = queue_copy(&at, r->key, (size_t)MAX(r->key_length, 0));
    result->record.value = queue_copy(&at, r->value, (size_t)MAX(r->value_length, 0));
    result->record.headers = result->headers;
    result->record.tag = result;
    for (int32_t i = 0; i < r->header_count; i++) {
        struct record_header h = r->headers[i];
        h.key = queue_copy(&at, h.key, (size_t)h.key_length);
        h.value = queue_copy(&at, h.value, (size_t)MAX(h.value_length, 0));
        result->headers[i] = h;
    }
    return result;
}

static void set_waiting(struct job_result *result, bool is_waiting)
{
    assert(result->is_waiting != is_waiting);
    result->is_waiting = is_waiting;
    if (is_waiting) {
        result->job->results_waiting++;
    } else {
        result->job->results_waiting--;
    }
}

static void result_free(struct job_result *result)
{
    struct job *job = result->job;

    if (result->is_refused && --job->results_refused == 0) {
        job->queue->results.refused_jobs--;
    }
    job->results--;
    job->results_waiting -= result->is_waiting;
    job->queue->results.failing -= result->is_failing;
    job->queue->results.size_bytes -= result->size_bytes;
    job->queue->due = true;
    list_remove(&result->job_link);
    list_remove(&result->link);
    free(result);
}

void queue_results_drop(struct job *job, bool only_withdrawn)
{
    list_for_each_safe (pos, &job->kept) {
        struct job_result *result = list_entry(pos, struct job_result, job_link);
        if (result->is_withdrawn || !only_withdrawn) {
            result_free(result);
        }
    }
}

/* ---- failures ---------------------------------------------------------------------------------------------------- */

/* Call it before @result is marked. */
static void note_failure(const struct job_result *result, int error, const char *text)
{
    struct engine_queue *q = result->job->queue;

    /* engine_queue_result_lost() counts a withdrawn one. */
    q->totals.failed_results += !result->is_failing && !result->is_refused && !result->is_withdrawn;
    q->results.cause.code = error;
    (void)snprintf(q->results.cause.text, sizeof q->results.cause.text, "%s", text);
}

static void await_cluster(struct job_result *result, int error, const char *text)
{
    struct job *job = result->job;

    note_failure(result, error, text);
    job->queue->results.failing += !result->is_failing;
    result->is_failing = true;
    if (job->reported_error != error) {
        job->reported_error = error;
        queue_report(job, error, "no job begins in its place until its result can be written: %s", text);
    }
}

void engine_queue_result_lost(struct job *job, int error, const char *text)
{
    /* Another attempt would repeat the work, only to send the same result. But without a dead-letter topic, a rejection
     * would drop the record at once, and raise no alert. */
    bool is_final = concerns_one_record(error) && !job->queue->drops_rejected;

    job->queue->totals.failed_results++;
    if (job->instead_of_accept == JOB_REJECT || (job->instead_of_accept == JOB_RELEASE && !is_final)) {
        return;
    }
    job->instead_of_accept = is_final && !MUTANT(INVALID_RESULT_RETRIED) ? JOB_REJECT : JOB_RELEASE;
    if (job->ack.reason == NULL) {
        job->ack.reason = strndup(text, JOB_REASON_MAX);
    }
    if (job->reported_error != error) {
        queue_report(job, error, "its result has failed, so it is %s: %s", is_final ? "rejected" : "released", text);
    }
}

/* The report waits for the second refusal, because other jobs may succeed until then. */
static void await_topic(struct job_result *result, int error, const char *text)
{
    struct job *job = result->job;
    struct engine_queue *q = job->queue;

    note_failure(result, error, text);
    q->results.failing -= result->is_failing;
    result->is_failing = false;
    if (!result->is_refused && job->results_refused++ == 0) {
        q->results.refused_jobs++;
        queue_probes_note_wait(q);
    }
    if (result->is_refused && job->reported_error != error) {
        job->reported_error = error;
        if (queue_probes_have_tried_all(q)) {
            queue_report(job, error, "no job within reach (2,048 records) succeeds, so all later ones wait too: %s",
                         text);
        } else {
            queue_report(job, error, "it waits until its result can be written: %s", text);
        }
    }
    result->is_refused = true;
}

/* The topic has refused @result. True: the attempt fails, because a job that began later has written all its results to
 * other topics. For a topic that has never taken a result, an earlier job is enough. But then the cause may still
 * concern all new jobs, so only as many of them fail in a row as an outage would affect. */
static bool blame_job(const struct job_result *result)
{
    const struct job *job = result->job;
    struct queue_results *results = &job->queue->results;
    struct written_topic *topic = find_topic(results, result->record.topic);
    uint64_t written_ns = topic != NULL ? topic->written_ns : 0;

    if (written_ns < result->created_ns && results->success_ns > result->created_ns) {
        if (topic != NULL) {
            topic->written_ns = 0;
        }
        return true;
    }
    if (written_ns != 0 || results->success_ns == 0 ||
        (job->shown.attempt == 1 && results->failed_first_jobs >= job->queue->concurrency)) {
        return false;
    }
    results->failed_first_jobs += job->shown.attempt == 1;
    return true;
}

static void fail_attempt(struct job_result *result, int error, const char *text)
{
    struct job *job = result->job;

    if (!result->is_withdrawn) { /* or cairn_job_send() does this */
        job->queue->totals.failed_results -= result->is_refused || result->is_failing; /* it is counted once */
        job->reported_error = 0;
        engine_queue_result_lost(job, error, text);
    }
    result_free(result);
}

/* The producer does not have @result, and never wrote it unless @error leaves that open. False: it was freed. */
static bool keep_or_lose(struct job_result *result, int error, const char *cause)
{
    struct job *job = result->job;
    char text[ERRMSG_SIZE];

    (void)snprintf(text, sizeof text, "send to %.60s: %.180s", result->record.topic, cause);
    if (concerns_one_record(error) || job->queue->results.producer == NULL || MUTANT(REFUSED_RESULT_NOT_KEPT)) {
        result_free(result);
        engine_queue_result_lost(job, error, text);
        return false;
    }
    if (concerns_one_topic(error) && blame_job(result)) {
        fail_attempt(result, error, text);
        return false;
    }
    set_waiting(result, true);
    if (error == ERR_LEADER_NOT_READY || error == ERR_BUFFER_FULL) {
        return true; /* these count when the result is overdue */
    }
    job->retry_ns = job->queue->now_ns + RESULT_RETRY_NS;
    if (concerns_one_topic(error)) {
        await_topic(result, error, text);
    } else {
        await_cluster(result, error, text);
    }
    return true;
}

/* ---- the program's side ------------------------------------------------------------------------------------------ */

int engine_queue_result_add(struct job *job, struct job_result *result, bool *must_send)
{
    struct queue_results *results = &job->queue->results;

    assert(job->state == JOB_RUNNING);
    *must_send = job->results_waiting == 0; /* or it would overtake them */
    if (!*must_send && results->size_bytes > results->producer->config.accum.buffer_max_bytes) {
        free(result);
        return ERR_BUFFER_FULL;
    }
    result->job = job;
    result->created_ns = job->queue->now_ns;
    list_push_back(&job->kept, &result->job_link);
    list_push_back(&results->all, &result->link);
    results->size_bytes += result->size_bytes;
    job->results++;
    if (!*must_send) {
        set_waiting(result, true);
    }
    return 0;
}

int engine_queue_result_not_sent(struct job_result *result, int error)
{
    if (concerns_one_record(error) || error == ERR_BUFFER_FULL || error == ERR_NOMEM) {
        result_free(result);
        return error;
    }
    /* A program that takes the topic's name from the record must be able to reject the job. */
    result->is_withdrawn = error == ERR_UNKNOWN_TOPIC;
    (void)keep_or_lose(result, error, err_text(error));
    return error == ERR_UNKNOWN_TOPIC ? error : 0;
}

/* ---- deliveries -------------------------------------------------------------------------------------------------- */

static bool has_overtaken(const struct job_result *result)
{
    const struct job *job = result->job;

    for (struct list *pos = result->job_link.prev; job->results_waiting > 0 && pos != &job->kept; pos = pos->prev) {
        const struct job_result *earlier = list_entry(pos, struct job_result, job_link);
        if (earlier->is_waiting && earlier->partition == result->partition &&
            strcmp(earlier->record.topic, result->record.topic) == 0) {
            return true;
        }
    }
    return false;
}

static void measure_latency(const struct job_result *result)
{
    struct engine_queue *q = result->job->queue;
    uint64_t latency_ns = MIN(q->now_ns - result->created_ns, RESULT_PROMPT_MAX_MS * NS_PER_MS);

    q->results.latency_ns = MAX((7 * q->results.latency_ns + latency_ns) / 8, 1);
}

void engine_queue_results_delivered(const struct cairn_delivery *delivery)
{
    for (size_t i = 0; i < delivery->count; i++) {
        struct job_result *result = delivery->tags[i];
        struct job *job = result->job;

        engine_queue_set_time(job->queue, job->queue->engine->now_ns);
        result->partition = delivery->partition;
        if (delivery->code == 0 && i == 0) {
            note_written(job->queue, result->record.topic);
        }
        if (delivery->code == 0 && has_overtaken(result)) {
            set_waiting(result, true); /* it is written again, so that a job's last result is also the last record */
        } else if (delivery->code == 0) {
            job->has_written_result = true;
            measure_latency(result);
            result_free(result);
        } else {
            (void)keep_or_lose(result, delivery->code, delivery->text);
        }
        queue_job_end_if_written(job);
    }
}

/* ---- ticks ------------------------------------------------------------------------------------------------------- */

static int append(struct producer *producer, const struct job_result *result)
{
    struct accum *accum = &producer->accum;
    bool wake = false;
    int rv;

    accum_lock(accum);
    if (result->is_withdrawn) {
        rv = accum_check_topic(accum, result->record.topic, &wake);
    } else {
        rv = accum_append(accum, &result->record, &wake);
    }
    accum_unlock(accum);
    engine_wake_at(producer->engine, 0);
    return rv;
}

/* The producer has none of them. May free @job. */
static void give_up_results(struct job *job)
{
    queue_results_drop(job, false);
    job->reported_error = 0;
    if (job->state == JOB_RUNNING) {
        engine_queue_result_lost(job, ERR_RECORD_NOT_HELD, "the job's lock ended before it was written");
        return;
    }
    queue_report(job, ERR_RECORD_NOT_HELD, "its result is not sent again, because its lock has ended");
    queue_job_settle(job, ERR_RECORD_NOT_HELD);
}

/* In their order, and only when the producer has none of them. */
static void send_again(struct job *job)
{
    struct engine_queue *q = job->queue;

    if (job->results_waiting == 0 || job->results_waiting < job->results || q->now_ns < job->retry_ns) {
        return;
    }
    if ((job->lock_lost || !queue_flow_lock_is_valid(job)) && !MUTANT(RESULT_OUTLIVES_LOCK)) {
        /* Otherwise a renewal will tell: the lock outlasts an outage of the whole cluster. */
        if (job->lock_lost || job->is_overdue) {
            give_up_results(job);
        }
        return;
    }
    list_for_each_safe (pos, &job->kept) {
        struct job_result *result = list_entry(pos, struct job_result, job_link);
        bool is_obsolete = result->is_withdrawn && q->stopping;
        int rv = 0;

        if (!is_obsolete) {
            rv = q->results.producer != NULL ? append(q->results.producer, result) : ERR_SHUTDOWN;
        }
        set_waiting(result, false);
        if (rv == 0 && result->is_withdrawn) {
            result_free(result);
        } else if (rv != 0 && keep_or_lose(result, rv, err_text(rv))) {
            break;
        }
    }
    queue_job_end_if_written(job);
}

static void find_overdue(struct engine_queue *q)
{
    char text[ERRMSG_SIZE];

    list_for_each (pos, &q->results.all) {
        struct job_result *result = list_entry(pos, struct job_result, link);
        if (q->now_ns - result->created_ns < RESULT_OVERDUE_MS * NS_PER_MS) {
            break;
        }
        if (!result->is_failing && result->job->results_refused == 0) {
            (void)snprintf(text, sizeof text, "send to %.60s: %.180s", result->record.topic,
                           producer_delay_cause(q->results.producer, result->record.topic));
            await_cluster(result, ERR_TIMEOUT, text);
        }
    }
}

void queue_results_tick(struct engine_queue *q)
{
    for (int state = JOB_RUNNING; state <= JOB_WRITING && !list_empty(&q->results.all); state++) {
        list_for_each_safe (pos, &q->lists[state]) {
            send_again(list_entry(pos, struct job, link));
        }
    }
    if (q->results.producer != NULL) {
        find_overdue(q);
    }
}

/* ---- whether a job may begin ------------------------------------------------------------------------------------- */

void queue_results_count_end(const struct job *job)
{
    struct queue_results *results = &job->queue->results;

    if (job->has_written_result && job->instead_of_accept == JOB_OPEN) {
        results->success_ns = MAX(results->success_ns, job->begun_ns);
        results->failed_first_jobs = 0;
    }
}

bool queue_results_are_prompt(const struct engine_queue *q)
{
    if (list_empty(&q->results.all)) {
        return true;
    }
    if (q->results.refused_jobs > 0) {
        return MUTANT(JOBS_BEGIN_WITHOUT_RESULTS);
    }
    if (q->results.latency_ns == 0) {
        return false; /* nothing shows yet that this worker can write at all */
    }
    const struct job_result *oldest = list_entry(q->results.all.next, struct job_result, link);
    uint64_t usual_ns = 2 * q->results.latency_ns + RESULT_JITTER_MS * NS_PER_MS;

    return q->now_ns - oldest->created_ns < MIN(usual_ns, RESULT_PROMPT_MAX_MS * NS_PER_MS) ||
           MUTANT(WRITING_JOBS_UNBOUNDED);
}

void queue_results_check(const struct engine_queue *q)
{
    size_t size_bytes = 0;
    size_t failing = 0;
    size_t refused_jobs = 0;
    size_t count = 0;

    for (int state = 0; state < JOB_STATES; state++) {
        list_for_each (pos, &q->lists[state]) {
            const struct job *job = list_entry(pos, struct job, link);
            uint32_t waiting = 0;
            uint32_t kept = 0;
            list_for_each (at, &job->kept) {
                const struct job_result *result = list_entry(at, struct job_result, job_link);
                assert(result->job == job);
                assert(result->is_waiting || !result->is_withdrawn);
                kept++;
                waiting += result->is_waiting;
                failing += result->is_failing;
                size_bytes += result->size_bytes;
            }
            assert(kept == job->results);
            assert(waiting == job->results_waiting);
            assert(kept == 0 || state == JOB_RUNNING || state == JOB_WRITING);
            assert(kept > 0 || state != JOB_WRITING);
            assert(job->results_refused <= kept);
            refused_jobs += job->results_refused > 0;
            count += kept;
        }
    }
    assert(list_empty(&q->results.all) == (count == 0));
    assert(failing == q->results.failing);
    assert(refused_jobs == q->results.refused_jobs);
    assert(size_bytes == q->results.size_bytes);
}
