/* Links between nodes. Each node opens its own TCP connections to each peer, one per lane, and sends on them; what the
 * peer sends comes in on the connections that the peer opened. A frame carries messages of many groups, and each lane
 * gets one write per turn. This room knows nothing of Raft: a message is a group id, an encoded header and entries.
 * Messages may be lost at any time; Raft repeats what it needs.
 *
 * Call everything on the loop thread of its env. */
#ifndef CAIRN_TRANSPORT_H
#define CAIRN_TRANSPORT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/entry.h"
#include "proto/base/latency.h"
#include "proto/base/uuid.h"
#include "proto/tls/tls.h"
#include "raft/env/env.h"
#include "raft/transport/progress.h"

struct io_threads;
struct transport;

#define TRANSPORT_PROTOCOL_VERSION 1
#define TRANSPORT_QUEUE_MAX_BYTES (64u << 20)  /* data lane, per peer; above it messages are dropped (ERR_BUSY) */
#define TRANSPORT_URGENT_MAX_BYTES (16u << 20) /* the same for heartbeats, votes, results and control messages */
#define TRANSPORT_FRAME_MAX_BYTES (8u << 20)   /* a frame ends at about this size */
#define TRANSPORT_HELLO_TIMEOUT_MS 5000
#define TRANSPORT_BACKOFF_MIN_MS 50
#define TRANSPORT_BACKOFF_MAX_MS 1000
#define TRANSPORT_PEERS_MAX 256
#define TRANSPORT_SIGNAL_MS 100 /* how often nodes ask each other for a sign of life */
#define TRANSPORT_SILENT_MS 800 /* the default of transport_params.silent_ms, and the least that any node uses */
#define TRANSPORT_SILENT_MAX_MS 3000
#define TRANSPORT_VETTING_MS 1000 /* longest wait of a restarted node for its peers to accept or refuse its disk */

/* The identity of a node. Both sides of a link send it first (PeerHello in proto/native/cluster.proto). */
struct transport_identity {
    uint32_t node;
    struct uuid disk_id;
    struct uuid cluster_id; /* nil: not part of a cluster yet */
    uint64_t boot;          /* counts the starts on this disk */
    uint64_t metadata_replica; /* its replica id in the metadata group; 0: none yet */
    struct uuid start; /* tells starts with the same counter apart (hello.h); nil: not known. Not for @self */
    bool dialled;      /* it answered where this node dialled it; else anybody may have said all this */
    char peer_address[ENV_ADDRESS_MAX];
    struct log_progress recovered; /* what this start found on the disk */
    uint64_t start_tag;            /* names this start in later histories; 0: not known */
    struct start_history history;
};

struct transport_ops {
    /* A message from a peer that was admitted. Everything is borrowed for the call. */
    void (*message)(void *data, uint32_t node, uint64_t group, const uint8_t *header, size_t size,
                    struct entry **entries, size_t n);
    /* A control message: protobuf bytes, borrowed. @call is one of calls.h from 64 on, except HELLO and RAFT. */
    void (*control)(void *data, uint32_t node, uint16_t call, const uint8_t *message, size_t size);
    /* The outgoing link to @node is up (both sides have admitted each other) or down. */
    void (*link)(void *data, uint32_t node, bool up);
    /* The process that ran as @node has ended. Called once for each, if it was noticed. Not sure: all connections were
     * reset and the port refuses, but a firewall can do the same. May be NULL. */
    void (*died)(void *data, uint32_t node, bool is_sure);
    /* Decide whether to accept this peer: 0, or a code of err.h with a reason in @text (ERRMSG_SIZE), which is sent to
     * the peer and logged. Called for hellos in both directions, after protocol version, node id and boot counter were
     * checked. */
    int (*admit)(void *data, const struct transport_identity *peer, char *text);
    /* transport_peer_clock() of @node says something new after it said nothing. May be NULL. */
    void (*clock)(void *data, uint32_t node);
    /* The peer at @node's address has refused this node; @text says why. Must not call the transport. May be NULL. */
    void (*refused)(void *data, uint32_t node, int err, const char *text);
    /* A member of another cluster has called this node by its id, and is refused. Must not call the transport. May be
     * NULL. */
    void (*foreign_call)(void *data, const struct transport_identity *peer);
    /* The next two are used only after transport_set_recovered(), and must not call the transport. */
    /* Fill @out, which is zeroed, with what every later start of this node will recover at least. Unless it
     * stays empty, this start must be in the history on disk by then. */
    void (*progress)(void *data, struct log_progress *out);
    /* A confirmed caller has told its progress. Its start counts from now on. */
    void (*peer_progress)(void *data, const struct transport_identity *peer, const struct log_progress *progress);
};

struct transport_params {
    struct env *env;
    struct buf_pool *pool;
    struct io_threads *io; /* for the data lanes; NULL: none */
    const struct transport_identity *self; /* copied; peer_address is sent to the peers */
    struct env_listener *listener; /* bound; the transport owns it from now on, even if transport_open() fails */
    /* Stop reading entries while more than this many bytes of @pool are in use. Urgent messages are always read. Set it
     * well above what the caches that use @pool hold permanently: above the limit, if no memory is freed, entries are
     * read only very slowly. */
    uint64_t receive_max_bytes;
    /* Before more is read from a caller, the node that it claims to be must confirm this start, at the address where
     * this node connects to it. Only for owners that connect to every node that calls. */
    bool confirm_callers;
    uint32_t silent_ms; /* the failure-detection time, up to TRANSPORT_SILENT_MAX_MS; 0: TRANSPORT_SILENT_MS */
    const struct transport_ops *ops;
    void *data;
};

/* Connections from peers are refused until transport_listen(). Errors: ERR_NOMEM, with @errmsg. */
int transport_open(const struct transport_params *params, struct transport **out, char *errmsg) MUST_USE;
/* Start accepting peers. Errors: those of env_listener_start, with @errmsg. */
int transport_listen(struct transport *t, char *errmsg) MUST_USE;
/* Close all links, then run @closed. */
void transport_close(struct transport *t, void (*closed)(void *data), void *data);
void transport_abandon(struct transport *t); /* frees everything without callbacks, when the loop has ended */
const char *transport_address(const struct transport *t); /* of the listener, with the real port */

/* The newest start of a disk that the owner remembers, and how far its logs got: older states of the disk are refused.
 * Call it before transport_listen(). */
void transport_know_start(struct transport *t, const struct transport_identity *peer,
                          const struct log_progress *progress);
/* What this start found on the disk, for the peers to judge. After a restart, nothing is read from any peer until each
 * one that is dialled has accepted or refused it, or cannot be reached, for at most TRANSPORT_VETTING_MS. So an old copy
 * of the disk neither votes nor gets votes. Call it before transport_listen(). */
void transport_set_recovered(struct transport *t, const struct log_progress *recovered, uint64_t start_tag,
                             const struct start_history *history);

/* This node has become part of a cluster. Links that were opened without this cluster id are reconnected. */
void transport_set_cluster(struct transport *t, const struct uuid *cluster_id);

/* What later hellos say as metadata_replica. */
void transport_set_replica(struct transport *t, uint64_t metadata_replica);
/* With TLS_PREFERRED this node calls with TLS, and in plaintext if that fails. With TLS_REQUIRED it speaks nothing else.
 * Links that do not fit @mode are made again within a second. @context (may be NULL) is borrowed until the next call. */
void transport_set_tls(struct transport *t, enum tls_mode mode, const struct tls_context *context);
bool transport_peer_encrypted(const struct transport *t, uint32_t node); /* the outgoing links are up, with TLS */

/* Keep a link to @node at @address: connect, and reconnect after a delay with jitter. Call it again to change the
 * address.
 * Errors: ERR_BUSY TRANSPORT_PEERS_MAX, ERR_INVALID the address, ERR_NOMEM. */
int transport_peer_set(struct transport *t, uint32_t node, const char *address) MUST_USE;
void transport_peer_remove(struct transport *t, uint32_t node); /* does not call link() */
bool transport_peer_up(const struct transport *t, uint32_t node);
/* Control messages of @node, and so its answers, come on a link that it has made. Returns a number that is new for each
 * such link. 0: there is none. */
uint64_t transport_way_back(const struct transport *t, uint32_t node);
/* What this node knows of another one by the signals that they send each other every TRANSPORT_SIGNAL_MS. Time in which
 * this loop stood still does not count. */
struct transport_life {
    uint32_t node;
    bool lives;           /* both hear each other: within silent_ms, a signal came and one was answered */
    bool silent;          /* within silent_ms neither has happened */
    bool can_lead;        /* it answers on the urgent lane, and does not report that it is degraded */
    bool degraded;        /* it reports that (quality.h) */
    uint64_t answered_ms; /* when the newest signal was sent that it has answered; 0: none */
    uint64_t links;       /* rises with each new link: what was sent on the one before it may be lost */
};
/* Fills @out for up to @max peers, and returns their number. */
size_t transport_lives(const struct transport *t, struct transport_life *out, size_t max);
/* Another loop of this node stands still, or goes on. While one does, no signals are sent or answered. */
void transport_stands_still(struct transport *t, bool still);
/* Milliseconds since the last data from @node; UINT64_MAX if there never was any. */
uint64_t transport_peer_silent_ms(const struct transport *t, uint32_t node);
/* The bytes that were sent to @node since the last call for it, without those of TLS. */
uint64_t transport_take_sent_bytes(struct transport *t, uint32_t node);

/* A peer's wall clock, compared with this node's monotonic one: it shows ahead_ms + env_now_ms(). False: the peer has
 * not sent its time for TRANSPORT_CLOCK_MS. */
#define TRANSPORT_CLOCK_MS 10000
bool transport_peer_clock(const struct transport *t, uint32_t node, int64_t *ahead_ms);

enum transport_lane {
    TRANSPORT_URGENT, /* heartbeats, votes, results */
    TRANSPORT_DATA    /* entries */
};

/* Queue a message. It is sent at the end of the turn, in order within its peer and lane. Copies @header (<= 2 KiB) and
 * takes its own references on the entries. The urgent lane takes no entries.
 * If the queue of the urgent lane is full, its link is closed: while a link lasts, no urgent message is lost.
 * Errors (nothing is queued): ERR_CLOSED no link, ERR_BUSY the queue is full, ERR_TOO_BIG larger than a frame may be,
 * ERR_INVALID entries on the urgent lane, ERR_NOMEM. */
int transport_send(struct transport *t, uint32_t node, enum transport_lane lane, uint64_t group, const uint8_t *header,
                   size_t size, struct entry *const *entries, size_t n) MUST_USE;
int transport_control(struct transport *t, uint32_t node, uint16_t call, const uint8_t *message, size_t size) MUST_USE;

struct transport_stats {
    uint64_t frames_out, frames_in;
    uint64_t messages_out, messages_in;
    uint64_t bytes_out, bytes_in;
    uint64_t dropped; /* queue full or no link */
    uint64_t refused; /* hellos */
    uint64_t malformed;
    uint64_t connects;
    uint64_t queue_bytes; /* of all links */
    struct latency round_trip;
};
void transport_stats(const struct transport *t, struct transport_stats *stats);

#endif
