/* What the coordinator of a transactional id answers, and what it stores before. Pure: from the present state and a
 * request follow the next state and the answer. txn_step.h chooses the present state, and decides when they count.
 *
 * The protocols are Kafka's two. In version 2 every end raises the epoch. Version 1 has the rules that make it safe
 * without that (README.md). */
#ifndef CAIRN_FSM_TXN_JUDGE_H
#define CAIRN_FSM_TXN_JUDGE_H

#include "node/fsm/txn/txns.h"

enum txn_verb {
    TXN_INIT = 1,  /* InitProducerId. An open transaction is aborted first */
    TXN_ADD,       /* AddPartitionsToTxn, AddOffsetsToTxn */
    TXN_END,       /* EndTxn */
    TXN_VERIFY,    /* a partition's leader, or a consumer group's coordinator: is the transaction open, and has it this
                      part? In version 2, a missing part is added */
    TXN_MARKED,    /* the markers of transaction @number are written, except those for @partitions */
    TXN_COMPLETED, /* store this, because no other change has followed */
    TXN_EXPIRED,   /* transaction @number has been open for too long, or an operator aborts it */
    TXN_FORGET,    /* the id has expired, or is evicted */
    TXN_DESCRIBE,
    TXN_SAVE_START /* store that transaction @number is open, so that its timeout outlasts this leader */
};

struct txn_request {
    enum txn_verb verb;
    const char *id;
    int64_t producer_id; /* -1: not given (INIT) */
    int32_t epoch;
    int64_t number; /* MARKED, COMPLETED, EXPIRED, SAVE_START */
    bool version_2; /* VERIFY, END: the client uses it. INIT, EXPIRED: the cluster has it */
    int64_t fresh_id; /* a new producer id, if txn_may_need_id() */
    /* INIT */
    int32_t timeout_ms;
    bool asks_again; /* see struct txn */
    bool maybe_evicted; /* see txns_evicted_until(); the coordinator sets it */
    /* FORGET, of the id in the state that @producer_id, @epoch and @number describe */
    int64_t early_ms; /* see TransactionForget */
    /* MARKED */
    bool defers; /* the producer need not wait for the missing markers; the coordinator sets it */
    /* ADD, MARKED; VERIFY with one partition or the group */
    const uint64_t *partitions;
    uint32_t n_partitions;
    const char *group; /* NULL: none */
    /* END */
    bool commit;
    bool is_old; /* ABORT_NEEDS_NEW_EPOCH in node/kafka/kafka_workarounds.def */
    uint32_t chain; /* a commit of version 2: if the transaction has so many partitions, the next begins with them */
};
static inline bool txn_may_need_id(const struct txn_request *r)
{
    return r->verb == TXN_INIT ||
           ((r->verb == TXN_END || r->verb == TXN_EXPIRED) && r->version_2 && r->epoch >= TXN_EPOCH_MAX);
}

struct txn_verdict {
    /* The answer, after saving if that is necessary. ERR_TRANSACTION_BUSY: ask again when the state has changed. */
    int error;
    int64_t number;  /* VERIFY: of the open transaction */
    bool save;       /* @next is to be stored */
    bool forget;     /* the id is to be forgotten */
    struct txn next; /* borrows from the present state and the request, except for the arrays of parts */
    /* MARKED: @next differs from the stored state only in these markers, and borrows its parts too. Else NULL. */
    struct txn_deferred *deferred;
};

/* @now NULL: the id is not known. For MARKED it is the stored state. Errors of the answer: ERR_PRODUCER_MAPPING,
 * ERR_PRODUCER_FENCED, ERR_TRANSACTION_BUSY, ERR_TRANSACTION_STATE, ERR_UNKNOWN_PRODUCER, ERR_TOO_BIG, ERR_NOT_FOUND
 * (DESCRIBE), ERR_NOMEM. */
void txn_judge(const struct txn *now, const struct txn_request *r, struct txn_verdict *v);
/* If @v saves an open transaction, and @r waits to add its partition to the same one, @v saves that partition too. */
void txn_verdict_include(struct txn_verdict *v, const struct txn_request *r);
/* Give the state that @v saves its reserved parts: those of @now and its own, or none. Call it last, and once. */
void txn_verdict_reserve(struct txn_verdict *v, const struct txn *now, const struct txn_request *r);
/* Whether @r adds or verifies only parts that @t has reserved. */
bool txn_reserves(const struct txn *t, const struct txn_request *r);
void txn_verdict_close(struct txn_verdict *v);
/* Whether the request comes from the present producer. If not, the connection that it came on proves nothing. */
static inline bool txn_is_strange(int error)
{
    return error == ERR_PRODUCER_MAPPING || error == ERR_PRODUCER_FENCED;
}

#endif
