/* What needs virtual time: sessions that expire, the limit on password checks, and the window of the audit log. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "node/service/service_audit.h"
#include "node/service/service_view.h"
#include "tests/unit/node/fixture/access_calls.h"

static const Cairn__Native__ListTopicsRequest list = CAIRN__NATIVE__LIST_TOPICS_REQUEST__INIT;
static struct door d;
static struct door_conn *admin;

static void set(const char *key, const char *value)
{
    assert_int_equal(access_wait(admin, access_send_config(admin, key, value)), 0);
}

static int setup(void **state)
{
    door_defaults(&d);
    d.client_host = *state;
    door_open(&d, 1);
    door_run(&d, 1000);
    admin = door_connect_admin(&d, 1);
    assert_int_equal(access_wait(admin, access_send_user(admin, "ann", 1)), 0);
    assert_int_equal(access_wait(admin, access_send_user(admin, "bob", 2)), 0);
    set("authorization", "off");
    set("authentication", "required");
    return 0;
}

static int teardown(void **state)
{
    door_close(&d);
    return 0;
}

static void a_session_lasts_as_long_as_it_is_renewed(void **state)
{
    struct door_conn *c = door_connect(&d, 1);

    set("connections.max.reauth.ms", "5000");
    for (int i = 0; i < 3; i++) {
        assert_int_equal(access_login(c, "ann", 1), 0);
        door_run(&d, 4000);
        assert_int_equal(access_call(c, CALL_LIST_TOPICS, &list.base), 0);
    }
    door_run(&d, 1000);
    assert_int_equal(access_call(c, CALL_LIST_TOPICS, &list.base), -1);
    assert_non_null(strstr(d.closed_line, "expired"));
}

static void a_connection_keeps_its_user(void **state)
{
    struct door_conn *c = door_connect(&d, 1);

    assert_int_equal(access_login(c, "ann", 1), 0);
    assert_int_equal(access_login(c, "bob", 2), ERR_AUTHENTICATION);
    assert_int_equal(access_call(c, CALL_LIST_TOPICS, &list.base), -1);
}

/* The change ends the connection that made it, and its answer waits for a node that hangs. */
static void a_change_is_answered_before_it_closes_its_own_connection(void **state)
{
    for (unsigned hangs = 2; hangs <= 3; hangs++) {
        struct door_conn *c;

        door_defaults(&d);
        door_open(&d, 3);
        door_run(&d, 2000);
        admin = door_connect_admin(&d, 1);
        assert_int_equal(access_wait(admin, access_send_user(admin, "ann", 1)), 0);
        set("authorization", "off");
        set("authentication", "required");
        c = door_connect(&d, 1);
        assert_int_equal(access_login(c, "ann", 1), 0);
        if (service_controller(node_service(d.nodes[0].node), NULL) != hangs) {
            sim_node_pause(d.nodes[hangs - 1].machine);
            assert_int_equal(access_wait(c, access_send_user(c, "ann", 2)), 0);
            door_run(&d, 1000);
            assert_true(c->ended);
            sim_node_resume(d.nodes[hangs - 1].machine);
        }
        door_close(&d);
    }
}

static uint32_t send_plain(struct door_conn *c, const char password[3])
{
    Cairn__Native__AuthenticateRequest m = CAIRN__NATIVE__AUTHENTICATE_REQUEST__INIT;
    uint8_t data[8] = "\0ann";

    memcpy(data + 5, password, 3);
    m.mechanism = (char *)(uintptr_t) "PLAIN";
    m.data = (ProtobufCBinaryData){sizeof data, data};
    return door_send(c, CALL_AUTHENTICATE, &m.base, NULL, 0);
}

static void plain_needs_tls_on_a_network(void **state)
{
    struct door_conn *c = door_connect(&d, 1);
    assert_int_equal(access_wait(c, send_plain(c, "one")), ERR_AUTHENTICATION);
}

static void guesses_are_limited_and_hold_up_no_known_password(void **state)
{
    struct door_conn *c[41];
    uint32_t sent[41];
    unsigned checked = 0;

    for (int i = 0; i <= 40; i++) {
        c[i] = door_connect(&d, 1);
    }
    assert_int_equal(access_wait(c[0], send_plain(c[0], "one")), 0);
    sim_node_pause(d.nodes[0].machine); /* so that the guesses arrive together */
    for (int i = 1; i <= 40; i++) {
        sent[i] = send_plain(c[i], i < 40 ? "bad" : "one");
    }
    door_run(&d, 100);
    sim_node_resume(d.nodes[0].machine);
    assert_int_equal(access_wait(c[40], sent[40]), 0);
    for (int i = 1; i < 40; i++) {
        int rv = access_wait(c[i], sent[i]);
        assert_true(rv == ERR_AUTHENTICATION || rv == ERR_BUSY);
        checked += rv == ERR_AUTHENTICATION;
    }
    assert_in_range(checked, 16, 20);
}

static void a_flood_of_refusals_makes_few_records(void **state)
{
    Cairn__Native__DeleteTopicRequest m = CAIRN__NATIVE__DELETE_TOPIC_REQUEST__INIT;
    struct door_conn *c = door_connect(&d, 1);
    const struct metadata_topic *topic;
    char name[16];
    int64_t end;

    set("authorization", "enforce");
    assert_int_equal(access_login(c, "ann", 1), 0);
    m.name = name;
    for (int i = 0; i < 3000; i++) {
        snprintf(name, sizeof name, "t\xff%d", i % 1000);
        assert_int_equal(access_call(c, CALL_DELETE_TOPIC, &m.base), ERR_TOPIC_FORBIDDEN);
    }
    door_run(&d, SERVICE_AUDIT_WINDOW_MS + 1000);
    topic = metadata_fsm_topic_named(service_metadata(node_service(d.nodes[0].node)), SERVICE_AUDIT_TOPIC);
    assert_int_equal(door_list_offset(admin, &topic->id, 1, -1, &end), 0);
    assert_int_equal(end, 2 * SERVICE_AUDIT_DIFFERENT_MAX + 1);
    assert_int_equal(door_list_offset(admin, &topic->id, 0, -1, &end), 0);
    assert_int_equal(end, 8); /* two users, three settings, and their old values */
}

static void unknown_fields_are_not_replicated(void **state)
{
    Acl rule = acl_make("ann", ACL_READ, ACL_TOPIC, "t", "*");

    rule.base.unknown_fields = &(ProtobufCMessageUnknownField){.tag = 99, .len = 1, .data = (uint8_t[]){1}};
    rule.base.n_unknown_fields = 1;
    assert_int_equal(access_wait(admin, access_send_item(admin, ACCESS_ACLS, &rule.base, false)), ERR_INVALID);
}

#define TEST(name, host) cmocka_unit_test_prestate_setup_teardown(name, setup, teardown, (void *)(uintptr_t)host)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_session_lasts_as_long_as_it_is_renewed, "10.0.0.7"),
        TEST(a_connection_keeps_its_user, "10.0.0.7"),
        cmocka_unit_test(a_change_is_answered_before_it_closes_its_own_connection),
        TEST(plain_needs_tls_on_a_network, "10.0.0.7"),
        TEST(guesses_are_limited_and_hold_up_no_known_password, "127.0.0.1"),
        TEST(a_flood_of_refusals_makes_few_records, "10.0.0.7"),
        TEST(unknown_fields_are_not_replicated, "10.0.0.7"),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
