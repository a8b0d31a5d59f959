/* A transfer of leadership holds up the group's writes and its changes of members, until it ends or times out. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/shard/partition/partition_internal.h"
#include "tests/unit/node/fixture/leader_change.h"

static void a_voter_that_the_leader_has_never_heard_gets_no_transfer(void **state)
{
    uint64_t group = leader_partition(&topic)->replica.id;
    unsigned absent = await_leader(group);

    door_kill(&d, absent);
    door_run(&d, 10000);
    assert_int_equal(ask_transfer(group, absent), ERR_BUSY);
    write_records(&topic, 0, 1);

    door_start(&d, absent);
    door_run(&d, 1000);
    assert_int_equal(ask_transfer(group, absent), 0);
    door_run(&d, 500);
    assert_int_equal(await_leader(group), absent);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_voter_that_the_leader_has_never_heard_gets_no_transfer, setup, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
