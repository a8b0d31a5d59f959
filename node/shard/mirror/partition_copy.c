#include "node/shard/mirror/partition_copy.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "node/shard/partition/partition_internal.h"
#include "proto/base/mutant.h"
#include "proto/record/record_filter.h"
#include "proto/record/record_marker.h"

struct copy_proposal {
    struct group_proposal proposal;
    struct partition_copy *copy;
    struct list link;
};

/* ---- results ----------------------------------------------------------------------------------------------------- */

/* A large copy must leave room for the other topics. */
static bool is_nearly_full(const struct partition *p, char *text)
{
    const struct shard *shard = p->replica.shard;
    uint32_t full = group_full_voter(p->replica.group);
    int rv = 0;

    FEATURES_ASK(rv, has_space, p, text);
    if (rv != 0) {
        return true;
    }
    if (full == 0 && (log_space_accepts_copies(shard) || MUTANT(COPY_WHEN_NEARLY_FULL))) {
        return false;
    }
    snprintf(text, ERRMSG_SIZE,
             "the log of node %" PRIu32 " is %sfull: shorten retention, delete topics or add disk space",
             full != 0 ? full : shard->set->node, full != 0 ? "" : "nearly ");
    return true;
}

static void finish(struct partition_copy *copy)
{
    struct partition *p = partition_find(copy->op.shard, copy->group);

    copy->where.high_watermark = -1;
    if (p != NULL) {
        partition_fill_where(p, &copy->where);
        copy->state = *follow_state_of(p->fsm);
        copy->in_flight = partition_fsm_offset_next(p->fsm) != copy->where.high_watermark;
    }
    shard_op_complete(&copy->op);
}

static void proposal_done(struct group_proposal *proposal, int status)
{
    struct copy_proposal *c = container_of(proposal, struct copy_proposal, proposal);
    struct partition_copy *copy = c->copy;

    list_remove(&c->link);
    free(c);
    /* A batch was judged against the ones before it. If those are lost, so is the verdict. */
    if (status != 0) {
        copy->error = status;
    }
    if (list_empty(&copy->proposals) && !copy->proposing) {
        finish(copy);
    }
}

void partition_copy_release(struct partition_copy *copy)
{
    if (copy->proposals.next == NULL) {
        return; /* it has never run */
    }
    list_for_each_safe (pos, &copy->proposals) {
        free(list_entry(pos, struct copy_proposal, link));
    }
}

/* ---- proposing --------------------------------------------------------------------------------------------------- */

/* Takes over @entry (NULL: out of memory). */
static int propose(struct partition *p, struct partition_copy *copy, struct entry *entry)
{
    struct copy_proposal *c = malloc(sizeof *c);
    struct record_batch_header batch;
    int rv = ERR_NOMEM;

    if (c != NULL && entry != NULL) {
        *c = (struct copy_proposal){.proposal = {.entry = entry, .done = proposal_done}, .copy = copy};
        rv = group_propose(p->replica.group, &c->proposal);
    }
    if (rv != 0) {
        entry_release(entry);
        free(c);
        return rv;
    }
    list_push_back(&copy->proposals, &c->link);
    if (entry->kind == ENTRY_BATCH && record_batch_peek(entry->data, entry->length, &batch) == 0) {
        p->produced_bytes += entry->length; /* for the topic's rate in the console */
        p->produced_records += record_batch_is_control(&batch) ? 0 : (uint64_t)batch.count;
    }
    return 0;
}

/* After an error, an entry is proposed but not recorded as in flight: the next one would be judged wrongly. */
static int check_recorded(struct partition *p, int error)
{
    if (error != 0) {
        group_fail(p->replica.group, error, "out of memory for the state of copied batches");
    }
    return error;
}

static int propose_batch(struct partition *p, struct partition_copy *copy, struct buf *buf, uint8_t *data,
                         const struct record_batch_header *h)
{
    struct entry *entry;
    int rv;

    if (!MUTANT(COPY_KEEPS_EPOCH)) {
        record_batch_set_leader_epoch(data, (int32_t)p->replica.term);
    }
    entry = entry_new(ENTRY_BATCH, buf, data, h->size);
    if (entry != NULL) {
        entry->base_offset = h->base_offset;
    }
    rv = propose(p, copy, entry);
    return rv != 0 ? rv : check_recorded(p, partition_fsm_inflight(p->fsm, h, h->base_offset));
}

/* A partition's offsets have no gaps, so empty batches stand for those that compaction has removed at the source. */
static int fill_to(struct partition *p, struct partition_copy *copy, int64_t end)
{
    int rv = 0;

    while (rv == 0 && partition_fsm_offset_next(p->fsm) < end) {
        int64_t begin = partition_fsm_offset_next(p->fsm);
        struct buf *buf = record_filter_gap(begin, begin + MIN(end - begin, INT32_MAX));
        struct record_batch_header h;

        rv = buf == NULL ? ERR_NOMEM : record_batch_peek(buf->data, RECORD_BATCH_HEADER_SIZE, &h);
        if (rv == 0) {
            rv = propose_batch(p, copy, buf, buf->data, &h);
        }
        buf_release(buf);
    }
    return rv;
}

static bool has_transaction(const struct partition *p, int64_t producer_id)
{
    struct transaction open;

    return partition_fsm_transaction(p->fsm, producer_id, &open);
}

/* Without it, read_committed consumers would see the transaction's records at once. */
static int begin_transaction(struct partition *p, struct partition_copy *copy, const struct record_batch_header *h)
{
    struct transaction begun = {.producer_id = h->producer_id, .epoch = h->producer_epoch};
    int rv;

    if (!record_batch_is_transactional(h) || record_batch_is_control(h) || h->count == 0 ||
        has_transaction(p, h->producer_id) || MUTANT(COPY_WITHOUT_BEGIN)) {
        return 0;
    }
    rv = propose(p, copy, partition_fsm_begin_entry(&begun));
    return rv != 0 ? rv : check_recorded(p, partition_fsm_began(p->fsm, &begun));
}

/* The next leader needs the epoch to learn whether the source has truncated. */
static int record_epoch(struct partition *p, struct partition_copy *copy, int32_t epoch)
{
    if (epoch == copy->command.source_epoch || MUTANT(COPY_EPOCH_NOT_RECORDED)) {
        return 0;
    }
    copy->command.source_epoch = epoch;
    return propose(p, copy, follow_entry(&(struct follow_command){.source_epoch = epoch}));
}

/* It comes before the offsets that it is about, so that no leader has them without it. */
static int record_holes(struct partition *p, struct partition_copy *copy, int64_t end)
{
    struct follow_command command = {.source_epoch = copy->command.source_epoch, .holes = {end, copy->holes_ms}};

    return copy->holes_ms == 0 || MUTANT(COPY_HOLES_NOT_RECORDED) ? 0 : propose(p, copy, follow_entry(&command));
}

/* ---- checking ---------------------------------------------------------------------------------------------------- */

static int refuse(struct partition_copy *copy, int error, const struct record_batch_header *h, const char *why)
{
    snprintf(copy->text, sizeof copy->text, "the source's batch at offset %" PRId64 " %s", h->base_offset, why);
    return error;
}

/* With once.by, applying a batch decodes it. The feature's state also covers a rule that is still in flight. */
static bool is_decoded_on_apply(const struct partition *p)
{
    return (p->settings.once.window_ms != 0 || p->features[FEATURE_ONCE] != NULL || once_state_of(p->fsm) != NULL) &&
           !MUTANT(COPY_RECORDS_UNCHECKED);
}

static int decode_records(const uint8_t *data, uint32_t size)
{
    struct codec_scratch scratch;
    struct record_iter it;
    struct record record;
    int rv;

    codec_scratch_init(&scratch, 0);
    rv = record_iter_init(&it, data, size, &scratch);
    if (rv == 0) {
        while (record_iter_next(&it, &record)) {
        }
        rv = record_iter_error(&it);
    }
    codec_scratch_close(&scratch);
    return rv;
}

static int check_batch(const struct partition *p, struct partition_copy *copy, const uint8_t *data,
                       const struct record_batch_header *h)
{
    int64_t end = partition_fsm_offset_next(p->fsm);
    bool is_data = !record_batch_is_control(h);
    int rv;

    if (!record_batch_intact(data, h->size) && !MUTANT(COPY_CRC_UNCHECKED)) {
        return refuse(copy, ERR_CORRUPT, h, "has a wrong checksum");
    }
    if (h->base_offset < 0 || h->base_offset > INT64_MAX / 2 || h->base_offset - end > COPY_GAP_MAX ||
        h->last_offset_delta < 0 || h->count < 0 || h->count - 1 > h->last_offset_delta ||
        record_batch_codec(h) > CODEC_ZSTD || (is_data && record_batch_is_transactional(h) && h->producer_id < 0)) {
        return refuse(copy, ERR_CORRUPT, h, "has an invalid header");
    }
    rv = is_data && h->count > 0 && is_decoded_on_apply(p) ? decode_records(data, h->size) : 0;
    return rv == 0 || rv == ERR_NOMEM ? rv : refuse(copy, ERR_CORRUPT, h, "has records that cannot be decoded");
}

/* Whether readers get nothing from the batch. Compaction empties markers, and newer brokers may have other control
 * records. An empty batch of a producer is kept if it can be: it has the producer's last sequence number. */
static bool is_replaced(const struct partition *p, const uint8_t *data, const struct record_batch_header *h)
{
    struct record_marker marker;

    if (record_batch_is_control(h)) {
        return (h->producer_id < 0 || record_marker_read(data, h->size, &marker) != 0) && !MUTANT(COPY_CONTROL_KEPT);
    }
    return h->count == 0 && (h->base_offset < partition_fsm_offset_next(p->fsm) || h->size > RECORD_BATCH_HEADER_SIZE ||
                             record_batch_codec(h) != CODEC_NONE);
}

/* ---- transactions whose markers the source has lost -------------------------------------------------------------- */

/* Begin with NULL. It leaves out those that are ended by a marker in flight, and those that begin in flight. */
static const struct transaction *next_open(const struct partition *p, const struct transaction *t)
{
    do {
        t = transactions_next(partition_fsm_transactions(p->fsm), t);
    } while (t != NULL && !has_transaction(p, t->producer_id));
    return t;
}

/* Errors: ERR_BUSY, ERR_REFUSED. */
static int check_placeholder(const struct partition *p, struct partition_copy *copy,
                             const struct record_batch_header *h)
{
    int64_t end = partition_fsm_offset_next(p->fsm);
    int64_t n_open = 0;

    /* A batch in flight may begin a transaction, unless the last one is a placeholder too. */
    if (end != partition_fsm_high_watermark(p->fsm) && copy->command.source_epoch >= 0) {
        return ERR_BUSY;
    }
    for (const struct transaction *t = next_open(p, NULL); t != NULL; t = next_open(p, t)) {
        if (t->first_offset >= h->base_offset) {
            return refuse(copy, ERR_REFUSED, h, "stands for lost records, among which an open transaction began");
        }
        n_open++;
    }
    if (n_open > record_batch_offset_next(h) - MAX(end, h->base_offset)) {
        return refuse(copy, ERR_REFUSED, h, "stands for lost records, and has fewer offsets than open transactions");
    }
    if (n_open > 0 && (copy->outcomes == NULL || copy->outcomes->offset != h->base_offset)) {
        copy->wanted_outcomes = h->base_offset;
        return ERR_BUSY;
    }
    return 0;
}

static int propose_marker(struct partition *p, struct partition_copy *copy, const struct transaction *t)
{
    struct record_marker marker = {
        .producer_id = t->producer_id, .producer_epoch = t->epoch, .commit = !copy->outcomes->are_deleted};
    struct buf *buf = buf_new(NULL, RECORD_MARKER_SIZE_MAX);
    struct record_batch_header h;

    if (buf == NULL) {
        return ERR_NOMEM;
    }
    for (size_t i = 0; i < copy->outcomes->n_aborted; i++) {
        marker.commit = marker.commit && copy->outcomes->aborted[i] != t->producer_id;
    }
    size_t size = record_marker_build(&marker, buf->data);
    record_batch_set_base_offset(buf->data, partition_fsm_offset_next(p->fsm));
    int rv = record_batch_peek(buf->data, size, &h);
    if (rv == 0) {
        rv = propose_batch(p, copy, buf, buf->data, &h);
    }
    buf_release(buf);
    return rv;
}

/* Each open transaction gets a marker at one of the lost offsets. If it goes on after them, its later records form
 * another transaction here, and the source's marker ends that one with the same outcome. */
static int copy_placeholder(struct partition *p, struct partition_copy *copy, const struct record_batch_header *h)
{
    int rv = check_placeholder(p, copy, h);

    if (rv == 0) {
        rv = record_epoch(p, copy, h->leader_epoch);
    }
    if (rv == 0) {
        rv = fill_to(p, copy, h->base_offset);
    }
    while (rv == 0 && next_open(p, NULL) != NULL) {
        rv = propose_marker(p, copy, next_open(p, NULL));
    }
    return rv != 0 ? rv : fill_to(p, copy, record_batch_offset_next(h));
}

/* ---- copying ----------------------------------------------------------------------------------------------------- */

static int copy_batch(struct partition *p, struct partition_copy *copy, uint8_t *data,
                      const struct record_batch_header *h)
{
    int64_t end = partition_fsm_offset_next(p->fsm);
    bool has_holes = h->base_offset > end || h->count <= h->last_offset_delta;
    int rv = check_batch(p, copy, data, h);
    bool replaced;

    if (rv != 0) {
        return rv;
    }
    replaced = is_replaced(p, data, h);
    if (h->base_offset < end && !replaced && !MUTANT(COPY_OVERLAP_IGNORED)) {
        return refuse(copy, ERR_EXISTS, h, "overlaps the records that were copied before it");
    }
    if (copy->refuses_holes && has_holes) {
        return refuse(copy, ERR_TORN, h, "shows that the source has compacted records that were not copied");
    }
    if (record_batch_is_control(h) && h->count == 0 && has_transaction(p, h->producer_id)) {
        return refuse(copy, ERR_TORN, h, "was a transaction marker, which compaction has removed");
    }
    if (copy_is_placeholder(h)) {
        return copy_placeholder(p, copy, h);
    }
    rv = record_epoch(p, copy, h->leader_epoch);
    if (rv == 0 && has_holes) {
        rv = record_holes(p, copy, record_batch_offset_next(h));
    }
    if (rv == 0 && (replaced || !MUTANT(COPY_GAP_UNFILLED))) {
        rv = fill_to(p, copy, replaced ? record_batch_offset_next(h) : h->base_offset);
    }
    if (rv != 0 || replaced) {
        return rv;
    }
    rv = begin_transaction(p, copy, h);
    return rv != 0 ? rv : propose_batch(p, copy, copy->buf, data, h);
}

/* The same rules as for a gap between two batches. */
static int copy_empty_end(struct partition *p, struct partition_copy *copy)
{
    int64_t end = partition_fsm_offset_next(p->fsm);
    bool lacks_marker = copy->source_is_stable && partition_fsm_last_stable(p->fsm) < end;

    if (copy->empty_end - end > COPY_GAP_MAX) {
        snprintf(copy->text, sizeof copy->text, "the source's end offset %" PRId64 " is invalid", copy->empty_end);
        return ERR_CORRUPT;
    }
    if (copy->refuses_holes || lacks_marker) {
        snprintf(copy->text, sizeof copy->text, "the source has removed the %s from offset %" PRId64 " on",
                 lacks_marker ? "marker of an open transaction, and all other batches" : "batches", end);
        return ERR_TORN;
    }
    /* The epoch of the last copied batch may end before these offsets, which would look like a truncation. */
    int rv = record_epoch(p, copy, -1);
    rv = rv != 0 ? rv : record_holes(p, copy, copy->empty_end);
    return rv != 0 ? rv : fill_to(p, copy, copy->empty_end);
}

/* ---- the op ------------------------------------------------------------------------------------------------------ */

static int check_partition(const struct partition *p, const struct partition_copy *copy)
{
    int rv = p == NULL ? ERR_UNKNOWN_TOPIC : partition_check_leading(p);

    if (rv != 0) {
        return rv;
    }
    if (p->settings.message_max_bytes == 0 || p->settings.reversal != follow_state_of(p->fsm)->reversal) {
        return ERR_LEADER_NOT_READY; /* it does not know its topic's configs yet, or is still to be fenced */
    }
    if (p->settings.follow_goal != FOLLOW_GOAL_COPY || !follow_takes_copies(p->fsm)) {
        return ERR_READ_ONLY;
    }
    if (copy->term != 0 && (copy->term != p->replica.term || copy->offset != partition_fsm_offset_next(p->fsm))) {
        return ERR_NOT_LEADER;
    }
    return 0;
}

static int copy_all(struct partition *p, struct partition_copy *copy)
{
    struct record_batch_header h = {0};
    int rv = 0;

    if (copy->has_command) {
        rv = propose(p, copy, follow_entry(&copy->command));
    }
    copy->nearly_full = is_nearly_full(p, copy->text);
    if (copy->nearly_full && copy->size > 0) {
        return ERR_NO_SPACE;
    }
    /* Unlike a producer's batch, these do not wait: they are here already, and the caller pauses afterwards. */
    copy->should_pause = !compactor_admits(p, copy->size);
    for (uint32_t at = 0; rv == 0 && at < copy->size; at += h.size) {
        rv = record_batch_peek(copy->data + at, copy->size - at, &h);
        if (rv == 0) {
            rv = copy_batch(p, copy, copy->data + at, &h);
        }
    }
    return rv == 0 && copy->empty_end != 0 ? copy_empty_end(p, copy) : rv;
}

void partition_copy_run(struct shard *shard, struct shard_op *op)
{
    struct partition_copy *copy = container_of(op, struct partition_copy, op);
    struct partition *p = partition_find(shard, copy->group);
    int rv = check_partition(p, copy);

    list_init(&copy->proposals);
    copy->proposing = true;
    if (rv == 0) {
        rv = copy_all(p, copy);
    }
    if (copy->error == 0) {
        copy->error = rv;
    }
    copy->proposing = false;
    if (list_empty(&copy->proposals)) {
        finish(copy);
    }
}
