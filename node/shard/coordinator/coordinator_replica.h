/* The coordinators of consumer groups on their shard. Each internal group with a replica here has a replicated log, the
 * state machine that applies it, and a coordinator, which answers requests while this replica leads.
 *
 * Internal groups have fixed ids below METADATA_ID_FIRST. So the log alone shows which kind a replica is. Shard's
 * thread, except where a comment says hub. */
#ifndef CAIRN_SHARD_COORDINATOR_REPLICA_H
#define CAIRN_SHARD_COORDINATOR_REPLICA_H

#include "node/fsm/coordinator/coordinator.h"
#include "node/fsm/txn/txn_connections.h"
#include "node/shard/shard.h"

/* One call to a coordinator. The hub submits it with shards_submit(@group). The caller fills in @u as coordinator.h
 * says, and keeps what it points to until @op.done. Then u.request.error is an error of the verb, ERR_NOT_COORDINATOR
 * (another node leads, or none) or ERR_LEADER_NOT_READY (this node leads, but is not ready yet). Free the answer with
 * coordinator_request_release(). */
struct coordinator_op {
    struct shard_op op;
    uint64_t group; /* internal group */
    enum coordinator_verb verb;
    union {
        struct coordinator_request request; /* the first member of all others */
        struct coordinator_join join;
        struct coordinator_sync sync;
        struct coordinator_heartbeat heartbeat;
        struct coordinator_beat beat;
        struct coordinator_leave leave;
        struct coordinator_commit commit;
        struct coordinator_fetch fetch;
        struct coordinator_forget forget;
        struct coordinator_delete del;
        struct coordinator_describe describe;
        struct coordinator_list list;
        struct coordinator_settle settle;
    } u;
    uint64_t age; /* with COMMIT for a transaction: of the client's connection. ERR_CLOSED: it is too old; close it */
    bool renew;   /* with SETTLE: older connections may not commit offsets for this producer any more */
    enum txn_retries retries; /* with @age */
    int16_t epoch;            /* with @age or @renew: the producer's */
    /* the coordinator's replica's */
    struct group_barrier barrier;
};
void coordinator_op_run(struct shard *shard, struct shard_op *op);

/* coordinator_topics_run() lists the topics for which the groups of one coordinator have committed offsets, each once;
 * none if this replica does not lead. coordinator_topics_forget_run() deletes the offsets of the given topics, and
 * expired offsets of topics that no member reads (best effort). The caller frees the arrays. */
struct coordinator_topics {
    struct shard_op op;
    uint64_t group;
    struct uuid *topics;
    uint32_t n;
    struct coordinator_topic *living; /* in order of their ids; NULL: only forget */
    uint32_t n_living;
    struct coordinator_kept kept; /* the first op passes it to coordinator_keep_offsets(), ... */
    struct blob *watched;         /* ... and this to coordinator_watch() */
    /* The first op returns offsets_log_names_index(), or UINT64_MAX if nobody reads __consumer_offsets here. For the
     * second one, these are the arguments of coordinator_names_changed(); @changes NULL: it is not called. */
    uint64_t names_index;
    struct coordinator_name_change *changes;
    uint32_t n_changes;
};
void coordinator_topics_run(struct shard *shard, struct shard_op *op);
void coordinator_topics_forget_run(struct shard *shard, struct shard_op *op);

/* coordinator_rebalance_readers(), if this replica leads. */
struct coordinator_wakeup {
    struct shard_op op;
    uint64_t group;
    const char *topic;
};
void coordinator_wakeup_run(struct shard *shard, struct shard_op *op);

/* ---- for this room and the simulator's oracles ------------------------------------------------------------------ */

struct coordinator_replica;
extern const struct replica_kind coordinator_kind;

struct coordinator_replica *coordinator_replica_find(struct shard *shard, uint64_t group); /* NULL: no replica here */
const struct consumer_groups *coordinator_replica_state(const struct coordinator_replica *r);
const struct coordinator *coordinator_replica_groups(const struct coordinator_replica *r);
struct offsets_server *coordinator_replica_offsets(struct coordinator_replica *r);

#endif
