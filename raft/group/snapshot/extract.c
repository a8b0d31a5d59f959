/* The extract log: a third log of a group in the shard log. Each extract is a label, its entries, and a head. Writes
 * become durable in order, so the head proves that all is there. The term of each entry is the index of the newest head,
 * so a start finds that at once.
 *
 * A head may also name entries from before its label. So an extract is written in segments, and the log is a ring: what
 * is read at its beginning is written at its end, and each head frees what it no longer names. */
#include "raft/group/internal.h"

#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "proto/base/crc32c.h"
#include "proto/base/cursor.h"
#include "proto/base/mutant.h"
#include "raft/wal/wal.h"

#define HEAD_WHOLE 1 /* the short form, for an extract that is not trimmed or half rewritten */
#define HEAD_SEGMENTS 2
#define HEAD_SEGMENTS_SIZE 72 /* before the note */
#define LABEL_WHOLE_SIZE offsetof(struct extract_source, skipped)
#define NO_HEAD (ENTRY_EXTRACT_INDEX - 1)

const struct group_extract *group_extract(const struct group *g)
{
    return &g->extracts.now;
}

uint32_t group_extract_writes(const struct group *g)
{
    return g->extracts.writes;
}

static uint64_t head_index(const struct group_extracts *x)
{
    return x->now.index == 0 ? NO_HEAD : x->now.end;
}

static uint64_t last_index(const struct group_extracts *x)
{
    struct wal_group_info info;

    wal_group_info(x->log, &info);
    return info.last_index;
}

uint64_t extract_added(const struct group *g)
{
    return last_index(&g->extracts) - head_index(&g->extracts) - 1;
}

uint64_t group_extract_next(const struct group *g)
{
    return last_index(&g->extracts) + 1;
}

uint64_t group_extract_segment_bytes(const struct group *g)
{
    const struct group_host_params *params = &g->host->params;

    return params->snapshots.segment_bytes != 0 ? params->snapshots.segment_bytes
                                                : (uint64_t)GROUP_SEGMENT_SNAPSHOTS * group_snapshot_bytes(g);
}

/* No head is written, so a copy to another member goes on. A start finds the beginning in the log. */
void group_extract_trim(struct group *g, uint64_t index)
{
    struct group_extracts *x = &g->extracts;
    bool is_copying = install_merges(g) && (g->install != NULL || install_mends(g));

    assert(index <= x->now.end);
    if (index > x->now.first && x->now.rest_end == 0 && !x->ending && !is_copying && g->state == GROUP_OPEN) {
        x->merge = (struct extract_merge){0};
        x->now.first = index;
        exports_trim_extract(g);
    }
}

/* ---- how far the entries are gone -------------------------------------------------------------------------------- */

static void follow_cut(struct group_extracts *x)
{
    if (x->uncut_index < x->cut_first) {
        x->cleaned = MAX(x->cleaned, x->uncut_mark);
        x->uncut_index = x->now.index;
        x->uncut_mark = x->now.mark;
    }
    if (x->now.index < x->cut_first) {
        x->cleaned = MAX(x->cleaned, x->now.mark);
        x->uncut_mark = x->now.mark;
    }
    x->cleaned = MIN(x->cleaned, x->now.mark); /* a copied extract may be longer, but less compacted */
}

static void cut_written(struct wal_write *write)
{
    struct group_write *w = container_of(write, struct group_write, write);

    if (w->group != NULL) {
        assert(w->sequence >= w->group->extracts.cut_first);
        w->group->extracts.cut_first = w->sequence;
        follow_cut(&w->group->extracts);
    }
    write_free(w);
}

void extract_log_was_cut(struct group *g)
{
    struct group_write *w = g->extracts.now.index == 0 ? NULL : write_new(g->host, g, 0);
    struct wal_group_info info;

    if (w != NULL) { /* an empty write, to learn when the cut is durable */
        wal_group_info(g->wal, &info);
        w->sequence = info.first_index;
        w->write.done = cut_written;
        wal_append(g->host->wal, &w->write);
    }
}

int64_t group_cleaned(const struct group *g)
{
    return g->extracts.cleaned;
}

int64_t group_cleaned_by_all(struct group *g)
{
    const struct core_config *config = g->state == GROUP_OPEN ? core_config(g->core) : NULL;
    int64_t least = g->extracts.cleaned;

    if (config == NULL || !core_config_committed(g->core)) {
        return 0;
    }
    for (uint32_t i = 0; i < config->n; i++) {
        const struct core_member *member = &config->members[i];
        const struct group_peer *peer = member->id == g->replica ? NULL : group_peer(g, member->id);
        int64_t cleaned = peer == NULL ? 0 : peer->cleaned;
        if (member->id != g->replica && cleaned < g->extracts.cleaned && !MUTANT(TOMBSTONE_GOES_EARLY)) {
            word_say(g, WORD_ASK_CLEANED, member);
            least = cleaned < least ? cleaned : least;
        }
    }
    return least;
}

bool group_extract_disturbs(const struct group *g, uint64_t index)
{
    uint64_t now_ms = env_now_ms(g->host->env);

    for (const struct group_peer *peer = g->peers; peer != NULL && g->leading; peer = peer->next) {
        if (peer->term == g->lead_term && !peer->full && peer->acked < index && nodes_lives(g->host, peer->node) &&
            now_ms < peer->progress_ms + INSTALL_HOLD_MS) {
            return true;
        }
    }
    return now_ms < g->snapshots.held_ms;
}

/* ---- heads ------------------------------------------------------------------------------------------------------- */

int extract_read_head(const struct entry *head, uint64_t index, struct group_extract *out)
{
    struct cursor c;
    uint64_t version;
    uint64_t n;

    cursor_init(&c, head->data, head->length);
    version = cursor_u64(&c);
    *out = (struct group_extract){.index = cursor_u64(&c), .end = index};
    out->term = cursor_u64(&c);
    out->mark = cursor_i64(&c);
    n = cursor_u64(&c);
    out->expired = out->mark;
    out->base = out->first = index - n;
    if (version == HEAD_SEGMENTS) {
        out->expired = cursor_i64(&c);
        out->first += cursor_u64(&c);
        uint64_t rest_back = cursor_u64(&c);
        uint64_t rest_n = cursor_u64(&c);
        out->rest_first = rest_n == 0 ? 0 : index - rest_back;
        out->rest_end = out->rest_first + rest_n;
    }
    out->note_size = cursor_left(&c);
    out->note = cursor_bytes(&c, out->note_size);
    if (cursor_failed(&c) || head->kind != EXTRACT_HEAD || out->index == 0 || n > UINT32_MAX ||
        out->first < out->base || out->first > index || out->rest_first > out->rest_end || out->rest_end > out->first) {
        return ERR_MALFORMED;
    }
    return version > HEAD_SEGMENTS ? ERR_VERSION : 0;
}

/* Indexes are relative, because copies and restores move the entries. Returns the size. */
static size_t write_head(const struct group_extract *x, uint64_t version, uint8_t out[HEAD_SEGMENTS_SIZE])
{
    struct writer w;

    writer_init(&w, out, HEAD_SEGMENTS_SIZE);
    writer_u64(&w, version);
    writer_u64(&w, x->index);
    writer_u64(&w, x->term);
    writer_i64(&w, x->mark);
    writer_u64(&w, x->end - x->base);
    if (version == HEAD_SEGMENTS) {
        writer_i64(&w, x->expired);
        writer_u64(&w, x->first - x->base);
        writer_u64(&w, x->rest_end == 0 ? 0 : x->end - x->rest_first);
        writer_u64(&w, x->rest_end - x->rest_first);
    }
    return w.position;
}

int extract_tell(struct group *g)
{
    return g->extracts.now.index == 0 || g->ops->extracted == NULL ? 0 : g->ops->extracted(g->data);
}

static int publish(struct group *g, const struct entry *head)
{
    struct group_extracts *x = &g->extracts;
    uint8_t whole[HEAD_SEGMENTS_SIZE];
    struct wal_group_info log;
    struct group_extract next;
    int rv = extract_read_head(head, head->index, &next);

    if (rv != 0) {
        return rv;
    }
    wal_group_info(x->log, &log);
    if (next.rest_end != 0 && next.rest_first < log.first_index) {
        return ERR_MALFORMED;
    }
    uint8_t *note = malloc(next.note_size + 1);
    if (note == NULL) {
        return ERR_NOMEM;
    }
    free(x->note);
    next.note = x->note = memcpy(note, next.note, next.note_size);
    next.first = MAX(next.first, log.first_index);
    x->now = next;
    /* What each replica has trimmed or expired does not count. */
    uint32_t crc = crc32c(0, whole, write_head(&next, HEAD_WHOLE, whole));
    x->print = (next.end - next.base) << 32 | crc32c(crc, note, next.note_size);
    follow_cut(x);
    exports_trim_extract(g);
    g->snapshots.asked = true;
    group_dirty(g);
    return extract_tell(g);
}

/* ---- writing ----------------------------------------------------------------------------------------------------- */

static void written(struct wal_write *write)
{
    struct group_write *w = container_of(write, struct group_write, write);
    const struct entry *last = write->entries[write->n_entries - 1];
    struct group *g = w->group;
    int rv = 0;

    assert(g == NULL || g->extracts.writes > 0);
    if (g != NULL && last->kind == EXTRACT_HEAD) {
        g->extracts.ending = false;
        rv = publish(g, last);
    }
    write_free(w);
    if (rv != 0) {
        group_fail(g, rv, "the compacted records cannot be used");
    }
    if (g != NULL && --g->extracts.writes == 0) {
        install_ask_on(g);
    }
}

static int append(struct group *g, uint64_t index, struct entry *const *entries, uint32_t n)
{
    struct group_extracts *x = &g->extracts;
    struct group_write *w = write_new(g->host, g, n);

    if (w == NULL) {
        return ERR_NOMEM;
    }
    for (uint32_t i = 0; i < n; i++) {
        entries[i]->group = g->id | GROUP_EXTRACT_LOG;
        entries[i]->index = index + i;
        entries[i]->term = entries[i]->kind == EXTRACT_HEAD ? index + i : head_index(x);
        x->time_ms = entries[i]->kind == ENTRY_BATCH ? entries[i]->time_ms : x->time_ms;
        entries[i]->time_ms = x->time_ms; /* a reader may come across a head */
        w->write.entries[i] = entry_acquire(entries[i]);
    }
    if (entries[n - 1]->kind == EXTRACT_HEAD) {
        x->ending = true;
        x->ticket++;
        x->source = (struct extract_source){0};
    }
    w->write.n_entries = n;
    w->write.group = x->log;
    w->write.done = written;
    x->writes++;
    wal_append(g->host->wal, &w->write);
    return 0;
}

/* One entry with @size bytes, and then @more_size. */
static int append_bytes(struct group *g, uint64_t index, uint8_t kind, const void *bytes, size_t size, const void *more,
                        size_t more_size)
{
    struct buf *buf = size + more_size > ENTRY_PAYLOAD_MAX ? NULL : buf_new(NULL, size + more_size);
    struct entry *entry;
    int rv;

    if (buf == NULL) {
        return ERR_NOMEM;
    }
    memcpy(buf->data, bytes, size);
    memcpy(buf->data + size, more, more_size);
    entry = entry_new(kind, buf, buf->data, (uint32_t)(size + more_size));
    buf_release(buf);
    rv = entry == NULL ? ERR_NOMEM : append(g, index, &entry, 1);
    entry_release(entry);
    return rv;
}

/* Create the log, and then let it begin at its high index. A crash may come between the two. */
static int make_log(struct group *g)
{
    struct group_extracts *x = &g->extracts;

    while (x->log == NULL || last_index(x) < NO_HEAD) {
        struct group_write *w = write_new(g->host, g, 0);
        if (w == NULL) {
            return ERR_NOMEM;
        }
        w->write.done = state_log_written;
        if (x->log != NULL) {
            wal_group_install(g->host->wal, x->log, ENTRY_EXTRACT_INDEX, &w->write);
        } else if (wal_group_create(g->host->wal, g->id | GROUP_EXTRACT_LOG, env_random(g->host->env) | 1, false,
                                    &w->write, &x->log) != 0) {
            write_free(w);
            return ERR_NOMEM;
        }
    }
    return 0;
}

int extract_begin_from(struct group *g, struct extract_source source)
{
    struct group_extracts *x = &g->extracts;
    int rv = x->ending || g->fail_err != 0 ? ERR_BUSY : make_log(g);
    size_t size = source.skipped == 0 ? LABEL_WHOLE_SIZE : sizeof(source);

    /* The label replaces what an unfinished extract has left. */
    rv = rv != 0 ? rv : append_bytes(g, head_index(x) + 1, EXTRACT_LABEL, &source, size, "", 0);
    if (rv == 0) {
        x->ticket++;
        x->source = source;
    }
    return rv;
}

/* The pass goes on only when the extract's entries are applied. After a start, a leader would learn that they are
 * committed only from a follower that has caught up, and that follower may need the whole extract for this. */
void extract_learn_commit(struct group *g)
{
    const struct group_extract *x = &g->extracts.now;

    if (x->rest_end != 0 && core_commit(g->core) < x->index && core_term_at(g->core, x->index) == x->term &&
        !MUTANT(HALF_EXTRACT_AWAITS_COMMIT) && core_learn_commit(g->core, x->index) == 0) {
        group_dirty(g);
    }
}

int group_extract_begin(struct group *g, uint64_t *ticket)
{
    int rv = g->state != GROUP_OPEN || g->install != NULL || install_mends(g) || g->applied < g->extracts.now.index
                 ? ERR_BUSY
                 : extract_begin_from(g, (struct extract_source){0});

    *ticket = rv == 0 ? g->extracts.ticket : 0;
    return rv;
}

static bool may_write(const struct group *g, uint64_t ticket)
{
    return ticket != 0 && ticket == g->extracts.ticket && g->state == GROUP_OPEN && g->fail_err == 0;
}

/* Commands and snapshots keep reaching a full follower, and can use up the share of other extracts. */
static enum wal_writer writer_of(const struct group *g)
{
    return install_merges(g) && !MUTANT(MERGE_HAS_NO_ROOM) ? WAL_FOR_MERGES : WAL_FOR_EXTRACTS;
}

bool group_extract_has_room(const struct group *g)
{
    return wal_room(g->host->wal, writer_of(g), 0) == 0;
}

/* The last step that a share admits can be larger than the rest of a small reserve. */
static bool reserve_step(const struct group *g, struct entry *const *entries, uint32_t n)
{
    uint64_t bytes = 0;

    for (uint32_t i = 0; i < n; i++) {
        bytes += entry_log_bytes(entries[i]->length);
    }
    return wal_reserve(g->host->wal, WAL_FOR_STEPS, bytes) == 0 || MUTANT(EXTRACT_FILLS_DISK);
}

int group_extract_add(struct group *g, uint64_t ticket, struct entry *const *entries, uint32_t n)
{
    if (!may_write(g, ticket)) {
        return ERR_BUSY;
    }
    /* A merge claims its room for a whole piece. Failing within one would give up the segment, and begin it again. */
    bool has_room = install_merges(g) || group_extract_has_room(g);

    if (!has_room || !reserve_step(g, entries, n)) {
        return ERR_NO_SPACE;
    }
    return n == 0 ? 0 : append(g, last_index(&g->extracts) + 1, entries, n);
}

int group_extract_end(struct group *g, uint64_t ticket, const struct group_extract *extract)
{
    uint8_t head[HEAD_SEGMENTS_SIZE];
    struct group_extract x = *extract;

    if (!may_write(g, ticket)) {
        return ERR_BUSY;
    }
    x.end = group_extract_next(g);
    assert(x.base <= x.first && x.first <= x.end && x.index >= g->extracts.now.index);
    bool is_whole = x.first == x.base && x.rest_end == 0 && x.expired == x.mark;
    size_t size = write_head(&x, is_whole ? HEAD_WHOLE : HEAD_SEGMENTS, head);
    return append_bytes(g, x.end, EXTRACT_HEAD, head, size, x.note, x.note_size);
}

void group_extract_cancel(struct group *g, uint64_t ticket)
{
    if (may_write(g, ticket) && extract_begin_from(g, (struct extract_source){0}) != 0) {
        g->extracts.ticket++; /* the next extract frees it */
    }
}

/* ---- at a start -------------------------------------------------------------------------------------------------- */

static void load_failed(struct group *g, int status)
{
    if (status == ERR_CORRUPT || status == ERR_NOT_FOUND || status == ERR_MALFORMED) {
        wal_group_damage(g->host->wal, g->wal);
        status = ERR_CORRUPT;
    }
    load_ended(g, status);
}

static void load_at(struct group *g, uint64_t index);

/* First the head. Then the label after it: a copy goes on where it was interrupted. */
static void on_loaded(struct group_io *io, int status)
{
    struct group *g = io->group;
    const struct entry *entry = status == 0 ? io->read.entries[0] : NULL;

    if (g->load == NULL || g->state != GROUP_LOADING) {
        return;
    }
    if (entry != NULL && entry->kind == EXTRACT_LABEL && entry->length <= sizeof(g->extracts.source)) {
        g->extracts.source = (struct extract_source){0};
        memcpy(&g->extracts.source, entry->data, entry->length);
        load_entries(g);
        return;
    }
    status = entry == NULL ? status : publish(g, entry);
    if (status != 0) {
        load_failed(g, status);
        return;
    }
    load_at(g, io->read.first + 1);
}

static void load_at(struct group *g, uint64_t index)
{
    if (index > last_index(&g->extracts)) {
        load_entries(g);
    } else if (io_start(g, index, 1, on_loaded, NULL) == NULL) {
        load_ended(g, ERR_NOMEM);
    }
}

void load_extract(struct group *g)
{
    struct group_extracts *x = &g->extracts;
    struct wal_group_info info;
    uint64_t head;

    wal_group_info(g->wal, &info);
    x->cut_first = x->cut_first == 0 ? info.first_index : x->cut_first;
    x->ticket++;
    x->log = wal_group_find(g->host->wal, g->id | GROUP_EXTRACT_LOG);
    if (x->log == NULL) {
        load_entries(g);
        return;
    }
    wal_group_info(x->log, &info);
    if (info.damaged || info.tombstone) {
        load_failed(g, ERR_CORRUPT);
        return;
    }
    head = wal_group_term(x->log, info.last_index);
    load_at(g, head > NO_HEAD ? head : ENTRY_EXTRACT_INDEX);
}
