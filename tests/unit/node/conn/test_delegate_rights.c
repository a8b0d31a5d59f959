/* Rights, logins, quotas, fencing and the rules of topics hold for connections that I/O threads serve. */
#include <string.h>

#include "node/fsm/schema/registry.h"
#include "node/service/health/health_internal.h"
#include "node/service/service_audit.h"
#include "node/service/service_thread.h"
#include "node/service/service_view.h"
#include "node/shard/shard_internal.h"
#include "proto/record/record_builder.h"
#include "tests/unit/node/conn/delegate.h"

#define RATE 1000
#define THIRD_OF_BURST (3 * RATE)

static struct door_conn *admin(void)
{
    return door_connect_admin(&d, 1);
}

static void set_config(const char *key, const char *value)
{
    struct door_conn *c = admin();

    assert_int_equal(access_wait(c, access_send_config(c, key, value)), 0);
}

static void set_right(enum acl_operation operation, bool allowed)
{
    Acl rule = acl_make(ACCESS_ANONYMOUS, operation, ACL_TOPIC, "t", "*");
    struct door_conn *c = admin();

    assert_int_equal(access_wait(c, access_send_item(c, ACCESS_ACLS, &rule.base, allowed)), 0);
}

static void set_quota(enum quota_kind kind, double value)
{
    Quota q = CAIRN__NATIVE__QUOTA__INIT;
    char user[] = ACCESS_ANONYMOUS;
    struct door_conn *c = admin();

    q.user = user;
    q.kind = kind;
    q.value = value;
    assert_int_equal(access_wait(c, access_send_item(c, ACCESS_QUOTAS, &q.base, true)), 0);
}

static void set_topic_config(const char *key, const char *value)
{
    Cairn__Native__AlterTopicRequest m = CAIRN__NATIVE__ALTER_TOPIC_REQUEST__INIT;
    Cairn__Native__KeyValue change = CAIRN__NATIVE__KEY_VALUE__INIT;
    Cairn__Native__KeyValue *changes = &change;
    char name[] = "t";

    change.key = (char *)(uintptr_t)key;
    change.value = (char *)(uintptr_t)value;
    m.name = name;
    m.configs = &changes;
    m.n_configs = 1;
    assert_int_equal(access_call(admin(), CALL_ALTER_TOPIC, &m.base), 0);
}

/* No thread begins the next request of the delegated connection, and the hub closes it for @reason. */
static void assert_turned_away(struct kafka_socket *client, const char *reason)
{
    uint64_t before = kafka_socket_thread_requests(client);

    assert_true(kafka_socket_is_delegated(client));
    kafka_socket_send_record(client, "t", 0, 10);
    assert_int_equal(kafka_socket_produced(client, NULL), -1);
    assert_int_equal(kafka_socket_thread_requests(client), before);
    assert_true(client->conn->ended);
    assert_non_null(strstr(d.closed_line, reason));
}

/* ---- rights and logins ---- */

static void a_revoked_right_ends_with_the_acknowledgement(void **state)
{
    struct kafka_fetch_request m = kafka_socket_fetch(0);
    struct kafka_fetch_response r;

    open_cluster(3, 2);
    set_right(ACL_WRITE, true);
    set_right(ACL_READ, true);
    set_config("authorization", "enforce");
    open_delegated(k);
    assert_int_equal(produce_on_thread(k, NULL), 0);
    set_right(ACL_WRITE, false);
    assert_int_equal(produce_on_thread(k, NULL), KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED);

    open_delegated(&clients[1]);
    m.session_epoch = 0; /* a fetch session remembers its rights */
    kafka_socket_send_fetch(&clients[1], m, "t", 0);
    assert_int_equal(kafka_socket_fetched(&clients[1], &r), 0);
    m.session_id = r.session_id;
    m.session_epoch = 1;
    set_right(ACL_READ, false);
    uint64_t before = kafka_socket_thread_requests(k);
    kafka_socket_send_fetch(&clients[1], m, "t", 0);
    assert_int_equal(kafka_socket_fetched(&clients[1], NULL), KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED);
    assert_int_equal(kafka_socket_thread_requests(k), before + 1);
}

static void add_missing(void *sum, Acl *asked, uint64_t count)
{
    assert_string_equal(asked->name, "t");
    assert_int_equal(asked->operation, ACL_WRITE);
    *(uint64_t *)sum += count;
}

static void each_refusal_is_audited_and_counted_once(void **state)
{
    uint64_t missing = 0;

    open_cluster(1, 1);
    set_config("authorization", "enforce");
    kafka_socket_open(k, &d, 1);
    for (int i = 0; i < 3; i++) {
        assert_true(kafka_socket_delegate(k));
        assert_int_equal(produce_on_thread(k, NULL), KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED);
        door_run(&d, 10);
        assert_false(kafka_socket_is_delegated(k));
    }
    door_run(&d, 2 * SERVICE_AUDIT_WINDOW_MS);
    assert_int_equal(d.audited_refusals, 3);
    assert_true(service_missing(node_service(node_of(k)), add_missing, &missing));
    assert_int_equal(missing, 3);
}

/* Fetches the first record again, in the session of @m. */
static void fetch_again(struct kafka_socket *client, struct kafka_fetch_request *m)
{
    struct kafka_fetch_response r;

    kafka_socket_send_fetch(client, *m, "t", 0);
    assert_int_equal(kafka_socket_fetched(client, &r), 0);
    m->session_id = r.session_id;
    m->session_epoch += m->session_epoch >= 0;
    door_run(&d, 10);
}

static void a_reader_is_audited_once_an_hour(void **state)
{
    struct kafka_fetch_request session = kafka_socket_fetch(0);
    struct kafka_fetch_request plain = kafka_socket_fetch(0);

    open_cluster(1, 1);
    open_delegated(k);
    assert_int_equal(produce_on_thread(k, NULL), 0);
    session.session_epoch = 0;
    fetch_again(k, &session);
    assert_int_equal(d.audited_reads, 0);
    set_topic_config("audit.reads", "true");
    for (unsigned hour = 1; hour <= 2; hour++) {
        fetch_again(k, &session);
        assert_true(kafka_socket_is_delegated(k));
        assert_int_equal(d.audited_reads, hour);
        fetch_again(k, &session);
        kafka_socket_open(&clients[hour], &d, 1); /* the hub serves this one */
        fetch_again(&clients[hour], &plain);
        assert_int_equal(d.audited_reads, hour);
        sim_node_set_clock(d.nodes[0].machine, hour * 3600000LL, 0);
    }
}

static void a_waiting_fetch_is_audited(void **state)
{
    open_cluster(1, 1);
    open_delegated(k);
    kafka_socket_open(&clients[1], &d, 1);
    assert_int_equal(produce_on_thread(k, NULL), 0);
    kafka_socket_send_fetch(k, kafka_socket_fetch(30000), "t", 1);
    door_run(&d, 10);
    set_topic_config("audit.reads", "true");
    assert_int_equal(d.audited_reads, 0);
    kafka_socket_send_record(&clients[1], "t", 0, 10);
    assert_int_equal(kafka_socket_produced(&clients[1], NULL), 0);
    assert_int_equal(kafka_socket_fetched(k, NULL), 0);
    door_run(&d, 10);
    assert_int_equal(d.audited_reads, 1);
}

static void open_logged_in(void)
{
    access_offer_logins(&d);
    kafka_socket_open(k, &d, door_leader(&d, &topic, 0));
    assert_true(access_kafka_login(k, "u", 1));
    assert_true(kafka_socket_delegate(k));
    assert_int_equal(produce_on_thread(k, NULL), 0);
}

static void a_removed_user_ends_with_the_acknowledgement(void **state)
{
    open_cluster(3, 1);
    open_logged_in();
    struct door_conn *c = admin();
    assert_int_equal(access_wait(c, access_send_user(c, "u", 0)), 0);
    assert_turned_away(k, "its user was removed");
}

static void a_role_begins_and_ends_with_the_acknowledgement(void **state)
{
    char names[][8] = {"u", "temps"};
    Acl rules[] = {acl_make("u", ACL_WRITE, ACL_TOPIC, "t", "*"), acl_make("", ACL_WRITE, ACL_TOPIC, "t", "*")};
    RoleMember member = CAIRN__NATIVE__ROLE_MEMBER__INIT;

    member.user = names[0];
    member.role = rules[1].role = names[1];
    rules[1].deny = true;
    open_cluster(3, 1);
    struct door_conn *c = admin();
    assert_int_equal(access_wait(c, access_send_item(c, ACCESS_ACLS, &rules[0].base, true)), 0);
    assert_int_equal(access_wait(c, access_send_item(c, ACCESS_ACLS, &rules[1].base, true)), 0);
    set_config("authorization", "enforce");
    open_logged_in();
    for (int is_member = 1; is_member >= 0; is_member--) {
        assert_true(kafka_socket_delegate(k));
        assert_int_equal(access_wait(c, access_send_item(c, ACCESS_MEMBERS, &member.base, is_member)), 0);
        assert_int_equal(produce_on_thread(k, NULL), is_member ? KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED : 0);
        door_run(&d, 10);
    }
}

static void a_login_expires_unless_it_is_renewed(void **state)
{
    open_cluster(1, 1);
    set_config("connections.max.reauth.ms", "1500");
    open_logged_in();
    door_run(&d, 1000);
    assert_true(access_kafka_login(k, "u", 1));
    assert_true(kafka_socket_delegate(k));
    door_run(&d, 1000);
    assert_int_equal(produce_on_thread(k, NULL), 0);
    door_run(&d, 600);
    assert_turned_away(k, "its session has expired");
}

/* ---- quotas ---- */

/* Returns the throttle time. */
static int32_t use_third_of_burst(struct kafka_socket *client, enum quota_kind kind)
{
    struct kafka_produce_response produced;
    struct kafka_fetch_response fetched;

    if (kind == QUOTA_PRODUCE) {
        kafka_socket_send_record(client, "t", 0, THIRD_OF_BURST);
        assert_int_equal(kafka_socket_produced(client, &produced), 0);
        return produced.throttle_time_ms;
    }
    kafka_socket_send_fetch(client, kafka_socket_fetch(0), "t", 0);
    assert_int_equal(kafka_socket_fetched(client, &fetched), 0);
    assert_true(fetched.responses[0].partitions[0].records.length > THIRD_OF_BURST);
    return fetched.throttle_time_ms;
}

static void the_threads_and_the_hub_share_a_quota(void **state)
{
    open_cluster(1, 2);
    for (enum quota_kind kind = QUOTA_PRODUCE; kind <= QUOTA_FETCH; kind++) {
        set_quota(kind, RATE);
        open_delegated(&clients[0]);
        open_delegated(&clients[1]);
        kafka_socket_open(&clients[2], &d, 1);
        assert_int_not_equal(stream_thread(kafka_socket_conn(&clients[0])->io),
                             stream_thread(kafka_socket_conn(&clients[1])->io));
        uint64_t before = kafka_socket_thread_requests(k);
        for (int i = 0; i < CLIENTS; i++) {
            assert_int_equal(use_third_of_burst(&clients[i], kind), 0);
        }
        assert_in_range(use_third_of_burst(k, kind), 2000, 2400); /* each byte counts once */
        assert_int_equal(kafka_socket_thread_requests(k), before + 3);

        uint64_t began_ns = sim_world_now(d.world);
        assert_true(kafka_socket_ping(k)); /* a client that does not wait is held */
        assert_true(sim_world_now(d.world) - began_ns > 1900 * SIM_MS);
        for (int i = 0; i < CLIENTS; i++) {
            kafka_socket_close(&clients[i]);
        }
        door_run(&d, 20000);
    }
}

static void a_new_connection_quota_counts_delegated_connections(void **state)
{
    open_cluster(1, 1);
    open_delegated(&clients[0]);
    open_delegated(&clients[1]);
    set_quota(QUOTA_CONNECTIONS, 1);
    assert_true(kafka_socket_delegate(k));
    assert_int_equal(produce_on_thread(k, NULL), 0);
    assert_turned_away(&clients[1], "more connections than its quota allows");
    kafka_socket_close(k);
    door_run(&d, 10);
    open_delegated(&clients[2]);
}

/* ---- a node that must not serve ---- */

static bool is_fenced(void *data)
{
    return service_is_fenced(node_service(node_of(k)), NULL);
}

static void a_fenced_node_begins_no_request(void **state)
{
    open_cluster(1, 2);
    open_delegated(k);
    sim_loop_stall(shards_at(cluster_shards(node_cluster(node_of(k))), 1)->env, 100 * SIM_S);
    while (!door_until(&d, is_fenced, NULL, 500)) {
        assert_true(kafka_socket_ping(k));
        assert_true(sim_world_now(d.world) < 90 * SIM_S);
    }
    assert_turned_away(k, "use another node");
}

static void the_threads_serve_for_a_second_without_the_hub(void **state)
{
    struct kafka_produce_response r;

    open_cluster(1, 2);
    open_delegated(k);
    int32_t partition = service_shard_of(node_service(node_of(k)), group_of(0)) == 1 ? 0 : 1;
    sim_loop_stall(d.nodes[0].env, 3 * SIM_S);
    door_run(&d, SERVICE_HUB_SILENT_MS / 2);
    kafka_socket_send_record(k, "t", partition, 10);
    assert_true(kafka_socket_wait(k, KAFKA_API_PRODUCE, KAFKA_SOCKET_VERSION, &r, 100));
    door_run(&d, SERVICE_HUB_SILENT_MS / 2);

    uint64_t before = kafka_socket_thread_requests(k);
    kafka_socket_send_record(k, "t", partition, 10);
    assert_false(kafka_socket_wait(k, KAFKA_API_PRODUCE, KAFKA_SOCKET_VERSION, &r, 1500));
    assert_int_equal(kafka_socket_produced(k, &r), 0);
    assert_int_equal(r.responses[0].partition_responses[0].base_offset, 1);
    assert_int_equal(kafka_socket_thread_requests(k), before);
}

/* ---- the rules of topics ---- */

static uint32_t send_schema(struct door_conn *c)
{
    Cairn__Native__RegistryRequest m = CAIRN__NATIVE__REGISTRY_REQUEST__INIT;
    char method[] = "POST";
    char target[] = "/subjects/t-value/versions";
    char body[] = "{\"schema\":\"\\\"string\\\"\"}";

    m.method = method;
    m.target = target;
    m.body = (ProtobufCBinaryData){strlen(body), (uint8_t *)body};
    return door_send(c, CALL_REGISTRY, &m.base, NULL, 0);
}

static void send_value_of_schema(uint8_t id)
{
    const uint8_t value[] = {0, 0, 0, 0, id, 2, 'x'};
    uint8_t memory[200];
    struct record_builder b;
    uint8_t *batch;
    size_t size;

    record_builder_init(&b, memory, sizeof memory);
    assert_int_equal(record_builder_append(&b, NULL, -1, value, sizeof value, NULL, 0, sim_world_wall_ms(d.world)), 0);
    assert_int_equal(record_builder_finish(&b, &RECORD_BATCH_PLAIN, NULL, &batch, &size), 0);
    kafka_socket_send_batch(k, "t", 0, batch, size);
}

static bool has_schema(void *node)
{
    return registry_subject_named(metadata_fsm_registry(cluster_metadata(node_cluster(node))), "t-value") != NULL;
}

static void a_schema_that_another_node_has_just_registered_is_accepted(void **state)
{
    open_cluster(3, 2);
    set_topic_config("schema.validation.value", "full");
    unsigned controller = service_controller(node_service(d.nodes[0].node), NULL);
    struct door_conn *c = door_connect_admin(&d, controller);
    open_delegated(k);
    assert_int_not_equal(k->at, controller);
    assert_int_equal(produce_on_thread(k, NULL), KAFKA_ERROR_INVALID_RECORD);

    sim_net_block(d.world, d.nodes[controller - 1].machine, d.nodes[k->at - 1].machine, true);
    (void)send_schema(c);
    assert_true(door_until(&d, has_schema, d.nodes[controller - 1].node, 200));
    uint64_t before = kafka_socket_thread_requests(k);
    send_value_of_schema(1);
    door_run(&d, 50);
    assert_int_equal(kafka_socket_thread_requests(k), before + 1);
    assert_false(has_schema(node_of(k)));
    sim_net_heal(d.world);
    assert_int_equal(kafka_socket_produced(k, NULL), 0);
    send_value_of_schema(2);
    assert_int_equal(kafka_socket_produced(k, NULL), KAFKA_ERROR_INVALID_RECORD);
    assert_int_equal(kafka_socket_thread_requests(k), before + 2);
}

static void the_hub_learns_who_breaks_once_by(void **state)
{
    open_cluster(1, 2);
    set_topic_config("once.by", "key");
    open_delegated(k);
    assert_int_equal(produce_on_thread(k, NULL), KAFKA_ERROR_INVALID_RECORD); /* it has no key */
    door_run(&d, 10);
    const struct refusal *refusal = &node_service(node_of(k))->health->refusals[0];
    assert_memory_equal(&refusal->topic_id, &topic, sizeof topic);
    assert_non_null(strstr(refusal->sender.client, k->client_id));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_revoked_right_ends_with_the_acknowledgement),
        TEST(each_refusal_is_audited_and_counted_once),
        TEST(a_reader_is_audited_once_an_hour),
        TEST(a_waiting_fetch_is_audited),
        TEST(a_removed_user_ends_with_the_acknowledgement),
        TEST(a_role_begins_and_ends_with_the_acknowledgement),
        TEST(a_login_expires_unless_it_is_renewed),
        TEST(the_threads_and_the_hub_share_a_quota),
        TEST(a_new_connection_quota_counts_delegated_connections),
        TEST(a_fenced_node_begins_no_request),
        TEST(the_threads_serve_for_a_second_without_the_hub),
        TEST(a_schema_that_another_node_has_just_registered_is_accepted),
        TEST(the_hub_learns_who_breaks_once_by),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
