/* Before the first batch of a transaction is written to a partition, the transaction's coordinator must confirm that
 * the transaction is open and has this partition. Otherwise a batch that comes late would open a transaction that
 * nobody ends, and its readers would wait forever (KIP-890).
 *
 * The coordinator may be on another node, so the hub asks: the producer's request brings a struct verifier with it. */
#ifndef CAIRN_SHARD_VERIFY_H
#define CAIRN_SHARD_VERIFY_H

#include "node/fsm/txn/txns.h"
#include "node/shard/shard.h"

struct verify;
struct verifier {
    /* On the hub: ask the coordinator of @v->id, set the answer, and submit v->op to @v->group. Takes over @v; free()
     * it when v->op is done. */
    void (*ask)(void *data, struct verify *v);
    void *data;
};

struct verify {
    struct verifier verifier;
    /* the question */
    uint64_t group; /* the partition's */
    int64_t producer_id;
    int16_t epoch;
    bool adds; /* the coordinator adds the partition if the transaction lacks it */
    /* The answer. Errors: ERR_TRANSACTION_STATE, ERR_PRODUCER_FENCED, ERR_PRODUCER_MAPPING, ERR_TRANSACTION_BUSY,
     * ERR_TRANSACTION_UNVERIFIED. */
    int error;
    int64_t number; /* see struct transaction */
    /* the shard's */
    uint64_t ticket;
    struct env_message message;
    struct shard_op op;
    char id[]; /* the transactional id; part of the question */
};

#endif
