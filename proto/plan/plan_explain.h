/* Says why a plan is needed, and what no plan can mend. */
#ifndef CAIRN_PLAN_PLAN_EXPLAIN_H
#define CAIRN_PLAN_PLAN_EXPLAIN_H

#include "proto/plan/plan.h"
#include "proto/plan/planner.h"

/* Adds "reason", "too_hot", "new_leaders" and, unless the cluster is nearly idle, "load" to @document. The reason is
 * empty if the cluster is within all margins, or if no move helps. Of @before, only the nodes count. */
void plan_explain(json_t *document, const Cairn__Native__SurveyResponse *s, const struct plan *before,
                  const struct plan *after);
/* Whether the numbers of replicas are beyond the margin, as after a node has joined. */
bool plan_has_uneven_replicas(const Cairn__Native__SurveyResponse *s, const struct plan *plan);
const char *plan_goal_name(enum plan_goal goal); /* empty for 0 */

/* Adds "obstacles", for which commands refuse the plan; "unmet", which also has the harm that the moves do to other
 * goals than those of @request; and "unfinished". */
void plan_review(json_t *document, const Cairn__Native__SurveyResponse *s, const struct plan *plan,
                 const struct plan_params *request);
int plan_fill_percent(const struct plan_node *n, int64_t more_bytes);

#endif
