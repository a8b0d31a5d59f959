#include "raft/bucket/read/point_chain.h"

#include <stdlib.h>
#include <sys/param.h>

#define TAIL_BYTES (16u << 10) /* enough for the footer of a point with 200 packs */

/* ---- the listing ---- */

static bool add_listed(struct point_chain *chain, const struct object_name *name, uint64_t size)
{
    if (chain->n_listed == chain->capacity) {
        size_t capacity = 2 * chain->capacity + 64;
        struct listed_point *listed = realloc(chain->listed, capacity * sizeof *listed);
        if (listed == NULL) {
            return false;
        }
        chain->listed = listed;
        chain->capacity = capacity;
    }
    chain->listed[chain->n_listed++] = (struct listed_point){*name, size};
    return true;
}

static void on_page(struct source_read *read, int status)
{
    struct point_chain *chain = container_of(read, struct point_chain, read);
    const struct bucket_request *page = &read->req;

    chain->errmsg = page->errmsg;
    for (size_t i = 0; i < page->n_objects && status == 0; i++) {
        struct object_name name;
        struct uuid cluster;
        if (object_name_parse(page->objects[i].name, &cluster, &name) && name.kind == OBJECT_POINT &&
            !add_listed(chain, &name, page->objects[i].size)) {
            status = ERR_NOMEM;
            chain->errmsg = err_text(status);
        }
    }
    if (status == 0 && page->more) {
        source_list(chain->source, read, page->name, page->objects[page->n_objects - 1].name, false);
    } else {
        chain->listed_cb(chain, status);
    }
}

void point_chain_list(struct point_chain *chain, struct source *source, uint64_t first,
                      void (*done)(struct point_chain *chain, int status))
{
    struct object_name before = {.kind = OBJECT_POINT, .point = first - 1, .id = UINT64_MAX};
    char folder[OBJECT_NAME_SIZE];
    char after[OBJECT_NAME_SIZE] = "";

    chain->source = source;
    chain->listed_cb = done;
    chain->n_listed = 0;
    chain->read.done = on_page;
    if (first > 1) {
        object_name_format(&source->cluster, &before, after);
    }
    source_list(source, &chain->read, object_folder_format(&source->cluster, OBJECT_POINT, folder), after, false);
}

/* ---- the chain ---- */

/* Frees @footer. */
static void deliver(struct point_chain *chain, Cairn__Bucket__Footer *footer)
{
    struct point *point;
    int status = point_from_footer(&chain->wanted, footer, &point);

    object_footer_free(footer);
    chain->errmsg = err_text(status);
    chain->point_cb(chain, point, status);
}

static void on_footer(struct source_read *read, int status)
{
    struct point_chain *chain = container_of(read, struct point_chain, read);
    Cairn__Bucket__Footer *footer = read->footer;

    read->footer = NULL;
    chain->errmsg = read->req.errmsg;
    if (status == 0) {
        deliver(chain, footer);
    } else {
        chain->point_cb(chain, NULL, status);
    }
}

static struct point_chain_tail *tail_at(struct point_chain *chain, size_t position)
{
    return &chain->tails[position % SOURCE_CONCURRENCY];
}

/* NULL: the tail does not have the wanted footer, intact. */
static Cairn__Bucket__Footer *footer_in(const struct point_chain *chain, const struct point_chain_tail *tail)
{
    uint64_t size = chain->listed[tail->position - 1].size;
    uint64_t begin = size - MIN(size, TAIL_BYTES);
    const struct object_ref *ref = &chain->wanted;
    Cairn__Bucket__Footer *footer = NULL;

    if (tail->read.bytes == NULL || size != object_size(ref) || ref->footer_offset < begin ||
        object_footer_read(&chain->source->cluster, ref, tail->read.bytes->data + (ref->footer_offset - begin),
                           &footer) != 0) {
        return NULL;
    }
    return footer;
}

static void on_step(struct timer *timer)
{
    struct point_chain *chain = container_of(timer, struct point_chain, step);
    Cairn__Bucket__Footer *footer = chain->position == 0 ? NULL : footer_in(chain, tail_at(chain, chain->position));

    chain->position = 0;
    if (footer == NULL) {
        chain->read.done = on_footer;
        source_read_footer(chain->source, &chain->read, &chain->wanted);
        return;
    }
    deliver(chain, footer);
}

static void on_tail(struct source_read *read, int status)
{
    struct point_chain_tail *tail = container_of(read, struct point_chain_tail, read);
    struct point_chain *chain = tail->chain;

    tail->pending = false;
    if (tail->position == chain->position) {
        env_timer_start(chain->source->env, &chain->step, 0);
    }
}

static void fetch_ahead(struct point_chain *chain)
{
    for (size_t i = 0; i < SOURCE_CONCURRENCY && i < chain->position; i++) {
        size_t position = chain->position - i;
        struct point_chain_tail *tail = tail_at(chain, position);
        const struct listed_point *listed = &chain->listed[position - 1];
        if (tail->position != position) {
            tail->chain = chain;
            tail->position = position;
            tail->pending = true;
            tail->read.done = on_tail;
            source_read_tail(chain->source, &tail->read, &listed->name, listed->size, MIN(listed->size, TAIL_BYTES));
        }
    }
}

static int compare_listed(const void *name, const void *listed)
{
    return object_name_compare(name, &((const struct listed_point *)listed)->name);
}

const struct listed_point *point_chain_find(const struct point_chain *chain, const struct object_name *name)
{
    return chain->n_listed == 0 ? NULL
                                : bsearch(name, chain->listed, chain->n_listed, sizeof *chain->listed, compare_listed);
}

void point_chain_read(struct point_chain *chain, const struct object_ref *ref,
                      void (*done)(struct point_chain *chain, struct point *point, int status))
{
    const struct listed_point *found = point_chain_find(chain, &ref->name);

    chain->wanted = *ref;
    chain->point_cb = done;
    chain->position = found == NULL ? 0 : (size_t)(found - chain->listed) + 1;
    timer_init(&chain->step, on_step);
    fetch_ahead(chain);
    if (found == NULL || !tail_at(chain, chain->position)->pending) {
        env_timer_start(chain->source->env, &chain->step, 0);
    }
}

void point_chain_close(struct point_chain *chain)
{
    if (chain->source == NULL) {
        return;
    }
    env_timer_stop(chain->source->env, &chain->step);
    source_cancel(&chain->read);
    for (size_t i = 0; i < SOURCE_CONCURRENCY; i++) {
        source_cancel(&chain->tails[i].read);
        chain->tails[i].position = 0;
    }
    free(chain->listed);
    chain->listed = NULL;
    chain->n_listed = chain->capacity = 0;
}
