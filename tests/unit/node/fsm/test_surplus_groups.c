/* Which groups go when a coordinator has too many. Usage: test_surplus_groups [THROWAWAY_GROUPS] */
#include "tests/unit/node/fsm/group_world.h"

#define HOUR_MS UINT64_C(3600000)
#define DAY_MS (24 * HOUR_MS)
#define HOST 7
#define BURST 1000 /* groups between two evictions */

static struct group_world w;
static unsigned n_throwaways = 50000;

static int open_world(void **state)
{
    world_open(&w);
    w.config.expire_every_ms = HOUR_MS; /* each of these commands visits all groups */
    world_change_leader(&w, 0);
    return 0;
}

static int close_world(void **state)
{
    world_close(&w);
    return 0;
}

static int try_commit(const char *group)
{
    struct coordinator_part part = {.topic = topic_uuid(1), .offset = 1};
    struct call call = {.commit = {.request.host = HOST,
                                   .group = group,
                                   .member = "",
                                   .generation = -1,
                                   .retention_ms = -1,
                                   .parts = &part,
                                   .n_parts = 1}};

    coordinator_commit(w.c, w.now_ms, &call.commit);
    world_commit(&w);
    int error = call.request.error;
    call_reset(&call);
    return error;
}

static void commit(const char *group)
{
    assert_int_equal(try_commit(group), 0);
}

static bool exists(const char *group)
{
    return consumer_groups_find(w.fsm, group) != NULL;
}

/* As the hub does. Returns how many groups it has deleted. */
static uint32_t evict(void)
{
    struct call list = {.list.surplus = true};

    coordinator_list(w.c, w.now_ms, &list.list);
    assert_answer(&list, 0);
    uint32_t n = list.list.n_groups;
    for (uint32_t i = 0; i < n; i++) {
        struct call call = {.del.group = list.list.groups[i].id->data};
        coordinator_delete(w.c, w.now_ms, &call.del);
        world_commit(&w);
        assert_answer(&call, 0);
        call_reset(&call);
    }
    call_reset(&list);
    while (w.n_log > 0) { /* no test replays it */
        entry_release(w.log[--w.n_log]);
    }
    return n;
}

static const char *numbered(unsigned number)
{
    static char id[32];

    (void)snprintf(id, sizeof id, "test-%u", number);
    return id;
}

static void a_flood_of_throwaway_ids_leaves_monthly_jobs_alone(void **state)
{
    commit("report-2");
    world_pass(&w, 30 * DAY_MS);
    commit("report-2");
    commit("first-run");
    world_pass(&w, 20 * DAY_MS);
    for (unsigned i = 1; i <= n_throwaways; i++) {
        commit(numbered(i));
        if (i % BURST == 0) {
            world_pass(&w, 5000);
            (void)evict();
        }
    }
    (void)evict();
    assert_int_equal(consumer_groups_count(w.fsm), CONSUMER_GROUPS_KEPT);
    assert_true(exists("report-2"));
    assert_true(exists("first-run"));
    assert_false(exists(numbered(n_throwaways - CONSUMER_GROUPS_KEPT)));
    assert_true(exists(numbered(n_throwaways - (CONSUMER_GROUPS_KEPT / 2))));
}

static void a_group_that_has_come_back_stays_although_it_began_after_a_flood(void **state)
{
    unsigned n = 0;

    commit("forgotten");
    world_pass(&w, 380 * DAY_MS);
    while (consumer_groups_count(w.fsm) < CONSUMER_GROUPS_KEPT - 2) {
        commit(numbered(n++));
    }
    commit("monthly");
    commit("once");
    world_pass(&w, 30 * DAY_MS);
    commit("monthly");
    assert_int_equal(evict(), 0);
    world_pass(&w, 20 * DAY_MS);
    commit(numbered(n++));
    assert_int_equal(evict(), 1);
    assert_false(exists("forgotten"));
    for (unsigned i = 1; i <= CONSUMER_GROUPS_KEPT; i++) {
        commit(numbered(n++));
        if (i % BURST == 0) {
            world_pass(&w, 120000);
            (void)evict();
        }
    }
    assert_false(exists("once"));
    assert_true(exists("monthly"));
}

static void new_groups_are_refused_until_some_have_been_stopped_for_a_while(void **state)
{
    unsigned n = 0;

    while (try_commit(numbered(n)) == 0) {
        n++;
    }
    assert_int_equal(consumer_groups_count(w.fsm), CONSUMER_GROUPS_CROWDED + CONSUMER_NEW_GROUPS_MAX);
    assert_int_equal(evict(), 0);
    world_pass(&w, 2 * HOUR_MS);
    while (evict() > 0) {
    }
    assert_int_equal(consumer_groups_count(w.fsm), CONSUMER_GROUPS_KEPT);
    commit(numbered(n));
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_flood_of_throwaway_ids_leaves_monthly_jobs_alone, open_world, close_world),
        cmocka_unit_test_setup_teardown(a_group_that_has_come_back_stays_although_it_began_after_a_flood, open_world,
                                        close_world),
        cmocka_unit_test_setup_teardown(new_groups_are_refused_until_some_have_been_stopped_for_a_while, open_world,
                                        close_world)};

    if (argc > 1) {
        n_throwaways = (unsigned)strtoul(argv[1], NULL, 10);
    }
    return cmocka_run_group_tests(tests, NULL, NULL);
}
