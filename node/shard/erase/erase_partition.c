#include "node/shard/erase/erase_partition.h"

#include <stdlib.h>
#include <sys/param.h>

#include "node/fsm/partition/compaction_pass.h"
#include "node/fsm/partition/erasure.h"
#include "node/fsm/partition/partition_tier.h"
#include "node/fsm/queue/queue.h"
#include "node/shard/once/once.h"
#include "node/shard/partition/partition_internal.h"
#include "node/shard/partition/pass_room.h"
#include "proto/base/mutant.h"
#include "raft/group/snapshot/cut.h"
#include "raft/wal/wal.h"

static bool is_frozen(const struct partition *p)
{
    return follow_state_of(p->fsm)->frozen;
}

/* ---- the leader's commands --------------------------------------------------------------------------------------- */

/* No later entry has a record before the log start. */
static uint64_t last_deleted_index(const struct partition *p)
{
    const struct batch_index *b = &p->index;
    int64_t start = partition_fsm_log_start(p->fsm);
    size_t i = batch_index_log_begin(b);

    if (start <= b->extract.end) {
        return group_extract(p->replica.group)->index;
    }
    i += i < b->n && b->parts[i].base_offset < start;
    return i < b->n ? b->parts[i].index - 1 : UINT64_MAX;
}

/* The round's command follows the counts, which tell whether the log must be cut. */
static bool awaits_counts(const struct partition *p, const struct erase_rounds *rounds)
{
    const struct partition_erasure *e = partition_fsm_erasure(p->fsm);

    return rounds->spares_unmatched && e->round < rounds->newest && e->id == 0 &&
           erasure_to_count(e, rounds->newest) != NULL;
}

struct entry *erase_partition_command(struct partition *p, const struct erase_rounds *rounds)
{
    const struct partition_erasure *e = partition_fsm_erasure(p->fsm);
    bool compacts = p->settings.compaction.segment_bytes != 0;
    bool is_covered = rounds->newest > rounds->clean && p->replica.id < rounds->group_end;
    bool begins = is_covered && (rounds->newest > e->round || (e->compacts && !compacts));
    bool forgets =
        erasure_has_active_keys(e) && (e->requests[0].round <= rounds->clean || MUTANT(ERASE_FORGETS_KEYS_EARLY));

    if ((!begins && !forgets) || partition_check_leading(p) != 0 || p->settings.message_max_bytes == 0 ||
        is_frozen(p) || awaits_counts(p, rounds)) {
        return NULL;
    }
    struct erase_order order = {.round = begins ? rounds->newest : e->round,
                                .clean_round = rounds->clean,
                                .id = env_random(p->replica.shard->env) | 1,
                                .start = partition_fsm_log_start(p->fsm),
                                .index = last_deleted_index(p),
                                .once_ms = once_oldest_ms(p, UINT64_MAX),
                                .spares_unmatched = rounds->spares_unmatched,
                                .compacts = begins ? compacts : e->compacts};
    return erasure_round_entry(&order);
}

/* ---- becoming clean ---------------------------------------------------------------------------------------------- */

/* A pass that was only disturbed, or could not begin, does not wait for the partition's next checks. */
static enum erase_reason await_pass(struct partition *p)
{
    if (p->compaction_error == ERR_BUSY) {
        p->compaction_pause = 0;
    }
    compactor_consider(p);
    if (p->compaction_error == ERR_NO_SPACE) {
        return ERASE_FULL;
    }
    if (group_rotten(p->replica.group) > 0) {
        return ERASE_UNREADABLE;
    }
    return p->compaction_error == 0 || p->compaction_error == ERR_BUSY ? ERASE_COPYING : ERASE_COPY_FAILED;
}

/* Ask for a pass whose extract reaches the offset @end. The compactor checks the room again when its turn comes. */
static enum erase_reason copy(struct partition *p, int64_t end)
{
    if (end > partition_fsm_last_stable(p->fsm) && end > p->index.extract.end && !MUTANT(ERASE_PASSES_STABLE)) {
        return ERASE_TRANSACTION;
    }
    if (p->plain_end == 0 && group_extract_writes(p->replica.group) > 0 &&
        shard_partitions(p->replica.shard)->compactor.partition != p) {
        return ERASE_COPYING; /* the last pass counts only once its head is durable, and may then be enough */
    }
    enum erase_reason reason = p->plain_end == 0 ? erase_request_room(p, end) : ERASE_NOT_HELD;
    if (reason != ERASE_NOT_HELD) {
        return reason;
    }
    p->plain_end = MAX(p->plain_end, end);
    return await_pass(p);
}

static enum erase_reason compaction_reason(struct partition *p, int64_t end)
{
    if (partition_fsm_marks(p->fsm)->end >= end) {
        return await_pass(p);
    }
    if (!shard_knows_time(p->replica.shard)) {
        return ERASE_CLOCKS;
    }
    if (partition_fsm_last_stable(p->fsm) < end) {
        return ERASE_TRANSACTION;
    }
    return p->settings.compaction.lag_min_ms > 0 ? ERASE_MIN_LAG : ERASE_COPYING;
}

static bool uploads(const struct partition *p)
{
    return p->settings.tier.copies && partition_fsm_erasure(p->fsm)->n_requests == 0 &&
           partition_fsm_marks(p->fsm)->end <= partition_fsm_log_start(p->fsm);
}

/* The offset up to which the records must leave the log, so that it can be cut at the entry @index. 0: they have left.
 */
static int64_t end_to_move(const struct partition *p, uint64_t index)
{
    const struct batch_index *b = &p->index;
    size_t first = batch_index_log_begin(b);
    size_t i = first;

    while (i < b->n && b->parts[i].index <= index) {
        i++;
    }
    if (i == first) {
        return 0;
    }
    return i < b->n ? b->parts[i].base_offset : partition_fsm_high_watermark(p->fsm);
}

static enum erase_reason cut_log(struct partition *p, const struct erase_rounds *rounds)
{
    const struct partition_erasure *e = partition_fsm_erasure(p->fsm);
    int64_t end = end_to_move(p, group_cut_after(p->replica.group, e->index));

    if (end == 0) {
        return group_cut_awaits_export(p->replica.group) ? ERASE_BACKUP : ERASE_CUTTING;
    }
    if (rounds->copy_in_ms > 0 && !erasure_has_active_keys(e)) {
        return ERASE_RETENTION;
    }
    return uploads(p) && end <= e->border ? ERASE_UPLOADS : copy(p, end);
}

static bool has_deleted_records(const struct partition *p)
{
    const struct partition_erasure *e = partition_fsm_erasure(p->fsm);
    const struct batch_extract *x = &p->index.extract;
    uint32_t n = erasure_n_removed(e, x->erasure);

    while (n < e->n_requests && erasure_matches_nothing(p->fsm, &e->requests[n])) {
        n++;
    }
    bool has_keys = n < e->n_requests && e->requests[n].round != 0 && !MUTANT(ERASE_TRUSTS_COPIED_EXTRACT);

    return has_keys || (x->start < e->start && !MUTANT(ERASE_KEEPS_EXTRACT));
}

/* The ticket of the replica's pass, unless that began too early to leave out all that the round covers. */
static uint64_t clean_ticket(const struct partition *p)
{
    const struct compactor *c = &shard_partitions(p->replica.shard)->compactor;

    return c->partition == p && compaction_pass_knows(c->pass, partition_fsm_erasure(p->fsm)) ? c->ticket : 0;
}

static enum erase_reason counting_reason(const struct partition *p)
{
    return group_rotten(p->replica.group) > 0 ? ERASE_UNREADABLE : ERASE_COUNTING;
}

enum erase_reason erase_partition_step(struct partition *p, const struct erase_rounds *rounds)
{
    const struct partition_erasure *e = partition_fsm_erasure(p->fsm);
    const struct batch_extract *x = &p->index.extract;
    bool is_passing = shard_partitions(p->replica.shard)->compactor.partition == p;

    if (awaits_counts(p, rounds) && !is_frozen(p)) {
        return counting_reason(p);
    }
    if (e->round < rounds->newest || p->settings.message_max_bytes == 0) {
        return is_frozen(p) ? ERASE_FROZEN : ERASE_BEHIND;
    }
    if (erasure_to_count(e, 0) != NULL) {
        return counting_reason(p);
    }
    /* A leader goes on for its followers when it is clean itself. */
    p->overdue_end = uploads(p) && rounds->copy_in_ms == 0 ? e->border : e->compacted;
    if (p->replica.ready && (p->overdue_end > partition_fsm_local_start(p->fsm))) {
        partition_retention_due(p);
    }
    if (MAX(x->compacted, partition_fsm_log_start(p->fsm)) < e->compacted) {
        return compaction_reason(p, e->compacted);
    }
    if (is_passing && clean_ticket(p) == 0) {
        return ERASE_COPYING;
    }
    if (!group_is_cut_after(p->replica.group, e->index, clean_ticket(p))) {
        return cut_log(p, rounds);
    }
    if (x->bytes > 0 && (has_deleted_records(p) || MAX(x->compacted, x->start) < e->compacted)) {
        return copy(p, x->end);
    }
    if (e->index == e->border_index) {
        group_raise_cleaned(p->replica.group, MIN(x->compacted, e->border));
    }
    if (x->passing_end > 0 && x->passing_begin < e->expired && !MUTANT(ERASE_KEEPS_TOMBSTONES)) {
        if (x->passing_end <= partition_fsm_log_start(p->fsm)) {
            return copy(p, x->end); /* deleted ones never expire if the leader's extract no longer has them */
        }
        return shard_knows_time(p->replica.shard) ? ERASE_TOMBSTONES : ERASE_CLOCKS;
    }
    return ERASE_NOT_HELD;
}

/* Its files may begin before the floor, because each replica merges them by itself. */
int64_t erase_partition_once_ms(const struct partition *p)
{
    const struct partition_erasure *e = partition_fsm_erasure(p->fsm);
    int64_t own_ms = once_oldest_ms(p, e->once_end);

    return e->round == 0 ? own_ms : MIN(own_ms, e->once_ms);
}

/* ---- keys -------------------------------------------------------------------------------------------------------- */

static bool never_shrinks(const struct partition *p)
{
    return p->settings.message_max_bytes != 0 && p->settings.compaction.segment_bytes == 0 &&
           p->settings.retention.ms < 0 && p->settings.retention.bytes < 0;
}

void erase_fit_run(struct shard *shard, struct shard_op *op)
{
    struct erase_fit *fit = container_of(op, struct erase_fit, op);
    struct wal_space space;

    wal_space(shard->wal, &space);
    uint64_t limit_bytes = space.limit_bytes + space.kept_bytes;
    for (size_t i = 0; i < fit->n_groups && !fit->never_fits; i++) {
        const struct partition *p = partition_find(shard, fit->groups[i]);
        uint64_t bytes = p == NULL ? 0 : (uint64_t)compactor_copy_bytes(p, partition_fsm_high_watermark(p->fsm));
        if (p == NULL || bytes <= pass_room_bytes(p)) {
            continue;
        }
        uint64_t own_bytes = (uint64_t)batch_index_bytes(&p->index);
        fit->group = fit->groups[i];
        fit->bytes = bytes;
        fit->never_fits = never_shrinks(p) && own_bytes + fit->bytes > limit_bytes;
        fit->room_bytes = fit->never_fits ? limit_bytes - MIN(limit_bytes, own_bytes) : pass_room_bytes(p);
    }
    shard_op_complete(op);
}

static int refuse(struct erase_submit *submit, int error, const char *text)
{
    submit->text = text;
    return error;
}

static int refuse_as_too_many(struct erase_submit *submit)
{
    return refuse(submit, ERR_TOO_BIG, "too many keys are waiting to be erased: repeat this when the round has ended");
}

/* The submissions of one call have the same number and "since". */
static bool has_moved_on(const struct partition *p, const struct erase_request *request)
{
    for (const struct erase_request *r = request; r > partition_fsm_erasure(p->fsm)->requests; r--) {
        if (r[-1].keys.request == request->keys.request && r[-1].keys.since == request->keys.since) {
            return p->moved_keys_end > r[-1].end && !MUTANT(ERASE_MISSES_SECOND_MOVE);
        }
    }
    return true;
}

static void submitted(struct group_proposal *proposal, int status)
{
    struct erase_submit *submit = container_of(proposal, struct erase_submit, proposal);
    const struct partition *p = status == 0 ? partition_find(submit->op.shard, submit->group) : NULL;
    const struct erase_request *request = p == NULL ? NULL : erasure_find(partition_fsm_erasure(p->fsm), submit->keys);

    submit->error = status == 0 && request == NULL ? refuse_as_too_many(submit) : status;
    submit->end = request == NULL ? -1 : request->end;
    submit->moved_on = request == NULL || has_moved_on(p, request);
    shard_op_complete(&submit->op);
}

static void counts_submitted(struct group_proposal *proposal, int status)
{
    struct erase_submit *submit = container_of(proposal, struct erase_submit, proposal);

    submit->error = status;
    shard_op_complete(&submit->op);
}

static int propose(struct partition *p, struct erase_submit *submit)
{
    struct entry *entry =
        submit->keys != NULL ? erasure_keys_entry(submit->keys) : erasure_counts_entry(submit->counted);

    submit->proposal =
        (struct group_proposal){.entry = entry, .done = submit->keys != NULL ? submitted : counts_submitted};
    int rv = entry == NULL ? ERR_NOMEM : group_propose(p->replica.group, &submit->proposal);
    if (rv != 0) {
        entry_release(entry);
    }
    return rv;
}

static int check_and_propose(struct partition *p, struct erase_submit *submit)
{
    const struct partition_erasure *e = partition_fsm_erasure(p->fsm);
    int rv = partition_check_leading(p);

    if (rv != 0 || p->settings.message_max_bytes == 0) {
        return rv != 0 ? rv : ERR_LEADER_NOT_READY;
    }
    if (submit->keys == NULL) {
        return propose(p, submit);
    }
    if (submit->keys->n == 0 || submit->keys->n > ERASE_KEYS_MAX) {
        return refuse(submit, ERR_INVALID, "the request has no keys, or too many");
    }
    if (p->settings.tier.enabled || partition_fsm_tier(p->fsm)->n > 0) {
        return refuse(submit, ERR_INVALID, "keys cannot be erased from a tiered topic");
    }
    if (is_frozen(p)) {
        return refuse(submit, ERR_INVALID, "the topic is being restored: finish the restore first");
    }
    if (erasure_find(e, submit->keys) == NULL && !erasure_has_room(e, submit->keys)) {
        return refuse_as_too_many(submit);
    }
    return propose(p, submit);
}

void erase_submit_run(struct shard *shard, struct shard_op *op)
{
    struct erase_submit *submit = container_of(op, struct erase_submit, op);
    struct partition *p = partition_find(shard, submit->group);

    submit->text = "";
    int rv = p == NULL ? ERR_UNKNOWN_TOPIC : check_and_propose(p, submit);
    if (rv != 0) {
        submit->error = rv;
        shard_op_complete(op);
    }
}

void erase_moves_run(struct shard *shard, struct shard_op *op)
{
    struct erase_moves *m = container_of(op, struct erase_moves, op);
    struct partition *p = partition_find(shard, m->group);
    const struct queues *queues = p != NULL ? partition_fsm_queues(p->fsm) : NULL;

    m->error = p == NULL ? ERR_NOT_LEADER : 0;
    m->end = m->end == 0 && p != NULL ? queues->serial + 1 : m->end;
    for (size_t i = 0; p != NULL && i < m->n_targets; i++) {
        queues_for_each (q, queues) {
            /* A standby keeps a delivery from before a reversal, but never sends it. */
            bool is_sent = q->kind != QUEUE_SCHEDULED || follow_check_writer(p->fsm, p->settings.follow_goal) == 0;
            m->error = is_sent && q->move != 0 && q->move < m->end && q->target == m->targets[i] ? ERR_BUSY : m->error;
        }
    }
    shard_op_complete(op);
}

/* ---- restores ---------------------------------------------------------------------------------------------------- */

/* Readers wait for this pass, so it needs no round, and runs while the partition is frozen. */
static enum erase_reason erase_restored(struct partition *p)
{
    if (p->settings.message_max_bytes == 0) {
        return ERASE_COPYING;
    }
    return copy(p, partition_fsm_erasure(p->fsm)->restored_end);
}

static void wake(struct partition *p)
{
    if (!p->replica.failed && partition_has_erased_records(p, 0)) {
        (void)erase_restored(p);
    }
}

const struct partition_feature erase_feature = {.wake = wake};

void erase_list_run(struct shard *shard, struct shard_op *op)
{
    struct erase_list *list = container_of(op, struct erase_list, op);
    const struct partition *p = partition_find(shard, list->group);

    list->error = p == NULL ? ERR_NOT_LEADER : partition_check_leading(p);
    if (list->error == 0) {
        list->error = erasure_copy(&list->erasure, partition_fsm_erasure(p->fsm));
    }
    shard_op_complete(op);
}

/* ---- the results of requests ------------------------------------------------------------------------------------- */

void erase_uncounted_run(struct shard *shard, struct shard_op *op)
{
    struct erase_uncounted *u = container_of(op, struct erase_uncounted, op);
    const struct partition *found = NULL;

    for (struct partition *p = partition_next(shard, NULL); p != NULL; p = partition_next(shard, p)) {
        if (p->replica.id > u->after && (u->group == 0 || p->replica.id < u->group) &&
            partition_check_leading(p) == 0 && p->settings.message_max_bytes != 0 &&
            erasure_to_count(partition_fsm_erasure(p->fsm), u->due_index) != NULL) {
            u->group = p->replica.id;
            found = p;
        }
    }
    if (found != NULL) {
        erasure_close(&u->erasure);
        u->group = erasure_copy(&u->erasure, partition_fsm_erasure(found->fsm)) == 0 ? u->group : 0;
        u->erasure.compacts = found->settings.compaction.segment_bytes != 0;
        u->log_start = partition_fsm_log_start(found->fsm);
    }
    shard_op_complete(op);
}

static bool may_return_records(const struct partition *p, const struct erase_request *r, bool is_removed)
{
    if (r->state == ERASE_UNNUMBERED || r->state == ERASE_UNCOUNTED || r->state >= ERASE_RESTORED) {
        return r->state == ERASE_UNCOUNTED;
    }
    bool has_none = erasure_matches_nothing(p->fsm, r);
    bool is_erased = p->index.extract.end >= r->end &&
                     (is_removed || p->index.extract.bytes == 0 || MUTANT(ERASE_TRUSTS_COPIED_EXTRACT));
    return !has_none && !is_erased && r->end > partition_fsm_log_start(p->fsm) && !MUTANT(ERASE_UNREADABLE_EARLY);
}

static void report_progress(struct partition *p, uint64_t due_index, Cairn__Native__ErasureReplica *out)
{
    const struct partition_erasure *e = partition_fsm_erasure(p->fsm);
    uint32_t n_removed = erasure_n_removed(e, p->index.extract.erasure);
    int64_t end = 0;

    if (partition_check_leading(p) == 0) {
        out->counts = calloc((3 * (size_t)e->n_requests) + 1, sizeof *out->counts);
        out->leads = out->counts != NULL;
    }
    out->readable_since = UINT64_MAX;
    out->reason = ERASE_NOT_HELD;
    for (uint32_t i = 0; i < e->n_requests; i++) {
        const struct erase_request *r = &e->requests[i];
        out->newest = r->keys.secret[0];
        out->active_end =
            r->round != 0 && r->keys.request != 0 ? MAX(out->active_end, r->keys.since + 1) : out->active_end;
        if (may_return_records(p, r, i < n_removed)) {
            out->readable_since = MIN(out->readable_since, r->keys.since);
            end = r->keys.since < due_index ? r->end : end;
        }
        if (out->leads && r->records > 0) {
            out->counts[out->n_counts++] = r->keys.request;
            out->counts[out->n_counts++] = r->keys.since;
            out->counts[out->n_counts++] = r->records;
        }
    }
    if (partition_has_erased_records(p, 0)) {
        out->reason = erase_restored(p);
    } else if (erasure_to_count(e, due_index) != NULL) {
        out->reason = counting_reason(p);
    } else if (end > 0 && p->settings.message_max_bytes != 0) {
        out->reason = copy(p, end);
    }
}

void erase_progress_run(struct shard *shard, struct shard_op *op)
{
    const struct erase_progress *progress = container_of(op, struct erase_progress, op);

    for (size_t i = 0; i < progress->n; i++) {
        struct partition *p = partition_find(shard, progress->replicas[i]->group);
        if (p != NULL && !p->replica.failed && progress->replicas[i]->readable_since == 0) {
            p->restores_all_topics = progress->restores_all_topics;
            report_progress(p, progress->due_index, progress->replicas[i]);
        }
    }
    shard_op_complete(op);
}
