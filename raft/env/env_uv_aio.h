/* Many direct reads at once, with Linux's native asynchronous I/O. Containers often forbid io_uring, but allow this. */
#ifndef CAIRN_ENV_UV_AIO_H
#define CAIRN_ENV_UV_AIO_H

#include "raft/env/env.h"

/* Submit up to ENV_PIECES_MAX reads of a file with O_DIRECT, and wait for all of them. Sets the @n of each piece that
 * was read. It leaves the others alone, which is all of them if the system does not offer the calls. */
void env_uv_aio_read(int fd, struct env_piece *pieces, size_t n);

#endif
