/* Backups of whole nodes in the simulated world. tests/sim checks the contents of the objects. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/cluster/cluster.h"
#include "node/service/backup/backup_internal.h"
#include "node/shard/partition/partition_internal.h"
#include "proto/native/operate.pb-c.h"
#include "raft/bucket/bucket.h"
#include "tests/unit/node/fixture/access_calls.h"
#include "tests/unit/node/fixture/backup_calls.h"

/* ---- configs ----------------------------------------------------------------------------------------------------- */

/* Without --force. */
static int try_url(const char *url)
{
    Cairn__Native__ClusterConfigRequest m = CAIRN__NATIVE__CLUSTER_CONFIG_REQUEST__INIT;
    Cairn__Native__KeyValue change = CAIRN__NATIVE__KEY_VALUE__INIT;
    Cairn__Native__KeyValue *changes = &change;

    change.key = TEXT("bucket.url");
    change.value = TEXT(url);
    m.changes = &changes;
    m.n_changes = 1;
    return access_call(admin, CALL_CLUSTER_CONFIG, &m.base);
}

static void a_url_is_accepted_only_if_all_nodes_can_use_it(void **state)
{
    ask(ACTION(STATUS));
    assert_int_equal(status->state, STATE(OFF));
    assert_int_equal(try_url("ftp://b/p"), ERR_INVALID_CONFIG);
    sim_bucket_knobs(d.world)->full = true;
    assert_int_equal(try_url(URL), ERR_INVALID_CONFIG);
    sim_bucket_knobs(d.world)->full = false;
    sim_bucket_knobs(d.world)->damaged_ppm = 1000000;
    assert_int_equal(try_url(URL), ERR_INVALID_CONFIG);
    sim_bucket_knobs(d.world)->damaged_ppm = 0;
    door_kill(&d, 3);
    door_run(&d, 5000);
    assert_int_equal(try_url(URL), ERR_INVALID_CONFIG);
    door_start(&d, 3);
    door_run(&d, 5000);
    assert_int_equal(try_url(URL), 0);
    take_complete_point();
    assert_int_equal(count_objects("/probes/"), 0);
}

static void a_topic_can_be_left_out(void **state)
{
    uint64_t since;

    switch_on();
    since = point_row(newest, group_of("t"))->since;
    set_topic_config("t", "backup.enable", "false");
    take_complete_point();
    assert_null(point_row(newest, group_of("t")));
    set_topic_config("t", "backup.enable", "true");
    take_complete_point();
    assert_true(point_row(newest, group_of("t"))->since > since);
}

/* ---- points ------------------------------------------------------------------------------------------------------ */

/* All partitions must sleep. Returns a number that rises with each entry and each election. */
static uint64_t sleeping_state(void)
{
    uint64_t sum = 0;

    metadata_for_each_partition (p, metadata()) {
        for (unsigned i = 0; i < d.n; i++) {
            struct shards *set = cluster_shards(node_cluster(d.nodes[i].node));
            struct group_info info;
            group_info(group_host_find(shard_host(shards_of_group(set, p->group)), p->group), &info);
            assert_true(info.asleep);
            sum += info.term + info.last;
        }
    }
    return sum;
}

static void idle_partitions_share_packs_and_go_on_sleeping(void **state)
{
    uint64_t before;
    uint64_t puts;
    struct uuid id;

    assert_int_equal(door_create_topic(&d, "many", 60, 3, &id), 0);
    door_run(&d, 10000);
    before = sleeping_state();
    switch_on();
    assert_true(newest->n_packs <= (size_t)d.n * d.shards);
    take_complete_point();
    assert_int_equal(count_objects("/groups/"), 1);
    assert_int_equal(point_row(newest, METADATA_GROUP)->copy.last_part.name.kind, OBJECT_FULL);
    puts = sim_bucket_counts(d.world)->requests[BUCKET_PUT];
    take_complete_point();
    assert_int_equal(sim_bucket_counts(d.world)->requests[BUCKET_PUT] - puts, 2); /* the metadata's pack, the point */
    assert_int_equal(sleeping_state(), before);
}

/* Each shard leads more than twice as many partitions as may pass a barrier at once. */
static void a_point_after_a_stall_is_complete(void **state)
{
    struct uuid id;

    assert_int_equal(door_create_topic(&d, "many", 7000, 1, &id), 0);
    door_run(&d, 10000);
    switch_on();
    for (unsigned i = 0; i < d.n; i++) {
        sim_node_pause(d.nodes[i].machine);
    }
    door_run(&d, 700);
    for (unsigned i = 0; i < d.n; i++) {
        sim_node_resume(d.nodes[i].machine);
    }
    door_run(&d, 1000);
    run(ACTION(NOW));
    assert_int_equal(status->state, STATE(RUNNING));
    assert_true(newest->complete);
}

static void a_partition_without_a_leader_is_stale_and_stops_no_other(void **state)
{
    struct uuid lonely;
    uint64_t index;
    uint64_t complete;
    char name[16];
    unsigned node = 1;

    for (unsigned i = 0; node == 1; i++) {
        snprintf(name, sizeof name, "lonely-%u", i);
        assert_int_equal(door_create_topic(&d, name, 1, 1, &lonely), 0);
        node = door_leader(&d, &lonely, 0);
    }
    switch_on();
    complete = newest->self.name.point;
    index = point_row(newest, group_of("t"))->index;
    door_kill(&d, node);
    door_run(&d, 5000);
    fill(&topic, 3);
    run(ACTION(NOW));
    assert_false(newest->complete);
    assert_int_equal(status->stale_groups, 1);
    assert_string_equal(status->stale[0]->topic, name);
    assert_true(status->stale[0]->has_data);
    assert_int_equal(status->newest_complete->number, complete);
    assert_true(point_row(newest, group_of("t"))->index >= index + 3);
    door_start(&d, node);
    take_complete_point();
}

static void a_new_leader_continues_the_chain(void **state)
{
    uint64_t number;
    unsigned leader;

    switch_on();
    number = newest->self.name.point;
    leader = status->leader;
    door_stop(&d, leader);
    door_run(&d, 2000);
    run(ACTION(NOW));
    assert_int_not_equal(status->leader, leader);
    assert_true(newest->previous.name.point >= number);
    assert_true(point_row(newest, group_of("t"))->first_pack <= number);
}

static void a_bucket_that_is_down_delays_no_record(void **state)
{
    set_config("backup.interval.ms", "1000");
    switch_on();
    sim_bucket_knobs(d.world)->down_until_ns = sim_world_now(d.world) + 20 * SIM_S;
    for (int i = 0; i < 30; i++) {
        struct door_conn *c = door_connect(&d, door_leader(&d, &topic, 0));
        uint64_t began_ns = sim_world_now(d.world);
        assert_int_equal(door_produce(c, &topic, 0, 2000), 0);
        assert_true(sim_world_now(d.world) - began_ns < 50 * SIM_MS);
        door_disconnect(c);
        door_run(&d, 300);
    }
    set_topic_config("t", "retention.bytes", "1000");
    door_run(&d, 12000);
    take_complete_point();
    assert_true(point_row(newest, group_of("t"))->copy.index > 0); /* the entries were not kept for so long */
}

static void a_full_bucket_is_reported(void **state)
{
    uint64_t began_ns;

    switch_on();
    sim_bucket_knobs(d.world)->full = true;
    fill(&topic, 1);
    began_ns = sim_world_now(d.world);
    run(ACTION(NOW));
    assert_true(sim_world_now(d.world) - began_ns < 30 * SIM_S); /* long before the interval has passed */
    assert_int_equal(status->state, STATE(FAILING));
    assert_non_null(strstr(status->last_error, "PUT " URL));
    assert_non_null(status->newest_complete);
    sim_bucket_knobs(d.world)->full = false;
    take_complete_point();
}

static uint64_t first_entry(void)
{
    struct group_info info;

    group_info(leader_partition(&topic)->replica.group, &info);
    return info.first;
}

static void entries_are_kept_for_the_next_pack(void **state)
{
    switch_on();
    door_run(&d, 2000);
    fill(&topic, 30);
    set_topic_config("t", "retention.bytes", "1000");
    door_run(&d, 5000);
    assert_true(partition_fsm_log_start(leader_partition(&topic)->fsm) > 0);
    run(ACTION(NOW));
    assert_true(newest->complete);
    assert_int_equal(point_row(newest, group_of("t"))->copy.index, 0);
    assert_int_equal(first_entry(), 1);
    set_config("bucket.url", "");
    door_run(&d, 5000);
    assert_true(first_entry() > 1);
}

/* ---- clones ------------------------------------------------------------------------------------------------------ */

static bool is_set(void *flag)
{
    return *(bool *)flag;
}

static bool stored;

static void put_ended(struct bucket_request *request, int error)
{
    assert_int_equal(error, 0);
    stored = true;
}

/* A clone that has gone further writes the successor of the newest point. */
static uint64_t write_foreign_point(void)
{
    const struct uuid *cluster = metadata_fsm_cluster_id(metadata());
    struct bucket_request request;
    char name[OBJECT_NAME_SIZE];
    char errmsg[ERRMSG_SIZE];
    struct bucket *bucket;
    struct buf *buf;

    newest->previous = newest->self;
    newest->self.name.point += 1000;
    newest->n_packs = 0;
    assert_int_equal(point_encode(cluster, newest, NULL, &buf), 0);
    assert_int_equal(bucket_open(d.nodes[0].env, &(struct bucket_params){.url = URL}, &bucket, errmsg), 0);
    stored = false;
    bucket_put(bucket, &request, object_name_format(cluster, &newest->self.name, name), buf, buf->data,
               object_size(&newest->self), put_ended);
    assert_true(door_until(&d, is_set, &stored, LIMIT_MS));
    bucket_close(bucket);
    buf_release(buf);
    return newest->self.name.point;
}

static void points_of_a_clone_stop_the_backup_until_it_is_claimed(void **state)
{
    uint64_t foreign;
    size_t objects;

    switch_on();
    foreign = write_foreign_point();
    objects = sim_bucket_size(d.world);
    run(ACTION(NOW));
    assert_int_equal(status->state, STATE(UNCLAIMED));
    assert_non_null(strstr(status->last_error, "cairn bucket claim"));
    assert_int_equal(sim_bucket_size(d.world), objects);
    run(ACTION(CLAIM));
    assert_int_equal(newest->self.name.point, foreign + 1);
    assert_int_equal(newest->previous.name.point, foreign);
    take_complete_point();
    for (size_t i = 0; i < newest->n_rows; i++) {
        assert_int_equal(newest->rows[i].since, foreign + 1);
    }
}

static void a_bucket_without_the_last_points_keeps_the_earlier_ones_on_the_chain(void **state)
{
    uint64_t copied;
    size_t points;

    switch_on();
    take_complete_point();
    copied = newest->self.name.point;
    points = count_objects("/points/");
    take_complete_point();
    take_complete_point();
    for (size_t i = sim_bucket_size(d.world); count_objects("/points/") > points; i--) {
        if (strstr(sim_bucket_at(d.world, i - 1)->key, "/points/") != NULL) {
            sim_bucket_remove(d.world, sim_bucket_at(d.world, i - 1)->key);
        }
    }
    run(ACTION(NOW));
    assert_int_equal(status->state, STATE(RUNNING));
    assert_int_equal(newest->previous.name.point, copied);
    take_complete_point();
}

static void a_damaged_newest_point_needs_a_claim(void **state)
{
    uint64_t number;

    switch_on();
    number = newest->self.name.point;
    object_named(status->newest->name)->data[3] ^= 1;
    door_stop(&d, status->leader);
    door_run(&d, 2000);
    run(ACTION(NOW));
    assert_int_equal(status->state, STATE(FAILING));
    assert_non_null(strstr(status->last_error, "cairn bucket claim"));
    run(ACTION(CLAIM));
    assert_int_equal(status->state, STATE(RUNNING));
    assert_true(newest->self.name.point > number);
    take_complete_point();
}

/* ---- deletion ---------------------------------------------------------------------------------------------------- */

static void nothing_is_left_of_a_deleted_topic(void **state)
{
    char folder[32];
    char first[OBJECT_NAME_SIZE];

    snprintf(folder, sizeof folder, "/groups/%020llu/", (unsigned long long)group_of("t"));
    fill(&topic, 5);
    set_short_times();
    switch_on();
    object_name_format(metadata_fsm_cluster_id(metadata()), &newest->packs[0].name, first);
    door_run(&d, 20000);
    assert_null(object_named(first));
    assert_int_equal(count_objects(folder), 1); /* it has not changed since its full copy */
    assert_int_equal(door_purge_topic(&d, "t"), 0);
    door_run(&d, 12000);
    assert_int_equal(count_objects(folder), 0);
    assert_true(count_objects("/points/") < 16);
}

static void a_bucket_that_refuses_deletion_is_accepted_and_reported(void **state)
{
    sim_bucket_knobs(d.world)->refuses_deletes = true;
    set_short_times();
    switch_on();
    AWAIT_STATUS(has_finding("job_failing", "DELETE " URL, ""))
    assert_int_equal(status->state, STATE(RUNNING));
    sim_bucket_knobs(d.world)->refuses_deletes = false;
    AWAIT_STATUS(!has_finding("job_failing", "", ""))
    assert_true(status->objects_deleted > 0);
}

/* A listing in a versioned bucket steps over the marker of each deleted object after its beginning. */
static void deletion_does_not_list_what_it_has_deleted_before(void **state)
{
    sim_bucket_knobs(d.world)->is_versioned = true;
    set_short_times();
    switch_on();
    door_run(&d, 20000);
    uint64_t markers = sim_bucket_counts(d.world)->markers_listed;
    uint64_t deletes = sim_bucket_counts(d.world)->requests[BUCKET_DELETE];
    for (unsigned s = 0; s < 60; s++) {
        fill(&topic, 1);
        door_run(&d, 1000);
    }
    deletes = sim_bucket_counts(d.world)->requests[BUCKET_DELETE] - deletes;
    assert_true(deletes > 100);
    assert_true(sim_bucket_counts(d.world)->markers_listed - markers < deletes / 4);
    assert_true(count_objects("/points/") < 16 && count_objects("/packs/") < 48 && count_objects("/full-") < 16);
}

/* A restore reads every point and pack from the oldest first pack of its groups on. */
static void small_groups_do_not_keep_needing_old_packs(void **state)
{
    set_config("backup.interval.ms", "200");
    switch_on();
    fill(&topic, 1);
    door_run(&d, 40000);
    take_complete_point();
    assert_int_equal(point_row(newest, group_of("t"))->first_pack, 0);
    for (size_t i = 0; i < newest->n_rows; i++) {
        assert_true(newest->rows[i].first_pack == 0 || newest->self.name.point - newest->rows[i].first_pack < 70);
    }
    assert_in_range(count_objects("/points/"), 150, 250);
    assert_in_range(count_objects("/full-"), 1, count_objects("/points/") / 20);
}

static void a_missing_object_is_reported_and_replaced(void **state)
{
    char name[OBJECT_NAME_SIZE];
    struct full_copy lost;

    fill(&topic, 5);
    set_short_times();
    set_config("backup.check.interval.ms", "3000");
    switch_on();
    door_run(&d, 8000);
    take_complete_point();
    assert_true(status->checked_ms != 0 && status->missing_objects == 0);
    lost = point_row(newest, group_of("t"))->copy;
    object_name_format(metadata_fsm_cluster_id(metadata()), &lost.last_part.name, name);
    sim_bucket_remove(d.world, object_named(name)->key);
    for (int i = 0; i < 50 && status->missing_objects == 0; i++) {
        door_run(&d, 200);
        ask(ACTION(STATUS));
    }
    assert_int_equal(status->missing_objects, 1);
    assert_string_equal(status->missing[0], name);
    door_run(&d, 15000);
    take_complete_point();
    assert_true(point_row(newest, group_of("t"))->copy.last_part.name.point > lost.last_part.name.point);
    assert_int_equal(status->missing_objects, 0);
}

static bool has_drafted_rows(void *leader)
{
    const struct backup_run *under_way = ((struct backup_leader *)leader)->run;

    return under_way != NULL && under_way->draft != NULL && under_way->draft->n_rows > 0;
}

/* The periodic check runs beside the points, and marks only the newest finished one. */
static void a_loss_that_is_found_during_a_point_is_repaired(void **state)
{
    struct backup_leader *l;

    fill(&topic, 5);
    switch_on();
    assert_int_equal(point_row(newest, group_of("t"))->copy.index, 0);
    l = backup_leader_find(node_service(d.nodes[status->leader - 1].node));
    sim_bucket_knobs(d.world)->latency_max_ns = 300 * SIM_MS;
    assert_true(door_until(&d, has_drafted_rows, l, LIMIT_MS));
    l->base->rows[point_row(l->base, group_of("t")) - l->base->rows].changed_age_ms = POINT_ROW_LOST;
    take_complete_point();
    door_run(&d, 5000);
    take_complete_point();
    assert_true(point_row(newest, group_of("t"))->copy.index > 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_url_is_accepted_only_if_all_nodes_can_use_it),
        TEST(a_topic_can_be_left_out),
        TEST(idle_partitions_share_packs_and_go_on_sleeping),
        TEST(a_point_after_a_stall_is_complete),
        TEST(a_partition_without_a_leader_is_stale_and_stops_no_other),
        TEST(a_new_leader_continues_the_chain),
        TEST(a_bucket_that_is_down_delays_no_record),
        TEST(a_full_bucket_is_reported),
        TEST(entries_are_kept_for_the_next_pack),
        TEST(points_of_a_clone_stop_the_backup_until_it_is_claimed),
        TEST(a_bucket_without_the_last_points_keeps_the_earlier_ones_on_the_chain),
        TEST(a_damaged_newest_point_needs_a_claim),
        TEST(nothing_is_left_of_a_deleted_topic),
        TEST(a_bucket_that_refuses_deletion_is_accepted_and_reported),
        TEST(deletion_does_not_list_what_it_has_deleted_before),
        TEST(small_groups_do_not_keep_needing_old_packs),
        TEST(a_missing_object_is_reported_and_replaced),
        TEST(a_loss_that_is_found_during_a_point_is_repaired),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
