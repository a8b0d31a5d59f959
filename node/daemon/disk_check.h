/* Findings about the file systems that hold the logs. A log allocates its files ahead, so it can have room left, and
 * look healthy, for some time after other programs have taken every byte or inode. */
#ifndef CAIRN_NODE_DISK_CHECK_H
#define CAIRN_NODE_DISK_CHECK_H

#include "node/config/config.h"
#include "node/service/health/service_check.h"

struct disk_check {
    struct check_hook hook;
    const struct config *config;
};

/* Adds the check to @service. The caller keeps @check and @config while requests are served. Hub thread. */
void disk_check_register(struct disk_check *check, struct service *service, const struct config *config);
/* Logs that a file system of the node is in memory, or always copies on write. */
void disk_check_log_file_systems(const struct service *service, const struct config *config, struct logger *logger);

#endif
