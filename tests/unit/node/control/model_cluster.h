/* A made-up cluster in the form of its survey. Its topics are placed, and its plans are made, by the product's pure
 * code. */
#ifndef CAIRN_TESTS_MODEL_CLUSTER_H
#define CAIRN_TESTS_MODEL_CLUSTER_H

#include "proto/plan/plan.h"
#include "proto/plan/planner.h"

#define GB (INT64_C(1) << 30)
#define MODEL_IDS 256 /* node ids are below it */

typedef Cairn__Native__SurveyNode ModelNode;
typedef Cairn__Native__SurveyPartition ModelPartition;
extern Cairn__Native__SurveyResponse model;

void model_begin(unsigned seed);
uint32_t model_draw(uint32_t low, uint32_t high);
ModelNode *model_add_node(const char *rack, int64_t log_bytes_max); /* ids begin at 1; a rack has one letter */
ModelNode *model_node(uint32_t id);
void model_remove_node(uint32_t id);
/* Adds @count empty partitions to the topic that begins at @first, or to a new one if that is model.n_partitions.
 * Returns the place of the first new one. */
size_t model_add_partitions(size_t first, uint32_t count, uint32_t replication);
size_t model_topic_end(size_t first);
bool model_holds(const ModelPartition *p, uint32_t id);
void model_measure(void); /* sets the nodes' log_bytes from the partitions */
/* The plan is valid until the next call. */
const json_t *model_plan(struct plan_params params);
size_t model_count(const json_t *plan, const char *array);
int64_t model_number(const json_t *object, const char *name);
/* Carries out the moves. Fails if a node that gets replicas could be too full at any time, or if the plan hides that.
 */
void model_follow(const json_t *plan);

#endif
