/* Compaction, and the plain passes of erasure: every extract and every reader has the newest value of each key, and no
 * deleted key comes back. oracle_history.h says what that is. */
#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "node/shard/partition/partition_internal.h"
#include "raft/group/internal.h"
#include "raft/wal/wal_internal.h"
#include "tests/sim/oracle/oracle_erasure.h"
#include "tests/sim/oracle/oracle_history.h"
#include "tests/sim/world/impl.h"

void oracle_keys_read(struct oracle *o, const uint8_t *bytes, size_t size, int64_t begin, int64_t end)
{
    struct holding holding = {.who = "a reader", .next = begin, .committed_end = INT64_MAX};
    struct history *h = oracle_history(o, o->keys->id);

    for (size_t at = 0; at < size;) {
        at += holding_add(o, h, &holding, bytes + at, size - at).size;
    }
    holding_end(o, h, &holding, end);
    o->counts.compaction_judged++;
}

int64_t oracle_keys_end(struct oracle *o)
{
    return o->keys == NULL ? 0 : o->keys->high_watermark;
}

/* Looks at the disk without a read, which could fail and would take time. The caller frees the result, which begins
 * with the entry's header. NULL: the entry is damaged. */
static uint8_t *peek_entry(const struct wal_index *index, uint64_t i, bool is_rotten, uint32_t *length)
{
    struct wal_page *page = *wal_index_page(index, i);
    struct entry header;

    if (page->chunks == NULL && (is_rotten || wal_page_need(index->wal, page) != 0)) {
        return NULL; /* the node itself must find out whether that page can be read */
    }
    struct wal_item item = *wal_index_at(index, i);
    const struct env_file *file = index->wal->slots[item.file]->file;
    size_t size = ENTRY_HEADER_SIZE + item.length;
    uint8_t *bytes = malloc(size);
    assert(bytes != NULL);
    *length = item.length;
    if (sim_disk_read(file->inode, bytes, size, item.position + WAL_ENTRY_OVERHEAD - ENTRY_HEADER_SIZE,
                      file->flags & ENV_OPEN_DIRECT) == size &&
        entry_decode_header(bytes, &header) == 0 && header.index == i && header.length == item.length) {
        header.data = bytes + ENTRY_HEADER_SIZE;
        if (entry_intact(&header)) {
            return bytes;
        }
    }
    free(bytes);
    return NULL;
}

static bool is_member(const struct seen_replica *r)
{
    for (uint32_t i = 0; i < r->group->n_members; i++) {
        if (r->group->members[i] == r->replica) {
            return true;
        }
    }
    return false;
}

static void check_extract(struct oracle *o, const struct seen_replica *r, const struct group *g,
                          const struct partition *p)
{
    const struct group_extract *x = &g->extracts.now;
    struct history *h = oracle_history(o, g->id);
    bool is_rotten = o->rotten[r->key.node] || x->end == r->rotted_extract;
    struct holding holding = {.who = "an extract",
                              .next = h->local_start,
                              .committed_end = p->index.extract.compacted,
                              .unique_end = p->index.extract.compacted,
                              .erased = is_member(r) ? LACKS_DONE_ERASURES : MAY_HAVE_ERASED};

    for (uint64_t i = x->first; i < x->end; i++) {
        uint32_t length = 0;
        uint8_t *bytes = peek_entry(&g->extracts.log->index, i, is_rotten, &length);
        if (bytes == NULL && !is_rotten) {
            oracle_violation(o, "group %" PRIu64 ": the extract of node %" PRIu64 " is damaged, but its disk is not",
                             g->id, r->key.node + 1);
        }
        if (bytes == NULL) {
            o->counts.compaction_skipped++;
            return;
        }
        (void)holding_add(o, h, &holding, bytes + ENTRY_HEADER_SIZE, length);
        free(bytes);
    }
    holding_end(o, h, &holding, p->index.extract.end);
    o->counts.compaction_judged++;
    o->counts.extracts++;
}

void oracle_follow_keys(struct oracle *o, struct seen_replica *r, const struct group *g, const struct partition *p)
{
    const struct group_extract *x = &g->extracts.now;

    if (o->erasure != NULL && p != NULL) {
        oracle_erasure_check_replica(o, p);
    }
    if (p == NULL || (p->settings.compaction.segment_bytes == 0 && x->index == 0)) {
        return;
    }
    if (r->group->imported) { /* its history is in another cluster, with which oracle_restore.c compares it */
        o->counts.compaction_skipped += x->index != 0 && r->extract != x->end + r->session;
        r->extract = x->end + r->session;
        return;
    }
    const struct history *h = oracle_history(o, g->id);
    int64_t start = MAX(h->log_start, h->local_start);
    int64_t cleaned = MAX(x->mark, start);
    size_t at = history_find(h, MAX(p->index.extract.end, start));
    if (at < h->n && h->records[at].entry->key.index < core_first(g->core)) {
        oracle_violation(o, "compaction: node %" PRIu64 " has offset %" PRId64 " neither in its log nor in its extract",
                         r->key.node + 1, h->records[at].offset);
    }
    if (partition_fsm_marks(p->fsm)->cleaned > cleaned) {
        oracle_violation(o,
                         "compaction: tombstones before offset %" PRId64 " may go, but node %" PRIu64
                         " has cleaned only up to %" PRId64,
                         partition_fsm_marks(p->fsm)->cleaned, r->key.node + 1, cleaned);
    }
    if (x->index != 0 && r->extract != x->end + r->session) {
        r->extract = x->end + r->session;
        check_extract(o, r, g, p);
    }
}
