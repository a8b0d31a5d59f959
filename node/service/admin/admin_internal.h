/* Shared by the files behind service_topic.h. */
#ifndef CAIRN_SERVICE_ADMIN_INTERNAL_H
#define CAIRN_SERVICE_ADMIN_INTERNAL_H

#include "node/service/admin/service_topic.h"
#include "node/service/service_internal.h"

#define PRODUCER_SOURCES 16
#define PRODUCER_SOURCE_WEIGHT_MAX 1024 /* then all weights are halved, so that old requests fade */

struct admin_feature {
    char default_partitions[16]; /* these three: service_set_topic_defaults() */
    char default_replication[16];
    bool auto_create;
    struct service *service;
    int64_t producer_next; /* [next, end): ids that are left of the current block */
    int64_t producer_end;
    struct producer_source sources[PRODUCER_SOURCES];
    bool allocating;
    struct cluster_proposal allocation;
    struct list initializing; /* struct service_init_producer */
    struct list config_notes; /* see config_change.h */
    /* per client address: the time at which its partitions no longer count against its rate */
    uint64_t auto_create_paid_ms[SERVICE_AUTO_CREATE_CLIENTS];
    uint64_t auto_create_all_paid_ms;
    uint64_t auto_create_log_ms; /* no refusal is logged before this time */
};

/* What all verbs on topics begin with. */
void service_topic_begin(struct service *s, const struct service_context *ctx, struct service_topic *t);
/* Whether the client may do @operation with the topic that @t names. If not, @t has ended. */
bool service_topic_authorize(struct service_topic *t, enum acl_operation operation);
/* Count @n partitions that are created or deleted. Errors: ERR_THROTTLED. */
int service_topic_use_quota(struct service_topic *t, size_t n) MUST_USE;
/* Ends a topic's verb and answers it. */
void service_topic_finish(struct service_topic *t, int error, const char *text);
uint32_t service_topic_timeout_ms(const struct service_topic *t);
/* Calls @done when this node knows a leader for every partition, or shortly before t->deadline_ms. */
void service_topic_await_leaders(struct service_topic *t, void (*done)(struct service_wait *wait, int error));
void service_topic_leaders_awaited(struct service_wait *wait, int error); /* a @done for new partitions */
/* Errors, with t->text: ERR_REFUSED delete.topic.enable is false. */
int service_topic_check_deletion_enabled(struct service_topic *t) MUST_USE;
/* A callback of t->proposal. */
void service_topic_deleted(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply);
int service_topic_check_configs(struct service_topic *t, bool alter) MUST_USE;
/* The value of @key once the request is done. @old NULL: a new topic. */
const char *topic_config_after(const struct service_topic *t, const struct metadata_topic *old, const char *key);
/* What schedule topics demand of themselves and of their targets. Errors, with t->text: ERR_INVALID_CONFIG, those of
 * service_authorize(). */
int service_topic_check_schedule(struct service_topic *t, const struct metadata_topic *old) MUST_USE;
/* The same for undeleting @deleted as @name. Errors, with t->text: ERR_INVALID_CONFIG. */
int service_topic_check_schedule_undelete(struct service_topic *t, const struct metadata_topic *deleted,
                                          const char *name) MUST_USE;
/* Whether @name is that of a deleted but restorable topic that a plain one cannot stand in for: a schedule topic or its
 * target, a topic with once.by, or one for retries or dead letters. */
bool service_name_awaits_undelete(const struct metadata_fsm *m, const char *name);
/* Write the caller's choice of nodes (t->nodes) into the partitions' @placements. */
int service_topic_place(struct service_topic *t, Cairn__Command__PartitionPlacement **placements, size_t n);

#endif
