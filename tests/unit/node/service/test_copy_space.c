/* Moves, repairs and backups on simulated nodes with little space: test_copy_space [SEED [PATTERN]].
 *
 * The oracles, after each step: no copy takes its target beyond ROOM_FIT_PERCENT, no update lacks space, and a copy
 * that has room to wait in is not restarted. */
#include <stdlib.h>

#include "node/fsm/metadata/metadata_changes.h"
#include "node/shard/partition/partition_internal.h"
#include "proto/base/node_rank.h"
#include "proto/record/record_builder.h"
#include "raft/group/internal.h"
#include "raft/wal/wal.h"
#include "tests/unit/node/fixture/backup_calls.h"

#define MIB (UINT64_C(1) << 20)
#define SOURCE 1
#define TARGET 4
#define KEYS 300
#define VALUE_BYTES 4000
#define STEP_MS 200        /* with one update */
#define COPY_RATE "100000" /* five times that of the updates, so a copy lasts for two passes */
#define STEPS_MAX 400

#define STEP_UNTIL(condition)                                                                                          \
    for (unsigned steps = 0; !(condition); steps++) {                                                                  \
        assert_true(steps < STEPS_MAX);                                                                                \
        step();                                                                                                        \
    }

static uint64_t seed = 1;
static uint32_t updates; /* so far; 0: there is no compacted topic */
static bool may_restart;

static int setup_small_logs(void **state)
{
    door_defaults(&d);
    d.seed = seed;
    d.shards = 2;
    d.log_max_bytes = 30 * MIB;
    d.log_file_bytes = MIB / 2;
    d.log_reserve_bytes = 3 * MIB;
    d.snapshots = (struct group_snapshot_limits){.min_bytes = 32 << 10, .state_percent = 50};
    door_open(&d, 4);
    admin = door_connect_admin(&d, 1);
    set_config("copy.unthrottled.bytes", "16384");
    set_config("copy.max.bytes.per.second", COPY_RATE);
    updates = 0;
    may_restart = false;
    return 0;
}

static struct shards *shards_of(unsigned id)
{
    return cluster_shards(node_cluster(d.nodes[id - 1].node));
}

static uint64_t used_percent(unsigned id)
{
    struct wal_space space;

    wal_space(shard_wal(shards_at(shards_of(id), 0)), &space);
    return space.used_bytes * 100 / space.limit_bytes;
}

static struct group_health health(void)
{
    struct group_health h;

    group_health(leader_partition(&topic)->replica.group, &h);
    return h;
}

static void update(void)
{
    uint8_t value[VALUE_BYTES];
    uint8_t memory[2 * VALUE_BYTES];
    struct door_conn *c = door_connect(&d, door_leader(&d, &topic, 0));
    uint32_t key = updates++ % KEYS;
    struct record_builder b;
    uint8_t *batch;
    size_t size;

    door_fill_value(value, sizeof value);
    record_builder_init(&b, memory, sizeof memory);
    assert_int_equal(
        record_builder_append(&b, &key, sizeof key, value, sizeof value, NULL, 0, sim_world_wall_ms(d.world)), 0);
    assert_int_equal(record_builder_finish(&b, &RECORD_BATCH_PLAIN, NULL, &batch, &size), 0);
    int error = door_wait_produce(c, door_send_produce(c, &topic, 0, batch, size, 10000), LIMIT_MS, NULL);
    assert_true(error == 0 || error == ERR_NOT_LEADER ||
                error == ERR_LEADER_NOT_READY); /* a move ends with a hand-over */
    door_disconnect(c);
}

static void step(void)
{
    door_run(&d, STEP_MS);
    assert_true(d.nodes[TARGET - 1].node == NULL || used_percent(TARGET) <= ROOM_FIT_PERCENT);
    if (updates > 0) {
        update();
        assert_true(may_restart || health().restarts == 0);
    }
}

static void pass_seconds(unsigned seconds)
{
    for (unsigned ms = 0; ms < seconds * 1000; ms += STEP_MS) {
        step();
    }
}

/* @to has a digit for each node. */
static void move(const char *name, const char *to)
{
    Cairn__Native__MovePartitionsRequest m = CAIRN__NATIVE__MOVE_PARTITIONS_REQUEST__INIT;
    Cairn__Native__PartitionGoal goal = CAIRN__NATIVE__PARTITION_GOAL__INIT;
    Cairn__Native__PartitionGoal *goals[] = {&goal};
    uint32_t nodes[DOOR_NODES_MAX];

    for (; to[goal.n_nodes] != '\0'; goal.n_nodes++) {
        nodes[goal.n_nodes] = (uint32_t)(to[goal.n_nodes] - '0');
    }
    goal.topic = TEXT(name);
    goal.nodes = nodes;
    m.goals = goals;
    m.n_goals = 1;
    m.timeout_ms = 10000;
    Cairn__Native__MovePartitionsResponse *r =
        ask_node(1, CALL_MOVE_PARTITIONS, &m, &cairn__native__move_partitions_response__descriptor);
    assert_int_equal(r->results[0]->error, 0);
    message_free(r);
}

static bool is_moving(const char *name)
{
    return metadata_fsm_topic_named(metadata(), name)->partitions[0].moves;
}

static struct uuid create_on(const char *name, const char *nodes)
{
    struct uuid id;

    assert_int_equal(door_create_topic(&d, name, 1, (uint32_t)strlen(nodes), &id), 0);
    move(name, nodes);
    STEP_UNTIL(!is_moving(name) && door_leader(&d, &id, 0) == (unsigned)(nodes[0] - '0'))
    return id;
}

/* Creates a topic that fills the first of @nodes up to @percent, after the cleaner has done what it can. */
static void fill_node(const char *name, const char *nodes, uint64_t percent)
{
    struct uuid id = create_on(name, nodes);
    unsigned leader = door_leader(&d, &id, 0);
    struct door_conn *c = door_connect(&d, leader);

    set_topic_config(name, "backup.enable", "false");
    while (used_percent(leader) < percent) {
        assert_int_equal(door_produce(c, &id, 0, 40000), 0);
        door_run(&d, used_percent(leader) < percent ? 1 : 2000);
    }
    door_disconnect(c);
}

static void create_compacted(const char *nodes)
{
    topic = create_on("t", nodes);
    set_topic_config("t", "segment.ms", "1000");
    set_topic_config("t", "cleanup.policy", "compact");
    while (updates < KEYS) {
        update();
    }
    STEP_UNTIL(leader_partition(&topic)->index.extract.end >= KEYS)
}

/* ---- the target's space ---- */

static void of_two_copies_from_different_leaders_only_one_fits(void **state)
{
    set_config("copy.max.bytes.per.second", "1000000");
    set_config("moves.concurrency", "1");
    fill_node("old", "4", 45);
    fill_node("a", "1", 30);
    fill_node("b", "2", 30);
    fill_node("small", "2", 32);
    move("a", "4");
    pass_seconds(2);
    move("b", "4");
    pass_seconds(15);
    assert_false(is_moving("a"));
    assert_true(
        has_finding("move_stalled", "node 4, has no room: the copy would fill its disk beyond 90 %", "free space"));

    move("small", "4");
    STEP_UNTIL(!is_moving("small"))
    assert_true(is_moving("b"));
    assert_int_equal(door_delete_topic(&d, "old"), 0); /* it stays restorable until its space is needed */
    STEP_UNTIL(!is_moving("b"))
    assert_false(has_finding("move_stalled", "", ""));
}

static void a_copy_that_replaces_a_dead_replica_fills_its_target_only_on_request(void **state)
{
    set_config("copy.max.bytes.per.second", "10000000");
    fill_node("t", "123", 30);
    fill_node("old", "4", 68);
    move("t", "124");
    door_kill(&d, 3);
    pass_seconds(20);
    assert_true(has_finding("move_stalled", "beyond 90 %", "free space"));

    set_config("copy.max.fill.percent", "100");
    for (unsigned steps = 0; is_moving("t"); steps++) { /* without the oracle of 90 % */
        assert_true(steps < STEPS_MAX);
        door_run(&d, STEP_MS);
    }
    assert_in_range(used_percent(TARGET), ROOM_FIT_PERCENT + 1, 100);
}

static void replica_replaced(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    assert_int_equal(error, 0);
    assert_int_equal(reply->error, 0);
}

/* As a node does when it finds its replica damaged. */
static void replace_last_replica(const char *name)
{
    static struct cluster_proposal proposal;
    const struct metadata_partition *p = metadata_fsm_topic_named(metadata(), name)->partitions;
    struct metadata_replica old = p->replicas[p->n_replicas - 1];
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__ReplaceReplica replace = CAIRN__COMMAND__REPLACE_REPLICA__INIT;

    replace.group = p->group;
    replace.old_replica = old.replica;
    replace.node = old.node;
    replace.disk_id = (ProtobufCBinaryData){sizeof old.disk_id.bytes, old.disk_id.bytes};
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_REPLACE_REPLICA;
    command.replace_replica = &replace;
    proposal = (struct cluster_proposal){.done = replica_replaced, .timeout_ms = 10000};
    cluster_propose(node_cluster(d.nodes[0].node), &command, &proposal);
}

static void a_repair_in_place_waits_for_room(void **state)
{
    set_config("copy.max.bytes.per.second", "10000000");
    fill_node("t", "124", 50);
    fill_node("old", "4", 85);
    topic = metadata_fsm_topic_named(metadata(), "t")->id;
    door_kill(&d, TARGET);
    replace_last_replica("t");
    d.nodes[TARGET - 1].log_max_bytes = 22 * MIB; /* for either topic, but not for both */
    door_start(&d, TARGET);
    door_run(&d, 10000);
    uint64_t successor = metadata_fsm_topic_named(metadata(), "t")->partitions[0].replicas[2].replica;
    pass_seconds(15);
    assert_true(health().newest_voter < successor);
    assert_true(has_finding("move_stalled", "Repairs are stalled", "free space"));
    assert_true(has_finding("move_stalled", "beyond 100 %", "node 4"));

    assert_int_equal(door_purge_topic(&d, "old"), 0);
    STEP_UNTIL(health().newest_voter == successor)
    assert_false(has_finding("move_stalled", "", ""));
}

static void new_partitions_avoid_a_nearly_full_node_but_it_leads_its_share(void **state)
{
    fill_node("old", "4", 85);
    struct metadata_node_load before = metadata_node_load(metadata(), TARGET);
    assert_int_equal(door_create_topic(&d, "single", 4, 1, &topic), 0);
    assert_int_equal(door_create_topic(&d, "triple", 4, 3, &topic), 0);
    assert_int_equal(door_create_topic(&d, "everywhere", 8, 4, &topic), 0);
    pass_seconds(1);
    assert_int_equal(metadata_node_load(metadata(), TARGET).replicas, before.replicas + 8);
    assert_int_equal(metadata_node_load(metadata(), TARGET).leaders, before.leaders + 2);

    assert_int_equal(door_purge_topic(&d, "old"), 0);
    STEP_UNTIL(cluster_node_room(node_cluster(d.nodes[0].node), TARGET) == RANK_ROOM_ENOUGH)
}

static bool is_full(unsigned id)
{
    return wal_is_full(shard_wal(shards_at(shards_of(id), 0)));
}

/* The entry that adds the leader comes after those that the follower has room for. */
static void a_full_follower_frees_what_a_leader_that_it_does_not_know_has_deleted(void **state)
{
    set_config("copy.max.bytes.per.second", "10000000");
    topic = create_on("t", "123");
    door_kill(&d, 3);
    for (unsigned i = 0; i < 300; i++) {
        assert_int_equal(door_produce(admin, &topic, 0, 40000), 0);
    }
    move("t", "4231");
    STEP_UNTIL(health().voters == 4 && group_transfer(leader_partition(&topic)->replica.group, TARGET) == 0)
    pass_seconds(2);
    assert_int_equal(door_leader(&d, &topic, 0), TARGET);
    d.nodes[2].log_max_bytes = 12 * MIB;
    door_start(&d, 3);
    pass_seconds(2);
    STEP_UNTIL(is_full(3))
    set_topic_config("t", "retention.bytes", "5000000");
    STEP_UNTIL(health().n_level == 4 && !is_full(3))
}

/* ---- the source's compaction ---- */

static void a_move_ends_at_85_percent(void **state)
{
    create_compacted("1");
    fill_node("other", "1", 85);
    move("t", "4");
    STEP_UNTIL(!is_moving("t"))
}

static void a_repair_ends_at_85_percent(void **state)
{
    create_compacted("124");
    fill_node("other", "1", 85);
    door_kill(&d, TARGET);
    pass_seconds(30);
    door_start(&d, TARGET);
    pass_seconds(5);
    assert_int_equal(health().n_level, 2);
    STEP_UNTIL(health().n_level == 3)
}

static void a_copy_that_is_restarted_is_reported_and_loses_the_default_throttle(void **state)
{
    may_restart = true;
    create_compacted("1");
    fill_node("other", "1", 91);
    set_config("copy.max.bytes.per.second", "25000");
    move("t", "4");
    STEP_UNTIL(health().restarts == 2)
    assert_true(has_finding("move_stalled", "compaction on node 1", "--throttle"));
    set_config("copy.max.bytes.per.second", "");
    STEP_UNTIL(!is_moving("t"))
    assert_int_equal(shards_throttle(shards_of(SOURCE))->paid_ns, 0);
}

static int64_t complete_point_age_ms(void)
{
    ask(ACTION(STATUS));
    return status->newest_complete != NULL ? status->now_ms - status->newest_complete->time_ms : INT64_MAX;
}

static void a_backup_goes_on_at_85_percent_and_a_dead_bucket_holds_nothing(void **state)
{
    create_compacted("1");
    fill_node("other", "1", 85);
    set_config("backup.interval.ms", "10000");
    set_config("backup.object.bytes", "65536");
    set_config("backup.full.max.bytes.per.second", COPY_RATE);
    set_config("bucket.url", URL);
    STEP_UNTIL(complete_point_age_ms() < 10000)
    for (unsigned i = 0; i < 40; i++) {
        pass_seconds(1);
        assert_in_range(complete_point_age_ms(), 0, 19000);
    }
    sim_bucket_knobs(d.world)->down_until_ns = sim_world_now(d.world) + (3600 * SIM_S);
    pass_seconds(25);
    const struct group *g = leader_partition(&topic)->replica.group;
    assert_in_range(used_percent(SOURCE), WAL_LEVEL_WARN, WAL_LEVEL_HIGH - 1);
    assert_true(list_empty(&g->host->keeping));
}

#define SMALL(name) cmocka_unit_test_setup_teardown(name, setup_small_logs, teardown_backup)

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        SMALL(of_two_copies_from_different_leaders_only_one_fits),
        SMALL(a_copy_that_replaces_a_dead_replica_fills_its_target_only_on_request),
        SMALL(a_repair_in_place_waits_for_room),
        SMALL(new_partitions_avoid_a_nearly_full_node_but_it_leads_its_share),
        SMALL(a_full_follower_frees_what_a_leader_that_it_does_not_know_has_deleted),
        SMALL(a_move_ends_at_85_percent),
        SMALL(a_repair_ends_at_85_percent),
        SMALL(a_copy_that_is_restarted_is_reported_and_loses_the_default_throttle),
        SMALL(a_backup_goes_on_at_85_percent_and_a_dead_bucket_holds_nothing),
    };

    seed = argc > 1 ? strtoull(argv[1], NULL, 10) : 1;
    cmocka_set_test_filter(argc > 2 ? argv[2] : "*");
    return cmocka_run_group_tests(tests, NULL, NULL);
}
