/* What this host knows of the other nodes, and what its groups make of it. */
#include <string.h>

#include "proto/base/mutant.h"
#include "raft/core/core_late_votes.h"
#include "raft/env/env_progress.h"
#include "raft/group/internal.h"

const struct transport_life *nodes_life(const struct group_host *host, uint32_t node)
{
    for (size_t i = 0; i < host->nodes_n; i++) {
        if (host->nodes[i].node == node) {
            return &host->nodes[i];
        }
    }
    return NULL;
}

bool nodes_lives(const struct group_host *host, uint32_t node)
{
    const struct transport_life *life = nodes_life(host, node);

    return node == host->params.node || (life != NULL && life->lives);
}

bool nodes_replica_lost(const struct group *g, uint64_t replica)
{
    for (const struct group_peer *peer = g->peers; peer != NULL; peer = peer->next) {
        if (peer->replica == replica) {
            return peer->lost;
        }
    }
    return false;
}

bool nodes_majority_lives(const struct group *g)
{
    const struct core_config *config = core_config(g->core);
    size_t living = 0;

    for (uint32_t i = 0; i < config->n; i++) {
        const struct core_member *m = &config->members[i];
        living += m->role == CORE_VOTER && nodes_lives(g->host, group_address_node(m->address)) &&
                  !nodes_replica_lost(g, m->id);
    }
    return living > core_config_voters(config) / 2;
}

const struct core_member *nodes_living_leader(const struct group *g)
{
    const struct core_member *leader;

    if (core_role(g->core) != CORE_FOLLOWER || core_leader(g->core) == 0 ||
        (g->asks >= ASKS_MAX && !MUTANT(STOPPED_LEADING_UNTOLD) && !MUTANT(NODE_LIVES_SO_LEADER_LIVES))) {
        return NULL;
    }
    leader = core_config_find(core_config(g->core), core_leader(g->core));
    return leader != NULL && nodes_lives(g->host, group_address_node(leader->address)) ? leader : NULL;
}

static bool majority_answered(const struct group *g, uint64_t within_ms)
{
    const struct core_config *config = core_config(g->core);
    size_t heard = 0;

    for (uint32_t i = 0; i < config->n; i++) {
        const struct core_member *m = &config->members[i];
        const struct transport_life *life =
            m->role == CORE_VOTER && m->id != g->replica ? nodes_life(g->host, group_address_node(m->address)) : NULL;
        heard += m->role == CORE_VOTER && m->id == g->replica;
        heard += life != NULL && life->lives && g->host->now_ms < life->answered_ms + within_ms;
    }
    return heard > core_config_voters(config) / 2;
}

/* Whoever follows this leader waits at least twice as long before it votes for another one. Nodes may have different
 * failure-detection times, so this and nodes_may_be_late() go by the shortest that is allowed. */
bool nodes_confirm(const struct group *g)
{
    return MUTANT(CONFIRMED_WHILE_CUT_OFF) || majority_answered(g, CONFIRMED_MS);
}

/* A node that answers again after a gap may have voted for another leader meanwhile, and its answer does not tell. So
 * the leaders that had no majority without it need a barrier, unless they have just been elected. Runs before @nodes
 * replace what the host knew. */
static void unconfirm_after_silence(struct group_host *host, const struct transport_life *nodes, size_t n)
{
    bool gap = false;

    for (size_t i = 0; i < n && !gap; i++) {
        const struct transport_life *before = nodes_life(host, nodes[i].node);
        gap = before != NULL && nodes[i].answered_ms > before->answered_ms &&
              host->now_ms >= before->answered_ms + TRANSPORT_SILENT_MS;
    }
    if (!gap || MUTANT(CONFIRMED_AFTER_CUT_OFF)) {
        return;
    }
    list_for_each (pos, &host->groups) {
        struct group *g = list_entry(pos, struct group, link);
        if (g->leading && g->core != NULL && host->now_ms >= g->lead_ms + CONFIRMED_MS &&
            !majority_answered(g, TRANSPORT_SILENT_MS)) {
            group_unconfirm(g);
        }
        env_progress(host->env);
    }
}

/* Unlike nodes_lives(), this counts the time in which this node stood still. */
bool nodes_may_be_late(const struct group_host *host, uint32_t node)
{
    const struct transport_life *life = nodes_life(host, node);

    return life == NULL || host->now_ms >= life->answered_ms + TRANSPORT_SILENT_MS;
}

struct change {
    uint32_t node;
    bool gone;     /* silent now */
    bool relinked; /* it has a new link */
};

static bool has_member_on(const struct group *g, uint32_t node)
{
    const struct core_config *config = core_config(g->core);

    for (uint32_t i = 0; i < config->n; i++) {
        if (group_address_node(config->members[i].address) == node) {
            return true;
        }
    }
    return false;
}

static void follow_change(struct group *g, const struct change *change)
{
    bool is_quiet = g->asleep || g->batch_ms != 0;
    const struct core_member *leader;

    if (g->state != GROUP_OPEN || g->fail_err != 0 || core_failed(g->core)) {
        return;
    }
    if (g->back_off_ms != 0) {
        lull_end(g);
        group_after(g);
    }
    if (core_role(g->core) == CORE_LEADER) {
        if (change->relinked) {
            feed_relinked(g, change->node);
        }
        if (is_quiet && has_member_on(g, change->node) &&
            ((nodes_lives(g->host, change->node) && !MUTANT(RETURN_WAKES_NOBODY)) || !nodes_majority_lives(g) ||
             group_full_voter(g) != 0)) {
            stand_soon(g);
        }
        return;
    }
    if (core_role(g->core) == CORE_CANDIDATE && nodes_lives(g->host, change->node) && has_member_on(g, change->node)) {
        /* To a node whose clock is fast, its peers seem to return more often than they can vote. A new term would void
         * the votes that are under way (rule 25 of raft/core), and only a new link can have lost the request. */
        if (change->relinked || !core_has_late_votes(g->core)) {
            stand_node_returned(g);
        }
        return;
    }
    leader = core_config_find(core_config(g->core), core_leader(g->core));
    if (leader == NULL || group_address_node(leader->address) != change->node) {
        return;
    }
    if (change->gone) {
        stand_leader_gone(g, leader->id, true);
    } else if (is_quiet) {
        stand_soon(g); /* it may have said something that was lost */
    }
}

void group_host_nodes(struct group_host *host, const struct transport_life *nodes, size_t n)
{
    struct change changes[TRANSPORT_PEERS_MAX];
    size_t n_changes = 0;

    host->now_stale = true;
    host_now(host);
    unconfirm_after_silence(host, nodes, n);
    for (size_t i = 0; i < n; i++) {
        const struct transport_life *before = nodes_life(host, nodes[i].node);
        if (before != NULL && before->degraded && !nodes[i].degraded) {
            host->degraded_ticks = 0; /* if the trouble was shared, this host is about to recover too */
        }
        if (before == NULL || before->lives != nodes[i].lives || before->silent != nodes[i].silent ||
            before->links != nodes[i].links) {
            changes[n_changes++] = (struct change){.node = nodes[i].node,
                                                   .gone = nodes[i].silent && before != NULL && !before->silent,
                                                   .relinked = before != NULL && before->links != nodes[i].links};
        }
    }
    memcpy(host->nodes, nodes, n * sizeof(*nodes));
    host->nodes_n = n;
    if (n_changes == 0) {
        return;
    }
    list_for_each (pos, &host->groups) {
        for (size_t i = 0; i < n_changes; i++) {
            follow_change(list_entry(pos, struct group, link), &changes[i]);
        }
        env_progress(host->env);
    }
}
