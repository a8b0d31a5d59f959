/* cairn node log-level */
#include <ctype.h>

#include "client/cli/cli.h"
#include "client/cli/cluster/survey.h"
#include "client/cli/commands/commands.h"
#include "client/cli/output/json.h"
#include "client/src/admin_call.h"
#include "proto/base/log_level.h"
#include "proto/native/merge.h"

static int ask(struct cli *cli, const struct cairn_node_info *node, const char *level)
{
    Cairn__Native__LogLevelRequest m = CAIRN__NATIVE__LOG_LEVEL_REQUEST__INIT;
    Cairn__Native__LogLevelResponse *now;
    struct cairn_error error;

    m.node = node->node;
    m.level = admin_borrow(level);
    if (admin_ask_node(cli->client, node, &m, cli_left_ms(cli), "log level", (void *)&now, &error) != 0) {
        return cli_fail(&error);
    }
    if (cli->json) {
        json_print(message_json(now));
    } else {
        printf("Node %u has the log level %s%s.\n", now->node, escaped(now->level),
               level != NULL ? " until it restarts" : "");
    }
    message_free(now);
    return EXIT_OK;
}

static int find_and_ask(struct cli *cli, uint32_t node, const char *level)
{
    struct cairn_cluster_status *status;
    struct cairn_error error;
    size_t i = 0;
    int rv = EXIT_FAILED;

    cli_answered(cli); /* starts the time limit */
    if (cairn_admin_cluster_status(cli->client, cli_left_ms(cli), &status, &error) != 0) {
        return cli_fail(&error);
    }
    while (i < status->node_count && status->nodes[i].node != node) {
        i++;
    }
    if (i < status->node_count) {
        rv = ask(cli, &status->nodes[i], level);
    } else if (status->node == node) { /* it has not joined a cluster */
        rv = ask(cli, &(struct cairn_node_info){.address = ""}, level);
    } else if (survey_check_view(status->node_count, status->metadata_leader_node == 0) == EXIT_OK) {
        (void)fprintf(stderr, "cairn: node %u is not part of the cluster\n", node);
    }
    cairn_cluster_status_free(status);
    return rv;
}

static int run_log_level(struct cli *cli, const struct command *command, int argc, char **argv)
{
    enum log_level parsed;
    int64_t node;
    int first;
    int rv = cli_parse(cli, command, argc, argv, NULL, &first);

    if (rv >= 0) {
        return rv;
    }
    if (first == argc || argc - first > 2) {
        return cli_usage(command, first == argc ? "which node? NODE is missing" : "one node at a time");
    }
    if (log_level_parse(argv[first], &parsed)) {
        return cli_usage(command, "which node? NODE comes first: cairn node log-level NODE %s", argv[first]);
    }
    char *level = argv[first + 1]; /* argv ends with NULL */
    for (char *c = level; c != NULL && *c != '\0'; c++) {
        *c = (char)tolower((unsigned char)*c);
    }
    if (level != NULL && !log_level_parse(level, &parsed)) {
        return cli_usage(command, "\"%s\" is not a log level: error, warn, info or debug", level);
    }
    rv = cli_number(command, "NODE", argv[first], 1, UINT32_MAX, &node);
    if (rv == EXIT_OK) {
        rv = cli_open(cli);
    }
    return rv == EXIT_OK ? find_and_ask(cli, (uint32_t)node, level) : rv;
}

const struct command command_node_log_level = {
    .name = "node log-level",
    .summary = "Show or change a node's log level without a restart",
    .operands = "NODE [error|warn|info|debug]",
    .examples = "  cairn node log-level 1\n  cairn node log-level 1 debug\n",
    .notes = "After a restart, log.level of cairnd.conf applies again. A change needs the permission alter-configs on "
             "the cluster, but no quorum. With warn or error, audit events are only in the audit topic.",
    .run = run_log_level,
};
