/* What the files share that turn a Kafka client's .properties file into a connection (connection.h). Functions that
 * return bool return false after they have printed the error. */
#ifndef CAIRN_CLI_MIRROR_CONNECTION_READER_H
#define CAIRN_CLI_MIRROR_CONNECTION_READER_H

#include "client/cli/mirror/connection.h"
#include "proto/base/properties.h"

struct reader {
    const struct command *command;
    const char *path;
    struct properties properties; /* of the file, or the options of its JAAS line */
    const char *prefix;           /* of the keys that are taken: such as "schema.registry."; may be empty */
    struct connection *out;
};

/* connection.c */
bool reader_refuse(const struct reader *r, const char *format, ...) __attribute__((format(printf, 2, 3)));
bool reader_copy(const struct reader *r, char **to, const char *text); /* nothing happens if @text is NULL */
const char *reader_take(struct reader *r, const char *key);            /* NULL also for an empty value, or no @key */
const char *reader_take_either(struct reader *r, const char *key, const char *other);
Cairn__Native__MirrorSecrets *reader_secrets(struct reader *r); /* NULL: the error is printed */
/* These leave their results alone if no store is named. */
bool reader_trust(struct reader *r, char **pem);
bool reader_identity(struct reader *r, char **certificate_pem, char **key_pem);

bool login_read(struct reader *r); /* login.c */
/* login_oauth.c and login_aws.c. @jaas has the options of the JAAS line. */
bool login_read_oauth(struct reader *r, struct reader *jaas);
bool login_read_aws(struct reader *r, struct reader *jaas);

#endif
