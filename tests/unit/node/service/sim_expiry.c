/* Idempotent producers and transactional ids come and go, while nodes die and the clocks jump. By the true time, no
 * replica forgets one before its expiry (I3), and all forget it without traffic. Usage: sim_expiry [FIRST_SEED [SEEDS]]
 */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "node/fsm/partition/partition_fsm.h"
#include "node/shard/coordinator/txn_coordinator.h"
#include "node/shard/replica.h"
#include "proto/kafka/messages/find_coordinator.h"
#include "tests/sim/world/rng.h"
#include "tests/unit/node/fixture/access_calls.h"
#include "tests/unit/node/fixture/kafka_calls.h"

#define NODES 3
#define CLIENTS 12
#define EXPIRY_MS 600000
#define EARLY_MS (EXPIRY_MS / 24 + 2000) /* a jump of the clocks may count for a 24th, and they drift */
#define LATE_MS 120000
#define CHECK_MS 5000

static struct client {
    char id[16];
    uint64_t used_ms; /* before its first request */
} clients[CLIENTS];
static unsigned n_clients;
static unsigned attempts; /* to find the coordinator */

static uint64_t true_ms(void)
{
    return sim_world_now(d.world) / SIM_MS;
}

static struct replica *replica_on(unsigned node, uint64_t group)
{
    return replica_find(shards_of_group(cluster_shards(node_cluster(d.nodes[node - 1].node)), group), group, NULL);
}

/* How many replicas remember the producer or the transactional id of client @i. */
static unsigned copies(unsigned i)
{
    unsigned n = 0;

    for (unsigned node = 1; node <= NODES; node++) {
        const struct metadata_fsm *m = cluster_metadata(node_cluster(d.nodes[node - 1].node));
        const struct replica *partition = replica_on(node, metadata_fsm_topic(m, &topic)->partitions[0].group);
        const struct replica *coordinator = replica_on(node, METADATA_COORDINATOR_GROUP_FIRST);
        n += partition_fsm_knows_producer(partition->fsm, i);
        n += txns_find(consumer_groups_txns(coordinator->fsm), clients[i].id) != NULL;
    }
    return n;
}

static void run_and_check(uint64_t ms)
{
    for (uint64_t end_ms = true_ms() + ms; true_ms() < end_ms;) {
        door_run(&d, CHECK_MS);
        for (unsigned i = 0; i < n_clients; i++) {
            bool is_young = true_ms() - clients[i].used_ms < EXPIRY_MS - EARLY_MS;
            assert(!is_young || copies(i) == 2 * NODES);
        }
    }
}

static void op_done(struct shard_op *op)
{
    op->owner = op;
}

static void submit(struct env *env, void *data)
{
    struct txn_op *op = data;

    shards_submit(cluster_shards(node_cluster(d.nodes[attempts % NODES].node)), op->group, &op->op);
}

static bool is_done(void *op)
{
    return ((struct shard_op *)op)->owner != NULL;
}

static void add_client(void)
{
    struct client *c = &clients[n_clients];
    struct door_conn *conn = door_connect(&d, door_leader(&d, &topic, 0));
    struct txn_op op = {.error = ERR_NOT_COORDINATOR};
    uint8_t batch[256];
    size_t size = door_batch(batch, sizeof batch, n_clients, 0, 0, 1, 1);

    c->used_ms = true_ms();
    (void)snprintf(c->id, sizeof c->id, "id-%u", n_clients);
    int status = door_wait_produce(conn, door_send_produce(conn, &topic, 0, batch, size, 10000), 20000, NULL);
    assert(status == 0);
    door_disconnect(conn);
    for (attempts = 0; op.error != 0; attempts++) {
        op = (struct txn_op){.op = {.run = txn_op_run, .done = op_done}, .group = METADATA_COORDINATOR_GROUP_FIRST};
        op.request = (struct txn_request){.verb = TXN_INIT, .id = c->id, .producer_id = -1, .fresh_id = n_clients};
        sim_node_call(d.nodes[attempts % NODES].machine, submit, &op);
        bool done = door_until(&d, is_done, &op.op, 20000);
        assert(done && attempts < 10 * NODES);
        door_run(&d, 100);
    }
    n_clients++;
}

static void begin(uint64_t seed)
{
    static const char *const configs[][2] = {{"offsets.topic.num.partitions", "1"},
                                             {"producer.id.expiration.ms", "600000"},
                                             {"transactional.id.expiration.ms", "600000"}};
    struct kafka_find_coordinator_request m;
    struct kafka_find_coordinator_response r;

    door_defaults(&d);
    d.seed = seed;
    door_open(&d, NODES);
    struct door_conn *admin = door_connect_admin(&d, 1);
    int status = door_create_topic(&d, "t", 1, NODES, &topic);
    for (size_t i = 0; status == 0 && i < sizeof configs / sizeof configs[0]; i++) {
        status = access_wait(admin, access_send_config(admin, configs[i][0], configs[i][1]));
    }
    assert(status == 0);
    door_disconnect(admin);
    kafka_door_open(&k, &d, 1);
    kafka_find_coordinator_request_init(&m);
    m.key = kafka_string("any");
    kafka_door_ask(&k, KAFKA_API_FIND_COORDINATOR, 2, &m, &r);
    kafka_door_close(&k);
    n_clients = 0;
}

static void run_seed(uint64_t seed)
{
    struct sim_rng rng;

    sim_rng_init(&rng, seed);
    begin(seed);
    run_and_check(120000); /* this time must not count for the first producer */
    uint64_t jump_after = sim_rng_range(&rng, 1, CLIENTS - 1);
    while (n_clients < CLIENTS) {
        add_client();
        for (unsigned i = 0; n_clients == jump_after && i < NODES; i++) {
            sim_node_set_clock(d.nodes[i].machine, INT64_C(3) * 86400000, 0);
        }
        if (sim_rng_range(&rng, 0, 3) == 0) {
            unsigned node = (unsigned)sim_rng_range(&rng, 1, NODES);
            door_kill(&d, node);
            door_start(&d, node);
        }
        run_and_check(sim_rng_range(&rng, 1, 40000));
    }
    run_and_check(EXPIRY_MS + LATE_MS);
    for (unsigned i = 0; i < CLIENTS; i++) {
        assert(copies(i) == 0);
    }
    door_close(&d);
}

int main(int argc, char **argv)
{
    uint64_t first = argc > 1 ? strtoull(argv[1], NULL, 10) : 1;
    uint64_t seeds = argc > 2 ? strtoull(argv[2], NULL, 10) : 1;

    for (uint64_t seed = first; seed < first + seeds; seed++) {
        run_seed(seed);
    }
    return 0;
}
