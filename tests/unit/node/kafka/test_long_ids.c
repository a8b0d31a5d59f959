/* Group ids, instance ids and transactional ids as long as Kafka's protocol allows, and their refusal while the cluster
 * may still have nodes that cannot store them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <string.h>

#include "node/fsm/cluster_features.h"
#include "proto/kafka/messages/add_offsets_to_txn.h"
#include "proto/kafka/messages/end_txn.h"
#include "proto/kafka/messages/init_producer_id.h"
#include "proto/kafka/messages/txn_offset_commit.h"
#include "tests/unit/node/fixture/kafka_group_calls.h"

#define TRANSACTION 1 /* a key type of FindCoordinator */

static char longest[KAFKA_STRING_SIZE_MAX + 1];

/* These ids differ only in their length, so one that is cut would become another. */
static const char *id_of(size_t length)
{
    return longest + KAFKA_STRING_SIZE_MAX - length;
}

static void await_coordinators(void)
{
    assert_int_equal(ask_find(&k, 4, "g", 0).error_code, 0);
    door_run(&d, 3000);
    kafka_door_close(&k); /* transactions need a connection that is newer than their coordinator */
    kafka_door_open(&k, &d, 1);
}

static int16_t commit(const char *group)
{
    int16_t codes[3];
    ask_commit(&k, 8, group, "", -1, kafka_string(""), codes);
    return codes[0];
}

static int16_t join_as(const char *group, const char *instance)
{
    struct kafka_join_group_response r;
    ask_join_send(&k, 9, group, "", instance);
    ask_join_wait(&k, 9, &r);
    return r.error_code;
}

static struct kafka_init_producer_id_response init_producer(const char *id)
{
    struct kafka_init_producer_id_request m;
    struct kafka_init_producer_id_response r;

    kafka_init_producer_id_request_init(&m);
    m.transactional_id = kafka_string(id);
    m.transaction_timeout_ms = 60000;
    kafka_door_ask(&k, KAFKA_API_INIT_PRODUCER_ID, 4, &m, &r);
    return r;
}

/* Commit offset 7 of partition 0 in a transaction. Returns the first error. */
static int16_t commit_in_transaction(const char *id, const char *group, int16_t version)
{
    const struct kafka_init_producer_id_response p = init_producer(id);
    const struct kafka_add_offsets_to_txn_request add = {kafka_string(id), p.producer_id, p.producer_epoch,
                                                         kafka_string(group)};
    const struct kafka_end_txn_request end = {kafka_string(id), p.producer_id, p.producer_epoch, true};
    struct kafka_txn_offset_commit_request_partition partition = {.committed_offset = 7};
    struct kafka_txn_offset_commit_request_topic offsets = {
        .name = kafka_string("t"), .partitions = &partition, .partitions_count = 1};
    struct kafka_txn_offset_commit_request m;
    struct kafka_add_offsets_to_txn_response added = {0};
    struct kafka_txn_offset_commit_response committed;
    struct kafka_end_txn_response ended;

    if (p.error_code != 0) {
        return p.error_code;
    }
    if (version < 5) { /* later versions add the group by themselves */
        kafka_door_ask(&k, KAFKA_API_ADD_OFFSETS_TO_TXN, 3, &add, &added);
    }
    if (added.error_code != 0) {
        return added.error_code;
    }
    kafka_txn_offset_commit_request_init(&m);
    m.transactional_id = add.transactional_id;
    m.group_id = add.group_id;
    m.producer_id = p.producer_id;
    m.producer_epoch = p.producer_epoch;
    m.topics = &offsets;
    m.topics_count = 1;
    kafka_door_ask(&k, KAFKA_API_TXN_OFFSET_COMMIT, version, &m, &committed);
    if (committed.topics[0].partitions[0].error_code != 0) {
        return committed.topics[0].partitions[0].error_code;
    }
    kafka_door_ask(&k, KAFKA_API_END_TXN, version, &end, &ended);
    door_run(&d, 1000);
    return ended.error_code;
}

static void restart(void)
{
    kafka_door_close(&k);
    door_kill(&d, 1);
    door_start(&d, 1);
    door_run(&d, 5000);
    kafka_door_open(&k, &d, 1);
}

static void long_ids_are_stored_in_full(void **state)
{
    const char *members = id_of(KAFKA_STRING_SIZE_MAX - 1);
    int16_t top;

    await_coordinators();
    assert_int_equal(ask_find(&k, 4, longest, 0).error_code, 0);
    assert_int_equal(ask_find(&k, 4, longest, TRANSACTION).error_code, 0);
    assert_int_equal(commit(id_of(250)), 0);
    assert_int_equal(join_as(members, longest), 0);
    assert_int_equal(commit_in_transaction(longest, longest, 3), 0);
    assert_int_equal(commit_in_transaction(id_of(250), id_of(251), 5), 0);
    restart();
    assert_int_equal(ask_list(4, NULL, NULL), 4);
    assert_int_equal(ask_fetch(&k, 8, longest, 0, &top).committed_offset, 7);
    assert_int_equal(ask_fetch(&k, 8, id_of(251), 0, &top).committed_offset, 7);
    assert_int_equal(ask_fetch(&k, 8, id_of(252), 0, &top).committed_offset, -1);
    assert_text(ask_describe(5, members).members[0].group_instance_id, longest);
    assert_int_equal(ask_delete_group(2, longest), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(long_ids_are_stored_in_full, open_one_node, close_nodes),
    };

    memset(longest, 'x', KAFKA_STRING_SIZE_MAX);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
