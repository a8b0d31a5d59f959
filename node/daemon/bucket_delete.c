#include "node/daemon/bucket_delete.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/metadata/metadata_fsm.h"
#include "proto/bucket/segment.h"
#include "raft/bucket/read/point_search.h"
#include "raft/env/env_uv.h"

#define DELETES_AT_ONCE 32
#define HOUR_MS INT64_C(3600000)

enum { DONE = 0, REFUSED = 1, FAILED = 2 };

struct deletion {
    struct source *source;
    char error[BUCKET_ERRMSG_SIZE]; /* the first one; empty: none */
    struct request {
        struct bucket_request request;
        struct deletion *deletion;
    } requests[DELETES_AT_ONCE];
    size_t n_active;
    struct bucket_object page[BUCKET_PAGE_MAX]; /* the last one listed */
    size_t n_page;
    size_t next; /* in it: to be deleted */
    bool more;
};

struct totals {
    uint64_t objects;
    uint64_t own; /* those with a name that Cairn gives */
    uint64_t bytes;
    int64_t newest_ms;
};

__attribute__((format(printf, 2, 3))) static int complain(int status, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    (void)fputs("cairnd bucket: ", stderr);
    (void)vfprintf(stderr, format, args);
    (void)fputc('\n', stderr);
    va_end(args);
    return status;
}

/* ---- requests. The loop runs until none is left ---- */

static void request_ended(struct bucket_request *request, int status)
{
    struct deletion *d = container_of(request, struct request, request)->deletion;

    if (status != 0 && d->error[0] == '\0') {
        memcpy(d->error, request->errmsg, sizeof d->error);
    }
    d->n_active--;
    if (d->n_active == 0) {
        env_loop_stop(d->source->env);
    }
}

static void page_listed(struct bucket_request *request, int status)
{
    struct deletion *d = container_of(request, struct request, request)->deletion;

    d->n_page = status == 0 ? MIN(request->n_objects, BUCKET_PAGE_MAX) : 0;
    d->more = d->n_page > 0 && request->more;
    for (size_t i = 0; i < d->n_page; i++) {
        d->page[i] = request->objects[i];
    }
    request_ended(request, status);
}

static void list_page(struct deletion *d, const char *prefix, bool folders)
{
    d->n_active++;
    bucket_list(d->source->bucket, &d->requests[0].request, prefix, d->more ? d->page[d->n_page - 1].name : "", folders,
                page_listed);
    env_uv_run(d->source->env);
}

static void object_deleted(struct bucket_request *request, int status);

static void delete_next(struct deletion *d, struct bucket_request *request)
{
    if (d->next < d->n_page && d->error[0] == '\0') {
        d->n_active++;
        bucket_delete(d->source->bucket, request, d->page[d->next++].name, object_deleted);
    }
}

static void object_deleted(struct bucket_request *request, int status)
{
    if (status == 0) {
        delete_next(container_of(request, struct request, request)->deletion, request);
    }
    request_ended(request, status);
}

static void delete_page(struct deletion *d)
{
    d->next = 0;
    for (size_t i = 0; i < DELETES_AT_ONCE; i++) {
        delete_next(d, &d->requests[i].request);
    }
    if (d->n_active > 0) {
        env_uv_run(d->source->env);
    }
}

/* ---- other clusters that need the folder ---- */

struct newest_point {
    struct source *source;
    struct point_search search;
    struct source_read read;
    int status;
    const char *errmsg;
};

static void point_read(struct source_read *read, int status)
{
    struct newest_point *newest = container_of(read, struct newest_point, read);

    newest->status = status;
    newest->errmsg = read->req.errmsg;
    env_loop_stop(newest->source->env);
}

static void point_found(struct point_search *search, int status)
{
    struct newest_point *newest = container_of(search, struct newest_point, search);

    if (status != 0) {
        newest->status = status == ERR_NOT_FOUND && search->n_points == 0 ? 0 : status;
        newest->errmsg = search->errmsg;
        env_loop_stop(newest->source->env);
        return;
    }
    newest->read.done = point_read;
    source_read_point(newest->source, &newest->read, &search->found.name, object_size(&search->found));
}

/* A restore leaves no trace in the bucket before its topics are backed up. So a later cluster that has no backup of any
 * topic yet, or an incomplete one, may be restoring from the folder. NULL: @point's cluster does not need it. */
static const char *need_of(const struct point *point, const struct uuid *folder, int64_t last_write_ms)
{
    for (size_t i = 0; i < point->n_origins; i++) {
        if (uuid_equal(&point->origins[i].cluster, folder)) {
            return "was restored from this folder, and its newest restore point still needs segments here: run "
                   "\"cairn restore describe --wait\" and \"cairn backup now\" there first";
        }
    }
    bool has_topics = point->n_rows > 0 && point->rows[point->n_rows - 1].group >= METADATA_ID_FIRST;
    if (point->time_ms > last_write_ms && (!has_topics || !point->complete)) {
        return "may be restoring from this folder, because its newest restore point is incomplete or has no topics: "
               "finish the restore and run \"cairn backup now\" there first, or add --force if it is unrelated";
    }
    return NULL;
}

/* Returns the exit status. */
static int check_other_cluster(struct source *source, const char *cluster, int64_t last_write_ms)
{
    struct newest_point newest = {.source = source,
                                  .search = {.cluster = cluster, .time_ms = INT64_MAX, .done = point_found}};
    struct uuid folder = source->cluster;
    int status = DONE;

    point_search_start(&newest.search, source);
    env_uv_run(source->env);
    const char *need = newest.read.point != NULL ? need_of(newest.read.point, &folder, last_write_ms) : NULL;
    if (need != NULL) {
        status = complain(REFUSED, "cluster %s %s", cluster, need);
    } else if (newest.status != 0) {
        status = complain(FAILED, "cannot tell whether cluster %s needs this folder: %s. If it does not, add --force",
                          cluster, newest.errmsg);
    }
    source_cancel(&newest.read);
    point_search_close(&newest.search);
    source->cluster = folder;
    return status;
}

static int check_other_clusters(struct deletion *d, int64_t last_write_ms)
{
    char id[UUID_TEXT_SIZE];
    struct uuid cluster;
    int status = DONE;

    do {
        list_page(d, "", true);
        for (size_t i = 0; i < d->n_page && status == DONE; i++) {
            (void)snprintf(id, sizeof id, "%.*s", UUID_TEXT_SIZE - 1, d->page[i].name);
            if (object_cluster_parse(id, &cluster) && !uuid_equal(&cluster, &d->source->cluster)) {
                status = check_other_cluster(d->source, id, last_write_ms);
            }
        }
    } while (d->more && status == DONE);
    return d->error[0] != '\0' ? complain(FAILED, "%s", d->error) : status;
}

/* ---- the steps ---- */

static struct totals count_objects(struct deletion *d, const char *prefix)
{
    struct totals totals = {0};
    struct uuid cluster;

    do {
        list_page(d, prefix, false);
        for (size_t i = 0; i < d->n_page; i++) {
            totals.objects++;
            totals.own += object_name_parse(d->page[i].name, &cluster, &(struct object_name){0}) ||
                          segment_name_parse(d->page[i].name, &cluster, &(uint64_t){0}, &(struct segment_name){0});
            totals.bytes += d->page[i].size;
            totals.newest_ms = MAX(totals.newest_ms, d->page[i].modified_ms);
        }
    } while (d->more);
    return totals;
}

static void delete_objects(struct deletion *d, const char *prefix)
{
    do {
        list_page(d, prefix, false);
        delete_page(d);
    } while (d->more && d->error[0] == '\0');
}

/* Points go first, so that an interrupted deletion leaves nothing that looks like a backup. */
static int delete_folder(struct deletion *d, const char *folder)
{
    char points[OBJECT_NAME_SIZE];

    delete_objects(d, object_folder_format(&d->source->cluster, OBJECT_POINT, points));
    if (d->error[0] == '\0') {
        delete_objects(d, folder);
    }
    uint64_t left = d->error[0] == '\0' ? count_objects(d, folder).objects : 0;
    if (d->error[0] != '\0') {
        return complain(FAILED, "%s. Some objects may have been deleted; run the command again", d->error);
    }
    if (left > 0) {
        return complain(FAILED, "%" PRIu64 " objects are still there, or new. Is the cluster running?", left);
    }
    return DONE;
}

static void print_result(const struct deletion *d, const struct bucket_delete_options *options,
                         const struct totals *totals)
{
    char time[POINT_TIME_SIZE];

    if (options->as_json) {
        json_t *out = json_pack("{s:s, s:b, s:I, s:I, s:I}", "cluster", options->cluster, "deleted", options->executes,
                                "objects", (json_int_t)totals->objects, "bytes", (json_int_t)totals->bytes,
                                "last_write_ms", (json_int_t)totals->newest_ms);
        (void)json_dumpf(out, stdout, 0);
        printf("\n");
        json_decref(out);
        return;
    }
    printf("%s %" PRIu64 " objects of %" PRIu64 " bytes in %s/%s, last written at %s.\n",
           options->executes ? "Deleted" : "Would delete", totals->objects, totals->bytes,
           bucket_url(d->source->bucket), options->cluster, point_time_format(totals->newest_ms, time));
    printf(options->executes ? "A bucket with versioning keeps them until its lifecycle rule expires them.\n"
                             : "These are all restore points and all tiered records of that cluster. To delete them, "
                               "add --no-dry-run.\n");
}

static int check_and_delete(struct deletion *d, const struct bucket_delete_options *options)
{
    char folder[UUID_TEXT_SIZE + 1];
    char time[POINT_TIME_SIZE];

    (void)snprintf(folder, sizeof folder, "%s/", options->cluster);
    bool is_directory = strncmp(bucket_url(d->source->bucket), "file:", strlen("file:")) == 0;
    uint64_t own = is_directory ? count_objects(d, folder).own : 0;
    bucket_avoid_links(d->source->bucket, true);
    struct totals totals = d->error[0] == '\0' ? count_objects(d, folder) : (struct totals){0};
    if (totals.own < own && (d->error[0] != '\0' ? strstr(d->error, "symbolic link") != NULL
                                                 : bucket_stats(d->source->bucket)->warning[0] != '\0')) {
        return complain(
            FAILED,
            "%" PRIu64 " objects of cluster %s are behind symbolic links, which a deletion does not "
            "follow. Nothing was deleted. Replace each link with a bind mount, or delete its target and the "
            "link yourself, and run the command again",
            own - totals.own, options->cluster);
    }
    if (d->error[0] != '\0') {
        return complain(FAILED, "%s", d->error);
    }
    if (totals.objects == 0) {
        return complain(FAILED, "%s has no objects of cluster %s", bucket_url(d->source->bucket), options->cluster);
    }
    if (options->idle_hours > 0 && totals.newest_ms == 0) {
        return complain(REFUSED, "the store does not tell when the objects were written. If the cluster is gone for "
                                 "good, add --idle-hours 0");
    }
    if (options->idle_hours > 0 && env_wall_ms(d->source->env) - totals.newest_ms < options->idle_hours * HOUR_MS) {
        return complain(REFUSED,
                        "cluster %s may still be running: it wrote to the bucket at %s. If it is gone for good, wait "
                        "until that is %ld hours ago, or lower --idle-hours",
                        options->cluster, point_time_format(totals.newest_ms, time), options->idle_hours);
    }
    bucket_avoid_links(d->source->bucket, false); /* a cluster that needs this folder may be behind a link */
    int status = options->forces ? DONE : check_other_clusters(d, totals.newest_ms);
    bucket_avoid_links(d->source->bucket, true);
    if (status == DONE && options->executes) {
        status = delete_folder(d, folder);
    }
    if (status == DONE) {
        print_result(d, options, &totals);
    }
    return status;
}

int bucket_delete_folder(struct source *source, const struct bucket_delete_options *options)
{
    if (strlen(options->cluster) != UUID_TEXT_SIZE - 1 || !object_cluster_parse(options->cluster, &source->cluster)) {
        return complain(FAILED, "delete needs --cluster with the whole id, which is the name of the cluster's folder");
    }
    struct deletion *d = calloc(1, sizeof *d);
    if (d == NULL) {
        return complain(FAILED, "%s", err_text(ERR_NOMEM));
    }
    d->source = source;
    for (size_t i = 0; i < DELETES_AT_ONCE; i++) {
        d->requests[i].deletion = d;
    }
    int status = check_and_delete(d, options);
    free(d);
    return status;
}
