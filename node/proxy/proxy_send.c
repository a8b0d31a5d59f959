/* Produces a request's records in rounds. A round makes one native Produce call to each leader, in the client's name,
 * so ACLs, quotas and the topic's rules apply as on the other ports.
 *
 * A record is sent again only after a refusal that proves it was not written. An unknown outcome is final (I4). */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/metadata/schedule_routes.h"
#include "node/fsm/metadata/topic_config.h"
#include "node/proxy/proxy_internal.h"
#include "node/service/console/service_console.h"
#include "node/service/schema/contract.h"
#include "node/service/service_rights.h"
#include "node/service/service_view.h"
#include "proto/native/calls.h"
#include "proto/native/merge.h"
#include "proto/record/record_builder.h"

#define BATCHES_MAX 512 /* in one call; their list and their results fit into a message beside the records */
#define RETRY_MS 50U

/* One call. */
struct proxy_produce {
    struct service_pass pass;
    struct proxy *proxy;
    struct task_op op;
    struct proxy_produce *next; /* of its round */
    size_t capacity;            /* of pass.payload */
    uint32_t n_batches;
    Cairn__Native__ProducePartition *batches;
    uint32_t *counts;                       /* records in each batch */
    const struct proxy_record *last_stored; /* in the request's order; NULL: none */
};

static int32_t length_of(const struct proxy_data *d)
{
    return d->bytes.data != NULL ? (int32_t)d->bytes.size : -1;
}

/* ---- results ---- */

static bool is_late(const struct proxy *p)
{
    return env_now_ms(service_env(p->task->service)) >= p->deadline_ms;
}

static enum proxy_code code_of(int error)
{
    switch (error) {
    case ERR_THROTTLED:
        return PROXY_THROTTLED;
    case ERR_TOO_BIG:
    case ERR_BATCH_TOO_BIG:
        return PROXY_TOO_LARGE;
    case ERR_INVALID_RECORD:
    case ERR_INVALID_TIMESTAMP:
    case ERR_REPEATED:
        return PROXY_BAD_REQUEST;
    default:
        if (service_is_refusal(error)) {
            return PROXY_FORBIDDEN;
        }
        return err_retriable(error) ? PROXY_RETRIABLE : PROXY_REFUSED;
    }
}

static bool passes_soon(int error)
{
    return error == ERR_NOT_LEADER || error == ERR_LEADER_NOT_READY || error == ERR_UNKNOWN_TOPIC ||
           error == ERR_BUSY || error == ERR_THROTTLED || error == ERR_TRANSACTION_BUSY;
}

/* The leader names a record by its place in a batch that the client has never seen, which would look like the first
 * record of the request. */
static void fail_with_text(struct proxy *p, struct proxy_record *r, int error, const char *text)
{
    static const char *const places[][2] = {{"record 0 of the batch: ", ""},
                                            {"of record 0 of the batch", "of the record"},
                                            {"of record 0", "of the record"}};

    for (size_t i = 0; i < sizeof places / sizeof places[0]; i++) {
        const char *at = strstr(text, places[i][0]);

        if (at != NULL) {
            proxy_fail_record(p, r, code_of(error), "%s: %.*s%s%s", err_name(error), (int)(at - text), text,
                              places[i][1], at + strlen(places[i][0]));
            return;
        }
    }
    proxy_fail_record(p, r, code_of(error), "%s: %s", err_name(error), text);
}

/* @shared: other records were in its batch, and one of them may be the cause. */
static void note_error(struct proxy *p, struct proxy_record *r, int error, const char *text, bool shared)
{
    enum proxy_code code = code_of(error);

    shared = shared && strstr(text, CONTRACT_BATCH_TOO_SLOW) == NULL; /* one by one, they would take as long */
    /* A full schedule topic still takes the cancellations among them. */
    if (shared && (code == PROXY_BAD_REQUEST || code == PROXY_TOO_LARGE || error == ERR_QUEUE_FULL)) {
        r->alone = true;
    } else if (passes_soon(error) && !is_late(p)) {
        p->pause_ms = MAX(p->pause_ms, RETRY_MS);
    } else if (error == ERR_UNKNOWN_OUTCOME) {
        proxy_fail_record(p, r, code,
                          "UNKNOWN_OUTCOME: the outcome is unknown, so the record may or may not be stored");
    } else {
        fail_with_text(p, r, error, text[0] != '\0' ? text : err_text(error));
    }
}

static void note_result(struct proxy_produce *call, struct proxy_record *r)
{
    const Cairn__Native__ProduceResponse *response = call->pass.answer;
    struct proxy *p = call->proxy;

    if (response == NULL) {
        note_error(p, r, call->pass.error, call->pass.text, false);
        return;
    }
    if (response->n_partitions != call->n_batches) {
        note_error(p, r, ERR_UNKNOWN_OUTCOME, "", false);
        return;
    }
    const Cairn__Native__ProducePartitionResult *result = response->partitions[r->batch];
    if (result->error == 0) {
        r->offset = MAX(result->base_offset, 0) + r->index;
        p->deadline_ms = env_now_ms(service_env(p->task->service)) + PROXY_TIMEOUT_MS;
        return;
    }
    if (result->error == ERR_THROTTLED) { /* what the client owes only falls if it waits */
        p->pause_ms = MAX(p->pause_ms, MIN(response->throttle_ms / 2, 1000U));
    }
    note_error(p, r, (int)result->error, result->error_text, call->counts[r->batch] > 1);
}

static bool same_key(const struct proxy_record *a, const struct proxy_record *b)
{
    const struct json_span *x = &a->data[PROXY_KEY].bytes;
    const struct json_span *y = &b->data[PROXY_KEY].bytes;

    return a->partition == b->partition && length_of(&a->data[PROXY_KEY]) == length_of(&b->data[PROXY_KEY]) &&
           (x->size == 0 || memcmp(x->data, y->data, x->size) == 0);
}

/* The leader decides on each batch of a call alone. A record that it has put off must not be stored behind a later one
 * of its key, while both are reported as successful. */
static void fail_if_overtaken(const struct proxy_produce *call, struct proxy_record *r)
{
    struct proxy *p = call->proxy;

    for (const struct proxy_record *later = r + 1; call->last_stored != NULL && later <= call->last_stored; later++) {
        if (later->offset >= 0 && same_key(r, later)) {
            proxy_fail_record(p, r, PROXY_RETRIABLE,
                              "not stored: the leader could not take the record yet, and has stored a later one with "
                              "the same key. Sending it again changes their order");
            return;
        }
    }
}

static void produce_free(struct proxy_produce *call)
{
    message_free(call->pass.answer);
    free(call->batches);
    free(call->counts);
    free(call);
}

static void produce_done(struct service_pass *pass)
{
    struct proxy_produce *call = container_of(pass, struct proxy_produce, pass);
    struct proxy *p = call->proxy;

    if (!task_op_end(&call->op)) {
        produce_free(call);
        return;
    }
    for (uint32_t i = p->n_records; i-- > 0;) { /* backwards, so that the results of later records are known */
        struct proxy_record *r = &p->records[i];

        if (r->flight != call) {
            continue;
        }
        r->flight = NULL;
        note_result(call, r);
        if (r->offset >= 0 && call->last_stored == NULL) {
            call->last_stored = r;
        } else if (proxy_is_pending(r) && call->counts[r->batch] == 1) {
            fail_if_overtaken(call, r);
        }
    }
    produce_free(call);
}

/* ---- partitions ---- */

/* As with Java's sticky partitioner, the records without a key share one batch, in a partition that has a leader. */
static uint32_t any_partition(struct service *s, const struct metadata_topic *t)
{
    uint32_t partition = (uint32_t)(env_random(service_env(s)) % t->n_partitions);

    for (uint32_t i = 1; i < t->n_partitions && service_leader_of(s, t->partitions[partition].group, NULL) == 0; i++) {
        partition = (partition + 1) % t->n_partitions;
    }
    return partition;
}

static int by_partition(const void *a, const void *b)
{
    const struct proxy_record *x = *(struct proxy_record *const *)a;
    const struct proxy_record *y = *(struct proxy_record *const *)b;

    return x->partition != y->partition ? (x->partition > y->partition) - (x->partition < y->partition)
                                        : (x > y) - (x < y);
}

/* While a request waits, its topic may grow or be replaced. Its pending records then get their partitions anew, or a
 * key would end up apart from its later records. */
static void assign_partitions(struct proxy *p, const struct metadata_topic *t)
{
    if (uuid_equal(&p->topic_id, &t->id) && p->n_partitions == t->n_partitions) {
        return;
    }
    struct service *s = p->task->service;
    struct metadata_topic_rules rules = metadata_fsm_rules(service_metadata(s), t);
    uint32_t sticky = any_partition(s, t);
    uint8_t partitioner = schedule_partitioner_of(service_metadata(s), t);

    p->topic_id = t->id;
    p->n_partitions = t->n_partitions;
    p->append_time = rules.append_time;
    for (struct proxy_record *r = p->records; r < p->records + p->n_records; r++) {
        const uint8_t *key = (const uint8_t *)r->data[PROXY_KEY].bytes.data;
        size_t size = r->data[PROXY_KEY].bytes.size;

        r->alone = rules.once.window_ms != 0; /* only then does a duplicate get the offset of its original */
        if (proxy_is_pending(r) && !r->names_partition) {
            r->partition =
                (int32_t)(key != NULL ? once_partitioner_hash(partitioner, key, size) % t->n_partitions : sticky);
        }
    }
    qsort((void *)p->by_partition, p->n_records, sizeof(struct proxy_record *), by_partition);
}

/* ---- a round ---- */

struct round {
    const struct metadata_topic *topic;
    size_t batch_max_bytes;
    size_t pending_bytes; /* at most, if each record has a batch of its own */
    uint32_t pending;
    struct proxy_produce *calls;
};

/* NULL: out of memory. */
static struct proxy_produce *call_to(struct proxy *p, struct round *round, uint32_t node)
{
    struct proxy_produce *call = round->calls;

    while (call != NULL && call->pass.node != node) {
        call = call->next;
    }
    if (call != NULL) {
        return call;
    }
    call = calloc(1, sizeof *call);
    if (call == NULL) {
        return NULL;
    }
    call->capacity = MIN(round->pending_bytes, PROXY_CALL_MAX_BYTES);
    call->pass = (struct service_pass){.node = node,
                                       .call = CALL_PRODUCE,
                                       .payload = {0, malloc(call->capacity)},
                                       .kind = &cairn__native__produce_response__descriptor,
                                       .done = produce_done};
    call->batches = malloc(MIN(round->pending, BATCHES_MAX) * sizeof *call->batches);
    call->counts = malloc(MIN(round->pending, BATCHES_MAX) * sizeof *call->counts);
    if (call->pass.payload.data == NULL || call->batches == NULL || call->counts == NULL) {
        free(call->pass.payload.data);
        produce_free(call);
        return NULL;
    }
    call->proxy = p;
    call->next = round->calls;
    round->calls = call;
    return call;
}

static int append(struct record_builder *builder, const struct proxy_record *r)
{
    return record_builder_append(builder, r->data[PROXY_KEY].bytes.data, length_of(&r->data[PROXY_KEY]),
                                 r->data[PROXY_VALUE].bytes.data, length_of(&r->data[PROXY_VALUE]), r->headers,
                                 r->n_headers, r->timestamp_ms);
}

/* Add one batch that begins with *@first, which is pending. Returns where the next batch of this round begins, or @end.
 * Only batches of one record may follow each other: the records of a refused batch are sent again, and must not be
 * overtaken. */
static struct proxy_record **add_batch(const struct round *round, struct proxy_produce *call,
                                       struct proxy_record **first, struct proxy_record **end)
{
    ProtobufCBinaryData *payload = &call->pass.payload;
    size_t room = MIN(call->capacity - payload->len, round->batch_max_bytes);
    struct record_builder builder;
    struct proxy_record **at = first;
    uint8_t *data = NULL;
    size_t size = 0;

    if (call->n_batches == BATCHES_MAX || room <= RECORD_BATCH_HEADER_SIZE) {
        return end;
    }
    record_builder_init(&builder, payload->data + payload->len, room);
    for (; at < end && !((*first)->alone && builder.count == 1); at++) {
        if (!proxy_is_pending(*at)) {
            continue;
        }
        if (append(&builder, *at) != 0) {
            break;
        }
        (*at)->flight = call;
        (*at)->batch = call->n_batches;
        (*at)->index = (uint32_t)builder.count - 1;
    }
    if (record_builder_finish(&builder, &RECORD_BATCH_PLAIN, NULL, &data, &size) != 0) {
        if (payload->len == 0 || room == round->batch_max_bytes) {
            proxy_fail_record(call->proxy, *first, PROXY_TOO_LARGE,
                              "the record is larger than %zu bytes, the limit of %s", round->batch_max_bytes,
                              round->batch_max_bytes < PROXY_CALL_MAX_BYTES ? "max.message.bytes" : "the HTTP API");
            return first + 1;
        }
        return end;
    }
    Cairn__Native__ProducePartition *batch = &call->batches[call->n_batches];
    cairn__native__produce_partition__init(batch);
    batch->topic_id = (ProtobufCBinaryData){sizeof round->topic->id, (uint8_t *)(uintptr_t)round->topic->id.bytes};
    batch->partition = (uint32_t)(*first)->partition;
    batch->size = (uint32_t)size;
    call->counts[call->n_batches++] = (uint32_t)builder.count;
    payload->len += size;
    return (*first)->alone ? at : end;
}

static void add_partition(struct proxy *p, struct round *round, struct proxy_record **at, struct proxy_record **end)
{
    while (at < end) {
        struct proxy_record *r = *at;

        if (!proxy_is_pending(r)) {
            at++;
            continue;
        }
        const struct metadata_partition *partition = metadata_topic_partition(round->topic, r->partition);
        uint32_t leader = partition != NULL ? service_leader_of(p->task->service, partition->group, NULL) : 0;
        struct proxy_produce *call = leader != 0 ? call_to(p, round, leader) : NULL;

        if (call != NULL) {
            at = add_batch(round, call, at, end);
        } else if (round->topic == NULL) {
            note_error(p, r, ERR_UNKNOWN_TOPIC, "the topic was deleted", false);
            at++;
        } else if (partition == NULL) {
            proxy_fail_record(p, r, PROXY_NO_PARTITION, PROXY_NO_PARTITION_TEXT, r->partition);
        } else {
            note_error(p, r, leader == 0 ? ERR_LEADER_NOT_READY : ERR_NOMEM, "", false);
            at++;
        }
    }
}

static void start_call(struct proxy *p, struct proxy_produce *call)
{
    Cairn__Native__ProduceRequest m = CAIRN__NATIVE__PRODUCE_REQUEST__INIT;
    Cairn__Native__ProducePartition *batches[BATCHES_MAX];
    uint8_t *payload = call->pass.payload.data;

    for (uint32_t i = 0; i < call->n_batches; i++) {
        batches[i] = &call->batches[i];
    }
    m.partitions = batches;
    m.n_partitions = call->n_batches;
    m.timeout_ms = PROXY_TIMEOUT_MS;
    if (call->n_batches > 0) {
        task_op_begin(p->task, &call->op, NULL);
        service_pass(p->task->service, &p->ctx, &call->pass, &m);
    } else {
        produce_free(call);
    }
    free(payload);
}

static void start_round(struct task *t, void *data);

static void round_done(struct task *t)
{
    struct proxy *p = t->state;

    if (p->pause_ms > 0) {
        task_sleep(t, p->pause_ms, start_round, p);
    } else {
        start_round(t, p);
    }
}

static void start_round(struct task *t, void *data)
{
    struct proxy *p = data;
    struct round round = {.topic = metadata_fsm_topic_named(service_metadata(t->service), p->topic)};
    struct proxy_record **end = p->by_partition + p->n_records;

    for (const struct proxy_record *r = p->records; r < p->records + p->n_records; r++) {
        if (proxy_is_pending(r)) {
            round.pending++;
            round.pending_bytes +=
                RECORD_BATCH_HEADER_SIZE + record_size_max(length_of(&r->data[PROXY_KEY]),
                                                           length_of(&r->data[PROXY_VALUE]), r->headers, r->n_headers);
        }
    }
    if (round.pending == 0) {
        proxy_respond(p);
        return;
    }
    if (round.topic != NULL) {
        long long limit = topic_batch_max_bytes(round.topic);

        round.batch_max_bytes = (size_t)MIN(MAX(limit, RECORD_BATCH_HEADER_SIZE + 1), PROXY_CALL_MAX_BYTES);
        assign_partitions(p, round.topic);
    }
    p->pause_ms = 0;
    for (struct proxy_record **first = p->by_partition, **next = first; first < end; first = next) {
        while (next < end && (*next)->partition == (*first)->partition) {
            next++;
        }
        add_partition(p, &round, first, next);
    }
    while (round.calls != NULL) {
        struct proxy_produce *call = round.calls;

        round.calls = call->next;
        start_call(p, call);
    }
    task_when_idle(t, round_done);
}

void proxy_send(struct proxy *p)
{
    const struct metadata_fsm *m = service_metadata(p->task->service);
    const struct metadata_topic *t = metadata_fsm_topic_named(m, p->topic);

    if (t == NULL) {
        proxy_fail(p, PROXY_NO_TOPIC, "Topic not found: \"%s\" was deleted", p->topic);
    } else if (p->n_records > 0) {
        p->by_partition = (struct proxy_record **)proxy_alloc(p, p->n_records * sizeof(struct proxy_record *));
    }
    if (p->by_partition == NULL) {
        proxy_respond(p);
        return;
    }
    int64_t now_ms = service_wall_ms(p->task->service);
    for (uint32_t i = 0; i < p->n_records; i++) {
        struct proxy_record *r = &p->records[i];

        r->timestamp_ms = r->timestamp_ms != PROXY_NO_TIME ? r->timestamp_ms : now_ms;
        r->names_partition = r->partition >= 0;
        p->by_partition[i] = r;
        proxy_apply_delay(p, r, t);
    }
    if (p->error != 0) {
        proxy_respond(p);
        return;
    }
    p->deadline_ms = env_now_ms(service_env(p->task->service)) + PROXY_TIMEOUT_MS;
    start_round(p->task, p);
}
