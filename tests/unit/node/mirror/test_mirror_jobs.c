/* A mirror's group offsets, ACLs and promotion, and what clients meet before and after it. The source is scripted. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "node/fsm/access/access_state.h"
#include "node/fsm/cluster_features.h"
#include "node/fsm/metadata/producer_ids.h"
#include "node/fsm/queue/queue.h"
#include "node/service/consumer/service_group.h"
#include "node/service/service_view.h"
#include "proto/kafka/messages/delete_records.h"
#include "proto/kafka/messages/fetch.h"
#include "proto/kafka/messages/list_offsets.h"
#include "proto/kafka/messages/offset_fetch.h"
#include "proto/kafka/messages/offset_for_leader_epoch.h"
#include "proto/record/record_batch.h"
#include "tests/unit/node/fixture/promotion_calls.h"

#define ROUNDS_MS 12000 /* two rounds of the job that copies offsets */
#define WAITS "promotion_waits"
#define SOURCE_PRODUCER 2000

static int set_up(void **state)
{
    scene_open(7, 0);
    return 0;
}

static int tear_down(void **state)
{
    scene_close();
    return 0;
}

static void append(struct source_topic *t, int32_t records)
{
    (void)source_append(t->partitions[0], &(struct source_write){.records = records});
}

static void append_as(struct source_topic *t, int64_t producer, int32_t sequence, bool transactional)
{
    (void)source_append(t->partitions[0], &(struct source_write){.has_producer = true,
                                                                 .producer = producer,
                                                                 .sequence = sequence,
                                                                 .transactional = transactional});
}

static void commit_at_source(const char *group, int64_t offset)
{
    source_offset(source_group(&groups, group), "in", 0)->offset = offset;
}

static void mirror_all(void)
{
    set_mirror(false);
    AWAIT(is_caught_up(input) && is_caught_up(output));
}

static void promote(enum mirror_state state)
{
    change_topics(NULL, state);
    AWAIT(is_open("in") && is_open("out"));
}

static int64_t end_here(const char *name)
{
    return partition_fsm_high_watermark(partition_here(name, 0));
}

static void ask_leader(const char *name, int16_t api, int16_t version, const void *request,
                       void (*check)(const void *response, int64_t expected), int64_t expected)
{
    union {
        struct kafka_delete_records_response deleted;
        struct kafka_offset_for_leader_epoch_response epoch;
    } response;
    struct kafka_door k;

    kafka_door_open(&k, &d, door_leader(&d, &topic_here(name)->id, 0));
    kafka_door_ask(&k, api, version, request, &response);
    check(&response, expected);
    kafka_door_close(&k);
}

/* ---- a partition that follows ---- */

static void check_deleted(const void *response, int64_t error_code)
{
    assert_int_equal(((const struct kafka_delete_records_response *)response)->topics[0].partitions[0].error_code,
                     error_code);
}

static void expect_deletion(int16_t error_code)
{
    struct kafka_delete_records_request_partition p = {.offset = 1};
    struct kafka_delete_records_request_topic t = {kafka_string("in"), &p, 1};
    struct kafka_delete_records_request m = {&t, 1, 10000};

    ask_leader("in", KAFKA_API_DELETE_RECORDS, 2, &m, check_deleted, error_code);
}

static bool refuse_fetches(void *data, struct source_call *call)
{
    return call->api == KAFKA_API_FETCH || call->api == KAFKA_API_LIST_OFFSETS;
}

static void writers_are_refused_until_the_promotion(void **state)
{
    Cairn__Native__QueuePiece piece = CAIRN__NATIVE__QUEUE_PIECE__INIT;
    Cairn__Native__QueueAsk ask = CAIRN__NATIVE__QUEUE_ASK__INIT;
    uint8_t batch[512];
    char text[ERRMSG_SIZE];
    int64_t offset;

    append(input, 5);
    source.serve = refuse_fetches;
    set_mirror(false);
    assert_int_equal(produce_here("in", 0, -1, 0, NULL, text), ERR_READ_ONLY);
    assert_int_equal(follow_state_of(partition_here("in", 0))->mode, FOLLOW_NEVER);
    assert_non_null(strstr(text, "mirror \"old\""));

    source_groups_open(&groups, &source);
    AWAIT(is_caught_up(input));
    assert_int_equal(produce_here("in", 0, new_producer_id(), 0, NULL, NULL), ERR_READ_ONLY);
    expect_deletion(KAFKA_ERROR_POLICY_VIOLATION);
    piece.number = 1;
    piece.size = (uint32_t)door_batch(batch, sizeof batch, -1, 0, 0, 10, 0);
    piece.data = (ProtobufCBinaryData){piece.size, batch};
    ask.piece = &piece;
    topic = topic_here("in")->id;
    assert_int_equal(run_op(QUEUE_ARRIVE, &ask), ERR_READ_ONLY);

    promote(MIRROR_PROMOTING);
    assert_int_equal(produce_here("in", 0, -1, 0, &offset, NULL), 0);
    assert_int_equal(offset, 5);
    expect_deletion(0);
    assert_int_equal(run_op(QUEUE_ARRIVE, &ask), 0);
}

static void transactions_of_the_source_are_no_orphans(void **state)
{
    append(input, 1);
    commit_at_source("g", 1); /* so that there are coordinators to ask */
    mirror_all();
    AWAIT(stored_offset("g", "in", 0) == 1);
    append_as(output, SOURCE_PRODUCER, 0, true);
    door_run(&d, 60000);
    assert_int_equal(end_here("out"), 1);
    (void)source_end_transaction(output->partitions[0], SOURCE_PRODUCER, true);
    AWAIT(partition_fsm_last_stable(partition_here("out", 0)) == 2);
}

static void check_epoch_end(const void *response, int64_t end_offset)
{
    const struct kafka_offset_for_leader_epoch_response *r = response;

    assert_int_equal(r->topics[0].partitions[0].error_code, 0);
    assert_int_equal(r->topics[0].partitions[0].end_offset, end_offset);
}

static void expect_epoch_end(int32_t epoch, int64_t end_offset)
{
    struct kafka_offset_for_leader_epoch_request_partition p = {.current_leader_epoch = -1, .leader_epoch = epoch};
    struct kafka_offset_for_leader_epoch_request_topic t = {kafka_string("in"), &p, 1};
    struct kafka_offset_for_leader_epoch_request m = {-1, &t, 1};

    ask_leader("in", KAFKA_API_OFFSET_FOR_LEADER_EPOCH, 4, &m, check_epoch_end, end_offset);
}

static void expect_fetched(const char *group, int64_t offset, const char *metadata)
{
    struct kafka_offset_fetch_request m = {.group_id = kafka_string(group), .topics_count = -1};
    struct kafka_offset_fetch_response r;
    struct kafka_door k;

    kafka_door_open(&k, &d, service_coordinator_of(node_service(d.nodes[0].node), group));
    kafka_door_ask(&k, KAFKA_API_OFFSET_FETCH, 7, &m, &r);
    assert_int_equal(r.topics_count, 1);
    assert_int_equal(r.topics[0].partitions[0].committed_offset, offset);
    assert_int_equal(r.topics[0].partitions[0].committed_leader_epoch, -1);
    assert_true(kafka_string_equal(r.topics[0].partitions[0].metadata, kafka_string(metadata)));
    kafka_door_close(&k);
}

static void consumers_keep_their_position_with_any_epoch(void **state)
{
    append(input, 10);
    commit_at_source("g", 4);
    source_offset(source_group(&groups, "g"), "in", 0)->metadata = "stream time";
    mirror_all();
    AWAIT(stored_offset("g", "in", 0) == 4);
    door_run(&d, 1000);
    expect_fetched("g", 4, "stream time");
    expect_epoch_end(0, 10);
    expect_epoch_end(SOURCE_FIRST_EPOCH, 10);
    promote(MIRROR_PROMOTED);
    assert_int_equal(produce_here("in", 0, -1, 0, NULL, NULL), 0);
    expect_epoch_end(0, 10);
    /* A consumer may have read records that were not copied, in any epoch that the source has had since. */
    for (int32_t epoch = 1; epoch < SOURCE_FIRST_EPOCH + 20; epoch++) {
        expect_epoch_end(epoch, 10);
    }
    commit_here("g", "in", 0, 6, SOURCE_FIRST_EPOCH);
    expect_fetched("g", 6, "");
}

/* ---- producers that change clusters ---- */

static void expect_written(int64_t producer, int32_t sequence, int64_t expected_offset)
{
    int64_t offset;

    assert_int_equal(produce_here("in", 0, producer, sequence, &offset, NULL), 0);
    assert_int_equal(offset, expected_offset);
}

/* Redpanda's issue 31659. */
static void the_first_producer_after_a_promotion_loses_nothing(void **state)
{
    for (int64_t producer = 0; producer < 4; producer++) {
        append_as(input, producer, 0, false);
    }
    mirror_all();
    promote(MIRROR_PROMOTING);
    expect_written(new_producer_id(), 0, 4);
}

/* A cluster from before version 8 has issued small ids, like the source. */
static void own_producers_with_an_id_of_the_source_lose_nothing(void **state)
{
    int64_t old_producer;

    scene_close();
    scene_open(7, FOLLOW_METADATA_VERSION - 1);
    old_producer = new_producer_id();
    assert_int_equal(old_producer, 1);
    d.version_max = 0;
    for (unsigned id = 1; id <= d.n; id++) {
        door_kill(&d, id);
    }
    for (unsigned id = 1; id <= d.n; id++) {
        door_start(&d, id);
    }
    door_run(&d, 9000);
    assert_in_range(new_producer_id(), PRODUCER_ID_BASE_MIN, PRODUCER_ID_BASE_MAX);
    append_as(input, old_producer, 0, false);
    mirror_all();
    promote(MIRROR_PROMOTED);
    expect_written(old_producer, 0, 1);
}

static void a_retry_across_the_move_is_written_once(void **state)
{
    const struct source_write second = {.has_producer = true, .producer = SOURCE_PRODUCER, .sequence = 1};
    int64_t offset;

    append_as(input, SOURCE_PRODUCER, 0, false);
    const struct source_batch *sent = source_append(input->partitions[0], &second);
    mirror_all();
    promote(MIRROR_PROMOTING);
    assert_int_equal(produce_batch_here("in", 0, sent->bytes, sent->size, &offset, NULL), 0);
    assert_int_equal(offset, 1);
    expect_written(SOURCE_PRODUCER, 2, 2);
    assert_int_equal(end_here("in"), 3);
}

/* ---- group offsets ---- */

static void offsets_wait_for_the_output(void **state)
{
    append(input, 10);
    commit_at_source("g", 3);
    mirror_all();
    AWAIT(stored_offset("g", "in", 0) == 3);

    output->partitions[0]->withheld = true;
    append_as(output, SOURCE_PRODUCER, 0, true);
    commit_at_source("g", 7); /* the marker in the output comes a moment later */
    door_run(&d, ROUNDS_MS);
    assert_int_equal(stored_offset("g", "in", 0), 3);
    output->partitions[0]->withheld = false;
    AWAIT(has_note("offsets_wait", "until a transaction has ended"));
    assert_int_equal(stored_offset("g", "in", 0), 3);
    assert_true(offsets_age_ms() >= ROUNDS_MS);

    (void)source_end_transaction(output->partitions[0], SOURCE_PRODUCER, true);
    AWAIT(stored_offset("g", "in", 0) == 7 && !has_note("offsets_wait", "") && offsets_age_ms() < ROUNDS_MS);
}

static void expect_stored_within(const char *group, int64_t offset, unsigned ms)
{
    commit_at_source(group, offset);
    door_run(&d, ms);
    assert_int_equal(stored_offset(group, "in", 0), offset);
}

static void offsets_wait_only_once_for_a_partition_that_gets_no_further(void **state)
{
    struct source_partition *p = output->partitions[0];

    append(input, 10);
    mirror_all();
    append_as(output, SOURCE_PRODUCER, 0, true);
    expect_stored_within("g", 1, 30000);
    assert_true(has_note("offsets_wait", "transaction that is open at offset 0"));
    (void)source_end_transaction(p, SOURCE_PRODUCER, true);
    door_run(&d, ROUNDS_MS);

    p->withheld = true;
    append(output, 1);
    expect_stored_within("g", 2, 30000);
    append(output, 1);
    expect_stored_within("g", 3, 6000);
    door_run(&d, ROUNDS_MS);
    assert_true(has_note("offsets_ahead_of_records", "does not catch up"));
    p->withheld = false;
    AWAIT(!has_note("offsets_ahead_of_records", ""));

    source_elect(p, -1);
    expect_stored_within("g", 4, 40000);
    source_elect(p, 1);
    AWAIT(!has_note("offsets_ahead_of_records", ""));

    source_append(p, &(struct source_write){0})->bytes[RECORD_BATCH_HEADER_SIZE] ^= 1;
    expect_stored_within("g", 5, 8000);
    assert_true(has_note("offsets_ahead_of_records", "has stopped"));
}

/* Each round begins during an outage, so none learns where the partition ends. */
static void short_outages_of_a_leader_do_not_add_up(void **state)
{
    struct source_partition *p = output->partitions[0];

    append(input, 10);
    mirror_all();
    expect_stored_within("g", 3, ROUNDS_MS);
    source_elect(p, -1);
    commit_at_source("g", 7);
    AWAIT(has_note("offsets_wait", "until the source tells where out-0 ends"));
    for (unsigned i = 0; i < 4; i++) {
        source_elect(p, 1);
        append(output, 1);
        AWAIT(end_here("out") == p->end);
        source_elect(p, -1);
        append(output, 1);
        door_run(&d, 7000);
        assert_int_equal(stored_offset("g", "in", 0), 3);
    }
    source_elect(p, 1);
    AWAIT(stored_offset("g", "in", 0) == 7);
    assert_int_equal(end_here("out"), p->end);
}

static void offsets_wait_again_when_a_leader_has_come_back(void **state)
{
    struct source_partition *p = output->partitions[0];

    append(input, 10);
    mirror_all();
    source_elect(p, -1);
    expect_stored_within("g", 3, 40000);
    p->withheld = true;
    source_elect(p, 1);
    append(output, 1);
    commit_at_source("g", 7);
    door_run(&d, ROUNDS_MS);
    assert_int_equal(stored_offset("g", "in", 0), 3);
    p->withheld = false;
    AWAIT(stored_offset("g", "in", 0) == 7);
    assert_int_equal(end_here("out"), p->end);
}

static void offsets_do_not_pass_their_output_when_the_source_is_lost(void **state)
{
    append(input, 10);
    mirror_all();
    expect_stored_within("g", 3, ROUNDS_MS);
    output->partitions[0]->withheld = true;
    append(output, 1);
    commit_at_source("g", 7);
    door_run(&d, 8000);
    source_kill(&source, 1);
    source_kill(&source, 2);
    door_run(&d, 400000);
    assert_int_equal(stored_offset("g", "in", 0), 3);
}

static void the_warning_of_offsets_ahead_lasts_until_the_records_have_arrived(void **state)
{
    append(input, 10);
    mirror_all();
    output->partitions[0]->withheld = true;
    append(output, 1);
    expect_stored_within("g", 7, 30000);
    source_kill(&source, 1);
    source_kill(&source, 2);
    for (unsigned s = 0; s < 90; s++) {
        assert_true(has_note("offsets_ahead_of_records", "does not catch up"));
        door_run(&d, 1000);
    }
    output->partitions[0]->withheld = false;
    source_start(&source, 1);
    source_start(&source, 2);
    AWAIT(!has_note("offsets_ahead_of_records", ""));
    assert_int_equal(end_here("out"), 1);
}

static void an_internal_topic_of_streams_holds_back_only_its_application(void **state)
{
    struct source_topic *changelog = source_create(&source, "app-counts-changelog", 1);

    append(input, 10);
    mirror_all();
    expect_stored_within("app", 2, ROUNDS_MS);
    changelog->partitions[0]->withheld = true;
    append(changelog, 1);
    expect_stored_within("g", 1, 6000);
    commit_at_source("app", 5);
    expect_stored_within("g", 2, 30000);
    assert_int_equal(stored_offset("app", "in", 0), 2);
    assert_true(has_note("offsets_not_copied", "\"app\" are not copied until its internal topic"));
    changelog->partitions[0]->withheld = false;
    AWAIT(stored_offset("app", "in", 0) == 5);
}

static void a_long_first_copy_holds_back_only_its_own_offsets(void **state)
{
    append(input, 10);
    append(output, 10);
    output->partitions[0]->withheld = true;
    commit_at_source("g", 3);
    source_offset(source_group(&groups, "g"), "out", 0)->offset = 5;
    set_mirror(false);
    AWAIT(stored_offset("g", "in", 0) == 3);
    assert_int_equal(stored_offset("g", "out", 0), -1);
    output->partitions[0]->withheld = false;
    AWAIT(stored_offset("g", "out", 0) == 5);
}

static void a_group_that_has_moved_is_never_set_back(void **state)
{
    append(input, 10);
    commit_at_source("moved", 2);
    commit_at_source("stays", 2);
    mirror_all();
    AWAIT(stored_offset("moved", "in", 0) == 2);
    commit_here("moved", "in", 0, 9, -1);
    commit_at_source("moved", 3);
    commit_at_source("stays", 3);
    promote(MIRROR_PROMOTING);
    assert_int_equal(stored_offset("stays", "in", 0), 3);
    assert_int_equal(stored_offset("moved", "in", 0), 9);
}

static void one_group_without_rights_does_not_stop_the_others(void **state)
{
    char name[16];

    append(input, SOURCE_GROUPS_MAX);
    for (int i = 0; i < SOURCE_GROUPS_MAX; i++) {
        snprintf(name, sizeof name, "g%d", i);
        commit_at_source(name, i);
    }
    source_group(&groups, "g5")->error = KAFKA_ERROR_GROUP_AUTHORIZATION_FAILED;
    mirror_all();
    AWAIT(has_note("offsets_not_copied", "\"g5\" at the source: GROUP_AUTHORIZATION_FAILED"));
    for (int i = 0; i < SOURCE_GROUPS_MAX; i++) {
        AWAIT(stored_offset(groups.items[i].name, "in", 0) == (i == 5 ? -1 : i));
    }
    change_topics(NULL, MIRROR_PROMOTING);
    AWAIT(has_note(WAITS, "GROUP_AUTHORIZATION_FAILED"));
}

static int64_t share_start(const char *group)
{
    const struct queue *q = queues_find(partition_fsm_queues(partition_here("in", 0)), group, QUEUE_SHARE);

    return q == NULL ? -1 : queue_start(q);
}

static void share_groups_start_where_they_were(void **state)
{
    static struct member m;

    append(input, 10);
    source_group(&groups, "moved")->share = true;
    source_group(&groups, "stays")->share = true;
    commit_at_source("moved", 2);
    commit_at_source("stays", 2);
    mirror_all();
    AWAIT(share_start("moved") == 2 && share_start("stays") == 2);
    door_run(&d, 1000);
    topic = topic_here("in")->id;
    member_open(&m, "moved", 0);
    assert_true(member_poll(&m) > 0);
    assert_int_equal(m.held[0], 2);
    AWAIT(member_poll(&m) == 0 && share_start("moved") == 10);
    member_close(&m);
    commit_at_source("moved", 4);
    commit_at_source("stays", 4);
    source_group(&groups, "drained")->share = true;
    commit_at_source("drained", 4);
    source_group(&groups, "drained")->offsets[0].drained = true;
    AWAIT(share_start("drained") == 4);
    promote(MIRROR_PROMOTING);
    assert_int_equal(share_start("drained"), 10);
    assert_int_equal(share_start("moved"), 10);
    assert_int_equal(share_start("stays"), 4);
}

/* ---- promotion ---- */

static void expect_waiting(const char *reason)
{
    AWAIT(has_note(WAITS, reason));
    door_run(&d, 15000);
    assert_int_equal(topic_here("in")->mirroring.state, MIRROR_PROMOTING);
}

static void promotion_says_what_it_waits_for(void **state)
{
    struct source_group *g = source_group(&groups, "g");

    append(input, 10);
    mirror_all();
    input->partitions[0]->withheld = true;
    append(input, 3);
    change_topics(NULL, MIRROR_PROMOTING);
    AWAIT(has_note(WAITS, ""));
    expect_waiting("in-0 is 3 records behind");

    input->partitions[0]->withheld = false;
    append_as(output, SOURCE_PRODUCER, 0, true);
    expect_waiting("producer 2000 has a transaction open in out-0");

    (void)source_end_transaction(output->partitions[0], SOURCE_PRODUCER, true);
    commit_at_source("g", 5);
    g->has_members = true;
    expect_waiting("group \"g\" still has members");

    g->has_members = false;
    g->offsets[0].pending = true;
    expect_waiting("commits offsets of group \"g\"");

    g->offsets[0].pending = false;
    source_kill(&source, 1);
    source_kill(&source, 2);
    expect_waiting("cannot read the source's topics");

    source_start(&source, 1);
    source_start(&source, 2);
    AWAIT(has_note(WAITS, "must stay unchanged"));
    append(input, 1);
    AWAIT(has_note("promotion_warning", "topic \"in\" is still being written"));
    assert_false(has_note("promotion_warning", "topic \"out\" is still being written"));
    for (int64_t offset = 6; offset <= 13; offset++) { /* a consumer that is no member of its group */
        commit_at_source("g", offset);
        door_run(&d, 4000);
    }
    assert_true(has_note(WAITS, "must stay unchanged"));
    AWAIT(is_open("in") && is_open("out"));
    assert_int_equal(stored_offset("g", "in", 0), 13);
    assert_false(has_note(WAITS, ""));
}

static void some_topics_are_promoted_while_others_are_stuck(void **state)
{
    append(input, 10);
    mirror_all();
    output->partitions[0]->withheld = true;
    append(output, 1);
    commit_at_source("g", 8);
    source_offset(source_group(&groups, "g"), "out", 0)->offset = 0;
    change_topics("in", MIRROR_PROMOTING);
    AWAIT(has_note("promotion_warning", "group \"g\" also reads topic \"out\""));
    change_topics("in", MIRROR_FOLLOWING);
    door_run(&d, 20000);
    assert_false(is_open("in"));
    change_topics("in", MIRROR_PROMOTING);
    AWAIT(is_open("in"));
    assert_int_equal(stored_offset("g", "in", 0), 8);
    assert_int_equal(produce_here("out", 0, -1, 0, NULL, NULL), ERR_READ_ONLY);

    change_topics("out", MIRROR_PROMOTED);
    change_topics(NULL, MIRROR_PROMOTING);
    AWAIT(metadata_fsm_mirror_at(newest_metadata(), 0)->state == MIRROR_PROMOTED);
}

static void list_aborted(struct env *env, void *data)
{
    uint64_t group = topic_here("out")->partitions[0].group;
    uint32_t n;
    struct partition_size *sizes = partition_sizes(shards_of_group(cluster_shards(node_cluster(data)), group), &n);
    uint32_t i = 0;

    while (sizes[i].group != group) {
        assert_true(++i < n);
    }
    assert_int_equal(sizes[i].follow.copied_end, 4);
    assert_int_equal(sizes[i].n_aborted, 2);
    assert_int_equal(sizes[i].aborted[0].producer_id, SOURCE_PRODUCER + 1);
    assert_int_equal(sizes[i].aborted[1].first_offset, 3);
    free(sizes);
}

static void forced_promotion_aborts_and_lists_open_transactions(void **state)
{
    const struct fleet_node *leader;

    append_as(output, SOURCE_PRODUCER, 0, true);
    (void)source_end_transaction(output->partitions[0], SOURCE_PRODUCER, false);
    append_as(output, SOURCE_PRODUCER + 1, 0, true);
    append_as(output, SOURCE_PRODUCER + 2, 0, true);
    mirror_all();
    source_kill(&source, 1);
    source_kill(&source, 2);
    promote(MIRROR_PROMOTED);
    assert_int_equal(partition_fsm_last_stable(partition_here("out", 0)), 6);
    leader = &d.nodes[door_leader(&d, &topic_here("out")->id, 0) - 1];
    assert_true(sim_node_call(leader->machine, list_aborted, leader->node));

    (void)source_end_transaction(output->partitions[0], SOURCE_PRODUCER + 1, true);
    source_start(&source, 1);
    source_start(&source, 2);
    AWAIT(has_note("source_still_written", "the forced promotion left them behind"));
    assert_int_equal(end_here("out"), 6);
}

static void a_forgotten_producer_is_reported(void **state)
{
    append(input, 10);
    mirror_all();
    promote(MIRROR_PROMOTING);
    assert_int_equal(produce_here("in", 0, -1, 0, NULL, NULL), 0);
    door_run(&d, ROUNDS_MS);
    assert_false(has_note("source_still_written", ""));
    append(input, 1);
    AWAIT(has_note("source_still_written", "1 records in in-0, from offset 10 on"));
    source_kill(&source, 1);
    source_kill(&source, 2);
    AWAIT(has_note("source_not_watched", ""));
    door_run(&d, ROUNDS_MS);
    assert_true(has_note("source_still_written", "1 records in in-0"));
    source_start(&source, 1);
    source_start(&source, 2);
    AWAIT(!has_note("source_not_watched", ""));
}

/* ---- ACLs ---- */

static size_t rules_here(void)
{
    return metadata_fsm_access(newest_metadata())->tables[ACCESS_ACLS].n;
}

static void acls_are_copied_once_for_each_request(void **state)
{
    enum { DENY = 2, ALLOW, LITERAL = 3, PREFIXED };
    struct kafka_describe_acls_response_acl acls[] = {
        {kafka_string("User:alice"), kafka_string("*"), ACL_WRITE, ALLOW},
        {kafka_string("Group:admins"), kafka_string("*"), ACL_ALL, ALLOW},
        {kafka_string("User:*"), kafka_string("*"), ACL_WRITE, DENY},
    };
    struct kafka_describe_acls_response_resource resource = {ACL_TOPIC, kafka_string("i"), PREFIXED, acls, 2};
    const Acl asked = acl_make("alice", ACL_WRITE, ACL_TOPIC, "in", "10.0.0.1");

    groups.acls = &resource;
    groups.n_acls = 1;
    mirror_all();
    door_run(&d, ROUNDS_MS);
    assert_int_equal(rules_here(), 0);
    set_mirror(true);
    AWAIT(rules_here() == 1 && has_note("acls_not_copied", "Group:admins"));
    assert_false(
        access_decide(metadata_fsm_access(newest_metadata()), &asked, (struct access_names){.alias = ""})->deny);

    resource.acls_count = 3; /* the operator stops the producers at the source */
    door_run(&d, ROUNDS_MS);
    assert_int_equal(rules_here(), 1);
    set_mirror(true);
    AWAIT(rules_here() == 2);
    change_topics(NULL, MIRROR_PROMOTING);
    AWAIT(has_note("promotion_warning", "denies user \"*\" to write to topic \"i*\""));
    assert_true(has_note("promotion_warning", "cairn acl revoke '*' --deny --write 'topic:i*'"));
}

int main(int argc, char **argv)
{
#define SCENE(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        SCENE(writers_are_refused_until_the_promotion),
        SCENE(transactions_of_the_source_are_no_orphans),
        SCENE(consumers_keep_their_position_with_any_epoch),
        SCENE(the_first_producer_after_a_promotion_loses_nothing),
        SCENE(own_producers_with_an_id_of_the_source_lose_nothing),
        SCENE(a_retry_across_the_move_is_written_once),
        SCENE(offsets_wait_for_the_output),
        SCENE(offsets_wait_only_once_for_a_partition_that_gets_no_further),
        SCENE(short_outages_of_a_leader_do_not_add_up),
        SCENE(offsets_wait_again_when_a_leader_has_come_back),
        SCENE(offsets_do_not_pass_their_output_when_the_source_is_lost),
        SCENE(the_warning_of_offsets_ahead_lasts_until_the_records_have_arrived),
        SCENE(an_internal_topic_of_streams_holds_back_only_its_application),
        SCENE(a_long_first_copy_holds_back_only_its_own_offsets),
        SCENE(a_group_that_has_moved_is_never_set_back),
        SCENE(one_group_without_rights_does_not_stop_the_others),
        SCENE(share_groups_start_where_they_were),
        SCENE(promotion_says_what_it_waits_for),
        SCENE(some_topics_are_promoted_while_others_are_stuck),
        SCENE(forced_promotion_aborts_and_lists_open_transactions),
        SCENE(a_forgotten_producer_is_reported),
        SCENE(acls_are_copied_once_for_each_request),
    };

    if (argc > 1) {
        cmocka_set_test_filter(argv[1]);
    }
    return cmocka_run_group_tests(tests, NULL, NULL);
}
