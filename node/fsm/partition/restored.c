#include "node/fsm/partition/restored.h"

#include "node/fsm/partition/partition_state.h"
#include "proto/base/mutant.h"

#define COMMAND_VERSION 5

struct entry *restored_entry(Cairn__Native__PartitionRestored *command)
{
    Cairn__Command__PartitionCommand c = CAIRN__COMMAND__PARTITION_COMMAND__INIT;

    c.version = COMMAND_VERSION;
    c.kind_case = CAIRN__COMMAND__PARTITION_COMMAND__KIND_RESTORED;
    c.restored = command;
    return partition_command_entry(&c);
}

/* The target was not restored, and nobody knows whether it had the records. They are moved again. */
static void undo_move(struct queue *q)
{
    bool retries = q->kind == QUEUE_FAILED && !q->buries;

    if (q->kind == QUEUE_SCHEDULED) { /* its records have no tombstones yet, so the leader's scan finds them */
        queue_set_all(q, QUEUE_MOVING, QUEUE_DONE);
        q->first = q->n;
    }
    queue_for_each (i, q, QUEUE_MOVING) {
        enum queue_state open = q->items[i].delay_ms > 0 ? QUEUE_RELEASED : QUEUE_READY;
        queue_set(q, i, retries ? open : QUEUE_LEAVING);
    }
    q->move = q->target = q->move_source = 0;
    q->buries = false;
}

/* A target knows its sources by a hash of their Raft group ids, which mean other partitions here. So all old hashes get
 * the same salt, in the targets and in the moves that are under way, and such a move still arrives exactly once. */
static void translate_move(struct queue *q, const Cairn__Native__PartitionRestored *c)
{
    for (size_t i = 0; i < c->n_targets; i++) {
        if (c->source_targets[i] == q->target) {
            q->move_source = MUTANT(RESTORED_MOVE_REPEATS) ? 0 : queue_move_source(q, c->source_group) ^ c->salt;
            q->target = c->targets[i];
            return;
        }
    }
    undo_move(q);
}

int restored_apply(struct partition_fsm *p, const Cairn__Native__PartitionRestored *c)
{
    if (c->n_targets != c->n_source_targets) {
        return ERR_MALFORMED;
    }
    if (p->once != NULL && !MUTANT(RESTORED_ONCE_KEEPS_INDEX)) {
        /* An index of the source's metadata would block every later change, and 0 stands for a batch without hashes. */
        p->once->rule.as_of = 1;
    }
    erasure_restored(&p->erasure);
    if (c->drops_erasures) { /* the log has their hashes, and the marks of the source's extracts no longer count */
        erasure_close(&p->erasure);
        p->erasure = (struct partition_erasure){.id = c->salt | 1};
    }
    p->tier.epoch = p->tier.epoch != 0; /* the new topic counts from the beginning */
    if (c->drops_queues) {
        queues_close(&p->queues);
    }
    queues_for_each (q, &p->queues) {
        if (q->move != 0) {
            translate_move(q, c);
        }
    }
    return queues_salt_sources(&p->queues, c->salt);
}

/* NULL: @entry is no command that can be decoded. */
static Cairn__Command__PartitionCommand *command_of(const struct entry *entry)
{
    if (entry->kind != ENTRY_COMMAND || entry->length == 0) {
        return NULL;
    }
    return cairn__command__partition_command__unpack(NULL, entry->length, entry->data);
}

static bool is_once_command(const struct entry *entry)
{
    Cairn__Command__PartitionCommand *c = command_of(entry);
    bool once = c != NULL && c->kind_case == CAIRN__COMMAND__PARTITION_COMMAND__KIND_ONCE;

    cairn__command__partition_command__free_unpacked(c, NULL);
    return once;
}

bool restored_needs_once(const struct partition_fsm *p, const struct entry *entry)
{
    return p->once != NULL || is_once_command(entry);
}

int restored_apply_without_once(struct partition_fsm *p, const struct entry *entry)
{
    once_state_free(p->once);
    p->once = NULL;
    return is_once_command(entry) ? 0 : partition_fsm_apply(p, entry);
}

int restored_hold_marks(const struct partition_fsm *p, struct entry **entry)
{
    Cairn__Command__PartitionCommand *c = command_of(*entry);
    bool compacts = c != NULL && c->kind_case == CAIRN__COMMAND__PARTITION_COMMAND__KIND_COMPACT;
    struct compaction_marks marks = p->marks;

    marks.end = compacts && c->compact->end > marks.end ? c->compact->end : marks.end;
    cairn__command__partition_command__free_unpacked(c, NULL);
    if (!compacts || MUTANT(RESTORE_TRUSTS_CLEANED)) {
        return 0;
    }
    struct entry *held = partition_fsm_compact_entry(&marks);
    if (held == NULL) {
        return ERR_NOMEM;
    }
    held->index = (*entry)->index;
    held->term = (*entry)->term;
    held->time_ms = (*entry)->time_ms;
    held->base_offset = -1;
    entry_release(*entry);
    *entry = held;
    return 0;
}

/* Segments end before the last stable offset, so their footers have the outcome of every transaction in them. */
static int replace_transactions(struct partition_fsm *p, const struct segment_footer *last)
{
    struct transactions *transactions = transactions_new();
    int rv = 0;

    if (transactions == NULL) {
        return ERR_NOMEM;
    }
    transactions_free(p->transactions);
    p->transactions = transactions;
    for (size_t i = 0; last != NULL && i < last->n_aborted && rv == 0; i++) {
        struct transaction open = {last->aborted[i].producer_id, .number = -1, .first_offset = p->high_watermark};
        if (last->aborted[i].marker_offset >= p->high_watermark) {
            rv = transactions_begin(transactions, &open);
        }
    }
    return rv;
}

int restored_add_history(struct partition_fsm *p, const struct restored_history *history)
{
    p->high_watermark = p->offset_next = history->segments[history->n - 1].ref.name.end;
    if (p->tier.epoch != history->epoch) {
        tier_state_close(&p->tier);
        p->tier.epoch = history->epoch;
    }
    partition_move_log_start(p, history->log_start);
    p->bytes = p->tier.n > 0 ? p->tier.segments[p->tier.n - 1].bytes_end : p->bytes;
    for (size_t i = 0; i < history->n; i++) {
        struct tier_segment segment = history->segments[i];
        p->bytes += segment.summary.bytes;
        segment.bytes_end = p->bytes;
        int rv = tier_continues(&p->tier, &segment, p->log_start) ? tier_add(&p->tier, &segment) : ERR_MALFORMED;
        if (rv != 0) {
            return rv;
        }
    }
    p->tier.local_start = p->high_watermark;
    p->marks = (struct compaction_marks){0}; /* no segment has records that were compacted */
    erasure_restored(&p->erasure);
    producers_clear(p->applied);
    once_state_free(p->once);
    p->once = NULL;
    return replace_transactions(p, history->last_footer);
}
