/* Lets the program provide the token for each login. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/src/client.h"
#include "client/src/client_tokens.h"

struct token_callback {
    struct token_source source;
    int (*callback)(void *arg, char *token, size_t size, struct cairn_error *error);
    void *arg;
};

static int get_token(struct token_source *source, const uint8_t *cluster_id, char *token, char *errmsg)
{
    const struct token_callback *t = container_of(source, struct token_callback, source);
    struct cairn_error error = {.text = "it gave no reason"};

    explicit_bzero(token, strnlen(token, SASL_TOKEN_MAX + 1));
    int rv = t->callback(t->arg, token, SASL_TOKEN_MAX + 1, &error);
    if (rv != 0) {
        (void)snprintf(errmsg, ERRMSG_SIZE, "the token callback failed: %.200s", error.text);
        return rv == ERR_AUTHENTICATION ? rv : ERR_BUSY;
    }
    if (token[0] == '\0' || strnlen(token, SASL_TOKEN_MAX) == SASL_TOKEN_MAX) {
        (void)snprintf(errmsg, ERRMSG_SIZE, "the token callback wrote no token, or one of 512 KiB or more");
        return ERR_AUTHENTICATION;
    }
    return 0;
}

static void close_source(struct token_source *source)
{
    free(container_of(source, struct token_callback, source));
}

int cairn_client_open_with_token_callback(const char *bootstrap, const struct cairn_options *options,
                                          int (*callback)(void *arg, char *token, size_t size,
                                                          struct cairn_error *error),
                                          void *arg, struct cairn_client **out, struct cairn_error *error)
{
    if (callback == NULL) {
        return ARGUMENTS("open client", error, {"callback", NULL});
    }
    if (options_get(options, "token") != NULL || options_get(options, "token_file") != NULL ||
        options_get(options, "password") != NULL) {
        return error_set(error, ERR_CONFIG,
                         "open client: with a token callback, do not set token, token_file or password");
    }
    struct token_callback *t = malloc(sizeof *t);
    if (t == NULL) {
        return error_set(error, ERR_NOMEM, "open client: out of memory");
    }
    t->source = (struct token_source){.get = get_token, .close = close_source, .origin = "the token callback"};
    t->callback = callback;
    t->arg = arg;
    int rv = client_open_with_tokens(bootstrap, options, &t->source, out, error);
    if (rv != 0) {
        free(t);
    }
    return rv;
}
