/* Replays the saved metadata and coordinators in scratch state machines. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/consumer/consumer_groups.h"
#include "node/fsm/metadata/schedule_routes.h"
#include "node/service/restore/restore_internal.h"
#include "proto/base/mutant.h"
#include "raft/bucket/read/point_chain.h"

/* With --skip-damaged, an older point stands in for a damaged full copy of the metadata. */
struct older_metadata {
    struct restore_saved *saved;
    struct point_chain chain;
    size_t n_left; /* of the listed points */
    struct source_read footer;
    struct point_reader *reader;
    bool has_caught_up; /* with the damaged copy, so @reader reads the packs that follow that */
};

static int want(struct point_reader *reader, const struct point_row *row, struct block_replay *replay,
                const struct fsm_kind *kind)
{
    replay->kind = kind;
    int rv = block_replay_open(replay);
    if (rv == 0 && row != NULL) {
        point_reader_want(reader, row, replay);
    }
    return rv;
}

/* Without its full copy, a coordinator is empty, and there is no metadata at all. */
static int cut_group(void *data, void *group, uint64_t index, const struct object_name *object)
{
    struct restore_saved *saved = data;
    struct block_replay *replay = group;

    if (saved->older == NULL || saved->older->has_caught_up) {
        saved->damaged[replay - saved->replays] = *object;
    }
    if (index > 0) {
        return 0;
    }
    saved->times_ms[replay - saved->replays] = 0;
    block_replay_close(replay);
    return 0;
}

static int choose_groups(void *data, struct point_reader *reader, const struct point *point)
{
    struct restore_saved *saved = data;
    int rv = want(reader, point_row(point, METADATA_GROUP), &saved->replays[0], &metadata_fsm_kind);

    saved->point = point;
    if (saved->skips_damaged) {
        point_reader_skip_damage(reader, cut_group);
    }
    for (uint32_t i = 0; i < METADATA_COORDINATORS_MAX && saved->with_coordinators && rv == 0; i++) {
        const struct point_row *row = point_row(point, METADATA_COORDINATOR_GROUP_FIRST + i);
        if (row != NULL) {
            rv = want(reader, row, &saved->replays[1 + i], &consumer_groups_kind);
        }
    }
    return rv;
}

static int replay_block(void *data, const struct point_reader_block *block)
{
    struct restore_saved *saved = data;
    struct block_entries entries;
    int rv = block_entries_decode(block->info, block->buf, block->bytes, &entries);

    if (rv == 0) {
        rv = block_replay_add(block->group, (enum block_kind)block->info->kind, &entries);
        if (entries.n > 0) {
            saved->times_ms[(struct block_replay *)block->group - saved->replays] =
                entries.items[entries.n - 1]->time_ms;
        }
        block_entries_free(&entries);
    }
    return rv;
}

/* The offsets of all other open transactions are dropped, as their records are aborted (I13). */
static int commit_decided(struct restore_saved *saved)
{
    int rv = 0;

    for (uint32_t i = 0; i < METADATA_COORDINATORS_MAX && !MUTANT(RESTORE_DROPS_DECIDED_OFFSETS); i++) {
        struct consumer_groups *groups = saved->replays[1 + i].fsm;
        for (size_t c = 0; groups != NULL && c < saved->point->n_commits && rv == 0; c++) {
            const struct point_commit *commit = &saved->point->commits[c];
            rv = consumer_groups_commit_pending(groups, commit->producer_id, commit->number);
        }
    }
    return rv;
}

static void finish_reading(struct restore_saved *saved, int status, const char *errmsg)
{
    struct task *t = saved->op.task;

    saved->metadata = saved->replays[0].fsm;
    if (!task_op_end(&saved->op)) {
        return;
    }
    if (status == 0 && uuid_is_nil(metadata_fsm_cluster_id(saved->metadata))) {
        saved->done(t, ERR_NOT_FOUND, "the restore point has no copy of the metadata yet: choose a later one");
    } else if (status == 0 && commit_decided(saved) != 0) {
        saved->done(t, ERR_NOMEM, err_text(ERR_NOMEM));
    } else {
        saved->done(t, status, errmsg);
    }
}

/* ---- without the metadata's first object ---- */

static void reading_ended(void *data, int status, const char *errmsg);

static void fail_without_metadata(struct restore_saved *saved)
{
    char text[BUCKET_ERRMSG_SIZE];

    source_describe(saved->source, &saved->damaged[0],
                    "is missing or damaged, and this restore point has no other copy of the metadata. Put the object "
                    "back, or choose a later point with --point, if \"cairnd bucket ls\" lists one",
                    text);
    finish_reading(saved, ERR_CORRUPT, text);
}

static int choose_metadata(void *data, struct point_reader *reader, const struct point *point)
{
    struct restore_saved *saved = data;
    const struct point_row *row = point_row(point, METADATA_GROUP);

    point_reader_skip_damage(reader, cut_group);
    if (!saved->older->has_caught_up) {
        return want(reader, row, &saved->replays[0], &metadata_fsm_kind);
    }
    point_reader_want(reader, row, &saved->replays[0]);
    point_reader_skip_copy(reader, row);
    return 0;
}

static void read_metadata(struct restore_saved *saved, const struct object_ref *point)
{
    static const struct point_reader_ops ops = {choose_metadata, replay_block, reading_ended};

    point_reader_close(saved->older->reader);
    saved->older->reader = point_reader_open(
        saved->source, shards_pool(cluster_shards(service_cluster(saved->op.task->service))), point, &ops, saved);
    if (saved->older->reader == NULL) {
        finish_reading(saved, ERR_NOMEM, err_text(ERR_NOMEM));
    }
}

static void older_point_found(struct source_read *read, int status)
{
    struct older_metadata *older = container_of(read, struct older_metadata, footer);

    if (status == 0) {
        read_metadata(older->saved, &read->ref);
    } else {
        reading_ended(older->saved, status, read->req.errmsg);
    }
}

/* Begins with the point that has asked for the damaged copy, because that still has the previous one. */
static void try_older_point(struct older_metadata *older)
{
    struct restore_saved *saved = older->saved;

    block_replay_close(&saved->replays[0]);
    while (older->n_left > 0) {
        const struct listed_point *listed = &older->chain.listed[--older->n_left];
        if (listed->name.point <= saved->damaged[0].point && listed->size > 0) {
            older->footer.done = older_point_found;
            source_find_footer(saved->source, &older->footer, &listed->name, listed->size);
            return;
        }
    }
    fail_without_metadata(saved);
}

static void older_points_listed(struct point_chain *chain, int status)
{
    struct older_metadata *older = container_of(chain, struct older_metadata, chain);

    if (status != 0) {
        finish_reading(older->saved, status, chain->errmsg);
        return;
    }
    older->n_left = chain->n_listed;
    try_older_point(older);
}

/* Points from before the row began may have another cluster's metadata (cairn bucket claim). */
static void list_older_points(struct restore_saved *saved)
{
    saved->older = calloc(1, sizeof *saved->older);
    if (saved->older == NULL) {
        finish_reading(saved, ERR_NOMEM, err_text(ERR_NOMEM));
        return;
    }
    saved->older->saved = saved;
    point_chain_list(&saved->older->chain, saved->source, point_row(saved->point, METADATA_GROUP)->since,
                     older_points_listed);
}

/* A copy ends at the index of the point that has asked for it, unless the metadata changed meanwhile. */
static void older_point_read(struct restore_saved *saved, int status, const char *errmsg)
{
    if (status == ERR_NOT_FOUND || status == ERR_CORRUPT || (status == 0 && saved->replays[0].fsm == NULL)) {
        try_older_point(saved->older);
    } else if (status == 0 &&
               metadata_fsm_index(saved->replays[0].fsm) == point_row(saved->point, METADATA_GROUP)->copy.index) {
        saved->older->has_caught_up = true;
        saved->damaged[0] = (struct object_name){0};
        read_metadata(saved, &saved->point->self);
    } else {
        finish_reading(saved, status, errmsg);
    }
}

static void reading_ended(void *data, int status, const char *errmsg)
{
    struct restore_saved *saved = data;

    if (saved->older != NULL && !saved->older->has_caught_up) {
        older_point_read(saved, status, errmsg);
    } else if (status != 0 || saved->replays[0].fsm != NULL) {
        finish_reading(saved, status, errmsg);
    } else if (saved->damaged[0].kind == OBJECT_FULL) {
        list_older_points(saved);
    } else {
        fail_without_metadata(saved);
    }
}

/* ---- the operation ---- */

static void cancel_reading(struct task_op *op)
{
    restore_saved_close(container_of(op, struct restore_saved, op));
}

void restore_saved_read(struct task *t, struct restore_saved *saved, struct source *source,
                        const Cairn__Native__RestoreSpec *spec, bool with_coordinators, restore_saved_cb *done)
{
    static const struct point_reader_ops ops = {choose_groups, replay_block, reading_ended};
    struct object_ref point;
    bool has_point = object_ref_decode(spec->point, OBJECT_POINT, &point);

    assert(saved->reader == NULL && has_point);
    saved->skips_damaged = spec->skips_damaged;
    saved->done = done;
    saved->source = source;
    saved->with_coordinators = with_coordinators;
    task_op_begin(t, &saved->op, cancel_reading);
    saved->reader =
        point_reader_open(source, shards_pool(cluster_shards(service_cluster(t->service))), &point, &ops, saved);
    if (saved->reader == NULL) {
        reading_ended(saved, ERR_NOMEM, err_text(ERR_NOMEM));
    }
}

void restore_saved_close(struct restore_saved *saved)
{
    if (saved->older != NULL) {
        point_reader_close(saved->older->reader);
        source_cancel(&saved->older->footer);
        point_chain_close(&saved->older->chain);
        free(saved->older);
        saved->older = NULL;
    }
    point_reader_close(saved->reader);
    for (size_t i = 0; i < sizeof saved->replays / sizeof saved->replays[0]; i++) {
        block_replay_close(&saved->replays[i]);
    }
    saved->reader = NULL;
    saved->metadata = NULL;
    saved->point = NULL;
}

const struct consumer_groups *restore_saved_coordinator(const struct restore_saved *saved, uint32_t i)
{
    return saved->replays[1 + i].fsm;
}

bool restore_saved_has(const struct restore_saved *saved, const struct metadata_topic *t)
{
    return point_row(saved->point, t->partitions[0].group) != NULL;
}

bool restore_saved_dropped(const struct restore_saved *saved, const struct metadata_topic *t)
{
    return saved->damaged[0].kind != OBJECT_NONE && !restore_saved_has(saved, t) &&
           strcmp(metadata_topic_config(t, "backup.enable"), "false") != 0;
}

/* This cluster keeps its own audit log. */
bool restore_selects(const struct restore_saved *saved, const Cairn__Native__RestoreSpec *spec,
                     const struct metadata_topic *t)
{
    bool named = restore_is_whole(spec) && strcmp(t->name, METADATA_AUDIT_TOPIC) != 0;

    for (size_t i = 0; i < spec->n_topics && !named; i++) {
        named = strcmp(spec->topics[i], t->name) == 0;
    }
    for (size_t i = 0; i < spec->n_excluded && named; i++) {
        named = strcmp(spec->excluded[i], t->name) != 0;
    }
    return named && restore_saved_has(saved, t);
}

/* A mirror copies the two topics independently, so a standby's point has no common cut of them either. */
bool restore_pauses_schedule(const struct restore_saved *saved, const Cairn__Native__RestoreSpec *spec,
                             const struct metadata_topic *t)
{
    if (!t->rules.schedule.enabled) {
        return false;
    }
    const struct metadata_topic *target = schedule_target_of(saved->metadata, t);
    return target == NULL || !restore_selects(saved, spec, target) || spec->new_name[0] != '\0' || spec->partial ||
           spec->skips_damaged || topic_follows(&t->mirroring);
}

uint32_t restore_replication(const struct service *s, const struct metadata_topic *t)
{
    return MAX(1, MIN(t->replication, metadata_fsm_nodes_staying(service_metadata(s))));
}
