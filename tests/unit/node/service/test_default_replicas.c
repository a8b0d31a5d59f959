/* Topics that were created in a small cluster get their default replicas as nodes join. */
#include "node/fsm/cluster_features.h"
#include "tests/unit/node/fixture/queue_calls.h"
#include "tests/unit/node/fixture/steady_load.h"

#define PARTITIONS 4
#define SETTLE_S 15

static void start_one_node(uint32_t version_max)
{
    struct uuid id;

    small_logs(1);
    d.spare_nodes = 3;
    d.version_max = version_max;
    start_nodes(1);
    set_config("default.replication.factor", "3");
    load.phase = "growing";
    load.partitions = PARTITIONS;
    load.rounds = 0;
    assert_int_equal(door_create_topic(&d, "t", PARTITIONS, 0, &topic), 0);
    assert_int_equal(door_create_topic(&d, "explicit", 1, 1, &id), 0);
    assert_int_equal(coordinator_of("g"), 1);
    write_for(2);
}

static bool has_replicas(const struct metadata_topic *t, uint32_t replicas)
{
    for (uint32_t i = 0; i < t->n_partitions; i++) {
        if (t->partitions[i].moves || t->partitions[i].n_replicas != replicas) {
            return false;
        }
    }
    return true;
}

static bool topic_has(const char *name, uint32_t replicas)
{
    return has_replicas(metadata_fsm_topic_named(metadata(), name), replicas);
}

static bool coordinators_have(uint32_t replicas)
{
    return has_replicas(metadata_fsm_coordinators(metadata()), replicas);
}

static void ask_for_replicas(uint32_t partition, uint32_t replicas)
{
    Cairn__Native__MovePartitionsRequest m = CAIRN__NATIVE__MOVE_PARTITIONS_REQUEST__INIT;
    Cairn__Native__PartitionGoal goal = CAIRN__NATIVE__PARTITION_GOAL__INIT;

    goal.topic = TEXT("t");
    goal.partition = partition;
    goal.replicas = replicas;
    m.goals = (Cairn__Native__PartitionGoal *[]){&goal};
    m.n_goals = 1;
    m.timeout_ms = 10000;
    Cairn__Native__MovePartitionsResponse *r =
        ask_node(1, CALL_MOVE_PARTITIONS, &m, &cairn__native__move_partitions_response__descriptor);
    assert_int_equal(r->results[0]->error, 0);
    message_free(r);
}

static void one_node_grows_to_three_and_survives_the_loss_of_the_first(void **state)
{
    start_one_node(0);
    door_kill(&d, 1);
    door_start(&d, 1);
    door_run(&d, 5000);
    (void)add_node(LOG_BYTES);
    write_for(SETTLE_S);
    assert_true(topic_has("t", 1) && coordinators_have(1));

    (void)add_node(LOG_BYTES);
    WRITE_UNTIL(topic_has("t", 3) && coordinators_have(3))
    (void)add_node(LOG_BYTES);
    write_for(SETTLE_S);
    assert_true(topic_has("t", 3) && topic_has("explicit", 1));
    lose_node(1);
    write_round();
}

static void a_number_that_an_operator_chooses_later_stays(void **state)
{
    start_one_node(0);
    (void)add_node(LOG_BYTES);
    for (uint32_t i = 0; i < PARTITIONS; i++) {
        ask_for_replicas(i, 2);
    }
    WRITE_UNTIL(topic_has("t", 2))
    (void)add_node(LOG_BYTES);
    WRITE_UNTIL(coordinators_have(3))
    write_for(SETTLE_S);
    assert_true(topic_has("t", 2));
}

static void asking_for_the_present_number_keeps_it(void **state)
{
    start_one_node(0);
    ask_for_replicas(0, 1);
    (void)add_node(LOG_BYTES);
    (void)add_node(LOG_BYTES);
    WRITE_UNTIL(coordinators_have(3))
    write_for(SETTLE_S);
    assert_true(topic_has("t", 1));
}

static void copies_stop_at_their_limit_and_go_on_when_there_is_room(void **state)
{
    start_one_node(0);
    fill_to(60);
    (void)add_node(LOG_BYTES / 2);
    (void)add_node(LOG_BYTES / 2);
    WRITE_UNTIL(coordinators_have(3) && has_finding("move_stalled", "has no room", ""))
    write_for(SETTLE_S);
    assert_false(topic_has("t", 3));
    set_topic_config("t", "retention.bytes", "300000");
    WRITE_UNTIL(topic_has("t", 3))
}

/* The last release did not store whether a user's topic had asked for its single replica. */
static void after_an_upgrade_only_the_internal_topics_grow(void **state)
{
    Cairn__Native__UpgradeClusterRequest m = CAIRN__NATIVE__UPGRADE_CLUSTER_REQUEST__INIT;

    start_one_node(SAFE_DEFAULTS_VERSION - 1);
    d.version_max = 0;
    door_kill(&d, 1);
    door_start(&d, 1);
    (void)add_node(LOG_BYTES);
    (void)add_node(LOG_BYTES);
    write_for(SETTLE_S);
    assert_true(coordinators_have(1));
    assert_true(has_finding("upgrade_not_finalized", "", "--finalize"));

    m.finalize = true;
    assert_int_equal(access_call(door_connect_admin(&d, 1), CALL_UPGRADE_CLUSTER, &m.base), 0);
    WRITE_UNTIL(coordinators_have(3))
    assert_true(topic_has("t", 1));
}

int main()
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(one_node_grows_to_three_and_survives_the_loss_of_the_first, teardown_backup),
        cmocka_unit_test_teardown(a_number_that_an_operator_chooses_later_stays, teardown_backup),
        cmocka_unit_test_teardown(asking_for_the_present_number_keeps_it, teardown_backup),
        cmocka_unit_test_teardown(copies_stop_at_their_limit_and_go_on_when_there_is_room, teardown_backup),
        cmocka_unit_test_teardown(after_an_upgrade_only_the_internal_topics_grow, teardown_backup),
    };

    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
