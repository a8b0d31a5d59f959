/* One bit flips in each region of each kind of file of a data directory: while the node is down, and while it runs.
 * Each time the node must become whole again without an operator (I6). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "node/shard/partition/partition_internal.h"
#include "proto/record/record_builder.h"
#include "raft/group/internal.h"
#include "raft/wal/wal_internal.h"
#include "tests/sim/oracle/oracle_internal.h"
#include "tests/sim/oracle/stored_entry.h"
#include "tests/unit/node/fixture/node_fleet.h"

#define VICTIM 3
#define BATCHES 60
#define FILE_BYTES (128u << 10)
#define DENSE_BYTES 3700 /* such a batch fills its block, so packing its file does not pay */

struct region {
    char name[96];
    char path[96];
    uint64_t begin;
    uint64_t size;
    bool checked; /* by the scrub */
};

static struct region regions[256];
static size_t n_regions;
static struct fleet cl;
static uint64_t partition;
static unsigned under_way, written; /* batches */
static unsigned keys;               /* that records have by turns; 0: they have none */
static enum { RANDOM, COMPRESSIBLE, DENSE } values;

static struct group *replica(uint32_t id, uint64_t group)
{
    struct control *c = fleet_node(&cl, id)->control;
    return c == NULL ? NULL : group_host_find(shard_host(shards_at(c->shards, 0)), group);
}

/* ---- the same cluster each time ---- */

static void produced(struct shard_op *op)
{
    struct partition_produce *p = container_of(op, struct partition_produce, op);
    assert_true(p->error == 0 || (p->error == ERR_NO_SPACE && keys > 0));
    written += p->error == 0;
    under_way--;
    free(p);
}

static void produce(struct env *env, void *data)
{
    uint8_t value[DENSE_BYTES] = {0};
    int32_t length = values == DENSE ? DENSE_BYTES : 3000;
    struct control *c = data;
    struct partition_produce *p = calloc(1, sizeof *p);
    unsigned key = keys > 0 ? (written + under_way) % keys : 0;
    struct record_builder b;
    struct sim_rng rng;
    size_t size;

    sim_rng_init(&rng, written + under_way);
    sim_rng_fill(&rng, value, values == COMPRESSIBLE ? length / 4 : length);
    p->buf = buf_new(NULL, 4000);
    record_builder_init(&b, p->buf->data, 4000);
    assert_int_equal(record_builder_append(&b, keys > 0 ? &key : NULL, keys > 0 ? (int32_t)sizeof key : -1, value,
                                           length, NULL, 0, env_wall_ms(env)),
                     0);
    assert_int_equal(record_builder_finish(&b, &RECORD_BATCH_PLAIN, NULL, &p->data, &size), 0);
    p->size = (uint32_t)size;
    p->group = partition;
    p->rules = metadata_fsm_rules(c->metadata, metadata_fsm_topic_named(c->metadata, "t"));
    p->op.run = partition_produce_run;
    p->op.done = produced;
    under_way++;
    shards_submit(c->shards, partition, &p->op);
}

static void write_batch(void)
{
    struct fleet_node *leader = fleet_node(&cl, cluster_leader_of(cl.nodes[0].control->cluster, partition, NULL));

    assert_true(sim_node_call(leader->machine, produce, leader->control));
    fleet_run(&cl, 5);
}

static void write_batches(unsigned n)
{
    for (unsigned i = 0; i < n; i++) {
        write_batch();
    }
    fleet_run(&cl, 100);
}

static void create(const char *topic)
{
    assert_int_equal(fleet_create_topic(&cl, 1, topic, 1, 3), 0);
    assert_true(fleet_run_until(&cl, fleet_matches, NULL, 5000));
}

/* The older half becomes an extract. The records have no keys, so all stay. */
static void compact(struct env *env, void *data)
{
    struct partition *p = partition_find(shards_at(((struct control *)data)->shards, 0), partition);

    p->settings.compaction = (struct compaction_rules){BATCHES / 2 * 3000, INT64_MAX, 0, INT64_MAX, 500000, 0};
    partition_retention_due(p);
}

static void fill_file(void)
{
    const struct wal *wal = replica(VICTIM, partition)->host->wal;

    for (uint64_t sequence = wal->current->sequence; wal->current->sequence == sequence;) {
        write_batch();
    }
}

/* It has packs and closed log files. Its newest file has the founding of a group, votes, commands and batches. */
static void build(void)
{
    fleet_init(&cl, 14, 3);
    cl.log_file_bytes = FILE_BYTES;
    cl.log_tuning = (struct wal_tuning){.scrub_ms = 2000, .small_pages = true};
    cl.snapshots.min_bytes = 32u << 10;
    for (uint32_t id = 1; id <= 3; id++) {
        fleet_start(&cl, id);
    }
    assert_true(fleet_run_until(&cl, fleet_settled, NULL, 20000));
    create("t");
    partition = metadata_fsm_topic_named(cl.nodes[0].control->metadata, "t")->partitions[0].group;
    written = 0;
    values = COMPRESSIBLE;
    write_batches(BATCHES);
    values = RANDOM;
    fleet_run(&cl, 1500);
    for (uint32_t i = 0; i < 3; i++) {
        assert_true(sim_node_call(cl.nodes[i].machine, compact, cl.nodes[i].control));
    }
    fleet_run(&cl, 500);
    fill_file();
    values = DENSE;
    fill_file();
    fill_file();
    values = RANDOM;
    create("young");
    write_batches(2);
}

/* ---- the regions ---- */

static void add(const char *path, const char *kind, const char *part, uint64_t begin, uint64_t size, bool checked)
{
    struct region *r = &regions[n_regions];

    assert_true(n_regions + 1 < sizeof regions / sizeof regions[0]);
    *r = (struct region){.begin = begin, .size = size, .checked = checked};
    snprintf(r->name, sizeof r->name, "%.60s: %.30s", kind, part);
    snprintf(r->path, sizeof r->path, "%.90s", path);
    for (size_t i = 0; i < n_regions; i++) {
        size = strcmp(regions[i].name, r->name) == 0 ? 0 : size;
    }
    n_regions += size > 0;
}

/* Of the record with entry @index, if that is not 0. Rot in a snapshot that was dropped does no harm. */
static const char *owner_of(const struct wal_disk_record *r, uint64_t index)
{
    const struct wal_group *log = wal_group_find(replica(VICTIM, partition)->host->wal, r->group);

    if (r->group == METADATA_GROUP) {
        return "metadata";
    }
    if ((r->group & GROUP_EXTRACT_LOG) == GROUP_EXTRACT_LOG) {
        return "extracts";
    }
    if ((r->group & GROUP_STATE_LOG) == 0) {
        return "a partition";
    }
    return log != NULL && index != 0 && wal_group_term(log, index) != 0 ? "kept snapshots" : "snapshots";
}

static void add_run(const char *path, const uint8_t *file, uint64_t at)
{
    struct wal_disk_record r;
    struct wal_disk_run run;
    char kind[64];

    memcpy(&r, file + at, sizeof r);
    memcpy(&run, file + at + sizeof r, sizeof run);
    snprintf(kind, sizeof kind, "%s run of %s", run.codec == WAL_CODEC_NONE ? "plain" : "compressed",
             owner_of(&r, run.first + run.n - 1));
    add(path, kind, "header", at, sizeof r, true);
    add(path, kind, "table", at + sizeof r, wal_run_head_bytes(&run), true);
    add(path, kind, "body", at + sizeof r + wal_run_head_bytes(&run), r.length - wal_run_head_bytes(&run), true);
}

static void add_records(const char *path, const char *age, const uint8_t *file, uint64_t at, uint32_t n)
{
    for (uint32_t i = 0; i < n; i++) {
        struct wal_disk_record r;
        char kind[64];
        memcpy(&r, file + at, sizeof r);
        if (r.kind == WAL_RUN) {
            add_run(path, file, at);
            at += wal_record_size(r.length);
            continue;
        }
        struct entry e = {0};
        assert_true(!wal_kind_has_entry(r.kind) || entry_decode_header(file + at + sizeof r, &e) == 0);
        snprintf(kind, sizeof kind, "%s record %u.%u of %s", age, r.kind, e.kind, owner_of(&r, e.index));
        add(path, kind, "header", at, sizeof r, true);
        add(path, kind, "body", at + sizeof r, wal_kind_has_entry(r.kind) ? ENTRY_HEADER_SIZE : r.length, true);
        if (wal_kind_has_entry(r.kind)) {
            add(path, kind, "payload", at + WAL_ENTRY_OVERHEAD, r.length - ENTRY_HEADER_SIZE, true);
        }
        at += wal_record_size(r.length);
    }
}

static void add_log_file(const struct wal *wal, const struct wal_file *f)
{
    static uint8_t file[2 * FILE_BYTES];
    const char *closed = f->is_pack ? "pack" : "sealed";
    const char *age = f == wal->current ? "newest" : closed;
    char path[ENV_PATH_MAX];
    struct wal_disk_flush h;

    wal_file_path(wal, f, path);
    assert_int_equal(sim_node_file_peek(fleet_node(&cl, VICTIM)->machine, path, 0, file, sizeof file), f->size);
    add(path, age, "header", 0, sizeof(struct wal_disk_file), true);
    add(path, age, "unused", f->end, f->size - f->end, false);
    for (uint64_t at = WAL_BLOCK_SIZE; at < f->end; at += wal_round_up(h.length, WAL_BLOCK_SIZE)) {
        uint64_t list;
        char kind[64];
        memcpy(&h, file + at, sizeof h);
        list = sizeof(struct wal_disk_groups) + h.n_groups * sizeof(struct wal_disk_group);
        snprintf(kind, sizeof kind, "%s flush %u", age, h.flags);
        add(path, kind, "header", at, sizeof h, true);
        add(path, kind, "list", at + sizeof h, list, true);
        add(path, kind, "padding", at + h.length, wal_round_up(h.length, WAL_BLOCK_SIZE) - h.length, false);
        add(path, kind, "header and list", at, sizeof h + list, true);
        add_records(path, age, file, at + sizeof h + list, h.n_records);
    }
}

static void add_other_file(void *dir, const char *name)
{
    char path[ENV_PATH_MAX];
    char kind[32];
    uint64_t size;

    snprintf(path, sizeof path, "%s/%s", (const char *)dir, name);
    snprintf(kind, sizeof kind, "%.*s", (int)strcspn(name, "-"), name);
    size = sim_node_file_size(fleet_node(&cl, VICTIM)->machine, path);
    if (strcmp(kind, "wal") != 0 && strcmp(kind, "pack") != 0 && size != UINT64_MAX && size > 32) {
        add(path, kind, "head", 0, 16, false);
        add(path, kind, "middle", 16, size - 32, false);
        add(path, kind, "end", size - 16, 16, false);
    }
}

static int find_regions(void **state)
{
    static char dirs[][32] = {"/var/cairn", "/var/cairn/shard-0"};
    const struct wal *wal;

    build();
    wal = replica(VICTIM, partition)->host->wal;
    for (uint32_t s = 0; s < wal->n_slots; s++) {
        if (wal->slots[s] != NULL) {
            add_log_file(wal, wal->slots[s]);
        }
    }
    for (size_t i = 0; i < 2; i++) {
        assert_true(sim_node_list(fleet_node(&cl, VICTIM)->machine, dirs[i], add_other_file, dirs[i]));
    }
    fleet_close(&cl);
    return 0;
}

static void all_kinds_are_there(void **state)
{
    static const char *const kinds[] = {"identity:",
                                        "identity.copy:",
                                        "starts:",
                                        "spare:",
                                        "toc:",
                                        "index:",
                                        "pages:",
                                        "ready:",
                                        "run of snapshots" /* that were dropped */,
                                        "of kept snapshots: payload",
                                        "newest flush 5" /* checkpoint */,
                                        "newest flush 1" /* its copy */,
                                        "newest flush 2" /* closing */,
                                        "newest record 3.0" /* hard state */,
                                        "newest record 4.0" /* CREATED */,
                                        "newest record 1.4 of metadata",
                                        "newest record 1.3 of a partition",
                                        "sealed record 1.3 of a partition",
                                        "witness:",
                                        "pack: header",
                                        "pack flush 0" /* runs */,
                                        "pack flush 8" /* contents */,
                                        "pack record 14.0",
                                        "compressed run of metadata",
                                        "compressed run of a partition",
                                        "plain run of a partition",
                                        "run of kept snapshots",
                                        "run of extracts"};

    for (size_t k = 0; k < sizeof kinds / sizeof kinds[0]; k++) {
        size_t i = 0;
        while (i < n_regions && strstr(regions[i].name, kinds[k]) == NULL) {
            i++;
        }
        if (i == n_regions) {
            fail_msg("no region is \"%s\"", kinds[k]);
        }
    }
    print_message("%zu regions\n", n_regions);
}

/* ---- rot ---- */

static bool is_whole(const struct region *r)
{
    const uint64_t groups[] = {METADATA_GROUP, partition, partition + 1};
    const struct fleet_node *node = fleet_node(&cl, VICTIM);

    for (size_t i = 0; i < 3; i++) {
        const struct group *g = replica(VICTIM, groups[i]);
        const struct core_config *config = g == NULL ? NULL : group_config(g);
        if (config == NULL || config->n != 3 || core_config_voters(config) != 3 ||
            core_config_find(config, g->replica) == NULL || g->applied != replica(1, groups[i])->applied ||
            g->host->wal->stats.scrub_passes == 0) {
            return false;
        }
    }
    return fleet_settled(&cl, NULL) && fleet_matches(&cl, NULL) && node->control->cluster->id.wals_lost == 0 &&
           (!r->checked || sim_node_file_size(node->machine, r->path) == UINT64_MAX);
}

static void wait_whole(const struct region *r)
{
    for (unsigned i = 0; i == 0 || !is_whole(r); i++) {
        if (i == 200) {
            fail_msg("%s: not healed %s", r->name, fleet_node(&cl, VICTIM)->open_error ? fleet_node(&cl, VICTIM)->text : "");
        }
        fleet_run(&cl, 300);
    }
}

/* ROT_SEED chooses other bytes of the regions. */
static void flip(const struct region *r)
{
    struct fleet_node *victim = fleet_node(&cl, VICTIM);
    uint64_t seed = getenv("ROT_SEED") != NULL ? strtoull(getenv("ROT_SEED"), NULL, 10) : 0;
    uint64_t at = (seed * 7919 + (uint64_t)(r - regions) * 31) % r->size;

    if (strstr(r->name, "header and list") != NULL) { /* then nobody knows whose records the flush had */
        assert_true(fleet_node_flip_bit(victim, r->path, r->begin, 0));
        at = r->size - 1;
    }
    assert_true(fleet_node_flip_bit(victim, r->path, r->begin + at, (unsigned)(at % 8)));
}

static void rot_each(bool running)
{
    unsigned replaced = 0;
    unsigned repaired = 0;

    for (const struct region *r = regions; r < regions + n_regions; r++) {
        uint64_t issued;
        build();
        issued = metadata_fsm_issued(cl.nodes[0].control->metadata);
        wal_cache_shrink(replica(VICTIM, partition)->host->wal, 0);
        flip(r);
        if (!running) {
            fleet_kill(&cl, VICTIM, SIM_END_POWER);
            fleet_start(&cl, VICTIM);
        }
        wait_whole(r);
        replaced += metadata_fsm_issued(cl.nodes[0].control->metadata) != issued;
        repaired += replica(VICTIM, partition)->host->stats.entries_repaired > 0;
        if (running && strstr(r->name, "snapshots") == NULL) {
            assert_int_equal(metadata_fsm_issued(cl.nodes[0].control->metadata), issued);
        }
        /* Nothing of the damage is left for the next start and its scrub. */
        fleet_kill(&cl, VICTIM, SIM_END_POWER);
        fleet_start(&cl, VICTIM);
        wait_whole(r);
        assert_int_equal(replica(VICTIM, partition)->host->wal->stats.files_damaged, 0);
        fleet_close(&cl);
    }
    print_message("%u needed a new replica, %u a copy of an entry\n", replaced, repaired);
    assert_true(replaced > 0 && repaired > 0);
}

static void rot_before_a_start_heals(void **state)
{
    rot_each(false);
}

static void rot_in_a_running_node_heals_in_place(void **state)
{
    rot_each(true);
}

static void flip_payload(uint32_t id, const struct wal_group *log, uint64_t index)
{
    struct stored_entry stored;

    assert_true(stored_entry_find(&log->index, index, &stored));
    assert_true(fleet_node_flip_bit(fleet_node(&cl, id), stored.path, (stored.payload + stored.end) / 2, 0));
}

static void cut_log(struct env *env, void *group)
{
    group_trim(group, ((struct group *)group)->applied + 1);
}

static void two_replicas_leap_over_an_entry_that_the_third_has_cut_off(void **state)
{
    uint64_t issued;
    uint64_t index;

    build();
    for (uint64_t n = replica(2, partition)->host->stats.snapshots;
         n == replica(2, partition)->host->stats.snapshots;) {
        write_batches(1);
    }
    write_batches(1);
    index = replica(1, partition)->applied;
    cl.sim->oracles_off = FLEET_ORACLE_HISTORY; /* the cut drops records that no extract has */
    assert_true(sim_node_call(cl.nodes[0].machine, cut_log, replica(1, partition)));
    fleet_run(&cl, 500);
    write_batches(2);
    issued = metadata_fsm_issued(cl.nodes[0].control->metadata);
    for (uint32_t id = 2; id <= 3; id++) {
        flip_payload(id, replica(id, partition)->wal, index);
    }
    for (int again = 0; again < 2; again++) {
        for (uint32_t id = 2; id <= 3; id++) {
            fleet_kill(&cl, id, SIM_END_POWER);
            fleet_start(&cl, id);
        }
        fleet_run(&cl, 8000);
        for (uint32_t id = 2; id <= 3; id++) {
            assert_int_equal(replica(id, partition)->host->stats.installs, !again);
            assert_int_equal(replica(id, partition)->wal->index.first, index + 1);
            assert_int_equal(replica(id, partition)->applied, replica(1, partition)->applied);
        }
    }
    assert_int_equal(metadata_fsm_issued(cl.nodes[0].control->metadata), issued);
    fleet_close(&cl);
}

static void flip_entry(uint32_t id, uint64_t group, uint64_t index)
{
    assert_true(wal_group_length(replica(id, group)->wal, index) > 8);
    assert_true(index > snapshots_newest_index(replica(id, group)));
    wal_cache_shrink(replica(id, group)->host->wal, 0);
    flip_payload(id, replica(id, group)->wal, index);
}

/* A command of the metadata rots on all nodes, and so does a partition's last batch, or the one before it. */
static void rot_that_was_found_and_has_no_copy_stops_no_start(void **state)
{
    for (uint64_t back = 0; back < 2; back++) {
        uint64_t index, command;
        unsigned before;
        build();
        for (index = snapshots_newest_index(replica(1, partition));
             index == snapshots_newest_index(replica(1, partition));) {
            write_batches(1);
        }
        create("a");
        fleet_run(&cl, 2000);
        write_batches(3);
        fleet_run(&cl, 1000);
        index = replica(1, partition)->applied - back;
        command = replica(1, METADATA_GROUP)->applied;
        while (wal_group_kind(replica(1, METADATA_GROUP)->wal, command) != ENTRY_COMMAND) {
            command--;
        }
        for (uint32_t id = 1; id <= 3; id++) {
            flip_entry(id, partition, index);
            flip_entry(id, METADATA_GROUP, command);
        }
        fleet_run(&cl, 8000);
        for (uint32_t id = 1; id <= 3; id++) {
            assert_true(group_is_rotten(replica(id, partition), index));
            fleet_kill(&cl, id, SIM_END_POWER);
        }
        for (uint32_t id = 1; id <= 3; id++) {
            fleet_start(&cl, id);
        }
        fleet_run(&cl, 10000);
        for (uint32_t id = 1; id <= 3; id++) {
            assert_true(replica(id, partition) != NULL && replica(id, partition)->fail_err == 0);
        }
        create("c");
        before = written;
        write_batches(1);
        assert_int_equal(written, before + 1);
        fleet_close(&cl);
    }
}

static void damage(struct env *env, void *group)
{
    group_damaged(group, "a snapshot is corrupt");
}

static void nobody_names_a_stopped_leader_without_a_successor(void **state)
{
    uint32_t leader;

    build();
    leader = cluster_leader_of(cl.nodes[0].control->cluster, partition, NULL);
    for (uint32_t id = 1; id <= 3; id++) {
        if (id != leader % 3 + 1) {
            fleet_node_rots(fleet_node(&cl, id));
            assert_true(sim_node_call(fleet_node(&cl, id)->machine, damage, replica(id, partition)));
        }
    }
    fleet_run(&cl, 5000);
    for (uint32_t id = 1; id <= 3; id++) {
        assert_int_equal(cluster_leader_of(fleet_node(&cl, id)->control->cluster, partition, NULL), 0);
    }
    fleet_close(&cl);
}

/* ---- the same partition, when its work in the background meets producers ---- */

static struct control *leader_control(struct sim_node **machine)
{
    struct fleet_node *n = fleet_node(&cl, cluster_leader_of(cl.nodes[0].control->cluster, partition, NULL));

    *machine = n->machine;
    return n->control;
}

static bool compacts(struct fleet *fleet, void *shard)
{
    return shard_partitions(shard)->compactor.pass != NULL;
}

static void producers_wait_for_a_pass_and_lose_nothing(void **state)
{
    struct sim_node *machine;
    struct control *c;
    struct partition *p;
    int64_t end;

    build();
    c = leader_control(&machine);
    p = partition_find(shards_at(c->shards, 0), partition);
    end = partition_fsm_high_watermark(p->fsm) + 400;
    for (unsigned i = 0; i < 400; i++) {
        assert_true(sim_node_call(machine, produce, c));
        assert_true(i != 100 || fleet_run_until(&cl, compacts, p->replica.shard, 60000));
    }
    assert_true(p->replica.shard->stats.compaction_holds > 0 && !list_empty(&p->waiting));
    fleet_run(&cl, 2000);
    assert_int_equal(partition_fsm_high_watermark(p->fsm), end);
    fleet_close(&cl);
}

/* Each file gets batches that die soon, and some that live long. */
static void produce_mixed(struct env *env, void *data)
{
    struct control *c = data;
    const struct metadata_topic *t = metadata_fsm_topic_named(c->metadata, "t");

    for (unsigned i = 0; i < 50; i++) {
        bool lives_long = i % 4 == 0;
        partition = t->partitions[lives_long].group;
        partition_find(shards_at(c->shards, 0), partition)->settings.retention.bytes = lives_long ? 10 << 20 : 1 << 18;
        produce(env, c);
    }
}

static bool few_are_under_way(struct fleet *fleet, void *data)
{
    return under_way < 400;
}

static void start_small_node(void)
{
    fleet_init(&cl, 12, 1);
    cl.log_file_bytes = 4 * FILE_BYTES;
    cl.log_max_bytes = 24u << 20;
    cl.snapshots.min_bytes = 32u << 10;
    fleet_start(&cl, 1);
    assert_true(fleet_run_until(&cl, fleet_settled, NULL, 20000));
    assert_int_equal(fleet_create_topic(&cl, 1, "t", 2, 1), 0);
    assert_true(fleet_run_until(&cl, fleet_matches, NULL, 5000));
}

static void producers_wait_for_the_cleaner_and_are_not_refused(void **state)
{
    bool waited = false;

    start_small_node();
    sim_node_disk_knobs(cl.nodes[0].machine)->call_ns = 5 * SIM_MS; /* the cleaner needs many reads */
    for (unsigned i = 0; i < 1000; i++) {
        assert_true(sim_node_call(cl.nodes[0].machine, produce_mixed, cl.nodes[0].control));
        waited = waited || !list_empty(&shard_partitions(shards_at(cl.nodes[0].control->shards, 0))->held_for_cleaner);
        assert_true(fleet_run_until(&cl, few_are_under_way, NULL, 5000));
    }
    fleet_run(&cl, 3000);
    assert_true(waited && under_way == 0);
    fleet_close(&cl);
}

/* The table has 9 MB, the log 24, and its reserve 1. */
static void producers_leave_room_for_compaction(void **state)
{
    start_small_node();
    partition = metadata_fsm_topic_named(cl.nodes[0].control->metadata, "t")->partitions[0].group;
    assert_true(sim_node_call(cl.nodes[0].machine, compact, cl.nodes[0].control));
    keys = 3000;
    written = 0;
    for (unsigned i = 0; i < 400 && written < 4 * keys; i++) {
        write_batches(100);
    }
    assert_true(written >= 4 * keys);
    keys = 0;
    fleet_close(&cl);
}

static uint32_t piece_bytes, pause_ms, read_us;

static void read_twice(struct env *env, void *data)
{
    struct shards *shards = ((struct control *)data)->shards;
    struct partition *quiet = partition_find(shards_at(shards, 0), partition + 1);

    shards->replay_bytes_per_s = 1u << 20;
    piece_bytes = replay_piece(quiet, 1u << 20);
    assert_int_equal(replay_pause_ms(quiet, piece_bytes, read_us), 0);
    pause_ms = replay_pause_ms(quiet, piece_bytes, read_us);
}

static void old_readers_yield_only_while_producers_are_busy(void **state)
{
    struct sim_node *machine;
    struct control *c;

    build();
    c = leader_control(&machine);
    assert_true(sim_node_call(machine, read_twice, c));
    write_batches(100);
    assert_true(sim_node_call(machine, read_twice, c));
    assert_int_equal(piece_bytes, 256u << 10);
    assert_in_range(pause_ms, 150, 190); /* 1 MiB/s, and 0.5 MB/s that are written */
    fleet_run(&cl, 1000);
    assert_true(sim_node_call(machine, read_twice, c));
    assert_true(piece_bytes == 1u << 20 && pause_ms == 0);
    read_us = 1050; /* half as fast as a fast disk */
    write_batches(100);
    assert_true(sim_node_call(machine, read_twice, c));
    assert_in_range(pause_ms, 300, 380);
    fleet_close(&cl);
}

/* What old reads on one node do to its shard. */
static struct {
    struct fleet_node *node;
    bool reads;
    uint64_t flush_us;       /* of its disk */
    uint64_t flush_delay_us; /* added while it reads faster than the lowest rate */
    uint64_t commit_delay_us;
    unsigned limited; /* in so many of the last 100 steps */
} reader;

static void read_old_records(struct env *env, void *data)
{
    struct shards *shards = reader.node->control->shards;
    struct partition *quiet = partition_find(shards_at(shards, 0), partition + 1);
    struct sim_disk_knobs *disk = sim_node_disk_knobs(reader.node->machine);
    bool is_fast;

    shards->replay_bytes_per_s = REPLAY_AUTO;
    is_fast = reader.reads && replay_piece(quiet, 1u << 20) > (256u << 10);
    disk->sync_min_ns = disk->sync_max_ns = (reader.flush_us + (is_fast ? reader.flush_delay_us : 0)) * SIM_US;
    if (reader.commit_delay_us > 0) {
        replay_committed(quiet, 1000 + (is_fast ? reader.commit_delay_us : 0));
    }
    reader.limited += replay_is_limited(quiet);
}

/* Writes 200 batches a second for three seconds. Returns for how many percent of the last second reads were limited. */
static unsigned percent_limited(void)
{
    struct sim_node *machine;
    struct control *c = leader_control(&machine);

    for (int i = 0; i < 300; i++) {
        reader.limited = i == 200 ? 0 : reader.limited;
        assert_true(sim_node_call(machine, produce, c));
        assert_true(sim_node_call(machine, produce, c));
        assert_true(sim_node_call(reader.node->machine, read_old_records, NULL));
        fleet_run(&cl, 10);
    }
    return reader.limited;
}

static void build_reader(bool on_leader)
{
    uint32_t leader;

    build();
    leader = cluster_leader_of(cl.nodes[0].control->cluster, partition, NULL);
    reader = (typeof(reader)){.node = fleet_node(&cl, on_leader ? leader : leader % 3 + 1), .flush_us = 500};
    assert_int_equal(percent_limited(), 0);
    reader.reads = true;
}

static void old_reads_are_limited_only_while_they_delay_flushes(void **state)
{
    for (int on_leader = 0; on_leader <= 1; on_leader++) {
        build_reader(on_leader);
        assert_int_equal(percent_limited(), 0);
        reader.flush_delay_us = 1000; /* tolerated */
        assert_int_equal(percent_limited(), 0);
        reader.flush_delay_us = 8000;
        assert_int_equal(percent_limited(), 100);
        reader.flush_delay_us = 0;
        assert_int_equal(percent_limited(), 0);
        reader.flush_us = 8000; /* the disk is slow for another reason */
        assert_int_equal(percent_limited(), 0);
        fleet_close(&cl);
    }
}

/* Such as when they fill the network. */
static void old_reads_are_limited_while_they_delay_commits(void **state)
{
    build_reader(false);
    reader.reads = false;
    reader.commit_delay_us = 8000;
    assert_int_equal(percent_limited(), 0);
    reader.reads = true;
    assert_int_equal(percent_limited(), 100);
    fleet_close(&cl);
}

static void barrier_done(struct group_barrier *barrier, int status)
{
    assert_int_equal(status, 0);
}

static void ask_for_barrier(struct env *env, void *data)
{
    static struct group_barrier barrier;

    barrier = (struct group_barrier){.done = barrier_done};
    assert_int_equal(group_barrier(replica(((struct control *)data)->node, partition), &barrier), 0);
}

/* ListOffsets causes them, so consumers would slow themselves down. */
static void barriers_do_not_count_as_producers(void **state)
{
    struct sim_node *machine;
    struct control *c;
    uint64_t before;

    build();
    c = leader_control(&machine);
    fleet_run(&cl, 1000);
    assert_true(sim_node_call(machine, read_twice, c));
    before = replica(c->node, partition)->applied;
    for (int i = 0; i < 100; i++) {
        assert_true(sim_node_call(machine, ask_for_barrier, c));
        fleet_run(&cl, 8);
    }
    assert_int_equal(replica(c->node, partition)->applied, before + 100);
    assert_true(sim_node_call(machine, read_twice, c));
    assert_true(piece_bytes == 1u << 20 && pause_ms == 0);
    fleet_close(&cl);
}

static void a_peers_extract_replaces_a_corrupt_entry_that_the_others_have_compacted(void **state)
{
    build();
    const struct group *g = replica(VICTIM, partition);
    uint64_t id = g->replica;
    uint64_t index = g->applied;
    partition_find(shards_at(fleet_node(&cl, VICTIM)->control->shards, 0), partition)->compaction_pause = UINT8_MAX;
    write_batches(2 * BATCHES);
    for (uint32_t i = 0; i < 3; i++) {
        assert_true(sim_node_call(cl.nodes[i].machine, compact, cl.nodes[i].control));
    }
    fleet_run(&cl, 2000);
    assert_true(replica(1, partition)->wal->index.first > index && replica(2, partition)->wal->index.first > index);
    assert_true(g->extracts.now.index < index);
    flip_payload(VICTIM, g->wal, index);
    wal_cache_shrink(g->host->wal, 0);
    fleet_run(&cl, 15000);
    assert_int_equal(replica(VICTIM, partition)->replica, id);
    assert_true(replica(VICTIM, partition)->extracts.now.index >= index);
    fleet_close(&cl);
}

static bool is_half_rewritten(struct fleet *fleet, void *group)
{
    return group_extract(group)->rest_end != 0;
}

static bool pass_has_met_corruption(struct fleet *fleet, void *data)
{
    const struct partition *p = data;

    return p->compaction_error == ERR_CORRUPT;
}

/* The oracles are told of this one entry only, and a head that the pass has written still names it. */
static void a_half_rewritten_extract_with_a_corrupt_entry_is_repaired(void **state)
{
    build();
    struct partition *p = partition_find(shards_at(fleet_node(&cl, VICTIM)->control->shards, 0), partition);
    struct group *g = p->replica.group;
    uint64_t id = g->replica;
    uint64_t index = group_extract(g)->end - 1;
    g->host->params.snapshots.segment_bytes = 8 << 10;
    p->compaction_pause = UINT8_MAX;
    write_batches(2 * BATCHES);
    p->compaction_pause = 0;
    assert_true(sim_node_call(fleet_node(&cl, VICTIM)->machine, compact, fleet_node(&cl, VICTIM)->control));
    assert_true(fleet_run_until(&cl, is_half_rewritten, g, 60000));

    struct seen_replica *seen = oracle_get_replica(cl.sim->oracle, VICTIM - 1, partition);
    struct stored_entry stored;
    assert_true(stored_entry_find(&g->extracts.log->index, index, &stored));
    seen->rotted_first = stored.first;
    seen->rotted_last = stored.last;
    oracle_counts(cl.sim->oracle)->entries_rotted++;
    assert_true(sim_node_flip_bit(fleet_node(&cl, VICTIM)->machine, stored.path, stored.payload, 0));
    wal_cache_shrink(g->host->wal, 0);
    assert_true(fleet_run_until(&cl, pass_has_met_corruption, p, 5000));
    assert_true(is_half_rewritten(&cl, g));

    fleet_kill(&cl, VICTIM, SIM_END_POWER);
    fleet_start(&cl, VICTIM);
    fleet_run(&cl, 15000);
    assert_true(oracle_counts(cl.sim->oracle)->compaction_skipped > 0); /* the oracle has met the entry */
    assert_int_equal(replica(VICTIM, partition)->replica, id);
    assert_true(group_extract_oldest(group_extract(replica(VICTIM, partition))) > index);
    fleet_close(&cl);
}

/* Compaction is due only if @batches are more than the extract has. */
static void write_and_compact(unsigned batches)
{
    write_batches(batches);
    assert_true(sim_node_call(fleet_node(&cl, VICTIM)->machine, compact, fleet_node(&cl, VICTIM)->control));
    assert_true(sim_node_call(fleet_node(&cl, 1)->machine, compact, fleet_node(&cl, 1)->control));
}

/* It has compacted the entry too, but has missed the snapshot at which the others have cut their logs. */
static void a_replica_that_cannot_cut_off_a_corrupt_entry_is_replaced(void **state)
{
    build();
    struct group *g = replica(VICTIM, partition);
    const struct group_ops *ops = g->ops;
    struct group_ops without_snapshots = *ops;
    uint64_t id = g->replica;

    without_snapshots.encode = NULL;
    g->ops = &without_snapshots;
    write_batches(1);
    uint64_t index = g->applied;
    write_and_compact(2 * BATCHES);
    assert_true(sim_node_call(fleet_node(&cl, 2)->machine, compact, fleet_node(&cl, 2)->control));
    fleet_run(&cl, 2000);
    write_batches(2);
    g->ops = ops;
    assert_true(core_first(replica(1, partition)->core) > index && core_first(replica(2, partition)->core) > index);
    assert_true(core_first(g->core) <= index && g->needed > index && g->needed <= g->applied);
    flip_payload(VICTIM, g->wal, index);
    wal_cache_shrink(g->host->wal, 0);
    fleet_run(&cl, 20000);
    g = replica(VICTIM, partition);
    assert_int_not_equal(g->replica, id);
    assert_int_equal(g->applied, replica(1, partition)->applied);
    assert_int_equal(group_rotten(g), 0);
    fleet_close(&cl);
}

static bool victim_serves(struct fleet *fleet, void *data)
{
    return replica(VICTIM, partition) != NULL && replica(VICTIM, partition)->ready;
}

/* Node 2 needs the extract before the leader can commit anything, and node 1 is gone. */
static void a_restarted_leader_finishes_the_extract_that_its_only_follower_needs(void **state)
{
    build();
    struct group *g = replica(VICTIM, partition);
    struct group_ops without_snapshots = *g->ops;
    uint64_t follower_end = core_last(replica(2, partition)->core);

    fleet_kill(&cl, 2, SIM_END_KILL);
    fleet_run(&cl, 3000);
    write_and_compact(2 * BATCHES);
    fleet_run(&cl, 2000);
    assert_true(core_first(g->core) > follower_end + 1);
    without_snapshots.encode = NULL;
    g->ops = &without_snapshots;
    write_and_compact(4 * BATCHES);
    fleet_run(&cl, 2000);
    assert_true(group_extract(g)->index > snapshots_newest_index(g));
    g->host->params.snapshots.segment_bytes = 8 << 10;
    struct partition *p = partition_find(shards_at(fleet_node(&cl, VICTIM)->control->shards, 0), partition);
    p->compaction_pause = UINT8_MAX;
    write_and_compact(8 * BATCHES);
    p->compaction_pause = 0;
    assert_true(fleet_run_until(&cl, is_half_rewritten, g, 60000));

    fleet_kill(&cl, 1, SIM_END_KILL);
    fleet_kill(&cl, VICTIM, SIM_END_POWER);
    fleet_start(&cl, VICTIM);
    fleet_start(&cl, 2);
    assert_true(fleet_run_until(&cl, victim_serves, NULL, 60000));
    fleet_close(&cl);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(all_kinds_are_there),
        cmocka_unit_test(rot_before_a_start_heals),
        cmocka_unit_test(rot_in_a_running_node_heals_in_place),
        cmocka_unit_test(two_replicas_leap_over_an_entry_that_the_third_has_cut_off),
        cmocka_unit_test(a_peers_extract_replaces_a_corrupt_entry_that_the_others_have_compacted),
        cmocka_unit_test(a_half_rewritten_extract_with_a_corrupt_entry_is_repaired),
        cmocka_unit_test(a_replica_that_cannot_cut_off_a_corrupt_entry_is_replaced),
        cmocka_unit_test(a_restarted_leader_finishes_the_extract_that_its_only_follower_needs),
        cmocka_unit_test(rot_that_was_found_and_has_no_copy_stops_no_start),
        cmocka_unit_test(producers_wait_for_a_pass_and_lose_nothing),
        cmocka_unit_test(producers_wait_for_the_cleaner_and_are_not_refused),
        cmocka_unit_test(producers_leave_room_for_compaction),
        cmocka_unit_test(old_reads_are_limited_only_while_they_delay_flushes),
        cmocka_unit_test(old_reads_are_limited_while_they_delay_commits),
        cmocka_unit_test(barriers_do_not_count_as_producers),
        cmocka_unit_test(old_readers_yield_only_while_producers_are_busy),
        cmocka_unit_test(nobody_names_a_stopped_leader_without_a_successor),
    };
    return cmocka_run_group_tests(tests, find_regions, NULL);
}
