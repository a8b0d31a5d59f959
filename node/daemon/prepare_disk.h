/* cairnd prepare-disk: creates empty logs on a new disk, in place of those that were lost with the old one. The node
 * uses them only after "cairn node replace". */
#ifndef CAIRN_NODE_PREPARE_DISK_H
#define CAIRN_NODE_PREPARE_DISK_H

#include "node/config/config.h"

/* @dir is one of log.dirs, and is created if it does not exist. Prints what it has done, and may change the user as
 * config_leave_root() does. Errors: ERR_CONFIG with @errmsg (CONFIG_ERRMSG_SIZE). */
int prepare_disk(const struct config *c, const char *dir, char *errmsg) MUST_USE;

#endif
