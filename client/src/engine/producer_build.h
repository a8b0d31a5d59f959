/* Building produce requests: which batches they contain. Private to the producer's files. */
#ifndef CAIRN_CLIENT_PRODUCER_BUILD_H
#define CAIRN_CLIENT_PRODUCER_BUILD_H

#include "client/src/engine/conn.h"
#include "client/src/engine/producer.h"

/* In request->extra: one for each piece of the payload. */
struct producer_entry {
    struct batch *batch;
    uint32_t attempt;
};

struct producer_build {
    struct conn *conn;
    struct meta_node *node;
    unsigned round; /* the requests of one connection are sent in this order */
    bool alone;     /* contains only a batch of one partition */
    uint32_t count;
    size_t bytes;
};

struct producer_pick {
    struct batch *batch;
    size_t build; /* index */
};

/* Why a node has refused a batch. */
struct batch_refusal {
    int error;
    const uint32_t *records; /* the invalid ones, as far as the node has named them */
    size_t n_records;
};

/* Replaces @b, which was certainly not written, by pieces without sequence numbers. False: it must fail as a whole. */
bool producer_split(struct producer *p, struct batch *b, const struct batch_refusal *refusal);
void producer_release(struct request *r);

#endif
