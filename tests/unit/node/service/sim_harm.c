/* Compares the work that a cluster begins by itself with doing nothing: sim_harm [FIRST_SEED [COUNT]].
 *
 * A seed draws a cluster, how full retention keeps it, and a kind of work; consecutive seeds take the kinds in turn.
 * First the fault strikes while the work is held back, and the producers show that the cluster bears that. Then the
 * work begins. The oracle: it never makes a partition refuse a record. */
#include <stdlib.h>

#include "node/fsm/metadata/metadata_erasure.h"
#include "tests/sim/world/rng.h"
#include "tests/unit/node/fixture/steady_load.h"

#define CONTROL_S 10
#define AFTERMATH_S 20
#define FILL_MIN_PERCENT 55
#define FILL_MAX_PERCENT 85

static uint64_t first_seed = 1;
static uint64_t n_seeds;
static uint64_t seed;
static struct sim_rng rng;

static uint32_t draw(uint32_t low, uint32_t high)
{
    return low + (uint32_t)sim_rng_below(&rng, high - low + 1);
}

static void nothing(void)
{
}

static void lose_last_node(void)
{
    lose_node(d.n);
}

static void heal(void)
{
    set_config("heal.enable", "true");
    WRITE_UNTIL(replicas_on(d.n) == 0 || (healing_lacks_room() && !any_moves()))
}

static void heal_and_return(void)
{
    heal();
    write_for(AFTERMATH_S);
    door_start(&d, d.n);
    write_for(AFTERMATH_S);
    WRITE_UNTIL(is_fully_replicated())
}

static void add_smaller_node(void)
{
    (void)add_node(d.log_max_bytes / 100 * draw(50, 100));
}

static void lose_node_and_add_smaller_one(void)
{
    lose_node(d.n);
    add_smaller_node();
}

static void heal_onto_new_node(void)
{
    set_config("heal.enable", "true");
    WRITE_UNTIL(replicas_on(d.n - 1) == 0 || (healing_lacks_room() && !any_moves()))
}

static void rebalance(void)
{
    set_config("rebalance.auto.cooldown.ms", "2000");
    set_config("rebalance.auto.enable", "true");
    WRITE_UNTIL(replicas_on(d.n) > 0 && !any_moves())
}

static void replica_replaced(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    assert_int_equal(error, 0);
}

/* As nodes do when they find replicas corrupt. The old records are still in the logs when the copies begin. */
static void replace_followers(void)
{
    static struct cluster_proposal proposal;

    for (uint32_t i = 0; i < load.partitions; i++) {
        const struct metadata_partition *p = &metadata_fsm_topic(metadata(), &topic)->partitions[i];
        struct metadata_replica old = p->replicas[door_leader(&d, &topic, i) == p->replicas[1].node ? 2 : 1];
        Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
        Cairn__Command__ReplaceReplica replace = CAIRN__COMMAND__REPLACE_REPLICA__INIT;

        replace.group = p->group;
        replace.old_replica = old.replica;
        replace.node = old.node;
        replace.disk_id = (ProtobufCBinaryData){sizeof old.disk_id.bytes, old.disk_id.bytes};
        command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_REPLACE_REPLICA;
        command.replace_replica = &replace;
        proposal = (struct cluster_proposal){.done = replica_replaced, .timeout_ms = 10000};
        cluster_propose(node_cluster(d.nodes[0].node), &command, &proposal);
        door_run(&d, 200);
    }
    WRITE_UNTIL(is_fully_replicated())
}

/* No key repeats, so the passes rewrite everything and free nothing. */
static void compact(void)
{
    set_topic_config("t", "segment.ms", "1000");
    set_topic_config("t", "cleanup.policy", "compact,delete");
    WRITE_UNTIL(leader_partition(&topic)->index.extract.bytes > 0)
}

static void erase(void)
{
    char key[24];
    int64_t began_ms = sim_world_wall_ms(d.world);

    (void)snprintf(key, sizeof key, "%" PRIu64, load.rounds - 1);
    erase_key(key);
    WRITE_UNTIL(metadata_fsm_erasure(metadata())->disks.time_ms >= began_ms)
}

static const struct work {
    const char *name;
    unsigned nodes_min;
    unsigned nodes_max;
    void (*prepare)(void); /* the fault, or whatever else makes the work due */
    void (*run)(void);
} works[] = {
    {"healing", 4, 5, lose_last_node, heal_and_return},
    {"healing onto a new node", 3, 4, lose_node_and_add_smaller_one, heal_onto_new_node},
    {"automatic rebalancing", 3, 4, add_smaller_node, rebalance},
    {"replacing replicas", 3, 4, nothing, replace_followers},
    {"compaction", 3, 3, nothing, compact},
    {"erasure", 3, 3, nothing, erase},
};

static void run_seed(void)
{
    static const uint32_t partition_counts[] = {8, 12, 20};
    const struct work *work = &works[(seed - 1) % (sizeof works / sizeof works[0])];

    sim_rng_init(&rng, seed);
    unsigned nodes = draw(work->nodes_min, work->nodes_max);
    uint32_t partitions = partition_counts[draw(0, 2)];
    uint32_t percent = draw(FILL_MIN_PERCENT, FILL_MAX_PERCENT);
    uint32_t other_percent = draw(FILL_MIN_PERCENT, FILL_MAX_PERCENT);
    percent = MAX(percent, other_percent); /* full clusters are the hard case */
    small_logs(seed);
    d.shards = draw(1, 2);
    d.log_max_bytes *= d.shards; /* each shard needs a few free files for its cleaner */
    print_message("seed %" PRIu64 ": %s; %u nodes, %u shards, %u partitions, %u %% full\n", seed, work->name, nodes,
                  d.shards, partitions, percent);
    start_nodes(nodes);
    set_config("heal.enable", "false");
    create_loaded_topic(partitions);
    fill_to(percent);
    load.phase = "without the work";
    work->prepare();
    write_for(CONTROL_S);
    load.phase = work->name;
    work->run();
    write_for(AFTERMATH_S);
    door_close(&d);
}

static void own_work_makes_no_partition_refuse_records(void **state)
{
    for (seed = first_seed; seed < first_seed + n_seeds; seed++) {
        run_seed();
    }
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(own_work_makes_no_partition_refuse_records)};

    n_seeds = sizeof works / sizeof works[0];
    if (argc > 1) {
        first_seed = strtoull(argv[1], NULL, 10);
        n_seeds = argc > 2 ? strtoull(argv[2], NULL, 10) : 1;
    }
    return cmocka_run_group_tests(tests, NULL, NULL);
}
