/* Finds the segments that a tiered partition has beyond its cut. The entries that listed them are lost, so the list is
 * made again from the partition's folder, up to the segment with which the restore point ends.
 *
 * The folder may also have uploads that were never committed. They hold the same committed records (I11), so any chain
 * of segments will do. Only "cairn partition recover" gives an offset other records, which their append times show. */
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "node/fsm/partition/partition_tier.h"
#include "node/service/restore/restore_internal.h"
#include "raft/bucket/read/folder_scan.h"

struct history_search {
    struct restore_history result;
    struct point_tier tier;
    int64_t time_ms; /* of the point */
    int64_t begin;   /* the segments before this offset are known, or deleted */
    int64_t cut;     /* the high watermark there */
    struct task_op reading;
    struct folder_scan scan;
};

/* ---- choosing the segments ---- */

static bool is_last(const struct history_search *s, const struct scanned_object *o)
{
    return o->segment.name.id == s->tier.last_id && o->segment.name.end == s->tier.stored_end;
}

/* Drops the segments that overlap a known one. Only a first segment may begin before the log start. */
static void drop_overlaps(struct history_search *s)
{
    struct scanned_object *all = s->scan.objects;
    int64_t end = s->tier.stored_end;
    size_t n = 0;

    for (size_t i = 0; i < s->scan.n_objects; i++) {
        end = is_last(s, &all[i]) && all[i].is_intact ? all[i].segment.name.begin : end;
    }
    for (size_t i = 0; i < s->scan.n_objects; i++) {
        bool fits = all[i].segment.name.begin >= s->begin || s->begin == s->result.list.log_start;
        if (fits && (all[i].segment.name.end <= end || is_last(s, &all[i]))) {
            all[n++] = all[i];
        }
    }
    s->scan.n_objects = n;
}

/* Whether two segments end at the same offset, but with different batches. */
static bool has_two_histories(const struct folder_scan *scan)
{
    const struct scanned_object *previous = NULL;

    for (const struct scanned_object *o = scan->objects; o < scan->objects + scan->n_objects; o++) {
        if (!o->is_intact || o->is_placeholder) {
            continue;
        }
        if (previous != NULL && previous->segment.name.end == o->segment.name.end &&
            previous->summary.last_ms != o->summary.last_ms) {
            return true;
        }
        previous = o;
    }
    return false;
}

/* How many of the first @n segments end before the next one. */
static size_t count_before(const struct scanned_object *all, size_t n)
{
    int64_t offset = all[n].segment.name.begin;

    while (n > 0 && all[n - 1].segment.name.end > offset) {
        n--;
    }
    return n;
}

/* Records count more than a placeholder. A damaged segment counts a little, so that the loss has its name. */
static double worth(const struct history_search *s, const struct scanned_object *o)
{
    double offsets = (double)(o->segment.name.end - MAX(o->segment.name.begin, s->begin));

    if (!o->is_intact) {
        return 1;
    }
    return (o->is_placeholder ? 2 : 4) * offsets;
}

/* The list is filled from its end, so @segment goes in front. */
static void prepend(struct restored_history *list, size_t room, struct tier_segment segment)
{
    list->n++;
    list->segments[room - list->n] = segment;
}

/* No object matches this reference. So the copier lists the offsets as lost, and only an operator gives them up (I12).
 */
static struct tier_segment unreadable(struct segment_name name, int64_t time_ms)
{
    return (struct tier_segment){.ref = {name, 1, 1, {0}}, .summary = {0, time_ms, time_ms, time_ms, time_ms}};
}

/* Chooses the segments that do not overlap and hold the most records (weighted interval scheduling).
 * @best has a place for each segment and one more. */
static void choose_segments(struct history_search *s, double *best, size_t room)
{
    const struct scanned_object *all = s->scan.objects;
    struct restored_history *list = &s->result.list;
    struct segment_name gap = {s->begin, s->tier.stored_end, s->tier.last_id};
    int64_t time_ms = s->time_ms;

    for (size_t i = 0; i < s->scan.n_objects; i++) {
        best[i + 1] = MAX(best[i], best[count_before(all, i)] + worth(s, &all[i]));
    }
    for (size_t n = s->scan.n_objects; n > 0;) {
        const struct scanned_object *o = &all[--n];
        if (best[n + 1] <= best[n]) {
            continue;
        }
        if (o->segment.name.end < gap.end) {
            prepend(list, room, unreadable((struct segment_name){o->segment.name.end, gap.end, gap.id}, time_ms));
        }
        prepend(list, room,
                o->is_intact ? (struct tier_segment){o->segment, o->summary, 0, o->is_placeholder, o->key, o->home}
                             : unreadable(o->segment.name, time_ms));
        time_ms = o->is_intact ? o->summary.appended_ms : time_ms;
        gap = (struct segment_name){s->begin, o->segment.name.begin, 1};
        n = count_before(all, n);
    }
    if (gap.begin < gap.end) {
        prepend(list, room, unreadable(gap, time_ms));
    }
    for (size_t i = 0; i < list->n; i++) {
        list->segments[i] = list->segments[room - list->n + i];
    }
}

static enum restore_history_outcome judge(const struct history_search *s)
{
    const struct restored_history *list = &s->result.list;
    bool has_gaps = false;
    bool adds_records = false;

    for (const struct tier_segment *segment = list->segments; segment < list->segments + list->n; segment++) {
        has_gaps = has_gaps || segment->summary.bytes == 0;
        adds_records = adds_records || (segment->summary.bytes > 0 && segment->ref.name.end > s->cut);
    }
    /* Borrowed segments are in other folders, so a gap here does not mean that they are lost. */
    if (has_two_histories(&s->scan) || (has_gaps && point_tier_borrows(&s->tier))) {
        return HISTORY_LEFT_BEHIND;
    }
    return adds_records ? HISTORY_FOUND : HISTORY_NONE;
}

/* ---- the task ---- */

static void folder_scanned(struct folder_scan *scan, int status, const char *errmsg)
{
    struct history_search *s = container_of(scan, struct history_search, scan);
    struct restored_history *list = &s->result.list;
    struct task *t = s->reading.task;
    size_t room = 2 * scan->n_objects + 1;

    if (!task_op_end(&s->reading)) {
        return;
    }
    s->result.status = status;
    (void)snprintf(s->result.errmsg, sizeof s->result.errmsg, "%s", errmsg);
    double *best = task_alloc(t, room, sizeof *best);
    list->segments = task_alloc(t->parent, room, sizeof *list->segments);
    if (best == NULL || list->segments == NULL) {
        return;
    }
    if (scan->footer != NULL) {
        list->last_footer = task_own(t->parent, scan->footer, free);
        scan->footer = NULL;
    }
    if (status == 0) {
        drop_overlaps(s);
        choose_segments(s, best, room);
        s->result.outcome = judge(s);
        s->result.checksum =
            tier_digest(&(struct tier_state){list->epoch, list->log_start, list->segments, list->n, list->n}, 0);
    }
    task_finish(t);
}

static void cancel_reading(struct task_op *reading)
{
    folder_scan_close(&container_of(reading, struct history_search, reading)->scan);
}

static void search_stop(struct task *t)
{
    folder_scan_close(&((struct history_search *)t->state)->scan);
}

bool restore_history_exists(const struct point *point, uint64_t group, int64_t cut)
{
    const struct point_tier *tier = point_tier(point, group);

    return tier != NULL && tier->last_id != 0 && tier->stored_end > MAX(cut, point_row(point, group)->log_start);
}

void restore_history_find(struct task *t, struct source *source, const struct point *point, uint64_t group,
                          const struct partition_fsm *fsm, task_cb *done)
{
    static const struct task_kind kind = {sizeof(struct history_search), .stop = search_stop};
    struct task *child = task_spawn(t, &kind, done);

    if (child == NULL) {
        return;
    }
    struct history_search *s = child->state;
    struct restored_history *list = &s->result.list;
    s->tier = *point_tier(point, group);
    s->time_ms = point->time_ms;
    list->epoch = s->tier.epoch;
    list->log_start = MAX(s->tier.log_start, point_row(point, group)->log_start);
    list->term = point_row(point, group)->term;
    if (fsm != NULL) {
        list->log_start = MAX(list->log_start, partition_fsm_log_start(fsm));
        s->begin = partition_fsm_tier(fsm)->epoch == list->epoch ? partition_fsm_stored_end(fsm) : 0;
        s->cut = partition_fsm_high_watermark(fsm);
    }
    s->begin = MAX(s->begin, list->log_start);
    s->scan.group = group;
    s->scan.first = (uint64_t)s->begin + 1;
    s->scan.last = (uint64_t)s->tier.stored_end;
    s->scan.tier = &s->tier;
    s->scan.done = folder_scanned;
    task_op_begin(child, &s->reading, cancel_reading);
    folder_scan_start(&s->scan, source);
}
