#include "node/fsm/consumer/consumer_check.h"

#include "node/fsm/consumer/consumer_state.h"
#include "node/fsm/txn/txn_check.h"

/* Adds the group's records in __consumer_offsets to *@records. */
static const char *check_group(const struct consumer_groups *f, const struct saved_item *item, size_t *records)
{
    const struct saved_group *g = &item->group;

    if (groups_find_item(f, g->id->data) != item || g->n_offsets != HASH_COUNT(item->offsets)) {
        return "a consumer group cannot be found by its id, or the count of its offsets is wrong";
    }
    for (const struct offset_item *o = item->offsets; o != NULL; o = o->hh.next) {
        /* KIP-447: an offset must not be visible before its transaction is committed. */
        if (o->sent_index != 0 || o->superseded) {
            return "a committed offset belongs to an open transaction";
        }
        if (f->log.enabled && o->record == 0 && o->offset.import_round != CONSUMER_ROUND_UNLISTED) {
            return "a committed offset is missing in __consumer_offsets";
        }
        *records += o->record != 0;
    }
    *records += item->record != 0;
    return NULL;
}

static int64_t record_of(const struct offsets_slot *slot)
{
    if (slot->tombstone != NULL) {
        return slot->tombstone->record;
    }
    return slot->commit != NULL ? slot->commit->record : slot->group->record;
}

/* @records: of the groups and their offsets. */
static const char *check_offsets_log(const struct offsets_log *log, size_t records)
{
    size_t compacted = 0;

    list_for_each (pos, &log->tombstones) {
        records++;
    }
    /* The slot of a deleted group or offset would point to freed memory. */
    if (log->n - log->n_compacted != records || (records > 0 && !log->enabled)) {
        return "__consumer_offsets has other records than the state";
    }
    for (size_t i = 0; i < log->n; i++) {
        const struct offsets_slot *slot = &log->slots[i];
        /* Readers find their position by binary search. */
        if (slot->offset >= log->end || (i > 0 && slot->offset <= log->slots[i - 1].offset)) {
            return "the records of __consumer_offsets are out of order, or beyond its end";
        }
        if (offsets_slot_has_record(slot) && record_of(slot) != slot->offset + 1) {
            return "__consumer_offsets keeps a record that was replaced";
        }
        compacted += !offsets_slot_has_record(slot);
    }
    return compacted == log->n_compacted ? NULL : "the count of compacted records in __consumer_offsets is wrong";
}

static const char *check_pending(const struct consumer_groups *f)
{
    int64_t ended_ms = INT64_MIN;

    list_for_each (pos, &f->pending) {
        const struct pending_commit *p = list_entry(pos, struct pending_commit, link);
        /* OffsetFetch with require_stable looks only at the list of the open ones. */
        if (p->open == list_empty(&p->open_link)) {
            return "the list of transactions with pending offsets is wrong";
        }
        if (!p->open && p->item.offsets != NULL) {
            return "a transaction that has ended still has pending offsets";
        }
        /* Expiry stops at the first one that is young enough. */
        if (!p->open && p->ended_ms < ended_ms) {
            return "the ended transactions are not ordered by time";
        }
        ended_ms = p->open ? ended_ms : p->ended_ms;
    }
    return NULL;
}

const char *consumer_groups_check(const struct consumer_groups *f)
{
    const char *broken;
    size_t records = 0;

    list_for_each (pos, &f->groups) {
        broken = check_group(f, saved_item_of(list_entry(pos, struct saved_group, link)), &records);
        if (broken != NULL) {
            return broken;
        }
    }
    broken = check_offsets_log(&f->log, records);
    if (broken == NULL) {
        broken = check_pending(f);
    }
    return broken != NULL ? broken : txns_check(f->txns);
}
