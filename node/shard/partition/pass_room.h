/* Space for the passes that an erasure causes. They free next to nothing, so they get only the room that producers do
 * not need: at most up to WAL_LEVEL_FILL, and none of the reserve. While a restore has frozen all topics, there are no
 * producers, and they get the whole limit. The shard's thread only. */
#ifndef CAIRN_SHARD_PASS_ROOM_H
#define CAIRN_SHARD_PASS_ROOM_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/base/err.h"

struct partition;
struct shard;

/* What a pass of @p may write once the cleaner has freed all dead bytes. */
uint64_t pass_room_bytes(const struct partition *p);
/* Whether a pass up to the offset @end may begin now. If only dead bytes are in its way, the cleaner is asked to free
 * them. Errors: ERR_BUSY the cleaner is at work; ERR_NO_SPACE. */
int pass_room_request(struct partition *p, int64_t end);
/* Before any pass. If such a pass on each shard would make the log nearly full, the shards take turns. False: @p must
 * wait for its turn. */
bool pass_room_take_turn(struct partition *p) MUST_USE;
void pass_room_end_turn(struct shard *shard);
/* What a running pass may still write. UINT64_MAX: the log refuses records anyway. */
uint64_t pass_room_left_bytes(const struct partition *p);
bool pass_room_is_overdrawn(const struct partition *p);   /* by more than the error of an estimate */
bool pass_room_awaits_cleaner(const struct partition *p); /* none is left, but dead bytes are in the way */

#endif
