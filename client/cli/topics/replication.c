#include "client/cli/topics/replication.h"

#include <stdlib.h>
#include <string.h>

#include "client/cli/cluster/moves.h"
#include "client/cli/cluster/planning.h"
#include "client/cli/output/json.h"
#include "proto/api/change_review.h"

#define COORDINATORS_MAX 64 /* partitions of __consumer_offsets */

/* __consumer_offsets cannot be described, so a dry run shows which of its partitions exist. If none does, the count is
 * 1, and the move of that partition reports it. */
static int count_coordinators(struct cli *cli, uint32_t replicas, uint32_t *count, struct cairn_error *error)
{
    struct cairn_move goals[COORDINATORS_MAX];
    int rv;

    for (uint32_t i = 0; i < COORDINATORS_MAX; i++) {
        goals[i] = (struct cairn_move){.topic = "__consumer_offsets", .partition = i, .replicas = replicas};
    }
    rv = cairn_admin_start_moves(cli->client, goals, COORDINATORS_MAX, true, cli_left_ms(cli), error);
    *count = 1;
    while (*count < COORDINATORS_MAX && goals[*count].result.code != CAIRN_ERR_UNKNOWN_TOPIC) {
        (*count)++;
    }
    return rv;
}

int replication_alter(struct cli *cli, const char *name, const struct replication_args *a)
{
    uint32_t replicas = a->replicas;
    struct cairn_move *goals;
    struct cairn_topic_info *info;
    struct cairn_error error;
    uint32_t n;
    int rv;

    if (strcmp(name, "__consumer_offsets") == 0) {
        if (count_coordinators(cli, replicas, &n, &error) != 0) {
            return cli_fail(&error);
        }
    } else {
        if (cairn_admin_describe_topic(cli->client, name, cli_left_ms(cli), &info, &error) != 0) {
            return cli_fail(&error);
        }
        n = info->partition_count;
        cairn_topic_info_free(info);
    }
    goals = calloc(n, sizeof *goals);
    if (goals == NULL) {
        (void)fprintf(stderr, "cairn: out of memory\n");
        return EXIT_FAILED;
    }
    for (uint32_t i = 0; i < n; i++) {
        goals[i] = (struct cairn_move){.topic = name, .partition = i, .replicas = replicas};
    }
    rv = planning_set_replicas(cli, goals, n, a->force, a->dry_run);
    if (rv != EXIT_OK) {
        free(goals);
        return rv;
    }
    rv = cairn_admin_start_moves(cli->client, goals, n, a->dry_run, cli_left_ms(cli), &error);
    for (uint32_t i = 0; i < n && rv == 0; i++) {
        error = goals[i].result;
        rv = error.code;
    }
    if (rv != 0) {
        rv = cli_fail(&error);
    } else {
        cli_warn_on_stderr(warning_of_replicas(replicas));
        rv = a->wait && !a->dry_run ? moves_follow(cli, goals, n) : EXIT_OK;
    }
    free(goals);
    return rv;
}

/* Fails with the first move that is refused. */
static int start_all(struct cli *cli, struct cairn_move *moves, size_t n, bool dry_run)
{
    struct cairn_error error;

    if (n > 0 && cairn_admin_start_moves(cli->client, moves, n, dry_run, cli->timeout_ms, &error) != 0) {
        return cli_fail(&error);
    }
    for (const struct cairn_move *m = moves; m < moves + n; m++) {
        if (m->result.code != 0) {
            (void)fprintf(stderr, "cairn: %s/%u: %s\n%s\n", m->topic, m->partition, m->result.text,
                          dry_run ? "Nothing was changed." : "Other partitions may have changed. Repeat the command.");
            return EXIT_FAILED;
        }
    }
    return EXIT_OK;
}

/* Changes nothing unless a dry run accepts all @moves. */
static int check_and_start_all(struct cli *cli, const struct replication_args *a, struct cairn_move *moves, size_t n,
                               size_t shrinking)
{
    char question[96];
    int rv = planning_set_replicas(cli, moves, n, a->force, a->dry_run);

    cli_limit(0);
    if (rv == EXIT_OK) {
        rv = start_all(cli, moves, n, true);
    }
    if (rv != EXIT_OK || a->dry_run) {
        return rv;
    }
    (void)snprintf(question, sizeof question, "Remove replicas from %zu partition%s?", shrinking,
                   shrinking == 1 ? "" : "s");
    rv = cli_confirm(cli, a->yes || shrinking == 0, question);
    if (rv != EXIT_OK) {
        return rv;
    }
    cli_limit(0); /* each request has a time limit of its own */
    return start_all(cli, moves, n, false);
}

static void print_all_altered(const struct cli *cli, const struct replication_args *a, const struct cairn_move *moves,
                              size_t n)
{
    json_t *topics = json_array();

    for (size_t i = 0; i < n; i++) {
        if (i == 0 || strcmp(moves[i].topic, moves[i - 1].topic) != 0) {
            json_array_append_new(topics, json_pack("{s:s, s:b}", "topic", moves[i].topic, "altered", !a->dry_run));
            if (!cli->json) {
                printf(a->dry_run ? "Topic %s could be altered.\n" : "Altered topic %s.\n", moves[i].topic);
            }
        }
    }
    if (cli->json) {
        json_print(json_incref(topics));
    } else if (n == 0) {
        printf("Every topic already has %u replica%s.\n", a->replicas, a->replicas == 1 ? "" : "s");
    } else if (!a->dry_run && !a->wait) {
        printf("To follow the change: cairn rebalance describe --wait\n");
    }
    json_decref(topics);
}

/* A topic that has so many replicas already must not get more as nodes join. One partition stores that for all. */
static int keep_numbers(struct cli *cli, const struct cairn_survey *s, uint32_t replicas)
{
    struct cairn_move *moves = calloc(s->partition_count + 1, sizeof *moves);
    size_t n = 0;

    if (moves == NULL) {
        (void)fprintf(stderr, "cairn: out of memory\n");
        return EXIT_FAILED;
    }
    for (const struct cairn_survey_partition *p = s->partitions; p < s->partitions + s->partition_count; p++) {
        if (p->partition == 0 && p->replicas.count == replicas && p->move[0] == '\0' && p->leader_node != 0) {
            moves[n++] = (struct cairn_move){.topic = p->topic, .replicas = replicas};
        }
    }
    int rv = start_all(cli, moves, n, false);
    free(moves);
    return rv;
}

int replication_alter_all(struct cli *cli, const struct replication_args *a)
{
    struct cairn_survey *s;
    struct cairn_move *moves;
    size_t shrinking = 0;
    size_t n = 0;
    int rv = survey_ask(cli, CAIRN_SURVEY_PARTITIONS, &s);

    if (rv != EXIT_OK) {
        return rv;
    }
    moves = calloc(s->partition_count + 1, sizeof *moves);
    if (moves == NULL || s->stale) {
        (void)fprintf(stderr, "cairn: %s\n",
                      s->stale ? "the metadata group does not answer: see cairn cluster check" : "out of memory");
        rv = EXIT_FAILED;
    }
    for (size_t i = 0; rv == EXIT_OK && i < s->partition_count; i++) {
        const struct cairn_survey_partition *p = &s->partitions[i];
        if (p->replicas.count != a->replicas) {
            moves[n++] = (struct cairn_move){.topic = p->topic, .partition = p->partition, .replicas = a->replicas};
            shrinking += p->replicas.count > a->replicas;
        }
    }
    if (rv == EXIT_OK) {
        rv = check_and_start_all(cli, a, moves, n, shrinking);
    }
    if (rv == EXIT_OK && !a->dry_run) {
        rv = keep_numbers(cli, s, a->replicas);
    }
    if (rv == EXIT_OK && a->wait && !a->dry_run) {
        rv = moves_follow(cli, moves, n);
    }
    if (rv == EXIT_OK) {
        cli_warn_on_stderr(warning_of_replicas(a->replicas));
        print_all_altered(cli, a, moves, n);
    }
    free(moves);
    cairn_survey_free(s);
    return rv;
}
