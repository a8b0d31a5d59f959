/* A member of the readers' group (readers.h). It takes its partitions in turn, with one request at a time. After a
 * failed request, a seek or a crash, it continues from what the group has committed. */
#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/shard/queue/queue_op.h"
#include "proto/kafka/kafka_consumer.h"
#include "proto/native/merge.h"
#include "proto/record/record_builder.h"
#include "tests/sim/fleet/fleet_topics.h"
#include "tests/sim/workload/readers.h"
#include "tests/sim/workload/removed.h"

#define TICK_MS 25
#define TIMEOUT_MS 1500
#define HEARTBEAT_NS (300 * SIM_MS)
#define RECORDS_MAX 64 /* of one turn */
#define HEADERS_MAX 24
#define REPORTS_BYTES (RECORDS_MAX * 1024)
#define ASSIGNMENT_BYTES 512
#define TEXT(text) ((char *)(uintptr_t)(text))

struct member;
typedef void (*member_step)(struct member *m, const void *response, const struct frame *frame);

struct member {
    struct fleet *fleet;
    struct readers *all;
    struct client_net *net;
    struct client_tick tick;
    struct codec_scratch scratch;
    char id[24];
    int32_t epoch;
    uint64_t heartbeat_ns; /* when the next one is due */
    uint8_t assignment[ASSIGNMENT_BYTES];
    size_t assignment_size;
    bool owns[READERS_PARTS_MAX];
    int64_t positions[READERS_PARTS_MAX]; /* -1: the coordinator must be asked */
    unsigned turn;
    struct readers_part *part;                  /* of this turn */
    int64_t offset;                             /* of the next record there */
    const ProtobufCMessageDescriptor *response; /* NULL: no request is under way */
    member_step next;                           /* gets the response, unless the request fails; may be NULL */
};

static void request_done(void *data, int status, const struct frame *frame)
{
    struct member *m = data;
    const ProtobufCMessageDescriptor *kind = m->response;

    m->response = NULL;
    if (status != 0) {
        return;
    }
    if (frame->header.status == 0 && m->next != NULL) {
        ProtobufCMessage *response =
            protobuf_c_message_unpack(kind, NULL, frame->header.message_length, frame->message);
        assert(response != NULL);
        m->next(m, response, frame);
        message_free(response);
    } else if (kind == &cairn__native__consumer_heartbeat_response__descriptor &&
               !err_retriable(frame->header.status)) {
        m->epoch = 0; /* it was removed or fenced */
    }
}

/* Sends @request to the leader of @p, or without @p to the coordinator. A random node names it, and may be wrong. */
static void ask(struct member *m, const struct readers_part *p, const void *request, struct iovec payload,
                member_step next)
{
    const struct fleet_node *n = &m->fleet->nodes[client_random(m->net, m->fleet->n)];
    struct cluster *cluster = n->node == NULL || n->stopping ? NULL : node_cluster(n->node);

    if (cluster == NULL) {
        return;
    }
    unsigned node = cluster_leader_of(cluster, p != NULL ? p->group : m->all->coordinator, NULL);
    if (node != 0 && client_request(m->net, node, call_row_for(request).call, request, payload.iov_base,
                                    payload.iov_len, TIMEOUT_MS, request_done, m) == 0) {
        m->response = call_row_for(request).response;
        m->next = next;
    }
}

static ProtobufCBinaryData id_of(struct readers_part *p)
{
    return (ProtobufCBinaryData){sizeof p->id.bytes, p->id.bytes};
}

static void restart(struct member *m)
{
    (void)snprintf(m->id, sizeof m->id, "m%" PRIu64, client_random(m->net, UINT32_MAX));
    m->epoch = 0;
}

/* Whether it forgets what it has just processed, by a crash or a seek. */
static bool forgets_work(struct member *m)
{
    if (!m->fleet->workload.operating || client_random(m->net, 6) != 0) {
        return false;
    }
    if (client_random(m->net, 4) == 0) {
        oracle_counts(m->all->oracle)->reader_crashes++;
        restart(m);
    }
    return true;
}

/* ---- membership ---- */

static bool is_assigned(const struct kafka_consumer_assignment *a, const struct readers_part *p)
{
    for (int32_t i = 0; i < a->assigned_partitions_count; i++) {
        const struct kafka_consumer_assignment_topic *t = &a->assigned_partitions[i];
        for (int32_t k = 0; k < t->partitions_count; k++) {
            if (kafka_string_equal(t->topic, kafka_string(p->topic)) && t->partitions[k] == (int32_t)p->partition) {
                return true;
            }
        }
    }
    return false;
}

static void heartbeat_done(struct member *m, const void *response, const struct frame *frame)
{
    const Cairn__Native__ConsumerHeartbeatResponse *r = response;
    struct kafka_consumer_assignment assignment;
    struct arena arena;

    for (unsigned i = 0; i < m->all->n_parts && r->epoch != m->epoch; i++) {
        m->positions[i] = -1;
    }
    m->epoch = r->epoch;
    m->heartbeat_ns = sim_world_now(m->fleet->world) + HEARTBEAT_NS;
    m->assignment_size = r->assignment.len;
    assert(m->assignment_size <= sizeof m->assignment);
    if (m->assignment_size > 0) {
        memcpy(m->assignment, r->assignment.data, m->assignment_size);
    }
    arena_init(&arena, 1U << 20);
    int rv = kafka_consumer_assignment_parse((struct kafka_bytes){m->assignment, (int32_t)m->assignment_size}, &arena,
                                             &assignment);
    assert(rv == 0);
    for (unsigned i = 0; i < m->all->n_parts; i++) {
        m->owns[i] = is_assigned(&assignment, &m->all->parts[i]);
    }
    arena_close(&arena);
}

static void heartbeat(struct member *m)
{
    Cairn__Native__ConsumerHeartbeatRequest request = CAIRN__NATIVE__CONSUMER_HEARTBEAT_REQUEST__INIT;
    char *topics[READERS_PARTS_MAX];

    for (unsigned i = READERS_RETRY; i < m->all->n_parts; i++) {
        if (m->all->parts[i].partition == 0) {
            topics[request.n_topics++] = TEXT(m->all->parts[i].topic);
        }
    }
    request.topics = topics;
    request.group = TEXT(READERS_GROUP);
    request.member = m->id;
    request.epoch = m->epoch;
    request.rebalance_timeout_ms = 2 * TIMEOUT_MS;
    request.share = m->all->is_share_group;
    if (!request.share && m->epoch != 0) {
        request.owned = (ProtobufCBinaryData){m->assignment_size, m->assignment};
    }
    ask(m, NULL, &request, (struct iovec){0}, heartbeat_done);
}

/* ---- a consumer's turn: get the offset, fetch, report the failures, commit ---- */

static void commit_done(struct member *m, const void *response, const struct frame *frame)
{
    if (message_first_error(response) == 0) {
        m->positions[m->turn] = m->offset;
        readers_position_stored(m->all, m->part);
    }
}

static void commit(struct member *m)
{
    Cairn__Native__CommitOffsetsRequest request = CAIRN__NATIVE__COMMIT_OFFSETS_REQUEST__INIT;
    Cairn__Native__CommitOffset offset = CAIRN__NATIVE__COMMIT_OFFSET__INIT;

    offset.topic_id = id_of(m->part);
    offset.partition = m->part->partition;
    offset.offset = m->offset;
    request.group = TEXT(READERS_GROUP);
    request.member = m->id;
    request.generation = m->epoch;
    request.offsets = &(Cairn__Native__CommitOffset *){&offset};
    request.n_offsets = 1;
    readers_commit_sent(m->all, m->part, m->offset);
    ask(m, NULL, &request, (struct iovec){0}, commit_done);
}

static void report_done(struct member *m, const void *response, const struct frame *frame)
{
    if (message_first_error(response) == 0 && !forgets_work(m)) {
        commit(m);
    }
}

static void report(struct member *m, struct record_builder *reports)
{
    Cairn__Native__ProduceRequest request = CAIRN__NATIVE__PRODUCE_REQUEST__INIT;
    Cairn__Native__ProducePartition p = CAIRN__NATIVE__PRODUCE_PARTITION__INIT;
    uint8_t *bytes;
    size_t size;
    int rv = record_builder_finish(reports, &RECORD_BATCH_PLAIN, NULL, &bytes, &size);

    assert(rv == 0);
    p.topic_id = id_of(&m->all->parts[READERS_FAILED]);
    p.size = (uint32_t)size;
    request.partitions = &(Cairn__Native__ProducePartition *){&p};
    request.n_partitions = 1;
    ask(m, &m->all->parts[READERS_FAILED], &request, (struct iovec){bytes, size}, report_done);
}

static void add_report(const struct member *m, struct record_builder *reports, struct record record)
{
    struct record_header headers[HEADERS_MAX];
    char place[64];
    int32_t length = snprintf(place, sizeof place, "%s/%u/%" PRId64, m->part->topic, m->part->partition, record.offset);
    int32_t n = 0;

    assert(record.header_count < HEADERS_MAX);
    while (record_header_next(&record, &headers[n])) {
        n++;
    }
    headers[n++] =
        (struct record_header){(const uint8_t *)"failed_at", (uint8_t *)place, sizeof "failed_at" - 1, length};
    int rv = record_builder_append(reports, record.key, record.key_length, record.value, record.value_length, headers,
                                   n, RECORD_TIMESTAMP_NONE);
    assert(rv == 0);
}

static void skip_deleted_done(struct member *m, const void *response, const struct frame *frame)
{
    const Cairn__Native__GroupLag *lag = ((const Cairn__Native__GroupLagResponse *)response)->groups[0];

    if (lag->account != NULL && lag->account->complete) {
        commit(m);
    }
}

/* The account may miss a loss if the offset jumps between two evaluations, so the member asks for one first. */
static void skip_deleted(struct member *m, int64_t log_start)
{
    Cairn__Native__GroupLagRequest request = CAIRN__NATIVE__GROUP_LAG_REQUEST__INIT;

    m->offset = log_start;
    request.groups = &(char *){TEXT(READERS_GROUP)};
    request.n_groups = 1;
    ask(m, NULL, &request, (struct iovec){0}, skip_deleted_done);
}

static void fetch_done(struct member *m, const void *response, const struct frame *frame)
{
    const Cairn__Native__FetchPartitionResult *r = ((const Cairn__Native__FetchResponse *)response)->partitions[0];
    struct record_builder reports;
    uint8_t memory[REPORTS_BYTES];
    struct record_iter it;
    struct record record;

    if (r->log_start_offset > m->offset) {
        skip_deleted(m, r->log_start_offset);
        return;
    }
    record_builder_init(&reports, memory, sizeof memory);
    for (size_t at = 0; at < r->size && reports.count < RECORDS_MAX / 4; at += it.batch.size) {
        int rv = record_iter_init(&it, frame->payload + at, r->size - at, &m->scratch);
        assert(rv == 0);
        while (!record_batch_is_control(&it.batch) && record_iter_next(&it, &record)) {
            if (record.offset >= m->offset && !readers_process(m->all, m->part, &record, 0)) {
                add_report(m, &reports, record);
            }
        }
        m->offset = record_batch_offset_next(&it.batch);
    }
    if (reports.count > 0) {
        report(m, &reports);
    } else if (r->size > 0) {
        commit(m);
    } else {
        m->positions[m->turn] = m->offset;
    }
}

static void fetch(struct member *m, int64_t offset)
{
    Cairn__Native__FetchRequest request = CAIRN__NATIVE__FETCH_REQUEST__INIT;
    Cairn__Native__FetchPartition p = CAIRN__NATIVE__FETCH_PARTITION__INIT;

    m->offset = offset;
    m->positions[m->turn] = -1; /* until this turn has succeeded */
    p.topic_id = id_of(m->part);
    p.partition = m->part->partition;
    p.offset = m->offset;
    request.partitions = &(Cairn__Native__FetchPartition *){&p};
    request.n_partitions = 1;
    ask(m, m->part, &request, (struct iovec){0}, fetch_done);
}

static void get_offset_done(struct member *m, const void *response, const struct frame *frame)
{
    const Cairn__Native__FetchedOffset *r = ((const Cairn__Native__FetchOffsetsResponse *)response)->offsets[0];

    if (r->error != 0) {
        return;
    }
    if (m->turn == READERS_RETRY && r->offset <= removed_log_start(m->all->oracle, m->part->group)) {
        skip_deleted(m, r->offset); /* here the coordinator itself raises the offset to the log start */
    } else {
        fetch(m, MAX(r->offset, oracle_first_offset(m->all->oracle)));
    }
}

static void get_offset(struct member *m)
{
    Cairn__Native__FetchOffsetsRequest request = CAIRN__NATIVE__FETCH_OFFSETS_REQUEST__INIT;
    Cairn__Native__GroupPartition p = CAIRN__NATIVE__GROUP_PARTITION__INIT;

    p.topic_id = id_of(m->part);
    p.partition = m->part->partition;
    request.group = TEXT(READERS_GROUP);
    request.partitions = &(Cairn__Native__GroupPartition *){&p};
    request.n_partitions = 1;
    ask(m, NULL, &request, (struct iovec){0}, get_offset_done);
}

/* ---- a share consumer's turn: fetch, acknowledge ---- */

static void share_fetch(struct member *m, Cairn__Native__QueueAck **acks, size_t n_acks, member_step next)
{
    Cairn__Native__QueueFetchRequest request = CAIRN__NATIVE__QUEUE_FETCH_REQUEST__INIT;
    Cairn__Native__QueuePartition p = CAIRN__NATIVE__QUEUE_PARTITION__INIT;

    p.topic_id = id_of(m->part);
    p.partition = m->part->partition;
    p.acks = acks;
    p.n_acks = n_acks;
    request.group = TEXT(READERS_GROUP);
    request.member = m->id;
    request.partitions = &(Cairn__Native__QueuePartition *){&p};
    request.n_partitions = 1;
    request.max_records = n_acks == 0 ? RECORDS_MAX : 0;
    request.max_wait_ms = TICK_MS;
    ask(m, m->part, &request, (struct iovec){0}, next);
}

static void share_fetch_done(struct member *m, const void *response, const struct frame *frame)
{
    const Cairn__Native__QueueFetchResponse *all = response;
    Cairn__Native__QueueAck acks[RECORDS_MAX];
    Cairn__Native__QueueAck *pointers[RECORDS_MAX];
    struct record_iter it;
    struct record record;
    size_t n = 0;

    if (all->n_partitions == 0 || all->partitions[0]->n_attempts == 0) {
        return;
    }
    const Cairn__Native__QueuePartitionResult *r = all->partitions[0];
    readers_position_stored(m->all, m->part);
    for (size_t at = 0; at < r->records.len; at += it.batch.size) {
        int rv = record_iter_init(&it, r->records.data + at, r->records.len - at, &m->scratch);
        assert(rv == 0);
        for (; record_iter_next(&it, &record); n++) {
            assert(n < MIN(r->n_attempts, RECORDS_MAX));
            pointers[n] = &acks[n];
            cairn__native__queue_ack__init(&acks[n]);
            acks[n].offset = record.offset;
            acks[n].type = readers_process(m->all, m->part, &record, r->attempts[n]) ? ACK_ACCEPT : ACK_RELEASE;
        }
    }
    if (!forgets_work(m)) {
        share_fetch(m, pointers, n, NULL);
    }
}

/* ---- the client ---- */

static void tick(void *data)
{
    struct member *m = data;

    if (m->response != NULL) {
        return;
    }
    if (m->epoch == 0 || sim_world_now(m->fleet->world) >= m->heartbeat_ns) {
        heartbeat(m);
        return;
    }
    for (unsigned i = 0; i < m->all->n_parts && m->response == NULL; i++) {
        m->turn = (m->turn + 1) % m->all->n_parts;
        m->part = &m->all->parts[m->turn];
        if (!m->owns[m->turn]) {
            continue;
        }
        if (m->all->is_share_group) {
            share_fetch(m, NULL, 0, share_fetch_done);
        } else if (m->positions[m->turn] >= 0) {
            fetch(m, m->positions[m->turn]);
        } else {
            get_offset(m);
        }
    }
}

static void *start(struct env *env, struct workload *w)
{
    struct member *m = malloc(sizeof *m);

    assert(m != NULL);
    *m = (struct member){.fleet = fleet_of(w), .all = fleet_of(w)->readers, .net = client_net_new(env, w)};
    codec_scratch_init(&m->scratch, 0);
    restart(m);
    client_tick_start(&m->tick, env, client_pace_ms(w, TICK_MS), tick, m);
    return m;
}

static void abandon(void *client)
{
    struct member *m = client;

    client_net_abandon(m->net);
    codec_scratch_close(&m->scratch);
    free(m);
}

const struct client_kind client_reader = {.name = "reader", .start = start, .abandon = abandon};
