/* The job that copies the source's group offsets.
 *
 * It reads the offsets, and then the source's end offsets. Whatever an application wrote before it committed lies
 * before those ends. So the offsets are stored only when the partitions here are stable up to there. Otherwise a forced
 * promotion could skip input whose output never arrived. */
#include <inttypes.h>
#include <stdlib.h>

#include "node/service/mirror/job_groups.h"
#include "node/service/mirror/mirror_progress.h"
#include "node/service/service_internal.h"
#include "proto/base/mutant.h"

#define PAUSE_MS 5000
#define REFRESH_MS 3600000 /* unchanged offsets are stored again, or they would expire */
/* A first copy can take days, so it delays the offsets only this long. That is enough for a topic that is new. */
#define FIRST_COPY_WAIT_MS 30000
#define QUIET_WAIT_MS 60000 /* a longer wait gets a note */

struct copying {
    struct mirror_job job;
    uint64_t copied_ms; /* when the last complete round began; 0: there was none */
    uint64_t refreshed_ms;
    uint64_t *stored; /* the digests of the groups that are stored as the source had them last; sorted */
    size_t n_stored;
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
        g->to_store = g->n_offsets > 0 && !known;
        any = any || g->to_store;
    }
    if (!any) {
        remember_stored(task);
        job_end_round(round->task);
    }
}

/* A topic that the source has deleted gets no more records, so nothing waits for it. */
static void check_ends(struct task *task)
{
    struct mirror_round *round = task->state;

    for (uint32_t i = 0; i < round->n_partitions; i++) {
        const struct job_partition *p = &round->partitions[i];
        if (p->source_end < 0 && p->topic->source != JOB_SOURCE_GONE) {
            if (!round->incomplete) {
                round_fail(round, p->topic->name, p->number, "%s-%d has no leader at the source", p->topic->name,
                           (int)p->number);
            }
            job_end_round(round->task);
            return;
        }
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

/* NULL: none. */
static const struct job_partition *first_behind(const struct mirror_round *round, uint64_t waited_ms)
{
    for (uint32_t i = 0; i < round->n_partitions; i++) {
        const struct job_partition *p = &round->partitions[i];
        bool exempt = p->here.group != 0 && !p->here.first_copy_done && waited_ms >= FIRST_COPY_WAIT_MS;
        if (p->here.last_stable < p->source_end && !exempt && !MUTANT(IMPORT_AHEAD_OF_OUTPUT)) {
            return p;
        }
    }
    return NULL;
}

/* A consumer that began beyond the end of a first copy would reset its offset. The group's digest is changed, so that
 * the next round stores it again. */
static void drop_offsets_beyond_end(const struct mirror_round *round, struct job_group *g)
{
    uint32_t kept = 0;

    for (uint32_t i = 0; i < g->n_offsets; i++) {
        const struct imported_offset *o = &g->offsets[i];
        const struct metadata_topic *t = metadata_fsm_topic(service_metadata(round->service), &o->topic);
        const struct job_partition *p = &round_find_topic(round, kafka_string(t->name))->partitions[o->partition];
        assert((uint32_t)o->partition < p->topic->n_partitions);
        if (o->offset <= p->here.end || p->here.end >= p->source_end) {
            g->offsets[kept++] = *o;
        }
    }
    g->digest += g->n_offsets - kept;
    g->n_offsets = kept;
}

/* The ends stay those of this round, so a mirror that always lags reaches them all the same. */
static void await_records(struct task *task)
{
    struct mirror_round *round = task->state;
    uint64_t waited_ms = env_now_ms(round->service->env) - round->began_ms;
    const struct job_partition *p = first_behind(round, waited_ms);

    if (!topics_still_follow(round) || round_mirror(round)->spec->paused) {
        job_end_round(round->task);
        return;
    }
    if (p == NULL) {
        for (struct job_group *g = round->groups->first; g != NULL; g = g->next) {
            drop_offsets_beyond_end(round, g);
        }
        return;
    }
    if (waited_ms >= QUIET_WAIT_MS) {
        round_note(round, round->code, p->topic->name, p->number,
                   "group offsets wait until %s-%d is copied up to offset %" PRId64 "%s", p->topic->name,
                   (int)p->number, p->source_end,
                   p->here.end >= p->source_end ? ", and until a transaction has ended that is open before it" : "");
        round_show_notes(round);
    }
    job_repeat(task, 1, waited_ms < PAUSE_MS ? JOB_POLL_MS : 4 * JOB_POLL_MS);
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

static void copying_free(struct task *t)
{
    free(((struct copying *)t->state)->stored);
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
    {"choose_groups", choose_groups},
    {"read_ends", job_read_ends},
    {"check_ends", check_ends},
    {"read_positions", job_read_positions},
    {"await_records", await_records},
    {"store_groups", job_store_groups},
    {"remember_stored", remember_stored},
    {0},
};

const struct job_kind mirror_offsets_job = {
    MIRROR_JOB(struct copying),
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
