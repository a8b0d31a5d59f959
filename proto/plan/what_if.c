#include "proto/plan/what_if.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "proto/plan/node_loss.h"
#include "proto/plan/plan_explain.h"

#define ERROR_PERCENT 3 /* of a log: healing fills it by so much more or less than predicted */

struct what_if {
    const Cairn__Native__SurveyResponse *s;
    struct plan before;
    set128 without_rack; /* while other nodes have one. They may stand in any zone, so they fail with each rack */
    bool has_details;
    bool passes;
    json_t *losses;
};

static set128 nodes_with_id(const Cairn__Native__SurveyResponse *s, uint32_t id)
{
    set128 nodes = 0;

    for (uint32_t i = 0; i < s->n_nodes && i < PLAN_NODES_MAX; i++) {
        nodes |= (set128)(s->nodes[i]->node == id) << i;
    }
    return nodes;
}

static set128 nodes_in_rack(const Cairn__Native__SurveyResponse *s, const char *rack)
{
    set128 nodes = 0;

    for (uint32_t i = 0; i < s->n_nodes && i < PLAN_NODES_MAX; i++) {
        nodes |= (set128)(strcmp(s->nodes[i]->rack, rack) == 0) << i;
    }
    return nodes;
}

bool what_if_validate(const Cairn__Native__SurveyResponse *s, const struct what_if_request *request,
                      char errmsg[ERRMSG_SIZE])
{
    for (size_t i = 0; i < request->n_nodes; i++) {
        if (nodes_with_id(s, request->nodes[i]) == 0) {
            (void)snprintf(errmsg, ERRMSG_SIZE, "node %u is not part of the cluster: see \"cairn node list\"",
                           request->nodes[i]);
            return false;
        }
    }
    for (size_t i = 0; i < request->n_racks; i++) {
        if (request->racks[i][0] == '\0' || nodes_in_rack(s, request->racks[i]) == 0) {
            (void)snprintf(errmsg, ERRMSG_SIZE, "no node is in rack \"%.100s\": see \"cairn node list\"",
                           request->racks[i]);
            return false;
        }
    }
    return true;
}

/* ---- one loss ---------------------------------------------------------------------------------------------------- */

static json_t *ids_json(const struct what_if *w, set128 nodes)
{
    json_t *ids = json_array();

    set128_for_each (i, nodes) {
        json_array_append_new(ids, json_integer(w->s->nodes[i]->node));
    }
    return ids;
}

static json_t *partitions_json(const struct what_if *w, const struct node_loss *loss, enum node_loss_effect effect)
{
    json_t *list = json_array();

    for (size_t i = 0; i < w->s->n_partitions; i++) {
        const Cairn__Native__SurveyPartition *p = w->s->partitions[i];
        if (loss->effects[i] == effect) {
            json_array_append_new(list,
                                  json_pack("{s:s, s:I}", "topic", p->topic, "partition", (json_int_t)p->partition));
        }
    }
    return list;
}

/* Without survivors, these two stay null. */
static void add_extremes(json_t *item, const struct what_if *w, const struct plan *after)
{
    const struct plan_node *fullest = NULL;

    for (const struct plan_node *n = after->nodes; n < after->nodes + after->n_nodes; n++) {
        if (n->usable && (fullest == NULL || plan_fill_percent(n, 0) > plan_fill_percent(fullest, 0))) {
            fullest = n;
        }
    }
    if (fullest == NULL) {
        return;
    }
    size_t i = (size_t)(fullest - after->nodes);
    json_object_set_new(item, "fullest",
                        json_pack("{s:I, s:i, s:i}", "node", (json_int_t)w->s->nodes[i]->node, "percent_before",
                                  plan_fill_percent(&w->before.nodes[i], 0), "percent_after",
                                  plan_fill_percent(fullest, 0)));
    i = plan_busiest(after);
    json_object_set_new(item, "busiest",
                        json_pack("{s:I, s:I, s:I}", "node", (json_int_t)w->s->nodes[i]->node, "load_before",
                                  (json_int_t)w->before.nodes[i].load, "load_after", (json_int_t)after->nodes[i].load));
}

/* The lowest throttle that applies to the repairs of a survivor, or null. */
static json_t *throttle_json(const struct node_loss *loss)
{
    uint64_t lowest = UINT64_MAX;

    for (const Cairn__Native__SurveyNode *n = loss->nodes; n < loss->nodes + loss->survey.n_nodes; n++) {
        if (n->answered && !n->throttle_spares_repairs && n->throttle_bytes_per_s < lowest) {
            lowest = n->throttle_bytes_per_s;
        }
    }
    return lowest != UINT64_MAX ? json_integer((json_int_t)lowest) : json_null();
}

static bool is_near_limit(const struct plan *plan)
{
    for (const struct plan_node *n = plan->nodes; n < plan->nodes + plan->n_nodes; n++) {
        if (n->usable && plan_room(n, plan->max_fill_percent) < n->log_bytes_max / 100 * ERROR_PERCENT) {
            return true;
        }
    }
    return false;
}

/* Healing fills logs up to the limit itself, and producers write meanwhile. So this predicts the loss again, with logs
 * that are a little fuller. Returns how many replicas have no room then, or -1 if memory is short. */
static json_int_t without_room_max(const struct what_if *w, set128 lost, const struct node_loss *loss)
{
    Cairn__Native__SurveyResponse fuller = *w->s;
    Cairn__Native__SurveyNode nodes[PLAN_NODES_MAX];
    Cairn__Native__SurveyNode *list[PLAN_NODES_MAX];

    if (loss->without_room == 0 && !is_near_limit(&loss->plan)) {
        return 0;
    }
    fuller.nodes = list;
    fuller.n_nodes = w->before.n_nodes;
    for (size_t i = 0; i < fuller.n_nodes; i++) {
        nodes[i] = *w->s->nodes[i];
        nodes[i].log_bytes += nodes[i].log_bytes_max / 100 * ERROR_PERCENT;
        list[i] = &nodes[i];
    }
    struct node_loss *worse = node_loss_predict(&fuller, lost);
    if (worse == NULL) {
        return -1;
    }
    json_int_t n = MAX(worse->without_room, loss->without_room);
    node_loss_free(worse);
    return n;
}

static json_t *healing_json(const struct node_loss *loss, json_int_t at_worst)
{
    json_int_t seconds = (json_int_t)plan_seconds(&loss->survey, &loss->plan, 0) + (loss->copies > 0);

    return json_pack("{s:s?, s:I, s:I, s:I, s:o, s:I, s:I, s:I, s:I}", "waits", loss->healing_waits, "copies",
                     (json_int_t)loss->copies, "bytes", (json_int_t)loss->plan.copy_bytes, "seconds", seconds,
                     "throttle_bytes_per_s", throttle_json(loss), "replicas_without_node",
                     (json_int_t)loss->without_node, "replicas_without_room", (json_int_t)loss->without_room,
                     "replicas_without_room_max", at_worst, "missing_bytes", (json_int_t)loss->missing_bytes);
}

/* @rack may be NULL. False: out of memory. */
static bool add_loss(struct what_if *w, set128 lost, const char *rack)
{
    struct node_loss *loss = node_loss_predict(w->s, lost);
    json_int_t at_worst = loss != NULL ? without_room_max(w, lost, loss) : -1;

    if (at_worst < 0) {
        node_loss_free(loss);
        return false;
    }
    bool passes = loss->offline == 0 && !loss->loses_metadata_quorum && loss->without_room == 0;
    json_t *item = json_pack("{s:o, s:n, s:b, s:I, s:I, s:b, s:o, s:n, s:n}", "lost_nodes", ids_json(w, lost), "rack",
                             "ok", passes, "offline", (json_int_t)loss->offline, "no_spare", (json_int_t)loss->no_spare,
                             "metadata_quorum", !loss->loses_metadata_quorum, "healing", healing_json(loss, at_worst),
                             "fullest", "busiest");
    if (rack != NULL) {
        json_text_set(item, "rack", rack);
    }
    add_extremes(item, w, &loss->plan);
    if (w->has_details) {
        json_object_update_new(item, json_pack("{s:o, s:o, s:[], s:[]}", "offline_partitions",
                                               partitions_json(w, loss, NODE_LOSS_OFFLINE), "no_spare_partitions",
                                               partitions_json(w, loss, NODE_LOSS_NO_SPARE), "nodes", "racks"));
        plan_add_nodes(item, &loss->survey, &w->before, &loss->plan);
    }
    w->passes &= passes;
    node_loss_free(loss);
    return json_array_append_new(w->losses, item) == 0;
}

/* ---- the document ------------------------------------------------------------------------------------------------ */

static bool add_requested(struct what_if *w, const struct what_if_request *request)
{
    set128 lost = request->n_racks > 0 ? w->without_rack : 0;

    for (size_t i = 0; i < request->n_nodes; i++) {
        lost |= nodes_with_id(w->s, request->nodes[i]);
    }
    for (size_t i = 0; i < request->n_racks; i++) {
        lost |= nodes_in_rack(w->s, request->racks[i]);
    }
    return add_loss(w, lost, request->n_racks == 1 && request->n_nodes == 0 ? request->racks[0] : NULL);
}

static bool add_each(struct what_if *w)
{
    bool ok = true;

    for (uint32_t i = 0; ok && i < w->before.n_nodes; i++) {
        ok = add_loss(w, set128_of(i), NULL);
    }
    for (uint32_t i = 0; ok && i < w->before.n_nodes; i++) {
        const char *rack = w->s->nodes[i]->rack;
        if (rack[0] != '\0' && set128_first(w->before.nodes[i].rack) == i) {
            ok = add_loss(w, w->before.nodes[i].rack | w->without_rack, rack);
        }
    }
    return ok;
}

/* Adds "Node 4 TEXT", or "Node 4 (and 2 more) TEXT", unless @nodes is empty. */
static void warn_of(json_t *warnings, const struct what_if *w, set128 nodes, const char *text)
{
    char others[32] = "";

    if (set128_count(nodes) > 1) {
        (void)snprintf(others, sizeof others, " (and %d more)", set128_count(nodes) - 1);
    }
    if (nodes != 0) {
        json_array_append_new(warnings,
                              json_sprintf("Node %u%s %s", w->s->nodes[set128_first(nodes)]->node, others, text));
    }
}

static json_t *warnings_json(const struct what_if *w)
{
    json_t *warnings = json_array();
    set128 down = 0;

    for (uint32_t i = 0; i < w->before.n_nodes; i++) {
        down |= (set128)w->before.nodes[i].down << i;
    }
    warn_of(warnings, w, down, "is down already, and counts as lost too.");
    warn_of(warnings, w, w->without_rack, "has no rack, so it counts as lost with every rack. Set its node.rack.");
    if (!node_loss_knows_sizes(w->s)) {
        json_array_append_new(warnings, json_string("A node or a partition's leader did not answer, so some sizes are "
                                                    "missing. To see which: cairn cluster check"));
    }
    return warnings;
}

json_t *document_what_if(const Cairn__Native__SurveyResponse *s, const struct what_if_request *request)
{
    struct what_if w = {
        .s = s, .has_details = request->n_nodes + request->n_racks > 0, .passes = true, .losses = json_array()};
    bool ok = plan_unchanged(&w.before, s);

    free(w.before.partitions); /* only its nodes are needed */
    w.before.partitions = NULL;
    if ((size_t)set128_count(nodes_in_rack(s, "")) < w.before.n_nodes) {
        w.without_rack = nodes_in_rack(s, "");
    }
    if (ok) {
        ok = w.has_details ? add_requested(&w, request) : add_each(&w);
    }
    if (!ok) {
        json_decref(w.losses);
        return NULL;
    }
    return json_pack("{s:b, s:b, s:i, s:o, s:o}", "ok", w.passes, "complete", node_loss_knows_sizes(s),
                     "max_fill_percent", w.before.max_fill_percent, "warnings", warnings_json(&w), "losses", w.losses);
}
