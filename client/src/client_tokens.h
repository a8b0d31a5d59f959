/* For the cairn command and the token callback, which get their tokens in ways that the options cannot express. */
#ifndef CAIRN_CLIENT_SRC_CLIENT_TOKENS_H
#define CAIRN_CLIENT_SRC_CLIENT_TOKENS_H

#include <cairn/cairn.h>

#include "client/src/engine/login.h"

/* Like cairn_client_open(). @tokens may be NULL; after a success, closing the client closes it. */
int client_open_with_tokens(const char *bootstrap, const struct cairn_options *options, struct token_source *tokens,
                            struct cairn_client **out, struct cairn_error *error) MUST_USE;

/* The value of an option. NULL: it is not set. */
const char *options_get(const struct cairn_options *options, const char *name);
/* The same, but removes the option. The caller frees the value. */
char *options_take(struct cairn_options *options, const char *name) MUST_USE;

#endif
