/* The state must learn which of the extract's transactions were aborted. The note usually lists them. If they are too
 * many, they are found by their markers, because a plain pass keeps every batch. */
#include "node/shard/partition/partition_recover.h"

#include <stdlib.h>
#include <sys/param.h>

#include "node/fsm/partition/transactions.h"
#include "node/shard/partition/partition_internal.h"
#include "proto/base/mutant.h"
#include "proto/record/record_marker.h"
#include "raft/wal/wal.h"

/* It belongs to the partition, so a command that is repeated after a timeout goes on where the first one is. */
struct marker_scan {
    uint64_t head;       /* of the extract that it reads */
    int64_t begin;       /* earlier offsets are compacted, or the state knows their transactions */
    uint64_t next;       /* the entry to read; 0: all are read */
    uint64_t singly_end; /* entries before it are read one by one, because one of them is corrupt */
    struct transactions *found;
};

static void require_memory(const struct partition *p, bool has_memory)
{
    if (!has_memory) {
        env_fatal(p->replica.shard->env, "out of memory while recovering a group");
    }
}

void partition_recover_free(struct partition *p)
{
    if (p->marker_scan != NULL) {
        transactions_free(p->marker_scan->found);
        free(p->marker_scan);
        p->marker_scan = NULL;
    }
}

static void begin_scan(struct partition *p)
{
    const struct batch_index *b = &p->index;
    int64_t compacted = MAX(b->extract.compacted, MIN(b->extract.front.compacted, b->extract.front.end));
    struct marker_scan *scan = malloc(sizeof *scan);

    require_memory(p, scan != NULL);
    *scan = (struct marker_scan){.head = group_extract(p->replica.group)->end,
                                 .begin = MAX(compacted, partition_fsm_last_stable(p->fsm)),
                                 .found = transactions_new()};
    require_memory(p, scan->found != NULL);
    for (size_t i = 0; i < batch_index_log_begin(b) && (i == 0 || b->parts[i].base_offset <= scan->begin); i++) {
        scan->next = b->parts[i].index;
    }
    p->marker_scan = scan;
}

static int scan_entry(struct marker_scan *scan, const struct entry *entry)
{
    struct record_batch_header h;
    struct record_marker marker;

    if (entry->kind != ENTRY_BATCH || record_batch_peek(entry->data, entry->length, &h) != 0 ||
        h.base_offset < scan->begin || !record_batch_is_transactional(&h)) {
        return 0;
    }
    if (!record_batch_is_control(&h)) {
        return transactions_begin(scan->found, &(struct transaction){h.producer_id, .first_offset = h.base_offset});
    }
    if (record_marker_read(entry->data, entry->length, &marker) != 0) {
        return 0; /* another kind of control batch, from a mirror's source */
    }
    return transactions_end(scan->found, h.producer_id, marker.commit, h.base_offset);
}

/* The offsets of the extract's front come before those of its rest. */
static void advance(struct partition *p, uint32_t n)
{
    const struct group_extract *x = group_extract(p->replica.group);
    struct marker_scan *scan = p->marker_scan;

    scan->next += n;
    if (scan->next == x->end) {
        scan->next = x->rest_first;
        scan->singly_end = 0;
    } else if (scan->next == x->rest_end) {
        scan->next = 0;
    }
}

static bool is_awaited(const struct partition *p, const struct wal_read *read)
{
    return p->marker_scan != NULL && p->marker_scan->next == read->first;
}

static void take_entries(struct partition *p, struct wal_read *read)
{
    bool counts = p != NULL && is_awaited(p, read);

    for (uint32_t i = 0; i < read->n; i++) {
        if (counts) {
            require_memory(p, scan_entry(p->marker_scan, read->entries[i]) == 0);
        }
        entry_release(read->entries[i]);
    }
    free((void *)read->entries);
    if (counts) {
        advance(p, read->n);
    }
}

static void read_done(struct wal_read *read, int status)
{
    struct replica_force *f = container_of(read, struct replica_force, read);
    struct partition *p = partition_find(f->op.shard, f->force.group);
    bool counts = p != NULL && is_awaited(p, read);
    bool is_damaged = counts && (status == ERR_CORRUPT || status == ERR_IO);

    f->error = p == NULL ? ERR_SHUTDOWN : 0;
    if (status == 0) {
        take_entries(p, read);
    } else if (is_damaged && read->n_max > 1) {
        p->marker_scan->singly_end = read->first + read->n_max;
    } else if (is_damaged && f->salvages) {
        advance(p, 1);
    } else if (counts) {
        group_suspect(p->replica.group, read); /* then the operator is told of the damage, and can accept it */
        partition_recover_free(p);
        f->error = status;
    }
    if (f->error != 0) {
        shard_op_complete(&f->op);
    } else {
        f->op.run(f->op.shard, &f->op);
    }
}

bool partition_prepare_skip(struct replica *r, struct replica_force *f)
{
    struct partition *p = container_of(r, struct partition, replica);
    const struct group_extract *x = group_extract(r->group);

    if (p->marker_scan != NULL && p->marker_scan->head != x->end) {
        partition_recover_free(p);
    }
    if (p->marker_scan == NULL && p->index.extract.omits_aborted && !MUTANT(RECOVERY_IGNORES_MARKERS)) {
        begin_scan(p);
    }
    while (p->marker_scan != NULL && p->marker_scan->next != 0) {
        uint64_t next = p->marker_scan->next;
        uint64_t n = next < p->marker_scan->singly_end ? 1 : group_extract_run_end(x, next) - next;
        f->read = (struct wal_read){.group = r->id | GROUP_EXTRACT_LOG,
                                    .first = next,
                                    .n_max = (uint32_t)MIN(n, WAL_READ_ENTRIES_MAX),
                                    .bytes_max = COMPACTOR_STEP_BYTES,
                                    .done = read_done};
        if (!wal_read(r->shard->wal, &f->read)) { /* the group of a damaged replica would refuse it */
            return false;
        }
        take_entries(p, &f->read);
    }
    return true;
}

void partition_skip_to_extract(struct replica *r)
{
    struct partition *p = container_of(r, struct partition, replica);
    const struct group_extract *x = group_extract(r->group);
    const struct marker_scan *scan = p->marker_scan;
    struct aborted_transaction listed;
    size_t n = 0;

    if (p->index.extract.end <= partition_fsm_high_watermark(p->fsm)) {
        return;
    }
    partition_fsm_skip(p->fsm, p->index.extract.end, p->index.extract.bytes_end);
    const struct aborted_transaction *found = scan != NULL ? transactions_aborted(scan->found, &n) : NULL;
    for (size_t i = 0; i < n; i++) {
        require_memory(p, partition_fsm_skip_aborted(p->fsm, &found[i]) == 0);
    }
    for (uint64_t i = 0; batch_index_note_aborted(x->note, x->note_size, i, &listed); i++) {
        if (scan != NULL) { /* the stable offsets of the others count from its first batch */
            listed.first_offset = transactions_offset(scan->found, listed.producer_id);
        }
        if (listed.first_offset >= 0) {
            require_memory(p, partition_fsm_skip_aborted(p->fsm, &listed) == 0);
        }
    }
}
