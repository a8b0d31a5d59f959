#include "tests/sim/oracle/oracle_erasure.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/metadata/metadata_fsm.h"
#include "node/fsm/once/once_state.h"
#include "node/fsm/partition/erasure.h"
#include "node/fsm/queue/queue.h"
#include "node/shard/partition/partition_internal.h"
#include "raft/group/internal.h"
#include "raft/wal/wal_internal.h"
#include "tests/sim/oracle/oracle_check.h"
#include "tests/sim/oracle/oracle_history.h"
#include "tests/sim/world/bucket.h"
#include "tests/sim/world/search.h"

#define WATCHED_MAX 64

/* A marker that must disappear. */
struct deleted {
    uint64_t marker;
    const char *what;
    uint64_t group;  /* the only partition of its topic; 0: none */
    uint64_t index;  /* the metadata's commit index at the deletion: later rounds cover it */
    int64_t once_ms; /* of the deletion, if it is a hash of once.by; else 0 */
    UT_hash_handle hh;
};

/* The markers of the record at the same position of the partition's history. */
struct watched_record {
    uint64_t key;
    uint64_t value; /* 0: a tombstone */
    uint64_t once_hash;
    bool is_deleted;
    bool has_deleted_key;
};

struct watched {
    uint64_t group;
    bool compacts;
    bool exists;
    bool is_purged;
    uint64_t index; /* the committed entries up to here are taken */
    struct partition_fsm *fsm;
    struct watched_record *records;
    uint64_t capacity;
    size_t n;
    uint64_t hashes[ERASE_PENDING_REQUESTS_MAX]; /* one of each pending request */
};

struct oracle_erasure {
    struct watched *watched[WATCHED_MAX];
    unsigned n;
    struct deleted *deleted;
    uint64_t group;                /* whose deletions are being noted */
    bool prefixes[UINT16_MAX + 1]; /* the first two bytes of the deleted markers */
};

void oracle_erasure_open(struct oracle *o)
{
    o->erasure = calloc(1, sizeof *o->erasure);
    assert(o->erasure != NULL);
}

void oracle_erasure_close(struct oracle *o)
{
    struct deleted *d = o->erasure->deleted;

    HASH_CLEAR(hh, o->erasure->deleted);
    while (d != NULL) {
        struct deleted *next = d->hh.next;
        free(d);
        d = next;
    }
    for (unsigned i = 0; i < o->erasure->n; i++) {
        partition_fsm_free(o->erasure->watched[i]->fsm);
        free(o->erasure->watched[i]->records);
        free(o->erasure->watched[i]);
    }
    free(o->erasure);
    o->erasure = NULL;
}

static struct watched *find_watched(const struct oracle *o, uint64_t group)
{
    for (unsigned i = 0; o->erasure != NULL && i < o->erasure->n; i++) {
        if (o->erasure->watched[i]->group == group) {
            return o->erasure->watched[i];
        }
    }
    return NULL;
}

void oracle_erasure_watch(struct oracle *o, uint64_t group, bool compacts)
{
    if (find_watched(o, group) == NULL) {
        struct watched *w = calloc(1, sizeof *w);
        assert(w != NULL && o->erasure->n < WATCHED_MAX);
        w->group = group;
        w->compacts = compacts;
        w->fsm = oracle_first_state(o);
        o->erasure->watched[o->erasure->n++] = w;
    }
}

/* ---- what was deleted -------------------------------------------------------------------------------------------- */

static uint64_t marker_at(const uint8_t *bytes)
{
    uint64_t marker;

    memcpy(&marker, bytes, sizeof marker);
    return marker;
}

static struct deleted *find_deleted(const struct oracle *o, uint64_t marker)
{
    struct deleted *d = NULL;

    HASH_FIND(hh, o->erasure->deleted, &marker, sizeof marker, d);
    return d;
}

static void note_deleted(struct oracle *o, uint64_t marker, const char *what, int64_t once_ms)
{
    struct deleted *d = find_deleted(o, marker);

    if (marker == 0) {
        return;
    }
    if (d == NULL) {
        d = calloc(1, sizeof *d);
        assert(d != NULL);
        d->marker = marker;
        HASH_ADD(hh, o->erasure->deleted, marker, sizeof d->marker, d);
    }
    d->what = what;
    d->group = o->erasure->group;
    d->index = oracle_committed(o, METADATA_GROUP);
    d->once_ms = once_ms;
    o->erasure->prefixes[(uint16_t)marker] = true;
}

void oracle_erasure_deleted(struct oracle *o, uint64_t marker, const char *what)
{
    note_deleted(o, marker, what, 0);
}

static void delete_record(struct oracle *o, struct watched_record *r, const char *what, int64_t time_ms)
{
    if (!r->is_deleted) {
        r->is_deleted = true;
        note_deleted(o, r->value, what, 0);
        note_deleted(o, r->once_hash, "the hash that once.by has of a deleted record", time_ms);
    }
}

static void take_batch(struct oracle *o, struct watched *w, const struct entry *entry)
{
    const struct once_state *once = once_state_of(w->fsm);
    struct record_iter it;
    struct record record;
    int rv = record_iter_init(&it, entry->data, entry->length, oracle_real_scratch(o));

    assert(rv == 0);
    while (!record_batch_is_control(&it.batch) && record_iter_next(&it, &record)) {
        struct deleted *key = find_deleted(o, marker_at(record.key + 1));
        struct once_value value;
        w->records = oracle_grow(w->records, &w->capacity, w->n, sizeof *w->records);
        w->records[w->n++] = (struct watched_record){
            .key = marker_at(record.key + 1),
            .value = record.value_length < 0 ? 0 : marker_at(record.value),
            .once_hash = once != NULL && once_hash(&once->rule, once->secret, &record, &value) ? value.hash[0] : 0};
        if (key != NULL) {
            key->index = UINT64_MAX; /* a request has come late */
        }
    }
}

/* What the entries up to w->index have deleted. The last of them has the time @time_ms. */
static void find_deletions(struct oracle *o, struct watched *w, int64_t time_ms)
{
    const struct history *h = oracle_history(o, w->group);

    assert(h->n == w->n);
    for (size_t at = 0; at < w->n; at++) {
        const struct history_record *real = &h->records[at];
        struct watched_record *r = &w->records[at];
        if (real->offset < h->log_start) {
            delete_record(o, r, "a record before the log start", time_ms);
        } else if (real->erasure != NULL) {
            delete_record(o, r, "a record whose key was erased", time_ms);
        } else if (w->compacts && real->replaced_at != INT64_MAX) {
            delete_record(o, r, "a value that was replaced", 0);
        }
        if (w->compacts && real->is_tombstone && real->fate == HISTORY_COMMITTED && real->key->last == at + 1 &&
            !r->has_deleted_key) {
            r->has_deleted_key = true;
            note_deleted(o, r->key, "the key of a tombstone", 0);
        }
    }
}

/* @n_before requests were pending before the command. */
static void take_command(struct oracle *o, struct watched *w, uint32_t n_before)
{
    const struct partition_erasure *e = partition_fsm_erasure(w->fsm);

    for (uint32_t i = 0; i + e->n_requests < n_before; i++) {
        note_deleted(o, w->hashes[i], "the hash of a key that was erased", 0);
    }
    for (uint32_t i = 0; i < e->n_requests; i++) {
        w->hashes[i] = e->requests[i].keys.hashes[0].words[0];
    }
    /* Before this offset, retention or compaction may have removed them first. */
    int64_t removed_end = MAX(partition_fsm_log_start(w->fsm), partition_fsm_marks(w->fsm)->end);
    queues_for_each (q, partition_fsm_queues(w->fsm)) {
        ORACLE_CHECK(o, (int64_t)q->lost <= removed_end - o->first_offset,
                     "erasure: a queue of group %" PRIu64 " counts erased records as lost", w->group);
    }
}

static void catch_up(struct oracle *o, struct watched *w)
{
    const struct seen_group *g = oracle_group(o, w->group);

    if (w->index == g->n_committed) {
        return;
    }
    while (w->index < g->n_committed) {
        w->index = index_after(g, w->index);
        struct entry *entry = oracle_committed_entry(g, w->index);
        uint32_t n_requests = partition_fsm_erasure(w->fsm)->n_requests;
        int rv = partition_fsm_apply(w->fsm, entry);
        assert(rv == 0);
        if (entry->kind == ENTRY_BATCH) {
            take_batch(o, w, entry);
        } else if (entry->kind == ENTRY_COMMAND) {
            take_command(o, w, n_requests);
        }
        entry_release(entry);
    }
    find_deletions(o, w, committed_at(g, w->index)->entry->time_ms);
}

void oracle_erasure_follow(struct oracle *o, const struct metadata_fsm *m)
{
    for (unsigned i = 0; i < o->erasure->n; i++) {
        struct watched *w = o->erasure->watched[i];
        bool exists = metadata_fsm_partition_of_group(m, w->group) != NULL;
        o->erasure->group = w->group;
        catch_up(o, w);
        w->is_purged = w->is_purged || (w->exists && !exists);
        w->exists = w->exists || exists;
        for (size_t at = 0; w->is_purged && at < w->n; at++) {
            delete_record(o, &w->records[at], "a record of a purged topic", 0);
        }
    }
    o->erasure->group = 0;
}

bool oracle_is_erased(struct oracle *o, uint64_t group, int64_t offset)
{
    const struct history *h = oracle_history(o, group);
    size_t at = history_find(h, offset);

    return at < h->n && h->records[at].offset == offset && h->records[at].erasure != NULL;
}

/* ---- judging ----------------------------------------------------------------------------------------------------- */

void oracle_erasure_check_replica(struct oracle *o, const struct partition *p)
{
    const struct compactor *c = &shard_partitions(p->replica.shard)->compactor;

    if (p->replica.ready) {
        ORACLE_CHECK(o, p->index.extract.end <= partition_fsm_last_stable(p->fsm),
                     "erasure: the extract of group %" PRIu64 " has an open transaction", p->replica.id);
    }
    /* A copy from the leader takes the ticket, and the pass then writes nothing. */
    bool is_passing = c->partition == p && c->ticket == p->replica.group->extracts.ticket;

    if (is_passing && p->plain_end > 0 && c->written_bytes == 0 && p->settings.compaction.segment_bytes == 0) {
        ORACLE_CHECK_RARE("few runs replace their extracts whole", o,
                          (int64_t)p->replica.shard->wal->account.extract_bytes >=
                              compactor_copy_bytes(p, p->plain_end),
                          "erasure: no room is kept for the plain pass of group %" PRIu64, p->replica.id);
    }
}

void oracle_erasure_read(struct oracle *o, uint64_t group, int64_t offset, const uint8_t *bytes, size_t size)
{
    struct holding holding = {.who = "a reader of uncommitted records", .next = offset};
    struct history *h = oracle_history(o, group);

    for (size_t at = 0; at < size;) {
        struct record_batch_header batch = holding_add(o, h, &holding, bytes + at, size - at);
        ORACLE_CHECK(o, record_batch_offset_next(&batch) <= h->group->high_watermark,
                     "erasure: group %" PRIu64 " returns a batch that is not committed", group);
        holding_end(o, h, &holding, record_batch_offset_next(&batch));
        at += batch.size;
    }
    o->counts.erasure_judged += size > 0;
}

struct search {
    struct oracle *oracle;
    const struct metadata_erasure *erasure;
    const ErasureRound *round;
    struct sim_node *node;
};

static bool is_covered(const struct search *s, const struct deleted *d)
{
    return d->index < s->round->id && (d->once_ms == 0 || d->once_ms < s->round->once_ms) &&
           metadata_erasure_covers(s->erasure, d->group, s->round);
}

/* The first marker that the round should have removed, at *@position. NULL: there is none. */
static const struct deleted *search_bytes(const struct search *s, const uint8_t *bytes, size_t size, size_t *position)
{
    const bool *prefixes = s->oracle->erasure->prefixes;

    for (size_t i = 0; i + sizeof(uint64_t) <= size; i++) {
        unsigned prefix = bytes[i] | (unsigned)bytes[i + 1] << 8;
        const struct deleted *d =
            prefix != 0 && prefixes[prefix] ? find_deleted(s->oracle, marker_at(bytes + i)) : NULL;
        if (d != NULL && is_covered(s, d)) {
            *position = i;
            return d;
        }
    }
    return NULL;
}

static void search_file(void *data, const struct sim_content *content)
{
    const struct search *s = data;
    size_t position = 0;
    const struct deleted *d = search_bytes(s, content->bytes, content->size, &position);

    s->oracle->counts.erasure_frames += content->depth > 0 && strstr(content->name, "/pack-") != NULL;
    ORACLE_CHECK(s->oracle, d == NULL, "erasure: round %" PRIu64 " is complete, but %s:%s has %s at position %zu%s",
                 s->round->id, sim_node_host(s->node), content->name, d->what, position,
                 content->depth > 0 ? " of a zstd frame" : "");
}

static void search_object(void *data, const struct sim_content *content)
{
    const struct search *s = data;
    size_t position = 0;
    const struct deleted *d = search_bytes(s, content->bytes, content->size, &position);

    ORACLE_CHECK_WITH(backup, s->oracle, d == NULL,
                      "erasure: round %" PRIu64 " is complete, but the object %s has %s at position %zu%s",
                      s->round->id, content->name, d->what, position, content->depth > 0 ? " of a zstd frame" : "");
}

void oracle_erasure_search(struct oracle *o, const struct metadata_erasure *e, struct sim_node *node)
{
    struct search s = {o, e, node != NULL ? &e->disks : &e->bucket, node};

    o->counts.erasure_judged++;
    const struct deleted *covered = o->erasure->deleted;
    while (covered != NULL && !is_covered(&s, covered)) {
        covered = covered->hh.next;
    }
    if (covered == NULL) {
        return; /* a search for nothing must not count as a check */
    }
    o->counts.erasure_searches++;
    if (node != NULL) {
        sim_search_files(node, "/", search_file, &s);
    }
    for (size_t i = 0; node == NULL && i < sim_bucket_size(o->world); i++) {
        const struct sim_bucket_object *object = sim_bucket_at(o->world, i);
        sim_search(&(struct sim_content){object->key, object->data, object->size, 0}, search_object, &s);
    }
}
