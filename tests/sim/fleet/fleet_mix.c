/* What is drawn from a seed: the cluster, its machines, its workload and its faults. */
#include <string.h>
#include <xxhash.h>

#include "node/cluster/cluster_internal.h"
#include "node/control/control_internal.h"
#include "tests/sim/fleet/fleet_internal.h"

#define FETCH_MIN_BYTES 3000
#define DRIFT_MAX_PPM 10000 /* far more than any real clock */
#define PORT_LATE_MAX_NS (20 * SIM_MS)
#define SLOW_SYNC_MAX_NS (500 * SIM_MS)
#define BACKLOG_PPM 100000

uint64_t fleet_draw(struct fleet *c, uint64_t low, uint64_t high)
{
    return sim_rng_range(&c->rng, low, high);
}

uint32_t fleet_choice(const struct fleet *c, const char *name, uint32_t n)
{
    struct sim_rng rng;

    sim_rng_init(&rng, c->params->seed ^ XXH3_64bits(name, strlen(name)));
    return (uint32_t)sim_rng_below(&rng, n);
}

uint32_t client_choice(struct workload *w, const char *name, uint32_t n)
{
    return fleet_choice(fleet_of(w), name, n);
}

void fleet_set_racks(struct fleet *c, unsigned racks)
{
    static const char *const names[] = {"a", "b", "c", "d", "e", "f", "g", "h"};

    for (unsigned i = 0; i < c->n; i++) {
        c->workload.racks[i] = names[i % racks];
    }
}

/* In half of the seeds, consumers read from followers. With a rack for each node, replicas can still go anywhere. */
void fleet_draw_racks(struct fleet *c)
{
    if (c->n <= 8 && fleet_choice(c, "racks", 2) == 0) {
        fleet_set_racks(c, c->n);
    }
}

void fleet_draw_config(struct fleet *c)
{
    static const uint64_t files[] = {64u << 10, 256u << 10, 1u << 20, 4u << 20};
    static const uint64_t caches[] = {4u << 10, 64u << 10, 1u << 20, 64u << 20};
    static const unsigned sizes[20] = {1, 2, 4, 5, 5, 7, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3};
    struct fleet_settings *f = &c->config;
    struct workload *w = &c->workload;

    c->n = c->params->nodes != 0 ? c->params->nodes : sizes[fleet_draw(c, 0, 19)];
    c->n = c->params->renewals && c->n < 3 ? 3 : c->n;
    f->seeds = c->n > 3 && fleet_draw(c, 0, 1) == 0 ? 3 : c->n; /* these found the cluster, and the others join */
    fleet_set_shards(c, 1 + fleet_choice(c, "shards", 2));
    f->snapshots.min_bytes = 256u << fleet_choice(c, "snapshot bytes", 6); /* so small that each run takes many */
    f->snapshots.segment_bytes = 256U << fleet_choice(c, "segment bytes", 5);
    f->snapshots.always_merges = fleet_choice(c, "merges", 7) < 4;
    f->snapshots.state_percent = 1 + fleet_choice(c, "state percent", 4) * 30;
    f->log_file_bytes = files[fleet_draw(c, 0, 3)];
    f->cache_bytes = caches[fleet_draw(c, 0, 3)];
    if (fleet_draw(c, 0, 3) == 0) {
        f->election_timeout_ms = (uint32_t)fleet_draw(c, 300, 800);
        f->heartbeat_ms = f->election_timeout_ms / 4;
    }
    f->disk_errors = fleet_draw(c, 0, 15) == 0;
    f->wipe = c->n >= 3 && c->n <= f->seeds && !f->disk_errors && fleet_draw(c, 0, 5) == 0;
    f->lies = c->n >= 3 && !f->wipe && fleet_draw(c, 0, 3) == 0;
    f->read_errors = c->n >= 3 && !f->wipe && fleet_choice(c, "read errors", 12) == 0;
    if (fleet_members_drawn(c)) { /* it loses a disk itself */
        f->disk_errors = f->wipe = f->lies = f->read_errors = false;
        f->seeds = f->seeds < c->n ? f->seeds : c->n;
    }
    f->transfer_mean_ns = fleet_draw(c, 0, 2) == 0 ? fleet_draw(c, 100, 5000) * SIM_MS : 0;
    f->stop_mean_ns = fleet_draw(c, 0, 3) == 0 ? fleet_draw(c, 2, 10) * SIM_S : 0;
    f->isolate_mean_ns = c->n > 1 && fleet_draw(c, 0, 1) == 0 ? fleet_draw(c, 1, 6) * SIM_S : 0;
    f->isolate_max_ns = fleet_draw(c, 1000, 5000) * SIM_MS;

    f->copy = fleet_choice(c, "old copy", 4) == 0;
    f->grows = c->params->grow || (fleet_choice(c, "growth", 4) == 0 && c->params->faults == NULL && !c->params->zones);
    f->quiet_day = fleet_choice(c, "quiet day", 4) == 0;
    coordinator_config_default(&f->groups); /* a group must be able to go through many changes in a run */
    f->groups.session_timeout_min_ms = 500;
    f->groups.initial_delay_ms = (int32_t)fleet_draw(c, 0, 500);

    w->n_nodes = c->n;
    w->n_topics = 1 + (unsigned)fleet_draw(c, 0, 1);
    w->churn = w->n_topics > 1 && fleet_draw(c, 0, 1) == 0 && !f->wipe; /* new topics cannot find a third node any
                                                                           more */
    w->partitions = 1 + (unsigned)fleet_draw(c, 0, 3);
    w->replication = c->n < 3 ? c->n : 3;
    w->batch_gap_ms = (uint32_t)fleet_draw(c, 10, 40) * w->partitions * w->n_topics;
    w->records_max = (uint32_t)fleet_draw(c, 1, 10);
    w->request_timeout_ms = (uint32_t)fleet_draw(c, 300, 3000);
    w->delivery_timeout_ms = fleet_draw(c, 0, 2) == 0 ? (uint32_t)fleet_draw(c, 1000, 8000) : 0;
    w->fetch_max_bytes = FETCH_MIN_BYTES + (uint32_t)sim_rng_skewed(&c->rng, 200000);
    fleet_draw_racks(c);
}

/* From a fast data centre to one with a bad switch and old disks. */
void fleet_draw_world(struct fleet *c, struct sim_params *sim)
{
    static const uint64_t latencies[] = {300 * SIM_US, 300 * SIM_US, 3 * SIM_MS, 20 * SIM_MS};
    static const uint64_t syncs[] = {400 * SIM_US, 400 * SIM_US, 5 * SIM_MS, 30 * SIM_MS};
    static const uint32_t buffers[] = {512u << 10, 512u << 10, 64u << 10, 16u << 10};

    sim->net.latency_max_ns = latencies[fleet_draw(c, 0, 3)];
    sim->net.spike_ppm = (uint32_t)(fleet_draw(c, 0, 2) * 500);
    sim->net.spike_max_ns = fleet_draw(c, 10, 300) * SIM_MS;
    sim->net.buffer_bytes = buffers[fleet_draw(c, 0, 3)];
    sim->net.reset_ppm = fleet_draw(c, 0, 7) == 0 ? (uint32_t)fleet_draw(c, 1, 100) : 0;
    sim->net.stall_timeout_ns = fleet_draw(c, 1, 20) * SIM_S;
    sim->disk.sync_max_ns = syncs[fleet_draw(c, 0, 3)];
    sim->loop.wake_max_ns = fleet_draw(c, 0, 3) == 0 ? fleet_draw(c, 10, 3000) * SIM_US : 10 * SIM_US;
    sim->loop.work_max_ns = fleet_draw(c, 0, 3) == 0 ? fleet_draw(c, 10, 3000) * SIM_US : 40 * SIM_US;
    sim->net.late_ppm = fleet_draw(c, 0, 1) == 0 ? (uint32_t)fleet_draw(c, 1000, 500000) : 0;
    sim->net.late_max_ns = fleet_draw(c, 1, 5000) * SIM_MS;
    sim->mono_drift_max_ppm = fleet_draw(c, 0, 1) == 0 ? (uint32_t)fleet_draw(c, 1, DRIFT_MAX_PPM) : 0;
    sim->net.port_late_max_ns = fleet_choice(c, "late ports", 2) == 0 ? PORT_LATE_MAX_NS : 0;
    sim->net.backlog_ppm = fleet_choice(c, "backlog", 4) == 0 ? BACKLOG_PPM : 0;
}

/* One clock that is wrong by days may decide nothing. If all of them jump, nobody can tell; then still nothing may be
 * forgotten. Drawn apart, so that the mutants' seeds stay what they are. */
void fleet_draw_clocks(struct fleet *c)
{
    struct sim_rng rng;

    sim_rng_init(&rng, c->params->seed ^ 0xc10c);
    if (c->n >= 3 && (c->params->faults != NULL ? cluster_may(c, "days") : sim_rng_range(&rng, 0, 2) == 0)) {
        c->config.clock_off = (unsigned)sim_rng_range(&rng, 1, c->n + 2);
    }
    if (c->workload.members && c->config.seeds == 1 && c->config.clock_off <= c->n) {
        c->config.clock_off = 0; /* the run begins and ends with one node, whose clock nobody can contradict */
    }
}

/* Partitions do not move where a disk loses data for good, because there may be one replica only. Drawn apart, too. */
void fleet_draw_moves(struct fleet *c)
{
    const struct fleet_settings *f = &c->config;
    struct sim_rng rng;

    sim_rng_init(&rng, c->params->seed ^ 0x30e5);
    c->workload.moves = c->n >= 2 && !f->lies && !f->wipe && !f->read_errors && !f->disk_errors &&
                        (c->params->moves || sim_rng_range(&rng, 0, 2) == 0);
}

/* The fault atlas: one disk lies, so that of three replicas two are whole, and only in a run in which no other disk loses
 * anything for good. (disk_lies.c spares the newest write, as long as nothing stands behind it.) */
static void draw_lies(struct fleet *c, struct sim_swarm_knobs *k)
{
    c->config.liar = 1 + fleet_choice(c, "bad disk", c->n);
    k->lie_mask = 1ull << (c->config.liar - 1);
    k->lost_write_mean_ns = fleet_draw(c, 0, 1) == 0 ? fleet_draw(c, 500, 10000) * SIM_MS : 0;
    k->astray_write_mean_ns = fleet_draw(c, 0, 1) == 0 ? fleet_draw(c, 500, 10000) * SIM_MS : 0;
    k->rot_mean_ns = fleet_draw(c, 0, 1) == 0 ? fleet_draw(c, 500, 10000) * SIM_MS : 0;
}

void fleet_draw_swarm(struct fleet *c, struct sim_swarm_knobs *k, uint64_t begin_ns, uint64_t end_ns)
{
    /* A sync takes half a second at most. Otherwise a start alone could take longer than the run. */
    uint64_t slow_max = SLOW_SYNC_MAX_NS / sim_world_knobs(c->world)->disk.sync_max_ns;

    sim_swarm_draw(k, c->params->seed, c->n, begin_ns, end_ns);
    if (k->slow_disk_factor_max > slow_max) {
        k->slow_disk_factor_max = (uint32_t)slow_max;
    }
    if (c->config.lies) {
        draw_lies(c, k);
    }
}

void fleet_set_disk_errors(struct fleet *c, bool on)
{
    for (unsigned i = 0; i < c->n; i++) {
        struct sim_disk_knobs *knobs = sim_node_disk_knobs(c->nodes[i].machine);
        knobs->sync_error_ppm = on ? (uint32_t)fleet_draw(c, 0, 3000) : 0;
        knobs->write_error_ppm = on ? (uint32_t)fleet_draw(c, 0, 1000) : 0;
        knobs->read_error_ppm = 0;
    }
}

bool cluster_may(const struct fleet *c, const char *kind)
{
    return c->params->faults == NULL || sim_swarm_named(c->params->faults, kind);
}

/* Keeps only the named kinds. Those that were not drawn get a medium frequency. */
void fleet_choose_faults(struct fleet *c, struct sim_swarm_knobs *k)
{
    struct fleet_settings *f = &c->config;
    struct sim_params *sim = sim_world_knobs(c->world);

    if (c->params->faults == NULL) {
        return;
    }
    sim_swarm_choose(k, c->params->faults);
    f->stop_mean_ns = !cluster_may(c, "stop") ? 0 : f->stop_mean_ns != 0 ? f->stop_mean_ns : 3 * SIM_S;
    f->transfer_mean_ns = !cluster_may(c, "transfer") ? 0 : f->transfer_mean_ns != 0 ? f->transfer_mean_ns : SIM_S;
    f->isolate_mean_ns = !cluster_may(c, "isolate") ? 0 : f->isolate_mean_ns != 0 ? f->isolate_mean_ns : 3 * SIM_S;
    f->disk_errors = cluster_may(c, "disk");
    f->wipe = cluster_may(c, "wipe") && c->n >= 3 && c->n <= f->seeds;
    f->copy = cluster_may(c, "copy");
    f->lies = c->n >= 3 && !f->wipe && !f->copy; /* an old copy is put back only if no disk may lie */
    f->liar = f->lies ? fleet_choice(c, "bad disk", c->n) + 1 : 0;
    k->lie_mask = f->lies ? 1ull << (f->liar - 1) : 0;
    f->read_errors = f->lies && cluster_may(c, "read_error");
    sim->net.spike_ppm = cluster_may(c, "loss") ? 1000 : 0;
    sim->net.reset_ppm = cluster_may(c, "tear") ? 50 : 0;
    sim->net.late_ppm = cluster_may(c, "late") ? 300000 : 0;
    sim->net.port_late_max_ns = cluster_may(c, "late_port") ? PORT_LATE_MAX_NS : 0;
    sim->net.backlog_ppm = cluster_may(c, "backlog") ? BACKLOG_PPM : 0;
    sim->mono_drift_max_ppm = cluster_may(c, "drift") ? DRIFT_MAX_PPM : 0;
}
