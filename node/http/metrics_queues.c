/* The queues that this node leads. */
#include <stdio.h>

#include "node/http/metrics.h"

#define ROW(field, type, unit, name, help)                                                                             \
    {                                                                                                                  \
        "cairn_" name, METRICS_##type, METRICS_NUMBER_##unit, offsetof(Cairn__Native__QueueStatus, field), help        \
    }

static const struct metrics_row rows[] = {
    ROW(lag, GAUGE, U64, "queue_lag_records", "Records that the group has not finished. For dead letters: open ones."),
    ROW(locked, GAUGE, U32, "queue_locked_records", "Records that members have now."),
    ROW(delayed, GAUGE, U32, "queue_delayed_records", "Records that wait for their next attempt."),
    ROW(behind, GAUGE, U32, "queue_behind_records", "Records that wait for an earlier one of their key."),
    ROW(leaving, GAUGE, U32, "queue_leaving_records", "Records on their way to the dead letters or to a retry."),
    ROW(full, GAUGE, U32, "queue_full", "1 while the group is at its limit of unfinished records."),
    ROW(dead, COUNTER, U64, "queue_dead_letters_total", "Records that were moved to the dead letters."),
    ROW(dropped, COUNTER, U64, "queue_dropped_records_total",
        "Records that a share group without a dead-letter topic has given up."),
    ROW(lost, COUNTER, U64, "queue_lost_records_total",
        "Records that retention or compaction removed while they waited."),
};

struct labels {
    struct metrics_label all[5];
    char partition[12];
    char key[24];
};

static void label(struct labels *l, const Cairn__Native__QueueStatus *q)
{
    static const char *const kinds[] = {"share", "failed", "dead"}; /* a group may read its own dead letters */

    snprintf(l->partition, sizeof l->partition, "%u", q->partition);
    l->all[0] = (struct metrics_label){"group", q->group};
    l->all[1] = (struct metrics_label){"topic", q->topic};
    l->all[2] = (struct metrics_label){"partition", l->partition};
    l->all[3] = (struct metrics_label){"kind", kinds[q->kind]};
    l->all[4] = (struct metrics_label){"key", l->key};
}

/* Those who read metrics may not read records, so the offset of a record stands for its key. */
static void label_key(struct labels *l, const Cairn__Native__QueueKey *key)
{
    snprintf(l->key, sizeof l->key, "@%lld", (long long)key->offset);
}

void metrics_queues(struct metrics *m, Cairn__Native__QueueStatus **queues, size_t n)
{
    struct labels l;

    for (const struct metrics_row *row = rows; row < rows + sizeof rows / sizeof rows[0]; row++) {
        metrics_family(&m->text, row->name, row->type, row->help);
        for (size_t i = 0; i < n; i++) {
            label(&l, queues[i]);
            metrics_row_sample(&m->text, row, queues[i], l.all, 4);
        }
    }
    metrics_family(&m->text, "cairn_queue_key_records", METRICS_GAUGE,
                   "While a queue is full: the unfinished records of the three keys that have most. The label is "
                   "@OFFSET of a record with the key.");
    for (size_t i = 0; i < n; i++) {
        for (size_t k = 0; queues[i]->full && k < queues[i]->n_keys; k++) {
            label(&l, queues[i]);
            label_key(&l, queues[i]->keys[k]);
            metrics_sample(&m->text, "cairn_queue_key_records", l.all, 5, queues[i]->keys[k]->records);
        }
    }
}
