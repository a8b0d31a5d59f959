/* Measures text as a terminal shows it, and breaks it into lines. */
#ifndef CAIRN_CLI_WRAP_H
#define CAIRN_CLI_WRAP_H

#include <stdio.h>

/* The width of standard output. 0: it is not a terminal, or reports no size, as under programs that run scripts. */
size_t screen_columns(void);

/* The bytes of the character or escape sequence at @text, and the @columns that it takes. */
size_t screen_char(const char *text, size_t *columns);
size_t screen_width(const char *text, size_t size);

/* The bytes of @text for a line of @columns: up to a blank or a comma if possible, and at least one character. */
size_t wrap_point(const char *text, size_t columns);

/* Writes @line, which has no newline, as lines of at most @columns. A cairn command in it can still be pasted. */
void wrap_line(FILE *out, const char *line, size_t columns);

#endif
