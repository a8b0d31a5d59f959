/* What the partitions that this node leads keep. With very many partitions only the largest have metrics of their own.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/http/metrics.h"

struct size_family {
    const char *name;
    const char *help;
    size_t offset; /* of the int64_t in struct partition_size; below 0: no sample */
    int64_t per_unit;
};

static const struct size_family families[] = {
    {"cairn_partition_bytes", "Size of the partition's records, as each replica stores them.",
     offsetof(struct partition_size, bytes), 1},
    {"cairn_partition_log_start_offset", "First offset of the partition that can still be read.",
     offsetof(struct partition_size, log_start), 1},
    {"cairn_partition_oldest_record_timestamp_seconds",
     "When the partition's oldest record was stored, in seconds since 1970. Absent if it has none.",
     offsetof(struct partition_size, oldest_ms), 1000},
};

static int largest_first(const void *a, const void *b)
{
    const struct partition_size *x = a;
    const struct partition_size *y = b;
    return x->bytes != y->bytes ? (x->bytes < y->bytes) - (x->bytes > y->bytes)
                                : (x->group > y->group) - (x->group < y->group);
}

/* All shards' partitions in one array, the largest first. NULL: there are none, or no memory. */
static struct partition_size *merge(const struct metrics *m, uint32_t *n)
{
    struct partition_size *all;
    uint32_t at = 0;

    *n = 0;
    for (uint32_t i = 0; i < m->n; i++) {
        *n += m->shards[i].n_sizes;
    }
    all = *n == 0 ? NULL : malloc(*n * sizeof *all);
    for (uint32_t i = 0; all != NULL && i < m->n; i++) {
        if (m->shards[i].n_sizes > 0) {
            memcpy(all + at, m->shards[i].sizes, m->shards[i].n_sizes * sizeof *all);
            at += m->shards[i].n_sizes;
        }
    }
    if (all != NULL) {
        qsort(all, *n, sizeof *all, largest_first);
    }
    return all;
}

static void sample(struct metrics *m, const struct size_family *f, const struct partition_size *size)
{
    const struct metadata_partition *p = metadata_fsm_partition_of_group(service_metadata(m->service), size->group);
    char number[16];
    struct metrics_label labels[] = {{"topic", p == NULL ? NULL : p->topic->name}, {"partition", number}};
    int64_t value;

    memcpy(&value, (const char *)size + f->offset, sizeof value);
    if (p != NULL && !metadata_is_coordinator(p->group) && value >= 0) {
        snprintf(number, sizeof number, "%u", p->partition);
        metrics_sample(&m->text, f->name, labels, 2, value / f->per_unit);
    }
}

void metrics_partitions(struct metrics *m)
{
    uint32_t n;
    struct partition_size *sizes = merge(m, &n);
    uint32_t n_shown = sizes == NULL ? 0 : n < METRICS_PARTITIONS_MAX ? n : METRICS_PARTITIONS_MAX;

    for (size_t f = 0; f < sizeof families / sizeof families[0]; f++) {
        metrics_family(&m->text, families[f].name, METRICS_GAUGE, families[f].help);
        for (uint32_t i = 0; i < n_shown; i++) {
            sample(m, &families[f], &sizes[i]);
        }
    }
    metrics_value(&m->text, "cairn_metrics_partitions_left_out", METRICS_GAUGE,
                  "Partitions that this node leads, but that are too many to have metrics of their own.", n - n_shown);
    free(sizes);
}
