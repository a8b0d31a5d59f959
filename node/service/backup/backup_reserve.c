/* The reserve: objects without meaning that take up space in the bucket. Packs mix all groups, so the records of a
 * purged topic can be deleted only after the other groups have new full copies, and segments only after a new point.
 * A full bucket gets the room for these by deleting its reserve. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/service/backup/backup_internal.h"

#define RESERVE_PART 4 /* it grows to this part of what the newest point needs */

struct reserve_task {
    struct backup_leader *leader;
    struct task_bucket_request request;
    char folder[OBJECT_NAME_SIZE];
    uint64_t pack_bytes; /* listed so far */
};

static uint64_t reserve_bytes(const struct backup_leader *l)
{
    return l->reserve.objects * BACKUP_RESERVE_OBJECT_BYTES;
}

static uint64_t most_objects(const struct backup_leader *l)
{
    return (uint64_t)backup_config(l, CLUSTER_CONFIG_BACKUP_RESERVE_MAX_BYTES) / BACKUP_RESERVE_OBJECT_BYTES;
}

/* It does not grow while the space is meant for points. */
static uint64_t due_objects(const struct backup_leader *l)
{
    const struct point *base = l->base;
    uint64_t bytes = 0;

    if (base == NULL || !base->complete || l->space.is_full || l->reserve.copies_before != 0) {
        return 0;
    }
    for (size_t i = 0; i < base->n_rows; i++) {
        bytes += base->rows[i].copy.bytes + base->rows[i].pack_bytes;
    }
    for (size_t i = 0; i < base->n_tiers; i++) {
        bytes += base->tiers[i].remote_bytes;
    }
    return MIN(bytes / RESERVE_PART / BACKUP_RESERVE_OBJECT_BYTES, most_objects(l));
}

static const char *name_of(const struct reserve_task *r, uint32_t number, char out[BUCKET_NAME_MAX])
{
    (void)snprintf(out, BUCKET_NAME_MAX, "%s%04" PRIu32, r->folder, number);
    return out;
}

/* True: the task has ended. It begins again after the next run. */
static bool has_failed(struct task *t, const struct bucket_request *request, int status)
{
    if (status != 0 && status != ERR_NO_SPACE) {
        job_fail(t, "%s", request->errmsg);
    }
    if (status != 0) {
        task_finish(t);
    }
    return status != 0;
}

static task_hook go_on;

/* ---- growing and shrinking. The objects are numbered from 0, without gaps ---- */

static void object_written(struct task *t, struct bucket_request *request, int status)
{
    if (!has_failed(t, request, status)) {
        ((struct reserve_task *)t->state)->leader->reserve.objects++;
        go_on(t);
    }
}

/* The bytes follow from the number (I11), and a store can neither compress them nor share them between objects. */
static void write_object(struct task *t)
{
    struct reserve_task *r = t->state;
    uint64_t word = r->leader->reserve.objects + UINT64_C(1);
    struct buf *buf = buf_new(NULL, BACKUP_RESERVE_OBJECT_BYTES);
    char name[BUCKET_NAME_MAX];

    if (buf == NULL) {
        task_finish(t);
        return;
    }
    for (size_t at = 0; at < BACKUP_RESERVE_OBJECT_BYTES; at += sizeof word) {
        word ^= word << 13; /* xorshift64 */
        word ^= word >> 7;
        word ^= word << 17;
        memcpy(buf->data + at, &word, sizeof word);
    }
    bucket_put(r->leader->source.bucket, &r->request.request, name_of(r, r->leader->reserve.objects, name), buf,
               buf->data, BACKUP_RESERVE_OBJECT_BYTES, task_bucket_cb(t, &r->request, object_written));
    buf_release(buf);
}

static void object_deleted(struct task *t, struct bucket_request *request, int status)
{
    struct backup_leader *l = ((struct reserve_task *)t->state)->leader;

    if (has_failed(t, request, status)) {
        return;
    }
    assert(l->reserve.objects > 0);
    l->reserve.objects--;
    if (l->reserve.objects == 0 && l->reserve.state == RESERVE_WANTED) {
        l->reserve.state = RESERVE_KEPT;
        backup_space_note_freed(l);
    }
    go_on(t);
}

/* ---- whether to use it ---- */

static bool copies_fit(const struct backup_leader *l)
{
    return l->space.waiting_bytes + l->space.copies_bytes <= reserve_bytes(l);
}

/* The next run orders the copies, and has the shards hold their segments. */
static void use_reserve(struct task *t)
{
    struct backup_leader *l = ((struct reserve_task *)t->state)->leader;

    log_event(t->service->env->logger, LOG_WARN, "backup_reserve_used", "bytes=%" PRIu64, reserve_bytes(l));
    l->reserve.state = RESERVE_WANTED;
    if (copies_fit(l) && l->base != NULL) {
        l->reserve.copies_before = l->base->self.name.point + 1;
    }
    backup_leader_want(l, CAIRN__NATIVE__BACKUP_ACTION__BACKUP_NOW);
    task_finish(t);
}

static void list_packs(struct task *t, const char *after);

static void packs_listed(struct task *t, struct bucket_request *request, int status)
{
    struct reserve_task *r = t->state;

    if (has_failed(t, request, status)) {
        return;
    }
    for (size_t i = 0; i < request->n_objects; i++) {
        r->pack_bytes += request->objects[i].size;
    }
    if (r->pack_bytes > 2 * reserve_bytes(r->leader)) {
        use_reserve(t);
    } else if (request->more && request->n_objects > 0) {
        list_packs(t, request->objects[request->n_objects - 1].name);
    } else {
        task_finish(t);
    }
}

static void list_packs(struct task *t, const char *after)
{
    struct reserve_task *r = t->state;
    char folder[OBJECT_NAME_SIZE];

    bucket_list(r->leader->source.bucket, &r->request.request,
                object_folder_format(backup_cluster(r->leader), OBJECT_PACK, folder), after, false,
                task_bucket_cb(t, &r->request, packs_listed));
}

/* It is used only for a point that fits into it, and that lets more than its size expire. Otherwise it would be gone
 * when the operator purges a topic. */
static void consider_using(struct task *t)
{
    const struct backup_leader *l = ((struct reserve_task *)t->state)->leader;

    if (l->space.waiting_bytes <= reserve_bytes(l) && l->space.released_bytes > reserve_bytes(l)) {
        use_reserve(t);
    } else if (copies_fit(l)) {
        list_packs(t, "");
    } else {
        task_finish(t);
    }
}

/* ---- the task ---- */

static void reserve_listed(struct task *t, struct bucket_request *request, int status)
{
    struct reserve_task *r = t->state;
    struct backup_reserve *reserve = &r->leader->reserve;
    char name[BUCKET_NAME_MAX];

    if (has_failed(t, request, status)) {
        return;
    }
    for (size_t i = 0; i < request->n_objects; i++) {
        reserve->objects += strcmp(request->objects[i].name, name_of(r, reserve->objects, name)) == 0;
    }
    if (request->more && request->n_objects > 0) {
        bucket_list(r->leader->source.bucket, request, r->folder, request->objects[request->n_objects - 1].name, false,
                    task_bucket_cb(t, &r->request, reserve_listed));
        return;
    }
    reserve->state = RESERVE_KEPT;
    go_on(t);
}

static void go_on(struct task *t)
{
    struct reserve_task *r = t->state;
    struct backup_leader *l = r->leader;
    char name[BUCKET_NAME_MAX];

    if (l->reserve.state == RESERVE_WANTED && (!l->space.is_full || l->reserve.objects == 0)) {
        l->reserve.state = RESERVE_KEPT;
    }
    if (l->reserve.state == RESERVE_UNKNOWN) {
        l->reserve.objects = 0;
        bucket_list(l->source.bucket, &r->request.request, r->folder, "", false,
                    task_bucket_cb(t, &r->request, reserve_listed));
    } else if (l->reserve.objects > most_objects(l) ||
               (l->reserve.state == RESERVE_WANTED && l->space.holds_segments)) {
        bucket_delete(l->source.bucket, &r->request.request, name_of(r, l->reserve.objects - 1, name),
                      task_bucket_cb(t, &r->request, object_deleted));
    } else if (l->reserve.objects < due_objects(l)) {
        write_object(t);
    } else if (l->space.is_full && l->reserve.state == RESERVE_KEPT && l->reserve.objects > 0) {
        consider_using(t);
    } else {
        task_finish(t);
    }
}

static void reserve_init(struct task *t)
{
    struct reserve_task *r = t->state;
    char id[UUID_TEXT_SIZE];

    r->leader = backup_leader_find(t->service);
    r->leader->reserve.runs_ended = r->leader->runs_ended;
    (void)snprintf(r->folder, sizeof r->folder, "%s/reserve/", uuid_format(backup_cluster(r->leader), id));
    go_on(t);
}

static void reserve_check(const struct task *t)
{
    const struct reserve_task *r = t->state;

    assert(r->leader == backup_leader_find(t->service) && r->leader->source.bucket != NULL);
    assert(r->leader->reserve.state != RESERVE_UNKNOWN || r->leader->reserve.copies_before == 0);
}

bool backup_reserve_is_due(const struct backup_leader *l)
{
    const struct backup_reserve *reserve = &l->reserve;

    if (reserve->runs_ended == l->runs_ended) {
        return false;
    }
    return reserve->state != RESERVE_KEPT || reserve->objects < due_objects(l) || reserve->objects > most_objects(l) ||
           (l->space.is_full && reserve->objects > 0);
}

void backup_update_reserve(struct task *t)
{
    static const struct task_kind kind = {sizeof(struct reserve_task), reserve_init, .check = reserve_check};

    if (backup_reserve_is_due(backup_leader_find(t->service))) {
        (void)task_spawn(t, &kind, NULL);
    }
}
