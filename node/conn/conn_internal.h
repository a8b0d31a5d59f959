/* Internals of node/conn: one connection. */
#ifndef CAIRN_CONN_INTERNAL_H
#define CAIRN_CONN_INTERNAL_H

#include "node/conn/conn.h"
#include "node/kafka/kafka.h"
#include "node/kafka/kafka_reader.h"
#include "node/native/native.h"
#include "node/service/service_client.h"
#include "proto/native/frame.h"
#include "proto/native/listener_probe.h"

/* Beyond its own requests under way, a connection draws on a number that all share. A longer queue inside the node would
 * raise no throughput, but would leave the CPU's caches, and so lower it. */
#define CONN_REQUESTS_OWN 32
#define CONN_REQUESTS_SHARED 4096

struct conn;

/* What a connection needs from its protocol: a reader of frames and a session. */
struct conn_door {
    void (*open)(struct conn *conn, const char *listener);
    void (*close)(struct conn *conn); /* frees the reader's buffer */
    int (*alloc)(struct conn *conn, uint8_t **base, size_t *length);
    void (*commit)(struct conn *conn, size_t n);
    /* Pass one complete request to the session. Returns 0, or ERR_NOT_FOUND if none is complete; any other error means
     * that the connection must be closed for @reason. */
    int (*next)(struct conn *conn, char *reason);
    bool (*has_room)(const struct conn *conn);
    bool (*partial)(const struct conn *conn);
    size_t (*held)(const struct conn *conn); /* bytes of memory held by the frame that is being received */
    size_t (*frame)(const struct conn *conn); /* size of this frame; 0: not known yet */
    size_t (*missing)(const struct conn *conn); /* as in struct stream_ops */
    void (*trim)(struct conn *conn);
    void (*end_waits)(struct conn *conn); /* fetches that wait for records are answered now, with what they have */
    bool (*session_close)(struct conn *conn);
    void (*session_abandon)(struct conn *conn);
};
extern const struct conn_door conn_native_door;
extern const struct conn_door conn_kafka_door;

struct conn_listener {
    struct conns *conns;
    char name[32];
    unsigned port; /* as in struct service_client */
    const struct conn_door *door;
    struct env_listener *listener;
};

/* The clients of one host. Hosts are told apart by a hash; if two share an entry, this does no harm. */
struct conn_host {
    uint32_t open;       /* its open connections */
    uint32_t newcomers;  /* of these (conn_gate.c) */
    bool turn_of_busy;   /* the next connection to serve is from @busy */
    struct list waiting; /* in conns.waiting, while one of the next two lists has a connection */
    struct list fresh;   /* connections with new requests */
    struct list busy;    /* connections that were served, but have still more requests */
};

/* Each thread counts for itself, and the hub reads the sums. */
struct conn_counts {
    _Atomic uint64_t malformed, timed_out, evicted, failover_closed, bytes_in, bytes_out, paused;
};

/* The connections of the hub, or the delegates on one I/O thread. */
struct conns {
    struct conns_params params;
    struct env *env;
    struct service *service; /* NULL until conns_serve() */
    bool on_thread;
    struct conns *hub;                     /* on the hub, itself */
    struct conns *threads[IO_THREADS_MAX]; /* NULL until a thread gets its first connection */
    struct list delegated;                 /* struct conn_delegate */
    struct conn_listener listeners[METADATA_LISTENERS_MAX + 1]; /* with admin.sock */
    uint32_t n_listeners;
    struct streams streams;
    struct list newcomers; /* conn_gate.c; the oldest first */
    struct list open; /* the least recently used one first */
    struct list ended;     /* closed, but not freed yet */
    struct list dirty;     /* connections with answers to send, or that may go on */
    struct list paused;    /* not read until memory is free; the one that has waited longest is first */
    struct list strangers; /* connections that are not known yet; the one without an answer for longest is first */
    struct list waiting;   /* hosts whose connections have requests to handle */
    uint32_t served;       /* requests handled since the last end of a turn, because nobody waited */
    size_t large_bytes;    /* held by large frames that are being received */
    size_t promised_bytes; /* the sizes of the frames that have a promise of memory */
    /* All threads use the hub's: */
    _Atomic size_t coming_bytes;    /* what of @promised_bytes is not used yet */
    _Atomic size_t shared_requests; /* under way beyond CONN_REQUESTS_OWN of their connections */
    _Atomic uint64_t reconnect_age; /* older connections have seen a recent outage; 0: there was none */
    uint64_t place_said_ms;
    struct conn_host hosts[CONN_HOSTS];
    struct env_hook serve; /* handles requests */
    struct env_hook hook;  /* sends answers */
    struct timer sweep;
    struct timer retry; /* on an I/O thread, while connections wait for memory, which other threads free */
    struct timer expel;
    struct timer reconnect;
    uint64_t reconnect_until_ms;
    bool expel_fenced;
    uint64_t expel_revision; /* of the metadata, when @expel was last started */
    uint32_t sweeps;
    struct conns_stats stats; /* without @counts */
    struct conn_counts counts;
    uint32_t ending; /* length of @ended, plus one each while the message and @trim are under way */
    struct env_work trim;
    bool trimming;
    bool refusing;   /* the refusal was already logged */
    uint64_t lines_until_ms; /* the lines so far are paid for until then: each costs CONN_LINE_EVERY_MS */
    uint32_t lines_left_out; /* since the last sweep */
    bool closing;
    void (*closed)(void *data);
    void *closed_data;
    struct env_message close_message;
    uint8_t discarded[16U << 10]; /* see conn.close_at_ms */
};

/* bytes per write; a write that ends shows that the client still takes its answers */
#define CONN_WRITE_MAX_BYTES (1u << 20)
#define CONN_WRITE_SHORT_MAX_BYTES (128u << 10) /* the same when memory is short */

struct conn {
    struct conns *conns;
    struct stream stream; /* a delegate has none */
    struct stream *io;    /* @stream, or for a delegate the stream on its thread */
    struct conn_delegate *delegate; /* not NULL: an I/O thread serves this connection */
    bool is_admitted;     /* by its I/O thread, for the requests of the current visit */
    bool moving;          /* it begins no request, and changes threads when none is under way */
    uint32_t streak;      /* requests in a row that an I/O thread could have handled */
    uint32_t brief_stays; /* on its I/O thread, in a row */
    struct service_client entry;
    struct list newcomer;
    uint64_t knocked_ms; /* when it became one */
    size_t newcomer_bytes;
    struct {
        bool has_begun; /* the connection brings a probe, so its session gets no bytes */
        uint8_t size;   /* of @request so far */
        uint8_t request[PROBE_REQUEST_SIZE];
        uint8_t response[PROBE_RESPONSE_SIZE];
    } probe;
    const struct conn_door *door;
    union {
        struct {
            struct native_session session;
            struct frame_reader reader;
        } native;
        struct {
            struct kafka_session session;
            struct kafka_reader reader;
            bool begun; /* it has sent a request */
        } kafka;
    } u;
    /* these point into the session: */
    const char *client;
    struct service_identity *who;
    const struct service_context *ctx;
    size_t *out_bytes;
    const uint32_t *requests;
    const uint32_t *held_back; /* produce requests that wait for room in a partition */
    const bool *held;          /* a request waits for earlier ones, so the connection is read no further */
    struct list link;
    struct list dirty;
    struct list paused;
    struct list out;     /* struct service_answer, not passed to the socket yet */
    struct list writing; /* answers of the write that is under way */
    struct env_write write;
    bool write_busy;
    bool reading;
    bool pending; /* received frames may be complete; until they are handled, the connection is read no further */
    bool ended;   /* the client sends no more; it is closed when its requests are answered, ... */
    bool broken;  /* ... or as soon as they have begun, because it cannot receive either */
    bool doomed; /* must be closed, because there was no memory for an answer or for the reason in @doom */
    const char *doom;
    const char *expelled; /* why it is closed at the next look; NULL: it stays */
    /* Not 0: what arrives is discarded, and it is closed once its requests are answered, but not before this time. */
    uint64_t close_at_ms;
    bool closed; /* closed by this node; the memory is freed when socket and session have ended */
    bool socket_gone;
    bool session_idle;
    struct list serve;    /* in a list of @host, while it has frames to handle */
    struct list stranger;
    struct conn_host *host;
    uint64_t opened_ms;
    uint64_t answered_ms; /* time of the last answer, or when it was opened; only for strangers */
    uint64_t moved;       /* bytes in and out since the last sweep */
    uint64_t pace;        /* bytes per second; measured only while it holds memory */
    uint32_t slow_sweeps; /* sweeps in a row in which it was too slow */
    /* parts of the sums with these names in struct conns */
    size_t large_bytes;
    size_t promised_bytes;
    size_t coming_bytes;
    size_t shared_requests;
    uint64_t last_ms;     /* time of the last bytes in or out */
    uint64_t frame_ms;    /* when the current frame began; 0: not inside a frame */
    struct service_answer *partial; /* an answer of @writing that has more iovecs than one write takes */
    uint32_t partial_iov;           /* its first iovec that is not fully written */
    size_t partial_offset;          /* bytes of that iovec that are written */
    size_t write_bytes;             /* of the write under way */
};

/* @hub NULL: they are the hub's. NULL: out of memory. */
struct conns *conns_alloc(const struct conns_params *params, struct conns *hub) MUST_USE;
void conns_start(struct conns *c); /* its hooks, and on an I/O thread its sweep */
void conns_stop(struct conns *c);

extern const struct stream_ops conn_ops;
void conn_init(struct conn *conn, struct conns *c, const struct conn_door *door);
void conn_enter(struct conn *conn); /* into the lists of its struct conns, ... */
void conn_leave(struct conn *conn); /* ... and out of them, into @ended */
void conn_touch(struct conn *conn); /* it was just used */
void conn_accept(struct env_listener *listener, void *data, struct env_conn *socket);
void conn_flush(struct conn *conn);
/* In place of the stream's alloc() and read(), for a probe. */
void conn_probe_alloc(struct conn *conn, uint8_t **base, size_t *len);
void conn_probe_read(struct conn *conn, ssize_t n);
void conn_go_on(struct conn *conn);
void conn_turn(struct env_hook *hook);
void conn_sweep(struct timer *timer);
/* @reason is logged. NULL: an ordinary end, without a log line. */
void conn_close(struct conn *conn, const char *reason);
void conn_free(struct conn *conn);
void conns_ended(struct conns *c);

/* Whether the client must wait because of its own backlog: it sends faster than it reads answers, or faster than a
 * partition can accept. */
bool conn_backlogged(const struct conn *conn);

/* conn_gate.c */
void conn_gate_init(struct conn *conn, unsigned port); /* may close the connection */
void conn_gate_report(struct conn *conn); /* tells the service whether its client succeeds */
void conn_gate_leave(struct conn *conn);
void conn_gate_reenter(struct conn *conn); /* it has a new session; may close the connection */
const struct tls_context *conn_gate_context(void *conn); /* these two are of struct stream_ops */
void conn_gate_opened(void *conn);
bool conn_gate_received(struct conn *conn, size_t n); /* false: the connection was closed */
void conn_gate_sweep(struct conns *c);

/* conn_serve.c */
/* Bytes have come. Handles the frames now if nobody waits, and otherwise when it is the connection's turn. */
void conn_received(struct conn *conn);
/* Handle the connection's frames when it is its turn. */
void conn_serve_later(struct conn *conn);
void conn_serve_never(struct conn *conn);
void conn_serve(struct env_hook *hook);

/* conn_delegate.c */
bool conn_may_begin(struct conn *conn, bool anywhere); /* of struct kafka_session */
int conn_delegate_next(struct conn *conn, char *reason); /* door->next() for a delegate */
/* True: it has left this thread, or has given up its move and goes on. */
bool conn_move_if_quiet(struct conn *conn);
void conn_give_back(struct conn *conn); /* a delegate that has closed, instead of conn_free() */
void conn_delegate_sweep(struct conns *c);
void conn_delegates_abandon(struct conns *hub);
void conn_delegate_drop(struct conn *conn); /* frees its delegate, after conn_delegates_abandon() */
/* conn_kafka.c */
void conn_kafka_open_delegate(struct conn *conn, const struct conn *owner);
/* While a request is held behind long polls, the rest of the read buffer: its size, and its start in @base. 0: the
 * connection is in another state, or the buffer is full. */
size_t conn_kafka_lookahead(const struct conn *conn, uint8_t **base);

/* conn_expel.c */
void conn_expel_watch(struct conns *c); /* in each turn */
void conn_expel_soon(struct conns *c);
void conn_expel(struct timer *timer);

/* conn_reconnect.c */
void conn_reconnect_sweep(struct conns *c);
void conn_reconnect_tick(struct timer *timer);
enum client_reaction conn_reaction(const struct service_client *entry); /* of struct service_client */

/* conn_share.c */
void conn_share_sweep(struct conns *c);
void conn_give_memory_back(struct conns *c); /* to the operating system */
/* Update the sums after the connection's frame has changed. */
void conn_count_frame(struct conn *conn);
void conn_count_requests(struct conn *conn); /* the same after requests have begun or ended */
/* Whether more memory is used than clients may use. */
bool conn_over_budget(const struct conns *c);
/* Whether the connection has as many requests under way as it may. */
bool conn_at_request_limit(const struct conn *conn);
/* Whether the connection gets memory for the rest of its frame, or for its next one. */
bool conn_gets_memory(struct conn *conn);
/* Whether there is a place for a client from @peer. Another connection may be closed to make one. */
bool conn_place_free(struct conns *c, const char *peer);
void conn_place_take(struct conn *conn);
void conn_place_leave(struct conn *conn);
void conn_place_answered(struct conn *conn); /* its client gets an answer */

/* For the protocols' sessions. @a NULL: there was no memory for an answer. */
void conn_send(struct conn *conn, struct service_answer *a);
void conn_wake(struct conn *conn);
void conn_session_idle(struct conn *conn);

#endif
