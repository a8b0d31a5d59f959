/* Shared by the files of queues in this room. */
#ifndef CAIRN_SERVICE_QUEUE_INTERNAL_H
#define CAIRN_SERVICE_QUEUE_INTERNAL_H

#include "node/service/service_internal.h"
#include "node/service/queue/service_queue.h"
#include "node/service/task/peer.h"

#define QUEUE_LISTINGS_MAX 16 /* under way on a node; their responses are large, and share links with heartbeats */

struct queue_feature {
    struct queue_book *book; /* as the shards have it; NULL: nobody has used queues */
    uint64_t revision;       /* of the metadata at the last tick */
    bool publish_failed;     /* some shard may lack @book */
    struct list runs;        /* struct share_run */
    struct share_session *sessions;
    bool keeps_locks;   /* see service_keep_share_locks() */
    uint32_t holders;   /* sessions so far */
    uint32_t listings;  /* requests of operators that are under way and may have large responses */
    size_t moving_bytes; /* of retries and dead letters that are on their way to other partitions */
};

void queue_listing_init(struct task *t); /* these two hooks count queue_feature.listings */
void queue_listing_stop(struct task *t);
void queue_request_init(Cairn__Native__QueueAsk *request, enum queue_verb verb, const char *group,
                        const struct metadata_partition *p);
/* Sends @request to the leader of its Raft group, and retries until @deadline_ms (0: one attempt). */
void queue_call_leader(struct task *t, const Cairn__Native__QueueAsk *request, uint64_t deadline_ms,
                       peer_response_cb *cb, void *data);
bool queue_request_changes(const Cairn__Native__QueueAsk *request); /* it is an operator's, and has an effect */
/* What all verbs begin with. */
int queue_admit_group(struct service *s, const struct service_context *ctx, const char *group) MUST_USE;
/* These two are for warnings about letters without an origin id. Whether @name (NULL: any) has passed between @topic
 * and another topic at an unknown time: */
bool queue_has_shared_name(const struct service *s, const struct metadata_topic *topic, const char *name);
/* Whether a letter with @name may be of @topic, although letter_topic() does not say so. */
bool queue_may_have_had_name(const struct service *s, const struct metadata_topic *topic, const char *name);
void share_sessions_free(struct service *s);
void queue_look_up_start(void *service, struct queue_lookup *lookup); /* for struct queue_carrier */
void queue_find_resume(void *service, struct queue_resume *resume);   /* likewise */
void queue_send_exchange(void *service, struct queue_exchange *exchange); /* likewise */

#endif
