/* What every node does for backups: it passes the leader's requests to its shards, and tells them the interval. */
#include <stdlib.h>

#include "node/cluster/ports.h"
#include "node/service/backup/backup_internal.h"
#include "node/service/backup/key_survey.h"
#include "node/service/backup/space_plan.h"
#include "proto/base/mutant.h"

#define SHARD_TICK_MS 1000

/* ---- requests ---- */

static void release_response(void *op)
{
    free(((struct backup_op *)op)->answer);
}

static void shard_responded(struct task *t, void *shard_op)
{
    const struct backup_op *op = shard_op;

    if (op->answer == NULL) {
        peer_respond_error(t, ERR_SHUTDOWN);
    } else {
        peer_respond_bytes(t, op->answer, op->size);
    }
}

static bool is_for_partition(Cairn__Backup__Step step)
{
    return step == BACKUP_STEP(SEGMENTS) || step == BACKUP_STEP(LOST);
}

/* False: this node lacks the key, and has responded. */
static bool find_key(struct task *t, const Cairn__Backup__Order *order, struct bucket_key *key)
{
    BackupResponse response = CAIRN__BACKUP__ANSWER__INIT;
    char errmsg[ERRMSG_SIZE] = "";
    struct key_id id;
    int rv = ERR_MALFORMED;

    if (key_id_decode(order->key_name, order->key_fingerprint, &id)) {
        rv = keyring_find(service_keyring(t->service), &id, key, errmsg);
    }
    if (rv == 0 && id.fingerprint == 0) { /* the leader may have no keyring, although this node has one */
        rv = service_bucket_key(t->service, NULL, errmsg);
    }
    if (rv != 0 && MUTANT(KEYLESS_NODE_UPLOADS_PACKS)) {
        *key = (struct bucket_key){0};
        return true;
    }
    if (rv != 0) {
        response.error = (uint32_t)rv;
        response.text = errmsg;
        peer_respond(t, &response);
    }
    return rv == 0;
}

static bool has_guarded_port(const struct service *s)
{
    for (unsigned i = 0; i < PORT_PEERS; i++) {
        if (cluster_port(service_cluster(s), i)->guarded) {
            return true;
        }
    }
    return false;
}

static void pass_to_shard(struct task *t, const BackupRequest *request)
{
    struct backup_op *op = task_own(t, task_alloc(t, 1, sizeof *op), release_response);

    if (op == NULL || (request->order != NULL && !find_key(t, request->order, &op->key))) {
        return;
    }
    op->ask = request;
    op->has_guarded_port = has_guarded_port(t->service);
    if (is_for_partition(request->step)) {
        op->op.run = request->step == BACKUP_STEP(LOST) ? backup_lost_run : backup_segments_run;
        task_on_shard(t, request->group, &op->op, shard_responded);
    } else {
        op->op.run = backup_op_run;
        task_on_shard_at(t, request->shard, &op->op, shard_responded);
    }
}

void backup_handle_request(struct task *t, void *data)
{
    BackupRequest *request = data;
    Cairn__Backup__Step step = request->step;
    bool is_for_shard = (step >= BACKUP_STEP(PREPARE) && step <= BACKUP_STEP(UPLOAD)) || is_for_partition(step);

    if (is_for_shard && request->shard < service_shards(t->service)) {
        pass_to_shard(t, request);
    } else if (step >= BACKUP_STEP(PROBE_WRITE) && step <= BACKUP_STEP(PROBE_DELETE) && request->location != NULL) {
        backup_handle_probe(t, request);
    } else if (step == BACKUP_STEP(SPACE)) {
        space_handle_request(t, request);
    } else if (step == BACKUP_STEP(KEYS)) {
        key_survey_handle_request(t, request);
    } else if (step == BACKUP_STEP(CALL)) {
        backup_handle_status(t, request);
    } else {
        peer_respond_error(t, ERR_MALFORMED);
    }
}

/* ---- the interval, for which replicas keep their entries ---- */

struct backup_watch {
    uint64_t interval_ms; /* that the shards were last told */
    uint64_t base;        /* the point that new ones continue */
    int64_t retention_ms;
    uint64_t since_ms; /* @base and @retention_ms have not changed since then; 0: not known yet */
};

uint64_t backup_unchanged_for_ms(const struct service *s, uint64_t base)
{
    const struct job *job = job_find(s, &backup_shards_job, 0);
    const struct backup_watch *w = job != NULL ? job->instance->state : NULL;

    return w != NULL && w->base == base && w->since_ms != 0 ? env_now_ms(s->env) - w->since_ms : 0;
}

static bool is_on(const struct service *s)
{
    return backup_location(s).url[0] != '\0';
}

static void tick_shards(struct task *t)
{
    const struct metadata_fsm *m = service_metadata(t->service);
    struct backup_watch *w = job_state(t);
    struct backup_tick *ticks = task_alloc(t, service_shards(t->service), sizeof *ticks);
    int64_t retention_ms = cluster_config_number(m, CLUSTER_CONFIG_BACKUP_RETENTION_MS);

    if (w->since_ms == 0 || w->base != metadata_fsm_backup(m)->base.number || w->retention_ms != retention_ms) {
        w->retention_ms = retention_ms;
        w->base = metadata_fsm_backup(m)->base.number;
        w->since_ms = env_now_ms(t->service->env);
    }
    w->interval_ms = is_on(t->service) ? (uint64_t)cluster_config_number(m, CLUSTER_CONFIG_BACKUP_INTERVAL_MS) : 0;
    for (uint32_t i = 0; ticks != NULL && i < service_shards(t->service); i++) {
        ticks[i] = (struct backup_tick){
            {.run = backup_tick_run}, w->interval_ms, cluster_config_bucket_key(m).fingerprint != 0};
        task_on_shard_at(t, i, &ticks[i].op, NULL);
    }
}

/* When backups are switched off, the job runs until it has told the shards so. */
static uint64_t tick_generation(struct service *s, uint64_t key)
{
    const struct job *job = job_find(s, &backup_shards_job, 0);

    return is_on(s) || (job != NULL && ((const struct backup_watch *)job->instance->state)->interval_ms != 0);
}

const struct job_kind backup_shards_job = {
    .name = "backup_shards",
    .generation = tick_generation,
    .steps = (const struct job_step[]){{"send the interval to the shards", tick_shards}, {0}},
    .pause_ms = SHARD_TICK_MS,
    .instance = {.size = sizeof(struct backup_watch)},
};
