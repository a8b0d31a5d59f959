#include "client/cli/mirror/exporter.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "client/cli/mirror/replay.h"
#include "client/cli/output/output.h"
#include "client/cli/records/coded.h"
#include "client/cli/records/range_reader.h"
#include "client/cli/records/record_print.h"
#include "client/src/admin/admin_answer.h"
#include "proto/native/merge.h"
#include "proto/native/native.pb-c.h"
#include "proto/schema/schema_id.h"

#define CHECK_READER_EVERY 1024 /* records */
#define ORIGIN_SIZE 320

struct partition_export {
    struct exporter *exporter;
    struct read_range range;
    const MirrorPartition *copy; /* NULL: everything in @range is written */
    bool aborted_unknown;        /* any transaction before the copy's end may be one that the promotion aborted */
    int status;                  /* EXIT_OK, or why take_record() has stopped */
};

/* ---- the fields for a replay (replay.h) ---- */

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
        x->status = mirrors_fail("out of memory");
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

/* From which offset the promoted cluster's records are newer than the source's @record. -1: as above. */
static int64_t since_of(const struct partition_export *x, const struct cairn_record *record)
{
    bool was_aborted = x->copy != NULL && record->offset < x->copy->end; /* later records may have been copied */

    return was_aborted ? record->offset : promoted_at(x->exporter->mirror, x->range.topic, x->range.partition);
}

/* Finds the partition of a schedule topic that has or has delivered @record. False: there is none. */
static bool find_schedule(struct partition_export *x, const struct cairn_record *record, char topic[ORIGIN_SIZE],
                          int32_t *partition, int64_t *since)
{
    const struct exporter *e = x->exporter;
    struct cairn_record_header from;

    if (target_of(x, x->range.topic) != NULL) {
        (void)snprintf(topic, ORIGIN_SIZE, "%s", x->range.topic);
        *partition = x->range.partition;
        *since = e->from_source ? since_of(x, record) : -1; /* the promoted cluster's records are the newer ones */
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

static void add_schema(struct partition_export *x, const struct cairn_record *record, bool key, json_t *diverged)
{
    struct schema_payload payload;
    char text[SCHEMA_ID_TEXT_SIZE];
    const char *guid;

    if (x->status != EXIT_OK || !coded_payload(*record, key, &payload)) {
        return;
    }
    json_t *schema = json_pack("{s:s+, s:I, s:s}", "subject", x->range.topic, key ? "-key" : "-value", "id",
                               (json_int_t)payload.id.number, "guid", schema_id_format(&payload.id, text));
    x->status = replay_schema_guid(x->exporter->reader, &x->exporter->schemas, schema, &guid);
    if (guid != NULL) { /* otherwise the bytes only look like an id, or the user may not read the schema */
        if (json_object_get(diverged, "schemas") == NULL) {
            (void)json_object_set_new(diverged, "schemas", json_array());
        }
        (void)json_object_set_new(schema, "guid", json_string(guid));
        (void)json_array_append(json_object_get(diverged, "schemas"), schema);
    }
    json_decref(schema);
}

static json_t *fields_of(struct partition_export *x, const struct cairn_record *record, bool transactional)
{
    json_t *fields = json_object();
    char topic[ORIGIN_SIZE];
    int32_t partition;
    int64_t since;

    if (find_schedule(x, record, topic, &partition, &since)) {
        (void)json_object_set_new(
            fields, "schedule",
            json_pack("{s:s, s:i, s:I}", "topic", topic, "partition", partition, "since", (json_int_t)since));
    }
    if (x->exporter->from_source) {
        since = since_of(x, record);
        json_t *diverged = json_pack("{s:I, s:o*, s:o*}", "since", (json_int_t)MAX(since, 0), "transactional",
                                     transactional ? json_true() : NULL, "offsets_differ",
                                     x->copy == NULL && since >= 0 ? json_true() : NULL);
        add_schema(x, record, true, diverged);
        add_schema(x, record, false, diverged);
        if (json_object_set_new(fields, "diverged", diverged) != 0) {
            x->status = mirrors_fail("out of memory");
        }
    }
    return fields;
}

/* The fields that mark the record in @line if a pending erasure may cover it, or "". Its timestamp does not clear a
 * key that matches, because the producer's clock may have been ahead. */
static const char *erasure_fields(struct partition_export *x, const char *line, size_t size)
{
    const json_t *times = json_object_get(x->exporter->erasures, x->range.topic);
    struct replay_erasure e = {.is_undecided = true};
    struct cairn_message m = {0};
    struct record_read record;

    if (json_object_size(times) == 0) {
        return "";
    }
    if (record_read_json(&record, line, size, &m)) {
        e = replay_check_erasures(x->exporter->reader, &x->exporter->coded, times, &record, &m);
    }
    record_read_close(&record);
    if (e.matches) {
        return ",\"may_be_erased\":true";
    }
    return e.is_undecided ? ",\"may_be_erased\":true,\"checksum_matches\":false" : "";
}

static void print_record(struct partition_export *x, const struct cairn_record *record, bool transactional)
{
    json_t *fields = fields_of(x, record, transactional);
    char *more = json_dumps(fields, JSON_COMPACT);
    char *line = NULL;
    size_t size;
    FILE *memory = open_memstream(&line, &size);

    if (memory != NULL) {
        record_print_json(memory, x->range.topic, x->range.partition, record);
    }
    /* One object with the members of both. */
    bool ok = memory != NULL && more != NULL && fseek(memory, -(long)strlen("}\n"), SEEK_CUR) == 0 &&
              fprintf(memory, "%s%s\n", json_object_size(fields) > 0 ? "," : "", more + strlen("{")) > 0;
    if (memory == NULL || fclose(memory) != 0 || !ok) {
        x->status = mirrors_fail("out of memory");
    } else if (x->status == EXIT_OK) {
        const char *marks = erasure_fields(x, line, size);

        line[size - strlen("}\n")] = '\0';
        (void)fprintf(x->exporter->out, "%s%s}\n", x->exporter->out == stdout ? escaped_json(line) : line, marks);
        x->exporter->n_erased += marks[0] != '\0';
    }
    free(line);
    free(more);
    json_decref(fields);
}

/* ---- a partition ---- */

/* The promoted cluster has the records of an aborted transaction, but does not serve them. */
static bool is_missing(const struct partition_export *x, int64_t offset, int64_t producer_id)
{
    const MirrorPartition *copy = x->copy;

    for (size_t i = 0; i < copy->n_aborted; i++) {
        if (copy->aborted[i]->producer_id == producer_id && offset >= copy->aborted[i]->first_offset) {
            return true;
        }
    }
    return offset >= copy->end || (x->aborted_unknown && producer_id >= 0);
}

static bool take_record(void *data, const struct cairn_record *record, int64_t producer_id)
{
    struct partition_export *x = data;
    struct exporter *e = x->exporter;

    if ((x->copy == NULL || is_missing(x, record->offset, producer_id)) &&
        (e->wanted == NULL || e->wanted(e->data, record))) {
        print_record(x, record, producer_id >= 0);
        e->ended = ferror(e->out) || (e->out == stdout && e->records % CHECK_READER_EVERY == 0 && output_reader_left());
        e->records++;
    }
    return !e->ended && x->status == EXIT_OK;
}

static void begin_at_source(struct partition_export *x, const MirrorPartition *copy, const struct cairn_offsets *source)
{
    if (copy->source_truncated || source->high_watermark < copy->end) {
        fprintf(stderr,
                "cairn: %s/%d: the source lost records after they were copied, so all its records are exported\n",
                x->range.topic, x->range.partition);
        x->range.begin = source->log_start;
        return;
    }
    x->copy = copy;
    x->range.begin = copy->end;
    for (size_t i = 0; i < copy->n_aborted; i++) {
        x->range.begin = MIN(x->range.begin, copy->aborted[i]->first_offset);
    }
    x->aborted_unknown = (int64_t)copy->n_aborted < copy->promoted_at - copy->end; /* each has one marker */
    if (x->aborted_unknown) { /* a promotion before cluster version 10 has stored no list */
        fprintf(stderr,
                "cairn: %s/%d: the transactions that the promotion aborted are no longer known, so the records of all "
                "transactions are exported\n",
                x->range.topic, x->range.partition);
        x->range.begin = MIN(x->range.begin, source->log_start);
    }
}

/* The reader serves a key's records until a round has erased them, and the other cluster may not know of that. */
static int find_erasures(struct exporter *e, const char *topic)
{
    TopicDescription *info;
    struct cairn_error error;

    if (json_object_get(e->erasures, topic) != NULL) {
        return EXIT_OK;
    }
    if (mirrors_describe_topic(e->reader, topic, &info, &error) != 0) {
        return cli_fail(&error);
    }
    e->erasures = e->erasures != NULL ? e->erasures : json_object();
    int rv = json_object_set_new(e->erasures, topic, replay_erasure_times(info->erased_keys, true));
    message_free(info);
    return rv == 0 ? EXIT_OK : mirrors_fail("out of memory");
}

int exporter_partition(struct exporter *e, const char *topic, int32_t partition, const MirrorPartition *p)
{
    struct partition_export x = {.exporter = e,
                                 .range = {.topic = topic, .partition = partition, .data = &x, .record = take_record}};
    struct cairn_offsets offsets;
    struct cairn_error error;

    if (e->ended) {
        return EXIT_OK;
    }
    if (p != NULL && p->promoted_at < 0) {
        return mirrors_fail("%s/%d has no leader, or is still being promoted: try again", topic, partition);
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
    if (offsets.log_start > x.range.begin) {
        fprintf(stderr,
                "cairn: %s/%d: the records from offset %lld to %lld were deleted, and are missing in the export\n",
                topic, partition, (long long)x.range.begin, (long long)offsets.log_start - 1);
        e->incomplete = true;
    }
    x.range.begin = MAX(x.range.begin, offsets.log_start);
    x.range.end = offsets.high_watermark;
    int rv = find_erasures(e, topic);
    rv = rv == EXIT_OK ? range_read(e->reader, e->consumer, &x.range) : rv;
    return rv != EXIT_OK ? rv : x.status;
}

void exporter_close(struct exporter *e)
{
    if (e->n_erased > 0) {
        (void)fprintf(stderr,
                      "warning: %llu of the records may have a key that their cluster has agreed to erase. Their lines "
                      "have the field \"may_be_erased\", so a replay holds them. Delete the lines of erased keys\n",
                      e->n_erased);
    }
    (void)cairn_consumer_close(e->consumer);
    coded_free(e->coded);
    json_decref(e->erasures);
    json_decref(e->schemas);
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
    enum mirror_promotion promotion = mirror_promotion_of(topic->promotion);

    return promotion == PROMOTION_DONE || promotion == PROMOTION_FORCED;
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
