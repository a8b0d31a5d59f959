/* cairn cluster upgrade: shows the cluster version, and finalizes an upgrade. */
#include <inttypes.h>

#include "client/cli/cli.h"
#include "client/cli/cluster/survey.h"
#include "client/cli/commands/commands.h"
#include "client/cli/output/json.h"

struct upgrade_args {
    bool finalize;
    bool dry_run;
    bool yes;
};

static const struct arg upgrade_table[] = {
    {"finalize", 0, ARG_FLAG, offsetof(struct upgrade_args, finalize), NULL,
     "enable the new features; after that, no node can be downgraded", ARG_DANGEROUS},
    {"dry-run", 0, ARG_FLAG, offsetof(struct upgrade_args, dry_run), NULL,
     "only list the records that retention and compaction would delete after finalizing"},
    {"yes", 'y', ARG_FLAG, offsetof(struct upgrade_args, yes), NULL,
     "finalize without asking, even if records are deleted"},
    {0},
};

static json_t *versions_json(uint32_t version, uint32_t possible)
{
    return json_pack("{s:I, s:I}", "cluster_version", (json_int_t)version, "cluster_version_possible",
                     (json_int_t)possible);
}

static void print_versions(uint32_t version, uint32_t possible)
{
    if (version < possible) {
        printf("The cluster uses version %u. All nodes run a program that knows version %u.\n"
               "Each node can still return to the older program. To use the new version: cairn cluster upgrade "
               "--finalize\n",
               version, possible);
    } else {
        printf("The cluster uses version %u, the newest that all its nodes know.\n", version);
    }
}

/* Names the nodes that run an older release than others. Returns their number, or -1 with @error. */
static int report_older_nodes(struct cli *cli, struct cairn_error *error)
{
    struct cairn_node_list *list;
    uint32_t newest = 0;
    int older = 0;

    if (cairn_admin_list_nodes(cli->client, cli_left_ms(cli), &list, error) != 0) {
        return -1;
    }
    for (size_t i = 0; i < list->count; i++) {
        newest = list->nodes[i].version > newest ? list->nodes[i].version : newest;
    }
    for (size_t i = 0; i < list->count; i++) {
        const struct cairn_node_state *n = &list->nodes[i];
        if (n->version < newest) {
            (void)fprintf(stderr,
                          "cairn: node %u still runs an older release (cluster version %u, others know %u): upgrade "
                          "it before you finalize\n",
                          n->node, n->version, newest);
            older++;
        }
    }
    cairn_node_list_free(list);
    return older;
}

static bool deletes_records(const struct cairn_upgrade_preview *preview)
{
    for (size_t i = 0; i < preview->topic_count; i++) {
        if (preview->topics[i].expired_records + preview->topics[i].compactable_records > 0) {
            return true;
        }
    }
    return false;
}

static void print_json(const struct cairn_upgrade_preview *preview, uint32_t version, uint32_t possible)
{
    json_t *out = versions_json(version, possible);
    json_t *topics = json_array();

    for (size_t i = 0; i < preview->topic_count; i++) {
        const struct cairn_upgrade_topic *t = &preview->topics[i];
        json_array_append_new(
            topics, json_pack("{s:s, s:I, s:I, s:I, s:I, s:I}", "topic", t->topic, "expired_records",
                              (json_int_t)t->expired_records, "compactable_records", (json_int_t)t->compactable_records,
                              "unknown_partitions", (json_int_t)t->unknown_partitions, "retention_ms",
                              (json_int_t)t->retention_ms, "retention_bytes", (json_int_t)t->retention_bytes));
    }
    json_object_set_new(out, "topics", preview->known ? json_incref(topics) : json_null());
    json_decref(topics);
    json_print(out);
}

static void print_topics(const struct cli *cli, const struct cairn_upgrade_preview *preview)
{
    static const char *const titles[] = {
        "TOPIC", "RETENTION.MS", "RETENTION.BYTES", "EXPIRED", "COMPACTABLE", "PARTITIONS NOT COUNTED", NULL};
    struct table *table = table_new(titles, "lrrrrr");

    printf("Finalizing switches on retention and compaction for topics that have kept all records so far:\n\n");
    for (size_t i = 0; i < preview->topic_count; i++) {
        const struct cairn_upgrade_topic *t = &preview->topics[i];
        char cells[5][HUMAN_SIZE];

        snprintf(cells[0], HUMAN_SIZE, "%" PRId64, t->retention_ms);
        snprintf(cells[1], HUMAN_SIZE, "%" PRId64, t->retention_bytes);
        snprintf(cells[2], HUMAN_SIZE, "%" PRIu64, t->expired_records);
        snprintf(cells[3], HUMAN_SIZE, "%" PRIu64, t->compactable_records);
        snprintf(cells[4], HUMAN_SIZE, "%" PRIu32, t->unknown_partitions);
        table_add(table, t->topic, cells[0], cells[1], cells[2], cells[3], cells[4]);
    }
    table_print(table, cli);
    table_free(table);
    if (deletes_records(preview)) {
        printf("\nEXPIRED records will be deleted now or within a day, and others when they exceed the retention.\n"
               "Of the COMPACTABLE records, only the newest of each key will stay.\n");
    } else {
        printf("\nNone of the counted records has expired. Records will be deleted when they exceed the retention.\n");
    }
    printf("Compacted topics will refuse records without a key.\n");
}

static void print_preview(const struct cli *cli, const struct cairn_upgrade_preview *preview)
{
    if (!preview->known) {
        printf("Finalizing switches on retention (7 days by default) and compaction. Some nodes are too old to count\n"
               "the records that would be deleted: upgrade them first.\n");
    } else if (preview->topic_count > 0) {
        print_topics(cli, preview);
    } else {
        return;
    }
    printf("To keep all records of a topic:\n"
           "  cairn topic alter TOPIC --config cleanup.policy=delete --config retention.ms=-1 --config "
           "retention.bytes=-1\n\n");
}

/* Sets *@version to the new cluster version. Unless the user has consented, the node checks again. */
static int finalize(struct cli *cli, bool yes, const struct cairn_upgrade_preview *preview, uint32_t *version)
{
    struct cairn_error error;
    bool consent = yes;
    int rv;

    if (!preview->known || deletes_records(preview)) {
        if (!yes && !cli->profile_confirm) { /* a script that was started from a terminal must not wait for an answer */
            return cli_usage(cli->command, "finalizing can delete records: confirm with --yes");
        }
        rv = cli_confirm(cli, yes, "Finalize the upgrade and let it delete records?");
        if (rv != EXIT_OK) {
            return rv;
        }
        consent = true;
    }
    rv = consent ? cairn_admin_finalize_upgrade_allow_deletion(cli->client, cli_left_ms(cli), version, &error)
                 : cairn_admin_finalize_upgrade(cli->client, cli_left_ms(cli), version, &error);
    return rv == 0 ? EXIT_OK : cli_fail(&error);
}

static int preview_and_finalize(struct cli *cli, const struct upgrade_args *args)
{
    struct cairn_upgrade_preview *preview;
    struct cairn_error error;
    uint32_t version;
    uint32_t possible;
    int rv = EXIT_OK;

    if (cairn_admin_preview_upgrade(cli->client, cli_left_ms(cli), &preview, &error) != 0) {
        return cli_fail(&error);
    }
    cli_answered(cli);
    version = preview->cluster_version;
    if (!cli->json) {
        print_preview(cli, preview);
    }
    if (!args->dry_run) {
        rv = finalize(cli, args->yes, preview, &version);
    } else if (!cli->json && preview->known && preview->topic_count == 0 &&
               version < preview->cluster_version_possible) {
        printf("Finalizing deletes no records.\n");
    }
    possible = version > preview->cluster_version_possible ? version : preview->cluster_version_possible;
    if (cli->json) {
        print_json(preview, version, possible);
    } else if (rv == EXIT_OK) {
        print_versions(version, possible);
    }
    cairn_upgrade_preview_free(preview);
    return rv;
}

static int run_upgrade(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct upgrade_args args = {0};
    struct cairn_cluster_status *status;
    struct cairn_error error;
    int rv = cli_begin(cli, command, argc, argv, &args, NULL, NULL);

    output_wrap(cli);
    if (rv >= 0) {
        return rv;
    }
    if (args.finalize || args.dry_run) {
        int older = report_older_nodes(cli, &error);
        if (older < 0) {
            return cli_fail(&error);
        }
        return older > 0 ? EXIT_FAILED : preview_and_finalize(cli, &args);
    }
    if (cairn_admin_cluster_status(cli->client, cli_left_ms(cli), &status, &error) != 0) {
        return cli_fail(&error);
    }
    if (survey_check_view(status->node_count, status->metadata_leader_node == 0) != EXIT_OK) {
        cairn_cluster_status_free(status);
        return EXIT_FAILED;
    }
    if (cli->json) {
        json_print(versions_json(status->cluster_version, status->cluster_version_possible));
    } else if (report_older_nodes(cli, &error) > 0) {
        printf("The cluster uses version %u. An upgrade is in progress.\n", status->cluster_version);
    } else {
        print_versions(status->cluster_version, status->cluster_version_possible);
    }
    cairn_cluster_status_free(status);
    return EXIT_OK;
}

const struct command command_cluster_upgrade = {
    .name = "cluster upgrade",
    .summary = "Show whether an upgrade is finished, or finish it",
    .examples = "  cairn cluster upgrade\n"
                "  cairn cluster upgrade --finalize --dry-run\n"
                "  cairn cluster upgrade --finalize\n",
    .notes = "To upgrade a cluster, install the new release and restart the nodes one at a time. When all of them work "
             "well, finalize the upgrade. Until then each node can be downgraded. If finalizing would let retention or "
             "compaction delete records, the command lists them and asks first.",
    .args = upgrade_table,
    .run = run_upgrade,
};
