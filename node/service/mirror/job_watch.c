/* The job that watches the source for a day after a promotion. If a partition grows there, a forgotten producer is
 * writing records that nobody reads. */
#include <inttypes.h>

#include "node/service/mirror/mirror_job.h"
#include "node/service/mirror/mirror_sync.h"
#include "node/service/service_view.h"

#define WATCH_MS (24LL * 3600 * 1000)
#define PAUSE_MS 60000
#define EARLY_MS 600000     /* so soon after a promotion the operator is still there, ... */
#define EARLY_PAUSE_MS 5000 /* ... and rounds are more frequent */

static void compare(struct task *task)
{
    struct mirror_round *round = task->state;

    for (uint32_t i = 0; i < round->n_topics; i++) {
        if (round->topics[i].recreated) {
            round_note(round, "source_topic_recreated", round->topics[i].name, -1,
                       "the topic was deleted and created again at the source; no record of the new topic is here");
        }
    }
    for (uint32_t i = 0; i < round->n_partitions; i++) {
        const struct job_partition *p = &round->partitions[i];
        if (p->here.group != 0 && p->here.copied_end >= 0 && p->source_end > p->here.copied_end) {
            round_note(round, "source_still_written", p->topic->name, p->number,
                       "the source has %" PRId64 " records in %s-%d, from offset %" PRId64 " on, that are not here: %s",
                       p->source_end - p->here.copied_end, p->topic->name, (int)p->number, p->here.copied_end,
                       p->topic->mirroring.forced
                           ? "the forced promotion left them behind, or a producer still writes there"
                           : "a producer wrote them after the promotion");
        }
    }
}

/* The source goes on with the pending retries that were copied. No producer writes those. */
static bool is_watched(const struct metadata_topic *t, int64_t wall_ms)
{
    return t->mirroring.state == MIRROR_PROMOTED && wall_ms - t->mirroring.since_ms < WATCH_MS &&
           (t->mirroring.forced || !mirror_topic_gets_retries(t));
}

/* The round has no code: after a promotion, a source that cannot be reached is no fault. */
static void list_topics(struct task *task)
{
    struct mirror_round *round = task->state;

    round_list_topics(round, NULL, is_watched);
    for (uint32_t i = 0; i < round->n_topics; i++) {
        if (service_wall_ms(round->service) - round->topics[i].mirroring.since_ms < EARLY_MS) {
            job_schedule(round->job, EARLY_PAUSE_MS);
        }
    }
    round_start(round, round->n_topics > 0);
}

static const struct job_step steps[] = {
    {"list_topics", list_topics}, {"read_topics", job_read_topics},
    {"read_ends", job_read_ends}, {"read_positions", job_read_positions},
    {"compare", compare},         {0},
};

const struct job_kind mirror_watch_job = {
    MIRROR_JOB(struct mirror_job), .name = "mirror_watch", .generation = mirror_job_generation,
    .tick = mirror_job_tick,       .steps = steps,         .pause_ms = PAUSE_MS,
};
