/* Finds rules that are stored but have no effect, for responses, "cairn cluster check" and the log. Hub thread. */
#ifndef CAIRN_SERVICE_RULE_WARNINGS_H
#define CAIRN_SERVICE_RULE_WARNINGS_H

#include "node/service/service.h"
#include "proto/auth/access.h"

struct access;
struct metadata_setting;

struct not_enforced {
    char problem[2 * ERRMSG_SIZE];      /* a sentence without its full stop */
    char fix[2 * ERRMSG_SIZE];          /* a command */
    char warning[4 * ERRMSG_SIZE + 32]; /* both */
};

/* Whether there are ACLs or roles, or this node accepts tokens. */
bool rules_exist(const struct service *s);
/* Whether a listener of any node does not enforce rules. Otherwise the texts in @out are empty. */
bool rules_not_enforced(const struct service *s, struct not_enforced *out);
/* Whether a listener of any node enforces rules but authenticates nobody, once @changes are made. With changes, only
 * if one of them is about authentication or authorization. */
bool rules_lack_logins(const struct service *s, const struct metadata_setting *changes, size_t n_changes,
                       struct not_enforced *out);
/* Whether @items name a user or role with oauth.services.prefix, although this node has no second issuer, and so does
 * not reserve such names. @text (ERRMSG_SIZE) then says so. */
bool rules_name_services(const struct service *s, enum access_table table, ProtobufCMessage *const *items, size_t n,
                         char *text);
/* The same for the ACLs, members of roles and administrators of @access. */
bool rules_of_access_name_services(const struct service *s, const struct access *access, char *text);
/* Whether this node's claims give a person two names, or all people one. @text (ERRMSG_SIZE) says so, or is empty. */
bool rules_get_wrong_names(const struct service *s, char *text);
/* The issuer whose tokens can have the name of any user, also of a local one. "": there is none. */
const char *rules_issuer_of_users(const struct service *s);
/* Counts the ACLs with a "*" that is no wildcard. @text (ERRMSG_SIZE) explains one of them. */
size_t rules_with_false_wildcards(const struct service *s, char *text);

#endif
