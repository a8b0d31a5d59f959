/* A member of a share group: its heartbeats, and the turn that drives its jobs and its calls to the leaders. */
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/src/engine/call.h"
#include "client/src/engine/events.h"
#include "client/src/engine/membership_wire.h"
#include "client/src/engine/queue_internal.h"
#include "proto/native/native.pb-c.h"

/* The program hears only of what will not pass by itself. */
void queue_complain(struct engine_queue *q, int error, const char *about, const char *text)
{
    if (error != 0 && !err_retriable(error)) {
        bool is_new = q->trouble.code == 0;
        q->trouble.code = error;
        snprintf(q->trouble.text, sizeof q->trouble.text, "take a job: %.80s: %.150s", about,
                 text[0] != '\0' ? text : err_text(error));
        q->refusal = q->trouble;
        q->refused_ns = q->now_ns;
        if (is_new && q->concurrency > 0) {
            engine_event_post(q->engine, ENGINE_GROUP_TROUBLE, error, NULL, q->group, q->trouble.text);
        }
    }
}

void queue_response_done(struct engine_queue *q)
{
    q->due = true;
    engine_wake_at(q->engine, 0);
    q->host->changed(q->host);
    q->host->unlock(q->host);
}

/* ---- the group --------------------------------------------------------------------------------------------------- */

static void beaten(struct engine_call *call, int status, const struct frame *frame)
{
    Cairn__Native__ConsumerHeartbeatResponse *m =
        status != 0
            ? NULL
            : cairn__native__consumer_heartbeat_response__unpack(NULL, frame->header.message_length, frame->message);
    struct engine_queue *q = call->owner;
    struct membership_parts parts = {0};

    q->host->lock(q->host);
    q->beating = NULL;
    q->coordinator = call->target;
    q->beat_ns = q->engine->now_ns + (m != NULL ? (uint64_t)m->interval_ms * NS_PER_MS : NS_PER_S);
    if (q->epoch >= 0 && m != NULL &&
        membership_assignment_read(q->engine, m->assignment.data, m->assignment.len, &parts) == 0) {
        struct membership_parts before = q->parts;
        q->epoch = m->epoch;
        q->parts = parts;
        parts = before;
    } else if (status == ERR_UNKNOWN_MEMBER || status == ERR_FENCED_MEMBER_EPOCH) {
        q->epoch = q->epoch < 0 ? q->epoch : 0; /* it joins again unless it leaves; its locks do not depend on that */
    } else {
        queue_complain(q, status, q->group, call->text);
    }
    membership_parts_clear(q->engine, &parts);
    free(parts.items);
    cairn__native__consumer_heartbeat_response__free_unpacked(m, NULL);
    queue_response_done(q);
}

static void beat(struct engine_queue *q)
{
    Cairn__Native__ConsumerHeartbeatRequest m = CAIRN__NATIVE__CONSUMER_HEARTBEAT_REQUEST__INIT;

    m.share = true;
    m.group = q->group;
    m.member = q->member;
    m.epoch = q->epoch = q->closing ? -1 : q->epoch;
    m.topics = q->topics;
    m.n_topics = q->topic_count;
    q->beating = call_start(q->engine, &m, q->coordinator, QUEUE_CALL_NS, beaten, q);
}

/* Without this, a mistyped topic would look like an empty one. */
static void check_topics(struct engine_queue *q)
{
    while (q->expected.count < q->expected_count &&
           membership_parts_add(q->engine, &q->expected, q->topics[q->expected.count], 0, 0) == 0) {
    }
    const char *missing =
        q->trouble.code == 0 ? membership_check_topics(q->engine, q->group, &q->expected, &q->expected_ns) : NULL;
    if (missing != NULL) {
        q->trouble.code = CAIRN_ERR_UNKNOWN_TOPIC;
        snprintf(q->trouble.text, sizeof q->trouble.text, "take a job: waiting for topic %.190s, which does not exist",
                 missing);
    }
}

/* ---- turns ------------------------------------------------------------------------------------------------------- */

static void work(struct engine_queue *q)
{
    bool may_fetch = queue_flow_schedule(q);

    if (q->beating == NULL && q->epoch >= 0 && (q->closing || q->now_ns >= q->beat_ns)) {
        beat(q);
    }
    q->closed = q->epoch < 0 && q->beating == NULL;
    for (struct queue_node *node = q->nodes; node != NULL; node = node->next) {
        queue_leader_work(node, may_fetch);
        q->closed = q->closed && node->closed && node->acking == NULL;
    }
}

static void turn(struct engine_task *task)
{
    struct engine_queue *q = container_of(task, struct engine_queue, task);

    q->host->lock(q->host);
    engine_queue_set_time(q, q->engine->now_ns);
    if (q->now_ns >= q->tick_ns) {
        check_topics(q);
        queue_results_tick(q);
        queue_probes_tick(q);
        queue_jobs_tick(q);
        queue_leaders_tick(q);
        queue_flow_tick(q);
        q->tick_ns = q->now_ns + QUEUE_TICK_NS;
        q->due = true;
    }
    if (q->due || q->stopping != q->stopped) {
        work(q);
        queue_reports_post(q);
        q->due = false;
        q->host->changed(q->host);
    }
    q->host->unlock(q->host);
    engine_wake_at(q->engine, q->tick_ns);
}

void engine_queue_init(struct engine_queue *q, struct consumer_host *host)
{
    *q = (struct engine_queue){.host = host, .wanted = true, .max_jobs = 100, .max_hold_ms = 300000};
    for (int state = 0; state < JOB_STATES; state++) {
        list_init(&q->lists[state]);
    }
    list_init(&q->results.all);
    list_init(&q->reports.fresh);
    list_init(&q->reports.unheard);
}

void engine_queue_start(struct engine *engine, void *queue)
{
    struct engine_queue *q = queue;

    q->engine = engine;
    q->task.turn = turn;
    /* A queue's program may take only what is ready and then exit, so it gets all that it allows until its speed is
     * known. */
    q->pace.per_second = q->concurrency > 0 ? 0 : UINT32_MAX;
    codec_scratch_init(&q->scratch, 0);
    snprintf(q->member, sizeof q->member, "cairn-%016" PRIx64, rng_next(&engine->rng));
    list_push_back(&engine->tasks, &q->task.link);
    engine_wake_at(engine, 0);
}

void engine_queue_stop(struct engine *engine, void *queue)
{
    struct engine_queue *q = queue;

    for (int state = 0; state < JOB_STATES; state++) {
        list_for_each_safe (pos, &q->lists[state]) {
            queue_job_settle(list_entry(pos, struct job, link), ERR_SHUTDOWN);
        }
    }
    while (q->nodes != NULL) {
        struct queue_node *node = q->nodes;
        q->nodes = node->next;
        queue_leader_cancel(node);
        free(node);
    }
    if (q->beating != NULL) {
        call_cancel(q->beating);
    }
    membership_parts_clear(engine, &q->parts);
    free(q->parts.items);
    membership_parts_clear(engine, &q->expected);
    free(q->expected.items);
    codec_scratch_close(&q->scratch);
    queue_reports_drop(q);
    queue_results_free(q);
    list_remove(&q->task.link);
}

/* ---- invariants -------------------------------------------------------------------------------------------------- */

static void check_job(const struct engine_queue *q, const struct job *job)
{
    const struct job *found;

    HASH_FIND(hh, q->jobs, &job->place, sizeof job->place, found);
    assert(job->replaced == (found != job));
    assert(job->since_ns <= q->now_ns);
    assert(job->renewed_ns <= q->now_ns);
    assert((job->outcome == JOB_OPEN) == (job->state <= JOB_RUNNING));
    assert(job->state != JOB_SUSPECT || job->isolation != 0);
    assert(!job_is_set_aside(job) || job->outcome == JOB_RETURN);
    assert(job->state >= JOB_RUNNING || !job->lock_lost);
    assert(job->state >= JOB_RUNNING || !job->replaced);
    assert(job->ack.type == JOB_OPEN || !list_empty(&job->ack_link));
    assert(job->state != JOB_ENDED || job->outcome != JOB_ACCEPT || job->instead_of_accept == JOB_OPEN);
}

void engine_queue_check(const struct engine_queue *q)
{
    size_t waiting_bytes = 0;
    size_t unsettled = 0;
    uint32_t isolated = 0;
    uint32_t at_nodes = 0;
    uint32_t unended = 0;

    for (int state = 0; state < JOB_STATES; state++) {
        uint32_t count = 0;
        list_for_each (pos, &q->lists[state]) {
            const struct job *job = list_entry(pos, struct job, link);
            assert((int)job->state == state);
            check_job(q, job);
            count++;
            unended += state != JOB_ENDED;
            isolated += job->isolation != 0;
            unsettled += job->outcome == JOB_ACCEPT || job->outcome == JOB_RELEASE || job->outcome == JOB_REJECT;
            waiting_bytes += state < JOB_RUNNING || job_is_set_aside(job) ? job->size_bytes : 0;
        }
        assert(count == q->counts[state]);
    }
    for (const struct queue_node *node = q->nodes; node != NULL; node = node->next) {
        assert(node->acking != NULL || list_empty(&node->sent));
        at_nodes += node->jobs;
    }
    assert(at_nodes == unended);
    assert(isolated == q->isolated);
    assert(unsettled == q->unsettled);
    assert(waiting_bytes == q->waiting_bytes);
    assert(q->concurrency == 0 || q->counts[JOB_RUNNING] <= q->concurrency);
    queue_results_check(q);
}

/* ---- the program's side ------------------------------------------------------------------------------------------ */

void engine_queue_set_time(struct engine_queue *q, uint64_t now_ns)
{
    if (now_ns > q->now_ns) {
        q->now_ns = now_ns;
    }
}

int engine_queue_flushed(struct engine_queue *q)
{
    int rv = q->ack_error == 0 && q->unsettled > 0 ? ERR_TIMEOUT : q->ack_error;

    q->ack_error = 0;
    return rv;
}

void engine_queue_leave(struct engine_queue *q)
{
    q->stopping = true;
    q->closing = q->due = true;
}
