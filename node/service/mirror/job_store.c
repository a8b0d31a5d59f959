/* The step that stores the source's group offsets here: in the groups' coordinators, and for share groups in the
 * partitions. */
#include "node/service/mirror/job_groups.h"
#include "node/service/queue/service_queue.h"
#include "node/service/service_internal.h"

#define GROUPS_AT_ONCE 64
#define ATTEMPTS_MAX 20 /* enough to create and elect the coordinators */

struct storing {
    struct service_import import;
    struct job *job;
    struct job_group *group;
};

static void stored(void *data, int error)
{
    struct storing *st = data;
    struct job *job = st->job;

    if (error == 0) {
        st->group->to_store = false;
    } else if (err_retriable(error) && job->round.groups->attempts + 1 < ATTEMPTS_MAX) {
        job->round.groups->again = true;
    } else {
        st->group->refused = true;
        job_fail(job, NULL, -1, "cannot store the offsets of group \"%.200s\": %s", st->group->name.data,
                 error == ERR_GROUP_NOT_FOUND ? "this cluster has a group of another type with that name"
                                              : err_text(error));
    }
    job_release(job);
}

static void start_share_group(struct storing *st)
{
    const struct metadata_fsm *m = service_metadata(st->job->service);
    const struct job_group *g = st->group;
    struct queue_place *places = job_alloc(st->job, g->n_offsets, sizeof *places);

    if (places == NULL) {
        stored(st, ERR_NOMEM);
        return;
    }
    for (uint32_t i = 0; i < g->n_offsets; i++) {
        const struct metadata_partition *p =
            metadata_topic_partition(metadata_fsm_topic(m, &g->offsets[i].topic), g->offsets[i].partition);
        places[i] = p == NULL ? (struct queue_place){.error = ERR_UNKNOWN_TOPIC}
                              : (struct queue_place){.raft_group = p->group, .offset = g->offsets[i].offset};
    }
    service_change_queues(st->job->service, g->name.data, QUEUE_IMPORT, places, g->n_offsets, stored, st);
}

static void imported(struct service_import *import, int error)
{
    struct storing *st = container_of(import, struct storing, import);

    if (error == 0 && import->share && !st->job->ended) {
        start_share_group(st);
    } else {
        stored(st, error);
    }
}

static void store(struct job *job, struct job_group *g)
{
    struct storing *st = job_alloc(job, 1, sizeof *st);

    if (st == NULL) {
        return;
    }
    *st = (struct storing){.job = job, .group = g};
    st->import = (struct service_import){.group = g->name.data,
                                         .round = job->round.number,
                                         .offsets = g->offsets,
                                         .n = g->share ? 0 : g->n_offsets,
                                         .share = g->share,
                                         .done = imported};
    job_hold(job);
    if (strlen(g->name.data) != (size_t)g->name.length) {
        stored(st, ERR_INVALID_GROUP);
    } else {
        service_import_offsets(job->service, &st->import);
    }
}

/* Each run takes the next few groups. After the last ones, it begins again if some could not be stored yet. */
void job_store_groups(struct job *job)
{
    struct job_groups *groups = job->round.groups;
    uint32_t n = 0;

    if (!groups->begun) {
        groups->begun = true;
        groups->next = groups->first;
    }
    if (groups->next == NULL) {
        if (groups->again) {
            *groups = (struct job_groups){.first = groups->first, .attempts = groups->attempts + 1};
            job_go_back(job, 0, JOB_POLL_MS);
        }
        return;
    }
    for (; groups->next != NULL && n < GROUPS_AT_ONCE; groups->next = groups->next->next) {
        if (groups->next->to_store && !groups->next->refused) {
            store(job, groups->next);
            n++;
        }
    }
    job_go_back(job, 0, 0);
}
