/* Rebuilds: copies that give a group its replicas back, as fast as producers allow. They have no rate. Instead only a
 * few of their bytes are on the way to each node, so they take what disks and network have to spare, and little stands
 * in front of the producers' entries.
 *
 * All rebuilds for a node run side by side. The one whose next entry is in the oldest file sends next. So they pass
 * through the files together, and the disk reads each file once, however many groups share it. */
#include "raft/group/internal.h"
#include "raft/wal/wal.h"

static struct group_peer *waiting_peer(struct list *link)
{
    return list_entry(link, struct group_peer, copy.queue_link);
}

bool rebuild_has_producers(const struct group_host *host)
{
    return host->copies.load_bytes > 0 || host->now_ms < host->copies.loaded_until_ms;
}

/* How many bytes of rebuilds may be on the way to a node. Beside producers that is half of what they have on the way
 * themselves, and enough for the rate of a move on a long link. */
static uint64_t way_limit(const struct group_window *w)
{
    const struct group_host *host = w->host;
    uint64_t rate = host->params.throttle->bytes_per_s + host->copies.load_bytes_per_s / 2;

    return (rebuild_has_producers(host) ? REBUILD_WAY_BYTES : REBUILD_IDLE_WAY_BYTES) + rate / 1000 * w->trip_ms;
}

void rebuild_wait(struct group_peer *peer)
{
    struct group_window *w = window_of(peer);
    struct list *before;

    if (w == NULL || !list_empty(&peer->copy.queue_link)) {
        return;
    }
    assert(peer->copy.on);
    peer->copy.file = wal_group_file(peer->group->wal, peer->sent + 1);
    before = w->rebuilds_waiting.prev;
    while (before != &w->rebuilds_waiting && waiting_peer(before)->copy.file > peer->copy.file) {
        before = before->prev;
    }
    list_push_front(before, &peer->copy.queue_link);
    env_wake(w->host->env);
}

void rebuild_sent(struct group_peer *peer, uint64_t bytes)
{
    peer->copy.granted_bytes = 0;
    peer->copy.held_bytes += bytes;
    peer->copy.held_last = peer->sent;
}

/* The part of the limit that @peer still uses. */
static uint64_t settle(struct group_peer *peer)
{
    struct group_copy *c = &peer->copy;

    if (!peer->reading && list_empty(&peer->wait_link)) {
        c->granted_bytes = 0;
    }
    c->held_bytes = peer->acked >= c->held_last ? 0 : c->held_bytes < peer->way_bytes ? c->held_bytes : peer->way_bytes;
    return c->granted_bytes + c->held_bytes + relay_awaited_bytes(peer);
}

uint32_t rebuild_piece(const struct group_peer *peer, uint64_t room, uint64_t *bytes)
{
    const struct wal_group *log = peer->group->wal;
    uint64_t first = peer->sent + 1;
    uint64_t file = wal_group_file(log, first);
    bool alone = list_empty(&peer->window->rebuilds_waiting);
    uint32_t n = 0;

    room = room < GROUP_SEND_MAX_BYTES ? room : GROUP_SEND_MAX_BYTES;
    for (*bytes = 0; n < WAL_READ_ENTRIES_MAX && first + n <= peer->wanted; n++) {
        uint64_t more = entry_log_bytes(wal_group_length(log, first + n));
        if (n > 0 && (*bytes + more > room || (!alone && wal_group_file(log, first + n) >= file + REBUILD_FILES))) {
            break;
        }
        *bytes += more;
    }
    return n;
}

/* A piece takes half of the limit, so that the next one is read while this one is written. Returns its size. */
static uint64_t grant(struct group_window *w, struct group_peer *peer, uint64_t limit)
{
    uint64_t bytes = 0;

    if (peer->reading) {
        return 0; /* it comes again after the read */
    }
    list_remove(&peer->copy.run_link);
    list_push_back(&w->rebuilds_running, &peer->copy.run_link);
    if (relay_ask(peer, limit)) {
        return relay_awaited_bytes(peer);
    }
    (void)rebuild_piece(peer, limit / 2, &bytes);
    peer->copy.granted_bytes = bytes;
    while (feed_next(peer)) {
    }
    return bytes;
}

void rebuilds_turn(struct group_window *w)
{
    uint64_t used = 0;
    uint32_t n = 0;

    host_now(w->host);
    list_for_each_safe (pos, &w->rebuilds_running) {
        uint64_t bytes = settle(list_entry(pos, struct group_peer, copy.run_link));
        used += bytes;
        n += bytes > 0;
        if (bytes == 0) {
            list_remove(pos);
        }
    }
    for (; !list_empty(&w->rebuilds_waiting) && used <= way_limit(w) / 2 && n < REBUILDS_AT_ONCE; n++) {
        /* Now and then the last one goes first: a replica that lacks a minute must not wait for one that lacks a year.
         */
        struct list *link =
            ++w->pieces % REBUILD_NEWEST_EVERY == 0 ? w->rebuilds_waiting.prev : w->rebuilds_waiting.next;
        list_remove(link);
        used += grant(w, waiting_peer(link), way_limit(w));
    }
}
