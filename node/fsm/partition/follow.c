#include "node/fsm/partition/follow.h"

#include <stdlib.h>
#include <sys/param.h>

#include "node/fsm/partition/partition_state.h"
#include "proto/base/crc32c.h"
#include "proto/base/mutant.h"

#define COMMAND_VERSION 5
#define FENCE_COMMAND_VERSION 6

const struct follow_state *follow_state_of(const struct partition_fsm *p)
{
    return &p->follow;
}

/* The promotion's aborted transactions that are still in the partition's list. */
static const struct aborted_transaction *find_aborted(const struct partition_fsm *p, size_t *count)
{
    size_t n;
    const struct aborted_transaction *all = transactions_aborted(p->transactions, &n);
    size_t first =
        p->follow.mode == FOLLOW_OPENED ? transactions_first_ending_from(p->transactions, p->follow.copied_end) : n;

    *count = 0;
    while (first + *count < n && all[first + *count].marker_offset < p->follow.opened_at) {
        ++*count;
    }
    return *count > 0 ? all + first : NULL;
}

uint32_t follow_aborted(const struct partition_fsm *p, struct aborted_transaction *out)
{
    const int64_t *kept = p->promotion_aborted;
    size_t n = p->n_promotion_aborted / 2;
    const struct aborted_transaction *found = n == 0 ? find_aborted(p, &n) : NULL;

    for (size_t i = 0; out != NULL && i < n; i++) {
        out[i] = found != NULL
                     ? found[i]
                     : (struct aborted_transaction){.producer_id = kept[2 * i], .first_offset = kept[(2 * i) + 1]};
    }
    return (uint32_t)n;
}

bool follow_is_following(const struct partition_fsm *p)
{
    return p->follow.mode == FOLLOW_COPYING || p->follow.mode == FOLLOW_ENDING;
}

int follow_check_writer(const struct partition_fsm *p, enum follow_goal goal)
{
    enum follow_mode mode = p->follow.mode;

    if (goal == FOLLOW_GOAL_FENCE || p->fence_proposed) {
        return ERR_READ_ONLY;
    }
    if (mode == FOLLOW_OPENED ||
        (mode == FOLLOW_NEVER && (goal == FOLLOW_GOAL_NONE || MUTANT(FOLLOWER_ADMITS_WRITERS)))) {
        return 0;
    }
    return goal == FOLLOW_GOAL_OPEN || mode == FOLLOW_ENDING ? ERR_LEADER_NOT_READY : ERR_READ_ONLY;
}

bool follow_takes_copies(const struct partition_fsm *p)
{
    return p->follow.mode <= FOLLOW_COPYING && !p->follow.frozen && !follow_is_changing(p);
}

void follow_proposed(struct partition_fsm *p, enum follow_mode mode)
{
    p->follow_proposed = mode;
}

void follow_fence_proposed(struct partition_fsm *p)
{
    p->fence_proposed = true;
}

bool follow_is_changing(const struct partition_fsm *p)
{
    return p->follow_proposed > p->follow.mode || p->fence_proposed;
}

/* ---- commands ---------------------------------------------------------------------------------------------------- */

static struct entry *entry_of(Cairn__Command__PartitionFollow *follow)
{
    Cairn__Command__PartitionCommand c = CAIRN__COMMAND__PARTITION_COMMAND__INIT;

    c.version = follow->reversal != 0 ? FENCE_COMMAND_VERSION : COMMAND_VERSION;
    c.kind_case = CAIRN__COMMAND__PARTITION_COMMAND__KIND_FOLLOW;
    c.follow = follow;
    return partition_command_entry(&c);
}

struct entry *follow_entry(const struct follow_command *command)
{
    Cairn__Command__PartitionFollow follow = CAIRN__COMMAND__PARTITION_FOLLOW__INIT;

    follow.first_offset = command->first_offset;
    follow.log_start = command->log_start;
    follow.source_epoch = command->source_epoch;
    follow.caught_up_ms = command->caught_up_ms;
    follow.first_records_ms = command->first_records_ms;
    follow.stop_cause = command->stop_cause;
    follow.gap_ms = command->gap_ms;
    follow.gap_end = command->gap_end;
    follow.holes_end = command->holes.end;
    follow.holes_ms = command->holes.at_ms;
    follow.frozen = command->frozen;
    return entry_of(&follow);
}

struct entry *follow_last_entry(void)
{
    Cairn__Command__PartitionFollow follow = CAIRN__COMMAND__PARTITION_FOLLOW__INIT;

    follow.last = true;
    return entry_of(&follow);
}

struct entry *follow_fence_entry(uint64_t reversal)
{
    Cairn__Command__PartitionFollow follow = CAIRN__COMMAND__PARTITION_FOLLOW__INIT;

    follow.reversal = reversal;
    return entry_of(&follow);
}

struct entry *follow_open_entry(const struct producer_id_ranges *own_ids, bool keeps_aborted)
{
    Cairn__Command__PartitionCommand c = CAIRN__COMMAND__PARTITION_COMMAND__INIT;
    Cairn__Command__PartitionOpen open = CAIRN__COMMAND__PARTITION_OPEN__INIT;
    Cairn__Command__ProducerIdRange ranges[FOLLOW_ID_RANGES];
    Cairn__Command__ProducerIdRange *pointers[FOLLOW_ID_RANGES];

    for (size_t i = 0; i < FOLLOW_ID_RANGES; i++) {
        cairn__command__producer_id_range__init(&ranges[i]);
        ranges[i].begin = own_ids->items[i].begin;
        ranges[i].end = own_ids->items[i].end;
        pointers[i] = &ranges[i];
    }
    open.own_ids = pointers;
    open.n_own_ids = FOLLOW_ID_RANGES;
    open.keeps_aborted = keeps_aborted;
    c.version = COMMAND_VERSION;
    c.kind_case = CAIRN__COMMAND__PARTITION_COMMAND__KIND_OPEN;
    c.open = &open;
    return partition_command_entry(&c);
}

/* ---- applying ---------------------------------------------------------------------------------------------------- */

void follow_move_log_start(struct partition_fsm *p)
{
    if (MIN(p->follow.log_start, p->high_watermark) > p->log_start) {
        partition_move_log_start(p, p->follow.log_start);
    }
}

/* The markers of the open transactions may be among the offsets that are skipped. */
static int start_afresh(struct partition_fsm *p, int64_t offset)
{
    const struct transaction *open;

    while ((open = transactions_next(p->transactions, NULL)) != NULL) {
        int rv = transactions_end(p->transactions, open->producer_id, false, p->high_watermark);
        if (rv != 0) {
            return rv;
        }
    }
    once_drop_pending(p->once);
    producers_clear(p->applied);
    p->high_watermark = offset;
    p->offset_next = MAX(p->offset_next, offset);
    p->follow.log_start = MAX(p->follow.log_start, offset);
    return 0;
}

static void end_copying(struct partition_fsm *p)
{
    if (p->follow.mode <= FOLLOW_COPYING) {
        p->follow.mode = FOLLOW_ENDING;
        p->follow.copied_end = p->high_watermark;
        p->follow.log_start = 0; /* the offsets from here on are not the source's */
    }
}

static void fence(struct partition_fsm *p, uint64_t reversal)
{
    bool in_transaction = transactions_next(p->transactions, NULL) != NULL && !MUTANT(REVERSE_WITH_TRANSACTION);

    p->fence_proposed = false;
    if (reversal > p->follow.reversal && !in_transaction) {
        p->follow = (struct follow_state){
            .mode = FOLLOW_COPYING, .source_epoch = -1, .reversal = reversal, .queue_serial = p->queues.serial};
        p->follow_proposed = FOLLOW_NEVER;
        p->n_promotion_aborted = 0;
    }
}

int follow_apply(struct partition_fsm *p, const Cairn__Command__PartitionFollow *c)
{
    struct follow_state *f = &p->follow;
    int rv = 0;

    if (c->reversal != 0) {
        fence(p, c->reversal);
        return 0;
    }
    if (c->last) {
        end_copying(p);
        return 0;
    }
    if (f->mode != FOLLOW_COPYING) { /* a restored partition may have followed before */
        *f = (struct follow_state){.mode = FOLLOW_COPYING};
        p->n_promotion_aborted = 0;
    }
    if (c->frozen) { /* a restore: the reversal was one of the cluster that took the backup */
        f->reversal = f->queue_serial = 0;
    }
    f->frozen = c->frozen;
    f->source_epoch = c->source_epoch;
    f->caught_up_ms = c->caught_up_ms != 0 ? c->caught_up_ms : f->caught_up_ms;
    f->first_records_ms = c->first_records_ms != 0 ? c->first_records_ms : f->first_records_ms;
    f->stop_cause = c->stop_cause != 0 ? c->stop_cause : f->stop_cause;
    f->log_start = MAX(f->log_start, c->log_start);
    if (c->gap_end > MAX(p->high_watermark, f->gap.end)) {
        int64_t added = c->gap_end - MAX(p->high_watermark, f->gap.end);
        f->gap = (struct follow_gap){p->high_watermark, c->gap_end, c->gap_ms, f->gap.total + added};
    }
    if (c->holes_end > f->holes.end) {
        f->holes = (struct follow_holes){c->holes_end, c->holes_ms};
    }
    if (c->first_offset > p->high_watermark) {
        rv = start_afresh(p, c->first_offset);
    }
    follow_move_log_start(p);
    return rv;
}

/* A producer of this cluster begins with sequence number 0. If the source had one with the same id, its first batches
 * would count as duplicates. The other producers stay, so that a retry across the move is written once. */
static void forget_own_producers(struct partition_fsm *p, const Cairn__Command__PartitionOpen *c)
{
    const struct producer *next;

    for (const struct producer *at = producers_oldest(p->applied); at != NULL; at = next) {
        bool own = false;
        next = at->newer;
        for (size_t i = 0; i < c->n_own_ids; i++) {
            own = own || (at->id >= c->own_ids[i]->begin && at->id < c->own_ids[i]->end);
        }
        if (own ? !MUTANT(OPEN_KEEPS_OWN_PRODUCERS) : MUTANT(OPEN_FORGETS_ALL_PRODUCERS)) {
            producers_remove(p->applied, producers_find(p->applied, at->id));
        }
    }
}

/* Makes room for @n numbers. False: out of memory. */
static bool resize_aborted(struct partition_fsm *p, size_t n)
{
    free(p->promotion_aborted);
    p->promotion_aborted = n > 0 ? calloc(n, sizeof *p->promotion_aborted) : NULL;
    p->n_promotion_aborted = p->promotion_aborted != NULL ? n : 0;
    return p->n_promotion_aborted == n;
}

/* The source may have committed them, and the way back must find their records there, however late it is taken. */
static int keep_aborted(struct partition_fsm *p)
{
    size_t n;
    const struct aborted_transaction *found = find_aborted(p, &n);

    if (!resize_aborted(p, 2 * n)) {
        return ERR_NOMEM;
    }
    for (size_t i = 0; i < n; i++) {
        p->promotion_aborted[2 * i] = found[i].producer_id;
        p->promotion_aborted[(2 * i) + 1] = found[i].first_offset;
    }
    return 0;
}

int follow_apply_open(struct partition_fsm *p, const Cairn__Command__PartitionOpen *c, uint64_t term)
{
    if (p->follow.mode == FOLLOW_OPENED) {
        return 0;
    }
    end_copying(p);
    p->follow.mode = FOLLOW_OPENED;
    p->follow.frozen = false;
    p->follow.opened_at = p->high_watermark;
    forget_own_producers(p, c);
    epochs_close(&p->epochs);
    int rv = epochs_note(&p->epochs, term, p->high_watermark);
    return rv == 0 && c->keeps_aborted ? keep_aborted(p) : rv;
}

/* A consumer that comes from the source asks with the source's leader epochs, which mean nothing here. Any other answer
 * makes it read everything again, skip records or hang. */
bool follow_epoch_end(const struct partition_fsm *p, uint64_t asked, int64_t *end_offset)
{
    const struct epochs *e = &p->epochs;
    /* For an epoch below the list, epochs_end() already answers with the list's first offset. */
    bool above = p->follow.mode == FOLLOW_OPENED && e->n > 0 && asked > e->items[e->n - 1].epoch;

    if ((!follow_is_following(p) && !above) || MUTANT(SOURCE_EPOCH_TAKEN_AS_OWN)) {
        return false;
    }
    *end_offset = above ? p->follow.opened_at : p->high_watermark;
    return true;
}

/* ---- the whole state --------------------------------------------------------------------------------------------- */

uint32_t follow_digest(const struct partition_fsm *p, uint32_t crc)
{
    const struct follow_state *f = &p->follow;
    int64_t words[] = {f->mode,       f->frozen,    f->source_epoch, f->caught_up_ms, f->first_records_ms,
                       f->stop_cause, f->log_start, f->copied_end,   f->opened_at};

    if (f->gap.at_ms != 0) {
        crc = crc32c(crc, &f->gap, sizeof f->gap);
    }
    if (f->holes.end != 0) {
        crc = crc32c(crc, &f->holes, sizeof f->holes);
    }
    if (f->reversal != 0) {
        crc = crc32c(crc32c(crc, &f->reversal, sizeof f->reversal), &f->queue_serial, sizeof f->queue_serial);
    }
    if (p->n_promotion_aborted > 0) {
        crc = crc32c(crc, p->promotion_aborted, p->n_promotion_aborted * sizeof *p->promotion_aborted);
    }
    return f->mode == FOLLOW_NEVER ? crc : crc32c(crc, words, sizeof words);
}

Cairn__Command__FollowState follow_message(const struct partition_fsm *p)
{
    const struct follow_state *f = &p->follow;
    Cairn__Command__FollowState m = CAIRN__COMMAND__FOLLOW_STATE__INIT;

    m.mode = f->mode;
    m.frozen = f->frozen;
    m.source_epoch = f->source_epoch;
    m.caught_up_ms = f->caught_up_ms;
    m.first_records_ms = f->first_records_ms;
    m.stop_cause = f->stop_cause;
    m.log_start = f->log_start;
    m.copied_end = f->copied_end;
    m.opened_at = f->opened_at;
    m.gap_begin = f->gap.begin;
    m.gap_end = f->gap.end;
    m.gap_ms = f->gap.at_ms;
    m.gap_total = f->gap.total;
    m.holes_end = f->holes.end;
    m.holes_ms = f->holes.at_ms;
    m.reversal = f->reversal;
    m.queue_serial = f->queue_serial;
    m.aborted = p->promotion_aborted;
    m.n_aborted = p->n_promotion_aborted;
    return m;
}

int follow_restore(struct partition_fsm *p, const Cairn__Command__FollowState *m)
{
    if (m->mode > FOLLOW_OPENED || m->copied_end < 0 || m->copied_end > p->high_watermark || m->opened_at < 0 ||
        m->opened_at > p->high_watermark || m->n_aborted % 2 != 0 || (m->n_aborted > 0 && m->mode != FOLLOW_OPENED)) {
        return ERR_MALFORMED;
    }
    p->follow = (struct follow_state){.mode = (enum follow_mode)m->mode,
                                      .frozen = m->frozen,
                                      .source_epoch = m->source_epoch,
                                      .caught_up_ms = m->caught_up_ms,
                                      .first_records_ms = m->first_records_ms,
                                      .stop_cause = m->stop_cause,
                                      .log_start = m->log_start,
                                      .copied_end = m->copied_end,
                                      .opened_at = m->opened_at,
                                      .gap = {m->gap_begin, m->gap_end, m->gap_ms, m->gap_total},
                                      .holes = {m->holes_end, m->holes_ms},
                                      .reversal = m->reversal,
                                      .queue_serial = m->queue_serial};
    if (!resize_aborted(p, m->n_aborted)) {
        return ERR_NOMEM;
    }
    for (size_t i = 0; i < m->n_aborted; i++) {
        p->promotion_aborted[i] = m->aborted[i];
    }
    return 0;
}
