/* cairn-sim --streams: a short run with three nodes and one streams group, whose coordinator is struck again and again.
 */
#include <assert.h>
#include <stdlib.h>

#include "node/service/consumer/service_group.h"
#include "tests/sim/fleet/fleet_bank.h"
#include "tests/sim/workload/stream_threads.h"

#define FAULTS 10
#define LIMIT_NS (30 * SIM_S)

static void start_nodes(struct fleet *c)
{
    for (unsigned i = 0; i < c->n; i++) {
        fleet_node_start(&c->nodes[i]);
    }
}

static void strike(struct bank *b)
{
    struct fleet *c = &b->fleet;
    struct node *node = c->nodes[fleet_draw(c, 0, c->n - 1)].node;
    uint64_t dice = fleet_draw(c, 0, (uint64_t)2 * STRIKES);

    b->group = node == NULL ? 0 : service_internal_group(node_service(node), STREAM_GROUP);
    b->from = b->group == 0 ? 0 : cluster_leader_of(node_cluster(node), b->group, NULL);
    b->to = (b->from + (unsigned)fleet_draw(c, 0, 1)) % c->n + 1;
    if (dice == 0) {
        for (unsigned i = 0; i < c->n; i++) {
            sim_node_kill(c->nodes[i].machine, SIM_END_POWER);
        }
    } else if (b->from != 0) {
        bank_strike(b, (enum strike)(dice % STRIKES));
    }
    sim_world_run_for(c->world, fleet_draw(c, 300, 1200) * SIM_MS);
    start_nodes(c);
}

void fleet_run_streams(const struct fleet_params *params, struct fleet_result *result)
{
    struct stream_threads *threads = calloc(1, sizeof *threads);
    struct bank *b = bank_new(params);
    struct fleet *c = &b->fleet;
    struct fleet_machine *m;

    assert(threads != NULL);
    threads->partitions = (unsigned)fleet_draw(c, 2, 7);
    threads->standbys = (unsigned)fleet_draw(c, 1, 2);
    threads->static_members = params->seed % 4 == 0;
    c->workload.stream_threads = threads;
    c->config.shards = params->seed % 3 == 0 ? 2 : 1;
    bank_form(b);
    m = fleet_machine_add(c, "c0");
    m->kinds[m->n++] = &client_stream_threads;
    fleet_machine_start(m);
    sim_world_run_for(c->world, SIM_S);
    for (unsigned i = 0; i < FAULTS; i++) {
        strike(b);
    }
    sim_net_heal(c->world);
    c->workload.healed_ns = sim_world_now(c->world);
    while (!client_stream_threads.fresh(threads)) {
        if (sim_world_now(c->world) > c->workload.healed_ns + LIMIT_NS) {
            oracle_violation(c->oracle,
                             "streams: the threads do not share all tasks, their standbys and their endpoints");
        }
        sim_world_run_for(c->world, 50 * SIM_MS);
    }
    bank_end(b, result);
    free(threads);
}
