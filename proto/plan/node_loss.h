/* Predicts what the loss of some nodes would do. It builds the survey that the cluster would have afterwards, and gives
 * that to plan_evacuation(), as self-healing does. Pure. */
#ifndef CAIRN_PLAN_NODE_LOSS_H
#define CAIRN_PLAN_NODE_LOSS_H

#include "proto/plan/plan.h"
#include "proto/plan/planner.h"

#define NODE_LOSS_COPY_BYTES_PER_S 100000000 /* assumed for each node whose repairs are not throttled */

/* Of a partition, before healing. */
enum node_loss_effect {
    NODE_LOSS_HARMLESS,
    NODE_LOSS_NO_SPARE, /* it loses a replica, and the next failure would take it offline */
    NODE_LOSS_OFFLINE,
};

struct node_loss {
    Cairn__Native__SurveyResponse survey; /* after the loss. It borrows from the real one */
    struct plan plan;                     /* after healing */
    uint8_t *effects;                     /* an enum node_loss_effect for each partition */
    uint32_t offline;                     /* partitions */
    uint32_t no_spare;
    bool loses_metadata_quorum;
    const char *healing_waits; /* see heal_wait_reason() */
    uint32_t copies;
    uint32_t without_node; /* replicas that stay lost, because all running nodes have one of that partition */
    uint32_t without_room; /* ... or because no copy fits */
    int64_t missing_bytes; /* for the latter */
    /* private */
    Cairn__Native__SurveyNode nodes[PLAN_NODES_MAX];
    Cairn__Native__SurveyNode *node_list[PLAN_NODES_MAX];
    Cairn__Native__SurveyPartition *changed;
};

/* @s is merged, and has all partitions. @lost has the positions of nodes in it. Those that are down already count as
 * lost too. NULL: out of memory. */
struct node_loss *node_loss_predict(const Cairn__Native__SurveyResponse *s, set128 lost);
void node_loss_free(struct node_loss *loss);
/* Whether every running node and every partition's leader has answered, so that all sizes are known. */
bool node_loss_knows_sizes(const Cairn__Native__SurveyResponse *s);

#endif
