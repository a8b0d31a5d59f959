/* Streams that move to I/O threads, with OpenSSL, on a simulated network that cuts bytes anywhere. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "raft/stream/proxy.h"
#include "tests/sim/world/world.h"
#include "tests/unit/proto/base/check.h"
#include "tests/unit/proto/tls/pki.h"

#define BYTES 600000U
#define FRAME_BYTES 200000U
#define ENDS 64
#define THREADS 2

/* One end of a connection. It receives t.bytes, which it takes for frames of FRAME_BYTES. */
struct end {
    struct stream stream;
    struct env_write write;
    struct timer timer; /* resumes reading, and begins the next write */
    size_t sent;        /* including the write under way */
    size_t to_send;
    size_t received;
    size_t pause_at; /* it takes no more bytes than this */
    bool restless;   /* it often pauses, and takes bytes in portions of any size */
    bool has_buffer; /* alloc() has given memory, and the end has not taken it back */
    bool writing;
    bool ended;
    bool closing;
    bool closed;
    int status; /* of the last write */
    uint8_t *buffer;
};

struct pair {
    struct end *server;
    struct end *client;
};

static struct {
    struct sim_world *world;
    struct sim_node *server;
    struct streams server_streams, client_streams;
    struct tls_context *server_context, *client_context;
    struct io_threads_params params;
    struct io_threads *io;
    bool tls;
    struct end ends[ENDS];
    unsigned n;
    struct pair newest;
    uint8_t bytes[BYTES];
} t;

static size_t draw(size_t below)
{
    return (size_t)(sim_world_random(t.world) % below);
}

static void run_ms(uint64_t ms)
{
    sim_world_run_for(t.world, ms * SIM_MS);
}

/* ---- the owner of a stream ---- */

static void on_alloc(struct env_conn *socket, void *data, uint8_t **base, size_t *len)
{
    struct end *e = data;

    *base = e->buffer + e->received;
    *len = e->pause_at - e->received;
    if (e->restless && *len > 0) {
        size_t portion = draw(4) == 0 ? 0 : 1 + draw(draw(3) == 0 ? 10 : FRAME_BYTES);
        *len = MIN(*len, portion);
    }
    if (e->restless && *len == 0) {
        env_timer_start(e->stream.all->env, &e->timer, 1);
    }
    e->has_buffer = *len > 0;
}

static void on_read(struct env_conn *socket, void *data, ssize_t n)
{
    struct end *e = data;

    assert_false(e->ended || e->closing);
    e->ended = n <= 0;
    if (n > 0) {
        assert_true(e->has_buffer);
        assert_in_range(e->received + (size_t)n, 1, BYTES);
        assert_memory_equal(e->buffer + e->received, t.bytes + e->received, (size_t)n);
        e->received += (size_t)n;
    }
}

static size_t on_missing(void *data)
{
    const struct end *e = data;

    return (FRAME_BYTES - e->received % FRAME_BYTES) % FRAME_BYTES;
}

static const struct tls_context *on_tls(void *data)
{
    return t.server_context;
}

static const struct stream_ops ops = {.io = {on_alloc, on_read}, .context = on_tls, .missing = on_missing};

static void on_written(struct env_write *write, int status)
{
    struct end *e = container_of(write, struct end, write);

    assert_false(e->closed);
    e->writing = false;
    e->status = status;
    if (status == 0 && !e->closing) {
        env_timer_start(e->stream.all->env, &e->timer, 1);
    }
}

static void write_next(struct end *e)
{
    size_t size = e->restless ? 1 + draw(FRAME_BYTES) : BYTES;
    struct iovec iov[2];

    size = MIN(size, e->to_send - e->sent);
    if (e->writing || size == 0) {
        return;
    }
    iov[0] = (struct iovec){t.bytes + e->sent, size / 3};
    iov[1] = (struct iovec){t.bytes + e->sent + size / 3, size - size / 3};
    e->sent += size;
    e->writing = true;
    stream_write(&e->stream, &e->write, iov, 2);
}

static void on_timer(struct timer *timer)
{
    struct end *e = container_of(timer, struct end, timer);

    stream_resume(&e->stream);
    write_next(e);
}

static void send_more(struct end *e, size_t size)
{
    e->to_send += size;
    write_next(e);
}

static void on_closed(void *data)
{
    struct end *e = data;

    assert_false(e->writing);
    e->closed = true;
    free(e->buffer); /* with a sanitizer, a thread that still fills a loan is noticed */
    e->buffer = NULL;
}

static void close_end(struct end *e)
{
    e->closing = true;
    env_timer_stop(e->stream.all->env, &e->timer);
    stream_close(&e->stream, on_closed, e);
}

static struct end *end_new(void)
{
    struct end *e = &t.ends[t.n++];

    assert_in_range(t.n, 1, ENDS);
    *e = (struct end){.write.done = on_written, .pause_at = BYTES + 1, .buffer = malloc(BYTES + 1)};
    timer_init(&e->timer, on_timer);
    return e;
}

/* ---- the machines ---- */

static void on_accept(struct env_listener *listener, void *data, struct env_conn *socket)
{
    t.newest.server = end_new();
    stream_accept(&t.newest.server->stream, &t.server_streams, socket, &ops, t.newest.server);
}

static void on_connect(struct env *env, void *data, int status, struct env_conn *socket)
{
    t.newest.client = end_new();
    stream_connect(&t.newest.client->stream, &t.client_streams, socket, t.tls ? t.client_context : NULL, &ops,
                   t.newest.client);
}

static void server_starts(struct env *env, void *data)
{
    struct env_listener *listener;
    char errmsg[ERRMSG_SIZE];

    streams_init(&t.server_streams, env, NULL, 1000);
    assert_int_equal(io_threads_start(env, &t.params, &t.io), 0);
    assert_int_equal(env_listen(env, "0.0.0.0:1", on_accept, NULL, &listener, errmsg), 0);
}

static void free_ends(const struct streams *all)
{
    for (unsigned i = 0; i < t.n; i++) {
        if (t.ends[i].stream.all == all) {
            stream_free(&t.ends[i].stream);
            free(t.ends[i].buffer);
            t.ends[i] = (struct end){0};
        }
    }
}

static void server_ends(struct sim_node *node, enum sim_end how, void *data)
{
    free_ends(&t.server_streams);
    streams_close(&t.server_streams);
    io_threads_stop(t.io);
}

static void client_starts(struct env *env, void *data)
{
    streams_init(&t.client_streams, env, NULL, 1000);
}

static void client_ends(struct sim_node *node, enum sim_end how, void *data)
{
    free_ends(&t.client_streams);
    streams_close(&t.client_streams);
}

static void start_server(uint64_t threshold_bytes_per_s, uint64_t buffers_max_bytes)
{
    t.params = (struct io_threads_params){THREADS, threshold_bytes_per_s, buffers_max_bytes, 0};
    sim_node_start(t.server, &(struct sim_program){server_starts, server_ends, NULL});
    run_ms(100);
}

/* An open connection, on which the server has received one byte. */
static struct pair connect_pair(bool tls)
{
    t.tls = tls;
    assert_int_equal(env_connect(t.client_streams.env, "server:1", on_connect, NULL), 0);
    run_ms(20);
    send_more(t.newest.client, 1);
    run_ms(100);
    assert_int_equal(t.newest.server->received, 1);
    return t.newest;
}

static void move(struct end *e)
{
    io_threads_allow(t.io, &e->stream, false);
    run_ms(10);
    assert_non_null(e->stream.proxy);
}

static struct pair moved_pair(bool tls)
{
    struct pair p = connect_pair(tls);

    move(p.server);
    return p;
}

static void stall_ms(const struct end *e, uint64_t ms)
{
    sim_loop_stall(e->stream.proxy->thread->env, ms * SIM_MS);
}

static void send_and_wait(struct end *e, size_t size)
{
    send_more(e, size);
    run_ms(200);
}

/* ---- tests ---- */

static void bytes_keep_their_order_whenever_the_stream_moves(void **state)
{
    start_server(0, 1U << 20);
    for (int round = 0; round < 16; round++) {
        struct pair p = connect_pair(round % 2 == 0);
        char peer[ENV_ADDRESS_MAX];
        (void)snprintf(peer, sizeof peer, "%s", stream_peer(&p.server->stream));
        p.server->restless = true;
        p.client->restless = true;
        send_more(p.client, BYTES - 1);
        send_more(p.server, BYTES);
        sim_world_run_for(t.world, draw(10 * SIM_MS));
        io_threads_allow(t.io, &p.server->stream, false);
        run_ms(5);
        sim_loop_stall(t.io->threads[draw(THREADS)].env, draw(100 * SIM_MS));
        run_ms(10000);
        assert_non_null(p.server->stream.proxy);
        assert_int_equal(p.server->received, BYTES);
        assert_int_equal(p.client->received, BYTES);
        assert_string_equal(stream_peer(&p.server->stream), peer);
        close_end(p.server);
        run_ms(1000);
        assert_true(p.server->closed && p.client->ended);
    }
}

static void unread_bytes_move_with_the_stream(void **state)
{
    start_server(0, 1U << 20);
    struct pair p = connect_pair(true);

    p.server->pause_at = 10;
    send_and_wait(p.client, 999);
    move(p.server);
    assert_int_equal(p.server->received, 10);
    p.server->pause_at = BYTES;
    stream_resume(&p.server->stream);
    run_ms(200);
    assert_int_equal(p.server->received, 1000);
}

static void a_loan_shows_the_progress_of_a_slow_sender(void **state)
{
    start_server(0, 1U << 20);
    struct pair p = moved_pair(true);

    for (size_t sent = 1; sent < 500; sent += 100) {
        assert_non_null(p.server->stream.proxy->read.loan);
        send_and_wait(p.client, 100);
        assert_int_equal(p.server->received, sent + 100);
    }
}

static void a_loan_returns_at_the_end_of_its_frame_with_what_follows(void **state)
{
    start_server(0, 1U << 20);
    struct pair p = moved_pair(false);
    const struct proxy_read *read = &p.server->stream.proxy->read;

    send_and_wait(p.client, FRAME_BYTES - 11);
    assert_true(read->loan != NULL && read->min == 10 && read->max > FRAME_BYTES);
    send_more(p.client, 1000);
    run_ms(PROXY_LOAN_MS / 2);
    assert_true(p.server->received >= FRAME_BYTES);
    run_ms(200);
    assert_int_equal(p.server->received, FRAME_BYTES + 990);
}

static void an_idle_buffer_is_not_lent(void **state)
{
    start_server(0, 1U << 20);
    struct pair p = moved_pair(false);

    send_and_wait(p.client, FRAME_BYTES - 1);
    assert_int_equal(p.server->received, FRAME_BYTES);
    p.server->has_buffer = false;
    send_and_wait(p.client, 1);
    assert_int_equal(p.server->received, FRAME_BYTES + 1);
}

static void the_end_follows_the_last_bytes(void **state)
{
    start_server(0, 1U << 20);
    for (int tls = 0; tls < 2; tls++) {
        struct pair p = moved_pair(tls);
        stall_ms(p.server, 500);
        send_and_wait(p.client, 1000);
        close_end(p.client);
        run_ms(1000);
        assert_true(p.server->ended);
        assert_int_equal(p.server->received, 1001);
    }
}

static void a_paused_owner_hears_of_the_end_when_it_resumes(void **state)
{
    start_server(0, 1U << 20);
    struct pair p = moved_pair(false);

    send_and_wait(p.client, FRAME_BYTES - 1);
    p.server->pause_at = FRAME_BYTES;
    close_end(p.client);
    run_ms(1000);
    assert_false(p.server->ended);
    p.server->pause_at = BYTES;
    stream_resume(&p.server->stream);
    run_ms(10);
    assert_true(p.server->ended);
}

static void a_close_waits_for_the_thread_which_sends_the_last_write(void **state)
{
    start_server(0, 1U << 20);
    for (int tls = 0; tls < 2; tls++) {
        struct pair p = moved_pair(tls);
        sim_world_knobs(t.world)->net.split_ppm = 0; /* the socket takes the write at once */
        stall_ms(p.server, 500);
        send_more(p.server, 100);
        close_end(p.server);
        run_ms(400);
        assert_false(p.server->closed);
        run_ms(400);
        assert_true(p.server->closed && p.client->ended);
        assert_int_equal(p.client->received, 100);
    }
}

static void nothing_is_read_after_a_close(void **state)
{
    start_server(0, 1U << 20);
    struct pair p = moved_pair(false);

    sim_loop_stall(t.server_streams.env, SIM_S);
    send_and_wait(p.client, 1000); /* the loan is on its way back */
    close_end(p.server);
    run_ms(2000);
    assert_true(p.server->closed);
    assert_int_equal(p.server->received, 1);
}

static void closes_and_crashes_come_at_any_moment(void **state)
{
    for (int round = 0; round < 24; round++) {
        t.n = 0;
        start_server(0, 1U << 20);
        struct pair p = connect_pair(round % 2 == 0);
        p.server->restless = true;
        send_more(p.client, BYTES - 1);
        send_more(p.server, BYTES);
        io_threads_allow(t.io, &p.server->stream, false);
        sim_world_run_for(t.world, draw(round % 3 == 0 ? 100 * SIM_US : 10 * SIM_MS));
        if (round % 4 < 3) {
            close_end(p.server);
            sim_world_run_for(t.world, round % 4 < 2 ? SIM_S : draw(100 * SIM_US));
            assert_true(round % 4 == 2 || p.server->closed);
        }
        sim_node_kill(t.server, SIM_END_KILL);
        close_end(p.client);
        run_ms(1000);
        free_ends(&t.client_streams);
    }
}

static void a_stream_stays_if_it_cannot_be_detached(void **state)
{
    start_server(0, 1U << 20);
    struct pair p = connect_pair(true);

    sim_world_knobs(t.world)->net.move_error_ppm = 1000000;
    io_threads_allow(t.io, &p.server->stream, false);
    send_and_wait(p.client, 1000);
    assert_null(p.server->stream.proxy);
    assert_int_equal(p.server->received, 1001);
    sim_world_knobs(t.world)->net.move_error_ppm = 0;
    run_ms(2 * (uint64_t)IO_THREADS_BALANCE_MS);
    assert_non_null(p.server->stream.proxy);
}

static void a_stream_ends_if_it_cannot_be_adopted(void **state)
{
    start_server(0, 1U << 20);
    struct pair p = connect_pair(true);

    sim_loop_stall(t.io->threads[0].env, 100 * SIM_MS);
    move(p.server);
    sim_world_knobs(t.world)->net.move_error_ppm = 1000000;
    send_and_wait(p.server, 100);
    assert_true(p.server->ended && p.client->ended);
    assert_int_equal(p.server->status, ERR_NOMEM);
    close_end(p.server);
    run_ms(10);
    assert_true(p.server->closed);
}

static void the_busiest_streams_move_to_the_least_busy_threads(void **state)
{
    static const size_t sizes[] = {30000, 500000, 40000, 200000, 150000};
    struct pair p[5];

    start_server(100000, 1U << 20);
    for (int i = 0; i < 5; i++) {
        p[i] = connect_pair(false);
        io_threads_allow(t.io, &p[i].server->stream, false);
    }
    run_ms(3 * (uint64_t)IO_THREADS_BALANCE_MS);
    assert_int_equal(t.io->moves, 0);
    for (uint64_t before = t.io->balanced_ms; t.io->balanced_ms == before;) {
        run_ms(10);
    }
    for (int i = 0; i < 5; i++) {
        send_more(i % 2 == 0 ? p[i].client : p[i].server, sizes[i]);
    }
    run_ms(3 * (uint64_t)IO_THREADS_BALANCE_MS);
    assert_true(p[0].server->stream.proxy == NULL && p[2].server->stream.proxy == NULL);
    assert_int_equal(t.io->moves, 3);
    assert_ptr_equal(p[3].server->stream.proxy->thread, p[4].server->stream.proxy->thread);
    assert_ptr_not_equal(p[1].server->stream.proxy->thread, p[3].server->stream.proxy->thread);
}

/* Clients send 100 small requests each within a second: all at the same moment, or one after the other. */
static void send_small_requests(const struct pair *p, int n, bool together)
{
    for (int round = 0; round < 100; round++) {
        if (together) {
            sim_loop_stall(t.server_streams.env, 5 * SIM_MS);
        }
        for (int i = 0; i < n; i++) {
            send_more(p[i].client, 100);
            sim_world_run_for(t.world, together ? 0 : 10 * SIM_MS / (unsigned)n);
        }
        run_ms(together ? 10 : 0);
    }
}

static void small_requests_move_only_while_they_wait_for_each_other(void **state)
{
    enum { PAIRS = 2 * IO_THREADS_QUIET_READS };
    struct io_threads_stats stats;
    struct pair p[PAIRS];

    start_server(1U << 20, 1U << 20);
    sim_world_knobs(t.world)->net.split_ppm = 0;
    for (int i = 0; i < PAIRS; i++) {
        p[i] = connect_pair(false);
        io_threads_allow(t.io, &p[i].server->stream, false);
    }
    for (int second = 0; second < 3; second++) {
        send_small_requests(p, PAIRS, false);
    }
    assert_int_equal(t.io->moves, 0);
    for (int second = 0; second < 2 * IO_THREADS_QUIET_INTERVALS; second++) {
        send_small_requests(p, PAIRS, true);
    }
    assert_int_equal(t.io->moves, PAIRS); /* and none has moved back meanwhile */
    for (int i = 0; i < PAIRS; i++) {     /* only a stream between two frames can be recalled */
        send_more(p[i].client, 2 * FRAME_BYTES - p[i].client->to_send);
    }
    run_ms((IO_THREADS_QUIET_INTERVALS + 3) * (uint64_t)IO_THREADS_BALANCE_MS);
    io_threads_stats(t.io, &stats);
    assert_int_equal(stats.threads[0].streams + stats.threads[1].streams, 0);
    send_small_requests(p, PAIRS, false);
    run_ms(100);
    for (int i = 0; i < PAIRS; i++) {
        assert_null(p[i].server->stream.proxy);
        assert_int_equal(p[i].server->received, p[i].client->to_send);
    }
}

static struct pair recallable_pair(bool tls)
{
    struct pair p = moved_pair(tls);

    send_and_wait(p.client, FRAME_BYTES - 1);
    return p;
}

static void bytes_keep_their_order_whenever_the_stream_moves_back(void **state)
{
    unsigned back = 0;

    start_server(0, 1U << 20);
    for (int round = 0; round < 24; round++) {
        struct pair p = recallable_pair(round % 2 == 0);
        send_more(p.client, round % 3 == 0 ? 1000 : 0);
        sim_world_run_for(t.world, draw(500 * SIM_US));
        proxy_recall(p.server->stream.proxy);
        sim_world_run_for(t.world, draw(round % 4 < 2 ? 10 * SIM_US : SIM_MS));
        send_more(p.server, 1000);
        run_ms(5);
        back += p.server->stream.proxy == NULL;
        send_and_wait(p.client, 1000);
        assert_int_equal(p.server->received, p.client->to_send);
        assert_int_equal(p.client->received, 1000);
        close_end(p.server);
        run_ms(1000);
        assert_true(p.server->closed && p.client->ended);
    }
    assert_in_range(back, 1, 23);
}

static void a_write_or_a_close_cancels_a_recall(void **state)
{
    start_server(0, 1U << 20);
    for (int round = 0; round < 4; round++) {
        struct pair p = recallable_pair(round % 2 == 0);
        proxy_recall(p.server->stream.proxy);
        if (round < 2) {
            send_and_wait(p.server, 100);
            assert_non_null(p.server->stream.proxy);
            send_and_wait(p.client, 100);
            assert_int_equal(p.client->received, 100);
            assert_int_equal(p.server->received, FRAME_BYTES + 100);
        }
        close_end(p.server);
        run_ms(1000);
        assert_true(p.server->closed && p.client->ended);
    }
}

static void a_stream_ends_if_the_main_loop_cannot_adopt_it(void **state)
{
    start_server(0, 1U << 20);
    struct pair p = recallable_pair(true);

    stall_ms(p.server, 10);
    proxy_recall(p.server->stream.proxy);
    io_threads_send(t.io);
    sim_loop_stall(t.server_streams.env, 100 * SIM_MS);
    run_ms(50);
    sim_world_knobs(t.world)->net.move_error_ppm = 1000000;
    run_ms(200);
    assert_true(p.server->ended && p.client->ended);
    close_end(p.server);
    run_ms(10);
    assert_true(p.server->closed);
}

static void paused_streams_hold_one_record_above_the_budget(void **state)
{
    enum { PAIRS = 20, BUDGET_BYTES = 200000 };
    struct io_threads_stats stats;
    struct pair p[PAIRS];

    start_server(0, BUDGET_BYTES);
    for (int i = 0; i < PAIRS; i++) {
        p[i] = moved_pair(false);
        send_and_wait(p[i].client, FRAME_BYTES - 1);
        p[i].server->pause_at = FRAME_BYTES;
        stall_ms(p[i].server, 100);
        send_and_wait(p[i].client, FRAME_BYTES);
    }
    io_threads_stats(t.io, &stats);
    assert_in_range(stats.buffers_bytes, 1, BUDGET_BYTES + PROXY_READ_BYTES + (PAIRS + THREADS) * TLS_RECORD_BYTES);
    for (int i = 0; i < PAIRS; i++) {
        p[i].server->pause_at = BYTES;
        stream_resume(&p[i].server->stream);
        run_ms(200);
        assert_int_equal(p[i].server->received, 2 * FRAME_BYTES);
    }
}

static bool stalled_within_ms(uint64_t ms)
{
    bool stalled = false;

    for (uint64_t i = 0; i < ms / 100; i++) {
        stalled = io_threads_probe(t.io) || stalled;
        run_ms(100);
    }
    return stalled;
}

static void only_a_thread_with_a_probed_stream_counts_as_stalled(void **state)
{
    start_server(0, 1U << 20);
    struct pair client = moved_pair(false);
    struct pair peer = connect_pair(false);

    io_threads_allow(t.io, &peer.server->stream, true);
    stall_ms(client.server, 2000);
    assert_false(stalled_within_ms(3000));
    stall_ms(peer.server, 2000);
    assert_true(stalled_within_ms(IO_THREAD_STALL_MS + 200));
    run_ms(2000);
    assert_false(stalled_within_ms(1000));
}

static int setup(void **state)
{
    struct tls_pair authority = pki_issue("nodes", NULL, NULL, 1);
    struct tls_pair node = pki_issue("node", &authority, "server", 1);
    char errmsg[ERRMSG_SIZE];

    memset(&t, 0, sizeof t);
    t.server_context = pki_context(TLS_SERVER, node, NULL, NULL, errmsg);
    t.client_context = pki_context(TLS_CLIENT, (struct tls_pair){0}, authority.certificate, NULL, errmsg);
    tls_pair_close(&authority);
    tls_pair_close(&node);
    t.world = sim_world_new(1, NULL);
    sim_world_knobs(t.world)->net.split_ppm = 500000;
    sim_world_knobs(t.world)->net.spike_ppm = 0;
    sim_world_knobs(t.world)->net.late_ppm = 0;
    for (size_t i = 1; i < BYTES; i++) {
        t.bytes[i] = (uint8_t)draw(256);
    }
    t.server = sim_node_new(t.world, "server");
    sim_node_start(sim_node_new(t.world, "client"), &(struct sim_program){client_starts, client_ends, NULL});
    return 0;
}

static int teardown(void **state)
{
    sim_world_free(t.world);
    tls_context_free(t.server_context);
    tls_context_free(t.client_context);
    return 0;
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(bytes_keep_their_order_whenever_the_stream_moves),
        TEST(unread_bytes_move_with_the_stream),
        TEST(a_loan_shows_the_progress_of_a_slow_sender),
        TEST(a_loan_returns_at_the_end_of_its_frame_with_what_follows),
        TEST(an_idle_buffer_is_not_lent),
        TEST(the_end_follows_the_last_bytes),
        TEST(a_paused_owner_hears_of_the_end_when_it_resumes),
        TEST(a_close_waits_for_the_thread_which_sends_the_last_write),
        TEST(nothing_is_read_after_a_close),
        TEST(closes_and_crashes_come_at_any_moment),
        TEST(a_stream_stays_if_it_cannot_be_detached),
        TEST(a_stream_ends_if_it_cannot_be_adopted),
        TEST(the_busiest_streams_move_to_the_least_busy_threads),
        TEST(small_requests_move_only_while_they_wait_for_each_other),
        TEST(bytes_keep_their_order_whenever_the_stream_moves_back),
        TEST(a_write_or_a_close_cancels_a_recall),
        TEST(a_stream_ends_if_the_main_loop_cannot_adopt_it),
        TEST(paused_streams_hold_one_record_above_the_budget),
        TEST(only_a_thread_with_a_probed_stream_counts_as_stalled),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
