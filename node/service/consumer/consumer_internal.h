/* Shared by the files behind service_group.h. */
#ifndef CAIRN_SERVICE_CONSUMER_INTERNAL_H
#define CAIRN_SERVICE_CONSUMER_INTERNAL_H

#include "node/fsm/metadata/cluster_config.h"
#include "node/service/consumer/lag_status.h"
#include "node/service/service_internal.h"

#define FIRST_ELECTIONS_MS 30000 /* a partition that stays offline must not make all accounts incomplete for ever */

struct consumer_feature {
    /* The last client that was refused, for each counter of new groups. A coordinator knows only a hash of its host. */
    char busy_clients[CONSUMER_HOSTS][SERVICE_PEER_SIZE];
    struct service *service;
    uint64_t coordinators_again_ms;
    uint64_t eviction_again_ms; /* see group_eviction.c */
    struct list loss_writes;    /* those under way; see lag_loss.c */
    struct list lags;           /* struct service_lag: they wait for the one that runs */
    bool lag_runs;
    struct timer lag_timer; /* begins the next one */
    struct group_status *statuses;
    struct lag_observer *observer; /* NULL: the lag monitor does not run */
    uint64_t round;                /* of the lag monitor */
    uint64_t retires_since_ms;     /* a group that was deleted later has stored how far it had read GROUP.retry */
    uint64_t elections_end_ms;     /* the elections after the node's start are over by then; 0: they are over */
    uint64_t leaderless_group;     /* a partition that they were last found to wait for; 0: none */
    struct topic_table replaced;   /* see service_replaced_topics() */
    struct list share_members;     /* of all connections; see share_members.h */
};

/* Give the call the configs of its group. Errors: those of service_authorize() for its topics. */
int service_managed_prepare(struct service *s, struct service_group_call *call) MUST_USE;
/* Answer the coordinator's question for topics. service_group_resume() follows, perhaps inside the call. */
void service_managed_look_up(struct service *s, struct service_group_call *call);
/* Before that answer to a share group: start the group at the beginning of the topics that it has waited for. @done
 * follows, perhaps inside the call. Members must not learn of the topics that were created after its @revision. */
void service_start_awaited_topics(struct service *s, struct service_group_call *call,
                                  void (*done)(struct service_group_call *call, uint64_t revision, int error));
/* Set @out to the topics that have taken their names over from others. The caller clears it. Errors: ERR_NOMEM. */
int service_replaced_topics(struct service *s, struct topic_table *out) MUST_USE;
void share_members_free(struct service *s);
void service_group_resume(struct service_group_call *call, int error);
/* Remove the queues of the share group that @call deletes. service_group_resume() follows. */
void service_clear_queues(struct service *s, struct service_group_call *call);
/* After the coordinator has answered a COORDINATOR_FETCH: an ordinary group reads all that GROUP.retry has, whatever
 * its auto.offset.reset is. So where it has no offset there, or one that retention has passed, it gets the log start.
 */
void service_fill_retry_offsets(struct service_group_call *call, void (*done)(struct service_group_call *call));

/* After the coordinator has accepted a COORDINATOR_COMMIT. @done follows, perhaps inside the call. */
void service_start_empty_partitions(struct service_group_call *call, void (*done)(struct service_group_call *call));
void empty_partitions_forget(struct group_status *g); /* its next commits count as first ones. @g may be NULL */

void service_evict_groups(struct service *s); /* a coordinator on this node has too many */

/* group_switchover.c. Errors: ERR_LEADER_NOT_READY @op must wait for the end of a switchover. */
int service_check_switchover(const struct service *s, struct coordinator_op *op) MUST_USE;

void service_init_lags(struct service *s);
void service_lag_release(struct service_lag *l); /* one of its @pending has ended */
void lag_measure(struct service_lag *l);
int64_t lag_commit_in(const struct coordinator_fetch *f, const struct uuid *topic, int32_t partition); /* -1: none */
/* Appends a zeroed part to l->parts, and its question for the leader to l->ends. NULL: out of memory. */
struct service_lag_part *lag_add_part(struct service_lag *l, const struct uuid *topic, int32_t partition,
                                      int64_t offset);

/* account.c: the partition's lag, unless that consists only of transaction markers and the like. */
int64_t account_records_of(const struct service_lag_part *p); /* 0 in a deleted topic */
int64_t account_lag_of(const struct service_lag_part *p);     /* also there, if it was measured */
bool account_is_measured(const struct service_lag_part *p);
bool account_waits_for_transaction(const struct service_lag_part *p); /* in GROUP.failed; p->due_ms is its age */

/* lag_queues.c */
bool lag_may_have_queues(const struct service *s, const char *group);
bool lag_is_monitored(const struct service *s, const struct coordinator_listed *group);
void lag_ask_queues(struct service_groups *fetch); /* lag_measure() follows */
/* After the parts of @group, which begin at @first, have been added from @f. Errors: ERR_NOMEM. */
int lag_add_queue_parts(struct service_lag *l, struct service_lag_group *group, const struct coordinator_fetch *f,
                        uint32_t first) MUST_USE;
/* In place of all other parts, for a group that l->filter leaves out. Errors: ERR_NOMEM. */
int lag_add_filtered_retries(struct service_lag *l, struct service_lag_group *group,
                             const struct coordinator_fetch *f) MUST_USE;
void lag_skip_unknown_retries(const struct service *s, struct service_lag_group *group); /* once it is measured */
/* For @acknowledge, @retire and the monitor. It may add to l->pending. */
void lag_write_queues(struct service_lag *l, struct service_lag_group *group, const struct coordinator_fetch *f);
void lag_free_queue_writes(struct service_lag *l);

/* lag_topics.c. Errors: ERR_NOMEM. */
struct queue_rules;
bool lag_keeps_failures(const struct queue_rules *rules);
bool lag_topic_is_in_use(const struct service *s, const struct coordinator_fetch *f, const struct metadata_topic *t);
bool lag_acknowledges_topics(const struct service_lag *l, const struct service_lag_group *group); /* and can store it */
/* After the other parts of the group, which begin at @first: those with the partition number LOSS_WHOLE_TOPIC. */
int lag_add_whole_topics(struct service_lag *l, const struct coordinator_fetch *f, uint32_t first) MUST_USE;
/* Sets the loss of such a part @p, after those of the others. Returns what the entry @stored should be now. */
struct consumer_loss lag_observe_topic(const struct service_lag *l, struct service_lag_group *group,
                                       struct service_lag_part *p, struct consumer_loss stored);

/* lag_loss.c. It sets the parts' verdict.lost, and may add to l->pending. */
void lag_count_losses(struct service_lag *l, struct service_lag_group *group, const struct coordinator_fetch *f);
void lag_store_uptime(struct service_lag *l, struct service_lag_group *group, const struct coordinator_fetch *f);
void lag_free_writes(struct service *s);

/* lag_status.c */
int64_t lag_config(const struct service *s, enum cluster_config id, const char *group);
void lag_status_evaluate(struct service_lag *l, struct service_lag_group *group, const struct coordinator_fetch *f);
struct group_status *lag_status_of(struct service *s, const char *name); /* adds it; NULL: out of memory */
/* See unknown_end in struct partition_status. -1: there is none. */
int64_t lag_status_unknown_end(const struct service *s, const char *group, const struct uuid *topic, int32_t partition);
void lag_status_note_commit(struct service *s, const char *name);
/* After a heartbeat. If ACLs have refused it, @refused_topic is the reason; otherwise that is empty. */
void lag_status_note_member(struct service *s, const struct service_context *ctx, const char *name,
                            const char *refused_topic);
bool lag_status_is_refused(const struct service *s, const struct group_status *g); /* and still would be */
/* Whether ACLs let the member that was last heard read @topic. @g may be NULL. */
bool lag_status_may_read(const struct service *s, const struct group_status *g, const char *topic);
/* The group's coordinator does. Before there are coordinators, the metadata leader does. */
bool lag_status_is_kept_here(const struct service *s, const char *name);
void lag_status_forget(struct service *s, const char *name);
void lag_status_forget_before(struct service *s, uint64_t round); /* groups that were last evaluated earlier */

/* lag_handover.c */
void lag_announce_stalls(struct service *s);

/* lag_monitor.c */
extern const struct service_context lag_monitor_context; /* of its requests */

#endif
