/* The verbs that go through the metadata group: topics and producer ids.
 *
 * Hub thread. Callbacks may run inside the call that starts the verb. */
#ifndef CAIRN_SERVICE_TOPIC_H
#define CAIRN_SERVICE_TOPIC_H

#include "node/service/service.h"

#define SERVICE_PRODUCER_BLOCK 1000u /* producer ids fetched from the metadata group at a time */
#define SERVICE_PRODUCER_EPOCH_MAX 32767

/* ---- producer ids ---------------------------------------------------------------------------------------------------
 */

struct service_init_producer {
    struct service *service;
    const char *transaction; /* in: the transactional id that it is for; NULL: none */
    int64_t producer_id;     /* in: -1 for a new id, or an id whose epoch is to be raised; out: the id */
    int32_t epoch;           /* in: the current epoch; out: the epoch to use */
    int error;
    void (*done)(struct service_init_producer *i);
    struct list link;
};
void service_init_producer(struct service *s, const struct service_context *ctx, struct service_init_producer *i);

/* A host that has asked this node for new producer ids. */
struct producer_source {
    char host[SERVICE_PEER_SIZE];
    char client[96]; /* the last one, quoted. Clients often number their names, so these are not counted */
    uint32_t weight; /* 0: none is known */
};
const struct producer_source *service_top_producer_source(const struct service *s);

/* ---- topics
 * ----------------------------------------------------------------------------------------------------------- */

struct service_topic {
    struct service *service;
    const struct service_context *ctx;
    /* in */
    const char *name; /* borrowed until @done */
    uint32_t partitions;
    uint32_t replication;
    const struct metadata_setting *configs;
    uint32_t n_configs;
    /* create: the nodes for the replicas of @nodes_partitions new partitions, @replication nodes for each partition.
     * NULL: the cluster chooses */
    const uint32_t *nodes;
    uint32_t nodes_partitions;
    const Cairn__Native__PartitionHold *hold; /* more partitions: they are held. Borrowed; NULL: they are not */
    bool gives_up_order; /* more partitions: even if the topic is compacted, or a group reads it in order per key */
    bool refuses_keys;   /* more partitions: without @hold or @gives_up_order, only if it has no keyed records */
    bool validate_only;
    bool confirmed;          /* alter: the user has agreed to what the change deletes, so that is not delayed */
    bool automatic;          /* create: a client has only asked for the topic's metadata */
    bool purge;              /* delete: the topic does not stay restorable */
    bool over_quota_allowed; /* the client does not know ERR_THROTTLED; its door makes it wait afterwards */
    uint32_t timeout_ms;     /* of this verb alone; 0: until the context's deadline */
    struct uuid topic_id;    /* delete: used if there is no name. out: the id of the created topic */
    /* out */
    int error;
    char text[ERRMSG_SIZE]; /* after more partitions, without an error: a warning, or "" */
    void (*done)(struct service_topic *t);
    /* used by the service */
    struct cluster_proposal proposal;
    struct cluster_barrier barrier;
    struct config_note *note;
    struct service_wait leaders;
    uint32_t n_led; /* the first partitions, whose leaders are known */
    uint64_t deadline_ms;
};
/* Ends when this node knows a leader for every partition, or at the time limit (the topic exists in both cases). */
void service_create_topic(struct service *s, const struct service_context *ctx, struct service_topic *t);
void service_delete_topic(struct service *s, const struct service_context *ctx, struct service_topic *t);
/* Raise the topic's number of partitions to @partitions. @nodes, if set, names the nodes of the new ones. Ends like
 * service_create_topic(). Errors: also ERR_REFUSED, see @gives_up_order. */
void service_create_partitions(struct service *s, const struct service_context *ctx, struct service_topic *t);
/* Set @configs. An empty value resets a config to its default. Errors: also ERR_REFUSED, for deletion.protection. */
void service_alter_topic(struct service *s, const struct service_context *ctx, struct service_topic *t);
/* Make this node's metadata current, then call @done. For describing and listing. Errors: those of
 * cluster_barrier(). */
void service_read_metadata(struct service *s, const struct service_context *ctx, struct service_topic *t);
/* Ask the leaders of topic @id what its partitions have: ask->ends[i] is partition i. The answers are for people, and
 * some may be missing. ask->done runs once, perhaps inside the call; then the caller frees ask->ends. Errors:
 * ERR_NOMEM, ERR_UNKNOWN_TOPIC; nothing was asked. */
int service_topic_ends(struct service *s, const struct service_context *ctx, const struct uuid *id,
                       const struct retention_preview *preview, struct cluster_log_ends *ask) MUST_USE;

/* ---- topics that are created because a client asks for them ------------------------------------------------------ */

#define SERVICE_AUTO_CREATE_PER_SECOND 50u  /* partitions; the default of auto.create.partitions.per.second */
#define SERVICE_AUTO_CREATE_MAX 10000u      /* partitions; the default of auto.create.partitions.max */
#define SERVICE_AUTO_CREATE_BURST_MS 10000u /* a client may use this much of its rate at once */
#define SERVICE_AUTO_CREATE_ALL 4u /* all clients of this node together get this many times the rate of one client */
/* client addresses that are counted separately; if there are more, some share a counter */
#define SERVICE_AUTO_CREATE_CLIENTS 1024u

struct service_auto_create {
    uint32_t per_second; /* partitions for one client address on this node; 0: the default */
    uint32_t max;        /* no more are created this way when the cluster has this many partitions; 0: the default */
};
/* Whether a topic of @partitions may be created because the client of @ctx has asked for it. If so, the
 * partitions are counted. Errors: ERR_BUSY the client has used up its rate, ERR_TOO_BIG the cluster has too many
 * partitions. */
int service_admit_auto_create(struct service *s, const struct service_context *ctx,
                              const struct service_auto_create *limits, uint32_t partitions) MUST_USE;

#endif
