/* A small cluster in memory, in virtual time, with real logs. It appends, recognises duplicates by producer id,
 * epoch and sequence number, and refuses. It also forgets to answer, answers late, writes late, moves leaders and
 * breaks connections. The engine under test runs on it with its own client_io. */
#ifndef TESTS_CLIENT_WORLD_H
#define TESTS_CLIENT_WORLD_H

#include <stdbool.h>
#include <stdint.h>

#include "client/src/engine/consumer.h"
#include "client/src/engine/engine.h"
#include "client/src/engine/producer.h"
#include "proto/native/frame.h"

#define WORLD_NODES 3
#define WORLD_PARTITIONS_MAX 8
#define WORLD_REMEMBERED 5 /* batches a producer */
#define WORLD_PRODUCERS_MAX 64
#define WORLD_PAYLOAD_MAX (8u << 20)
#define WORLD_TOPIC "orders"
#define WORLD_INVALID_TIMESTAMP 13 /* a batch with such a record is refused */
#define WORLD_NAMED_MAX 4          /* invalid records that an answer can name */

struct world_batch {
    uint8_t *bytes;
    size_t size;
    int64_t base_offset;
    int32_t count;
};

struct world_producer {
    int64_t id;
    int16_t epoch;
    int known; /* entries below, oldest first */
    int32_t first[WORLD_REMEMBERED];
    int32_t count[WORLD_REMEMBERED];
    int64_t offset[WORLD_REMEMBERED];
};

struct world_partition {
    struct world_batch *batches;
    size_t batch_count;
    size_t batch_capacity;
    int64_t next_offset;
    int64_t log_start;
    uint32_t leader; /* node 1..WORLD_NODES, 0: none */
    uint64_t epoch;
    struct world_producer producers[WORLD_PRODUCERS_MAX];
    int producer_count;
    int64_t redirected_at;  /* 1 + the offset at which the consumer was last sent to a follower; 0: it was not */
    uint64_t keep_until_ns; /* it came back with that offset, so the leader serves it until then */
};

/* Probabilities in 1/1000, for each request or message. */
struct world_faults {
    unsigned cut;          /* the connection breaks when a request arrives, before or after the request is carried
                              out */
    unsigned unknown;      /* UNKNOWN_OUTCOME, applied or not */
    unsigned late_apply;   /* carried out (or not) much later; then the answer comes or never comes */
    unsigned refuse;       /* BUSY, LEADER_NOT_READY */
    unsigned slow;         /* the answer takes long */
    unsigned ghost;        /* bytes of a closed connection still arrive */
    unsigned move_leader;  /* a request makes the leader change */
    unsigned forget_state; /* the state of the producer is lost, as if it had expired */
    unsigned no_hint;      /* NOT_LEADER without a hint */
    unsigned fail_connect; /* of connects */
    unsigned invalid;      /* refuses for ever, even what was written before */
    unsigned early;        /* a fetch returns a batch that begins too early */
};

struct world_event;
struct world_link;

struct world {
    struct client_io io;
    struct engine engine;
    struct rng rng;
    uint64_t now_ns;
    uint64_t timer_ns;
    struct world_event **heap;
    size_t heap_count;
    size_t heap_capacity;
    uint64_t event_next;
    struct world_partition partitions[WORLD_PARTITIONS_MAX];
    uint32_t partition_count;
    struct world_faults faults;
    int64_t producer_id_next;
    bool node_down[WORLD_NODES + 1];     /* refuses connections and breaks those that it has */
    bool node_deaf[WORLD_NODES + 1];     /* takes everything, answers nothing */
    bool node_mute[WORLD_NODES + 1];     /* carries out everything, but answers nothing */
    bool node_unformed[WORLD_NODES + 1]; /* does not know the id of its cluster yet */
    bool node_sick[WORLD_NODES + 1];     /* says so in its greeting */
    bool node_foreign[WORLD_NODES + 1];  /* greets with the id of another cluster */
    bool names_invalid;                  /* false: refusals name no records, as with older nodes */
    uint32_t named[WORLD_PARTITIONS_MAX][WORLD_NAMED_MAX]; /* room for these numbers */
    uint32_t batch_max_bytes;                              /* of the topic; 0: no limit */
    bool hides_limit;                                      /* the metadata lacks it, as with older nodes */
    uint64_t refused_batches;                              /* for their size or their records */
    bool topic_missing;
    uint8_t topic_id[16];
    uint64_t topic_group;              /* of partition 0 */
    uint64_t replaced_index;           /* see TopicInfo */
    bool node_behind[WORLD_NODES + 1]; /* its metadata is about the topic before the last world_renew_topic() */
    uint64_t latency_ns;
    uint32_t piece_bytes; /* answers arrive in pieces of this size, one each piece_ns; 0: in one piece */
    uint64_t piece_ns;
    uint64_t log_bytes[WORLD_NODES + 1]; /* percent of the log in use; a node with 0 is missing in the cluster's
                                            status */
    uint32_t fetch_wait_ms;              /* until then, the node says that there is none */
    uint8_t *payload;        /* room for an answer */
    int force_produce_error; /* every produce gets this error and is not written; 0: none */
    int force_produce_skip;  /* except these, which come first */
    int force_produce_count; /* how often still */
    uint64_t produce_requests;
    uint64_t produce_partitions;
    uint64_t metadata_requests;
    uint64_t metadata_names;     /* how many topics were asked about in total */
    unsigned metadata_names_max; /* how many topics a request may name; more are refused */
    int metadata_error;          /* each request about topics gets this error; 0: none */
    unsigned more_topics;        /* topics "more-0" to "more-<n - 1>" exist, with one partition each */
    uint64_t init_requests;
    uint64_t fetch_requests;
    /* Follower fetching. Node N is in the rack "rack-N", and has a replica of every partition. */
    bool follower_fetch;                      /* false: nodes ignore the rack, as older ones do */
    int follower_error;                       /* followers answer each partition with this error; 0: none */
    int64_t follower_lag;                     /* followers lack so many records */
    uint64_t fetched_bytes[WORLD_NODES + 1];  /* by the node that has sent them */
    uint64_t redirects;
    uint64_t duplicates_seen;
    unsigned spins;
    struct list links;
    char addresses[WORLD_NODES + 1][64];
    /* Handles calls that the world does not know. Returns false if it does not know them either. NULL: there is no
     * handler. world_group.h sets this. */
    bool (*serve_more)(struct world *w, struct world_link *link, const struct frame *f);
    void (*link_gone)(struct world *w, struct world_link *link); /* answers to it are dropped */
    void (*tick)(struct world *w);                               /* after each step */
    uint64_t tick_ns;                                            /* when the next step is needed; UINT64_MAX: none */
    void *more;
    /* Where answers go, for a server on real sockets (server.h). NULL: they become events. */
    void (*reply)(struct world *w, struct world_link *link, const uint8_t *bytes, size_t size);
};

void world_init(struct world *w, uint32_t partitions, uint64_t seed);
void world_close(struct world *w);
/* Runs until @done(@arg) returns true or @limit_ms of virtual time have passed. Returns true if it did. */
bool world_run(struct world *w, uint64_t limit_ms, bool (*done)(void *), void *arg);
/* Runs one event or timer. Returns false if there is nothing left to do. */
bool world_step(struct world *w);
void world_set_down(struct world *w, uint32_t node, bool down);
void world_move_leader(struct world *w, uint32_t partition, uint32_t to);
/* Deletes the topic, and creates another one with the same name. */
void world_renew_topic(struct world *w);
/* A request has arrived at @node over @link (any pointer if w->reply is set). */
void world_serve(struct world *w, struct world_link *link, uint32_t node, const struct frame *f);
struct world_link *world_link_new(uint32_t node);
void world_link_free(struct world *w, struct world_link *link);
/* Answers a request with a message or an error. */
struct ProtobufCMessage;
void world_answer(struct world *w, struct world_link *link, const struct frame_header *request,
                  const struct ProtobufCMessage *m);
void world_fail(struct world *w, struct world_link *link, const struct frame_header *request, int err,
                const struct ProtobufCMessage *failure);
uint32_t world_link_node(const struct world_link *link);
/* Appends a batch of @count records "value-<n>" for consumers. The numbers continue from the last call. */
void world_append(struct world *w, uint32_t partition, int32_t count, uint8_t codec);

extern const char *world_node_release; /* that the nodes name in their greeting */

#endif
