/* Read-ahead for consumers of old entries. While a consumer processes one response, a worker reads and checks the
 * entries of its next one. They wait here, outside the cache, which holds only the newest entries of each group. */
#include <stdlib.h>
#include <string.h>

#include "raft/wal/wal_internal.h"

struct wal_prefetch {
    struct list link;        /* in wal.prefetches, oldest first */
    struct wal_group *group; /* NULL: its entries were replaced while the worker read them */
    uint64_t first;
    uint32_t n;
    struct entry **entries;  /* NULL: the worker is still reading */
    struct wal_read *waiter; /* the read that came for them in the meantime */
    uint64_t bytes;
    uint64_t started_ms;
};

static void prefetch_free(struct wal *wal, struct wal_prefetch *p)
{
    for (uint32_t i = 0; p->entries != NULL && i < p->n; i++) {
        entry_release(p->entries[i]);
    }
    list_remove(&p->link);
    assert(wal->n_prefetches > 0 && wal->prefetch_bytes >= p->bytes);
    wal->n_prefetches--;
    wal->prefetch_bytes -= p->bytes;
    free((void *)p->entries);
    free(p);
}

static struct wal_prefetch *prefetch_find(struct wal *wal, const struct wal_group *g, uint64_t first)
{
    list_for_each (at, &wal->prefetches) {
        struct wal_prefetch *p = list_entry(at, struct wal_prefetch, link);
        if (p->group == g && p->first == first) {
            return p;
        }
    }
    return NULL;
}

/* Move as many entries to @read as it asks for. The rest stays for the next read. False: out of memory. */
static bool hand_over(struct wal *wal, struct wal_prefetch *p, struct wal_read *read)
{
    uint64_t bytes = p->entries[0]->length;
    uint32_t n = 1;

    while (n < p->n && n < read->n_max && bytes + p->entries[n]->length <= read->bytes_max) {
        bytes += p->entries[n++]->length;
    }
    read->entries = (struct entry **)malloc(n * sizeof(struct entry *));
    if (read->entries == NULL) {
        return false;
    }
    read->n = n;
    p->first += n;
    p->n -= n;
    memcpy((void *)read->entries, (void *)p->entries, n * sizeof(struct entry *));
    memmove((void *)p->entries, (void *)(p->entries + n), p->n * sizeof(struct entry *));
    wal->stats.prefetch_hits++;
    return true;
}

static void prefetch_done(struct wal_read_job *job)
{
    struct wal *wal = job->job.wal;
    struct wal_prefetch *p = job->data;
    struct wal_read *read = p->waiter;
    bool replaced = p->group == NULL;
    bool served = false;

    p->waiter = NULL;
    if (job->status == 0 && !replaced) {
        p->entries = job->entries;
        job->entries = NULL;
        served = read != NULL && hand_over(wal, p, read);
    }
    if (p->entries == NULL || p->n == 0) {
        prefetch_free(wal, p);
    }
    if (read == NULL) {
        return;
    }
    /* The error may concern an entry that the waiter did not ask for, so it reads for itself. */
    if (served || replaced || wal_read(wal, read)) {
        read->done(read, replaced ? ERR_NOT_FOUND : 0);
    }
}

/* Read-ahead only uses memory that nobody else needs. */
static bool has_room(struct wal *wal, uint64_t bytes)
{
    uint64_t total = wal->prefetch_bytes + bytes;

    return wal->n_prefetches < WAL_PREFETCHES_MAX && total <= WAL_PREFETCH_BYTES_MAX &&
           total <= wal->params.cache_max_bytes && total <= buf_pool_room(wal->params.pool) / 4;
}

/* With small batches, each read needs another page of the index. Errors: ERR_NOMEM. */
static int load_page(struct wal_group *g, uint64_t index)
{
    const struct wal_item *item = wal_index_at(&g->index, index);

    return item != NULL && item->file == WAL_AT_PAGE ? wal_page_load(g, index, NULL, NULL) : 0;
}

void wal_prefetch_start(struct wal *wal, struct wal_group *g, uint64_t first, const struct wal_read *read)
{
    struct wal_read_job *job;
    uint64_t bytes;

    if (!read->read_ahead || wal->closing || first < g->index.first || prefetch_find(wal, g, first) != NULL) {
        return;
    }
    uint32_t n = wal_read_extent(g, first, read->n_max, read->bytes_max, &bytes);
    int rv = load_page(g, first + n);
    if (rv != 0 || n == 0 || !has_room(wal, bytes)) {
        return;
    }
    struct wal_prefetch *p = malloc(sizeof *p);
    if (p == NULL || wal_read_job_new(wal, g, first, n, &job) != 0) {
        free(p);
        return;
    }
    *p = (struct wal_prefetch){.group = g, .first = first, .n = n, .bytes = bytes, .started_ms = env_now_ms(wal->env)};
    list_push_back(&wal->prefetches, &p->link);
    wal->n_prefetches++;
    wal->prefetch_bytes += bytes;
    job->data = p;
    job->done = prefetch_done;
    wal_read_job_start_for(job, g, read);
}

enum wal_prefetched wal_prefetch_take(struct wal *wal, struct wal_group *g, struct wal_read *read)
{
    struct wal_prefetch *p = prefetch_find(wal, g, read->first);

    if (p == NULL || p->waiter != NULL) {
        return WAL_PREFETCH_MISS;
    }
    uint64_t next = p->first + p->n;
    if (p->entries == NULL) {
        p->waiter = read;
        wal_prefetch_start(wal, g, next, read);
        return WAL_PREFETCH_WAIT;
    }
    if (!hand_over(wal, p, read)) {
        return WAL_PREFETCH_MISS;
    }
    if (p->n == 0) {
        prefetch_free(wal, p);
    }
    wal_prefetch_start(wal, g, next, read);
    return WAL_PREFETCH_HIT;
}

void wal_prefetch_forget(struct wal *wal, const struct wal_group *g)
{
    list_for_each_safe (at, &wal->prefetches) {
        struct wal_prefetch *p = list_entry(at, struct wal_prefetch, link);
        if (p->group == g && p->entries == NULL) {
            p->group = NULL;
        } else if (p->group == g) {
            prefetch_free(wal, p);
        }
    }
}

void wal_prefetch_expire(struct wal *wal, uint64_t age_ms)
{
    list_for_each_safe (at, &wal->prefetches) {
        struct wal_prefetch *p = list_entry(at, struct wal_prefetch, link);
        if (p->entries != NULL && env_now_ms(wal->env) - p->started_ms >= age_ms) {
            prefetch_free(wal, p);
        }
    }
}

void wal_prefetch_free_all(struct wal *wal)
{
    list_for_each_safe (at, &wal->prefetches) {
        prefetch_free(wal, list_entry(at, struct wal_prefetch, link));
    }
}
