/* Weeks pass under default configs, in which groups are away and nobody looks at the dead letters, and nodes restart.
 * The oracle checks that Cairn removes or skips a record only because somebody has said so: offsets stay, open dead
 * letters and unread retries stay, and a consumer with auto.offset.reset=latest misses records only after retention has
 * passed its offset, which LOST then counts. Usage: sim_absence [FIRST_SEED [SEEDS]] */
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

#include "node/service/consumer/lag_status.h"
#include "node/shard/partition/partition_internal.h"
#include "proto/native/merge.h"
#include "proto/record/record_builder.h"
#include "tests/sim/world/rng.h"
#include "tests/unit/node/fixture/access_calls.h"
#include "tests/unit/node/fixture/queue_calls.h"

#define PARTITIONS 3
#define FAILURES 10 /* of each group with retries */
#define THROWAWAY_BURST 1000
#define HOUR_MS 3600000
#define AWAKE_MS 500     /* in each hour */
#define SETTLE_MS 660000 /* retention and the expiry of offsets have run by then */
#define LIMIT_MS 60000
#define THIRTY_DAYS "2592000000" /* the retention that "cairn group retries" sets */
#define ASK(group, CALL, request, response)                                                                            \
    ask_node(coordinator_of(group), CALL_##CALL, request, &cairn__native__##response##_response__descriptor)

/* It reads a topic of its own name, and commits only in the partitions where it has got records. */
struct consumer {
    const char *group;
    bool is_share;
    struct uuid topic;
    int32_t epoch;
    int64_t ends[PARTITIONS];
    int64_t next[PARTITIONS]; /* the first record that it has neither got nor missed */
    int64_t missed;
};

static struct sim_rng rng;
static unsigned day;

static void require(bool holds, const char *subject, const char *problem)
{
    if (!holds) {
        fail_msg("FAIL seed=%" PRIu64 " on day %u: %s: %s", d.seed, day, subject, problem);
    }
}

/* ---- time -------------------------------------------------------------------------------------------------------- */

static void sampled(struct lag_observer *o, const struct service_lag_group *group)
{
}

static void round_ended(struct lag_observer *o, bool complete)
{
}

static void start_monitor(void)
{
    static struct lag_observer observer = {sampled, round_ended};

    service_monitor_lag(node_service(d.nodes[0].node), &observer);
}

/* To save events, the node is paused for most of each hour. Its clocks keep running, so it sees no jump. */
static void pass_days(unsigned days)
{
    for (unsigned hour = 0; hour < 24 * days; hour++) {
        sim_node_pause(d.nodes[0].machine);
        door_run(&d, HOUR_MS - AWAKE_MS);
        sim_node_resume(d.nodes[0].machine);
        door_run(&d, AWAKE_MS);
        if (sim_rng_range(&rng, 0, 200) == 0) {
            door_kill(&d, 1);
            door_start(&d, 1);
            door_run(&d, 5000);
            start_monitor();
        }
    }
    day += days;
    door_run(&d, SETTLE_MS);
    admin = door_connect_admin(&d, 1);
}

/* ---- consumers --------------------------------------------------------------------------------------------------- */

static void heartbeat(struct consumer *c, const char *topic_name, int32_t epoch)
{
    Cairn__Native__ConsumerHeartbeatRequest m = CAIRN__NATIVE__CONSUMER_HEARTBEAT_REQUEST__INIT;

    m.group = TEXT(c->group);
    m.member = TEXT("m");
    m.epoch = epoch;
    m.share = c->is_share;
    m.topics = &(char *){TEXT(topic_name)};
    m.n_topics = 1;
    m.rebalance_timeout_ms = m.session_timeout_ms = 1800000;
    Cairn__Native__ConsumerHeartbeatResponse *r = ASK(c->group, CONSUMER_HEARTBEAT, &m, consumer_heartbeat);
    c->epoch = r->epoch;
    message_free(r);
}

/* @epoch -1: without a member. */
static void commit(const char *group, int32_t epoch, struct uuid id, uint32_t partition, int64_t offset)
{
    Cairn__Native__CommitOffsetsRequest m = CAIRN__NATIVE__COMMIT_OFFSETS_REQUEST__INIT;
    Cairn__Native__CommitOffset part = CAIRN__NATIVE__COMMIT_OFFSET__INIT;

    part.topic_id = (ProtobufCBinaryData){sizeof id.bytes, id.bytes};
    part.partition = partition;
    part.offset = offset;
    m.group = TEXT(group);
    m.member = TEXT(epoch < 0 ? "" : "m");
    m.generation = epoch;
    m.offsets = &(Cairn__Native__CommitOffset *){&part};
    m.n_offsets = 1;
    Cairn__Native__CommitOffsetsResponse *r = ASK(group, COMMIT_OFFSETS, &m, commit_offsets);
    require(r->offsets[0]->error == 0, group, "its commit was refused");
    message_free(r);
}

static int64_t committed(const char *group, struct uuid id, uint32_t partition)
{
    Cairn__Native__FetchOffsetsRequest m = CAIRN__NATIVE__FETCH_OFFSETS_REQUEST__INIT;
    Cairn__Native__GroupPartition part = CAIRN__NATIVE__GROUP_PARTITION__INIT;

    part.topic_id = (ProtobufCBinaryData){sizeof id.bytes, id.bytes};
    part.partition = partition;
    m.group = TEXT(group);
    m.partitions = &(Cairn__Native__GroupPartition *){&part};
    m.n_partitions = 1;
    Cairn__Native__FetchOffsetsResponse *r = ASK(group, FETCH_OFFSETS, &m, fetch_offsets);
    int64_t offset = r->offsets[0]->offset;
    message_free(r);
    return offset;
}

static int fetch(struct door_conn *conn, const struct consumer *c, uint32_t partition, int64_t offset)
{
    const struct door_fetch request = {.partition = partition, .offset = offset};
    int64_t end;
    size_t bytes;

    return door_wait_fetch(conn, door_send_fetch(conn, &c->topic, &request), LIMIT_MS, &bytes, &end);
}

static void write_some(struct consumer *c, uint32_t partition)
{
    uint32_t count = (uint32_t)sim_rng_range(&rng, 1, 50);

    write_records(&c->topic, partition, count);
    c->ends[partition] += count;
}

static void write_everywhere(struct consumer *c)
{
    for (uint32_t i = 0; i < PARTITIONS; i++) {
        write_some(c, i);
    }
}

static void start_consumer(struct consumer *c, const char *group)
{
    *c = (struct consumer){.group = group};
    require(door_create_topic(&d, group, PARTITIONS, 1, &c->topic) == 0, group, "its topic cannot be created");
    heartbeat(c, group, 0);
    write_some(c, 0);
    c->next[0] = c->ends[0];
    commit(group, c->epoch, c->topic, 0, c->ends[0]);
    heartbeat(c, group, -1);
}

/* New records arrive while it runs, so it commits in every partition. */
static void run_consumer(struct consumer *c)
{
    struct door_conn *conn = door_connect(&d, 1);

    heartbeat(c, c->group, 0);
    for (uint32_t i = 0; i < PARTITIONS; i++) {
        require(committed(c->group, c->topic, i) == c->next[i], c->group, "it does not go on where it has stopped");
        if (fetch(conn, c, i, c->next[i]) == ERR_OFFSET_OUT_OF_RANGE) {
            c->missed += c->ends[i] - c->next[i];
            require(fetch(conn, c, i, c->ends[i]) == 0, c->group, "it cannot fetch at the end");
        }
    }
    door_disconnect(conn);
    door_run(&d, sim_rng_range(&rng, 1, 300000));
    write_everywhere(c);
    for (uint32_t i = 0; i < PARTITIONS; i++) {
        c->next[i] = c->ends[i];
        commit(c->group, c->epoch, c->topic, i, c->ends[i]);
    }
    heartbeat(c, c->group, -1);
    door_run(&d, 2 * LAG_MONITOR_MS);
}

static void check_lost(const char *group, int64_t records, bool is_lower_bound)
{
    Cairn__Native__GroupLagRequest m = CAIRN__NATIVE__GROUP_LAG_REQUEST__INIT;

    m.groups = &(char *){TEXT(group)};
    m.n_groups = 1;
    Cairn__Native__GroupLagResponse *r = ASK(group, GROUP_LAG, &m, group_lag);
    const Cairn__Native__LagStatus *status = r->groups[0]->status;
    assert(status != NULL);
    require(status->lost_records == records, group, "LOST is not what it has missed");
    require(status->lost_is_lower_bound == is_lower_bound, group, "LOST is wrongly marked, or not marked");
    message_free(r);
}

static bool is_monitored(const char *group)
{
    const struct service *s = node_service(d.nodes[0].node);

    for (const struct group_status *g = NULL; (g = service_next_group_status(s, g)) != NULL;) {
        if (strcmp(g->name, group) == 0) {
            return true;
        }
    }
    return false;
}

/* Returns how many records a member of the share group gets from "t", all of which it accepts. */
static uint32_t run_share_group(const char *group)
{
    static struct member m;

    member_open(&m, group, 0);
    uint32_t n = member_poll(&m);
    require(member_poll(&m) == 0, group, "it gets records again");
    member_close(&m);
    return n;
}

/* ---- retries and dead letters ------------------------------------------------------------------------------------ */

struct failures {
    const char *group;
    struct uuid failed, retry, dead;
};

static void create_for_failures(const char *prefix, const char *suffix, struct uuid *id)
{
    char name[64];

    (void)snprintf(name, sizeof name, "%s%s", prefix, suffix);
    require(door_create_topic(&d, name, 1, 1, id) == 0, name, "it cannot be created");
    set_topic_config(name, "errors.deadletterqueue.group.enable", "true");
    set_topic_config(name, "retention.ms", THIRTY_DAYS);
}

static int64_t log_start_of(const struct uuid *id)
{
    return partition_fsm_log_start(leader_partition(id)->fsm);
}

static void finish_letters(const struct failures *f, enum queue_letters_action action, uint32_t count)
{
    Cairn__Native__DeadLettersRequest m = CAIRN__NATIVE__DEAD_LETTERS_REQUEST__INIT;

    m.group = TEXT(f->group);
    m.action = action;
    m.max_letters = count;
    Cairn__Native__DeadLettersResponse *r = ASK(f->group, DEAD_LETTERS, &m, dead_letters);
    require(r->n_letters == count, f->group, "open dead letters are missing");
    message_free(r);
    door_run(&d, 5000);
}

static void report_failure(const struct failures *f, int offset)
{
    struct door_conn *c = door_connect(&d, 1);
    struct record_builder b;
    uint8_t memory[256];
    char place[16];
    uint8_t *batch;
    size_t size;

    int32_t length = snprintf(place, sizeof place, "t/0/%d", offset);
    const struct record_header headers[] = {
        {(const uint8_t *)"failed_at", (const uint8_t *)place, sizeof "failed_at" - 1, length},
        {(const uint8_t *)"failure_final", (const uint8_t *)"1", sizeof "failure_final" - 1, 1}};
    record_builder_init(&b, memory, sizeof memory);
    assert_int_equal(record_builder_append(&b, place, length, "value", 5, headers, 2, sim_world_wall_ms(d.world)), 0);
    assert_int_equal(record_builder_finish(&b, &RECORD_BATCH_PLAIN, NULL, &batch, &size), 0);
    assert_int_equal(door_wait_produce(c, door_send_produce(c, &f->failed, 0, batch, size, 10000), LIMIT_MS, NULL), 0);
    door_disconnect(c);
}

/* Its records fail for good. */
static void start_failing(struct failures *f, const char *group)
{
    char key[64];

    f->group = group;
    create_for_failures(group, ".failed", &f->failed);
    create_for_failures(group, ".retry", &f->retry);
    create_for_failures("dlq.", group, &f->dead);
    (void)snprintf(key, sizeof key, "group.%s.retries.enable", group);
    set_config(key, "true");
    for (int offset = 0; offset < FAILURES; offset++) {
        report_failure(f, offset);
    }
    door_run(&d, 5000);
}

/* ---- the stories ------------------------------------------------------------------------------------------------- */

static void open_node(uint64_t seed)
{
    sim_rng_init(&rng, seed);
    day = 0;
    door_defaults(&d);
    d.seed = seed;
    d.snapshots = (struct group_snapshot_limits){.min_bytes = 1024, .state_percent = 10};
    door_open(&d, 1);
    admin = door_connect_admin(&d, 1);
    set_config("offsets.topic.num.partitions", "1");
    require(door_create_topic(&d, "t", 1, 1, &topic) == 0, "t", "it cannot be created");
    start_monitor();
}

static void run_weeks(uint64_t seed)
{
    struct consumer away;   /* for more than a week, but its records are still there */
    struct consumer late;   /* retention passes its offsets */
    struct consumer missed; /* likewise, and it never returns */
    struct failures kept;
    struct failures expiring;

    open_node(seed);
    start_consumer(&away, "away");
    start_consumer(&late, "late");
    start_consumer(&missed, "missed");
    write_everywhere(&late);
    write_everywhere(&missed);
    require(run_share_group("workers") == 0, "workers", "it does not begin at the end");
    start_failing(&kept, "kept");
    start_failing(&expiring, "expiring");
    set_topic_config("dlq.expiring", "retention.hold.unfinished", "false");
    uint32_t redriven = (uint32_t)sim_rng_range(&rng, 2, FAILURES - 1);
    int64_t read = (int64_t)sim_rng_range(&rng, 1, redriven - 1);
    finish_letters(&kept, LETTERS_REDRIVE, redriven);
    commit("kept", -1, kept.retry, 0, read);

    pass_days((unsigned)sim_rng_range(&rng, 4, 6));
    require(is_monitored("missed"), "missed", "it has left the metrics early");
    write_everywhere(&away);
    write_everywhere(&late);
    write_records(&topic, 0, 7);
    pass_days((unsigned)sim_rng_range(&rng, 4, 6));
    run_consumer(&away);
    require(away.missed == 0, "away", "it has skipped records that retention keeps");
    check_lost("away", 0, false);
    run_consumer(&late);
    require(late.missed > 0, "late", "retention has not passed its offsets");
    check_lost("late", late.missed, true);
    require(run_share_group("workers") == 7, "workers", "it has skipped records");
    check_lost("missed", missed.ends[0] - missed.next[0] + missed.ends[1] + missed.ends[2], false);
    require(!is_monitored("missed") && !has_finding("group_lost_records", "missed", ""), "missed",
            "it is still in the metrics or findings");
    require(log_start_of(&kept.dead) == 0 && log_start_of(&kept.retry) == 0, "kept", "finished records expire early");

    pass_days((unsigned)sim_rng_range(&rng, 23, 28));
    require(log_start_of(&kept.dead) == redriven, "dlq.kept", "exactly the finished letters must have expired");
    require(log_start_of(&kept.retry) == read, "kept.retry", "exactly the retries that were read must have expired");
    require(log_start_of(&kept.failed) == FAILURES, "kept.failed", "its reports are finished, and must have expired");
    require(has_finding("group_dead_letters", "kept", ""), "kept", "its dead letters are no longer reported");
    require(!has_finding("group_dead_letters_expiring", "", ""), "kept", "its dead letters are said to expire");
    require(log_start_of(&expiring.dead) == FAILURES, "dlq.expiring", "its owner has set the letters to expire");
    check_lost("kept", 0, false);
    check_lost("expiring", FAILURES, false);
    run_consumer(&away);
    require(away.missed == 0, "away", "it has skipped records");
    finish_letters(&kept, LETTERS_DISCARD, FAILURES - redriven);
    door_run(&d, SETTLE_MS);
    require(log_start_of(&kept.dead) == FAILURES, "dlq.kept", "the discarded letters must have expired");
    door_close(&d);
}

static uint64_t first_seed = 1;
static uint64_t seeds = 1;

static void nothing_is_removed_or_skipped_in_five_weeks(void **state)
{
    for (uint64_t seed = first_seed; seed < first_seed + seeds; seed++) {
        run_weeks(seed);
    }
}

static void only_empty_partitions_get_an_offset_and_only_from_a_subscribers_commit(void **state)
{
    struct consumer c = {.group = "g"};
    struct uuid other;

    open_node(1);
    assert_int_equal(door_create_topic(&d, "orders", PARTITIONS, 1, &c.topic), 0);
    assert_int_equal(door_create_topic(&d, "other", PARTITIONS, 1, &other), 0);
    write_some(&c, 1);
    commit("assigns", -1, c.topic, 0, 0);
    assert_int_equal(committed("assigns", c.topic, 2), -1);
    heartbeat(&c, "orders", 0);
    door_run(&d, LIMIT_MS);
    assert_int_equal(committed("g", c.topic, 2), -1);
    commit("g", c.epoch, other, 0, 0);
    assert_int_equal(committed("g", other, 2), -1);
    commit("g", c.epoch, c.topic, 0, 0);
    assert_int_equal(committed("g", c.topic, 1), -1);
    assert_int_equal(committed("g", c.topic, 2), 0);
    check_lost("g", 0, false);
    heartbeat(&c, "orders", -1);
    set_topic_config("orders", "retention.bytes", "0");
    door_run(&d, SETTLE_MS);
    admin = door_connect_admin(&d, 1);
    check_lost("g", 0, true); /* nobody knows where it would have begun in partition 1 */
    door_close(&d);
}

static void a_topic_that_a_group_has_dropped_keeps_its_offsets_but_loses_nothing(void **state)
{
    struct consumer c;

    open_node(1);
    start_consumer(&c, "g");
    write_everywhere(&c);
    set_topic_config("g", "retention.ms", "-1");
    pass_days(8);
    heartbeat(&c, "t", 0);
    commit("g", c.epoch, topic, 0, 0);
    set_topic_config("g", "retention.ms", "1000");
    door_run(&d, SETTLE_MS);
    admin = door_connect_admin(&d, 1);
    heartbeat(&c, "t", -1);
    door_run(&d, 2 * LAG_MONITOR_MS);
    assert_int_equal(log_start_of(&c.topic), c.ends[0]);
    check_lost("g", 0, false);
    assert_int_equal(committed("g", c.topic, 0), c.next[0]);
    door_close(&d);
}

static void commits_done(struct service_groups *g)
{
    *(bool *)g->data = true;
}

static void submit_commits(struct env *env, void *groups)
{
    static const struct service_context self = {
        .who = &service_identity_node, .listener = "", .client = "", .address = ""};

    service_groups(node_service(d.nodes[0].node), &self, groups);
}

/* They are named after the numbers from @first on. */
static void create_throwaway_groups(unsigned first)
{
    static struct coordinator_part parts[THROWAWAY_BURST];
    static char names[THROWAWAY_BURST][16];
    struct service_groups *g = service_groups_new(THROWAWAY_BURST);
    bool is_done = false;

    assert_non_null(g);
    for (unsigned i = 0; i < THROWAWAY_BURST; i++) {
        (void)snprintf(names[i], sizeof names[i], "test-%u", first + i);
        parts[i] = (struct coordinator_part){.topic = topic};
        g->calls[i].op.verb = COORDINATOR_COMMIT;
        g->calls[i].op.u.commit = (struct coordinator_commit){
            .group = names[i], .member = "", .generation = -1, .retention_ms = -1, .parts = &parts[i], .n_parts = 1};
    }
    g->done = commits_done;
    g->data = &is_done;
    (void)sim_node_call(d.nodes[0].machine, submit_commits, g);
    run_until_set(&is_done);
    for (unsigned i = 0; i < THROWAWAY_BURST; i++) {
        assert_int_equal(service_group_error(&g->calls[i]), 0);
    }
    service_groups_free(g);
}

/* test_surplus_groups.c has the order in which groups go. */
static void throwaway_groups_are_evicted_and_logged(void **state)
{
    door_defaults(&d);
    door_open(&d, 1);
    admin = door_connect_admin(&d, 1);
    set_config("offsets.topic.num.partitions", "1");
    assert_int_equal(door_create_topic(&d, "t", 1, 1, &topic), 0);
    commit("monthly", -1, topic, 0, 0);
    unsigned n = 0;
    for (; n < CONSUMER_GROUPS_KEPT / 5; n += THROWAWAY_BURST) { /* these stay, all but the last */
        create_throwaway_groups(n);
    }
    door_run(&d, 1000);
    struct consumer share = {.group = "test-0s", .is_share = true};
    heartbeat(&share, "t", 0);
    assert_int_equal(run_share_group(share.group), 0);
    heartbeat(&share, "t", -1);
    door_run(&d, 1000);
    assert_int_equal(partition_fsm_queues(leader_partition(&topic)->fsm)->n, 1);
    for (; n < CONSUMER_GROUPS_KEPT; n += THROWAWAY_BURST) {
        create_throwaway_groups(n);
    }
    door_run(&d, 61000);
    commit("new", -1, topic, 0, 0);
    door_run(&d, 11000);
    commit("new", -1, topic, 0, 1); /* any request starts an eviction */
    door_run(&d, 1000);
    require(strstr(d.evicted_line, " groups=3 first=\"test-2999\" ") != NULL, "the log lacks the eviction",
            d.evicted_line);
    assert_int_equal(partition_fsm_queues(leader_partition(&topic)->fsm)->n, 0);
    assert_int_equal(committed("test-2999", topic, 0), -1);
    assert_int_equal(committed("test-3009", topic, 0), 0);
    assert_int_equal(committed("monthly", topic, 0), 0);
    door_close(&d);
}

static void the_finding_of_a_full_log_names_open_dead_letters(void **state)
{
    struct failures f;

    door_defaults(&d);
    d.log_max_bytes = 32U << 20;
    door_open(&d, 1);
    admin = door_connect_admin(&d, 1);
    start_failing(&f, "g");
    while (!has_finding("log_filling", "% full", "")) {
        struct door_conn *c = door_connect(&d, 1);
        assert_int_equal(door_produce(c, &f.dead, 0, 500000), 0);
        door_disconnect(c);
    }
    assert_true(
        has_finding("log_filling", "partition, which keeps open dead letters;", "retention.hold.unfinished=false"));
    door_close(&d);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(nothing_is_removed_or_skipped_in_five_weeks),
        cmocka_unit_test(only_empty_partitions_get_an_offset_and_only_from_a_subscribers_commit),
        cmocka_unit_test(a_topic_that_a_group_has_dropped_keeps_its_offsets_but_loses_nothing),
        cmocka_unit_test(throwaway_groups_are_evicted_and_logged),
        cmocka_unit_test(the_finding_of_a_full_log_names_open_dead_letters)};

    first_seed = argc > 1 ? strtoull(argv[1], NULL, 10) : first_seed;
    seeds = argc > 2 ? strtoull(argv[2], NULL, 10) : seeds;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
