#include "node/daemon/cpu_throttling.h"

#include <inttypes.h>
#include <sys/resource.h>
#include <sys/time.h>

#include "node/service/service_view.h"

#define SAMPLE_MS 4000
#define PERIODS_MIN 20       /* fewer say too little */
#define THROTTLED_PERCENT 25 /* of the periods */
#define OWN_USE_PERCENT 20   /* of the limit */

static struct cpu_sample cpu_sample_now(struct env *env)
{
    struct cpu_sample sample = {.at_ms = env_now_ms(env)};
    struct rusage usage;
    struct timeval used;

    if (getrusage(RUSAGE_SELF, &usage) == 0) {
        timeradd(&usage.ru_utime, &usage.ru_stime, &used);
        sample.used_us = (uint64_t)used.tv_sec * 1000000 + (uint64_t)used.tv_usec;
    }
    machine_read_throttling(&sample.cgroup, "");
    return sample;
}

static void take_sample(struct timer *timer)
{
    struct cpu_throttling *t = container_of(timer, struct cpu_throttling, timer);

    t->samples[t->next] = cpu_sample_now(t->env);
    t->next = (t->next + 1) % CPU_THROTTLING_SAMPLES;
    env_timer_start(t->env, timer, SAMPLE_MS);
}

/* The oldest sample under the present limit. NULL: there is none, or it is too recent. */
static const struct cpu_sample *oldest_comparable(const struct cpu_throttling *t, const struct machine_throttling *now)
{
    for (unsigned i = 0; i < CPU_THROTTLING_SAMPLES; i++) {
        const struct cpu_sample *sample = &t->samples[(t->next + i) % CPU_THROTTLING_SAMPLES];
        const struct machine_throttling *then = &sample->cgroup;

        if (then->limit_millicores == now->limit_millicores && then->periods + PERIODS_MIN <= now->periods &&
            then->throttled_periods <= now->throttled_periods) {
            return sample;
        }
    }
    return NULL;
}

static void check_throttling(struct check_hook *hook, struct check *c)
{
    const struct cpu_throttling *t = container_of(hook, struct cpu_throttling, hook);
    struct cpu_sample now = cpu_sample_now(t->env);
    const struct cpu_sample *then = oldest_comparable(t, &now.cgroup);

    if (then == NULL) {
        return;
    }
    uint64_t limit = now.cgroup.limit_millicores;
    uint64_t percent = (now.cgroup.throttled_periods - then->cgroup.throttled_periods) * 100 /
                       (now.cgroup.periods - then->cgroup.periods);
    bool uses_limit = (now.used_us - then->used_us) * 100 >= (now.at_ms - then->at_ms) * limit * OWN_USE_PERCENT;

    /* If other programs use up the limit of a shared cgroup, this counts only when the cluster suffers. */
    if (percent >= THROTTLED_PERCENT &&
        (uses_limit || c->survey->stale || service_partitions_without_leader(c->service) > 0)) {
        check_add(c, CHECK_WARNING, "cpu_throttled",
                  "raise or remove the CPU limit (Kubernetes: resources.limits.cpu; systemd: CPUQuota; Docker: --cpus)",
                  "Node %u is slowed down by CPU throttling: its cgroup has reached its limit of %" PRIu64 ".%03" PRIu64
                  " cores in %" PRIu64 "%% of the recent scheduler periods",
                  service_self(c->service), limit / 1000, limit % 1000, percent);
    }
}

void cpu_throttling_start(struct cpu_throttling *t, struct env *env, struct service *service)
{
    *t = (struct cpu_throttling){.env = env, .hook.run = check_throttling};
    timer_init(&t->timer, take_sample);
    take_sample(&t->timer);
    service_on_check(service, &t->hook);
}
