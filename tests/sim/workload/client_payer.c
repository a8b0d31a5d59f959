/* Producers that send the same charges, through Kafka's protocol: at the same moment, soon after each other, and much
 * later. They use the teller's connections, which lose answers and deliver requests late. With --schedule they
 * write to a schedule topic instead. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "proto/base/murmur2.h"
#include "proto/kafka/messages/create_topics.h"
#include "proto/kafka/messages/end_txn.h"
#include "proto/kafka/messages/init_producer_id.h"
#include "proto/kafka/messages/produce.h"
#include "tests/sim/workload/charges.h"
#include "tests/sim/workload/teller.h"
#include "tests/sim/workload/timeouts.h"

#define TICK_MS 40
#define REQUEST_MS 400
#define TRANSACTION_MS 60000
#define TIMEOUTS_TRANSACTION_MS 3000 /* the last ones are left open, and hold up deliveries */

struct payer {
    struct teller t; /* its steps are INIT, FIRST (a batch) and END */
    struct charges *all;
    enum { TRANSACTIONAL, IDEMPOTENT, PLAIN, MANNERS } manner;
    char id[16];
    struct charge *charge; /* that has no answer yet */
    uint64_t acked_ns;
};

static struct payer *payer_of(struct teller *t)
{
    return container_of(t, struct payer, t);
}

static struct kafka_string transaction_of(const struct payer *p)
{
    return kafka_string(p->manner == TRANSACTIONAL ? p->id : NULL);
}

/* ---- answers ----------------------------------------------------------------------------------------------------- */

static void on_created(struct teller *t, const void *response)
{
    /* fleet_once.c notices the topic */
}

/* Both answers of the coordinator give the next epoch. */
static void go_on_as(struct teller *t, int16_t code, int64_t id, int16_t epoch)
{
    if (code == 0) {
        t->self = (struct identity){.id = id, .epoch = epoch};
        t->step = STEP_FIRST;
    } else if (kafka_error_retriable(code) && code != KAFKA_ERROR_CONCURRENT_TRANSACTIONS) {
        t->coordinator_node = t->coordinator_node % t->w->n_nodes + 1;
    } else if (code != KAFKA_ERROR_CONCURRENT_TRANSACTIONS) {
        t->step = STEP_INIT;
    }
}

static void on_init(struct teller *t, const void *response)
{
    static const struct kafka_init_producer_id_response lost = {.error_code = KAFKA_ERROR_NETWORK_EXCEPTION};
    const struct kafka_init_producer_id_response *r = response == NULL ? &lost : response;

    go_on_as(t, r->error_code, r->producer_id, r->producer_epoch);
}

static void on_ended(struct teller *t, const void *response)
{
    static const struct kafka_end_txn_response lost = {.error_code = KAFKA_ERROR_NETWORK_EXCEPTION};
    const struct kafka_end_txn_response *r = response == NULL ? &lost : response;

    oracle_counts(t->w->oracle)->txn_commits += r->error_code == 0 && t->commit;
    oracle_counts(t->w->oracle)->txn_aborts += r->error_code == 0 && !t->commit;
    go_on_as(t, r->error_code, r->producer_id, r->producer_epoch);
}

/* A copy of the batch may still arrive, so its sequence number is not used again. */
static void give_up(struct payer *p)
{
    p->charge = NULL;
    p->t.commit = false;
    p->t.step = p->manner == TRANSACTIONAL ? STEP_END : p->manner == IDEMPOTENT ? STEP_INIT : STEP_FIRST;
}

static void on_produced(struct teller *t, const void *response)
{
    const struct kafka_produce_response *r = response;
    int16_t code = r == NULL ? KAFKA_ERROR_NETWORK_EXCEPTION : r->responses[0].partition_responses[0].error_code;
    struct payer *p = payer_of(t);
    struct charge *c = p->charge;

    oracle_trace(t->w->oracle, "%s: batch %td at n%u: %d", p->id, c - p->all->sent, t->channels[TO_LEADER].node, code);
    if (code == 0) {
        int64_t offset = r->responses[0].partition_responses[0].base_offset;
        if (p->all->timeouts != NULL) {
            timeouts_acknowledged(p->all->timeouts, offset, c->n);
        } else {
            charges_acknowledged(p->all, c, offset);
        }
        t->self.sequence[0] += c->n;
        t->commit = teller_random(t, 3) != 0;
        t->step = p->manner == TRANSACTIONAL && teller_random(t, 2) == 0 ? STEP_END : STEP_FIRST;
        p->acked_ns = sim_world_now(t->w->world);
        p->charge = NULL;
    } else if (code == KAFKA_ERROR_INVALID_RECORD && p->all->timeouts == NULL) {
        charges_refused(p->all, c);
        p->charge = NULL;
        if (c->attempts > 1) {
            give_up(p);
        }
    } else if (kafka_error_retriable(code)) {
        t->leaders[0] = code == KAFKA_ERROR_NOT_ENOUGH_REPLICAS ? t->leaders[0] : 0;
        if (p->manner == TRANSACTIONAL && teller_random(t, 3) == 0) {
            give_up(p); /* two transactions may wait for each other */
        }
    } else if (p->manner == TRANSACTIONAL && code != KAFKA_ERROR_OUT_OF_ORDER_SEQUENCE_NUMBER) {
        give_up(p);
    } else {
        oracle_violation(t->w->oracle, "once: %s gets the fatal error %d", p->id, code);
    }
}

/* ---- requests ---------------------------------------------------------------------------------------------------- */

/* With a header, several values share a key. */
static uint16_t key_of(const struct charges *all, uint16_t value)
{
    return all->by_header ? value / 4 : value;
}

static bool is_at_home(const struct charges *all, uint16_t value)
{
    uint16_t key = key_of(all, value);

    return murmur2_partition(&key, sizeof key, CHARGES_PARTITIONS) == 0;
}

static uint16_t draw_value(struct payer *p, bool repeats)
{
    struct charges *all = p->all;

    if (repeats && all->n_sent > 1) {
        uint64_t reach = teller_random(&p->t, 2) == 0 && all->n_sent > 3 ? 3 : all->n_sent;
        const struct charge *c = &all->sent[all->n_sent - 1 - teller_random(&p->t, reach)];
        if (c->n > 0) {
            return c->values[teller_random(&p->t, (uint64_t)c->n)];
        }
    }
    while (!is_at_home(all, (uint16_t)all->n_values) && teller_random(&p->t, 500) != 0) {
        all->n_values++;
    }
    assert(all->n_values < CHARGE_VALUES_MAX);
    return (uint16_t)all->n_values++;
}

static struct charge *draw_charge(struct payer *p)
{
    struct charge *c = &p->all->sent[p->all->n_sent++];
    struct teller *t = &p->t;
    int32_t n = teller_random(t, 3) == 0 ? 1 : 1 + (int32_t)teller_random(t, CHARGE_RECORDS_MAX);
    uint64_t thirds = teller_random(t, 2) == 0 ? 0 : 1 + teller_random(t, 3); /* of its records are repeats */

    assert(p->all->n_sent < CHARGES_MAX);
    for (; p->all->timeouts != NULL && c->n < 1 + n % TIMEOUTS_BATCH_MAX; c->n++) {
        c->values[c->n] = timeouts_draw(p->all->timeouts, env_random(t->env));
    }
    for (; p->all->timeouts == NULL && c->n < n; c->n++) {
        c->values[c->n] = draw_value(p, teller_random(t, 3) < thirds);
        c->misplaced |= !is_at_home(p->all, c->values[c->n]);
    }
    c->stamp = (struct record_batch_stamp){t->self.id, t->self.epoch, p->manner == PLAIN ? -1 : t->self.sequence[0],
                                           p->manner == TRANSACTIONAL ? RECORD_ATTRIBUTE_TRANSACTIONAL : 0,
                                           teller_random(t, 8) == 0 ? CODEC_ZSTD : CODEC_NONE};
    c->sent_ms = sim_world_wall_ms(t->w->world);
    return c;
}

static struct kafka_bytes encode(const struct charges *all, const struct charge *c, uint8_t out[TELLER_REQUEST_MAX])
{
    struct codec_scratch scratch;
    struct record_builder b;
    size_t size = 0;
    int rv = 0;

    record_builder_init(&b, out, TELLER_REQUEST_MAX);
    for (int32_t i = 0; i < c->n && rv == 0; i++) {
        struct record_header header = {(const uint8_t *)CHARGES_HEADER, (const uint8_t *)&c->values[i], 1, 2};
        uint16_t key = key_of(all, c->values[i]);
        rv = all->timeouts != NULL
                 ? timeouts_append(all->timeouts, c->values[i], c - all->sent, &b)
                 : record_builder_append(&b, &key, 2, &c->values[i], 2, &header, all->by_header, c - all->sent);
    }
    codec_scratch_init(&scratch, 0);
    rv = rv != 0 ? rv : record_builder_finish(&b, &c->stamp, &scratch, &out, &size);
    codec_scratch_close(&scratch);
    assert(rv == 0);
    return (struct kafka_bytes){out, (int32_t)size};
}

static void produce(struct payer *p)
{
    uint8_t batch[TELLER_REQUEST_MAX];
    struct kafka_produce_request_partition partition = {.records = encode(p->all, p->charge, batch)};
    struct kafka_produce_request_topic topic = {
        .name = kafka_string(p->all->topic), .partition_data = &partition, .partition_data_count = 1};
    struct kafka_produce_request m = {transaction_of(p), -1, REQUEST_MS, &topic, 1};

    p->charge->attempts++;
    channel_ask(&p->t.channels[TO_LEADER], p->t.leaders[0], KAFKA_API_PRODUCE, 12, &m, on_produced);
}

/* Records are deleted long before their values. */
static void create_topic(struct payer *p)
{
    char window[24];
    struct kafka_create_topics_request_config configs[] = {
        {kafka_string("once.window.ms"), kafka_string(NULL)},
        {kafka_string("once.by"), kafka_string(p->all->by_header ? "header:" CHARGES_HEADER : "key")},
        {kafka_string("once.repeat"), kafka_string(p->all->refuses ? "refuse" : "drop")},
        {kafka_string("retention.bytes"), kafka_string("1000")},
        {kafka_string("retention.ms"), kafka_string("-1")},
    };
    struct kafka_create_topics_request_topic topic = {.name = kafka_string(p->all->topic),
                                                      .num_partitions = CHARGES_PARTITIONS,
                                                      .replication_factor = (int16_t)p->t.w->replication,
                                                      .configs = configs,
                                                      .configs_count = sizeof configs / sizeof *configs};
    struct kafka_create_topics_request m = {.topics = &topic, .topics_count = 1, .timeout_ms = REQUEST_MS};

    snprintf(window, sizeof window, "%lld", (long long)p->all->window_ms);
    configs[0].value = kafka_string(window);
    channel_ask(&p->t.channels[TO_COORDINATOR], 1, KAFKA_API_CREATE_TOPICS, 2, &m, on_created);
}

/* First the target. The schedule topic is compacted all the time. */
static void create_schedule(struct payer *p)
{
    struct kafka_create_topics_request_config once = {kafka_string("once.by"), kafka_string("header:" CHARGES_HEADER)};
    struct kafka_create_topics_request_config configs[] = {
        {kafka_string("schedule.target"), kafka_string(TIMEOUTS_TARGET)},
        {kafka_string("segment.bytes"), kafka_string("100")},
        {kafka_string("segment.ms"), kafka_string("100")},
        {kafka_string("min.cleanable.dirty.ratio"), kafka_string("0.1")},
        {kafka_string("delete.retention.ms"), kafka_string("50")},
    };
    bool is_target = p->all->timeouts->groups[1] == 0;
    struct kafka_create_topics_request_topic topic = {
        .name = kafka_string(is_target ? TIMEOUTS_TARGET : p->all->topic),
        .num_partitions = is_target ? TIMEOUTS_TARGETS : 1,
        .replication_factor = (int16_t)p->t.w->replication,
        .configs = is_target ? &once : configs,
        .configs_count = is_target ? p->all->timeouts->target_has_once : (int32_t)(sizeof configs / sizeof *configs)};
    struct kafka_create_topics_request m = {.topics = &topic, .topics_count = 1, .timeout_ms = REQUEST_MS};

    channel_ask(&p->t.channels[TO_COORDINATOR], 1, KAFKA_API_CREATE_TOPICS, 2, &m, on_created);
}

static void tick(void *data)
{
    struct payer *p = data;
    struct teller *t = &p->t;
    struct channel *coordinator = &t->channels[TO_COORDINATOR];

    channels_deliver_late(t, false);
    if (!channel_is_free(coordinator) || !channel_is_free(&t->channels[TO_LEADER]) || t->w->stop) {
        return;
    }
    if (p->all->group == 0) {
        (p->all->timeouts != NULL ? create_schedule : create_topic)(p);
    } else if (t->step == STEP_INIT) {
        int32_t timeout_ms = p->all->timeouts != NULL ? TIMEOUTS_TRANSACTION_MS : TRANSACTION_MS;
        struct kafka_init_producer_id_request m = {transaction_of(p), timeout_ms, -1, -1};
        channel_ask(coordinator, t->coordinator_node, KAFKA_API_INIT_PRODUCER_ID, 4, &m, on_init);
    } else if (t->step == STEP_END) {
        struct kafka_end_txn_request m = {transaction_of(p), t->self.id, t->self.epoch, t->commit};
        channel_ask(coordinator, t->coordinator_node, KAFKA_API_END_TXN, 5, &m, on_ended);
    } else if (t->leaders[0] == 0) {
        teller_look(t);
    } else {
        p->charge = p->charge != NULL ? p->charge : draw_charge(p);
        produce(p);
    }
}

/* ---- life -------------------------------------------------------------------------------------------------------- */

static void *start(struct env *env, struct workload *w, struct charges *all)
{
    struct payer *p = calloc(1, sizeof *p);

    assert(p != NULL);
    p->all = all;
    p->manner = p->all->payers % MANNERS;
    snprintf(p->id, sizeof p->id, "%s-%u", all->timeouts != NULL ? "timer" : "payer", p->all->payers++);
    p->t = (struct teller){.env = env,
                           .w = w,
                           .topic = all->topic,
                           .trouble_percent = 4,
                           .request_ms = REQUEST_MS,
                           .exists = true,
                           .coordinator_node = 1,
                           .group_node = 1,
                           .step = p->manner == PLAIN ? STEP_FIRST : STEP_INIT,
                           .self = {.id = -1, .epoch = -1}};
    channels_open(&p->t);
    p->t.channels[TO_COORDINATOR].unreliable = false; /* --bank looks into that */
    client_tick_start(&p->t.tick, env, client_pace_ms(w, TICK_MS), tick, p);
    return p;
}

static void abandon(void *client)
{
    channels_abandon(client);
    free(client);
}

static bool fresh(const void *client)
{
    const struct payer *p = client;

    return p->acked_ns > p->t.w->healed_ns;
}

static void *start_payer(struct env *env, struct workload *w)
{
    return start(env, w, w->charges);
}

static void *start_scheduler(struct env *env, struct workload *w)
{
    return start(env, w, w->schedules);
}

const struct client_kind client_payer = {.name = "payer", .start = start_payer, .abandon = abandon, .fresh = fresh};
const struct client_kind client_scheduler = {
    .name = "scheduler", .start = start_scheduler, .abandon = abandon, .fresh = fresh};
