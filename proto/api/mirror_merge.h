/* Joins the nodes' answers about mirrors into the status that "cairn mirror status" and the HTTP API show. */
#ifndef CAIRN_API_MIRROR_MERGE_H
#define CAIRN_API_MIRROR_MERGE_H

#include "proto/api/message_json.h"
#include "proto/native/mirror_calls.pb-c.h"

#define MIRROR_CHECK_NOTES_MAX 20000 /* in a CheckMirrorResponse */
/* A request for a resource with this name shows whether the source lets the mirror's user describe all of its kind. */
#define MIRROR_UNUSED_NAME "cairn-mirror-permission-check"

/* @answers are unpacked messages, or NULL for nodes that did not answer; at least one is there. Returns one of them,
 * which has taken the others' partitions and notes, and has totals. A partition that no node leads is listed as
 * "unknown". The caller still frees each answer. NULL: out of memory. */
Cairn__Native__DescribeMirrorsResponse *mirror_merge(Cairn__Native__DescribeMirrorsResponse *const *answers, size_t n);

/* The mirrors of a merged answer as an array. It empties their lists of topics. NULL: out of memory. */
json_t *mirror_list_json(Cairn__Native__DescribeMirrorsResponse *all);

/* Until the listed partitions have finished their first copy. -1: not known. */
int64_t mirror_time_left_ms(const Cairn__Native__MirrorStatus *mirror);

#endif
