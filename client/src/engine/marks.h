/* Remembers which records of a partition the program got, and which of them it has processed, in any order. The
 * offset of the first record that is not processed may be committed. Needs eight bytes a record, from that record
 * on. */
#ifndef CAIRN_CLIENT_MARKS_H
#define CAIRN_CLIENT_MARKS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/err.h"

struct marks {
    int64_t *items; /* [begin, end): the offsets that the program got, in rising order; ~offset for processed ones */
    size_t begin;
    size_t end;
    size_t capacity;
};

/* @offset must be higher than all earlier ones. Errors: ERR_NOMEM. */
int marks_give(struct marks *m, int64_t offset) MUST_USE;
/* Returns false if the program did not get this offset, or has already reported it. */
bool marks_done(struct marks *m, int64_t offset);
/* Returns the lowest offset that is not processed; -1: there is none. */
int64_t marks_low(const struct marks *m);
/* What marks_low() returns after its offset is processed. */
int64_t marks_second_low(const struct marks *m);
/* Forget all. */
void marks_clear(struct marks *m);

static inline size_t marks_count(const struct marks *m)
{
    return m->end - m->begin;
}

#endif
