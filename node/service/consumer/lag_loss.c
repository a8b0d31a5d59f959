/* Counts the records that were deleted before a group had read them, and stores the count with the group.
 *
 * There are three ways to see a loss. The committed offset is below the log start. Or the consumer has already reset
 * its offset, and the partition remembers the fetch that failed. Or a queue in the partition has counted it.
 *
 * The offsets of segments that a restore has given up (I12) count too. Those ahead of the group are shown, but stored
 * only when it has passed them, because nothing before a stored loss can be counted later.
 */
#include <stdlib.h>
#include <sys/param.h>

#include "node/fsm/consumer/consumer_loss.h"
#include "node/service/consumer/consumer_internal.h"
#include "node/shard/coordinator/coordinator_loss.h"
#include "proto/base/mutant.h"

#define STEPS_MAX 7
#define STORE_EVERY_MS 60000 /* a stopped group on a busy topic loses records all the time */
#define SKIP_AFTER_MS 60000  /* markers at the end of a partition are noted once it has been idle for so long */

/* The service owns it, because Raft may still hold its proposal when the request is abandoned. */
struct loss_write {
    struct coordinator_loss op;
    struct service_lag *lag;
    struct service_lag_group *group;
    struct list link;
};

/* The changes of one partition, as a part of the command. */
struct loss_change {
    struct consumer_loss loss;
    bool urgent; /* what shows it will be gone soon */
    Cairn__Command__PartitionLoss message;
    Cairn__Command__LossStep steps[STEPS_MAX];
    Cairn__Command__LossStep *pointers[STEPS_MAX];
};

static void append_step(struct loss_change *c, enum consumer_loss_step step, int64_t begin, int64_t end)
{
    size_t n = c->message.n_steps;

    assert(n < STEPS_MAX);
    cairn__command__loss_step__init(&c->steps[n]);
    c->steps[n].step = step;
    c->steps[n].begin = begin;
    c->steps[n].end = end;
    c->message.n_steps++;
}

static bool add_step(struct loss_change *c, enum consumer_loss_step step, int64_t begin, int64_t end)
{
    bool changes = consumer_loss_step(&c->loss, step, begin, end);

    if (changes) {
        append_step(c, step, begin, end);
    }
    return changes;
}

static struct consumer_loss loss_of(const struct blob *losses, const struct service_lag_part *p)
{
    return consumer_loss_find(losses, &p->topic, p->role == LAG_ROLE_DEAD ? -1 - p->partition : p->partition);
}

/* While a topic follows a mirror, the source reports the losses of its groups. */
static int64_t shown_loss(const struct service_lag_part *p, int64_t stored)
{
    return p->standby && (p->imported || p->queue.exists || p->role != LAG_ROLE_INPUT) ? 0 : stored + p->lost_ahead;
}

/* Returns how many lost records stay out of @c: those of a deleted topic come back if it is undeleted. */
static int64_t observe_queue(const struct service_lag_part *p, bool acknowledge, struct loss_change *c)
{
    const struct lag_queue *q = &p->queue;
    struct consumer_loss unstored = c->loss;

    if (q->lost < 0 || p->standby) {
        return 0;
    }
    if (q->deleted && !acknowledge) {
        (void)consumer_loss_step(&unstored, LOSS_COUNT, q->acknowledged_lost, q->lost + q->lag);
        return unstored.records - c->loss.records;
    }
    int64_t lost = q->lost + (q->deleted ? q->lag : 0);
    (void)add_step(c, lost < c->loss.counted_to ? LOSS_RESTART : LOSS_COUNT, q->acknowledged_lost, lost);
    return 0;
}

/* A group reads all of GROUP.retry, so it loses the records there even before its first commit. What had been deleted
 * when it was first evaluated belonged to an earlier group with its name. */
static void observe_uncommitted_retries(const struct service_lag_part *p, const struct blob *losses,
                                        struct loss_change *c)
{
    if (consumer_loss_is_stored(losses, &c->loss)) {
        (void)add_step(c, p->standby ? LOSS_SKIP : LOSS_COUNT, 0, p->log_start);
        return;
    }
    c->loss.counted_to = p->log_start;
    c->urgent = true;
    append_step(c, LOSS_SKIP, 0, p->log_start);
}

/* Returns how many lost records are ahead of the group, and stay out of @c. @t may be NULL. */
static int64_t observe_offsets(const struct metadata_topic *t, const struct service_lag_part *p, bool acknowledge,
                               struct loss_change *c)
{
    const struct unread_answer *u = &p->unread;

    c->urgent = add_step(c, LOSS_COUNT, u->missed_begin, u->missed_end);
    c->urgent |= add_step(c, LOSS_COUNT, u->passed.end - u->passed.records, u->passed.end);
    if (p->imported && t != NULL && topic_follows(&t->mirroring)) {
        return 0; /* a mirror copies a deletion sooner than the commit that came before it */
    }
    (void)add_step(c, LOSS_COUNT_IF_COMMITTED, p->offset, u->known ? MIN(p->log_start, u->readable_end) : p->log_start);
    if (u->ahead.records > 0 && !acknowledge) {
        return u->ahead.records;
    }
    (void)add_step(c, LOSS_COUNT, u->ahead.end - u->ahead.records, u->ahead.end);
    if (u->known && p->offset < u->stable_end && MAX(p->offset, p->log_start) >= u->readable_end &&
        (p->log_start > p->offset || p->idle_ms >= SKIP_AFTER_MS)) {
        (void)add_step(c, LOSS_SKIP, p->offset, u->stable_end);
    }
    return 0;
}

/* Sets the partition's count to what it will be when @c is stored. */
static void observe(const struct service_lag *l, struct service_lag_group *group, struct service_lag_part *p,
                    const struct blob *losses, struct loss_change *c)
{
    const struct metadata_topic *t = metadata_fsm_topic(service_metadata(l->service), &p->topic);

    c->loss = loss_of(losses, p);
    c->urgent = false;
    c->message.n_steps = 0;
    p->lost_ahead = 0;
    if (p->role == LAG_ROLE_DUE) {
        return;
    }
    if (p->partition == LOSS_WHOLE_TOPIC) {
        struct consumer_loss entry = lag_observe_topic(l, group, p, c->loss);

        c->urgent = add_step(c, LOSS_SET, entry.records, entry.counted_to);
        return;
    }
    if (p->queue.exists) {
        if (t == NULL || t->rules.deletes || !MUTANT(COMPACTION_LOSS_NOT_COUNTED)) {
            p->lost_ahead = observe_queue(p, l->acknowledge, c);
        }
    } else if (p->error == 0 && p->offset >= 0 && (p->subscribed || p->watched || p->role == LAG_ROLE_RETRY)) {
        p->lost_ahead = observe_offsets(t, p, l->acknowledge, c);
        if (p->role == LAG_ROLE_RETRY) { /* in case that the offset is deleted */
            (void)add_step(c, LOSS_SKIP, 0, MIN(p->offset, p->log_start));
        }
    } else if (p->error == 0 && p->role == LAG_ROLE_RETRY) {
        observe_uncommitted_retries(p, losses, c);
    }
    if (p->queue.deleted && !p->queue.exists) { /* the entry of the whole topic stores the acknowledgement */
        int64_t *sum = lag_acknowledges_topics(l, group) ? &group->acknowledged : &p->lost_ahead;
        *sum += account_lag_of(p);
    }
    if (l->acknowledge) {
        group->acknowledged += c->loss.records;
        (void)add_step(c, LOSS_ACKNOWLEDGE, 0, 0);
    }
    p->verdict.lost = shown_loss(p, c->loss.records);
}

/* NULL: out of memory. */
static struct entry *entry_of(const char *group, struct loss_change *changes, uint32_t n)
{
    Cairn__Command__ConsumerGroupCommand command = CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__INIT;
    Cairn__Command__ConsumerGroupLoss loss = CAIRN__COMMAND__CONSUMER_GROUP_LOSS__INIT;
    struct entry *entry;

    loss.partitions = (Cairn__Command__PartitionLoss **)calloc(n, sizeof *loss.partitions);
    if (loss.partitions == NULL) {
        return NULL;
    }
    for (struct loss_change *c = changes; c < changes + n; c++) {
        size_t n_steps = c->message.n_steps;

        cairn__command__partition_loss__init(&c->message);
        c->message.topic_id = (ProtobufCBinaryData){sizeof c->loss.topic.bytes, c->loss.topic.bytes};
        c->message.partition = (int32_t)c->loss.partition;
        c->message.steps = c->pointers;
        c->message.n_steps = n_steps;
        for (size_t i = 0; i < n_steps; i++) {
            c->pointers[i] = &c->steps[i];
        }
        loss.partitions[loss.n_partitions++] = &c->message;
    }
    loss.group = (char *)(uintptr_t)group;
    command.kind_case = CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__KIND_LOSS;
    command.loss = &loss;
    entry = consumer_groups_entry(&command);
    free((void *)loss.partitions);
    return entry;
}

/* Unless it is to be acknowledged, a loss that could not be stored is still shown. The next sample tries again. */
static void fail(const struct service_lag *l, struct service_lag_group *group, int error)
{
    if (l->acknowledge) {
        group->error = error;
    }
}

static void free_write(struct loss_write *w)
{
    list_remove(&w->link);
    entry_release(w->op.entry);
    blob_release(w->op.losses);
    free(w);
}

static void end_write(struct shard_op *op)
{
    struct loss_write *w = container_of(op, struct loss_write, op.op);
    struct service_lag *l = w->lag;

    free_write(w);
    service_lag_release(l);
}

static void stored(struct shard_op *op)
{
    struct loss_write *w = container_of(op, struct loss_write, op.op);
    struct service_lag_group *group = w->group;

    if (w->op.error != 0) {
        fail(w->lag, group, w->op.error);
    }
    for (struct service_lag_part *p = group->parts; w->op.error == 0 && p != NULL && p < group->parts + group->n_all;
         p++) {
        if (p->partition != LOSS_WHOLE_TOPIC) {
            p->verdict.lost = shown_loss(p, loss_of(w->op.losses, p).records);
        }
    }
    end_write(op);
}

/* Takes over @entry (NULL: out of memory). */
static void store(struct service_lag *l, struct service_lag_group *group, struct entry *entry,
                  void (*done)(struct shard_op *op))
{
    struct loss_write *w = calloc(1, sizeof *w);

    if (w == NULL || entry == NULL) {
        entry_release(entry);
        free(w);
        fail(l, group, ERR_NOMEM);
        return;
    }
    w->op.op = (struct shard_op){.run = coordinator_loss_run, .done = done};
    w->op.entry = entry;
    w->op.group = service_internal_group(l->service, group->group);
    w->op.name = group->group;
    w->lag = l;
    w->group = group;
    list_push_back(&l->service->consumer->loss_writes, &w->link);
    l->pending++;
    shards_submit(cluster_shards(service_cluster(l->service)), w->op.group, &w->op.op);
}

/* What people have seen is stored at once. Periodic samples store less often. */
static bool is_due(const struct service_lag *l, const char *group, bool urgent)
{
    struct group_status *g = l->all || l->rough ? lag_status_of(l->service, group) : NULL;
    uint64_t now_ms = env_now_ms(l->service->env);

    if (g == NULL) {
        return true;
    }
    if (!urgent && now_ms < g->store_next_ms) {
        return false;
    }
    g->store_next_ms = now_ms + STORE_EVERY_MS;
    return true;
}

void lag_count_losses(struct service_lag *l, struct service_lag_group *group, const struct coordinator_fetch *f)
{
    struct loss_change *changes = NULL;
    bool urgent = false;
    uint32_t n = 0;

    for (uint32_t i = 0; group->error == 0 && i < group->n_all; i++) {
        struct loss_change change;

        observe(l, group, &group->parts[i], f->activity.losses, &change);
        if (change.message.n_steps == 0 || group->missing) {
            continue;
        }
        changes = changes != NULL ? changes : calloc(group->n_all - i, sizeof *changes);
        if (changes == NULL) {
            fail(l, group, ERR_NOMEM);
            continue;
        }
        changes[n++] = change;
        urgent = urgent || change.urgent;
    }
    if (n > 0 && is_due(l, group->group, urgent)) {
        store(l, group, entry_of(group->group, changes, n), stored);
    }
    free(changes);
}

void lag_store_uptime(struct service_lag *l, struct service_lag_group *group, const struct coordinator_fetch *f)
{
    Cairn__Command__ConsumerGroupCommand command = CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__INIT;
    Cairn__Command__ConsumerGroupUptime uptime = CAIRN__COMMAND__CONSUMER_GROUP_UPTIME__INIT;
    const struct group_status *g;

    HASH_FIND_STR(l->service->consumer->statuses, group->group, g);
    if (g == NULL || !g->history.begun || group->missing || lag_uptime_hours(&g->history) == f->activity.uptime_hours) {
        return;
    }
    uptime.group = (char *)(uintptr_t)group->group;
    uptime.hours = lag_uptime_hours(&g->history);
    command.kind_case = CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__KIND_UPTIME;
    command.uptime = &uptime;
    store(l, group, consumer_groups_entry(&command), end_write); /* after an error, the next sample tries again */
}

void lag_free_writes(struct service *s)
{
    list_for_each_safe (pos, &s->consumer->loss_writes) {
        free_write(list_entry(pos, struct loss_write, link));
    }
}
