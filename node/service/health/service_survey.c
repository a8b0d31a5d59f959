#include "node/service/health/service_survey.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "node/cluster/condition.h"
#include "node/cluster/leaders.h"
#include "node/cluster/log_limits.h"
#include "node/control/losses.h"
#include "node/control/recover.h"
#include "node/control/reserve.h"
#include "node/control/throttle.h"
#include "node/fsm/metadata/cluster_config.h"
#include "node/fsm/metadata/metadata_disk_moves.h"
#include "node/service/admin/service_lockout.h"
#include "node/service/health/advice.h"
#include "node/service/health/service_check.h"
#include "node/service/service_internal.h"
#include "node/shard/queue/queue_op.h"
#include "proto/base/mutant.h"
#include "raft/env/env_progress.h"
#include "raft/wal/wal.h"

#define FRESH_TIMEOUT_MS 3000
#define THROTTLED_MS 3000 /* a copy that comes no closer for so long is stalled if the throttle explains it, ... */
#define SLOW_MS 600000    /* ... and otherwise after so long */
#define NO_ROOM_CANCEL_FIX "free space on node %u, or: cairn rebalance cancel --stalled"
#define NO_ROOM_FIX "free space on node %u, or: cairn partition move TOPIC/PARTITION --to OTHER_NODES"

const char *const survey_move_words[SURVEY_MOVES] = {
#define X(NAME, word) word,
    SURVEY_MOVE_STATES(X)
#undef X
};

/* ---- asking the shards ------------------------------------------------------------------------------------------- */

static int by_group(const void *a, const void *b)
{
    const struct partition_size *x = a;
    const struct partition_size *y = b;
    return (x->group > y->group) - (x->group < y->group);
}

static void run_on_shard(struct shard *shard, struct shard_op *op)
{
    struct survey_shard *part = container_of(op, struct survey_shard, stats.op);
    struct wal_space space;

    wal_space(shard_wal(shard), &space);
    part->kept_bytes = space.kept_bytes;
    wal_stats(shard_wal(shard), &part->wal);
    group_host_stats(shard_host(shard), &part->host);
    part->sizes = partition_sizes(shard, &part->n_sizes);
    if (part->n_sizes > 0) {
        qsort(part->sizes, part->n_sizes, sizeof part->sizes[0], by_group);
    }
    part->replicas = replica_sizes(shard, &part->n_replicas);
    part->expiring = queue_list_expiring(shard, &part->n_expiring);
    tier_report(shard, &part->tier);
    schedule_report(shard, &part->schedules);
    part->limits = (struct limit_report){0};
    limit_report_shard(shard, &part->limits);
    shard_stats_run(shard, op); /* completes the op */
}

static void release(struct service_survey *v)
{
    struct shard_stats *stats[SHARDS_MAX];

    if (--v->pending > 0) {
        return;
    }
    for (uint32_t i = 0; i < v->n_shards; i++) {
        stats[i] = &v->shards[i].stats.stats;
    }
    shard_stats_divide_limits(stats, v->n_shards);
    v->done(v);
}

static void shard_done(struct shard_op *op)
{
    release(container_of(op, struct survey_shard, stats.op)->survey);
}

static void counted(void *data, int error, Cairn__Native__NodeCensus **nodes, uint32_t n)
{
    struct service_survey *v = data;

    (void)lockout_distrust(nodes, n, v->distrust);
    release(v);
}

/* Links that exist hide a certificate that the others would refuse. A survey must not wait for a node that is down. */
static void compare_certificates(struct service_survey *v)
{
    struct service *s = v->service;
    const struct metadata_fsm *m = service_metadata(s);
    bool ask = v->fresh && !v->stale && !s->ending && cluster_port(service_cluster(s), PORT_PEERS)->mode != TLS_OFF;

    for (uint32_t i = 0; ask && i < metadata_fsm_nodes(m); i++) {
        ask = service_node_presumed_alive(s, metadata_fsm_node_at(m, i)->node);
    }
    v->distrust[0] = '\0';
    if (ask) {
        v->pending++;
        service_census(s, 0, NULL, 0, counted, v);
    }
}

static void traffic_told(struct cluster_log_ends *traffic)
{
    release(container_of(traffic, struct service_survey, traffic));
}

static void losses_found(void *data)
{
    release(data);
}

static bool any_move_lacks_leader(const struct service *s)
{
    metadata_for_each_partition (p, service_metadata(s)) {
        if (p->moves && service_leader_of(s, p->group, NULL) == 0) {
            return true;
        }
    }
    return false;
}

static void ask_shards(struct cluster_barrier *barrier, int error)
{
    struct service_survey *v = container_of(barrier, struct service_survey, barrier);

    v->stale = error != 0;
    v->log_compresses = !v->service->ending && cluster_log_compresses(service_cluster(v->service));
    v->n_shards = v->service->ending ? 0 : service_shards(v->service);
    v->pending = v->n_shards + 1; /* one for this loop: answers may come inside the calls */
    for (uint32_t i = 0; i < v->n_shards; i++) {
        v->shards[i].survey = v;
        v->shards[i].stats.op.run = run_on_shard;
        v->shards[i].stats.op.done = shard_done;
        service_ask_shard(v->service, i, &v->shards[i].stats.op);
    }
    compare_certificates(v);
    if (v->fresh && !v->service->ending && (v->skew || any_move_lacks_leader(v->service))) {
        v->pending++;
        control_find_losses(service_control(v->service), v->stale, &v->losses, losses_found, v);
    }
    if (v->skew && v->fresh && !v->stale && !v->service->ending && check_skew_prepare(v->service, &v->traffic)) {
        v->pending++;
        v->traffic.done = traffic_told;
        cluster_log_ends(service_cluster(v->service), &v->traffic);
    }
    release(v);
}

void service_survey(struct service *s, const struct service_context *ctx, struct service_survey *v)
{
    service_enter(ctx);
    v->service = s;
    v->ctx = ctx;
    v->throttle_bytes_per_s = shards_throttle(cluster_shards(service_cluster(s)))->bytes_per_s;
    v->throttle_spares_repairs = shards_throttle(cluster_shards(service_cluster(s)))->spares_repairs;
    if (!v->fresh) {
        ask_shards(&v->barrier, 0);
        return;
    }
    v->barrier.done = ask_shards;
    v->barrier.timeout_ms = FRESH_TIMEOUT_MS;
    cluster_barrier(service_cluster(s), &v->barrier);
}

void service_survey_close(struct service_survey *v)
{
    for (uint32_t i = 0; i < v->n_shards; i++) {
        free(v->shards[i].sizes);
        free(v->shards[i].replicas);
        free(v->shards[i].expiring);
        free(v->shards[i].tier.problems);
        schedule_report_free(&v->shards[i].schedules);
    }
    cluster_log_ends_free(&v->traffic);
    free(v->losses);
}

/* ---- judging a partition ----------------------------------------------------------------------------------------- */

const struct partition_size *survey_led(const struct service_survey *v, uint64_t group)
{
    const struct partition_size key = {.group = group};
    const struct partition_size *found = NULL;

    for (uint32_t i = 0; i < v->n_shards && found == NULL; i++) {
        if (v->shards[i].n_sizes > 0) {
            found = bsearch(&key, v->shards[i].sizes, v->shards[i].n_sizes, sizeof key, by_group);
        }
    }
    return found != NULL && found->health.members > 0 ? found : NULL;
}

const struct schedule_status *survey_schedule(const struct service_survey *v, const struct metadata_partition *p)
{
    const struct schedule_status *found = NULL;

    for (uint32_t i = 0; p->topic->rules.schedule.enabled && i < v->n_shards && found == NULL; i++) {
        found = schedule_report_find(&v->shards[i].schedules, p->group);
    }
    return found;
}

/* What keeps the wanted nodes from taking the partition. */
static enum survey_move judge_targets(const struct service *s, struct survey_partition *out)
{
    uint32_t wanted = metadata_partition_wanted(out->p);
    bool has_learner = out->size != NULL && out->size->health.members > out->size->health.voters;
    uint32_t alive = 0;

    for (const struct metadata_replica *r = out->p->replicas; r < out->p->replicas + wanted; r++) {
        bool lives = service_node_presumed_alive(s, r->node);
        bool is_filled = r->adding || r == metadata_refilled_replica(out->p);
        bool is_placed = r->adding || has_learner; /* before that, a successor on another disk is in no log yet */
        bool is_blocked = (cluster_node_condition(service_cluster(s), r->node) & NODE_SHARD_BLOCKED) != 0;
        /* A move between a node's disks also waits for the old one, whose loop may well go on. */
        is_blocked |= (r->renew || !is_placed) && cluster_node_has_still_log(service_cluster(s), r->node);
        if (((is_filled || r->renew) && (!lives || is_blocked)) ||
            (is_filled && is_placed && cluster_log_full(service_cluster(s), r->node, out->p->group))) {
            out->target = r->node;
            if (cluster_node_has_still_log(service_cluster(s), r->node)) {
                return SURVEY_MOVE_DISK_HANGS;
            }
            return lives ? SURVEY_MOVE_NO_ROOM : SURVEY_MOVE_TARGET_DEAD;
        }
        alive += lives;
    }
    return alive > wanted / 2 ? SURVEY_MOVE_NONE : SURVEY_MOVE_NO_QUORUM;
}

static bool is_level(const struct survey_partition *part, uint32_t node)
{
    for (uint32_t i = 0; i < part->n_level; i++) {
        if (part->level[i] == node) {
            return true;
        }
    }
    return false;
}

/* A node for whose sake no replica of the partition leaves for another disk (node/control/move_plan.c). 0: none. */
static uint32_t node_delaying_disk_move(struct service *s, const struct survey_partition *part)
{
    const struct metadata_partition *p = part->p;
    uint32_t delaying = 0;
    bool any_marked = false;

    for (const struct metadata_replica *r = p->replicas; r < p->replicas + metadata_partition_wanted(p); r++) {
        bool is_stuck =
            part->size != NULL && !is_level(part, r->node) && cluster_log_full(service_cluster(s), r->node, p->group);
        bool is_ready = service_node_presumed_alive(s, r->node) && control_node_dependable(service_control(s), r->node);

        any_marked |= r->renew;
        if ((is_stuck || !is_ready) && !r->renew) { /* a marked one may leave first */
            delaying = r->node;
        }
    }
    return any_marked ? delaying : 0;
}

/* Whether a replica has left for another disk. No pause holds its copy. */
static bool refills_replica(const struct survey_partition *part)
{
    const struct metadata_replica *r = metadata_refilled_replica(part->p);

    return r != NULL && !is_level(part, r->node);
}

static bool majority_lives(const struct service *s, const struct metadata_partition *p)
{
    uint32_t nodes[METADATA_REPLICAS_MAX];
    uint32_t n = metadata_partition_origin(p, nodes);
    uint32_t alive = 0;

    for (uint32_t i = 0; i < n; i++) {
        if (!service_node_presumed_alive(s, nodes[i]) && metadata_disk_move_needs(p, nodes[i], false)) {
            return false;
        }
        alive += service_node_presumed_alive(s, nodes[i]);
    }
    return alive > n / 2;
}

/* What lost replicas mean for the election in @p. */
static enum loss loss_of(const struct service_survey *v, const struct metadata_partition *p)
{
    if (service_leader_of(v->service, p->group, NULL) != 0) {
        return LOSS_NONE;
    }
    return p->lost ? LOSS_MAJORITY : control_loss_of(v->losses, p->group);
}

static enum survey_move judge_move(const struct service_survey *v, struct survey_partition *out)
{
    const struct group_health *h = out->size != NULL ? &out->size->health : NULL;
    enum survey_move obstacle = judge_targets(v->service, out);

    if (v->stale || loss_of(v, out->p) != LOSS_NONE ||
        (service_leader_of(v->service, out->p->group, NULL) == 0 && !majority_lives(v->service, out->p))) {
        out->target = 0;
        return SURVEY_MOVE_NO_QUORUM;
    }
    if (obstacle != SURVEY_MOVE_NONE) {
        return obstacle;
    }
    out->target = refills_replica(out) ? 0 : node_delaying_disk_move(v->service, out);
    if (out->target != 0) {
        return SURVEY_MOVE_NO_QUORUM;
    }
    if (!out->p->automatic && !refills_replica(out) &&
        cluster_config_number(service_metadata(v->service), CLUSTER_CONFIG_MOVES_PAUSED)) {
        return SURVEY_MOVE_PAUSED;
    }
    if (h == NULL) {
        return SURVEY_MOVE_COPYING;
    }
    out->target = reserve_refusal(service_control(v->service), out->p).node;
    if (out->target != 0) {
        return SURVEY_MOVE_NO_ROOM;
    }
    if (h->restarts >= SURVEY_RESTARTS_STALLED) {
        return SURVEY_MOVE_SLOW;
    }
    if (h->vain_ms >= THROTTLED_MS && !out->p->automatic && h->incoming_bytes_per_s >= v->throttle_bytes_per_s / 2) {
        return SURVEY_MOVE_THROTTLED; /* two copies share the rate */
    }
    if (h->vain_ms >= SLOW_MS) {
        return SURVEY_MOVE_SLOW;
    }
    if (refills_replica(out)) { /* it has begun, so it is never queued */
        bool is_held = h->waits && control_throttle_delay_ms(service_control(v->service)) >= THROTTLED_MS;
        out->target = is_held ? metadata_refilled_replica(out->p)->node : 0;
        return is_held ? SURVEY_MOVE_THROTTLED : SURVEY_MOVE_COPYING;
    }
    return h->waits || out->left_bytes > h->left_bytes ? SURVEY_MOVE_QUEUED : SURVEY_MOVE_COPYING;
}

/* The voter on @node may be a replica that was lost with its disk. In an idle group, it still seems to keep up. */
static bool is_being_replaced(const struct metadata_partition *p, const struct group_health *h, uint32_t node)
{
    for (const struct metadata_replica *r = p->replicas; r < p->replicas + p->n_replicas; r++) {
        if (r->node == node) {
            return r->replica > h->newest_voter;
        }
    }
    return false;
}

static void judge_replicas(const struct service *s, const struct group_health *h, struct survey_partition *out)
{
    const struct metadata_partition *p = out->p;
    uint32_t wanted = metadata_partition_wanted(p);
    uint32_t origin = 0;
    uint32_t lacking = 0; /* new replicas that are no voters yet */

    for (uint32_t i = 0; i < h->n_level; i++) {
        bool may_be_lost = cluster_node_awaits_disk(service_cluster(s), h->level[i]); /* it has not looked yet */

        if (service_node_presumed_alive(s, h->level[i]) && !may_be_lost && !is_being_replaced(p, h, h->level[i])) {
            out->level[out->n_level++] = h->level[i];
        }
    }
    for (const struct metadata_replica *r = p->replicas; r < p->replicas + p->n_replicas; r++) {
        bool is_new = r->adding && !r->removing;
        origin += !r->adding;
        out->move_bytes += is_new || r->wanted_shard != 0 ? h->log_bytes : 0;
        for (uint32_t i = 0; i < h->n_level; i++) {
            is_new &= h->level[i] != r->node;
        }
        lacking += is_new || r->renew;
    }
    bool grows = origin < wanted && !control_restores_replicas(service_control(s), p);
    out->under_replicated = out->n_level < (grows ? origin : wanted);
    out->at_risk = out->under_replicated && out->n_level <= h->voters / 2 + 1;
    out->left_bytes = h->members > h->voters ? h->left_bytes : lacking * h->log_bytes;
}

void survey_partition(const struct service_survey *v, const struct metadata_partition *p, struct survey_partition *out)
{
    env_progress(v->service->env);
    *out = (struct survey_partition){.p = p, .size = survey_led(v, p->group)};
    if (out->size != NULL) {
        judge_replicas(v->service, &out->size->health, out);
    }
    out->move = p->moves ? judge_move(v, out) : SURVEY_MOVE_NONE;
}

static void explain_rate(const struct service_survey *v, const struct survey_partition *part, char *why, char *fix)
{
    const struct group_health *h = &part->size->health;
    bool throttled = part->move == SURVEY_MOVE_THROTTLED;

    if (part->target != 0) {
        (void)snprintf(why, ERRMSG_SIZE,
                       "the replica on node %u has left its disk, and its copy waits until the throttle has covered "
                       "earlier copies",
                       part->target);
    } else {
        snprintf(why, ERRMSG_SIZE, "%s: %.2f MB/s are copied, and %.2f MB/s come in",
                 throttled ? "the throttle is below the incoming rate" : "the copy has come no closer for 10 minutes",
                 (double)h->bytes_per_s / 1e6, (double)h->incoming_bytes_per_s / 1e6);
    }
    snprintf(fix, ERRMSG_SIZE, "%scairn rebalance resume --throttle %" PRIu64 "M",
             throttled ? "" : "check the network and the target's disk, or: ",
             ((v->throttle_bytes_per_s + (MUTANT(REMEDY_KEEPS_THROTTLE) ? 0 : 3 * h->incoming_bytes_per_s)) >> 20) + 1);
}

/* A replica that has left its disk cannot return to it, so its move cannot be cancelled. */
static void explain_refill(const struct service *s, const struct survey_partition *part, char *why, char *fix)
{
    uint32_t node = part->target;

    if (part->move == SURVEY_MOVE_TARGET_DEAD) {
        snprintf(why, ERRMSG_SIZE, "node %u is dead, and its replica has already left its old disk", node);
        snprintf(fix, ERRMSG_SIZE, "start node %u; if it is gone for good: cairn node decommission %u", node, node);
        return;
    }
    snprintf(why, ERRMSG_SIZE, "the target disk on node %u has no room, and the replica has already left its old one", node);
    int at = snprintf(fix, ERRMSG_SIZE, "enlarge that disk of node %u, or free space on it", node);
    if (cluster_node_has_log_with_room(service_cluster(s), node)) {
        snprintf(fix + at, ERRMSG_SIZE - at, "; or: cairn partition move TOPIC/PARTITION --node %u --dir any", node);
    }
}

/* @node is from node_delaying_disk_move(). */
static void explain_delay(const struct service *s, uint32_t node, char *why, char *fix)
{
    const struct metadata_node *n = metadata_fsm_node(service_metadata(s), node);
    const char *state = "is unhealthy or full";
    char start[ERRMSG_SIZE / 2];
    char other[ERRMSG_SIZE];
    const char *first = start;

    if (!service_node_presumed_alive(s, node)) {
        state = "is down";
        snprintf(start, sizeof start, "start node %u", node);
        first = advice_for_node(s, node, start, other);
    } else if (n != NULL && n->drained) {
        state = "is drained";
        snprintf(start, sizeof start, "cairn node undrain %u", node);
    } else {
        snprintf(start, sizeof start, "see what node %u needs: cairn cluster check; if it is full, move its replica first",
                 node);
    }
    snprintf(why, ERRMSG_SIZE, "a replica leaves its disk only while all others are in sync, and node %u %s", node, state);
    snprintf(fix, ERRMSG_SIZE, "%.200s; or: cairn rebalance cancel --stalled", first);
}

static void explain_restarts(const struct service_survey *v, char *why, char *fix)
{
    uint32_t self = service_self(v->service);
    int at = snprintf(fix, ERRMSG_SIZE, "free space on node %u", self);

    (void)snprintf(why, ERRMSG_SIZE, "compaction on node %u cannot wait for the copy, and keeps restarting it", self);
    if (!shards_throttle(cluster_shards(service_cluster(v->service)))->spares_repairs) {
        (void)snprintf(fix + at, ERRMSG_SIZE - at, ", or: cairn rebalance resume --throttle %" PRIu64 "M",
                       (4 * v->throttle_bytes_per_s >> 20) + 1);
    }
}

/* The text is the same for all partitions, so that they share a finding. The log has the bytes. */
static void explain_refusal(const struct reserve_refusal *refusal, char *why)
{
    (void)snprintf(why, ERRMSG_SIZE, "the target, node %u, has no room: the copy would fill its disk beyond %u %%",
                   refusal->node, refusal->max_percent);
}

bool survey_explain_repair(const struct service_survey *v, const struct survey_partition *part, char *why, char *fix)
{
    struct reserve_refusal refusal = reserve_refusal(service_control(v->service), part->p);

    if (refusal.node != 0) {
        explain_refusal(&refusal, why);
        (void)snprintf(fix, ERRMSG_SIZE, NO_ROOM_FIX, refusal.node);
        return true;
    }
    if (part->size->health.restarts >= SURVEY_RESTARTS_STALLED) {
        explain_restarts(v, why, fix);
        return true;
    }
    return false;
}

void survey_explain(const struct service_survey *v, const struct survey_partition *part, char *why, char *fix)
{
    const struct metadata_replica *refilled = metadata_refilled_replica(part->p);
    struct reserve_refusal refusal = reserve_refusal(service_control(v->service), part->p);
    bool is_target = part->move == SURVEY_MOVE_TARGET_DEAD || part->move == SURVEY_MOVE_NO_ROOM;
    uint32_t origin[METADATA_REPLICAS_MAX];
    /* After a recovery, for example. To cancel such a move would leave the partition with too few replicas. */
    bool grows = metadata_partition_wanted(part->p) > metadata_partition_origin(part->p, origin);

    if (part->move == SURVEY_MOVE_DISK_HANGS) {
        snprintf(why, ERRMSG_SIZE, "a disk of node %u hangs: a write or read does not end", part->target);
        snprintf(fix, ERRMSG_SIZE,
                 "check the disks of node %u (dmesg; iostat -x 1); if one does not recover, stop that node with kill -9",
                 part->target);
    } else if (is_target && refilled != NULL && refilled->node == part->target) {
        explain_refill(v->service, part, why, fix);
    } else if (part->move == SURVEY_MOVE_TARGET_DEAD && grows) {
        snprintf(why, ERRMSG_SIZE, "node %u, which should get a missing replica, is dead", part->target);
        snprintf(
            fix, ERRMSG_SIZE,
            "start node %u; if it is permanently lost, add a node in its place, and then: cairn node decommission %u",
            part->target, part->target);
    } else if (part->move == SURVEY_MOVE_NO_ROOM && refusal.node == part->target) {
        explain_refusal(&refusal, why);
        /* The cluster would begin its own move again after a cancellation. */
        (void)snprintf(fix, ERRMSG_SIZE, grows || part->p->automatic ? NO_ROOM_FIX : NO_ROOM_CANCEL_FIX, part->target);
    } else if (part->move == SURVEY_MOVE_NO_ROOM && grows) {
        snprintf(why, ERRMSG_SIZE, "node %u, which should get a missing replica, has no room", part->target);
        snprintf(fix, ERRMSG_SIZE, NO_ROOM_FIX, part->target);
    } else if (part->move == SURVEY_MOVE_TARGET_DEAD) {
        snprintf(why, ERRMSG_SIZE, "the target, node %u, is dead", part->target);
        snprintf(fix, ERRMSG_SIZE, "start node %u, or: cairn rebalance cancel --stalled", part->target);
    } else if (part->move == SURVEY_MOVE_NO_ROOM) {
        snprintf(why, ERRMSG_SIZE, "the target, node %u, has no room", part->target);
        snprintf(fix, ERRMSG_SIZE, NO_ROOM_CANCEL_FIX, part->target);
    } else if (part->move == SURVEY_MOVE_NO_QUORUM && part->target != 0) {
        explain_delay(v->service, part->target, why, fix);
    } else if (part->move == SURVEY_MOVE_NO_QUORUM && !v->stale && loss_of(v, part->p) == LOSS_MAJORITY) {
        snprintf(why, ERRMSG_SIZE, "there is no leader: too many replicas of the partition are lost or damaged");
        snprintf(fix, ERRMSG_SIZE, "cairn partition recover --all --dry-run");
    } else if (part->move == SURVEY_MOVE_NO_QUORUM) {
        snprintf(why, ERRMSG_SIZE, "there is no quorum: too few nodes of the partition or of the metadata are alive");
        snprintf(fix, ERRMSG_SIZE, "%s",
                 advice_for_missing(v->service, "start the nodes that are down: cairn cluster describe"));
    } else if (part->size->health.restarts >= SURVEY_RESTARTS_STALLED) {
        explain_restarts(v, why, fix);
    } else {
        explain_rate(v, part, why, fix);
    }
    if (part->move == SURVEY_MOVE_TARGET_DEAD) {
        (void)advice_for_node(v->service, part->target, fix, fix);
    }
}
