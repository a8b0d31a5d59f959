/* Checks the result of a plan, whoever chose its moves: whether it fits, and which goals it does not meet. */
#include <inttypes.h>
#include <sys/param.h>

#include "proto/plan/plan_explain.h"

#define MB 1000000

struct review {
    const Cairn__Native__SurveyResponse *s;
    const struct plan *plan;
    json_t *obstacles;
    json_t *unmet;
    set128 takers;
    int rack_sizes[PLAN_NODES_MAX]; /* in takers */
};

/* How many partitions or topics something concerns. */
struct tally {
    uint32_t n;
    const Cairn__Native__SurveyPartition *first;
};

static void tally_add(const struct review *r, struct tally *t, const struct plan_partition *p)
{
    if (t->n == 0) {
        t->first = r->s->partitions[p - r->plan->partitions];
    }
    t->n++;
}

static void add_unmet(const struct review *r, enum plan_goal goal, json_t *text)
{
    json_array_append_new(r->unmet, json_pack("{s:s, s:o}", "goal", plan_goal_name(goal), "text", text));
}

static void add_tally(const struct review *r, enum plan_goal goal, const struct tally *t, const char *what)
{
    if (t->n > 0) {
        add_unmet(r, goal, json_sprintf("%s: %u, such as %s/%u.", what, t->n, t->first->topic, t->first->partition));
    }
}

int plan_fill_percent(const struct plan_node *n, int64_t more_bytes)
{
    double percent = 100 * (double)MAX(n->log_bytes + more_bytes, 0) / (double)MAX(n->log_bytes_max, 1);

    return (int)MIN(percent + 0.5, INT32_MAX);
}

/* ---- room and racks ---------------------------------------------------------------------------------------------- */

static int count_racks(const struct plan *plan, set128 nodes)
{
    int racks = 0;

    for (; nodes != 0; racks++) {
        nodes &= ~plan->nodes[set128_first(nodes)].rack;
    }
    return racks;
}

/* If a new replica of @p shares a rack only because the nodes of a better one have no room: the roomiest of those.
 * Otherwise PLAN_NODES_MAX. */
static uint32_t bypassed_node(const struct plan *plan, const struct plan_partition *p, uint32_t added)
{
    uint32_t roomiest = PLAN_NODES_MAX;
    int64_t most = INT64_MIN;

    if (set128_count(p->nodes) <= set128_count(p->had) && count_racks(plan, p->nodes) >= count_racks(plan, p->had)) {
        return PLAN_NODES_MAX;
    }
    set128_for_each (i, plan_better_racks(plan, p, added) & ~p->had) {
        int64_t room = plan_room_for(&plan->nodes[i], plan->max_fill_percent, p);
        if (room > most) {
            most = room;
            roomiest = i;
        }
    }
    return most < plan_log_bytes(p) ? roomiest : PLAN_NODES_MAX;
}

static void add_lack_of_room(const struct review *r, uint32_t node, int64_t bypassed_bytes, int max_percent)
{
    const Cairn__Native__SurveyNode *named = r->s->nodes[node];
    const struct plan_node *n = &r->plan->nodes[node];
    int64_t lack_mb = (bypassed_bytes - plan_room(n, max_percent)) / MB + 1;
    int64_t compaction_bytes = n->log_bytes_max / 100 * max_percent - n->log_bytes - plan_room(n, max_percent);

    json_array_append_new(r->obstacles,
                          json_sprintf("Node %u would be %d %% full%s, and takes copies only up to %d %%. Free %" PRId64
                                       " MB on it, enlarge its log by %" PRId64 " MB, or add a node%s.",
                                       named->node, plan_fill_percent(n, bypassed_bytes + compaction_bytes),
                                       bypassed_bytes > 0 ? " unless replicas share a rack" : "", max_percent, lack_mb,
                                       lack_mb * 100 / max_percent + 1, named->rack[0] != '\0' ? " in its rack" : ""));
}

static void review_node(const struct review *r, uint32_t node, bool receives, int64_t bypassed_bytes, int max_percent)
{
    const struct plan_node *n = &r->plan->nodes[node];
    uint32_t id = r->s->nodes[node]->node;

    if (!n->usable) {
        add_unmet(r, PLAN_ROOM, json_sprintf("Node %u gets replicas, but its free space is not known.", id));
    } else if (bypassed_bytes > 0 || (receives && plan_room(n, max_percent) < 0)) {
        add_lack_of_room(r, node, bypassed_bytes, max_percent);
    } else if (plan_room(n, ROOM_TIGHT_PERCENT) < 0) {
        add_unmet(r, PLAN_ROOM, json_sprintf("Node %u will be %d %% full.", id, plan_fill_percent(n, 0)));
    } else if (receives && plan_room(n, max_percent) < n->outgoing_bytes) {
        add_unmet(r, PLAN_ROOM, json_sprintf("Copies to node %u may wait until other replicas have left it.", id));
    } else if (receives && plan_room(n, ROOM_TIGHT_PERCENT) < n->deleted_bytes) {
        add_unmet(r, PLAN_ROOM, json_sprintf("Deleted topics will be purged early, to make room on node %u.", id));
    }
}

static void review_room(const struct review *r, unsigned goals)
{
    int64_t bypassed_bytes[PLAN_NODES_MAX] = {0};
    int64_t compaction_bytes[PLAN_NODES_MAX] = {0}; /* the most that one of these replicas would need */
    struct tally unmeasured = {0};
    set128 receivers = 0;
    int max_percent[PLAN_NODES_MAX]; /* the lowest limit of a receiver's copies */

    for (uint32_t i = 0; i < r->plan->n_nodes; i++) {
        max_percent[i] = 100;
    }
    for_each_partition (p, r->plan) {
        set128 added = p->nodes & ~p->had;
        set128 bypassed = 0;
        set128_for_each (i, added) {
            uint32_t node = bypassed_node(r->plan, p, i);
            max_percent[i] = MIN(max_percent[i], plan_max_percent(r->plan, i, p->had & ~p->nodes));
            if (node != PLAN_NODES_MAX && !set128_has(bypassed, node)) {
                const struct plan_node *n = &r->plan->nodes[node];
                int percent = r->plan->max_fill_percent;
                compaction_bytes[node] =
                    MAX(compaction_bytes[node], plan_room(n, percent) - plan_room_for(n, percent, p));
                bypassed |= set128_of(node);
                bypassed_bytes[node] += plan_log_bytes(p);
            }
        }
        if (added != 0 && !r->s->partitions[p - r->plan->partitions]->led) {
            tally_add(r, &unmeasured, p);
        }
        receivers |= added;
    }
    for (uint32_t i = 0; i < r->plan->n_nodes; i++) {
        if (set128_has(receivers, i) || bypassed_bytes[i] > 0 || ((goals & PLAN_BYTES) && r->plan->nodes[i].usable)) {
            review_node(r, i, set128_has(receivers, i), bypassed_bytes[i] + compaction_bytes[i],
                        bypassed_bytes[i] > 0 ? r->plan->max_fill_percent : max_percent[i]);
        }
    }
    add_tally(r, PLAN_ROOM, &unmeasured, "Partitions of unknown size, because no leader has answered");
}

static void review_partitions(const struct review *r, unsigned goals)
{
    struct tally sharing = {0};
    struct tally remaining = {0};
    struct tally miscounted = {0};

    for_each_partition (p, r->plan) {
        bool shares = false;
        bool remains = false;
        set128_for_each (i, p->nodes) {
            shares |= ((goals & PLAN_RACKS) || p->nodes != p->had) && plan_better_racks(r->plan, p, i) != 0;
            remains |= r->plan->nodes[i].leaving;
        }
        if (shares) {
            tally_add(r, &sharing, p);
        }
        if (remains) {
            tally_add(r, &remaining, p);
        }
        if (p->replication != 0 && (uint32_t)set128_count(p->nodes) != p->replication) {
            tally_add(r, &miscounted, p);
        }
    }
    add_tally(r, PLAN_RACKS, &sharing, "Partitions whose replicas will share a rack");
    add_tally(r, PLAN_REMOVAL, &remaining, "Partitions that keep a replica on a node that should be emptied");
    add_tally(r, PLAN_REPLICATION, &miscounted, "Partitions that do not get the requested number of replicas");
}

static void review_node_count(const struct review *r)
{
    uint32_t staying = 0;

    for (uint32_t i = 0; i < r->plan->n_nodes; i++) {
        staying += !r->plan->nodes[i].leaving && !r->plan->nodes[i].closed;
    }
    for_each_partition (p, r->plan) {
        uint32_t needed = p->replication;
        set128_for_each (i, p->nodes) {
            if (needed == 0 && r->plan->nodes[i].leaving) {
                needed = (uint32_t)set128_count(p->nodes);
            }
        }
        if (needed > staying && !p->excluded) {
            json_array_append_new(r->obstacles,
                                  json_sprintf("Topic \"%s\" needs %u nodes, but the cluster would have %u. Add %u.",
                                               r->s->partitions[p - r->plan->partitions]->topic, needed, staying,
                                               needed - staying));
            return;
        }
    }
}

/* ---- balance ----------------------------------------------------------------------------------------------------- */

/* Whether two nodes differ by more than @margin. Racks of different sizes cannot be even, and are not compared. */
static bool is_uneven(const struct review *r, const int64_t values[PLAN_NODES_MAX], int64_t margin)
{
    int64_t lowest[PLAN_NODES_MAX + 1];

    set128_for_each (i, r->takers) {
        lowest[r->rack_sizes[i]] = INT64_MAX;
    }
    set128_for_each (i, r->takers) {
        lowest[r->rack_sizes[i]] = MIN(lowest[r->rack_sizes[i]], values[i]);
    }
    set128_for_each (i, r->takers) {
        if (values[i] - lowest[r->rack_sizes[i]] > margin) {
            return true;
        }
    }
    return false;
}

static void review_topics(const struct review *r)
{
    const struct plan_partition *end = r->plan->partitions + r->plan->n_partitions;
    struct tally uneven = {0};

    for (const struct plan_partition *p = r->plan->partitions; p < end;) {
        const struct plan_partition *first = p;
        int64_t replicas[PLAN_NODES_MAX] = {0};
        int64_t leaders[PLAN_NODES_MAX] = {0};
        for (; p < end && p->topic == first->topic; p++) {
            set128_for_each (i, p->nodes) {
                replicas[i]++;
            }
            leaders[p->leader]++;
        }
        if (p - first > 1 && !first->excluded && (is_uneven(r, replicas, 1) || is_uneven(r, leaders, 1))) {
            tally_add(r, &uneven, first);
        }
    }
    if (uneven.n > 0) {
        add_unmet(r, PLAN_TOPICS,
                  json_sprintf("Topics whose replicas or leaders will be uneven: %u, such as \"%s\".", uneven.n,
                               uneven.first->topic));
    }
}

static void review_totals(const struct review *r, unsigned goals)
{
    int64_t replicas[PLAN_NODES_MAX];
    int64_t leaders[PLAN_NODES_MAX];
    int64_t surplus[PLAN_NODES_MAX];
    int64_t margin = plan_surpluses(r->plan, surplus);
    uint32_t busiest = plan_busiest(r->plan);

    set128_for_each (i, r->takers) {
        replicas[i] = r->plan->nodes[i].replicas[0];
        leaders[i] = r->plan->nodes[i].leaders[0];
    }
    if ((goals & PLAN_LOAD) && r->plan->nodes[busiest].load > plan_load_limit(r->plan, 3)) {
        add_unmet(r, PLAN_LOAD,
                  json_sprintf("Node %u will be more than %u %% above the mean load.", r->s->nodes[busiest]->node,
                               r->plan->margin_percent));
    }
    if ((goals & PLAN_REPLICAS) && is_uneven(r, replicas, 1)) {
        add_unmet(r, PLAN_REPLICAS, json_string("The nodes will have different numbers of replicas."));
    }
    if ((goals & PLAN_BYTES) && is_uneven(r, surplus, margin)) {
        add_unmet(r, PLAN_BYTES, json_string("The data will not be in proportion to the sizes of the logs."));
    }
    if ((goals & PLAN_LEADERS) && is_uneven(r, leaders, 1)) {
        add_unmet(r, PLAN_LEADERS, json_string("The nodes will lead different numbers of partitions."));
    }
}

void plan_review(json_t *document, const Cairn__Native__SurveyResponse *s, const struct plan *plan,
                 const struct plan_params *request)
{
    unsigned goals = request->goals;
    struct review r = {.s = s, .plan = plan, .obstacles = json_array(), .unmet = json_array()};

    for (uint32_t i = 0; i < plan->n_nodes; i++) {
        r.takers |= (set128)(plan->nodes[i].usable && !plan->nodes[i].drained) << i;
    }
    set128_for_each (i, r.takers) {
        r.rack_sizes[i] = set128_count(plan->nodes[i].rack & r.takers);
    }
    if (!request->only_reviews) {
        review_node_count(&r);
    }
    review_room(&r, goals);
    review_partitions(&r, goals);
    if (goals & PLAN_TOPICS) {
        review_topics(&r);
    }
    review_totals(&r, goals);
    json_object_set_new(document, "obstacles", r.obstacles);
    json_object_set_new(document, "unmet", r.unmet);
    json_object_set_new(document, "unfinished", json_boolean(plan->unfinished));
}
