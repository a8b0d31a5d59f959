/* Shared by the files of the public producer. */
#ifndef CAIRN_CLIENT_SRC_PRODUCER_H
#define CAIRN_CLIENT_SRC_PRODUCER_H

#include "client/src/client.h"
#include "client/src/engine/producer.h"

struct waiter; /* of a confirmed send */

struct cairn_producer {
    struct producer_host host;
    struct cairn_client *client;
    struct producer *engine;
    struct producer_config config;
    /* Gets each valid message as a record. A worker replaces producer_send_record(), to keep a copy. */
    int (*send_record)(struct cairn_producer *p, const struct accum_record *r, struct cairn_error *error);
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
    bool begin_has_failed; /* the program may have taken input for it all the same, so an abort rewinds */
    uint64_t sent_before; /* records before that transaction */
    uint64_t aborted_ns;  /* when the program last aborted one; 0: never */
    bool ending;     /* a thread begins or ends a transaction, or sends offsets with it */
    bool committing; /* the program has not heard yet how its last commit ended */
    uint32_t transform_max; /* records in the next round of cairn_producer_transform(); 0: all of a poll */
    struct failure_report *failure_report; /* in the current transaction; NULL: none */
};

/* Waits for a change until @deadline_ns. Locked. Returns false if the time is up. */
bool producer_wait(struct cairn_producer *p, uint64_t deadline_ns);

/* producer_message.c */

/* @due: the value of the header deliver_at; NULL: the record is not scheduled. @waiter: NULL unless the send is
 * confirmed. Errors: those of cairn_producer_send. */
int producer_send_message(struct cairn_producer *p, const struct cairn_message *m, const char *due,
                          struct waiter *waiter, struct cairn_error *error);
/* A send has failed with @rv, which is returned. A transaction must not be committed without the record, unless the
 * error only asks the program to send it again. */
int producer_send_failed(struct cairn_producer *p, int rv);
/* The owner of the calling thread's records (outcomes.h). */
uint64_t producer_thread_owner(void);

/* producer_append.c and producer_confirm.c. Errors: those of cairn_producer_send. */

/* Copies @r into the buffer, and waits up to @block_ms for room. Locked. If *wake, the engine needs a turn. */
int producer_append(struct cairn_producer *p, const struct accum_record *r, uint32_t block_ms, bool *wake,
                    struct cairn_error *error);
/* The same for a caller without the mutex, with max_block_ms. */
int producer_send_record(struct cairn_producer *p, const struct accum_record *r, struct cairn_error *error);
/* Also waits for the record's result. */
int producer_confirm_record(struct cairn_producer *p, struct accum_record *r, struct waiter *w,
                            struct cairn_error *error);

/* producer_dispatch.c. The caller holds the mutex, which is released during callbacks. */

/* Calls the delivery callback, or queues a copy of @delivery for it. */
void producer_deliver(struct cairn_producer *p, const struct cairn_delivery *delivery);
/* Calls it for the queued deliveries, unless another call is doing so. */
void producer_run_deliveries(struct cairn_producer *p);
/* The code of the first queued delivery that is a failure, or 0. */
int producer_queued_failure(const struct cairn_producer *p);
void producer_ready_set(struct cairn_producer *p);

#endif
