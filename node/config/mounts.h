/* Finds a file system that the machine's configuration expects at or above a directory, but that is not mounted. */
#ifndef CAIRN_CONFIG_MOUNTS_H
#define CAIRN_CONFIG_MOUNTS_H

#include <limits.h>

/* Reads fstab and the mount units of systemd in @etc, which is "/etc" except in tests. @dir need not exist.
 * True: @point is the mount point. */
bool mounts_find_missing(const char *etc, const char *dir, char point[PATH_MAX]);

/* Whatever mounts a disk, a node can tell from its last start. @note is a file on another disk than @dir.
 * The first writes the mount point of @dir there, or removes the file if @dir is on the root file system. */
void mounts_write_note(const char *note, const char *dir);
bool mounts_find_noted(const char *note, const char *dir, char point[PATH_MAX]);

#endif
