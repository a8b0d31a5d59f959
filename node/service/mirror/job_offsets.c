/* The job that copies the source's group offsets.
 *
 * It reads the offsets, and then the source's end offsets. Whatever an application wrote before it committed lies
 * before those ends. So the offsets are stored only when the partitions here are stable up to there. Otherwise a forced
 * promotion could skip input whose output never arrived. offsets_wait.h has the limits of that wait. */
#include <stdlib.h>

#include "node/service/mirror/job_groups.h"
#include "node/service/mirror/mirror_progress.h"
#include "node/service/mirror/mirror_readiness.h"
#include "node/service/mirror/offsets_wait.h"
#include "node/service/service_internal.h"
#include "proto/base/mutant.h"

#define PAUSE_MS 5000
#define REFRESH_MS 3600000 /* unchanged offsets are stored again, or they would expire */

struct copying {
    struct mirror_job job;
    uint64_t copied_ms; /* when the last complete round began; 0: there was none */
    uint64_t refreshed_ms;
    uint64_t *stored; /* the digests of the groups that are stored as the source had them last; sorted */
    size_t n_stored;
    struct offsets_wait wait;
};

static int by_digest(const void *left, const void *right)
{
    uint64_t a = *(const uint64_t *)left;
    uint64_t b = *(const uint64_t *)right;

    return (a > b) - (a < b);
}

static void remember_stored(struct task *task)
{
    struct mirror_round *round = task->state;
    struct copying *c = round->state;
    size_t n = 0;

    for (const struct job_group *g = round->groups->first; g != NULL; g = g->next) {
        n++;
    }
    free(c->stored);
    c->stored = calloc(n + 1, sizeof *c->stored);
    c->n_stored = 0;
    if (c->stored == NULL) {
        return;
    }
    for (const struct job_group *g = round->groups->first; g != NULL; g = g->next) {
        if (!g->to_store) {
            c->stored[c->n_stored++] = g->digest;
        }
    }
    qsort(c->stored, c->n_stored, sizeof *c->stored, by_digest);
    if (!round->incomplete) {
        c->copied_ms = round->began_ms;
    }
}

/* If no offset has changed, the source is spared the request for its ends. */
static void choose_groups(struct task *task)
{
    struct mirror_round *round = task->state;
    struct copying *c = round->state;
    bool any = false;

    if (round->began_ms - c->refreshed_ms >= REFRESH_MS) {
        c->refreshed_ms = round->began_ms;
        c->n_stored = 0;
    }
    for (struct job_group *g = round->groups->first; g != NULL; g = g->next) {
        bool known =
            c->n_stored > 0 && bsearch(&g->digest, c->stored, c->n_stored, sizeof *c->stored, by_digest) != NULL;
        g->to_store = g->n_offsets > 0 && (!known || mirror_readiness_misses_offsets(round, g->name));
        any = any || g->to_store;
    }
    if (!any && c->wait.n_left_behind == 0) {
        remember_stored(task);
        job_end_round(round->task);
    }
}

static void begin_wait(struct task *task)
{
    struct mirror_round *round = task->state;

    if (offsets_wait_begin(&((struct copying *)round->state)->wait, round) != 0) {
        round_fail(round, NULL, -1, "%s", err_text(ERR_NOMEM));
        job_end_round(round->task);
    }
}

static bool topics_still_follow(const struct mirror_round *round)
{
    for (uint32_t i = 0; i < round->n_topics; i++) {
        const struct metadata_topic *t = metadata_fsm_topic(service_metadata(round->service), &round->topics[i].id);
        if (t == NULL || !topic_follows(&t->mirroring)) {
            return false;
        }
    }
    return true;
}

static void await_records(struct task *task)
{
    struct mirror_round *round = task->state;
    struct copying *c = round->state;

    if (!topics_still_follow(round) || round_mirror(round)->spec->paused) {
        job_end_round(round->task);
        return;
    }
    enum offsets_verdict verdict = offsets_wait_poll(&c->wait, round);
    if (verdict == OFFSETS_POLL) {
        job_repeat(task, 1, c->wait.waited_ms < PAUSE_MS ? JOB_POLL_MS : 4 * JOB_POLL_MS);
    } else if (verdict == OFFSETS_READ_AGAIN) {
        job_schedule(round->job, 0);
        job_end_round(round->task);
    }
}

static bool follows(const struct metadata_topic *t, int64_t wall_ms)
{
    return topic_follows(&t->mirroring);
}

static void list_topics(struct task *task)
{
    struct mirror_round *round = task->state;

    round_list_topics(round, "offsets_not_copied", follows);
    round_start(round, round->n_topics > 0 && !round_mirror(round)->spec->paused);
}

static void end_round(struct task *task)
{
    struct mirror_round *round = task->state;

    if (task->status == TASK_FINISHED && (!round->incomplete || !MUTANT(LOST_SOURCE_ENDS_WARNING))) {
        offsets_wait_warn(&((struct copying *)round->state)->wait, round);
    }
    mirror_round_stop(task);
}

static void copying_free(struct task *t)
{
    struct copying *c = t->state;

    free(c->stored);
    offsets_wait_free(&c->wait);
}

static void copying_check(const struct task *t)
{
    const struct copying *c = t->state;

    assert(c->copied_ms <= env_now_ms(t->service->env));
    for (size_t i = 1; i < c->n_stored; i++) {
        assert(c->stored[i - 1] <= c->stored[i]);
    }
}

static const struct job_step steps[] = {
    {"list_topics", list_topics},
    {"read_topics", job_read_topics},
    {"read_groups", job_read_groups},
    {"read_retries", job_read_retries},
    {"read_letters", job_read_letters},
    {"choose_groups", choose_groups},
    {"read_ends", job_read_ends},
    {"begin_wait", begin_wait},
    {"read_positions", job_read_positions},
    {"await_records", await_records},
    {"store_groups", job_store_groups},
    {"remember_stored", remember_stored},
    {0},
};

const struct job_kind mirror_offsets_job = {
    MIRROR_JOB_WITH_END(struct copying, end_round),
    .name = "mirror_offsets",
    .generation = mirror_job_generation,
    .tick = mirror_job_tick,
    .steps = steps,
    .pause_ms = PAUSE_MS,
    .instance.free = copying_free,
    .instance.check = copying_check,
};

int64_t service_mirror_offsets_age_ms(const struct service *s, const struct metadata_mirror *mirror)
{
    const struct copying *c = mirror_job_state(s, &mirror_offsets_job, mirror);

    if (c == NULL || c->copied_ms == 0 || (c->job.idle && !mirror->spec->paused)) {
        return -1;
    }
    return (int64_t)(env_now_ms(s->env) - c->copied_ms);
}
