#include "client/cli/groups/group_print.h"

static void number_fill(char *out, size_t size, int64_t n)
{
    if (n < 0) {
        snprintf(out, size, "-");
    } else {
        snprintf(out, size, "%lld", (long long)n);
    }
}

void lag_cells_fill(const struct cairn_partition_lag *p, struct lag_cells *cells)
{
    snprintf(cells->partition, sizeof cells->partition, "%d", p->partition);
    if (p->offset < 0) {
        snprintf(cells->committed, sizeof cells->committed, "none");
    } else {
        number_fill(cells->committed, sizeof cells->committed, p->offset);
    }
    number_fill(cells->end, sizeof cells->end, p->end_offset);
    number_fill(cells->lag, sizeof cells->lag, p->lag);
    if (p->lag_ms < 0) {
        snprintf(cells->behind, sizeof cells->behind, "-");
    } else if (p->lag_ms < 60000) {
        snprintf(cells->behind, sizeof cells->behind, "%.1f s", (double)p->lag_ms / 1000);
    } else {
        human_time((double)p->lag_ms / 1000, cells->behind);
    }
}

int lag_end(const struct cairn_group_lag *lag)
{
    const struct cairn_partition_lag *first = NULL;
    size_t unknown = 0;

    for (size_t i = 0; i < lag->count; i++) {
        if (lag->partitions[i].code != 0) {
            first = first != NULL ? first : &lag->partitions[i];
            unknown++;
        }
    }
    if (first == NULL) {
        return EXIT_OK;
    }
    fprintf(stderr, "cairn: the lag of %zu partition%s is not known; %s partition %d: %s\n", unknown,
            unknown == 1 ? "" : "s", first->topic, first->partition, cairn_error_text(first->code));
    return EXIT_FAILED;
}
