/* Internals of node/service, shared by its files. */
#ifndef CAIRN_SERVICE_INTERNAL_H
#define CAIRN_SERVICE_INTERNAL_H

#include <assert.h>

#include "node/control/control.h"
#include "node/service/service.h"
#include "node/service/service_meter.h"
#include "node/service/service_parts.h"
#include "node/service/service_quota.h"
#include "node/service/service_view.h"
#include "node/shard/shard_caller.h"

#define SERVICE_NO_QUORUM "the metadata group has no quorum, and nothing was changed: run \"cairn cluster check\""
#define SERVICE_SWEEP_MS 250 /* how often produce requests are checked for their time limit */
#define SERVICE_TICK_MS 500  /* how often the features' ticks run */

/* A batch that was refused, for log lines and findings. */
struct produce_refusal {
    struct uuid topic_id;
    uint32_t partition;
    uint64_t client; /* service_hash_client() */
    struct produce_sender sender;
    int error;
    bool wrong_partition;
    bool too_large; /* only for RECORD_BATCH_SIZE_MAX, not for the topic */
    char text[ERRMSG_SIZE];
};

struct service_client;
struct service_topic;
typedef void service_growth_cb(struct service_topic *t, int error);

/* Where a feature takes part in a request of the core. The feature's init sets them. */
struct service_hooks {
    /* If the part's topic demands schemas, have the shard check them. Errors: ERR_NOMEM. */
    int (*validation_begin)(struct service *s, struct service_produce_part *part);
    /* True: the part was refused for a schema that may have been registered a moment ago. Its op ends once more. */
    bool (*validation_doubts)(struct service *s, struct service_produce_part *part);
    void (*validation_free)(struct service_validation *v);
    struct verifier verifier; /* asks the coordinators of transactions, for partitions */
    /* It breaks once.by, or max.message.bytes allows it but RECORD_BATCH_SIZE_MAX does not. On the hub. */
    void (*batch_refused)(struct service *s, const struct produce_refusal *refusal);
    void (*schedule_refused)(struct service *s, const struct produce_refusal *refusal); /* with any error; likewise */
    /* Append an event to the audit topic. @text is copied. NULL: there was no memory for it. */
    void (*audit_record)(struct service *s, bool change, const char *text);
    void (*client_left)(struct service *s, const struct service_client *client);
    /* Whether @t may get more partitions without a hold. Errors: ERR_REFUSED, with t->text. */
    void (*check_growth)(struct service_topic *t, service_growth_cb *done);
};

struct service {
    struct env *env;
    struct control *hub_control; /* use service_control() and service_cluster() */
    struct cluster *hub_cluster;
    /* service_thread.h */
    struct service *hub;         /* NULL: this is the hub's */
    struct service *next_thread; /* the hub's list of the others */
    struct shard_caller *caller;
    struct service_published *published; /* the hub's */
    uint64_t refusals;
    struct env_message start_message;
    struct env_message end_message;

    struct list clients; /* struct service_client */
    const char *version;
    struct service_guard *guard; /* service_guard.h */
    struct audited_reads *audited_reads; /* service_audit_reads.c; NULL: this thread has served none */
    uint64_t started_ms;
    ROUTING_VALUE(struct service_meter, meter); /* the hub collects those of the threads */
    struct list producing; /* struct service_produce, not answered yet */
    struct list late;      /* struct service_produce, answered as unknown while the shards have not finished */
    struct list changing;  /* struct service_change */
    struct list waiting;   /* struct service_wait */
    struct {
        struct env_hook hook; /* added while any request waits */
        struct timer timer;
        uint64_t earliest_ms; /* of the next check */
        uint64_t deadline_ms; /* no request has an earlier one */
        bool has_conditions;  /* false: all wait only for their deadlines */
    } waits;
    bool ending;
    uint32_t bulk_requests; /* under way; see service_bulk.h */
    uint32_t fetch_rotor;
    struct redirect *redirects; /* service_read_replica.h */
    struct timer sweep;
    struct timer tick;
    struct service_hooks hooks;
#define X(type, field, threads, init, tick, end, abandon, release) type *field;
#include "node/service/service_features.def"
#undef X
};

typedef void service_hook(struct service *s);
#define X(type, field, threads, init, tick, end, abandon, release)                                                     \
    int init(struct service *s) MUST_USE;                                                                              \
    service_hook tick, end, abandon, release;
#include "node/service/service_features.def"
#undef X

/* Only the hub can reach the cluster and its controller. Code that also runs on I/O threads has the functions of
 * service_thread.c instead. */
static inline struct cluster *service_cluster(const struct service *s)
{
    assert(s->hub == NULL);
    return s->hub_cluster;
}

static inline struct control *service_control(const struct service *s)
{
    assert(s->hub == NULL);
    return s->hub_control;
}

/* Every verb begins with this call. A door that has not said which rights the request needs gets no further. */
static inline void service_enter(const struct service_context *ctx)
{
    assert(ctx->who != NULL && ctx->listener != NULL);
    assert(ctx->call != NULL || ctx->who->proof == SERVICE_PROOF_LOCAL);
}
struct service *service_alloc(struct env *env) MUST_USE; /* without a guard and features. NULL: out of memory */
int service_init_features(struct service *s) MUST_USE;   /* Errors: ERR_NOMEM */

/* service_thread.c: for the code that also runs on I/O threads. */
/* On an I/O thread, take the routing lock (node/shard/shard_caller.h) until the thread sends its operations. Every
 * timer, hook and message that continues a request begins with this call; whatever needs the lock asserts that it is
 * held. */
void service_lock_routing(struct service *s);
uint32_t service_last_leader(const struct service *s, uint64_t group, uint64_t *term); /* cluster_leader_of() */
uint64_t service_shard_map_revision(const struct service *s);
void service_lock_shared(struct service *s);                                  /* shards_lock_shared() */
void service_unlock_shared(struct service *s);
void service_submit(struct service *s, uint64_t group, struct shard_op *op); /* op->done runs on this thread */
void service_submit_to(struct service *s, uint32_t shard, struct shard_op *op);
enum service_liveness { SERVICE_NODE_ALIVE = 1, SERVICE_NODE_PRESUMED_ALIVE = 2, SERVICE_NODE_DEGRADED = 4 };
unsigned service_liveness_of(const struct service *s, uint32_t node); /* on a thread, it may be a few ms old */
/* Call @run on the hub: now, or later with a copy of @data. Errors, on a thread: ERR_NOMEM, ERR_SHUTDOWN. */
int service_on_hub(struct service *s, void (*run)(struct service *hub, void *data), void *data, size_t size);
/* cluster_barrier() from any thread. The caller sets @done, which may run inside the call. */
struct service_barrier {
    void (*done)(struct service_barrier *b, int error);
    struct service *service;
    struct cluster_barrier barrier;
    struct env_message message;
    int error;
};
void service_barrier(struct service *s, struct service_barrier *b, uint32_t timeout_ms);
void service_end_threads(struct service *hub);

/* When the client's time is over, or the default time limit of requests. */
uint64_t service_deadline_of(const struct service *s, const struct service_context *ctx);
struct service_guard *service_guard_new(struct service *s) MUST_USE; /* NULL: out of memory */
void service_guard_end(struct service_guard *g);
void service_guard_free(struct service_guard *g);
/* Find the group of a partition. Returns 0, or ERR_UNKNOWN_TOPIC (retriable, because this node's metadata may be
 * old). */
int service_find_group(const struct service *s, const struct uuid *topic_id, uint32_t partition, uint64_t *group) MUST_USE;
/* For readers: authorize the call for the topic, and find the group, also of __consumer_offsets. Errors:
 * ERR_UNKNOWN_TOPIC, those of service_authorize(). */
int service_find_readable(struct service *s, const struct service_context *ctx, const struct uuid *topic_id,
                          uint32_t partition, uint64_t *group) MUST_USE;
/* Fill in the leader that this node has heard of, if the local replica did not know it. */
void service_complete_where(const struct service *s, uint64_t group, struct partition_where *where);
void service_sweep(struct timer *timer);
void service_end_produce(struct service *s);
void service_free_produce(struct service *s);
void service_init_waits(struct service *s);
void service_end_waits(struct service *s);
void service_abandon_waits(struct service *s);

#endif
