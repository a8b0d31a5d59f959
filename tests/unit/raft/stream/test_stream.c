/* Streams with OpenSSL, on a simulated network that cuts bytes anywhere. */
#include <string.h>

#include "raft/stream/stream.h"
#include "tests/sim/world/world.h"
#include "tests/unit/proto/base/check.h"
#include "tests/unit/proto/tls/pki.h"

#define BYTES 700000u
#define PIECES 64
#define ENDS 128
#define PER_SECOND 10

enum { SERVER, CLIENT, FLOODER, MACHINES };

/* One end of a connection. It takes bytes in portions of any size, and often pauses. */
struct end {
    struct stream stream;
    struct timer pause;
    struct env_write writes[2];
    unsigned written, failed;
    size_t received;
    bool opened, ended;
    uint8_t room[40000];
};

static struct {
    struct sim_world *world;
    struct streams streams[MACHINES];
    struct tls_context *contexts[2];
    bool tls;
    struct end ends[ENDS];
    unsigned n;
    struct end *accepted, *connected; /* the newest */
    uint8_t bytes[BYTES];
} t;

static size_t draw(size_t below)
{
    return (size_t)(sim_world_random(t.world) % below);
}

static void on_alloc(struct env_conn *socket, void *data, uint8_t **base, size_t *len)
{
    struct end *e = data;

    *base = e->room;
    *len = draw(4) == 0 ? 0 : 1 + draw(draw(2) == 0 ? 10 : sizeof e->room);
    if (*len == 0) {
        env_timer_start(e->stream.all->env, &e->pause, 1);
    }
}

static void on_read(struct env_conn *socket, void *data, ssize_t n)
{
    struct end *e = data;

    assert_false(e->ended);
    e->ended = n <= 0;
    if (n > 0) {
        assert_true(e->received + (size_t)n <= BYTES && memcmp(e->room, t.bytes + e->received, (size_t)n) == 0);
        e->received += (size_t)n;
    }
}

static const struct tls_context *on_tls(void *data)
{
    return t.contexts[SERVER];
}

static void on_opened(void *data)
{
    ((struct end *)data)->opened = true;
}

static const struct stream_ops ops = {{on_alloc, on_read}, on_tls, on_opened, NULL};

static void on_pause_over(struct timer *timer)
{
    stream_resume(&container_of(timer, struct end, pause)->stream);
}

static struct end *end_new(void)
{
    timer_init(&t.ends[t.n].pause, on_pause_over);
    return &t.ends[t.n++];
}

static void on_accept(struct env_listener *listener, void *data, struct env_conn *socket)
{
    t.accepted = end_new();
    stream_accept(&t.accepted->stream, data, socket, &ops, t.accepted);
}

static void on_connect(struct env *env, void *data, int status, struct env_conn *socket)
{
    t.connected = end_new();
    stream_connect(&t.connected->stream, data, socket, t.tls ? t.contexts[CLIENT] : NULL, &ops, t.connected);
}

static void begin(struct env *env, void *data)
{
    struct env_listener *listener;
    char errmsg[ERRMSG_SIZE];

    streams_init(data, env, NULL, PER_SECOND);
    assert_int_equal(env_listen(env, "0.0.0.0:1", on_accept, data, &listener, errmsg), 0);
}

static void connect_from(int machine)
{
    assert_int_equal(env_connect(t.streams[machine].env, "server:1", on_connect, &t.streams[machine]), 0);
    sim_world_run_for(t.world, 5 * SIM_MS);
}

static void on_written(struct env_write *write, int status)
{
    t.connected->written += status == 0;
    t.connected->failed += status == ERR_CLOSED;
}

static void on_closed(void *data)
{
    assert_int_equal(t.connected->written + t.connected->failed, 2);
}

/* In two writes of small, empty and large pieces. */
static void send_all(struct end *e)
{
    struct iovec iov[PIECES];
    size_t at = 0;

    for (size_t i = 0; i < PIECES; i++) {
        iov[i] = (struct iovec){t.bytes + at, i == PIECES - 1 ? BYTES - at : draw(i % 4 == 0 ? 40000 : 3)};
        at += iov[i].iov_len;
    }
    for (size_t i = 0; i < 2; i++) {
        e->writes[i].done = on_written;
        stream_write(&e->stream, &e->writes[i], iov + i * PIECES / 2, PIECES / 2);
    }
}

static bool all_written(void *data)
{
    return t.connected->written == 2;
}

static void bytes_arrive_in_order_and_then_the_end(void **state)
{
    for (int round = 0; round < 12; round++) {
        t.tls = round % 3 != 0;
        connect_from(CLIENT);
        send_all(t.connected);
        assert_true(sim_world_run_until_true(t.world, all_written, NULL, 60 * SIM_S));
        sim_world_run_for(t.world, 10 * SIM_S);
        assert_int_equal(t.accepted->received, BYTES);
        stream_close(&t.connected->stream, on_closed, NULL);
        sim_world_run_for(t.world, SIM_S);
        assert_true(t.accepted->ended && (t.accepted->stream.tls != NULL) == t.tls);
    }
}

static void a_flood_delays_only_its_own_host(void **state)
{
    t.tls = true;
    for (int i = 0; i < 40; i++) {
        connect_from(FLOODER);
    }
    send_all(t.connected); /* writes that wait for the handshake end with the stream */
    stream_close(&t.connected->stream, on_closed, NULL);
    sim_world_run_for(t.world, SIM_MS);
    assert_true(t.connected->failed > 0);
    connect_from(CLIENT);
    sim_world_run_for(t.world, 3 * SIM_S / PER_SECOND);
    assert_true(t.accepted->opened);
    assert_in_range(t.streams[SERVER].stats.handshakes, 3, 8);
    sim_world_run_for(t.world, 5 * SIM_S);
    assert_in_range(t.streams[SERVER].stats.handshakes, 40, 41);
}

static int setup(void **state)
{
    static const char *const hosts[] = {"server", "client", "flooder"};
    struct tls_pair authority = pki_issue("nodes", NULL, NULL, 1);
    struct tls_pair node = pki_issue("node", &authority, "server", 1);
    char errmsg[ERRMSG_SIZE];

    memset(&t, 0, sizeof t);
    t.contexts[SERVER] = pki_context(TLS_SERVER, node, NULL, NULL, errmsg);
    t.contexts[CLIENT] = pki_context(TLS_CLIENT, (struct tls_pair){0}, authority.certificate, NULL, errmsg);
    tls_pair_close(&authority);
    tls_pair_close(&node);
    t.world = sim_world_new(1, NULL);
    sim_world_knobs(t.world)->net.split_ppm = 500000;
    sim_world_knobs(t.world)->net.spike_ppm = 0;
    for (size_t i = 1; i < BYTES; i++) {
        t.bytes[i] = (uint8_t)draw(256);
    }
    for (int i = 0; i < MACHINES; i++) {
        sim_node_start(sim_node_new(t.world, hosts[i]), &(struct sim_program){begin, NULL, &t.streams[i]});
    }
    sim_world_run_for(t.world, SIM_S);
    return 0;
}

static int teardown(void **state)
{
    sim_world_free(t.world);
    for (unsigned i = 0; i < t.n; i++) {
        stream_free(&t.ends[i].stream);
    }
    for (int i = 0; i < MACHINES; i++) {
        streams_close(&t.streams[i]);
    }
    tls_context_free(t.contexts[SERVER]);
    tls_context_free(t.contexts[CLIENT]);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(bytes_arrive_in_order_and_then_the_end, setup, teardown),
        cmocka_unit_test_setup_teardown(a_flood_delays_only_its_own_host, setup, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
