#include "client/cli/login/token_command.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "client/cli/output/ui.h"
#include "proto/auth/oauth_client.h"
#include "proto/auth/sasl.h"
#include "proto/base/text.h"

#define POLL_MS 10

/* The client's thread blocks all signals, and `cairn` ignores SIGPIPE. The command inherits neither. Standard input may
 * be the records of `cairn produce`. Returns an errno. */
static int spawn(const char *command, int output, pid_t *pid)
{
    char *argv[] = {(char *)(uintptr_t)"sh", (char *)(uintptr_t)"-c", (char *)(uintptr_t)command, NULL};
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    sigset_t signals;

    (void)posix_spawn_file_actions_init(&actions);
    (void)posix_spawnattr_init(&attributes);
    (void)sigemptyset(&signals);
    (void)posix_spawnattr_setsigmask(&attributes, &signals);
    (void)sigaddset(&signals, SIGPIPE);
    (void)posix_spawnattr_setsigdefault(&attributes, &signals);
    (void)posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
    int rv = posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO);
    if (rv == 0) {
        rv = posix_spawn_file_actions_addopen(&actions, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
    }
    if (rv == 0) {
        rv = posix_spawn(pid, "/bin/sh", &actions, &attributes, argv, environ);
    }
    (void)posix_spawnattr_destroy(&attributes);
    (void)posix_spawn_file_actions_destroy(&actions);
    return rv;
}

/* Reads until the command exits, not until the end of the pipe: it may leave an agent running that holds it open.
 * Returns what is wrong, or NULL. */
static const char *collect(pid_t pid, int input, uint32_t timeout_ms, char *output, int *status)
{
    uint64_t deadline_ns = clock_ns() + timeout_ms * 1000000ULL;
    size_t size = 0;

    while (size < SASL_TOKEN_MAX && clock_ns() < deadline_ns) {
        bool has_ended = waitpid(pid, status, WNOHANG) != 0;
        ssize_t n;

        while ((n = read(input, output + size, SASL_TOKEN_MAX - size)) > 0) {
            size += (size_t)n;
        }
        if (has_ended) {
            return size < SASL_TOKEN_MAX ? NULL : "prints too much";
        }
        (void)poll(&(struct pollfd){.fd = n == 0 ? -1 : input, .events = POLLIN}, 1, POLL_MS);
    }
    (void)kill(pid, SIGKILL);
    (void)waitpid(pid, status, 0);
    return size < SASL_TOKEN_MAX ? "has not ended in time" : "prints too much";
}

static const char *run(const char *command, uint32_t timeout_ms, char *output, int *status)
{
    int ends[2];
    pid_t pid;

    if (pipe2(ends, O_CLOEXEC) != 0) {
        return "cannot be started";
    }
    (void)fcntl(ends[0], F_SETFL, O_NONBLOCK);
    int rv = spawn(command, ends[1], &pid);
    (void)close(ends[1]);
    const char *wrong = rv == 0 ? collect(pid, ends[0], timeout_ms, output, status) : "cannot be started";
    (void)close(ends[0]);
    return wrong;
}

int token_command_run(const char *command, uint32_t timeout_ms, char **token, char *errmsg)
{
    char *output = calloc(1, SASL_TOKEN_MAX + 1);
    int status = 0;
    const char *wrong = output != NULL ? run(command, timeout_ms, output, &status) : "cannot be started";

    *token = NULL;
    if (wrong != NULL) {
        (void)snprintf(errmsg, ERRMSG_SIZE, "the profile's token_command %s", wrong);
    } else if (status != 0) {
        (void)snprintf(errmsg, ERRMSG_SIZE, "the profile's token_command has failed with %s %d",
                       WIFEXITED(status) ? "exit status" : "signal",
                       WIFEXITED(status) ? WEXITSTATUS(status) : WTERMSIG(status));
    } else {
        const char *text = text_unquote(output);

        (void)snprintf(errmsg, ERRMSG_SIZE, "the profile's token_command must print a token and nothing else");
        *token = text[0] != '\0' && oauth_is_printable(text) && strpbrk(text, " {") == NULL ? strdup(text) : NULL;
    }
    oauth_secret_free(output);
    return *token != NULL ? 0 : ERR_AUTHENTICATION;
}
