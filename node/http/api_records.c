/* The routes that produce, trace and delete records. They become native calls. */
#include <stdlib.h>
#include <string.h>

#include "node/fsm/metadata/schedule_routes.h"
#include "node/http/api_internal.h"
#include "node/service/schedule/schedule_delay.h"
#include "node/service/service_rights.h"
#include "node/service/service_view.h"
#include "proto/api/key_sample.h"
#include "proto/base/base64.h"
#include "proto/native/trace.h"
#include "proto/record/record_builder.h"

#define RECORD_MAX_BYTES 500000u /* with its batch and its request, it fits into a call that is passed on */
#define SAMPLE_STEPS_MAX 12      /* about 3 s, in which a partition finds a new leader if it can */

/* ---- produce ---- */

/* Decode @base64, if the client has given it, into @bytes. Afterwards bytes->data is NULL for a null. */
static bool decode(struct api_call *c, const char *name, ProtobufCBinaryData *bytes, const char *base64)
{
    size_t length = strlen(base64);

    if (base64 == protobuf_c_empty_string) {
        return true;
    }
    if (bytes->data != NULL) {
        api_fail(c, ERR_INVALID, "give either \"%s\" or \"%s_base64\", not both", name, name);
        return false;
    }
    bytes->data = malloc(length + 1);
    if (bytes->data == NULL) {
        c->error = ERR_NOMEM;
    } else if (!base64_decode(BASE64_PADDED, base64, length, bytes->data, length, &bytes->len)) {
        api_fail(c, ERR_INVALID, "\"%s_base64\" is not valid base64", name);
    }
    return c->error == 0;
}

static bool decode_record(struct api_call *c, Cairn__Native__NewRecord *m)
{
    bool ok = decode(c, "key", &m->key, m->key_base64) && decode(c, "value", &m->value, m->value_base64);

    for (size_t i = 0; ok && i < m->n_headers; i++) {
        Cairn__Native__NewHeader *h = m->headers[i];

        ok = decode(c, "key", &h->key, h->key_base64) && decode(c, "value", &h->value, h->value_base64);
    }
    if (ok && m->value.data == NULL && !api_is_given(c, "value")) {
        api_fail(c, ERR_INVALID, "\"value\" is missing; use null for a tombstone");
    }
    return c->error == 0;
}

static int32_t length_of(ProtobufCBinaryData bytes)
{
    return bytes.data != NULL ? (int32_t)bytes.len : -1;
}

/* Errors: those of record_builder_append(), ERR_NOMEM; ERR_INVALID_RECORD with c->text. */
static int append_record(struct api_call *c, const struct metadata_topic *t, struct record_builder *builder)
{
    const Cairn__Native__NewRecord *m = c->request;
    int64_t now_ms = service_wall_ms(c->service);
    int32_t n = (int32_t)m->n_headers;
    struct record_header *headers = calloc(m->n_headers + 1, sizeof *headers);
    struct schedule_delay delay = {.topic = t, .text = m->deliver_after, .is_tombstone = m->value.data == NULL};
    int rv = 0;

    if (headers == NULL) {
        return ERR_NOMEM;
    }
    for (size_t i = 0; i < m->n_headers; i++) {
        const Cairn__Native__NewHeader *h = m->headers[i];

        headers[i] = (struct record_header){.key = h->key.data,
                                            .key_length = length_of(h->key),
                                            .value = h->value.data,
                                            .value_length = length_of(h->value)};
    }
    if (m->deliver_after != protobuf_c_empty_string) {
        rv = schedule_delay_apply(&delay, now_ms, headers, &n, c->text);
    }
    if (rv == 0) {
        rv = record_builder_append(builder, m->key.data, length_of(m->key), m->value.data, length_of(m->value), headers,
                                   n, m->timestamp_ms != 0 ? m->timestamp_ms : now_ms);
    }
    free(headers);
    return rv;
}

/* Build a batch of the one record in @memory, which has RECORD_MAX_BYTES. */
static bool build_batch(struct api_call *c, const struct metadata_topic *t, uint8_t *memory, ProtobufCBinaryData *batch)
{
    struct record_builder builder;

    record_builder_init(&builder, memory, RECORD_MAX_BYTES);
    c->error = append_record(c, t, &builder);
    if (c->error == ERR_TOO_BIG) {
        api_fail(c, ERR_TOO_BIG, "the HTTP API accepts records of up to 500 kB; use cairn produce for larger ones");
    } else if (c->error == ERR_INVALID) {
        api_fail(c, ERR_INVALID, "a header has no \"key\", or \"timestamp_ms\" is out of range");
    } else if (c->error == 0) {
        c->error = record_builder_finish(&builder, &RECORD_BATCH_PLAIN, NULL, &batch->data, &batch->len);
    }
    return c->error == 0;
}

static uint32_t choose_partition(const struct api_call *c, const struct metadata_topic *t, uint8_t partitioner)
{
    const Cairn__Native__NewRecord *m = c->request;

    if (api_is_given(c, "partition")) {
        return m->partition;
    }
    if (m->key.data == NULL) {
        return (uint32_t)(env_random(service_env(c->service)) % t->n_partitions);
    }
    return once_partitioner_hash(partitioner, m->key.data, m->key.len) % t->n_partitions;
}

static bool has_partition(struct api_call *c, const struct metadata_topic *t, uint32_t partition)
{
    if (partition >= t->n_partitions) {
        api_fail(c, ERR_INVALID, "topic \"%.100s\" has no partition %u; its last one is %u", t->name, partition,
                 t->n_partitions - 1);
    }
    return c->error == 0;
}

static ProtobufCBinaryData id_of(const struct metadata_topic *t)
{
    return (ProtobufCBinaryData){sizeof t->id, (uint8_t *)(uintptr_t)t->id.bytes};
}

static void produce(struct api_call *c, const struct metadata_topic *t, uint8_t partitioner)
{
    Cairn__Native__ProducePartition part = CAIRN__NATIVE__PRODUCE_PARTITION__INIT;
    Cairn__Native__ProduceRequest m = CAIRN__NATIVE__PRODUCE_REQUEST__INIT;
    Cairn__Native__ProducePartition *parts = &part;
    ProtobufCBinaryData batch;
    uint8_t *memory;

    part.partition = choose_partition(c, t, partitioner);
    memory = malloc(RECORD_MAX_BYTES);
    if (memory == NULL) {
        c->error = ERR_NOMEM;
    } else if (has_partition(c, t, part.partition) && build_batch(c, t, memory, &batch)) {
        part.topic_id = id_of(t);
        part.size = (uint32_t)batch.len;
        m.partitions = &parts;
        m.n_partitions = 1;
        m.timeout_ms = API_CHANGE_TIMEOUT_MS;
        api_ask_with_payload(c, &m, batch);
    }
    free(memory);
}

static void produce_like_sample(struct api_call *c)
{
    const Cairn__Native__NewRecord *m = c->request;
    const struct metadata_topic *t = api_find_topic(c, m->topic);

    if (t == NULL) {
        return;
    }
    unsigned fits = key_sample_fits(c->sample, t->n_partitions);
    if (fits == 0 && key_sample_is_unrelated(c->sample, m->key.data, m->key.len)) {
        fits = KEY_HASHES_ALL;
    }
    if (fits == 0) {
        api_fail(c, ERR_INVALID,
                 "no known hash gives the topic's newest keys their partitions, so this record could be separated from "
                 "the others of its key: choose a partition");
        return;
    }
    produce(c, t, key_hash_choose(fits));
}

/* Takes the answer to the last step of the search, if there was one, and asks for the next. */
static void sample_keys(struct api_call *c)
{
    const char *topic = ((Cairn__Native__NewRecord *)c->request)->topic;
    Cairn__Native__SearchResponse *last = NULL;

    if (c->n_parts > 0 && c->parts[0].error != 0) {
        return; /* that is the answer */
    }
    if (c->n_parts > 0) {
        last = c->parts[0].answer;
        c->n_parts = 0;
    }
    if (last != NULL && !key_sample_take(c->sample, last)) {
        produce_like_sample(c);
    } else if (c->sample->steps == SAMPLE_STEPS_MAX) {
        api_fail(c, ERR_LEADER_NOT_READY,
                 "the topic's keys cannot be read to find their hash: try again, or choose a partition");
    } else {
        const Cairn__Native__SearchRequest request = key_sample_request(c->sample, topic, last);
        c->then = sample_keys;
        api_ask(c, &request);
    }
    message_free(last);
}

/* The topic's configs say which hash it has. */
static bool has_partitioner(const struct metadata_topic *t, uint8_t partitioner)
{
    for (uint32_t i = 0; i < t->n_configs; i++) {
        if (strcmp(t->configs[i].key, "once.partitioner") == 0 && strcmp(t->configs[i].value, "murmur2") == 0) {
            return true;
        }
    }
    return partitioner != ONCE_MURMUR2 || t->rules.schedule.enabled || t->rules.once.window_ms != 0;
}

void api_ask_produce(struct api_call *c)
{
    Cairn__Native__NewRecord *m = c->request;
    const struct metadata_topic *t = api_find_topic(c, m->topic);

    if (t == NULL || !decode_record(c, m)) {
        return;
    }
    bool needs_hash = m->key.data != NULL && !api_is_given(c, "partition") && t->n_partitions > 1;
    bool may_read = service_may(c->service, c->ctx, ACL_READ, ACL_TOPIC, t->name);
    uint8_t partitioner = schedule_partitioner_of(service_metadata(c->service), t);
    if (!needs_hash || !may_read || has_partitioner(t, partitioner)) {
        produce(c, t, partitioner);
        return;
    }
    c->sample = calloc(1, sizeof *c->sample);
    if (c->sample == NULL) {
        c->error = ERR_NOMEM;
        return;
    }
    sample_keys(c);
}

json_t *api_produced(struct api_call *c)
{
    const Cairn__Native__ProduceResponse *response = c->parts[0].answer;
    Cairn__Native__RecordPosition position = CAIRN__NATIVE__RECORD_POSITION__INIT;
    const Cairn__Native__ProducePartitionResult *result;

    if (response->n_partitions != 1) {
        return api_fail(c, ERR_UNKNOWN_OUTCOME, "the leader's response is malformed");
    }
    result = response->partitions[0];
    const char *topic = ((const Cairn__Native__NewRecord *)c->request)->topic;
    if (result->error == ERR_UNKNOWN_TOPIC && metadata_fsm_topic_named(service_metadata(c->service), topic) != NULL) {
        return api_fail(c, ERR_LEADER_NOT_READY, "the partition's leader does not know the topic yet");
    }
    if (result->error != 0) {
        return api_fail(c, (int)result->error, "%s", result->error_text);
    }
    position.partition = result->partition;
    position.offset = result->base_offset;
    return message_json(&position);
}

/* ---- trace ---- */

void api_ask_trace(struct api_call *c)
{
    Cairn__Native__TraceRequest *m = c->request;

    if (decode(c, "key", &m->key, m->key_base64)) {
        api_ask(c, m);
    }
}

json_t *api_trace(struct api_call *c)
{
    const TraceRequest *m = c->request;

    if (m->n_records == 0 && !trace_add_text(c->parts[0].answer, "not_searched",
                                             "the topic itself: find its records with the route \"search\", and pass "
                                             "them in \"records\"")) {
        return NULL;
    }
    return message_json(c->parts[0].answer);
}

/* ---- delete ---- */

static bool is_valid_deletion(struct api_call *c, const struct metadata_topic *t)
{
    const Cairn__Native__RecordDeletion *m = c->request;

    if (m->n_before == 0 || m->n_before > t->n_partitions) {
        api_fail(c, ERR_INVALID, "\"before\" must list 1 to %u partitions, each with an offset", t->n_partitions);
    }
    for (size_t i = 0; c->error == 0 && i < m->n_before; i++) {
        if (has_partition(c, t, m->before[i]->partition) && m->before[i]->offset < -1) {
            api_fail(c, ERR_INVALID, "\"offset\" must be at least 0, or -1 for all records");
        }
    }
    return c->error == 0;
}

void api_ask_delete_records(struct api_call *c)
{
    const Cairn__Native__RecordDeletion *request = c->request;
    const struct metadata_topic *t = api_find_topic(c, request->topic);
    Cairn__Native__DeleteRecordsRequest m = CAIRN__NATIVE__DELETE_RECORDS_REQUEST__INIT;

    if (t == NULL || !is_valid_deletion(c, t) || !api_add_partitions(c, &m.base, request->n_before)) {
        return;
    }
    for (size_t i = 0; i < m.n_partitions; i++) {
        m.partitions[i]->topic_id = id_of(t);
        m.partitions[i]->partition = request->before[i]->partition;
        m.partitions[i]->offset = request->before[i]->offset;
    }
    api_ask(c, &m);
    free((void *)m.partitions);
}

static int by_partition(const void *a, const void *b)
{
    const Cairn__Native__DeleteRecordsResult *x = a;
    const Cairn__Native__DeleteRecordsResult *y = b;

    return (int)x->partition - (int)y->partition;
}

/* The request can be repeated, so one failure fails all of it. */
json_t *api_records_deleted(struct api_call *c)
{
    Cairn__Native__DeleteRecordsResponse *all = c->parts[0].answer;
    const Cairn__Native__DeleteRecordsResult *failed = NULL;
    size_t deleted = 0;

    for (uint32_t i = 1; i < c->n_parts; i++) {
        if (c->parts[i].error != 0 || !message_move(all, c->parts[i].answer, "partitions")) {
            return api_fail(c, ERR_UNKNOWN_OUTCOME, "not all partitions have confirmed the deletion: %s",
                            c->parts[i].text);
        }
    }
    message_sort(all, "partitions", by_partition, false);
    for (size_t i = all->n_partitions; i-- > 0;) {
        deleted += all->partitions[i]->error == 0;
        failed = all->partitions[i]->error != 0 ? all->partitions[i] : failed;
    }
    if (failed != NULL) {
        return api_fail(c, (int)failed->error, "partition %u: %s%s", failed->partition,
                        failed->error_text[0] != '\0' ? failed->error_text : err_text((int)failed->error),
                        deleted > 0 ? "; the records of other partitions were deleted" : "");
    }
    return message_json(all);
}
