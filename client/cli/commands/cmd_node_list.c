/* cairn node list */
#include <stdlib.h>
#include <string.h>

#include "client/cli/cli.h"
#include "client/cli/cluster/racks.h"
#include "client/cli/cluster/survey.h"
#include "client/cli/commands/commands.h"
#include "client/cli/output/json.h"

static void print_racks(const struct cli *cli, const struct cairn_node_list *list)
{
    struct rack_row *rows = calloc(list->count, sizeof *rows);

    for (size_t i = 0; rows != NULL && i < list->count; i++) {
        const struct cairn_node_state *n = &list->nodes[i];
        rows[i] = (struct rack_row){n->rack, 1, !n->alive, {n->replicas, n->leaders}};
    }
    if (rows != NULL) {
        printf("\n");
        racks_print(cli, rows, list->count, (const char *const[]){"REPLICAS", "LEADERS"}, false);
    }
    free(rows);
}

static const char *metadata_role(const Cairn__Native__NodeState *n)
{
    if (n->metadata_leader) {
        return "leader";
    }
    return n->voter ? "voter" : "learner";
}

static void list_table(const struct cli *cli, const struct cairn_node_list *list,
                       const Cairn__Native__ChangeNodeResponse *answer)
{
    static const char *const titles[] = {"NODE",     "ADDRESS",  "RACK",    "STATE",
                                         "METADATA", "REPLICAS", "LEADERS", "VERSION"};
    struct table *t = table_new(titles, "rllttrrr");

    for (const struct cairn_node_state *n = list->nodes; n < list->nodes + list->count; n++) {
        const Cairn__Native__NodeState *state = answer->nodes[n - list->nodes];
        const char *up = state->fenced ? "FENCED" : "alive";
        bool counted = !n->alive && n->missing_ms > 0;
        char cells[5][128];
        char time[HUMAN_SIZE];
        snprintf(cells[0], sizeof cells[0], "%u", n->node);
        snprintf(cells[1], sizeof cells[1], "%s%s%s%s%s",
                 n->alive  ? up
                 : counted ? "DOWN for "
                           : "DOWN",
                 counted ? human_time((double)n->missing_ms / 1000, time) : "", n->drained ? ", drained" : "",
                 n->leaving ? ", leaving" : "", n->replacing ? ", awaits a new disk" : "");
        snprintf(cells[2], sizeof cells[2], "%u", n->replicas);
        snprintf(cells[3], sizeof cells[3], "%u", n->leaders);
        snprintf(cells[4], sizeof cells[4], "%u", n->version);
        table_add(t, cells[0], n->address, n->rack[0] != '\0' ? n->rack : "-", cells[1], metadata_role(state), cells[2],
                  cells[3], cells[4]);
    }
    table_print(t, cli);
    table_free(t);
    if (list->count > CLI_SMALL_CLUSTER_NODES) {
        print_racks(cli, list);
    }
    for (const struct cairn_node_state *n = list->nodes; n < list->nodes + list->count; n++) {
        if (n->waits[0] != '\0') {
            printf("Node %u cannot be decommissioned: %s.\n", n->node, n->waits);
        }
    }
}

/* Prints @list, or only its node @operand. */
static int list_print(const struct cli *cli, const struct cairn_node_list *list, const char *operand)
{
    Cairn__Native__ChangeNodeResponse answer = *(Cairn__Native__ChangeNodeResponse *)admin_answer_of(list);
    struct cairn_node_list shown = *list;

    for (size_t i = 0; operand != NULL && i < list->count; i++) {
        char id[16];
        snprintf(id, sizeof id, "%u", list->nodes[i].node);
        if (strcmp(id, operand) == 0) {
            shown.nodes += i;
            answer.nodes += i;
            shown.count = answer.n_nodes = 1;
            operand = NULL;
        }
    }
    if (operand != NULL) {
        fprintf(stderr, "cairn: node %s is not part of the cluster\n", escaped(operand));
        return EXIT_FAILED;
    }
    if (cli->json) {
        json_print(message_json(&answer));
    } else {
        list_table(cli, &shown, &answer);
    }
    return EXIT_OK;
}

static int run_list(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct cairn_node_list *list;
    struct cairn_error error;
    int first;
    int rv = cli_parse(cli, command, argc, argv, NULL, &first);

    if (rv >= 0) {
        return rv;
    }
    rv = argc - first > 1 ? cli_usage(command, "one node at a time") : cli_open(cli);
    if (rv != EXIT_OK) {
        return rv;
    }
    cli_answered(cli); /* starts the time limit */
    if (cairn_admin_list_nodes(cli->client, cli_left_ms(cli), &list, &error) != 0) {
        return cli_fail(&error);
    }
    if (survey_check_view(list->count, false) != EXIT_OK) {
        cairn_node_list_free(list);
        return EXIT_FAILED;
    }
    if (list->stale) {
        fprintf(stderr, "cairn: the metadata group does not answer, so this list may be stale\n");
    }
    rv = list_print(cli, list, first < argc ? argv[first] : NULL);
    cairn_node_list_free(list);
    return rv;
}

const struct command command_node_list = {
    .name = "node list",
    .summary = "List the nodes, with their state and replicas",
    .operands = "[NODE]",
    .examples = "  cairn node list\n  cairn node list 2 --json\n",
    .notes = "A FENCED node runs, but refuses clients. VERSION is the newest cluster version that the node's release "
             "supports. For the addresses of Kafka clients: cairn cluster describe",
    .run = run_list,
};
