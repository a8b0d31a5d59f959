/* Sums over the nodes of each rack, for the summaries of large clusters. */
#ifndef CAIRN_CLI_RACKS_H
#define CAIRN_CLI_RACKS_H

#include "client/cli/cli.h"

#define RACK_SUMS 2

/* The caller makes one for each node, with @nodes = 1. */
struct rack_row {
    const char *rack; /* "": none */
    uint32_t nodes;
    uint32_t down;
    uint64_t sums[RACK_SUMS];
};

/* Prints a table with a row for each rack. @titles names the sums, and @bytes says whether they are sizes. Reorders and
 * overwrites @rows. */
void racks_print(const struct cli *cli, struct rack_row *rows, size_t count, const char *const titles[RACK_SUMS],
                 bool bytes);

#endif
