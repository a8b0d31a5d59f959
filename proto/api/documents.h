/* JSON that is made of several answers. Surveys are merged ones (proto/native/merge.h). The caller owns the results.
 * NULL: out of memory. */
#ifndef CAIRN_API_DOCUMENTS_H
#define CAIRN_API_DOCUMENTS_H

#include "proto/api/message_json.h"
#include "proto/native/console.pb-c.h"

json_t *document_check(const Cairn__Native__SurveyResponse *survey);
/* How full the log is of the node that gave this answer. */
Cairn__Native__NodeLog document_log(const Cairn__Native__ClusterStatusResponse *own);

#define DOCUMENT_LOG_DIRS_MAX 16
struct document_log_dirs {
    size_t n;
    Cairn__Native__LogDir dirs[DOCUMENT_LOG_DIRS_MAX];
    Cairn__Native__LogDir *pointers[DOCUMENT_LOG_DIRS_MAX];
    Cairn__Native__NodeLog logs[DOCUMENT_LOG_DIRS_MAX];
};
/* The same for each of its directories. @out borrows the paths from @own. */
void document_log_dirs(const Cairn__Native__ClusterStatusResponse *own, struct document_log_dirs *out);

/* @answers: first that of the node which speaks for the cluster, then those of other nodes, which may be NULL. */
json_t *document_status(Cairn__Native__ClusterStatusResponse *const *answers, size_t n);
bool document_has_queues(const Cairn__Native__DescribeQueuesResponse *queues); /* or retries. NULL is allowed */
/* All answers are about one group. @queues may be NULL. */
json_t *document_group(const Cairn__Native__DescribeGroupsResponse *described,
                       const Cairn__Native__GroupLagResponse *lag, Cairn__Native__DescribeQueuesResponse *queues);

#endif
