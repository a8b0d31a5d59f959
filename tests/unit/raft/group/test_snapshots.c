/* Snapshots, logs that were cut, and followers that need what their leader no longer has. */
#include "tests/unit/raft/group/scene.h"

#include <string.h>

#include "proto/base/cursor.h"
#include "raft/group/internal.h"
#include "raft/group/snapshot/cut.h"
#include "raft/wal/wal_stats.h"

static const struct group_snapshot_limits small = {.min_bytes = 4096, .state_percent = 10};

static void put_many(struct scene *s, struct mgroup *mg, uint64_t first, unsigned n)
{
    for (unsigned i = 0; i < n; i++) {
        scene_put(s, mg, first + i, 200);
    }
}

static uint64_t first_of(struct scene *s, uint32_t node)
{
    struct group_info info;
    group_info(s->members[node].groups[0].g, &info);
    return info.first;
}

static bool all_equal(void *data)
{
    struct scene *s = data;
    for (uint32_t i = 1; i <= SCENE_NODES; i++) {
        if (!s->open[i] || s->members[i].groups[0].n != s->members[1].groups[0].n || s->members[i].groups[0].n == 0) {
            return false;
        }
    }
    return true;
}

static void check_equal(struct scene *s)
{
    const struct mgroup *a = &s->members[1].groups[0];
    assert_true(sim_world_run_until_true(s->world, all_equal, s, SCENE_LIMIT));
    for (uint32_t i = 2; i <= SCENE_NODES; i++) {
        assert_memory_equal(s->members[i].groups[0].applied, a->applied, a->n * sizeof(a->applied[0]));
    }
}

static uint32_t follower_of(const struct mgroup *leader)
{
    return leader->member->node % SCENE_NODES + 1;
}

static void a_follower_that_was_away_gets_a_snapshot(void **state)
{
    struct scene *s = scene_with_snapshots(1, &small, 1);
    struct mgroup *leader = scene_leader(s, 0);
    uint32_t away = follower_of(leader);

    scene_put(s, leader, 1, 200);
    sim_node_kill(s->machines[away], SIM_END_KILL);
    put_many(s, leader, 2, 300);
    assert_true(first_of(s, leader->member->node) > 100);
    scene_start(s, away);
    check_equal(s);
    assert_int_equal(scene_stats(s, away).installs, 1);
    put_many(s, scene_leader(s, 0), 1000, 20); /* it goes on with entries */
    check_equal(s);
    assert_int_equal(scene_stats(s, away).installs, 1);
    scene_free(s);
}

/* Its log can be cut only at them. */
static void a_follower_that_catches_up_takes_snapshots_on_the_way(void **state)
{
    struct scene *s = scene_with_snapshots(1, &small, 1000);
    struct mgroup *leader = scene_leader(s, 0);
    uint32_t away = follower_of(leader);
    uint64_t before = 0;

    scene_put(s, leader, 1, 200);
    sim_node_kill(s->machines[away], SIM_END_KILL);
    put_many(s, leader, 2, 300);
    scene_start(s, away);
    check_equal(s);
    sim_world_run_for(s->world, SIM_S);
    const struct group_snapshots *taken = &s->members[away].groups[0].g->snapshots;
    for (uint32_t i = 0; i < taken->n; i++) {
        assert_in_range(taken->ladder[i].index - before, 1, 50);
        before = taken->ladder[i].index;
    }
    assert_true(before >= 250);
    scene_free(s);
}

/* A deposed leader's uncommitted entries reach beyond the snapshot that it gets (Raft 7). */
static void an_install_drops_entries_beyond_the_snapshot(void **state)
{
    static struct scene_act uncommitted[400];
    struct scene *s = scene_with_snapshots(1, &small, 1);
    struct mgroup *leader = scene_leader(s, 0);
    uint32_t deposed = leader->member->node;
    uint32_t others[] = {follower_of(leader), follower_of(leader) % SCENE_NODES + 1};

    scene_put(s, leader, 1, 200);
    sim_node_kill(s->machines[others[0]], SIM_END_POWER);
    sim_node_kill(s->machines[others[1]], SIM_END_POWER);
    for (size_t i = 0; i < sizeof uncommitted / sizeof uncommitted[0]; i++) {
        uncommitted[i] = (struct scene_act){.mg = leader, .value = 5000 + i, .size = 200};
        assert_true(sim_node_call(s->machines[deposed], scene_propose, &uncommitted[i]));
        assert_int_equal(uncommitted[i].rv, 0);
    }
    sim_world_run_for(s->world, 5 * SIM_S);
    sim_node_kill(s->machines[deposed], SIM_END_KILL);
    scene_start(s, others[0]);
    scene_start(s, others[1]);
    put_many(s, scene_leader(s, deposed), 2, 200);
    scene_start(s, deposed);
    check_equal(s);
    assert_int_equal(scene_stats(s, deposed).installs, 1);
    sim_node_kill(s->machines[deposed], SIM_END_KILL);
    scene_start(s, deposed);
    put_many(s, scene_leader(s, 0), 1000, 20);
    check_equal(s);
    assert_int_equal(s->members[deposed].groups[0].failed, 0);
    scene_free(s);
}

static bool is_set(void *flag)
{
    return *(bool *)flag;
}

/* While the follower is down again, the others cut their logs and get another leader. */
static void power_may_fail_at_any_step_of_an_install(void **state)
{
    bool died = true;
    uint64_t ops = 0;

    while (died) {
        struct scene *s = scene_with_snapshots(9, &small, 1);
        struct mgroup *leader = scene_leader(s, 0);
        uint32_t source = leader->member->node;
        uint32_t away = follower_of(leader);
        const struct mgroup *target = &s->members[away].groups[0];

        put_many(s, leader, 1, 5);
        sim_node_kill(s->machines[away], SIM_END_KILL);
        put_many(s, leader, 10, 150);
        scene_start(s, away);
        assert_true(sim_world_run_until_true(s->world, is_set, &s->open[away], SCENE_LIMIT));
        sim_node_kill_at_op(s->machines[away], ++ops, SIM_END_POWER);
        sim_world_run_for(s->world, 3 * SIM_S);
        died = !sim_node_running(s->machines[away]);
        if (died) {
            put_many(s, leader, 200, 60);
            sim_node_kill(s->machines[source], SIM_END_POWER);
            scene_start(s, away);
            put_many(s, scene_leader(s, source), 300, 5);
            scene_start(s, source);
        }
        check_equal(s);
        assert_int_equal(target->failed, 0);
        assert_true(scene_stats(s, away).installs > 0);
        scene_free(s);
    }
    assert_true(ops > 10);
}

static void a_start_restores_the_snapshot_and_applies_the_rest(void **state)
{
    struct scene *s = scene_with_snapshots(2, &small, 1);
    size_t n;

    put_many(s, scene_leader(s, 0), 1, 300);
    sim_world_run_for(s->world, SIM_S);
    n = s->members[1].groups[0].n;
    for (uint32_t i = 1; i <= SCENE_NODES; i++) {
        assert_true(first_of(s, i) > 1);
        sim_node_kill(s->machines[i], SIM_END_POWER);
    }
    for (uint32_t i = 1; i <= SCENE_NODES; i++) {
        scene_start(s, i);
    }
    scene_put(s, scene_leader(s, 0), 1000, 200);
    check_equal(s);
    assert_true(s->members[1].groups[0].n > n);
    assert_int_equal(scene_stats(s, 1).installs + scene_stats(s, 2).installs + scene_stats(s, 3).installs, 0);
    scene_free(s);
}

/* The log still has all entries, because somebody needs them. */
static void a_start_applies_only_what_follows_the_newest_snapshot(void **state)
{
    struct scene *s = scene_with_snapshots(7, &small, UINT64_MAX);

    put_many(s, scene_leader(s, 0), 1, 600);
    check_equal(s);
    for (uint32_t i = 1; i <= SCENE_NODES; i++) {
        assert_int_equal(first_of(s, i), 1);
        sim_node_kill(s->machines[i], SIM_END_POWER);
    }
    for (uint32_t i = 1; i <= SCENE_NODES; i++) {
        scene_start(s, i);
    }
    scene_put(s, scene_leader(s, 0), 1000, 200);
    check_equal(s);
    for (uint32_t i = 1; i <= SCENE_NODES; i++) {
        assert_in_range(scene_stats(s, i).entries_applied, 1, 100);
    }
    scene_free(s);
}

/* Each of many groups has applied too little for a snapshot of its own. */
static void many_groups_together_take_snapshots(void **state)
{
    enum { GROUPS = 100, EACH = 10 };
    struct scene *s = scene_of_many(8, &(struct group_snapshot_limits){.min_bytes = 31000}, GROUPS);
    uint64_t applied;

    for (unsigned i = 0; i < GROUPS * EACH; i++) {
        struct mgroup *mg = scene_leader_of(s, i % GROUPS);
        uint64_t before = scene_stats(s, 1).snapshots;
        scene_put(s, mg, 1 + i, 3000);
        assert_in_range(scene_stats(s, 1).snapshots - before, 0, GROUPS / 4); /* all at once would stall the loop */
    }
    sim_world_run_for(s->world, SIM_S);
    for (uint32_t i = 1; i <= SCENE_NODES; i++) {
        assert_in_range(scene_stats(s, i).snapshots, GROUPS / 2, 2 * GROUPS);
        sim_node_kill(s->machines[i], SIM_END_POWER);
    }
    for (uint32_t i = 1; i <= SCENE_NODES; i++) {
        scene_start(s, i);
    }
    (void)scene_leader(s, 0);
    applied = scene_stats(s, 1).entries_applied;
    assert_in_range(applied, 1, GROUPS * EACH * 3 / 4);
    scene_free(s);
}

/* A log that was written before snapshots were allowed, and is full now: nothing can be added, but a start reads it. */
static void an_old_log_gets_snapshots_while_it_is_read_again(void **state)
{
    struct scene *s = scene_with_snapshots(5, &(struct group_snapshot_limits){.min_bytes = 1u << 30}, UINT64_MAX);

    put_many(s, scene_leader(s, 0), 1, 1600); /* a turn applies 512 of them */
    check_equal(s);
    s->snapshots = small;
    s->keep = 100;
    for (uint32_t i = 1; i <= SCENE_NODES; i++) {
        assert_int_equal(first_of(s, i), 1);
        sim_node_kill(s->machines[i], SIM_END_KILL);
    }
    for (uint32_t i = 1; i <= SCENE_NODES; i++) {
        scene_start(s, i);
    }
    (void)scene_leader(s, 0);
    check_equal(s);
    sim_world_run_for(s->world, SIM_S);
    for (uint32_t i = 1; i <= SCENE_NODES; i++) {
        assert_true(first_of(s, i) > 500);
    }
    scene_free(s);
}

static void act_trim_all(struct env *env, void *data)
{
    struct scene_act *a = data;
    group_trim(a->mg->g, a->mg->n + 1);
}

static void a_log_that_nobody_needs_is_freed_without_new_entries(void **state)
{
    struct scene *s = scene_with_snapshots(3, &(struct group_snapshot_limits){.min_bytes = 1u << 20}, UINT64_MAX);
    uint64_t flushes;
    struct wal_stats wal;

    put_many(s, scene_leader(s, 0), 1, 400);
    check_equal(s);
    assert_int_equal(first_of(s, 1), 1);
    for (uint32_t i = 1; i <= SCENE_NODES; i++) {
        struct scene_act a = {.mg = &s->members[i].groups[0]};
        assert_true(sim_node_call(s->machines[i], act_trim_all, &a));
    }
    sim_world_run_for(s->world, SIM_S);
    for (uint32_t i = 1; i <= SCENE_NODES; i++) {
        assert_int_equal(first_of(s, i), s->members[i].groups[0].n + 1);
        assert_int_equal(scene_stats(s, i).snapshots, 1);
    }
    /* Then the idle group writes nothing. */
    wal_stats(s->members[1].wal, &wal);
    flushes = wal.flushes;
    sim_world_run_for(s->world, 20 * SIM_S);
    wal_stats(s->members[1].wal, &wal);
    assert_int_equal(wal.flushes, flushes);
    scene_put(s, scene_leader(s, 0), 1000, 200);
    check_equal(s);
    scene_free(s);
}

static void act_free_space(struct env *env, void *data)
{
    struct scene_act *a = data;
    group_trim(a->mg->g, UINT64_MAX);
    group_free_space(a->mg->g);
}

static void a_full_log_gets_its_space_back_without_new_entries(void **state)
{
    struct scene *s = scene_with_snapshots(6, &(struct group_snapshot_limits){.min_bytes = 1u << 20}, UINT64_MAX);

    put_many(s, scene_leader(s, 0), 1, 400);
    check_equal(s);
    assert_int_equal(first_of(s, 1), 1);
    for (unsigned round = 0; round < 3; round++) { /* nothing is written again and again */
        for (uint32_t i = 1; i <= SCENE_NODES; i++) {
            struct scene_act a = {.mg = &s->members[i].groups[0]};
            assert_true(sim_node_call(s->machines[i], act_free_space, &a));
        }
        sim_world_run_for(s->world, SIM_S);
        for (uint32_t i = 1; i <= SCENE_NODES; i++) {
            assert_true(first_of(s, i) > 400);
            assert_int_equal(scene_stats(s, i).snapshots, 1);
        }
    }
    scene_put(s, scene_leader(s, 0), 1000, 200);
    check_equal(s);
    scene_free(s);
}

static void act_damage_states(struct env *env, void *data)
{
    struct scene_act *a = data;
    struct wal *wal = a->mg->member->wal;
    wal_group_damage(wal, wal_group_find(wal, group_id(a->mg->g) | GROUP_STATE_LOG));
}

static void damage_states(struct scene *s, uint32_t node)
{
    struct scene_act a = {.mg = &s->members[node].groups[0]};
    assert_true(sim_node_call(s->machines[node], act_damage_states, &a));
    sim_world_run_for(s->world, SIM_S);
    sim_node_kill(s->machines[node], SIM_END_KILL);
    scene_start(s, node);
    sim_world_run_for(s->world, 2 * SIM_S);
}

static void damaged_snapshots_stop_a_replica_only_if_its_log_was_cut(void **state)
{
    struct scene *s = scene_with_snapshots(4, &small, UINT64_MAX);
    struct mgroup *leader = scene_leader(s, 0);
    uint32_t node = follower_of(leader);

    put_many(s, leader, 1, 100);
    assert_int_equal(first_of(s, node), 1);
    damage_states(s, node);
    assert_int_equal(s->members[node].groups[0].failed, 0);
    check_equal(s);
    for (uint32_t i = 1; i <= SCENE_NODES; i++) {
        s->members[i].params.keep = 1;
    }
    put_many(s, scene_leader(s, 0), 200, 200);
    assert_true(first_of(s, node) > 1);
    damage_states(s, node);
    assert_int_equal(s->members[node].groups[0].failed, ERR_CORRUPT);
    scene_free(s);
}

static bool is_installing(void *group)
{
    return ((struct mgroup *)group)->g->install != NULL;
}

static void an_offered_snapshot_is_dropped_when_the_next_leader_sends_the_entries(void **state)
{
    struct scene *s = scene_with_snapshots(10, &small, 1);
    struct mgroup *leader = scene_leader(s, 0);
    struct mgroup *target = &s->members[3].groups[0];

    s->members[2].params.keep = UINT64_MAX;
    sim_node_kill(s->machines[3], SIM_END_KILL);
    put_many(s, leader, 1, 300);
    scene_start(s, 3);
    assert_true(sim_world_run_until_true(s->world, is_set, &s->open[3], SCENE_LIMIT));
    assert_true(sim_world_run_until_true(s->world, is_installing, target, SCENE_LIMIT));
    sim_node_kill(s->machines[1], SIM_END_POWER);
    scene_put(s, scene_leader(s, 1), 1000, 200);
    sim_world_run_for(s->world, SIM_S);
    assert_int_equal(target->n, s->members[2].groups[0].n);
    assert_int_equal(scene_stats(s, 3).installs, 0);
    assert_false(is_installing(target));
    scene_free(s);
}

/* The summary is older than a second snapshot of the same index, which has replaced the first one. */
static void a_summary_does_not_bring_back_a_snapshot_whose_parts_are_gone(void **state)
{
    struct scene *s = scene_with_snapshots(11, &small, 1);
    struct mgroup *leader = scene_leader(s, 0);
    uint8_t summary[44] = {0};
    struct writer w;

    put_many(s, leader, 1, 300);
    struct group_snapshot base = leader->g->snapshots.ladder[0];
    writer_init(&w, summary, sizeof(summary));
    writer_u64(&w, base.index);
    writer_u64(&w, base.term);
    writer_u64(&w, base.first - 1);
    assert_int_equal(state_log_take_summary(leader->g, &(struct entry){.data = summary, .length = sizeof(summary)}), 0);
    assert_int_equal(leader->g->snapshots.ladder[0].first, base.first);
    scene_free(s);
}

static void cut_log(struct env *env, void *data)
{
    group_trim(data, UINT64_MAX);
    group_free_space(data);
}

/* The size of the log decides when the next snapshot is due, and operators see it. */
static void cuts_keep_the_size_of_the_log_right(void **state)
{
    struct scene *s = scene_with_snapshots(1, &small, 1000);
    struct mgroup *leader = scene_leader(s, 0);
    struct group_snapshots *snapshots = &leader->g->snapshots;

    for (uint64_t value = 1; value < 1000 && (snapshots->taking == NULL || snapshots->n < 2); value++) {
        scene_put(s, leader, value, 200);
    }
    assert_true(sim_node_call(s->machines[leader->member->node], cut_log, leader->g));
    assert_true(first_of(s, leader->member->node) > 1 && snapshots->taking != NULL);
    assert_int_equal(snapshots->taking->at.log_bytes, snapshots->log_bytes);
    snapshots->taking->at.log_bytes += 1000; /* too high, as the estimate of a start can be */
    sim_world_run_for(s->world, SIM_S);
    assert_int_equal(first_of(s, leader->member->node), leader->n + 1);
    assert_int_equal(snapshots->log_bytes, 0);
    scene_free(s);
}

/* As after a start that had to restore the base: the newest snapshot is ahead, and the log's size there is too low. */
static void turn_behind_the_newest_snapshot(struct env *env, void *data)
{
    struct group *g = data;
    struct group_snapshot *newest = &g->snapshots.ladder[g->snapshots.n - 1];
    struct group_snapshot real = *newest;

    newest->index = g->applied + 1;
    newest->log_bytes = 0;
    snapshots_turn(g);
    *newest = real;
}

/* It would replace the newer ones in the ladder, though the log can be cut at one of them while it is written. */
static void no_snapshot_is_taken_before_the_newest_one(void **state)
{
    struct scene *s = scene_with_snapshots(1, &small, UINT64_MAX);
    struct mgroup *leader = scene_leader(s, 0);

    put_many(s, leader, 1, 100);
    sim_world_run_for(s->world, SIM_S);
    assert_true(sim_node_call(s->machines[leader->member->node], turn_behind_the_newest_snapshot, leader->g));
    assert_null(leader->g->snapshots.taking);
    scene_free(s);
}

static void state_grows(struct env *env, void *g)
{
    group_set_transient_bytes(g, 500000);
}

static void state_shrinks(struct env *env, void *g)
{
    group_set_transient_bytes(g, 0);
}

static void a_transient_state_postpones_snapshots_but_not_for_ever(void **state)
{
    struct scene *s = scene_with_snapshots(1, &small, UINT64_MAX);
    struct mgroup *leader = scene_leader(s, 0);
    uint32_t node = leader->member->node;

    assert_true(sim_node_call(s->machines[node], state_grows, leader->g));
    put_many(s, leader, 1, 100);
    assert_int_equal(scene_stats(s, node).snapshots, 0);
    put_many(s, leader, 101, 200);
    sim_world_run_for(s->world, SIM_S);
    assert_int_equal(scene_stats(s, node).snapshots, 1);
    assert_true(sim_node_call(s->machines[node], state_shrinks, leader->g));
    sim_world_run_for(s->world, SIM_S);
    assert_int_equal(scene_stats(s, node).snapshots, 2);
    scene_free(s);
}

static void ask_for_large_snapshot(struct env *env, void *data)
{
    struct group *g = data;

    group_set_transient_bytes(g, 100u << 20);
    assert_int_equal(group_cut_after(g, g->applied), 0);
}

static void a_snapshot_waits_until_the_disk_can_take_it(void **state)
{
    struct scene *s = scene_with_snapshots(1, &small, UINT64_MAX);
    struct mgroup *leader = scene_leader(s, 0);
    uint32_t node = leader->member->node;

    put_many(s, leader, 1, 2);
    for (uint64_t fits = 0; fits <= 1; fits++) {
        sim_node_set_disk_size(s->machines[node], sim_node_disk_used(s->machines[node]) + ((fits ? 200u : 50u) << 20));
        sim_world_run_for(s->world, 2 * SIM_S);
        assert_true(sim_node_call(s->machines[node], ask_for_large_snapshot, leader->g));
        sim_world_run_for(s->world, SIM_S);
        assert_int_equal(scene_stats(s, node).snapshots, fits);
    }
    scene_free(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_follower_that_was_away_gets_a_snapshot),
        cmocka_unit_test(a_follower_that_catches_up_takes_snapshots_on_the_way),
        cmocka_unit_test(an_install_drops_entries_beyond_the_snapshot),
        cmocka_unit_test(power_may_fail_at_any_step_of_an_install),
        cmocka_unit_test(a_start_restores_the_snapshot_and_applies_the_rest),
        cmocka_unit_test(a_start_applies_only_what_follows_the_newest_snapshot),
        cmocka_unit_test(many_groups_together_take_snapshots),
        cmocka_unit_test(an_old_log_gets_snapshots_while_it_is_read_again),
        cmocka_unit_test(a_log_that_nobody_needs_is_freed_without_new_entries),
        cmocka_unit_test(a_full_log_gets_its_space_back_without_new_entries),
        cmocka_unit_test(damaged_snapshots_stop_a_replica_only_if_its_log_was_cut),
        cmocka_unit_test(an_offered_snapshot_is_dropped_when_the_next_leader_sends_the_entries),
        cmocka_unit_test(a_summary_does_not_bring_back_a_snapshot_whose_parts_are_gone),
        cmocka_unit_test(cuts_keep_the_size_of_the_log_right),
        cmocka_unit_test(no_snapshot_is_taken_before_the_newest_one),
        cmocka_unit_test(a_transient_state_postpones_snapshots_but_not_for_ever),
        cmocka_unit_test(a_snapshot_waits_until_the_disk_can_take_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
