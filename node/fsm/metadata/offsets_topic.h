/* The read-only topic __consumer_offsets, whose partitions are the coordinators (node/fsm/consumer/offsets_log.h).
 *
 * It is in none of the topic tables, so code that writes to topics or changes them does not find it. Code that serves
 * readers uses the lookups below. */
#ifndef CAIRN_FSM_OFFSETS_TOPIC_H
#define CAIRN_FSM_OFFSETS_TOPIC_H

#include "node/fsm/metadata/metadata_fsm.h"

#define OFFSETS_TOPIC_NAME "__consumer_offsets"

/* Whether @name belongs to this topic, even if the coordinators do not exist yet. False if a user created a topic with
 * this name before the upgrade: that topic keeps working, and hides this one. */
bool offsets_topic_owns_name(const struct metadata_fsm *m, const char *name);
bool offsets_topic_has_id(const struct metadata_fsm *m, const struct uuid *id);
/* NULL: it does not exist, or is hidden. */
const struct metadata_topic *offsets_topic(const struct metadata_fsm *m);

/* Like metadata_fsm_topic() and metadata_fsm_topic_named(), but they also find this topic. */
const struct metadata_topic *metadata_readable_topic(const struct metadata_fsm *m, const struct uuid *id);
const struct metadata_topic *metadata_readable_topic_named(const struct metadata_fsm *m, const char *name);
/* Iterates over all topics, and this one last. NULL begins and ends. */
const struct metadata_topic *metadata_readable_topic_after(const struct metadata_fsm *m,
                                                           const struct metadata_topic *previous);
#define metadata_for_each_readable_topic(t, m)                                                                         \
    for (const struct metadata_topic *t = NULL; (t = metadata_readable_topic_after(m, t)) != NULL;)
uint32_t metadata_readable_topic_count(const struct metadata_fsm *m);

/* The name of a deleted topic, for the keys of its tombstones. NULL: it is not deleted, or it was deleted before
 * OFFSETS_TOPIC_VERSION, so that no reader has seen its offsets. */
const char *metadata_deleted_topic_name(const struct metadata_fsm *m, const struct uuid *id);

#endif
