/* Moves partitions between nodes and disks, and lists them. */
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/cli.h"
#include "client/cli/cluster/disk_moves.h"
#include "client/cli/cluster/moves.h"
#include "client/cli/cluster/own_rights.h"
#include "client/cli/cluster/planning.h"
#include "client/cli/commands/commands.h"
#include "client/src/admin_call.h"
#include "proto/api/change_review.h"
#include "proto/native/merge.h"

/* ---- move -------------------------------------------------------------------------------------------------------- */

struct move_args {
    const char *to;
    uint32_t replicas;
    uint32_t node;
    const char *dir;
    const char *shard;
    const char *from_dir;
    bool cancel;
    bool force;
    bool wait;
    bool dry_run;
};

static const struct arg move_table[] = {
    {"to", 0, ARG_TEXT, offsetof(struct move_args, to), "NODE[,..]",
     "the new replica nodes; the first is the preferred leader"},
    {"replicas", 0, ARG_U32, offsetof(struct move_args, replicas), "N",
     "set the number of replicas; the cluster chooses the nodes, and prefers the current ones"},
    {"force", 0, ARG_FLAG, offsetof(struct move_args, force), NULL, "with --replicas: " PLANNING_FORCE_HELP,
     ARG_DANGEROUS},
    {"node", 0, ARG_U32, offsetof(struct move_args, node), "NODE", "move the replica on this node to another disk"},
    {"dir", 0, ARG_TEXT, offsetof(struct move_args, dir), "DIR",
     "with --node: the target, a directory of its log.dirs; \"any\": one that is not full"},
    {"shard", 0, ARG_TEXT, offsetof(struct move_args, shard), "N", "with --node: the target shard, in place of --dir"},
    {"from-dir", 0, ARG_TEXT, offsetof(struct move_args, from_dir), "DIR",
     "with --node, in place of a partition: move all replicas out of this directory"},
    {"cancel", 0, ARG_FLAG, offsetof(struct move_args, cancel), NULL,
     "cancel the move, and return to the previous nodes"},
    {"wait", 'w', ARG_FLAG, offsetof(struct move_args, wait), NULL, "wait until the move has finished"},
    ARG_DEFAULT_NO_WAIT(offsetof(struct move_args, wait)),
    {"dry-run", 0, ARG_FLAG, offsetof(struct move_args, dry_run), NULL, "only show the targets"},
    {0},
};

static int parse_nodes(const struct command *command, const char *text, uint32_t nodes[CAIRN_REPLICAS_MAX], size_t *n)
{
    while (text != NULL && *n < CAIRN_REPLICAS_MAX) {
        const char *comma = strchr(text, ',');
        char one[16];
        int64_t number;
        int rv;
        snprintf(one, sizeof one, "%.*s", comma == NULL ? 15 : (int)(comma - text), text);
        rv = cli_number(command, "to", one, 1, UINT32_MAX, &number);
        if (rv != EXIT_OK) {
            return rv;
        }
        nodes[(*n)++] = (uint32_t)number;
        text = comma == NULL ? NULL : comma + 1;
    }
    return text == NULL ? EXIT_OK : cli_usage(command, "--to: a partition has at most %d replicas", CAIRN_REPLICAS_MAX);
}

static int tell_dry_run(const struct cli *cli, const char *name, struct cairn_nodes nodes)
{
    char text[NODES_TEXT_SIZE];

    if (cli->json) {
        json_print(json_pack("{s:s, s:o}", "partition", name, "to", nodes_json(nodes)));
    } else {
        printf("Partition %s would move to %s.\n", name, nodes_text(nodes, text));
    }
    return EXIT_OK;
}

/* @words are the @count operands. */
static int move_to_disk(struct cli *cli, const struct command *command, const struct move_args *a, int count,
                        const char *const *words)
{
    Cairn__Native__MoveReplicasRequest m = CAIRN__NATIVE__MOVE_REPLICAS_REQUEST__INIT;
    uint32_t nodes[CAIRN_REPLICAS_MAX];
    const char *operand = "";
    char topic[300];
    int64_t shard = 0;

    if (a->node == 0) {
        return cli_usage(command, "--dir, --shard and --from-dir need --node");
    }
    if (a->replicas != 0 || a->cancel) {
        return cli_usage(command, "--replicas and --cancel concern the whole partition, and take no --node");
    }
    if ((a->dir != NULL && a->shard != NULL) || (a->dir == NULL && a->shard == NULL && a->from_dir == NULL)) {
        return cli_usage(command, "--node needs either --dir or --shard, or --from-dir");
    }
    if ((a->dir != NULL && a->dir[0] == '\0') || (a->from_dir != NULL && a->from_dir[0] == '\0')) {
        return cli_usage(command, "the name of a directory is empty");
    }
    if (a->from_dir != NULL && (count > 0 || a->to != NULL)) {
        return cli_usage(command, "--from-dir moves all replicas of a directory, and takes no partition and no --to");
    }
    int rv = a->shard != NULL ? cli_number(command, "shard", a->shard, 0, UINT32_MAX, &shard) : EXIT_OK;
    if (rv == EXIT_OK) {
        rv = parse_nodes(command, a->to, nodes, &m.n_nodes);
    }
    if (rv != EXIT_OK) {
        return rv;
    }
    rv = cli_begin_parsed(cli, command, count, words, a->from_dir == NULL ? "partition" : NULL, &operand);
    if (rv >= 0) {
        return rv;
    }
    snprintf(topic, sizeof topic, "%s", operand);
    rv = a->from_dir == NULL ? cli_partition(command, topic, &m.partition) : EXIT_OK;
    m.node = a->node;
    m.topic = topic;
    m.nodes = nodes;
    m.from_dir = admin_borrow(a->from_dir);
    m.dir = admin_borrow(a->dir);
    m.has_shard = a->shard != NULL;
    m.shard = (uint32_t)shard;
    m.dry_run = a->dry_run;
    if (rv == EXIT_OK && m.n_nodes > 0) {
        struct cairn_move goal = {.topic = topic, .partition = m.partition, .node_count = m.n_nodes};

        memcpy(goal.nodes, nodes, m.n_nodes * sizeof *nodes);
        planning_warn_of_room(cli, &goal);
    }
    return rv != EXIT_OK ? rv : disk_moves_run(cli, &m, a->wait);
}

static int run_move(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct move_args a = {0};
    struct cairn_move goal = {0};
    struct cairn_error error;
    const char *operand = NULL;
    char topic[300];
    int first;
    int rv = cli_parse(cli, command, argc, argv, &a, &first);

    if (rv >= 0) {
        return rv;
    }
    const char *const *words = (const char *const *)argv + first;
    if (a.node != 0 || a.dir != NULL || a.shard != NULL || a.from_dir != NULL) {
        return move_to_disk(cli, command, &a, argc - first, words);
    }
    rv = cli_begin_parsed(cli, command, argc - first, words, "partition", &operand);
    if (rv >= 0) {
        return rv;
    }
    if ((a.to != NULL) + (a.replicas != 0) + a.cancel != 1) {
        return cli_usage(command, "one of --to, --replicas and --cancel is needed");
    }
    snprintf(topic, sizeof topic, "%s", operand);
    rv = cli_partition(command, topic, &goal.partition);
    if (rv == EXIT_OK) {
        rv = parse_nodes(command, a.to, goal.nodes, &goal.node_count);
    }
    if (rv != EXIT_OK) {
        return rv;
    }
    goal.topic = topic;
    goal.replicas = a.replicas;
    if (a.to != NULL) {
        planning_warn_of_room(cli, &goal);
    }
    rv = a.replicas != 0 ? planning_set_replicas(cli, &goal, 1, a.force, false) : EXIT_OK;
    if (rv != EXIT_OK) {
        return rv;
    }
    if (cairn_admin_start_moves(cli->client, &goal, 1, a.dry_run, cli_left_ms(cli), &error) != 0) {
        return cli_fail(&error);
    }
    if (goal.result.code != 0) {
        return cli_fail(&goal.result);
    }
    cli_warn_on_stderr(warning_of_replicas((int64_t)goal.node_count));
    if (goal.was_moving && !a.cancel) {
        fprintf(stderr, "cairn: warning: %s was moving already, and this move replaces that one\n", operand);
    }
    if (a.dry_run) {
        return tell_dry_run(cli, operand, (struct cairn_nodes){goal.nodes, goal.node_count});
    }
    if (a.wait) {
        rv = moves_follow(cli, &goal, 1);
        return rv != EXIT_OK ? rv : cli_done(cli, "partition", operand, "moved");
    }
    return cli_done(cli, "partition", operand, a.cancel ? "returning" : "moving");
}

const struct command command_partition_move = {
    .name = "partition move",
    .summary = "Move a partition to other nodes or disks, or change its number of replicas",
    .operands = "TOPIC/PARTITION",
    .examples = "  cairn partition move orders/0 --to 1,2,3\n"
                "  cairn partition move orders/0 --replicas 3 --wait\n"
                "  cairn partition move orders/0 --node 2 --dir /mnt/disk3/cairn --wait\n"
                "  cairn partition move --node 2 --from-dir /mnt/disk1/cairn --dry-run\n"
                "  cairn partition move orders/0 --cancel\n",
    .notes = "The partition stays available while it moves to other nodes, and never has fewer copies than before. With "
             "two replicas it goes offline if either node fails: use one, three or five. The coordinators of consumer "
             "groups move as the partitions of __consumer_offsets.\n\n"
             "A replica that moves to another disk is deleted, and copied again from the other nodes. So the partition "
             "needs at least three replicas, and has one fewer meanwhile. Together with --to, --node and --dir choose "
             "the disk of a new replica.",
    .args = move_table,
    .run = run_move,
};

/* ---- list -------------------------------------------------------------------------------------------------------- */

#define TOPICS_AT_ONCE 1000
#define PARTITIONS_AT_ONCE 10000 /* an answer has room for so many */

struct list_args {
    const char *topic;
    uint32_t node;
    bool moving;
    bool leaderless;
    bool under_replicated;
};

static const struct arg list_table[] = {
    {"topic", 't', ARG_TEXT, offsetof(struct list_args, topic), "NAME",
     "only partitions of this topic; may contain the wildcards * and ?"},
    {"node", 0, ARG_U32, offsetof(struct list_args, node), "NODE", "only partitions with a replica on this node"},
    {"moving", 0, ARG_FLAG, offsetof(struct list_args, moving), NULL, "only partitions that are being reassigned"},
    {"leaderless", 0, ARG_FLAG, offsetof(struct list_args, leaderless), NULL,
     "only partitions without a leader, including coordinators"},
    {"under-replicated", 0, ARG_FLAG, offsetof(struct list_args, under_replicated), NULL,
     "only partitions with a replica that is down or lagging, including coordinators"},
    {0},
};

static bool topic_wanted(const struct list_args *a, const char *topic)
{
    return a->topic == NULL || fnmatch(a->topic, topic, 0) == 0;
}

static bool nodes_wanted(const struct list_args *a, struct cairn_nodes replicas)
{
    return a->node == 0 || nodes_have(replicas, a->node);
}

/* A node that has not answered counts as down, even if the others have not noticed yet. */
static struct cairn_survey_partition count_silent(const struct cairn_survey *s, struct cairn_survey_partition p)
{
    for (const struct cairn_survey_node *n = s->nodes; n < s->nodes + s->node_count; n++) {
        if (n->info.alive && !n->answered && (nodes_have(p.level, n->info.node) || p.leader_node == n->info.node)) {
            p.leader_node = p.leader_node == n->info.node ? 0 : p.leader_node;
            p.under_replicated = true;
            p.measured = false; /* which replicas are in sync is not known */
            p.level.count = 0;
        }
    }
    return p;
}

/* Only leaders know which replicas are level, so this asks every node. It needs no leader of the metadata. */
static int list_troubled(struct cli *cli, const struct list_args *a)
{
    static const char *const titles[] = {"TOPIC", "PARTITION", "LEADER", "REPLICAS", "IN-SYNC"};
    struct cairn_survey *s;
    struct table *t;
    json_t *out;
    int rv = survey_ask(cli, a->moving ? CAIRN_SURVEY_MOVING : CAIRN_SURVEY_PARTITIONS, &s);

    if (rv != EXIT_OK) {
        return rv;
    }
    t = table_new(titles, "lrrll");
    out = json_array();
    for (size_t i = 0; i < s->partition_count; i++) {
        const struct cairn_survey_partition seen = count_silent(s, s->partitions[i]);
        const struct cairn_survey_partition *p = &seen;
        char cells[4][NODES_TEXT_SIZE];
        if (!topic_wanted(a, p->topic) || !(nodes_wanted(a, p->replicas) || nodes_wanted(a, p->origin))) {
            continue;
        }
        if (p->leader_node == 0 || (p->under_replicated && !a->leaderless)) {
            snprintf(cells[0], sizeof cells[0], "%u", p->partition);
            snprintf(cells[1], sizeof cells[1], p->leader_node != 0 ? "%u" : "none", p->leader_node);
            table_add(t, p->topic, cells[0], cells[1], nodes_text(p->replicas, cells[2]),
                      nodes_text(p->level, cells[3]));
            json_array_append_new(out, survey_partition_json(p));
        }
    }
    for (size_t i = 0; i < s->finding_count; i++) {
        fprintf(stderr, "cairn: the list may be incomplete. %s\n", s->findings[i].text);
    }
    if (cli->json) {
        json_print(json_incref(out));
    } else if (json_array_size(out) > 0) {
        table_print(t, cli);
    } else {
        printf("No partitions.\n");
    }
    json_decref(out);
    table_free(t);
    cairn_survey_free(s);
    return EXIT_OK;
}

static void add_partition(struct table *t, json_t *out, const char *topic, const Cairn__Native__PartitionInfo *p)
{
    struct cairn_nodes replicas = {p->replicas, p->n_replicas};
    struct cairn_nodes adding = {p->adding, p->n_adding};
    struct cairn_nodes removing = {p->removing, p->n_removing};
    char cells[5][NODES_TEXT_SIZE];

    if (out != NULL) {
        json_array_append_new(out, json_pack("{s:s, s:I, s:I, s:o, s:b, s:o, s:o}", "topic", topic, "partition",
                                             (json_int_t)p->partition, "leader", (json_int_t)p->leader_node, "replicas",
                                             nodes_json(replicas), "moving", p->moves, "adding", nodes_json(adding),
                                             "removing", nodes_json(removing)));
        return;
    }
    snprintf(cells[0], sizeof cells[0], "%u", p->partition);
    snprintf(cells[1], sizeof cells[1], p->leader_node != 0 ? "%u" : "none", p->leader_node);
    nodes_text(replicas, cells[2]);
    nodes_text(adding, cells[3]);
    nodes_text(removing, cells[4]);
    table_add(t, topic, cells[0], cells[1], cells[2], cells[3], cells[4]);
}

/* Adds the partitions of as many topics from *@next on as one request takes. */
static int add_topics(struct cli *cli, const struct list_args *a, const struct cairn_topic_list *list, size_t *next,
                      struct table *t, json_t *out, size_t *n)
{
    const char *names[TOPICS_AT_ONCE];
    Cairn__Native__MetadataResponse *m;
    struct cairn_error error;
    size_t count = 0;
    size_t partitions = 0;
    int rv = EXIT_OK;

    for (; *next < list->count && count < TOPICS_AT_ONCE; ++*next) {
        if (!topic_wanted(a, list->topics[*next].name)) {
            continue;
        }
        partitions += list->topics[*next].partition_count;
        if (count > 0 && partitions > PARTITIONS_AT_ONCE) {
            break;
        }
        names[count++] = list->topics[*next].name;
    }
    if (count == 0) {
        return EXIT_OK;
    }
    if (admin_metadata(cli->client, names, count, cli_left_ms(cli), &m, &error) != 0) {
        return cli_fail(&error);
    }
    for (size_t i = 0; i < m->n_topics && rv == EXIT_OK; i++) {
        const Cairn__Native__TopicInfo *topic = m->topics[i];

        if (topic->error != 0 && topic->error != CAIRN_ERR_UNKNOWN_TOPIC) { /* which was deleted a moment ago */
            fprintf(stderr, "cairn: topic %s: %s\n", escaped(topic->name), cairn_error_text((int)topic->error));
            rv = EXIT_FAILED;
        }
        for (size_t k = 0; k < topic->n_partitions; k++) {
            const Cairn__Native__PartitionInfo *p = topic->partitions[k];
            if ((!a->moving || p->moves) && nodes_wanted(a, (struct cairn_nodes){p->replicas, p->n_replicas})) {
                add_partition(t, out, topic->name, p);
                (*n)++;
            }
        }
    }
    message_free(m);
    cli_answered(cli);
    return rv;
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
    if (a.under_replicated || a.leaderless) {
        return list_troubled(cli, &a);
    }
    if (cairn_admin_list_topics(cli->client, cli_left_ms(cli), &list, &error) != 0) {
        return cli_fail(&error);
    }
    t = table_new(titles, "lrrlll");
    out = cli->json ? json_array() : NULL;
    rv = EXIT_OK;
    for (size_t i = 0; i < list->count && rv == EXIT_OK;) {
        rv = add_topics(cli, &a, list, &i, t, out, &n);
    }
    if (rv == EXIT_OK && out != NULL) {
        json_print(out);
        out = NULL;
    } else if (rv == EXIT_OK && n > 0) {
        table_print(t, cli);
    } else if (rv == EXIT_OK) {
        printf("No partitions.\n");
    }
    if (rv == EXIT_OK) {
        own_rights_warn_of_list(cli, "describe", "topic");
    }
    json_decref(out);
    table_free(t);
    cairn_topic_list_free(list);
    return rv;
}

const struct command command_partition_list = {
    .name = "partition list",
    .summary = "List partitions with their leaders and replicas",
    .examples = "  cairn partition list\n  cairn partition list --topic orders --node 2\n"
                "  cairn partition list --moving\n  cairn partition list --leaderless --json\n",
    .args = list_table,
    .run = run_list,
};
