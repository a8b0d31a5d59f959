/* Brings a follower up to a snapshot, if its leader no longer has the entries that it needs.
 *
 * The leader's core offers the snapshot at which its log begins, again and again. The follower asks the leader's node
 * for the parts of the state. It builds a new state machine from them, and stores them in its own state log. When the
 * whole state is durable, it gives the newest offer to its core, and replaces its log in one write. So after a crash it
 * has either the old state or the new one.
 *
 * A replica *leaps* in the same way over a rotten entry that it has not applied, and that the others have cut off. The
 * snapshot may be any member's then. The replica keeps its later entries, and its core sees an ordinary cut. */
#include "raft/group/snapshot/install.h"

#include <assert.h>
#include <stdlib.h>

#include "proto/base/cursor.h"
#include "proto/base/mutant.h"
#include "raft/wal/wal.h"

enum step { RECEIVING = 1, STORING /* the head is being written */, STORED, INSTALLING };

struct group_install {
    enum step step;
    bool leaps;
    struct core_message *offer; /* the leader's newest one for this snapshot; behind @head, in the same allocation */
    uint32_t node;             /* the leader's */
    uint64_t asked_ms;         /* when parts were last asked for, or came */
    uint32_t patience_ms;      /* after so long it asks again */
    uint32_t asked_end;        /* the parts before this one are on their way */
    struct state_head head;    /* where the state is in the own state log. Last, see core_config_unused_bytes() */
};

/* ---- messages --------------------------------------------------------------------------------------------------- */

#define FORMAT 2 /* the first byte; Raft's messages have another one */
#define MESSAGE_SIZE 52

int install_send(struct group *g, uint32_t node, const struct state_message *m, struct entry *const *entries, size_t n)
{
    uint8_t out[MESSAGE_SIZE];
    struct writer w;

    writer_init(&w, out, sizeof(out));
    writer_u8(&w, FORMAT);
    writer_u8(&w, m->type);
    writer_u16(&w, 0);
    writer_u64(&w, m->from);
    writer_u64(&w, m->to);
    writer_u64(&w, m->index);
    writer_u64(&w, m->term);
    writer_u32(&w, m->part);
    writer_u32(&w, m->parts);
    writer_i64(&w, m->time_ms);
    assert(!writer_failed(&w) && w.position == sizeof(out));
    g->host->stats.messages_out++;
    return g->host->params.send(g->host->params.data, node, n == 0, g->id, out, sizeof(out), entries, n);
}

static bool decode(const uint8_t *header, size_t size, struct state_message *m)
{
    struct cursor c;

    cursor_init(&c, header, size);
    (void)cursor_u8(&c);
    m->type = cursor_u8(&c);
    (void)cursor_u16(&c);
    m->from = cursor_u64(&c);
    m->to = cursor_u64(&c);
    m->index = cursor_u64(&c);
    m->term = cursor_u64(&c);
    m->part = cursor_u32(&c);
    m->parts = cursor_u32(&c);
    m->time_ms = cursor_i64(&c);
    return !cursor_failed(&c) && cursor_left(&c) == 0;
}

bool install_is_message(const uint8_t *header, size_t size)
{
    return size > 0 && header[0] == FORMAT;
}

/* ---- the leader's side ------------------------------------------------------------------------------------------ */

static void on_parts(struct group_io *io, int status)
{
    struct group *g = io->group;
    const struct group_snapshot *base = g->snapshots.n > 0 ? &g->snapshots.ladder[0] : NULL;
    struct state_message m = {.type = GIVE, .from = g->replica, .to = io->peer->replica, .time_ms = g->time_ms};

    assert(io->peer->reading_state);
    io->peer->reading_state = false;
    if (status == ERR_CORRUPT) {
        group_damaged(g, "a snapshot read back for a peer is corrupt");
        return;
    }
    if (status != 0 || g->state != GROUP_OPEN || base == NULL || io->read.first < base->first) {
        return; /* a newer snapshot will be offered */
    }
    m.index = base->index;
    m.term = base->term;
    m.parts = base->parts;
    for (uint32_t i = 0; i < io->read.n; i++) {
        m.part = (uint32_t)(io->read.first - base->first) + i;
        if (install_send(g, io->peer->node, &m, &io->read.entries[i], 1) != 0) {
            return; /* the follower asks again */
        }
    }
}

static void give(struct group *g, const struct state_message *m)
{
    const struct group_snapshot *base = g->snapshots.n > 0 ? &g->snapshots.ladder[0] : NULL;
    struct group_peer *peer = group_peer(g, m->from);
    uint32_t n;

    if (base == NULL || base->index != m->index || base->term != m->term || m->part >= base->parts || peer == NULL ||
        peer->reading_state) {
        return;
    }
    n = base->parts - m->part < INSTALL_PARTS ? base->parts - m->part : INSTALL_PARTS;
    g->snapshots.held_ms = g->host->now_ms + INSTALL_HOLD_MS;
    peer->reading_state = io_start_state(g, base->first + m->part, n, on_parts, peer) != NULL;
}

void install_offer_leap(struct group *g, const struct group_peer *peer, uint64_t index)
{
    struct state_message m = {.type = OFFER_LEAP, .from = g->replica, .to = peer->replica};

    if (g->state == GROUP_OPEN && g->snapshots.n > 0 && index <= core_snapshot_index(g->core)) {
        m.index = g->snapshots.ladder[0].index;
        m.term = g->snapshots.ladder[0].term;
        (void)install_send(g, peer->node, &m, NULL, 0); /* else the next round of repair asks */
    }
}

/* ---- the follower's side ---------------------------------------------------------------------------------------- */

static void leap_offered(struct group *g, uint32_t node, const struct state_message *m);
static void leap(struct group *g);

void install_stop(struct group *g)
{
    bool done;

    if (g->install != NULL) {
        (void)g->ops->restore(g->data, true, NULL, 0, &done); /* forget the state */
        free(g->install);
        g->install = NULL;
    }
}

static void ask(struct group *g)
{
    struct group_install *in = g->install;
    struct state_message m = {.type = ASK,
                              .from = g->replica,
                              .to = in->offer->from,
                              .index = in->head.at.index,
                              .term = in->head.at.term,
                              .part = in->head.at.parts,
                              .extracted = g->extracts.now.index};

    if (g->extracts.writes > 0) {
        return; /* install_ask_on() follows */
    }
    if (g->host->now_ms < g->extracts.pause_until_ms) {
        return; /* a later offer asks again */
    }
    if (install_source(g) == m.to) {
        install_ask_for_rest(g, &m);
        m.extracted -= m.extracted > 0; /* one that replaces a rotten extract need not be newer */
    }
    in->asked_ms = g->host->now_ms;
    in->asked_end = in->head.at.parts + INSTALL_PARTS;
    (void)install_send(g, in->node, &m, NULL, 0);
}

void install_ask_on(struct group *g)
{
    if (g->install != NULL && g->install->step == RECEIVING && g->state == GROUP_OPEN) {
        host_now(g->host);
        ask(g);
    } else if (g->state == GROUP_OPEN && install_mends(g)) {
        install_mend(g, install_source(g), g->extracts.now.index);
    }
}

/* A piece of an extract may take long on a slow link, and asking again would only fill the link. */
static void take_extract(struct group *g, const struct state_message *m, struct entry *const *entries, size_t n)
{
    struct group_install *in = g->install;
    bool is_wanted = in != NULL ? in->step == RECEIVING && m->from == in->offer->from
                                : install_mends(g) && m->from == g->extracts.mender;
    enum piece_use use = is_wanted ? install_take_extract(g, m, entries, n) : PIECE_DROPPED;

    if (use == PIECE_DROPPED) {
        return;
    }
    if (in != NULL) {
        uint64_t ms = INSTALL_RETRY_MS + 2 * (g->host->now_ms - in->asked_ms);
        in->patience_ms = (uint32_t)(ms < INSTALL_HOLD_MS / 2 ? ms : INSTALL_HOLD_MS / 2);
    } else {
        g->extracts.mender_until_ms = use == PIECE_LAST ? 0 : g->host->now_ms + INSTALL_HOLD_MS;
    }
    if (g->extracts.writes == 0) { /* the piece had nothing to write */
        install_ask_on(g);
    }
}

/* The core takes the offer, unless it is outdated or sealed files are lacking. Then the state waits for the next one.
 */
static void pass_on(struct group *g, const struct core_message *offer)
{
    bool waits = g->install != NULL && g->install->step == STORED && sealed_delays_install(g, offer->from);
    int rv = waits ? 0 : core_receive(g->core, offer, NULL);

    if (rv == ERR_MALFORMED) {
        g->host->stats.malformed++;
    }
    group_after(g);
}

static void head_written(struct wal_write *write)
{
    struct group_write *w = container_of(write, struct group_write, write);
    struct group *g = w->group;
    bool current = g != NULL && w->generation == g->generation && g->install != NULL;

    write_free(w);
    if (current && g->state == GROUP_OPEN) {
        host_now(g->host);
        assert(g->install->step == STORING);
        g->install->step = STORED;
        if (g->install->leaps) {
            leap(g);
        } else {
            pass_on(g, g->install->offer);
        }
    }
}

/* Errors: the state is of no use. */
static int take_part(struct group *g, const struct state_message *m, const struct entry *part)
{
    struct group_install *in = g->install;
    bool done = false;
    int rv;

    if (m->part == 0) {
        in->head.at.first = state_log_last(g) + 1;
        in->head.time_ms = m->time_ms;
    }
    rv = g->ops->restore(g->data, m->part == 0, part->data, part->length, &done);
    if (rv == 0 && done != (m->part + 1 == m->parts)) {
        rv = ERR_MALFORMED;
    }
    if (rv == 0) {
        rv = state_log_append(g, STATE_PART, part->data, part->length, state_log_written);
    }
    if (rv != 0) {
        return rv;
    }
    in->head.at.parts++;
    in->head.at.bytes += part->length;
    in->asked_ms = g->host->now_ms;
    if (done) {
        in->step = STORING;
        return state_log_put_head(g, &in->head, head_written);
    }
    if (in->head.at.parts == in->asked_end) {
        ask(g);
    }
    return 0;
}

void install_receive(struct group *g, uint32_t node, const uint8_t *header, size_t size, struct entry *const *entries,
                     size_t n)
{
    const struct group_install *in = g->install;
    struct state_message m;
    int rv;

    if (!decode(header, size, &m) || (m.type != GIVE_EXTRACT && n != (m.type == GIVE))) {
        g->host->stats.malformed++;
        return;
    }
    if (!group_addressed(g, node, m.from, m.to)) {
        g->host->stats.misdirected++;
        return;
    }
    host_now(g->host);
    group_wake(g);
    if (m.type == GIVE_EXTRACT) {
        take_extract(g, &m, entries, n);
    } else if (m.type == OFFER_LEAP) {
        leap_offered(g, node, &m);
    } else if ((m.type == ASK || m.type == ASK_EXTRACT) && !install_give_extract(g, &m) && m.type == ASK) {
        give(g, &m);
    }
    if (m.type != GIVE || in == NULL || in->step != RECEIVING || m.index != in->head.at.index || m.term != in->head.at.term ||
        m.part != in->head.at.parts || m.from != in->offer->from) {
        return; /* late or repeated */
    }
    rv = take_part(g, &m, entries[0]);
    if (rv != 0) {
        log_event(g->host->env->logger, LOG_WARN, "snapshot_refused", "group=%llu index=%llu node=%u error=%s",
                  (unsigned long long)g->id, (unsigned long long)m.index, node, err_name(rv));
        install_stop(g);
    }
}

/* Whether libraft would ask for an install. */
static bool needs(const struct group *g, const struct core_message *offer)
{
    const struct core_install *i = &offer->install;

    return offer->term >= core_term(g->core) && !core_installing(g->core) &&
           i->last_index > core_snapshot_index(g->core) && core_term_at(g->core, i->last_index) != i->last_term;
}

static void begin(struct group *g, const struct core_message *offer)
{
    size_t unused = core_config_unused_bytes(&offer->install.config);
    struct group_install *in;

    if (g->ops->restore == NULL || g->snapshots.taking != NULL ||
        (g->wal_writer != WAL_FOR_METADATA && wal_room(g->host->wal, WAL_FOR_INSTALLS, 0) != 0)) {
        return;
    }
    in = calloc(1, sizeof(*in) - unused + sizeof(*offer) - unused);
    if (in == NULL) {
        return;
    }
    in->offer = (void *)((uint8_t *)in + sizeof(*in) - unused);
    core_message_copy(in->offer, offer);
    in->step = RECEIVING;
    in->patience_ms = INSTALL_RETRY_MS;
    in->head.at.index = in->head.meta.index = offer->install.last_index;
    in->head.at.term = in->head.meta.term = offer->install.last_term;
    in->head.meta.config_index = offer->install.config_index;
    core_config_copy(&in->head.meta.config, &offer->install.config);
    assert(g->install == NULL);
    g->install = in;
}

static void ask_in_time(struct group *g)
{
    const struct group_install *in = g->install;

    if (in->asked_ms == 0 || g->host->now_ms - in->asked_ms >= in->patience_ms) {
        ask(g);
    }
}

void install_offered(struct group *g, uint32_t node, const struct core_message *offer)
{
    struct group_install *in = g->install;

    if (!needs(g, offer)) {
        if (in != NULL && in->step != INSTALLING && in->step != STORING) {
            install_stop(g);
        }
        pass_on(g, offer);
        return;
    }
    if (in != NULL && in->step != STORING &&
        (in->head.at.index != offer->install.last_index || in->head.at.term != offer->install.last_term)) {
        install_stop(g);
    }
    if (g->install == NULL) {
        begin(g, offer);
    }
    in = g->install;
    if (in == NULL || in->step == STORING) {
        g->host->stats.installs_dropped += in == NULL;
        return;
    }
    if (offer->install.config.n != in->head.meta.config.n) {
        return; /* not the same snapshot after all, and there is no room for it */
    }
    core_message_copy(in->offer, offer);
    in->node = node;
    if (in->step == STORED) {
        pass_on(g, offer);
    } else {
        ask_in_time(g);
    }
}

void install_persist(struct group *g, struct group_write *w, const struct core_snapshot_meta *install)
{
    assert(g->install != NULL && g->install->step == STORED && g->install->head.at.index == install->index);
    g->install->step = INSTALLING;
    apply_drop(g);
    if (wal_group_term(g->wal, install->index + 1) != 0 && MUTANT(INSTALL_KEEPS_ENTRIES)) {
        wal_group_trim(g->host->wal, g->wal, install->index + 1);
        wal_append(g->host->wal, &w->write);
        return;
    }
    wal_group_install(g->host->wal, g->wal, install->index + 1, &w->write);
}

static void replace_state(struct group *g)
{
    const struct group_install *in = g->install;
    struct group_snapshots *s = &g->snapshots;

    assert(s->taking == NULL && core_snapshot_index(g->core) == in->head.at.index);
    s->n = 0;
    s->log_bytes = 0;
    s->outlined = in->head.at.index;
    if (ladder_add(s, &in->head.at) != 0) {
        group_fail(g, ERR_NOMEM, "out of memory after the install of a snapshot");
        return;
    }
    wal_group_trim(g->host->wal, s->log, in->head.at.first);
    g->applied = in->head.at.index;
    g->time_ms = in->head.time_ms > g->time_ms ? in->head.time_ms : g->time_ms;
    g->host->stats.installs++;
    log_event(g->host->env->logger, LOG_INFO, "snapshot_installed", "group=%llu replica=%llu index=%llu bytes=%llu",
              (unsigned long long)g->id, (unsigned long long)g->replica, (unsigned long long)g->applied,
              (unsigned long long)in->head.at.bytes);
    g->ops->restored(g->data, g->applied);
    if (extract_tell(g) != 0) {
        group_fail(g, ERR_NOMEM, "out of memory after the install of a snapshot");
    }
    extract_log_was_cut(g);
    install_stop(g);
    group_dirty(g);
}

void install_check(struct group *g)
{
    const struct group_install *in = g->install;

    if (in == NULL || in->step == STORING || core_failed(g->core) || core_installing(g->core)) {
        return;
    }
    if (in->step == INSTALLING) {
        replace_state(g);
    } else if (in->leaps ? g->applied >= in->head.at.index
                         : !needs(g, in->offer) &&
                               (core_term(g->core) == in->offer->term || g->applied >= in->offer->install.last_index)) {
        install_stop(g); /* the entries have come after all, perhaps from the next leader */
    }
}

/* ---- leaping over a rotten entry -------------------------------------------------------------------------------- */

/* A leader that serves has proposals, which end only when their entries are applied. */
static bool may_leap(const struct group *g, uint64_t index)
{
    return g->applied < index && !g->ready && g->fail_err == 0;
}

bool install_leaps(const struct group *g)
{
    return g->install != NULL && g->install->leaps && g->host->now_ms < g->install->asked_ms + INSTALL_HOLD_MS;
}

static void leap_offered(struct group *g, uint32_t node, const struct state_message *m)
{
    struct core_message offer = {.type = CORE_INSTALL, .from = m->from};
    struct group_install *in = g->install;
    struct core_snapshot_meta meta;

    if (!may_leap(g, m->index) || !group_is_rotten(g, g->applied + 1) ||
        core_snapshot_meta(g->core, m->index, &meta) != 0 || meta.term != m->term) {
        return;
    }
    if (in != NULL &&
        (in->step != RECEIVING || (in->leaps ? in->offer->from != m->from && install_leaps(g) : needs(g, in->offer)))) {
        return;
    }
    if (in == NULL || !in->leaps || in->offer->from != m->from || in->head.at.index != m->index) {
        offer.install = (struct core_install){
            .last_index = meta.index, .last_term = meta.term, .config_index = meta.config_index, .config = meta.config};
        install_stop(g);
        begin(g, &offer);
    }
    if (g->install != NULL) {
        g->install->leaps = true;
        g->install->node = node;
        ask_in_time(g);
    }
}

static void leap(struct group *g)
{
    uint64_t index = g->install->head.at.index;

    if (may_leap(g, index) && core_snapshot(g->core, index, index + 1) == 0) {
        apply_drop(g);
        wal_group_trim(g->host->wal, g->wal, index + 1);
        replace_state(g);
    }
    install_stop(g);
    group_after(g);
}
