#include "tests/sim/workload/transfers.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

void transfers_begin(struct transfers *t, uint64_t now_ns)
{
    t->v = realloc(t->v, (t->n + 1) * sizeof *t->v);
    assert(t->v != NULL);
    t->v[t->n++] = (struct transfer){.begun_ns = now_ns};
}

unsigned transfers_record(const struct transfers *t, int part, uint64_t value[3])
{
    value[0] = t->self;
    value[1] = t->n - 1;
    value[2] = (uint64_t)part;
    return (t->n - 1 + (unsigned)part) % TRANSFERS_ACCOUNTS;
}

void transfers_read(struct transfers *t, struct oracle *o, unsigned account, const struct record *record)
{
    uint64_t value[3];
    struct transfer *transfer;

    assert(record->value_length == sizeof value);
    memcpy(value, record->value, sizeof value);
    if (value[0] != t->self) {
        return; /* another client's, or an earlier life's, which nobody remembers */
    }
    assert(value[1] < t->n);
    transfer = &t->v[value[1]];
    if (transfer->fate == FATE_OPEN || transfer->fate == FATE_ABORTED || (transfer->seen & 1u << value[2]) != 0) {
        oracle_violation(o,
                         "transfers: account %u offset %" PRId64 ": record %" PRIu64 " of transaction %" PRIu64
                         " is read as committed, %s",
                         account, record->offset, value[2], value[1],
                         transfer->fate == FATE_OPEN      ? "though it was never ended"
                         : transfer->fate == FATE_ABORTED ? "though it was aborted"
                                                          : "a second time");
    }
    transfer->seen |= (uint8_t)(1u << value[2]);
}

void transfers_removed(struct transfers *t, const struct record *record)
{
    uint64_t value[3];

    memcpy(value, record->value, sizeof value);
    t->v[value[1]].removed |= (uint8_t)(1u << value[2]);
}

void transfers_offset_read(struct transfers *t, struct oracle *o, int64_t offset)
{
    if (offset < 0) {
        return;
    }
    assert(offset < t->n);
    if (t->v[offset].fate == FATE_OPEN || t->v[offset].fate == FATE_ABORTED) {
        oracle_violation(o, "transfers: the offset of transaction %" PRId64 " is read, though it was not committed",
                         offset);
    }
    t->v[offset].offset_seen = true;
}

static bool is_committed(const struct transfer *x)
{
    return x->fate == FATE_COMMITTED || x->seen != 0 || x->offset_seen;
}

int64_t transfers_offset(const struct transfers *t)
{
    int64_t i = (int64_t)t->n - 1;
    while (i >= 0 && !(t->v[i].has_offset && is_committed(&t->v[i]))) {
        i--;
    }
    return i;
}

int64_t transfers_torn(const struct transfers *t)
{
    for (uint32_t i = 0; i < t->n; i++) {
        const struct transfer *x = &t->v[i];
        if (is_committed(x) && (x->seen | x->removed) != 3) {
            return i;
        }
    }
    return -1;
}
