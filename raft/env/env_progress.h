/* A turn of an event loop can take seconds if the process gets little CPU time. Timers do not fire meanwhile, so from
 * outside, such a loop looks like one that hangs. The difference is that it completes one step of work after another.
 * The environment reports each callback as a step, and so must loops over all groups or partitions. */
#ifndef CAIRN_ENV_PROGRESS_H
#define CAIRN_ENV_PROGRESS_H

#include "raft/env/env.h"

#define ENV_PHASE_PROGRESS (ENV_PHASE_DECIDE - 1) /* before all other hooks */
#define ENV_PROGRESS_MAX_MS 10000                 /* a longer turn counts as hung, however many steps it completes */

/* @hook runs at the end of each turn and in each env_progress(). So it must be cheap, must not add or remove hooks, and
 * must not call code that could be in the middle of its work. Remove it with env_hook_remove(). */
static inline void env_progress_hook_add(struct env *env, struct env_hook *hook)
{
    hook->phase = ENV_PHASE_PROGRESS;
    list_push_front(&env->hooks, &hook->link);
}

/* A step of work is complete. Never call it while waiting for something. The loop's thread only. */
static inline void env_progress(struct env *env)
{
    list_for_each (pos, &env->hooks) {
        struct env_hook *hook = list_entry(pos, struct env_hook, link);

        if (hook->phase != ENV_PHASE_PROGRESS) {
            return;
        }
        hook->run(hook);
    }
}

#endif
