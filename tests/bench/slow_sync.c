/* For LD_PRELOAD: every sync of a file takes at least 1 ms, as on a cloud disk. cloud_latency.py and
 * cloud_volume.py use it. */
#include <errno.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#ifndef SYNC_NS
#define SYNC_NS 1000000L
#endif
#define SECOND_NS 1000000000L

static struct timespec sync_end(void)
{
    struct timespec end;

    clock_gettime(CLOCK_MONOTONIC, &end);
    end.tv_sec += (end.tv_nsec + SYNC_NS) / SECOND_NS;
    end.tv_nsec = (end.tv_nsec + SYNC_NS) % SECOND_NS;
    return end;
}

static void sleep_until(const struct timespec *end)
{
    while (clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, end, NULL) == EINTR) {
    }
}

static int sync_slowly(long call, int fd)
{
    struct timespec end = sync_end();
    int rv = (int)syscall(call, fd);

    sleep_until(&end);
    return rv;
}

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): libc uses reserved names */
__attribute__((visibility("default"))) int fdatasync(int fd)
{
    return sync_slowly(SYS_fdatasync, fd);
}

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): libc uses reserved names */
__attribute__((visibility("default"))) int fsync(int fd)
{
    return sync_slowly(SYS_fsync, fd);
}

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): libc uses reserved names */
__attribute__((visibility("default"))) ssize_t pwritev2(int fd, const struct iovec *iov, int n, off_t offset, int flags)
{
    struct timespec end = sync_end();
    ssize_t rv = syscall(SYS_pwritev2, fd, iov, n, offset, 0L, flags);

    if ((flags & RWF_DSYNC) != 0) {
        sleep_until(&end);
    }
    return rv;
}
