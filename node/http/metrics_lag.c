/* The lag of the consumer groups that this node coordinates. So each group is reported once in the cluster. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/http/metrics.h"

enum lag_value { LAG_OFFSET, LAG_RECORDS, LAG_MS, LAG_VALUES };

static const struct {
    const char *name;
    const char *help;
} families[LAG_VALUES] = {
    [LAG_OFFSET] = {"cairn_group_committed_offset",
                    "Offset that the consumer group has committed; for a topic, their sum."},
    [LAG_RECORDS] = {"cairn_group_lag_records",
                     "Records that the consumer group has not processed. Without a committed offset, all records "
                     "count. Absent while it is not known."},
    [LAG_MS] = {"cairn_group_lag_seconds",
                "Age of the first record that the consumer group has not processed. Absent while it is not known."},
};

/* Of @n partitions together. Below 0: not known. */
static int64_t value_of(enum lag_value which, const struct service_lag_part *parts, uint32_t n)
{
    uint64_t total = 0; /* clients may commit any offsets, so their sum may wrap */
    bool any = false;

    for (const struct service_lag_part *p = parts; p < parts + n; p++) {
        int64_t value = which == LAG_OFFSET ? p->offset : which == LAG_RECORDS ? p->lag : p->lag_ms;
        if (p->dormant) {
            continue;
        }
        if (which != LAG_OFFSET && (p->error != 0 || value < 0)) {
            return -1;
        }
        if (value >= 0) {
            total = which != LAG_MS ? total + (uint64_t)value : (uint64_t)value > total ? (uint64_t)value : total;
            any = true;
        }
    }
    return any ? (int64_t)total : -1;
}

static void group_samples(struct metrics *m, enum lag_value which, const struct service_lag_group *g)
{
    for (uint32_t at = 0, n; g->error == 0 && at < g->n_parts; at += n) {
        const struct service_lag_part *first = &g->parts[at];
        bool single = m->lag_per_partition || metrics_by_partition(m, first->topic_name);
        char number[16];
        const struct metrics_label labels[] = {
            {"group", g->group}, {"topic", first->topic_name}, {"partition", number}};
        int64_t value;

        n = 1;
        while (!single && at + n < g->n_parts && strcmp(first[n].topic_name, first->topic_name) == 0) {
            n++;
        }
        value = value_of(which, first, n);
        snprintf(number, sizeof number, "%d", first->partition);
        if (value >= 0 && which == LAG_MS) {
            metrics_sample_seconds(&m->text, families[which].name, labels, single ? 3 : 2, (uint64_t)value, 1000);
        } else if (value >= 0) {
            metrics_sample(&m->text, families[which].name, labels, single ? 3 : 2, value);
        }
    }
}

static int by_topic(const void *a, const void *b)
{
    const struct service_lag_part *x = a;
    const struct service_lag_part *y = b;
    int order = strcmp(x->topic_name, y->topic_name);
    return order != 0 ? order : (x->partition > y->partition) - (x->partition < y->partition);
}

void metrics_lag(struct metrics *m)
{
    metrics_value(&m->text, "cairn_consumer_groups", METRICS_GAUGE, "Consumer groups that this node coordinates.",
                  m->lag.n_groups);
    metrics_family(&m->text, "cairn_group_lag_unknown", METRICS_GAUGE,
                   "1 for a consumer group that has committed nothing and has no members that read a topic.");
    for (uint32_t i = 0; i < m->lag.n_groups; i++) {
        const struct service_lag_group *g = &m->lag.groups[i];
        if (g->error == 0 && g->n_parts == 0) {
            metrics_sample(&m->text, "cairn_group_lag_unknown", &(struct metrics_label){"group", g->group}, 1, 1);
        } else if (g->error == 0) {
            qsort(g->parts, g->n_parts, sizeof g->parts[0], by_topic);
        }
    }
    for (enum lag_value which = 0; which < LAG_VALUES; which++) {
        metrics_family(&m->text, families[which].name, METRICS_GAUGE, families[which].help);
        for (uint32_t i = 0; i < m->lag.n_groups; i++) {
            group_samples(m, which, &m->lag.groups[i]);
        }
    }
}
