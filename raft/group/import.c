/* The shard log makes its writes durable in order. So the last write, which replaces the mark of an unfinished replica,
 * proves that all of its logs are there. */
#include "raft/group/import.h"

#include <string.h>
#include <sys/param.h>

#include "proto/base/cursor.h"
#include "proto/base/mutant.h"
#include "raft/group/internal.h"

#define UNFINISHED_VOTE UINT64_MAX /* no replica has this id */
#define SNAPSHOT_SHARE 16          /* snapshots are this part of the log apart, and take at most this part of it */

bool import_is_unfinished(const struct wal_group_info *info)
{
    return info->vote == UNFINISHED_VOTE && !info->tombstone && !MUTANT(UNFINISHED_IMPORT_RESUMED);
}

static struct group_write *hard_state_write(struct group_host *host, uint64_t term, uint64_t vote)
{
    struct group_write *w = write_new(host, NULL, 0);

    if (w != NULL) {
        w->write.has_hard_state = true;
        w->write.term = term;
        w->write.vote = vote;
    }
    return w;
}

/* Empties an unfinished replica, and gives it @vote. */
static int reset(struct group_host *host, uint64_t group, uint64_t replica, uint64_t vote)
{
    struct wal_group *log = wal_group_find(host->wal, group);
    struct wal_group_info info = {0};

    if (log != NULL) {
        wal_group_info(log, &info);
    }
    if (!import_is_unfinished(&info) || info.replica != replica || info.damaged) {
        return ERR_NOT_FOUND;
    }
    struct group_write *w = hard_state_write(host, 0, vote);
    if (w == NULL) {
        return ERR_NOMEM;
    }
    group_delete_snapshots(host, group);
    wal_group_install(host->wal, log, 1, &w->write);
    return 0;
}

int import_discard(struct group_host *host, uint64_t group, uint64_t replica)
{
    return reset(host, group, replica, 0);
}

/* @w may be NULL. */
static int create(struct group_host *host, uint64_t id, uint64_t replica, struct group_write *w, struct wal_group **out)
{
    int rv = w == NULL ? ERR_NOMEM : wal_group_create(host->wal, id, replica, false, &w->write, out);

    if (rv != 0 && w != NULL) {
        write_free(w);
    }
    return rv;
}

int import_begin(struct group_host *host, struct group_import *import)
{
    import->host = host;
    import->log = wal_group_find(host->wal, import->group);
    if (import->log == NULL) {
        return create(host, import->group, import->replica, hard_state_write(host, 0, UNFINISHED_VOTE), &import->log);
    }
    int rv = reset(host, import->group, import->replica, UNFINISHED_VOTE);
    return rv == ERR_NOT_FOUND ? ERR_EXISTS : rv;
}

/* Its replica id is new, so that no record of an earlier attempt counts. */
static int create_side(struct group_import *import, uint64_t id, uint64_t term, uint64_t vote)
{
    struct group_host *host = import->host;
    uint64_t replica = env_random(host->env) | 1;

    return create(host, id, replica, hard_state_write(host, term, vote), &import->side);
}

static int continue_at(struct group_import *import, struct wal_group *log, uint64_t index)
{
    struct group_write *w = write_new(import->host, NULL, 0);

    if (w == NULL) {
        return ERR_NOMEM;
    }
    wal_group_install(import->host->wal, log, index, &w->write);
    return 0;
}

static struct wal_group_info info_of(const struct wal_group *log)
{
    struct wal_group_info info = {0};

    if (log != NULL) {
        wal_group_info(log, &info);
    }
    return info;
}

/* The entries get the next indexes of @log. */
static int append(struct group_import *import, struct wal_group *log, struct entry *const *entries, uint32_t n)
{
    struct group_write *w = write_new(import->host, NULL, n);
    struct wal_group_info info = info_of(log);

    if (w == NULL) {
        return ERR_NOMEM;
    }
    for (uint32_t i = 0; i < n; i++) {
        entries[i]->group = info.group;
        entries[i]->index = info.last_index + 1 + i;
        w->write.entries[i] = entry_acquire(entries[i]);
    }
    w->write.n_entries = n;
    w->write.group = log;
    wal_append(import->host->wal, &w->write);
    return 0;
}

/* @fresh, which may be NULL, takes the place of *@entry. */
static int replace(struct entry **entry, struct entry *fresh)
{
    if (fresh == NULL) {
        return ERR_NOMEM;
    }
    fresh->index = (*entry)->index;
    fresh->term = (*entry)->term;
    fresh->time_ms = (*entry)->time_ms;
    fresh->base_offset = -1;
    entry_release(*entry);
    *entry = fresh;
    return 0;
}

/* ---- the four logs ---- */

static int note_head(struct group_import *import, const struct entry *entry, struct state_head *head)
{
    int rv = state_log_take_head(entry, head);

    if (rv != 0 || head->at.index == 0 || head->at.index >= ENTRY_EXTRACT_INDEX) {
        return rv != 0 ? rv : ERR_MALFORMED;
    }
    import->index = head->at.index;
    import->term = head->at.term;
    import->time_ms = head->time_ms;
    return 0;
}

/* The source's replica ids may mean other replicas here, so the snapshot names the founders instead. */
static int take_head(struct group_import *import, struct entry **entry, uint64_t parts)
{
    struct state_head head;
    int rv = note_head(import, *entry, &head);

    if (rv != 0 || head.at.parts != parts) {
        return rv != 0 ? rv : ERR_MALFORMED;
    }
    head.at.first = 1;
    head.meta.config = import->founders;
    import->config_index = head.meta.config_index;
    import->snapshot_index = import->index;
    import->snapshot_bytes = head.at.bytes;
    rv = replace(entry, state_head_entry(&head));
    return rv != 0 ? rv : continue_at(import, import->log, import->index + 1);
}

static int add_state(struct group_import *import, const struct import_piece *piece)
{
    int rv = import->side != NULL ? 0 : create_side(import, import->group | GROUP_STATE_LOG, 0, 0);

    for (uint32_t i = 0; i < piece->n && rv == 0; i++) {
        piece->entries[i]->term = 1;
        piece->entries[i]->base_offset = -1; /* there is no summary */
        if (import->index != 0) {
            rv = ERR_MALFORMED;
        } else if (piece->entries[i]->kind != STATE_PART) {
            rv = take_head(import, &piece->entries[i], info_of(import->side).last_index + i);
        }
    }
    return rv != 0 ? rv : append(import, import->side, piece->entries, piece->n);
}

/* The term of each entry is the index of the newest head (extract.c). */
static int add_extract(struct group_import *import, const struct import_piece *piece)
{
    uint64_t id = import->group | GROUP_EXTRACT_LOG;
    int rv = 0;

    if (info_of(import->side).group != id) {
        rv = create_side(import, id, 0, 0);
        rv = rv != 0 ? rv : continue_at(import, import->side, ENTRY_EXTRACT_INDEX);
    }
    if (rv != 0) {
        return rv;
    }
    uint64_t next = info_of(import->side).last_index + 1;
    uint64_t head = MAX(wal_group_term(import->side, next - 1), ENTRY_EXTRACT_INDEX - 1);
    for (uint32_t i = 0; i < piece->n; i++) {
        head = piece->entries[i]->kind == EXTRACT_HEAD ? next + i : head;
        piece->entries[i]->term = head;
    }
    return append(import, import->side, piece->entries, piece->n);
}

/* A file whose last part never comes is deleted when the replica starts (sealed.c). */
static int add_sealed(struct group_import *import, const struct import_piece *piece)
{
    if (piece->entries[0]->index == 1 && import->n_sealed < SEALED_FILES_MAX) {
        import->n_sealed++;
        uint64_t id = GROUP_STATE_LOG | (uint64_t)import->n_sealed << GROUP_ID_BITS | import->group;
        int rv = create_side(import, id, piece->sealed_end, piece->sealed_begin);
        if (rv != 0) {
            return rv;
        }
    }
    if (import->n_sealed == 0 || piece->entries[0]->index != info_of(import->side).last_index + 1) {
        return ERR_MALFORMED;
    }
    return append(import, import->side, piece->entries, piece->n);
}

/* Entry 1 names the founders. The source's changes of members become barriers. */
static int replace_change(struct group_import *import, struct entry **entry)
{
    struct entry *fresh = NULL;

    if ((*entry)->index > 1) {
        return MUTANT(IMPORT_KEEPS_MEMBERS) ? 0 : replace(entry, entry_new(ENTRY_BARRIER, NULL, NULL, 0));
    }
    int rv = core_bootstrap_entry(import->group, &import->founders, &fresh);
    return rv != 0 ? rv : replace(entry, fresh);
}

static int note_entry(struct group_import *import, const struct entry *entry)
{
    if (entry->index != import->index + 1 || entry->term < import->term ||
        (entry->index == 1 && entry->kind != ENTRY_CHANGE)) {
        return ERR_MALFORMED;
    }
    import->index++;
    import->term = entry->term;
    import->time_ms = MAX(entry->time_ms, import->time_ms);
    return 0;
}

static int add_entries(struct group_import *import, const struct import_piece *piece)
{
    for (uint32_t i = 0; i < piece->n; i++) {
        struct entry **entry = &piece->entries[i];
        int rv = note_entry(import, *entry);
        if (rv == 0 && (*entry)->kind == ENTRY_CHANGE) {
            rv = replace_change(import, entry);
        }
        if (rv != 0) {
            return rv;
        }
        import->log_bytes += entry_log_bytes((*entry)->length);
        import->new_bytes += entry_log_bytes((*entry)->length);
    }
    return append(import, import->log, piece->entries, piece->n);
}

int import_add(struct group_import *import, const struct import_piece *piece)
{
    if (piece->n == 0) {
        return ERR_MALFORMED;
    }
    switch (piece->log) {
    case IMPORT_STATE:
        return add_state(import, piece);
    case IMPORT_EXTRACT:
        return add_extract(import, piece);
    case IMPORT_SEALED:
        return add_sealed(import, piece);
    default:
        return add_entries(import, piece);
    }
}

/* ---- a later beginning ---- */

int import_skip(struct group_import *import, const struct import_piece *piece)
{
    struct state_head head;
    int rv = 0;

    for (uint32_t i = 0; i < piece->n && rv == 0; i++) {
        if (piece->log == IMPORT_ENTRIES) {
            rv = note_entry(import, piece->entries[i]);
        } else if (import->index != 0) {
            rv = ERR_MALFORMED;
        } else if (piece->entries[i]->kind != STATE_PART) {
            rv = note_head(import, piece->entries[i], &head);
        }
    }
    return rv;
}

/* Takes @entry, which may be NULL. */
static int append_state(struct group_import *import, struct entry *entry)
{
    if (entry == NULL) {
        return ERR_NOMEM;
    }
    entry->term = 1;
    entry->time_ms = import->time_ms;
    entry->base_offset = -1;
    int rv = append(import, import->side, &entry, 1);
    entry_release(entry);
    return rv;
}

/* @bytes are cut into entries of at most @piece_size bytes. An outline's entries begin with the index that it follows.
 */
static int append_pieces(struct group_import *import, uint8_t kind, const uint8_t *bytes, size_t size,
                         size_t piece_size)
{
    size_t prefix_size = kind == STATE_OUTLINE ? sizeof(uint64_t) : 0;
    int rv = 0;

    for (size_t at = 0; (at == 0 || at < size) && rv == 0; at += piece_size) {
        size_t n = MIN(size - at, piece_size);
        struct buf *buf = buf_new(NULL, prefix_size + n);
        struct writer w;
        if (buf == NULL) {
            return ERR_NOMEM;
        }
        writer_init(&w, buf->data, prefix_size + n);
        if (kind == STATE_OUTLINE) {
            writer_u64(&w, import->snapshot_index);
        }
        writer_bytes(&w, bytes + at, n);
        rv = append_state(import, entry_new(kind, buf, buf->data, (uint32_t)w.position));
        buf_release(buf);
    }
    return rv;
}

/* The state after the last entry. @head gets what its head must say. */
static int append_parts(struct group_import *import, const uint8_t *state, size_t size, struct state_head *head)
{
    uint64_t id = import->group | GROUP_STATE_LOG;
    int rv = info_of(import->side).group == id ? 0 : create_side(import, id, 0, 0);

    *head = (struct state_head){
        .at = {.index = import->index, .term = import->term, .bytes = size},
        .meta = {.index = import->index, .term = import->term, .config = import->founders},
        .time_ms = import->time_ms,
    };
    head->at.first = info_of(import->side).last_index + 1;
    head->at.parts = (uint32_t)((size + SNAPSHOT_PART_BYTES - 1) / SNAPSHOT_PART_BYTES);
    head->meta.config_index = MAX(import->config_index, 1);
    return rv != 0 ? rv : append_pieces(import, STATE_PART, state, size, SNAPSHOT_PART_BYTES);
}

static int append_head(struct group_import *import, const struct state_head *head)
{
    import->snapshot_index = head->at.index;
    import->snapshot_bytes = head->at.bytes;
    import->new_bytes = 0;
    return append_state(import, state_head_entry(head));
}

int import_snapshot(struct group_import *import, const uint8_t *state, size_t size)
{
    struct state_head head;
    int rv = append_parts(import, state, size, &head);

    if (rv == 0) {
        rv = append_head(import, &head);
    }
    return rv != 0 ? rv : continue_at(import, import->log, import->index + 1);
}

/* ---- snapshots within the log. Retention can cut it only at one of them ---- */

bool import_wants_snapshot(const struct group_import *import, bool is_last)
{
    uint64_t least_bytes = import->host->params.snapshots.min_bytes;

    least_bytes = least_bytes != 0 ? least_bytes : GROUP_SNAPSHOT_MIN_BYTES;
    least_bytes = is_last ? least_bytes / SNAPSHOT_SHARE : MAX(least_bytes, import->log_bytes / SNAPSHOT_SHARE);
    return import->new_bytes > MAX(least_bytes, import->snapshot_bytes * SNAPSHOT_SHARE);
}

int import_later_snapshot(struct group_import *import, const uint8_t *state, size_t size, const uint8_t *outline,
                          size_t outline_size, size_t item_size)
{
    struct state_head head;
    int rv = append_parts(import, state, size, &head);

    if (rv == 0) {
        rv = append_pieces(import, STATE_OUTLINE, outline, outline_size, GROUP_OUTLINE_BYTES / item_size * item_size);
    }
    return rv != 0 ? rv : append_head(import, &head);
}

int import_sync(struct group_import *import, bool finish, void (*done)(void *data), void *data)
{
    struct group_write *w = finish ? hard_state_write(import->host, import->term, 0) : write_new(import->host, NULL, 0);

    if (w == NULL) {
        return ERR_NOMEM;
    }
    w->write.group = import->log;
    w->deleted = done;
    w->deleted_data = data;
    wal_append(import->host->wal, &w->write);
    return 0;
}
