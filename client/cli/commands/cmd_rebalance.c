/* cairn rebalance plan|apply */
#include <errno.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/cluster/moves.h"
#include "client/cli/cluster/plan_document.h"
#include "client/cli/cluster/plan_file.h"
#include "client/cli/cluster/planning.h"
#include "client/cli/cluster/throttle.h"
#include "client/cli/commands/commands.h"
#include "client/cli/output/private_file.h"
#include "proto/api/change_review.h"
#include "proto/plan/plan.h"
#include "proto/plan/plan_explain.h"

#define GOALS_HELP "what to balance: racks, load, topics, replicas, bytes, leaders (all of them)"
#define WIDE_HELP "show the reasons and how full the logs get, as on a terminal"

#define BALANCED "No move would improve the cluster's balance."
#define UNCHANGED "No partition changes."
#define NO_COPY_LIMIT UINT64_MAX

struct rebalance_args {
    struct arg_list removed;
    struct arg_list replicas;
    struct arg_list topics;
    struct arg_list excluded;
    uint64_t max_copy;
    bool force;
    bool wide;
    const char *goals;
    const char *file;
    struct moves_pace pace;
    bool yes;
    bool dry_run;
    bool no_wait;
};

/* 0: a word is not known. */
static unsigned parse_goals(const char *text)
{
    unsigned goals = 0;

    do {
        size_t length = strcspn(text, ",");
        unsigned goal = 0;
        for (unsigned known = 1; known < PLAN_ALL; known *= 2) {
            const char *name = plan_goal_name(known);
            if (strlen(name) == length && strncmp(name, text, length) == 0) {
                goal = known;
            }
        }
        if (goal == 0) {
            return 0;
        }
        goals |= goal;
        text += length;
    } while (*text++ == ',');
    return goals;
}

/* ---- a new plan -------------------------------------------------------------------------------------------------- */

/* Adds the nodes of one --remove-node to @removed, which has a place for each node of @s. */
static int take_removed(const struct cli *cli, const struct cairn_survey *s, const char *text, uint32_t *removed)
{
    do {
        size_t length = strcspn(text, ",");
        char word[24];
        int64_t node;
        size_t i = 0;

        snprintf(word, sizeof word, "%.*s", (int)length, text);
        int rv = cli_number(cli->command, "remove-node", word, 1, UINT32_MAX, &node);
        if (rv != EXIT_OK) {
            return rv;
        }
        while (i < s->node_count && s->nodes[i].info.node != node) {
            i++;
        }
        if (i == s->node_count) {
            fprintf(stderr, "cairn: node %s is not part of the cluster: see \"cairn node list\"\n", word);
            return EXIT_FAILED;
        }
        removed[i] = (uint32_t)node;
        text += length;
    } while (*text++ == ',');
    return EXIT_OK;
}

/* Sets the replication of the topics that match @glob or, if that is 0, whether they are excluded. */
static int set_option(const struct cairn_survey *s, const char *glob, struct plan_option value,
                      struct plan_option *options)
{
    bool matches = false;

    for (size_t i = 0; i < s->partition_count; i++) {
        if (fnmatch(glob, s->partitions[i].topic, 0) != 0) {
            continue;
        }
        matches = true;
        if (value.replication != 0) {
            options[i].replication = value.replication;
        } else {
            options[i].excluded = value.excluded;
        }
    }
    if (!matches && value.excluded) {
        cli_warnf("no topic matches \"%s\"", glob);
    } else if (!matches) {
        fprintf(stderr, "cairn: no topic matches \"%s\"\n", escaped(glob));
    }
    return matches || value.excluded ? EXIT_OK : EXIT_FAILED;
}

static int take_replicas(const struct cli *cli, const struct cairn_survey *s, const char *text,
                         struct plan_option *options)
{
    const char *equals = strchr(text, '=');
    char glob[300];
    int64_t count;

    if (equals == NULL) {
        return cli_usage(cli->command, "--replicas: \"%s\" is not allowed, only TOPIC=N, such as orders=3", text);
    }
    int rv = cli_number(cli->command, "replicas", equals + 1, 1, CAIRN_REPLICAS_MAX, &count);
    if (rv != EXIT_OK) {
        return rv;
    }
    cli_warn(warning_of_replicas(count));
    snprintf(glob, sizeof glob, "%.*s", (int)(equals - text), text);
    return set_option(s, glob, (struct plan_option){.replication = (uint32_t)count}, options);
}

static int take_options(const struct cli *cli, const struct rebalance_args *a, const struct cairn_survey *s,
                        struct plan_option *options, uint32_t *removed)
{
    int rv = EXIT_OK;

    for (size_t i = 0; i < s->partition_count; i++) {
        options[i].excluded = a->topics.count > 0;
    }
    for (size_t i = 0; rv == EXIT_OK && i < a->topics.count; i++) {
        rv = set_option(s, a->topics.items[i], (struct plan_option){.excluded = false}, options);
    }
    for (size_t i = 0; rv == EXIT_OK && i < a->excluded.count; i++) {
        rv = set_option(s, a->excluded.items[i], (struct plan_option){.excluded = true}, options);
    }
    for (size_t i = 0; rv == EXIT_OK && i < a->replicas.count; i++) {
        rv = take_replicas(cli, s, a->replicas.items[i], options);
    }
    for (size_t i = 0; rv == EXIT_OK && i < a->removed.count; i++) {
        rv = take_removed(cli, s, a->removed.items[i], removed);
    }
    return rv;
}

static int ask_cluster(struct cli *cli, struct cairn_survey **s)
{
    int rv = survey_ask(cli, CAIRN_SURVEY_PARTITIONS, s);

    if (rv == EXIT_OK && (*s)->stale) {
        fprintf(stderr,
                "cairn: the metadata group has no quorum, so nothing can move. To see why: cairn cluster check\n");
        cairn_survey_free(*s);
        return EXIT_UNREACHABLE;
    }
    return rv;
}

static bool only_required(const struct rebalance_args *a)
{
    return a->goals == NULL && a->removed.count + a->replicas.count > 0;
}

static int make_plan(struct cli *cli, const struct rebalance_args *a, json_t **document)
{
    unsigned goals = a->goals != NULL ? parse_goals(a->goals) : PLAN_ALL;
    struct cairn_survey *s;

    if (goals == 0) {
        return cli_usage(cli->command,
                         "--goals: \"%s\" is not allowed, only racks, load, topics, replicas, bytes and leaders", a->goals);
    }
    int rv = ask_cluster(cli, &s);
    if (rv != EXIT_OK) {
        return rv;
    }
    struct plan_option *options = calloc(s->partition_count + 1, sizeof *options);
    uint32_t *removed = calloc(s->node_count, sizeof *removed);
    const struct plan_params request = {.goals = only_required(a) ? 0 : goals,
                                         .removed = removed,
                                         .n_removed = a->removed.count > 0 ? s->node_count : 0,
                                         .options = options,
                                         .limits_copies = a->max_copy <= INT64_MAX,
                                         .copy_bytes_max = (int64_t)a->max_copy,
                                         .throttle = a->pace.throttle};
    if (options != NULL && removed != NULL) {
        rv = take_options(cli, a, s, options, removed);
        *document = rv == EXIT_OK ? document_plan(admin_answer_of(s), &request) : NULL;
    }
    if (rv == EXIT_OK && *document == NULL) {
        fprintf(stderr, "cairn: out of memory\n");
        rv = EXIT_FAILED;
    }
    free(options);
    free(removed);
    cairn_survey_free(s);
    return rv;
}

/* ---- plan -------------------------------------------------------------------------------------------------------- */

static const struct arg plan_table[] = {
    {"goals", 0, ARG_TEXT, offsetof(struct rebalance_args, goals), "GOAL[,..]", GOALS_HELP},
    {"remove-node", 0, ARG_LIST, offsetof(struct rebalance_args, removed), "NODE[,..]",
     "move all replicas away from these nodes"},
    {"replicas", 0, ARG_LIST, offsetof(struct rebalance_args, replicas), "TOPIC=N",
     "change a topic's replication factor; can be repeated"},
    {"topic", 't', ARG_LIST, offsetof(struct rebalance_args, topics), "NAME",
     "move only this topic; may contain the wildcards * and ?; can be repeated"},
    {"exclude-topic", 0, ARG_LIST, offsetof(struct rebalance_args, excluded), "NAME",
     "do not move this topic; may contain wildcards; can be repeated"},
    {"max-copy", 0, ARG_SIZE, offsetof(struct rebalance_args, max_copy), "BYTES", "copy at most so much, such as 200G"},
    {"wide", 0, ARG_FLAG, offsetof(struct rebalance_args, wide), NULL, WIDE_HELP},
    {"output", 'o', ARG_TEXT, offsetof(struct rebalance_args, file), "FILE",
     "save the plan for \"rebalance apply\"; - is standard output"},
    {"throttle", 0, ARG_SIZE, offsetof(struct rebalance_args, pace.throttle), "BYTES",
     "estimate the duration with this throttle"},
    {0},
};

static bool save_plan(const json_t *document, const char *path)
{
    FILE *out = private_file_replace(path);

    if (out == NULL) {
        return false;
    }
    bool written = json_dumpf(document, out, JSON_INDENT(2)) == 0;
    return fclose(out) == 0 && written;
}

static int run_plan(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct rebalance_args a = {.max_copy = NO_COPY_LIMIT};
    json_t *document = NULL;
    int rv = cli_begin(cli, command, argc, argv, &a, NULL, NULL);

    if (rv >= 0 || (rv = make_plan(cli, &a, &document)) != EXIT_OK) {
        return rv;
    }
    if (a.file != NULL && strcmp(a.file, "-") == 0) {
        json_print(json_incref(document));
        warnings_print(json_object_get(document, "warnings"));
        rv = cli->json ? EXIT_OK : planning_check_fit(document, true);
    } else if (a.file != NULL && !save_plan(document, a.file)) {
        fprintf(stderr, "cairn: %s cannot be written: %s\n", a.file, strerror(errno));
        rv = EXIT_FAILED;
    } else if (cli->json) {
        json_print(json_incref(document));
    } else {
        output_wrap(cli);
        plan_print(cli, document, a.wide, only_required(&a) ? UNCHANGED : BALANCED);
        if (json_array_size(json_object_get(document, "moves")) > 0) {
            printf("To run it%s: cairn rebalance apply %s\n",
                   a.file != NULL ? "" : ", save it with --output FILE, and then", a.file != NULL ? a.file : "FILE");
        }
        if (a.removed.count > 0) {
            printf("The plan only empties nodes. To remove them from the cluster: cairn node decommission NODE\n");
        }
        rv = planning_check_fit(document, true);
    }
    json_decref(document);
    return rv;
}

const struct command command_rebalance_plan = {
    .name = "rebalance plan",
    .summary = "Show the moves that would balance the cluster",
    .examples =
        "  cairn rebalance plan\n  cairn rebalance plan --output plan.json\n  cairn rebalance plan --goals leaders\n"
        "  cairn rebalance plan --topic 'orders*' --max-copy 200G\n",
    .notes = "It changes nothing. The goals, by priority: free disk space, racks, load, the spread of each topic, replica "
             "counts, bytes, leaders. The plan copies only what they require. With --remove-node or --replicas, it makes "
             "only that change, unless you also give --goals. The first node of a partition is its preferred leader. FILL, "
             "PEAK and AFTER show how full each log is now, at worst during the moves, and afterwards.\n\n"
             "In the JSON, each item of \"moves\" has a \"topic\" and a \"partition\", its nodes in \"from\" and "
             "\"to\", the \"copies\" and \"bytes\" that it needs, and a \"reason\". Its \"id\" and \"revision\" let "
             "\"rebalance apply\" notice that the partition has changed. You can delete moves, and edit \"to\".\n\n"
             "\"cluster_id\", \"goals\" and \"removed_nodes\" say what the plan was made for, and \"reason\" says why "
             "it is needed. Its totals are \"copies\", \"bytes\", and \"seconds_min\" to \"seconds\". Each item of \"nodes\" and "
             "\"racks\" has figures for \"before\" and \"after\", and a node's \"fill_percent\" counts its live data. "
             "\"load\" compares the busiest node with the mean, and \"too_hot\" lists the partitions that would "
             "overload any node.\n\n"
             "\"obstacles\" lists why the plan would be refused, \"unmet\" the goals that it misses, and \"warnings\" "
             "other risks. \"left_out\" counts the partitions that are moving or unhealthy, and \"new_leaders\" those "
             "whose load is not known yet. If there are any, or if \"unfinished\" is true, plan again later.",
    .args = plan_table,
    .run = run_plan,
};

/* ---- apply ------------------------------------------------------------------------------------------------------- */

static const struct arg apply_table[] = {
    {"goals", 0, ARG_TEXT, offsetof(struct rebalance_args, goals), "GOAL[,..]", "without a file: " GOALS_HELP},
    {"throttle", 0, ARG_SIZE, offsetof(struct rebalance_args, pace.throttle), "BYTES", MOVES_THROTTLE_HELP},
    {"concurrency", 0, ARG_U32, offsetof(struct rebalance_args, pace.concurrency), "N", MOVES_CONCURRENCY_HELP},
    {"no-wait", 0, ARG_FLAG, offsetof(struct rebalance_args, no_wait), NULL,
     "start the moves, and do not wait for them"},
    ARG_DEFAULT_WAIT(offsetof(struct rebalance_args, no_wait)),
    {"dry-run", 0, ARG_FLAG, offsetof(struct rebalance_args, dry_run), NULL, "only show which moves would be skipped"},
    {"wide", 0, ARG_FLAG, offsetof(struct rebalance_args, wide), NULL, WIDE_HELP},
    {"force", 0, ARG_FLAG, offsetof(struct rebalance_args, force), NULL, PLANNING_FORCE_HELP, ARG_DANGEROUS},
    {"yes", 'y', ARG_FLAG, offsetof(struct rebalance_args, yes), NULL, "do not ask for confirmation"},
    {0},
};

/* Only Kafka's JSON can name a partition that is moving. */
static void warn_of_replaced_moves(const struct cairn_move *moves, size_t n, json_t *warnings)
{
    size_t replaced = 0;

    for (const struct cairn_move *m = moves; m < moves + n; m++) {
        replaced += m->result.code == 0 && m->was_moving;
    }
    if (replaced > 0) {
        json_array_insert_new(warnings, 0, json_sprintf("This plan replaces moves that were in progress: %zu.", replaced));
    }
}

/* @warnings are those of the plan, which people have seen already. */
static int carry_out(struct cli *cli, const struct rebalance_args *a, struct cairn_move *moves, size_t n,
                     json_t *warnings)
{
    json_t *skipped = json_array();
    json_t *last_warnings = json_array();
    bool waits = !a->dry_run && !a->no_wait;
    int rv = cli_confirm(cli, a->yes || a->dry_run || n == 0, "Start these moves?");
    size_t begun;

    rv = rv != EXIT_OK ? rv : moves_set_pace(cli, &a->pace, NULL, a->dry_run);
    if (rv == EXIT_OK && a->pace.throttle != 0 && !a->dry_run) {
        json_array_append_new(last_warnings, throttle_stays(a->pace.throttle));
    }
    rv = rv != EXIT_OK ? rv : moves_begin(cli, moves, n, a->dry_run, skipped);
    begun = n - json_array_size(skipped);
    warn_of_replaced_moves(moves, n, last_warnings);
    if (rv == EXIT_OK && !cli->json && n > 0) {
        printf("Moves that %s: %zu of %zu.%s\n", a->dry_run ? "would begin" : "have begun", begun, n,
               a->no_wait ? " To follow them: cairn rebalance describe --wait" : "");
    }
    if (rv == EXIT_OK && waits && begun > 0) {
        rv = moves_follow(cli, moves, n);
        if (rv == EXIT_OK && !cli->json) {
            printf("The moves have finished. Leadership moves to the preferred leaders automatically.\n");
        }
    }
    if (rv == EXIT_OK && cli->json) {
        json_array_extend(warnings, last_warnings);
        json_print(json_pack("{s:I, s:O, s:b, s:O}", "moves", (json_int_t)begun, "skipped", skipped, "arrived", waits,
                             "warnings", warnings));
    }
    warnings_print(last_warnings);
    json_decref(last_warnings);
    json_decref(skipped);
    return rv;
}

/* Of a saved plan, only the moves count: it may be old or edited, so its figures are computed again. */
static json_t *review(const struct rebalance_args *a, const struct cairn_survey *s, const json_t *saved,
                      const struct cairn_move *moves, size_t n)
{
    uint32_t removed[PLAN_NODES_MAX];
    struct plan_params request = plan_saved_request(saved, removed);

    request.throttle = a->pace.throttle;
    json_t *shown = planning_describe(s, moves, n, request);
    plan_copy_reasons(saved, shown);
    plan_warn_of_fewer_replicas(shown);
    return shown;
}

/* @s: the cluster that a saved @document is reviewed for; NULL: it is new. */
static int apply(struct cli *cli, const struct rebalance_args *a, const struct cairn_survey *s, json_t *document)
{
    size_t n;
    struct cairn_move *moves = plan_moves(document, &n);

    if (moves == NULL) {
        fprintf(stderr, "cairn: the moves of this plan cannot be read. To make a new one: cairn rebalance plan\n");
        return EXIT_FAILED;
    }
    json_t *shown = s != NULL ? review(a, s, document, moves, n) : json_incref(document);
    const char *if_empty = json_array_size(json_object_get(shown, "goals")) > 0 ? BALANCED : UNCHANGED;
    if (shown != NULL && !cli->json) {
        plan_print(cli, shown, a->wide, n == 0 ? if_empty : NULL);
        fflush(stdout);
    }
    int rv = planning_check_fit(shown, a->force);
    if (rv == EXIT_OK) {
        rv = carry_out(cli, a, moves, n, json_object_get(shown, "warnings"));
    }
    json_decref(shown);
    free(moves);
    return rv;
}

static int apply_file(struct cli *cli, const struct rebalance_args *a, const char *path)
{
    struct cairn_survey *s;

    cli_limit(0); /* the time to read a large plan, or to wait for a pipe, is not the cluster's */
    json_t *content = plan_file_read(path);
    cli_answered(cli);
    int rv = content != NULL ? ask_cluster(cli, &s) : EXIT_FAILED;
    if (rv == EXIT_OK) {
        json_t *plan = plan_file_resolve(content, path, s);
        rv = plan != NULL ? apply(cli, a, s, plan) : EXIT_FAILED;
        json_decref(plan);
        cairn_survey_free(s);
    }
    json_decref(content);
    return rv;
}

static int run_apply(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct rebalance_args a = {.max_copy = NO_COPY_LIMIT};
    json_t *document = NULL;
    int operands;
    int rv = cli_parse(cli, command, argc, argv, &a, &operands);

    if (rv >= 0) {
        return rv;
    }
    rv = argc - operands + (a.goals != NULL) > 1 ? cli_usage(command, "give one plan, or --goals") : cli_open(cli);
    if (rv != EXIT_OK) {
        return rv;
    }
    if (operands < argc) {
        return apply_file(cli, &a, argv[operands]);
    }
    rv = make_plan(cli, &a, &document);
    if (rv == EXIT_OK) {
        rv = apply(cli, &a, NULL, document);
    }
    json_decref(document);
    return rv;
}

const struct command command_rebalance_apply = {
    .name = "rebalance apply",
    .summary = "Run a plan, and follow its moves",
    .operands = "[FILE]",
    .examples = "  cairn rebalance apply --yes\n  cairn rebalance apply plan.json --throttle 100M --concurrency 4\n"
                "  cairn rebalance plan --output - | cairn rebalance apply - --yes\n",
    .notes =
        "Without a file it makes a plan. It shows the plan with current figures, and asks. A plan that does not fit "
        "the disks is refused. Partitions that have changed since the plan was "
        "made are skipped and reported. The moves run in the cluster, so Ctrl-C stops only the progress display.\n\n"
        "FILE is a saved plan, or the JSON of kafka-reassign-partitions; - is standard input. You get a warning if it "
        "lowers a replication factor. Kafka's JSON lists \"partitions\", each with \"topic\", \"partition\" and "
        "\"replicas\"; \"log_dirs\" may only contain \"any\". One wrong entry there refuses the whole file.",
    .args = apply_table,
    .run = run_apply,
};
