/* What the library's thread (http.c) and the hub (http_hub.c) share. */
#ifndef CAIRN_HTTP_INTERNAL_H
#define CAIRN_HTTP_INTERNAL_H

#include <stdatomic.h>

#include "node/http/api.h"
#include "node/http/gate.h"
#include "node/http/http.h"
#include "node/http/relay.h"
#include "node/proxy/proxy.h"
#include "node/registry/rest.h"

#define STOPPING (UINT64_C(1) << 63) /* a bit of http.accepted */

struct http {
    struct http_params params;
    struct service *service; /* set before the daemon starts */
    struct env_listener *listener;
    struct relays relays;
    struct MHD_Daemon *daemon;
    char address[ENV_ADDRESS_MAX];
    char hosts[(METADATA_LISTENERS_MAX + 4) * ENV_ADDRESS_MAX + 256]; /* for origin_refuses() */
    /* Number of requests given to the hub since the start, and the STOPPING bit. Once that is set, no more requests are
     * given to the hub, so it knows how many it has to answer. Used by both threads. */
    _Atomic uint64_t accepted;
    atomic_bool stopped; /* the hub has answered all requests and stops the library; used by both threads */
    uint64_t body_bytes; /* of all requests and answers; used by the library's thread only */
    /* used by the hub only */
    uint64_t answered;
    uint64_t awaited; /* value of @answered when all requests are answered; set only while closing */
    bool closing;
    unsigned calling;       /* functions on the stack that still use this struct; each ends with http_leave() */
    struct list collecting; /* struct http_collection */
    struct list uploads;    /* upload.c */
    size_t upload_bytes;    /* of their input */
    uint32_t records_under_way;
    void (*closed)(void *data);
    void *closed_data;
};

enum http_topic { HTTP_REGISTRY, HTTP_METRICS, HTTP_TARGETS, HTTP_HEALTH, HTTP_READY, HTTP_API, HTTP_PROXY };

/* One request. The library's thread allocates and frees it. The hub owns it from the message until
 * MHD_resume_connection(). */
struct http_request {
    struct env_message message;
    struct http *http;
    struct MHD_Connection *connection;
    uint64_t relay;
    char peer[SERVICE_PEER_SIZE];
    char *target; /* as the client has sent it */
    char *body;
    size_t body_size;
    size_t body_capacity;
    size_t answer_bytes; /* that are counted in http.body_bytes */
    bool received;       /* the library has told of this request */
    bool begun;          /* the hub has it, or had it */
    /* the answer */
    const struct http_file *file; /* NULL: the hub answers */
    enum http_topic about;
    struct metrics_text text;
    bool complete; /* false: there is no answer */
    struct service_context ctx;
    struct service_identity who;
    struct http_gate gate;
    /* A request of the API goes to the hub once for the gate, and then once for each answer. */
    struct api_call *api;
    struct api_answer piece;
    size_t piece_sent;
    struct MHD_Response *stream; /* that sends the pieces */
    bool streams;          /* its first lines are on their way */
    struct rest_call call; /* to the schema registry; the answers of HTTP_TARGETS to HTTP_READY stand there, too */
    struct proxy_call proxy;
    bool uploads;          /* it is a stream of records (upload.h) */
    bool expects_continue; /* ... whose client waits for "100 Continue" */
    bool overflows;        /* its body is dropped, because there is no room for it */
};

static inline struct proxy_settings http_proxy_settings(const struct http *h)
{
    return (struct proxy_settings){.strict_decimals = h->params.strict_decimals,
                                   .jackson_keys = h->params.jackson_keys};
}

void http_on_hub(struct env_message *message); /* that of a request */
/* Copy what the connection knows of its client, because the request may outlive it. False: it has ended. */
bool http_identify(struct http_request *r);
void http_pass_gate(struct http_request *r, void (*done)(struct http_gate *gate, unsigned status, const char *text));
void http_leave(struct http *h); /* may free @h, if the node is closing */

#endif
