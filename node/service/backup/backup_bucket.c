#include "node/service/backup/backup_bucket.h"

#include <stdlib.h>
#include <string.h>

#include "node/fsm/metadata/cluster_config.h"
#include "node/service/service_internal.h"
#include "node/shard/shard_bucket.h"
#include "proto/base/crc32c.h"

Cairn__Backup__Location backup_location(const struct service *s)
{
    Cairn__Backup__Location location = CAIRN__BACKUP__LOCATION__INIT;

    location.url = (char *)(uintptr_t)cluster_config_text(service_metadata(s), CLUSTER_CONFIG_BUCKET_URL);
    location.endpoint = (char *)(uintptr_t)cluster_config_text(service_metadata(s), CLUSTER_CONFIG_BUCKET_ENDPOINT);
    location.region = (char *)(uintptr_t)cluster_config_text(service_metadata(s), CLUSTER_CONFIG_BUCKET_REGION);
    location.storage_class =
        (char *)(uintptr_t)cluster_config_text(service_metadata(s), CLUSTER_CONFIG_BUCKET_STORAGE_CLASS);
    location.sse = (char *)(uintptr_t)cluster_config_text(service_metadata(s), CLUSTER_CONFIG_BUCKET_SSE);
    location.kms_key_id = (char *)(uintptr_t)cluster_config_text(service_metadata(s), CLUSTER_CONFIG_BUCKET_KMS_KEY_ID);
    return location;
}

uint32_t backup_location_checksum(const Cairn__Backup__Location *location)
{
    const char *const parts[] = {location->url,           location->endpoint, location->region,
                                 location->storage_class, location->sse,      location->kms_key_id};
    uint32_t crc = 0;

    for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++) {
        crc = crc32c(crc, parts[i], strlen(parts[i]) + 1);
    }
    return crc;
}

bool backup_location_keep(struct task *t, Cairn__Backup__Location *location)
{
    location->url = task_own(t, strdup(location->url), free);
    location->endpoint = task_own(t, strdup(location->endpoint), free);
    location->region = task_own(t, strdup(location->region), free);
    location->storage_class = task_own(t, strdup(location->storage_class), free);
    location->sse = task_own(t, strdup(location->sse), free);
    location->kms_key_id = task_own(t, strdup(location->kms_key_id), free);
    return location->url != NULL && location->endpoint != NULL && location->region != NULL &&
           location->storage_class != NULL && location->sse != NULL && location->kms_key_id != NULL;
}

int backup_bucket_open(struct service *s, const Cairn__Backup__Location *location, struct bucket_params params,
                       struct bucket **out, char *errmsg)
{
    return shard_bucket_open(shards_at(cluster_shards(service_cluster(s)), 0), location, params, out, errmsg);
}

static void run_work(void *data)
{
    struct env_work *work = data;

    work->run(work);
}

static void work_done(struct task *t, void *work)
{
    source_work_done(work);
}

static void start_work(void *task, struct env_work *work)
{
    task_on_worker(task, run_work, work_done, work);
}

int backup_source_open(struct task *t, const Cairn__Backup__Location *location, struct bucket_params params,
                       struct source *source, char *errmsg)
{
    source_setup(source, t->service->env);
    source->start_work = start_work;
    source->owner = t;
    return backup_bucket_open(t->service, location, params, &source->bucket, errmsg);
}

static void read_done(struct source_read *read, int status)
{
    struct backup_read *r = container_of(read, struct backup_read, read);
    struct task *t = r->op.task;

    if (task_op_end(&r->op)) {
        r->cb(t, read, status);
    }
}

static void cancel_read(struct task_op *op)
{
    source_cancel(&container_of(op, struct backup_read, op)->read);
}

struct source_read *backup_read(struct task *t, struct backup_read *r, backup_read_cb *cb)
{
    r->cb = cb;
    r->read.done = read_done;
    task_op_begin(t, &r->op, cancel_read);
    return &r->read;
}
