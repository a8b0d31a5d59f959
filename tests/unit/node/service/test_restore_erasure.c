/* What was erased stays erased after a restore. The cluster restores the topic "t" from its own backup, as "copy". Each
 * batch has one record of each key from "0" to "19". */
#include <inttypes.h>
#include <stdlib.h>

#include "node/fsm/cluster_features.h"
#include "node/fsm/metadata/metadata_erasure.h"
#include "node/fsm/metadata/metadata_restore_job.h"
#include "node/fsm/partition/erasure.h"
#include "node/fsm/partition/partition_tier.h"
#include "node/shard/partition/partition_internal.h"
#include "proto/native/erased_keys.h"
#include "proto/record/record_builder.h"
#include "proto/record/record_iter.h"
#include "tests/unit/node/fixture/access_calls.h"
#include "tests/unit/node/fixture/backup_calls.h"

#define BATCHES 10
#define UNREADABLE (-1)
#define FINDING "erasure_not_restored"
#define RESTORE(name) CAIRN__NATIVE__RESTORE_ACTION__RESTORE_##name

#define RUN_UNTIL(condition)                                                                                           \
    for (unsigned waited_ms = 0; !(condition); waited_ms += 20) {                                                      \
        assert_true(waited_ms < LIMIT_MS);                                                                             \
        door_run(&d, 20);                                                                                              \
    }

static char warning[RESTORE_TEXT_SIZE]; /* the last one of the last restore's plan */

static const struct restore_job *job(void)
{
    return metadata_fsm_restore_job(metadata());
}

static const struct metadata_erasure *erasure(void)
{
    return metadata_fsm_erasure(metadata());
}

static struct uuid id_of(const char *name)
{
    return metadata_fsm_topic_named(metadata(), name)->id;
}

static const struct partition_fsm *state_of(const char *name)
{
    struct uuid id = id_of(name);

    return leader_partition(&id)->fsm;
}

/* ---- reading ---- */

static int count_in_batches(const uint8_t *bytes, size_t size, const char *key)
{
    struct codec_scratch scratch;
    struct record_iter it;
    struct record record;
    int n = 0;

    codec_scratch_init(&scratch, 0);
    for (size_t at = 0; at < size; at += it.batch.size) {
        struct record_batch_header batch;
        assert_int_equal(record_batch_peek(bytes + at, size - at, &batch), 0);
        assert_int_equal(record_iter_init(&it, bytes + at, batch.size, &scratch), 0);
        while (record_iter_next(&it, &record)) {
            n += (size_t)record.key_length == strlen(key) && memcmp(record.key, key, strlen(key)) == 0;
        }
    }
    codec_scratch_close(&scratch);
    return n;
}

static int64_t end_of_batches(const uint8_t *bytes, size_t size)
{
    struct record_batch_header batch = {0};

    for (size_t at = 0; at < size; at += batch.size) {
        assert_int_equal(record_batch_peek(bytes + at, size - at, &batch), 0);
    }
    return record_batch_offset_next(&batch);
}

/* The records of @key that node @id returns from a partition of "copy". UNREADABLE: it returns nothing. */
static int count_on(unsigned id, uint32_t partition, const char *key)
{
    struct door_fetch fetch = {.partition = partition, .part_max_bytes = 1U << 20, .max_bytes = 1U << 20};
    struct door_conn *c = door_connect(&d, id);
    struct uuid copy = id_of("copy");
    char rack[16];
    size_t size;
    int n = 0;

    (void)snprintf(rack, sizeof rack, "n%u", id);
    fetch.rack = rack; /* with racks, followers serve it too */
    do {
        struct door_answer *a = door_wait(c, door_send_fetch(c, &copy, &fetch), LIMIT_MS);
        assert_non_null(a);
        size = a->header.payload_length;
        n += count_in_batches(a->payload, size, key);
        fetch.offset = size > 0 ? end_of_batches(a->payload, size) : fetch.offset;
        door_answer_free(a);
    } while (size > 0);
    door_disconnect(c);
    return fetch.offset > 0 ? n : UNREADABLE;
}

static int count_in(uint32_t partition, const char *key)
{
    struct uuid copy = id_of("copy");

    return count_on(door_leader(&d, &copy, partition), partition, key);
}

static int count(const char *key)
{
    return count_in(0, key);
}

/* ---- erasing ---- */

static int ask_erase(Cairn__Native__EraseAction action, const char *name, const char *key, uint64_t request)
{
    Cairn__Native__EraseRequest m = CAIRN__NATIVE__ERASE_REQUEST__INIT;
    ProtobufCBinaryData bytes = {strlen(key), (uint8_t *)TEXT(key)};

    m.action = action;
    m.topics = &(char *){TEXT(name)};
    m.n_topics = 1;
    m.keys = &bytes;
    m.n_keys = bytes.len > 0;
    m.request = request;
    return access_call(admin, CALL_ERASE, &m.base);
}

/* As "cairn erase key" does when it has erased @key from "copy", and found no other key with that checksum. */
static void confirm_key(const char *key)
{
    Cairn__Native__EraseRequest m = CAIRN__NATIVE__ERASE_REQUEST__INIT;
    Cairn__Native__KeyChecksums checksums = CAIRN__NATIVE__KEY_CHECKSUMS__INIT;

    checksums.values = &(uint32_t){erased_keys_checksum(key, strlen(key))};
    checksums.n_values = 1;
    m.action = CAIRN__NATIVE__ERASE_ACTION__ERASE_CONFIRM;
    m.topics = &(char *){TEXT("copy")};
    m.n_topics = 1;
    m.checksums = &checksums;
    assert_int_equal(access_call(admin, CALL_ERASE, &m.base), 0);
    door_run(&d, 100);
}

/* Returns the number of the request. */
static uint64_t erase(const char *key)
{
    erase_key(key);
    door_run(&d, 100);
    return erasure()->results[erasure()->n_results - 1]->request;
}

static const ErasureResult *result_in_copy(uint64_t request)
{
    for (uint32_t i = 0; i < erasure()->n_results; i++) {
        if (erasure()->results[i]->request == request && strcmp(erasure()->results[i]->topic, "copy") == 0) {
            return erasure()->results[i];
        }
    }
    return NULL;
}

static bool has_no_hashes(const char *name)
{
    const struct partition_erasure *e = partition_fsm_erasure(state_of(name));

    return e->n_requests == 0 && e->id == 0 && erasure()->disks.id == erasure()->newest.id;
}

/* ---- backing up and restoring ---- */

static uint64_t take_point(void)
{
    take_complete_point();
    return newest->self.name.point;
}

/* Replicas keep their entries for a few intervals of the backup, and a round waits for that. */
static void let_rounds_end(void)
{
    set_config("backup.interval.ms", "1000");
}

static void await_rounds(const char *name)
{
    let_rounds_end();
    RUN_UNTIL(has_no_hashes(name))
}

static void ask_restore(Cairn__Native__RestoreAction action, uint64_t point)
{
    Cairn__Native__RestoreRequest m = CAIRN__NATIVE__RESTORE_REQUEST__INIT;
    Cairn__Native__RestoreResponse *response = NULL;

    m.action = action;
    m.request_id = sim_world_now(d.world);
    m.url = TEXT(URL);
    m.point = point;
    m.topics = &(char *){TEXT("t")};
    m.n_topics = 1;
    m.new_name = TEXT("copy");
    do {
        message_free(response);
        response = ask_node(1, CALL_RESTORE, &m, &cairn__native__restore_response__descriptor);
    } while (response->pending);
    assert_string_equal(response->refusal, "");
    (void)snprintf(warning, sizeof warning, "%s",
                   response->n_warnings > 0 ? response->warnings[response->n_warnings - 1] : "");
    message_free(response);
}

static void start_restore(uint64_t point)
{
    ask_restore(RESTORE(START), point);
}

static void restore(uint64_t point)
{
    start_restore(point);
    RUN_UNTIL(job()->phase >= RESTORE_READY)
    assert_int_equal(job()->phase, RESTORE_READY);
}

/* Meanwhile, a reader asks each node in turn. */
static void restore_under_reads(uint64_t point, const char *key, int expected)
{
    start_restore(point);
    for (unsigned i = 0; job()->phase < RESTORE_READY; i++) {
        assert_true(i < LIMIT_MS);
        if (job()->phase == RESTORE_COPYING) {
            int n = count_on(1 + (i % d.n), 0, key);
            assert_true(n == UNREADABLE || n == expected);
        }
        door_run(&d, 1);
    }
    assert_int_equal(count(key), expected);
}

static void end_restore(Cairn__Native__RestoreAction action)
{
    Cairn__Native__RestoreRequest m = CAIRN__NATIVE__RESTORE_REQUEST__INIT;

    m.action = action;
    assert_int_equal(access_call(admin, CALL_RESTORE, &m.base), 0);
}

/* Returns a point that has all records. */
static uint64_t begin(void)
{
    set_config("backup.interval.ms", "3600000");
    fill(&topic, BATCHES);
    switch_on();
    return take_point();
}

static void add_large_records(void)
{
    struct door_conn *c = door_connect(&d, door_leader(&d, &topic, 0));

    for (int i = 0; i < 60; i++) {
        assert_int_equal(door_produce(c, &topic, 0, 100000), 0);
    }
    door_disconnect(c);
}

/* ---- the requests of the point ---- */

static void a_waiting_request_is_applied_before_anybody_reads(void **state)
{
    (void)begin();
    set_config("erase.deadline.ms", "2592000000");
    uint64_t request = erase("7");
    fill(&topic, 1);

    restore_under_reads(take_point(), "7", 1);
    assert_int_equal(count("8"), BATCHES + 1);
    assert_true(result_in_copy(request)->uncounted);
    assert_false(has_finding(FINDING, "", ""));
    end_restore(RESTORE(CANCEL));
    assert_null(result_in_copy(request));
}

static void each_point_from_the_request_to_the_last_round_is_free_of_the_key(void **state)
{
    uint64_t points[40];
    size_t n = 0;

    (void)begin();
    let_rounds_end();
    (void)erase("7");
    fill(&topic, 1);
    for (unsigned after = 0; after < 2; after += has_no_hashes("t")) {
        assert_true(n < sizeof points / sizeof *points);
        points[n++] = take_point();
        door_run(&d, 1000);
    }
    for (size_t i = 0; i < n; i++) {
        restore_under_reads(points[i], "7", 1);
        assert_int_equal(count("8"), BATCHES + 1);
        end_restore(RESTORE(CANCEL));
    }
}

/* The source has forgotten the request, but the point still begins with the full copy from before it. */
static void a_finished_request_is_applied_while_the_new_full_copy_is_missing(void **state)
{
    fill(&topic, 20 * BATCHES);
    (void)begin();
    set_config("backup.full.max.bytes.per.second", "1024");
    (void)erase("7");
    let_rounds_end();
    RUN_UNTIL(partition_fsm_erasure(state_of("t"))->n_requests == 0)

    restore_under_reads(take_point(), "7", 0);
    assert_false(has_finding(FINDING, "", ""));
}

static void the_hashes_leave_the_restored_topic_after_the_finish(void **state)
{
    (void)begin();
    set_config("erase.deadline.ms", "2592000000");
    uint64_t request = erase("7");
    restore(take_point());
    assert_int_equal(partition_fsm_erasure(state_of("copy"))->n_requests, 1);
    assert_int_equal(job()->n_keys, 0);

    end_restore(RESTORE(FINISH));
    door_run(&d, 1000);
    struct uuid copy = id_of("copy");
    write_records(&copy, 0, 20);
    let_rounds_end();
    RUN_UNTIL(result_in_copy(request)->disks_ms != 0)
    assert_int_equal(partition_fsm_erasure(state_of("copy"))->n_requests, 0);
    assert_int_equal(count("7"), 1);
}

static int setup_racks(void **state)
{
    door_defaults(&d);
    d.racks = true;
    door_open(&d, 3);
    assert_int_equal(door_create_topic(&d, "t", 1, 3, &topic), 0);
    admin = door_connect_admin(&d, 1);
    return 0;
}

/* Asks node @id until it serves. Returns the records of @key in its first response. */
static int first_count_on(unsigned id, const char *key)
{
    int n = UNREADABLE;

    for (unsigned ms = 0; n == UNREADABLE; ms++) {
        assert_true(ms < LIMIT_MS);
        door_run(&d, 1);
        n = count_on(id, 0, key);
    }
    return n;
}

/* Sends a fetch without waiting for it, and checks the responses that have arrived. */
static void poll_node(struct door_conn *c, unsigned id, const char *erased_key)
{
    struct door_fetch fetch = {.part_max_bytes = 1000, .max_bytes = 1000};
    struct uuid copy = id_of("copy");
    char rack[16];

    (void)snprintf(rack, sizeof rack, "n%u", id);
    fetch.rack = rack;
    (void)door_send_fetch(c, &copy, &fetch);
    while (!list_empty(&c->answers)) {
        struct door_answer *a = list_entry(list_pop_front(&c->answers), struct door_answer, link);
        assert_int_equal(count_in_batches(a->payload, a->header.payload_length, erased_key), 0);
        door_answer_free(a);
    }
}

/* A replica starts from a snapshot of the source's entries. It applies the requests only when it has a leader. */
static void followers_serve_no_erased_record(void **state)
{
    struct door_conn *readers[] = {door_connect(&d, 1), door_connect(&d, 2), door_connect(&d, 3)};

    (void)begin();
    add_large_records();
    uint64_t before = take_point();
    (void)erase("7");
    start_restore(before);
    RUN_UNTIL(job()->phase == RESTORE_COPYING)
    for (unsigned i = 0; job()->phase < RESTORE_READY; i++) {
        assert_true(i < LIMIT_MS);
        poll_node(readers[i % 3], 1 + (i % 3), "7");
        sim_world_run_for(d.world, SIM_MS / 10);
    }
    for (unsigned id = 1; id <= d.n; id++) {
        assert_int_equal(first_count_on(id, "7"), 0);
        assert_int_equal(first_count_on(id, "8"), BATCHES);
    }
}

static void a_node_that_misses_the_restore_serves_no_erased_record(void **state)
{
    (void)begin();
    add_large_records(); /* so that it gets the log in several steps */
    uint64_t before = take_point();
    (void)erase("7");
    start_restore(before);
    RUN_UNTIL(job()->phase == RESTORE_COPYING)
    door_kill(&d, 3);
    RUN_UNTIL(job()->phase == RESTORE_READY)
    assert_int_equal(count("7"), 0);

    door_start(&d, 3);
    door_run(&d, 10);
    assert_int_equal(first_count_on(3, "7"), 0);
}

/* The metadata's leader is killed while it looks for the later request, at another moment each time. */
static void a_new_leader_finds_the_later_requests_again(void **state)
{
    uint64_t before = begin();
    uint64_t request = erase("7");

    await_rounds("t");
    for (unsigned delay_ms = 0; delay_ms < 200; delay_ms += 25) {
        start_restore(before);
        door_run(&d, delay_ms);
        unsigned leader = cluster_leader_of(node_cluster(d.nodes[0].node), METADATA_GROUP, &(uint64_t){0});
        door_kill(&d, leader);
        door_start(&d, leader);
        admin = door_connect_admin(&d, 1);
        RUN_UNTIL(job() != NULL && job()->phase == RESTORE_READY)
        assert_int_equal(first_count_on(1, "7"), 0);
        assert_non_null(result_in_copy(request));
        end_restore(RESTORE(CANCEL));
        RUN_UNTIL(job() == NULL)
    }
}

/* ---- later requests ---- */

static void a_later_request_is_taken_from_the_partitions(void **state)
{
    Cairn__Native__CreatePartitionsRequest grow = CAIRN__NATIVE__CREATE_PARTITIONS_REQUEST__INIT;

    grow.name = TEXT("t");
    grow.partitions = 2;
    assert_int_equal(access_call(admin, CALL_CREATE_PARTITIONS, &grow.base), 0);
    write_records(&topic, 1, 20);
    uint64_t before = begin();
    set_config("erase.deadline.ms", "2592000000");
    uint64_t request = erase("7");

    restore_under_reads(before, "7", 0);
    assert_int_equal(count_in(1, "7"), 0);
    assert_int_equal(count_in(1, "8"), 1);
    assert_non_null(result_in_copy(request));
    assert_false(has_finding(FINDING, "", ""));
}

/* The second point's full copy has an extract, which is free of the first key only. */
static void later_requests_are_found_behind_newer_full_copies(void **state)
{
    static const char *const keys[] = {"7", "8", "9"};
    uint64_t points[3] = {0};

    (void)begin();
    for (size_t i = 0; i < 3; i++) {
        points[i] = take_point();
        (void)erase(keys[i]);
        await_rounds("t");
        for (int k = 0; k < 3; k++) {
            door_run(&d, 1000);
            (void)take_point();
        }
    }
    for (size_t i = 0; i < 3; i++) {
        restore_under_reads(points[i], "9", 0);
        assert_int_equal(count("7") + count("8"), 0);
        assert_int_equal(count("10"), BATCHES);
        assert_false(has_finding(FINDING, "", ""));
        end_restore(RESTORE(CANCEL));
    }
}

static void a_compacted_topic_keeps_the_tombstone_of_a_waiting_request(void **state)
{
    uint8_t memory[200];
    struct record_builder b;
    uint8_t *batch;
    size_t size;

    set_topic_config("t", "cleanup.policy", "compact");
    (void)begin();
    record_builder_init(&b, memory, sizeof memory);
    assert_int_equal(record_builder_append(&b, "7", 1, NULL, -1, NULL, 0, sim_world_wall_ms(d.world)), 0);
    assert_int_equal(record_builder_finish(&b, &RECORD_BATCH_PLAIN, NULL, &batch, &size), 0);
    struct door_conn *c = door_connect(&d, door_leader(&d, &topic, 0));
    assert_int_equal(door_wait_produce(c, door_send_produce(c, &topic, 0, batch, size, 10000), LIMIT_MS, NULL), 0);
    (void)erase("7");

    restore_under_reads(take_point(), "7", 1);
}

static void a_topic_that_was_tiered_afterwards_stays_free_of_the_key(void **state)
{
    uint64_t before = begin();
    (void)erase("7");
    await_rounds("t");
    set_topic_config("t", "segment.bytes", "16384");
    set_topic_config("t", "remote.storage.enable", "true");
    fill(&topic, BATCHES);
    RUN_UNTIL(partition_fsm_tier(state_of("t"))->n > 0)

    restore(take_point());
    assert_int_equal(count("7"), BATCHES);
    end_restore(RESTORE(CANCEL));
    restore(before);
    assert_int_equal(count("7"), 0);
}

/* ---- what cannot be applied ---- */

/* The backup is off meanwhile, so nothing has the hashes any more. */
static uint64_t erase_without_trace(const char *key)
{
    uint64_t request = erase(key);

    RUN_UNTIL(has_no_hashes("t"))
    return request;
}

static bool names_request(uint64_t request)
{
    char text[64];

    (void)snprintf(text, sizeof text, "request %" PRIu64, request);
    return has_finding(FINDING, text, "cairn erase confirm copy");
}

static void a_lost_request_is_named_until_it_is_repeated_or_confirmed(void **state)
{
    uint64_t before = begin();
    set_config("bucket.url", "");
    uint64_t repeated = erase_without_trace("7");
    uint64_t confirmed = erase_without_trace("8");

    restore(before);
    assert_true(names_request(repeated) && names_request(confirmed));
    assert_null(result_in_copy(repeated));
    end_restore(RESTORE(FINISH));
    door_run(&d, 1000);

    confirm_key("9");
    assert_true(names_request(repeated));
    confirm_key("7");
    assert_false(names_request(repeated));

    assert_int_equal(ask_erase(CAIRN__NATIVE__ERASE_ACTION__ERASE_CONFIRM, "other", "", 0), ERR_UNKNOWN_TOPIC);
    assert_int_equal(ask_erase(CAIRN__NATIVE__ERASE_ACTION__ERASE_CONFIRM, "copy", "", repeated), ERR_NOT_FOUND);
    assert_true(names_request(confirmed));
    assert_int_equal(ask_erase(CAIRN__NATIVE__ERASE_ACTION__ERASE_CONFIRM, "copy", "", confirmed), 0);
    door_run(&d, 100);
    assert_false(has_finding(FINDING, "", ""));
}

static bool warns_of(uint64_t request)
{
    char text[64];

    (void)snprintf(text, sizeof text, "apply request %" PRIu64, request);
    return strstr(warning, text) != NULL;
}

static void a_request_during_the_restore_is_applied_or_named(void **state)
{
    uint64_t before = begin();
    char key[8];

    set_config("erase.deadline.ms", "2592000000");
    for (unsigned i = 0; i < 8; i++) {
        (void)snprintf(key, sizeof key, "%u", i);
        start_restore(before);
        door_run(&d, i * i * 5);
        uint64_t request = erase(key);
        RUN_UNTIL(job()->phase == RESTORE_READY)
        assert_int_equal(count(key), names_request(request) ? BATCHES : 0);
        end_restore(RESTORE(CANCEL));
    }
}

static void a_request_before_the_finish_is_named_until_it_is_repeated(void **state)
{
    restore(begin());
    uint64_t request = erase("7");
    ask_restore(RESTORE(STATUS), 0); /* the finish prints these warnings */
    assert_true(warns_of(request));
    end_restore(RESTORE(FINISH));
    door_run(&d, 1000);
    assert_true(names_request(request));

    char twin[16];
    unsigned number = 20;
    do {
        (void)snprintf(twin, sizeof twin, "%u", number++);
    } while (erased_keys_checksum(twin, strlen(twin)) != erased_keys_checksum("7", 1));
    assert_int_equal(ask_erase(CAIRN__NATIVE__ERASE_ACTION__ERASE_KEYS, "copy", twin, 0), 0);
    door_run(&d, 100);
    assert_true(names_request(request));

    confirm_key("7");
    (void)erase("8");
    assert_false(has_finding(FINDING, "", ""));
}

static void a_dry_run_warns_of_a_request_that_may_be_lost(void **state)
{
    uint64_t before = begin();

    (void)erase("7");
    ask_restore(RESTORE(PLAN), before);
    assert_null(strstr(warning, "erased"));
    await_rounds("t");
    set_topic_config("t", "backup.enable", "false");
    ask_restore(RESTORE(PLAN), before);
    assert_true(warns_of(erasure()->results[0]->request));
}

static void a_request_for_a_purged_copy_is_named(void **state)
{
    Cairn__Native__DeleteTopicRequest purge = CAIRN__NATIVE__DELETE_TOPIC_REQUEST__INIT;
    uint64_t before = begin();

    restore(before);
    end_restore(RESTORE(FINISH));
    door_run(&d, 1000);
    assert_int_equal(ask_erase(CAIRN__NATIVE__ERASE_ACTION__ERASE_KEYS, "copy", "7", 0), 0);
    door_run(&d, 100);
    uint64_t request = erasure()->results[0]->request;
    purge.name = TEXT("copy");
    purge.purge = true;
    assert_int_equal(access_call(admin, CALL_DELETE_TOPIC, &purge.base), 0);
    door_run(&d, 1000);

    ask_restore(RESTORE(PLAN), before);
    assert_true(warns_of(request));
    door_run(&d, 100);
    restore(before);
    assert_true(names_request(request));
}

static void fail_points_after(uint64_t point, int error)
{
    for (size_t i = 0; i < sim_bucket_size(d.world); i++) {
        struct sim_bucket_object *object = sim_bucket_at(d.world, i);
        struct object_name name;
        struct uuid cluster;
        if (object_name_parse(object->key + strlen(KEY_PREFIX), &cluster, &name) && name.kind == OBJECT_POINT &&
            name.point > point) {
            object->get_error = error;
        }
    }
}

/* Only the points after the returned one have the hashes of the key "7". */
static uint64_t erase_after_point(uint64_t *request)
{
    uint64_t before = begin();

    *request = erase("7");
    await_rounds("t");
    set_config("bucket.url", "");
    door_run(&d, 3000);
    return before;
}

static void a_request_in_points_that_cannot_be_read_is_named(void **state)
{
    static const int errors[] = {ERR_IO, ERR_FORBIDDEN};
    uint64_t request;
    uint64_t before = erase_after_point(&request);

    for (size_t i = 0; i < sizeof errors / sizeof *errors; i++) {
        fail_points_after(before, errors[i]);
        restore(before);
        assert_true(names_request(request));
        assert_int_equal(count("8"), BATCHES);
        end_restore(RESTORE(CANCEL));
    }
}

/* A new cluster takes the place of this one, and gets its bucket. */
static void replace_cluster(void **state)
{
    size_t n = sim_bucket_size(d.world);
    struct sim_bucket_object *objects = calloc(n, sizeof *objects);
    uint64_t seed = d.seed + 1;

    assert_non_null(objects);
    for (size_t i = 0; i < n; i++) {
        const struct sim_bucket_object *object = sim_bucket_at(d.world, i);
        objects[i] = (struct sim_bucket_object){strdup(object->key), malloc(object->size + 1), .size = object->size};
        memcpy(objects[i].data, object->data, object->size);
    }
    assert_int_equal(teardown_backup(state), 0);
    door_defaults(&d);
    d.seed = seed;
    door_open(&d, 3);
    admin = door_connect_admin(&d, 1);
    for (size_t i = 0; i < n; i++) {
        sim_bucket_put(d.world, objects[i].key, objects[i].data, objects[i].size);
        free(objects[i].key);
        free(objects[i].data);
    }
    free(objects);
}

static void another_cluster_reports_that_it_cannot_read_the_later_points(void **state)
{
    uint64_t request;
    uint64_t before = erase_after_point(&request);

    replace_cluster(state);
    fail_points_after(before, ERR_IO);
    restore(before);
    assert_true(has_finding(FINDING, "unknown later requests", ""));
    assert_int_equal(count("8"), BATCHES);
}

static void the_search_for_a_request_waits_while_no_point_can_be_read(void **state)
{
    uint64_t request;
    uint64_t before = erase_after_point(&request);

    fail_points_after(before, ERR_FORBIDDEN);
    start_restore(before);
    door_run(&d, 3000);
    fail_points_after(0, ERR_FORBIDDEN);
    door_run(&d, 120000);
    fail_points_after(0, 0);
    RUN_UNTIL(job()->phase == RESTORE_READY)
    assert_int_equal(count("7"), 0);
    assert_false(has_finding(FINDING, "", ""));
}

/* Whether the request was applied or not, the deleted topic has left its records on the disks. */
static void a_cancelled_restore_begins_a_round(void **state)
{
    uint64_t before = begin();

    for (int is_lost = 0; is_lost < 2; is_lost++) {
        set_config("bucket.url", is_lost ? "" : URL);
        let_rounds_end();
        (void)erase_without_trace(is_lost ? "8" : "7");
        restore(before);
        assert_int_equal(has_finding(FINDING, "", ""), is_lost);
        uint64_t index = metadata_fsm_index(metadata());
        end_restore(RESTORE(CANCEL));
        RUN_UNTIL(erasure()->disks.id > index)
        RUN_UNTIL(has_no_hashes("t"))
        before = is_lost ? 0 : take_point();
    }
}

/* ---- room for the pass ---- */

static int setup_small_logs(void **state)
{
    door_defaults(&d);
    d.log_max_bytes = 16 << 20;
    d.log_file_bytes = 512 << 10;
    d.log_reserve_bytes = 1 << 20;
    d.snapshots = (struct group_snapshot_limits){.min_bytes = 16 << 10, .state_percent = 50, .segment_bytes = 4 << 20};
    door_open(&d, 3);
    assert_int_equal(door_create_topic(&d, "t", 4, 3, &topic), 0);
    admin = door_connect_admin(&d, 1);
    return 0;
}

/* The import fills 77 % of the logs, and the pass of each partition needs another 19 %. */
static void the_pass_gets_the_whole_log_unless_another_topic_has_producers(void **state)
{
    struct uuid other;

    set_config("erase.deadline.ms", "2592000000");
    for (uint32_t partition = 0; partition < 4; partition++) {
        struct door_conn *c = door_connect(&d, door_leader(&d, &topic, partition));
        for (int i = 0; i < 29; i++) {
            assert_int_equal(door_produce(c, &topic, partition, 100000), 0);
        }
        door_disconnect(c);
        write_records(&topic, partition, 20);
    }
    (void)begin();
    (void)erase("7");
    uint64_t point = take_point();
    set_config("bucket.url", "");
    assert_int_equal(door_purge_topic(&d, "t"), 0);
    assert_int_equal(door_create_topic(&d, "other", 1, 3, &other), 0);
    door_run(&d, 20000);

    start_restore(point);
    door_run(&d, 60000);
    assert_int_equal(job()->phase, RESTORE_COPYING);
    write_records(&other, 0, 20);

    assert_int_equal(door_purge_topic(&d, "other"), 0);
    RUN_UNTIL(job()->phase == RESTORE_READY)
    assert_int_equal(count("7"), 0);
    assert_int_equal(count("8"), BATCHES + 1);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        TEST(a_waiting_request_is_applied_before_anybody_reads),
        TEST(each_point_from_the_request_to_the_last_round_is_free_of_the_key),
        TEST(a_finished_request_is_applied_while_the_new_full_copy_is_missing),
        TEST(the_hashes_leave_the_restored_topic_after_the_finish),
        cmocka_unit_test_setup_teardown(followers_serve_no_erased_record, setup_racks, teardown_backup),
        cmocka_unit_test_setup_teardown(a_node_that_misses_the_restore_serves_no_erased_record, setup_racks,
                                        teardown_backup),
        cmocka_unit_test_setup_teardown(a_new_leader_finds_the_later_requests_again, setup_racks, teardown_backup),
        TEST(a_later_request_is_taken_from_the_partitions),
        TEST(later_requests_are_found_behind_newer_full_copies),
        TEST(a_compacted_topic_keeps_the_tombstone_of_a_waiting_request),
        TEST(a_topic_that_was_tiered_afterwards_stays_free_of_the_key),
        TEST(a_lost_request_is_named_until_it_is_repeated_or_confirmed),
        TEST(a_request_during_the_restore_is_applied_or_named),
        TEST(a_request_before_the_finish_is_named_until_it_is_repeated),
        TEST(a_dry_run_warns_of_a_request_that_may_be_lost),
        TEST(a_request_for_a_purged_copy_is_named),
        TEST(a_request_in_points_that_cannot_be_read_is_named),
        TEST(another_cluster_reports_that_it_cannot_read_the_later_points),
        TEST(the_search_for_a_request_waits_while_no_point_can_be_read),
        TEST(a_cancelled_restore_begins_a_round),
        cmocka_unit_test_setup_teardown(the_pass_gets_the_whole_log_unless_another_topic_has_producers,
                                        setup_small_logs, teardown_backup),
    };

    cmocka_set_test_filter(argc > 1 ? argv[1] : "*");
    return cmocka_run_group_tests(tests, NULL, NULL);
}
