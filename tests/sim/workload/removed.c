#include "tests/sim/workload/removed.h"

#include <assert.h>
#include <string.h>
#include <sys/param.h>

#include "proto/base/entry.h"
#include "tests/sim/oracle/oracle_erasure.h"
#include "tests/sim/oracle/oracle_internal.h"

#define KEY_MAX 16
#define NEWEST_RECORDS 20

/* With a @key, only a record that has it. */
static bool find(struct oracle *o, uint64_t group, int64_t offset, const struct iovec *key, struct record *out)
{
    const struct seen_group *g = oracle_group(o, group);

    for (uint64_t i = index_after(g, 0); i <= g->n_committed; i++) {
        const struct seen_entry *e = committed_at(g, i)->entry;
        struct record_batch_header h;
        struct record_iter it;
        if (e == NULL || e->kind != ENTRY_BATCH || record_batch_peek(e->payload, e->length, &h) != 0 ||
            record_batch_offset_next(&h) <= offset || record_batch_is_control(&h)) {
            continue;
        }
        int rv = record_iter_init(&it, e->payload, e->length, oracle_real_scratch(o));
        assert(rv == 0);
        while (record_iter_next(&it, out)) {
            if (out->offset >= offset && (key == NULL || (out->key_length == (int32_t)key->iov_len &&
                                                          memcmp(out->key, key->iov_base, key->iov_len) == 0))) {
                return true;
            }
        }
    }
    return false;
}

bool removed_find(struct oracle *o, uint64_t group, int64_t offset, struct record *out)
{
    return group != 0 && find(o, group, offset, NULL, out);
}

int64_t removed_log_start(struct oracle *o, uint64_t group)
{
    return group == 0 ? 0 : oracle_group(o, group)->log_start;
}

bool removed_is_allowed(struct oracle *o, uint64_t group, int64_t offset)
{
    const struct seen_group *g = group == 0 ? NULL : oracle_group(o, group);
    uint8_t key[KEY_MAX];
    struct record r;

    if (g == NULL || offset >= g->high_watermark) {
        return false;
    }
    if (offset < g->log_start || oracle_is_erased(o, group, offset)) {
        return true;
    }
    if (offset >= g->compaction_end || !find(o, group, offset, NULL, &r) || r.key_length < 0) {
        return false;
    }
    assert(r.key_length <= KEY_MAX);
    memcpy(key, r.key, (size_t)r.key_length);
    return find(o, group, offset + 1, &(struct iovec){key, (size_t)r.key_length}, &r);
}

size_t removed_pick_key(struct oracle *o, uint64_t group, uint64_t random, const uint8_t **key)
{
    int64_t offset = oracle_group(o, group)->high_watermark - 2 - (int64_t)(random % NEWEST_RECORDS);
    struct record r;

    if (!find(o, group, offset, NULL, &r)) {
        return 0;
    }
    *key = r.key;
    return (size_t)MAX(r.key_length, 0);
}
