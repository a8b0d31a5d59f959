#include "node/service/restore/later_points.h"

#include <sys/param.h>

#define NEWEST_TRIES_MAX 3 /* points whose metadata cannot be read */
#define FAILURES_MAX 10    /* of one point in a row, while the bucket works */
#define RETRY_MS 1000

struct reading {
    struct later_points *points;
    struct task_op op;
    size_t position; /* in chain.listed, of the last point that was read. It only falls */
    struct source_read footer;
    int footer_status;
    task_cb *footer_found;
    unsigned n_failures; /* of the point at @position */
    task_cb *read_again;
    struct topic_requests *requests;
    size_t n_left; /* of these requests, which are handled newest first */
};

static void reading_stop(struct task *t)
{
    source_cancel(&((struct reading *)t->state)->footer); /* it still has the last footer */
}

static const struct task_kind reading_kind = {.size = sizeof(struct reading), .stop = reading_stop};

static bool is_lasting(int status)
{
    return status == ERR_NOT_FOUND || status == ERR_CORRUPT || status == ERR_MALFORMED || status == ERR_VERSION ||
           status == ERR_CONFIG || status == ERR_REFUSED;
}

static void footer_read(struct source_read *read, int status)
{
    struct reading *r = container_of(read, struct reading, footer);

    r->footer_status = status;
    task_op_complete(&r->op, r->footer_found, NULL);
}

static void cancel_footer(struct task_op *op)
{
    source_cancel(&container_of(op, struct reading, op)->footer);
}

static void find_footer(struct task *t, task_cb *found)
{
    struct reading *r = t->state;
    const struct listed_point *listed = &r->points->chain.listed[r->position];

    r->footer_found = found;
    r->footer.done = footer_read;
    task_op_begin(t, &r->op, cancel_footer);
    source_find_footer(r->points->source, &r->footer, &listed->name, listed->size);
}

/* ---- failures ---- */

static bool is_damaged(const struct reading *r, int status)
{
    return is_lasting(status) || (status != 0 && r->n_failures >= FAILURES_MAX);
}

/* If the restored point fails too, the bucket is at fault. That would also stop the import, so it is waited for. */
static void restored_footer_read(struct task *t, void *data)
{
    struct reading *r = t->state;

    if (r->footer_status == 0 || is_lasting(r->footer_status)) {
        r->n_failures++;
    } else {
        r->n_failures = 0;
    }
    task_sleep(t, RETRY_MS, r->read_again, NULL);
}

/* Goes on with @next if the point was read or is damaged, and otherwise with @again. */
static void retry_or_continue(struct task *t, int status, const char *errmsg, task_cb *again, task_cb *next)
{
    struct reading *r = t->state;

    if (status == 0 || is_damaged(r, status)) {
        r->n_failures = 0;
        restore_work_note(t, "");
        task_sleep(t, 0, next, NULL);
        return;
    }
    restore_work_note(t, errmsg);
    r->read_again = again;
    r->footer_found = restored_footer_read;
    r->footer.done = footer_read;
    task_op_begin(t, &r->op, cancel_footer);
    source_read_footer(r->points->source, &r->footer, r->points->restored);
}

/* ---- the newest metadata ---- */

static task_cb list_points, read_newest;

static void newest_replayed(struct task *t, int status, const char *errmsg)
{
    struct reading *r = t->state;

    if (status == 0) {
        restore_work_note(t, "");
        task_finish(t);
        return;
    }
    r->points->n_damaged += is_damaged(r, status);
    retry_or_continue(t, status, errmsg, read_newest, read_newest);
}

static void newest_found(struct task *t, void *data)
{
    Cairn__Native__RestoreSpec spec = CAIRN__NATIVE__RESTORE_SPEC__INIT;
    struct reading *r = t->state;
    struct object_ref_message point;

    if (r->footer_status != 0) {
        newest_replayed(t, r->footer_status, r->footer.req.errmsg);
        return;
    }
    spec.point = object_ref_encode(&r->footer.ref, &point);
    restore_saved_read(t, &r->points->newest, r->points->source, &spec, false, newest_replayed);
}

static void read_newest(struct task *t, void *data)
{
    struct reading *r = t->state;
    struct later_points *points = r->points;

    restore_saved_close(&points->newest);
    points->newest = (struct restore_saved){0};
    if (points->n_damaged >= MIN(NEWEST_TRIES_MAX, points->chain.n_listed)) {
        task_finish(t);
        return;
    }
    r->position = points->chain.n_listed - 1 - points->n_damaged;
    if (points->chain.listed[r->position].name.point > points->after) {
        find_footer(t, newest_found);
    } else {
        task_finish(t);
    }
}

static void points_listed(struct point_chain *chain, int status)
{
    struct later_points *points = container_of(chain, struct later_points, chain);
    struct task *t = points->listing.task;

    if (!task_op_end(&points->listing)) {
        return;
    }
    points->n_damaged = is_lasting(status);
    if (status != 0 && !is_lasting(status)) {
        restore_work_note(t, chain->errmsg);
        task_sleep(t, RETRY_MS, list_points, NULL);
    } else {
        restore_work_note(t, "");
        task_sleep(t, 0, read_newest, NULL);
    }
}

static void cancel_listing(struct task_op *op)
{
    point_chain_close(&container_of(op, struct later_points, listing)->chain);
}

static void list_points(struct task *t, void *data)
{
    struct later_points *points = ((struct reading *)t->state)->points;

    point_chain_close(&points->chain);
    points->chain = (struct point_chain){0};
    task_op_begin(t, &points->listing, cancel_listing);
    point_chain_list(&points->chain, points->source, 0, points_listed);
}

void later_points_open(struct task *t, struct later_points *points, task_cb *done)
{
    struct task *child = task_spawn(t, &reading_kind, done);

    if (child != NULL) {
        ((struct reading *)child->state)->points = points;
        list_points(child, NULL);
    }
}

void later_points_close(struct later_points *points)
{
    point_chain_close(&points->chain);
    restore_saved_close(&points->newest);
}

/* ---- the hashes ---- */

static task_cb read_point, find_next_keys;

static void point_replayed(struct task *t, void *data)
{
    const struct restore_key_search *search = &((struct reading *)t->state)->requests->search;

    retry_or_continue(t, search->status, search->errmsg, read_point, find_next_keys);
}

static void point_found(struct task *t, void *data)
{
    struct reading *r = t->state;

    if (r->footer_status != 0) {
        retry_or_continue(t, r->footer_status, r->footer.req.errmsg, read_point, find_next_keys);
    } else {
        restore_keys_of_point(t, &r->requests->search, &r->footer.ref, point_replayed);
    }
}

static void read_point(struct task *t, void *data)
{
    find_footer(t, point_found);
}

/* A point has all requests since its full copies, so the newest one is mostly enough. Otherwise, one of the first two
 * points after the request has it, because a round does not cut a log before the backup has its entries. Returns false
 * if these were read already. */
static bool choose_point(struct reading *r, uint64_t request_index)
{
    const struct point_chain *chain = &r->points->chain;
    size_t first = chain->n_listed;

    while (first > 0 && chain->listed[first - 1].name.point > request_index) {
        first--;
    }
    if (r->position <= first) {
        return false;
    }
    r->position = r->position == chain->n_listed ? r->position - 1 : MIN(r->position - 1, first + 1);
    return true;
}

static void find_next_keys(struct task *t, void *data)
{
    struct reading *r = t->state;

    for (; r->n_left > 0; r->n_left--) {
        const struct topic_request *request = &r->requests->items[r->n_left - 1];
        bool reads = topic_requests_lacks_keys(r->requests, request) && choose_point(r, request->result.index);
        if (reads) {
            read_point(t, NULL);
            return;
        }
    }
    task_finish(t);
}

void later_points_find_keys(struct task *t, struct later_points *points, struct topic_requests *requests, task_cb *done)
{
    struct task *child = task_spawn(t, &reading_kind, done);

    if (child != NULL) {
        *(struct reading *)child->state = (struct reading){
            .points = points, .position = points->chain.n_listed, .requests = requests, .n_left = requests->n};
        find_next_keys(child, NULL);
    }
}
