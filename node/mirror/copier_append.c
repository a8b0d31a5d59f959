/* What the copier asks of a partition's shard: its state, and the appending of batches and of PartitionFollow. */
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "node/mirror/copier_internal.h"
#include "proto/base/cursor.h"
#include "proto/base/mutant.h"

#define LOG_START_EVERY_MS 5000
#define PROBE_EVERY_MS 30000
#define CAUGHT_UP_EVERY_MS 3600000
#define CAUGHT_UP_LEAST_MS 1000
#define CONFIG_UNSEEN_MS 5000 /* in so long, a topic's configs can be changed, take effect and be changed back */
/* The log's cache would keep a whole response in memory for a batch this small. */
#define OWN_BUFFER_BELOW_BYTES 4096
#define BATCH_OVERHEAD_BYTES 256 /* its entry and its proposal */

/* ---- ops --------------------------------------------------------------------------------------------------------- */

/* It may run inside shards_submit(), so the work follows in the copier's turn. */
static void op_done(struct shard_op *shard_op)
{
    struct copy_op *op = container_of(shard_op, struct copy_op, copy.op);

    list_remove(&op->link);
    list_push_back(&op->copier->returned, &op->link);
    copier_wake(op->copier, 0);
    if (op->copier->stopped && list_empty(&op->copier->running)) {
        op->copier->stopped_cb(op->copier->stopped_data);
    }
}

/* NULL: out of memory, and the partition restarts. */
static struct copy_op *op_new(struct copy_partition *p)
{
    struct copy_op *op = calloc(1, sizeof *op);

    if (op == NULL) {
        copier_restart(p, COPIER_SLOW_RETRY_MS);
        return NULL;
    }
    op->copier = p->topic->copier;
    op->partition = p;
    op->submitted_ms = env_now_ms(op->copier->env);
    op->copy.op = (struct shard_op){.run = partition_copy_run, .done = op_done};
    op->copy.group = p->group;
    op->copy.term = p->term;
    op->copy.offset = p->next;
    op->copy.command.source_epoch = p->follow.source_epoch;
    return op;
}

static void submit(struct copy_op *op)
{
    list_push_back(&op->partition->ops, &op->partition_link);
    list_push_back(&op->copier->running, &op->link);
    shards_submit(cluster_shards(op->copier->cluster), op->copy.group, &op->copy.op);
}

static void submit_command(struct copy_partition *p, const struct follow_command *command)
{
    struct copy_op *op = op_new(p);

    if (op != NULL) {
        op->copy.command = *command;
        op->copy.has_command = true;
        submit(op);
    }
}

void copier_op_uncharge(struct copy_op *op)
{
    if (op->charged != NULL) {
        op->charged->bytes_in_flight -= op->cost_bytes;
        op->charged = NULL;
    }
}

void copier_op_free(struct copy_op *op)
{
    copier_op_uncharge(op);
    list_remove(&op->link);
    list_remove(&op->partition_link);
    partition_copy_release(&op->copy);
    buf_release(op->copy.buf);
    free(op->copy.outcomes);
    free(op);
}

/* ---- how far behind it is ---------------------------------------------------------------------------------------- */

static int64_t wall_ms_of(const struct mirror_copier *c, uint64_t monotonic_ms)
{
    return cluster_wall_ms(c->cluster) - (int64_t)(env_now_ms(c->env) - monotonic_ms);
}

/* When the partition last had everything, or got its first records. */
static int64_t complete_at_ms(const struct copy_partition *p)
{
    int64_t ms = MAX(MAX(p->follow.caught_up_ms, p->follow.first_records_ms), p->topic->complete_ms);

    return p->progress.caught_up ? MAX(ms, wall_ms_of(p->topic->copier, p->progress.caught_up_ms)) : ms;
}

/* A partition without records has nothing that a tombstone could delete. */
static bool is_behind_for(const struct copy_partition *p, int64_t ms)
{
    return p->log_start < p->next && cluster_wall_ms(p->topic->copier->cluster) - complete_at_ms(p) > ms;
}

/* A tombstone stays for delete.retention.ms. */
static bool may_miss_tombstones(const struct copy_partition *p)
{
    return p->topic->tombstone_ms >= 0 && is_behind_for(p, p->topic->tombstone_ms) &&
           !MUTANT(MIRROR_IGNORES_TOMBSTONES);
}

/* The configs that count are those of the whole time behind. The copier does not see them during an interruption, and
 * a value that it has seen may be raised before it gets to the holes. */
static void update_unverified_end(struct copy_partition *p)
{
    bool is_interrupted = env_now_ms(p->topic->copier->env) - p->answered_ms > CONFIG_UNSEEN_MS;

    if ((is_interrupted && is_behind_for(p, CONFIG_UNSEEN_MS)) || may_miss_tombstones(p)) {
        p->unverified_end = p->next;
    } else if (p->answered && p->end >= p->source_end) {
        p->unverified_end = 0;
    }
}

/* An incremental response leaves out the partitions whose end has not moved. */
void copier_update_progress(struct copy_partition *p)
{
    update_unverified_end(p);
    if (p->answered && p->fetcher->heard_ms > p->answered_ms) {
        p->answered_ms = p->fetcher->heard_ms;
        progress_source_end(&p->progress, p->source_end, p->answered_ms);
    }
    progress_own_end(&p->progress, p->end);
}

/* What to store with the holes of the next batches: a time, MIRROR_HOLES_NORMAL, or 0 for nothing. Holes in a topic
 * that should have none suggest that it was compacted for a while. Others prove nothing, so they are stored only once
 * after each time in which the source may have removed tombstones. They leave an earlier warning in place. */
static int64_t holes_ms(const struct copy_partition *p)
{
    const struct copy_topic *t = p->topic;
    const struct follow_holes *stored = &p->follow.holes;
    bool was_complete = p->follow.caught_up_ms != 0 || p->progress.caught_up || t->complete_ms != 0;
    int64_t normal_ms = stored->end > p->log_start ? stored->at_ms : MIRROR_HOLES_NORMAL;

    if (t->tombstone_ms < 0 && !t->deduplicates && was_complete && is_behind_for(p, CONFIG_UNSEEN_MS)) {
        return t->erased_ms >= complete_at_ms(p) ? normal_ms : MAX(cluster_wall_ms(t->copier->cluster), 1);
    }
    bool is_due = p->unverified_end > p->log_start && p->unverified_end >= stored->end;

    return is_due && !MUTANT(MIRROR_TRUSTS_NORMAL_HOLES) ? normal_ms : 0;
}

/* The next leader takes the time since the last note for lag, so the notes must be well inside delete.retention.ms. */
uint64_t copier_note_interval_ms(const struct copy_topic *t)
{
    int64_t ms = t->tombstone_ms >= 0 ? MAX(t->tombstone_ms / 4, CAUGHT_UP_LEAST_MS) : CAUGHT_UP_EVERY_MS;

    return (uint64_t)MIN(ms, CAUGHT_UP_EVERY_MS);
}

/* Fills in what the partition should store by now, if it ends at @end. False: nothing. */
static bool take_notes(struct copy_partition *p, int64_t end, struct follow_command *out)
{
    const struct mirror_copier *c = p->topic->copier;
    uint64_t now_ms = env_now_ms(c->env);
    /* With a retention of its own, the partition keeps the records that the source has deleted. */
    int64_t log_start = p->topic->follows_log_start || p->log_start >= p->next ? MIN(p->source_start, end) : 0;
    int64_t caught_up_ms = p->progress.caught_up ? MAX(wall_ms_of(c, p->progress.caught_up_ms), 1) : 0;
    bool first = p->follow.caught_up_ms == 0;

    *out = (struct follow_command){.source_epoch = p->follow.source_epoch};
    /* Deleted records at the start of a batch must never be served, so that log start does not wait. */
    if (log_start > p->follow.log_start &&
        (log_start > p->next || p->topic->promoting || now_ms >= p->log_start_due_ms)) {
        out->log_start = p->follow.log_start = log_start;
        p->log_start_due_ms = now_ms + LOG_START_EVERY_MS;
    }
    if (caught_up_ms != 0 &&
        (first || (caught_up_ms - p->follow.caught_up_ms >= (int64_t)copier_note_interval_ms(p->topic) &&
                   !MUTANT(MIRROR_CAUGHT_UP_NOT_NOTED)))) {
        out->caught_up_ms = p->follow.caught_up_ms = caught_up_ms;
    }
    if (end > p->next && p->log_start >= p->next) {
        out->first_records_ms = p->follow.first_records_ms = wall_ms_of(c, p->fetcher->sent_ms);
    }
    return out->log_start != 0 || out->caught_up_ms != 0 || out->first_records_ms != 0;
}

void copier_note_if_due(struct copy_partition *p)
{
    struct follow_command command;

    copier_update_progress(p);
    if (p->answered && !(p->follow.caught_up_ms != 0 && MUTANT(MIRROR_IDLE_NOTES_NOTHING)) &&
        take_notes(p, p->next, &command)) {
        submit_command(p, &command);
    }
}

/* ---- a partition's part of a Fetch response ---------------------------------------------------------------------- */

/* The whole batches that reach beyond the partition's end. */
struct batches {
    const uint8_t *data;
    uint32_t size;
    uint32_t count;
    struct record_batch_header first;
    struct record_batch_header last;
};

int64_t copier_fetch_offset(const struct copy_partition *p)
{
    return MAX(p->next, p->source_start);
}

/* Returns why the batch after them cannot be read: ERR_TORN if it is only cut off, or if there is none. */
static int find_batches(const struct copy_partition *p, struct kafka_bytes records, struct batches *out)
{
    size_t left = (size_t)MAX(records.length, 0);
    struct record_batch_header h;
    int rv = ERR_TORN;

    *out = (struct batches){.data = records.data};
    while (left > 0 && (rv = record_batch_peek(out->data + out->size, left, &h)) == 0) {
        left -= h.size;
        if (out->size == 0 && h.last_offset_delta >= 0 && h.base_offset >= 0 && h.base_offset < p->next &&
            record_batch_offset_next(&h) <= p->next) {
            out->data += h.size;
            continue;
        }
        out->first = out->size == 0 ? h : out->first;
        out->last = h;
        out->size += h.size;
        out->count++;
    }
    return rv == 0 ? ERR_TORN : rv;
}

static void refuse_batch(struct copy_partition *p, const uint8_t *batch, int error)
{
    struct cursor c;
    int64_t size;

    cursor_init(&c, batch, RECORD_BATCH_LENGTH_END);
    (void)cursor_i64_be(&c);
    size = (int64_t)cursor_i32_be(&c) + RECORD_BATCH_LENGTH_END;
    if (error == ERR_VERSION) {
        copier_trouble(p, MIRROR_CAUSE_OLD_FORMAT,
                       "the source's records from offset %" PRId64 " on are not in message format 2 (Kafka 0.11)",
                       p->next);
    } else if (size > RECORD_BATCH_SIZE_MAX) {
        copier_trouble(p, MIRROR_CAUSE_BATCH_TOO_BIG,
                       "the source's batch at offset %" PRId64 " has %" PRId64 " bytes; the limit is 16 MiB", p->next,
                       size);
    } else {
        copier_trouble(p, MIRROR_CAUSE_CORRUPT, "the source's batch at offset %" PRId64 " has an invalid length",
                       p->next);
    }
}

/* Empty batches stand for the offsets up to @end. @gap may be NULL. See struct partition_copy for the flags. */
static void fill(struct copy_partition *p, int64_t end, const struct follow_command *gap, bool stable,
                 bool refuses_holes)
{
    struct copy_op *op = op_new(p);

    if (op == NULL) {
        return;
    }
    if (gap != NULL) {
        op->copy.command = *gap;
        op->copy.has_command = true;
    } else {
        op->copy.holes_ms = holes_ms(p);
    }
    op->copy.empty_end = end;
    op->copy.source_is_stable = stable;
    op->copy.refuses_holes = refuses_holes;
    submit(op);
    copier_restart(p, 0);
}

/* The source has deleted [p->next, @offset), and so everything that we have. The copy begins again there, unless it has
 * a retention of its own. Retention often overtakes a first copy; any other gap is recorded. */
static void overtaken(struct copy_partition *p, int64_t offset)
{
    const struct mirror_copier *c = p->topic->copier;
    bool keeps_records = !p->topic->follows_log_start && p->log_start < p->next;
    struct follow_command command = {.source_epoch = -1};

    if ((p->follow.caught_up_ms != 0 || p->progress.caught_up || keeps_records) && !MUTANT(MIRROR_SKIPS_DELETED)) {
        command.gap_ms = MAX(cluster_wall_ms(c->cluster), 1);
        command.gap_end = offset;
        log_event(c->env->logger, LOG_WARN, "mirror_gap",
                  "mirror=%s topic=%s partition=%u begin=%" PRId64 " end=%" PRId64, c->name, p->topic->name,
                  (unsigned)p->index, p->next, offset);
    }
    p->progress = (struct progress){0};
    if (keeps_records) { /* the gap may have had their tombstones or transaction markers */
        fill(p, offset, &command, true, p->topic->tombstone_ms >= 0);
        return;
    }
    command.first_offset = offset;
    command.log_start = p->source_start;
    submit_command(p, &command);
    copier_restart(p, 0);
}

void copier_skip_to_source_end(struct copy_partition *p, bool stable)
{
    if (copier_fetch_offset(p) > p->next) {
        overtaken(p, copier_fetch_offset(p));
    } else {
        fill(p, p->source_end, NULL, stable, may_miss_tombstones(p));
    }
}

static bool append(struct copy_partition *p, const struct batches *b, struct buf *frame)
{
    struct copy_op *op = op_new(p);
    int64_t end = record_batch_offset_next(&b->last);
    struct buf *own = op != NULL && b->size < OWN_BUFFER_BELOW_BYTES ? buf_new(NULL, b->size) : NULL;

    if (op == NULL) {
        return false;
    }
    op->copy.buf = own != NULL ? own : buf_acquire(frame);
    op->copy.data = own != NULL ? memcpy(own->data, b->data, b->size) : frame->data + (b->data - frame->data);
    op->copy.size = b->size;
    op->copy.outcomes = p->outcomes;
    p->outcomes = NULL;
    op->copy.refuses_holes = may_miss_tombstones(p);
    op->copy.holes_ms = holes_ms(p);
    op->copy.has_command = take_notes(p, end, &op->copy.command);
    op->charged = p->fetcher;
    op->cost_bytes = sizeof *op + b->size + (uint64_t)b->count * BATCH_OVERHEAD_BYTES;
    p->fetcher->bytes_in_flight += op->cost_bytes;
    /* The shard checks the offsets. If it refuses a batch, these two are read again. */
    p->next = MAX(end, p->next);
    p->follow.source_epoch = b->last.leader_epoch;
    submit(op);
    return true;
}

/* The source's leader has changed if the batch has a new epoch. Where Fetch is fenced by the leader epoch, that is
 * known already. */
static bool must_check_again(const struct copy_partition *p, int32_t epoch)
{
    return epoch != p->follow.source_epoch && epoch > p->checked_epoch && p->follow.source_epoch >= 0 &&
           !MUTANT(MIRROR_TRUSTS_NEW_EPOCH);
}

bool copier_take_records(struct copy_partition *p, const struct kafka_fetch_response_partition *in, struct buf *frame)
{
    int64_t asked = copier_fetch_offset(p);
    struct batches b;
    int rv = find_batches(p, in->records, &b);
    /* The log may start inside a batch, which still comes whole. */
    int64_t begin = b.size > 0 ? MIN(b.first.base_offset, asked) : asked;

    copier_update_progress(p);
    if (p->source_end <= p->next) {
        p->behind_ms = env_now_ms(p->topic->copier->env);
    }
    p->source_end = MAX(in->high_watermark, 0);
    /* ListOffsets may have been wrong. Records are skipped only if they are refused once more. */
    if (asked > p->next && in->log_start_offset >= 0 && in->log_start_offset < asked && !p->start_doubted) {
        p->start_doubted = true;
        p->source_start = in->log_start_offset;
        copier_restart(p, COPIER_RETRY_MS);
        return false;
    }
    if (b.size == 0 && rv != ERR_TORN) {
        refuse_batch(p, b.data, rv);
        return false;
    }
    if (b.size == 0 && asked > p->next && in->high_watermark > asked) {
        return false; /* the response had no room for the batch that tells what is lost */
    }
    if (b.size > 0 && must_check_again(p, b.first.leader_epoch)) {
        p->checked_epoch = b.first.leader_epoch;
        copier_restart(p, 0);
        return false;
    }
    if (begin > p->next) {
        overtaken(p, begin);
        return false;
    }
    copier_clear_trouble(p);
    p->start_doubted = false;
    p->answered = true;
    p->answered_ms = p->fetcher->sent_ms;
    progress_source_end(&p->progress, p->source_end, p->answered_ms);
    p->source_start = MAX(p->source_start, MIN(in->log_start_offset, asked));
    return b.size > 0 && append(p, &b, frame);
}

/* ---- results ----------------------------------------------------------------------------------------------------- */

void copier_read_local(struct copy_partition *p)
{
    struct copy_op *op = op_new(p);

    if (op != NULL) {
        list_remove(&p->link);
        p->phase = PHASE_LOCAL;
        op->copy.term = 0;
        submit(op);
    }
}

/* The evidence for these stops may vanish, for example when the source writes new records at the truncated offsets. So
 * the partition stores them. NULL: every leader finds this cause by itself. */
static const char *stored_reason(uint32_t cause)
{
    switch (cause) {
    case MIRROR_CAUSE_TRUNCATED:
        return "the source has truncated records that were already copied";
    case MIRROR_CAUSE_RECORDS_DELETED:
        return "the source deleted records before they were copied";
    case MIRROR_CAUSE_TOMBSTONES_MISSED:
        return "the source may have removed tombstones or transaction markers before they were copied";
    default:
        return NULL;
    }
}

/* A command that must be applied before the partition goes on. */
static void prepare(struct copy_partition *p, uint32_t stop_cause)
{
    int32_t epoch = p->follow.mode == FOLLOW_NEVER ? -1 : p->follow.source_epoch;

    submit_command(p, &(struct follow_command){.source_epoch = epoch, .stop_cause = stop_cause});
    copier_restart(p, 0);
}

/* A full log gets room when the source deletes records, and only a fetch tells of that. Its records are refused. */
static bool probes_log_start(const struct copy_partition *p)
{
    uint64_t now_ms = env_now_ms(p->topic->copier->env);

    return p->topic->follows_log_start && p->cause == MIRROR_CAUSE_LOG_FULL && p->log_start < p->next &&
           now_ms >= MAX(p->probe_due_ms, p->trouble_ms + PROBE_EVERY_MS);
}

static void local_state_read(struct copy_partition *p, const struct partition_copy *copy)
{
    const struct mirror_copier *c = p->topic->copier;
    uint32_t stored = copy->state.stop_cause;

    p->term = copy->where.leader_epoch;
    p->next = p->end;
    p->follow = copy->state;
    if (p->follow.mode == FOLLOW_NEVER) {
        prepare(p, 0);
    } else if (stored == 0 && stored_reason(p->cause) != NULL && !MUTANT(MIRROR_FORGETS_STOP)) {
        prepare(p, p->cause);
    } else if (stored != 0 && !copier_is_stopped(p)) {
        bool known = stored_reason(stored) != NULL; /* a newer node may know more causes */
        copier_trouble(p, known ? (enum mirror_cause)stored : MIRROR_CAUSE_CORRUPT,
                       "%s; the copy ends at offset %" PRId64,
                       known ? stored_reason(stored) : "another node has stopped the partition", p->end);
    } else if (copier_is_stopped(p) || c->paused || c->client == NULL) {
        p->phase = PHASE_RESTING;
        p->leader = -1; /* afterwards the topic's id must be checked again */
    } else if (copy->nearly_full && probes_log_start(p)) {
        p->probe_due_ms = env_now_ms(c->env) + PROBE_EVERY_MS;
        copier_find_leader(p);
    } else if (copy->nearly_full) {
        copier_trouble(p, MIRROR_CAUSE_LOG_FULL, "%s", copy->text);
    } else if (copy->should_pause) {
        copier_restart(p, COPIER_RETRY_MS);
    } else {
        copier_find_leader(p);
    }
}

static void op_failed(struct copy_partition *p, const struct partition_copy *copy)
{
    switch (copy->error) {
    case ERR_CORRUPT:
        copier_trouble(p, MIRROR_CAUSE_CORRUPT, "%s", copy->text);
        break;
    case ERR_EXISTS:
        copier_trouble(p, MIRROR_CAUSE_OVERLAP, "%s", copy->text);
        break;
    case ERR_TORN:
        copier_trouble(p, MIRROR_CAUSE_TOMBSTONES_MISSED,
                       "the partition was behind for longer than delete.retention.ms, so it may lack tombstones or "
                       "transaction markers: %s",
                       copy->text);
        break;
    case ERR_REFUSED:
        copier_stop_without_outcomes(p, copy->text);
        break;
    case ERR_BUSY:
        copier_want_outcomes(p, copy->wanted_outcomes);
        break;
    case ERR_NO_SPACE:
        copier_trouble(p, MIRROR_CAUSE_LOG_FULL, "%s", copy->text);
        break;
    default:
        copier_restart(p, COPIER_RETRY_MS);
    }
}

void copier_op_returned(struct copy_op *op)
{
    const struct partition_copy *copy = &op->copy;
    struct copy_partition *p = op->partition;
    bool reads = copy->term == 0;

    if (p == NULL) {
        return;
    }
    /* An op that fails at once overtakes those that wait for their commit. */
    if (copy->where.high_watermark >= MAX(p->end, 0)) {
        p->copied.records += copy->size > 0 ? (uint64_t)(copy->where.high_watermark - p->end) : 0;
        p->copied.bytes += copy->error == 0 ? copy->size : 0;
        if (p->end >= 0 && copy->where.high_watermark > p->end) {
            p->moved_ms = env_now_ms(op->copier->env);
        }
        p->held_back = copy->should_pause;
        p->end = copy->where.high_watermark;
        p->log_start = copy->where.log_start;
        p->first_copy_done = copy->state.caught_up_ms != 0;
        p->follow.holes = copy->state.holes;
    }
    if (copy->error != 0) {
        op_failed(p, copy);
    } else if (reads && p->phase == PHASE_LOCAL && !copy->in_flight) {
        p->end = copy->where.high_watermark; /* a recovery may have shortened the log */
        local_state_read(p, copy);
    } else if (reads || (copy->should_pause && p->fetcher != NULL)) {
        copier_restart(p, COPIER_RETRY_MS);
    }
}
