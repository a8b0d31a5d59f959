/* The job that finds the unread records that a promotion would cost.
 *
 * Kafka deletes whole segments, so it serves records long after their retention. A mirrored topic keeps them as long as
 * its source does. After the promotion its own retention deletes them within minutes. */
#include <inttypes.h>

#include "node/fsm/partition/retention.h"
#include "node/service/mirror/job_groups.h"
#include "node/service/mirror/mirror_sync.h"
#include "node/service/service_internal.h"

#define PAUSE_MS 10000
#define NOTES_MAX 1000
#define AHEAD_MS (RETENTION_STAY_MS + 1000) /* records that were copied just now count too */

/* Only @job outlasts a round. */
struct expiry {
    struct mirror_job job;
    struct cluster_log_ends ends; /* one for each partition of the round */
    struct task_op previewing;
};

static void expiry_check(const struct task *t)
{
    const struct expiry *e = t->state;

    assert(e->ends.n == 0 || e->ends.ends != NULL);
}

static bool may_expire(const struct metadata_topic *t, int64_t wall_ms)
{
    return metadata_retention_follows_source(t) && (t->rules.retention_ms >= 0 || t->rules.retention_bytes >= 0);
}

static void previewed(struct cluster_log_ends *ends)
{
    task_op_complete(&container_of(ends, struct expiry, ends)->previewing, NULL, NULL);
}

static void preview_retention(struct task *task)
{
    struct mirror_round *round = task->state;
    struct expiry *e = round->state;

    e->ends = (struct cluster_log_ends){.rough = true, .done = previewed};
    round->notes_max = NOTES_MAX;
    job_schedule(round->job, PAUSE_MS);
    round_list_topics(round, MIRROR_RECORDS_WILL_EXPIRE, may_expire);
    round_start(round, round->n_topics > 0);
    e->ends.ends = round_alloc(round, round->n_partitions, sizeof *e->ends.ends);
    if (round->job->ended) {
        return;
    }
    for (; e->ends.n < round->n_partitions; e->ends.n++) {
        const struct job_partition *p = &round->partitions[e->ends.n];
        const struct metadata_topic *t = metadata_fsm_topic(service_metadata(round->service), &p->topic->id);
        e->ends.ends[e->ends.n] = (struct cluster_log_end){
            .group = p->group,
            .offset = INT64_MAX,
            .preview = {{t->rules.retention_ms, t->rules.retention_bytes}, service_wall_ms(round->service) + AHEAD_MS}};
    }
    task_op_begin(task, &e->previewing, NULL);
    cluster_log_ends(round->service->cluster, &e->ends);
}

/* If nothing expires, the source is spared the requests for its groups. */
static void check_previews(struct task *task)
{
    struct mirror_round *round = task->state;
    const struct expiry *e = round->state;
    bool any = false;

    for (uint32_t i = 0; i < e->ends.n; i++) {
        const struct job_partition *p = &round->partitions[i];
        if (e->ends.ends[i].error != 0 && p->topic->mirroring.state == MIRROR_PROMOTING) {
            round_wait(round, p->topic->name, p->number, "it is not known which records of %s-%d will expire: %s",
                       p->topic->name, (int)p->number, err_text(e->ends.ends[i].error));
        }
        any = any || (e->ends.ends[i].error == 0 && e->ends.ends[i].expired_records > 0);
    }
    if (!any) {
        job_end_round(task);
    }
}

static void report_offset(struct mirror_round *round, const struct job_group *g, const struct imported_offset *o)
{
    const struct expiry *e = round->state;
    const struct metadata_topic *known = metadata_fsm_topic(service_metadata(round->service), &o->topic);
    const struct job_topic *t = known != NULL ? round_find_topic(round, kafka_string(known->name)) : NULL;

    if (t == NULL) {
        return;
    }
    assert((uint32_t)o->partition < t->n_partitions);
    const struct cluster_log_end *end = &e->ends.ends[&t->partitions[o->partition] - round->partitions];
    int64_t first = o->offset > end->log_start ? o->offset : end->log_start;
    int64_t kept = end->log_start + end->expired_records;
    if (end->error == 0 && first < kept) {
        round_wait(round, t->name, o->partition,
                   "group \"%.100s\" has not read offsets %" PRId64 " to %" PRId64 " of %.100s-%d, and these %" PRId64
                   " records will expire after the promotion",
                   g->name.data, first, kept - 1, t->name, (int)o->partition, kept - first);
    }
}

static void report_unread(struct task *task)
{
    struct mirror_round *round = task->state;

    for (const struct job_group *g = round->groups->first; g != NULL; g = g->next) {
        for (uint32_t i = 0; i < g->n_offsets; i++) {
            if (!g->drained[i]) {
                report_offset(round, g, &g->offsets[i]);
            }
        }
    }
}

static const struct job_step steps[] = {
    {"preview_retention", preview_retention},
    {"check_previews", check_previews},
    {"read_topics", job_read_topics},
    {"read_groups", job_read_groups},
    {"read_retries", job_read_retries},
    {"report_unread", report_unread},
    {0},
};

const struct job_kind mirror_expiry_job = {
    MIRROR_SYNC_JOB(struct expiry),
    .name = "mirror_expiry",
    .steps = steps,
    .instance.check = expiry_check,
};
