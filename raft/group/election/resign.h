/* A degraded host gives up its leaderships, and leaves elections to the others, in every group that the others can run
 * without it. A hand-over is not enough: it needs a successor with the whole log, and a leader whose links or disk fail
 * cannot send that. */
#ifndef CAIRN_GROUP_RESIGN_H
#define CAIRN_GROUP_RESIGN_H

#include <stdbool.h>
#include <stdint.h>

struct group;
struct group_host;

/* Call it every TRANSPORT_SIGNAL_MS, after group_host_nodes(). */
void group_host_degraded(struct group_host *host, bool degraded);

/* A leader resigns, and stands for election after @term, which is above its own. Other replicas do nothing. */
void group_skip_terms(struct group *g, uint64_t term);

/* Whether a leader on this host has lately waited for more than a second to commit an entry. */
bool group_host_commits_late(const struct group_host *host);

/* On the leader: if an entry has waited for seconds, and the group has no majority without a degraded node, that node,
 * which may be this one; else 0. */
uint32_t group_stalled_voter(const struct group *g);

#endif
