/* Lists a backup's points, and follows their chain backwards. Each point names only its predecessor, and a week has ten
 * thousand of them, so the ends of the listed objects are fetched ahead. They count only if the chain's hashes agree.
 */
#ifndef CAIRN_BUCKET_POINT_CHAIN_H
#define CAIRN_BUCKET_POINT_CHAIN_H

#include "raft/bucket/read/source.h"

struct listed_point {
    struct object_name name;
    uint64_t size;
};

struct point_chain;

struct point_chain_tail {
    struct source_read read;
    struct point_chain *chain;
    size_t position; /* in @listed, plus 1; 0: none */
    bool pending;
};

/* The caller embeds it, zeroed. One call may be under way at a time; callbacks never run inside it. */
struct point_chain {
    struct listed_point *listed; /* oldest first */
    size_t n_listed;
    const char *errmsg; /* after an error */

    /* private */
    struct source *source;
    void (*listed_cb)(struct point_chain *chain, int status);
    void (*point_cb)(struct point_chain *chain, struct point *point, int status);
    size_t capacity;
    struct object_ref wanted;
    size_t position; /* of @wanted, as above, while it waits for its tail */
    struct source_read read;
    struct point_chain_tail tails[SOURCE_CONCURRENCY];
    struct timer step;
};

/* Fills @listed with the points from number @first on. */
void point_chain_list(struct point_chain *chain, struct source *source, uint64_t first,
                      void (*done)(struct point_chain *chain, int status));
/* After that. NULL: it is not listed. */
const struct listed_point *point_chain_find(const struct point_chain *chain, const struct object_name *name);
/* After that: reads the footer of the point @ref, and fetches ahead for the points before it. @done owns @point. */
void point_chain_read(struct point_chain *chain, const struct object_ref *ref,
                      void (*done)(struct point_chain *chain, struct point *point, int status));
void point_chain_close(struct point_chain *chain);

#endif
