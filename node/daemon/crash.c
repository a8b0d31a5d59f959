#include "node/daemon/crash.h"

#include <dlfcn.h>
#include <execinfo.h>
#include <fcntl.h>
#include <limits.h>
#include <link.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/service/service_view.h"
#include "raft/env/env_uv.h"
#include "raft/env/log_queue.h"

#define FRAMES_MAX 64
#define THREAD_NAME_SIZE 16 /* prctl(2) */
#define CRASH_FILE_MODE 0640
#define DAY_S (24 * 60 * 60)

/* ---- in the signal handler ----
 * The crashed thread may hold any lock, including those of malloc(), gmtime_r() and the logger. So this part formats
 * its line by hand. */

struct line {
    char text[PIPE_BUF]; /* a pipe with room takes so much in one piece */
    size_t size;
};

/* Leaves room for the newline. */
static void add_text(struct line *l, const char *text)
{
    size_t n = strnlen(text, sizeof l->text - 1 - l->size);

    memcpy(l->text + l->size, text, n);
    l->size += n;
}

static void add_number(struct line *l, const char *before, uint64_t value, unsigned base, int digits_min)
{
    char digits[sizeof "18446744073709551615"] = "";
    char *first = digits + sizeof digits - 1;

    for (int n = 0; value > 0 || n < digits_min; n++) {
        *--first = "0123456789abcdef"[value % base];
        value /= base;
    }
    add_text(l, before);
    add_text(l, first);
}

/* @month counts from January of the year 0. */
static uint64_t days_of(uint64_t month)
{
    static const uint8_t days[] = {31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
    uint64_t year = month / 12;
    bool is_leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);

    return days[month % 12] + (is_leap && month % 12 == 1);
}

/* In the format of log_stamp(). */
static void add_time(struct line *l)
{
    uint64_t ms = (uint64_t)env_uv_wall_ms();
    uint64_t s = ms / 1000;
    uint64_t day = s / DAY_S;
    uint64_t month = 1970 * 12;

    for (; day >= days_of(month); month++) {
        day -= days_of(month);
    }
    add_number(l, "", month / 12, 10, 4);
    add_number(l, "-", month % 12 + 1, 10, 2);
    add_number(l, "-", day + 1, 10, 2);
    add_number(l, "T", s / 3600 % 24, 10, 2);
    add_number(l, ":", s / 60 % 60, 10, 2);
    add_number(l, ":", s % 60, 10, 2);
    add_number(l, ".", ms % 1000, 10, 3);
    add_text(l, "Z ");
}

/* Each frame is FILE+OFFSET, which addr2line takes. backtrace_symbols_fd() would take the loader's lock, and gives a
 * static program only addresses that change with every start. */
static void add_backtrace(struct line *l)
{
    void *frames[FRAMES_MAX];
    int n = backtrace(frames, FRAMES_MAX);

    for (int i = 0; i < n; i++) {
        struct dl_find_object found;
        uintptr_t address = (uintptr_t)frames[i];

        add_text(l, i == 0 ? " backtrace=" : ",");
        if (_dl_find_object(frames[i], &found) == 0) {
            const char *file = basename(found.dlfo_link_map->l_name);
            add_text(l, file[0] != '\0' ? file : "cairnd");
            add_text(l, "+");
            address -= found.dlfo_link_map->l_addr;
        }
        add_number(l, "0x", address, 16, 1);
    }
}

/* Errors are ignored: the process is ending, and has nowhere to report them. */
static void write_line(int fd, const struct line *l)
{
    if (fd >= 0 && poll(&(struct pollfd){.fd = fd, .events = POLLOUT}, 1, LOG_QUEUE_FLUSH_MS) > 0) {
        [[maybe_unused]] ssize_t written = write(fd, l->text, l->size);
    }
}

static void before_exit(void *data, int signum)
{
    const struct crash *c = data;
    struct line line = {};
    char thread[THREAD_NAME_SIZE] = "";

    (void)log_queue_flush(c->log);
    if (signum == 0) {
        return;
    }
    (void)prctl(PR_GET_NAME, thread);
    add_time(&line);
    add_text(&line, c->event);
    add_text(&line, " signal=SIG");
    add_text(&line, sigabbrev_np(signum));
    add_text(&line, " thread=");
    add_text(&line, thread);
    add_backtrace(&line);
    line.text[line.size++] = '\n';
    write_line(c->log->fd, &line);
    write_line(open(c->path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, CRASH_FILE_MODE), &line);
}

/* ---- after the restart ---- */

static void check_crashed(struct check_hook *hook, struct check *check)
{
    const struct crash *c = container_of(hook, struct crash, check);
    char when[sizeof "2027-01-08T12:00:00Z"];
    struct tm utc;

    /* In both directions, so that the finding also ends if the clock was far ahead at the crash. */
    if (c->last_s == 0 || llabs(env_uv_wall_ms() / 1000 - c->last_s) >= CRASH_FINDING_S) {
        return;
    }
    (void)strftime(when, sizeof when, "%FT%TZ", gmtime_r(&c->last_s, &utc));
    check_add(check, CHECK_WARNING, "node_crashed",
              "report the bug, with the file \"crash\" of that node's data.dir and: cairn cluster report",
              "Node %u crashed at %s", service_self(check->service), when);
}

void crash_init(struct crash *c, const struct log_queue *log, const char *data_dir, uint32_t node, const char *version)
{
    struct stat file;
    void *frame;

    *c = (struct crash){.log = log, .check.run = check_crashed};
    (void)snprintf(c->path, sizeof c->path, "%s/crash", data_dir);
    (void)snprintf(c->event, sizeof c->event, "error node_crashed node=%u version=%s", node, version);
    if (stat(c->path, &file) == 0) {
        c->last_s = file.st_mtime;
    }
    (void)backtrace(&frame, 1); /* the first call loads the unwinder, which allocates memory */
    env_uv_before_abnormal_exit(before_exit, c);
}
