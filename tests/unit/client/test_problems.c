/* How findings are grouped into causes and consequences (proto/api/problems.h). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/api/problems.h"
#include "proto/native/merge.h"

#include <cmocka.h>

enum { NOTE = 1, WARNING, ERROR };

struct finding {
    uint32_t severity;
    const char *code;
    const char *text;
    uint32_t partitions;
    uint32_t internal;
};

/* Node 1 answers, and the last @down of @nodes are down. @expected has "TITLE [CAUSES > CONSEQUENCES]" for each
 * problem. */
static void expect(uint32_t nodes, uint32_t down, const struct finding *findings, const char *expected)
{
    Cairn__Native__SurveyResponse *s = message_new(&cairn__native__survey_response__descriptor);
    char *text;
    size_t size;
    FILE *out = open_memstream(&text, &size);

    s->node = 1;
    s->stale = 2 * down >= nodes;
    for (uint32_t i = 1; i <= nodes; i++) {
        Cairn__Native__SurveyNode *node = message_add(s, "nodes");
        node->node = i;
        node->alive = i <= nodes - down;
    }
    for (const struct finding *from = findings; from->code != NULL; from++) {
        Cairn__Native__Finding *f = message_add(s, "findings");
        f->severity = from->severity;
        f->code = strdup(from->code);
        f->text = strdup(from->text);
        f->partitions = from->partitions;
        f->internal_partitions = from->internal;
    }
    Cairn__Native__ProblemList *list = problems_find(s);
    for (size_t i = 0; i < list->n_problems; i++) {
        const Cairn__Native__Problem *p = list->problems[i];
        (void)fprintf(out, "%s [", p->title);
        for (size_t k = 0; k < p->n_causes; k++) {
            (void)fprintf(out, "%u ", p->causes[k]);
        }
        (void)fputc('>', out);
        for (size_t k = 0; k < p->n_consequences; k++) {
            (void)fprintf(out, " %u", p->consequences[k]);
        }
        (void)fputs("]\n", out);
    }
    assert_int_equal(fclose(out), 0);
    assert_string_equal(text, expected);
    free(text);
    message_free(list);
    message_free(s);
}

static void one_node_down_explains_its_consequences_only(void **state)
{
    const struct finding all[] = {
        {ERROR, "leaderless", "Partitions have no leader reachable from node 1", 1, 0},
        {WARNING, "metadata_at_risk", "One more failure loses the metadata quorum: 2 of its 3 voters are alive", 0, 0},
        {WARNING, "clock_off", "The clock of node 2 is 9 s behind the others", 0, 0},
        {WARNING, "node_down", "Node 3 is down, or node 1 cannot reach it", 0, 0},
        {WARNING, "at_risk", "One more failure takes partitions offline", 29, 16},
        {WARNING, "backup_behind", "The newest complete restore point is 51 s old", 0, 0},
        {WARNING, "move_stalled", "Moves are stalled, because the throttle is below the incoming rate: 1 MB/s", 0, 0},
        {NOTE, "one_replica", "Partitions with one replica are lost if its disk fails", 3, 0},
        {0},
    };

    expect(3, 1, all,
           "Node 3 is down: 1 partition is offline [3 > 0 1 4 5]\n"
           "The clock of node 2 is 9 s behind the others [2 >]\n"
           "Moves are stalled, because the throttle is below the incoming rate [6 >]\n"
           "Partitions with one replica are lost if its disk fails [7 >]\n");
    expect(3, 1, (const struct finding[]){all[2], all[3], all[4], all[5], {0}},
           "Node 3 is down: one more failure takes partitions offline [1 > 2]\n"
           "The clock of node 2 is 9 s behind the others [0 >]\n"
           "The newest complete restore point is 51 s old [3 >]\n");
    expect(3, 0, (const struct finding[]){all[0], all[4], {0}},
           "Partitions have no leader reachable from node 1 [0 >]\nOne more failure takes partitions offline [1 >]\n");
}

static void without_a_quorum_the_answering_node_may_be_cut_off(void **state)
{
    const struct finding all[] = {
        {ERROR, "metadata_no_quorum", "The metadata group does not answer", 0, 0},
        {ERROR, "leaderless", "Partitions have no leader reachable from node 1", 31, 16},
        {WARNING, "node_down", "Node 2 is down, or node 1 cannot reach it", 0, 0},
        {WARNING, "node_down", "Node 3 is down, or node 1 cannot reach it", 0, 0},
        {0},
    };

    expect(3, 2, all, "Nodes 2 and 3 are down or unreachable from node 1: 15 partitions are offline [2 3 > 0 1]\n");
    expect(18, 6, all + 2, "6 of 18 nodes are down [0 1 >]\n");
}

static void a_full_disk_explains_only_the_log_of_its_node(void **state)
{
    const struct finding all[] = {
        {ERROR, "disk_full", "The file system of node 1 is full: 3 MiB are free", 0, 0},
        {ERROR, "log_full", "The log of node 1 is full, and refuses records", 0, 0},
        {ERROR, "log_full", "The log of node 12 is full, and refuses records", 0, 0},
        {ERROR, "log_full", "The log of node 2 is full, and refuses records", 0, 0},
        {WARNING, "node_down", "Node 13 is down, or node 1 cannot reach it", 0, 0},
        {0},
    };

    expect(13, 1, all,
           "The file system of node 1 is full: new records are refused [0 > 1]\n"
           "The log of node 12 is full, and refuses records (and 1 more like it) [2 3 >]\n"
           "Node 13 is down [4 >]\n");
    const struct finding refused = {ERROR, "at_risk", "Too few of their replicas have room", 3, 0};
    expect(13, 1, (const struct finding[]){refused, all[1], all[4], {0}},
           "The log of node 1 is full, and refuses records: 3 partitions take no writes [1 > 0]\n"
           "Node 13 is down [2 >]\n");
}

static void a_running_node_is_not_called_down(void **state)
{
    const struct finding all[] = {
        {WARNING, "node_down", "Node 3 is running, but node 1 cannot reach it", 0, 0},
        {WARNING, "node_flapping", "Node 3 loses contact with the other nodes again and again", 0, 0},
        {0},
    };

    expect(3, 1, (const struct finding[]){all[0], {0}}, "Node 3 is running, but node 1 cannot reach it [0 >]\n");
    expect(3, 1, all, "Node 3 loses contact with the other nodes again and again [1 > 0]\n");
}

static void a_failing_bucket_is_one_problem(void **state)
{
    const struct finding all[] = {
        {ERROR, "tier_records_refused", "Tiered partitions refuse records", 0, 0},
        {WARNING, "group_stopped", "Consumer group \"a\" has no members any more", 0, 0},
        {WARNING, "tier_upload_failing", "Node 1 cannot upload the segments of tiered topics: connection refused", 0,
         0},
        {WARNING, "backup_failing", "No restore point can be taken: connection refused", 0, 0},
        {WARNING, "tier_upload_failing", "Node 2 cannot upload the segments of tiered topics: connection refused", 0,
         0},
        {0},
    };

    expect(3, 0, all,
           "No restore point can be taken: tiered topics refuse new records [3 > 0 2 4]\n"
           "Consumer group \"a\" has no members any more [1 >]\n");
    expect(3, 0, all + 1,
           "No restore point can be taken: tiered topics cannot upload either [2 > 1 3]\n"
           "Consumer group \"a\" has no members any more [0 >]\n");
}

static void each_consumer_group_is_its_own_problem(void **state)
{
    const struct finding all[] = {
        {WARNING, "group_lag_objective", "Share group \"a\\\": b\" is 5 min behind", 0, 0},
        {WARNING, "group_stalled", "Share group \"a\\\": b\" has been stalled for 5 min, which member x reads", 0, 0},
        {WARNING, "group_lag_objective", "Consumer group \"a\\\": c\" is 5 min behind", 0, 0},
        {WARNING, "group_stalled", "Consumer group \"a\" has been stalled for 2 min: its members have left", 0, 0},
        {WARNING, "group_stalled", "Consumer group \"cut off", 0, 0},
        {0},
    };

    expect(3, 0, all,
           "Share group \"a\\\": b\" has been stalled for 5 min [1 > 0]\n"
           "Consumer group \"a\\\": c\" is 5 min behind [2 >]\n"
           "Consumer group \"a\" has been stalled for 2 min [3 >]\n"
           "Consumer group \"cut off [4 >]\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_node_down_explains_its_consequences_only),
        cmocka_unit_test(without_a_quorum_the_answering_node_may_be_cut_off),
        cmocka_unit_test(a_full_disk_explains_only_the_log_of_its_node),
        cmocka_unit_test(a_running_node_is_not_called_down),
        cmocka_unit_test(a_failing_bucket_is_one_problem),
        cmocka_unit_test(each_consumer_group_is_its_own_problem),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
