/* Self-healing in clusters that are too full for it: test_healing [SEED [PATTERN]]. Unless a test says otherwise, no
 * partition may refuse a record at any time. */
#include <stdlib.h>

#include "proto/base/node_rank.h"
#include "tests/unit/node/fixture/steady_load.h"

#define PARTITIONS 24
#define REPLICAS_OF_NODE (PARTITIONS * 3 / 4)
#define LOST 4
#define NOISE_PERCENT 2 /* retention deletes in steps */

/* For logs that are so full that they would not bear the producers for long even without a fault. */
#define IDLE_UNTIL(condition)                                                                                          \
    for (unsigned waited_s = 0; !(condition); waited_s++) {                                                            \
        assert_true(waited_s < PATIENCE_S);                                                                            \
        door_run(&d, 1000);                                                                                            \
    }

static uint64_t seed = 1;

static void begin(unsigned nodes, uint64_t percent)
{
    small_logs(seed);
    start_nodes(nodes);
    create_loaded_topic(PARTITIONS);
    fill_to(percent);
    load.phase = "healing";
}

static void heal_what_fits(void)
{
    begin(4, 77);
    lose_node(LOST);
    WRITE_UNTIL(healing_lacks_room() && !any_moves())
    assert_in_range(replicas_on(LOST), 1, REPLICAS_OF_NODE - 3);
    assert_in_range(fullest_percent(), 80, ROOM_FIT_PERCENT + NOISE_PERCENT);
}

static void healing_stops_at_the_limit_and_ends_when_the_node_returns(void **state)
{
    heal_what_fits();
    assert_true(has_finding("node_not_emptied", "only up to 90 %", "copy.max.fill.percent"));
    write_for(20);
    door_start(&d, LOST);
    WRITE_UNTIL(is_fully_replicated())
    assert_false(healing_lacks_room());
}

static void healing_goes_on_when_retention_frees_space(void **state)
{
    heal_what_fits();
    set_topic_config("t", "retention.bytes", "300000");
    WRITE_UNTIL(replicas_on(LOST) == 0)
    assert_false(healing_lacks_room());
}

static void healing_goes_on_when_the_limit_is_raised(void **state)
{
    begin(4, 70);
    set_config("copy.max.fill.percent", "80");
    lose_node(LOST);
    WRITE_UNTIL(healing_lacks_room() && !any_moves())
    assert_in_range(fullest_percent(), 70, 80 + NOISE_PERCENT);
    set_config("copy.max.fill.percent", "100");
    IDLE_UNTIL(replicas_on(LOST) == 0)
    assert_true(fullest_percent() > ROOM_FIT_PERCENT);
}

/* ---- what must complete, however full the cluster is ---- */

static void begin_beyond_limit(void)
{
    begin(3, 80);
    set_config("copy.max.fill.percent", "60");
    lose_node(3);
}

static void a_new_disk_gets_all_its_replicas_back(void **state)
{
    begin_beyond_limit();
    replace_disk(3);
    WRITE_UNTIL(is_fully_replicated())
    assert_true(fill_percent(3) > 70);
}

/* The slow copies outlast a plan, and the restarts lose whatever the nodes have only in memory. */
static void an_empty_node_replaces_a_dead_one(void **state)
{
    begin_beyond_limit();
    set_config("moves.concurrency", "1");
    set_config("copy.unthrottled.bytes", "1024");
    set_config("copy.max.bytes.per.second", "200000");
    unsigned substitute = add_node(LOG_BYTES);
    WRITE_UNTIL(replicas_on(3) < PARTITIONS * 3 / 4)
    change_node(3, METADATA_NODE_LEAVE);
    for (unsigned id = 1; id <= substitute; id++) {
        if (id != 3) {
            door_kill(&d, id);
            door_start(&d, id);
        }
    }
    door_run(&d, 10000);
    WRITE_UNTIL(metadata_fsm_node(metadata(), 3) == NULL)
    assert_true(fill_percent(substitute) > 70);
    assert_false(metadata_fsm_node(metadata(), substitute)->is_substitute);
}

#define SCENE(name) cmocka_unit_test_teardown(name, teardown_backup)

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        SCENE(healing_stops_at_the_limit_and_ends_when_the_node_returns),
        SCENE(healing_goes_on_when_retention_frees_space),
        SCENE(healing_goes_on_when_the_limit_is_raised),
        SCENE(a_new_disk_gets_all_its_replicas_back),
        SCENE(an_empty_node_replaces_a_dead_one),
    };

    seed = argc > 1 ? strtoull(argv[1], NULL, 10) : 1;
    cmocka_set_test_filter(argc > 2 ? argv[2] : "*");
    return cmocka_run_group_tests(tests, NULL, NULL);
}
