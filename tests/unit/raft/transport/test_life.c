/* Who lives, and who has died. */
#include "tests/unit/raft/transport/fixture.h"

static bool lives(void *data)
{
    struct tnode **pair = data;
    struct transport_life life;
    return transport_lives(pair[0]->t, &life, 1) == 1 && life.node == pair[1]->id.node && life.lives;
}

static bool is_silent(void *data)
{
    struct tnode **pair = data;
    struct transport_life life;
    return transport_lives(pair[0]->t, &life, 1) == 1 && !life.lives && life.silent;
}

static bool has_died(void *data)
{
    struct tnode **pair = data;
    return pair[0]->deaths[pair[1]->id.node] > 0;
}

static bool is_up_again(void *data)
{
    struct tnode **pair = data;
    return pair[0]->ups == 2;
}

static void pair_open(struct fixture *f, struct tnode *pair[2])
{
    pair[0] = tnode_open(f, 0, 0);
    pair[1] = tnode_open(f, 1, 0);
    dial(pair[0], pair[1]);
    dial(pair[1], pair[0]);
    wait_up(pair[0], pair[1]);
    until(f, lives, pair);
}

static void a_process_that_ends_has_died(void **state)
{
    struct fixture *f = *state;
    struct tnode *pair[2];

    pair_open(f, pair);
    node_close(pair[1]);
    until(f, has_died, pair);
    assert_false(lives(pair));
    run_for(f, 300); /* it is told once, however often the port refuses */
    assert_int_equal(pair[0]->deaths[2], 1);
}

static void links_that_end_are_no_death(void **state)
{
    struct fixture *f = *state;
    struct tnode *pair[2];

    pair_open(f, pair);
    transport_peer_remove(pair[1]->t, 1); /* node 2 closes its side, and lives */
    pair[1]->up[1] = false;
    dial(pair[1], pair[0]);
    until(f, is_up_again, pair);
    until(f, lives, pair);
    assert_int_equal(pair[0]->deaths[2], 0);
}

static void a_node_with_a_loop_that_stands_still_gives_no_signals(void **state)
{
    struct fixture *f = *state;
    struct tnode *pair[2];

    pair_open(f, pair);
    transport_stands_still(pair[1]->t, true);
    until(f, is_silent, pair);
    transport_stands_still(pair[1]->t, false);
    until(f, lives, pair);
    assert_int_equal(pair[0]->deaths[2], 0);
    assert_int_equal(pair[0]->downs, 0);
}

/* Nobody saw how the process before it ended. */
static void a_higher_boot_counter_is_a_death(void **state)
{
    struct fixture *f = *state;
    struct tnode *pair[2];
    struct tnode *next = &f->nodes[2];

    pair_open(f, pair);
    next->id = pair[1]->id;
    next->id.boot++;
    tnode_open(f, 2, 0);
    dial(pair[0], next);
    until(f, has_died, pair);
    until(f, is_up_again, pair);
    assert_int_equal(pair[0]->deaths[2], 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        fixture_test(a_process_that_ends_has_died),
        fixture_test(links_that_end_are_no_death),
        fixture_test(a_node_with_a_loop_that_stands_still_gives_no_signals),
        fixture_test(a_higher_boot_counter_is_a_death),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
