/* What a stranger sends before it is known. The first byte chooses: 'n' the name in a certificate, with rules after a
 * line break; 'p' a certificate in PEM format; anything else, the bytes of a connection to a port with OpenSSL. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "proto/tls/tls_name.h"
#include "raft/stream/stream.h"
#include "tests/sim/world/world.h"
#include "tests/unit/proto/tls/pki.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

struct port {
    struct iovec input;
    struct env_write write;
    struct streams all;
    struct stream stream;
    size_t received;
    uint8_t room[100];
};

static const struct tls_context *on_tls(void *data)
{
    static struct tls_context *context;
    char errmsg[ERRMSG_SIZE];

    if (context == NULL) {
        struct tls_pair own = pki_issue("node", NULL, NULL, 1);
        context = pki_context(TLS_SERVER, own, own.certificate, NULL, errmsg);
        tls_pair_close(&own);
    }
    return context;
}

static void on_alloc(struct env_conn *socket, void *data, uint8_t **base, size_t *len)
{
    struct port *p = data;

    *base = p->room;
    *len = sizeof p->room;
}

static void on_closed(void *data)
{
}

/* Nobody completes a handshake without hearing the answer, so only plaintext arrives. */
static void on_read(struct env_conn *socket, void *data, ssize_t n)
{
    struct port *p = data;

    if (n <= 0) {
        stream_close(&p->stream, on_closed, p);
        return;
    }
    assert(p->stream.tls == NULL && memcmp(p->room, (uint8_t *)p->input.iov_base + p->received, (size_t)n) == 0);
    p->received += (size_t)n;
}

static void on_accept(struct env_listener *listener, void *data, struct env_conn *socket)
{
    static const struct stream_ops ops = {{on_alloc, on_read}, on_tls, NULL, NULL};
    struct port *p = data;

    stream_accept(&p->stream, &p->all, socket, &ops, p);
}

static void on_written(struct env_write *write, int status)
{
}

static void on_connect(struct env *env, void *data, int status, struct env_conn *socket)
{
    struct port *p = data;

    p->write.done = on_written;
    env_conn_write(env, socket, &p->write, &p->input, 1);
}

static void begin(struct env *env, void *data)
{
    struct env_listener *listener;
    char errmsg[ERRMSG_SIZE];

    streams_init(&((struct port *)data)->all, env, NULL, 1000);
    if (env_listen(env, "n:1", on_accept, data, &listener, errmsg) != 0 || env_connect(env, "n:1", on_connect, data)) {
        abort();
    }
}

static void connection(const uint8_t *data, size_t size)
{
    struct port p = {.input = {(void *)(uintptr_t)data, size}};
    struct sim_world *world = sim_world_new(size, NULL);

    sim_world_knobs(world)->net.split_ppm = 500000;
    sim_node_start(sim_node_new(world, "n"), &(struct sim_program){begin, NULL, &p});
    sim_world_run_for(world, 10 * SIM_S);
    assert(p.received == (data[0] == TLS_FIRST_BYTE ? 0 : size));
    sim_world_free(world);
    stream_free(&p.stream);
    streams_close(&p.all);
}

static void name(char *text)
{
    const char *own = strsep(&text, "\n");
    const char *rules = text != NULL ? text : "O=Acme => {CN:lower}; * => {DN}";
    char errmsg[ERRMSG_SIZE];
    char principal[40];

    assert(tls_rules_check(rules, errmsg) == 0 || text != NULL);
    assert(!tls_name_map(rules, own, principal, sizeof principal) || strlen(principal) > 0);
    assert(tls_name_node(own) == 0 || strstr(own, "=" TLS_NODE_PREFIX) != NULL);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = size > 0 ? memcpy(calloc(size, 1), data + 1, size - 1) : NULL;
    char errmsg[ERRMSG_SIZE];

    if (size > 0 && data[0] == 'n') {
        name(text);
    } else if (size > 0 && data[0] == 'p') {
        tls_context_free(pki_context(TLS_CLIENT, (struct tls_pair){0}, text, NULL, errmsg));
    } else if (size > 0) {
        connection(data, size);
    }
    free(text);
    return 0;
}
