#include "node/service/mirror/mirror_progress.h"

#include <inttypes.h>
#include <stdio.h>

#include "node/service/mirror/mirror_readiness.h"
#include "node/service/mirror/mirror_run.h"
#include "node/service/mirror/offsets_wait.h"
#include "node/service/service_internal.h"

#define PARTITION_NOTES_MAX 50 /* of each kind */

struct partition_notes {
    const struct service *service;
    mirror_note_cb each;
    void *data;
    uint32_t gaps[2]; /* notes, and warnings */
    uint32_t stalls;
};

static void note_partition(void *data, const struct mirror_partition_status *status)
{
    struct partition_notes *n = data;
    const struct metadata_topic *t = metadata_fsm_topic(service_metadata(n->service), &status->topic);
    const struct follow_gap *gap = &status->gap;
    char text[ERRMSG_SIZE];

    if (t == NULL || !topic_follows(&t->mirroring)) {
        return;
    }
    /* Kafka Streams deletes the records of a repartition topic as soon as its only consumer has read them. */
    bool warns =
        service_wall_ms(n->service) - gap->at_ms < MIRROR_GAP_WARNING_MS && !mirror_is_repartition_topic(t->name);
    if (gap->at_ms != 0 && n->gaps[warns] < PARTITION_NOTES_MAX) {
        n->gaps[warns]++;
        snprintf(text, sizeof text,
                 "the source deleted the records from offset %" PRId64 " to %" PRId64
                 " before they were copied, and the copy continued after this gap (offsets in all gaps: %" PRId64 ")",
                 gap->begin, gap->end - 1, gap->total);
        n->each(n->data, warns ? "records_skipped" : "gap", t->name, (int32_t)status->partition, text);
    }
    if (status->cause == MIRROR_CAUSE_NO_PROGRESS && n->stalls < PARTITION_NOTES_MAX) {
        n->stalls++;
        n->each(n->data, "partition_stalled", t->name, (int32_t)status->partition, status->reason);
    }
}

static bool is_promoting(const struct service *s, const struct metadata_mirror *mirror)
{
    list_for_each (pos, metadata_fsm_topics(service_metadata(s))) {
        const struct topic_mirroring *t = &list_entry(pos, struct metadata_topic, link)->mirroring;
        if (t->mirror == mirror && t->state == MIRROR_PROMOTING) {
            return true;
        }
    }
    return mirror->state == MIRROR_PROMOTING;
}

/* Returns whether one of them says what the promotion waits for. */
static bool list_promotion_notes(const struct mirror_job *job, mirror_note_cb each, void *data)
{
    char text[5 * ERRMSG_SIZE];
    bool explained = false;

    for (uint32_t i = 0; job != NULL && i < job->notes.n; i++) {
        const struct mirror_note *note = &job->notes.items[i];
        const char *remedy = mirror_readiness_remedy(note);
        (void)snprintf(text, sizeof text, "%s%s%s", note->text, remedy[0] != '\0' ? ". To fix it, " : "", remedy);
        each(data, note->blocks ? MIRROR_PROMOTION_WAITS : "promotion_warning", note->topic, note->partition, text);
        explained = explained || note->blocks;
    }
    return explained;
}

/* Of the comparison, only what needs an operator is a problem: a standby always lags, and its source has consumers. */
static void list_notes(const struct job_kind *kind, const struct mirror_job *job, mirror_note_cb each, void *data)
{
    for (uint32_t i = 0; job != NULL && i < job->notes.n; i++) {
        const struct mirror_note *note = &job->notes.items[i];
        if (kind != &mirror_readiness_job || mirror_readiness_is_problem(note)) {
            each(data, note->code, note->topic, note->partition, note->text);
        }
    }
}

void service_mirror_job_notes(const struct service *s, const struct metadata_mirror *mirror, mirror_note_cb each,
                              void *data)
{
    for (const struct job_kind *const *kind = job_kinds; *kind != NULL; kind++) {
        if (is_mirror_job(*kind) && *kind != &mirror_discovery_job && *kind != &mirror_promotion_job) {
            list_notes(*kind, mirror_job_state(s, *kind, mirror), each, data);
        }
    }
    service_mirror_partitions(s, mirror->spec->name, note_partition,
                              &(struct partition_notes){.service = s, .each = each, .data = data});
    if (cluster_leads_metadata(service_cluster(s)) && is_promoting(s, mirror) &&
        !list_promotion_notes(mirror_job_state(s, &mirror_promotion_job, mirror), each, data)) {
        each(data, MIRROR_PROMOTION_WAITS, "", -1, "the promotion is comparing the topics with the source");
    }
}
