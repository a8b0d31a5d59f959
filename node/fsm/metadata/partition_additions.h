/* The latest additions of partitions to topics. Coordinators use them to start the groups that already read such a
 * topic at the beginning of its new partitions (node/fsm/coordinator/added_partitions.c). */
#ifndef CAIRN_FSM_PARTITION_ADDITIONS_H
#define CAIRN_FSM_PARTITION_ADDITIONS_H

#include "node/fsm/metadata/metadata_fsm.h"

#define PARTITION_ADDITIONS_MAX 1024 /* beyond it, the oldest is forgotten */

struct partition_addition {
    struct uuid topic;
    uint64_t index; /* of the command */
    uint32_t begin; /* the new partitions */
    uint32_t end;
};
static_assert(sizeof(struct partition_addition) == 32, "no padding: it is hashed as bytes");

/* As coordinators get it, because classic groups subscribe by name. */
struct named_addition {
    struct partition_addition added;
    char name[METADATA_NAME_MAX + 1];
};

/* Oldest first. Valid until the next command is applied. */
const struct partition_addition *partition_additions(const struct metadata_fsm *m, uint32_t *n);
/* For the state machine. Errors: ERR_NOMEM. */
int partition_additions_append(struct metadata_fsm *m, const struct partition_addition *added) MUST_USE;

#endif
