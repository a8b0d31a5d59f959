/* When the replicas of a crowded host become equal. The simulator's clients must rest before it can check that. */
#include "raft/group/limits.h"
#include "tests/sim/oracle/oracle.h"
#include "tests/unit/node/fixture/queue_calls.h"
#include "tests/unit/proto/base/check.h"

#define NODES 3

static bool replicas_are_equal(void *data)
{
    struct node *nodes[NODES] = {d.nodes[0].node, d.nodes[1].node, d.nodes[2].node};
    char why[200];

    return oracle_converged(d.sim->oracle, nodes, NODES, why, sizeof why);
}

static void followers_apply_the_last_entry_only_after_a_lull(void **state)
{
    door_defaults(&d);
    d.crowd_groups = 1;
    door_open(&d, NODES);
    assert_int_equal(door_create_topic(&d, "t", 1, NODES, &topic), 0);
    admin = door_connect_admin(&d, 1);
    door_run(&d, LULL_FOLLOWER_MS);
    assert_true(replicas_are_equal(NULL));
    for (int i = 0; i < 10; i++) {
        write_records(&topic, 0, 1);
        door_run(&d, LULL_MS / 4);
        assert_false(replicas_are_equal(NULL));
    }
    door_run(&d, LULL_MS);
    assert_true(replicas_are_equal(NULL));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(followers_apply_the_last_entry_only_after_a_lull, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
