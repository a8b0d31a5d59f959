/* Each sealed file is a log of its own in the shard log, and each part is an entry. The range stands where other logs
 * have their vote and term, and the last part has a higher term. So a start finds the files without reading them. */
#include "raft/group/internal.h"
#include "raft/wal/wal.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

static uint64_t log_of(uint64_t group, uint64_t slot)
{
    return GROUP_STATE_LOG | slot << GROUP_ID_BITS | group;
}

struct sealed_file *sealed_files(const struct group *g)
{
    return g->sealed == NULL ? NULL : g->sealed->files;
}

struct sealed_file *sealed_find(const struct group *g, uint64_t serial)
{
    struct sealed_file *f = sealed_files(g);

    while (f != NULL && f->serial != serial) {
        f = f->next;
    }
    return f;
}

uint64_t sealed_gap(const struct group *g, uint64_t from, bool with_rotten)
{
    uint64_t at = from > g->sealed->floor ? from : g->sealed->floor;

    for (const struct sealed_file *f = g->sealed->files; f != NULL && f->begin <= at; f = f->next) {
        if (f->whole && (with_rotten || !f->rotten) && f->end > at) {
            at = f->end;
        }
    }
    return at;
}

bool sealed_lacks(const struct group *g)
{
    return g->sealed != NULL && sealed_gap(g, 0, false) < g->sealed->needed_end;
}

/* ---- files come and go ------------------------------------------------------------------------------------------- */

static struct sealed_file *file_new(struct group_sealed *s, uint64_t log, uint64_t begin, uint64_t end)
{
    struct sealed_file *f = malloc(sizeof(*f));
    struct sealed_file **at = &s->files;

    if (f == NULL) {
        return NULL;
    }
    while (*at != NULL && (*at)->begin <= begin) {
        at = &(*at)->next;
    }
    *f = (struct sealed_file){.next = *at, .serial = ++s->serials, .begin = begin, .end = end, .log = log};
    *at = f;
    return f;
}

static void file_free(struct group_sealed *s, struct sealed_file *f)
{
    struct sealed_file **at = &s->files;

    while (*at != f) {
        at = &(*at)->next;
    }
    *at = f->next;
    free(f->note);
    free(f);
}

void sealed_delete(struct group *g, struct sealed_file *f)
{
    side_log_delete(g->host, f->log);
    file_free(g->sealed, f);
}

static bool is_spare(const struct group *g, const struct sealed_file *f)
{
    for (const struct sealed_file *o = g->sealed->files; o != NULL && o->begin <= f->begin; o = o->next) {
        if (o != f && o->whole && !o->rotten && o->end >= f->end) {
            return true;
        }
    }
    return f->end <= g->sealed->floor || (f->rotten && sealed_gap(g, f->begin, false) >= f->end);
}

static void tidy(struct group *g)
{
    struct sealed_file *next;

    for (struct sealed_file *f = g->sealed->files; f != NULL; f = next) {
        next = f->next;
        if (is_spare(g, f)) {
            sealed_delete(g, f);
        }
    }
    g->sealed->changed(g->data);
}

void sealed_need(struct group *g, uint64_t floor, uint64_t end)
{
    struct group_sealed *s = g->sealed;

    s->needed_end = end > s->needed_end ? end : s->needed_end;
    if (floor > s->floor) {
        s->floor = floor;
        tidy(g);
    }
    sealed_fetch(g);
}

void sealed_rotted(struct group *g, uint64_t log)
{
    for (struct sealed_file *f = sealed_files(g); f != NULL; f = f->next) {
        if (f->log == log && !f->rotten) {
            log_event(g->host->env->logger, LOG_WARN, "sealed_file_rotten",
                      "group=%" PRIu64 " begin=%" PRIu64 " end=%" PRIu64, g->id, f->begin, f->end);
            f->rotten = true;
            sealed_fetch(g);
            return;
        }
    }
}

static int find_file(struct group *g, uint64_t id)
{
    const struct wal_group *log = wal_group_find(g->host->wal, id);
    struct wal_group_info info;
    struct sealed_file *f;

    if (log == NULL) {
        return 0;
    }
    wal_group_info(log, &info);
    if (info.damaged || info.tombstone || info.first_index != 1 ||
        wal_group_term(log, info.last_index) != SEALED_LAST_TERM) {
        side_log_delete(g->host, id);
        return 0;
    }
    f = file_new(g->sealed, id, info.vote, info.term);
    if (f == NULL) {
        return ERR_NOMEM;
    }
    f->parts = (uint32_t)info.last_index;
    f->whole = true;
    return 0;
}

int sealed_open(struct group *g, void (*changed)(void *data))
{
    g->sealed = calloc(1, sizeof(*g->sealed));
    if (g->sealed == NULL) {
        return ERR_NOMEM;
    }
    g->sealed->changed = changed;
    for (uint64_t slot = 1; slot <= SEALED_FILES_MAX; slot++) {
        if (find_file(g, log_of(g->id, slot)) != 0) {
            sealed_free(g);
            return ERR_NOMEM;
        }
    }
    tidy(g);
    return 0;
}

void sealed_free(struct group *g)
{
    while (sealed_files(g) != NULL) {
        file_free(g->sealed, g->sealed->files);
    }
    free(g->sealed);
    g->sealed = NULL;
}

void sealed_delete_all(struct group_host *host, uint64_t group)
{
    for (uint64_t slot = 1; slot <= SEALED_FILES_MAX; slot++) {
        side_log_delete(host, log_of(group, slot));
    }
}

/* ---- writing ----------------------------------------------------------------------------------------------------- */

static int may_write(const struct group *g)
{
    if (g->state != GROUP_OPEN || g->fail_err != 0) {
        return ERR_BUSY;
    }
    return wal_room(g->host->wal, WAL_FOR_EXTRACTS, 0) == 0 ? 0 : ERR_NO_SPACE;
}

static int create_log(struct group *g, const struct sealed_file *f)
{
    struct group_write *w = write_new(g->host, g, 0);
    struct wal_group *log;
    int rv;

    if (w == NULL) {
        return ERR_NOMEM;
    }
    w->write.has_hard_state = true;
    w->write.vote = f->begin;
    w->write.term = f->end;
    w->write.done = state_log_written;
    /* Its replica id is new, so that no record of an earlier file in this slot counts. */
    rv = wal_group_create(g->host->wal, f->log, env_random(g->host->env) | 1, false, &w->write, &log);
    if (rv != 0) {
        write_free(w);
    }
    return rv;
}

int sealed_create(struct group *g, uint64_t begin, uint64_t end, struct sealed_file **out)
{
    struct sealed_file *f;
    uint64_t slot = 1;
    int rv = may_write(g);

    while (rv == 0 && wal_group_find(g->host->wal, log_of(g->id, slot)) != NULL) {
        rv = ++slot > SEALED_FILES_MAX ? ERR_BUSY : 0;
    }
    if (rv != 0) {
        return rv;
    }
    f = file_new(g->sealed, log_of(g->id, slot), begin, end);
    if (f == NULL) {
        return ERR_NOMEM;
    }
    rv = create_log(g, f);
    if (rv != 0) {
        file_free(g->sealed, f);
        return rv;
    }
    *out = f;
    return 0;
}

static void part_written(struct wal_write *write)
{
    struct group_write *w = container_of(write, struct group_write, write);
    struct group *g = w->group;
    struct sealed_file *f = g == NULL ? NULL : sealed_find(g, w->sequence);
    bool last = write->entries[0]->term == SEALED_LAST_TERM;

    write_free(w);
    assert(f == NULL || f->writes > 0);
    if (f == NULL || --f->writes > 0) {
        return;
    }
    f->whole = last;
    if (last && f->serial == g->sealed->fetching) {
        g->sealed->fetching = 0;
        g->host->stats.files_copied++;
        log_event(g->host->env->logger, LOG_INFO, "sealed_file_copied",
                  "group=%" PRIu64 " begin=%" PRIu64 " end=%" PRIu64, g->id, f->begin, f->end);
    }
    tidy(g);
    sealed_fetch(g);
}

int sealed_add(struct group *g, struct sealed_file *f, const uint8_t *bytes, size_t size, bool last)
{
    int rv = may_write(g);
    struct entry *entry = rv == 0 ? side_log_entry(g, ENTRY_BATCH, bytes, size) : NULL;
    struct group_write *w = entry == NULL ? NULL : write_new(g->host, g, 1);

    if (w == NULL) {
        entry_release(entry);
        return rv != 0 ? rv : ERR_NOMEM;
    }
    entry->group = f->log;
    entry->index = ++f->parts;
    entry->term = last ? SEALED_LAST_TERM : 1;
    f->writes++;
    w->sequence = f->serial;
    w->write.entries[w->write.n_entries++] = entry;
    w->write.group = wal_group_find(g->host->wal, f->log);
    w->write.done = part_written;
    wal_append(g->host->wal, &w->write);
    return 0;
}

/* ---- reading ----------------------------------------------------------------------------------------------------- */

static void parts_read(struct group_io *io, int status)
{
    struct group *g = io->group;

    if (sealed_find(g, io->sealed.serial) == NULL) {
        status = ERR_NOT_FOUND; /* the parts may be those of the next file in its slot */
    } else if (status == ERR_CORRUPT || status == ERR_NOT_FOUND) {
        status = ERR_CORRUPT;
        sealed_rotted(g, io->read.group);
    }
    io->sealed.n = status == 0 ? io->read.n : 0;
    io->sealed.done(g->data, &io->sealed, io->read.entries, status);
}

int sealed_read(struct group *g, const struct sealed_read *read)
{
    const struct sealed_file *f = sealed_find(g, read->serial);
    struct group_io *io = f == NULL ? NULL : io_start_log(g, f->log, read->part + 1, read->n, parts_read, NULL);

    if (io == NULL) {
        return f == NULL ? ERR_NOT_FOUND : ERR_NOMEM;
    }
    io->sealed = *read;
    return 0;
}
