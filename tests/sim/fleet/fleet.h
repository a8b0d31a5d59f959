/* A whole cluster in the simulated world: nodes with the real code (everything below node/node.h), clients, faults,
 * and the oracles. One seed is one run. */
#ifndef CAIRN_SIM_FLEET_H
#define CAIRN_SIM_FLEET_H

#include <stdio.h>

#include "tests/sim/workload/client.h"
#include "tests/sim/world/swarm.h"

#define CLUSTER_MACHINES_MAX 16 /* of clients */
#define CLUSTER_KINDS_MAX 4    /* on one machine */

/* Kinds of faults beside those of the swarm (SIM_SWARM_KINDS):
 * stop     nodes stop in order, now and then
 * transfer leaders hand over
 * isolate  a node is cut off from its peers, but not from its clients
 * disk     writes and syncs fail
 * read_error  reads fail; never drawn
 * wipe     one disk is emptied
 * loss     segments that are lost and sent again
 * tear     connections that are reset at the arrival of any segment
 * late     bytes of a connection that is over come late
 * late_port  the port of a killed program closes a little later than its connections
 * backlog  attempts to connect are dropped, and repeated a second later
 * drift    monotonic clocks that go faster or slower
 * days     one node's wall clock jumps by days, again and again; in some runs everybody's
 * io       I/O threads stall; streams are closed and nodes killed during moves and loans
 * rate     one node's clocks run up to 12 times too fast or too slowly; never drawn
 * copy     at the end one disk is replaced by an old copy of it */
#define CLUSTER_FAULTS "stop,transfer,isolate,disk,read_error,wipe,loss,tear,late,late_port,backlog,drift,days,io,copy,rate"

#define FLEET_SWARM_NODES_MAX (SIM_MASK_NODES - CLUSTER_MACHINES_MAX) /* with drawn faults */
#define FLEET_CLOCK_FACTOR_MAX UINT64_C(12)
#define FLEET_ZONES_NODES_MIN 9
#define FLEET_SECONDS_MIN 7 /* faults begin in the first 4 s, and end after six tenths of the run */

struct fleet_params {
    uint64_t seed;
    unsigned nodes;     /* 0: drawn; mostly 3 */
    unsigned seconds;   /* virtual time until the workload stops; at least FLEET_SECONDS_MIN */
    const char *faults; /* names of SIM_SWARM_KINDS and CLUSTER_FAULTS, separated by commas; "none"; NULL: drawn from
                           the seed */
    bool trace;
    bool light; /* the same faults, but only the clients for storage and moves, and a short end: for large campaigns */
    bool members; /* five nodes come, go and are healed; otherwise drawn from the seed */
    bool zones; /* @nodes in three racks, with the events of fleet_zones.c in place of drawn faults */
    bool mixed; /* the features share one cluster and its topics (fleet_topics.c) */
    bool background; /* a mix on more nodes, with all background jobs (fleet_background.c) */
#define FEATURE(name, role, help) bool name;
#include "tests/sim/fleet/features.def"
    const char *clients; /* of the bank: "old" or "new"; NULL: drawn */
    const char *scene;   /* of the partial failure; NULL or "any": drawn */
    bool libcairn;       /* the members of the share group use libcairn */
    bool outage;         /* the queues have no faults, but all attempts fail for an hour */
};

struct fleet_result {
    uint64_t hash;
    uint64_t events;
    uint64_t virtual_ns;
    unsigned nodes;
    unsigned shards;
    struct oracle_counts counts;
    struct sim_swarm_counts faults;
    struct sim_world_counts world;
};

/* False: features.def has no such row, or it is excluded. */
bool fleet_feature_add(struct fleet_params *params, const char *name);
/* After the last one. Decides whether the run is a mix. @draws: the seed adds features, up to a total of two to four. */
void fleet_features_choose(struct fleet_params *params, bool draws);
void fleet_features_print(const struct fleet_params *params);
void fleet_features_help(FILE *out);
void fleet_pairs_print(void); /* each with the first seed whose mix has it, or with the reason why none can */
/* A line for each ORACLE_CHECK: how often it has run, whether @params has its features, these, why it is rare, and its
 * file and message. */
void fleet_checks_print(const struct fleet_params *params);

/* Runs to the end. If a rule is violated, prints it and ends the program with status 1. */
void fleet_run(struct fleet_params *params, struct fleet_result *result);

#endif
