/* Shared by the files of the public consumer. */
#ifndef CAIRN_CLIENT_SRC_CONSUMER_H
#define CAIRN_CLIENT_SRC_CONSUMER_H

#include "client/src/client.h"
#include "client/src/consumer_fail.h"
#include "client/src/engine/consumer.h"
#include "proto/record/record_iter.h"

struct cairn_records {
    struct chunk *chunk; /* NULL: none */
    char topic[CLIENT_TOPIC_NAME_MAX + 1];
    int32_t partition;
    uint64_t generation;
    const uint8_t *next; /* the next batch */
    size_t left;         /* bytes from there on */
    int64_t wanted;      /* records below this offset were returned before */
    bool in_batch;
    struct record_iter iter;
    struct codec_scratch scratch;
    struct decompressed *decompressed; /* the batches that this poll's records point into, newest first */
    size_t decompressed_bytes;
    int err;        /* a batch cannot be read; the next poll reports this */
    int64_t broken; /* if err is set: the first record that was not returned */
    bool skip_damaged;
    bool done_by_record;
    /* A poll can end before its chunk does (records.c). */
    bool continues;                /* an earlier poll has returned this chunk */
    uint64_t count;                /* of records that this poll has returned */
    uint64_t count_before;         /* and all earlier polls */
    uint64_t count_max;            /* max_poll_records */
    const struct membership *group; /* NULL: the consumer has not subscribed, so its polls have no time limit */
    uv_thread_t thread;            /* that has polled */
    uint64_t polled_ns;            /* when the poll returned */
    uint64_t deadline_ns;          /* of the work on this poll; set with its first record */
    atomic_bool interrupted;       /* cairn_consumer_wakeup() was called since the poll began */
    bool end_is_known;             /* the program has read the position, which was the chunk's end; under the mutex */
    bool ended_early;              /* the position has moved back to @wanted; written under the mutex */
    atomic_bool is_rewound;        /* by an abort, and the program has not polled or moved a position since */
};

/* See transaction_input.h. Under the consumer's mutex, except for the link. */
struct transaction_input {
    struct list link;
    const struct cairn_producer *producer; /* only compared; NULL: none has sent the consumer's offsets */
    uint64_t first_poll_ns;                /* that returned records since the last transaction ended; 0: none */
    uint64_t ended_count;                  /* records that the program had taken at that end */
    uint64_t rewound_count;                /* how many of them the last abort brought back */
};

struct cairn_consumer {
    struct consumer_host host;
    struct cairn_client *client;
    struct consumer *engine;
    struct consumer_config config;
    uv_mutex_t mutex;  /* protects what the consumer shares with the engine */
    int ready_fd;      /* readable if a poll would return at once */
    bool ready;        /* ready_fd is readable now; under the mutex */
    atomic_bool woken; /* cairn_consumer_wakeup() was called, and no poll has seen it yet */
    bool polling;      /* a thread is in poll, unsubscribe or close; under the mutex */
    struct cairn_records records;
    struct list failure_reports; /* under the mutex */
    struct transaction_input input;
    bool is_leaving;  /* the program closes or unsubscribes, perhaps because it could not process a record */
    bool in_callback; /* of a rebalance */
    bool loss_is_error; /* on_lost=error */
    void (*rebalanced)(void *arg, struct cairn_consumer *consumer, enum cairn_rebalance what,
                       const struct cairn_topic_partition *partitions, size_t count);
    void *rebalanced_arg;
    int rv; /* result of consumer_new, which runs on the loop thread */
};

/* The consumer's descriptor (consumer_wait.c). The caller holds the mutex, except for the first two. */
int consumer_ready_open(struct cairn_consumer *c) MUST_USE;
void consumer_ready_close(struct cairn_consumer *c);
void consumer_ready_set(struct cairn_consumer *c);
/* After a poll: make the descriptor readable if the next poll has something to return. */
void consumer_ready_update(struct cairn_consumer *c);
/* Sleep without the mutex until something may have changed. Returns false if @deadline_ns had passed already; then
 * it did not sleep. */
bool consumer_wait(struct cairn_consumer *c, uint64_t deadline_ns);

/* Begin a call that only one thread may make at a time. Returns with the mutex locked; the call ends by clearing
 * c->polling. Errors: ERR_INVALID (in a callback, or after a fork), ERR_BUSY (another thread is in such a call). */
int consumer_enter(struct cairn_consumer *c, const char *what, struct cairn_error *error) MUST_USE;

/* Unlock the consumer's mutex. If @wake, the engine then takes a turn. */
void consumer_unlock_and_wake(struct cairn_consumer *c, bool wake);

/* records.c. The caller holds the mutex. */

/* The partition of the last poll's records. NULL: there are none, or it was given up or its position moved since. */
struct consumer_partition *records_partition(const struct cairn_consumer *c);
/* True if the next poll can continue with the records of the last one. */
bool records_have_rest(const struct cairn_consumer *c);
/* A poll returns c->records. */
void records_begin(struct cairn_consumer *c, uint64_t now_ns);
void records_close(struct cairn_records *r);
/* The program reads the position of @p. */
void records_note_position(struct cairn_consumer *c, const struct consumer_partition *p);
/* The offset to commit when the program asks for @asked. */
int64_t records_limit_commit(const struct cairn_consumer *c, const struct cairn_topic_partition *asked);

/* The records that cairn_records_next has returned now count as processed. Locked. */
void consumer_records_mark(struct cairn_consumer *c);

/* Report the group's events to the program. Locked, but unlocked during the callback. Errors: what poll must return. */
int consumer_group_events(struct cairn_consumer *c, bool *wake, struct cairn_error *error) MUST_USE;

/* Leave the group properly, if the consumer is in one. Call this between consumer_enter() and its end, unlocked. */
void consumer_group_leave(struct cairn_consumer *c);

/* Commit what was processed, and the record of @report (may be NULL), as a part of @transaction. Errors: those of
 * cairn_consumer_commit. */
int consumer_commit_with(struct cairn_consumer *c, const struct membership_transaction *transaction,
                         const struct failure_report *report, uint32_t timeout_ms, struct cairn_error *error) MUST_USE;

/* Parse the options of consumer groups into config->group. */
int consumer_group_options(struct cairn_consumer *c, const char *id, const char *instance, const char *assignors,
                           struct cairn_error *error) MUST_USE;

#endif
