/* The offsets of open transactions, and what happens to their group before the transactions end. */
#include "node/fsm/coordinator/coordinator_internal.h"
#include "tests/unit/node/fsm/group_world.h"
#include "tests/unit/node/fsm/snapshot_check.h"

enum { PLAIN = -1, ALICE = 1, BOB = 2 }; /* who commits: a consumer, or the transaction of this producer */

static struct group_world w;
static struct call call;
static int64_t number; /* of the transaction that sends offsets */
static bool commits_previous;

static int setup(void **state)
{
    world_open(&w);
    number = 1;
    commits_previous = false;
    return 0;
}

static int teardown(void **state)
{
    call_reset(&call);
    world_close(&w);
    return 0;
}

/* Each state must also survive a snapshot. */
static int finish(const struct coordinator_request *request)
{
    world_commit(&w);
    consumer_groups_free(check_snapshot(&consumer_groups_kind, w.fsm));
    return request->error;
}

static int commit_as(const char *member, int32_t generation, int64_t producer, int32_t partition, int64_t offset)
{
    static struct coordinator_part part;

    part = (struct coordinator_part){.topic = topic_uuid(0), .partition = partition, .offset = offset};
    call_reset(&call);
    call.commit = (struct coordinator_commit){.group = "g",
                                              .member = member,
                                              .generation = generation,
                                              .retention_ms = -1,
                                              .parts = &part,
                                              .n_parts = 1,
                                              .pends = producer != PLAIN,
                                              .producer_id = producer,
                                              .number = number,
                                              .commits_previous = commits_previous};
    coordinator_commit(w.c, w.now_ms, &call.commit);
    return finish(&call.request);
}

static void send_offset(int64_t producer, int32_t partition, int64_t offset)
{
    assert_int_equal(commit_as("", -1, producer, partition, offset), 0);
}

static void end(int64_t producer, bool commit)
{
    call_reset(&call);
    call.settle = (struct coordinator_settle){.group = "g", .producer_id = producer, .number = 1, .commit = commit};
    coordinator_settle(w.c, w.now_ms, &call.settle);
    assert_int_equal(finish(&call.request), 0);
}

static void delete_group(void)
{
    call_reset(&call);
    call.del = (struct coordinator_delete){.group = "g"};
    coordinator_delete(w.c, w.now_ms, &call.del);
    assert_int_equal(finish(&call.request), 0);
}

static int64_t committed(int32_t partition)
{
    const struct saved_group *g = consumer_groups_find(w.fsm, "g");
    struct uuid topic = topic_uuid(0);
    const struct consumer_offset *o = g == NULL ? NULL : consumer_groups_offset(g, &topic, partition);

    return o == NULL ? -1 : o->offset;
}

static void the_offset_that_was_sent_last_wins(void **state)
{
    for (int32_t partition = 0; partition < 2; partition++) {
        send_offset(ALICE, partition, 30);
        send_offset(BOB, partition, 40);
    }
    send_offset(ALICE, 1, 35);
    send_offset(ALICE, 2, 50);
    end(BOB, true);
    assert_true(committed(0) == 40 && committed(1) == 40);
    end(ALICE, true);
    assert_true(committed(0) == 40 && committed(1) == 35 && committed(2) == 50);
}

static void offsets_that_overtake_a_marker_commit_the_ones_before_them(void **state)
{
    send_offset(ALICE, 0, 30);
    number = 2;
    commits_previous = true;
    send_offset(ALICE, 0, 40);
    assert_int_equal(committed(0), 30);
    end(ALICE, true); /* the late marker */
    assert_int_equal(committed(0), 30);
    assert_int_equal(consumer_groups_pending_number(w.fsm, "g", ALICE), 2);
}

static void an_aborted_offset_supersedes_nothing(void **state)
{
    send_offset(ALICE, 0, 30);
    send_offset(BOB, 0, 40);
    end(BOB, false);
    end(ALICE, true);
    assert_int_equal(committed(0), 30);
}

/* No marker would follow, so consumers that require stable offsets would wait for ever. */
static void an_offset_that_comes_after_its_transactions_end_is_refused(void **state)
{
    send_offset(ALICE, 0, 30);
    end(ALICE, true);
    assert_int_equal(commit_as("", -1, ALICE, 0, 40), ERR_TRANSACTION_STATE);
    end(ALICE, true);
    assert_int_equal(committed(0), 30);
}

static void a_later_plain_commit_wins(void **state)
{
    for (int32_t partition = 0; partition < 2; partition++) {
        send_offset(ALICE, partition, 30);
        send_offset(PLAIN, partition, 10);
    }
    send_offset(ALICE, 1, 31);
    end(ALICE, true);
    assert_true(committed(0) == 10 && committed(1) == 31);
}

static void a_deleted_group_does_not_return(void **state)
{
    send_offset(ALICE, 0, 50); /* the group has nothing else */
    delete_group();
    end(ALICE, true);
    assert_null(consumer_groups_find(w.fsm, "g"));
}

static void a_deleted_offset_does_not_return(void **state)
{
    struct coordinator_part part = {.topic = topic_uuid(0)};

    send_offset(ALICE, 0, 50);
    send_offset(ALICE, 1, 51);
    call_reset(&call);
    call.forget = (struct coordinator_forget){.group = "g", .parts = &part, .n_parts = 1};
    coordinator_forget(w.c, w.now_ms, &call.forget);
    assert_int_equal(finish(&call.request), 0);
    end(ALICE, true);
    assert_true(committed(0) == -1 && committed(1) == 51);
}

/* Logs from before cluster version 8 have such commands. */
static void unordered_offsets_are_replayed_by_their_own_rules(void **state)
{
    Cairn__Command__ConsumerGroupCommand command = CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__INIT;
    Cairn__Command__ConsumerGroupPend pend = CAIRN__COMMAND__CONSUMER_GROUP_PEND__INIT;
    Cairn__Command__ConsumerGroupCommit commit = CAIRN__COMMAND__CONSUMER_GROUP_COMMIT__INIT;
    Cairn__Command__CommittedOffset offset = CAIRN__COMMAND__COMMITTED_OFFSET__INIT;
    Cairn__Command__CommittedOffset *offsets[] = {&offset};
    struct uuid topic = topic_uuid(0);
    char group[] = "g";

    offset.topic_id = (ProtobufCBinaryData){sizeof topic.bytes, topic.bytes};
    offset.offset = 30;
    commit.group = group;
    commit.generation = -1;
    commit.retention_ms = -1;
    commit.offsets = offsets;
    commit.n_offsets = 1;
    pend.commit = &commit;
    pend.producer_id = ALICE;
    pend.number = number;
    command.kind_case = CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__KIND_PEND;
    command.pend = &pend;
    coordinator_propose_quietly(w.c, &command);
    world_commit(&w);
    assert_null(consumer_groups_find(w.fsm, "g"));
    send_offset(PLAIN, 0, 10);
    delete_group();
    end(ALICE, true);
    assert_int_equal(committed(0), 30);
}

static void a_transaction_may_send_offsets_before_the_assignment(void **state)
{
    static struct call join;

    send_join(&w, &join, "");
    world_pass(&w, CONSUMER_INITIAL_DELAY_MS + 1);
    assert_answer(&join, 0);
    assert_int_equal(commit_as(join.join.member_out->data, join.join.generation, PLAIN, 0, 1), ERR_REBALANCE);
    assert_int_equal(commit_as(join.join.member_out->data, join.join.generation - 1, ALICE, 0, 1),
                     ERR_ILLEGAL_GENERATION);
    assert_int_equal(commit_as(join.join.member_out->data, join.join.generation, ALICE, 0, 1), 0);
    end(ALICE, true);
    assert_int_equal(committed(0), 1);
    call_reset(&join);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_offset_that_was_sent_last_wins),
        TEST(offsets_that_overtake_a_marker_commit_the_ones_before_them),
        TEST(an_aborted_offset_supersedes_nothing),
        TEST(an_offset_that_comes_after_its_transactions_end_is_refused),
        TEST(a_later_plain_commit_wins),
        TEST(a_deleted_group_does_not_return),
        TEST(a_deleted_offset_does_not_return),
        TEST(unordered_offsets_are_replayed_by_their_own_rules),
        TEST(a_transaction_may_send_offsets_before_the_assignment),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
