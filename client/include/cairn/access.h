/* Users, access rules and quotas. The calls wait and fail like those of admin.h. Without the right to make them, they
 * fail with CAIRN_ERR_FORBIDDEN.
 *
 *     #include <cairn/access.h>
 *     #include <stdio.h>
 *
 *     int main(void)
 *     {
 *         const struct cairn_acl rule = {
 *             .user = "billing", .operation = "read", .resource = "topic", .name = "payments-", .prefixed = true};
 *         const struct cairn_access put = {.acls = &rule, .acl_count = 1};
 *         struct cairn_client *client = NULL;
 *         struct cairn_error error;
 *         int rv = cairn_client_open("127.0.0.1:7400", NULL, &client, &error);
 *
 *         if (rv == 0) {
 *             rv = cairn_admin_change_access(client, NULL, &put, 10000, NULL, &error);
 *         }
 *         fprintf(rv == 0 ? stdout : stderr, "%s\n", rv == 0 ? "billing may read payments-*" : error.text);
 *         cairn_client_close(client);
 *         return rv == 0 ? 0 : 1;
 *     }
 */
#ifndef CAIRN_ACCESS_H
#define CAIRN_ACCESS_H

#include <cairn/admin.h>

#ifdef __cplusplus
extern "C" {
#endif

struct cairn_acl {
    const char *user; /* "*": everybody. "": the rule is a role's; see cairn_access_acl_role() */
    /* all, read, write, create, delete, alter, describe, describe-configs, alter-configs, idempotent-write,
     * cluster-action */
    const char *operation;
    const char *resource; /* topic, group, transactional-id, subject, cluster */
    const char *name;     /* "*": all. The cluster needs none */
    const char *host;     /* an address or a network (10.0.0.0/8); NULL or "*": any */
    bool prefixed;        /* the rule is for all names that begin with @name */
    bool deny;
    uint64_t count; /* of a missing rule: how often a call has lacked it */
};

/* In a change, the three flags say what is put or removed. */
struct cairn_user {
    const char *name;
    const char *password; /* only to put verifiers; it never leaves this process */
    bool scram_sha_256;   /* it has a verifier for this mechanism */
    bool scram_sha_512;
    bool admin; /* it may do everything */
};

#define CAIRN_QUOTA_DEFAULT "<default>" /* each user, client id or address that has no quota of its own */

/* For a user, a client id, both, or else an address. The other names are NULL or empty. */
struct cairn_quota {
    const char *user;
    const char *client;
    const char *address;
    /* producer_byte_rate, consumer_byte_rate, controller_mutation_rate, connection_creation_rate, connection_count */
    const char *kind;
    double value; /* on each node */
};

struct cairn_access {
    const struct cairn_acl *acls;
    size_t acl_count;
    const struct cairn_user *users;
    size_t user_count;
    const struct cairn_quota *quotas;
    size_t quota_count;
    bool allowed;    /* the answer of cairn_admin_check_access() */
    bool incomplete; /* cairn_admin_missing_acls(): a node did not answer, or has forgotten its oldest */
};

enum cairn_access_part {
    CAIRN_ACCESS_ACLS = 1,
    CAIRN_ACCESS_USERS = 2,
    CAIRN_ACCESS_QUOTAS = 4,
    CAIRN_ACCESS_ROLES = 8 /* for cairn_access_members() and cairn_access_admin_role() */
};

/* Removes, then puts; all of it happens, or nothing. *removed counts the rules, verifiers, administrators and quotas
 * that were there. @remove, @put and @removed may be NULL. Errors: CAIRN_ERR_INVALID. */
CAIRN_API int cairn_admin_change_access(struct cairn_client *client, const struct cairn_access *remove,
                                        const struct cairn_access *put, uint32_t timeout_ms, size_t *removed,
                                        struct cairn_error *error);
/* @parts: a sum of enum cairn_access_part. Each list is sorted. */
CAIRN_API int cairn_admin_list_access(struct cairn_client *client, unsigned parts, uint32_t timeout_ms,
                                      struct cairn_access **out, struct cairn_error *error);
/* Whether asked->user may do this from asked->host, where rules are enforced. *out has the rule that decided, or the
 * user if it is an administrator, or neither. */
CAIRN_API int cairn_admin_check_access(struct cairn_client *client, const struct cairn_acl *asked, uint32_t timeout_ms,
                                       struct cairn_access **out, struct cairn_error *error);
/* The rules that calls have lacked since the nodes started, and still lack. With deny, a rule forbids the call. */
CAIRN_API int cairn_admin_missing_acls(struct cairn_client *client, uint32_t timeout_ms, struct cairn_access **out,
                                       struct cairn_error *error);
CAIRN_API void cairn_access_free(struct cairn_access *access); /* NULL is allowed */

/* What is removed from a role, or put into it. */
struct cairn_role {
    const char *name;
    const struct cairn_acl *acls; /* their @user is ignored */
    size_t acl_count;
    const char *const *members; /* users who have the role, however they authenticate */
    size_t member_count;
    bool admin; /* whoever has the role may do everything */
};

struct cairn_role_member {
    const char *role;
    const char *user;
    bool deny_only; /* the user was deleted, so only the role's deny rules count */
};

/* Like cairn_admin_change_access(). */
CAIRN_API int cairn_admin_change_role(struct cairn_client *client, const struct cairn_role *remove,
                                      const struct cairn_role *put, uint32_t timeout_ms, size_t *removed,
                                      struct cairn_error *error);
/* Like cairn_admin_check_access(), for a user whose token has @roles. Both count the roles that it is a member of. */
CAIRN_API int cairn_admin_check_access_with_roles(struct cairn_client *client, const struct cairn_acl *asked,
                                                  const char *const *roles, size_t role_count, uint32_t timeout_ms,
                                                  struct cairn_access **out, struct cairn_error *error);
/* The next three take only an @access that the library has returned, which owns their results.
 * The role of access->acls[index]; "": the rule is a user's, or there is no such rule. */
CAIRN_API const char *cairn_access_acl_role(const struct cairn_access *access, size_t index);
/* One of the roles that make administrators; NULL after the last. After a check: the one that decided. */
CAIRN_API const char *cairn_access_admin_role(const struct cairn_access *access, size_t index);
/* Sorted by user and role. Roles from tokens are not among them. */
CAIRN_API const struct cairn_role_member *cairn_access_members(const struct cairn_access *access, size_t *count);

/* The text for admin.verifier in the configuration of a node. It needs no cluster. */
#define CAIRN_VERIFIER_SIZE 400
CAIRN_API int cairn_make_verifier(const char *password, char out[CAIRN_VERIFIER_SIZE], struct cairn_error *error);

#ifdef __cplusplus
}
#endif

#endif
