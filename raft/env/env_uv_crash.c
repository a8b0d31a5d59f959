/* What a crash does first. */
#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <sys/socket.h>
#include <unistd.h>

#include "raft/env/env_uv.h"
#include "raft/env/env_uv_impl.h"

#define FIRST_FD 3       /* standard output may be a socket of the service manager, which still reads it */
#define CLOSED_FDS_MAX 256 /* the kernel gives out the lowest free number: after so many closed ones there are no more */
#define HANDLER_LIMIT_S 5 /* a hung disk must not keep a crashed process alive */
#define SIGNAL_STACK_BYTES (64 * 1024)

/* A signal handler has no other way to find it. */
static struct {
    void (*cb)(void *data, int signum);
    void *data;
} before_exit;
static atomic_int first_signal; /* 0: no thread has crashed */

void env_uv_before_abnormal_exit(void (*cb)(void *data, int signum), void *data)
{
    before_exit.cb = cb;
    before_exit.data = data;
}

void env_uv_prepare_abnormal_exit(int signum)
{
    if (before_exit.cb != NULL) {
        before_exit.cb(before_exit.data, signum);
    }
}

/* After a stack overflow, the handler needs a stack of its own. */
static void use_signal_stack(void)
{
    static thread_local char bytes[SIGNAL_STACK_BYTES];
    stack_t old;

    if (sigaltstack(NULL, &old) == 0 && (old.ss_flags & SS_DISABLE) != 0) { /* a sanitizer has its own */
        (void)sigaltstack(&(stack_t){.ss_sp = bytes, .ss_size = sizeof bytes}, NULL);
    }
}

void env_uv_thread_begin(const char *name)
{
    pthread_setname_np(pthread_self(), name);
    use_signal_stack();
}

/* Ends the process by the signal of the crash, as if there were no handler. */
static void die(int)
{
    int signum = first_signal;
    sigset_t set;

    (void)signal(signum, SIG_DFL);
    sigemptyset(&set);
    sigaddset(&set, signum);
    (void)pthread_sigmask(SIG_UNBLOCK, &set, NULL);
    (void)raise(signum);
}

/* Async-signal-safe. */
static void on_crash(int signum)
{
    int none = 0;
    int closed = 0;

    if (!atomic_compare_exchange_strong(&first_signal, &none, signum)) {
        for (;;) { /* the thread that crashed first ends the process, after its report */
            (void)pause();
        }
    }
    (void)signal(SIGALRM, die);
    (void)alarm(HANDLER_LIMIT_S);
    for (int fd = FIRST_FD; closed < CLOSED_FDS_MAX; fd++) {
        closed = shutdown(fd, SHUT_RDWR) != 0 && errno == EBADF ? closed + 1 : 0;
    }
    env_uv_prepare_abnormal_exit(signum);
    (void)signal(signum, SIG_DFL);
    (void)raise(signum); /* it is blocked until this function returns, so a core dump shows the place of the crash */
}

void env_uv_end_connections_on_crash(void)
{
    static const int signals[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGABRT, SIGTRAP, SIGSYS, SIGQUIT};
    struct sigaction action = {.sa_handler = on_crash, .sa_flags = SA_ONSTACK};
    struct sigaction old;

    use_signal_stack();
    sigfillset(&action.sa_mask);
    sigdelset(&action.sa_mask, SIGALRM);
    for (size_t i = 0; i < sizeof signals / sizeof signals[0]; i++) {
        if (sigaction(signals[i], NULL, &old) == 0 && old.sa_handler == SIG_DFL) { /* a sanitizer has its own */
            (void)sigaction(signals[i], &action, NULL);
        }
    }
}
