/* What the partitions that this node leads keep: by topic, and on request by partition. */
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "node/http/metrics.h"

struct size_family {
    const char *name;
    const char *help;
    size_t offset; /* of the int64_t in struct partition_size; a value below 0 has no sample */
    int64_t per_unit;
};

static const struct size_family topic_families[] = {
    {"cairn_topic_bytes", "Size of the records in the topic's partitions that this node leads, without those that are only in a bucket.",
     offsetof(struct partition_size, bytes), 1},
    {"cairn_topic_stored_bytes", "What these partitions take on this node's disks, after compression.",
     offsetof(struct partition_size, disk_bytes), 1},
    {"cairn_topic_end_offsets",
     "Sum of the end offsets of these partitions. Its sum over all nodes grows with each record.",
     offsetof(struct partition_size, high_watermark), 1},
};

/* Only for topics with once.by. */
static const struct size_family once_families[] = {
    {"cairn_topic_once_values", "Values in the windows of the topic's partitions that this node leads.",
     offsetof(struct partition_size, once.values), 1},
    {"cairn_topic_once_disk_bytes", "Their size on disk.", offsetof(struct partition_size, once.disk_bytes), 1},
    {"cairn_topic_once_memory_bytes", "Their size in memory.", offsetof(struct partition_size, once.memory_bytes), 1},
    {"cairn_topic_once_dropped_records", "Repeats that these partitions have dropped since they were created.",
     offsetof(struct partition_size, once.dropped), 1},
};

static const struct size_family partition_families[] = {
    {"cairn_partition_bytes", "Size of the partition's records, as clients see them.",
     offsetof(struct partition_size, bytes), 1},
    {"cairn_partition_stored_bytes", "What the partition takes on this node's disk, after compression.",
     offsetof(struct partition_size, disk_bytes), 1},
    {"cairn_partition_log_start_offset", "First offset of the partition that can still be read.",
     offsetof(struct partition_size, log_start), 1},
    {"cairn_partition_end_offset", "Offset that the partition's next record gets.",
     offsetof(struct partition_size, high_watermark), 1},
    {"cairn_partition_oldest_record_timestamp_seconds",
     "When the partition's oldest record was stored, in seconds since 1970. Absent if it has none.",
     offsetof(struct partition_size, oldest_ms), 1000},
};

bool metrics_by_partition(const struct metrics *m, const char *topic)
{
    return strcmp(m->partitions_of, "*") == 0 || strcmp(m->partitions_of, topic) == 0;
}

/* One sample with the sum over partitions [@begin, @end) of @t, unless this node leads none of them. */
static void sample(struct metrics *m, const struct size_family *f, const struct metadata_topic *t, uint32_t begin,
                   uint32_t end, unsigned n_labels)
{
    char number[16];
    const struct metrics_label labels[] = {{"topic", t->name}, {"partition", number}};
    bool any = false;
    int64_t sum = 0;

    for (uint32_t i = begin; i < end; i++) {
        const struct partition_size *size = survey_led(&m->survey, t->partitions[i].group);
        int64_t value;
        if (size != NULL) {
            memcpy(&value, (const char *)size + f->offset, sizeof value);
            sum += value;
            any = true;
        }
    }
    if (any && sum >= 0) {
        snprintf(number, sizeof number, "%u", begin);
        metrics_sample(&m->text, f->name, labels, n_labels, sum / f->per_unit);
    }
}

static void by_topic(struct metrics *m, const struct size_family *f, bool once_only)
{
    metrics_family(&m->text, f->name, METRICS_GAUGE, f->help);
    list_for_each (pos, metadata_fsm_topics(service_metadata(m->service))) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        if (!once_only || t->rules.once.window_ms != 0) {
            sample(m, f, t, 0, t->n_partitions, 1);
        }
    }
}

static void open_transactions(struct metrics *m)
{
    metrics_family(&m->text, "cairn_topic_open_transaction_seconds", METRICS_GAUGE,
                   "For how long an open transaction has held back records of the topic here. Absent if none does.");
    list_for_each (pos, metadata_fsm_topics(service_metadata(m->service))) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        int64_t longest_ms = 0;

        for (uint32_t i = 0; i < t->n_partitions && !topic_follows(&t->mirroring); i++) {
            const struct partition_size *size = survey_led(&m->survey, t->partitions[i].group);
            if (size != NULL) {
                longest_ms = MAX(longest_ms, size->blocked_ms);
            }
        }
        if (longest_ms > 0) {
            metrics_sample(&m->text, "cairn_topic_open_transaction_seconds", &(struct metrics_label){"topic", t->name}, 1, longest_ms / 1000);
        }
    }
}

void metrics_partitions(struct metrics *m)
{
    const struct list *topics = metadata_fsm_topics(service_metadata(m->service));

    for (size_t f = 0; f < sizeof topic_families / sizeof topic_families[0]; f++) {
        by_topic(m, &topic_families[f], false);
    }
    open_transactions(m);
    for (size_t f = 0; f < sizeof once_families / sizeof once_families[0]; f++) {
        by_topic(m, &once_families[f], true);
    }
    for (size_t f = 0; f < sizeof partition_families / sizeof partition_families[0]; f++) {
        metrics_family(&m->text, partition_families[f].name, METRICS_GAUGE, partition_families[f].help);
        list_for_each (pos, topics) {
            const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
            for (uint32_t i = 0; i < t->n_partitions && metrics_by_partition(m, t->name); i++) {
                sample(m, &partition_families[f], t, i, i + 1, 2);
            }
        }
    }
}
