/* Counts for how long nodes have been missing. The leader of the metadata group does it on its monotonic clock, and
 * commits the count in steps, so that the next leader continues it. The other nodes count towards the next step too,
 * so that leaders make progress even if none lasts for a whole step. Time in which a node stood still, or in which
 * there was no leader, does not count. */
#include <sys/param.h>

#include "node/control/control_internal.h"
#include "node/fsm/metadata/cluster_config.h"
#include "proto/base/mutant.h"

#define STEPS 4 /* in which the count rises until the node loses its vote */

static uint64_t heal_after_ms(const struct control *c)
{
    return (uint64_t)cluster_config_number(c->metadata, CLUSTER_CONFIG_HEAL_AFTER_MS);
}

static uint64_t vote_after_ms(const struct control *c)
{
    return heal_after_ms(c) < CONTROL_VOTER_GONE_MS ? heal_after_ms(c) : CONTROL_VOTER_GONE_MS;
}

bool control_node_dead(const struct control *c, const struct metadata_node *n)
{
    return n->missing_ms >= heal_after_ms(c) && !cluster_node_alive(c->cluster, n->node);
}

bool missing_loses_vote(const struct control *c, const struct metadata_node *n)
{
    return n->missing_ms >= vote_after_ms(c);
}

void control_change_node(struct control *c, uint32_t node, enum metadata_node_change change, uint64_t missing_ms,
                         struct cluster_proposal *proposal)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__ChangeNode body = CAIRN__COMMAND__CHANGE_NODE__INIT;
    body.node = node;
    body.change = change;
    body.missing_ms = missing_ms;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_CHANGE_NODE;
    command.change_node = &body;
    cluster_propose(c->cluster, &command, proposal);
}

void control_finalize(struct cluster *cluster, struct cluster_proposal *proposal)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__SetClusterVersion body = CAIRN__COMMAND__SET_CLUSTER_VERSION__INIT;

    body.version = metadata_fsm_version_possible(cluster_metadata(cluster));
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_SET_CLUSTER_VERSION;
    command.set_cluster_version = &body;
    cluster_propose(cluster, &command, proposal);
}

static void committed(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    container_of(proposal, struct missing, proposal)->proposing = false; /* a lost step only makes healing later */
}

static void commit(struct control *c, const struct metadata_node *n, uint64_t missing_ms)
{
    if (missing_ms == 0 || n->missing_ms == 0) {
        log_event(c->env->logger, missing_ms == 0 ? LOG_INFO : LOG_WARN, missing_ms == 0 ? "node_back" : "node_missing",
                  "node=%u", n->node);
    }
    c->missing.proposing = true;
    c->missing.proposal.done = committed;
    c->missing.proposal.timeout_ms = CONTROL_MISSING_TICK_MAX_MS; /* an old count must not reach a later leader */
    control_change_node(c, n->node, METADATA_NODE_MISSING, missing_ms, &c->missing.proposal);
}

static void count(struct control *c, const struct metadata_node *n, uint64_t passed_ms, uint64_t *count_ms)
{
    uint64_t step_ms = control_node_dead(c, n) ? CONTROL_VOTER_GONE_MS : vote_after_ms(c) / STEPS;
    bool may_commit = cluster_leads_metadata(c->cluster) && !c->missing.proposing;

    if (cluster_node_alive(c->cluster, n->node)) {
        *count_ms = 0;
        if (n->missing_ms > 0 && may_commit) {
            commit(c, n, 0);
        }
    } else if (cluster_node_missed(c->cluster, n->node)) {
        *count_ms += passed_ms;
        if (!cluster_leads_metadata(c->cluster)) {
            *count_ms = MUTANT(DEADLINE_RESTARTS_HEALING) ? 0 : MIN(*count_ms, step_ms);
        } else if (*count_ms >= step_ms && may_commit) {
            commit(c, n, n->missing_ms + *count_ms);
            *count_ms = 0;
        }
    }
}

/* A founder may be lost before it has registered. At its first version the cluster would never free space or heal. */
static void await_founders(struct control *c, uint64_t now_ms)
{
    struct missing *m = &c->missing;

    if (!cluster_leads_metadata(c->cluster) || !metadata_fsm_founding(c->metadata)) {
        m->founders_until_ms = 0;
    } else if (m->founders_until_ms == 0) {
        m->founders_until_ms = now_ms + CONTROL_FOUNDERS_MS;
    } else if (now_ms >= m->founders_until_ms && !m->proposing) {
        m->founders_until_ms = 0;
        m->proposing = true;
        m->proposal.done = committed;
        m->proposal.timeout_ms = CONTROL_PROPOSAL_TIMEOUT_MS;
        control_finalize(c->cluster, &m->proposal);
    }
}

static bool has_leader(const struct control *c)
{
    uint32_t leader = cluster_leader_of(c->cluster, METADATA_GROUP, NULL);

    return leader != 0 && cluster_node_alive(c->cluster, leader);
}

void missing_tick(struct control *c, uint64_t now_ms)
{
    struct missing *m = &c->missing;
    int64_t tick_ms = MUTANT(MISSING_BY_WALL_CLOCK) ? env_wall_ms(c->env) : (int64_t)now_ms;
    int64_t passed_ms = m->tick_ms == 0 || tick_ms < m->tick_ms ? 0 : tick_ms - m->tick_ms;

    await_founders(c, now_ms);
    m->tick_ms = tick_ms;
    if (!has_leader(c) || (passed_ms > CONTROL_MISSING_TICK_MAX_MS && !MUTANT(MISSING_BY_WALL_CLOCK))) {
        passed_ms = 0;
    }
    for (uint32_t i = 0; i < metadata_fsm_nodes(c->metadata) && i < METADATA_MEMBERS_MAX; i++) {
        const struct metadata_node *n = metadata_fsm_node_at(c->metadata, i);
        if (m->counts[i].node != n->node || m->counts[i].committed_ms != n->missing_ms) {
            m->counts[i].node = n->node;
            m->counts[i].committed_ms = n->missing_ms;
            m->counts[i].ms = 0;
        }
        count(c, n, (uint64_t)passed_ms, &m->counts[i].ms);
    }
}
