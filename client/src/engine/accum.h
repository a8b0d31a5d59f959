/* The front of the producer: it collects records into batches. This is all that the program's threads share with the
 * sender, so each call is made under one mutex of the producer (host->lock). The sender takes the mutex once a turn.
 * In the simulator there is no mutex.
 * A record costs a look-up of the topic (the last one is remembered) and a copy, but no allocation. A batch costs
 * one piece of memory (its arena). */
#ifndef CAIRN_CLIENT_ACCUM_H
#define CAIRN_CLIENT_ACCUM_H

#include <stdbool.h>
#include <stdint.h>
#include <uthash.h>

#include "client/src/engine/batch.h"
#include "client/src/engine/limits.h"
#include "client/src/engine/rng.h"

struct conn;
struct meta_topic;
struct producer;

/* Functions that the owner of a producer provides. */
struct producer_host {
    void (*lock)(struct producer_host *host);       /* may be NULL if there is only one thread */
    void (*unlock)(struct producer_host *host);     /* may be NULL */
    uint64_t (*now_ns)(struct producer_host *host); /* the clock that engine_turn() uses */
    /* Reports the result for the records of @b: status, text, base_offset, tags, builder.count. Called on the
     * engine's thread, unlocked. It must not call the engine. May be NULL. */
    void (*delivered)(struct producer_host *host, struct batch *b);
    /* Wakes threads that wait for room, for the end of batches, or for a topic. Called by the sender, locked. */
    void (*changed)(struct producer_host *host);
};

struct accum_config {
    uint32_t linger_ms;
    uint32_t batch_size_bytes;
    uint64_t buffer_max_bytes;
    uint32_t delivery_timeout_ms;
    unsigned in_flight_max; /* batches a partition */
    bool has_partitioner;   /* false: each topic's own is used */
    uint8_t partitioner;    /* enum once_partitioner */
    bool chooses_partitions; /* false: partition 0 may only mean that the program has not set it */
};

struct accum_topic {
    char name[CLIENT_TOPIC_NAME_MAX + 1];
    uint32_t partition_count; /* 0: not known yet */
    int error;                /* why not */
    struct producer_partition **partitions;
    uint32_t allocated; /* of @partitions: more than the count if an earlier topic of this name had more */
    uint32_t sticky;        /* the partition that gets records without a key now */
    uint32_t sticky_before; /* the partition that got them before */
    size_t sticky_bytes;    /* of records without a key, since they go to this partition */
    bool sticky_stuck;       /* it had no room at the last tick either */
    uint32_t batch_max_bytes; /* these three as in struct meta_topic */
    bool is_schedule;
    uint8_t partitioner;
    bool gone;               /* the topic does not exist, so it accepts no records */
    uint64_t asked_ns;       /* when the question was sent whose answer is the newest one about this topic */
    struct list want_link;   /* accum->topics_wanted */
    struct meta_topic *meta; /* belongs to the sender; NULL: the sender does not know the topic yet */
    UT_hash_handle hh;
};

struct producer_partition {
    struct accum_topic *topic;
    uint32_t partition;

    /* Front. */
    struct list ready_link; /* accum->ready: the partition has data, and the sender has room for it */
    struct batch *open;
    struct list sealed; /* batches, oldest first */
    unsigned room;      /* how many more batches the sender accepts */
    size_t arena_hint;  /* size of the last batch */

    /* The sender's. */
    struct list active_link; /* producer->active: its queue is not empty */
    struct list room_link;   /* producer->room_changed */
    unsigned room_new;       /* will be added to room */
    struct list queue;       /* batches in order: first those that were sent, then those that wait. Finished ones
                                leave at the head */
    unsigned queue_count;
    unsigned on_wire;       /* batches in state BATCH_SENT */
    struct conn *wire_conn; /* where they were sent; only compared, never used */
    uint32_t wire_node;
    int64_t producer_id;
    int16_t producer_epoch;
    int32_t sequence_next;
    bool retrying;     /* a batch was refused: send all again when no request is under way */
    bool reset_wanted; /* needs the next epoch when no request is under way */
    bool stale;        /* its epoch is no longer valid: it sends nothing until it has the next one */
    unsigned attempts; /* failed attempts in a row */
    int last_error;    /* why the last attempt failed; 0: there was no failure since the last success */
    char *last_text;   /* the node's words for it; may be NULL */
    uint64_t retry_ns;
    uint64_t added_in; /* the number of the transaction that the partition belongs to */
};

struct accum {
    struct producer_host *host;
    struct buf_pool *pool;
    struct accum_config config;
    struct accum_topic *topics;
    struct accum_topic *topic_last;
    struct list ready;
    struct list all;            /* batches whose result was not reported yet */
    struct list expired;        /* batches that ended before the sender got them */
    struct batch *free_batches; /* chained by their link.next */
    unsigned free_count;
    uint64_t number_next;
    uint64_t used_bytes; /* arenas */
    unsigned under_way;  /* see PRODUCER_WINDOW_BATCHES */
    unsigned waiters;    /* threads that wait for room in the buffer */
    unsigned flushing;   /* threads that wait until all batches have ended */
    struct list topics_wanted; /* topics that get records but are not known, or do not exist */
    uint64_t wake_ns;          /* when the sender must look at this again; UINT64_MAX: only when it is woken */
    struct rng rng;
    uint64_t records_sent;
    bool closed; /* no more records: nobody would report their result */
};

struct accum_record {
    const char *topic;
    int32_t partition; /* -1: chosen here */
    const void *key;
    int32_t key_length; /* -1: none */
    const void *value;
    int32_t value_length;
    const struct record_header *headers;
    int32_t header_count;
    int64_t timestamp_ms;
    void *tag;
    uint64_t owner;  /* outcomes.h */
    bool scheduled; /* only a schedule topic may get it */
};

void accum_init(struct accum *a, struct producer_host *host, struct buf_pool *pool, const struct accum_config *config,
                uint64_t seed);
/* All batches must have ended before. */
void accum_close(struct accum *a);

static inline void accum_lock(struct accum *a)
{
    if (a->host->lock != NULL) {
        a->host->lock(a->host);
    }
}

static inline void accum_unlock(struct accum *a)
{
    if (a->host->unlock != NULL) {
        a->host->unlock(a->host);
    }
}

/* Copy @r into the open batch of its partition. *wake becomes true if the sender must take a turn for this record or
 * for the topic's metadata. Locked by the caller.
 * Errors: ERR_BUFFER_FULL; ERR_LEADER_NOT_READY (the topic is not known yet: try again after changed());
 * ERR_UNKNOWN_TOPIC (certain if a->topic_last->gone; the question was sent at a->topic_last->asked_ns) and other
 * errors of the topic; ERR_INVALID (partition, lengths, timestamp, name); ERR_TOO_BIG; ERR_NOMEM;
 * ERR_REFUSED (r->scheduled). */
int accum_append(struct accum *a, const struct accum_record *r, bool *wake) MUST_USE;
/* Whether accum_append() refuses @r because it names partition 0 of @t, and its key belongs to another one. */
bool accum_is_misplaced(const struct accum *a, const struct accum_topic *t, const struct accum_record *r);
/* Whether the topic would take a record. Errors, and *wake: as for accum_append(). Locked by the caller. */
int accum_check_topic(struct accum *a, const char *name, bool *wake) MUST_USE;

/* Close all open batches, so that they are sent. Returns a number for accum_flushed(). Locked by the caller. */
uint64_t accum_flush(struct accum *a, bool *wake);
/* True if every batch up to @number has ended and its result was reported. Locked by the caller. */
bool accum_flushed(const struct accum *a, uint64_t number);
/* The same for the records that a flush of @owner answers for (outcomes.h). */
bool accum_flushed_for(const struct accum *a, uint64_t number, uint64_t owner);

/* For the sender. The caller holds the lock here as well. */

/* Move the batches that the sender has room for to @out. Returns when to look again. */
uint64_t accum_drain(struct accum *a, uint64_t now_ns, struct list *out);
/* Called from time to time: records without a key get another partition if theirs accepts none, for example while it
 * has no leader. And of the batches that were sent, only @under_way hold back others from now on. */
void accum_unstick(struct accum *a, unsigned under_way);
/* End the batches that have waited longer than the delivery timeout and were not given to the sender. They go to
 * a->expired. */
void accum_expire(struct accum *a, uint64_t now_ns);
/* End all batches that were not given to the sender, with @status. They go to a->expired. @t: only batches of this
 * topic; NULL: of all. */
void accum_abort(struct accum *a, const struct accum_topic *t, int status);
/* The topic has @count partitions, or there is an @error. If t->gone is set, the topic accepts no records. Errors:
 * ERR_NOMEM. */
int accum_topic_update(struct accum *a, struct accum_topic *t, uint32_t count, int error) MUST_USE;
void accum_give_room(struct accum *a, struct producer_partition *p, unsigned batches);
/* @b has ended and its result was reported. Its memory is freed unless requests still use it. */
void accum_settle(struct accum *a, struct batch *b);
/* Nothing refers to @b any more: keep it for reuse. */
void accum_recycle(struct accum *a, struct batch *b);

#endif
