/* The document of "cairn cluster what-if", for made-up clusters. With the argument "large", it times 100 nodes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>
#include <time.h>

#include "proto/plan/what_if.h"
#include "tests/unit/node/control/model_cluster.h"

#include <cmocka.h>

#define LOG_BYTES (1000 * GB)
#define PARTITIONS 120

static json_t *document;

static int free_document(void **state)
{
    json_decref(document);
    document = NULL;
    return 0;
}

/* @racks has a letter for each node, or a blank if it has none. */
static void begin(const char *racks, uint32_t partitions, int64_t mean_percent)
{
    static const char *const names[] = {"a", "b", "c"};

    model_begin(1);
    for (const char *c = racks; *c != '\0'; c++) {
        model_add_node(*c == ' ' ? "" : names[*c - 'a'], LOG_BYTES)->throttle_spares_repairs = true;
    }
    while (model.n_partitions < partitions) {
        (void)model_add_partitions(model.n_partitions, PARTITIONS, 3);
    }
    for (size_t i = 0; i < model.n_partitions; i++) {
        model.partitions[i]->bytes = (uint64_t)(LOG_BYTES / 100 * mean_percent) * model.n_nodes / 3 / partitions;
        model.partitions[i]->bytes_in_per_s = 100000;
        model.partitions[i]->leader_node = model.partitions[i]->replicas[0];
    }
    model_measure();
}

static const json_t *ask(struct what_if_request request)
{
    char errmsg[ERRMSG_SIZE];

    assert_true(what_if_validate(&model, &request, errmsg));
    json_decref(document);
    document = document_what_if(&model, &request);
    return json_array_get(json_object_get(document, "losses"), 0);
}

static const json_t *lose(uint32_t node, uint32_t other)
{
    return ask((struct what_if_request){.nodes = (uint32_t[]){node, other}, .n_nodes = other != 0 ? 2 : 1});
}

static const json_t *lose_rack(const char *rack)
{
    return ask((struct what_if_request){.racks = &rack, .n_racks = 1});
}

static bool passes(void)
{
    return json_is_true(json_object_get(document, "ok"));
}

static int64_t healing(const json_t *loss, const char *name)
{
    return model_number(json_object_get(loss, "healing"), name);
}

static const char *waits(const json_t *loss)
{
    return json_string_value(json_object_get(json_object_get(loss, "healing"), "waits"));
}

static void three_nodes_pass_however_full(void **state)
{
    begin("abc", PARTITIONS, 95);
    const json_t *loss = ask((struct what_if_request){0});
    assert_true(passes());
    assert_int_equal(model_count(document, "losses"), 6);
    assert_int_equal(model_number(loss, "offline"), 0);
    assert_int_equal(model_number(loss, "no_spare"), PARTITIONS);
    assert_int_equal(healing(loss, "replicas_without_node"), PARTITIONS);
    assert_int_equal(healing(loss, "bytes"), 0);
    /* Two nodes lead all partitions, and a leader sends each byte twice. */
    assert_int_equal(model_number(json_object_get(loss, "busiest"), "load_before"), (120 + 40 * 2) * 100000);
    assert_in_range(model_number(json_object_get(loss, "busiest"), "load_after"), 240 * 100000, 280 * 100000);
}

static void four_nodes_pass_only_with_room(void **state)
{
    begin("    ", PARTITIONS, 60);
    const json_t *loss = lose(4, 0);
    assert_true(passes());
    assert_null(waits(loss));
    assert_int_equal(healing(loss, "copies"), 90);
    assert_in_range(healing(loss, "bytes"), 599 * GB, 600 * GB);
    assert_int_equal(model_number(json_object_get(loss, "fullest"), "percent_after"), 80);

    begin("    ", PARTITIONS, 78);
    loss = lose(4, 0);
    assert_false(passes());
    assert_in_range(healing(loss, "missing_bytes"), 420 * GB, 450 * GB); /* 780 GB, and room for 3 × 120 */
    assert_in_range(model_number(json_object_get(loss, "fullest"), "percent_after"), 89, 90);
    model.max_fill_percent = 100;
    assert_in_range(healing(lose(4, 0), "missing_bytes"), 120 * GB, 150 * GB);
}

static void healing_that_only_just_fits_is_tight(void **state)
{
    begin("    ", PARTITIONS, 60);
    assert_int_equal(healing(lose(4, 0), "replicas_without_room_max"), 0);

    begin("    ", PARTITIONS, 66); /* 88 % afterwards. A replica takes 0.73 %, so 28 of 30 fit into 21 % */
    const json_t *loss = lose(4, 0);
    assert_true(passes());
    assert_int_equal(healing(loss, "replicas_without_room"), 0);
    assert_int_equal(healing(loss, "replicas_without_room_max"), 3 * 2);

    begin("    ", PARTITIONS, 78); /* 13 of 30 fit into 12 %, and 10 into 9 % */
    loss = lose(4, 0);
    assert_int_equal(healing(loss, "replicas_without_room"), 3 * 17);
    assert_int_equal(healing(loss, "replicas_without_room_max"), 3 * 20);

    begin("   ", PARTITIONS, 89); /* there is nothing to copy */
    assert_int_equal(healing(lose(3, 0), "replicas_without_room_max"), 0);
}

static void the_time_follows_the_throttle(void **state)
{
    begin("    ", PARTITIONS, 60);
    int64_t seconds = healing(lose(4, 0), "seconds");
    assert_in_range(seconds, 600 * GB / 3 / 100000000, 600 * GB / 100000000); /* 1 to 3 senders */
    for (uint32_t id = 1; id <= 4; id++) {
        model_node(id)->throttle_spares_repairs = false;
        model_node(id)->throttle_bytes_per_s = 10000000;
    }
    const json_t *loss = lose(4, 0);
    assert_int_equal(healing(loss, "throttle_bytes_per_s"), 10000000);
    assert_in_range(healing(loss, "seconds"), seconds * 9, seconds * 10);
}

static void partitions_without_a_majority_go_offline_and_are_not_healed(void **state)
{
    int64_t both = 0;
    int64_t one = 0;

    begin("      ", PARTITIONS, 30);
    uint32_t first = model.partitions[0]->replicas[0];
    uint32_t second = model.partitions[0]->replicas[1];
    for (size_t i = 0; i < PARTITIONS; i++) {
        both += model_holds(model.partitions[i], first) && model_holds(model.partitions[i], second);
        one += model_holds(model.partitions[i], first) != model_holds(model.partitions[i], second);
    }
    const json_t *loss = lose(first, second);
    assert_false(passes());
    assert_int_equal(model_count(loss, "offline_partitions"), both);
    assert_int_equal(model_count(loss, "no_spare_partitions"), one);
    assert_int_equal(healing(loss, "copies"), one);

    model_node(second)->alive = model_node(second)->answered = false;
    assert_int_equal(model_number(lose(first, 0), "offline"), both);
    assert_int_equal(model_count(document, "warnings"), 1);
}

static void a_compacted_partition_that_goes_offline_reserves_no_room(void **state)
{
    begin("    ", PARTITIONS, 30);
    size_t first = model_add_partitions(model.n_partitions, 1, 1);
    ModelPartition *compacted = model.partitions[first];
    compacted->bytes = compacted->spare_bytes = GB;
    model_measure();
    const json_t *loss = lose(compacted->replicas[0], 0);
    assert_int_equal(model_number(loss, "offline"), 1);
    assert_int_equal(healing(loss, "copies"), 90);
    assert_int_equal(healing(loss, "replicas_without_room"), 0);
}

static void a_partition_may_name_a_node_that_has_just_joined(void **state)
{
    begin("    ", PARTITIONS, 30);
    memcpy(model.partitions[0]->replicas, (uint32_t[]){5, 2, 3}, 3 * sizeof(uint32_t));
    model.partitions[0]->leader_node = 5;
    assert_int_equal(model_number(lose(1, 0), "offline"), 0);
    assert_int_not_equal(model_number(lose(2, 3), "offline"), 0);
}

static void a_replica_that_is_behind_does_not_count(void **state)
{
    begin("   ", PARTITIONS, 30);
    model.partitions[0]->n_level = 2;
    assert_int_equal(model_number(lose(model.partitions[0]->replicas[1], 0), "offline"), 1);
    assert_int_equal(model_number(lose(model.partitions[0]->replicas[2], 0), "offline"), 0);
}

static void the_metadata_quorum_counts(void **state)
{
    begin("abcabc", PARTITIONS, 30);
    model_node(1)->voter = model_node(2)->voter = model_node(4)->voter = true;
    assert_true(json_is_true(json_object_get(lose_rack("b"), "metadata_quorum")));
    assert_true(passes());
    assert_true(json_is_false(json_object_get(lose_rack("a"), "metadata_quorum")));
    assert_false(passes());
}

static void it_says_when_healing_waits(void **state)
{
    begin("abcabc", PARTITIONS, 30);
    assert_null(waits(lose(2, 0)));
    assert_non_null(strstr(waits(lose_rack("b")), "whole rack"));
    model.healing_disabled = true;
    assert_non_null(strstr(waits(lose(2, 0)), "heal.enable"));
}

static void a_node_without_a_rack_fails_with_every_rack(void **state)
{
    begin("abcab ", PARTITIONS, 30);
    memcpy(model.partitions[0]->replicas, (uint32_t[]){1, 3, 6}, 3 * sizeof(uint32_t));
    const json_t *loss = lose_rack("c");
    assert_int_equal(model_count(loss, "lost_nodes"), 2);
    assert_int_not_equal(model_number(loss, "offline"), 0);
    assert_int_equal(model_count(document, "warnings"), 1);
    (void)ask((struct what_if_request){0});
    assert_int_equal(model_count(document, "losses"), 9);
    assert_false(passes());
}

static void missing_sizes_and_unknown_names_are_reported(void **state)
{
    char errmsg[ERRMSG_SIZE];

    begin("abc ", PARTITIONS, 30);
    assert_false(what_if_validate(&model, &(struct what_if_request){.nodes = (uint32_t[]){5}, .n_nodes = 1}, errmsg));
    assert_false(
        what_if_validate(&model, &(struct what_if_request){.racks = (const char *[]){""}, .n_racks = 1}, errmsg));
    assert_false(
        what_if_validate(&model, &(struct what_if_request){.racks = (const char *[]){"d"}, .n_racks = 1}, errmsg));
    (void)lose(1, 0);
    assert_true(json_is_true(json_object_get(document, "complete")));
    model_node(2)->answered = false;
    (void)lose(1, 0);
    assert_true(json_is_false(json_object_get(document, "complete")));
}

static void a_large_cluster(void **state)
{
    char racks[101] = "";

    for (size_t i = 0; i < 100; i++) {
        racks[i] = (char)('a' + i % 3);
    }
    for (int64_t percent = 50; percent < 90; percent += 39) {
        begin(racks, 100080, percent);
        clock_t start = clock();
        (void)ask((struct what_if_request){0});
        print_message("%d %% full: %.1f s of CPU time\n", (int)percent, (double)(clock() - start) / CLOCKS_PER_SEC);
        assert_int_equal(model_count(document, "losses"), 103);
    }
}

int main(int argc, char **argv)
{
    const struct CMUnitTest large[] = {cmocka_unit_test(a_large_cluster)};
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(three_nodes_pass_however_full),
        cmocka_unit_test(four_nodes_pass_only_with_room),
        cmocka_unit_test(healing_that_only_just_fits_is_tight),
        cmocka_unit_test(the_time_follows_the_throttle),
        cmocka_unit_test(partitions_without_a_majority_go_offline_and_are_not_healed),
        cmocka_unit_test(a_compacted_partition_that_goes_offline_reserves_no_room),
        cmocka_unit_test(a_partition_may_name_a_node_that_has_just_joined),
        cmocka_unit_test(a_replica_that_is_behind_does_not_count),
        cmocka_unit_test(the_metadata_quorum_counts),
        cmocka_unit_test(it_says_when_healing_waits),
        cmocka_unit_test(a_node_without_a_rack_fails_with_every_rack),
        cmocka_unit_test(missing_sizes_and_unknown_names_are_reported),
    };

    if (argc == 2 && strcmp(argv[1], "large") == 0) {
        return cmocka_run_group_tests(large, NULL, free_document);
    }
    return cmocka_run_group_tests(tests, NULL, free_document);
}
