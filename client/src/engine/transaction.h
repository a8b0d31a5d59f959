/* The transactions of a producer that has a transactional id: its records in several partitions, and a consumer
 * group's offsets, count all together or not at all.
 * The id's coordinator gives each transaction an epoch of its own. So the cluster refuses requests of earlier
 * transactions that arrive late. Asking for the next epoch also ends what is open: that is how a transaction is
 * aborted. A batch adds its partition to the transaction, and the answer to the commit has the next epoch.
 * If transactions follow each other closely, they are chained: the commit of one also begins the next at the
 * coordinator, with the same partitions. That saves two rounds of syncs. If the program then pauses, the empty
 * transaction is aborted, because its timeout would fence the producer.
 *
 *     RENEWING -> READY -> OPEN -> FLUSHING -> COMMITTING -> READY
 *                           |----- abort -----> RENEWING
 *     STOPPED: another producer has the id now, or nobody knows whether the last transaction was committed
 */
#ifndef CAIRN_CLIENT_TRANSACTION_H
#define CAIRN_CLIENT_TRANSACTION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/err.h"

#define TRANSACTIONAL_ID_SIZE 32768 /* bytes, with its NUL */

struct engine_call;
struct producer;
struct producer_partition;
struct batch;

enum transaction_state {
    TRANSACTION_RENEWING,   /* asks for the next epoch */
    TRANSACTION_READY,      /* a transaction can begin */
    TRANSACTION_OPEN,       /* takes records */
    TRANSACTION_FLUSHING,   /* waits for the results of its records, to commit it then */
    TRANSACTION_COMMITTING, /* the commit was sent, perhaps several times */
    TRANSACTION_STOPPED     /* for ever */
};

struct transaction {
    /* Written by the engine under the lock of accum.h, read by any thread that has the lock. */
    enum transaction_state state;
    /* OPEN: why it cannot be committed any more. STOPPED: why. 0: nothing is wrong */
    int error;
    int outcome; /* of the last commit that has ended */
    char text[2 * ERRMSG_SIZE];
    bool offsets_sent;
    bool chained; /* the coordinator may have begun the present or next transaction with the last commit */
    /* The engine's. */
    bool chains;              /* the commit of the present transaction asks for a chain */
    uint32_t partitions;      /* that it has written to */
    uint64_t idle_ns;         /* from then on, the last commit is too long ago for a chain */
    uint64_t number;          /* counts transactions */
    uint64_t flush;           /* FLUSHING: the last batch, for accum_flushed() */
    bool used;                /* the coordinator may know of it */
    bool commit_repeated;     /* an earlier commit may have been carried out */
    struct engine_call *call; /* under way */
    uint32_t coordinator;     /* that answered last; 0: not known */
    uint64_t retry_ns;
};

static inline bool transaction_ended(const struct transaction *t)
{
    return t->state != TRANSACTION_FLUSHING && t->state != TRANSACTION_COMMITTING;
}

/* For the program. The engine's thread, not inside a turn. */

/* READY -> OPEN. Any thread; locked. Errors: ERR_TRANSACTION_BUSY (not ready yet), ERR_TRANSACTION_STATE, or why it is
 * stopped. */
int transaction_begin(struct producer *p) MUST_USE;
/* From OPEN. As soon as all records have a result, the commit is sent. When transaction_ended(), the outcome is known.
 * If the state is OPEN again, the transaction must be aborted. */
void transaction_commit(struct producer *p);
/* From OPEN or FLUSHING. Its records end with ERR_CANCELLED. The abort is complete when the state is READY. */
void transaction_abort(struct producer *p);
/* The transaction will commit offsets of a consumer group: it must not be committed if they are not. */
void transaction_use(struct producer *p);
/* From now on, the transaction can only be aborted. @text says why. Any thread; locked. */
void transaction_fail(struct producer *p, int error, const char *text);

/* For the producer's files. */
void transaction_turn(struct producer *p);
/* A batch of @pp is about to be sent, which adds the partition to the transaction. */
void transaction_add(struct producer *p, struct producer_partition *pp);
/* A batch has ended. Locked. */
void transaction_told(struct producer *p, const struct batch *b);
void transaction_close(struct producer *p);

#endif
