/* The clerk's hands (clerk.h). Each has its own connections, and one request under way. To find a leader, it looks into
 * a random node, which may be wrong. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/shard/queue/queue_op.h"
#include "proto/native/operate.pb-c.h"
#include "proto/record/record_builder.h"
#include "tests/sim/workload/clerk.h"
#include "tests/sim/workload/removed.h"
#include "tests/sim/fleet/fleet_topics.h"

#define TIMEOUT_MS 1500
#define BATCH 5 /* records that are written or taken at a time */

enum { DLQ_S, S_RETRY, DLQ_O, O_RETRY, O_FAILED, JOBS, TOPICS, READ_TOPICS = O_FAILED };
static const char *const topics[TOPICS] = {"dlq.s", "s.retry", "dlq.o", "o.retry", "o.failed", "jobs"};
enum { OPERATOR, PRODUCER, REPORTER, READER, MEMBER, HANDS = MEMBER + 3 };

struct hand {
    struct clerk *clerk;
    struct client_net *net;
    const ProtobufCMessageDescriptor *kind; /* of the answer; NULL: no request is under way */
    void (*answered)(struct hand *h, const void *message, const struct frame *frame);
    uint64_t asked_ns;
    struct uuid id;
    uint64_t group;
    unsigned node;
    unsigned about; /* a topic, a partition or a record */
    /* a member: what it holds, until it has sent the acknowledgements */
    bool holds;
    unsigned n;
    Cairn__Native__QueueAck acks[BATCH];
    uint32_t attempts[BATCH];
};

struct clerk {
    struct clerk_books books;
    struct fleet *fleet;
    struct client_tick tick;
    struct hand hands[HANDS];
    struct real_queue *members[HANDS - MEMBER]; /* with libcairn, they work in place of those hands */
    uint32_t unfinished_max;
    unsigned batches; /* written */
    int64_t offsets[READ_TOPICS]; /* counted from the first one */
    bool begun;
    bool done;
    uint64_t quiet_ns; /* since when the queues are empty and the books complete */
};

static uint64_t now_ns(const struct clerk *c)
{
    return sim_world_now(c->fleet->world);
}

static const struct metadata_fsm *metadata_of(const struct clerk *c, uint64_t i)
{
    return fleet_node_metadata(&c->fleet->nodes[i]);
}

static bool aim(struct hand *h, unsigned topic, unsigned partition)
{
    uint64_t i = client_random(h->net, h->clerk->fleet->n);
    const struct metadata_fsm *m = metadata_of(h->clerk, i);
    const struct metadata_topic *t = m == NULL ? NULL : metadata_fsm_topic_named(m, topics[topic]);

    if (t == NULL) {
        return false;
    }
    h->id = t->id;
    h->group = t->partitions[partition].group;
    h->node = cluster_leader_of(node_cluster(h->clerk->fleet->nodes[i].node), h->group, NULL);
    return h->node != 0;
}

static void on_answer(void *data, int status, const struct frame *frame)
{
    struct hand *h = data;

    if (status == 0 && frame->header.status == 0 && h->answered != NULL) {
        ProtobufCMessage *m = protobuf_c_message_unpack(h->kind, NULL, frame->header.message_length, frame->message);
        assert(m != NULL);
        h->answered(h, m, frame);
        protobuf_c_message_free_unpacked(m, NULL);
    }
    h->kind = NULL;
}

static void ask(struct hand *h, uint16_t call, const ProtobufCMessage *m, const uint8_t *payload, size_t size,
                const ProtobufCMessageDescriptor *kind)
{
    h->asked_ns = now_ns(h->clerk);
    if (h->node != 0 && client_request(h->net, h->node, call, m, payload, size, TIMEOUT_MS, on_answer, h) == 0) {
        h->kind = kind;
    }
}

/* Returns how many of @out it has filled. */
static unsigned read_records(const uint8_t *bytes, size_t size, struct record *out, unsigned most)
{
    struct record_iter it;
    unsigned n = 0;

    for (size_t at = 0; at < size && record_iter_init(&it, bytes + at, size - at, NULL) == 0; at += it.batch.size) {
        while (n < most && record_iter_next(&it, &out[n])) {
            n++;
        }
    }
    return n;
}

/* ---- the operator ------------------------------------------------------------------------------------------------ */

/* In an outage, the groups have the defaults of retries.enable. */
static void configure(struct hand *h)
{
    static const char *const settings[] = {"retries.enable=true",
                                           "share.order=key",
                                           "share.auto.offset.reset=earliest",
                                           "share.record.lock.duration.ms=300", /* CLERK_LOCK_MS */
                                           "share.delivery.count.limit=4",
                                           "retry.backoff.ms=60",
                                           "retry.backoff.max.ms=200",
                                           "share.partition.max.unfinished.records=9"};
    Cairn__Native__ClusterConfigRequest m = CAIRN__NATIVE__CLUSTER_CONFIG_REQUEST__INIT;
    size_t count = h->clerk->books.w->outage_ns != 0 ? 3 : 7 + fleet_choice(h->clerk->fleet, "unfinished limit", 2);
    Cairn__Native__KeyValue changes[16], *pointers[16];
    char texts[16][80];

    for (size_t i = 0; i < 2 * count; i++) {
        snprintf(texts[i], sizeof texts[i], "group.%c.%s", "so"[i % 2], settings[i / 2]);
        cairn__native__key_value__init(&changes[i]);
        changes[i].value = texts[i];
        changes[i].key = strsep(&changes[i].value, "=");
        pointers[m.n_changes++] = &changes[i];
    }
    m.changes = pointers;
    h->node = client_any_node(h->net);
    ask(h, CALL_CLUSTER_CONFIG, &m.base, NULL, 0, m.base.descriptor);
}

static void set_up(struct hand *h)
{
    static const char *const allow[][2] = {{"errors.deadletterqueue.group.enable", "true"}};

    for (unsigned i = 0; i < h->clerk->fleet->n; i++) {
        if (metadata_of(h->clerk, i) == NULL) {
            return;
        }
    }
    for (unsigned i = 0; i < TOPICS; i++) {
        if (metadata_fsm_topic_named(metadata_of(h->clerk, 0), topics[i]) == NULL) {
            int rv = client_create_topic(h->net, topics[i], i == JOBS ? CLERK_PARTITIONS : 1, allow,
                                         i != JOBS || !h->clerk->books.w->mixed, on_answer, h);
            h->kind = rv == 0 ? &cairn__native__create_topic_response__descriptor : NULL;
            return;
        }
    }
    if (h->clerk->books.has_results && metadata_fsm_topic_named(metadata_of(h->clerk, 0), CLERK_RESULTS) == NULL) {
        int rv = client_create_topic(h->net, CLERK_RESULTS, 1, allow, 0, on_answer, h);
        h->kind = rv == 0 ? &cairn__native__create_topic_response__descriptor : NULL;
        return;
    }
    for (unsigned i = 0; i < h->clerk->fleet->n; i++) {
        if (cluster_config_named(metadata_of(h->clerk, i), CLUSTER_CONFIG_QUEUE_RETRIES, "s") == NULL) {
            configure(h);
            return;
        }
    }
    h->clerk->books.letters_group = fleet_group(h->clerk->fleet, topics[DLQ_S], 0);
    h->clerk->begun = true;
}

static uint64_t count_removed(struct clerk *c, uint64_t group)
{
    struct oracle *o = c->fleet->oracle;
    uint64_t n = 0;
    struct record r;

    for (int64_t offset = 0; removed_find(o, group, offset, INT64_MAX, &r); offset = r.offset + 1) {
        n++;
    }
    return n;
}

/* Nobody redrives the letters of "o", so they stay open, unless a mix removes them. */
static bool is_at_rest(const struct clerk *c, const Cairn__Native__QueueStatus *q)
{
    int64_t open = 0;

    for (unsigned n = 0; n < CLERK_FAILURES && strcmp(q->topic, topics[DLQ_O]) == 0; n++) {
        open += c->books.failures[n].dead;
    }
    return q->leader_epoch != 0 && (c->books.w->mixed ? q->lag <= open : q->lag == open);
}

static void described(struct hand *h, const void *message, const struct frame *frame)
{
    const Cairn__Native__DescribeQueuesResponse *m = message;
    struct clerk *c = h->clerk;
    bool quiet = clerk_complete(&c->books, NULL, 0) && m->n_queues > 0;

    for (size_t i = 0; i < m->n_queues; i++) {
        quiet = quiet && is_at_rest(c, m->queues[i]);
        if ((m->queues[i]->lost > 0 &&
             m->queues[i]->lost > count_removed(c, m->queues[i]->raft_group)) ||
            (m->queues[i]->kind != QUEUE_DEAD && m->queues[i]->unfinished > c->unfinished_max)) {
            oracle_violation(c->fleet->oracle, "queues: %s has lost records, or too many", m->queues[i]->topic);
        }
    }
    c->quiet_ns = !quiet ? 0 : c->quiet_ns != 0 ? c->quiet_ns : now_ns(c);
    c->done = c->quiet_ns != 0 && now_ns(c) - c->quiet_ns > 500 * SIM_MS; /* readers have seen all by now */
}

static void operate(struct hand *h)
{
    Cairn__Native__DescribeQueuesRequest describe = CAIRN__NATIVE__DESCRIBE_QUEUES_REQUEST__INIT;
    Cairn__Native__DeadLettersRequest redrive = CAIRN__NATIVE__DEAD_LETTERS_REQUEST__INIT;
    uint64_t dice = client_random(h->net, 12);

    h->node = client_any_node(h->net);
    h->answered = dice < 2 ? described : NULL;
    describe.group = redrive.group = (char[]){dice == 0 ? 'o' : 's', '\0'};
    redrive.action = LETTERS_REDRIVE;
    redrive.max_letters = 3;
    if (dice < 2) {
        ask(h, CALL_DESCRIBE_QUEUES, &describe.base, NULL, 0, &cairn__native__describe_queues_response__descriptor);
    } else if (dice == 2 && !(h->clerk->done && h->clerk->books.w->stop)) {
        /* Even a redrive of nothing is a command, and replicas become equal only when their log rests. */
        ask(h, CALL_DEAD_LETTERS, &redrive.base, NULL, 0, &cairn__native__dead_letters_response__descriptor);
    }
}

/* ---- writing ----------------------------------------------------------------------------------------------------- */

static void written(struct hand *h, const void *message, const struct frame *frame)
{
    struct clerk *c = h->clerk;

    if (((const Cairn__Native__ProduceResponse *)message)->partitions[0]->error != 0) {
        return;
    }
    if (h == &c->hands[PRODUCER]) {
        c->batches++;
    } else if (client_random(h->net, 4) != 0) { /* otherwise it reports the same again, as after a crash */
        c->books.failures[h->about].reports = h->attempts[0];
    }
    c->books.w->on_change(c->books.w, h->group);
}

static void write_batch(struct hand *h, unsigned partition, struct record_builder *b, struct record_batch_stamp stamp)
{
    Cairn__Native__ProduceRequest m = CAIRN__NATIVE__PRODUCE_REQUEST__INIT;
    Cairn__Native__ProducePartition p = CAIRN__NATIVE__PRODUCE_PARTITION__INIT;
    uint8_t *bytes;
    size_t size;
    int rv = record_builder_finish(b, &stamp, NULL, &bytes, &size);

    assert(rv == 0);
    p.topic_id = (ProtobufCBinaryData){sizeof h->id, h->id.bytes};
    p.partition = partition;
    p.size = (uint32_t)size;
    m.partitions = &(Cairn__Native__ProducePartition *){&p};
    m.n_partitions = 1;
    h->answered = written;
    ask(h, CALL_PRODUCE, &m.base, bytes, size, &cairn__native__produce_response__descriptor);
}

static void produce(struct hand *h)
{
    unsigned partition = h->clerk->batches % CLERK_PARTITIONS;
    unsigned offset = h->clerk->batches / CLERK_PARTITIONS * BATCH;
    struct record_builder b;
    uint8_t memory[256];

    if (offset == CLERK_OFFSETS || client_random(h->net, 5) != 0 || !aim(h, JOBS, partition)) {
        return;
    }
    h->clerk->books.groups[partition] = h->group;
    record_builder_init(&b, memory, sizeof memory);
    for (uint8_t n = (uint8_t)(partition * CLERK_OFFSETS + offset); b.count < BATCH; n++) {
        const uint8_t *key = &h->clerk->books.jobs[n].key;
        struct record_header id = {(const uint8_t *)CLIENT_UNIQUE_HEADER, &n, sizeof CLIENT_UNIQUE_HEADER - 1, 1};
        int rv = record_builder_append(&b, key, *key != 0 ? 1 : -1, &n, 1, &id, 1, RECORD_TIMESTAMP_NONE);
        assert(rv == 0);
    }
    write_batch(h, partition, &b, (struct record_batch_stamp){.producer_id = 1, .base_sequence = (int32_t)offset});
}

static void report(struct hand *h)
{
    uint8_t n = (uint8_t)client_random(h->net, CLERK_FAILURES);
    struct clerk_failure *f = &h->clerk->books.failures[n];
    long long offset = oracle_first_offset(h->clerk->books.w->oracle) + n;
    struct record_header headers[8];
    struct record_builder b;
    char text[200], *rest = text;
    uint8_t memory[512];
    int32_t count = 0;
    int rv;

    if (f->reports > f->retries || f->retries >= f->failing || !aim(h, O_FAILED, 0)) {
        return;
    }
    /* Without the name of the group, the node ignores the headers of an earlier retry. */
    snprintf(text, sizeof text, "failed_at jobs/0/%lld group %s original_topic jobs original_offset %lld attempts %u%s",
             offset, f->retries > 0 ? "o" : "other", offset, f->retries > 0 ? f->retries : 9,
             f->final && f->retries + 1 == f->failing ? " failure_final 1" : "");
    while (rest != NULL) {
        const char *name = strsep(&rest, " ");
        const char *value = strsep(&rest, " ");
        headers[count++] = (struct record_header){(const uint8_t *)name, (const uint8_t *)value, (int32_t)strlen(name),
                                                  (int32_t)strlen(value)};
    }
    record_builder_init(&b, memory, sizeof memory);
    rv = record_builder_append(&b, NULL, -1, &n, 1, headers, count, RECORD_TIMESTAMP_NONE);
    assert(rv == 0);
    h->about = n;
    h->attempts[0] = f->retries + 1;
    f->first_report = f->due_ns != 0 ? f->first_report : removed_end(h->clerk->books.w->oracle, h->group);
    h->clerk->books.failed_group = h->group;
    if (f->due_ns == 0) {
        f->failed_ns = now_ns(h->clerk);
        f->due_ns = clerk_due_ns(&h->clerk->books, f->retries + 1, f->failed_ns);
    }
    write_batch(h, 0, &b, RECORD_BATCH_PLAIN);
}

/* ---- reading ----------------------------------------------------------------------------------------------------- */

static int64_t next_offset(const struct hand *h)
{
    return oracle_first_offset(h->clerk->books.w->oracle) + h->clerk->offsets[h->about];
}

static void judge(struct hand *h, const struct record *r)
{
    static void (*const judges[READ_TOPICS])(struct clerk_books *, const struct record *) = {
        clerk_job_dead, clerk_job_redriven, clerk_failure_dead, clerk_failure_retried};
    struct clerk *c = h->clerk;

    judges[h->about](&c->books, r);
    c->offsets[h->about] = r->offset + 1 - oracle_first_offset(c->books.w->oracle);
    c->books.w->on_change(c->books.w, h->group);
}

static void judge_removed(struct hand *h)
{
    struct oracle *o = h->clerk->books.w->oracle;
    struct record r;

    while (removed_find(o, h->group, next_offset(h), next_offset(h) + 1, &r)) {
        judge(h, &r);
    }
}

static void fetched(struct hand *h, const void *message, const struct frame *frame)
{
    struct record records[2 * CLERK_JOBS];
    unsigned n = read_records(frame->payload, frame->header.payload_length, records, 2 * CLERK_JOBS);

    for (unsigned i = 0; i < n; i++) {
        judge_removed(h);
        if (records[i].offset >= next_offset(h)) {
            judge(h, &records[i]);
        }
    }
    judge_removed(h);
}

static void fetch(struct hand *h)
{
    Cairn__Native__FetchRequest m = CAIRN__NATIVE__FETCH_REQUEST__INIT;
    Cairn__Native__FetchPartition p = CAIRN__NATIVE__FETCH_PARTITION__INIT;

    h->about = (h->about + 1) % READ_TOPICS;
    h->answered = fetched;
    p.topic_id = (ProtobufCBinaryData){sizeof h->id, h->id.bytes};
    p.offset = next_offset(h);
    m.partitions = &(Cairn__Native__FetchPartition *){&p};
    m.n_partitions = 1;
    if (aim(h, h->about, 0)) {
        ask(h, CALL_FETCH, &m.base, NULL, 0, &cairn__native__fetch_response__descriptor);
    }
}

/* ---- members ----------------------------------------------------------------------------------------------------- */

static int64_t job_at(const struct hand *h, int64_t offset)
{
    return h->about * CLERK_OFFSETS + offset - oracle_first_offset(h->clerk->books.w->oracle);
}

static void taken(struct hand *h, const void *message, const struct frame *frame)
{
    const Cairn__Native__QueueFetchResponse *m = message;
    const Cairn__Native__QueuePartitionResult *p = m->n_partitions > 0 ? m->partitions[0] : NULL;
    struct clerk_books *b = &h->clerk->books;
    struct record records[BATCH + 1];

    for (unsigned i = 0; p != NULL && p->ack_error == 0 && i < h->n; i++) {
        clerk_confirmed(b, (unsigned)job_at(h, h->acks[i].offset), h->acks[i].type, h->attempts[i], h->asked_ns);
    }
    h->n = p == NULL ? 0 : read_records(p->records.data, p->records.len, records, BATCH + 1);
    h->holds = h->n > 0;
    for (unsigned i = 0; i < h->n; i++) {
        if (h->n != p->n_attempts || h->n > BATCH || records[i].value[0] != job_at(h, records[i].offset)) {
            oracle_violation(b->w->oracle, "queues: a member gets records that are not locked for it");
        }
        clerk_handed_out(b, records[i].value[0], p->attempts[i], h->asked_ns);
        cairn__native__queue_ack__init(&h->acks[i]);
        h->acks[i].offset = records[i].offset;
        h->attempts[i] = p->attempts[i];
    }
}

static void work(struct hand *h)
{
    Cairn__Native__QueueFetchRequest m = CAIRN__NATIVE__QUEUE_FETCH_REQUEST__INIT;
    Cairn__Native__QueuePartition p = CAIRN__NATIVE__QUEUE_PARTITION__INIT;
    Cairn__Native__QueueAck *acks[BATCH];
    struct clerk *c = h->clerk;
    bool forgets = c->books.w->healed_ns == 0 && client_random(h->net, 16) == 0;

    h->n = h->holds && !forgets ? h->n : 0;
    h->about = h->holds ? h->about : (unsigned)client_random(h->net, CLERK_PARTITIONS);
    if (!h->holds && !aim(h, JOBS, h->about)) {
        return;
    }
    for (unsigned i = 0; i < h->n; i++) {
        h->acks[i].type = clerk_decide(&c->books, (unsigned)job_at(h, h->acks[i].offset), h->attempts[i]);
        acks[p.n_acks++] = &h->acks[i];
        c->books.w->on_change(c->books.w, h->group);
    }
    h->holds = false;
    p.acks = acks;
    p.topic_id = (ProtobufCBinaryData){sizeof h->id, h->id.bytes};
    p.partition = h->about;
    m.group = (char[]){"s"};
    m.member = (char[]){(char)('a' + (h - c->hands)), '\0'};
    m.partitions = &(Cairn__Native__QueuePartition *){&p};
    m.n_partitions = 1;
    m.max_records = (uint32_t)client_random(h->net, BATCH + 1);
    m.max_wait_ms = 40 * (uint32_t)client_random(h->net, 3);
    m.close = forgets && client_random(h->net, 2) == 0;
    h->answered = taken;
    ask(h, CALL_QUEUE_FETCH, &m.base, NULL, 0, &cairn__native__queue_fetch_response__descriptor);
}

/* ---- the client -------------------------------------------------------------------------------------------------- */

static void tick(void *data)
{
    static void (*const steps[MEMBER])(struct hand * h) = {operate, produce, report, fetch};
    struct clerk *c = data;

    for (unsigned i = 0; i < (c->begun ? HANDS : 1); i++) {
        if (i >= MEMBER && c->members[i - MEMBER] != NULL) {
            real_queue_tick(c->members[i - MEMBER]);
        } else if (c->hands[i].kind == NULL) {
            (!c->begun ? set_up : i < MEMBER ? steps[i] : work)(&c->hands[i]);
        }
    }
    if (!c->books.w->mixed && c->books.w->healed_ns == 0 && clerk_complete(&c->books, NULL, 0)) {
        c->books.w->healed_ns = now_ns(c);
    }
}

static void *start(struct env *env, struct workload *w)
{
    struct clerk *c = calloc(1, sizeof *c);
    bool outage = w->outage_ns != 0;

    assert(c != NULL);
    c->fleet = container_of(w, struct fleet, workload);
    c->books.w = w;
    c->books.has_results = c->fleet->params->libcairn && !w->mixed;
    c->books.attempts = outage ? 24 : 4;
    c->books.backoff_ms = outage ? 1000 : 60;
    c->books.backoff_max_ms = outage ? 300000 : 200;
    c->unfinished_max = !outage && fleet_choice(c->fleet, "unfinished limit", 2) == 1 ? 9 : UINT32_MAX;
    for (unsigned n = 0; n < CLERK_JOBS; n++) {
        c->books.jobs[n].key = (uint8_t)(env_random(env) % 7);
        if (w->mixed) { /* compaction and once.by need keys */
            c->books.jobs[n].key = client_key_for(c->books.jobs[n].key, n / CLERK_OFFSETS, CLERK_PARTITIONS);
        }
        c->books.jobs[n].failing = outage || env_random(env) % 2 == 0 ? 0 : 1 + (uint32_t)(env_random(env) % 6);
    }
    for (unsigned n = 0; n < CLERK_FAILURES; n++) {
        c->books.failures[n] =
            (struct clerk_failure){.failing = outage ? 1 : 1 + n % 4, .final = !outage && n % 5 == 0};
    }
    for (unsigned i = 0; i < HANDS; i++) {
        c->hands[i] = (struct hand){.clerk = c, .net = client_net_new(env, w)};
    }
    for (unsigned i = 0; c->fleet->params->libcairn && i < HANDS - MEMBER; i++) {
        c->members[i] = real_queue_new(env, &c->books);
    }
    client_tick_start(&c->tick, env, outage ? 500 : client_pace_ms(w, 10), tick, c);
    return c;
}

static void abandon(void *client)
{
    struct clerk *c = client;

    for (unsigned i = 0; i < HANDS; i++) {
        client_net_abandon(c->hands[i].net);
    }
    for (unsigned i = 0; i < HANDS - MEMBER && c->members[i] != NULL; i++) {
        real_queue_abandon(c->members[i]);
    }
    free(c);
}

static bool idle(const void *client)
{
    return ((const struct clerk *)client)->done;
}

static void describe(const void *client, char *out, size_t size)
{
    if (clerk_complete(&((const struct clerk *)client)->books, out, size)) {
        snprintf(out, size, "a queue does not become empty");
    }
}

const struct client_kind client_clerk = {"clerk", start, abandon, idle, idle, describe};
