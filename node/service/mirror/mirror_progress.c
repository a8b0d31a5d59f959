#include "node/service/mirror/mirror_progress.h"

#include "node/service/mirror/mirror_job.h"
#include "node/service/service_internal.h"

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
    if (promoting && !explained) {
        each(data, MIRROR_PROMOTION_WAITS, "", -1, "the promotion is comparing the topics with the source");
    }
}
