/* The steps of a promotion that delete the copies of offsets which the source no longer has.
 *
 * Only a promotion does that. While a source is failing, its groups can vanish from its lists, just when the copies
 * are needed. For the same reason, a group counts as deleted only if its coordinator says so. A group that is in use
 * here keeps its copies, because it may have been deleted at the source after it had moved. */
#include <stdlib.h>
#include <xxhash.h>

#include "node/service/mirror/job_groups.h"
#include "node/service/mirror/mirror_sync.h"
#include "node/service/queue/service_queue.h"
#include "node/service/service_internal.h"
#include "node/service/task/peer.h"
#include "proto/native/merge.h"
#include "proto/native/mirror_peer.pb-c.h"

#define GROUPS_AT_ONCE 64

typedef Cairn__Cluster__LocalGroup LocalGroup;

struct local_copies {
    Cairn__Cluster__MirrorLocalState *here; /* of all nodes; its groups are sorted by name */
    const bool *selected;                   /* for each of these */
    uint64_t *at_source;                    /* key_of() the source's offsets, and with 0 of its groups; sorted */
    size_t n_at_source;
    size_t n_coordinators; /* that have listed their groups */
    size_t confirmed;      /* how many of the groups here each step has done */
    size_t deleted;
};

struct queue_removal {
    struct task_op op;
    const char *group;
};

static uint64_t key_of(const char *group, bool share, uint64_t partition)
{
    return XXH3_64bits_withSeed(group, strlen(group), 2 * partition + share);
}

static int by_key(const void *left, const void *right)
{
    uint64_t a = *(const uint64_t *)left;
    uint64_t b = *(const uint64_t *)right;

    return (a > b) - (a < b);
}

static int by_name(const void *left, const void *right)
{
    return strcmp(((const LocalGroup *)left)->name, ((const LocalGroup *)right)->name);
}

static bool source_has(const struct local_copies *c, const LocalGroup *g, uint64_t partition)
{
    uint64_t key = key_of(g->name, g->share, partition);

    return bsearch(&key, c->at_source, c->n_at_source, sizeof key, by_key) != NULL;
}

static void index_source(struct mirror_round *round, struct local_copies *c)
{
    const struct metadata_fsm *m = service_metadata(round->service);
    size_t n = 0;

    for (const struct job_group *g = round->groups->first; g != NULL; g = g->next) {
        n += g->n_offsets + 1;
    }
    c->at_source = round_alloc(round, n, sizeof *c->at_source);
    c->n_at_source = 0;
    if (c->at_source == NULL) {
        return;
    }
    for (const struct job_group *g = round->groups->first; g != NULL; g = g->next) {
        for (uint32_t i = 0; !g->retries && i <= g->n_offsets; i++) {
            const struct metadata_partition *p =
                i < g->n_offsets
                    ? metadata_topic_partition(metadata_fsm_topic(m, &g->offsets[i].topic), g->offsets[i].partition)
                    : NULL;
            c->at_source[c->n_at_source++] = key_of(g->name.data, g->share, p != NULL ? p->group : 0);
        }
    }
    qsort(c->at_source, c->n_at_source, sizeof *c->at_source, by_key);
}

/* The partition of g->copies[i]. NULL: the source has that offset, or the round does not know. */
static const struct job_partition *deleted_copy(const struct mirror_round *round, const LocalGroup *g, size_t i)
{
    const struct job_partition *p = round_find_partition(round, g->copies[i]);

    return p != NULL && p->topic->source == JOB_SOURCE_SAME && !source_has(round->groups->copies, g, p->group) ? p
                                                                                                               : NULL;
}

/* A group has an entry for its coordinator, or one for each partition. */
struct local_run {
    LocalGroup **entries;
    size_t n;
    size_t n_deleted[2]; /* offsets of a consumer group, and of a share group */
    size_t n_offsets;
    bool in_use;
};

static struct local_run next_group(const struct mirror_round *round, size_t *at)
{
    const struct local_copies *c = round->groups->copies;
    struct local_run run = {.entries = &c->here->groups[*at]};

    for (; *at < c->here->n_groups && by_name(c->here->groups[*at], run.entries[0]) == 0; (*at)++, run.n++) {
        const LocalGroup *g = c->here->groups[*at];
        for (size_t i = 0; c->selected[*at] && i < g->n_copies; i++) {
            run.n_deleted[g->share != 0] += deleted_copy(round, g, i) != NULL;
        }
        run.n_offsets += g->n_copies + g->copied;
        run.in_use = run.in_use || g->in_use;
    }
    return run;
}

/* ---- listing and confirming ---- */

static void copies_received(struct task *task, struct peer_response *response)
{
    struct mirror_round *round = task->state;

    if (response->error != 0 || !message_move(round->groups->copies->here, response->message, "groups")) {
        round_wait(round, NULL, -1, "the group offsets in this cluster are not known: %s",
                   response->error != 0 ? "a node is down or not ready" : err_text(ERR_NOMEM));
        return;
    }
    round->groups->copies->n_coordinators += ((Cairn__Cluster__MirrorLocalState *)response->message)->n_coordinators;
}

void job_list_copies(struct task *task)
{
    Cairn__Cluster__MirrorLocalState request = CAIRN__CLUSTER__MIRROR_LOCAL_STATE__INIT;
    struct mirror_round *round = task->state;
    struct local_copies *c = round_alloc(round, 1, sizeof *c);

    if (c == NULL) {
        return;
    }
    c->here = task_own(task, message_new(request.base.descriptor), message_free);
    request.mirror = round->job->key;
    request.lists_copies = true;
    if (c->here != NULL) {
        round->groups->copies = c;
        task_call(
            task,
            &(struct peer_call){.name = PEER_MIRROR_LOCAL_STATE, .request = &request, .node = PEER_ALL_LIVE_NODES},
            copies_received);
    }
}

static void select_groups(struct mirror_round *round, struct local_copies *c)
{
    const char **names = (const char **)round_alloc(round, c->here->n_groups, sizeof *names);

    message_sort(c->here, "groups", by_name, false);
    for (size_t i = 0; names != NULL && i < c->here->n_groups; i++) {
        names[i] = c->here->groups[i]->name;
    }
    c->selected = round_select_groups(round, names, (uint32_t)c->here->n_groups);
}

void job_confirm_deletions(struct task *task)
{
    struct mirror_round *round = task->state;
    struct local_copies *c = round->groups->copies;
    const struct metadata_topic *coordinators = metadata_fsm_coordinators(service_metadata(round->service));
    uint32_t n = 0;

    if (c != NULL && coordinators != NULL && c->n_coordinators < coordinators->n_partitions) {
        round_wait(round, NULL, -1, "the group offsets in this cluster are not known: a coordinator has no leader");
    }
    if (c == NULL || round->incomplete) {
        return;
    }
    if (c->confirmed == 0) {
        select_groups(round, c);
    }
    if (c->confirmed == 0 || c->confirmed == c->here->n_groups) {
        index_source(round, c);
    }
    if (c->confirmed < c->here->n_groups && !round->job->ended) {
        job_repeat(task, 0, 0);
    }
    while (c->confirmed < c->here->n_groups && n < GROUPS_AT_ONCE && !round->job->ended) {
        struct local_run run = next_group(round, &c->confirmed);
        for (int share = 0; share < 2 && !run.in_use; share++) {
            if (run.n_deleted[share] > 0 &&
                !source_has(c, &(LocalGroup){.name = run.entries[0]->name, .share = share}, 0)) {
                job_read_group(round, run.entries[0]->name, share != 0);
                n++;
            }
        }
    }
}

/* ---- deleting ---- */

static void deletion_done(struct mirror_round *round, const char *group, int error)
{
    if (error != 0) {
        round_fail(round, NULL, -1, "cannot delete the offsets that group \"%.200s\" no longer has at the source: %s",
                   group, err_text(error));
    }
}

static void offsets_deleted(struct task *task, void *data)
{
    const struct offset_import *import = data;

    deletion_done(task->state, import->group, import->error);
}

static void queues_removed(void *data, int error)
{
    struct queue_removal *removal = data;

    if (task_op_end(&removal->op)) {
        deletion_done(removal->op.task->state, removal->group, error);
    }
}

static void delete_copies(struct mirror_round *round, const struct local_run *run)
{
    struct imported_offset *offsets = round_alloc(round, run->n_deleted[0], sizeof *offsets);
    struct queue_place *places = round_alloc(round, run->n_deleted[1], sizeof *places);
    struct queue_removal *removal = round_alloc(round, 1, sizeof *removal);
    bool whole = run->n_deleted[0] + run->n_deleted[1] == run->n_offsets;
    struct offset_import import = {.action = whole ? IMPORT_DELETE_GROUP : IMPORT_DELETE_OFFSETS,
                                   .group = run->entries[0]->name,
                                   .round = round->job->round_id,
                                   .offsets = offsets};
    size_t n_places = 0;

    if (round->job->ended) {
        return;
    }
    for (LocalGroup **g = run->entries; g < run->entries + run->n; g++) {
        for (size_t i = 0; i < (*g)->n_copies; i++) {
            const struct job_partition *p = deleted_copy(round, *g, i);
            if (p != NULL && (*g)->share) {
                places[n_places++].raft_group = p->group;
            } else if (p != NULL && !whole) {
                offsets[import.n++] = (struct imported_offset){.topic = p->topic->id, .partition = p->number};
            }
        }
    }
    log_event(round->service->env->logger, LOG_INFO, "mirror_offsets_deleted", "mirror=%s group=%s offsets=%zu",
              round_mirror(round)->spec->name, import.group, run->n_deleted[0] + run->n_deleted[1]);
    import_offsets(round->task, &import, offsets_deleted);
    removal->group = import.group;
    task_op_begin(round->task, &removal->op, NULL);
    service_change_queues(round->service, import.group, QUEUE_REMOVE, places, n_places, queues_removed, removal);
}

void job_delete_copies(struct task *task)
{
    struct mirror_round *round = task->state;
    struct local_copies *c = round->groups->copies;
    uint32_t n = 0;

    if (c == NULL || round->incomplete || c->deleted == c->here->n_groups) {
        return;
    }
    job_repeat(task, 0, 0);
    while (c->deleted < c->here->n_groups && n < GROUPS_AT_ONCE && !round->job->ended) {
        struct local_run run = next_group(round, &c->deleted);
        if (run.n_deleted[0] + run.n_deleted[1] > 0 && !run.in_use) {
            delete_copies(round, &run);
            n++;
        }
    }
}
