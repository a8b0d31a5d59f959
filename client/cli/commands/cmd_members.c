/* Removes nodes, and gives them new disks. */
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/cli.h"
#include "client/cli/cluster/plan_document.h"
#include "client/cli/cluster/planning.h"
#include "client/cli/cluster/throttle.h"
#include "client/cli/commands/commands.h"
#include "client/cli/output/json.h"
#include "proto/plan/plan.h"

#define LOOK_MS 500
#define STOP_MS 2000 /* after Ctrl-C */
#define RACKS_SAFE 3 /* with fewer, one rack has half of a partition's replicas or more */

/* ---- what decommission and replace share ------------------------------------------------------------------------- */

struct change {
    bool yes;
    bool dry_run;
    bool cancel;
    bool wait;
    bool force;
    struct cli *cli;
    uint32_t node;
    struct cairn_node_list *list; /* the answer to the newest ask() */
    json_t *results;              /* collects the JSON if the command names several nodes; NULL: it names one */
    json_t *warnings;             /* of the plan of a decommission, for the JSON; NULL: it is another command */
};

/* Without its first three rows, it is the table of `node replace`. */
static const struct arg change_table[] = {
    {"wait", 'w', ARG_FLAG, offsetof(struct change, wait), NULL, "wait until the nodes are removed"},
    ARG_DEFAULT_NO_WAIT(offsetof(struct change, wait)),
    {"force", 0, ARG_FLAG, offsetof(struct change, force), NULL, PLANNING_FORCE_HELP, ARG_DANGEROUS},
    {"yes", 'y', ARG_FLAG, offsetof(struct change, yes), NULL, "do not ask for confirmation"},
    {"dry-run", 0, ARG_FLAG, offsetof(struct change, dry_run), NULL, "only show what would happen"},
    {"cancel", 0, ARG_FLAG, offsetof(struct change, cancel), NULL, "cancel an earlier run of this command"},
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

static int request(struct change *c, enum cairn_node_change change, bool dry_run)
{
    struct cairn_error error;

    cairn_node_list_free(c->list);
    c->list = NULL;
    if (cairn_admin_change_node(c->cli->client, c->node, change, dry_run, cli_left_ms(c->cli), &c->list, &error) != 0) {
        return cli_fail(&error);
    }
    cli_answered(c->cli);
    return EXIT_OK;
}

static int check_obstacles(const struct change *c)
{
    if (c->list->obstacle_count == 0) {
        return EXIT_OK;
    }
    fprintf(stderr, "cairn: %s %u is refused:\n", c->cli->command->name, c->node);
    for (size_t i = 0; i < c->list->obstacle_count; i++) {
        fprintf(stderr, "  %s\n", c->list->obstacles[i]);
    }
    return EXIT_FAILED;
}

static int ask(struct change *c, enum cairn_node_change change, bool dry_run)
{
    int rv = request(c, change, dry_run);

    return rv != EXIT_OK ? rv : check_obstacles(c);
}

/* @state is for programs, and @text follows "Node N" for people. */
static int tell(const struct change *c, const char *state, const char *text)
{
    json_t *lost;
    json_t *result;

    if (!c->cli->json) {
        printf("Node %u %s\n", c->node, c->dry_run ? "was not changed: this is a dry run." : text);
        return EXIT_OK;
    }
    lost = json_array();
    for (size_t i = 0; i < c->list->lost_name_count; i++) {
        json_array_append_new(lost, json_string(c->list->lost_names[i]));
    }
    result = json_pack("{s:I, s:s, s:b, s:I, s:I, s:o, s:O*}", "node", (json_int_t)c->node, "state", state, "dry_run",
                       c->dry_run, "bytes", (json_int_t)c->list->bytes, "lost", (json_int_t)c->list->lost,
                       "lost_partitions", lost, "warnings", c->warnings);
    if (c->results != NULL) {
        json_array_append_new(c->results, result);
    } else {
        json_print(result);
    }
    return EXIT_OK;
}

/* ---- decommission ------------------------------------------------------------------------------------------------ */

/* Ctrl-C ends only the waiting. */
static int wait_removed(struct change *c)
{
    struct cli *cli = c->cli;
    struct throttle_watch throttle = {0};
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
            fprintf(
                stderr,
                "cairn: node %u exits when it is removed. Ask another node whether it was: cairn node list -b HOST\n",
                c->node);
            return rv;
        }
        n = find(list, c->node);
        if (!list->stale && n == NULL) {
            rv = tell(c, "removed", "was removed from the cluster.");
        } else if (!list->stale && !n->leaving) {
            fprintf(stderr, "cairn: another client has cancelled the decommission of node %u\n", c->node);
            rv = EXIT_FAILED;
        } else {
            const char *waits = list->stale ? "the metadata group does not answer" : n->waits;
            snprintf(line, sizeof line, "%u replicas are left%s%s\n", n != NULL ? n->replicas : 0,
                     waits[0] != '\0' ? "; " : "", waits);
            if (strcmp(line, told) != 0 && (cli->terminal_err || waits[0] != '\0')) {
                fputs(strcpy(told, line), stderr);
            }
            throttle_watch(&throttle, cli, NULL);
            (void)poll(&(struct pollfd){.fd = cli->stop_fd, .events = POLLIN}, 1, LOOK_MS);
        }
        cairn_node_list_free(list);
        cli_answered(cli);
    }
    if (rv < 0) {
        fprintf(stderr, "cairn: the decommission continues. To see its progress: cairn node list\n");
    }
    return rv < 0 ? EXIT_FAILED : rv;
}

/* The nodes of one command. Each has its own answer from the cluster. */
struct removal {
    struct cli *cli;
    struct change *nodes;
    size_t count;
};

/* False: the node is already leaving, or gone. */
static bool is_to_leave(const struct change *c)
{
    const struct cairn_node_state *n = find(c->list, c->node);
    return n != NULL && !n->leaving;
}

static bool stays(const struct removal *r, const struct cairn_node_state *n)
{
    for (size_t i = 0; i < r->count; i++) {
        if (r->nodes[i].node == n->node) {
            return false;
        }
    }
    return n->alive && !n->leaving;
}

static void print_refused(const struct removal *r)
{
    fprintf(stderr, "cairn: node decommission");
    for (size_t i = 0; i < r->count; i++) {
        fprintf(stderr, " %u", r->nodes[i].node);
    }
    fprintf(stderr, " is refused: ");
}

/* The cluster has judged each node alone. Refuses if too few would be left without all of them. */
static int check_nodes_left(const struct removal *r, const struct cairn_survey *s)
{
    const struct cairn_node_list *list = r->nodes[0].list;
    const char *topic = NULL;
    size_t needed = 1;
    size_t left = 0;
    bool all_alive = true;

    for (size_t i = 0; i < list->count; i++) {
        left += stays(r, &list->nodes[i]);
        all_alive &= list->nodes[i].alive;
    }
    for (size_t i = 0; i < s->partition_count; i++) {
        if (s->partitions[i].replicas.count > needed) {
            needed = s->partitions[i].replicas.count;
            topic = s->partitions[i].topic;
        }
    }
    if (left < needed) {
        print_refused(r);
        fprintf(stderr, "%zu live node%s would be left", left, left == 1 ? "" : "s");
        if (topic != NULL) {
            fprintf(stderr, ", and topic %s has %zu replicas", topic, needed);
        }
        fprintf(stderr, ".\n  Start or add %zu node%s, and repeat this command.\n", needed - left,
                needed - left == 1 ? "" : "s");
        if (left > 0 && topic != NULL && all_alive) { /* a repair must not end with fewer replicas */
            fprintf(stderr, "  Or run, for each such topic: cairn topic alter %s --replicas %zu%s\n", topic, left,
                    left < 3 ? " (then one node that fails stops it)" : "");
        }
    }
    return left < needed ? EXIT_FAILED : EXIT_OK;
}

/* Whether one of the nodes that leave has a replica of @p, which @target could get. */
static bool may_move_to(const struct removal *r, const struct cairn_survey_partition *p, uint32_t target)
{
    for (size_t i = 0; i < r->count; i++) {
        if (nodes_have(p->replicas, r->nodes[i].node)) {
            return !nodes_have(p->replicas, target);
        }
    }
    return false;
}

/* The limit of the node's largest log directory. UINT64_MAX: it is not known. */
static uint64_t largest_directory_bytes(const struct cairn_cluster_status *status)
{
    struct document_log_dirs dirs;
    uint64_t bytes = 0;

    document_log_dirs(admin_answer_of(status), &dirs);
    for (size_t i = 0; i < dirs.n; i++) {
        bytes = dirs.logs[i].log_bytes_max > bytes ? dirs.logs[i].log_bytes_max : bytes;
    }
    return bytes > 0 ? bytes : UINT64_MAX;
}

/* A replica must fit into one log directory. This is only a warning, because the cluster may choose another node. */
static void warn_of_small_directories(const struct removal *r, uint32_t node, uint64_t dir_bytes,
                                      const struct cairn_survey *survey)
{
    const struct cairn_survey_partition *largest = NULL;
    char sizes[2][HUMAN_SIZE];

    for (size_t i = 0; i < survey->partition_count; i++) {
        const struct cairn_survey_partition *p = &survey->partitions[i];
        if (p->measured && p->bytes > (largest != NULL ? largest->bytes : dir_bytes) && may_move_to(r, p, node)) {
            largest = p;
        }
    }
    if (largest != NULL) {
        fprintf(stderr,
                "cairn: warning: %s/%u holds %s, but a log directory of node %u is limited to %s, so a move there can "
                "stall.\n  Raise log.max.bytes or add disk space on that node.\n",
                largest->topic, largest->partition, human_bytes((double)largest->bytes, sizes[0]), node,
                human_bytes((double)dir_bytes, sizes[1]));
    }
}

/* The plan counts all disks of a node together. */
static int check_directories(const struct removal *r, const struct cairn_survey *s)
{
    const struct cairn_node_list *list = r->nodes[0].list;

    for (const struct cairn_node_state *n = list->nodes; n < list->nodes + list->count; n++) {
        struct cairn_node_info info = {.node = n->node, .address = n->address, .rack = n->rack, .alive = n->alive};
        struct cairn_cluster_status *status;
        struct cairn_error error;

        if (!stays(r, n)) {
            continue;
        }
        if (cairn_admin_node_status(r->cli->client, &info, cli_left_ms(r->cli), &status, &error) != 0) {
            return cli_fail(&error);
        }
        if (status->shard_count > 1) {
            warn_of_small_directories(r, n->node, largest_directory_bytes(status), s);
        }
        cairn_cluster_status_free(status);
        cli_answered(r->cli);
    }
    return EXIT_OK;
}

/* Makes the plan that the cluster will make, and refuses if it does not fit. */
static int check_plan(const struct removal *r, const struct cairn_survey *s)
{
    const struct change *fullest = &r->nodes[0];
    uint32_t *removed = calloc(r->count, sizeof *removed);
    json_t *plan = NULL;

    if (removed != NULL) {
        for (size_t i = 0; i < r->count; i++) {
            removed[i] = r->nodes[i].node;
            fullest = r->nodes[i].list->bytes > fullest->list->bytes ? &r->nodes[i] : fullest;
        }
        plan = document_plan(admin_answer_of(s), &(struct plan_params){.removed = removed, .n_removed = r->count});
    }
    if (plan != NULL && (fullest->dry_run || !fullest->yes)) {
        plan_preview(r->cli, plan);
    }
    (void)json_array_extend(fullest->warnings, json_object_get(plan, "warnings"));
    warnings_print(fullest->warnings);
    int rv = planning_check(plan, fullest->force);
    if (rv != EXIT_OK && fullest->list->bytes > 0) {
        fprintf(stderr, "  To shrink the largest topic: cairn topic alter %s --config retention.bytes=BYTES\n",
                fullest->list->largest_topic);
    }
    json_decref(plan);
    free(removed);
    return rv;
}

static int check_removal(const struct removal *r)
{
    struct cairn_survey *s;
    int rv = survey_ask(r->cli, CAIRN_SURVEY_PARTITIONS, &s);

    if (rv != EXIT_OK) {
        return rv;
    }
    if (r->count > 1) {
        rv = check_nodes_left(r, s);
    }
    for (size_t i = 0; rv == EXIT_OK && i < r->count; i++) {
        rv = check_obstacles(&r->nodes[i]);
    }
    if (rv == EXIT_OK) {
        rv = check_plan(r, s);
    }
    cli_answered(r->cli);
    if (rv == EXIT_OK) {
        rv = check_directories(r, s);
    }
    cairn_survey_free(s);
    return rv;
}

static void warn_of_few_racks(const struct removal *r)
{
    const struct cairn_node_list *list = r->nodes[0].list;
    json_t *before = json_object();
    json_t *after = json_object();

    for (const struct cairn_node_state *n = list->nodes; n < list->nodes + list->count; n++) {
        json_object_set_new_nocheck(before, n->rack, json_true());
        if (stays(r, n)) {
            json_object_set_new_nocheck(after, n->rack, json_true());
        }
    }
    if (json_object_size(after) < json_object_size(before) && json_object_size(after) < RACKS_SAFE) {
        fprintf(stderr,
                "cairn: warning: %zu of %zu racks would have live nodes. With fewer than %d, the loss of one rack can "
                "take partitions offline\n",
                json_object_size(after), json_object_size(before), RACKS_SAFE);
    }
    json_decref(before);
    json_decref(after);
}

/* Checks the nodes together, shows the plan, asks once, and marks them as leaving. */
static int begin_leaving(const struct removal *r)
{
    const struct change *options = &r->nodes[0];
    char bytes[HUMAN_SIZE];
    int rv = check_removal(r);

    if (rv != EXIT_OK) {
        return rv;
    }
    warn_of_few_racks(r);
    for (const struct change *c = r->nodes; c < r->nodes + r->count && !r->cli->json; c++) {
        if (is_to_leave(c)) {
            printf(
                "%u replicas with %s move to other nodes. Then node %u is removed, and its id is never used again.\n",
                find(c->list, c->node)->replicas, human_bytes((double)c->list->bytes, bytes), c->node);
        }
    }
    if (options->dry_run) {
        return EXIT_OK;
    }
    rv = cli_confirm(r->cli, options->yes, r->count == 1 ? "Decommission the node?" : "Decommission these nodes?");
    for (struct change *c = r->nodes; rv == EXIT_OK && c < r->nodes + r->count; c++) {
        rv = ask(c, CAIRN_NODE_DECOMMISSION, false);
        if (rv != EXIT_OK && c > r->nodes) {
            fprintf(stderr, "cairn: the nodes named before %u are being decommissioned. The command can be repeated\n",
                    c->node);
        }
    }
    return rv;
}

static int report(struct change *c)
{
    if (c->cancel) {
        return tell(c, "staying", "stays. Replicas that have already left do not move back automatically.");
    }
    if (find(c->list, c->node) == NULL) {
        return tell(c, "removed", "was removed from the cluster.");
    }
    return c->wait && !c->dry_run ? wait_removed(c)
                                  : tell(c, "leaving", "is being decommissioned. To see its progress: cairn node list");
}

static int decommission(const struct removal *r)
{
    struct change *end = r->nodes + r->count;
    bool any_to_leave = false;
    int rv = EXIT_OK;

    for (struct change *c = r->nodes; rv == EXIT_OK && c < end; c++) {
        rv = request(c, c->cancel ? CAIRN_NODE_DECOMMISSION_CANCEL : CAIRN_NODE_DECOMMISSION, c->dry_run || !c->cancel);
        any_to_leave |= rv == EXIT_OK && !c->cancel && is_to_leave(c);
        if (rv == EXIT_OK && (r->count == 1 || !any_to_leave)) { /* otherwise check_nodes_left() comes first */
            rv = check_obstacles(c);
        }
        if (rv != EXIT_OK && c->cancel && !c->dry_run && c > r->nodes) {
            fprintf(stderr, "cairn: the decommission of the nodes named before %u was cancelled\n", c->node);
        }
    }
    if (rv == EXIT_OK && any_to_leave) {
        rv = begin_leaving(r);
    }
    for (struct change *c = r->nodes; rv == EXIT_OK && c < end; c++) {
        rv = report(c);
    }
    return rv;
}

/* Gives each of the nodes in @operands a copy of @options. */
static int parse_nodes(struct removal *r, const struct change *options, char **operands)
{
    for (size_t i = 0; i < r->count; i++) {
        int64_t node;
        int rv = cli_number(r->cli->command, "NODE", operands[i], 1, UINT32_MAX, &node);

        if (rv != EXIT_OK) {
            return rv;
        }
        for (size_t k = 0; k < i; k++) {
            if (r->nodes[k].node == node) {
                return cli_usage(r->cli->command, "node %u is named twice", r->nodes[k].node);
            }
        }
        r->nodes[i] = *options;
        r->nodes[i].node = (uint32_t)node;
    }
    return EXIT_OK;
}

static int run_decommission(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct change options = {.cli = cli};
    struct removal r = {.cli = cli};
    int first;
    int rv = cli_parse(cli, command, argc, argv, &options, &first);

    if (rv >= 0) {
        return rv;
    }
    if (first == argc) {
        return cli_usage(command, "which node? NODE is missing");
    }
    r.count = (size_t)(argc - first);
    r.nodes = calloc(r.count, sizeof *r.nodes);
    if (r.nodes == NULL) {
        fprintf(stderr, "cairn: out of memory\n");
        return EXIT_FAILED;
    }
    options.results = r.count > 1 ? json_array() : NULL;
    options.warnings = json_array();
    rv = parse_nodes(&r, &options, argv + first);
    if (rv == EXIT_OK) {
        rv = cli_open(cli);
    }
    if (rv == EXIT_OK) {
        cli_answered(cli); /* starts the time limit */
        rv = decommission(&r);
    }
    if (json_array_size(options.results) > 0) {
        json_print(json_incref(options.results));
    }
    json_decref(options.results);
    json_decref(options.warnings);
    for (size_t i = 0; i < r.count; i++) {
        cairn_node_list_free(r.nodes[i].list);
    }
    free(r.nodes);
    return rv;
}

const struct command command_node_decommission = {
    .name = "node decommission",
    .dangerous = true,
    .summary = "Move all replicas away from nodes, and remove them from the cluster",
    .operands = "NODE...",
    .examples = "  cairn node decommission 1\n"
                "  cairn node decommission 2 3 --yes --wait\n"
                "  cairn node decommission 1 --cancel\n",
    .notes = "A node may be running or dead. Its process exits when it is removed. The command is refused if too few "
             "nodes would be left, or if the replicas do not fit on their disks and into separate racks. The plan is that "
             "of \"cairn rebalance plan --remove-node\". For several nodes, --json prints an array.",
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
    fprintf(out,
            "%u partitions had their only copy on node %u, or one of only two, as during a move between disks. Those "
            "on the lost disk stay offline:\n",
            c->list->lost, c->node);
    for (size_t i = 0; i < c->list->lost_name_count; i++) {
        fprintf(out, "  %s\n", c->list->lost_names[i]);
    }
    if (c->list->lost_name_count < c->list->lost) {
        fprintf(out, "  ...\n");
    }
    fprintf(out, "To recover them afterwards: cairn partition recover TOPIC/PARTITION --dry-run\n");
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
    if (!c->dry_run) {
        rv = cli_confirm(c->cli, c->yes,
                         "Once the node has started without it, the old disk can never return. Discard the old disk?");
    }
    if (!c->dry_run && rv == EXIT_OK) {
        rv = ask(c, CAIRN_NODE_REPLACE, false);
    }
    return rv != EXIT_OK
               ? rv
               : tell(c, "replacing",
                      "may start with an empty disk in place of the lost one, once. If it has other disks, do not "
                      "empty them. Its cluster.seeds must name another running node.");
}

static int run_replace(struct cli *cli, const struct command *command, int argc, char **argv)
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
        rv = replace(&c);
    }
    cairn_node_list_free(c.list);
    return rv;
}

const struct command command_node_replace = {
    .name = "node replace",
    .dangerous = true,
    .summary = "Let a node that has lost its disk rejoin with an empty one, under its old id",
    .operands = "NODE",
    .examples = "  cairn node replace 1\n  cairn node replace 1 --dry-run\n",
    .notes = "Run it while the node is down, then start the node. It copies its replicas from the others. The same "
             "works if only one of its disks is lost, after cairnd prepare-disk; if the node is already running and "
             "waits for this command, it continues by itself. If the node comes back with its old disk instead, "
             "nothing is discarded. Once it has started empty, this is final: the old disk is never accepted again, "
             "even after --cancel.",
    .args = change_table + 3,
    .run = run_replace,
};
