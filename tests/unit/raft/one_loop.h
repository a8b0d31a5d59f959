/* One event loop that a test runs until a condition holds. It is a simulated machine in virtual time, or, for the few
 * tests of real sockets and files, a libuv loop. Between two waits, the test calls the code on the loop directly. */
#ifndef CAIRN_TESTS_ONE_LOOP_H
#define CAIRN_TESTS_ONE_LOOP_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "raft/env/env_uv.h"
#include "tests/sim/world/world.h"

#define ONE_LOOP_LIMIT_MS 100000U

struct one_loop {
    struct env *env;
    struct sim_world *world; /* NULL: the loop is real */
    struct sim_node *machine;
    /* A wait on a real loop. */
    struct timer poll;
    uint64_t deadline_ms;
    bool (*holds)(void *data);
    void *data;
};

static inline void one_loop_idle(struct env *env, void *data)
{
}

static inline void one_loop_poll(struct timer *timer)
{
    struct one_loop *l = container_of(timer, struct one_loop, poll);

    if (l->holds(l->data) || env_now_ms(l->env) >= l->deadline_ms) {
        env_loop_stop(l->env);
    } else {
        env_timer_start(l->env, &l->poll, 1);
    }
}

static inline void one_loop_open(struct one_loop *l, struct logger *logger, bool is_real)
{
    *l = (struct one_loop){0};
    if (is_real) {
        assert_int_equal(env_uv_new(&(struct env_uv_params){.logger = logger}, &l->env), 0);
        timer_init(&l->poll, one_loop_poll);
        return;
    }
    l->world = sim_world_new(1, NULL);
    l->machine = sim_node_new(l->world, "n1");
    sim_node_start(l->machine, &(struct sim_program){.start = one_loop_idle});
    sim_world_run_for(l->world, SIM_MS);
    l->env = sim_node_env(l->machine);
    l->env->logger = logger;
}

static inline void one_loop_close(struct one_loop *l)
{
    if (l->world != NULL) {
        sim_world_free(l->world);
    } else {
        env_uv_free(l->env);
    }
}

/* The loop makes at least one turn, in which it takes up what the test has begun. */
static inline void one_loop_until(struct one_loop *l, bool (*holds)(void *data), void *data)
{
    if (l->world != NULL) {
        assert_true(sim_node_call(l->machine, one_loop_idle, NULL));
        (void)sim_world_run_until_true(l->world, holds, data, ONE_LOOP_LIMIT_MS * SIM_MS);
    } else {
        l->holds = holds;
        l->data = data;
        l->deadline_ms = env_now_ms(l->env) + ONE_LOOP_LIMIT_MS;
        env_timer_start(l->env, &l->poll, 1);
        env_uv_run(l->env);
    }
    assert_true(holds(data));
}

/* To show that something does not happen. Only in virtual time. */
static inline void one_loop_run_for(struct one_loop *l, uint64_t ms)
{
    assert_non_null(l->world);
    assert_true(sim_node_call(l->machine, one_loop_idle, NULL));
    sim_world_run_for(l->world, ms * SIM_MS);
}

#endif
