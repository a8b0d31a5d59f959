#include "client/cli/mirror/exporter.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "client/cli/mirror/range_reader.h"
#include "client/cli/output/output.h"
#include "client/cli/records/record_print.h"
#include "client/src/admin/admin_answer.h"
#include "proto/native/native.pb-c.h"

#define CHECK_READER_EVERY 1024 /* records */
#define ORIGIN_SIZE 320

struct partition_export {
    struct exporter *exporter;
    struct read_range range;
    const MirrorPartition *copy; /* NULL: everything in @range is written */
    int status;                  /* EXIT_OK, or why take_record() has stopped */
};

static int out_of_memory(void)
{
    (void)fprintf(stderr, "cairn: out of memory\n");
    return EXIT_FAILED;
}

/* ---- scheduled records (client/cli/schedules/schedule_replay.h) ---- */

/* The target of @topic; "": it is hidden. NULL: it is not a schedule topic, or x->status has an error. */
static const char *target_of(struct partition_export *x, const char *topic)
{
    struct exporter *e = x->exporter;
    struct cairn_topic_info *info;
    struct cairn_error error;
    json_t *target = json_object_get(e->targets, topic);

    if (target != NULL) {
        return json_string_value(target);
    }
    target = json_null();
    if (cairn_admin_describe_topic(e->reader->client, topic, e->reader->timeout_ms, &info, &error) == 0) {
        const Cairn__Native__ScheduleTopic *schedule =
            ((Cairn__Native__DescribeTopicResponse *)admin_answer_of(info))->topic->schedule;
        target = schedule != NULL ? json_string(schedule->target) : target;
        cairn_topic_info_free(info);
    } else if (error.code != CAIRN_ERR_UNKNOWN_TOPIC) {
        x->status = cli_fail(&error);
        return NULL;
    }
    e->targets = e->targets != NULL ? e->targets : json_object();
    if (json_object_set_new(e->targets, topic, target) != 0) {
        x->status = out_of_memory();
        return NULL;
    }
    return json_string_value(target);
}

/* Where the promoted cluster's own records begin. -1: it has no such partition that is promoted. */
static int64_t promoted_at(const MirrorStatus *m, const char *topic, int32_t partition)
{
    const MirrorTopic *t = mirrors_find_topic(m, topic);

    return t != NULL && (size_t)partition < t->n_partitions ? t->partitions[partition]->promoted_at : -1;
}

/* Finds the partition of a schedule topic that has or has delivered @record. False: there is none. */
static bool find_schedule(struct partition_export *x, const struct cairn_record *record, char topic[ORIGIN_SIZE],
                          int32_t *partition, int64_t *since)
{
    const struct exporter *e = x->exporter;
    struct cairn_record_header from;

    if (target_of(x, x->range.topic) != NULL) {
        bool was_aborted = x->copy != NULL && record->offset < x->copy->end; /* later records may have been copied */

        (void)snprintf(topic, ORIGIN_SIZE, "%s", x->range.topic);
        *partition = x->range.partition;
        *since = was_aborted ? record->offset : promoted_at(e->mirror, topic, *partition);
        *since = e->from_source ? *since : -1; /* the promoted cluster's records are the newer ones */
        return true;
    }
    if (!e->from_source || !cairn_record_find_header(record, "scheduled_from", &from) || from.value == NULL) {
        return false;
    }
    (void)snprintf(topic, ORIGIN_SIZE, "%.*s", (int)from.value_size, (const char *)from.value);
    char *slash = strchr(topic, '/');
    if (slash == NULL) {
        return false;
    }
    *slash = '\0';
    *partition = (int32_t)strtol(slash + 1, NULL, 10);
    *since = promoted_at(e->mirror, topic, *partition);
    const char *target = *since >= 0 ? target_of(x, topic) : NULL;
    return target != NULL && (target[0] == '\0' || strcmp(target, x->range.topic) == 0);
}

static void print_record(struct partition_export *x, const struct cairn_record *record)
{
    char topic[ORIGIN_SIZE];
    int32_t partition;
    int64_t since;
    char *line = NULL;
    size_t size;

    if (x->exporter->mirror == NULL || !find_schedule(x, record, topic, &partition, &since)) {
        if (x->status == EXIT_OK) {
            record_print_json(x->exporter->out, x->range.topic, x->range.partition, record);
        }
        return;
    }
    FILE *memory = open_memstream(&line, &size);
    if (memory != NULL) {
        record_print_json(memory, x->range.topic, x->range.partition, record);
    }
    if (memory == NULL || fclose(memory) != 0 || size < strlen("}\n")) {
        x->status = out_of_memory();
    } else {
        (void)fwrite(line, 1, size - strlen("}\n"), x->exporter->out);
        (void)fprintf(x->exporter->out, ",\"schedule\":{\"topic\":\"%s\",\"partition\":%d,\"since\":%lld}}\n", topic,
                      partition, (long long)since);
    }
    free(line);
}

/* ---- a partition ---- */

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
        print_record(x, record);
        e->ended = ferror(e->out) || (e->out == stdout && e->records % CHECK_READER_EVERY == 0 && output_reader_left());
        e->records++;
    }
    return !e->ended && x->status == EXIT_OK;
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
    int rv = range_read(e->reader, e->consumer, &x.range);
    return rv != EXIT_OK ? rv : x.status;
}

void exporter_close(struct exporter *e)
{
    (void)cairn_consumer_close(e->consumer);
    missing_transactions_free(&e->missing);
    json_decref(e->targets);
}

static int compare_name(const void *name, const void *topic)
{
    return strcmp(name, (*(MirrorTopic *const *)topic)->name);
}

const MirrorTopic *mirrors_find_topic(const MirrorStatus *m, const char *name)
{
    MirrorTopic **found = NULL;

    if (m != NULL && m->n_topics > 0) {
        found = (MirrorTopic **)bsearch(name, (void *)m->topics, m->n_topics, sizeof(MirrorTopic *), compare_name);
    }
    return found != NULL ? *found : NULL;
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
