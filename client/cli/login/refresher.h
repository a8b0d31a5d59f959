/* Refreshes a saved login in a process of its own.
 *
 * A provider that rotates refresh tokens has replaced the old one when it responds, so a lost response ends the
 * login. The process therefore awaits it, even if the command goes on, times out or is interrupted. */
#ifndef CAIRN_CLI_REFRESHER_H
#define CAIRN_CLI_REFRESHER_H

#include <stdint.h>

#include "proto/base/err.h"

#define REFRESHER_NAME "cairn-refresh" /* its argv[0] */

/* Starts the process, which shares the login's @lock, and waits for at most @wait_ms.
 * Errors, with @errmsg: those of provider_refresh() and of the file; ERR_BUSY the process is still waiting. */
int refresher_run(const char *path, int lock, uint32_t wait_ms, char *errmsg) MUST_USE;
/* The main function of the process. */
int refresher_main(const char *path);

#endif
