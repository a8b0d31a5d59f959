/* Sends probes (proto/native/listener_probe.h) on a loop of its own. */
#include "client/src/admin/admin_listeners.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

#include "proto/base/address.h"
#include "proto/net/dialer.h"

#define PROBES_AT_ONCE 200 /* each needs a few file descriptors */

struct probe {
    struct batch *batch;
    Cairn__Native__ProbedListener *listener;
    struct dialer *dialer; /* NULL: it is not connecting */
    int fd;                /* negative: it is not connected */
    uv_poll_t poll;
    uint8_t response[PROBE_RESPONSE_SIZE];
    size_t received;
};

struct batch {
    uv_loop_t loop;
    uv_timer_t timer;
    struct resolver resolver;
    uint8_t request[PROBE_REQUEST_SIZE];
    size_t running;
    struct probe probes[PROBES_AT_ONCE];
};

static void end(struct probe *p, struct probe_result result)
{
    p->listener->outcome = result.outcome;
    p->listener->answered_node = result.answered_node;
    if (p->dialer != NULL) {
        dialer_cancel(p->dialer);
    }
    if (p->fd >= 0) {
        uv_close((uv_handle_t *)&p->poll, NULL);
        close(p->fd);
    }
    p->batch->running--;
}

static void on_readable(uv_poll_t *poll, int status, int events)
{
    struct probe *p = container_of(poll, struct probe, poll);
    ssize_t n = read(p->fd, p->response + p->received, PROBE_RESPONSE_SIZE - p->received);

    if (n > 0) {
        p->received += (size_t)n;
    }
    if (p->received == PROBE_RESPONSE_SIZE) {
        end(p, probe_decode_response(p->response, p->listener->node, p->listener->name));
    } else if (status < 0 || n == 0 || (n < 0 && errno != EAGAIN && errno != EINTR)) {
        end(p, (struct probe_result){.outcome = p->received > 0 ? PROBE_OTHER_PROGRAM : PROBE_BROKEN});
    }
}

static enum probe_outcome outcome_of(int uv_error)
{
    if (uv_error <= UV_EAI_ADDRFAMILY && uv_error > UV_EOF) {
        return PROBE_UNKNOWN_HOST;
    }
    return uv_error == UV_ECONNREFUSED ? PROBE_REFUSED : PROBE_BROKEN;
}

static void on_connect(void *data, int fd, const struct dialer_target *target)
{
    struct probe *p = data;

    p->dialer = NULL;
    if (fd < 0) {
        end(p, (struct probe_result){.outcome = outcome_of(fd)});
    } else if (send(fd, p->batch->request, PROBE_REQUEST_SIZE, MSG_NOSIGNAL) != PROBE_REQUEST_SIZE ||
               uv_poll_init(&p->batch->loop, &p->poll, fd) != 0) {
        close(fd);
        end(p, (struct probe_result){.outcome = PROBE_BROKEN});
    } else {
        p->fd = fd;
        uv_poll_start(&p->poll, UV_READABLE, on_readable);
    }
}

static void start(struct batch *b, struct probe *p, Cairn__Native__ProbedListener *listener)
{
    char host[256];
    char port[8];

    *p = (struct probe){.batch = b, .listener = listener, .fd = -1};
    b->running++;
    if (address_split(listener->address, host, sizeof host, port, sizeof port)) {
        p->dialer = dialer_start(&b->resolver, host, (uint16_t)strtoul(port, NULL, 10), on_connect, p);
    }
    if (p->dialer == NULL) {
        end(p, (struct probe_result){.outcome = PROBE_BROKEN});
    }
}

/* Otherwise this iteration of the loop could go on to wait for the sockets. */
static void on_timeout(uv_timer_t *timer)
{
    uv_stop(timer->loop);
}

static bool run_batch(struct batch *b, Cairn__Native__ProbedListener **listeners, size_t n)
{
    if (uv_loop_init(&b->loop) != 0) {
        return false;
    }
    resolver_init(&b->resolver, &b->loop);
    uv_timer_init(&b->loop, &b->timer);
    uv_timer_start(&b->timer, on_timeout, ADMIN_PROBE_TIMEOUT_MS, 0);
    for (size_t i = 0; i < n; i++) {
        start(b, &b->probes[i], listeners[i]);
    }
    while (b->running > 0 && uv_is_active((uv_handle_t *)&b->timer)) {
        uv_run(&b->loop, UV_RUN_ONCE);
    }
    for (size_t i = 0; i < n; i++) {
        if (listeners[i]->outcome == PROBE_NONE) {
            end(&b->probes[i], (struct probe_result){.outcome = PROBE_TIMEOUT});
        }
    }
    resolver_close(&b->resolver);
    uv_close((uv_handle_t *)&b->timer, NULL);
    uv_run(&b->loop, UV_RUN_DEFAULT);
    return uv_loop_close(&b->loop) == 0;
}

bool admin_probe_listeners(const struct uuid *cluster, Cairn__Native__ProbedListener **listeners, size_t n)
{
    struct batch *b = calloc(1, sizeof *b);
    bool ok = b != NULL;

    for (size_t i = 0; ok && i < n; i += PROBES_AT_ONCE) {
        probe_encode_request(cluster, b->request);
        ok = run_batch(b, listeners + i, MIN(n - i, PROBES_AT_ONCE));
    }
    free(b);
    return ok;
}
