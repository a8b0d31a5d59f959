/* What the jobs of a mirror report: copying group offsets and access rules, the promotion, and the watch for producers
 * that stayed at the source. They run on the leader of the metadata group; other nodes report nothing.
 *
 * Hub thread. */
#ifndef CAIRN_SERVICE_MIRROR_PROGRESS_H
#define CAIRN_SERVICE_MIRROR_PROGRESS_H

#include "node/service/service.h"

#define MIRROR_PROMOTION_WAITS "promotion_waits"
#define MIRROR_OFFSETS_WAIT "offsets_wait"
#define MIRROR_OFFSETS_AHEAD "offsets_ahead_of_records"
#define MIRROR_GAP_WARNING_MS 3600000 /* afterwards, offsets that could not be copied are only a note */

/* How long ago the source's group offsets were read that are now all stored here. -1: not known. */
int64_t service_mirror_offsets_age_ms(const struct service *s, const struct metadata_mirror *mirror);

/* @topic is "" if the note is about the whole mirror, and @partition is -1 if it is about a whole topic. @code is
 *   promotion_waits       what the promotion waits for; there is at least one while a topic is MIRROR_PROMOTING
 *   promotion_warning     what may surprise after it
 *   offsets_not_copied
 *   offsets_wait          what the offsets wait for, so far for less than a minute
 *   offsets_ahead_of_records  they no longer wait for a partition that lacks records
 *   one of mirror_sync.h
 *   offsets_pinned, groups_hidden  see mirror_readiness.c
 *   source_still_written  the source has records beyond those that were copied before the promotion
 *   source_not_watched    the source cannot be read after a promotion, so those notes may be outdated
 * and on each node, for the partitions that it leads:
 *   records_skipped       in the last hour, the source deleted records before they were copied
 *   gap                   the same, longer ago or in a repartition topic of Kafka Streams
 *   partition_stalled     it is behind and makes no progress */
typedef void (*mirror_note_cb)(void *data, const char *code, const char *topic, int32_t partition, const char *text);
void service_mirror_job_notes(const struct service *s, const struct metadata_mirror *mirror, mirror_note_cb each,
                              void *data);

#endif
