/* What raising an older cluster to METADATA_OLDEST_VERSION must protect. That is the version of the last release.
 * Outside node/fsm, no code knows a lower one: node/cluster/upgrade.c raises such a cluster before a node does anything
 * else. */
#ifndef CAIRN_FSM_METADATA_UPGRADE_H
#define CAIRN_FSM_METADATA_UPGRADE_H

struct metadata_fsm;
struct metadata_topic;

/* A topic that has kept all its records only because the cluster's version has no retention or no compaction yet.
 * NULL: there is none, so raising the version deletes nothing. */
const struct metadata_topic *metadata_upgrade_topic_at_risk(const struct metadata_fsm *m);

#endif
