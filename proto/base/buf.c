#include "proto/base/buf.h"

#include <assert.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <unistd.h>

#define CLASS_MIN_BITS 8                                  /* the smallest class: 256 bytes */
#define CLASS_MAX_BITS 25                                 /* the largest: 32 MiB, a full entry with its frame */
#define SIZES (CLASS_MAX_BITS - CLASS_MIN_BITS + 1)
#define CLASS_COUNT (2 * SIZES) /* free lists: for each size an ordinary one, and then for each one for direct I/O */
#define CLASS_NONE UINT16_MAX
#define HUGE_PAGE_BYTES ((size_t)2 << 20)
#define MAPPED_MIN_BYTES ((size_t)128 << 10) /* smaller buffers have few pages anyway */
#define BUF_HEADER_SIZE ((sizeof(struct buf) + 15) & ~(size_t)15) /* keeps @data aligned as malloc does */

#if defined(__SANITIZE_ADDRESS__)
#define MAPS_BUFFERS false /* it checks only what malloc() has given out */
#elif defined(__has_feature)
#define MAPS_BUFFERS (!__has_feature(address_sanitizer))
#else
#define MAPS_BUFFERS true
#endif

/* One of the few locks outside node/shard and raft/env. Receive buffers are filled on one thread and may be released on
 * another (the writer thread, read workers). The lock is held for only a few instructions per buffer. */
struct buf_pool {
    pthread_mutex_t lock;
    bool closed;           /* the owner has freed the pool; the last released buffer frees its memory */
    size_t keep_max_bytes; /* of capacity in the free lists */
    size_t short_bytes; /* 0: no limit */
    size_t bytes_kept;
    size_t bytes_unneeded; /* the least that was kept since the last trim */
    _Atomic size_t bytes_out; /* changed under the lock, read without it */
    size_t bufs_out;
    struct buf *free_lists[CLASS_COUNT];
};

struct buf_pool *buf_pool_new(size_t keep_max_bytes)
{
    struct buf_pool *pool = calloc(1, sizeof(*pool));

    if (pool == NULL) {
        return NULL;
    }
    pool->keep_max_bytes = keep_max_bytes;
    if (pthread_mutex_init(&pool->lock, NULL) != 0) {
        free(pool);
        return NULL;
    }
    return pool;
}

static void pool_destroy(struct buf_pool *pool)
{
    pthread_mutex_destroy(&pool->lock);
    free(pool);
}

static void buf_free(struct buf *buf)
{
    if (buf->mapped) {
        (void)munmap(buf->data, buf->capacity);
    }
    free(buf);
}

static void free_list(struct buf *buf)
{
    while (buf != NULL) {
        struct buf *next = buf->next;
        buf_free(buf);
        buf = next;
    }
}

void buf_pool_free(struct buf_pool *pool)
{
    bool last;

    if (pool == NULL) {
        return;
    }
    pthread_mutex_lock(&pool->lock);
    assert(!pool->closed);
    pool->closed = true;
    for (unsigned i = 0; i < CLASS_COUNT; i++) {
        free_list(pool->free_lists[i]);
        pool->free_lists[i] = NULL;
    }
    pool->bytes_kept = 0;
    last = pool->bufs_out == 0;
    pthread_mutex_unlock(&pool->lock);
    if (last) {
        pool_destroy(pool);
    }
}

size_t buf_pool_bytes_out(struct buf_pool *pool)
{
    return atomic_load_explicit(&pool->bytes_out, memory_order_relaxed);
}

void buf_pool_set_short(struct buf_pool *pool, size_t bytes)
{
    pool->short_bytes = bytes;
}

bool buf_pool_is_short(struct buf_pool *pool)
{
    return pool != NULL && pool->short_bytes != 0 && buf_pool_bytes_out(pool) > pool->short_bytes;
}

bool buf_pool_is_short_by(struct buf_pool *pool, unsigned part)
{
    return buf_pool_is_short(pool) && buf_pool_bytes_out(pool) > pool->short_bytes + pool->short_bytes / part;
}

size_t buf_pool_limit(const struct buf_pool *pool)
{
    return pool == NULL || pool->short_bytes == 0 ? SIZE_MAX : pool->short_bytes;
}

size_t buf_pool_room(struct buf_pool *pool)
{
    size_t out = pool == NULL || pool->short_bytes == 0 ? 0 : buf_pool_bytes_out(pool);

    return out == 0 ? SIZE_MAX : out < pool->short_bytes ? pool->short_bytes - out : 0;
}

size_t buf_pool_bytes_unneeded(struct buf_pool *pool)
{
    pthread_mutex_lock(&pool->lock);
    size_t bytes = pool->bytes_unneeded;
    pthread_mutex_unlock(&pool->lock);
    return bytes;
}

static uint8_t *align_up(uint8_t *p, size_t alignment)
{
    return p + (-(uintptr_t)p & (alignment - 1));
}

/* malloc would give the pages of many buffers back at once, and hold up all threads that allocate meanwhile. */
static void drop_pages(struct buf *buf)
{
    size_t page_bytes = (size_t)sysconf(_SC_PAGESIZE);

    if (buf->capacity >= 4 * page_bytes) {
        (void)madvise(align_up(buf->data, page_bytes), buf->capacity - page_bytes, MADV_DONTNEED);
    }
}

size_t buf_pool_trim(struct buf_pool *pool)
{
    struct buf *freed = NULL;
    size_t bytes = 0;

    pthread_mutex_lock(&pool->lock);
    for (unsigned i = CLASS_COUNT; i-- > 0;) {
        struct buf *buf;
        while ((buf = pool->free_lists[i]) != NULL && bytes + buf->capacity <= pool->bytes_unneeded) {
            pool->free_lists[i] = buf->next;
            buf->next = freed;
            freed = buf;
            bytes += buf->capacity;
        }
    }
    pool->bytes_kept -= bytes;
    pool->bytes_unneeded = pool->bytes_kept;
    pthread_mutex_unlock(&pool->lock);
    for (struct buf *buf = freed; buf != NULL; buf = buf->next) {
        drop_pages(buf);
    }
    free_list(freed);
    return bytes;
}

/* Remove buffers from the free lists, the largest first, until at most @keep bytes are left. Returns them as a list,
 * to be freed without the lock. */
static struct buf *take_kept(struct buf_pool *pool, size_t keep)
{
    struct buf *taken = NULL;

    for (unsigned i = CLASS_COUNT; i-- > 0 && pool->bytes_kept > keep;) {
        struct buf *buf;
        while (pool->bytes_kept > keep && (buf = pool->free_lists[i]) != NULL) {
            pool->free_lists[i] = buf->next;
            buf->next = taken;
            taken = buf;
            pool->bytes_kept -= buf->capacity;
        }
    }
    pool->bytes_unneeded = MIN(pool->bytes_unneeded, pool->bytes_kept);
    return taken;
}

/* Buffers in the free lists take memory too, so they get only what those in use leave of the limit. */
static size_t keep_limit(struct buf_pool *pool)
{
    return MIN(pool->keep_max_bytes, buf_pool_room(pool));
}

static uint32_t class_of(size_t size)
{
    unsigned bits;

    if (size <= (size_t)1 << CLASS_MIN_BITS) {
        return 0;
    }
    if (size > (size_t)1 << CLASS_MAX_BITS) {
        return CLASS_NONE;
    }
    bits = 64u - (unsigned)__builtin_clzll((unsigned long long)size - 1);
    return bits - CLASS_MIN_BITS;
}

static struct buf *buf_init(struct buf *buf, uint8_t *data, size_t capacity, uint32_t size_class)
{
    *buf = (struct buf){.refs = 1, .size_class = (uint16_t)size_class, .capacity = capacity, .data = data};
    return buf;
}

/* @alignment: 1 for that of malloc(). */
static struct buf *buf_malloc(size_t capacity, uint32_t size_class, size_t alignment)
{
    if (capacity > SIZE_MAX - BUF_HEADER_SIZE - alignment) {
        return NULL;
    }
    uint8_t *memory = malloc(BUF_HEADER_SIZE + capacity + alignment - 1);
    if (memory == NULL) {
        return NULL;
    }
    return buf_init((void *)memory, align_up(memory + BUF_HEADER_SIZE, alignment), capacity, size_class);
}

/* Whole huge pages. Without them, the system gives small ones. NULL: out of memory. */
static uint8_t *map_huge_pages(size_t size)
{
    uint8_t *map = mmap(NULL, size + HUGE_PAGE_BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (map == MAP_FAILED) {
        return NULL;
    }
    uint8_t *begin = align_up(map, HUGE_PAGE_BYTES);
    if (begin > map) {
        (void)munmap(map, (size_t)(begin - map));
    }
    (void)munmap(begin + size, HUGE_PAGE_BYTES - (size_t)(begin - map));
    (void)madvise(begin, size, MADV_HUGEPAGE);
    return begin;
}

/* A list of buffers that fill whole huge pages. Each can be unmapped alone. NULL: out of memory. */
static struct buf *buf_map(size_t capacity, uint32_t size_class)
{
    size_t size = MAX(capacity, HUGE_PAGE_BYTES);
    uint8_t *map = map_huge_pages(size);
    struct buf *first = NULL;

    for (size_t at = 0; map != NULL && at < size; at += capacity) {
        struct buf *buf = malloc(sizeof *buf);
        if (buf == NULL) {
            (void)munmap(map + at, size - at);
            break;
        }
        buf_init(buf, map + at, capacity, size_class)->mapped = true;
        buf->next = first;
        first = buf;
    }
    return first;
}

/* As many as buf_map() makes, so that the pool's figures, and with them a simulation, are the same in every build. */
static struct buf *buf_malloc_list(size_t capacity, uint32_t size_class)
{
    struct buf *first = NULL;

    for (size_t at = 0; at < MAX(capacity, HUGE_PAGE_BYTES); at += capacity) {
        struct buf *buf = buf_malloc(capacity, size_class, BUF_DIRECT_ALIGN);
        if (buf == NULL) {
            break;
        }
        buf->next = first;
        first = buf;
    }
    return first;
}

/* A list of one or more new buffers. The others are kept, so a huge page is cut only if the pool may keep them. */
static struct buf *buf_make(struct buf_pool *pool, size_t capacity, uint32_t size_class, bool direct)
{
    bool whole = capacity % HUGE_PAGE_BYTES == 0;
    bool cut = pool != NULL && size_class != CLASS_NONE && keep_limit(pool) >= 2 * HUGE_PAGE_BYTES;

    if (direct && capacity >= MAPPED_MIN_BYTES && (whole || cut)) {
        return MAPS_BUFFERS ? buf_map(capacity, size_class) : buf_malloc_list(capacity, size_class);
    }
    return buf_malloc(capacity, size_class, direct ? BUF_DIRECT_ALIGN : 1);
}

static void pool_count_out(struct buf_pool *pool, struct buf *buf)
{
    buf->pool = pool;
    atomic_store_explicit(&pool->bytes_out, buf_pool_bytes_out(pool) + buf->capacity, memory_order_relaxed);
    pool->bufs_out++;
}

static void pool_keep(struct buf_pool *pool, struct buf *buf)
{
    buf->next = pool->free_lists[buf->size_class];
    pool->free_lists[buf->size_class] = buf;
    pool->bytes_kept += buf->capacity;
}

static struct buf *pool_take(struct buf_pool *pool, size_t size, bool direct)
{
    uint32_t size_class;
    struct buf *buf = NULL;

    if (pool == NULL) {
        return buf_make(NULL, size, CLASS_NONE, direct);
    }

    size_class = class_of(size);
    if (size_class != CLASS_NONE) {
        size = (size_t)1 << (size_class + CLASS_MIN_BITS);
        size_class += direct ? SIZES : 0;
    }
    pthread_mutex_lock(&pool->lock);
    assert(!pool->closed);
    if (size_class != CLASS_NONE && pool->free_lists[size_class] != NULL) {
        buf = pool->free_lists[size_class];
        pool->free_lists[size_class] = buf->next;
        pool->bytes_kept -= buf->capacity;
        if (pool->bytes_kept < pool->bytes_unneeded) {
            pool->bytes_unneeded = pool->bytes_kept;
        }
        buf->next = NULL;
        atomic_store_explicit(&buf->refs, 1, memory_order_relaxed);
        pool_count_out(pool, buf);
    }
    pthread_mutex_unlock(&pool->lock);
    if (buf != NULL) {
        return buf;
    }

    /* No buffer to reuse. malloc may map new pages, so call it without the lock. */
    buf = buf_make(pool, size, size_class, direct);
    if (buf == NULL) {
        return NULL;
    }
    pthread_mutex_lock(&pool->lock);
    pool_count_out(pool, buf);
    /* First, so that the new buffers do not go at once, which would split their huge page. */
    size_t limit = keep_limit(pool);
    struct buf *surplus = take_kept(pool, buf->next != NULL ? limit - MIN(limit, HUGE_PAGE_BYTES) : limit);
    while (buf->next != NULL) {
        struct buf *other = buf->next;
        buf->next = other->next;
        pool_keep(pool, other);
    }
    pthread_mutex_unlock(&pool->lock);
    free_list(surplus);
    return buf;
}

struct buf *buf_new(struct buf_pool *pool, size_t size)
{
    return pool_take(pool, size, false);
}

struct buf *buf_new_direct(struct buf_pool *pool, size_t size)
{
    return pool_take(pool, size, true);
}

struct buf *buf_acquire(struct buf *buf)
{
    uint32_t before = atomic_fetch_add_explicit(&buf->refs, 1, memory_order_relaxed);

    assert(before > 0 && before < UINT32_MAX);
    (void)before;
    return buf;
}

/* Returns true if @buf is now in a free list, false if the caller must free it. */
static bool pool_take_back(struct buf_pool *pool, struct buf *buf)
{
    bool kept = false;
    bool last;

    pthread_mutex_lock(&pool->lock);
    assert(pool->bufs_out > 0 && buf_pool_bytes_out(pool) >= buf->capacity);
    atomic_store_explicit(&pool->bytes_out, buf_pool_bytes_out(pool) - buf->capacity, memory_order_relaxed);
    pool->bufs_out--;
    if (!pool->closed && buf->size_class != CLASS_NONE && pool->bytes_kept + buf->capacity <= keep_limit(pool)) {
        pool_keep(pool, buf);
        kept = true;
    }
    last = pool->closed && pool->bufs_out == 0;
    pthread_mutex_unlock(&pool->lock);
    if (last) {
        pool_destroy(pool);
    }
    return kept;
}

void buf_release(struct buf *buf)
{
    uint32_t before;

    if (buf == NULL) {
        return;
    }
    /* acq_rel: other threads' accesses to the bytes happen before the buffer is reused */
    before = atomic_fetch_sub_explicit(&buf->refs, 1, memory_order_acq_rel);
    assert(before > 0);
    if (before != 1) {
        return;
    }
    if (buf->pool != NULL && pool_take_back(buf->pool, buf)) {
        return;
    }
    buf_free(buf);
}
