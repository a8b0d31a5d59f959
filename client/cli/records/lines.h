/* Reads lines from a descriptor, up to LINE_MAX_BYTES each, as they arrive. It decodes text by the rules of
 * proto/base/text.h. */
#ifndef CAIRN_CLI_LINES_H
#define CAIRN_CLI_LINES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/text.h"

#define LINE_MAX_BYTES (256u << 20) /* far more than any topic accepts, so the topic's own limit decides */

struct lines {
    int fd;
    bool exact;        /* lines end at LF, and may have any bytes, none of which is changed */
    bool whole;        /* with @exact: the whole input is one line */
    bool is_not_text;  /* that is the reason for LINES_ERROR */
    char error[ERRMSG_SIZE];
    char *buffer;
    size_t capacity;
    size_t begin; /* bytes that were not returned yet */
    size_t end;
    size_t searched; /* there is no newline in this many bytes from begin on */
    size_t unchecked; /* this many bytes before end may be an incomplete character */
    bool eof;
    uint64_t count; /* lines returned so far, so the number of the last one */
};

enum lines_result {
    LINES_OK,
    LINES_END,
    LINES_WAIT, /* there is no whole line yet: wait until the descriptor is readable, then call lines_read */
    LINES_ERROR /* @error says why */
};

void lines_init(struct lines *l, int fd, bool exact);
void lines_close(struct lines *l); /* not the descriptor */
/* Returns the next line without its newline. It is valid until lines_read. */
enum lines_result lines_next(struct lines *l, const char **line, size_t *size);
/* Reads once. Returns LINES_OK or LINES_ERROR. */
enum lines_result lines_read(struct lines *l);

#endif
