/* Reads chosen groups as they were at one restore point. First come their full copies, then the packs in the order of
 * the chain. Each object is visited once for all groups, because reading group by group would take millions of
 * requests. Many requests run at once, but blocks are delivered in order, and only after their hashes were checked. */
#ifndef CAIRN_BUCKET_POINT_READER_H
#define CAIRN_BUCKET_POINT_READER_H

#include "raft/bucket/read/source.h"

#define POINT_READER_WINDOW_BYTES (32u << 20) /* being read, or held by the owner; less while memory is short */

struct point_reader;

struct point_reader_block {
    void *group;                      /* as given to point_reader_want() */
    const Cairn__Bucket__Block *info; /* borrowed, like @buf */
    struct buf *buf;
    const uint8_t *bytes;
    const struct object_name *object;
};

/* They never run inside a call. Only end() may close the reader. */
struct point_reader_ops {
    /* Choose the groups. @point is valid until the reader is closed. Errors: ERR_NOMEM. */
    int (*begin)(void *data, struct point_reader *reader, const struct point *point);
    /* An error ends the reading, and the object counts as the cause. */
    int (*block)(void *data, const struct point_reader_block *block);
    /* With status 0, every chosen group is complete. Errors, with @errmsg: those of source_read, and of the above. */
    void (*end)(void *data, int status, const char *errmsg);
};

/* @source is borrowed, and knows its cluster. NULL: out of memory. */
struct point_reader *point_reader_open(struct source *source, struct buf_pool *pool, const struct object_ref *point,
                                       const struct point_reader_ops *ops, void *data);
void point_reader_close(struct point_reader *r);               /* NULL is allowed */
struct point *point_reader_take_point(struct point_reader *r); /* inside end(); the caller then owns it */

/* Only inside begin(). @row belongs to the point; @group is not NULL. */
void point_reader_want(struct point_reader *r, const struct point_row *row, void *group);
/* Likewise. Read only the footers, which shows that the objects exist and have their full size. */
void point_reader_skip_blocks(struct point_reader *r);
/* Likewise, after point_reader_want(). The group ends at @index, which is the end of a block or of its full copy. */
void point_reader_end_at(struct point_reader *r, const struct point_row *row, uint64_t index);
/* Likewise. The owner has the group up to the end of its full copy already. */
void point_reader_skip_copy(struct point_reader *r, const struct point_row *row);
/* Likewise. A missing or corrupt pack or full copy then only ends the groups that need it, and @cut runs once for each:
 * the blocks up to the entry @index were delivered, and no more follow. With @index 0, what was delivered is of no use.
 * An error from @cut ends the reading. */
typedef int point_reader_cut_cb(void *data, void *group, uint64_t index, const struct object_name *object);
void point_reader_skip_damage(struct point_reader *r, point_reader_cut_cb *cut);
/* Then: what is wrong with the first damaged object, whether or not a group has needed it. Empty: there was none. */
const char *point_reader_damage(const struct point_reader *r);
/* Likewise for an older restore point. That costs no records: its packs and all earlier ones are found by listing. */
const char *point_reader_chain_damage(const struct point_reader *r);
/* The owner keeps @bytes more in memory, or fewer if it is negative. They count against the window. */
void point_reader_hold(struct point_reader *r, int64_t bytes);

#endif
