/* For LD_PRELOAD, before slow_sync.c: records the slow syncs of a node, and the slow turns of its event loops. Each is
 * a line "KIND PID BEGIN_NS END_NS" in the file $SLOW_EVENTS, with the times of CLOCK_MONOTONIC. tail_causes.py reads
 * it. */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#define SLOW_NS 3000000LL
#define EXPORTED __attribute__((visibility("default")))

static int events_fd = -1;
static _Thread_local long long turn_begin_ns;
static int (*next_fdatasync)(int);
static int (*next_fsync)(int);
static ssize_t (*next_pwritev2)(int, const struct iovec *, int, off_t, int);
static int (*next_epoll_pwait)(int, struct epoll_event *, int, int, const sigset_t *);

__attribute__((constructor)) static void start(void)
{
    const char *path = getenv("SLOW_EVENTS");

    *(void **)&next_fdatasync = dlsym(RTLD_NEXT, "fdatasync");
    *(void **)&next_fsync = dlsym(RTLD_NEXT, "fsync");
    *(void **)&next_pwritev2 = dlsym(RTLD_NEXT, "pwritev2");
    *(void **)&next_epoll_pwait = dlsym(RTLD_NEXT, "epoll_pwait");
    if (path != NULL) {
        events_fd = open(path, O_WRONLY | O_APPEND | O_CLOEXEC);
    }
    if (events_fd < 0) {
        perror("slow_events: $SLOW_EVENTS");
        abort();
    }
}

static long long now_ns(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * 1000000000LL + now.tv_nsec;
}

static void record(const char *kind, long long begin_ns)
{
    long long end_ns = now_ns();
    int error = errno;

    if (end_ns - begin_ns >= SLOW_NS) {
        (void)dprintf(events_fd, "%s %d %lld %lld\n", kind, getpid(), begin_ns, end_ns);
    }
    errno = error;
}

/* NOLINTBEGIN(readability-inconsistent-declaration-parameter-name): libc uses reserved names */
EXPORTED int fdatasync(int fd)
{
    long long begin_ns = now_ns();
    int rv = next_fdatasync(fd);

    record("sync", begin_ns);
    return rv;
}

EXPORTED int fsync(int fd)
{
    long long begin_ns = now_ns();
    int rv = next_fsync(fd);

    record("sync", begin_ns);
    return rv;
}

EXPORTED ssize_t pwritev2(int fd, const struct iovec *iov, int n, off_t offset, int flags)
{
    long long begin_ns = now_ns();
    ssize_t rv = next_pwritev2(fd, iov, n, offset, flags);

    record("sync", begin_ns);
    return rv;
}

/* A turn of a loop lasts from the end of one wait to the beginning of the next. */
EXPORTED int epoll_pwait(int fd, struct epoll_event *events, int n_max, int timeout_ms, const sigset_t *signals)
{
    if (turn_begin_ns != 0) {
        record("turn", turn_begin_ns);
    }
    int rv = next_epoll_pwait(fd, events, n_max, timeout_ms, signals);
    turn_begin_ns = now_ns();
    return rv;
}

EXPORTED int epoll_wait(int fd, struct epoll_event *events, int n_max, int timeout_ms)
{
    return epoll_pwait(fd, events, n_max, timeout_ms, NULL);
}
/* NOLINTEND(readability-inconsistent-declaration-parameter-name) */
