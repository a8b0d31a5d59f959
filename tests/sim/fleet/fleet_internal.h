/* Shared by the files of the cluster simulation. */
#ifndef CAIRN_SIM_FLEET_INTERNAL_H
#define CAIRN_SIM_FLEET_INTERNAL_H

#include "node/fsm/coordinator/coordinator.h"
#include "tests/sim/fleet/fleet.h"
#include "tests/sim/fleet/fleet_node.h"

struct fleet_members {
    struct sim_rng rng;
    unsigned heal_ms;
    unsigned left;            /* nodes in the end */
    struct fleet_node *loser; /* is still to lose its disk; NULL: none */
    struct uuid lost_disk;
    bool prepared;
    bool may_lose;
    bool settled;
};

/* One machine of clients. */
struct fleet_machine {
    struct fleet *cluster;
    struct sim_node *machine;
    unsigned n;
    const struct client_kind *kinds[CLUSTER_KINDS_MAX];
    void *clients[CLUSTER_KINDS_MAX]; /* NULL: down */
};

/* The configuration of the nodes, drawn from the seed. */
struct fleet_settings {
    uint32_t shards;
    unsigned seeds; /* this many nodes found the cluster */
    uint64_t log_file_bytes;
    uint64_t log_reserve_bytes; /* 0: the usual one */
    bool one_directory;         /* no node has log.dirs, whatever the seed is */
    uint64_t cache_bytes;
    struct group_snapshot_limits snapshots;
    uint32_t election_timeout_ms;
    uint32_t heartbeat_ms;
    bool probes; /* the nodes probe each other's listeners */
    bool tls;    /* they have certificates, whatever the seed is */
    bool disk_errors;
    bool read_errors; /* reads from one node's disk fail */
    bool stalls;      /* a node without its peers may also have a disk that stalls for seconds */
    bool wipe; /* one node loses its disk */
    bool copy; /* at the end one node gets an old copy of its disk */
    bool grows; /* nodes get more disks and shards between starts */
    bool lies; /* one node's disk lies */
    unsigned liar; /* the node whose disk does either, from 1; 0: none */
    bool
        quiet_day; /* between the workload's end and the last reading, all producers are silent for longer than a day */
    unsigned clock_off; /* the node whose clock is wrong by days, from 1; more than there are: all of them are; 0: none */
    struct coordinator_config groups;
    uint64_t stop_mean_ns;    /* orderly stops; 0: none */
    uint64_t transfer_mean_ns; /* mean time between transfers of leadership; 0: only those that control asks for */
    uint64_t isolate_mean_ns;  /* mean time until a node loses its peers but not its clients; 0: never */
    uint64_t isolate_max_ns;
};

struct fleet {
    const struct fleet_params *params;
    struct sim_rng rng;
    struct sim_rng clocks;
    struct sim_rng io_rng;
    struct sim_cluster *sim; /* has the world, the oracle and the nodes */
    struct sim_world *world;
    struct oracle *oracle;
    struct sim_swarm *swarm;
    struct fleet_settings config;
    struct workload workload;
    struct fleet_members members;
    struct fleet_backup *backup; /* NULL: there is none */
    struct fleet_erase *erase;   /* likewise */
    unsigned n;
    struct fleet_node *nodes;
    unsigned n_machines;
    struct fleet_machine machines[CLUSTER_MACHINES_MAX];
    bool formed; /* a node has seen that all are members */
    bool io_faults; /* the faults of I/O threads have begun */
    bool healed;
    bool over; /* nobody is started again */
};

/* In these runs the nodes have certificates, and TLS between them is switched on and off. */
static inline bool fleet_has_tls(const struct fleet *c)
{
    return c->config.tls || c->params->seed % 7 == 6;
}

/* fleet_mix.c: what is drawn from the seed. */
uint64_t fleet_draw(struct fleet *c, uint64_t low, uint64_t high);
void fleet_draw_config(struct fleet *c);
void fleet_set_racks(struct fleet *c, unsigned racks); /* the nodes take turns; at most 8 */
void fleet_draw_racks(struct fleet *c);
void fleet_draw_world(struct fleet *c, struct sim_params *sim);
void fleet_draw_clocks(struct fleet *c);
void fleet_draw_moves(struct fleet *c);
void fleet_draw_lies(struct fleet *c, struct sim_swarm_knobs *k);
void fleet_choose_faults(struct fleet *c, struct sim_swarm_knobs *k); /* keep only the faults that --faults names */
bool cluster_may(const struct fleet *c, const char *kind);

/* fleet_members.c: nodes come and go. */
bool fleet_members_drawn(struct fleet *c); /* true: in this run they do, and the number of nodes is set for it */
void fleet_members_start(struct fleet *c);
void fleet_members_settle(struct fleet *c); /* after the faults */
void fleet_members_shrink(struct fleet *c); /* to one node */
/* The cluster version from which this seed upgrades: one of the two before the current one. */
uint32_t fleet_older_version(const struct fleet *c);

/* Opens c->sim, with c->n nodes that do not run yet. */
void fleet_launch(struct fleet *c, struct sim_params *params);
void fleet_disk_stalls(struct fleet_node *n, bool on);
void fleet_transfers_start(struct fleet *c, uint64_t begin_ns);
void fleet_clocks_start(struct fleet *c, uint64_t begin_ns);
void fleet_day_goes_by(struct fleet *c);
void fleet_sleeps(struct fleet *c);            /* all nodes run, and nobody has work */
void fleet_repairs(struct fleet *c);           /* likewise */
void fleet_put_back_copy(struct fleet *c);     /* likewise; the last step of a run */
/* All nodes run, and every group has its members. Returns the node that has lost a log, and has yet to be filled. */
struct fleet_node *fleet_grow_with_lost_log(struct fleet *c);
/* Whether the nodes scrub their logs, again and again. */
static inline bool fleet_scrubs(const struct fleet *c)
{
    return c->params->seed % 4 == 1 || c->config.lies;
}
void fleet_check_sends(const struct fleet *c); /* at the end, when all nodes are down */
bool fleet_may_lie(void *data); /* the cluster's; for sim_swarm_lies_while() */
struct fleet_machine *fleet_machine_add(struct fleet *c, const char *host);
void fleet_machine_start(struct fleet_machine *m);

#endif
