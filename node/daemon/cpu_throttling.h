/* Reports the finding "cpu_throttled" when the CPU limit of the process's cgroup slows this node down. Main thread. */
#ifndef CAIRN_NODE_CPU_THROTTLING_H
#define CAIRN_NODE_CPU_THROTTLING_H

#include "node/config/machine.h"
#include "node/service/health/service_check.h"

#define CPU_THROTTLING_SAMPLES 8

struct cpu_sample {
    uint64_t at_ms;
    uint64_t used_us; /* the CPU time of this process */
    struct machine_throttling cgroup;
};

struct cpu_throttling {
    struct env *env;
    struct check_hook hook;
    struct timer timer;
    struct cpu_sample samples[CPU_THROTTLING_SAMPLES]; /* the last half minute; the oldest is at @next */
    unsigned next;
};

/* @t must stay valid for as long as the loop of @env runs. */
void cpu_throttling_start(struct cpu_throttling *t, struct env *env, struct service *service);

#endif
