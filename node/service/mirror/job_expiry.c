/* The job that finds the unread records that a promotion would cost.
 *
 * Kafka deletes whole segments, so it serves records long after their retention. A mirrored topic keeps them as long as
 * its source does. After the promotion its own retention may delete them within minutes. A retention that is a local
 * config does so at once, and then only the source has them.
 *
 * It also compares the log starts, which are the same if the retention is not local. */
#include <inttypes.h>
#include <sys/param.h>

#include "node/fsm/metadata/queue_rules.h"
#include "node/fsm/metadata/topic_config.h"
#include "node/fsm/partition/retention.h"
#include "node/service/mirror/job_groups.h"
#include "node/service/mirror/mirror_sync.h"
#include "node/service/service_internal.h"

#define PAUSE_MS 10000
#define NOTES_MAX 1000
#define KEPT_NOTES_MAX 20
#define AHEAD_MS (RETENTION_STAY_MS + 1000) /* records that were copied just now count too */

/* Only @job outlasts a round. */
struct expiry {
    struct mirror_job job;
    struct cluster_log_ends ends; /* one for each partition of the round */
    struct cluster_log_ends held; /* likewise: what expires if just retention.hold.max.bytes do. None without holds */
    struct task_op previewing;
};

static void expiry_check(const struct task *t)
{
    const struct expiry *e = t->state;

    assert(e->ends.n == 0 || e->ends.ends != NULL);
    assert(e->held.n == 0 || e->held.n == e->ends.n);
}

/* Also topics without a retention: a change of their configs would not wake the job. */
static bool may_expire(const struct metadata_topic *t, int64_t wall_ms)
{
    return topic_follows(&t->mirroring);
}

/* NULL: it was deleted. */
static const struct metadata_topic *topic_of(const struct mirror_round *round, const struct job_partition *p)
{
    return metadata_fsm_topic(service_metadata(round->service), &p->topic->id);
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
    e->held = (struct cluster_log_ends){0};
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
        const struct metadata_topic *t = topic_of(round, p);
        e->ends.ends[e->ends.n] =
            (struct cluster_log_end){.group = p->group,
                                     .offset = INT64_MAX,
                                     .preview = {{.ms = t->rules.retention_ms, .bytes = t->rules.retention_bytes},
                                                 service_wall_ms(round->service) + AHEAD_MS}};
    }
    task_op_begin(task, &e->previewing, NULL);
    cluster_log_ends(service_cluster(round->service), &e->ends);
}

static void holds_previewed(struct cluster_log_ends *ends)
{
    task_op_complete(&container_of(ends, struct expiry, held)->previewing, NULL, NULL);
}

static bool has_hold(const struct mirror_round *round, const struct job_partition *p)
{
    const struct metadata_topic *t = topic_of(round, p);

    return t != NULL && t->rules.hold.list_id != 0;
}

static void preview_holds(struct task *task)
{
    struct mirror_round *round = task->state;
    struct expiry *e = round->state;
    bool any = false;

    for (uint32_t i = 0; i < e->ends.n; i++) {
        any = any || (e->ends.ends[i].expired_records > 0 && has_hold(round, &round->partitions[i]));
    }
    struct cluster_log_end *ends = any ? round_alloc(round, e->ends.n, sizeof *ends) : NULL;
    if (ends == NULL) {
        return;
    }
    for (uint32_t i = 0; i < e->ends.n; i++) {
        const struct metadata_topic *t = topic_of(round, &round->partitions[i]);
        int64_t beyond = e->ends.ends[i].bytes - (t != NULL ? t->rules.hold.max_bytes : 0);
        ends[i] =
            (struct cluster_log_end){.group = round->partitions[i].group,
                                     .offset = INT64_MAX,
                                     .preview = {{.ms = -1, .bytes = MAX(beyond, 0)}, service_wall_ms(round->service)}};
    }
    e->held = (struct cluster_log_ends){.ends = ends, .n = e->ends.n, .rough = true, .done = holds_previewed};
    task_op_begin(task, &e->previewing, NULL);
    cluster_log_ends(service_cluster(round->service), &e->held);
}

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
        const struct metadata_topic *t = topic_of(round, p);
        any = any || e->ends.ends[i].expired_records > 0 || e->ends.ends[i].log_start > 0 ||
              p->topic->mirroring.state == MIRROR_PROMOTING || (t != NULL && !metadata_retention_follows_source(t));
    }
    if (!any) {
        job_end_round(task);
    }
}

/* The source's log starts were read after ours, so a copy that follows them cannot be ahead. If nothing expires, the
 * source is spared the requests for its groups. */
static void compare_starts(struct task *task)
{
    struct mirror_round *round = task->state;
    const struct expiry *e = round->state;
    const struct job_topic *reported = NULL;
    unsigned n_kept = 0;
    bool any = false;

    for (uint32_t i = 0; i < e->ends.n; i++) {
        const struct job_partition *p = &round->partitions[i];
        const struct metadata_topic *t = topic_of(round, p);
        const struct cluster_log_end *here = &e->ends.ends[i];
        if (t == NULL || here->error != 0) {
            continue;
        }
        bool follows = metadata_retention_follows_source(t);
        any = any || here->expired_records > 0 || (!follows && here->log_start > 0);
        if (follows && p->source_start >= 0 && p->source_start < here->log_start && p->topic != reported) {
            reported = p->topic;
            round_note(round, "records_missing", t->name, p->number,
                       "this cluster lacks offsets %" PRId64 " to %" PRId64 " of %s-%d, which the source still has",
                       p->source_start, here->log_start - 1, t->name, (int)p->number);
        } else if (follows && t->mirroring.state == MIRROR_PROMOTING &&
                   MIN(p->source_start, here->high_watermark) > here->log_start + here->expired_records) {
            round_block(round, "records_behind", t->name, p->number,
                        "the source has deleted records of %s-%d that this cluster still has", t->name, (int)p->number);
        } else if (!follows && MIN(p->source_start, here->high_watermark) > here->log_start && p->topic != reported &&
                   n_kept++ < KEPT_NOTES_MAX) {
            reported = p->topic;
            round_note(round, "records_kept", t->name, p->number,
                       "the local retention keeps the records of %s-%d before offset %" PRId64 ", which the source has "
                       "deleted. If they must be erased, run \"cairn topic delete-records\" here too",
                       t->name, (int)p->number, MIN(p->source_start, here->high_watermark));
        }
    }
    if (!any) {
        job_end_round(task);
    }
}

static void report_deleted(struct mirror_round *round, const struct job_group *g, const struct job_partition *p,
                           int64_t first, int64_t end)
{
    struct mirror_note *note =
        round_wait(round, p->topic->name, p->number,
                   "group \"%.100s\" has not read offsets %" PRId64 " to %" PRId64
                   " of %.100s-%d, and this cluster's own retention has deleted them, so only the source has them",
                   g->name.data, first, end - 1, p->topic->name, (int)p->number);

    mirror_note_set_remedy(note, "let the group read them at the source, or leave it out with --exclude-groups");
}

/* @local: the retention applies already. @held: the group has a retention hold, which is too small. */
static void report_expiring(struct mirror_round *round, const struct job_group *g, const struct job_partition *p,
                            int64_t first, int64_t end, bool local, bool held)
{
    struct mirror_note *note =
        round_wait(round, p->topic->name, p->number,
                   "group \"%.100s\" has not read offsets %" PRId64 " to %" PRId64 " of %.100s-%d, and %s %" PRId64
                   " records will expire %s%s",
                   g->name.data, first, end - 1, p->topic->name, (int)p->number, held ? "up to" : "these", end - first,
                   local ? "here within minutes" : "after the promotion",
                   held ? ", because retention.hold.max.bytes is exceeded" : "");

    mirror_note_set_remedy(
        note, "let the group read them; or %s; or leave the group out with --exclude-groups",
        local ? "raise the retention now with \"cairn topic alter\""
              : "raise the retention at the source; or raise it here, in this order: \"cairn mirror pause\", \"cairn "
                "topic alter\", \"cairn mirror alter --local-configs\" with the changed configs, \"cairn mirror "
                "resume\"");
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
    const struct job_partition *p = &t->partitions[o->partition];
    const struct cluster_log_end *end = &e->ends.ends[p - round->partitions];
    const struct cluster_log_end *hold = e->held.n > 0 ? &e->held.ends[p - round->partitions] : NULL;
    if (end->error != 0) {
        return;
    }
    bool local = !metadata_retention_follows_source(known);
    bool held =
        !g->retries && topic_config_list_has(metadata_topic_config(known, "retention.hold.groups"), g->name.data);
    int64_t first = MAX(o->offset, p->source_start);
    int64_t kept = end->log_start + end->expired_records;

    if (local && p->source_start >= 0 && first < end->log_start) {
        report_deleted(round, g, p, first, end->log_start);
    }
    if (queue_unfinished_hold(known) != UNFINISHED_EXPIRE &&
        (g->retries || queue_is_retry_topic(g->name.data, known->name))) {
        return;
    }
    first = MAX(first, end->log_start);
    if (first < kept &&
        !(held && hold != NULL && hold->error == 0 && hold->log_start + hold->expired_records >= kept)) {
        report_expiring(round, g, p, first, kept, local, held);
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
    {"preview_retention", preview_retention}, {"preview_holds", preview_holds},
    {"check_previews", check_previews},       {"read_topics", job_read_topics},
    {"read_starts", job_read_starts},         {"compare_starts", compare_starts},
    {"read_groups", job_read_groups},         {"read_retries", job_read_retries},
    {"report_unread", report_unread},         {0},
};

const struct job_kind mirror_expiry_job = {
    MIRROR_SYNC_JOB(struct expiry),
    .name = "mirror_expiry",
    .steps = steps,
    .instance.check = expiry_check,
};
