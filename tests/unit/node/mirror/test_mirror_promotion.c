/* An exactly-once application runs at a scripted source, while nodes crash and are cut off, brokers restart and
 * partitions lag. Then the mirror is promoted under the same faults: by force in odd seeds, after the loss of the
 * source.
 *
 *     test_mirror_promotion [FIRST_SEED [SEEDS]]
 *
 * The application copies in-N to out-N, one record for one. So its offset in in-N is the number of committed records in
 * out-N. After every step:
 * - no offset here is ahead of the output that is stable here;
 * - the offset of a group that has moved is as it was committed here;
 * - the invariants of the partitions hold, so none has a transaction of the source open after its promotion. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "node/fsm/partition/partition_check.h"
#include "tests/sim/source/source_internal.h"
#include "tests/unit/node/fixture/promotion_calls.h"

#define STEP_MS 200
#define WORK_STEPS 150
#define PROMOTION_STEPS 100   /* with faults; then they end */
#define SOURCE_FAULT_STEPS 75 /* after 20 s without progress, offsets stop waiting for a partition (offsets_wait.c) */
#define APP "app"
#define MOVED "moved"
#define MOVED_OFFSET 1 /* lower than at the source, so that stored_offset() shows an import */

/* Kafka writes a transaction's markers in any order. */
enum stage { IDLE, WRITTEN, OFFSET_COMMITTED, OUTPUT_COMMITTED };

struct task {
    enum stage stage;
    int32_t records;
    int32_t sequence;
};

static struct run {
    struct task tasks[PARTITIONS];
    int64_t most_output[PARTITIONS]; /* that was seen; a replica that has just restarted shows less */
    unsigned victim;                 /* the node that is down or cut off; 0: none */
    int32_t dead_broker;
    unsigned unhealed_steps; /* of the source */
} run;

static uint64_t first_seed = 1;
static uint64_t seeds = 4;

static unsigned draw(unsigned n)
{
    return (unsigned)(sim_world_random(d.world) % n);
}

/* ---- the source ---- */

static struct source_offset *position(const char *group, int32_t i)
{
    return source_offset(source_group(&groups, group), "in", i);
}

static void begin_transaction(int32_t i)
{
    struct task *t = &run.tasks[i];

    t->records = 1 + (int32_t)draw(3);
    while (input->partitions[i]->end < position(APP, i)->offset + t->records) {
        (void)source_append(input->partitions[i], &(struct source_write){.records = 2});
    }
    (void)source_append(output->partitions[i], &(struct source_write){.records = t->records,
                                                                      .has_producer = true,
                                                                      .producer = i,
                                                                      .sequence = t->sequence,
                                                                      .transactional = true});
    t->sequence += t->records;
    position(APP, i)->pending = true;
    t->stage = WRITTEN;
}

static void end_output(int32_t i, bool commit)
{
    (void)source_end_transaction(output->partitions[i], i, commit);
}

static void end_offset(int32_t i, bool commit)
{
    position(APP, i)->pending = false;
    position(APP, i)->offset += commit ? run.tasks[i].records : 0;
    position(MOVED, i)->offset = position(APP, i)->offset + MOVED_OFFSET + 1;
}

static void work(int32_t i)
{
    struct task *t = &run.tasks[i];
    unsigned choice = draw(5);

    if (t->stage == IDLE) {
        begin_transaction(i);
    } else if (t->stage != WRITTEN) {
        (t->stage == OFFSET_COMMITTED ? end_output : end_offset)(i, true);
        t->stage = IDLE;
    } else if (choice == 0) {
        end_output(i, false);
        end_offset(i, false);
        t->stage = IDLE;
    } else {
        (choice < 4 ? end_offset : end_output)(i, true);
        t->stage = choice < 4 ? OFFSET_COMMITTED : OUTPUT_COMMITTED;
    }
}

/* ---- faults ---- */

static void heal_node(void)
{
    sim_net_heal(d.world);
    if (run.victim != 0 && d.nodes[run.victim - 1].node == NULL) {
        door_start(&d, run.victim);
    }
    run.victim = 0;
}

static void disturb_nodes(void)
{
    if (run.victim != 0 && draw(10) == 0) {
        heal_node();
    } else if (run.victim == 0 && draw(20) == 0) {
        run.victim = 1 + draw(d.n);
        if (draw(2) == 0) {
            sim_node_kill(d.nodes[run.victim - 1].machine, draw(2) == 0 ? SIM_END_KILL : SIM_END_POWER);
            return;
        }
        for (unsigned i = 0; i < d.n; i++) { /* it still reaches the source, and may think that it leads */
            sim_net_block(d.world, d.nodes[i].machine, d.nodes[run.victim - 1].machine, i != run.victim - 1);
            sim_net_block(d.world, d.nodes[run.victim - 1].machine, d.nodes[i].machine, i != run.victim - 1);
        }
    }
}

static void heal_source(void)
{
    if (run.dead_broker != 0) {
        source_start(&source, run.dead_broker);
    }
    run.dead_broker = 0;
    run.unhealed_steps = 0;
    for (int32_t i = 0; i < PARTITIONS; i++) {
        output->partitions[i]->withheld = false;
    }
    source_changed(&source); /* or a fetch that waits would prolong the fault by up to 20 s */
}

static void disturb_source(void)
{
    unsigned choice = draw(60);

    if (choice < 2) {
        heal_source();
    } else if (choice < 4) {
        output->partitions[draw(PARTITIONS)]->withheld = true;
    } else if (choice < 5) {
        int32_t leader = 1 + (int32_t)draw(SOURCE_BROKERS);
        source_elect(output->partitions[draw(PARTITIONS)], leader);
    } else if (choice < 6 && run.dead_broker == 0 && draw(2) == 0) {
        run.dead_broker = 1 + (int32_t)draw(SOURCE_BROKERS);
        source_kill(&source, run.dead_broker);
    }
}

/* ---- the oracle ---- */

/* How many records a read_committed consumer gets from the copied part of out-@i. */
static int64_t stable_output(const struct partition_fsm *p, int32_t i)
{
    const struct follow_state *f = follow_state_of(p);
    int64_t end = f->mode >= FOLLOW_ENDING ? f->copied_end : partition_fsm_high_watermark(p);
    int64_t stable = 0;
    int64_t open = 0;

    for (int64_t offset = 0; offset < end; offset++) {
        enum source_outcome outcome = source_record_at(output->partitions[i], offset)->outcome;
        open += outcome == SOURCE_COMMITTED;
        if (outcome == SOURCE_MARKER) {
            stable += open;
            open = 0;
        }
    }
    return stable;
}

static void check(void)
{
    for (int32_t i = 0; i < PARTITIONS; i++) {
        const struct partition_fsm *p = partition_here("out", i);
        if (p == NULL) {
            continue;
        }
        assert_null(partition_fsm_check(p));
        if (stable_output(p, i) > run.most_output[i]) {
            run.most_output[i] = stable_output(p, i);
        }
        if (stored_offset(APP, "in", i) > run.most_output[i]) {
            fail_msg("seed %llu: the offset in in-%d is ahead of its output", (unsigned long long)d.seed, (int)i);
        }
    }
    if (stored_offset(MOVED, "in", 0) > MOVED_OFFSET) {
        fail_msg("seed %llu: a copied offset has replaced a commit", (unsigned long long)d.seed);
    }
}

static void step(void)
{
    if (++run.unhealed_steps == SOURCE_FAULT_STEPS) {
        heal_source();
    }
    door_run(&d, STEP_MS);
    check();
}

static void check_promoted(bool forced)
{
    int64_t producer = new_producer_id();

    for (int32_t i = 0; i < PARTITIONS; i++) {
        const struct partition_fsm *p = partition_here("out", i);
        int64_t end = partition_fsm_high_watermark(p);
        int64_t offset;
        assert_int_equal(partition_fsm_last_stable(p), end);
        assert_true(stored_offset(APP, "in", i) <= stable_output(p, i));
        if (!forced) {
            assert_int_equal(end, output->partitions[i]->end);
            assert_int_equal(stored_offset(APP, "in", i), position(APP, i)->offset);
        }
        assert_int_equal(produce_here("out", i, producer, 0, &offset, NULL), 0);
        assert_int_equal(offset, end);
        check_listed_epoch("out", i, TIME_LOG_START);
        check_listed_epoch("out", i, TIME_NEWEST);
        check_listed_epoch("out", i, 0);
    }
    assert_int_equal(stored_offset(MOVED, "in", 0), MOVED_OFFSET);
}

/* ---- a run ---- */

static void start(uint64_t seed)
{
    scene_open(seed, 0);
    run = (struct run){0};
    for (int32_t i = 0; i < PARTITIONS; i++) {
        position(APP, i)->offset = 0;
        position(MOVED, i)->offset = 0;
    }
    source_group(&groups, APP)->has_members = true;
    set_mirror(false);
    AWAIT(is_caught_up(input) && is_caught_up(output) && stored_offset(MOVED, "in", 0) == 0);
    commit_here(MOVED, "in", 0, MOVED_OFFSET, -1);
}

static void stop_source(bool forced)
{
    if (forced) {
        heal_source();
        source_kill(&source, 1);
        source_kill(&source, 2);
        return;
    }
    for (int32_t i = 0; i < PARTITIONS; i++) {
        while (run.tasks[i].stage != IDLE) {
            work(i);
        }
    }
    source_group(&groups, APP)->has_members = false;
}

/* While the source's offset is ahead of the committed one, the group would repeat records. */
static void unpin_moved_group(void)
{
    position(MOVED, 0)->offset = MOVED_OFFSET - 1;
}

static void run_seed(uint64_t seed)
{
    bool forced = seed % 2 == 1;
    bool pinned = seed % 4 == 0;

    start(seed);
    for (unsigned i = 0, n = WORK_STEPS + draw(WORK_STEPS); i < n; i++) {
        work((int32_t)draw(PARTITIONS));
        disturb_nodes();
        disturb_source();
        step();
    }
    stop_source(forced);
    if (!forced && !pinned) {
        unpin_moved_group();
    }
    heal_node();
    change_topics(NULL, forced ? MIRROR_PROMOTED : MIRROR_PROMOTING);
    for (unsigned i = 0; i < PROMOTION_STEPS; i++) {
        disturb_nodes();
        step();
    }
    heal_node();
    heal_source();
    if (pinned) {
        AWAIT(has_note("promotion_waits", "\"" MOVED "\" would repeat"));
        unpin_moved_group();
    }
    AWAIT(is_open("in") && is_open("out"));
    door_run(&d, 3000);
    check();
    check_promoted(forced);
    scene_close();
}

static void promotions_under_faults(void **state)
{
    for (uint64_t seed = first_seed; seed < first_seed + seeds; seed++) {
        run_seed(seed);
    }
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(promotions_under_faults)};

    first_seed = argc > 1 ? strtoull(argv[1], NULL, 10) : first_seed;
    seeds = argc > 2 ? strtoull(argv[2], NULL, 10) : seeds;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
