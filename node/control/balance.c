/* Moves leadership back to the preferred nodes, a few partitions at a time and only to nodes that have been up for a
 * while. Before this node stops, moves leadership away from it. */
#include <stdlib.h>
#include <sys/param.h>

#include "node/cluster/condition.h"
#include "node/control/control_internal.h"
#include "proto/base/mutant.h"
#include "raft/transport/quality.h"

struct balance_op {
    struct control *control;
    struct list link;
    struct replica_transfer transfer;
};

void balance_init(struct control *c)
{
    list_init(&c->balance.transfers);
}

static void transferred(struct shard_op *shard_op)
{
    struct balance_op *op = container_of(shard_op, struct balance_op, transfer.op);
    list_remove(&op->link);
    free(op);
}

static void transfer(struct control *c, const struct metadata_partition *p, uint32_t node, enum transfer_urgency urgency)
{
    const struct metadata_replica *heir = metadata_replica_on(p, node);
    struct balance_op *op = heir != NULL ? calloc(1, sizeof *op) : NULL;
    if (op == NULL) {
        return;
    }
    op->control = c;
    op->transfer.group = p->group;
    op->transfer.replica = heir->replica;
    op->transfer.node = node;
    op->transfer.urgency = urgency;
    op->transfer.op.run = replica_transfer_run;
    op->transfer.op.done = transferred;
    list_push_back(&c->balance.transfers, &op->link);
    shards_submit(c->shards, p->group, &op->transfer.op);
}

/* Only a node that is FIT for a group gets its leadership back. Others give it to nodes that are fitter. */
enum fitness {
    UNFIT,      /* the log with that group is full, it still refuses clients, it is degraded or drained, or it leaves */
    RECOVERING, /* it had a fault lately. It keeps what it leads */
    LINK_CUT,   /* the node at the other end cannot name it to clients as a leader */
    FIT
};

static enum fitness fitness(const struct control *c, uint32_t node, uint64_t group)
{
    const struct metadata_node *n = metadata_fsm_node(c->metadata, node);
    uint32_t condition = cluster_node_condition(c->cluster, node);

    if (cluster_log_full(c->cluster, node, group) || cluster_node_starting(c->cluster, node) ||
        (condition & (NODE_DEGRADED | NODE_FLAPPING | NODE_STOPPING)) != 0 ||
        (n != NULL && (n->drained || n->leaving))) {
        return UNFIT;
    }
    if ((condition & NODE_RECOVERING) != 0) {
        return RECOVERING;
    }
    return cluster_node_link_cut(c->cluster, node) ? LINK_CUT : FIT;
}

uint32_t balance_leader_rank(const struct control *c, uint32_t node, uint64_t group)
{
    bool was_silent = transport_peer_quality(cluster_transport(c->cluster), node).steady_ms < CONTROL_BALANCE_UP_MS;

    return 2 * fitness(c, node, group) + !was_silent;
}

static bool is_drained(const struct control *c)
{
    const struct metadata_node *n = metadata_fsm_node(c->metadata, c->node);

    return n != NULL && n->drained;
}

bool control_node_steady(const struct control *c, uint32_t node)
{
    const struct metadata_node *n = metadata_fsm_node(c->metadata, node);

    return n != NULL && !n->drained && !cluster_node_starting(c->cluster, node) &&
           (cluster_node_condition(c->cluster, node) & (NODE_DEGRADED | NODE_STOPPING | NODE_FLAPPING)) == 0;
}

bool control_node_dependable(const struct control *c, uint32_t node)
{
    bool has_bad_disk = (cluster_node_condition(c->cluster, node) & (NODE_DISK_HANGS | NODE_DISK_SLOW)) != 0;

    return control_node_steady(c, node) && (!has_bad_disk || MUTANT(RENEW_BESIDE_BAD_DISK));
}

static bool must_leave(const struct control *c, uint64_t group)
{
    return fitness(c, c->node, group) == UNFIT || cluster_node_link_cut(c->cluster, c->node);
}

static bool is_fitter(const struct control *c, uint32_t node, uint64_t group)
{
    /* A drained node that works is a better leader than one that some nodes cannot name to their clients. */
    if (is_drained(c) && cluster_node_link_cut(c->cluster, node) && !cluster_node_link_cut(c->cluster, c->node) &&
        (cluster_node_condition(c->cluster, c->node) & NODE_DEGRADED) == 0) {
        return false;
    }
    return must_leave(c, group) && cluster_node_alive(c->cluster, node) &&
           fitness(c, node, group) > fitness(c, c->node, group);
}

/* This also shows a stall that @node does not count as a fault of its own, or has not counted yet. */
static bool log_stood_still(const struct control *c, uint32_t node)
{
    const struct transport_report *report = transport_peer_report(cluster_transport(c->cluster), node);

    return report != NULL && report->flush_ms == UINT32_MAX && !MUTANT(STALLED_NODE_LEADS_AT_ONCE);
}

/* Each hand-over is an election, so an overloaded node begins only a few. True: there may be more. */
static bool give_back(struct control *c)
{
    const struct leader *at = NULL;
    uint64_t group;
    bool overloaded = c->balance.stalled_ms != 0 && c->balance.tick_ms - c->balance.stalled_ms < CONTROL_BALANCE_MS;
    uint32_t most = CONTROL_BALANCE_BATCH + (overloaded ? 0 : cluster_led(c->cluster) / CONTROL_BALANCE_SHARE);
    uint32_t n = 0;
    while (n < most && cluster_led_next(c->cluster, &at, &group)) {
        const struct metadata_partition *p =
            group == METADATA_GROUP ? NULL : metadata_fsm_stored_partition(c->metadata, group);
        if (p != NULL && p->preferred_node != c->node && !p->moves &&
            fitness(c, p->preferred_node, group) == FIT && !log_stood_still(c, p->preferred_node) &&
            cluster_node_up_for(c->cluster, p->preferred_node, CONTROL_BALANCE_UP_MS)) {
            transfer(c, p, p->preferred_node, TRANSFER_IF_CONVENIENT);
            n++;
        }
    }
    if (n > 0) {
        log_event(c->env->logger, LOG_INFO, "leaders_given_back", "node=%u groups=%u", c->node, n);
    }
    return n == most;
}

/* Whether @r would only hand the leadership back, to be renewed. It does so if it is the last one with a mark, and
 * this node is steady (move_plan.c). */
static bool is_renewed_next(const struct control *c, const struct metadata_partition *p, const struct metadata_replica *r)
{
    uint32_t marks = 0;

    for (uint32_t i = 0; i < p->n_replicas; i++) {
        marks += p->replicas[i].renew;
    }
    return r->renew && marks == 1 && control_node_dependable(c, c->node);
}

/* Among the nodes of the metadata. */
static uint32_t position_of(const struct control *c, uint32_t node)
{
    uint32_t i = 0;

    while (i + 1 < metadata_fsm_nodes(c->metadata) && metadata_fsm_node_at(c->metadata, i)->node != node) {
        i++;
    }
    return i;
}

/* Another node that can lead @p: the one that was @given the fewest leaderships in this round. 0: there is none. A new
 * replica that leads ends its move first: a replica that leaves would only hand the leadership back. */
static uint32_t successor(const struct control *c, const struct metadata_partition *p, const uint32_t *given)
{
    const struct metadata_replica *own = metadata_replica_on(p, c->node);
    bool ends_move = own != NULL && own->adding;
    uint32_t best = 0;

    for (uint32_t i = 0; i < p->n_replicas; i++) {
        const struct metadata_replica *r = &p->replicas[(i + p->partition) % p->n_replicas];
        if (!r->adding && !(r->removing && ends_move) && !is_renewed_next(c, p, r) && is_fitter(c, r->node, p->group) &&
            (best == 0 || given[position_of(c, r->node)] < given[position_of(c, best)])) {
            best = r->node;
        }
    }
    return best;
}

/* False: no node could be asked to take over. */
static bool leave_metadata(struct control *c, bool if_level)
{
    struct group *g = cluster_metadata_group(c->cluster);
    const struct core_config *config = group_config(g);
    for (uint32_t i = 0; i < config->n; i++) {
        uint32_t node = group_address_node(config->members[i].address);
        if (config->members[i].role == CORE_VOTER && is_fitter(c, node, METADATA_GROUP) &&
            members_is_listed(c, &config->members[i]) &&
            (!if_level || group_is_level(g, config->members[i].id)) && group_transfer(g, node) == 0) {
            return true;
        }
    }
    return false;
}

/* A hand-over needs a successor with the whole log, which a sick node may be unable to send. So a drained node whose
 * hand-overs get nowhere resigns, until it is undrained. */
static void resign_if_stalled(struct control *c, bool has_offered)
{
    uint32_t led = cluster_led(c->cluster);
    bool is_stalled = has_offered && led >= c->balance.led;

    c->balance.stalled_rounds = is_stalled ? c->balance.stalled_rounds + 1 : 0;
    c->balance.led = led;
    if (c->balance.stalled_rounds == CONTROL_RESIGN_AFTER_ROUNDS) {
        cluster_set_resigning(c->cluster, true);
    }
}

static const char *why_leaving(const struct control *c)
{
    if ((cluster_node_condition(c->cluster, c->node) & (NODE_DEGRADED | NODE_FLAPPING)) != 0) {
        return "degraded";
    }
    if (cluster_node_full(c->cluster, c->node)) {
        return "log_full_or_still";
    }
    return fitness(c, c->node, METADATA_GROUP) == UNFIT ? "drained" : "link_cut";
}

/* Others take over what this node should not lead, where they can. */
static void leave(struct control *c)
{
    bool is_cut = fitness(c, c->node, METADATA_GROUP) != UNFIT; /* then groups work, and need not wait */
    uint32_t given[METADATA_NODES_MAX] = {0};
    bool has_offered = false;
    const struct leader *at = NULL;
    uint64_t group;
    uint32_t n = 0;
    /* A full log alone is no reason to leave, because it still takes what the metadata group writes. */
    if (cluster_leads_metadata(c->cluster) &&
        (is_drained(c) || !cluster_log_full(c->cluster, c->node, METADATA_GROUP))) {
        has_offered = leave_metadata(c, is_cut);
    }
    while (n < CONTROL_LEAVE_BATCH && cluster_led_next(c->cluster, &at, &group)) {
        const struct metadata_partition *p =
            group == METADATA_GROUP ? NULL : metadata_fsm_stored_partition(c->metadata, group);
        uint32_t node = p == NULL ? 0 : successor(c, p, given);
        if (node != 0) {
            given[position_of(c, node)]++;
            transfer(c, p, node, fitness(c, c->node, group) == UNFIT ? TRANSFER_NOW : TRANSFER_IF_LEVEL);
            n++;
        }
    }
    if (n > 0) {
        log_event(c->env->logger, LOG_WARN, "leaders_left", "node=%u groups=%u why=%s", c->node, n, why_leaving(c));
    }
    resign_if_stalled(c, is_drained(c) && (has_offered || n > 0));
}

/* This node refuses clients, and its metadata may be empty. So it offers its groups to each node that serves clients,
 * and a group takes the first one where it has a voter. While all nodes start together, there is no such node. */
static void leave_starting(struct control *c)
{
    uint32_t nodes[METADATA_MEMBERS_MAX];
    uint32_t n = cluster_serving_peers(c->cluster, CONTROL_SERVING_MS, nodes);
    bool is_current_soon = cluster_leads_metadata(c->cluster) && !cluster_node_awaits_disk(c->cluster, c->node);
    uint64_t first;

    if (n == 0 || cluster_led(c->cluster) == 0 || is_current_soon) {
        return;
    }
    first = env_random(c->env) % n; /* a replica that cannot take over must not be chosen each time */
    for (uint32_t i = 0; i < n; i++) {
        shards_hand_over(c->shards, nodes[(first + i) % n]);
    }
    if (!c->balance.starting_told) {
        c->balance.starting_told = true;
        log_event(c->env->logger, LOG_WARN, "leaders_left", "node=%u groups=%u why=metadata_not_current", c->node,
                  cluster_led(c->cluster));
    }
}

static bool leads_metadata_with_others(const struct control *c)
{
    struct group *g = cluster_metadata_group(c->cluster);
    struct group_info info = {0};
    if (g != NULL) {
        group_info(g, &info);
    }
    return info.leading && core_config_voters(group_config(g)) > 1;
}

/* Whether this node leads a group that another node could lead. */
static bool leads_what_others_could(const struct control *c)
{
    const struct leader *at = NULL;
    uint64_t group;
    while (cluster_led_next(c->cluster, &at, &group)) {
        const struct metadata_partition *p;
        if (group == METADATA_GROUP) {
            if (leads_metadata_with_others(c)) {
                return true;
            }
            continue;
        }
        p = metadata_fsm_stored_partition(c->metadata, group);
        if (p != NULL && p->n_replicas > 1) {
            return true;
        }
    }
    return false;
}

void control_hand_over(struct control *c, uint32_t limit_ms, bool (*has_clients)(void *data), void (*done)(void *data),
                       void *data)
{
    uint64_t now_ms = env_now_ms(c->env);
    c->balance.handing_over = true;
    c->balance.hand_over_limit_ms = now_ms + limit_ms;
    c->balance.hand_over_again_ms = now_ms + CONTROL_HAND_OVER_AGAIN_MS;
    c->balance.handed_over = done;
    c->balance.handed_over_data = data;
    c->balance.has_clients = cluster_led(c->cluster) > 0 ? has_clients : NULL;
    cluster_set_stopping(c->cluster);
    log_event(c->env->logger, LOG_INFO, "hand_over", "node=%u groups=%u limit_ms=%u", c->node, cluster_led(c->cluster),
              limit_ms);
    shards_hand_over(c->shards, 0);
}

/* The other nodes that are alive, and that are @stopping or not. */
static uint32_t count_others(const struct control *c, bool stopping)
{
    uint32_t n = 0;

    for (uint32_t i = 0; i < metadata_fsm_nodes(c->metadata); i++) {
        uint32_t node = metadata_fsm_node_at(c->metadata, i)->node;
        n += node != c->node && cluster_node_alive(c->cluster, node) &&
             ((cluster_node_condition(c->cluster, node) & NODE_STOPPING) != 0) == stopping;
    }
    return n;
}

/* Some Kafka clients look for a new leader or coordinator only after NOT_LEADER_OR_FOLLOWER or NOT_COORDINATOR. After a
 * closed connection they try the same node until they give up. Without a majority that stays, they have nowhere to go. */
static bool lingers(const struct control *c, uint64_t now_ms)
{
    const struct balance *b = &c->balance;

    return now_ms < b->linger_until_ms && 2 * count_others(c, false) > metadata_fsm_nodes(c->metadata) &&
           b->has_clients != NULL && b->has_clients(b->handed_over_data);
}

static void hand_over_tick(struct control *c, uint64_t now_ms)
{
    struct balance *b = &c->balance;
    void (*done)(void *data) = b->handed_over;
    bool all_stop = count_others(c, false) == 0 && count_others(c, true) > 0;

    if (done == NULL) {
        return;
    }
    if (leads_what_others_could(c) && !all_stop && now_ms < b->hand_over_limit_ms) {
        if (now_ms >= b->hand_over_again_ms) {
            b->hand_over_again_ms = now_ms + CONTROL_HAND_OVER_AGAIN_MS;
            shards_hand_over(c->shards, 0);
        }
        return;
    }
    if (b->linger_until_ms == 0) {
        b->linger_until_ms = MIN(now_ms + CONTROL_LINGER_MS, b->hand_over_limit_ms);
        log_event(c->env->logger, LOG_INFO, "hand_over_ended", "node=%u groups_left=%u", c->node,
                  cluster_led(c->cluster));
    }
    if (!lingers(c, now_ms)) {
        b->handed_over = NULL;
        done(b->handed_over_data);
    }
}

void balance_tick(struct control *c, uint64_t now_ms)
{
    if (c->balance.tick_ms != 0 && now_ms - c->balance.tick_ms > CONTROL_BALANCE_LATE_MS) {
        c->balance.stalled_ms = now_ms;
    }
    c->balance.tick_ms = now_ms;
    if (c->balance.handing_over) {
        hand_over_tick(c, now_ms);
        return;
    }
    if (!is_drained(c)) {
        c->balance.stalled_rounds = 0;
        cluster_set_resigning(c->cluster, false);
    }
    if (now_ms >= c->balance.leave_ms && (must_leave(c, METADATA_GROUP) || cluster_node_full(c->cluster, c->node))) {
        c->balance.leave_ms = now_ms + CONTROL_LEAVE_MS;
        if (cluster_is_current(c->cluster)) {
            leave(c);
        } else {
            leave_starting(c);
        }
    }
    if (now_ms < c->balance.next_ms) {
        return;
    }
    if (c->balance.next_ms != 0 && cluster_metadata_confirmed(c->cluster) && give_back(c)) {
        c->balance.next_ms = now_ms + CONTROL_BALANCE_MORE_MS;
        return;
    }
    c->balance.next_ms = now_ms + CONTROL_BALANCE_MS + env_random(c->env) % CONTROL_BALANCE_MS;
}

void balance_free(struct control *c)
{
    struct list *pos;
    while ((pos = list_pop_front(&c->balance.transfers)) != NULL) {
        free(list_entry(pos, struct balance_op, link));
    }
}
