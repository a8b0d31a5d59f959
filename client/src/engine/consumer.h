/* The consumer. It fetches the records of each partition in advance, up to a limit, in order, without gaps or
 * duplicates, from whichever node leads the partition, or from the follower that this node names
 * (consumer_follower.h). The program's thread takes chunks of whole batches and decodes them itself.
 * The fields marked "shared" are shared with that thread, under one mutex of the consumer (host->lock; none in the
 * simulator). A chunk costs one small allocation, a record none. */
#ifndef CAIRN_CLIENT_CONSUMER_H
#define CAIRN_CLIENT_CONSUMER_H

#include <stdbool.h>
#include <stdint.h>

#include "client/src/engine/engine.h"
#include "client/src/engine/marks.h"
#include "client/src/engine/membership.h"

struct consumer_session;
struct request;
struct frame;

#define CONSUMER_EARLIEST (-2)
#define CONSUMER_LATEST (-1)

enum consumer_policy { POLICY_ERROR, POLICY_EARLIEST, POLICY_LATEST };

struct consumer_config {
    enum consumer_policy on_out_of_range;
    uint32_t fetch_max_bytes;
    uint64_t prefetch_max_bytes; /* a partition */
    uint64_t prefetch_total_bytes; /* all partitions */
    uint32_t fetch_max_wait_ms;
    uint32_t session_partitions_min; /* a consumer with so many partitions uses fetch sessions */
    bool uncommitted;    /* also the records of open and aborted transactions */
    bool done_by_record; /* the program reports for each record that it is done with it, in any order */
    struct membership_config group;
};

struct consumer_host {
    void (*lock)(struct consumer_host *host);    /* may be NULL if there is only one thread */
    void (*unlock)(struct consumer_host *host);  /* may be NULL */
    void (*changed)(struct consumer_host *host); /* there is a new chunk, or an event of the group. Called by the
                                                    engine, locked. May be NULL */
};

/* Whole batches of one partition, or an error. The function that takes it must free it. */
struct chunk {
    struct list link;
    struct consumer_partition *partition; /* valid as long as the partition is assigned */
    int status;
    struct buf *buf; /* a reference; NULL with an error */
    const uint8_t *bytes;
    size_t size;
    int64_t begin; /* earlier records are not wanted: a fetch returns whole batches */
    int64_t end;   /* the offset after the last record */
};

enum consumer_state {
    CONSUME_RESOLVE, /* must ask the cluster for the offset of "earliest" or "latest" */
    CONSUME_FETCH,
    CONSUME_STOPPED /* an error was reported: waits for a seek */
};

struct consumer_partition {
    struct list link; /* consumer->partitions */
    struct consumer *consumer;
    char topic[CLIENT_TOPIC_NAME_MAX + 1];
    uint32_t partition;

    /* Shared. */
    int64_t position;         /* offset of the next record that poll returns, or CONSUMER_EARLIEST, CONSUMER_LATEST */
    uint64_t generation;      /* consumer.seeks at its last seek, so it also differs from an earlier assignment */
    int64_t done_offset;      /* the program has processed all records below; -1: not known */
    int64_t rewind_offset;    /* where the records begin that no commit covers yet; -1: none were taken */
    int64_t given_offset;     /* with done_by_record: the program got all records below, */
    struct marks marks;       /* and has not processed these */
    int64_t failed_end;       /* the offset after the newest of @failed */
    struct marks failed;      /* done because they failed; the program may still report them as done */
    int64_t committed_offset; /* by the group; -1: none, or not known */
    int64_t high_watermark;   /* -1: not known */
    int64_t log_start;        /* -1: not known */
    uint64_t buffered_bytes;  /* in chunks that the program has not taken */
    bool paused;
    bool removed;
    UT_hash_handle hh; /* consumer->index, until the partition is removed */

    /* The engine's. */
    enum consumer_state state;
    uint64_t generation_seen;
    struct meta_topic *meta;
    bool topic_known;
    uint8_t topic_id[16]; /* the topic that the offsets belong to; another topic may later have the same name */
    int64_t fetch_offset;
    enum consumer_policy resolve_to; /* while CONSUME_RESOLVE */
    bool asking;                     /* a request of this generation is under way */
    unsigned refs;                   /* requests that name it */
    unsigned attempts;
    uint64_t retry_ns;
    uint64_t trouble_ns; /* since when nodes say that the topic does not exist; 0: they do not say so */
    uint32_t follower;   /* the node to fetch from in place of the leader; 0: none. It never changes while @asking */
    uint64_t follower_until_ns;
    struct consumer_session *session; /* NULL: it is in none */
    struct {
        struct list link; /* session->members */
        bool known;       /* the node has it in the session, since a request with ... */
        int64_t offset;   /* ... this offset, in ... */
        uint64_t generation; /* ... this generation */
        bool wanted;         /* by the request that is being made */
    } in_session;
};

struct consumer_pick {
    struct consumer_partition *partition;
    struct conn *conn; /* NULL once asked for */
    struct consumer_session *session;
};

struct consumer {
    struct list link; /* engine->consumers */
    struct engine *engine;
    struct consumer_host *host;
    struct consumer_config config;
    struct membership *group; /* NULL: in none */
    struct list partitions;
    struct list sessions;
    struct consumer_partition *index; /* shared: partitions by topic and number */
    struct list chunks;               /* shared: ready for the program */
    bool attention;     /* shared: somebody changed something */
    bool is_full;       /* shared: the last turn found prefetch_total_bytes ready for the program */
    uint64_t seeks;     /* shared: of all partitions */
    char refusal[ERRMSG_SIZE]; /* shared: the text of the last chunk with ERR_AUTHENTICATION, or "" */
    uint64_t meta_generation;
    uint64_t wake_ns; /* the earliest retry */
    unsigned requests;
    bool closed;
    struct consumer_pick *picks;
    size_t picks_count;
    size_t picks_capacity;
};

void consumer_config_init(struct consumer_config *config);

/* @host must stay valid until consumer_close(). Errors: ERR_NOMEM. */
int consumer_new(struct engine *engine, struct consumer_host *host, const struct consumer_config *config,
                 struct consumer **out) MUST_USE;
/* Also frees the chunks that the program has not taken. Not inside a turn. */
void consumer_close(struct consumer *c);
void consumer_turn(struct consumer *c);

static inline void consumer_lock(struct consumer *c)
{
    if (c->host != NULL && c->host->lock != NULL) {
        c->host->lock(c->host);
    }
}

static inline void consumer_unlock(struct consumer *c)
{
    if (c->host != NULL && c->host->unlock != NULL) {
        c->host->unlock(c->host);
    }
}

/* For the program's thread. The caller holds the lock. If *wake becomes true, the engine needs a turn afterwards. */

/* NULL: not assigned. */
struct consumer_partition *consumer_find(struct consumer *c, const char *topic, uint32_t partition);
/* Errors: ERR_INVALID (topic, offset), ERR_NOMEM. */
int consumer_assign(struct consumer *c, const char *topic, uint32_t partition, int64_t offset, bool *wake) MUST_USE;
void consumer_unassign(struct consumer *c, struct consumer_partition *p, bool *wake);
void consumer_seek(struct consumer *c, struct consumer_partition *p, int64_t offset, bool *wake);
void consumer_pause(struct consumer *c, struct consumer_partition *p, bool paused, bool *wake);
/* A transaction was committed, and covers what is processed. */
void consumer_set_rewind_point(struct consumer *c);
/* A transaction was aborted: all records since the last commit or seek come again. False: there are none. */
bool consumer_rewind(struct consumer *c, bool *wake);
/* Fetch again from @offset on, whether the program got these records or not. Records that it has processed stay
 * processed. */
void consumer_refetch(struct consumer *c, struct consumer_partition *p, int64_t offset, bool *wake);
/* The program has processed all records below @offset, so this offset may be committed. With done_by_record: the
 * program got all records below it, and consumer_done() reports which ones it has processed. */
void consumer_processed(struct consumer_partition *p, int64_t offset);
/* Whether a close may call consumer_processed() for the last poll. Only with done_by_record: otherwise the program may
 * close because it could not finish those records. */
bool consumer_close_covers_poll(const struct consumer *c);
/* Only with done_by_record. consumer_given: the program gets a record; in order. consumer_done: it has processed the
 * record; in any order. Returns false if the program did not get the record, or has already reported it. Errors:
 * ERR_NOMEM. */
int consumer_given(struct consumer_partition *p, int64_t offset) MUST_USE;
bool consumer_done(struct consumer_partition *p, int64_t offset);
/* Like consumer_done(), for a record whose failure was reported. The program may report it as done
 * too, so one consumer_done() still succeeds for each of the last CONSUMER_FAILED_MAX such records. */
bool consumer_failed(struct consumer_partition *p, int64_t offset);
/* True if consumer_take() would return a chunk. */
bool consumer_has(const struct consumer *c);
/* Returns the next chunk, or NULL. The position of the partition moves to the end of the chunk. In a group, call
 * this only if membership_take() returned nothing. */
struct chunk *consumer_take(struct consumer *c, bool *wake);
void chunk_free(struct chunk *chunk);

/* Between the consumer's files. */

/* Put @chunk into the queue for the program. Locked. */
void consumer_give(struct consumer *c, struct chunk *chunk);
/* Report the error @status to the program, at the partition's position. Locked. */
void consumer_tell(struct consumer_partition *p, int status);
/* Ask again after a pause. With @at_once, the first failure has no pause. Locked. */
void consumer_later(struct consumer_partition *p, bool at_once);
/* Make sure that the consumer gets a turn at @when_ns at the latest. Locked. */
void consumer_wake_at(struct consumer *c, uint64_t when_ns);
void consumer_destroy(struct consumer *c);
/* Send list-offsets and fetch requests for all partitions that need them. Locked. */
void consumer_ask(struct consumer *c);

#endif
