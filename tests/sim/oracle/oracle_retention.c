/* What retention allows to vanish vanishes, and nothing else does. Judged at the end, when all entries are known: each
 * command that moved a log start is compared with the batches before it, and with the settings of the topic. */
#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "node/fsm/metadata/metadata_fsm.h"
#include "node/fsm/partition/retention.h"
#include "proto/record/record_batch.h"
#include "tests/sim/oracle/oracle_erasure.h"
#include "tests/sim/oracle/oracle_internal.h"

/* The committed batches of one partition, in order. */
struct kept {
    const struct seen_entry **batches;
    size_t n;
    size_t begin;  /* the first one that is not deleted */
    int64_t bytes; /* of those from @begin on */
    int64_t batch_max;
};

void oracle_note_content(const struct seen_group *g, struct seen_entry *e, const struct entry *entry)
{
    struct record_batch_header h = {.max_timestamp = -1};
    Cairn__Command__PartitionCommand *c;

    e->length = entry->length;
    e->trim = -1;
    if (g->id == METADATA_GROUP || metadata_is_coordinator(g->id)) {
        return;
    }
    if (e->payload == NULL && entry->length > 0) {
        e->payload = malloc(entry->length);
        assert(e->payload != NULL);
        memcpy(e->payload, entry->data, entry->length);
    }
    if (entry->kind == ENTRY_BATCH && record_batch_peek(entry->data, entry->length, &h) == 0) {
        e->newest_ms = h.max_timestamp >= 0 && h.max_timestamp < entry->time_ms ? h.max_timestamp : entry->time_ms;
    } else if (entry->kind == ENTRY_COMMAND) {
        c = cairn__command__partition_command__unpack(NULL, entry->length, entry->data);
        assert(c != NULL);
        if (c->kind_case == CAIRN__COMMAND__PARTITION_COMMAND__KIND_TRIM) {
            e->trim = c->trim->offset;
        }
        cairn__command__partition_command__free_unpacked(c, NULL);
    }
}

/* The log start goes to @trim->trim. */
static void check_trim(struct oracle *o, const struct seen_group *g, const struct metadata_topic_rules *rules,
                       struct kept *k, const struct seen_entry *trim)
{
    while (k->begin < k->n && k->batches[k->begin]->base_offset < trim->trim) {
        const struct seen_entry *b = k->batches[k->begin++];
        int64_t age_ms = trim->time_ms - b->newest_ms;
        bool unread = trim->time_ms - b->time_ms <= rules->retention_ms && rules->retention_ms <= RETENTION_STAY_MS;
        k->bytes -= b->length;
        if (!(rules->retention_bytes >= 0 && k->bytes >= rules->retention_bytes) &&
            !(rules->retention_ms >= 0 && age_ms > rules->retention_ms && !unread)) {
            oracle_violation(o,
                             "retention: group %" PRIu64 ": the batch at offset %" PRId64
                             " was deleted when it was %" PRId64 " ms old, %" PRId64
                             " ms after its append, and %" PRId64 " bytes came behind it; allowed are %" PRId64
                             " ms and %" PRId64 " bytes",
                             g->id, b->base_offset, age_ms, trim->time_ms - b->time_ms, k->bytes, rules->retention_ms,
                             rules->retention_bytes);
        }
        o->counts.expired++;
    }
    o->counts.trims++;
}

static void check_group(struct oracle *o, const struct seen_group *g, const struct metadata_topic_rules *rules)
{
    struct kept k = {.batches = calloc(place_of(g, g->n_committed) + 1, sizeof *k.batches)};

    assert(k.batches != NULL);
    for (uint64_t i = g->skipped + 1; i <= g->n_committed; i++) {
        const struct seen_entry *e = committed_at(g, i)->entry;
        if (e == NULL || !e->has_crc) {
            goto out; /* nobody had it in memory when it was looked at: no sum would be right */
        }
        if (e->kind == ENTRY_BATCH) {
            k.batches[k.n++] = e;
            k.bytes += e->length;
            k.batch_max = e->length > k.batch_max ? e->length : k.batch_max;
        } else if (e->trim >= 0) {
            check_trim(o, g, rules, &k, e);
        }
    }
    if (rules->retention_bytes >= 0 && !rules->compacts && /* there the limit is for what compaction has left */
        k.bytes > rules->retention_bytes + rules->retention_bytes / 50 + 2 * k.batch_max +
                      rules->tier.segment_bytes) { /* only whole segments are deleted */
        oracle_violation(o, "retention: group %" PRIu64 " keeps %" PRId64 " bytes, allowed are %" PRId64, g->id,
                         k.bytes, rules->retention_bytes);
    }
out:
    free(k.batches);
}

void oracle_final_retention(struct oracle *o, const struct metadata_fsm *m)
{
    const struct seen_group *g, *next;

    HASH_ITER (hh, o->groups, g, next) {
        const struct metadata_partition *p = metadata_fsm_partition_of_group(m, g->id);
        if (p != NULL && !metadata_is_coordinator(g->id) && !oracle_erasure_watches(o, g->id)) {
            struct metadata_topic_rules rules = metadata_fsm_rules(m, p->topic); /* those of the cluster's version */
            check_group(o, g, &rules);
        }
    }
}
