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
#include "node/shard/schedule/schedule_status.h"
#include "proto/record/record_builder.h"
#include "tests/sim/world/search.h"
#include "tests/unit/node/fixture/access_calls.h"
#include "tests/unit/node/fixture/promotion_calls.h"

#define DAY_MS INT64_C(2000)
#define STEPS (2 * 365) /* in each, one customer arrives who will be erased, and one who stays */
#define STAY_STEPS 10   /* until the request */
#define TIMER_STEPS 20
#define DEADLINE_MS (30 * DAY_MS)
#define KEY_BASE UINT32_C(0xc5a70000)
#define DEAD_LETTERS "errors.deadletterqueue.group.enable"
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

static uint32_t send_erase(struct door_conn *c, uint64_t request, const char *const *topics, size_t n, const void *key,
                           size_t size)
{
    Cairn__Native__EraseRequest m = CAIRN__NATIVE__ERASE_REQUEST__INIT;

    m.action = n > 0 ? CAIRN__NATIVE__ERASE_ACTION__ERASE_KEYS : CAIRN__NATIVE__ERASE_ACTION__ERASE_NOW;
    m.request = request;
    m.topics = (char **)(uintptr_t)topics;
    m.n_topics = n;
    m.keys = &(ProtobufCBinaryData){size, (uint8_t *)(uintptr_t)key};
    m.n_keys = n > 0;
    return door_send(c, CALL_ERASE, &m.base, NULL, 0);
}

static void erase(uint64_t request, const char *const *topics, size_t n, const void *key, size_t size)
{
    assert_int_equal(access_wait(admin, send_erase(admin, request, topics, n, key, size)), 0);
}

/* Returns its leader. @key NULL: it has no config. */
static unsigned create_topic(const char *name, uint32_t replication, const char *key, const char *value)
{
    Cairn__Native__CreateTopicRequest create = CAIRN__NATIVE__CREATE_TOPIC_REQUEST__INIT;
    Cairn__Native__KeyValue config = CAIRN__NATIVE__KEY_VALUE__INIT;

    config.key = TEXT(key);
    config.value = TEXT(value);
    create.name = TEXT(name);
    create.configs = &(Cairn__Native__KeyValue *){&config};
    create.n_configs = key != NULL;
    create.partitions = 1;
    create.replication = replication;
    assert_int_equal(access_call(admin, CALL_CREATE_TOPIC, &create.base), 0);
    const struct uuid id = topic_here(name)->id;
    return door_leader(&d, &id, 0);
}

enum content { BOTH_CUSTOMERS, ONE_CUSTOMER, TOMBSTONE }; /* the last two: of the one who is erased */

/* One batch for @step. Returns its offset. */
static int64_t write_step(int which, uint32_t step, enum content content)
{
    const struct uuid id = topic_here(names[which])->id;
    char due[24];
    struct record_header header = {(const uint8_t *)"deliver_at", (uint8_t *)due, 10, 0};
    int rv = ERR_NOT_LEADER; /* a restarted node gets its leaderships back */
    struct record_builder b;
    uint8_t memory[400];
    uint8_t *batch;
    int64_t offset;
    size_t size;

    header.value_length =
        snprintf(due, sizeof due, "%" PRId64, sim_world_wall_ms(d.world) + (TIMER_STEPS * DAY_MS / 2));
    record_builder_init(&b, memory, sizeof memory);
    for (uint32_t n = 2 * step; n < (2 * step) + 1 + (content == BOTH_CUSTOMERS); n++) {
        assert_int_equal(record_builder_append(&b, &(uint32_t){KEY_BASE + n}, 4, &(uint64_t){VALUE_BASE + n},
                                               content == TOMBSTONE ? -1 : 8, &header, which == TIMERS,
                                               sim_world_wall_ms(d.world)),
                         0);
    }
    assert_int_equal(record_builder_finish(&b, &RECORD_BATCH_PLAIN, NULL, &batch, &size), 0);
    for (int attempt = 0; attempt < 10 && rv == ERR_NOT_LEADER; attempt++) {
        struct door_conn *c = door_connect(&d, door_leader(&d, &id, 0));
        rv = door_wait_produce(c, door_send_produce(c, &id, 0, batch, size, 10000), PATIENCE_MS, &offset);
        door_disconnect(c);
    }
    assert_int_equal(rv, 0);
    return offset;
}

static void expect_only_the_other_customer(const char *name, int64_t offset, uint32_t step)
{
    const struct uuid id = topic_here(name)->id;
    struct door_conn *c = door_connect(&d, door_leader(&d, &id, 0));
    struct door_fetch fetch = {.offset = offset, .part_max_bytes = 1, .max_bytes = 1};
    struct door_answer *a = door_wait(c, door_send_fetch(c, &id, &fetch), PATIENCE_MS);

    assert_non_null(a);
    for (uint64_t stays = 0; stays < 2; stays++) {
        uint64_t value = VALUE_BASE + (UINT64_C(2) * step) + stays;
        assert_int_equal(memmem(a->payload, a->header.payload_length, &value, sizeof value) != NULL, stays);
    }
    door_answer_free(a);
    door_disconnect(c);
}

/* It finds values, and the keys of tombstones between their two lengths. */
static void search(void *data, const struct sim_content *content)
{
    for (const uint8_t *at = content->bytes; at + sizeof(uint64_t) <= content->bytes + content->size; at++) {
        uint64_t word;
        memcpy(&word, at, sizeof word);
        uint64_t n = at[0] == 8 && at[5] == 1 ? (uint32_t)(word >> 8) - KEY_BASE : UINT64_MAX;
        n = word >> 16 == VALUE_BASE >> 16 ? word - VALUE_BASE : n;
        if (n / 2 < STEPS && n % 2 == 0) {
            customers[n / 2].is_on_disks = true;
        }
    }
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
            sim_search_files(d.nodes[i].machine, "/", search, NULL);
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
                expect_only_the_other_customer(names[which], customers[step].offsets[which], step);
            }
        }
    }
}

/* For two months, "erase now" follows each request. For the next two, only the deadline begins rounds. */
static void a_year_of_requests_meets_every_deadline(void **state)
{
    scene_open(7, 0);
    admin = door_connect_admin(&d, 1);
    (void)create_topic("reminders", 0, NULL, NULL);
    (void)create_topic("orders", 0, NULL, NULL);
    (void)create_topic("profiles", 0, "cleanup.policy", "compact");
    (void)create_topic("timers", 0, "schedule.target", "reminders");
    set_mirror(false);
    set_topic_config("profiles", "delete.retention.ms", "2000");
    set_topic_config("timers", "delete.retention.ms", "2000");
    set_config("erase.deadline.ms", "60000");
    for (uint32_t step = 0; step < STEPS + 60; step++) {
        int64_t end_ms = sim_world_wall_ms(d.world) + (DAY_MS / 2);
        uint32_t leaves = step - STAY_STEPS;
        for (int which = ORDERS; step < STEPS && which <= TIMERS; which++) {
            customers[step].offsets[which] = write_step(which, step, BOTH_CUSTOMERS);
        }
        if (step < STEPS) {
            source.serials = VALUE_BASE + (UINT64_C(2) * step) - 1;
            customers[step].offsets[IN] =
                source_append(input->partitions[0], &(struct source_write){.records = 2, .key = KEY_BASE + (2 * step)})
                    ->base;
        }
        if (leaves < STEPS) {
            (void)write_step(PROFILES, leaves, TOMBSTONE);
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

/* The group "g" fails the records of "t" until they reach the limit of deliveries. */
static void exhaust_deliveries(void)
{
    struct member m;

    for (int i = 0; i < 12; i++) {
        member_open(&m, "g", 0);
        (void)member_poll(&m);
        member_close(&m);
        door_run(&d, 31000);
    }
}

/* Returns the node of the topic "dlq.g". */
static unsigned create_dead_letters(void)
{
    unsigned node = create_topic("dlq.g", 1, DEAD_LETTERS, "true");

    set_config("group.g.errors.deadletterqueue.topic.name", "dlq.g");
    set_config("group.g.share.auto.offset.reset", "earliest");
    set_config("erase.deadline.ms", "2592000000");
    door_run(&d, 10000);
    return node;
}

static void a_record_that_is_being_erased_gets_no_dead_letter(void **state)
{
    (void)create_dead_letters();
    write_records(&topic, 0, 2);
    erase(1, (const char *[]){"t"}, 1, "0", 1);
    exhaust_deliveries();
    assert_int_equal(partition_fsm_high_watermark(partition_here("dlq.g", 0)), 1);
}

static void a_record_that_is_being_erased_is_not_delivered_again(void **state)
{
    struct member m;

    (void)create_dead_letters();
    write_records(&topic, 0, 2);
    member_open(&m, "g", 0);
    assert_int_equal(member_poll(&m), 2);
    erase(1, (const char *[]){"t"}, 1, "0", 1);
    member_close(&m);
    door_run(&d, 31000);
    member_open(&m, "g", 0);
    assert_int_equal(member_poll(&m), 1);
    assert_int_equal(m.held[0], 1);
    member_close(&m);
}

static void a_dead_letter_that_is_being_erased_is_not_redriven(void **state)
{
    Cairn__Native__DeadLettersRequest m = CAIRN__NATIVE__DEAD_LETTERS_REQUEST__INIT;

    (void)create_topic("g.retry", 0, DEAD_LETTERS, "true");
    (void)create_dead_letters();
    set_config("group.g.errors.deadletterqueue.copy.record.enable", "true");
    write_records(&topic, 0, 2);
    exhaust_deliveries();
    erase(1, (const char *[]){"dlq.g"}, 1, "0", 1);
    m.group = TEXT("g");
    m.action = LETTERS_REDRIVE;
    Cairn__Native__DeadLettersResponse *r =
        ask_node(1, CALL_DEAD_LETTERS, &m, &cairn__native__dead_letters_response__descriptor);
    assert_int_equal(r->n_letters, 1);
    assert_int_equal(r->letters[0]->original_offset, 1);
    assert_non_null(strstr(r->warning, "being erased"));
    cairn__native__dead_letters_response__free_unpacked(r, NULL);
}

/* @node has the target of a move, and is down. A batch that was sent to it earlier turns up after the request. */
static void expect_no_late_arrival(const char *const topics[2], const struct queue *q, unsigned node)
{
    Cairn__Native__QueueAsk ask = CAIRN__NATIVE__QUEUE_ASK__INIT;
    Cairn__Native__QueuePiece piece = CAIRN__NATIVE__QUEUE_PIECE__INIT;
    struct door_conn *c = door_connect(&d, (node % 3) + 1);
    bool is_timer = q->kind == QUEUE_SCHEDULED;
    uint32_t call = send_erase(c, 1, topics, 2, is_timer ? (void *)&(uint32_t){KEY_BASE} : "0", is_timer ? 4 : 1);

    assert_int_not_equal(q->move, 0);
    door_run(&d, 2000);
    door_start(&d, node);
    assert_int_equal(access_wait(c, call), 0);
    piece.source = queue_move_source(q, topic_here(topics[0])->partitions[0].group);
    piece.number = q->move;
    piece.size = 1;
    piece.data = (ProtobufCBinaryData){1, (uint8_t[]){0}};
    ask.piece = &piece;
    topic = topic_here(topics[1])->id;
    assert_int_equal(run_op(QUEUE_ARRIVE, &ask), ERR_EXISTS);
    topic = topic_here("t")->id;
}

/* The move loses its record by the erasure itself, by a reset, or by the deletion of its group. */
static void a_dead_letter_cannot_arrive_late(void **state)
{
    for (enum queue_verb verb = QUEUE_SURVEY; verb <= QUEUE_REMOVE; verb++) {
        Cairn__Native__QueueAsk ask = CAIRN__NATIVE__QUEUE_ASK__INIT;
        (void)setup(NULL);
        unsigned node = create_dead_letters();
        door_kill(&d, node);
        door_run(&d, 5000);
        write_records(&topic, 0, 1);
        exhaust_deliveries();
        const struct queue q = *queues_find(partition_fsm_queues(partition_here("t", 0)), "g", QUEUE_SHARE);
        if (verb != QUEUE_SURVEY) {
            (void)run_op(verb, &ask);
        }
        expect_no_late_arrival((const char *[]){"t", "dlq.g"}, &q, node);
        assert_int_equal(run_op(QUEUE_REMOVE, &ask), 0);
        assert_int_equal(partition_fsm_queues(leader_partition(&topic)->fsm)->n, 0);
        (void)teardown(NULL);
    }
}

static void a_timer_cannot_arrive_late(void **state)
{
    unsigned node = create_topic("reminders", 1, NULL, NULL);

    (void)create_topic("timers", 3, "schedule.target", "reminders");
    (void)write_step(TIMERS, 0, ONE_CUSTOMER);
    door_kill(&d, node);
    door_run(&d, TIMER_STEPS * DAY_MS);
    const struct queue q = *queues_find(partition_fsm_queues(partition_here("timers", 0)), "", QUEUE_SCHEDULED);
    expect_no_late_arrival((const char *[]){"timers", "reminders"}, &q, node);
}

static void block_link(unsigned from, unsigned to, bool is_blocked, uint64_t run_ms)
{
    sim_net_block(d.world, d.nodes[from - 1].machine, d.nodes[to - 1].machine, is_blocked);
    door_run(&d, run_ms);
}

/* A timer becomes a failed record, and then a retry. Each batch is held back until its target has got the keys. */
static void a_record_that_moves_twice_is_erased_in_both_targets(void **state)
{
    unsigned retry = create_topic("g.retry", 1, DEAD_LETTERS, "true");
    unsigned failed = create_topic("g.failed", 1, DEAD_LETTERS, "true");
    unsigned timers = create_topic("timers", 1, "schedule.target", "g.failed");

    assert_true(retry != failed && failed != timers && timers != retry);
    set_config("group.g.retries.enable", "true");
    set_config("group.g.retry.backoff.ms", "100");
    door_run(&d, 5000);
    (void)write_step(TIMERS, 0, BOTH_CUSTOMERS);
    door_run(&d, (TIMER_STEPS * DAY_MS / 2) - 100);
    block_link(timers, failed, true, 200);
    struct door_conn *c = door_connect(&d, retry);
    uint32_t call = send_erase(c, 1, (const char *[]){"timers", "g.failed", "g.retry"}, 3, &(uint32_t){KEY_BASE}, 4);
    door_run(&d, 200);
    assert_int_equal(partition_fsm_high_watermark(partition_here("g.failed", 0)), 0);
    block_link(timers, retry, true, 0); /* the first submission cannot end */
    block_link(failed, retry, true, 0);
    block_link(timers, failed, false, 300);
    block_link(timers, retry, false, 200);
    assert_int_equal(partition_fsm_high_watermark(partition_here("g.retry", 0)), 0);
    sim_net_heal(d.world);
    assert_int_equal(access_wait(c, call), 0);
    door_run(&d, 20000);
    assert_int_equal(partition_fsm_high_watermark(partition_here("g.retry", 0)), 2);
    expect_only_the_other_customer("g.failed", 0, 0);
    expect_only_the_other_customer("g.retry", 0, 0);
}

/* What "--until unreadable" waits for. */
static bool all_are_unreadable(void)
{
    Cairn__Native__EraseRequest m = CAIRN__NATIVE__ERASE_REQUEST__INIT;
    Cairn__Native__EraseResponse *r = ask_node(1, CALL_ERASE, &m, &cairn__native__erase_response__descriptor);
    bool result = r->unreadable_index >= r->keys_index;

    cairn__native__erase_response__free_unpacked(r, NULL);
    return result;
}

static void an_erased_timer_is_not_pending(void **state)
{
    struct schedule_status status;

    (void)create_topic("timers", 3, "schedule.target", "t");
    set_topic_config("timers", "schedule.paused", "true");
    (void)write_step(TIMERS, 0, BOTH_CUSTOMERS);
    erase(1, (const char *[]){"timers"}, 1, &(uint32_t){KEY_BASE}, 4);
    AWAIT(all_are_unreadable());
    const struct uuid id = topic_here("timers")->id;
    assert_int_equal(schedule_status(leader_partition(&id), &status), 0);
    assert_true(status.complete);
    assert_int_equal(status.pending, 1);
}

static void delete_all_records(struct uuid id)
{
    Cairn__Native__DeleteRecordsRequest m = CAIRN__NATIVE__DELETE_RECORDS_REQUEST__INIT;
    Cairn__Native__DeleteRecordsPartition part = CAIRN__NATIVE__DELETE_RECORDS_PARTITION__INIT;

    part.topic_id = (ProtobufCBinaryData){sizeof id.bytes, id.bytes};
    part.offset = -1;
    m.partitions = &(Cairn__Native__DeleteRecordsPartition *){&part};
    m.n_partitions = 1;
    assert_int_equal(access_call(door_connect(&d, door_leader(&d, &id, 0)), CALL_DELETE_RECORDS, &m.base), 0);
}

/* Keys without a result are those of a call below cluster version 12. A tombstone holds up their round,
 * but only until it is deleted. */
static void a_request_without_a_number_is_awaited(void **state)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Native__ChangeErasure keys = CAIRN__NATIVE__CHANGE_ERASURE__INIT;

    keys.step = CAIRN__NATIVE__ERASURE_STEP__ERASURE_KEYS;
    keys.time_ms = 1;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_CHANGE_ERASURE;
    command.change_erasure = &keys;
    (void)create_topic("profiles", 0, "cleanup.policy", "compact,delete");
    for (uint32_t i = 0; i < 2; i++) {
        (void)write_step(PROFILES, i, TOMBSTONE);
        commit_command(&command);
        erase(i + 1, (const char *[]){"t"}, 1, "0", 1);
        door_run(&d, 30000);
        assert_int_not_equal(metadata_fsm_erasure(newest_metadata())->results[i]->unreadable_ms, 0);
        assert_false(all_are_unreadable());
        delete_all_records(topic_here("profiles")->id);
        AWAIT(all_are_unreadable());
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_record_that_is_being_erased_gets_no_dead_letter, setup, teardown),
        cmocka_unit_test_setup_teardown(a_record_that_is_being_erased_is_not_delivered_again, setup, teardown),
        cmocka_unit_test_setup_teardown(a_dead_letter_that_is_being_erased_is_not_redriven, setup, teardown),
        cmocka_unit_test_setup_teardown(an_erased_timer_is_not_pending, setup, teardown),
        cmocka_unit_test(a_dead_letter_cannot_arrive_late),
        cmocka_unit_test_setup_teardown(a_timer_cannot_arrive_late, setup, teardown),
        cmocka_unit_test_setup_teardown(a_record_that_moves_twice_is_erased_in_both_targets, setup, teardown),
        cmocka_unit_test_setup_teardown(a_request_without_a_number_is_awaited, setup, teardown),
        cmocka_unit_test(a_year_of_requests_meets_every_deadline),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
