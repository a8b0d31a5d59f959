/* Finds a file system that the machine's configuration expects at or above a directory, but that is not mounted. */
#ifndef CAIRN_CONFIG_MOUNTS_H
#define CAIRN_CONFIG_MOUNTS_H

#include <limits.h>

/* Reads fstab and the mount units of systemd in @etc, which is "/etc" except in tests. @dir need not exist.
 * True: @point is the mount point. */
bool mounts_find_missing(const char *etc, const char *dir, char point[PATH_MAX]);

#endif
