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

/* Signature Version 4 of a canonical @request. @time comes from s3_format_time(). */
#define S3_TIME_SIZE sizeof "20260131T120000Z"
#define S3_SIGNATURE_SIZE 65
#define S3_EMPTY_SHA256 "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
bool s3_format_time(int64_t wall_ms, char out[S3_TIME_SIZE]);
bool s3_signature(const char *secret, const char *time, const char *region, const char *service, const char *request,
                  char out[S3_SIGNATURE_SIZE]);

#endif
