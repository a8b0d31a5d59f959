/* Ends the command after SIGINT, SIGTERM or its time limit. */
#ifndef CAIRN_CLI_STOP_H
#define CAIRN_CLI_STOP_H

#include "client/cli/base/context.h"

/* SIGINT or SIGTERM came. */
bool cli_interrupted(struct cli *cli);
/* After a signal, the command has @grace_ms to end by itself. Then the process ends, whatever the command waits for.
 * @tell finishes the line "cairn produce: stopped by SIGTERM" with stop_text and stop_number. It may only do what is
 * allowed in a signal handler. NULL: the line ends with " before it was done". */
void cli_on_stop(uint32_t grace_ms, void (*tell)(void *arg), void *arg);
void stop_text(const char *text);
void stop_number(uint64_t n);
/* After @ms, ends the process with "no answer", or with the command's exit code if it has one. 0: no limit. */
void cli_limit(uint32_t ms);
/* For main: handles signals. Returns @code, or the exit code for the signal that came. */
void stop_init(struct cli *cli);
int stop_end(struct cli *cli, int code);

#endif
