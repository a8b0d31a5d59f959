/* Compaction, and the plain passes of erasure: every extract and every reader has the newest value of each key, and no
 * deleted key comes back. oracle_history.h says what that is. */
#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "node/fsm/partition/partition_tier.h"
#include "node/shard/partition/partition_extract.h"
#include "node/shard/partition/partition_internal.h"
#include "raft/group/internal.h"
#include "raft/wal/wal_internal.h"
#include "tests/sim/oracle/oracle_erasure.h"
#include "tests/sim/oracle/oracle_history.h"
#include "tests/sim/oracle/stored_entry.h"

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

/* NULL: the entry is damaged. */
static struct entry *peek_entry(const struct wal_index *index, uint64_t i, bool is_rotten)
{
    if ((*wal_index_page(index, i))->chunks == NULL && is_rotten) {
        return NULL; /* the node itself must find out whether that page can be read */
    }
    return stored_entry_read(index, i);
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
    struct holding holding = {.who = "an extract",
                              .next = h->local_start,
                              .committed_end = p->index.extract.compacted,
                              .unique_end = p->index.extract.compacted,
                              .erased = is_member(r) ? LACKS_DONE_ERASURES : MAY_HAVE_ERASED};

    for (uint64_t n = 0; n < x->end - x->first + x->rest_end - x->rest_first; n++) {
        uint64_t i = x->first + n < x->end ? x->first + n : x->rest_first + (x->first + n - x->end);
        /* The heads that a pass or a merge writes on its way still name a damaged entry that it has not reached. */
        bool is_rotten = o->rotten[r->key.node] || (i >= r->rotted_first && i <= r->rotted_last);
        struct entry *entry = peek_entry(&g->extracts.log->index, i, is_rotten);
        if (entry == NULL && !is_rotten) {
            oracle_violation(o, "group %" PRIu64 ": the extract of node %" PRIu64 " is damaged, but its disk is not",
                             g->id, r->key.node + 1);
        }
        if (entry == NULL) {
            o->counts.compaction_skipped++;
            return;
        }
        if (entry->kind == ENTRY_BATCH) {
            (void)holding_add(o, h, &holding, entry->data, entry->length);
        }
        entry_release(entry);
    }
    holding_end(o, h, &holding, p->index.extract.end);
    o->counts.compaction_judged++;
    o->counts.extracts++;
    o->counts.half_extracts += x->rest_end != 0;
    o->counts.resumed_extracts += x->rest_end != 0 && p->merge == NULL &&
                                  shard_partitions(p->replica.shard)->compactor.head_ms == 0;
}

/* Of the entries [begin, end), without the largest one: a segment may end with a batch of any size. */
static uint64_t bytes_between(const struct wal_group *log, uint64_t begin, uint64_t end)
{
    uint64_t largest = 0;
    uint64_t bytes = 0;

    for (uint64_t i = begin; i < end; i++) {
        bytes += wal_group_length(log, i);
        largest = MAX(largest, wal_group_length(log, i));
    }
    return bytes - largest;
}

/* A page of the index that is not in memory gives each entry its average length, to which the large heads add. So the
 * pages are read before a violation is reported, except from a rotten disk: the node itself must find that out. */
static bool really_exceeds(const struct wal_group *log, uint64_t begin, uint64_t end, uint64_t limit, bool is_rotten)
{
    for (uint64_t i = begin; i < end; i++) {
        struct wal_page *page = *wal_index_page(&log->index, i);
        if (page != NULL && page->chunks == NULL && (is_rotten || wal_page_need(log->index.wal, page) != 0)) {
            return false;
        }
    }
    return bytes_between(log, begin, end) > limit;
}

/* Beside its live records, an extract log has at most two segments: of a pass, or of what retention has deleted. Only a
 * backup may keep more, and a copy from another member, for as long as there is room. */
static void check_bytes(struct oracle *o, struct seen_replica *r, const struct group *g, const struct partition *p)
{
    const struct group_extracts *x = &g->extracts;
    uint64_t limit = 2 * (uint64_t)partition_segment_bytes(p, batch_index_bytes(&p->index));
    bool passes = shard_partitions(p->replica.shard)->compactor.partition == p;
    int64_t start = partition_fsm_local_start(p->fsm);
    struct wal_group_info log;

    if (x->log == NULL || g->state != GROUP_OPEN) {
        return;
    }
    wal_group_info(x->log, &log);
    uint64_t end = log.last_index + 1;
    bool is_rotten = o->rotten[r->key.node];
    if (passes && shard_partitions(p->replica.shard)->compactor.ticket == x->ticket &&
        bytes_between(x->log, end - extract_added(g), end) > limit &&
        really_exceeds(x->log, end - extract_added(g), end, limit, is_rotten)) {
        oracle_violation(o, "compaction: a pass of group %" PRIu64 " has written two segments without a head", g->id);
    }
    bool is_kept = passes || x->now.rest_end != 0 || x->ending || p->retention_due || install_merges(g) ||
                   !list_empty(&g->kept_link);
    uint64_t live_first = batch_index_log_begin(&p->index) > 0 ? p->index.parts[0].index : x->now.end;
    if (is_kept || bytes_between(x->log, log.first_index, live_first) <= limit) {
        r->excess_start = 0;
    } else if (r->excess_start == 0) {
        r->excess_start = start + 1;
    } else if (r->excess_start <= start && really_exceeds(x->log, log.first_index, live_first, limit, is_rotten)) {
        oracle_violation(o, "retention: the extract of group %" PRIu64 " keeps two segments of deleted records", g->id);
    }
}

void oracle_follow_keys(struct oracle *o, struct seen_replica *r, const struct group *g, const struct partition *p)
{
    const struct group_extract *x = &g->extracts.now;

    if (o->erasure != NULL && p != NULL) {
        oracle_erasure_check_replica(o, p);
    }
    if (p != NULL) {
        check_bytes(o, r, g, p);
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
