/* Which quota counts for a client with a long id, and which clients share one, and how large a burst may be. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/service/service_quota.h"
#include "tests/unit/node/fixture/access_calls.h"

#define RATE 1000
#define OVER_BURST (15 * RATE)

static struct door d;
static char longest[5001];

/* These ids differ only in their length, so one that is cut would become another. */
static char *id_of(size_t length)
{
    return longest + sizeof longest - 1 - length;
}

static void open_node(void)
{
    door_defaults(&d);
    door_open(&d, 1);
}

static int teardown(void **state)
{
    door_close(&d);
    return 0;
}

static int set_quota(char *client)
{
    Quota q = CAIRN__NATIVE__QUOTA__INIT;
    struct door_conn *admin = door_connect_admin(&d, 1);

    q.client = client;
    q.kind = QUOTA_PRODUCE;
    q.value = RATE;
    return access_wait(admin, access_send_item(admin, ACCESS_QUOTAS, &q.base, true));
}

/* Whether the client with an id of @length must wait after it has produced @bytes. */
static bool is_throttled(size_t length, uint64_t bytes)
{
    struct service *s = node_service(d.nodes[0].node);
    struct service_identity who;
    const struct service_context ctx = {.who = &who, .listener = "client", .client = "", .address = "127.0.0.1:1"};

    service_identity_init(&who);
    service_identity_set_client(&who, id_of(length), length);
    service_quota_use(s, &ctx, QUOTA_PRODUCE, bytes);
    return service_quota_owed_ms(s, &ctx, QUOTA_PRODUCE) > 0;
}

static void a_quota_counts_for_the_whole_id(void **state)
{
    open_node();
    assert_int_equal(set_quota(id_of(63)), 0);
    assert_int_equal(set_quota(id_of(100)), 0);
    assert_int_equal(set_quota(id_of(1024)), 0);
    assert_int_equal(set_quota(id_of(1025)), ERR_INVALID);
    for (size_t length = 1; length < 1100; length++) {
        assert_int_equal(is_throttled(length, OVER_BURST), length == 63 || length == 100 || length == 1024);
    }
}

static void each_id_has_the_default_quota_for_itself(void **state)
{
    static const size_t lengths[] = {63, 64, 65, 1024, 1025, 1026, 4999, 5000};
    char any[] = QUOTA_DEFAULT;

    open_node();
    assert_int_equal(set_quota(any), 0);
    for (size_t i = 0; i < sizeof lengths / sizeof lengths[0]; i++) {
        assert_false(is_throttled(lengths[i], 1));
        assert_true(is_throttled(lengths[i], OVER_BURST));
    }
}

static void a_burst_of_ten_seconds_is_free_and_the_rate_holds(void **state)
{
    uint64_t bytes = 0;

    open_node();
    assert_int_equal(set_quota(id_of(1)), 0);
    for (int idle = 0; idle < 2; idle++) { /* a long pause earns no larger burst */
        door_run(&d, 60000);
        assert_false(is_throttled(1, 10 * RATE));
        assert_true(is_throttled(1, RATE / 10));
    }
    for (int ms = 0; ms < 100000; ms += 100) {
        door_run(&d, 100);
        while (!is_throttled(1, 0)) {
            (void)is_throttled(1, 9 * RATE);
            bytes += 9 * RATE;
        }
    }
    assert_in_range(bytes, 99 * RATE, 109 * RATE);
}

static void a_response_may_use_what_is_left_of_the_burst(void **state)
{
    struct service_identity who;
    const struct service_context ctx = {.who = &who, .listener = "client", .client = "", .address = "127.0.0.1:1"};

    open_node();
    assert_int_equal(set_quota(id_of(1)), 0);
    struct service *s = node_service(d.nodes[0].node);
    service_identity_init(&who);
    service_identity_set_client(&who, id_of(1), 1);
    assert_int_equal(service_quota_limit(s, &ctx, QUOTA_PRODUCE, UINT32_MAX), 10 * RATE);
    assert_false(is_throttled(1, 6 * RATE));
    assert_int_equal(service_quota_limit(s, &ctx, QUOTA_PRODUCE, UINT32_MAX), 4 * RATE);
    assert_true(is_throttled(1, 6 * RATE));
    assert_int_equal(service_quota_limit(s, &ctx, QUOTA_PRODUCE, UINT32_MAX), RATE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(a_quota_counts_for_the_whole_id, teardown),
        cmocka_unit_test_teardown(each_id_has_the_default_quota_for_itself, teardown),
        cmocka_unit_test_teardown(a_burst_of_ten_seconds_is_free_and_the_rate_holds, teardown),
        cmocka_unit_test_teardown(a_response_may_use_what_is_left_of_the_burst, teardown),
    };

    memset(longest, 'x', sizeof longest - 1);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
