/* Validates the schemas of a plan as the registry will, with the same code. The registry cannot do it beforehand,
 * because a new version may refer to other new ones, and must fit those before it. */
#ifndef CAIRN_CLI_APPLY_SCHEMA_CHECK_H
#define CAIRN_CLI_APPLY_SCHEMA_CHECK_H

#include "client/cli/apply/plan.h"

/* Versions have the form of struct live_subject, and those that are planned have been added to p->live.subjects. */

json_t *version_find(const struct plan *p, const char *subject, uint32_t number); /* NULL: there is none */
/* The subject that a @reference of a version of @parent names. */
const char *version_referenced(const struct plan *p, const char *parent, const json_t *reference);
/* Whether the registry takes two versions for one schema. Their "metadata" and "ruleSet" are not compared. */
bool version_has_schema_of(struct plan *p, const struct node *at, json_t *version, json_t *other, bool normalize);
/* Reports a problem at @at unless @version is valid, and fits its subject's versions as @level demands. */
void version_check(struct plan *p, const struct node *at, json_t *version, const char *level);

#endif
