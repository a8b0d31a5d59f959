/* Users, administrators, access rules, quotas and the members of roles. They are part of the metadata group, so every
 * node has all of them in memory. Each kind is one sorted table of the messages of
 * proto/native/access.proto.
 *
 * What the functions return is valid until the next command is applied. */
#ifndef CAIRN_FSM_ACCESS_STATE_H
#define CAIRN_FSM_ACCESS_STATE_H

#include "node/fsm/snapshot.h"
#include "proto/auth/access.h"
#include "proto/auth/role_list.h"

#define ACCESS_ITEMS_MAX 100000u /* in each table */
#define ACCESS_SECRET_SIZE 32
#define ACCESS_ITEM_PACKED_MAX 4096 /* bytes of an item that access_check() accepts */

struct access_list {
    ProtobufCMessage **items;
    size_t n;
    size_t capacity;
};

/* Zero: empty. */
struct access {
    struct access_list tables[ACCESS_TABLES];
    bool used; /* it was changed at least once, and has @secret */
    uint8_t secret[ACCESS_SECRET_SIZE];
};

void access_close(struct access *a);
uint32_t access_digest(const struct access *a, uint32_t crc);
/* *removed counts items. Errors: ERR_INVALID and ERR_TOO_BIG, with @text, and nothing has changed; ERR_NOMEM. */
int access_apply(struct access *a, const Cairn__Native__AccessChange *change, int64_t *removed, char *text) MUST_USE;
/* Encode the next item, a change that access_apply() restores; *done if there is none. Errors: ERR_NOMEM. */
int access_encode(const struct access *a, struct snapshot *s, bool *done) MUST_USE;

/* Whether @remove, which has @user among its administrators, deletes that user. */
bool access_deletes_user(const AccessItems *remove, const char *user);

/* The position of the first item of @table that is not before @key. */
size_t access_seek(const struct access *a, enum access_table table, const void *key);
/* Whether one of the items would replace the other. */
bool access_same_key(enum access_table table, const void *a, const void *b);

/* The memberships of @user are those at [*begin, *end). */
void access_memberships(const struct access *a, const char *user, size_t *begin, size_t *end);

/* NULL: there is none. */
const Credential *access_credential(const struct access *a, const char *user, enum scram_hash hash);
const Admin *access_admin(const struct access *a, const char *user);
const Quota *access_quota(const struct access *a, const char *user, const char *client, const char *address,
                          enum quota_kind kind);

/* ---- decisions (access_decide.c) --------------------------------------------------------------------------------- */

/* What else a user is known as. Its roles from the table of members need not be given. */
struct access_names {
    const char *alias;       /* another name of the same user, or "" */
    struct role_list *roles; /* of its token */
};

/* The rule that decides whether asked->user may do this from the address asked->host: one that denies, or else one that
 * allows. Administrators are not looked at. NULL: there is none, so the answer is no. */
const Acl *access_decide(const struct access *a, const Acl *asked, struct access_names names);
/* Whether the answer is yes for some name. With ACL_NOTHING: for some operation on some resource. */
bool access_allows_some(const struct access *a, const Acl *asked, struct access_names names);
/* The item that makes @user an administrator: its own, or that of one of its roles, unless a rule denies it Alter on
 * the cluster from the address @host. NULL: it is none. */
const Admin *access_find_admin(const struct access *a, const char *user, const char *host, struct access_names names);

#endif
