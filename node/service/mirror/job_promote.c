/* The job that promotes the topics in MIRROR_PROMOTING when nothing can be lost. Its decision is a command of the
 * metadata, after which the partitions' leaders go on (node/shard/mirror/promotion.h).
 *
 * Cairn cannot fence another cluster. So it takes the source as stopped when nothing has changed there for a while. */
#include <inttypes.h>
#include <stdlib.h>
#include <xxhash.h>

#include "node/fsm/access/access_state.h"
#include "node/service/mirror/job_groups.h"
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
    uint64_t digest;   /* of the source's ends and offsets, ... */
    uint64_t since_ms; /* ... which have not changed since then; 0: the last round found something to wait for */
    uint64_t previous_since_ms;
    struct cluster_proposal decision;
    struct job *job;
    struct topic_activity *activity; /* in the order of the round's topics */
    uint32_t n_activity;
};

static void free_state(void *state)
{
    free(((struct promoting *)state)->activity);
}

/* A round that fails or ends early interrupts the quiet time. */
static void begin(struct job *job)
{
    struct promoting *state = job->state;

    state->previous_since_ms = state->since_ms;
    state->since_ms = 0;
}

/* ---- what it waits for ---- */

static void check_partition(struct job *job, const struct job_partition *p)
{
    const char *name = p->topic->name;
    int number = p->number;

    if (p->source_end < 0) {
        job_fail(job, name, number, "the end of %s-%d at the source is not known", name, number);
    } else if (p->here.group == 0) {
        job_fail(job, name, number, "%s-%d has no leader in this cluster", name, number);
    } else if (p->here.end < p->source_end && !MUTANT(PROMOTE_WITH_LAG)) {
        job_fail(job, name, number, "%s-%d is %" PRId64 " records behind the source%s", name, number,
                 p->source_end - p->here.end, job_mirror(job)->spec->paused ? ", and the mirror is paused" : "");
    } else if (p->here.end > p->source_end) {
        job_fail(
            job, name, number,
            "%s-%d is still being written at the source, or the source has lost records: it ended at offset %" PRId64
            " there, and ends at %" PRId64 " here",
            name, number, p->source_end, p->here.end);
    } else if (p->here.open_producer >= 0) {
        job_fail(job, name, number, "producer %" PRId64 " has a transaction open in %s-%d at the source",
                 p->here.open_producer, name, number);
    }
}

static void check_topic(struct job *job, const struct job_topic *t)
{
    if (t->source == JOB_SOURCE_GONE) {
        job_fail(job, t->name, -1,
                 "topic \"%s\" was deleted%s at the source, so its copy cannot be compared: promote it with --force%s",
                 t->name, t->recreated ? " and created again" : "",
                 t->recreated ? " to keep the old records, or delete it here to copy the new topic" : "");
        return;
    }
    if (t->n_source_partitions > t->n_partitions) {
        job_fail(job, t->name, -1, "topic \"%s\" has %" PRIu32 " partitions at the source, and only %" PRIu32 " here",
                 t->name, t->n_source_partitions, t->n_partitions);
    }
    for (uint32_t i = 0; i < t->n_partitions; i++) {
        check_partition(job, &t->partitions[i]);
    }
}

static void check_group(struct job *job, const struct job_group *g)
{
    if (g->has_members) {
        job_fail(job, NULL, -1, "group \"%.200s\" still has members at the source: stop its consumers", g->name.data);
    } else if (g->unstable) {
        job_fail(job, NULL, -1, "an open transaction at the source commits offsets of group \"%.200s\"", g->name.data);
    }
}

static uint64_t digest_source(const struct job *job)
{
    uint64_t digest = 0;

    for (uint32_t i = 0; i < job->round.n_partitions; i++) {
        const struct job_partition *p = &job->round.partitions[i];
        digest += XXH3_64bits_withSeed(&p->source_end, sizeof p->source_end, p->group);
    }
    for (const struct job_group *g = job->round.groups->first; g != NULL; g = g->next) {
        digest += g->digest;
    }
    return digest;
}

static void note_if_written(struct job *job, const struct job_topic *t, struct topic_activity *seen)
{
    uint64_t now_ms = env_now_ms(job->service->env);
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
        job_note(job, WARNING, t->name, -1, "topic \"%s\" is still being written at the source: stop its producers",
                 t->name);
    }
}

/* This only explains the wait. check_quiet() decides. */
static void name_written_topics(struct job *job)
{
    struct promoting *state = job->state;

    if (state->n_activity != job->round.n_topics) {
        free(state->activity);
        state->activity = calloc((size_t)job->round.n_topics + 1, sizeof *state->activity);
        state->n_activity = state->activity != NULL ? job->round.n_topics : 0;
    }
    for (uint32_t i = 0; i < state->n_activity; i++) {
        note_if_written(job, &job->round.topics[i], &state->activity[i]);
    }
}

/* ---- what may surprise afterwards ---- */

static void warn_of_groups(struct job *job)
{
    bool members_unknown = false;

    for (const struct job_group *g = job->round.groups->first; g != NULL; g = g->next) {
        if (g->other != NULL) {
            job_note(job, WARNING, NULL, -1,
                     "group \"%.200s\" also reads topic \"%.200s\", which this promotion leaves out", g->name.data,
                     g->other);
        }
        members_unknown = members_unknown || !g->members_known;
    }
    if (members_unknown) {
        job_note(job, WARNING, NULL, -1,
                 "the source is too old to tell whether groups have members: stop all consumers");
    }
}

/* The rule with which an operator stops the producers at the source may have been copied. */
static void warn_of_rules(struct job *job)
{
    const struct access_list *rules = &metadata_fsm_access(service_metadata(job->service))->tables[ACCESS_ACLS];

    for (size_t i = 0; i < rules->n; i++) {
        const Acl *rule = (const Acl *)rules->items[i];
        if (!rule->deny || rule->resource != ACL_TOPIC || !acl_covers_operation(rule, ACL_WRITE)) {
            continue;
        }
        for (uint32_t k = 0; k < job->round.n_topics; k++) {
            const char *name = job->round.topics[k].name;
            if (acl_covers_name(rule, name)) {
                job_note(job, WARNING, name, -1,
                         "an ACL in this cluster denies user \"%.100s\" to write to topic \"%s\"", rule->user, name);
                break;
            }
        }
    }
}

/* ---- the decision ---- */

static void check_quiet(struct job *job)
{
    struct promoting *state = job->state;
    uint64_t digest = digest_source(job);
    bool same = state->previous_since_ms != 0 && digest == state->digest;

    /* From the end of the first round to the beginning of this one, so that slow rounds do not count. */
    state->since_ms = same ? state->previous_since_ms : env_now_ms(job->service->env);
    state->digest = digest;
    if (job->round.began_ms < state->since_ms + QUIET_MS) {
        job_fail(job, NULL, -1,
                 "the topics to promote have caught up; the source's topics and groups must stay unchanged for %d s",
                 QUIET_MS / 1000);
    }
}

static void check(struct job *job)
{
    name_written_topics(job);
    for (struct job_group *g = job->round.groups->first; g != NULL; g = g->next) {
        check_group(job, g);
        g->to_store = !MUTANT(PROMOTE_WITHOUT_OFFSETS);
    }
    for (uint32_t i = 0; i < job->round.n_topics; i++) {
        check_topic(job, &job->round.topics[i]);
    }
    if (!job->round.incomplete) {
        check_quiet(job);
    }
    warn_of_groups(job);
    warn_of_rules(job);
    if (job->round.incomplete) {
        job_end(job);
    }
}

/* Kafka stores a share group's start offset one acknowledgement late, but its lag is exact. Only now, when the ends
 * have not moved for a while, does a lag of 0 say which records are finished. */
static void skip_finished_records(struct job *job)
{
    for (struct job_group *g = job->round.groups->first; g != NULL; g = g->next) {
        for (uint32_t i = 0; g->share && i < g->n_offsets; i++) {
            struct imported_offset *o = &g->offsets[i];
            const struct metadata_topic *known = metadata_fsm_topic(service_metadata(job->service), &o->topic);
            const struct job_topic *t = known == NULL ? NULL : job_find_topic(job, kafka_string(known->name));
            if (t != NULL && g->drained[i]) {
                o->offset = t->partitions[o->partition].source_end;
            }
        }
    }
}

static void decided(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    struct job *job = container_of(proposal, struct promoting, decision)->job;
    const struct metadata_mirror *mirror = error == 0 ? job_mirror(job) : NULL;

    if (mirror != NULL) {
        log_event(job->service->env->logger, LOG_INFO, "mirror_promoted", "mirror=%s topics=%" PRIu32,
                  mirror->spec->name, job->round.n_topics);
    } else if (error != 0) {
        job_fail(job, NULL, -1, "the promotion is not committed yet: %s", err_text(error));
    }
    job_release(job);
}

/* The command is refused if a topic was added, or the promotion was cancelled, since the round began. */
static void decide(struct job *job)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Native__ChangeMirrorTopics change = CAIRN__NATIVE__CHANGE_MIRROR_TOPICS__INIT;
    struct promoting *state = job->state;

    change.topic_ids = job_alloc(job, job->round.n_topics, sizeof *change.topic_ids);
    if (job->round.incomplete) {
        return;
    }
    if (job_mirror(job)->state != MIRROR_PROMOTING) {
        change.n_topic_ids = job->round.n_topics;
    }
    for (size_t i = 0; i < change.n_topic_ids; i++) {
        change.topic_ids[i] = (ProtobufCBinaryData){sizeof(struct uuid), job->round.topics[i].id.bytes};
    }
    change.id = job->mirror;
    change.state = MIRROR_PROMOTED;
    change.topics_revision = job->round.topics_revision;
    change.time_ms = service_wall_ms(job->service);
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_CHANGE_MIRROR_TOPICS;
    command.change_mirror_topics = &change;
    state->job = job;
    state->decision = (struct cluster_proposal){.done = decided, .timeout_ms = DECISION_TIMEOUT_MS};
    job_hold(job);
    cluster_propose(job->service->cluster, &command, &state->decision);
}

static bool is_promoting(const struct metadata_topic *t, int64_t wall_ms)
{
    return t->mirroring.state == MIRROR_PROMOTING;
}

/* A mirror is also promoted as a whole if it has no topics, or all of them are promoted already. */
static bool is_requested(const struct metadata_mirror *mirror, uint32_t n_topics)
{
    return n_topics > 0 || mirror->state == MIRROR_PROMOTING;
}

static job_step *const steps[] = {
    begin, job_read_topics,       job_read_groups,  job_read_ends, job_read_positions,
    check, skip_finished_records, job_store_groups, decide,        NULL,
};

const struct job_kind job_promote = {
    .code = "promotion_waits",
    .selects = is_promoting,
    .wanted = is_requested,
    .steps = steps,
    .pause_ms = PAUSE_MS,
    .state_size = sizeof(struct promoting),
    .free_state = free_state,
};
