#include "node/daemon/log_file.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "node/service/service_view.h"
#include "proto/base/log_stamp.h"

#define LOG_FILE_MODE 0640

static void hangup_set(sigset_t *set)
{
    sigemptyset(set);
    sigaddset(set, SIGHUP);
}

void log_file_block_signal(void)
{
    sigset_t set;
    hangup_set(&set);
    pthread_sigmask(SIG_BLOCK, &set, NULL); /* threads that are created later inherit this */
}

static int open_path(const char *path)
{
    return open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, LOG_FILE_MODE);
}

/* Give the new file the old one's descriptor number in one step, because other threads may write at any moment. */
static void open_again(struct log_file *f)
{
    int fd = open_path(f->path);
    int error = fd < 0 || dup3(fd, f->fd, O_CLOEXEC) < 0 ? errno : 0;
    if (fd >= 0) {
        close(fd);
    }
    if (error != 0) {
        log_event(f->logger, LOG_ERROR, "log_file_not_opened", "errno=%d error=\"%s\" hint=lines_go_to_the_old_file",
                  error, strerror(error));
        return;
    }
    log_event(f->logger, LOG_INFO, "log_file_opened", "signal=%d", SIGHUP);
}

static void *wait_for_hangup(void *data)
{
    struct log_file *f = data;
    sigset_t set;
    int signum;
    hangup_set(&set);
    while (sigwait(&set, &signum) == 0 && !atomic_load(&f->ending)) {
        if (f->path[0] != '\0') {
            open_again(f);
        } else {
            log_event(f->logger, LOG_INFO, "signal_ignored", "signal=%d hint=log.file_is_not_set", signum);
        }
    }
    return NULL;
}

static bool is_important(enum log_level level, const char *line)
{
    static const char audit[] = " audit ";

    return level == LOG_ERROR || strncmp(line + strcspn(line, " "), audit, strlen(audit)) == 0;
}

static void write_and_keep(struct logger *logger, enum log_level level, const char *line, size_t length)
{
    struct log_file *f = logger->data;
    char stamp[LOG_STAMP_SIZE];

    log_queue_add(&f->queue, is_important(level, line), line, length);
    log_stamp(stamp);
    pthread_mutex_lock(&f->mutex);
    if (f->kept_size + sizeof stamp + length > sizeof f->kept) {
        f->kept_size -= sizeof f->kept / 2;
        memmove(f->kept, f->kept + sizeof f->kept / 2, f->kept_size);
    }
    f->kept_size += (size_t)snprintf(f->kept + f->kept_size, sizeof f->kept - f->kept_size, "%s%.*s\n", stamp, (int)length, line);
    pthread_mutex_unlock(&f->mutex);
}

/* The last lines of the run before may say why it ended. */
static void keep_earlier_lines(struct log_file *f)
{
    int fd = open(f->path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);

    if (fd >= 0) {
        off_t end = lseek(fd, 0, SEEK_END);
        off_t size = end < LOG_FILE_KEPT_BYTES / 2 ? end : LOG_FILE_KEPT_BYTES / 2;
        ssize_t n = size > 0 ? pread(fd, f->kept, (size_t)size, end - size) : 0;
        f->kept_size = n > 0 ? strnlen(f->kept, (size_t)n) : 0; /* a power cut may leave zeros */
        close(fd);
    }
}

char *log_file_newest(struct log_file *f)
{
    char *lines;

    pthread_mutex_lock(&f->mutex);
    lines = strndup(f->kept, f->kept_size);
    pthread_mutex_unlock(&f->mutex);
    return lines;
}

static void check_dropped(struct check_hook *hook, struct check *c)
{
    const struct log_file *f = container_of(hook, struct log_file, check);

    if (log_queue_dropped_within(&f->queue, LOG_FILE_FINDING_MS)) {
        bool is_file = f->path[0] != '\0';
        check_add(c, CHECK_WARNING, "log_lines_dropped",
                  is_file ? "check the disk of log.file; to see the newest lines: cairn cluster report"
                          : "restart the program that reads the node's standard error, such as journald or a log "
                            "collector; to see the newest lines: cairn cluster report",
                  "Node %u has dropped log lines, %" PRIu64 " since its start, because %s is blocked, too slow or full",
                  service_self(c->service), (uint64_t)f->queue.dropped, is_file ? "its log.file" : "its standard error");
    }
}

int log_file_open(struct log_file *f, const char *path, enum log_level level, struct logger *logger)
{
    f->path = path;
    f->logger = logger;
    f->fd = path[0] == '\0' ? STDERR_FILENO : open_path(path);
    atomic_init(&f->ending, false);
    if (f->fd < 0) {
        return errno == ENOSPC || errno == EDQUOT ? ERR_NO_SPACE : ERR_CONFIG;
    }
    pthread_mutex_init(&f->mutex, NULL);
    keep_earlier_lines(f);
    f->check.run = check_dropped;
    if (log_queue_start(&f->queue, f->fd) != 0) {
        return ERR_IO;
    }
    *logger = (struct logger){.level = level, .write = write_and_keep, .data = f};
    int rv = pthread_create(&f->thread, NULL, wait_for_hangup, f);
    if (rv != 0) {
        bool stopped = log_queue_stop(&f->queue);
        assert(stopped); /* nothing was queued */
        errno = rv;
        return ERR_IO;
    }
    pthread_setname_np(f->thread, "cairn-log");
    return 0;
}

bool log_file_close(struct log_file *f)
{
    atomic_store(&f->ending, true);
    pthread_kill(f->thread, SIGHUP);
    for (unsigned waited_ms = 0; pthread_tryjoin_np(f->thread, NULL) != 0; waited_ms++) {
        if (waited_ms == LOG_QUEUE_FLUSH_MS) { /* it hangs in open_again() */
            (void)log_queue_flush(&f->queue);
            return false;
        }
        (void)poll(NULL, 0, 1);
    }
    return log_queue_stop(&f->queue);
}
