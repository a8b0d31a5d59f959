#include "client/cli/cluster/racks.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

static int by_rack(const void *a, const void *b)
{
    return strcmp(((const struct rack_row *)a)->rack, ((const struct rack_row *)b)->rack);
}

/* Returns the number of racks. */
static size_t add_up(struct rack_row *rows, size_t count)
{
    size_t racks = 0;

    qsort(rows, count, sizeof *rows, by_rack);
    for (size_t i = 0; i < count; i++) {
        if (racks == 0 || by_rack(&rows[racks - 1], &rows[i]) != 0) {
            rows[racks++] = rows[i];
            continue;
        }
        rows[racks - 1].nodes += rows[i].nodes;
        rows[racks - 1].down += rows[i].down;
        for (size_t k = 0; k < RACK_SUMS; k++) {
            rows[racks - 1].sums[k] += rows[i].sums[k];
        }
    }
    return racks;
}

void racks_print(const struct cli *cli, struct rack_row *rows, size_t count, const char *const titles[RACK_SUMS],
                 bool bytes)
{
    const char *const all_titles[] = {"RACK", "NODES", "DOWN", titles[0], titles[1]};
    struct table *t = table_new(all_titles, "lrrrr");
    size_t racks = add_up(rows, count);

    for (size_t i = 0; i < racks; i++) {
        char nodes[HUMAN_SIZE];
        char down[HUMAN_SIZE];
        char sums[RACK_SUMS][HUMAN_SIZE];
        char alarm[128];

        (void)snprintf(nodes, sizeof nodes, "%u", rows[i].nodes);
        (void)snprintf(down, sizeof down, "%u", rows[i].down);
        for (size_t k = 0; k < RACK_SUMS; k++) {
            if (bytes) {
                human_bytes((double)rows[i].sums[k], sums[k]);
            } else {
                (void)snprintf(sums[k], HUMAN_SIZE, "%" PRIu64, rows[i].sums[k]);
            }
        }
        table_add(t, rows[i].rack[0] != '\0' ? rows[i].rack : "-", nodes,
                  rows[i].down > 0 ? coloured(cli, COLOUR_BAD, down, alarm) : down, sums[0], sums[1]);
    }
    table_print(t, cli);
    table_free(t);
}
