/* The clients of the workload. They run on simulated machines of their own, speak the native protocol over the
 * simulated network, and suffer faults like the nodes. Each kind is a struct client_kind, so the real library can be
 * added as another kind. */
#ifndef CAIRN_SIM_CLIENT_H
#define CAIRN_SIM_CLIENT_H

#include "proto/native/calls.h"
#include "proto/native/frame.h"
#include "proto/native/native.pb-c.h"
#include "tests/sim/oracle/oracle.h"

#define CLIENT_TOPICS_MAX 3
#define CLIENT_UNIQUE_HEADER "unique" /* no two records of a topic have the same one, so a mix may set once.by */

struct teller;
enum teller_habit { HABIT_LIBRDKAFKA, HABIT_JAVA_3, HABIT_VERSION_2, HABITS };

/* Shared by all clients of a run: what they must do, and the oracles that they report to. */
struct workload {
    struct oracle *oracle;
    struct sim_world *world;
    unsigned n_nodes;  /* the bootstrap addresses "n1:9092", ... */
    unsigned n_topics; /* "t0", "t1", ...; with @churn, the last one is deleted and created again */
    bool churn;
    unsigned partitions;    /* a topic */
    unsigned replication;
    const char *racks[ORACLE_NODES_MAX]; /* of each node; NULL: it has none */
    bool mixed;             /* other workloads run too, and any topic may lose records (fleet_topics.h) */
    bool operating;         /* in a mix, operators go on although @healed_ns is set */
    bool wants_default_throttle; /* the run has waited long for replicas to catch up */
    bool upgrades;          /* the cluster begins with the previous version, so clients must need nothing newer */
    bool members;           /* nodes are removed */
    bool moves;             /* partitions move, and their numbers of replicas change */
    bool keys_in_transactions; /* the keeper has a transactional producer too */
    bool clocks_lie;        /* all clocks are wrong by days at some time, so the age of records decides nothing */
    uint32_t slowdown;      /* in a mix, clients take their steps this many times more slowly; 0: they do not */
    uint32_t batch_gap_ms;  /* mean time between two batches that a producer sends to a partition */
    uint32_t records_max;   /* a batch */
    uint32_t request_timeout_ms;
    uint32_t delivery_timeout_ms; /* after this time a producer gives up and raises its epoch; 0: never */
    uint32_t fetch_max_bytes;
    struct charges *charges;   /* only with --once */
    struct charges *schedules; /* only with --schedule */
    struct stream_threads *stream_threads; /* only with --streams */
    enum teller_habit habit;
    bool io_threads; /* Kafka's clients name their software, so that threads take transactions, and open fetch sessions */
    /* Only with --bank: the teller takes its next step now. True: a fault strikes it. */
    bool (*on_step)(struct workload *w, const struct teller *t);
    bool no_offsets;        /* the teller's further transactions leave its consumer group alone */
    /* Only with --queues: this partition changes now, so a fault may strike it. */
    void (*on_change)(struct workload *w, uint64_t group);
    uint64_t outage_ns;     /* until then all attempts fail */
    uint64_t healed_ns;     /* 0: faults go on */
    bool stop;              /* send no new batches, create no new topics */
};

static inline uint32_t client_pace_ms(const struct workload *w, uint32_t ms)
{
    return w->slowdown != 0 ? w->slowdown * ms : ms;
}

/* fleet_choice(), for clients that cannot include the node's headers. */
uint32_t client_choice(struct workload *w, const char *name, uint32_t n);

struct client_kind {
    const char *name;
    void *(*start)(struct env *env, struct workload *w); /* in a turn */
    void (*abandon)(void *client); /* its machine has died: free all memory, do not touch anything else */
    /* For the phase after healing. The harness asks these from outside. */
    bool (*fresh)(const void *client); /* true when each partition has acknowledged a batch that was sent after
                                          healing */
    bool (*idle)(const void *client);  /* nothing is outstanding */
    void (*describe)(const void *client, char *out, size_t size); /* what it waits for */
};

extern const struct client_kind client_producer_idempotent;
extern const struct client_kind client_producer_believer; /* the same, but it believes every answer, as librdkafka
                                                             does */
extern const struct client_kind client_producer_plain;
extern const struct client_kind client_consumer;
extern const struct client_kind client_real_producer; /* libcairn's (real_client.h) */
extern const struct client_kind client_real_consumer;
extern const struct client_kind client_real_both;    /* several clients on one engine, as in one application */
extern const struct client_kind client_real_members; /* of a consumer group */
extern const struct client_kind client_admin;        /* creates the topics, and deletes one */
extern const struct client_kind client_locksmith;    /* switches TLS between nodes on and off */
extern const struct client_kind client_mover;        /* moves partitions between nodes */
extern const struct client_kind client_pedant;       /* raises epochs and sends records again, more often than any real
                                                        client */
extern const struct client_kind client_expiring;     /* writes to a topic that keeps little */
extern const struct client_kind client_committer;    /* commits offsets without being a member of the group */
extern const struct client_kind client_schemas;      /* registers schemas */
extern const struct client_kind client_teller;       /* transactions, through Kafka's protocol */
extern const struct client_kind client_clerk;        /* queues */
extern const struct client_kind client_real_saver;   /* transactions, with libcairn */
extern const struct client_kind client_real_keeper;  /* a compacted topic */
extern const struct client_kind client_prober;   /* asks leaders that were deposed */
extern const struct client_kind client_verifier; /* reads everything once with strict checks; true when it has
                                                    finished */

/* The verifier has read everything: compare this with what was acknowledged. */
void client_verifier_conclude(const void *client);

/* ---- connections to the nodes (client_net.c) --------------------------------------------------------------------- */

struct client_net;

/* Called exactly once, never inside the call. @status 0: @frame is borrowed; its own status may be an error.
 * ERR_CLOSED: nobody knows whether the request was carried out. */
typedef void (*client_answer_cb)(void *data, int status, const struct frame *frame);

struct client_net *client_net_new(struct env *env, struct workload *w);
void client_net_abandon(struct client_net *net);
/* @node 1..n. Errors: ERR_BUSY (not connected now; a connection is being made). */
int client_request(struct client_net *net, unsigned node, uint16_t call, const ProtobufCMessage *message,
                   const uint8_t *payload, size_t payload_size, uint32_t timeout_ms, client_answer_cb done, void *data) MUST_USE;
/* Ask any node for a topic with these @n settings: pairs of key and value. Errors: as above. */
int client_create_topic(struct client_net *net, const char *name, unsigned partitions, const char *const settings[][2],
                        size_t n, client_answer_cb done, void *data) MUST_USE;
int client_alter_topic(struct client_net *net, const char *name, const char *const settings[][2], size_t n,
                       client_answer_cb done, void *data) MUST_USE;
bool client_connected(struct client_net *net, unsigned node); /* dials when not */
unsigned client_any_node(struct client_net *net);             /* a connected node, each time another one; 0: none */
/* An answer of this partition's leader was wrong: fetch new metadata soon. */
void client_refresh(struct client_net *net);
uint64_t client_random(struct client_net *net, uint64_t below);

struct client_partition {
    struct oracle_part *part;
    unsigned leader; /* 0: not known */
    uint64_t leader_epoch;
};
struct client_topic {
    bool exists;
    struct uuid id;
    unsigned n;
    uint64_t newest_group; /* of partition 0 */
    struct client_partition *partitions;
};
/* The leader according to the newest metadata. */
const struct client_topic *client_topic(struct client_net *net, unsigned topic);
uint64_t client_metadata_age_ns(struct client_net *net);
void client_topic_name(const struct workload *w, unsigned topic, char out[16]);

/* Builds a batch of the next records of @s, at most @n, at *bytes in @scratch, and notes them as sent. @value is
 * scratch memory, too. Returns the number of records. @stamp: producer id, epoch and sequence number; the function
 * sets the base sequence. NULL: not idempotent. */
struct record_batch_stamp;
uint32_t client_batch_build(struct oracle *o, struct oracle_stream *s, uint32_t n, int64_t now_ms,
                            struct record_batch_stamp *stamp, uint8_t *value, uint8_t *scratch, size_t scratch_size,
                            uint8_t **bytes, size_t *size);

/* The key number @n of those bytes that murmur2 puts into @partition, as once.by demands. It is never 0. */
uint8_t client_key_for(unsigned n, unsigned partition, unsigned partitions);

struct client_tick {
    struct timer timer;
    struct env *env;
    uint32_t ms;
    void (*run)(void *data);
    void *data;
};
void client_tick_start(struct client_tick *tick, struct env *env, uint32_t ms, void (*run)(void *data), void *data);

#endif
