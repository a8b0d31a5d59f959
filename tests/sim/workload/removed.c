#include "tests/sim/workload/removed.h"

#include <sys/param.h>

#include "tests/sim/oracle/oracle_history.h"

#define NEWEST_RECORDS 20

bool removed_find(struct oracle *o, uint64_t group, int64_t begin, int64_t end, struct record *out)
{
    if (group == 0) {
        return false;
    }
    const struct history *h = oracle_history(o, group);

    for (size_t at = history_find(h, begin); at < h->n && h->records[at].offset < end; at++) {
        if (h->records[at].offset < h->log_start || history_may_lack(&h->records[at], &h->now)) {
            history_read(o, &h->records[at], out);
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
        history_read(o, &h->records[h->n - 1 - random % MIN(h->n, NEWEST_RECORDS)], &r);
    }
    *key = r.key;
    return (size_t)MAX(r.key_length, 0);
}
