/* Compares log.max.bytes with the logs that are on the disks, and with those that the next start adds. A node whose
 * limit is too low starts, but refuses records. */
#ifndef CAIRN_NODE_SIZE_CHECK_H
#define CAIRN_NODE_SIZE_CHECK_H

#include <stdio.h>

#include "node/config/config.h"

/* For --check-config: prints a warning to @out for each directory that holds more than its limit, or whose limit
 * shrinks because shards are added. It prints nothing for a new node, or if the logs cannot be found or read. The node
 * may be running. It also warns of a directory inside another one, for any node. */
void size_check_warn(const struct config *c, FILE *out);
/* With "log.max.bytes = auto", refuses a new directory that would take space from another one on its file system.
 * Errors: ERR_CONFIG with @errmsg. */
int size_check_new_dirs(const struct config *c, char *errmsg) MUST_USE;

#endif
