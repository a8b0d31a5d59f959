/* Shared by the files of the cluster simulation. */
#ifndef CAIRN_SIM_FLEET_INTERNAL_H
#define CAIRN_SIM_FLEET_INTERNAL_H

#include "node/fsm/coordinator/coordinator.h"
#include "tests/sim/fleet/fleet.h"
#include "tests/sim/fleet/fleet_node.h"

#define FLEET_FEATURES_MAX 32
#define FLEET_PARTITIONS_MAX 128 /* that a mix creates */

enum strike { STRIKE_HAND_OVER, STRIKE_THERE_AND_BACK, STRIKE_LINK, STRIKE_ISOLATE, STRIKE_KILL, STRIKES };

/* Faults that are aimed at the leader of one group (fleet_bank.h). */
struct bank {
    struct cluster_proposal coordinators;
    enum strike kinds[2]; /* of this run */
    unsigned percent;     /* of the steps are struck */
    /* the last strike */
    uint64_t group;
    unsigned from; /* nodes, from 1 */
    unsigned to;
    unsigned cut_steps; /* until the network heals; 0: it is whole */
    uint64_t cut_until_ns;
    uint64_t calm_until_ns; /* --queues: no strike before */
};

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
    bool are_shards_final; /* the limits of small logs were computed for them */
    unsigned seeds; /* this many nodes found the cluster */
    uint64_t log_file_bytes;
    uint64_t log_reserve_bytes; /* 0: the usual one */
    bool one_directory;         /* no node has log.dirs, whatever the seed is */
    bool plain_runs;            /* log.compression=false, whatever the seed is */
    uint64_t cache_bytes;
    struct group_snapshot_limits snapshots;
    uint32_t election_timeout_ms;
    uint32_t heartbeat_ms;
    bool is_short;  /* so restore points must follow each other within milliseconds */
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
    struct fleet_params *params; /* a run may switch more features on, until they are configured */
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
    struct full *full;
    struct partial *partial;
    struct readers *readers;
    struct standby *standby;
    struct bank bank;
    const char *pinned; /* a topic whose replicas must stay where they are for now; NULL: none */
    unsigned n_met;
    struct {
        uint64_t group;
        uint32_t features; /* a bit for each row of features.def that was active on it */
    } met[FLEET_PARTITIONS_MAX];
    unsigned n;
    struct fleet_node *nodes;
    unsigned n_machines;
    struct fleet_machine machines[CLUSTER_MACHINES_MAX];
    bool formed; /* a node has seen that all are members */
    bool io_faults; /* the faults of I/O threads have begun */
    bool spares_hubs; /* no hub stalls for now, because a feature waits for stable leaders */
    bool healed;
    bool over; /* nobody is started again */
};

/* A setting of the run, in [0, @n). It depends only on the seed and @name, so settings with different names are
 * independent, and a new one changes no other. */
uint32_t fleet_choice(const struct fleet *c, const char *name, uint32_t n);

/* In these runs the nodes have certificates, and TLS between them is switched on and off. */
static inline bool fleet_has_tls(const struct fleet *c)
{
    return c->config.tls || fleet_choice(c, "tls", 7) == 6;
}

static inline struct fleet *fleet_of(struct workload *w)
{
    return container_of(w, struct fleet, workload);
}

/* Renewals need a second shard. */
static inline void fleet_set_shards(struct fleet *c, uint32_t shards)
{
    if (!c->config.are_shards_final) {
        c->config.shards = c->params->renewals ? 2 : shards;
    }
}

/* fleet.c: steps that mixes share with random runs. */
void fleet_wait_fresh(struct fleet *c);   /* until every client has made progress since workload.healed_ns */
void fleet_come_to_rest(struct fleet *c); /* ends the workload, and waits until all replicas are equal */
void fleet_check_final(struct fleet *c);  /* the topics, their retention, and the states of all replicas */

/* fleet_mix.c: what is drawn from the seed. */
uint64_t fleet_draw(struct fleet *c, uint64_t low, uint64_t high);
void fleet_draw_config(struct fleet *c);
void fleet_set_racks(struct fleet *c, unsigned racks); /* the nodes take turns; at most 8 */
void fleet_draw_racks(struct fleet *c);
void fleet_draw_world(struct fleet *c, struct sim_params *sim);
void fleet_draw_clocks(struct fleet *c);
void fleet_draw_moves(struct fleet *c);
void fleet_draw_swarm(struct fleet *c, struct sim_swarm_knobs *k, uint64_t begin_ns, uint64_t end_ns);
void fleet_set_disk_errors(struct fleet *c, bool on);                 /* of writes and syncs, on all nodes */
void fleet_choose_faults(struct fleet *c, struct sim_swarm_knobs *k); /* keep only the faults that --faults names */
bool cluster_may(const struct fleet *c, const char *kind);

/* fleet_members.c: nodes come and go. */
bool fleet_members_drawn(struct fleet *c); /* true: in this run they do, and the number of nodes is set for it */
void fleet_members_start(struct fleet *c);
void fleet_members_settle(struct fleet *c); /* after the faults */
void fleet_members_shrink(struct fleet *c); /* to one node */
/* As "cairn node replace", for nodes that cannot start because the run has damaged their disks. Call it until they run. */
void fleet_replace_destroyed_disks(struct fleet *c);

/* Opens c->sim, with c->n nodes that do not run yet. */
void fleet_launch(struct fleet *c, struct sim_params *params);
void fleet_disk_stalls(struct fleet_node *n, bool on);
void fleet_transfers_start(struct fleet *c, uint64_t begin_ns);
void fleet_clocks_start(struct fleet *c, uint64_t begin_ns);
void fleet_day_goes_by(struct fleet *c);
void fleet_sleeps(struct fleet *c);            /* all nodes run, and nobody has work */
void fleet_repairs(struct fleet *c);           /* likewise */
void fleet_fsck(struct fleet *c);              /* likewise */
void fleet_put_back_copy(struct fleet *c);     /* likewise; the last step of a run */
/* All nodes run, and every group has its members. Returns the node that has lost a log, and has yet to be filled. */
struct fleet_node *fleet_grow_with_lost_log(struct fleet *c);
/* Whether the nodes scrub their logs, again and again. */
static inline bool fleet_scrubs(const struct fleet *c)
{
    return fleet_choice(c, "scrubs", 4) == 1 || c->config.lies;
}
void fleet_once_turn(struct fleet_node *n); /* at the end of each turn of its hub */
void fleet_check_sends(struct fleet *c); /* at the end, when all nodes are down */
bool fleet_may_lie(void *data); /* the cluster's; for sim_swarm_lies_while() */
struct fleet_machine *fleet_machine_add(struct fleet *c, const char *host);
void fleet_machine_start(struct fleet_machine *m);
/* Adds a machine with @n clients of one kind, and starts it. */
struct fleet_machine *fleet_clients_start(struct fleet *c, const char *host, const struct client_kind *kind, unsigned n);
void fleet_start_nodes(struct fleet *c); /* those that are down */

#endif
