/* Feeds followers with entries. The core names what a follower needs, and repeats itself when it hears nothing for a
 * while. But connections are reliable, so each entry is sent once, in order, as soon as the node's window has room. An
 * entry is sent again only if the follower has refused a message that was sent after it. */
#include "proto/base/mutant.h"
#include "raft/group/internal.h"
#include "raft/wal/wal.h"

#include <stdlib.h>
#include <string.h>

/* After this long without any answer, a follower gets only heartbeats. Its replica may be gone while its node lives.
 * When it answers, it gets entries again. */
#define SILENT_MS 1000

/* Until a follower has acknowledged an entry, it may refuse all. So it gets one message, of this size or of one
 * entry. */
#define TRIAL_BYTES 2048

/* In a follower's answers: its log is full. libraft ignores this field. */
#define CAPACITY_FULL 1
#define CAPACITY_SHORT 2 /* these two: enum group_space */
#define CAPACITY_NEARLY_FULL 3

/* Whether @peer is a member, and this replica still leads in the term in which its core asked for the entries. */
static bool is_fed(const struct group_peer *peer)
{
    const struct group *g = peer->group;

    return peer->term != 0 && g->state == GROUP_OPEN && g->fail_err == 0 && !core_failed(g->core) &&
           ((core_role(g->core) == CORE_LEADER && core_term(g->core) == peer->term) ||
            MUTANT(LATER_TERM_UNDER_EARLIER)) &&
           core_config_find(core_config(g->core), peer->replica) != NULL;
}

static bool is_silent(const struct group_peer *peer)
{
    return peer->asked_ms != 0 && peer->group->host->now_ms - peer->asked_ms >= SILENT_MS;
}

bool feed_is_complete(const struct group_peer *peer)
{
    return is_fed(peer) && !peer->again && !peer->copy.on && !is_silent(peer) &&
           peer->wanted == core_last(peer->group->core);
}

/* Begin again after entry @index. */
static void feed_from(struct group_peer *peer, uint64_t index)
{
    window_clear(peer);
    peer->acked = index;
    peer->sent = index;
    peer->probe = 0;
    peer->again = true;
}

/* Errors: those of group_host_params.send. */
static int emit(struct group *g, struct group_peer *peer, bool urgent, const struct core_message *m,
                struct entry *const *entries, size_t n)
{
    struct group_host *host = g->host;
    uint8_t header[CORE_MESSAGE_ENCODED_MAX];
    size_t size = 0;
    int rv;

    rv = core_message_encode(m, header, sizeof(header), &size);
    if (rv == 0) {
        rv = host->params.send(host->params.data, peer->node, urgent, g->id, header, size, entries, n);
    }
    if (rv == ERR_CLOSED) {
        feed_from(peer, peer->acked); /* what was on the way is lost */
    }
    if (rv != 0) {
        host->stats.sends_dropped++;
        return rv;
    }
    host->stats.messages_out++;
    return 0;
}

void feed_stop(struct group_peer *peer)
{
    feed_from(peer, 0);
    peer->wanted = 0;
    peer->term = 0;
}

/* A follower can answer a heartbeat, or drop entries and answer, and then go away without acknowledging them. */
static bool stopped_answering(const struct group_peer *peer)
{
    uint64_t since_ms = peer->asked_ms != 0 ? peer->asked_ms : peer->answered_ms;

    return peer->group->host->now_ms - since_ms >= SILENT_MS;
}

void feed_check(struct group *g)
{
    for (struct group_peer *peer = g->peers; peer != NULL; peer = peer->next) {
        if (peer->way_bytes > 0 && (!is_fed(peer) || stopped_answering(peer))) {
            window_clear(peer);
        }
    }
}

/* The AppendEntries with the entries after peer->sent. It may have fewer than @n, if they are of many terms. False:
 * they are not in the log (any more). */
static bool append_build(const struct group_peer *peer, struct entry *const *entries, uint32_t n,
                         struct core_message *m)
{
    const struct group *g = peer->group;
    struct core_append *a = &m->append;

    memset(m, 0, CORE_MESSAGE_SHORT_BYTES);
    m->type = CORE_APPEND;
    m->version = peer->version;
    m->from = g->replica;
    m->to = peer->replica;
    m->term = peer->term;
    a->prev_index = peer->sent;
    a->prev_term = core_term_at(g->core, peer->sent);
    /* Not core_commit(): a follower that has applied an entry of a new leader names it to clients. So this leader has to
     * apply it first, and then serves. */
    a->commit = g->applied;
    if (a->prev_term == 0 && a->prev_index != 0) {
        return false;
    }
    while (a->n < n) {
        const struct entry *entry = entries[a->n];
        if (entry->term != core_term_at(g->core, peer->sent + 1 + a->n) && !MUTANT(LATER_TERM_UNDER_EARLIER)) {
            return false;
        }
        if (a->n_runs == 0 || a->runs[a->n_runs - 1].term != entry->term) {
            if (a->n_runs == CORE_APPEND_RUNS_MAX) {
                break;
            }
            a->runs[a->n_runs++].term = entry->term;
        }
        a->runs[a->n_runs - 1].n++;
        a->n++;
    }
    return true;
}

static bool send_entries(struct group_peer *peer, struct entry *const *entries, uint32_t n)
{
    struct group *g = peer->group;
    struct group_host *host = g->host;
    struct core_message m;
    uint64_t bytes = 0;
    int rv;

    assert(n > 0 && peer->sent + n <= peer->wanted);
    if (!append_build(peer, entries, n, &m)) {
        host->stats.sends_dropped++;
        feed_stop(peer);
        return false;
    }
    for (uint32_t i = 0; i < m.append.n; i++) {
        bytes += entry_log_bytes(entries[i]->length);
    }
    rv = emit(g, peer, false, &m, entries, m.append.n);
    if (rv != 0) {
        return false; /* tried again with the core's next message */
    }
    if (peer->sent == peer->acked) {
        peer->progress_ms = host->now_ms;
    }
    if (peer->asked_ms == 0) {
        peer->asked_ms = host->now_ms;
    }
    peer->sent += m.append.n;
    window_take(peer, bytes);
    if (peer->copy.on) {
        copy_sent(peer, bytes);
    }
    return true;
}

static void on_entries(struct group_io *io, int status)
{
    struct group *g = io->group;
    struct group_peer *peer = io->peer;
    bool more = true;

    assert(peer->reading);
    peer->reading = false;
    window_reading(peer, 0);
    if (status == ERR_CORRUPT) {
        group_suspect(g, &io->read);
    }
    if (is_fed(peer) && status != 0) {
        g->host->stats.sends_dropped++;
        feed_stop(peer);
    } else if (is_fed(peer) && peer->sent < peer->wanted && peer->sent + 1 == io->read.first) {
        uint64_t n = peer->wanted - peer->sent;
        more = send_entries(peer, io->read.entries, n < io->read.n ? (uint32_t)n : io->read.n);
    }
    io_drop(io);
    while (more && feed_next(peer)) {
    }
}

static void read_next(struct group_peer *peer, uint64_t room)
{
    struct group *g = peer->group;
    uint64_t first = peer->sent + 1;
    uint64_t bytes = 0;
    uint32_t n = 0;

    assert(!peer->reading && peer->reading_bytes == 0 && first <= peer->wanted);
    do {
        bytes += entry_log_bytes(wal_group_length(g->wal, first + n));
        n++;
    } while (n < WAL_READ_ENTRIES_MAX && first + n <= peer->wanted &&
             bytes + entry_log_bytes(wal_group_length(g->wal, first + n)) <= room);
    if (io_start(g, first, n, on_entries, peer) == NULL) {
        return; /* out of memory: tried again with the core's next message */
    }
    peer->reading = true;
    window_reading(peer, bytes);
}

bool feed_next(struct group_peer *peer)
{
    struct group *g = peer->group;
    struct entry **entries = g->host->scratch;
    uint64_t bytes = 0;
    uint64_t room;
    uint64_t allowed;
    uint32_t n = 0;

    if (peer->reading || peer->sent >= peer->wanted || !is_fed(peer) || is_silent(peer)) {
        return false;
    }
    if (peer->sent > peer->acked && (peer->way_bytes == 0 || peer->again)) {
        return false; /* it was silent, or may refuse. Find out first whether it has what was sent */
    }
    allowed = copy_room(peer);
    allowed = allowed > TRIAL_BYTES && peer->again ? TRIAL_BYTES : allowed;
    room = allowed > 0 ? window_room(peer) : 0;
    room = room < allowed ? room : allowed;
    if (room == 0) {
        return false;
    }
    while (n < CORE_APPEND_ENTRIES_MAX && peer->sent + n < peer->wanted) {
        struct entry *entry = wal_cached(g->wal, peer->sent + 1 + n);
        if (entry == NULL || (n > 0 && bytes + entry_log_bytes(entry->length) > room)) {
            break;
        }
        bytes += entry_log_bytes(entry->length);
        entries[n++] = entry;
    }
    if (n == 0) {
        read_next(peer, room);
        return false;
    }
    return send_entries(peer, entries, n);
}

/* ---- what the core says ---- */

void message_shorten(struct core_message *m, uint32_t n)
{
    m->append.n = n;
    m->append.n_runs = 0; /* a receiver takes the terms from the entries */
    if (m->append.commit > m->append.prev_index + n) {
        m->append.commit = m->append.prev_index + n;
    }
}

/* Heartbeats have a lane of their own and overtake entries. The follower would reject a heartbeat that names an entry
 * which it does not have yet. So while entries are on the way or wait, a heartbeat names the last entry that was
 * acknowledged. This is safe, because Raft allows late messages. */
static int beat(struct group *g, struct group_peer *peer, const struct core_message *message)
{
    struct core_message m;
    uint64_t term = core_term_at(g->core, peer->acked);

    core_message_copy(&m, message);
    if (peer->term == m.term && peer->acked < m.append.prev_index && peer->acked < peer->wanted &&
        (term != 0 || peer->acked == 0)) {
        m.append.prev_index = peer->acked;
        m.append.prev_term = term;
    }
    m.append.commit = MUTANT(SLEEP_WITHOUT_COMMIT_INDEX) ? 0 : g->applied; /* see append_build() */
    message_shorten(&m, 0);
    peer->beat_ms = g->host->now_ms;
    return emit(g, peer, true, &m, NULL, 0);
}

/* A heartbeat out of turn. A follower commits only what it has stored, so more than it has acknowledged would be lost
 * on it. */
void feed_announce(struct group_peer *peer)
{
    struct group *g = peer->group;
    uint64_t index = peer->acked < g->applied ? peer->acked : g->applied;
    struct core_message m;

    if (index <= peer->announced || !is_fed(peer) || !append_build(peer, NULL, 0, &m)) {
        return;
    }
    m.append.prev_index = index;
    m.append.prev_term = core_term_at(g->core, index);
    message_shorten(&m, 0);
    if (m.append.prev_term != 0 && emit(g, peer, true, &m, NULL, 0) == 0) {
        peer->announced = index;
    }
}

/* Ask, on the lane of the entries and so behind them, whether the last one that was sent has arrived. If the follower
 * refuses, entries were lost. */
static void probe(struct group *g, struct group_peer *peer)
{
    struct core_message m;

    if (!is_fed(peer) || is_silent(peer) || peer->sent == peer->acked || !append_build(peer, NULL, 0, &m)) {
        return;
    }
    message_shorten(&m, 0);
    peer->probe = peer->sent;
    peer->progress_ms = g->host->now_ms;
    (void)emit(g, peer, false, &m, NULL, 0);
}

static void probe_if_late(struct group *g, struct group_peer *peer)
{
    if (g->host->now_ms - peer->progress_ms >= LOST_MS) {
        probe(g, peer);
    }
}

void feed_relinked(struct group *g, uint32_t node)
{
    for (struct group_peer *peer = g->peers; peer != NULL; peer = peer->next) {
        if (peer->node == node && peer->sent > peer->acked) {
            window_clear(peer); /* so feed_next() waits for the answer */
            probe(g, peer);
        }
    }
}

static void feed(struct group *g, struct group_peer *peer, const struct core_message *m)
{
    const struct core_append *a = &m->append;
    uint64_t now_ms = g->host->now_ms;
    uint64_t heartbeat_ms = g->host->params.heartbeat_ms != 0 ? g->host->params.heartbeat_ms : CORE_HEARTBEAT_MS;

    if (a->n == 0 && lull_lasts(g)) {
        return; /* libraft answers a late acknowledgement with a heartbeat */
    }
    if (a->n > 0 && !peer->again && peer->acked == peer->wanted) {
        peer->progress_ms = now_ms; /* nothing was due, so nothing is late */
    }
    if (a->n > 0) {
        if (peer->term != m->term || a->prev_index < peer->acked || a->prev_index > peer->wanted) {
            feed_from(peer, a->prev_index);
            peer->term = m->term;
            peer->wanted = a->prev_index;
        }
        peer->version = m->version;
        if (peer->wanted < a->prev_index + a->n) {
            peer->wanted = a->prev_index + a->n;
        }
    }
    /* The core sends no heartbeats while it sends entries, but those may take long. */
    if ((a->n == 0 || (now_ms - peer->beat_ms >= heartbeat_ms && now_ms - peer->progress_ms >= heartbeat_ms)) &&
        beat(g, peer, m) != 0) {
        return;
    }
    probe_if_late(g, peer);
    while (feed_next(peer)) {
    }
}

/* libraft takes a follower for unreachable after a lull, a sleep or a stall. It then sends once in a heartbeat interval,
 * until an entry is acknowledged. So a follower that had everything gets new entries without the core's word. */
void feed_submitted(struct group *g, uint64_t last_before)
{
    for (struct group_peer *peer = g->peers; peer != NULL; peer = peer->next) {
        uint64_t match;
        if (peer->wanted == last_before && is_fed(peer) && core_match(g->core, peer->replica, &match) == 0 &&
            match == last_before) {
            peer->wanted = core_last(g->core);
            while (feed_next(peer)) {
            }
        }
    }
}

/* ---- what followers answer ---- */

/* Every answer counts, also of a follower that is not being fed: it may never be fed again while it counts as full. */
static void note_room(struct group *g, const struct core_message *m)
{
    struct group_peer *peer = m->type == CORE_APPEND_RESULT ? group_peer(g, m->from) : NULL;

    if (peer != NULL && m->append_result.capacity == CAPACITY_SHORT) {
        peer->space = GROUP_SPACE_SHORT;
    } else if (peer != NULL) {
        peer->space = m->append_result.capacity == 0 ? GROUP_SPACE_ENOUGH : GROUP_SPACE_NEARLY_FULL;
    }
    if (peer != NULL && peer->full != (m->append_result.capacity == CAPACITY_FULL)) {
        peer->full = !peer->full;
        if (group_full_voter(g) != 0) {
            group_wake(g); /* a late answer may find the leader asleep */
        }
    }
}

static struct group_peer *fed_by(struct group *g, const struct core_message *m)
{
    struct group_peer *peer = m->type == CORE_APPEND_RESULT ? group_peer(g, m->from) : NULL;

    return peer != NULL && is_fed(peer) && m->term == peer->term ? peer : NULL;
}

void feed_refused(struct group *g, const struct core_message *m)
{
    struct group_peer *peer = fed_by(g, m);
    uint64_t index = m->append_result.rejected;

    if (peer != NULL && index > peer->acked && index <= peer->sent && (!peer->again || index == peer->probe)) {
        feed_from(peer, peer->acked);
    }
}

void feed_answered(struct group *g, const struct core_message *m)
{
    struct group_peer *peer = fed_by(g, m);
    uint64_t match;

    note_room(g, m);
    if (peer == NULL) {
        return;
    }
    if (core_match(g->core, peer->replica, &match) != 0) {
        feed_stop(peer); /* it is no member any more */
        return;
    }
    if (match >= peer->goal) {
        if (!peer->copy.on && g->host->now_ms < peer->goal_ms + GROUP_LEVEL_MS) { /* it keeps up */
            peer->restarts = 0;
            peer->copied_extract = 0;
        }
        peer->goal = core_commit(g->core);
        peer->goal_ms = g->host->now_ms;
    }
    if (match >= peer->sent) {
        window_acked(peer, peer->way_bytes);
        peer->sent = match;
    } else if (match > peer->acked) {
        /* As if all entries were of the same size. */
        window_acked(peer, peer->way_bytes * (match - peer->acked) / (peer->sent - peer->acked));
    }
    if (match > peer->acked) {
        peer->acked = match;
        peer->again = false;
        peer->progress_ms = g->host->now_ms;
    }
    if (peer->wanted < match) {
        peer->wanted = match;
    }
    probe_if_late(g, peer);
    while (feed_next(peer)) {
    }
}

/* ---- messages ---- */

void group_send(struct core *core, const struct core_message *message)
{
    struct group *g = core_data(core);
    struct group_peer *peer;

    if (g->state != GROUP_OPEN) {
        return;
    }
    peer = group_peer(g, message->to);
    if (peer == NULL || peer->node == 0) {
        g->host->stats.sends_dropped++;
        return;
    }
    if (message->type == CORE_VOTE) {
        g->requested.term = message->term;
        g->requested.vote = message->vote;
        g->requested.version = message->version;
    }
    if (message->type == CORE_INSTALL) {
        feed_stop(peer); /* entries are of no use before it has the snapshot */
    }
    if (message->type == CORE_APPEND_RESULT) {
        static const uint16_t capacities[] = {
            [GROUP_SPACE_SHORT] = CAPACITY_SHORT, [GROUP_SPACE_NEARLY_FULL] = CAPACITY_NEARLY_FULL};
        struct core_message m;
        core_message_copy(&m, message);
        m.append_result.capacity = space_is_full(g) ? CAPACITY_FULL : capacities[g->host->space];
        (void)emit(g, peer, true, &m, NULL, 0);
    } else if (message->type != CORE_APPEND) {
        (void)emit(g, peer, true, message, NULL, 0);
    } else if (core_role(core) == CORE_LEADER && core_term(core) == message->term) {
        feed(g, peer, message);
    } /* else it had to wait for a write, and this replica does not lead any more */
}
