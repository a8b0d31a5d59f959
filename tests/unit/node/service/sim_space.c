/* A simulated node whose shards share one or two small directories: sim_space [FIRST_SEED [SEEDS]].
 *
 * Single partitions grow until they are refused, topics are written in turns and then deleted, and the node dies. In
 * half of the seeds a file system is smaller than its part of log.max.bytes. A model has the acknowledged bytes of each
 * directory. The oracles:
 * - No log goes on refusing records while its directory has room, whichever log holds the dead or ready files.
 * - No directory ever exceeds its budget, and a full one does not grow by itself.
 * - The reported limits of a directory add up to its budget without the reserves, and its logs are equally full.
 * - Every acknowledged record is there in the end. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/cluster/cluster_internal.h"
#include "node/shard/shard_map.h"
#include "raft/wal/wal.h"
#include "tests/sim/world/rng.h"
#include "tests/unit/node/fixture/door.h"

#define SHARDS_MOST 5
#define TOPICS 3
#define ROUNDS 14
#define SEEDS_DEFAULT 8
#define FILE_BYTES (UINT64_C(256) << 10)
#define RESERVE_BYTES (6 * FILE_BYTES)
#define SHARD_BYTES (56 * FILE_BYTES) /* log.max.bytes for each shard */
#define TOC_BYTES 4096                /* each file has a table of contents, which log.max.bytes does not cover */
#define RECORD_BYTES 12000
#define PAUSE_MS 2       /* after each record, so that the reserve lasts about as long as on a real node */
#define PATIENCE_S 10    /* for the cleaner and for purging */
#define LIVE_PERCENT 78  /* of a full directory: the cleaner leaves files alone of which 85 % are live */
#define FILES_OF_A_LOG 5 /* that may take disk space without records: the current, the next and three ready ones */

#define DEMAND(condition, ...)                                                                                         \
    do {                                                                                                               \
        if (!(condition)) {                                                                                            \
            printf("FAIL seed=%" PRIu64 " ", run.door.seed);                                                           \
            printf(__VA_ARGS__);                                                                                       \
            printf("\n");                                                                                              \
            (void)fflush(stdout);                                                                                      \
            _Exit(1);                                                                                                  \
        }                                                                                                              \
    } while (0)

struct topic {
    char name[16];
    struct uuid id;
    int64_t records[SHARDS_MOST]; /* by partition; there are as many as shards */
    uint32_t dir[SHARDS_MOST];
};

static struct run {
    struct door door;
    struct sim_rng rng;
    struct door_conn *conn;
    struct topic topics[TOPICS];
    unsigned created; /* topics so far */
} run;

static unsigned full_by_limit;
static unsigned full_by_disk;

static uint32_t draw(uint32_t below)
{
    return (uint32_t)sim_rng_below(&run.rng, below);
}

static struct cluster *cluster(void)
{
    return node_cluster(run.door.nodes[0].node);
}

static uint32_t dir_of_shard(uint32_t shard)
{
    return strcmp(cluster_log_dir(cluster(), shard), run.door.log_dirs[0].path) == 0 ? 0 : 1;
}

static uint64_t logs_in(uint32_t dir)
{
    uint64_t n = 0;

    for (uint32_t shard = 0; shard < run.door.shards; shard++) {
        n += dir_of_shard(shard) == dir;
    }
    return n;
}

static bool disk_is_small(uint32_t dir)
{
    return run.door.log_dir_sizes_bytes[dir] < logs_in(dir) * SHARD_BYTES;
}

/* The second directory gets what does not fit into the first. */
static uint64_t budget_bytes(uint32_t dir)
{
    uint64_t n = logs_in(dir);
    uint64_t rest_bytes = run.door.log_max_bytes - (run.door.log_dir_sizes_bytes[0] / logs_in(0) * logs_in(0));

    return dir == 1 && disk_is_small(0) ? rest_bytes / n * n : n * SHARD_BYTES;
}

/* ---- oracles ---- */

static void check_refusal(uint32_t dir)
{
    uint64_t n = logs_in(dir);
    uint64_t limit_bytes = budget_bytes(dir) - n * (RESERVE_BYTES + FILE_BYTES); /* the current files stay */
    uint64_t disk_bytes = run.door.log_dir_sizes_bytes[dir] - RESERVE_BYTES - n * FILES_OF_A_LOG * FILE_BYTES;
    uint64_t live_bytes = 0;

    for (const struct topic *t = run.topics; t < run.topics + TOPICS; t++) {
        for (uint32_t p = 0; p < run.door.shards; p++) {
            live_bytes += t->dir[p] == dir ? (uint64_t)t->records[p] * RECORD_BYTES : 0;
        }
    }
    DEMAND(live_bytes >= MIN(limit_bytes, disk_bytes) / 100 * LIVE_PERCENT,
           "records are refused although directory %u has room: %" PRIu64 " of %" PRIu64 " bytes are live", dir,
           live_bytes, MIN(limit_bytes, disk_bytes));
    full_by_disk += disk_is_small(dir);
    full_by_limit += !disk_is_small(dir);
}

static uint64_t used_bytes(const struct topic *t, uint32_t partition)
{
    const struct metadata_topic *known = metadata_fsm_topic(cluster()->metadata.fsm, &t->id);
    struct shards *shards = cluster_shards(cluster());
    struct wal_space space;

    wal_space(shard_wal(shards_at(shards, shard_map_find(shards, known->partitions[partition].group))), &space);
    return space.used_bytes;
}

static void check_budgets(void)
{
    for (uint32_t dir = 0; dir < run.door.n_log_dirs; dir++) {
        uint64_t peak_bytes = sim_node_dir_peak(run.door.nodes[0].machine, run.door.log_dirs[dir].path);
        uint64_t tocs_bytes = budget_bytes(dir) / FILE_BYTES * TOC_BYTES;
        DEMAND(peak_bytes <= budget_bytes(dir) + tocs_bytes,
               "directory %u has exceeded its budget: %" PRIu64 " of %" PRIu64 " bytes", dir, peak_bytes,
               budget_bytes(dir));
    }
}

static void check_reported_directory(const Cairn__Native__ClusterStatusResponse *status, uint32_t dir)
{
    uint64_t limit_bytes = 0;
    uint64_t full_logs = 0; /* each reports a limit below its size, and is full if the next batch does not fit */
    uint64_t least_percent = UINT64_MAX;
    uint64_t most_percent = 0;

    for (uint32_t i = 0; i < status->n_shards; i++) {
        const Cairn__Native__ShardStatus *shard = status->shards[i];
        if (dir_of_shard(i) == dir) {
            limit_bytes += shard->log_bytes_max;
            full_logs += shard->log_bytes == shard->log_bytes_max + 1;
            least_percent = MIN(least_percent, shard->log_bytes * 100 / shard->log_bytes_max);
            most_percent = MAX(most_percent, shard->log_bytes * 100 / shard->log_bytes_max);
        }
    }
    if (disk_is_small(dir)) {
        DEMAND(limit_bytes <= run.door.log_dir_sizes_bytes[dir], "directory %u reports more than its disk", dir);
        return;
    }
    uint64_t expected_bytes = budget_bytes(dir) - logs_in(dir) * RESERVE_BYTES;
    uint64_t missing_bytes = full_logs > 0 ? expected_bytes / 100 * WAL_LEVEL_MARGIN : 0;
    DEMAND(limit_bytes <= expected_bytes && limit_bytes + missing_bytes >= expected_bytes,
           "the limits of directory %u add up to %" PRIu64 " bytes", dir, limit_bytes);
    DEMAND(most_percent <= least_percent + 1, "the logs of directory %u are from %" PRIu64 " to %" PRIu64 " %% full",
           dir, least_percent, most_percent);
}

static void check_reports(void)
{
    Cairn__Native__ClusterStatusRequest request = CAIRN__NATIVE__CLUSTER_STATUS_REQUEST__INIT;
    struct door_answer *a = door_wait(run.conn, door_send(run.conn, CALL_CLUSTER_STATUS, &request.base, NULL, 0), 5000);

    DEMAND(a != NULL, "no status");
    Cairn__Native__ClusterStatusResponse *status =
        cairn__native__cluster_status_response__unpack(NULL, a->header.message_length, a->message);
    DEMAND(status != NULL && status->n_shards == run.door.shards, "the status lacks shards");
    for (uint32_t dir = 0; dir < run.door.n_log_dirs; dir++) {
        check_reported_directory(status, dir);
    }
    cairn__native__cluster_status_response__free_unpacked(status, NULL);
    door_answer_free(a);
}

static void check_records(const struct topic *t)
{
    for (uint32_t p = 0; p < run.door.shards; p++) {
        int64_t end = -1;
        DEMAND(door_list_offset(run.conn, &t->id, p, -1, &end) == 0 && end == t->records[p],
               "%s/%u ends at %" PRId64 " instead of %" PRId64, t->name, p, end, t->records[p]);
    }
}

/* ---- workload ---- */

static void wait_for_leaders(const struct topic *t)
{
    for (uint32_t p = 0; p < run.door.shards; p++) {
        DEMAND(door_leader(&run.door, &t->id, p) != 0, "%s/%u has no leader", t->name, p);
    }
}

static void create(struct topic *t)
{
    *t = (struct topic){0};
    (void)snprintf(t->name, sizeof t->name, "t%u", run.created++);
    DEMAND(door_create_topic(&run.door, t->name, run.door.shards, 1, &t->id) == 0, "%s is not created", t->name);
    wait_for_leaders(t);
    const struct metadata_topic *known = metadata_fsm_topic(cluster()->metadata.fsm, &t->id);
    for (uint32_t p = 0; p < run.door.shards; p++) {
        t->dir[p] = dir_of_shard(shard_map_find(cluster_shards(cluster()), known->partitions[p].group));
    }
}

/* False: the directory is full. */
static bool write_record(struct topic *t, uint32_t partition)
{
    int rv = door_produce(run.conn, &t->id, partition, RECORD_BYTES);
    uint64_t refused_at_bytes = used_bytes(t, partition);

    for (unsigned waited_s = 0; rv == ERR_NO_SPACE && waited_s < PATIENCE_S; waited_s++) {
        door_run(&run.door, 1000);
        rv = door_produce(run.conn, &t->id, partition, RECORD_BYTES);
    }
    DEMAND(rv == 0 || rv == ERR_NO_SPACE, "a record for %s/%u fails with %d", t->name, partition, rv);
    if (rv == ERR_NO_SPACE) {
        DEMAND(used_bytes(t, partition) <= refused_at_bytes + (logs_in(t->dir[partition]) * FILE_BYTES),
               "the full directory %u has grown from %" PRIu64 " to %" PRIu64 " bytes", t->dir[partition],
               refused_at_bytes, used_bytes(t, partition));
        check_refusal(t->dir[partition]);
        return false;
    }
    t->records[partition]++;
    door_run(&run.door, PAUSE_MS);
    return true;
}

static void fill(struct topic *t, uint32_t partition)
{
    while (write_record(t, partition)) {
        check_budgets();
    }
}

/* The records of the two topics then lie mixed in the files of most logs. */
static void write_in_turns(struct topic *a, struct topic *b)
{
    uint32_t spared = draw(run.door.shards);
    uint32_t rounds = 1 + draw((uint32_t)(SHARD_BYTES / RECORD_BYTES / 2));

    for (uint32_t p = 0; p < run.door.shards; p++) {
        bool has_room = p != spared;
        for (uint32_t i = 0; i < rounds && has_room; i++) {
            has_room = write_record(a, p) && write_record(b, p);
        }
    }
}

/* A topic that is deleted but restorable must give up its space when it is needed. */
static void replace(struct topic *t)
{
    int rv = draw(2) == 0 ? door_purge_topic(&run.door, t->name) : door_delete_topic(&run.door, t->name);

    DEMAND(rv == 0, "%s is not deleted: %d", t->name, rv);
    create(t);
}

static void restart(void)
{
    door_disconnect(run.conn);
    sim_node_kill(run.door.nodes[0].machine, draw(2) == 0 ? SIM_END_KILL : SIM_END_POWER);
    door_start(&run.door, 1);
    door_run(&run.door, 3000);
    for (unsigned i = 0; i < TOPICS; i++) {
        wait_for_leaders(&run.topics[i]);
    }
    run.conn = door_connect(&run.door, 1);
}

static void run_round(void)
{
    uint32_t i = draw(TOPICS);
    struct topic *t = &run.topics[i];

    switch (draw(6)) {
    case 0:
    case 1:
        fill(t, draw(run.door.shards));
        break;
    case 2:
        write_in_turns(t, &run.topics[(i + 1) % TOPICS]);
        replace(t);
        break;
    case 3:
        restart();
        break;
    default:
        replace(t);
        break;
    }
    door_run(&run.door, draw(3000));
    check_budgets();
    check_reports();
}

static void run_seed(uint64_t seed)
{
    struct door *d = &run.door;

    memset(&run, 0, sizeof run);
    sim_rng_init(&run.rng, seed);
    door_defaults(d);
    d->seed = seed;
    d->shards = 2 + draw(SHARDS_MOST - 1);
    d->n_log_dirs = d->shards > 2 && draw(2) == 0 ? 2 : 1;
    d->log_file_bytes = FILE_BYTES;
    d->log_reserve_bytes = RESERVE_BYTES;
    d->log_max_bytes = d->shards * SHARD_BYTES;
    for (uint32_t dir = 0; dir < d->n_log_dirs; dir++) {
        (void)snprintf(d->log_dirs[dir].path, sizeof d->log_dirs[dir].path, "/mnt/disk%u", dir);
        d->log_dir_sizes_bytes[dir] = 2 * d->log_max_bytes;
    }
    if (seed % 2 == 0) {
        d->log_dir_sizes_bytes[0] = d->log_max_bytes / d->n_log_dirs / 100 * (50 + draw(30));
    }
    door_open(d, 1);
    run.conn = door_connect(d, 1);
    for (unsigned i = 0; i < TOPICS; i++) {
        create(&run.topics[i]);
    }
    for (unsigned round = 0; round < ROUNDS; round++) {
        run_round();
    }
    for (uint32_t p = 0; p < d->shards; p++) {
        fill(&run.topics[0], p);
    }
    restart();
    for (unsigned i = 0; i < TOPICS; i++) {
        check_records(&run.topics[i]);
    }
    check_budgets();
    door_close(d);
}

int main(int argc, char **argv)
{
    uint64_t first = argc > 1 ? strtoull(argv[1], NULL, 10) : 1;
    uint64_t seeds = argc > 2 ? strtoull(argv[2], NULL, 10) : SEEDS_DEFAULT;

    for (uint64_t seed = first; seed < first + seeds; seed++) {
        run_seed(seed);
    }
    printf("directories were full %u times by log.max.bytes, and %u times by their disks\n", full_by_limit,
           full_by_disk);
    return seeds < 2 || (full_by_limit > 0 && full_by_disk > 0) ? 0 : 1;
}
