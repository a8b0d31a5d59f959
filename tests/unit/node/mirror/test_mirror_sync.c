/* What a mirror keeps in sync beside records and offsets, from a scripted Kafka. tests/integration/mirror_sync.py has
 * schemas and retries, which need a Cairn source. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/fsm/access/access_state.h"
#include "node/fsm/metadata/cluster_config.h"
#include "proto/kafka/kafka_error.h"
#include "proto/kafka/messages/describe_configs.h"
#include "proto/kafka/messages/list_config_resources.h"
#include "tests/sim/source/source_internal.h"
#include "tests/unit/node/fixture/promotion_calls.h"

#define ROUNDS_MS 12000
#define LONG_MS 40000 /* a promotion that nothing stops is over by then */
#define SPEC ((Cairn__Native__MirrorSpec)CAIRN__NATIVE__MIRROR_SPEC__INIT)
#define LIST(text) ((char *[]){(char *)(uintptr_t)(text)})

enum { DENY = 2, ALLOW, LITERAL = 3, RESOURCE_GROUP = 32, SOURCE_DEFAULT = 5, SOURCE_GROUP = 8 };

static struct scripted_configs {
    bool (*serve_others)(void *data, struct source_call *call);
    const char *isolation; /* of every group; NULL: not set */
    int16_t error;
} configs;

/* As Kafka 4.0 for a user without rights on the cluster: the groups that have configs cannot be listed. */
static bool serve_group_configs(void *data, struct source_call *call)
{
    const struct kafka_describe_configs_request *in = call->request;
    struct kafka_describe_configs_response *out = call->response;

    if (call->api == KAFKA_API_LIST_CONFIG_RESOURCES) {
        ((struct kafka_list_config_resources_response *)call->response)->error_code =
            KAFKA_ERROR_CLUSTER_AUTHORIZATION_FAILED;
        return true;
    }
    if (call->api != KAFKA_API_DESCRIBE_CONFIGS || in->resources[0].resource_type != RESOURCE_GROUP) {
        return configs.serve_others(data, call);
    }
    out->results = source_alloc(call->arena, (size_t)in->resources_count, sizeof *out->results);
    for (; out->results_count < in->resources_count; out->results_count++) {
        struct kafka_describe_configs_response_config *c = source_alloc(call->arena, 1, sizeof *c);
        c->name = kafka_string("share.isolation.level");
        c->value = kafka_string(configs.isolation != NULL ? configs.isolation : "read_uncommitted");
        c->config_source = configs.isolation != NULL ? SOURCE_GROUP : SOURCE_DEFAULT;
        out->results[out->results_count] = (struct kafka_describe_configs_response_result){
            .error_code = configs.error,
            .resource_name = in->resources[out->results_count].resource_name,
            .configs = c,
            .configs_count = 1};
    }
    return true;
}

static int set_up(void **state)
{
    scene_open(7, 0);
    configs = (struct scripted_configs){.serve_others = source.serve};
    source.serve = serve_group_configs;
    return 0;
}

static int tear_down(void **state)
{
    scene_close();
    return 0;
}

static bool isolation_is_set(const char *group)
{
    return cluster_config_named(newest_metadata(), CLUSTER_CONFIG_QUEUE_ISOLATION, group) != NULL;
}

static void expect_no_promotion(const char *reason)
{
    change_topics(NULL, MIRROR_PROMOTING);
    door_run(&d, LONG_MS);
    assert_int_equal(topic_here("in")->mirroring.state, MIRROR_PROMOTING);
    assert_true(has_note("promotion_waits", reason));
}

static void only_chosen_groups_are_copied(void **state)
{
    Cairn__Native__MirrorSpec spec = SPEC;
    const char *names[] = {"pay", "pay-test", "other"};

    for (size_t i = 0; i < 3; i++) {
        source_offset(source_group(&groups, names[i]), "in", 0)->offset = 0;
        source_group(&groups, names[i])->has_members = i > 0;
    }
    configs.isolation = "READ_COMMITTED";
    spec.groups = LIST("pay.*");
    spec.excluded_groups = LIST(".*-test");
    spec.n_groups = spec.n_excluded_groups = 1;
    set_mirror_to(spec);
    change_topics(NULL, MIRROR_PROMOTING);
    AWAIT(is_open("in"));
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(stored_offset(names[i], "in", 0), i == 0 ? 0 : -1);
        assert_int_equal(isolation_is_set(names[i]), i == 0);
    }
}

static void group_configs_follow_unless_they_are_local(void **state)
{
    Cairn__Native__MirrorSpec spec = SPEC;

    (void)source_group(&groups, "g");
    configs.isolation = "read_committed";
    set_mirror_to(spec);
    AWAIT(isolation_is_set("g"));
    spec.local_configs = LIST("share.isolation.level");
    spec.n_local_configs = 1;
    set_mirror_to(spec);
    configs.isolation = NULL;
    door_run(&d, ROUNDS_MS);
    assert_true(isolation_is_set("g"));
    set_mirror_to(SPEC);
    AWAIT(!isolation_is_set("g"));
}

static void unreadable_group_configs_stop_the_promotion(void **state)
{
    source_group(&groups, "g")->share = true;
    configs.error = KAFKA_ERROR_GROUP_AUTHORIZATION_FAILED;
    set_mirror_to(SPEC);
    expect_no_promotion("DescribeConfigs");
    configs.error = KAFKA_ERROR_INVALID_REQUEST; /* Kafka 3 has no group configs */
    AWAIT(is_open("in"));
}

/* Release 0.2.0 asked only for Describe on the groups. */
static void unreadable_timeouts_of_consumer_groups_only_warn(void **state)
{
    source.cluster_id = "ae9ed809-94b6-7b9a-e181-6c5bced4188f";
    (void)source_group(&groups, "g");
    configs.error = KAFKA_ERROR_GROUP_AUTHORIZATION_FAILED;
    set_mirror_to(SPEC);
    door_run(&d, ROUNDS_MS);
    assert_true(has_note("differs_from_source", "timeouts and retry rules of consumer groups"));
    change_topics(NULL, MIRROR_PROMOTING);
    AWAIT(is_open("in"));
}

/* A source that is failing may leave a group out of its list. */
static void offsets_are_deleted_only_if_their_coordinator_confirms_it(void **state)
{
    struct source_group *g = source_group(&groups, "g");

    source_offset(g, "in", 0)->offset = 0;
    set_mirror_to(SPEC);
    AWAIT(stored_offset("g", "in", 0) == 0);
    g->unlisted = true;
    g->error = KAFKA_ERROR_COORDINATOR_NOT_AVAILABLE;
    expect_no_promotion("cannot read the offsets");
    assert_int_equal(stored_offset("g", "in", 0), 0);
    g->error = 0;
    g->n_offsets = 0;
    AWAIT(is_open("in") && stored_offset("g", "in", 0) == -1);
}

static size_t rules_here(void)
{
    return metadata_fsm_access(newest_metadata())->tables[ACCESS_ACLS].n;
}

static void acls_follow_except_the_rule_that_stops_producers(void **state)
{
    struct kafka_describe_acls_response_acl acls[] = {
        {kafka_string("User:alice"), kafka_string("*"), ACL_WRITE, ALLOW},
        {kafka_string("User:*"), kafka_string("*"), ACL_WRITE, DENY},
        {kafka_string("User:bob"), kafka_string("*"), ACL_READ, DENY},
        {kafka_string("Group:guests"), kafka_string("*"), ACL_READ, DENY},
    };
    struct kafka_describe_acls_response_resource resource = {ACL_TOPIC, kafka_string("in"), LITERAL, acls, 4};
    Cairn__Native__MirrorSpec spec = SPEC;

    groups.acls = &resource;
    groups.n_acls = 1;
    spec.sync_acls = true;
    set_mirror_to(spec);
    AWAIT(rules_here() == 2 && has_note("differs_from_source", "denies all users"));
    expect_no_promotion("Group:guests");
    resource.acls_count = 2;
    AWAIT(is_open("in"));
    assert_int_equal(rules_here(), 1);
    resource.acls_count = 0; /* the source is dismantled */
    door_run(&d, ROUNDS_MS);
    assert_int_equal(rules_here(), 1);
}

static void group_acls_become_roles_on_request(void **state)
{
    struct kafka_describe_acls_response_acl acl = {kafka_string("Group:guests"), kafka_string("*"), ACL_READ, DENY};
    struct kafka_describe_acls_response_resource resource = {ACL_TOPIC, kafka_string("in"), LITERAL, &acl, 1};
    Cairn__Native__MirrorSpec spec = SPEC;

    groups.acls = &resource;
    groups.n_acls = 1;
    spec.acls_copied = spec.role_acls = true; /* the only copy was made without --role-acls */
    set_mirror_to(spec);
    expect_no_promotion("Group:guests");
    spec.copy_acls = true;
    set_mirror_to(spec);
    AWAIT(rules_here() == 1);
    const Acl *rule = (const Acl *)metadata_fsm_access(newest_metadata())->tables[ACCESS_ACLS].items[0];
    assert_string_equal(rule->user, "");
    assert_string_equal(rule->role, "guests");
}

static void change_rule_here(Acl rule, bool removes)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Native__AccessChange change = CAIRN__NATIVE__ACCESS_CHANGE__INIT;
    AccessItems items = CAIRN__NATIVE__ACCESS_ITEMS__INIT;
    ProtobufCMessage *item = &rule.base;
    uint8_t secret[ACCESS_SECRET_SIZE] = {1};

    access_items_set(&items, ACCESS_ACLS, &item, 1);
    change.remove = removes ? &items : NULL;
    change.put = removes ? NULL : &items;
    change.secret = (ProtobufCBinaryData){sizeof secret, secret};
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_CHANGE_ACCESS;
    command.change_access = &change;
    commit_command(&command);
}

/* Alice and Bob may read "in". */
static struct kafka_describe_acls_response_resource *add_source_rules(void)
{
    static struct kafka_describe_acls_response_acl acls[2];
    static struct kafka_describe_acls_response_resource resource;

    acls[0] = (struct kafka_describe_acls_response_acl){kafka_string("User:alice"), kafka_string("*"), ACL_READ, ALLOW};
    acls[1] = (struct kafka_describe_acls_response_acl){kafka_string("User:bob"), kafka_string("*"), ACL_READ, ALLOW};
    resource = (struct kafka_describe_acls_response_resource){ACL_TOPIC, kafka_string("in"), LITERAL, acls, 2};
    groups.acls = &resource;
    groups.n_acls = 1;
    return &resource;
}

static void removals_are_followed_after_a_pause_and_a_restart(void **state)
{
    struct kafka_describe_acls_response_resource *rules = add_source_rules();
    Cairn__Native__MirrorSpec spec = SPEC;

    (void)source_group(&groups, "g");
    configs.isolation = "read_committed";
    spec.sync_acls = true;
    set_mirror_to(spec);
    AWAIT(rules_here() == 2 && isolation_is_set("g"));
    change_rule_here(acl_make("o'neil", ACL_WRITE, ACL_TOPIC, "*", "10.0.0.0/8"), false);
    spec.paused = true;
    set_mirror_to(spec);
    rules->acls_count = 1;
    configs.isolation = NULL;
    for (unsigned i = 1; i <= d.n; i++) {
        door_kill(&d, i);
        door_start(&d, i);
        door_run(&d, ROUNDS_MS);
    }
    spec.paused = false;
    set_mirror_to(spec);
    AWAIT(rules_here() == 2 && !isolation_is_set("g"));
    AWAIT(has_note("differs_from_source", "cairn acl revoke 'o'\"'\"'neil' --write 'topic:*' --host 10.0.0.0/8\""));
}

/* An opposite mirror may carry it to the source. */
static void a_local_change_stays_for_a_while_if_the_source_is_cairn(void **state)
{
    struct kafka_describe_acls_response_resource *rules = add_source_rules();
    Cairn__Native__MirrorSpec spec = SPEC;

    source.cluster_id = "ae9ed809-94b6-7b9a-e181-6c5bced4188f";
    (void)source_group(&groups, "g");
    spec.sync_acls = true;
    set_mirror_to(spec);
    AWAIT(rules_here() == 2);
    door_run(&d, ROUNDS_MS);
    change_rule_here(acl_make("bob", ACL_READ, ACL_TOPIC, "in", "*"), true);
    admin = door_connect(&d, 1);
    set_config("group.g.share.isolation.level", "read_committed");
    door_run(&d, ROUNDS_MS);
    assert_true(rules_here() == 1 && isolation_is_set("g"));
    assert_true(has_note("differs_from_source", "\"bob\" read on topic \"in\" (host *) was changed in this cluster"));
    rules->acls_count = 1;
    AWAIT(!isolation_is_set("g") && has_note("local_difference", "group.g.share.isolation.level was changed"));
    door_run(&d, ROUNDS_MS);
    assert_int_equal(rules_here(), 1);
}

static void what_is_not_synced_only_warns(void **state)
{
    (void)add_source_rules();
    change_rule_here(acl_make("bob", ACL_READ, ACL_TOPIC, "in", "*"), false);
    source_set_config(input, "confluent.value.schema.validation", "true");
    set_mirror_to(SPEC);
    AWAIT(has_note("not_synced", "ACLs of the source that this cluster lacks: 1."));
    change_topics(NULL, MIRROR_PROMOTING);
    AWAIT(has_note("promotion_warning", "does not copy schemas"));
    AWAIT(is_open("in"));
    assert_int_equal(rules_here(), 1);
}

static int64_t log_start_here(void)
{
    return partition_fsm_log_start(partition_here("in", 0));
}

static void retention_follows_the_source_until_the_promotion(void **state)
{
    source_set_config(input, "retention.ms", "5000");
    for (int i = 0; i < 6; i++) {
        (void)source_append(input->partitions[0], &(struct source_write){.records = 1});
    }
    source_offset(source_group(&groups, "slow"), "in", 0)->offset = 2;
    set_mirror_to(SPEC);
    AWAIT(has_note("records_will_expire", "\"slow\" has not read offsets 2 to 5 of in-0"));
    expect_no_promotion("will expire");
    door_run(&d, LONG_MS);
    assert_int_equal(log_start_here(), 0);
    source_delete_records(input->partitions[0], 1);
    AWAIT(log_start_here() == 1);
    source_offset(source_group(&groups, "slow"), "in", 0)->offset = 6;
    AWAIT(is_open("in") && log_start_here() == 6);
}

static void a_local_retention_outlasts_that_of_the_source(void **state)
{
    Cairn__Native__MirrorSpec spec = SPEC;

    source_set_config(input, "retention.ms", "-1");
    (void)source_append(input->partitions[0], &(struct source_write){.records = 3});
    spec.local_configs = LIST("retention.ms");
    spec.n_local_configs = 1;
    set_mirror_to(spec);
    AWAIT(is_caught_up(input));
    source_set_config(input, "retention.ms", "1000");
    source_delete_records(input->partitions[0], 3);
    (void)source_append(input->partitions[0], &(struct source_write){.records = 1});
    door_run(&d, LONG_MS);
    assert_string_equal(metadata_topic_config(topic_here("in"), "retention.ms"), "-1");
    assert_true(is_caught_up(input) && log_start_here() == 0);
    set_mirror_to(SPEC);
    AWAIT(log_start_here() == 3);
}

int main(int argc, char **argv)
{
#define SCENE(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        SCENE(only_chosen_groups_are_copied),
        SCENE(group_configs_follow_unless_they_are_local),
        SCENE(unreadable_group_configs_stop_the_promotion),
        SCENE(unreadable_timeouts_of_consumer_groups_only_warn),
        SCENE(offsets_are_deleted_only_if_their_coordinator_confirms_it),
        SCENE(acls_follow_except_the_rule_that_stops_producers),
        SCENE(group_acls_become_roles_on_request),
        SCENE(removals_are_followed_after_a_pause_and_a_restart),
        SCENE(a_local_change_stays_for_a_while_if_the_source_is_cairn),
        SCENE(what_is_not_synced_only_warns),
        SCENE(retention_follows_the_source_until_the_promotion),
        SCENE(a_local_retention_outlasts_that_of_the_source),
    };

    if (argc > 1) {
        cmocka_set_test_filter(argv[1]);
    }
    return cmocka_run_group_tests(tests, NULL, NULL);
}
