/* Why groups have no leader although most of their nodes are running. The metadata does not show which replicas
 * are lost, nor which have a vote, so this asks their nodes. Every node gets the same answer. Hub thread. */
#ifndef CAIRN_CONTROL_LOSSES_H
#define CAIRN_CONTROL_LOSSES_H

#include <stdbool.h>
#include <stdint.h>

#define LOSSES_TIMEOUT_MS 2000 /* for all partitions together */

struct control;
struct control_losses;

enum loss {
    LOSS_NONE,     /* nothing is known that would prevent an election */
    LOSS_POSSIBLE, /* the voters that are not lost need a node that is down, or time ran out after other losses */
    LOSS_MAJORITY, /* only a recovery helps */
};

/* Sets *@out, to NULL if memory is short, and then calls @done, perhaps inside the call. The caller frees *@out with
 * free() after that. @is_stale: the metadata group has not answered, so it is examined too. */
void control_find_losses(struct control *c, bool is_stale, struct control_losses **out, void (*done)(void *data),
                         void *data);
enum loss control_loss_of(const struct control_losses *l, uint64_t group); /* @l may be NULL */

#endif
