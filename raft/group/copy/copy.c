/* Keeps bulk copies from slowing down producers. Few copies run at a time, so that each one ends. They go in small
 * pieces, at the rate of the node's throttle.
 *
 * The tail of a copy never waits for the throttle. But it is counted, and the next copy begins only when the rate has
 * covered it. So the throttle also holds for many small partitions.
 *
 * If the throttle spares repairs, rebuild.c decides when their entries are sent. */
#include "proto/base/mutant.h"
#include "raft/group/snapshot/install.h"
#include "raft/wal/wal.h"

#define NS_PER_MS UINT64_C(1000000)

static uint64_t smaller(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

void group_throttle_set(struct group_throttle *t, uint64_t bytes_per_s, uint64_t tail_bytes)
{
    t->tail_bytes = tail_bytes;
    if (atomic_exchange(&t->bytes_per_s, bytes_per_s) != bytes_per_s) {
        t->paid_ns = 0; /* a debt from a tiny rate must not outlast it */
    }
}

void group_copy_as(struct group *g, enum group_copy_kind kind)
{
    g->copy_kind = kind;
}

/* Size of the applied entries after @index, as if those between two snapshots were all alike. */
static uint64_t bytes_after(const struct group *g, uint64_t index)
{
    const struct group_snapshots *s = &g->snapshots;
    struct group_snapshot low = {.index = core_snapshot_index(g->core)};
    struct group_snapshot high = {.index = g->applied, .log_bytes = s->log_bytes};
    double share;

    if (index <= low.index) {
        return s->log_bytes;
    }
    for (uint32_t i = s->n; i-- > 0;) {
        if (s->ladder[i].index <= index) {
            low = s->ladder[i];
            break;
        }
        high = s->ladder[i].index < high.index ? s->ladder[i] : high;
    }
    share = (double)(high.index - index) / (double)(high.index - low.index);
    return s->log_bytes - high.log_bytes + (uint64_t)(share * (double)(high.log_bytes - low.log_bytes));
}

uint64_t copy_left_bytes(const struct group_peer *peer, uint64_t index)
{
    const struct group *g = peer->group;

    if (index >= g->applied) {
        return 0;
    }
    return bytes_after(g, index) + (index < core_snapshot_index(g->core) ? peer->extract_bytes : 0);
}

static bool votes(const struct group_peer *peer)
{
    const struct core_member *m = core_config_find(core_config(peer->group->core), peer->replica);
    return m != NULL && m->role == CORE_VOTER;
}

static enum group_copy_kind kind_of(const struct group_peer *peer)
{
    return votes(peer) ? GROUP_COPY_REPAIR : peer->group->copy_kind;
}

/* At the same rate, a move that compaction has restarted would be restarted again. */
static bool is_spared(const struct group_peer *peer)
{
    enum group_copy_kind kind = kind_of(peer);
    bool is_restarted = kind == GROUP_COPY_MOVE && peer->restarts > 0 && !MUTANT(RESTARTED_COPY_THROTTLED);

    return peer->group->host->params.throttle->spares_repairs && (kind == GROUP_COPY_REPAIR || is_restarted);
}

/* Extracts lie sorted on disk, so they take turns like other copies. */
static bool is_rebuild(const struct group_peer *peer)
{
    return is_spared(peer) && peer->term != 0 && peer->sent >= core_snapshot_index(peer->group->core);
}

/* Whether @peer gets a bulk copy if it lacks @left_bytes. A node that returns may lack a little of thousands of groups.
 */
static bool lacks_much(const struct group_peer *peer, uint64_t left_bytes)
{
    if (left_bytes > REBUILD_LEAST_BYTES && (peer->again || peer->copy.on) && is_rebuild(peer) &&
        wal_cached(peer->group->wal, peer->sent + 1) == NULL) {
        return true;
    }
    return left_bytes > peer->group->host->params.throttle->tail_bytes ||
           (left_bytes > COPY_LEAST_BYTES && !peer->copied && !votes(peer));
}

/* Nothing is committed without this voter (I5). */
static bool is_needed(const struct group_peer *peer)
{
    return peer->copy.stuck_ms >= COPY_STUCK_MS && votes(peer) && !MUTANT(THROTTLE_STOPS_MAJORITY);
}

/* ---- whose turn it is -------------------------------------------------------------------------------------------- */

static void review_soon(struct group_host *host)
{
    host->copies.review_ms = 0;
    env_timer_start(host->env, &host->copies.timer, 1);
}

static void copy_begin(struct group_peer *peer)
{
    struct group *g = peer->group;

    assert(!peer->copy.on && !copy_has_turn(peer));
    peer->copy = (struct group_copy){.on = true,
                                     .free_from = g->applied_bytes,
                                     .sampled_ms = g->host->now_ms,
                                     .sampled_bytes = g->applied_bytes,
                                     .least_bytes = UINT64_MAX};
    list_init(&peer->copy.queue_link);
    list_init(&peer->copy.run_link);
    list_push_back(&g->host->copies.all, &peer->copy.link);
    review_soon(g->host);
}

bool copy_has_turn(const struct group_peer *peer)
{
    for (uint32_t i = 0; i < COPIES_AT_ONCE; i++) {
        if (peer->group->host->copies.turns[i] == peer) {
            return true;
        }
    }
    return false;
}

void copy_end(struct group_peer *peer)
{
    struct group_copies *copies = &peer->group->host->copies;

    if (!peer->copy.on) {
        return;
    }
    list_remove(&peer->copy.link);
    list_remove(&peer->copy.queue_link);
    list_remove(&peer->copy.run_link);
    peer->copy = (struct group_copy){0};
    for (uint32_t i = 0; i < COPIES_AT_ONCE; i++) {
        if (copies->turns[i] == peer) {
            copies->turns[i] = NULL;
            copies->review_ms = 0;
        }
    }
}

static uint64_t smoothed(uint64_t rate, uint64_t bytes, uint64_t ms)
{
    return rate == 0 ? bytes * 1000 / ms : (3 * rate + bytes * 1000 / ms) / 4;
}

/* Measures a copy. True: it has run in vain for a while, and should let others pass. */
static bool sample(struct group_peer *peer)
{
    struct group_copy *c = &peer->copy;
    struct group *g = peer->group;
    uint64_t ms = g->host->now_ms - c->sampled_ms;
    uint64_t left_bytes = copy_left_bytes(peer, peer->acked);
    uint64_t vain_ms = c->vain_ms;

    if (ms < COPY_REVIEW_MS) {
        return false;
    }
    c->stuck_ms =
        g->applied_bytes == c->sampled_bytes && core_commit(g->core) < core_last(g->core) ? c->stuck_ms + ms : 0;
    c->bytes_per_s = smoothed(c->bytes_per_s, c->sent_bytes, ms);
    c->incoming_bytes_per_s = smoothed(c->incoming_bytes_per_s, g->applied_bytes - c->sampled_bytes, ms);
    c->sent_bytes = 0;
    c->free_from = c->free_from > c->sampled_bytes ? c->free_from : c->sampled_bytes; /* nothing is saved up */
    c->sampled_bytes = g->applied_bytes;
    c->sampled_ms = g->host->now_ms;
    if (left_bytes < c->least_bytes) {
        c->least_bytes = left_bytes;
        c->vain_ms = 0;
    } else if (copy_has_turn(peer)) {
        c->vain_ms += ms;
    } else {
        c->least_bytes = left_bytes; /* what it loses while it waits is not its fault */
    }
    return c->vain_ms / COPY_YIELD_MS > vain_ms / COPY_YIELD_MS;
}

#define RANK_REFUSED GROUP_COPY_PAUSED
#define RANK_NO_TURN (RANK_REFUSED + 1)

/* Lower ranks get their turns first. A full voter that refuses its entries must not keep other copies waiting, such as
 * the moves that would give it room. */
static unsigned rank_of(const struct group_peer *peer)
{
    enum group_copy_kind kind = kind_of(peer);
    bool wants_files = peer->term == 0 || peer->extract_next != 0 || peer->wish.serial != 0;

    if (kind == GROUP_COPY_PAUSED || (peer->full && !votes(peer))) {
        return RANK_NO_TURN;
    }
    return peer->full && peer->again && !wants_files ? RANK_REFUSED : kind;
}

static void give_turns(struct group_host *host)
{
    struct group_copies *copies = &host->copies;
    bool in_debt = host->params.throttle->paid_ns > env_now_ns(host->env) + COPY_REVIEW_MS * NS_PER_MS;
    struct group_peer *turns[COPIES_AT_ONCE] = {NULL};
    uint32_t n = 0;

    for (unsigned rank = GROUP_COPY_REPAIR; rank < RANK_NO_TURN; rank++) {
        list_for_each (pos, &copies->all) {
            struct group_peer *peer = list_entry(pos, struct group_peer, copy.link);
            if (n < COPIES_AT_ONCE && rank_of(peer) == rank && !is_rebuild(peer) &&
                host->now_ms - peer->answered_ms < GROUP_BEHIND_MS) {
                turns[n++] = !in_debt || is_spared(peer) || copy_has_turn(peer) ? peer : NULL;
            }
        }
    }
    for (uint32_t i = 0; i < COPIES_AT_ONCE; i++) {
        copies->turns[i] = turns[i];
    }
}

static bool goes_on(const struct group_peer *peer)
{
    const struct group *g = peer->group;

    return g->state == GROUP_OPEN && group_still_leads(g) &&
           core_config_find(core_config(g->core), peer->replica) != NULL &&
           lacks_much(peer, copy_left_bytes(peer, peer->acked));
}

static void sample_load(struct group_host *host)
{
    struct group_copies *c = &host->copies;

    if (host->now_ms - c->sampled_ms >= COPY_REVIEW_MS) {
        c->load_bytes_per_s = smoothed(c->load_bytes_per_s, c->load_bytes, host->now_ms - c->sampled_ms);
        c->loaded_until_ms = c->load_bytes > 0 ? host->now_ms + REBUILD_IDLE_MS : c->loaded_until_ms;
        c->load_bytes = 0;
        c->sampled_ms = host->now_ms;
    }
}

static void review(struct group_host *host)
{
    struct list yielding;

    sample_load(host);
    list_init(&yielding);
    list_for_each_safe (pos, &host->copies.all) {
        struct group_peer *peer = list_entry(pos, struct group_peer, copy.link);
        if (!goes_on(peer)) {
            copy_end(peer);
        } else if (sample(peer)) {
            list_remove(pos);
            list_push_back(&yielding, pos);
        }
    }
    list_splice_back(&host->copies.all, &yielding);
    give_turns(host);
    host->copies.review_ms = host->now_ms + COPY_REVIEW_MS;
}

static void on_timer(struct timer *timer)
{
    struct group_host *host = container_of(timer, struct group_host, copies.timer);
    uint64_t next_ms = COPY_REVIEW_MS;

    host->now_stale = true;
    host_now(host);
    if (host->now_ms >= host->copies.review_ms) {
        review(host);
    }
    for (uint32_t i = 0; i < COPIES_AT_ONCE; i++) {
        struct group_peer *peer = host->copies.turns[i];
        next_ms = peer != NULL ? COPY_PACE_MS : next_ms;
        if (peer != NULL && goes_on(peer)) {
            install_feed_extract(peer);
            sealed_feed(peer);
        }
        while (peer != NULL && feed_next(peer)) {
        }
    }
    if (!list_empty(&host->copies.all)) {
        env_timer_start(host->env, timer, next_ms);
    }
}

void copies_init(struct group_host *host)
{
    list_init(&host->copies.all);
    timer_init(&host->copies.timer, on_timer);
}

/* ---- the rate ---------------------------------------------------------------------------------------------------- */

/* What a repair may send beside the throttle: as much as has arrived meanwhile. */
static uint64_t free_bytes(const struct group_peer *peer)
{
    uint64_t applied_bytes = peer->group->applied_bytes;

    if (kind_of(peer) != GROUP_COPY_REPAIR || applied_bytes < peer->copy.free_from) {
        return 0;
    }
    return applied_bytes - peer->copy.free_from;
}

/* Entries of producers queue behind what is on the way. So that is only what the rate needs for one round trip. */
static bool way_is_full(const struct group_peer *peer, uint64_t rate)
{
    uint64_t trip_ms = peer->window != NULL ? peer->window->trip_ms + 1 : 1;

    return peer->way_bytes > (rate + 2 * peer->copy.incoming_bytes_per_s) / 1000 * trip_ms;
}

static uint64_t rebuild_room(struct group_peer *peer)
{
    bool relayed;

    if (peer->copy.granted_bytes > 0) {
        return peer->copy.granted_bytes;
    }
    if (relay_awaited_bytes(peer) > 0 || (peer->full && !votes(peer))) {
        return 0;
    }
    relayed = relay_is_wanted(peer);
    if (!relayed || peer->sent == peer->acked) { /* the entries of two senders could overtake each other */
        rebuild_wait(peer);
    }
    return relayed ? 0 : free_bytes(peer);
}

uint64_t copy_room(struct group_peer *peer)
{
    struct group *g = peer->group;
    const struct group_throttle *t = g->host->params.throttle;
    uint64_t rate = t != NULL && g->wal_writer != WAL_FOR_METADATA ? t->bytes_per_s : 0;
    uint64_t left_bytes = copy_left_bytes(peer, peer->sent);

    if (rate == 0 || !lacks_much(peer, left_bytes)) {
        if (relay_awaited_bytes(peer) > 0) {
            return 0; /* the rest of a relayed piece is still on its way */
        }
        peer->copied |= peer->copy.on;
        copy_end(peer);
        return UINT64_MAX;
    }
    if (!peer->copy.on) {
        copy_begin(peer);
    }
    if (is_needed(peer) || MUTANT(THROTTLE_IGNORED)) {
        return UINT64_MAX;
    }
    if (is_rebuild(peer)) {
        return rebuild_room(peer);
    }
    if (free_bytes(peer) > 0) {
        return free_bytes(peer);
    }
    if (!copy_has_turn(peer) || way_is_full(peer, rate)) {
        return 0;
    }
    if (left_bytes <= t->tail_bytes || is_spared(peer)) {
        return COPY_PIECE_BYTES;
    }
    if (smaller(peer->copy.due_ns, t->paid_ns) > env_now_ns(g->host->env)) {
        return 0;
    }
    return smaller(rate * COPY_PACE_MS / 1000 + 1, GROUP_SEND_MAX_BYTES);
}

/* A rebuild grants only entries, and a follower may be unable to take those before it has the piece. */
uint64_t copy_file_room(struct group_peer *peer)
{
    uint64_t room = copy_room(peer);

    return room == 0 && peer->copy.on && is_rebuild(peer) ? COPY_PIECE_BYTES : room;
}

void copy_sent(struct group_peer *peer, uint64_t bytes)
{
    struct group *g = peer->group;
    struct group_throttle *t = g->host->params.throttle;
    uint64_t rate = t->bytes_per_s;
    uint64_t now_ns = env_now_ns(g->host->env);
    uint64_t since_ns = now_ns - smaller(now_ns, COPY_BURST_MS * NS_PER_MS);
    uint64_t paid_ns = t->paid_ns;

    if (peer->copied_extract == 0) {
        peer->copied_extract = g->extracts.now.end + 1;
    }
    peer->copy.sent_bytes += bytes;
    g->host->stats.copied_bytes += bytes;
    if (peer->copy.granted_bytes > 0) {
        rebuild_sent(peer, bytes);
        return;
    }
    if (free_bytes(peer) > 0) {
        peer->copy.free_from += bytes;
        return;
    }
    if (rate == 0 || is_needed(peer) || is_spared(peer)) {
        return;
    }
    do { /* each copy takes the next free time, so those of all loops share the rate */
        peer->copy.due_ns = (paid_ns > since_ns ? paid_ns : since_ns) + bytes * 1000 * NS_PER_MS / rate;
    } while (!atomic_compare_exchange_weak(&t->paid_ns, &paid_ns, peer->copy.due_ns));
}
