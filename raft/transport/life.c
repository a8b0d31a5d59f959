/* Whether a peer lives, is silent or has died.
 *
 * It has died when all connections to and from it have ended, and its port then refuses a connection. This is sure only
 * if the peer's side has closed one of the connections: a firewall can reset all of them and refuse new ones. It has
 * also died when it says hello with a higher boot number. */
#include "raft/transport/internal.h"

#include <stdlib.h>

#include "proto/base/mutant.h"

static bool connected(const struct peer *peer)
{
    for (int lane = 0; lane < LANES; lane++) {
        if (peer->in[lane] != NULL || (peer->out[lane] != NULL && peer->out[lane]->state == LINK_UP)) {
            return true;
        }
    }
    return false;
}

static void died(struct peer *peer, bool is_sure)
{
    struct transport *t = peer->t;

    log_event(t->env->logger, LOG_INFO, "peer_died", "node=%u boot=%llu sure=%d", peer->node,
              (unsigned long long)peer->life.boot, is_sure);
    peer->life.met = false;
    peer->life.died = true;
    peer->life.is_sure = is_sure;
    peer->life.refused_ms = env_now_ms(t->env);
    t->reports = true;
    env_wake(t->env);
}

static void on_probed(struct env *env, void *data, int status, struct env_conn *conn)
{
    struct attempt *attempt = data;
    struct peer *peer = attempt->peer;

    list_remove(&attempt->link);
    free(attempt);
    if (status == 0) {
        env_conn_close(env, conn, NULL, NULL);
    }
    if (peer == NULL || !peer->life.met || connected(peer)) {
        return;
    }
    if (status == 0) {
        dial_again(peer); /* it lives, or its port closes a little later than its connections */
    } else if (status == ERR_REFUSED) {
        died(peer, peer->life.closed_ms != 0 && peer->life.ended_ms - peer->life.closed_ms < CLOSED_TOGETHER_MS);
    }
}

/* Each probe has a socket of its own. If the peer's queue of new connections is full, an attempt hangs for a second. */
static void probe(struct peer *peer)
{
    struct transport *t = peer->t;
    struct attempt *attempt = calloc(1, sizeof(*attempt));

    if (attempt == NULL) {
        return;
    }
    attempt->t = t;
    attempt->peer = peer;
    attempt->probe = true;
    list_push_back(&t->attempts, &attempt->link);
    if (env_connect(t->env, peer->address, on_probed, attempt) != 0) {
        list_remove(&attempt->link);
        free(attempt);
    }
}

static void on_timer(struct timer *timer)
{
    struct peer *peer = container_of(timer, struct peer, life.timer);

    if (!peer->life.met || !peer->dialled || connected(peer) || peer->life.probes >= PROBES_MAX) {
        return;
    }
    peer->life.probes++;
    env_timer_start(peer->t->env, timer, PROBE_MS);
    probe(peer);
}

void life_init(struct peer *peer)
{
    timer_init(&peer->life.timer, on_timer);
}

void life_stop(struct peer *peer)
{
    env_timer_stop(peer->t->env, &peer->life.timer);
    list_for_each (node, &peer->t->attempts) {
        struct attempt *attempt = list_entry(node, struct attempt, link);
        if (attempt->probe && attempt->peer == peer) {
            attempt->peer = NULL;
        }
    }
}

void life_met(struct peer *peer, uint64_t boot)
{
    life_stop(peer); /* a refusal that is still on its way is older than this link */
    if (peer->life.met && boot > peer->life.boot) {
        died(peer, true);
    }
    if (boot != peer->life.boot) {
        peer->quality.report_ticks = 0;
        peer->quality.absences = 0;
    }
    peer->life.met = true;
    peer->life.boot = boot;
    peer->life.quiet_ms = 0;
    peer->life.unheard_ms = 0;
    peer->life.links++;
}

void life_closed(struct peer *peer)
{
    peer->life.closed_ms = env_now_ms(peer->t->env);
}

void life_link_ended(struct peer *peer)
{
    struct life *life = &peer->life;
    struct transport *t = peer->t;

    if (t->closing || !life->met || connected(peer)) {
        return;
    }
    if (MUTANT(RESET_IS_DEATH)) {
        died(peer, true);
        return;
    }
    life->ended_ms = env_now_ms(t->env);
    life->probes = 0;
    env_timer_start(t->env, &life->timer, PROBE_FIRST_MS);
}

/* A late answer counts too: between overloaded nodes all answers are late, and elections would only add to the load. */
void life_answered(struct peer *peer, uint64_t asked_ms)
{
    if (asked_ms == 0 || env_now_ms(peer->t->env) < asked_ms + peer->t->silent_ms || !MUTANT(LATE_PONG_IGNORED)) {
        peer->life.quiet_ms = 0;
    }
    peer->life.answered_ms = asked_ms > peer->life.answered_ms ? asked_ms : peer->life.answered_ms;
}

void life_heard(struct peer *peer)
{
    peer->life.unheard_ms = 0;
}

void life_tick(struct peer *peer, uint64_t elapsed_ms)
{
    peer->life.quiet_ms += elapsed_ms;
    peer->life.unheard_ms += elapsed_ms;
}

bool life_speaks(const struct peer *peer)
{
    return peer->life.unheard_ms < peer->t->silent_ms && peer->in[TRANSPORT_URGENT] != NULL &&
           peer->in[TRANSPORT_DATA] != NULL;
}

bool life_is_silent(const struct peer *peer)
{
    return peer->life.quiet_ms >= peer->t->silent_ms && peer->life.unheard_ms >= peer->t->silent_ms;
}

size_t transport_lives(const struct transport *t, struct transport_life *out, size_t max)
{
    size_t n = 0;

    for (const struct peer *peer = t->peers; peer != NULL && n < max; peer = peer->hh.next) {
        const struct life *life = &peer->life;
        bool answers = life->quiet_ms < t->silent_ms && transport_peer_up(t, peer->node);
        const struct link *urgent = peer->out[TRANSPORT_URGENT];
        const struct transport_report *report = quality_report(peer);
        bool degraded = report != NULL && report->degraded;
        bool can_lead = !degraded && life->quiet_ms < t->silent_ms && urgent != NULL && urgent->state == LINK_UP;
        out[n++] = (struct transport_life){.node = peer->node,
                                           .lives = answers && life_speaks(peer),
                                           .silent = life_is_silent(peer),
                                           .can_lead = can_lead,
                                           .degraded = degraded,
                                           .answered_ms = life->answered_ms,
                                           .links = life->links};
    }
    return n;
}

void transport_stands_still(struct transport *t, bool still)
{
    t->still = still;
}
