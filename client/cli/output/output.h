/* Standard output, and what happens if it cannot be written: a full disk is an error, a reader that left is not. */
#ifndef CAIRN_CLI_OUTPUT_H
#define CAIRN_CLI_OUTPUT_H

#include <stdbool.h>
#include <stddef.h>

struct cli;

/* Opens /dev/null for each standard descriptor that the caller closed, so that no socket gets its number. Makes
 * stdout remember its first error. Call this before anything is opened or printed. */
void output_init(void);

/* The rest of stdout is a report for people, so a terminal gets its long lines wrapped. Does nothing with --json. */
void output_wrap(const struct cli *cli);
void output_wrap_end(void);

/* True if the reader of standard output has closed it. Does not wait. */
bool output_reader_left(void);

/* True if standard output is closed, or open only for reading. Prints the error. */
bool output_unusable(void);

/* Write @bytes without the buffer of stdout, and wait for a slow reader. False: an error, which output_end() will
 * print, or SIGINT or SIGTERM came first. A write that has begun is still completed if the reader is fast enough. */
bool output_piece(struct cli *cli, const char *bytes, size_t size);
/* The largest piece that a pipe accepts either completely or not at all. Files accept more. */
size_t output_piece_max(void);

/* Flush stdout, and print the error if there was one. Returns the exit code, which may differ from @code. */
int output_end(int code);

#endif
