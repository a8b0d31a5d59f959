/* Space for the extracts that erasure leaves in topics without compaction, below cluster version 12. Retention then
 * frees nothing of an extract until a pass has copied the rest of it, so new records must leave room for that copy
 * (I8). The shards of a directory keep room for one copy together, and take turns. The shard's thread only. */
#ifndef CAIRN_SHARD_EXTRACT_ROOM_H
#define CAIRN_SHARD_EXTRACT_ROOM_H

#include <stdbool.h>
#include <stdint.h>

struct partition;
struct shard;

struct extract_room {
    struct partition *largest; /* of those for which room is kept; NULL: none */
    struct partition *last;    /* of the last pass. Its room appears only when its log is cut */
    uint64_t dead_bytes;       /* of the directory, at the end of that pass */
    uint64_t freeing_until_ms;
    bool has_turn;       /* log_directory.is_rewriting is this shard's */
    bool has_started;    /* the shard has had its first turn */
    bool was_over_limit; /* the log was larger than log.max.bytes then, and has been full ever since */
    bool exceeds_limit;  /* the pass of this turn is limited only by the disk */
};

/* Whether a pass would free half of the extract, or enough of it for a log that is nearly full. */
bool extract_room_is_due(const struct partition *p);
void extract_room_measure(struct partition *p);
uint64_t extract_room_kept_bytes(struct shard *shard); /* by this shard. Each turn */
/* Before a pass. Errors: ERR_NO_SPACE the copy cannot fit; ERR_BUSY it must wait. */
int extract_room_claim(struct partition *p);
void extract_room_release(struct shard *shard, struct partition *p); /* after it. @p may be NULL */
void extract_room_forget(struct partition *p);

#endif
