#include "tests/sim/workload/removed.h"

#include <assert.h>
#include <sys/param.h>

#include "tests/sim/oracle/oracle_history.h"

#define NEWEST_RECORDS 20

static void read_record(struct oracle *o, const struct history_record *r, struct record *out)
{
    struct record_iter it;
    int rv = record_iter_init(&it, r->entry->payload, r->entry->length, oracle_real_scratch(o));

    assert(rv == 0);
    while (record_iter_next(&it, out) && out->offset < r->offset) {
    }
}

bool removed_find(struct oracle *o, uint64_t group, int64_t begin, int64_t end, struct record *out)
{
    if (group == 0) {
        return false;
    }
    const struct history *h = oracle_history(o, group);

    for (size_t at = history_find(h, begin); at < h->n && h->records[at].offset < end; at++) {
        if (h->records[at].offset < h->log_start || history_may_lack(&h->records[at], &h->now)) {
            read_record(o, &h->records[at], out);
            return true;
        }
    }
    return false;
}

int64_t removed_log_start(struct oracle *o, uint64_t group)
{
    return group == 0 ? 0 : oracle_history(o, group)->log_start;
}

int64_t removed_end(struct oracle *o, uint64_t group)
{
    return oracle_group(o, group)->high_watermark;
}

size_t removed_pick_key(struct oracle *o, uint64_t group, uint64_t random, const uint8_t **key)
{
    const struct history *h = oracle_history(o, group);
    struct record r = {0};

    if (h->n > 0) {
        read_record(o, &h->records[h->n - 1 - random % MIN(h->n, NEWEST_RECORDS)], &r);
    }
    *key = r.key;
    return (size_t)MAX(r.key_length, 0);
}
