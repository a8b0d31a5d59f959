/* A connection that brings a probe of its listener (proto/native/listener_probe.h) instead of a client. It gets one
 * response and is closed. It never reaches its session, so it is not logged, audited or counted as a failed login. */
#include "node/conn/conn_internal.h"
#include "node/service/service_view.h"

static void on_written(struct env_write *write, int status)
{
    conn_close(container_of(write, struct conn, write), NULL);
}

void conn_probe_alloc(struct conn *conn, uint8_t **base, size_t *len)
{
    *base = conn->probe.request + conn->probe.size;
    *len = PROBE_REQUEST_SIZE - conn->probe.size;
}

void conn_probe_read(struct conn *conn, ssize_t n)
{
    struct service *service = conn->conns->service;

    if (n <= 0) {
        conn_close(conn, NULL);
        return;
    }
    conn->probe.size += (uint8_t)n;
    if (conn->probe.size < PROBE_REQUEST_SIZE) {
        return;
    }
    struct uuid cluster = service_cluster_id(service);

    if (!probe_respond(conn->probe.request, &cluster, service_self(service), conn->ctx->listener,
                       conn->probe.response)) {
        conn->conns->counts.malformed++;
        conn_close(conn, "its first bytes belong to no protocol of this listener");
        return;
    }
    conn->write.done = on_written;
    stream_write(&conn->stream, &conn->write, &(struct iovec){conn->probe.response, PROBE_RESPONSE_SIZE}, 1);
}
