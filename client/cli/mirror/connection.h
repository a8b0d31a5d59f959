/* How to reach a mirror's source and its schema registry: from the options, and from a Kafka client's .properties file
 * with the keys of the Java client or of librdkafka. */
#ifndef CAIRN_CLI_MIRROR_CONNECTION_H
#define CAIRN_CLI_MIRROR_CONNECTION_H

#include "client/cli/cli.h"
#include "proto/native/mirror_calls.pb-c.h"

struct registry_source {
    char *url;         /* NULL: no registry is named */
    char *credentials; /* "user:password"; may be NULL */
    char *token;       /* may be NULL */
    char *headers[2];  /* "Name: value", which go with @token; each may be NULL */
    char *ca_pem;      /* NULL: the system's CAs */
    char *certificate_pem;
    char *key_pem;
};

struct connection {
    Cairn__Native__MirrorSource *source;   /* may have no addresses */
    Cairn__Native__MirrorSecrets *secrets; /* NULL: it needs none */
    struct registry_source registry;
};

/* The values of the options; each may be NULL, and they win over the file. */
struct connection_args {
    const char *from;
    const char *file;
    const char *registry;
};

/* Warns about keys that have no effect. Returns EXIT_OK, or the exit code after it has printed the error. Close @out in
 * both cases. */
int connection_read(const struct command *command, const struct connection_args *args, struct connection *out);
/* Adds the brokers that a check has @seen to a short list of addresses, so that the mirror can start without any one.
 * It adds none if the login would be sent there without TLS. */
int connection_add_brokers(const struct connection *c, const Cairn__Native__CheckMirrorResponse *seen);
void connection_close(struct connection *c);

#endif
