/* A topic that follows a source belongs to its mirror. These checks refuse the local changes that the mirror would undo
 * or cannot live with. They need current metadata, and write the reason and the way forward to @text (ERRMSG_SIZE).
 * Writes and deletions of records are refused by the partitions (node/fsm/partition/follow.h). Only a topic with a
 * local retention allows deletions. */
#ifndef CAIRN_SERVICE_ADMIN_MIRROR_OWNERSHIP_H
#define CAIRN_SERVICE_ADMIN_MIRROR_OWNERSHIP_H

#include "node/fsm/metadata/metadata_fsm.h"

/* Whether a topic may be created, undeleted or restored as @name. Not if a mirror has that topic, or is about to copy
 * it again. An @automatic creation may take no name that a mirror selects. Errors: ERR_READ_ONLY if it is @automatic,
 * otherwise ERR_REFUSED. */
int mirror_check_new_name(const struct metadata_fsm *m, const char *name, bool automatic, char *text) MUST_USE;

/* Errors of all four: ERR_REFUSED. An empty value resets a config. */
int mirror_check_deletion(const struct metadata_fsm *m, const struct metadata_topic *t, char *text) MUST_USE;
int mirror_check_new_partitions(const struct metadata_topic *t, uint32_t total, char *text) MUST_USE;
int mirror_check_config_changes(const struct metadata_topic *t, const struct metadata_setting *changes, uint32_t n,
                                char *text) MUST_USE;
/* A default of the topic config @key for the whole cluster. */
int mirror_check_new_default(const struct metadata_fsm *m, const char *key, const char *value, char *text) MUST_USE;

/* Whether an unfinished switchover moves the offsets of @group in @topic, or with NULL in any topic, to the standby. */
bool mirror_switchover_takes_group(const struct metadata_fsm *m, const char *group, const char *topic);

bool mirror_source_is_cairn(const Cairn__Native__MirrorSpec *spec);

#endif
