/* Lists the offsets that a restore cannot bring back, and gives up those of lost segments. */
#include <inttypes.h>

#include "client/cli/commands/commands.h"
#include "client/cli/restore/restore_call.h"
#include "client/cli/restore/restore_losses.h"
#include "client/cli/restore/restore_print.h"
#include "proto/native/merge.h"

typedef Cairn__Native__RestoreRequest Request;
typedef Cairn__Native__RestoreResponse Response;

static bool continues(const Response *status, const Response *page)
{
    return page->job != NULL && page->job->id == status->job->id && page->job->n_losses > 0 &&
           page->job->losses_index == status->job->losses_index;
}

/* The status with all losses of its job. If they change between two pages, it begins again. */
static int ask_losses(struct cli *cli, Response **status)
{
    Request request = CAIRN__NATIVE__RESTORE_REQUEST__INIT;
    int rv;

    request.losses_max = UINT32_MAX;
    rv = restore_call(cli, &request, status);
    while (rv == EXIT_OK && (*status)->job != NULL && (*status)->job->n_losses < (*status)->loss_count) {
        Response *page;
        request.first_loss = (uint32_t)(*status)->job->n_losses;
        rv = restore_call(cli, &request, &page);
        if (rv != EXIT_OK) {
            message_free(*status);
            return rv;
        }
        if (!continues(*status, page) || !message_move((*status)->job, page->job, "losses")) {
            message_free(*status);
            request.first_loss = 0;
            rv = restore_call(cli, &request, status);
        }
        message_free(page);
    }
    return rv;
}

static bool is_checking(const Cairn__Native__RestoreJob *job)
{
    return job != NULL && (job->phase < PHASE_READY || job->phase == PHASE_FAILED ||
                           (restore_needs_origin(job) && job->copy_state == COPY_PENDING));
}

static int run_lost(struct cli *cli, const struct command *command, int argc, char **argv)
{
    Response *status;
    int rv = cli_begin(cli, command, argc, argv, NULL, NULL, NULL);

    if (rv >= 0) {
        return rv;
    }
    rv = ask_losses(cli, &status);
    if (rv != EXIT_OK) {
        return rv;
    }
    if (cli->json) {
        json_t *document = json_pack("{s:b}", "complete", !is_checking(status->job));
        restore_add_losses(document, status);
        json_print(document);
    } else if (status->job == NULL) {
        printf("No restore is in progress.\n");
    } else {
        printf(is_checking(status->job) ? "The restore has not read all objects yet, so more may be lost.\n"
                                        : "The restore has tried all objects.\n");
        if (is_checking(status->job) && status->job->phase != PHASE_FAILED && restore_problem(status->job)[0] != '\0') {
            printf("Waiting: %s\n", escaped(restore_problem(status->job)));
        }
        printf("%s", status->loss_count == 0 ? "It has listed no loss.\n" : "");
        restore_print_losses(cli, status);
    }
    message_free(status);
    return EXIT_OK;
}

static const struct arg lost_table[] = {{0}};

const struct command command_restore_lost = {
    .name = "restore lost",
    .summary = "List the offsets that a restore cannot bring back, because objects are missing or corrupt",
    .examples = "  cairn restore lost\n",
    .notes = "The list ends with the restore, so save it before `cairn restore finish` or `cairn restore accept-loss`.",
    .args = lost_table,
    .run = run_lost,
};

#define ONCE_NOTE                                                                                                      \
    "A topic with once.by still knows the ids of the lost records, and treats them as duplicates if they are sent "    \
    "again. Give them new ids, or first set once.by to none and back, which discards all ids of the topic."

struct accept_args {
    bool yes;
};

static const struct arg accept_table[] = {
    {"yes", 'y', ARG_FLAG, offsetof(struct accept_args, yes), NULL, "do not ask for confirmation"},
    {0},
};

/* Returns how many segments @job lists as unreadable, and with @accept marks them. */
static uint64_t unreadable_segments(Cairn__Native__RestoreJob *job, bool accept)
{
    uint64_t n = 0;

    for (size_t i = 0; job != NULL && i < job->n_losses; i++) {
        n += job->losses[i]->accepted ? 0 : job->losses[i]->segments;
        job->losses[i]->accepted |= accept && job->losses[i]->segments > 0;
    }
    return n;
}

/* The node refuses if there is nothing to accept. */
static int accept_losses(struct cli *cli, bool yes, Response *status)
{
    Request request = CAIRN__NATIVE__RESTORE_REQUEST__INIT;
    Response *response;
    int rv = EXIT_OK;

    if (unreadable_segments(status->job, false) > 0) {
        if (!cli->json) {
            restore_print_losses(cli, status);
        }
        (void)fflush(stdout);
        cli_limit(0);
        rv = cli_confirm(cli, yes,
                         status->job->spec->skips_damaged
                             ? "Give up the records at the unreadable offsets, even if only their key is missing (see "
                               "\"cairn bucket keys\")? This cannot be undone."
                             : "Give up the records at the unreadable offsets? This cannot be undone.");
        cli_answered(cli);
    }
    request.action = CAIRN__NATIVE__RESTORE_ACTION__RESTORE_ACCEPT_LOSS;
    request.losses_index = status->job != NULL ? status->job->losses_index : 0;
    if (rv == EXIT_OK) {
        rv = restore_call(cli, &request, &response);
    }
    if (rv == EXIT_OK) {
        message_free(response);
    }
    return rv;
}

static void print_accepted(const struct cli *cli, Response *status)
{
    uint64_t n = unreadable_segments(status->job, true);

    status->job->lost_segments -= n;
    if (cli->json) {
        json_t *document = json_pack("{s:I}", "accepted_segments", (json_int_t)n);
        restore_add_losses(document, status);
        json_print(document);
    } else {
        printf("\nAccepted the loss of %" PRIu64 " segment%s. The restore tries each once more, and consumers skip the "
               "offsets of those that are still unreadable. Consume these offsets before you send records again.\n",
               n, n == 1 ? "" : "s");
        printf("%s\n", ONCE_NOTE);
    }
}

static int run_accept(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct accept_args args = {0};
    Response *status;
    int rv = cli_begin(cli, command, argc, argv, &args, NULL, NULL);

    if (rv >= 0) {
        return rv;
    }
    rv = ask_losses(cli, &status);
    if (rv != EXIT_OK) {
        return rv;
    }
    rv = accept_losses(cli, args.yes, status);
    if (rv == EXIT_OK && status->job != NULL) {
        print_accepted(cli, status);
    }
    message_free(status);
    return rv;
}

const struct command command_restore_accept_loss = {
    .name = "restore accept-loss",
    .dangerous = true,
    .summary = "Give up the records of a restore's lost segments, so that consumers skip their offsets",
    .examples = "  cairn restore accept-loss\n",
    .notes =
        "It accepts exactly the segments that it shows, which are those of `cairn restore lost`. All other records "
        "keep their offsets. " ONCE_NOTE,
    .args = accept_table,
    .run = run_accept,
};
