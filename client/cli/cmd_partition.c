/* Moves partitions between nodes, and lists them. */
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/cli.h"
#include "client/cli/commands.h"
#include "client/cli/json.h"

#define NODES_MAX 16
#define LOOK_MS 500
#define STOP_MS 2000 /* after Ctrl-C */

/* ---- move -------------------------------------------------------------------------------------------------------- */

struct move_args {
    const char *to;
    uint32_t replicas;
    bool cancel;
    bool wait;
};

static const struct arg move_table[] = {
    {"to", 0, ARG_TEXT, offsetof(struct move_args, to), "NODE[,..]",
     "the nodes that should have the partition; the first one is preferred as its leader"},
    {"replicas", 0, ARG_U32, offsetof(struct move_args, replicas), "N",
     "have N replicas; the cluster chooses the nodes, and keeps those that are there"},
    {"cancel", 0, ARG_FLAG, offsetof(struct move_args, cancel), NULL,
     "go back to the nodes that had the partition before"},
    {"wait", 'w', ARG_FLAG, offsetof(struct move_args, wait), NULL, "wait until the partition has arrived"},
    {0},
};

int cli_partition(const struct command *command, char *text, uint32_t *partition)
{
    char *slash = strrchr(text, '/');
    int64_t number;
    int rv;

    if (slash == NULL || slash == text) {
        return cli_usage(command, "\"%s\" is not TOPIC/PARTITION, such as orders/0", text);
    }
    rv = cli_number(command, "PARTITION", slash + 1, 0, INT32_MAX, &number);
    *slash = '\0';
    *partition = (uint32_t)number;
    return rv;
}

static int parse_nodes(const struct command *command, const char *text, uint32_t nodes[NODES_MAX], size_t *n)
{
    while (text != NULL && *n < NODES_MAX) {
        const char *comma = strchr(text, ',');
        char one[16];
        int64_t number;
        int rv;
        snprintf(one, sizeof one, "%.*s", comma == NULL ? 15 : (int)(comma - text), text);
        rv = cli_number(command, "--to", one, 1, UINT32_MAX, &number);
        if (rv != EXIT_OK) {
            return rv;
        }
        nodes[(*n)++] = (uint32_t)number;
        text = comma == NULL ? NULL : comma + 1;
    }
    return EXIT_OK;
}

static void nodes_text(const uint32_t *nodes, size_t n, char *out, size_t size)
{
    size_t at = 0;
    snprintf(out, size, "-");
    for (size_t i = 0; i < n && at < size; i++) {
        at += (size_t)snprintf(out + at, size - at, "%s%u", i > 0 ? "," : "", nodes[i]);
    }
}

/* Ctrl-C ends only the waiting. */
static int wait_arrival(struct cli *cli, const char *topic, uint32_t partition)
{
    struct cairn_topic_info *info;
    struct cairn_error error;
    bool moves = true;

    cli_on_stop(STOP_MS, NULL, NULL);
    while (moves && !cli_interrupted(cli)) {
        if (cairn_admin_describe_topic(cli->client, topic, cli_left_ms(cli), &info, &error) != 0) {
            return cli_fail(&error);
        }
        moves = partition < info->partition_count && info->partitions[partition].moves;
        cairn_topic_info_free(info);
        cli_answered(cli);
        if (moves) {
            (void)poll(&(struct pollfd){.fd = cli->stop_fd, .events = POLLIN}, 1, LOOK_MS);
        }
    }
    if (moves) {
        fprintf(stderr, "cairn: the partition goes on moving. To see how far it is: cairn partition list --moving\n");
        return EXIT_FAILED;
    }
    return EXIT_OK;
}

void cli_warn_replicas(size_t replicas)
{
    if (replicas == 2) {
        fprintf(stderr, "cairn: warning: a partition with two replicas stops when either node does. Three survive the "
                        "loss of one.\n");
    }
}

static int run_move(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct move_args a = {0};
    struct cairn_partition_goal goal = {0};
    struct cairn_error error;
    uint32_t nodes[NODES_MAX];
    const char *operand = NULL;
    char topic[300];
    int rv = cli_begin(cli, command, argc, argv, &a, "partition", &operand);

    if (rv >= 0) {
        return rv;
    }
    if ((a.to != NULL) + (a.replicas != 0) + a.cancel != 1) {
        return cli_usage(command, "one of --to, --replicas and --cancel is needed: what is to happen?");
    }
    snprintf(topic, sizeof topic, "%s", operand);
    rv = cli_partition(command, topic, &goal.partition);
    if (rv == EXIT_OK) {
        rv = parse_nodes(command, a.to, nodes, &goal.node_count);
    }
    if (rv != EXIT_OK) {
        return rv;
    }
    goal.nodes = nodes;
    goal.replicas = a.replicas;
    if (cairn_admin_move_partitions(cli->client, topic, &goal, 1, cli_left_ms(cli), &error) != 0) {
        return cli_fail(&error);
    }
    cli_warn_replicas(goal.node_count + goal.replicas);
    cli_answered(cli);
    if (a.wait) {
        rv = wait_arrival(cli, topic, goal.partition);
        return rv != EXIT_OK ? rv : cli_done(cli, "partition", operand, "moved");
    }
    return cli_done(cli, "partition", operand, a.cancel ? "returning" : "moving");
}

const struct command command_partition_move = {
    .name = "partition move",
    .summary = "Move a partition to other nodes, or change its number of replicas",
    .operands = "TOPIC/PARTITION",
    .examples = "  cairn partition move orders/0 --to 1,2,3\n"
                "  cairn partition move orders/0 --replicas 3 --wait\n"
                "  cairn partition move orders/0 --cancel\n",
    .notes = "The partition is written and read while it moves, and never has fewer copies than before. With two "
             "replicas it stops when either node does: use one, three or five. The coordinators of consumer groups move "
             "as __consumer_offsets/0 to /15.",
    .args = move_table,
    .run = run_move,
};

/* ---- list -------------------------------------------------------------------------------------------------------- */

struct list_args {
    bool moving;
    bool leaderless;
};

static const struct arg list_table[] = {
    {"moving", 0, ARG_FLAG, offsetof(struct list_args, moving), NULL, "only those whose replicas are being changed"},
    {"leaderless", 0, ARG_FLAG, offsetof(struct list_args, leaderless), NULL, "only those without a leader"},
    {0},
};

static json_t *nodes_json(const uint32_t *nodes, size_t n)
{
    json_t *out = json_array();
    for (size_t i = 0; i < n; i++) {
        json_array_append_new(out, json_integer(nodes[i]));
    }
    return out;
}

static void add_partition(struct table *t, json_t *out, const char *topic, const struct cairn_partition_info *p)
{
    char cells[5][128];

    if (out != NULL) {
        json_array_append_new(out, json_pack("{s:s, s:I, s:I, s:o, s:b, s:o, s:o}", "topic", topic, "partition",
                                             (json_int_t)p->partition, "leader", (json_int_t)p->leader_node, "replicas",
                                             nodes_json(p->replicas, p->replica_count), "moving", p->moves, "adding",
                                             nodes_json(p->adding, p->adding_count), "removing",
                                             nodes_json(p->removing, p->removing_count)));
        return;
    }
    snprintf(cells[0], sizeof cells[0], "%u", p->partition);
    snprintf(cells[1], sizeof cells[1], p->leader_node != 0 ? "%u" : "none", p->leader_node);
    nodes_text(p->replicas, p->replica_count, cells[2], sizeof cells[2]);
    nodes_text(p->adding, p->adding_count, cells[3], sizeof cells[3]);
    nodes_text(p->removing, p->removing_count, cells[4], sizeof cells[4]);
    table_add(t, topic, cells[0], cells[1], cells[2], cells[3], cells[4]);
}

static int add_topic(struct cli *cli, const struct list_args *a, const char *name, struct table *t, json_t *out,
                     size_t *n)
{
    struct cairn_topic_info *info;
    struct cairn_error error;
    int rv = cairn_admin_describe_topic(cli->client, name, cli_left_ms(cli), &info, &error);

    if (rv == CAIRN_ERR_UNKNOWN_TOPIC) {
        return EXIT_OK; /* deleted a moment ago */
    }
    if (rv != 0) {
        return cli_fail(&error);
    }
    for (uint32_t i = 0; i < info->partition_count; i++) {
        const struct cairn_partition_info *p = &info->partitions[i];
        if ((!a->moving || p->moves) && (!a->leaderless || p->leader_node == 0)) {
            add_partition(t, out, name, p);
            (*n)++;
        }
    }
    cairn_topic_info_free(info);
    cli_answered(cli);
    return EXIT_OK;
}

static int run_list(struct cli *cli, const struct command *command, int argc, char **argv)
{
    static const char *const titles[] = {"TOPIC", "PARTITION", "LEADER", "REPLICAS", "ADDING", "REMOVING"};
    struct list_args a = {0};
    struct cairn_topic_list *list;
    struct cairn_error error;
    struct table *t;
    json_t *out;
    size_t n = 0;
    int rv = cli_begin(cli, command, argc, argv, &a, NULL, NULL);

    if (rv >= 0) {
        return rv;
    }
    if (cairn_admin_list_topics(cli->client, cli_left_ms(cli), &list, &error) != 0) {
        return cli_fail(&error);
    }
    t = table_new(titles, "lrrlll");
    out = cli->json ? json_array() : NULL;
    rv = EXIT_OK;
    for (size_t i = 0; i < list->count && rv == EXIT_OK; i++) {
        rv = add_topic(cli, &a, list->topics[i].name, t, out, &n);
    }
    if (rv == EXIT_OK && out != NULL) {
        json_print(out);
        out = NULL;
    } else if (rv == EXIT_OK && n > 0) {
        table_print(t, cli);
    } else if (rv == EXIT_OK) {
        printf("No partitions.\n");
    }
    json_decref(out);
    table_free(t);
    cairn_topic_list_free(list);
    return rv;
}

const struct command command_partition_list = {
    .name = "partition list",
    .summary = "List partitions with their leaders and replicas",
    .examples = "  cairn partition list\n  cairn partition list --moving\n  cairn partition list --leaderless --json\n",
    .args = list_table,
    .run = run_list,
};
