/* The job that promotes the topics in MIRROR_PROMOTING when nothing in their readiness report blocks it
 * (mirror_readiness.h). Its decision is a command of the metadata, after which the partitions' leaders go on
 * (node/shard/mirror/promotion.h).
 *
 * Cairn cannot fence another cluster. So it takes the source as stopped when nothing has changed there for a while. */
#include <inttypes.h>
#include <stdlib.h>
#include <xxhash.h>

#include "node/service/mirror/job_groups.h"
#include "node/service/mirror/mirror_progress.h"
#include "node/service/mirror/mirror_readiness.h"
#include "node/service/service_internal.h"
#include "proto/base/mutant.h"

#define PAUSE_MS 1000
#define QUIET_MS 10000
#define DECISION_TIMEOUT_MS 10000
#define WARNING "promotion_warning"

struct topic_activity {
    struct uuid id;
    uint64_t ends;       /* the sum of its end offsets at the source */
    uint64_t changed_ms; /* 0: no change was seen */
};

struct promoting {
    struct mirror_job job;
    uint64_t digest;   /* of the source's ends and offsets, ... */
    uint64_t since_ms; /* ... which have not changed since then; 0: the last round found something to wait for */
    uint64_t previous_since_ms;
    struct topic_activity *activity; /* in the order of the round's topics */
    uint32_t n_activity;
};

static void promoting_free(struct task *t)
{
    free(((struct promoting *)t->state)->activity);
}

static void promoting_check(const struct task *t)
{
    const struct promoting *state = t->state;

    assert(state->since_ms <= env_now_ms(t->service->env));
    assert(state->since_ms == 0 || state->since_ms >= state->previous_since_ms);
    assert(state->n_activity == 0 || state->activity != NULL);
}

static bool is_promoting(const struct metadata_topic *t, int64_t wall_ms)
{
    return t->mirroring.state == MIRROR_PROMOTING;
}

/* A mirror is also promoted as a whole if it has no topics, or all of them are promoted already. A round that fails or
 * ends early interrupts the quiet time. */
static void list_topics(struct task *task)
{
    struct mirror_round *round = task->state;
    struct promoting *state = round->state;

    state->previous_since_ms = state->since_ms;
    state->since_ms = 0;
    round->notes_max = READINESS_NOTES_MAX;
    round_list_topics(round, MIRROR_PROMOTION_WAITS, is_promoting);
    round_start(round, round->n_topics > 0 || round_mirror(round)->state == MIRROR_PROMOTING);
}

/* ---- what it waits for ---- */

static uint64_t digest_source(const struct mirror_round *round)
{
    uint64_t digest = 0;

    for (uint32_t i = 0; i < round->n_partitions; i++) {
        const struct job_partition *p = &round->partitions[i];
        digest += XXH3_64bits_withSeed(&p->source_end, sizeof p->source_end, p->group);
    }
    for (const struct job_group *g = round->groups->first; g != NULL; g = g->next) {
        digest += g->digest;
    }
    return digest;
}

static void note_if_written(struct mirror_round *round, const struct job_topic *t, struct topic_activity *seen)
{
    uint64_t now_ms = env_now_ms(round->service->env);
    uint64_t ends = 0;

    for (uint32_t i = 0; i < t->n_partitions; i++) {
        if (t->partitions[i].source_end < 0) {
            return;
        }
        ends += (uint64_t)t->partitions[i].source_end;
    }
    if (!uuid_equal(&seen->id, &t->id)) {
        *seen = (struct topic_activity){.id = t->id, .ends = ends};
    } else if (seen->ends != ends) {
        seen->ends = ends;
        seen->changed_ms = now_ms;
    }
    if (seen->changed_ms != 0 && now_ms < seen->changed_ms + QUIET_MS) {
        round_note(round, WARNING, t->name, -1, "topic \"%s\" is still being written at the source: stop its producers",
                   t->name);
    }
}

/* This only explains the wait. check_quiet() decides. */
static void name_written_topics(struct mirror_round *round)
{
    struct promoting *state = round->state;

    if (state->n_activity != round->n_topics) {
        free(state->activity);
        state->activity = calloc((size_t)round->n_topics + 1, sizeof *state->activity);
        state->n_activity = state->activity != NULL ? round->n_topics : 0;
    }
    for (uint32_t i = 0; i < state->n_activity; i++) {
        note_if_written(round, &round->topics[i], &state->activity[i]);
    }
}

/* ---- what may surprise afterwards ---- */

static void warn_of_groups(struct mirror_round *round)
{
    for (const struct job_group *g = round->groups->first; g != NULL; g = g->next) {
        if (g->other != NULL) {
            round_note(round, WARNING, NULL, -1,
                       "group \"%.200s\" also reads topic \"%.200s\", which this promotion leaves out", g->name.data,
                       g->other);
        }
    }
}

/* ---- the decision ---- */

static void check_quiet(struct mirror_round *round)
{
    struct promoting *state = round->state;
    uint64_t digest = digest_source(round);
    bool same = state->previous_since_ms != 0 && digest == state->digest;

    /* From the end of the first round to the beginning of this one, so that slow rounds do not count. */
    state->since_ms = same ? state->previous_since_ms : env_now_ms(round->service->env);
    state->digest = digest;
    if (round->began_ms < state->since_ms + QUIET_MS) {
        round_wait(round, NULL, -1,
                   "the topics to promote have caught up; the source's topics and groups must stay unchanged for %d s",
                   QUIET_MS / 1000);
    }
}

static void check(struct task *task)
{
    struct mirror_round *round = task->state;
    const struct promoting *state = round->state;

    name_written_topics(round);
    for (struct job_group *g = round->groups->first; g != NULL; g = g->next) {
        g->to_store = !MUTANT(PROMOTE_WITHOUT_OFFSETS);
    }
    if (!round->incomplete) {
        check_quiet(round);
    }
    mirror_readiness_add_other_jobs(round, round->incomplete ? 0 : state->since_ms + QUIET_MS);
    warn_of_groups(round);
    if (round->incomplete) {
        job_end_round(round->task);
    }
}

/* Kafka stores a share group's start offset one acknowledgement late, but its lag is exact. Only now, when the ends
 * have not moved for a while, does a lag of 0 say which records are finished. */
static void skip_finished_records(struct task *task)
{
    struct mirror_round *round = task->state;

    for (struct job_group *g = round->groups->first; g != NULL; g = g->next) {
        for (uint32_t i = 0; g->share && i < g->n_offsets; i++) {
            struct imported_offset *o = &g->offsets[i];
            const struct metadata_topic *known = metadata_fsm_topic(service_metadata(round->service), &o->topic);
            const struct job_topic *t = known == NULL ? NULL : round_find_topic(round, kafka_string(known->name));
            if (t != NULL && g->drained[i]) {
                o->offset = t->partitions[o->partition].source_end;
            }
        }
    }
}

static void promotion_committed(struct task *task, int error, const struct metadata_reply *reply)
{
    struct mirror_round *round = task->state;

    if (error == 0) {
        log_event(round->service->env->logger, LOG_INFO, "mirror_promoted", "mirror=%s topics=%" PRIu32,
                  round_mirror(round)->spec->name, round->n_topics);
    } else {
        round_fail(round, NULL, -1, "the promotion is not committed yet: %s", err_text(error));
    }
}

/* The command is refused if a topic was added, or the promotion was cancelled, since the round began. */
static void decide(struct task *task)
{
    struct mirror_round *round = task->state;
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Native__ChangeMirrorTopics change = CAIRN__NATIVE__CHANGE_MIRROR_TOPICS__INIT;
    const struct promoting *state = round->state;

    change.topic_ids = round_alloc(round, round->n_topics, sizeof *change.topic_ids);
    if (round->incomplete) {
        return;
    }
    assert(state->since_ms != 0 && round->began_ms >= state->since_ms + QUIET_MS);
    if (round_mirror(round)->state != MIRROR_PROMOTING) {
        change.n_topic_ids = round->n_topics;
    }
    for (size_t i = 0; i < change.n_topic_ids; i++) {
        change.topic_ids[i] = (ProtobufCBinaryData){sizeof(struct uuid), round->topics[i].id.bytes};
    }
    change.id = round->job->key;
    change.state = MIRROR_PROMOTED;
    change.topics_revision = round->topics_revision;
    change.time_ms = service_wall_ms(round->service);
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_CHANGE_MIRROR_TOPICS;
    command.change_mirror_topics = &change;
    task_propose(task, &command, DECISION_TIMEOUT_MS, promotion_committed);
}

static const struct job_step steps[] = {
    {"list_topics", list_topics},
    MIRROR_COMPARISON_STEPS,
    {"check", check},
    {"list_copies", job_list_copies},
    {"confirm_deletions", job_confirm_deletions},
    {"delete_copies", job_delete_copies},
    {"skip_finished_records", skip_finished_records},
    {"store_groups", job_store_groups},
    {"decide", decide},
    {0},
};

const struct job_kind mirror_promotion_job = {
    MIRROR_JOB(struct promoting),
    .name = "mirror_promotion",
    .generation = mirror_job_generation,
    .tick = mirror_job_tick,
    .steps = steps,
    .pause_ms = PAUSE_MS,
    .instance.free = promoting_free,
    .instance.check = promoting_check,
};
