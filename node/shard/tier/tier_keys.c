#include "node/shard/tier/tier_keys.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "node/shard/tier/tier_internal.h"

#define RANGES_NAMED 3

void tier_keys_run(struct shard *shard, struct shard_op *op)
{
    struct tier_keys_op *keys = container_of(op, struct tier_keys_op, op);

    partitions_for_each (p, shard) {
        const struct tier_state *state = partition_fsm_tier(p->fsm);
        for (size_t i = 0; i < state->n; i++) {
            const struct tier_segment *segment = &state->segments[i];
            if (segment->lost) {
                continue;
            }
            struct key_use *use = key_uses_add(&keys->uses, &segment->key);
            if (use == NULL) {
                keys->error = ERR_NOMEM;
                break;
            }
            use->segments++;
            use->segment_bytes += (uint64_t)segment->summary.bytes;
        }
    }
    shard_op_complete(op);
}

void tier_keys_append_offsets(const struct partition *p, char *text, size_t size)
{
    const struct keyring *ring = &tier_shard_of(p->replica.shard)->keyring;
    const struct tier_state *state = partition_fsm_tier(p->fsm);
    struct segment_name ranges[RANGES_NAMED];
    char errmsg[ERRMSG_SIZE];
    bool is_joined = false; /* the last range stands for several */
    size_t n = 0;

    for (size_t i = 0; i < state->n; i++) {
        const struct segment_name *name = &state->segments[i].ref.name;
        if (keyring_find(ring, &state->segments[i].key, NULL, errmsg) == 0) {
            continue;
        }
        if (n == 0 || (ranges[n - 1].end != name->begin && n < RANGES_NAMED)) {
            ranges[n++] = *name;
        } else {
            is_joined = is_joined || ranges[n - 1].end != name->begin;
            ranges[n - 1].end = name->end;
        }
    }
    for (size_t i = 0; i < n; i++) {
        size_t at = strlen(text);
        (void)snprintf(text + at, size - at, "%s %s%" PRId64 " to %" PRId64, i == 0 ? ". Unreadable offsets:" : ",",
                       is_joined && i == n - 1 ? "some of " : "", MAX(ranges[i].begin, partition_fsm_log_start(p->fsm)),
                       ranges[i].end - 1);
    }
}
