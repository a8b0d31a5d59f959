/* Decides which records the next move delivers, from the index alone. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/shard/schedule/schedule_internal.h"
#include "proto/base/mutant.h"

#define CLOCK_CHECK_MS 1000          /* the clock may be set while a record waits */
#define GATHER_MS 50u                /* between two moves, unless records are left that were due */
#define NODE_MOVES_BYTES (64u << 20) /* the moves of all partitions that a node leads, together */
#define MOVE_MIN_BYTES (16u << 10)

bool schedule_write(struct schedule *s, struct queue_change *change, uint32_t delivered)
{
    Cairn__Command__QueueOpen open = CAIRN__COMMAND__QUEUE_OPEN__INIT;
    const struct queue *old = schedule_queue(s->partition);

    open.dead = (old == NULL ? 0 : old->dead) + delivered;
    change->command.open = &open;
    struct entry *entry = change->failed ? NULL : partition_fsm_queue_entry(&change->command);
    change->command.open = NULL;
    queue_change_close(change);
    return schedule_propose(s, &s->command, entry);
}

static bool is_due(const struct schedule *s)
{
    const struct schedule_entry *first = schedule_index_first(&s->index);

    return first != NULL && (int64_t)first->due_ms <= s->bound_ms;
}

/* First the time, then the high watermark. Every cancellation that was acknowledged by that time is before it, and so
 * are the tombstones of the last move. */
static void set_bound(struct schedule *s)
{
    const struct schedule_entry *first = schedule_index_first(&s->index);
    int64_t time_ms = schedule_time_ms(s->shard);

    if (first == NULL) {
        return;
    }
    if (time_ms == 0) {
        schedule_wake_at(s, s->now_ms + SCHEDULE_RETRY_MS);
    } else if ((int64_t)first->due_ms > time_ms) {
        schedule_wake_at(s, s->now_ms + (uint64_t)MIN((int64_t)first->due_ms - time_ms, CLOCK_CHECK_MS));
    } else {
        s->bound_ms = time_ms;
        if (s->bound_offset == 0 || !MUTANT(SCHEDULE_REUSES_BOUND)) {
            s->bound_offset = partition_fsm_high_watermark(s->partition->fsm);
        }
    }
}

/* ---- choosing records -------------------------------------------------------------------------------------------- */

/* The due records that were taken out of the index: the chosen ones from the front, the others from the back. */
struct selection {
    struct schedule_entry *entries;
    uint32_t capacity;
    uint32_t n_chosen;
    uint32_t n_others;
    uint32_t target; /* its partition */
};

static void select_records(struct schedule *s, const struct schedule_topic *topic, struct selection *out)
{
    uint32_t indexes = atomic_load_explicit(&s->shard->set->schedule_indexes, memory_order_relaxed);
    size_t share = MIN(MAX(NODE_MOVES_BYTES / indexes, MOVE_MIN_BYTES), SCHEDULE_MOVE_BYTES);
    size_t overhead = strlen(topic->name) + SCHEDULE_OVERHEAD_BYTES;
    size_t bytes = RECORD_BATCH_HEADER_SIZE;

    out->target = schedule_index_first(&s->index)->route % topic->n_targets;
    while (out->n_chosen + out->n_others < out->capacity && is_due(s)) {
        struct schedule_entry entry = *schedule_index_first(&s->index);
        if (entry.route % topic->n_targets == out->target) {
            bytes += (size_t)entry.size_units * SCHEDULE_SIZE_UNIT + overhead;
            if (out->n_chosen > 0 && bytes > MIN(share, topic->target_max_bytes)) {
                return;
            }
            out->entries[out->n_chosen++] = entry;
        } else {
            out->entries[out->capacity - ++out->n_others] = entry;
        }
        schedule_index_remove(&s->index, entry.key);
    }
}

static void put_back(struct schedule *s, const struct schedule_entry *entries, uint32_t n)
{
    for (uint32_t i = 0; i < n; i++) {
        if (schedule_index_put(&s->index, &entries[i]) != 0) {
            s->must_reload = true;
        }
    }
}

static int compare_offsets(const void *left, const void *right)
{
    const struct schedule_entry *a = left;
    const struct schedule_entry *b = right;

    return (a->offset > b->offset) - (a->offset < b->offset);
}

static bool propose_move(struct schedule *s, struct selection *selection, uint64_t target)
{
    struct queue_change change;

    qsort(selection->entries, selection->n_chosen, sizeof *selection->entries, compare_offsets);
    queue_change_init(&change, "", QUEUE_SCHEDULED);
    change.command.target = target;
    change.command.next = s->position;
    for (uint32_t i = 0; i < selection->n_chosen; i++) {
        queue_change_mark(&change, selection->entries[i].offset, QUEUE_MOVING);
        if (schedule_index_put(&s->move.keys, &selection->entries[i]) != 0) {
            change.failed = true;
        }
    }
    return schedule_write(s, &change, 0);
}

static void plan_move(struct schedule *s, const struct schedule_topic *topic)
{
    struct selection selection = {.capacity = MIN(s->index.n, SCHEDULE_MOVE_RECORDS)};

    selection.entries = malloc(selection.capacity * sizeof *selection.entries);
    if (selection.entries == NULL) {
        schedule_wake_at(s, s->now_ms + SCHEDULE_RETRY_MS);
        return;
    }
    select_records(s, topic, &selection);
    put_back(s, selection.entries + selection.capacity - selection.n_others, selection.n_others);
    s->move.left_index = propose_move(s, &selection, topic->targets[selection.target]);
    if (!s->move.left_index) {
        put_back(s, selection.entries, selection.n_chosen);
        schedule_move_reset(&s->move);
    }
    s->gathered_ms = is_due(s) ? 0 : s->now_ms + GATHER_MS;
    schedule_count_memory(s);
    free(selection.entries);
}

void schedule_plan(struct schedule *s)
{
    const struct schedule_route *route = schedule_route(s->partition);

    if (!s->is_loaded || s->must_reload || s->partition->settings.schedule.paused || s->index.n == 0) {
        s->bound_ms = 0;
        return;
    }
    /* The route comes only from current metadata, so a node that restarts cannot miss a pause. */
    if (route == NULL || route->topic->paused || route->topic->n_targets == 0) {
        s->bound_ms = 0;
        schedule_wake_at(s, s->now_ms + SCHEDULE_RETRY_MS);
        return;
    }
    if (s->now_ms < s->gathered_ms) {
        schedule_wake_at(s, s->gathered_ms);
        return;
    }
    if (s->bound_ms == 0) {
        set_bound(s);
    }
    if (s->bound_ms == 0 || s->position < s->bound_offset) {
        return;
    }
    if (is_due(s)) {
        plan_move(s, route->topic);
    } else {
        replica_mark_dirty(&s->partition->replica); /* they were cancelled */
    }
    s->bound_ms = 0;
}
