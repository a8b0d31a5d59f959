/* Empties nodes that are being decommissioned or are dead. The leader of the metadata group gives their partitions new
 * goals, a few at a time, and they move like any others. It removes a decommissioned node when nothing is left there.
 * Each round looks at the metadata anew. It follows the targets of a plan that knows the sizes and the free space, and
 * where it has none, it ranks the nodes without these. A replica for which the plan has found no room stays. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "node/control/control_internal.h"
#include "raft/transport/quality.h"
#include "node/control/placement.h"
#include "node/control/recover.h"
#include "node/fsm/metadata/cluster_config.h"
#include "proto/base/heal_wait.h"

#define MB 1000000

/* The nodes as one round sees them. A node counts as alive only if it can take replicas. */
struct round {
    const struct control *control;
    struct placement_node nodes[METADATA_NODES_MAX];
    uint32_t n;
    const char *held; /* why dead nodes are not healed; NULL: they are */
};

static bool rack_is_missing(const struct round *r, uint32_t rack)
{
    uint32_t nodes = 0;
    for (uint32_t i = 0; i < r->n && rack != 0; i++) {
        if (r->nodes[i].rack == rack) {
            if (r->nodes[i].alive) {
                return false;
            }
            nodes += !r->nodes[i].leaving;
        }
    }
    return nodes > 1;
}

static const char *healing_held(const struct round *r)
{
    struct heal_facts facts = {.is_disabled =
                                   cluster_config_number(r->control->metadata, CLUSTER_CONFIG_HEAL_ENABLE) == 0};

    for (const struct placement_node *p = r->nodes; p < r->nodes + r->n; p++) {
        facts.holders += p->replicas > 0;
        if (p->replicas > 0 && !p->alive && !p->leaving) {
            facts.missing++;
            facts.rack_is_missing |= rack_is_missing(r, p->rack);
        }
    }
    return heal_wait_reason(facts);
}

static struct placement_node *find(struct round *r, uint32_t node)
{
    struct placement_node *p = r->nodes;
    while (p->node != node) { /* a node with replicas is never removed */
        p++;
    }
    return p;
}

static void round_begin(const struct control *c, struct round *r)
{
    r->control = c;
    r->n = placement_gather(c, r->nodes);
    for (const struct metadata_partition *p = metadata_fsm_stored_partition_after(c->metadata, NULL);
         p != NULL && p->topic->deleted_ms != 0; p = metadata_fsm_stored_partition_after(c->metadata, p)) {
        for (uint32_t i = 0; i < p->n_replicas; i++) {
            find(r, p->replicas[i].node)->replicas++; /* placement leaves out restorable topics */
        }
    }
    r->held = healing_held(r);
    for (struct placement_node *p = r->nodes; p < r->nodes + r->n; p++) {
        p->alive = p->alive && !p->leaving && !cluster_node_full(c->cluster, p->node);
    }
}

static bool must_go(const struct round *r, uint32_t node)
{
    const struct metadata_node *n = metadata_fsm_node(r->control->metadata, node);
    return n->leaving || (r->held == NULL && control_node_dead(r->control, n));
}

static bool is_led(const struct control *c, const struct metadata_partition *p)
{
    return cluster_node_alive(c->cluster, cluster_leader_of(c->cluster, p->group, NULL));
}

/* ---- the plan --------------------------------------------------------------------------------------------------- */

static bool has_work(const struct control *c)
{
    for (uint32_t i = 0; i < metadata_fsm_nodes(c->metadata); i++) {
        const struct metadata_node *n = metadata_fsm_node_at(c->metadata, i);
        if (n->leaving || control_node_dead(c, n)) {
            return true;
        }
    }
    return false;
}

bool control_plans_evacuations(const struct control *c)
{
    return c->evacuate.is_planned;
}

void control_evacuation(const struct control *c, struct control_evacuation *out)
{
    struct round r;
    bool has_replicas = false;

    out->id = 0;
    out->n_nodes = 0;
    if (!c->evacuate.is_planned || !cluster_leads_metadata(c->cluster) || !has_work(c)) {
        return;
    }
    round_begin(c, &r);
    for (const struct placement_node *p = r.nodes; p < r.nodes + r.n; p++) {
        if (must_go(&r, p->node)) {
            out->nodes[out->n_nodes++] = p->node;
            has_replicas |= p->replicas > 0;
        }
    }
    if (has_replicas) {
        out->id = XXH3_64bits(out->nodes, out->n_nodes * sizeof out->nodes[0]) | 1;
    }
}

static int by_group(const void *a, const void *b)
{
    const struct control_target *x = a;
    const struct control_target *y = b;

    return (x->group > y->group) - (x->group < y->group);
}

void control_set_targets(struct control *c, uint64_t evacuation_id, struct control_target *targets, size_t n)
{
    free(c->evacuate.targets);
    c->evacuate.id = evacuation_id;
    c->evacuate.targets = targets;
    c->evacuate.n_targets = n;
    if (n > 0) {
        qsort(targets, n, sizeof *targets, by_group);
    }
}

/* Drops a plan that was made for other nodes. A repair must not depend on a plan, so the wait for the next is limited. */
static bool awaits_plan(struct control *c, uint64_t now_ms)
{
    struct control_evacuation evacuation;

    control_evacuation(c, &evacuation);
    if (evacuation.id != c->evacuate.id) {
        control_set_targets(c, evacuation.id, NULL, 0);
        c->evacuate.wait_until_ms = now_ms + CONTROL_EVACUATE_PLAN_MS;
    }
    return evacuation.id != 0 && c->evacuate.targets == NULL && now_ms < c->evacuate.wait_until_ms;
}

/* Returns @n if it is not there. */
static uint32_t place_of(const uint32_t *nodes, uint32_t n, uint32_t node)
{
    uint32_t i = 0;

    while (i < n && nodes[i] != node) {
        i++;
    }
    return i;
}

static bool target_has(const struct control_target *target, uint32_t node)
{
    return place_of(target->nodes, target->n_nodes, node) < target->n_nodes;
}

/* NULL: the plan has nothing for @p, or somebody has given it other nodes since. */
static const struct control_target *target_of(const struct round *r, const struct metadata_partition *p)
{
    const struct evacuate *e = &r->control->evacuate;
    const struct control_target key = {.group = p->group};
    const struct control_target *target = NULL;

    if (e->n_targets > 0) {
        target = bsearch(&key, e->targets, e->n_targets, sizeof key, by_group);
    }
    for (uint32_t i = 0; target != NULL && target->revision != p->revision && i < metadata_partition_wanted(p); i++) {
        if (!must_go(r, p->replicas[i].node) && !target_has(target, p->replicas[i].node)) {
            return NULL;
        }
    }
    return target;
}

/* A node of the plan that can still join the goal. 0: none. */
static uint32_t planned_node(const struct round *r, const struct metadata_partition *p, const struct control_move *m)
{
    const struct control_target *target = target_of(r, p);

    for (const struct placement_node *n = r->nodes; target != NULL && n < r->nodes + r->n; n++) {
        if (n->alive && target_has(target, n->node) && place_of(m->nodes, m->n_nodes, n->node) == m->n_nodes) {
            return n->node;
        }
    }
    return 0;
}

/* ---- goals ------------------------------------------------------------------------------------------------------ */

/* A new replica of @p that cannot be copied now. NULL: there is none. */
static const struct metadata_replica *stuck_target(struct round *r, const struct metadata_partition *p)
{
    for (const struct metadata_replica *k = p->replicas; k < p->replicas + p->n_replicas; k++) {
        if (k->adding && !k->removing && !find(r, k->node)->alive) {
            return k;
        }
    }
    return NULL;
}

/* Add a node to the goal. One that still has the data is the best. False: no node can take a replica. */
static bool extend(struct round *r, const struct metadata_partition *p, struct control_move *m)
{
    for (const struct metadata_replica *k = p->replicas; k < p->replicas + p->n_replicas; k++) {
        if (k->removing && !k->adding && find(r, k->node)->alive) {
            m->nodes[m->n_nodes++] = k->node;
            return true;
        }
    }
    if (p->n_replicas == METADATA_LISTED_MAX) {
        return false;
    }
    uint32_t planned = planned_node(r, p, m);
    if (planned != 0) {
        m->nodes[m->n_nodes++] = planned;
        return true;
    }
    const struct control_target *target = target_of(r, p);
    if (target != NULL && target->missing_bytes > 0) {
        return false;
    }
    return placement_extend(r->nodes, r->n, m->n_nodes, m->n_nodes + 1, p->group, m->nodes) &&
           find(r, m->nodes[m->n_nodes++])->alive;
}

/* The goal of @p with another node in place of @node. False: there is none. */
static bool goal_without(struct round *r, const struct metadata_partition *p, uint32_t node, struct control_move *m)
{
    *m = (struct control_move){.group = p->group};
    for (uint32_t i = 0; i < metadata_partition_wanted(p); i++) {
        if (p->replicas[i].node != node) {
            m->nodes[m->n_nodes++] = p->replicas[i].node;
        }
    }
    if (!extend(r, p, m)) {
        return false;
    }
    const struct control_target *target = target_of(r, p);
    uint32_t leader = target != NULL ? place_of(m->nodes, m->n_nodes, target->nodes[0]) : m->n_nodes;
    if (target != NULL && leader < m->n_nodes) {
        m->nodes[leader] = m->nodes[0];
        m->nodes[0] = target->nodes[0];
    } else if (p->replicas[0].node == node) {
        placement_prefer(r->nodes, r->n, m->nodes, m->n_nodes);
    }
    return true;
}

/* A replica cannot leave before the move of its partition ends, and that needs all targets. Returns a target that is
 * down and so keeps a node from being emptied, or 0. A move that was made for that node waits out a restart. */
static uint32_t dead_target(struct round *r, const struct metadata_partition *p)
{
    const struct control *c = r->control;
    bool needs_new_goal = false;
    bool empties_node = false;

    for (const struct metadata_replica *k = p->replicas; p->moves && k < p->replicas + p->n_replicas; k++) {
        empties_node |= must_go(r, k->node);
        needs_new_goal |= must_go(r, k->node) && !k->removing;
    }
    for (const struct metadata_replica *k = p->replicas; empties_node && k < p->replicas + p->n_replicas; k++) {
        if (k->adding && !k->removing && !must_go(r, k->node) && !cluster_node_alive(c->cluster, k->node) &&
            (needs_new_goal || metadata_fsm_node(c->metadata, k->node)->missing_ms > 0)) {
            return k->node;
        }
    }
    return 0;
}

/* The node that should be the next to leave the goal of @p: dead ones before living ones. 0: none. */
static uint32_t next_to_go(struct round *r, const struct metadata_partition *p)
{
    const struct cluster *cluster = r->control->cluster;
    const struct control_target *target = target_of(r, p);
    uint32_t node = dead_target(r, p);

    if (node != 0) {
        return node;
    }
    for (const struct metadata_replica *k = p->replicas; k < p->replicas + metadata_partition_wanted(p); k++) {
        /* The plan changes the target of an operator's move only if that waits for room and so holds up a repair. */
        bool is_replanned = target != NULL && (p->automatic || target->is_stalled) && !target_has(target, k->node);
        bool no_room = k->adding && (is_replanned || (p->automatic && cluster_node_full(cluster, k->node)));
        if ((must_go(r, k->node) || no_room) && (node == 0 || !cluster_node_alive(cluster, k->node))) {
            node = k->node;
        }
    }
    return node;
}

/* ---- rounds ----------------------------------------------------------------------------------------------------- */

static void proposed(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    container_of(proposal, struct evacuate, proposal)->proposing =
        false; /* the next round sees what has become of it */
}

static struct cluster_proposal *proposal(struct control *c)
{
    c->evacuate.proposing = true;
    c->evacuate.proposal.done = proposed;
    c->evacuate.proposal.timeout_ms = CONTROL_PROPOSAL_TIMEOUT_MS;
    return &c->evacuate.proposal;
}

static void propose_moves(struct control *c, struct control_move *moves, uint32_t n)
{
    Cairn__Command__MetadataCommand *command;
    Cairn__Command__MovePartitions *body;

    if (control_move(c, moves, n, &command) != 0) {
        return;
    }
    body = command->move_partitions;
    for (size_t i = 0; i < body->n_moves; i++) {
        const struct metadata_partition *p = metadata_fsm_stored_partition(c->metadata, body->moves[i]->group);
        body->moves[i]->automatic = p->automatic || !p->moves; /* an operator's move is never cancelled */
    }
    if (body->n_moves > 0) {
        log_event(c->env->logger, LOG_INFO, "replicas_evacuated", "partitions=%zu", body->n_moves);
        cluster_propose(c->cluster, command, proposal(c));
    }
    cairn__command__metadata_command__free_unpacked(command, NULL);
}

/* A move that waits for a node or for room keeps no other partition waiting. */
static bool is_running(struct round *r, const struct metadata_partition *p)
{
    if (!p->automatic || !is_led(r->control, p) || stuck_target(r, p) != NULL) {
        return false;
    }
    const struct control_target *target = target_of(r, p);
    return target == NULL || !target->is_stalled || target->revision != p->revision;
}

/* Whether the next failure would take @p offline. */
static bool is_at_risk(const struct control *c, const struct metadata_partition *p)
{
    uint32_t nodes[METADATA_REPLICAS_MAX];
    uint32_t n = metadata_partition_origin(p, nodes);
    uint32_t alive = 0;

    for (uint32_t i = 0; i < n; i++) {
        alive += cluster_node_alive(c->cluster, nodes[i]);
    }
    return alive <= n / 2 + 1;
}

struct batch {
    struct control_move moves[CONTROL_EVACUATE_BATCH];
    uint32_t n;
    uint32_t running; /* moves that have begun earlier */
};

/* Adds the partitions that are @at_risk, or the others. */
static void fill_batch(struct round *r, struct batch *b, bool at_risk)
{
    const struct control *c = r->control;
    const struct metadata_topic *counted = NULL;

    metadata_for_each_stored_partition (p, c->metadata) {
        uint32_t node = b->n + (p->moves ? 0 : b->running) < CONTROL_EVACUATE_BATCH ? next_to_go(r, p) : 0;
        if (node == 0 || !is_led(c, p) || is_at_risk(c, p) != at_risk) {
            continue;
        }
        if (counted != p->topic) {
            counted = p->topic;
            placement_begin_topic(r->nodes, r->n, counted);
        }
        if (goal_without(r, p, node, &b->moves[b->n])) {
            b->n++;
        }
    }
}

static void move_some(struct control *c, struct round *r)
{
    struct batch b = {.n = 0};

    metadata_for_each_stored_partition (p, c->metadata) {
        b.running += is_running(r, p);
        if (p->replicas[0].node != p->preferred_node) {
            find(r, p->replicas[0].node)->leaders++; /* it will be preferred after the move */
        }
    }
    fill_batch(r, &b, true);
    fill_batch(r, &b, false);
    propose_moves(c, b.moves, b.n);
}

/* True: the removal of a node is proposed. */
static bool remove_empty(struct control *c, const struct round *r)
{
    struct group *g = cluster_metadata_group(c->cluster);

    for (uint32_t i = 0; i < r->n && core_config_committed(group_core(g)); i++) {
        const struct metadata_node *n = metadata_fsm_node_at(c->metadata, i);
        const struct core_member *member = core_config_find(group_config(g), n->metadata_replica);
        if (n->leaving && r->nodes[i].replicas == 0 && (member == NULL || member->role != CORE_VOTER)) {
            log_event(c->env->logger, LOG_INFO, "node_emptied", "node=%u", n->node);
            control_change_node(c, n->node, METADATA_NODE_REMOVE, 0, proposal(c));
            return true;
        }
    }
    return false;
}

void evacuate_tick(struct control *c, uint64_t now_ms)
{
    struct round r;

    if (now_ms < c->evacuate.next_ms || c->evacuate.proposing) {
        return;
    }
    if (!cluster_leads_metadata(c->cluster)) {
        control_set_targets(c, 0, NULL, 0);
        return;
    }
    c->evacuate.next_ms = now_ms + CONTROL_EVACUATE_MS;
    bool waits = awaits_plan(c, now_ms);
    if (has_work(c)) {
        round_begin(c, &r);
        if (!remove_empty(c, &r) && !waits) {
            move_some(c, &r);
        }
    }
}

/* ---- questions, on any node ------------------------------------------------------------------------------------- */

bool evacuate_needless(const struct control *c, const struct metadata_partition *p)
{
    bool needless = false;

    for (const struct metadata_replica *k = p->replicas; p->automatic && k < p->replicas + p->n_replicas; k++) {
        const struct metadata_node *n = metadata_fsm_node(c->metadata, k->node);
        if (k->removing && !k->adding) {
            if (n->leaving || n->missing_ms > 0) {
                return false;
            }
            needless = true;
        }
    }
    return needless;
}

#define RAISE_LIMIT "; or, at the risk of full logs: cairn config alter copy.max.fill.percent=PERCENT"
#define CHECK_MACHINE "check the machine and the network (firewall, MTU) of node %u"

/* A decommission is no remedy for a network fault. */
static bool may_be_cut_off(const struct control *c, uint32_t node)
{
    return !cluster_node_alive(c->cluster, node) &&
           !transport_peer_quality(cluster_transport(c->cluster), node).is_stopped;
}

static bool partition_waits(struct round *r, const struct metadata_partition *p, const struct metadata_replica *own,
                            char *why, char *help)
{
    const struct metadata_replica *target = stuck_target(r, p);
    const struct metadata_replica *goes = own->removing ? target : own; /* is still part of the goal */
    bool is_offline = !is_led(r->control, p) && !control_majority_runs(r->control, p);
    struct control_move move;

    if (!is_led(r->control, p)) {
        snprintf(why, ERRMSG_SIZE, "%.150s/%u has no leader: %s", p->topic->name, p->partition,
                 is_offline ? "bring back the nodes of its replicas, or see cairn partition recover"
                            : "wait for its election");
        snprintf(help, ERRMSG_SIZE, "cairn partition list --leaderless");
    } else if (goes != NULL && !goal_without(r, p, goes->node, &move)) {
        snprintf(why, ERRMSG_SIZE, "no live node with enough disk space is left for %.150s/%u: bring back or add a node",
                 p->topic->name, p->partition);
        snprintf(help, ERRMSG_SIZE, "bring back the missing nodes, or add a node: cairn node list");
    } else if (own->removing && target != NULL && !must_go(r, target->node) &&
               may_be_cut_off(r->control, target->node)) {
        snprintf(why, ERRMSG_SIZE, "%.100s/%u moves to node %u, which does not answer", p->topic->name, p->partition,
                 target->node);
        snprintf(help, ERRMSG_SIZE, CHECK_MACHINE, target->node);
    } else if (own->removing && target != NULL && !must_go(r, target->node)) {
        snprintf(why, ERRMSG_SIZE, "%.100s/%u moves to node %u, which is %s, or decommission it too", p->topic->name,
                 p->partition, target->node,
                 cluster_node_alive(r->control->cluster, target->node) ? "full: free its disk" : "down: start it");
        snprintf(help, ERRMSG_SIZE, "cairn node decommission %u", target->node);
    } else if (p->moves && !p->automatic && cluster_config_number(r->control->metadata, CLUSTER_CONFIG_MOVES_PAUSED)) {
        snprintf(why, ERRMSG_SIZE, "%.150s/%u is being moved, and moves are paused: run cairn rebalance resume",
                 p->topic->name, p->partition);
        snprintf(help, ERRMSG_SIZE, "cairn rebalance resume");
    } else {
        return false;
    }
    if (p->topic->deleted_ms != 0) {
        snprintf(why, ERRMSG_SIZE, "the deleted topic %.120s is still restorable, and cannot be moved%s", p->topic->name,
                 is_offline ? "; to keep it, undelete it and see cairn partition recover" : "");
        snprintf(help, ERRMSG_SIZE, "cairn topic purge %.200s", p->topic->name);
    }
    return true;
}

bool control_node_lacks_room(const struct control *c, const struct metadata_node *n, char *why, char *help)
{
    int64_t percent = cluster_config_number(c->metadata, CLUSTER_CONFIG_COPY_FILL);
    uint64_t bytes = 0;
    uint32_t replicas = 0;

    if (!n->leaving && !control_node_dead(c, n)) {
        return false;
    }
    for (size_t i = 0; i < c->evacuate.n_targets; i++) {
        const struct control_target *target = &c->evacuate.targets[i];
        if (target->missing_bytes > 0 && target_has(target, n->node)) {
            bytes += target->missing_bytes;
            replicas++;
        }
    }
    if (replicas == 0) {
        return false;
    }
    (void)snprintf(why, ERRMSG_SIZE,
                   "the other nodes lack %" PRIu64 " MB for %u of its replicas, because copies fill a log only up to "
                   "%" PRId64 " %%",
                   (bytes + MB - 1) / MB, replicas, percent);
    (void)snprintf(help, ERRMSG_SIZE, "%sadd a node; or: free space on the other nodes%s",
                   n->leaving ? "" : "bring back the missing nodes; or: ", percent < 100 ? RAISE_LIMIT : "");
    return true;
}

bool control_node_waits(const struct control *c, const struct metadata_node *n, char *why, char *help)
{
    struct round r;

    if (!n->leaving && !control_node_dead(c, n)) {
        return false;
    }
    round_begin(c, &r);
    if (!must_go(&r, n->node) && find(&r, n->node)->replicas > 0) {
        snprintf(why, ERRMSG_SIZE, "%s", r.held);
        snprintf(help, ERRMSG_SIZE, may_be_cut_off(c, n->node) ? CHECK_MACHINE : "cairn node decommission %u", n->node);
        return true;
    }
    if (control_node_lacks_room(c, n, why, help)) {
        return true;
    }
    metadata_for_each_stored_partition (p, c->metadata) {
        const struct metadata_replica *own = metadata_replica_on(p, n->node);
        if (own != NULL && partition_waits(&r, p, own, why, help)) {
            return true;
        }
    }
    return false;
}
