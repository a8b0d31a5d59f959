#include "node/service/mirror/mirror_progress.h"

#include <inttypes.h>
#include <stdio.h>

#include "node/service/mirror/mirror_job.h"
#include "node/service/mirror/mirror_run.h"
#include "node/service/mirror/offsets_wait.h"
#include "node/service/service_internal.h"

#define GAP_WARNING_MS 3600000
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
    bool warns = service_wall_ms(n->service) - gap->at_ms < GAP_WARNING_MS && !mirror_is_repartition_topic(t->name);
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

void service_mirror_job_notes(const struct service *s, const struct metadata_mirror *mirror, mirror_note_cb each,
                              void *data)
{
    static const struct job_kind *const kinds[] = {&mirror_offsets_job, &mirror_promotion_job, &mirror_watch_job,
                                                   &mirror_acls_job};
    bool promoting = cluster_leads_metadata(s->cluster) && is_promoting(s, mirror);
    bool explained = false;

    for (size_t k = 0; k < sizeof kinds / sizeof kinds[0]; k++) {
        const struct mirror_job *job = mirror_job_state(s, kinds[k], mirror);
        bool counts = job != NULL && (promoting || kinds[k] != &mirror_promotion_job);
        for (uint32_t i = 0; counts && i < job->notes.n; i++) {
            const struct mirror_note *note = &job->notes.items[i];
            each(data, note->code, note->topic, note->partition, note->text);
            explained = explained || strcmp(note->code, MIRROR_PROMOTION_WAITS) == 0;
        }
    }
    service_mirror_partitions(s, mirror->spec->name, note_partition,
                              &(struct partition_notes){.service = s, .each = each, .data = data});
    if (promoting && !explained) {
        each(data, MIRROR_PROMOTION_WAITS, "", -1, "the promotion is comparing the topics with the source");
    }
}
