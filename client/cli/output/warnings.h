/* The warnings of a command. With --json they go into its document instead of standard error, because `ssh -t` and
 * `docker run -t` give a script both streams as one. Main thread only. */
#ifndef CAIRN_CLI_WARNINGS_H
#define CAIRN_CLI_WARNINGS_H

#include <jansson.h>

struct cli;

void warnings_init(const struct cli *cli);

void cli_warn(const char *text); /* does nothing if @text is NULL */
void cli_warnf(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* For warnings that scripts have always found on standard error, also with --json. They go into the document only if
 * both streams are a terminal. */
void cli_warn_on_stderr(const char *text);

/* Moves the warnings so far to the key "warnings" of @document or, if that is an array, of each of its objects. */
void warnings_add_to(json_t *document);
/* Prints those that no document has taken. Call it before a question, and when the command ends. */
void warnings_flush(void);

#endif
