/* Cancels each background job at each of its steps, while the step's operations are under way, and checks that its work
 * gets done all the same. Other tasks are cancelled after each event. AddressSanitizer finds what a cancelled task
 * leaks or uses after it was freed. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <string.h>

#include "node/fsm/access/access_state.h"
#include "node/fsm/metadata/cluster_config.h"
#include "node/fsm/metadata/metadata_erasure.h"
#include "node/fsm/schema/registry.h"
#include "node/service/console/service_console.h"
#include "node/service/consumer/service_group.h"
#include "node/service/health/service_probes.h"
#include "node/service/mirror/mirror_readiness.h"
#include "node/service/service_audit.h"
#include "node/service/service_guard.h"
#include "node/service/service_internal.h"
#include "node/service/service_view.h"
#include "node/service/task/job.h"
#include "proto/kafka/kafka_error.h"
#include "proto/kafka/messages/describe_client_quotas.h"
#include "proto/kafka/messages/describe_configs.h"
#include "proto/kafka/messages/list_config_resources.h"
#include "proto/native/merge.h"
#include "raft/env/env_download.h"
#include "tests/sim/source/source_internal.h"
#include "tests/unit/node/fixture/access_calls.h"
#include "tests/unit/node/fixture/bucket_jobs.h"
#include "tests/unit/node/fixture/promotion_calls.h"

static struct service *service_of(unsigned i)
{
    return node_service(d.nodes[i].node);
}

static bool was_cancelled(void)
{
    for (unsigned i = 0; i < d.n; i++) {
        if (!jobs_cancel_is_pending(service_of(i))) {
            return true;
        }
    }
    return false;
}

static bool has_succeeded(const struct job_kind *kind)
{
    for (unsigned i = 0; i < d.n; i++) {
        for (const struct job *job = job_next(service_of(i), NULL); job != NULL; job = job_next(service_of(i), job)) {
            if (job->kind == kind && job->status.last_success_ms != 0) {
                return true;
            }
        }
    }
    return false;
}

static void append(struct source_topic *t, int32_t records)
{
    (void)source_append(t->partitions[0], &(struct source_write){.records = records});
}

/* ---- scenarios: each makes a job run through all of its steps ---- */

static void move_from_kafka(const struct job_kind *kind)
{
    static struct kafka_describe_acls_response_acl acl;
    static struct kafka_describe_acls_response_resource resource;
    enum { TOPIC = 2, ALLOW = 3, LITERAL = 3, WRITE = 4 };

    acl = (struct kafka_describe_acls_response_acl){kafka_string("User:alice"), kafka_string("*"), WRITE, ALLOW};
    resource = (struct kafka_describe_acls_response_resource){TOPIC, kafka_string("in"), LITERAL, &acl, 1};
    groups.acls = &resource;
    groups.n_acls = 1;
    append(input, 10);
    source_offset(source_group(&groups, "g"), "in", 0)->offset = 4;
    set_mirror(true);
    AWAIT(is_caught_up(input) && stored_offset("g", "in", 0) == 4);
    source_offset(source_group(&groups, "g"), "in", 0)->offset = 7;
    change_topics(NULL, MIRROR_PROMOTING);
    AWAIT(is_open("in") && is_open("out"));
    assert_int_equal(stored_offset("g", "in", 0), 7);
    assert_int_equal(partition_fsm_high_watermark(partition_here("in", 0)), 10);
    assert_int_equal(metadata_fsm_access(newest_metadata())->tables[ACCESS_ACLS].n, 1);
    append(input, 1);
    AWAIT(has_note("source_still_written", "1 records in in-0"));
}

static bool (*serve_others)(void *data, struct source_call *call);

/* The source has one quota, and each group has one config. */
static bool serve_settings(void *data, struct source_call *call)
{
    static struct kafka_describe_client_quotas_response_entity user;
    static struct kafka_describe_client_quotas_response_value rate;
    static struct kafka_describe_client_quotas_response_entry quota = {&user, 1, &rate, 1};
    static struct kafka_describe_configs_response_config config;
    static struct kafka_describe_configs_response_result result = {.configs = &config, .configs_count = 1};
    const struct kafka_describe_configs_request *configs = call->request;
    enum { RESOURCE_GROUP = 32, SET_FOR_GROUP = 8 };

    if (call->api == KAFKA_API_DESCRIBE_CLIENT_QUOTAS) {
        user.entity_type = kafka_string("user");
        user.entity_name = kafka_string("alice");
        rate = (struct kafka_describe_client_quotas_response_value){kafka_string("producer_byte_rate"), 1000};
        ((struct kafka_describe_client_quotas_response *)call->response)->entries = &quota;
        ((struct kafka_describe_client_quotas_response *)call->response)->entries_count = 1;
    } else if (call->api == KAFKA_API_LIST_CONFIG_RESOURCES) {
        ((struct kafka_list_config_resources_response *)call->response)->error_code =
            KAFKA_ERROR_CLUSTER_AUTHORIZATION_FAILED;
    } else if (call->api == KAFKA_API_DESCRIBE_CONFIGS && configs->resources[0].resource_type == RESOURCE_GROUP) {
        config.name = kafka_string("share.isolation.level");
        config.value = kafka_string("read_committed");
        config.config_source = SET_FOR_GROUP;
        result.resource_name = configs->resources[0].resource_name;
        ((struct kafka_describe_configs_response *)call->response)->results = &result;
        ((struct kafka_describe_configs_response *)call->response)->results_count = 1;
    } else {
        return serve_others(data, call);
    }
    return true;
}

/* The source's schema registry has one schema. Two jobs of the metadata leader read it, one request at a time. */
static struct registry_request {
    struct timer timer;
    struct env *env;
    struct env_download *download; /* NULL: it is unused */
} requests[2];

static void answer_download(struct timer *timer)
{
    struct registry_request *request = container_of(timer, struct registry_request, timer);
    struct env_download *download = request->download;
    const char *body = "{\"compatibilityLevel\": \"FULL\"}";

    if (strstr(download->url, "/keks?") != NULL) {
        body = "[\"k\"]";
    } else if (strstr(download->url, "/keks/k?") != NULL) {
        body = "{\"name\": \"k\", \"kmsType\": \"t\", \"kmsKeyId\": \"i\"}";
    } else if (strstr(download->url, "/deks") != NULL) {
        body = "[]";
    } else if (strstr(download->url, "/versions/1") != NULL) {
        body = "{\"id\": 7, \"schema\": \"\\\"string\\\"\"}";
    } else if (strstr(download->url, "/versions") != NULL) {
        body = "[1]";
    } else if (strstr(download->url, "/subjects") != NULL) {
        body = "[\"in-value\"]";
    }
    request->download = NULL;
    download->status = 200;
    download->done(download, body, strlen(body), NULL);
}

static int start_download(struct env *env, struct env_download *download)
{
    struct registry_request *request = &requests[requests[0].download != NULL];

    assert_null(request->download);
    request->env = env;
    request->download = download;
    timer_init(&request->timer, answer_download);
    env_timer_start(env, &request->timer, 1);
    return 0;
}

static void stop_download(struct env_download *download)
{
    for (size_t i = 0; i < 2; i++) {
        if (download == requests[i].download) {
            env_timer_stop(requests[i].env, &requests[i].timer);
            requests[i].download = NULL;
        }
    }
}

static void copy_settings(const struct job_kind *kind)
{
    static const struct env_downloader downloader = {start_download, stop_download, stop_download};
    Cairn__Native__MirrorRegistry from = CAIRN__NATIVE__MIRROR_REGISTRY__INIT;
    Cairn__Native__MirrorSpec spec = CAIRN__NATIVE__MIRROR_SPEC__INIT;

    for (unsigned i = 0; i < d.n; i++) {
        service_of(i)->guard->params.oauth.downloader = &downloader;
    }
    serve_others = source.serve;
    source.serve = serve_settings;
    (void)source_group(&groups, "g");
    from.url = TEXT("http://registry");
    spec.registry = &from;
    spec.sync_quotas = true;
    set_mirror_to(spec);
    AWAIT(metadata_fsm_access(newest_metadata())->tables[ACCESS_QUOTAS].n == 1);
    AWAIT(cluster_config_named(newest_metadata(), CLUSTER_CONFIG_QUEUE_ISOLATION, "g") != NULL);
    AWAIT(registry_with_id(metadata_fsm_registry(newest_metadata()), 7) != NULL);
    AWAIT(metadata_fsm_registry(newest_metadata())->keys.n == 1);
}

static void find_expiring_records(const struct job_kind *kind)
{
    source_set_config(input, "retention.ms", "5000");
    append(input, 3);
    source_offset(source_group(&groups, "g"), "in", 0)->offset = 1;
    set_mirror(false);
    AWAIT(has_note("records_will_expire", "offsets 1 to 2 of in-0"));
}

static bool reports_missing_credentials(void)
{
    const struct job *job = job_next(service_of(0), NULL);

    while (job != NULL && job->kind != &mirror_secrets_job) {
        job = job_next(service_of(0), job);
    }
    return job != NULL && job->status.failures > 0;
}

static void lose_credentials(const struct job_kind *kind)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Native__SetMirror set = CAIRN__NATIVE__SET_MIRROR__INIT;
    Cairn__Native__MirrorSpec spec = CAIRN__NATIVE__MIRROR_SPEC__INIT;
    Cairn__Native__MirrorSource from = CAIRN__NATIVE__MIRROR_SOURCE__INIT;
    char *address = TEXT("k1:9092");
    char *pattern = TEXT(".*");

    from.bootstrap = &address;
    from.n_bootstrap = 1;
    from.secrets_id = 77;
    spec.name = TEXT("old");
    spec.source = &from;
    spec.source_cluster_id = TEXT(source.cluster_id);
    spec.topics = &pattern;
    spec.n_topics = 1;
    set.spec = &spec;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_SET_MIRROR;
    command.set_mirror = &set;
    commit_command(&command);
    AWAIT(reports_missing_credentials());
}

static void hold_retention(const struct job_kind *kind)
{
    admin = door_connect(&d, 1);
    assert_int_equal(door_create_topic(&d, "t", 1, 3, &topic), 0);
    (void)coordinator_of("g");
    commit_here("g", "t", 0, 1, -1);
    set_topic_config("t", "retention.hold.groups", "g");
    set_topic_config("t", "retention.ms", "1");
    write_records(&topic, 0, 1);
    write_records(&topic, 0, 1);
    AWAIT(partition_fsm_log_start(partition_here("t", 0)) == 1);
}

static void hold_partitions(const struct job_kind *kind)
{
    Cairn__Native__AddHeldPartitionsRequest m = CAIRN__NATIVE__ADD_HELD_PARTITIONS_REQUEST__INIT;

    admin = door_connect(&d, 1);
    assert_int_equal(door_create_topic(&d, "t", 1, 3, &topic), 0);
    (void)coordinator_of("g");
    write_records(&topic, 0, 1);
    commit_here("g", "t", 0, 1, -1);
    m.name = TEXT("t");
    m.partitions = 2;
    m.producer_wait_ms = 1000;
    m.groups = &(char *){TEXT("g")};
    m.n_groups = 1;
    assert_int_equal(access_call(admin, CALL_ADD_HELD_PARTITIONS, &m.base), 0);
    AWAIT(metadata_fsm_topic(newest_metadata(), &topic)->hold == NULL);
}

static void change_bucket(const struct job_kind *kind)
{
    admin = door_connect(&d, 1);
    set_config("bucket.region", "eu-west-1");
    AWAIT(was_cancelled() && job_find(service_of(0), kind, 0) != NULL &&
          job_find(service_of(0), kind, 0)->status.rounds == 2);
}

static void write_audit_record(const struct job_kind *kind)
{
    service_of(0)->hooks.audit_record(service_of(0), true, "{}");
    AWAIT(has_succeeded(kind));
    assert_true(partition_fsm_high_watermark(partition_here(SERVICE_AUDIT_TOPIC, 0)) >= 1);
}

static void sample_a_group(const struct job_kind *kind)
{
    assert_int_equal(door_create_topic(&d, "t", 1, 3, &topic), 0);
    admin = door_connect(&d, 1);
    unsigned coordinator = coordinator_of("g");
    commit_here("g", "t", 0, 0, -1);
    assert_int_equal(service_console_start(service_of(coordinator - 1), NULL), 0);
    AWAIT(was_cancelled() && has_succeeded(kind));
}

static void probe_listeners(const struct job_kind *kind)
{
    for (unsigned i = 0; i < d.n; i++) {
        service_probes_enable(service_of(i), NULL);
    }
    AWAIT(was_cancelled() && has_succeeded(kind) && service_listener_report(service_of(0), 2) != NULL);
}

static void erase_by_deadline(const struct job_kind *kind)
{
    admin = door_connect(&d, 1);
    set_config("erase.deadline.ms", "10000");
    AWAIT(was_cancelled() && metadata_fsm_erasure(newest_metadata())->bucket.id != 0);
}

/* The first row whose prefix fits the job's name applies. */
static const struct scenario {
    const char *prefix;
    void (*run)(const struct job_kind *kind);
} scenarios[] = {
    {"mirror_credentials", lose_credentials},
    {"mirror_quotas", copy_settings},
    {"mirror_group_configs", copy_settings},
    {"mirror_schemas", copy_settings},
    {"mirror_keys", copy_settings},
    {"mirror_expiry", find_expiring_records},
    {"mirror_", move_from_kafka},
    {"retention_hold", hold_retention},
    {"partition_hold", hold_partitions},
    {"tier_location", change_bucket},
    {"erasure", erase_by_deadline},
    {"audit_log", write_audit_record},
    {"listener_probes", probe_listeners},
    {"lag_monitor", sample_a_group},
    {"console_history", sample_a_group},
};

static bool is_listed(const struct job_kind *const *list, const struct job_kind *kind)
{
    while (*list != NULL && *list != kind) {
        list++;
    }
    return *list != NULL;
}

/* These need other clusters, which test_tier_life.c, test_auto_rebalance.c, test_evacuation_plan.c and test_kafka_txn.c
 * have. */
static bool is_cancelled_elsewhere(const struct job_kind *kind)
{
    return is_listed(backup_jobs, kind) || is_listed(restore_jobs, kind) || kind == &auto_rebalance_job ||
           kind == &evacuation_plan_job || kind == &relief_job || kind == &headroom_job || kind == &txn_orphans_job;
}

static const struct scenario *scenario_of(const struct job_kind *kind)
{
    for (size_t i = 0; i < sizeof scenarios / sizeof scenarios[0]; i++) {
        if (strncmp(kind->name, scenarios[i].prefix, strlen(scenarios[i].prefix)) == 0) {
            return &scenarios[i];
        }
    }
    fail_msg("the job %s has no scenario", kind->name);
    return NULL;
}

static void cancel_at(const struct job_kind *kind, uint32_t step)
{
    print_message("%s: %s\n", kind->name, kind->steps[step].name);
    scene_open(7, 0);
    door_run(&d, 2000);
    for (unsigned i = 0; i < d.n; i++) {
        jobs_cancel_at(service_of(i), kind, step);
    }
    scenario_of(kind)->run(kind);
    AWAIT(was_cancelled());
    scene_close();
}

static void every_job_goes_on_after_a_cancellation_at_any_step(void **state)
{
    for (const struct job_kind *const *kind = job_kinds; *kind != NULL; kind++) {
        for (uint32_t step = 0; !is_cancelled_elsewhere(*kind) && (*kind)->steps[step].run != NULL; step++) {
            cancel_at(*kind, step);
        }
    }
}

struct awaited_step {
    const struct job_kind *kind;
    const char *name;
};

static bool runs_step(void *data)
{
    const struct awaited_step *step = data;

    for (unsigned i = 0; i < d.n; i++) {
        for (const struct job *job = job_next(service_of(i), NULL); job != NULL; job = job_next(service_of(i), job)) {
            if (job->kind == step->kind && job->status.step == step->name) {
                return true;
            }
        }
    }
    return false;
}

/* The source responds after the deletion, and before the next tick cancels the job. False: the step does not run. */
static bool delete_mirror_at(struct awaited_step step)
{
    Cairn__Native__MirrorSpec spec = CAIRN__NATIVE__MIRROR_SPEC__INIT;
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Native__DeleteMirror deletion = CAIRN__NATIVE__DELETE_MIRROR__INIT;

    scene_open(7, 0);
    source_offset(source_group(&groups, "g"), "in", 0)->offset = 0;
    spec.sync_acls = spec.sync_quotas = true;
    set_mirror_to(spec);
    bool runs = sim_world_run_until_true(source.world, runs_step, &step, 12 * SIM_S);
    for (unsigned i = 0; i < SOURCE_BROKERS; i++) {
        sim_node_pause(source.brokers[i].machine);
    }
    deletion.id = topic_here("in")->mirroring.mirror->id;
    change_topics(NULL, MIRROR_PROMOTED);
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_DELETE_MIRROR;
    command.delete_mirror = &deletion;
    commit_command(&command);
    for (unsigned i = 0; i < SOURCE_BROKERS; i++) {
        sim_node_resume(source.brokers[i].machine);
    }
    AWAIT(is_open("in"));
    door_run(&d, 1000);
    assert_false(runs_step(&step));
    scene_close();
    return runs;
}

static void a_mirror_can_be_deleted_at_any_step_of_its_jobs(void **state)
{
    unsigned steps = 0;

    for (const struct job_kind *const *kind = job_kinds; *kind != NULL; kind++) {
        for (const struct job_step *s = (*kind)->steps; is_mirror_job(*kind) && s->run != NULL; s++) {
            steps += delete_mirror_at((struct awaited_step){*kind, s->name});
        }
    }
    assert_true(steps >= 15); /* the others end at once, or need another scene */
}

/* ---- tasks that are not jobs ---- */

static struct door_conn *open_one_node(void)
{
    door_defaults(&d);
    d.shards = 2;
    d.console = true;
    door_open(&d, 1);
    return door_connect(&d, 1);
}

static void coordinators_are_created_after_a_cancellation_at_any_point(void **state)
{
    for (unsigned events = 0, exist = false; !exist; events++) {
        admin = open_one_node();
        service_create_offsets_topic(service_of(0));
        door_cancel_tasks(&d, 1, events);
        exist = metadata_fsm_coordinators(service_metadata(service_of(0))) != NULL;
        assert_int_equal(coordinator_of("g"), 1);
        door_run(&d, 1000); /* a killed node leaks the messages between its threads */
        door_close(&d);
    }
}

static void a_search_can_be_cancelled_at_any_point(void **state)
{
    Cairn__Native__SearchRequest m = CAIRN__NATIVE__SEARCH_REQUEST__INIT;
    struct door_conn *c = open_one_node();

    m.topic = TEXT("t");
    assert_int_equal(door_create_topic(&d, "t", 2, 1, &topic), 0);
    write_records(&topic, 0, 3);
    write_records(&topic, 1, 3);
    for (unsigned events = 0; events < 100; events++) {
        uint32_t correlation = door_send(c, CALL_SEARCH, &m.base, NULL, 0);
        door_cancel_tasks(&d, 1, events);
        int status = access_wait(c, correlation);
        assert_true(status == 0 || (status == ERR_NOMEM && events < 99));
    }
    for (unsigned events = 5; events < 15; events++) { /* the node closes while searches keep arriving */
        Cairn__Native__SearchResponse *r = ask_node(1, CALL_SEARCH, &m, &cairn__native__search_response__descriptor);
        assert_int_equal(r->n_records, 6);
        message_free(r);
        c = door_connect(&d, 1);
        door_stop(&d, 1);
        for (unsigned i = 0; !d.nodes[0].stopped; i++) {
            if (i % events == 0 && !c->ended) {
                (void)door_send(c, CALL_SEARCH, &m.base, NULL, 0);
            }
            assert_true(sim_world_step(d.world));
        }
        door_run(&d, 100);
        door_start(&d, 1);
        door_run(&d, 5000);
    }
    door_close(&d);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_job_goes_on_after_a_cancellation_at_any_step),
        cmocka_unit_test(a_mirror_can_be_deleted_at_any_step_of_its_jobs),
        cmocka_unit_test(coordinators_are_created_after_a_cancellation_at_any_point),
        cmocka_unit_test(a_search_can_be_cancelled_at_any_point),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
