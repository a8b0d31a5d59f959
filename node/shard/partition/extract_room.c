#include "node/shard/partition/extract_room.h"

#include <stdatomic.h>
#include <sys/param.h>

#include "node/shard/partition/partition_extract.h"
#include "node/shard/partition/partition_internal.h"
#include "node/shard/partition/pass_room.h"
#include "proto/base/mutant.h"
#include "raft/wal/wal.h"

#define DELETED_PART 16  /* so a pass writes at most 15 bytes for each one that it frees */
#define FREEING_MS 10000 /* for the cleaner to free what a pass has replaced */

static struct extract_room *room_of(struct shard *shard)
{
    return &shard_partitions(shard)->compactor.extract_room;
}

/* What a pass copies that only frees deleted records. */
static uint64_t rewrite_bytes(const struct partition *p)
{
    if (p == NULL || p->settings.compaction.segment_bytes != 0 || p->index.extract.bytes == 0 ||
        p->index.extract.front.end != 0 || partition_segment_bytes(p, 0) != 0) {
        return 0;
    }
    return (uint64_t)compaction_live_bytes(&p->index);
}

static bool fits(const struct partition *p)
{
    return rewrite_bytes(p) <= wal_room_bytes(p->replica.shard->wal, WAL_SHARE_EXTRACT);
}

bool extract_room_is_due(const struct partition *p)
{
    int64_t bytes = p->index.extract.bytes;
    int64_t live_bytes = compaction_live_bytes(&p->index);
    bool is_short = p->replica.shard->log_space != LOG_SPACE_ENOUGH;

    return (live_bytes < bytes / 2 || (is_short && bytes - live_bytes > bytes / DELETED_PART)) &&
           partition_segment_bytes(p, 0) == 0;
}

/* Room is kept from the moment at which it is there. Older releases kept none, and to demand room that is gone would
 * stop a node that still works. */
void extract_room_measure(struct partition *p)
{
    struct extract_room *room = room_of(p->replica.shard);

    if (!p->keeps_room && rewrite_bytes(p) > 0) {
        p->keeps_room = fits(p);
    }
    if (p->keeps_room && rewrite_bytes(p) > rewrite_bytes(room->largest)) {
        room->largest = p;
    }
}

/* Only a start can lower log.max.bytes. If the log passes it later, a large write is under way, and that is no reason
 * to let the next pass ignore the limit. */
static void watch_limit(struct shard *shard)
{
    struct extract_room *room = room_of(shard);
    bool is_full = shard->log_space == LOG_SPACE_FULL;

    if (!room->has_started) {
        room->has_started = true;
        room->was_over_limit = wal_accepts_in_reserve(shard->wal, WAL_SHARE_METADATA) != 0;
    } else {
        room->was_over_limit = is_full && (room->was_over_limit || MUTANT(FULL_EXCEEDS_LIMIT));
    }
}

/* log.max.bytes counts the room of all logs, so only the one with the largest extract keeps any. Of the disk's free
 * space, each log counts only its own. */
uint64_t extract_room_kept_bytes(struct shard *shard)
{
    struct extract_room *room = room_of(shard);
    _Atomic uint64_t *all = shard->directory->extract_bytes;
    struct wal_space space;

    watch_limit(shard);
    if (room->last != NULL) {
        extract_room_measure(room->last);
    }
    uint64_t bytes = rewrite_bytes(room->largest);
    if (atomic_load_explicit(&all[shard->id], memory_order_relaxed) != bytes) {
        atomic_store_explicit(&all[shard->id], bytes, memory_order_relaxed);
    }
    if (bytes == 0) {
        return 0;
    }
    wal_space(shard->wal, &space);
    for (uint32_t i = 0; !space.by_disk && i < shard->set->count; i++) {
        uint64_t other = atomic_load_explicit(&all[i], memory_order_relaxed);
        if (other > bytes || (other == bytes && i < shard->id)) {
            return 0;
        }
    }
    /* What a pass has just replaced is the room for the next one. Producers must not be refused until it is freed. */
    if (env_now_ms(shard->env) < room->freeing_until_ms && space.dead_bytes > room->dead_bytes) {
        return bytes - MIN(bytes, space.dead_bytes - room->dead_bytes);
    }
    return bytes;
}

static bool take_turn(struct shard *shard)
{
    room_of(shard)->has_turn = !atomic_exchange(&shard->directory->is_rewriting, true);
    return room_of(shard)->has_turn;
}

int extract_room_claim(struct partition *p)
{
    struct extract_room *room = room_of(p->replica.shard);

    if (p->plain_end > 0 && !p->salvages && pass_room_is_shared(p, p->plain_end)) {
        return take_turn(p->replica.shard) ? 0 : ERR_BUSY;
    }
    if (rewrite_bytes(p) == 0 || p->plain_end > 0 || p->salvages) {
        return 0;
    }
    if (group_extract_writes(p->replica.group) > 0) {
        return ERR_BUSY; /* the result of its last pass does not show yet */
    }
    if (!take_turn(p->replica.shard)) {
        return ERR_BUSY;
    }
    /* A lowered limit has taken the kept room, and only this copy can bring the log back below it. */
    room->exceeds_limit = room->was_over_limit && wal_disk_has_room(p->replica.shard->wal, rewrite_bytes(p));
    return fits(p) || room->exceeds_limit ? 0 : ERR_NO_SPACE;
}

void extract_room_release(struct shard *shard, struct partition *p)
{
    struct extract_room *room = room_of(shard);

    if (room->has_turn) {
        room->has_turn = false;
        room->exceeds_limit = false;
        atomic_store(&shard->directory->is_rewriting, false);
    }
    if (p != NULL && p->settings.compaction.segment_bytes == 0) {
        struct wal_space space;
        wal_space(shard->wal, &space);
        room->dead_bytes = space.dead_bytes;
        room->freeing_until_ms = env_now_ms(shard->env) + FREEING_MS;
        room->last = p;
    }
}

void extract_room_forget(struct partition *p)
{
    struct extract_room *room = room_of(p->replica.shard);

    room->largest = room->largest == p ? NULL : room->largest;
    room->last = room->last == p ? NULL : room->last;
}
