/* Streams groups: the numbers of partitions that follow from a topology, and where tasks go. */
#include "node/fsm/coordinator/streams_beat.h"
#include "tests/unit/node/fsm/group_world.h"
#include "tests/unit/node/fsm/snapshot_check.h"

#define ITEMS_MAX 12
#define MEMBERS 4
#define SESSION_MS 10000

/* ---- topologies -------------------------------------------------------------------------------------------------- */

/* Subtopologies are separated by '|'. Each topic is a role and a letter: 's' source, 'w' written, 'r' repartition
 * source, 'c' changelog, with an optional fixed count. '=' copartitions all inputs. */
static int parse(const char *text, struct streams_topology **out)
{
    struct {
        struct kafka_string sources[ITEMS_MAX], sinks[ITEMS_MAX];
        streams_topic_message repartitions[ITEMS_MAX], changelogs[ITEMS_MAX];
        struct kafka_streams_group_heartbeat_request_copartition all;
    } lists[ITEMS_MAX];
    streams_subtopology_message subtopologies[ITEMS_MAX] = {0};
    struct kafka_streams_group_heartbeat_request_topology topology = {0, subtopologies, 1};
    int16_t indexes[] = {0, 1, 2, 3};
    const char *error;

    for (const char *p = text; *p != '\0'; p++) {
        int32_t i = topology.subtopologies_count - 1;
        streams_subtopology_message *s = &subtopologies[i];
        streams_topic_message topic = {.name = {p + 1, 1}};
        s->subtopology_id = (struct kafka_string){&"01234567"[i], 1};
        s->source_topics = lists[i].sources;
        s->repartition_sink_topics = lists[i].sinks;
        s->repartition_source_topics = lists[i].repartitions;
        s->state_changelog_topics = lists[i].changelogs;
        s->copartition_groups = &lists[i].all;
        if (*p == 's') {
            lists[i].sources[s->source_topics_count++] = topic.name;
        } else if (*p == 'w') {
            lists[i].sinks[s->repartition_sink_topics_count++] = topic.name;
        } else if (*p == 'r') {
            topic.partitions = (int32_t)strtol(p + 2, NULL, 10);
            lists[i].repartitions[s->repartition_source_topics_count++] = topic;
        } else if (*p == 'c') {
            lists[i].changelogs[s->state_changelog_topics_count++] = topic;
        } else if (*p == '=') {
            lists[i].all = (struct kafka_streams_group_heartbeat_request_copartition){
                indexes, s->source_topics_count, NULL, 0, indexes, s->repartition_source_topics_count};
            s->copartition_groups_count = 1;
        }
        topology.subtopologies_count += *p == '|';
    }
    return streams_topology_new(&topology, out, &error);
}

/* Topics A to F have 1 to 6 partitions. The others do not exist. */
static uint32_t partitions_of(const void *unused, const char *name)
{
    return name[0] <= 'F' ? (uint32_t)(name[0] - 'A' + 1) : 0;
}

static void partition_counts_follow_from_the_topology(void **state)
{
    static const struct {
        const char *topology;
        enum streams_status status;
        const char *counts; /* of the topics by name, and then of the tasks; NULL: they are not complete */
    } cases[] = {
        {"sB sC", STREAMS_READY, "233"},
        {"sB cB", STREAMS_READY, "22"}, /* a source topic as the changelog */
        {"sB wX|rX cY", STREAMS_MISSING_INTERNAL_TOPICS, "22222"},
        {"rY cZ|rX wY|sC wX", STREAMS_MISSING_INTERNAL_TOPICS, "3333333"},
        {"sB wX|rX5 cY", STREAMS_MISSING_INTERNAL_TOPICS, "25525"},
        {"sB wX|sD rX =", STREAMS_MISSING_INTERNAL_TOPICS, "24424"},
        {"sB wX|sC wY|rX rY =", STREAMS_MISSING_INTERNAL_TOPICS, "2333233"},
        {"sE wX|sC wY|rX rY2 =", STREAMS_MISSING_INTERNAL_TOPICS, "3522532"},
        {"sB wX|rX wX", STREAMS_MISSING_INTERNAL_TOPICS, "2222"}, /* a cycle that a source topic feeds */
        {"sB sX cY", STREAMS_MISSING_SOURCE_TOPICS, NULL},
        {"sB sC =", STREAMS_INCORRECTLY_PARTITIONED, NULL},
        {"sB wX|sD rX3 =", STREAMS_INCORRECTLY_PARTITIONED, NULL},
        {"sB cC", STREAMS_INCORRECTLY_PARTITIONED, NULL},
        {"sB wX|rX9999", STREAMS_INCORRECTLY_PARTITIONED, NULL}, /* too many tasks */
        {"sB wX|rX9500 rX9500 rX9500 rX9500 rX9500 rX9500 rX9500 rX9500 rX9500 rX9500 rX9500",
         STREAMS_INCORRECTLY_PARTITIONED, NULL}, /* too many partitions */
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct streams_topology *t = NULL;
        struct blob *layout;
        char counts[2 * ITEMS_MAX] = "";
        assert_int_equal(parse(cases[i].topology, &t), 0);
        layout = streams_layout_new(t, partitions_of, NULL);
        assert_int_equal(streams_layout_of(layout)->status, cases[i].status);
        for (uint32_t k = 0; cases[i].counts != NULL && k < t->n_topics + t->n_subtopologies; k++) {
            counts[k] = (char)('0' + streams_layout_of(layout)->counts[k]);
        }
        assert_string_equal(counts, cases[i].counts == NULL ? "" : cases[i].counts);
        blob_release(layout);
        streams_topology_release(t);
    }
}

static void invalid_topologies_are_refused(void **state)
{
    static const char *const cases[] = {"rX wY|rY wX", "sA rX", "cX", "s?"};
    static struct kafka_string names[STREAMS_TOPICS_MAX + 1];
    static char name[CONSUMER_SHORT_NAME_MAX];
    streams_subtopology_message subtopology = {.subtopology_id = {"0", 1}, .source_topics = names};
    struct kafka_streams_group_heartbeat_request_topology large = {0, &subtopology, 1};
    struct streams_topology *t = NULL;
    const char *text;

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_int_equal(parse(cases[i], &t), ERR_INVALID);
    }
    memset(name, 'n', sizeof name);
    for (int32_t length = 1; length <= CONSUMER_SHORT_NAME_MAX; length += CONSUMER_SHORT_NAME_MAX - 1) {
        for (subtopology.source_topics_count = 0; subtopology.source_topics_count <= (int32_t)STREAMS_TOPICS_MAX;) {
            names[subtopology.source_topics_count++] = (struct kafka_string){name, length};
        }
        assert_int_equal(streams_topology_new(&large, &t, &text), ERR_INVALID);
        assert_non_null(strstr(text, length == 1 ? "10000 topics" : "1 MiB"));
    }
}

/* ---- groups ------------------------------------------------------------------------------------------------------ */

/* Members "0" and "1" share a process. The topology has six tasks, and bit i of a set is task i. */
struct application {
    struct group_world world;
    struct topic_table replaced;
    uint64_t revision;
    struct {
        bool running;
        int32_t epoch;
        unsigned active, standby, stored;
    } members[MEMBERS];
};

static unsigned bits_of(const struct blob *set)
{
    unsigned bits = 0;

    for (uint32_t i = 0; i < part_set_count(set); i++) {
        bits |= 1u << part_number(part_set_at(set, i));
    }
    return bits;
}

static int32_t list_bits(unsigned bits, int32_t *out)
{
    int32_t n = 0;

    for (int32_t i = 0; i < 6; i++) {
        out[n] = i;
        n += (int32_t)(bits >> i & 1);
    }
    return n;
}

static void submit(struct application *a, struct call *call)
{
    struct topic_found found[] = {{.name = "F", .id = topic_uuid(0), .n_partitions = 6},
                                  {.name = "X", .id = topic_uuid(1), .n_partitions = 6}};

    call->request.revision = a->revision;
    call->request.replaced = a->replaced;
    call->request.saves_restarts = true;
    coordinator_beat(a->world.c, a->world.now_ms, &call->beat);
    world_commit(&a->world);
    if (call->request.lookup != NULL) {
        assert_int_equal(topic_table_init(&call->request.lookup->items[0].topics, found, 2, a->revision), 0);
        call->answers = 0;
        coordinator_beat(a->world.c, a->world.now_ms, &call->beat);
        world_commit(&a->world);
    }
    world_check(&a->world);
}

static int beat(struct application *a, unsigned i, int32_t epoch)
{
    int32_t numbers[3][ITEMS_MAX];
    struct kafka_streams_group_heartbeat_request_tasks tasks[] = {
        {{"0", 1}, numbers[0], list_bits(a->members[i].active, numbers[0])},
        {{"0", 1}, numbers[1], list_bits(a->members[i].standby, numbers[1])}};
    struct kafka_streams_group_heartbeat_request_offset offsets[ITEMS_MAX];
    streams_request m = {.active_tasks = &tasks[0],
                         .active_tasks_count = 1,
                         .standby_tasks = &tasks[1],
                         .standby_tasks_count = 1,
                         .process_id = {&"aabc"[i], 1},
                         .task_offsets = offsets,
                         .task_offsets_count = list_bits(a->members[i].stored, numbers[2])};
    struct streams_beat streams = {.message = &m, .standbys = 1, .initial_delay_ms = 1000};
    char id[] = {(char)('0' + i), '\0'};
    struct call call = {.beat = {.group = "g",
                                 .streams = &streams,
                                 .member = id,
                                 .epoch = epoch,
                                 .client_id = "",
                                 .client_host = "",
                                 .session_timeout_ms = SESSION_MS,
                                 .owned_given = true,
                                 .rebalance_timeout_ms = SESSION_MS}};
    int error;

    for (int32_t k = 0; k < m.task_offsets_count; k++) {
        offsets[k] = (struct kafka_streams_group_heartbeat_request_offset){{"0", 1}, numbers[2][k], 1};
    }
    assert_int_equal(epoch == 0 ? parse("sF cX", &streams.topology) : 0, 0);
    submit(a, &call);
    error = call.request.error;
    a->members[i].running = error == 0 && epoch >= 0;
    a->members[i].epoch = call.beat.epoch_out;
    a->members[i].active = bits_of(call.beat.assignment);
    a->members[i].standby = bits_of(streams.standby_assignment);
    call_reset(&call);
    return error;
}

/* Also checks that no task is closed that its member gets back in another role. */
static void settle(struct application *a)
{
    unsigned closed[MEMBERS] = {0};

    for (int round = 0; round < 5; round++) {
        world_pass(&a->world, 500);
        for (unsigned i = 0; i < MEMBERS; i++) {
            unsigned before = a->members[i].active | a->members[i].standby;
            assert_int_equal(a->members[i].running ? beat(a, i, a->members[i].epoch) : 0, 0);
            closed[i] |= before & ~(a->members[i].active | a->members[i].standby);
            assert_int_equal(closed[i] & (a->members[i].active | a->members[i].standby), 0);
        }
    }
}

static struct application *application_new(void)
{
    struct application *a = calloc(1, sizeof *a);

    world_open(&a->world);
    a->revision = 1;
    return a;
}

static void application_free(struct application *a)
{
    world_close(&a->world);
    topic_table_clear(&a->replaced);
    free(a);
}

static void first_assignment_waits_and_follows_the_state_on_disk(void **state)
{
    struct application *a = application_new();

    a->members[2].stored = 0x2a;
    a->members[3].stored = 0x15;
    assert_int_equal(beat(a, 2, 0) | beat(a, 3, 0), 0);
    assert_true(a->members[2].epoch > 0 && a->members[2].active == 0);
    settle(a);
    assert_true(a->members[2].active == 0x2a && a->members[2].standby == 0x15);
    assert_true(a->members[3].active == 0x15 && a->members[3].standby == 0x2a);
    application_free(a);
}

static void tasks_move_to_their_standbys(void **state)
{
    struct application *a = application_new();
    unsigned warm[MEMBERS];

    assert_int_equal(beat(a, 0, 0) | beat(a, 1, 0), 0);
    settle(a);
    assert_int_equal(a->members[0].standby | a->members[1].standby, 0); /* there is no other process */
    assert_int_equal(beat(a, 2, 0), 0);
    settle(a);
    assert_int_equal(a->members[2].active | a->members[2].standby, 0x3f);
    for (unsigned i = 0; i < MEMBERS; i++) {
        warm[i] = a->members[i].active | a->members[i].standby;
    }
    assert_int_equal(beat(a, 2, -1), 0);
    settle(a);
    assert_true(a->members[0].active == warm[0] && a->members[1].active == warm[1]);
    application_free(a);
}

static void new_coordinator_changes_nothing(void **state)
{
    struct application *a = application_new();

    for (unsigned i = 0; i < MEMBERS; i++) {
        int32_t epoch;
        assert_int_equal(beat(a, i, 0), 0);
        settle(a);
        epoch = a->members[i].epoch;
        world_change_leader(&a->world, 0);
        settle(a);
        assert_int_equal(a->members[i].epoch, epoch);
    }
    consumer_groups_free(check_snapshot(&consumer_groups_kind, a->world.fsm));
    application_free(a);
}

static int64_t offset_of(struct application *a, unsigned topic)
{
    struct coordinator_part part = {.topic = topic_uuid(topic)};
    struct call call = {.fetch = {.request.replaced = a->replaced, .group = "g", .parts = &part, .n_parts = 1}};

    coordinator_fetch(a->world.c, a->world.now_ms, &call.fetch);
    world_commit(&a->world);
    assert_answer(&call, 0);
    call_reset(&call);
    return part.offset;
}

/* The member is removed for "F". Two more topics are replaced before it is back, under another coordinator. */
static void members_of_a_replaced_topic_start_over(void **state)
{
    struct application *a = application_new();
    struct topic_found found[] = {{"old", topic_uuid(5), 1, true, 1},
                                  {"F", topic_uuid(2), 6, true, 2},
                                  {"created", topic_uuid(3), 1, true, 3},
                                  {"undeleted", topic_uuid(4), 1, false, 3}};

    assert_int_equal(beat(a, 0, 0), 0);
    settle(a);
    a->revision = 2;
    assert_int_equal(topic_table_init(&a->replaced, (struct topic_found[]){found[0], found[1]}, 2, a->revision), 0);
    assert_int_equal(beat(a, 0, a->members[0].epoch), ERR_UNKNOWN_MEMBER);
    consumer_groups_free(check_snapshot(&consumer_groups_kind, a->world.fsm));
    world_change_leader(&a->world, 0);

    topic_table_clear(&a->replaced);
    assert_int_equal(topic_table_init(&a->replaced, found, 4, ++a->revision), 0);
    assert_int_equal(offset_of(a, 2), 0);
    assert_int_equal(offset_of(a, 3), 0);
    assert_int_equal(offset_of(a, 4), -1);
    assert_int_equal(offset_of(a, 5), -1);
    world_pass(&a->world, SESSION_MS);
    assert_int_equal(beat(a, 1, 0), 0); /* the first member has not come back in time */
    assert_int_equal(offset_of(a, 3), -1);
    application_free(a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(partition_counts_follow_from_the_topology),
        cmocka_unit_test(invalid_topologies_are_refused),
        cmocka_unit_test(first_assignment_waits_and_follows_the_state_on_disk),
        cmocka_unit_test(tasks_move_to_their_standbys),
        cmocka_unit_test(new_coordinator_changes_nothing),
        cmocka_unit_test(members_of_a_replaced_topic_start_over),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
