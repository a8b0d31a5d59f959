/* MatchRequest and MatchResponse in the form of release 0.6.0, which is used while such a node is in the cluster.
 *
 * That release knows no origin ids. Its hash of a record includes the topic's name, so records are compared only if no
 * other topic has had that name, and their topic hash is then MATCH_BY_NAME. The results borrow the arguments' arrays.
 */
#ifndef CAIRN_SHARD_QUEUE_MATCH_COMPAT_H
#define CAIRN_SHARD_QUEUE_MATCH_COMPAT_H

#include <stdbool.h>

#include "proto/native/queue.pb-c.h"

#define MATCH_ROWS_MAX 1000u /* in both forms */
#define MATCH_BY_NAME 1u

Cairn__Native__QueueCountRequest match_request_to_old(const Cairn__Native__MatchRequest *m,
                                                      int64_t room[MATCH_ROWS_MAX]);
Cairn__Native__MatchRequest match_request_from_old(const Cairn__Native__QueueCountRequest *old,
                                                   uint32_t room[MATCH_ROWS_MAX]);
/* m->counts, if it is set, needs room for one more. */
Cairn__Native__LetterStates match_response_to_old(const Cairn__Native__MatchResponse *m);
/* It has no topic hashes. The old form does not say what it responds to, so this fills in both meanings. */
Cairn__Native__MatchResponse match_response_from_old(const Cairn__Native__LetterStates *old); /* NULL is allowed */

#endif
