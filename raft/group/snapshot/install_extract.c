/* Copies the leader's extract to a follower, before the snapshot that needs it: data first, state last. An extract has
 * only committed data, so it is right beside the follower's old state as well as beside the new one. So it also
 * replaces a rotten entry that the other members have compacted already, a rotten extract, or the entries of a follower
 * whose log is full.
 *
 * A follower with room copies the entries as they are, and changes over at the head. One that is short of space
 * *merges*: it fetches the head first, and its owner writes heads of its own on the way, which free what the copy has
 * replaced. */
#include "raft/group/snapshot/install.h"
#include "raft/wal/wal.h"

#include <sys/param.h>

#include "proto/base/mutant.h"

#define SIZE_SAMPLES 8 /* entries from which the size of an extract is estimated */
#define PIECE_PACES 8  /* a piece takes a round trip, so it has the bytes of several messages of a copy */

static void on_read(struct group_io *io, int status)
{
    struct group *g = io->group;
    const struct group_extract *x = &g->extracts.now;
    struct state_message m = {.type = GIVE_EXTRACT, .from = g->replica, .to = io->peer->replica, .index = x->end};

    io->peer->reading_state = false;
    if (status == ERR_CORRUPT) {
        group_suspect(g, &io->read);
    }
    if (status == 0 && g->state == GROUP_OPEN && io->read.first >= x->first && x->rest_end == 0) {
        m.part = (uint32_t)(io->read.first - x->base);
        m.parts = (uint32_t)(x->end - x->base);
        m.term = x->first - x->base;
        (void)install_send(g, io->peer->node, &m, io->read.entries, io->read.n); /* else the follower asks again */
    }
}

/* The follower is about to lose its entries up to the base. Those after the extract's end have no records that count. */
static bool is_needed(const struct group *g, const struct state_message *ask)
{
    uint64_t index = g->extracts.now.index;

    return ask->type == ASK_EXTRACT ? ask->extracted < index
                                    : ask->extracted < index && ask->extracted < ask->index &&
                                          !MUTANT(HOLE_IS_COMPACTION);
}

static uint64_t mean_entry_bytes(const struct group *g)
{
    const struct group_extract *x = &g->extracts.now;
    uint64_t bytes = 0;

    for (uint64_t i = 0; i < SIZE_SAMPLES; i++) {
        bytes += entry_log_bytes(wal_group_length(g->extracts.log, x->first + (x->end - x->first) * i / SIZE_SAMPLES));
    }
    return bytes / SIZE_SAMPLES;
}

void install_feed_extract(struct group_peer *peer)
{
    struct group *g = peer->group;
    const struct group_extract *x = &g->extracts.now;
    uint64_t first = peer->extract_next;
    bool is_due = first != 0 && first >= x->first && x->rest_end == 0 && !peer->reading_state;
    uint64_t room = !is_due ? 0 : g->leading ? copy_file_room(peer) : UINT64_MAX; /* only leaders give turns */
    uint64_t bytes = 0;
    uint32_t n = 0;

    while (first + n <= x->end && n < WAL_READ_ENTRIES_MAX && bytes < INSTALL_PARTS * snapshots_part_bytes(g) &&
           bytes / PIECE_PACES < room) {
        bytes += wal_group_length(g->extracts.log, first + n++);
    }
    if (n == 0) {
        return;
    }
    peer->extract_next = 0;
    peer->reading_state = io_start(g, first, n, on_read, peer) != NULL;
    if (peer->copy.on) {
        copy_sent(peer, bytes);
    }
}

bool install_give_extract(struct group *g, const struct state_message *ask)
{
    const struct group_extract *x = &g->extracts.now;
    struct group_peer *peer = group_peer(g, ask->from);
    uint64_t first = MAX(x->first, x->base + (ask->type == ASK_EXTRACT && ask->index == x->end ? ask->part : 0));

    if (!is_needed(g, ask)) {
        return false;
    }
    g->snapshots.held_ms = g->host->now_ms + INSTALL_HOLD_MS; /* a half rewritten extract is finished first */
    if (peer != NULL && peer->copied_extract != 0 && peer->copied_extract != x->end + 1) {
        peer->copied_extract = 0;
        peer->restarts += peer->restarts < UINT8_MAX;
    }
    if (peer != NULL && !peer->reading_state && first <= x->end && !core_failed(g->core)) {
        peer->extract_next = first;
        peer->extract_bytes = (x->end - first) * mean_entry_bytes(g);
        install_feed_extract(peer);
    }
    return true;
}

bool install_merges(const struct group *g)
{
    return g->extracts.merge.ticket != 0 && g->extracts.merge.ticket == g->extracts.ticket;
}

uint64_t install_source(const struct group *g)
{
    return install_merges(g) ? g->extracts.merge.source.replica : g->extracts.source.replica;
}

void install_ask_for_rest(const struct group *g, struct state_message *m)
{
    const struct group_extracts *x = &g->extracts;

    m->type = ASK_EXTRACT;
    m->index = install_merges(g) ? x->merge.source.head : x->source.head;
    m->part = install_merges(g) ? x->merge.next : (uint32_t)(x->source.skipped + extract_added(g));
}

/* Whether the piece ends with the head, which counts the entries right and is not older than the own extract. */
static bool read_head(const struct group *g, const struct state_message *m, struct entry *const *entries, size_t n,
                      struct group_extract *head)
{
    return extract_read_head(entries[n - 1], m->index, head) == 0 && head->end - head->base == m->part + n - 1 &&
           head->rest_end == 0 && head->index >= g->extracts.now.index;
}

/* A full log has room for one more extract, so its groups take turns. A copy that cannot go on gives its space back. */
static bool claim_room(struct group *g)
{
    struct group_host *host = g->host;
    bool is_claimed = host->now_ms < host->extracting.until_ms;
    bool is_own = is_claimed && host->extracting.group == g->id;

    if (wal_room(host->wal, WAL_FOR_BULK, 0) == ERR_BUSY && !g->no_room.refuses && !MUTANT(COPIES_OUTRUN_CLEANER)) {
        return false; /* it arrives unpacked, and would take the room of producers */
    }
    if (wal_room_bytes(host->wal, WAL_FOR_RECORDS) >= 0) {
        return true;
    }
    if ((is_own || !is_claimed) && group_extract_has_room(g)) {
        host->extracting.group = g->id;
        host->extracting.until_ms = host->now_ms + INSTALL_HOLD_MS;
        return true;
    }
    if (is_own) {
        return false; /* the cleaner may be about to free enough */
    }
    /* A leader puts compaction off while it is asked for its extract, so the long pause lets it make a smaller one.
     * Only a copy that has not had its turn asks again soon. */
    bool has_begun = install_merges(g) ? g->extracts.merge.has_head : install_source(g) != 0;
    bool awaits_turn = is_claimed && (!has_begun || MUTANT(FAILED_COPY_HOLDS_LEADER));

    g->extracts.pause_until_ms = host->now_ms + (awaits_turn ? NO_ROOM_ASK_MS : NO_ROOM_PAUSE_MS);
    g->extracts.mender_until_ms = 0;
    if (install_source(g) != 0) {
        group_extract_cancel(g, g->extracts.ticket);
    }
    return false;
}

/* The earlier heads and labels in a piece only keep their places. */
static int add_copies(struct group *g, struct entry *const *entries, size_t n)
{
    struct entry *own[WAL_READ_ENTRIES_MAX] = {NULL};
    uint32_t made = 0;

    for (; made < n; made++) {
        own[made] =
            entries[made]->kind == ENTRY_BATCH ? entry_copy(entries[made]) : entry_new(ENTRY_BARRIER, NULL, NULL, 0);
        if (own[made] == NULL) {
            break;
        }
    }
    int rv = made == n ? group_extract_add(g, g->extracts.ticket, own, made) : ERR_NOMEM;
    while (made > 0) {
        entry_release(own[--made]);
    }
    return rv;
}

static enum piece_use copy_piece(struct group *g, const struct state_message *m, struct entry *const *entries, size_t n)
{
    struct group_extracts *x = &g->extracts;
    bool is_same = x->source.replica == m->from && x->source.head == m->index;
    uint64_t next = is_same ? x->source.skipped + extract_added(g) : 0;
    bool begins = m->part == m->term && (!is_same || m->part > next); /* what came before was trimmed meanwhile */
    bool has_head = entries[n - 1]->index == m->index;
    struct group_extract head;

    if ((!begins && !(is_same && m->part == next)) || !claim_room(g)) {
        return PIECE_DROPPED;
    }
    if (has_head && !read_head(g, m, entries, n, &head)) {
        group_extract_cancel(g, x->ticket);
        return PIECE_DROPPED;
    }
    if ((begins && extract_begin_from(g, (struct extract_source){m->from, m->index, m->part}) != 0) ||
        add_copies(g, entries, n - has_head) != 0) {
        return PIECE_DROPPED;
    }
    if (!has_head) {
        return PIECE_TAKEN;
    }
    head.first = group_extract_next(g) - extract_added(g);
    head.base = head.first - x->source.skipped;
    return group_extract_end(g, x->ticket, &head) == 0 ? PIECE_LAST : PIECE_DROPPED;
}

/* Gives up what is unfinished. The next piece is the source's head. */
static enum piece_use begin_merge(struct group *g, const struct state_message *m)
{
    struct group_extracts *x = &g->extracts;

    if (extract_begin_from(g, (struct extract_source){0}) != 0) {
        return PIECE_DROPPED;
    }
    x->merge = (struct extract_merge){.ticket = x->ticket, .source = {m->from, m->index}, .next = m->parts};
    return PIECE_TAKEN;
}

/* Stops at a head of the owner. */
static int merge_entries(struct group *g, const struct state_message *m, struct entry *const *entries, size_t n)
{
    struct group_extracts *x = &g->extracts;
    int rv = (int64_t)extract_added(g) < 0 ? extract_begin_from(g, (struct extract_source){0}) : 0;

    if (!MUTANT(MERGE_LOSES_ITS_SHARE)) {
        x->merge.ticket = x->ticket; /* the next segment has a new one */
    }
    x->merge.next = m->part;
    for (size_t i = 0; i < n && rv == 0 && !x->ending; i++) {
        bool is_end = entries[i]->index == m->index;
        rv = is_end || entries[i]->kind == ENTRY_BATCH ? g->ops->merge(g->data, x->ticket, is_end ? NULL : entries[i])
                                                       : 0;
        x->merge.next += is_end || !x->ending;
    }
    return rv;
}

static enum piece_use merge_piece(struct group *g, const struct state_message *m, struct entry *const *entries,
                                  size_t n)
{
    struct group_extracts *x = &g->extracts;
    struct extract_merge *merge = &x->merge;
    struct group_extract head;
    uint64_t position = 0;
    int rv;

    if (!install_merges(g) || merge->source.replica != m->from || merge->source.head < m->index) {
        return begin_merge(g, m);
    }
    if (merge->source.head != m->index || (m->part != merge->next && (m->part < merge->next || m->part != m->term)) ||
        x->ending || !claim_room(g)) {
        return PIECE_DROPPED;
    }
    if (merge->has_head) {
        rv = merge_entries(g, m, entries, n);
    } else {
        rv = read_head(g, m, entries, n, &head) ? g->ops->merge_begin(g->data, &head, &position) : ERR_MALFORMED;
        merge->has_head = true;
        merge->next = (uint32_t)position;
    }
    if (rv != 0) {
        group_extract_cancel(g, x->ticket);
        return PIECE_DROPPED;
    }
    merge->ticket = merge->next > m->parts ? 0 : x->ticket;
    return merge->ticket == 0 ? PIECE_LAST : PIECE_TAKEN;
}

/* A merge lacks the values that later records have replaced until it has these too. So it is used only if it must be.
 */
static bool must_merge(const struct group *g)
{
    bool has_data = g->extracts.now.index != 0 || g->snapshots.log_bytes > group_extract_segment_bytes(g);
    bool is_short = g->host->space == GROUP_SPACE_NEARLY_FULL || wal_is_full(g->host->wal) ||
                    g->host->params.snapshots.always_merges;

    return install_merges(g) || (has_data && is_short && !MUTANT(MERGE_NEVER_FREES));
}

enum piece_use install_take_extract(struct group *g, const struct state_message *m, struct entry *const *entries,
                                    size_t n)
{
    struct group_host *host = g->host;

    if (n == 0 || n > WAL_READ_ENTRIES_MAX || g->ops->extracted == NULL) {
        return PIECE_DROPPED;
    }
    enum piece_use use = must_merge(g) ? merge_piece(g, m, entries, n) : copy_piece(g, m, entries, n);
    host->extract_pieces += use != PIECE_DROPPED;
    host->stats.extracts_copied += use == PIECE_LAST;
    host->stats.merge_heads += use == PIECE_TAKEN && g->extracts.ending;
    if (use == PIECE_LAST && host->extracting.group == g->id) {
        host->extracting.until_ms = 0;
    }
    return use;
}

bool install_mends(const struct group *g)
{
    return env_now_ms(g->host->env) < g->extracts.mender_until_ms;
}

void install_mend(struct group *g, uint64_t from, uint64_t index)
{
    const struct group_peer *peer = from == 0 ? NULL : group_peer(g, from);
    struct group_extracts *x = &g->extracts;
    struct state_message m = {.type = ASK_EXTRACT, .from = g->replica, .to = from, .extracted = index - (index > 0)};

    if (peer == NULL || peer->node == 0 || g->ops->extracted == NULL || g->install != NULL || x->writes > 0 ||
        g->host->now_ms < x->pause_until_ms || (install_mends(g) && x->mender != from)) {
        return;
    }
    if (!install_mends(g)) {
        x->mender = from;
        x->mender_until_ms = g->host->now_ms + INSTALL_HOLD_MS;
    }
    if (install_source(g) == from) {
        install_ask_for_rest(g, &m);
    }
    (void)install_send(g, peer->node, &m, NULL, 0); /* else the next round of repair asks */
}
