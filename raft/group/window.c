/* The send window of each node: how many bytes of entries may be on the way to it, of all groups of this host together.
 * Without it a slow connection gets more than it can carry, and what its full queue refuses is missing in the middle:
 * the follower rejects everything after it.
 *
 * Acknowledgements open the window, and set its size. While they come soon, it grows to twice what was on the way; when
 * they are late, it shrinks. Replicas whose entries do not fit take turns.
 *
 * A replica whose log is full drops entries without a word, so they stay in the window until the leader asks. Such
 * replicas share a second window of the same size, and so do not hold up those on the node's other disks. */
#include "raft/group/internal.h"
#include "raft/wal/wal_account.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

#define WINDOW_MIN_BYTES (64u << 10)
#define WINDOW_MAX_BYTES (32u << 20)
#define WINDOWS_MAX_BYTES (48u << 20) /* of all hosts to one node: they share the transport's queue of 64 MiB */
#define WINDOW_LATE_MS 500 /* acknowledgements on a slow connection take about this long */

/* NULL: out of memory. */
static struct group_window *window_get(struct group_host *host, uint32_t node, const struct group_window *main_window)
{
    struct group_window *w;

    for (w = host->windows; w != NULL; w = w->next) {
        if (w->node == node && w->main == main_window) {
            return w;
        }
    }
    w = calloc(1, sizeof(*w));
    if (w != NULL) {
        w->host = host;
        w->node = node;
        w->main = main_window;
        w->limit_bytes = WINDOW_MIN_BYTES;
        list_init(&w->waiting);
        list_init(&w->rebuilds_waiting);
        list_init(&w->rebuilds_running);
        w->next = host->windows;
        host->windows = w;
    }
    return w;
}

void windows_free(struct group_host *host)
{
    while (host->windows != NULL) {
        struct group_window *w = host->windows;
        host->windows = w->next;
        assert(w->bytes == 0 && list_empty(&w->waiting));
        free(w);
    }
}

static uint64_t room_of(const struct group_window *w)
{
    uint64_t used = w->bytes + w->reading_bytes;
    uint64_t limit = w->main != NULL ? w->main->limit_bytes : w->limit_bytes;
    uint64_t room = used < limit ? limit - used : 0;

    return room < GROUP_SEND_MAX_BYTES ? room : GROUP_SEND_MAX_BYTES;
}

/* The cluster's metadata goes first. */
static void window_wait(struct group_peer *peer)
{
    if (!list_empty(&peer->wait_link)) {
        return;
    }
    if (peer->group->wal_writer == WAL_FOR_METADATA) {
        list_push_front(&peer->window->waiting, &peer->wait_link);
    } else {
        list_push_back(&peer->window->waiting, &peer->wait_link);
    }
}

struct group_window *window_of(struct group_peer *peer)
{
    struct group_window *w = peer->window;
    bool refuses = peer->full && peer->again && peer->group->wal_writer != WAL_FOR_METADATA;

    if (w != NULL && (peer->reading || (w->node == peer->node && refuses == (w->main != NULL)))) {
        return w;
    }
    if (w != NULL) {
        window_clear(peer);
    }
    w = window_get(peer->group->host, peer->node, NULL);
    peer->window = w != NULL && refuses ? window_get(peer->group->host, peer->node, w) : w;
    return peer->window;
}

uint64_t window_room(struct group_peer *peer)
{
    struct group_window *w = window_of(peer);

    if (w == NULL) {
        return 0;
    }
    if (w->turn == peer || list_empty(&w->waiting)) {
        uint64_t room = room_of(w);
        if (room > 0) {
            return room;
        }
    }
    window_wait(peer);
    return 0;
}

/* Everything that was on the way at the mark has been acknowledged, after @took_ms. */
static void resize(struct group_window *w, uint64_t took_ms)
{
    uint64_t most = MIN(WINDOW_MAX_BYTES, WINDOWS_MAX_BYTES / MAX(w->host->params.hosts, 1));
    uint64_t limit = w->limit_bytes;

    w->trip_ms = took_ms;
    if (took_ms > WINDOW_LATE_MS) {
        limit = limit * WINDOW_LATE_MS / took_ms;
    } else if (took_ms <= WINDOW_LATE_MS / 2 && limit < 2 * w->mark_bytes) {
        limit = 2 * w->mark_bytes;
    }
    w->limit_bytes = MAX(WINDOW_MIN_BYTES, MIN(limit, most));
}

static void opened(struct group_window *w)
{
    if (!list_empty(&w->waiting) && !w->host->closed) {
        env_wake(w->host->env); /* windows_turn() */
    }
}

void window_take(struct group_peer *peer, uint64_t bytes)
{
    struct group_window *w = peer->window;

    peer->way_bytes += bytes;
    w->bytes += bytes;
    /* The mark covers all that leaves together. One small message would never let the window grow. */
    if (w->mark_left == 0 || w->mark_ms == w->host->now_ms) {
        w->mark_ms = w->host->now_ms;
        w->mark_bytes = w->mark_left = w->bytes;
    }
}

void window_acked(struct group_peer *peer, uint64_t bytes)
{
    struct group_window *w = peer->window;

    if (bytes == 0) {
        return; /* there may be no window yet */
    }
    assert(peer->way_bytes >= bytes && w->bytes >= bytes);
    peer->way_bytes -= bytes;
    w->bytes -= bytes;
    if (w->mark_left > bytes) {
        w->mark_left -= bytes;
    } else if (w->mark_left > 0) {
        w->mark_left = 0;
        resize(w, w->host->now_ms - w->mark_ms);
    }
    opened(w);
}

void window_clear(struct group_peer *peer)
{
    struct group_window *w = peer->window;

    list_remove(&peer->wait_link);
    if (peer->way_bytes > 0) {
        assert(w->bytes >= peer->way_bytes);
        w->bytes -= peer->way_bytes;
        peer->way_bytes = 0;
        w->mark_left = 0; /* what is left of it proves nothing */
        opened(w);
    }
}

void window_reading(struct group_peer *peer, uint64_t bytes)
{
    struct group_window *w = peer->window;

    w->reading_bytes = w->reading_bytes - peer->reading_bytes + bytes;
    peer->reading_bytes = bytes;
    if (bytes == 0) {
        opened(w);
    }
}

void windows_turn(struct group_host *host)
{
    for (struct group_window *w = host->windows; w != NULL; w = w->next) {
        while (!list_empty(&w->waiting) && room_of(w) > 0) {
            struct group_peer *peer = list_entry(list_pop_front(&w->waiting), struct group_peer, wait_link);
            host_now(host);
            w->turn = peer;
            if (feed_next(peer)) {
                window_wait(peer); /* for the rest */
            }
            w->turn = NULL;
        }
        if (!list_empty(&w->rebuilds_waiting)) {
            rebuilds_turn(w);
        }
    }
}
