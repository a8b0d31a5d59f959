/* Runs an engine on libuv in a background thread, so that a program needs no event loop. Only this driver and the
 * files beside it know about threads; the engine does not. */
#ifndef CAIRN_CLIENT_DRIVER_UV_H
#define CAIRN_CLIENT_DRIVER_UV_H

#include <stdbool.h>
#include <uv.h>

#include "client/src/driver_tls.h"
#include "client/src/engine/engine.h"
#include "client/src/engine/events.h"
#include "proto/net/resolver.h"

struct driver {
    struct client_io io;
    struct engine engine; /* the loop thread's */
    void (*event)(struct driver *d, const struct engine_event *event); /* the owner's */
    struct driver_tls *tls; /* borrowed; NULL: plaintext */
    uv_loop_t loop;
    struct resolver resolver;
    uv_async_t async;
    uv_prepare_t prepare;
    uv_timer_t timer;
    uv_thread_t thread;
    uint64_t deadline_ns; /* when the engine wants its next turn */
    uint64_t armed_ns;    /* when the timer will fire */
    uv_mutex_t mutex;     /* of what follows */
    uv_cond_t ran;
    struct list tasks;
    bool stopping;
};

/* A function to run on the loop thread. */
struct driver_task {
    struct list link;
    void (*run)(struct engine *engine, void *arg);
    void *arg;
    bool done;
};

/* @event is called on the loop thread, while the engine is not at work. Errors: ERR_NOMEM, ERR_INVALID, ERR_IO. */
int driver_start(struct driver *d, const struct engine_config *config, struct driver_tls *tls,
                 void (*event)(struct driver *d, const struct engine_event *event)) MUST_USE;
/* Closes all connections and joins the thread. */
void driver_stop(struct driver *d);

/* Make the engine take a turn soon. Any thread. Cheap if a turn is coming anyway. */
void driver_wake(struct driver *d);
/* Run @run on the loop thread and wait for its end. If the caller is on the loop thread itself (in a callback), @run
 * runs at once, so it must do no harm in the middle of a turn. */
void driver_run(struct driver *d, void (*run)(struct engine *engine, void *arg), void *arg);
bool driver_on_loop(struct driver *d);
/* Like uv_thread_create(), but the thread blocks the program's signals. */
int driver_create_thread(uv_thread_t *thread, uv_thread_cb run, void *arg) MUST_USE;
/* The clock that the engine's turns use. */
uint64_t driver_now_ns(void);

/* driver_conn.c: the functions of struct client_io for connections. */
int driver_connect(struct client_io *io, struct conn *conn, const char *address);
void driver_send(struct client_io *io, struct conn *conn, const struct iovec *iov, unsigned count);
const char *driver_delay(struct client_io *io, const struct conn *conn);
void driver_close(struct client_io *io, struct conn *conn);

#endif
