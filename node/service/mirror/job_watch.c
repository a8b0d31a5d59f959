/* The job that watches the source for a day after a promotion. If a partition grows there, a forgotten producer is
 * writing records that nobody reads. */
#include <inttypes.h>

#include "node/mirror/mirror_status.h"
#include "node/service/mirror/mirror_job.h"
#include "node/service/mirror/mirror_sync.h"
#include "node/service/service_view.h"

#define WATCH_MS (24LL * 3600 * 1000)
#define PAUSE_MS 60000
#define EARLY_MS 600000     /* so soon after a promotion the operator is still there, ... */
#define EARLY_PAUSE_MS 5000 /* ... and rounds are more frequent */
#define WRITTEN "source_still_written"

static void note_unreadable(struct mirror_round *round)
{
    round_note(round, "source_not_watched", NULL, -1,
               "the source cannot be read now, so it may have more records that were not copied than are reported. If "
               "it still runs, \"cairn mirror check\" tells why");
}

static bool is_compared(const struct job_partition *p)
{
    return p->topic->source == JOB_SOURCE_GONE || (p->source_end >= 0 && p->here.group != 0);
}

/* What an earlier round has found stays until the partition can be compared again. */
static void keep_notes(struct mirror_round *round)
{
    const struct mirror_notes *old = &((const struct mirror_job *)round->state)->notes;

    for (uint32_t i = 0; i < old->n; i++) {
        const struct mirror_note *note = &old->items[i];
        const struct job_topic *t = round_find_topic(round, kafka_string(note->topic));
        if (t != NULL && ((uint32_t)note->partition < t->n_partitions ? !is_compared(&t->partitions[note->partition])
                                                                      : t->source == JOB_SOURCE_UNKNOWN)) {
            round_copy_note(round, note);
        }
    }
}

static void compare_partition(struct mirror_round *round, const struct job_partition *p)
{
    if (p->here.stop_cause == MIRROR_CAUSE_TRUNCATED) {
        round_note(round, WRITTEN, p->topic->name, p->number,
                   "the source lost records of %s-%d after they were copied, and has reused their offsets if it was "
                   "written since. The mirror copied none of those new records, whatever their offsets",
                   p->topic->name, (int)p->number);
    } else if (p->here.copied_end >= 0 && p->source_end > p->here.copied_end) {
        round_note(
            round, WRITTEN, p->topic->name, p->number,
            "the source has %" PRId64 " records in %s-%d, from offset %" PRId64 " on, that the mirror did not copy: %s",
            p->source_end - p->here.copied_end, p->topic->name, (int)p->number, p->here.copied_end,
            p->topic->mirroring.forced ? "the forced promotion left them behind, or a producer still writes there"
                                       : "a producer wrote them after the promotion");
    }
}

static void compare(struct task *task)
{
    struct mirror_round *round = task->state;
    bool unreadable = false;

    round->notes.n = 0;
    for (uint32_t i = 0; i < round->n_partitions; i++) {
        const struct job_partition *p = &round->partitions[i];
        unreadable = unreadable || (p->topic->source != JOB_SOURCE_GONE && p->source_end < 0);
    }
    if (unreadable) {
        note_unreadable(round);
    }
    keep_notes(round);
    for (uint32_t i = 0; i < round->n_topics; i++) {
        if (round->topics[i].recreated) {
            round_note(
                round, "source_topic_recreated", round->topics[i].name, -1,
                "the topic was deleted and created again at the source; the mirror copied no record of the new topic");
        }
    }
    for (uint32_t i = 0; i < round->n_partitions; i++) {
        if (round->partitions[i].topic->source != JOB_SOURCE_GONE && is_compared(&round->partitions[i])) {
            compare_partition(round, &round->partitions[i]);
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
    if (round->n_topics > 0 && !round->job->ended) { /* the notes of a round that ends before compare() */
        note_unreadable(round);
        keep_notes(round);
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
