/* log.dirs in the configuration, and the values that follow it. */
#include <ftw.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "node/config/config.h"

#define FLAGS(...) ((const char *const[]){__VA_ARGS__, NULL})
#define ARGUMENTS_MAX 16

static struct config config;
static char errmsg[CONFIG_ERRMSG_SIZE];
static char top[ENV_PATH_MAX];

/* The tests run in a new directory with a, b, c, and a symbolic link to b. */
static int setup(void **state)
{
    const char *base = getenv("TMPDIR");

    snprintf(top, sizeof top, "%s/cairn-log-dirs-XXXXXX", base != NULL ? base : "/tmp");
    assert_non_null(mkdtemp(top));
    assert_int_equal(chdir(top), 0);
    for (const char *const *dir = FLAGS("a", "b", "c"); *dir != NULL; dir++) {
        assert_int_equal(mkdir(*dir, 0700), 0);
    }
    return symlink("b", "link");
}

static int remove_one(const char *path, const struct stat *st, int type, struct FTW *place)
{
    return remove(path);
}

static int teardown(void **state)
{
    assert_int_equal(chdir("/"), 0);
    return nftw(top, remove_one, 8, FTW_DEPTH | FTW_PHYS);
}

static int load(const char *const *flags)
{
    const char *argv[ARGUMENTS_MAX] = {"cairnd", "--node.id=1", "--cluster.seeds=1@127.0.0.1:7500"};
    struct config_input input = {.argc = 3, .argv = (char *const *)(uintptr_t)argv};

    for (; *flags != NULL; flags++) {
        argv[input.argc++] = *flags;
    }
    input.machine = (struct machine){.cores = 1, .memory_bytes = 1U << 30, .cgroup_memory_bytes = MACHINE_UNLIMITED};
    int rv = config_load(&config, &input, errmsg);
    if (rv == 0) {
        rv = config_check(&config, errmsg);
    }
    return rv != 0 ? rv : config_check_places(&config, errmsg);
}

static void assert_loads(const char *const *flags)
{
    if (load(flags) != 0) {
        fail_msg("%s", errmsg);
    }
}

static void assert_fails(const char *const *flags, const char *text)
{
    assert_int_equal(load(flags), ERR_CONFIG);
    if (strstr(errmsg, text) == NULL) {
        fail_msg("not in the error: %s\nthe error: %s", text, errmsg);
    }
}

static void spaces_slashes_and_empty_entries_are_dropped(void **state)
{
    assert_int_equal(mkdir("my disk", 0700), 0);
    assert_loads(FLAGS("--data.dir=c", "--log.dirs= a// ,,\tmy disk/,"));
    assert_int_equal(config.n_log_dirs, 2);
    assert_string_equal(config.log_dirs.items[0].path, "a");
    assert_string_equal(config.log_dirs.items[1].path, "my disk");
    assert_loads(FLAGS("--data.dir=c", "--log.dirs="));
    assert_int_equal(config.n_log_dirs, 0);
    assert_fails(FLAGS("--log.dirs=,"), "up to 16 paths");
    assert_fails(FLAGS("--log.dirs=a,b\nc"), "directory 2 is not a valid path");
    assert_fails(FLAGS("--log.dirs=1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17"), "more than 16 directories");
}

static void each_directory_exists_and_is_listed_once(void **state)
{
    assert_fails(FLAGS("--data.dir=c", "--log.dirs=a,b,a/"), "a and a are the same directory");
    assert_fails(FLAGS("--data.dir=c", "--log.dirs=b,link"), "b and link are the same directory");
    assert_fails(FLAGS("--data.dir=c", "--log.dirs=a,gone"), "gone: No such file or directory; mount its disk");
    assert_fails(FLAGS("--data.dir=gone", "--log.dirs=gone"), "gone does not exist; mount its disk");
    assert_fails(FLAGS("--log.dirs=a/gone"), "mount its disk");
    assert_fails(FLAGS("--data.dir=c", "--log.dirs=a,/dev/null"), "/dev/null is not a directory");
    assert_fails(FLAGS("--data.dir=c", "--log.dirs=a,/dev/null/x"), "/dev/null/x is not a directory");
    assert_fails(FLAGS("--data.dir=c", "--log.dirs=a;b"), "a;b does not exist; separate directories with commas");
    assert_fails(FLAGS("--log.dirs=a b"), "a b does not exist; separate directories with commas");
    assert_fails(FLAGS("--data.dir=c", "--log.dirs=\"a,b\""), "do not quote them");
    assert_int_equal(mkdir("a/disk2", 0700), 0);
    assert_loads(FLAGS("--data.dir=.", "--log.dirs=a,a/disk2,link"));
}

static void shards_follow_the_directories(void **state)
{
    assert_loads(FLAGS("--data.dir=.", "--log.dirs=a,b,c"));
    assert_int_equal(config.shards, 3);
    assert_loads(FLAGS("--data.dir=.", "--log.dirs=a,b,c", "--shards=6"));
    assert_int_equal(config.shards, 6);
    assert_fails(FLAGS("--data.dir=.", "--log.dirs=a,b,c", "--shards=1"), "shards = 1: too few for the 3 directories");
}

static uint32_t auto_shards(const char *log_dirs, uint32_t cores, uint32_t stored)
{
    assert_loads(FLAGS("--data.dir=.", "--shards=auto", log_dirs));
    config.machine.cores = cores;
    assert_int_equal(config_resolve_shards(&config, stored, errmsg), 0);
    return config.shards;
}

static void auto_shards_are_a_quarter_of_the_cores(void **state)
{
    assert_int_equal(auto_shards("--log.dirs=", 1, 0), 1);
    assert_int_equal(auto_shards("--log.dirs=", 7, 0), 1);
    assert_int_equal(auto_shards("--log.dirs=", 8, 0), 2);
    assert_int_equal(auto_shards("--log.dirs=", 192, 0), 16);
    assert_int_equal(auto_shards("--log.dirs=a,b,c", 2, 0), 3);
    assert_int_equal(auto_shards("--log.dirs=a,b,c", 32, 0), 6);
    assert_int_equal(auto_shards("--log.dirs=a,b,c", 192, 0), 15);
}

static void auto_shards_keep_the_stored_number(void **state)
{
    assert_int_equal(auto_shards("--log.dirs=", 64, 1), 1);
    assert_int_equal(auto_shards("--log.dirs=a,b,c", 2, 7), 7);
    assert_loads(FLAGS("--data.dir=.", "--shards=2"));
    assert_int_equal(config_resolve_shards(&config, 7, errmsg), 0);
    assert_int_equal(config.shards, 2);
}

static void the_log_must_fit_the_auto_shards_that_the_node_gets(void **state)
{
    assert_loads(FLAGS("--data.dir=.", "--shards=auto", "--log.max.bytes=2G"));
    config.machine.cores = 64;
    assert_int_equal(config_resolve_shards(&config, 2, errmsg), 0);
    assert_int_equal(config_resolve_shards(&config, 0, errmsg), ERR_CONFIG);
    assert_non_null(strstr(errmsg, "log.max.bytes = 2G: too small"));
    assert_non_null(strstr(errmsg, "shards = auto is 16"));
}

static void listing_only_data_dir_is_like_not_setting_it(void **state)
{
    assert_loads(FLAGS("--data.dir=b/", "--log.dirs=link", "--shards=2"));
    assert_int_equal(config.n_log_dirs, 0);
    assert_loads(FLAGS("--data.dir=a", "--log.dirs=b"));
    assert_int_equal(config.n_log_dirs, 1);
}

static void data_dir_defaults_to_the_directory_with_the_identity(void **state)
{
    assert_int_equal(mknod("b/identity", S_IFREG | 0600, 0), 0);
    assert_loads(FLAGS("--log.dirs=a,b,c"));
    assert_string_equal(config.data_dir, "b");
    assert_loads(FLAGS("--log.dirs=a,b", "--data.dir=c"));
    assert_string_equal(config.data_dir, "c");
}

static void empty_mount_points_do_not_make_a_new_node(void **state)
{
    assert_fails(FLAGS("--data.dir=b", "--log.dirs=a,link"), "on one file system, and b has no identity file; mount");
    assert_fails(FLAGS("--data.dir=a/node", "--log.dirs=a,b"), "on one file system");
    assert_loads(FLAGS("--data.dir=ab", "--log.dirs=a,b"));
}

static void auto_counts_a_file_system_once(void **state)
{
    uint64_t half = machine_file_system_bytes(".") * 95 / 100 / 2 >> 20 << 20;

    assert_loads(FLAGS("--data.dir=c", "--log.dirs=a,b", "--log.max.bytes=auto", "--log.reserve.bytes=1M",
                       "--log.file.bytes=8M"));
    assert_int_equal(config.log_max_bytes, 2 * half);
    assert_loads(FLAGS("--data.dir=c", "--log.dirs=a,b", "--log.max.bytes=4G"));
    assert_fails(FLAGS("--data.dir=c", "--log.dirs=a,b", "--log.max.bytes=1G"), "too small");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(spaces_slashes_and_empty_entries_are_dropped),
        TEST(each_directory_exists_and_is_listed_once),
        TEST(shards_follow_the_directories),
        TEST(auto_shards_are_a_quarter_of_the_cores),
        TEST(auto_shards_keep_the_stored_number),
        TEST(the_log_must_fit_the_auto_shards_that_the_node_gets),
        TEST(listing_only_data_dir_is_like_not_setting_it),
        TEST(data_dir_defaults_to_the_directory_with_the_identity),
        TEST(empty_mount_points_do_not_make_a_new_node),
        TEST(auto_counts_a_file_system_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
