/* cairn backup now, cairn bucket claim: take a restore point, and wait for it. */
#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "client/cli/cli.h"
#include "client/cli/commands/commands.h"
#include "client/cli/output/json.h"
#include "client/src/admin/admin_backup.h"
#include "client/src/admin/admin_mirror.h"
#include "proto/native/merge.h"

#define POLL_MS 100
#define ATTEMPTS 3    /* a leader change during a point makes it incomplete */
#define RETRY_MS 1500 /* time for an election */
#define MIRRORS_WAIT_MS 3000
#define STATUS CAIRN__NATIVE__BACKUP_ACTION__BACKUP_STATUS

typedef Cairn__Native__BackupResponse Status;

static bool has_point(const Status *status)
{
    return status->state == CAIRN__NATIVE__BACKUP_STATE__BACKUP_RUNNING && status->newest != NULL;
}

static bool is_incomplete(const Status *status)
{
    return has_point(status) && !status->newest->complete;
}

/* The leader takes further points by itself while groups wait for their full copies. */
static bool awaits_copies(const Status *status)
{
    for (size_t i = 0; is_incomplete(status) && i < status->n_nodes; i++) {
        if (status->nodes[i]->copies_needed > 0) {
            return true;
        }
    }
    return false;
}

static bool has_copies(const Cairn__Native__DescribeMirrorsResponse *answer)
{
    for (size_t i = 0; i < answer->n_mirrors; i++) {
        for (size_t k = 0; k < answer->mirrors[i]->n_topics; k++) {
            enum mirror_promotion promotion = mirror_promotion_of(answer->mirrors[i]->topics[k]->promotion);
            if (promotion == PROMOTION_NONE || promotion == PROMOTION_WAITING) {
                return true;
            }
        }
    }
    return false;
}

/* The exception to I13. The point is taken, so a node that does not answer must not fail the command. */
static void warn_of_mirrors(const struct cli *cli)
{
    Cairn__Native__DescribeMirrorsResponse **answers;
    struct cairn_error error;
    bool follows = false;
    size_t n;

    cli_limit(0);
    if (admin_describe_mirrors(cli->client, NULL, MIN(cli_left_ms(cli), MIRRORS_WAIT_MS), &answers, &n, &error) != 0) {
        return;
    }
    for (size_t i = 0; i < n; i++) {
        follows = follows || has_copies(answers[i]);
        message_free(answers[i]);
    }
    free((void *)answers);
    if (follows) {
        (void)fprintf(stderr,
                      "cairn: warning: of the topics that a mirror is copying, the point may have only part of a "
                      "transaction. For a consistent point, back up the mirror's source\n");
    }
}

static int report(const struct cli *cli, const Status *status)
{
    const Cairn__Native__BackupPoint *point = status->newest;

    if (!has_point(status)) {
        (void)fprintf(stderr, "cairn: no restore point was taken: %s\n",
                      status->last_error[0] != '\0' ? status->last_error : "backups were switched off");
        return EXIT_FAILED;
    }
    if (cli->json) {
        json_print(json_pack("{s:I, s:I, s:b, s:i, s:i, s:s}", "point", (json_int_t)point->number, "time_ms",
                             (json_int_t)point->time_ms, "complete", point->complete, "groups", (int)status->groups,
                             "stale_groups", (int)status->stale_groups, "url", status->url));
    } else if (point->complete) {
        printf("Took restore point %" PRIu64 " in %s.\n", point->number, status->url);
    }
    if (point->complete) {
        warn_of_mirrors(cli);
        return EXIT_OK;
    }
    (void)fprintf(stderr,
                  "cairn: restore point %" PRIu64 " is incomplete: partitions have no leader, or their upload has not "
                  "ended (%" PRIu32 "). To list them: cairn backup describe\n",
                  point->number, status->stale_groups);
    for (size_t i = 0; i < status->n_nodes; i++) {
        const Cairn__Native__BackupNode *node = status->nodes[i];
        if (node->last_error_ms > (status->newest_complete != NULL ? status->newest_complete->time_ms : 0)) {
            (void)fprintf(stderr, "cairn: on node %" PRIu32 ": %s\n", node->node, escaped(node->last_error));
        }
    }
    return EXIT_FAILED;
}

/* Without --timeout, only each answer has a time limit: uploads may take long. */
static int take_point(struct cli *cli, Cairn__Native__BackupAction action)
{
    Cairn__Native__BackupAction next = action;
    uint64_t ticket = 0;
    uint64_t term = 0;
    int attempts = 0;
    int rv = -1;

    while (rv < 0) {
        struct cairn_error error;
        int wait_ms = POLL_MS;
        Status *status;
        if (admin_backup(cli->client, next, cli_left_ms(cli), &status, &error) != 0) {
            return cli_fail(&error);
        }
        if (next != STATUS) {
            ticket = status->ticket;
            term = status->leader_term;
        }
        next = status->leader_term == term ? STATUS : action;
        if (next == STATUS && status->runs_ended >= ticket && !awaits_copies(status)) {
            if (is_incomplete(status) && ++attempts < ATTEMPTS &&
                (!cli->timeout_given || cli_left_ms(cli) > 2 * RETRY_MS)) {
                next = action = CAIRN__NATIVE__BACKUP_ACTION__BACKUP_NOW;
                wait_ms = RETRY_MS;
            } else {
                rv = report(cli, status);
            }
        }
        message_free(status);
        if (!cli->timeout_given) {
            cli_answered(cli);
        }
        if (rv < 0 && cli_left_ms(cli) <= 2 * POLL_MS) {
            (void)fprintf(stderr, "cairn: the restore point is not complete within --timeout; the cluster goes on\n");
            rv = EXIT_FAILED;
        }
        if (rv < 0 && poll(&(struct pollfd){.fd = cli->stop_fd, .events = POLLIN}, 1, wait_ms) > 0) {
            rv = EXIT_FAILED;
        }
    }
    return rv;
}

static int request_point(struct cli *cli, Cairn__Native__BackupAction action)
{
    struct cairn_error error;
    Status *status;

    if (admin_backup(cli->client, action, cli_left_ms(cli), &status, &error) != 0) {
        return cli_fail(&error);
    }
    message_free(status);
    if (cli->json) {
        json_print(json_pack("{s:b}", "requested", true));
    } else {
        printf("Requested a restore point. To see whether it is complete: cairn backup describe\n");
    }
    return EXIT_OK;
}

static const struct arg now_table[] = {
    {"no-wait", 0, ARG_FLAG, 0, NULL, "only request the restore point"},
    ARG_DEFAULT_WAIT(0),
    {0},
};

static int run_now(struct cli *cli, const struct command *command, int argc, char **argv)
{
    bool no_wait = false;
    int rv = cli_begin(cli, command, argc, argv, &no_wait, NULL, NULL);

    if (rv >= 0) {
        return rv;
    }
    return (no_wait ? request_point : take_point)(cli, CAIRN__NATIVE__BACKUP_ACTION__BACKUP_NOW);
}

const struct command command_backup_now = {
    .name = "backup now",
    .summary = "Take a restore point, and wait until it is in the bucket",
    .examples = "  cairn backup now\n",
    .notes = "The point has everything that was acknowledged before the command began. If partitions need a full copy "
             "first, the command waits for that too. If the point is incomplete, for example because a leader changed, "
             "it takes up to two more. The exit code is 1 unless the last point is complete.",
    .args = now_table,
    .run = run_now,
};

struct claim_args {
    bool no_wait;
    bool yes;
};

static const struct arg claim_table[] = {
    {"no-wait", 0, ARG_FLAG, offsetof(struct claim_args, no_wait), NULL, "do not wait for the first restore point"},
    ARG_DEFAULT_WAIT(offsetof(struct claim_args, no_wait)),
    {"yes", 'y', ARG_FLAG, offsetof(struct claim_args, yes), NULL, "claim the bucket without asking"},
    {0},
};

static int run_claim(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct claim_args args = {0};
    int rv = cli_begin(cli, command, argc, argv, &args, NULL, NULL);

    if (rv >= 0) {
        return rv;
    }
    rv = cli_confirm_at_terminal(cli, args.yes, "Claim the bucket in", "bucket.url");
    if (rv != EXIT_OK) {
        return rv;
    }
    return (args.no_wait ? request_point : take_point)(cli, CAIRN__NATIVE__BACKUP_ACTION__BACKUP_CLAIM);
}

const struct command command_bucket_claim = {
    .name = "bucket claim",
    .dangerous = true,
    .summary = "Continue backups in a bucket that has restore points of another cluster with the same id",
    .examples = "  cairn bucket claim\n",
    .notes = "Backups stop when the bucket has a restore point that this cluster did not take: it is a clone, has a "
             "clone, or its metadata was recovered. First make sure that no other cluster uses the bucket. This "
             "cluster then uploads all its data again, and deletes the older points when they expire.",
    .args = claim_table,
    .run = run_claim,
};
