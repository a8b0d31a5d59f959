/* What the cluster check advises while nodes are slow, and requests that wait for a condition. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <string.h>

#include "node/service/service_internal.h"
#include "proto/native/operate.pb-c.h"
#include "tests/sim/world/kill.h"
#include "tests/unit/node/fixture/queue_calls.h"

#define RECOVER "partition recover"

/* Whether node 1 has the finding @code, which it must, and advises a recovery in it. */
static bool advises_recovery(const char *code)
{
    Cairn__Native__SurveyRequest m = CAIRN__NATIVE__SURVEY_REQUEST__INIT;
    Cairn__Native__SurveyResponse *r;
    bool found = false;
    bool advises = false;

    m.whole = true;
    m.findings = true;
    r = ask_node(1, CALL_SURVEY, &m, &cairn__native__survey_response__descriptor);
    for (size_t i = 0; i < r->n_findings; i++) {
        const Cairn__Native__Finding *f = r->findings[i];

        if (strcmp(f->code, code) == 0) {
            found = true;
            advises |= strstr(f->fix, RECOVER) != NULL || strstr(f->text, RECOVER) != NULL;
        }
    }
    cairn__native__survey_response__free_unpacked(r, NULL);
    assert_true(found);
    return advises;
}

static void set_sync_time(unsigned id, uint64_t ms)
{
    struct sim_disk_knobs *disk = sim_node_disk_knobs(d.nodes[id - 1].machine);

    disk->sync_min_ns = ms * SIM_MS;
    disk->sync_max_ns = ms * SIM_MS;
}

/* Node 2 takes a minute to store a vote, so the elections after the death of node 3 do not end. */
static void no_recovery_is_advised_while_a_majority_is_slow(void **state)
{
    struct uuid id;

    set_sync_time(2, 50); /* from now on, it does not flush on its loop */
    assert_int_equal(door_create_topic(&d, "wide", 6, 3, &id), 0);
    door_run(&d, 5000);
    set_sync_time(2, 60000);
    sim_node_kill_without_resets(d.nodes[2].machine);
    door_run(&d, 5000);
    assert_false(advises_recovery("leaderless"));
    assert_false(advises_recovery("metadata_no_quorum"));
    assert_false(advises_recovery("node_down"));
    sim_node_kill_without_resets(d.nodes[1].machine);
    door_run(&d, 5000);
    assert_true(advises_recovery("leaderless"));
    assert_true(advises_recovery("metadata_no_quorum"));
    assert_true(advises_recovery("node_down"));
}

static struct {
    struct service_wait wait;
    struct env_hook change;
    bool holds;
    unsigned checks;
    int error;
    uint64_t changed_ms;
    uint64_t done_ms;
} waiter;

static bool waiter_holds(struct service *s, struct service_wait *w)
{
    waiter.checks++;
    return waiter.holds;
}

static void waiter_done(struct service_wait *w, int error)
{
    waiter.error = error;
    waiter.done_ms = env_now_ms(d.nodes[0].env);
}

static void begin_wait(struct env *env, void *data)
{
    waiter = (typeof(waiter)){.wait = {.holds = waiter_holds, .done = waiter_done}};
    assert_true(service_await(node_service(d.nodes[0].node), &waiter.wait, 2000));
}

static void change_condition(struct env_hook *hook)
{
    waiter.holds = true;
    waiter.changed_ms = env_now_ms(d.nodes[0].env);
    env_hook_remove(hook);
}

/* As late in the turn as anything can change, and without waking anybody. */
static void change_in_last_hook(struct env *env, void *data)
{
    waiter.change.run = change_condition;
    env_hook_add(env, &waiter.change);
}

static void a_wait_ends_soon_after_any_change(void **state)
{
    for (unsigned after_ms = 0; after_ms < 120; after_ms++) {
        assert_true(sim_node_call(d.nodes[0].machine, begin_wait, NULL));
        door_run(&d, after_ms);
        assert_true(sim_node_call(d.nodes[0].machine, change_in_last_hook, NULL));
        door_run(&d, 20);
        assert_int_equal(waiter.error, 0);
        assert_in_range(waiter.done_ms, waiter.changed_ms, waiter.changed_ms + 1);
    }
}

static void a_wait_ends_at_its_deadline_without_polling(void **state)
{
    door_run(&d, 10000);
    assert_true(sim_node_call(d.nodes[0].machine, begin_wait, NULL));
    door_run(&d, 2100);
    assert_int_equal(waiter.error, ERR_LEADER_NOT_READY);
    assert_in_range(waiter.done_ms, waiter.wait.deadline_ms, waiter.wait.deadline_ms + 7);
    assert_in_range(waiter.checks, 1, 300); /* every 5 ms would be 400 */
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(no_recovery_is_advised_while_a_majority_is_slow),
        TEST(a_wait_ends_soon_after_any_change),
        TEST(a_wait_ends_at_its_deadline_without_polling),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
