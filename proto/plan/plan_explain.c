#include "proto/plan/plan_explain.h"

#include <math.h>
#include <stdio.h>

#define NEW_LEADER_MS 10000 /* clients may not have found a newer leader yet */

static double busiest_ratio(const struct plan *plan)
{
    return (double)plan->nodes[plan_busiest(plan)].load / (double)plan_mean_load(plan);
}

static double count_of(const struct plan_node *n, enum plan_goal goal)
{
    return goal == PLAN_LEADERS ? n->leaders[0] + n->leaders[1] : n->replicas[0] + n->replicas[1];
}

/* NULL: every node's number of replicas or leaders is within the margin. */
static json_t *uneven_count(const Cairn__Native__SurveyResponse *s, const struct plan *plan, enum plan_goal goal)
{
    const struct plan_node *end = plan->nodes + plan->n_nodes;
    const struct plan_node *worst = NULL;
    double sum = 0;
    double usable = 0;

    for (const struct plan_node *n = plan->nodes; n < end; n++) {
        sum += n->usable ? count_of(n, goal) : 0;
        usable += n->usable;
    }
    double mean = sum / usable;
    double furthest = mean * plan->margin_percent / 100;
    for (const struct plan_node *n = plan->nodes; n < end; n++) {
        if (n->usable && fabs(count_of(n, goal) - mean) > furthest) {
            furthest = fabs(count_of(n, goal) - mean);
            worst = n;
        }
    }
    if (worst == NULL) {
        return NULL;
    }
    return json_sprintf("node %u has %.0f %s, and the mean is %.1f", s->nodes[worst - plan->nodes]->node,
                        count_of(worst, goal), goal == PLAN_LEADERS ? "leaders" : "replicas", mean);
}

bool plan_has_uneven_replicas(const Cairn__Native__SurveyResponse *s, const struct plan *plan)
{
    json_t *text = uneven_count(s, plan, PLAN_REPLICAS);
    bool is_uneven = text != NULL;

    json_decref(text);
    return is_uneven;
}

const char *plan_goal_name(enum plan_goal goal)
{
    static const char *const names[] = {"",     "racks",  "replicas", "bytes",   "leaders",
                                        "load", "topics", "space",    "removal", "replication"};

    return names[__builtin_ffs((int)goal)];
}

static json_t *reason(const Cairn__Native__SurveyResponse *s, const struct plan *before, unsigned served, bool copies)
{
    json_t *text = (served & (PLAN_REPLICAS | PLAN_TOPICS)) && copies ? uneven_count(s, before, PLAN_REPLICAS) : NULL;

    if (text != NULL) {
        return text;
    }
    if (served & PLAN_RACKS) {
        return json_string("replicas of a partition share a rack");
    }
    if ((served & PLAN_LOAD) && before->nodes[plan_busiest(before)].load > plan_load_limit(before, 3)) {
        return json_sprintf("node %u has %.2f times the mean load", s->nodes[plan_busiest(before)]->node,
                            busiest_ratio(before));
    }
    if (served & (PLAN_BYTES | PLAN_ROOM)) {
        return json_string("a node stores more than its share of the data");
    }
    text = (served & (PLAN_LEADERS | PLAN_TOPICS)) ? uneven_count(s, before, PLAN_LEADERS) : NULL;
    return text != NULL ? text : json_string("");
}

/* Whichever node leads this partition is beyond the margin. */
static json_t *too_hot(const struct plan *plan, const Cairn__Native__SurveyPartition *p, int64_t load)
{
    double ratio = (double)load / (double)plan_mean_load(plan);
    double share = p->top_key_share;
    bool one_key = (double)load * share > (double)plan_load_limit(plan, 3);
    json_t *text;

    if (one_key) {
        text = json_sprintf("One key of %s/%u is too hot for any plan: it alone causes %.2f times a node's mean load, "
                            "and more partitions do not help. To see it: cairn topic describe %s",
                            p->topic, p->partition, ratio * share, p->topic);
    } else {
        text = json_sprintf("%s/%u is too hot for any plan: it alone causes %.2f times a node's mean load. Spread its "
                            "records over more partitions.",
                            p->topic, p->partition, ratio);
    }
    return json_pack("{s:s, s:I, s:I, s:f, s:b, s:o}", "topic", p->topic, "partition", (json_int_t)p->partition, "load",
                     (json_int_t)load, "top_key_share", share, "one_key", one_key, "text", text);
}

/* The planner must take a node without a rack for a rack of its own, although it may stand beside any other node. */
static json_t *rack_warnings(const Cairn__Native__SurveyResponse *s, const struct plan *plan)
{
    json_t *warnings = json_array();
    uint32_t first = 0;
    uint32_t without = 0;
    bool any_has_rack = false;
    char others[32] = "";

    for (uint32_t i = 0; i < plan->n_nodes; i++) {
        if (plan->nodes[i].leaving || plan->nodes[i].closed) {
            continue;
        }
        if (s->nodes[i]->rack[0] != '\0') {
            any_has_rack = true;
        } else {
            first = without == 0 ? s->nodes[i]->node : first;
            without++;
        }
    }
    if (without > 1) {
        (void)snprintf(others, sizeof others, " (and %u more)", without - 1);
    }
    if (any_has_rack && without > 0) {
        json_array_append_new(warnings,
                              json_sprintf("Node %u%s has no rack, so this plan may place a partition's majority in "
                                           "one zone. Set node.rack on every node first.",
                                           first, others));
    }
    return warnings;
}

void plan_explain(json_t *document, const Cairn__Native__SurveyResponse *s, const struct plan *before,
                  const struct plan *after)
{
    int64_t limit = plan_load_limit(after, 3);
    json_t *hot = json_array();
    json_int_t new_leaders = 0;
    bool copies = false;

    for (uint32_t i = 0; i < after->n_partitions; i++) {
        const Cairn__Native__SurveyPartition *p = s->partitions[i];
        int64_t load = after->partitions[i].load + after->partitions[i].leader_load;
        if (load > limit) {
            json_array_append_new(hot, too_hot(after, p, load));
        }
        copies |= after->partitions[i].nodes != after->partitions[i].had;
        new_leaders += load > 0 && p->leading_ms < NEW_LEADER_MS;
    }
    json_object_set_new(document, "reason", reason(s, before, after->served, copies));
    json_object_set_new(document, "too_hot", hot);
    json_object_set_new(document, "warnings", rack_warnings(s, after));
    json_object_set_new(document, "new_leaders", json_integer(new_leaders));
    if (limit != INT64_MAX) {
        json_object_set_new(document, "load",
                            json_pack("{s:I, s:f, s:f}", "mean", (json_int_t)plan_mean_load(after), "before",
                                      busiest_ratio(before), "after", busiest_ratio(after)));
    }
}
