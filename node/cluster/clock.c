/* Which time it is: entries are stamped, and thus things expire, by a clock that most nodes agree on.
 *
 * Peers tell their wall clocks on their links. While this node's own clock agrees with the middle one of all that are
 * known, it counts. If it does not, the middle one counts, this node says so in its log, and others see it in the
 * cluster's status. All clocks are kept as "so far ahead of this node's monotonic clock": a jump of the own wall clock is
 * noticed before anything is stamped by it. */
#include <stdlib.h>
#include <sys/param.h>

#include "node/cluster/cluster_internal.h"

static int64_t own_ahead(const struct cluster *c)
{
    return env_wall_ms(c->env) - (int64_t)env_now_ms(c->env);
}

void clock_init(struct cluster *c)
{
    atomic_init(&c->clock.shared.ahead_ms, own_ahead(c));
    atomic_init(&c->clock.shared.median_ahead_ms, 0);
    atomic_init(&c->clock.shared.agreed, false);
    atomic_init(&c->clock.shared.heard, false);
}

static int compare(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a;
    int64_t y = *(const int64_t *)b;
    return (x > y) - (x < y);
}

static bool differ(int64_t a, int64_t b)
{
    return llabs(a - b) > CLUSTER_CLOCK_TOLERANCE_MS;
}

/* The time that this node went by so far. At its start: that of the newest entry in its log of the metadata. */
static int64_t ahead_before(const struct cluster *c)
{
    int64_t newest_ms = c->metadata.group == NULL ? 0 : group_newest_ms(c->metadata.group);

    return c->clock.agreed ? atomic_load_explicit(&c->clock.shared.ahead_ms, memory_order_relaxed)
                           : newest_ms - (int64_t)env_now_ms(c->env);
}

/* The clock in the middle of @sorted. Of an even number the two in the middle may contradict each other: then the one that
 * is nearer to the time before. A clock that is behind would give new records a time at which they are old already. With
 * one that is ahead, things would expire too early. */
static int64_t middle(const struct cluster *c, const int64_t *sorted, size_t n)
{
    int64_t low = sorted[(n - 1) / 2];
    int64_t high = sorted[n / 2];
    int64_t before = ahead_before(c);

    return llabs(high - before) < llabs(low - before) ? high : low;
}

static size_t peers_clocks(struct cluster *c, int64_t *out, size_t n_max)
{
    size_t n = 0;

    for (const struct cluster_peer *p = c->peers; p != NULL && n < n_max; p = p->hh.next) {
        if (cluster_peers_is_member(c, p->node) && transport_peer_clock(c->transport, p->node, &out[n])) {
            n++;
        }
    }
    return n;
}

/* Does this cluster have other nodes, whose clocks are merely not known now? */
static bool has_others(const struct cluster *c)
{
    return c->id.founders.n > 1 || metadata_fsm_nodes(c->metadata.fsm) > 1;
}

static void tell(struct cluster *c, int64_t off_ms, size_t n, uint64_t now_ms)
{
    struct clock *k = &c->clock;

    if (!differ(off_ms, 0)) {
        if (k->told_ms != 0) {
            log_event(c->env->logger, LOG_INFO, "clock_agrees", "node=%u", c->node);
        }
        k->off_since_ms = 0;
        k->told_ms = 0;
        return;
    }
    if (k->off_since_ms == 0) {
        k->off_since_ms = now_ms;
    }
    if (now_ms - k->off_since_ms < CLUSTER_CLOCK_OFF_MS ||
        (k->told_ms != 0 && now_ms - k->told_ms < CLUSTER_CLOCK_TELL_MS)) {
        return;
    }
    k->told_ms = now_ms;
    log_event(c->env->logger, LOG_ERROR, "clock_off",
              "node=%u ahead_ms=%lld clocks=%zu text=\"this node's clock is %lld s %s most nodes' clocks: correct it, "
              "for example with NTP; "
              "until then this node uses their time\"",
              c->node, (long long)off_ms, n, llabs(off_ms) / 1000, off_ms > 0 ? "ahead of" : "behind");
}

/* Scheduled records must never be early, so every doubt is resolved towards the earlier time: between two clocks in the
 * middle, between the own clock and those that were measured over the network, and for the rounding of milliseconds. */
static void publish_median(struct cluster *c, int64_t median, uint64_t now_ms)
{
    int64_t counting = atomic_load_explicit(&c->clock.shared.ahead_ms, memory_order_relaxed);

    (void)clock_guard_observe(&c->clock.guard, MIN(median, counting) - 1, now_ms); /* retention logs the jump */
    atomic_store_explicit(&c->clock.shared.median_ahead_ms, c->clock.guard.ahead_ms, memory_order_relaxed);
}

void clock_tick(struct cluster *c, uint64_t now_ms)
{
    int64_t clocks[METADATA_NODES_MAX + 1];
    int64_t own = own_ahead(c);
    int64_t now_by;
    size_t near = 0;
    size_t n = 1 + peers_clocks(c, clocks + 1, METADATA_NODES_MAX);

    clocks[0] = own;
    if (n == 1 && c->clock.agreed && has_others(c)) {
        return; /* the time continues as before, even if this node's own clock jumps meanwhile */
    }
    qsort(clocks, n, sizeof clocks[0], compare);
    now_by = middle(c, clocks, n);
    for (size_t i = 0; i < n; i++) {
        near += !differ(clocks[i], now_by);
    }
    tell(c, own - now_by, n, now_ms);
    c->clock.off_ms = own - now_by;
    c->clock.agreed = c->clock.agreed || (n > 1 && 2 * near > n);
    atomic_store_explicit(&c->clock.shared.agreed, c->clock.agreed || !has_others(c), memory_order_relaxed);
    atomic_store_explicit(&c->clock.shared.ahead_ms, differ(own, now_by) ? now_by : own, memory_order_relaxed);
    if (c->clock.agreed || !has_others(c)) {
        int64_t lower = clocks[(n - 1) / 2];
        publish_median(c, differ(lower, now_by) ? now_by : lower, now_ms);
    }
    if (n > 1 || !has_others(c)) { /* after the time itself, which other threads then read */
        atomic_store_explicit(&c->clock.shared.heard, true, memory_order_release);
    }
}

void clock_heard(void *data, uint32_t node)
{
    struct cluster *c = data;
    (void)node;
    c->clock.heard = true;
    cluster_wake(c);
}

/* In the same turn, before any group stamps an entry. A clock that was heard earlier counts when its node turns out to
 * be a member. */
void clock_turn(struct cluster *c)
{
    if (c->clock.heard || (!c->clock.agreed && has_others(c))) {
        c->clock.heard = false;
        clock_tick(c, env_now_ms(c->env));
    }
}

int64_t cluster_wall_ms(const struct cluster *c)
{
    return atomic_load_explicit(&c->clock.shared.ahead_ms, memory_order_relaxed) + (int64_t)env_now_ms(c->env);
}

int64_t cluster_clock_off_ms(const struct cluster *c, uint32_t node)
{
    int64_t ahead_ms;
    int64_t off_ms;

    if (node == c->node) {
        off_ms = c->clock.off_ms;
    } else if (transport_peer_clock(c->transport, node, &ahead_ms)) {
        off_ms = ahead_ms - atomic_load_explicit(&c->clock.shared.ahead_ms, memory_order_relaxed);
    } else {
        return 0;
    }
    return differ(off_ms, 0) ? off_ms : 0;
}
