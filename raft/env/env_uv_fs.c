#include "raft/env/env_uv_fs.h"

#include <fcntl.h>
#include <linux/btrfs.h>
#include <linux/magic.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

static bool has_type(const char *dir, uint32_t magic)
{
    struct statfs fs;

    return statfs(dir, &fs) == 0 && (uint32_t)fs.f_type == magic;
}

/* From the file system's UUID, because f_fsid depends on the subvolume too. The ioctl needs no privileges. */
static uint64_t btrfs_id(const char *dir, uint64_t fallback)
{
    struct btrfs_ioctl_fs_info_args info = {0};
    uint64_t halves[2];
    int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    if (fd < 0) {
        return fallback;
    }
    int rv = ioctl(fd, BTRFS_IOC_FS_INFO, &info);
    (void)close(fd);
    if (rv != 0) {
        return fallback;
    }
    memcpy(halves, info.fsid, sizeof halves);
    return halves[0] ^ halves[1];
}

uint64_t env_uv_fs_id(const char *dir)
{
    struct stat st;

    if (stat(dir, &st) != 0) {
        return 0;
    }
    if (has_type(dir, BTRFS_SUPER_MAGIC)) {
        return btrfs_id(dir, st.st_dev);
    }
    return st.st_dev;
}

bool env_uv_fs_is_in_memory(const char *dir)
{
    return has_type(dir, TMPFS_MAGIC) || has_type(dir, RAMFS_MAGIC);
}
