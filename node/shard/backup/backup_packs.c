/* The packs of one restore point: for each group that this shard has reported, the entries since the previous point.
 *
 * Groups are read one after the other, those with little to upload first. The result names only packs that are stored
 * with all before them, and for each group exactly what these hold. So a group that runs out of time keeps its
 * progress, and no referenced pack has a block that is of no use. */
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "node/fsm/metadata/metadata_fsm.h"
#include "node/shard/backup/backup_internal.h"
#include "node/shard/partition/replay.h"

/* A log that begins with entry 1 needs no full copy if it has at most backup.full.after.bytes divided by this. That of
 * a new group may be as many times larger: it holds recent traffic, which packs would have carried anyway. */
#define FROM_START_FACTOR 16
#define FAILURES_MAX 3 /* of one pack. Then the point ends, so that its error shows without waiting for an interval */
/* While producers keep the shard busy, packs are read in small pieces, with pauses. */
#define PACED_READ_BYTES (512u << 10)
#define PACED_BYTES_PER_MS_MIN (16u << 10)

struct progress {
    uint64_t index;
    uint64_t term;
    uint64_t bytes;
};

struct pack_item {
    uint64_t group;
    uint64_t last;
    uint64_t estimate_bytes;
    int64_t log_start; /* these three were reported with @last */
    uint64_t live_bytes;
    uint64_t saved_bytes;
    struct full_copy copy; /* a new one, which ends at @start */
    struct progress start;
    struct progress end; /* once it has been read */
};

/* The items before @item have been read, and that one up to @progress. */
struct position {
    size_t item;
    struct progress progress;
};

struct packs {
    struct backup_shard *backup;
    uint64_t attempt;
    uint64_t point;
    struct pack_item *items;
    size_t n_items;
    size_t reading; /* the item */
    struct group_export export;
    int read_error;
    struct upload *filling;
    struct {
        struct upload *upload;
        struct position end;
    } sent[PACKS_AT_ONCE]; /* oldest first */
    uint32_t n_sent;
    struct object_ref *stored;
    size_t n_stored;
    struct position stored_end;
    uint64_t began_ms;
    uint64_t until_ms;           /* no pause lasts beyond it */
    uint64_t paced_bytes_per_ms; /* 0: no limit */
    uint64_t sent_bytes;
    bool done;
};

/* ---- the plan ---------------------------------------------------------------------------------------------------- */

static bool may_continue(const struct group *g, const Cairn__Backup__Order *order, const Cairn__Backup__OrderRow *row,
                         uint64_t last)
{
    uint64_t limit_bytes =
        row->is_new ? order->full_after_bytes * FROM_START_FACTOR : order->full_after_bytes / FROM_START_FACTOR;

    return group_can_export(g, row->index, row->term, last) &&
           (row->index > 0 || group_export_entries_bytes(g, last) <= limit_bytes);
}

static void plan(struct packs *p, const Cairn__Backup__Order *order, const Cairn__Backup__OrderRow *row)
{
    struct backup_shard *b = p->backup;
    struct group *g = group_host_find(b->shard->host, row->group);
    const struct report *report = rounds_report(b, row->group);
    struct pack_item item = {.group = row->group, .last = report != NULL ? report->index : order->metadata_index};
    const struct full_copy *copy;

    if (g == NULL || (report == NULL && row->group != METADATA_GROUP)) {
        return;
    }
    full_copies_forget(b, row->group, row->copy_min);
    copy = full_copies_finished(b, row->group);
    if (copy != NULL && group_can_export(g, copy->index, copy->term, item.last)) {
        full_copies_want(b, g, order->point, false); /* it stays until a point in the bucket uses it */
        item.copy = *copy;
        item.start = (struct progress){copy->index, copy->term, 0};
    } else {
        /* A copy that ends after the reported index waits for the next point. Any other is too old to be continued. */
        bool continues = may_continue(g, order, row, item.last);
        if (copy != NULL && copy->index <= item.last) {
            full_copies_forget(b, row->group, UINT64_MAX);
        }
        if (!continues || row->wants_copy) {
            full_copies_want(b, g, order->point, !continues);
        }
        if (!continues) {
            return;
        }
        item.start = (struct progress){row->index, row->term, 0};
    }
    if (report != NULL) {
        item.log_start = report->log_start;
        item.live_bytes = report->live_bytes;
        item.saved_bytes = report->saved_bytes;
    }
    item.end = item.start;
    item.estimate_bytes = group_export_entries_bytes(g, item.last - item.start.index);
    p->items[p->n_items++] = item;
}

static int by_size(const void *left, const void *right)
{
    const struct pack_item *a = left;
    const struct pack_item *b = right;

    if (a->estimate_bytes != b->estimate_bytes) {
        return a->estimate_bytes < b->estimate_bytes ? -1 : 1;
    }
    return (a->group > b->group) - (a->group < b->group);
}

static void read_ended(struct group_export *x, int status)
{
    struct packs *p = container_of(x, struct packs, export);

    p->read_error = status;
    if (status == 0) {
        packs_step(p->backup);
    } else {
        backup_wake(p->backup); /* the group may be closing */
    }
}

static void set_pace(struct packs *p, uint32_t spread_ms)
{
    uint64_t bytes = 0;

    for (size_t i = 0; i < p->n_items; i++) {
        bytes += p->items[i].estimate_bytes;
    }
    p->began_ms = env_now_ms(p->backup->shard->env);
    p->paced_bytes_per_ms = spread_ms == 0 ? 0 : MAX(bytes / spread_ms, PACED_BYTES_PER_MS_MIN);
    p->until_ms = p->began_ms + spread_ms;
}

int packs_begin(struct backup_shard *b, uint64_t attempt, const Cairn__Backup__Order *order)
{
    struct packs *p = calloc(1, sizeof *p);
    struct pack_item *items = calloc(order->n_rows + 1, sizeof *items);

    packs_free(b);
    if (p == NULL || items == NULL) {
        free(p);
        free(items);
        return ERR_NOMEM;
    }
    *p = (struct packs){
        .backup = b, .attempt = attempt, .point = order->point, .items = items, .export.done = read_ended};
    for (size_t i = 0; i < order->n_excluded; i++) {
        full_copies_forget(b, order->excluded[i], UINT64_MAX);
    }
    for (size_t i = 0; i < order->n_rows; i++) {
        plan(p, order, order->rows[i]);
    }
    qsort(items, p->n_items, sizeof *items, by_size);
    p->stored_end.progress = items[0].start;
    set_pace(p, order->spread_ms);
    b->packs = p;
    return 0;
}

bool packs_are_of(const struct backup_shard *b, uint64_t attempt)
{
    return b->packs != NULL && b->packs->attempt == attempt;
}

bool packs_are_done(const struct backup_shard *b)
{
    return b->packs->done;
}

void packs_stop(struct backup_shard *b)
{
    struct packs *p = b->packs;

    group_export_close(&p->export);
    upload_drop(p->filling);
    p->filling = NULL;
    while (p->n_sent > 0) {
        struct upload *u = p->sent[--p->n_sent].upload;
        if (u->state == UPLOAD_STORED) {
            upload_discard(b, &u->ref.name);
        }
        upload_drop(u);
    }
    p->done = true;
}

void packs_free(struct backup_shard *b)
{
    if (b->packs != NULL) {
        packs_stop(b);
        free(b->packs->items);
        free(b->packs->stored);
        free(b->packs);
        b->packs = NULL;
    }
}

/* ---- reading and sending ----------------------------------------------------------------------------------------- */

static bool add_stored(struct packs *p, const struct object_ref *ref)
{
    struct object_ref *stored = realloc(p->stored, (p->n_stored + 1) * sizeof *stored);

    if (stored == NULL) {
        return false;
    }
    p->stored = stored;
    stored[p->n_stored++] = *ref;
    return true;
}

/* False: a pack has failed, so later ones are of no use. */
static bool collect_stored(struct packs *p)
{
    while (p->n_sent > 0 && p->sent[0].upload->state == UPLOAD_STORED) {
        if (!add_stored(p, &p->sent[0].upload->ref)) {
            return false;
        }
        p->stored_end = p->sent[0].end;
        upload_drop(p->sent[0].upload);
        for (uint32_t i = 1; i < p->n_sent; i++) {
            p->sent[i - 1] = p->sent[i];
        }
        p->n_sent--;
    }
    return p->n_sent == 0 || (p->sent[0].upload->state != UPLOAD_FAILED && p->sent[0].upload->failures < FAILURES_MAX);
}

static void send_pack(struct packs *p)
{
    struct object_name name = {.kind = OBJECT_PACK, .point = p->point, .id = env_random(p->backup->shard->env)};

    p->sent_bytes += p->filling->writer.size_bytes;
    p->sent[p->n_sent].upload = p->filling;
    p->sent[p->n_sent++].end = (struct position){p->reading, p->items[p->reading].end};
    upload_send(p->filling, &name, NULL, 0);
    p->filling = NULL;
}

/* Take note of what the last read has brought, and go to the next item if this one has ended. */
static void note_progress(struct packs *p)
{
    struct pack_item *item = &p->items[p->reading];

    if (p->export.stage != EXPORT_CLOSED) {
        item->end = (struct progress){p->export.index, p->export.term, p->export.bytes};
    }
    if (p->read_error == 0 && item->end.index < item->last) {
        return;
    }
    if (p->read_error != 0 && p->read_error != ERR_SHUTDOWN && p->read_error != ERR_NOT_FOUND) {
        backup_note_error(p->backup, "cannot read entry %" PRIu64 " of group %" PRIu64 ": %s", item->end.index + 1,
                          item->group, err_text(p->read_error));
    }
    group_export_close(&p->export);
    p->read_error = 0;
    p->reading++;
}

static bool is_paced(const struct packs *p)
{
    return p->paced_bytes_per_ms != 0 && replay_has_producers(p->backup->shard);
}

/* Reading, hashing and uploading a whole interval's records at full speed would delay the producers' writes. */
static uint64_t pause_ms(const struct packs *p)
{
    uint64_t bytes = p->sent_bytes + (p->filling != NULL ? p->filling->writer.size_bytes : 0);
    uint64_t due_ms = is_paced(p) ? MIN(p->began_ms + bytes / p->paced_bytes_per_ms, p->until_ms) : 0;
    uint64_t now_ms = env_now_ms(p->backup->shard->env);

    return due_ms > now_ms ? due_ms - now_ms : 0;
}

static int start_read(struct packs *p)
{
    const struct pack_item *item = &p->items[p->reading];
    int rv = 0;

    if (item->end.index == item->last) {
        return 0;
    }
    if (p->export.stage == EXPORT_CLOSED) {
        rv = group_export_entries(group_host_find(p->backup->shard->host, item->group), &p->export, item->start.index,
                                  item->start.term, item->last);
    }
    if (p->filling == NULL) {
        p->filling = upload_new(p->backup);
    }
    if (rv != 0 || p->filling == NULL) {
        return rv != 0 ? rv : ERR_NOMEM;
    }
    uint64_t entry_bytes = item->estimate_bytes / (item->last - item->start.index) + 1;
    p->export.read_entries_max = is_paced(p) ? (uint32_t)(PACED_READ_BYTES / entry_bytes + 1) : 0;
    return group_export_read(&p->export, &p->filling->writer, p->backup->object_bytes);
}

/* A pack is only begun when it can be sent at once, because its entries hold buffers of the pool until then. */
static void fill(struct packs *p)
{
    while (p->reading < p->n_items && !group_export_is_reading(&p->export)) {
        note_progress(p);
        if (p->filling != NULL && upload_is_full(p->filling)) {
            send_pack(p);
        }
        if (p->n_sent == PACKS_AT_ONCE) {
            return;
        }
        uint64_t wait_ms = p->reading < p->n_items ? pause_ms(p) : 0;
        if (wait_ms > 0) {
            env_timer_start(p->backup->shard->env, &p->backup->pace, wait_ms);
            return;
        }
        if (p->reading < p->n_items) {
            p->read_error = start_read(p);
        }
    }
    if (p->reading == p->n_items && p->filling != NULL && p->filling->writer.n_blocks > 0) {
        send_pack(p);
    }
}

void packs_step(struct backup_shard *b)
{
    struct packs *p = b->packs;
    bool failed;

    if (p == NULL || p->done) {
        return;
    }
    failed = !collect_stored(p);
    if (!failed) {
        fill(p);
    }
    if (failed || (p->reading == p->n_items && p->n_sent == 0)) {
        packs_stop(b);
        if (b->op != NULL && b->op->ask->step == CAIRN__BACKUP__STEP__STEP_UPLOAD) {
            env_timer_start(b->shard->env, &b->op_timer, 0);
        }
    }
}

/* ---- the result -------------------------------------------------------------------------------------------------- */

static struct progress stored_progress(const struct packs *p, size_t i)
{
    if (i == p->stored_end.item) {
        return p->stored_end.progress;
    }
    return i < p->stored_end.item ? p->items[i].end : p->items[i].start;
}

uint64_t packs_waiting_bytes(const struct backup_shard *b)
{
    const struct packs *p = b->packs;
    uint64_t bytes = 0;

    for (size_t i = 0; p != NULL && i < p->n_items; i++) {
        struct progress stored = stored_progress(p, i);
        if (stored.index < p->items[i].last && stored.bytes < p->items[i].estimate_bytes) {
            bytes += p->items[i].estimate_bytes - stored.bytes;
        }
    }
    return bytes;
}

struct row_message {
    Cairn__Backup__ResultRow row;
    struct full_copy_message copy;
};

static Cairn__Backup__ResultRow *encode_row(const struct packs *p, size_t i, struct row_message *out)
{
    struct progress stored = stored_progress(p, i);

    cairn__backup__result_row__init(&out->row);
    out->row.group = p->items[i].group;
    out->row.index = stored.index;
    out->row.term = stored.term;
    out->row.bytes = stored.bytes;
    out->row.fresh = stored.index == p->items[i].last;
    out->row.log_start = p->items[i].log_start;
    out->row.live_bytes = p->items[i].live_bytes;
    out->row.saved_bytes = p->items[i].saved_bytes;
    out->row.copy = full_copy_encode(&p->items[i].copy, &out->copy);
    return &out->row;
}

static void answer_with_result(struct backup_shard *b, Cairn__Backup__Answer *answer)
{
    const struct packs *p = b->packs;
    struct row_message *rows = calloc(p->n_items + 1, sizeof *rows);
    struct object_ref_message *refs = calloc(p->n_stored + 1, sizeof *refs);

    answer->rows = (Cairn__Backup__ResultRow **)calloc(p->n_items + 1, sizeof(void *));
    answer->packs = (Cairn__Bucket__Reference **)calloc(p->n_stored + 1, sizeof(void *));
    answer->done = rows != NULL && refs != NULL && answer->rows != NULL && answer->packs != NULL;
    for (size_t i = 0; answer->done && i < p->n_items; i++) {
        answer->rows[answer->n_rows++] = encode_row(p, i, &rows[i]);
    }
    for (size_t i = 0; answer->done && i < p->n_stored; i++) {
        answer->packs[answer->n_packs++] = object_ref_encode(&p->stored[i], &refs[i]);
    }
    backup_answer(b, answer);
    free((void *)answer->rows);
    free((void *)answer->packs);
    free(rows);
    free(refs);
}

void packs_answer(struct backup_shard *b)
{
    Cairn__Backup__Answer answer = CAIRN__BACKUP__ANSWER__INIT;

    if (b->packs == NULL) {
        backup_answer_error(b, ERR_CANCELLED, "backups were switched off");
    } else if (b->packs->done) {
        answer_with_result(b, &answer);
    } else {
        backup_answer(b, &answer);
    }
}
