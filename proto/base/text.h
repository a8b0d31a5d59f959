/* The one reader for text files that people write. They are UTF-8, and may have a byte order mark, and CRLF or CR line
 * endings. */
#ifndef CAIRN_BASE_TEXT_H
#define CAIRN_BASE_TEXT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/err.h"

#define TEXT_BOM "\xef\xbb\xbf"
#define TEXT_BOM_SIZE 3

/* Text is UTF-8 without zero bytes, which UTF-16 and UTF-32 have. @bytes are a part of a file from @first_line on.
 * Errors, with @errmsg, which names the line: ERR_MALFORMED. */
int text_check(const char *bytes, size_t size, uint64_t first_line, char *errmsg) MUST_USE;

/* Converts a whole file to a string whose lines end with LF. The caller frees *out.
 * Errors, with @errmsg: those of text_check(); ERR_NOMEM. */
int text_decode(const void *bytes, size_t size, char **out, char *errmsg) MUST_USE;

/* Reads to the end, and decodes like text_decode(). Leaves no other copy in memory, because the file may be a secret.
 * Errors, with @errmsg, which does not name the file: ERR_NOT_FOUND; ERR_IO; ERR_TOO_BIG; those of text_decode(). */
int text_read_fd(int fd, size_t max_bytes, char **out, char *errmsg) MUST_USE;
int text_read_file(const char *path, size_t max_bytes, char **out, char *errmsg) MUST_USE;

/* These change @text in place, and return the part that remains. */
char *text_trim(char *text);    /* removes white space at both ends */
char *text_unquote(char *text); /* the same, and then one pair of single or double quotes around the rest */

/* Replaces the comments in JSON, of both C styles, by spaces, so that lines and columns stay as they were. */
void text_blank_json_comments(char *json);

/* Whether a line of JSON Lines has only white space, or is a comment that begins with "#" or "//". */
bool text_is_blank_or_comment(const char *line, size_t size);

#endif
