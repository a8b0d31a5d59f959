/* Which groups have a lag objective. Their offsets do not expire, because the offsets name the topics that the
 * objective covers: a listener that dies after a quiet week would otherwise never be missed. */
#ifndef CAIRN_FSM_WATCHED_GROUPS_H
#define CAIRN_FSM_WATCHED_GROUPS_H

#include <stdbool.h>

struct blob;
struct coordinator;
struct metadata_fsm;

/* A copy of the objectives in @m, for other threads. NULL: out of memory. */
struct blob *watched_groups_new(const struct metadata_fsm *m);
/* By the rule of cluster_config_by_prefix(). @watched may be NULL. */
bool watched_groups_has(const struct blob *watched, const char *group);
/* Takes a reference. It also holds for later leaderships. */
void coordinator_watch(struct coordinator *c, struct blob *watched);

#endif
