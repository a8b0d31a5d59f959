#include "node/service/mirror/mirror_readiness.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <xxhash.h>

#include "node/fsm/metadata/cluster_config.h"
#include "node/fsm/metadata/metadata_erasure.h"
#include "node/service/mirror/mirror_admin.h"
#include "node/service/mirror/mirror_remedies.h"
#include "node/service/mirror/mirror_sync.h"
#include "node/service/service_internal.h"
#include "proto/native/merge.h"

#define PAUSE_MS 5000
#define UNKNOWN "not_compared"

/* ---- what the notes mean ---- */

enum handling {
    PASSES,        /* by itself, or when the clients at the source stop */
    WARNS,         /* it never blocks, but has a remedy */
    RETRIED,       /* a fault that may pass */
    NEEDS_OPERATOR /* if it blocks, waiting does not help */
};

/* The remedy is for notes that block, and have none of their own. A code without a row is RETRIED. */
static const struct meaning {
    const char *code;
    enum handling handling;
    const char *remedy;
} meanings[] = {
    {"records_behind", PASSES, ""},
    {"records_kept", PASSES, ""},
    {"transaction_open", PASSES, "let the producer finish it, or wait for its timeout"},
    {"group_active", PASSES, ""},
    {"schedule_active", PASSES, ""},
    {"schedule_paused", PASSES, ""},
    {"schedule_split", NEEDS_OPERATOR, "promote the other topic too"},
    {"offsets_missing", PASSES, ""},
    {"offsets_wait", PASSES, ""},
    {"promotion_waits", PASSES, ""},
    {"topic_not_copied", PASSES, ""},
    {UNKNOWN, PASSES, ""},
    {MIRROR_SYNC_DIFFERS, PASSES, ""},
    {"schemas_not_copied", RETRIED,
     "remove the cause, or stop copying schemas with \"cairn mirror alter --no-registry\""},
    {"keys_not_copied", RETRIED,
     "remove the cause, or stop copying keys and schemas with \"cairn mirror alter --no-registry\""},
    {"key_conflict", NEEDS_OPERATOR,
     "keys cannot be replaced: mirror into a new cluster, or accept the loss of those fields and promote with --force"},
    {"rules_not_copied", NEEDS_OPERATOR,
     "register new subjects with a rule set of their own, and remove this setting at the source"},
    {"quotas_not_copied", RETRIED, "remove the cause, or stop copying quotas with \"cairn mirror alter --no-quotas\""},
    {"reversal_unfinished", NEEDS_OPERATOR, MIRROR_REVERSAL_REMEDY},
    {"source_topic_gone", NEEDS_OPERATOR, ""},
    {"partition_stopped", NEEDS_OPERATOR, ""},
    {"offsets_pinned", NEEDS_OPERATOR,
     "stop its consumers here and run \"cairn group delete\" here, so that the source's offsets are copied again. If "
     "the group has moved here, let it read past the source's offsets"},
    {"groups_hidden", NEEDS_OPERATOR, "allow the mirror's user Describe on the cluster or on all groups at the source"},
    {"subjects_hidden", WARNS, "allow the mirror's user Read and DescribeConfigs on all subjects at the source"},
    {"erasure_missing", WARNS, ""},
    {"erasure_pending", WARNS, ""},
    {"erasures_not_compared", PASSES, ""},
    {MIRROR_LESS_PROTECTED, NEEDS_OPERATOR, ""},
    {"security_hidden", WARNS, ""},
    {"security_differs", WARNS, "set it here as at the source, unless the difference is intended"},
    {"users_missing", WARNS, "passwords are not copied: run \"cairn user create\" here"},
    {"topic_exists", WARNS,
     "leave the source's topic out with \"cairn mirror alter --exclude\"; or " MIRROR_SAVE_RECORDS
     ", because the local topic may have the only copy, and then delete it"},
    {"records_missing", WARNS,
     "delete the topic here, so that it is copied again, unless the source's retention is about to delete them"},
    {"registry_is_own", NEEDS_OPERATOR, "give the source's with \"cairn mirror alter --registry URL\""},
    {"config_not_copied", NEEDS_OPERATOR,
     "change the config at the source; or accept that other records are kept, and promote the topic with --force"},
    {"topic_refused", RETRIED, "remove the cause, or leave the topic out with \"cairn mirror alter --exclude\""},
    {"not_authorized", RETRIED, "correct the credentials or permissions that \"cairn mirror check\" names"},
    {"source_unreachable", RETRIED,
     "restore the connection to the source, or name other brokers with \"cairn mirror alter --from\"; only if the "
     "whole source is lost, promote with --force"},
    {"mirror_paused", RETRIED, "run \"cairn mirror resume\""},
    {"acls_not_copied", RETRIED,
     "correct it at the source, or stop copying ACLs with \"cairn mirror alter --no-acls\""},
};

static struct meaning meaning_of(const struct mirror_note *note)
{
    for (size_t i = 0; i < sizeof meanings / sizeof meanings[0]; i++) {
        if (strcmp(meanings[i].code, note->code) == 0) {
            return meanings[i];
        }
    }
    return (struct meaning){note->code, RETRIED, ""};
}

const char *mirror_readiness_remedy(const struct mirror_note *note)
{
    struct meaning meaning = meaning_of(note);

    return (note->blocks || meaning.handling == WARNS) && note->remedy[0] == '\0' ? meaning.remedy : note->remedy;
}

/* Partitions and the other jobs report the rest themselves. */
bool mirror_readiness_is_problem(const struct mirror_note *note)
{
    return strcmp(note->code, "erasure_missing") == 0 ||
           (note->blocks && (strcmp(note->code, "offsets_pinned") == 0 || strcmp(note->code, "groups_hidden") == 0));
}

static enum mirror_severity severity_of(const struct mirror_note *note)
{
    enum handling handling = note->needs_operator ? NEEDS_OPERATOR : meaning_of(note).handling;

    if (handling == PASSES) {
        return MIRROR_NOTE;
    }
    return handling == NEEDS_OPERATOR && note->blocks ? MIRROR_ERROR : MIRROR_WARNING;
}

/* ---- collecting the jobs' notes ---- */

struct collector {
    struct service *service;
    const struct metadata_mirror *mirror;
    void (*take)(struct collector *c, const struct mirror_note *note);
    void *data;
    uint64_t since_ms;  /* older rounds do not count */
    uint64_t oldest_ms; /* of the rounds that were taken; 0: one is not known */
    bool out_of_memory;
};

static void take_unfinished(struct collector *c, const struct job_kind *kind, const char *what)
{
    struct mirror_note note = {.code = UNKNOWN, .partition = -1, .blocks = true};

    (void)snprintf(note.text, sizeof note.text, "the job %s has not %s yet", kind->name, what);
    c->take(c, &note);
}

static void collect_job(struct collector *c, const struct job_kind *kind)
{
    struct job *job = job_find(c->service, kind, c->mirror->id);
    const struct mirror_job *state = job != NULL ? job->instance->state : NULL;
    bool explained = false;

    if (job == NULL && kind->generation(c->service, c->mirror->id) == 0) {
        return;
    }
    for (uint32_t i = 0; state != NULL && i < state->notes.n; i++) {
        if (!mirror_note_is_outdated(c->service, c->mirror, state->notes.items[i].code, state->notes.items[i].topic)) {
            c->take(c, &state->notes.items[i]);
        }
        explained = explained || state->notes.items[i].blocks;
    }
    if (state != NULL && state->idle && state->compared_ms != 0 &&
        state->revision >= MAX(c->mirror->spec_revision, c->mirror->topics_revision)) {
        return;
    }
    c->oldest_ms = MIN(c->oldest_ms, state != NULL && !state->idle ? state->compared_ms : 0);
    if (state == NULL || state->idle || state->compared_ms < MAX(c->since_ms, 1)) {
        take_unfinished(c, kind, "compared this cluster with the source");
        if (c->since_ms != 0 && job != NULL && job->round == NULL) {
            job_schedule(job, 0);
        }
    } else if (state->notes.incomplete && !explained) {
        take_unfinished(c, kind, "copied everything");
    }
}

/* The promotion compares and stores group offsets itself, and the watch begins after it. */
static void collect_other_jobs(struct collector *c)
{
    struct mirror_note schemas;

    if (mirror_misses_schemas(c->service, c->mirror, &schemas)) {
        c->take(c, &schemas);
    }
    if (c->mirror->spec->paused) {
        c->take(c, &(struct mirror_note){.code = "mirror_paused",
                                         .partition = -1,
                                         .text = "the mirror is paused, so nothing is copied or compared",
                                         .blocks = true});
        return;
    }
    for (const struct job_kind *const *k = job_kinds; *k != NULL; k++) {
        if (is_mirror_job(*k) && *k != &mirror_readiness_job && *k != &mirror_promotion_job &&
            *k != &mirror_offsets_job && *k != &mirror_watch_job) {
            collect_job(c, *k);
        }
    }
}

static void take_denied_write(void *collector, const struct mirror_note *note)
{
    struct collector *c = collector;

    c->take(c, note);
}

/* With a deadline, an accepted request waits for the next round, and the source may have had its own already. */
static void collect_pending_erasures(struct collector *c)
{
    const struct metadata_fsm *m = service_metadata(c->service);
    const struct metadata_erasure *e = metadata_fsm_erasure(m);
    bool is_hurried = e->newest.hurried && e->disks.id < e->newest.id;
    bool waits = cluster_config_number(m, CLUSTER_CONFIG_ERASE_DEADLINE_MS) != 0 && !is_hurried;
    struct mirror_note note = {.code = "erasure_pending", .partition = -1, .blocks = true, .needs_operator = waits};

    for (uint32_t i = 0; i < e->n_results; i++) {
        struct uuid id;
        memcpy(&id, e->results[i]->topic_id.data, sizeof id);
        const struct metadata_topic *t = erasure_results_is_first(e, i, UINT64_MAX) ? metadata_fsm_topic(m, &id) : NULL;
        if (t != NULL && t->mirroring.mirror == c->mirror && topic_follows(&t->mirroring)) {
            (void)snprintf(note.topic, sizeof note.topic, "%s", t->name);
            (void)snprintf(
                note.text, sizeof note.text,
                "erased keys of %s stay readable on the standby until its next round, or until \"cairn erase "
                "now --until unreadable\" has run there",
                t->name);
            c->take(c, &note);
        }
    }
}

static void add_to_round(struct collector *c, const struct mirror_note *note)
{
    struct mirror_round *round = c->data;
    bool concerned = note->topic[0] == '\0' || c->mirror->state == MIRROR_PROMOTING ||
                     round_find_topic(round, kafka_string(note->topic)) != NULL;

    if (concerned) {
        round_copy_note(round, note);
    }
}

void mirror_readiness_add_other_jobs(struct mirror_round *round, uint64_t since_ms)
{
    struct collector c = {.service = round->service,
                          .mirror = round_mirror(round),
                          .take = add_to_round,
                          .data = round,
                          .since_ms = since_ms};

    assert(round->job->kind == &mirror_promotion_job);
    collect_other_jobs(&c);
    collect_pending_erasures(&c);
    mirror_list_denied_writes(c.service, c.mirror, false, take_denied_write, &c);
}

/* ---- the report ---- */

static void add_to_report(struct collector *c, const struct mirror_note *note)
{
    Cairn__Native__MirrorNote *out =
        mirror_add_note(c->data, severity_of(note), note->code, note->topic, "%s", note->text);

    if (out != NULL) {
        out->partition = note->partition;
        out->blocks_promotion = note->blocks;
        out->remedy = strdup(mirror_readiness_remedy(note));
    }
    c->out_of_memory = c->out_of_memory || out == NULL || out->remedy == NULL;
}

static enum mirror_readiness state_of(const Cairn__Native__MirrorReadiness *report)
{
    enum mirror_readiness state = READINESS_READY;

    for (size_t i = 0; i < report->n_notes; i++) {
        if (report->notes[i]->severity == MIRROR_ERROR) {
            return READINESS_BLOCKED;
        }
        state = report->notes[i]->blocks_promotion ? READINESS_WAITING : state;
    }
    return report->age_ms < 0 ? READINESS_UNKNOWN : state;
}

static bool has_topics_to_promote(const struct service *s, const struct metadata_mirror *mirror)
{
    list_for_each (pos, metadata_fsm_topics(service_metadata(s))) {
        const struct topic_mirroring *t = &list_entry(pos, struct metadata_topic, link)->mirroring;
        if (t->mirror == mirror && topic_follows(t)) {
            return true;
        }
    }
    return mirror->state != MIRROR_PROMOTED;
}

/* The promotion would fail to store the same offsets. Its age does not count, because it waits for records. */
static void collect_offset_faults(struct collector *c)
{
    const struct mirror_job *job = mirror_job_state(c->service, &mirror_offsets_job, c->mirror);

    for (uint32_t i = 0; job != NULL && i < job->notes.n; i++) {
        c->take(c, &job->notes.items[i]);
    }
}

static void collect_reversing(struct collector *c)
{
    struct mirror_note note = {
        .code = "reversal_unfinished", .partition = -1, .text = MIRROR_NOT_REVERSED, .blocks = true};

    list_for_each (pos, metadata_fsm_topics(service_metadata(c->service))) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        if (t->mirroring.mirror == c->mirror && t->mirroring.state == MIRROR_REVERSING) {
            (void)snprintf(note.topic, sizeof note.topic, "%s", t->name);
            c->take(c, &note);
        }
    }
}

int mirror_readiness_report(struct service *s, const struct metadata_mirror *mirror,
                            Cairn__Native__MirrorReadiness **out)
{
    uint64_t now_ms = env_now_ms(s->env);
    struct collector c = {.service = s, .mirror = mirror, .take = add_to_report};

    *out = NULL;
    if (!has_topics_to_promote(s, mirror)) {
        return 0;
    }
    c.data = *out = message_new(&cairn__native__mirror_readiness__descriptor);
    if (*out == NULL) {
        return ERR_NOMEM;
    }
    collect_reversing(&c);
    collect_pending_erasures(&c);
    if (cluster_leads_metadata(service_cluster(s))) {
        c.oldest_ms = now_ms;
        collect_other_jobs(&c);
        if (!mirror->spec->paused) {
            collect_job(&c, &mirror_readiness_job);
        }
        collect_offset_faults(&c);
        mirror_list_denied_writes(s, mirror, false, take_denied_write, &c);
    }
    assert(c.oldest_ms <= now_ms);
    (*out)->age_ms = c.oldest_ms != 0 ? (int64_t)(now_ms - c.oldest_ms) : -1;
    (*out)->state = strdup(mirror_readiness_name(state_of(*out)));
    return c.out_of_memory || (*out)->state == NULL ? ERR_NOMEM : 0;
}

/* ---- the job that compares records and groups ---- */

struct readiness {
    struct mirror_job job;
    uint64_t *incomplete_groups; /* hashes of the names for mirror_readiness_misses_offsets(); sorted */
    size_t n_incomplete_groups;
};

static int by_hash(const void *left, const void *right)
{
    uint64_t a = *(const uint64_t *)left;
    uint64_t b = *(const uint64_t *)right;

    return (a > b) - (a < b);
}

bool mirror_readiness_misses_offsets(const struct mirror_round *round, struct kafka_string group)
{
    const struct readiness *r = mirror_job_state(round->service, &mirror_readiness_job, round_mirror(round));
    uint64_t hash = XXH3_64bits(group.data, (size_t)group.length);

    return r != NULL && r->n_incomplete_groups > 0 &&
           bsearch(&hash, r->incomplete_groups, r->n_incomplete_groups, sizeof hash, by_hash) != NULL;
}

/* They do not block, because the promotion stores all offsets. A forced one would miss them. */
static void find_missing_offsets(struct task *task)
{
    struct mirror_round *round = task->state;
    struct readiness *r = round->state;
    const struct job_group *example = NULL;
    size_t n = 0;

    for (const struct job_group *g = round->groups->first; g != NULL; g = g->next) {
        n++;
    }
    free(r->incomplete_groups);
    r->incomplete_groups = round->groups->here_known ? calloc(n + 1, sizeof *r->incomplete_groups) : NULL;
    r->n_incomplete_groups = 0;
    for (const struct job_group *g = round->groups->first; r->incomplete_groups != NULL && g != NULL; g = g->next) {
        if (g->n_here < g->n_offsets) {
            r->incomplete_groups[r->n_incomplete_groups++] = XXH3_64bits(g->name.data, (size_t)g->name.length);
            example = g;
        }
    }
    if (example != NULL) {
        qsort(r->incomplete_groups, r->n_incomplete_groups, sizeof *r->incomplete_groups, by_hash);
        round_note(round, "offsets_missing", NULL, -1,
                   "groups whose offsets are not all copied yet: %zu, among them \"%.200s\"", r->n_incomplete_groups,
                   example->name.data);
    }
}

static bool follows(const struct metadata_topic *t, int64_t wall_ms)
{
    return topic_follows(&t->mirroring);
}

static void list_topics(struct task *task)
{
    struct mirror_round *round = task->state;

    round->notes_max = READINESS_NOTES_MAX;
    round_list_topics(round, "comparison_failed", follows);
    round_keep_notes(round, "erasure_missing");
    round_keep_notes(round, MIRROR_LESS_PROTECTED);
    round_keep_notes(round, MIRROR_SYNC_OFF);
    round_start(round, round->n_topics > 0 && !round_mirror(round)->spec->paused);
}

static void readiness_free(struct task *t)
{
    free(((struct readiness *)t->state)->incomplete_groups);
}

static void readiness_check(const struct task *t)
{
    const struct readiness *r = t->state;

    assert(r->job.compared_ms <= MAX(env_now_ms(t->service->env), 1));
    for (size_t i = 1; i < r->n_incomplete_groups; i++) {
        assert(r->incomplete_groups[i - 1] <= r->incomplete_groups[i]);
    }
}

static const struct job_step steps[] = {
    {"list_topics", list_topics},
    MIRROR_COMPARISON_STEPS,
    {"find_missing_offsets", find_missing_offsets},
    {0},
};

const struct job_kind mirror_readiness_job = {
    MIRROR_JOB(struct readiness),
    .name = "mirror_readiness",
    .generation = mirror_job_generation,
    .tick = mirror_job_tick,
    .steps = steps,
    .pause_ms = PAUSE_MS,
    .instance.free = readiness_free,
    .instance.check = readiness_check,
};
