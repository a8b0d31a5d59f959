/* The teller's producer. Each transaction moves an amount between two accounts, with one record for each, and most
 * also commit an offset of a consumer group. It has the habits of one of Kafka's clients. It aborts at any step, and
 * is replaced at any step by a successor, beside which it lives on as a zombie. */
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/kafka/messages/add_offsets_to_txn.h"
#include "proto/kafka/messages/add_partitions_to_txn.h"
#include "proto/kafka/messages/end_txn.h"
#include "proto/kafka/messages/find_coordinator.h"
#include "proto/kafka/messages/init_producer_id.h"
#include "proto/kafka/messages/produce.h"
#include "proto/kafka/messages/txn_offset_commit.h"
#include "proto/record/record_builder.h"
#include "tests/sim/workload/teller.h"

#define TICK_MS 10
#define REQUEST_MS 3000
#define TIMEOUT_MS 10000 /* of a transaction */
#define REST_MS 20
#define ABORT_PERCENT 35
#define KEYS 20 /* in a mix, so that records can be compacted and erased */

static const struct habit {
    int16_t produce; /* versions of requests */
    int16_t offsets;
    int16_t end;
    bool renews;    /* asks for a new epoch if it aborts a batch without an answer. Else it uses its sequence again */
    bool version_2; /* adds nothing, and gets a new epoch with each end */
} habits[] = {
    [HABIT_LIBRDKAFKA] = {7, 3, 1, false, false},
    [HABIT_JAVA_3] = {9, 3, 3, true, false},
    [HABIT_VERSION_2] = {12, 5, 5, false, true},
};

static void go_on(struct teller *t);

/* ---- answers ----------------------------------------------------------------------------------------------------- */

/* A successor takes over, and ends what is open. */
static void begin_anew(struct teller *t)
{
    oracle_trace(t->w->oracle, "teller: a successor takes over");
    oracle_counts(t->w->oracle)->txn_successors++;
    if (t->transfers.n > 0 && transfers_present(&t->transfers)->fate == FATE_OPEN) {
        transfers_present(&t->transfers)->fate = FATE_ABORTED;
    }
    t->zombie = t->self;
    t->self = (struct identity){.id = -1, .epoch = -1};
    t->step = STEP_INIT;
}

/* Where this teller is the only client, nothing but the timeout may stop its producer. */
static void stopped(struct teller *t, int code)
{
    uint64_t begun_ns = t->transfers.n == 0 ? 0 : transfers_present(&t->transfers)->begun_ns;

    if (t->w->on_step != NULL && sim_world_now(t->w->world) - begun_ns < TIMEOUT_MS * SIM_MS) {
        oracle_violation(t->w->oracle, "teller: step %d of transaction %u gets the fatal error %d without a cause",
                         t->step, t->transfers.n - 1, code);
    }
    begin_anew(t);
}

/* Java 3 repeats its first AddPartitionsToTxn until it is answered, because an abort of nothing is fatal. */
static bool may_abort(const struct teller *t)
{
    return t->step != STEP_INIT && (t->step != STEP_ADD || t->w->habit != HABIT_JAVA_3);
}

#define NO_ANSWER KAFKA_ERROR_NETWORK_EXCEPTION

/* False: the step is tried again, perhaps at another @node, or the producer gives up its transaction or its life. */
static bool succeeded(struct teller *t, int channel, unsigned *node, int code)
{
    oracle_trace(t->w->oracle, "teller: transaction %u epoch %d step %d at n%u: %d", t->transfers.n - 1, t->self.epoch,
                 t->step, t->channels[channel].node, code);
    if (code == 0) {
        if (channel == TO_COORDINATOR && t->last_node != t->channels[channel].node) {
            t->former_node = t->last_node;
            t->last_node = t->channels[channel].node;
        }
        return true;
    }
    channel_back_off(&t->channels[channel]);
    if (code != KAFKA_ERROR_CONCURRENT_TRANSACTIONS && !kafka_error_retriable((int16_t)code)) {
        stopped(t, code);
        return false;
    }
    *node = 0;
    if (may_abort(t) && !t->commit && teller_random(t, 3) != 0) {
        t->step = STEP_END;
    } else if (teller_has_trouble(t)) {
        begin_anew(t);
    }
    return false;
}

static bool is_needed(struct teller *t, enum step step)
{
    if (t->habit->version_2 && (step == STEP_ADD || step == STEP_ADD_GROUP)) {
        return false;
    }
    return (step != STEP_ADD_GROUP && step != STEP_OFFSETS) || transfers_present(&t->transfers)->has_offset;
}

static void go_to(struct teller *t, enum step step)
{
    while (!is_needed(t, step)) {
        step++;
    }
    t->step = step;
    memset(t->at_end, 0, sizeof t->at_end);
    t->offsets_at_end = t->offsets_at_end && step != STEP_END && step != STEP_BEGIN;
    channels_deliver_late(t, false);
    if (t->w->on_step == NULL) {
        return; /* beside other clients, it takes one step a tick */
    }
    if (t->w->on_step(t->w, t) && teller_random(t, 3) == 0) {
        t->rest_ns = env_now_ns(t->env) + REST_MS * SIM_MS;
    }
    if (step == STEP_BEGIN || step == STEP_INIT || step == STEP_END) {
        teller_read(t);
    }
    go_on(t);
}

static void on_found(struct teller *t, const void *response)
{
    const struct kafka_find_coordinator_response *r = response;
    channel_back_off(&t->channels[TO_COORDINATOR]);
    t->coordinator_node = r != NULL && r->error_code == 0 ? (unsigned)r->node_id : 0;
}

static void on_init(struct teller *t, const void *response)
{
    const struct kafka_init_producer_id_response *r = response;
    if (succeeded(t, TO_COORDINATOR, &t->coordinator_node, r == NULL ? NO_ANSWER : r->error_code)) {
        t->self = (struct identity){.id = r->producer_id, .epoch = r->producer_epoch};
        go_to(t, STEP_BEGIN);
    }
}

static void on_added(struct teller *t, const void *response)
{
    const struct kafka_add_partitions_to_txn_response *r = response;
    if (succeeded(t, TO_COORDINATOR, &t->coordinator_node,
                  r == NULL ? NO_ANSWER : r->topics[0].partitions[0].error_code)) {
        go_to(t, STEP_FIRST);
    }
}

static void on_produced(struct teller *t, const void *response)
{
    const struct kafka_produce_response *r = response;
    uint64_t value[3];
    unsigned account = transfers_record(&t->transfers, t->step == STEP_SECOND, value);

    t->unresolved = !succeeded(t, TO_LEADER, &t->leaders[account],
                               r == NULL ? NO_ANSWER : r->responses[0].partition_responses[0].error_code);
    if (!t->unresolved) {
        t->self.sequence[account]++;
        go_to(t, t->step + 1);
    }
}

static void on_group_added(struct teller *t, const void *response)
{
    const struct kafka_add_offsets_to_txn_response *r = response;
    if (succeeded(t, TO_COORDINATOR, &t->coordinator_node, r == NULL ? NO_ANSWER : r->error_code)) {
        /* A group may be in a transaction that commits no offset for this partition. */
        transfers_present(&t->transfers)->has_offset = teller_random(t, 4) != 0;
        if (t->w->on_step != NULL && !list_empty(&t->late) && teller_random(t, 2) == 0) {
            transfers_present(&t->transfers)->has_offset = false; /* late offsets have their best chance now */
            channels_deliver_late(t, true);
            t->rest_ns = env_now_ns(t->env) + REST_MS * SIM_MS;
        }
        go_to(t, STEP_OFFSETS);
    }
}

static void on_offsets(struct teller *t, const void *response)
{
    const struct kafka_txn_offset_commit_response *r = response;
    if (succeeded(t, TO_GROUP, &t->group_node, r == NULL ? NO_ANSWER : r->topics[0].partitions[0].error_code)) {
        go_to(t, STEP_END);
    }
}

static void on_ended(struct teller *t, const void *response)
{
    const struct kafka_end_txn_response *r = response;
    struct transfer *transfer = transfers_present(&t->transfers);
    int code = r == NULL ? NO_ANSWER : r->error_code;
    bool must_renew = t->w->habit == HABIT_LIBRDKAFKA && !t->commit && code == KAFKA_ERROR_UNKNOWN_PRODUCER_ID;

    if (!succeeded(t, TO_COORDINATOR, &t->coordinator_node, must_renew ? 0 : code)) {
        return;
    }
    oracle_counts(t->w->oracle)->txn_commits += t->commit;
    oracle_counts(t->w->oracle)->txn_aborts += !t->commit;
    transfer->fate = t->commit ? FATE_COMMITTED : FATE_ABORTED;
    t->fresh |= t->commit && t->w->healed_ns != 0 && transfer->begun_ns >= t->w->healed_ns;
    if (t->habit->version_2) {
        t->self = (struct identity){.id = r->producer_id, .epoch = r->producer_epoch};
    }
    go_to(t, must_renew || (t->habit->renews && t->unresolved) ? STEP_INIT : STEP_BEGIN);
}

/* If the zombie has changed anything, the reader finds it. */
static void on_zombie(struct teller *t, const void *response)
{
    oracle_counts(t->w->oracle)->txn_zombies += response != NULL;
}

/* ---- requests ---------------------------------------------------------------------------------------------------- */

static void produce(struct teller *t, struct channel *c, const struct identity *as, channel_answer_cb answered)
{
    uint64_t value[3];
    unsigned account = transfers_record(&t->transfers, t->step == STEP_SECOND, value);
    struct record_batch_stamp stamp = RECORD_BATCH_PLAIN;
    struct kafka_produce_request m;
    struct kafka_produce_request_topic topic;
    struct kafka_produce_request_partition p;
    struct record_builder b;
    uint8_t batch[256];
    uint8_t key = client_key_for((unsigned)(value[1] % KEYS), account, TRANSFERS_ACCOUNTS);
    struct record_header id = {(const uint8_t *)CLIENT_UNIQUE_HEADER, (uint8_t *)value, sizeof CLIENT_UNIQUE_HEADER - 1,
                               sizeof value};
    uint8_t *bytes;
    size_t size;
    int rv;

    if (t->leaders[account] == 0) {
        return;
    }
    record_builder_init(&b, batch, sizeof batch);
    rv = record_builder_append(&b, &key, t->w->mixed ? 1 : -1, value, sizeof value, &id, t->w->mixed,
                               env_wall_ms(t->env));
    assert(rv == 0);
    stamp.producer_id = as->id;
    stamp.producer_epoch = as->epoch;
    stamp.base_sequence = as->sequence[account];
    stamp.attributes = RECORD_ATTRIBUTE_TRANSACTIONAL;
    rv = record_builder_finish(&b, &stamp, NULL, &bytes, &size);
    assert(rv == 0);
    kafka_produce_request_init(&m);
    kafka_produce_request_topic_init(&topic);
    kafka_produce_request_partition_init(&p);
    p.index = (int32_t)account;
    p.records = (struct kafka_bytes){bytes, (int32_t)size};
    topic.name = kafka_string(TRANSFERS_TOPIC);
    topic.partition_data = &p;
    topic.partition_data_count = 1;
    m.transactional_id = kafka_string(TELLER_ID);
    m.acks = -1;
    m.timeout_ms = REQUEST_MS;
    m.topic_data = &topic;
    m.topic_data_count = 1;
    channel_ask(c, t->leaders[account], KAFKA_API_PRODUCE, t->habit->produce, &m, answered);
}

static void end(struct teller *t, struct channel *c, const struct identity *as, bool commit, channel_answer_cb answered)
{
    struct kafka_end_txn_request m = {kafka_string(TELLER_ID), as->id, as->epoch, commit};
    channel_ask(c, t->coordinator_node, KAFKA_API_END_TXN, t->habit->end, &m, answered);
}

static void add(struct teller *t, struct channel *c)
{
    uint64_t value[3];
    int32_t partitions[2];
    struct kafka_add_partitions_to_txn_request_topic topic = {kafka_string(TRANSFERS_TOPIC), partitions, 2};
    struct kafka_add_partitions_to_txn_request m = {.transactional_id = kafka_string(TELLER_ID),
                                                    .producer_id = t->self.id,
                                                    .producer_epoch = t->self.epoch,
                                                    .topics = &topic,
                                                    .topics_count = 1};

    partitions[0] = (int32_t)transfers_record(&t->transfers, 0, value);
    partitions[1] = (int32_t)transfers_record(&t->transfers, 1, value);
    channel_ask(c, t->coordinator_node, KAFKA_API_ADD_PARTITIONS_TO_TXN, 0, &m, on_added);
}

static void add_group(struct teller *t, struct channel *c)
{
    struct kafka_add_offsets_to_txn_request m = {kafka_string(TELLER_ID), t->self.id, t->self.epoch,
                                                 kafka_string(t->group)};
    channel_ask(c, t->coordinator_node, KAFKA_API_ADD_OFFSETS_TO_TXN, 0, &m, on_group_added);
}

static void commit_offset(struct teller *t, struct channel *c)
{
    struct kafka_txn_offset_commit_request_partition p;
    struct kafka_txn_offset_commit_request_topic topic = {
        .name = kafka_string(TRANSFERS_TOPIC), .partitions = &p, .partitions_count = 1};
    struct kafka_txn_offset_commit_request m;

    if (t->group_node == 0) {
        return;
    }
    kafka_txn_offset_commit_request_partition_init(&p);
    kafka_txn_offset_commit_request_init(&m);
    p.committed_offset = t->transfers.n - 1;
    m.transactional_id = kafka_string(TELLER_ID);
    m.group_id = kafka_string(t->group);
    m.producer_id = t->self.id;
    m.producer_epoch = t->self.epoch;
    m.topics = &topic;
    m.topics_count = 1;
    channel_ask(c, t->group_node, KAFKA_API_TXN_OFFSET_COMMIT, t->habit->offsets, &m, on_offsets);
}

static void init(struct teller *t, struct channel *c)
{
    struct kafka_init_producer_id_request m = {kafka_string(TELLER_ID), TIMEOUT_MS, t->self.id, t->self.epoch};
    channel_ask(c, t->coordinator_node, KAFKA_API_INIT_PRODUCER_ID, 4, &m, on_init);
}

static void find(struct teller *t, struct channel *c)
{
    struct kafka_find_coordinator_request m;
    kafka_find_coordinator_request_init(&m);
    m.key = kafka_string(TELLER_ID);
    m.key_type = 1;
    channel_ask(c, teller_any_node(t, c), KAFKA_API_FIND_COORDINATOR, 2, &m, on_found);
}

static void ask_coordinator(struct teller *t, struct channel *c)
{
    if (t->former_node != 0 && teller_has_trouble(t)) {
        t->coordinator_node = t->former_node; /* as if a node with old knowledge had named it */
    }
    if (t->coordinator_node == 0) {
        find(t, c);
    } else if (t->step == STEP_INIT) {
        init(t, c);
    } else if (t->step == STEP_ADD) {
        add(t, c);
    } else if (t->step == STEP_ADD_GROUP) {
        add_group(t, c);
    } else {
        transfers_present(&t->transfers)->fate = t->commit ? FATE_MAYBE : FATE_ABORTED;
        end(t, c, &t->self, t->commit, on_ended);
    }
}

/* In the middle of its successor's transaction, the zombie writes or commits, on a new connection. */
static void haunt(struct teller *t)
{
    struct channel *c = &t->channels[OF_ZOMBIE];

    if (t->zombie.id < 0 || t->step != STEP_SECOND || !channel_is_free(c)) {
        return;
    }
    c->node = 0;
    if (t->coordinator_node != 0 && teller_random(t, 2) == 0) {
        end(t, c, &t->zombie, true, on_zombie);
    } else {
        produce(t, c, &t->zombie, on_zombie);
    }
    t->zombie.id = -1;
}

static void begin(struct teller *t)
{
    transfers_begin(&t->transfers, sim_world_now(t->w->world));
    transfers_present(&t->transfers)->has_offset = teller_random(t, 4) != 0 && !t->w->no_offsets;
    t->commit = teller_random(t, 100) >= ABORT_PERCENT;
    t->unresolved = false;
    t->step = is_needed(t, STEP_ADD) ? STEP_ADD : STEP_FIRST;
}

static void go_on(struct teller *t)
{
    struct channel *c = t->channels;

    if (t->rest_ns != 0 || !channel_is_free(&c[TO_COORDINATOR]) || !channel_is_free(&c[TO_LEADER]) ||
        !channel_is_free(&c[TO_GROUP]) || (t->step == STEP_BEGIN && t->w->stop)) {
        return;
    }
    if (t->step == STEP_BEGIN) {
        begin(t);
    }
    haunt(t);
    if (t->step == STEP_FIRST || t->step == STEP_SECOND) {
        produce(t, &c[TO_LEADER], &t->self, on_produced);
    } else if (t->step == STEP_OFFSETS) {
        commit_offset(t, &c[TO_GROUP]);
    } else {
        ask_coordinator(t, &c[TO_COORDINATOR]);
    }
}

/* ---- life -------------------------------------------------------------------------------------------------------- */

static void tick(void *data)
{
    struct teller *t = data;

    if (t->w->healed_ns != 0) {
        t->request_ms = REQUEST_MS;
        channels_deliver_late(t, true);
    }
    teller_look(t);
    if (t->rest_ns != 0 && env_now_ns(t->env) >= t->rest_ns) {
        t->rest_ns = 0;
        channels_deliver_late(t, true); /* they are the first that a new leader hears of this producer */
    } else if (t->exists) {
        go_on(t);
    }
    if (t->exists && (t->w->on_step == NULL || t->w->stop)) {
        teller_read(t);
    }
}

static void *start(struct env *env, struct workload *w)
{
    struct teller *t = calloc(1, sizeof *t);

    assert(t != NULL);
    t->env = env;
    t->w = w;
    t->topic = TRANSFERS_TOPIC;
    t->habit = &habits[w->habit];
    t->trouble_percent = w->on_step != NULL ? 5 + (unsigned)teller_random(t, 20) : 2;
    t->request_ms = w->on_step != NULL ? 20 + (uint32_t)teller_random(t, 200) : REQUEST_MS;
    t->transfers.self = env_random(env);
    snprintf(t->group, sizeof t->group, "teller-%" PRIx64, t->transfers.self);
    t->self = (struct identity){.id = -1, .epoch = -1};
    t->zombie = t->self;
    for (unsigned i = 0; i < TRANSFERS_ACCOUNTS; i++) {
        t->offset[i] = oracle_first_offset(w->oracle);
    }
    channels_open(t);
    client_tick_start(&t->tick, env, client_pace_ms(w, TICK_MS), tick, t);
    return t;
}

static void teller_abandon(void *client)
{
    struct teller *t = client;
    channels_abandon(t);
    free(t->transfers.v);
    free(t);
}

static bool teller_fresh(const void *client)
{
    return ((const struct teller *)client)->fresh;
}

/* The reader has come to the end of each account: so no transaction holds it back. */
static bool teller_idle(const void *client)
{
    const struct teller *t = client;
    return t->w->stop && t->at_end[0] && t->at_end[1] && t->at_end[2] && transfers_torn(&t->transfers) < 0 &&
           t->offsets_at_end && t->step == STEP_BEGIN;
}

static void teller_describe(const void *client, char *out, size_t size)
{
    const struct teller *t = client;
    int64_t n = transfers_torn(&t->transfers);
    snprintf(out, size,
             "step %d, transaction %u has fate %d, reads %" PRId64 " %" PRId64 " %" PRId64
             " (at the end: %d%d%d), torn: %" PRId64 " (fate %d, seen %d)",
             t->step, t->transfers.n, t->transfers.n == 0 ? -1 : t->transfers.v[t->transfers.n - 1].fate, t->offset[0],
             t->offset[1], t->offset[2], t->at_end[0], t->at_end[1], t->at_end[2], n,
             n < 0 ? 0 : t->transfers.v[n].fate, n < 0 ? 0 : t->transfers.v[n].seen);
}

const struct client_kind client_teller = {
    "teller", start, teller_abandon, teller_fresh, teller_idle, teller_describe,
};
