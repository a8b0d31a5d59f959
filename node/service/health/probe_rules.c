/* See probe_rules.h. */
#include "node/service/health/probe_rules.h"

#include <string.h>
#include <sys/param.h>

#include "proto/base/mutant.h"

#define MISSES_MAX (PROBE_FAULT_ROUNDS + 2) /* so that one bad round on the other nodes does not end a fault */

struct comparison {
    uint32_t probed;  /* neighbors that have the listener */
    uint32_t working; /* those of them on which it was reached */
    uint32_t failing; /* those on which it has not worked for long enough to be sure */
    uint32_t remote;  /* those at whose address any node but this one has answered */
};

/* Returns @n if no listener has this name. */
static size_t find_listener(Cairn__Native__ProbedListener *const *listeners, size_t n, const char *name)
{
    size_t i = 0;

    while (i < n && strcmp(listeners[i]->name, name) != 0) {
        i++;
    }
    return i;
}

/* The listener @name on the neighbors other than @except, in the last @rounds rounds. */
static struct comparison compare(const struct probe_peers *peers, const struct probe_peer *except, const char *name,
                                 uint32_t rounds)
{
    struct comparison c = {0};

    for (const struct probe_peer *p = peers->items; p < peers->items + peers->n; p++) {
        if (p == except || !p->is_neighbor || p->report == NULL) {
            continue;
        }
        size_t i = find_listener(p->report->listeners, p->report->n_listeners, name);
        if (i < p->report->n_listeners) {
            const struct probe_history *h = &p->history[i];
            bool is_misrouted = h->misrouted.rounds >= PROBE_FAULT_ROUNDS;
            bool works = h->was_reached && h->rounds <= rounds && !is_misrouted;

            c.probed++;
            c.working += works;
            c.failing += is_misrouted || h->rounds > PROBE_FAULT_ROUNDS;
            c.remote += h->was_reached || (h->misrouted.rounds > 0 && h->misrouted.node != peers->self);
        }
    }
    return c;
}

/* Neighbors probe each other. So if a network only divides them into groups, each sees the same as the other. */
static void choose_neighbors(struct probe_peers *peers)
{
    uint32_t n = 0;
    uint32_t below = 0;
    uint32_t rank = 0;

    for (const struct probe_peer *p = peers->items; p < peers->items + peers->n; p++) {
        n += p->report != NULL;
        below += p->report != NULL && p->node < peers->self;
    }
    for (struct probe_peer *p = peers->items; p < peers->items + peers->n; p++) {
        p->is_neighbor = false;
        if (p->report != NULL) {
            uint32_t ahead = (rank + n - below) % n; /* 0: it is the next one after this node */
            p->is_neighbor = ahead < PROBE_NEIGHBORS || ahead + PROBE_NEIGHBORS >= n;
            rank++;
        }
        if (!p->is_neighbor) {
            memset(p->history, 0, sizeof p->history);
        }
    }
}

/* Whether a peer that takes part says nothing about its listeners at present. */
static bool lacks_reports(const struct probe_peers *peers)
{
    bool lacks = false;

    for (const struct probe_peer *p = peers->items; p < peers->items + peers->n; p++) {
        lacks |= p->report != NULL ? p->report->n_listeners == 0 : p->is_away;
    }
    return lacks;
}

/* Without another node to compare with, as while that one restarts, only a listener that has worked and now
 * refuses or drops connections counts. If the fault is in this node's network instead, the clients refute it. */
static void count_miss(const struct probe_peers *peers, struct probe_peer *p, size_t i)
{
    struct probe_history *h = &p->history[i];
    struct comparison others = compare(peers, p, p->report->listeners[i]->name, 1);
    bool is_blocked = h->failure.outcome == PROBE_REFUSED || h->failure.outcome == PROBE_TIMEOUT;
    bool has_closed = others.probed == 0 && (p->was_reached >> i & 1) != 0 && is_blocked;

    if (others.working > 0 || has_closed || MUTANT(PROBE_WITHOUT_COMPARISON)) {
        h->misses = MIN(h->misses + 1, MISSES_MAX);
    } else if (others.probed > 0) {
        h->misses -= h->misses > 0;
        p->was_reached &= ~(1U << i);
    }
}

static void count_round(struct probe_peer *p, size_t i)
{
    struct probe_history *h = &p->history[i];

    if (h->was_reached && h->rounds == 0) {
        p->was_reached |= 1U << i;
    }
    h->rounds++;
    if (h->misrouted.is_new) {
        h->misrouted.is_new = false;
        h->misrouted.rounds++;
        h->misrouted.calm_rounds = 0;
    } else if (++h->misrouted.calm_rounds >= PROBE_CALM_ROUNDS) {
        h->misrouted.rounds = 0;
    }
}

void probe_rules_next_round(struct probe_peers *peers)
{
    choose_neighbors(peers);
    for (struct probe_peer *p = peers->items; p < peers->items + peers->n; p++) {
        for (size_t i = 0; p->is_neighbor && i < p->report->n_listeners; i++) {
            count_round(p, i);
        }
    }
    for (struct probe_peer *p = peers->items; p < peers->items + peers->n; p++) {
        for (size_t i = 0; p->is_neighbor && i < p->report->n_listeners; i++) {
            if (p->history[i].rounds > 1) {
                count_miss(peers, p, i);
            }
        }
    }
}

void probe_rules_record(struct probe_history *history, struct probe_result result)
{
    if (result.outcome == PROBE_REACHED || (result.outcome == PROBE_OTHER_NODE && MUTANT(PROBE_ACCEPTS_ANY_NODE))) {
        *history = (struct probe_history){.was_reached = true, .misrouted = history->misrouted};
        return;
    }
    history->failure = result;
    if (result.outcome == PROBE_OTHER_NODE) {
        history->misrouted.node = result.answered_node;
        history->misrouted.is_new = true;
    }
}

bool probe_rules_is_due(const struct probe_peers *peers, const struct probe_peer *peer, size_t i)
{
    uint32_t rounds = peer->history[i].rounds;

    return peer->is_neighbor &&
           (rounds < PROBE_RETRY_ROUNDS || rounds % PROBE_RETRY_ROUNDS == 0 ||
            (peer->history[i].misrouted.rounds > 0 && peer->history[i].misrouted.node != peers->self) ||
            compare(peers, peer, peer->report->listeners[i]->name, PROBE_FAULT_ROUNDS).working > 0);
}

struct probe_result probe_rules_result(const struct probe_peer *peer, size_t i)
{
    const struct probe_history *h = &peer->history[i];

    if (h->misrouted.rounds >= PROBE_FAULT_ROUNDS) {
        return (struct probe_result){PROBE_OTHER_NODE, h->misrouted.node};
    }
    if (h->misses >= PROBE_FAULT_ROUNDS) {
        return h->failure.outcome != PROBE_NONE ? h->failure : (struct probe_result){.outcome = PROBE_TIMEOUT};
    }
    return (struct probe_result){.outcome =
                                     h->was_reached && h->rounds <= PROBE_FAULT_ROUNDS ? PROBE_REACHED : PROBE_NONE};
}

bool probe_rules_is_misrouted(const struct probe_peer *peer, const char *name)
{
    size_t i = find_listener(peer->report->listeners, peer->report->n_listeners, name);

    return i < peer->report->n_listeners && peer->history[i].misrouted.rounds > 0;
}

/* An answer of another node counts even if some probes succeed, as behind a load balancer. The exception is a peer that
 * has answered itself while no probe of this node leaves its machine either, as with "localhost" in containers. A
 * suspicion ends only if a peer reaches the listener, or if it fails on all nodes. */
struct probe_result probe_rules_suspect(const struct probe_peers *peers, const char *name, struct probe_result last)
{
    struct comparison own = compare(peers, NULL, name, PROBE_FAULT_ROUNDS);
    struct probe_result found = {0};

    for (const struct probe_peer *p = peers->items; p < peers->items + peers->n; p++) {
        size_t at = p->report != NULL ? find_listener(p->report->results, p->report->n_results, name) : 0;
        if (p->report == NULL || at == p->report->n_results) {
            continue;
        }
        struct probe_result result = {(enum probe_outcome)p->report->results[at]->outcome,
                                      p->report->results[at]->answered_node};

        if (result.outcome == PROBE_OTHER_NODE) {
            if (result.answered_node != p->node || own.remote > 0) {
                return result;
            }
        } else if (result.outcome == PROBE_REACHED || found.outcome == PROBE_NONE) {
            found = result;
        }
    }
    bool fails_everywhere = own.failing == own.probed && !lacks_reports(peers);

    return found.outcome == PROBE_NONE && probe_has_failed(last.outcome) && !fails_everywhere ? last : found;
}
