/* A plan of moves as one document, for the command, the console, and the jobs that move replicas by themselves. */
#ifndef CAIRN_PLAN_PLAN_H
#define CAIRN_PLAN_PLAN_H

#include "proto/api/documents.h"

struct plan;
struct plan_partition;

/* What the operator wants for one partition. Zeroed: whatever the goals need. */
struct plan_option {
    bool excluded;
    uint32_t replication;
    const uint32_t *nodes; /* with plan_params.only_reviews: where it moves, the preferred leader first */
    size_t n_nodes;
};

struct plan_params {
    unsigned goals;          /* a sum of enum plan_goal; 0: only what the other fields require */
    const uint32_t *removed; /* nodes to empty. With any, those that are being decommissioned are emptied too */
    size_t n_removed;
    const struct plan_option *options; /* for each partition of the survey; may be NULL */
    bool only_reviews;                 /* choose nothing, and describe the moves in @options */
    bool automatic;                    /* no operator has asked for it. It is due if its "reason" is not empty */
    bool limits_copies;                /* to @copy_bytes_max */
    int64_t copy_bytes_max;
    uint64_t throttle; /* for the estimated time, in bytes per second; 0: that of each node */
};

/* @s is merged, and has all partitions. The plan fits if its array "obstacles" is empty. NULL: out of memory. */
json_t *document_plan(const Cairn__Native__SurveyResponse *s, const struct plan_params *request);
/* The same, for a caller that makes the moves. The nodes and partitions of @plan are in the order of @s. The caller
 * frees plan.partitions, also after a failure. */
json_t *document_plan_of(struct plan *plan, const Cairn__Native__SurveyResponse *s, const struct plan_params *request);
/* Writes the ids of the nodes that @p gets, the preferred leader first. Returns how many there are. */
uint32_t plan_node_ids(const Cairn__Native__SurveyResponse *s, const struct plan_partition *p, uint32_t *ids,
                       uint32_t n_max);
/* The cluster as it is. @plan is as above. False: out of memory. */
bool plan_unchanged(struct plan *plan, const Cairn__Native__SurveyResponse *s);
/* Appends to the arrays "nodes" and "racks" of @document what each has before and after. */
void plan_add_nodes(json_t *document, const Cairn__Native__SurveyResponse *s, const struct plan *before,
                    const struct plan *after);
double plan_seconds(const Cairn__Native__SurveyResponse *s, const struct plan *plan, uint64_t throttle);

/* Where self-healing and decommissioning put the replicas of @nodes, and which of them do not fit (@lacks_room). @plan
 * is as above. False: out of memory. */
bool plan_evacuation(struct plan *plan, const Cairn__Native__SurveyResponse *s, const uint32_t *nodes, size_t n_nodes);

#endif
