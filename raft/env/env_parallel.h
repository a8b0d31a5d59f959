/* Runs blocking start-up work on several threads at once, before any loop runs. Code above raft/env gets the function
 * as a parameter, so that a simulation can do the same work in one thread. */
#ifndef CAIRN_ENV_PARALLEL_H
#define CAIRN_ENV_PARALLEL_H

#include <stdint.h>

/* Call @run(@data, i) for each i in [0, @n), and return when all calls have returned. */
typedef void env_parallel_fn(uint32_t n, void (*run)(void *data, uint32_t i), void *data);

/* Each call gets a thread; call 0, and any call whose thread cannot be started, runs on the caller's. */
void env_parallel_threads(uint32_t n, void (*run)(void *data, uint32_t i), void *data);

#endif
