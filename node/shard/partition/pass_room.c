#include "node/shard/partition/pass_room.h"

#include <stdatomic.h>
#include <sys/param.h>

#include "node/shard/partition/partition_internal.h"
#include "proto/base/mutant.h"
#include "raft/wal/wal.h"

static bool is_full(const struct partition *p)
{
    return wal_is_full(p->replica.shard->wal) || MUTANT(ERASE_TAKES_PRODUCERS_ROOM);
}

/* The import of a restore may itself fill the log up to WAL_LEVEL_FILL, and nobody can write until the pass has run. */
static enum wal_writer writer_of(const struct partition *p)
{
    bool is_restored = follow_state_of(p->fsm)->frozen && !MUTANT(RESTORED_PASS_LACKS_ROOM) &&
                       (p->restores_all_topics || MUTANT(RESTORED_PASS_TAKES_PRODUCERS_ROOM));

    return is_restored || is_full(p) ? WAL_FOR_RECORDS : WAL_FOR_BULK;
}

/* The room that is kept for passes counts if it is kept for this partition, or if the log refuses records anyway. */
static uint64_t kept_bytes(const struct partition *p, const struct wal_space *space)
{
    return is_full(p) || compactor_spare_bytes(p) > 0 ? space->kept_bytes : 0;
}

uint64_t pass_room_bytes(const struct partition *p)
{
    const struct wal *wal = p->replica.shard->wal;
    struct wal_space space;

    wal_space(wal, &space);
    int64_t bytes = wal_room_bytes(wal, writer_of(p)) + (int64_t)(space.dead_bytes + kept_bytes(p, &space));

    return (uint64_t)MAX(bytes, 0);
}

int pass_room_request(struct partition *p, int64_t end)
{
    struct wal *wal = p->replica.shard->wal;
    uint64_t bytes = (uint64_t)compactor_copy_bytes(p, end);
    struct wal_space space;

    wal_space(wal, &space);
    if (is_full(p) || bytes <= kept_bytes(p, &space)) {
        return bytes <= pass_room_bytes(p) ? 0 : ERR_NO_SPACE;
    }
    return wal_room(wal, writer_of(p), bytes - kept_bytes(p, &space));
}

/* Whether such a pass on each shard would make the log nearly full. */
static bool is_shared(const struct partition *p, int64_t end)
{
    const struct shard *shard = p->replica.shard;
    struct wal_space space;

    wal_space(shard->wal, &space);
    uint64_t bytes = shard->set->count * (uint64_t)compactor_copy_bytes(p, end);
    return space.used_bytes + bytes > wal_level_bytes(&space, WAL_LEVEL_WARN);
}

bool pass_room_take_turn(struct partition *p)
{
    struct compactor *c = &shard_partitions(p->replica.shard)->compactor;

    if (p->plain_end == 0 || p->salvages || !is_shared(p, p->plain_end)) {
        return true;
    }
    c->has_turn = !atomic_exchange(&p->replica.shard->directory->is_rewriting, true);
    return c->has_turn;
}

void pass_room_end_turn(struct shard *shard)
{
    struct compactor *c = &shard_partitions(shard)->compactor;

    if (c->has_turn) {
        c->has_turn = false;
        atomic_store(&shard->directory->is_rewriting, false);
    }
}

uint64_t pass_room_left_bytes(const struct partition *p)
{
    return is_full(p) ? UINT64_MAX : (uint64_t)MAX(wal_room_bytes(p->replica.shard->wal, writer_of(p)), 0);
}

bool pass_room_awaits_cleaner(const struct partition *p)
{
    return wal_room(p->replica.shard->wal, writer_of(p), 1) == ERR_BUSY;
}

bool pass_room_is_overdrawn(const struct partition *p)
{
    const struct wal *wal = p->replica.shard->wal;
    struct wal_space space;

    wal_space(wal, &space);
    return !is_full(p) && -wal_room_bytes(wal, writer_of(p)) >= (int64_t)wal_level_bytes(&space, WAL_LEVEL_MARGIN);
}
