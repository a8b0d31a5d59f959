/* Automatic rebalancing on five simulated nodes under noisy, Zipf-distributed load. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <string.h>

#include "node/cluster/cluster.h"
#include "node/fsm/cluster_features.h"
#include "node/service/balance/service_balance.h"
#include "node/service/task/job.h"
#include "proto/plan/planner.h"
#include "tests/unit/node/fixture/access_calls.h"

#define NODES 5
#define PARTITIONS 30
#define REPLICAS 3
#define COOLDOWN_S 10

static struct door d;
static struct uuid topic;
static struct door_conn *conns[NODES + 1];
static size_t sizes[PARTITIONS]; /* of the record that a partition gets each second */
static uint32_t noise;

static struct cluster *any_cluster(void)
{
    return node_cluster(d.nodes[d.nodes[0].node != NULL ? 0 : 1].node);
}

static const struct metadata_partition *partition(uint32_t i)
{
    return metadata_topic_partition(metadata_fsm_topic(cluster_metadata(any_cluster()), &topic), i);
}

static unsigned decider(void)
{
    for (unsigned i = 0; i < NODES; i++) {
        if (d.nodes[i].node != NULL && cluster_leads_metadata(node_cluster(d.nodes[i].node))) {
            return i + 1;
        }
    }
    fail_msg("the metadata group has no leader");
    return 0;
}

static const struct balance_status *status_of(unsigned id)
{
    return service_balance_status(node_service(d.nodes[id - 1].node));
}

/* It grows with every reassignment and every change of a preferred leader. */
static uint64_t revisions(void)
{
    uint64_t sum = 0;

    for (uint32_t i = 0; i < PARTITIONS; i++) {
        sum += partition(i)->revision;
    }
    return sum;
}

static void set_config(const char *key, const char *value)
{
    struct door_conn *c = door_connect_admin(&d, decider());

    assert_int_equal(access_wait(c, access_send_config(c, key, value)), 0);
}

/* Scripts take "watching" for the end of a rebalance, so it must not outlast a decision even for a moment. */
static void run_one_second(void)
{
    for (unsigned ms = 0; ms < 1000; ms += 50) {
        door_run(&d, 50);
        for (unsigned i = 0; i < d.n; i++) {
            const struct balance_status *status = d.nodes[i].node != NULL ? status_of(i + 1) : NULL;

            if (status != NULL && status->n_decisions > 0 && strcmp(status->state, "watching") == 0) {
                int64_t decided_ms = status->decisions[status->n_decisions - 1].time_ms;
                assert_true(cluster_wall_ms(node_cluster(d.nodes[i].node)) - decided_ms > 1000);
            }
        }
    }
}

static void produce_for(unsigned seconds)
{
    static uint8_t batch[64 << 10];

    for (unsigned s = 0; s < seconds; s++) {
        for (uint32_t i = 0; i < PARTITIONS; i++) {
            uint32_t id = cluster_leader_of(any_cluster(), partition(i)->group, NULL);
            if (id == 0 || d.nodes[id - 1].node == NULL) {
                continue;
            }
            if (conns[id] == NULL || conns[id]->ended) {
                conns[id] = door_connect(&d, id);
            }
            noise = (noise * 1103515245) + 12345;
            size_t size = door_batch(batch, sizeof batch, -1, 0, 0, sizes[i] * (80 + (noise >> 16) % 41) / 100, 1);
            (void)door_send_produce(conns[id], &topic, i, batch, size, 1000);
        }
        run_one_second();
    }
}

/* From what was sent and who really leads, not from the nodes' measurements. */
static double busiest(void)
{
    double load[NODES + 1] = {0};
    double sum = 0;
    double most = 0;

    for (uint32_t i = 0; i < PARTITIONS; i++) {
        const struct metadata_partition *p = partition(i);
        load[cluster_leader_of(any_cluster(), p->group, NULL)] +=
            ((double)sizes[i] * (REPLICAS - 1)) + PLAN_REQUEST_BYTES;
        for (uint32_t k = 0; k < p->n_replicas; k++) {
            load[p->replicas[k].node] += (double)sizes[i];
        }
    }
    for (unsigned id = 1; id <= NODES; id++) {
        sum += load[id];
        most = load[id] > most ? load[id] : most;
    }
    return most * NODES / sum;
}

/* Node 1 leads the busiest partitions. */
static int open_cluster(void **state)
{
    uint32_t rank = 1;

    door_defaults(&d);
    d.console = true;
    door_open(&d, NODES);
    memset((void *)conns, 0, sizeof conns);
    assert_int_equal(door_create_topic(&d, "t", PARTITIONS, REPLICAS, &topic), 0);
    door_run(&d, 2000);
    for (uint32_t id = 1; id <= NODES; id++) {
        for (uint32_t i = 0; i < PARTITIONS; i++) {
            if (partition(i)->preferred_node == id) {
                sizes[i] = 80000 / ++rank;
            }
        }
    }
    set_config("rebalance.auto.cooldown.ms", "10000");
    assert_true(busiest() > 1.5);
    return 0;
}

static int close_cluster(void **state)
{
    door_close(&d);
    return 0;
}

static void assert_stays_for(unsigned seconds)
{
    uint64_t before = revisions();

    produce_for(seconds);
    assert_int_equal(revisions(), before);
}

static void load_becomes_even_and_then_nothing_moves(void **state)
{
    assert_stays_for(2 * COOLDOWN_S);
    assert_string_equal(status_of(decider())->state, "off");

    set_config("rebalance.auto.enable", "true");
    produce_for(4 * COOLDOWN_S);
    assert_true(busiest() <= 1.2);
    assert_int_equal(status_of(decider())->n_decisions, 1);
    assert_non_null(strstr(status_of(decider())->decisions[0].reason, "times the mean load"));
    assert_stays_for(15 * COOLDOWN_S);
    assert_string_equal(status_of(decider())->state, "watching");

    unsigned id = decider();
    uint64_t before = revisions();
    door_kill(&d, id);
    produce_for(COOLDOWN_S);
    door_start(&d, id);
    produce_for(8 * COOLDOWN_S);
    assert_int_equal(revisions(), before);
    assert_string_equal(status_of(decider())->state, "watching");

    for (uint32_t i = 0; i < PARTITIONS; i++) { /* the load shifts to one node */
        sizes[i] = partition(i)->preferred_node == 2 ? 40000 : 100;
    }
    produce_for(4 * COOLDOWN_S);
    assert_int_not_equal(revisions(), before);
}

static void it_waits_for_failures_upgrades_and_the_cool_down(void **state)
{
    door_kill(&d, NODES);
    produce_for(5);
    set_config("rebalance.auto.enable", "true");
    assert_stays_for(2 * COOLDOWN_S);
    assert_string_equal(status_of(decider())->why, "node 5 is down");

    d.version_max = METADATA_COMMAND_VERSION + 1;
    door_start(&d, NODES);
    assert_stays_for(3 * COOLDOWN_S);
    assert_non_null(strstr(status_of(decider())->why, "upgrade"));

    set_config("moves.paused", "true");
    d.version_max = 0;
    door_kill(&d, NODES);
    door_run(&d, 100);
    door_start(&d, NODES);
    assert_stays_for(3 * COOLDOWN_S);
    assert_non_null(strstr(status_of(decider())->why, "moves are paused"));

    set_config("moves.paused", "false");
    assert_stays_for(COOLDOWN_S - 1);
    produce_for(5 * COOLDOWN_S);
    assert_true(busiest() <= 1.2);
}

static void it_goes_on_after_a_cancellation_at_any_step(void **state)
{
    struct service *leader = node_service(d.nodes[decider() - 1].node);

    set_config("rebalance.auto.enable", "true");
    for (uint32_t step = 0; auto_rebalance_job.steps[step].run != NULL; step++) {
        jobs_cancel_at(leader, &auto_rebalance_job, step);
        for (unsigned s = 0; jobs_cancel_is_pending(leader); s++) {
            assert_true(s < 10 * COOLDOWN_S);
            produce_for(1);
        }
    }
    produce_for(6 * COOLDOWN_S);
    assert_true(busiest() <= 1.2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(load_becomes_even_and_then_nothing_moves, open_cluster, close_cluster),
        cmocka_unit_test_setup_teardown(it_waits_for_failures_upgrades_and_the_cool_down, open_cluster, close_cluster),
        cmocka_unit_test_setup_teardown(it_goes_on_after_a_cancellation_at_any_step, open_cluster, close_cluster),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
