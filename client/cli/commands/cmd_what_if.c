/* cairn cluster what-if. It prints the document of proto/plan/what_if.h. */
#include <string.h>

#include "client/cli/cluster/survey.h"
#include "client/cli/commands/commands.h"
#include "proto/plan/node_loss.h"
#include "proto/plan/what_if.h"

#define NAMED_MAX 10 /* partitions in a line */
#define CELL_SIZE 128

struct what_if_args {
    struct arg_list nodes;
    struct arg_list racks;
};

static const struct arg what_if_table[] = {
    {"node", 0, ARG_LIST, offsetof(struct what_if_args, nodes), "NODE[,..]",
     "show the details of losing these nodes together"},
    {"rack", 0, ARG_LIST, offsetof(struct what_if_args, racks), "RACK",
     "show the details of losing this rack; may be repeated"},
    {0},
};

static long long number(const json_t *object, const char *name)
{
    return json_integer_value(json_object_get(object, name));
}

static const char *bytes_text(const json_t *object, const char *name, char out[HUMAN_SIZE])
{
    return human_bytes((double)number(object, name), out);
}

static const char *fits_text(const json_t *healing, char out[CELL_SIZE])
{
    char size[HUMAN_SIZE];

    if (number(healing, "replicas_without_room") > 0) {
        (void)snprintf(out, CELL_SIZE, "%s missing", bytes_text(healing, "missing_bytes", size));
        return out;
    }
    if (number(healing, "replicas_without_node") > 0) {
        return "no spare node";
    }
    return json_is_string(json_object_get(healing, "waits")) ? "after decommission" : "automatic";
}

/* ---- one line for each loss -------------------------------------------------------------------------------------- */

static const char *result_text(const json_t *loss)
{
    if (json_is_false(json_object_get(loss, "ok"))) {
        return "no room";
    }
    return number(json_object_get(loss, "healing"), "replicas_without_room_max") > 0 ? "tight" : "ok";
}

static void add_row(struct table *t, const json_t *loss)
{
    const json_t *healing = json_object_get(loss, "healing");
    const json_t *fullest = json_object_get(loss, "fullest");
    const char *rack = json_string_value(json_object_get(loss, "rack"));
    bool stops = number(loss, "offline") > 0 || json_is_false(json_object_get(loss, "metadata_quorum"));
    char cells[9][CELL_SIZE] = {[3] = "-", [8] = "-"};

    if (rack != NULL) {
        (void)snprintf(cells[0], CELL_SIZE, "rack %s", rack);
    } else {
        (void)snprintf(cells[0], CELL_SIZE, "node %lld",
                       json_integer_value(json_array_get(json_object_get(loss, "lost_nodes"), 0)));
    }
    (void)snprintf(cells[1], CELL_SIZE, "%lld", number(loss, "offline"));
    (void)snprintf(cells[2], CELL_SIZE, "%lld", number(loss, "no_spare"));
    if (json_is_object(fullest)) {
        (void)snprintf(cells[3], CELL_SIZE, "%lld%%", number(fullest, "percent_after"));
        (void)bytes_text(json_object_get(loss, "busiest"), "load_after", cells[8]);
    }
    table_add(t, cells[0], stops ? "outage" : result_text(loss), cells[1], cells[2], cells[3],
              bytes_text(healing, "bytes", cells[4]), human_time((double)number(healing, "seconds"), cells[5]),
              cells[8], stops ? "-" : fits_text(healing, cells[6]));
}

static void print_overview(const struct cli *cli, const json_t *document)
{
    static const char *const titles[] = {"LOST",   "RESULT", "OFFLINE",   "NO-SPARE", "FULLEST",
                                         "COPIES", "TIME",   "BUSIEST/S", "HEALING"};
    const json_t *losses = json_object_get(document, "losses");
    struct table *t = table_new(titles, "llrrrrrrt");
    size_t failing = 0;

    for (size_t i = 0; i < json_array_size(losses); i++) {
        add_row(t, json_array_get(losses, i));
        failing += json_is_false(json_object_get(json_array_get(losses, i), "ok"));
    }
    table_print(t, cli);
    table_free(t);
    if (failing > 0) {
        printf("\n%zu of these %zu losses would cause an outage, or could not be healed.\n"
               "For details: cairn cluster what-if --node NODE, or --rack RACK\n",
               failing, json_array_size(losses));
    } else {
        printf("\nAll partitions would stay online after any one of these losses.\n");
    }
}

/* ---- the details of one loss ------------------------------------------------------------------------------------- */

static void print_partitions(const char *title, const json_t *list)
{
    printf("%s: %zu", title, json_array_size(list));
    for (size_t i = 0; i < json_array_size(list) && i < NAMED_MAX; i++) {
        const json_t *p = json_array_get(list, i);
        printf("%s%s/%lld", i == 0 ? " (" : " ", escaped(json_string_value(json_object_get(p, "topic"))),
               number(p, "partition"));
    }
    if (json_array_size(list) > NAMED_MAX) {
        printf(" and others; --json lists all");
    }
    printf("%s\n", json_array_size(list) > 0 ? ")" : "");
}

static void print_nodes(const struct cli *cli, const json_t *nodes)
{
    static const char *const titles[] = {"NODE", "RACK", "REPLICAS", "FILL", "AFTER", "LOAD/S", "LOAD/S-AFTER"};
    struct table *t = table_new(titles, "llrrrrr");

    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *n = json_array_get(nodes, i);
        const json_t *before = json_object_get(n, "before");
        const json_t *after = json_object_get(n, "after");
        const json_t *fill = json_object_get(n, "fill_percent");
        const char *rack = json_string_value(json_object_get(n, "rack"));
        char cells[6][CELL_SIZE];

        if (fill == NULL) {
            continue;
        }
        (void)snprintf(cells[0], CELL_SIZE, "%lld", number(n, "node"));
        (void)snprintf(cells[1], CELL_SIZE, "%lld -> %lld", number(before, "replicas"), number(after, "replicas"));
        (void)snprintf(cells[2], CELL_SIZE, "%lld%%", number(fill, "before"));
        (void)snprintf(cells[3], CELL_SIZE, "%lld%%", number(fill, "after"));
        table_add(t, cells[0], rack != NULL && rack[0] != '\0' ? rack : "-", cells[1], cells[2], cells[3],
                  bytes_text(before, "load", cells[4]), bytes_text(after, "load", cells[5]));
    }
    table_print(t, cli);
    table_free(t);
}

static void print_copies(const json_t *healing)
{
    const char *waits = json_string_value(json_object_get(healing, "waits"));
    char texts[3][HUMAN_SIZE];

    printf("Replicas to copy: %lld, with %s. Expected time: %s, ", number(healing, "copies"),
           bytes_text(healing, "bytes", texts[0]), human_time((double)number(healing, "seconds"), texts[1]));
    if (json_is_integer(json_object_get(healing, "throttle_bytes_per_s"))) {
        printf("at the throttle of %s/s. To lift it: cairn config alter copy.max.bytes.per.second=\n",
               bytes_text(healing, "throttle_bytes_per_s", texts[2]));
    } else {
        printf("if each node sends %s/s. No throttle limits repairs.\n",
               human_bytes(NODE_LOSS_COPY_BYTES_PER_S, texts[2]));
    }
    if (waits != NULL) {
        printf("The copies would begin only after \"cairn node decommission\": %s.\n", waits);
    }
}

static void print_healing(const json_t *document, const json_t *healing)
{
    char size[HUMAN_SIZE];

    if (number(healing, "copies") > 0) {
        print_copies(healing);
    }
    if (number(healing, "replicas_without_node") > 0) {
        printf("Replicas that have no other node to go to: %lld. They wait until a node returns or joins.\n",
               number(healing, "replicas_without_node"));
    }
    if (number(healing, "replicas_without_room") > 0) {
        printf("Replicas that do not fit: %lld. %s are missing, because copies fill a log only up to %lld %%. Add a "
               "node, enlarge the logs, or lower the retention.\n",
               number(healing, "replicas_without_room"), bytes_text(healing, "missing_bytes", size),
               number(document, "max_fill_percent"));
    }
    if (number(healing, "replicas_without_room_max") > number(healing, "replicas_without_room")) {
        printf("Room is tight. Replicas that do not fit if the logs are slightly fuller: %lld.\n",
               number(healing, "replicas_without_room_max"));
    }
}

static void print_details(const struct cli *cli, const json_t *document)
{
    const json_t *loss = json_array_get(json_object_get(document, "losses"), 0);
    const json_t *lost = json_object_get(loss, "lost_nodes");
    const json_t *busiest = json_object_get(loss, "busiest");
    char loads[2][HUMAN_SIZE];

    printf("Lost nodes:");
    for (size_t i = 0; i < json_array_size(lost); i++) {
        printf("%s %lld", i > 0 ? "," : "", json_integer_value(json_array_get(lost, i)));
    }
    printf("\n");
    print_partitions("Partitions that go offline", json_object_get(loss, "offline_partitions"));
    print_partitions("Partitions without a spare replica", json_object_get(loss, "no_spare_partitions"));
    if (json_is_false(json_object_get(loss, "metadata_quorum"))) {
        printf("The metadata group loses its quorum, so nothing is healed until it has one again.\n");
    }
    print_healing(document, json_object_get(loss, "healing"));
    if (json_is_object(busiest)) {
        printf("The busiest survivor is node %lld, with a load of %s/s instead of %s/s.\n\n", number(busiest, "node"),
               bytes_text(busiest, "load_after", loads[0]), bytes_text(busiest, "load_before", loads[1]));
        print_nodes(cli, json_object_get(loss, "nodes"));
    }
}

/* ---- the command ------------------------------------------------------------------------------------------------- */

static int parse_nodes(const struct command *command, const char *text, uint32_t ids[PLAN_NODES_MAX], size_t *n)
{
    do {
        size_t length = strcspn(text, ",");
        char word[24];
        int64_t node;

        (void)snprintf(word, sizeof word, "%.*s", (int)length, text);
        if (cli_number(command, "node", word, 1, UINT32_MAX, &node) != EXIT_OK) {
            return EXIT_USAGE;
        }
        if (*n == PLAN_NODES_MAX) {
            return cli_usage(command, "--node: a cluster has at most %d nodes", PLAN_NODES_MAX);
        }
        ids[(*n)++] = (uint32_t)node;
        text += length;
    } while (*text++ == ',');
    return EXIT_OK;
}

static int answer(struct cli *cli, const Cairn__Native__SurveyResponse *s, const struct what_if_request *request)
{
    char errmsg[ERRMSG_SIZE];

    if (!what_if_validate(s, request, errmsg)) {
        (void)fprintf(stderr, "cairn: %s\n", escaped(errmsg));
        return EXIT_USAGE;
    }
    json_t *document = document_what_if(s, request);
    if (document == NULL) {
        (void)fprintf(stderr, "cairn: out of memory\n");
        return EXIT_FAILED;
    }
    int rv = json_is_true(json_object_get(document, "complete")) ? EXIT_OK : EXIT_UNREACHABLE;
    if (json_is_false(json_object_get(document, "ok"))) {
        rv = EXIT_FAILED;
    }
    if (cli->json) {
        json_print(document);
        return rv;
    }
    if (request->n_nodes + request->n_racks > 0) {
        print_details(cli, document);
    } else {
        print_overview(cli, document);
    }
    warnings_print(json_object_get(document, "warnings"));
    json_decref(document);
    return rv;
}

static int run_what_if(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct what_if_args a = {0};
    uint32_t ids[PLAN_NODES_MAX];
    struct cairn_survey *s;
    int rv = cli_begin(cli, command, argc, argv, &a, NULL, NULL);

    if (rv >= 0) {
        return rv;
    }
    struct what_if_request request = {.nodes = ids, .racks = a.racks.items, .n_racks = a.racks.count};
    for (size_t i = 0; i < a.nodes.count; i++) {
        if (parse_nodes(command, a.nodes.items[i], ids, &request.n_nodes) != EXIT_OK) {
            return EXIT_USAGE;
        }
    }
    rv = survey_ask(cli, CAIRN_SURVEY_PARTITIONS, &s);
    if (rv != EXIT_OK) {
        return rv;
    }
    rv = answer(cli, admin_answer_of(s), &request);
    cairn_survey_free(s);
    return rv;
}

const struct command command_cluster_what_if = {
    .name = "cluster what-if",
    .summary = "Show what the loss of a node or a rack would do, and whether self-healing has room for it",
    .examples =
        "  cairn cluster what-if\n  cairn cluster what-if --node 4,5\n  cairn cluster what-if --rack b --json\n",
    .notes =
        "It changes nothing. Without options, it prints one line for each node and each rack. OFFLINE counts the "
        "partitions that would lose their majority, and NO-SPARE those that one more failure would stop. FULLEST "
        "and BUSIEST/S are the highest fill and load of a survivor after healing. The result "
        "\"tight\" means that healing fits, but would not if the logs were 3 % fuller. The command exits with 1 if a "
        "loss would take partitions or the metadata offline, or if healing would lack room. Otherwise it exits "
        "with 3 if a running node or a leader did not answer.",
    .args = what_if_table,
    .run = run_what_if,
};
