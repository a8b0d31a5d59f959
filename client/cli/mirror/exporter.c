#include "client/cli/mirror/exporter.h"

#include <string.h>
#include <sys/param.h>

#include "client/cli/mirror/range_reader.h"
#include "client/cli/output/output.h"
#include "client/cli/records/record_print.h"

#define CHECK_READER_EVERY 1024 /* records */

struct partition_export {
    struct exporter *exporter;
    struct read_range range;
    const MirrorPartition *copy; /* NULL: everything in @range is written */
};

/* The promoted cluster has the records of an aborted transaction, but does not serve them. */
static bool is_missing(const MirrorPartition *copy, int64_t offset, int64_t producer_id)
{
    for (size_t i = 0; i < copy->n_aborted; i++) {
        if (copy->aborted[i]->producer_id == producer_id && offset >= copy->aborted[i]->first_offset) {
            return true;
        }
    }
    return offset >= copy->end;
}

static void take_batch(void *data, const struct record_batch_header *h, const uint8_t *bytes)
{
    struct partition_export *x = data;

    if (x->copy != NULL && is_missing(x->copy, h->base_offset, h->producer_id)) {
        missing_transactions_add(&x->exporter->missing, x->range.topic, x->range.partition, h);
    }
}

static bool take_record(void *data, const struct cairn_record *record, int64_t producer_id)
{
    struct partition_export *x = data;
    struct exporter *e = x->exporter;

    if ((x->copy == NULL || is_missing(x->copy, record->offset, producer_id)) &&
        (e->wanted == NULL || e->wanted(e->data, record))) {
        record_print_json(e->out, x->range.topic, x->range.partition, record);
        e->ended = ferror(e->out) || (e->out == stdout && e->records % CHECK_READER_EVERY == 0 && output_reader_left());
        e->records++;
    }
    return !e->ended;
}

/* Why the offsets do not tell which of the source's records the copy lacks. NULL: they do. */
static const char *why_not_comparable(const MirrorPartition *copy, const struct cairn_offsets *source)
{
    if (copy->source_truncated || source->high_watermark < copy->end) {
        return "the source lost records after they were copied";
    }
    if ((int64_t)copy->n_aborted < copy->promoted_at - copy->end) { /* each has one marker */
        return "the transactions that the promotion aborted are no longer known";
    }
    return NULL;
}

static void begin_at_source(struct partition_export *x, const MirrorPartition *copy, const struct cairn_offsets *source)
{
    const char *why = why_not_comparable(copy, source);

    if (why != NULL && !x->exporter->quiet) {
        fprintf(stderr, "cairn: %s/%d: %s, so all its records are exported\n", x->range.topic, x->range.partition, why);
    }
    if (why != NULL) {
        x->range.begin = source->log_start;
        return;
    }
    x->copy = copy;
    x->range.begin = copy->end;
    for (size_t i = 0; i < copy->n_aborted; i++) {
        x->range.begin = MIN(x->range.begin, copy->aborted[i]->first_offset);
    }
}

int exporter_partition(struct exporter *e, const char *topic, int32_t partition, const MirrorPartition *p)
{
    struct partition_export x = {
        .exporter = e,
        .range = {.topic = topic, .partition = partition, .data = &x, .batch = take_batch, .record = take_record}};
    struct cairn_offsets offsets;
    struct cairn_error error;

    if (e->ended) {
        return EXIT_OK;
    }
    if (p != NULL && p->promoted_at < 0) {
        fprintf(stderr, "cairn: %s/%d has no leader, or is still being promoted: try again\n", topic, partition);
        return EXIT_FAILED;
    }
    if ((e->consumer == NULL && cairn_consumer_open(e->reader->client, NULL, &e->consumer, &error) != 0) ||
        cairn_admin_offsets(e->reader->client, topic, partition, e->reader->timeout_ms, &offsets, &error) != 0) {
        return cli_fail(&error);
    }
    if (p != NULL && e->from_source) {
        begin_at_source(&x, p, &offsets);
    } else if (p != NULL) {
        x.range.begin = p->promoted_at;
    }
    if (offsets.log_start > x.range.begin && !e->quiet) {
        fprintf(stderr,
                "cairn: %s/%d: the records from offset %lld to %lld were deleted, and are missing in the export\n",
                topic, partition, (long long)x.range.begin, (long long)offsets.log_start - 1);
        e->incomplete = true;
    }
    x.range.begin = MAX(x.range.begin, offsets.log_start);
    x.range.end = offsets.high_watermark;
    return range_read(e->reader, e->consumer, &x.range);
}

void exporter_close(struct exporter *e)
{
    (void)cairn_consumer_close(e->consumer);
    missing_transactions_free(&e->missing);
}

bool mirrors_is_promoted(const MirrorTopic *topic)
{
    return strcmp(topic->promotion, "done") == 0 || strcmp(topic->promotion, "forced") == 0;
}

int mirrors_cluster_id(struct cli *cli, char id[37])
{
    struct cairn_cluster_status *status;
    struct cairn_error error;

    if (cairn_admin_cluster_status(cli->client, cli->timeout_ms, &status, &error) != 0) {
        return cli_fail(&error);
    }
    id_text(status->cluster_id, id);
    cairn_cluster_status_free(status);
    return EXIT_OK;
}
