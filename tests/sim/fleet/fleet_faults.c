/* Events that are not faults, but come at bad moments: leaders hand over. Also decides when faults may begin that a
 * new cluster cannot survive. */
#include <inttypes.h>

#include "node/cluster/cluster_internal.h"
#include "node/control/control_internal.h"
#include "node/shard/partition/partition_internal.h"
#include "raft/group/internal.h"
#include "tests/sim/fleet/fleet_internal.h"

#define CLOCK_DAYS_MAX 30
#define CLOCKS_AGREE_NS (1500 * SIM_MS) /* all clocks have jumped: so soon every node has heard it from its peers */

/* What may be sent in vain although nothing was lost: by new leaders, until they know what their followers have. */
#define SENT_AGAIN_BYTES 20000
#define SENT_AGAIN_PART 100

struct led {
    unsigned n;
    unsigned wanted;
    struct group *found;
};

static void look_led(void *data, struct group *g)
{
    struct led *led = data;
    if (g->ready && led->n++ == led->wanted) {
        led->found = g;
    }
}

/* Takes a group that the node leads, if there is one. The leader hands over to the replica that is furthest, or to a
 * given node. */
static bool transfer_one(struct fleet *c, struct fleet_node *n)
{
    struct shards *shards = cluster_shards(node_cluster(n->node));
    struct shard *shard = shards_at(shards, (uint32_t)sim_rng_below(&c->rng, shards_count(shards)));
    struct led led = {.wanted = UINT32_MAX};

    group_host_each(shard_host(shard), look_led, &led);
    if (led.n == 0) {
        return false;
    }
    led.wanted = (unsigned)sim_rng_below(&c->rng, led.n);
    led.n = 0;
    group_host_each(shard_host(shard), look_led, &led);
    if (group_transfer(led.found, (uint32_t)sim_rng_below(&c->rng, c->n + 1)) == 0) {
        oracle_trace(c->oracle, "cluster: n%u hands group %llu over", n->i + 1, (unsigned long long)led.found->id);
        oracle_counts(c->oracle)->transfers++;
    }
    return true;
}

static void transfer_some(struct sim_world *world, void *data)
{
    struct fleet *c = data;
    unsigned first = (unsigned)sim_rng_below(&c->rng, c->n);

    if (c->healed) {
        return;
    }
    for (unsigned i = 0; i < c->n; i++) {
        struct fleet_node *n = &c->nodes[(first + i) % c->n];
        if (n->node != NULL && !n->stopping && !sim_node_paused(n->machine) && cluster_formed(node_cluster(n->node)) &&
            transfer_one(c, n)) {
            break;
        }
    }
    sim_world_at(world, sim_world_now(world) + 1 + sim_rng_below(&c->rng, 2 * c->config.transfer_mean_ns), transfer_some, c);
}

void fleet_transfers_start(struct fleet *c, uint64_t begin_ns)
{
    if (c->config.transfer_mean_ns != 0) {
        sim_world_at(c->world, begin_ns, transfer_some, c);
    }
}

static void clock_jumps(struct sim_world *world, void *data)
{
    struct fleet *c = data;
    bool all = c->config.clock_off > c->n;
    int64_t days = (int64_t)sim_rng_range(&c->clocks, 0, 2 * CLOCK_DAYS_MAX) - CLOCK_DAYS_MAX;

    if (c->healed) {
        return; /* the clocks stay as they are */
    }
    oracle_trace(c->oracle, "cluster: %s clock is %lld days off",
                 all ? "everybody's" : sim_node_host(c->nodes[c->config.clock_off - 1].machine), (long long)days);
    oracle_counts(c->oracle)->clocks_days++;
    for (unsigned i = 0; i < c->n; i++) {
        if (all || i + 1 == c->config.clock_off) {
            sim_node_set_clock(c->nodes[i].machine, days * 24 * 3600 * 1000, 0);
        }
    }
    sim_world_at(world, sim_world_now(world) + sim_rng_range(&c->clocks, SIM_S, 5 * SIM_S), clock_jumps, c);
}

static void change_clock_rate(struct sim_world *world, void *data)
{
    struct fleet_node *n = data;
    struct fleet *c = n->cluster;
    uint64_t factor = sim_rng_range(&c->clocks, 2, FLEET_CLOCK_FACTOR_MAX);
    uint32_t percent = (uint32_t)(sim_rng_below(&c->clocks, 2) == 0 ? 100 * factor : 100 / factor);

    sim_node_set_clock_rate(n->machine, c->healed ? 100 : percent);
    if (!c->healed) {
        oracle_trace(c->oracle, "cluster: the clocks of n%u run at %u %%", n->i + 1, percent);
        sim_world_at(world, sim_world_now(world) + sim_rng_range(&c->clocks, SIM_S, 5 * SIM_S), change_clock_rate, n);
    }
}

void fleet_clocks_start(struct fleet *c, uint64_t begin_ns)
{
    fleet_draw_clocks(c);
    /* While the only founder is alone, its clock is all clocks. */
    bool all_off = c->config.clock_off > c->n || (c->config.seeds == 1 && c->config.clock_off == 1);

    c->workload.clocks_lie = c->config.quiet_day || all_off;
    sim_rng_init(&c->clocks, c->params->seed ^ 0xdab5);
    if (c->config.clock_off != 0) {
        sim_world_at(c->world, begin_ns, clock_jumps, c);
    }
    if (c->params->faults != NULL && cluster_may(c, "rate")) {
        sim_world_at(c->world, begin_ns, change_clock_rate, &c->nodes[fleet_choice(c, "wrong clock rate", c->n)]);
    }
    oracle_one_clock_is_off(c->oracle, !all_off);
}

/* ---- a day without records ---- */

struct hour {
    struct shard *shard;
    uint64_t producers; /* remembered by partitions that are led here */
};

static void hour_told(struct group_barrier *barrier, int status)
{
    (void)status;
    free(barrier);
}

/* A leader adds an entry without records: only entries tell a group what time it is. */
static void tell_hour(void *data, struct group *g)
{
    struct hour *hour = data;
    struct partition *p = partition_find(hour->shard, g->id);
    struct group_barrier *barrier = calloc(1, sizeof *barrier);

    if (barrier == NULL) {
        return;
    }
    barrier->done = hour_told;
    if (group_barrier(g, barrier) != 0) {
        free(barrier);
        return;
    }
    hour->producers += p != NULL ? partition_fsm_producers(p->fsm) : 0;
}

static uint64_t tell_all(struct fleet *c)
{
    struct hour hour = {.producers = 0};

    for (unsigned i = 0; i < c->n; i++) {
        struct shards *shards = fleet_node_shards(&c->nodes[i]);
        for (uint32_t k = 0; shards != NULL && k < shards_count(shards); k++) {
            hour.shard = shards_at(shards, k);
            group_host_each(shard_host(hour.shard), tell_hour, &hour);
        }
    }
    return hour.producers;
}

/* Nothing is produced for longer than a partition remembers its producers. The clocks go on from behind all that they
 * showed before, because the time of entries never goes back. */
void fleet_day_goes_by(struct fleet *c)
{
    const int64_t hour_ms = 3600 * 1000;
    uint64_t before = 0;
    uint64_t after = 0;

    for (int64_t hour = 0; hour < PARTITION_PRODUCER_EXPIRY_MS / hour_ms + 3; hour++) {
        for (unsigned i = 0; i < c->n; i++) {
            sim_node_set_clock(c->nodes[i].machine, ((CLOCK_DAYS_MAX + 1) * 24 + hour) * hour_ms, 0);
        }
        sim_world_run_for(c->world, CLOCKS_AGREE_NS);
        after = tell_all(c);
        before = hour == 0 ? after : before;
    }
    oracle_counts(c->oracle)->producers_forgotten += before > after ? before - after : 0;
}

/* Founding takes the pledges of all seeds, and only a founder can tell the others that it happened: a disk that loses its
 * part before then leaves a cluster that waits for its operator. What some node has applied stands on a majority of the
 * founders, so whoever has not heard of it yet still will, whichever single disk lies from then on. */
bool fleet_may_lie(void *data)
{
    struct fleet *c = data;

    for (unsigned i = 0; i < c->n && !c->formed; i++) {
        const struct fleet_node *n = &c->nodes[i];
        c->formed = n->node != NULL && !n->stopping && metadata_fsm_nodes(cluster_metadata(node_cluster(n->node))) >= c->n;
    }
    return c->formed;
}

/* How many times something was lost that was on its way to a node, or refused because its disk was full. */
static uint64_t losses(const struct fleet *c)
{
    const struct sim_swarm_counts *swarm = sim_swarm_counts(c->swarm);
    const struct sim_world_counts *world = sim_world_counts(c->world);
    uint64_t n = 0;

#define X(name, many) n += swarm->many;
    SIM_SWARM_KINDS(X)
#undef X
    return n - swarm->slow_links - swarm->narrow_links + oracle_counts(c->oracle)->isolations + world->net_torn_frames +
           world->net_timeouts + c->io_faults;
}

void fleet_check_sends(struct fleet *c)
{
    const struct oracle_counts *counts = oracle_counts(c->oracle);

    if (losses(c) == 0 && counts->entry_bytes_vain > SENT_AGAIN_BYTES + counts->entry_bytes_in / SENT_AGAIN_PART) {
        oracle_violation(c->oracle,
                         "%" PRIu64 " of %" PRIu64 " bytes of entries were sent in vain, though none were lost",
                         counts->entry_bytes_vain, counts->entry_bytes_in);
    }
}
