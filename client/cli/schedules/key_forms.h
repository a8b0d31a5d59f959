/* From a KEY on the command line to the bytes with which a producer may have scheduled it. */
#ifndef CAIRN_CLI_KEY_FORMS_H
#define CAIRN_CLI_KEY_FORMS_H

#include <protobuf-c/protobuf-c.h>

#include "client/cli/cli.h"
#include "client/cli/records/key_format.h"

struct key_args {
    const char *format; /* for key_format_named() */
    const char *schema; /* a subject; NULL: none */
};

struct key_list {
    ProtobufCBinaryData *items; /* all different */
    size_t n;
};

struct key_forms {
    char *text;         /* borrowed */
    bool is_serialized; /* as JSON or with a schema, so it can have several forms */
    /* The encodings that mean @text: with and without blanks and escapes, and with each version of a schema. */
    struct key_list exact;
    /* Other keys that Jackson makes of it, such as 2.5 of 2.50. The user has not named them. */
    struct key_list similar;
};

/* Both return EXIT_OK, or the exit code after they have printed the error. The first needs no connection. */
int key_args_check(const struct command *command, const struct key_args *a, char **keys, int count);
/* On success, each of the @count elements of *@out has an exact form. Free it with key_forms_free(), always. */
int key_forms_new(struct cli *cli, const struct key_args *a, char **keys, int count, struct key_forms **out);
void key_forms_add(struct key_forms *key, const void *bytes, size_t size); /* an exact one */
void key_forms_close(struct key_forms *key);
void key_forms_free(struct key_forms *forms, int count);

/* The KEY and --key-format that name exactly these bytes, also when copied from a terminal. The caller frees the KEY.
 */
char *key_show(const void *bytes, size_t size, const char **format);

#endif
