/* cairn group lag */
#include <poll.h>
#include <time.h>
#include <unistd.h>

#include "client/cli/cli.h"
#include "client/cli/commands/commands.h"
#include "client/cli/groups/group_print.h"
#include "client/cli/output/json.h"
#include "client/cli/output/output.h"
#include "client/src/admin/admin_lag.h"

#define INTERVAL_MS 2000
#define INTERVAL_MIN_MS 100

struct lag_options {
    bool watch;
    uint32_t interval_ms;
    bool acknowledge;
};

static const struct arg lag_args[] = {
    {"watch", 'w', ARG_FLAG, offsetof(struct lag_options, watch), NULL,
     "repeat until interrupted; with --json, one document per line"},
    {"interval", 0, ARG_DURATION_MS, offsetof(struct lag_options, interval_ms), "TIME",
     "time between samples of --watch (default 2s)"},
    {"acknowledge", 0, ARG_FLAG, offsetof(struct lag_options, acknowledge), NULL,
     "clear the counts of lost and dropped records", ARG_DANGEROUS},
    {0},
};

static const char *plural(int64_t n)
{
    return n == 1 ? "" : "s";
}

static void print_partitions(struct cli *cli, const struct cairn_group_lag *lag, const Cairn__Native__GroupLag *group)
{
    static const char *const titles[] = {"TOPIC",  "PARTITION", "COMMITTED", "END", "LAG",
                                         "BEHIND", "STATUS",    "LOSS IN",   "LOST"};
    struct table *t = table_new(titles, "lrRRrrtrr");

    for (size_t i = 0; i < lag->count; i++) {
        const struct cairn_partition_lag *p = &lag->partitions[i];
        const Cairn__Native__LagStatus *status = group->partitions[i]->status;
        struct lag_cells cells;
        char words[HUMAN_SIZE];
        char loss_in[HUMAN_SIZE];
        char lost[HUMAN_SIZE] = "-";

        lag_cells_fill(p, &cells);
        if (status != NULL) {
            (void)snprintf(lost, sizeof lost, "%lld%s", (long long)status->lost_records,
                           status->lost_is_lower_bound ? "+" : "");
        }
        table_add(t, p->topic, cells.partition, cells.committed, cells.end, cells.lag, cells.behind,
                  lag_status_text(status != NULL ? status->status : NULL, words),
                  lag_duration(status != NULL ? status->loss_in_ms : -1, loss_in), lost);
    }
    table_print(t, cli);
    table_free(t);
}

/* It comes last, because scripts read it with tail. */
static void print_total(const struct cairn_group_lag *lag, bool topics_hidden)
{
    int64_t total = 0;
    bool unknown = topics_hidden;
    bool uncommitted = false;

    for (const struct cairn_partition_lag *p = lag->partitions; p != NULL && p < lag->partitions + lag->count; p++) {
        unknown = unknown || p->lag < 0;
        uncommitted = uncommitted || (p->offset < 0 && p->lag > 0);
        total += p->lag > 0 ? p->lag : 0;
    }
    printf("%s%lld record%s behind\n", unknown ? "at least " : "", (long long)total, plural(total));
    if (uncommitted) {
        printf("Where nothing is committed, all records count (auto.offset.reset=earliest).\n");
    }
}

static void print_acknowledged(const struct lag_options *options, const Cairn__Native__GroupLag *group)
{
    if (options->acknowledge) {
        printf("Acknowledged the loss of %lld record%s.\n", (long long)group->acknowledged_records,
               plural(group->acknowledged_records));
    }
}

static int show(struct cli *cli, const struct lag_options *options, const struct cairn_group_lag *lag)
{
    const Cairn__Native__GroupLagResponse *answer = admin_answer_of(lag);
    const Cairn__Native__GroupLag *group = answer->groups[0];

    if (cli->json && options->watch) {
        json_t *document = message_json(group);
        json_write(document, stdout, JSON_COMPACT | JSON_REAL_PRECISION(15));
        printf("\n");
        json_decref(document);
    } else if (cli->json) {
        json_print(message_json(group));
    } else if (lag->count > 0) {
        print_partitions(cli, lag, group);
        lag_status_print(cli, lag);
        print_acknowledged(options, group);
        print_total(lag, group->topics_hidden);
    } else {
        account_print(group->account);
        if (group->acknowledged_records > 0) {
            print_acknowledged(options, group);
        }
    }
    if (lag->count == 0 && group->acknowledged_records == 0) {
        (void)fprintf(stderr, "cairn: the lag of group %s is not known: %s\n", escaped(lag->name),
                      group->topics_hidden ? "you may not describe its topics"
                                           : "it has committed nothing, and no member reads a topic");
        return EXIT_FAILED;
    }
    return lag_end(lag);
}

static void print_heading(const char *name, bool first)
{
    const char *gap = first ? "" : "\n";
    time_t now = time(NULL);
    char clock[HUMAN_SIZE] = "";
    struct tm local;

    if (localtime_r(&now, &local) != NULL) {
        (void)strftime(clock, sizeof clock, "%H:%M:%S", &local);
    }
    printf("%sGroup %s at %s\n", isatty(STDOUT_FILENO) ? "\033[H\033[J" : gap, escaped(name), clock);
}

/* Returns false if the command should end. */
static bool pause_for(struct cli *cli, uint32_t ms)
{
    (void)fflush(stdout);
    cli_limit(0);
    (void)poll(NULL, 0, ms < INT32_MAX ? (int)ms : INT32_MAX);
    cli_answered(cli);
    return !output_reader_left() && !ferror(stdout);
}

/* A signal is the normal end of a watch, so nothing is left undone. */
static void tell_nothing(void *arg)
{
}

static int run_lag(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct lag_options options = {.interval_ms = INTERVAL_MS};
    const char *name = NULL;
    int rv = cli_begin(cli, command, argc, argv, &options, "group", &name);

    output_wrap(cli);
    if (rv >= 0) {
        return rv;
    }
    if (options.watch && options.acknowledge) {
        return cli_usage(command, "--acknowledge cannot be combined with --watch");
    }
    if (options.interval_ms < INTERVAL_MIN_MS || (!options.watch && options.interval_ms != INTERVAL_MS)) {
        return cli_usage(command, "--interval needs --watch, and must be at least %dms", INTERVAL_MIN_MS);
    }
    cli_on_stop(0, options.watch ? tell_nothing : NULL, NULL);
    for (bool first = true;; first = false) {
        struct cairn_group_lag *lag = NULL;
        struct cairn_error error;
        int code = admin_group_lag(cli->client, name, options.acknowledge, cli_left_ms(cli), &lag, &error);

        if (code == 0 && options.watch && !cli->json) {
            print_heading(name, first);
        }
        rv = code == 0 ? show(cli, &options, lag) : cli_fail(&error);
        cairn_group_lag_free(lag);
        if (code == CAIRN_ERR_GROUP_NOT_FOUND && first) {
            account_print_leftovers(cli, name);
        }
        /* Once it has begun, a watch outlasts an outage. */
        if (!options.watch || (code != 0 && first) || code == CAIRN_ERR_AUTHENTICATION) {
            return rv;
        }
        if (!pause_for(cli, options.interval_ms)) {
            return EXIT_OK;
        }
    }
}

const struct command command_group_lag = {
    .name = "group lag",
    .summary = "Show a group's lag and status, and the records that it has lost",
    .operands = "NAME",
    .examples = "  cairn group lag billing\n  cairn group lag billing --watch\n  cairn group lag billing --json\n"
                "  cairn group lag billing --acknowledge\n",
    .notes =
        "BEHIND is the age of the oldest record that the group has not processed. LOSS IN is the time until "
        "retention may delete that record. LOST counts the records that were deleted unread, or skipped after that, "
        "until you acknowledge them; a + marks a lower bound. The line Account adds the records that wait for another "
        "attempt, the open dead letters "
        "and the dropped records, if there are any; it is also shown for a deleted group. COMMITTED is 'none' for "
        "a partition that the group reads and has not committed. Its "
        "lag counts from the log start, as for a consumer with auto.offset.reset=earliest. Exits with 1 if the "
        "lag of a partition is not known, for example because it has no leader, and for a group that has no "
        "members and never committed, because its topics are unknown. Topics that you may not describe are left "
        "out with a warning; the exit code is then 1 only if no topic remains.",
    .args = lag_args,
    .run = run_lag,
};
