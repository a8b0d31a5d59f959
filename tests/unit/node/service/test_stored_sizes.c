/* Clusters that are full of packed records, which would take four times as much space without packing:
 * test_stored_sizes [SEED [PATTERN]]. */
#include <stdlib.h>

#include "node/fsm/metadata/metadata_restore_job.h"
#include "proto/plan/node_loss.h"
#include "tests/unit/node/fixture/steady_load.h"

#define SMALL_VALUE_BYTES 400
#define RESTORE(name) CAIRN__NATIVE__RESTORE_ACTION__RESTORE_##name

#define assert_within_a_tenth(predicted, outcome) assert_in_range(predicted, (outcome) * 9 / 10, (outcome) * 11 / 10)

static uint64_t seed = 1;

/* A quarter of the value is random. */
static void write_compressible(struct door_conn *c, uint32_t partition, size_t value_bytes)
{
    uint8_t value[VALUE_BYTES] = {0};
    uint8_t memory[2 * sizeof value];
    struct record_builder b;
    uint8_t *batch;
    size_t size;

    door_fill_value(value, value_bytes / 4);
    record_builder_init(&b, memory, sizeof memory);
    assert_int_equal(
        record_builder_append(&b, NULL, -1, value, (int32_t)value_bytes, NULL, 0, sim_world_wall_ms(d.world)), 0);
    assert_int_equal(record_builder_finish(&b, &RECORD_BATCH_PLAIN, NULL, &batch, &size), 0);
    assert_int_equal(door_wait_produce(c, door_send_produce(c, &topic, partition, batch, size, 20000), LIMIT_MS, NULL),
                     0);
}

static void write_to_each_partition(unsigned batches, size_t value_bytes)
{
    for (uint32_t i = 0; i < load.partitions; i++) {
        struct door_conn *c = door_connect(&d, door_leader(&d, &topic, i));
        for (unsigned k = 0; k < batches; k++) {
            write_compressible(c, i, value_bytes);
        }
        door_disconnect(c);
    }
}

static struct wal_space space_of(unsigned id)
{
    struct wal_space space;

    wal_space(shard_wal(shard_of_node(id, 0)), &space);
    return space;
}

static uint64_t live_bytes(unsigned id)
{
    return space_of(id).used_bytes - space_of(id).dead_bytes;
}

static void await_packing(void)
{
    door_run(&d, 2000);
    for (unsigned id = 1; id <= d.n; id++) {
        IDLE_UNTIL(d.nodes[id - 1].node == NULL || space_of(id).packable_bytes == 0)
    }
}

static void start_cluster(uint64_t cluster_seed, unsigned nodes, bool compresses)
{
    small_logs(cluster_seed);
    d.log_file_bytes = MIB / 4;
    d.plain_runs = !compresses;
    start_nodes(nodes);
}

static void fill_with_packed_records(unsigned nodes, uint32_t partitions, uint64_t percent)
{
    start_cluster(seed, nodes, true);
    create_loaded_topic(partitions);
    while (fullest_percent() < percent) {
        while (fullest_percent() < percent) {
            write_to_each_partition(1, VALUE_BYTES);
            door_run(&d, 100);
        }
        await_packing();
    }
}

/* Of one replica of each partition of "t". */
struct topic_size {
    uint64_t bytes;
    uint64_t stored_bytes;
};

static struct topic_size describe_topic(void)
{
    Cairn__Native__DescribeTopicRequest m = CAIRN__NATIVE__DESCRIBE_TOPIC_REQUEST__INIT;
    struct topic_size size = {0};

    m.name = TEXT("t");
    Cairn__Native__DescribeTopicResponse *r =
        ask_node(1, CALL_DESCRIBE_TOPIC, &m, &cairn__native__describe_topic_response__descriptor);
    for (size_t i = 0; i < r->topic->n_partitions; i++) {
        assert_non_null(r->topic->partitions[i]->kept);
        size.bytes += (uint64_t)r->topic->partitions[i]->kept->bytes;
        size.stored_bytes += (uint64_t)r->topic->partitions[i]->kept->stored_bytes;
    }
    message_free(r);
    return size;
}

/* ---- both sizes ---- */

/* Their headers are a large part of such batches. */
static void the_stored_size_of_small_batches_is_what_the_log_has_gained(void **state)
{
    const unsigned batches = 3000;

    start_cluster(seed, 3, true);
    create_loaded_topic(2);
    uint64_t before_bytes = live_bytes(1);
    write_to_each_partition(batches, SMALL_VALUE_BYTES);
    await_packing();
    struct topic_size size = describe_topic();
    assert_in_range(size.bytes, 2 * batches * SMALL_VALUE_BYTES, 2 * batches * (SMALL_VALUE_BYTES + 100));
    assert_true(size.stored_bytes < size.bytes / 2);
    assert_within_a_tenth(size.stored_bytes, live_bytes(1) - before_bytes);
}

static void retention_goes_by_the_plain_size(void **state)
{
    fill_with_packed_records(3, 1, 20);
    struct topic_size before = describe_topic();
    set_topic_config("t", "retention.bytes", "4000000");
    IDLE_UNTIL(describe_topic().bytes < 4400000)
    assert_true(before.stored_bytes < 4000000);
    assert_in_range(describe_topic().stored_bytes, 1000000, 1500000);
}

/* ---- healing ---- */

static void a_cluster_that_is_70_percent_full_heals_a_node_as_predicted(void **state)
{
    const unsigned lost = 5;

    fill_with_packed_records(5, 40, 70);
    assert_true(describe_topic().bytes * 3 > 2 * 5 * LOG_BYTES);
    Cairn__Native__SurveyResponse *whole = survey_all();
    struct node_loss *loss = node_loss_predict(whole, set128_of(lost - 1));
    assert_int_equal(loss->without_room, 0);
    assert_within_a_tenth((uint64_t)loss->plan.copy_bytes, describe_topic().bytes * 3 / 5);

    lose_node(lost);
    IDLE_UNTIL(replicas_on(lost) == 0 && !any_moves())
    await_packing();
    for (unsigned id = 1; id < lost; id++) {
        assert_within_a_tenth((uint64_t)loss->plan.nodes[id - 1].log_bytes, live_bytes(id));
    }
    write_to_each_partition(1, VALUE_BYTES);
    assert_int_equal(d.full_lines, 0);
    node_loss_free(loss);
    message_free(whole);
}

/* Each replica is larger than the disk when it arrives. */
static void a_new_disk_gets_back_replicas_that_fill_75_percent(void **state)
{
    fill_with_packed_records(3, 2, 75);
    assert_true(describe_topic().bytes > 2 * LOG_BYTES);
    lose_node(3);
    replace_disk(3);
    IDLE_UNTIL(is_fully_replicated())
    await_packing();
    assert_within_a_tenth(live_bytes(3), live_bytes(1));
    assert_int_equal(d.full_lines, 0);
}

/* ---- restores ---- */

/* The new cluster has only the bucket of the old one. */
static void replace_cluster(bool compresses)
{
    size_t n = sim_bucket_size(d.world);
    struct sim_bucket_object *objects = calloc(n, sizeof *objects);

    assert_non_null(objects);
    for (size_t i = 0; i < n; i++) {
        const struct sim_bucket_object *from = sim_bucket_at(d.world, i);
        objects[i] = (struct sim_bucket_object){.key = strdup(from->key), .data = malloc(from->size + 1), from->size};
        memcpy(objects[i].data, from->data, from->size);
    }
    door_close(&d);
    start_cluster(seed + 1, 3, compresses);
    for (size_t i = 0; i < n; i++) {
        sim_bucket_put(d.world, objects[i].key, objects[i].data, objects[i].size);
        free(objects[i].key);
        free(objects[i].data);
    }
    free(objects);
}

static Cairn__Native__RestoreResponse *ask_restore(Cairn__Native__RestoreAction action)
{
    Cairn__Native__RestoreRequest m = CAIRN__NATIVE__RESTORE_REQUEST__INIT;
    Cairn__Native__RestoreResponse *response = NULL;

    m.action = action;
    m.request_id = sim_world_now(d.world);
    m.url = TEXT(URL);
    do {
        message_free(response);
        response = ask_node(1, CALL_RESTORE, &m, &cairn__native__restore_response__descriptor);
    } while (response->pending);
    return response;
}

static void a_cluster_that_is_75_percent_full_is_restored_onto_equal_disks(void **state)
{
    fill_with_packed_records(3, 4, 75);
    uint64_t plain_bytes = describe_topic().bytes;
    switch_on();
    door_run(&d, 3000);
    assert_false(has_finding("backup_too_large", "", ""));

    replace_cluster(false);
    Cairn__Native__RestoreResponse *plan = ask_restore(RESTORE(PLAN));
    assert_int_equal(plan->error, ERR_NO_SPACE);
    message_free(plan);

    replace_cluster(true);
    plan = ask_restore(RESTORE(PLAN));
    assert_string_equal(plan->refusal, "");
    uint64_t predicted_bytes = plan->job->spec->disk_bytes - plan->job->spec->saved_bytes;
    message_free(plan);
    message_free(ask_restore(RESTORE(START)));
    IDLE_UNTIL(metadata_fsm_restore_job(metadata())->phase >= RESTORE_READY)
    assert_int_equal(metadata_fsm_restore_job(metadata())->phase, RESTORE_READY);
    await_packing();
    assert_within_a_tenth(predicted_bytes, live_bytes(1) + live_bytes(2) + live_bytes(3));
    assert_int_equal(describe_topic().bytes, plain_bytes);
    assert_int_equal(d.full_lines, 0);
}

#define SCENE(name) cmocka_unit_test_teardown(name, teardown_backup)

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        SCENE(the_stored_size_of_small_batches_is_what_the_log_has_gained),
        SCENE(retention_goes_by_the_plain_size),
        SCENE(a_cluster_that_is_70_percent_full_heals_a_node_as_predicted),
        SCENE(a_new_disk_gets_back_replicas_that_fill_75_percent),
        SCENE(a_cluster_that_is_75_percent_full_is_restored_onto_equal_disks),
    };

    seed = argc > 1 ? strtoull(argv[1], NULL, 10) : 1;
    cmocka_set_test_filter(argc > 2 ? argv[2] : "*");
    return cmocka_run_group_tests(tests, NULL, NULL);
}
