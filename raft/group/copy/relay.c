/* Lets another replica send the old entries of a rebuild. A leader with producers already sends each record several
 * times, while the disks and links of its followers have less to do.
 *
 * The leader asks a follower, the source, for one piece at a time. The source reads it, and sends it to the target.
 * Only committed entries go this way, and the source's log must match the leader's at the last of them (Raft 5.3). So
 * the target gets exactly an AppendEntries that its leader could have sent, and answers its leader. If no answer comes,
 * the leader sends the piece itself. */
#include <assert.h>

#include "proto/base/cursor.h"
#include "raft/group/internal.h"
#include "raft/wal/wal.h"

#define MESSAGE_SIZE 64

enum { ASK = 1, GIVE, DECLINE, SHORTER };

static int send_piece(struct group *g, uint8_t type, uint32_t node, const struct relay_piece *p,
                      struct entry *const *entries, size_t n)
{
    uint8_t out[MESSAGE_SIZE];
    struct writer w;

    writer_init(&w, out, sizeof(out));
    writer_u8(&w, RELAY_FORMAT);
    writer_u8(&w, type);
    writer_u8(&w, p->version);
    writer_u8(&w, 0);
    writer_u32(&w, p->n);
    writer_u64(&w, p->leader);
    writer_u64(&w, p->source);
    writer_u64(&w, p->target);
    writer_u64(&w, p->term);
    writer_u64(&w, p->prev_index);
    writer_u64(&w, p->prev_term);
    writer_u64(&w, p->last_term);
    assert(!writer_failed(&w) && w.position == sizeof(out));
    g->host->stats.messages_out++;
    return g->host->params.send(g->host->params.data, node, n == 0, g->id, out, sizeof(out), entries, n);
}

/* Returns the type. 0: the message is malformed. */
static uint8_t decode(const uint8_t *header, size_t size, struct relay_piece *p)
{
    struct cursor c;
    uint8_t type;

    cursor_init(&c, header + 1, size - 1);
    type = cursor_u8(&c);
    p->version = cursor_u8(&c);
    (void)cursor_u8(&c);
    p->n = cursor_u32(&c);
    p->leader = cursor_u64(&c);
    p->source = cursor_u64(&c);
    p->target = cursor_u64(&c);
    p->term = cursor_u64(&c);
    p->prev_index = cursor_u64(&c);
    p->prev_term = cursor_u64(&c);
    p->last_term = cursor_u64(&c);
    if (cursor_failed(&c) || cursor_left(&c) != 0 || type > SHORTER || p->n == 0 || p->n > WAL_READ_ENTRIES_MAX ||
        p->prev_index > UINT64_MAX - p->n || p->last_term == 0 || p->source == p->target) {
        return 0;
    }
    return type;
}

/* ---- the leader -------------------------------------------------------------------------------------------------- */

static void pause_relay(struct group_peer *peer)
{
    peer->copy.relay = (struct group_relay){.paused_until_ms = peer->group->host->now_ms + RELAY_PAUSE_MS,
                                            .failures = peer->copy.relay.failures + 1};
}

/* A member that keeps up. After each failure it is the next one's turn. NULL: there is none. */
static const struct group_peer *source_for(const struct group_peer *target)
{
    const struct group *g = target->group;
    const struct group_peer *fit[PEERS_MAX];
    uint32_t n = 0;

    for (const struct group_peer *peer = g->peers; peer != NULL; peer = peer->next) {
        if (!peer->copy.on && peer->term == target->term && !peer->again && peer->acked > target->sent &&
            g->host->now_ms - peer->answered_ms < RELAY_PATIENCE_MS) {
            fit[n++] = peer;
        }
    }
    return n > 0 ? fit[(g->id + target->copy.relay.failures) % n] : NULL;
}

bool relay_is_wanted(const struct group_peer *peer)
{
    const struct group *g = peer->group;
    const struct group_copy *c = &peer->copy;

    return g->host->now_ms >= c->relay.paused_until_ms && rebuild_has_producers(g->host) && !peer->again &&
           c->bytes_per_s >= 2 * c->incoming_bytes_per_s && peer->sent < g->applied &&
           wal_cached(g->wal, peer->sent + 1) == NULL && source_for(peer) != NULL;
}

bool relay_ask(struct group_peer *peer, uint64_t room)
{
    struct group *g = peer->group;
    struct group_relay *r = &peer->copy.relay;
    struct relay_piece p = {.version = peer->version,
                            .leader = g->replica,
                            .target = peer->replica,
                            .term = peer->term,
                            .prev_index = peer->sent};
    uint64_t quick_bytes =
        RELAY_LEAST_BYTES + peer->copy.bytes_per_s / 4; /* a slow link must not be blocked for long */
    const struct group_peer *source;

    if (g->state != GROUP_OPEN || !group_still_leads(g) || peer->term != core_term(g->core) ||
        peer->sent != peer->acked || peer->sent >= peer->wanted || !relay_is_wanted(peer)) {
        return false;
    }
    source = source_for(peer);
    p.source = source->replica;
    p.n = rebuild_piece(peer, room < quick_bytes ? room : quick_bytes, &r->bytes);
    p.prev_term = core_term_at(g->core, p.prev_index);
    p.last_term = core_term_at(g->core, p.prev_index + p.n);
    if (p.prev_term == 0 || p.prev_index + p.n > g->applied || send_piece(g, ASK, source->node, &p, NULL, 0) != 0) {
        pause_relay(peer);
        return false;
    }
    r->prev_index = p.prev_index;
    r->last = p.prev_index + p.n;
    r->asked_ms = g->host->now_ms;
    if (r->ends_ms == 0) {
        r->ends_ms = g->host->now_ms + RELAY_SPELL_MS;
        r->least_bytes_per_s = peer->copy.bytes_per_s / 2;
    }
    return true;
}

uint64_t relay_awaited_bytes(struct group_peer *peer)
{
    struct group_relay *r = &peer->copy.relay;
    uint64_t now_ms = peer->group->host->now_ms;

    if (r->bytes > 0 && peer->acked >= r->last) {
        peer->copy.sent_bytes += r->bytes;
        peer->window->trip_ms = now_ms - r->asked_ms;
        r->bytes = 0;
        if (now_ms >= r->ends_ms || peer->copy.bytes_per_s < r->least_bytes_per_s) {
            pause_relay(peer); /* the leader measures its own rate again */
        }
    } else if (r->bytes > 0 && now_ms - r->asked_ms >= RELAY_PATIENCE_MS) {
        pause_relay(peer);
    }
    return r->bytes;
}

/* The source gives nothing, or fewer entries than it was asked for. */
static void told(struct group *g, uint8_t type, const struct relay_piece *p)
{
    struct group_peer *peer = group_peer(g, p->target);

    if (peer != NULL && peer->copy.relay.bytes > 0 && peer->copy.relay.prev_index == p->prev_index) {
        peer->copy.relay.last = p->prev_index + p->n;
        if (type == DECLINE) {
            pause_relay(peer);
        }
        if (relay_awaited_bytes(peer) == 0) {
            rebuild_wait(peer);
        }
    }
}

/* ---- the source -------------------------------------------------------------------------------------------------- */

static void tell_leader(struct group *g, uint8_t type, const struct relay_piece *p)
{
    const struct group_peer *leader = group_peer(g, p->leader);

    if (leader == NULL || send_piece(g, type, leader->node, p, NULL, 0) != 0) {
        g->host->stats.sends_dropped++;
    }
}

static void give(struct group_io *io, int status)
{
    struct group *g = io->group;

    assert(io->peer->repair_reads > 0);
    io->peer->repair_reads--;
    if (status == ERR_CORRUPT) {
        group_suspect(g, &io->read);
    }
    if (status != 0 || send_piece(g, GIVE, io->peer->node, &io->piece, io->read.entries, io->read.n) != 0) {
        tell_leader(g, DECLINE, &io->piece);
        return;
    }
    if (io->read.n < io->piece.n) {
        io->piece.n = io->read.n;
        tell_leader(g, SHORTER, &io->piece);
    }
    for (uint32_t i = 0; i < io->read.n; i++) {
        g->host->stats.copied_bytes += entry_log_bytes(io->read.entries[i]->length);
        g->host->stats.relayed_bytes += entry_log_bytes(io->read.entries[i]->length);
    }
}

/* A node with a throttle, or with copies of its own, has nothing to spare. */
static void asked(struct group *g, const struct relay_piece *p)
{
    const struct group_throttle *t = g->host->params.throttle;
    struct group_peer *target = group_peer(g, p->target);
    uint64_t last = p->prev_index + p->n;
    struct group_io *io = NULL;

    if (t != NULL && t->spares_repairs && list_empty(&g->host->copies.all) && target != NULL && target->member &&
        target->repair_reads == 0 && last <= g->applied && wal_group_term(g->wal, last) == p->last_term) {
        io = io_start(g, p->prev_index + 1, p->n, give, target);
    }
    if (io == NULL) {
        tell_leader(g, DECLINE, p);
        return;
    }
    io->piece = *p;
    target->repair_reads++;
}

/* ---- the target -------------------------------------------------------------------------------------------------- */

/* Only the leader itself can begin a term here. */
static void take(struct group *g, const struct relay_piece *p, struct entry **entries, size_t n)
{
    struct core_message m = {
        .type = CORE_APPEND, .version = p->version, .from = p->leader, .to = p->target, .term = p->term};

    m.append = (struct core_append){
        .prev_index = p->prev_index, .prev_term = p->prev_term, .commit = p->prev_index + n, .n = (uint32_t)n};
    if (!core_failed(g->core) && core_leader(g->core) == p->leader && core_term(g->core) == p->term) {
        group_take_message(g, &m, entries, n);
    }
}

void relay_receive(struct group *g, uint32_t node, const uint8_t *header, size_t size, struct entry **entries, size_t n)
{
    struct relay_piece p;
    uint8_t type = decode(header, size, &p);
    uint64_t to = type == ASK ? p.source : type == GIVE ? p.target : p.leader;

    host_now(g->host);
    if (type == 0 || n > p.n || (n > 0) != (type == GIVE)) {
        g->host->stats.malformed++;
    } else if (!group_addressed(g, node, type == ASK ? p.leader : p.source, to) || !group_owns(g, entries, n)) {
        g->host->stats.misdirected++;
    } else if (type == ASK) {
        asked(g, &p);
    } else if (type == GIVE) {
        take(g, &p, entries, n);
    } else {
        told(g, type, &p);
    }
}
