#include "client/cli/topics/traffic_print.h"

#include "proto/native/key_text.h"

#define KEYS_TEXT_SIZE (4 * KEY_TEXT_SIZE)

/* NULL: its leader has not told. */
static const Cairn__Native__PartitionTraffic *traffic_of(const Cairn__Native__PartitionInfo *p)
{
    return p->kept != NULL ? p->kept->traffic : NULL;
}

static void add_row(struct table *t, uint32_t partition, const Cairn__Native__PartitionTraffic *traffic)
{
    char keys[KEYS_TEXT_SIZE] = "-";
    char cells[5][HUMAN_SIZE];
    char key[KEY_TEXT_SIZE];
    size_t at = 0;

    for (size_t i = 0; i < traffic->n_keys && at < sizeof keys; i++) {
        at += (size_t)snprintf(keys + at, sizeof keys - at, "%s%s %.0f%%", i > 0 ? ", " : "",
                               key_text(traffic->keys[i], key), 100.0 * traffic->keys[i]->share);
    }
    snprintf(cells[0], sizeof cells[0], "%u", partition);
    snprintf(cells[1], sizeof cells[1], "%.1f%%", 100.0 * traffic->share);
    table_add(t, cells[0], cells[1], human_count(traffic->records_in_per_s, cells[2]),
              human_bytes((double)traffic->bytes_in_per_s, cells[3]),
              human_bytes((double)traffic->bytes_out_per_s, cells[4]), keys);
}

static bool is_active(const Cairn__Native__PartitionTraffic *traffic)
{
    return traffic != NULL && (traffic->bytes_in_per_s > 0 || traffic->bytes_out_per_s > 0);
}

void traffic_print(struct cli *cli, const Cairn__Native__TopicInfo *topic)
{
    static const char *const titles[] = {"PARTITION", "SHARE", "RECORDS/S", "IN/S", "OUT/S", "HEAVIEST KEYS"};
    size_t active = 0;
    struct table *t;

    for (size_t i = 0; i < topic->n_partitions; i++) {
        active += is_active(traffic_of(topic->partitions[i]));
    }
    if (active == 0) {
        return;
    }
    printf("\nTraffic of about the last minute, in %zu of %zu partitions:\n", active, topic->n_partitions);
    t = table_new(titles, "rrrrrt");
    for (size_t i = 0; i < topic->n_partitions; i++) {
        if (is_active(traffic_of(topic->partitions[i]))) {
            add_row(t, topic->partitions[i]->partition, traffic_of(topic->partitions[i]));
        }
    }
    table_print(t, cli);
    table_free(t);
}
