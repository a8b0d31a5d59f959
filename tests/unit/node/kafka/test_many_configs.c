/* Configs of many groups: how many fit, that all are listed, and that queues follow their changes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/service/admin/service_config.h"
#include "node/service/queue/service_queue.h"
#include "node/service/service_view.h"
#include "proto/kafka/messages/list_config_resources.h"
#include "proto/native/operate.pb-c.h"
#include "tests/unit/node/fixture/access_calls.h"
#include "tests/unit/node/fixture/kafka_door.h"

#define GROUPS 16000 /* their list is larger than a frame's message */
#define RESOURCE_GROUP 32
#define LIMIT_MS 60000

static struct door d;
static struct door_conn *admin;

static int setup(void **state)
{
    door_defaults(&d);
    door_open(&d, 1);
    admin = door_connect_admin(&d, 1);
    return 0;
}

static int teardown(void **state)
{
    door_close(&d);
    return 0;
}

static int set_config(const char *key, const char *value)
{
    return access_wait(admin, access_send_config(admin, key, value));
}

/* For the groups "g<begin>" and following, in one request. */
static int enable_retries(uint32_t begin, uint32_t n)
{
    static char on[] = "true";
    Cairn__Native__ClusterConfigRequest m = CAIRN__NATIVE__CLUSTER_CONFIG_REQUEST__INIT;
    Cairn__Native__KeyValue changes[SERVICE_CONFIG_CHANGES_MAX];
    Cairn__Native__KeyValue *pointers[SERVICE_CONFIG_CHANGES_MAX];
    char keys[SERVICE_CONFIG_CHANGES_MAX][64];

    for (uint32_t i = 0; i < n; i++) {
        snprintf(keys[i], sizeof keys[i], "group.g%u.retries.enable", begin + i);
        cairn__native__key_value__init(&changes[i]);
        changes[i].key = keys[i];
        changes[i].value = on;
        pointers[i] = &changes[i];
    }
    m.changes = pointers;
    m.n_changes = n;
    return access_call(admin, CALL_CLUSTER_CONFIG, &m.base);
}

static const struct queue_rules *rules_of(const char *group)
{
    door_run(&d, 1000);
    return service_queue_rules(node_service(d.nodes[0].node), group);
}

static uint32_t count_listed_retries(void)
{
    Cairn__Native__ClusterConfigRequest m = CAIRN__NATIVE__CLUSTER_CONFIG_REQUEST__INIT;
    Cairn__Native__ClusterConfigResponse *r;
    struct door_answer *a;
    uint32_t n = 0;

    m.long_answer = true;
    a = door_wait(admin, door_send(admin, CALL_CLUSTER_CONFIG, &m.base, NULL, 0), LIMIT_MS);
    assert_non_null(a);
    assert_int_equal(a->header.status, 0);
    r = cairn__native__cluster_config_response__unpack(NULL, a->header.payload_length, a->payload);
    assert_non_null(r);
    for (size_t i = 0; i < r->n_configs; i++) {
        const Cairn__Native__ClusterConfig *c = r->configs[i];
        assert_true(i == 0 || strcmp(r->configs[i - 1]->key, c->key) < 0);
        if (c->is_set && strstr(c->key, ".retries.enable") != NULL) {
            assert_in_range(c->like, 1, i);
            assert_string_equal(r->configs[c->like - 1]->help, cluster_config_rows[CLUSTER_CONFIG_QUEUE_RETRIES].help);
            n++;
        }
    }
    cairn__native__cluster_config_response__free_unpacked(r, NULL);
    door_answer_free(a);
    return n;
}

static int32_t count_group_resources(void)
{
    int8_t type = RESOURCE_GROUP;
    const struct kafka_list_config_resources_request m = {&type, 1};
    struct kafka_list_config_resources_response r;
    struct kafka_door k;

    kafka_door_open(&k, &d, 1);
    kafka_door_ask(&k, KAFKA_API_LIST_CONFIG_RESOURCES, 1, &m, &r);
    kafka_door_close(&k);
    return r.config_resources_count;
}

static void many_groups_have_retries_and_are_listed(void **state)
{
    for (uint32_t i = 0; i < GROUPS; i += SERVICE_CONFIG_CHANGES_MAX) {
        assert_int_equal(enable_retries(i, SERVICE_CONFIG_CHANGES_MAX), 0);
    }
    assert_true(rules_of("g0")->retries && rules_of("g15999")->committed);
    assert_false(rules_of("g16000")->retries);
    assert_int_equal(count_listed_retries(), GROUPS);
    assert_int_equal(count_group_resources(), GROUPS);
}

static void a_change_derives_only_the_rules_that_it_affects(void **state)
{
    const struct queue_rules *untouched;

    assert_int_equal(enable_retries(0, 3), 0);
    untouched = rules_of("g2");
    assert_int_equal(set_config("group.g1.share.order", "key"), 0);
    assert_int_equal(set_config("group.g0.retries.enable", ""), 0);
    assert_int_equal(set_config("group.g0.share.isolation.level", ""), 0);
    assert_true(rules_of("g1")->ordered && rules_of("g1")->retries);
    assert_string_equal(rules_of("g0")->group, "");
    assert_ptr_equal(rules_of("g2"), untouched);

    assert_int_equal(set_config("errors.deadletterqueue.topic.name.prefix", "dead."), 0);
    assert_string_equal(rules_of("g2")->dead.name, "dead.g2");
}

static void queue_configs_of_long_group_ids_are_refused(void **state)
{
    char key[512];

    for (int length = QUEUE_NAME_SIZE - 1; length < CLUSTER_CONFIG_KEY_SIZE + 5; length++) {
        int expected = length < QUEUE_NAME_SIZE ? 0 : ERR_INVALID_CONFIG;
        snprintf(key, sizeof key, "group.%0*d.share.order", length, 0);
        assert_int_equal(set_config(key, "key"), expected);
        snprintf(key, sizeof key, "group.%0*d.errors.deadletterqueue.copy.record.enable", length, 0);
        assert_int_equal(set_config(key, "false"), expected);
    }
    snprintf(key, sizeof key, "%0*d", QUEUE_NAME_SIZE - 1, 0);
    assert_true(rules_of(key)->ordered && !rules_of(key)->copies);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(many_groups_have_retries_and_are_listed, setup, teardown),
        cmocka_unit_test_setup_teardown(a_change_derives_only_the_rules_that_it_affects, setup, teardown),
        cmocka_unit_test_setup_teardown(queue_configs_of_long_group_ids_are_refused, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
