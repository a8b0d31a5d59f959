/* Any client can choose a group id, a transactional id or a subject. Printed as they are, they could control the
 * operator's terminal or forge lines of output. */
#ifndef CAIRN_CLI_ESCAPE_H
#define CAIRN_CLI_ESCAPE_H

#include <stdio.h>

/* The control characters that stay as they are. */
#define ESCAPE_DOCUMENT "\n\t"
#define ESCAPE_JSON "\n\x7f" /* JSON has no \x7f */

/* @text with control characters, direction overrides and invalid UTF-8 written as \n, \x1b or \u202e, and on a terminal
 * also invisible characters. The result lives as long as @text. Tables, cli_fail(), cli_usage() and cli_done() do this
 * themselves. Main thread only. */
const char *escaped(const char *text);

/* The same for a document on standard output, such as a schema: newlines and tabs are preserved. If standard output is
 * not a terminal, returns @text itself, so that files and pipes get the exact bytes. */
const char *escaped_document(const char *text);
const char *escaped_json(const char *text); /* likewise, and it keeps its meaning */

/* Writes any bytes as escaped() would, apart from those in @allowed. It keeps no copy, so it suits records. */
void escape_write(FILE *out, const void *bytes, size_t size, const char *allowed);

#endif
