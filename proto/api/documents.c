#include "proto/api/documents.h"

#define SEVERITY_NOTE 1

json_t *document_check(const Cairn__Native__SurveyResponse *survey)
{
    Cairn__Native__CheckDocument check = CAIRN__NATIVE__CHECK_DOCUMENT__INIT;

    check.healthy = survey->n_findings == 0 || survey->findings[0]->severity <= SEVERITY_NOTE;
    check.findings = survey->findings;
    check.n_findings = survey->n_findings;
    return message_json(&check);
}

json_t *document_group(const Cairn__Native__DescribeGroupsResponse *described,
                       const Cairn__Native__GroupLagResponse *lag)
{
    Cairn__Native__GroupDocument d = CAIRN__NATIVE__GROUP_DOCUMENT__INIT;

    d.group = described->groups[0];
    for (size_t i = 0; i < d.group->n_members; i++) {
        d.classic_members += !d.group->members[i]->managed;
    }
    d.offsets = lag->groups[0]->partitions;
    d.n_offsets = lag->groups[0]->n_partitions;
    return message_json(&d);
}
