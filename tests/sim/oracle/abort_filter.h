/* What a Kafka consumer with read_committed does with one response. It knows only the producer and the first offset of
 * each aborted transaction, and drops that producer's transactional batches until it sees an abort marker. */
#ifndef CAIRN_SIM_ABORT_FILTER_H
#define CAIRN_SIM_ABORT_FILTER_H

#include "proto/kafka/messages/fetch.h"
#include "proto/record/record_batch.h"

#define ABORT_FILTER_PRODUCERS_MAX 64

/* Set @response, and all other fields to zero. */
struct abort_filter {
    const struct kafka_fetch_response_partition *response;
    int32_t n_begun; /* of its aborted transactions */
    int64_t producers[ABORT_FILTER_PRODUCERS_MAX];
    size_t n_producers;
};

/* Call it for each batch in turn. True: the batch at @bytes is aborted, or a control batch. */
bool abort_filter_hides(struct abort_filter *f, const uint8_t *bytes, const struct record_batch_header *h);

#endif
