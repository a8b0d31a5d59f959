/* Finds the live entries of files, group by group. Files do not know their entries, but each page of the index knows
 * between which files its entries lie. */
#include "raft/wal/wal_internal.h"

static bool wants_page(const struct wal *wal, const struct wal_page *page)
{
    return page->file_min <= wal->carry.file_max && page->file_max >= wal->carry.file_min;
}

static bool wants(const struct wal *wal, const struct wal_item *item)
{
    return item->file < WAL_AT_PAGE && wal->slots[item->file]->carrying;
}

/* Go on in a page that is in memory, up to entry @last. Returns how many wanted entries stand before walk->index. */
static uint32_t search_page(struct wal *wal, struct wal_walk *walk, const struct wal_group *g, uint64_t last)
{
    uint64_t bytes_max = walk->step_bytes != 0 ? walk->step_bytes : WAL_CARRY_BYTES;
    uint64_t bytes = 0;
    uint32_t n = 0;

    for (; walk->index <= last && walk->index <= g->index.last; walk->index++) {
        const struct wal_item *item = wal_index_at(&g->index, walk->index);
        bool wanted = wants(wal, item);
        if (n > 0 && (!wanted || n == WAL_CARRY_ENTRIES || bytes + item->length > bytes_max)) {
            break;
        }
        bytes += wanted ? item->length : 0;
        n += wanted;
    }
    return n;
}

struct wal_group *wal_walk_group(struct wal *wal, const struct wal_walk *walk)
{
    return walk->index == 0 ? NULL : wal_group_find(wal, walk->group);
}

bool wal_walk_next(struct wal *wal, struct wal_walk *walk, struct wal_group **out, uint64_t *first, uint32_t *n)
{
    struct wal_group *g = wal_walk_group(wal, walk);
    uint64_t looked = 0;

    if (g == NULL && !walk->done) { /* it begins; or its group was deleted, and it begins again */
        g = wal->groups;
        walk->index = 0;
    }
    for (; g != NULL; g = g->hh.next, walk->index = 0) {
        walk->group = g->group;
        walk->index = walk->index > g->index.first ? walk->index : g->index.first;
        while (walk->index <= g->index.last) {
            const struct wal_page *page = *wal_index_page(&g->index, walk->index);
            uint64_t begin = walk->index;
            if (++looked > WAL_CARRY_SCAN_MAX) {
                env_wake(wal->env);
                return false;
            }
            if (!wants_page(wal, page)) {
                walk->index = wal_page_last(wal, begin) + 1;
                continue;
            }
            if (page->chunks == NULL) {
                if (wal_page_load(g, begin, NULL, NULL) != 0) {
                    env_wake(wal->env);
                }
                return false;
            }
            *n = search_page(wal, walk, g, wal_page_last(wal, begin));
            if (*n > 0) {
                *first = walk->index - *n;
                *out = g;
                return true;
            }
            looked += walk->index - begin;
        }
    }
    walk->done = true;
    env_wake(wal->env);
    return false;
}

uint64_t wal_group_file(const struct wal_group *g, uint64_t index)
{
    const struct wal *wal = g->index.wal;
    const struct wal_item *item = wal_index_at(&g->index, index);

    if (item == NULL || item->file >= WAL_AT_QUEUE) {
        return wal->file_sequence_last;
    }
    return item->file == WAL_AT_PAGE ? (*wal_index_page(&g->index, index))->file_min : wal->slots[item->file]->sequence;
}
