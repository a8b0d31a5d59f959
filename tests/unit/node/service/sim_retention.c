/* I19: records go only because somebody has plainly said so. For weeks, on a node with the default configs, producers
 * write records with all kinds of timestamps, and clients change configs in every way. An oracle that knows only what
 * they did says how far the log start may have moved, and how far it must have.
 *
 * usage: sim_retention [FIRST_SEED [SEEDS]] */
#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include <cmocka.h>

#include "node/kafka/kafka_config.h"
#include "proto/kafka/messages/alter_configs.h"
#include "tests/sim/world/rng.h"
#include "tests/unit/node/fixture/access_calls.h"
#include "tests/unit/node/fixture/kafka_calls.h"

#define MINUTE_MS INT64_C(60000)
#define HOUR_MS (60 * MINUTE_MS)
#define DAY_MS (24 * HOUR_MS)
#define DELAY_MS ((int64_t)SHARD_RETENTION_CHECK_MS)
#define FOREVER (INT64_MAX / 2)
#define STEPS 200
#define RECORDS_MAX 100 /* so few that retention can delete each one by itself */
#define PICK(array) ((array)[sim_rng_below(&rng, sizeof(array) / sizeof((array)[0]))])

static uint64_t first_seed = 1;
static uint64_t n_seeds = 2;
static uint64_t seed;
static struct sim_rng rng;

/* ---- the oracle ---- */

static struct oracle_state {
    int64_t aged_from_ms[RECORDS_MAX]; /* the later of a record's timestamp and its arrival */
    int64_t n_records;
    struct {
        int64_t retention_ms;
        int64_t until_ms; /* it protects records until then */
    } replaced[STEPS];
    size_t n_replaced;
    int64_t retention_ms; /* as configured */
    int64_t allowed_start;
} oracle;

static int64_t now_ms(void)
{
    return sim_world_wall_ms(d.world);
}

static int64_t configured_retention_ms(void)
{
    const struct metadata_topic *t = metadata_fsm_topic(cluster_metadata(node_cluster(d.nodes[0].node)), &topic);

    return t->rules.retention_ms < 0 ? FOREVER : t->rules.retention_ms;
}

/* The first record that is not older than @retention_ms at @at_ms. */
static int64_t first_young(int64_t retention_ms, int64_t at_ms)
{
    int64_t offset = oracle.allowed_start;

    while (offset < oracle.n_records && at_ms - oracle.aged_from_ms[offset] > retention_ms) {
        offset++;
    }
    return offset;
}

static int64_t log_start(void)
{
    struct kafka_list_offsets_response_partition answer = list_offset(NEWEST, 0, -2);

    assert_int_equal(answer.error_code, 0);
    return answer.offset;
}

/* Call it before each change too, because a change can raise the limit. */
static void note_what_may_go(void)
{
    int64_t retention_ms = oracle.retention_ms;

    for (size_t i = 0; i < oracle.n_replaced; i++) {
        if (now_ms() < oracle.replaced[i].until_ms) {
            retention_ms = MAX(retention_ms, oracle.replaced[i].retention_ms);
        }
    }
    oracle.allowed_start = first_young(retention_ms, now_ms());
}

static void check_nothing_is_lost(void)
{
    int64_t start = log_start();

    note_what_may_go();
    if (start > oracle.allowed_start) {
        fail_msg("seed %" PRIu64 ": the log starts at %" PRId64 ", but nobody has asked to delete offset %" PRId64,
                 seed, start, oracle.allowed_start);
    }
    oracle.allowed_start = start; /* what has not gone yet is protected again by a higher limit */
}

static void check_expired_are_gone(int64_t at_ms)
{
    check_nothing_is_lost();
    if (first_young(oracle.retention_ms, at_ms) > oracle.allowed_start) {
        fail_msg("seed %" PRIu64 ": offset %" PRId64 " has expired, but is still there", seed, oracle.allowed_start);
    }
}

/* A client has changed a config, with a request that it sent at @sent_ms. */
static void note_change(int64_t sent_ms)
{
    check_nothing_is_lost();
    oracle.replaced[oracle.n_replaced].retention_ms = oracle.retention_ms;
    oracle.replaced[oracle.n_replaced++].until_ms = sent_ms + DELAY_MS;
    oracle.retention_ms = configured_retention_ms();
}

/* ---- what happens ---- */

static const char *any_retention(void)
{
    static const char *const values[] = {"7", "7", "3600000", "172800000", "2592000000", "-1", "-1"};

    return PICK(values);
}

static void write_record(void)
{
    static const int64_t ages_ms[] = {0, 30 * DAY_MS, 400 * DAY_MS, -30 * MINUTE_MS};
    int64_t sent_ms = now_ms();
    int64_t timestamp = sent_ms - PICK(ages_ms);

    if (oracle.n_records < RECORDS_MAX) {
        assert_int_equal(produce_one(0, 100, timestamp), oracle.n_records);
        oracle.aged_from_ms[oracle.n_records++] = MAX(sent_ms, timestamp);
    }
}

static void change_topic(void)
{
    int64_t sent_ms = now_ms();

    switch (sim_rng_below(&rng, 6)) {
    case 0:
        assert_int_equal(set_config("retention.ms", NULL, DELETE), 0);
        break;
    case 1:
        assert_int_equal(set_config("cleanup.policy", sim_rng_below(&rng, 3) == 0 ? "" : "delete", SET), 0);
        break;
    default:
        assert_int_equal(set_config("retention.ms", any_retention(), SET), 0);
    }
    note_change(sent_ms);
}

static void change_default(void)
{
    int64_t sent_ms = now_ms();

    assert_int_equal(set_config_of(KAFKA_RESOURCE_BROKER, "", "log.retention.ms", any_retention(), SET), 0);
    note_change(sent_ms);
}

static void replace_configs(int8_t type, const char *name, const char *key)
{
    struct kafka_alter_configs_request_config config = {.name = kafka_string(key), .value = kafka_string("9999")};
    struct kafka_alter_configs_request_resource resource = {
        .resource_type = type, .resource_name = kafka_string(name), .configs = &config, .configs_count = 1};
    struct kafka_alter_configs_request m = {.resources = &resource, .resources_count = 1};
    struct kafka_alter_configs_response r;
    int64_t sent_ms = now_ms();

    kafka_door_ask(&k, KAFKA_API_ALTER_CONFIGS, 1, &m, &r);
    assert_int_equal(r.responses[0].error_code, 0);
    if (configured_retention_ms() < oracle.retention_ms) {
        fail_msg("seed %" PRIu64 ": a request for %s has shortened the retention", seed, key);
    }
    note_change(sent_ms);
}

static void use_older_call(void)
{
    if (sim_rng_below(&rng, 2) == 0) {
        replace_configs(KAFKA_RESOURCE_TOPIC, "t", "max.message.bytes");
    } else {
        replace_configs(KAFKA_RESOURCE_BROKER, "", "num.partitions");
    }
}

static void confirm_change(void)
{
    Cairn__Native__AlterTopicRequest m = CAIRN__NATIVE__ALTER_TOPIC_REQUEST__INIT;
    Cairn__Native__KeyValue config = CAIRN__NATIVE__KEY_VALUE__INIT;
    struct door_conn *c = door_connect(&d, 1);

    config.key = (char *)(uintptr_t)"retention.ms";
    config.value = (char *)(uintptr_t)any_retention();
    m.name = (char *)(uintptr_t)"t";
    m.configs = &(Cairn__Native__KeyValue *){&config};
    m.n_configs = 1;
    m.confirmed = true;
    int64_t sent_ms = now_ms();
    assert_int_equal(access_call(c, CALL_ALTER_TOPIC, &m.base), 0);
    door_disconnect(c);
    bool has_changed = configured_retention_ms() != oracle.retention_ms;
    oracle.n_replaced = 0;
    oracle.retention_ms = configured_retention_ms();
    door_run(&d, 1000);
    if (has_changed) { /* otherwise records expire at the next regular check */
        check_expired_are_gone(sent_ms - 1000);
    }
}

static void wait_briefly(void)
{
    door_run(&d, sim_rng_range(&rng, 1000, DELAY_MS / 2));
}

static void wait_for_retention(void)
{
    int64_t began_ms = now_ms();

    door_run(&d, DELAY_MS + DELAY_MS / 8);
    check_expired_are_gone(began_ms - 1000);
}

/* Days pass quickly while nothing runs. */
static void restart(void)
{
    static const int64_t pauses_ms[] = {1000, DAY_MS, 3 * DAY_MS};

    kafka_door_close(&k);
    door_kill(&d, 1);
    door_run(&d, (uint64_t)PICK(pauses_ms));
    door_start(&d, 1);
    assert_int_equal(door_leader(&d, &topic, 0), 1);
    door_run(&d, 5000);
    kafka_door_open(&k, &d, 1);
}

static void run_seed(void)
{
    static void (*const steps[])(void) = {write_record, write_record,   write_record,      write_record, change_topic,
                                          change_topic, change_topic,   change_default,    wait_briefly, use_older_call,
                                          restart,      confirm_change, wait_for_retention};

    sim_rng_init(&rng, seed);
    assert_int_equal(setup(NULL), 0);
    oracle = (struct oracle_state){.retention_ms = configured_retention_ms()};
    for (int i = 0; i < STEPS; i++) {
        PICK(steps)();
        door_run(&d, 100);
        check_nothing_is_lost();
    }
    assert_true(oracle.allowed_start > 0);
    assert_int_equal(teardown(NULL), 0);
}

static void records_go_only_because_somebody_has_said_so(void **state)
{
    for (seed = first_seed; seed < first_seed + n_seeds; seed++) {
        run_seed();
    }
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(records_go_only_because_somebody_has_said_so)};

    if (argc > 1) {
        first_seed = strtoull(argv[1], NULL, 10);
        n_seeds = argc > 2 ? strtoull(argv[2], NULL, 10) : 1;
    }
    return cmocka_run_group_tests(tests, NULL, NULL);
}
