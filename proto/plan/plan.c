#include "proto/plan/plan.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "proto/base/mutant.h"
#include "proto/base/stored_size.h"
#include "proto/base/uuid.h"
#include "proto/plan/placement.h"
#include "proto/plan/plan_explain.h"

#define MOVES_PER_S 8                    /* that a node finishes if there is nothing to copy */
#define LOG_MAX_BYTES (INT64_C(1) << 55) /* an unlimited log counts as this large, so that sums do not overflow */
#define PLACES_SLOTS 509 /* a prime, about four times PLAN_NODES_MAX */
#define SUBSTITUTE_FILL_PERCENT 95 /* up to which a substitute is filled even if the other nodes are emptier */
#define OLD_NODES_MARGIN_PERCENT 15 /* they do not know rebalance.margin.percent */

/* ---- from the survey to the planner ------------------------------------------------------------------------------ */

static bool is_full(const Cairn__Native__SurveyNode *n)
{
    return n->answered && n->log_bytes_max > 0 && n->log_bytes > n->log_bytes_max;
}

static void take_log(struct plan_node *n, const Cairn__Native__SurveyNode *from)
{
    n->log_bytes_max = from->log_bytes_max > 0 ? MIN(from->log_bytes_max, LOG_MAX_BYTES) : LOG_MAX_BYTES;
    n->log_bytes = from->log_bytes;
    n->kept_bytes = (uint64_t)from->log_kept_bytes;
    if (!is_full(from)) { /* a full log refuses records, however much of it could be freed */
        n->log_bytes -= from->log_dead_bytes + from->log_deleted_bytes;
        n->deleted_bytes = from->log_deleted_bytes;
    }
}

static void take_nodes(struct plan *plan, const Cairn__Native__SurveyResponse *s, const struct plan_params *request)
{
    plan->n_nodes = s->n_nodes < PLAN_NODES_MAX ? (uint32_t)s->n_nodes : PLAN_NODES_MAX;
    for (uint32_t i = 0; i < plan->n_nodes; i++) {
        const Cairn__Native__SurveyNode *n = s->nodes[i];
        bool removed = placement_has_node(request->removed, request->n_removed, n->node);
        plan->nodes[i] = (struct plan_node){.rack = set128_of(i),
                                            .usable = n->answered && !n->leaving && !removed,
                                            .down = !n->alive && !n->answered,
                                            .drained = n->drained,
                                            .closed = n->leaving,
                                            .leaving = removed || (n->leaving && request->n_removed > 0)};
        if (n->answered) {
            take_log(&plan->nodes[i], n);
        }
        for (uint32_t k = 0; k < plan->n_nodes && n->rack[0] != '\0'; k++) {
            plan->nodes[i].rack |= (set128)(strcmp(n->rack, s->nodes[k]->rack) == 0) << k;
        }
    }
}

/* Finds the places of nodes in the plan by their ids. It is a hash table with linear probing. */
struct places {
    uint32_t ids[PLACES_SLOTS];
    set128 nodes[PLACES_SLOTS]; /* the set of that one node; 0: the slot is free */
};

static uint32_t slot_of(const struct places *places, uint32_t id)
{
    uint32_t slot = id % PLACES_SLOTS;

    while (places->nodes[slot] != 0 && places->ids[slot] != id) {
        slot = (slot + 1) % PLACES_SLOTS;
    }
    return slot;
}

static void places_init(struct places *places, const struct plan *plan, const Cairn__Native__SurveyResponse *s)
{
    memset(places, 0, sizeof *places);
    for (uint32_t i = 0; i < plan->n_nodes; i++) {
        uint32_t slot = slot_of(places, s->nodes[i]->node);
        places->ids[slot] = s->nodes[i]->node;
        places->nodes[slot] = set128_of(i);
    }
}

/* The set of those @ids that the plan knows. */
static set128 nodes_of(const struct places *places, const uint32_t *ids, size_t n)
{
    set128 nodes = 0;

    for (size_t i = 0; i < n; i++) {
        nodes |= places->nodes[slot_of(places, ids[i])];
    }
    return nodes;
}

/* The place of the first of @ids. 0 if the plan does not know it. */
static uint32_t leader_of(const struct places *places, const uint32_t *ids, size_t n)
{
    set128 first = nodes_of(places, ids, MIN(n, 1));

    return first != 0 ? set128_first(first) : 0;
}

/* Such replicas never catch up by themselves, and only a move makes the partition healthy. */
static set128 stuck_replicas(const struct places *places, const Cairn__Native__SurveyResponse *s,
                             const Cairn__Native__SurveyPartition *from)
{
    set128 stuck = 0;

    if (!from->led || from->move[0] != '\0' || from->n_level <= from->n_replicas / 2 || from->n_level == from->n_replicas) {
        return 0;
    }
    set128_for_each (i, nodes_of(places, from->replicas, from->n_replicas) & ~nodes_of(places, from->level, from->n_level)) {
        stuck |= (set128)is_full(s->nodes[i]) << i;
    }
    return from->n_level + (size_t)set128_count(stuck) == from->n_replicas ? stuck : 0;
}

/* A full node must also have room for what its replicas lack. */
static void count_lacking_bytes(struct plan *plan, const Cairn__Native__SurveyResponse *s)
{
    for (uint32_t i = 0; i < plan->n_nodes; i++) {
        if (is_full(s->nodes[i])) {
            plan->nodes[i].log_bytes = MAX(plan->nodes[i].log_bytes, plan->nodes[i].bytes);
        }
    }
}

static int64_t leader_load(size_t replicas, uint64_t bytes_in_per_s, uint64_t bytes_out_per_s, float requests_per_s)
{
    return (int64_t)(bytes_in_per_s * (replicas - 1) + bytes_out_per_s) +
           (int64_t)(requests_per_s * PLAN_REQUEST_BYTES);
}

static void take_load(struct plan_partition *p, const Cairn__Native__SurveyPartition *from)
{
    p->load = (int64_t)from->bytes_in_per_s;
    p->leader_load = leader_load(from->n_replicas, from->bytes_in_per_s, from->bytes_out_per_s, from->requests_per_s);
    if (from->has_sustained) {
        p->burst_load = p->load - (int64_t)from->sustained_bytes_in_per_s;
        p->burst_leader_load =
            p->leader_load - leader_load(from->n_replicas, from->sustained_bytes_in_per_s,
                                         from->sustained_bytes_out_per_s, from->sustained_requests_per_s);
    }
}

/* A move whose target has no room gets another one if the cluster has chosen it, or if the move holds up a repair. */
static bool needs_other_target(const struct plan *plan, const struct places *places,
                               const Cairn__Native__SurveyPartition *from)
{
    if (strcmp(from->move, "no_room") != 0) {
        return false;
    }
    set128_for_each (i, nodes_of(places, from->origin, from->n_origin)) {
        if (plan->nodes[i].leaving && plan->nodes[i].down) {
            return true;
        }
    }
    return from->automatic;
}

/* What @bytes of the partition's records take on a disk. */
static int64_t stored_bytes(const Cairn__Native__SurveyPartition *from, uint64_t bytes)
{
    uint64_t plain_bytes = MAX(from->disk_bytes + from->saved_bytes, from->bytes);

    return stored_part((int64_t)bytes, (int64_t)(plain_bytes - from->saved_bytes), (int64_t)plain_bytes);
}

/* Any node may get the replica, so it counts with its plain size unless all of them compress. */
static void take_sizes(struct plan_partition *p, const Cairn__Native__SurveyPartition *from, bool compresses)
{
    uint64_t log_bytes = MAX(from->disk_bytes + from->saved_bytes, from->bytes) - from->uploaded_bytes;

    p->bytes = (int64_t)from->bytes;
    p->extra_log_bytes = (int64_t)log_bytes - p->bytes;
    if (compresses && from->saved_bytes > 0 && !MUTANT(PLAN_USES_PLAIN_SIZES)) {
        p->bytes = stored_bytes(from, from->bytes);
        p->extra_log_bytes = stored_bytes(from, log_bytes) - p->bytes;
    }
    p->saved_bytes = (int64_t)from->bytes - p->bytes;
    p->spare_bytes = from->spare_bytes;
}

static void take_partition(struct plan *plan, const struct places *places, const Cairn__Native__SurveyResponse *s, const struct plan_params *request)
{
    const Cairn__Native__SurveyPartition *from = s->partitions[plan->n_partitions];
    struct plan_partition *p = &plan->partitions[plan->n_partitions];
    bool starts_over = request->n_removed > 0 && needs_other_target(plan, places, from);
    const uint32_t *replicas = starts_over ? from->origin : from->replicas;
    size_t n_replicas = starts_over ? from->n_origin : from->n_replicas;

    if (request->options != NULL) {
        p->excluded = request->options[plan->n_partitions].excluded;
        p->replication = request->options[plan->n_partitions].replication;
    }
    plan->n_partitions++;
    plan->n_topics += from->partition == 0 || plan->n_topics == 0;
    p->topic = plan->n_topics - 1;
    p->coordinator = strcmp(from->topic, "__consumer_offsets") == 0;
    take_sizes(p, from, s->log_compresses);
    take_load(p, from);
    p->nodes = p->had = nodes_of(places, replicas, n_replicas);
    p->leader = p->had_leader = leader_of(places, replicas, n_replicas);
    p->excluded |= (size_t)set128_count(p->had) != n_replicas; /* a node has joined during the survey */
    p->stuck = p->excluded ? 0 : stuck_replicas(places, s, from);
    p->fixed = p->excluded || !from->led || from->under_replicated || from->move[0] != '\0';
    set128_for_each (i, p->had) {
        struct plan_node *n = &plan->nodes[i];
        p->fixed |= !n->usable && !n->leaving;
        if (!placement_has_node(from->origin, from->n_origin, s->nodes[i]->node)) {
            int64_t left_bytes = stored_part((int64_t)from->left_bytes, p->bytes, plan_copy_bytes(p));
            n->log_bytes += MIN(left_bytes, plan_log_bytes(p)); /* on its way */
        } else if (!is_full(s->nodes[i])) {
            n->log_bytes = MAX(n->log_bytes - stored_bytes(from, from->uploaded_bytes), 0);
        }
    }
}

/* The caller frees plan.partitions. False: out of memory. */
static bool take_survey(struct plan *plan, const Cairn__Native__SurveyResponse *s, const struct plan_params *request)
{
    *plan = (struct plan){.partitions = calloc(s->n_partitions + 1, sizeof *plan->partitions),
                          .margin_percent = s->margin_percent != 0 ? s->margin_percent : OLD_NODES_MARGIN_PERCENT,
                          .max_fill_percent = s->max_fill_percent != 0 ? (int)s->max_fill_percent : ROOM_FIT_PERCENT,
                          .limits_copies = request->limits_copies,
                          .copy_bytes_max = request->copy_bytes_max};
    if (plan->partitions == NULL) {
        return false;
    }
    take_nodes(plan, s, request);
    struct places places;
    places_init(&places, plan, s);
    while (plan->n_partitions < s->n_partitions) {
        take_partition(plan, &places, s, request);
    }
    plan_count(plan);
    count_lacking_bytes(plan, s);
    for (uint32_t i = 0; i < plan->n_nodes; i++) { /* the metadata marks an empty node only once another is missing */
        struct plan_node *n = &plan->nodes[i];
        n->substitute = s->nodes[i]->substitute || n->replicas[0] + n->replicas[1] == 0;
    }
    return true;
}

bool plan_unchanged(struct plan *plan, const Cairn__Native__SurveyResponse *s)
{
    return take_survey(plan, s, &(struct plan_params){0});
}

/* The size of a dead node's log is not known. Its substitute is taken to be smaller if it would be filled beyond the
 * limit and still leave replicas without a place, or if it would be almost full although no other node is. */
static bool has_too_small_substitute(const struct plan *plan)
{
    int others_percent = SUBSTITUTE_FILL_PERCENT - PLAN_NOISE_PERCENT;
    int substitute_percent = 0;
    bool lacks_room = false;

    for (const struct plan_node *n = plan->nodes; n < plan->nodes + plan->n_nodes; n++) {
        if (n->usable && n->substitute) {
            substitute_percent = MAX(substitute_percent, plan_fill_percent(n, 0));
        } else if (n->usable) {
            others_percent = MAX(others_percent, plan_fill_percent(n, 0));
        }
    }
    for_each_partition (p, plan) {
        lacks_room |= p->lacks_room;
    }
    return substitute_percent > plan->max_fill_percent &&
           (lacks_room || substitute_percent - PLAN_NOISE_PERCENT > others_percent) &&
           !MUTANT(HEAL_FILLS_SMALL_SUBSTITUTE);
}

bool plan_evacuation(struct plan *plan, const Cairn__Native__SurveyResponse *s, const uint32_t *nodes, size_t n_nodes)
{
    const struct plan_params request = {.removed = nodes, .n_removed = n_nodes};

    if (!take_survey(plan, s, &request)) {
        return false;
    }
    plan->only_fitting = true;
    if (!plan_make(plan, 0)) {
        return false;
    }
    if (!has_too_small_substitute(plan)) {
        return true;
    }
    free(plan->partitions);
    if (!take_survey(plan, s, &request)) {
        return false;
    }
    for (uint32_t i = 0; i < plan->n_nodes; i++) {
        plan->nodes[i].substitute = false;
    }
    plan->only_fitting = true;
    return plan_make(plan, 0);
}

/* The cluster refuses a move that names a node twice, or an unknown one. */
static void take_moves(struct plan *plan, const Cairn__Native__SurveyResponse *s, const struct plan_option *options)
{
    struct places places;

    places_init(&places, plan, s);
    for (uint32_t i = 0; i < plan->n_partitions; i++) {
        set128 nodes = nodes_of(&places, options[i].nodes, options[i].n_nodes);
        if (nodes != 0 && (size_t)set128_count(nodes) == options[i].n_nodes) {
            plan_assign(plan, &plan->partitions[i], nodes, leader_of(&places, options[i].nodes, options[i].n_nodes));
        }
    }
}

/* ---- from the planner to the document ---------------------------------------------------------------------------- */

static json_t *load_json(const struct plan *plan, set128 set)
{
    json_int_t replicas = 0, leaders = 0, coordinators = 0, bytes = 0, load = 0;
    json_int_t coordinator_leaders = 0;

    for (; set != 0; set &= set - 1) {
        const struct plan_node *n = &plan->nodes[set128_first(set)];
        replicas += n->replicas[0];
        leaders += n->leaders[0];
        coordinators += n->replicas[1];
        coordinator_leaders += n->leaders[1];
        bytes += n->bytes;
        load += n->load;
    }
    return json_pack("{s:I, s:I, s:I, s:I, s:I, s:I}", "replicas", replicas, "leaders", leaders, "coordinators",
                     coordinators, "coordinator_leaders", coordinator_leaders, "bytes", bytes, "load", load);
}

void plan_add_nodes(json_t *document, const Cairn__Native__SurveyResponse *s, const struct plan *before,
                    const struct plan *after)
{
    for (uint32_t i = 0; i < after->n_nodes; i++) {
        const Cairn__Native__SurveyNode *n = s->nodes[i];
        set128 rack = after->nodes[i].rack;
        json_t *item = json_pack("{s:I, s:b, s:o, s:o}", "node", (json_int_t)n->node, "usable", after->nodes[i].usable,
                                 "before", load_json(before, set128_of(i)), "after", load_json(after, set128_of(i)));

        json_text_set(item, "rack", n->rack);
        json_object_set_new(item, "drained", json_boolean(n->drained));
        if (n->answered) {
            const struct plan_node *log = &after->nodes[i];
            json_object_set_new(item, "fill_percent",
                                json_pack("{s:i, s:i, s:i}", "before", plan_fill_percent(&before->nodes[i], 0), "peak",
                                          plan_fill_percent(log, log->outgoing_bytes), "after",
                                          plan_fill_percent(log, 0)));
        }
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
    return json_pack("{s:s, s:I, s:o, s:o, s:i, s:I, s:I, s:I, s:s}", "topic", from->topic, "partition",
                     (json_int_t)from->partition, "from", had, "to", to, "copies", set128_count(p->nodes & ~p->had),
                     "bytes", bytes, "id", (json_int_t)from->group, "revision", (json_int_t)from->revision, "reason",
                     plan_goal_name(p->reason));
}

/* The copies that one leader sends. */
struct sender {
    uint32_t copies;
    double counted_bytes;      /* against the throttle */
    double shortest_end_bytes; /* of the unthrottled ends that count; 0: there is none */
    double longest_end_bytes;
};

static void add_copies(struct sender *sender, const Cairn__Native__SurveyResponse *s, uint32_t n, double bytes)
{
    double end_bytes = MIN(bytes, (double)s->copy_unthrottled_bytes) - (double)s->copy_uncounted_bytes;

    sender->copies += n;
    sender->counted_bytes += n * MAX(bytes - (double)s->copy_uncounted_bytes, 0);
    if (n == 0 || end_bytes <= 0) {
        return;
    }
    sender->longest_end_bytes = MAX(sender->longest_end_bytes, end_bytes);
    if (sender->shortest_end_bytes == 0 || end_bytes < sender->shortest_end_bytes) {
        sender->shortest_end_bytes = end_bytes;
    }
}

static double seconds_for(double bytes, uint64_t rate)
{
    return rate != 0 ? bytes / (double)rate : 0;
}

struct time_range {
    double min_seconds;
    double max_seconds;
};

/* Leaders send the copies, so the busiest one decides how long it takes. The unthrottled end of a copy delays only
 * later copies. So the ends of the last ones take no time, but it is not known which and how many these will be. */
static struct time_range time_of(const Cairn__Native__SurveyResponse *s, const struct plan *plan, uint64_t throttle)
{
    struct sender senders[PLAN_NODES_MAX] = {0};
    struct time_range time = {0};
    struct places places;

    places_init(&places, plan, s);
    for (uint32_t i = 0; i < plan->n_partitions; i++) {
        const struct plan_partition *p = &plan->partitions[i];
        set128 leader = nodes_of(&places, &s->partitions[i]->leader_node, 1);
        if (leader != 0) {
            add_copies(&senders[set128_first(leader)], s, (uint32_t)set128_count(p->nodes & ~p->had),
                       (double)plan_copy_bytes(p));
        }
    }
    for (uint32_t i = 0; i < plan->n_nodes; i++) {
        const struct sender *sender = &senders[i];
        uint64_t rate = throttle != 0 ? throttle : s->nodes[i]->throttle_bytes_per_s;
        double fixed_seconds = (double)sender->copies / MOVES_PER_S;
        double last_copies = MIN(sender->copies, MAX(s->copies_at_once, 1));
        double min_bytes = MAX(sender->counted_bytes - last_copies * sender->longest_end_bytes, 0);
        double max_bytes = MAX(sender->counted_bytes - sender->shortest_end_bytes, 0);

        time.min_seconds = MAX(time.min_seconds, fixed_seconds + seconds_for(min_bytes, rate));
        time.max_seconds = MAX(time.max_seconds, fixed_seconds + seconds_for(max_bytes, rate));
    }
    return time;
}

double plan_seconds(const Cairn__Native__SurveyResponse *s, const struct plan *plan, uint64_t throttle)
{
    return time_of(s, plan, throttle).max_seconds;
}

static json_t *describe(const Cairn__Native__SurveyResponse *s, const struct plan *plan, uint64_t throttle)
{
    json_int_t copies = 0, bytes = 0, left_out = 0;
    struct time_range time = time_of(s, plan, throttle);
    json_t *moves = json_array();
    char id[UUID_TEXT_SIZE] = "";

    for (uint32_t i = 0; i < plan->n_partitions; i++) {
        const struct plan_partition *p = &plan->partitions[i];
        int n = set128_count(p->nodes & ~p->had);
        bool changes = p->nodes != p->had || p->leader != p->had_leader;
        if (changes) {
            json_array_append_new(moves, move_json(s, s->partitions[i], p, n * plan_copy_bytes(p)));
        }
        copies += n;
        bytes += n * plan_copy_bytes(p);
        left_out += p->fixed && !p->excluded && !changes;
    }
    if (s->cluster_id.len == sizeof(struct uuid)) {
        uuid_format((const void *)s->cluster_id.data, id);
    }
    return json_pack("{s:s, s:I, s:I, s:I, s:I, s:I, s:[], s:[], s:o}", "cluster_id", id, "copies", copies, "bytes", bytes,
                     "seconds", (json_int_t)time.max_seconds + (copies > 0), "seconds_min", (json_int_t)time.min_seconds + (copies > 0), "left_out", left_out,
                     "nodes", "racks", "moves", moves);
}

/* Automatic rebalancing copies nothing for the spread of topics alone: nobody may have asked for that goal. It serves
 * it only if it has to even out the numbers of replicas anyway, as after a node has joined. */
static bool choose_moves(struct plan *plan, const Cairn__Native__SurveyResponse *s, const struct plan_params *request)
{
    bool was_uneven = plan_has_uneven_replicas(s, plan);

    if (request->only_reviews) {
        take_moves(plan, s, request->options);
        return true;
    }
    plan->only_keeps_topics = request->automatic;
    if (!plan_make(plan, request->goals)) {
        return false;
    }
    if (request->automatic && was_uneven && (plan->served & (PLAN_REPLICAS | PLAN_ROOM))) {
        free(plan->partitions);
        return take_survey(plan, s, request) && plan_make(plan, request->goals);
    }
    return true;
}

/* So that "rebalance apply" judges the moves of a saved plan as "rebalance plan" did. */
static void add_request(json_t *document, const struct plan_params *request)
{
    json_t *goals = json_array();
    json_t *removed = json_array();

    for (unsigned goal = 1; goal < PLAN_ALL; goal *= 2) {
        if (request->goals & goal) {
            json_array_append_new(goals, json_string(plan_goal_name(goal)));
        }
    }
    for (size_t i = 0; i < request->n_removed; i++) {
        if (request->removed[i] != 0) {
            json_array_append_new(removed, json_integer(request->removed[i]));
        }
    }
    json_object_set_new(document, "goals", goals);
    json_object_set_new(document, "removed_nodes", removed);
}

json_t *document_plan_of(struct plan *plan, const Cairn__Native__SurveyResponse *s, const struct plan_params *request)
{
    if (!take_survey(plan, s, request)) {
        return NULL;
    }
    const struct plan before = *plan;
    if (!choose_moves(plan, s, request)) {
        return NULL;
    }
    json_t *document = describe(s, plan, request->throttle);
    add_request(document, request);
    plan_add_nodes(document, s, &before, plan);
    plan_explain(document, s, &before, plan);
    plan_review(document, s, plan, request);
    return document;
}

json_t *document_plan(const Cairn__Native__SurveyResponse *s, const struct plan_params *request)
{
    struct plan plan;
    json_t *document = document_plan_of(&plan, s, request);

    free(plan.partitions);
    return document;
}

uint32_t plan_node_ids(const Cairn__Native__SurveyResponse *s, const struct plan_partition *p, uint32_t *ids,
                       uint32_t n_max)
{
    uint32_t n = 1;

    assert((uint32_t)set128_count(p->nodes) <= n_max);
    ids[0] = s->nodes[p->leader]->node;
    set128_for_each (i, p->nodes & ~set128_of(p->leader)) {
        ids[n++] = s->nodes[i]->node;
    }
    return n;
}
