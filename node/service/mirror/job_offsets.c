/* The job that copies the source's group offsets.
 *
 * It reads the offsets, and then the source's end offsets. Whatever an application wrote before it committed lies
 * before those ends. So the offsets are stored only when the partitions here are stable up to there. Otherwise a forced
 * promotion could skip input whose output never arrived. */
#include <inttypes.h>
#include <stdlib.h>

#include "node/service/mirror/job_groups.h"
#include "node/service/service_internal.h"
#include "proto/base/mutant.h"

#define PAUSE_MS 5000
#define REFRESH_MS 3600000 /* unchanged offsets are stored again, or they would expire */
/* A first copy can take days, so it delays the offsets only this long. That is enough for a topic that is new. */
#define FIRST_COPY_WAIT_MS 30000
#define QUIET_WAIT_MS 60000 /* a longer wait gets a note */

struct copying {
    uint64_t copied_ms;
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

static void remember_stored(struct job *job)
{
    struct copying *c = job->state;
    size_t n = 0;

    for (const struct job_group *g = job->round.groups->first; g != NULL; g = g->next) {
        n++;
    }
    free(c->stored);
    c->stored = calloc(n + 1, sizeof *c->stored);
    c->n_stored = 0;
    if (c->stored == NULL) {
        return;
    }
    for (const struct job_group *g = job->round.groups->first; g != NULL; g = g->next) {
        if (!g->to_store) {
            c->stored[c->n_stored++] = g->digest;
        }
    }
    qsort(c->stored, c->n_stored, sizeof *c->stored, by_digest);
    if (!job->round.incomplete) {
        c->copied_ms = job->round.began_ms;
    }
}

/* If no offset has changed, the source is spared the question for its ends. */
static void choose_groups(struct job *job)
{
    struct copying *c = job->state;
    bool any = false;

    if (job->round.began_ms - c->refreshed_ms >= REFRESH_MS) {
        c->refreshed_ms = job->round.began_ms;
        c->n_stored = 0;
    }
    for (struct job_group *g = job->round.groups->first; g != NULL; g = g->next) {
        bool known =
            c->n_stored > 0 && bsearch(&g->digest, c->stored, c->n_stored, sizeof *c->stored, by_digest) != NULL;
        g->to_store = g->n_offsets > 0 && !known;
        any = any || g->to_store;
    }
    if (!any) {
        remember_stored(job);
        job_end(job);
    }
}

/* A topic that the source has deleted gets no more records, so nothing waits for it. */
static void check_ends(struct job *job)
{
    for (uint32_t i = 0; i < job->round.n_partitions; i++) {
        const struct job_partition *p = &job->round.partitions[i];
        if (p->source_end < 0 && p->topic->source != JOB_SOURCE_GONE) {
            if (!job->round.incomplete) {
                job_fail(job, p->topic->name, p->number, "%s-%d has no leader at the source", p->topic->name,
                         (int)p->number);
            }
            job_end(job);
            return;
        }
    }
}

static bool topics_still_follow(const struct job *job)
{
    for (uint32_t i = 0; i < job->round.n_topics; i++) {
        const struct metadata_topic *t = metadata_fsm_topic(service_metadata(job->service), &job->round.topics[i].id);
        if (t == NULL || !topic_follows(&t->mirroring)) {
            return false;
        }
    }
    return true;
}

/* NULL: none. */
static const struct job_partition *first_behind(const struct job *job, uint64_t waited_ms)
{
    for (uint32_t i = 0; i < job->round.n_partitions; i++) {
        const struct job_partition *p = &job->round.partitions[i];
        bool exempt = p->here.group != 0 && !p->here.first_copy_done && waited_ms >= FIRST_COPY_WAIT_MS;
        if (p->here.last_stable < p->source_end && !exempt && !MUTANT(IMPORT_AHEAD_OF_OUTPUT)) {
            return p;
        }
    }
    return NULL;
}

/* A consumer that began beyond the end of a first copy would reset its offset. The group's digest is changed, so that
 * the next round stores it again. */
static void drop_offsets_beyond_end(const struct job *job, struct job_group *g)
{
    uint32_t kept = 0;

    for (uint32_t i = 0; i < g->n_offsets; i++) {
        const struct imported_offset *o = &g->offsets[i];
        const struct metadata_topic *t = metadata_fsm_topic(service_metadata(job->service), &o->topic);
        const struct job_partition *p = &job_find_topic(job, kafka_string(t->name))->partitions[o->partition];
        if (o->offset <= p->here.end || p->here.end >= p->source_end) {
            g->offsets[kept++] = *o;
        }
    }
    g->digest += g->n_offsets - kept;
    g->n_offsets = kept;
}

/* The ends stay those of this round, so a mirror that always lags reaches them all the same. */
static void await_records(struct job *job)
{
    uint64_t waited_ms = env_now_ms(job->service->env) - job->round.began_ms;
    const struct job_partition *p = first_behind(job, waited_ms);

    if (!topics_still_follow(job) || job_mirror(job)->spec->paused) {
        job_end(job);
        return;
    }
    if (p == NULL) {
        for (struct job_group *g = job->round.groups->first; g != NULL; g = g->next) {
            drop_offsets_beyond_end(job, g);
        }
        return;
    }
    if (waited_ms >= QUIET_WAIT_MS) {
        job_note(job, job->kind->code, p->topic->name, p->number,
                 "group offsets wait until %s-%d is copied up to offset %" PRId64 "%s", p->topic->name, (int)p->number,
                 p->source_end,
                 p->here.end >= p->source_end ? ", and until a transaction has ended that is open before it" : "");
        job_show_notes(job);
    }
    job_go_back(job, 1, waited_ms < PAUSE_MS ? JOB_POLL_MS : 4 * JOB_POLL_MS);
}

static bool follows(const struct metadata_topic *t, int64_t wall_ms)
{
    return topic_follows(&t->mirroring);
}

static bool is_running(const struct metadata_mirror *mirror, uint32_t n_topics)
{
    return n_topics > 0 && !mirror->spec->paused;
}

static void free_copying(void *state)
{
    free(((struct copying *)state)->stored);
}

static job_step *const steps[] = {
    job_read_topics,    job_read_groups, choose_groups,    job_read_ends,   check_ends,
    job_read_positions, await_records,   job_store_groups, remember_stored, NULL,
};

const struct job_kind job_copy_offsets = {
    .code = "offsets_not_copied",
    .selects = follows,
    .wanted = is_running,
    .steps = steps,
    .pause_ms = PAUSE_MS,
    .state_size = sizeof(struct copying),
    .free_state = free_copying,
};

uint64_t job_offsets_copied_ms(const struct job *job)
{
    return ((const struct copying *)job->state)->copied_ms;
}
