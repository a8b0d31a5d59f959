/* Who is at the other end of a connection. Each session has one identity, and the contexts of its requests point to it.
 *
 * Hub thread. */
#ifndef CAIRN_SERVICE_IDENTITY_H
#define CAIRN_SERVICE_IDENTITY_H

#include <stdbool.h>
#include <stdint.h>

#define SERVICE_PRINCIPAL_SIZE 256 /* a user's name, with its NUL */
#define SERVICE_ANONYMOUS "ANONYMOUS"
#define SERVICE_LOCAL_ADMIN "LOCAL"

/* How the client has shown who it is. */
enum service_proof {
    SERVICE_PROOF_NONE,
    SERVICE_PROOF_LOCAL, /* it came through admin.sock, or it is this node: it may do everything */
    SERVICE_PROOF_CERTIFICATE,
    SERVICE_PROOF_SCRAM_SHA_256,
    SERVICE_PROOF_SCRAM_SHA_512,
    SERVICE_PROOF_PLAIN,
    SERVICE_PROOF_OAUTHBEARER
};

struct service_identity {
    char principal[SERVICE_PRINCIPAL_SIZE]; /* the user's name, without Kafka's "User:" */
    enum service_proof proof;
    bool encrypted; /* set by the connection */
};

extern const struct service_identity service_identity_node; /* for what this node does by itself */

/* An anonymous client on a plain connection. */
void service_identity_init(struct service_identity *who);
/* The client has shown by @proof that it is @principal. False: the name is empty or too long, and nothing changed. */
bool service_identity_set(struct service_identity *who, enum service_proof proof, const char *principal);
/* "none", "local", "certificate", or the name of the SASL mechanism. */
const char *service_proof_name(enum service_proof proof);

#endif
