/* See listener_rule.h. */
#include "node/service/health/listener_rule.h"

#include <sys/param.h>

#include "proto/base/mutant.h"

#define SKEW_MS 4000     /* one client is active on different nodes at slightly different times */
#define ONSET_MS 12000   /* a fault begins up to so long before the probes show it */
#define REFUTED_MS 20000 /* clients that have succeeded and are idle for so long no longer outweigh new ones */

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
    if (e->here.arrived_ms > v.since_ms && !MUTANT(LISTENER_IGNORES_CLIENTS)) {
        return missed_new_ms > active_ms + REFUTED_MS ? LISTENER_DOUBT_ROUNDS : 0;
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
    bool is_used = e->now_ms - e->peers.used_ms <= LISTENER_USE_MS || MUTANT(UNUSED_LISTENER_RESIGNS);

    v.since_ms = MAX(last.since_ms, e->cleared_ms);
    uint32_t needed = e->suspicion != SUSPICION_NONE ? rounds_needed(e, v) : 0;

    v.doubts = needed > 0 ? MIN(last.doubts + 1, LISTENER_DOUBT_ROUNDS) : 0;
    v.is_faulty = is_used && needed > 0 && v.doubts >= needed;
    if (v.is_faulty) {
        v.since_ms = MAX(v.since_ms, e->here.arrived_ms); /* that client is outweighed */
    }
    return v;
}
