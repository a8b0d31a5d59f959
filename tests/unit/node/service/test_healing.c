/* Self-healing in clusters that are too full for it: test_healing [SEED [PATTERN]]. Unless a test says otherwise, no
 * partition may refuse a record at any time. */
#include <stdlib.h>

#include "node/fsm/cluster_features.h"
#include "node/fsm/metadata/metadata_erasure.h"
#include "node/service/task/job.h"
#include "proto/base/node_rank.h"
#include "proto/plan/node_loss.h"
#include "tests/unit/node/fixture/steady_load.h"

#define PARTITIONS 24
#define REPLICAS_OF_NODE (PARTITIONS * 3 / 4)
#define LOST 4
#define NOISE_PERCENT 2 /* retention deletes in steps */

static uint64_t seed = 1;

static void begin(unsigned nodes, uint64_t percent)
{
    small_logs(seed);
    start_nodes(nodes);
    create_loaded_topic(PARTITIONS);
    fill_to(percent);
    load.phase = "healing";
}

static bool was_cancelled(void *service)
{
    return !jobs_cancel_is_pending(service);
}

static struct service *metadata_leader(void)
{
    return node_service(d.nodes[cluster_leader_of(node_cluster(d.nodes[0].node), METADATA_GROUP, NULL) - 1].node);
}

/* The finding comes with the plan, a moment before its first moves. */
static bool has_healed_what_fits(void)
{
    return replicas_on(LOST) < REPLICAS_OF_NODE && healing_lacks_room() && !any_moves();
}

static void heal_what_fits(void)
{
    begin(4, 74);
    lose_node(LOST);
    WRITE_UNTIL(has_healed_what_fits())
    assert_in_range(replicas_on(LOST), 1, REPLICAS_OF_NODE - 3);
    assert_in_range(fullest_percent(), 80, ROOM_FIT_PERCENT + NOISE_PERCENT);
}

static void healing_stops_at_the_limit_and_is_undone_when_the_node_returns(void **state)
{
    heal_what_fits();
    assert_true(has_finding("node_not_emptied", "only up to 90 %", "copy.max.fill.percent"));
    write_for(20);
    set_config("heal.after.ms", ""); /* so that only the return is a reason to move replicas */
    door_start(&d, LOST);
    WRITE_UNTIL(fullest_percent() <= 82 && is_fully_replicated())
    assert_false(healing_lacks_room());
}

/* Until retention has replaced every record. */
static void writes_go_on_while_the_node_stays_away(void **state)
{
    small_logs(seed);
    d.log_max_bytes *= 2; /* the cleaner needs two free files */
    start_nodes(4);
    create_loaded_topic(PARTITIONS);
    fill_to(77);
    load.phase = "after healing";
    lose_node(LOST);
    WRITE_UNTIL(healing_lacks_room())
    write_for((unsigned)load.rounds);
    assert_int_equal(d.full_lines, 0);
}

static bool exceeds_limit(void *unused)
{
    return d.nodes[LOST - 1].node != NULL && wal_room_bytes(shard_wal(shard_of_node(LOST, 0)), WAL_FOR_RECORDS) < 0;
}

/* The replicas that it has lost are dead bytes among the others, and its cleaner reads slowly. */
static void copies_to_a_node_that_has_returned_wait_for_its_cleaner(void **state)
{
    begin(4, 72);
    lose_node(LOST);
    WRITE_UNTIL(has_healed_what_fits())
    door_start(&d, LOST);
    sim_node_disk_knobs(d.nodes[LOST - 1].machine)->call_ns = 40 * SIM_MS;
    for (unsigned waited_s = 0; fullest_percent() > 82 || !is_fully_replicated(); waited_s++) {
        assert_true(waited_s < PATIENCE_S);
        assert_false(door_until(&d, exceeds_limit, NULL, 1000));
    }
    assert_int_equal(d.full_lines, 0);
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

static void move_first_partition(uint32_t last)
{
    Cairn__Native__MovePartitionsRequest m = CAIRN__NATIVE__MOVE_PARTITIONS_REQUEST__INIT;
    Cairn__Native__PartitionGoal goal = CAIRN__NATIVE__PARTITION_GOAL__INIT;

    goal.topic = TEXT("t");
    goal.nodes = (uint32_t[]){1, 2, last};
    goal.n_nodes = 3;
    m.goals = (Cairn__Native__PartitionGoal *[]){&goal};
    m.n_goals = 1;
    m.timeout_ms = 10000;
    Cairn__Native__MovePartitionsResponse *r =
        ask_node(1, CALL_MOVE_PARTITIONS, &m, &cairn__native__move_partitions_response__descriptor);
    assert_int_equal(r->results[0]->error, 0);
    message_free(r);
}

static void a_move_that_waits_for_room_does_not_hold_up_healing(void **state)
{
    small_logs(seed);
    d.spare_nodes = 2;
    start_nodes(3);
    create_loaded_topic(1);
    fill_to(60);
    unsigned small = add_node(LOG_BYTES / 2);
    unsigned large = add_node(LOG_BYTES);
    move_first_partition(small);
    IDLE_UNTIL(has_finding("move_stalled", "has no room", ""))
    lose_node(3);
    IDLE_UNTIL(replicas_on(3) == 0 && !any_moves())
    assert_int_equal(replicas_on(large), 1);
}

/* ---- the prediction ---- */

/* In logs of so few files, the dead bytes that the cleaner leaves vary by more than 5 %. */
static uint64_t live_percent(unsigned id)
{
    Cairn__Native__SurveyRequest m = CAIRN__NATIVE__SURVEY_REQUEST__INIT;
    Cairn__Native__SurveyResponse *r = ask_node(id, CALL_SURVEY, &m, &cairn__native__survey_response__descriptor);
    uint64_t percent = (r->log_bytes - r->log_dead_bytes) * 100 / r->log_bytes_max;

    message_free(r);
    return percent;
}

static void predict_kill_and_compare(uint64_t percent, bool fits)
{
    begin(4, percent);
    WRITE_UNTIL(has_finding("no_room_for_node_loss", "would lack", "cluster what-if") != fits)
    Cairn__Native__SurveyResponse *whole = survey_all();
    struct node_loss *loss = node_loss_predict(whole, set128_of(LOST - 1));
    assert_int_equal(loss->offline, 0);
    assert_int_equal(loss->no_spare, REPLICAS_OF_NODE);
    assert_int_equal(loss->without_room == 0, fits);
    assert_false(loss->loses_metadata_quorum);
    lose_node(LOST);
    WRITE_UNTIL((replicas_on(LOST) == 0 && !any_moves()) || has_healed_what_fits())
    assert_true(abs((int)replicas_on(LOST) - (int)loss->without_room) <= (fits ? 0 : 3)); /* one for each survivor */
    for (unsigned id = 1; id < LOST; id++) {
        const struct plan_node *n = &loss->plan.nodes[id - 1];
        uint64_t predicted = (uint64_t)(n->log_bytes * 100 / n->log_bytes_max);
        assert_in_range(live_percent(id), predicted - 5, predicted + 5);
    }
    node_loss_free(loss);
    message_free(whole);
}

static void what_if_predicts_a_complete_healing(void **state)
{
    predict_kill_and_compare(55, true);
}

static void what_if_predicts_a_lack_of_room(void **state)
{
    predict_kill_and_compare(75, false);
}

static void the_note_on_headroom_ends_when_there_is_room(void **state)
{
    begin(4, 75);
    struct service *leader = metadata_leader();
    for (uint32_t step = 0; headroom_job.steps[step].run != NULL; step++) {
        jobs_cancel_at(leader, &headroom_job, step);
        assert_true(door_until(&d, was_cancelled, leader, LIMIT_MS));
    }
    IDLE_UNTIL(has_finding("no_room_for_node_loss", "would lack", ""))
    set_topic_config("t", "retention.bytes", "300000");
    WRITE_UNTIL(!has_finding("no_room_for_node_loss", "", ""))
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

/* The survivors have been without room for longer than heal.after.ms when the new node joins. */
static void full_nodes_leave_a_new_node_to_healing(void **state)
{
    begin(4, 88);
    set_topic_config("t", "retention.bytes", "-1");
    while (cluster_node_room(node_cluster(d.nodes[0].node), 1) != RANK_ROOM_NONE) {
        (void)try_round();
        door_run(&d, 1000);
    }
    set_config("heal.after.ms", "30000");
    door_run(&d, 30000);
    lose_node(LOST);
    unsigned substitute = add_node(LOG_BYTES);
    door_run(&d, 15000);
    assert_int_equal(replicas_on(substitute), 0);
    IDLE_UNTIL(replicas_on(LOST) == 0)
    assert_int_equal(replicas_on(substitute), REPLICAS_OF_NODE);
}

/* ---- a replacement that began below cluster version 14, which stored no mark for a substitute ---- */

/* The slow copies outlast a plan. */
static void a_substitute_stays_one_when_the_cluster_is_upgraded(void **state)
{
    small_logs(seed);
    d.version_max = COPY_FILL_VERSION - 1;
    start_nodes(3);
    create_loaded_topic(PARTITIONS);
    fill_to(93);
    set_topic_config("t", "retention.bytes", "-1");
    set_config("moves.concurrency", "1");
    set_config("copy.unthrottled.bytes", "1024");
    set_config("copy.max.bytes.per.second", "200000");
    lose_node(3);
    unsigned substitute = add_node(LOG_BYTES);
    change_node(3, METADATA_NODE_LEAVE); /* the upgrade registers it again, which ends its time as a missing node */
    IDLE_UNTIL(replicas_on(3) < PARTITIONS)

    d.version_max = 0;
    for (unsigned id = 1; id <= d.n; id++) {
        if (id != 3) {
            door_kill(&d, id);
            door_start(&d, id);
        }
    }
    door_run(&d, 15000);
    assert_int_equal(metadata_fsm_version(metadata()), COPY_FILL_VERSION);
    assert_true(replicas_on(3) > 0 && metadata_fsm_node(metadata(), substitute)->is_substitute);
    admin = door_connect_admin(&d, 1);
    IDLE_UNTIL(replicas_on(3) == 0 && !any_moves())
    assert_int_equal(replicas_on(substitute), PARTITIONS);
}

/* All its replicas are newer than those of the dead node, as those of a substitute are. */
static void a_node_that_was_added_earlier_is_no_substitute_in_an_older_cluster(void **state)
{
    small_logs(seed);
    d.version_max = COPY_FILL_VERSION - 1;
    d.spare_nodes = 2;
    start_nodes(3);
    create_loaded_topic(1);
    unsigned added = add_node(LOG_BYTES);
    move_first_partition(added);
    IDLE_UNTIL(replicas_on(added) == 1 && !any_moves())
    set_config("heal.enable", "false");
    lose_node(2);
    unsigned empty = add_node(LOG_BYTES);
    door_run(&d, 30000);
    Cairn__Native__SurveyRequest m = CAIRN__NATIVE__SURVEY_REQUEST__INIT;
    m.whole = true;
    Cairn__Native__SurveyResponse *r = ask_node(1, CALL_SURVEY, &m, &cairn__native__survey_response__descriptor);
    assert_true(r->nodes[empty - 1]->substitute);
    assert_false(r->nodes[added - 1]->substitute);
    message_free(r);
}

/* ---- other work ---- */

static void start_with_segments(uint32_t segment_bytes)
{
    small_logs(seed);
    d.snapshots.segment_bytes = segment_bytes;
    d.spare_nodes = 2;
    start_nodes(3);
}

static void a_compacted_replica_is_healed_only_with_room_for_its_passes(void **state)
{
    struct uuid other;

    start_with_segments(3 * MIB / 2);
    create_loaded_topic(1);
    set_topic_config("t", "cleanup.policy", "compact,delete");
    fill_to(35);
    unsigned target = add_node(LOG_BYTES);
    assert_int_equal(door_create_topic(&d, "other", 1, 1, &other), 0);
    assert_int_equal(door_leader(&d, &other, 0), target);
    struct door_conn *c = door_connect(&d, target);
    while (fill_percent(target) < 50) {
        assert_int_equal(door_produce(c, &other, 0, VALUE_BYTES), 0);
    }
    lose_node(3);
    door_run(&d, 30000);
    assert_int_equal(door_produce(c, &other, 0, VALUE_BYTES), 0);
    assert_false(has_finding("move_stalled", "", "")); /* the plan has not asked for what the node would refuse */
    assert_int_equal(replicas_on(3), 1);

    unsigned roomy = add_node(LOG_BYTES);
    IDLE_UNTIL(replicas_on(3) == 0)
    assert_int_equal(replicas_on(roomy), 1);
}

static bool count_time_without_room(void *turns)
{
    *(unsigned *)turns += wal_room_bytes(shard_wal(shard_of_node(1, 0)), WAL_FOR_RECORDS) < 0;
    return false;
}

static void the_passes_of_many_partitions_do_not_outrun_the_cleaner(void **state)
{
    unsigned turns = 0;

    begin(3, 86);
    set_topic_config("t", "segment.ms", "1000");
    set_topic_config("t", "cleanup.policy", "compact,delete");
    assert_false(door_until(&d, count_time_without_room, &turns, 30000));
    assert_true(leader_partition(&topic)->index.extract.bytes > 0);
    assert_int_equal(turns, 0);
    assert_int_equal(d.full_lines, 0);
}

/* The keys repeat, so the log stays below its limit only while the passes are as fast as the producers. */
static void passes_keep_up_with_updates_in_an_almost_full_log(void **state)
{
    start_with_segments(MIB / 2);
    create_loaded_topic(2);
    fill_to(82);
    uint64_t keys = load.rounds;

    set_topic_config("t", "segment.ms", "1000");
    set_topic_config("t", "min.cleanable.dirty.ratio", "0.02");
    set_topic_config("t", "cleanup.policy", "compact");
    IDLE_UNTIL(leader_partition(&topic)->index.extract.bytes > 0)
    door_run(&d, 30000);
    load.phase = "updating";
    for (uint64_t i = 0; i < 2 * keys; i++) {
        load.rounds = i % keys;
        write_round();
        door_run(&d, 100);
    }
    assert_int_equal(d.full_lines, 0);
}

/* The padding in these logs counts as dead, but the cleaner cannot free it. */
static void an_erasure_waits_instead_of_filling_the_log(void **state)
{
    start_with_segments(MIB);
    create_loaded_topic(1);
    fill_to(84);
    erase_key("7");
    IDLE_UNTIL(has_finding("erasure_blocked", "no room", "") || d.full_lines > 0)
    assert_int_equal(d.full_lines, 0);
}

/* Another topic's records die at once, so the cleaner never rests. */
static void an_erasure_without_room_is_reported_although_the_cleaner_is_busy(void **state)
{
    start_with_segments(4 * MIB);
    create_loaded_topic(5);
    fill_to(82);
    set_topic_config("t", "retention.bytes", "-1");
    erase_key("7");
    assert_int_equal(door_create_topic(&d, "brief", 1, 3, &topic), 0);
    set_topic_config("brief", "retention.bytes", "200000");
    for (unsigned i = 0; i < 400 && !has_finding("erasure_blocked", "no room", ""); i++) {
        for (unsigned k = 0; k < 4; k++) {
            assert_int_equal(try_batch(0), 0);
        }
        door_run(&d, 100);
    }
    assert_true(has_finding("erasure_blocked", "no room", ""));
}

/* The account promises them, as if another log had them, but no cleaner frees them. Negative: takes that back. */
static void add_dead_bytes_that_stay(struct shard *shard, int64_t bytes)
{
    atomic_fetch_add(&log_space_budget(shard)->dead_bytes, (uint64_t)bytes);
}

/* As if producers took whatever the cleaner frees. It runs after each event, as a condition that never holds. */
static bool keep_below_97_percent(void *shard)
{
    struct wal_budget *budget = log_space_budget(shard);
    struct wal_space space;

    wal_space(shard_wal(shard), &space);
    uint64_t max_bytes = budget->max_bytes - space.limit_bytes + (space.used_bytes * 1000 / 968);
    atomic_store(&budget->max_bytes, max_bytes);
    return false;
}

static bool runs_pass(void *shard)
{
    return shard_partitions(shard)->compactor.pass != NULL;
}

static void a_pass_that_runs_out_of_room_ends_and_is_reported(void **state)
{
    small_logs(seed);
    d.log_max_bytes *= 4; /* so that one write of the pass cannot make the log full */
    d.snapshots.segment_bytes = 8 * MIB;
    start_nodes(3);
    create_loaded_topic(6);
    fill_to(60);
    struct shard *shard = shard_of_node(1, 0);
    erase_key("7");
    assert_true(door_until(&d, runs_pass, shard, LIMIT_MS));
    add_dead_bytes_that_stay(shard, 4 * MIB);
    assert_false(door_until(&d, keep_below_97_percent, shard, 150000));
    assert_false(runs_pass(shard));
    assert_int_equal(shard->stats.compactions_failed, 1);
    assert_true(has_finding("erasure_blocked", "no room", ""));

    atomic_store(&log_space_budget(shard)->max_bytes, d.log_max_bytes);
    add_dead_bytes_that_stay(shard, -(int64_t)(4 * MIB));
    IDLE_UNTIL(metadata_fsm_erasure(metadata())->results[0]->disks_ms != 0)
}

/* Each pass fits alone. What it replaces is spread over all files, and is too little for the cleaner's usual rule. */
static void erase_in_all_partitions(uint32_t shards)
{
    small_logs(seed);
    d.shards = shards;
    d.log_max_bytes *= shards;
    d.snapshots.segment_bytes = 4 * MIB;
    start_nodes(3);
    create_loaded_topic(10);
    fill_to(84);
    load.phase = "erasing";
    int64_t began_ms = sim_world_wall_ms(d.world);
    erase_key("40");
    WRITE_UNTIL(metadata_fsm_erasure(metadata())->whole_disks.time_ms >= began_ms)
    assert_int_equal(d.full_lines, 0);
    assert_true(metadata_fsm_erasure(metadata())->results[0]->records >= 10);
}

static void the_passes_of_an_erasure_wait_for_each_other_and_for_the_cleaner(void **state)
{
    erase_in_all_partitions(1);
}

static void the_shards_take_turns_to_erase(void **state)
{
    erase_in_all_partitions(2);
}

static void an_erasure_that_does_not_fit_goes_on_when_there_is_room(void **state)
{
    start_with_segments(4 * MIB);
    create_loaded_topic(4);
    fill_to(87);
    load.phase = "erasing";
    erase_key("180");
    WRITE_UNTIL(has_finding("erasure_blocked", "no room", ""))
    write_for(10);
    set_topic_config("t", "retention.bytes", "1000000");
    WRITE_UNTIL(metadata_fsm_erasure(metadata())->results[0]->disks_ms != 0)
    assert_int_equal(d.full_lines, 0);
}

/* The records of another topic die at once, so a cleaner is always at work. */
static void write_briefly(struct uuid brief)
{
    struct uuid loaded = topic;

    topic = brief;
    for (unsigned i = 0; i < 4; i++) {
        assert_int_equal(try_batch(0), 0);
        door_run(&d, 100);
    }
    topic = loaded;
}

/* The copy would fit without the dead bytes, but the cleaners of both shards never free them all. */
static void a_round_ends_without_a_topic_for_which_busy_cleaners_gain_no_room(void **state)
{
    struct uuid brief;

    small_logs(seed);
    d.shards = 2;
    d.snapshots.segment_bytes = 4 * MIB;
    start_nodes(3);
    create_loaded_topic(6);
    fill_to(85);
    for (unsigned id = 1; id <= d.n; id++) {
        add_dead_bytes_that_stay(shard_of_node(id, 0), 2 * MIB);
    }
    set_topic_config("t", "retention.bytes", "-1");
    assert_int_equal(door_create_topic(&d, "brief", 1, 3, &brief), 0);
    set_topic_config("brief", "retention.bytes", "100000");
    erase_key("7");
    int64_t end_ms = sim_world_wall_ms(d.world) + (PATIENCE_S * 1000);
    while (metadata_fsm_erasure(metadata())->disks.id == 0) {
        assert_true(sim_world_wall_ms(d.world) < end_ms);
        write_briefly(brief);
    }
    assert_true(metadata_fsm_erasure(metadata())->disks.partial);
    assert_true(has_finding("erasure_blocked", "no room", ""));

    set_topic_config("t", "retention.bytes", "500000");
    IDLE_UNTIL(metadata_fsm_erasure(metadata())->results[0]->disks_ms != 0)
    assert_int_equal(d.full_lines, 0);
}

static void keys_without_room_are_reported_while_a_dead_node_holds_up_the_round(void **state)
{
    Cairn__Native__EraseRequest now = CAIRN__NATIVE__ERASE_REQUEST__INIT;

    start_with_segments(4 * MIB);
    create_loaded_topic(4);
    fill_to(87);
    set_topic_config("t", "retention.bytes", "-1");
    lose_node(3);
    now.action = CAIRN__NATIVE__ERASE_ACTION__ERASE_NOW;
    assert_int_equal(access_call(admin, CALL_ERASE, &now.base), 0);
    door_run(&d, 20000);
    assert_false(has_finding("erasure_blocked", "", ""));
    erase_key("180");
    IDLE_UNTIL(has_finding("erasure_blocked", "no room", ""))
    assert_int_equal(d.full_lines, 0);
}

/* ---- full clusters ---- */

/* As release 0.7.0 left them: healing has filled the survivors, and they refuse all records. */
static void fill_survivors(void)
{
    begin(4, 76);
    set_config("copy.max.fill.percent", "100");
    set_topic_config("t", "retention.bytes", "-1");
    lose_node(LOST);
    door_run(&d, 20000);
    while (try_round() < PARTITIONS) {
        door_run(&d, 1000);
    }
    set_config("copy.max.fill.percent", "");
    load.phase = "after the recovery";
}

static void await_recovery(void)
{
    IDLE_UNTIL(fullest_percent() <= ROOM_FIT_PERCENT && is_fully_replicated())
    door_run(&d, 5000);
    write_round();
}

static void filled_survivors_recover_after_the_node_has_returned(void **state)
{
    fill_survivors();
    set_config("heal.enable", "false"); /* so that the job does not see the return, as after an upgrade */
    set_config("heal.after.ms", "");
    door_start(&d, LOST);
    door_run(&d, 30000);
    for (int round = 0; try_round() < PARTITIONS; round++) { /* the return may have freed room for a few batches */
        assert_true(round < 5);
        door_run(&d, 1000);
    }
    struct service *leader = metadata_leader();
    for (uint32_t step = 0; relief_job.steps[step].run != NULL; step++) {
        jobs_cancel_at(leader, &relief_job, step);
        set_config("heal.enable", "true");
        assert_true(door_until(&d, was_cancelled, leader, LIMIT_MS));
    }
    await_recovery();
}

static void filled_survivors_recover_with_a_new_node(void **state)
{
    fill_survivors();
    (void)add_node(LOG_BYTES);
    await_recovery();
    assert_int_equal(replicas_on(LOST), 0);
}

#define SCENE(name) cmocka_unit_test_teardown(name, teardown_backup)

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        SCENE(healing_stops_at_the_limit_and_is_undone_when_the_node_returns),
        SCENE(copies_to_a_node_that_has_returned_wait_for_its_cleaner),
        SCENE(writes_go_on_while_the_node_stays_away),
        SCENE(healing_goes_on_when_retention_frees_space),
        SCENE(healing_goes_on_when_the_limit_is_raised),
        SCENE(a_move_that_waits_for_room_does_not_hold_up_healing),
        SCENE(what_if_predicts_a_complete_healing),
        SCENE(what_if_predicts_a_lack_of_room),
        SCENE(the_note_on_headroom_ends_when_there_is_room),
        SCENE(a_new_disk_gets_all_its_replicas_back),
        SCENE(an_empty_node_replaces_a_dead_one),
        SCENE(full_nodes_leave_a_new_node_to_healing),
        SCENE(a_substitute_stays_one_when_the_cluster_is_upgraded),
        SCENE(a_node_that_was_added_earlier_is_no_substitute_in_an_older_cluster),
        SCENE(a_compacted_replica_is_healed_only_with_room_for_its_passes),
        SCENE(the_passes_of_many_partitions_do_not_outrun_the_cleaner),
        SCENE(passes_keep_up_with_updates_in_an_almost_full_log),
        SCENE(an_erasure_waits_instead_of_filling_the_log),
        SCENE(an_erasure_without_room_is_reported_although_the_cleaner_is_busy),
        SCENE(a_pass_that_runs_out_of_room_ends_and_is_reported),
        SCENE(the_passes_of_an_erasure_wait_for_each_other_and_for_the_cleaner),
        SCENE(the_shards_take_turns_to_erase),
        SCENE(an_erasure_that_does_not_fit_goes_on_when_there_is_room),
        SCENE(a_round_ends_without_a_topic_for_which_busy_cleaners_gain_no_room),
        SCENE(keys_without_room_are_reported_while_a_dead_node_holds_up_the_round),
        SCENE(filled_survivors_recover_after_the_node_has_returned),
        SCENE(filled_survivors_recover_with_a_new_node),
    };

    seed = argc > 1 ? strtoull(argv[1], NULL, 10) : 1;
    cmocka_set_test_filter(argc > 2 ? argv[2] : "*");
    return cmocka_run_group_tests(tests, NULL, NULL);
}
