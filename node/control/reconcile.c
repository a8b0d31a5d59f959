/* Makes local groups match the metadata: founds or joins replicas that belong on this node, and deletes those whose
 * topic was deleted. It acts only on metadata that the leader has confirmed since this start. Old entries that are
 * replayed at the start would otherwise found replicas again that were deleted long ago. Entries applied after the
 * confirmation are new, so they need no confirmation of their own.
 *
 * The work comes from a queue of groups: those that the metadata reports as changed, and those whose last step has
 * ended. A full pass fills the queue at the start, and after changes that may concern all groups. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/control/control_import.h"
#include "node/control/control_internal.h"
#include "node/control/disks.h"
#include "node/fsm/metadata/cluster_config.h"
#include "node/fsm/metadata/metadata_changes.h"
#include "node/fsm/metadata/metadata_restore_job.h"
#include "node/fsm/metadata/partition_hold.h"
#include "node/fsm/metadata/queue_rules.h"
#include "node/fsm/metadata/producer_ids.h"
#include "node/fsm/metadata/topic_config.h"
#include "node/shard/shard_map.h"

struct reconcile_op {
    struct control *control;
    struct list link;
    uint64_t group;
    union {
        struct replica_open open;
        struct replica_delete delete;
        struct partition_configure configure;
    } u;
};

/* ---- groups in the logs at the start ------------------------------------------------------------------------- */

struct scan_op {
    struct replica_list list;
    struct control *control;
    uint32_t shard;
};

struct local *reconcile_find(const struct control *c, uint64_t group)
{
    struct local *l;
    HASH_FIND(hh, c->reconcile.table, &group, sizeof group, l);
    return l;
}

uint64_t control_local_replica(const struct control *c, uint64_t group)
{
    const struct local *l = reconcile_find(c, group);
    return l != NULL ? l->replica : 0;
}

uint32_t control_former_shards(const struct control *c, uint64_t group)
{
    const struct local *l = reconcile_find(c, group);
    return l != NULL ? l->former_shards : 0;
}

static void local_fail(struct control *c, struct local *l)
{
    l->state = LOCAL_FAILED;
    if (list_empty(&l->failed_link)) {
        list_push_back(&c->reconcile.failed, &l->failed_link);
    }
}

static struct local *local_add(struct control *c, uint64_t group, uint64_t replica, enum local_state state)
{
    struct local *l = calloc(1, sizeof *l);
    uint32_t former_shards = disks_former_shards(c, group); /* the choice below forgets them */
    /* A replica that the scan has found keeps its shard. */
    uint32_t shard = c->reconcile.scanned ? disks_choose_shard(c, group) : shard_map_find(c->shards, group);
    if (l == NULL || shard_map_assign(c->shards, group, shard) != 0) {
        free(l);
        return NULL;
    }
    l->group = group;
    l->replica = replica;
    l->state = state;
    l->shard = shard_map_find(c->shards, group);
    l->former_shards = former_shards;
    HASH_ADD(hh, c->reconcile.table, group, sizeof l->group, l);
    if (l->hh.tbl == NULL) {
        free(l);
        return NULL;
    }
    list_init(&l->failed_link);
    if (state == LOCAL_FAILED) {
        local_fail(c, l);
    }
    return l;
}

static void local_drop(struct control *c, struct local *l)
{
    disks_note_preferred(c, l, NULL);
    list_remove(&l->failed_link);
    HASH_DEL(c->reconcile.table, l);
    free(l);
}

static bool delete_superseded(struct control *c, uint64_t group, uint32_t shard);

static void scan_done(struct shard_op *op)
{
    struct scan_op *scan = container_of(op, struct scan_op, list.op);
    struct control *c = scan->control;
    bool failed = scan->list.error != 0;

    for (size_t i = 0; i < scan->list.n && !failed; i++) {
        const struct replica_found *found = &scan->list.found[i];
        if (shard_map_find(c->shards, found->group) != scan->shard) {
            failed = !delete_superseded(c, found->group, scan->shard);
            continue;
        }
        enum local_state sound = found->unfinished ? LOCAL_UNIMPORTED : LOCAL_OPEN;
        struct local *l = local_add(c, found->group, found->replica, found->damaged ? LOCAL_FAILED : sound);
        if (l == NULL) {
            failed = true;
        } else {
            l->corrupt = found->damaged;
        }
    }
    if (failed) {
        env_fatal(c->env, "out of memory while listing the local replicas");
    }
    c->reconcile.scanning--;
    c->reconcile.scanned = c->reconcile.scanning == 0;
    c->reconcile.dirty = true;
    cluster_wake(c->cluster);
    free(scan->list.found);
    free(scan);
}

void reconcile_open(struct control *c)
{
    uint32_t n = shards_count(c->shards);
    list_init(&c->reconcile.operations);
    c->reconcile.scanning = n;
    for (uint32_t i = 0; i < n; i++) {
        struct scan_op *scan = calloc(1, sizeof *scan);
        if (scan == NULL) {
            env_fatal(c->env, "out of memory while listing the local replicas");
        }
        scan->control = c;
        scan->shard = i;
        scan->list.op.run = replica_list_run;
        scan->list.op.done = scan_done;
        shards_submit_to(c->shards, i, &scan->list.op);
    }
}

/* ---- operations ---------------------------------------------------------------------------------------------- */

static struct reconcile_op *op_new(struct control *c, uint64_t group)
{
    struct reconcile_op *op = calloc(1, sizeof *op);
    if (op == NULL) {
        return NULL;
    }
    op->control = c;
    op->group = group;
    list_push_back(&c->reconcile.operations, &op->link);
    c->reconcile.under_way++;
    return op;
}

static void op_end(struct reconcile_op *op)
{
    op->control->reconcile.under_way--;
    cluster_wake(op->control->cluster);
    list_remove(&op->link);
    free(op);
}

static void retry_later(struct control *c)
{
    c->reconcile.retry_ms = env_now_ms(c->env) + CONTROL_RECONCILE_RETRY_MS;
}

void reconcile_again(struct control *c, uint64_t group)
{
    struct queued_group *q;

    HASH_FIND(hh, c->reconcile.queue, &group, sizeof group, q);
    if (q != NULL) {
        return;
    }
    q = calloc(1, sizeof *q);
    if (q != NULL) {
        q->group = group;
        HASH_ADD(hh, c->reconcile.queue, group, sizeof q->group, q);
    }
    if (q == NULL || q->hh.tbl == NULL) {
        free(q);
        retry_later(c);
    }
}

/* The next step of a group does not wait behind the thousands of groups that may be queued. */
static void continue_with(struct control *c, uint64_t group)
{
    struct reconcile *r = &c->reconcile;

    if (r->n_unfinished < CONTROL_RECONCILE_BATCH) {
        r->unfinished[r->n_unfinished++] = group;
    } else {
        reconcile_again(c, group);
    }
}

static uint64_t dequeue(struct control *c)
{
    struct queued_group *q = c->reconcile.queue;
    uint64_t group = q->group;

    HASH_DEL(c->reconcile.queue, q);
    free(q);
    return group;
}

static void opened(struct shard_op *shard_op)
{
    struct reconcile_op *op = container_of(shard_op, struct reconcile_op, u.open.op);
    struct control *c = op->control;
    struct local *l = reconcile_find(c, op->group);
    int error = op->u.open.error;

    if (error == 0) {
        l->state = LOCAL_OPEN;
    } else {
        log_event(c->env->logger, LOG_ERROR, "replica_not_opened", "group=%llu replica=%llu err=%s",
                  (unsigned long long)op->group, (unsigned long long)op->u.open.replica, err_name(error));
        if (error == ERR_EXISTS || error == ERR_CORRUPT) {
            local_fail(c, l); /* deleted before, or damaged: trying again would not help */
        } else {
            local_drop(c, l);
            retry_later(c);
        }
    }
    if (reconcile_find(c, op->group) != NULL) {
        continue_with(c, op->group); /* it needs its settings, or was deleted meanwhile */
    }
    op_end(op);
}

/* The id under which entry 1 names this replica, or the one on its node's earlier disk. 0: none. */
static uint64_t founder_id(const struct metadata_replica *r)
{
    return r->founder ? r->replica : r->founded_as;
}

/* The founder with the lowest replica id above @after. NULL: there is none. */
static const struct metadata_replica *next_founder(const struct metadata_partition *p, uint64_t after)
{
    const struct metadata_replica *next = NULL;
    for (uint32_t i = 0; i < p->n_replicas; i++) {
        const struct metadata_replica *r = &p->replicas[i];
        if (founder_id(r) > after && (next == NULL || founder_id(r) < founder_id(next))) {
            next = r;
        }
    }
    return next;
}

/* In the order of their ids, so that all founders write the same entry 1, also if the partition is already to move. */
static int founders_of(const struct metadata_partition *p, struct core_config *config)
{
    memset(config, 0, sizeof *config);
    for (const struct metadata_replica *r = next_founder(p, 0); r != NULL; r = next_founder(p, founder_id(r))) {
        char address[CORE_ADDRESS_SIZE];
        int rv;
        snprintf(address, sizeof address, "%u.%llu", r->node, (unsigned long long)founder_id(r));
        rv = core_config_add(config, founder_id(r), CORE_VOTER, address);
        if (rv != 0) {
            return rv;
        }
    }
    return 0;
}

/* Whether this replica may found its group. Entry 1 names all founders. If one of them has been replaced meanwhile,
 * this replica, which never voted, starts empty and gets entry 1 from the others. */
static bool founds(const struct metadata_partition *p, const struct metadata_replica *r)
{
    for (uint32_t i = 0; i < p->n_replicas; i++) {
        if (founder_id(&p->replicas[i]) == 0 && !p->replicas[i].adding) {
            return false;
        }
    }
    return r->founder;
}

static void open_replica(struct control *c, const struct metadata_partition *p, const struct metadata_replica *r)
{
    struct reconcile_op *op = op_new(c, p->group);
    if (op == NULL) {
        retry_later(c);
        return;
    }
    op->u.open.group = p->group;
    op->u.open.replica = r->replica;
    op->u.open.founder = founds(p, r);
    op->u.open.preferred = p->preferred_node == c->node;
    op->u.open.op.run = replica_open_run;
    op->u.open.op.done = opened;
    if ((op->u.open.founder && founders_of(p, &op->u.open.founders) != 0) ||
        local_add(c, p->group, r->replica, LOCAL_OPENING) == NULL) {
        retry_later(c);
        op_end(op);
        return;
    }
    shards_submit(c->shards, p->group, &op->u.open.op);
}

static void deleted(struct shard_op *shard_op)
{
    struct reconcile_op *op = container_of(shard_op, struct reconcile_op, u.delete.op);
    struct control *c = op->control;
    local_drop(c, reconcile_find(c, op->group));
    disks_remember_shard(c, op->group);
    shard_map_remove(c->shards, op->group);
    if (metadata_fsm_group_deleted(c->metadata, op->group)) {
        cluster_leader_forget(c->cluster, op->group);
    }
    continue_with(c, op->group); /* a successor may have to be opened */
    op_end(op);
}

static void delete_replica(struct control *c, struct local *l)
{
    struct reconcile_op *op = op_new(c, l->group);
    if (op == NULL) {
        retry_later(c);
        return;
    }
    l->state = LOCAL_DELETING;
    op->u.delete.group = l->group;
    op->u.delete.op.run = replica_delete_run;
    op->u.delete.op.done = deleted;
    shards_submit(c->shards, l->group, &op->u.delete.op);
}

static void superseded_deleted(struct shard_op *shard_op)
{
    op_end(container_of(shard_op, struct reconcile_op, u.delete.op));
}

/* Another shard has a newer replica of @group (node/shard/shard_map.c). False: out of memory. */
static bool delete_superseded(struct control *c, uint64_t group, uint32_t shard)
{
    struct reconcile_op *op = op_new(c, group);
    if (op == NULL) {
        return false;
    }
    op->u.delete.group = group;
    op->u.delete.op.run = replica_delete_run;
    op->u.delete.op.done = superseded_deleted;
    shards_submit_to(c->shards, shard, &op->u.delete.op);
    return true;
}

static void configured(struct shard_op *shard_op)
{
    op_end(container_of(shard_op, struct reconcile_op, u.configure.op));
}

static bool retention_equal(const struct retention_limits *a, const struct retention_limits *b)
{
    return a->ms == b->ms && a->bytes == b->bytes && a->by_timestamp == b->by_timestamp &&
           a->kafka_segment_ms == b->kafka_segment_ms && a->ahead_ms == b->ahead_ms;
}

static bool settings_equal(const struct partition_settings *a, const struct partition_settings *b)
{
    return a->message_max_bytes == b->message_max_bytes && retention_equal(&a->retention, &b->retention) &&
           memcmp(&a->delay, &b->delay, sizeof a->delay) == 0 && once_rule_equal(&a->once, &b->once) &&
           a->follow_goal == b->follow_goal && a->hold.list_id == b->hold.list_id &&
           a->hold.max_bytes == b->hold.max_bytes && a->unfinished == b->unfinished && a->reversal == b->reversal &&
           memcmp(&a->tier, &b->tier, sizeof a->tier) == 0 && schedule_rules_equal(&a->schedule, &b->schedule) &&
           a->producer_expiry_ms == b->producer_expiry_ms && a->held == b->held && a->codec == b->codec &&
           a->topic_deleted == b->topic_deleted && memcmp(&a->compaction, &b->compaction, sizeof a->compaction) == 0;
}

static struct retention_limits retention_of(const struct metadata_topic *t, const struct metadata_topic_rules *rules)
{
    struct retention_limits limits = {
        .ms = rules->retention_ms,
        .bytes = rules->retention_bytes,
        .by_timestamp = rules->retention_by_timestamp,
        .ahead_ms = rules->timestamp_after_max_ms != INT64_MAX ? rules->timestamp_after_max_ms : RETENTION_AHEAD_MS,
    };

    /* Only Cairn tells a mirror the origin of a topic. */
    if (t->mirroring.state != MIRROR_NONE && uuid_is_nil(&t->origin_id)) {
        limits.kafka_segment_ms = strtoll(metadata_topic_config(t, "segment.ms"), nullptr, 10);
    }
    return limits;
}

static struct partition_settings settings_of(const struct control *c, const struct metadata_topic *t)
{
    struct metadata_topic_rules rules = metadata_fsm_rules(c->metadata, t);
    return (struct partition_settings){
        .message_max_bytes = topic_batch_max_bytes(t),
        .retention = retention_of(t, &rules),
        .delay = deletion_delay_rules(t),
        .hold = rules.hold,
        .unfinished = queue_unfinished_hold(t),
        .tier = rules.tier,
        .compaction = rules.compaction,
        .once = rules.once,
        .schedule = rules.schedule,
        .topic_deleted = t->deleted_ms != 0,
        .follow_goal = rules.follow_goal,
        .reversal = t->mirroring.reversal,
        .own_ids = producer_ids_issued(c->metadata),
        .producer_expiry_ms = cluster_config_number(c->metadata, CLUSTER_CONFIG_PRODUCER_ID_EXPIRY_MS),
        .is_restored = t->restored_by != 0,
        .codec = rules.codec < 0 ? CODEC_NONE : (uint8_t)rules.codec,
    };
}

static void configure_replica(struct control *c, struct local *l, const struct partition_settings *settings)
{
    struct reconcile_op *op = op_new(c, l->group);
    if (op == NULL) {
        retry_later(c);
        return;
    }
    l->settings = *settings;
    op->u.configure.group = l->group;
    op->u.configure.settings = *settings;
    op->u.configure.op.run = partition_configure_run;
    op->u.configure.op.done = configured;
    shards_submit(c->shards, l->group, &op->u.configure.op);
}

/* ---- comparing with the metadata ----------------------------------------------------------------------------- */

static bool full(const struct control *c)
{
    return c->reconcile.under_way >= CONTROL_RECONCILE_BATCH;
}

const struct metadata_replica *reconcile_own_replica(const struct control *c, const struct metadata_partition *p)
{
    for (uint32_t i = 0; i < p->n_replicas; i++) {
        const struct metadata_replica *r = &p->replicas[i];
        if (r->node == c->node && uuid_equal(&r->disk_id, cluster_disk(c->cluster))) {
            return r;
        }
    }
    return NULL;
}

/* A replica that may have voted never starts empty under the same id (I6). */
static void note_untraced(struct control *c, uint64_t group, uint64_t replica)
{
    struct local *l = local_add(c, group, replica, LOCAL_FAILED);
    if (l == NULL) {
        retry_later(c);
        return;
    }
    l->corrupt = true;
    l->untraced = true;
}

/* No operation on the replica is under way. */
static bool is_idle(const struct local *l)
{
    return l->state == LOCAL_OPEN || l->state == LOCAL_FAILED || l->state == LOCAL_UNIMPORTED;
}

static bool imports(const struct control *c, const struct metadata_partition *p, const struct metadata_replica *mine)
{
    return mine != NULL && restore_job_imports(c->metadata, p->group) && founds(p, mine);
}

static void match_partition(struct control *c, const struct metadata_partition *p,
                            const struct partition_settings *settings)
{
    struct local *l = reconcile_find(c, p->group);
    const struct metadata_replica *mine = reconcile_own_replica(c, p);

    if (mine != NULL && l == NULL && mine->replica < c->reconcile.issued &&
        cluster_log_lost_track(c->cluster, p->group)) {
        note_untraced(c, p->group, mine->replica);
    } else if (l == NULL && imports(c, p, mine)) {
        if (local_add(c, p->group, mine->replica, LOCAL_UNIMPORTED) == NULL) {
            retry_later(c);
        }
    } else if (mine != NULL && l == NULL) {
        open_replica(c, p, mine);
    } else if (l != NULL && is_idle(l) && (mine == NULL || mine->replica != l->replica)) {
        delete_replica(c, l); /* it was replaced by a replica here or on another node */
    } else if (l != NULL && l->state == LOCAL_UNIMPORTED && !imports(c, p, mine)) {
        local_drop(c, l);
        open_replica(c, p, mine); /* it begins empty, and gets its log from the others */
    } else if (l != NULL && l->state == LOCAL_OPEN && !settings_equal(&l->settings, settings)) {
        configure_replica(c, l, settings);
    }
}

static void match_group(struct control *c, uint64_t group)
{
    const struct metadata_partition *p = metadata_fsm_stored_partition(c->metadata, group);
    struct partition_settings settings = {0}; /* coordinators have none */

    c->reconcile.visits++;
    if (p == NULL) {
        struct local *l = reconcile_find(c, group);
        if (l != NULL && is_idle(l) && metadata_fsm_group_deleted(c->metadata, group)) {
            delete_replica(c, l);
        }
        return;
    }
    if (p->topic != metadata_fsm_coordinators(c->metadata)) {
        settings = settings_of(c, p->topic);
        settings.held = metadata_is_held(p->topic, p->partition);
    }
    match_partition(c, p, &settings);
    struct local *l = reconcile_find(c, group);
    if (l != NULL) {
        disks_note_preferred(c, l, p);
    }
}

/* Queue the groups that have a replica here, or should have one. */
static void full_pass(struct control *c)
{
    struct reconcile *r = &c->reconcile;
    uint32_t partitions = metadata_fsm_partition_count(c->metadata);

    r->dirty = false;
    if (r->issued == 0) {
        r->issued = metadata_fsm_issued(c->metadata);
    }
    for (const struct local *l = r->table; l != NULL; l = l->hh.next) {
        reconcile_again(c, l->group);
    }
    metadata_for_each_stored_partition (p, c->metadata) {
        if (reconcile_own_replica(c, p) != NULL) {
            reconcile_again(c, p->group);
        }
    }
    if (partitions >= CONTROL_RECONCILE_LARGE_PARTITIONS) {
        r->pause_until_ms = env_now_ms(c->env) + partitions / CONTROL_RECONCILE_PARTITIONS_PER_MS;
    }
}

void reconcile_metadata_changed(struct control *c, bool replaced)
{
    struct reconcile *r = &c->reconcile;
    uint64_t next = metadata_changes_next(c->metadata);

    r->dirty |= replaced || r->issued == 0; /* the first pass is still to come */
    for (uint64_t number = r->next_change; number < next && !replaced && r->issued != 0; number++) {
        const struct metadata_change *change = metadata_change_at(c->metadata, number);
        if (change == NULL) {
            r->dirty = true;
            continue;
        }
        for (uint64_t group = change->begin; group < change->end; group++) {
            reconcile_again(c, group);
        }
    }
    r->next_change = next;
}

bool reconcile_settled(const struct control *c)
{
    const struct reconcile *r = &c->reconcile;

    return !r->dirty && r->queue == NULL && r->n_unfinished == 0 && r->under_way == 0 && r->retry_ms == 0;
}

void reconcile_turn(struct control *c)
{
    struct reconcile *r = &c->reconcile;

    if (!r->scanned || !cluster_metadata_confirmed(c->cluster)) {
        return;
    }
    if (r->dirty && env_now_ms(c->env) >= r->pause_until_ms) {
        full_pass(c);
    }
    while (r->n_unfinished > 0) {
        match_group(c, r->unfinished[--r->n_unfinished]);
    }
    for (uint32_t n = 0; n < CONTROL_RECONCILE_VISITS && r->queue != NULL && !full(c); n++) {
        match_group(c, dequeue(c));
    }
    if (r->queue != NULL && !full(c)) {
        cluster_wake(c->cluster);
    }
}

bool control_configure(struct control *c)
{
    const struct reconcile *r = &c->reconcile;

    reconcile_turn(c);
    return !r->dirty && r->queue == NULL && r->n_unfinished == 0 && r->under_way == 0;
}

void reconcile_tick(struct control *c, uint64_t now_ms)
{
    if (c->reconcile.retry_ms != 0 && now_ms >= c->reconcile.retry_ms) {
        c->reconcile.retry_ms = 0;
        c->reconcile.dirty = true;
    }
    if (c->reconcile.dirty && now_ms >= c->reconcile.pause_until_ms) {
        cluster_wake(c->cluster);
    }
}

void reconcile_failed(struct control *c, uint64_t group, uint64_t replica, int err)
{
    struct local *l = reconcile_find(c, group);
    if (l != NULL && l->replica == replica) {
        local_fail(c, l);
        l->corrupt = err == ERR_CORRUPT;
    }
    log_event(c->env->logger, LOG_ERROR, "replica_stopped", "group=%llu replica=%llu err=%s", (unsigned long long)group,
              (unsigned long long)replica, err_name(err));
}

/* ---- replicas that a restore imports ------------------------------------------------------------------------- */

enum control_import control_import_state(const struct control *c, uint64_t group)
{
    const struct metadata_partition *p = metadata_fsm_partition_of_group(c->metadata, group);
    const struct metadata_replica *mine = p == NULL ? NULL : reconcile_own_replica(c, p);
    const struct local *l = reconcile_find(c, group);

    if (!imports(c, p, mine)) {
        return CONTROL_IMPORT_NONE;
    }
    if (l == NULL || l->replica != mine->replica || !is_idle(l)) {
        return CONTROL_IMPORT_UNDECIDED;
    }
    return l->state == LOCAL_UNIMPORTED ? CONTROL_IMPORT_NEEDED : CONTROL_IMPORT_NONE;
}

bool control_import_begin(struct control *c, uint64_t group, struct group_import *import)
{
    struct local *l = reconcile_find(c, group);

    if (control_import_state(c, group) != CONTROL_IMPORT_NEEDED ||
        founders_of(metadata_fsm_partition_of_group(c->metadata, group), &import->founders) != 0) {
        return false;
    }
    l->state = LOCAL_OPENING;
    import->group = group;
    import->replica = l->replica;
    return true;
}

void control_import_end(struct control *c, uint64_t group, bool started)
{
    struct local *l = reconcile_find(c, group);

    if (l != NULL && l->state == LOCAL_OPENING) {
        l->state = started ? LOCAL_OPEN : LOCAL_UNIMPORTED;
    }
    continue_with(c, group);
    cluster_wake(c->cluster);
}

void reconcile_free(struct control *c)
{
    struct local *l;
    struct local *next;
    struct list *pos;

    HASH_ITER (hh, c->reconcile.table, l, next) {
        local_drop(c, l);
    }
    while (c->reconcile.queue != NULL) {
        (void)dequeue(c);
    }
    while ((pos = list_pop_front(&c->reconcile.operations)) != NULL) {
        free(list_entry(pos, struct reconcile_op, link));
    }
}
