/* Groups without work sleep, and their followers go by the leader's node. In virtual time. */
#include "raft/group/internal.h"
#include "tests/unit/raft/group/scene.h"

#define SETTLE (6 * SIM_S) /* a group without work sleeps by then */

static bool all_sleep(void *data)
{
    struct scene *s = data;
    for (uint32_t i = 1; i <= SCENE_NODES; i++) {
        for (unsigned k = 0; k < s->n_groups && s->open[i]; k++) {
            struct group_info info;
            if (s->members[i].groups[k].g == NULL) {
                return false;
            }
            group_info(s->members[i].groups[k].g, &info);
            if (!info.asleep) {
                return false;
            }
        }
    }
    return true;
}

static void wait_asleep(struct scene *s)
{
    assert_true(sim_world_run_until_true(s->world, all_sleep, s, SCENE_LIMIT));
}

/* All sleep. Returns the leader of group 0. */
static struct mgroup *asleep(struct scene *s)
{
    struct mgroup *mg = scene_leader(s, 0);

    scene_put(s, mg, 1, 100);
    wait_asleep(s);
    return mg;
}

static uint64_t sum_of_terms(struct scene *s)
{
    uint64_t sum = 0;
    for (uint32_t i = 1; i <= SCENE_NODES; i++) {
        for (unsigned k = 0; k < s->n_groups; k++) {
            struct group_info info;
            group_info(s->members[i].groups[k].g, &info);
            sum += info.term;
        }
    }
    return sum;
}

static void groups_without_work_send_nothing(void **state)
{
    struct scene *s = scene_new(1, MEMBER_GROUPS_MAX);
    struct mgroup *mg = asleep(s);
    struct group_host_stats before, after;
    uint64_t begin;

    group_host_stats(mg->member->host, &before);
    sim_world_run_for(s->world, 60 * SIM_S);
    group_host_stats(mg->member->host, &after);
    assert_int_equal(after.messages_out, before.messages_out);
    begin = sim_world_now(s->world);
    scene_put(s, mg, 2, 100); /* it wakes at once */
    assert_true(sim_world_now(s->world) - begin < 50 * SIM_MS);
    wait_asleep(s);
    scene_free(s);
}

static void the_death_of_a_sleeping_leader_is_noticed(void **state)
{
    for (unsigned i = 0; i < 20; i++) {
        struct scene *s = scene_new(20 + i, 8);
        struct mgroup *old = asleep(s);
        uint32_t node = old->member->node;
        uint64_t begin = sim_world_now(s->world);
        sim_node_kill(s->machines[node], i % 2 == 0 ? SIM_END_KILL : SIM_END_POWER);
        scene_put(s, scene_leader(s, node), 2, 100);
        assert_true(sim_world_now(s->world) - begin < 1500 * SIM_MS);
        wait_asleep(s); /* the two others do */
        scene_free(s);
    }
}

static void a_follower_that_starts_again_disturbs_nobody(void **state)
{
    for (unsigned i = 0; i < 10; i++) {
        struct scene *s = scene_new(50 + i, 4);
        struct mgroup *mg = asleep(s);
        uint32_t node = mg->member->node % SCENE_NODES + 1;
        uint64_t term = mg->term;
        for (unsigned k = 0; k < s->n_groups; k++) {
            if (s->members[node].groups[k].leading) {
                node = 0; /* it leads something: another seed */
                break;
            }
        }
        if (node != 0) {
            sim_node_kill(s->machines[node], i % 2 == 0 ? SIM_END_KILL : SIM_END_POWER);
            sim_world_run_for(s->world, i % 3 * SIM_S);
            scene_start(s, node);
            sim_world_run_for(s->world, SETTLE);
            assert_true(mg->ready);
            assert_int_equal(mg->term, term);
            wait_asleep(s);
        }
        scene_free(s);
    }
}

/* It lives again before anybody has missed it. */
static void a_leader_that_starts_again_at_once_has_a_successor(void **state)
{
    for (unsigned i = 0; i < 10; i++) {
        struct scene *s = scene_new(70 + i, 4);
        struct mgroup *old = asleep(s);
        uint32_t node = old->member->node;
        uint64_t begin = sim_world_now(s->world);
        sim_node_kill(s->machines[node], i % 2 == 0 ? SIM_END_KILL : SIM_END_POWER);
        scene_start(s, node);
        scene_put(s, scene_leader(s, 0), 2, 100);
        assert_true(sim_world_now(s->world) - begin < 3 * SIM_S);
        wait_asleep(s);
        scene_free(s);
    }
}

static void a_leader_that_fails_on_a_living_node_has_a_successor(void **state)
{
    struct scene *s = scene_new(90, 1);
    struct mgroup *old = asleep(s);
    struct scene_act a = {.mg = old, .value = 2, .size = 100};
    uint64_t begin = sim_world_now(s->world);

    old->fail_on_value = 2;
    assert_true(sim_node_call(s->machines[old->member->node], scene_propose, &a));
    assert_int_equal(a.rv, 0);
    scene_put(s, scene_leader(s, old->member->node), 3, 100);
    assert_true(sim_world_now(s->world) - begin < SIM_S);
    scene_free(s);
}

/* The machine of the leader is busy: its node lives, but what its groups say is late. */
static void a_busy_leader_stays(void **state)
{
    struct scene *s = scene_new(92, 1);
    struct mgroup *mg = scene_leader(s, 0);
    uint64_t term = mg->term;

    scene_put(s, mg, 1, 100);
    sim_world_run_for(s->world, SIM_S);
    for (uint32_t i = 1; i <= SCENE_NODES; i++) {
        mg->member->mute[i] = true;
    }
    sim_world_run_for(s->world, 3 * SIM_S); /* longer than any election timeout */
    for (uint32_t i = 1; i <= SCENE_NODES; i++) {
        mg->member->mute[i] = false;
    }
    sim_world_run_for(s->world, 3 * SIM_S);
    assert_true(mg->ready);
    assert_int_equal(mg->term, term);
    scene_put(s, mg, 2, 100);
    wait_asleep(s);
    scene_free(s);
}

/* It hears nothing from the leader, and asks the other follower, which sleeps. */
static void a_node_that_cannot_reach_the_leader_does_not_replace_it(void **state)
{
    struct scene *s = scene_new(93, 1);
    struct mgroup *mg = asleep(s);
    uint64_t term = mg->term;
    uint32_t node = mg->member->node % SCENE_NODES + 1;

    sim_node_kill(s->machines[node], SIM_END_POWER);
    sim_net_block(s->world, s->machines[node], s->machines[mg->member->node], true);
    sim_net_block(s->world, s->machines[mg->member->node], s->machines[node], true);
    scene_start(s, node);
    sim_world_run_for(s->world, SETTLE);
    assert_true(mg->ready);
    assert_int_equal(mg->term, term);
    assert_false(s->members[node].groups[0].leading);
    sim_net_heal(s->world);
    wait_asleep(s);
    scene_free(s);
}

/* How many messages the groups of @node send in the next @ns. */
static uint64_t messages_in_time(struct scene *s, uint32_t node, uint64_t ns)
{
    struct group_host_stats before, after;

    group_host_stats(s->members[node].host, &before);
    sim_world_run_for(s->world, ns);
    group_host_stats(s->members[node].host, &after);
    return after.messages_out - before.messages_out;
}

static void a_refused_candidate_asks_seldom_but_delays_no_election(void **state)
{
    for (unsigned i = 0; i < 6; i++) {
        struct scene *s = scene_new(100 + i, 1);
        uint32_t old = asleep(s)->member->node;
        uint32_t node = (old + i % 2) % SCENE_NODES + 1;
        uint64_t begin;

        sim_net_block(s->world, s->machines[node], s->machines[old], true);
        sim_net_block(s->world, s->machines[old], s->machines[node], true);
        sim_world_run_for(s->world, 40 * SIM_S);
        assert_in_range(messages_in_time(s, node, 60 * SIM_S), 1, 4);
        begin = sim_world_now(s->world);
        sim_node_kill(s->machines[old], SIM_END_POWER);
        scene_put(s, scene_leader(s, old), 2, 100);
        assert_true(sim_world_now(s->world) - begin < 1500 * SIM_MS);
        scene_free(s);
    }
}

static bool first_two_are_linked(void *data)
{
    struct scene *s = data;
    return transport_peer_up(s->members[1].transport, 2) &&
           transport_peer_silent_ms(s->members[1].transport, 2) < 100 &&
           transport_peer_up(s->members[2].transport, 1) && transport_peer_silent_ms(s->members[2].transport, 1) < 100;
}

/* After a short cut, the requests of both candidates arrive at once. After a long one, they are lost. */
static void two_candidates_that_meet_again_wait_for_no_timeout(void **state)
{
    for (unsigned i = 0; i < 20; i++) {
        struct scene *s = scene_new(130 + i, 1);
        uint64_t begin;

        (void)asleep(s);
        sim_node_kill(s->machines[3], SIM_END_POWER);
        sim_net_block(s->world, s->machines[1], s->machines[2], true);
        sim_net_block(s->world, s->machines[2], s->machines[1], true);
        sim_world_run_for(s->world, (i % 2 == 0 ? 4500 : 8000) * SIM_MS);
        sim_net_heal(s->world);
        assert_true(sim_world_run_until_true(s->world, first_two_are_linked, s, SCENE_LIMIT));
        begin = sim_world_now(s->world);
        scene_put(s, scene_leader(s, 3), 2, 100);
        assert_in_range((sim_world_now(s->world) - begin) / SIM_MS, 0, 600);
        scene_free(s);
    }
}

struct death {
    struct mgroup *follower;
    uint32_t node;
};

/* Out of turn, as when the first in the order is delayed by thousands of other elections. */
static void stand_at_once(struct env *env, void *data)
{
    struct death *death = data;

    group_host_node_died(death->follower->member->host, death->node, false);
    stand_now(death->follower->g);
}

/* The candidate with the slower disk gets its rival's request before its own vote is durable. */
static void a_tie_waits_for_no_timeout_although_one_disk_is_slow(void **state)
{
    for (unsigned i = 0; i < 20; i++) {
        struct scene *s = scene_new(170 + (i / 2), 1);
        struct mgroup *old = asleep(s);
        uint64_t term = old->term;
        uint32_t dead = old->member->node;
        uint32_t followers[] = {(dead % SCENE_NODES) + 1, ((dead + 1) % SCENE_NODES) + 1};
        struct sim_disk_knobs *slow = sim_node_disk_knobs(s->machines[followers[i % 2]]);
        uint64_t begin;

        slow->sync_min_ns = slow->sync_max_ns = 20 * SIM_MS;
        scene_put(s, old, 2, 100); /* after a slow sync, the loop leaves the next ones to its writer thread */
        wait_asleep(s);
        begin = sim_world_now(s->world);
        sim_node_kill(s->machines[dead], SIM_END_POWER);
        for (unsigned k = 0; k < 2; k++) {
            struct death death = {.follower = &s->members[followers[k]].groups[0], .node = dead};
            assert_true(sim_node_call(s->machines[followers[k]], stand_at_once, &death));
        }
        assert_int_equal(scene_leader(s, dead)->term, term + 2); /* the first term was a tie */
        assert_in_range((sim_world_now(s->world) - begin) / SIM_MS, 0, 400);
        scene_free(s);
    }
}

/* By its clock, the voter falls silent and returns between any two pings. */
static void a_candidate_with_a_fast_clock_waits_for_a_slow_voter(void **state)
{
    for (unsigned i = 0; i < 5; i++) {
        struct scene *s = scene_new(160 + i, 1);
        uint32_t dead = asleep(s)->member->node;
        uint32_t fast = (dead % SCENE_NODES) + 1;
        struct sim_disk_knobs *slow = sim_node_disk_knobs(s->machines[(fast % SCENE_NODES) + 1]);
        uint64_t begin = sim_world_now(s->world);

        slow->sync_min_ns = 150 * SIM_MS;
        slow->sync_max_ns = 200 * SIM_MS;
        sim_node_kill(s->machines[dead], SIM_END_POWER);
        sim_node_set_clock_rate(s->machines[fast], 1200);
        (void)scene_leader(s, dead);
        assert_in_range((sim_world_now(s->world) - begin) / SIM_MS, 0, 4000);
        scene_free(s);
    }
}

static void put_batch(struct scene *s, struct mgroup *mg)
{
    struct scene_act a = {.mg = mg, .size = 100, .is_batch = true};

    assert_true(sim_node_call(s->machines[mg->member->node], scene_propose, &a));
    assert_true(sim_world_run_until_true(s->world, scene_act_ended, &a, SCENE_LIMIT));
    assert_int_equal(a.status, 0);
}

static void a_crowded_host_sends_no_heartbeats_between_batches(void **state)
{
    for (unsigned i = 0; i < 6; i++) {
        struct scene *s = scene_new(110 + i, 1);
        struct mgroup *mg;
        uint32_t node;
        uint64_t begin;

        s->crowd_groups = 1;
        mg = asleep(s);
        node = mg->member->node;
        for (unsigned k = 0; k < 5; k++) {
            uint64_t before = scene_stats(s, node).messages_out;
            put_batch(s, mg);
            sim_world_run_for(s->world, 3500 * SIM_MS);
            assert_int_equal(scene_stats(s, node).messages_out - before, 2); /* the batch, for each follower */
        }
        /* Each follower gets one heartbeat, with the commit, and is told once to sleep. */
        assert_int_equal(messages_in_time(s, node, SETTLE), 4);
        assert_true(all_sleep(s));
        put_batch(s, mg);
        begin = sim_world_now(s->world);
        sim_node_kill(s->machines[node], i % 2 == 0 ? SIM_END_KILL : SIM_END_POWER);
        put_batch(s, scene_leader(s, node));
        assert_true(sim_world_now(s->world) - begin < 1500 * SIM_MS);
        scene_free(s);
    }
}

static void a_crowded_host_sends_no_heartbeats_after_an_election(void **state)
{
    for (unsigned i = 0; i < 4; i++) {
        struct scene *s = scene_new(130 + i, 1);
        uint32_t dead;
        uint32_t node;

        s->crowd_groups = 1;
        dead = asleep(s)->member->node;
        sim_node_kill(s->machines[dead], SIM_END_KILL);
        node = scene_leader(s, dead)->member->node;
        sim_world_run_for(s->world, 1500 * SIM_MS); /* the dead node counts as silent by then */
        assert_int_equal(messages_in_time(s, node, 2 * SIM_S), 0);
        wait_asleep(s);
        scene_free(s);
    }
}

/* The return of a node wakes thousands of leaders at once. */
static void a_crowded_host_sleeps_again_after_two_heartbeats(void **state)
{
    struct scene *s = scene_new(135, 1);
    struct mgroup *mg;
    uint64_t before;

    s->crowd_groups = 1;
    mg = asleep(s);
    before = scene_stats(s, mg->member->node).messages_out;
    scene_put(s, mg, 2, 100);
    wait_asleep(s);
    /* For each follower: the command, the heartbeats, and the request to sleep. */
    assert_in_range(scene_stats(s, mg->member->node).messages_out - before, 6, 10);
    scene_free(s);
}

/* On a busy machine, heartbeats would make the answers later still. */
static void late_answers_bring_no_heartbeats_on_a_crowded_host(void **state)
{
    struct scene *s = scene_new(121, 1);
    struct mgroup *mg;
    uint64_t before;

    s->crowd_groups = 1;
    mg = asleep(s);
    before = scene_stats(s, mg->member->node).messages_out;
    for (uint32_t i = 1; i <= SCENE_NODES; i++) {
        sim_node_stall_disk(s->machines[i], sim_world_now(s->world) + 350 * SIM_MS);
    }
    put_batch(s, mg);
    assert_int_equal(scene_stats(s, mg->member->node).messages_out - before, 2);
    scene_free(s);
}

static void a_follower_that_returns_in_a_lull_does_not_wait_for_its_end(void **state)
{
    struct scene *s = scene_new(122, 1);
    struct scene_act a = {0};
    struct group_info info;
    struct mgroup *mg;
    uint32_t away;

    s->crowd_groups = 1;
    mg = asleep(s);
    away = mg->member->node % SCENE_NODES + 1;
    sim_node_kill(s->machines[away], SIM_END_POWER);
    sim_world_run_for(s->world, 2 * SIM_S);
    put_batch(s, mg);
    sim_world_run_for(s->world, 600 * SIM_MS);
    group_info(mg->g, &info);
    scene_start(s, away);
    a.mg = &s->members[away].groups[0];
    a.value = info.applied;
    assert_true(sim_world_run_until_true(s->world, scene_has_everything, &a, 2 * SIM_S));
    scene_free(s);
}

/* After a lull or a sleep, libraft takes the followers for unreachable, and would send only once in a heartbeat interval. */
static void a_batch_never_waits_for_a_heartbeat(void **state)
{
    struct scene *s = scene_new(120, 1);
    struct mgroup *mg;

    s->crowd_groups = 1;
    mg = asleep(s);
    for (uint64_t pause_ms = 50; pause_ms < 7000; pause_ms += 50) {
        uint64_t begin;

        sim_world_run_for(s->world, pause_ms * SIM_MS);
        begin = sim_world_now(s->world);
        put_batch(s, mg);
        assert_in_range((sim_world_now(s->world) - begin) / SIM_MS, 0, 50);
    }
    scene_free(s);
}

/* A group of its own, with voters on nodes 1 and 2, and a learner on node 3. */
#define LEARNED 1

static void act_open(struct env *env, void *data)
{
    static const uint32_t voters[] = {1, 2};
    struct scene_act *a = data;
    struct core_config founders;
    member_founders(LEARNED, voters, 2, &founders);
    a->rv = a->mg->member->node == 3 ? member_join(a->mg->member, LEARNED)
                                     : member_group(a->mg->member, LEARNED, &founders, 1);
}

static void act_add(struct env *env, void *data)
{
    struct scene_act *a = data;
    a->rv = group_change(a->mg->g, CORE_ADD_LEARNER, member_replica(LEARNED, 3), 3);
}

static void open_learned(struct scene *s, uint32_t node)
{
    struct scene_act a = {.mg = &s->members[node].groups[LEARNED]};
    assert_true(sim_node_call(s->machines[node], act_open, &a));
    assert_int_equal(a.rv, 0);
}

static bool learner_sleeps(void *data)
{
    const struct group *g = ((struct scene *)data)->members[3].groups[LEARNED].g;
    struct group_info info = {0};
    if (g != NULL) {
        group_info(g, &info);
    }
    return info.asleep;
}

static bool learned_is_led(void *data)
{
    struct scene *s = data;
    return s->members[1].groups[LEARNED].ready || s->members[2].groups[LEARNED].ready;
}

/* It never stands for election, and knows no leader that it could ask. */
static void a_learner_that_starts_again_hears_from_its_leader(void **state)
{
    struct scene *s = scene_new(95, 1);
    struct scene_act a = {0};

    (void)asleep(s);
    for (uint32_t i = 1; i <= SCENE_NODES; i++) {
        open_learned(s, i);
    }
    assert_true(sim_world_run_until_true(s->world, learned_is_led, s, SCENE_LIMIT));
    a.mg = &s->members[s->members[1].groups[LEARNED].ready ? 1 : 2].groups[LEARNED];
    assert_true(sim_node_call(s->machines[a.mg->member->node], act_add, &a));
    assert_int_equal(a.rv, 0);
    assert_true(sim_world_run_until_true(s->world, learner_sleeps, s, SCENE_LIMIT));
    sim_world_run_for(s->world, SIM_S);
    sim_node_kill(s->machines[3], SIM_END_POWER);
    sim_world_run_for(s->world, 2 * SIM_S);
    scene_start(s, 3);
    while (!s->open[3]) {
        assert_true(sim_world_step(s->world));
    }
    open_learned(s, 3);
    assert_true(sim_world_run_until_true(s->world, learner_sleeps, s, SETTLE));
    scene_free(s);
}

/* With thousands of new partitions, the nodes open their replicas at different times. */
static void the_preferred_founder_wins_although_the_other_opens_later(void **state)
{
    for (unsigned i = 0; i < 20; i++) {
        struct scene *s = scene_new(150 + i, 1);

        (void)asleep(s);
        open_learned(s, 1);
        sim_world_run_for(s->world, (200 + 100 * i) * SIM_MS);
        open_learned(s, 2);
        assert_true(sim_world_run_until_true(s->world, learned_is_led, s, 500 * SIM_MS));
        assert_true(s->members[1].groups[LEARNED].ready);
        scene_free(s);
    }
}

static void act_confirmed(struct env *env, void *data)
{
    struct scene_act *a = data;
    a->answer = group_confirmed(a->mg->g);
}

static void a_sleeping_leader_that_is_cut_off_is_not_confirmed(void **state)
{
    struct scene *s = scene_new(94, 1);
    struct scene_act a = {.mg = asleep(s)};
    struct sim_node *machine = s->machines[a.mg->member->node];

    assert_true(sim_node_call(machine, act_confirmed, &a));
    assert_true(a.answer);
    sim_net_partition(s->world, 1u << (a.mg->member->node - 1));
    sim_world_run_for(s->world, 500 * SIM_MS);
    assert_true(a.mg->ready);
    assert_true(sim_node_call(machine, act_confirmed, &a));
    assert_false(a.answer);
    scene_free(s);
}

struct gap {
    struct mgroup *mg;
    unsigned followers; /* that answer again after it */
    bool confirmed;
};

static void act_gap(struct env *env, void *data)
{
    struct gap *gap = data;
    struct transport_life lives[SCENE_NODES - 1];

    for (uint64_t ago_ms = TRANSPORT_SILENT_MS, round = 0; round < 2; ago_ms = 0, round++) {
        for (unsigned i = 0; i < SCENE_NODES - 1; i++) {
            lives[i] = (struct transport_life){.node = (gap->mg->member->node + i) % SCENE_NODES + 1,
                                               .lives = true,
                                               .answered_ms = env_now_ms(env) - (i < gap->followers ? ago_ms : 0)};
        }
        group_host_nodes(gap->mg->member->host, lives, SCENE_NODES - 1);
    }
    gap->confirmed = group_confirmed(gap->mg->g);
}

/* Two followers may have elected one of them in the gap. One alone cannot. */
static void answers_after_a_gap_do_not_confirm_a_leader(void **state)
{
    struct scene *s = scene_new(94, 1);
    struct gap gap = {.mg = asleep(s)};

    for (gap.followers = 1; gap.followers <= 2; gap.followers++) {
        assert_true(sim_node_call(s->machines[gap.mg->member->node], act_gap, &gap));
        assert_int_equal(gap.confirmed, gap.followers == 1);
    }
    scene_free(s);
}

static void links_that_end_start_no_elections(void **state)
{
    struct scene *s = scene_new(91, 8);
    uint64_t terms;

    (void)asleep(s);
    terms = sum_of_terms(s);
    for (unsigned i = 0; i < 12; i++) {
        unsigned a = i % SCENE_NODES + 1;
        if (i % 2 == 0) {
            sim_net_reset(s->world, s->machines[a], s->machines[a % SCENE_NODES + 1]);
        } else {
            sim_net_half_open(s->world, s->machines[a], s->machines[a % SCENE_NODES + 1], 0);
        }
        sim_world_run_for(s->world, 3 * SIM_S);
    }
    assert_int_equal(sum_of_terms(s), terms);
    wait_asleep(s);
    scene_free(s);
}

static bool followers_are_full(void *data)
{
    return group_full_voter(((struct mgroup *)data)->g) != 0;
}

static bool followers_have_room(void *data)
{
    return !followers_are_full(data);
}

/* The logs of the followers of @mg keep @bytes free. */
static void keep_room(struct scene *s, const struct mgroup *mg, uint64_t bytes)
{
    for (uint32_t i = 1; i <= SCENE_NODES; i++) {
        if (i != mg->member->node) {
            wal_keep_room(s->members[i].wal, bytes, 0);
        }
    }
}

/* A leader that refuses records gets no work, so nothing else would wake it. */
static void an_idle_leader_learns_that_its_followers_have_room_again(void **state)
{
    struct scene *s = scene_new(2, 1);
    struct mgroup *mg = asleep(s);

    keep_room(s, mg, UINT64_C(1) << 40);
    scene_put(s, mg, 2, 100);
    sim_world_run_for(s->world, SETTLE);
    assert_true(followers_are_full(mg));
    keep_room(s, mg, 0);
    assert_true(sim_world_run_until_true(s->world, followers_have_room, mg, SCENE_LIMIT));
    wait_asleep(s);
    scene_free(s);
}

/* One follower is full, which matters only when the other one dies. By then the leader sleeps. */
static void a_dead_follower_does_not_count_as_one_with_room(void **state)
{
    struct scene *s = scene_new(2, 1);
    struct mgroup *mg = asleep(s);
    uint32_t full = (mg->member->node % SCENE_NODES) + 1;

    wal_keep_room(s->members[full].wal, UINT64_C(1) << 40, 0);
    scene_put(s, mg, 2, 100);
    wait_asleep(s);
    assert_int_equal(group_full_voter(mg->g), 0);
    sim_node_kill(s->machines[(full % SCENE_NODES) + 1], SIM_END_KILL);
    sim_world_run_for(s->world, SETTLE);
    assert_int_equal(group_full_voter(mg->g), full);
    wal_keep_room(s->members[full].wal, 0, 0);
    assert_true(sim_world_run_until_true(s->world, followers_have_room, mg, SCENE_LIMIT));
    scene_free(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(groups_without_work_send_nothing),
        cmocka_unit_test(the_death_of_a_sleeping_leader_is_noticed),
        cmocka_unit_test(a_follower_that_starts_again_disturbs_nobody),
        cmocka_unit_test(a_leader_that_starts_again_at_once_has_a_successor),
        cmocka_unit_test(a_leader_that_fails_on_a_living_node_has_a_successor),
        cmocka_unit_test(a_busy_leader_stays),
        cmocka_unit_test(a_node_that_cannot_reach_the_leader_does_not_replace_it),
        cmocka_unit_test(a_refused_candidate_asks_seldom_but_delays_no_election),
        cmocka_unit_test(two_candidates_that_meet_again_wait_for_no_timeout),
        cmocka_unit_test(a_tie_waits_for_no_timeout_although_one_disk_is_slow),
        cmocka_unit_test(a_candidate_with_a_fast_clock_waits_for_a_slow_voter),
        cmocka_unit_test(a_crowded_host_sends_no_heartbeats_between_batches),
        cmocka_unit_test(a_crowded_host_sends_no_heartbeats_after_an_election),
        cmocka_unit_test(a_crowded_host_sleeps_again_after_two_heartbeats),
        cmocka_unit_test(late_answers_bring_no_heartbeats_on_a_crowded_host),
        cmocka_unit_test(a_follower_that_returns_in_a_lull_does_not_wait_for_its_end),
        cmocka_unit_test(the_preferred_founder_wins_although_the_other_opens_later),
        cmocka_unit_test(a_batch_never_waits_for_a_heartbeat),
        cmocka_unit_test(a_learner_that_starts_again_hears_from_its_leader),
        cmocka_unit_test(a_sleeping_leader_that_is_cut_off_is_not_confirmed),
        cmocka_unit_test(answers_after_a_gap_do_not_confirm_a_leader),
        cmocka_unit_test(links_that_end_start_no_elections),
        cmocka_unit_test(an_idle_leader_learns_that_its_followers_have_room_again),
        cmocka_unit_test(a_dead_follower_does_not_count_as_one_with_room),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
