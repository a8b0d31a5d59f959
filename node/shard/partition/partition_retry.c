/* Tells the retry of a committed batch from other records under the same sequence numbers (I4). Some clients, such as
 * Sarama 1.43, give used numbers to new records after a lost connection, and Kafka acknowledges those without writing
 * them.
 *
 * The stored batch is read back, so new batches pay nothing, and a new leader decides as the old one would. Only keys
 * and values count: some clients build a retry with new timestamps, and the node may have changed the codec. If records
 * of the stored batch have been removed or are only in the bucket (I10), the sequence numbers decide alone. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "node/shard/partition/partition_internal.h"
#include "node/shard/partition/partition_tiered.h"

struct comparison {
    struct partition_produce *produce;
    struct partition_fetch fetch;
    struct inspection inspection;
    char text[ERRMSG_SIZE];
    bool differs;
};

static uint64_t hash_field(uint64_t hash, const uint8_t *bytes, int32_t length)
{
    return XXH3_64bits_withSeed(bytes, length < 0 ? 0 : (size_t)length, hash + (uint32_t)length);
}

static int hash_records(const uint8_t *bytes, size_t size, struct codec_scratch *scratch, uint64_t *hash)
{
    struct record_iter records;
    struct record record;
    int rv = record_iter_init(&records, bytes, size, scratch);

    if (rv != 0) {
        return rv;
    }
    while (record_iter_next(&records, &record)) {
        *hash = hash_field(*hash, record.key, record.key_length);
        *hash = hash_field(*hash, record.value, record.value_length);
    }
    return record_iter_error(&records);
}

/* On a worker thread, because both batches may need to be decompressed. */
static void compare_records(struct inspection *inspection, struct codec_scratch *scratch)
{
    struct comparison *c = container_of(inspection, struct comparison, inspection);
    const struct entry *stored = c->fetch.entries[0];
    uint64_t sent_hash = 0;
    uint64_t stored_hash = 0;

    inspection->error = hash_records(c->produce->data, c->produce->size, scratch, &sent_hash);
    if (inspection->error == 0) {
        inspection->error = hash_records(stored->data, stored->length, scratch, &stored_hash);
    }
    inspection->facts.size = c->produce->inspection.facts.size;
    c->differs = sent_hash != stored_hash;
}

static void comparison_end(struct comparison *c, int error)
{
    struct partition_produce *produce = c->produce;

    partition_fetch_release(&c->fetch);
    free(c);
    partition_produce_finish(produce, error);
}

static void compare_records_done(struct inspection *inspection)
{
    struct comparison *c = container_of(inspection, struct comparison, inspection);

    if (inspection->error != 0) {
        comparison_end(c, ERR_UNKNOWN_OUTCOME);
    } else if (c->differs && !MUTANT(RETRY_NOT_COMPARED)) {
        snprintf(c->produce->text, ERRMSG_SIZE,
                 "the producer has already used sequence number %" PRId32 " for other records",
                 c->produce->inspection.batch.base_sequence);
        comparison_end(c, ERR_OUT_OF_ORDER_SEQUENCE);
    } else {
        comparison_end(c, 0);
    }
}

/* Whether the fetch has found the stored batch with all of its records. */
static bool has_original(const struct comparison *c, struct record_batch_header *stored)
{
    const struct entry *entry = c->fetch.n > 0 ? c->fetch.entries[0] : NULL;

    return entry != NULL && record_batch_peek(entry->data, entry->length, stored) == 0 &&
           stored->base_offset == c->produce->base_offset && stored->count == c->produce->inspection.batch.count;
}

static void fetch_original_done(struct shard_op *op)
{
    struct comparison *c = container_of(op, struct comparison, fetch.op);
    const struct inspection *sent = &c->produce->inspection;
    bool lacked_memory = c->fetch.error == 0 && c->fetch.n == 0 && c->fetch.turn_ms != 0;
    struct record_batch_header stored;

    op->shard->stats.fetched_bytes -= c->fetch.bytes; /* only what consumers get counts */
    if (lacked_memory || (c->fetch.error != 0 && c->fetch.error != ERR_OFFSET_OUT_OF_RANGE)) {
        comparison_end(c, ERR_UNKNOWN_OUTCOME); /* The client sends it again. */
        return;
    }
    if (!has_original(c, &stored) || (stored.crc == sent->batch.crc && stored.size == sent->batch.size)) {
        comparison_end(c, 0);
        return;
    }
    c->inspection = (struct inspection){.batch = stored,
                                        .text = c->text,
                                        .client = sent->client,
                                        .codec = -1,
                                        .read = compare_records,
                                        .done = compare_records_done};
    inspect_submit(&op->shard->inspect, &c->inspection);
}

void partition_answer_retry(struct partition *p, struct partition_produce *produce)
{
    int64_t offset = produce->base_offset;

    partition_produce_enter(produce, PRODUCE_COMPARING);
    if (offset < partition_fsm_log_start(p->fsm) || partition_is_tiered_at(p, offset)) {
        partition_produce_finish(produce, 0);
        return;
    }
    struct comparison *c = calloc(1, sizeof *c);
    if (c == NULL) {
        partition_produce_finish(produce, ERR_UNKNOWN_OUTCOME);
        return;
    }
    c->produce = produce;
    c->fetch = (struct partition_fetch){.op.done = fetch_original_done,
                                        .group = produce->group,
                                        .offset = offset,
                                        .max_bytes = 1,
                                        .even_deleted = true,
                                        .hurried = true};
    shard_run_own(p->replica.shard, &c->fetch.op, partition_fetch_run);
}
