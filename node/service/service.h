/* The operations (verbs) that the protocol handlers share: front doors decode requests into them and encode their
 * results. Every verb takes the context of its request. service_view.h has what front doors only look up, and each
 * feature has the header of its verbs in its folder.
 *
 * Hub thread, except for Produce and Fetch (service_thread.h). Callbacks may run inside the call that starts the verb. */
#ifndef CAIRN_SERVICE_H
#define CAIRN_SERVICE_H

#include <stdbool.h>
#include <stdint.h>

#include "node/cluster/cluster.h"
#include "node/service/service_identity.h"
#include "node/shard/partition/partition.h"

struct control;
struct service;
struct service_producer;

#define SERVICE_PARTS_MAX 2048 /* partitions in one request; the answer for this many fits in a frame's message */
#define SERVICE_TIMEOUT_MAX_MS 300000u       /* longest time that a request may ask for */
#define SERVICE_TIMEOUT_DEFAULT_MS 30000u
#define SERVICE_FETCH_MAX_BYTES (64u << 20)  /* bytes in a fetch's answer */
#define SERVICE_FETCH_SHARE_MIN_BYTES 65536u /* smallest share of it for one partition */

/* Who sent a request, through which listener, and how much the answer may cost. Front doors fill in one for each
 * request. Verbs borrow it until they are done. */
struct service_context {
    const struct service_identity *who;
    const struct service_call *call; /* which rights it needs (service_rights.h); may be NULL for this node itself */
    const char *listener;  /* name of the listener; answers contain the addresses that are advertised for it */
    const char *client;    /* the client's own name, for log lines */
    const char *address;   /* "host:port" of the client; "" if there is none */
    uint64_t age;          /* of the connection: service_next_age(). For transactions and heartbeats */
    uint64_t deadline_ms;  /* the client waits until then: service_deadline_ms(). 0: the verb's default */
    uint32_t bytes_max;    /* record bytes in the answer. 0: the verb's limit */
    struct service_producer *producer; /* of its connection (service_producer.h); NULL: there is none */
};

/* Two hashes of a client's address: of its host in the upper half, and with the port, which tells its connections
 * apart. */
uint64_t service_hash_client(const char *address);

#define SERVICE_PEER_SIZE 64 /* the address of a client, with its NUL */

struct service *service_new(struct env *env, struct control *control, const char *version);
/* The node is closing: answer every request that waits in the service. The control and shard rooms end the requests
 * that they hold. */
void service_end(struct service *s);
/* Only when nothing is under way any more: after control_close(), or after service_abandon() and control_abandon(). */
void service_free(struct service *s);
/* The node is gone (simulation): forget all requests without answering them, before their memory is freed. */
void service_abandon(struct service *s);
/* Valid until the callback returns. On an I/O thread, it asserts that the routing lock is held (service_thread.h). */
const struct metadata_fsm *service_metadata(const struct service *s);
const char *service_version(const struct service *s);
uint64_t service_uptime_ms(const struct service *s);
/* The deadline of a client that waits for @timeout_ms from now on. */
uint64_t service_deadline_ms(const struct service *s, uint32_t timeout_ms);

/* A change of users, rules or configs that waits for its answer. It may end the connection that asked for it, but that
 * connection stays open until the answer has left. */
struct service_change {
    const struct service_identity *who;
    struct list link;
};
/* Proposes @command, and answers only when all living nodes have applied it. Remove change->link then. */
void service_propose_change(struct service *s, struct service_change *change, Cairn__Command__MetadataCommand *command,
                            struct cluster_proposal *proposal);
bool service_is_changing(const struct service *s, const struct service_context *ctx);

/* ---- waiting -------------------------------------------------------------------------------------------------------- */

/* For requests that cannot be answered yet. @done runs once, never inside the call, with 0: @holds has returned true;
 * ERR_LEADER_NOT_READY: it has not after @timeout_ms; ERR_SHUTDOWN. To stop waiting, list_remove() the link. Returns false
 * if the node is closing: then nothing waits, and @done does not run. */
struct service_wait {
    bool (*holds)(struct service *s, struct service_wait *w);
    void (*done)(struct service_wait *w, int error);
    uint64_t deadline_ms;
    struct list link;
};
bool service_await(struct service *s, struct service_wait *w, uint32_t timeout_ms);

/* @holds for requests that only let the time pass. */
bool service_never(struct service *s, struct service_wait *w);
/* @holds for requests that arrive before service_is_current(). At that time the node's metadata is old or empty, and
 * clients act on a wrong answer for minutes. */
bool service_has_started(struct service *s, struct service_wait *w);
#define SERVICE_START_TIMEOUT_MS 5000u /* after this time, the client should try another node */

/* Answers that name leaders wait for so long if a partition has none. After the death of a leader its successor is there
 * sooner, and clients that are told of no leader come back much later. */
#define SERVICE_LEADER_TIMEOUT_MS 150u
/* The same for produce. It is shorter, because the answers for other partitions wait, too. */
#define SERVICE_SUCCESSOR_TIMEOUT_MS 50u
#define SERVICE_FAULTS_MAX 16384u /* bad records that the answer to one request names, shared by its partitions */

/* ---- produce ------------------------------------------------------------------------------------------------------ */

struct produce_sender {
    char client[96]; /* quoted */
    char address[SERVICE_PEER_SIZE];
};
struct service_produce;
struct service_produce_part {
    struct partition_produce op; /* the caller sets op.buf, data and size; op also holds the results */
    struct uuid topic_id;
    uint32_t partition;
    bool completed;
    struct service_produce *request;
    struct service_validation *validation; /* NULL: its topic demands no schemas */
};
struct service_produce {
    struct service *service;
    void (*done)(struct service_produce *p); /* must read the results at once: after it, the service frees the memory */
    void *data;
    /* The session's count of produce requests that wait for room in a partition. While it is above 0, the owner of the
     * client's connection must not read on. May be NULL. */
    uint32_t *held_back;
    struct service_producer *producer; /* the context's, if a part is for a topic with held partitions */
    char *transaction; /* the transactional id; NULL: none. Freed with the request */
    const char *rack;  /* the client's, borrowed for service_produce(); NULL or "": it has stated none */
    bool adds;         /* the batches add their partitions to the transaction */
    struct produce_sender *sender; /* for a log line and a finding; only for once.by and schedule topics */
    int refusal;       /* the door refuses all parts with this error */
    uint32_t n;
    uint32_t pending;
    uint32_t waiting; /* parts that wait for room in their partition */
    _Atomic bool answered; /* workers read it, to stop validating */
    uint64_t deadline_ms;
    /* in the service's list of unanswered requests, or of answered ones whose shards have not finished */
    struct list link;
    struct service_wait successors;
    struct service_produce_part parts[];
};
struct service_produce *service_produce_new(uint32_t parts) MUST_USE; /* NULL: out of memory */
void service_produce_free(struct service_produce *p);                 /* only if it was never submitted */
void service_produce(struct service *s, const struct service_context *ctx, struct service_produce *p);
int service_produce_error(const struct service_produce_part *part);
/* The records for which the batch was refused. Valid until @done returns. */
const struct record_fault *service_produce_faults(const struct service_produce_part *part, uint32_t *n);

/* ---- status ----------------------------------------------------------------------------------------------------------- */

/* The metadata group as its leader sees it. Errors: those of cluster_barrier(). */
void service_quorum(struct service *s, const struct service_context *ctx, struct cluster_quorum *q);

#endif
