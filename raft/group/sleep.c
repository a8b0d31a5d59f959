/* Groups without work sleep: their cores are not ticked, and they send nothing.
 *
 * A leader without work says so to its followers. Each one sleeps if it has everything that the leader has, durable
 * and committed. When all have answered, the leader sleeps. After that, the followers go by the leader's node
 * (nodes.c).
 *
 * If thousands of groups get a batch now and then, none sleeps, and their heartbeats cost more than their batches. So
 * on a crowded host a lull follows each batch, barrier and election: the cores are not ticked, though nobody has
 * agreed on it. Whatever wakes a sleeper also ends a lull, except the commit that is expected in it. */
#include "proto/base/mutant.h"
#include "raft/group/internal.h"

/* Whether nothing is under way here, and all entries are durable, committed and applied. */
static bool is_idle(const struct group *g)
{
    const struct group_snapshots *s = &g->snapshots;
    uint64_t last = core_last(g->core);

    return list_empty(&g->queued) && list_empty(&g->pending) && list_empty(&g->barriers) &&
           list_empty(&g->barriers_pending) && list_empty(&g->writes) && list_empty(&g->ios) && g->install == NULL &&
           s->taking == NULL && !s->changed && g->stand_ms == 0 && last > 0 && core_stored(g->core) == last &&
           core_config_committed(g->core) && !core_installing(g->core) &&
           ((core_commit(g->core) == last && g->applied == last) || MUTANT(SLEEP_WITHOUT_COMMIT_INDEX));
}

static bool member_has_all(struct group *g, const struct core_member *m)
{
    uint64_t match;

    return core_match(g->core, m->id, &match) == 0 && match == core_last(g->core) &&
           core_catch_up_status(g->core, m->id) != CORE_CATCH_UP_RUNNING;
}

/* Whatever it lacks is on its way, or waits only for the window. */
static bool member_gets_all(struct group *g, const struct core_member *m)
{
    const struct group_peer *peer = group_peer(g, m->id);

    return peer != NULL && feed_is_complete(peer);
}

/* Whether all members on living nodes are @content, and are most of the voters. A leader that refuses records for their
 * full logs needs its heartbeats: only the answers tell it that there is room again. */
static bool members_need_no_heartbeat(struct group *g, bool (*content)(struct group *g, const struct core_member *m))
{
    const struct core_config *config = core_config(g->core);

    for (uint32_t i = 0; i < config->n; i++) {
        const struct core_member *m = &config->members[i];
        const struct transport_life *life = nodes_life(g->host, group_address_node(m->address));
        if (m->id == g->replica || life == NULL || life->silent) {
            continue;
        }
        if (!life->lives || !content(g, m)) {
            return false;
        }
    }
    return nodes_majority_lives(g) && group_full_voter(g) == 0;
}

static bool may_sleep(struct group *g)
{
    uint64_t after_ms = host_is_crowded(g->host) ? SLEEP_CROWDED_AFTER_MS : SLEEP_AFTER_MS;

    return !g->wakeful && group_still_leads(g) && g->ready && g->host->now_ms - g->worked_ms >= after_ms &&
           core_transferee(g->core) == 0 && g->host->now_ms >= g->snapshots.held_ms && is_idle(g) &&
           members_need_no_heartbeat(g, member_has_all);
}

/* The leader sleeps when everybody on a living node does. */
static void fall_asleep(struct group *g)
{
    const struct core_config *config = core_config(g->core);

    for (uint32_t i = 0; i < config->n; i++) {
        const struct core_member *m = &config->members[i];
        const struct group_peer *peer = m->id != g->replica ? group_peer(g, m->id) : NULL;
        if (m->id != g->replica && nodes_lives(g->host, group_address_node(m->address)) &&
            (peer == NULL || !peer->asleep)) {
            return;
        }
    }
    assert(g->ready && g->uncommitted_bytes == 0 && g->install == NULL);
    g->asleep = true;
    core_rest(g->core);
}

void sleep_try(struct group *g)
{
    const struct core_config *config = core_config(g->core);

    g->sleepy = may_sleep(g);
    for (uint32_t i = 0; i < config->n && g->sleepy; i++) {
        const struct core_member *m = &config->members[i];
        if (m->id != g->replica && nodes_lives(g->host, group_address_node(m->address))) {
            word_say(g, WORD_SLEEP, m);
        }
    }
    if (g->sleepy) {
        fall_asleep(g); /* a group of one has nobody to ask */
    }
}

void sleep_asked(struct group *g, const struct word *word)
{
    const struct core_member *leader = nodes_living_leader(g);

    if (leader != NULL && leader->id == word->from && core_term(g->core) == word->term &&
        core_last(g->core) == word->last) {
        g->sleepy = true;
        group_dirty(g); /* the heartbeat before this word may have brought entries to apply */
    }
}

void sleep_turn(struct group *g)
{
    const struct core_member *leader;

    if (!g->sleepy || g->leading) {
        return;
    }
    g->sleepy = false;
    leader = nodes_living_leader(g);
    if (leader != NULL && is_idle(g)) {
        g->asleep = true;
        word_say(g, WORD_ASLEEP, leader);
    }
}

void sleep_answered(struct group *g, const struct word *word)
{
    struct group_peer *peer = group_peer(g, word->from);

    if (peer != NULL && !g->asleep && g->sleepy && core_term(g->core) == word->term &&
        core_last(g->core) == word->last && may_sleep(g)) {
        peer->asleep = true;
        fall_asleep(g);
    }
}

bool host_is_crowded(const struct group_host *host)
{
    return host->table.n >= (host->params.crowd_groups != 0 ? host->params.crowd_groups : CROWD_GROUPS);
}

void lull_end(struct group *g)
{
    g->batch_ms = 0;
    g->lull_ms = 0;
    g->back_off_ms = 0;
}

void lull_written(struct group *g, const struct core_write *write)
{
    const struct entry *last = write->n > 0 ? write->entries[write->n - 1] : NULL;

    lull_end(g);
    if (last != NULL && (last->kind == ENTRY_BATCH || (last->kind == ENTRY_BARRIER && !g->wakeful)) &&
        host_is_crowded(g->host)) {
        g->batch_ms = g->host->now_ms;
    }
}

/* At the first timer after an election. Otherwise the thousands of groups of a new topic or of a dead node would each
 * send heartbeats for seconds before they sleep. */
void lull_elected(struct group *g)
{
    uint64_t term = core_term(g->core);
    uint64_t last = core_last(g->core);

    if (g->lull_term == term || g->wakeful || !host_is_crowded(g->host) || core_term_at(g->core, last) != term ||
        (g->leading ? !g->ready : core_leader(g->core) == 0)) {
        return;
    }
    g->lull_term = term;
    if (g->batch_ms == 0 && (!g->leading || last == g->lead_index)) {
        g->batch_ms = g->host->now_ms;
    }
}

/* When a leader's lull ends, as things stand. Late answers are no reason for heartbeats: on a busy machine these would
 * make the answers later still. */
static uint64_t leader_lull_end_ms(struct group *g)
{
    if (!group_still_leads(g) || core_transferee(g->core) != 0) {
        return 0;
    }
    if (members_need_no_heartbeat(g, member_has_all)) {
        return g->batch_ms + LULL_MS;
    }
    return members_need_no_heartbeat(g, member_gets_all) ? g->batch_ms + LOST_MS : 0;
}

void lull_plan(struct group *g)
{
    if (g->batch_ms != 0 && g->leading) {
        g->lull_ms = leader_lull_end_ms(g);
    } else if (g->batch_ms != 0) {
        g->lull_ms = nodes_living_leader(g) != NULL ? g->batch_ms + LULL_FOLLOWER_MS : 0;
    }
}

bool lull_lasts(const struct group *g)
{
    return g->host->now_ms < g->lull_ms;
}

void group_stir(struct group *g)
{
    host_now(g->host);
    g->worked_ms = g->host->now_ms;
    if (!g->asleep && !g->sleepy) {
        return;
    }
    g->sleepy = false;
    for (struct group_peer *peer = g->peers; peer != NULL; peer = peer->next) {
        peer->asleep = false;
    }
    if (g->asleep) {
        g->asleep = false;
        g->asks = 0;
        core_wait_again(g->core);
        group_dirty(g); /* group_after() starts the timer again */
    }
}

void group_wake(struct group *g)
{
    group_stir(g);
    if (g->batch_ms != 0) {
        lull_end(g);
        core_wait_again(g->core); /* it has missed no heartbeats */
        group_dirty(g); /* group_after() starts the timer again */
    }
}
