#include "client/cli/topics/tier_print.h"

#include <inttypes.h>
#include <string.h>

/* NULL: it is not tiered, or its leader has not told. */
static const Cairn__Native__TieredRecords *tiered_of(const Cairn__Native__PartitionInfo *p)
{
    return p->kept != NULL ? p->kept->tiered : NULL;
}

static bool uploads_are_disabled(const Cairn__Native__TopicInfo *topic)
{
    for (size_t i = 0; i < topic->n_effective_configs; i++) {
        if (strcmp(topic->effective_configs[i]->key, "remote.log.copy.disable") == 0) {
            return strcmp(topic->effective_configs[i]->value, "true") == 0;
        }
    }
    return false;
}

static void add_row(const struct cli *cli, struct table *t, const Cairn__Native__PartitionInfo *p, bool disabled)
{
    const char *normal = disabled ? "disabled" : "ok";
    const Cairn__Native__TieredRecords *tiered = tiered_of(p);
    char cells[7][HUMAN_SIZE];
    char overdue[128];

    snprintf(cells[0], sizeof cells[0], "%u", p->partition);
    snprintf(cells[1], sizeof cells[1], "%" PRId64, tiered->local_start);
    table_add(t, cells[0], human_bytes((double)tiered->total_bytes, cells[2]),
              human_bytes((double)p->kept->bytes, cells[3]), human_bytes((double)tiered->remote_bytes, cells[4]),
              cells[1], human_bytes((double)tiered->upload_lag_bytes, cells[5]),
              tiered->upload_lag_bytes > 0 ? human_time((double)tiered->upload_lag_ms / 1000, cells[6]) : "-",
              tiered->upload_overdue_ms > 0 ? coloured(cli, COLOUR_BAD, "overdue", overdue) : normal);
}

void tier_print(const struct cli *cli, const Cairn__Native__TopicInfo *topic)
{
    static const char *const titles[] = {"PARTITION",   "TOTAL",      "LOCAL",   "REMOTE",
                                         "LOCAL-FIRST", "UPLOAD-LAG", "LAG-AGE", "UPLOADS"};
    char sizes[3][HUMAN_SIZE];
    double local_bytes = 0;
    double remote_bytes = 0;
    double lag_bytes = 0;
    bool disabled = uploads_are_disabled(topic);
    size_t n = 0;

    for (size_t i = 0; i < topic->n_partitions; i++) {
        const Cairn__Native__TieredRecords *tiered = tiered_of(topic->partitions[i]);
        if (tiered != NULL) {
            local_bytes += (double)topic->partitions[i]->kept->bytes;
            remote_bytes += (double)tiered->remote_bytes;
            lag_bytes += (double)tiered->upload_lag_bytes;
            n++;
        }
    }
    if (n == 0) {
        return;
    }
    printf("\nTiered storage: %s local, %s remote, %s not uploaded yet%s\n", human_bytes(local_bytes, sizes[0]),
           human_bytes(remote_bytes, sizes[1]), human_bytes(lag_bytes, sizes[2]),
           n < topic->n_partitions ? "; without the partitions that did not answer" : "");
    struct table *t = table_new(titles, "rrrrrrrt");
    for (size_t i = 0; i < topic->n_partitions; i++) {
        if (tiered_of(topic->partitions[i]) != NULL) {
            add_row(cli, t, topic->partitions[i], disabled);
        }
    }
    table_print(t, cli);
    table_free(t);
}
