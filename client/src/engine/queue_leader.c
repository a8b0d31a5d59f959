/* The calls of a share group's member to the leaders. With each, it has at most one fetch under way, and one call that
 * acknowledges. A job with a stored lock follows its partition to the next leader, and its acknowledgement is repeated
 * until a leader has answered it. The lock's id makes that safe. Any other acknowledgement is sent once. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "client/src/engine/call.h"
#include "client/src/engine/events.h"
#include "client/src/engine/queue_internal.h"
#include "proto/base/mutant.h"

#define WAIT_MS 500
#define SLOW_NS (1500 * NS_PER_MS)       /* after this time, the partitions of a call may have another leader */
#define RENEW_STORED_NS NS_PER_S         /* a new leader waits only some seconds for the holders of its locks */
#define ACK_PATIENCE_NS (300 * NS_PER_S) /* so long an acknowledgement is repeated */
#define ACKS_MAX 800                     /* in a call; with their reasons they fit in a frame */

/* ---- responses --------------------------------------------------------------------------------------------------- */

static bool has_id(const Cairn__Native__QueuePartitionResult *p, const uint8_t id[16])
{
    return p->topic_id.len == 16 && memcmp(p->topic_id.data, id, 16) == 0;
}

static bool is_about(const Cairn__Native__QueuePartitionResult *p, const struct job *job)
{
    return p->partition == job->place.partition && has_id(p, job->place.topic_id);
}

/* These locks may be gone, so their jobs must not begin. @p NULL: all of the node. */
static void give_up_waiting(struct queue_node *node, const Cairn__Native__QueuePartitionResult *p)
{
    for (int state = 0; state < JOB_RUNNING; state++) {
        list_for_each_safe (pos, &node->queue->lists[state]) {
            struct job *job = list_entry(pos, struct job, link);
            if (job->node == node && (p == NULL || is_about(p, job))) {
                queue_job_give_up(job);
            }
        }
    }
}

static bool means_other_leader(uint32_t error)
{
    return error == ERR_NOT_LEADER || error == ERR_UNKNOWN_TOPIC;
}

static int take_records(struct queue_node *node, const struct meta_topic *topic,
                        const Cairn__Native__QueuePartitionResult *p)
{
    struct record_iter it;
    struct record record;
    size_t n = 0;

    for (size_t at = 0; at < p->records.len; at += it.batch.size) {
        int rv = record_iter_init(&it, p->records.data + at, p->records.len - at, &node->queue->scratch);
        if (rv != 0 || !record_batch_intact(p->records.data + at, it.batch.size)) {
            return rv != 0 ? rv : ERR_CORRUPT;
        }
        while (n < p->n_attempts && record_iter_next(&it, &record)) {
            queue_job_receive(node, topic, p, n++, &record);
        }
    }
    return n == p->n_attempts ? 0 : ERR_MALFORMED;
}

static void take_result(struct queue_node *node, const Cairn__Native__QueuePartitionResult *p)
{
    struct engine_queue *q = node->queue;
    struct meta_topic *topic = NULL;

    for (size_t i = 0; topic == NULL && i < node->asked.count; i++) {
        if (has_id(p, node->asked.topics[i]->id)) {
            topic = node->asked.topics[i];
        }
    }
    if (topic == NULL) {
        return;
    }
    queue_complain(q, take_records(node, topic, p), topic->name, "");
    queue_complain(q, (int)p->error, topic->name, "");
    if (p->n_attempts > 0 && p->lock == 0) {
        queue_complain(q, ERR_VERSION, topic->name, "the cluster's upgrade is not finalized");
    }
    if (means_other_leader(p->error)) {
        meta_not_leader(q->engine, topic, p->partition, node->id, 0, NULL, 0);
    }
    if (means_other_leader(p->error) || (p->error != 0 && p->n_attempts > 0)) {
        give_up_waiting(node, p);
    }
}

static void forget_asked(struct queue_node *node)
{
    for (size_t i = 0; i < node->asked.count; i++) {
        meta_topic_release(node->queue->engine, node->asked.topics[i]);
    }
    free((void *)node->asked.topics);
    node->asked.topics = NULL;
    node->asked.count = 0;
}

/* @m NULL, here and in acknowledge_done(): the whole call has failed. */
static void fetch_done(struct queue_node *node, const Cairn__Native__QueueFetchResponse *m)
{
    bool failed = m == NULL;

    for (size_t i = 0; m != NULL && i < m->n_partitions; i++) {
        take_result(node, m->partitions[i]);
        failed = failed || m->partitions[i]->error != 0;
    }
    forget_asked(node);
    node->fetching = NULL;
    node->fetch_ns = failed ? node->queue->now_ns + QUEUE_TICK_NS : 0;
}

static bool can_repeat(const struct job *job, int error)
{
    bool may_pass = error == ERR_UNKNOWN_TOPIC || err_retriable(error);

    return may_pass && !job->replaced && !MUTANT(ACK_NOT_REPEATED);
}

/* What must be repeated is posted again by the next tick. */
static void job_acknowledged(struct job *job, int error)
{
    bool was_renewal = job->ack.type == JOB_RENEW || job->ack.type == JOB_BEGIN;
    bool was_begin = job->ack.type == JOB_BEGIN;

    queue_job_unpost(job);
    if (!was_renewal) {
        if (!can_repeat(job, error)) {
            queue_job_settle(job, error);
        } else {
            job->end_is_repeated = true;
        }
        return;
    }
    if (error == 0) {
        job->renewed_ns = job->node->ack_ns;
    } else if (error == ERR_RECORD_NOT_HELD) {
        queue_job_lose_lock(job);
    }
    if (job->replaced) {
        queue_job_settle(job, ERR_RECORD_NOT_HELD);
    } else if (job->state == JOB_ENDED) {
        queue_job_post(job);
    } else if (job->state < JOB_RUNNING && job->lock_lost) {
        queue_job_give_up(job);
    } else if (job->state == JOB_ANNOUNCED && was_begin && error == 0) {
        queue_job_enter(job, JOB_READY);
    }
}

static int ack_error_of(const Cairn__Native__QueuePartitionResult *p, const struct job *job)
{
    if (p->ack_error != ERR_RECORD_NOT_HELD || p->n_not_held == 0) {
        return (int)p->ack_error;
    }
    for (size_t i = 0; i < p->n_not_held; i++) {
        if (p->not_held[i] == job->place.offset) {
            return ERR_RECORD_NOT_HELD;
        }
    }
    return 0;
}

static void acknowledge_done(struct queue_node *node, const Cairn__Native__QueueFetchResponse *m, int status)
{
    for (size_t i = 0; m != NULL && i < m->n_partitions; i++) {
        const Cairn__Native__QueuePartitionResult *p = m->partitions[i];
        list_for_each_safe (pos, &node->sent) {
            struct job *job = list_entry(pos, struct job, ack_link);
            if (!is_about(p, job)) {
                continue;
            }
            if (means_other_leader(p->ack_error)) {
                meta_not_leader(node->queue->engine, job->topic, p->partition, node->id, 0, NULL, 0);
            }
            job_acknowledged(job, ack_error_of(p, job));
        }
        if (means_other_leader(p->ack_error)) {
            give_up_waiting(node, p);
        }
    }
    list_for_each_safe (pos, &node->sent) {
        job_acknowledged(list_entry(pos, struct job, ack_link), status != 0 ? status : ERR_MALFORMED);
    }
    node->acking = NULL;
}

static void answered(struct engine_call *call, int status, const struct frame *frame)
{
    Cairn__Native__QueueFetchResponse *m = NULL;
    struct queue_node *node = call->owner;
    struct engine_queue *q = node->queue;

    if (status == 0) {
        const struct frame_header *h = &frame->header;
        m = h->payload_length > 0
                ? cairn__native__queue_fetch_response__unpack(NULL, h->payload_length, frame->payload)
                : cairn__native__queue_fetch_response__unpack(NULL, h->message_length, frame->message);
        status = m == NULL ? ERR_MALFORMED : 0;
    }
    q->host->lock(q->host);
    engine_queue_set_time(q, q->engine->now_ns);
    queue_complain(q, status, q->group, call->text);
    if (call == node->acking) {
        acknowledge_done(node, m, status);
    } else {
        fetch_done(node, m);
    }
    if (m == NULL) {
        give_up_waiting(node, NULL);
    } else {
        q->lock_ns = m->lock_ms * NS_PER_MS;
    }
    (void)queue_flow_schedule(q); /* before the program can take a job beside an isolated one */
    cairn__native__queue_fetch_response__free_unpacked(m, NULL);
    queue_response_done(q);
}

void queue_leader_cancel(struct queue_node *node)
{
    if (node->fetching != NULL) {
        call_cancel(node->fetching);
        fetch_done(node, NULL);
    }
    if (node->acking != NULL) {
        call_cancel(node->acking);
        acknowledge_done(node, NULL, ERR_UNKNOWN_OUTCOME);
    }
}

/* ---- requests ---------------------------------------------------------------------------------------------------- */

/* A request with room for @n partitions. free() it. */
static Cairn__Native__QueueFetchRequest *request_for(struct engine_queue *q, size_t n)
{
    Cairn__Native__QueueFetchRequest *m = malloc(sizeof *m + n * (sizeof *m->partitions + sizeof **m->partitions));

    if (m != NULL) {
        cairn__native__queue_fetch_request__init(m);
        m->group = q->group;
        m->member = q->member;
        m->stored_locks = true;
        m->partitions = (Cairn__Native__QueuePartition **)((Cairn__Native__QueuePartition *)(m + 1) + n);
    }
    return m;
}

static Cairn__Native__QueuePartition *add_partition(Cairn__Native__QueueFetchRequest *m, uint8_t id[16],
                                                    uint32_t number)
{
    Cairn__Native__QueuePartition *p = (Cairn__Native__QueuePartition *)(m + 1) + m->n_partitions;

    cairn__native__queue_partition__init(p);
    p->topic_id = (ProtobufCBinaryData){16, id};
    p->partition = number;
    return m->partitions[m->n_partitions++] = p;
}

/* Connects if necessary. */
static bool is_connected(struct queue_node *node)
{
    struct meta_node *known = meta_node_get(node->queue->engine, node->id, NULL);
    const struct conn *conn = known != NULL ? meta_conn(node->queue->engine, known, LANE_MAIN) : NULL;

    if (conn != NULL && node->conn_serial == 0) {
        node->conn_serial = conn->serial;
    }
    return conn != NULL;
}

/* A leader ends the locks of a connection that closes, and a call must not wait for a node that has stopped. */
static void check_connection(struct queue_node *node)
{
    const struct meta_node *known = meta_node_get(node->queue->engine, node->id, NULL);
    const struct conn *conn = known != NULL ? known->lanes[LANE_MAIN] : NULL;

    if (node->conn_serial != 0 && (conn == NULL || conn->serial != node->conn_serial)) {
        node->conn_serial = 0;
        queue_leader_cancel(node);
        give_up_waiting(node, NULL);
    }
}

/* Frees @m. Nothing waits for a connection, because the partitions may get another leader meanwhile. */
static struct engine_call *ask(struct queue_node *node, Cairn__Native__QueueFetchRequest *m)
{
    bool wanted = m != NULL && (m->n_partitions > 0 || m->close) && is_connected(node);
    struct engine_call *call =
        wanted ? call_start(node->queue->engine, m, node->id, QUEUE_CALL_NS, answered, node) : NULL;

    if (call != NULL) {
        call->pinned = true;
    }
    free(m);
    return call;
}

static void fetch(struct queue_node *node, uint32_t max_records)
{
    struct engine_queue *q = node->queue;
    struct meta_topic **topics = (struct meta_topic **)calloc(q->parts.count + 1, sizeof *topics);
    Cairn__Native__QueueFetchRequest *m = topics != NULL ? request_for(q, q->parts.count) : NULL;
    size_t n = 0;

    for (size_t i = 0; m != NULL && i < q->parts.count; i++) {
        const struct membership_part *part = &q->parts.items[i];
        const struct meta_node *leader = meta_leader(q->engine, part->topic, part->partition);
        if (leader == NULL || leader->id != node->id) {
            continue;
        }
        add_partition(m, part->topic->id, part->partition);
        m->max_records = max_records;
        m->max_wait_ms = WAIT_MS;
        if (n == 0 || topics[n - 1] != part->topic) {
            topics[n++] = meta_topic_acquire(q->engine, part->topic->name);
        }
    }
    node->asked.topics = topics;
    node->asked.count = n;
    node->fetching = ask(node, m);
    node->fetch_ns = q->now_ns;
    node->stalled_ns = 0;
    if (node->fetching == NULL) {
        forget_asked(node);
    }
}

static int by_place(const void *left, const void *right)
{
    const struct job_place *a = &(*(struct job *const *)left)->place;
    const struct job_place *b = &(*(struct job *const *)right)->place;
    int order = memcmp(a, b, offsetof(struct job_place, offset));

    return order != 0 ? order : (a->offset > b->offset) - (a->offset < b->offset);
}

static uint32_t ack_type_of(const struct job *job)
{
    if (job->state == JOB_ENDED) {
        return job->outcome;
    }
    return job->isolation != 0 && job->state != JOB_SUSPECT ? JOB_BEGIN : JOB_RENEW;
}

static void acknowledge(struct queue_node *node)
{
    struct job *jobs[ACKS_MAX];
    Cairn__Native__QueueAck *acks[ACKS_MAX];
    Cairn__Native__QueuePartition *p = NULL;
    size_t n = 0;

    for (; n < ACKS_MAX && !list_empty(&node->unsent); n++) {
        jobs[n] = list_entry(list_pop_front(&node->unsent), struct job, ack_link);
        jobs[n]->ack.type = ack_type_of(jobs[n]);
        list_push_back(&node->sent, &jobs[n]->ack_link);
    }
    qsort((void *)jobs, n, sizeof *jobs, by_place);
    Cairn__Native__QueueFetchRequest *m = request_for(node->queue, n);
    for (size_t i = 0; m != NULL && i < n; i++) {
        if (p == NULL || memcmp(&jobs[i]->place, &jobs[i - 1]->place, offsetof(struct job_place, offset)) != 0) {
            p = add_partition(m, jobs[i]->place.topic_id, (uint32_t)jobs[i]->place.partition);
            p->acks = &acks[i];
        }
        p->acks[p->n_acks++] = &jobs[i]->ack;
    }
    node->ack_ns = node->queue->now_ns;
    node->acking = ask(node, m);
    if (node->acking == NULL) {
        acknowledge_done(node, NULL, ERR_UNKNOWN_OUTCOME);
    }
}

/* This also returns the records that the fetch under way has locked. */
static void close_session(struct queue_node *node)
{
    Cairn__Native__QueueFetchRequest *m = request_for(node->queue, 0);

    if (m != NULL) {
        m->close = true;
    }
    queue_leader_cancel(node);
    node->acking = ask(node, m);
    node->closed = true;
}

void queue_leader_work(struct queue_node *node, bool may_fetch)
{
    struct engine_queue *q = node->queue;

    check_connection(node);
    if (node->acking == NULL && !list_empty(&node->unsent)) {
        acknowledge(node);
    }
    if (node->acking == NULL && q->closing && q->jobs == NULL && q->unsettled == 0 && !node->closed) {
        close_session(node);
    }
    if (node->fetching == NULL && may_fetch && !node->has_late_accept && q->now_ns >= node->fetch_ns &&
        queue_flow_room(node) > 0) {
        fetch(node, queue_flow_room(node));
    }
}

/* ---- ticks ------------------------------------------------------------------------------------------------------- */

static struct queue_node *node_of(struct engine_queue *q, uint32_t id)
{
    struct queue_node *node = q->nodes;

    while (node != NULL && node->id != id) {
        node = node->next;
    }
    if (node == NULL && (node = malloc(sizeof *node)) != NULL) {
        *node = (struct queue_node){.queue = q, .next = q->nodes, .id = id};
        list_init(&node->unsent);
        list_init(&node->sent);
        q->nodes = node;
    }
    return node;
}

static void follow_leader(struct job *job)
{
    struct engine_queue *q = job->queue;
    bool is_slow = job->node->acking != NULL && q->now_ns - job->node->ack_ns > SLOW_NS;
    const struct meta_node *leader = meta_leader(q->engine, job->topic, (uint32_t)job->place.partition);
    struct queue_node *node = leader != NULL ? node_of(q, leader->id) : NULL;

    if (is_slow || job->node->conn_serial == 0) {
        meta_topic_refresh(q->engine, job->topic);
    }
    if (node != NULL && node != job->node && (job->ack.type == JOB_OPEN || is_slow)) {
        job->end_is_repeated = job->state == JOB_ENDED;
        queue_job_move(job, node);
        queue_job_post(job);
    }
}

/* max_hold_ms limits the program. A job that it has ended in time keeps its lock until its results are written, so that
 * a long outage does not repeat it. */
static bool may_renew(const struct job *job)
{
    if (job->state == JOB_WRITING && !MUTANT(RESULT_OUTAGE_ENDS_LOCK)) {
        return !job->is_overdue;
    }
    return job->queue->now_ns - job->fetched_ns < job->queue->max_hold_ms * NS_PER_MS;
}

static bool needs_renewal(const struct job *job)
{
    const struct engine_queue *q = job->queue;
    uint64_t interval_ns = MIN(q->lock_ns / 3, RENEW_STORED_NS);

    if (job->lock_lost || !may_renew(job)) {
        return false;
    }
    return q->now_ns - job->renewed_ns > interval_ns && !MUTANT(LONG_JOB_NOT_RENEWED);
}

static void tick_job(struct job *job)
{
    bool is_deleted =
        meta_topic_gone(job->topic) || memcmp(job->topic->id, job->place.topic_id, sizeof job->topic->id) != 0;

    if (job->state == JOB_ENDED && (is_deleted || job->queue->now_ns - job->since_ns > ACK_PATIENCE_NS)) {
        queue_job_settle(job, ERR_UNKNOWN_OUTCOME);
        return;
    }
    follow_leader(job);
    /* A job whose result is refused needs further fetches, because only other jobs can show that it must fail. */
    if (job->is_overdue && job->outcome == JOB_ACCEPT && (job->results_refused == 0 || MUTANT(REFUSAL_STOPS_FETCHES))) {
        job->node->has_late_accept = true;
    }
    if (job->state == JOB_ENDED || job->state == JOB_ANNOUNCED || needs_renewal(job)) {
        queue_job_post(job);
    }
}

void queue_leaders_tick(struct engine_queue *q)
{
    struct job *job;
    struct job *next;

    q->reaches_leader = false;
    for (size_t i = 0; i < q->parts.count; i++) {
        const struct meta_node *leader = meta_leader(q->engine, q->parts.items[i].topic, q->parts.items[i].partition);
        struct queue_node *node = leader == NULL ? NULL : node_of(q, leader->id);
        if (node != NULL && (!is_connected(node) || (node->fetching != NULL && q->now_ns - node->fetch_ns > SLOW_NS))) {
            meta_topic_refresh(q->engine, q->parts.items[i].topic);
        }
        q->reaches_leader = q->reaches_leader || (node != NULL && is_connected(node));
        const char *refusal = node != NULL && !is_connected(node) ? login_refusal(q->engine, leader) : NULL;
        if (refusal != NULL) {
            queue_complain(q, ERR_AUTHENTICATION, q->parts.items[i].topic->name, refusal);
        }
    }
    for (struct queue_node *node = q->nodes; node != NULL; node = node->next) {
        node->has_late_accept = false;
        if (node->fetching != NULL) {
            node->stalled_ns += q->now_ns - q->tick_ns;
        }
    }
    HASH_ITER (hh, q->jobs, job, next) {
        tick_job(job);
    }
}
