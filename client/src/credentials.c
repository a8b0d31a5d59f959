#include "client/src/credentials.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <openssl/rand.h>

#include "client/src/client.h"
#include "proto/base/text.h"

#define TOKEN_FILE_MAX_BYTES (1u << 20)

struct owned_login {
    struct login login;
    struct token_source file;
    char token_file[];
};

/* Returns the error of text_read_file(). The last token then stays. */
static int read_token(struct login *login, char errmsg[ERRMSG_SIZE])
{
    const char *path = container_of(login, struct owned_login, login)->token_file;
    char *text;
    char *token;
    size_t size;
    int rv = text_read_file(path, TOKEN_FILE_MAX_BYTES, &text, errmsg);

    if (rv != 0) {
        return rv;
    }
    size = strlen(text);
    token = text_trim(text);
    token[strcspn(token, " \n")] = '\0';
    token = text_unquote(token);
    if (token[0] != '\0') {
        snprintf(login->token, sizeof login->token, "%s", token);
    }
    explicit_bzero(text, size);
    free(text);
    return 0;
}

static int reread_token(struct token_source *source, const uint8_t *cluster_id, char *token, char *errmsg)
{
    (void)read_token(&container_of(source, struct owned_login, file)->login, errmsg);
    return 0;
}

/* Returns which option is missing or does not go with the others, or NULL. */
static const char *mismatch(const struct credentials *c, bool has_token, bool needs_token)
{
    if (has_token && c->password != NULL) {
        return "give either the option password, or token or token_file";
    }
    if (has_token != needs_token) {
        return "OAUTHBEARER needs the option token or token_file; the other mechanisms need user and password";
    }
    if (!has_token && c->user == NULL) {
        return "the option user is missing";
    }
    return !has_token && c->password == NULL ? "the option password is missing, but user is set" : NULL;
}

/* Returns what is wrong, possibly in @text, or NULL. */
static const char *fill(struct login *login, const struct credentials *c, char text[2 * ERRMSG_SIZE])
{
    bool has_token = c->token != NULL || c->token_file != NULL || c->tokens != NULL;
    char errmsg[ERRMSG_SIZE];
    const char *wrong;

    login->encrypted = c->encrypted;
    login->mechanism = c->mechanism >= 0 ? c->mechanism : has_token ? LOGIN_OAUTHBEARER : LOGIN_SCRAM_SHA_256;
    wrong = mismatch(c, has_token, login->mechanism == LOGIN_OAUTHBEARER);
    if (wrong != NULL) {
        return wrong;
    }
    if (RAND_bytes(login->secret, sizeof login->secret) != 1) {
        return "the system gives no random bytes";
    }
    if (c->tokens != NULL) {
        login->tokens = c->tokens;
        return NULL;
    }
    if (c->token_file != NULL) {
        login->tokens = &container_of(login, struct owned_login, login)->file;
        *login->tokens = (struct token_source){.get = reread_token, .origin = "token_file"};
        if (read_token(login, errmsg) != 0) {
            snprintf(text, 2 * ERRMSG_SIZE, "option token_file: %.120s cannot be read: %s", c->token_file, errmsg);
            return text;
        }
        if (strlen(login->token) == SASL_TOKEN_MAX) {
            return "option token_file: the token must be shorter than 512 KiB";
        }
        return login->token[0] != '\0' ? NULL : "option token_file: the file is empty";
    }
    if (c->token != NULL) {
        return sasl_text(c->token, strlen(c->token), login->token, sizeof login->token)
                   ? NULL
                   : "option token: it has 1 byte to 512 KiB";
    }
    if (!access_user_valid(c->user)) {
        return "option user: a name has 1 to 255 bytes and no control characters, and is none of *, <default>, "
               "ANONYMOUS and LOCAL";
    }
    strcpy(login->user, c->user);
    return sasl_text(c->password, strlen(c->password), login->password, sizeof login->password)
               ? NULL
               : "option password: it has 1 to 1023 bytes";
}

int credentials_open(const struct credentials *c, struct login **out, struct cairn_error *error)
{
    const char *path = c->token_file != NULL ? c->token_file : "";
    struct owned_login *own;
    char text[2 * ERRMSG_SIZE];
    const char *wrong;

    *out = NULL;
    if (c->user == NULL && c->password == NULL && c->token == NULL && c->token_file == NULL && c->tokens == NULL &&
        c->mechanism < 0) {
        return 0;
    }
    own = calloc(1, sizeof *own + strlen(path) + 1);
    if (own == NULL) {
        return error_set(error, ERR_NOMEM, "open client: out of memory");
    }
    strcpy(own->token_file, path);
    wrong = fill(&own->login, c, text);
    if (wrong != NULL) {
        credentials_close(&own->login);
        return error_set(error, ERR_CONFIG, "open client: %s", wrong);
    }
    *out = &own->login;
    return 0;
}

void credentials_close(struct login *login)
{
    if (login != NULL) {
        explicit_bzero(login, sizeof *login);
        free(container_of(login, struct owned_login, login));
    }
}
