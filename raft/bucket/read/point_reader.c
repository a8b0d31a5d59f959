/* Three queues feed each other: references to objects, objects whose footers are being read, and ranges of blocks.
 * Callbacks only note their result; pump() moves everything on. */
#include "raft/bucket/read/point_reader.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "raft/bucket/read/folder_scan.h"
#include "raft/bucket/read/point_chain.h"

#define RANGE_BYTES (2u << 20)
#define GAP_BYTES (64u << 10) /* blocks of other groups that are read along, to save a request */
#define RANGES_MAX 64

struct wanted_group {
    void *owner;   /* NULL: not chosen */
    uint64_t next; /* the index of its next entry; 0: whichever follows its snapshot */
    uint64_t end;  /* the index of its last entry */
    size_t damage; /* how many damaged packs had been passed when it last got a block */
    bool is_cut;
};

struct object {
    struct source_read read; /* keeps the footer */
    struct point_reader *reader;
    struct list link;
    struct object_ref ref;
    enum { FOOTER_WANTED, FOOTER_READING, FOOTER_READ, FOOTER_DAMAGED } state;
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
    bool is_damaged;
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
    point_reader_cut_cb *cut;          /* NULL: damage is an error */
    struct object_name *damaged_packs; /* whose footers cannot be read, in the order of the chain */
    size_t n_damaged_packs;
    char damage[BUCKET_ERRMSG_SIZE];
    struct object_name damaged_point; /* the packs up to its number were found by @scan. Zeroed: the chain is intact */
    char chain_damage[BUCKET_ERRMSG_SIZE];
    struct folder_scan scan;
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

/* ---- damage ---- */

/* Whether the reading goes on after a read has ended with @status. Then @first keeps the first @errmsg. */
static bool tolerates(struct point_reader *r, int status, const char *errmsg, char first[BUCKET_ERRMSG_SIZE])
{
    char text[BUCKET_ERRMSG_SIZE];

    if (status != ERR_NOT_FOUND && status != ERR_CORRUPT) {
        fail(r, status, errmsg);
        return false;
    }
    if (r->cut == NULL) {
        (void)snprintf(text, sizeof text, "%.900s. Put it back, or restore what is intact with --skip-damaged", errmsg);
        fail(r, status, text);
        return false;
    }
    if (first[0] == '\0') {
        (void)snprintf(first, BUCKET_ERRMSG_SIZE, "%s", errmsg);
    }
    return true;
}

/* Such a pack may be a leftover of a failed point. Its entries are right (I11), but may overlap others or leave a gap.
 */
static bool is_unreferenced(const struct point_reader *r, const struct object_name *object)
{
    return object->kind == OBJECT_PACK && object->point <= r->damaged_point.point;
}

static uint64_t last_index(const struct point_reader *r, const struct wanted_group *group)
{
    return group->next == 0 ? r->point->rows[group - r->groups].copy.index : group->next - 1;
}

/* Later entries depend on the state that earlier ones have made, so nothing after the damage can be used. */
static void cut_group(struct point_reader *r, struct wanted_group *group, const struct object_name *object)
{
    if (group->owner == NULL || group->is_cut) {
        return;
    }
    group->is_cut = true;
    int rv = r->cut(r->data, group->owner, object->kind == OBJECT_FULL ? 0 : last_index(r, group), object);
    if (rv != 0) {
        char errmsg[BUCKET_ERRMSG_SIZE];
        source_describe(r->source, object,
                        "is missing or damaged, which it was not when the restore began. Put it back and resume the "
                        "restore, or cancel it and restore again",
                        errmsg);
        fail(r, rv, errmsg);
    }
}

/* Only its footer says which groups a pack has. So a group finds out by the gap in its entries. False: no damaged pack
 * explains the gap. */
static bool cut_at_gap(struct point_reader *r, struct wanted_group *group)
{
    uint64_t first_pack = r->point->rows[group - r->groups].first_pack;

    for (size_t i = group->damage; i < r->n_damaged_packs; i++) {
        if (r->damaged_packs[i].point >= first_pack) {
            cut_group(r, group, &r->damaged_packs[i]);
            return true;
        }
    }
    if (first_pack != 0 && r->damaged_point.point >= first_pack) { /* one of its packs is not in the listing */
        cut_group(r, group, &r->damaged_point);
    }
    return group->is_cut;
}

/* All blocks of earlier objects were delivered. */
static void pass_damaged(struct point_reader *r, const struct object_name *object)
{
    if (object->kind == OBJECT_FULL) {
        const struct point_row *row = point_row(r->point, object->group);
        if (row != NULL) {
            cut_group(r, &r->groups[row - r->point->rows], object);
        }
        return;
    }
    struct object_name *packs = realloc(r->damaged_packs, (r->n_damaged_packs + 1) * sizeof *packs);
    if (packs == NULL) {
        fail(r, ERR_NOMEM, NULL);
        return;
    }
    r->damaged_packs = packs;
    packs[r->n_damaged_packs++] = *object;
}

/* ---- blocks ---- */

/* NULL: nobody wants @block. */
static struct wanted_group *group_of(const struct object *o, const Cairn__Bucket__Block *block)
{
    const struct point_reader *r = o->reader;
    const struct point_row *row = point_row(r->point, block->group);
    struct wanted_group *group = row == NULL ? NULL : &r->groups[row - r->point->rows];

    if (group == NULL || group->owner == NULL || group->is_cut || r->footers_only) {
        return NULL;
    }
    /* Older packs may have the group too, from before its full copy. */
    bool superseded = o->ref.name.kind == OBJECT_PACK && (row->first_pack == 0 || o->ref.name.point < row->first_pack);
    return superseded || (o->ref.name.kind == OBJECT_PACK && block->first > group->end) ? NULL : group;
}

/* Shortens @info to the entries that @group needs next. Returns where they begin in @bytes; NULL: it has none. */
static const uint8_t *trim_block(const struct point_reader *r, const struct wanted_group *group,
                                 Cairn__Bucket__Block *info, const uint8_t *bytes)
{
    uint64_t first = last_index(r, group) + 1;
    uint64_t end = MIN(info->first + info->entries, group->end + 1);
    size_t begin = 0;
    size_t at = 0;

    if (info->first > first || end <= first) {
        return NULL;
    }
    for (uint64_t index = info->first; index < end; index++) {
        struct entry header;
        if (info->size - at < ENTRY_HEADER_SIZE || entry_decode_header(bytes + at, &header) != 0 ||
            header.length > info->size - at - ENTRY_HEADER_SIZE) {
            return NULL;
        }
        begin = index == first ? at : begin;
        at += ENTRY_HEADER_SIZE + header.length;
    }
    info->first = first;
    info->entries = (uint32_t)(end - first);
    info->size = (uint32_t)(at - begin);
    return bytes + begin;
}

static void deliver_block(struct range *range, const Cairn__Bucket__Block *info, struct wanted_group *group)
{
    const struct object *o = range->object;
    struct point_reader *r = o->reader;
    struct buf *buf = range->read.bytes;
    const uint8_t *bytes = buf->data + (info->offset - o->read.footer->blocks[range->first]->offset);
    struct point_reader_block block = {group->owner, info, buf, bytes, &o->ref.name};
    Cairn__Bucket__Block trimmed = *info;

    if (r->damaged_point.point != 0 && o->ref.name.kind == OBJECT_PACK &&
        (is_unreferenced(r, &o->ref.name) || info->first <= last_index(r, group) + 1)) {
        block.bytes = trim_block(r, group, &trimmed, bytes);
        block.info = info = &trimmed;
        if (block.bytes == NULL) {
            return;
        }
    }
    if (info->kind == BLOCK_STATE) {
        group->next = 0;
    } else if (info->kind == BLOCK_ENTRIES) {
        bool is_gap = (group->next != 0 || o->ref.name.kind == OBJECT_PACK) && info->first != last_index(r, group) + 1;
        if (is_gap) {
            if (!cut_at_gap(r, group)) {
                fail_object(r, ERR_CORRUPT, &o->ref.name, info->group, "its entries do not follow the earlier ones");
            }
            return;
        }
        group->next = info->first + info->entries;
    }
    group->damage = r->n_damaged_packs;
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
            if (group != NULL && range->is_damaged && is_unreferenced(r, &range->object->ref.name)) {
                pass_damaged(r, &range->object->ref.name);
            } else if (group != NULL && range->is_damaged) {
                cut_group(r, group, &range->object->ref.name);
            } else if (group != NULL) {
                deliver_block(range, info, group);
            }
        }
        delivered += range->size;
        range_free(r, range);
    }
}

static void on_range(struct source_read *read, int status);

/* Reads the blocks [@first, @end) of @o, and queues them in front of @before. */
static void range_add(struct object *o, size_t first, size_t end, struct list *before)
{
    Cairn__Bucket__Block *const *blocks = o->read.footer->blocks;
    struct point_reader *r = o->reader;
    struct range *range = calloc(1, sizeof *range);

    if (range == NULL) {
        fail(r, ERR_NOMEM, NULL);
        return;
    }
    range->first = first;
    range->end = end;
    range->size = blocks[end - 1]->offset + blocks[end - 1]->size - blocks[first]->offset;
    o->users++;
    range->object = o;
    range->read.done = on_range;
    list_push_back(before, &range->link);
    r->n_ranges++;
    r->bytes += range->size;
    source_read_blocks(r->source, &range->read, &o->ref.name, o->read.footer, first, end);
}

/* A damaged range is halved until the damaged blocks are found, so that the other groups keep theirs. */
static void on_range(struct source_read *read, int status)
{
    struct range *range = container_of(read, struct range, read);
    struct point_reader *r = range->object->reader;
    size_t middle = range->first + (range->end - range->first) / 2;

    range->ready = true;
    range->is_damaged = status != 0 && tolerates(r, status, read->req.errmsg, r->damage);
    if (range->is_damaged && middle > range->first) {
        range_add(range->object, range->first, middle, &range->link);
        range_add(range->object, middle, range->end, &range->link);
        range->end = range->first;
    }
    wake(r);
}

/* Reads from o->next_block on, which is wanted. */
static void start_range(struct point_reader *r, struct object *o)
{
    const Cairn__Bucket__Footer *footer = o->read.footer;
    Cairn__Bucket__Block *const *blocks = footer->blocks;
    size_t first = o->next_block;
    uint32_t size = blocks[first]->size;

    o->next_block++;
    for (size_t i = first + 1; i < footer->n_blocks; i++) {
        uint32_t distance = blocks[i]->offset - blocks[first]->offset;
        if (distance - size > GAP_BYTES || distance + blocks[i]->size > RANGE_BYTES) {
            break;
        }
        if (group_of(o, blocks[i]) != NULL) {
            o->next_block = i + 1;
            size = distance + blocks[i]->size;
        }
    }
    range_add(o, first, o->next_block, &r->ranges);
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
    bool is_damaged = status != 0 && tolerates(o->reader, status, read->req.errmsg, o->reader->damage);

    o->state = is_damaged ? FOOTER_DAMAGED : FOOTER_READ;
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
        if (o->state == FOOTER_DAMAGED && r->n_ranges == 0 && r->status == 0) {
            pass_damaged(r, &o->ref.name);
            object_dequeue(r, o);
            continue;
        }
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
        struct wanted_group *group = &r->groups[i];
        if (group->owner != NULL && !group->is_cut && last_index(r, group) != group->end && !cut_at_gap(r, group)) {
            fail_object(r, ERR_CORRUPT, &r->ref.name, r->point->rows[i].group,
                        "its packs do not end at the point's index");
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
        if (r->groups[i].owner != NULL && r->groups[i].next == 1 &&
            r->point->rows[i].copy.last_part.name.kind != OBJECT_NONE) {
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

static void on_packs_scanned(struct folder_scan *scan, int status, const char *errmsg)
{
    struct point_reader *r = container_of(scan, struct point_reader, scan);

    if (status != 0) {
        fail(r, status, errmsg);
        return;
    }
    for (size_t i = scan->n_objects; i-- > 0;) {
        if (scan->objects[i].is_intact) {
            push(r, &scan->objects[i].pack);
        }
    }
    folder_scan_close(scan);
    start_streaming(r);
}

static void on_older_point(struct point_chain *chain, struct point *point, int status)
{
    struct point_reader *r = container_of(chain, struct point_reader, chain);

    if (status != 0) {
        if (tolerates(r, status, chain->errmsg, r->chain_damage)) {
            r->damaged_point = chain->wanted.name;
            r->scan.first = r->first_pack;
            r->scan.last = r->damaged_point.point;
            r->scan.done = on_packs_scanned;
            folder_scan_start(&r->scan, r->source);
        }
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
    r->groups[row - r->point->rows] = (struct wanted_group){.owner = group, .next = 1, .end = row->index};
    if (row->first_pack != 0 && row->first_pack < r->first_pack) {
        r->first_pack = row->first_pack;
    }
}

void point_reader_skip_blocks(struct point_reader *r)
{
    r->footers_only = true;
}

void point_reader_end_at(struct point_reader *r, const struct point_row *row, uint64_t index)
{
    assert(r->state == READER_PREPARING && r->groups[row - r->point->rows].owner != NULL);
    r->groups[row - r->point->rows].end = index;
}

void point_reader_skip_copy(struct point_reader *r, const struct point_row *row)
{
    assert(r->state == READER_PREPARING && r->groups[row - r->point->rows].owner != NULL);
    r->groups[row - r->point->rows].next = row->copy.index + 1;
}

void point_reader_skip_damage(struct point_reader *r, point_reader_cut_cb *cut)
{
    r->cut = cut;
}

const char *point_reader_damage(const struct point_reader *r)
{
    return r->damage;
}

const char *point_reader_chain_damage(const struct point_reader *r)
{
    return r->chain_damage;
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

struct point *point_reader_take_point(struct point_reader *r)
{
    struct point *point = r->read.point;

    r->read.point = NULL;
    return point;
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
    folder_scan_close(&r->scan);
    source_cancel(&r->read);
    free(r->damaged_packs);
    free(r->stack);
    free(r->groups);
    free(r);
}
