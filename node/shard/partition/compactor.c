#include "node/shard/partition/compactor.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "node/fsm/partition/compaction_pass.h"
#include "node/fsm/partition/partition_tier.h"
#include "node/shard/partition/partition_extract.h"
#include "node/shard/partition/partition_internal.h"
#include "node/shard/partition/pass_room.h"
#include "proto/base/mutant.h"
#include "raft/group/copy/copy.h"
#include "raft/group/export.h"
#include "raft/wal/wal.h"

#define PACED_STEP_BYTES (64u << 10)
#define PACED_IDLE_MS 1000 /* after so long without batches, there are no producers to yield to */
#define ROOM_POLL_MS 20
#define PACED_CLEANER_MS 60000 /* a paced pass waits at most so long for a busy cleaner */

static struct shard *shard_of(struct compactor *c)
{
    return container_of(c, struct shard_partitions, compactor)->shard;
}

static void drop_entries(struct compactor *c)
{
    for (uint32_t i = 0; c->read.entries != NULL && i < c->read.n; i++) {
        entry_release(c->read.entries[i]);
    }
    free(c->read.entries);
    c->read.entries = NULL;
}

/* ---- a step ------------------------------------------------------------------------------------------------------ */

static void learn(struct env_work *work)
{
    struct compactor *c = container_of(work, struct compactor, work);

    for (uint32_t i = 0; i < c->read.n && c->status == 0 && compaction_pass_learns(c->pass); i++) {
        c->status = compaction_pass_learn(c->pass, c->read.entries[i]);
    }
    c->learn_next += c->read.n;
}

/* It depends only on what was written, so replicas with the same records have their heads in the same places. */
static bool segment_is_full(const struct compactor *c)
{
    return compaction_pass_draft(c->pass)->unsaved_bytes >= c->segment_bytes && !MUTANT(SEGMENT_NEVER_ENDS);
}

static void filter(struct env_work *work)
{
    struct compactor *c = container_of(work, struct compactor, work);
    uint32_t i = 0;

    for (; i < c->read.n && c->status == 0 && !segment_is_full(c); i++) {
        struct entry *entry = c->read.entries[i];
        c->read.entries[i] = NULL;
        c->status = compaction_pass_filter(c->pass, entry, &c->read.entries[c->n_kept]);
        c->n_kept += c->read.entries[c->n_kept] != NULL;
        entry_release(entry);
    }
    (c->read.first >= ENTRY_EXTRACT_INDEX ? &c->extract : &c->log)->begin += i;
}

static void step_ends(struct env_work *work)
{
    struct compactor *c = container_of(work, struct compactor, work);

    assert(c->busy && c->n_kept <= c->read.n);
    if (c->status == 0 && c->partition != NULL) {
        c->status = group_extract_add(c->partition->replica.group, c->ticket, c->read.entries, c->n_kept);
    }
    for (uint32_t i = 0; i < c->n_kept; i++) {
        c->written_bytes += c->read.entries[i]->length;
    }
    drop_entries(c);
    c->busy = false;
    env_wake(shard_of(c)->env);
    if (c->idle != NULL) {
        c->idle(c->idle_data);
    }
}

/* Each key is in an extract once. So the keys of a lost entry are gone, and no older value comes back. */
static void pass_over_rot(struct compactor *c)
{
    struct partition *p = c->partition;

    if (c->read.n_max > 1) {
        c->singly_end = c->read.first + c->read.n_max;
        return;
    }
    log_event(shard_of(c)->env->logger, LOG_ERROR, "records_given_up",
              "group=%" PRIu64 " batch=%" PRIu64
              " text=\"a compacted batch has rotted; an operator has accepted its loss\"",
              p->replica.id, c->read.first - group_extract_oldest(group_extract(p->replica.group)));
    c->extract.begin++;
}

static void read_done(struct wal_read *read, int status)
{
    struct compactor *c = container_of(read, struct compactor, read);

    assert(c->busy && c->pass != NULL);
    if (c->partition != NULL && c->partition->salvages && read->first >= ENTRY_EXTRACT_INDEX &&
        (status == ERR_CORRUPT || (status == ERR_IO && group_is_rotten(c->partition->replica.group, read->first)))) {
        pass_over_rot(c);
        step_ends(&c->work);
        return;
    }
    if (status != 0 || c->partition == NULL) {
        c->status = status == ERR_NOT_FOUND || status == 0 ? ERR_BUSY : partition_read_failed(c->partition, read, status);
        if (c->status == ERR_NOT_LEADER || c->status == ERR_LEADER_NOT_READY) {
            c->status = status; /* these only make a client try again */
        }
        step_ends(&c->work);
        return;
    }
    for (uint32_t i = 0; i < read->n && c->credit_bytes < COMPACTOR_FREE_BYTES; i++) {
        c->credit_bytes += read->entries[i]->length / COMPACTOR_LEAD;
    }
    c->work.run = compaction_pass_learns(c->pass) ? learn : filter;
    c->work.done = step_ends;
    env_work(shard_of(c)->env, ENV_QUEUE_POOL, &c->work);
}

/* A paced pass has one small write under way, and pauses for as long as that took. It must not hold up other passes
 * whose producers or whose space wait for them, nor followers that wait for its extract. */
static bool yields(struct compactor *c)
{
    return c->paced && list_empty(&c->held) && shard_of(c)->log_space == LOG_SPACE_ENOUGH &&
           env_now_ms(shard_of(c)->env) < c->applied_ms + PACED_IDLE_MS &&
           !group_extract_disturbs(c->partition->replica.group, 0);
}

/* What a head has freed is free only when the cleaner has dropped its files, and what a pass writes shrinks only when it
 * is packed. Passes are faster than both, so they would fill the log. But a pass that waits for long falls behind the
 * producers, whose new records then fill the log. */
static bool awaits_cleaner(struct compactor *c)
{
    struct shard *shard = shard_of(c);
    uint64_t waited_ms = env_now_ms(shard->env) - c->head_ms;
    uint64_t bytes = (uint64_t)c->segment_bytes;

    if (c->head_ms == 0) {
        return false;
    }
    if (!group_extract_has_room(c->partition->replica.group)) {
        return waited_ms < COMPACTOR_ROOM_MS;
    }
    return waited_ms < COMPACTOR_CLEANER_MS && !MUTANT(PASSES_OUTRUN_CLEANER) &&
           (wal_room(shard->wal, WAL_FOR_BULK, bytes) == ERR_BUSY || wal_room(shard->wal, WAL_FOR_RECORDS, bytes) == ERR_BUSY);
}

static bool is_rewritten(const struct partition *p)
{
    return p->settings.compaction.segment_bytes != 0 || p->index.extract.front.end != 0;
}

/* A paced pass stops before the room that producers need. If the cleaner does not make more, it fails, and the round
 * asks for another one. But it goes on if the log can shrink only after it. */
static bool awaits_room(struct compactor *c)
{
    struct shard *shard = shard_of(c);
    bool may_fail = !is_rewritten(c->partition) && !c->partition->salvages;
    uint64_t waited_ms = env_now_ms(shard->env) - MAX(c->head_ms, may_fail ? c->step_ms : 0);

    if (!c->paced || pass_room_left_bytes(c->partition) > 0) {
        return false;
    }
    if (pass_room_awaits_cleaner(c->partition) && list_empty(&c->held) && waited_ms < PACED_CLEANER_MS) {
        return true;
    }
    /* Otherwise it would take one small step after each such wait, and hold up all other passes. */
    bool has_waited_in_vain = c->step_ms != 0 && waited_ms >= PACED_CLEANER_MS && !MUTANT(ERASE_CRAWLS_WITHOUT_ROOM);
    if (!may_fail || (!has_waited_in_vain && !pass_room_is_overdrawn(c->partition))) {
        return false;
    }
    c->status = waited_ms < COMPACTOR_CLEANER_MS ? 0 : ERR_NO_SPACE;
    return true;
}

/* Writes that are under way do not count as used yet. So near the end of its room, a paced pass has only one. */
static bool is_near_end_of_room(struct compactor *c)
{
    return c->paced && pass_room_left_bytes(c->partition) < (uint64_t)(COMPACTOR_WRITES_MAX + 1) * COMPACTOR_STEP_BYTES;
}

static bool may_step(struct compactor *c)
{
    uint32_t writes = group_extract_writes(c->partition->replica.group);
    struct env *env = shard_of(c)->env;

    if (awaits_room(c) || awaits_cleaner(c)) {
        env_timer_start(env, &c->pause, ROOM_POLL_MS);
        return false;
    }
    if (!yields(c)) {
        return writes < (is_near_end_of_room(c) ? 1 : COMPACTOR_WRITES_MAX);
    }
    if (writes == 0 && c->step_ms != 0) {
        env_timer_start(env, &c->pause, env_now_ms(env) - c->step_ms + 1);
        c->step_ms = 0;
    }
    return writes == 0 && !timer_active(&c->pause);
}

static void pause_ends(struct timer *timer)
{
    env_wake(shard_of(container_of(timer, struct compactor, pause))->env);
}

static uint32_t read_bytes(struct compactor *c)
{
    if (!c->paced || compaction_pass_learns(c->pass)) {
        return COMPACTOR_STEP_BYTES;
    }
    uint64_t bytes = yields(c) ? 0 : MIN(pass_room_left_bytes(c->partition), COMPACTOR_STEP_BYTES);
    return (uint32_t)MAX(bytes, PACED_STEP_BYTES);
}

static void step(struct compactor *c, struct compactor_range range)
{
    uint64_t n = range.begin >= ENTRY_EXTRACT_INDEX && range.begin < c->singly_end ? 1 : range.end - range.begin;

    assert(!c->busy && c->partition != NULL);
    c->busy = true;
    c->n_kept = 0;
    c->step_ms = env_now_ms(shard_of(c)->env);
    c->read = (struct wal_read){.first = range.begin,
                                .n_max = n < WAL_READ_ENTRIES_MAX ? (uint32_t)n : WAL_READ_ENTRIES_MAX,
                                .bytes_max = read_bytes(c),
                                .done = read_done};
    if (group_read(c->partition->replica.group, &c->read)) {
        read_done(&c->read, 0);
    }
}

/* ---- a pass ------------------------------------------------------------------------------------------------------ */

static bool is_due(const struct partition *p)
{
    return compaction_is_due(&p->index, p->fsm) || p->plain_end > 0 || (p->salvages && p->index.extract.end > 0);
}

/* A nearly full log waits only for what makes progress, such as the move that will relieve it. It also waits for a full
 * backup, for which it would otherwise keep two extracts. It does not wait if writes have stopped until a full follower
 * gets the smaller extract. */
static bool waits_despite_low_space(const struct partition *p, uint64_t index)
{
    struct group *g = p->replica.group;
    struct group_health health;

    if (group_full_voter(g) != 0 || (!log_space_is_below(p->replica.shard, WAL_LEVEL_HIGH) && !MUTANT(PASS_WAITS_UNTIL_FULL))) {
        return false;
    }
    group_health(g, &health);
    bool is_queued = health.waits && health.bytes_per_s == 0;
    return group_export_holds_extract(g) || (group_extract_disturbs(g, index) && !is_queued && !MUTANT(PASS_RESTARTS_COPY));
}

/* A follower that catches up would have to begin again, with the new extract. But it cannot copy a half rewritten one.
 */
static bool should_wait(const struct partition *p)
{
    int64_t end = MAX(compaction_has_dirty(&p->index, p->fsm) ? partition_fsm_marks(p->fsm)->end : 0, p->plain_end);
    uint64_t index = 0;

    if (group_extract(p->replica.group)->rest_end != 0) {
        return false;
    }
    if (end > MAX(p->index.extract.end, partition_fsm_local_start(p->fsm)) &&
        batch_index_find_offset(&p->index, p->fsm, end - 1, &index) != 0) {
        return true;
    }
    if (p->replica.shard->log_space != LOG_SPACE_ENOUGH) {
        return waits_despite_low_space(p, index);
    }
    return group_extract_disturbs(p->replica.group, index);
}

/* A failure that repeats is logged once. */
static void note_result(struct partition *p, int status)
{
    p->compaction_error = status;
    if (status != 0) {
        p->compaction_pause = COMPACTOR_RETRY_CHECKS;
    }
    if (status == ERR_BUSY) {
        return; /* the log has changed under the pass */
    }
    p->replica.shard->stats.compactions_failed += status != 0;
    if (status != 0 && status != p->logged_error) {
        log_event(p->replica.shard->env->logger, LOG_WARN, "compaction_failed", "group=%" PRIu64 " error=%s",
                  p->replica.id, err_name(status));
    }
    p->logged_error = status;
}

static void begin(struct compactor *c, struct partition *p)
{
    const struct group_extract *extract = group_extract(p->replica.group);
    size_t first = batch_index_log_begin(&p->index);

    assert(c->pass == NULL && !c->busy);
    if (p->plain_end > 0 && pass_room_request(p, p->plain_end) != 0) {
        p->plain_end = 0; /* earlier passes have taken the room; the round asks again */
    }
    if (!is_due(p) || (should_wait(p) && !p->salvages)) {
        return; /* its next check tries again */
    }
    if (!pass_room_take_turn(p)) {
        return;
    }
    if (group_extract_begin(p->replica.group, &c->ticket) != 0) {
        pass_room_end_turn(shard_of(c));
        return;
    }
    bool has_plain = first > 0 && p->index.extract.compacted < p->index.extract.end;
    uint32_t keys_max = compaction_keys_max(shard_of(c)->set->compaction_max_bytes / shard_of(c)->set->count);
    if (has_plain && p->salvages) {
        keys_max = 0; /* it could not learn from rotten entries */
    }
    c->pass = compaction_pass_new(&p->index, p->fsm, p->plain_end, keys_max, env_random(shard_of(c)->env));
    if (c->pass == NULL) {
        pass_room_end_turn(shard_of(c));
        return;
    }
    c->paced = p->plain_end > 0 || p->index.extract.compacted < p->overdue_end;
    c->step_ms = 0; /* the time since the last pass is not that of a step */
    c->partition = p;
    c->status = 0;
    c->singly_end = 0;
    c->written_bytes = 0;
    c->awaits_head = false;
    c->log = (struct compactor_range){first < p->index.n ? p->index.parts[first].index : UINT64_MAX, UINT64_MAX};
    c->learn_next = has_plain ? p->index.parts[0].index : c->log.begin;
    struct extract_draft *d = compaction_pass_draft(c->pass);
    extract_draft_go_on(d, group_extract_next(p->replica.group));
    c->extract =
        (struct compactor_range){d->rest_index, d->rest_index == 0 ? 0 : group_extract_run_end(extract, d->rest_index)};
}

static int finish(struct compactor *c)
{
    struct partition *p = c->partition;
    struct extract_draft *d = compaction_pass_draft(c->pass);
    struct entry *last = NULL;
    int rv = 0;

    if (p->salvages && d->end < d->front.extract.end) { /* the last batch has rotted, and readers need one */
        rv = compaction_pass_lose_last(c->pass, d->front.extract.end, group_entry_time(p->replica.group), &last);
    }
    if (last != NULL) {
        rv = group_extract_add(p->replica.group, c->ticket, &last, 1);
        entry_release(last);
    }
    if (rv == 0) {
        rv = partition_write_head(p, c->ticket, d, true);
    }
    if (rv == 0) {
        shard_of(c)->stats.compactions++;
        c->head_ms = env_now_ms(shard_of(c)->env);
        p->salvages = p->salvages && d->old.extract.front.end != 0; /* it has not read the earlier segments */
        p->overdue_bytes = 0;
    }
    return rv;
}

static void end_segment(struct compactor *c)
{
    struct extract_draft *d = compaction_pass_draft(c->pass);

    if (!extract_draft_has_rest(d)) {
        c->extract.begin = c->extract.end; /* old heads may be left, and this one frees them */
    }
    c->status = partition_write_head(c->partition, c->ticket, d, false);
    c->awaits_head = true;
    c->head_ms = env_now_ms(shard_of(c)->env);
    env_wake(shard_of(c)->env);
}

/* A copy from another member may have replaced the extract meanwhile. */
static void begin_segment(struct compactor *c)
{
    struct extract_draft *d = compaction_pass_draft(c->pass);
    struct group *g = c->partition->replica.group;

    c->status = group_extract(g)->end == d->next ? group_extract_begin(g, &c->ticket) : ERR_BUSY;
    c->awaits_head = false;
    c->written_bytes = 0;
    extract_draft_go_on(d, group_extract_next(g));
    env_wake(shard_of(c)->env);
}

static void end(struct compactor *c)
{
    struct partition *p = c->partition;

    assert(!c->busy); /* a worker may use the pass */
    if (p != NULL) {
        note_result(p, c->status);
        p->plain_end = 0; /* a round that needs another pass asks again */
    }
    if (p != NULL && c->status != 0) {
        group_extract_cancel(p->replica.group, c->ticket);
    }
    pass_room_end_turn(shard_of(c));
    compaction_pass_free(c->pass);
    c->pass = NULL;
    c->partition = NULL;
    if (p != NULL) {
        partition_trim_extract(p);
    }
}

/* It learns in the order of the offsets: the front of the extract, its rest, and the log. */
static struct compactor_range next_to_learn(struct compactor *c)
{
    const struct group_extract *x = group_extract(c->partition->replica.group);

    if (c->learn_next == x->end && x->rest_end != 0) {
        c->learn_next = x->rest_first;
    } else if (c->learn_next == x->end || c->learn_next == x->rest_end) {
        c->learn_next = c->log.begin;
    }
    return (struct compactor_range){c->learn_next, UINT64_MAX};
}

static void go_on(struct compactor *c)
{
    if (c->status != 0 || c->partition == NULL) {
        end(c);
        return;
    }
    c->segment_bytes = partition_segment_bytes(c->partition, compaction_pass_draft(c->pass)->front.bytes);
    if (c->awaits_head) {
        if (group_extract_writes(c->partition->replica.group) == 0) {
            begin_segment(c);
        }
    } else if (compaction_pass_learns(c->pass)) {
        step(c, next_to_learn(c));
    } else if (c->extract.begin >= c->extract.end && !compaction_pass_filters_log(c->pass)) {
        c->status = finish(c);
        end(c);
    } else if (segment_is_full(c)) {
        end_segment(c);
    } else if (may_step(c)) {
        step(c, c->extract.begin < c->extract.end ? c->extract : c->log);
    }
}

/* What a pass may write before it frees anything. The log is freed only up to a snapshot, and
 * the files of one segment may still be there during the next. */
static int64_t step_bytes(const struct partition *p)
{
    int64_t bytes = 2 * partition_segment_bytes(p, batch_index_bytes(&p->index));

    if (bytes >= batch_index_bytes(&p->index)) {
        return bytes;
    }
    return bytes + (int64_t)group_cut_step_bytes(p->replica.group);
}

static int64_t at_most(int64_t bytes, int64_t step)
{
    return step == 0 ? bytes : MIN(bytes, step);
}

int64_t compactor_copy_bytes(const struct partition *p, int64_t end)
{
    int64_t least = MAX(p->index.extract.end, partition_fsm_local_start(p->fsm));
    const struct batch_part *part = batch_index_part(&p->index, p->fsm, MAX(end, least));
    int64_t bytes = part == NULL ? batch_index_bytes(&p->index) : part->bytes_before - p->index.parts[0].bytes_before;

    return at_most(bytes, p->plain_end > 0 ? p->step_bytes : step_bytes(p));
}

int64_t compactor_spare_bytes(const struct partition *p)
{
    return is_rewritten(p) ? at_most(batch_index_bytes(&p->index), step_bytes(p)) : 0;
}

/* A pass needs room for at most so many bytes of batches. A plain pass gets none before it has begun. */
static int64_t copy_bytes(const struct partition *p)
{
    if (p != NULL && is_rewritten(p)) {
        return at_most(batch_index_bytes(&p->index), p->step_bytes);
    }
    bool is_passing = p != NULL && shard_partitions(p->replica.shard)->compactor.partition == p;
    return is_passing && p->plain_end > 0 && !MUTANT(ERASE_KEEPS_NO_ROOM) ? compactor_copy_bytes(p, p->plain_end) : 0;
}

/* After a start, a follower stores batches before the metadata says whether its topic is compacted. */
static int64_t doubtful_bytes(const struct partition *p)
{
    return p != NULL && p->settings.message_max_bytes == 0 ? at_most(batch_index_bytes(&p->index), p->step_bytes) : 0;
}

static void keep_room(struct compactor *c)
{
    int64_t bytes = MAX(copy_bytes(c->largest), copy_bytes(c->partition));

    bytes -= c->pass != NULL ? c->written_bytes : 0;
    wal_keep_room(shard_of(c)->wal, bytes > 0 ? (uint64_t)bytes : 0, (uint64_t)doubtful_bytes(c->largest_in_doubt));
}

void compactor_measure(struct partition *p)
{
    struct compactor *c = &shard_partitions(p->replica.shard)->compactor;

    if (is_rewritten(p) || p->plain_end > 0 || p->settings.message_max_bytes == 0) {
        p->step_bytes = step_bytes(p);
    }
    if (copy_bytes(p) > copy_bytes(c->largest)) {
        c->largest = p;
    }
    if (doubtful_bytes(p) > doubtful_bytes(c->largest_in_doubt)) {
        c->largest_in_doubt = p;
    }
    if (p->plain_end > 0) { /* its step grows with the log, and the round has counted on that room */
        keep_room(c);
    }
}

void compactor_turn(struct shard *shard)
{
    struct compactor *c = &shard_partitions(shard)->compactor;
    struct list *next;

    if (c->pass != NULL && !c->busy) {
        shard->directory->compacting_until_ms = env_now_ms(shard->env) + COMPACTOR_ROOM_MS;
        go_on(c);
    }
    while (c->pass == NULL && (next = list_pop_front(&c->waiting)) != NULL) {
        begin(c, list_entry(next, struct partition, compaction_link));
        env_wake(shard->env);
    }
    keep_room(c);
    while ((c->credit_bytes > 0 || (c->pass == NULL && list_empty(&c->waiting))) &&
           (next = list_pop_front(&c->held)) != NULL) {
        partition_wake_waiting(list_entry(next, struct partition, held_link));
    }
}

bool compactor_admits(struct partition *p, uint32_t size)
{
    struct compactor *c = &shard_partitions(p->replica.shard)->compactor;

    if ((c->partition != p && list_empty(&p->compaction_link)) || p->settings.compaction.segment_bytes == 0) {
        return true;
    }
    if (p->overdue_bytes < COMPACTOR_FREE_BYTES && p->overdue_bytes <= p->settings.compaction.segment_bytes) {
        p->overdue_bytes += size;
        return true;
    }
    if (c->credit_bytes > 0) {
        c->credit_bytes -= size;
        return true;
    }
    if (list_empty(&p->held_link)) {
        list_push_back(&c->held, &p->held_link);
        shard_of(c)->stats.compaction_holds++;
    }
    return false;
}

/* ---- life -------------------------------------------------------------------------------------------------------- */

void compactor_consider(struct partition *p)
{
    struct shard *shard = p->replica.shard;

    partition_trim_extract(p);
    if (p->compaction_pause == 0 && list_empty(&p->compaction_link) && is_due(p)) {
        list_push_back(&shard_partitions(shard)->compactor.waiting, &p->compaction_link);
        env_wake(shard->env);
    }
    if (p->plain_end > 0) {
        compactor_measure(p);
    }
}

void compactor_forget(struct partition *p)
{
    struct compactor *c = &shard_partitions(p->replica.shard)->compactor;

    list_remove(&p->compaction_link);
    list_remove(&p->held_link);
    c->largest = c->largest == p ? NULL : c->largest;
    c->largest_in_doubt = c->largest_in_doubt == p ? NULL : c->largest_in_doubt;
    if (c->partition == p) {
        c->partition = NULL;
    }
}

void compactor_init(struct compactor *c)
{
    list_init(&c->waiting);
    list_init(&c->held);
    timer_init(&c->pause, pause_ends);
}

void compactor_when_idle(struct shard *shard, void (*idle)(void *data), void *data)
{
    struct compactor *c = &shard_partitions(shard)->compactor;

    if (!c->busy) {
        idle(data);
        return;
    }
    c->idle = idle;
    c->idle_data = data;
}

void compactor_close(struct compactor *c)
{
    drop_entries(c);
    compaction_pass_free(c->pass);
}
