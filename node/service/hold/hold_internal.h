/* Shared by the files that implement held partitions. */
#ifndef CAIRN_SERVICE_HOLD_INTERNAL_H
#define CAIRN_SERVICE_HOLD_INTERNAL_H

#include "node/service/hold/held_partitions.h"
#include "node/service/service_internal.h"
#include "node/service/task/peer.h"

/* The topic whose PartitionHold has @index. NULL: it was released or deleted, or this node does not know it yet. */
const struct metadata_topic *hold_topic(const struct service *s, uint64_t index);
/* A copy of the last progress that this node has been told, or else that of a new hold. NULL: out of memory. */
Cairn__Native__HoldProgress *hold_copy_progress(const struct service *s, const struct metadata_topic *t);
void hold_propose_release(struct task *t, const struct metadata_topic *topic, task_reply_cb *cb);

/* Sets the protobuf string *@field of a message that message_free() will free. False: out of memory. */
bool hold_set_text(char **field, const char *text);
/* Leaves one of each, and no more than a preview lists. */
void hold_trim_producers(Cairn__Native__TopicClientsResponse *clients);

#endif
