/* Which connections a coordinator listens to: rules 1 and 6 of README.md. Pure.
 *
 * In version 1, a producer keeps its epoch from transaction to transaction, so a request that an abandoned connection
 * delivers late could change the next one. Each connection has an age: a counter of the node, taken when it is made and
 * when it gets the response to ApiVersions. A request that may be late is not carried out, and its connection is
 * closed. A new leader knows no connections, so it refuses those that are older than its leadership (@age_min). */
#ifndef CAIRN_FSM_TXN_CONNECTIONS_H
#define CAIRN_FSM_TXN_CONNECTIONS_H

#include <stdbool.h>
#include <stdint.h>

#define TXN_REFUSALS_MAX 2 /* after so many refused offset commits in a row, aborts close no further connections */

/* What the client does if its request is refused. node/kafka/kafka_workarounds.def recognizes it. */
enum txn_retries {
    TXN_RETRIES_ALWAYS,  /* it connects again, and repeats the request or the transaction */
    TXN_RETRIES_UNKNOWN, /* its requests look like those of a client that never does */
    TXN_RETRIES_NEVER    /* it stops for good. So it never goes on after abandoning a connection either */
};

struct txn_connection {
    uint64_t age; /* 0: the node itself asks, or the request's epoch tells whether it is late */
    enum txn_retries retries;
};

/* Rule 1. @newest is the age of the newest connection that was admitted; this raises it. */
bool txn_connection_admit(uint64_t *newest, uint64_t age_min, struct txn_connection from);

/* Rule 6: what the leader of a consumer group remembers of one producer's connections. It begins zeroed. */
struct txn_offsets_guard {
    int16_t epoch;    /* the fields below are about this epoch only */
    uint64_t newest;  /* the age of the connection that has brought the last offsets, ... */
    int64_t number;   /* ... and their transaction */
    uint64_t aborted; /* connections below this age were open at the last abort, ... */
    bool had_offsets; /* ... and the aborted transaction's offsets had arrived by then */
    uint8_t refusals; /* because of aborts, since offsets were last admitted */
};
/* Whether offsets count that the coordinator has verified for transaction @number of @epoch. */
bool txn_offsets_admit(struct txn_offsets_guard *g, uint64_t age_min, struct txn_connection from, int16_t epoch,
                       int64_t number);
/* Transaction @number is aborted, and its producer may go on with @epoch. All present connections are below @age. */
void txn_offsets_abort(struct txn_offsets_guard *g, uint64_t age, int16_t epoch, int64_t number);

#endif
