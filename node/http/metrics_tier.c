/* Tiered storage: the uploads, reads and cache of this node, and the topics whose partitions it leads. */
#include <string.h>
#include <sys/param.h>

#include "node/http/metrics.h"

#define REPORT(name) METRICS_NUMBER_U64, offsetof(struct tier_report, name)

static const struct metrics_row node_rows[] = {
    {"cairn_tier_puts_total", METRICS_COUNTER, REPORT(puts), "Uploads of segments, including retries."},
    {"cairn_tier_upload_errors_total", METRICS_COUNTER, REPORT(upload_errors),
     "Failed requests of uploads, including those whose retry succeeded."},
    {"cairn_tier_uploaded_bytes_total", METRICS_COUNTER, REPORT(uploaded_bytes), "Bytes of the uploaded segments."},
    {"cairn_tier_gets_total", METRICS_COUNTER, REPORT(reads.gets), "Reads from the bucket, including retries."},
    {"cairn_tier_read_errors_total", METRICS_COUNTER, REPORT(reads.errors),
     "Reads that failed, or whose result had a wrong checksum."},
    {"cairn_tier_read_bytes_total", METRICS_COUNTER, REPORT(reads.bytes_read), "Bytes read from the bucket."},
    {"cairn_tier_cache_hits_total", METRICS_COUNTER, REPORT(reads.hits), "Requests for a block that was in the cache."},
    {"cairn_tier_cache_misses_total", METRICS_COUNTER, REPORT(reads.misses),
     "Requests for a block that was not in "
     "the cache."},
    {"cairn_tier_cache_bytes", METRICS_GAUGE, REPORT(reads.bytes), "Memory of the cache for segments."},
    {"cairn_tier_cache_limit_bytes", METRICS_GAUGE, REPORT(reads.capacity_bytes), "The limit of that memory."},
};

static const struct topic_family {
    const char *name;
    size_t offset; /* of the int64_t in struct tier_figures */
    bool is_age;   /* the highest of the partitions, in seconds; otherwise their sum */
    const char *help;
} topic_families[] = {
    {"cairn_topic_remote_bytes", offsetof(struct tier_figures, remote_bytes), false,
     "Size of the records in the bucket, for the tiered partitions that this node leads."},
    {"cairn_topic_upload_lag_bytes", offsetof(struct tier_figures, lag_bytes), false,
     "Size of their records that are not in the bucket yet."},
    {"cairn_topic_upload_lag_seconds", offsetof(struct tier_figures, lag_ms), true,
     "The age of the oldest of these records. A segment that is not full may wait for a day."},
    {"cairn_topic_upload_overdue_seconds", offsetof(struct tier_figures, overdue_ms), true,
     "Age of the oldest record that is not uploaded, in partitions whose uploads fail or are behind, and otherwise 0."},
};

static void of_node(struct metrics *m, const struct metrics_row *row)
{
    uint64_t sum = 0;

    for (uint32_t i = 0; i < m->survey.n_shards; i++) {
        uint64_t value;
        memcpy(&value, (const char *)&m->survey.shards[i].tier + row->offset, sizeof value);
        sum += value;
    }
    metrics_value(&m->text, row->name, row->type, row->help, (int64_t)sum);
}

static void of_topic(struct metrics *m, const struct topic_family *f, const struct metadata_topic *t)
{
    const struct metrics_label label = {"topic", t->name};
    int64_t result = -1;

    for (uint32_t i = 0; i < t->n_partitions; i++) {
        const struct partition_size *size = survey_led(&m->survey, t->partitions[i].group);
        int64_t value;
        if (size != NULL && size->tier.tiered) {
            memcpy(&value, (const char *)&size->tier + f->offset, sizeof value);
            result = f->is_age ? MAX(result, value) : MAX(result, 0) + value;
        }
    }
    if (result >= 0 && f->is_age) {
        metrics_sample_seconds(&m->text, f->name, &label, 1, (uint64_t)result, 1000);
    } else if (result >= 0) {
        metrics_sample(&m->text, f->name, &label, 1, result);
    }
}

void metrics_tier(struct metrics *m)
{
    for (size_t i = 0; i < sizeof node_rows / sizeof node_rows[0]; i++) {
        of_node(m, &node_rows[i]);
    }
    for (size_t i = 0; i < sizeof topic_families / sizeof topic_families[0]; i++) {
        metrics_family(&m->text, topic_families[i].name, METRICS_GAUGE, topic_families[i].help);
        list_for_each (pos, metadata_fsm_topics(service_metadata(m->service))) {
            const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
            if (t->rules.tier.epoch != 0) {
                of_topic(m, &topic_families[i], t);
            }
        }
    }
}
