/* With --skip-damaged, the metadata's leader reads the whole backup once and records where damage ends each partition.
 * Nodes must not find that out by themselves: an object may fail for one and not for another, and replicas that begin
 * with different logs would diverge. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/partition/partition_tier.h"
#include "node/fsm/partition/restored.h"
#include "node/service/restore/restore_internal.h"

/* A Raft group of the backup. */
struct scanned_group {
    struct block_replay replay; /* of a partition */
    Cairn__Native__RestoreLoss cut;
    char object[OBJECT_NAME_SIZE]; /* empty: it is not cut */
};

struct scan {
    struct restore_cuts cuts;
    const struct restore_saved *saved;
    struct source *source;
    bool is_dry_run;
    struct task_op reading;
    struct point_reader *reader;
    struct scanned_group *groups; /* one for each row of the point, so they are sorted */
    size_t n_groups;
    size_t n_searched; /* of @cuts: for segments beyond them */
    size_t n_stored;
};

/* NULL: the point has no row for it. */
static struct scanned_group *name_group(struct scan *scan, uint64_t id, const char *topic, uint32_t partition)
{
    const struct point_row *row = point_row(scan->saved->point, id);
    struct scanned_group *g = row != NULL ? &scan->groups[row - scan->saved->point->rows] : NULL;

    if (g != NULL) {
        cairn__native__restore_loss__init(&g->cut);
        g->cut.group = id;
        g->cut.topic = (char *)(uintptr_t)topic;
        g->cut.partition = partition;
        g->cut.last_ms = scan->saved->point->time_ms;
        g->cut.object = g->object;
    }
    return g;
}

/* ---- storing the cuts ---- */

static task_cb store_cuts;

static void cuts_stored(struct task *t, int error, const struct metadata_reply *reply)
{
    struct scan *scan = t->state;

    restore_work_note(t, error != 0 ? reply->text : "");
    if (error == 0) {
        scan->n_stored = MIN(scan->n_stored + RESTORE_LOSSES_MAX, scan->cuts.n);
    }
    task_sleep(t, error == 0 ? 0 : SERVICE_TICK_MS, store_cuts, NULL);
}

static void store_cuts(struct task *t, void *data)
{
    Cairn__Native__ChangeRestore change = CAIRN__NATIVE__CHANGE_RESTORE__INIT;
    Cairn__Native__RestoreLosses losses = CAIRN__NATIVE__RESTORE_LOSSES__INIT;
    struct scan *scan = t->state;

    if (!restore_work_is_current(t) || restore_job_of(t->service)->has_all_cuts) {
        task_finish(t);
        return;
    }
    losses.first_cut = (uint32_t)scan->n_stored;
    losses.losses = scan->cuts.items + scan->n_stored;
    losses.n_losses = MIN(scan->cuts.n - scan->n_stored, RESTORE_LOSSES_MAX);
    losses.has_all_cuts = scan->n_stored + losses.n_losses == scan->cuts.n;
    change.change_case = CAIRN__NATIVE__CHANGE_RESTORE__CHANGE_LOSSES;
    change.losses = &losses;
    restore_propose(t, &change, cuts_stored);
}

static void end_scan(struct task *t, int status, const char *errmsg)
{
    struct scan *scan = t->state;

    scan->cuts.status = status;
    (void)snprintf(scan->cuts.errmsg, sizeof scan->cuts.errmsg, "%s", errmsg);
    if (scan->is_dry_run) {
        task_finish(t);
    } else if (status != 0) {
        restore_work_failed(t, errmsg);
        task_finish(t);
    } else {
        store_cuts(t, NULL);
    }
}

/* ---- segments beyond the cuts ---- */

static void search_next_history(struct task *t);

static void history_found(struct task *t, void *data)
{
    const struct restore_history *history = data;
    struct scan *scan = t->state;
    Cairn__Native__RestoreLoss *cut = scan->cuts.items[scan->n_searched++];

    if (history->status != 0) {
        end_scan(t, history->status, history->errmsg);
        return;
    }
    if (history->outcome != HISTORY_NONE) {
        cut->end = point_tier(scan->saved->point, cut->group)->stored_end;
    }
    if (history->outcome == HISTORY_FOUND) {
        cut->begin = cut->end;
        cut->history_checksum = history->checksum;
        cut->first_ms = history->list.segments[history->list.n - 1].summary.last_ms;
    }
    search_next_history(t);
}

static void search_next_history(struct task *t)
{
    struct scan *scan = t->state;

    for (; scan->n_searched < scan->cuts.n; scan->n_searched++) {
        const struct scanned_group *g = container_of(scan->cuts.items[scan->n_searched], struct scanned_group, cut);
        if (restore_history_exists(scan->saved->point, g->cut.group, g->cut.begin)) {
            restore_history_find(t, scan->source, scan->saved->point, g->cut.group, g->replay.fsm, history_found);
            return;
        }
    }
    end_scan(t, 0, "");
}

/* ---- reading ---- */

static int note_cut(void *task, void *group, uint64_t index, const struct object_name *object)
{
    const struct scan *scan = ((struct task *)task)->state;
    struct scanned_group *g = group;
    const struct point_row *row = point_row(scan->saved->point, g->cut.group);

    object_name_format(&scan->source->cluster, object, g->object);
    g->cut.index = index;
    if (index == 0) {
        g->cut.first_ms = 0;
        block_replay_close(&g->replay);
        return 0;
    }
    /* The segments that were stored after the cut are not in its list, so their records must be written. */
    int64_t available = MAX(partition_fsm_stored_end(g->replay.fsm), row->log_start);
    g->cut.skip_before = MIN(restore_skip_before(scan->saved->point, row), available);
    g->cut.begin = partition_fsm_high_watermark(g->replay.fsm);
    return 0;
}

static int choose_groups(void *task, struct point_reader *reader, const struct point *point)
{
    const struct scan *scan = ((struct task *)task)->state;
    int rv = 0;

    point_reader_skip_damage(reader, note_cut);
    for (struct scanned_group *g = scan->groups; g < scan->groups + scan->n_groups && rv == 0; g++) {
        if (g->replay.kind != NULL) {
            rv = block_replay_open(&g->replay);
            point_reader_want(reader, point_row(point, g->cut.group), g);
        }
    }
    return rv;
}

static int replay_block(void *task, const struct point_reader_block *block)
{
    struct scanned_group *g = block->group;
    struct block_entries entries;
    int rv = block_entries_decode(block->info, block->buf, block->bytes, &entries);

    if (rv != 0) {
        return rv;
    }
    if (block->info->kind != BLOCK_ENTRIES) {
        rv = block_replay_add(&g->replay, (enum block_kind)block->info->kind, &entries);
    }
    for (uint32_t i = 0; block->info->kind == BLOCK_ENTRIES && i < entries.n && rv == 0; i++) {
        rv = restored_apply_without_once(g->replay.fsm, entries.items[i]);
        g->cut.first_ms = entries.items[i]->time_ms;
    }
    block_entries_free(&entries);
    return rv;
}

/* The metadata and the coordinators were replayed before. */
static void note_internal_cuts(struct task *t)
{
    struct scan *scan = t->state;

    for (uint32_t i = 0; i < 1 + METADATA_COORDINATORS_MAX; i++) {
        if (scan->saved->damaged[i].kind == OBJECT_NONE) {
            continue;
        }
        struct scanned_group *g =
            i == 0 ? name_group(scan, METADATA_GROUP, "__cluster_metadata", 0)
                   : name_group(scan, METADATA_COORDINATOR_GROUP_FIRST + i - 1, "__consumer_offsets", i - 1);
        assert(g != NULL);
        object_name_format(&scan->source->cluster, &scan->saved->damaged[i], g->object);
        g->cut.begin = -1;
        g->cut.first_ms = scan->saved->times_ms[i];
    }
}

static void reading_ended(void *task, int status, const char *errmsg)
{
    struct task *t = task;
    struct scan *scan = t->state;

    if (!task_op_end(&scan->reading)) {
        return;
    }
    note_internal_cuts(t);
    for (size_t i = 0; i < scan->n_groups; i++) {
        if (scan->groups[i].object[0] != '\0') {
            scan->cuts.items[scan->cuts.n++] = &scan->groups[i].cut;
        }
    }
    if (status != 0) {
        end_scan(t, status, errmsg);
    } else if (scan->cuts.n > RESTORE_CUTS_MAX) {
        end_scan(t, ERR_REFUSED, "too many partitions are damaged: restore fewer topics at once");
    } else {
        search_next_history(t);
    }
}

/* ---- the task ---- */

static void close_reader(struct task_op *reading)
{
    struct scan *scan = container_of(reading, struct scan, reading);

    point_reader_close(scan->reader);
    scan->reader = NULL;
}

static void scan_stop(struct task *t)
{
    struct scan *scan = t->state;

    close_reader(&scan->reading);
    for (size_t i = 0; i < scan->n_groups; i++) {
        block_replay_close(&scan->groups[i].replay);
    }
}

static void scan_check(const struct task *t)
{
    const struct scan *scan = t->state;

    assert(scan->n_stored <= scan->cuts.n && scan->cuts.n <= scan->n_groups);
}

/* False: out of memory. */
static bool name_partitions(struct task *t, struct scan *scan, const Cairn__Native__RestoreSpec *spec)
{
    metadata_for_each_partition (p, scan->saved->metadata) {
        if (metadata_is_coordinator(p->group) || !restore_selects(scan->saved, spec, p->topic)) {
            continue;
        }
        const char *name = task_own(t, strdup(restore_name(spec, p->topic)), free);
        if (name == NULL) {
            return false;
        }
        struct scanned_group *g = name_group(scan, p->group, name, p->partition);
        if (g != NULL) {
            g->replay.kind = &partition_fsm_kind;
        }
    }
    return true;
}

/* With @done NULL, it stores the cuts. */
void restore_predict_cuts(struct task *t, const struct restore_saved *saved, struct source *source,
                          const Cairn__Native__RestoreSpec *spec, task_cb *done)
{
    static const struct task_kind kind = {sizeof(struct scan), .stop = scan_stop, .check = scan_check};
    static const struct point_reader_ops ops = {choose_groups, replay_block, reading_ended};
    struct task *child = task_spawn(t, &kind, done);

    if (child == NULL) {
        return;
    }
    struct scan *scan = child->state;
    scan->saved = saved;
    scan->source = source;
    scan->is_dry_run = done != NULL;
    scan->groups = task_alloc(t, saved->point->n_rows + 1, sizeof *scan->groups);
    scan->cuts.items = (Cairn__Native__RestoreLoss **)task_alloc(t, saved->point->n_rows + 1, sizeof(void *));
    if (scan->groups == NULL || scan->cuts.items == NULL || !name_partitions(t, scan, spec)) {
        return;
    }
    scan->n_groups = saved->point->n_rows;
    task_op_begin(child, &scan->reading, close_reader);
    scan->reader = point_reader_open(source, shards_pool(cluster_shards(service_cluster(t->service))),
                                     &saved->point->self, &ops, child);
    if (scan->reader == NULL) {
        reading_ended(child, ERR_NOMEM, err_text(ERR_NOMEM));
    }
}

void restore_find_cuts(struct task *t, const struct restore_saved *saved)
{
    restore_predict_cuts(t, saved, &((struct restore_work *)job_state(t))->source, restore_job_of(t->service)->spec,
                         NULL);
}
