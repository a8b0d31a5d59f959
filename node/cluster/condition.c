/* Combines what this node knows about its links, disks and metadata, tells the peers and the shards, and decides when
 * the node has recovered. */
#include "node/cluster/condition.h"

#include <sys/param.h>

#include "node/cluster/cluster_internal.h"
#include "node/shard/disk_watch.h"
#include "proto/base/mutant.h"
#include "raft/transport/quality.h"

#define DISK_SLOW_FACTOR 4
#define STALLS_REPEATED 3     /* so many stalls of a disk are reported, ... */
#define STALLS_APART_MS 60000 /* ... if each ends within this time after the one before, ... */
#define STALLS_SHOWN_MS 25000 /* ... until this long after the last one */

/* A link has two ends. The fault is taken to be at the end that has it with most of its peers, which needs two peers. A
 * second stall shows that a new connection has not helped. The fault can also keep a closed connection from coming
 * back, because a TLS handshake fills packets. So the second peer may be one that is not heard, if its port accepts
 * connections.
 */
static uint32_t judge_stuck_links(const struct cluster *c)
{
    const struct metadata_fsm *m = c->metadata.fsm;
    uint32_t heard = 0;
    uint32_t stuck = 0;
    uint32_t most_stalls = 0;
    bool has_unheard_peer = false;

    for (uint32_t i = 0; i < metadata_fsm_nodes(m); i++) {
        struct transport_quality q = transport_peer_quality(c->transport, metadata_fsm_node_at(m, i)->node);

        has_unheard_peer |= !q.is_heard && q.has_accepted && !MUTANT(STUCK_NEEDS_TWO_HEARD);
        if (q.is_heard) {
            uint32_t stalls = MAX(q.stalls_out, q.stalls_in);
            heard++;
            stuck += stalls > 0;
            most_stalls = MAX(most_stalls, stalls);
        }
    }
    return heard + has_unheard_peer >= 2 && 2 * stuck > heard && most_stalls >= 2 ? NODE_LINKS_STUCK : 0;
}

/* The peers judge this, because a node does not notice that it was frozen. While it is away, their reports expire, so
 * the last verdict holds until two of them are back or one contradicts it. */
static uint32_t judge_flapping(const struct cluster *c)
{
    const struct metadata_fsm *m = c->metadata.fsm;
    uint32_t reports = 0;
    uint32_t accusers = 0;

    for (uint32_t i = 0; i < metadata_fsm_nodes(m) && !MUTANT(FLAPPING_UNNOTICED); i++) {
        uint32_t node = metadata_fsm_node_at(m, i)->node;
        reports += transport_peer_report(c->transport, node) != NULL;
        accusers += transport_peer_quality(c->transport, node).sees_flapping;
    }
    if (reports < 2) {
        return accusers == reports ? c->condition.bits & NODE_FLAPPING : 0;
    }
    return 2 * accusers > reports || (accusers > 0 && MUTANT(FLAPPING_BY_ONE_PEER)) ? NODE_FLAPPING : 0;
}

/* A slowness that all nodes share is overload, which the metrics of the flushes show. A peer that reports 0 has had no
 * flushes, so it tells nothing. */
static uint32_t judge_flushes(const struct cluster *c, uint32_t flush_ms)
{
    const struct metadata_fsm *m = c->metadata.fsm;
    uint32_t measured = 0;
    uint32_t faster = 0;

    for (uint32_t i = 0; flush_ms >= DISK_SLOW_MS && i < metadata_fsm_nodes(m); i++) {
        const struct metadata_node *node = metadata_fsm_node_at(m, i);
        const struct transport_report *report = transport_peer_report(c->transport, node->node);
        if (report != NULL && report->flush_ms != 0) {
            measured++;
            faster += report->flush_ms < flush_ms / DISK_SLOW_FACTOR;
        }
    }
    return 2 * faster > measured ? NODE_DISK_SLOW : 0;
}

/* Whether a stall has just ended that most peers did not have. Only by then have they reported a shared one. */
static bool count_stall(struct cluster *c, bool has_still_log)
{
    struct condition *k = &c->condition;
    bool has_ended = k->had_still_log && !has_still_log;

    k->had_still_log = has_still_log;
    k->calm_ticks++;
    if (k->calm_ticks >= CLUSTER_TICKS(STALLS_APART_MS)) {
        k->stalls = 0;
    }
    if (!has_ended || judge_flushes(c, LOG_STILL_MS) == 0 || MUTANT(DISK_STALL_IS_NO_FAULT)) {
        return false;
    }
    k->stalls++;
    k->calm_ticks = 0;
    log_event(c->env->logger, LOG_ERROR, "node_degraded", "node=%u why=log_stood_still", c->node);
    return true;
}

static uint32_t judge_stalls(const struct condition *k)
{
    return k->stalls >= STALLS_REPEATED && k->calm_ticks < CLUSTER_TICKS(STALLS_SHOWN_MS) ? NODE_DISK_STALLS : 0;
}

/* Until the metadata is confirmed, the ports' modes are only a guess. */
static bool lacks_certificate_in(const struct cluster *c, int64_t ms)
{
    bool requires_tls = false;

    for (uint32_t i = 0; c->metadata.confirmed && i < c->n_listeners; i++) {
        requires_tls |= c->ports.all[i].mode == TLS_REQUIRED;
    }
    return requires_tls && !tls_usable(c->certificates.of[TLS_SERVER].context, env_wall_ms(c->env) + ms);
}

/* Certificates that were issued together expire within seconds of each other. Moving leaderships would then help no
 * new client, and would stop those that are connected, because they cannot connect to the new leader. */
static uint32_t judge_certificate(const struct cluster *c)
{
    const struct metadata_fsm *m = c->metadata.fsm;

    if (!lacks_certificate_in(c, 0)) {
        return 0;
    }
    for (uint32_t i = 0; i < metadata_fsm_nodes(m) && !c->condition.knows_clients; i++) {
        const struct transport_report *report = transport_peer_report(c->transport, metadata_fsm_node_at(m, i)->node);
        if (report != NULL && report->revision != 0 && (report->condition & NODE_CERTIFICATE_ENDING) == 0) {
            return NODE_CERTIFICATE_INVALID | NODE_LISTENER_UNREACHABLE;
        }
    }
    return NODE_CERTIFICATE_INVALID;
}

/* At first the metadata leader may be the sick node, and it can only resign if the others count as healthy. */
static uint32_t judge_outdated(struct condition *k, uint32_t outdated)
{
    k->outdated_ticks = outdated != 0 ? k->outdated_ticks + 1 : 0;
    return k->outdated_ticks >= CLUSTER_TICKS(CLUSTER_OUTDATED_FAULT_MS) || MUTANT(FENCE_COUNTS_AS_FAULT) ? outdated
                                                                                                          : 0;
}

static uint32_t count_recovery(struct condition *k, bool has_fault)
{
    if (has_fault) {
        if (k->left_ticks == 0) {
            uint32_t doubled = MIN(2 * k->recovery_ticks, CLUSTER_TICKS(CLUSTER_RECOVERY_MAX_MS));
            k->recovery_ticks = k->relapse_ticks > 0 ? doubled : CLUSTER_TICKS(CLUSTER_RECOVERY_MS);
        }
        k->left_ticks = k->recovery_ticks;
        k->relapse_ticks = CLUSTER_TICKS(CLUSTER_RECOVERY_MAX_MS);
    } else if (k->left_ticks > 0) {
        k->left_ticks--;
    } else if (k->relapse_ticks > 0) {
        k->relapse_ticks--;
    }
    return k->left_ticks > 0 ? NODE_RECOVERING : 0;
}

static void log_change(const struct cluster *c, uint32_t before, const char *blocked_dir)
{
    static const struct {
        enum node_condition bit;
        const char *why;
    } faults[] = {{NODE_LINKS_STUCK, "links_stuck"},
                  {NODE_LINKS_NARROW, "links_narrow"},
                  {NODE_BEHIND, "metadata_behind"},
                  {NODE_FENCED, "fenced"},
                  {NODE_DISK_HANGS, "disk_hangs"},
                  {NODE_SHARD_BLOCKED, "shard_blocked"},
                  {NODE_DISK_SLOW, "disk_slow"},
                  {NODE_FLAPPING, "flapping"},
                  {NODE_LISTENER_UNREACHABLE, "listener_unreachable"},
                  {NODE_CERTIFICATE_INVALID, "certificate_invalid"}};
    const struct condition *k = &c->condition;
    struct logger *logger = c->env->logger;
    char quoted[ERRMSG_SIZE];

    for (size_t i = 0; i < sizeof faults / sizeof faults[0]; i++) {
        if ((k->bits & ~before & faults[i].bit) != 0) {
            log_event(logger, LOG_ERROR, "node_degraded", "node=%u why=%s", c->node, faults[i].why);
        }
    }
    if ((k->bits & ~before & NODE_SHARD_BLOCKED) != 0) {
        log_event(logger, LOG_ERROR, "shard_blocked", "node=%u dir=%s", c->node,
                  log_quote(quoted, sizeof quoted, blocked_dir));
    }
    if (k->bits == NODE_RECOVERING) {
        log_event(logger, LOG_INFO, "node_recovering", "node=%u wait_ms=%u", c->node, k->left_ticks * CLUSTER_TICK_MS);
    } else if (k->bits == 0) {
        log_event(logger, LOG_INFO, "node_recovered", "node=%u", c->node);
    }
}

void condition_tick(struct cluster *c)
{
    struct condition *k = &c->condition;
    struct transport_report report = {0};
    uint32_t before = k->bits;
    uint32_t bits = 0;
    const char *blocked_dir = "";
    bool commits_late = false;
    bool has_still_log = false;

    for (uint32_t i = 0; i < shards_count(c->shards); i++) {
        struct shard_condition shard = shards_condition(c->shards, i);
        if (shard.is_blocked) {
            bits |= NODE_SHARD_BLOCKED;
            blocked_dir = cluster_log_dir(c, i);
        }
        bits |= shard.hangs ? NODE_DISK_HANGS : 0;
        bits |= judge_flushes(c, shard.flush_low_ms);
        commits_late |= shard.commits_late;
        has_still_log |= shard.is_still;
        report.flush_ms = MAX(report.flush_ms, shard.flush_high_ms);
    }
    bool has_stalled = count_stall(c, has_still_log);

    bits |= judge_stalls(k);
    bits |= judge_stuck_links(c);
    bits |= judge_certificate(c);
    bits |= k->listener_unreachable ? NODE_LISTENER_UNREACHABLE : 0;
    bits |= judge_flapping(c);
    bits |= narrow_tick(c, commits_late);
    uint32_t outdated = outdated_tick(c);
    uint32_t faults = bits | judge_outdated(k, outdated);

    k->bits = faults | outdated | count_recovery(k, faults != 0 || has_stalled) | (k->stopping ? NODE_STOPPING : 0);
    k->bits |= lacks_certificate_in(c, CERTIFICATE_ENDING_MS) ? NODE_CERTIFICATE_ENDING : 0;

    /* The shards wait longer before they resign than the last probe of a narrow link takes, so both can overlap. */
    bool resigns = (faults & NODE_DEGRADED) != 0 || k->resigning || k->narrow.step == NARROW_CONFIRMING;

    shards_set_degraded(c->shards, resigns);
    report.degraded = resigns || has_still_log;
    report.condition = k->bits;
    if (c->metadata.confirmed) {
        report.revision = metadata_fsm_revision(c->metadata.fsm);
        report.access_index = metadata_fsm_access_index(c->metadata.fsm);
    }
    transport_set_report(c->transport, &report);
    if (k->bits != before) {
        log_change(c, before, blocked_dir);
        leaders_tell_fitness(c);
    }
}

uint32_t cluster_node_condition(const struct cluster *c, uint32_t node)
{
    if (node == c->node) {
        return c->condition.bits;
    }
    const struct transport_report *report = transport_peer_report(c->transport, node);

    return report != NULL ? report->condition : 0;
}

bool cluster_is_cut_off(const struct cluster *c)
{
    const struct metadata_fsm *m = c->metadata.fsm;
    const struct core_config *config = c->metadata.group != NULL ? group_config(c->metadata.group) : NULL;
    uint32_t nodes = 0;
    size_t voters = 0;

    for (uint32_t i = 0; i < metadata_fsm_nodes(m); i++) {
        nodes += cluster_node_presumed_alive(c, metadata_fsm_node_at(m, i)->node);
    }
    if (2 * nodes >= metadata_fsm_nodes(m)) {
        return false;
    }
    for (uint32_t i = 0; config != NULL && i < config->n; i++) {
        const struct core_member *member = &config->members[i];
        voters += member->role == CORE_VOTER && cluster_node_presumed_alive(c, group_address_node(member->address));
    }
    return config == NULL || voters <= core_config_voters(config) / 2;
}

void cluster_set_resigning(struct cluster *c, bool resigning)
{
    c->condition.resigning = resigning;
}

void cluster_set_stopping(struct cluster *c)
{
    c->condition.stopping = true;
}

void cluster_set_listener_verdict(struct cluster *c, bool unreachable, bool knows_clients)
{
    c->condition.listener_unreachable = unreachable;
    c->condition.knows_clients = knows_clients;
}
