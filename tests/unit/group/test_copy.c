/* The throttle of bulk copies, in the simulated world. Node 1 leads, and node 3 has missed much. */
#include "tests/unit/group/scene.h"

#define ENTRY_BYTES 10000
#define RATE (10 * ENTRY_BYTES)
#define TAIL_ENTRIES 50
#define MISSED 150 /* entries of each group: 10 s at the rate, and the tail */

static size_t lacks(struct scene *s, unsigned group)
{
    return s->members[1].groups[group].n - s->members[3].groups[group].n;
}

static struct scene *far_behind(uint64_t seed, unsigned n_groups)
{
    struct scene *s = scene_new(seed, n_groups);

    assert_int_equal(scene_leader(s, 0)->member->node, 1);
    group_throttle_set(&s->members[1].throttle, RATE, TAIL_ENTRIES * ENTRY_BYTES);
    sim_node_kill(s->machines[3], SIM_END_KILL);
    for (unsigned i = 0; i < n_groups * MISSED; i++) {
        scene_put(s, &s->members[1].groups[i % n_groups], i + 1, ENTRY_BYTES);
    }
    sim_world_run_for(s->world, SIM_S);
    scene_start(s, 3);
    return s;
}

static void a_copy_keeps_to_the_rate_but_its_tail_does_not(void **state)
{
    struct scene *s = far_behind(1, 1);

    sim_world_run_for(s->world, 8 * SIM_S);
    assert_in_range(lacks(s, 0), MISSED - 82, MISSED - 60);
    sim_world_run_for(s->world, 4 * SIM_S);
    assert_int_equal(lacks(s, 0), 0);
    scene_free(s);
}

static void copies_share_the_rate_and_few_run_at_a_time(void **state)
{
    struct scene *s = far_behind(2, 4);
    size_t all = 0;
    unsigned waiting = 0;

    sim_world_run_for(s->world, 8 * SIM_S);
    for (unsigned i = 0; i < 4; i++) {
        all += lacks(s, i);
        waiting += lacks(s, i) >= MISSED - 2;
    }
    assert_in_range(all, 4 * MISSED - 84, 4 * MISSED - 55);
    assert_int_equal(waiting, 2);
    sim_world_run_for(s->world, 36 * SIM_S);
    assert_int_equal(lacks(s, 0) + lacks(s, 1) + lacks(s, 2) + lacks(s, 3), 0);
    scene_free(s);
}

static void a_voter_catches_up_although_more_arrives_than_the_rate(void **state)
{
    struct scene *s = far_behind(3, 1);

    for (unsigned i = 0; i < 14 * 40; i++) {
        scene_put(s, &s->members[1].groups[0], i + 1, ENTRY_BYTES);
        sim_world_run_for(s->world, 25 * SIM_MS);
    }
    assert_in_range(lacks(s, 0), 0, 2);
    scene_free(s);
}

static void a_voter_that_the_majority_needs_is_not_throttled(void **state)
{
    struct scene *s = far_behind(4, 1);
    struct scene_act a = {.mg = &s->members[1].groups[0], .value = 1, .size = 100};

    sim_world_run_for(s->world, 2 * SIM_S);
    sim_node_kill(s->machines[2], SIM_END_KILL);
    assert_true(sim_node_call(s->machines[1], scene_propose, &a));
    assert_true(sim_world_run_until_true(s->world, scene_act_ended, &a, SIM_S));
    assert_int_equal(a.status, 0);
    scene_free(s);
}

static void hand_over(struct env *env, void *data)
{
    struct scene_act *a = data;
    a->rv = group_transfer(a->mg->g, 3);
}

static void a_voter_that_is_far_behind_gets_no_leadership(void **state)
{
    struct scene *s = far_behind(6, 1);
    struct scene_act a = {.mg = &s->members[1].groups[0]};

    sim_world_run_for(s->world, 2 * SIM_S);
    assert_true(sim_node_call(s->machines[1], hand_over, &a));
    assert_int_equal(a.rv, ERR_BUSY);
    scene_put(s, a.mg, 1, 100);
    scene_free(s);
}

static void a_higher_rate_counts_at_once(void **state)
{
    struct scene *s = far_behind(5, 1);

    group_throttle_set(&s->members[1].throttle, 1, TAIL_ENTRIES * ENTRY_BYTES);
    sim_world_run_for(s->world, 5 * SIM_S);
    assert_true(lacks(s, 0) >= MISSED - 5);
    group_throttle_set(&s->members[1].throttle, 100 * RATE, TAIL_ENTRIES * ENTRY_BYTES);
    sim_world_run_for(s->world, SIM_S);
    assert_int_equal(lacks(s, 0), 0);
    scene_free(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_copy_keeps_to_the_rate_but_its_tail_does_not),
        cmocka_unit_test(copies_share_the_rate_and_few_run_at_a_time),
        cmocka_unit_test(a_voter_catches_up_although_more_arrives_than_the_rate),
        cmocka_unit_test(a_voter_that_the_majority_needs_is_not_throttled),
        cmocka_unit_test(a_voter_that_is_far_behind_gets_no_leadership),
        cmocka_unit_test(a_higher_rate_counts_at_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
