/* cairn mirror export: the records that only one side has after a promotion. */
#include <string.h>

#include "client/cli/commands/commands.h"
#include "client/cli/mirror/exporter.h"
#include "client/cli/mirror/field_keys.h"
#include "proto/native/merge.h"

struct export_args {
    struct arg_list topics;
    const char *source;
    const char *source_profile;
};

static const struct arg export_table[] = {
    {"topic", 't', ARG_LIST, offsetof(struct export_args, topics), "NAME",
     "only this topic; may be repeated (all that are promoted)"},
    {"source", 0, ARG_TEXT, offsetof(struct export_args, source), "HOST:PORT[,..]",
     "instead write the records that the source has and the mirror did not copy; it must be a Cairn cluster"},
    {"source-profile", 0, ARG_TEXT, offsetof(struct export_args, source_profile), "NAME|FILE",
     "the same, with a profile for the source"},
    {0},
};

/* The source's topic may have got more partitions. If it was created again, the old offsets mean nothing in it. */
static int export_topic(struct exporter *e, const MirrorTopic *t)
{
    size_t partitions = t->n_partitions;
    size_t copied = t->n_partitions;
    int rv = EXIT_OK;

    if (e->from_source) {
        struct cairn_topic_info *info;
        struct cairn_error error;
        char id[37];

        if (cairn_admin_describe_topic(e->reader->client, t->name, e->reader->timeout_ms, &info, &error) != 0) {
            if (error.code != CAIRN_ERR_UNKNOWN_TOPIC) {
                return cli_fail(&error);
            }
            fprintf(stderr, "cairn: topic %s was deleted at the source, so its records are missing in the export\n",
                    t->name);
            e->incomplete = true;
            return EXIT_OK;
        }
        id_text(info->id, id);
        partitions = info->partition_count;
        cairn_topic_info_free(info);
        if (strcmp(id, t->source_topic_id) != 0) {
            fprintf(stderr,
                    "cairn: topic %s was deleted and created again at the source, so all records of the new topic are "
                    "exported\n",
                    t->name);
            copied = 0;
        }
    }
    for (size_t i = 0; i < partitions && rv == EXIT_OK; i++) {
        rv = exporter_partition(e, t->name, (int32_t)i, i < copied ? t->partitions[i] : NULL);
    }
    return rv;
}

static bool is_named(const struct arg_list *names, const char *topic)
{
    for (size_t i = 0; i < names->count; i++) {
        if (strcmp(names->items[i], topic) == 0) {
            return true;
        }
    }
    return names->count == 0;
}

/* Whether the mirror has a promoted topic @name, or with NULL any. */
static bool has_promoted(const MirrorStatus *m, const char *name)
{
    for (size_t i = 0; i < m->n_topics; i++) {
        if (mirrors_is_promoted(m->topics[i]) && (name == NULL || strcmp(m->topics[i]->name, name) == 0)) {
            return true;
        }
    }
    fprintf(stderr, "cairn: mirror \"%s\" has no promoted topic%s%s\n", m->name, name != NULL ? " " : "",
            name != NULL ? escaped(name) : "s");
    return false;
}

static int export_topics(struct exporter *e, const MirrorStatus *m, const struct arg_list *names)
{
    int rv = has_promoted(m, NULL) ? EXIT_OK : EXIT_FAILED;

    for (size_t i = 0; i < names->count && rv == EXIT_OK; i++) {
        rv = has_promoted(m, names->items[i]) ? EXIT_OK : EXIT_FAILED;
    }
    if (rv != EXIT_OK) {
        return rv;
    }
    for (size_t i = 0; i < m->n_topics && rv == EXIT_OK && !e->ended; i++) {
        if (mirrors_is_promoted(m->topics[i]) && is_named(names, m->topics[i]->name)) {
            rv = export_topic(e, m->topics[i]);
        }
    }
    if (rv == EXIT_OK && names->count == 0) {
        rv = mirrors_warn_of_source_topics(
            e->reader, m, "They are not in the export either; save them with \"cairn consume --json\":", NULL);
    }
    exporter_close(e);
    if (rv == EXIT_OK && !e->ended && fflush(stdout) == 0) {
        fprintf(stderr, "Exported %llu record%s.\n", e->records, e->records == 1 ? "" : "s");
    }
    return rv == EXIT_OK && e->incomplete ? EXIT_FAILED : rv;
}

/* Offsets mean nothing in any other cluster. */
static int open_source(struct cli *source, const MirrorStatus *m)
{
    char id[37];
    int rv = cli_open(source);

    if (rv == EXIT_OK) {
        rv = mirrors_cluster_id(source, id);
    }
    if (rv != EXIT_OK) {
        return rv;
    }
    if (strcmp(id, m->source_cluster) != 0) {
        return mirrors_fail("%s is not the source of mirror \"%s\"", escaped(source->bootstrap), m->name);
    }
    return EXIT_OK;
}

static int run_export(struct cli *cli, const struct command *command, int argc, char **argv)
{
    Cairn__Native__DescribeMirrorsResponse *all;
    struct export_args a = {0};
    struct exporter e = {.reader = cli, .out = stdout};
    struct cli source;
    const char *name;
    int rv = cli_begin(cli, command, argc, argv, &a, "mirror", &name);

    if (rv >= 0) {
        return rv;
    }
    rv = mirrors_describe(cli, name, &all);
    if (rv != EXIT_OK) {
        return rv;
    }
    source = (struct cli){
        .bootstrap = a.source, .profile = a.source_profile, .timeout_ms = cli->timeout_ms, .command = command};
    e.mirror = all->mirrors[0];
    e.from_source = a.source != NULL || a.source_profile != NULL;
    if (e.from_source) {
        e.reader = &source;
        rv = open_source(&source, all->mirrors[0]);
    }
    if (rv == EXIT_OK && e.from_source && all->mirrors[0]->registry[0] != '\0') {
        field_keys_warn(&source, cli);
    }
    if (rv == EXIT_OK) {
        rv = export_topics(&e, all->mirrors[0], &a.topics);
    }
    if (source.client != NULL) {
        cairn_client_close(source.client);
    }
    message_free(all);
    return rv;
}

const struct command command_mirror_export = {
    .name = "mirror export",
    .summary = "Write the records that were produced here since the promotion, to take them back to the source",
    .operands = "NAME",
    .examples = "  cairn mirror export old > records.jsonl\n"
                "  cairn mirror export east --source east1:7400 > not-copied.jsonl\n",
    .notes = "Each line is a committed record, as \"cairn consume --json\" writes it. Stop the producers first. With "
             "--source, it includes what the source committed of the transactions that a forced promotion aborted. "
             "The command exits with 1 if some of the records are already deleted. To write the records to a Cairn "
             "cluster, use \"cairn produce --replay\", or after --source \"cairn mirror replay\".",
    .args = export_table,
    .run = run_export,
};
