/* A node chooses the disk and the shard of each new replica, in virtual time. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "node/cluster/log_dirs.h"
#include "node/shard/shard_map.h"
#include "tests/unit/node/fixture/node_fleet.h"

#define NODES 4
#define DISKS 4
#define PARTITIONS 32
#define LIMIT_MS 60000

static struct fleet cl;

static struct control *control_of(uint32_t id)
{
    return fleet_node(&cl, id)->control;
}

static const struct metadata_partition *partition_at(uint32_t number)
{
    return &metadata_fsm_topic_named(control_of(1)->metadata, "t")->partitions[number];
}

static void settle(void)
{
    fleet_run(&cl, 10000);
    assert_true(fleet_run_until(&cl, fleet_settled, NULL, LIMIT_MS));
    assert_true(fleet_run_until(&cl, fleet_matches, NULL, LIMIT_MS));
}

static void start_with_disks(uint32_t id, uint32_t disks)
{
    struct fleet_node *node = fleet_node(&cl, id);

    node->shards = node->n_log_dirs = disks;
    for (uint32_t i = 0; i < disks; i++) {
        (void)snprintf(node->log_dirs[i].path, sizeof node->log_dirs[i].path, "/mnt/disk%u", i);
        sim_node_make_dirs(node->machine, node->log_dirs[i].path);
    }
    fleet_start(&cl, id);
}

static int setup(void **state)
{
    fleet_init(&cl, 1, NODES);
    for (uint32_t id = 1; id <= NODES; id++) {
        start_with_disks(id, DISKS);
    }
    settle();
    assert_int_equal(fleet_create_topic(&cl, 1, "t", PARTITIONS, 3), 0);
    settle();
    return 0;
}

static int teardown(void **state)
{
    fleet_close(&cl);
    return 0;
}

/* According to the logs themselves. Returns the shard, or DISKS if none has the group. */
static uint32_t disk_of(uint32_t id, uint64_t group)
{
    uint32_t found = DISKS;

    for (uint32_t i = 0; i < DISKS; i++) {
        if (group_host_find(shard_host(shards_at(control_of(id)->shards, i)), group) != NULL) {
            assert_int_equal(found, DISKS);
            found = i;
        }
    }
    return found;
}

static uint32_t replicas_on(uint32_t id, uint32_t disk)
{
    uint32_t n = 0;

    metadata_for_each_partition (p, control_of(id)->metadata) {
        n += disk_of(id, p->group) == disk;
    }
    assert_int_equal(shard_map_load(control_of(id)->shards, disk).partitions, n);
    return n;
}

static void assert_even(uint32_t id)
{
    uint32_t least = UINT32_MAX;
    uint32_t most = 0;

    for (uint32_t disk = 0; disk < DISKS; disk++) {
        least = MIN(least, replicas_on(id, disk));
        most = MAX(most, replicas_on(id, disk));
    }
    assert_in_range(most, 1, least + 1);
}

static void move_partition(uint32_t number, uint32_t a, uint32_t b, uint32_t c)
{
    struct control_move m = {.topic = "t", .partition = number, .nodes = {a, b, c}, .n_nodes = 3};

    assert_int_equal(fleet_move(&cl, 1, &m), 0);
}

static void new_replicas_are_spread_evenly_also_after_a_restart(void **state)
{
    uint32_t disks[PARTITIONS];

    for (uint32_t id = 1; id <= NODES; id++) {
        assert_even(id);
    }
    for (uint32_t i = 0; i < PARTITIONS; i++) {
        disks[i] = disk_of(2, partition_at(i)->group);
    }
    fleet_kill(&cl, 2, SIM_END_POWER);
    fleet_start(&cl, 2);
    settle();
    for (uint32_t i = 0; i < PARTITIONS; i++) {
        assert_int_equal(disk_of(2, partition_at(i)->group), disks[i]);
    }
    assert_int_equal(fleet_create_topic(&cl, 1, "u", 7, 2), 0);
    settle();
    for (uint32_t id = 1; id <= NODES; id++) {
        assert_even(id);
    }
}

static void moved_replicas_go_to_the_emptiest_disk(void **state)
{
    uint32_t arrivals = 0;

    for (uint32_t i = 0; i < PARTITIONS; i++) {
        if (disk_of(4, partition_at(i)->group) == 1) {
            move_partition(i, 1, 2, 3);
        }
    }
    settle();
    assert_int_equal(replicas_on(4, 1), 0);
    for (uint32_t i = 0; i < PARTITIONS && arrivals < 4; i++) {
        if (disk_of(4, partition_at(i)->group) == DISKS) {
            move_partition(i, 2, 3, 4);
            arrivals++;
        }
    }
    settle();
    assert_int_equal(replicas_on(4, 1), 4);
}

static void fill_first_disk(struct env *env, void *data)
{
    leaders_note_full(control_of(2)->cluster, 0, true);
}

static void a_full_disk_gets_no_replicas_and_peers_know_what_is_on_it(void **state)
{
    uint32_t before = replicas_on(2, 0);
    uint32_t exceptions = 0;

    assert_true(sim_node_call(fleet_node(&cl, 2)->machine, fill_first_disk, NULL));
    settle();
    for (uint32_t i = 0; i < PARTITIONS; i++) {
        uint64_t group = partition_at(i)->group;
        uint32_t disk = disk_of(2, group);

        if (disk != DISKS) {
            assert_int_equal(cluster_log_full(control_of(1)->cluster, 2, group), disk == 0);
            assert_false(disk == 0 && cluster_leader_of(control_of(1)->cluster, group, NULL) == 2);
            exceptions += (disk == 0) != (group % DISKS == 0);
        }
    }
    assert_true(exceptions > 0);
    assert_int_equal(fleet_create_topic(&cl, 1, "u", 12, NODES), 0);
    settle();
    assert_int_equal(replicas_on(2, 0), before);
}

static void allowed(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    assert_int_equal(error, 0);
}

/* I6: such a replica may have voted. Only the lost log knew that it was there. */
static void replicas_of_a_lost_disk_get_new_ids(void **state)
{
    static struct cluster_proposal proposal = {.done = allowed};
    struct fleet_node *node = fleet_node(&cl, 2);
    char name[LOG_DIRS_NAME_SIZE];
    char path[LOG_DIRS_PATH_SIZE];
    uint64_t ids[PARTITIONS] = {0};
    bool lost[PARTITIONS];

    for (uint32_t i = 0; i < PARTITIONS; i++) {
        const struct metadata_replica *own = metadata_replica_on(partition_at(i), 2);

        ids[i] = own != NULL ? own->replica : 0;
        lost[i] = disk_of(2, partition_at(i)->group) == 1;
    }
    (void)snprintf(path, sizeof path, "/mnt/new/%s", log_dirs_name(&node->control->cluster->id, 1, name));
    fleet_kill(&cl, 2, SIM_END_POWER);
    sim_node_make_dirs(node->machine, path);
    (void)snprintf(node->log_dirs[1].path, sizeof node->log_dirs[1].path, "/mnt/new");
    fleet_node_rots(node);
    fleet_run(&cl, 5000);
    control_change_node(control_of(1), 2, METADATA_NODE_NEW_DISK, 0, &proposal);
    fleet_run(&cl, 5000);
    fleet_start(&cl, 2);
    for (uint32_t ms = 0; ms < 30000; ms++) { /* the ids at the end do not show what was opened in between */
        fleet_run(&cl, 1);
        for (uint32_t i = 0; i < PARTITIONS && control_of(2) != NULL; i++) {
            const struct local *l = lost[i] ? reconcile_find(control_of(2), partition_at(i)->group) : NULL;

            assert_false(l != NULL && l->replica == ids[i] && l->state == LOCAL_OPEN);
        }
    }
    settle();
    for (uint32_t i = 0; i < PARTITIONS; i++) {
        const struct metadata_replica *own = metadata_replica_on(partition_at(i), 2);

        assert_int_equal((own != NULL ? own->replica : 0) != ids[i], lost[i]);
    }
    assert_even(2);
}

/* The partitions that prefer node @id differ by at most one between its shards. @topic NULL: of all topics. */
static void assert_leaders_spread(uint32_t id, const char *topic)
{
    const struct control *c = control_of(id);
    uint32_t leaders[SHARDS_MAX] = {0};
    uint32_t least = UINT32_MAX;
    uint32_t most = 0;

    metadata_for_each_partition (p, c->metadata) {
        bool counts = p->preferred_node == id && (topic == NULL || strcmp(p->topic->name, topic) == 0);

        leaders[shard_map_find(c->shards, p->group)] += counts;
    }
    for (uint32_t shard = 0; shard < shards_count(c->shards); shard++) {
        least = MIN(least, leaders[shard]);
        most = MAX(most, leaders[shard]);
    }
    assert_in_range(most, 1, least + 1);
    assert_true(topic != NULL || leaders[0] == least);
}

/* Three nodes with three shards is the hard case: every third replica is a leader. */
static void leaders_are_spread_over_the_shards(void **state)
{
    for (uint32_t shards = 2; shards <= 4; shards++) {
        fleet_init(&cl, shards, 3);
        for (uint32_t id = 1; id <= 3; id++) {
            fleet_node(&cl, id)->shards = shards;
            fleet_start(&cl, id);
        }
        settle();
        assert_int_equal(fleet_create_topic(&cl, 1, "t", 9, 3), 0);
        settle();
        fleet_kill(&cl, 2, SIM_END_POWER); /* it counts again after a start */
        fleet_start(&cl, 2);
        settle();
        for (char name[] = "a"; name[0] < 'j'; name[0]++) {
            assert_int_equal(fleet_create_topic(&cl, 1, name, 1, 3), 0);
        }
        assert_int_equal(fleet_create_topic(&cl, 1, "u", 12, 3), 0);
        settle();
        for (uint32_t id = 1; id <= 3; id++) {
            assert_leaders_spread(id, "t");
            assert_leaders_spread(id, "u");
            assert_leaders_spread(id, NULL);
        }
        fleet_close(&cl);
    }
}

/* Every second replica that arrives will lead. */
static void moved_leaders_are_spread_over_the_shards(void **state)
{
    fleet_init(&cl, 1, NODES);
    fleet_node(&cl, NODES)->shards = 2;
    for (uint32_t id = 1; id <= NODES; id++) {
        fleet_start(&cl, id);
    }
    settle();
    assert_int_equal(fleet_create_topic(&cl, 1, "t", 12, 3), 0);
    for (uint32_t i = 0; i < 12; i++) {
        move_partition(i, 1, 2, 3);
    }
    settle();
    fleet_kill(&cl, NODES, SIM_END_KILL); /* so that it forgets where the replicas were */
    fleet_start(&cl, NODES);
    settle();
    for (uint32_t i = 0; i < 12; i += 2) {
        move_partition(i, NODES, 1, 2);
        move_partition(i + 1, 1, 2, NODES);
    }
    settle();
    assert_leaders_spread(NODES, "t");
    assert_int_equal(shard_map_load(control_of(NODES)->shards, 0).partitions, 6);
    fleet_close(&cl);
}

static void leaders_are_spread_over_the_disks(void **state)
{
    fleet_init(&cl, 5, 3);
    for (uint32_t id = 1; id <= 3; id++) {
        start_with_disks(id, 3);
    }
    settle();
    assert_int_equal(fleet_create_topic(&cl, 1, "t", 18, 3), 0);
    settle();
    for (uint32_t id = 1; id <= 3; id++) {
        assert_leaders_spread(id, "t");
    }
    for (char name[] = "a", single[] = "k"; name[0] < 'd'; name[0]++, single[0]++) {
        assert_int_equal(fleet_create_topic(&cl, 1, single, 1, 3), 0); /* so the disks differ a little */
        assert_int_equal(fleet_create_topic(&cl, 1, name, 9, 3), 0);
        settle();
        for (uint32_t id = 1; id <= 3; id++) {
            assert_leaders_spread(id, name);
        }
    }
    fleet_close(&cl);
}

static void a_new_disk_gets_the_next_replicas_and_the_others_stay(void **state)
{
    uint32_t disks[PARTITIONS];

    for (uint32_t i = 0; i < PARTITIONS; i++) {
        disks[i] = disk_of(2, partition_at(i)->group);
    }
    fleet_kill(&cl, 2, SIM_END_POWER);
    start_with_disks(2, DISKS + 1);
    settle();
    assert_int_equal(fleet_create_topic(&cl, 1, "u", 4, NODES), 0);
    settle();
    for (uint32_t i = 0; i < PARTITIONS; i++) {
        assert_int_equal(disk_of(2, partition_at(i)->group), disks[i]);
    }
    assert_int_equal(shard_map_load(control_of(2)->shards, DISKS).partitions, 4);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(new_replicas_are_spread_evenly_also_after_a_restart, setup, teardown),
        cmocka_unit_test_setup_teardown(moved_replicas_go_to_the_emptiest_disk, setup, teardown),
        cmocka_unit_test_setup_teardown(a_full_disk_gets_no_replicas_and_peers_know_what_is_on_it, setup, teardown),
        cmocka_unit_test_setup_teardown(replicas_of_a_lost_disk_get_new_ids, setup, teardown),
        cmocka_unit_test(leaders_are_spread_over_the_shards),
        cmocka_unit_test(moved_leaders_are_spread_over_the_shards),
        cmocka_unit_test(leaders_are_spread_over_the_disks),
        cmocka_unit_test_setup_teardown(a_new_disk_gets_the_next_replicas_and_the_others_stay, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
