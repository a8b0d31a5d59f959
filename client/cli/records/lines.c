#include "client/cli/records/lines.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

#define READ_SIZE (1u << 20)
#define TERMINAL_LINE_BYTES 4095 /* Linux drops the rest of a longer line, except its newline */

void lines_init(struct lines *l, int fd, bool exact)
{
    *l = (struct lines){.fd = fd, .exact = exact};
}

void lines_close(struct lines *l)
{
    free(l->buffer);
}

enum lines_result lines_next(struct lines *l, const char **line, size_t *size)
{
    char *from = l->buffer != NULL ? l->buffer + l->begin : NULL;
    size_t left = l->end - l->begin;
    bool searchable = !l->whole && left > l->searched;
    char *newline = searchable ? memchr(from + l->searched, '\n', left - l->searched) : NULL;

    if (newline == NULL && !l->eof) {
        l->searched = left;
        return LINES_WAIT;
    }
    if (newline == NULL && left == 0) {
        return LINES_END;
    }
    *line = from;
    *size = newline != NULL ? (size_t)(newline - from) : left;
    l->begin += *size + (newline != NULL);
    l->searched = 0;
    l->count++;
    if (!l->exact && *size >= TEXT_BOM_SIZE && memcmp(*line, TEXT_BOM, TEXT_BOM_SIZE) == 0) {
        *line += TEXT_BOM_SIZE;
        *size -= TEXT_BOM_SIZE;
        if (*size == 0 && newline == NULL) {
            return LINES_END; /* an empty file */
        }
    }
    if (!l->exact && *size > 0 && (*line)[*size - 1] == '\r') {
        --*size;
    }
    return LINES_OK;
}

static enum lines_result fail(struct lines *l, const char *why)
{
    (void)snprintf(l->error, sizeof l->error, "%s", why);
    return LINES_ERROR;
}

/* Makes room for @size bytes after l->end. */
static bool reserve(struct lines *l, size_t size)
{
    if (l->capacity - l->end < size) {
        size_t capacity = 2 * l->capacity + size;
        char *buffer = realloc(l->buffer, capacity);
        if (buffer == NULL) {
            return false;
        }
        l->buffer = buffer;
        l->capacity = capacity;
    }
    return true;
}

/* Checks the last @size bytes before any of their lines is returned, so a file in another encoding yields none. */
static enum lines_result decode(struct lines *l, size_t size)
{
    size_t begin = l->end - size - l->unchecked;
    size_t rest = 0;

    while (!l->eof && rest < size && (uint8_t)l->buffer[l->end - rest - 1] >= 0x80) {
        rest++;
    }
    l->unchecked = !l->eof && rest == size ? l->unchecked + size : rest;
    if (text_check(l->buffer + begin, l->end - l->unchecked - begin, l->count + 1, l->error) != 0) {
        l->is_not_text = true;
        return LINES_ERROR;
    }
    /* Only in a file without any LF does CR end a line. */
    if (l->eof && l->count == 0 && memchr(l->buffer, '\n', l->end) == NULL) {
        for (size_t i = 0; i < l->end; i++) {
            l->buffer[i] = l->buffer[i] == '\r' ? '\n' : l->buffer[i];
        }
        l->searched = 0;
    }
    return LINES_OK;
}

/* Whether the @size bytes that were just read are a line which has filled a terminal's buffer. */
static bool is_cut_by_terminal(const struct lines *l, size_t size)
{
    struct termios terminal;

    if (size > 0 && l->buffer[l->end + size - 1] == '\n') {
        size--;
    }
    return size >= TERMINAL_LINE_BYTES && tcgetattr(l->fd, &terminal) == 0 && (terminal.c_lflag & ICANON) != 0;
}

enum lines_result lines_read(struct lines *l)
{
    ssize_t n;

    if (l->begin > 0) {
        memmove(l->buffer, l->buffer + l->begin, l->end - l->begin);
        l->end -= l->begin;
        l->begin = 0;
    }
    if (l->end >= LINE_MAX_BYTES) {
        return fail(l, l->whole ? "the file exceeds the limit of 256 MiB" : "the line exceeds the limit of 256 MiB");
    }
    if (!reserve(l, READ_SIZE)) {
        return fail(l, "out of memory");
    }
    n = read(l->fd, l->buffer + l->end, READ_SIZE);
    if (n < 0) {
        return errno == EINTR || errno == EAGAIN ? LINES_OK : fail(l, strerror(errno));
    }
    if (is_cut_by_terminal(l, (size_t)n)) {
        (void)tcflush(l->fd, TCIFLUSH); /* or the shell would run the rest of what was pasted */
        return fail(l, "the terminal has cut the next line at 4,095 bytes; pass it in a file instead");
    }
    l->eof = n == 0;
    l->end += (size_t)n;
    return l->exact ? LINES_OK : decode(l, (size_t)n);
}
