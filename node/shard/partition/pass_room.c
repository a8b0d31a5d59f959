#include "node/shard/partition/pass_room.h"

#include <stdatomic.h>
#include <sys/param.h>

#include "node/shard/partition/partition_internal.h"
#include "proto/base/mutant.h"
#include "raft/wal/wal_purge.h"

#define OVERDRAWN_PERCENT 2

static bool is_full(const struct wal_space *space)
{
    return space->used_bytes > space->limit_bytes;
}

/* The rest is for producers and for the cleaners, whose part matters only in a log of few files. But the import of a
 * restore may itself fill the log up to that level, and nobody can read or write until the pass has run. */
static uint64_t level_bytes(const struct partition *p, const struct wal_space *space)
{
    if (follow_state_of(p->fsm)->frozen && (p->restores_all_topics || MUTANT(RESTORED_PASS_TAKES_PRODUCERS_ROOM)) &&
        !MUTANT(RESTORED_PASS_LACKS_ROOM)) {
        return space->limit_bytes;
    }
    uint64_t percent_bytes = space->limit_bytes / 100;
    uint64_t bytes = space->limit_bytes - MIN(space->limit_bytes, wal_cleaners_room_bytes(p->replica.shard->wal));

    return MAX(MIN(bytes, percent_bytes * WAL_LEVEL_AGAIN), percent_bytes * WAL_LEVEL_COPY);
}

/* Up to how many used bytes a pass of @p may fill the log. The room that is kept for passes counts if it is kept for
 * this partition, or if the log refuses records anyway. */
static uint64_t ceiling_bytes(const struct partition *p, const struct wal_space *space)
{
    if (is_full(space) || MUTANT(ERASE_TAKES_PRODUCERS_ROOM)) {
        return space->limit_bytes + space->kept_bytes;
    }
    return level_bytes(p, space) + (compactor_spare_bytes(p) > 0 ? space->kept_bytes : 0);
}

uint64_t pass_room_bytes(const struct partition *p)
{
    struct wal_space space;

    wal_space(p->replica.shard->wal, &space);
    uint64_t ceiling = ceiling_bytes(p, &space);
    return ceiling - MIN(ceiling, space.used_bytes - space.dead_bytes);
}

int pass_room_request(struct partition *p, int64_t end)
{
    struct wal *wal = p->replica.shard->wal;
    uint64_t bytes = (uint64_t)compactor_copy_bytes(p, end);
    struct wal_space space;

    if (bytes > pass_room_bytes(p)) {
        return ERR_NO_SPACE;
    }
    wal_space(wal, &space);
    uint64_t ceiling = ceiling_bytes(p, &space);
    if (space.used_bytes + bytes <= ceiling || is_full(&space) || MUTANT(ERASE_TAKES_PRODUCERS_ROOM)) {
        return 0;
    }
    wal_make_room(wal, ceiling - MIN(ceiling, bytes));
    /* Under steady writes the cleaner is always busy, also if it can never free enough. */
    uint64_t least_bytes = space.used_bytes - space.dead_bytes + wal_staying_bytes(wal);
    bool may_fit = least_bytes + bytes <= ceiling || MUTANT(ERASE_WAITS_FOR_FUTILE_CLEANER);

    return may_fit && wal_cleaner_is_busy(wal) ? ERR_BUSY : ERR_NO_SPACE;
}

/* Whether such a pass on each shard would make the log nearly full. */
static bool is_shared(const struct partition *p, int64_t end)
{
    const struct shard *shard = p->replica.shard;
    struct wal_space space;

    wal_space(shard->wal, &space);
    uint64_t bytes = shard->set->count * (uint64_t)compactor_copy_bytes(p, end);
    return space.used_bytes + bytes > space.limit_bytes / 100 * WAL_LEVEL_CLEAN;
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
    struct wal_space space;

    wal_space(p->replica.shard->wal, &space);
    uint64_t ceiling = level_bytes(p, &space);
    if (is_full(&space) || MUTANT(ERASE_TAKES_PRODUCERS_ROOM)) {
        return UINT64_MAX;
    }
    return ceiling - MIN(ceiling, space.used_bytes);
}

bool pass_room_is_overdrawn(const struct partition *p)
{
    struct wal_space space;

    wal_space(p->replica.shard->wal, &space);
    return pass_room_left_bytes(p) == 0 &&
           space.used_bytes >= level_bytes(p, &space) + (space.limit_bytes / 100 * OVERDRAWN_PERCENT);
}

void pass_room_give_back(struct shard *shard)
{
    struct wal_space space;

    wal_space(shard->wal, &space);
    wal_make_room(shard->wal, space.limit_bytes / 100 * WAL_LEVEL_BEHIND);
}
