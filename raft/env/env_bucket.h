/* The drivers of object stores: a directory, S3, Azure, or the simulator's bucket. A driver makes single attempts;
 * raft/bucket adds the queue, retries and timeouts, and is the only caller. A program lists its drivers in
 * env.bucket_drivers. */
#ifndef CAIRN_ENV_BUCKET_H
#define CAIRN_ENV_BUCKET_H

#include "proto/base/buf.h"
#include "raft/env/env.h"

#define BUCKET_URL_MAX 512  /* with its NUL, like the next one */
#define BUCKET_NAME_MAX 192 /* of an object, relative to the URL */
#define BUCKET_PAGE_MAX 1000

enum bucket_op {
    BUCKET_PUT,
    BUCKET_GET,
    BUCKET_LIST,
    BUCKET_DELETE, /* also succeeds if the object does not exist */
    BUCKET_COPY,
    BUCKET_PREPARE, /* makes a new bucket writable; only for a directory */
    BUCKET_OPS
};

/* One result of a listing. */
struct bucket_object {
    char name[BUCKET_NAME_MAX]; /* relative to the URL; a folder's name ends with a slash */
    uint64_t size;
    int64_t modified_ms; /* by the store's clock */
};

/* One attempt. The driver owns it from start() until it has posted @finished, and may use it on any thread. */
struct env_bucket_call {
    enum bucket_op op;
    char name[BUCKET_NAME_MAX];  /* LIST: the prefix. COPY: the target */
    char other[BUCKET_NAME_MAX]; /* LIST: only names greater than this. COPY: the source */
    char from[BUCKET_URL_MAX];   /* COPY: the source's location (env_bucket_config), in the same store */
    struct buf *buf;             /* PUT: holds the body. GET: receives it */
    uint8_t *data;               /* in @buf */
    size_t size;                 /* GET: exactly this many bytes, at least 1 */
    uint64_t offset;             /* GET */
    bool folders;                /* LIST: names with another slash after the prefix are cut there and merged */
    bool avoids_links;           /* LIST, DELETE: see bucket_avoid_links() */
    size_t limit;                /* LIST: the room in @objects */
    int64_t wall_ms;             /* for signatures */
    uint64_t nonce;              /* random */
    atomic_bool abandoned;       /* nobody waits for the result any more: the driver should finish early */

    /* Results. See raft/bucket/bucket.h for the codes. */
    int status;
    bool retry;                    /* the same call may succeed in a moment */
    bool throttled;                /* the store asks for fewer requests */
    uint32_t retry_after_ms;       /* how long the server wants no further attempt */
    bool exists;                   /* PUT: the store refuses to overwrite the object */
    char errmsg[ERRMSG_SIZE];      /* the cause, without the operation and the object's name */
    char warning[ERRMSG_SIZE];     /* a problem that has not made the call fail; empty: none */
    struct bucket_object *objects; /* LIST, in the order of strcmp(). Names that do not fit are left out */
    size_t n_objects;
    bool more; /* LIST: the next page may have more; implies n_objects > 0 */

    struct env_message finished;
    struct list driver_link; /* free for the driver */
};

/* How new objects are stored: the cluster configs bucket.storage.class, bucket.sse and bucket.sse.kms.key.id. A driver
 * refuses to open with one that it cannot honour. */
struct bucket_uploads {
    const char *storage_class;
    const char *sse;
    const char *kms_key_id;
};

struct env_bucket_config {
    const char *location; /* the URL after "scheme://", without a slash at the end */
    const char *endpoint; /* these two are never NULL, but may be empty */
    const char *region;
    struct bucket_uploads uploads; /* likewise */
    unsigned concurrency;          /* the most calls that are under way at once */
};

/* All functions run on the loop's thread, and none may block. */
struct env_bucket_driver {
    const char *scheme;
    /* Copies @config, and does no I/O. Errors, with @errmsg: ERR_INVALID; ERR_NOMEM. */
    int (*open)(struct env *env, const struct env_bucket_config *config, void **store, char *errmsg);
    /* Makes the attempt, and then calls env_post(env, &call->finished). */
    void (*start)(void *store, struct env_bucket_call *call);
    /* Afterwards the driver does not use the loop. It passes the calls that it has not posted to
     * env_bucket_call_free(), now or later. */
    void (*close)(void *store);
};

/* Any thread. */
void env_bucket_call_free(struct env_bucket_call *call);
void env_bucket_call_fail(struct env_bucket_call *call, int status, bool retry, const char *format, ...)
    __attribute__((format(printf, 4, 5)));

/* file:///PATH */
extern const struct env_bucket_driver env_bucket_directory;

#endif
