/* The full copies of the groups that this shard leads. One part is under way at a time. Each belongs to the copy that
 * is most urgent then, so a large copy delays no small one. Nothing is stored about a copy until a point uses it. */
#include <inttypes.h>
#include <stdlib.h>

#include "node/shard/backup/backup_internal.h"

#define FINISHED_MAX 4000 /* so that the answer which names them fits in a message */

struct copy {
    struct backup_shard *backup;
    struct object_name name; /* of the next part */
    bool needed;
    uint64_t lead_term;
    uint64_t estimate_bytes;
    struct group_export export;
    int read_error;
    struct upload *upload;
    uint64_t part_began_ms;
    struct object_ref *parts;
    struct full_copy finished;
    UT_hash_handle hh;
};

static struct copy *find(const struct backup_shard *b, uint64_t group)
{
    struct copy *c;

    HASH_FIND(hh, b->copies, &group, sizeof group, c);
    return c;
}

static bool is_finished(const struct copy *c)
{
    return c->finished.index != 0;
}

static uint64_t left_bytes(const struct copy *c)
{
    return is_finished(c) || c->export.bytes > c->estimate_bytes ? 0 : c->estimate_bytes - c->export.bytes;
}

static void copy_free(struct copy *c)
{
    struct backup_shard *b = c->backup;

    if (b->copying == c) {
        b->copying = NULL;
        backup_wake(b);
    }
    for (uint32_t i = 0; i < c->name.part && !is_finished(c); i++) { /* a point may use a finished copy */
        upload_discard(b, &c->parts[i].name);
    }
    HASH_DEL(b->copies, c);
    group_export_close(&c->export);
    upload_drop(c->upload);
    free(c->parts);
    free(c);
}

void full_copies_free(struct backup_shard *b)
{
    while (b->copies != NULL) {
        copy_free(b->copies);
    }
}

void full_copies_forget(struct backup_shard *b, uint64_t group, uint64_t point)
{
    struct copy *c = find(b, group);

    if (c != NULL && c->name.point < point) {
        copy_free(c);
    }
}

const struct full_copy *full_copies_finished(const struct backup_shard *b, uint64_t group)
{
    const struct copy *c = find(b, group);

    return c != NULL && is_finished(c) ? &c->finished : NULL;
}

static void read_ended(struct group_export *x, int status)
{
    struct copy *c = container_of(x, struct copy, export);

    c->read_error = status;
    backup_wake(c->backup);
}

void full_copies_want(struct backup_shard *b, struct group *g, uint64_t point, bool needed)
{
    struct copy *c = find(b, group_id(g));
    struct group_info info;

    if (c != NULL) {
        c->needed = needed;
        return;
    }
    c = malloc(sizeof *c);
    if (c == NULL) {
        return; /* the next point asks again */
    }
    group_info(g, &info);
    *c = (struct copy){
        .backup = b,
        .name = {.kind = OBJECT_FULL, .group = info.group, .point = point, .id = env_random(b->shard->env)},
        .needed = needed,
        .lead_term = info.term,
        .estimate_bytes = group_export_full_bytes(g),
        .export.done = read_ended,
    };
    HASH_ADD(hh, b->copies, name.group, sizeof c->name.group, c);
    if (c->hh.tbl == NULL) {
        free(c);
    }
}

void full_copies_count(const struct backup_shard *b, Cairn__Native__BackupNode *stats)
{
    for (const struct copy *c = b->copies; c != NULL; c = c->hh.next) {
        stats->copies_waiting += !is_finished(c);
        stats->copies_needed += c->needed;
        stats->bytes_waiting += left_bytes(c);
    }
}

/* A copy keeps its group's log from being cut, so it must not wait for the bucket for ever. */
void full_copies_tick(struct backup_shard *b, uint64_t patience_ms)
{
    bool stuck = b->copying != NULL && env_now_ms(b->shard->env) - b->copying->part_began_ms > patience_ms;
    struct copy *next;

    for (struct copy *c = b->copies; c != NULL; c = next) {
        const struct group *g = group_host_find(b->shard->host, c->name.group);
        struct group_info info = {0};
        next = c->hh.next;
        if (g != NULL) {
            group_info(g, &info);
        }
        if (!info.leading || info.term != c->lead_term || (stuck && !is_finished(c))) {
            copy_free(c);
        }
    }
}

/* ---- uploading --------------------------------------------------------------------------------------------------- */

static bool goes_before(const struct copy *a, const struct copy *b)
{
    return a->needed != b->needed ? a->needed : left_bytes(a) < left_bytes(b);
}

static struct copy *choose(const struct backup_shard *b)
{
    struct copy *best = NULL;
    uint32_t finished = 0;

    for (struct copy *c = b->copies; c != NULL; c = c->hh.next) {
        finished += is_finished(c);
        if (!is_finished(c) && (best == NULL || goes_before(c, best))) {
            best = c;
        }
    }
    return finished < FINISHED_MAX ? best : NULL;
}

static void give_up(struct copy *c, int error)
{
    if (error != ERR_SHUTDOWN && error != ERR_BUSY) {
        backup_note_error(c->backup, "the full copy of group %" PRIu64 " begins again: %s", c->name.group,
                          error == ERR_NOT_FOUND ? "the log is nearly full, and was cut meanwhile" : err_text(error));
    }
    copy_free(c);
}

static int begin_part(struct copy *c)
{
    struct group *g = group_host_find(c->backup->shard->host, c->name.group);

    c->backup->copying = c;
    c->part_began_ms = env_now_ms(c->backup->shard->env);
    c->upload = upload_new(c->backup);
    if (c->upload == NULL) {
        return ERR_NOMEM;
    }
    if (c->export.stage != EXPORT_CLOSED) {
        return 0;
    }
    return g == NULL ? ERR_SHUTDOWN : group_export_full(g, &c->export);
}

static int fill_part(struct copy *c)
{
    struct backup_shard *b = c->backup;
    bool last;
    int rv = c->read_error;

    if (rv == 0 && !group_export_is_reading(&c->export) && !upload_is_full(c->upload)) {
        rv = group_export_read(&c->export, &c->upload->writer, b->object_bytes);
    }
    if (rv != 0 || group_export_is_reading(&c->export)) {
        return rv;
    }
    last = c->export.stage == EXPORT_FINISHED;
    if (group_export_may_wait(&c->export)) {
        b->copy_after_ms = c->part_began_ms + c->upload->writer.size_bytes * 1000 / b->full_bytes_per_s;
    }
    upload_send(c->upload, &c->name, c->parts, last ? c->name.part : 0);
    return 0;
}

static int part_stored(struct copy *c)
{
    struct object_ref *parts = realloc(c->parts, ((size_t)c->name.part + 1) * sizeof *parts);

    if (parts == NULL) {
        return ERR_NOMEM;
    }
    c->parts = parts;
    parts[c->name.part++] = c->upload->ref;
    if (c->export.stage == EXPORT_FINISHED) {
        c->finished = (struct full_copy){c->upload->ref, c->export.index, c->export.term, c->export.bytes};
        group_export_close(&c->export);
    }
    upload_drop(c->upload);
    c->upload = NULL;
    c->backup->copying = NULL;
    backup_wake(c->backup);
    return 0;
}

void full_copies_step(struct backup_shard *b)
{
    uint64_t now_ms = env_now_ms(b->shard->env);
    struct copy *c = b->copying;
    int rv = 0;

    if (c == NULL && now_ms < b->copy_after_ms) {
        env_timer_start(b->shard->env, &b->copy_timer, b->copy_after_ms - now_ms);
        return;
    }
    if (c == NULL) {
        c = choose(b);
        if (c == NULL) {
            return;
        }
        rv = begin_part(c);
    }
    if (rv == 0 && c->upload->state == UPLOAD_FILLING) {
        rv = fill_part(c);
    } else if (rv == 0 && c->upload->state == UPLOAD_STORED) {
        rv = part_stored(c);
    } else if (rv == 0 && c->upload->state == UPLOAD_FAILED) {
        rv = ERR_BUSY; /* the upload has noted why */
    }
    if (rv != 0) {
        give_up(c, rv);
    }
}
