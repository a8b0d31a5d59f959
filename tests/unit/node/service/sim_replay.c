/* A member of the group "g" reports each failure twice, without transactions, while nodes die. In between it crashes,
 * or the group is rewound in one of many ways. The oracle counts what arrives in g.retry and dlq.g: one record for each
 * failure after a rewind, none for a report that a crash has repeated, and one for each origin that is redriven.
 * Usage: sim_replay [FIRST_SEED [SEEDS]] */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/service/consumer/service_group.h"
#include "node/shard/partition/partition_internal.h"
#include "proto/native/merge.h"
#include "proto/record/record_builder.h"
#include "tests/sim/world/rng.h"
#include "tests/unit/node/fixture/access_calls.h"
#include "tests/unit/node/fixture/queue_calls.h"

#define NODES 3
#define SETTLE_MS 4000 /* more than an election and the first delay */
#define HEADERS_MAX 8

/* Between the two reports: the member (c)ommits past the record or just (b)efore it, (l)eaves, (j)oins, or (r)eports
 * once more. An operator re(s)ets the offset, (f)orgets it or (d)eletes the group, or it e(x)pires. */
static const struct event {
    const char *name;
    const char *steps;
    bool is_rewind;
} events[] = {
    {"a crash", "lj", false},
    {"two crashes", "ljrlj", false},
    {"a crash, and a commit of earlier records", "ljb", false},
    {"a seek", "c", true},
    {"a seek before the commit", "", true},
    {"a seek at the assignment", "clj", true},
    {"a seek after a rebalance", "ljc", true},
    {"a seek after a crash", "ljrbc", true},
    {"a reset", "clsj", true},
    {"a reset before the commit", "lsj", true},
    {"deleted offsets", "clfj", true},
    {"a deleted group", "cldj", true},
    {"expired offsets", "xj", true},
};
#define EVENTS (sizeof events / sizeof events[0])

static struct sim_rng rng;
static struct uuid failed, retry, dead;
static int32_t epoch;
static unsigned members;
static char member[16];
static int64_t current; /* the offset of the record that fails */
static bool is_final;

static void require(bool holds, const char *what, const char *problem)
{
    if (!holds) {
        fail_msg("FAIL seed=%" PRIu64 " after %s: %s", d.seed, what, problem);
    }
}

static int64_t end_of(const struct uuid *id)
{
    return partition_fsm_high_watermark(leader_partition(id)->fsm);
}

static void restart_a_node(void)
{
    unsigned node = (unsigned)sim_rng_range(&rng, 1, NODES);

    door_run(&d, sim_rng_range(&rng, 0, 5));
    door_kill(&d, node);
    door_run(&d, sim_rng_range(&rng, 0, 3000));
    door_start(&d, node);
    door_run(&d, SETTLE_MS);
    admin = door_connect_admin(&d, 1);
}

/* ---- the member and the operator --------------------------------------------------------------------------------- */

static void call_coordinator(uint16_t call, const ProtobufCMessage *request)
{
    struct door_conn *c = door_connect(&d, coordinator_of("g"));

    require(access_call(c, call, request) == 0, request->descriptor->short_name, "the coordinator has refused it");
    door_disconnect(c);
}

static void heartbeat(int32_t with_epoch)
{
    Cairn__Native__ConsumerHeartbeatRequest m = CAIRN__NATIVE__CONSUMER_HEARTBEAT_REQUEST__INIT;
    char *topics[] = {TEXT("t"), TEXT("g.retry")};

    m.group = TEXT("g");
    m.member = member;
    m.epoch = with_epoch;
    m.topics = topics;
    m.n_topics = 2;
    m.rebalance_timeout_ms = m.session_timeout_ms = 600000;
    Cairn__Native__ConsumerHeartbeatResponse *r = ask_node(coordinator_of("g"), CALL_CONSUMER_HEARTBEAT, &m,
                                                           &cairn__native__consumer_heartbeat_response__descriptor);
    epoch = r->epoch;
    message_free(r);
}

static void join(void)
{
    (void)snprintf(member, sizeof member, "m%u", ++members);
    heartbeat(0);
}

static void commit(struct uuid *id, int64_t offset, bool as_member, int64_t retention_ms)
{
    Cairn__Native__CommitOffsetsRequest m = CAIRN__NATIVE__COMMIT_OFFSETS_REQUEST__INIT;
    Cairn__Native__CommitOffset part = CAIRN__NATIVE__COMMIT_OFFSET__INIT;
    Cairn__Native__CommitOffset *parts = &part;

    part.topic_id = (ProtobufCBinaryData){sizeof id->bytes, id->bytes};
    part.offset = offset;
    m.group = TEXT("g");
    m.member = as_member ? member : TEXT("");
    m.generation = as_member ? epoch : -1;
    m.retention_ms = retention_ms;
    m.offsets = &parts;
    m.n_offsets = 1;
    call_coordinator(CALL_COMMIT_OFFSETS, &m.base);
}

static void delete_offset(void)
{
    Cairn__Native__DeleteOffsetsRequest m = CAIRN__NATIVE__DELETE_OFFSETS_REQUEST__INIT;
    Cairn__Native__GroupPartition part = CAIRN__NATIVE__GROUP_PARTITION__INIT;
    Cairn__Native__GroupPartition *parts = &part;

    part.topic_id = (ProtobufCBinaryData){sizeof topic.bytes, topic.bytes};
    m.group = TEXT("g");
    m.partitions = &parts;
    m.n_partitions = 1;
    call_coordinator(CALL_DELETE_OFFSETS, &m.base);
}

static void delete_group(void)
{
    Cairn__Native__DeleteGroupsRequest m = CAIRN__NATIVE__DELETE_GROUPS_REQUEST__INIT;
    char *name = TEXT("g");

    m.groups = &name;
    m.n_groups = 1;
    call_coordinator(CALL_DELETE_GROUPS, &m.base);
}

static void let_offsets_expire(void)
{
    Cairn__Native__FetchOffsetsRequest m = CAIRN__NATIVE__FETCH_OFFSETS_REQUEST__INIT;

    commit(&topic, current + 1, true, 1);
    commit(&retry, end_of(&retry), true, 1);
    heartbeat(-1);
    door_run(&d, CONSUMER_EXPIRE_EVERY_MS + SETTLE_MS);
    admin = door_connect_admin(&d, 1); /* the old connection was idle for too long */
    m.group = TEXT("g");
    Cairn__Native__FetchOffsetsResponse *r =
        ask_node(coordinator_of("g"), CALL_FETCH_OFFSETS, &m, &cairn__native__fetch_offsets_response__descriptor);
    require(r->n_offsets == 1 && memcmp(r->offsets[0]->topic_id.data, retry.bytes, sizeof retry.bytes) == 0,
            "the retention of offsets", "the offset in g.retry must be the only one that is left");
    message_free(r);
}

/* @more has further names and values of headers, each after a blank. */
static void report(const char *more)
{
    struct door_conn *c = door_connect(&d, door_leader(&d, &failed, 0));
    struct record_header headers[HEADERS_MAX];
    struct record_builder b;
    uint8_t memory[512];
    char text[200];
    int32_t n = 0;
    uint8_t *batch;
    size_t size;

    (void)snprintf(text, sizeof text, "failed_at t/0/%" PRId64 "%s%s", current, is_final ? " failure_final 1" : "",
                   more);
    for (char *rest = text; rest != NULL; n++) {
        const char *name = strsep(&rest, " ");
        const char *value = strsep(&rest, " ");
        headers[n] = (struct record_header){(const uint8_t *)name, (const uint8_t *)value, (int32_t)strlen(name),
                                            (int32_t)strlen(value)};
    }
    record_builder_init(&b, memory, sizeof memory);
    int rv = record_builder_append(&b, "key", 3, "value", 5, headers, n, sim_world_wall_ms(d.world));
    assert(rv == 0);
    rv = record_builder_finish(&b, &RECORD_BATCH_PLAIN, NULL, &batch, &size);
    assert(rv == 0);
    rv = door_wait_produce(c, door_send_produce(c, &failed, 0, batch, size, 10000), 60000, NULL);
    require(rv == 0, "a report", "g.failed has refused it");
    door_disconnect(c);
}

static void take_step(char step)
{
    switch (step) {
    case 'c':
    case 'b':
        commit(&topic, current + (step == 'c'), true, 0);
        break;
    case 'l':
        heartbeat(-1);
        break;
    case 'j':
        join();
        break;
    case 'r':
        report("");
        break;
    case 's':
        commit(&topic, current, false, 0);
        break;
    case 'f':
        delete_offset();
        break;
    case 'd':
        delete_group();
        break;
    default:
        let_offsets_expire();
    }
    door_run(&d, sim_rng_range(&rng, 50, 500));
}

/* ---- the oracle -------------------------------------------------------------------------------------------------- */

static void play(const struct event *e)
{
    is_final = sim_rng_range(&rng, 0, 1) == 0;
    const struct uuid *target = is_final ? &dead : &retry;
    int64_t before = end_of(target);

    current += 10;
    report("");
    door_run(&d, SETTLE_MS);
    require(end_of(target) == before + 1, "a first failure", "it needs one retry or dead letter");
    for (const char *step = e->steps; *step != '\0'; step++) {
        take_step(*step);
    }
    if (sim_rng_range(&rng, 0, 3) == 0) {
        restart_a_node();
    }
    report("");
    commit(&topic, current + 1, true, 0); /* at once, so the coordinator may know it before it is asked */
    if (sim_rng_range(&rng, 0, 3) == 0) {
        restart_a_node();
    }
    door_run(&d, SETTLE_MS);
    require(end_of(target) == before + 1 + e->is_rewind, e->name,
            e->is_rewind ? "the second failure needs one retry or dead letter" : "the repeated report was not dropped");
}

static void redrive(int64_t origins)
{
    Cairn__Native__DeadLettersRequest m = CAIRN__NATIVE__DEAD_LETTERS_REQUEST__INIT;
    int64_t before = end_of(&retry);

    m.group = TEXT("g");
    m.action = LETTERS_REDRIVE;
    for (size_t n = 1; n > 0;) {
        m.max_letters = (uint32_t)sim_rng_range(&rng, 1, 3);
        Cairn__Native__DeadLettersResponse *r =
            ask_node(1, CALL_DEAD_LETTERS, &m, &cairn__native__dead_letters_response__descriptor);
        n = r->n_letters + (r->next != NULL);
        message_free(r);
        if (sim_rng_range(&rng, 0, 2) == 0) {
            restart_a_node();
        }
    }
    door_run(&d, SETTLE_MS);
    require(end_of(&retry) == before + origins, "a redrive", "each origin must be delivered once");
}

static void pass_headers_on(void)
{
    int64_t before = end_of(&retry);

    is_final = false;
    current += 10;
    report(" group g original_topic t original_partition 0 original_offset 1 attempts 23");
    door_run(&d, SETTLE_MS);
    require(end_of(&retry) == before + 1, "passing headers on", "the new record needs attempts of its own");
}

static void create_queue_topic(const char *name, struct uuid *id)
{
    require(door_create_topic(&d, name, 1, NODES, id) == 0, name, "it cannot be created");
    set_topic_config(name, "errors.deadletterqueue.group.enable", "true");
}

static void run_seed(uint64_t seed)
{
    size_t order[EVENTS];
    int64_t origins = 0;

    sim_rng_init(&rng, seed);
    door_defaults(&d);
    d.seed = seed;
    d.shards = 2;
    door_open(&d, NODES);
    admin = door_connect_admin(&d, 1);
    require(door_create_topic(&d, "t", 1, NODES, &topic) == 0, "t", "it cannot be created");
    require(door_produce(admin, &topic, 0, 10) == 0, "t", "it takes no record"); /* so its age is known */
    create_queue_topic("g.failed", &failed);
    create_queue_topic("g.retry", &retry);
    create_queue_topic("dlq.g", &dead);
    set_config("group.g.retries.enable", "true");
    join();
    for (size_t i = 0; i < EVENTS; i++) {
        size_t other = sim_rng_range(&rng, 0, i);
        order[i] = other < i ? order[other] : i;
        order[other] = i;
    }
    for (size_t i = 0; i < EVENTS; i++) {
        play(&events[order[i]]);
        origins += is_final;
        if (i == EVENTS - 1 || sim_rng_range(&rng, 0, 5) == 0) {
            redrive(origins);
            origins = 0;
        }
    }
    pass_headers_on();
    door_close(&d);
}

static uint64_t first_seed = 1;
static uint64_t seeds = 2;

static void every_failure_gets_one_retry(void **state)
{
    for (uint64_t seed = first_seed; seed < first_seed + seeds; seed++) {
        run_seed(seed);
    }
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(every_failure_gets_one_retry)};

    first_seed = argc > 1 ? strtoull(argv[1], NULL, 10) : first_seed;
    seeds = argc > 2 ? strtoull(argv[2], NULL, 10) : seeds;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
