/* The step that stores the source's group offsets here: in the groups' coordinators, and for share groups in the
 * partitions. */
#include "node/service/mirror/job_groups.h"
#include "node/service/queue/service_queue.h"
#include "node/service/service_internal.h"

#define GROUPS_AT_ONCE 64
#define ATTEMPTS_MAX 20 /* enough to create and elect the coordinators */

static void group_stored(struct mirror_round *round, struct job_group *g, int error)
{
    assert(g->to_store && !g->refused);
    if (error == 0) {
        g->to_store = false;
    } else if (err_retriable(error) && round->groups->attempts + 1 < ATTEMPTS_MAX) {
        round->groups->again = true;
    } else {
        g->refused = true;
        round_fail(round, NULL, -1, "cannot store the offsets of group \"%.200s\": %s", g->name.data,
                   error == ERR_GROUP_NOT_FOUND ? "this cluster has a group of another type with that name"
                                                : err_text(error));
    }
}

struct share_start {
    struct task_op op;
    struct job_group *group;
};

static void share_group_started(void *data, int error)
{
    struct share_start *start = data;

    if (task_op_end(&start->op)) {
        group_stored(start->op.task->state, start->group, error);
    }
}

static void start_share_group(struct mirror_round *round, struct job_group *g)
{
    const struct metadata_fsm *m = service_metadata(round->service);
    struct queue_place *places = round_alloc(round, g->n_offsets, sizeof *places);
    Cairn__Native__LetterStates *states = round_alloc(round, g->letters ? g->n_offsets : 0, sizeof *states);
    Cairn__Native__QueueStatus *counts = round_alloc(round, g->n_offsets, sizeof *counts);
    struct share_start *start = round_alloc(round, 1, sizeof *start);

    if (places == NULL || states == NULL || counts == NULL || start == NULL) {
        return;
    }
    for (uint32_t i = 0; i < g->n_offsets; i++) {
        const struct metadata_partition *p =
            metadata_topic_partition(metadata_fsm_topic(m, &g->offsets[i].topic), g->offsets[i].partition);
        places[i] = p == NULL ? (struct queue_place){.error = ERR_UNKNOWN_TOPIC}
                              : (struct queue_place){.raft_group = p->group, .offset = g->offsets[i].offset};
        if (g->offsets[i].counts != NULL) {
            cairn__native__queue_status__init(&counts[i]);
            counts[i].lost = (uint64_t)g->offsets[i].counts[0];
            counts[i].acknowledged_lost = (uint64_t)g->offsets[i].counts[1];
            counts[i].dropped = (uint64_t)g->offsets[i].counts[2];
            counts[i].acknowledged_dropped = (uint64_t)g->offsets[i].counts[3];
            places[i].counts = &counts[i];
        }
        if (g->letters) {
            cairn__native__letter_states__init(&states[i]);
            states[i].end = g->offsets[i].offset;
            states[i].open = (int64_t *)(uintptr_t)g->offsets[i].metadata;
            states[i].n_open = g->offsets[i].metadata_size / sizeof(int64_t);
            places[i].letter_states = &states[i];
        }
    }
    start->group = g;
    task_op_begin(round->task, &start->op, NULL);
    service_change_queues(round->service, g->name.data, QUEUE_IMPORT, places, g->n_offsets, share_group_started, start);
}

static void offsets_imported(struct task *task, void *data)
{
    const struct offset_import *import = data;

    if (import->error == 0 && import->share) {
        start_share_group(task->state, import->data);
    } else {
        group_stored(task->state, import->data, import->error);
    }
}

static void store(struct mirror_round *round, struct job_group *g)
{
    struct offset_import import = {.group = g->name.data,
                                   .round = round->job->round_id,
                                   .offsets = g->offsets,
                                   .n = g->share ? 0 : g->n_offsets,
                                   .losses = g->losses,
                                   .n_losses = g->n_losses,
                                   .share = g->share,
                                   .data = g};

    if (strlen(g->name.data) != (size_t)g->name.length) {
        group_stored(round, g, ERR_INVALID_GROUP);
    } else if (g->retries) {
        start_share_group(round, g);
    } else {
        import_offsets(round->task, &import, offsets_imported);
    }
}

/* Each run takes the next few groups. After the last ones, it begins again if some could not be stored yet. */
void job_store_groups(struct task *task)
{
    struct mirror_round *round = task->state;
    struct job_groups *groups = round->groups;
    uint32_t n = 0;

    if (!groups->begun) {
        groups->begun = true;
        groups->next = groups->first;
    }
    if (groups->next == NULL) {
        if (groups->again) {
            *groups = (struct job_groups){.first = groups->first, .attempts = groups->attempts + 1};
            job_repeat(task, 0, JOB_POLL_MS);
        }
        return;
    }
    for (; groups->next != NULL && n < GROUPS_AT_ONCE; groups->next = groups->next->next) {
        if (groups->next->to_store && !groups->next->refused) {
            store(round, groups->next);
            n++;
        }
    }
    job_repeat(task, 0, 0);
}
