/* A backup that is being read: requests whose results are verified, and repeated if they were damaged on the way. */
#ifndef CAIRN_BUCKET_SOURCE_H
#define CAIRN_BUCKET_SOURCE_H

#include "proto/bucket/point.h"
#include "proto/bucket/segment.h"
#include "raft/bucket/bucket.h"

#define SOURCE_CONCURRENCY 16u

struct source {
    struct env *env;
    struct bucket *bucket;
    struct uuid cluster; /* whose objects are read */
    bool patient;        /* only a missing or damaged object fails a read; other errors are retried for ever */
    char problem[BUCKET_ERRMSG_SIZE]; /* the error that is being retried; empty: none */
    /* Borrowed. NULL: only hashes are checked. Otherwise points, and objects that are found by listing, are
     * authenticated, and blocks are decrypted. A patient source waits for a missing key. */
    const struct keyring *keyring;
    bool refuses_plaintext; /* in a point or an object that is found by listing, because anybody can have written it */
    /* Objects are verified on workers, which cannot be interrupted. By default, the source must therefore outlive its
     * loop. An owner that frees it earlier sets @start_work, which replaces env_work(), to know when workers are busy.
     * Until it closes the source, it calls source_work_done() for each one that has ended. */
    void (*start_work)(void *owner, struct env_work *work);
    void *owner;
    struct list hashings; /* private */
};

struct source_hashing;

/* The caller embeds it, zeroed, and sets @done before each use. */
struct source_read {
    /* Never runs inside the call. Errors, with req.errmsg: ERR_NOT_FOUND; ERR_CORRUPT; ERR_VERSION; ERR_CONFIG a
     * missing or wrong key; ERR_REFUSED plaintext; those of bucket_cb. A listing is in @req, and is valid only here. */
    void (*done)(struct source_read *read, int status);
    /* Results. The caller takes them, or leaves them to source_cancel() or the next use. */
    struct buf *bytes;
    Cairn__Bucket__Footer *footer;
    struct point *point;
    struct segment_footer *segment_footer;
    struct object_ref ref;      /* these two are results only of source_find_footer(), ... */
    struct segment_ref segment; /* ... and of source_find_segment_footer() */
    struct bucket_request req;

    /* private */
    struct source *source;
    enum { READ_LIST, READ_TAIL, READ_FOOTER, READ_POINT, READ_BLOCKS, READ_OBJECT, READ_SEGMENT } kind;
    uint64_t group; /* READ_SEGMENT: this and @segment instead of @ref */
    uint64_t offset;
    size_t size;
    bool folders;
    bool expects_footer; /* @segment came with its hash */
    bool finds_footer;   /* by the object's trailer */
    unsigned mismatches;
    bool troubled; /* it has set source.problem */
    Cairn__Bucket__Block *const *blocks;
    size_t n_blocks;
    struct encryption encryption; /* of @blocks, or of the segment */
    struct source_hashing *hashing;
    struct timer pause;
};

void source_setup(struct source *s, struct env *env); /* instead of source_open(), if the caller opens the bucket */
/* params->concurrency 0: SOURCE_CONCURRENCY. Errors: those of bucket_open(). */
int source_open(struct source *s, struct env *env, const struct bucket_params *params, char *errmsg) MUST_USE;
void source_close(struct source *s);   /* after all reads were cancelled */
void source_release(struct source *s); /* with @start_work: after source_close(), when no worker is busy */
void source_work_done(struct env_work *work);

void source_list(struct source *s, struct source_read *read, const char *prefix, const char *after, bool folders);
/* The last @size of the object's @object_size bytes, in @bytes. They are not verified, and errors are not retried. */
void source_read_tail(struct source *s, struct source_read *read, const struct object_name *name, uint64_t object_size,
                      size_t size);
void source_read_footer(struct source *s, struct source_read *read, const struct object_ref *ref);
/* The footer of an object of @size bytes whose reference is not known. It is verified against the object's trailer. */
void source_find_footer(struct source *s, struct source_read *read, const struct object_name *name, uint64_t size);
void source_find_segment_footer(struct source *s, struct source_read *read, uint64_t group,
                                const struct segment_name *name, uint64_t size);
/* A whole point, which has @size bytes. */
void source_read_point(struct source *s, struct source_read *read, const struct object_name *name, uint64_t size);
/* @bytes gets the blocks [@first, @end) of an object's @footer, which is borrowed until @done. */
void source_read_blocks(struct source *s, struct source_read *read, const struct object_name *name,
                        const Cairn__Bucket__Footer *footer, size_t first, size_t end);
/* Verifies the footer and all blocks of a pack or a part of a full copy, with one request. The result is @footer. */
void source_read_object(struct source *s, struct source_read *read, const struct object_ref *ref);
/* @bytes gets the whole segment of @group, which has @size bytes. If @ref has only a name, the object is verified
 * against its own trailer, and @segment_footer is a result too. Otherwise it is not decrypted, and needs no key. */
void source_read_segment(struct source *s, struct source_read *read, uint64_t group, const struct segment_ref *ref,
                         uint64_t size);
/* Only checks that the segment has the footer of @ref, at the right place. */
void source_check_segment(struct source *s, struct source_read *read, uint64_t group, const struct segment_ref *ref);
/* Stops the read if it is under way, and frees its results. */
void source_cancel(struct source_read *read);

#define SOURCE_PLAINTEXT_TEXT                                                                                          \
    "is not encrypted, so anybody who can write to the bucket could have made it. If it is from before bucket.key "    \
    "was set and you trust it, add --allow-plaintext"

/* Writes "object URL/NAME @what" to @out, which has BUCKET_ERRMSG_SIZE bytes. */
void source_describe(const struct source *s, const struct object_name *name, const char *what, char *out);

#endif
