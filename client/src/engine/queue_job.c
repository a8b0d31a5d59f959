/* The life of a job, from its delivery to the response to its last acknowledgement. Only the background thread creates
 * and frees jobs. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "client/src/engine/queue_internal.h"
#include "proto/base/mutant.h"

/* ---- states ------------------------------------------------------------------------------------------------------ */

static void link_state(struct job *job, enum job_state state)
{
    struct engine_queue *q = job->queue;

    job->state = state;
    job->since_ns = q->now_ns;
    list_push_back(&q->lists[state], &job->link);
    q->counts[state]++;
    job->node->jobs += state != JOB_ENDED;
    if (state < JOB_RUNNING || job_is_set_aside(job)) {
        q->waiting_bytes += job->size_bytes;
    }
}

static void unlink_state(struct job *job)
{
    struct engine_queue *q = job->queue;

    assert(q->counts[job->state] > 0);
    list_remove(&job->link);
    q->counts[job->state]--;
    job->node->jobs -= job->state != JOB_ENDED;
    if (job->state < JOB_RUNNING || job_is_set_aside(job)) {
        q->waiting_bytes -= job->size_bytes;
    }
}

void queue_job_enter(struct job *job, enum job_state state)
{
    assert(state > job->state);
    unlink_state(job);
    link_state(job, state);
    job->queue->due = true;
    if (state == JOB_ANNOUNCED || state == JOB_ENDED) {
        queue_job_post(job);
    }
}

static void move_to_front(struct job *job)
{
    list_remove(&job->link);
    list_push_front(&job->queue->lists[job->state], &job->link);
}

void queue_job_run_again(struct job *job)
{
    assert(job->state == JOB_SUSPENDED);
    if (job->lock_lost || job->replaced || job->is_overdue) {
        queue_job_enter(job, JOB_ENDED);
        return;
    }
    unlink_state(job);
    link_state(job, JOB_READY);
    move_to_front(job);
    job->queue->due = true;
    job->fetched_ns = job->queue->now_ns; /* the handler gets all of max_hold_ms again */
    job->outcome = JOB_OPEN;
    job->instead_of_accept = JOB_OPEN;
    job->has_written_result = false;
    job->found_outage = false;
    job->is_second_try = true;
    free(job->ack.reason);
    job->ack.reason = NULL;
}

void queue_job_post(struct job *job)
{
    if (list_empty(&job->ack_link) && !job->replaced) {
        list_push_back(&job->node->unsent, &job->ack_link);
    }
}

void queue_job_unpost(struct job *job)
{
    list_remove(&job->ack_link);
    job->ack.type = JOB_OPEN;
}

void queue_job_move(struct job *job, struct queue_node *node)
{
    queue_job_unpost(job);
    if (job->state != JOB_ENDED) {
        job->node->jobs--;
        node->jobs++;
    }
    job->node = node;
}

/* ---- the end ----------------------------------------------------------------------------------------------------- */

/* The program wants no other attempt. */
static bool is_finished(const struct job *job)
{
    return job->outcome == JOB_ACCEPT || job->outcome == JOB_REJECT;
}

void queue_job_lose_lock(struct job *job)
{
    if (!job->lock_lost && !job->is_overdue && (job->state == JOB_RUNNING || job->state == JOB_WRITING)) {
        job->queue->totals.lost_locks++;
        queue_report(job, ERR_RECORD_NOT_HELD, "its lock has ended, so another worker may repeat it");
    }
    job->lock_lost = true;
}

static void report_failed_end(struct job *job, int error)
{
    /* A leader also answers so to the repetition of an acknowledgement that has counted. */
    if (error == ERR_RECORD_NOT_HELD && job->end_is_repeated && !job->lock_lost && queue_flow_lock_is_valid(job)) {
        return;
    }
    job->queue->totals.lost_locks += error == ERR_RECORD_NOT_HELD && !job->lock_lost && !job->is_overdue;
    queue_report(job, error, "its acknowledgement has failed, so it may be repeated: %s", err_text(error));
}

void queue_job_settle(struct job *job, int error)
{
    struct engine_queue *q = job->queue;

    if (error != 0 && is_finished(job)) {
        report_failed_end(job, error);
    }
    if (job->outcome == JOB_ACCEPT || job->outcome == JOB_RELEASE || job->outcome == JOB_REJECT) {
        assert(q->unsettled > 0);
        q->unsettled--;
        if (error != 0 && !MUTANT(FLUSH_HIDES_FAILED_ACK)) {
            q->ack_error = error == ERR_RECORD_NOT_HELD ? error : ERR_UNKNOWN_OUTCOME;
        }
    }
    if (!job->replaced) {
        HASH_DEL(q->jobs, job);
    }
    queue_results_drop(job, false);
    q->isolated -= job->isolation != 0;
    unlink_state(job);
    list_remove(&job->ack_link);
    meta_topic_release(q->engine, job->topic);
    free(job->ack.reason);
    free(job);
}

void queue_job_give_up(struct job *job)
{
    assert(job->state <= JOB_RUNNING);
    assert(job->results == 0);
    if (job->lock_lost) {
        queue_job_settle(job, 0); /* if the lock still exists, it expires or ends with the session */
        return;
    }
    job->outcome = job->state == JOB_RUNNING || MUTANT(UNSEEN_JOB_COSTS_ATTEMPT) ? JOB_ABANDON : JOB_RETURN;
    queue_job_enter(job, JOB_ENDED);
}

static void suspend(struct job *job)
{
    struct engine_queue *q = job->queue;

    q->isolated -= job->isolation != 0; /* it has crashed nothing */
    job->isolation = 0;
    queue_probes_note_wait(q);
    job->serial = q->serial;
    queue_job_enter(job, JOB_SUSPENDED);
}

void queue_job_end_if_written(struct job *job)
{
    if (job->state != JOB_WRITING || job->results > 0) {
        return;
    }
    queue_results_count_end(job);
    if (job->outcome == JOB_ACCEPT && job->instead_of_accept != JOB_OPEN && !MUTANT(ACCEPT_BEFORE_RESULT)) {
        job->outcome = job->instead_of_accept;
    }
    job->queue->totals.outcomes[job->outcome]++;
    if (job->outcome == JOB_ACCEPT && !job->is_ignored) {
        queue_probes_note_success(job);
    }
    if (job->found_outage) {
        suspend(job);
    } else if (job->outcome == JOB_RETURN && job->ack.delay_ms > 0) {
        queue_job_enter(job, JOB_DELAYED);
    } else {
        queue_job_enter(job, JOB_ENDED);
    }
}

void engine_queue_end(struct job *job, uint32_t type, const char *reason, uint32_t delay_ms)
{
    assert(job->state == JOB_RUNNING);
    job->outcome = type;
    if (type == JOB_RETURN && MUTANT(RETURN_COSTS_ATTEMPT)) {
        job->outcome = JOB_RELEASE;
    }
    job->ack.delay_ms = delay_ms;
    if (reason != NULL) {
        free(job->ack.reason);
        job->ack.reason = strndup(reason, JOB_REASON_MAX);
    }
    if (type == JOB_REJECT) {
        queue_results_drop(job, true);
    }
    job->queue->unsettled += job->outcome != JOB_RETURN;
    if (!job->is_ignored) {
        job->queue->ended_serial = MAX(job->queue->ended_serial, job->serial);
    }
    queue_flow_count_end(job->queue);
    queue_job_enter(job, JOB_WRITING);
    queue_job_end_if_written(job);
}

void engine_queue_ignore(struct job *job)
{
    job->is_ignored = true;
    engine_queue_end(job, JOB_ACCEPT, NULL, 0);
}

void engine_queue_suspend(struct job *job, const char *reason)
{
    if ((job->is_second_try && !MUTANT(OUTAGE_NEVER_CHARGED)) || MUTANT(OUTAGE_COSTS_ATTEMPT)) {
        engine_queue_end(job, JOB_RELEASE, reason, 0);
        return;
    }
    job->found_outage = true;
    engine_queue_end(job, JOB_RETURN, reason, 0);
}

/* ---- jobs that take too long ------------------------------------------------------------------------------------- */

static bool has_reached_max_hold(const struct job *job)
{
    const struct engine_queue *q = job->queue;
    uint64_t limit_ns = q->max_hold_ms > 0 ? q->max_hold_ms * NS_PER_MS : q->lock_ns / 2;

    return q->now_ns - job->fetched_ns >= limit_ns;
}

static void check_overdue(struct job *job)
{
    if (job->queue->concurrency > 0 && !job->is_overdue && has_reached_max_hold(job)) {
        job->is_overdue = true;
        job->queue->totals.lost_locks += !job->lock_lost;
        queue_report(job, ERR_TIMEOUT,
                     "the handler has not ended it after max_hold_ms, so attempt %u fails when its lock expires",
                     job->shown.attempt);
    }
}

uint32_t queue_overdue_jobs(const struct engine_queue *q)
{
    uint32_t count = 0;

    list_for_each (pos, &q->lists[JOB_RUNNING]) {
        count += list_entry(pos, struct job, link)->is_overdue;
    }
    return count;
}

/* With few keys, hung calls never fill the concurrency. But one hung call says little if later ones have ended. */
bool queue_is_hung(const struct engine_queue *q)
{
    list_for_each (pos, &q->lists[JOB_RUNNING]) {
        const struct job *job = list_entry(pos, struct job, link);
        if (job->is_overdue && job->serial > q->ended_serial && !MUTANT(HUNG_NEEDS_ALL_SLOTS)) {
            return true;
        }
    }
    return queue_overdue_jobs(q) == q->concurrency;
}

/* A new job gets its place in the table. It stays if the program has it, or until the response to its end. */
static void replace(struct job *job)
{
    if (job->state < JOB_RUNNING || job_is_set_aside(job) || (job->state == JOB_ENDED && job->ack.type == JOB_OPEN)) {
        queue_job_settle(job, ERR_UNKNOWN_OUTCOME);
        return;
    }
    if (job->state != JOB_ENDED) {
        queue_job_unpost(job);
    }
    HASH_DEL(job->queue->jobs, job);
    job->replaced = true;
}

/* The program has ended a job after its record came again. If that finishes the record, the job takes over the
 * later attempt's lock. Otherwise work that is merely slow would be repeated until no attempt is left. */
static void end_replaced(struct job *job)
{
    struct engine_queue *q = job->queue;
    struct job *later;

    HASH_FIND(hh, q->jobs, &job->place, sizeof job->place, later);
    if (!is_finished(job) || (later != NULL && later->state == JOB_ENDED)) {
        queue_job_settle(job, ERR_RECORD_NOT_HELD);
        return;
    }
    if (later != NULL) {
        job->ack.lock = later->ack.lock;
        job->ack.epoch = later->ack.epoch;
        queue_job_move(job, later->node);
        replace(later);
    }
    HASH_ADD(hh, q->jobs, place, sizeof job->place, job);
    if (job->hh.tbl == NULL) {
        queue_job_settle(job, ERR_NOMEM);
        return;
    }
    job->replaced = false;
    queue_job_post(job);
}

/* @job is set aside. */
static bool must_be_returned(const struct job *job)
{
    const struct engine_queue *q = job->queue;

    if (q->stopping || has_reached_max_hold(job)) {
        return true;
    }
    if (job->state == JOB_SUSPENDED) {
        return job->lock_lost || job->replaced;
    }
    return q->now_ns - job->since_ns >= job->ack.delay_ms * NS_PER_MS;
}

void queue_jobs_tick(struct engine_queue *q)
{
    for (int state = JOB_RUNNING; state < JOB_STATES; state++) {
        list_for_each_safe (pos, &q->lists[state]) {
            struct job *job = list_entry(pos, struct job, link);
            if (state == JOB_RUNNING) {
                check_overdue(job);
            } else if (job_is_set_aside(job) && must_be_returned(job)) {
                queue_job_enter(job, JOB_ENDED);
            } else if (state == JOB_ENDED && job->replaced && job->ack.type == JOB_OPEN) {
                end_replaced(job);
            }
        }
    }
}

/* ---- the delivery ------------------------------------------------------------------------------------------------ */

const void *queue_copy(uint8_t **at, const void *data, size_t size)
{
    *at += size;
    return data == NULL ? NULL : memcpy(*at - size, data, size);
}

static struct job *job_new(struct engine_queue *q, const char *topic, const struct job_place *place,
                           const struct record *r)
{
    struct cairn_record record = {
        .offset = r->offset, .timestamp_ms = r->timestamp, .header_count = (size_t)r->header_count};
    size_t headers_size = (size_t)(r->headers_end - r->headers);
    struct job *job;
    uint8_t *at;

    record.key_size = r->key != NULL ? (size_t)r->key_length : 0;
    record.value_size = r->value != NULL ? (size_t)r->value_length : 0;
    size_t size = sizeof *job + record.key_size + record.value_size + headers_size + strlen(topic) + 1;
    job = malloc(size);
    if (job == NULL) {
        return NULL;
    }
    *job = (struct job){.queue = q, .place = *place, .fetched_ns = q->engine->now_ns, .size_bytes = size};
    list_init(&job->ack_link);
    list_init(&job->kept);
    cairn__native__queue_ack__init(&job->ack);
    job->ack.offset = r->offset;
    job->ack.reason = NULL;
    at = job->bytes;
    record.key = queue_copy(&at, r->key, record.key_size);
    record.value = queue_copy(&at, r->value, record.value_size);
    record.headers = queue_copy(&at, r->headers, headers_size);
    record.headers_end = at;
    job->shown = (struct cairn_job){
        .topic = memcpy(at, topic, strlen(topic) + 1), .partition = (int32_t)place->partition, .record = record};
    HASH_ADD(hh, q->jobs, place, sizeof job->place, job);
    if (job->hh.tbl == NULL) {
        free(job);
        return NULL;
    }
    job->topic = meta_topic_acquire(q->engine, topic); /* the partition may be assigned to another member meanwhile */
    assert(job->topic != NULL);                        /* the assignment holds it */
    return job;
}

/* The record of @job has come again. True: the program must get it as a new job. */
static bool is_new_attempt(struct job *job)
{
    if (job->state == JOB_ENDED) {
        return !is_finished(job);
    }
    if (job->state != JOB_RUNNING) {
        return false;
    }
    check_overdue(job);
    if (!job->is_overdue || !job->queue->retries_overdue) {
        return false;
    }
    /* A call that hangs keeps its slot. Records that hang at every attempt must leave some for the others. */
    return queue_overdue_jobs(job->queue) <= job->queue->concurrency / 2 && !MUTANT(HUNG_JOB_NOT_RETRIED);
}

/* Of the response to the node's fetch. It may have waited while the process was stopped, which makes ticks late. The
 * start of the fetch would not do: with short locks and a slow leader, no job would ever begin. */
static uint64_t earliest_arrival_ns(const struct queue_node *node)
{
    const struct engine_queue *q = node->queue;

    if (MUTANT(LOCK_AGE_INCLUDES_FETCH)) {
        return node->fetch_ns;
    }
    if (MUTANT(LOCK_AGE_OMITS_STALL)) {
        return q->now_ns;
    }
    return MIN(q->now_ns, q->tick_ns) - node->stalled_ns;
}

/* If the record comes again while the program works on it or has finished it, the existing job gets the new lock. */
void queue_job_receive(struct queue_node *node, const struct meta_topic *topic,
                       const Cairn__Native__QueuePartitionResult *result, size_t n, const struct record *record)
{
    struct engine_queue *q = node->queue;
    struct job_place place = {.partition = result->partition, .offset = record->offset};
    uint32_t isolation = n < result->n_isolation ? result->isolation[n] : 0;
    struct job *job;

    memcpy(place.topic_id, topic->id, sizeof place.topic_id);
    HASH_FIND(hh, q->jobs, &place, sizeof place, job);
    if (job != NULL && is_new_attempt(job)) {
        replace(job);
        job = NULL;
    }
    if (job != NULL && job->is_overdue && job->state == JOB_RUNNING) {
        queue_report(job, ERR_TIMEOUT, "the handler has not ended attempt %u, so it is not called for attempt %u of %u",
                     job->shown.attempt, result->attempts[n], q->attempts);
    }
    if (job != NULL) {
        queue_job_move(job, node);
    } else {
        job = job_new(q, topic->name, &place, record);
        if (job == NULL) {
            return; /* its lock expires */
        }
        job->node = node;
        job->shown.attempt = result->attempts[n];
        job->shown.last = result->attempts[n] >= q->attempts;
        link_state(job, isolation != 0 ? JOB_SUSPECT : JOB_READY);
        if (queue_is_stalled(q) && !MUTANT(PROBE_TAKES_NEXT_RECORD)) {
            move_to_front(job);
        }
    }
    if (isolation != 0) {
        q->isolated += job->isolation == 0;
        job->isolation = isolation;
        if (job->state != JOB_SUSPECT) {
            queue_job_post(job); /* announces it, or a job that hangs would never use up this attempt */
        }
    }
    job->ack.lock = result->lock;
    job->ack.epoch = result->epoch;
    job->lock_lost = false;
    job->renewed_ns = earliest_arrival_ns(node);
}
