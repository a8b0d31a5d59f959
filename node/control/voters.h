/* Chooses the voters of the metadata group: 1, 3 or 5, on living nodes, in different racks where possible. Pure. */
#ifndef CAIRN_CONTROL_VOTERS_H
#define CAIRN_CONTROL_VOTERS_H

#include <stdbool.h>
#include <stdint.h>

struct voter_node {
    const char *rack; /* "": the node counts as a rack of its own */
    bool votes;
    bool leads;
    bool level; /* its replica lives, and has nearly everything */
    bool gone;  /* it has been missing for long */
    bool leaving;
    bool chosen; /* the result */
};

/* Five voters become three when fewer than five nodes are left that are not gone. Three become one only when nodes
 * leave. A voter that is down for a moment stays. */
void voters_choose(struct voter_node *nodes, uint32_t n);

#endif
