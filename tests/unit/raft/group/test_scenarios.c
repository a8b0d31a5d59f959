/* Single scenarios in virtual time: a stalled node, a network partition, a dead leader, a damaged byte. */
#include "tests/unit/raft/group/scene.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "raft/group/limits.h"

static void act_passed(struct group_barrier *b, int status)
{
    struct scene_act *a = container_of(b, struct scene_act, b);
    a->ended = true;
    a->status = status;
}

static void act_barrier(struct env *env, void *data)
{
    struct scene_act *a = data;
    a->b.done = act_passed;
    a->rv = group_barrier(a->mg->g, &a->b);
}

static void act_confirmed(struct env *env, void *data)
{
    struct scene_act *a = data;
    a->answer = group_confirmed(a->mg->g);
}

static bool is_confirmed(struct scene *s, struct mgroup *mg)
{
    struct scene_act a = {.mg = mg};
    assert_true(sim_node_call(s->machines[mg->member->node], act_confirmed, &a));
    return a.answer;
}

static int pass_barrier(struct scene *s, struct mgroup *mg)
{
    struct scene_act a = {.mg = mg};
    assert_true(sim_node_call(s->machines[mg->member->node], act_barrier, &a));
    if (a.rv != 0) {
        return a.rv;
    }
    assert_true(sim_world_run_until_true(s->world, scene_act_ended, &a, SCENE_LIMIT));
    return a.status;
}

struct timed_proposal {
    struct scene_act act;
    struct sim_node *machine;
    int64_t proposed_ms;
};

static void propose_and_set_the_clock_back(struct env *env, void *data)
{
    struct timed_proposal *t = data;

    t->proposed_ms = group_entry_time(t->act.mg->g);
    scene_propose(env, &t->act);
    sim_node_set_clock(t->machine, sim_node_clock_offset_ms(t->machine) - 500, 0);
}

/* Otherwise the log would show that retention has deleted records before their time. */
static void an_entry_is_not_older_than_its_proposal(void **state)
{
    struct scene *s = scene_new(1, 1);
    struct mgroup *mg = scene_leader(s, 0);
    struct timed_proposal t = {.act = {.mg = mg, .value = 7, .size = 64}, .machine = s->machines[mg->member->node]};

    sim_world_run_for(s->world, SIM_S);
    assert_true(sim_node_call(t.machine, propose_and_set_the_clock_back, &t));
    assert_int_equal(t.act.rv, 0);
    assert_true(sim_world_run_until_true(s->world, scene_act_ended, &t.act, SCENE_LIMIT));
    assert_int_equal(mg->applied[mg->n - 1].value, 7);
    assert_int_equal(mg->applied[mg->n - 1].time_ms, t.proposed_ms);
    scene_free(s);
}

static void a_leader_that_stood_still_is_not_confirmed_until_a_barrier(void **state)
{
    struct scene *s = scene_new(1, 1);
    struct mgroup *mg = scene_leader(s, 0);

    scene_put(s, mg, 1, 100);
    sim_world_run_for(s->world, SIM_S); /* the nodes have to hear each other */
    assert_true(is_confirmed(s, mg));
    sim_node_pause(s->machines[mg->member->node]);
    sim_world_run_for(s->world, 500 * SIM_MS);
    sim_node_resume(s->machines[mg->member->node]);
    assert_false(is_confirmed(s, mg));         /* the call comes before the leader's own timer has noticed the stall */
    sim_world_run_for(s->world, 300 * SIM_MS); /* the nodes hear each other again */
    assert_false(is_confirmed(s, mg));
    assert_int_equal(pass_barrier(s, mg), 0);
    assert_true(is_confirmed(s, mg));
    scene_free(s);
}

static void a_leader_that_slept_through_an_election_learns_it(void **state)
{
    struct scene *s = scene_new(2, 1);
    struct mgroup *old = scene_leader(s, 0);
    struct mgroup *mg;

    scene_put(s, old, 1, 100);
    sim_node_pause(s->machines[old->member->node]);
    mg = scene_leader(s, old->member->node);
    scene_put(s, mg, 2, 100);
    sim_node_resume(s->machines[old->member->node]);
    assert_false(is_confirmed(s, old));
    assert_int_not_equal(pass_barrier(s, old), 0);
    sim_world_run_for(s->world, 2 * SIM_S);
    assert_false(old->leading);
    assert_int_equal(old->n, mg->n);
    scene_free(s);
}

static void a_short_stall_of_a_follower_starts_no_election(void **state)
{
    struct scene *s = scene_new(3, 1);
    struct mgroup *mg = scene_leader(s, 0);
    uint64_t term = mg->term;

    scene_put(s, mg, 1, 100);
    for (uint32_t i = 1; i <= SCENE_NODES; i++) {
        if (i != mg->member->node) {
            sim_node_pause(s->machines[i]);
            sim_world_run_for(s->world, 5 * SIM_S); /* heartbeats wait in its socket */
            sim_node_resume(s->machines[i]);
            sim_world_run_for(s->world, 2 * SIM_S);
        }
    }
    assert_true(mg->ready);
    assert_int_equal(mg->term, term);
    scene_free(s);
}

/* Returns how long the groups were without a leader. All of them had the same one. */
static uint64_t kill_leader(uint64_t seed)
{
    struct scene *s = scene_new(seed, 1);
    struct mgroup *mg = scene_leader(s, 0);
    struct scene_act last = {.mg = mg, .value = 2, .size = 100};
    uint32_t node = mg->member->node;
    uint64_t begin;

    scene_put(s, mg, 1, 100);
    sim_world_run_for(s->world, SIM_S);
    assert_true(sim_node_call(s->machines[node], scene_propose, &last)); /* perhaps only one of the others has it */
    begin = sim_world_now(s->world);
    sim_node_kill(s->machines[node], SIM_END_KILL);
    scene_put(s, scene_leader(s, node), 3, 100);
    begin = sim_world_now(s->world) - begin;
    scene_free(s);
    return begin;
}

static void followers_of_a_dead_leader_elect_another_at_once(void **state)
{
    unsigned quick = 0;
    for (uint64_t seed = 100; seed < 120; seed++) {
        quick += kill_leader(seed) < 300 * SIM_MS; /* the shortest election timeout is 800 ms */
    }
    assert_true(quick >= 18); /* if all connections end with resets, a death is not sure */
}

static void a_cut_off_leader_passes_no_barrier_and_steps_down(void **state)
{
    struct scene *s = scene_new(4, 1);
    struct mgroup *old = scene_leader(s, 0);
    struct mgroup *mg;
    uint64_t begin;

    scene_put(s, old, 1, 100);
    sim_net_partition(s->world, 1u << (old->member->node - 1));
    begin = sim_world_now(s->world);
    assert_int_not_equal(pass_barrier(s, old), 0);
    assert_true(sim_world_now(s->world) - begin < 3 * SIM_S);
    mg = scene_leader(s, old->member->node);
    scene_put(s, mg, 2, 100);
    sim_net_heal(s->world);
    sim_world_run_for(s->world, 5 * SIM_S);
    assert_true(mg->ready);
    assert_int_equal(old->n, mg->n);
    scene_free(s);
}

static void a_cut_off_leader_is_not_confirmed_when_others_may_elect_another(void **state)
{
    struct scene *s = scene_new(13, 1);
    struct mgroup *old = scene_leader(s, 0);

    scene_put(s, old, 1, 100);
    sim_world_run_for(s->world, SIM_S);
    assert_true(is_confirmed(s, old));
    sim_net_partition(s->world, 1u << (old->member->node - 1));
    sim_world_run_for(s->world, 500 * SIM_MS); /* it did not stand still, and has not stepped down yet */
    assert_true(old->ready);
    assert_false(is_confirmed(s, old));
    scene_free(s);
}

static int compare(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a;
    uint64_t y = *(const uint64_t *)b;
    return (x > y) - (x < y);
}

/* I5: writes are accepted within 2 s of a leader's death, for 99 of 100. */
static void another_leads_soon_after_a_death(void **state)
{
    enum { RUNS = 200 };
    static uint64_t took[RUNS];

    for (unsigned i = 0; i < RUNS; i++) {
        struct scene *s = scene_new(1000 + i, 1);
        struct mgroup *mg = scene_leader(s, 0);
        uint32_t old = mg->member->node;
        uint64_t begin;
        scene_put(s, mg, 1, 100);
        sim_world_run_for(s->world, (i % 10) * 37 * SIM_MS);
        begin = sim_world_now(s->world);
        sim_node_kill(s->machines[old], i % 2 == 0 ? SIM_END_KILL : SIM_END_POWER);
        mg = scene_leader(s, old);
        scene_put(s, mg, 2, 100);
        took[i] = sim_world_now(s->world) - begin;
        scene_free(s);
    }
    qsort(took, RUNS, sizeof(took[0]), compare);
    print_message("failover: p50 %.0f ms, p99 %.0f ms, max %.0f ms\n", (double)took[RUNS / 2] / 1e6,
                  (double)took[RUNS * 99 / 100 - 1] / 1e6, (double)took[RUNS - 1] / 1e6);
    assert_true(took[RUNS * 99 / 100 - 1] < 2 * SIM_S);
}

/* In each tick, the messages of all groups between two nodes share one frame. */
static void heartbeats_of_many_groups_share_frames(void **state)
{
    struct scene *s = scene_new(5, MEMBER_GROUPS_MAX);
    struct transport_stats before, after;

    (void)scene_leader(s, 0);
    transport_stats(s->members[1].transport, &before);
    sim_world_run_for(s->world, SIM_S); /* after two seconds without work they send none */
    transport_stats(s->members[1].transport, &after);
    /* Two peers, at most 20 ticks per second, requests and answers; and pings. */
    assert_true(after.frames_out - before.frames_out < 2 * (20 * 2 + 20));
    assert_true(after.messages_out - before.messages_out > MEMBER_GROUPS_MAX * 3);
    scene_free(s);
}

struct find {
    struct sim_node *machine;
    const uint8_t *needle;
    size_t size;
    unsigned flipped;
};

static void flip_in_file(void *data, const char *name)
{
    struct find *f = data;
    char path[256];
    uint64_t size;
    uint8_t *bytes;

    snprintf(path, sizeof(path), "/data/%s", name);
    size = sim_node_file_size(f->machine, path);
    bytes = malloc(size + 1);
    assert_non_null(bytes);
    size = sim_node_file_peek(f->machine, path, 0, bytes, size);
    for (uint64_t at = 0; at + f->size <= size; at++) {
        if (memcmp(bytes + at, f->needle, f->size) == 0) {
            assert_true(sim_node_flip_bit(f->machine, path, at + f->size / 2, 3));
            f->flipped++;
        }
    }
    free(bytes);
}

/* Damages the payload of value @value on the machine's disk. */
static void rot(struct scene *s, uint32_t node, uint64_t value, uint32_t size)
{
    uint8_t needle[64];
    struct find f = {.machine = s->machines[node], .needle = needle, .size = sizeof(needle)};

    assert_true(size >= sizeof(needle));
    memset(needle, (int)(value & 0xff), sizeof(needle));
    memcpy(needle, &value, sizeof(value));
    assert_true(sim_node_list(s->machines[node], "/data", flip_in_file, &f));
    assert_true(f.flipped > 0);
}

static uint64_t entries_repaired(const struct mgroup *mg)
{
    struct group_host_stats stats;

    group_host_stats(mg->member->host, &stats);
    return stats.entries_repaired;
}

static void a_rotten_entry_met_while_running_is_repaired(void **state)
{
    struct scene *s = scene_new(7, 1);
    struct mgroup *mg;
    struct scene_act victim = {.value = 30};
    uint32_t behind;

    s->cache_bytes = 1; /* from the next start on */
    mg = scene_leader(s, 0);
    for (uint64_t i = 1; i <= 30; i++) {
        scene_put(s, mg, i, 500);
    }
    behind = mg->member->node == 1 ? 2 : 1;
    sim_world_run_for(s->world, SIM_S);
    /* The follower starts with an empty cache, and the byte is damaged before the follower has applied it. */
    sim_node_kill(s->machines[behind], SIM_END_KILL);
    scene_start(s, behind);
    sim_world_run_for(s->world, 0);
    while (!s->open[behind]) {
        assert_true(sim_world_step(s->world));
    }
    assert_int_equal(s->refused[behind], 0);
    rot(s, behind, 7, 500);
    victim.mg = &s->members[behind].groups[0];
    assert_true(sim_world_run_until_true(s->world, scene_has_everything, &victim, SCENE_LIMIT));
    assert_int_equal(victim.mg->failed, 0);
    assert_int_equal(entries_repaired(victim.mg), 1);
    mg = scene_leader(s, behind);
    scene_put(s, mg, 31, 100);
    scene_free(s);
}

static void a_rotten_entry_met_at_start_is_not_resumed(void **state)
{
    struct scene *s = scene_new(8, 1);
    struct mgroup *mg = scene_leader(s, 0);
    uint32_t behind;

    for (uint64_t i = 1; i <= 30; i++) {
        scene_put(s, mg, i, 500);
    }
    behind = mg->member->node == 1 ? 2 : 1;
    sim_world_run_for(s->world, SIM_S);
    sim_node_kill(s->machines[behind], SIM_END_KILL);
    rot(s, behind, 7, 500);
    scene_start(s, behind);
    sim_world_run_for(s->world, SIM_S);
    assert_int_equal(s->refused[behind], ERR_CORRUPT);
    mg = scene_leader(s, behind);
    scene_put(s, mg, 31, 100);
    scene_free(s);
}

static void act_strangers(struct env *env, void *data)
{
    struct scene_act *a = data;
    struct core_message m = {.type = CORE_VOTE_RESULT, .version = 2, .to = member_replica(0, a->mg->member->node), .term = 1};
    uint8_t header[CORE_MESSAGE_ENCODED_MAX];
    size_t size;

    for (uint64_t i = 0; i < 100; i++) {
        m.from = 1000000 + i;
        assert_int_equal(core_message_encode(&m, header, sizeof(header), &size), 0);
        group_host_receive(a->mg->member->host, 2, 1, header, size, NULL, 0);
    }
}

/* These replicas send messages first, and use up the places that a group has for its peers. */
static void replicas_that_are_no_members_do_not_crowd_members_out(void **state)
{
    struct scene *s = scene_new(9, 1);
    struct mgroup *mg = scene_leader(s, 0);
    uint32_t behind = mg->member->node == 1 ? 2 : 1;
    struct scene_act a = {.mg = &s->members[behind].groups[0]};

    sim_node_kill(s->machines[behind], SIM_END_KILL);
    scene_put(s, mg, 1, 100);
    scene_start(s, behind);
    while (!s->open[behind] || group_core(a.mg->g) == NULL) {
        assert_true(sim_world_step(s->world));
    }
    assert_true(sim_node_call(s->machines[behind], act_strangers, &a));
    mg = scene_leader(s, behind);
    sim_node_kill(s->machines[6 - behind - mg->member->node], SIM_END_KILL);
    scene_put(s, mg, 2, 100); /* its word is needed */
    scene_free(s);
}

/* The follower has an empty cache and much to apply. Then its disk fails all reads for @bad_ns. */
static struct mgroup *read_with_a_bad_disk(struct scene *s, uint64_t bad_ns)
{
    struct mgroup *mg;
    struct scene_act a;
    uint32_t behind;

    s->cache_bytes = 1; /* from the next start on */
    mg = scene_leader(s, 0);
    for (uint64_t i = 1; i <= 30; i++) {
        scene_put(s, mg, i, 500);
    }
    behind = mg->member->node == 1 ? 2 : 1;
    a = (struct scene_act){.mg = &s->members[behind].groups[0]};
    sim_node_kill(s->machines[behind], SIM_END_KILL);
    scene_start(s, behind);
    while (!s->open[behind] || group_core(a.mg->g) == NULL) {
        assert_true(sim_world_step(s->world));
    }
    assert_true(a.mg->n < 30);
    sim_node_disk_knobs(s->machines[behind])->read_error_ppm = 1000000;
    sim_world_run_for(s->world, bad_ns);
    sim_node_disk_knobs(s->machines[behind])->read_error_ppm = 0;
    return a.mg;
}

static void a_read_that_the_disk_fails_is_tried_again(void **state)
{
    struct scene *s = scene_new(11, 1);
    struct scene_act a = {.mg = read_with_a_bad_disk(s, 500 * SIM_MS), .value = 31};

    assert_true(a.mg->n < 30);
    assert_int_equal(a.mg->failed, 0);
    assert_true(sim_world_run_until_true(s->world, scene_has_everything, &a, SCENE_LIMIT));
    scene_free(s);
}

static void a_place_that_stays_unreadable_counts_as_corrupt(void **state)
{
    struct scene *s = scene_new(12, 1);
    const struct mgroup *mg = read_with_a_bad_disk(s, 5 * SIM_S);

    assert_true(entries_repaired(mg) > 0);
    scene_free(s);
}

static void act_all_in_sync(struct env *env, void *data)
{
    struct scene_act *a = data;
    struct group_health health;

    group_health(a->mg->g, &health);
    a->answer = health.n_level == SCENE_NODES;
}

static void a_new_leader_gives_its_followers_time_to_answer(void **state)
{
    struct scene *s = scene_new(1, 1);
    struct scene_act a = {.mg = scene_leader(s, 0)};
    uint32_t old = a.mg->member->node;

    scene_put(s, a.mg, 1, 100);
    sim_node_kill(s->machines[old], SIM_END_KILL);
    a.mg = scene_leader(s, old);
    assert_true(sim_node_call(s->machines[a.mg->member->node], act_all_in_sync, &a));
    assert_true(a.answer);
    sim_world_run_for(s->world, GROUP_BEHIND_MS * SIM_MS);
    assert_true(sim_node_call(s->machines[a.mg->member->node], act_all_in_sync, &a));
    assert_false(a.answer);
    scene_free(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_leader_that_stood_still_is_not_confirmed_until_a_barrier),
        cmocka_unit_test(a_leader_that_slept_through_an_election_learns_it),
        cmocka_unit_test(a_short_stall_of_a_follower_starts_no_election),
        cmocka_unit_test(followers_of_a_dead_leader_elect_another_at_once),
        cmocka_unit_test(a_cut_off_leader_passes_no_barrier_and_steps_down),
        cmocka_unit_test(a_cut_off_leader_is_not_confirmed_when_others_may_elect_another),
        cmocka_unit_test(another_leads_soon_after_a_death),
        cmocka_unit_test(an_entry_is_not_older_than_its_proposal),
        cmocka_unit_test(a_new_leader_gives_its_followers_time_to_answer),
        cmocka_unit_test(heartbeats_of_many_groups_share_frames),
        cmocka_unit_test(a_rotten_entry_met_while_running_is_repaired),
        cmocka_unit_test(a_rotten_entry_met_at_start_is_not_resumed),
        cmocka_unit_test(replicas_that_are_no_members_do_not_crowd_members_out),
        cmocka_unit_test(a_read_that_the_disk_fails_is_tried_again),
        cmocka_unit_test(a_place_that_stays_unreadable_counts_as_corrupt),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
