/* Internals of node/service: what rights, quotas and the audit log keep on one node. */
#ifndef CAIRN_SERVICE_GUARD_H
#define CAIRN_SERVICE_GUARD_H

#include "node/cluster/listener_policy.h"
#include "node/fsm/access/access_state.h"
#include "node/service/service_audit.h"
#include "node/service/service_internal.h"
#include "node/service/service_quota.h"
#include "node/service/service_security.h"

#define HASH_NONFATAL_OOM 1
#include <uthash.h>

struct service_guard {
    struct service *service;
    struct service_security params;
    /* rights */
    struct missing *missing;
    bool missing_incomplete;
    bool has_logged_denial;
    struct list http_clients; /* service_http_clients.h, oldest first */
    /* quotas; under service_lock_shared(), because I/O threads use them too */
    struct quota_bucket *buckets;
    uint64_t buckets_swept_ms;
    /* the audit log */
    struct repeated *repeated;
    uint64_t others; /* events that found no room there */
    struct timer audit_timer;
};

enum guard_authentication { AUTHENTICATION_OFF, AUTHENTICATION_OPTIONAL, AUTHENTICATION_REQUIRED };
enum guard_authorization { AUTHORIZATION_OFF, AUTHORIZATION_REPORT, AUTHORIZATION_ENFORCE };
struct listener_policy guard_policy(const struct service *s, const char *listener);
enum guard_authentication guard_authentication(const struct service *s, const char *listener);
enum guard_authorization guard_authorization(const struct service *s, const char *listener);

/* Whether the administrator of the configuration counts, and has this name. */
bool guard_is_first_admin(const struct service *s, const char *user);
/* A token never takes the name of such a user: the issuer may have given that name to somebody else. */
bool guard_has_password(const struct service *s, const char *user);
#define GUARD_NAME_TAKEN "the token has the name of a user who has a password: use the password, or rename one of them"
/* False: the user has none for @hash. */
bool guard_verifier(const struct service *s, const char *user, enum scram_hash hash, struct scram_verifier *v);

/* Whether an administrator or a rule allows it. */
bool guard_allows(const struct service *s, const Acl *asked, struct access_names names);
void missing_note(struct service *s, const Acl *asked, struct access_names names);
bool missing_for(const struct service *s, const char *user);
/* Like service_missing(), for one user and name. Each denial is told only once, so that the user is not advised to ask
 * for the rights of an earlier command. */
void missing_tell_user(struct service *s, const char *user, const char *name,
                       void (*each)(void *data, Acl *asked, uint64_t count), void *data);
void missing_free(struct service_guard *g);

/* Count a connection for its quotas. False: it is one too many. */
bool quota_admit(struct service *s, const struct service_context *ctx, struct service_identity *who);
/* False: the metadata has changed since quota_admit(), and a quota limits the connections of this client. */
bool quota_still_counted(struct service *s, const struct service_context *ctx, struct service_identity *who);
void quota_free(struct service_guard *g);

/* An event that clients can cause without limit. Only the first of equal ones is written at once. */
void audit_repeated(struct service *s, const struct service_context *ctx, const char *user, const char *outcome,
                    const char *detail);
/* An event of the client of @ctx that is always written. It is stored with the refusals, so that it cannot push the
 * changes of administrators out of the audit log. */
void audit_each(struct service *s, const struct service_context *ctx, const char *outcome, const char *detail);
void audit_flush(struct timer *timer);
void audit_free(struct service_guard *g);

#endif
