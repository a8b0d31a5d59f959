/* Whether the indexes of a restore point fit each other (I13). A restore would show a wrong cut only if clients
 * happened to do the right thing within a millisecond. So this checks the order of events that rules such harm out:
 *
 *   1. No offset and no queue command in the point was appended after a record that the point lacks was committed.
 *   2. No commit of a transaction that the point lacks was appended before an entry in the point was committed.
 *   3. The point lists each commit that is decided and not complete. */
#include <inttypes.h>
#include <string.h>

#include "node/fsm/metadata/metadata_fsm.h"
#include "node/fsm/txn/txns.h"
#include "proto/base/crc32c.h"
#include "tests/sim/oracle/oracle_backup.h"
#include "tests/sim/oracle/oracle_check.h"
#include "tests/sim/oracle/oracle_internal.h"

#define IDS_MAX 256 /* transactional ids of a coordinator that are followed */

void oracle_note_command(const struct seen_group *g, struct seen_entry *e, const struct entry *entry)
{
    if (entry->kind != ENTRY_COMMAND || g->id == METADATA_GROUP) {
        return;
    }
    if (metadata_is_coordinator(g->id)) {
        Cairn__Command__ConsumerGroupCommand *c =
            cairn__command__consumer_group_command__unpack(NULL, entry->length, entry->data);
        if (c != NULL && c->kind_case == CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__KIND_SAVE_TRANSACTION) {
            const Cairn__Command__TransactionSave *save = c->save_transaction;
            bool rolls = save->epoch == 0 && save->last_epoch == TXN_EPOCH_MAX; /* its records have the id before */
            e->txn = (struct seen_txn){crc32c(0, save->id, strlen(save->id)) | 1, save->state == TXN_PREPARE_COMMIT,
                                       rolls ? save->previous_id : save->producer_id, save->number};
        } else if (c != NULL && c->kind_case == CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__KIND_PEND) {
            e->offsets = (struct seen_offsets){c->pend->producer_id, c->pend->number, true};
        } else if (c != NULL && c->kind_case == CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__KIND_SETTLE) {
            e->offsets = (struct seen_offsets){c->settle->producer_id, c->settle->number, false};
        }
        cairn__command__consumer_group_command__free_unpacked(c, NULL);
    } else {
        Cairn__Command__PartitionCommand *c =
            cairn__command__partition_command__unpack(NULL, entry->length, entry->data);
        e->is_queue_command = c != NULL && c->kind_case == CAIRN__COMMAND__PARTITION_COMMAND__KIND_QUEUE;
        cairn__command__partition_command__free_unpacked(c, NULL);
    }
}

/* In events of the world. */
struct cut_times {
    uint64_t first_lacked; /* the earliest commit of a partition's entry that the point lacks */
    uint64_t last_held;    /* the latest commit of an entry that it has */
};

static struct cut_times times_of(struct oracle *o, const struct point *point)
{
    struct cut_times t = {UINT64_MAX, 0};

    for (size_t i = 1; i < point->n_rows; i++) {
        const struct point_row *row = &point->rows[i];
        const struct seen_group *g = oracle_group(o, row->group);
        if (row->index > 0 && committed_at(g, row->index)->event > t.last_held) {
            t.last_held = committed_at(g, row->index)->event;
        }
        /* The entry that an old group is founded with has no time of commit. */
        uint64_t lacked = g->skipped > 0 && row->index <= g->skipped ? g->skipped + 2 : row->index + 1;
        if (!metadata_is_coordinator(row->group) && lacked <= g->n_committed &&
            committed_at(g, lacked)->event < t.first_lacked) {
            t.first_lacked = committed_at(g, lacked)->event;
        }
    }
    return t;
}

/* The format and the arguments of a message. */
#define AT_ENTRY(p, g, index, what)                                                                                    \
    "backup: point %" PRIu64 ", entry %" PRIu64 " of group %" PRIu64 ": " what, (p)->self.name.point, index, (g)->id

static bool is_listed(const struct point *point, const struct seen_txn *txn)
{
    for (size_t i = 0; i < point->n_commits; i++) {
        if (point->commits[i].producer_id == txn->producer_id && point->commits[i].number == txn->number) {
            return true;
        }
    }
    return false;
}

static void check_decided(struct oracle *o, const struct point *point, const struct seen_group *g, uint64_t last)
{
    uint32_t ids[IDS_MAX];
    size_t n = 0;

    for (uint64_t i = last; i > g->skipped && n < IDS_MAX; i--) {
        const struct seen_txn *txn = &committed_at(g, i)->entry->txn;
        size_t k = 0;
        while (k < n && ids[k] != txn->id) {
            k++;
        }
        if (txn->id == 0 || k < n) {
            continue;
        }
        ids[n++] = txn->id;
        if (txn->commits) {
            ORACLE_CHECK_WITH(bank, o, is_listed(point, txn),
                              AT_ENTRY(point, g, i, "the commit is decided, but not listed"));
        }
    }
    (void)ORACLE_JUDGES(o, cut, n < IDS_MAX);
}

static void check_group(struct oracle *o, const struct point *point, const struct point_row *row, struct cut_times t)
{
    const struct seen_group *g = oracle_group(o, row->group);
    bool coordinator = metadata_is_coordinator(row->group);
    uint64_t progress = row->index;               /* the last entry in the point that may tell of any */
    uint64_t commit = index_after(g, row->index); /* the first commit after the point */

    while (progress > g->skipped && !coordinator && !committed_at(g, progress)->entry->is_queue_command &&
           committed_at(g, progress)->entry->event > t.first_lacked) {
        progress--;
    }
    if (progress > g->skipped && t.first_lacked != UINT64_MAX) {
        ORACLE_CHECK(o, committed_at(g, progress)->entry->event <= t.first_lacked,
                     AT_ENTRY(point, g, progress, "it may tell of progress whose records the point lacks"));
    }
    while (commit <= g->n_committed && !committed_at(g, commit)->entry->txn.commits) {
        commit++;
    }
    if (commit <= g->n_committed) {
        ORACLE_CHECK_WITH(bank, o, committed_at(g, commit)->entry->event >= t.last_held,
                          AT_ENTRY(point, g, commit, "the point lacks this commit, but may have some of its markers"));
    }
    if (coordinator) {
        check_decided(o, point, g, row->index);
    }
}

void oracle_check_cut(struct oracle *o, const struct point *point)
{
    struct cut_times t = times_of(o, point);

    for (size_t i = 1; i < point->n_rows; i++) {
        check_group(o, point, &point->rows[i], t);
    }
}
