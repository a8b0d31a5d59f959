/* Groups whose coordinator assigns the partitions (KIP-848). */
#include "node/fsm/coordinator/targets.h"
#include "tests/unit/node/fsm/managed_world.h"
#include "tests/unit/node/fsm/snapshot_check.h"

static uint64_t seed = 1;
static const bool *memory_fails;

static uint32_t draw(uint32_t n)
{
    seed = seed * 6364136223846793005u + 1442695040888963407u;
    return (uint32_t)(seed >> 33) % n;
}

void *__real_malloc(size_t size);
void *__real_calloc(size_t n, size_t size);
void *__wrap_malloc(size_t size);
void *__wrap_calloc(size_t n, size_t size);

void *__wrap_malloc(size_t size)
{
    return memory_fails != NULL && *memory_fails && draw(15) == 0 ? NULL : __real_malloc(size);
}

void *__wrap_calloc(size_t n, size_t size)
{
    return memory_fails != NULL && *memory_fails && draw(15) == 0 ? NULL : __real_calloc(n, size);
}

/* The first @n players play. Counting begins when the group is stable. */
static void start(struct scene *s, unsigned n)
{
    for (unsigned i = 0; i < n; i++) {
        s->players[i].plays = true;
    }
    scene_settle(s);
    for (unsigned i = 0; i < s->n; i++) {
        s->players[i].gained = s->players[i].lost = 0;
    }
}

static void assert_moved(const struct scene *s, unsigned gained, unsigned lost)
{
    for (unsigned i = 0; i < s->n; i++) {
        gained -= s->players[i].gained;
        lost -= s->players[i].lost;
    }
    assert_int_equal(gained, 0);
    assert_int_equal(lost, 0);
}

static int commit_partition(struct scene *s, const struct player *p, int32_t epoch, int32_t partition)
{
    static struct coordinator_part part;

    part = (struct coordinator_part){.topic = topic_uuid(0), .partition = partition, .offset = 1};
    send_commit(&s->w, &s->call, p->id, epoch, &part);
    world_commit(&s->w);
    return s->call.request.error != 0 ? s->call.request.error : part.error;
}

/* One of the first four partitions that the player holds, or does not hold. */
static int32_t partition_where(const struct player *p, bool holds)
{
    struct uuid topic = topic_uuid(0);

    for (int32_t i = 0; i < 4; i++) {
        struct part part = part_make(&topic, i);
        if ((part_set_find(p->holds, &part) != NULL) == holds) {
            return i;
        }
    }
    fail();
    return -1;
}

static void a_partition_moves_after_it_was_released(void **state)
{
    struct scene *s = scene_new(2, 4);
    struct player *p = s->players;
    start(s, 1);
    assert_int_equal(scene_beat(s, &p[1]), 0);
    assert_int_equal(p[1].epoch, 3); /* as in Kafka, the first assignment had epoch 2 */
    assert_int_equal(scene_beat(s, &p[0]), 0);
    assert_int_equal(part_set_count(p[0].holds), 2);
    assert_int_equal(scene_commit(s, &p[0], 2), 0); /* it still has its epoch */
    assert_int_equal(scene_beat(s, &p[1]), 0);
    assert_null(p[1].holds);
    consumer_groups_free(check_snapshot(&consumer_groups_kind, s->w.fsm));
    assert_int_equal(scene_beat(s, &p[0]), 0);
    assert_int_equal(commit_partition(s, &p[0], 2, partition_where(&p[0], false)), ERR_STALE_MEMBER_EPOCH);
    assert_int_equal(scene_commit(s, &p[0], 3), 0);
    assert_int_equal(scene_beat(s, &p[1]), 0);
    assert_int_equal(part_set_count(p[1].holds), 2);
    scene_free(s);
}

/* The first player must give up two partitions. Late requests from its connection @age say that it has none. */
static void check_late_heartbeats(struct scene *s, uint64_t age)
{
    struct player *p = s->players;
    struct player late = {.topics = p->topics, .age = age, .deaf = true};

    memcpy(late.id, p->id, sizeof late.id);
    assert_int_equal(scene_beat(s, &late), ERR_LEADER_NOT_READY); /* a join */
    late.epoch = p->epoch;
    assert_int_equal(scene_beat(s, &late), ERR_LEADER_NOT_READY);
    assert_int_equal(scene_leave(s, &late, -1), ERR_LEADER_NOT_READY);
    assert_int_equal(scene_beat(s, &p[1]), 0);
    assert_null(p[1].holds);
}

static void a_late_heartbeat_releases_nothing(void **state)
{
    struct scene *s = scene_new(2, 4);
    struct player *p = s->players;

    p->age = 2;
    start(s, 1);
    p->stuck = true;
    assert_int_equal(scene_beat(s, &p[1]), 0);
    assert_int_equal(scene_beat(s, p), 0);
    check_late_heartbeats(s, 1);

    world_change_leader(&s->w, 0);
    s->age_min = 4;
    check_late_heartbeats(s, 3);

    assert_int_equal(scene_beat(s, p), ERR_LEADER_NOT_READY); /* its connection is old too, but it is alive */
    assert_int_equal(scene_beat(s, p), 0);
    assert_int_equal(scene_beat(s, p), 0);
    p->age = 5;
    p->stuck = false;
    assert_int_equal(scene_beat(s, p), 0);
    scene_settle(s);
    scene_free(s);
}

static void a_member_that_lags_commits_only_what_it_holds(void **state)
{
    struct scene *s = scene_new(2, 4);
    struct player *p = s->players;
    struct coordinator_part part = {.topic = topic_uuid(1), .offset = 1};

    start(s, 1);
    send_commit(&s->w, &s->call, p[0].id, 2, &part); /* as in Kafka, it need not hold the partition ... */
    world_commit(&s->w);
    assert_int_equal(part.error, 0);
    assert_int_equal(scene_beat(s, &p[1]), 0);
    send_commit(&s->w, &s->call, p[0].id, 2, &part); /* ... until another member may have it */
    world_commit(&s->w);
    assert_int_equal(part.error, ERR_STALE_MEMBER_EPOCH);
    scene_free(s);
}

/* Topic 1 stands for the successor of topic 0. */
static void a_commit_for_the_successor_of_a_held_topic_is_not_stored(void **state)
{
    struct scene *s = scene_new(1, 1);
    struct player *p = s->players;
    struct coordinator_part part = {.topic = topic_uuid(1), .offset = 20};

    p->topics = 3;
    start(s, 1);
    scene_set_topic(s, 0, 0);
    scene_set_topic(s, 1, 1);
    p->stuck = true; /* it commits before it gives the partition up */
    assert_int_equal(scene_beat(s, p), 0);
    send_commit(&s->w, &s->call, p->id, p->epoch, &part);
    world_commit(&s->w);
    assert_true(part.of_old_topic);
    part = (struct coordinator_part){.topic = topic_uuid(0), .offset = 20, .error = ERR_UNKNOWN_TOPIC};
    send_commit(&s->w, &s->call, p->id, p->epoch, &part);
    assert_true(part.of_old_topic);
    assert_int_equal(scene_saved(s)->n_offsets, 0);
    p->stuck = false;
    scene_settle(s);
    part = (struct coordinator_part){.topic = topic_uuid(1), .offset = 3};
    send_commit(&s->w, &s->call, p->id, p->epoch, &part);
    world_commit(&s->w);
    assert_false(part.of_old_topic);
    assert_int_equal(consumer_groups_offset(scene_saved(s), &part.topic, 0)->offset, 3);
    scene_free(s);
}

static void a_classic_member_starts_over_once_when_its_topic_is_replaced(void **state)
{
    struct scene *s = scene_new(1, 2);
    struct player *p = s->players;
    struct uuid topic = topic_uuid(0);

    p->classic = true;
    start(s, 1);
    scene_set_topic(s, 1, 1);
    scene_replace_topic(s, 1, true); /* not its topic */
    assert_int_equal(scene_classic(s, p), 0);

    scene_replace_topic(s, 0, false);
    world_change_leader(&s->w, 0); /* before any coordinator has heard of it */
    assert_int_equal(scene_classic(s, p), ERR_UNKNOWN_MEMBER);
    assert_int_equal(scene_saved(s)->n_offsets, 0);
    world_change_leader(&s->w, 0);
    assert_int_equal(scene_classic(s, p), 0);

    assert_int_equal(scene_commit(s, p, p->epoch), 0);
    scene_replace_topic(s, 0, true);
    assert_int_equal(scene_classic(s, p), ERR_UNKNOWN_MEMBER);
    assert_int_equal(consumer_groups_offset(scene_saved(s), &topic, 1)->offset, 0);
    assert_int_equal(scene_classic(s, p), 0);
    scene_free(s);
}

static void a_member_starts_over_if_its_topic_has_lost_and_regained_its_name(void **state)
{
    struct scene *s = scene_new(2, 2);
    struct player *p = s->players;

    scene_set_topic(s, 1, 1);
    p[1].topics = 2;
    start(s, 2);
    scene_replace_topic(s, 0, false);
    assert_int_equal(scene_beat(s, &p[1]), 0);
    assert_int_equal(scene_commit(s, &p[0], p[0].epoch), ERR_UNKNOWN_MEMBER);
    assert_int_equal(scene_beat(s, &p[0]), ERR_UNKNOWN_MEMBER);
    scene_settle(s);
    world_change_leader(&s->w, 0);
    assert_int_equal(scene_beat(s, &p[0]), 0);
    assert_int_equal(p[1].lost, 0);
    scene_free(s);
}

/* KIP-1251 */
static void an_earlier_epoch_counts_for_partitions_that_were_kept(void **state)
{
    struct scene *s = scene_new(2, 4);
    struct player *p = s->players;
    int32_t kept;
    int32_t regained;

    start(s, 1);
    start(s, 2);
    kept = partition_where(&p[0], true);
    regained = partition_where(&p[0], false);
    assert_int_equal(scene_leave(s, &p[1], -1), 0);
    scene_settle(s);
    assert_int_equal(p[0].epoch, 4);
    for (int32_t epoch = 1; epoch <= 5; epoch++) {
        assert_int_equal(commit_partition(s, &p[0], epoch, kept), epoch % 4 != 1 ? 0 : ERR_STALE_MEMBER_EPOCH);
        assert_int_equal(commit_partition(s, &p[0], epoch, regained), epoch == 4 ? 0 : ERR_STALE_MEMBER_EPOCH);
    }
    world_change_leader(&s->w, 0); /* the next coordinator does not know what was kept */
    assert_int_equal(commit_partition(s, &p[0], 3, regained), ERR_STALE_MEMBER_EPOCH);
    assert_int_equal(commit_partition(s, &p[0], 4, regained), 0);
    scene_free(s);
}

static void only_the_epoch_before_is_forgiven(void **state)
{
    struct scene *s = scene_new(2, 1);
    struct player *p = s->players;
    start(s, 1);
    assert_int_equal(scene_beat(s, &p[1]), 0);
    p[0].deaf = true;
    assert_int_equal(scene_beat(s, &p[0]), 0);
    p[0].deaf = false;
    assert_int_equal(scene_beat(s, &p[0]), 0);
    assert_int_equal(p[0].epoch, 3);
    p[0].epoch = 4;
    assert_int_equal(scene_beat(s, &p[0]), ERR_FENCED_MEMBER_EPOCH);
    p[1].epoch = 2;
    assert_int_equal(scene_beat(s, &p[1]), ERR_FENCED_MEMBER_EPOCH);
    scene_settle(s);
    p[1].assignor = "roundrobin";
    assert_int_equal(scene_beat(s, &p[1]), ERR_UNSUPPORTED_ASSIGNOR);
    assert_int_equal(scene_leave(s, &p[0], CONSUMER_EPOCH_AWAY), ERR_INVALID);
    scene_free(s);
}

static void a_member_that_does_not_let_go_is_removed(void **state)
{
    struct scene *s = scene_new(2, 4);
    struct player *p = s->players;
    start(s, 1);
    p[0].stuck = true;
    for (int ms = 0; ms < SCENE_REBALANCE_MS; ms += 5000) {
        assert_int_equal(scene_beat(s, &p[1]), 0);
        assert_int_equal(scene_beat(s, &p[0]), 0);
        world_pass(&s->w, 5000);
    }
    assert_int_equal(scene_beat(s, &p[0]), ERR_UNKNOWN_MEMBER);
    assert_int_equal(scene_beat(s, &p[1]), 0);
    assert_int_equal(part_set_count(p[1].holds), 4);
    scene_free(s);
}

static void a_static_member_finds_its_partitions_again(void **state)
{
    struct scene *s = scene_new(3, 6);
    struct player *p = s->players;
    p[1].instance = p[2].instance = "box";
    start(s, 2);
    assert_int_equal(scene_beat(s, &p[2]), ERR_UNRELEASED_INSTANCE);
    assert_int_equal(scene_leave(s, &p[1], CONSUMER_EPOCH_AWAY), 0);
    assert_int_equal(scene_commit(s, &p[1], 2), ERR_STALE_MEMBER_EPOCH);
    world_change_leader(&s->w, 0);
    scene_settle(s);
    assert_moved(s, 3, 0);
    assert_int_equal(scene_saved(s)->generation, 3);
    assert_int_equal(scene_leave(s, &p[1], -1), ERR_FENCED_INSTANCE);
    assert_int_equal(scene_leave(s, &p[2], CONSUMER_EPOCH_AWAY), 0);
    scene_settle(s); /* its session ends */
    assert_int_equal(part_set_count(p[0].holds), 6);
    scene_free(s);
}

static void a_new_coordinator_changes_nothing(void **state)
{
    struct scene *s = scene_new(3, 7);
    size_t entries;
    scene_set_topic(s, 0, 8);
    start(s, 3);
    entries = s->w.n_log;
    world_change_leader(&s->w, 0);
    s->revision--; /* its node does not know the topic yet */
    s->partitions[0] = 0;
    assert_int_equal(scene_beat(s, &s->players[0]), ERR_LEADER_NOT_READY);
    scene_set_topic(s, 0, 8);
    scene_settle(s);
    assert_moved(s, 0, 0);
    assert_int_equal(s->w.n_log, entries);
    scene_free(s);
}

static void uniform_is_even_and_moves_the_least(void **state)
{
    struct scene *s = scene_new(12, 17);
    scene_set_topic(s, 1, 1);
    scene_set_topic(s, 2, 25);
    s->players[0].topics = 7;
    for (unsigned n = 2; n <= s->n; n++) {
        start(s, n - 1);
        s->players[n - 1].topics = 7;
        s->players[n - 1].plays = true;
        scene_settle(s);
        assert_moved(s, 43 / n, 43 / n);
        for (unsigned i = 0; i < n; i++) {
            assert_in_range(part_set_count(s->players[i].holds), 43 / n, 43 / n + 1);
        }
    }
    scene_free(s);
}

static void range_keeps_equal_numbers_together(void **state)
{
    struct scene *s = scene_new(3, 0);
    scene_set_topic(s, 1, 7);
    s->players[0].assignor = "range";
    for (unsigned i = 0; i < s->n; i++) {
        s->players[i].topics = 3;
        start(s, i + 1);
    }
    scene_set_topic(s, 0, 7);
    scene_settle(s);
    assert_moved(s, 7, 0);
    for (unsigned i = 0; i < s->n; i++) {
        const struct blob *set = s->players[i].holds;
        uint32_t half = part_set_topic_end(set, 0);
        assert_in_range(half, 2, 3);
        assert_int_equal(part_set_count(set), 2 * half);
        for (uint32_t k = 0; k < half; k++) {
            assert_int_equal(part_number(part_set_at(set, k)), part_number(part_set_at(set, half + k)));
        }
    }
    scene_free(s);
}

static void one_death_among_a_thousand_moves_one_partition(void **state)
{
    struct scene *s = scene_new(1000, 1000);
    start(s, 1000);
    assert_int_equal(part_set_count(s->players[500].holds), 1);
    player_drop(&s->players[500]);
    s->players[500].plays = false;
    world_pass(&s->w, SCENE_SESSION_MS - 1500);
    scene_settle(s);
    assert_moved(s, 1, 0);
    scene_free(s);
}

static void a_disabled_migration_still_lets_classic_members_join(void **state)
{
    struct scene *s = scene_new(2, 6);

    s->migration = COORDINATOR_NO_UPGRADE | COORDINATOR_NO_DOWNGRADE;
    assert_int_equal(scene_beat(s, &s->players[1]), 0);
    assert_int_equal(scene_classic(s, &s->players[0]), ERR_UNKNOWN_MEMBER); /* so it has joined */
    scene_free(s);
}

static void a_group_changes_its_type_in_both_directions(void **state)
{
    struct scene *s = scene_new(2, 6);
    struct player *p = s->players;
    assert_int_equal(scene_classic(s, &p[0]), ERR_UNKNOWN_MEMBER);
    s->migration = COORDINATOR_NO_UPGRADE;
    assert_int_equal(scene_beat(s, &p[1]), ERR_GROUP_NOT_FOUND);
    s->migration = 0;
    for (int round = 0; round < 3; round++) {
        assert_int_equal(scene_beat(s, &p[1]), 0);
        assert_true(scene_saved(s)->managed);
        assert_int_equal(scene_commit(s, &p[0], p[0].epoch), 0);
        assert_int_equal(scene_commit(s, &p[0], p[1].epoch), ERR_ILLEGAL_GENERATION);
        if (round > 0) { /* in the first round, the classic member is still behind when the other leaves */
            scene_settle(s);
            assert_int_equal(part_set_count(p[0].holds), 3);
        }
        assert_int_equal(scene_leave(s, &p[1], -1), 0);
        if (round == 2) {
            world_change_leader(&s->w, 0);
        }
        assert_int_equal(scene_commit(s, &p[0], p[0].epoch), 0);
        assert_int_equal(scene_classic(s, &p[0]), ERR_REBALANCE);
        scene_settle(s);
        assert_false(scene_saved(s)->managed);
        assert_string_equal(scene_saved(s)->leader->data, p[0].id);
    }
    scene_free(s);
}

static void a_static_member_comes_back_with_the_other_protocol(void **state)
{
    struct scene *s = scene_new(3, 6);
    struct player *p = s->players;
    p[1].instance = p[2].instance = "box";
    p[1].classic = true;
    start(s, 2);
    player_drop(&p[1]);
    p[1].plays = false;
    p[2].plays = true;
    scene_settle(s);
    assert_moved(s, 3, 0);
    assert_int_equal(scene_leave(s, &p[2], CONSUMER_EPOCH_AWAY), 0);
    p[1].plays = true;
    scene_settle(s);
    assert_moved(s, 6, 0);
    scene_free(s);
}

static void disturb(struct scene *s)
{
    if (draw(30) == 0) {
        world_change_leader(&s->w, draw(2));
    } else if (s->w.n_queue > 0 && draw(20) == 0) {
        world_fail_one(&s->w, ERR_BUSY);
    }
}

static void play_at_random(struct scene *s)
{
    struct player *p = &s->players[draw(s->n)];
    unsigned topic = draw(SCENE_TOPICS);
    uint32_t what = draw(25);

    p->deaf = draw(6) == 0;
    s->short_of_memory = draw(8) == 0;
    if (what == 0) {
        (void)scene_leave(s, p, p->instance != NULL ? CONSUMER_EPOCH_AWAY : -1);
    } else if (what == 1) {
        p->topics = draw(8);
        p->assignor = draw(2) == 0 ? "range" : "uniform";
    } else if (what == 2) {
        scene_set_topic(s, topic, s->partitions[topic] + draw(4));
    } else {
        (void)scene_beat(s, p);
    }
    p->deaf = s->short_of_memory = false;
}

/* Answers and saves are lost, coordinators change, memory runs out. No partition may ever have two holders. */
static void random_runs(void **state)
{
    for (int run = 0; run < 150; run++) {
        struct scene *s = scene_new(2 + draw(5), 1 + draw(12));
        memory_fails = &s->memory_fails;
        s->players[0].instance = "box";
        s->meanwhile = disturb;
        for (int step = 0; step < 150; step++) {
            play_at_random(s);
        }
        s->meanwhile = NULL;
        memory_fails = NULL;
        start(s, s->n);
        world_change_leader(&s->w, 0);
        scene_settle(s);
        assert_moved(s, 0, 0);
        scene_free(s);
    }
}

static void a_member_joins_again_if_its_group_became_classic_before_its_sync(void **state)
{
    struct scene *s = scene_new(2, 6);
    struct player *p = s->players;

    assert_int_equal(scene_beat(s, &p[1]), 0);
    (void)scene_classic(s, &p[0]);
    scene_settle(s);
    assert_int_equal(scene_leave(s, &p[1], -1), 0);
    assert_false(scene_saved(s)->managed);
    call_reset(&s->call);
    s->call.sync =
        (struct coordinator_sync){.group = "g", .member = p[0].id, .generation = p[0].epoch, .protocol = "range"};
    coordinator_sync(s->w.c, s->w.now_ms, &s->call.sync);
    world_commit(&s->w);
    assert_answer(&s->call, ERR_REBALANCE);
    scene_free(s);
}

static void beat_all(struct scene *s, unsigned n)
{
    for (unsigned i = 0; i < n; i++) {
        world_pass(&s->w, 10);
        assert_int_equal(scene_beat(s, &s->players[i]), 0);
    }
}

/* The first @n players join a share group that reads four partitions. One more player has not joined. */
static struct scene *share_scene(unsigned n)
{
    struct scene *s = scene_new(n + 1, 4);

    s->share = SHARE_MEMBER;
    beat_all(s, n);
    beat_all(s, n);
    return s;
}

static void share_members_may_connect_for_each_heartbeat(void **state)
{
    struct scene *s = share_scene(TARGETS_SHARERS);
    int32_t epoch = s->players[0].epoch;

    for (unsigned i = 0; i < 2 * TARGETS_SHARERS; i++) {
        struct player *p = &s->players[i % TARGETS_SHARERS];
        assert_int_equal(scene_beat(s, p), 0);
        assert_int_equal(p->epoch, epoch);
        assert_int_equal(part_set_count(p->holds), 4);
        assert_int_equal(scene_disconnect(s, p), 0);
    }
    scene_free(s);
}

/* The members with even numbers share two partitions, and the others share the other two. */
static void a_share_group_changes_only_for_a_partition_without_connected_members(void **state)
{
    struct scene *s = share_scene(2 * TARGETS_SHARERS);
    struct player *p = s->players;
    int32_t epoch = p[0].epoch;

    for (unsigned i = 1; i < 2 * TARGETS_SHARERS; i += 2) {
        assert_int_equal(scene_beat(s, &p[0]), 0);
        assert_int_equal(p[0].epoch, epoch);
        assert_int_equal(part_set_count(p[0].holds), 2);
        assert_int_equal(scene_disconnect(s, &p[i]), 0);
    }
    assert_int_equal(scene_beat(s, &p[0]), 0);
    assert_int_equal(p[0].epoch, epoch + 1);
    assert_int_equal(part_set_count(p[0].holds), 4);
    scene_free(s);
}

static void a_share_group_grows_after_its_coordinator_has_changed(void **state)
{
    struct scene *s = share_scene(TARGETS_SHARERS);
    struct player *newcomer = &s->players[TARGETS_SHARERS];

    for (unsigned i = 0; i < TARGETS_SHARERS; i++) {
        assert_int_equal(scene_disconnect(s, &s->players[i]), 0);
    }
    world_change_leader(&s->w, 0);
    assert_int_equal(scene_beat(s, newcomer), 0);
    assert_int_equal(part_set_count(newcomer->holds), 4);
    scene_free(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_partition_moves_after_it_was_released),
        cmocka_unit_test(a_late_heartbeat_releases_nothing),
        cmocka_unit_test(a_member_that_lags_commits_only_what_it_holds),
        cmocka_unit_test(a_commit_for_the_successor_of_a_held_topic_is_not_stored),
        cmocka_unit_test(a_classic_member_starts_over_once_when_its_topic_is_replaced),
        cmocka_unit_test(a_member_starts_over_if_its_topic_has_lost_and_regained_its_name),
        cmocka_unit_test(an_earlier_epoch_counts_for_partitions_that_were_kept),
        cmocka_unit_test(only_the_epoch_before_is_forgiven),
        cmocka_unit_test(a_member_that_does_not_let_go_is_removed),
        cmocka_unit_test(a_static_member_finds_its_partitions_again),
        cmocka_unit_test(a_new_coordinator_changes_nothing),
        cmocka_unit_test(uniform_is_even_and_moves_the_least),
        cmocka_unit_test(range_keeps_equal_numbers_together),
        cmocka_unit_test(one_death_among_a_thousand_moves_one_partition),
        cmocka_unit_test(a_group_changes_its_type_in_both_directions),
        cmocka_unit_test(a_disabled_migration_still_lets_classic_members_join),
        cmocka_unit_test(a_static_member_comes_back_with_the_other_protocol),
        cmocka_unit_test(random_runs),
        cmocka_unit_test(a_member_joins_again_if_its_group_became_classic_before_its_sync),
        cmocka_unit_test(share_members_may_connect_for_each_heartbeat),
        cmocka_unit_test(a_share_group_changes_only_for_a_partition_without_connected_members),
        cmocka_unit_test(a_share_group_grows_after_its_coordinator_has_changed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
