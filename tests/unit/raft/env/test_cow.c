/* Copy-on-write, on file systems that the test plays by replacing the system calls. */
#include <errno.h>
#include <linux/fs.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/vfs.h>

#include <cmocka.h>

#include "raft/env/env_uv_cow.h"

#define EXT4 0xef53
#define BTRFS 0x9123683e
#define ZFS 0x2fc12fc1

enum attribute { ATTRIBUTE_WORKS, ATTRIBUTE_REFUSED, ATTRIBUTE_IGNORED };

static struct file_system {
    uint32_t magic;
    enum attribute no_cow;
    int flags;
} played;

int __wrap_statfs(const char *path, struct statfs *fs);
int __wrap_fstatfs(int fd, struct statfs *fs);
int __wrap_ioctl(int fd, unsigned long request, int *flags);

int __wrap_statfs(const char *path, struct statfs *fs)
{
    return __wrap_fstatfs(0, fs);
}

int __wrap_fstatfs(int fd, struct statfs *fs)
{
    *fs = (struct statfs){.f_type = played.magic};
    return 0;
}

int __wrap_ioctl(int fd, unsigned long request, int *flags)
{
    if (request == FS_IOC_GETFLAGS) {
        *flags = played.flags;
    } else if (played.no_cow == ATTRIBUTE_REFUSED || (*flags & FS_COMPR_FL) != 0) {
        errno = EOPNOTSUPP;
        return -1;
    } else if (played.no_cow == ATTRIBUTE_WORKS) {
        played.flags = *flags;
    }
    return 0;
}

static void a_file_system_that_overwrites_is_left_alone(void **state)
{
    played = (struct file_system){EXT4, ATTRIBUTE_WORKS, 0};
    assert_true(env_uv_cow_disable(0));
    assert_null(env_uv_cow_forced("/tmp"));
    assert_int_equal(played.flags, 0);
}

static void the_attribute_replaces_compression_and_keeps_the_others(void **state)
{
    played = (struct file_system){BTRFS, ATTRIBUTE_WORKS, FS_COMPR_FL | FS_NOATIME_FL};
    assert_true(env_uv_cow_disable(0));
    assert_int_equal(played.flags, FS_NOCOW_FL | FS_NOATIME_FL);
}

static void a_file_system_that_refuses_or_ignores_the_attribute_is_named(void **state)
{
    played = (struct file_system){ZFS, ATTRIBUTE_REFUSED, 0};
    assert_string_equal(env_uv_cow_forced("/tmp"), "zfs");
    played = (struct file_system){BTRFS, ATTRIBUTE_IGNORED, 0};
    assert_string_equal(env_uv_cow_forced("/tmp"), "btrfs");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_file_system_that_overwrites_is_left_alone),
        cmocka_unit_test(the_attribute_replaces_compression_and_keeps_the_others),
        cmocka_unit_test(a_file_system_that_refuses_or_ignores_the_attribute_is_named),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
