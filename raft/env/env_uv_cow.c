#include "raft/env/env_uv_cow.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#define BTRFS_MAGIC 0x9123683e

/* NULL: the file system overwrites in place. */
static const char *cow_name(const struct statfs *fs)
{
    static const struct {
        uint32_t magic;
        const char *name;
    } known[] = {{BTRFS_MAGIC, "btrfs"}, {0x2fc12fc1, "zfs"}, {0xca451a4e, "bcachefs"}, {0x3434, "nilfs2"}};

    for (size_t i = 0; i < sizeof known / sizeof known[0]; i++) {
        if (known[i].magic == (uint32_t)fs->f_type) {
            return known[i].name;
        }
    }
    return NULL;
}

bool env_uv_cow_disable(int fd)
{
    struct statfs fs;
    int flags = 0;

    if (fstatfs(fd, &fs) != 0 || cow_name(&fs) == NULL) {
        return true;
    }
    if (ioctl(fd, FS_IOC_GETFLAGS, &flags) != 0) {
        return false;
    }
    /* Btrfs refuses the combination with the attributes for compression, which a file inherits from its directory. */
    flags = (flags & ~(FS_COMPR_FL | FS_NOCOMP_FL)) | FS_NOCOW_FL;
    if (ioctl(fd, FS_IOC_SETFLAGS, &flags) != 0) {
        return false;
    }
    /* A file system may accept the attribute and ignore it. */
    return ioctl(fd, FS_IOC_GETFLAGS, &flags) == 0 && (flags & FS_NOCOW_FL) != 0;
}

bool env_uv_cow_left_on(int fd)
{
    struct statfs fs;
    int flags = 0;

    return fstatfs(fd, &fs) == 0 && (uint32_t)fs.f_type == BTRFS_MAGIC && ioctl(fd, FS_IOC_GETFLAGS, &flags) == 0 &&
           (flags & FS_NOCOW_FL) == 0;
}

const char *env_uv_cow_forced(const char *dir)
{
    struct statfs fs;

    if (statfs(dir, &fs) != 0 || cow_name(&fs) == NULL) {
        return NULL;
    }
    int fd = open(dir, O_TMPFILE | O_WRONLY | O_CLOEXEC, S_IRUSR | S_IWUSR);
    if (fd < 0) {
        return errno == EOPNOTSUPP ? cow_name(&fs) : NULL; /* older versions of ZFS have no unnamed files */
    }
    bool disabled = env_uv_cow_disable(fd);
    close(fd);
    return disabled ? NULL : cow_name(&fs);
}
