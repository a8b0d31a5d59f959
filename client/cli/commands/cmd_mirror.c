/* cairn mirror list, describe, pause, resume and delete. */
#include <string.h>
#include <unistd.h>

#include "client/cli/commands/commands.h"
#include "client/cli/mirror/mirrors.h"
#include "client/cli/output/json.h"
#include "client/cli/output/output.h"
#include "proto/api/mirror_merge.h"
#include "proto/native/merge.h"

#define WATCH_PAUSE_S 2

static int run_list(struct cli *cli, const struct command *command, int argc, char **argv)
{
    Cairn__Native__DescribeMirrorsResponse *all;
    int rv = cli_begin(cli, command, argc, argv, NULL, NULL, NULL);

    if (rv >= 0) {
        return rv;
    }
    rv = mirrors_describe(cli, NULL, &all);
    if (rv != EXIT_OK) {
        return rv;
    }
    if (cli->json) {
        json_print(mirror_list_json(all));
    } else if (all->n_mirrors == 0) {
        printf("There are no mirrors.\n");
    } else {
        mirrors_print_list(cli, all);
    }
    message_free(all);
    return EXIT_OK;
}

struct status_args {
    bool watch;
    bool partitions;
};

static const struct arg status_table[] = {
    {"watch", 'w', ARG_FLAG, offsetof(struct status_args, watch), NULL,
     "show it again every 2 seconds, until all topics are promoted"},
    {"partitions", 0, ARG_FLAG, offsetof(struct status_args, partitions), NULL, "a row for each partition"},
    {0},
};

static void show(struct cli *cli, const struct status_args *a, const MirrorStatus *mirror)
{
    json_t *document;

    if (!cli->json) {
        printf("%s", a->watch && cli->colour_out ? "\033[H\033[J" : "");
        mirrors_print_status(cli, mirror, a->partitions);
        printf("%s", a->watch ? "\n" : "");
        return;
    }
    document = message_json(mirror);
    json_write(document, stdout, a->watch ? JSON_COMPACT : JSON_INDENT(2));
    printf("\n");
    json_decref(document);
}

static int run_status(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct status_args a = {0};
    const char *name;
    int rv = cli_begin(cli, command, argc, argv, &a, "mirror", &name);

    output_wrap(cli);
    if (rv >= 0) {
        return rv;
    }
    for (bool first = true;; first = false) {
        Cairn__Native__DescribeMirrorsResponse *all;
        bool promoted = false;

        rv = mirrors_describe(cli, name, &all);
        if (rv == EXIT_OK) {
            show(cli, &a, all->mirrors[0]);
            promoted = mirror_copy_state_of(all->mirrors[0]->totals->state) == MIRROR_COPY_PROMOTED;
            message_free(all);
        } else if (first || rv != EXIT_UNREACHABLE) {
            return rv;
        }
        if (!a.watch || promoted || fflush(stdout) != 0 || output_reader_left()) {
            return rv;
        }
        sleep(WATCH_PAUSE_S);
    }
}

static int run_pause(struct cli *cli, const struct command *command, int argc, char **argv)
{
    bool pauses = command == &command_mirror_pause;
    const char *name;
    int rv = cli_begin(cli, command, argc, argv, NULL, "mirror", &name);

    if (rv >= 0) {
        return rv;
    }
    rv = mirrors_act(cli, name, pauses ? MIRROR_PAUSE : MIRROR_RESUME);
    return rv == EXIT_OK ? cli_done(cli, "mirror", name, pauses ? "paused" : "resumed") : rv;
}

struct delete_args {
    bool topics;
};

static const struct arg delete_table[] = {
    {"delete-topics", 0, ARG_FLAG, offsetof(struct delete_args, topics), NULL,
     "also delete its topics that are not promoted, with their records; the source keeps its own", ARG_DANGEROUS},
    {0},
};

/* While the mirror is paused, it does not create them again. */
static int delete_topics(struct cli *cli, const char *name)
{
    Cairn__Native__DescribeMirrorsResponse *all = NULL;
    int rv = mirrors_act(cli, name, MIRROR_PAUSE);

    if (rv == EXIT_OK) {
        /* No topic may get producers between the list and its deletion. */
        rv = mirrors_act(cli, name, MIRROR_CANCEL_PROMOTION);
    }
    if (rv == EXIT_OK) {
        rv = mirrors_describe(cli, name, &all);
    }
    for (size_t i = 0; rv == EXIT_OK && i < all->mirrors[0]->n_topics; i++) {
        const MirrorTopic *topic = all->mirrors[0]->topics[i];
        struct cairn_error error;

        if (mirror_promotion_of(topic->promotion) == PROMOTION_NONE &&
            cairn_admin_delete_topic(cli->client, topic->name, cli->timeout_ms, &error) != 0) {
            rv = cli_fail(&error);
        }
    }
    message_free(all);
    return rv;
}

static int run_delete(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct delete_args a = {0};
    const char *name;
    int rv = cli_begin(cli, command, argc, argv, &a, "mirror", &name);

    if (rv >= 0) {
        return rv;
    }
    rv = a.topics ? delete_topics(cli, name) : EXIT_OK;
    if (rv == EXIT_OK) {
        rv = mirrors_act(cli, name, MIRROR_DELETE);
    }
    return rv == EXIT_OK ? cli_done(cli, "mirror", name, "deleted") : rv;
}

const struct command command_mirror_list = {
    .name = "mirror list",
    .summary = "List the mirrors with their state and lag",
    .examples = "  cairn mirror list\n",
    .run = run_list,
};

const struct command command_mirror_describe = {
    .name = "mirror describe",
    .summary = "Show a mirror's progress, its lag, and whether it is ready for a promotion",
    .operands = "NAME",
    .examples = "  cairn mirror describe old\n  cairn mirror describe old --watch\n",
    .notes = "The lag time is how long ago a partition last had all records of the source. With --watch, --json "
             "writes one line each time.",
    .args = status_table,
    .run = run_status,
};

const struct command command_mirror_pause = {
    .name = "mirror pause",
    .summary = "Stop copying for now",
    .operands = "NAME",
    .examples = "  cairn mirror pause old\n",
    .notes = "Records that the source deletes meanwhile are skipped and reported. A compacted partition may stop if "
             "the pause is longer than the source's delete.retention.ms.",
    .run = run_pause,
};

const struct command command_mirror_resume = {
    .name = "mirror resume",
    .summary = "Continue copying after a pause",
    .operands = "NAME",
    .examples = "  cairn mirror resume old\n",
    .run = run_pause,
};

const struct command command_mirror_delete = {
    .name = "mirror delete",
    .summary = "Delete a mirror and its credentials; promoted topics stay",
    .operands = "NAME",
    .examples = "  cairn mirror delete old\n  cairn mirror delete old --delete-topics\n",
    .notes =
        "It is refused while the mirror has topics that are not promoted. Afterwards nothing watches the source for "
        "forgotten producers, and \"cairn mirror export\" is no longer possible.",
    .confirm = "Delete mirror",
    .confirm_always = true,
    .args = delete_table,
    .run = run_delete,
};
