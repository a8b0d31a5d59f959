/* The coordinators of transactions on their shard. A transactional id belongs to an internal Raft group, like a
 * consumer group, and that group's leader is its coordinator. txn_step.h decides, and this carries it out.
 *
 * Shard's thread, except where a comment says hub. */
#ifndef CAIRN_SHARD_TXN_COORDINATOR_H
#define CAIRN_SHARD_TXN_COORDINATOR_H

#include "node/fsm/txn/txn_step.h"
#include "node/shard/coordinator/coordinator_replica.h"

#define TXN_HOLD_MS 1000 /* a request that comes too early waits so long for the change before it */
#define TXN_LINGER_MS 5  /* markers wait so long for a producer that begins its transactions without a pause */

/* One request. The hub submits it to the internal group @group. The caller keeps what @request points at until op.done.
 * Errors, besides those of txn_judge(): ERR_NOT_COORDINATOR (a change may have been made nevertheless),
 * ERR_LEADER_NOT_READY, ERR_BUSY, and ERR_CLOSED: the connection is too old, and must be closed. */
struct txn_op {
    struct shard_op op;
    uint64_t group;
    struct txn_request request;
    struct txn_connection from;
    /* answer */
    int error;
    int64_t producer_id;
    int16_t epoch;
    int64_t number;        /* VERIFY: of the open transaction */
    bool commits_previous; /* ... and the one before it is committed, but may still lack markers */
    /* A copy of the id's state; the caller frees it. DESCRIBE: the present one. Else: the transaction is decided,
     * and the caller writes its markers, then submits MARKED. */
    struct txn *txn;
    bool lingers;  /* the next transaction is likely to begin within TXN_LINGER_MS, and need not wait for the markers */
    uint64_t term; /* of the coordinator's leadership */
    /* the coordinator's */
    uint64_t until_ms;
    struct group_barrier barrier;
    struct list link;
};
void txn_op_run(struct shard *shard, struct shard_op *op);

/* Finds what is due in one internal group, none if this replica does not lead: decided transactions whose markers
 * nobody writes or that are marked, transactions that are open for too long, ids that have expired or are to be
 * evicted. With @all it lists every id. The caller frees the array and its items. */
struct txn_sweep {
    struct shard_op op;
    uint64_t group;
    bool all;
    int64_t expiry_ms;      /* transactional.id.expiration.ms */
    int64_t evict_after_ms; /* for how long an id must be unused before it may be evicted */
    int error; /* ERR_NOT_COORDINATOR, ERR_LEADER_NOT_READY, ERR_NOMEM: some may be missing */
    struct txn **txns;
    uint32_t n;
    uint64_t term;
    uint64_t age_min; /* older connections were made before this leadership. 0: it does not lead */
};
void txn_sweep_run(struct shard *shard, struct shard_op *op);

/* ---- for coordinator_replica.c ----------------------------------------------------------------------------------- */

struct replica;
struct txn_coordinator;
struct txn_coordinator *txn_coordinator_new(struct replica *replica); /* NULL: out of memory */
void txn_coordinator_free(struct txn_coordinator *c);
/* This replica leads and is ready. */
void txn_coordinator_lead(struct txn_coordinator *c);
uint64_t txn_coordinator_age_min(const struct txn_coordinator *c); /* older connections were made before that */
void txn_coordinator_step_down(struct txn_coordinator *c); /* answers what waits */
void txn_coordinator_wake(struct txn_coordinator *c);      /* commits go on after the pause of a restore point */
void txn_coordinator_abandon(struct txn_coordinator *c);
/* See txn_leader_state(). The result is valid until the next request. */
struct txn txn_coordinator_state(const struct txn_coordinator *c, const struct txn *stored, bool presumes);
/* Rule 6 (txn_connections.h): whether the offsets of a COMMIT count, and a SETTLE that has op->renew. */
bool txn_coordinator_admits(struct txn_coordinator *c, const struct coordinator_op *op);
void txn_coordinator_renew(struct txn_coordinator *c, const struct coordinator_op *op);

/* 0, or why the replica cannot serve now. @r may be NULL. */
int coordinator_replica_check(struct coordinator_replica *r) MUST_USE;
struct txn_coordinator *coordinator_replica_txns(struct coordinator_replica *r);

#endif
