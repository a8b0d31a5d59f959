/* Kafka's front door: it takes one request, calls one verb, and sends one response, in the order of the requests. It
 * knows nothing of sockets: a connection embeds a session, passes frames to it and sends its answers.
 *
 * Hub thread. A session that only produces and fetches may hand its connection over to one on an I/O thread. */
#ifndef CAIRN_NODE_KAFKA_H
#define CAIRN_NODE_KAFKA_H

#include "node/fsm/coordinator/coordinator.h"
#include "node/kafka/kafka_reader.h"
#include "node/service/admin/service_topic.h"
#include "node/service/service_answer.h"
#include "node/service/service_bulk.h"
#include "node/service/service_client.h"
#include "node/service/access/service_login.h"
#include "node/service/consumer/share_members.h"
#include "node/service/queue/service_share_client.h"
#include "node/service/txn/service_txn_client.h"

#define KAFKA_REQUEST_MAX_BYTES (100u << 20) /* per request; Kafka's socket.request.max.bytes */
/* answers queued for a client that does not read; beyond it, fetches that are under way are answered without records */
#define KAFKA_OUT_MAX_BYTES (16u << 20)
#define KAFKA_OUT_SHORT_BYTES (1u << 20)     /* the same limit when memory is short */
#define KAFKA_DECODED_MAX_BYTES (128u << 20) /* memory for the arrays of one request */
#define KAFKA_ANSWER_MAX_BYTES (512u << 20)  /* memory for the arrays of one response; also its size without records */
/* smaller requests, except Produce, are copied, so that a request that waits does not hold a receive buffer */
#define KAFKA_COPY_MAX_BYTES (16u << 10)
#define KAFKA_PARTS_MAX 100000u  /* partitions in a request that writes or reads records */
#define KAFKA_AUTO_CREATE_MAX 64 /* topics that one Metadata request creates; the next request creates more */

/* Settings from the configuration; all sessions borrow them. */
struct kafka_settings {
    bool auto_create_topics;
    bool reconnects_producers; /* WORKAROUND_RECONNECT_AFTER_OUTAGE is also for them, and for idle consumers */
    struct service_auto_create auto_create;
    uint32_t default_partitions;
    uint32_t default_replication;
    uint32_t connections_max;
    uint32_t idle_timeout_ms;
    uint32_t retention_check_ms; /* 0: the default */
    struct coordinator_config groups;
};

/* The offsets [begin, end) of a partition, at which a fetch has found only empty batches. */
struct kafka_empty_run {
    struct uuid topic_id;
    uint32_t partition;
    int64_t begin;
    int64_t end;
};

struct kafka_session {
    struct service *service;
    const struct kafka_settings *settings;
    struct service_context ctx;
    struct service_identity who;
    struct service_login login;
    char peer[SERVICE_PEER_SIZE]; /* address of the client; "" if there is none */
    struct buf_pool *pool; /* memory for answers; borrowed; NULL: plain malloc */
    char end_reason[128];  /* the reason for send(NULL) */
    char client[64];
    /* Queue @a for sending. May be called at any time while the session is open. NULL: there was no memory for an
     * answer, or no answer that the client would understand. The connection must then be closed, soon but not inside
     * this call. */
    void (*send)(struct kafka_session *session, struct service_answer *a);
    /* A request that waited for others may begin now: call kafka_session_resume(), soon but not inside this call. */
    void (*wake)(struct kafka_session *session);
    /* A closed session has no request under way any more: its owner may free it. */
    void (*idle)(struct kafka_session *session);
    /* Asked before each attempt to begin a request. @anywhere: an I/O thread could handle it. False: it waits, as @held.
     * May be NULL. */
    bool (*may_begin)(struct kafka_session *session, bool anywhere);
    uint32_t requests; /* under way */
    /* produce requests that wait for room in a partition; while above 0, the client is read no further */
    uint32_t held_back;
    uint32_t produces;  /* Produce requests under way */
    uint32_t changes;   /* other requests under way that change something */
    uint32_t describes; /* requests under way whose answer may be large */
    bool closed;
    bool hung_up; /* nothing is sent any more: an answer without those before it would confuse the client */
    bool is_held; /* @held waits for earlier requests or for this node's start; take no further frame */
    struct kafka_frame held;
    struct service_wait start;   /* used while @held waits for this node's start, or because of a quota */
    uint64_t throttled_until_ms; /* the client was told to wait until then */
    struct {
        uint64_t until_ms;
        uint32_t group_crc;
    } series;                   /* of commits from outside a group; see kafka_offset_commit.c */
    bool bare_tokens;           /* after SaslHandshake 0, tokens come without a request header */
    size_t waiting_bytes;       /* size of the answers that wait for earlier ones */
    size_t out_bytes;           /* size of the answers that the socket has not taken yet; updated by the connection */
    struct list under_way; /* struct kafka_request, in the order of their frames */
    struct list fetches;   /* struct service_fetch: waiting or under way */
    uint32_t failed_fetches; /* responses in a row that had an error and no records */
    uint32_t fetch_session_id;          /* of the last response */
    struct fetch_session *fetch_session; /* that one, while the connection changes threads */
    struct kafka_empty_run empty_run;    /* WORKAROUND_SKIP_EMPTY_BATCHES */
    uint64_t opened_ms;
    bool carries_records; /* it has had a request that produces or fetches */
    bool must_stay;       /* closing it would lose records (acks 0) or release those of a share consumer */
    const char *leaving;  /* not NULL: no request begins, and the connection ends after the last answer, for this reason */
    struct share_client shares;
    struct share_members members;
    bool asked_versions;   /* it has sent ApiVersions */
    bool names_software;   /* in ApiVersions 3 or later */
    struct txn_client txn; /* see kafka_txn_note() */
    /* See has_abandoned_member() in kafka_group_join.c. */
    bool member_was_unknown;                        /* a Heartbeat or JoinGroup has got UNKNOWN_MEMBER_ID */
    char joined_member[CONSUMER_MEMBER_ID_MAX + 1]; /* the dynamic member of the last JoinGroup; "": none */
    /* From MEMBER_ID_REQUIRED, until a JoinGroup has another result; "": none. See earlier_member(). */
    char offered_member[CONSUMER_MEMBER_ID_MAX + 1];
};

void kafka_session_init(struct kafka_session *session, struct service *service, const struct kafka_settings *settings,
                        const char *listener);
/* A session for the same client as @from, with the @service of an I/O thread. Call it on the hub. */
void kafka_session_init_like(struct kafka_session *session, const struct kafka_session *from, struct service *service);
/* A connection changes threads in three steps, when it has no request under way: its session departs on the old thread,
 * the hub hands the held request and what later ones depend on to the other session, and that arrives on the new one. */
void kafka_session_depart(struct kafka_session *session);
void kafka_session_hand_over(struct kafka_session *from, struct kafka_session *to);
void kafka_session_arrive(struct kafka_session *session);
/* Whether closing the connection helps its client to find new leaders: WORKAROUND_RECONNECT_AFTER_OUTAGE. */
bool kafka_session_needs_reconnect(const struct kafka_session *session);
/* What closing it does after its topic has got held partitions: WORKAROUND_RECONNECT_FOR_PARTITIONS. */
enum client_reaction kafka_session_reaction(const struct kafka_session *session);
/* Answer the fetches that wait for records now, because a later request waits for them. */
void kafka_session_end_waits(struct kafka_session *session);
/* Begin the request that waits, if it may begin. Errors: ERR_NOT_FOUND no request waits, or it must wait longer;
 * otherwise those of kafka_session_receive(). */
int kafka_session_resume(struct kafka_session *session, char *errmsg) MUST_USE;
/* Handle one frame. Takes over its reference to the buffer. Do not call it while is_held is true. Errors: the
 * connection must be closed; @errmsg says why. */
int kafka_session_receive(struct kafka_session *session, struct kafka_frame *frame, char *errmsg) MUST_USE;
/* The connection is gone: nothing is sent any more, and waiting fetches end. True: no request is under way, free the
 * session now. False: idle() will be called. */
bool kafka_session_close(struct kafka_session *session) MUST_USE;
/* The node is gone (simulation): free what requests hold, without answering them. Call it after service_abandon(). */
void kafka_session_abandon(struct kafka_session *session);

#endif
