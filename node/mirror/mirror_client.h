/* A small Kafka client for the source of a mirror: it sends one request to one broker and decodes the response. It
 * connects, negotiates versions, encrypts and logs in by itself. It never repeats a request: the caller decides that.
 *
 * One thread, that of the client's loop. */
#ifndef CAIRN_MIRROR_CLIENT_H
#define CAIRN_MIRROR_CLIENT_H

#include "proto/auth/sasl.h"
#include "proto/kafka/kafka_codec.h"
#include "proto/tls/tls.h"
#include "raft/env/env.h"

#define MIRROR_BOOTSTRAP_SIZE 2048
#define MIRROR_CLUSTER_ID_SIZE 128
#define MIRROR_REQUEST_TIMEOUT_MS 30000
#define MIRROR_FETCH_VERSION_MIN 10 /* Kafka 2.1; older versions cannot carry zstd */
#define MIRROR_RESPONSE_MAX_BYTES (128u << 20)

enum mirror_sasl {
    MIRROR_SASL_NONE,
    MIRROR_SASL_PLAIN,
    MIRROR_SASL_SCRAM_SHA_256,
    MIRROR_SASL_SCRAM_SHA_512,
    MIRROR_SASL_OAUTHBEARER, /* from here on, they need a token */
    MIRROR_SASL_AWS_MSK_IAM,
    MIRROR_SASL_UNKNOWN
};

enum mirror_sasl mirror_sasl_named(const char *mechanism); /* "": MIRROR_SASL_NONE */

struct mirror_token;

/* How to reach the source. The PEM texts are borrowed during mirror_client_new() only. */
struct mirror_settings {
    char bootstrap[MIRROR_BOOTSTRAP_SIZE];   /* "host:port,host:port" */
    char cluster_id[MIRROR_CLUSTER_ID_SIZE]; /* every broker must report it; empty: any cluster */
    bool tls;
    bool skip_host_check;        /* ssl.endpoint.identification.algorithm is empty */
    const char *ca_pem;          /* NULL or empty: the system's CAs */
    const char *certificate_pem; /* NULL or empty: no client certificate */
    const char *key_pem;
    enum mirror_sasl sasl;
    char user[ACCESS_USER_SIZE];
    char password[SASL_PASSWORD_SIZE];
    struct mirror_token *token; /* instead of the password; the client retains it */
    uint8_t nonce_key[32];      /* secret random bytes, from which the SCRAM nonces are derived */
};

enum mirror_target {
    MIRROR_TO_ANY,        /* a broker that can be reached */
    MIRROR_TO_BROKER,     /* @broker */
    MIRROR_TO_COORDINATOR /* of the consumer or share group @group. It is looked up for each request */
};

/* One request. The caller zeroes it once, fills the first part, and keeps it until @done has run. */
struct mirror_request {
    enum mirror_target target;
    int32_t broker;
    const char *group; /* borrowed until @done */
    /* A broker serves the requests of a connection one after the other. So requests that wait, such as fetches, use
     * connections of their own: there is one for each broker and lane. */
    uint32_t lane;
    int16_t api;         /* KAFKA_API_... */
    int16_t version_min; /* the newest version that both sides know is used, within these bounds */
    int16_t version_max; /* 0: no bound */
    const void *body;    /* struct kafka_<api>_request; borrowed until @done */
    /* Optional. Runs just before @body is encoded, when @version and @connection are known. It may change @body. */
    void (*prepare)(struct mirror_request *request);
    uint32_t timeout_ms; /* for everything, connecting included; 0: MIRROR_REQUEST_TIMEOUT_MS */
    /* Runs once, never inside mirror_send(). It may send the request again, free it, or close the client. */
    void (*done)(struct mirror_request *request);
    void *data;

    /* Results. Error codes inside the response are for the caller to read.
     * Errors: ERR_REFUSED, ERR_NOT_FOUND (host or broker), ERR_TIMEOUT, ERR_CLOSED, ERR_TLS, ERR_AUTHENTICATION,
     * ERR_BUSY the token's provider fails, ERR_VERSION the broker lacks the API, ERR_CLUSTER_MISMATCH,
     * ERR_NOT_COORDINATOR, ERR_GROUP_FORBIDDEN, ERR_MALFORMED, ERR_TOO_BIG, ERR_NOMEM. */
    int error;
    char text[ERRMSG_SIZE]; /* with an error: the broker's address and the cause */
    int16_t version;
    uint64_t connection; /* differs for each connection that the client has made */
    void *response;      /* struct kafka_<api>_response, until mirror_request_release() or the next mirror_send() */
    struct buf *frame;   /* what the response's strings and records point into */

    /* the client's */
    struct arena arena;
    struct mirror_client *client; /* NULL: it is not under way */
    struct list link;
    struct timer timer;
    struct mirror_connection *at; /* in whose queue it is; NULL: it has its result */
    uint32_t attempts;            /* brokers that were tried */
    bool finds_coordinator;       /* FindCoordinator comes first */
};

struct mirror_client;

/* Nothing is connected before the first request. @pool may be NULL.
 * Errors, with @errmsg: ERR_CONFIG, ERR_NOMEM. */
int mirror_client_new(struct env *env, struct buf_pool *pool, const struct tls_library *tls,
                      const struct mirror_settings *settings, struct mirror_client **out, char *errmsg) MUST_USE;
/* Requests under way are cancelled: their @done does not run. NULL is allowed. */
void mirror_client_close(struct mirror_client *client);
/* The same if the loop runs no more callbacks (a crash in the simulator). */
void mirror_client_abandon(struct mirror_client *client);
/* What @broker has advertised, until the next Metadata response. NULL: the last one did not list it. */
const char *mirror_client_address(const struct mirror_client *client, int32_t broker);

/* Brokers are known from the Metadata responses that the client has seen. Each new connection asks for one. */
void mirror_send(struct mirror_client *client, struct mirror_request *request);
bool mirror_request_active(const struct mirror_request *request); /* sent, and @done has not run yet */
/* Frees the response. A request under way is cancelled: its @done does not run. Allowed for a zeroed request, and
 * after the client was closed. */
void mirror_request_release(struct mirror_request *request);

#endif
