/* The document of "cairn cluster what-if", for the command and the console. */
#ifndef CAIRN_PLAN_WHAT_IF_H
#define CAIRN_PLAN_WHAT_IF_H

#include "proto/api/documents.h"
#include "proto/base/err.h"

/* These fail together. With neither, each node and each rack is tried by itself, and the details are left out. */
struct what_if_request {
    const uint32_t *nodes;
    size_t n_nodes;
    const char *const *racks;
    size_t n_racks;
};

/* False: the cluster has no such node or rack. */
bool what_if_validate(const Cairn__Native__SurveyResponse *s, const struct what_if_request *request,
                      char errmsg[ERRMSG_SIZE]);
/* @s is merged, and has all partitions. NULL: out of memory. */
json_t *document_what_if(const Cairn__Native__SurveyResponse *s, const struct what_if_request *request);

#endif
