/* Loads one item of the segment cache: a ranged GET, then a check and decoding on a worker. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "raft/bucket/tier/segment_cache_internal.h"

#define PLACES (1 + SEGMENT_ORIGINS_MAX)
#define DAMAGED_READS 3     /* in a row, before the object is blamed and not the transfer */
#define UNREADABLE_MS 30000 /* any other failure but a missing key is reported when it has lasted so long */
#define WARN_EVERY_MS 10000
#define FOOTER_GROWTH 16                               /* a footer takes up to so many times its size to decode */
#define ENTRY_MEMORY_BYTES (sizeof(struct entry) + 24) /* with its pointer and the allocator's header */

struct item_load {
    struct cache_item *item;
    struct bucket_request request;
    size_t place;    /* as in struct cached_segment */
    size_t n_passed; /* places that have failed, or cannot have the segment */
    int failure;     /* the most telling one of those places */
    char failure_text[BUCKET_ERRMSG_SIZE];
    struct env_work work;
    struct buf *buf; /* the result, while a worker has it */
    struct cipher cipher;
    int error;
};

/* The buffer pool rounds sizes up to a power of two. */
static uint64_t buffer_bytes(uint32_t size)
{
    uint64_t bytes = 256;

    while (bytes < size) {
        bytes *= 2;
    }
    return bytes;
}

uint64_t item_load_bytes(const struct segment_ref *ref, const struct segment_block *block)
{
    if (block == NULL) {
        return sizeof(struct cache_item) + (uint64_t)ref->footer_size * FOOTER_GROWTH;
    }
    return sizeof(struct cache_item) + buffer_bytes(block->size) + block->batches * ENTRY_MEMORY_BYTES;
}

/* In the object. */
static uint64_t offset_of(const struct cache_item *item)
{
    return item_is_footer(item) ? item->segment->ref.footer_offset : item_block(item)->offset;
}

static void free_results(struct cache_item *item)
{
    while (item->batches.n > 0) {
        entry_release(item->batches.entries[--item->batches.n]);
    }
    free((void *)item->batches.entries);
    free(item->footer);
    item->batches.entries = NULL;
    item->footer = NULL;
}

void item_unload(struct cache_item *item)
{
    free_results(item);
    if (item->load != NULL) {
        bucket_cancel(&item->load->request);
        buf_release(item->load->buf);
        free(item->load);
        item->load = NULL;
    }
}

static bool means_damage(int error)
{
    return error == ERR_NOT_FOUND || error == ERR_TORN || error == ERR_CORRUPT || error == ERR_MALFORMED;
}

static void note_failure(struct cache_item *item, int error, const char *text)
{
    struct segment_cache *c = item->cache;
    struct env *env = c->params.env;
    bool is_damage = means_damage(error);
    char quoted[2 * BUCKET_ERRMSG_SIZE];

    item->damaged = is_damage ? item->damaged + 1 : 0;
    item->failing_ms = item->failures == 0 ? env_now_ms(env) : item->failing_ms;
    if (item->damaged == DAMAGED_READS ||
        (!is_damage && error != ERR_CONFIG && env_now_ms(env) - item->failing_ms >= UNREADABLE_MS)) {
        free(item->damage);
        item->damage = strdup(text);
    }
    if (item->damaged == DAMAGED_READS) {
        log_event(env->logger, LOG_ERROR, "tier_segment_damaged", "group=%" PRIu64 " text=%s", item->segment->key.group,
                  log_quote(quoted, sizeof quoted, text));
    } else if (env_now_ms(env) >= c->warn_after_ms) {
        c->warn_after_ms = env_now_ms(env) + WARN_EVERY_MS;
        log_event(env->logger, LOG_WARN, "tier_read_failed", "group=%" PRIu64 " text=%s", item->segment->key.group,
                  log_quote(quoted, sizeof quoted, text));
    }
}

static bool get_from_next_place(struct item_load *load);

/* The load fails when all places have. A place that could not be read may still have the object, so its error counts
 * for most, and a missing object for least. */
static void place_failed(struct item_load *load, int error, const char *text)
{
    struct cache_item *item = load->item;

    if (load->failure == 0 || load->failure == ERR_NOT_FOUND || !means_damage(error)) {
        load->failure = error;
        (void)snprintf(load->failure_text, sizeof load->failure_text, "%s", text);
    }
    free_results(item);
    buf_release(load->buf);
    load->buf = NULL;
    load->place = (load->place + 1) % PLACES;
    load->n_passed++;
    if (get_from_next_place(load)) {
        item->cache->borrowed_misses += error == ERR_NOT_FOUND;
        return;
    }
    note_failure(item, load->failure, load->failure_text);
    item->segment->place = 0;
    item_unload(item);
    item_loaded(item, false);
}

static int decode_block(const struct segment_block *block, const struct cipher *cipher, struct buf *buf,
                        struct segment_batches *out)
{
    int rv =
        cipher_is_on(cipher) ? segment_block_decrypt(block, cipher, buf->data) : segment_block_check(block, buf->data);
    uint32_t position = 0;
    struct entry entry;

    if (rv != 0) {
        return rv;
    }
    out->entries = (struct entry **)calloc(block->batches, sizeof(struct entry *));
    while (out->entries != NULL && segment_block_next(block, buf->data, &position, &entry)) {
        entry.buf = buf;
        out->entries[out->n] = entry_copy(&entry);
        if (out->entries[out->n] == NULL) {
            return entry_intact(&entry) ? ERR_NOMEM : ERR_CORRUPT;
        }
        out->n++;
    }
    return out->entries == NULL ? ERR_NOMEM : 0;
}

static void check(struct env_work *work)
{
    struct item_load *load = container_of(work, struct item_load, work);
    struct cache_item *item = load->item;

    load->error = item_is_footer(item) ? segment_footer_read(&item->segment->ref, load->buf->data, &item->footer)
                                       : decode_block(item_block(item), &load->cipher, load->buf, &item->batches);
}

static void checked(struct env_work *work)
{
    struct item_load *load = container_of(work, struct item_load, work);
    struct cache_item *item = load->item;
    struct segment_cache *c = item->cache;
    char text[BUCKET_ERRMSG_SIZE];

    c->checking--;
    if (c->stopped) {
        if (c->checking == 0 && c->idle != NULL) {
            c->idle(c->idle_data);
        }
        return;
    }
    if (load->error != 0) {
        c->stats.errors++;
        snprintf(text, sizeof text, "%s: the %s at byte %" PRIu64 ": %s", load->request.name,
                 item_is_footer(item) ? "footer" : "block", offset_of(item), err_text(load->error));
        place_failed(load, load->error, text);
        return;
    }
    item->segment->place = load->place;
    if (load->place == 0 || (load->failure != 0 && !means_damage(load->failure))) {
        c->first_place = load->place;
    }
    buf_release(load->buf);
    free(load);
    item->load = NULL;
    item_loaded(item, true);
}

static int compare_borrower(const void *group, const void *borrower)
{
    uint64_t a = *(const uint64_t *)group;
    uint64_t b = ((const struct segment_borrower *)borrower)->group;

    return (a > b) - (a < b);
}

/* The Raft group in whose folder @place may have the segment. 0: it cannot have it. */
static uint64_t group_at(const struct cache_item *item, size_t place)
{
    const struct segment_origins *origins = &item->cache->origins;
    uint64_t group = item->segment->key.group;

    if (place == 0) {
        return group;
    }
    if (origins->buckets[place - 1] == NULL || origins->n_borrowers == 0) {
        return 0;
    }
    const struct segment_borrower *borrower =
        bsearch(&group, origins->borrowers, origins->n_borrowers, sizeof *borrower, compare_borrower);
    return borrower != NULL ? borrower->origin_groups[place - 1] : 0;
}

static void got(struct bucket_request *request, int status);

/* Reads from load->place, or from the next one that may have the segment. False: all were tried. */
static bool get_from_next_place(struct item_load *load)
{
    const struct cache_item *item = load->item;
    const struct segment_cache *c = item->cache;
    char name[SEGMENT_NAME_SIZE];

    for (; load->n_passed < PLACES && group_at(item, load->place) == 0; load->n_passed++) {
        load->place = (load->place + 1) % PLACES;
    }
    if (load->n_passed == PLACES || c->bucket == NULL) {
        return false;
    }
    size_t place = load->place;
    segment_name_format(place == 0 ? &c->cluster : &c->origins.clusters[place - 1], group_at(item, place),
                        &item->segment->ref.name, name);
    bucket_get(place == 0 ? c->bucket : c->origins.buckets[place - 1], &load->request, name, offset_of(item),
               item_is_footer(item) ? item->segment->ref.footer_size : item_block(item)->size, got);
    return true;
}

static void got(struct bucket_request *request, int status)
{
    struct item_load *load = container_of(request, struct item_load, request);
    struct segment_cache *c = load->item->cache;
    char why[ERRMSG_SIZE];

    if (status != 0) {
        place_failed(load, status, request->errmsg);
        return;
    }
    load->buf = request->result;
    if (!item_is_footer(load->item) && encryption_is_on(&load->item->batches.footer->encryption)) {
        status = cipher_find(c->keyring, &load->item->batches.footer->encryption, &load->cipher, why);
    }
    if (status != 0) {
        char text[BUCKET_ERRMSG_SIZE];
        (void)snprintf(text, sizeof text, "%s: %s", request->name, why);
        c->stats.errors++;
        place_failed(load, status, text);
        return;
    }
    load->work = (struct env_work){.run = check, .done = checked};
    c->checking++;
    env_work(c->params.env, ENV_QUEUE_POOL, &load->work);
}

void segment_cache_use_keys(struct segment_cache *c, const struct keyring *keyring)
{
    c->keyring = keyring;
}

bool item_load(struct cache_item *item)
{
    item->load = item->cache->bucket == NULL ? NULL : calloc(1, sizeof *item->load);
    if (item->load == NULL) {
        return false;
    }
    item->load->item = item;
    item->load->place = item->segment->place != 0 ? item->segment->place : item->cache->first_place;
    return get_from_next_place(item->load);
}

bool item_load_cancel(struct cache_item *item)
{
    if (item->load->buf != NULL) {
        return false;
    }
    item_unload(item);
    return true;
}
