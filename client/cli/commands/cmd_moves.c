/* cairn rebalance describe|pause|resume|cancel. They concern all moves, whoever has begun them. */
#include <stdlib.h>
#include <string.h>

#include "client/cli/cluster/moves.h"
#include "client/cli/cluster/throttle.h"
#include "client/cli/commands/commands.h"

struct moves_args {
    struct moves_pace pace;
    bool wait;
    bool stalled;
    bool yes;
    bool dry_run;
};

/* ---- status ------------------------------------------------------------------------------------------------------ */

static const struct arg status_table[] = {
    {"wait", 'w', ARG_FLAG, offsetof(struct moves_args, wait), NULL,
     "show a progress bar until all moves have finished"},
    ARG_DEFAULT_NO_WAIT(offsetof(struct moves_args, wait)),
    {0},
};

static void status_text(const struct cli *cli, const struct cairn_survey *s, double left_bytes, double bytes_per_s)
{
    static const char *const titles[] = {"PARTITION", "FROM", "TO", "STATE", "LEFT", "OF", "PER SECOND"};
    const struct cairn_survey_partition *end = s->partitions + s->partition_count;
    struct table *t = table_new(titles, "llltrrr");
    char cells[6][NODES_TEXT_SIZE];
    char name[300];
    size_t stalled = 0;
    bool all_measured = true;

    for (const struct cairn_survey_partition *p = s->partitions; p < end; p++) {
        all_measured &= p->measured;
        snprintf(name, sizeof name, "%s/%u", p->topic, p->partition);
        table_add(t, name, nodes_text(p->origin, cells[0]), nodes_text(p->replicas, cells[1]),
                  p->why[0] != '\0' ? coloured(cli, COLOUR_BAD, "STALLED", cells[2]) : p->move,
                  p->measured ? human_bytes((double)p->left_bytes, cells[3]) : "-",
                  p->measured ? human_bytes((double)p->move_bytes, cells[4]) : "-",
                  p->bytes_per_s > 0 ? human_bytes((double)p->bytes_per_s, cells[5]) : "-");
    }
    table_print(t, cli);
    table_free(t);
    printf("\nMoves: %zu. Left to copy: %s", s->partition_count,
           all_measured || left_bytes > 0 ? human_bytes(left_bytes, cells[0]) : "not known");
    if (bytes_per_s > 0) { /* a copy that waits for its turn has no rate */
        printf(", at %s/s", human_bytes(bytes_per_s, cells[1]));
    }
    printf(". Time left: %s.\n", bytes_per_s >= 1000 ? human_time(left_bytes / bytes_per_s, cells[2]) : "not known");
    for (const struct cairn_survey_partition *p = s->partitions; p < end; p++) {
        if (p->why[0] != '\0' && ++stalled <= CLI_REPEATED_LINES_MAX) {
            printf("%s/%u is stalled, because %s.\n  To do: %s\n", p->topic, p->partition, p->why, p->fix);
        }
    }
    if (stalled > CLI_REPEATED_LINES_MAX) {
        printf("%zu moves are stalled in all. To see them by cause: cairn cluster check\n", stalled);
    }
}

static json_t *automatic_json(const Cairn__Native__SurveyResponse *s)
{
    json_t *decisions = json_array();

    for (size_t i = 0; i < s->n_decisions; i++) {
        const Cairn__Native__RebalanceDecision *d = s->decisions[i];
        json_array_append_new(decisions, json_pack("{s:I, s:I, s:I, s:I, s:I, s:s}", "time_ms", (json_int_t)d->time_ms,
                                                   "node", (json_int_t)d->node, "partitions", (json_int_t)d->partitions,
                                                   "copies", (json_int_t)d->copies, "bytes", (json_int_t)d->bytes,
                                                   "reason", d->reason));
    }
    return json_pack("{s:s, s:s, s:o}", "state", s->auto_state[0] != '\0' ? s->auto_state : "unknown", "why",
                     s->auto_why, "decisions", decisions);
}

static void automatic_text(const struct cli *cli, const Cairn__Native__SurveyResponse *s)
{
    static const char *const titles[] = {"AGO", "PARTITIONS", "COPIES", "BYTES", "REASON"};
    struct table *t;
    char cells[4][HUMAN_SIZE];

    if (s->auto_why[0] != '\0') {
        printf("Automatic rebalancing is %s: %s\n",
               strcmp(s->auto_state, "cooling_down") == 0 ? "cooling down" : s->auto_state, s->auto_why);
    }
    if (s->n_decisions == 0) {
        return;
    }
    t = table_new(titles, "rrrrt");
    for (size_t i = 0; i < s->n_decisions; i++) {
        const Cairn__Native__RebalanceDecision *d = s->decisions[i];
        int64_t age_ms = wall_clock_ms() - d->time_ms;
        snprintf(cells[1], HUMAN_SIZE, "%u", d->partitions);
        snprintf(cells[2], HUMAN_SIZE, "%u", d->copies);
        table_add(t, human_time(age_ms > 0 ? (double)age_ms / 1000 : 0, cells[0]), cells[1], cells[2],
                  human_bytes((double)d->bytes, cells[3]), d->reason);
    }
    printf("\n");
    table_print(t, cli);
    table_free(t);
}

static int run_status(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct moves_args a = {0};
    struct cairn_survey *s;
    json_int_t left_bytes = 0;
    json_int_t bytes_per_s = 0;
    int rv = cli_begin(cli, command, argc, argv, &a, NULL, NULL);

    output_wrap(cli);
    if (rv >= 0 || (a.wait && (rv = moves_follow(cli, NULL, 0)) != EXIT_OK) ||
        (rv = survey_ask(cli, CAIRN_SURVEY_MOVING | CAIRN_SURVEY_FINDINGS, &s)) != EXIT_OK) {
        return rv;
    }
    if (survey_check_view(s->node_count, s->stale) != EXIT_OK) {
        cairn_survey_free(s);
        return EXIT_FAILED;
    }
    json_t *warnings = throttle_warnings(s);
    for (size_t i = 0; i < s->partition_count; i++) {
        left_bytes += (json_int_t)s->partitions[i].left_bytes;
        bytes_per_s += (json_int_t)s->partitions[i].bytes_per_s;
    }
    if (cli->json) {
        json_print(json_pack("{s:I, s:I, s:o, s:o, s:O}", "bytes_left", left_bytes, "bytes_per_s", bytes_per_s, "moves",
                             survey_partitions_json(s), "automatic", automatic_json(admin_answer_of(s)), "warnings",
                             warnings));
    } else if (s->partition_count > 0) {
        status_text(cli, s, (double)left_bytes, (double)bytes_per_s);
    } else {
        printf("No partition moves.\n");
    }
    if (!cli->json) {
        automatic_text(cli, admin_answer_of(s));
    }
    warnings_print(warnings);
    json_decref(warnings);
    cairn_survey_free(s);
    return EXIT_OK;
}

const struct command command_rebalance_describe = {
    .name = "rebalance describe",
    .summary = "Show the progress of partition moves, and why any are stalled",
    .examples = "  cairn rebalance describe\n  cairn rebalance describe --wait\n",
    .args = status_table,
    .run = run_status,
};

/* ---- pause, resume ----------------------------------------------------------------------------------------------- */

static const struct arg resume_table[] = {
    {"throttle", 0, ARG_SIZE, offsetof(struct moves_args, pace.throttle), "BYTES", MOVES_THROTTLE_HELP},
    {"concurrency", 0, ARG_U32, offsetof(struct moves_args, pace.concurrency), "N", MOVES_CONCURRENCY_HELP},
    {"wait", 'w', ARG_FLAG, offsetof(struct moves_args, wait), NULL, "wait until all moves have finished"},
    ARG_DEFAULT_NO_WAIT(offsetof(struct moves_args, wait)),
    {0},
};

static int run_pace(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct moves_args a = {0};
    bool pause = command == &command_rebalance_pause;
    int rv = cli_begin(cli, command, argc, argv, &a, NULL, NULL);

    if (rv >= 0 || (rv = moves_set_pace(cli, &a.pace, pause ? "true" : "", false)) != EXIT_OK ||
        (a.wait && (rv = moves_follow(cli, NULL, 0)) != EXIT_OK)) {
        return rv;
    }
    json_t *warnings = a.pace.throttle != 0 ? json_pack("[o]", throttle_stays(a.pace.throttle)) : json_array();
    if (cli->json) {
        json_print(json_pack("{s:b, s:O}", "paused", pause, "warnings", warnings));
    } else if (a.wait) {
        printf("The moves have finished.\n");
    } else {
        printf(pause ? "Moves are paused. To resume: cairn rebalance resume\n"
                     : "Moves are resumed. To follow them: cairn rebalance describe --wait\n");
    }
    warnings_print(warnings);
    json_decref(warnings);
    return EXIT_OK;
}

const struct command command_rebalance_pause = {
    .name = "rebalance pause",
    .summary = "Pause partition moves, keeping the data copied so far",
    .examples = "  cairn rebalance pause\n",
    .notes = "A move that has copied everything still completes. Repairs, the replacement of dead nodes' replicas, and "
             "decommissions continue.",
    .run = run_pace,
};

const struct command command_rebalance_resume = {
    .name = "rebalance resume",
    .summary = "Resume partition moves, optionally with another throttle",
    .examples = "  cairn rebalance resume\n  cairn rebalance resume --throttle 200M\n",
    .args = resume_table,
    .run = run_pace,
};

/* ---- cancel ------------------------------------------------------------------------------------------------------ */

static const struct arg cancel_table[] = {
    {"stalled", 0, ARG_FLAG, offsetof(struct moves_args, stalled), NULL, "only the moves that are stalled"},
    {"dry-run", 0, ARG_FLAG, offsetof(struct moves_args, dry_run), NULL, "only show how many would be cancelled"},
    {"yes", 'y', ARG_FLAG, offsetof(struct moves_args, yes), NULL, "do not ask for confirmation"},
    {0},
};

static int cancel(struct cli *cli, const struct moves_args *a, const struct cairn_survey *s, struct cairn_move *moves)
{
    json_t *skipped = json_array();
    char question[96];
    size_t automatic = 0;
    size_t n = 0;
    int rv;

    for (const struct cairn_survey_partition *p = s->partitions; p < s->partitions + s->partition_count; p++) {
        if (a->stalled ? p->why[0] != '\0' : !p->automatic) {
            moves[n++] = (struct cairn_move){.topic = p->topic, .partition = p->partition, .only_if = p->stamp};
        }
        automatic += p->automatic;
    }
    snprintf(question, sizeof question, "Cancel %zu move%s, and drop what was copied?", n, n == 1 ? "" : "s");
    rv = cli_confirm(cli, a->yes || a->dry_run || n == 0, question);
    rv = rv != EXIT_OK ? rv : moves_begin(cli, moves, n, a->dry_run, skipped);
    n -= json_array_size(skipped);
    if (rv == EXIT_OK && cli->json) {
        json_print(json_pack("{s:I, s:O}", "cancelled", (json_int_t)n, "skipped", skipped));
    } else if (rv == EXIT_OK) {
        printf("Moves that %s cancelled: %zu.%s\n", a->dry_run ? "would be" : "are", n,
               automatic > 0 ? " Replicas still move off decommissioning and dead nodes: cairn node list" : "");
    }
    json_decref(skipped);
    return rv;
}

static int run_cancel(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct moves_args a = {0};
    struct cairn_move *moves;
    struct cairn_survey *s;
    int rv = cli_begin(cli, command, argc, argv, &a, NULL, NULL);

    if (rv >= 0 || (rv = survey_ask(cli, CAIRN_SURVEY_MOVING, &s)) != EXIT_OK) {
        return rv;
    }
    moves = calloc(s->partition_count + 1, sizeof *moves);
    if (moves == NULL) {
        fprintf(stderr, "cairn: out of memory\n");
    }
    rv = moves != NULL ? cancel(cli, &a, s, moves) : EXIT_FAILED;
    free(moves);
    cairn_survey_free(s);
    return rv;
}

const struct command command_rebalance_cancel = {
    .name = "rebalance cancel",
    .dangerous = true,
    .summary = "Cancel the moves in progress, and keep those partitions on their old nodes",
    .examples = "  cairn rebalance cancel --yes\n  cairn rebalance cancel --stalled\n",
    .notes = "Completed moves are not reverted.",
    .args = cancel_table,
    .run = run_cancel,
};
