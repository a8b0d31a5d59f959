/* Shared by the files of the public producer. */
#ifndef CAIRN_CLIENT_SRC_PRODUCER_H
#define CAIRN_CLIENT_SRC_PRODUCER_H

#include "client/src/client.h"
#include "client/src/engine/producer.h"

struct cairn_producer {
    struct producer_host host;
    struct cairn_client *client;
    struct producer *engine;
    struct producer_config config;
    /* Gets each valid message as a record. A worker replaces producer_send_record(), to keep a copy. */
    int (*send_record)(struct cairn_producer *p, const struct cairn_message *m, const struct accum_record *r,
                       struct cairn_error *error);
    uint32_t max_block_ms;
    uint32_t field_max_bytes; /* of a key, a value or a header */
    bool keeps_zero_timestamps;
    uv_mutex_t mutex; /* protects engine->accum, engine->counts and the fields below */
    uv_cond_t changed;
    unsigned waiters;
    void (*callback)(void *arg, const struct cairn_delivery *delivery);
    void *callback_arg;
    bool queues_deliveries; /* callbacks=dispatch */
    struct list deliveries; /* that wait for the program's thread */
    size_t unreported;      /* records whose delivery could not be queued */
    bool dispatching;       /* a thread runs the callback for queued deliveries */
    bool ready;             /* something has changed since the last dispatch */
    int ready_fd;           /* readable while @ready; -1: the program has not asked for it */
    int rv;          /* result of producer_new or producer_close, which run on the loop thread */
    bool is_begun;   /* the program has begun a transaction, and has not committed or aborted it */
    uint64_t sent_before; /* records before that transaction */
    uint64_t aborted_ns;  /* when the program last aborted one; 0: never */
    bool ending;     /* a thread begins or ends a transaction, or sends offsets with it */
    bool committing; /* the program has not heard yet how its last commit ended */
    uint32_t transform_max; /* records in the next round of cairn_producer_transform(); 0: all of a poll */
    struct failure_report *failure_report; /* in the current transaction; NULL: none */
};

/* Copies @r, which was made of @m, into the buffer. Errors: those of cairn_producer_send. */
int producer_send_record(struct cairn_producer *p, const struct cairn_message *m, const struct accum_record *r,
                         struct cairn_error *error);

/* Waits for a change until @deadline_ns. Locked. Returns false if the time is up. */
bool producer_wait(struct cairn_producer *p, uint64_t deadline_ns);

/* producer_dispatch.c. The caller holds the mutex, which is released during callbacks. */

/* Calls the delivery callback, or queues a copy of @delivery for it. */
void producer_deliver(struct cairn_producer *p, const struct cairn_delivery *delivery);
/* Calls it for the queued deliveries, unless another call is doing so. */
void producer_run_deliveries(struct cairn_producer *p);
/* The code of the first queued delivery that is a failure, or 0. */
int producer_queued_failure(const struct cairn_producer *p);
void producer_ready_set(struct cairn_producer *p);

#endif
