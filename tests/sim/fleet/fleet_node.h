/* The one launcher of simulated nodes, for random runs and scripted tests alike. It opens the real code on simulated
 * machines, and calls the oracles in each of its turns. A violation prints "FAIL" and ends the program. */
#ifndef CAIRN_SIM_FLEET_NODE_H
#define CAIRN_SIM_FLEET_NODE_H

#include "node/node.h"
#include "tests/sim/fleet/fleet_disks.h"
#include "tests/sim/fleet/fleet_io.h"
#include "tests/sim/world/tls_standin.h"
#include "tests/sim/world/world.h"

#define FLEET_PEER_PORT 7500
#define FLEET_ADMIN_PORT 9090
#define FLEET_CLIENT_PORT 9092

struct fleet;
struct fleet_node;
struct oracle;

/* What the owner of a cluster adds. Each may be NULL. */
struct fleet_ops {
    /* Before each start. @p describes a small node with a native listener, for which all nodes are seeds. */
    void (*configure)(struct fleet_node *n, struct node_params *p);
    /* After each start. These two return true if the owner expects the error @err; otherwise only a faulty disk may
     * explain it. */
    bool (*opened)(struct fleet_node *n, int err);
    bool (*refused)(struct fleet_node *n, int err); /* see node_on_refused() */
    void (*turn)(struct fleet_node *n);             /* in each turn of its hub, before anything is sent */
    void (*ended)(struct fleet_node *n);            /* it must not start the node at once */
    void (*log)(void *data, const char *line, size_t length);
};

struct fleet_config {
    uint64_t seed;
    unsigned nodes;
    const struct sim_params *params; /* of the new world; NULL: the defaults */
    struct sim_world *world;         /* not NULL: a second cluster in this world */
    char host_letter;                /* of that cluster; the hosts of the first one are n1, n2, ... */
    bool trace;        /* print the logs and what the oracles see; so does CAIRN_TEST_LOG in the environment */
    bool has_workload; /* simulated clients tell the oracles of each topic that they delete */
    bool control_only; /* nodes consist of node/control and what is below it, without a service or listeners */
    bool starts;       /* fleet_open() starts the nodes; otherwise the owner does */
    const struct fleet_ops *ops;
    void *data;
};

struct fleet_hook {
    struct env_hook submitted; /* after the groups: before anything is sent */
    struct env_hook last;
    struct fleet_node *node;
    struct shard *shard;
};

struct fleet_node {
    struct sim_cluster *sim;
    struct fleet *cluster; /* for an owner of this type */
    struct sim_node *machine;
    unsigned i;                          /* from 0 */
    uint32_t id;                         /* i + 1 */
    char admin_address[ENV_ADDRESS_MAX]; /* for an owner that wants this listener */
    struct env *env;
    struct node *node;       /* NULL: down */
    struct control *control; /* these two take its place with control_only */
    struct buf_pool *pool;
    struct fleet_hook hooks[SHARDS_MAX];

    /* Its own settings, from its next start on. Zero: the default. */
    uint32_t seeds[CLUSTER_SEEDS_MAX]; /* ids; 0 ends the list */
    uint32_t shards;
    struct cluster_log_dir log_dirs[SHARDS_MAX];
    uint32_t n_log_dirs;
    uint64_t log_max_bytes;
    const char *rack;
    uint32_t failure_detection_ms;
    uint32_t stop_limit_ms;
    bool forget_pledge;
    struct standin certificates;
    char kafka_advertised[32];
    bool older;   /* it runs as an earlier release; the owner says what that means */
    bool restart; /* it starts again soon after it has ended */
    bool doomed;  /* it is to be decommissioned */
    bool away;    /* nobody starts it */

    /* Its last start. */
    uint64_t begun_ns;
    int open_error;
    int refusal;            /* why it must not go on */
    char text[ERRMSG_SIZE]; /* of either error */
    bool stopping;
    bool stopped; /* in order */

    /* Its disk. */
    bool rotten;  /* it has lied, so the node may refuse to start */
    bool refused; /* ... and it did refuse, or stopped */
    unsigned refusals;
    bool copied;   /* it is an old copy, or of another cluster: the others must refuse the node */
    bool wiped;    /* it was emptied: the node must refuse to be who it was */
    bool replaced; /* it is a new one */

    /* Random runs only. */
    bool joined;
    bool dead;     /* it is away for ever */
    bool removed;  /* it was decommissioned */
    bool expelled; /* ... and it has noticed */
    struct fleet_io io;
    struct fleet_disks disks;
};

/* For tests that break a rule on purpose. */
enum fleet_oracle {
    /* Replicas agree with all that was durable or committed before. Their *_check() functions run without it, too. */
    FLEET_ORACLE_HISTORY = 1,
    FLEET_ORACLE_ORPHANS = 2, /* no partition has a transaction that its coordinator does not know */
};

struct sim_cluster {
    unsigned oracles_off; /* enum fleet_oracle */
    struct fleet_config config;
    struct sim_world *world;
    struct oracle *oracle;
    struct fleet_node nodes[];
};

/* Makes the world, the oracles and the machines. */
struct sim_cluster *fleet_open(const struct fleet_config *config);
/* Kills the nodes. Also frees the world, if it was made for them. */
void fleet_free(struct sim_cluster *sim);

/* NULL while the node is down, and when a stopping node has closed its logs but still waits for its connections. */
struct cluster *fleet_node_cluster(const struct fleet_node *n);
const struct metadata_fsm *fleet_node_metadata(const struct fleet_node *n);
struct shards *fleet_node_shards(const struct fleet_node *n);

void fleet_node_start(struct fleet_node *n); /* unless it runs, is away, or has failed to start three times */
void fleet_node_stop(struct fleet_node *n);  /* in order, as after SIGTERM */
void fleet_node_close(struct fleet_node *n); /* the same, from one of its own callbacks */
bool fleet_node_is_destroyed(const struct fleet_node *n); /* damage to its disk has made three starts fail */
/* Tell the oracles that a test has damaged its disk. Replicas may then stop, but must not lose anything silently. */
void fleet_node_rots(struct fleet_node *n);
bool fleet_node_flip_bit(struct fleet_node *n, const char *path, uint64_t offset, unsigned bit); /* does both */
/* Exchanges its disk with the copy that sim_node_copy_disk() has made, and sets or clears n->copied. */
void fleet_node_swap_disk(struct fleet_node *n);

#endif
