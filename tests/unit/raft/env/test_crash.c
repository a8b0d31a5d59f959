/* What a process does between its crash and its end. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "raft/env/env_parallel.h"
#include "raft/env/env_uv.h"

/* This process holds both ends as well. So the end comes only if the child ends the connection itself. */
static void a_crash_ends_connections(void **state)
{
    const struct rlimit no_core = {0, 0};
    int pair[2];
    int status;
    char byte;
    pid_t child;

    (void)state;
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, pair), 0);
    child = fork();
    assert_true(child >= 0);
    if (child == 0) {
        setrlimit(RLIMIT_CORE, &no_core);
        signal(SIGABRT, SIG_DFL);
        env_uv_end_connections_on_crash();
        abort();
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFSIGNALED(status));
    assert_int_equal(WTERMSIG(status), SIGABRT);
    assert_int_equal(recv(pair[0], &byte, 1, 0), 0);
    close(pair[0]);
    close(pair[1]);
}

static void write_signal(void *fd, int signum)
{
    if (write(*(int *)fd, &signum, sizeof signum) != sizeof signum) {
        _exit(1);
    }
}

/* Runs @cause on the calling thread and on another one. The crash is reported once, and then ends the process. */
static void expect_one_report(void (*cause)(void *data, uint32_t i), void *data, int signum)
{
    int reported[2];
    int fds[2];
    int status;

    assert_int_equal(pipe(fds), 0);
    pid_t child = fork();
    assert_true(child >= 0);
    if (child == 0) {
        (void)setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
        (void)signal(signum, SIG_DFL);
        env_uv_before_abnormal_exit(write_signal, &fds[1]);
        env_uv_end_connections_on_crash();
        env_parallel_threads(2, cause, data);
        _exit(0);
    }
    close(fds[1]);
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFSIGNALED(status));
    assert_int_equal(WTERMSIG(status), signum);
    assert_int_equal(read(fds[0], reported, sizeof reported), sizeof reported[0]);
    assert_int_equal(reported[0], signum);
    close(fds[0]);
}

static void abort_together(void *barrier, uint32_t)
{
    pthread_barrier_wait(barrier);
    abort();
}

static void two_threads_crash_at_once(void **)
{
    pthread_barrier_t barrier;

    assert_int_equal(pthread_barrier_init(&barrier, NULL, 2), 0);
    expect_one_report(abort_together, &barrier, SIGABRT);
    pthread_barrier_destroy(&barrier);
}

/* Without the sanitizers' hooks, which would overflow the stack in their own code. */
__attribute__((no_sanitize("address", "thread"))) static void overflow(void *on_main_thread, uint32_t)
{
    while ((gettid() == getpid()) == *(bool *)on_main_thread) {
        *(volatile char *)__builtin_alloca(1024) = 0;
    }
}

static void a_stack_overflow_is_reported(void **)
{
    expect_one_report(overflow, &(bool){true}, SIGSEGV);
    expect_one_report(overflow, &(bool){false}, SIGSEGV);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_crash_ends_connections),
        cmocka_unit_test(two_threads_crash_at_once),
        cmocka_unit_test(a_stack_overflow_is_reported),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
