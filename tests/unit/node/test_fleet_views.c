/* The simulator looks into its nodes at any moment, so it must cope with each state that they can be in. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/conn/conn_internal.h"
#include "raft/stream/proxy.h"
#include "tests/sim/fleet/fleet_internal.h"
#include "tests/sim/fleet/fleet_topics.h"
#include "tests/unit/node/fixture/door.h"

#define LIMIT_MS 30000
#define IO_THREADS 16 /* more than a node has links, so that a client gets one for itself */

static bool has_closed_its_logs(void *data)
{
    const struct fleet_node *n = data;

    return n->node != NULL && node_cluster(n->node) == NULL;
}

/* Connects to node @id, and stalls the I/O thread that gets the connection. */
static void stall_a_client(struct door *d, unsigned id)
{
    const struct io_threads *io = node_conns(d->nodes[id - 1].node)->params.io;
    Cairn__Native__MetadataRequest request = CAIRN__NATIVE__METADATA_REQUEST__INIT;
    bool was_idle[IO_THREADS];

    door_run(d, 1000);
    for (unsigned i = 0; i < IO_THREADS; i++) {
        was_idle[i] = io->threads[i].stats.streams == 0;
    }
    struct door_conn *client = door_connect(d, id);
    door_answer_free(door_wait(client, door_send(client, CALL_METADATA, &request.base, NULL, 0), LIMIT_MS));
    door_run(d, 1000);
    for (unsigned i = 0; i < IO_THREADS; i++) {
        if (was_idle[i] && io->threads[i].stats.streams > 0) {
            sim_loop_stall(io->threads[i].env, 20 * SIM_S);
            return;
        }
    }
    fail_msg("the connection has no thread of its own");
}

static void a_stopping_node_that_waits_for_its_connections_is_passed_over(void **state)
{
    struct door d;
    struct uuid topic;

    door_defaults(&d);
    d.io_threads = IO_THREADS;
    door_open(&d, 3);
    assert_int_equal(door_create_topic(&d, "t", 1, 3, &topic), 0);
    assert_int_not_equal(door_leader(&d, &topic, 0), 0);
    struct fleet fleet = {.n = d.n, .nodes = d.nodes, .oracle = d.sim->oracle};
    struct fleet_node *stopping = &d.nodes[0];
    uint64_t group = fleet_group(&fleet, "t", 0);

    stall_a_client(&d, 1);
    door_stop(&d, 1);
    assert_true(door_until(&d, has_closed_its_logs, stopping, LIMIT_MS));

    assert_null(fleet_node_metadata(stopping));
    assert_null(fleet_partition_on(&fleet, 0, group));
    assert_int_equal(fleet_group(&fleet, "t", 0), group);
    assert_int_not_equal(fleet_leader_of(&fleet, group), 1);
    assert_non_null(fleet_metadata(&fleet));
    door_close(&d);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_stopping_node_that_waits_for_its_connections_is_passed_over),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
