/* The first phase, on the metadata's leader: brings back everything but the records. Each step may be repeated, by this
 * leader or the next.
 *
 * The groups' offsets come before the topics. Otherwise a consumer that is already waiting for its topic would find no
 * offset, and reset its position. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/fsm/consumer/consumer_groups.h"
#include "node/service/consumer/lag_status.h"
#include "node/service/consumer/offset_import.h"
#include "node/service/restore/restore_internal.h"

#define SKIPS_PER_TURN 1000

struct prepare {
    struct restore_saved saved;
    struct restore_cursor cursor; /* before the command that is under way, ... */
    struct restore_cursor next;   /* ... and after it */
    struct imported_offset *offsets;
    struct consumer_loss *losses;
    struct restore_placement placement;
};

/* Repeats the step until its cursor has ended. Too few live nodes for a topic's replicas is no reason to give up. */
static void command_ended(struct task *t, int error, const char *text)
{
    struct prepare *p = t->state;

    if (error == 0 && p->next.ended) {
        p->cursor = (struct restore_cursor){0};
    } else if (error == 0) {
        p->cursor = p->next;
        job_repeat(t, 0, 0);
    } else if (err_retriable(error) || error == ERR_INVALID_REPLICAS) {
        job_repeat(t, 0, SERVICE_TICK_MS);
    } else {
        restore_work_failed(t, text[0] != '\0' ? text : err_text(error));
    }
    restore_work_note(t, error != 0 ? text : "");
}

/* If an earlier attempt has created the topic after all, the next one finds it by its id. */
static void command_committed(struct task *t, int error, const struct metadata_reply *reply)
{
    command_ended(t, error == ERR_TOPIC_EXISTS ? ERR_BUSY : error, reply->text);
}

/* ---- the groups' offsets ---- */

/* ERR_GROUP_NOT_FOUND: the name belongs to another kind of group here, which has no use for them. */
static void offsets_imported(struct task *t, void *data)
{
    const struct offset_import *import = data;
    int error = import->error;
    char text[ERRMSG_SIZE] = "";

    if (error != 0 && (error == ERR_BUSY || !err_retriable(error))) {
        (void)snprintf(text, sizeof text, "cannot store the offsets of group \"%.128s\": %s", import->group,
                       err_text(error));
    }
    command_ended(t, error == ERR_GROUP_NOT_FOUND ? 0 : error, text);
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

/* The offsets after a cut are used again, and a group must not skip their new records. */
static int64_t clamp_offset(const struct restore_job *job, const struct metadata_topic *t,
                            const struct consumer_offset *o)
{
    bool exists = o->partition >= 0 && (uint32_t)o->partition < t->n_partitions;
    const Cairn__Native__RestoreLoss *cut = exists ? restore_job_cut(job, t->partitions[o->partition].group) : NULL;

    return cut != NULL && cut->begin < o->offset ? cut->begin : o->offset;
}

static size_t collect_offsets(const struct restore_step *step, const struct saved_group *g, struct imported_offset *out)
{
    size_t n = 0;

    for (const struct consumer_offset *o = consumer_groups_offset_next(g, NULL); o != NULL;
         o = consumer_groups_offset_next(g, o)) {
        const struct metadata_topic *t = metadata_fsm_topic(step->saved->metadata, &o->topic);
        if (t != NULL && restore_selects(step->saved, step->job->spec, t)) {
            out[n++] =
                (struct imported_offset){restore_topic_id(step->job->spec, &t->id), o->partition, o->metadata->size,
                                         o->metadata->data, .offset = clamp_offset(step->job, t, o)};
        }
    }
    return n;
}

/* A copy of a topic under a new name is none of the group's, and has no losses. */
static size_t collect_losses(const struct restore_step *step, const struct saved_group *g, struct consumer_loss *out)
{
    const Cairn__Native__RestoreSpec *spec = step->job->spec;
    const struct consumer_loss *loss;
    size_t n = 0;

    for (size_t i = 0; spec->new_name[0] == '\0' && (loss = consumer_loss_at(g->losses, i)) != NULL; i++) {
        const struct metadata_topic *t = metadata_fsm_topic(step->saved->metadata, &loss->topic);
        if (t != NULL ? restore_selects(step->saved, spec, t)
                      : restore_is_whole(spec) && consumer_loss_is_of_topic(loss)) {
            out[n] = lag_export_loss(step->saved->metadata, *loss);
            out[n++].topic = restore_topic_id(spec, &loss->topic);
        }
    }
    return n;
}

/* Whether the restore makes a copy of a topic whose groups go on reading the original. */
static bool is_beside_original(const struct restore_step *step)
{
    const struct metadata_fsm *m = service_metadata(step->task->service);
    const Cairn__Native__RestoreSpec *spec = step->job->spec;

    return spec->new_name[0] != '\0' && strcmp(spec->new_name, spec->topics[0]) != 0 &&
           metadata_fsm_topic_named(m, spec->topics[0]) != NULL;
}

static int next_offsets(struct restore_step *step)
{
    struct prepare *p = step->task->state;
    const struct saved_group *g = next_group(step->saved, &step->cursor);

    if (g == NULL) {
        step->cursor.ended = true;
        return 0;
    }
    free(p->offsets);
    p->offsets = calloc((size_t)g->n_offsets + 1, sizeof *p->offsets);
    free(p->losses);
    p->losses = malloc(g->losses != NULL ? g->losses->size : 1);
    if (p->offsets == NULL || p->losses == NULL) {
        return ERR_NOMEM;
    }
    struct offset_import import = {
        .group = g->id->data,
        .round = is_beside_original(step) ? CONSUMER_ROUND_UNLISTED : 1,
        .offsets = p->offsets,
        .n = collect_offsets(step, g, p->offsets),
        .losses = p->losses,
        .n_losses = collect_losses(step, g, p->losses),
        .share = restore_is_whole(step->job->spec) && consumer_is_share(g->managed, g->protocol_type),
    };
    if (import.n == 0 && !import.share) {
        return 0;
    }
    import_offsets(step->task, &import, offsets_imported);
    return RESTORE_PROPOSED;
}

/* ---- the steps ---- */

static void propose_next(struct task *t, int (*next)(struct restore_step *step), bool whole_only)
{
    struct prepare *p = t->state;
    char text[ERRMSG_SIZE] = "";
    struct restore_step step = {
        t, restore_job_of(t->service), &p->saved, p->cursor, command_committed, text, &p->placement};
    int rv = 0;

    assert(p->saved.metadata != NULL);
    step.cursor.ended = whole_only && !restore_is_whole(step.job->spec);
    for (int i = 0; i < SKIPS_PER_TURN && rv == 0 && !step.cursor.ended; i++) {
        p->cursor = step.cursor;
        rv = next(&step);
    }
    p->next = step.cursor;
    if (rv != RESTORE_PROPOSED) {
        command_ended(t, rv, text);
    }
}

/* Before the schemas, whose rules would make a waiting producer register a key of its own. */
static void store_keys(struct task *t)
{
    propose_next(t, restore_next_field_key, false);
}

static void store_schemas(struct task *t)
{
    propose_next(t, restore_next_schemas, true);
}

static void store_access(struct task *t)
{
    propose_next(t, restore_next_access, true);
}

/* After the users, so that an administrator can log in, and before anything that ACLs protect. */
static void store_protection(struct task *t)
{
    propose_next(t, restore_next_protection, true);
}

static void store_offsets(struct task *t)
{
    propose_next(t, next_offsets, false);
}

static void store_defaults(struct task *t)
{
    propose_next(t, restore_next_defaults, true);
}

static void create_topics(struct task *t)
{
    propose_next(t, restore_next_topic, false);
}

static void store_configs(struct task *t)
{
    propose_next(t, restore_next_configs, true);
}

static void metadata_replayed(struct task *t, int status, const char *errmsg)
{
    if (status != 0) {
        restore_work_failed(t, errmsg);
    }
}

static void replay_metadata(struct task *t)
{
    struct restore_work *w = job_state(t);

    restore_saved_read(t, &((struct prepare *)t->state)->saved, &w->source, restore_job_of(t->service)->spec, true,
                       metadata_replayed);
}

static void find_cuts(struct task *t)
{
    const struct restore_job *job = restore_job_of(t->service);

    if (job->spec->skips_damaged && !job->has_all_cuts) {
        restore_find_cuts(t, &((struct prepare *)t->state)->saved);
    }
}

static void store_erasures(struct task *t)
{
    if (restore_job_of(t->service)->spec->applies_erasures) {
        restore_store_erasures(t, &((struct prepare *)t->state)->saved);
    }
}

static void prepare_stop(struct task *t)
{
    struct prepare *p = t->state;

    restore_saved_close(&p->saved);
    free(p->losses);
    free(p->offsets);
}

static void prepare_check(const struct task *t)
{
    const struct prepare *p = t->state;

    assert(!p->cursor.ended);
    assert(p->cursor.at == NULL || p->saved.metadata != NULL); /* which it points into */
}

static uint64_t prepare_generation(struct service *s, uint64_t key)
{
    return restore_in_phase(s, RESTORE_PREPARING);
}

const struct job_kind restore_prepare_job = {
    .name = "restore_prepare",
    .has_own_finding = true,
    .where = JOB_ON_METADATA_LEADER,
    .generation = prepare_generation,
    .steps = (const struct job_step[]){{"open the backup", restore_open_backup},
                                       {"replay the saved metadata", replay_metadata},
                                       {"look for damaged objects", find_cuts},
                                       {"store users, ACLs and quotas", store_access},
                                       {"store the security configs", store_protection},
                                       {"store the keys of encrypted fields", store_keys},
                                       {"store schemas", store_schemas},
                                       {"store group offsets", store_offsets},
                                       {"store the defaults of topic configs", store_defaults},
                                       {"create topics", create_topics},
                                       {"store group configs", store_configs},
                                       {"store the requests to erase keys", store_erasures},
                                       {"finish", restore_work_done},
                                       {0}},
    .round = {sizeof(struct prepare), .stop = prepare_stop, .check = prepare_check},
    RESTORE_WORK_FIELDS,
};
