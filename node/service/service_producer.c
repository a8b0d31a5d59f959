/* Notices that a connection still writes keys to old partitions although they have moved. */
#include "node/service/service_producer.h"

#include "node/shard/inspect.h"
#include "proto/api/key_sample.h"

/* Clients give up on a record after this time at the latest, by default. An older timestamp is the time of an event. */
#define QUEUED_MAX_MS 300000

/* No request says which hash the client uses. A key has moved when none of the hashes that are left explains the
 * connection's latest records with the new count. If none is left, the client has a partitioner of its own. */
static bool has_moved_key(struct service_producer *p, const struct key_placement *keys)
{
    p->foreign_hashes |= keys->foreign_hashes;
    p->unfit_hashes |= keys->unfit_hashes;
    if (p->foreign_hashes == KEY_HASHES_ALL || (p->foreign_hashes | p->unfit_hashes) != KEY_HASHES_ALL) {
        return false;
    }
    p->unfit_hashes = 0;
    return true;
}

void service_producer_note_keys(struct service_producer *p, const struct inspection *batch, uint64_t now_ms)
{
    const struct key_placement *keys = &batch->placement;
    int64_t switched_ms = p->switched_wall_ms;
    int64_t created_ms = batch->facts.timestamp_min;

    if (!keys->has_keys) {
        return;
    }
    bool is_from_before = created_ms < switched_ms;
    /* A client that ignores keys looks like one with the old count, so new records do not count for ever. */
    bool is_moved = has_moved_key(p, keys) && (is_from_before || !p->is_overdue);
    /* A backlog can have long runs of keys that stay, with moved ones behind them. */
    bool is_backlog = is_from_before && created_ms > switched_ms - QUEUED_MAX_MS && keys->partition < keys->old_count;

    if (is_moved || is_backlog) {
        p->moved_ms = now_ms;
        p->requests = 0;
    }
}
