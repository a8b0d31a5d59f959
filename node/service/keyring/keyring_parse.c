/* The text of a keyring: on each line a name, and a key in base64 or as Vault's Transit engine has wrapped it. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/service/keyring/keyring_file.h"
#include "proto/base/base64.h"

#define BLANKS " \t"
#define WRAPPED_PREFIX "vault:v"
#define WRAPPED_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789+/=:"

/* Returns what is wrong with the line, or NULL. @out has no name if the line is empty. */
static const char *parse_line(char *text, struct keyring_line *out)
{
    uint8_t secret[BUCKET_KEY_BYTES];
    size_t size = 0;
    char *rest;

    text[strcspn(text, "#")] = '\0';
    const char *name = strtok_r(text, BLANKS, &rest);
    const char *value = name != NULL ? strtok_r(NULL, BLANKS, &rest) : NULL;
    if (name == NULL) {
        return NULL;
    }
    if (value == NULL || strtok_r(NULL, BLANKS, &rest) != NULL) {
        return "expected a name and a key, as \"cairnd key new\" prints them";
    }
    if (!key_name_is_valid(name)) {
        return KEY_NAME_RULE;
    }
    if (strncmp(value, WRAPPED_PREFIX, strlen(WRAPPED_PREFIX)) == 0) {
        (void)snprintf(out->key.id.name, sizeof out->key.id.name, "%s", name);
        (void)snprintf(out->wrapped, sizeof out->wrapped, "%s", value);
        out->is_pending = true;
        return strspn(out->wrapped, WRAPPED_CHARACTERS) == strlen(value) ? NULL : "this is no ciphertext of Vault";
    }
    if (!base64_decode(BASE64_PADDED, value, strlen(value), secret, sizeof secret, &size) || size != sizeof secret) {
        return "a key is 32 bytes in base64, or begins with \"vault:v\"";
    }
    int rv = key_make(name, secret, &out->key);
    explicit_bzero(secret, sizeof secret);
    return rv == 0 ? NULL : err_text(rv);
}

/* Likewise. A line that only repeats an earlier one is left out. */
static const char *add_line(struct keyring_line *lines, size_t *n, const struct keyring_line *line)
{
    for (size_t i = 0; i < *n; i++) {
        if (strcmp(lines[i].key.id.name, line->key.id.name) == 0) {
            bool is_same =
                lines[i].key.id.fingerprint == line->key.id.fingerprint && strcmp(lines[i].wrapped, line->wrapped) == 0;
            return is_same ? NULL : "an earlier line has another key with the same name";
        }
    }
    if (*n == KEYRING_KEYS_MAX) {
        return "a keyring has at most 256 keys";
    }
    lines[(*n)++] = *line;
    return NULL;
}

int keyring_parse(char *text, struct keyring_line **lines, size_t *n, char *errmsg)
{
    const char *problem = NULL;
    size_t number = 0;

    *n = 0;
    *lines = calloc(KEYRING_KEYS_MAX, sizeof **lines);
    if (*lines == NULL) {
        (void)snprintf(errmsg, ERRMSG_SIZE, "%s", err_text(ERR_NOMEM));
        return ERR_NOMEM;
    }
    while (text != NULL && problem == NULL) {
        struct keyring_line line = {0};
        number++;
        problem = parse_line(strsep(&text, "\n"), &line);
        if (problem == NULL && line.key.id.name[0] != '\0') {
            problem = add_line(*lines, n, &line);
        }
        explicit_bzero(&line.key, sizeof line.key);
    }
    if (problem == NULL) {
        return 0;
    }
    (void)snprintf(errmsg, ERRMSG_SIZE, "line %zu: %s", number, problem);
    keyring_lines_free(*lines, *n);
    *lines = NULL;
    *n = 0;
    return ERR_MALFORMED;
}

void keyring_lines_free(struct keyring_line *lines, size_t n)
{
    if (lines != NULL) {
        explicit_bzero(lines, n * sizeof *lines);
    }
    free(lines);
}
