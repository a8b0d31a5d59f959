#include "tests/unit/node/castle.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define LIMIT_NS (30 * SIM_S)

static bool is_set(void *flag)
{
    return *(bool *)flag;
}

/* ---- nodes ---- */

static void configure(struct fleet_node *n, struct node_params *p)
{
    p->admin_listen = n->admin_address;
    p->idle_timeout_ms = 0;
    p->control.cluster.tls = (struct cluster_tls_params){
        .library = n->older ? NULL : &n->certificates.library, .dir = "/tls", .insecure = true};
    p->control.default_partitions = p->control.default_replication = 1;
}

void castle_start(struct fleet_node *n)
{
    fleet_node_start(n);
    sim_world_run_for(sim_node_world(n->machine), 200 * SIM_MS);
    assert(n->node != NULL);
}

static void outside_begin(struct env *env, void *data)
{
    streams_init(data, env, NULL, 1000);
}

void castle_init(struct castle *c, uint64_t seed)
{
    static const struct fleet_ops ops = {.configure = configure};
    struct sim_params params;

    sim_params_default(&params);
    params.net.split_ppm = 100000;
    c->sim = fleet_open(&(struct fleet_config){.seed = seed, .nodes = CASTLE_NODES, .params = &params, .ops = &ops});
    c->world = c->sim->world;
    c->nodes = c->sim->nodes;
    c->outside = sim_node_new(c->world, "outside");
    sim_node_start(c->outside, &(struct sim_program){outside_begin, NULL, &c->streams});
}

void castle_close(struct castle *c)
{
    fleet_free(c->sim);
    streams_close(&c->streams);
}

/* ---- visitors ---- */

static void on_alloc(struct env_conn *socket, void *data, uint8_t **base, size_t *len)
{
    struct visitor *v = data;

    *base = v->answer + v->size;
    *len = sizeof v->answer - v->size;
}

static void on_read(struct env_conn *socket, void *data, ssize_t n)
{
    struct visitor *v = data;

    v->ended = n <= 0;
    v->size += n > 0 ? (size_t)n : 0;
}

static void on_connect(struct env *env, void *data, int status, struct env_conn *socket)
{
    static const struct stream_ops ops = {.io = {on_alloc, on_read}};
    struct visitor *v = data;

    assert(status == 0);
    v->connected = true;
    stream_connect(&v->stream, &v->castle->streams, socket, v->context, &ops, v);
}

struct visitor *visitor_come(struct castle *c, unsigned node, enum castle_port port, const struct standin *as)
{
    struct visitor *v = calloc(1, sizeof *v);
    char address[32];

    v->castle = c;
    v->context = as != NULL ? standin_client(as) : NULL;
    snprintf(address, sizeof address, "n%u:%d", node, port);
    if (env_connect(sim_node_env(c->outside), address, on_connect, v) != 0 ||
        !sim_world_run_until_true(c->world, is_set, &v->connected, LIMIT_NS)) {
        abort();
    }
    return v;
}

static int outcome(const struct visitor *v)
{
    static const struct frame_limits limits = {FRAME_MESSAGE_MAX, 0};
    struct frame_header h;

    if (v->size >= FRAME_HEADER_SIZE && frame_decode_header(v->answer, &limits, &h) == 0 &&
        v->size >= FRAME_HEADER_SIZE + h.message_length) {
        return h.status;
    }
    return v->ended ? ERR_CLOSED : -1;
}

static bool has_outcome(void *v)
{
    return outcome(v) >= 0;
}

static void on_written(struct env_write *write, int status)
{
}

int visitor_ask(struct visitor *v, uint16_t call, const uint8_t *message, size_t size)
{
    struct frame_header h = {.kind = FRAME_REQUEST, .call = call, .call_version = 1, .message_length = (uint32_t)size};

    if (v->ended) {
        return ERR_CLOSED;
    }
    frame_encode_header(&h, v->request);
    memcpy(v->request + FRAME_HEADER_SIZE, message, size);
    v->size = 0;
    v->write.done = on_written;
    stream_write(&v->stream, &v->write, &(struct iovec){v->request, FRAME_HEADER_SIZE + size}, 1);
    return sim_world_run_until_true(v->castle->world, has_outcome, v, LIMIT_NS) ? outcome(v) : ERR_TIMEOUT;
}

static void on_closed(void *data)
{
    ((struct visitor *)data)->closed = true;
}

void visitor_leave(struct visitor *v)
{
    stream_close(&v->stream, on_closed, v);
    sim_world_run_for(v->castle->world, 20 * SIM_MS); /* the node sees it, too */
    assert(v->closed);
    stream_free(&v->stream);
    tls_context_free(v->context);
    free(v);
}
