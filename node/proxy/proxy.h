/* The produce API of Confluent's REST Proxy, and its routes that describe topics and the cluster.
 *
 * Hub thread, except for the functions that only look at a target. */
#ifndef CAIRN_PROXY_H
#define CAIRN_PROXY_H

#include "node/service/service.h"

#define PROXY_RECORDS_MAX 10000U       /* in a request, or in one step of a stream */
#define PROXY_RECORDS_NODE_MAX 250000U /* in all requests under way */
#define PROXY_CALL_MAX_BYTES 1000000U  /* of the batches for one leader at a time, and so of a record */
#define PROXY_TIMEOUT_MS 10000U        /* records are tried again until none has been written for so long */

/* From the node's configuration. */
struct proxy_settings {
    bool strict_decimals; /* see SCHEMA_VIEW_STRICT_DECIMALS */
    bool jackson_keys;    /* see proxy_keys.c */
};

/* The caller embeds it, zeroed. */
struct proxy_call {
    /* Read inside proxy_serve(). */
    const char *method;
    const char *target;
    const char *content_type; /* NULL: none */
    const char *host;         /* the header, for links; NULL: none */
    bool in_stream;           /* the body is a part of a stream, and may be empty */
    char *body;               /* from malloc(), or NULL. proxy_serve() takes it over */
    size_t body_size;
    struct proxy_settings settings;
    uint32_t *records_under_way;           /* the node's count */
    void (*done)(struct proxy_call *call); /* once, perhaps inside proxy_serve() */
    /* Results. */
    unsigned status;
    char *answer; /* JSON, which the caller frees. NULL: out of memory */
    size_t answer_size;
    const char *warning; /* static, for a header; the answer has the details. NULL: none */
    bool ends_stream;    /* the request as a whole has failed, or its JSON is malformed */
};

bool proxy_serves(const char *target);
bool proxy_is_v3(const char *target);
bool proxy_is_stream(const char *method, const char *target); /* its body may go on after the first response */
void proxy_serve(struct service *s, const struct service_context *ctx, struct proxy_call *call);
/* An error in the API's form, which the caller frees. NULL: out of memory. Any thread. */
char *proxy_error(unsigned code, const char *text);

#endif
