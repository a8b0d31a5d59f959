/* Writes to streams, and closes them. A large write is encrypted piece by piece, as fast as the socket takes it. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "raft/stream/proxy.h"

/* Stored in env_write.impl. */
struct queued_write {
    struct list link;
    struct iovec *copy; /* of the owner's array */
    struct iovec *rest; /* in @copy: not encrypted yet */
    size_t n_rest;
    bool sent; /* the socket has its last bytes */
};

static_assert(sizeof(struct queued_write) <= sizeof(((struct env_write *)0)->impl), "env_write.impl is too small");

static struct queued_write *first_write(struct stream *s)
{
    return list_empty(&s->writes) ? NULL : list_entry(s->writes.next, struct queued_write, link);
}

static void finish_writes(struct stream *s)
{
    struct queued_write *w;

    while ((w = first_write(s)) != NULL && (w->sent || s->broken != 0)) {
        struct env_write *write = container_of(w, struct env_write, impl);
        list_remove(&w->link);
        free(w->copy);
        write->done(write, s->broken);
    }
}

static void on_written(struct env_write *write, int status)
{
    struct stream *s = container_of(write, struct stream, write);

    buf_release(s->sending);
    s->sending = NULL;
    s->broken = s->broken != 0 ? s->broken : status;
    finish_writes(s);
    s->write_busy = false;
    stream_flush(s);
}

void stream_flush(struct stream *s)
{
    struct queued_write *w = s->state == STREAM_OPEN ? first_write(s) : NULL;
    struct iovec bytes;

    if (s->tls == NULL || s->write_busy || s->closing || (w == NULL && s->tls->out == NULL)) {
        return;
    }
    if (w != NULL && s->broken == 0) {
        s->broken = tls_write(s->tls, &w->rest, &w->n_rest, STREAM_WRITE_BYTES);
        w->sent = w->n_rest == 0;
    }
    s->sending = tls_take(s->tls, &bytes); /* after an error there may be none; the write then only reports it */
    s->write_busy = true;
    s->write.done = on_written;
    env_conn_write(s->all->env, s->socket, &s->write, &bytes, 1);
}

void stream_write(struct stream *s, struct env_write *write, const struct iovec *iov, size_t n_iov)
{
    struct queued_write *w = (struct queued_write *)(void *)write->impl;
    size_t size = 0;

    for (size_t i = 0; i < n_iov; i++) {
        size += iov[i].iov_len;
    }
    io_threads_count(s, size, false);
    if (s->proxy != NULL) {
        proxy_write(s->proxy, write, iov, n_iov);
        return;
    }
    if (s->state == STREAM_OPEN && s->tls == NULL) {
        env_conn_write(s->all->env, s->socket, write, iov, n_iov);
        return;
    }
    *w = (struct queued_write){.copy = malloc(n_iov * sizeof *iov + 1), .n_rest = n_iov};
    if (w->copy == NULL) {
        s->broken = ERR_NOMEM;
    } else {
        w->rest = memcpy(w->copy, iov, n_iov * sizeof *iov);
    }
    list_push_back(&s->writes, &w->link);
    stream_flush(s);
}

static void on_closed(void *data)
{
    struct stream *s = data;

    s->broken = ERR_CLOSED;
    finish_writes(s);
    s->closed(s->closed_data);
}

void stream_close(struct stream *s, env_closed_cb closed, void *data)
{
    if (s->proxy == NULL && s->tls != NULL && s->state == STREAM_OPEN && s->why[0] == '\0' && list_empty(&s->writes)) {
        s->tls->library->end(s->tls);
        stream_flush(s);
    }
    s->ended = true;
    s->closing = true;
    s->closed = closed;
    s->closed_data = data;
    list_remove(&s->link);
    list_remove(&s->move_link);
    if (s->proxy != NULL) {
        proxy_close(s->proxy);
    } else {
        env_conn_close(s->all->env, s->socket, on_closed, s);
    }
}

void stream_drop_writes(struct stream *s)
{
    list_for_each (pos, &s->writes) {
        free(list_entry(pos, struct queued_write, link)->copy);
    }
    buf_release(s->sending);
}
