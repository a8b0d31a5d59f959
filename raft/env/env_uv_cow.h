/* On a copy-on-write file system, even overwriting an allocated file needs free space. A log relies on the opposite
 * when its disk is full (I8). */
#ifndef CAIRN_ENV_UV_COW_H
#define CAIRN_ENV_UV_COW_H

#include <stdbool.h>

/* Switch copy-on-write off for the empty file @fd. False: it stays on. */
bool env_uv_cow_disable(int fd);
/* Whether @fd is copied on write, on a file system that can switch that off for new files. */
bool env_uv_cow_left_on(int fd);
/* The name of the file system of @dir, if copy-on-write cannot be switched off for its new files. Otherwise, or if that
 * cannot be found out, NULL. */
const char *env_uv_cow_forced(const char *dir);

#endif
