#include "client/cli/login/refresher.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "client/cli/login/provider.h"
#include "client/cli/login/saved_login.h"

/* The process writes this to its standard output, in one piece. */
struct outcome {
    int error;
    char errmsg[ERRMSG_SIZE];
};

static pid_t unreaped; /* the last process; only whoever holds the lock uses this */

static int refresh_file(const char *path, char *errmsg)
{
    json_t *login;
    int rv = saved_login_read(path, &login, errmsg);

    if (rv == 0) {
        rv = provider_refresh(login, errmsg);
    }
    if (rv == 0) {
        rv = saved_login_write(path, login, errmsg);
    }
    json_decref(login);
    return rv;
}

int refresher_main(const char *path)
{
    struct outcome outcome = {0};

    outcome.error = refresh_file(path, outcome.errmsg);
    return write(STDOUT_FILENO, &outcome, sizeof outcome) == sizeof outcome ? EXIT_SUCCESS : EXIT_FAILURE;
}

/* The process blocks all signals, and has none of the command's standard streams, whose readers would wait for it. */
static bool spawn(const char *path, int lock, int output)
{
    char *argv[] = {(char *)(uintptr_t)REFRESHER_NAME, (char *)(uintptr_t)path, NULL};
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    sigset_t signals;

    (void)posix_spawn_file_actions_init(&actions);
    (void)posix_spawnattr_init(&attributes);
    (void)sigfillset(&signals);
    (void)posix_spawnattr_setsigmask(&attributes, &signals);
    (void)posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSID);
    bool ok = posix_spawn_file_actions_adddup2(&actions, lock, STDIN_FILENO) == 0 &&
              posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO) == 0 &&
              posix_spawn_file_actions_addopen(&actions, STDERR_FILENO, "/dev/null", O_WRONLY, 0) == 0 &&
              posix_spawn(&unreaped, "/proc/self/exe", &actions, &attributes, argv, environ) == 0;
    (void)posix_spawnattr_destroy(&attributes);
    (void)posix_spawn_file_actions_destroy(&actions);
    return ok;
}

static void reap(void)
{
    if (unreaped > 0) {
        (void)waitpid(unreaped, NULL, 0);
        unreaped = 0;
    }
}

static int await_outcome(int input, uint32_t wait_ms, char *errmsg)
{
    struct pollfd ready = {.fd = input, .events = POLLIN};
    struct outcome outcome;
    int n;

    do {
        n = poll(&ready, 1, (int)wait_ms);
    } while (n < 0 && errno == EINTR);
    if (n <= 0 || read(input, &outcome, sizeof outcome) != sizeof outcome) {
        (void)snprintf(errmsg, ERRMSG_SIZE, "no response from the provider: %s",
                       n == 0 ? "the request has timed out" : "the process " REFRESHER_NAME " has failed");
        return ERR_BUSY;
    }
    reap();
    (void)snprintf(errmsg, ERRMSG_SIZE, "%s", outcome.errmsg);
    return outcome.error;
}

int refresher_run(const char *path, int lock, uint32_t wait_ms, char *errmsg)
{
    int ends[2];

    reap(); /* it has released the lock, so it has ended */
    if (pipe2(ends, O_CLOEXEC) != 0) {
        return refresh_file(path, errmsg);
    }
    bool is_started = spawn(path, lock, ends[1]); /* not without /proc, or at the limit of processes */
    (void)close(ends[1]);
    int rv = is_started ? await_outcome(ends[0], wait_ms, errmsg) : refresh_file(path, errmsg);
    (void)close(ends[0]);
    return rv;
}
