/* ElectLeaders on three nodes, right after one of them has restarted. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/fsm/cluster_features.h"
#include "proto/kafka/messages/elect_leaders.h"
#include "tests/unit/node/fixture/access_calls.h"
#include "tests/unit/node/fixture/kafka_calls.h"

#define PARTITIONS 12
#define RESTARTED 3U
#define TIMEOUT_MS 4000 /* leaderships take much longer to return by themselves */

static unsigned preferred[PARTITIONS];
static unsigned successor; /* it has taken over from the restarted node. The third node is asked */

static unsigned count_misplaced(unsigned leader)
{
    unsigned n = 0;

    for (uint32_t i = 0; i < PARTITIONS; i++) {
        n += door_leader(&d, &topic, i) == leader && preferred[i] != leader;
    }
    return n;
}

static void open_and_restart(void)
{
    door_defaults(&d);
    door_open(&d, 3);
    assert_int_equal(door_create_topic(&d, "t", PARTITIONS, 3, &topic), 0);
    door_run(&d, 30000);
    for (uint32_t i = 0; i < PARTITIONS; i++) {
        preferred[i] = door_leader(&d, &topic, i);
    }
    door_kill(&d, RESTARTED);
    door_run(&d, 3000);
    door_start(&d, RESTARTED);
    door_run(&d, 1000);
    successor = count_misplaced(1) > 0 ? 1 : 2;
    assert_true(count_misplaced(successor) > 0);
    kafka_door_open(&k, &d, 3 - successor);
}

static int setup_current(void **state)
{
    open_and_restart();
    return 0;
}

/* Asks for all partitions. Returns how many have got @code. */
static unsigned elect(int32_t timeout_ms, int16_t code)
{
    struct kafka_elect_leaders_request m;
    struct kafka_elect_leaders_response r;
    unsigned n = 0;

    kafka_elect_leaders_request_init(&m);
    m.topic_partitions_count = -1;
    m.timeout_ms = timeout_ms;
    kafka_door_ask(&k, KAFKA_API_ELECT_LEADERS, 2, &m, &r);
    assert_int_equal(r.replica_election_results_count, 1);
    for (int32_t i = 0; i < r.replica_election_results[0].partition_result_count; i++) {
        n += r.replica_election_results[0].partition_result[i].error_code == code;
    }
    return n;
}

static void all_leaders_hand_over(void **state)
{
    unsigned misplaced = count_misplaced(1) + count_misplaced(2);

    assert_int_equal(elect(TIMEOUT_MS, 0), misplaced);
    assert_int_equal(count_misplaced(1) + count_misplaced(2), 0);
}

static void a_request_without_a_timeout_still_has_its_effect(void **state)
{
    assert_true(elect(0, KAFKA_ERROR_REQUEST_TIMED_OUT) > 0);
    door_run(&d, 1000);
    assert_int_equal(count_misplaced(1) + count_misplaced(2), 0);
}

static void a_drained_node_gets_no_leadership(void **state)
{
    Cairn__Native__DrainNodeRequest m = CAIRN__NATIVE__DRAIN_NODE_REQUEST__INIT;
    unsigned misplaced = count_misplaced(1) + count_misplaced(2);
    struct door_conn *c = door_connect_admin(&d, 1);

    m.node = RESTARTED;
    m.change = 1;
    m.timeout_ms = 500;
    assert_int_equal(access_call(c, CALL_DRAIN_NODE, &m.base), 0);
    door_disconnect(c);
    door_run(&d, 500);
    assert_int_equal(elect(TIMEOUT_MS, KAFKA_ERROR_REQUEST_TIMED_OUT), misplaced);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(all_leaders_hand_over, setup_current, teardown),
        cmocka_unit_test_setup_teardown(a_request_without_a_timeout_still_has_its_effect, setup_current, teardown),
        cmocka_unit_test_setup_teardown(a_drained_node_gets_no_leadership, setup_current, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
