#include "client/src/engine/marks.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

static int64_t offset_of(int64_t item)
{
    return item >= 0 ? item : ~item;
}

int marks_give(struct marks *m, int64_t offset)
{
    assert(offset >= 0 && (m->begin == m->end || offset > offset_of(m->items[m->end - 1])));
    if (m->end == m->capacity && m->begin > m->capacity / 2) {
        memmove(m->items, m->items + m->begin, marks_count(m) * sizeof *m->items);
        m->end -= m->begin;
        m->begin = 0;
    }
    if (m->end == m->capacity) {
        size_t capacity = m->capacity > 0 ? m->capacity * 2 : 64;
        int64_t *items = realloc(m->items, capacity * sizeof *items);
        if (items == NULL) {
            return ERR_NOMEM;
        }
        m->items = items;
        m->capacity = capacity;
    }
    m->items[m->end++] = offset;
    return 0;
}

bool marks_done(struct marks *m, int64_t offset)
{
    size_t low = m->begin;
    size_t high = m->end;

    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (offset_of(m->items[middle]) < offset) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    if (low == m->end || m->items[low] != offset) {
        return false;
    }
    m->items[low] = ~offset;
    while (m->begin < m->end && m->items[m->begin] < 0) {
        m->begin++;
    }
    if (m->begin == m->end) {
        m->begin = 0;
        m->end = 0;
    }
    return true;
}

int64_t marks_low(const struct marks *m)
{
    return m->begin < m->end ? m->items[m->begin] : -1;
}

int64_t marks_second_low(const struct marks *m)
{
    for (size_t i = m->begin + 1; i < m->end; i++) {
        if (m->items[i] >= 0) {
            return m->items[i];
        }
    }
    return -1;
}

void marks_clear(struct marks *m)
{
    free(m->items);
    *m = (struct marks){0};
}
