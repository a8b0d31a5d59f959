/* Copies the leader's extract to a follower, before the snapshot that needs it: data first, state last. An extract has
 * only committed data, so it is right beside the follower's old state as well as beside the new one. So it also
 * replaces a rotten entry that the other members have compacted already, a rotten extract, or the entries of a follower
 * whose log is full. */
#include "raft/group/snapshot/install.h"
#include "raft/wal/wal.h"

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
    if (status == 0 && g->state == GROUP_OPEN && io->read.first >= x->first) {
        m.part = (uint32_t)(io->read.first - x->first);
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
    bool is_due = first != 0 && first >= x->first && !peer->reading_state;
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
    uint64_t first = x->first + (ask->type == ASK_EXTRACT && ask->index == x->end ? ask->part : 0);

    if (!is_needed(g, ask)) {
        return false;
    }
    g->snapshots.held_ms = g->host->now_ms + INSTALL_HOLD_MS;
    if (peer != NULL && !peer->reading_state && first <= x->end && !core_failed(g->core)) {
        peer->extract_next = first;
        peer->extract_bytes = (x->end - first) * mean_entry_bytes(g);
        install_feed_extract(peer);
    }
    return true;
}

/* Batches; and perhaps a head at the end, which counts them right and is newer than the own extract. */
static bool is_well_formed(const struct group *g, uint64_t before, struct entry *const *entries, size_t n)
{
    struct group_extract head;

    for (size_t i = 0; i + 1 < n; i++) {
        if (entries[i]->kind != ENTRY_BATCH) {
            return false;
        }
    }
    return entries[n - 1]->kind == ENTRY_BATCH ||
           (extract_read_head(entries[n - 1], entries[n - 1]->index, &head) == 0 &&
            head.end - head.first == before + n - 1 && head.index >= g->extracts.now.index);
}

/* A full log has room for one more extract, so its groups take turns. A copy that cannot go on gives its space back. */
static bool claim_room(struct group *g)
{
    struct group_host *host = g->host;
    bool is_claimed = host->now_ms < host->extracting.until_ms;
    bool is_own = is_claimed && host->extracting.group == g->id;

    if (wal_accepts(host->wal) == 0) {
        return true;
    }
    if ((is_own || !is_claimed) && wal_accepts_in_reserve(host->wal, WAL_SHARE_EXTRACT) == 0) {
        host->extracting.group = g->id;
        host->extracting.until_ms = host->now_ms + INSTALL_HOLD_MS;
        return true;
    }
    if (is_own) {
        return false; /* the cleaner may be about to free enough */
    }
    /* A leader puts compaction off while it is asked for its extract, so the long pause lets it make a smaller one. */
    g->extracts.pause_until_ms = host->now_ms + (is_claimed ? NO_ROOM_ASK_MS : NO_ROOM_PAUSE_MS);
    g->extracts.mender_until_ms = 0;
    if (g->extracts.source.replica != 0) {
        group_extract_cancel(g, g->extracts.ticket);
    }
    return false;
}

bool install_take_extract(struct group *g, const struct state_message *m, struct entry *const *entries, size_t n)
{
    struct group_extracts *x = &g->extracts;
    bool goes_on = x->source.replica == m->from && x->source.head == m->index;
    struct entry *own[WAL_READ_ENTRIES_MAX];
    uint32_t made = 0;
    bool taken;

    if (m->part != (goes_on ? extract_added(g) : 0) || n == 0 || n > WAL_READ_ENTRIES_MAX || !claim_room(g)) {
        return false;
    }
    if (!is_well_formed(g, m->part, entries, n)) {
        group_extract_cancel(g, x->ticket);
        return false;
    }
    if (!goes_on && extract_begin_from(g, (struct extract_source){m->from, m->index}) != 0) {
        return false;
    }
    while (made < n && (own[made] = entry_copy(entries[made])) != NULL) {
        made++;
    }
    taken = made == n && group_extract_add(g, x->ticket, own, made) == 0;
    g->host->extract_pieces++;
    g->host->stats.extracts_copied += taken && x->ending;
    if (x->ending && g->host->extracting.group == g->id) {
        g->host->extracting.until_ms = 0;
    }
    while (made > 0) {
        entry_release(own[--made]);
    }
    return taken;
}

bool install_mends(const struct group *g)
{
    return env_now_ms(g->host->env) < g->extracts.mender_until_ms;
}

void install_mend(struct group *g, uint64_t from, uint64_t index)
{
    const struct core_member *member = core_config_find(core_config(g->core), from);
    struct group_extracts *x = &g->extracts;
    struct state_message m = {.type = ASK_EXTRACT, .from = g->replica, .to = from, .extracted = index - (index > 0)};

    if (member == NULL || g->ops->extracted == NULL || g->install != NULL || x->writes > 0 ||
        g->host->now_ms < x->pause_until_ms || (install_mends(g) && x->mender != from)) {
        return;
    }
    if (!install_mends(g)) {
        x->mender = from;
        x->mender_until_ms = g->host->now_ms + INSTALL_HOLD_MS;
    }
    if (x->source.replica == from) {
        m.index = x->source.head;
        m.part = (uint32_t)extract_added(g);
    }
    (void)install_send(g, group_address_node(member->address), &m, NULL, 0); /* else the next round of repair asks */
}
