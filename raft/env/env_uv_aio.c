#include "raft/env/env_uv_aio.h"

#include <assert.h>
#include <errno.h>
#include <linux/aio_abi.h>
#include <sys/syscall.h>
#include <unistd.h>

/* One for each worker that needs it. It stays until the process ends, because destroying it takes milliseconds. */
static _Thread_local aio_context_t context;
static _Thread_local bool unavailable;

static bool context_open(void)
{
    if (context == 0 && !unavailable) {
        unavailable = syscall(SYS_io_setup, ENV_PIECES_MAX, &context) != 0;
    }
    return !unavailable;
}

/* Destroying the context waits for its reads, so that none writes to its buffer later. */
static void context_give_up(void)
{
    (void)syscall(SYS_io_destroy, context);
    unavailable = true;
}

void env_uv_aio_read(int fd, struct env_piece *pieces, size_t n)
{
    struct iocb requests[ENV_PIECES_MAX];
    struct iocb *list[ENV_PIECES_MAX];
    struct io_event events[ENV_PIECES_MAX];

    assert(n <= ENV_PIECES_MAX);
    if (!context_open()) {
        return;
    }
    for (size_t i = 0; i < n; i++) {
        requests[i] = (struct iocb){.aio_data = i,
                                    .aio_lio_opcode = IOCB_CMD_PREAD,
                                    .aio_fildes = (uint32_t)fd,
                                    .aio_buf = (uintptr_t)pieces[i].data,
                                    .aio_nbytes = pieces[i].size,
                                    .aio_offset = (int64_t)pieces[i].offset};
        list[i] = &requests[i];
    }
    long running = syscall(SYS_io_submit, context, (long)n, list);
    while (running > 0) {
        long done = syscall(SYS_io_getevents, context, running, running, events, NULL);
        if (done < 0 && errno != EINTR) {
            context_give_up();
            return;
        }
        for (long i = 0; i < done; i++, running--) {
            if (events[i].res > 0) {
                pieces[events[i].data].n = (size_t)events[i].res;
            }
        }
    }
}
