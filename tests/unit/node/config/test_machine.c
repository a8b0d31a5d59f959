/* Cgroup limits, read from a directory that imitates /proc and /sys. */
#include "node/config/machine.h"

#include <fcntl.h>
#include <ftw.h>
#include <limits.h>
#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#define MIB (UINT64_C(1) << 20)
#define RAM (65536 * MIB)
#define CORES 32
#define V2_MOUNT "30 23 0:26 / /sys/fs/cgroup rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate\n"

static int setup(void **state)
{
    char *root = NULL;
    const char *base = getenv("TMPDIR");
    assert_true(asprintf(&root, "%s/cairn-machine-XXXXXX", base != NULL ? base : "/tmp") > 0);
    assert_non_null(mkdtemp(root));
    *state = root;
    return 0;
}

static int remove_one(const char *path, const struct stat *status, int kind, struct FTW *walk)
{
    return remove(path);
}

static int teardown(void **state)
{
    assert_int_equal(nftw(*state, remove_one, 16, FTW_DEPTH | FTW_PHYS), 0);
    free(*state);
    return 0;
}

static void put(const char *root, const char *name, const char *text)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/%s", root, name);
    for (char *slash = strchr(path + strlen(root) + 1, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        (void)mkdir(path, 0700);
        *slash = '/';
    }
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    assert_int_equal(dprintf(fd, "%s", text), strlen(text));
    assert_int_equal(close(fd), 0);
}

static void assert_limits(const char *root, uint32_t cores, uint64_t cgroup_memory_bytes)
{
    struct machine m = {.cores = CORES, .memory_bytes = RAM, .cgroup_memory_bytes = MACHINE_UNLIMITED};
    machine_apply_cgroups(&m, root);
    assert_int_equal(m.cores, cores);
    assert_int_equal(m.cgroup_memory_bytes, cgroup_memory_bytes);
    assert_int_equal(m.memory_bytes, cgroup_memory_bytes < RAM ? cgroup_memory_bytes : RAM);
}

static void v2_in_a_container(void **state)
{
    put(*state, "proc/self/cgroup", "0::/\n");
    put(*state, "proc/self/mountinfo", V2_MOUNT);
    put(*state, "sys/fs/cgroup/memory.max", "max\n");
    put(*state, "sys/fs/cgroup/cpu.max", "max 100000\n");
    assert_limits(*state, CORES, MACHINE_UNLIMITED);
    put(*state, "sys/fs/cgroup/memory.max", "536870912\n");
    put(*state, "sys/fs/cgroup/cpu.max", "250000 100000\n");
    assert_limits(*state, 3, 512 * MIB);
    put(*state, "sys/fs/cgroup/memory.high", "268435456\n");
    put(*state, "sys/fs/cgroup/cpu.max", "1000 100000\n");
    assert_limits(*state, 1, 256 * MIB);
}

static void limits_above_the_machine_change_nothing(void **state)
{
    put(*state, "proc/self/cgroup", "0::/\n");
    put(*state, "proc/self/mountinfo", V2_MOUNT);
    put(*state, "sys/fs/cgroup/memory.max", "137438953472\n");
    put(*state, "sys/fs/cgroup/cpu.max", "6400000 100000\n");
    assert_limits(*state, CORES, 2 * RAM);
}

static void the_smallest_limit_of_nested_cgroups_counts(void **state)
{
    put(*state, "proc/self/cgroup", "0::/a.slice/b:c/d.service\n");
    put(*state, "proc/self/mountinfo", "22 1 8:1 / / rw - ext4 /dev/sda1 rw\n" V2_MOUNT);
    put(*state, "sys/fs/memory.max", "1\n");
    put(*state, "sys/fs/cgroup/other.slice/memory.max", "1\n");
    put(*state, "sys/fs/cgroup/a.slice/memory.max", "536870912\n");
    put(*state, "sys/fs/cgroup/a.slice/cpu.max", "800000 100000\n");
    put(*state, "sys/fs/cgroup/a.slice/b:c/cpu.max", "200000 50000\n");
    put(*state, "sys/fs/cgroup/a.slice/b:c/d.service/memory.max", "1073741824\n");
    assert_limits(*state, 4, 512 * MIB);
}

static void v1_in_a_container_without_a_cgroup_namespace(void **state)
{
    put(*state, "proc/self/cgroup", "5:cpuset:/\n4:memory:/docker/x y\n3:cpu,cpuacct:/docker/x y\n0::/\n");
    put(*state, "proc/self/mountinfo",
        "40 36 0:36 /docker/x\\040y /cgroup\\040v1/memory ro master:9 - cgroup cgroup rw,memory\n"
        "41 36 0:37 / /cgroup\\040v1/cpuset ro - cgroup cgroup rw,cpuset\n"
        "42 36 0:38 /docker/x\\040y /cgroup\\040v1/cpu,cpuacct ro - cgroup cgroup rw,cpu,cpuacct\n");
    put(*state, "cgroup v1/memory/memory.limit_in_bytes", "9223372036854771712\n");
    put(*state, "cgroup v1/cpu,cpuacct/cpu.cfs_quota_us", "-1\n");
    put(*state, "cgroup v1/cpu,cpuacct/cpu.cfs_period_us", "100000\n");
    assert_limits(*state, CORES, MACHINE_UNLIMITED);
    put(*state, "cgroup v1/memory/memory.limit_in_bytes", "1073741824\n");
    put(*state, "cgroup v1/cpu,cpuacct/cpu.cfs_quota_us", "400000\n");
    assert_limits(*state, 4, 1024 * MIB);
    put(*state, "cgroup v1/memory/memory.stat", "cache 0\nhierarchical_memory_limit 536870912\ntotal_cache 0\n");
    assert_limits(*state, 4, 512 * MIB);
}

static void assert_throttling(const char *root, const struct machine_throttling *expected)
{
    struct machine_throttling t;

    machine_read_throttling(&t, root);
    assert_memory_equal(&t, expected, sizeof t);
}

static void throttling_is_that_of_the_lowest_v2_limit(void **state)
{
    put(*state, "proc/self/cgroup", "0::/pod/node\n");
    put(*state, "proc/self/mountinfo", V2_MOUNT);
    put(*state, "sys/fs/cgroup/pod/node/cpu.max", "max 100000\n");
    put(*state, "sys/fs/cgroup/pod/node/cpu.stat", "usage_usec 9\nnr_periods 4\nnr_throttled 3\nthrottled_usec 2\n");
    assert_throttling(*state, &(struct machine_throttling){0});
    put(*state, "sys/fs/cgroup/pod/cpu.max", "25000 50000\n");
    put(*state, "sys/fs/cgroup/pod/cpu.stat", "usage_usec 9\nnr_periods 40\nnr_throttled 30\nthrottled_usec 20\n");
    assert_throttling(*state, &(struct machine_throttling){500, 40, 30, 20});
    put(*state, "sys/fs/cgroup/pod/node/cpu.max", "50000 100000\n");
    assert_throttling(*state, &(struct machine_throttling){500, 4, 3, 2});
    put(*state, "sys/fs/cgroup/pod/node/cpu.stat", "nr_periods x\nnr_throttled");
    assert_throttling(*state, &(struct machine_throttling){500, 40, 30, 20});
}

static void v1_counts_throttled_time_in_nanoseconds(void **state)
{
    put(*state, "proc/self/cgroup", "3:cpu,cpuacct:/a\n0::/\n");
    put(*state, "proc/self/mountinfo", "42 36 0:38 / /cpu ro - cgroup cgroup rw,cpu,cpuacct\n");
    put(*state, "cpu/a/cpu.cfs_quota_us", "5000\n");
    put(*state, "cpu/a/cpu.cfs_period_us", "100000\n");
    put(*state, "cpu/a/cpu.stat", "nr_periods 100\nnr_throttled 90\nthrottled_time 7000000\n");
    assert_throttling(*state, &(struct machine_throttling){50, 100, 90, 7000});
}

static void the_limits_of_another_cgroup_do_not_count(void **state)
{
    put(*state, "sys/fs/cgroup/memory.max", "536870912\n");
    put(*state, "proc/self/mountinfo", "30 23 0:26 /pod /sys/fs/cgroup rw - cgroup2 cgroup2 rw\n");
    put(*state, "proc/self/cgroup", "0::/pod2\n");
    assert_limits(*state, CORES, MACHINE_UNLIMITED);
    put(*state, "proc/self/mountinfo", V2_MOUNT);
    put(*state, "proc/self/cgroup", "0::/../sibling\n");
    assert_limits(*state, CORES, MACHINE_UNLIMITED);
}

static void missing_and_malformed_files_mean_no_limit(void **state)
{
    assert_limits(*state, CORES, MACHINE_UNLIMITED);
    put(*state, "proc/self/cgroup", "\nnonsense\n1:cpu\n0::/\n");
    assert_limits(*state, CORES, MACHINE_UNLIMITED);
    put(*state, "proc/self/mountinfo", "\n1 2 - cgroup2\n - \n1 2 3 4 5 - cgroup2 x\n" V2_MOUNT);
    put(*state, "sys/fs/cgroup/memory.max", "");
    put(*state, "sys/fs/cgroup/cpu.max", "100000 0\n");
    assert_limits(*state, CORES, MACHINE_UNLIMITED);
}

static void the_cpu_affinity_limits_the_cores(void **state)
{
    cpu_set_t before;
    cpu_set_t one;
    struct machine m;
    assert_int_equal(sched_getaffinity(0, sizeof before, &before), 0);
    CPU_ZERO(&one);
    CPU_SET((size_t)sched_getcpu(), &one);
    assert_int_equal(sched_setaffinity(0, sizeof one, &one), 0);
    machine_measure(&m);
    assert_int_equal(sched_setaffinity(0, sizeof before, &before), 0);
    assert_int_equal(m.cores, 1);
    assert_in_range(m.memory_bytes, MIB, MACHINE_UNLIMITED - 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(v2_in_a_container),
        TEST(limits_above_the_machine_change_nothing),
        TEST(the_smallest_limit_of_nested_cgroups_counts),
        TEST(v1_in_a_container_without_a_cgroup_namespace),
        TEST(throttling_is_that_of_the_lowest_v2_limit),
        TEST(v1_counts_throttled_time_in_nanoseconds),
        TEST(the_limits_of_another_cgroup_do_not_count),
        TEST(missing_and_malformed_files_mean_no_limit),
        TEST(the_cpu_affinity_limits_the_cores),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
