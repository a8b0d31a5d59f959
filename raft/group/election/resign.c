/* See resign.h. A degraded replica still votes and replicates, so no group loses a member (I5). */
#include "raft/group/election/resign.h"

#include <assert.h>

#include "proto/base/mutant.h"
#include "raft/env/env_progress.h"
#include "raft/group/internal.h"

/* Whether the voters on other nodes that can lead are a majority. With fewer than three voters they never are.
 *
 * This node's own broken links can hide such voters. That matters if heartbeats still reach a majority but entries do
 * not: the replica would lead for ever, and commit nothing. Then each voter counts that has not reported a fault. */
static bool is_covered(const struct group *g)
{
    const struct core_config *config = core_config(g->core);
    size_t half = core_config_voters(config) / 2;
    size_t able = 0;
    size_t connected = 0;
    size_t without_fault = 0;

    for (uint32_t i = 0; i < config->n; i++) {
        const struct core_member *m = &config->members[i];
        const struct transport_life *life = nodes_life(g->host, group_address_node(m->address));
        if (m->role == CORE_VOTER && life != NULL) {
            able += life->can_lead;
            connected += life->lives;
            without_fault += !life->degraded;
        }
    }
    if (able + 1 > half && connected + 1 <= half && without_fault > half && !MUTANT(STUCK_LEADER_STAYS)) {
        return true;
    }
    return able > half || (config->n > 1 && MUTANT(RESIGNS_UNCOVERED));
}

/* The next turn ends its proposals with an unknown outcome (I4), and tells the followers (group_step_down()). */
static void resign_all(struct group_host *host)
{
    uint32_t n = 0;

    list_for_each (pos, &host->groups) {
        struct group *g = list_entry(pos, struct group, link);
        env_progress(host->env);
        if (g->state != GROUP_OPEN || g->fail_err != 0 || !group_still_leads(g) || !is_covered(g)) {
            continue;
        }
        group_unconfirm(g);
        int rv = core_resign(g->core, core_term(g->core) + 1);
        assert(rv == 0 || rv == ERR_SHUTDOWN);
        group_after(g);
        n++;
    }
    if (n > 0) {
        host->stats.resignations += n;
        log_event(host->env->logger, LOG_WARN, "leaders_resigned", "node=%u groups=%u", host->params.node, n);
    }
}

void group_skip_terms(struct group *g, uint64_t term)
{
    if (g->state != GROUP_OPEN || g->fail_err != 0 || !group_still_leads(g)) {
        return;
    }
    assert(term < core_term(g->core) + GROUP_TERM_REACH); /* the others would take it for a forced recovery */
    group_wake(g);
    group_unconfirm(g);
    int rv = core_resign(g->core, term);
    assert(rv == 0 || rv == ERR_SHUTDOWN);
    if (rv == 0) {
        stand_now(g);
    }
    group_after(g);
}

/* The wait also lets the other nodes notice if they have the same trouble, as when shared storage pauses. */
void group_host_degraded(struct group_host *host, bool degraded)
{
    host->degraded = degraded;
    host->degraded_ticks = degraded ? host->degraded_ticks + 1 : 0;
    if (host->degraded_ticks >= RESIGN_AFTER_MS / TRANSPORT_SIGNAL_MS &&
        host->degraded_ticks % (RESIGN_EVERY_MS / TRANSPORT_SIGNAL_MS) == 0) {
        resign_all(host);
    }
}

/* Its log is often the longest, so it would win again. */
bool resign_abstains(struct group *g)
{
    if (!g->host->degraded || core_role(g->core) == CORE_LEADER || !is_covered(g) || MUTANT(RESIGNED_LEADER_STANDS)) {
        return false;
    }
    if (g->abstained_ms == 0) {
        g->abstained_ms = g->host->now_ms;
    }
    return g->host->now_ms - g->abstained_ms < ABSTAIN_MS;
}

bool resign_skips_tick(struct group *g)
{
    if (!resign_abstains(g)) {
        return false;
    }
    int rv = core_forget_dead_leader(g->core); /* so that it votes for the others */

    assert(rv == 0 || rv == ERR_SHUTDOWN);
    core_wait_again(g->core);
    g->lull_ms = g->host->now_ms + CORE_HEARTBEAT_MS; /* a candidate's timer stays due */
    return true;
}

void resign_watch_commits(struct group *g)
{
    if (core_commit(g->core) >= g->commit_mark.index || g->commit_mark.ms < g->lead_ms) {
        g->commit_mark.index = core_last(g->core);
        g->commit_mark.ms = g->host->now_ms;
    } else if (g->host->now_ms >= g->commit_mark.ms + COMMIT_LATE_MS) {
        g->host->late_ms = g->host->now_ms;
    }
}

uint32_t group_stalled_voter(const struct group *g)
{
    if (g->host->now_ms < g->commit_mark.ms + COMMIT_STALLED_MS || g->commit_mark.ms < g->lead_ms ||
        core_commit(g->core) >= g->commit_mark.index) {
        return 0;
    }
    const struct core_config *config = core_config(g->core);
    uint32_t sick = 0;
    size_t healthy = 0;

    for (uint32_t i = 0; i < config->n; i++) {
        uint32_t node = group_address_node(config->members[i].address);
        const struct transport_life *life = nodes_life(g->host, node);
        if (config->members[i].role != CORE_VOTER) {
            continue;
        }
        if (life != NULL ? life->degraded : node == g->host->params.node && g->host->degraded) {
            sick = node;
        } else {
            healthy += nodes_lives(g->host, node);
        }
    }
    return healthy > core_config_voters(config) / 2 ? 0 : sick;
}

/* After a late entry has been committed, the next one needs COMMIT_LATE_MS and two timers to show. */
bool group_host_commits_late(const struct group_host *host)
{
    return host->late_ms != 0 && host->now_ms < host->late_ms + COMMIT_LATE_MS + 2 * (uint64_t)CORE_HEARTBEAT_MS;
}
