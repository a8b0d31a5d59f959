/* cairn rebalance plan|apply */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/cluster/moves.h"
#include "client/cli/cluster/plan_document.h"
#include "client/cli/commands/commands.h"
#include "proto/api/planner.h"
#include "proto/base/text.h"

#define GOALS_HELP "what to balance: racks, load, replicas, bytes, leaders (all of them)"

#define PLAN_MAX_BYTES (1u << 30)
#define PLAN_ADVICE "To make one: cairn rebalance plan --output FILE\n"

struct rebalance_args {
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
    static const char *const words[] = {"racks", "replicas", "bytes", "leaders", "load"}; /* as in enum plan_goal */
    unsigned goals = 0;

    do {
        size_t length = strcspn(text, ",");
        unsigned goal = 0;
        for (unsigned i = 0; i < sizeof words / sizeof words[0]; i++) {
            goal |= (unsigned)(strlen(words[i]) == length && strncmp(words[i], text, length) == 0) << i;
        }
        if (goal == 0) {
            return 0;
        }
        goals |= goal;
        text += length;
    } while (*text++ == ',');
    return goals;
}

/* NULL: the reason was printed. */
static json_t *read_plan(const char *file)
{
    char errmsg[ERRMSG_SIZE];
    json_error_t error;
    json_t *document;
    char *text;

    if (text_read_file(file, PLAN_MAX_BYTES, &text, errmsg) != 0) {
        fprintf(stderr, "cairn: %s: %s. " PLAN_ADVICE, escaped(file), errmsg);
        return NULL;
    }
    text_blank_json_comments(text);
    document = json_loads(text, JSON_REJECT_DUPLICATES, &error);
    free(text);
    if (document == NULL) {
        fprintf(stderr, "cairn: %s, line %d: %s. " PLAN_ADVICE, escaped(file), error.line, escaped(error.text));
    }
    return document;
}

static bool is_for_cluster(const json_t *document, const char *file, const struct cairn_survey *s)
{
    const char *cluster = json_string_value(json_object_get(document, "cluster_id"));
    char id[37];

    id_text(s->cluster_id, id);
    if (cluster == NULL || strcmp(cluster, id) != 0) {
        fprintf(stderr, "cairn: %s: this is not a plan for this cluster. " PLAN_ADVICE, escaped(file));
        return false;
    }
    return true;
}

/* The plan in @file, or without a file a new one. */
static int get_plan(struct cli *cli, const struct rebalance_args *a, const char *file, json_t **document)
{
    unsigned goals = a->goals != NULL ? parse_goals(a->goals) : PLAN_ALL;
    struct cairn_survey *s;
    int rv;

    if (goals == 0) {
        return cli_usage(cli->command, "--goals: \"%s\" is not allowed, only racks, load, replicas, bytes and leaders",
                         a->goals);
    }
    if (file != NULL) { /* first, because the time to read a large plan is not the cluster's */
        *document = read_plan(file);
        if (*document == NULL) {
            return EXIT_FAILED;
        }
        cli_answered(cli);
    }
    rv = survey_ask(cli, file != NULL ? 0 : CAIRN_SURVEY_PARTITIONS, &s);
    if (rv != EXIT_OK) {
        json_decref(*document);
        return rv;
    }
    if (s->stale) {
        fprintf(stderr,
                "cairn: the metadata group has no quorum, so nothing can move. To see why: cairn cluster check\n");
        rv = EXIT_UNREACHABLE;
    } else if (file != NULL) {
        rv = is_for_cluster(*document, file, s) ? EXIT_OK : EXIT_FAILED;
    } else if ((*document = document_plan(admin_answer_of(s), goals, a->pace.throttle)) == NULL) {
        fprintf(stderr, "cairn: out of memory\n");
        rv = EXIT_FAILED;
    }
    cairn_survey_free(s);
    if (rv != EXIT_OK) {
        json_decref(*document);
    }
    return rv;
}

/* ---- plan -------------------------------------------------------------------------------------------------------- */

static const struct arg plan_table[] = {
    {"goals", 0, ARG_TEXT, offsetof(struct rebalance_args, goals), "GOAL[,..]", GOALS_HELP},
    {"output", 'o', ARG_TEXT, offsetof(struct rebalance_args, file), "FILE", "save the plan for \"rebalance apply\""},
    {"throttle", 0, ARG_SIZE, offsetof(struct rebalance_args, pace.throttle), "BYTES",
     "estimate the duration with this throttle"},
    {0},
};

static int run_plan(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct rebalance_args a = {0};
    json_t *document = NULL;
    int rv = cli_begin(cli, command, argc, argv, &a, NULL, NULL);

    if (rv >= 0 || (rv = get_plan(cli, &a, NULL, &document)) != EXIT_OK) {
        return rv;
    }
    if (a.file != NULL && json_dump_file(document, a.file, JSON_INDENT(2)) != 0) {
        fprintf(stderr, "cairn: %s cannot be written: %s\n", a.file, strerror(errno));
        rv = EXIT_FAILED;
    } else if (cli->json) {
        json_print(json_incref(document));
    } else {
        plan_print(cli, document);
        if (json_array_size(json_object_get(document, "moves")) > 0) {
            printf("To run it%s: cairn rebalance apply %s\n",
                   a.file != NULL ? "" : ", save it with --output FILE, and then", a.file != NULL ? a.file : "FILE");
        }
    }
    json_decref(document);
    return rv;
}

const struct command command_rebalance_plan = {
    .name = "rebalance plan",
    .summary = "Show the moves that would balance the cluster",
    .examples =
        "  cairn rebalance plan\n  cairn rebalance plan --output plan.json\n  cairn rebalance plan --goals leaders\n",
    .notes = "It changes nothing. The goals, by priority: free disk space, racks, load, replica counts, bytes, "
             "leaders. The plan copies only what they require. The first node of a partition is its preferred leader.",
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
    {"detach", 0, ARG_FLAG, offsetof(struct rebalance_args, no_wait), NULL, NULL},
    ARG_DEFAULT_WAIT(offsetof(struct rebalance_args, no_wait)),
    {"dry-run", 0, ARG_FLAG, offsetof(struct rebalance_args, dry_run), NULL, "only show which moves would be skipped"},
    {"yes", 'y', ARG_FLAG, offsetof(struct rebalance_args, yes), NULL, "do not ask for confirmation"},
    {0},
};

static int carry_out(struct cli *cli, const struct rebalance_args *a, struct cairn_move *moves, size_t n)
{
    json_t *skipped = json_array();
    bool waits = !a->dry_run && !a->no_wait;
    int rv = cli_confirm(cli, a->yes || a->dry_run || n == 0, "Start these moves?");
    size_t begun;

    rv = rv != EXIT_OK ? rv : moves_set_pace(cli, &a->pace, NULL, a->dry_run);
    rv = rv != EXIT_OK ? rv : moves_begin(cli, moves, n, a->dry_run, skipped);
    begun = n - json_array_size(skipped);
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
        json_print(json_pack("{s:I, s:O, s:b}", "moves", (json_int_t)begun, "skipped", skipped, "arrived", waits));
    }
    json_decref(skipped);
    return rv;
}

static int run_apply(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct rebalance_args a = {0};
    struct cairn_move *moves;
    json_t *document = NULL;
    size_t n;
    int operands;
    int rv = cli_parse(cli, command, argc, argv, &a, &operands);

    if (rv >= 0) {
        return rv;
    }
    rv = argc - operands + (a.goals != NULL) > 1 ? cli_usage(command, "give one plan, or --goals") : cli_open(cli);
    if (rv != EXIT_OK || (rv = get_plan(cli, &a, operands < argc ? argv[operands] : NULL, &document)) != EXIT_OK) {
        return rv;
    }
    moves = plan_moves(document, &n);
    if (moves == NULL) {
        fprintf(stderr, "cairn: the moves of this plan cannot be read. To make a new one: cairn rebalance plan\n");
    } else if (!cli->json) {
        plan_print(cli, document);
        fflush(stdout);
    }
    rv = moves != NULL ? carry_out(cli, &a, moves, n) : EXIT_FAILED;
    free(moves);
    json_decref(document);
    return rv;
}

const struct command command_rebalance_apply = {
    .name = "rebalance apply",
    .summary = "Run a plan, and follow its moves",
    .operands = "[FILE]",
    .examples = "  cairn rebalance apply --yes\n  cairn rebalance apply plan.json --throttle 100M --concurrency 4\n",
    .notes =
        "Without a file it makes a plan. It shows the plan and asks. Partitions that have changed since the plan was "
        "made are skipped and reported. The moves run in the cluster, so Ctrl-C stops only the progress display.",
    .args = apply_table,
    .run = run_apply,
};
