/* An orphan is a transaction that is open in a partition, and that no coordinator will ever end. Only a lost majority
 * leaves one: after "cairn partition recover", the partition may lack the marker, or the coordinator the transaction.
 * node/service/txn/service_txn_orphans.c uses these ops to end orphans, and to abort a transaction for an operator who
 * knows only one of its partitions. */
#ifndef CAIRN_SHARD_TXN_ORPHANS_H
#define CAIRN_SHARD_TXN_ORPHANS_H

#include "node/fsm/partition/transactions.h"
#include "node/fsm/txn/txns.h"
#include "node/shard/shard.h"

#define TXN_SUSPECTS_MAX 256

/* Finds transactions in the partitions that a shard leads which were open already at the last run of this op. */
struct txn_suspects {
    struct shard_op op;
    uint32_t n;
    struct txn_suspect {
        uint64_t group;
        struct transaction open;
    } items[TXN_SUSPECTS_MAX];
};
void txn_suspects_run(struct shard *shard, struct shard_op *op);

/* Finds the transaction that a producer has open in a partition or a consumer group. Errors: ERR_NOT_FOUND it has none;
 * ERR_NOT_LEADER, ERR_NOT_COORDINATOR, ERR_LEADER_NOT_READY, ERR_READ_ONLY. */
struct txn_lookup {
    struct shard_op op;
    uint64_t group;
    const char *consumer_group; /* NULL: @group is a partition. Otherwise only the number of @open is set */
    int64_t producer_id;
    int error;
    struct transaction open;
};
void txn_lookup_run(struct shard *shard, struct shard_op *op);

/* Sent between nodes: do not change the numbers. */
enum txn_fate {
    TXN_FATE_PENDING, /* its marker will come */
    TXN_FATE_UNKNOWN, /* it was aborted, is forgotten, or belongs to another coordinator */
    TXN_FATE_COMMITTED
};

/* What the coordinator of the internal group @group knows of a transaction. The answer follows a barrier.
 * Errors: ERR_NOT_COORDINATOR, ERR_LEADER_NOT_READY, and those of group_barrier(). */
struct txn_inquiry {
    struct shard_op op;
    uint64_t group;
    int64_t producer_id;
    int64_t number;
    bool aborts; /* an operator wants to abort it, so a decision to commit counts before its markers are written */
    int error;
    enum txn_fate fate;
    struct txn *undecided; /* with @aborts: a copy of the transaction if it is still ongoing. The caller frees it */
    struct group_barrier barrier; /* the coordinator's */
};
void txn_inquiry_run(struct shard *shard, struct shard_op *op);

#endif
