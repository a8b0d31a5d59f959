#include "client/cli/cluster/plan_document.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "proto/plan/plan_explain.h"

#define MOVES_SHOWN_MAX 50

/* ---- reading ----------------------------------------------------------------------------------------------------- */

static long long number(const json_t *object, const char *name)
{
    return json_integer_value(json_object_get(object, name));
}

/* jansson reads anything else as 0, also a number in quotes. */
static bool is_number(const json_t *value, json_int_t max)
{
    return json_is_integer(value) && json_integer_value(value) >= 0 && json_integer_value(value) <= max;
}

/* Returns the field of @item that is wrong, or NULL. */
static const char *wrong_field(const json_t *item, const struct cairn_move *m)
{
    static const char *const numbers[] = {"partition", "id", "revision"};

    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++) {
        const json_t *value = json_object_get(item, numbers[i]);
        if ((value != NULL || i == 0) && !is_number(value, i == 0 ? INT32_MAX : INT64_MAX)) {
            return numbers[i];
        }
    }
    if (m->topic == NULL) {
        return "topic";
    }
    if (m->node_count == 0) {
        return "to";
    }
    return m->only_if.id == 0 ? "id" : NULL;
}

/* Returns how many there are. 0: @array is no list of nodes. */
static size_t read_nodes(const json_t *array, uint32_t nodes[CAIRN_REPLICAS_MAX])
{
    size_t n = json_array_size(array) <= CAIRN_REPLICAS_MAX ? json_array_size(array) : 0;

    for (size_t i = 0; i < n; i++) {
        if (!is_number(json_array_get(array, i), INT32_MAX)) {
            return 0;
        }
        nodes[i] = (uint32_t)json_integer_value(json_array_get(array, i));
    }
    return n;
}

struct cairn_move *plan_moves(const json_t *document, size_t *n)
{
    const json_t *array = json_object_get(document, "moves");
    struct cairn_move *moves = json_is_array(array) ? calloc(json_array_size(array) + 1, sizeof *moves) : NULL;

    for (*n = 0; moves != NULL && *n < json_array_size(array); ++*n) {
        const json_t *item = json_array_get(array, *n);
        struct cairn_move *m = &moves[*n];
        m->topic = json_string_value(json_object_get(item, "topic"));
        m->partition = (uint32_t)number(item, "partition");
        m->node_count = read_nodes(json_object_get(item, "to"), m->nodes);
        m->only_if = (struct cairn_partition_stamp){(uint64_t)number(item, "id"), (uint64_t)number(item, "revision")};
        if (json_array_size(json_object_get(item, "to")) > CAIRN_REPLICAS_MAX) {
            fprintf(stderr, "cairn: move %zu of the plan: a partition has at most %d replicas\n", *n + 1,
                    CAIRN_REPLICAS_MAX);
            free(moves);
            return NULL;
        }
        if (wrong_field(item, m) != NULL) {
            fprintf(stderr, "cairn: move %zu of the plan: \"%s\" is missing or invalid; numbers take no quotes\n",
                    *n + 1, wrong_field(item, m));
            free(moves);
            return NULL;
        }
    }
    return moves;
}

/* ---- for people -------------------------------------------------------------------------------------------------- */

void plan_copy_reasons(const json_t *saved, const json_t *shown)
{
    const json_t *moves = json_object_get(shown, "moves");
    json_t *from;
    size_t k;

    json_array_foreach (json_object_get(saved, "moves"), k, from) {
        json_t *reason = json_object_get(from, "reason");
        for (size_t i = 0; json_is_string(reason) && i < json_array_size(moves) && i < MOVES_SHOWN_MAX; i++) {
            if (number(json_array_get(moves, i), "id") == number(from, "id")) {
                json_object_set(json_array_get(moves, i), "reason", reason);
            }
        }
    }
}

void plan_warn_of_fewer_replicas(const json_t *document)
{
    const json_t *first = NULL;
    size_t lowered = 0;
    json_t *move;
    size_t i;

    json_array_foreach (json_object_get(document, "moves"), i, move) {
        if (json_array_size(json_object_get(move, "to")) < json_array_size(json_object_get(move, "from"))) {
            first = first != NULL ? first : move;
            lowered++;
        }
    }
    if (first != NULL) {
        json_array_append_new(json_object_get(document, "warnings"),
                              json_sprintf("This plan lowers the replication factor of %zu partition%s: %s/%lld from %zu to %zu%s.",
                                           lowered, lowered == 1 ? "" : "s",
                                           json_string_value(json_object_get(first, "topic")), number(first, "partition"),
                                           json_array_size(json_object_get(first, "from")),
                                           json_array_size(json_object_get(first, "to")), lowered == 1 ? "" : ", and others"));
    }
}

static void print_moves(const struct cli *cli, const json_t *moves, bool wide)
{
    static const char *const titles[] = {"PARTITION", "FROM", "TO", "COPIES", "REASON"};
    struct table *t = table_new(titles, wide ? "lllrt" : "lllr");

    for (size_t i = 0; i < json_array_size(moves) && i < MOVES_SHOWN_MAX; i++) {
        const json_t *m = json_array_get(moves, i);
        uint32_t ids[2][CAIRN_REPLICAS_MAX];
        struct cairn_nodes from = {ids[0], read_nodes(json_object_get(m, "from"), ids[0])};
        struct cairn_nodes to = {ids[1], read_nodes(json_object_get(m, "to"), ids[1])};
        char cells[3][NODES_TEXT_SIZE];
        const char *reason = json_string_value(json_object_get(m, "reason"));
        char name[300];

        snprintf(name, sizeof name, "%s/%lld", json_string_value(json_object_get(m, "topic")), number(m, "partition"));
        table_add(t, name, nodes_text(from, cells[0]), nodes_text(to, cells[1]),
                  number(m, "bytes") > 0 ? human_bytes((double)number(m, "bytes"), cells[2]) : "-",
                  reason[0] != '\0' ? reason : "-");
    }
    table_print(t, cli);
    table_free(t);
    if (json_array_size(moves) > MOVES_SHOWN_MAX) {
        printf("... and %zu more; --json shows all\n", json_array_size(moves) - MOVES_SHOWN_MAX);
    }
    printf("\n");
}

/* "12 -> 8", or "12" if it stays. */
static const char *change_text(const json_t *item, const char *name, char out[3 * HUMAN_SIZE])
{
    char texts[2][HUMAN_SIZE];

    for (int i = 0; i < 2; i++) {
        long long value = number(json_object_get(item, i == 0 ? "before" : "after"), name);
        snprintf(texts[i], HUMAN_SIZE, "%lld", value);
        if (strcmp(name, "bytes") == 0 || strcmp(name, "load") == 0) {
            human_bytes((double)value, texts[i]);
        }
    }
    snprintf(out, 3 * HUMAN_SIZE, strcmp(texts[0], texts[1]) == 0 ? "%.31s" : "%.31s -> %.31s", texts[0], texts[1]);
    return out;
}

static const char *fill_text(const json_t *item, const char *when, char out[3 * HUMAN_SIZE])
{
    const json_t *fill = json_object_get(item, "fill_percent");

    if (fill == NULL) {
        return "-";
    }
    snprintf(out, 3 * HUMAN_SIZE, "%lld%%", number(fill, when));
    return out;
}

static const char *state_text(const json_t *item, bool wide)
{
    if (json_is_false(json_object_get(item, "usable"))) {
        return " (down or leaving)";
    }
    return wide && json_is_true(json_object_get(item, "drained")) ? " (drained)" : "";
}

static void add_rows(struct table *t, const json_t *loads, bool wide)
{
    for (size_t i = 0; i < json_array_size(loads); i++) {
        const json_t *item = json_array_get(loads, i);
        const char *rack = json_string_value(json_object_get(item, "rack"));
        char cells[8][3 * HUMAN_SIZE];
        char node[48];

        snprintf(node, sizeof node, "%lld%s", number(item, "node"), state_text(item, wide));
        table_add(t, number(item, "node") != 0 ? node : "all", rack != NULL && rack[0] != '\0' ? rack : "-",
                  change_text(item, "replicas", cells[0]), change_text(item, "leaders", cells[1]),
                  change_text(item, "coordinators", cells[2]), change_text(item, "bytes", cells[3]),
                  change_text(item, "load", cells[4]), fill_text(item, "before", cells[5]),
                  fill_text(item, "peak", cells[6]), fill_text(item, "after", cells[7]));
    }
}

static void print_load(const json_t *document)
{
    const json_t *load = json_object_get(document, "load");
    const json_t *too_hot = json_object_get(document, "too_hot");

    if (load != NULL) {
        printf("The busiest node has %.2f times the mean load, and %.2f times after this plan.\n",
               json_number_value(json_object_get(load, "before")), json_number_value(json_object_get(load, "after")));
    }
    for (size_t i = 0; i < json_array_size(too_hot); i++) {
        const char *text = json_string_value(json_object_get(json_array_get(too_hot, i), "text"));
        printf("%s\n", text != NULL ? text : "");
    }
    if (load != NULL && number(document, "new_leaders") > 0) {
        printf("Partitions whose leader is too new to have reliable load data: %lld. Plan again in a minute.\n",
               number(document, "new_leaders"));
    }
}

static void print_tables(const struct cli *cli, const json_t *document, bool wide)
{
    static const char *const titles[] = {"NODE", "RACK", "REPLICAS", "LEADERS", "COORDINATORS", "BYTES",
                                         "LOAD/S", "FILL", "PEAK", "AFTER"};
    const json_t *moves = json_object_get(document, "moves");
    struct table *t = table_new(titles, wide ? "llrrrrrrrr" : "llrrrrr");

    if (json_array_size(moves) > 0) {
        print_moves(cli, moves, wide);
    }
    add_rows(t, json_object_get(document, "nodes"), wide);
    add_rows(t, json_object_get(document, "racks"), wide);
    table_print(t, cli);
    table_free(t);
    printf("\n");
}

void plan_preview(const struct cli *cli, const json_t *document)
{
    if (!cli->json && isatty(STDOUT_FILENO)) {
        print_tables(cli, document, true);
    }
}

void plan_print(const struct cli *cli, const json_t *document, bool wide, const char *if_empty)
{
    const json_t *moves = json_object_get(document, "moves");
    const json_t *unmet = json_object_get(document, "unmet");
    char texts[2][HUMAN_SIZE];

    wide = wide || isatty(STDOUT_FILENO);
    FILE *notes = wide ? stdout : stderr;
    print_tables(cli, document, wide);
    print_load(document);
    warnings_print(json_object_get(document, "warnings"));
    for (size_t i = 0; i < json_array_size(unmet); i++) {
        const json_t *item = json_array_get(unmet, i);
        fprintf(notes, "The goal \"%s\" is not met. %s\n", json_string_value(json_object_get(item, "goal")),
               json_string_value(json_object_get(item, "text")));
    }
    if (json_is_true(json_object_get(document, "unfinished"))) {
        fprintf(notes, "Further moves would exceed --max-copy, need the space that this plan frees, or take too long to "
                       "find. Plan again afterwards.\n");
        if_empty = "No move is within that limit.";
    }
    if (number(document, "left_out") > 0) {
        printf("Partitions skipped because they are already moving or unhealthy: %lld.\n",
               number(document, "left_out"));
    }
    if (json_array_size(moves) == 0 && if_empty != NULL) {
        printf("%s\n", if_empty);
        return;
    }
    printf("Partitions that change: %zu. Replicas to copy: %lld, with %s. Expected time: %s.\n", json_array_size(moves),
           number(document, "copies"), human_bytes((double)number(document, "bytes"), texts[0]),
           human_time((double)number(document, "seconds"), texts[1]));
}

struct plan_params plan_saved_request(const json_t *saved, uint32_t removed[PLAN_NODES_MAX])
{
    const json_t *goals = json_object_get(saved, "goals");
    const json_t *nodes = json_object_get(saved, "removed_nodes");
    struct plan_params request = {.goals = json_is_array(goals) ? 0 : PLAN_ALL, .removed = removed};

    for (size_t i = 0; i < json_array_size(goals); i++) {
        const char *name = json_string_value(json_array_get(goals, i));
        for (unsigned goal = 1; name != NULL && goal < PLAN_ALL; goal *= 2) {
            request.goals |= strcmp(name, plan_goal_name(goal)) == 0 ? goal : 0;
        }
    }
    for (size_t i = 0; i < json_array_size(nodes) && i < PLAN_NODES_MAX; i++) {
        removed[request.n_removed++] = (uint32_t)json_integer_value(json_array_get(nodes, i));
    }
    return request;
}
