/* Decommissioning and healing choose nodes with room, although the counts alone would prefer a small one. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/cluster/cluster.h"
#include "node/control/control.h"
#include "node/service/service_internal.h"
#include "node/service/task/job.h"
#include "tests/unit/node/fixture/access_calls.h"

#define EMPTIED 3
#define SMALL 4
#define LARGE 5
#define PARTITIONS 2
#define RECORD_BYTES (512 << 10)
#define RECORDS 32 /* of a partition; they do not fit on the small node */
#define LIMIT_MS 120000

static struct door d;
static struct uuid topic;

static uint32_t replicas_on(uint32_t node)
{
    const struct metadata_topic *t = metadata_fsm_topic(cluster_metadata(node_cluster(d.nodes[0].node)), &topic);
    uint32_t count = 0;

    for (uint32_t i = 0; i < PARTITIONS; i++) {
        count += metadata_replica_on(&t->partitions[i], node) != NULL;
    }
    return count;
}

static bool is_emptied(void *data)
{
    return replicas_on(EMPTIED) == 0;
}

static bool is_emptied_directly(void *data)
{
    assert_int_equal(replicas_on(SMALL), 0);
    return is_emptied(data);
}

static bool was_cancelled(void *service)
{
    return !jobs_cancel_is_pending(service);
}

static void join(unsigned id)
{
    door_start(&d, id);
    door_run(&d, 5000);
}

static int open_cluster(void **state)
{
    door_defaults(&d);
    d.console = true;
    d.spare_nodes = 2;
    door_open(&d, 3);
    assert_int_equal(door_create_topic(&d, "t", PARTITIONS, 3, &topic), 0);
    for (uint32_t i = 0; i < PARTITIONS; i++) {
        struct door_conn *c = door_connect(&d, door_leader(&d, &topic, i));
        for (unsigned k = 0; k < RECORDS; k++) {
            assert_int_equal(door_produce(c, &topic, i, RECORD_BYTES), 0);
        }
    }
    d.nodes[SMALL - 1].log_max_bytes = 16 << 20;
    join(SMALL);
    return 0;
}

static int close_cluster(void **state)
{
    door_close(&d);
    return 0;
}

static void decommission(void)
{
    Cairn__Native__ChangeNodeRequest m = CAIRN__NATIVE__CHANGE_NODE_REQUEST__INIT;

    m.node = EMPTIED;
    m.change = METADATA_NODE_LEAVE;
    d.nodes[EMPTIED - 1].doomed = true;
    assert_int_equal(access_call(door_connect_admin(&d, 1), CALL_CHANGE_NODE, &m.base), 0);
}

static struct service *metadata_leader(void)
{
    return node_service(d.nodes[cluster_leader_of(node_cluster(d.nodes[0].node), METADATA_GROUP, NULL) - 1].node);
}

static bool lacks_room(void *data)
{
    struct service *s = metadata_leader();
    char why[ERRMSG_SIZE];
    char help[ERRMSG_SIZE];

    assert_int_equal(replicas_on(SMALL), 0);
    return control_node_lacks_room(service_control(s), metadata_fsm_node(service_metadata(s), EMPTIED), why, help);
}

static void healing_avoids_a_node_without_room_even_if_its_job_is_cancelled(void **state)
{
    struct door_conn *c = door_connect_admin(&d, 1);

    join(LARGE);
    assert_int_equal(access_wait(c, access_send_config(c, "heal.after.ms", "10000")), 0);
    door_kill(&d, EMPTIED);
    door_run(&d, 5000);
    for (uint32_t step = 0; evacuation_plan_job.steps[step].run != NULL; step++) {
        jobs_cancel_at(metadata_leader(), &evacuation_plan_job, step);
        assert_true(door_until(&d, was_cancelled, metadata_leader(), LIMIT_MS));
    }
    assert_true(door_until(&d, is_emptied_directly, NULL, LIMIT_MS));
    assert_int_equal(replicas_on(LARGE), PARTITIONS);
}

static void a_decommission_that_waits_for_room_turns_to_a_new_node(void **state)
{
    decommission();
    assert_true(door_until(&d, lacks_room, NULL, LIMIT_MS));
    join(LARGE);
    assert_true(door_until(&d, is_emptied, NULL, LIMIT_MS));
    assert_int_equal(replicas_on(LARGE), PARTITIONS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(healing_avoids_a_node_without_room_even_if_its_job_is_cancelled, open_cluster,
                                        close_cluster),
        cmocka_unit_test_setup_teardown(a_decommission_that_waits_for_room_turns_to_a_new_node, open_cluster,
                                        close_cluster),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
