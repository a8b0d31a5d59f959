/* Turns the lost segments that a pass has found into the job's list, in which neighbours are one range of offsets. */
#include <stdlib.h>

#include "node/service/restore/restore_copy.h"

struct lost_segment {
    uint64_t group;
    struct segment_name name;
    int64_t first_ms;
    int64_t last_ms;
};

struct loss_list {
    Cairn__Native__RestoreLoss *pointers[RESTORE_LOSSES_MAX];
    Cairn__Native__RestoreLoss items[RESTORE_LOSSES_MAX];
    char objects[RESTORE_LOSSES_MAX][SEGMENT_NAME_SIZE];
    size_t n;
};

/* The array grows in powers of two. */
bool restore_lost_add(struct restore_lost *lost, uint64_t group, const struct tier_segment *segment)
{
    if ((lost->n & (lost->n - 1)) == 0) {
        struct lost_segment *grown = realloc(lost->segments, (2 * lost->n + 1) * sizeof *grown);
        if (grown == NULL) {
            return false;
        }
        lost->segments = grown;
    }
    lost->segments[lost->n++] =
        (struct lost_segment){group, segment->ref.name, segment->summary.appended_ms, segment->summary.last_ms};
    return true;
}

void restore_lost_clear(struct restore_lost *lost)
{
    free(lost->segments);
    *lost = (struct restore_lost){0};
}

bool restore_lost_is_listed(const struct restore_job *job, uint64_t group, const struct segment_name *segment)
{
    for (size_t i = job->n_cuts + job->n_accepted; i < job->n_losses; i++) {
        const Cairn__Native__RestoreLoss *loss = job->losses[i];
        if (loss->group == group && loss->begin <= segment->begin && segment->end <= loss->end) {
            return true;
        }
    }
    return false;
}

static int compare_segments(const void *left, const void *right)
{
    const struct lost_segment *a = left;
    const struct lost_segment *b = right;

    if (a->group != b->group) {
        return a->group < b->group ? -1 : 1;
    }
    return (a->name.begin > b->name.begin) - (a->name.begin < b->name.begin);
}

static void add_segment(const struct service *s, struct loss_list *list, const struct lost_segment *segment)
{
    const struct metadata_partition *p = metadata_fsm_stored_partition(service_metadata(s), segment->group);
    Cairn__Native__RestoreLoss *loss = list->n > 0 ? &list->items[list->n - 1] : NULL;
    struct point_origin origins[RESTORE_ORIGINS_MAX];
    uint64_t groups[RESTORE_ORIGINS_MAX];

    if (loss == NULL || loss->group != segment->group || loss->end != segment->name.begin) {
        if (p == NULL || list->n == RESTORE_LOSSES_MAX) {
            return;
        }
        (void)restore_job_origins(restore_job_of(s), origins);
        (void)restore_job_origin_groups(restore_job_of(s), segment->group, groups);
        segment_name_format(&origins[0].cluster, groups[0], &segment->name, list->objects[list->n]);
        loss = list->pointers[list->n] = &list->items[list->n];
        cairn__native__restore_loss__init(loss);
        loss->group = segment->group;
        loss->topic = (char *)(uintptr_t)p->topic->name;
        loss->partition = p->partition;
        loss->begin = segment->name.begin;
        loss->first_ms = segment->first_ms;
        loss->object = list->objects[list->n++];
    }
    loss->end = segment->name.end;
    loss->last_ms = segment->last_ms;
    loss->segments++;
}

static bool was_copied(const struct segment_inventory *inventory, const struct tier_segment *segment)
{
    return !segment->lost && segment_inventory_has_object(inventory, &segment->ref);
}

bool restore_lost_withdraw(struct task *t, const struct segment_inventory *inventory, task_reply_cb *cb)
{
    Cairn__Native__ChangeRestore change = CAIRN__NATIVE__CHANGE_RESTORE__INIT;
    Cairn__Native__RestoreLosses losses = CAIRN__NATIVE__RESTORE_LOSSES__INIT;
    const struct restore_job *job = restore_job_of(t->service);
    bool is_outdated = false;

    if (job->n_accepted == 0) {
        return false;
    }
    struct loss_list *list = calloc(1, sizeof *list);
    if (list == NULL) {
        cb(t, ERR_NOMEM, NULL);
        return true;
    }
    for (size_t i = 0; i < inventory->n_segments; i++) {
        const struct tier_segment *s = &inventory->segments[i];
        struct lost_segment kept = {inventory->group, s->ref.name, s->summary.appended_ms, s->summary.last_ms};
        if (!restore_job_accepts_loss(job, kept.group, &kept.name)) {
            continue;
        }
        kept.name.id -= s->lost; /* see tier_placeholder_id() */
        if (was_copied(inventory, s)) {
            is_outdated = true;
        } else {
            add_segment(t->service, list, &kept);
        }
    }
    is_outdated = is_outdated && list->n < RESTORE_LOSSES_MAX; /* a full list may lack ranges */
    if (is_outdated) {
        losses.losses = list->pointers;
        losses.n_losses = list->n;
        losses.accepted_group = inventory->group;
        change.change_case = CAIRN__NATIVE__CHANGE_RESTORE__CHANGE_LOSSES;
        change.losses = &losses;
        restore_propose(t, &change, cb);
    }
    free(list);
    return is_outdated;
}

static bool job_has_list(const struct restore_job *job, const struct loss_list *list, uint64_t n_segments)
{
    size_t first = job->n_cuts + job->n_accepted;
    bool same = job->n_losses - first == list->n && job->lost_segments == n_segments;

    for (size_t i = 0; same && i < list->n; i++) {
        const Cairn__Native__RestoreLoss *known = job->losses[first + i];
        same = known->group == list->items[i].group && known->begin == list->items[i].begin &&
               known->end == list->items[i].end;
    }
    return same;
}

void restore_lost_report(struct task *t, struct restore_lost *lost, task_reply_cb *cb)
{
    Cairn__Native__ChangeRestore change = CAIRN__NATIVE__CHANGE_RESTORE__INIT;
    Cairn__Native__RestoreLosses losses = CAIRN__NATIVE__RESTORE_LOSSES__INIT;
    struct loss_list *list = calloc(1, sizeof *list);

    if (list == NULL) {
        cb(t, ERR_NOMEM, NULL);
        return;
    }
    if (lost->n > 0) {
        qsort(lost->segments, lost->n, sizeof *lost->segments, compare_segments);
    }
    for (size_t i = 0; i < lost->n; i++) {
        add_segment(t->service, list, &lost->segments[i]);
    }
    assert(list->n <= lost->n);
    if (!job_has_list(restore_job_of(t->service), list, lost->n)) {
        losses.losses = list->pointers;
        losses.n_losses = list->n;
        losses.lost_segments = lost->n;
        change.change_case = CAIRN__NATIVE__CHANGE_RESTORE__CHANGE_LOSSES;
        change.losses = &losses;
        restore_propose(t, &change, cb);
    }
    free(list);
}
