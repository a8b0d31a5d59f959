/* Which replicas are level: they have synced everything that was committed a while ago. A replica that only lacks what
 * is on its way counts, one that still copies the past does not. */
#include "raft/group/election/resign.h"
#include "raft/group/internal.h"

/* The index up to which a level replica has everything. 0: not known, because this leadership has just begun. */
static uint64_t level_index(struct group *g)
{
    struct group_level *l = &g->level;
    uint64_t now_ms;

    host_now(g->host);
    now_ms = g->host->now_ms;
    if (l->term != g->lead_term) {
        uint64_t commit = core_commit(g->core);
        *l = (struct group_level){
            .term = g->lead_term, .next = commit, .next_ms = now_ms, .commit = commit, .commit_ms = now_ms};
    } else if (now_ms >= l->next_ms + GROUP_LEVEL_MS || now_ms >= l->commit_ms + GROUP_LEVEL_MS) {
        l->index = now_ms >= l->commit_ms + GROUP_LEVEL_MS ? l->commit : l->next;
        l->next = l->commit;
        l->next_ms = now_ms;
    }
    return l->index;
}

void level_committed(struct group *g, uint64_t index)
{
    if (g->leading) {
        (void)level_index(g);
        g->level.commit = index;
        g->level.commit_ms = g->host->now_ms;
    }
}

bool group_is_level(struct group *g, uint64_t replica)
{
    uint64_t level = level_index(g);
    uint64_t match;

    if (!g->leading || core_failed(g->core) || nodes_replica_lost(g, replica)) {
        return false;
    }
    return replica == g->replica || (core_match(g->core, replica, &match) == 0 &&
                                     (match == core_last(g->core) || (level != 0 && match >= level)));
}

/* ---- for people, who ask at any time ----------------------------------------------------------------------------- */

static bool keeps_up(const struct group_peer *peer, uint64_t match)
{
    uint64_t now_ms = env_now_ms(peer->group->host->env);

    if (peer->lost) {
        return false;
    }
    if (match >= core_commit(peer->group->core)) {
        return true;
    }
    if (peer->copy.on || (peer->asked_ms != 0 && now_ms - peer->asked_ms >= GROUP_BEHIND_MS)) {
        return false;
    }
    if (match == 0) { /* a new leader waits for its first answer; a late vote clears @asked_ms */
        return peer->asked_ms != 0 || now_ms - peer->group->lead_ms < GROUP_BEHIND_MS;
    }
    return match >= peer->goal || now_ms - peer->goal_ms < GROUP_BEHIND_MS;
}

static void add_learner(struct group_health *h, const struct group_peer *peer, uint64_t match)
{
    const struct group_copy *c = &peer->copy;

    h->left_bytes += copy_left_bytes(peer, match);
    if (c->on) {
        h->bytes_per_s += c->bytes_per_s;
        h->incoming_bytes_per_s += c->incoming_bytes_per_s;
        h->vain_ms = c->vain_ms > h->vain_ms ? c->vain_ms : h->vain_ms;
        h->waits |= !copy_has_turn(peer) && c->bytes_per_s == 0;
    }
}

void group_health(struct group *g, struct group_health *out)
{
    const struct core_config *config;

    *out = (struct group_health){0};
    if (g->state != GROUP_OPEN || !group_still_leads(g)) {
        return;
    }
    config = core_config(g->core);
    out->stalled_by = group_stalled_voter(g);
    out->members = config->n;
    out->log_bytes = g->snapshots.log_bytes;
    for (uint32_t i = 0; i < config->n; i++) {
        const struct core_member *m = &config->members[i];
        const struct group_peer *peer = m->id != g->replica ? group_peer(g, m->id) : NULL;
        uint64_t match = 0;
        bool known = peer != NULL && core_match(g->core, m->id, &match) == 0;

        out->voters += m->role == CORE_VOTER;
        if (m->role == CORE_VOTER && m->id > out->newest_voter) {
            out->newest_voter = m->id;
        }
        if (known && peer->copy.on && peer->restarts > out->restarts && nodes_lives(g->host, peer->node)) {
            out->restarts = peer->restarts;
        }
        if (m->role != CORE_VOTER && known) {
            add_learner(out, peer, match);
        } else if (out->n_level < GROUP_VOTERS_MAX && (m->id == g->replica || (known && keeps_up(peer, match)))) {
            out->level[out->n_level++] = group_address_node(m->address);
        }
    }
}
