/* A cluster with thousands of partitions, where no change of one topic may cost a visit of all others. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/unit/node/fixture/node_fleet.h"

#define NODES 2
#define TOPICS 512
#define PARTITIONS 10 /* of each topic */
#define LIMIT_MS 60000
#define LONG_PAUSE_MS 3600000

static_assert(TOPICS * PARTITIONS >= CONTROL_RECONCILE_LARGE_PARTITIONS, "it is large");

static struct control *control_of(struct fleet *cl, uint32_t id)
{
    return fleet_node(cl, id)->control;
}

static bool is_idle(struct fleet *cl, void *data)
{
    for (uint32_t id = 1; id <= NODES; id++) {
        if (!reconcile_settled(control_of(cl, id))) {
            return false;
        }
    }
    return true;
}

static const struct metadata_partition *first_partition(struct fleet *cl, const char *topic)
{
    return &metadata_fsm_topic_named(control_of(cl, 1)->metadata, topic)->partitions[0];
}

struct replica_at {
    uint64_t group;
    uint32_t node;
};

static const struct local *local_of(struct fleet *cl, const struct replica_at *at)
{
    return reconcile_find(control_of(cl, at->node), at->group);
}

static bool exists(struct fleet *cl, void *data)
{
    return local_of(cl, data) != NULL;
}

static bool is_gone(struct fleet *cl, void *data)
{
    return !exists(cl, data);
}

static bool is_configured(struct fleet *cl, void *data)
{
    return exists(cl, data) && local_of(cl, data)->settings.message_max_bytes != 0;
}

static void pause_for_long(struct fleet *cl, uint32_t id)
{
    control_of(cl, id)->reconcile.pause_until_ms = env_now_ms(control_of(cl, id)->env) + LONG_PAUSE_MS;
}

static uint64_t visits(struct fleet *cl)
{
    assert_true(fleet_run_until(cl, is_idle, NULL, LIMIT_MS));
    return control_of(cl, 1)->reconcile.visits;
}

/* A new replica is visited to open it, and then to configure it. */
static void grow(struct fleet *cl)
{
    uint64_t before = visits(cl);

    for (uint32_t i = 0; i < TOPICS; i++) {
        char name[16];
        snprintf(name, sizeof name, "t%u", i);
        assert_int_equal(fleet_create_topic(cl, 1, name, PARTITIONS, 1), 0);
    }
    assert_true(fleet_run_until(cl, fleet_matches, NULL, LIMIT_MS));
    assert_in_range(visits(cl) - before, TOPICS * PARTITIONS, 2 * TOPICS * PARTITIONS);
}

static void check_work_of_one_topic(struct fleet *cl)
{
    uint64_t before = visits(cl);

    assert_int_equal(fleet_create_topic(cl, 1, "brief", PARTITIONS, NODES), 0);
    assert_true(fleet_run_until(cl, fleet_matches, NULL, LIMIT_MS));
    assert_int_equal(fleet_delete_topic(cl, 1, "brief"), 0);
    assert_true(fleet_run_until(cl, fleet_matches, NULL, LIMIT_MS));
    assert_in_range(visits(cl) - before, 2 * PARTITIONS, 6 * PARTITIONS);
}

/* The counts of the metadata must be what a visit of all partitions finds. */
static void check_counts(struct fleet *cl)
{
    struct placement_node nodes[METADATA_NODES_MAX];
    uint32_t n = placement_gather(control_of(cl, 1), nodes);

    for (uint32_t i = 0; i < n; i++) {
        metadata_for_each_partition (p, control_of(cl, 1)->metadata) {
            nodes[i].replicas -= metadata_replica_on(p, nodes[i].node) != NULL;
            nodes[i].leaders -= p->preferred_node == nodes[i].node;
        }
        assert_int_equal(nodes[i].replicas, 0);
        assert_int_equal(nodes[i].leaders, 0);
    }
}

/* Topics with one partition are even only if each adds to the remembered load. */
static void check_placement(struct fleet *cl)
{
    struct placement_node nodes[METADATA_NODES_MAX];

    for (uint32_t i = 0; i < 20; i++) {
        char name[16];
        snprintf(name, sizeof name, "single%u", i);
        assert_int_equal(fleet_create_topic(cl, 1, name, 1, 1), 0);
        assert_int_equal(placement_gather(control_of(cl, 1), nodes), NODES);
        assert_in_range(nodes[0].replicas, nodes[1].replicas - 1, nodes[1].replicas + 1);
    }
}

static void check_move(struct fleet *cl)
{
    const struct metadata_partition *p = first_partition(cl, "old");
    struct replica_at from = {p->group, p->replicas[0].node};
    struct replica_at to = {p->group, NODES + 1 - from.node};
    struct control_move move = {.topic = "old", .nodes = {to.node}, .n_nodes = 1};

    pause_for_long(cl, from.node);
    pause_for_long(cl, to.node);
    assert_int_equal(fleet_move(cl, 1, &move), 0);
    check_counts(cl);
    assert_true(fleet_run_until(cl, is_configured, &to, LIMIT_MS));
    assert_true(fleet_run_until(cl, is_gone, &from, LIMIT_MS));
    check_counts(cl);
}

static void check_new_topic_during_a_pause(struct fleet *cl)
{
    struct replica_at at;

    assert_int_equal(fleet_create_topic(cl, 1, "new", 1, 1), 0);
    at = (struct replica_at){first_partition(cl, "new")->group, first_partition(cl, "new")->replicas[0].node};
    assert_true(fleet_run_until(cl, is_configured, &at, LIMIT_MS));
}

static void check_capacity(struct fleet *cl)
{
    struct control *c = control_of(cl, 1);
    uint32_t room = CONTROL_PARTITIONS_MAX - metadata_fsm_partition_count(c->metadata);
    char text[ERRMSG_SIZE];

    assert_int_equal(control_check_capacity(c, room, room, text), 0);
    assert_int_equal(control_check_capacity(c, room + 1, room + 1, text), ERR_REFUSED);
    assert_string_equal(text, "the cluster would have 1000001 partitions, and its limit is 1000000");
    c->memory_bytes = 128U << 20;
    assert_int_equal(fleet_create_topic(cl, 1, "huge", METADATA_PARTITIONS_MAX, NODES), ERR_REFUSED);
    uint64_t replicas = (uint64_t)METADATA_PARTITIONS_MAX * NODES;
    assert_int_equal(control_check_capacity(c, METADATA_PARTITIONS_MAX, replicas, text), ERR_REFUSED);
    assert_non_null(strstr(text, "128 MiB of node 1: add nodes or memory"));
    assert_int_equal(fleet_create_topic(cl, 1, "small", 1, NODES), 0);
}

static void work_depends_only_on_what_has_changed(void **state)
{
    struct fleet cl;

    fleet_form(&cl, 90, NODES);
    assert_int_equal(fleet_create_topic(&cl, 1, "old", 1, 1), 0);
    grow(&cl);
    check_placement(&cl);
    check_work_of_one_topic(&cl);
    check_move(&cl);
    check_new_topic_during_a_pause(&cl);
    check_capacity(&cl);
    fleet_close(&cl);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(work_depends_only_on_what_has_changed)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
