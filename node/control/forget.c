/* Tells the coordinators on this node to delete committed offsets of deleted topics. A coordinator does not know which
 * topics exist. A topic that is missing from this node's metadata may also be new, so only topics that are known to be
 * deleted count. This runs after a deletion and after a coordinator has moved to this node, until nothing is found.
 *
 * From time to time it also tells coordinators the names of existing topics, so that they can expire the offsets of
 * topics that no member of a group subscribes to. And it tells those whose partition of __consumer_offsets is read
 * which topics have lost or got names, and all of them which offsets do not expire: those in retry topics, and those of
 * watched groups. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/control/control_internal.h"
#include "node/fsm/coordinator/watched_groups.h"
#include "node/fsm/metadata/name_history.h"
#include "node/fsm/metadata/offsets_topic.h"
#include "node/fsm/metadata/queue_rules.h"
#include "node/shard/coordinator/coordinator_replica.h"
#include "proto/base/crc32c.h"

#define NAME_CHANGES_MAX 1000 /* in one command */

struct forget_op {
    struct coordinator_topics topics;
    struct control *control;
    bool unread; /* also pass the names of existing topics */
    uint64_t names_end; /* the history's index before the topics were listed; later changes may concern others */
    struct list link;
};

void forget_init(struct control *c)
{
    list_init(&c->forget.operations);
}

static void end_op(struct forget_op *op)
{
    list_remove(&op->link);
    free(op->topics.topics);
    free(op->topics.living);
    free(op->topics.changes);
    free(op->topics.kept.topics);
    blob_release(op->topics.watched);
    free(op);
}

static void forgotten(struct shard_op *shard_op)
{
    end_op(container_of(shard_op, struct forget_op, topics.op));
}

/* For items that begin with a topic id. */
static int by_id(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct uuid));
}

static void name_living(const struct control *c, struct coordinator_topics *topics)
{
    topics->living = calloc((size_t)topics->n + 1, sizeof topics->living[0]);
    for (uint32_t i = 0; topics->living != NULL && i < topics->n; i++) {
        const struct metadata_topic *t = metadata_readable_topic(c->metadata, &topics->topics[i]);
        if (t != NULL) {
            struct coordinator_topic *out = &topics->living[topics->n_living++];
            out->id = t->id;
            snprintf(out->name, sizeof out->name, "%s", t->name);
        }
    }
    if (topics->n_living > 1) {
        qsort(topics->living, topics->n_living, sizeof topics->living[0], by_id);
    }
}

static void list_name_changes(const struct control *c, struct forget_op *op)
{
    struct coordinator_topics *topics = &op->topics;
    const struct name_change *change = name_history_before(c->metadata, NULL);

    topics->changes = calloc(NAME_CHANGES_MAX, sizeof topics->changes[0]);
    if (topics->changes == NULL) {
        return;
    }
    if (topics->n > 1) {
        qsort(topics->topics, topics->n, sizeof topics->topics[0], by_id);
    }
    while (change != NULL && change->index > topics->names_index) {
        change = name_history_before(c->metadata, change);
    }
    for (change = name_history_after(c->metadata, change); change != NULL && change->index <= op->names_end;
         change = name_history_after(c->metadata, change)) {
        if (change->index != topics->names_index && topics->n_changes + 2 > NAME_CHANGES_MAX) {
            break; /* a command has up to two entries, and the next list begins after its index */
        }
        topics->names_index = change->index;
        if (topics->n > 0 && bsearch(&change->topic, topics->topics, topics->n, sizeof change->topic, by_id) != NULL) {
            struct coordinator_name_change *out = &topics->changes[topics->n_changes++];
            out->id = change->topic;
            snprintf(out->released_name, sizeof out->released_name, "%s", change->released ? change->name : "");
        }
    }
    qsort(topics->changes, topics->n_changes, sizeof topics->changes[0], by_id);
}

static void named(struct shard_op *shard_op)
{
    struct forget_op *op = container_of(shard_op, struct forget_op, topics.op);
    struct control *c = op->control;
    bool renamed = op->topics.names_index < op->names_end;
    uint32_t n = 0;
    if (renamed) {
        list_name_changes(c, op);
    }
    if (op->unread) {
        name_living(c, &op->topics);
    }
    for (uint32_t i = 0; i < op->topics.n; i++) {
        if (metadata_fsm_topic_deleted(c->metadata, &op->topics.topics[i])) {
            op->topics.topics[n++] = op->topics.topics[i];
        }
    }
    if ((n == 0 && op->topics.n_living == 0 && !renamed) || c->closing) {
        end_op(op);
        return;
    }
    if (n > 0 || renamed) {
        c->forget.seen = 0; /* check again whether it has worked */
    }
    op->topics.n = n;
    op->topics.op.run = coordinator_topics_forget_run;
    op->topics.op.done = forgotten;
    shards_submit(c->shards, op->topics.group, &op->topics.op);
}

/* Returns how many groups have retries and a GROUP.retry. @out, unless it is NULL, has room for them. */
static uint32_t list_retry_topics(const struct metadata_fsm *m, struct coordinator_kept_topic *out, uint32_t *crc)
{
    uint32_t n = 0;

    cluster_config_for_each (setting, m) {
        char group[CLUSTER_CONFIG_KEY_SIZE];
        bool is_on = strcmp(setting->value, "true") == 0 &&
                     cluster_config_find(setting->key, group) == CLUSTER_CONFIG_QUEUE_RETRIES;
        const struct metadata_topic *t = is_on ? queue_retry_topic(m, group) : NULL;
        if (t == NULL) {
            continue;
        }
        if (out != NULL) {
            out[n].id = t->id;
            memcpy(out[n].group, group, strlen(group) + 1); /* it is shorter than the topic's name */
        }
        *crc = crc32c(*crc, &t->id, sizeof t->id);
        n++;
    }
    return n;
}

/* False: out of memory. */
static bool update_kept(struct control *c)
{
    struct forget *f = &c->forget;

    if (f->kept != NULL && f->kept_revision == metadata_fsm_revision(c->metadata)) {
        return true;
    }
    blob_release(f->watched);
    f->watched = watched_groups_new(c->metadata);
    if (f->watched == NULL) {
        return false;
    }
    free(f->kept);
    f->kept_crc = crc32c(0, f->watched->data, f->watched->size);
    f->n_kept = list_retry_topics(c->metadata, NULL, &f->kept_crc);
    f->kept = calloc((size_t)f->n_kept + 1, sizeof *f->kept);
    if (f->kept == NULL) {
        return false;
    }
    (void)list_retry_topics(c->metadata, f->kept, &f->kept_crc);
    f->kept_revision = metadata_fsm_revision(c->metadata);
    return true;
}

/* Without memory it is not known, and a later tick tries again. */
static struct coordinator_kept copy_kept(struct control *c)
{
    struct coordinator_kept kept = {.n = c->forget.n_kept,
                                    .topics = calloc((size_t)c->forget.n_kept + 1, sizeof *kept.topics)};

    kept.known = kept.topics != NULL;
    if (kept.known) {
        memcpy(kept.topics, c->forget.kept, kept.n * sizeof *kept.topics);
    } else {
        c->forget.seen = 0;
    }
    return kept;
}

/* A number that changes when a topic is deleted or undeleted, or the retry topics, the lag objectives or the
 * coordinators on this node change. Never 0. */
static uint64_t present(const struct control *c, const struct metadata_topic *t)
{
    uint64_t sum = 2 * (metadata_fsm_deleted_topics(c->metadata) + name_history_index(c->metadata) + c->forget.kept_crc);
    for (uint32_t i = 0; i < t->n_partitions; i++) {
        uint64_t term = 0;
        if (cluster_leader_of(c->cluster, t->partitions[i].group, &term) == c->node) {
            sum = sum * 31 + t->partitions[i].group + (term << 8);
        }
    }
    return sum | 1;
}

void forget_tick(struct control *c, uint64_t now_ms)
{
    const struct metadata_topic *t = metadata_fsm_coordinators(c->metadata);
    bool unread = now_ms >= c->forget.unread_ms;
    uint64_t names_end = name_history_index(c->metadata);
    bool due = now_ms >= c->forget.next_ms || names_end != c->forget.names_end;
    uint64_t now;

    if (!due || t == NULL || !cluster_metadata_confirmed(c->cluster) || !list_empty(&c->forget.operations) ||
        !update_kept(c)) {
        return;
    }
    c->forget.names_end = names_end;
    c->forget.next_ms = now_ms + CONTROL_FORGET_MS;
    now = present(c, t);
    if (now == c->forget.seen && !unread) {
        return;
    }
    c->forget.seen = now;
    c->forget.unread_ms = unread ? now_ms + CONSUMER_EXPIRE_EVERY_MS : c->forget.unread_ms;
    for (uint32_t i = 0; i < t->n_partitions; i++) {
        struct forget_op *op;
        if (cluster_leader_of(c->cluster, t->partitions[i].group, NULL) != c->node) {
            continue;
        }
        op = calloc(1, sizeof *op);
        if (op == NULL) {
            c->forget.seen = 0;
            return;
        }
        op->control = c;
        op->unread = unread;
        op->names_end = names_end;
        op->topics.group = t->partitions[i].group;
        op->topics.kept = copy_kept(c);
        op->topics.watched = blob_acquire(c->forget.watched);
        op->topics.op.run = coordinator_topics_run;
        op->topics.op.done = named;
        list_push_back(&c->forget.operations, &op->link);
        shards_submit(c->shards, op->topics.group, &op->topics.op);
    }
}

void forget_free(struct control *c)
{
    while (!list_empty(&c->forget.operations)) {
        end_op(list_entry(c->forget.operations.next, struct forget_op, link));
    }
    free(c->forget.kept);
    blob_release(c->forget.watched);
}
