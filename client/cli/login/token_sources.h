/* Keeps the token of a command fresh, from a saved login or from the profile's token_command. A source blocks the
 * client's thread while it renews a token, which it does after half of the token's lifetime. */
#ifndef CAIRN_CLI_TOKEN_SOURCES_H
#define CAIRN_CLI_TOKEN_SOURCES_H

#include "client/cli/base/context.h"

#define TOKEN_COMMAND_OPTION "token_command"

/* The option that says who the client is, so that no saved login applies. NULL: there is none. */
const char *token_sources_own_credentials(const struct cairn_options *options);
/* Opens cli->client for cli->bootstrap, with the source that applies, if any. It changes @options.
 * Errors: those of cairn_client_open(); ERR_AUTHENTICATION or ERR_BUSY the source has no token. */
int token_sources_open_client(struct cli *cli, struct cairn_options *options, struct cairn_error *error);

#endif
