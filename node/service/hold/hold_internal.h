/* Shared by the files that implement held partitions. */
#ifndef CAIRN_SERVICE_HOLD_INTERNAL_H
#define CAIRN_SERVICE_HOLD_INTERNAL_H

#include "node/service/hold/held_partitions.h"
#include "node/service/hold/stale_counts.h"
#include "node/service/service_internal.h"
#include "node/service/task/peer.h"
#include "proto/native/partition_hold.h"

/* What this node knows of a hold. Times are 0 until the event. */
struct known_hold {
    struct uuid topic;
    uint64_t index;
    uint64_t number;                       /* counts the holds that this node has seen, from 1 */
    Cairn__Native__HoldProgress *progress; /* NULL: none has arrived */
    bool disconnects;                      /* the clients whose connections began ... */
    int64_t connected_by_ms;               /* ... by this time */
    bool has_missed_disconnect;            /* the node was down or cut off, so it may not know all clients */
    uint64_t *refreshes;                   /* see HoldProgressResponse */
    uint32_t n_refreshes;
    uint64_t switched_ms; /* when it was told that the producers have switched, and the same by the cluster's clock */
    int64_t switched_wall_ms;
    uint64_t moved_ms;       /* when an old partition last got a moved key, ... */
    char mover[64];          /* ... and from which client id */
    bool is_receiving;       /* a request with such a key may be under way */
    uint64_t before_ends_ms; /* what arrived before this time is below the ends that the leader has noted */
};

struct hold_feature {
    /* The holds in the metadata at @revision, so that nobody else has to look through all topics. */
    uint64_t revision;
    struct known_hold *holds;
    uint32_t n;
    uint64_t holds_seen;
    struct list closed; /* struct closed_connection, the oldest first */
    uint32_t n_closed;
    uint64_t incomplete_until_ms; /* a connection that is not in that list matters until then */
    struct stale_counts stale_counts;
};

/* The topic whose PartitionHold has @index. NULL: it was released or deleted, or this node does not know it yet. */
const struct metadata_topic *hold_topic(const struct service *s, uint64_t index);
/* A copy of the last progress that this node has been told, or else that of a new hold. NULL: out of memory. */
Cairn__Native__HoldProgress *hold_copy_progress(const struct service *s, const struct metadata_topic *t);
void hold_propose_release(struct task *t, const struct metadata_topic *topic, task_reply_cb *cb);

/* hold_producers.c */
void hold_report_producers(struct service *s, struct known_hold *h, Cairn__Native__HoldProgressResponse *out);
void hold_client_left(struct service *s, const struct service_client *client);
void hold_expire_connections(struct hold_feature *f, uint64_t now_ms);
uint32_t hold_refresh_limit_ms(const char *software, const char *client_id); /* by then it has the new count */

/* growth_risk.c */
void hold_check_growth(struct service_topic *topic, service_growth_cb *done);

/* Sets the protobuf string *@field of a message that message_free() will free. False: out of memory. */
bool hold_set_text(char **field, const char *text);
/* Leaves one of each, and no more than a preview lists. */
void hold_trim_producers(Cairn__Native__TopicClientsResponse *clients);

#endif
