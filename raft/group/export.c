#include "raft/group/export.h"

#include <assert.h>
#include <sys/param.h>

#include "raft/group/internal.h"
#include "raft/wal/wal.h"
#include "raft/wal/wal_format.h"

#define LAST_PASS_MS 1000 /* a full copy ends after a pass over the new entries that took less */

/* ---- what replicas keep ------------------------------------------------------------------------------------------ */

static void note_kept(struct group *g)
{
    if (list_empty(&g->kept_link)) {
        list_push_back(&g->host->keeping, &g->kept_link);
    }
}

static bool keeps_entries_of(const struct group *g, const struct group_snapshot *snapshot)
{
    const struct group_host *host = g->host;

    if (host->keep == GROUP_KEEP_NOTHING || (host->keep == GROUP_KEEP_RECENT && g->snapshots.tight)) {
        return false;
    }
    for (const struct group_export *x = g->exports; x != NULL; x = x->next) {
        if (x->index < snapshot->index) {
            return true;
        }
    }
    bool is_next =
        g->leading && g->exported != 0 && g->exported >= core_snapshot_index(g->core) && g->exported < snapshot->index;
    if (host->keep == GROUP_KEEP_UNEXPORTED && !is_next) {
        return false;
    }
    return snapshot->taken_ms != 0 && host->now_ms < snapshot->taken_ms + host->keep_ms;
}

uint32_t exports_limit_base(struct group *g, uint32_t end)
{
    const struct group_snapshots *s = &g->snapshots;

    while (end > 0 && s->ladder[end - 1].index > core_snapshot_index(g->core) &&
           keeps_entries_of(g, &s->ladder[end - 1])) {
        note_kept(g);
        end--;
    }
    return end;
}

static bool holds_extract(const struct group_export *x)
{
    return x->group->host->keep != GROUP_KEEP_NOTHING && x->stage <= EXPORT_EXTRACT && x->extract_end != 0;
}

bool group_export_holds_extract(const struct group *g)
{
    for (const struct group_export *x = g->exports; x != NULL; x = x->next) {
        if (holds_extract(x)) {
            return true;
        }
    }
    return false;
}

void exports_trim_extract(struct group *g)
{
    uint64_t first = group_extract_oldest(&g->extracts.now);

    for (const struct group_export *x = g->exports; x != NULL; x = x->next) {
        if (holds_extract(x) && x->extract_first < first) {
            first = x->extract_first;
            note_kept(g);
        }
    }
    wal_group_trim(g->host->wal, g->extracts.log, first);
}

void group_host_keep(struct group_host *host, uint64_t keep_ms, enum group_keep keep)
{
    struct list keeping;
    struct list *node;

    host->keep_ms = keep_ms;
    host->keep = (uint8_t)keep;
    list_init(&keeping);
    list_splice_back(&keeping, &host->keeping);
    while ((node = list_pop_front(&keeping)) != NULL) {
        struct group *g = list_entry(node, struct group, kept_link);
        if (g->state == GROUP_OPEN && g->extracts.now.index != 0) {
            exports_trim_extract(g);
        }
        g->snapshots.changed = true;
        group_dirty(g);
    }
}

/* ---- beginning and end ------------------------------------------------------------------------------------------- */

static bool is_open(const struct group *g)
{
    return g != NULL && g->state == GROUP_OPEN && g->fail_err == 0;
}

bool group_can_export(const struct group *g, uint64_t index, uint64_t term, uint64_t last)
{
    if (!is_open(g) || index > last || last > core_commit(g->core) || index < core_snapshot_index(g->core)) {
        return false;
    }
    return index == 0 || core_term_at(g->core, index) == term;
}

/* The snapshot at which the log would begin if nothing were kept for backups. NULL: it would begin with entry 1. */
static const struct group_snapshot *first_snapshot(const struct group *g)
{
    const struct group_snapshots *s = &g->snapshots;
    uint32_t end = snapshots_find_base(g);

    while (end < s->n && (end == 0 ? 0 : s->ladder[end - 1].index) < core_snapshot_index(g->core)) {
        end++;
    }
    return end == 0 ? NULL : &s->ladder[end - 1];
}

uint64_t group_export_entries_bytes(const struct group *g, uint64_t entries)
{
    uint64_t applied = is_open(g) && g->applied >= core_first(g->core) ? g->applied - core_first(g->core) + 1 : 0;

    return applied == 0 ? 0 : g->snapshots.log_bytes / applied * entries;
}

uint64_t group_export_full_bytes(const struct group *g)
{
    const struct group_snapshot *snapshot = is_open(g) ? first_snapshot(g) : NULL;
    const struct group_extract *extract = &g->extracts.now;
    uint64_t bytes = g->snapshots.log_bytes;

    if (snapshot != NULL && snapshot->log_bytes <= bytes) {
        bytes += snapshot->bytes - snapshot->log_bytes;
    }
    if (is_open(g) && extract->end > extract->first) {
        uint64_t n = extract->end - extract->first;
        bytes += (n + extract->rest_end - extract->rest_first) *
                 entry_log_bytes(wal_group_length(g->extracts.log, extract->first + n / 2));
    }
    return bytes;
}

static uint64_t log_entries(const struct group *g)
{
    return g->applied + 1 - MIN(core_first(g->core), g->applied + 1);
}

static uint64_t extract_entries(const struct group *g)
{
    const struct group_extract *extract = &g->extracts.now;

    return extract->end - extract->first + extract->rest_end - extract->rest_first;
}

uint64_t group_overhead_bytes(const struct group *g)
{
    if (!is_open(g)) {
        return 0;
    }
    const struct group_snapshot *snapshot = first_snapshot(g);

    return ((log_entries(g) + extract_entries(g)) * WAL_ENTRY_OVERHEAD) + (snapshot != NULL ? snapshot->bytes : 0);
}

/* The @n entries of @log have @kept_bytes of payloads and headers. Of the payloads, only @needed_bytes count, because a
 * log is cut some time after its records were deleted. */
static uint64_t saved_in(const struct wal_group *log, uint64_t n, uint64_t kept_bytes, uint64_t needed_bytes)
{
    uint64_t saved_bytes = log != NULL ? wal_group_saved_bytes(log) : 0;

    if (saved_bytes == 0 || kept_bytes == 0) {
        return 0;
    }
    double share = MIN((double)saved_bytes / (double)kept_bytes, 1);
    return (uint64_t)(share * (double)(needed_bytes + (n * WAL_ENTRY_OVERHEAD)));
}

uint64_t group_saved_bytes(const struct group *g, uint64_t log_bytes, uint64_t extract_bytes)
{
    if (!is_open(g)) {
        return 0;
    }
    uint64_t n = extract_entries(g);
    uint64_t bytes = saved_in(g->wal, log_entries(g), g->snapshots.log_bytes, log_bytes) +
                     saved_in(g->extracts.log, n, extract_bytes + (n * ENTRY_HEADER_SIZE), extract_bytes);

    for (const struct sealed_file *f = sealed_files(g); f != NULL; f = f->next) {
        const struct wal_group *file = wal_group_find(g->host->wal, f->log);
        if (f->whole && file != NULL) {
            bytes += wal_group_saved_bytes(file);
        }
    }
    return bytes;
}

static void begin(struct group *g, struct group_export *x)
{
    assert(x->stage == EXPORT_CLOSED);
    *x = (struct group_export){.done = x->done, .group = g, .next = g->exports, .source.group = g->id};
    g->exports = x;
}

static void enter(struct group_export *x, enum export_stage stage, uint64_t log, uint64_t first, uint64_t end)
{
    static const enum block_kind kinds[] = {
        [EXPORT_STATE] = BLOCK_STATE,   [EXPORT_STATE_HEAD] = BLOCK_STATE, [EXPORT_EXTRACT] = BLOCK_EXTRACT,
        [EXPORT_SEALED] = BLOCK_SEALED, [EXPORT_ENTRIES] = BLOCK_ENTRIES,
    };

    x->stage = stage;
    x->source = (struct block_source){.kind = kinds[stage], .group = x->group->id};
    x->log = log;
    x->at = first;
    x->end = end;
}

int group_export_entries(struct group *g, struct group_export *x, uint64_t index, uint64_t term, uint64_t last)
{
    if (!group_can_export(g, index, term, last)) {
        return ERR_NOT_FOUND;
    }
    begin(g, x);
    x->index = index;
    x->term = term;
    x->last = last;
    enter(x, EXPORT_ENTRIES, g->id, index + 1, last + 1);
    return 0;
}

int group_export_full(struct group *g, struct group_export *x)
{
    const struct group_snapshot *snapshot = is_open(g) ? first_snapshot(g) : NULL;
    const struct group_extract *extract = &g->extracts.now;

    if (!is_open(g) || g->install != NULL || g->applied == 0 || g->applied < extract->index ||
        (snapshot != NULL && snapshot->index > g->applied)) {
        return ERR_BUSY;
    }
    begin(g, x);
    x->full = true;
    x->last = g->applied;
    x->pass_ms = env_now_ms(g->host->env);
    x->sealed_end = g->sealed == NULL ? 0 : g->sealed->needed_end;
    if (extract->index != 0) {
        x->extract_first = group_extract_oldest(extract);
        x->extract_end = extract->end + 1; /* with its head */
    }
    if (snapshot == NULL) {
        enter(x, EXPORT_STATE_HEAD, 0, 0, 0);
        return 0;
    }
    x->index = snapshot->index;
    x->term = snapshot->term;
    x->state_head = snapshot->head;
    enter(x, EXPORT_STATE, g->id | GROUP_STATE_LOG, snapshot->first, snapshot->first + snapshot->parts);
    return 0;
}

static void detach(struct group_export *x)
{
    struct group_export **at = &x->group->exports;

    while (*at != x) {
        at = &(*at)->next;
    }
    *at = x->next;
    x->group = NULL;
    x->io = NULL; /* its callback finds no export */
}

void group_export_close(struct group_export *x)
{
    if (x->group != NULL) {
        detach(x);
    }
    x->stage = EXPORT_CLOSED;
}

void exports_orphan(struct group *g)
{
    list_remove(&g->kept_link);
    while (g->exports != NULL) {
        struct group_export *x = g->exports;
        bool reading = x->io != NULL;
        detach(x);
        if (reading) {
            x->done(x, ERR_SHUTDOWN);
        }
    }
}

/* ---- reading ----------------------------------------------------------------------------------------------------- */

/* Files are merged at any time, so each one is chosen only when its turn comes. */
static int next_sealed_file(struct group_export *x)
{
    const struct group *g = x->group;
    uint64_t number = g->sealed != NULL && g->sealed->floor > x->sealed_done ? g->sealed->floor : x->sealed_done;
    const struct sealed_file *best = NULL;

    if (number >= x->sealed_end) {
        enter(x, EXPORT_ENTRIES, g->id, x->index + 1, x->last + 1);
        return 0;
    }
    for (const struct sealed_file *f = sealed_files(g); f != NULL && f->begin <= number; f = f->next) {
        if (f->whole && !f->rotten && f->end > (best == NULL ? number : best->end)) {
            best = f;
        }
    }
    if (best == NULL) {
        return ERR_BUSY;
    }
    enter(x, EXPORT_SEALED, best->log, 1, (uint64_t)best->parts + 1);
    x->source.sealed_begin = best->begin;
    x->source.sealed_end = best->end;
    x->sealed_serial = best->serial;
    return 0;
}

/* A full copy catches up with the log, so that the next pack can go on where it ends. The first pass never is the last
 * if anything was applied meanwhile: the extract and the files may depend on that. */
static void next_pass(struct group_export *x)
{
    const struct group *g = x->group;
    uint64_t now_ms = env_now_ms(g->host->env);

    if (!x->full || g->applied <= x->last || (x->catching_up && now_ms - x->pass_ms < LAST_PASS_MS)) {
        x->stage = EXPORT_FINISHED;
        x->group->exported = x->index;
        return;
    }
    x->catching_up = true;
    x->pass_ms = now_ms;
    x->last = g->applied;
    x->end = x->last + 1;
}

static int next_stage(struct group_export *x)
{
    switch (x->stage) {
    case EXPORT_STATE:
        enter(x, EXPORT_STATE_HEAD, x->log, x->state_head, x->state_head + 1);
        return 0;
    case EXPORT_STATE_HEAD:
        enter(x, EXPORT_EXTRACT, x->group->id | GROUP_EXTRACT_LOG, x->extract_first, x->extract_end);
        return 0;
    case EXPORT_EXTRACT:
        return next_sealed_file(x);
    case EXPORT_SEALED:
        x->sealed_done = x->source.sealed_end;
        return next_sealed_file(x);
    default:
        next_pass(x);
        return 0;
    }
}

static bool sealed_file_is_gone(const struct group_export *x)
{
    return x->stage == EXPORT_SEALED && x->at < x->end && sealed_find(x->group, x->sealed_serial) == NULL;
}

/* Afterwards there is something to read, or the export is finished. */
static int advance(struct group_export *x)
{
    int rv = 0;

    if (!is_open(x->group)) {
        return ERR_SHUTDOWN;
    }
    if (sealed_file_is_gone(x)) {
        rv = next_sealed_file(x);
    }
    while (rv == 0 && x->stage != EXPORT_FINISHED && x->at == x->end) {
        rv = next_stage(x);
    }
    return rv;
}

static int take(struct group_export *x, const struct wal_read *read)
{
    for (uint32_t i = 0; i < read->n && (i == 0 || x->writer->size_bytes < x->writer_max_bytes); i++) {
        struct entry *entry = read->entries[i];
        int rv = entry->index == x->at ? object_writer_add_entry(x->writer, &x->source, entry) : ERR_CORRUPT;
        if (rv != 0) {
            return rv;
        }
        x->at++;
        x->bytes += entry_log_bytes(entry->length);
        if (x->stage == EXPORT_ENTRIES) {
            x->index = entry->index;
            x->term = entry->term;
        }
    }
    return 0;
}

static void on_read(struct group_io *io, int status)
{
    struct group *g = io->group;
    struct group_export *x = g->exports;

    while (x != NULL && x->io != io) {
        x = x->next;
    }
    if (x == NULL) {
        return;
    }
    x->io = NULL;
    if (sealed_file_is_gone(x)) {
        status = 0; /* the parts may be those of the next file in its place */
    } else if (status == 0) {
        status = take(x, &io->read);
    } else if (status == ERR_CORRUPT && x->source.kind == BLOCK_SEALED) {
        sealed_rotted(g, x->log);
    } else if (status == ERR_CORRUPT && x->source.kind != BLOCK_STATE) {
        group_suspect(g, &io->read);
    }
    x->done(x, status != 0 ? status : advance(x));
}

int group_export_read(struct group_export *x, struct object_writer *writer, uint64_t max_bytes)
{
    int rv = advance(x);
    uint64_t left = x->end - x->at;
    uint64_t n = x->read_entries_max != 0 && x->read_entries_max < left ? x->read_entries_max : left;

    assert(x->io == NULL && x->stage != EXPORT_CLOSED);
    if (rv != 0 || x->stage == EXPORT_FINISHED) {
        return rv;
    }
    x->writer = writer;
    x->writer_max_bytes = max_bytes;
    x->io = io_start_log(x->group, x->log, x->at, n < WAL_READ_ENTRIES_MAX ? (uint32_t)n : WAL_READ_ENTRIES_MAX,
                         on_read, NULL);
    return x->io == NULL ? ERR_NOMEM : 0;
}

bool group_export_may_wait(const struct group_export *x)
{
    const struct group_snapshot *snapshot = is_open(x->group) ? first_snapshot(x->group) : NULL;

    return !x->catching_up && (snapshot == NULL || snapshot->index <= x->index);
}
