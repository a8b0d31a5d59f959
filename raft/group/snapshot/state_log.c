/* The state log: a second log in the shard log, beside the group's own, with its snapshots. An encoded state is cut
 * into parts. Each part is an entry, and a head follows them. Directly before the head may be the outline of the
 * group's entries; programs that do not know it pass over it. Writes become durable in order, so a head that can be
 * read proves that the whole state is there. What has no head was left by a crash.
 *
 * Now and then a snapshot has a summary, and the outline of the whole log. A start need not read what is before it. The
 * base offset of each entry is the index of the newest summary. */
#include "raft/group/internal.h"
#include "raft/wal/wal.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/cursor.h"

#define HEAD_VERSION 1
#define HEAD_SIZE_MAX (64 + CORE_CONFIG_ENCODED_MAX)

uint64_t state_log_last(const struct group *g)
{
    struct wal_group_info info = {0};

    if (g->snapshots.log != NULL) {
        wal_group_info(g->snapshots.log, &info);
    }
    return info.last_index;
}

struct entry *side_log_entry(struct group *g, uint8_t kind, const uint8_t *data, size_t size)
{
    struct buf *buf = buf_new(g->host->params.pool, size);
    struct entry *entry;

    if (buf == NULL) {
        return NULL;
    }
    memcpy(buf->data, data, size);
    entry = entry_new(kind, buf, buf->data, (uint32_t)size);
    buf_release(buf);
    return entry;
}

static struct entry *entry_of(struct group *g, uint8_t kind, const uint8_t *data, size_t size)
{
    struct entry *entry = side_log_entry(g, kind, data, size);

    if (entry != NULL) {
        entry->group = g->id | GROUP_STATE_LOG;
        entry->index = state_log_last(g) + 1;
        entry->term = 1;
        entry->time_ms = g->time_ms;
        entry->base_offset = g->snapshots.summary > 0 ? (int64_t)g->snapshots.summary : -1;
    }
    return entry;
}

int state_log_append(struct group *g, uint8_t kind, const uint8_t *data, size_t size,
                     void (*done)(struct wal_write *write))
{
    struct wal *wal = g->host->wal;
    struct entry *entry = entry_of(g, kind, data, size);
    struct group_write *w = entry == NULL ? NULL : write_new(g->host, g, 1);
    int rv;

    if (w == NULL) {
        entry_release(entry);
        return ERR_NOMEM;
    }
    w->write.entries[0] = entry;
    w->write.n_entries = 1;
    w->write.done = done;
    w->write.group = g->snapshots.log;
    if (g->snapshots.log != NULL) {
        wal_append(wal, &w->write);
        return 0;
    }
    /* Its replica id is new, so that no record of an earlier state log of this group counts. */
    rv = wal_group_create(wal, entry->group, env_random(g->host->env) | 1, false, &w->write, &g->snapshots.log);
    if (rv != 0) {
        write_free(w);
    }
    return rv;
}

void side_log_delete(struct group_host *host, uint64_t id)
{
    struct wal_group *log = wal_group_find(host->wal, id);
    struct wal_group_info info;
    struct group_write *w;

    if (log == NULL) {
        return;
    }
    wal_group_info(log, &info);
    if (!info.tombstone) {
        w = write_new(host, NULL, 0);
        if (w == NULL) {
            return; /* the next start deletes it */
        }
        wal_group_delete(host->wal, log, &w->write);
    }
    wal_tombstone_forget(host->wal, id);
}

/* ---- heads ------------------------------------------------------------------------------------------------------ */

/* Returns the size; 0: the configuration cannot be encoded. */
static size_t encode_head(const struct state_head *head, uint8_t out[HEAD_SIZE_MAX])
{
    size_t size = core_config_encoded_size(&head->meta.config);
    struct writer w;
    uint8_t *config;

    writer_init(&w, out, HEAD_SIZE_MAX);
    writer_u64(&w, HEAD_VERSION);
    writer_u64(&w, head->meta.index);
    writer_u64(&w, head->meta.term);
    writer_u64(&w, head->meta.config_index);
    writer_i64(&w, head->time_ms);
    writer_u64(&w, head->at.first);
    writer_u32(&w, head->at.parts);
    writer_u32(&w, (uint32_t)size);
    writer_u64(&w, head->at.bytes);
    config = writer_reserve(&w, size);
    return config == NULL || core_config_encode(&head->meta.config, config, size) != 0 ? 0 : w.position;
}

int state_log_put_head(struct group *g, struct state_head *head, void (*done)(struct wal_write *write))
{
    uint8_t out[HEAD_SIZE_MAX];
    size_t size = encode_head(head, out);

    if (size == 0) {
        return ERR_INVALID;
    }
    head->at.head = state_log_last(g) + 1;
    return state_log_append(g, STATE_HEAD, out, size, done);
}

struct entry *state_head_entry(const struct state_head *head)
{
    uint8_t out[HEAD_SIZE_MAX];
    size_t size = encode_head(head, out);
    struct buf *buf = size == 0 ? NULL : buf_new(NULL, size);
    struct entry *entry;

    if (buf == NULL) {
        return NULL;
    }
    memcpy(buf->data, out, size);
    entry = entry_new(STATE_HEAD, buf, buf->data, (uint32_t)size);
    buf_release(buf);
    return entry;
}

int state_log_take_head(const struct entry *entry, struct state_head *head)
{
    const uint8_t *config;
    struct cursor c;
    uint64_t version;
    uint32_t size;

    cursor_init(&c, entry->data, entry->length);
    version = cursor_u64(&c);
    head->meta.index = head->at.index = cursor_u64(&c);
    head->meta.term = head->at.term = cursor_u64(&c);
    head->meta.config_index = cursor_u64(&c);
    head->time_ms = cursor_i64(&c);
    head->at.first = cursor_u64(&c);
    head->at.parts = cursor_u32(&c);
    size = cursor_u32(&c);
    head->at.bytes = cursor_u64(&c);
    head->at.head = entry->index;
    head->at.log_bytes = 0;
    head->at.taken_ms = 0;
    config = cursor_bytes(&c, size);
    if (config == NULL || cursor_left(&c) > 0 || head->at.parts == 0) {
        return ERR_MALFORMED;
    }
    return version > HEAD_VERSION ? ERR_VERSION : core_config_decode(config, size, &head->meta.config);
}

/* ---- outlines --------------------------------------------------------------------------------------------------- */

int state_log_put_outline(struct group *g, uint64_t after, const uint8_t *bytes, size_t size)
{
    uint8_t out[sizeof(after) + GROUP_OUTLINE_BYTES];
    struct writer w;

    assert(size <= GROUP_OUTLINE_BYTES);
    writer_init(&w, out, sizeof(out));
    writer_u64(&w, after);
    writer_bytes(&w, bytes, size);
    return state_log_append(g, STATE_OUTLINE, out, w.position, state_log_written);
}

int state_log_take_outline(const struct entry *entry, uint64_t *after, const uint8_t **bytes, size_t *size)
{
    struct cursor c;

    cursor_init(&c, entry->data, entry->length);
    *after = cursor_u64(&c);
    *size = cursor_left(&c);
    *bytes = cursor_bytes(&c, *size);
    return cursor_failed(&c) ? ERR_MALFORMED : 0;
}

/* ---- summaries -------------------------------------------------------------------------------------------------- */

#define RUNG_SIZE 44

int state_log_put_summary(struct group *g)
{
    uint8_t out[LADDER_MAX * RUNG_SIZE];
    struct writer w;

    writer_init(&w, out, sizeof(out));
    for (uint32_t i = 0; i < g->snapshots.n; i++) {
        const struct group_snapshot *at = &g->snapshots.ladder[i];
        writer_u64(&w, at->index);
        writer_u64(&w, at->term);
        writer_u64(&w, at->first);
        writer_u64(&w, at->head);
        writer_u32(&w, at->parts);
        writer_u64(&w, at->bytes);
    }
    assert(!writer_failed(&w));
    g->snapshots.summary_debt = w.position * SUMMARY_SHARE;
    return state_log_append(g, STATE_PART, out, w.position, state_log_written);
}

int state_log_take_summary(struct group *g, const struct entry *entry)
{
    struct wal_group_info states;
    struct wal_group_info info;
    struct cursor c;
    int rv = 0;

    wal_group_info(g->snapshots.log, &states);
    wal_group_info(g->wal, &info);
    cursor_init(&c, entry->data, entry->length);
    while (cursor_left(&c) >= RUNG_SIZE && rv == 0) {
        struct group_snapshot at = {.index = cursor_u64(&c)};
        at.term = cursor_u64(&c);
        at.first = cursor_u64(&c);
        at.head = cursor_u64(&c);
        at.parts = cursor_u32(&c);
        at.bytes = cursor_u64(&c);
        /* A later snapshot of the same index may have taken its place. Then its parts are gone. */
        if (at.first >= states.first_index &&
            (at.index + 1 == info.first_index || at.term == wal_group_term(g->wal, at.index))) {
            rv = ladder_add(&g->snapshots, &at);
        }
    }
    return rv;
}
