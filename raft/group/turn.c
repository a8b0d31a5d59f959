/* What a group does at the end of a turn: follow the core's state, apply, submit. Also restarts a core that has
 * failed. */
#include "proto/base/mutant.h"
#include "raft/group/internal.h"
#include "raft/wal/wal.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* ---- callbacks of the core: record and wake ---- */

static void on_commit(struct core *core, uint64_t index)
{
    group_stir(core_data(core));
    level_committed(core_data(core), index);
    group_dirty(core_data(core));
}

static void on_state_changed(struct core *core)
{
    struct group *g = core_data(core);

    g->state_changed = true;
    group_wake(g);
    lull_end(g);
    group_dirty(g);
}

const struct core_ops group_core_ops = {
    .persist = group_persist,
    .send = group_send,
    .commit = on_commit,
    .state_changed = on_state_changed,
};

bool group_still_leads(const struct group *g)
{
    return g->leading && core_role(g->core) == CORE_LEADER && core_term(g->core) == g->lead_term;
}

/* ---- after the core has changed ---- */

void group_after(struct group *g)
{
    if (g->state == GROUP_OPEN && core_failed(g->core)) {
        g->state = GROUP_BROKEN;
    }
    if (g->state == GROUP_BROKEN) {
        group_dirty(g);
        return;
    }
    if (g->state == GROUP_OPEN) {
        if (!g->asleep) {
            uint64_t due_ms = core_timeout_ms(g->core);
            if (g->lull_ms == 0) {
                lull_plan(g); /* thousands of groups should not be looked at again soon after their batches */
            }
            wheel_file(g, due_ms > g->lull_ms ? due_ms : g->lull_ms);
        } else if (g->snapshots.changed) {
            wheel_file(g, g->host->now_ms + CORE_HEARTBEAT_MS); /* group_timer() tries again to cut the log */
        }
        if (g->stand_ms != 0) {
            wheel_file(g, g->stand_ms);
        }
    }
}

void group_timer(struct group *g)
{
    struct group_host *host = g->host;
    int rv;

    if (g->state == GROUP_BROKEN) {
        group_dirty(g);
        return;
    }
    if (g->state != GROUP_OPEN) {
        return;
    }
    if (!g->asleep) {
        lull_elected(g);
        lull_plan(g);
    }
    if (!g->asleep && !lull_lasts(g) && core_timeout_ms(g->core) <= host->now_ms && !words_ask_leader(g) &&
        !resign_skips_tick(g)) {
        if (nodes_majority_lives(g)) {
            core_keep_leading(g->core); /* on a busy machine answers are late */
        }
        rv = core_tick(g->core);
        assert(rv == 0 || rv == ERR_SHUTDOWN);
        (void)rv;
        if (!core_failed(g->core)) {
            stand_as_founder(g);
            sleep_try(g);
        }
    }
    if (g->leading) {
        resign_watch_commits(g);
    }
    feed_check(g);
    stand_due(g);
    if (g->sealed != NULL) {
        sealed_fetch(g);
    }
    if (g->repair != NULL) {
        repair_timer(g);
    }
    /* A hand-over may have ended, a read must be retried, or the log can be cut now. */
    if (g->snapshots.changed || !list_empty(&g->queued) || !list_empty(&g->barriers) ||
        g->applied < core_commit(g->core)) {
        group_dirty(g);
    }
    group_after(g);
}

/* ---- the turn ---- */

void group_step_down(struct group *g, int submitted, int queued)
{
    if (g->leading) {
        words_stopped_leading(g);
        g->leading = false;
        g->ready = false;
        g->ops->leadership(g->data, false, false, g->lead_term);
    }
    proposals_end(g, submitted, queued);
    assert(g->uncommitted_bytes == 0 && list_empty(&g->barriers) && list_empty(&g->barriers_pending));
}

/* As far as this replica knows: a leader that has applied an entry of its own term serves requests. */
static bool leader_serves(const struct group *g)
{
    return core_leader(g->core) == g->replica ? g->ready : core_term_at(g->core, g->applied) == core_term(g->core);
}

/* Clients go to the leader that nodes name. So a new leader is named only when it can serve them. */
static void tell_leader(struct group *g)
{
    struct group_host *host = g->host;
    uint64_t leader = core_leader(g->core);
    const struct core_member *member = leader != 0 ? core_config_find(core_config(g->core), leader) : NULL;
    uint32_t node = member != NULL && leader_serves(g) ? group_address_node(member->address) : 0;
    uint64_t term = core_term(g->core);

    g->leader_told = leader == 0 || node != 0;
    if (node == g->hint_node && (term == g->hint_term || node == 0)) {
        return;
    }
    g->hint_node = node;
    g->hint_term = term;
    if (host->params.leader != NULL) {
        host->params.leader(host->params.data, g, term, node);
    }
}

static void follow_state(struct group *g)
{
    g->state_changed = false;
    if (g->leading && !group_still_leads(g)) {
        group_step_down(g, MUTANT(DEFINITE_FOR_UNKNOWN) ? ERR_NOT_LEADER : ERR_UNKNOWN_OUTCOME, ERR_NOT_LEADER);
    }
    if (!g->leading && core_role(g->core) == CORE_LEADER) {
        assert(list_empty(&g->queued) && list_empty(&g->pending));
        g->leading = true;
        g->ready = false;
        g->confirmed = true; /* a quorum has just elected it */
        g->host->stats.elections_won++;
        assert(core_term(g->core) >= g->lead_term);
        g->lead_term = core_term(g->core);
        g->lead_ms = env_now_ms(g->host->env);
        g->abstained_ms = 0;
        g->lead_index = core_last(g->core);
        g->ops->leadership(g->data, true, false, g->lead_term);
    }
    feed_check(g);
    g->leader_told = false;
}

void group_unconfirm(struct group *g)
{
    g->confirmed = false;
    g->confirm_index = core_last(g->core) + 1;
}

static void check_ready(struct group *g)
{
    if (!group_still_leads(g)) {
        return;
    }
    if (!g->confirmed && g->applied >= g->confirm_index) {
        g->confirmed = true;
    }
    /* Ready when the last applied entry is of its own term: then all entries of earlier terms are applied (Raft 8).
     * After a restart, a single voter leads again in the same term, so the term alone is not enough: it must also have
     * applied everything that was in the log when it won. */
    if (!g->ready && ((core_leader_ready(g->core) && core_term_at(g->core, g->applied) == g->lead_term &&
                       g->applied >= g->lead_index) ||
                      MUTANT(SERVE_BEFORE_OWN_TERM))) {
        g->ready = true;
        g->ops->leadership(g->data, true, true, g->lead_term);
    }
}

static void fail(struct group *g)
{
    char quoted[ERRMSG_SIZE];
    const char *text = g->fail_text != NULL ? g->fail_text : err_text(g->fail_err);

    log_event(g->host->env->logger, LOG_ERROR, "replica_failed", "group=%llu replica=%llu error=%s text=%s",
              (unsigned long long)g->id, (unsigned long long)g->replica, err_name(g->fail_err),
              log_quote(quoted, sizeof(quoted), text));
    g->state = GROUP_FAILED;
    group_step_down(g, ERR_UNKNOWN_OUTCOME, ERR_NOT_LEADER);
    g->generation++;
    core_close(g->core);
    g->core = NULL;
    snapshots_stop(g);
    install_stop(g);
    wheel_remove(g);
    load_drop(g);
    peers_clear(g);
    apply_drop(g);
    if (g->hint_node == g->host->params.node && g->host->params.leader != NULL) {
        g->hint_node = 0; /* no later turn tells that it has stopped leading */
        g->host->params.leader(g->host->params.data, g, g->hint_term, 0);
    }
    g->ops->failed(g->data, g->fail_err, text);
}

/* Close the core at once. When all its writes are durable, a new one starts from them (rule 20 of raft/core). */
static void mend(struct group *g)
{
    if (g->core != NULL) {
        log_event(g->host->env->logger, LOG_WARN, "core_reopened", "group=%llu replica=%llu times=%u",
                  (unsigned long long)g->id, (unsigned long long)g->replica, g->reopened + 1);
        group_step_down(g, ERR_UNKNOWN_OUTCOME, ERR_NOT_LEADER);
        group_wake(g);
        lull_end(g);
        g->generation++;
        core_close(g->core);
        g->core = NULL;
        g->host->stats.reopened++;
        snapshots_stop(g);
        install_stop(g);
        peers_clear(g);
        apply_drop(g);
        g->founding_tries = 0;
        if (++g->reopened > REOPEN_MAX) {
            group_fail(g, ERR_CORRUPT, "the Raft core fails again and again");
            return;
        }
    } else if (list_empty(&g->writes)) {
        load_start(g);
        return;
    }
    wheel_file(g, g->host->now_ms + 1);
}

void group_fail(struct group *g, int err, const char *text)
{
    if (g->fail_err != 0) {
        return;
    }
    g->fail_err = err;
    g->fail_text = strdup(text);
    group_dirty(g);
}

void group_damaged(struct group *g, const char *text)
{
    wal_group_damage(g->host->wal, g->wal);
    group_fail(g, ERR_CORRUPT, text);
}

void group_turn(struct group *g, uint32_t *budget)
{
    assert(!g->in_turn);
    g->in_turn = true;
    if (g->fail_err != 0) {
        if (g->state != GROUP_FAILED) {
            fail(g);
        }
        goto out;
    }
    if (g->state == GROUP_BROKEN) {
        mend(g);
        goto out;
    }
    if (g->state != GROUP_OPEN) {
        goto out;
    }
    if (g->state_changed) {
        follow_state(g);
    }
    if (!g->leading) {
        extract_learn_commit(g);
    }
    if (!group_apply(g, budget)) {
        group_dirty(g);
    }
    if (g->fail_err != 0) {
        group_dirty(g);
        goto out;
    }
    barriers_applied(g);
    check_ready(g);
    if (!g->leader_told) {
        tell_leader(g);
    }
    install_check(g);
    snapshots_turn(g);
    readers_turn(g);
    group_submit(g);
    sleep_turn(g);
    group_after(g);
out:
    g->in_turn = false;
}
