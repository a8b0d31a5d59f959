/* Reads the CPU affinity, the size of RAM and the cgroup limits. The formats are those of cgroups(7) and
 * proc_pid_mountinfo(5). */
#include "node/config/machine.h"

#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <sched.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "proto/base/units.h"

#define AFFINITY_CPUS_MAX 8192 /* the kernel's largest NR_CPUS */
#define WORD_SIZE 64
#define V1_UNLIMITED_MIN (UINT64_C(1) << 62) /* cgroup v1 shows "no limit" as a number just below 2^63 */

/* A line of /proc/self/mountinfo. */
struct mount {
    char *root; /* the cgroup that appears at @point */
    char *point;
    char *type;
    char *options; /* for cgroup v1, they include its controllers */
};

/* What to do with the directory of each of the process's cgroups. */
struct visitor {
    void (*visit)(void *data, const char *dir);
    void *data;
};

static FILE *open_in(const char *dir, const char *name)
{
    char path[PATH_MAX];
    int n = snprintf(path, sizeof path, "%s/%s", dir, name);
    return n < (int)sizeof path ? fopen(path, "re") : NULL;
}

/* Word number @index (0 or 1) of a file. False: there is no such file, or no number, as in "max" and "-1". */
static bool read_number(const char *dir, const char *name, int index, uint64_t *number)
{
    char words[2][WORD_SIZE];
    FILE *file = open_in(dir, name);
    if (file == NULL) {
        return false;
    }
    int n = fscanf(file, "%63s %63s", words[0], words[1]);
    fclose(file);
    return n > index && units_number(words[index], number);
}

static void limit_memory(struct machine *m, uint64_t bytes)
{
    if (bytes < V1_UNLIMITED_MIN && bytes < m->cgroup_memory_bytes) {
        m->cgroup_memory_bytes = bytes;
    }
    if (m->cgroup_memory_bytes < m->memory_bytes) {
        m->memory_bytes = m->cgroup_memory_bytes;
    }
}

/* False: the cgroup in @dir has no CPU limit. */
static bool read_cpu_limit(const char *dir, uint64_t *quota_us, uint64_t *period_us)
{
    bool found =
        (read_number(dir, "cpu.max", 0, quota_us) && read_number(dir, "cpu.max", 1, period_us)) ||
        (read_number(dir, "cpu.cfs_quota_us", 0, quota_us) && read_number(dir, "cpu.cfs_period_us", 0, period_us));
    return found && *quota_us > 0 && *period_us > 0;
}

/* The number after @wanted in a file of "key value" lines. False: there is none. */
static bool read_key(const char *dir, const char *name, const char *wanted, uint64_t *number)
{
    char key[WORD_SIZE];
    char value[WORD_SIZE];
    bool found = false;
    FILE *file = open_in(dir, name);
    if (file == NULL) {
        return false;
    }
    while (!found && fscanf(file, "%63s %63s", key, value) == 2) {
        found = strcmp(key, wanted) == 0 && units_number(value, number);
    }
    fclose(file);
    return found;
}

/* The files of v1 and v2 have different names, so it does no harm to try all of them. */
static void apply_cgroup(void *data, const char *dir)
{
    struct machine *m = data;
    /* Above memory.high the kernel does not kill a process, but all but stops it. */
    static const char *const memory_files[] = {"memory.max", "memory.high", "memory.limit_in_bytes"};
    uint64_t bytes;
    uint64_t quota_us;
    uint64_t period_us;

    for (size_t i = 0; i < sizeof memory_files / sizeof memory_files[0]; i++) {
        if (read_number(dir, memory_files[i], 0, &bytes)) {
            limit_memory(m, bytes);
        }
    }
    /* Cgroup v1 also reports the limit of ancestors that a container cannot see. */
    if (read_key(dir, "memory.stat", "hierarchical_memory_limit", &bytes)) {
        limit_memory(m, bytes);
    }
    if (read_cpu_limit(dir, &quota_us, &period_us) && (quota_us - 1) / period_us + 1 < m->cores) {
        m->cores = (uint32_t)((quota_us - 1) / period_us + 1);
    }
}

/* Of equal limits the innermost counts, which is visited first. */
static void note_throttling(void *data, const char *dir)
{
    struct machine_throttling *tightest = data;
    struct machine_throttling t = {0};
    uint64_t quota_us;
    uint64_t period_us;
    uint64_t throttled_ns;

    if (!read_cpu_limit(dir, &quota_us, &period_us) || !read_key(dir, "cpu.stat", "nr_periods", &t.periods) ||
        !read_key(dir, "cpu.stat", "nr_throttled", &t.throttled_periods)) {
        return;
    }
    if (!read_key(dir, "cpu.stat", "throttled_usec", &t.throttled_us) &&
        read_key(dir, "cpu.stat", "throttled_time", &throttled_ns)) {
        t.throttled_us = throttled_ns / 1000;
    }
    t.limit_millicores = (quota_us * 1000 - 1) / period_us + 1;
    if (tightest->limit_millicores == 0 || t.limit_millicores < tightest->limit_millicores) {
        *tightest = t;
    }
}

/* Apply @cgroup and those of its ancestors that @mount shows. */
static void apply_mount(const struct visitor *v, const char *root, const struct mount *mount, const char *cgroup)
{
    char dir[PATH_MAX];
    size_t hidden = strcmp(mount->root, "/") == 0 ? 0 : strlen(mount->root);
    size_t top = strlen(root) + strlen(mount->point);

    if (strncmp(cgroup, mount->root, hidden) != 0) {
        return;
    }
    const char *below = cgroup + hidden;
    bool outside_namespace = strncmp(below, "/..", 3) == 0 && (below[3] == '/' || below[3] == '\0');
    if ((below[0] != '/' && below[0] != '\0') || outside_namespace ||
        snprintf(dir, sizeof dir, "%s%s%s", root, mount->point, below) >= (int)sizeof dir) {
        return;
    }
    v->visit(v->data, dir);
    for (char *slash = strrchr(dir + top, '/'); slash != NULL; slash = strrchr(dir + top, '/')) {
        *slash = '\0';
        v->visit(v->data, dir);
    }
}

/* mountinfo writes a space as \040, and likewise tab, newline and backslash. */
static void unescape(char *path)
{
    char *out = path;
    for (const char *in = path; *in != '\0'; out++) {
        if (in[0] == '\\' && strspn(in + 1, "01234567") >= 3) {
            *out = (char)((in[1] - '0') * 64 + (in[2] - '0') * 8 + (in[3] - '0'));
            in += 4;
        } else {
            *out = *in++;
        }
    }
    *out = '\0';
}

/* "id parent device root point options [tags] - type source options". @mount points into @line. */
static bool mount_parse(char *line, struct mount *mount)
{
    char *tail = strstr(line, " - ");
    if (tail == NULL) {
        return false;
    }
    *tail = '\0';
    tail += strlen(" - ");
    for (int i = 0; i < 4; i++) {
        mount->root = strsep(&line, " ");
    }
    mount->point = strsep(&line, " ");
    mount->type = strsep(&tail, " ");
    (void)strsep(&tail, " ");
    mount->options = strsep(&tail, "\n");
    if (mount->point == NULL || mount->options == NULL) {
        return false;
    }
    unescape(mount->root);
    unescape(mount->point);
    return true;
}

static bool list_has(const char *list, const char *word)
{
    while (*list != '\0') {
        size_t n = strcspn(list, ",");
        if (n == strlen(word) && memcmp(list, word, n) == 0) {
            return true;
        }
        list += n + (list[n] == ',');
    }
    return false;
}

/* Whether @mount shows the hierarchy with these @controllers, and that one can limit CPU or memory. Empty: v2. */
static bool mount_matches(const struct mount *mount, const char *controllers)
{
    if (controllers[0] == '\0') {
        return strcmp(mount->type, "cgroup2") == 0;
    }
    return strcmp(mount->type, "cgroup") == 0 &&
           ((list_has(controllers, "cpu") && list_has(mount->options, "cpu")) ||
            (list_has(controllers, "memory") && list_has(mount->options, "memory")));
}

static void apply_hierarchy(const struct visitor *v, const char *root, const char *controllers, const char *cgroup)
{
    char *line = NULL;
    size_t size = 0;
    struct mount mount;
    FILE *file = open_in(root, "proc/self/mountinfo");
    if (file == NULL) {
        return;
    }
    while (getline(&line, &size, file) > 0) {
        if (mount_parse(line, &mount) && mount_matches(&mount, controllers)) {
            apply_mount(v, root, &mount, cgroup);
        }
    }
    free(line);
    fclose(file);
}

static void visit_cgroups(const struct visitor *v, const char *root)
{
    char *line = NULL;
    size_t size = 0;
    FILE *file = open_in(root, "proc/self/cgroup");
    if (file == NULL) {
        return;
    }
    while (getline(&line, &size, file) > 0) { /* "id:controllers:path" */
        char *rest = line;
        (void)strsep(&rest, ":");
        const char *controllers = strsep(&rest, ":");
        const char *cgroup = strsep(&rest, "\n");
        if (cgroup != NULL) {
            apply_hierarchy(v, root, controllers, cgroup);
        }
    }
    free(line);
    fclose(file);
}

void machine_apply_cgroups(struct machine *m, const char *root)
{
    visit_cgroups(&(struct visitor){.visit = apply_cgroup, .data = m}, root);
}

void machine_read_throttling(struct machine_throttling *t, const char *root)
{
    *t = (struct machine_throttling){0};
    visit_cgroups(&(struct visitor){.visit = note_throttling, .data = t}, root);
}

static uint32_t affinity_cores(void)
{
    cpu_set_t sets[AFFINITY_CPUS_MAX / CPU_SETSIZE];
    long n =
        sched_getaffinity(0, sizeof sets, sets) == 0 ? CPU_COUNT_S(sizeof sets, sets) : sysconf(_SC_NPROCESSORS_ONLN);
    return n > 0 ? (uint32_t)n : 1;
}

void machine_measure(struct machine *m)
{
    long pages = sysconf(_SC_PHYS_PAGES);
    *m = (struct machine){
        .cores = affinity_cores(),
        .memory_bytes = pages > 0 ? (uint64_t)pages * (uint64_t)sysconf(_SC_PAGESIZE) : MACHINE_UNLIMITED,
        .cgroup_memory_bytes = MACHINE_UNLIMITED,
    };
    machine_apply_cgroups(m, "");
}

uint64_t machine_file_system_bytes(const char *path)
{
    char copy[PATH_MAX];
    struct statvfs status;

    snprintf(copy, sizeof copy, "%s", path);
    if (statvfs(path, &status) != 0 && (errno != ENOENT || statvfs(dirname(copy), &status) != 0)) {
        return 0;
    }
    return (uint64_t)status.f_blocks * status.f_frsize;
}
