/* The idempotent producer. It takes batches from accum.h, gives them sequence numbers, sends them to the leaders of
 * their partitions, and repeats this until each batch is acknowledged, refused or out of time.
 * The batches of a partition have consecutive sequence numbers under one producer id and epoch. They are sent in
 * order over one connection, at most in_flight_max without an answer. After a retriable error the partition sends
 * nothing until none of its requests is under way. Then it sends all batches again, from the oldest on. The node
 * drops those that it already has.
 * If the time of a batch is up, the batch ends with UNKNOWN_OUTCOME if it was ever sent. Other batches of the
 * partition that may have been written end in the same way. The producer then takes the next epoch, so the node
 * refuses late copies of them. Batches that were certainly not written get new numbers from 0 under that epoch. */
#ifndef CAIRN_CLIENT_PRODUCER_H
#define CAIRN_CLIENT_PRODUCER_H

#include "client/src/engine/accum.h"
#include "client/src/engine/engine.h"
#include "client/src/engine/outcomes.h"
#include "client/src/engine/transaction.h"
#include "proto/record/codec.h"

struct request;
struct frame;

struct producer_config {
    struct accum_config accum;
    uint8_t codec;
    char transactional_id[TRANSACTIONAL_ID_SIZE]; /* "": records are sent without transactions */
    uint32_t transaction_timeout_ms;
};

struct producer_counts {
    uint64_t records_acknowledged;
    uint64_t records_unknown;
    uint64_t records_failed;
    uint64_t bytes_acknowledged;
    uint64_t batches_acknowledged;
    uint64_t batches_retried;
};

struct producer_build; /* a request that is being built */
struct producer_pick;  /* a batch that was chosen for a request */

struct producer {
    struct list link; /* engine->producers */
    struct engine *engine;
    struct producer_config config;
    struct accum accum;
    struct list active;       /* partitions whose queue is not empty */
    struct list room_changed; /* partitions */
    struct list done;         /* batches that ended; reported in the next turn */
    struct list unused;       /* reported batches that no request uses any more */
    struct codec_scratch scratch;
    uint64_t changes_seen;    /* the value of meta->changes when the topics were last checked */
    bool topics_gone;         /* a topic was found not to exist */
    uint64_t sent_generation; /* and for who leads */
    uint64_t tick_ns;
    unsigned at_answering_nodes; /* batches that were under way at the last tick, to nodes that were not silent */
    int64_t producer_id; /* -1: none yet */
    int16_t producer_epoch;
    bool next_epoch_wanted;
    struct engine_call *identity_call; /* under way */
    uint64_t identity_retry_ns;
    struct transaction transaction; /* only with a transactional id; then it gets the epochs */
    unsigned requests;             /* alive */
    bool closed;                   /* closed by the program; exists only until its requests have ended */
    struct producer_counts counts; /* written under the lock of accum.h */
    struct outcomes outcomes;      /* likewise */
    struct producer_build *builds;
    size_t builds_count;
    size_t builds_capacity;
    struct producer_pick *picks;
    size_t picks_count;
    size_t picks_capacity;
};

void producer_config_init(struct producer_config *config);

/* @host must stay valid until producer_close(). Errors: ERR_NOMEM. */
int producer_new(struct engine *engine, struct producer_host *host, const struct producer_config *config,
                 struct producer **out) MUST_USE;

/* End all batches and report them (ERR_UNKNOWN_OUTCOME if they were sent, ERR_CANCELLED if not), then free the
 * producer. Not inside a turn. Returns what outcomes_untold() says in the end. */
int producer_close(struct producer *p);

/* Why records for @topic are not written yet, in words. Valid until the next turn. */
const char *producer_delay_cause(struct producer *p, const char *topic);

/* For engine_turn(). */
void producer_turn(struct producer *p);

static inline bool producer_has_transactions(const struct producer *p)
{
    return p->config.transactional_id[0] != '\0';
}

/* Shared by the producer's files. */

void producer_send(struct producer *p);
void producer_answer(struct request *r, int status, const struct frame *frame);
void producer_identity(struct producer *p);
void producer_tick(struct producer *p);

/* @b has ended. It leaves the queue when all batches before it have ended too. */
void producer_end(struct producer *p, struct batch *b, int status, int64_t base_offset);
/* The same in two steps, to end several batches: mark each one, then remove the finished ones from the head of the
 * queue. */
void producer_mark(struct batch *b, int status, int64_t base_offset);
void producer_trim(struct producer *p, struct producer_partition *pp);
/* End all batches. Those that may have been written end with UNKNOWN_OUTCOME, unless they belong to a transaction,
 * which then can only be aborted. */
void producer_drop(struct producer *p);
/* Forget the requests under way: all batches are sent again, and any of them may have been written. */
void producer_rewind(struct producer_partition *pp);
/* Call this when no request is under way. Batches that may have been written end with UNKNOWN_OUTCOME; the others
 * wait for the next epoch. */
void producer_reset(struct producer *p, struct producer_partition *pp);

#endif
