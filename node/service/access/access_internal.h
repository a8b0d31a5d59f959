/* The state of logins and of the audit topic on one node. */
#ifndef CAIRN_SERVICE_ACCESS_INTERNAL_H
#define CAIRN_SERVICE_ACCESS_INTERNAL_H

#include "node/fsm/access/session_table.h"
#include "node/service/access/oauth_keys.h"
#include "node/service/service_guard.h"

#define GUARD_DIGEST_SIZE 32
#define GUARD_PASSWORDS 1024 /* checked passwords that are remembered */
#define GUARD_HOSTS 256      /* addresses that are told apart in the queue for password checks */

struct access_feature {
    uint64_t randoms; /* how many were made */
    /* passwords */
    bool checking; /* a worker checks one */
    uint8_t checks_of_host[GUARD_HOSTS];
    uint8_t passwords[GUARD_PASSWORDS][GUARD_DIGEST_SIZE];
    /* tokens */
    struct oauth_keys oauth_keys;
    struct oauth_keys services_keys; /* of the second issuer */
    /* service_session.h */
    struct session_table sessions; /* the local ones */
    uint64_t sessions_index;       /* metadata_fsm_access_index() when they were last used */
    struct list logouts;           /* that are not committed yet */
    /* single sign-on */
    struct oidc_discovery *oidc; /* NULL: it is off */
    unsigned oidc_exchanges;     /* under way */
    struct oidc_turns {
        uint8_t waiting;
        uint8_t running;
    } oidc_turns[GUARD_HOSTS];
    struct audit_topic *topic;
};

/* Bytes that nobody can guess. Errors: ERR_NOMEM. */
int guard_random(struct service *s, uint8_t out[GUARD_DIGEST_SIZE]) MUST_USE;
struct audit_topic *audit_topic_new(struct service *s) MUST_USE; /* NULL: out of memory */
void audit_topic_free(struct audit_topic *t);                    /* NULL is allowed */

#endif
