/* Handles the requests. Each begins with a barrier, so that it sees what earlier requests did on other nodes. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/metadata/cluster_config.h"
#include "node/service/restore/restore_internal.h"
#include "proto/native/erased_keys.h"

#define TIMEOUT_MAX_MS 10000u
#define UNAPPLIED_NAMED_MAX 5 /* topics */
#define PREVIEW_WAIT_MS 1000u /* then the client is told to repeat its request */

static void fail(struct service_restore *r, int error, const char *text)
{
    r->done(r, error, text, NULL);
}

static const struct restore_job *current_job(const struct service_restore *r)
{
    return restore_job_of(r->service);
}

static void propose(struct service_restore *r, Cairn__Native__ChangeRestore *change)
{
    Cairn__Command__MetadataCommand command = restore_command(change);

    cluster_propose(service_cluster(r->service), &command, &r->proposal);
}

/* ---- status ---- */

static void describe_topic(const struct service_restore *r, const struct metadata_topic *t, size_t *next_end,
                           Cairn__Native__RestoreTopic *out)
{
    const struct cluster_log_end *ends = r->ends.ends;

    cairn__native__restore_topic__init(out);
    out->name = (char *)(uintptr_t)t->name;
    out->partitions = t->n_partitions;
    out->replicas = t->replication;
    for (uint32_t i = 0; i < t->n_partitions; i++) {
        const struct cluster_log_end *end = *next_end < r->ends.n ? &ends[*next_end] : NULL;
        bool requested = end != NULL && end->group == t->partitions[i].group;
        *next_end += requested;
        if (!requested || end->error != 0) {
            out->expired_records = -1;
            continue;
        }
        out->bytes += (uint64_t)end->bytes;
        out->remote_bytes += (uint64_t)end->tier.remote_bytes;
        out->records += (uint64_t)(end->high_watermark - end->log_start);
        out->expired_records += out->expired_records >= 0 ? end->expired_records : 0;
    }
}

static void page_losses(const Cairn__Native__RestoreRequest *request, Cairn__Native__RestoreResponse *response)
{
    Cairn__Native__RestoreJob *job = response->job;
    size_t first = MIN(request->first_loss, job->n_losses);

    response->loss_count = (uint32_t)job->n_losses;
    job->losses = first < job->n_losses ? job->losses + first : NULL;
    job->n_losses = MIN(job->n_losses - first, MIN(request->losses_max, RESTORE_LOSSES_MAX));
}

/* A response has room for few warnings, so the findings name the rest. */
static void note_unapplied_erasures(const struct metadata_fsm *m, struct restore_notes *notes,
                                    Cairn__Native__RestoreResponse *response)
{
    char text[ERASED_KEYS_TEXT_SIZE];
    size_t n = 0;

    list_for_each (pos, metadata_fsm_topics(m)) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        if (!restore_job_has_topic(m, t) || !erased_keys_unapplied(t->name, t->erased_keys, text)) {
            continue;
        }
        if (++n <= UNAPPLIED_NAMED_MAX) {
            restore_warn(notes, response, "the %s. After the finish, repeat \"cairn erase key\" there", text);
        }
    }
    if (n > UNAPPLIED_NAMED_MAX) {
        restore_warn(notes, response, "%zu restored topics in all may have erased records: see \"cairn cluster check\"",
                     n);
    }
}

static void respond_status(struct service_restore *r)
{
    Cairn__Native__RestoreResponse response = CAIRN__NATIVE__RESTORE_RESPONSE__INIT;
    const struct metadata_fsm *m = service_metadata(r->service);
    size_t n = r->ends.n > 0 ? metadata_fsm_topic_count(m) : 0;
    Cairn__Native__RestoreTopic *topics = calloc(n + 1, sizeof *topics);
    Cairn__Native__RestoreTopic **pointers = (Cairn__Native__RestoreTopic **)calloc(n + 1, sizeof *pointers);
    struct restore_job_message message;
    struct restore_notes notes;
    size_t next_end = 0;

    if (current_job(r) != NULL) {
        response.job = restore_job_encode(current_job(r), &message);
        response.job->n_groups = response.job->n_source_groups = response.job->n_inherited_groups = 0;
        page_losses(r->request, &response);
        restore_note_omitted(r->service, current_job(r)->spec, &notes, &response);
        note_unapplied_erasures(m, &notes, &response);
    }
    for (uint32_t i = 0; i < r->ends.n; i++) {
        response.leaderless += r->ends.ends[i].error != 0;
    }
    response.settings_removed = r->settings_removed;
    response.cluster_version = metadata_fsm_version(m);
    if (topics == NULL || pointers == NULL) {
        fail(r, ERR_NOMEM, "");
    } else {
        list_for_each (pos, metadata_fsm_topics(m)) {
            const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
            if (n > 0 && restore_job_has_topic(m, t)) {
                pointers[response.n_topics] = &topics[response.n_topics];
                describe_topic(r, t, &next_end, pointers[response.n_topics++]);
            }
        }
        response.topics = pointers;
        r->done(r, 0, "", &response);
    }
    free(topics);
    free((void *)pointers);
}

static void log_ends_received(struct cluster_log_ends *ends)
{
    respond_status(container_of(ends, struct service_restore, ends));
}

/* Retention spares old records for a while after their append, but not for long. */
static void request_log_ends(struct service_restore *r)
{
    struct service *s = r->service;
    const struct metadata_fsm *m = service_metadata(s);

    r->ends.ends = calloc(metadata_fsm_partition_count(m) + 1, sizeof *r->ends.ends);
    if (r->ends.ends == NULL) {
        fail(r, ERR_NOMEM, "");
        return;
    }
    list_for_each (pos, metadata_fsm_topics(m)) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        struct cluster_log_end end = {
            .offset = INT64_MAX,
            .preview = {{.ms = t->rules.retention_ms, .bytes = t->rules.retention_bytes},
                        service_wall_ms(s) + RETENTION_STAY_MS},
        };
        for (uint32_t i = 0; i < t->n_partitions && restore_job_has_topic(m, t); i++) {
            end.group = t->partitions[i].group;
            r->ends.ends[r->ends.n++] = end;
        }
    }
    r->ends.done = log_ends_received;
    cluster_log_ends(service_cluster(s), &r->ends);
}

/* ---- plan and start ---- */

static bool has_started(const struct service_restore *r)
{
    return r->request->action == CAIRN__NATIVE__RESTORE_ACTION__RESTORE_START && current_job(r) != NULL &&
           current_job(r)->spec->request_id == r->request->request_id;
}

static Cairn__Native__RestoreResponse *plan_of(const struct service_restore *r)
{
    return restore_preview_result(r->service, r->request->request_id);
}

/* Responds with the preview, and ends it. @error: of the start. */
static void respond_preview(struct service_restore *r, int error, const char *text)
{
    Cairn__Native__RestoreResponse *plan = plan_of(r);
    uint64_t request_id = r->request->request_id;
    struct service *s = r->service; /* @done may free @r */

    if (error != 0 && !has_started(r)) {
        fail(r, error, text);
    } else if (plan == NULL || (plan->error != 0 && has_started(r))) {
        respond_status(r); /* the request was repeated */
    } else {
        if (has_started(r)) {
            plan->job->id = current_job(r)->id;
            plan->job->phase = current_job(r)->phase;
        }
        r->done(r, 0, "", plan);
    }
    restore_preview_end(s, request_id);
}

static void start_committed(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    struct service_restore *r = container_of(proposal, struct service_restore, proposal);

    jobs_update_soon(r->service);
    respond_preview(r, error, reply->text);
}

static bool has_plan(struct service *s, struct service_wait *wait)
{
    return plan_of(container_of(wait, struct service_restore, wait)) != NULL;
}

static void preview_waited(struct service_wait *wait, int error)
{
    struct service_restore *r = container_of(wait, struct service_restore, wait);
    Cairn__Native__RestoreResponse pending = CAIRN__NATIVE__RESTORE_RESPONSE__INIT;
    Cairn__Native__ChangeRestore change = CAIRN__NATIVE__CHANGE_RESTORE__INIT;

    if (error == ERR_SHUTDOWN) {
        fail(r, error, "");
    } else if (error != 0) {
        pending.pending = true;
        r->done(r, 0, "", &pending);
    } else if (plan_of(r)->error != 0 || r->request->action == CAIRN__NATIVE__RESTORE_ACTION__RESTORE_PLAN) {
        respond_preview(r, 0, "");
    } else {
        change.change_case = CAIRN__NATIVE__CHANGE_RESTORE__CHANGE_START;
        change.start = plan_of(r)->job->spec;
        r->proposal.done = start_committed;
        propose(r, &change);
    }
}

static void preview(struct service_restore *r)
{
    char text[ERRMSG_SIZE];
    /* The job's status shows it to other users. */
    int rv = cluster_config_check(service_metadata(r->service), "bucket.endpoint", r->request->endpoint, text);

    if (rv == 0) {
        rv = restore_preview_request(r->service, r->request, text);
    }
    r->wait.holds = has_plan;
    r->wait.done = preview_waited;
    if (rv != 0) {
        fail(r, rv, text);
    } else if (!service_await(r->service, &r->wait, MIN(r->timeout_ms / 2, PREVIEW_WAIT_MS))) {
        fail(r, ERR_SHUTDOWN, "");
    }
}

/* ---- finish, cancel, resume and accept-loss ---- */

static void end_committed(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    struct service_restore *r = container_of(proposal, struct service_restore, proposal);

    if (error != 0) {
        fail(r, error, reply->text);
    } else {
        r->settings_removed = reply->value != 0;
        jobs_update_soon(r->service);
        respond_status(r);
    }
}

/* Then cancelling resets it. */
static bool has_added_config(const struct restore_job *job, enum cluster_config id)
{
    for (size_t i = 0; i < job->n_undo; i++) {
        if (job->undo[i]->config != NULL && cluster_config_find(job->undo[i]->config->key, NULL) == id) {
            return true;
        }
    }
    return false;
}

/* Whether the client needs a user that cancelling would remove. It might then be unable to log in again. */
static bool would_lock_out(const struct service_restore *r)
{
    const struct metadata_fsm *m = service_metadata(r->service);
    const char *authentication =
        cluster_config_of(m, CLUSTER_CONFIG_LISTENER_AUTHENTICATION, r->ctx->listener, CLUSTER_CONFIG_AUTHENTICATION);
    const char *authorization =
        cluster_config_of(m, CLUSTER_CONFIG_LISTENER_AUTHORIZATION, r->ctx->listener, CLUSTER_CONFIG_AUTHORIZATION);
    bool needs_login =
        strcmp(authentication, "required") == 0 && !has_added_config(current_job(r), CLUSTER_CONFIG_AUTHENTICATION);
    bool needs_rights =
        strcmp(authorization, "enforce") == 0 && !has_added_config(current_job(r), CLUSTER_CONFIG_AUTHORIZATION);

    return (needs_login || needs_rights) && !r->ctx->who->first_admin &&
           restore_job_added_user(m, r->ctx->who->principal);
}

static void end_job(struct service_restore *r, bool finish)
{
    Cairn__Native__ChangeRestore change = CAIRN__NATIVE__CHANGE_RESTORE__INIT;

    if (current_job(r) == NULL) {
        fail(r, ERR_NOT_FOUND, "no restore is in progress");
        return;
    }
    if (!finish && !r->request->keep_settings && current_job(r)->phase != RESTORE_FILLING && would_lock_out(r)) {
        fail(r, ERR_REFUSED,
             "cancelling would remove the user that you are logged in as, because the restore has brought it: create "
             "another administrator and log in as that one, or add --keep-settings");
        return;
    }
    change.id = current_job(r)->id;
    if (finish) {
        change.change_case = CAIRN__NATIVE__CHANGE_RESTORE__CHANGE_FINISH;
        change.finish = true;
    } else {
        change.change_case = CAIRN__NATIVE__CHANGE_RESTORE__CHANGE_CANCEL;
        change.cancel = true;
        change.keep_settings = r->request->keep_settings;
    }
    r->proposal.done = end_committed;
    r->proposal.everywhere = true;
    propose(r, &change);
}

static void continue_job(struct service_restore *r, bool accepts_loss)
{
    Cairn__Native__ChangeRestore change = CAIRN__NATIVE__CHANGE_RESTORE__INIT;
    Cairn__Native__RestoreResume resume = CAIRN__NATIVE__RESTORE_RESUME__INIT;

    if (current_job(r) == NULL) {
        fail(r, ERR_NOT_FOUND, "no restore is in progress");
        return;
    }
    change.id = current_job(r)->id;
    if (accepts_loss) {
        change.change_case = CAIRN__NATIVE__CHANGE_RESTORE__CHANGE_ACCEPT_LOSS;
        change.accept_loss = r->request->losses_index;
    } else {
        resume.open_early = r->request->open_early;
        resume.lists_lost = r->request->lists_lost;
        resume.without_origin = r->request->without_origin;
        change.change_case = CAIRN__NATIVE__CHANGE_RESTORE__CHANGE_RESUME;
        change.resume = &resume;
    }
    r->proposal.done = end_committed;
    r->proposal.everywhere = true;
    propose(r, &change);
}

/* ---- all requests ---- */

static void barrier_passed(struct cluster_barrier *barrier, int error)
{
    struct service_restore *r = container_of(barrier, struct service_restore, barrier);
    Cairn__Native__RestoreAction action = r->request->action;

    if (error != 0) {
        fail(r, error, error == ERR_SHUTDOWN ? "" : SERVICE_NO_QUORUM);
    } else if (action == CAIRN__NATIVE__RESTORE_ACTION__RESTORE_STATUS) {
        if (r->request->retention && current_job(r) != NULL && current_job(r)->phase == RESTORE_READY) {
            request_log_ends(r);
        } else {
            respond_status(r);
        }
    } else if (has_started(r)) {
        respond_status(r);
    } else if (action == CAIRN__NATIVE__RESTORE_ACTION__RESTORE_PLAN ||
               action == CAIRN__NATIVE__RESTORE_ACTION__RESTORE_START) {
        preview(r);
    } else if (action == CAIRN__NATIVE__RESTORE_ACTION__RESTORE_FINISH ||
               action == CAIRN__NATIVE__RESTORE_ACTION__RESTORE_CANCEL) {
        end_job(r, action == CAIRN__NATIVE__RESTORE_ACTION__RESTORE_FINISH);
    } else if (action == CAIRN__NATIVE__RESTORE_ACTION__RESTORE_RESUME ||
               action == CAIRN__NATIVE__RESTORE_ACTION__RESTORE_ACCEPT_LOSS) {
        continue_job(r, action == CAIRN__NATIVE__RESTORE_ACTION__RESTORE_ACCEPT_LOSS);
    } else {
        fail(r, ERR_INVALID, "this node does not know the action");
    }
}

void service_restore(struct service *s, const struct service_context *ctx, struct service_restore *r)
{
    service_enter(ctx);
    r->service = s;
    r->ctx = ctx;
    r->timeout_ms = r->request->timeout_ms != 0 ? MIN(r->request->timeout_ms, TIMEOUT_MAX_MS) : TIMEOUT_MAX_MS;
    r->proposal.user = ctx->who->principal;
    r->proposal.timeout_ms = r->timeout_ms;
    r->barrier.done = barrier_passed;
    r->barrier.timeout_ms = r->timeout_ms;
    cluster_barrier(service_cluster(s), &r->barrier);
}

void service_restore_release(struct service_restore *r)
{
    free(r->ends.ends);
    r->ends.ends = NULL;
}
