/* The hooks of this feature, and what every node does for backups. */
#include <stdlib.h>

#include "node/service/backup/backup_internal.h"

#define SHARD_TICK_MS 1000

static void serve(void *data, uint32_t node, uint64_t id, const uint8_t *bytes, size_t size)
{
    struct backup_feature *f = data;
    BackupAsk *ask = f->service->ending ? NULL : cairn__backup__ask__unpack(NULL, size, bytes);
    Cairn__Backup__Step step = ask == NULL ? BACKUP_STEP(NONE) : ask->step;

    if ((step >= BACKUP_STEP(PREPARE) && step <= BACKUP_STEP(UPLOAD)) || step == BACKUP_STEP(SEGMENTS)) {
        backup_ask_shard(f, node, id, ask);
    } else if (step >= BACKUP_STEP(PROBE_WRITE) && step <= BACKUP_STEP(PROBE_DELETE)) {
        backup_probe_serve(f, node, id, ask);
    } else {
        if (step == BACKUP_STEP(CALL)) {
            backup_status_serve(f, node, id, ask->action);
        }
        message_free(ask);
    }
}

static void ticked(struct shard_op *op)
{
    container_of(op, struct shard_tick, tick.op)->busy = false;
}

static void tick_shards(struct backup_feature *f)
{
    const struct metadata_fsm *m = service_metadata(f->service);
    bool on = cluster_config_text(m, CLUSTER_CONFIG_BUCKET_URL)[0] != '\0';
    uint64_t interval_ms = on ? (uint64_t)cluster_config_number(m, CLUSTER_CONFIG_BACKUP_INTERVAL_MS) : 0;

    for (uint32_t i = 0; i < service_shards(f->service); i++) {
        struct shard_tick *t = &f->ticks[i];
        if (!t->busy && (on || t->tick.interval_ms != 0)) {
            *t = (struct shard_tick){{{.run = backup_tick_run, .done = ticked}, interval_ms}, true};
            service_ask_shard(f->service, i, &t->tick.op);
        }
    }
}

void service_backup_tick(struct service *s)
{
    struct backup_feature *f = s->backup;

    if (!service_is_formed(s)) {
        return;
    }
    if (env_now_ms(s->env) >= f->tick_ms) {
        f->tick_ms = env_now_ms(s->env) + SHARD_TICK_MS;
        tick_shards(f);
    }
    backup_leader_follow(f);
}

int service_init_backup(struct service *s)
{
    struct backup_feature *f = calloc(1, sizeof *f);

    if (f == NULL) {
        return ERR_NOMEM;
    }
    f->service = s;
    list_init(&f->asks);
    list_init(&f->serving);
    list_init(&f->checks);
    list_init(&f->probes);
    cluster_on_ask(s->cluster, CLUSTER_ASK_BACKUP, serve, f);
    s->backup = f;
    return 0;
}

/* Requests of clients wait for other nodes, and end with those questions. */
void service_stop_backup(struct service *s)
{
    backup_leader_free(s->backup);
    backup_probes_stop(s->backup);
}

void service_free_backup(struct service *s)
{
    service_stop_backup(s);
    backup_probes_free(s->backup);
    backup_asks_free(s->backup);
}
