/* Finds a group's snapshots at its start, and restores the newest one. */
#include "raft/group/internal.h"
#include "raft/wal/wal.h"

#include <stdlib.h>

/* The state log cannot be read. That does harm only if the log was cut (I6). */
static void unreadable(struct group *g, int status)
{
    struct wal_group_info info;

    if (status != ERR_CORRUPT && status != ERR_NOT_FOUND && status != ERR_MALFORMED) {
        load_ended(g, status);
        return;
    }
    wal_group_info(g->wal, &info);
    if (info.first_index > 1) {
        wal_group_damage(g->host->wal, g->wal);
        load_ended(g, ERR_CORRUPT);
        return;
    }
    g->snapshots.n = 0;
    g->snapshots.outlined = 0;
    g->snapshots.log = NULL;
    g->snapshots.summary = 0;
    side_log_delete(g->host, g->id | GROUP_STATE_LOG);
    load_extract(g);
}

/* ---- the state -------------------------------------------------------------------------------------------------- */

static void read_parts(struct group *g);

static int take_outlines(struct group *g)
{
    struct group_load *load = g->load;
    int rv = 0;

    for (size_t i = 0; i < load->n_outlined && rv == 0; i++) {
        const uint8_t *bytes;
        uint64_t after;
        size_t size;
        rv = state_log_take_outline(load->outlines[i], &after, &bytes, &size);
        if (rv == 0) {
            rv = g->ops->outlined(g->data, g->applied, bytes, size);
        }
    }
    return rv;
}

static void on_parts(struct group_io *io, int status)
{
    struct group *g = io->group;
    struct group_load *load = g->load;
    const struct group_snapshot *at;
    bool done = false;

    if (load == NULL || g->state != GROUP_LOADING) {
        return;
    }
    at = &load->newest;
    for (uint32_t i = 0; i < io->read.n && status == 0; i++) {
        const struct entry *part = io->read.entries[i];
        status = done || part->kind != STATE_PART
                     ? ERR_CORRUPT
                     : g->ops->restore(g->data, load->next == at->first, part->data, part->length, &done);
        load->next++;
    }
    if (status == 0 && done != (load->next == at->first + at->parts)) {
        status = ERR_CORRUPT;
    }
    if (status != 0) {
        unreadable(g, status);
        return;
    }
    if (!done) {
        read_parts(g);
        return;
    }
    assert(at->index > g->applied);
    g->applied = g->restored = at->index;
    g->time_ms = load->newest_time_ms;
    g->ops->restored(g->data, g->applied);
    status = take_outlines(g);
    if (status != 0) {
        load_ended(g, status);
        return;
    }
    load_extract(g);
}

static void read_parts(struct group *g)
{
    const struct group_snapshot *at = &g->load->newest;
    uint64_t left = at->first + at->parts - g->load->next;

    if (io_start_state(g, g->load->next, left < WAL_READ_ENTRIES_MAX ? (uint32_t)left : WAL_READ_ENTRIES_MAX, on_parts,
                       NULL) == NULL) {
        load_ended(g, ERR_NOMEM);
    }
}

static void log_read(struct group *g)
{
    struct wal_group_info info;

    wal_group_info(g->wal, &info);
    g->restored = g->applied;
    g->snapshots.outlined = g->load->newest.index;
    if (info.first_index > 1 && (g->load->base == NULL || g->ops->restore == NULL)) {
        unreadable(g, ERR_CORRUPT);
    } else if (g->applied >= g->load->newest.index) {
        load_extract(g); /* there is no snapshot; or only the core was closed, and the state machine has its state */
    } else {
        g->load->next = g->load->newest.first;
        read_parts(g);
    }
}

/* ---- heads and outlines ------------------------------------------------------------------------------------------ */

/* Whether the outlines that came before this head go on where the earlier ones end. */
static bool continues(const struct group *g)
{
    const struct group_load *load = g->load;
    const uint8_t *bytes;
    uint64_t after;
    size_t size;

    return g->ops->outline == NULL ||
           (load->n_outlines > load->n_outlined &&
            state_log_take_outline(load->outlines[load->n_outlined], &after, &bytes, &size) == 0 &&
            after <= load->newest.index);
}

static void drop_outlines(struct group_load *load, size_t keep)
{
    while (load->n_outlines > keep) {
        entry_release(load->outlines[--load->n_outlines]);
    }
    load->n_outlined = keep;
}

static void set_newest(struct group_load *load, const struct state_head *head)
{
    load->newest = head->at;
    load->newest_time_ms = head->time_ms;
}

static int set_base(struct group_load *load, const struct state_head *head)
{
    free(load->base);
    load->base = core_snapshot_meta_dup(&head->meta);
    set_newest(load, head);
    return load->base == NULL ? ERR_NOMEM : 0;
}

/* A snapshot counts if the log has its last entry, or begins directly after it. Others were received from a leader and
 * not used, because of a crash.
 *
 * The newest one is restored. But owners that read entries again need the outlines of all entries up to it. Older
 * programs wrote none: then the log is applied from the base on, as they did it. */
static int take(struct group *g, struct state_head *head)
{
    struct group_load *load = g->load;
    struct wal_group_info info;

    wal_group_info(g->wal, &info);
    if (head->at.index + 1 == info.first_index) {
        if (set_base(load, head) != 0) {
            return ERR_NOMEM;
        }
        g->snapshots.n = 0;
        drop_outlines(load, 0);
    } else if (head->at.term != wal_group_term(g->wal, head->at.index)) {
        drop_outlines(load, load->n_outlined);
        return 0;
    } else if ((info.first_index == 1 || load->base != NULL) && g->ops->restore != NULL && continues(g)) {
        set_newest(load, head);
        load->n_outlined = load->n_outlines;
    } else {
        drop_outlines(load, load->n_outlined);
    }
    return ladder_add(&g->snapshots, &head->at);
}

static int keep_outline(struct group_load *load, struct entry *entry)
{
    if (load->n_outlines == load->outlines_capacity) {
        size_t capacity = load->outlines_capacity == 0 ? 8 : 2 * load->outlines_capacity;
        struct entry **outlines = realloc(load->outlines, capacity * sizeof(*outlines));
        if (outlines == NULL) {
            return ERR_NOMEM;
        }
        load->outlines = outlines;
        load->outlines_capacity = capacity;
    }
    load->outlines[load->n_outlines++] = entry_acquire(entry);
    return 0;
}

static int take_entry(struct group *g, struct entry *entry)
{
    struct state_head head;
    int rv;

    if (entry->kind == STATE_OUTLINE) {
        return keep_outline(g->load, entry);
    }
    if (entry->kind != STATE_HEAD) {
        return 0;
    }
    g->snapshots.unsummed++;
    rv = state_log_take_head(entry, &head);
    return rv != 0 ? rv : take(g, &head);
}

static void read_log(struct group *g);

static void on_log(struct group_io *io, int status)
{
    struct group *g = io->group;

    if (g->load == NULL || g->state != GROUP_LOADING) {
        return;
    }
    for (uint32_t i = 0; i < io->read.n && status == 0; i++) {
        status = take_entry(g, io->read.entries[i]);
        g->load->next++;
    }
    if (status != 0) {
        unreadable(g, status);
        return;
    }
    read_log(g);
}

/* Read the next heads and outlines, together with small parts of states between them. */
static void read_log(struct group *g)
{
    struct group_load *load = g->load;
    const struct wal_group *log = g->snapshots.log;
    uint64_t last = state_log_last(g);
    uint64_t bytes = 0;
    uint32_t n = 0;

    while (load->next <= last && wal_group_kind(log, load->next) == STATE_PART) {
        load->next++;
    }
    if (load->next > last) {
        log_read(g);
        return;
    }
    while (load->next + n <= last && n < WAL_READ_ENTRIES_MAX && bytes < LOAD_READ_BYTES) {
        bytes += wal_group_length(log, load->next + n);
        n++;
    }
    if (io_start_state(g, load->next, n, on_log, NULL) == NULL) {
        load_ended(g, ERR_NOMEM);
    }
}

/* ---- the newest summary ------------------------------------------------------------------------------------------ */

/* The one entry that @io has read. NULL: the start does not go on here. */
static const struct entry *entry_read(struct group_io *io, int status)
{
    if (io->group->load == NULL || io->group->state != GROUP_LOADING) {
        return NULL;
    }
    if (status != 0) {
        unreadable(io->group, status);
        return NULL;
    }
    return io->read.entries[0];
}

static void read_one(struct group *g, uint64_t index, void (*done)(struct group_io *io, int status))
{
    if (io_start_state(g, index, 1, done, NULL) == NULL) {
        load_ended(g, ERR_NOMEM);
    }
}

static void on_base(struct group_io *io, int status)
{
    const struct entry *entry = entry_read(io, status);
    struct group_load *load = io->group->load;
    struct state_head head;

    if (entry == NULL) {
        return;
    }
    status = state_log_take_head(entry, &head);
    if (status == 0) {
        status = set_base(load, &head);
    }
    if (status != 0) {
        unreadable(io->group, status);
        return;
    }
    read_log(io->group);
}

static void on_summary(struct group_io *io, int status)
{
    const struct entry *entry = entry_read(io, status);
    struct group *g = io->group;
    struct group_snapshots *s = &g->snapshots;
    struct wal_group_info info;

    if (entry == NULL) {
        return;
    }
    wal_group_info(g->wal, &info);
    if (state_log_take_summary(g, entry) != 0 ||
        (info.first_index > 1 && (s->n == 0 || s->ladder[0].index + 1 != info.first_index))) {
        s->n = 0; /* it does not have the base: read everything */
        read_log(g);
        return;
    }
    s->summary = entry->index;
    g->load->next = entry->index + 1;
    if (info.first_index > 1) {
        read_one(g, s->ladder[0].head, on_base);
    } else {
        read_log(g);
    }
}

static void on_last(struct group_io *io, int status)
{
    const struct entry *entry = entry_read(io, status);

    if (entry != NULL && entry->base_offset >= (int64_t)io->group->load->next) {
        read_one(io->group, (uint64_t)entry->base_offset, on_summary);
    } else if (entry != NULL) {
        read_log(io->group);
    }
}

void load_state(struct group *g)
{
    struct wal_group_info info;

    g->snapshots.n = 0;
    g->snapshots.outlined = 0;
    g->snapshots.summary = 0;
    g->snapshots.gap = false;
    g->snapshots.log = wal_group_find(g->host->wal, g->id | GROUP_STATE_LOG);
    if (g->snapshots.log == NULL) {
        log_read(g);
        return;
    }
    wal_group_info(g->snapshots.log, &info);
    if (info.damaged || info.tombstone) {
        unreadable(g, ERR_CORRUPT);
        return;
    }
    g->load->next = info.first_index;
    if (info.last_index >= info.first_index + SUMMARY_SNAPSHOTS) {
        read_one(g, info.last_index, on_last);
    } else {
        read_log(g);
    }
}
