/* The inside of the mirror's Kafka client. mirror_client.c routes requests, client_connection.c exchanges frames with
 * one broker, and client_login.c prepares a new connection for requests. */
#ifndef CAIRN_MIRROR_CLIENT_INTERNAL_H
#define CAIRN_MIRROR_CLIENT_INTERNAL_H

#include "node/mirror/mirror_client.h"
#include "node/mirror/mirror_token.h"
#include "proto/auth/scram.h"
#include "proto/kafka/kafka_header.h"
#include "raft/stream/stream.h"

#define MIRROR_API_KEYS 128
#define TOKEN_LATE "the OAuth token or the AWS credentials have not arrived in time"

/* An address at which the source may answer. */
struct mirror_endpoint {
    int32_t broker; /* -1: a bootstrap address */
    char address[ENV_ADDRESS_MAX];
    uint32_t failures; /* connections in a row that did not become ready */
    uint64_t retry_ms; /* no new connection before this time */
};

struct mirror_client {
    struct env *env;
    struct buf_pool *pool;
    struct mirror_settings settings;
    struct tls_context *tls; /* NULL: plaintext */
    struct scram_keys scram_keys;
    struct mirror_endpoint *endpoints; /* the bootstrap addresses, then the brokers */
    uint32_t n_endpoints;
    uint32_t n_bootstrap;
    struct list connections;
    struct list finished; /* requests whose @done is about to run */
    uint64_t connections_made;
    uint64_t nonces_made;
};

enum mirror_connection_state {
    CONNECTION_BACKOFF,      /* its address has failed recently */
    CONNECTION_CONNECTING,   /* env_connect() is under way */
    CONNECTION_VERSIONS,     /* the TLS handshake, and ApiVersions */
    CONNECTION_MECHANISM,    /* SaslHandshake */
    CONNECTION_TOKEN,        /* it waits for the token to log in with */
    CONNECTION_AUTHENTICATE, /* SaslAuthenticate, once or twice */
    CONNECTION_IDENTIFY,     /* Metadata, for the cluster id */
    CONNECTION_READY,        /* it serves its queue */
    CONNECTION_CLOSED        /* it has no client any more, and frees itself in its last callback */
};

struct mirror_connection {
    struct mirror_client *client;
    struct env *env;
    struct list link;
    char address[ENV_ADDRESS_MAX];
    uint32_t lane;
    uint64_t serial;
    enum mirror_connection_state state;
    bool was_ready;
    struct timer timer; /* ends the backoff, the wait for a response, or an idle connection */
    struct streams streams;
    struct stream stream;
    struct list queue; /* struct mirror_request */

    /* the exchange under way */
    const struct kafka_api *api;   /* NULL: there is none */
    struct mirror_request *served; /* the first of the queue; NULL: a step of client_login.c, or it was cancelled */
    int16_t version;
    int32_t correlation_id;
    uint8_t prefix[KAFKA_FRAME_PREFIX_SIZE];
    struct buf *frame;
    uint32_t frame_size;
    uint32_t received; /* of the prefix, then of the frame */
    struct list writes;

    /* client_login.c */
    struct {
        int16_t min, max; /* max -1: the broker lacks the API */
    } versions[MIRROR_API_KEYS];
    struct scram scram;
    struct mirror_token_wait token_wait;
    uint32_t sasl_messages;  /* sent in this login */
    uint64_t login_again_ms; /* KIP-368; 0: never */
};

/* A decoded response. It owns its memory. */
struct mirror_response {
    void *body;
    struct arena arena;
    struct buf *frame;
};

/* mirror_client.c */
struct kafka_metadata_response;
void client_learn_brokers(struct mirror_client *c, const struct kafka_metadata_response *m);
void client_note_outcome(struct mirror_client *c, const char *address, bool ready);
/* These take @r out of its connection's queue. */
void client_finish(struct mirror_request *r, int error, const char *address, const char *why);
void client_answered(struct mirror_request *r, struct mirror_response *response); /* takes over the response */
void client_not_sent(struct mirror_request *r, int error, const char *why);       /* its connection has ended */

/* client_connection.c */
struct mirror_connection *client_conn_new(struct mirror_client *c, const char *address, uint32_t lane,
                                          uint64_t delay_ms);
void client_conn_serve(struct mirror_connection *k); /* sends the next request, if it can */
/* Encodes and sends @body. Errors: those of kafka_encode(), ERR_NOMEM. */
int client_conn_exchange(struct mirror_connection *k, int16_t api, int16_t version, const void *body) MUST_USE;
/* The newest version of @api in [@min, @max] that both sides know; -1: there is none. */
int16_t client_conn_version(const struct mirror_connection *k, int16_t api, int16_t min, int16_t max);
void client_conn_fail(struct mirror_connection *k, int error, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
void client_conn_close(struct mirror_connection *k); /* its queue is empty */
void client_conn_abandon(struct mirror_connection *k);
void mirror_response_free(struct mirror_response *response);

/* client_login.c */
void client_login_begin(struct mirror_connection *k);
void client_login_again(struct mirror_connection *k);
void client_login_answered(struct mirror_connection *k, const void *response);

#endif
