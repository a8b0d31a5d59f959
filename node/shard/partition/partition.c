/* A partition as a replica (replica.h). Its requests are in partition_produce.c, partition_fetch.c and others. */
#include "node/shard/partition/partition.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "node/fsm/partition/erasure.h"
#include "node/fsm/partition/partition_tier.h"
#include "node/shard/partition/partition_extract.h"
#include "node/shard/partition/partition_internal.h"
#include "node/shard/partition/partition_recover.h"
#include "node/shard/partition/partition_tiered.h"
#include "node/shard/partition/producer_memory.h"
#include "proto/base/mutant.h"
#include "proto/base/prefetch.h"
#include "raft/group/snapshot/cut.h"
#include "raft/wal/wal.h"

static struct partition *partition_of(struct replica *r)
{
    return container_of(r, struct partition, replica);
}

/* Group ids are consecutive, so the partitions of a shard rarely share a slot. */
static struct partition **found_slot(const struct shard *shard, uint64_t group)
{
    return &shard_partitions(shard)->found[(uint32_t)group / shard->set->count % PARTITION_FOUND_SLOTS];
}

/* Each step along a chain of the hash table is a cache miss, and a fetch may look up thousands of partitions. */
struct partition *partition_find(struct shard *shard, uint64_t group)
{
    struct partition **slot = found_slot(shard, group);
    struct replica *r;

    if (*slot != NULL && (*slot)->replica.id == group) {
        return *slot;
    }
    r = replica_find(shard, group, &partition_kind);
    if (r == NULL) {
        return NULL;
    }
    *slot = partition_of(r);
    return *slot;
}

struct partition *partition_next(const struct shard *shard, const struct partition *p)
{
    struct replica *r = p == NULL ? shard->replicas : p->replica.hh.next;
    while (r != NULL && r->kind != &partition_kind) {
        r = r->hh.next;
    }
    return r == NULL ? NULL : partition_of(r);
}

struct group *partition_group(struct partition *p)
{
    return p->replica.group;
}

const struct partition_fsm *partition_state(const struct partition *p)
{
    return p->fsm;
}

void partition_fill_where(const struct partition *p, struct partition_where *where)
{
    struct group_info info;
    group_info(p->replica.group, &info);
    where->leader_epoch = info.term;
    where->leader_node = info.leader_node;
    where->log_start = partition_fsm_log_start(p->fsm);
    where->high_watermark = partition_fsm_high_watermark(p->fsm);
    where->last_stable = partition_fsm_last_stable(p->fsm);
}

void partition_fill_end(const struct partition *p, struct partition_where *where, int error, uint64_t term)
{
    if (p != NULL) {
        partition_fill_where(p, where);
    }
    if (error == 0) {
        where->leader_epoch = term;
    }
}

int partition_check_leading(const struct partition *p)
{
    if (p->replica.failed || !p->replica.leading) {
        return ERR_NOT_LEADER;
    }
    return p->replica.ready ? 0 : ERR_LEADER_NOT_READY;
}

bool partition_has_erased_records(const struct partition *p, int64_t offset)
{
    const struct partition_erasure *e = partition_fsm_erasure(p->fsm);
    const struct batch_extract *x = &p->index.extract;

    if (offset >= e->restored_end || partition_fsm_local_start(p->fsm) >= e->restored_end) {
        return false;
    }
    bool is_filtered = x->restored == e->restored_mark || x->bytes == 0 || MUTANT(RESTORED_TRUSTS_EXTRACT);
    return x->end < e->restored_end || !is_filtered;
}

/* ---- the partition as a kind of replica ----------------------------------------------------------- */

/* Whether all records that the log has are deleted, in the bucket, or in the extract. */
static bool needs_no_entries(const struct partition *p)
{
    int64_t end = partition_fsm_high_watermark(p->fsm);
    return partition_fsm_local_start(p->fsm) == end || p->index.extract.end >= end;
}

/* Tell the group which entries readers can still ask for. @next follows the last applied one. */
static void trim_log(struct partition *p, uint64_t next)
{
    size_t first = batch_index_log_begin(&p->index);

    if (needs_no_entries(p)) {
        group_trim(p->replica.group, next);
    } else if (first < p->index.n) {
        group_trim(p->replica.group, p->index.parts[first].index);
    }
}

static int on_extracted(struct replica *r)
{
    const struct group_extract *x = group_extract(r->group);
    struct partition *p = partition_of(r);
    struct group_info info;
    int rv = batch_index_extracted(&p->index, p->fsm, x->note, x->note_size, x->base, x->first, x->index + 1);

    if (rv == 0) {
        group_info(r->group, &info);
        trim_log(p, info.applied + 1);
        partition_retention_due(p);
    }
    return rv;
}

static int64_t on_start(struct replica *r)
{
    return partition_fsm_local_start(partition_of(r)->fsm);
}

/* The index then begins after the state's local start, as it does after the install of a snapshot. */
static void on_forget(struct replica *r, int64_t start)
{
    struct partition *p = partition_of(r);
    struct group_info info;

    batch_index_forget(&p->index, p->fsm, start);
    group_info(r->group, &info);
    size_t first = batch_index_log_begin(&p->index);
    group_trim(r->group, first < p->index.n ? p->index.parts[first].index : info.applied + 1);
    compactor_consider(p);
}

/* A batch counts at the time of its append. So a replica that replays or catches up measures what its leader did. */
static void count_batch(struct partition *p, const struct entry *entry, bool own)
{
    int64_t age_ms = own ? 0 : group_entry_time(p->replica.group) - entry->time_ms;
    int64_t now_ms = (int64_t)(shard_turn_ns(p->replica.shard) / 1000000);
    int64_t records = partition_fsm_high_watermark(p->fsm) - entry->base_offset;
    int64_t appended_ms = age_ms > 0 ? now_ms - age_ms : now_ms;

    traffic_count(&p->traffic.in, appended_ms, entry->length, (uint64_t)records);
    sustained_write(&p->sustained, appended_ms, entry->length);
    shard_partitions(p->replica.shard)->compactor.applied_ms = (uint64_t)now_ms;
    replay_applied(p->replica.shard, own ? entry->length : 0, (uint64_t)now_ms);
}

/* The operation behind @own is answered next, and has left the CPU's cache while its batch was replicated. If that is
 * no produce, the request for its memory does no harm. */
static void prefetch_next_produce(const struct group_proposal *own)
{
    uintptr_t next = (uintptr_t)own->link.next - offsetof(struct partition_produce, proposal.link);
    size_t results = offsetof(struct partition_produce, base_offset);
    size_t stage = offsetof(struct partition_produce, stage);

    prefetch_object((const void *)next, offsetof(struct partition_produce, rules));
    prefetch((const void *)(next + offsetof(struct partition_produce, error)), 1);
    prefetch_object((const void *)(next + results), offsetof(struct partition_produce, inspection.text) - results);
    prefetch_object((const void *)(next + stage), sizeof(struct partition_produce) - stage);
}

static int on_apply(struct replica *r, const struct entry *entry, struct group_proposal *own)
{
    struct partition *p = partition_of(r);

    if (own != NULL) {
        prefetch_next_produce(own);
    }
    int rv = partition_fsm_apply(p->fsm, entry);
    if (rv == 0) {
        rv = batch_index_apply(&p->index, p->fsm, entry);
    }
    if (rv == 0 && entry->kind == ENTRY_BATCH) {
        count_batch(p, entry, own != NULL);
    }
    if (rv == 0) {
        assert(p->index.bytes == partition_fsm_bytes(p->fsm));
        partition_unread_applied(p, entry);
        /* only commands move the log start */
        if (entry->kind == ENTRY_COMMAND || needs_no_entries(p)) {
            trim_log(p, entry->index + 1);
            compactor_consider(p);
        }
        if (entry->index == p->index.border_index) {
            group_snapshot_here(r->group);
        }
        compactor_measure(p);
        producer_memory_count(p, partition_fsm_producers(p->fsm));
        partition_retention_applied(p);
        FEATURES_ASK(rv, applied, p, entry);
    }
    if (entry->kind == ENTRY_BATCH || entry->kind == ENTRY_COMMAND) {
        partition_mark_watchers(p);
    }
    if (rv == 0 && (!list_empty(&p->duplicates) || !list_empty(&p->waiting))) {
        replica_mark_dirty(r);
    }
    return rv;
}

static int on_restoring(struct replica *r, const void *fsm)
{
    int rv = 0;
    FEATURES_ASK(rv, restoring, partition_of(r), fsm);
    return rv;
}

static void on_restored(struct replica *r)
{
    struct partition *p = partition_of(r);
    struct wal_group_info log;
    assert(p->fsm != r->fsm);
    FEATURES_TELL(replacing, p);
    partition_fsm_free(p->fsm);
    p->fsm = r->fsm;
    producer_memory_count(p, partition_fsm_producers(p->fsm));
    memset(p->readers_next, 0, sizeof p->readers_next);
    /* At a start, what is known of the log comes next. Otherwise the log begins after this state. */
    batch_index_close(&p->index);
    p->index.bytes = partition_fsm_bytes(p->fsm);
    wal_group_info(wal_group_find(r->shard->wal, r->id), &log);
    p->index.cut_index = log.first_index;
    partition_mark_watchers(p);
}

static int on_outline(struct replica *r, uint64_t after)
{
    const struct partition *p = partition_of(r);
    uint8_t out[64 * BATCH_PART_SAVED_SIZE];
    size_t next = 0;
    size_t size;

    while ((size = batch_index_save(&p->index, after, &next, out, sizeof out)) > 0) {
        int rv = group_outline_part(r->group, out, size);
        if (rv != 0) {
            return rv;
        }
    }
    return 0;
}

static int on_outlined(struct replica *r, uint64_t index, const uint8_t *bytes, size_t size)
{
    struct partition *p = partition_of(r);
    int rv = MUTANT(OUTLINE_FORGOTTEN) ? 0 : batch_index_load(&p->index, p->fsm, bytes, size);
    if (rv == 0) {
        trim_log(p, index + 1);
    }
    return rv;
}

static void on_leadership(struct replica *r, const struct replica_leadership *before)
{
    struct partition *p = partition_of(r);
    /* Batches in flight belong to the leadership that has ended. Applied entries show whether they were committed. */
    if (!r->leading || !before->leading || before->term != r->term) {
        partition_fsm_drop_inflight(p->fsm);
        assert(partition_fsm_offset_next(p->fsm) == partition_fsm_high_watermark(p->fsm));
    }
    FEATURES_TELL(leadership, p, before);
    partition_mark_watchers(p);
    if (r->ready && !before->ready) {
        partition_fsm_begin_leading(p->fsm);
        p->moved_keys_end = partition_fsm_high_watermark(p->fsm);
        sustained_lead(&p->sustained);
        traffic_lead(&p->traffic, (int64_t)env_now_ms(r->shard->env));
    }
    if (r->ready && p->recovered) {
        partition_retention_due(p);
    }
    if (!r->leading || before->term != r->term) {
        partition_end_verifying(p, ERR_NOT_LEADER);
    }
}

static void on_wake(struct replica *r)
{
    struct partition *p = partition_of(r);
    FEATURES_TELL(wake, p);
    partition_wake_duplicates(p);
    partition_wake_waiting(p);
    FEATURES_TELL(serve, p);
    partition_retention_wake(p);
}

static void on_end_waiting(struct replica *r, int error)
{
    struct partition *p = partition_of(r);
    struct list *pos;
    partition_end_waiting(p, error);
    partition_end_inspected(p, error);
    partition_end_verifying(p, error);
    FEATURES_TELL(end_waiting, p, error);
    while ((pos = list_pop_front(&p->duplicates)) != NULL) {
        struct partition_produce *produce = list_entry(pos, struct partition_produce, link);
        assert(produce->stage == PRODUCE_DUPLICATE);
        partition_produce_enter(produce, PRODUCE_ENDED);
        produce->error = ERR_UNKNOWN_OUTCOME;
        buf_release(produce->buf);
        produce->buf = NULL;
        shard_op_complete(&produce->op);
    }
    if (error == ERR_SHUTDOWN) {
        partition_wake_fetch_sets(r->shard); /* no turn follows */
    }
}

static void on_abandon(struct replica *r)
{
    partition_abandon_transactions(partition_of(r)); /* the requests that wait here belong to the callers */
}

static struct replica *partition_new(struct shard *shard)
{
    struct partition *p = calloc(1, sizeof *p);
    if (p == NULL) {
        return NULL;
    }
    p->fsm = partition_fsm_new();
    if (p->fsm == NULL) {
        free(p);
        return NULL;
    }
    batch_index_init(&p->index);
    p->traffic.in.at_ms = (int64_t)env_now_ms(shard->env);
    p->sustained.begin_ms = p->traffic.in.at_ms;
    list_init(&p->compaction_link);
    list_init(&p->held_link);
    list_init(&p->duplicates);
    list_init(&p->waiting);
    list_init(&p->verifying);
    list_init(&p->txn_writes);
    list_init(&p->watchers);
    list_init(&p->follower.link);
    p->replica.fsm = p->fsm;
    return &p->replica;
}

static void partition_free(struct replica *r)
{
    struct partition *p = partition_of(r);
    *found_slot(r->shard, r->id) = NULL;
    list_remove(&p->follower.link);
    compactor_forget(p);
    partition_merge_free(p);
    partition_recover_free(p);
    producer_memory_count(p, 0);
    FEATURES_TELL(free, p);
    batch_index_close(&p->index);
    partition_fsm_free(p->fsm);
    free(p);
}

static void on_forced(struct replica *r, bool salvages)
{
    partition_of(r)->recovered = true;
    partition_of(r)->salvages = salvages;
}

/* ---- all partitions of a shard ----------------------------------------------------------------------------------- */

static int on_shard_new(struct shard *shard)
{
    struct shard_partitions *all = calloc(1, sizeof *all);
    if (all == NULL) {
        return ERR_NOMEM;
    }
    all->shard = shard;
    list_init(&all->readers);
    list_init(&all->woken_sets);
    list_init(&all->held_for_cleaner);
    compactor_init(&all->compactor);
    shard->of_kind[REPLICA_PARTITION] = all;
    follower_reads_open(shard);
    all->segments = segment_cache_new(&(struct segment_cache_params){
        .env = shard->env,
        .pool = shard->set->pool,
        .capacity_bytes = shard->set->bucket_cache_bytes,
        .pressure_bytes = shard->set->memory_pressure_bytes,
    });
    return all->segments == NULL ? ERR_NOMEM : 0;
}

static void on_shard_turn(struct shard *shard)
{
    partition_wake_fetch_sets(shard);
    partition_read_on(shard);
    compactor_turn(shard);
    partition_wake_held(shard);
}

static void on_shard_stop(struct shard *shard, bool crashed)
{
    env_timer_stop(shard->env, &shard_partitions(shard)->retention.timer);
    env_timer_stop(shard->env, &shard_partitions(shard)->compactor.pause);
    if (shard_segment_cache(shard) != NULL) {
        segment_cache_stop(shard_segment_cache(shard), crashed);
    }
    follower_reads_stop(shard);
    if (!crashed) {
        partition_end_readers(shard);
    }
}

static void compactor_is_idle(void *data)
{
    struct shard_partitions *all = data;

    segment_cache_when_idle(all->segments, all->idle, all->idle_data);
}

static void on_shard_when_idle(struct shard *shard, void (*idle)(void *data), void *data)
{
    shard_partitions(shard)->idle = idle;
    shard_partitions(shard)->idle_data = data;
    compactor_when_idle(shard, compactor_is_idle, shard_partitions(shard));
}

static void on_shard_free(struct shard *shard)
{
    if (shard_partitions(shard) != NULL) {
        compactor_close(&shard_partitions(shard)->compactor);
        partition_drop_inspected(shard);
        segment_cache_free(shard_segment_cache(shard));
        FEATURES_TELL(free_shard, shard);
        free(shard_partitions(shard));
    }
}

const struct replica_kind partition_kind = {
    .id = REPLICA_PARTITION,
    .fsm = &partition_fsm_kind,
    .reads_log = true,
    .new = partition_new,
    .free = partition_free,
    .apply = on_apply,
    .restoring = on_restoring,
    .restored = on_restored,
    .outline = on_outline,
    .outlined = on_outlined,
    .extracted = on_extracted,
    .start = on_start,
    .forget = on_forget,
    .merge_begin = partition_merge_begin,
    .merge = partition_merge,
    .prepare_skip = partition_prepare_skip,
    .skip_to_extract = partition_skip_to_extract,
    .leadership = on_leadership,
    .wake = on_wake,
    .end_waiting = on_end_waiting,
    .abandon = on_abandon,
    .forced = on_forced,
    .shard_new = on_shard_new,
    .shard_start = partition_retention_open,
    .shard_turn = on_shard_turn,
    .shard_stop = on_shard_stop,
    .shard_when_idle = on_shard_when_idle,
    .shard_free = on_shard_free,
};

/* ---- settings --------------------------------------------------------------------------------------------------- */

void partition_configure_run(struct shard *shard, struct shard_op *op)
{
    struct partition_configure *configure = container_of(op, struct partition_configure, op);
    struct partition *p = partition_find(shard, configure->group);
    if (p != NULL) {
        bool is_released = p->settings.held && !configure->settings.held;

        if (p->settings.delay.until_ms != configure->settings.delay.until_ms) {
            p->delay_known_ms = env_now_ms(shard->env);
            p->is_delayed = true;
        }
        p->settings = configure->settings;
        partition_retention_due(p);
        if (p->settings.topic_deleted || is_released) {
            partition_mark_watchers(p);
        }
    }
    shard_op_complete(op);
}
