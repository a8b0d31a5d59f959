/* What a node's own configuration says about who may come in. All else belongs to the cluster. */
#ifndef CAIRN_SERVICE_SECURITY_H
#define CAIRN_SERVICE_SECURITY_H

#include "proto/auth/sasl.h"
#include "proto/auth/scram.h"

struct service;

struct service_security {
    uint8_t secret[SASL_SECRET_SIZE]; /* random, and new at each start; nonces are made from it */
    char admin[ACCESS_USER_SIZE];     /* counts while the cluster has no administrator; "": nobody */
    struct scram_verifier admin_verifier;
    /* For tokens; borrowed as long as the node runs. Without a file (NULL), no token is accepted. */
    const char *oauth_keys_file;
    const char *oauth_issuer;
    const char *oauth_audience;
};

/* Call it before the first client is served. */
void service_secure(struct service *s, const struct service_security *params);

#endif
