/* cairn-sim --full: a short run with three nodes, of which at least one has a small log. One topic is written until
 * that log is full, and then its configs are changed so that most of the data may go. What is left fits on every node,
 * so every node must catch up and take writes again. */
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "node/cluster/cluster.h"
#include "node/fsm/partition/partition_check.h"
#include "node/fsm/partition/partition_tier.h"
#include "node/shard/partition/partition_internal.h"
#include "raft/wal/wal.h"
#include "raft/wal/wal_limits.h"
#include "tests/sim/fleet/fleet_backup.h"
#include "tests/sim/fleet/fleet_bank.h"
#include "tests/sim/fleet/fleet_full_client.h"
#include "tests/sim/workload/removed.h"
#include "tests/sim/world/bucket.h"

#define FILE_BYTES (128 << 10)
#define RESERVE_BYTES (1 << 20)
#define ROOM_BYTES (3 << 20)                  /* for records, on a small node */
#define READY_FILES (WAL_READY_FILES_MIN + 1) /* that a log has allocated, but not written */
#define SNAPSHOT_BYTES (64 << 10)
#define FITS_PERCENT 65   /* of a node's room; the rest is for snapshots, and for what the cleaner leaves */
#define LIVE_PERCENT 50   /* of that room: the values of all keys of a large compacted topic */
#define STEADY_PERCENT 64 /* of that room: what retention keeps at the end of a mix, ... */
#define STEP_PERCENT 5    /* ... and what is written between two of its checks */
#define OTHERS_PERCENT 8  /* of that room: if the other topics have more, they count towards STEADY_PERCENT */
#define RETENTION_CHECK_NS (600 * SIM_MS)
#define LIMIT_NS (40 * SIM_S)
#define FIRST_PASS_NS (10 * SIM_S)
#define WASTE_LIMIT_NS (10 * SIM_S)

/* ---- the oracle -------------------------------------------------------------------------------------------------- */

/* NULL: node @i is down, or has no such replica yet. */
static struct partition *partition_on(const struct full *f, unsigned i, unsigned number)
{
    const struct metadata_topic *t = full_topic(f);

    return t == NULL ? NULL : fleet_partition_on(f->fleet, i, t->partitions[number].group);
}

static struct shard *shard_on(const struct full *f, unsigned i, unsigned shard)
{
    return shards_at(cluster_shards(node_cluster(f->fleet->nodes[i].node)), shard);
}

static unsigned shards_on(const struct full *f, unsigned i)
{
    const struct shards *shards = fleet_node_shards(&f->fleet->nodes[i]);

    return shards == NULL ? 0 : shards_count(shards);
}

static bool accepts_records(const struct full *f, unsigned i)
{
    for (unsigned shard = 0; shard < shards_on(f, i); shard++) {
        if (log_space_refuses(shard_on(f, i, shard))) {
            return false;
        }
    }
    return true;
}

static bool has_leaders(const struct full *f)
{
    for (unsigned i = 0; i < f->partitions; i++) {
        if (full_leader(f, i) == 0 || partition_on(f, f->small, i) == NULL) {
            return false;
        }
    }
    return true;
}

/* A full leader refuses records too, but only until a node with room has taken over. */
static bool is_written(const struct full *f)
{
    for (unsigned i = 0; i < f->partitions; i++) {
        if (f->lanes[i].bytes < f->lane_bytes && !(f->lanes[i].refused && f->n_small > 1)) {
            return false;
        }
    }
    return true;
}

static bool small_node_refuses(const struct full *f)
{
    for (unsigned shard = 0; shard < shards_on(f, f->small); shard++) {
        struct group_host_stats stats;
        group_host_stats(shard_host(shard_on(f, f->small, shard)), &stats);
        if (stats.entries_refused > 0) {
            return true;
        }
    }
    return false;
}

/* Without this room, no pass could free the space of a compacted partition. */
static void check_copy_room(const struct full *f)
{
    struct wal_space space;

    wal_space(shard_wal(shard_on(f, f->small, 0)), &space);
    for (unsigned i = 0; i < f->partitions; i++) {
        uint64_t bytes = (uint64_t)compactor_copy_bytes(partition_on(f, f->small, i), INT64_MAX);
        if (space.used_bytes - space.dead_bytes + bytes >
            (uint64_t)f->room_bytes + shards_on(f, f->small) * RESERVE_BYTES) {
            oracle_violation(f->fleet->oracle, "full: a follower has no room to compact partition %u", i);
        }
    }
}

static bool is_set(const struct full *f)
{
    return f->setting[0][0] == '\0';
}

/* What the leaders keep. */
static bool live_data_fits(const struct full *f)
{
    int64_t bytes = 0;

    for (unsigned i = 0; i < f->partitions; i++) {
        unsigned leader = full_leader(f, i);
        struct partition_size size = {0};
        if (leader == 0) {
            return false;
        }
        const struct partition *p = partition_on(f, leader - 1, i);
        FEATURES_TELL(describe, p, &size);
        bytes += batch_index_bytes(&p->index) + size.once.disk_bytes;
    }
    return bytes <= f->room_bytes / 100 * FITS_PERCENT;
}

/* A replica that has applied everything could lead, so it must have every record that is not deleted. */
static void check_readable(const struct full *f, const struct partition *p, const struct group_info *info)
{
    const char *broken = batch_index_check(&p->index, p->fsm, true);
    size_t first = batch_index_log_begin(&p->index);

    if (broken != NULL || (first < p->index.n && p->index.parts[first].index < info->first)) {
        oracle_violation(f->fleet->oracle, "full: a replica of group %" PRIu64 " has freed records that are needed",
                         p->replica.id);
    }
}

/* An operator may take replicas away, and renews them faster than all can catch up. verify() comes after that. */
static bool is_operated(const struct full *f, unsigned i, unsigned number)
{
    const struct metadata_partition *p = full_topic(f) == NULL ? NULL : &full_topic(f)->partitions[number];

    return p != NULL && (metadata_replica_on(p, i + 1) == NULL || (p->moves && f->fleet->workload.operating));
}

static bool lacks_deletion(const struct fleet *c, const struct partition *p)
{
    for (unsigned i = 0; i < c->n; i++) {
        const struct partition *other = fleet_partition_on(c, i, p->replica.id);
        if (other != NULL && partition_fsm_local_start(other->fsm) > partition_fsm_local_start(p->fsm)) {
            return true;
        }
    }
    /* The replicas that have applied it may all have restarted since. */
    return partition_fsm_log_start(p->fsm) < removed_log_start(c->oracle, p->replica.id);
}

/* While an operator changes the members of one group after the other, some follower always lacks the last change.
 * The same goes for the barriers that a standby's requests add, of which followers learn only after a lull. */
static bool is_behind(const struct fleet *c, const struct partition *p, const struct group_info *info)
{
    if (c->standby != NULL || (c->workload.operating && (c->params->renewals || c->params->moves))) {
        return partition_fsm_high_watermark(p->fsm) < removed_end(c->oracle, p->replica.id) || lacks_deletion(c, p);
    }
    return info->applied < oracle_committed(c->oracle, p->replica.id);
}

static bool all_have_caught_up(const struct full *f)
{
    for (unsigned i = 0; i < f->fleet->n; i++) {
        if (f->fleet->nodes[i].node == NULL || !accepts_records(f, i)) {
            return false;
        }
        for (unsigned number = 0; number < f->partitions; number++) {
            const struct partition *p = partition_on(f, i, number);
            struct group_info info;
            if (is_operated(f, i, number)) {
                continue;
            }
            if (p == NULL) {
                return false;
            }
            group_info(p->replica.group, &info);
            if (info.last == 0 || is_behind(f->fleet, p, &info)) { /* 0: it is still loading */
                return false;
            }
            check_readable(f, p, &info);
        }
    }
    return true;
}

/* A tombstone stays on all replicas until each has compacted the records before it. */
static bool tombstones_are_gone(const struct full *f)
{
    for (unsigned i = 0; i < f->fleet->n; i++) {
        const struct partition *p = partition_on(f, i, 0); /* NULL after a power cut */
        const struct batch_extract *x = p == NULL ? NULL : &p->index.extract;
        if (x == NULL || x->end == 0 || (x->passing_end > 0 && x->passing_begin < f->compacted)) {
            return false;
        }
    }
    return true;
}

static bool all_are_acknowledged(const struct full *f)
{
    for (unsigned i = 0; i < f->partitions; i++) {
        if (f->lanes[i].acked_ns <= f->fleet->workload.healed_ns) {
            return false;
        }
    }
    return true;
}

static void describe_node(const struct full *f, unsigned i)
{
    struct wal_space space;
    struct group_info info;

    wal_space(shard_wal(shard_on(f, i, 0)), &space);
    printf("n%u: %" PRIu64 " of %" PRIu64 " bytes used, %" PRIu64 " dead; applied, log, bytes and extract:", i + 1,
           space.used_bytes, space.limit_bytes, space.dead_bytes);
    for (unsigned number = 0; number < f->partitions && partition_on(f, i, number) != NULL; number++) {
        const struct partition *p = partition_on(f, i, number);
        group_info(p->replica.group, &info);
        printf("  %" PRIu64 " %" PRIu64 "-%" PRIu64 " %" PRId64 " %" PRId64, info.applied, info.first, info.last,
               batch_index_bytes(&p->index), p->index.extract.bytes);
    }
    printf("\n");
}

/* Whether a node is full, although its extracts have a twentieth of its room in records before the log start. */
static bool extracts_waste_room(const struct full *f)
{
    for (unsigned i = 0; full_is_steady(f) && i < f->fleet->n; i++) {
        int64_t bytes = 0;
        for (unsigned number = 0; number < f->partitions; number++) {
            const struct partition *p = partition_on(f, i, number);
            if (p != NULL && batch_index_log_begin(&p->index) > 0) {
                bytes += p->index.extract.bytes - (p->index.extract.bytes_end - p->index.parts[0].bytes_before);
            }
        }
        if (bytes > f->room_bytes / 20 && !accepts_records(f, i)) {
            return true;
        }
    }
    return false;
}

static void restart(struct fleet *c, unsigned i)
{
    sim_node_kill(c->nodes[i].machine, SIM_END_POWER);
    fleet_node_start(&c->nodes[i]);
}

static bool is_between_heads(const struct full *f, unsigned i)
{
    for (unsigned number = 0; number < f->partitions; number++) {
        const struct partition *p = partition_on(f, i, number);
        const struct compactor *c = p == NULL ? NULL : &shard_partitions(p->replica.shard)->compactor;
        if (p != NULL && (p->merge != NULL || (c->partition == p && c->head_ms != 0))) {
            return true;
        }
    }
    return false;
}

/* Passes and merges are too short for power cuts at random times. */
static void run_a_while(struct full *f)
{
    for (unsigned ms = 0; ms < 20; ms += 2) {
        sim_world_run_for(f->fleet->world, 2 * SIM_MS);
        for (unsigned i = 0; i < f->fleet->n && f->cuts > 0; i++) {
            if (is_between_heads(f, i) && fleet_draw(f->fleet, 0, 7) == 0) {
                f->cuts--;
                restart(f->fleet, i);
            }
        }
    }
}

static void await_within(struct full *f, uint64_t limit_ns, bool (*reached)(const struct full *f),
                         const char *complaint)
{
    struct sim_world *world = f->fleet->world;
    uint64_t waste_ns = sim_world_now(world);

    for (uint64_t end_ns = sim_world_now(world) + limit_ns; !reached(f); run_a_while(f)) {
        f->fleet->workload.wants_default_throttle = sim_world_now(world) > end_ns - (LIMIT_NS / 2);
        if (!extracts_waste_room(f)) {
            waste_ns = sim_world_now(world);
        } else if (sim_world_now(world) > waste_ns + WASTE_LIMIT_NS) {
            complaint = "a node stays full of deleted records in extracts";
            end_ns = 0;
        }
        if (sim_world_now(world) <= end_ns) {
            continue;
        }
        for (unsigned i = 0; i < f->fleet->n; i++) {
            if (f->fleet->nodes[i].node != NULL) {
                describe_node(f, i);
            }
        }
        oracle_violation(f->fleet->oracle, "full: %s", complaint);
    }
    f->fleet->workload.wants_default_throttle = false;
}

static void await(struct full *f, bool (*reached)(const struct full *f), const char *complaint)
{
    await_within(f, LIMIT_NS, reached, complaint);
}

/* ---- the run ----------------------------------------------------------------------------------------------------- */

static void set(struct full *f, const char *key, uint64_t value)
{
    snprintf(f->setting[0], sizeof f->setting[0], "%s", key);
    snprintf(f->setting[1], sizeof f->setting[1], "%" PRIu64, value);
    await(f, is_set, "a config cannot be set");
}

/* Each small node that takes over lets producers wait for its own cleaner first. */
static void write_until(struct full *f, int64_t lane_bytes)
{
    f->lane_bytes = lane_bytes;
    await_within(f, LIMIT_NS + (SIM_MS * LOG_WAIT_MAX_MS * (f->n_small - 1)), is_written,
                 "the records are neither written nor refused");
    f->lane_bytes = 0;
}

static bool small_node_refuses_or_has_all(const struct full *f)
{
    bool has_all = true;

    for (unsigned i = 0; i < f->partitions && has_all; i++) {
        const struct partition *p = partition_on(f, f->small, i);
        has_all = p != NULL && partition_fsm_bytes(p->fsm) >= f->lanes[i].bytes;
    }
    return has_all || small_node_refuses(f);
}

/* If it has lost a disk, its new replicas get no entries to refuse: their copies wait for room. */
static bool small_node_refuses_entries_or_copy(const struct full *f)
{
    for (unsigned i = 0; i < f->partitions; i++) {
        const struct partition *p = partition_on(f, f->small, i);
        struct group_info info;
        struct wal_space space;

        if (p == NULL) {
            continue;
        }
        group_info(p->replica.group, &info);
        wal_space(shard_wal(p->replica.shard), &space);
        if (info.last == 0 && space.used_bytes + (uint64_t)f->lanes[i].bytes > space.limit_bytes) {
            return true;
        }
    }
    return small_node_refuses(f);
}

/* A node that has lost its disk votes only after its new replicas have caught up. */
static bool others_can_vote(const struct full *f)
{
    for (unsigned number = 0; number < f->partitions; number++) {
        unsigned leader = full_leader(f, number);
        if (leader == 0) {
            return false;
        }
        const struct core_config *config = group_config(partition_on(f, leader - 1, number)->replica.group);

        for (unsigned i = 0; i < f->fleet->n; i++) {
            const struct partition *p = partition_on(f, i, number);
            struct group_info info = {0};
            if (p != NULL) {
                group_info(p->replica.group, &info);
            }
            const struct core_member *member = core_config_find(config, info.replica);
            if (i != f->small && !is_operated(f, i, number) && (member == NULL || member->role != CORE_VOTER)) {
                return false;
            }
        }
    }
    return true;
}

static void fill_while_away(struct full *f)
{
    struct fleet *c = f->fleet;
    int64_t bytes = f->room_bytes / 100 * 150 + (int64_t)(shards_on(f, f->small) - 1) * RESERVE_BYTES;

    /* A node that has no snapshot takes none until it has learnt the cluster's version again. */
    write_until(f, (int64_t)2 * SNAPSHOT_BYTES);
    sim_world_run_for(c->world, 100 * SIM_MS);
    await(f, others_can_vote, "a node that has lost its disk does not become a voter again");
    sim_node_kill(c->nodes[f->small].machine, SIM_END_POWER);
    if (f->kind == ONCE) { /* only its index goes, so the records must fit */
        bool returns_early = c->params->seed / KINDS / SCENES % 3 == 1;
        bytes = f->room_bytes / 100 * (returns_early ? 20 : 60);
    }
    write_until(f, bytes / f->partitions);
    fleet_node_start(&c->nodes[f->small]);
    /* The index is written when the records are applied, so the node may store them all before it is full. */
    if (f->kind == ONCE) {
        await(f, small_node_refuses_or_has_all, "the small node neither catches up nor refuses");
        f->lane_bytes = INT64_MAX;
    }
    await(f, small_node_refuses_entries_or_copy, "the small node refuses nothing");
    f->lane_bytes = 0;
}

static void fill_while_following(struct full *f)
{
    /* Of its room: more than cleaning a full log can free, and less than the leader will keep. */
    static const uint64_t percents[KINDS] = {[DELETED] = 35, [COMPACTED] = 15, [ONCE] = 9, [QUEUE] = 35};
    uint64_t lag_percent = f->scene == LAGS ? percents[f->kind] : fleet_draw(f->fleet, 0, 2 * percents[f->kind]);
    int64_t lag_bytes = (int64_t)(f->room_bytes / 100 * lag_percent / f->partitions);
    int64_t most_bytes = 0;

    f->lane_bytes = INT64_MAX;
    await(f, small_node_refuses, "the small node refuses nothing");
    for (unsigned i = 0; i < f->partitions; i++) {
        most_bytes = MAX(most_bytes, f->lanes[i].bytes);
    }
    if (f->kind == ONCE) { /* only its index goes, so the records must fit */
        lag_bytes = MAX(MIN(lag_bytes, (f->room_bytes / 100 * 60) - most_bytes), 0);
    }
    write_until(f, most_bytes + lag_bytes);
    if (f->kind == COMPACTED) {
        check_copy_room(f);
    }
}

/* The leader of a tiered topic frees space in time, unless the small node is away and the bucket is full. */
static void fill(struct full *f)
{
    struct fleet *c = f->fleet;

    await(f, has_leaders, "the topic is not created");
    if (f->kind == COMPACTED) { /* so much stays in the log */
        set(f, "segment.bytes", f->scene == LAGS ? f->room_bytes / 100 * 20 / f->partitions : 200000);
    }
    if (f->kind == TIERED) {
        c->backup->fault_ns = UINT64_MAX;
        c->backup->keyless = 0;
        *sim_bucket_knobs(c->world) = (struct sim_bucket_knobs){.latency_max_ns = SIM_MS, .full = true};
    }
    if (f->kind == TIERED || f->scene == AWAY || f->scene == SHRINKS) {
        fill_while_away(f);
    } else if (f->n_small > 1) {
        write_until(f, INT64_MAX);
    } else {
        fill_while_following(f);
    }
    sim_world_run_for(c->world, fleet_draw(c, 0, 3000) * SIM_MS);
}

/* The first pass leaves out the records that are too young. By default, they may then stay until they are as large as
 * the compacted ones. */
static void compact_remainder(struct full *f)
{
    uint64_t end_ns = sim_world_now(f->fleet->world) + FIRST_PASS_NS;

    while (!live_data_fits(f) && sim_world_now(f->fleet->world) < end_ns) {
        run_a_while(f);
    }
    if (!live_data_fits(f)) {
        set(f, "min.cleanable.dirty.ratio", 0);
    }
}

static void free_space(struct full *f)
{
    static const char *const keys[KINDS] = {[DELETED] = "retention.bytes",
                                            [COMPACTED] = "min.compaction.lag.ms",
                                            [TIERED] = "local.retention.bytes",
                                            [ONCE] = "once.window.ms",
                                            [QUEUE] = "retention.bytes"};
    uint64_t percent = fleet_draw(f->fleet, f->scene == LAGS ? 55 : 25, 60);

    set(f, keys[f->kind],
        f->kind == COMPACTED || f->kind == ONCE ? 1000 : f->room_bytes / 100 * percent / f->partitions);
    if (f->kind == TIERED) {
        sim_bucket_knobs(f->fleet->world)->full = false;
    }
    if (f->kind == COMPACTED) {
        compact_remainder(f);
    }
    await(f, live_data_fits, "the leaders do not delete");
    f->compacted = partition_on(f, full_leader(f, 0) - 1, 0)->index.extract.end;
}

/* For their next starts: the small node, and the ones after it, which are up to a quarter larger. */
static void set_limits(struct full *f, unsigned n_small)
{
    struct fleet *c = f->fleet;

    for (unsigned i = 0; i < n_small; i++) {
        struct fleet_node *n = &c->nodes[(f->small + i) % c->n];
        uint64_t bytes = f->room_bytes + (i == 0 ? 0 : fleet_draw(c, 0, f->room_bytes / 4));
        if (f->by_disk) {
            sim_node_set_disk_size(n->machine,
                                   bytes + RESERVE_BYTES + c->config.shards * READY_FILES * c->config.log_file_bytes);
        } else {
            n->log_max_bytes = bytes + (uint64_t)(c->config.shards + n->disks.added) * RESERVE_BYTES;
        }
    }
}

/* Retention keeps the topic at a size that fits, so it must take records for ever. */
static void write_steadily(struct full *f)
{
    int64_t lane_bytes = f->room_bytes / 100 * STEP_PERCENT / f->partitions;

    for (unsigned done = 0; done < STEADY_PERCENT; done += STEP_PERCENT) {
        for (unsigned i = 0; i < f->partitions; i++) {
            f->lanes[i].refused = false;
            f->lanes[i].bytes = 0;
        }
        write_until(f, lane_bytes);
        sim_world_run_for(f->fleet->world, RETENTION_CHECK_NS);
        await(f, all_have_caught_up, "retention keeps what fits, but a node stays full or behind");
    }
}

static void start(struct fleet *c)
{
    struct full *f = c->full;

    set_limits(f, f->by_disk || f->scene == SHRINKS ? f->n_small : 0);
    full_client_start(f);
}

static void strike(struct fleet *c)
{
    struct full *f = c->full;

    fleet_end_faults(c);
    fill(f);
    f->shrinks = true;
    if (f->scene == SHRINKS) {
        set_limits(f, c->n);
        restart(c, (f->small + 1) % c->n);
        restart(c, (f->small + 2) % c->n);
    }
    f->cuts = (unsigned)fleet_draw(c, 0, 6);
    free_space(f);
    for (uint64_t n = f->scene >= SMALL_CRASHES ? fleet_draw(c, 1, 4) : 0; n > 0; n--) {
        sim_world_run_for(c->world, fleet_draw(c, 0, 1200) * SIM_MS);
        restart(c, f->scene == SMALL_CRASHES ? f->small : (unsigned)fleet_draw(c, 0, c->n - 1));
    }
    await(f, all_have_caught_up, "the live data fits, but a node stays full or behind");
    if (f->kind == COMPACTED) {
        set(f, "segment.ms", 1000); /* tombstones also wait for the rest of the log to be compacted */
        await(f, tombstones_are_gone, "tombstones stay although every replica has caught up");
    }
    c->pinned = NULL;
    if (full_is_steady(f)) {
        set(f, "retention.bytes", f->room_bytes / 100 * STEADY_PERCENT / f->partitions);
        write_steadily(f);
    }
}

/* On the small node. A long run audits thousands of restore points. */
static int64_t other_topics_bytes(const struct full *f)
{
    int64_t bytes = 0;

    if (f->fleet->nodes[f->small].node == NULL) {
        return 0;
    }
    metadata_for_each_partition (part, cluster_metadata(node_cluster(f->fleet->nodes[f->small].node))) {
        const struct partition *p = fleet_partition_on(f->fleet, f->small, part->group);
        if (p != NULL && part->topic != full_topic(f)) {
            bytes += batch_index_bytes(&p->index) + (int64_t)group_overhead_bytes(p->replica.group);
        }
    }
    return bytes;
}

/* What retention keeps of all partitions together. */
static int64_t steady_bytes(const struct full *f)
{
    int64_t other_bytes = other_topics_bytes(f);

    return (f->room_bytes / 100 * STEADY_PERCENT) -
           (other_bytes > f->room_bytes / 100 * OTHERS_PERCENT ? other_bytes : 0);
}

static bool all_have_started(const struct full *f)
{
    for (unsigned i = 0; i < f->fleet->n; i++) {
        if (f->fleet->nodes[i].node == NULL) {
            return false;
        }
    }
    return true;
}

/* The last rounds of erasure must complete, so they need room for the copy of one partition. */
static void stop(struct fleet *c)
{
    struct full *f = c->full;

    if (full_is_steady(f) && c->params->erase) {
        set(f, "retention.bytes", steady_bytes(f) / (f->partitions + 1));
    } else if (f->kind == ONCE && c->params->erase) { /* its log files are smaller, and hold a quarter less */
        set(f, "retention.bytes", steady_bytes(f) / 3);
    }
    await(f, all_have_started, "a node does not start after a power cut");
}

static bool is_voter(const struct partition *p)
{
    struct group_info info;

    group_info(p->replica.group, &info);
    const struct core_config *config = group_config(p->replica.group); /* none while the replica loads */
    const struct core_member *self = config != NULL ? core_config_find(config, info.replica) : NULL;

    return !info.failed && self != NULL && self->role == CORE_VOTER;
}

/* The replacement of a corrupt replica may have caught up, but does not vote yet. */
static bool have_three_voters(const struct full *f)
{
    for (unsigned number = 0; number < f->partitions; number++) {
        unsigned voters = 0;
        for (unsigned i = 0; i < f->fleet->n; i++) {
            voters += partition_on(f, i, number) != NULL && is_voter(partition_on(f, i, number));
        }
        if (voters < 3) {
            return false;
        }
    }
    return true;
}

static void verify(struct fleet *c)
{
    struct full *f = c->full;

    if (full_is_steady(f)) {
        set(f, "retention.bytes", steady_bytes(f) / f->partitions);
        write_steadily(f);
    }
    f->cuts = 0;
    await(f, have_three_voters, "a partition does not get its third voter back");
    sim_node_kill(c->nodes[(f->small + 1) % c->n].machine, SIM_END_POWER);
    c->workload.healed_ns = sim_world_now(c->world);
    f->lane_bytes = INT64_MAX;
    await(f, all_are_acknowledged, "no record is acknowledged that needs the node which was full");
    f->lane_bytes = 0;
    fleet_node_start(&c->nodes[(f->small + 1) % c->n]);
    sim_node_kill(f->machine, SIM_END_KILL);
}

/* In a mix, the topic is of the kind that another feature is about. */
static enum kind choose_kind(const struct fleet_params *params)
{
    const bool is_wanted[KINDS] = {
        [COMPACTED] = params->compaction, [TIERED] = params->tier, [ONCE] = params->once, [QUEUE] = params->queues};

    for (uint64_t i = params->seed; i < params->seed + KINDS; i++) {
        if (!params->mixed || is_wanted[i % KINDS]) {
            return (enum kind)(i % KINDS);
        }
    }
    return DELETED;
}

/* Any 40 seeds in a row have each kind in each scene. */
static void choose_scene(struct full *f, uint64_t seed)
{
    f->kind = choose_kind(f->fleet->params);
    f->scene = (enum scene)(seed / KINDS % SCENES);
    if (f->scene == SHRINKS && f->kind != DELETED && f->kind != QUEUE) {
        f->scene = TWO_SMALL;
    }
    f->n_small = 1;
    if (f->kind != TIERED && (f->scene == TWO_SMALL || f->scene == ALL_SMALL)) {
        f->n_small = f->scene == TWO_SMALL ? 2 : 3;
    }
}

static void configure(struct fleet *c)
{
    struct full *f = c->full = calloc(1, sizeof *f);

    assert(f != NULL);
    f->fleet = c;
    c->pinned = FLEET_FULL_TOPIC;
    choose_scene(f, c->params->seed);
    c->params->tier = c->params->tier || f->kind == TIERED;
    f->partitions = f->kind == ONCE ? 1 : (unsigned)fleet_draw(c, 1, PARTITIONS_MAX / 2);
    f->partitions = full_is_steady(f) ? PARTITIONS_MAX : f->partitions;
    f->small = (unsigned)fleet_draw(c, 0, c->n - 1);
    f->by_disk = f->scene != SHRINKS && fleet_draw(c, 0, 3) == 0 && !c->params->grow;
    fleet_set_shards(c, (uint32_t)fleet_draw(c, 1, 2));
    c->config.are_shards_final = true;
    c->config.one_directory = true;
    c->config.plain_runs = f->kind == ONCE; /* its records have no values that could be random */
    /* In small files, headers take so much room that the cleaner would never rest. */
    f->room_bytes = (int64_t)ROOM_BYTES << full_is_steady(f);
    c->config.log_file_bytes = (uint64_t)FILE_BYTES << full_is_steady(f);
    c->config.log_reserve_bytes = RESERVE_BYTES;
    c->config.snapshots = (struct group_snapshot_limits){.min_bytes = SNAPSHOT_BYTES / (c->params->mixed ? 8 : 1)};
    c->config.snapshots.segment_bytes = FILE_BYTES;
    f->keys = fleet_draw(c, 0, 3) == 0 ? ORACLE_KEYS : ROOM_BYTES / 100 * LIVE_PERCENT / VALUE_BYTES / f->partitions;
    c->workload.request_timeout_ms = MAX(c->workload.request_timeout_ms, REQUEST_MS);
    f->machine = sim_node_new(c->world, "filler");
    oracle_trace(c->oracle, "full: kind %d, scene %d, %u partitions, %u shards, n%u is small%s", f->kind, f->scene,
                 f->partitions, c->config.shards, f->small + 1, f->by_disk ? " by its disk" : "");
    set_limits(f, f->by_disk || f->scene == SHRINKS ? 0 : f->n_small);
}

static void free_full(struct fleet *c)
{
    free(c->full);
}

static bool is_on_small_node(const struct fleet *c, const struct metadata_partition *p)
{
    return metadata_replica_on(p, c->full->small + 1) != NULL;
}

const struct fleet_feature feature_full = {.configure = configure,
                                           .start = start,
                                           .strike = strike,
                                           .stop = stop,
                                           .verify = verify,
                                           .free = free_full,
                                           .acts_on = is_on_small_node};
