/* The background work of a queue. It has one heartbeat under way, and with each leader one fetch and one call that
 * acknowledges. Neither is repeated: a record whose fate is not known comes again. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/src/engine/call.h"
#include "client/src/engine/membership_wire.h"
#include "client/src/engine/queue.h"
#include "proto/base/mutant.h"
#include "proto/native/native.pb-c.h"

#define TICK_NS (100 * NS_PER_MS)
#define WAIT_MS 500
#define CALL_NS (10 * NS_PER_S)
#define SLOW_NS (1500 * NS_PER_MS) /* after this time, the partitions of a fetch may have another leader */
#define ACKS_MAX 800               /* in a call; with their reasons they fit in a frame */

/* The program hears only of what will not pass by itself. */
static void complain(struct engine_queue *q, int error, const char *about, const char *text)
{
    if (error != 0 && !err_retriable(error)) {
        q->trouble.code = error;
        snprintf(q->trouble.text, sizeof q->trouble.text, "take a job: %.80s: %.150s", about,
                 text[0] != '\0' ? text : err_text(error));
    }
}

/* The end of each answer. */
static void unlock(struct engine_queue *q)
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
        complain(q, status, q->group, call->text);
    }
    membership_parts_clear(q->engine, &parts);
    free(parts.items);
    cairn__native__consumer_heartbeat_response__free_unpacked(m, NULL);
    unlock(q);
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
    q->beating = call_start(q->engine, &m, q->coordinator, CALL_NS, beaten, q);
}

/* ---- jobs -------------------------------------------------------------------------------------------------------- */

static void job_free(struct job *job)
{
    HASH_DEL(job->queue->jobs, job);
    list_remove(&job->link);
    job->node->jobs--;
    free(job->ack.reason);
    free(job);
}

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
    job = malloc(sizeof *job + record.key_size + record.value_size + headers_size + strlen(topic) + 1);
    if (job == NULL) {
        return NULL;
    }
    *job = (struct job){.queue = q, .place = *place, .fetched_ns = q->engine->now_ns};
    cairn__native__queue_ack__init(&job->ack);
    job->ack.offset = r->offset;
    job->ack.reason = NULL;
    at = job->bytes;
    record.key = copy(&at, r->key, record.key_size);
    record.value = copy(&at, r->value, record.value_size);
    record.headers = copy(&at, r->headers, headers_size);
    record.headers_end = at;
    job->shown = (struct cairn_job){
        .topic = strcpy((char *)at, topic), .partition = (int32_t)place->partition, .record = record};
    HASH_ADD(hh, q->jobs, place, sizeof job->place, job);
    if (job->hh.tbl == NULL) {
        free(job);
        return NULL;
    }
    list_push_back(&q->ready, &job->link);
    return job;
}

/* If a new leader hands out what the program still works on, that job gets the lock. */
static void take_record(struct queue_node *node, const struct meta_topic *topic, uint32_t partition,
                        const struct record *record, uint32_t attempt)
{
    struct engine_queue *q = node->queue;
    struct job_place place = {.partition = partition, .offset = record->offset};
    struct job *job;

    memcpy(place.topic_id, topic->id, sizeof place.topic_id);
    HASH_FIND(hh, q->jobs, &place, sizeof place, job);
    if (job != NULL) {
        job->node->jobs--;
    } else if ((job = job_new(q, topic->name, &place, record)) != NULL) {
        job->shown.attempt = attempt;
        job->shown.last = attempt >= q->attempts;
    } else {
        return; /* its lock runs out */
    }
    job->node = node;
    job->renewed_ns = q->engine->now_ns;
    node->jobs++;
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
            take_record(node, topic, p->partition, &record, p->attempts[n++]);
        }
    }
    return n == p->n_attempts ? 0 : ERR_MALFORMED;
}

/* These locks are gone, so other members get the records. @topic NULL: all of the node. */
static void drop_ready(struct queue_node *node, const struct meta_topic *topic, uint32_t partition)
{
    list_for_each_safe (pos, &node->queue->ready) {
        struct job *job = list_entry(pos, struct job, link);
        if (job->node == node &&
            (topic == NULL || (job->place.partition == partition && strcmp(job->shown.topic, topic->name) == 0))) {
            job_free(job);
        }
    }
}

/* ---- the leaders ------------------------------------------------------------------------------------------------- */

static void settle(struct queue_node *node, int error)
{
    if (error != 0 && node->sent > 0 && !MUTANT(FLUSH_HIDES_FAILED_ACK)) {
        node->queue->ack_error = error == ERR_RECORD_NOT_HELD ? error : ERR_UNKNOWN_OUTCOME;
    }
    node->queue->unsettled -= node->sent;
    node->sent = 0;
    node->acking = NULL;
}

static int take_result(struct queue_node *node, const Cairn__Native__QueuePartitionResult *p)
{
    struct engine_queue *q = node->queue;
    int error = (int)(p->error != 0 ? p->error : p->ack_error);
    struct meta_topic *topic = NULL;

    for (size_t i = 0; topic == NULL && p->topic_id.len == sizeof topic->id && i < q->parts.count; i++) {
        topic = memcmp(q->parts.items[i].topic->id, p->topic_id.data, p->topic_id.len) == 0 ? q->parts.items[i].topic
                                                                                            : NULL;
    }
    if (topic == NULL) {
        return error;
    }
    complain(q, p->error != 0 ? error : take_records(node, topic, p), topic->name, "");
    if (error == ERR_NOT_LEADER || error == ERR_UNKNOWN_TOPIC) {
        meta_not_leader(q->engine, topic, p->partition, node->id, 0, NULL, 0);
        drop_ready(node, topic, p->partition);
    }
    return error;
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
    complain(q, status, q->group, call->text);
    if (m == NULL) {
        drop_ready(node, NULL, 0);
    }
    for (size_t i = 0; m != NULL && i < m->n_partitions; i++) {
        int error = take_result(node, m->partitions[i]);
        status = error != 0 ? error : status;
        q->lock_ns = m->lock_ms * NS_PER_MS;
    }
    if (call == node->acking) {
        settle(node, status);
    } else {
        node->fetching = NULL;
        node->fetch_ns = status != 0 ? q->engine->now_ns + TICK_NS : 0;
    }
    cairn__native__queue_fetch_response__free_unpacked(m, NULL);
    unlock(q);
}

/* A request with room for @n partitions. free() it. */
static Cairn__Native__QueueFetchRequest *request_for(struct engine_queue *q, size_t n)
{
    Cairn__Native__QueueFetchRequest *m = malloc(sizeof *m + n * (sizeof *m->partitions + sizeof **m->partitions));

    if (m != NULL) {
        cairn__native__queue_fetch_request__init(m);
        m->group = q->group;
        m->member = q->member;
        m->partitions = (void *)((Cairn__Native__QueuePartition *)(m + 1) + n);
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

static bool is_connected(struct queue_node *node)
{
    struct meta_node *known = meta_node_get(node->queue->engine, node->id, NULL);
    return known != NULL && meta_conn(node->queue->engine, known, LANE_MAIN) != NULL;
}

/* Frees @m. Without a connection there are no locks either, so nothing waits for one. */
static struct engine_call *ask(struct queue_node *node, Cairn__Native__QueueFetchRequest *m)
{
    bool wanted = m != NULL && (m->n_partitions > 0 || m->close) && is_connected(node);
    struct engine_call *call = wanted ? call_start(node->queue->engine, m, node->id, CALL_NS, answered, node) : NULL;

    if (call != NULL) {
        call->pinned = true;
    }
    free(m);
    return call;
}

static void fetch(struct queue_node *node)
{
    struct engine_queue *q = node->queue;
    Cairn__Native__QueueFetchRequest *m = request_for(q, q->parts.count);

    for (size_t i = 0; m != NULL && i < q->parts.count; i++) {
        const struct membership_part *part = &q->parts.items[i];
        const struct meta_node *leader = meta_leader(q->engine, part->topic, part->partition);
        if (leader != NULL && leader->id == node->id) {
            add_partition(m, part->topic->id, part->partition);
            m->max_records = q->max_jobs - node->jobs;
            m->max_wait_ms = WAIT_MS;
        }
    }
    node->fetching = ask(node, m);
    node->fetch_ns = q->engine->now_ns;
}

static int by_place(const void *left, const void *right)
{
    const struct job_place *a = &(*(struct job *const *)left)->place;
    const struct job_place *b = &(*(struct job *const *)right)->place;
    int order = memcmp(a, b, offsetof(struct job_place, offset));

    return order != 0 ? order : (a->offset > b->offset) - (a->offset < b->offset);
}

/* The jobs of @node that have ended, or whose lock is to be renewed. */
static size_t gather(struct queue_node *node, struct job **out)
{
    struct engine_queue *q = node->queue;
    uint64_t now_ns = q->engine->now_ns;
    size_t n = 0;

    for (struct job *job = q->jobs; job != NULL && n < ACKS_MAX; job = job->hh.next) {
        bool renews =
            now_ns - job->renewed_ns > q->lock_ns / 3 && now_ns - job->fetched_ns < q->max_hold_ms * NS_PER_MS;
        if (job->node == node && (job->ack.type != JOB_OPEN || renews)) {
            job->ack.type = job->ack.type != JOB_OPEN ? job->ack.type : JOB_RENEW;
            out[n++] = job;
        }
    }
    qsort(out, n, sizeof *out, by_place);
    return n;
}

static void acknowledge(struct queue_node *node)
{
    struct job *jobs[ACKS_MAX];
    Cairn__Native__QueueAck *acks[ACKS_MAX];
    size_t n = gather(node, jobs);
    Cairn__Native__QueueFetchRequest *m = request_for(node->queue, n);
    Cairn__Native__QueuePartition *p = NULL;

    for (size_t i = 0; m != NULL && i < n; i++) {
        if (p == NULL || memcmp(&jobs[i]->place, &jobs[i - 1]->place, offsetof(struct job_place, offset)) != 0) {
            p = add_partition(m, jobs[i]->place.topic_id, (uint32_t)jobs[i]->place.partition);
            p->acks = &acks[i];
        }
        p->acks[p->n_acks++] = &jobs[i]->ack;
    }
    if (m != NULL) {
        m->close = node->closed = node->queue->closing && n < ACKS_MAX;
    }
    node->acking = ask(node, m);
    for (size_t i = 0; i < n; i++) {
        if (jobs[i]->ack.type == JOB_RENEW) {
            jobs[i]->ack.type = JOB_OPEN;
            jobs[i]->renewed_ns = node->queue->engine->now_ns;
        } else {
            node->sent++;
            job_free(jobs[i]);
        }
    }
    if (node->acking == NULL && n > 0) {
        settle(node, ERR_RECORD_NOT_HELD);
        drop_ready(node, NULL, 0);
    }
}

/* ---- turns ------------------------------------------------------------------------------------------------------- */

static struct queue_node *node_of(struct engine_queue *q, uint32_t id)
{
    struct queue_node *node = q->nodes;

    while (node != NULL && node->id != id) {
        node = node->next;
    }
    if (node == NULL && (node = malloc(sizeof *node)) != NULL) {
        *node = (struct queue_node){.queue = q, .next = q->nodes, .id = id};
        q->nodes = node;
    }
    return node;
}

static void tick(struct engine_queue *q)
{
    uint64_t now_ns = q->engine->now_ns;

    for (size_t i = 0; i < q->parts.count; i++) {
        const struct meta_node *leader = meta_leader(q->engine, q->parts.items[i].topic, q->parts.items[i].partition);
        struct queue_node *node = leader == NULL ? NULL : node_of(q, leader->id);
        if (node != NULL && (!is_connected(node) || (node->fetching != NULL && now_ns - node->fetch_ns > SLOW_NS))) {
            meta_topic_refresh(q->engine, q->parts.items[i].topic);
        }
        const char *refusal = node != NULL && !is_connected(node) ? login_refusal(q->engine, leader) : NULL;
        if (refusal != NULL) {
            complain(q, ERR_AUTHENTICATION, q->parts.items[i].topic->name, refusal);
        }
    }
    list_for_each_safe (pos, &q->ready) {
        struct job *job = list_entry(pos, struct job, link);
        if (now_ns - job->renewed_ns > q->lock_ns) {
            q->wanted = false;
            job_free(job);
        }
    }
    q->tick_ns = now_ns + TICK_NS;
}

static void work(struct engine_queue *q)
{
    uint64_t now_ns = q->engine->now_ns;
    /* A program that hangs must not use up the attempts of ever more records. The oldest job is the first. */
    bool hangs = q->jobs != NULL && now_ns - q->jobs->fetched_ns > q->max_hold_ms * NS_PER_MS + q->lock_ns / 2;

    if (q->beating == NULL && q->epoch >= 0 && (q->closing || now_ns >= q->beat_ns)) {
        beat(q);
    }
    q->closed = q->epoch < 0 && q->beating == NULL;
    for (struct queue_node *node = q->nodes; node != NULL; node = node->next) {
        if (node->acking == NULL && !node->closed) {
            acknowledge(node);
        }
        if (node->fetching == NULL && !q->closing && !hangs && q->wanted && node->jobs < q->max_jobs &&
            now_ns >= node->fetch_ns) {
            fetch(node);
        }
        q->closed = q->closed && node->closed && node->acking == NULL;
    }
}

static void turn(struct engine_task *task)
{
    struct engine_queue *q = container_of(task, struct engine_queue, task);

    q->host->lock(q->host);
    if (q->engine->now_ns >= q->tick_ns) {
        tick(q);
        q->due = true;
    }
    if (q->due) {
        q->due = false;
        work(q);
        q->host->changed(q->host);
    }
    q->host->unlock(q->host);
    engine_wake_at(q->engine, q->tick_ns);
}

void engine_queue_init(struct engine_queue *q, struct consumer_host *host)
{
    *q = (struct engine_queue){.host = host, .wanted = true, .max_jobs = 100, .max_hold_ms = 300000};
    list_init(&q->ready);
}

void engine_queue_start(struct engine *engine, void *queue)
{
    struct engine_queue *q = queue;

    q->engine = engine;
    q->task.turn = turn;
    codec_scratch_init(&q->scratch, 0);
    snprintf(q->member, sizeof q->member, "cairn-%016" PRIx64, rng_next(&engine->rng));
    list_push_back(&engine->tasks, &q->task.link);
    engine_wake_at(engine, 0);
}

static void cancel(struct engine_call *call)
{
    if (call != NULL) {
        call_cancel(call);
    }
}

void engine_queue_stop(struct engine *engine, void *queue)
{
    struct engine_queue *q = queue;

    while (q->jobs != NULL) {
        job_free(q->jobs);
    }
    while (q->nodes != NULL) {
        struct queue_node *node = q->nodes;
        q->nodes = node->next;
        cancel(node->fetching);
        cancel(node->acking);
        free(node);
    }
    cancel(q->beating);
    membership_parts_clear(engine, &q->parts);
    free(q->parts.items);
    codec_scratch_close(&q->scratch);
    list_remove(&q->task.link);
}

/* ---- the program's side ------------------------------------------------------------------------------------------ */

struct job *engine_queue_take(struct engine_queue *q)
{
    q->wanted = true;
    return list_empty(&q->ready) ? NULL : list_entry(list_pop_front(&q->ready), struct job, link);
}

int engine_queue_flushed(struct engine_queue *q)
{
    int rv = q->ack_error == 0 && q->unsettled > 0 ? ERR_TIMEOUT : q->ack_error;

    q->ack_error = 0;
    return rv;
}

void engine_queue_end(struct job *job, uint32_t type, const char *reason, uint32_t delay_ms)
{
    job->ack.type = type;
    job->ack.delay_ms = delay_ms;
    job->ack.reason = reason != NULL ? strndup(reason, JOB_REASON_MAX) : NULL;
    job->queue->unsettled++;
    job->queue->due = true;
}

void engine_queue_leave(struct engine_queue *q)
{
    q->closing = q->due = true;
}
