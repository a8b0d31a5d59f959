/* Addresses, signs and sends one request to S3, and turns an error response into the result of the attempt. */
#ifndef CAIRN_ENV_S3_REQUEST_H
#define CAIRN_ENV_S3_REQUEST_H

#include "raft/env/s3/s3_credentials.h"

struct s3_store {
    bool tls;
    char host[BUCKET_URL_MAX]; /* with its port */
    bool bucket_in_host;
    char bucket[BUCKET_URL_MAX];
    char prefix[BUCKET_URL_MAX]; /* "", or it ends with a slash */
    char region[64];
    char storage_class[32]; /* these three are for uploads; "": the bucket's default */
    char sse[16];
    char kms_key_id[BUCKET_URL_MAX];
    struct s3_credentials credentials;
};

struct s3_request {
    struct s3_exchange x;      /* set the method, and the body or the object */
    const char *name;          /* of the object; NULL: the request is for the bucket */
    const char *query;         /* encoded, and sorted by name; NULL: none */
    const char *copy_from;     /* NULL: this is no copy */
    const char *copy_location; /* BUCKET/PREFIX of that object */
    uint64_t offset;           /* of x.object */
};

/* False: c->call has the error. In both cases, free r->x. */
bool s3_request_run(struct s3_store *s, struct s3_connection *c, struct s3_request *r);

/* Signs a POST that has its URL and body. False: the URL is not valid. */
bool s3_sign_for_sts(struct s3_exchange *x, const struct s3_keys *keys, const char *region, int64_t wall_ms);

#endif
