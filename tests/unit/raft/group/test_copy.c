/* The throttle of bulk copies, in the simulated world. Node 1 leads, and node 3 has missed much. */
#include "proto/base/cursor.h"
#include "raft/group/copy/copy_internal.h"
#include "tests/unit/raft/group/scene.h"

#define ENTRY_BYTES 10000
#define RATE (10 * ENTRY_BYTES)
#define TAIL_ENTRIES 50
#define MISSED 150 /* entries of each group: 10 s at the rate, and the tail */

static size_t lacks(struct scene *s, unsigned group)
{
    return s->members[1].groups[group].n - s->members[3].groups[group].n;
}

static void miss(struct scene *s, unsigned entries)
{
    sim_node_kill(s->machines[3], SIM_END_KILL);
    for (unsigned i = 0; i < s->n_groups * entries; i++) {
        scene_put(s, &s->members[1].groups[i % s->n_groups], i + 1, ENTRY_BYTES);
    }
    sim_world_run_for(s->world, SIM_S);
    scene_start(s, 3);
}

static struct scene *far_behind(uint64_t seed, unsigned n_groups)
{
    struct scene *s = scene_new(seed, n_groups);

    assert_int_equal(scene_leader(s, 0)->member->node, 1);
    group_throttle_set(&s->members[1].throttle, RATE, TAIL_ENTRIES * ENTRY_BYTES);
    miss(s, MISSED);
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

/* From now on this node refuses batches, but takes commands. */
static void fill_log(struct env *env, void *data)
{
    wal_keep_room(((struct member *)data)->wal, UINT64_C(4) << 30, 0);
}

/* Node 3 refuses the copies of groups 0 and 1. After them, node 2 needs one of group 2. */
static void copies_that_are_refused_let_others_pass(void **state)
{
    struct scene *s = scene_new(30, 3);
    struct member *leader = scene_leader(s, 0)->member;

    assert_int_equal(leader->node, 1);
    group_throttle_set(&leader->throttle, RATE, TAIL_ENTRIES * ENTRY_BYTES);
    assert_true(sim_node_call(s->machines[3], fill_log, &s->members[3]));
    for (unsigned i = 0; i < 2 * MISSED; i++) {
        struct scene_act a = {.mg = &leader->groups[i % 2], .value = i + 1, .size = ENTRY_BYTES, .is_batch = true};
        assert_true(sim_node_call(s->machines[1], scene_propose, &a));
        assert_true(sim_world_run_until_true(s->world, scene_act_ended, &a, SCENE_LIMIT));
    }
    sim_world_run_for(s->world, SIM_S);
    sim_node_kill(s->machines[2], SIM_END_KILL);
    for (unsigned i = 0; i < MISSED; i++) {
        scene_put(s, &leader->groups[2], i + 1, ENTRY_BYTES);
    }
    sim_world_run_for(s->world, SIM_S);
    scene_start(s, 2);
    sim_world_run_for(s->world, 5 * SIM_S);
    assert_true(lacks(s, 0) >= MISSED && lacks(s, 1) >= MISSED);
    assert_in_range(leader->groups[2].n - s->members[2].groups[2].n, 1, MISSED - 20);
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

/* ---- rebuilds ---------------------------------------------------------------------------------------------------- */

/* At the throttle's rate, the copy would take days. */
static struct scene *rebuilding(uint64_t seed, unsigned n_groups, unsigned missed)
{
    struct scene *s = scene_new(seed, n_groups);

    assert_int_equal(scene_leader(s, 0)->member->node, 1);
    miss(s, missed);
    for (uint32_t node = 1; node <= 2; node++) {
        group_throttle_set(&s->members[node].throttle, 1, ENTRY_BYTES);
        s->members[node].throttle.spares_repairs = true;
    }
    return s;
}

static void wait_for(struct scene *s, unsigned group, size_t entries)
{
    struct scene_act a = {.mg = &s->members[3].groups[group], .value = entries};

    assert_true(sim_world_run_until_true(s->world, scene_has_everything, &a, 10 * SIM_S));
}

static void ends_like(struct scene *s, uint32_t node)
{
    const struct mgroup *whole = &s->members[node].groups[0];
    size_t n = whole->n;

    wait_for(s, 0, n);
    assert_memory_equal(s->members[3].groups[0].applied, whole->applied, n * sizeof(*whole->applied));
}

static void a_follower_sends_a_rebuild_unless_it_has_a_throttle(void **state)
{
    for (int helps = 0; helps < 2; helps++) {
        struct scene *s = rebuilding(7, 1, 400);

        s->members[2].throttle.spares_repairs = helps;
        ends_like(s, 1);
        assert_in_range(scene_stats(s, 2).relayed_bytes / ENTRY_BYTES, helps * 200, helps * 400);
        assert_in_range(scene_stats(s, 3).entry_bytes_in / ENTRY_BYTES, 400, 450);
        scene_free(s);
    }
}

static void a_rebuild_goes_on_whoever_dies(void **state)
{
    for (unsigned i = 0; i < 9; i++) {
        struct scene *s = rebuilding(10 + i, 1, 400);
        uint32_t victim = 1 + i % 3;

        wait_for(s, 0, 120 + 15 * i);
        assert_true(scene_stats(s, 2).relayed_bytes > 0 && lacks(s, 0) > 100);
        sim_node_kill(s->machines[victim], SIM_END_KILL);
        sim_world_run_for(s->world, SIM_MS);
        if (victim == 3) {
            scene_start(s, 3);
            sim_world_run_for(s->world, SIM_S);
        }
        ends_like(s, victim == 1 ? 2 : 1);
        assert_in_range(scene_stats(s, 3).entry_bytes_in / ENTRY_BYTES, 100,
                        victim == 3 ? 350 : 500); /* not all again */
        scene_free(s);
    }
}

static void rebuilds_pass_through_the_files_together(void **state)
{
    struct scene *s = rebuilding(1, 20, 200); /* ten files */
    struct sim_disk_knobs *disk = sim_node_disk_knobs(s->machines[3]);
    unsigned near = 0;

    /* The leaders notice the node's return one after another. On a fast disk, the first would be done by then. */
    disk->sync_min_ns = disk->sync_max_ns = 100 * SIM_MS;
    s->members[2].throttle.spares_repairs = false;
    while (scene_stats(s, 1).copied_bytes < 20 * 100 * ENTRY_BYTES) {
        assert_true(sim_world_now(s->world) < 600 * SIM_S);
        sim_world_run_for(s->world, SIM_MS);
    }
    for (unsigned i = 0; i < 20; i++) {
        assert_in_range(lacks(s, i), 0, 150);
        near += lacks(s, i) >= 50;
    }
    assert_in_range(near, 16, 20);
    scene_free(s);
}

struct relayed {
    struct scene *scene;
    uint8_t bytes[64];
    size_t size;
};

static void deliver(struct env *env, void *data)
{
    struct relayed *r = data;

    group_host_receive(r->scene->members[2].host, 1, 1, r->bytes, r->size, NULL, 0);
}

/* Whether node 2 has sent entries because of this message. */
static bool is_served(struct relayed r)
{
    uint64_t before = scene_stats(r.scene, 2).relayed_bytes;

    assert_true(sim_node_call(r.scene->machines[2], deliver, &r));
    sim_world_run_for(r.scene->world, 50 * SIM_MS);
    return scene_stats(r.scene, 2).relayed_bytes > before;
}

static void a_source_sends_only_entries_that_the_leader_has_too(void **state)
{
    struct relayed ask = {.scene = rebuilding(9, 1, 20), .bytes = {RELAY_FORMAT, 1}, .size = 64};
    uint64_t term = core_term(group_core(ask.scene->members[1].groups[0].g));
    uint64_t fields[] = {member_replica(0, 1), member_replica(0, 2), member_replica(0, 3), term, 10, term, term};
    struct writer w;

    writer_init(&w, ask.bytes + 4, 60);
    writer_u32(&w, 2);
    for (unsigned i = 0; i < 7; i++) {
        writer_u64(&w, fields[i]);
    }
    ends_like(ask.scene, 1);
    assert_true(is_served(ask));
    for (size_t at = 1; at < ask.size; at++) {
        bool is_checked_here = at == 1 || at / 4 == 1 || at / 8 == 2 || at / 8 == 3 || at / 8 == 5 || at / 8 == 7;
        struct relayed bad = ask;

        bad.bytes[at] ^= 0xc0;
        assert_false(is_served(bad) && is_checked_here);
        bad.size = at;
        assert_false(is_served(bad));
    }
    scene_put(ask.scene, &ask.scene->members[1].groups[0], 1, 100);
    ends_like(ask.scene, 1);
    scene_free(ask.scene);
}

/* The leader gets an acknowledgement of the first entry of the piece that node 2 relays. */
static void acknowledge_a_part(struct env *env, void *data)
{
    struct mgroup *mg = data;
    struct core_message m = {.type = CORE_APPEND_RESULT,
                             .version = 2,
                             .from = member_replica(0, 3),
                             .to = member_replica(0, 1),
                             .term = mg->term};
    uint8_t header[CORE_MESSAGE_ENCODED_MAX];
    size_t size;

    assert_int_equal(core_match(group_core(mg->g), m.from, &m.append_result.last), 0);
    m.append_result.last++;
    assert_int_equal(core_message_encode(&m, header, sizeof(header), &size), 0);
    group_host_receive(mg->member->host, 3, group_id(mg->g), header, size, NULL, 0);
}

static bool has_relayed(void *scene)
{
    return scene_stats(scene, 2).relayed_bytes > 0;
}

/* While the piece is on its way, a part of it is acknowledged, or the rebuild ends. */
static void a_relayed_piece_is_not_sent_again(void **state)
{
    for (int ends = 0; ends < 2; ends++) {
        struct scene *s = rebuilding(7, 1, 400);

        assert_true(sim_world_run_until_true(s->world, has_relayed, s, SCENE_LIMIT));
        if (ends) {
            group_throttle_set(&s->members[1].throttle, 0, ENTRY_BYTES);
        }
        assert_true(sim_node_call(s->machines[1], acknowledge_a_part, &s->members[1].groups[0]));
        ends_like(s, 1);
        sim_world_run_for(s->world, SIM_S);
        assert_int_equal(scene_stats(s, 3).entry_bytes_vain, 0);
        scene_free(s);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_copy_keeps_to_the_rate_but_its_tail_does_not),
        cmocka_unit_test(copies_share_the_rate_and_few_run_at_a_time),
        cmocka_unit_test(copies_that_are_refused_let_others_pass),
        cmocka_unit_test(a_voter_catches_up_although_more_arrives_than_the_rate),
        cmocka_unit_test(a_voter_that_the_majority_needs_is_not_throttled),
        cmocka_unit_test(a_voter_that_is_far_behind_gets_no_leadership),
        cmocka_unit_test(a_higher_rate_counts_at_once),
        cmocka_unit_test(a_follower_sends_a_rebuild_unless_it_has_a_throttle),
        cmocka_unit_test(a_rebuild_goes_on_whoever_dies),
        cmocka_unit_test(rebuilds_pass_through_the_files_together),
        cmocka_unit_test(a_source_sends_only_entries_that_the_leader_has_too),
        cmocka_unit_test(a_relayed_piece_is_not_sent_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
