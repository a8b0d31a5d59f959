#include "node/log_file.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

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

static void write_and_keep(struct logger *logger, enum log_level level, const char *line, size_t length)
{
    struct log_file *f = logger->data;
    char stamp[LOG_STAMP_SIZE];

    f->sink.write(&f->sink, level, line, length);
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
    logger_init_fd(&f->sink, level, f->fd);
    *logger = (struct logger){.level = level, .write = write_and_keep, .data = f};
    int rv = pthread_create(&f->thread, NULL, wait_for_hangup, f);
    if (rv != 0) {
        errno = rv;
        return ERR_IO;
    }
    pthread_setname_np(f->thread, "cairn-log");
    return 0;
}

void log_file_close(struct log_file *f)
{
    atomic_store(&f->ending, true);
    pthread_kill(f->thread, SIGHUP);
    pthread_join(f->thread, NULL);
}
