/* The founders of a restored partition get their logs from the backup. reconcile.c leaves such replicas alone until the
 * restore has imported them, or has given them up. Hub thread. */
#ifndef CAIRN_CONTROL_IMPORT_H
#define CAIRN_CONTROL_IMPORT_H

#include "node/control/control.h"
#include "raft/group/import.h"

enum control_import {
    CONTROL_IMPORT_NONE,      /* this node has its replica of the group, or is no founder of it */
    CONTROL_IMPORT_UNDECIDED, /* it has not compared the group with the metadata yet */
    CONTROL_IMPORT_NEEDED
};
enum control_import control_import_state(const struct control *c, uint64_t group);

/* If the import is needed, fills in the first part of @import. The replica is then the caller's until it ends that. */
bool control_import_begin(struct control *c, uint64_t group, struct group_import *import);
/* @started: the replica runs. Otherwise it is imported again, begins empty or is deleted, as the metadata says. */
void control_import_end(struct control *c, uint64_t group, bool started);

#endif
