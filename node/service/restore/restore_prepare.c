/* The first phase, on the metadata's leader: brings back everything but the records. Each step may be repeated, by this
 * leader or the next.
 *
 * The groups' offsets come before the topics. Otherwise a consumer that is already waiting for its topic would find no
 * offset, and reset its position. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/fsm/consumer/consumer_groups.h"
#include "node/service/mirror/offset_import.h"
#include "node/service/restore/restore_internal.h"

#define SKIPS_PER_TURN 1000

struct restore_prepare {
    struct service *service;
    uint64_t job;
    struct source source;
    struct restore_saved saved;
    enum {
        PREPARE_READING,
        PREPARE_RUNNING, /* @timer takes the next step, or one is under way */
        PREPARE_DONE,
        PREPARE_FAILED,
        PREPARE_STOPPED /* it is freed when no step is under way */
    } state;
    bool busy;
    size_t stage;
    struct restore_cursor cursor; /* before the step that is under way, ... */
    struct restore_cursor next;   /* ... and after it */
    struct cluster_proposal proposal;
    struct service_import import;
    struct imported_offset *offsets;
    struct timer timer;
    char problem[RESTORE_TEXT_SIZE];
};

static void give_up(struct restore_prepare *p, const char *text)
{
    p->state = PREPARE_FAILED;
    (void)snprintf(p->problem, sizeof p->problem, "%s", text);
    env_timer_start(p->service->env, &p->timer, 0);
}

/* Too few living nodes for a topic's replicas is no reason to give up either. */
static void step_ended(struct restore_prepare *p, int error, const char *text)
{
    p->busy = false;
    if (p->state != PREPARE_RUNNING) {
        return;
    }
    if (error == 0) {
        p->cursor = p->next;
        p->problem[0] = '\0';
        env_timer_start(p->service->env, &p->timer, 0);
    } else if (err_retriable(error) || error == ERR_INVALID_REPLICAS) {
        (void)snprintf(p->problem, sizeof p->problem, "%s", text);
        env_timer_start(p->service->env, &p->timer, SERVICE_TICK_MS);
    } else {
        give_up(p, text[0] != '\0' ? text : err_text(error));
    }
}

/* If an earlier attempt has created the topic after all, the next one finds it by its id. */
static void on_proposed(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    step_ended(container_of(proposal, struct restore_prepare, proposal), error == ERR_TOPIC_EXISTS ? ERR_BUSY : error,
               reply->text);
}

/* ---- the groups' offsets ---- */

/* ERR_GROUP_NOT_FOUND: the name belongs to another kind of group here, which has no use for them. */
static void on_imported(struct service_import *import, int error)
{
    struct restore_prepare *p = container_of(import, struct restore_prepare, import);
    char text[ERRMSG_SIZE] = "";

    if (error != 0 && (error == ERR_BUSY || !err_retriable(error))) {
        (void)snprintf(text, sizeof text, "cannot store the offsets of group \"%.128s\": %s", import->group,
                       err_text(error));
    }
    step_ended(p, error == ERR_GROUP_NOT_FOUND ? 0 : error, text);
}

/* NULL: there are no more. */
static const struct saved_group *next_group(const struct restore_saved *saved, struct restore_cursor *cursor)
{
    for (; cursor->table < METADATA_COORDINATORS_MAX; cursor->table++) {
        const struct consumer_groups *coordinator = restore_saved_coordinator(saved, (uint32_t)cursor->table);
        const struct list *all = coordinator == NULL ? NULL : consumer_groups_groups(coordinator);
        const struct list *before = cursor->at != NULL ? cursor->at : all;
        if (all != NULL && before->next != all) {
            cursor->at = before->next;
            return list_entry(before->next, struct saved_group, link);
        }
        cursor->at = NULL;
    }
    return NULL;
}

static size_t collect_offsets(const struct restore_step *step, const struct saved_group *g, struct imported_offset *out)
{
    size_t n = 0;

    for (const struct consumer_offset *o = consumer_groups_offset_next(g, NULL); o != NULL;
         o = consumer_groups_offset_next(g, o)) {
        const struct metadata_topic *t = metadata_fsm_topic(step->saved->metadata, &o->topic);
        if (t != NULL && restore_selects(step->saved, step->job->spec, t)) {
            out[n++] = (struct imported_offset){restore_topic_id(step->job->spec, &t->id), o->partition,
                                                o->metadata->size, o->metadata->data, o->offset};
        }
    }
    return n;
}

static int next_offsets(struct restore_step *step)
{
    struct restore_prepare *p = container_of(step->proposal, struct restore_prepare, proposal);
    const struct saved_group *g = next_group(step->saved, &step->cursor);

    if (g == NULL) {
        step->cursor.ended = true;
        return 0;
    }
    free(p->offsets);
    p->offsets = calloc((size_t)g->n_offsets + 1, sizeof *p->offsets);
    if (p->offsets == NULL) {
        return ERR_NOMEM;
    }
    p->import = (struct service_import){
        .group = g->id->data,
        .round = 1,
        .offsets = p->offsets,
        .n = collect_offsets(step, g, p->offsets),
        .share = restore_is_whole(step->job->spec) && consumer_is_share(g->managed, g->protocol_type),
        .done = on_imported,
    };
    if (p->import.n == 0 && !p->import.share) {
        return 0;
    }
    p->next = step->cursor; /* the import may end inside the call */
    service_import_offsets(step->service, &p->import);
    return RESTORE_PROPOSED;
}

/* ---- the steps ---- */

static const struct {
    int (*next)(struct restore_step *step);
    bool whole_only;
} stages[] = {
    {restore_next_schemas, true}, {restore_next_access, true},  {next_offsets, false},
    {restore_next_topic, false},  {restore_next_configs, true},
};

static void take_step(struct restore_prepare *p, const struct restore_job *job)
{
    char text[ERRMSG_SIZE] = "";
    struct restore_step step = {p->service, job, &p->saved, p->cursor, &p->proposal, text};
    int rv = 0;

    p->proposal = (struct cluster_proposal){.done = on_proposed, .timeout_ms = RESTORE_PROPOSAL_TIMEOUT_MS};
    p->busy = true;
    for (int i = 0; i < SKIPS_PER_TURN && rv == 0 && !step.cursor.ended; i++) {
        p->cursor = step.cursor;
        rv = stages[p->stage].next(&step);
    }
    p->next = step.cursor;
    if (rv != RESTORE_PROPOSED) {
        step_ended(p, rv, text);
    }
}

static void on_timer(struct timer *timer)
{
    struct restore_prepare *p = container_of(timer, struct restore_prepare, timer);
    struct service *s = p->service;
    const struct restore_job *job = metadata_fsm_restore_job(service_metadata(s));

    while (job != NULL && job->id == p->job && p->state == PREPARE_RUNNING) {
        if (p->stage == sizeof stages / sizeof stages[0]) {
            p->state = PREPARE_DONE;
        } else if (p->cursor.ended || (stages[p->stage].whole_only && !restore_is_whole(job->spec))) {
            p->stage++;
            p->cursor = (struct restore_cursor){0};
        } else {
            take_step(p, job);
            return;
        }
    }
    restore_job_step(s);
}

static void on_saved(struct restore_saved *saved, int status, const char *errmsg)
{
    struct restore_prepare *p = container_of(saved, struct restore_prepare, saved);

    p->state = PREPARE_RUNNING;
    if (status != 0) {
        give_up(p, errmsg);
    } else {
        env_timer_start(p->service->env, &p->timer, 0);
    }
}

static struct restore_prepare *begin(struct service *s, const struct restore_job *job)
{
    struct restore_prepare *p = calloc(1, sizeof *p);
    char errmsg[ERRMSG_SIZE];
    struct object_ref point;

    if (p == NULL) {
        return NULL;
    }
    p->service = s;
    p->job = job->id;
    timer_init(&p->timer, on_timer);
    if (restore_source_of_job(s, job, &p->source, &point, errmsg) != 0) {
        give_up(p, errmsg);
    } else if (restore_saved_read(&p->saved, s, &p->source, &point, true, on_saved) != 0) {
        give_up(p, err_text(ERR_NOMEM));
    }
    return p;
}

struct restore_outcome restore_prepare_step(struct service *s, const struct restore_job *job)
{
    struct restore_outcome outcome = {.state = RESTORE_WORKS, .problem = ""};

    if (s->restore->prepare == NULL) {
        s->restore->prepare = begin(s, job);
    }
    const struct restore_prepare *p = s->restore->prepare;
    if (p == NULL || p->state == PREPARE_STOPPED) {
        return outcome;
    }
    outcome.problem = p->state == PREPARE_READING ? p->source.problem : p->problem;
    if (p->state == PREPARE_DONE || p->state == PREPARE_FAILED) {
        outcome.state = p->state == PREPARE_DONE ? RESTORE_DONE : RESTORE_GAVE_UP;
    }
    return outcome;
}

void restore_prepare_stop(struct service *s, uint64_t keep_job, bool crashed)
{
    struct restore_prepare *p = s->restore->prepare;

    if (p == NULL || (p->job == keep_job && p->state != PREPARE_STOPPED)) {
        return;
    }
    p->state = PREPARE_STOPPED;
    p->source.crashed = crashed;
    env_timer_stop(s->env, &p->timer);
    if (!p->busy) {
        restore_prepare_free(s);
    } else {
        source_close(&p->source); /* all reads have ended */
    }
}

void restore_prepare_free(struct service *s)
{
    struct restore_prepare *p = s->restore->prepare;

    if (p != NULL) {
        restore_saved_close(&p->saved);
        source_close(&p->source);
        free(p->offsets);
        free(p);
        s->restore->prepare = NULL;
    }
}
