/* ShareFetch and ShareAcknowledge (KIP-932). The second is the first without records. Their topics in requests, their
 * leaders and their nodes are structs with the same fields. */
#include <assert.h>

#include "node/kafka/kafka_group.h"
#include "node/service/queue/service_queue.h"
#include "proto/kafka/messages/share_acknowledge.h"
#include "proto/kafka/messages/share_fetch.h"

#define MODE_BATCH_OPTIMIZED 0
#define MODE_RECORD_LIMIT 1
#define ACKS_MAX 200000u /* in a request */

static_assert(sizeof(struct kafka_share_fetch_request_partition) ==
                      sizeof(struct kafka_share_acknowledge_request_partition) &&
                  sizeof(struct kafka_share_fetch_response_node) ==
                      sizeof(struct kafka_share_acknowledge_response_node),
              "one is read as the other");

struct state {
    struct service_share share;
    struct kafka_request *request;
    size_t n_acks;
    int32_t batch_size; /* records in a range of acquired ones; below 1: any number */
};

/* ---- the answer -------------------------------------------------------------------------------------------------- */

static int16_t code_of(struct kafka_request *r, const struct share_part *part, int error)
{
    if (error == ERR_UNKNOWN_TOPIC && metadata_fsm_topic(service_metadata(r->service), &part->topic_id) == NULL) {
        return KAFKA_ERROR_UNKNOWN_TOPIC_ID;
    }
    return kafka_error_from_err(error, KAFKA_PARTITION);
}

static void name_leader(struct kafka_request *r, const struct partition_where *where,
                        struct kafka_share_fetch_response *response, struct kafka_share_fetch_response_leader *out)
{
    struct kafka_share_fetch_response_node *node = response->node_endpoints;

    *out = (struct kafka_share_fetch_response_leader){(int32_t)where->leader_node, (int32_t)where->leader_epoch};
    for (; node < response->node_endpoints + response->node_endpoints_count; node++) {
        if (node->node_id == out->leader_id) {
            return;
        }
    }
    kafka_share_fetch_response_node_init(node);
    node->node_id = out->leader_id;
    node->rack = kafka_rack(r, where->leader_node);
    response->node_endpoints_count += kafka_endpoint(r, where->leader_node, &node->host, &node->port);
}

static bool fill_part(struct kafka_request *r, const struct share_part *part, int32_t batch_size,
                      struct kafka_share_fetch_response *response, struct kafka_share_fetch_response_partition *out)
{
    const struct queue_op *op = &part->op;
    struct kafka_share_fetch_response_acquired *range = NULL;

    kafka_share_fetch_response_partition_init(out);
    out->partition_index = (int32_t)op->partition;
    out->error_code = code_of(r, part, op->error);
    out->error_message = kafka_string(op->error != 0 ? err_text(op->error) : NULL);
    out->acknowledge_error_code = code_of(r, part, part->ack_error);
    out->acknowledge_error_message = kafka_string(part->ack_error != 0 ? err_text(part->ack_error) : NULL);
    out->current_leader = (struct kafka_share_fetch_response_leader){-1, -1};
    if ((op->error == ERR_NOT_LEADER || part->ack_error == ERR_NOT_LEADER) &&
        kafka_node_usable(r, op->where.leader_node)) {
        name_leader(r, &op->where, response, &out->current_leader);
    }
    out->records = (struct kafka_bytes){op->size > 0 ? op->bytes : (const uint8_t *)"", (int32_t)op->size};
    out->acquired_records = kafka_alloc(r, op->n_taken, sizeof *range);
    for (uint32_t i = 0; out->acquired_records != NULL && i < op->n_taken; i++) {
        const struct queue_taken *t = &op->taken[i];
        if (range == NULL || range->last_offset + 1 != t->offset || range->delivery_count != (int16_t)t->attempt ||
            t->offset - range->first_offset == batch_size) {
            range = &out->acquired_records[out->acquired_records_count++];
            range->first_offset = t->offset;
            range->delivery_count = (int16_t)t->attempt;
        }
        range->last_offset = t->offset;
    }
    return out->acquired_records != NULL;
}

static bool fill(const struct state *s, struct kafka_share_fetch_response *out)
{
    struct kafka_request *r = s->request;
    const struct service_share *share = &s->share;
    struct kafka_share_fetch_response_partition *partitions = kafka_alloc(r, share->n_parts, sizeof *partitions);
    struct kafka_share_fetch_response_topic *topic = NULL;
    bool ok;

    kafka_share_fetch_response_init(out);
    out->acquisition_lock_timeout_ms = (int32_t)share->lock_ms;
    out->responses = kafka_alloc(r, share->n_parts, sizeof *topic);
    out->node_endpoints = kafka_alloc(r, metadata_fsm_nodes(service_metadata(r->service)), sizeof *out->node_endpoints);
    ok = partitions != NULL && out->responses != NULL && out->node_endpoints != NULL;
    for (const struct share_part *part = share->parts; ok && part < share->parts + share->n_parts; part++) {
        if (!part->named && !share_part_has_news(part)) {
            continue;
        }
        if (topic == NULL || !uuid_equal(&topic->topic_id, &part->topic_id)) {
            topic = &out->responses[out->responses_count++];
            *topic = (struct kafka_share_fetch_response_topic){part->topic_id, partitions, 0};
        }
        topic->partitions_count++;
        ok = fill_part(r, part, s->batch_size, out, partitions++);
    }
    return ok;
}

static bool shorten(struct kafka_request *r, const struct kafka_share_fetch_response *from,
                    struct kafka_share_acknowledge_response *to)
{
    kafka_share_acknowledge_response_init(to);
    to->acquisition_lock_timeout_ms = from->acquisition_lock_timeout_ms;
    to->node_endpoints = (void *)from->node_endpoints;
    to->node_endpoints_count = from->node_endpoints_count;
    to->responses = kafka_alloc(r, (size_t)from->responses_count, sizeof *to->responses);
    for (; to->responses != NULL && to->responses_count < from->responses_count; to->responses_count++) {
        const struct kafka_share_fetch_response_topic *t = &from->responses[to->responses_count];
        struct kafka_share_acknowledge_response_partition *out =
            kafka_alloc(r, (size_t)t->partitions_count, sizeof *out);
        if (out == NULL) {
            return false;
        }
        to->responses[to->responses_count] =
            (struct kafka_share_acknowledge_response_topic){t->topic_id, out, t->partitions_count};
        for (int32_t k = 0; k < t->partitions_count; k++) {
            const struct kafka_share_fetch_response_partition *p = &t->partitions[k];
            out[k].partition_index = p->partition_index;
            out[k].error_code = p->acknowledge_error_code;
            out[k].error_message = p->acknowledge_error_message;
            out[k].current_leader.leader_id = p->current_leader.leader_id;
            out[k].current_leader.leader_epoch = p->current_leader.leader_epoch;
        }
    }
    return to->responses != NULL;
}

static void done(struct service_share *share)
{
    const struct state *s = container_of(share, struct state, share);
    struct kafka_request *r = s->request;
    struct kafka_share_acknowledge_response acknowledged;
    struct kafka_share_fetch_response fetched;

    if (share->error != 0) {
        kafka_refuse(r, kafka_error_from_err(share->error, KAFKA_PARTITION), err_text(share->error));
    } else if (!fill(s, &fetched) || (!share->fetches && !shorten(r, &fetched, &acknowledged))) {
        kafka_drop(r);
    } else {
        kafka_answer(r, share->fetches ? (const void *)&fetched : &acknowledged);
    }
}

/* ---- the request ------------------------------------------------------------------------------------------------- */

/* A batch has one type, or one for each offset. Any other gets a type that the partition refuses. */
static bool read_acks(struct state *s, const struct kafka_share_fetch_request_partition *p, struct share_wish *wish)
{
    struct queue_ack *acks;
    size_t n = 0;

    for (int32_t i = 0; i < p->acknowledgement_batches_count; i++) {
        n += (size_t)p->acknowledgement_batches[i].acknowledge_types_count + 1;
    }
    s->n_acks += n;
    wish->acks = acks = s->n_acks > ACKS_MAX ? NULL : kafka_alloc(s->request, n, sizeof *acks);
    for (int32_t i = 0; acks != NULL && i < p->acknowledgement_batches_count; i++) {
        const struct kafka_share_fetch_request_batch *b = &p->acknowledgement_batches[i];
        int32_t count = b->acknowledge_types_count;
        if (b->first_offset < 0 || b->last_offset < b->first_offset || b->last_offset - b->first_offset != count - 1) {
            acks[wish->n_acks++] =
                (struct queue_ack){.first = b->first_offset,
                                   .last = b->last_offset,
                                   .type = count == 1 ? (uint8_t)b->acknowledge_types[0] : UINT32_MAX};
            continue;
        }
        for (int32_t k = 0; k < count; k++) {
            acks[wish->n_acks++] = (struct queue_ack){
                .first = b->first_offset + k, .last = b->first_offset + k, .type = (uint8_t)b->acknowledge_types[k]};
        }
    }
    return acks != NULL;
}

static bool read_wishes(struct state *s, const struct kafka_share_fetch_request *m)
{
    struct share_wish *wish;
    size_t n = 0;
    bool ok;

    for (int32_t i = 0; i < m->topics_count; i++) {
        n += (size_t)m->topics[i].partitions_count;
    }
    for (int32_t i = 0; i < m->forgotten_topics_data_count; i++) {
        n += (size_t)m->forgotten_topics_data[i].partitions_count;
    }
    s->share.wishes = wish = n > SERVICE_PARTS_MAX ? NULL : kafka_alloc(s->request, n, sizeof *wish);
    s->share.n_wishes = (uint32_t)n;
    ok = wish != NULL;
    for (int32_t i = 0; i < m->topics_count; i++) {
        const struct kafka_share_fetch_request_topic *t = &m->topics[i];
        for (int32_t k = 0; ok && k < t->partitions_count; k++) {
            *wish =
                (struct share_wish){.topic_id = t->topic_id, .partition = (uint32_t)t->partitions[k].partition_index};
            ok = read_acks(s, &t->partitions[k], wish++);
        }
    }
    for (int32_t i = 0; i < m->forgotten_topics_data_count; i++) {
        const struct kafka_share_fetch_request_forgotten_topic *t = &m->forgotten_topics_data[i];
        for (int32_t k = 0; ok && k < t->partitions_count; k++) {
            *wish++ =
                (struct share_wish){.topic_id = t->topic_id, .partition = (uint32_t)t->partitions[k], .forget = true};
        }
    }
    return ok;
}

static int begin(struct kafka_request *r, const struct kafka_share_fetch_request *m, bool fetches)
{
    struct state *s = kafka_alloc(r, 1, sizeof *s);
    bool opens = m->share_session_epoch == SHARE_EPOCH_OPEN;
    bool ok = true;

    if (s == NULL) {
        return ERR_NOMEM;
    }
    r->session->must_stay = true;
    s->request = r;
    s->batch_size = m->batch_size;
    s->share = (struct service_share){
        .client = &r->session->shares,
        .epoch = m->share_session_epoch,
        .fetches = fetches,
        .max_records = m->max_records > 0 && m->max_bytes > 0 ? (uint32_t)m->max_records : 0,
        .min_bytes = m->min_bytes > 0 ? (uint32_t)m->min_bytes : 0,
        .max_wait_ms = m->max_wait_ms > 0 ? (uint32_t)m->max_wait_ms : 0,
        .whole_batches = m->share_acquire_mode != MODE_RECORD_LIMIT,
        .done = done,
    };
    s->share.group = kafka_group_text(r, m->group_id, &ok);
    s->share.member = kafka_group_text(r, m->member_id, &ok);
    r->ctx.bytes_max = (uint32_t)m->max_bytes;
    if (!ok) {
        return ERR_NOMEM;
    }
    if (!read_wishes(s, m)) {
        kafka_refuse(r, KAFKA_ERROR_INVALID_REQUEST, "a request has up to 2048 partitions and 200000 acknowledgements");
    } else if (opens && !fetches) {
        kafka_refuse(r, KAFKA_ERROR_INVALID_SHARE_SESSION_EPOCH, "only a fetch opens a session");
    } else if (opens && s->n_acks > 0) {
        kafka_refuse(r, KAFKA_ERROR_INVALID_REQUEST, "the first request of a session has no acknowledgements");
    } else if (m->is_renew_ack && (m->max_bytes | m->min_bytes | m->max_records | m->max_wait_ms) != 0) {
        kafka_refuse(r, KAFKA_ERROR_INVALID_REQUEST, "a fetch that renews locks asks for 0 bytes, 0 records and 0 ms");
    } else if (m->share_acquire_mode != MODE_BATCH_OPTIMIZED && m->share_acquire_mode != MODE_RECORD_LIMIT) {
        kafka_refuse(r, KAFKA_ERROR_INVALID_REQUEST, "the acquire mode is 0 (batch_optimized) or 1 (record_limit)");
    } else {
        service_share(r->service, &r->ctx, &s->share);
    }
    return 0;
}

int kafka_share_fetch(struct kafka_request *r)
{
    struct kafka_share_fetch_request m;
    int rv = kafka_share_fetch_request_decode(&r->message, r->version, &r->arena, &m);
    return rv != 0 ? rv : begin(r, &m, true);
}

int kafka_share_acknowledge(struct kafka_request *r)
{
    struct kafka_share_acknowledge_request m;
    struct kafka_share_fetch_request fetch = {0};
    int rv = kafka_share_acknowledge_request_decode(&r->message, r->version, &r->arena, &m);

    if (rv != 0) {
        return rv;
    }
    fetch.group_id = m.group_id;
    fetch.member_id = m.member_id;
    fetch.share_session_epoch = m.share_session_epoch;
    fetch.topics = (void *)m.topics;
    fetch.topics_count = m.topics_count;
    return begin(r, &fetch, false);
}
