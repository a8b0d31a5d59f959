/* Share groups and retries on three nodes in the simulated world: where groups begin, their configs, and what happens
 * when something cannot be read or answered. tests/integration/queues.py has the rules of single records. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/service/console/service_console.h"
#include "node/service/service_view.h"
#include "node/shard/once/once_internal.h"
#include "node/shard/queue/queue_office.h"
#include "proto/kafka/messages/delete_records.h"
#include "proto/kafka/messages/fetch.h"
#include "proto/record/record_batch.h"
#include "tests/unit/node/fixture/access_calls.h"
#include "tests/unit/node/fixture/queue_calls.h"

/* ---- where a group begins ---------------------------------------------------------------------------------------- */

static void add_partitions(uint32_t total)
{
    Cairn__Native__CreatePartitionsRequest m = CAIRN__NATIVE__CREATE_PARTITIONS_REQUEST__INIT;

    m.name = TEXT("t");
    m.partitions = total;
    m.give_up_order = true;
    assert_int_equal(access_call(admin, CALL_CREATE_PARTITIONS, &m.base), 0);
}

/* How many records of @partition a new member of @group gets. */
static uint32_t count_delivered(const char *group, uint32_t partition)
{
    struct member m;
    uint32_t total = 0;

    member_open(&m, group, partition);
    for (int i = 0; i < 4; i++) {
        total += member_poll(&m);
    }
    member_close(&m);
    return total;
}

static void a_group_without_configs_gets_the_waiting_records(void **state)
{
    write_records(&topic, 0, 10);
    assert_int_equal(count_delivered("g", 0), 10);
}

/* How many of @times members get a record, if each crashes with it. */
static uint32_t count_crashes(const char *group, int times)
{
    uint32_t total = 0;
    struct member m;

    for (int i = 0; i < times; i++) {
        member_open(&m, group, 0);
        if (member_poll(&m) > 0 || member_poll(&m) > 0) {
            total++;
        }
        member_close(&m);
        door_run(&d, 500);
    }
    return total;
}

static void only_a_limit_that_somebody_has_set_drops_a_record(void **state)
{
    set_config("group.g.retry.backoff.max.ms", "30000");
    set_config("group.limited.retry.backoff.max.ms", "30000");
    set_config("group.limited.share.delivery.count.limit", "5");
    write_records(&topic, 0, 1);
    assert_int_equal(count_crashes("limited", 7), 5);
    assert_int_equal(count_crashes("g", 7), 5);
    for (int i = 0; i < 2; i++) {
        door_run(&d, 30000);
        assert_int_equal(count_crashes("limited", 1), 0);
        assert_int_equal(count_crashes("g", 2), 1);
    }
}

static void an_added_partition_is_read_from_its_beginning(void **state)
{
    set_config("group.g.share.auto.offset.reset", "latest");
    set_config("group.late.share.auto.offset.reset", "latest");
    set_config("group.later.share.auto.offset.reset", "latest");
    set_config("group.recent.share.auto.offset.reset", "by_duration:PT1S");
    assert_int_equal(count_delivered("g", 0), 0);
    assert_int_equal(count_delivered("recent", 0), 0);
    add_partitions(2);
    write_records(&topic, 1, 10);
    door_run(&d, 2000);
    assert_int_equal(count_delivered("g", 1), 10);
    assert_int_equal(count_delivered("recent", 1), 10);
    /* Groups that begin later skip them, whichever partition they ask first. */
    assert_int_equal(count_delivered("late", 0), 0);
    assert_int_equal(count_delivered("late", 1), 0);
    assert_int_equal(count_delivered("later", 1), 0);
}

static void an_added_partition_is_read_after_a_reset_and_a_restart(void **state)
{
    Cairn__Native__QueueAsk reset = CAIRN__NATIVE__QUEUE_ASK__INIT;

    set_config("group.g.share.auto.offset.reset", "latest");
    assert_int_equal(count_delivered("g", 0), 0);
    add_partitions(2);
    write_records(&topic, 1, 10);
    door_run(&d, 1000);
    assert_int_equal(run_op(QUEUE_RESET, &reset), 0);
    for (unsigned id = 1; id <= d.n; id++) {
        door_kill(&d, id);
    }
    for (unsigned id = 1; id <= d.n; id++) {
        door_start(&d, id);
    }
    door_run(&d, 5000);
    assert_int_equal(count_delivered("g", 1), 10);
}

static int64_t fetch_offset(const char *group, struct uuid *id)
{
    Cairn__Native__FetchOffsetsRequest m = CAIRN__NATIVE__FETCH_OFFSETS_REQUEST__INIT;
    Cairn__Native__GroupPartition partition = CAIRN__NATIVE__GROUP_PARTITION__INIT;
    Cairn__Native__GroupPartition *partitions = &partition;
    Cairn__Native__FetchOffsetsResponse *r;
    int64_t offset;

    partition.topic_id = (ProtobufCBinaryData){sizeof id->bytes, id->bytes};
    m.group = TEXT(group);
    m.partitions = &partitions;
    m.n_partitions = 1;
    r = ask_node(coordinator_of(group), CALL_FETCH_OFFSETS, &m, &cairn__native__fetch_offsets_response__descriptor);
    offset = r->offsets[0]->offset;
    cairn__native__fetch_offsets_response__free_unpacked(r, NULL);
    return offset;
}

static void commit_offset(const char *group, struct uuid *id, int64_t offset)
{
    Cairn__Native__CommitOffsetsRequest m = CAIRN__NATIVE__COMMIT_OFFSETS_REQUEST__INIT;
    Cairn__Native__CommitOffset part = CAIRN__NATIVE__COMMIT_OFFSET__INIT;
    Cairn__Native__CommitOffset *parts = &part;

    part.topic_id = (ProtobufCBinaryData){sizeof id->bytes, id->bytes};
    part.offset = offset;
    m.group = TEXT(group);
    m.generation = -1;
    m.offsets = &parts;
    m.n_offsets = 1;
    assert_int_equal(access_call(door_connect(&d, coordinator_of(group)), CALL_COMMIT_OFFSETS, &m.base), 0);
}

static void delete_records(const char *name, const struct uuid *id, int64_t offset)
{
    struct kafka_delete_records_request_partition partition = {.offset = offset};
    struct kafka_delete_records_request_topic t = {kafka_string(name), &partition, 1};
    struct kafka_delete_records_request m = {.topics = &t, .topics_count = 1, .timeout_ms = 10000};
    struct kafka_delete_records_response r;
    struct kafka_door k;

    kafka_door_open(&k, &d, door_leader(&d, id, 0));
    kafka_door_ask(&k, KAFKA_API_DELETE_RECORDS, 2, &m, &r);
    assert_int_equal(r.topics[0].partitions[0].error_code, 0);
    kafka_door_close(&k);
}

static void an_ordinary_group_reads_all_of_its_retry_topic(void **state)
{
    struct uuid retry;

    assert_int_equal(door_create_topic(&d, "g.retry", 1, 3, &retry), 0);
    write_records(&retry, 0, 10);
    assert_int_equal(fetch_offset("g", &retry), -1); /* a topic that only has such a name */
    set_topic_config("g.retry", "errors.deadletterqueue.group.enable", "true");
    assert_int_equal(fetch_offset("g", &retry), 0);
    assert_int_equal(fetch_offset("g", &topic), -1);
    assert_int_equal(fetch_offset("other", &retry), -1);
    delete_records("g.retry", &retry, 3);
    assert_int_equal(fetch_offset("g", &retry), 3);
    commit_offset("g", &retry, 5);
    assert_int_equal(fetch_offset("g", &retry), 5);
    delete_records("g.retry", &retry, 8);
    assert_int_equal(fetch_offset("g", &retry), 8);
}

/* Where a consumer continues after a fetch from @offset of g.retry that brings no records. -1: out of range. */
static int64_t position_after_gap(const struct uuid *id, int16_t version, int64_t offset)
{
    struct kafka_fetch_request m;
    struct kafka_fetch_request_partition p;
    struct kafka_fetch_request_topic t = {.topic = kafka_string("g.retry"), .partitions = &p, .partitions_count = 1};
    struct kafka_fetch_response r;
    const struct kafka_fetch_response_partition *out;
    struct record_batch_header h;
    struct kafka_door k;
    int64_t position = -1;

    kafka_fetch_request_init(&m);
    kafka_fetch_request_partition_init(&p);
    p.fetch_offset = offset;
    m.topics = &t;
    m.topics_count = 1;
    kafka_door_open(&k, &d, door_leader(&d, id, 0));
    kafka_door_ask(&k, KAFKA_API_FETCH, version, &m, &r);
    out = &r.responses[0].partitions[0];
    if (out->error_code != KAFKA_ERROR_OFFSET_OUT_OF_RANGE) {
        assert_int_equal(out->error_code, 0);
        assert_int_equal(record_batch_peek(out->records.data, (size_t)out->records.length, &h), 0);
        assert_true(record_batch_intact(out->records.data, h.size));
        assert_true(version < 12 ? record_batch_is_control(&h) : h.count == 0);
        position = record_batch_offset_next(&h);
    }
    kafka_door_close(&k);
    return position;
}

static void a_fetch_skips_to_the_log_start_of_a_retry_topic(void **state)
{
    const struct door_fetch native = {.offset = 2, .max_wait_ms = 60000};
    struct door_conn *c;
    struct uuid retry;
    size_t bytes;

    assert_int_equal(door_create_topic(&d, "g.retry", 1, 3, &retry), 0);
    write_records(&retry, 0, 10);
    delete_records("g.retry", &retry, 4);
    assert_int_equal(position_after_gap(&retry, 12, 2), -1); /* a topic that only has such a name */
    set_topic_config("g.retry", "errors.deadletterqueue.group.enable", "true");
    assert_int_equal(position_after_gap(&retry, 12, 2), 4);
    assert_int_equal(position_after_gap(&retry, 11, 2), 4);
    assert_int_equal(position_after_gap(&retry, 4, 2), 4);
    assert_int_equal(position_after_gap(&retry, 12, 11), -1);
    delete_records("g.retry", &retry, 10); /* nothing is left */
    assert_int_equal(position_after_gap(&retry, 12, 2), 10);
    c = door_connect(&d, door_leader(&d, &retry, 0));
    assert_int_equal(door_wait_fetch(c, door_send_fetch(c, &retry, &native), 10000, &bytes, NULL), 0);
    assert_int_equal(bytes, RECORD_BATCH_HEADER_SIZE);
}

/* ---- errors ------------------------------------------------------------------------------------------------------ */

static int send_piece(uint8_t *batch, size_t piece_size, size_t size)
{
    Cairn__Native__QueueAsk ask = CAIRN__NATIVE__QUEUE_ASK__INIT;
    Cairn__Native__QueuePiece piece = CAIRN__NATIVE__QUEUE_PIECE__INIT;

    piece.source = 7;
    piece.number = 1;
    piece.size = (uint32_t)size;
    piece.data = (ProtobufCBinaryData){piece_size, batch};
    ask.piece = &piece;
    return run_op(QUEUE_ARRIVE, &ask);
}

static void unchecked_append_done(struct group_proposal *proposal, int status)
{
    assert_int_equal(status, 0);
}

struct unchecked_append {
    struct shard_op op;
    struct partition *partition;
    struct group_proposal proposal;
    uint8_t *batch;
    size_t size;
};

static void append_unchecked(struct shard *shard, struct shard_op *op)
{
    struct unchecked_append *a = container_of(op, struct unchecked_append, op);
    struct buf *buf = buf_new(shard->set->pool, a->size);
    struct record_batch_header header;

    memcpy(buf->data, a->batch, a->size);
    record_batch_set_leader_epoch(buf->data, (int32_t)a->partition->replica.term);
    assert_int_equal(record_batch_peek(buf->data, a->size, &header), 0);
    a->proposal.entry = entry_new(ENTRY_BATCH, buf, buf->data, (uint32_t)a->size);
    a->proposal.entry->base_offset = 0;
    a->proposal.done = unchecked_append_done;
    buf_release(buf);
    assert_int_equal(group_propose(a->partition->replica.group, &a->proposal), 0);
    assert_int_equal(partition_fsm_inflight(a->partition->fsm, &header, 0), 0);
    shard_op_complete(op);
}

static void ignore_op(struct shard_op *op)
{
}

/* The first batch of "t". Neither a producer nor a move can write one like it. */
static void append_batch_that_lacks_a_record(void)
{
    static const uint8_t value[500];
    struct record_batch_stamp stamp = RECORD_BATCH_PLAIN;
    struct codec_scratch scratch;
    struct record_builder b;
    uint8_t memory[1024];
    uint8_t *batch;
    size_t size;

    codec_scratch_init(&scratch, 0);
    record_builder_init(&b, memory, sizeof memory);
    assert_int_equal(record_builder_append(&b, NULL, -1, value, sizeof value, NULL, 0, sim_world_wall_ms(d.world)), 0);
    b.count++;
    stamp.codec = CODEC_GZIP;
    assert_int_equal(record_builder_finish(&b, &stamp, &scratch, &batch, &size), 0);
    assert_int_equal(send_piece(batch, size, size), ERR_MALFORMED);

    struct partition *p = leader_partition(&topic);
    struct unchecked_append append = {
        .op = {.run = append_unchecked, .done = ignore_op}, .partition = p, .batch = batch, .size = size};
    shards_submit(p->replica.shard->set, p->replica.id, &append.op);
    door_run(&d, 1000);
    assert_int_equal(partition_fsm_high_watermark(p->fsm), 2);
    codec_scratch_close(&scratch);
}

static void expect_queue(int64_t lag, uint64_t lost, const char *problem)
{
    Cairn__Native__DescribeQueuesRequest m = CAIRN__NATIVE__DESCRIBE_QUEUES_REQUEST__INIT;
    Cairn__Native__DescribeQueuesResponse *r;

    m.group = TEXT("g");
    r = ask_node(1, CALL_DESCRIBE_QUEUES, &m, &cairn__native__describe_queues_response__descriptor);
    assert_int_equal(r->queues[0]->lag, lag);
    assert_int_equal(r->queues[0]->lost, lost);
    assert_true(problem == NULL ? r->queues[0]->problem[0] == '\0' : strstr(r->queues[0]->problem, problem) != NULL);
    cairn__native__describe_queues_response__free_unpacked(r, NULL);
}

static void a_record_that_cannot_be_parsed_is_not_skipped(void **state)
{
    assert_int_equal(count_delivered("g", 0), 0);
    append_batch_that_lacks_a_record();
    write_records(&topic, 0, 3);
    assert_int_equal(count_delivered("g", 0), 0);
    expect_queue(5, 0, "offset 0 cannot be read");
    delete_records("t", &topic, 2);
    assert_int_equal(count_delivered("g", 0), 3);
    expect_queue(0, 2, NULL);
}

static void half_a_batch_is_freed_when_its_source_falls_silent(void **state)
{
    uint8_t half[100] = {0};

    assert_int_equal(send_piece(half, sizeof half, 2 * sizeof half), 0);
    door_run(&d, 5000);
    assert_false(list_empty(&office_of(leader_partition(&topic))->deliveries));
    door_run(&d, 6000);
    assert_true(list_empty(&office_of(leader_partition(&topic))->deliveries));
}

static void answer_too_much(struct service_door *door, const struct service_context *ctx, uint16_t call,
                            const uint8_t *bytes, size_t size, size_t payload_size, service_answer_cb answer,
                            void *data)
{
    size_t too_much = (size_t)200 << 20;
    uint8_t *untouched = malloc(too_much);

    assert_non_null(untouched);
    answer(data, 0, untouched, too_much);
    free(untouched);
}

static void passed(struct service_pass *p)
{
    *(bool *)p->data = true;
}

static void a_redrive_whose_answer_is_dropped_has_an_unknown_outcome(void **state)
{
    static struct service_door door = {answer_too_much};
    const struct service_context ctx = {.who = &service_identity_node, .listener = "", .client = "", .address = ""};
    Cairn__Native__DeadLettersRequest m = CAIRN__NATIVE__DEAD_LETTERS_REQUEST__INIT;
    bool done = false;
    struct service_pass pass = {.node = 2,
                                .call = CALL_DEAD_LETTERS,
                                .kind = &cairn__native__dead_letters_response__descriptor,
                                .done = passed,
                                .data = &done};

    assert_int_equal(service_console_start(node_service(d.nodes[0].node), &door), 0);
    assert_int_equal(service_console_start(node_service(d.nodes[1].node), &door), 0);
    m.action = LETTERS_REDRIVE;
    service_pass(node_service(d.nodes[0].node), &ctx, &pass, &m);
    run_until_set(&done);
    assert_int_equal(pass.error, ERR_UNKNOWN_OUTCOME);
    assert_null(strstr(pass.text, "has not answered"));
}

static size_t count_letters(void)
{
    Cairn__Native__DeadLettersRequest m = CAIRN__NATIVE__DEAD_LETTERS_REQUEST__INIT;

    m.group = TEXT("g");
    Cairn__Native__DeadLettersResponse *r =
        ask_node(1, CALL_DEAD_LETTERS, &m, &cairn__native__dead_letters_response__descriptor);
    size_t n = r->n_letters;

    cairn__native__dead_letters_response__free_unpacked(r, NULL);
    return n;
}

struct growing_log {
    struct group *group;
    uint64_t last;
};

static bool has_grown(void *data)
{
    const struct growing_log *log = data;

    return core_last(group_core(log->group)) > log->last;
}

static void write_five_records_that_will_die(struct uuid *dead)
{
    assert_int_equal(door_create_topic(&d, "dlq.g", 1, 3, dead), 0);
    set_topic_config("dlq.g", "errors.deadletterqueue.group.enable", "true");
    set_config("group.g.errors.deadletterqueue.topic.name", "dlq.g");
    set_config("group.g.share.delivery.count.limit", "2");
    set_config("group.g.share.record.lock.duration.ms", "500");
    assert_int_equal(count_delivered("g", 0), 0);
    write_records(&topic, 0, 5);
}

static bool has_records(void *id)
{
    return partition_fsm_high_watermark(leader_partition(id)->fsm) > 0;
}

/* If the group got another dead-letter topic now, nothing would open the queue later. */
static void the_first_dead_letter_arrives_in_the_queue_that_counts_it(void **state)
{
    struct member member;
    struct uuid dead;

    write_five_records_that_will_die(&dead);
    for (int i = 0; !has_records(&dead); i++) {
        assert_true(i < 20);
        member_open(&member, "g", 0);
        (void)member_poll(&member);
        if (door_until(&d, has_records, &dead, 2000)) {
            assert_non_null(queues_find(partition_fsm_queues(leader_partition(&dead)->fsm), "g", QUEUE_DEAD));
        }
        member_close(&member);
    }
}

static void make_five_dead_letters(struct uuid *dead)
{
    struct member member;

    write_five_records_that_will_die(dead);
    for (int i = 0; i < 20 && count_letters() < 5; i++) {
        member_open(&member, "g", 0);
        (void)member_poll(&member);
        door_run(&d, 2000);
        member_close(&member);
    }
    assert_int_equal(count_letters(), 5);
}

static void dead_letters_and_retries_get_the_compression_of_their_topics(void **state)
{
    Cairn__Native__DeadLettersRequest redrive = CAIRN__NATIVE__DEAD_LETTERS_REQUEST__INIT;
    struct uuid dead;
    struct uuid retry;

    set_config("compression.type", "zstd");
    assert_int_equal(door_create_topic(&d, "g.retry", 1, 3, &retry), 0);
    set_topic_config("g.retry", "errors.deadletterqueue.group.enable", "true");
    set_topic_config("g.retry", "compression.type", "gzip");
    make_five_dead_letters(&dead);
    assert_int_equal(codec_at(&dead, 0), CODEC_ZSTD);

    redrive.group = TEXT("g");
    redrive.action = LETTERS_REDRIVE;
    assert_int_equal(access_call(admin, CALL_DEAD_LETTERS, &redrive.base), 0);
    door_run(&d, 3000);
    assert_int_equal(partition_fsm_high_watermark(leader_partition(&retry)->fsm), 5);
    assert_int_equal(codec_at(&retry, 0), CODEC_GZIP);
}

static void a_limited_discard_is_not_repeated_after_a_lost_response(void **state)
{
    Cairn__Native__DeadLettersRequest m = CAIRN__NATIVE__DEAD_LETTERS_REQUEST__INIT;
    struct uuid dead;

    make_five_dead_letters(&dead);
    unsigned leader = door_leader(&d, &dead, 0);
    unsigned other = (leader % 3) + 1;
    struct door_conn *c = door_connect_admin(&d, other);
    struct growing_log log = {.group = leader_partition(&dead)->replica.group};

    log.last = core_last(group_core(log.group));
    m.group = TEXT("g");
    m.action = LETTERS_DISCARD;
    m.max_letters = 2;
    uint32_t correlation = door_send(c, CALL_DEAD_LETTERS, &m.base, NULL, 0);
    assert_true(door_until(&d, has_grown, &log, 10000));
    sim_net_reset(d.world, d.nodes[leader - 1].machine, d.nodes[other - 1].machine);
    struct door_answer *answer = door_wait(c, correlation, 10000);
    door_run(&d, 3000);
    assert_int_equal(count_letters(), 3);
    assert_int_equal(answer->header.status, ERR_UNKNOWN_OUTCOME);
    door_answer_free(answer);
}

/* ---- configs ----------------------------------------------------------------------------------------------------- */

static void only_partitions_whose_rules_change_are_woken(void **state)
{
    const struct queue_office *office;
    struct uuid other;
    uint64_t woken_ms;

    assert_int_equal(count_delivered("g", 0), 0);
    door_run(&d, 3000);
    office = office_of(leader_partition(&topic));
    woken_ms = office->now_ms;
    assert_int_equal(door_create_topic(&d, "other.failed", 1, 3, &other), 0);
    set_topic_config("other.failed", "errors.deadletterqueue.group.enable", "true");
    set_config("group.other.retries.enable", "true");
    door_run(&d, 3000);
    assert_int_equal(office->now_ms, woken_ms);
    assert_non_null(queues_find(partition_fsm_queues(leader_partition(&other)->fsm), "other", QUEUE_FAILED));
    set_config("group.g.share.order", "key");
    door_run(&d, 3000);
    assert_true(office->now_ms > woken_ms);
}

static const char *isolation_of(const char *group)
{
    static char room[CLUSTER_CONFIG_KEY_SIZE];
    return queue_config(service_metadata(node_service(d.nodes[0].node)), CLUSTER_CONFIG_QUEUE_ISOLATION, group, room);
}

static void switching_retries_on_makes_a_group_read_committed(void **state)
{
    set_config("group.new.share.order", "key");
    assert_string_equal(isolation_of("new"), "read_uncommitted");
    set_config("group.new.retries.enable", "true");
    assert_string_equal(isolation_of("new"), "read_committed");

    set_config("group.own.share.isolation.level", "read_uncommitted");
    set_config("group.own.retries.enable", "true");
    assert_string_equal(isolation_of("own"), "read_uncommitted");

    set_config("group.old.retries.enable", "true");
    set_config("group.old.share.isolation.level", ""); /* as an earlier release has left it */
    set_config("group.old.retries.enable", "true");
    assert_string_equal(isolation_of("old"), "read_uncommitted");
}

static void configs_that_could_have_no_effect_are_refused(void **state)
{
    char key[CLUSTER_CONFIG_KEY_SIZE];

    snprintf(key, sizeof key, "group.%0*d.share.order", QUEUE_NAME_SIZE, 0);
    assert_int_equal(try_config(key, "key"), ERR_INVALID_CONFIG);
    assert_int_equal(try_config("group.g.share.auto.offset.reset", "by_duration:PT1.2.3S"), ERR_INVALID_CONFIG);
    assert_int_equal(try_config("group.g.share.auto.offset.reset", "by_duration:P1DT1.5S"), 0);
    assert_int_equal(try_config("group.a/b.retries.enable", "true"), ERR_INVALID_CONFIG);
    set_config("group.a/b.errors.deadletterqueue.topic.name", "dlq.ab");
    assert_int_equal(try_config("group.a/b.retries.enable", "true"), 0);
}

/* ---- producers of a topic with once.by --------------------------------------------------------------------------- */

static void a_producer_that_once_by_refuses_is_named_with_its_setting(void **state)
{
    add_partitions(2);
    set_topic_config("t", "once.by", "key");
    assert_false(has_finding("once_records_refused", "", ""));
    assert_int_equal(try_records(&topic, 0, 20), ERR_INVALID_RECORD);
    assert_true(has_finding("once_records_refused", "Topic \"t\" refuses batches of client", "partitioner=murmur2"));
    assert_false(has_finding("once_records_refused", "lack", ""));
    set_topic_config("t", "once.partitioner", "crc32");
    assert_int_equal(try_records(&topic, 0, 20), ERR_INVALID_RECORD);
    assert_true(has_finding("once_records_refused", "crc32", "partitioner=consistent_random"));
    assert_int_equal(door_produce(door_connect(&d, door_leader(&d, &topic, 0)), &topic, 0, 10), ERR_INVALID_RECORD);
    assert_true(has_finding("once_records_refused", "lack", "give each record a key"));
    door_run(&d, 301000);
    assert_false(has_finding("once_records_refused", "", ""));
}

static void an_idle_replica_writes_its_once_files_after_the_pause_that_follows_a_failure(void **state)
{
    set_topic_config("t", "once.by", "key");
    write_records(&topic, 0, 1);
    struct partition *p = leader_partition(&topic);
    env_timer_start(p->replica.shard->env, &once_of(p)->write_pause, 20000);
    write_records(&topic, 0, ONCE_UNIT_MAX);
    assert_null(sealed_files(p->replica.group));
    door_run(&d, 20100);
    assert_non_null(sealed_files(p->replica.group));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_group_without_configs_gets_the_waiting_records),
        TEST(only_a_limit_that_somebody_has_set_drops_a_record),
        TEST(an_added_partition_is_read_from_its_beginning),
        TEST(an_added_partition_is_read_after_a_reset_and_a_restart),
        TEST(an_ordinary_group_reads_all_of_its_retry_topic),
        TEST(a_fetch_skips_to_the_log_start_of_a_retry_topic),
        TEST(a_record_that_cannot_be_parsed_is_not_skipped),
        TEST(half_a_batch_is_freed_when_its_source_falls_silent),
        TEST(a_redrive_whose_answer_is_dropped_has_an_unknown_outcome),
        TEST(dead_letters_and_retries_get_the_compression_of_their_topics),
        TEST(a_limited_discard_is_not_repeated_after_a_lost_response),
        TEST(the_first_dead_letter_arrives_in_the_queue_that_counts_it),
        TEST(only_partitions_whose_rules_change_are_woken),
        TEST(switching_retries_on_makes_a_group_read_committed),
        TEST(configs_that_could_have_no_effect_are_refused),
        TEST(a_producer_that_once_by_refuses_is_named_with_its_setting),
        TEST(an_idle_replica_writes_its_once_files_after_the_pause_that_follows_a_failure),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
