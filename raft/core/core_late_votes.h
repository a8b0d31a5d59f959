/* Rule 25, for the part of the owner that would end an election early. */
#ifndef CAIRN_CORE_LATE_VOTES_H
#define CAIRN_CORE_LATE_VOTES_H

#include <stdbool.h>

struct core;

/* Whether this replica is a candidate whose elections last longer than usual, because votes have come too late. */
bool core_has_late_votes(const struct core *core);

#endif
