/* Scheduled delivery: the memory of this node's indexes, and the schedule topics whose partitions it leads. */
#include <string.h>
#include <sys/param.h>

#include "node/http/metrics.h"

/* Of a topic's partitions that this node leads. A value below 0 has no sample. */
struct schedule_totals {
    int64_t pending;
    int64_t fullest_percent;
    int64_t next_due_ms;
    int64_t late_ms;
    int64_t waiting;
};

static const struct schedule_family {
    const char *name;
    size_t offset;
    bool in_seconds;
    const char *help;
} families[] = {
    {"cairn_topic_schedule_pending_records", offsetof(struct schedule_totals, pending), false,
     "Records that are not delivered yet, in the partitions that this node leads. Absent while an index is "
     "incomplete."},
    {"cairn_topic_schedule_fullest_percent", offsetof(struct schedule_totals, fullest_percent), false,
     "How much of schedule.max.pending the fullest of these partitions uses."},
    {"cairn_topic_schedule_next_due_timestamp_seconds", offsetof(struct schedule_totals, next_due_ms), true,
     "When the earliest of their records is due, in seconds since 1970. Absent if there is none."},
    {"cairn_topic_schedule_late_seconds", offsetof(struct schedule_totals, late_ms), true,
     "How long the earliest pending record has been due."},
    {"cairn_topic_schedule_waiting_partitions", offsetof(struct schedule_totals, waiting), false,
     "Those of the partitions in which delivery waits, for a reason that cairn schedule describe shows."},
};

/* False: this node leads none of its partitions. */
static bool add_up(const struct metrics *m, const struct metadata_topic *t, struct schedule_totals *sum)
{
    bool leads = false;

    *sum = (struct schedule_totals){.next_due_ms = -1};
    for (uint32_t i = 0; i < t->n_partitions; i++) {
        const struct schedule_status *s = survey_schedule(&m->survey, &t->partitions[i]);

        if (s == NULL) {
            continue;
        }
        leads = true;
        sum->pending = s->complete && sum->pending >= 0 ? sum->pending + (int64_t)s->pending : -1;
        sum->fullest_percent = MAX(sum->fullest_percent, (int64_t)(100 * s->pending / MAX(s->pending_max, 1)));
        sum->late_ms = MAX(sum->late_ms, s->late_ms);
        sum->waiting += s->wait != SCHEDULE_WAIT_NONE;
        if (s->next_due_ms > 0 && (sum->next_due_ms < 0 || s->next_due_ms < sum->next_due_ms)) {
            sum->next_due_ms = s->next_due_ms;
        }
    }
    return leads;
}

static void write_family(struct metrics *m, const struct schedule_family *f)
{
    metrics_family(&m->text, f->name, METRICS_GAUGE, f->help);
    list_for_each (pos, metadata_fsm_topics(service_metadata(m->service))) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        const struct metrics_label label = {"topic", t->name};
        struct schedule_totals sum;
        int64_t value = -1;

        if (t->rules.schedule.enabled && add_up(m, t, &sum)) {
            memcpy(&value, (const char *)&sum + f->offset, sizeof value);
        }
        if (value >= 0 && f->in_seconds) {
            metrics_sample_seconds(&m->text, f->name, &label, 1, (uint64_t)value, 1000);
        } else if (value >= 0) {
            metrics_sample(&m->text, f->name, &label, 1, value);
        }
    }
}

void metrics_schedules(struct metrics *m)
{
    const struct schedule_report *node = &m->survey.shards[0].schedules;

    metrics_value(&m->text, "cairn_schedule_index_bytes", METRICS_GAUGE,
                  "Memory of the indexes of pending records on this node.", (int64_t)node->node_bytes);
    metrics_value(&m->text, "cairn_schedule_index_limit_bytes", METRICS_GAUGE,
                  "The part of memory.max.bytes at which this node refuses new scheduled records.",
                  (int64_t)node->node_max_bytes);
    for (size_t i = 0; i < sizeof families / sizeof families[0]; i++) {
        write_family(m, &families[i]);
    }
}
