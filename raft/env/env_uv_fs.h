/* Which file system a directory is on. */
#ifndef CAIRN_ENV_UV_FS_H
#define CAIRN_ENV_UV_FS_H

#include <stdbool.h>
#include <stdint.h>

/* Equal for directories that share their space, unlike st_dev, which differs between the subvolumes of one Btrfs.
 * 0: @dir cannot be examined. */
uint64_t env_uv_fs_id(const char *dir);
/* Whether @dir is on tmpfs or ramfs, where fsync succeeds without making anything durable. */
bool env_uv_fs_is_in_memory(const char *dir);

#endif
