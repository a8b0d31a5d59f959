/* Finds rules that are stored but have no effect, for responses, "cairn cluster check" and the log. Hub thread. */
#ifndef CAIRN_SERVICE_RULE_WARNINGS_H
#define CAIRN_SERVICE_RULE_WARNINGS_H

#include "node/service/service.h"

struct not_enforced {
    char problem[2 * ERRMSG_SIZE];      /* a sentence without its full stop */
    char fix[2 * ERRMSG_SIZE];          /* a command */
    char warning[4 * ERRMSG_SIZE + 32]; /* both */
};

/* Whether there are ACLs or roles, or this node accepts tokens. */
bool rules_exist(const struct service *s);
/* Whether a listener of any node does not enforce rules. Otherwise the texts in @out are empty. */
bool rules_not_enforced(const struct service *s, struct not_enforced *out);
/* Counts the ACLs with a "*" that is no wildcard. @text (ERRMSG_SIZE) explains one of them. */
size_t rules_with_false_wildcards(const struct service *s, char *text);

#endif
