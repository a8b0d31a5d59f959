/* Groups without work sleep. Links that end then, and a node that starts again, cost no other leader its place. A node
 * that is slow but works keeps its own, too, while they sleep. */
#include <inttypes.h>

#include "node/cluster/cluster_internal.h"
#include "node/shard/shard_internal.h"
#include "raft/group/internal.h"
#include "tests/sim/fleet/fleet_internal.h"

#define SLEEP_LIMIT_NS (20 * SIM_S)
#define WORK_LIMIT_NS (300 * SIM_S) /* until the clients have done what they had begun */
#define LOOK_EVERY_NS (100 * SIM_MS)
#define RESET_NS (4 * SIM_S)   /* longer than any election timeout */
#define RESTART_NS (8 * SIM_S) /* after 10 s it may get leaderships back */
#define STARVED_NS (8 * SIM_S)
#define STARVED_TURN_NS (1500 * SIM_MS)
#define LED_MAX 256

struct look {
    struct fleet *c;
    unsigned node;  /* from 0 */
    uint64_t awake; /* a group; 0: none */
    unsigned awake_on;
    uint64_t entries; /* all that the awake groups have */
    size_t n;
    struct {
        uint64_t group;
        uint64_t term;
        uint64_t last;
        unsigned node;
    } led[LED_MAX]; /* by the node that metadata prefers: control leaves it there */
};

static void look_at(void *data, struct group *g)
{
    struct look *look = data;
    const struct metadata_partition *p;
    struct group_info info;

    group_info(g, &info);
    if (info.group == METADATA_GROUP ||
        (metadata_is_coordinator(info.group) && look->c->config.groups.expire_every_ms < SLEEP_LIMIT_NS / SIM_MS)) {
        return; /* these always have work */
    }
    if (!info.asleep) {
        look->awake = info.group;
        look->awake_on = look->node;
        look->entries += info.last;
    }
    p = metadata_fsm_partition_of_group(cluster_metadata(node_cluster(look->c->nodes[look->node].node)), info.group);
    if (info.ready && p != NULL && p->preferred_node == look->node + 1 && look->n < LED_MAX) {
        look->led[look->n].group = info.group;
        look->led[look->n].term = info.term;
        look->led[look->n].last = info.last;
        look->led[look->n++].node = look->node;
    }
}

static void look_around(struct fleet *c, struct look *look)
{
    *look = (struct look){.c = c};
    for (look->node = 0; look->node < c->n; look->node++) {
        struct shards *shards = fleet_node_shards(&c->nodes[look->node]);
        for (uint32_t i = 0; shards != NULL && i < shards_count(shards); i++) {
            group_host_each(shard_host(shards_at(shards, i)), look_at, look);
        }
    }
}

static void wait_asleep(struct fleet *c, struct look *look)
{
    uint64_t last = sim_world_now(c->world) + WORK_LIMIT_NS;
    uint64_t end = 0;
    uint64_t entries = UINT64_MAX;

    for (look_around(c, look); look->awake != 0; look_around(c, look)) {
        if (look->entries != entries) { /* members of consumer groups may still read what is left, and commit */
            entries = look->entries;
            end = sim_world_now(c->world) + SLEEP_LIMIT_NS;
        }
        if (sim_world_now(c->world) >= (end < last ? end : last)) {
            oracle_violation(c->oracle, "group %" PRIu64 " on node %u has no work and does not sleep", look->awake,
                             look->awake_on + 1);
        }
        sim_world_run_for(c->world, LOOK_EVERY_NS);
    }
}

/* Nothing is expected of node @except. A leader on node @slow that has sent new entries must answer its followers
 * within ASKS_MAX election timeouts, and a question and its answer can wait for several long turns. */
static void check_led(const struct look *look, unsigned except, unsigned slow, const char *after)
{
    for (size_t i = 0; i < look->n; i++) {
        const struct fleet_node *n = &look->c->nodes[look->led[i].node];
        struct shards *shards = cluster_shards(node_cluster(n->node));
        struct group *g = group_host_find(shard_host(shards_of_group(shards, look->led[i].group)), look->led[i].group);
        struct group_info info = {0};
        if (g != NULL) {
            group_info(g, &info);
        }
        bool was_slow_at_work = g != NULL && n->i == slow && info.last > look->led[i].last &&
                                core_term_at(g->core, look->led[i].last + 1) == look->led[i].term;
        if (g != NULL && n->i != except && !was_slow_at_work && (!info.leading || info.term != look->led[i].term)) {
            oracle_violation(look->c->oracle,
                             "group %" PRIu64 ": node %u led in term %" PRIu64 " and lost its place after %s",
                             look->led[i].group, n->i + 1, look->led[i].term, after);
        }
    }
}

void fleet_sleeps(struct fleet *c)
{
    struct fleet_node *n = &c->nodes[fleet_choice(c, "sleeping node", c->n)];
    struct fleet_node *other = &c->nodes[(n->i + 1) % c->n];
    struct look look;

    oracle_trace(c->oracle, "cluster: all groups may sleep");
    wait_asleep(c, &look);
    oracle_trace(c->oracle, "cluster: the links between n%u and n%u end", n->i + 1, other->i + 1);
    sim_net_reset(c->world, n->machine, other->machine);
    sim_world_run_for(c->world, RESET_NS);
    check_led(&look, c->n, c->n, "links had ended");
    wait_asleep(c, &look);
    oracle_trace(c->oracle, "cluster: n%u starts again", n->i + 1);
    sim_node_kill(n->machine, SIM_END_KILL);
    fleet_node_start(n);
    sim_world_run_for(c->world, RESTART_NS);
    check_led(&look, n->i, c->n, "another node had started again");
    wait_asleep(c, &look);
    oracle_trace(c->oracle, "cluster: n%u has too little CPU time", other->i + 1);
    sim_node_starve(other->machine, STARVED_TURN_NS);
    sim_world_run_for(c->world, STARVED_NS);
    sim_node_starve(other->machine, 0);
    sim_world_run_for(c->world, RESET_NS);
    check_led(&look, c->n, other->i, "a node had been slow");
    wait_asleep(c, &look);
}
