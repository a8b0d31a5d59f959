/* A year of erasures on three simulated nodes, which are also the standby of the topic "in". A day lasts two seconds,
 * and the configs are scaled likewise. What must be gone, and what must stay, follows from the workload alone. */
#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "node/fsm/metadata/metadata_erasure.h"
#include "node/shard/partition/partition_internal.h"
#include "proto/record/record_builder.h"
#include "tests/unit/node/fixture/access_calls.h"
#include "tests/unit/node/fixture/promotion_calls.h"

#define DAY_MS INT64_C(2000)
#define STEPS (2 * 365) /* in each, one customer arrives who will be erased, and one who stays */
#define STAY_STEPS 10   /* until the request */
#define TIMER_STEPS 20
#define DEADLINE_MS (30 * DAY_MS)
#define KEY_BASE UINT32_C(0xc5a70000)
#define VALUE_BASE UINT64_C(0x9e3779b97f4a0000)

enum { REMINDERS, ORDERS, PROFILES, TIMERS, IN, TOPICS };
static const char *const names[TOPICS] = {"reminders", "orders", "profiles", "timers", "in"};

/* The customer who is erased has the number 2 * step, and the request has the number step + 1. */
static struct {
    int64_t offsets[TOPICS];
    int64_t requested_ms;
    bool was_read[TOPICS];
    bool is_on_disks;
} customers[STEPS];

static void erase(uint64_t request, const char *const *topics, size_t n, const void *key, size_t size)
{
    Cairn__Native__EraseRequest m = CAIRN__NATIVE__ERASE_REQUEST__INIT;

    m.action = n > 0 ? CAIRN__NATIVE__ERASE_ACTION__ERASE_KEYS : CAIRN__NATIVE__ERASE_ACTION__ERASE_NOW;
    m.request = request;
    m.topics = (char **)(uintptr_t)topics;
    m.n_topics = n;
    m.keys = &(ProtobufCBinaryData){size, (uint8_t *)(uintptr_t)key};
    m.n_keys = n > 0;
    protobuf_c_message_free_unpacked(ask_node(1, CALL_ERASE, &m, &cairn__native__erase_response__descriptor), NULL);
}

static void create_topic(int which, uint32_t replication)
{
    Cairn__Native__CreateTopicRequest create = CAIRN__NATIVE__CREATE_TOPIC_REQUEST__INIT;
    Cairn__Native__KeyValue config = CAIRN__NATIVE__KEY_VALUE__INIT;

    config.key = TEXT(which == TIMERS ? "schedule.target" : "cleanup.policy");
    config.value = TEXT(which == TIMERS ? "reminders" : "compact");
    create.name = TEXT(names[which]);
    create.configs = &(Cairn__Native__KeyValue *){&config};
    create.n_configs = which >= PROFILES;
    create.partitions = 1;
    create.replication = replication;
    assert_int_equal(access_call(admin, CALL_CREATE_TOPIC, &create.base), 0);
}

/* One batch with both customers of @step, or the tombstone of the first. Returns its offset. */
static int64_t write_step(int which, uint32_t step, bool is_tombstone)
{
    const struct uuid id = topic_here(names[which])->id;
    char due[24];
    struct record_header header = {(const uint8_t *)"deliver_at", (uint8_t *)due, 10, 0};
    struct door_conn *c = door_connect(&d, door_leader(&d, &id, 0));
    struct record_builder b;
    uint8_t memory[400];
    uint8_t *batch;
    int64_t offset;
    size_t size;

    header.value_length =
        snprintf(due, sizeof due, "%" PRId64, sim_world_wall_ms(d.world) + (TIMER_STEPS * DAY_MS / 2));
    record_builder_init(&b, memory, sizeof memory);
    for (uint32_t n = 2 * step; n < (2 * step) + 2 - is_tombstone; n++) {
        assert_int_equal(record_builder_append(&b, &(uint32_t){KEY_BASE + n}, 4, &(uint64_t){VALUE_BASE + n},
                                               is_tombstone ? -1 : 8, &header, which == TIMERS,
                                               sim_world_wall_ms(d.world)),
                         0);
    }
    assert_int_equal(record_builder_finish(&b, &RECORD_BATCH_PLAIN, NULL, &batch, &size), 0);
    assert_int_equal(door_wait_produce(c, door_send_produce(c, &id, 0, batch, size, 10000), PATIENCE_MS, &offset), 0);
    door_disconnect(c);
    return offset;
}

static void expect_only_the_other_customer(int which, uint32_t step)
{
    const struct uuid id = topic_here(names[which])->id;
    struct door_conn *c = door_connect(&d, door_leader(&d, &id, 0));
    struct door_fetch fetch = {.offset = customers[step].offsets[which], .part_max_bytes = 1, .max_bytes = 1};
    struct door_answer *a = door_wait(c, door_send_fetch(c, &id, &fetch), PATIENCE_MS);

    assert_non_null(a);
    for (uint64_t stays = 0; stays < 2; stays++) {
        uint64_t value = VALUE_BASE + (UINT64_C(2) * step) + stays;
        assert_int_equal(memmem(a->payload, a->header.payload_length, &value, sizeof value) != NULL, stays);
    }
    door_answer_free(a);
    door_disconnect(c);
}

struct place {
    struct sim_node *machine;
    const char *path;
};

/* It finds values, and the keys of tombstones between their two lengths. */
static void search(void *data, const char *name)
{
    struct place place = *(const struct place *)data;
    char path[ENV_PATH_MAX];

    (void)snprintf(path, sizeof path, "%s/%s", place.path, name);
    uint64_t size = sim_node_file_size(place.machine, path);
    if (size == UINT64_MAX) {
        (void)sim_node_list(place.machine, path, search, &(struct place){place.machine, path});
        return;
    }
    uint8_t *bytes = malloc(size + 1);
    size = sim_node_file_peek(place.machine, path, 0, bytes, size);
    for (uint8_t *at = bytes; at + sizeof(uint64_t) <= bytes + size; at++) {
        uint64_t word;
        memcpy(&word, at, sizeof word);
        uint64_t n = at[0] == 8 && at[5] == 1 ? (uint32_t)(word >> 8) - KEY_BASE : UINT64_MAX;
        n = word >> 16 == VALUE_BASE >> 16 ? word - VALUE_BASE : n;
        if (n / 2 < STEPS && n % 2 == 0) {
            customers[n / 2].is_on_disks = true;
        }
    }
    free(bytes);
}

static void judge(void)
{
    const struct metadata_erasure *e = metadata_fsm_erasure(newest_metadata());
    static uint64_t searched_round;

    if (searched_round != e->disks.id) {
        searched_round = e->disks.id;
        for (uint32_t step = 0; step < STEPS; step++) {
            customers[step].is_on_disks = false;
        }
        for (unsigned i = 0; i < d.n; i++) {
            (void)sim_node_list(d.nodes[i].machine, "/", search, &(struct place){d.nodes[i].machine, ""});
        }
    }
    for (uint32_t i = 0; i < e->n_results; i++) {
        const ErasureResult *r = e->results[i];
        uint32_t step = (uint32_t)r->request - 1;
        int which = (int)(i % TOPICS);
        assert_int_equal(step, i / TOPICS);
        if (r->disks_ms == 0) {
            assert_in_range(sim_world_wall_ms(d.world) - customers[step].requested_ms, 0, DEADLINE_MS);
        } else if (r->index <= searched_round && customers[step].is_on_disks) {
            fail_msg("the disks still have the customer of step %u", step);
        }
        if (r->unreadable_ms != 0 && which != PROFILES && !customers[step].was_read[which]) {
            customers[step].was_read[which] = true;
            assert_int_equal(r->records, which != REMINDERS);
            if (which == ORDERS || which == IN) {
                expect_only_the_other_customer(which, step);
            }
        }
    }
}

/* For two months, "erase now" follows each request. For the next two, only the deadline begins rounds. */
static void a_year_of_requests_meets_every_deadline(void **state)
{
    scene_open(7, 0);
    admin = door_connect_admin(&d, 1);
    for (int which = 0; which < IN; which++) {
        create_topic(which, 0);
    }
    set_mirror(false);
    set_topic_config("profiles", "delete.retention.ms", "2000");
    set_topic_config("timers", "delete.retention.ms", "2000");
    set_config("erase.deadline.ms", "60000");
    for (uint32_t step = 0; step < STEPS + 60; step++) {
        int64_t end_ms = sim_world_wall_ms(d.world) + (DAY_MS / 2);
        uint32_t leaves = step - STAY_STEPS;
        for (int which = ORDERS; step < STEPS && which <= TIMERS; which++) {
            customers[step].offsets[which] = write_step(which, step, false);
        }
        if (step < STEPS) {
            source.serials = VALUE_BASE + (UINT64_C(2) * step) - 1;
            customers[step].offsets[IN] =
                source_append(input->partitions[0], &(struct source_write){.records = 2, .key = KEY_BASE + (2 * step)})
                    ->base;
        }
        if (leaves < STEPS) {
            (void)write_step(PROFILES, leaves, true);
            customers[leaves].requested_ms = sim_world_wall_ms(d.world);
            erase(leaves + 1, names, TOPICS, &(uint32_t){KEY_BASE + (2 * leaves)}, 4);
        }
        if (step / 120 % 2 == 0) {
            erase(0, NULL, 0, NULL, 0);
        }
        judge();
        if (step % 100 == 99) {
            door_kill(&d, 2 + (step / 100 % 2));
            door_start(&d, 2 + (step / 100 % 2));
            door_run(&d, DAY_MS);
        }
        door_run(&d, end_ms > sim_world_wall_ms(d.world) ? (uint64_t)(end_ms - sim_world_wall_ms(d.world)) : 0);
    }
    assert_int_equal(metadata_fsm_erasure(newest_metadata())->n_results, STEPS * TOPICS);
    assert_true(metadata_fsm_erasure(newest_metadata())->results[(STEPS * TOPICS) - 1]->disks_ms != 0);
    assert_int_equal(partition_fsm_high_watermark(partition_here("reminders", 0)), STEPS);
    scene_close();
}

/* Both records reach the limit of deliveries, long before the round. */
static void a_record_that_is_being_erased_gets_no_dead_letter(void **state)
{
    struct uuid letters;
    struct member m;

    assert_int_equal(door_create_topic(&d, "dlq.g", 1, 3, &letters), 0);
    set_topic_config("dlq.g", "errors.deadletterqueue.group.enable", "true");
    set_config("group.g.errors.deadletterqueue.topic.name", "dlq.g");
    set_config("group.g.share.auto.offset.reset", "earliest");
    set_config("erase.deadline.ms", "2592000000");
    door_run(&d, 10000);
    write_records(&topic, 0, 2);
    erase(1, (const char *[]){"t"}, 1, "0", 1);
    for (int i = 0; i < 12; i++) {
        member_open(&m, "g", 0);
        (void)member_poll(&m);
        member_close(&m);
        door_run(&d, 31000);
    }
    assert_int_equal(partition_fsm_high_watermark(leader_partition(&letters)->fsm), 1);
}

/* A blocked link between the two leaders holds back a delivery while the third node gets the request. */
static void a_delivery_under_way_is_erased_in_its_target(void **state)
{
    create_topic(REMINDERS, 1);
    create_topic(TIMERS, 1);
    const struct uuid ids[] = {topic_here("timers")->id, topic_here("reminders")->id};
    const unsigned leaders[] = {door_leader(&d, &ids[0], 0), door_leader(&d, &ids[1], 0)};
    assert_int_not_equal(leaders[0], leaders[1]);
    door_run(&d, 5000);
    (void)write_step(TIMERS, 0, false);
    door_run(&d, (TIMER_STEPS * DAY_MS / 2) - 100);
    sim_net_block(d.world, d.nodes[leaders[0] - 1].machine, d.nodes[leaders[1] - 1].machine, true);
    door_run(&d, 300);
    struct door_conn *c = door_connect(&d, 6 - leaders[0] - leaders[1]);
    Cairn__Native__EraseRequest m = CAIRN__NATIVE__ERASE_REQUEST__INIT;
    m.action = CAIRN__NATIVE__ERASE_ACTION__ERASE_KEYS;
    m.topics = (char *[]){TEXT("timers"), TEXT("reminders")};
    m.n_topics = 2;
    m.keys = &(ProtobufCBinaryData){4, (uint8_t *)&(uint32_t){KEY_BASE}};
    m.n_keys = 1;
    uint32_t call = door_send(c, CALL_ERASE, &m.base, NULL, 0);
    door_run(&d, 300);
    assert_int_equal(partition_fsm_high_watermark(leader_partition(&ids[1])->fsm), 0);
    sim_net_heal(d.world);
    assert_int_equal(access_wait(c, call), 0);
    door_run(&d, 20000);
    assert_int_equal(partition_fsm_high_watermark(leader_partition(&ids[1])->fsm), 2);
    expect_only_the_other_customer(REMINDERS, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_record_that_is_being_erased_gets_no_dead_letter, setup, teardown),
        cmocka_unit_test_setup_teardown(a_delivery_under_way_is_erased_in_its_target, setup, teardown),
        cmocka_unit_test(a_year_of_requests_meets_every_deadline),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
