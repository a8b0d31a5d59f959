/* Partitions move between nodes, while nodes die and operators change their minds. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "tests/unit/node/fixture/node_fleet.h"

struct goal {
    uint64_t group;
    uint32_t partition;
    uint32_t nodes[METADATA_REPLICAS_MAX];
    uint32_t n;
};

static struct group *leaders_group(struct fleet *cl, uint64_t group)
{
    for (uint32_t i = 0; i < cl->n; i++) {
        struct control *c = cl->nodes[i].control;
        struct group_info info;
        struct group *g;
        if (c == NULL || cluster_leader_of(c->cluster, group, NULL) != c->node) {
            continue;
        }
        g = group_host_find(shard_host(shards_of_group(c->shards, group)), group);
        if (g != NULL) {
            group_info(g, &info);
            if (info.leading && info.ready) {
                return g;
            }
        }
    }
    return NULL;
}

/* The metadata, the group's members and the nodes' data are as the goal says, and the first node leads. */
static bool arrived(struct fleet *cl, void *data)
{
    const struct goal *goal = data;
    const struct metadata_partition *p;
    const struct core_config *config;
    struct group *g = leaders_group(cl, goal->group);

    if (g == NULL || !fleet_matches(cl, NULL)) {
        return false;
    }
    p = metadata_fsm_partition_of_group(fleet_metadata_leader(cl)->control->metadata, goal->group);
    config = group_config(g);
    if (p->moves || p->n_replicas != goal->n || config->n != goal->n || core_config_voters(config) != goal->n) {
        return false;
    }
    for (uint32_t i = 0; i < goal->n; i++) {
        if (p->replicas[i].node != goal->nodes[i] || core_config_find(config, p->replicas[i].replica) == NULL) {
            return false;
        }
    }
    return core_leader(group_core(g)) == p->replicas[0].replica;
}

static struct goal goal_of(struct fleet *cl, uint32_t partition)
{
    const struct metadata_topic *t = metadata_fsm_topic_named(fleet_metadata_leader(cl)->control->metadata, "t");
    return (struct goal){.group = t->partitions[partition].group, .partition = partition};
}

static void move_to(struct fleet *cl, struct goal *goal, uint32_t n, ...)
{
    struct control_move m = {.topic = "t", .partition = goal->partition, .n_nodes = n};
    va_list nodes;
    int rv = ERR_BUSY;
    va_start(nodes, n);
    for (uint32_t i = 0; i < n; i++) {
        m.nodes[i] = va_arg(nodes, uint32_t);
    }
    va_end(nodes);
    for (uint32_t i = 0; i < 20 && rv == ERR_BUSY; i++) { /* the group's leader has just changed the replicas */
        rv = fleet_move(cl, 1, &m);
        fleet_run(cl, 10);
    }
    assert_int_equal(rv, 0);
    goal->n = m.n_nodes;
    memcpy(goal->nodes, m.nodes, sizeof goal->nodes);
}

static void a_partition_moves_to_other_nodes_and_leaves_nothing(void **state)
{
    struct goal goal;
    struct fleet cl;
    (void)state;
    fleet_form(&cl, 11, 6);
    assert_int_equal(fleet_create_topic(&cl, 1, "t", 3, 3), 0);
    assert_true(fleet_run_until(&cl, fleet_matches, NULL, 5000));
    goal = goal_of(&cl, 0);
    move_to(&cl, &goal, 3, 1, 2, 3);
    assert_true(fleet_run_until(&cl, arrived, &goal, 60000));
    move_to(&cl, &goal, 3, 4, 5, 6); /* no node stays, not even the leader's */
    assert_true(fleet_run_until(&cl, arrived, &goal, 60000));
    fleet_close(&cl);
}

static void one_replica_becomes_three_and_one_again(void **state)
{
    struct goal goal;
    struct fleet cl;
    (void)state;
    fleet_form(&cl, 12, 4);
    assert_int_equal(fleet_create_topic(&cl, 1, "t", 1, 1), 0);
    assert_true(fleet_run_until(&cl, fleet_matches, NULL, 5000));
    goal = goal_of(&cl, 0);
    move_to(&cl, &goal, 3, 2, 3, 4);
    assert_true(fleet_run_until(&cl, arrived, &goal, 60000));
    move_to(&cl, &goal, 2, 1, 2);
    assert_true(fleet_run_until(&cl, arrived, &goal, 60000));
    move_to(&cl, &goal, 1, 3);
    assert_true(fleet_run_until(&cl, arrived, &goal, 60000));
    fleet_close(&cl);
}

static void a_cancelled_move_restores_the_old_nodes(void **state)
{
    (void)state;
    for (uint32_t after_ms = 0; after_ms < 6000; after_ms += 400) {
        struct goal goal;
        struct fleet cl;
        fleet_form(&cl, 1300 + after_ms, 5);
        assert_int_equal(fleet_create_topic(&cl, 1, "t", 1, 3), 0);
        assert_true(fleet_run_until(&cl, fleet_matches, NULL, 5000));
        goal = goal_of(&cl, 0);
        move_to(&cl, &goal, 3, 1, 2, 3);
        assert_true(fleet_run_until(&cl, arrived, &goal, 60000));
        move_to(&cl, &goal, 3, 4, 5, 1);
        fleet_run(&cl, after_ms);
        if (metadata_fsm_partition_of_group(fleet_metadata_leader(&cl)->control->metadata, goal.group)->moves) {
            move_to(&cl, &goal, 0);
            assert_int_equal(goal.n, 3);
            assert_int_equal(goal.nodes[0], 1);
        }
        assert_true(fleet_run_until(&cl, arrived, &goal, 60000));
        fleet_close(&cl);
    }
}

/* Every running node says that the replicas on @nodes, a bit for each id, are still being copied. */
static void assert_copying(struct fleet *cl, const struct goal *goal, uint32_t nodes)
{
    for (uint32_t i = 0; i < cl->n; i++) {
        const struct control *c = cl->nodes[i].control;
        if (c == NULL) {
            continue;
        }
        const struct metadata_partition *p = metadata_fsm_partition_of_group(c->metadata, goal->group);
        uint32_t copying = 0;
        for (const struct metadata_replica *r = p->replicas; r < p->replicas + p->n_replicas; r++) {
            copying |= control_replica_is_copying(c, p, r) ? 1U << r->node : 0;
        }
        assert_int_equal(copying, nodes);
    }
}

/* Node 5 dies before its copy begins, so the replica on node 4 gets no vote. */
static void a_finished_copy_is_in_sync_while_it_waits_for_another(void **state)
{
    enum { REPLACES_TWO, ADDS_TWO, LACKS_A_VOTER, CASES };

    for (int kind = 0; kind < CASES; kind++) {
        struct fleet cl;
        fleet_form(&cl, 14, 5);
        assert_int_equal(fleet_create_topic(&cl, 1, "t", 1, 3), 0);
        assert_true(fleet_run_until(&cl, fleet_matches, NULL, 5000));
        struct goal goal = goal_of(&cl, 0);
        move_to(&cl, &goal, 3, 1, 2, 3);
        assert_true(fleet_run_until(&cl, arrived, &goal, 60000));
        if (kind == LACKS_A_VOTER) {
            fleet_kill(&cl, 2, SIM_END_KILL);
            fleet_run(&cl, 10000);
        }
        if (kind == REPLACES_TWO) {
            move_to(&cl, &goal, 3, 1, 4, 5);
        } else {
            move_to(&cl, &goal, 5, 1, 2, 3, 4, 5);
        }
        fleet_kill(&cl, 5, SIM_END_KILL);
        fleet_run(&cl, 15000);
        assert_int_equal(core_config_voters(group_config(leaders_group(&cl, goal.group))), 3);
        assert_copying(&cl, &goal, kind == LACKS_A_VOTER ? 1U << 4 | 1U << 5 : 1U << 5);
        fleet_close(&cl);
    }
}

/* Nodes die at disk operations and come back, operators change the goal, and in the end the last goal is reached. */
static void moves_survive_the_death_of_everyone_concerned(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 20; seed++) {
        struct goal goal;
        struct fleet cl;
        fleet_form(&cl, 1400 + seed, 5);
        assert_int_equal(fleet_create_topic(&cl, 1, "t", 2, 1 + (uint32_t)seed % 3),
                         0); /* moved before it is founded */
        goal = goal_of(&cl, 1);
        for (uint32_t i = 2; i <= 5; i++) {
            fleet_node(&cl, i)->restart = true;
        }
        for (uint32_t round = 0; round < 6; round++) {
            uint32_t first = (uint32_t)(sim_world_random(cl.world) % 5);
            uint32_t victim = 2 + (uint32_t)(sim_world_random(cl.world) % 4);
            struct control_move m = {
                .topic = "t", .partition = 1, .n_nodes = 1 + (uint32_t)(sim_world_random(cl.world) % 3)};
            for (uint32_t i = 0; i < m.n_nodes; i++) {
                m.nodes[i] = 1 + (first + i) % 5;
            }
            (void)fleet_move(&cl, 1, &m); /* it may be refused, or its outcome unknown */
            if (sim_node_running(fleet_node(&cl, victim)->machine)) {
                sim_node_kill_at_op(fleet_node(&cl, victim)->machine, sim_world_random(cl.world) % 12,
                                    sim_world_random(cl.world) % 2 == 0 ? SIM_END_POWER : SIM_END_KILL);
            }
            fleet_run(&cl, sim_world_random(cl.world) % 4000);
        }
        assert_true(fleet_run_until(&cl, fleet_matches, NULL, 60000));
        move_to(&cl, &goal, 3, 3, 4, 5);
        if (!fleet_run_until(&cl, arrived, &goal, 120000)) {
            fail_msg("seed %llu: the partition did not arrive", (unsigned long long)seed);
        }
        assert_int_equal(cl.n_working, 1);
        fleet_close(&cl);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_partition_moves_to_other_nodes_and_leaves_nothing),
        cmocka_unit_test(one_replica_becomes_three_and_one_again),
        cmocka_unit_test(a_cancelled_move_restores_the_old_nodes),
        cmocka_unit_test(a_finished_copy_is_in_sync_while_it_waits_for_another),
        cmocka_unit_test(moves_survive_the_death_of_everyone_concerned),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
