/* What follows from authentication=required in a new and in an upgraded cluster: ACLs, and consent for new nodes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/fsm/access/access_state.h"
#include "node/fsm/cluster_features.h"
#include "node/service/service_rights.h"
#include "node/service/service_view.h"
#include "tests/unit/node/fixture/access_calls.h"

#define SETTLE_MS 5000
#define JOIN_MS 20000

static struct door d;
static struct door_conn *admin;

static int try_set(const char *key, const char *value)
{
    return access_wait(admin, access_send_config(admin, key, value));
}

static const struct metadata_fsm *metadata(void)
{
    return service_metadata(node_service(d.nodes[0].node));
}

static void open_cluster(uint32_t version_max)
{
    door_defaults(&d);
    d.version_max = version_max;
    d.spare_nodes = 2;
    door_open(&d, 1);
    door_run(&d, SETTLE_MS);
    admin = door_connect_admin(&d, 1);
    assert_int_equal(access_wait(admin, access_send_user(admin, "intern", 1)), 0);
}

static int close_cluster(void **state)
{
    door_close(&d);
    return 0;
}

/* Node 1 starts again, with this program. */
static void restart(void)
{
    door_kill(&d, 1);
    door_run(&d, SETTLE_MS);
    d.version_max = 0;
    door_start(&d, 1);
    door_run(&d, SETTLE_MS);
    admin = door_connect_admin(&d, 1);
}

static bool intern_may_delete(void)
{
    Cairn__Native__DeleteTopicRequest m = CAIRN__NATIVE__DELETE_TOPIC_REQUEST__INIT;
    struct door_conn *c = door_connect(&d, 1);

    m.name = (char[]){"payments"};
    assert_int_equal(access_login(c, "intern", 1), 0);
    int rv = access_call(c, CALL_DELETE_TOPIC, &m.base);
    door_disconnect(c);
    assert_true(rv == ERR_UNKNOWN_TOPIC || rv == ERR_TOPIC_FORBIDDEN);
    return rv == ERR_UNKNOWN_TOPIC;
}

static int upgrade_cluster(bool finalize)
{
    Cairn__Native__UpgradeClusterRequest m = CAIRN__NATIVE__UPGRADE_CLUSTER_REQUEST__INIT;

    m.finalize = finalize;
    m.preview = !finalize;
    m.timeout_ms = SETTLE_MS;
    return access_call(admin, CALL_UPGRADE_CLUSTER, &m.base);
}

static void count_missing(void *data, Acl *asked, uint64_t count)
{
    *(unsigned *)data += asked->operation == ACL_DELETE;
}

static void acls_are_enforced_unless_off_is_said(void **state)
{
    open_cluster(0);
    assert_int_equal(try_set("authentication", "optional"), 0);
    assert_true(intern_may_delete());
    assert_int_equal(try_set("listener.client.authentication", "required"), 0);
    assert_false(intern_may_delete());
    assert_int_equal(try_set("authentication", "required"), 0);
    assert_int_equal(try_set("listener.client.authentication", "optional"), 0);
    assert_false(intern_may_delete());
    assert_int_equal(try_set("authorization", "off"), 0);
    assert_true(intern_may_delete());
    assert_int_equal(try_set("authorization", ""), 0);
    assert_false(intern_may_delete());
}

static uint32_t send_admin(struct door_conn *c, const char *user, bool put)
{
    Admin item = CAIRN__NATIVE__ADMIN__INIT;

    item.user = (char *)(uintptr_t)user;
    return access_send_item(c, ACCESS_ADMINS, &item.base, put);
}

static struct door_conn *new_administrator(const char *user)
{
    assert_int_equal(access_wait(admin, access_send_user(admin, user, 1)), 0);
    assert_int_equal(access_wait(admin, send_admin(admin, user, true)), 0);
    struct door_conn *c = door_connect(&d, 1);
    assert_int_equal(access_login(c, user, 1), 0);
    return c;
}

static void of_two_administrators_who_resign_at_once_one_stays(void **state)
{
    open_cluster(0);
    assert_int_equal(try_set("authentication", "required"), 0);
    struct door_conn *alice = new_administrator("alice");
    struct door_conn *bob = new_administrator("bob");
    uint32_t first = send_admin(alice, "alice", false);
    uint32_t second = send_admin(bob, "bob", false);

    assert_int_equal(access_wait(alice, first) + access_wait(bob, second), ERR_REFUSED);
    assert_int_equal(metadata_fsm_access(metadata())->tables[ACCESS_ADMINS].n, 1);
}

static void no_deny_rule_demotes_the_last_administrator(void **state)
{
    RoleMember member = CAIRN__NATIVE__ROLE_MEMBER__INIT;
    Admin role = CAIRN__NATIVE__ADMIN__INIT;
    Acl rules[] = {
        acl_make("", ACL_ALTER, ACL_CLUSTER, ACL_CLUSTER_NAME, ACL_EVERY),
        acl_make("intern", ACL_ALTER, ACL_CLUSTER, ACL_CLUSTER_NAME, ACL_EVERY),
        acl_make(ACL_EVERY, ACL_ALL, ACL_CLUSTER, ACL_CLUSTER_NAME, ACL_EVERY),
    };

    open_cluster(0);
    member.user = (char[]){"intern"};
    member.role = role.role = rules[0].role = (char[]){"ops"};
    assert_int_equal(access_wait(admin, access_send_item(admin, ACCESS_MEMBERS, &member.base, true)), 0);
    assert_int_equal(access_wait(admin, access_send_item(admin, ACCESS_ADMINS, &role.base, true)), 0);
    assert_int_equal(try_set("authentication", "required"), 0);
    struct door_conn *c = door_connect(&d, 1);
    assert_int_equal(access_login(c, "intern", 1), 0);
    for (size_t i = 0; i < sizeof rules / sizeof rules[0]; i++) {
        rules[i].deny = true;
        assert_int_equal(access_wait(c, access_send_item(c, ACCESS_ACLS, &rules[i].base, true)), ERR_REFUSED);
    }
    assert_int_equal(access_wait(admin, send_admin(admin, "alice", true)), 0);
    assert_int_equal(access_wait(c, access_send_item(c, ACCESS_ACLS, &rules[0].base, true)), 0);
}

static void assert_committed(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    assert_int_equal(error, 0);
}

/* This program refuses to create that state, so the command is proposed as an older node would. */
static void require_logins_as_before(void)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__SetConfigs body = CAIRN__COMMAND__SET_CONFIGS__INIT;
    Cairn__Command__Setting setting = CAIRN__COMMAND__SETTING__INIT;
    Cairn__Command__Setting *settings[] = {&setting};
    struct cluster_proposal proposal = {.done = assert_committed, .timeout_ms = SETTLE_MS};

    setting.key = (char[]){"authentication"};
    setting.value = (char[]){"required"};
    body.set = settings;
    body.n_set = 1;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_SET_CONFIGS;
    command.set_configs = &body;
    cluster_propose(node_cluster(d.nodes[0].node), &command, &proposal);
    door_run(&d, 2 * SETTLE_MS);
}

static void finalizing_waits_for_a_choice(void **state)
{
    unsigned missing = 0;

    open_cluster(SAFE_DEFAULTS_VERSION - 1);
    require_logins_as_before();
    restart();
    assert_true(intern_may_delete());
    assert_true(service_missing(node_service(d.nodes[0].node), count_missing, &missing));
    assert_int_equal(missing, 1);
    assert_int_equal(upgrade_cluster(false), ERR_REFUSED);
    assert_int_equal(upgrade_cluster(true), ERR_REFUSED);
    assert_int_equal(metadata_fsm_version(metadata()), SAFE_DEFAULTS_VERSION - 1);

    assert_int_equal(try_set("authorization", "off"), 0);
    assert_int_equal(upgrade_cluster(true), 0);
    assert_int_equal(metadata_fsm_version(metadata()), METADATA_COMMAND_VERSION);
    assert_true(intern_may_delete());
}

static void before_finalizing_logins_need_a_choice(void **state)
{
    open_cluster(SAFE_DEFAULTS_VERSION - 1);
    restart();
    assert_int_equal(try_set("authentication", "required"), ERR_INVALID_CONFIG);
    assert_int_equal(upgrade_cluster(true), 0);
    assert_int_equal(try_set("authentication", "required"), 0);
    assert_false(intern_may_delete());
}

static void a_new_node_needs_consent(void **state)
{
    open_cluster(0);
    assert_int_equal(try_set("authentication", "required"), 0);
    door_start(&d, 2);
    door_start(&d, 3);
    door_run(&d, JOIN_MS);
    restart(); /* a starting node does not know the configs yet */
    door_run(&d, JOIN_MS);
    assert_int_equal(metadata_fsm_nodes(metadata()), 1);

    assert_int_equal(try_set("join.allowed.nodes", "node2"), ERR_INVALID_CONFIG);
    assert_int_equal(try_set("join.allowed.nodes", "13,2,30"), 0);
    door_run(&d, JOIN_MS);
    assert_non_null(metadata_fsm_node(metadata(), 2));
    assert_null(metadata_fsm_node(metadata(), 3));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(acls_are_enforced_unless_off_is_said, close_cluster),
        cmocka_unit_test_teardown(of_two_administrators_who_resign_at_once_one_stays, close_cluster),
        cmocka_unit_test_teardown(no_deny_rule_demotes_the_last_administrator, close_cluster),
        cmocka_unit_test_teardown(finalizing_waits_for_a_choice, close_cluster),
        cmocka_unit_test_teardown(before_finalizing_logins_need_a_choice, close_cluster),
        cmocka_unit_test_teardown(a_new_node_needs_consent, close_cluster),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
