/* I/O threads in the cluster simulation: how many each node gets, when streams move, their faults, and their rules. */
#ifndef CAIRN_SIM_FLEET_IO_H
#define CAIRN_SIM_FLEET_IO_H

#include "raft/stream/io_threads.h"
#include "tests/sim/world/rng.h"

#define FLEET_IO_THREADS_MAX 3

struct fleet;
struct fleet_node;

/* A stall of one thread. The times in ms are those of the node; 0: not yet. */
struct fleet_io_stall {
    uint64_t until_ns;  /* of the world */
    uint64_t seen_ms;   /* since when the stalled thread has a data lane */
    uint64_t probed_ms; /* the transport's first tick after that */
    uint64_t known_ms;  /* its first tick at which the probe is overdue */
};

/* The end of each turn of one thread. */
struct fleet_io_watch {
    struct env_hook hook;
    struct fleet_node *node;
    uint32_t thread;
    uint64_t checked_ns; /* the requests that began until then */
};

/* Of one start of a node. */
struct fleet_io {
    uint64_t turns;
    struct sim_rng rng;
    uint64_t moves; /* that were counted */
    struct fleet_io_stall stalls[FLEET_IO_THREADS_MAX];
    uint64_t delegations; /* that were counted */
    struct fleet_io_watch watches[FLEET_IO_THREADS_MAX];
    struct env_hook hub_hook;
    uint64_t hub_turn_ms; /* when the hub's last turn ended, ... */
    bool fenced;          /* ... and whether the node was fenced then */
};

struct io_threads_params fleet_io_draw(struct fleet_node *n); /* for each start */
void fleet_io_faults_start(struct fleet *c, uint64_t begin_ns);
void fleet_io_turn(struct fleet_node *n); /* in each turn of its hub, while it runs and is not stopping */

#endif
