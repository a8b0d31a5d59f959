/* Asynchronous requests to a bucket, which is in S3, in Azure or a directory: queued, retried with backoff, and limited
 * in time and number. A `struct bucket` belongs to one loop, so each shard opens its own. */
#ifndef CAIRN_BUCKET_H
#define CAIRN_BUCKET_H

#include "raft/env/env_bucket.h"

#define BUCKET_CONCURRENCY_DEFAULT 8u
#define BUCKET_TIMEOUT_MS_DEFAULT 120000u
#define BUCKET_ATTEMPTS_DEFAULT 6u
#define BUCKET_ERRMSG_SIZE (BUCKET_URL_MAX + BUCKET_NAME_MAX + ERRMSG_SIZE + 32)

struct bucket;
struct bucket_attempt;
struct bucket_request;

/* Strings are copied. Only @url is required. */
struct bucket_params {
    const char *url; /* s3://BUCKET[/PREFIX], az://CONTAINER[/PREFIX] or file:///PATH, without percent-decoding */
    const char *endpoint;
    const char *region;
    struct bucket_uploads uploads;
    struct buf_pool *pool; /* for the results of GETs */
    unsigned concurrency;  /* requests under way at once; it shrinks while the store throttles */
    unsigned attempts;     /* for each request; http_policy.h has the pauses between them */
    uint32_t timeout_ms;   /* for each attempt. Queued requests fail when no attempt has ended for this long */
    int64_t (*clock_ms)(void *data); /* the time for signatures; NULL: the machine's */
    void *clock_data;
};

/* Runs once, on the loop, never inside the call that starts the request. It may start, cancel and free requests, and
 * close the bucket. For a @status other than 0, req->errmsg names the operation, the object and the cause:
 *   ERR_NOT_FOUND  the object does not exist (never used for a missing bucket or mount)
 *   ERR_TORN       the object ends before the requested range does
 *   ERR_FORBIDDEN  access is denied
 *   ERR_NO_SPACE   the store is full
 *   ERR_INVALID    not a valid name
 *   ERR_TIMEOUT, ERR_IO, ERR_NOMEM  anything else
 * A PUT, COPY or DELETE that has failed or was cancelled may still take effect, even much later. */
typedef void (*bucket_cb)(struct bucket_request *req, int status);

/* The caller embeds it, and keeps it until its callback runs, it is cancelled, or the bucket is closed. It needs no
 * initialization, unless bucket_cancel() may come first: then zero it. */
struct bucket_request {
    char name[BUCKET_NAME_MAX];
    char errmsg[BUCKET_ERRMSG_SIZE];
    struct buf *result;                  /* GET with status 0: the bytes at result->data. The callback owns it */
    const struct bucket_object *objects; /* LIST with status 0: valid during the callback */
    size_t n_objects;
    bool more; /* LIST: continue after the last of @objects */

    /* private */
    struct bucket *bucket; /* NULL: not active */
    bucket_cb cb;
    enum bucket_op op;
    char other[BUCKET_NAME_MAX];
    const struct bucket *from; /* COPY */
    struct buf *body;
    const uint8_t *data;
    size_t size;
    uint64_t offset;
    bool folders;
    bool invalid;
    bool compares; /* PUT: the next attempt reads the object that the store refuses to overwrite */
    unsigned attempts;
    struct bucket_attempt *attempt;
    struct list link;
    struct timer timer;
};

struct bucket_stats {
    uint64_t requests[BUCKET_OPS]; /* attempts, which is what S3 charges for */
    uint64_t errors[BUCKET_OPS];   /* failed attempts */
    uint64_t failures;             /* requests that ended with an error */
    uint64_t bytes_written;
    uint64_t bytes_read;
    uint64_t bytes_waiting; /* of PUTs that have not ended */
    char last_error[BUCKET_ERRMSG_SIZE];
    char warning[ERRMSG_SIZE]; /* the last one of the driver, such as keys that cannot be renewed, ... */
    int64_t warning_ms;        /* ... and when it first came; 0: there was none */
};

/* Does no I/O. Errors, with @errmsg (ERRMSG_SIZE): ERR_INVALID the URL or a setting; ERR_NOMEM. */
int bucket_open(struct env *env, const struct bucket_params *params, struct bucket **out, char *errmsg) MUST_USE;

/* Cancels all requests and frees the bucket at once, whatever the store does. NULL is allowed. */
void bucket_close(struct bucket *b);

/* From now on, listings of a directory skip symbolic links to directories, with a warning, and a path through one is an
 * error. For callers that delete whatever they find, because a link can lead to other people's files. */
void bucket_avoid_links(struct bucket *b, bool avoids);

const char *bucket_url(const struct bucket *b); /* without a slash at the end */
const struct bucket_stats *bucket_stats(const struct bucket *b);
const char *bucket_op_name(enum bucket_op op); /* "PUT" */

/* Names are relative to the URL. They consist of parts that slashes separate; a part has letters, digits and "-_.",
 * and does not start with a dot. */

/* Stores @size bytes at @data, which is in @body. Takes its own reference to @body; the bytes must never change. */
void bucket_put(struct bucket *b, struct bucket_request *req, const char *name, struct buf *body, const uint8_t *data,
                size_t size, bucket_cb cb);

/* Reads exactly @size bytes, at least 1. Nothing checks their content. */
void bucket_get(struct bucket *b, struct bucket_request *req, const char *name, uint64_t offset, size_t size,
                bucket_cb cb);

/* One page of the objects whose names start with @prefix and are greater than @after, in the order of strcmp(). Both
 * may be empty. With @folders, the objects that have a slash after the prefix appear as one name that ends there. */
void bucket_list(struct bucket *b, struct bucket_request *req, const char *prefix, const char *after, bool folders,
                 bucket_cb cb);

/* Also succeeds if the object does not exist. */
void bucket_delete(struct bucket *b, struct bucket_request *req, const char *name, bucket_cb cb);
/* Fails with ERR_INVALID on Azure. */
void bucket_copy(struct bucket *b, struct bucket_request *req, const char *from, const char *to, bucket_cb cb);
/* Whether the store can copy objects of @source to @b by itself: both are S3 buckets on the same server. */
bool bucket_can_copy_from(const struct bucket *b, const struct bucket *source);
/* Then: as bucket_copy(), but @from is an object of @source, which stays open until the request has ended. */
void bucket_copy_from(struct bucket *b, struct bucket_request *req, const struct bucket *source, const char *from,
                      const char *to, bucket_cb cb);

/* Makes a new bucket writable: a directory is created (its parent must exist) and gets its marker file. Call it only
 * when an administrator sets the URL, or the marker would not reveal a missing mount. */
void bucket_prepare(struct bucket *b, struct bucket_request *req, bucket_cb cb);

/* The callback will not run, and @req may be freed. Does nothing if the request is not active. */
void bucket_cancel(struct bucket_request *req);

/* In the callback of a write that has failed with @status: whether it can never take effect. */
static inline bool bucket_request_was_refused(const struct bucket_request *req, int status)
{
    return status == ERR_NO_SPACE && req->attempts == 1;
}

static inline bool bucket_request_active(const struct bucket_request *req)
{
    return req->bucket != NULL;
}

#endif
