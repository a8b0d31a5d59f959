/* Adds partitions to a topic without reordering its keys, and releases them. README.md has the steps. Hub thread. */
#ifndef CAIRN_SERVICE_HELD_PARTITIONS_H
#define CAIRN_SERVICE_HELD_PARTITIONS_H

#include "node/service/admin/service_topic.h"
#include "proto/native/partition_hold.pb-c.h"

#define HOLD_PRODUCERS_LISTED_MAX 100 /* in a preview */
/* After a leader went silent, producers may repeat old batches for so long: librdkafka waits 60 s for a response. */
#define HOLD_OUTAGE_MS 70000
#define HOLD_QUIET_MS 4000 /* a producer that sends no moved key for so long has none left */

/* For the next two operations. It begins zeroed. Set topic.name, topic.validate_only and @done. The result is in
 * topic.error and topic.text. */
struct service_hold_change {
    struct service_topic topic;
    const Cairn__Native__AddHeldPartitionsRequest *addition; /* borrowed until @done */
    void (*done)(struct service_hold_change *change);
    ProtobufCMessage *response; /* the call's */
    /* used by the service */
    Cairn__Native__PartitionHold hold;
};

/* Errors: those of service_create_partitions() and partition_hold_check(); ERR_GROUP_NOT_FOUND a named group does not
 * read the topic; ERR_REFUSED a group that is not named lacks commits; ERR_LEADER_NOT_READY a coordinator or a leader
 * of the topic has not listed its groups. */
void service_add_held_partitions(struct service *s, const struct service_context *ctx,
                                 struct service_hold_change *change);
void service_release_partitions(struct service *s, const struct service_context *ctx,
                                struct service_hold_change *change);
void service_hold_change_close(struct service_hold_change *change); /* also after an error */

/* The client is getting the partition count of @topic, or with NULL of all topics that it uses. */
void service_note_refresh(struct service *s, const struct service_context *ctx, const struct uuid *topic);

/* What the hold of @t waits for, as the metadata leader last told this node. @ctx NULL: no group's name is hidden. Free
 * it with message_free(). NULL: out of memory. */
Cairn__Native__HoldStatus *service_describe_hold(const struct service *s, const struct service_context *ctx,
                                                 const struct metadata_topic *t);
/* Of the groups that have not finished, the one that has made no progress for longest. NULL: there is none. */
const Cairn__Native__HoldGroup *hold_slowest_group(const Cairn__Native__HoldStatus *status);
/* This node's next topic with held partitions: begin with *@at 0. NULL: there are no more. */
const struct metadata_topic *service_next_held_topic(const struct service *s, uint32_t *at);

#endif
