/* The real environment: libuv, the kernel's clock, files and sockets. */
#ifndef CAIRN_ENV_UV_H
#define CAIRN_ENV_UV_H

#include "raft/env/env.h"

struct env_uv_params {
    struct logger *logger;  /* borrowed */
    unsigned pool_threads;  /* threads behind ENV_QUEUE_POOL; 0: 2 */
};

/* Create the first loop of a program. Errors: ERR_NOMEM, ERR_IO. */
int env_uv_new(const struct env_uv_params *params, struct env **out) MUST_USE;

int64_t env_uv_wall_ms(void); /* as env_wall_ms(), for a program without a loop */

uint32_t env_uv_open_files(void); /* how many struct env_file this process has. Any thread. */
/* How often a listener of this process has found no file descriptor for a connection. Any thread. */
uint32_t env_uv_accept_pauses(void);

/* Run the loop on the calling thread until env_loop_stop(). */
void env_uv_run(struct env *env);

/* Run @cb on the loop's thread when the process gets SIGTERM or SIGINT (first loop only). */
int env_uv_on_terminate(struct env *env, void (*cb)(struct env *env, void *data, int signum), void *data) MUST_USE;

/* Make a connection of one socket of a pair. Owns @fd from now on, also on failure. Errors: ERR_NOMEM, ERR_IO. */
int env_uv_adopt(struct env *env, int fd, struct env_conn **out) MUST_USE;

/* If the process crashes, it first ends all its connections. The kernel does so only after it has written a core dump and
 * freed the memory, which takes seconds for each GiB, and other nodes would wait so long for a dead leader. */
void env_uv_end_connections_on_crash(void);

/* Run @cb before env_fatal() or a crash ends the process. @signum is the signal of the crash, or 0. @cb must be
 * async-signal-safe, and must return soon. NULL: nothing. Call this only while no loop runs. */
void env_uv_before_abnormal_exit(void (*cb)(void *data, int signum), void *data);

/* Free the loop and close its open objects. Call it after env_uv_run() has returned and the other loops are freed. */
void env_uv_free(struct env *env);

#endif
