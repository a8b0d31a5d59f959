/* See probe_rules.h. */
#include "node/service/health/probe_rules.h"

#include <string.h>
#include <sys/param.h>

#include "proto/base/mutant.h"

#define MISSES_MAX (PROBE_FAULT_ROUNDS + 2) /* so that one bad round on the other nodes does not end a fault */

struct comparison {
    uint32_t probed;  /* neighbors that have the listener */
    uint32_t working; /* those of them on which it was reached */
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
            c.probed++;
            c.working += p->history[i].was_reached && p->history[i].rounds <= rounds;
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

/* Without another node to compare with, as while that one restarts, the count stays as it is. */
static void count_miss(const struct probe_peers *peers, struct probe_peer *p, size_t i)
{
    struct probe_history *h = &p->history[i];
    struct comparison others = compare(peers, p, p->report->listeners[i]->name, 1);

    if (others.working > 0 || MUTANT(PROBE_WITHOUT_COMPARISON)) {
        h->misses = MIN(h->misses + 1, MISSES_MAX);
    } else if (others.probed > 0 && h->misses > 0) {
        h->misses--;
    }
}

void probe_rules_next_round(struct probe_peers *peers)
{
    choose_neighbors(peers);
    for (struct probe_peer *p = peers->items; p < peers->items + peers->n; p++) {
        for (size_t i = 0; p->is_neighbor && i < p->report->n_listeners; i++) {
            p->history[i].rounds++;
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
        *history = (struct probe_history){.was_reached = true};
    } else {
        history->failure = result;
    }
}

bool probe_rules_is_due(const struct probe_peers *peers, const struct probe_peer *peer, size_t i)
{
    uint32_t rounds = peer->history[i].rounds;

    return peer->is_neighbor &&
           (rounds < PROBE_RETRY_ROUNDS || rounds % PROBE_RETRY_ROUNDS == 0 ||
            compare(peers, peer, peer->report->listeners[i]->name, PROBE_FAULT_ROUNDS).working > 0);
}

struct probe_result probe_rules_result(const struct probe_peer *peer, size_t i)
{
    const struct probe_history *h = &peer->history[i];

    if (h->misses >= PROBE_FAULT_ROUNDS) {
        return h->failure.outcome != PROBE_NONE ? h->failure : (struct probe_result){.outcome = PROBE_TIMEOUT};
    }
    return (struct probe_result){.outcome =
                                     h->was_reached && h->rounds <= PROBE_FAULT_ROUNDS ? PROBE_REACHED : PROBE_NONE};
}

/* One peer that reaches the listener clears it. A peer that has never reached it may be in another network, so its word
 * counts only if this node reaches the same listener on most of its neighbors. */
struct probe_result probe_rules_judge(struct probe_peers *peers, uint32_t i, const char *name)
{
    struct comparison own = compare(peers, NULL, name, PROBE_FAULT_ROUNDS);
    struct probe_result fault = {0};
    bool is_reached = false;

    for (struct probe_peer *p = peers->items; p < peers->items + peers->n; p++) {
        size_t at = p->report != NULL ? find_listener(p->report->results, p->report->n_results, name) : 0;
        if (p->report == NULL || at == p->report->n_results) {
            continue;
        }
        const Cairn__Native__ProbedListener *result = p->report->results[at];
        bool counts = (p->has_reached >> i & 1) != 0 || 2 * own.working > own.probed;

        if (result->outcome == PROBE_REACHED) {
            p->has_reached |= 1U << i;
            is_reached = true;
        } else if (probe_has_failed(result->outcome) && counts && fault.outcome == PROBE_NONE) {
            fault = (struct probe_result){(enum probe_outcome)result->outcome, result->answered_node};
        }
    }
    return is_reached ? (struct probe_result){0} : fault;
}
