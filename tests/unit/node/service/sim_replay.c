/* A member of the group "g" reports each failure twice, without transactions, while nodes die. In between it crashes,
 * or the group is rewound in one of many ways. The oracle counts what arrives in g.retry and dlq.g: one record for each
 * failure after a rewind, none for a report that a crash has repeated, and one for each origin that is redriven.
 * A second test replaces and renames topics that have equal records. Its ledger knows each letter's true topic.
 * Usage: sim_replay [FIRST_SEED [SEEDS]] */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/fsm/cluster_features.h"
#include "node/fsm/metadata/topic_origins.h"
#include "node/service/consumer/service_group.h"
#include "node/service/service_view.h"
#include "node/shard/partition/partition_internal.h"
#include "proto/native/merge.h"
#include "proto/native/operate.pb-c.h"
#include "proto/record/record_builder.h"
#include "tests/sim/world/rng.h"
#include "tests/unit/node/fixture/access_calls.h"
#include "tests/unit/node/fixture/leader_change.h"
#include "tests/unit/node/fixture/queue_calls.h"

#define NODES 3
#define SETTLE_MS 4000 /* more than an election and the first delay */
#define HEADERS_MAX 8
#define ORIGIN_STEPS 60
#define NAME_SIZE 16

/* Between the two reports: the member (c)ommits past the record or just (b)efore it, (l)eaves, (j)oins, or (r)eports
 * once more. An operator re(s)ets the offset, also with (k)afka's tools, (f)orgets it or (d)eletes the group, or it
 * e(x)pires. A consumer that uses (a)ssign() commits earlier records. All (n)odes restart from snapshots. */
static const struct event {
    const char *name;
    const char *steps;
    bool is_rewind;
} events[] = {
    {"a crash", "lj", false},
    {"two crashes", "ljrlj", false},
    {"a crash, and a commit of earlier records", "ljb", false},
    {"a seek", "c", true},
    {"a seek before the commit", "", false},
    {"a seek, and a commit of earlier records", "cbbbbbbbbb", true},
    {"a commit of earlier records without a member", "laj", false},
    {"a crash of the nodes too", "lnj", false},
    {"a seek, and a crash of the nodes", "cbn", true},
    {"a reset, and a crash of the nodes", "lsnj", true},
    {"a deleted group, and a crash of the nodes", "cldnj", true},
    {"a reset with Kafka's tools before the commit", "blkj", true},
    {"a seek at the assignment", "clj", true},
    {"a seek after a rebalance", "ljc", true},
    {"a seek after a crash", "ljrbc", true},
    {"a reset", "clsj", true},
    {"a reset before the commit", "lsj", true},
    {"deleted offsets", "clfj", true},
    {"a deleted group", "cldj", true},
    {"expired offsets", "xj", true},
};
#define EVENTS (sizeof events / sizeof events[0])

static struct sim_rng rng;
static struct uuid failed, retry, dead;
static int32_t epoch;
static unsigned members;
static char member[16];
static int64_t current; /* the offset of the record that fails */
static bool is_final;
static const char *committing_group = "g";
static const char *failed_in; /* the topic that reports name */

static void require(bool holds, const char *what, const char *problem)
{
    if (!holds) {
        fail_msg("FAIL seed=%" PRIu64 " after %s: %s", d.seed, what, problem);
    }
}

static int64_t end_of(const struct uuid *id)
{
    return partition_fsm_high_watermark(leader_partition(id)->fsm);
}

static void restart_a_node(void)
{
    unsigned node = (unsigned)sim_rng_range(&rng, 1, NODES);

    door_run(&d, sim_rng_range(&rng, 0, 5));
    door_kill(&d, node);
    door_run(&d, sim_rng_range(&rng, 0, 3000));
    door_start(&d, node);
    door_run(&d, SETTLE_MS);
    admin = door_connect_admin(&d, 1);
}

static void restart_all_nodes(void)
{
    for (unsigned node = 1; node <= NODES; node++) {
        door_kill(&d, node);
        door_start(&d, node);
    }
    door_run(&d, SETTLE_MS);
    admin = door_connect_admin(&d, 1);
}

/* ---- the member and the operator --------------------------------------------------------------------------------- */

static void call_coordinator(uint16_t call, const ProtobufCMessage *request)
{
    struct door_conn *c = door_connect(&d, coordinator_of("g"));

    require(access_call(c, call, request) == 0, request->descriptor->short_name, "the coordinator has refused it");
    door_disconnect(c);
}

static void heartbeat(int32_t with_epoch)
{
    Cairn__Native__ConsumerHeartbeatRequest m = CAIRN__NATIVE__CONSUMER_HEARTBEAT_REQUEST__INIT;
    char *topics[] = {TEXT("t"), TEXT("g.retry")};

    m.group = TEXT("g");
    m.member = member;
    m.epoch = with_epoch;
    m.topics = topics;
    m.n_topics = 2;
    m.rebalance_timeout_ms = m.session_timeout_ms = 600000;
    Cairn__Native__ConsumerHeartbeatResponse *r = ask_node(coordinator_of("g"), CALL_CONSUMER_HEARTBEAT, &m,
                                                           &cairn__native__consumer_heartbeat_response__descriptor);
    epoch = r->epoch;
    message_free(r);
}

static void join(void)
{
    (void)snprintf(member, sizeof member, "m%u", ++members);
    heartbeat(0);
}

enum committer { MEMBER, OUTSIDER, OPERATOR };
static void commit(struct uuid *id, int64_t offset, enum committer who, int64_t retention_ms)
{
    Cairn__Native__CommitOffsetsRequest m = CAIRN__NATIVE__COMMIT_OFFSETS_REQUEST__INIT;
    Cairn__Native__CommitOffset part = CAIRN__NATIVE__COMMIT_OFFSET__INIT;
    Cairn__Native__CommitOffset *parts = &part;

    part.topic_id = (ProtobufCBinaryData){sizeof id->bytes, id->bytes};
    part.offset = offset;
    m.group = TEXT(committing_group);
    m.member = who == MEMBER ? member : TEXT("");
    m.generation = who == MEMBER ? epoch : -1;
    m.reset = who == OPERATOR;
    m.retention_ms = retention_ms;
    m.offsets = &parts;
    m.n_offsets = 1;
    call_coordinator(CALL_COMMIT_OFFSETS, &m.base);
}

static void delete_offset(void)
{
    Cairn__Native__DeleteOffsetsRequest m = CAIRN__NATIVE__DELETE_OFFSETS_REQUEST__INIT;
    Cairn__Native__GroupPartition part = CAIRN__NATIVE__GROUP_PARTITION__INIT;
    Cairn__Native__GroupPartition *parts = &part;

    part.topic_id = (ProtobufCBinaryData){sizeof topic.bytes, topic.bytes};
    m.group = TEXT("g");
    m.partitions = &parts;
    m.n_partitions = 1;
    call_coordinator(CALL_DELETE_OFFSETS, &m.base);
}

static void delete_group(void)
{
    Cairn__Native__DeleteGroupsRequest m = CAIRN__NATIVE__DELETE_GROUPS_REQUEST__INIT;
    char *name = TEXT("g");

    m.groups = &name;
    m.n_groups = 1;
    call_coordinator(CALL_DELETE_GROUPS, &m.base);
}

static void let_offsets_expire(void)
{
    Cairn__Native__FetchOffsetsRequest m = CAIRN__NATIVE__FETCH_OFFSETS_REQUEST__INIT;

    commit(&topic, current + 1, MEMBER, 1);
    commit(&retry, end_of(&retry), MEMBER, 1);
    heartbeat(-1);
    door_run(&d, CONSUMER_EXPIRE_EVERY_MS + SETTLE_MS);
    admin = door_connect_admin(&d, 1); /* the old connection was idle for too long */
    m.group = TEXT("g");
    Cairn__Native__FetchOffsetsResponse *r =
        ask_node(coordinator_of("g"), CALL_FETCH_OFFSETS, &m, &cairn__native__fetch_offsets_response__descriptor);
    require(r->n_offsets == 1 && memcmp(r->offsets[0]->topic_id.data, retry.bytes, sizeof retry.bytes) == 0,
            "the retention of offsets", "the offset in g.retry must be the only one that is left");
    message_free(r);
}

/* @more has further names and values of headers, each after a blank. */
static void report(const char *more)
{
    struct door_conn *c = door_connect(&d, door_leader(&d, &failed, 0));
    struct record_header headers[HEADERS_MAX];
    struct record_builder b;
    uint8_t memory[512];
    char text[200];
    int32_t n = 0;
    uint8_t *batch;
    size_t size;

    (void)snprintf(text, sizeof text, "failed_at %s/0/%" PRId64 "%s%s", failed_in, current,
                   is_final ? " failure_final 1" : "", more);
    for (char *rest = text; rest != NULL; n++) {
        const char *name = strsep(&rest, " ");
        const char *value = strsep(&rest, " ");
        headers[n] = (struct record_header){(const uint8_t *)name, (const uint8_t *)value, (int32_t)strlen(name),
                                            (int32_t)strlen(value)};
    }
    record_builder_init(&b, memory, sizeof memory);
    int rv = record_builder_append(&b, "key", 3, "value", 5, headers, n, sim_world_wall_ms(d.world));
    assert(rv == 0);
    rv = record_builder_finish(&b, &RECORD_BATCH_PLAIN, NULL, &batch, &size);
    assert(rv == 0);
    rv = door_wait_produce(c, door_send_produce(c, &failed, 0, batch, size, 10000), 60000, NULL);
    require(rv == 0, "a report", "g.failed has refused it");
    door_disconnect(c);
}

/* Another group of the same coordinator fills its log. */
static void restart_from_snapshots(void)
{
    struct service *s = node_service(d.nodes[0].node);
    static char name[NAME_SIZE];
    unsigned n = 0;

    do {
        (void)snprintf(name, sizeof name, "other%u", n++);
    } while (service_internal_group(s, name) != service_internal_group(s, "g"));
    committing_group = name;
    for (int64_t offset = 0; offset < 40; offset++) {
        commit(&topic, offset, OUTSIDER, 0);
    }
    committing_group = "g";
    door_run(&d, SETTLE_MS);
    restart_all_nodes();
}

static void take_step(char step)
{
    switch (step) {
    case 'c':
    case 'b':
        commit(&topic, current + (step == 'c'), MEMBER, 0);
        break;
    case 'l':
        heartbeat(-1);
        break;
    case 'j':
        join();
        break;
    case 'r':
        report("");
        break;
    case 's':
        commit(&topic, current, OPERATOR, 0);
        break;
    case 'a':
    case 'k':
        commit(&topic, current - (step == 'k'), OUTSIDER, 0);
        break;
    case 'n':
        restart_from_snapshots();
        break;
    case 'f':
        delete_offset();
        break;
    case 'd':
        delete_group();
        break;
    default:
        let_offsets_expire();
    }
    door_run(&d, sim_rng_range(&rng, 50, 500));
}

/* ---- the oracle -------------------------------------------------------------------------------------------------- */

static void play(const struct event *e)
{
    is_final = sim_rng_range(&rng, 0, 1) == 0;
    const struct uuid *target = is_final ? &dead : &retry;
    int64_t before = end_of(target);

    current += 10;
    report("");
    door_run(&d, SETTLE_MS);
    require(end_of(target) == before + 1, "a first failure", "it needs one retry or dead letter");
    for (const char *step = e->steps; *step != '\0'; step++) {
        take_step(*step);
    }
    if (sim_rng_range(&rng, 0, 3) == 0) {
        restart_a_node();
    }
    bool is_compared_late = sim_rng_range(&rng, 0, 1) == 0; /* when the coordinator has the next commits already */
    bool commits_often = sim_rng_range(&rng, 0, 1) == 0;
    if (commits_often && e->is_rewind) {
        door_run(&d, SETTLE_MS); /* the history thins out commits of about the same age */
    }
    if (is_compared_late) {
        set_config("group.g.retries.enable", "false");
    }
    report("");
    commit(&topic, current + 1, MEMBER, 0);
    if (is_compared_late) {
        for (int i = 0; commits_often && i < 2 * COMMITS_KEPT; i++) {
            commit(&topic, current + 1, MEMBER, 0);
        }
        heartbeat(-1);
        join();
        set_config("group.g.retries.enable", "true");
        door_run(&d, SETTLE_MS);
    }
    if (sim_rng_range(&rng, 0, 3) == 0) {
        restart_a_node();
    }
    door_run(&d, SETTLE_MS);
    require(end_of(target) == before + 1 + e->is_rewind, e->name,
            e->is_rewind ? "the second failure needs one retry or dead letter" : "the repeated report was not dropped");
}

static void redrive(int64_t origins)
{
    Cairn__Native__DeadLettersRequest m = CAIRN__NATIVE__DEAD_LETTERS_REQUEST__INIT;
    int64_t before = end_of(&retry);

    m.group = TEXT("g");
    m.action = LETTERS_REDRIVE;
    for (size_t n = 1; n > 0;) {
        m.max_letters = (uint32_t)sim_rng_range(&rng, 1, 3);
        Cairn__Native__DeadLettersResponse *r =
            ask_node(1, CALL_DEAD_LETTERS, &m, &cairn__native__dead_letters_response__descriptor);
        n = r->n_letters + (r->next != NULL);
        message_free(r);
        if (sim_rng_range(&rng, 0, 2) == 0) {
            restart_a_node();
        }
    }
    door_run(&d, SETTLE_MS);
    require(end_of(&retry) == before + origins, "a redrive", "each origin must be delivered once");
}

static void pass_headers_on(void)
{
    int64_t before = end_of(&retry);

    is_final = false;
    current += 10;
    report(" group g original_topic t original_partition 0 original_offset 1 attempts 23");
    door_run(&d, SETTLE_MS);
    require(end_of(&retry) == before + 1, "passing headers on", "the new record needs attempts of its own");
}

static void create_queue_topic(const char *name, struct uuid *id)
{
    require(door_create_topic(&d, name, 1, NODES, id) == 0, name, "it cannot be created");
    set_topic_config(name, "errors.deadletterqueue.group.enable", "true");
}

static void open_cluster(uint64_t seed, uint32_t version_max)
{
    sim_rng_init(&rng, seed);
    door_defaults(&d);
    d.seed = seed;
    d.shards = 2;
    d.version_max = version_max;
    d.snapshots = (struct group_snapshot_limits){.min_bytes = 1024, .state_percent = 10};
    door_open(&d, NODES);
    admin = door_connect_admin(&d, 1);
}

static void enable_retries(void)
{
    create_queue_topic("g.failed", &failed);
    create_queue_topic("g.retry", &retry);
    create_queue_topic("dlq.g", &dead);
    set_config("group.g.retries.enable", "true");
}

static void run_seed(uint64_t seed)
{
    size_t order[EVENTS];
    int64_t origins = 0;

    open_cluster(seed, 0);
    failed_in = "t";
    require(door_create_topic(&d, "t", 1, NODES, &topic) == 0, "t", "it cannot be created");
    enable_retries();
    join();
    for (size_t i = 0; i < EVENTS; i++) {
        size_t other = sim_rng_range(&rng, 0, i);
        order[i] = other < i ? order[other] : i;
        order[other] = i;
    }
    for (size_t i = 0; i < EVENTS; i++) {
        play(&events[order[i]]);
        origins += is_final;
        if (i == EVENTS - 1 || sim_rng_range(&rng, 0, 5) == 0) {
            redrive(origins);
            origins = 0;
        }
    }
    pass_headers_on();
    door_close(&d);
}

/* The time of the entries of g.failed then stands still, some seconds ahead of the member's next commit. */
static void a_report_is_not_dated_by_an_earlier_leader_whose_clock_is_ahead(void **state)
{
    open_cluster(1, 0);
    failed_in = "t";
    is_final = false;
    require(door_create_topic(&d, "t", 1, NODES, &topic) == 0, "t", "it cannot be created");
    enable_retries();
    join();
    current = 10;
    report("");
    door_run(&d, SETTLE_MS);
    sim_node_set_clock(d.nodes[door_leader(&d, &failed, 0) - 1].machine, 8000, 0);
    door_run(&d, 500);
    current = 5;
    report("");
    current = 10;
    door_run(&d, 500);
    hand_over(leader_partition(&failed)->replica.id);
    door_run(&d, 200);
    set_config("group.g.retries.enable", "false"); /* so that the report is compared after the commit */
    door_run(&d, 1000);
    report("");
    commit(&topic, current + 1, MEMBER, 0);
    set_config("group.g.retries.enable", "true");
    door_run(&d, 4 * SETTLE_MS);
    require(end_of(&retry) == 2, "a leader whose clock is ahead", "the repeated report was not dropped");
    door_close(&d);
}

/* The coordinator's times are corrected by when the request seems to have arrived. */
static void a_slow_request_does_not_date_a_commit_before_its_report(void **state)
{
    open_cluster(1, 0);
    failed_in = "t";
    is_final = false;
    require(door_create_topic(&d, "t", 1, NODES, &topic) == 0, "t", "it cannot be created");
    enable_retries();
    join();
    current = 10;
    report("");
    door_run(&d, SETTLE_MS);
    if (door_leader(&d, &failed, 0) == coordinator_of("g")) {
        hand_over(leader_partition(&failed)->replica.id);
        door_run(&d, 200);
    }
    struct sim_node *leader = d.nodes[door_leader(&d, &failed, 0) - 1].machine;
    struct sim_node *coordinator = d.nodes[coordinator_of("g") - 1].machine;
    assert_ptr_not_equal(leader, coordinator);
    sim_node_set_clock(leader, 3000, 0);
    set_config("group.g.retries.enable", "false");
    door_run(&d, 1000);
    report("");
    commit(&topic, current + 1, MEMBER, 0);
    sim_net_slow(d.world, leader, coordinator, 300 * SIM_MS);
    set_config("group.g.retries.enable", "true");
    door_run(&d, 100);
    sim_net_slow(d.world, leader, coordinator, 0);
    door_run(&d, 4 * SETTLE_MS);
    require(end_of(&retry) == 1, "a slow request", "the repeated report was not dropped");
    door_close(&d);
}

/* ---- topics that are replaced or renamed ------------------------------------------------------------------------- */

static struct ledger {
    struct true_topic {
        struct uuid id;
        char name[NAME_SIZE];
        const struct true_topic *replaced; /* within the last hour, so its failures may still be reported */
    } topics[ORIGIN_STEPS + 2];
    struct true_topic *existing[ORIGIN_STEPS + 2];
    struct true_letter {
        const struct true_topic *topic;
        int64_t offset;
        bool is_certain;
    } letters[2 * ORIGIN_STEPS];
    unsigned n_topics, n_existing, n_letters, reports;
    int64_t clock_ahead_ms;
} ledger;

static struct true_topic *create_true_topic(const char *name, const struct true_topic *replaced)
{
    struct true_topic *t = &ledger.topics[ledger.n_topics++];

    memmove(t->name, name, strlen(name) + 1);
    t->replaced = replaced;
    require(door_create_topic(&d, name, 1, NODES, &t->id) == 0, name, "it cannot be created");
    return t;
}

/* The header differs each time, so that no report is a repeat. */
static void fail_finally(const struct true_topic *named, int64_t offset)
{
    bool is_late = named->replaced != NULL && sim_rng_range(&rng, 0, 1) == 0;
    char header[2 * NAME_SIZE];

    ledger.letters[ledger.n_letters++] =
        (struct true_letter){is_late ? named->replaced : named, offset, named->replaced == NULL};
    (void)snprintf(header, sizeof header, " attempts %u", ++ledger.reports);
    failed_in = named->name;
    current = offset;
    report(header);
    door_run(&d, 50);
}

static void apply_retention(struct true_topic *t)
{
    Cairn__Native__DeleteRecordsRequest m = CAIRN__NATIVE__DELETE_RECORDS_REQUEST__INIT;
    Cairn__Native__DeleteRecordsPartition p = CAIRN__NATIVE__DELETE_RECORDS_PARTITION__INIT;

    write_records(&t->id, 0, 2);
    p.topic_id = (ProtobufCBinaryData){sizeof t->id.bytes, t->id.bytes};
    p.offset = -1;
    m.partitions = &(Cairn__Native__DeleteRecordsPartition *){&p};
    m.n_partitions = 1;
    message_free(ask_node(door_leader(&d, &t->id, 0), CALL_DELETE_RECORDS, &m,
                          &cairn__native__delete_records_response__descriptor));
}

static void replace_topic(struct true_topic **place, bool undeletes)
{
    Cairn__Native__DeletedTopicsRequest m = CAIRN__NATIVE__DELETED_TOPICS_REQUEST__INIT;
    struct true_topic *old = *place;
    char id[UUID_TEXT_SIZE];

    require(door_delete_topic(&d, old->name) == 0, old->name, "it cannot be deleted");
    *place = create_true_topic(old->name, old);
    if (undeletes) {
        (void)snprintf(old->name, sizeof old->name, "old%u", ledger.n_topics);
        old->replaced = NULL;
        m.action = DELETED_TOPICS_UNDELETE;
        m.name = (*place)->name;
        m.id = TEXT(uuid_format(&old->id, id));
        m.new_name = old->name;
        require(access_call(admin, CALL_DELETED_TOPICS, &m.base) == 0, old->name, "it cannot be undeleted");
        ledger.existing[ledger.n_existing++] = old;
    }
    door_run(&d, 20); /* all nodes have the metadata, but not yet their shards */
}

static void let_an_hour_pass(void)
{
    ledger.clock_ahead_ms += LATE_REPORT_MS;
    for (unsigned i = 0; i < NODES; i++) {
        sim_node_set_clock(d.nodes[i].machine, ledger.clock_ahead_ms, 0);
    }
    door_run(&d, SETTLE_MS);
    for (unsigned i = 0; i < ledger.n_topics; i++) {
        ledger.topics[i].replaced = NULL;
    }
}

/* Each record comes once. Only a letter from the hour after a replacement comes in addition. */
static void redrive_true_records(void)
{
    int64_t expected = 0;

    for (const struct true_letter *l = ledger.letters; l < ledger.letters + ledger.n_letters; l++) {
        bool is_first = true;
        for (const struct true_letter *earlier = ledger.letters; earlier < l; earlier++) {
            is_first &= !earlier->is_certain || earlier->topic != l->topic || earlier->offset != l->offset;
        }
        expected += is_first || !l->is_certain;
    }
    door_run(&d, SETTLE_MS);
    redrive(expected);
    ledger.n_letters = 0;
}

/* With an odd seed, the first half of the changes of names is from before cluster version 13, and has no origin ids. */
static void run_origin_seed(uint64_t seed)
{
    open_cluster(seed, seed % 2 == 1 ? ORIGIN_ID_VERSION - 1 : 0);
    ledger = (struct ledger){0};
    is_final = true;
    uint64_t retries_at = sim_rng_range(&rng, 0, 2);
    for (uint64_t i = 0; i < 3; i++) {
        if (i == retries_at) {
            enable_retries();
        } else {
            ledger.existing[ledger.n_existing++] = create_true_topic(ledger.n_topics == 0 ? "a" : "b", NULL);
        }
    }
    for (unsigned i = 0; i < 4; i++) {
        fail_finally(ledger.existing[i % 2], 0);
        apply_retention(ledger.existing[i % 2]);
    }
    redrive_true_records();
    for (unsigned step = 0; step < ORIGIN_STEPS; step++) {
        struct true_topic **t = &ledger.existing[sim_rng_range(&rng, 0, ledger.n_existing - 1)];
        uint64_t dice = sim_rng_range(&rng, 0, 11);
        if (step == ORIGIN_STEPS / 2) {
            d.version_max = 0;
            restart_all_nodes();
        } else if (dice <= 1) {
            replace_topic(t, dice == 1);
            fail_finally(*t, 0);
        } else if (dice == 2) {
            let_an_hour_pass();
        } else if (dice == 3) {
            apply_retention(*t);
        } else {
            fail_finally(*t, (int64_t)sim_rng_range(&rng, 0, 1));
        }
    }
    redrive_true_records();
    door_close(&d);
}

static uint64_t first_seed = 1;
static uint64_t seeds = 2;

static void every_failure_gets_one_retry(void **state)
{
    for (uint64_t seed = first_seed; seed < first_seed + seeds; seed++) {
        run_seed(seed);
    }
}

static void every_record_is_redriven_once(void **state)
{
    for (uint64_t seed = first_seed; seed < first_seed + seeds; seed++) {
        run_origin_seed(seed);
    }
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_failure_gets_one_retry),
        cmocka_unit_test(a_report_is_not_dated_by_an_earlier_leader_whose_clock_is_ahead),
        cmocka_unit_test(a_slow_request_does_not_date_a_commit_before_its_report),
        cmocka_unit_test(every_record_is_redriven_once)};

    first_seed = argc > 1 ? strtoull(argv[1], NULL, 10) : first_seed;
    seeds = argc > 2 ? strtoull(argv[2], NULL, 10) : seeds;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
