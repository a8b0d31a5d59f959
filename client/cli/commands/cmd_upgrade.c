/* cairn cluster upgrade: shows the cluster version, and finalizes an upgrade. */
#include "client/cli/cli.h"
#include "client/cli/cluster/missing_acls.h"
#include "client/cli/cluster/survey.h"
#include "client/cli/commands/commands.h"
#include "client/cli/commands/upgrade_changes.h"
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
     "only check that the upgrade can be finalized"},
    {"yes", 'y', ARG_FLAG, offsetof(struct upgrade_args, yes), NULL, "do not ask for confirmation"},
    {0},
};

static json_t *versions_json(uint32_t version, uint32_t possible, json_t *changes)
{
    return json_pack("{s:I, s:I, s:O}", "cluster_version", (json_int_t)version, "cluster_version_possible",
                     (json_int_t)possible, "changes", changes);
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

/* A refusal asks the operator to decide about ACLs. Returns the exit status. */
static int explain_failure(struct cli *cli, const struct cairn_error *error)
{
    struct cairn_access *missing;
    int rv = cli_fail(error);

    if (error->code != CAIRN_ERR_REFUSED ||
        cairn_admin_missing_acls(cli->client, cli_left_ms(cli), &missing, NULL) != 0) {
        return rv;
    }
    (void)fputs(missing->acl_count > 0 ? "Since the nodes started, clients have used these rights without an ACL:\n"
                                       : "Since the nodes started, no client has used a right without an ACL.\n",
                stderr);
    missing_acls_print(stderr, missing);
    cairn_access_free(missing);
    return rv;
}

static int finalize(struct cli *cli, const struct upgrade_args *args)
{
    struct cairn_upgrade_preview *preview;
    struct cairn_error error;

    if (cairn_admin_preview_upgrade(cli->client, cli_left_ms(cli), &preview, &error) != 0) {
        return explain_failure(cli, &error);
    }
    uint32_t version = preview->cluster_version;
    uint32_t possible = preview->cluster_version_possible;

    cairn_upgrade_preview_free(preview);
    cli_answered(cli);
    json_auto_t *changes = upgrade_changes_list(cli, version, possible);
    if (!args->dry_run && version < possible) {
        int rv =
            cli_confirm_if_wanted(cli, args->yes, "Give up downgrading, and finalize the upgrade of", cli->cluster);

        if (rv != EXIT_OK) {
            return rv;
        }
        if (cairn_admin_finalize_upgrade(cli->client, cli_left_ms(cli), &version, &error) != 0) {
            return cli_fail(&error);
        }
        possible = version;
    }
    if (cli->json) {
        json_t *out = versions_json(version, possible, changes);

        json_object_set_new(out, "topics", json_array()); /* that would lose records */
        json_print(out);
    } else {
        print_versions(version, possible);
    }
    return EXIT_OK;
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
        return older > 0 ? EXIT_FAILED : finalize(cli, &args);
    }
    if (cairn_admin_cluster_status(cli->client, cli_left_ms(cli), &status, &error) != 0) {
        return cli_fail(&error);
    }
    if (survey_check_view(status->node_count, status->metadata_leader_node == 0) != EXIT_OK) {
        cairn_cluster_status_free(status);
        return EXIT_FAILED;
    }
    json_auto_t *changes = upgrade_changes_list(cli, status->cluster_version, status->cluster_version_possible);
    if (cli->json) {
        json_print(versions_json(status->cluster_version, status->cluster_version_possible, changes));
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
             "well, finalize the upgrade. Until then each node can be downgraded. Once all nodes are upgraded, the "
             "command lists what changes for this cluster's topics, groups and users, and how to keep it as it was.",
    .args = upgrade_table,
    .run = run_upgrade,
};
