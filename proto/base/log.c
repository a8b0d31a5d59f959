#include "proto/base/log.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#include "proto/base/log_level.h"
#include "proto/base/log_stamp.h"
#include "proto/base/url_secrets.h"
#include "proto/base/utf8.h"

#define LOG_LINE_SIZE 1024 /* bytes with the NUL; longer lines are cut */

const char *log_level_name(enum log_level level)
{
    switch (level) {
    case LOG_ERROR:
        return "error";
    case LOG_WARN:
        return "warn";
    case LOG_INFO:
        return "info";
    case LOG_DEBUG:
        return "debug";
    }
    return "unknown";
}

bool log_level_parse(const char *name, enum log_level *out)
{
    for (enum log_level level = LOG_ERROR; level <= LOG_DEBUG; level++) {
        if (strcasecmp(name, log_level_name(level)) == 0) {
            *out = level;
            return true;
        }
    }
    return false;
}

enum log_level log_level_get(const struct logger *logger)
{
    return __atomic_load_n(&logger->level, __ATOMIC_RELAXED);
}

void log_level_set(struct logger *logger, enum log_level level)
{
    __atomic_store_n(&logger->level, level, __ATOMIC_RELAXED);
}

/* The length of the character at @text if it is neither ASCII nor printable, and otherwise 0. */
static size_t special_length(const char *text, uint32_t *code)
{
    size_t length = (unsigned char)*text < 0x80 ? 0 : utf8_decode((const uint8_t *)text, strnlen(text, 4), code);

    return length > 0 && (utf8_is_control(*code) || utf8_is_invisible(*code)) ? length : 0;
}

void log_event(struct logger *logger, enum log_level level, const char *event, const char *fmt, ...)
{
    char line[LOG_LINE_SIZE];
    size_t length;
    va_list args;
    int n;

    if (logger == NULL || level > log_level_get(logger)) {
        return;
    }
    n = snprintf(line, sizeof(line), "%s %s ", log_level_name(level), event);
    length = n < 0 ? 0 : (size_t)n;
    if (length >= sizeof(line)) {
        length = sizeof(line) - 1;
    }
    va_start(args, fmt);
    n = vsnprintf(line + length, sizeof(line) - length, fmt, args);
    va_end(args);
    length = strlen(line);
    if (n == 0 && length > 0) {
        length--; /* remove the space, as there are no pairs */
    }
    /* A value that was not quoted must not be able to fake a second line, or to reorder this one. */
    for (size_t i = 0; i < length; i++) {
        uint32_t code;
        memset(line + i, '?', special_length(line + i, &code));
        if ((unsigned char)line[i] < 0x20 || line[i] == 0x7f) {
            line[i] = '?';
        }
    }
    line[length] = '\0';
    url_secrets_hide(line, length);
    logger->write(logger, level, line, length);
}

const char *log_quote(char *out, size_t out_size, const char *text)
{
    size_t n = 0;

    if (out_size == 0) {
        return out;
    }
    if (out_size < sizeof("\"\"")) {
        out[0] = '\0';
        return out;
    }
    out[n++] = '"';
    for (; *text != '\0'; text++) {
        unsigned char c = (unsigned char)*text;
        char piece[UTF8_ESCAPE_SIZE];
        size_t length = 1;
        uint32_t code = 0;
        size_t special = special_length(text, &code);
        piece[0] = (char)c;
        if (c == '"' || c == '\\') {
            piece[0] = '\\';
            piece[1] = (char)c;
            length = 2;
        } else if (c < 0x20 || c == 0x7f) {
            (void)snprintf(piece, sizeof(piece), "\\x%02x", c);
            length = 4;
        } else if (special > 0) {
            length = utf8_escape(code, piece);
            text += special - 1;
        }
        /* Never cut inside an escape; 2: the closing quote and the NUL. */
        if (length > out_size - n - 2) {
            break;
        }
        memcpy(out + n, piece, length);
        n += length;
    }
    out[n++] = '"';
    out[n] = '\0';
    return out;
}

/* The only place in proto that reads a clock. The time is only for people, nothing depends on it, and the simulator has
 * its own sink. */
size_t log_stamp(char stamp[LOG_STAMP_SIZE])
{
    struct timespec now;
    struct tm tm;
    size_t n;

    clock_gettime(CLOCK_REALTIME, &now);
    gmtime_r(&now.tv_sec, &tm);
    n = strftime(stamp, LOG_STAMP_SIZE, "%Y-%m-%dT%H:%M:%S", &tm);
    return n + (size_t)snprintf(stamp + n, LOG_STAMP_SIZE - n, ".%03ldZ ", now.tv_nsec / 1000000);
}

static void write_fd(struct logger *logger, enum log_level level, const char *line, size_t length)
{
    int fd = (int)(intptr_t)logger->data;
    char stamp[LOG_STAMP_SIZE];
    size_t n = log_stamp(stamp);
    struct iovec iov[3];
    static const char newline[] = "\n";

    (void)level;
    /* One write per line, so that lines of several threads and processes do not mix. */
    iov[0] = (struct iovec){.iov_base = stamp, .iov_len = n};
    iov[1] = (struct iovec){.iov_base = (void *)(uintptr_t)line, .iov_len = length};
    iov[2] = (struct iovec){.iov_base = (void *)(uintptr_t)newline, .iov_len = 1};
    if (writev(fd, iov, 3) < 0) {
        return; /* there is no other place to report this */
    }
}

void logger_init_fd(struct logger *logger, enum log_level level, int fd)
{
    logger->level = level;
    logger->write = write_fd;
    logger->data = (void *)(intptr_t)fd;
}
