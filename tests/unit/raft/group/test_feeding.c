/* What a leader sends to its followers: over slow links, to replicas that are gone or full, and after a link broke. */
#include "tests/unit/raft/group/scene.h"

#include <stdlib.h>

#include "raft/group/internal.h"

#define SLOW_BYTES_PER_S 660000

/* A slow connection from @mg's node to the others. */
static void slow_down(struct scene *s, const struct mgroup *mg)
{
    for (uint32_t to = 1; to <= SCENE_NODES; to++) {
        if (to != mg->member->node) {
            sim_net_narrow(s->world, s->machines[mg->member->node], s->machines[to], SLOW_BYTES_PER_S);
        }
    }
}

/* Propose without waiting. */
static void begin(struct scene *s, struct scene_act *a, struct mgroup *mg, uint32_t size)
{
    *a = (struct scene_act){.mg = mg, .value = 1, .size = size};
    assert_true(sim_node_call(s->machines[mg->member->node], scene_propose, a));
    assert_int_equal(a->rv, 0);
}

static void wait_committed(struct scene *s, struct scene_act *a, uint64_t limit_ns)
{
    assert_true(sim_world_run_until_true(s->world, scene_act_ended, a, limit_ns));
    assert_int_equal(a->status, 0);
}

static uint64_t bytes_out(const struct mgroup *mg)
{
    struct transport_stats stats;

    transport_stats(mg->member->transport, &stats);
    return stats.bytes_out;
}

/* A burst of 3 MB, then 250 KB/s for 20 s. */
static void a_slow_link_carries_each_entry_once(void **state)
{
    enum { BURST = 60, N = BURST + 400 };
    static struct scene_act acts[N];
    struct scene *s = scene_new(20, 1);
    struct mgroup *mg = scene_leader(s, 0);
    uint64_t before = bytes_out(mg);
    uint64_t bytes = 0;

    slow_down(s, mg);
    for (unsigned i = 0; i < N; i++) {
        uint32_t size = i < BURST ? 50000 : 12500;
        begin(s, &acts[i], mg, size);
        bytes += size;
        if (i >= BURST) {
            sim_world_run_for(s->world, 50 * SIM_MS);
        }
    }
    wait_committed(s, &acts[N - 1], SIM_S);
    sim_world_run_for(s->world, 5 * SIM_S);
    assert_int_equal(s->members[2].groups[0].n, mg->n);
    assert_int_equal(s->members[3].groups[0].n, mg->n);
    assert_true(bytes_out(mg) - before < 2 * bytes + bytes / 20);
    scene_free(s);
}

static void groups_share_a_slow_link(void **state)
{
    static struct scene_act acts[100];
    struct scene *s = scene_new(21, 2);
    struct mgroup *mg = scene_leader(s, 0);
    struct mgroup *other = &mg->member->groups[1];
    struct scene_act a;

    assert_true(other->ready);
    slow_down(s, mg);
    for (unsigned i = 0; i < 100; i++) {
        begin(s, &acts[i], mg, 100000);
    }
    for (unsigned i = 0; i < 5; i++) {
        sim_world_run_for(s->world, SIM_S);
        begin(s, &a, other, 100);
        wait_committed(s, &a, SIM_S);
    }
    assert_false(acts[99].ended);
    scene_free(s);
}

static void after_a_link_broke_only_lost_entries_are_sent_again(void **state)
{
    static struct scene_act acts[100];
    struct scene *s = scene_new(22, 1);
    struct mgroup *mg = scene_leader(s, 0);

    slow_down(s, mg);
    for (unsigned i = 0; i < 100; i++) {
        begin(s, &acts[i], mg, 20000);
    }
    for (unsigned i = 0; i < 3; i++) {
        sim_world_run_for(s->world, 700 * SIM_MS);
        sim_net_reset(s->world, s->machines[1], s->machines[2]);
        sim_net_reset(s->world, s->machines[1], s->machines[3]);
    }
    wait_committed(s, &acts[99], 5 * SIM_S);
    sim_world_run_for(s->world, 5 * SIM_S);
    for (uint32_t i = 2; i <= SCENE_NODES; i++) {
        struct group_host_stats stats;
        assert_int_equal(s->members[i].groups[0].n, mg->n);
        group_host_stats(s->members[i].host, &stats);
        print_message("%llu of %llu\n", (unsigned long long)stats.entry_bytes_vain,
                      (unsigned long long)stats.entry_bytes_in);
        assert_true(stats.entry_bytes_vain < 100000);
    }
    scene_free(s);
}

static void act_close(struct env *env, void *data)
{
    struct scene_act *a = data;
    group_close(a->mg->g);
    a->mg->g = NULL;
}

/* With every heartbeat, libraft repeats what is not acknowledged. Here the node can be reached, but has no replica. */
static void a_replica_that_is_gone_is_asked_and_not_fed(void **state)
{
    struct scene *s = scene_new(10, 1);
    struct mgroup *mg = scene_leader(s, 0);
    uint32_t gone = mg->member->node == 1 ? 2 : 1;
    struct scene_act a = {.mg = &s->members[gone].groups[0]};
    struct transport_stats before;
    struct transport_stats after;

    assert_true(sim_node_call(s->machines[gone], act_close, &a));
    for (uint64_t i = 1; i <= 50; i++) {
        scene_put(s, mg, i, 2000);
    }
    sim_world_run_for(s->world, 2 * SIM_S);
    transport_stats(mg->member->transport, &before);
    sim_world_run_for(s->world, 10 * SIM_S);
    transport_stats(mg->member->transport, &after);
    assert_true(after.bytes_out - before.bytes_out < 100 * 1000); /* less than the size of these entries */
    /* When the replica exists again, it gets all entries. */
    sim_node_kill(s->machines[gone], SIM_END_KILL);
    scene_start(s, gone);
    mg = scene_leader(s, gone);
    a.value = mg->n;
    assert_true(sim_world_run_until_true(s->world, scene_has_everything, &a, SCENE_LIMIT));
    scene_free(s);
}

/* What was sent to it is never acknowledged. Others on its node need the link. */
static void a_replica_that_is_gone_does_not_hold_up_others(void **state)
{
    static struct scene_act acts[20];
    struct scene *s = scene_new(23, 2);
    struct mgroup *mg = scene_leader(s, 0);
    struct mgroup *other = &mg->member->groups[1];
    uint32_t gone = mg->member->node == 1 ? 2 : 1;
    struct scene_act a = {.mg = &s->members[gone].groups[0]};

    assert_true(other->ready);
    assert_true(sim_node_call(s->machines[gone], act_close, &a));
    for (unsigned i = 0; i < 20; i++) {
        begin(s, &acts[i], mg, 100000);
    }
    sim_node_kill(s->machines[6 - gone - mg->member->node], SIM_END_KILL);
    for (unsigned i = 0; i < 5; i++) {
        begin(s, &a, other, 100000);
        wait_committed(s, &a, 2 * SIM_S);
    }
    scene_free(s);
}

/* One disk is smaller than the others. Its node always hears its leader, and gets the missing entries when there is
 * room again. */
static void a_follower_whose_disk_is_full_waits_and_catches_up(void **state)
{
    struct scene *s = scene_new(11, 1);
    struct mgroup *mg = scene_leader(s, 0);
    uint32_t small = mg->member->node == 1 ? 2 : 1;
    uint32_t other = 6 - small - mg->member->node;
    static struct scene_act acts[500];
    struct scene_act a = {.mg = &s->members[small].groups[0]};
    uint64_t term = core_term(group_core(mg->g));
    struct group_host_stats stats;
    uint64_t size;

    scene_put(s, mg, 1, 100);
    sim_world_run_for(s->world, 2 * SIM_S);
    size = sim_node_disk_used(s->machines[small]) + (3u << 20);
    sim_node_set_disk_size(s->machines[small], size);
    for (uint64_t i = 2; i <= 900; i++) {
        scene_put(s, mg, i, 50000);
    }
    sim_world_run_for(s->world, 10 * SIM_S);
    assert_true(s->open[small]);
    assert_true(a.mg->n < mg->n);
    group_host_stats(a.mg->member->host, &stats);
    assert_true(stats.entries_refused > 0);
    assert_int_equal(core_term(group_core(mg->g)), term); /* there was no election */
    assert_int_equal(group_full_voter(mg->g), 0);         /* the others are a majority */
    sim_node_set_disk_size(s->machines[other], sim_node_disk_used(s->machines[other]) + (1u << 20));
    for (unsigned i = 0; i < 500 && group_full_voter(mg->g) == 0; i++) {
        begin(s, &acts[i], mg, 50000);
        sim_world_run_for(s->world, 50 * SIM_MS);
    }
    assert_true(group_full_voter(mg->g) == small || group_full_voter(mg->g) == other);
    sim_node_set_disk_size(s->machines[other], 1u << 30);
    sim_node_set_disk_size(s->machines[small], 1u << 30);
    a.value = mg->n;
    assert_true(sim_world_run_until_true(s->world, scene_has_everything, &a, SCENE_LIMIT));
    assert_int_equal(group_full_voter(mg->g), 0);
    scene_free(s);
}

#define REFUSING_GROUPS 4

/* From now on this node refuses batches, but takes commands. */
static void act_fill_log(struct env *env, void *data)
{
    wal_keep_room(((struct member *)data)->wal, UINT64_C(4) << 30, 0);
}

static void act_free_log(struct env *env, void *data)
{
    wal_keep_room(((struct member *)data)->wal, 0, 0);
}

static void act_remove_node_3(struct env *env, void *data)
{
    struct mgroup *mg = data;

    assert_int_equal(group_change(mg->g, CORE_REMOVE, member_replica(mg->number, 3), 3), 0);
}

/* Node 1 leads all groups. In each but group 0, node 3 has refused a batch that is larger than the window. */
static struct scene *scene_with_refused_batches(uint64_t seed)
{
    struct scene *s = scene_new(seed, REFUSING_GROUPS + 1);

    (void)scene_leader(s, 0);
    assert_true(sim_node_call(s->machines[3], act_fill_log, &s->members[3]));
    for (unsigned i = 1; i <= REFUSING_GROUPS; i++) {
        struct scene_act a = {.mg = &s->members[1].groups[i], .value = 1, .size = 200000, .is_batch = true};
        assert_true(sim_node_call(s->machines[1], scene_propose, &a));
        assert_int_equal(a.rv, 0);
        wait_committed(s, &a, SCENE_LIMIT);
    }
    sim_world_run_for(s->world, 5 * SIM_S);
    assert_true(s->members[3].groups[1].n < s->members[1].groups[1].n);
    return s;
}

static void expect_node_3_to_keep_up(struct scene *s)
{
    struct mgroup *mg = &s->members[1].groups[0];

    for (uint64_t i = 1; i <= 10; i++) {
        scene_put(s, mg, i, 50000);
    }
    struct scene_act a = {.mg = &s->members[3].groups[0], .value = mg->n};
    assert_true(sim_world_run_until_true(s->world, scene_has_everything, &a, 400 * SIM_MS));
}

static void full_replicas_do_not_hold_up_others(void **state)
{
    struct scene *s = scene_with_refused_batches(28);

    expect_node_3_to_keep_up(s);
    scene_free(s);
}

/* They have answered since the batches were sent, and never acknowledge them. */
static void full_replicas_that_go_away_leave_nothing_in_the_window(void **state)
{
    for (int removed = 0; removed < 2; removed++) {
        struct scene *s = scene_with_refused_batches(29);

        for (unsigned i = 1; i <= REFUSING_GROUPS; i++) {
            if (removed) {
                assert_true(sim_node_call(s->machines[1], act_remove_node_3, &s->members[1].groups[i]));
            }
            assert_true(sim_node_call(s->machines[3], act_close, &(struct scene_act){.mg = &s->members[3].groups[i]}));
        }
        assert_true(sim_node_call(s->machines[3], act_free_log, &s->members[3]));
        sim_world_run_for(s->world, 10 * SIM_S);
        for (const struct group_window *w = s->members[1].host->windows; w != NULL; w = w->next) {
            assert_int_equal(w->bytes, 0);
        }
        expect_node_3_to_keep_up(s);
        scene_free(s);
    }
}

static void little_is_uncommitted_while_a_nearly_full_follower_is_needed(void **state)
{
    struct scene *s = scene_new(11, 1);
    struct mgroup *mg = scene_leader(s, 0);
    uint32_t small = (mg->member->node % SCENE_NODES) + 1;
    struct scene_act a;

    group_host_space(s->members[small].host, GROUP_SPACE_NEARLY_FULL);
    scene_put(s, mg, 1, 100);
    sim_world_run_for(s->world, SIM_S);
    begin(s, &a, mg, 100000);
    assert_true(group_has_room(mg->g, 1U << 20));
    wait_committed(s, &a, SIM_S);

    sim_node_kill(s->machines[(small % SCENE_NODES) + 1], SIM_END_KILL);
    sim_world_run_for(s->world, 3 * SIM_S);
    begin(s, &a, mg, 100000);
    assert_true(group_has_room(mg->g, 100000));
    assert_false(group_has_room(mg->g, 1U << 20));
    wait_committed(s, &a, SIM_S);
    assert_true(group_has_room(mg->g, 2U << 20));
    scene_free(s);
}

static bool has_failed(void *data)
{
    return ((struct mgroup *)data)->failed != 0;
}

/* With @tail, the copy has entries that were never committed, and more than the real log. */
static void restore_old_copy(bool tail)
{
    static struct scene_act acts[20];
    struct scene *s = scene_new(24, 1);
    struct mgroup *mg = scene_leader(s, 0);
    uint32_t victim = mg->member->node;
    struct scene_act a = {.mg = &s->members[victim].groups[0]};

    scene_put(s, mg, 1, 100);
    sim_net_partition(s->world, 1u << (victim - 1));
    for (unsigned i = 0; i < 20 && tail; i++) {
        begin(s, &acts[i], mg, 100);
    }
    mg = scene_leader(s, victim);
    sim_node_kill(s->machines[victim], SIM_END_KILL);
    sim_node_copy_disk(s->machines[victim]);
    sim_net_heal(s->world);
    scene_start(s, victim);
    scene_put(s, mg, 2, 100);
    sim_world_run_for(s->world, 5 * SIM_S);
    assert_int_equal(a.mg->n, mg->n);

    sim_node_kill(s->machines[victim], SIM_END_KILL);
    sim_node_put_back_copy(s->machines[victim]);
    scene_start(s, victim);
    assert_true(sim_world_run_until_true(s->world, has_failed, a.mg, SCENE_LIMIT));
    assert_int_equal(a.mg->failed, ERR_CORRUPT);
    scene_put(s, mg, 3, 100);

    sim_world_run_for(s->world, 5 * SIM_S);
    sim_node_kill(s->machines[victim], SIM_END_POWER);
    scene_start(s, victim);
    sim_world_run_for(s->world, SIM_S);
    assert_int_equal(s->refused[victim], ERR_CORRUPT); /* it never votes again */
    scene_free(s);
}

static void a_follower_that_has_lost_acknowledged_entries_stops(void **state)
{
    restore_old_copy(false);
    restore_old_copy(true);
}

/* The leader gets a refusal of its first entry from the replica on node @value. */
static void refuse_late(struct env *env, void *data)
{
    struct scene_act *a = data;
    struct core_message m = {.type = CORE_APPEND_RESULT,
                             .from = member_replica(0, (uint32_t)a->value),
                             .to = member_replica(0, a->mg->member->node),
                             .term = a->mg->term,
                             .append_result = {.rejected = 1}};
    uint8_t header[CORE_MESSAGE_ENCODED_MAX];
    size_t size;

    assert_int_equal(core_message_encode(&m, header, sizeof(header), &size), 0);
    group_host_receive(a->mg->member->host, (uint32_t)a->value, group_id(a->mg->g), header, size, NULL, 0);
}

static void late_refusals_stop_nobody(void **state)
{
    struct scene *s = scene_new(25, 1);
    struct mgroup *mg = scene_leader(s, 0);
    struct scene_act a = {.mg = mg, .value = mg->member->node % SCENE_NODES + 1};

    sim_net_slow(s->world, s->machines[mg->member->node], s->machines[a.value], 100 * SIM_MS); /* it is behind */
    for (uint64_t i = 1; i <= 20; i++) {
        scene_put(s, mg, i, 100);
        assert_true(sim_node_call(s->machines[mg->member->node], refuse_late, &a));
        sim_world_run_for(s->world, 30 * SIM_MS);
        if (i % 5 == 0) {
            sim_node_kill(s->machines[a.value], SIM_END_POWER);
            scene_start(s, (uint32_t)a.value);
            sim_world_run_for(s->world, 2 * SIM_S);
        }
    }
    sim_world_run_for(s->world, 5 * SIM_S);
    assert_int_equal(s->members[a.value].groups[0].failed, 0);
    assert_int_equal(s->members[a.value].groups[0].n, mg->n);
    scene_free(s);
}

#define BURST_GROUPS 100

static void propose_in_all_groups(struct env *env, void *data)
{
    for (struct scene_act *a = data; a < (struct scene_act *)data + BURST_GROUPS; a++) {
        if (a->mg != NULL) {
            scene_propose(env, a);
        }
    }
}

/* Small messages of many groups leave together, and are acknowledged together. The link is wide, but long. */
static void the_window_grows_with_small_messages(void **state)
{
    struct scene *s = scene_new(31, BURST_GROUPS);
    uint32_t node = scene_leader(s, 0)->member->node;
    struct scene_act acts[BURST_GROUPS];
    uint64_t took_ms = 0;

    for (uint32_t to = 1; to <= SCENE_NODES; to++) {
        if (to != node) {
            sim_net_slow(s->world, s->machines[node], s->machines[to], 40 * SIM_MS);
        }
    }
    for (unsigned round = 0; round < 4; round++) {
        uint64_t began = sim_world_now(s->world);
        for (unsigned i = 0; i < BURST_GROUPS; i++) {
            struct mgroup *mg = &s->members[node].groups[i];
            acts[i] = (struct scene_act){.mg = mg->ready ? mg : NULL, .value = 1, .size = 4000, .ended = !mg->ready};
        }
        assert_true(sim_node_call(s->machines[node], propose_in_all_groups, acts));
        for (unsigned i = 0; i < BURST_GROUPS; i++) {
            wait_committed(s, &acts[i], SCENE_LIMIT);
        }
        took_ms = (sim_world_now(s->world) - began) / SIM_MS;
        sim_world_run_for(s->world, 100 * SIM_MS);
    }
    assert_in_range(took_ms, 40, 79); /* one round trip */
    scene_free(s);
}

/* Commits 10 entries of 10 KB in a row. Returns how many bytes node 3 has received meanwhile. */
static uint64_t bytes_to_node_3(struct scene *s, struct mgroup *mg)
{
    struct transport_stats before;
    struct transport_stats after;

    transport_stats(s->members[3].transport, &before);
    for (unsigned i = 0; i < 10; i++) {
        scene_put(s, mg, 1, 10000);
    }
    transport_stats(s->members[3].transport, &after);
    return after.bytes_in - before.bytes_in;
}

static void act_hand_over(struct env *env, void *data)
{
    assert_int_equal(group_transfer(((struct mgroup *)data)->g, 2), 0);
}

/* After an election, and after a failed send, the follower may refuse everything. */
static void nothing_follows_a_first_message_until_it_is_acknowledged(void **state)
{
    for (int elected = 0; elected < 2; elected++) {
        struct scene *s = scene_new(26, 1);
        struct mgroup *mg = scene_leader(s, 0);

        scene_put(s, mg, 1, 100);
        sim_world_run_for(s->world, 50 * SIM_MS);
        assert_true(sim_node_call(s->machines[3], act_close, &(struct scene_act){.mg = &s->members[3].groups[0]}));
        mg->member->mute[3] = true;
        scene_put(s, mg, 2, 100);
        mg->member->mute[3] = false;
        if (elected) {
            assert_true(sim_node_call(s->machines[1], act_hand_over, mg));
            mg = scene_leader(s, 1);
        }
        assert_in_range(bytes_to_node_3(s, mg), 0, 15000);
        scene_free(s);
    }
}

static void after_a_new_link_nothing_follows_entries_that_may_be_lost(void **state)
{
    struct scene *s = scene_new(27, 1);
    struct mgroup *mg = scene_leader(s, 0);

    sim_world_run_for(s->world, 500 * SIM_MS);
    scene_put(s, mg, 1, 100);
    sim_world_run_for(s->world, 10 * SIM_MS);
    mg->member->loses[3] = true;
    scene_put(s, mg, 2, 100);
    sim_net_reset(s->world, s->machines[1], s->machines[3]);
    sim_world_run_for(s->world, 300 * SIM_MS);
    mg->member->loses[3] = false;
    (void)bytes_to_node_3(s, mg);
    sim_world_run_for(s->world, 3 * SIM_S);
    assert_int_equal(s->members[3].groups[0].n, mg->n);
    assert_int_equal(scene_stats(s, 3).entry_bytes_vain, 0);
    scene_free(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_slow_link_carries_each_entry_once),
        cmocka_unit_test(groups_share_a_slow_link),
        cmocka_unit_test(the_window_grows_with_small_messages),
        cmocka_unit_test(after_a_link_broke_only_lost_entries_are_sent_again),
        cmocka_unit_test(a_replica_that_is_gone_is_asked_and_not_fed),
        cmocka_unit_test(a_replica_that_is_gone_does_not_hold_up_others),
        cmocka_unit_test(a_follower_whose_disk_is_full_waits_and_catches_up),
        cmocka_unit_test(full_replicas_do_not_hold_up_others),
        cmocka_unit_test(full_replicas_that_go_away_leave_nothing_in_the_window),
        cmocka_unit_test(little_is_uncommitted_while_a_nearly_full_follower_is_needed),
        cmocka_unit_test(a_follower_that_has_lost_acknowledged_entries_stops),
        cmocka_unit_test(late_refusals_stop_nobody),
        cmocka_unit_test(nothing_follows_a_first_message_until_it_is_acknowledged),
        cmocka_unit_test(after_a_new_link_nothing_follows_entries_that_may_be_lost),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
