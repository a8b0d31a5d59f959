/* Runs the token_command of a profile. */
#ifndef CAIRN_CLI_TOKEN_COMMAND_H
#define CAIRN_CLI_TOKEN_COMMAND_H

#include <stdint.h>

#include "proto/base/err.h"

#define TOKEN_COMMAND_TIMEOUT_MS 30000 /* unless --timeout is longer */

/* Runs @command with /bin/sh, without standard input. Free *@token with oauth_secret_free().
 * Errors, with @errmsg, which never quotes the command or its output: ERR_AUTHENTICATION. */
int token_command_run(const char *command, uint32_t timeout_ms, char **token, char *errmsg) MUST_USE;

#endif
