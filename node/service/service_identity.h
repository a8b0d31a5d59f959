/* Who is at the other end of a connection. Each session has one identity, and the contexts of its requests point to it.
 *
 * Hub thread. */
#ifndef CAIRN_SERVICE_IDENTITY_H
#define CAIRN_SERVICE_IDENTITY_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/auth/access.h"
#include "proto/auth/role_list.h"

#define SERVICE_PRINCIPAL_SIZE ACCESS_PRINCIPAL_SIZE /* a user's name, with its NUL */
#define SERVICE_CLIENT_ID_SIZE (QUOTA_CLIENT_SIZE + 32)
#define SERVICE_ANONYMOUS ACCESS_ANONYMOUS
#define SERVICE_LOCAL_ADMIN ACCESS_LOCAL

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

/* It holds a reference: copy it with service_identity_copy(), and end it with service_identity_release(). */
/* What a client has done on its connection. Each value includes those before it. */
enum service_use {
    SERVICE_USE_ANY,
    SERVICE_USE_TOPICS,  /* it has looked for the leaders of certain topics, as a producer or consumer does */
    SERVICE_USE_RECORDS, /* it has produced or fetched, or has asked a leader for offsets in Kafka's protocol */
    SERVICE_USES
};

struct service_identity {
    char principal[SERVICE_PRINCIPAL_SIZE]; /* the user's name, without Kafka's "User:" */
    char alias[SERVICE_PRINCIPAL_SIZE];     /* a certificate's @principal as Kafka spells it, if that differs */
    char client_id[SERVICE_CLIENT_ID_SIZE]; /* for quotas; see service_identity_set_client() */
    char software[32];                      /* as the client names them; empty: it does not */
    char software_version[32];
    /* after a login (service_login.h) */
    enum scram_hash hash; /* of the verifier that its password fitted; 0: it gave none */
    uint8_t mark[16];     /* the beginning of that verifier's key, which shows whether the password has changed */
    bool first_admin;     /* the verifier was that of the node's configuration */
    uint64_t expires_ms;  /* 0: never */
    struct role_list *roles; /* of its token. Those from the cluster's table are looked up for each decision */
    bool has_session;        /* it has presented a console session that is in the metadata */
    uint8_t session[32];     /* the digest of that session's token */
    bool failed;
    bool offered;    /* it wanted to log in, but its listener authenticates nobody */
    bool needs_sasl; /* it cannot connect to such a listener */
    /* after its first call (service_admit()) */
    bool admitted;
    enum service_use use;
    bool one_request; /* of HTTP: its connection is counted elsewhere */
    unsigned n_counted;
    struct quota_bucket *counted[2]; /* the quotas for which it counts as a connection */
    uint64_t counted_revision;       /* of the metadata at that time */
    /* from the start */
    enum service_proof proof;
    bool encrypted; /* set by the connection */
};

extern const struct service_identity service_identity_node; /* for what this node does by itself */

static inline void service_identity_note_use(struct service_identity *who, enum service_use use)
{
    who->use = use > who->use ? use : who->use;
}

/* An anonymous client on a plain connection. */
void service_identity_init(struct service_identity *who);
/* @to is zero or an identity, which it replaces. */
void service_identity_copy(struct service_identity *to, const struct service_identity *from);
void service_identity_release(struct service_identity *who);
/* Replaces the roles, and takes over the caller's reference. */
void service_identity_set_roles(struct service_identity *who, struct role_list *roles);
/* The client has shown by @proof that it is @principal. False: no user may have this name, and nothing changed. */
bool service_identity_set(struct service_identity *who, enum service_proof proof, const char *principal);
/* The client calls itself @id. If that is longer than a quota can name, a hash stands for its end, so that different
 * ids stay different. */
void service_identity_set_client(struct service_identity *who, const char *id, size_t size);
/* "none", "local", "certificate", or the name of the SASL mechanism. */
const char *service_proof_name(enum service_proof proof);

#endif
