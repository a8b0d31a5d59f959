#include "tests/unit/raft/transport/fixture.h"

#include "raft/transport/hello.h"

static struct hello sample(void)
{
    struct hello h = {.protocol_min = 1, .protocol_max = 1, .to_node = 2, .lane = TRANSPORT_DATA};
    h.id.node = 1;
    h.id.disk_id = test_uuid(1);
    h.id.cluster_id = test_uuid(9);
    h.id.boot = 7;
    strcpy(h.id.peer_address, "host:1234");
    return h;
}

static struct transport_identity self(void)
{
    struct transport_identity id = {.node = 2, .boot = 1};
    id.disk_id = test_uuid(2);
    id.cluster_id = test_uuid(9);
    return id;
}

static void round_trip(void **state)
{
    struct hello in = sample();
    struct hello out;
    uint8_t bytes[HELLO_MESSAGE_MAX];
    size_t length;

    assert_int_equal(hello_encode(&in, bytes, sizeof(bytes), &length), 0);
    assert_int_equal(hello_decode(bytes, length, &out), 0);
    assert_int_equal(out.to_node, 2);
    assert_int_equal(out.lane, TRANSPORT_DATA);
    assert_int_equal(out.id.boot, 7);
    assert_true(uuid_equal(&out.id.disk_id, &in.id.disk_id));
    assert_true(uuid_equal(&out.id.cluster_id, &in.id.cluster_id));
    assert_string_equal(out.id.peer_address, "host:1234");
    memset(&in.id.cluster_id, 0, sizeof(in.id.cluster_id));
    assert_int_equal(hello_encode(&in, bytes, sizeof(bytes), &length), 0);
    assert_int_equal(hello_decode(bytes, length, &out), 0);
    assert_true(uuid_is_nil(&out.id.cluster_id));
}

static void a_release_before_the_last_one_is_refused(void **state)
{
    static const struct {
        const char *release;
        int result;
    } cases[] = {{"0.1.0", ERR_VERSION}, {"0.7.0", ERR_VERSION}, {"0.7.12", ERR_VERSION}, {HELLO_OLDEST_RELEASE, 0},
                 {"0.100.0", 0},         {"1.0.0", 0},           {"" /* this one */, 0}};
    static const struct hello_boots boots;
    struct transport_identity own = self();

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct hello in = sample();
        struct hello out;
        uint8_t bytes[HELLO_MESSAGE_MAX];
        char text[ERRMSG_SIZE] = "";
        size_t length;

        strcpy(in.release, cases[i].release);
        assert_int_equal(hello_encode(&in, bytes, sizeof(bytes), &length), 0);
        assert_int_equal(hello_decode(bytes, length, &out), 0);
        assert_int_equal(hello_check(&out, &own, 0, &boots, text), cases[i].result);
        if (cases[i].result != 0) {
            assert_non_null(strstr(text, cases[i].release));
            assert_non_null(strstr(text, "upgrade the nodes to " HELLO_OLDEST_RELEASE " first"));
            assert_non_null(strstr(text, "stop all nodes and then start them with the new release"));
        }
    }
}

static void the_longest_hello_fits(void **state)
{
    struct hello in = sample();
    uint8_t bytes[HELLO_MESSAGE_MAX];
    size_t length;

    memset(in.id.peer_address, 'x', sizeof(in.id.peer_address) - 1);
    memset(&in.id.recovered, 0xff, sizeof(in.id.recovered));
    in.id.recovered.n = PROGRESS_LOGS_MAX;
    struct ping ping = {.wall_ms = INT64_MIN,
                        .progress = in.id.recovered,
                        .ticks = UINT64_MAX,
                        .data_bytes = UINT64_MAX,
                        .data_paused = true,
                        .wants_padding = true,
                        .stalls = UINT32_MAX,
                        .report = {true, UINT32_MAX, UINT32_MAX, UINT64_MAX, UINT64_MAX}};
    assert_in_range(ping_encode(&ping, bytes), 1, PING_MESSAGE_MAX);
    memset(&in.id.history, 0xff, sizeof(in.id.history));
    in.id.history.n = START_HISTORY_MAX;
    for (unsigned i = 0; i < START_HISTORY_MAX; i++) {
        in.id.history.starts[i].n_logs = PROGRESS_LOGS_MAX;
    }
    in.id.start = test_uuid(50);
    in.id.start_tag = in.id.metadata_replica = UINT64_MAX;
    in.wall_ms = INT64_MIN;
    in.id.boot = UINT64_MAX;
    in.id.node = in.to_node = in.protocol_max = UINT32_MAX;
    assert_int_equal(hello_encode(&in, bytes, sizeof(bytes), &length), 0);
}

static void impossible_fields_are_malformed(void **state)
{
    struct hello in = sample();
    struct hello out;
    uint8_t bytes[HELLO_MESSAGE_MAX];
    size_t length;

    in.lane = 2;
    assert_int_equal(hello_encode(&in, bytes, sizeof(bytes), &length), 0);
    assert_int_equal(hello_decode(bytes, length, &out), ERR_MALFORMED);
    in = sample();
    in.id.node = 0;
    assert_int_equal(hello_encode(&in, bytes, sizeof(bytes), &length), 0);
    assert_int_equal(hello_decode(bytes, length, &out), ERR_MALFORMED);
    in = sample();
    memset(&in.id.disk_id, 0, sizeof(in.id.disk_id));
    assert_int_equal(hello_encode(&in, bytes, sizeof(bytes), &length), 0);
    assert_int_equal(hello_decode(bytes, length, &out), ERR_MALFORMED);
    assert_int_equal(hello_decode((const uint8_t *)"\xff\xff\xff", 3, &out), ERR_MALFORMED);
}

static int check(const struct hello *h, uint32_t expected, const struct hello_boots *boots)
{
    struct transport_identity me = self();
    char text[ERRMSG_SIZE] = "";
    int rv = hello_check(h, &me, expected, boots, text);
    assert_true(rv == 0 || text[0] != '\0');
    return rv;
}

static void the_matrix(void **state)
{
    struct hello_boots *boots = calloc(1, sizeof(*boots));
    struct hello h = sample();

    assert_int_equal(check(&h, 0, boots), 0);
    assert_int_equal(check(&h, 1, boots), 0);
    assert_int_equal(check(&h, 3, boots), ERR_NODE_MISMATCH); /* another node answers than was dialled */
    h.to_node = 3;
    assert_int_equal(check(&h, 0, boots), ERR_NODE_MISMATCH);
    h.to_node = 0;
    assert_int_equal(check(&h, 0, boots), 0);
    h.id.node = 2;
    assert_int_equal(check(&h, 0, boots), ERR_NODE_MISMATCH); /* our own id */
    h = sample();
    h.protocol_min = 2;
    h.protocol_max = 3;
    assert_int_equal(check(&h, 0, boots), ERR_VERSION);
    h.protocol_min = 0;
    h.protocol_max = 0;
    assert_int_equal(check(&h, 0, boots), ERR_VERSION);
    h.protocol_max = 9;
    assert_int_equal(check(&h, 0, boots), 0);
    h.id.cluster_id = test_uuid(8);
    assert_int_equal(check(&h, 0, boots), ERR_CLUSTER_MISMATCH);
    memset(&h.id.cluster_id, 0, sizeof(h.id.cluster_id));
    assert_int_equal(check(&h, 0, boots), 0); /* the owner of the transport decides whether to accept it */
    free(boots);
}

static void a_boot_counter_may_not_go_back_on_its_disk(void **state)
{
    struct hello_boots *boots = calloc(1, sizeof(*boots));
    struct hello h = sample();

    hello_boots_note(boots, &h.id);
    assert_int_equal(check(&h, 0, boots), 0);
    h.id.boot = 8;
    hello_boots_note(boots, &h.id);
    h.id.boot = 6;
    hello_boots_note(boots, &h.id);
    h.id.boot = 7;
    assert_int_equal(check(&h, 0, boots), ERR_STALE_BOOT);
    h.id.disk_id = test_uuid(77);
    assert_int_equal(check(&h, 0, boots), 0);
    for (uint32_t i = 0; i < 2 * HELLO_BOOTS_MAX; i++) { /* bounded */
        h.id.disk_id = uuid_from_random(i, 1);
        hello_boots_note(boots, &h.id);
    }
    assert_int_equal(boots->n, HELLO_BOOTS_MAX);
    free(boots);
}

/* An old copy of a data directory. Its start counter has reached the value of the original. */
static void a_copy_with_an_equal_boot_counter_is_refused(void **state)
{
    struct hello_boots *boots = calloc(1, sizeof(*boots));
    struct hello h = sample();

    h.id.start = test_uuid(50);
    hello_boots_note(boots, &h.id);
    assert_int_equal(check(&h, 0, boots), 0);
    h.id.start = test_uuid(51);
    assert_int_equal(check(&h, 0, boots), ERR_STALE_BOOT);
    memset(&h.id.start, 0, sizeof(h.id.start));
    assert_int_equal(check(&h, 0, boots), 0); /* an older program does not send this field */
    h.id.start = test_uuid(51);
    h.id.boot++;
    assert_int_equal(check(&h, 0, boots), 0);
    h.id.boot = 1ull << 60;
    assert_int_equal(check(&h, 0, boots), ERR_REFUSED); /* out of reach */
    free(boots);
}

static void a_later_start_must_have_all_that_an_earlier_one_told(void **state)
{
    const struct log_progress told = {.n = 2, .ids = {11, 12}, .flushes = {100, 200}};
    struct hello_boots *boots = calloc(1, sizeof(*boots));
    struct hello h = sample();

    h.id.recovered = (struct log_progress){.n = 2, .ids = {11, 12}, .flushes = {5, 5}};
    hello_boots_note(boots, &h.id);
    assert_true(hello_boots_advance(boots, &h.id, &told));
    assert_int_equal(check(&h, 0, boots), 0); /* the same start connects again */
    h.id.boot++;
    h.id.recovered = told;
    assert_int_equal(check(&h, 0, boots), 0);
    h.id.recovered.flushes[0] = 900;
    h.id.recovered.flushes[1] = 199;
    assert_int_equal(check(&h, 0, boots), ERR_STALE_BOOT); /* one shard does not make up for another */
    h.id.recovered.ids[1] = 13;
    assert_int_equal(check(&h, 0, boots), 0); /* that log has noticed its loss, and has given up its replicas */
    h.id.recovered = (struct log_progress){0};
    assert_int_equal(check(&h, 0, boots), 0); /* an older program */
    hello_boots_note(boots, &h.id);
    h.id.boot++;
    h.id.recovered = (struct log_progress){.n = 2, .ids = {11, 12}, .flushes = {1, 1}};
    assert_int_equal(check(&h, 0, boots), 0); /* nothing is assumed about how the older program numbers its flushes */
    free(boots);
}

static void both_directions_tell_the_same_start(void **state)
{
    struct uuid drawn = test_uuid(3);
    struct uuid to_2 = hello_secret(&drawn, 2);
    struct uuid to_3 = hello_secret(&drawn, 3);
    struct uuid told = hello_start(&to_2);

    assert_false(uuid_equal(&to_2, &to_3)); /* an answer that was made for one node is not valid for another */
    assert_false(uuid_equal(&told, &to_2));
    memset(&drawn, 0, sizeof(drawn));
    told = hello_start(&drawn);
    assert_true(uuid_is_nil(&told));
}

static void a_refusal_is_harmless_text(void **state)
{
    uint8_t bytes[HELLO_MESSAGE_MAX];
    char text[ERRMSG_SIZE];
    size_t length;
    int err;

    assert_int_equal(refusal_encode(ERR_STALE_BOOT, "two\nlines\x1b", bytes, sizeof(bytes), &length), 0);
    assert_int_equal(refusal_decode(bytes, length, &err, text), 0);
    assert_int_equal(err, ERR_STALE_BOOT);
    assert_string_equal(text, "two?lines?");
    assert_int_equal(refusal_decode((const uint8_t *)"\xff", 1, &err, text), ERR_MALFORMED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(round_trip),
        cmocka_unit_test(a_release_before_the_last_one_is_refused),
        cmocka_unit_test(the_longest_hello_fits),
        cmocka_unit_test(impossible_fields_are_malformed),
        cmocka_unit_test(the_matrix),
        cmocka_unit_test(a_boot_counter_may_not_go_back_on_its_disk),
        cmocka_unit_test(a_copy_with_an_equal_boot_counter_is_refused),
        cmocka_unit_test(a_later_start_must_have_all_that_an_earlier_one_told),
        cmocka_unit_test(both_directions_tell_the_same_start),
        cmocka_unit_test(a_refusal_is_harmless_text),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
