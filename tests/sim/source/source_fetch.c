/* Fetch on the scripted source, with Kafka's sessions (KIP-227) and its limits of size (KIP-74). */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "proto/kafka/kafka_error.h"
#include "tests/sim/source/source_internal.h"

#define IDS_VERSION 13

static struct source_topic *topic_of(const struct source *s, const struct kafka_fetch_request_topic *in,
                                     int16_t version)
{
    for (size_t i = 0; version >= IDS_VERSION && i < s->n_topics; i++) {
        if (uuid_equal(&s->topics[i]->id, &in->topic_id)) {
            return s->topics[i];
        }
    }
    return version >= IDS_VERSION ? NULL : source_find(s, in->topic);
}

static void update_part(struct source_session *session, struct source_topic *t,
                        const struct kafka_fetch_request_topic *in, const struct kafka_fetch_request_partition *asked,
                        bool may_exist)
{
    struct session_part *part;

    for (size_t i = 0; may_exist && i < session->n_parts; i++) {
        if (session->parts[i].topic == t && session->parts[i].asked.partition == asked->partition) {
            session->parts[i].asked = *asked;
            return;
        }
    }
    session->parts = source_grow(session->parts, session->n_parts, sizeof *session->parts);
    part = &session->parts[session->n_parts++];
    *part = (struct session_part){.topic = t, .topic_id = in->topic_id, .asked = *asked, .told_end = -1};
    snprintf(part->name, sizeof part->name, "%.*s", (int)in->topic.length, in->topic.length > 0 ? in->topic.data : "");
}

int16_t source_fetch_begin(struct source *s, struct source_session *session, const struct source_call *call)
{
    const struct kafka_fetch_request *in = call->request;
    bool full = in->session_epoch <= 0;

    assert(in->forgotten_topics_data_count == 0);
    s->counts.fetches++;
    if (full) {
        session->n_parts = 0;
        session->id = s->without_sessions ? 0 : ++s->sessions;
        session->epoch = 0;
    } else if (in->session_id != session->id) {
        return KAFKA_ERROR_FETCH_SESSION_ID_NOT_FOUND;
    }
    assert(full || in->session_epoch == session->epoch);
    session->epoch++;
    for (int32_t i = 0; i < in->topics_count; i++) {
        for (int32_t k = 0; k < in->topics[i].partitions_count; k++) {
            s->counts.fetch_entries++;
            update_part(session, topic_of(s, &in->topics[i], call->version), &in->topics[i],
                        &in->topics[i].partitions[k], !full);
        }
    }
    return 0;
}

/* The last batch is cut off at @limit. Only the first partition with records may exceed it, by its first batch. */
static struct kafka_bytes read_records(const struct source_partition *p, int64_t offset, size_t limit, bool is_first,
                                       struct arena *arena)
{
    size_t begin = p->n_batches;
    size_t size = 0;
    uint8_t *bytes;

    while (begin > 0 && p->batches[begin - 1].next > offset) {
        begin--;
    }
    if (begin == p->n_batches || (p->batches[begin].size > limit && !is_first)) {
        return (struct kafka_bytes){(const uint8_t *)"", 0};
    }
    limit = MAX(limit, p->batches[begin].size);
    for (size_t i = begin; i < p->n_batches && size < limit; i++) {
        size = MIN(size + p->batches[i].size, limit);
    }
    bytes = source_alloc(arena, size, 1);
    for (size_t i = begin, at = 0; at < size; at += p->batches[i++].size) {
        memcpy(bytes + at, p->batches[i].bytes, MIN(p->batches[i].size, size - at));
    }
    return (struct kafka_bytes){bytes, (int32_t)size};
}

/* The aborted transactions that end from @offset on. */
static void list_aborted(const struct source_partition *p, int64_t offset, struct arena *arena,
                         struct kafka_fetch_response_partition *out)
{
    out->aborted_transactions = source_alloc(arena, p->n_records, sizeof *out->aborted_transactions);
    out->aborted_transactions_count = 0;
    for (size_t i = 0; i < p->n_records; i++) {
        const struct source_record *marker = &p->records[i];
        int64_t first = -1;
        for (size_t k = i; marker->outcome == SOURCE_MARKER && marker->offset >= offset && k-- > 0;) {
            if (p->records[k].producer == marker->producer && p->records[k].outcome != SOURCE_ABORTED) {
                break;
            }
            first = p->records[k].producer == marker->producer ? p->records[k].offset : first;
        }
        if (first >= 0) {
            out->aborted_transactions[out->aborted_transactions_count++] =
                (struct kafka_fetch_response_aborted_transaction){marker->producer, first};
        }
    }
}

/* True: its read takes longer than the Fetch may wait. */
static bool read_part(const struct source *s, struct session_part *part, const struct source_call *call, size_t used,
                      struct kafka_fetch_response_partition *out)
{
    const struct kafka_fetch_request *in = call->request;
    size_t max_bytes = (size_t)in->max_bytes;
    size_t limit = MIN((size_t)part->asked.partition_max_bytes, max_bytes - MIN(used, max_bytes));
    const struct source_partition *p;

    if (call->version < IDS_VERSION) {
        part->topic = source_find(s, kafka_string(part->name));
    }
    kafka_fetch_response_partition_init(out);
    out->partition_index = part->asked.partition;
    out->error_code =
        source_check_leader(part->topic, part->asked.partition, call->broker, part->asked.current_leader_epoch);
    if (out->error_code != 0) {
        return false;
    }
    p = part->topic->partitions[part->asked.partition];
    out->error_code = p->error;
    if (p->error == 0 && (part->asked.fetch_offset < p->log_start || part->asked.fetch_offset > p->end)) {
        out->error_code = KAFKA_ERROR_OFFSET_OUT_OF_RANGE;
    }
    if (out->error_code == 0) {
        out->high_watermark = p->end;
        out->last_stable_offset = source_last_stable(p);
        out->log_start_offset = p->log_start;
        if (p->withheld ||
            (part->asked.fetch_offset < p->local_start && p->remote_read_ms > (uint32_t)in->max_wait_ms)) {
            out->records = (struct kafka_bytes){(const uint8_t *)"", 0};
            return !p->withheld || part->asked.fetch_offset < p->end;
        }
        limit = s->partition_max_bytes != 0 ? MIN(limit, s->partition_max_bytes) : limit;
        out->records = read_records(p, part->asked.fetch_offset, limit, used == 0, call->arena);
        if (in->isolation_level != 0) {
            assert(part->asked.fetch_offset < out->last_stable_offset);
            list_aborted(p, part->asked.fetch_offset, call->arena, out);
        }
    }
    return false;
}

/* Partitions that got records move to the end of the session, so that the others come first next time. */
static void rotate(struct source_session *session, const struct kafka_fetch_response_partition *all,
                   struct arena *arena)
{
    struct session_part *served = source_alloc(arena, session->n_parts, sizeof *served);
    size_t n_served = 0;
    size_t n = 0;

    for (size_t i = 0; i < session->n_parts; i++) {
        if (all[i].records.length > 0) {
            served[n_served++] = session->parts[i];
        } else {
            session->parts[n++] = session->parts[i];
        }
    }
    for (size_t i = 0; i < n_served; i++) {
        session->parts[n++] = served[i];
    }
}

bool source_fetch_answer(struct source *s, struct source_session *session, struct source_call *call, bool may_wait)
{
    struct kafka_fetch_response *out = call->response;
    struct kafka_fetch_response_partition *all = source_alloc(call->arena, session->n_parts, sizeof *all);
    bool waits = ((const struct kafka_fetch_request *)call->request)->min_bytes > 0;
    bool failed = false;
    size_t used = 0;

    for (size_t i = 0; i < session->n_parts; i++) {
        waits |= read_part(s, &session->parts[i], call, used, &all[i]);
        used += (size_t)MAX(all[i].records.length, 0);
        failed = failed || all[i].error_code != 0;
    }
    if (used == 0 && !failed && waits && may_wait) {
        return false;
    }
    s->counts.fetched_bytes += used;
    out->session_id = session->id;
    out->responses = source_alloc(call->arena, session->n_parts, sizeof *out->responses);
    for (size_t i = 0; i < session->n_parts; i++) {
        struct session_part *part = &session->parts[i];
        if (all[i].error_code != 0 || all[i].records.length > 0 || all[i].high_watermark != part->told_end ||
            all[i].log_start_offset != part->told_start) {
            char *name = memcpy(source_alloc(call->arena, sizeof part->name, 1), part->name, sizeof part->name);
            out->responses[out->responses_count++] = (struct kafka_fetch_response_topic){
                .topic = kafka_string(name), .topic_id = part->topic_id, .partitions = &all[i], .partitions_count = 1};
        }
        part->told_end = all[i].high_watermark;
        part->told_start = all[i].log_start_offset;
    }
    rotate(session, all, call->arena);
    return true;
}
