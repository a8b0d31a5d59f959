/* One connection. It exchanges greetings, then sends requests without waiting for earlier answers, and finds the
 * request that belongs to each answer. */
#ifndef CAIRN_CLIENT_CONN_H
#define CAIRN_CLIENT_CONN_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/uio.h>

#include "client/src/engine/engine.h"
#include "client/src/engine/login.h"
#include "proto/base/list.h"
#include "proto/native/calls.h"
#include "proto/native/frame.h"

/* A request under way. @done is called once, with the answer or, if the connection ended, without. The request is
 * freed when the driver no longer needs its bytes. */
struct request {
    struct list send_link;  /* conn->queued, conn->sending */
    struct list await_link; /* conn->awaiting */
    struct conn *conn;
    uint32_t correlation;
    uint16_t call;
    bool awaiting;
    bool sending; /* queued, or given to the driver */
    bool last_of_send;
    bool patient; /* a long poll: no answer for a while is normal */
    uint64_t sent_ns;
    uint64_t timeout_ns;
    uint64_t deadline_ns; /* timeout_ns after it was sent, or after the last bytes of an answer that is arriving */
    uint32_t payload_count;
    struct iovec *payload; /* in the same memory */
    size_t payload_size;
    uint8_t *head; /* frame header and message, in the same piece of memory */
    size_t head_size;
    /* @frame NULL: no answer will come, and @status says why. The request may have been carried out. Otherwise
     * @status is that of the frame. @frame is valid only during the call; to keep its bytes, take a reference on
     * frame->buf. */
    void (*done)(struct request *r, int status, const struct frame *frame);
    /* The payload is no longer read. Called last, even if @done was not called. May be NULL. */
    void (*release)(struct request *r);
    void *owner;
    void *extra; /* extra_size bytes, zeroed, in the same piece of memory */
};

enum conn_state { CONN_CONNECTING, CONN_GREETING, CONN_READY, CONN_CLOSING };

struct conn {
    struct list link; /* engine->conns */
    struct engine *engine;
    struct meta_node *node; /* NULL for a bootstrap connection until the node has said which one it is */
    enum meta_lane lane;
    enum conn_state state;
    bool down_wanted; /* close at the next turn */
    bool is_probe;    /* bootstrap.h; until its greeting is accepted */
    bool was_ready;   /* it has reached CONN_READY */
    bool suspect;     /* the node is slow to answer: ask other nodes first */
    uint64_t sick_ns; /* when the node said in its greeting that it is sick; 0: it did not */
    int down_err;
    char address[CLIENT_ADDRESS_SIZE];
    struct frame_reader reader;
    struct list queued;   /* requests that the driver has not got yet */
    struct list sending;  /* handed over, in order */
    struct list awaiting; /* unanswered, in order */
    unsigned awaiting_count;
    uint32_t correlation_next;
    uint64_t serial;              /* number of this connection. Unlike its address in memory, it is never used again */
    uint64_t received_ns;         /* last bytes */
    uint64_t connect_deadline_ns; /* while connecting or greeting */
    uint32_t payload_max;         /* the largest frame that the node accepts */
    uint32_t greeter;             /* the node that has answered the greeting */
    uint64_t throttled_until_ns;  /* no records are sent before, because of a quota */
    struct conn_login login;
    void *driver;
};

/* Start to connect. @node is NULL for a bootstrap connection. Errors: ERR_NOMEM, errors of the driver. */
int conn_open(struct engine *engine, const char *address, struct meta_node *node, enum meta_lane lane,
              struct conn **out) MUST_USE;

/* Create a request for @call. It has room for a message of @message_size bytes (pack it at request_message()), for
 * @payload_count pieces of payload and for @extra_size bytes of the caller. NULL: out of memory, or too big. */
struct request *request_new(uint16_t call, size_t message_size, uint32_t payload_count, size_t extra_size);
uint8_t *request_message(struct request *r);

static inline bool conn_ready(const struct conn *conn)
{
    return conn->state == CONN_READY && !conn->down_wanted && conn->awaiting_count < CONN_REQUESTS_MAX;
}

/* Queue the request; it is sent at the end of this turn. @r then belongs to the connection. */
void conn_request(struct conn *conn, struct request *r, uint64_t timeout_ns);

/* Free a request that was never queued. */
void request_discard(struct request *r);

/* The caller no longer wants the answer: @done will not be called. */
void request_abandon(struct request *r);

/* The connection has ended (CONN_CLOSING). Its node may be connected to again after a pause. For conn*.c. */
void conn_detach(struct conn *conn, int err, const char *text);

/* The greeting and the login are done: the connection becomes ready. */
void conn_greeted(struct conn *conn);

/* Close at the next turn. */
void conn_drop(struct conn *conn, int err);

/* Check timeouts, close what must be closed, and pass queued requests to the driver. */
void conns_tick(struct engine *engine);
void conns_flush(struct engine *engine);

/* Returns a ready connection to any node, or NULL while one is being made. Returns the connection with the serial
 * @not_this only if there is no better one. */
struct conn *conn_any(struct engine *engine, uint64_t not_this);

#endif
