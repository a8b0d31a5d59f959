/* SIGINT, SIGTERM and the time limit. Their handler ends the process by itself if the command does not end in time.
 * So they work whatever the command waits for. Everything here is safe in a signal handler: no stdio, no locks. */
#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/time.h>
#include <unistd.h>

#include "client/cli/base/stop.h"

static struct {
    struct cli *cli;
    void (*_Atomic tell)(void *arg);
    void *_Atomic arg;
    _Atomic uint32_t grace_ms;
    atomic_flag told;
    char line[512]; /* only for the thread that set told */
    size_t size;
} stop = {.told = ATOMIC_FLAG_INIT};

void stop_text(const char *text)
{
    size_t n = strlen(text);

    n = n < sizeof stop.line - stop.size ? n : sizeof stop.line - stop.size;
    memcpy(stop.line + stop.size, text, n);
    stop.size += n;
}

void stop_number(uint64_t n)
{
    char digits[24];
    size_t at = sizeof digits - 1;

    digits[at] = '\0';
    do {
        digits[--at] = (char)('0' + n % 10);
        n /= 10;
    } while (n > 0);
    stop_text(digits + at);
}

/* The line that errors_end() prints for other errors. */
static void stop_json(const char *error, int status, const char *text)
{
    if (!stop.cli->json) {
        return;
    }
    stop.size = 0;
    stop_text("{\"error\":\"");
    stop_text(error);
    stop_text("\",\"status\":");
    stop_number((uint64_t)status);
    stop_text(",\"text\":\"");
    stop_text(text);
    stop_text("\"}\n");
    (void)!write(STDERR_FILENO, stop.line, stop.size);
}

/* Prints once where the command was stopped. */
static void stop_tell(void)
{
    void (*tell)(void *arg) = stop.tell;

    if (atomic_flag_test_and_set(&stop.told)) {
        return;
    }
    stop_text(stop.cli->terminal_err ? "\r\033[Kcairn" : "cairn");
    stop_text(stop.cli->command != NULL ? " " : "");
    stop_text(stop.cli->command != NULL ? stop.cli->command->name : "");
    stop_text(stop.cli->stop_signal == SIGINT ? ": stopped by SIGINT" : ": stopped by SIGTERM");
    if (tell != NULL) {
        tell(stop.arg);
    } else {
        stop_text(" before it was done");
    }
    stop_text("\n");
    (void)!write(STDERR_FILENO, stop.line, stop.size);
    stop_json("INTERRUPTED", 128 + stop.cli->stop_signal,
              stop.cli->stop_signal == SIGINT ? "stopped by SIGINT" : "stopped by SIGTERM");
}

static void timer_set(uint32_t ms)
{
    (void)setitimer(ITIMER_REAL, &(struct itimerval){.it_value = {.tv_sec = ms / 1000, .tv_usec = ms % 1000 * 1000l}},
                    NULL);
}

static void on_signal(int signal)
{
    struct cli *cli = stop.cli;
    int saved = errno;

    if (signal != SIGALRM && cli->stop_signal == 0 && stop.grace_ms > 0) {
        cli->stop_signal = signal;
        timer_set(stop.grace_ms);
        (void)!write(cli->stop_fd, &(uint64_t){1}, sizeof(uint64_t));
        errno = saved;
        return;
    }
    if (signal != SIGALRM && cli->stop_signal == 0) {
        cli->stop_signal = signal;
    }
    if (cli->stop_signal != 0) { /* the time is up, or this is the second signal */
        stop_tell();
        _exit(128 + cli->stop_signal);
    }
    if (cli->result < 0 && !atomic_flag_test_and_set(&stop.told)) {
        stop_text("cairn: no answer in ");
        stop_number(cli->timeout_ms);
        stop_text(" ms\n");
        (void)!write(STDERR_FILENO, stop.line, stop.size);
        stop_json("TIMEOUT", EXIT_UNREACHABLE, "no answer within --timeout");
    }
    _exit(cli->result < 0 ? EXIT_UNREACHABLE : cli->result);
}

void stop_init(struct cli *cli)
{
    static const int signals[] = {SIGINT, SIGTERM, SIGALRM};
    struct sigaction action = {.sa_handler = on_signal, .sa_flags = SA_RESTART};
    struct sigaction old;

    stop.cli = cli;
    cli->stop_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    for (size_t i = 0; i < sizeof signals / sizeof signals[0]; i++) {
        sigaddset(&action.sa_mask, signals[i]);
    }
    for (size_t i = 0; i < sizeof signals / sizeof signals[0]; i++) {
        if (sigaction(signals[i], NULL, &old) == 0 && (old.sa_handler != SIG_IGN || signals[i] == SIGALRM)) {
            (void)sigaction(signals[i], &action, NULL); /* if nohup or another program made us ignore the signal, it
                                                           stays ignored */
        }
    }
    signal(SIGPIPE, SIG_IGN);
}

void cli_limit(uint32_t ms)
{
    if (stop.cli->stop_signal == 0) {
        timer_set(ms);
    }
    if (stop.cli->stop_signal != 0 && stop.grace_ms > 0) { /* a signal came meanwhile, so its time limit counts */
        timer_set(stop.grace_ms);
    }
}

void cli_on_stop(uint32_t grace_ms, void (*tell)(void *arg), void *arg)
{
    stop.arg = arg;
    stop.tell = tell;
    stop.grace_ms = grace_ms;
}

bool cli_interrupted(struct cli *cli)
{
    return cli->stop_signal != 0;
}

int stop_end(struct cli *cli, int code)
{
    if (!cli_interrupted(cli)) {
        return code;
    }
    stop_tell();
    return 128 + cli->stop_signal;
}
