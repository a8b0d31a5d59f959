/* Restores a backup: starts the cluster's job, follows it, and ends it. */
#include <poll.h>
#include <string.h>
#include <sys/random.h>

#include "client/cli/commands/commands.h"
#include "client/cli/parser/times.h"
#include "client/cli/restore/restore_call.h"
#include "client/cli/restore/restore_expiry.h"
#include "client/cli/restore/restore_losses.h"
#include "client/cli/restore/restore_notes.h"
#include "client/cli/restore/restore_print.h"
#include "proto/native/merge.h"

#define LOOK_FIRST_MS 50
#define LOOK_MAX_MS 500
#define LINE_EVERY_NS 10000000000ull /* progress, if stderr is no terminal */
#define POINTS_MAX 1000              /* that a node lists */
#define POINTS_DEFAULT 10

typedef Cairn__Native__RestoreRequest Request;
typedef Cairn__Native__RestoreResponse Response;

static int ask_status(struct cli *cli, Response **status)
{
    Request request = CAIRN__NATIVE__RESTORE_REQUEST__INIT;

    request.retention = true;
    request.losses_max = RESTORE_LOSSES_SHOWN;
    return restore_call(cli, &request, status);
}

/* ---- following the job ---- */

struct follower {
    char problem[1024];
    uint64_t line_ns;
};

static void draw(const struct cli *cli, struct follower *f, const Cairn__Native__RestoreJob *job)
{
    const char *clear = cli->terminal_err ? "\r\033[K" : "";
    const char *problem = restore_problem(job);
    char progress[RESTORE_PROGRESS_SIZE];

    if (problem[0] != '\0' && strncmp(problem, f->problem, sizeof f->problem - 1) != 0) {
        (void)snprintf(f->problem, sizeof f->problem, "%s", problem);
        (void)fprintf(stderr, "%scairn: the restore is waiting: %s\n", clear, escaped(problem));
    }
    if (cli->terminal_err || clock_ns() - f->line_ns >= LINE_EVERY_NS) {
        f->line_ns = clock_ns();
        (void)fprintf(stderr, "%s%s%s", clear, restore_progress(job, progress), cli->terminal_err ? "" : "\n");
    }
}

static void tell_how_to_follow(void *arg)
{
    stop_text(". The restore goes on: see cairn restore describe");
}

/* The restore itself may have closed the cluster to this client. */
static void tell_of_lost_status(void)
{
    (void)fprintf(stderr, "cairn: the restore goes on: see \"cairn restore describe --wait\". If the source required "
                          "logins, run that as an administrator, or with -b unix:DATA_DIR/admin.sock on a node\n");
}

/* A node may have died since the job became ready. */
static bool is_running(const Response *status, uint64_t id, bool until_copied)
{
    if (status->job == NULL || status->job->id != id) {
        return false;
    }
    return until_copied ? status->job->copy_state == COPY_PENDING
                        : status->job->phase < PHASE_READY || status->leaderless > 0;
}

/* Replaces *@status by newer ones, until the job with @id no longer runs. */
static int follow(struct cli *cli, uint64_t id, Response **status)
{
    bool until_copied = (*status)->job->phase == PHASE_FILLING;
    struct follower f = {.line_ns = clock_ns()};
    int pause_ms = LOOK_FIRST_MS;
    int rv = EXIT_OK;

    cli_on_stop(0, tell_how_to_follow, NULL);
    (void)fflush(stdout);
    while (rv == EXIT_OK && is_running(*status, id, until_copied)) {
        Response *newer;
        draw(cli, &f, (*status)->job);
        (void)poll(NULL, 0, pause_ms);
        pause_ms += pause_ms < LOOK_MAX_MS ? LOOK_FIRST_MS / 2 : 0;
        cli_answered(cli);
        rv = ask_status(cli, &newer);
        if (rv == EXIT_OK) {
            message_free(*status);
            *status = newer;
        }
    }
    (void)fputs(cli->terminal_err ? "\r\033[K" : "", stderr);
    if (rv != EXIT_OK) {
        tell_of_lost_status();
    }
    if (rv == EXIT_OK && !until_copied && ((*status)->job == NULL || (*status)->job->id != id)) {
        (void)fprintf(stderr, "cairn: the restore was cancelled or finished by another command\n");
        rv = EXIT_FAILED;
    }
    return rv;
}

/* Frees @status. */
static int show(struct cli *cli, Response *status, bool wait)
{
    int rv = wait && status->job != NULL ? follow(cli, status->job->id, &status) : EXIT_OK;

    if (rv == EXIT_OK && cli->json) {
        json_print(restore_document(status));
    } else if (rv == EXIT_OK && status->job != NULL) {
        restore_print_status(cli, status);
    } else if (rv == EXIT_OK) {
        printf("No restore is in progress.\n");
    }
    restore_print_warnings(status);
    if (rv == EXIT_OK && status->job != NULL && status->job->phase == PHASE_FAILED) {
        (void)fflush(stdout);
        (void)fprintf(stderr, "cairn: the restore has failed: %s\n", escaped(status->job->problem));
        rv = EXIT_FAILED;
    }
    restore_warn_of_losses(status);
    if (rv == EXIT_OK && wait && status->job != NULL && status->job->phase == PHASE_FILLING) {
        rv = EXIT_FAILED; /* only lost segments are left */
    }
    message_free(status);
    return rv;
}

/* ---- cairn restore ---- */

struct start_args {
    const char *from;
    const char *time;
    uint64_t point;
    struct arg_list topics;
    struct arg_list excluded;
    const char *as;
    const char *cluster;
    const char *endpoint;
    const char *region;
    bool open_early;
    bool allow_partial;
    bool skip_damaged;
    bool allow_plaintext;
    bool dry_run;
    uint32_t list;
    bool no_wait;
};

static const struct arg start_table[] = {
    {"from", 0, ARG_TEXT, offsetof(struct start_args, from), "URL",
     "the backup: s3://BUCKET/PREFIX, az://CONTAINER/PREFIX, or file:///PATH on every node"},
    {"time", 0, ARG_TEXT, offsetof(struct start_args, time), "TIME",
     "the newest point at or before this time (UTC by default), or this long ago, as in -2h"},
    {"point", 0, ARG_U64, offsetof(struct start_args, point), "N", "the point with this number, instead of --time"},
    {"topic", 't', ARG_LIST, offsetof(struct start_args, topics), "NAME", "only this topic; may be repeated"},
    {"exclude", 0, ARG_LIST, offsetof(struct start_args, excluded), "NAME",
     "everything but this topic; may be repeated"},
    {"as", 0, ARG_TEXT, offsetof(struct start_args, as), "NEW", "another name for the one topic"},
    {"open-early", 0, ARG_FLAG, offsetof(struct start_args, open_early), NULL,
     "do not wait for tiered history: read it from the backup, and copy it in the background"},
    {"allow-partial", 0, ARG_FLAG, offsetof(struct start_args, allow_partial), NULL,
     "accept an incomplete point, in which some partitions are older or empty, and go on past lost segments",
     ARG_DANGEROUS},
    {"skip-damaged", 0, ARG_FLAG, offsetof(struct start_args, skip_damaged), NULL,
     "restore what is intact, which can end partitions early; implies --allow-partial", ARG_DANGEROUS},
    {"allow-plaintext", 0, ARG_FLAG, offsetof(struct start_args, allow_plaintext), NULL,
     "although bucket.key is set, accept a point that is not encrypted, and so cannot be authenticated", ARG_DANGEROUS},
    {"dry-run", 0, ARG_FLAG, offsetof(struct start_args, dry_run), NULL,
     "only list restore points and sizes, and check that the restore would succeed"},
    {"list", 0, ARG_U32, offsetof(struct start_args, list), "N", "how many points --dry-run lists (10)"},
    {"no-wait", 0, ARG_FLAG, offsetof(struct start_args, no_wait), NULL, "return as soon as the restore has started"},
    ARG_DEFAULT_WAIT(offsetof(struct start_args, no_wait)),
    {"cluster", 0, ARG_TEXT, offsetof(struct start_args, cluster), "ID",
     "whose backup, if the bucket has those of several clusters"},
    {"endpoint", 0, ARG_TEXT, offsetof(struct start_args, endpoint), "URL", "of S3 (the config bucket.endpoint)"},
    {"region", 0, ARG_TEXT, offsetof(struct start_args, region), "NAME", "of S3 (the config bucket.region)"},
    {0},
};

static char *borrow(const char *text)
{
    return (char *)(uintptr_t)(text != NULL ? text : "");
}

static int check_start(const struct command *command, const struct start_args *args)
{
    if (args->from == NULL) {
        return cli_usage(command, "which backup? --from URL is missing");
    }
    if (args->as != NULL && (args->topics.count != 1 || args->as[0] == '\0')) {
        return cli_usage(command, "--as needs a name, and exactly one --topic");
    }
    if (args->topics.count > 0 && args->excluded.count > 0) {
        return cli_usage(command, "use either --topic or --exclude");
    }
    if (args->time != NULL && args->point != 0) {
        return cli_usage(command, "use either --time or --point");
    }
    if (args->list > POINTS_MAX) {
        fprintf(stderr, "cairn: warning: --list shows at most %d points; to see earlier ones, add --time\n",
                POINTS_MAX);
    }
    return args->list != 0 && !args->dry_run ? cli_usage(command, "--list needs --dry-run") : EXIT_OK;
}

/* @topics has room for ARG_LIST_MAX. */
static int make_request(const struct command *command, const struct start_args *args, char **topics, Request *request)
{
    int rv = check_start(command, args);

    if (rv == EXIT_OK && args->time != NULL) {
        rv = cli_time_or_age(command, "time", args->time, &request->time_ms);
        if (strchr(args->time, ':') != NULL && strchr(args->time, '.') == NULL) {
            request->time_ms += 999; /* points are shown to the second, and a shown time must choose its point */
        }
        request->time_ms = request->time_ms > 0 ? request->time_ms : 1; /* 0 would mean the newest point */
    }
    if (getrandom(&request->request_id, sizeof request->request_id, 0) != sizeof request->request_id) {
        request->request_id = clock_ns();
    }
    for (size_t i = 0; i < args->topics.count; i++) {
        topics[request->n_topics++] = borrow(args->topics.items[i]);
    }
    for (size_t i = 0; i < args->excluded.count; i++) {
        topics[request->n_excluded++] = borrow(args->excluded.items[i]);
    }
    request->action =
        args->dry_run ? CAIRN__NATIVE__RESTORE_ACTION__RESTORE_PLAN : CAIRN__NATIVE__RESTORE_ACTION__RESTORE_START;
    request->topics = request->excluded = topics; /* only one of them has any */
    request->url = borrow(args->from);
    request->endpoint = borrow(args->endpoint);
    request->region = borrow(args->region);
    request->cluster = borrow(args->cluster);
    request->new_name = borrow(args->as);
    request->point = args->point;
    request->allow_partial = request->lists_lost = args->allow_partial;
    request->open_early = args->open_early;
    request->skips_damaged = args->skip_damaged;
    request->allow_plaintext = args->allow_plaintext;
    if (args->dry_run) {
        request->list_points = args->list != 0 ? args->list : POINTS_DEFAULT;
    }
    return rv;
}

/* After a dry run or a refusal. Frees @plan. */
static int end_without_job(const struct cli *cli, Response *plan, bool dry_run)
{
    int rv = plan->error != 0 ? EXIT_FAILED : EXIT_OK;

    if (cli->json && plan->job != NULL) {
        json_print(restore_document(plan));
    } else if (!cli->json && rv == EXIT_OK) {
        restore_print_missing_configs(plan);
        printf("\nNothing was changed. To restore, repeat the command without --dry-run.\n");
    }
    if (rv != EXIT_OK) {
        (void)fflush(stdout);
        (void)fprintf(stderr, "cairn: %s: %s\n", dry_run && plan->job != NULL ? "the restore would fail" : "restore",
                      escaped(plan->refusal));
    }
    for (size_t i = 1; i < plan->n_refusals; i++) {
        (void)fprintf(stderr, "cairn: also: %s\n", escaped(plan->refusals[i]));
    }
    message_free(plan);
    return rv;
}

static int run_start(struct cli *cli, const struct command *command, int argc, char **argv)
{
    Request request = CAIRN__NATIVE__RESTORE_REQUEST__INIT;
    struct start_args args = {0};
    char *topics[ARG_LIST_MAX];
    Response *plan;
    int operands;
    int rv = cli_parse(cli, command, argc, argv, &args, &operands);

    if (rv >= 0) {
        return rv;
    }
    rv = make_request(command, &args, topics, &request);
    if (rv == EXIT_OK) {
        rv = cli_open(cli);
    }
    if (rv == EXIT_OK) {
        cli_answered(cli);
        rv = restore_call(cli, &request, &plan);
    }
    if (rv != EXIT_OK) {
        return rv;
    }
    if (!cli->json && plan->job != NULL) {
        restore_print_plan(cli, plan);
    }
    restore_print_warnings(plan);
    if (plan->error != 0 || args.dry_run) {
        return end_without_job(cli, plan, args.dry_run);
    }
    message_free(plan);
    rv = ask_status(cli, &plan);
    if (rv != EXIT_OK) {
        tell_of_lost_status();
        return rv;
    }
    return show(cli, plan, !args.no_wait);
}

const struct command command_restore = {
    .name = "restore",
    .summary = "Restore a whole cluster, or some topics, from a backup",
    .examples = "  cairn restore --from file:///mnt/backup --topic orders --as orders-before --dry-run\n"
                "  cairn restore --from s3://backups/prod --time '2026-12-24 18:00' --open-early\n"
                "  cairn restore --from s3://backups/prod --time -2h --topic orders --as orders-before\n",
    .notes = "A whole backup needs a cluster without topics. The nodes read the backup, and never change it. The "
             "restore goes on if this command is interrupted. Its topics stay read-only until `cairn restore finish`.",
    .args = start_table,
    .run = run_start,
};

/* ---- cairn restore describe, resume, finish and cancel ---- */

struct status_args {
    bool wait;
};

static const struct arg status_table[] = {
    {"wait", 'w', ARG_FLAG, offsetof(struct status_args, wait), NULL,
     "wait until the restore is ready or has failed; after the finish, until its segments are copied"},
    ARG_DEFAULT_NO_WAIT(offsetof(struct status_args, wait)),
    {0},
};

static int run_status(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct status_args args = {0};
    Response *status;
    int rv = cli_begin(cli, command, argc, argv, &args, NULL, NULL);

    if (rv >= 0) {
        return rv;
    }
    rv = ask_status(cli, &status);
    if (rv == EXIT_OK && !cli->json && status->job != NULL) {
        restore_print_spec(status->job->spec);
    }
    return rv != EXIT_OK ? rv : show(cli, status, args.wait);
}

const struct command command_restore_describe = {
    .name = "restore describe",
    .summary = "Show the progress of a restore, and what retention will delete after it",
    .examples = "  cairn restore describe\n  cairn restore describe --wait\n",
    .notes = "The exit code is 1 if the restore has failed, or if --wait after the finish ends at lost segments.",
    .args = status_table,
    .run = run_status,
};

struct resume_args {
    bool open_early;
    bool allow_partial;
    bool without_origin;
    bool no_wait;
};

static const struct arg resume_table[] = {
    {"open-early", 0, ARG_FLAG, offsetof(struct resume_args, open_early), NULL,
     "do not wait for tiered history: read it from the backup, and copy it in the background"},
    {"allow-partial", 0, ARG_FLAG, offsetof(struct resume_args, allow_partial), NULL, "go on past lost segments",
     ARG_DANGEROUS},
    {"without-origin", 0, ARG_FLAG, offsetof(struct resume_args, without_origin), NULL,
     "stop copying segments from the backup, and list all that are left as lost", ARG_DANGEROUS},
    {"no-wait", 0, ARG_FLAG, offsetof(struct resume_args, no_wait), NULL, "return as soon as the restore goes on"},
    ARG_DEFAULT_WAIT(offsetof(struct resume_args, no_wait)),
    {0},
};

/* A ready restore is reading its lost segments again, so its list may be out of date. */
static bool rereads_lost(const Cairn__Native__RestoreJob *job)
{
    return restore_needs_origin(job) && job->phase == PHASE_READY && job->copy_state == COPY_PENDING &&
           restore_problem(job)[0] == '\0' && (job->lost_segments > 0 || !job->spec->open_early);
}

static int run_resume(struct cli *cli, const struct command *command, int argc, char **argv)
{
    Request request = CAIRN__NATIVE__RESTORE_REQUEST__INIT;
    struct resume_args args = {0};
    Response *status;
    int rv = cli_begin(cli, command, argc, argv, &args, NULL, NULL);

    if (rv >= 0) {
        return rv;
    }
    request.action = CAIRN__NATIVE__RESTORE_ACTION__RESTORE_RESUME;
    request.open_early = args.open_early;
    request.lists_lost = args.allow_partial;
    request.without_origin = args.without_origin;
    rv = restore_call(cli, &request, &status);
    if (rv == EXIT_OK) {
        message_free(status);
        rv = ask_status(cli, &status);
    }
    while (rv == EXIT_OK && !args.no_wait && !args.open_early && rereads_lost(status->job)) {
        message_free(status);
        (void)poll(NULL, 0, LOOK_MAX_MS / 2);
        rv = ask_status(cli, &status);
    }
    return rv != EXIT_OK ? rv : show(cli, status, !args.no_wait);
}

const struct command command_restore_resume = {
    .name = "restore resume",
    .summary = "Continue a failed restore, or read its lost segments again",
    .examples = "  cairn restore resume\n  cairn restore resume --allow-partial\n",
    .notes =
        "Finished replicas and copied segments stay. It then waits like `cairn restore describe --wait`, and until "
        "the lost segments have been read again. "
        "--without-origin lasts until the next resume, and nothing is given up before `cairn restore accept-loss`.",
    .args = resume_table,
    .run = run_resume,
};

struct end_args {
    bool yes;
    bool keep_settings;
};

static const struct arg finish_table[] = {
    {"yes", 'y', ARG_FLAG, offsetof(struct end_args, yes), NULL,
     "finish even if retention then deletes unread records"},
    {0},
};
static const struct arg cancel_table[] = {
    {"yes", 'y', ARG_FLAG, offsetof(struct end_args, yes), NULL, "do not ask for confirmation"},
    {"keep-settings", 0, ARG_FLAG, offsetof(struct end_args, keep_settings), NULL,
     "keep the restored schemas, users, ACLs, quotas and group configs"},
    {0},
};

/* @before and @after: the status of the job, which goes on if it has segments to copy. */
static void print_finished(const struct cli *cli, const Response *before, const Response *after)
{
    if (cli->json) {
        json_t *document =
            json_pack("{s:s, s:b}", "state", "finished", "needs_origin", restore_needs_origin(after->job));
        restore_add_notes(document, before);
        restore_add_losses(document, before);
        json_print(document);
    } else {
        printf("Finished the restore: its topics accept writes. Restart their producers and consumers.\n");
        restore_print_losses(cli, before);
        restore_print_origins(after->job);
        restore_print_missing_configs(before);
    }
    restore_print_warnings(before);
    restore_warn_of_losses(before);
}

static void print_cancelled(const struct cli *cli, const Response *before, bool settings_removed)
{
    bool had_settings = before->job != NULL && before->job->spec->n_topics == 0;

    if (cli->json) {
        json_print(json_pack("{s:s, s:b}", "state", "cancelled", "settings_kept", had_settings && !settings_removed));
        return;
    }
    printf("Cancelled the restore, and deleted its topics.\n");
    if (had_settings) {
        printf("The schemas, users, ACLs, quotas and group configs that it has brought %s.\n",
               settings_removed ? "were removed, except for those that were changed since" : "are still there");
    }
}

static int run_end(struct cli *cli, const struct command *command, int argc, char **argv)
{
    Request request = CAIRN__NATIVE__RESTORE_REQUEST__INIT;
    bool finish = command == &command_restore_finish;
    struct end_args args = {0};
    Response *before = NULL;
    Response *response;
    Request status = CAIRN__NATIVE__RESTORE_REQUEST__INIT;
    int rv = cli_begin(cli, command, argc, argv, &args, NULL, NULL);

    if (rv >= 0) {
        return rv;
    }
    request.action =
        finish ? CAIRN__NATIVE__RESTORE_ACTION__RESTORE_FINISH : CAIRN__NATIVE__RESTORE_ACTION__RESTORE_CANCEL;
    request.keep_settings = args.keep_settings;
    status.losses_max = RESTORE_LOSSES_SHOWN;
    status.retention = finish && !args.yes;
    rv = EXIT_OK;
    if (!finish) {
        cli_limit(0);
        rv = cli_confirm_at_terminal(cli, args.yes, "Delete the restored topics in", cli->cluster);
        cli_answered(cli);
    }
    if (rv == EXIT_OK) {
        rv = restore_call(cli, &status, &before);
    }
    if (rv == EXIT_OK && status.retention) {
        rv = restore_check_expiry(cli, before);
    }
    if (rv == EXIT_OK) {
        rv = restore_call(cli, &request, &response);
    }
    if (rv == EXIT_OK) {
        if (finish) {
            print_finished(cli, before, response);
        } else {
            print_cancelled(cli, before, response->settings_removed);
        }
        message_free(response);
    }
    message_free(before);
    return rv;
}

const struct command command_restore_finish = {
    .name = "restore finish",
    .summary = "Open the restored topics for writing, and turn on their retention, compaction and retries",
    .examples = "  cairn restore finish\n",
    .notes = "Retention then deletes records that are too old: `cairn restore describe` shows how many. The command "
             "refuses if a group has not read them, or if their topic has no group.",
    .args = finish_table,
    .run = run_end,
};

const struct command command_restore_cancel = {
    .name = "restore cancel",
    .dangerous = true,
    .summary = "Stop a restore, and remove the topics and settings that it has brought",
    .examples = "  cairn restore cancel\n",
    .notes = "It removes the restored schemas, users, ACLs, quotas and group configs, unless they were changed since. "
             "The backup is not changed.",
    .args = cancel_table,
    .run = run_end,
};
