/* Warns of a directory of log.dirs whose disk is probably not mounted: it is on the system's file system although
 * another one is not, and it is new, or its logs were on another file system before.
 *
 * The empty file `own-disk` in the folder of a log says that the log belongs on a disk of its own. It moves with the
 * folder, and keeps the warning up across restarts. An operator who wants the log where it is deletes the file. */
#ifndef CAIRN_NODE_SYSTEM_DISK_H
#define CAIRN_NODE_SYSTEM_DISK_H

#include <stdio.h>

#include "node/config/config.h"
#include "node/service/health/service_check.h"

struct system_disk {
    struct check_hook hook;
    const struct config *config;
    uint32_t suspects; /* one bit for each such directory of log.dirs */
};

/* Call it before the node creates any logs. It writes nothing. @d borrows @config. */
void system_disk_find(struct system_disk *d, const struct config *config);
void system_disk_warn(const struct system_disk *d, FILE *out); /* for --check-config */
/* Once the node is open: logs the warnings, writes the files, and adds the check to @service. Hub thread. */
void system_disk_start(struct system_disk *d, struct service *service, struct logger *logger);

#endif
