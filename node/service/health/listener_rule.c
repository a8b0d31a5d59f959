/* See listener_rule.h. */
#include "node/service/health/listener_rule.h"

#include <sys/param.h>

#include "proto/base/mutant.h"

#define SKEW_MS 4000     /* one client is active on different nodes at slightly different times */
#define ONSET_MS 12000   /* a fault begins up to so long before the probes show it */
#define REFUTED_MS 20000 /* clients that have succeeded and are idle for so long no longer outweigh new ones */
#define JITTER_MS 1000   /* two reports of one event differ by less */
/* A client that cannot reach its leader asks for it again: librdkafka every second, Java after each failed attempt to
 * connect, which takes up to 36 s. Other clients ask every few minutes. */
#define RETRY_GAP_MS 40000
#define RETRIES 4
#define STEADY_MS 300000 /* a steady stream of new clients hides the retries, so it counts itself after this time */

static struct listener_referrals count_referrals(const struct listener_evidence *e, struct listener_referrals r)
{
    int64_t gap_ms = e->referred_ms - r.last_ms;

    if (gap_ms > RETRY_GAP_MS || e->referred_ms <= MAX(e->here.arrived_ms, e->here.used_ms) + REFUTED_MS) {
        return (struct listener_referrals){.last_ms = MAX(e->referred_ms, 0), .steady_ms = MAX(e->referred_ms, 0)};
    }
    if (gap_ms >= JITTER_MS) {
        r.last_ms = e->referred_ms;
        r.steady_ms = gap_ms > 2 * (int64_t)SKEW_MS ? e->referred_ms : r.steady_ms;
        r.retries += e->referred_ms > e->peers.arrived_ms + SKEW_MS;
    }
    return r;
}

/* The rounds for which the evidence must last. 0: it is not against the listener. */
static uint32_t rounds_needed(const struct listener_evidence *e, struct listener_verdict v)
{
    int64_t active_ms = MAX(e->here.arrived_ms, e->here.used_ms);
    /* A client that was sent here and, if this node can see that, has failed. */
    int64_t missed_ms = e->suspicion == SUSPICION_DIFFERENCE ? MIN(e->referred_ms, e->failed_ms) : e->referred_ms;
    int64_t missed_new_ms = MIN(missed_ms, e->peers.arrived_ms);

    if (e->suspicion == SUSPICION_ADDRESS) {
        return 1;
    }
    /* Clients have refuted the suspicion. One that is told of this node may need only the others,
     * so it takes two signs. */
    if (e->here.arrived_ms > v.since_ms && !MUTANT(LISTENER_IGNORES_CLIENTS)) {
        bool keeps_asking = v.referrals.retries >= RETRIES || v.referrals.last_ms - v.referrals.steady_ms >= STEADY_MS;
        bool is_new = missed_new_ms > active_ms + REFUTED_MS;
        bool is_seen_failing = e->suspicion == SUSPICION_DIFFERENCE && missed_ms > active_ms + REFUTED_MS;

        return keeps_asking + is_new + is_seen_failing >= 2 ? LISTENER_DOUBT_ROUNDS : 0;
    }
    /* A node that has resigned is not named to clients, so the lack of further evidence means nothing. */
    if (v.is_faulty) {
        return 1;
    }
    /* Its clients have fallen silent together with the probes, while those of the peers go on. */
    if (e->suspicion == SUSPICION_PROBES && e->here.used_ms > v.since_ms - ONSET_MS &&
        e->peers.used_ms > e->here.used_ms + SKEW_MS) {
        return 1;
    }
    /* Old connections may outlive a fault, so they do not outweigh a new client that does not arrive. */
    bool is_missed = missed_new_ms > v.since_ms || missed_ms > MAX(active_ms + SKEW_MS, v.since_ms - ONSET_MS);

    return is_missed || e->suspicion == SUSPICION_LACK ? LISTENER_DOUBT_ROUNDS : 0;
}

struct listener_verdict listener_rule(const struct listener_evidence *e, struct listener_verdict last)
{
    struct listener_verdict v = last;
    int64_t use_ms = last.is_faulty ? LISTENER_HOLD_MS : LISTENER_USE_MS;
    bool is_used = e->now_ms - e->peers.used_ms <= use_ms || MUTANT(UNUSED_LISTENER_RESIGNS);

    v.referrals = count_referrals(e, last.referrals);
    v.since_ms = MAX(last.since_ms, e->cleared_ms);
    uint32_t needed = e->suspicion != SUSPICION_NONE ? rounds_needed(e, v) : 0;

    v.doubts = needed > 0 ? MIN(last.doubts + 1, LISTENER_DOUBT_ROUNDS) : 0;
    v.is_faulty = is_used && needed > 0 && v.doubts >= needed;
    if (v.is_faulty) {
        v.since_ms = MAX(v.since_ms, e->here.arrived_ms); /* that client is outweighed */
    }
    return v;
}
