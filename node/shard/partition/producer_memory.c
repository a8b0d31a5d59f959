#include "node/shard/partition/producer_memory.h"

#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>

#include "node/shard/partition/partition_internal.h"
#include "proto/base/mutant.h"

void producer_memory_count(struct partition *p, uint32_t n_producers)
{
    if (n_producers != p->counted_producers) {
        uint64_t change =
            ((uint64_t)n_producers - p->counted_producers) * PRODUCER_STATE_BYTES; /* it may wrap around */
        atomic_fetch_add_explicit(&p->replica.shard->set->producer_bytes, change, memory_order_relaxed);
        p->counted_producers = n_producers;
    }
}

int producer_memory_admits(const struct partition *p, int64_t producer_id, char *text)
{
    const struct shards *set = p->replica.shard->set;

    if (producer_id < 0 || set->producer_max_bytes == 0 ||
        atomic_load_explicit(&set->producer_bytes, memory_order_relaxed) < set->producer_max_bytes ||
        (partition_fsm_knows_producer(p->fsm, producer_id) && !MUTANT(MEMORY_STOPS_KNOWN_PRODUCERS))) {
        return 0;
    }
    (void)snprintf(text, ERRMSG_SIZE,
                   "node %" PRIu32 " has no memory for more idempotent producers (%" PRIu64
                   " MiB used): reuse producers, or lower producer.id.expiration.ms; see cairn cluster check",
                   set->node, set->producer_max_bytes >> 20);
    return ERR_NO_SPACE;
}
