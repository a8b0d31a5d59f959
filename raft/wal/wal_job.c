/* Work for the disk's own threads: in the shared pool, a disk that stalls would also hold up logins and the inspection
 * of batches. The work is kept on a list, so that wal_abandon() can free it. */
#include "proto/base/mutant.h"
#include "raft/wal/wal_internal.h"

static void job_done(struct env_work *work)
{
    struct wal_job *job = container_of(work, struct wal_job, work);
    struct wal *wal = job->wal;

    list_remove(&job->link);
    wal->jobs--;
    job->complete(job);
    job->destroy(job);
    env_wake(wal->env);
}

static enum env_queue queue_of(const struct wal *wal)
{
    if (wal->params.disk > 0) {
        return ENV_QUEUE_DISK + wal->params.disk - 1;
    }
    return MUTANT(DISK_WORK_IN_SHARED_POOL) ? ENV_QUEUE_POOL : ENV_QUEUE_DISK;
}

static void start(struct wal *wal, enum env_queue queue, struct wal_job *job, void (*run)(struct env_work *work),
                  void (*complete)(struct wal_job *job), void (*destroy)(struct wal_job *job))
{
    job->wal = wal;
    job->work.run = run;
    job->work.done = job_done;
    job->complete = complete;
    job->destroy = destroy;
    list_push_back(&wal->job_list, &job->link);
    wal->jobs++;
    env_work(wal->env, queue, &job->work);
}

void wal_job_start(struct wal *wal, struct wal_job *job, void (*run)(struct env_work *work),
                   void (*complete)(struct wal_job *job), void (*destroy)(struct wal_job *job))
{
    start(wal, queue_of(wal), job, run, complete, destroy);
}

void wal_job_start_background(struct wal *wal, struct wal_job *job, void (*run)(struct env_work *work),
                              void (*complete)(struct wal_job *job), void (*destroy)(struct wal_job *job))
{
    start(wal, ENV_QUEUE_BACKGROUND, job, run, complete, destroy);
}

void wal_jobs_abandon(struct wal *wal)
{
    struct list *node;

    while ((node = list_pop_front(&wal->job_list)) != NULL) {
        struct wal_job *job = list_entry(node, struct wal_job, link);
        job->destroy(job);
    }
}
