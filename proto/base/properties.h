/* Reads a Java .properties file, and the JAAS line that Kafka's clients have in it. Messages never quote a value,
 * because it may be a password. */
#ifndef CAIRN_BASE_PROPERTIES_H
#define CAIRN_BASE_PROPERTIES_H

#include <stdbool.h>
#include <stddef.h>

#include "proto/base/err.h"

struct property {
    const char *key;
    const char *value; /* without white space at its ends, which Kafka ignores too */
    unsigned line;
    bool used;
};

struct properties {
    struct property *items;
    size_t count;
    char *text; /* that they point into */
    size_t size;
};

/* Close @out also after an error.
 * Errors, with @errmsg: those of text_read_file(). */
int properties_read(const char *path, struct properties *out, char *errmsg) MUST_USE;
void properties_close(struct properties *p);
/* The last value of @key, which then counts as used. NULL: there is none. */
const char *properties_take(struct properties *p, const char *key);

#define JAAS_OPTIONS_MAX 100

/* One login module. The texts point into the parsed line. */
struct jaas_login {
    const char *module;
    struct property options[JAAS_OPTIONS_MAX];
    size_t n_options;
};
/* Overwrites @line. Returns what is wrong with it, or NULL. */
const char *jaas_parse(char *line, struct jaas_login *out);

#endif
