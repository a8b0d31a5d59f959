/* Writes the records of the audit log to its topic. They wait in memory, and a job sends them in batches to the
 * partition's leader. A batch is sent until it is acknowledged, so a record may appear twice.
 *
 * Changes and refusals have a partition each, so that a flood of refusals cannot push changes out of the topic. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/service/access/access_internal.h"
#include "node/service/admin/service_topic.h"
#include "node/service/task/job.h"
#include "node/service/task/peer.h"
#include "proto/base/log_level.h"
#include "proto/record/record_builder.h"

#define PARTITIONS 2
#define BATCH_MAX_BYTES (512u << 10)
#define QUEUE_MAX_BYTES (4u << 20) /* for each partition; beyond it, events are only log lines */
#define GATHER_MS 50
#define RETRY_MS 1000
#define QUOTED_SIZE 960 /* fits in a log line */
#define OVERDUE_MS 10000 /* a record has waited for longer than an election takes */

struct queued {
    struct list link;
    int64_t time_ms;
    uint64_t queued_ms; /* of env_now_ms() */
    bool has_line;      /* the log level hides the line of an event from warn on */
    size_t size;
    char text[]; /* ends with a NUL, which @size does not count */
};

struct queue {
    struct list records;
    size_t bytes;
    bool used; /* it has had a record, so its job runs */
    bool full; /* this was logged */
};

struct audit_topic {
    struct env *env;
    struct queue queues[PARTITIONS];
};

static const struct service_context own_context = {
    .who = &service_identity_node, .listener = "", .client = "", .address = ""};

/* ---- on the leader's node. A request is the partition's number in one byte, and a batch ---- */

static void append_done(struct service_produce *p)
{
    struct task_op *op = p->data;
    const uint8_t ok = service_produce_error(&p->parts[0]) == 0;

    if (task_op_end(op)) {
        peer_respond_bytes(op->task, &ok, 1);
    }
}

void audit_handle_batch(struct task *t, void *request)
{
    const ProtobufCBinaryData *m = request;
    const struct metadata_topic *topic = metadata_fsm_topic_named(service_metadata(t->service), SERVICE_AUDIT_TOPIC);

    if (topic == NULL || m->len < 2) {
        peer_respond_error(t, topic == NULL ? ERR_UNKNOWN_TOPIC : ERR_MALFORMED);
        return;
    }
    struct task_op *op = task_alloc(t, 1, sizeof *op);
    struct service_produce *p = op == NULL ? NULL : service_produce_new(1);
    struct buf *buf = p == NULL ? NULL : buf_new(NULL, m->len - 1);
    if (buf == NULL) {
        free(p);
        peer_respond_error(t, ERR_NOMEM);
        return;
    }
    p->parts[0].topic_id = topic->id;
    p->parts[0].partition = m->data[0];
    p->parts[0].op.buf = buf;
    p->parts[0].op.data = memcpy(buf->data, m->data + 1, m->len - 1);
    p->parts[0].op.size = (uint32_t)m->len - 1;
    p->data = op;
    p->done = append_done;
    task_op_begin(t, op, NULL);
    service_produce(t->service, &own_context, p);
}

/* ---- on the node of the event: a job for each partition ---- */

struct audit_round {
    uint32_t sent; /* the queue's first so many records are under way */
    struct task_op creation_op;
    struct service_topic creation;
    struct metadata_setting configs[3];
    char words[6][24]; /* of the configs, which service_create_topic() normalizes in place */
};

static struct queue *queue_of(const struct task *t)
{
    return &t->service->access->topic->queues[job_of(t)->key];
}

static void drop_first(struct queue *q)
{
    struct queued *r = list_entry(list_pop_front(&q->records), struct queued, link);

    assert(q->bytes >= r->size);
    q->bytes -= r->size;
    q->full = false;
    free(r);
}

static void log_record(struct env *env, const char *text)
{
    char quoted[QUOTED_SIZE];

    log_event(env->logger, LOG_ERROR, "audit_record_not_stored", "record=%s", log_quote(quoted, sizeof quoted, text));
}

/* So a record that may never reach the topic is in the log at any level. */
static void log_waiting(struct env *env, struct queue *q, uint64_t waited_ms)
{
    list_for_each (pos, &q->records) {
        struct queued *r = list_entry(pos, struct queued, link);
        if (!r->has_line && env_now_ms(env) - r->queued_ms >= waited_ms) {
            r->has_line = true;
            log_record(env, r->text);
        }
    }
}

static void fail_round(struct task *t, const char *what, const char *cause)
{
    log_waiting(t->service->env, queue_of(t), OVERDUE_MS);
    job_fail(t, "cannot %s the topic " SERVICE_AUDIT_TOPIC ": %s", what, cause);
    job_end_round(t);
}

static void create_topic_done(struct service_topic *creation)
{
    struct task_op *op = &container_of(creation, struct audit_round, creation)->creation_op;

    if (task_op_end(op) && creation->error != 0 && creation->error != ERR_TOPIC_EXISTS) {
        fail_round(op->task, "create", creation->text[0] != '\0' ? creation->text : err_text(creation->error));
    }
}

/* The time of a record is that of its append, so that a node with a wrong clock loses none. */
static void create_topic(struct task *t)
{
    const struct metadata_fsm *m = service_metadata(t->service);
    struct audit_round *r = t->state;

    if (list_empty(&queue_of(t)->records)) {
        job_schedule(job_of(t), JOB_NEVER);
        job_end_round(t);
        return;
    }
    if (metadata_fsm_topic_named(m, SERVICE_AUDIT_TOPIC) != NULL) {
        return;
    }
    r->configs[0] = (struct metadata_setting){strcpy(r->words[0], "retention.ms"), strcpy(r->words[1], "-1")};
    r->configs[1] = (struct metadata_setting){strcpy(r->words[2], "retention.bytes"), strcpy(r->words[3], "134217728")};
    r->configs[2] =
        (struct metadata_setting){strcpy(r->words[4], "message.timestamp.type"), strcpy(r->words[5], "LogAppendTime")};
    r->creation = (struct service_topic){.name = SERVICE_AUDIT_TOPIC,
                                         .partitions = PARTITIONS,
                                         .replication = MIN(metadata_fsm_nodes(m), METADATA_INTERNAL_REPLICAS),
                                         .configs = r->configs,
                                         .n_configs = 3,
                                         .done = create_topic_done};
    task_op_begin(t, &r->creation_op, NULL);
    service_create_topic(t->service, &own_context, &r->creation);
}

static void send_batch_done(struct task *t, struct peer_response *response)
{
    const ProtobufCBinaryData *ok = response->message;
    struct audit_round *r = t->state;

    if (response->error != 0 || ok->len != 1 || ok->data[0] == 0) {
        fail_round(t, "write to", response->error != 0 ? err_text(response->error) : "the leader refuses the records");
        return;
    }
    for (; r->sent > 0; r->sent--) {
        drop_first(queue_of(t));
    }
    job_schedule(job_of(t), list_empty(&queue_of(t)->records) ? JOB_NEVER : GATHER_MS);
}

static void send_batch(struct task *t)
{
    const struct metadata_topic *topic = metadata_fsm_topic_named(service_metadata(t->service), SERVICE_AUDIT_TOPIC);
    struct record_builder builder;
    uint8_t *batch;
    size_t size;

    if (topic == NULL) {
        fail_round(t, "write to", err_text(ERR_UNKNOWN_TOPIC));
        return;
    }
    const struct metadata_partition *to = &topic->partitions[job_of(t)->key % topic->n_partitions];
    uint8_t *bytes = task_own(t, malloc(1 + BATCH_MAX_BYTES), free);
    if (bytes == NULL) {
        return;
    }
    bytes[0] = (uint8_t)to->partition;
    record_builder_init(&builder, bytes + 1, BATCH_MAX_BYTES);
    list_for_each (pos, &queue_of(t)->records) {
        const struct queued *r = list_entry(pos, struct queued, link);
        if (record_builder_append(&builder, NULL, -1, r->text, (int32_t)r->size, NULL, 0, r->time_ms) != 0) {
            break;
        }
    }
    int rv = record_builder_finish(&builder, &RECORD_BATCH_PLAIN, NULL, &batch, &size);
    if (rv != 0) {
        fail_round(t, "write to", err_text(rv));
        return;
    }
    ((struct audit_round *)t->state)->sent = (uint32_t)builder.count;
    const ProtobufCBinaryData request = {1 + size, bytes};
    task_call(t, &(struct peer_call){.name = PEER_AUDIT, .request = &request, .group = to->group}, send_batch_done);
}

static void audit_round_check(const struct task *t)
{
    const struct queue *q = queue_of(t);

    assert(q->bytes <= QUEUE_MAX_BYTES && (((struct audit_round *)t->state)->sent == 0 || !list_empty(&q->records)));
}

static const char *partition_at(const struct service *s, uint32_t i, uint64_t *key)
{
    static const char *const names[PARTITIONS] = {"changes", "refusals"};

    *key = i;
    return i < PARTITIONS ? names[i] : NULL;
}

static uint64_t is_used(struct service *s, uint64_t key)
{
    return s->access->topic->queues[key].used;
}

const struct job_kind audit_log_job = {
    .name = "audit_log",
    .where = JOB_ON_EVERY_NODE,
    .key_at = partition_at,
    .generation = is_used,
    .steps = (const struct job_step[]){{"create_topic", create_topic}, {"send_batch", send_batch}, {0}},
    .pause_ms = RETRY_MS,
    .round = {.size = sizeof(struct audit_round), .check = audit_round_check},
};

static void audit_topic_add(struct service *s, bool change, const char *text)
{
    uint64_t partition = change ? 0 : 1;
    struct queue *q = &s->access->topic->queues[partition];
    struct job *job = job_find(s, &audit_log_job, partition);
    size_t size = text == NULL ? 0 : strlen(text);
    struct queued *r = text == NULL || q->bytes + size > QUEUE_MAX_BYTES ? NULL : malloc(sizeof *r + size + 1);
    bool has_line = s->env->logger == NULL || log_level_get(s->env->logger) >= LOG_INFO;
    int64_t wall_ms = service_wall_ms(s);

    if (r == NULL) {
        if (!q->full) {
            log_event(s->env->logger, LOG_ERROR, "audit_records_dropped", "waiting_bytes=%zu", q->bytes);
        }
        if (!has_line && text != NULL) {
            log_record(s->env, text);
        }
        q->full = true;
        return;
    }
    list_init(&r->link);
    r->time_ms = wall_ms > 0 ? wall_ms : 0;
    r->queued_ms = env_now_ms(s->env);
    r->size = size;
    r->has_line = has_line;
    memcpy(r->text, text, size + 1);
    if (job == NULL) {
        jobs_update_soon(s);
    } else if (list_empty(&q->records)) {
        job_schedule(job, GATHER_MS);
    }
    list_push_back(&q->records, &r->link);
    q->bytes += size;
    q->used = true;
}

struct audit_topic *audit_topic_new(struct service *s)
{
    struct audit_topic *t = calloc(1, sizeof *t);

    if (t == NULL) {
        return NULL;
    }
    for (uint32_t i = 0; i < PARTITIONS; i++) {
        list_init(&t->queues[i].records);
    }
    t->env = s->env;
    s->hooks.audit_record = audit_topic_add;
    return t;
}

void audit_topic_free(struct audit_topic *t)
{
    if (t == NULL) {
        return;
    }
    for (uint32_t i = 0; i < PARTITIONS; i++) {
        struct queue *q = &t->queues[i];
        log_waiting(t->env, q, 0);
        if (!list_empty(&q->records) &&
            env_now_ms(t->env) - list_entry(q->records.next, struct queued, link)->queued_ms > OVERDUE_MS) {
            log_event(t->env->logger, LOG_ERROR, "audit_records_dropped", "waiting_bytes=%zu", q->bytes);
        }
        while (!list_empty(&q->records)) {
            drop_first(q);
        }
    }
    free(t);
}
