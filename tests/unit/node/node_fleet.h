/* Nodes without front doors in the simulated world. They show what node/cluster and node/control do, beginning with
 * an empty disk, while nodes die. */
#ifndef CAIRN_TESTS_NODE_FLEET_H
#define CAIRN_TESTS_NODE_FLEET_H

#include <stdbool.h>

#include "node/cluster/cluster_internal.h"
#include "node/control/control_internal.h"
#include "tests/sim/world.h"

#define CLUSTER_NODES_MAX 8
#define CLUSTER_FOUNDED_MAX 8

struct fleet;

struct fleet_node {
    struct fleet *cluster;
    struct sim_node *machine;
    uint32_t id;
    struct control *control; /* NULL: not running */
    struct buf_pool *pool;
    /* how it is started */
    uint32_t seeds[CLUSTER_NODES_MAX]; /* ids; 0 ends */
    uint32_t shards;
    const char *rack;
    bool forget_pledge;
    bool restart; /* after a death, a little later */
    /* what came of it */
    int open_error;
    int refusal;
    bool closed;
    char text[ERRMSG_SIZE];
};

struct fleet {
    struct sim_world *world;
    uint32_t n;
    struct fleet_node nodes[CLUSTER_NODES_MAX];
    uint64_t log_file_bytes; /* 0: 1 MiB */
    uint64_t log_max_bytes;  /* 0: 1 GiB */
    struct wal_tuning log_tuning;
    struct group_snapshot_limits snapshots;
    /* every cluster id for which a metadata leader was ever ready to serve */
    struct uuid working[CLUSTER_FOUNDED_MAX];
    uint32_t n_working;
    uint32_t not_opened; /* log lines about a replica that should exist but could not be opened */
};

/* @n machines with the ids 1..n. All are seeds, unless the test changes this before the start. */
void fleet_init(struct fleet *cl, uint64_t seed, uint32_t n);
void fleet_close(struct fleet *cl);
void cluster_seeds(struct fleet *cl, uint32_t n_seeds); /* all nodes get 1..n_seeds */

struct fleet_node *fleet_node(struct fleet *cl, uint32_t id);
void fleet_start(struct fleet *cl, uint32_t id);
void fleet_kill(struct fleet *cl, uint32_t id, enum sim_end how);
void fleet_wipe(struct fleet *cl, uint32_t id); /* the disk is empty, so this is a new machine with a known id */

/* Runs on. The oracle checks after every event. Returns false if the limit came first. */
bool fleet_run_until(struct fleet *cl, bool (*holds)(struct fleet *cl, void *data), void *data,
                       uint64_t limit_ms);
void fleet_run(struct fleet *cl, uint64_t ms);

/* All running nodes are in one cluster, all are registered, and their metadata is confirmed and equal. */
bool fleet_settled(struct fleet *cl, void *data);
/* Like fleet_init(). Then starts all nodes and waits until they have settled. */
void fleet_form(struct fleet *cl, uint64_t seed, uint32_t n);
/* Every running node has exactly the replicas that the metadata gives it, and knows the leader of each. */
bool fleet_matches(struct fleet *cl, void *data);
struct fleet_node *fleet_metadata_leader(struct fleet *cl); /* NULL: none is ready */
uint32_t fleet_metadata_voters(struct fleet *cl);

/* Creates a topic through node @id and waits for the answer. Returns the error. */
int fleet_create_topic(struct fleet *cl, uint32_t id, const char *name, uint32_t partitions, uint32_t replication);
int fleet_delete_topic(struct fleet *cl, uint32_t id, const char *name);
int fleet_move(struct fleet *cl, uint32_t id, struct control_move *m); /* gives a partition new nodes */

#endif
