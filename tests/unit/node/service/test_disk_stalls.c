/* A disk that stalls for seconds costs one hand-over, however often it stalls, and the check names it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/cluster/condition.h"
#include "node/cluster/leaders.h"
#include "node/service/service_internal.h"
#include "node/service/service_view.h"
#include "tests/unit/node/fixture/queue_calls.h"

#define NODES 3
#define VICTIM 2
#define STEP_MS 100

static struct uuid idle_topic;
static struct door_conn *producers[NODES + 1];

static struct cluster *cluster_of(unsigned id)
{
    return service_cluster(node_service(d.nodes[id - 1].node));
}

static const struct metadata_partition *partition_of(const char *name, unsigned preferred_node)
{
    const struct metadata_partition *p = metadata_fsm_topic_named(cluster_metadata(cluster_of(1)), name)->partitions;

    while (p->preferred_node != preferred_node) {
        p++;
    }
    return p;
}

static unsigned leader_of(const struct metadata_partition *p)
{
    return cluster_leader_of(cluster_of(1), p->group, NULL);
}

static uint64_t term_of(const struct metadata_partition *p)
{
    uint64_t term;

    (void)cluster_leader_of(cluster_of(1), p->group, &term);
    return term;
}

/* Each node gets a record for its own partition of "t" in every step. Nobody waits for the answers. */
static void run_with_load(unsigned ms)
{
    for (unsigned step = 0; step < ms / STEP_MS; step++) {
        for (unsigned id = 1; id <= NODES; id++) {
            uint8_t batch[300];
            size_t size = door_batch(batch, sizeof batch, -1, 0, 0, 10, sim_world_wall_ms(d.world));
            (void)door_send_produce(producers[id], &topic, partition_of("t", id)->partition, batch, size, 10000);
        }
        door_run(&d, STEP_MS);
    }
}

static void stall(unsigned id, unsigned ms)
{
    sim_node_stall_disk(d.nodes[id - 1].machine, sim_world_now(d.world) + (ms * SIM_MS));
}

static bool victim_leads(void)
{
    return leader_of(partition_of("t", VICTIM)) == VICTIM || leader_of(partition_of("idle", VICTIM)) == VICTIM;
}

static bool is_disk_named(void)
{
    return has_finding("disk_slow", "The disk of node 2 stalls repeatedly", "iostat");
}

static int open_cluster(void **state)
{
    door_defaults(&d);
    d.shards = 1;
    door_open(&d, NODES);
    assert_int_equal(door_create_topic(&d, "t", NODES, NODES, &topic), 0);
    assert_int_equal(door_create_topic(&d, "idle", NODES, NODES, &idle_topic), 0);
    for (unsigned id = 1; id <= NODES; id++) {
        struct sim_disk_knobs *disk = sim_node_disk_knobs(d.nodes[id - 1].machine);
        disk->sync_min_ns = 2 * SIM_MS; /* too slow for flushes on the event loop */
        disk->sync_max_ns = 2 * SIM_MS;
        producers[id] = door_connect(&d, id);
    }
    run_with_load(25000);
    assert_true(victim_leads());
    return 0;
}

static void stall_repeatedly(unsigned stall_ms, unsigned period_ms)
{
    uint64_t term = 0;

    for (unsigned elapsed_ms = 0; elapsed_ms < 80000; elapsed_ms += period_ms) {
        stall(VICTIM, stall_ms);
        run_with_load(period_ms);
        term = term != 0 ? term : term_of(partition_of("idle", VICTIM));
        assert_false(victim_leads());
        assert_int_equal(term_of(partition_of("idle", VICTIM)), term);
        assert_false(has_finding("leaderless", "", ""));
        assert_int_equal(is_disk_named(), elapsed_ms >= 2 * period_ms);
    }
    run_with_load(25000);
    assert_false(has_finding("disk_slow", "", ""));
    assert_true(has_finding("node_recovering", "Node 2", ""));
    run_with_load(45000);
    assert_true(victim_leads());
}

static void stalls_of_3_s_in_every_4_cost_one_hand_over(void **state)
{
    stall_repeatedly(3000, 4000);
}

static void stalls_of_2500_ms_in_every_10_s_cost_one_hand_over(void **state)
{
    stall_repeatedly(2500, 10000);
}

static void a_single_stall_is_a_note_and_a_relapse_doubles_the_wait(void **state)
{
    for (unsigned wait_ms = 30000; wait_ms <= 60000; wait_ms *= 2) {
        stall(VICTIM, 3000);
        run_with_load(4000);
        assert_true(has_finding("node_recovering", "Node 2", ""));
        run_with_load(wait_ms - 2000);
        assert_int_equal(cluster_node_condition(cluster_of(1), VICTIM), NODE_RECOVERING);
        assert_false(victim_leads());
        run_with_load(12000);
        assert_int_equal(cluster_node_condition(cluster_of(1), VICTIM), 0);
        assert_true(victim_leads());
    }
}

static void stalls_of_all_disks_accuse_no_node(void **state)
{
    for (unsigned round = 0; round < 4; round++) {
        for (unsigned id = 1; id <= NODES; id++) {
            stall(id, 3000);
        }
        run_with_load(6000);
        assert_false(has_finding("leaderless", "", ""));
        for (unsigned id = 1; id <= NODES; id++) {
            assert_int_equal(cluster_node_condition(cluster_of(id), id), 0);
        }
    }
}

/* Neither node is worse than most of its peers. */
static void two_nodes_that_stall_in_turn_get_no_leaderships_back(void **state)
{
    for (unsigned round = 0; round < 4; round++) {
        stall(3, 3000);
        run_with_load(4000);
        stall(VICTIM, 3000);
        run_with_load(16000);
        assert_false(victim_leads());
    }
}

static void hand_over_to_victim(struct env *env, void *data)
{
    shards_hand_over(cluster_shards(cluster_of(1)), VICTIM);
}

/* The stall is too short for the other nodes to learn of it. An idle replica has the whole log all the time. */
static void a_replica_whose_disk_stalls_does_not_take_over(void **state)
{
    const struct metadata_partition *p = partition_of("idle", 1);
    uint64_t term = term_of(p);

    stall(VICTIM, 1900);
    run_with_load(1000);
    assert_true(sim_node_call(d.nodes[0].machine, hand_over_to_victim, NULL));
    for (unsigned step = 0; step < 30; step++) {
        run_with_load(STEP_MS);
        assert_int_equal(cluster_leader_of(cluster_of(VICTIM), p->group, NULL), 1);
    }
    assert_int_equal(term_of(p), term);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, open_cluster, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(stalls_of_3_s_in_every_4_cost_one_hand_over),
        TEST(stalls_of_2500_ms_in_every_10_s_cost_one_hand_over),
        TEST(a_single_stall_is_a_note_and_a_relapse_doubles_the_wait),
        TEST(stalls_of_all_disks_accuse_no_node),
        TEST(two_nodes_that_stall_in_turn_get_no_leaderships_back),
        TEST(a_replica_whose_disk_stalls_does_not_take_over),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
