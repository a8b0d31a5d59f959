/* Lists the nodes, removes them, and gives them new disks. */
#include <poll.h>
#include <string.h>

#include "client/cli/cli.h"
#include "client/cli/commands.h"
#include "client/cli/json.h"

#define LOOK_MS 500
#define STOP_MS 2000 /* after Ctrl-C */

/* ---- list -------------------------------------------------------------------------------------------------------- */

static void list_table(const struct cli *cli, const struct cairn_node_list *list)
{
    static const char *const titles[] = {"NODE",     "ADDRESS",  "RACK",    "STATE",
                                         "METADATA", "REPLICAS", "LEADERS", "VERSION"};
    struct table *t = table_new(titles, "rllllrrr");

    for (const struct cairn_node_state *n = list->nodes; n < list->nodes + list->count; n++) {
        bool counted = !n->alive && n->missing_ms > 0;
        char cells[5][128];
        char time[HUMAN_SIZE];
        snprintf(cells[0], sizeof cells[0], "%u", n->node);
        snprintf(cells[1], sizeof cells[1], "%s%s%s%s%s",
                 n->alive  ? "alive"
                 : counted ? "DOWN for "
                           : "DOWN",
                 counted ? human_time((double)n->missing_ms / 1000, time) : "", n->drained ? ", drained" : "",
                 n->leaving ? ", leaving" : "", n->replacing ? ", awaits a new disk" : "");
        snprintf(cells[2], sizeof cells[2], "%u", n->replicas);
        snprintf(cells[3], sizeof cells[3], "%u", n->leaders);
        snprintf(cells[4], sizeof cells[4], "%u", n->version);
        table_add(t, cells[0], n->address, n->rack[0] != '\0' ? n->rack : "-", cells[1], n->voter ? "voter" : "learner",
                  cells[2], cells[3], cells[4]);
    }
    table_print(t, cli);
    table_free(t);
    for (const struct cairn_node_state *n = list->nodes; n < list->nodes + list->count; n++) {
        if (n->waits[0] != '\0') {
            printf("Node %u cannot be emptied: %s.\n", n->node, n->waits);
        }
    }
}

static int run_list(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct cairn_node_list *list;
    struct cairn_error error;
    int rv = cli_begin(cli, command, argc, argv, NULL, NULL, NULL);

    if (rv >= 0) {
        return rv;
    }
    if (cairn_admin_list_nodes(cli->client, cli_left_ms(cli), &list, &error) != 0) {
        return cli_fail(&error);
    }
    if (list->stale) {
        fprintf(stderr, "cairn: the metadata group does not answer, so this list may be old\n");
    }
    if (cli->json) {
        json_print(message_json(admin_answer_of(list)));
    } else {
        list_table(cli, list);
    }
    cairn_node_list_free(list);
    return EXIT_OK;
}

const struct command command_node_list = {
    .name = "node list",
    .summary = "List the nodes, with their state and what they hold",
    .examples = "  cairn node list\n  cairn node list --json\n",
    .notes = "VERSION is the newest cluster version that the node's program knows.",
    .run = run_list,
};

/* ---- what decommission and replace share ------------------------------------------------------------------------- */

struct change {
    bool yes;
    bool dry_run;
    bool cancel;
    bool wait;
    struct cli *cli;
    uint32_t node;
    struct cairn_node_list *list; /* the answer to the newest ask() */
};

/* Without its first row, it is the table of `node replace`. */
static const struct arg change_table[] = {
    {"wait", 'w', ARG_FLAG, offsetof(struct change, wait), NULL, "wait until the node is removed"},
    {"yes", 'y', ARG_FLAG, offsetof(struct change, yes), NULL, "do not ask"},
    {"dry-run", 0, ARG_FLAG, offsetof(struct change, dry_run), NULL, "only show what would happen"},
    {"cancel", 0, ARG_FLAG, offsetof(struct change, cancel), NULL, "take back this command"},
    {0},
};

static const struct cairn_node_state *find(const struct cairn_node_list *list, uint32_t node)
{
    for (size_t i = 0; i < list->count; i++) {
        if (list->nodes[i].node == node) {
            return &list->nodes[i];
        }
    }
    return NULL;
}

static int ask(struct change *c, enum cairn_node_change change, bool dry_run)
{
    struct cairn_error error;

    cairn_node_list_free(c->list);
    c->list = NULL;
    if (cairn_admin_change_node(c->cli->client, c->node, change, dry_run, cli_left_ms(c->cli), &c->list, &error) != 0) {
        return cli_fail(&error);
    }
    cli_answered(c->cli);
    if (c->list->obstacle_count == 0) {
        return EXIT_OK;
    }
    fprintf(stderr, "cairn: %s %u is refused:\n", c->cli->command->name, c->node);
    for (size_t i = 0; i < c->list->obstacle_count; i++) {
        fprintf(stderr, "  %s\n", c->list->obstacles[i]);
    }
    return EXIT_FAILED;
}

/* @state is for programs, and @text follows "Node N" for people. */
static int tell(const struct change *c, const char *state, const char *text)
{
    json_t *lost;

    if (!c->cli->json) {
        printf("Node %u %s\n", c->node, c->dry_run ? "was not changed: this is a dry run." : text);
        return EXIT_OK;
    }
    lost = json_array();
    for (size_t i = 0; i < c->list->lost_name_count; i++) {
        json_array_append_new(lost, json_string(c->list->lost_names[i]));
    }
    json_print(json_pack("{s:I, s:s, s:b, s:I, s:I, s:o}", "node", (json_int_t)c->node, "state", state, "dry_run",
                         c->dry_run, "bytes", (json_int_t)c->list->bytes, "lost", (json_int_t)c->list->lost,
                         "lost_partitions", lost));
    return EXIT_OK;
}

/* The operator has seen the plan. */
static int confirm(struct change *c, enum cairn_node_change change, const char *question)
{
    int rv = c->dry_run ? EXIT_OK : cli_confirm(c->cli, c->yes, question);
    return rv != EXIT_OK || c->dry_run ? rv : ask(c, change, false);
}

static int run(struct cli *cli, const struct command *command, int argc, char **argv, int (*change)(struct change *c))
{
    struct change c = {.cli = cli};
    const char *text = NULL;
    int64_t node;
    int rv = cli_begin(cli, command, argc, argv, &c, "node", &text);

    if (rv >= 0) {
        return rv;
    }
    rv = cli_number(command, "NODE", text, 1, UINT32_MAX, &node);
    if (rv == EXIT_OK) {
        c.node = (uint32_t)node;
        rv = change(&c);
    }
    cairn_node_list_free(c.list);
    return rv;
}

/* ---- decommission ------------------------------------------------------------------------------------------------ */

/* Ctrl-C ends only the waiting. */
static int wait_removed(struct change *c)
{
    struct cli *cli = c->cli;
    char told[400] = "";
    int rv = -1;

    cli_on_stop(STOP_MS, NULL, NULL);
    while (rv < 0 && !cli_interrupted(cli)) {
        const struct cairn_node_state *n;
        struct cairn_node_list *list;
        struct cairn_error error;
        char line[sizeof told];

        if (cairn_admin_list_nodes(cli->client, cli_left_ms(cli), &list, &error) != 0) {
            rv = cli_fail(&error);
            fprintf(stderr, "cairn: node %u ends when it is removed. Ask another node whether it was: "
                            "cairn node list -b HOST\n", c->node);
            return rv;
        }
        n = find(list, c->node);
        if (!list->stale && n == NULL) {
            rv = tell(c, "removed", "was removed from the cluster.");
        } else if (!list->stale && !n->leaving) {
            fprintf(stderr, "cairn: somebody has cancelled the decommission of node %u\n", c->node);
            rv = EXIT_FAILED;
        } else {
            const char *waits = list->stale ? "the metadata group does not answer" : n->waits;
            snprintf(line, sizeof line, "%u replicas are left%s%s\n", n != NULL ? n->replicas : 0,
                     waits[0] != '\0' ? "; " : "", waits);
            if (strcmp(line, told) != 0 && (cli->terminal_err || waits[0] != '\0')) {
                fputs(strcpy(told, line), stderr);
            }
            (void)poll(&(struct pollfd){.fd = cli->stop_fd, .events = POLLIN}, 1, LOOK_MS);
        }
        cairn_node_list_free(list);
        cli_answered(cli);
    }
    if (rv < 0) {
        fprintf(stderr, "cairn: the decommission goes on. To see how far it is: cairn node list\n");
    }
    return rv < 0 ? EXIT_FAILED : rv;
}

/* Refuses if the logs of the nodes that stay cannot take what has to be copied. */
static int check_room(const struct change *c)
{
    char sizes[2][HUMAN_SIZE];
    double room = 0;

    for (const struct cairn_node_state *n = c->list->nodes; n < c->list->nodes + c->list->count; n++) {
        struct cairn_node_info info = {.node = n->node, .address = n->address, .rack = n->rack, .alive = n->alive};
        struct cairn_cluster_status *status;
        struct cairn_error error;

        if (n->node == c->node || !n->alive || n->leaving) {
            continue;
        }
        if (cairn_admin_node_status(c->cli->client, &info, cli_left_ms(c->cli), &status, &error) != 0) {
            return cli_fail(&error);
        }
        for (const struct cairn_shard_status *s = status->shards; s < status->shards + status->shard_count; s++) {
            uint64_t limit = s->log_bytes_max != 0 ? s->log_bytes_max : UINT64_MAX;
            room += limit > s->log_bytes ? (double)(limit - s->log_bytes) : 0;
        }
        cairn_cluster_status_free(status);
        cli_answered(c->cli);
    }
    if (room >= (double)c->list->bytes) {
        return EXIT_OK;
    }
    fprintf(stderr,
            "cairn: node decommission %u is refused: it holds %s, and the other nodes have room for %s.\n"
            "  Add a node, or let its largest topic keep less: cairn topic alter %s --config retention.bytes=BYTES\n",
            c->node, human_bytes((double)c->list->bytes, sizes[0]), human_bytes(room, sizes[1]),
            c->list->largest_topic);
    return EXIT_FAILED;
}

static int decommission(struct change *c)
{
    const struct cairn_node_state *n;
    char bytes[HUMAN_SIZE];
    int rv = c->cancel ? ask(c, CAIRN_NODE_DECOMMISSION_CANCEL, c->dry_run) : ask(c, CAIRN_NODE_DECOMMISSION, true);

    if (rv != EXIT_OK) {
        return rv;
    }
    if (c->cancel) {
        return tell(c, "staying", "stays. Replicas that have already left do not return by themselves.");
    }
    n = find(c->list, c->node);
    if (n == NULL) {
        return tell(c, "removed", "was removed from the cluster.");
    }
    if (!n->leaving) {
        rv = check_room(c);
        if (rv != EXIT_OK) {
            return rv;
        }
        if (!c->cli->json) {
            printf(
                "%u replicas with %s move to other nodes. Then node %u is removed, and its id is never used again.\n",
                n->replicas, human_bytes((double)c->list->bytes, bytes), c->node);
        }
        rv = confirm(c, CAIRN_NODE_DECOMMISSION, "Decommission the node?");
    }
    if (rv != EXIT_OK) {
        return rv;
    }
    return c->wait && !c->dry_run ? wait_removed(c)
                                  : tell(c, "leaving", "is being emptied. To see how far it is: cairn node list");
}

static int run_decommission(struct cli *cli, const struct command *command, int argc, char **argv)
{
    return run(cli, command, argc, argv, decommission);
}

const struct command command_node_decommission = {
    .name = "node decommission",
    .summary = "Move all replicas away from a node, and remove it from the cluster",
    .operands = "NODE",
    .examples =
        "  cairn node decommission 1\n  cairn node decommission 1 --yes --wait\n  cairn node decommission 1 --cancel\n",
    .notes = "The node may be running or dead. Its process ends by itself when it is removed. The command is refused "
             "if too few nodes, or too little room, would be left.",
    .args = change_table,
    .run = run_decommission,
};

/* ---- replace ----------------------------------------------------------------------------------------------------- */

static void show_lost(const struct change *c)
{
    FILE *out = c->cli->json ? stderr : stdout;

    if (c->list->lost == 0) {
        fprintf(out, "Every partition of node %u has a majority of its replicas on other nodes.\n", c->node);
        return;
    }
    fprintf(out, "%u partitions had their only copy on node %u, or one of only two. They stop with the new disk:\n",
            c->list->lost, c->node);
    for (size_t i = 0; i < c->list->lost_name_count; i++) {
        fprintf(out, "  %s\n", c->list->lost_names[i]);
    }
    if (c->list->lost_name_count < c->list->lost) {
        fprintf(out, "  ...\n");
    }
    fprintf(out, "To go on with them afterwards: cairn partition recover TOPIC/PARTITION --dry-run\n");
}

static int replace(struct change *c)
{
    int rv = c->cancel ? ask(c, CAIRN_NODE_REPLACE_CANCEL, c->dry_run) : ask(c, CAIRN_NODE_REPLACE, true);

    if (rv != EXIT_OK) {
        return rv;
    }
    if (c->cancel) {
        return tell(c, "staying", "is accepted only with the disk that the cluster knows.");
    }
    show_lost(c);
    rv = confirm(c, CAIRN_NODE_REPLACE, "Once the node has started empty, its old disk can never return. Give it up?");
    return rv != EXIT_OK
               ? rv
               : tell(c, "replacing",
                      "may start with an empty disk, once. Its cluster.seeds must name another node that runs.");
}

static int run_replace(struct cli *cli, const struct command *command, int argc, char **argv)
{
    return run(cli, command, argc, argv, replace);
}

const struct command command_node_replace = {
    .name = "node replace",
    .summary = "Let a node that has lost its disk come back empty, under its old id",
    .operands = "NODE",
    .examples = "  cairn node replace 1\n  cairn node replace 1 --dry-run\n",
    .notes =
        "Run it while the node is down, then start the node. It copies its replicas from the others. The same works if "
        "only a shard log is missing. If the node comes back with its old disk instead, nothing is given up. "
        "Once it has started empty, this is final: the old disk is never accepted again, also not after --cancel.",
    .args = change_table + 1,
    .run = run_replace,
};
