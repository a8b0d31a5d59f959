/* Mounts that are missing, with a directory that imitates /etc. */
#include "node/config/mounts.h"

#include <fcntl.h>
#include <ftw.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "proto/base/err.h"
#include "proto/base/text.h"

/* The working directory of each test, and its /etc. */
static char root[PATH_MAX];

static int setup(void **state)
{
    char name[] = "cairn-mounts-XXXXXX";
    const char *base = getenv("TMPDIR");

    assert_int_equal(chdir(base != NULL ? base : "/tmp"), 0);
    assert_non_null(mkdtemp(name));
    assert_non_null(realpath(name, root));
    assert_int_equal(chdir(root), 0);
    assert_int_equal(mkdir("my disk", S_IRWXU), 0);
    return 0;
}

static int remove_one(const char *path, const struct stat *status, int kind, struct FTW *walk)
{
    return remove(path);
}

static int teardown(void **state)
{
    return nftw(root, remove_one, 1, FTW_DEPTH | FTW_PHYS);
}

/* The file gets @before, the root, and @after. */
static void put(const char *name, const char *before, const char *after)
{
    int fd = open(name, O_WRONLY | O_CREAT | O_CLOEXEC, S_IRWXU);

    assert_true(dprintf(fd, "%s%s%s", before, root, after) > 0);
    assert_int_equal(close(fd), 0);
}

/* @expected is below the root. NULL: no mount is missing. */
static void assert_missing(const char *dir, const char *expected)
{
    char point[PATH_MAX];
    char path[2 * PATH_MAX];

    assert_int_equal(mounts_find_missing(root, dir, point), expected != NULL);
    if (expected != NULL) {
        (void)snprintf(path, sizeof path, "%s/%s", root, expected);
        assert_string_equal(point, path);
    }
}

static void every_path_below_an_entry_of_fstab_needs_it(void **state)
{
    assert_missing("my disk", NULL);
    put("fstab", "UUID=1 ", "/my\\040disk/ xfs nofail 0 0\n");
    assert_int_equal(symlink("my disk", "link"), 0);
    assert_missing("my disk", "my disk");
    assert_missing("my disk/", "my disk");
    assert_missing("my disk/not/yet", "my disk");
    assert_missing("link/cairn", "my disk");
    assert_missing("my disk2", NULL);
    assert_missing(".", NULL);
}

static void the_mount_point_need_not_exist(void **state)
{
    put("fstab", "UUID=1 ", "/absent ext4 defaults 0 0\n");
    assert_missing("absent", "absent");
}

static void mounted_disks_and_comments_do_not_count(void **state)
{
    put("fstab", "UUID=0 / ext4 defaults 0 0\nUUID=2 none swap sw 0 0\nproc /proc proc defaults 0 0\n#UUID=1 ",
        "/absent ext4 defaults 0 0\n");
    assert_missing("absent", NULL);
    assert_missing("/proc/cairn", NULL);
}

static void a_mount_unit_counts(void **state)
{
    assert_int_equal(mkdir("systemd", S_IRWXU), 0);
    assert_int_equal(mkdir("systemd/system", S_IRWXU), 0);
    put("systemd/system/disk.mount", "[Mount]\nWhat=/dev/sdb\nWhere=", "/my disk\n");
    assert_missing("my disk/cairn", "my disk");
    assert_missing("other", NULL);
}

static void the_mount_of_the_last_start_counts(void **state)
{
    char point[PATH_MAX];
    char errmsg[ERRMSG_SIZE];
    char *text;

    assert_false(mounts_find_noted("note", "my disk/cairn", point));
    mounts_write_note("note", "/proc/cairn/not/yet");
    assert_int_equal(text_read_file("note", PATH_MAX, &text, errmsg), 0);
    assert_string_equal(text, "Where=/proc\n");
    free(text);
    assert_false(mounts_find_noted("note", "/proc/cairn", point));

    put("note", "Where=", "/my disk\n");
    assert_true(mounts_find_noted("note", "my disk/cairn", point));
    assert_false(mounts_find_noted("note", "other", point));

    mounts_write_note("note", "/cairn-on-the-root");
    assert_int_not_equal(access("note", F_OK), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(every_path_below_an_entry_of_fstab_needs_it, setup, teardown),
        cmocka_unit_test_setup_teardown(the_mount_point_need_not_exist, setup, teardown),
        cmocka_unit_test_setup_teardown(mounted_disks_and_comments_do_not_count, setup, teardown),
        cmocka_unit_test_setup_teardown(a_mount_unit_counts, setup, teardown),
        cmocka_unit_test_setup_teardown(the_mount_of_the_last_start_counts, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
