/* The life of a job, from its delivery to the response to its last acknowledgement. Only the background thread creates
 * and frees jobs. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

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
    if (state < JOB_RUNNING) {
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
    if (job->state < JOB_RUNNING) {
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

void queue_job_post(struct job *job)
{
    if (list_empty(&job->ack_link)) {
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

void queue_job_settle(struct job *job, int error)
{
    struct engine_queue *q = job->queue;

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
    if (!queue_job_has_stored_lock(job) || job->lock_lost) {
        queue_job_settle(job, 0); /* if the lock still exists, it expires or ends with the session */
        return;
    }
    job->outcome = job->state == JOB_RUNNING || MUTANT(UNSEEN_JOB_COSTS_ATTEMPT) ? JOB_ABANDON : JOB_RETURN;
    queue_job_enter(job, JOB_ENDED);
}

static void end_if_written(struct job *job)
{
    if (job->state != JOB_WRITING || job->results > 0) {
        return;
    }
    if (job->outcome == JOB_ACCEPT && job->result_failed && !MUTANT(ACCEPT_BEFORE_RESULT)) {
        job->outcome = JOB_RELEASE;
    }
    queue_job_enter(job, JOB_ENDED);
}

void engine_queue_end(struct job *job, uint32_t type, const char *reason, uint32_t delay_ms)
{
    assert(job->state == JOB_RUNNING);
    job->outcome = type;
    job->ack.delay_ms = delay_ms;
    if (reason != NULL) {
        free(job->ack.reason);
        job->ack.reason = strndup(reason, JOB_REASON_MAX);
    }
    job->queue->unsettled++;
    queue_flow_count_end(job->queue);
    queue_job_enter(job, JOB_WRITING);
    end_if_written(job);
}

void engine_queue_result_done(struct job *job, const char *failure)
{
    assert(job->results > 0);
    job->results--;
    job->result_failed = job->result_failed || failure != NULL;
    if (failure != NULL && job->ack.reason == NULL) {
        job->ack.reason = strndup(failure, JOB_REASON_MAX);
    }
    end_if_written(job);
}

/* ---- the delivery ------------------------------------------------------------------------------------------------ */

static const void *copy(uint8_t **at, const void *data, size_t size)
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
    cairn__native__queue_ack__init(&job->ack);
    job->ack.offset = r->offset;
    job->ack.reason = NULL;
    at = job->bytes;
    record.key = copy(&at, r->key, record.key_size);
    record.value = copy(&at, r->value, record.value_size);
    record.headers = copy(&at, r->headers, headers_size);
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

/* The record is back for another attempt, before the response to the end of the previous one. */
static void replace(struct job *job)
{
    if (job->ack.type == JOB_OPEN) {
        queue_job_settle(job, ERR_UNKNOWN_OUTCOME);
    } else {
        HASH_DEL(job->queue->jobs, job);
        job->replaced = true;
    }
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
    if (job != NULL && job->state == JOB_ENDED && job->outcome != JOB_ACCEPT && job->outcome != JOB_REJECT) {
        replace(job);
        job = NULL;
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
    job->renewed_ns = q->engine->now_ns;
}
