/* Copies sealed files from other members: for a snapshot that names them, and in place of rotten or lost ones. A
 * replica asks for the first number that it lacks, and gets the file that has it, piece by piece. Files with the same
 * range are equal, so another member can go on where one has stopped. */
#include "raft/group/internal.h"
#include "raft/wal/wal.h"

#include <assert.h>
#include <inttypes.h>

#include "proto/base/cursor.h"

#define MESSAGE_SIZE 46

enum { ASK = 1, ASK_FOR_INSTALL, GIVE };

struct message {
    uint8_t type;
    uint64_t from; /* replica ids */
    uint64_t to;
    uint64_t number; /* the one that is asked for; GIVE: the sender's floor */
    uint64_t begin;  /* of the file whose parts before @part are there already, or whose parts come */
    uint64_t end;
    uint32_t part;
};

static void send(struct group_peer *peer, const struct message *m, struct entry *const *parts, size_t n)
{
    struct group *g = peer->group;
    uint8_t out[MESSAGE_SIZE];
    struct writer w;

    writer_init(&w, out, sizeof(out));
    writer_u8(&w, SEALED_FORMAT);
    writer_u8(&w, m->type);
    writer_u64(&w, g->replica);
    writer_u64(&w, peer->replica);
    writer_u64(&w, m->number);
    writer_u64(&w, m->begin);
    writer_u64(&w, m->end);
    writer_u32(&w, m->part);
    assert(!writer_failed(&w) && w.position == sizeof(out));
    g->host->stats.messages_out++;
    if (g->host->params.send(g->host->params.data, peer->node, n == 0, g->id, out, sizeof(out), parts, n) != 0) {
        g->host->stats.sends_dropped++; /* the question comes again */
    }
}

/* ---- giving ------------------------------------------------------------------------------------------------------ */

static void piece_read(struct group_io *io, int status)
{
    struct group *g = io->group;
    const struct sealed_file *f = sealed_find(g, io->sealed.serial);

    io->peer->reading_state = false;
    if (f != NULL && status == ERR_CORRUPT) {
        sealed_rotted(g, f->log);
    } else if (f != NULL && status == 0) {
        struct message m = {.type = GIVE, .begin = f->begin, .end = f->end, .part = (uint32_t)io->read.first - 1};
        send(io->peer, &m, io->read.entries, io->read.n);
    }
}

static uint64_t part_bytes(const struct group *g, const struct sealed_file *f, uint32_t part)
{
    return entry_log_bytes(wal_group_length(wal_group_find(g->host->wal, f->log), part + 1));
}

/* About what is left to send: the rest of @f, and all later files. */
static uint64_t bytes_from(const struct group *g, const struct sealed_file *f, uint32_t part)
{
    uint64_t bytes = 0;

    for (; f != NULL; f = f->next, part = 0) {
        bytes += f->whole ? (f->parts - part) * part_bytes(g, f, 0) : 0;
    }
    return bytes;
}

void sealed_feed(struct group_peer *peer)
{
    struct group *g = peer->group;
    const struct sealed_file *f = sealed_find(g, peer->wish.serial);
    uint32_t part = peer->wish.part;
    uint64_t room = UINT64_MAX;
    uint64_t bytes = 0;
    struct group_io *io;
    uint32_t n = 0;

    if (f == NULL || part >= f->parts || peer->reading_state) {
        return;
    }
    if (peer->wish.installs && group_still_leads(g)) {
        peer->extract_bytes = bytes_from(g, f, part);
        room = copy_file_room(peer);
    }
    /* Of a rotten file go single parts, so that the copy gets as far as it can. */
    while (part + n < f->parts && n < (f->rotten ? 1 : WAL_READ_ENTRIES_MAX) && bytes < snapshots_part_bytes(g) &&
           bytes / SEALED_PIECE_PACES < room) {
        bytes += part_bytes(g, f, part + n++);
    }
    io = n == 0 ? NULL : io_start_log(g, f->log, part + 1, n, piece_read, peer);
    if (io == NULL) {
        return;
    }
    io->sealed.serial = f->serial;
    peer->wish.serial = 0;
    peer->reading_state = true;
    if (peer->copy.on) {
        copy_sent(peer, bytes);
    }
}

/* The file with @number, rather a sound one; or NULL. */
static const struct sealed_file *file_with(const struct group *g, uint64_t number)
{
    const struct sealed_file *best = NULL;

    for (const struct sealed_file *f = sealed_files(g); f != NULL && f->begin <= number; f = f->next) {
        if (f->whole && number < f->end && (best == NULL || best->rotten)) {
            best = f;
        }
    }
    return best;
}

static void give(struct group_peer *peer, const struct message *ask)
{
    struct group *g = peer->group;
    const struct sealed_file *best = file_with(g, ask->number);

    if (ask->number < g->sealed->floor) {
        send(peer, &(struct message){.type = GIVE, .number = g->sealed->floor}, NULL, 0);
        return;
    }
    if (best == NULL) {
        return;
    }
    peer->wish = (struct sealed_wish){.serial = best->serial,
                                      .part = best->begin == ask->begin && best->end == ask->end ? ask->part : 0,
                                      .installs = ask->type == ASK_FOR_INSTALL};
    if (peer->wish.installs) {
        g->snapshots.held_ms = g->host->now_ms + INSTALL_HOLD_MS;
    }
    sealed_feed(peer);
}

/* ---- asking ------------------------------------------------------------------------------------------------------ */

static void take(struct group *g, const struct message *m, struct entry *const *parts, size_t n);

static void own_part_read(struct group_io *io, int status)
{
    const struct sealed_file *f = sealed_find(io->group, io->sealed.serial);

    if (f != NULL && status == 0) {
        struct message m = {.begin = f->begin, .end = f->end, .part = (uint32_t)io->read.first - 1};
        take(io->group, &m, io->read.entries, 1);
    }
}

/* The own rotten file may have the part that the others lack. False: there is no such file. */
static bool ask_self(struct group *g, const struct message *m)
{
    const struct sealed_file *f = file_with(g, m->number);
    bool fits = f != NULL && f->begin == m->begin && f->end == m->end;
    struct group_io *io = fits ? io_start_log(g, f->log, m->part + 1, 1, own_part_read, NULL) : NULL;

    if (io != NULL) {
        io->sealed.serial = f->serial;
    }
    return io != NULL;
}

/* Members take turns. NULL: there is nobody, or this replica answers itself. */
static struct group_peer *whom_to_ask(struct group *g, const struct message *m)
{
    const struct core_config *config = core_config(g->core);
    struct group_sealed *s = g->sealed;
    bool own_turn;

    if (g->install != NULL) {
        return s->offerer == 0 ? NULL : group_peer(g, s->offerer);
    }
    if (config->n < 2) {
        return NULL;
    }
    own_turn = config->members[s->turn % config->n].id == g->replica;
    if (own_turn && ask_self(g, m)) {
        return NULL;
    }
    s->turn += own_turn;
    return group_peer(g, config->members[s->turn % config->n].id);
}

static void ask(struct group *g, const struct sealed_file *begun)
{
    struct message m = {.type = g->install != NULL ? ASK_FOR_INSTALL : ASK, .number = sealed_gap(g, 0, false)};
    struct group_sealed *s = g->sealed;
    struct group_peer *peer;

    s->turn += s->again_ms != 0;
    s->again_ms = env_now_ms(g->host->env) + SEALED_PATIENCE_MS;
    if (++s->rounds == REPAIR_ROUNDS && g->install == NULL) {
        log_event(g->host->env->logger, LOG_ERROR, "sealed_file_missing",
                  "group=%" PRIu64 " number=%" PRIu64 " text=\"no other replica gives a copy\"", g->id, m.number);
    }
    if (begun != NULL) {
        m.begin = begun->begin;
        m.end = begun->end;
        m.part = begun->parts;
    }
    peer = whom_to_ask(g, &m);
    if (peer != NULL && peer->node != 0 && wal_room(g->host->wal, WAL_FOR_EXTRACTS, 0) == 0) {
        send(peer, &m, NULL, 0);
    }
}

void sealed_fetch(struct group *g)
{
    struct group_sealed *s = g->sealed;
    struct sealed_file *begun = sealed_find(g, s->fetching);

    if (g->state != GROUP_OPEN || (begun != NULL && begun->writes > 0)) {
        return;
    }
    if (!sealed_lacks(g)) {
        s->again_ms = s->rounds = 0;
        if (begun != NULL) {
            sealed_delete(g, begun);
        }
        return;
    }
    if (env_now_ms(g->host->env) >= s->again_ms) {
        ask(g, begun);
    }
    wheel_file(g, s->again_ms);
}

bool sealed_delays_install(struct group *g, uint64_t offerer)
{
    if (!sealed_lacks(g)) {
        return false;
    }
    if (g->sealed->offerer != offerer) {
        g->sealed->offerer = offerer;
        g->sealed->again_ms = 0;
    }
    sealed_fetch(g);
    return true;
}

/* The file whose next parts @m has. NULL: they are late, or of no use. */
static struct sealed_file *file_for(struct group *g, const struct message *m)
{
    struct sealed_file *f = sealed_find(g, g->sealed->fetching);
    uint64_t wanted = sealed_gap(g, 0, false);

    if (!sealed_lacks(g) || wanted < m->begin || wanted >= m->end || (f != NULL && f->writes > 0)) {
        return NULL;
    }
    if (f != NULL && f->begin == m->begin && f->end == m->end) {
        return f->parts == m->part ? f : NULL;
    }
    if (f != NULL && m->part == 0) {
        sealed_delete(g, f);
    }
    if (m->part != 0 || sealed_create(g, m->begin, m->end, &f) != 0) {
        return NULL;
    }
    g->sealed->fetching = f->serial;
    return f;
}

static void take(struct group *g, const struct message *m, struct entry *const *parts, size_t n)
{
    struct sealed_file *f = n == 0 ? NULL : file_for(g, m);
    struct group_sealed *s = g->sealed;
    bool last = false;

    for (size_t i = 0; f != NULL && i < n && !last; i++) {
        last = parts[i]->term == SEALED_LAST_TERM;
        if (!entry_intact(parts[i]) || sealed_add(g, f, parts[i]->data, parts[i]->length, last) != 0) {
            return;
        }
    }
    if (f != NULL || m->number > s->floor) {
        s->again_ms = s->rounds = 0;
        sealed_need(g, m->number, 0);
    }
}

void sealed_receive(struct group *g, uint32_t node, const uint8_t *header, size_t size, struct entry *const *entries,
                    size_t n)
{
    struct group_peer *peer;
    struct message m;
    struct cursor c;

    cursor_init(&c, header + 1, size - 1);
    m.type = cursor_u8(&c);
    m.from = cursor_u64(&c);
    m.to = cursor_u64(&c);
    m.number = cursor_u64(&c);
    m.begin = cursor_u64(&c);
    m.end = cursor_u64(&c);
    m.part = cursor_u32(&c);
    host_now(g->host);
    if (size != MESSAGE_SIZE || m.type < ASK || m.type > GIVE) {
        g->host->stats.malformed++;
    } else if (!group_addressed(g, node, m.from, m.to) || g->sealed == NULL) {
        g->host->stats.misdirected++;
    } else if (m.type == GIVE) {
        take(g, &m, entries, n);
    } else if ((peer = group_peer(g, m.from)) != NULL) {
        give(peer, &m);
    }
}
