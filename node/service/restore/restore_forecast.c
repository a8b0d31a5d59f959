/* Looks for the reasons for which a restore would fail after it has started: too little space or memory, a schema that
 * conflicts with one of this cluster, or a missing object. Corrupt blocks are only found by reading them all. */
#include <stdio.h>
#include <stdlib.h>

#include "node/fsm/metadata/metadata_backup.h"
#include "node/fsm/schema/registry.h"
#include "node/service/restore/restore_internal.h"
#include "node/shard/shard_bucket.h"
#include "raft/bucket/read/origin_verify.h"

/* NULL: there are no more. Begin with @previous NULL. */
static const struct metadata_topic *next_topic(const struct restore_forecast *f, const struct metadata_topic *previous)
{
    const struct list *all = metadata_fsm_topics(f->saved->metadata);

    for (struct list *pos = previous != NULL ? previous->link.next : all->next; pos != all; pos = pos->next) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        if (restore_selects(f->saved, f->spec, t)) {
            return t;
        }
    }
    return NULL;
}

static int check_space(struct task *t, struct restore_forecast *f, struct space_plan *plan)
{
    uint64_t first_group = metadata_fsm_group_next(service_metadata(t->service));
    uint64_t group = first_group;
    uint64_t replicas = 0;
    uint64_t saved_bytes = 0;
    char why[ERRMSG_SIZE];

    space_plan_init(plan, t->service, f->reports.nodes, f->reports.n, restore_fill_percent(f->spec), false);
    for (const struct metadata_topic *topic = next_topic(f, NULL); topic != NULL; topic = next_topic(f, topic)) {
        uint32_t replication = restore_replication(t->service, topic);
        placement_begin_topic(plan->nodes, plan->n, NULL);
        for (uint32_t i = 0; i < topic->n_partitions; i++) {
            uint32_t nodes[METADATA_REPLICAS_MAX] = {0};
            uint64_t bytes = space_plan_stored_bytes(plan, f->saved->point, &topic->partitions[i]);
            space_plan_place(plan, group++, bytes, nodes, replication);
            saved_bytes += (space_of_partition(f->saved->point, &topic->partitions[i]) - bytes) * replication;
            replicas += replication;
        }
    }
    f->spec->saved_bytes = saved_bytes;
    if (!space_plan_fits(plan, why)) {
        (void)snprintf(f->space.text, sizeof f->space.text,
                       "%s, because a restore stops at %u %% of the limit: add disk space or nodes, or restore fewer "
                       "topics",
                       why, restore_fill_percent(f->spec));
        return ERR_NO_SPACE;
    }
    return control_check_capacity(service_control(t->service), group - first_group, replicas, f->space.text);
}

static int check_schemas(const struct service *s, struct restore_forecast *f)
{
    const struct registry *saved = metadata_fsm_registry(f->saved->metadata);

    for (const struct registry_subject *subject = saved->subjects; subject != NULL; subject = subject->hh.next) {
        for (const struct registry_version *v = subject->versions; v < subject->versions + subject->n; v++) {
            if (restore_schema_conflicts(service_metadata(s), subject->name, v->version, v->schema->id,
                                         v->schema->identity, f->schemas.text)) {
                return ERR_EXISTS;
            }
        }
    }
    return 0;
}

/* ---- missing objects ---- */

static void want_topic(struct point_reader *reader, const struct point *point, const struct metadata_topic *t)
{
    for (uint32_t i = 0; t != NULL && i < t->n_partitions; i++) {
        const struct point_row *row = point_row(point, t->partitions[i].group);
        if (row != NULL) {
            point_reader_want(reader, row, reader);
        }
    }
}

static int allow_cut(void *data, void *group, uint64_t index, const struct object_name *object)
{
    return 0;
}

static int choose_groups(void *data, struct point_reader *reader, const struct point *point)
{
    const struct restore_forecast *f = data;

    point_reader_skip_blocks(reader);
    if (f->spec->skips_damaged) {
        point_reader_skip_damage(reader, allow_cut);
    }
    if (f->spec->skips_damaged && point_row(point, METADATA_GROUP) != NULL) { /* its chain may be the longest */
        point_reader_want(reader, point_row(point, METADATA_GROUP), reader);
    }
    want_topic(reader, point, metadata_fsm_coordinators(f->saved->metadata));
    for (const struct metadata_topic *t = next_topic(f, NULL); t != NULL; t = next_topic(f, t)) {
        want_topic(reader, point, t);
    }
    return 0;
}

static void end_forecast(struct restore_forecast *f, int status, const char *errmsg)
{
    struct task *t = f->op.task;

    if (status != 0) {
        f->error = status;
        (void)snprintf(f->text, sizeof f->text, "%s", errmsg);
    }
    if (task_op_end(&f->op)) {
        f->done(t, f);
    }
}

struct forecast_segments {
    struct segment_verify verify;
    struct origin_verify borrowed; /* what the backup's own folder lacks */
    struct restore_forecast *forecast;
};

static void note_missing(struct restore_forecast *f, const char *text)
{
    if (f->text[0] == '\0') {
        f->error = f->spec->lists_lost ? 0 : ERR_NOT_FOUND;
        (void)snprintf(f->text, sizeof f->text, "%s%s", text,
                       f->error != 0 && f->spec->resumable ? ". --allow-partial restores the other records" : "");
    }
}

static struct restore_forecast *forecast_of(struct origin_verify *v)
{
    return container_of(v, struct forecast_segments, borrowed)->forecast;
}

static int open_origin(struct origin_verify *v, struct point_origin *place, struct source *source, char *errmsg)
{
    Cairn__Backup__Location location = shard_origin_location(place);

    return backup_source_open(forecast_of(v)->op.task, &location,
                              (struct bucket_params){.concurrency = SOURCE_CONCURRENCY}, source, errmsg);
}

/* A restore waits for an origin that it cannot read, even with --allow-partial. */
static void borrowed_missing(struct origin_verify *v, const char *text)
{
    struct restore_forecast *f = forecast_of(v);

    if (v->unreadable[0] == '\0') {
        note_missing(f, text);
    } else if (f->error == 0) {
        f->error = ERR_NOT_FOUND;
        (void)snprintf(f->text, sizeof f->text,
                       "the restore would wait for another backup, from which this point borrows segments, until "
                       "\"cairn restore resume --without-origin\": %s",
                       v->unreadable);
    }
}

static void borrowed_given_up(struct origin_verify *v, const char *text)
{
    struct restore_forecast *f = forecast_of(v);

    if (f->given_up[0] == '\0') {
        (void)snprintf(f->given_up, sizeof f->given_up, "%s", text);
    }
}

static void segment_given_up(struct segment_verify *v, uint64_t group, const char *text)
{
    origin_verify_given_up(&container_of(v, struct forecast_segments, verify)->borrowed, group, text);
}

static void borrowed_listed(struct origin_verify *v, int status, const char *errmsg)
{
    end_forecast(forecast_of(v), status, errmsg);
}

static void segment_absent(struct segment_verify *v, struct offset_range *gap)
{
    origin_verify_want(&container_of(v, struct forecast_segments, verify)->borrowed, gap);
}

static void segment_missing(struct segment_verify *v, const char *text)
{
    note_missing(container_of(v, struct forecast_segments, verify)->forecast, text);
}

static void segments_listed(struct segment_verify *v, int status, const char *errmsg)
{
    struct forecast_segments *segments = container_of(v, struct forecast_segments, verify);

    if (status != 0) {
        end_forecast(segments->forecast, status, errmsg);
    } else {
        origin_verify_start(&segments->borrowed, segments->forecast->source);
    }
}

static int want_segments(struct segment_verify *v, const struct point *point, const struct metadata_topic *t)
{
    int rv = 0;

    for (uint32_t i = 0; i < t->n_partitions && rv == 0; i++) {
        const struct point_tier *tier = point_tier(point, t->partitions[i].group);
        const struct point_row *row = point_row(point, t->partitions[i].group);
        if (tier != NULL && tier->last_id != 0 && row != NULL && row->index > 0) {
            rv = segment_verify_want_range(
                v, (struct offset_range){.group = tier->group, .begin = tier->log_start, .end = tier->stored_end});
        }
    }
    return rv;
}

static int list_segments(struct restore_forecast *f)
{
    f->segments = calloc(1, sizeof *f->segments);
    if (f->segments == NULL) {
        return ERR_NOMEM;
    }
    f->segments->forecast = f;
    f->segments->verify.damage = segment_missing;
    f->segments->verify.gap = segment_absent;
    f->segments->verify.done = segments_listed;
    f->segments->verify.given_up = segment_given_up;
    f->segments->borrowed.given_up = borrowed_given_up;
    f->segments->borrowed.open = open_origin;
    f->segments->borrowed.damage = borrowed_missing;
    f->segments->borrowed.done = borrowed_listed;
    int rv = origin_verify_note(&f->segments->borrowed, f->saved->point, NULL);
    for (const struct metadata_topic *t = next_topic(f, NULL); t != NULL && rv == 0; t = next_topic(f, t)) {
        rv = want_segments(&f->segments->verify, f->saved->point, t);
    }
    if (rv == 0) {
        segment_verify_start(&f->segments->verify, f->source);
    }
    return rv;
}

static void footers_read(void *data, int status, const char *errmsg)
{
    struct restore_forecast *f = data;

    if (status != 0) {
        end_forecast(f, status, errmsg);
        return;
    }
    (void)snprintf(f->text, sizeof f->text, "%s", point_reader_damage(f->reader));
    (void)snprintf(f->chain_damage, sizeof f->chain_damage, "%s", point_reader_chain_damage(f->reader));
    if (list_segments(f) != 0) {
        end_forecast(f, ERR_NOMEM, err_text(ERR_NOMEM));
    }
}

static void cancel_reading(struct task_op *op)
{
    restore_forecast_close(container_of(op, struct restore_forecast, op));
}

static void read_footers(struct task *t, struct restore_forecast *f)
{
    static const struct point_reader_ops ops = {.begin = choose_groups, .end = footers_read};

    assert(f->reader == NULL);
    task_op_begin(t, &f->op, cancel_reading);
    f->reader = point_reader_open(f->source, shards_pool(cluster_shards(service_cluster(t->service))),
                                  &f->saved->point->self, &ops, f);
    if (f->reader == NULL) {
        footers_read(f, ERR_NOMEM, err_text(ERR_NOMEM));
    }
}

/* ---- all checks ---- */

static void space_collected(struct task *t, struct space_reports *reports)
{
    struct restore_forecast *f = container_of(reports, struct restore_forecast, reports);
    struct space_plan *plan = task_alloc(t, 1, sizeof *plan);

    if (plan == NULL) {
        return;
    }
    f->spec->space = f->reports.nodes;
    f->spec->n_space = f->reports.n;
    f->space.error = check_space(t, f, plan);
    f->schemas.error = restore_is_whole(f->spec) ? check_schemas(t->service, f) : 0;
    if (f->source != NULL) {
        read_footers(t, f);
    } else {
        f->done(t, f);
    }
}

void restore_forecast_run(struct task *t, struct restore_forecast *f)
{
    assert(f->saved->metadata != NULL && f->error == 0);
    f->reports.done = space_collected;
    space_reports_collect(t, &f->reports);
}

void restore_forecast_close(struct restore_forecast *f)
{
    point_reader_close(f->reader);
    f->reader = NULL;
    if (f->segments != NULL) {
        segment_verify_close(&f->segments->verify);
        origin_verify_close(&f->segments->borrowed);
        origin_verify_free(&f->segments->borrowed);
        free(f->segments);
        f->segments = NULL;
    }
}
