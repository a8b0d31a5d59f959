/* Finds the live entries of files, group by group. Files do not know their entries, but each page of the index knows
 * between which files its entries lie. */
#include <sys/param.h>

#include "raft/wal/wal_internal.h"

static bool wants_page(const struct wal *wal, const struct wal_page *page)
{
    return page->file_min <= wal->carry.file_max && page->file_max >= wal->carry.file_min;
}

static bool wants(const struct wal *wal, const struct wal_item *item)
{
    return item->file < WAL_AT_PAGE && wal->slots[item->file]->carrying;
}

/* Go on in a page that is in memory, up to entry @last. Returns how many wanted entries stand before walk->index, and
 * their payload. */
static uint32_t search_page(struct wal *wal, struct wal_walk *walk, uint64_t last, uint64_t bytes_max, uint64_t *bytes)
{
    const struct wal_index *index = &walk->group->index;
    uint32_t n = 0;

    for (*bytes = 0; walk->index <= last && walk->index <= index->last; walk->index++) {
        const struct wal_item *item = wal_index_at(index, walk->index);
        bool wanted = wants(wal, item);
        if (n > 0 && (!wanted || *bytes + item->length > bytes_max)) {
            break;
        }
        *bytes += wanted ? item->length : 0;
        n += wanted;
    }
    return n;
}

void wal_walk_leave(struct wal_walk *walk, const struct wal_group *g)
{
    if (walk->group == g) {
        walk->group = g->hh.next;
        walk->index = 0;
        walk->has_found = false;
    }
}

bool wal_walk_has_more(const struct wal *wal, const struct wal_walk *walk)
{
    const struct wal_item *item = wal_index_at(&walk->group->index, walk->index);

    return item != NULL && (item->file == WAL_AT_PAGE || wants(wal, item));
}

bool wal_walk_next(struct wal *wal, struct wal_walk *walk, uint64_t bytes_max, uint64_t *first, uint32_t *n)
{
    uint64_t bytes;

    for (uint64_t looked = 0; walk->group != NULL; looked++) {
        struct wal_group *g = walk->group;
        uint64_t begin = MAX(walk->index, g->index.first);
        if (looked > WAL_CARRY_SCAN_MAX) {
            env_wake(wal->env);
            return false;
        }
        if (begin > g->index.last) {
            wal_walk_leave(walk, g);
            continue;
        }
        const struct wal_page *page = *wal_index_page(&g->index, begin);
        if (!wants_page(wal, page)) {
            walk->index = wal_page_last(wal, begin) + 1;
            continue;
        }
        walk->index = begin;
        if (page->chunks == NULL) {
            if (wal_page_load(g, begin, NULL, NULL) != 0) {
                env_wake(wal->env);
            }
            return false;
        }
        *n = search_page(wal, walk, wal_page_last(wal, begin), bytes_max, &bytes);
        looked += walk->index - begin;
        if (*n > 0 && walk->only_small && !walk->has_found && bytes / *n >= wal_long_run_bytes(wal)) {
            wal_walk_leave(walk, g);
        } else if (*n > 0) {
            *first = walk->index - *n;
            return true;
        }
    }
    return false;
}

uint64_t wal_group_file(const struct wal_group *g, uint64_t index)
{
    const struct wal *wal = g->index.wal;
    const struct wal_item *item = wal_index_at(&g->index, index);

    if (item == NULL || item->file >= WAL_AT_QUEUE) {
        return wal_file_number(wal->file_sequence_last);
    }
    if (item->file == WAL_AT_PAGE) {
        return wal_file_number((*wal_index_page(&g->index, index))->file_min);
    }
    return wal_file_number(wal->slots[item->file]->sequence);
}
