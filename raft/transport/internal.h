/* Private to raft/transport. A peer is a node that we connect to, or that has connected to us. A link is one TCP
 * connection, in either direction. A link is freed only after its connection is closed; a peer can be freed earlier. */
#ifndef CAIRN_TRANSPORT_INTERNAL_H
#define CAIRN_TRANSPORT_INTERNAL_H

#include <uthash.h>

#include "proto/native/calls.h"
#include "proto/native/frame.h"
#include "raft/stream/io_threads.h"
#include "raft/transport/hello.h"
#include "raft/transport/outbox.h"
#include "raft/transport/peer_frame.h"
#include "raft/transport/transport.h"

#define LANES 2
#define SAY_SIZE (FRAME_HEADER_SIZE + HELLO_MESSAGE_MAX) /* a hello, a refusal or a pong, with its frame header */
#define STRANGERS_MAX 256     /* accepted connections that have not sent a hello yet */
#define TICK_MS TRANSPORT_SIGNAL_MS /* how often time limits of links are checked */
#define TICK_TOGETHER_PEERS 16 /* with so many peers, ticks follow the wall clock */
#define STALL_MS 2000         /* more than this between two ticks: our own loop has stalled */
#define PING_MS 1000          /* how often the data lane sends a ping; the urgent lane sends one at each tick */
#define PINGS_KEPT 32u        /* an answer to an older ping than that says nothing about time */
#define PROBE_FIRST_MS 3      /* a peer's last link has ended: when to look whether its port refuses, */
#define PROBE_MS 5            /* how often again, */
#define PROBES_MAX 40         /* and how many times */
#define CLOSED_TOGETHER_MS 1000 /* a process that dies closes its links within this time */
#define QUIET_BYTES 1024      /* a link that gets less than this between two ticks needs no buffer of its own */
#define PONG_MAX_MS 5000      /* urgent lane: without an answer for this long the connection counts as dead */
#define CLOCK_MAX_MS 1000     /* an answer that took longer tells the time too roughly */
#define SILENT_MAX_MS 15000   /* an incoming link without any data, not even a ping, is closed after this */
#define PAUSE_CHECK_MS 10     /* how often paused data links check for free memory */
#define PAUSE_TRICKLE_MS                                                                                               \
    500 /* without free memory for this long, each gets one read: caches alone must not stop them for ever */
#define REFUSAL_LOG_MS 10000  /* the same refusal of the same peer is logged once in this time */
#define REFUSAL_LOG_SLOTS 64
#define URGENT_IOV_MAX 16
#define TLS_HANDSHAKES_PER_SECOND 200
#define TLS_SETTLE_MS 400  /* links outlast a change of the mode by once to twice this, so that all nodes hear of it */
#define TLS_RETRY_MS 10000 /* where TLS is only preferred and has failed, it is tried again after this time */

_Static_assert(PINGS_KEPT * TICK_MS > TRANSPORT_SILENT_MAX_MS && PONG_MAX_MS > TRANSPORT_SILENT_MAX_MS,
               "a link and its pings must outlast the longest failure-detection time");

enum link_state {
    LINK_HELLO = 1, /* connected; the peer's hello is awaited */
    LINK_UP,
    LINK_REFUSED, /* a refusal is being written; then it closes */
    LINK_CLOSING  /* it is freed when env reports the connection as closed */
};

struct peer;

struct link {
    struct transport *t;
    struct stream stream;
    struct list link; /* of transport.links */
    struct peer *peer; /* NULL: not known yet, or removed */
    enum link_state state;
    bool outgoing;
    bool tls_demanded; /* this node required TLS when the link began, or had just refused the caller's plaintext */
    bool paused;  /* data lane: no free memory; waits for the pause timer */
    bool trickle; /* it may read once although it is paused */
    uint8_t lane;
    uint32_t node; /* from its hello; outgoing: the node that we expect */
    struct transport_identity who; /* incoming: as its hello said */
    bool held; /* incoming: read no further until the node confirms that it is the caller, and vetting is over */
    struct uuid said_cluster; /* the cluster id in our hello */
    struct frame_reader reader;
    uint64_t opened_ms;
    uint64_t heard_ms;
    uint64_t ping_ms;   /* when the last ping was sent */
    uint64_t pings_ns[PINGS_KEPT]; /* when ping i was sent, at i % PINGS_KEPT */
    uint32_t pings;     /* number of the last ping sent */
    uint32_t pongs;     /* number of the last ping answered; incoming: by this node */
    uint64_t heard_bytes; /* since the last tick */
    uint64_t read_bytes;
    uint64_t sent_bytes;

    bool say_busy;
    struct env_write say;
    uint8_t say_bytes[SAY_SIZE];
    struct list keepalives; /* that are being written */
    uint32_t n_keepalives;

    /* outgoing only */
    struct list flush_link; /* of transport.flush */
    struct outbox outbox;
    struct env_write write;
    struct iovec *iov;
    size_t iov_max;
    uint64_t reported_bytes;  /* data lane: what the peer's last pong said it had read, ... */
    uint64_t delivered_bytes; /* ... and the most that can have been true of this connection */
    uint64_t pad_at_ticks;
    struct env_segments segments; /* urgent lane: at the last sample */
};

/* An attempt to connect. @peer or @t is NULL if it was freed in the meantime. */
struct attempt {
    struct transport *t;
    struct peer *peer;
    uint8_t lane;
    bool probe; /* only to see whether the port refuses (life.c) */
    struct list link; /* of transport.attempts */
};

struct dial {
    struct peer *peer;
    uint8_t lane;
    uint32_t failures; /* since the last link that came up */
    struct attempt *attempt;
    struct timer timer;
};

/* What is known of the process at a peer's address. */
struct life {
    bool met;  /* a link to it or from it was up, and it has not died since */
    bool died; /* the owner has to be told */
    bool is_sure;
    uint64_t boot;      /* of the process that was met */
    uint64_t refused_ms; /* when its port last refused a connection; 0: the last attempt ended otherwise */
    uint64_t accepted_ms; /* likewise, when it last accepted one */
    uint64_t closed_ms; /* when its side last closed a link; 0: never */
    uint64_t ended_ms;  /* when the last link to it or from it ended */
    /* Time in which this loop stood still does not count in these two. */
    uint64_t quiet_ms;    /* since its last pong or keepalive on the urgent lane */
    uint64_t unheard_ms;  /* since its last ping or keepalive there */
    uint64_t answered_ms; /* when the newest ping was sent that it has answered; 0: none */
    uint64_t links;       /* how many there were */
    uint32_t probes;      /* since its last link ended */
    struct timer timer;
};

/* How well the links to a peer work (quality.c). */
struct quality {
    /* the peer's newest report */
    struct transport_report report;
    uint64_t report_ticks; /* the peer's; 0: there is none */
    uint32_t report_age_ticks;
    uint32_t stalls_in;
    bool wants_padding;
    /* the time in which both nodes run */
    uint64_t pong_ticks;   /* the peer's, in its last pong */
    uint32_t credit_ticks; /* this node's, that the peer's have not matched yet */
    /* stalls */
    bool was_pinged; /* these two: on the urgent lane, since the last tick */
    bool was_answered;
    uint32_t unanswered_ticks;
    uint32_t waiting_ticks; /* since the data lane has delivered anything */
    uint32_t stalls;
    uint32_t calm_ticks; /* since the last stall */
    uint32_t redials;
    uint32_t redial_in; /* stalls */
    /* absences */
    uint32_t absences;     /* in the present series */
    uint32_t steady_ticks; /* since the last one */
    bool sees_flapping;    /* according to the peer's newest report */
    /* losses */
    struct env_segments window;
    uint32_t lossy_windows;
    bool was_lossless;      /* in the last window */
    /* the probe */
    enum transport_probe probe;
    uint32_t probe_ticks;
    uint64_t probe_bytes_per_s;
    uint64_t probe_goal_bytes; /* of @delivered_bytes */
    /* see struct transport_quality */
    uint64_t delivered_bytes;
    uint64_t lost_segments;
    uint64_t round_trip_ns;
};

struct peer {
    struct transport *t;
    uint32_t node;
    bool dialled; /* transport_peer_set() was called */
    bool reported_up;
    bool complained; /* it was already logged that the peer cannot be reached */
    bool tried;      /* since this start it has answered a hello, or an attempt to connect has failed */
    char address[ENV_ADDRESS_MAX];
    struct transport_identity answered; /* who did so last at @address */
    struct dial dials[LANES];
    struct link *out[LANES];
    struct link *in[LANES];
    struct link *held[LANES]; /* incoming, too: not confirmed yet */
    uint64_t in_ended;        /* how many links in[TRANSPORT_URGENT] has had before */
    uint64_t heard_ms; /* 0: never */
    uint64_t sent_bytes; /* see transport_take_sent_bytes() */
    int64_t clock_ahead_ms;
    uint64_t clock_ms; /* when that was measured; 0: never */
    struct life life;
    struct quality quality;
    bool was_refused;        /* this node has refused its plaintext, and no urgent link has come from it since */
    bool requires_tls;       /* it has refused plaintext */
    uint64_t plain_until_ms; /* TLS to it has failed */
    uint32_t failed_handshakes; /* of TLS, in a row */
    UT_hash_handle hh;
};

struct refusal_log {
    uint32_t node;
    int err;
    uint64_t at_ms; /* 0: unused */
};

struct transport {
    struct env *env;
    struct buf_pool *pool;
    struct transport_identity self;
    uint64_t receive_max_bytes;
    const struct transport_ops *ops;
    void *data;

    struct env_listener *listener;
    struct streams streams;
    struct io_threads *io; /* NULL: none */
    const struct tls_context *tls; /* NULL: no certificate */
    enum tls_mode tls_mode;
    uint64_t tls_settled_ms;
    char address[ENV_ADDRESS_MAX];
    struct peer *peers; /* by node */
    struct list links;
    struct list flush; /* outgoing links that got data to send in this turn */
    struct list attempts;
    uint32_t strangers;
    uint64_t old_peer_ms; /* when a peer was last refused for its release; 0: never */
    bool reports; /* a peer went up or down, or died: tell the owner at the end of the turn */
    struct env_hook hook;
    struct timer tick;
    uint64_t ticked_ms;
    uint64_t ticks;
    uint32_t padding_ticks; /* that are left: a link of this node was stuck lately */
    struct transport_report report;
    bool tick_was_late;
    struct env_hook progress;
    uint64_t keepalive_ms; /* when the last ones were sent */
    uint32_t silent_ms;
    struct timer pause;
    uint64_t paused_at_ms; /* since when there is no free memory; 0: there is */
    bool still;            /* another loop of this node stands still: no signals */
    bool io_stalled;       /* so does an I/O thread that carries a data lane */
    bool io_late;          /* the last tick found a probe of such a thread unanswered */

    bool closing;
    void (*closed)(void *data);
    void *closed_data;
    struct env_message closed_message;
    bool closed_posted;

    struct uuid drawn; /* at this start (hello.h) */
    bool confirm_callers;
    uint32_t vetting_ticks; /* that are left for the peers to judge this start (transport_set_recovered()); 0: over */
    struct hello_boots boots;
    struct refusal_log refusals[REFUSAL_LOG_SLOTS];
    struct transport_stats stats;
    struct entry *entries[PEER_FRAME_ENTRIES_MAX]; /* of the message being delivered */
};

/* transport.c */
struct peer *peer_find(const struct transport *t, uint32_t node);
struct peer *peer_get(struct transport *t, uint32_t node); /* NULL: ERR_BUSY or out of memory */
void peer_changed(struct peer *peer); /* the peer's links have changed */
/* The peer's clock showed @wall_ms at some time between @asked_ms and now. 0: it was not told. */
void peer_clock(struct peer *peer, int64_t wall_ms, uint64_t asked_ms);
void transport_link_gone(struct transport *t);
/* Whether this node must give no signs of life, because it cannot replicate. Otherwise followers would stay with it. */
bool transport_is_stalled(const struct transport *t);
/* True if this refusal of this peer was not logged within REFUSAL_LOG_MS. */
bool refusal_fresh(struct transport *t, uint32_t node, int err);

/* dial.c */
void dial_init(struct dial *dial, struct peer *peer, uint8_t lane);
void dial_now(struct dial *dial);
void dial_later(struct dial *dial); /* after the back-off delay */
void dial_again(struct peer *peer); /* the peer is alive: do not wait for the back-off delay */
void dial_stop(struct dial *dial);
void attempts_forget(struct transport *t);

/* keepalive.c */
void keepalive_start(struct transport *t);
void keepalive_drop(struct link *link); /* frees those whose writes will never end */

/* life.c */
void life_init(struct peer *peer);
void life_stop(struct peer *peer);
void life_met(struct peer *peer, uint64_t boot); /* a link to it or from it is up */
void life_closed(struct peer *peer);             /* its side has closed a link */
void life_link_ended(struct peer *peer);
void life_answered(struct peer *peer, uint64_t asked_ms); /* the ping that was sent then; 0: at an unknown time */
void life_heard(struct peer *peer);                       /* a ping on the urgent lane */
bool life_speaks(const struct peer *peer);                /* its pings arrive, and both of its links are up */
void life_tick(struct peer *peer, uint64_t elapsed_ms);
bool life_is_silent(const struct peer *peer);

/* quality.c */
void quality_describe(const struct link *link, struct ping *ping); /* fills in this node's part of a ping or pong */
void quality_hear(struct peer *peer, const struct ping *ping);     /* any ping or pong */
void quality_answered(struct peer *peer, const struct ping *pong); /* on the urgent lane; may close the data lane */
void quality_tick(struct peer *peer);
const struct transport_report *quality_report(const struct peer *peer);

/* link.c */
struct link *link_new(struct transport *t, struct env_conn *conn, bool outgoing, uint8_t lane, struct peer *peer);
void link_close(struct link *link, const char *reason, int err);
void link_free(struct link *link);
/* Write one small frame without the outbox. It is dropped while an earlier one is being written. */
void link_say(struct link *link, const struct frame_header *h, const uint8_t *message);
void link_flush(struct link *link);
void link_flush_soon(struct link *link); /* at the end of the turn */
void link_ping(struct link *link, uint64_t now_ms);
void link_tick(struct link *link, uint64_t now_ms);
void link_resume(struct link *link);
void link_release(struct link *link); /* no longer held: what came meanwhile is read */
void transport_accept(struct env_listener *listener, void *data, struct env_conn *conn);

/* secure.c */
const struct tls_context *secure_context(const struct peer *peer); /* to call it with; NULL: in plaintext */
/* Whether @link may speak for @node. Errors: ERR_TLS with @text. */
int secure_check(const struct link *link, uint32_t node, char *text) MUST_USE;
/* For each hello of a caller, with the @result of secure_check(). */
void secure_note_caller(struct link *link, const struct hello *hello, int result);
bool secure_refused(struct link *link, int err); /* true: the peer only wants TLS, and the next attempt has it */
void secure_link_ends(struct link *link, int err);
bool secure_outdated(const struct link *link, uint64_t now_ms); /* it does not fit the mode any more */

/* handshake.c */
void handshake_start(struct link *link); /* send our hello on an outgoing link */
void handshake_frame(struct link *link, const struct frame *frame);
/* A ping on an incoming link has told @progress. If that is less than before, the link is refused. */
void handshake_progress(struct link *link, const struct log_progress *progress);
void handshake_end_vetting(struct transport *t);

#endif
