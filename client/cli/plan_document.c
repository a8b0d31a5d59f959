#include "client/cli/plan_document.h"

#include <stdlib.h>
#include <string.h>

#include "client/cli/planner.h"

#define MOVES_SHOWN_MAX 50
#define MOVES_PER_S 8 /* that a node finishes if there is nothing to copy */

/* ---- from the survey to the planner ------------------------------------------------------------------------------ */

static void take_nodes(struct plan *plan, const struct cairn_survey *s)
{
    plan->n_nodes = s->node_count < PLAN_NODES_MAX ? (uint32_t)s->node_count : PLAN_NODES_MAX;
    for (uint32_t i = 0; i < plan->n_nodes; i++) {
        const struct cairn_survey_node *n = &s->nodes[i];
        plan->nodes[i] = (struct plan_node){.rack = 1u << i,
                                            .usable = n->answered && !n->leaving,
                                            .log_bytes = (int64_t)n->log_bytes,
                                            .log_bytes_max = (int64_t)n->log_bytes_max};
        for (uint32_t k = 0; k < plan->n_nodes && n->info.rack[0] != '\0'; k++) {
            plan->nodes[i].rack |= (uint32_t)(strcmp(n->info.rack, s->nodes[k].info.rack) == 0) << k;
        }
    }
}

static void take_partition(struct plan *plan, const struct cairn_survey *s, const struct cairn_survey_partition *from)
{
    struct plan_partition *p = &plan->partitions[plan->n_partitions++];

    plan->n_topics += from->partition == 0 || plan->n_topics == 0;
    p->topic = plan->n_topics - 1;
    p->coordinator = strcmp(from->topic, "__consumer_offsets") == 0;
    p->bytes = (int64_t)from->bytes;
    p->fixed = !from->measured || from->under_replicated || from->move[0] != '\0';
    for (uint32_t i = 0; i < plan->n_nodes; i++) {
        uint32_t node = s->nodes[i].info.node;
        if (nodes_have(from->replicas, node)) {
            p->nodes = p->had |= 1u << i;
            p->leader = from->replicas.ids[0] == node ? i : p->leader;
            p->fixed |= !plan->nodes[i].usable;
            plan->nodes[i].log_bytes += nodes_have(from->origin, node) ? 0 : (int64_t)from->left_bytes; /* on its way */
        }
    }
    p->fixed |= (size_t)__builtin_popcount(p->had) != from->replicas.count;
}

/* ---- from the planner to the document ---------------------------------------------------------------------------- */

static json_t *load_json(const struct plan *plan, uint32_t set)
{
    json_int_t replicas = 0, leaders = 0, coordinators = 0, bytes = 0;

    for (; set != 0; set &= set - 1) {
        const struct plan_node *n = &plan->nodes[__builtin_ctz(set)];
        replicas += n->replicas[0];
        leaders += n->leaders[0];
        coordinators += n->replicas[1];
        bytes += n->bytes;
    }
    return json_pack("{s:I, s:I, s:I, s:I}", "replicas", replicas, "leaders", leaders, "coordinators", coordinators,
                     "bytes", bytes);
}

static void add_loads(json_t *document, const struct cairn_survey *s, const struct plan *before,
                      const struct plan *after)
{
    for (uint32_t i = 0; i < after->n_nodes; i++) {
        const struct cairn_node_info *n = &s->nodes[i].info;
        uint32_t rack = after->nodes[i].rack;
        json_t *item = json_pack("{s:I, s:b, s:o, s:o}", "node", (json_int_t)n->node, "usable", after->nodes[i].usable,
                                 "before", load_json(before, 1u << i), "after", load_json(after, 1u << i));

        json_text_set(item, "rack", n->rack);
        json_array_append_new(json_object_get(document, "nodes"), item);
        if (n->rack[0] != '\0' && (uint32_t)__builtin_ctz(rack) == i) {
            item = json_pack("{s:o, s:o}", "before", load_json(before, rack), "after", load_json(after, rack));
            json_text_set(item, "rack", n->rack);
            json_array_append_new(json_object_get(document, "racks"), item);
        }
    }
}

static json_t *move_json(const struct cairn_survey *s, const struct cairn_survey_partition *from,
                         const struct plan_partition *p, json_int_t bytes)
{
    json_t *to = json_pack("[I]", (json_int_t)s->nodes[p->leader].info.node);

    for (uint32_t set = p->nodes & ~(1u << p->leader); set != 0; set &= set - 1) {
        json_array_append_new(to, json_integer(s->nodes[__builtin_ctz(set)].info.node));
    }
    return json_pack("{s:s, s:I, s:o, s:o, s:I, s:I, s:I}", "topic", from->topic, "partition",
                     (json_int_t)from->partition, "from", nodes_json(from->replicas), "to", to, "bytes", bytes, "id",
                     (json_int_t)from->stamp.id, "revision", (json_int_t)from->stamp.revision);
}

/* Leaders send the copies, so the busiest one decides how long it takes. */
static double plan_seconds(const struct cairn_survey *s, const struct plan *plan, uint64_t throttle)
{
    double longest = 0;

    for (const struct cairn_survey_node *n = s->nodes; n < s->nodes + s->node_count; n++) {
        uint64_t rate = throttle != 0 ? throttle : n->throttle_bytes_per_s;
        double seconds = 0;
        for (uint32_t i = 0; i < plan->n_partitions; i++) {
            const struct plan_partition *p = &plan->partitions[i];
            if (s->partitions[i].leader_node == n->info.node) {
                seconds += __builtin_popcount(p->nodes & ~p->had) *
                           ((rate != 0 ? (double)p->bytes / (double)rate : 0) + 1.0 / MOVES_PER_S);
            }
        }
        longest = seconds > longest ? seconds : longest;
    }
    return longest;
}

static json_t *describe(const struct cairn_survey *s, const struct plan *plan, uint64_t throttle)
{
    json_int_t copies = 0, bytes = 0, left_out = 0;
    json_t *moves = json_array();
    char id[37];

    for (uint32_t i = 0; i < plan->n_partitions; i++) {
        const struct plan_partition *p = &plan->partitions[i];
        int n = __builtin_popcount(p->nodes & ~p->had);
        if (!p->fixed && (n > 0 || s->nodes[p->leader].info.node != s->partitions[i].replicas.ids[0])) {
            json_array_append_new(moves, move_json(s, &s->partitions[i], p, n * p->bytes));
        }
        copies += n;
        bytes += n * p->bytes;
        left_out += p->fixed;
    }
    id_text(s->cluster_id, id);
    return json_pack("{s:s, s:I, s:I, s:I, s:I, s:[], s:[], s:o}", "cluster_id", id, "copies", copies, "bytes", bytes,
                     "seconds", (json_int_t)plan_seconds(s, plan, throttle) + (copies > 0), "left_out", left_out,
                     "nodes", "racks", "moves", moves);
}

json_t *plan_document(const struct cairn_survey *s, unsigned goals, uint64_t throttle)
{
    struct plan plan = {.partitions = calloc(s->partition_count + 1, sizeof *plan.partitions)};
    struct plan before;
    json_t *document = NULL;

    if (plan.partitions == NULL) {
        return NULL;
    }
    take_nodes(&plan, s);
    for (size_t i = 0; i < s->partition_count; i++) {
        take_partition(&plan, s, &s->partitions[i]);
    }
    plan_count(&plan);
    before = plan;
    if (plan_make(&plan, goals)) {
        document = describe(s, &plan, throttle);
        add_loads(document, s, &before, &plan);
    }
    free(plan.partitions);
    return document;
}

/* ---- reading ----------------------------------------------------------------------------------------------------- */

static long long number(const json_t *object, const char *name)
{
    return json_integer_value(json_object_get(object, name));
}

/* Returns how many there are. 0: @array is no list of nodes. */
static size_t read_nodes(const json_t *array, uint32_t nodes[CAIRN_REPLICAS_MAX])
{
    size_t n = json_array_size(array) <= CAIRN_REPLICAS_MAX ? json_array_size(array) : 0;

    for (size_t i = 0; i < n; i++) {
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
        if (m->topic == NULL || m->node_count == 0 || m->only_if.id == 0) {
            free(moves);
            return NULL;
        }
    }
    return moves;
}

/* ---- for people -------------------------------------------------------------------------------------------------- */

static void print_moves(const struct cli *cli, const json_t *moves)
{
    static const char *const titles[] = {"PARTITION", "FROM", "TO", "COPIES"};
    struct table *t = table_new(titles, "lllr");

    for (size_t i = 0; i < json_array_size(moves) && i < MOVES_SHOWN_MAX; i++) {
        const json_t *m = json_array_get(moves, i);
        uint32_t ids[2][CAIRN_REPLICAS_MAX];
        struct cairn_nodes from = {ids[0], read_nodes(json_object_get(m, "from"), ids[0])};
        struct cairn_nodes to = {ids[1], read_nodes(json_object_get(m, "to"), ids[1])};
        char cells[3][NODES_TEXT_SIZE];
        char name[300];

        snprintf(name, sizeof name, "%s/%lld", json_string_value(json_object_get(m, "topic")), number(m, "partition"));
        table_add(t, name, nodes_text(from, cells[0]), nodes_text(to, cells[1]),
                  number(m, "bytes") > 0 ? human_bytes((double)number(m, "bytes"), cells[2]) : "-");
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
        if (strcmp(name, "bytes") == 0) {
            human_bytes((double)value, texts[i]);
        }
    }
    snprintf(out, 3 * HUMAN_SIZE, strcmp(texts[0], texts[1]) == 0 ? "%.31s" : "%.31s -> %.31s", texts[0], texts[1]);
    return out;
}

static void add_rows(struct table *t, const json_t *loads)
{
    for (size_t i = 0; i < json_array_size(loads); i++) {
        const json_t *item = json_array_get(loads, i);
        const char *rack = json_string_value(json_object_get(item, "rack"));
        char cells[4][3 * HUMAN_SIZE];
        char node[48];

        snprintf(node, sizeof node, "%lld%s", number(item, "node"),
                 json_is_false(json_object_get(item, "usable")) ? " (down or leaving)" : "");
        table_add(t, number(item, "node") != 0 ? node : "all", rack != NULL && rack[0] != '\0' ? rack : "-",
                  change_text(item, "replicas", cells[0]), change_text(item, "leaders", cells[1]),
                  change_text(item, "coordinators", cells[2]), change_text(item, "bytes", cells[3]));
    }
}

void plan_print(const struct cli *cli, const json_t *document)
{
    static const char *const titles[] = {"NODE", "RACK", "REPLICAS", "LEADERS", "COORDINATORS", "BYTES"};
    const json_t *moves = json_object_get(document, "moves");
    struct table *t = table_new(titles, "llrrrr");
    char texts[2][HUMAN_SIZE];

    if (json_array_size(moves) > 0) {
        print_moves(cli, moves);
    }
    add_rows(t, json_object_get(document, "nodes"));
    add_rows(t, json_object_get(document, "racks"));
    table_print(t, cli);
    table_free(t);
    printf("\n");
    if (number(document, "left_out") > 0) {
        printf("Partitions that are left out, because they move already or are not healthy: %lld.\n",
               number(document, "left_out"));
    }
    if (json_array_size(moves) == 0) {
        printf("No move would make the cluster more even.\n");
        return;
    }
    printf("Partitions that change: %zu. Replicas to copy: %lld, with %s. Expected time: %s.\n", json_array_size(moves),
           number(document, "copies"), human_bytes((double)number(document, "bytes"), texts[0]),
           human_time((double)number(document, "seconds"), texts[1]));
}
