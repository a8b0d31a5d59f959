/* The processor cores and the memory that this process may use, so that defaults can follow them. */
#ifndef CAIRN_NODE_CONFIG_MACHINE_H
#define CAIRN_NODE_CONFIG_MACHINE_H

#include <stdint.h>

#define MACHINE_UNLIMITED UINT64_MAX

struct machine {
    uint32_t cores;        /* at least 1: the CPU affinity, or the cgroup's CPU quota rounded up if that is less */
    uint64_t memory_bytes; /* RAM, or the cgroup's limit if that is less */
    uint64_t cgroup_memory_bytes; /* MACHINE_UNLIMITED: no cgroup limits memory */
};

/* Measure this machine, including the limits of the process's cgroups. What cannot be read counts as no limit. */
void machine_measure(struct machine *m);

/* Lower @m to the limits of the process's cgroups (v1 and v2) and of their ancestors. @root is put before every path:
 * "" for the real /proc and /sys. */
void machine_apply_cgroups(struct machine *m, const char *root);

/* The counters of the cgroup with the lowest CPU limit. The kernel stops all of its threads for the rest of a period
 * (usually 100 ms) when they have used up that period's quota. */
struct machine_throttling {
    uint64_t limit_millicores; /* 0: no cgroup limits the CPU, and the counters are 0 too */
    uint64_t periods;          /* in which it has run */
    uint64_t throttled_periods;
    uint64_t throttled_us;
};

/* @root as for machine_apply_cgroups(). */
void machine_read_throttling(struct machine_throttling *t, const char *root);

/* The size of the file system that holds @path, or that would hold it if it were created. 0: unknown. */
uint64_t machine_file_system_bytes(const char *path);

#endif
