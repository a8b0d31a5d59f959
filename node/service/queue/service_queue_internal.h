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
/* A failure at *@since_ms or later is known to be about a record of @topic, and not of another topic that has had its
 * name. INT64_MAX: Cairn cannot tell. It is set when @t is idle. */
void queue_find_since(struct task *t, const struct metadata_topic *topic, uint32_t partition, const char *group,
                      uint64_t deadline_ms, int64_t *since_ms);
/* Tells leaders which copies are of @topic. A filter also selects those of deleted topics with its name, but none under a
 * former name that is in doubt. *is_exact, unless it is NULL, becomes false if any name is in doubt.
 * Errors: ERR_TOO_BIG it has had more names than were added; ERR_NOMEM. */
int queue_add_periods(const struct metadata_fsm *m, const struct metadata_topic *topic, bool is_filter,
                      Cairn__Native__QueueAsk *ask, bool *is_exact) MUST_USE;
/* Whether @topic may have had @name before it was restored or mirrored, which does not copy the history of names. */
bool queue_may_have_had_name(const struct metadata_fsm *m, const struct metadata_topic *topic, const char *name);
void share_sessions_free(struct service *s);
void queue_look_up_start(void *service, struct queue_lookup *lookup); /* for struct queue_carrier */
void queue_find_resume(void *service, struct queue_resume *resume);   /* likewise */

#endif
