/* A plan of moves as one document. */
#include <stdlib.h>
#include <string.h>

#include "proto/api/documents.h"
#include "proto/api/plan_explain.h"
#include "proto/base/uuid.h"

#define MOVES_PER_S 8 /* that a node finishes if there is nothing to copy */
#define OLD_NODES_MARGIN_PERCENT 15 /* they do not know rebalance.margin.percent */

/* ---- from the survey to the planner ------------------------------------------------------------------------------ */

static void take_nodes(struct plan *plan, const Cairn__Native__SurveyResponse *s)
{
    plan->n_nodes = s->n_nodes < PLAN_NODES_MAX ? (uint32_t)s->n_nodes : PLAN_NODES_MAX;
    for (uint32_t i = 0; i < plan->n_nodes; i++) {
        const Cairn__Native__SurveyNode *n = s->nodes[i];
        plan->nodes[i] = (struct plan_node){.rack = set128_of(i),
                                            .usable = n->answered && !n->leaving,
                                            .log_bytes = n->answered ? n->log_bytes : 0,
                                            .log_bytes_max = n->answered ? n->log_bytes_max : 0};
        if (n->log_bytes <= n->log_bytes_max) { /* a full log refuses records, however much of it is dead */
            plan->nodes[i].log_bytes -= n->log_dead_bytes;
        }
        for (uint32_t k = 0; k < plan->n_nodes && n->rack[0] != '\0'; k++) {
            plan->nodes[i].rack |= (set128)(strcmp(n->rack, s->nodes[k]->rack) == 0) << k;
        }
    }
}

static bool has_node(const uint32_t *nodes, size_t n, uint32_t node)
{
    while (n > 0 && nodes[n - 1] != node) {
        n--;
    }
    return n > 0;
}

static bool is_full(const struct plan_node *n)
{
    return n->usable && n->log_bytes > n->log_bytes_max;
}

/* Such replicas never catch up by themselves, and only a move makes the partition healthy. */
static set128 stuck_replicas(const struct plan *plan, const Cairn__Native__SurveyResponse *s,
                             const Cairn__Native__SurveyPartition *from)
{
    set128 stuck = 0;

    if (!from->led || from->move[0] != '\0' || from->n_level <= from->n_replicas / 2) {
        return 0;
    }
    for (uint32_t i = 0; i < plan->n_nodes; i++) {
        uint32_t node = s->nodes[i]->node;
        if (has_node(from->replicas, from->n_replicas, node) && !has_node(from->level, from->n_level, node) &&
            is_full(&plan->nodes[i])) {
            stuck |= set128_of(i);
        }
    }
    return from->n_level + (size_t)set128_count(stuck) == from->n_replicas ? stuck : 0;
}

/* A full node must also have room for what its replicas lack. */
static void count_lacking_bytes(struct plan *plan)
{
    for (struct plan_node *n = plan->nodes; n < plan->nodes + plan->n_nodes; n++) {
        if (is_full(n) && n->bytes > n->log_bytes) {
            n->log_bytes = n->bytes;
        }
    }
}

static void take_partition(struct plan *plan, const Cairn__Native__SurveyResponse *s,
                           const Cairn__Native__SurveyPartition *from)
{
    struct plan_partition *p = &plan->partitions[plan->n_partitions++];

    plan->n_topics += from->partition == 0 || plan->n_topics == 0;
    p->topic = plan->n_topics - 1;
    p->coordinator = strcmp(from->topic, "__consumer_offsets") == 0;
    p->bytes = (int64_t)from->bytes;
    p->load = (int64_t)from->bytes_in_per_s;
    p->leader_load = p->load * ((int64_t)from->n_replicas - 1) + (int64_t)from->bytes_out_per_s +
                     (int64_t)(from->requests_per_s * PLAN_REQUEST_BYTES);
    p->stuck = stuck_replicas(plan, s, from);
    p->fixed = !from->led || from->under_replicated || from->move[0] != '\0';
    for (uint32_t i = 0; i < plan->n_nodes; i++) {
        uint32_t node = s->nodes[i]->node;
        if (has_node(from->replicas, from->n_replicas, node)) {
            p->nodes = p->had |= set128_of(i);
            p->leader = from->replicas[0] == node ? i : p->leader;
            p->fixed |= !plan->nodes[i].usable;
            plan->nodes[i].log_bytes +=
                has_node(from->origin, from->n_origin, node) ? 0 : (int64_t)from->left_bytes; /* on its way */
        }
    }
    p->fixed |= (size_t)set128_count(p->had) != from->n_replicas;
}

/* ---- from the planner to the document ---------------------------------------------------------------------------- */

static json_t *load_json(const struct plan *plan, set128 set)
{
    json_int_t replicas = 0, leaders = 0, coordinators = 0, bytes = 0, load = 0;

    for (; set != 0; set &= set - 1) {
        const struct plan_node *n = &plan->nodes[set128_first(set)];
        replicas += n->replicas[0];
        leaders += n->leaders[0];
        coordinators += n->replicas[1];
        bytes += n->bytes;
        load += n->load;
    }
    return json_pack("{s:I, s:I, s:I, s:I, s:I}", "replicas", replicas, "leaders", leaders, "coordinators",
                     coordinators, "bytes", bytes, "load", load);
}

static void add_loads(json_t *document, const Cairn__Native__SurveyResponse *s, const struct plan *before,
                      const struct plan *after)
{
    for (uint32_t i = 0; i < after->n_nodes; i++) {
        const Cairn__Native__SurveyNode *n = s->nodes[i];
        set128 rack = after->nodes[i].rack;
        json_t *item = json_pack("{s:I, s:b, s:o, s:o}", "node", (json_int_t)n->node, "usable", after->nodes[i].usable,
                                 "before", load_json(before, set128_of(i)), "after", load_json(after, set128_of(i)));

        json_text_set(item, "rack", n->rack);
        json_array_append_new(json_object_get(document, "nodes"), item);
        if (n->rack[0] != '\0' && set128_first(rack) == i) {
            item = json_pack("{s:o, s:o}", "before", load_json(before, rack), "after", load_json(after, rack));
            json_text_set(item, "rack", n->rack);
            json_array_append_new(json_object_get(document, "racks"), item);
        }
    }
}

static json_t *move_json(const Cairn__Native__SurveyResponse *s, const Cairn__Native__SurveyPartition *from,
                         const struct plan_partition *p, json_int_t bytes)
{
    json_t *to = json_pack("[I]", (json_int_t)s->nodes[p->leader]->node);
    json_t *had = json_array();

    for (size_t i = 0; i < from->n_replicas; i++) {
        json_array_append_new(had, json_integer(from->replicas[i]));
    }
    for (set128 set = p->nodes & ~set128_of(p->leader); set != 0; set &= set - 1) {
        json_array_append_new(to, json_integer(s->nodes[set128_first(set)]->node));
    }
    return json_pack("{s:s, s:I, s:o, s:o, s:i, s:I, s:I, s:I}", "topic", from->topic, "partition",
                     (json_int_t)from->partition, "from", had, "to", to, "copies",
                     set128_count(p->nodes & ~p->had), "bytes", bytes, "id", (json_int_t)from->group, "revision",
                     (json_int_t)from->revision);
}

/* Leaders send the copies, so the busiest one decides how long it takes. */
static double plan_seconds(const Cairn__Native__SurveyResponse *s, const struct plan *plan, uint64_t throttle)
{
    double longest = 0;

    for (size_t k = 0; k < s->n_nodes; k++) {
        const Cairn__Native__SurveyNode *n = s->nodes[k];
        uint64_t rate = throttle != 0 ? throttle : n->throttle_bytes_per_s;
        double seconds = 0;
        for (uint32_t i = 0; i < plan->n_partitions; i++) {
            const struct plan_partition *p = &plan->partitions[i];
            if (s->partitions[i]->leader_node == n->node) {
                seconds += set128_count(p->nodes & ~p->had) *
                           ((rate != 0 ? (double)p->bytes / (double)rate : 0) + 1.0 / MOVES_PER_S);
            }
        }
        longest = seconds > longest ? seconds : longest;
    }
    return longest;
}

static json_t *describe(const Cairn__Native__SurveyResponse *s, const struct plan *plan, uint64_t throttle)
{
    json_int_t copies = 0, bytes = 0, left_out = 0;
    json_t *moves = json_array();
    char id[UUID_TEXT_SIZE] = "";

    for (uint32_t i = 0; i < plan->n_partitions; i++) {
        const struct plan_partition *p = &plan->partitions[i];
        int n = set128_count(p->nodes & ~p->had);
        if (n > 0 || (!p->fixed && s->nodes[p->leader]->node != s->partitions[i]->replicas[0])) {
            json_array_append_new(moves, move_json(s, s->partitions[i], p, n * p->bytes));
        }
        copies += n;
        bytes += n * p->bytes;
        left_out += p->fixed && n == 0;
    }
    if (s->cluster_id.len == sizeof(struct uuid)) {
        uuid_format((const void *)s->cluster_id.data, id);
    }
    return json_pack("{s:s, s:I, s:I, s:I, s:I, s:[], s:[], s:o}", "cluster_id", id, "copies", copies, "bytes", bytes,
                     "seconds", (json_int_t)plan_seconds(s, plan, throttle) + (copies > 0), "left_out", left_out,
                     "nodes", "racks", "moves", moves);
}

json_t *document_plan(const Cairn__Native__SurveyResponse *s, unsigned goals, uint64_t throttle)
{
    struct plan plan = {.partitions = calloc(s->n_partitions + 1, sizeof *plan.partitions)};
    struct plan before;
    json_t *document = NULL;

    if (plan.partitions == NULL) {
        return NULL;
    }
    plan.margin_percent = s->margin_percent != 0 ? s->margin_percent : OLD_NODES_MARGIN_PERCENT;
    take_nodes(&plan, s);
    for (size_t i = 0; i < s->n_partitions; i++) {
        take_partition(&plan, s, s->partitions[i]);
    }
    plan_count(&plan);
    count_lacking_bytes(&plan);
    before = plan;
    if (plan_make(&plan, goals)) {
        document = describe(s, &plan, throttle);
        add_loads(document, s, &before, &plan);
        plan_explain(document, s, &before, &plan);
    }
    free(plan.partitions);
    return document;
}
