/* Questions between nodes about backups, and their way to a shard. */
#include <stdlib.h>

#include "node/service/backup/backup_internal.h"

struct asked {
    struct cluster_ask ask;
    struct list link;
    backup_answered_cb *done;
    void *owner;
    uint32_t tag;
};

struct serving {
    struct backup_op op;
    struct list link;
    struct backup_feature *feature;
    BackupAsk *ask;
    uint32_t node;
    uint64_t id;
};

static void answered(struct cluster_ask *ask, int error, const uint8_t *bytes, size_t size)
{
    struct asked *a = container_of(ask, struct asked, ask);

    list_remove(&a->link);
    if (a->owner != NULL) {
        a->done(a->owner, a->tag, error == 0 ? cairn__backup__answer__unpack(NULL, size, bytes) : NULL);
    }
    free(a);
}

void backup_ask(struct backup_feature *f, uint32_t node, const BackupAsk *ask, backup_answered_cb *done, void *owner,
                uint32_t tag)
{
    struct asked *a = malloc(sizeof *a);
    size_t size;
    uint8_t *bytes = a == NULL ? NULL : message_pack(ask, &size);

    if (bytes == NULL) {
        free(a);
        if (owner != NULL) {
            done(owner, tag, NULL);
        }
        return;
    }
    *a = (struct asked){
        .ask = {.node = node, .subject = CLUSTER_ASK_BACKUP, .done = answered},
        .done = done,
        .owner = owner,
        .tag = tag,
    };
    list_push_back(&f->asks, &a->link);
    cluster_ask(f->service->cluster, &a->ask, bytes, size);
    free(bytes);
}

void backup_asks_disown(struct backup_feature *f, const void *owner)
{
    list_for_each (pos, &f->asks) {
        struct asked *a = list_entry(pos, struct asked, link);
        if (a->owner == owner) {
            a->owner = NULL;
        }
    }
}

void backup_reply(struct backup_feature *f, uint32_t node, uint64_t id, const BackupAnswer *answer)
{
    size_t size;
    uint8_t *bytes = message_pack(answer, &size);

    if (bytes != NULL) {
        cluster_answer(f->service->cluster, node, id, bytes, size);
    }
    free(bytes);
}

static void serving_free(struct serving *v)
{
    list_remove(&v->link);
    message_free(v->ask);
    free(v->op.answer);
    free(v);
}

static void served(struct shard_op *op)
{
    struct serving *v = container_of(op, struct serving, op.op);
    const struct service *s = v->feature->service;

    if (v->op.answer != NULL && !s->ending) {
        cluster_answer(s->cluster, v->node, v->id, v->op.answer, v->op.size);
    }
    serving_free(v);
}

void backup_ask_shard(struct backup_feature *f, uint32_t node, uint64_t id, BackupAsk *ask)
{
    struct serving *v = ask->shard < service_shards(f->service) ? malloc(sizeof *v) : NULL;

    if (v == NULL) {
        message_free(ask);
        return;
    }
    *v = (struct serving){
        .op = {.op = {.run = backup_op_run, .done = served}, .ask = ask},
        .feature = f,
        .ask = ask,
        .node = node,
        .id = id,
    };
    list_push_back(&f->serving, &v->link);
    if (ask->step == BACKUP_STEP(SEGMENTS)) {
        v->op.op.run = backup_segments_run;
        shards_submit(cluster_shards(f->service->cluster), ask->group, &v->op.op);
    } else {
        service_ask_shard(f->service, ask->shard, &v->op.op);
    }
}

/* Only a crash (simulation) leaves any. */
void backup_asks_free(struct backup_feature *f)
{
    list_for_each_safe (pos, &f->asks) {
        free(list_entry(pos, struct asked, link));
    }
    list_for_each_safe (pos, &f->serving) {
        serving_free(list_entry(pos, struct serving, link));
    }
}
