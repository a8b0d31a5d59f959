/* When self-healing leaves dead nodes to an operator. Both node/control and "cairn cluster what-if" ask here. */
#ifndef CAIRN_BASE_HEAL_WAIT_H
#define CAIRN_BASE_HEAL_WAIT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct heal_facts {
    bool is_disabled;
    bool rack_is_missing; /* a rack of several nodes has none that runs */
    uint32_t holders;     /* nodes with replicas */
    uint32_t missing;     /* of these: down, and not being decommissioned */
};

/* When many nodes are missing, the network is the likely cause. Copying all that they have would harm the others.
 * NULL: healing does not wait. */
static inline const char *heal_wait_reason(struct heal_facts facts)
{
    if (facts.is_disabled) {
        return "heal.enable is false";
    }
    if (facts.rack_is_missing) {
        return "a whole rack is missing, so healing waits for an operator";
    }
    if (3 * facts.missing > facts.holders) {
        return "more than a third of the nodes are missing, so healing waits for an operator";
    }
    return NULL;
}

#endif
