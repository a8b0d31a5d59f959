/* Fetch, with or without a session (KIP-227), from leaders or followers (KIP-392). Records are sent from where they are
 * in memory, batch by batch, as their producers sent them. */
#include <stdlib.h>
#include <string.h>

#include "node/kafka/kafka_parts.h"
#include "node/kafka/kafka_workarounds.h"
#include "node/service/fetch/fetch_session.h"
#include "node/service/service_producer.h"
#include "node/service/service_read_replica.h"
#include "proto/base/mutant.h"
#include "proto/kafka/messages/fetch.h"
#include "proto/record/record_batch.h"

#define DEBUGGING_REPLICA_ID (-2) /* kafka-replica-verification reads every replica with it */
#define IDS_VERSION_MIN 13     /* from this version on, topics are named by id */
#define QUICK_FAILURES_MAX 8   /* fetches in a row that fail without a delay */
#define READ_UNCOMMITTED 0     /* isolation levels */
#define READ_COMMITTED 1

/* ---- the answer -------------------------------------------------------------------------------------------------- */

static bool add_endpoint(struct kafka_request *r, struct kafka_fetch_response *response, uint32_t node)
{
    struct kafka_fetch_response_node *out;
    for (int32_t i = 0; i < response->node_endpoints_count; i++) {
        if (response->node_endpoints[i].node_id == (int32_t)node) {
            return true;
        }
    }
    if (response->node_endpoints == NULL) {
        response->node_endpoints =
            kafka_alloc(r, metadata_fsm_nodes(service_metadata(r->service)), sizeof *response->node_endpoints);
    }
    if (response->node_endpoints == NULL) {
        return false;
    }
    out = &response->node_endpoints[response->node_endpoints_count];
    kafka_fetch_response_node_init(out);
    out->node_id = (int32_t)node;
    out->rack = kafka_rack(r, node);
    response->node_endpoints_count += kafka_endpoint(r, node, &out->host, &out->port);
    return true;
}

static bool fill_failure(struct kafka_request *r, struct kafka_fetch_response *response,
                         const struct partition_where *where, struct kafka_fetch_response_partition *out)
{
    out->high_watermark = -1;
    if ((out->error_code == KAFKA_ERROR_NOT_LEADER_OR_FOLLOWER || out->error_code == KAFKA_ERROR_FENCED_LEADER_EPOCH) &&
        kafka_node_usable(r, where->leader_node)) {
        out->current_leader.leader_id = (int32_t)where->leader_node;
        out->current_leader.leader_epoch = (int32_t)where->leader_epoch;
        return add_endpoint(r, response, where->leader_node);
    }
    return true;
}

/* After an error from a follower, franz-go stays there until the leader epoch changes, unless the response names
 * another replica. A client with the current epoch knows the leader, so it has come here to read from a follower. If
 * this node is cut off, any replica in another rack will do, and does not send the client back. -1: name none. */
static int32_t way_back(struct kafka_request *r, const struct service_fetch *f, const struct fetch_cursor *c)
{
    uint32_t node = c->where.leader_node;

    if (f->rack[0] == '\0' || c->leader_epoch < 0 || (c->error != ERR_NOT_LEADER && c->error != ERR_LEADER_NOT_READY) ||
        node == service_self(r->service) || kafka_needs(r, WORKAROUND_NO_REDIRECT_AFTER_ERROR)) {
        return -1;
    }
    if (kafka_node_usable(r, node)) {
        return (uint64_t)c->leader_epoch >= c->where.leader_epoch ? (int32_t)node : -1;
    }
    node = read_replica_is_local(r->service, f->rack) ? read_replica_elsewhere(r->service, f->rack, c->group) : 0;
    return node == 0 ? -1 : (int32_t)node;
}

static bool fill_aborted(struct kafka_request *r, const struct partition_fetch *op,
                         struct kafka_fetch_response_partition *out)
{
    if (op->n_aborted == 0) {
        return true;
    }
    out->aborted_transactions = kafka_alloc(r, op->n_aborted, sizeof *out->aborted_transactions);
    for (uint32_t i = 0; out->aborted_transactions != NULL && i < op->n_aborted; i++) {
        assert(!partition_fetch_skips_marker(op, &op->aborted[i])); /* the client would drop committed records */
        out->aborted_transactions[i].producer_id = op->aborted[i].producer_id;
        out->aborted_transactions[i].first_offset = op->aborted[i].first_offset;
        out->aborted_transactions_count++;
    }
    return out->aborted_transactions != NULL;
}

/* ---- empty batches: repeats and compaction leave them, and older clients crash or stall on them ------------------ */

static bool is_empty(const struct entry *batch)
{
    return batch->length == RECORD_BATCH_HEADER_SIZE;
}

/* A control batch that takes the client to the end of @op. NULL: out of memory. */
static struct entry *stand_in(const struct kafka_request *r, const struct partition_fetch *op)
{
    int64_t end = op->position - op->offset < INT32_MAX ? op->position : op->offset + INT32_MAX - 1;

    /* kafkajs goes by the record's offset. All clients skip a record before the offset that they asked for. */
    return partition_placeholder(kafka_needs(r, WORKAROUND_HIDE_CONTROL_RECORD) ? op->offset - 1 : end - 1, end);
}

/* The run grows if this fetch began at its end. One is enough, because rskafka has a connection for each partition. */
static void note_empty_run(struct kafka_empty_run *run, const struct service_fetch_part *part)
{
    const struct partition_fetch *op = part->cursor.read;

    if (!uuid_equal(&run->topic_id, &part->topic_id) || run->partition != part->partition || run->end != op->offset) {
        *run = (struct kafka_empty_run){part->topic_id, part->partition, op->offset, 0};
    }
    run->end = op->position;
}

static int64_t skip_empty_run(struct kafka_request *r, struct kafka_string topic, uint32_t partition, int64_t offset)
{
    const struct kafka_empty_run *run = &r->session->empty_run;

    if (offset < run->begin || offset >= run->end || partition != run->partition) {
        return offset;
    }
    const struct metadata_topic *t = kafka_find_readable_topic(r, topic);
    return t != NULL && uuid_equal(&t->id, &run->topic_id) ? run->end : offset;
}

/* Beside records, they are left out. Otherwise the client must still learn where it goes on. False: out of memory. */
static bool hide_empty_batches(const struct kafka_request *r, const struct service_fetch_part *part)
{
    struct partition_fetch *op = part->cursor.read;
    uint32_t all = op->n;
    struct entry *entry;

    op->n = 0;
    for (uint32_t i = 0; i < all; i++) {
        if (is_empty(op->entries[i])) {
            op->bytes -= op->entries[i]->length;
            entry_release(op->entries[i]);
        } else {
            op->entries[op->n++] = op->entries[i];
        }
    }
    if (op->n > 0 || all == 0) {
        return true;
    }
    if (kafka_needs(r, WORKAROUND_SKIP_EMPTY_BATCHES)) {
        note_empty_run(&r->session->empty_run, part);
        return true;
    }
    entry = stand_in(r, op);
    while (entry != NULL && op->n < (kafka_needs(r, WORKAROUND_HIDE_CONTROL_RECORD) ? all : 1)) {
        op->entries[op->n++] = entry_acquire(entry);
        op->bytes += entry->length;
    }
    entry_release(entry);
    return op->n > 0;
}

/* ---- compacted transactions -------------------------------------------------------------------------------------- */

/* I14: compaction leaves only committed records, and later removes their markers. A mirror would take such records for
 * an open transaction, so it gets them as non-transactional. This begins delete.retention.ms before the markers go, so
 * a mirror that has copied part of a transaction has that long to reach its marker. False: out of memory. */
static bool clear_compacted_transactions(const struct kafka_request *r, struct partition_fetch *op)
{
    for (uint32_t i = 0; i < op->n && !MUTANT(MIRROR_AWAITS_EXPIRED_MARKER); i++) {
        struct entry *stored = op->entries[i];
        struct record_batch_header h;

        if (record_batch_peek(stored->data, stored->length, &h) != 0 || h.base_offset >= op->compacted) {
            break;
        }
        /* A corrupt batch must not get a valid checksum. */
        if (!record_batch_is_transactional(&h) || record_batch_is_control(&h) ||
            !record_batch_intact(stored->data, stored->length)) {
            continue;
        }
        struct entry *copy = entry_clone(stored, r->session->pool);
        if (copy == NULL) {
            return false;
        }
        record_batch_clear_transactional(copy->buf->data, copy->length);
        op->entries[i] = copy;
        entry_release(stored);
    }
    return true;
}

/* ---- a partition's answer ---------------------------------------------------------------------------------------- */

static int16_t error_of(const struct kafka_request *r, const struct service_fetch_part *part)
{
    const struct fetch_cursor *c = &part->cursor;
    int16_t code =
        c->error == 0 || c->error == ERR_NOT_LEADER ? kafka_check_epoch(c->leader_epoch, c->where.leader_epoch) : 0;

    /* If the client knows a newer leader than this node does, and this node does not lead, "not the leader" helps it
     * more. */
    if (c->error == 0 || code == KAFKA_ERROR_FENCED_LEADER_EPOCH) {
        return code;
    }
    if (c->error == ERR_UNKNOWN_TOPIC && part->topic_unknown && r->version >= IDS_VERSION_MIN) {
        return KAFKA_ERROR_UNKNOWN_TOPIC_ID;
    }
    return kafka_error_from_err(kafka_partition_error(r, &part->topic_id, part->partition, c->error), KAFKA_PARTITION);
}

static bool fill_part(struct kafka_request *r, struct kafka_fetch_response *response, const struct service_fetch *f,
                      struct service_fetch_part *part, struct kafka_fetch_response_partition *out)
{
    struct fetch_cursor *c = &part->cursor;

    out->partition_index = (int32_t)part->partition;
    out->error_code = error_of(r, part);
    if (out->error_code != 0) {
        fetch_cursor_release(c);
        out->preferred_read_replica = way_back(r, f, c);
        return fill_failure(r, response, &c->where, out);
    }
    if (r->ctx.producer != NULL) {
        topic_filter_add(&r->ctx.producer->fetched, &part->topic_id);
    }
    out->high_watermark = c->where.high_watermark;
    out->last_stable_offset = c->where.last_stable;
    out->log_start_offset = c->where.log_start;
    out->preferred_read_replica = c->read_node == 0 ? -1 : (int32_t)c->read_node;
    if (c->read == NULL) {
        return true;
    }
    if (kafka_needs(r, WORKAROUND_HIDE_EMPTY_BATCHES) && !hide_empty_batches(r, part)) {
        return false;
    }
    if (kafka_needs(r, WORKAROUND_CLEAR_COMPACTED_TRANSACTIONS) && !clear_compacted_transactions(r, c->read)) {
        return false;
    }
    out->records = kafka_records_of(c->read);
    return fill_aborted(r, c->read, out);
}

static bool begins_topic(const struct service_fetch *f, uint32_t i)
{
    return i == 0 || !service_fetch_same_topic(&f->parts[i], &f->parts[i - 1]);
}

/* As in Kafka, neighbouring partitions of a topic share an element of the response. */
static bool fill_response(struct kafka_request *r, struct kafka_fetch_response *response, struct service_fetch *f)
{
    struct kafka_fetch_response_partition *partitions = kafka_alloc(r, f->n, sizeof *partitions);
    struct kafka_fetch_response_partition empty;
    size_t topics = 0;

    for (uint32_t i = 0; i < f->n; i++) {
        topics += begins_topic(f, i);
    }
    response->responses = kafka_alloc(r, topics, sizeof *response->responses);
    if (partitions == NULL || response->responses == NULL) {
        return false;
    }
    kafka_fetch_response_partition_init(&empty);
    empty.records = (struct kafka_bytes){(const uint8_t *)"", 0};
    for (uint32_t i = 0; i < f->n; i++) {
        struct service_fetch_part *part = &f->parts[i];
        if (begins_topic(f, i)) {
            response->responses[response->responses_count++] = (struct kafka_fetch_response_topic){
                .topic = {part->topic == NULL ? "" : part->topic, (int32_t)part->topic_size},
                .topic_id = part->topic_id,
                .partitions = &partitions[i]};
        }
        response->responses[response->responses_count - 1].partitions_count++;
        partitions[i] = empty;
        if (part->cursor.group != 0) {
            partitions[i].aborted_transactions_count = f->stable ? 0 : -1; /* null: not requested */
        }
        if (!fill_part(r, response, f, part, &partitions[i])) {
            return false;
        }
    }
    return true;
}

static bool has_only_failed(const struct kafka_request *r, const struct service_fetch *f)
{
    bool failed = false;

    for (uint32_t i = 0; i < f->n; i++) {
        if (fetch_cursor_bytes(&f->parts[i].cursor) > 0) {
            return false;
        }
        failed = failed || error_of(r, &f->parts[i]) != 0;
    }
    return failed;
}

static void fetched(struct service_fetch *f)
{
    struct kafka_request *r = f->data;
    struct kafka_fetch_response response;

    list_remove(&f->link);
    r->session->failed_fetches = has_only_failed(r, f) ? r->session->failed_fetches + 1 : 0;
    if (r->session->out_bytes + r->session->waiting_bytes >
        (buf_pool_is_short(r->session->pool) ? KAFKA_OUT_SHORT_BYTES : KAFKA_OUT_MAX_BYTES)) {
        /* The client sent many fetches at once and does not read the answers. Answer without records; it can ask
         * again. */
        service_fetch_drop_records(f);
    }
    kafka_fetch_response_init(&response);
    response.session_id = (int32_t)f->session_id;
    r->session->fetch_session_id = f->session_id;
    if (!fill_response(r, &response, f)) {
        service_fetch_free(f);
        kafka_drop(r);
        return;
    }
    kafka_answer_fetch(r, &response, f);
}

/* ---- the request ------------------------------------------------------------------------------------------------- */

static void name_part(const struct kafka_request *r, struct service_fetch_part *part, struct kafka_string topic,
                      const struct uuid *topic_id, int32_t partition)
{
    if (r->version >= IDS_VERSION_MIN) {
        part->topic_id = *topic_id;
    } else {
        part->topic = topic.length > 0 ? topic.data : "";
        part->topic_size = topic.length > 0 ? (uint32_t)topic.length : 0;
    }
    part->partition = (uint32_t)partition;
}

static void fill_parts(struct kafka_request *r, const struct kafka_fetch_request *m, struct service_fetch *f)
{
    uint32_t n = 0;

    for (int32_t i = 0; i < m->topics_count; i++) {
        const struct kafka_fetch_request_topic *topic = &m->topics[i];
        for (int32_t k = 0; k < topic->partitions_count; k++) {
            const struct kafka_fetch_request_partition *in = &topic->partitions[k];
            struct service_fetch_part *part = &f->parts[n++];
            name_part(r, part, topic->topic, &topic->topic_id, in->partition);
            part->cursor.offset = skip_empty_run(r, topic->topic, part->partition, in->fetch_offset);
            part->cursor.leader_epoch = in->current_leader_epoch;
            part->cursor.max_bytes = in->partition_max_bytes > 0 ? (uint32_t)in->partition_max_bytes : 1;
        }
    }
}

static void set_limits(struct kafka_request *r, const struct kafka_fetch_request *m, struct service_fetch *f)
{
    f->stable = m->isolation_level == READ_COMMITTED;
    f->refusal = f->stable || m->isolation_level == READ_UNCOMMITTED ? 0 : ERR_INVALID;
    f->max_wait_ms = m->max_wait_ms > 0 && m->min_bytes > 0 ? (uint32_t)m->max_wait_ms : 0;
    f->min_bytes = m->min_bytes > 0 ? (uint32_t)m->min_bytes : 0;
    if (kafka_needs(r, WORKAROUND_READ_PAST_EMPTY_BATCH) && f->min_bytes <= RECORD_BATCH_HEADER_SIZE) {
        f->min_bytes = RECORD_BATCH_HEADER_SIZE + 1;
    }
    f->repeats_errors = r->session->failed_fetches >= QUICK_FAILURES_MAX;
    f->any_replica = m->replica_id == DEBUGGING_REPLICA_ID || m->replica_state.replica_id == DEBUGGING_REPLICA_ID;
    service_fetch_set_rack(f, m->rack_id.data, m->rack_id.length > 0 ? (size_t)m->rack_id.length : 0);
    r->ctx.bytes_max = m->max_bytes > 0 ? (uint32_t)m->max_bytes : 1;
}

/* Errors: ERR_TOO_BIG, ERR_NOMEM. */
static int list_forgotten(struct kafka_request *r, const struct kafka_fetch_request *m,
                          struct fetch_session_request *session)
{
    struct service_fetch_part *parts;
    uint64_t n = 0;

    for (int32_t i = 0; i < m->forgotten_topics_data_count; i++) {
        n += (uint64_t)m->forgotten_topics_data[i].partitions_count;
    }
    if (n == 0 || n > KAFKA_PARTS_MAX) {
        return n == 0 ? 0 : ERR_TOO_BIG;
    }
    parts = kafka_alloc(r, n, sizeof *parts);
    if (parts == NULL) {
        return ERR_NOMEM;
    }
    session->forgotten = parts;
    for (int32_t i = 0; i < m->forgotten_topics_data_count; i++) {
        const struct kafka_fetch_request_forgotten_topic *topic = &m->forgotten_topics_data[i];
        for (int32_t k = 0; k < topic->partitions_count; k++) {
            name_part(r, &parts[session->n_forgotten++], topic->topic, &topic->topic_id, topic->partitions[k]);
        }
    }
    return 0;
}

static void refuse_session(struct kafka_request *r, int error)
{
    struct kafka_fetch_response response;

    kafka_fetch_response_init(&response);
    if (error == ERR_SESSION_NOT_FOUND) {
        response.error_code = KAFKA_ERROR_FETCH_SESSION_ID_NOT_FOUND;
    } else if (error == ERR_SESSION_EPOCH) {
        response.error_code = KAFKA_ERROR_INVALID_FETCH_SESSION_EPOCH;
    } else {
        response.error_code = KAFKA_ERROR_FETCH_SESSION_TOPIC_ID_ERROR;
    }
    kafka_answer(r, &response);
}

int kafka_fetch(struct kafka_request *r)
{
    struct fetch_session_request session = {.by_name = r->version < IDS_VERSION_MIN, .parts_max = KAFKA_PARTS_MAX};
    struct kafka_fetch_request m;
    struct service_fetch *f;
    uint64_t n = 0;
    int rv = kafka_fetch_request_decode(&r->message, r->version, &r->arena, &m);

    if (rv != 0) {
        return rv;
    }
    for (int32_t i = 0; i < m.topics_count; i++) {
        n += (uint64_t)m.topics[i].partitions_count;
    }
    rv = n > KAFKA_PARTS_MAX ? ERR_TOO_BIG : list_forgotten(r, &m, &session);
    if (rv != 0) {
        return rv;
    }
    f = service_fetch_new((uint32_t)n);
    if (f == NULL) {
        return ERR_NOMEM;
    }
    fill_parts(r, &m, f);
    set_limits(r, &m, f);
    f->data = r;
    f->done = fetched;
    session.id = (uint32_t)m.session_id;
    session.epoch = m.session_epoch;
    list_push_back(&r->session->fetches, &f->link);
    rv = service_fetch_in_session(r->service, &r->ctx, f, &session);
    if (rv != 0) {
        list_remove(&f->link);
        service_fetch_free(f);
        refuse_session(r, rv);
    }
    return 0;
}
