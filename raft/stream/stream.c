/* Opens streams and reads from them. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "raft/stream/proxy.h"

void stream_end(struct stream *s, int err)
{
    if (s->ended) {
        return;
    }
    s->ended = true;
    s->all->stats.failed += s->state == STREAM_QUEUED || s->state == STREAM_HANDSHAKE;
    list_remove(&s->link);
    s->ops->io.read(s->socket, s->data, -(ssize_t)err);
}

void stream_fail(struct stream *s, const char *why)
{
    snprintf(s->why, sizeof s->why, "%s", why);
    stream_end(s, ERR_TLS);
}

static bool keep(struct stream *s, const uint8_t *bytes, size_t size)
{
    uint8_t *kept = realloc(s->kept, s->kept_size + size);

    if (kept == NULL) {
        stream_end(s, ERR_NOMEM);
        return false;
    }
    memcpy(kept + s->kept_size, bytes, size);
    s->kept = kept;
    s->kept_size += size;
    return true;
}

void stream_keep_last(struct stream *s, size_t size)
{
    if (size > 0) {
        memmove(s->kept, s->kept + s->kept_size - size, size);
    } else {
        free(s->kept);
        s->kept = NULL;
    }
    s->kept_size = size;
}

size_t stream_room(struct stream *s, uint8_t **base)
{
    size_t room = 0;

    *base = NULL;
    s->paused = true; /* first, because the owner may resume it inside the call */
    s->ops->io.alloc(s->socket, s->data, base, &room);
    s->paused = s->paused && room == 0;
    return s->ended ? 0 : room;
}

static void give(struct stream *s, size_t size)
{
    io_threads_count(s, size, true);
    s->ops->io.read(s->socket, s->data, (ssize_t)size);
}

/* Give the owner as much of the received @bytes as it takes. Returns how many are left. */
static size_t deliver(struct stream *s, const uint8_t *bytes, size_t size)
{
    size_t left = size;

    while (s->unread && !s->ended) {
        const uint8_t *next = left > 0 ? bytes + size - left : NULL;
        uint8_t *base;
        size_t room = stream_room(s, &base);
        size_t n;
        int rv = 0;

        if (room == 0) {
            break;
        }
        if (s->tls != NULL) {
            s->tls->in = next;
            s->tls->in_size = left;
            rv = s->tls->library->read(s->tls, base, room, &n, s->why);
            left = s->tls->in_size;
            s->tls->in_size = 0;
        } else {
            n = MIN(room, left);
            memcpy(base, bytes + size - left, n);
            left -= n;
        }
        s->unread = left > 0 || (s->tls != NULL && n == room);
        if (n > 0) {
            give(s, n);
        }
        if (rv != 0) {
            stream_end(s, rv == ERR_CLOSED ? 0 : rv);
        }
    }
    return left;
}

/* An open stream reads no more than its owner has room for, or one record: the last bytes of a frame may be the first
 * of a long record. So if the owner pauses, at most two records are left. */
static void on_alloc(struct env_conn *socket, void *data, uint8_t **base, size_t *len)
{
    struct stream *s = data;
    struct streams *all = s->all;

    *len = 0;
    if (s->ended || s->unread) {
        return;
    }
    if (all->received == NULL && (all->received = malloc(STREAM_READ_BYTES)) == NULL) {
        stream_end(s, ERR_NOMEM);
        return;
    }
    if (s->state == STREAM_OPEN) {
        *len = stream_room(s, base);
        *len = *len > 0 ? MAX(*len, TLS_RECORD_BYTES) : 0;
    } else if (s->state != STREAM_HANDSHAKE || list_empty(&s->link)) { /* a queued one reads on, to notice its end */
        *len = STREAM_FIRST_READ_BYTES;
    }
    *base = all->received;
    *len = MIN(*len, STREAM_READ_BYTES);
}

static void read_before_open(struct stream *s, const uint8_t *bytes, size_t size)
{
    s->handshake_bytes += size;
    if (s->handshake_bytes > STREAM_HANDSHAKE_MAX_BYTES) {
        stream_fail(s, "TLS: the handshake is too long");
    } else if (!keep(s, bytes, size)) {
        return;
    } else if (s->state == STREAM_HANDSHAKE) {
        stream_schedule(s, &s->all->shaking);
    } else if (s->state == STREAM_NEW && bytes[0] == TLS_FIRST_BYTE) {
        stream_queue(s);
    } else if (s->state == STREAM_NEW) {
        stream_open(s);
    }
}

static void on_read(struct env_conn *socket, void *data, ssize_t n)
{
    struct stream *s = data;
    const uint8_t *bytes = s->all->received;
    size_t left;

    if (n <= 0) {
        stream_end(s, (int)-n);
        return;
    }
    if (s->state != STREAM_OPEN) {
        read_before_open(s, bytes, (size_t)n);
        return;
    }
    s->unread = true;
    left = deliver(s, bytes, (size_t)n);
    if (left > 0) {
        (void)keep(s, bytes + n - left, left);
    }
}

/* A plain stream reads straight into its owner's memory. */
static void on_plain_alloc(struct env_conn *socket, void *data, uint8_t **base, size_t *len)
{
    *len = stream_room(data, base);
}

static void on_plain_read(struct env_conn *socket, void *data, ssize_t n)
{
    if (n > 0) {
        give(data, (size_t)n);
    } else {
        stream_end(data, (int)-n);
    }
}

static void read_socket(struct stream *s)
{
    static const struct env_conn_callbacks callbacks = {on_alloc, on_read};
    static const struct env_conn_callbacks plain_callbacks = {on_plain_alloc, on_plain_read};
    bool plain = s->state == STREAM_OPEN && s->tls == NULL;

    env_conn_read_start(s->all->env, s->socket, plain ? &plain_callbacks : &callbacks, s);
}

void stream_go_on(struct stream *s)
{
    if (s->proxy != NULL) {
        proxy_deliver(s->proxy);
        return;
    }
    stream_keep_last(s, deliver(s, s->kept, s->kept_size));
    if (!s->unread && !s->ended) {
        read_socket(s);
    }
}

void stream_resume(struct stream *s)
{
    if (s->ended) {
        return;
    }
    s->paused = false;
    if (s->proxy != NULL) {
        proxy_resume(s->proxy);
    } else if (s->unread) {
        stream_schedule(s, &s->all->resumed);
    } else {
        read_socket(s);
    }
}

void stream_open(struct stream *s)
{
    s->state = STREAM_OPEN;
    s->unread = s->kept_size > 0;
    stream_flush(s);
    if (s->ops->opened != NULL) {
        s->ops->opened(s->data);
    }
    stream_go_on(s);
}

void stream_init(struct stream *s, struct streams *all, struct env_conn *socket, const struct stream_ops *ops, void *data)
{
    *s = (struct stream){.all = all, .socket = socket, .ops = ops, .data = data};
    list_init(&s->link);
    list_init(&s->writes);
    list_init(&s->move_link);
}

const char *stream_peer(const struct stream *s)
{
    return s->proxy != NULL ? s->proxy->socket.peer : env_conn_peer(s->all->env, s->socket);
}

void stream_accept(struct stream *s, struct streams *all, struct env_conn *socket, const struct stream_ops *ops,
                   void *data)
{
    stream_init(s, all, socket, ops, data);
    read_socket(s);
}

void stream_connect(struct stream *s, struct streams *all, struct env_conn *socket, const struct tls_context *context,
                    const struct stream_ops *ops, void *data)
{
    stream_connect_to(s, all, socket, context, NULL, ops, data);
}

void stream_connect_to(struct stream *s, struct streams *all, struct env_conn *socket,
                       const struct tls_context *context, const char *host, const struct stream_ops *ops, void *data)
{
    stream_init(s, all, socket, ops, data);
    if (context == NULL) {
        s->state = STREAM_OPEN;
        read_socket(s);
        return;
    }
    s->state = STREAM_HANDSHAKE;
    s->tls = context->library->session_new(context, true, host, env_wall_ms(all->env)); /* NULL: its first step fails */
    stream_schedule(s, &all->shaking);
}

void stream_free(struct stream *s)
{
    list_remove(&s->link);
    list_remove(&s->move_link);
    if (s->proxy != NULL) {
        proxy_free(s->proxy);
    }
    stream_handshake_ends(s);
    stream_drop_writes(s);
    tls_session_free(s->tls);
    free(s->kept);
}
