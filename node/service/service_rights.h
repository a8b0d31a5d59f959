/* May this client do that? service_calls.def and proto/native/calls.def say what each call needs.
 *
 * A door puts the call's row into the context and asks service_admit(). Then each verb asks service_authorize() for the
 * topics, groups and transactional ids that it touches. A door that looks something up by itself asks before it looks,
 * so that a refusal does not show whether the thing exists.
 *
 * Hub thread. */
#ifndef CAIRN_SERVICE_RIGHTS_H
#define CAIRN_SERVICE_RIGHTS_H

#include "node/service/service.h"
#include "proto/auth/access.h"

struct access;

#define SERVICE_MISSING_MAX 2000u /* missing rights that a node remembers */
/* No real listener can have this name. Here clients must log in and the rules count, whatever the configs say. */
#define SERVICE_CONSOLE_LISTENER "(console)"

enum service_call_flag {
    SERVICE_OPEN = 1,    /* needs no authentication */
    SERVICE_AUDITED = 2, /* administrative: the door writes it to the audit log */
    SERVICE_BY_ITEM = 4, /* the handler or the verb asks for the right on the cluster, and service_admit() does not */
    /* For operators who look for a fault: it is served before this node's metadata is current, but only on
     * listeners that had no locks. */
    SERVICE_EARLY = 8,
    /* With SERVICE_AUDITED: ordinary users may call it, so it is audited within the limits for refusals. They cannot
     * push the changes of administrators out of the audit log. */
    SERVICE_COUNTED = 1024,
    /* which quota it uses */
    SERVICE_PRODUCES = 16,
    SERVICE_FETCHES = 32,
    SERVICE_MUTATES = 64
};

struct service_call {
    const char *name;
    enum acl_operation cluster, topic, group, transaction;
    unsigned flags;
};

#define X(name, cluster, topic, group, transaction, flags) extern const struct service_call service_call_##name;
#include "node/service/service_calls.def"
#undef X

/* Doors ask before each call. @who is that of @ctx. Errors, with @text (ERRMSG_SIZE): ERR_CLOSED the connection must be
 * closed; ERR_AUTHENTICATION the client must authenticate first; those of service_authorize() for the cluster. */
int service_admit(struct service *s, const struct service_context *ctx, struct service_identity *who,
                  char *text) MUST_USE;
/* The part of it that applies the connection quotas of @ctx. The connection counts in @who until service_quota_leave().
 * Errors, with @text: ERR_CLOSED. */
int service_admit_connection(struct service *s, const struct service_context *ctx, struct service_identity *who,
                             char *text) MUST_USE;
/* Whether this node knows the rules well enough to judge the call. A node that has just started may have old ones, or
 * none. */
bool service_can_judge(const struct service *s, const struct service_context *ctx);
/* Whether this node must not serve this client, because it knows that its users, ACLs or configs are outdated (I16), or
 * because a shard is blocked: a request to that shard would hold up all later ones of its connection.
 * @ctx NULL: any client on the network. */
bool service_is_fenced(const struct service *s, const struct service_context *ctx);
/* The same for the call that begins now. Calls that a starting node answers still pass. Requests under way are not
 * affected, because service_can_judge() would make them leave out topics and groups without an error. */
bool service_fences_call(const struct service *s, const struct service_context *ctx);
const char *service_fence_reason(const struct service *s); /* a static text */

/* Whether the client has the right that its call needs on this resource. A refusal goes to the audit log. Errors:
 * ERR_TOPIC_FORBIDDEN, ERR_GROUP_FORBIDDEN, ERR_TRANSACTION_FORBIDDEN, ERR_FORBIDDEN; ERR_LEADER_NOT_READY this node
 * cannot judge yet. */
int service_authorize(struct service *s, const struct service_context *ctx, enum acl_resource resource,
                      const char *name) MUST_USE;
/* The same for an operation that the call's row cannot name. */
int service_authorize_as(struct service *s, const struct service_context *ctx, enum acl_operation operation,
                         enum acl_resource resource, const char *name) MUST_USE;
/* The same for a topic's id. Nobody can guess an id, so ERR_UNKNOWN_TOPIC gives nothing away. */
int service_authorize_id(struct service *s, const struct service_context *ctx, const struct uuid *topic) MUST_USE;
bool service_is_refusal(int error); /* one of the four errors for a missing right */

/* For lists and details that are silently left out. Nothing is logged. */
bool service_may(const struct service *s, const struct service_context *ctx, enum acl_operation operation,
                 enum acl_resource resource, const char *name);
bool service_may_some(const struct service *s, const struct service_context *ctx, enum acl_operation operation,
                      enum acl_resource resource); /* for at least one name */
static inline bool service_sees_topic(const struct service *s, const struct service_context *ctx, const char *name)
{
    return service_may(s, ctx, ACL_DESCRIBE, ACL_TOPIC, name);
}
/* Whether the rules allow it, whatever the listener's setting is. Where one of several rights will do, this finds the
 * one to ask for. */
bool service_has_right(const struct service *s, const struct service_context *ctx, enum acl_operation operation,
                       enum acl_resource resource, const char *name);
/* Whether the client is an administrator, itself or by a role. */
bool service_is_admin(const struct service *s, const struct service_context *ctx);
bool service_checks_rights(const struct service *s, const struct service_context *ctx); /* report or enforce */
/* All that the client may do with a resource, as bits 1 << operation. */
int32_t service_operations(const struct service *s, const struct service_context *ctx, enum acl_resource resource,
                           const char *name);

const struct access *service_access_state(const struct service *s); /* this node's copy */
/* The rights that calls on this node have lacked, and still lack. asked->deny: a rule forbids it. @asked is valid until
 * the loop goes on. False: there were more, and the oldest are forgotten. */
bool service_missing(struct service *s, void (*each)(void *data, Acl *asked, uint64_t count), void *data);

/* ---- connections ------------------------------------------------------------------------------------------------- */

/* Whether anybody can log in: there is a user, a first administrator, or an issuer of tokens. */
bool service_has_users(const struct service *s);
const char *service_roles_claim(const struct service *s); /* this node's oauth.roles.claim, or "" */
/* Whether the listener requires authentication, and the client has not passed it. */
bool service_must_authenticate(const struct service *s, const struct service_context *ctx);
/* Why the connection must be closed, after a change of the metadata. NULL: it may stay. */
const char *service_expels(const struct service *s, const struct service_context *ctx);
/* Whether a connected client could not go on if its listener's setting got this @value. */
bool service_authentication_locks_out(const struct service_context *ctx, const char *value);
bool service_authorization_locks_out(const struct service *s, const struct service_context *ctx, const char *value);

#endif
