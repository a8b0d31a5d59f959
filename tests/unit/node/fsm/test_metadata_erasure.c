/* Rounds of erasure in the cluster's state machine. Every command is followed by a check of the snapshot. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/fsm/metadata/metadata_erasure.h"
#include "node/fsm/metadata/metadata_fsm.h"
#include "tests/unit/node/fsm/snapshot_check.h"

#define STEP(name) CAIRN__NATIVE__ERASURE_STEP__ERASURE_##name

/* The time is 1000 times the index, which it returns. */
static uint64_t apply_except(struct metadata_fsm *m, Cairn__Native__ErasureStep step, uint64_t round, uint64_t topic)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Native__ChangeErasure change = CAIRN__NATIVE__CHANGE_ERASURE__INIT;
    uint64_t index = metadata_fsm_index(m) + 1;
    struct metadata_reply reply;

    change.step = step;
    change.round = round;
    change.time_ms = (int64_t)index * 1000;
    change.once_ms = INT64_MAX;
    change.excepted_topics = &topic;
    change.n_excepted_topics = topic != 0;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_CHANGE_ERASURE;
    command.change_erasure = &change;
    struct entry *entry = metadata_command_entry(&command);
    entry->index = index;
    assert_int_equal(metadata_fsm_apply(m, entry, &reply), 0);
    assert_int_equal(reply.error, 0);
    entry_release(entry);
    metadata_fsm_free(check_snapshot(&metadata_fsm_kind, m));
    return index;
}

static uint64_t apply(struct metadata_fsm *m, Cairn__Native__ErasureStep step, uint64_t round)
{
    return apply_except(m, step, round, 0);
}

static uint64_t complete_on_disks(struct metadata_fsm *m, uint64_t excepted_topic)
{
    uint64_t round = apply(m, STEP(NOW), 0);

    apply_except(m, STEP(CLEAN), round, excepted_topic);
    apply(m, STEP(DISKS), round);
    return round;
}

static void a_topic_is_held_until_a_later_round_covers_it(void **state)
{
    struct metadata_fsm *m = metadata_fsm_new();
    const struct metadata_erasure *e = metadata_fsm_erasure(m);
    uint64_t whole = complete_on_disks(m, 0);

    apply(m, STEP(KEYS), 0);
    apply(m, STEP(BUCKET), complete_on_disks(m, 70));
    assert_true(metadata_erasure_holds(e, 70) && !metadata_erasure_covers(e, 70, &e->disks));
    assert_true(metadata_erasure_covers(e, 80, &e->disks));
    complete_on_disks(m, 80);
    assert_true(!metadata_erasure_holds(e, 70) && metadata_erasure_covers(e, 70, &e->disks));
    assert_false(metadata_erasure_covers(e, 70, &e->bucket));
    assert_int_equal(e->whole_disks.id, whole);
    assert_int_equal(e->whole_bucket.id, whole);
    assert_int_not_equal(e->wanted_ms, 0); /* for the hashes of that topic's keys */
    apply(m, STEP(BUCKET), complete_on_disks(m, 0));
    assert_int_equal(e->n_held, 0);
    metadata_fsm_free(m);
}

static void a_step_completes_only_clean_rounds_up_to_its_own(void **state)
{
    struct metadata_fsm *m = metadata_fsm_new();
    const struct metadata_erasure *e = metadata_fsm_erasure(m);
    uint64_t rounds[ERASURE_ROUNDS_MAX + 1];

    for (size_t i = 0; i <= ERASURE_ROUNDS_MAX; i++) {
        rounds[i] = apply(m, STEP(BEGIN), 0);
    }
    assert_int_equal(e->rounds[0].id, rounds[0]);
    assert_int_equal(e->rounds[ERASURE_ROUNDS_MAX - 1].id, rounds[ERASURE_ROUNDS_MAX]);
    apply(m, STEP(DISKS), rounds[2]);
    assert_int_equal(e->disks.id, 0);
    apply(m, STEP(CLEAN), rounds[2]);
    apply(m, STEP(DISKS), rounds[3]);
    apply(m, STEP(DISKS), rounds[1]); /* from a deposed leader */
    assert_int_equal(e->disks.time_ms, rounds[2] * 1000);
    assert_int_equal(e->n_rounds, ERASURE_ROUNDS_MAX);
    apply(m, STEP(BUCKET), rounds[1]);
    assert_int_equal(e->bucket.once_ms, rounds[1] * 1000);
    assert_int_equal(e->rounds[0].id, rounds[2]);
    metadata_fsm_free(m);
}

static void without_a_deadline_one_more_round_removes_the_hashes(void **state)
{
    struct metadata_fsm *m = metadata_fsm_new();

    apply(m, STEP(KEYS), 0);
    for (int i = 0; i < 2; i++) {
        uint64_t round = apply(m, STEP(BEGIN), 0);

        apply(m, STEP(CLEAN), round);
        apply(m, STEP(DISKS), round);
        assert_int_equal(metadata_fsm_erasure(m)->wanted_ms != 0, i == 0);
    }
    metadata_fsm_free(m);
}

/* Below cluster version 12, new keys replace it, as they do on the nodes of release 0.5.0. */
static void a_request_waits_for_a_hurried_round(void **state)
{
    struct metadata_fsm *m = metadata_fsm_new();
    const struct metadata_erasure *e = metadata_fsm_erasure(m);

    apply(m, STEP(BEGIN), 0);
    uint64_t hurried = apply(m, STEP(NOW), 0);
    apply(m, STEP(NOW), 0);
    apply(m, STEP(CLEAN), hurried);
    uint64_t request = apply(m, STEP(NOW), 0);
    assert_int_equal(e->newest.id, hurried);
    assert_int_equal(e->wanted_ms, request * 1000);
    apply(m, STEP(DISKS), hurried);
    uint64_t next = apply(m, STEP(NOW), 0);
    assert_int_equal(e->newest.id, next);
    assert_int_equal(e->wanted_ms, 0);
    apply(m, STEP(KEYS), 0);
    uint64_t for_keys = apply(m, STEP(NOW), 0);
    assert_int_equal(e->newest.id, for_keys);
    metadata_fsm_free(m);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_step_completes_only_clean_rounds_up_to_its_own),
        cmocka_unit_test(without_a_deadline_one_more_round_removes_the_hashes),
        cmocka_unit_test(a_topic_is_held_until_a_later_round_covers_it),
        cmocka_unit_test(a_request_waits_for_a_hurried_round),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
