#include "tests/sim/fleet/fleet_swarm.h"

#include <assert.h>

#include "tests/sim/fleet/fleet_topics.h"

#define SWARM_NS (8 * SIM_S)

/* A mix gets only one of these, so that its clients still make progress. */
enum extra_fault { EXTRA_NONE, EXTRA_LATENCIES, EXTRA_FAILED_SYNCS, EXTRA_LYING_DISK, EXTRA_FAULTS };

static bool has_swarm(const struct fleet *c)
{
    return c->params->mixed && !c->params->partial;
}

static bool has_extra(const struct fleet *c, enum extra_fault fault)
{
    return has_swarm(c) && fleet_choice(c, "extra fault", EXTRA_FAULTS) == fault;
}

/* A partition that moves may have only one replica, so then no disk may lose anything. */
void fleet_swarm_configure(struct fleet *c)
{
    c->config.disk_errors = has_extra(c, EXTRA_FAILED_SYNCS);
    c->config.lies = has_extra(c, EXTRA_LYING_DISK) && !c->params->moves;
    if (c->config.lies) {
        c->config.liar = 1 + fleet_choice(c, "bad disk", c->n);
    }
}

static void restart(struct sim_node *machine, void *data)
{
    struct fleet *c = data;

    fleet_node_start(&c->nodes[sim_node_id(machine)]);
}

static void set_latencies(struct fleet *c, bool are_drawn)
{
    struct sim_params *knobs = sim_world_knobs(c->world);
    struct sim_params wanted;

    sim_params_default(&wanted);
    if (are_drawn) {
        fleet_draw_world(c, &wanted);
    }
    knobs->net = wanted.net;
    knobs->loop = wanted.loop;
    knobs->disk.sync_max_ns = wanted.disk.sync_max_ns;
    for (unsigned i = 0; i < c->n; i++) {
        sim_node_disk_knobs(c->nodes[i].machine)->sync_max_ns = wanted.disk.sync_max_ns;
    }
}

static void end_extra_fault(struct sim_world *world, void *data)
{
    set_latencies(data, false);
    fleet_set_disk_errors(data, false);
}

void fleet_swarm_begin(struct fleet *c)
{
    uint64_t now_ns = sim_world_now(c->world);
    struct sim_swarm_knobs knobs;

    if (!has_swarm(c)) {
        return;
    }
    assert(c->swarm == NULL);
    set_latencies(c, has_extra(c, EXTRA_LATENCIES));
    fleet_set_disk_errors(c, c->config.disk_errors);
    fleet_draw_swarm(c, &knobs, now_ns, now_ns + SWARM_NS);
    knobs.clock_mean_ns = 0; /* the oracles of delays, schedules and once.by go by the true time */
    c->swarm = sim_swarm_new(c->world, &knobs, c->params->seed + 1, restart, c);
    sim_world_at(c->world, knobs.end_ns, end_extra_fault, c);
}

void fleet_swarm_await_end(struct fleet *c)
{
    while (c->swarm != NULL && !sim_swarm_healed(c->swarm)) {
        sim_world_run_for(c->world, 20 * SIM_MS);
    }
}
