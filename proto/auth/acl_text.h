/* A "*" in an ACL is a wildcard only if it is the whole name, but Kafka's API accepts it anywhere. Such a rule must not
 * look like a prefixed one. */
#ifndef CAIRN_AUTH_ACL_TEXT_H
#define CAIRN_AUTH_ACL_TEXT_H

#include "proto/auth/access.h"

#define ACL_RESOURCE_TEXT_SIZE (ACL_NAME_MAX + 32)
/* Before a resource, these say that every "*" is a character of its name. */
#define ACL_LITERAL_WORD "literal:"
#define ACL_PREFIXED_WORD "prefixed:"

bool acl_has_plain_star(const char *name, bool prefixed);
/* As "cairn acl" reads it: "topic:orders", "topic:pii-*" for a prefix, "literal:topic:pii-*", "cluster". */
const char *acl_resource_text(const char *resource, const char *name, bool prefixed, char out[ACL_RESOURCE_TEXT_SIZE]);
/* Whether the resource, user or role of @rule has a "*" that looks like a wildcard. @text (ERRMSG_SIZE) then says so.
 */
bool acl_has_false_wildcard(const Acl *rule, char *text);

#endif
