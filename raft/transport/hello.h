/* The first message of a peer link in both directions: who sends it, to which node, and for which lane. */
#ifndef CAIRN_TRANSPORT_HELLO_H
#define CAIRN_TRANSPORT_HELLO_H

#include <stddef.h>
#include <stdint.h>

#include "raft/transport/quality.h"
#include "raft/transport/transport.h"

#define HELLO_MESSAGE_MAX 2048 /* bytes of a hello or a refusal on the wire */
/* The last release. The programs of this one lack the code to work with earlier ones. */
#define HELLO_OLDEST_RELEASE "0.8.0"

struct hello {
    uint32_t protocol_min;
    uint32_t protocol_max;
    uint32_t to_node; /* 0: any node */
    uint32_t lane;    /* enum transport_lane */
    int64_t wall_ms;  /* the sender's wall clock; 0: not known */
    char release[16]; /* of the sender's program; empty: this one */
    struct transport_identity id;
};

/* Errors: ERR_TOO_BIG. */
int hello_encode(const struct hello *hello, uint8_t *out, size_t size, size_t *length) MUST_USE;
/* Errors: ERR_MALFORMED (it cannot be decoded, or has impossible fields), ERR_NOMEM. */
int hello_decode(const uint8_t *data, size_t size, struct hello *out) MUST_USE;

/* A ping's message, and its answer's. Errors of decoding: ERR_MALFORMED. */
struct ping {
    int64_t wall_ms;
    struct log_progress progress; /* only in pings of the urgent lane */
    /* The rest is zero in a keepalive. See PeerClock in cluster.proto. */
    uint64_t ticks;
    uint64_t data_bytes;
    bool data_paused;
    bool wants_padding;
    bool receiver_flaps;
    uint32_t stalls;
    struct transport_report report;
};
/* Bytes on the wire. With its headers it stays below the smallest usual MTU, so it passes where large packets do not. */
#define PING_MESSAGE_MAX (100 + 18 * PROGRESS_LOGS_MAX)
size_t ping_encode(const struct ping *ping, uint8_t out[PING_MESSAGE_MAX]);
int ping_decode(const uint8_t *data, size_t size, struct ping *out) MUST_USE;

int refusal_encode(int err, const char *text, uint8_t *out, size_t size, size_t *length) MUST_USE;
/* @text has ERRMSG_SIZE bytes; control characters are replaced. Errors: ERR_MALFORMED. */
int refusal_decode(const uint8_t *data, size_t size, int *err, char *text) MUST_USE;

/* Each start draws 16 random bytes, its secret. A caller sends the secret mixed with the id of the node that it calls.
 * A node that answers sends the hash of what it would send to the caller. So both directions identify the same start,
 * but whoever has only the answer cannot pretend to be that node. */
struct uuid hello_secret(const struct uuid *drawn, uint32_t to_node);
struct uuid hello_start(const struct uuid *secret); /* nil stays nil */

/* The newest known start of each disk. Its node has named it at the address where this node connects to it. */
#define HELLO_BOOTS_MAX 1024 /* disks; at the limit the oldest is forgotten */
struct hello_boots {
    struct {
        struct uuid disk_id;
        struct uuid start;
        uint64_t boot;
        uint64_t tag;
        struct log_progress progress; /* the newest that this start has told */
    } seen[HELLO_BOOTS_MAX];
    uint32_t n;
    uint32_t next;
};
#define HELLO_BOOT_REACH (1u << 20) /* a counter of starts may be this much ahead of the last known value */
/* True: it was not known. */
bool hello_boots_note(struct hello_boots *boots, const struct transport_identity *id);
/* Note the progress of a start that was noted. Any other start is ignored. True: it has changed. */
bool hello_boots_advance(struct hello_boots *boots, const struct transport_identity *id,
                         const struct log_progress *progress);
/* Check the progress in a ping against that of earlier pings of the same start. It falls if a virtual machine is resumed
 * from a snapshot with its memory. Errors, with @text (ERRMSG_SIZE): ERR_STALE_BOOT. */
int hello_check_ping(const struct hello_boots *boots, const struct transport_identity *id,
                     const struct log_progress *progress, char *text) MUST_USE;

bool hello_is_too_old(const struct hello *hello); /* its release is before HELLO_OLDEST_RELEASE */

/* All checks that do not need the owner. @expected is the node that we connected to, 0: any. @self is this node.
 * Errors, with @text (ERRMSG_SIZE) for the peer and the log: ERR_VERSION, ERR_NODE_MISMATCH, ERR_CLUSTER_MISMATCH,
 * ERR_STALE_BOOT. */
int hello_check(const struct hello *hello, const struct transport_identity *self, uint32_t expected,
                const struct hello_boots *boots, char *text) MUST_USE;

#endif
