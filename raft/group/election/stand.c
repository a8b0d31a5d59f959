/* The node of a group's leader has died: its followers stand for election at once, and not only when their timers fire.
 *
 * They do so one after the other. Two replicas that stand at the same time each pass the other's pre-vote and then
 * split the votes, and the next try comes a whole election timeout later. The order differs from group to group, so the
 * new leaders spread over the nodes. */
#include <assert.h>

#include "proto/base/mutant.h"
#include "raft/env/env_progress.h"
#include "raft/group/internal.h"

static uint64_t place(uint64_t group, uint64_t replica)
{
    uint64_t x = group * UINT64_C(0x9e3779b97f4a7c15) ^ replica;

    x = (x ^ (x >> 32)) * UINT64_C(0xd6e8feb86659fd93);
    x = (x ^ (x >> 32)) * UINT64_C(0xd6e8feb86659fd93);
    return x ^ (x >> 32);
}

/* How many of the other voters stand before this replica. */
static uint32_t rank(const struct group *g, uint64_t dead)
{
    const struct core_config *config = core_config(g->core);
    uint32_t n = 0;

    for (uint32_t i = 0; i < config->n; i++) {
        const struct core_member *m = &config->members[i];
        n += m->role == CORE_VOTER && m->id != dead && m->id != g->replica &&
             place(g->id, m->id) < place(g->id, g->replica);
    }
    return n;
}

/* Whether nobody can win while this voter and the dead leader refuse. */
static bool is_needed(const struct group *g)
{
    size_t voters = core_config_voters(core_config(g->core));
    return voters - 2 < voters / 2 + 1;
}

void stand_soon(struct group *g)
{
    if (list_empty(&g->stand_link)) {
        list_push_back(&g->host->standing, &g->stand_link);
        env_wake(g->host->env);
    }
}

void stand_now(struct group *g)
{
    g->stand_ms = g->host->now_ms;
    g->stand_put_off = STAND_PUT_OFF_MAX;
    g->stand_term = core_term(g->core);
    stand_soon(g);
}

/* Another replica has noticed the death earlier, and this one has refused its pre-vote. Answer it again. */
static int answer_again(struct group *g)
{
    struct core_message m = {.type = CORE_VOTE,
                             .version = g->refused.version,
                             .from = g->refused.vote.candidate,
                             .to = g->replica,
                             .term = g->refused.term,
                             .vote = g->refused.vote};
    int rv = core_receive(g->core, &m, NULL);

    stand_after_vote(g, &m);
    return rv;
}

static bool votes(const struct group *g)
{
    const struct core_member *self = core_config_find(core_config(g->core), g->replica);

    return self != NULL && self->role == CORE_VOTER;
}

/* Stand @gaps after now, if this replica votes. */
static void stand_later(struct group *g, uint32_t gaps)
{
    if (!votes(g)) {
        return;
    }
    core_wait_again(g->core); /* its own timer must not upset the order */
    if (gaps == 0) {
        stand_now(g);
        return;
    }
    g->stand_ms = g->host->now_ms + gaps * STAND_GAP_MS;
    g->stand_put_off = 0;
    g->stand_term = core_term(g->core);
}

void stand_leader_gone(struct group *g, uint64_t leader, bool is_sure)
{
    bool refused = g->refused.at_ms != 0 && g->host->now_ms - g->refused.at_ms < STAND_GAP_MS;
    uint32_t before = rank(g, leader);
    bool is_in_use = !g->asleep;
    int rv = core_forget_dead_leader(g->core);

    if (is_sure) {
        stand_later(g, refused && before == 0 ? 1 : before);
    }
    if (is_in_use && !list_empty(&g->stand_link)) { /* clients wait for it: before those that slept */
        list_remove(&g->stand_link);
        list_push_front(&g->host->standing, &g->stand_link);
    }
    if (rv == 0 && refused) {
        rv = answer_again(g);
    }
    assert(rv == 0 || rv == ERR_SHUTDOWN);
    group_after(g);
}

/* It may have handed over, so its successor comes first. */
void stand_leader_resigned(struct group *g, const struct word *word)
{
    int rv;

    if (core_term(g->core) != word->term || MUTANT(NODE_LIVES_SO_LEADER_LIVES)) {
        return;
    }
    g->ended_term = word->term;
    if (core_role(g->core) != CORE_FOLLOWER || core_leader(g->core) != word->from) {
        return;
    }
    rv = core_forget_dead_leader(g->core);
    assert(rv == 0 || rv == ERR_SHUTDOWN);
    stand_later(g, rank(g, word->from) + 1);
    group_after(g);
}

void group_host_node_died(struct group_host *host, uint32_t node, bool is_sure)
{
    host->now_stale = true;
    host_now(host);
    list_for_each (pos, &host->groups) {
        struct group *g = list_entry(pos, struct group, link);
        const struct core_member *leader;
        env_progress(host->env);
        if (g->state != GROUP_OPEN || g->fail_err != 0 || core_role(g->core) != CORE_FOLLOWER) {
            continue;
        }
        leader = core_config_find(core_config(g->core), core_leader(g->core));
        if (leader != NULL && group_address_node(leader->address) == node) {
            stand_leader_gone(g, leader->id, is_sure);
        }
    }
}

/* Thousands of elections take longer than STAND_GAP_MS. While requests for votes keep coming, the replica that is first
 * in the order has probably not had its turn. */
static bool elections_are_queued(const struct group_host *host)
{
    return host_is_crowded(host) && (!list_empty(&host->standing) || host->now_ms - host->voted_ms < 2 * STAND_GAP_MS);
}

void stand_due(struct group *g)
{
    int rv;

    if (g->stand_ms == 0 || g->state != GROUP_OPEN || g->host->now_ms < g->stand_ms) {
        return;
    }
    /* Another replica was faster, or the owner's timer was. */
    if (core_role(g->core) != CORE_FOLLOWER || core_leader(g->core) != 0 || core_term(g->core) != g->stand_term) {
        g->stand_ms = 0;
        return;
    }
    if (resign_abstains(g)) {
        g->stand_ms = g->host->now_ms + STAND_GAP_MS; /* the group may cease to be covered */
        return;
    }
    if (g->stand_put_off < STAND_PUT_OFF_MAX && elections_are_queued(g->host)) {
        g->stand_put_off++;
        g->stand_ms = g->host->now_ms + STAND_GAP_MS;
        core_wait_again(g->core);
        return;
    }
    rv = core_stand(g->core);
    if (rv != ERR_BUSY) { /* else it stands when its entries are durable */
        g->stand_ms = 0;
    }
}

int stand_before_vote(struct group *g, const struct core_message *m)
{
    const struct core_member *leader = m->type == CORE_VOTE ? nodes_living_leader(g) : NULL;

    if (leader != NULL && leader->id == m->from && m->term > core_term(g->core) &&
        !MUTANT(NODE_LIVES_SO_LEADER_LIVES)) {
        return core_forget_dead_leader(g->core); /* who asks for votes does not lead */
    }
    core_keep_leader(g->core,
                     leader != NULL && !(g->asleep && MUTANT(SLEEPER_GOES_BY_TIMER)) && !MUTANT(STANDS_UNASKED));
    return 0;
}

/* Above 0: the candidate's log is longer than this replica's. Below 0: it is shorter. */
static int compare_logs(const struct group *g, const struct core_vote *vote)
{
    uint64_t last = core_last(g->core);
    uint64_t last_term = core_term_at(g->core, last);

    if (vote->last_term != last_term) {
        return vote->last_term > last_term ? 1 : -1;
    }
    return (vote->last_index > last) - (vote->last_index < last);
}

/* When a cut heals, two candidates get each other's requests at once, and each has voted for itself. One of them tries
 * again soon: the one with the longer log, or else the first in the order. */
static void break_tie(struct group *g, const struct core_message *m)
{
    int theirs = compare_logs(g, &m->vote);

    if (theirs < 0 || (theirs == 0 && place(g->id, g->replica) < place(g->id, m->from))) {
        g->tie_term = m->term;
        core_retry_within(g->core, STAND_GAP_MS);
    }
}

/* The rival's request can arrive before this candidate's own vote is durable, which starts its timer again (rule 24 of
 * raft/core). */
void stand_persisted(struct group *g)
{
    if (core_role(g->core) == CORE_CANDIDATE && core_term(g->core) == g->tie_term && !MUTANT(TIE_WAITS_FOR_TIMEOUT)) {
        core_retry_within(g->core, STAND_GAP_MS);
    }
    stand_due(g);
}

/* The other founders drop requests until they have opened their replicas. If this one waited for a whole timeout, one
 * of them would often win, and would have to hand over later. */
void stand_as_founder(struct group *g)
{
    if (g->founding_tries > 0 && core_role(g->core) == CORE_CANDIDATE && core_term(g->core) == 1) {
        g->founding_tries--;
        core_retry_within(g->core, FOUNDING_RETRY_MS);
    }
}

/* Founders open their replicas in any order, and drop all messages before that. Of the preferred replica and another
 * one, whichever opens later speaks first, so the first election waits for no timer. */
void stand_opened(struct group *g)
{
    const struct core_config *config = core_config(g->core);

    if (core_failed(g->core) || core_term(g->core) != 1 || core_last(g->core) != 1) {
        return;
    }
    if (g->founding_tries > 0) {
        int rv = core_stand(g->core);
        assert(rv == 0 || rv == ERR_SHUTDOWN); /* not ERR_BUSY: its one entry is durable */
        if (rv == 0) {
            stand_as_founder(g);
        }
        return;
    }
    for (uint32_t i = 0; i < config->n; i++) {
        if (config->members[i].id != g->replica) {
            word_say(g, WORD_OPENED, &config->members[i]);
        }
    }
}

/* The request is the core's own, and Raft allows a message to come twice. */
void stand_founder_opened(struct group *g, uint64_t replica)
{
    struct core_message m = {.type = CORE_VOTE,
                             .version = g->requested.version,
                             .from = g->replica,
                             .to = replica,
                             .term = g->requested.term,
                             .vote = g->requested.vote};

    if (!core_failed(g->core) && g->founding_tries > 0 && g->requested.term != 0 &&
        core_role(g->core) == CORE_CANDIDATE) {
        group_send(g->core, &m);
    }
}

void stand_node_returned(struct group *g)
{
    core_retry_within(g->core, (rank(g, 0) + 1) * STAND_GAP_MS);
    group_after(g);
}

void stand_after_vote(struct group *g, const struct core_message *m)
{
    if (m->type != CORE_VOTE) {
        return;
    }
    g->host->voted_ms = g->host->now_ms;
    if (g->back_off_ms != 0) {
        lull_end(g); /* another replica misses the leader, too */
    }
    if (!m->vote.pre_vote && core_role(g->core) == CORE_CANDIDATE && m->term == core_term(g->core)) {
        break_tie(g, m);
    }
    if (!m->vote.pre_vote || core_role(g->core) != CORE_FOLLOWER) {
        return;
    }
    if (core_leader(g->core) != 0) {
        g->refused.at_ms = g->host->now_ms;
        g->refused.version = m->version;
        g->refused.term = m->term;
        g->refused.vote = m->vote;
        /* The candidate may wait long only if this replica can stand in its place. */
        if (nodes_living_leader(g) != NULL && votes(g) && compare_logs(g, &m->vote) <= 0) {
            word_answer(g, WORD_LED, m->from);
        }
    } else if (is_needed(g) && compare_logs(g, &m->vote) < 0) {
        stand_now(g); /* nobody else can win */
    }
}

void stand_refused(struct group *g)
{
    if (core_role(g->core) != CORE_CANDIDATE || lull_lasts(g)) {
        return; /* several voters answer one request */
    }
    g->back_off_ms = g->back_off_ms == 0 ? REFUSED_FIRST_MS : 2 * g->back_off_ms;
    g->back_off_ms = g->back_off_ms < REFUSED_MAX_MS ? g->back_off_ms : REFUSED_MAX_MS;
    g->lull_ms = g->host->now_ms + g->back_off_ms;
}

void stand_turn(struct group_host *host)
{
    for (uint32_t n = 0; n < TURN_ELECTIONS && n < host->tick_messages && !list_empty(&host->standing); n++) {
        struct group *g = list_entry(list_pop_front(&host->standing), struct group, stand_link);
        if (g->state != GROUP_OPEN) {
            continue; /* it has lost its core while it waited */
        }
        group_wake(g);
        host->voted_ms = g->stand_ms != 0 ? host->now_ms : host->voted_ms;
        stand_due(g);
        group_after(g);
        env_progress(host->env);
    }
    if (!list_empty(&host->standing)) {
        env_wake(host->env);
    }
}
