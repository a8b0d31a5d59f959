/* Three queues feed each other: references to objects, objects whose footers are being read, and ranges of blocks.
 * Callbacks only note their result; pump() moves everything on. */
#include "raft/bucket/read/point_reader.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "raft/bucket/read/point_chain.h"

#define RANGE_BYTES (2u << 20)
#define GAP_BYTES (64u << 10) /* blocks of other groups that are read along, to save a request */
#define RANGES_MAX 64

struct wanted_group {
    void *owner;   /* NULL: not chosen */
    uint64_t next; /* the index of its next entry; 0: whichever follows its snapshot */
};

struct object {
    struct source_read read; /* keeps the footer */
    struct point_reader *reader;
    struct list link;
    struct object_ref ref;
    enum { FOOTER_WANTED, FOOTER_READING, FOOTER_READ } state;
    bool names_parts;  /* it is the last part of a full copy, and the others are not queued yet */
    size_t next_block; /* the first one that is in no range */
    unsigned users;    /* the queue, and its ranges */
};

struct range {
    struct source_read read;
    struct object *object;
    struct list link;
    size_t first;
    size_t end;
    uint32_t size;
    bool ready;
};

struct point_reader {
    struct source *source;
    struct buf_pool *pool;
    const struct point_reader_ops *ops;
    void *data;
    struct object_ref ref;
    struct source_read read; /* keeps the point */
    const struct point *point;
    struct wanted_group *groups; /* one for each row */
    uint64_t first_pack;         /* the oldest point whose packs are needed; UINT64_MAX: none */
    struct point_chain chain;
    struct object_ref *stack; /* the objects that are not queued yet; the next one is the last */
    size_t n_stack;
    size_t stack_capacity;
    struct list objects;
    size_t n_objects;
    struct list ranges;
    size_t n_ranges;
    int64_t bytes; /* in the window */
    bool footers_only;
    enum { READER_PREPARING, READER_STREAMING, READER_ENDED } state;
    int status;
    char errmsg[BUCKET_ERRMSG_SIZE];
    struct timer pump;
};

static void wake(struct point_reader *r)
{
    if (r->state != READER_ENDED && !timer_active(&r->pump)) {
        env_timer_start(r->source->env, &r->pump, 0);
    }
}

/* The first error counts. @errmsg NULL: the code's own text. */
static void fail(struct point_reader *r, int status, const char *errmsg)
{
    if (r->status == 0) {
        r->status = status;
        (void)snprintf(r->errmsg, sizeof r->errmsg, "%s", errmsg != NULL ? errmsg : err_text(status));
    }
    wake(r);
}

static void fail_object(struct point_reader *r, int status, const struct object_name *name, uint64_t group,
                        const char *cause)
{
    char errmsg[BUCKET_ERRMSG_SIZE];
    char what[ERRMSG_SIZE];

    (void)snprintf(what, sizeof what, "cannot be restored: Raft group %" PRIu64 ": %s", group, cause);
    source_describe(r->source, name, what, errmsg);
    fail(r, status, errmsg);
}

/* ---- blocks ---- */

/* NULL: nobody wants @block. */
static struct wanted_group *group_of(const struct object *o, const Cairn__Bucket__Block *block)
{
    const struct point_reader *r = o->reader;
    const struct point_row *row = point_row(r->point, block->group);
    struct wanted_group *group = row == NULL ? NULL : &r->groups[row - r->point->rows];

    if (group == NULL || group->owner == NULL || r->footers_only) {
        return NULL;
    }
    /* Older packs may have the group too, from before its full copy. */
    bool superseded = o->ref.name.kind == OBJECT_PACK && (row->first_pack == 0 || o->ref.name.point < row->first_pack);
    return superseded ? NULL : group;
}

static void deliver_block(struct range *range, const Cairn__Bucket__Block *info, struct wanted_group *group)
{
    const struct object *o = range->object;
    struct point_reader *r = o->reader;
    struct buf *buf = range->read.bytes;
    const uint8_t *bytes = buf->data + (info->offset - o->read.footer->blocks[range->first]->offset);
    struct point_reader_block block = {group->owner, info, buf, bytes, &o->ref.name};

    if (info->kind == BLOCK_STATE) {
        group->next = 0;
    } else if (info->kind == BLOCK_ENTRIES) {
        if (group->next != 0 && info->first != group->next) {
            fail_object(r, ERR_CORRUPT, &o->ref.name, info->group, "its entries do not follow the earlier ones");
            return;
        }
        group->next = info->first + info->entries;
    }
    int rv = r->ops->block(r->data, &block);
    if (rv != 0) {
        fail_object(r, rv, &o->ref.name, info->group, err_text(rv));
    }
}

static void object_release(struct object *o)
{
    o->users--;
    if (o->users == 0) {
        source_cancel(&o->read);
        free(o);
    }
}

static void range_free(struct point_reader *r, struct range *range)
{
    source_cancel(&range->read);
    list_remove(&range->link);
    r->n_ranges--;
    r->bytes -= range->size;
    object_release(range->object);
    free(range);
}

/* A few MiB in a turn, because the owner may apply the entries at once. */
static void deliver_ranges(struct point_reader *r)
{
    size_t delivered = 0;

    list_for_each_safe (link, &r->ranges) {
        struct range *range = list_entry(link, struct range, link);
        if (!range->ready || r->status != 0) {
            return;
        }
        if (delivered >= RANGE_BYTES) {
            wake(r);
            return;
        }
        for (size_t i = range->first; i < range->end && r->status == 0; i++) {
            const Cairn__Bucket__Block *info = range->object->read.footer->blocks[i];
            struct wanted_group *group = group_of(range->object, info);
            if (group != NULL) {
                deliver_block(range, info, group);
            }
        }
        delivered += range->size;
        range_free(r, range);
    }
}

static void on_range(struct source_read *read, int status)
{
    struct range *range = container_of(read, struct range, read);

    range->ready = true;
    if (status != 0) {
        fail(range->object->reader, status, read->req.errmsg);
    }
    wake(range->object->reader);
}

/* Reads from o->next_block on, which is wanted. */
static void start_range(struct point_reader *r, struct object *o)
{
    const Cairn__Bucket__Footer *footer = o->read.footer;
    Cairn__Bucket__Block *const *blocks = footer->blocks;
    struct range *range = calloc(1, sizeof *range);

    if (range == NULL) {
        fail(r, ERR_NOMEM, NULL);
        return;
    }
    range->first = o->next_block;
    range->end = range->first + 1;
    range->size = blocks[range->first]->size;
    for (size_t i = range->end; i < footer->n_blocks; i++) {
        uint32_t distance = blocks[i]->offset - blocks[range->first]->offset;
        if (distance - range->size > GAP_BYTES || distance + blocks[i]->size > RANGE_BYTES) {
            break;
        }
        if (group_of(o, blocks[i]) != NULL) {
            range->end = i + 1;
            range->size = distance + blocks[i]->size;
        }
    }
    o->next_block = range->end;
    o->users++;
    range->object = o;
    range->read.done = on_range;
    list_push_back(&r->ranges, &range->link);
    r->n_ranges++;
    r->bytes += range->size;
    source_read_blocks(r->source, &range->read, &o->ref.name, blocks + range->first, range->end - range->first);
}

/* ---- objects ---- */

/* Queues the object in front of @before. */
static struct object *object_add(struct point_reader *r, const struct object_ref *ref, struct list *before)
{
    struct object *o = calloc(1, sizeof *o);

    if (o == NULL) {
        fail(r, ERR_NOMEM, NULL);
        return NULL;
    }
    o->reader = r;
    o->ref = *ref;
    o->users = 1;
    list_push_back(before, &o->link);
    r->n_objects++;
    return o;
}

static void object_dequeue(struct point_reader *r, struct object *o)
{
    list_remove(&o->link);
    r->n_objects--;
    object_release(o);
}

static void on_footer(struct source_read *read, int status)
{
    struct object *o = container_of(read, struct object, read);

    o->state = FOOTER_READ;
    if (status != 0) {
        fail(o->reader, status, read->req.errmsg);
    }
    for (size_t i = 0; status == 0 && o->names_parts && i < read->footer->n_references; i++) {
        struct object_ref part;
        (void)object_ref_decode(read->footer->references[i], OBJECT_FULL, &part); /* the footer was checked */
        (void)object_add(o->reader, &part, &o->link);
    }
    wake(o->reader);
}

static void read_footers(struct point_reader *r)
{
    size_t seen = 0;

    while (r->n_objects < SOURCE_CONCURRENCY && r->n_stack > 0 && r->status == 0) {
        struct object *o = object_add(r, &r->stack[--r->n_stack], &r->objects);
        if (o != NULL) {
            o->names_parts = o->ref.name.kind == OBJECT_FULL;
        }
    }
    for (struct list *link = r->objects.next; link != &r->objects && seen < SOURCE_CONCURRENCY; link = link->next) {
        struct object *o = list_entry(link, struct object, link);
        if (o->state == FOOTER_WANTED) {
            o->state = FOOTER_READING;
            o->read.done = on_footer;
            source_read_footer(r->source, &o->read, &o->ref);
        }
        seen++;
    }
}

static bool has_room(const struct point_reader *r)
{
    return r->bytes == 0 ||
           (r->n_ranges < RANGES_MAX && r->bytes < (int64_t)POINT_READER_WINDOW_BYTES && !buf_pool_is_short(r->pool));
}

static void start_ranges(struct point_reader *r)
{
    list_for_each_safe (link, &r->objects) {
        struct object *o = list_entry(link, struct object, link);
        if (o->state != FOOTER_READ || r->status != 0) {
            return;
        }
        while (o->next_block < o->read.footer->n_blocks) {
            if (group_of(o, o->read.footer->blocks[o->next_block]) == NULL) {
                o->next_block++;
            } else if (r->status == 0 && has_room(r)) {
                start_range(r, o);
            } else {
                return;
            }
        }
        object_dequeue(r, o);
    }
}

static void check_ends(struct point_reader *r)
{
    for (size_t i = 0; i < r->point->n_rows; i++) {
        const struct point_row *row = &r->point->rows[i];
        uint64_t last = r->groups[i].next == 0 ? row->copy.index : r->groups[i].next - 1;
        if (r->groups[i].owner != NULL && last != row->index) {
            fail_object(r, ERR_CORRUPT, &r->ref.name, row->group, "its packs do not end at the point's index");
        }
    }
}

static void pump(struct timer *timer)
{
    struct point_reader *r = container_of(timer, struct point_reader, pump);
    bool complete = false;

    if (r->state == READER_STREAMING && r->status == 0) {
        deliver_ranges(r);
        start_ranges(r);
        read_footers(r);
        complete = r->n_ranges == 0 && r->n_objects == 0 && r->n_stack == 0;
    }
    if (complete && !r->footers_only) {
        check_ends(r);
    }
    if (complete || r->status != 0) {
        r->state = READER_ENDED;
        env_timer_stop(r->source->env, &r->pump);
        r->ops->end(r->data, r->status, r->errmsg);
    }
}

/* ---- finding the objects ---- */

static void push(struct point_reader *r, const struct object_ref *ref)
{
    if (r->n_stack == r->stack_capacity) {
        size_t capacity = 2 * r->stack_capacity + 64;
        struct object_ref *stack = realloc(r->stack, capacity * sizeof *stack);
        if (stack == NULL) {
            fail(r, ERR_NOMEM, NULL);
            return;
        }
        r->stack = stack;
        r->stack_capacity = capacity;
    }
    r->stack[r->n_stack++] = *ref;
}

static void start_streaming(struct point_reader *r)
{
    point_chain_close(&r->chain);
    for (size_t i = r->point->n_rows; i-- > 0;) {
        if (r->groups[i].owner != NULL && r->point->rows[i].copy.last_part.name.kind != OBJECT_NONE) {
            push(r, &r->point->rows[i].copy.last_part);
        }
    }
    if (r->state == READER_PREPARING) {
        r->state = READER_STREAMING;
    }
    wake(r);
}

static void on_older_point(struct point_chain *chain, struct point *point, int status);

static void take_packs(struct point_reader *r, const struct point *point)
{
    for (size_t i = point->n_packs; i-- > 0;) {
        push(r, &point->packs[i]);
    }
    if (point->previous.name.kind != OBJECT_NONE && point->previous.name.point >= r->first_pack) {
        point_chain_read(&r->chain, &point->previous, on_older_point);
    } else {
        start_streaming(r);
    }
}

static void on_older_point(struct point_chain *chain, struct point *point, int status)
{
    struct point_reader *r = container_of(chain, struct point_reader, chain);

    if (status != 0) {
        fail(r, status, chain->errmsg);
        return;
    }
    take_packs(r, point);
    point_free(point);
}

static void on_listed(struct point_chain *chain, int status)
{
    struct point_reader *r = container_of(chain, struct point_reader, chain);

    if (status != 0) {
        fail(r, status, chain->errmsg);
    } else {
        take_packs(r, r->point);
    }
}

void point_reader_want(struct point_reader *r, const struct point_row *row, void *group)
{
    assert(r->state == READER_PREPARING && group != NULL);
    r->groups[row - r->point->rows] = (struct wanted_group){.owner = group, .next = 1};
    if (row->first_pack != 0 && row->first_pack < r->first_pack) {
        r->first_pack = row->first_pack;
    }
}

void point_reader_skip_blocks(struct point_reader *r)
{
    r->footers_only = true;
}

static void on_point(struct source_read *read, int status)
{
    struct point_reader *r = container_of(read, struct point_reader, read);

    if (status == 0 && memcmp(read->point->self.footer_sha256, r->ref.footer_sha256, SHA256_SIZE) != 0) {
        status = ERR_CORRUPT;
        source_describe(r->source, &r->ref.name, "is damaged: it was replaced by another one", read->req.errmsg);
    }
    if (status != 0) {
        fail(r, status, read->req.errmsg);
        return;
    }
    buf_release(read->bytes);
    read->bytes = NULL;
    r->point = read->point;
    r->groups = calloc(r->point->n_rows + 1, sizeof *r->groups);
    status = r->groups == NULL ? ERR_NOMEM : r->ops->begin(r->data, r, r->point);
    if (status != 0) {
        fail(r, status, NULL);
    } else if (r->first_pack == UINT64_MAX) {
        start_streaming(r);
    } else {
        point_chain_list(&r->chain, r->source, r->first_pack, on_listed);
    }
}

struct point_reader *point_reader_open(struct source *source, struct buf_pool *pool, const struct object_ref *point,
                                       const struct point_reader_ops *ops, void *data)
{
    struct point_reader *r = calloc(1, sizeof *r);

    if (r == NULL) {
        return NULL;
    }
    r->source = source;
    r->pool = pool;
    r->ops = ops;
    r->data = data;
    r->ref = *point;
    r->first_pack = UINT64_MAX;
    list_init(&r->objects);
    list_init(&r->ranges);
    timer_init(&r->pump, pump);
    r->read.done = on_point;
    source_read_point(source, &r->read, &point->name, object_size(point));
    return r;
}

void point_reader_hold(struct point_reader *r, int64_t bytes)
{
    r->bytes += bytes;
    if (bytes < 0) {
        wake(r);
    }
}

void point_reader_close(struct point_reader *r)
{
    if (r == NULL) {
        return;
    }
    env_timer_stop(r->source->env, &r->pump);
    list_for_each_safe (link, &r->ranges) {
        range_free(r, list_entry(link, struct range, link));
    }
    list_for_each_safe (link, &r->objects) {
        object_dequeue(r, list_entry(link, struct object, link));
    }
    point_chain_close(&r->chain);
    source_cancel(&r->read);
    free(r->stack);
    free(r->groups);
    free(r);
}
