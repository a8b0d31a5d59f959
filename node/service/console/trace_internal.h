/* The state of a trace, which service_trace.c collects and trace_results.c turns into the answer. */
#ifndef CAIRN_SERVICE_TRACE_INTERNAL_H
#define CAIRN_SERVICE_TRACE_INTERNAL_H

#include "node/service/console/console_internal.h"
#include "proto/native/trace.h"

typedef Cairn__Native__GroupLag GroupLag;

enum source { SOURCE_SHARED, SOURCE_FAILED, SOURCE_RETRY, SOURCE_DEAD, SOURCES }; /* SHARED: the traced topic itself */

struct group_trace {
    const GroupLag *lag;
    bool reads; /* the traced topic */
    /* With such losses, finished copies are listed too, because a report without its retry or letter shows a loss. */
    bool lost_retries;
    bool lost_letters;
    struct task_op op;
    struct step {
        enum source source;
        uint64_t raft_group;
    } *steps;
    size_t n_steps;
    size_t at;
    struct uuid audited_topic; /* the last one whose copies an HTTP request has shown */
};

/* As the error of a group: unless a coordinator lists it, it has no offsets, so its retries may be unread. */
#define TRACE_GROUP_UNLISTED ERR_UNKNOWN_OUTCOME

/* The state of a task. */
struct trace {
    struct service_question *q;
    TraceRequest *request; /* its records are in the order of trace_by_place(), like those of @out */
    TraceResponse *out;
    TraceResponse *earlier; /* records of an earlier topic with this name, at places that records of @out have now */
    uint64_t deadline_ms;
    bool names_are_exact;
    bool out_of_memory;
    struct merge_coverage coverage;
    uint32_t answered[METADATA_NODES_MAX]; /* the nodes that have described their queues */
    uint32_t n_answered;
    Cairn__Native__LagFilter filter; /* it borrows the names in @groups */
    Cairn__Native__GroupLagResponse *groups;
    size_t n_traced; /* of these; it runs through them twice */
    struct group_trace group;
    size_t n_results;
};

/* The offset of the group in a partition. -1: none. */
int64_t trace_committed_offset(const struct group_trace *g, const char *topic, uint32_t partition);
/* The groups take turns, so the present one has the last result, or none yet. NULL: out of memory. */
TracedGroup *trace_result_of(struct trace *trace, TracedRecord *r);
/* Keeps the records in order. NULL: out of memory. */
TracedRecord *trace_keep_record(const struct trace *trace, TraceResponse *out, const TracedRecord *from, bool missing);
/* Enters a copy that the leader of the present step has listed. False: out of memory. */
bool trace_add_copy(struct trace *trace, TracedRecord *copy);

/* trace_groups.c. When the task is idle after the first, the second fills in trace->filter. False: it was cancelled. */
void trace_ask_for_queues(struct task *t);
bool trace_choose_groups(struct task *t);
int trace_compare_groups(const void *a, const void *b);

#endif
