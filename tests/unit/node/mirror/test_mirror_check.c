/* "cairn mirror check" refuses the sources that a mirror cannot read. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "node/mirror/mirror_token.h"
#include "node/service/mirror/mirror_admin.h"
#include "proto/kafka/messages/offset_for_leader_epoch.h"
#include "tests/unit/node/fixture/mirror_world.h"

static struct mirror_world w;
static bool answered;
static char refusal[1024]; /* the last error among the notes */

static void checked(void *data, int error, const char *text, const Cairn__Native__CheckMirrorResponse *response)
{
    assert_int_equal(error, 0);
    for (size_t i = 0; i < response->n_notes; i++) {
        if (response->notes[i]->severity == MIRROR_ERROR) {
            snprintf(refusal, sizeof refusal, "%s", response->notes[i]->text);
        }
    }
    answered = true;
}

static void begin_check(struct env *env, void *data)
{
    Cairn__Native__ChangeMirrorRequest request = CAIRN__NATIVE__CHANGE_MIRROR_REQUEST__INIT;
    static const struct service_context self = {
        .who = &service_identity_node, .listener = "", .client = "", .address = ""};

    request.name = w.spec.name;
    request.action = (char[]){"update"};
    service_mirror_check(node_service(w.door.nodes[0].node), &self, &request, checked, NULL);
}

static bool is_answered(void *data)
{
    return answered;
}

static const char *check_source(void)
{
    answered = false;
    refusal[0] = '\0';
    assert_true(sim_node_call(w.door.nodes[0].machine, begin_check, NULL));
    assert_true(door_until(&w.door, is_answered, NULL, MIRROR_PATIENCE_MS));
    return refusal;
}

static void sources_that_cannot_be_read_are_refused(void **state)
{
    door_defaults(&w.door);
    mirror_world_open(&w, 1);
    struct source_topic *t = source_create(&w.source, "t", 1);
    (void)source_append(t->partitions[0], &(struct source_write){0});
    w.source.fetch_version_max = 10;
    source_set_config(t, "message.format.version", "0.11.0-IV2");
    mirror_world_save(&w);
    mirror_await_copied(&w, t->partitions[0]);
    assert_string_equal(check_source(), "");

    source_set_config(t, "message.format.version", "0.10.2-IV0");
    assert_non_null(strstr(check_source(), "message.format.version=0.10.2"));
    w.source.fetch_version_max = 8;
    assert_non_null(strstr(check_source(), "of Fetch. Mirrors need Kafka 2.1"));
    w.source.fetch_version_max = 0;
    w.source.older_api = KAFKA_API_OFFSET_FOR_LEADER_EPOCH;
    w.source.older_version_max = 1;
    assert_non_null(strstr(check_source(), "OffsetForLeaderEpoch"));
    mirror_world_close(&w);
}

static void brokers_names_tell_the_aws_region(void **state)
{
    static const char *const cases[][2] = {
        {"b-1.old.abc123.c2.kafka.eu-west-1.amazonaws.com", "eu-west-1"},
        {"b-2.us-east-1.abc123.c2.kafka.ap-southeast-2.amazonaws.com", "ap-southeast-2"},
        {"boot-abc.c1.kafka-serverless.us-gov-west-1.amazonaws.com", "us-gov-west-1"},
        {"b-1.old.abc123.c2.kafka.cn-northwest-1.amazonaws.com.cn", "cn-northwest-1"},
        {"boot-abc.c1.kafka-serverless.us-east-2.api.aws", "us-east-2"},
        {"ec2-192-0-2-1.eu-west-1.compute.amazonaws.com", "fallback"},
        {"kafka-east-1.eu-kafka-1.example.com.", "fallback"},
    };
    char region[MIRROR_REGION_SIZE];

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        mirror_aws_region(cases[i][0], "fallback", region);
        assert_string_equal(region, cases[i][1]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(sources_that_cannot_be_read_are_refused),
                                       cmocka_unit_test(brokers_names_tell_the_aws_region)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
