/* cairn-sim --streams: a short run with three nodes and one streams group, whose coordinator is struck again and again.
 */
#include <assert.h>
#include <stdlib.h>

#include "node/service/consumer/service_group.h"
#include "tests/sim/fleet/fleet_bank.h"
#include "tests/sim/workload/stream_threads.h"

#define FAULTS 10
#define LIMIT_NS (30 * SIM_S)

static void strike_once(struct fleet *c)
{
    struct bank *b = &c->bank;
    const struct fleet_node *n = &c->nodes[fleet_draw(c, 0, c->n - 1)];
    struct node *node = fleet_node_cluster(n) != NULL ? n->node : NULL;
    uint64_t dice = fleet_draw(c, 0, (uint64_t)2 * STRIKES);

    b->group = node == NULL ? 0 : service_internal_group(node_service(node), STREAM_GROUP);
    b->from = b->group == 0 ? 0 : cluster_leader_of(node_cluster(node), b->group, NULL);
    b->to = (b->from + (unsigned)fleet_draw(c, 0, 1)) % c->n + 1;
    if (dice == 0) {
        for (unsigned i = 0; i < c->n; i++) {
            sim_node_kill(c->nodes[i].machine, SIM_END_POWER);
        }
    } else if (b->from != 0) {
        bank_strike(c, (enum strike)(dice % STRIKES));
    }
    sim_world_run_for(c->world, fleet_draw(c, 300, 1200) * SIM_MS);
    fleet_start_nodes(c);
}

static uint64_t clock_gain_ns(struct fleet *c)
{
    uint64_t *group = &c->workload.stream_threads->coordinator_group;

    for (const struct fleet_node *n = c->nodes; n < c->nodes + c->n && *group == 0; n++) {
        *group = n->node == NULL ? 0 : service_internal_group(node_service(n->node), STREAM_GROUP);
    }
    return *group == 0 ? 0 : oracle_gain_while_leading_ns(c->oracle, *group);
}

static void configure(struct fleet *c)
{
    struct stream_threads *threads = calloc(1, sizeof *threads);

    assert(threads != NULL);
    threads->partitions = (unsigned)fleet_draw(c, 2, 7);
    threads->standbys = (unsigned)fleet_draw(c, 1, 2);
    threads->static_members = fleet_choice(c, "static threads", 4) == 0;
    threads->fleet = c;
    threads->clock_gain_ns = clock_gain_ns;
    c->workload.stream_threads = threads;
    fleet_set_shards(c, fleet_choice(c, "shards", 3) == 0 ? 2 : 1);
}

static void start(struct fleet *c)
{
    (void)fleet_clients_start(c, "threads", &client_stream_threads, 1);
}

static void strike(struct fleet *c)
{
    sim_world_run_for(c->world, SIM_S);
    for (unsigned i = 0; i < FAULTS; i++) {
        strike_once(c);
    }
}

static void heal(struct fleet *c)
{
    sim_net_heal(c->world);
    c->workload.healed_ns = sim_world_now(c->world);
    while (!client_stream_threads.fresh(c->workload.stream_threads)) {
        if (sim_world_now(c->world) > c->workload.healed_ns + LIMIT_NS) {
            oracle_violation(c->oracle,
                             "streams: the threads do not share all tasks, their standbys and their endpoints");
        }
        sim_world_run_for(c->world, 50 * SIM_MS);
    }
}

static void free_threads(struct fleet *c)
{
    free(c->workload.stream_threads);
}

const struct fleet_feature feature_streams = {.configure = configure,
                                              .start = start,
                                              .strike = strike,
                                              .heal = heal,
                                              .free = free_threads,
                                              .topics = "source,app-repartition,app-changelog"};
