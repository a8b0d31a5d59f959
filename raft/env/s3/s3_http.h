/* One blocking HTTP exchange, for the threads of the S3 driver. */
#ifndef CAIRN_ENV_S3_HTTP_H
#define CAIRN_ENV_S3_HTTP_H

#include <curl/curl.h>

#include "raft/env/env_bucket.h"

#define S3_TEXT_MAX_BYTES (8u << 20) /* of a response that is not an object; a full listing has under 2 MiB */

/* A thread's handles, which keep its connection open. */
struct s3_connection {
    CURLM *multi;
    CURL *easy;
    struct env_bucket_call *call; /* the attempt under way; it gets the errors */
    const atomic_bool *closed;
    const char *ca_file; /* NULL: the system's */
    long timeout_ms;     /* for each whole exchange; 0: only silence ends it */
};

struct s3_exchange {
    const char *method;
    const char *url;
    struct curl_slist *headers;
    bool incomplete;     /* a header could not be added */
    bool direct;         /* never through a proxy */
    const uint8_t *body; /* to send; NULL: none */
    size_t body_size;
    uint8_t *object; /* receives the body of a successful response; NULL: @text does */
    size_t object_size;

    long status;
    size_t received; /* bytes of the object; more than @object_size if the response was cut off there */
    char *text;      /* not NULL after s3_exchange_run() has succeeded */
    size_t text_size;

    /* private */
    struct s3_connection *connection;
    size_t sent;
};

struct s3_connection *s3_connection_new(void); /* NULL: out of memory */
void s3_connection_free(void *connection);

void s3_exchange_header(struct s3_exchange *x, const char *name, const char *value);
/* False: no response came, and c->call has the reason. */
bool s3_exchange_run(struct s3_connection *c, struct s3_exchange *x);
/* A header of the last response; "" if there is none. Valid until the next call. */
const char *s3_response_header(struct s3_connection *c, const char *name);
void s3_exchange_free(struct s3_exchange *x);

/* Appends @name, and @value percent-encoded as Signature Version 4 requires, to the string @out. False: no room. */
bool s3_append(char *out, size_t size, const char *name, const char *value, bool keep_slashes);

bool s3_is_region(const char *text);
const char *s3_aws_domain(const char *region); /* "amazonaws.com" */

#endif
