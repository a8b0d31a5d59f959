/* The native protocol's front door: it takes one frame, calls one verb, and answers with one frame. It knows nothing of
 * sockets: a connection embeds a session, passes frames to it and sends its answers.
 *
 * Hub thread. */
#ifndef CAIRN_NATIVE_H
#define CAIRN_NATIVE_H

#include <stdbool.h>
#include <stdint.h>

#include "node/service/service_answer.h"
#include "node/service/access/service_login.h"
#include "node/service/consumer/share_members.h"
#include "node/service/queue/service_share_client.h"
#include "proto/native/frame.h"

/* Metadata requests of a client that may wait at the same time, because all would be answered at once */
#define NATIVE_METADATA_WAITS_MAX 16
#define NATIVE_PARKED_MAX 16     /* calls of a client that wait for this node's start, or because of a quota */
#define NATIVE_REQUESTS_MAX 1024 /* under way per connection; beyond it, the connection is read no further */
/* answers queued for a client that does not read; beyond it, the client is read no further, and fetches that are under
 * way are answered without records */
#define NATIVE_OUT_MAX_BYTES (16u << 20)
#define NATIVE_OUT_SHORT_BYTES (1u << 20)    /* the same limit when memory is short */
#define NATIVE_PAYLOAD_MAX_BYTES (32u << 20) /* record bytes in one request */
#define NATIVE_TOPICS_MAX 4096               /* topics named in one request */

struct native_session {
    struct service *service;
    struct service_context ctx;
    struct service_identity who;
    struct service_login login;
    char peer[SERVICE_PEER_SIZE]; /* address of the client; "" if there is none */
    struct buf_pool *pool; /* memory for answers; borrowed; NULL: plain malloc */
    char client[64];
    uint64_t age; /* service_next_age() at its Hello, for heartbeats; 0: it has sent none */
    /* Queue @r for sending. May be called at any time while the session is open. NULL: there was no memory for an
     * answer, and the connection must be closed, soon but not inside this call. */
    void (*send)(struct native_session *session, struct service_answer *r);
    /* A closed session has no request under way any more: its owner may free it. */
    void (*idle)(struct native_session *session);
    uint32_t requests; /* under way */
    /* produce requests that wait for room in a partition; while above 0, the client is read no further */
    uint32_t held_back;
    uint32_t metadata_waits; /* Metadata requests that cannot be answered yet */
    uint32_t parked;
    bool closed;
    bool produce_fenced;   /* a Produce request was refused because this node was fenced */
    size_t out_bytes;      /* answers that the socket has not taken yet; updated by the connection */
    struct list under_way; /* struct native_request */
    struct list fetches;   /* struct service_fetch: waiting or under way */
    struct share_client shares;
    struct share_members members;
};

void native_session_init(struct native_session *session, struct service *service, const char *listener);
/* Handle one frame. Takes over its reference to the buffer. Errors: the connection must be closed; @errmsg says why. */
int native_session_receive(struct native_session *session, struct frame *frame, char *errmsg) MUST_USE;
/* The connection is gone: nothing is sent any more, and waiting fetches end. True: no request is under way, free the
 * session now. False: idle() will be called. */
bool native_session_close(struct native_session *session) MUST_USE;
void native_session_end_waits(struct native_session *session); /* answers the fetches that wait for records */
/* The node is gone (simulation): free what requests hold, without answering them. Call it after service_abandon(). */
void native_session_abandon(struct native_session *session);

#endif
