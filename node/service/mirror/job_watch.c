/* The job that watches the source for a day after a promotion. If a partition grows there, a forgotten producer is
 * writing records that nobody reads. */
#include <inttypes.h>

#include "node/service/mirror/job.h"
#include "node/service/service_view.h"

#define WATCH_MS (24LL * 3600 * 1000)
#define PAUSE_MS 60000
#define EARLY_MS 600000     /* so soon after a promotion the operator is still there, ... */
#define EARLY_PAUSE_MS 5000 /* ... and rounds are more frequent */

static void choose_pause(struct job *job)
{
    for (uint32_t i = 0; i < job->round.n_topics; i++) {
        if (service_wall_ms(job->service) - job->round.topics[i].mirroring.since_ms < EARLY_MS) {
            job->round.pause_ms = EARLY_PAUSE_MS;
        }
    }
}

static void compare(struct job *job)
{
    for (uint32_t i = 0; i < job->round.n_topics; i++) {
        if (job->round.topics[i].recreated) {
            job_note(job, "source_topic_recreated", job->round.topics[i].name, -1,
                     "the topic was deleted and created again at the source; no record of the new topic is here");
        }
    }
    for (uint32_t i = 0; i < job->round.n_partitions; i++) {
        const struct job_partition *p = &job->round.partitions[i];
        if (p->here.group != 0 && p->here.copied_end >= 0 && p->source_end > p->here.copied_end) {
            job_note(job, "source_still_written", p->topic->name, p->number,
                     "the source has %" PRId64 " records in %s-%d, from offset %" PRId64 " on, that are not here: %s",
                     p->source_end - p->here.copied_end, p->topic->name, (int)p->number, p->here.copied_end,
                     p->topic->mirroring.forced
                         ? "the forced promotion left them behind, or a producer still writes there"
                         : "a producer wrote them after the promotion");
        }
    }
}

static bool is_watched(const struct metadata_topic *t, int64_t wall_ms)
{
    return t->mirroring.state == MIRROR_PROMOTED && wall_ms - t->mirroring.since_ms < WATCH_MS;
}

static bool has_topics(const struct metadata_mirror *mirror, uint32_t n_topics)
{
    return n_topics > 0;
}

static job_step *const steps[] = {choose_pause, job_read_topics, job_read_ends, job_read_positions, compare, NULL};

/* It has no code: after a promotion, a source that cannot be reached is no fault. */
const struct job_kind job_watch = {.selects = is_watched, .wanted = has_topics, .steps = steps, .pause_ms = PAUSE_MS};
