/* The topologies of streams groups, and the numbers of partitions that follow from them. */
#include "node/fsm/coordinator/streams_topology.h"
#include "tests/unit/node/fsm/group_world.h"

#define ITEMS_MAX 12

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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(partition_counts_follow_from_the_topology),
        cmocka_unit_test(invalid_topologies_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
