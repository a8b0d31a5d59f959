/* For --check-config: compares log.max.bytes with the logs that are on the disks. A node whose limit is too low starts,
 * but refuses records. */
#ifndef CAIRN_NODE_SIZE_CHECK_H
#define CAIRN_NODE_SIZE_CHECK_H

#include <stdio.h>

#include "node/config/config.h"

/* Prints a warning to @out for each directory that holds more than its limit. It prints nothing for a new node, or if
 * the logs cannot be found or read. The node may be running. */
void size_check_warn(const struct config *c, FILE *out);

#endif
