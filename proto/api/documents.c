#include "proto/api/documents.h"

#include <string.h>

#include "proto/api/problems.h"
#include "proto/native/merge.h"

#define SEVERITY_NOTE 1
#define LOG_GROWS_S (365 * 86400) /* slower growth is not shown */

json_t *document_check(const Cairn__Native__SurveyResponse *survey)
{
    Cairn__Native__CheckDocument check = CAIRN__NATIVE__CHECK_DOCUMENT__INIT;
    json_t *out;

    check.healthy = survey->n_findings == 0 || survey->findings[0]->severity <= SEVERITY_NOTE;
    check.findings = survey->findings;
    check.n_findings = survey->n_findings;
    check.problems = problems_find(survey);
    out = check.problems != NULL ? message_json(&check) : NULL;
    message_free(check.problems);
    return out;
}

/* Of the shards in @dir; NULL: of all. */
static Cairn__Native__NodeLog log_of(const Cairn__Native__ClusterStatusResponse *own, const char *dir)
{
    Cairn__Native__NodeLog log = CAIRN__NATIVE__NODE_LOG__INIT;
    uint64_t full_in_s = LOG_GROWS_S;

    for (size_t i = 0; i < own->n_shards; i++) {
        const Cairn__Native__ShardStatus *h = own->shards[i];
        if (dir != NULL && strcmp(h->log_dir, dir) != 0) {
            continue;
        }
        log.log_bytes += h->log_bytes;
        log.log_bytes_max += h->log_bytes_max;
        log.log_dead_bytes += h->log_dead_bytes;
        full_in_s = h->log_full_in_s < full_in_s ? h->log_full_in_s : full_in_s;
        if (h->log_bytes_max > 0) {
            uint32_t percent = (uint32_t)((h->log_bytes - h->log_dead_bytes) * 100 / h->log_bytes_max);
            log.log_full = log.log_full || h->log_bytes > h->log_bytes_max;
            log.log_percent = percent > log.log_percent ? percent : log.log_percent;
        }
    }
    log.log_full_in_s = full_in_s > 0 && full_in_s < LOG_GROWS_S ? (int64_t)full_in_s : -1;
    return log;
}

Cairn__Native__NodeLog document_log(const Cairn__Native__ClusterStatusResponse *own)
{
    return log_of(own, NULL);
}

void document_log_dirs(const Cairn__Native__ClusterStatusResponse *own, struct document_log_dirs *out)
{
    out->n = 0;
    for (size_t i = 0; i < own->n_shards && out->n < DOCUMENT_LOG_DIRS_MAX; i++) {
        char *path = own->shards[i]->log_dir;
        bool skip = false;

        for (size_t k = 0; k < out->n; k++) {
            skip |= strcmp(out->dirs[k].path, path) == 0;
        }
        if (!skip) {
            Cairn__Native__LogDir *dir = &out->dirs[out->n];
            cairn__native__log_dir__init(dir);
            out->logs[out->n] = log_of(own, path);
            dir->path = path;
            dir->log = &out->logs[out->n];
            out->pointers[out->n++] = dir;
        }
    }
}

json_t *document_status(Cairn__Native__ClusterStatusResponse *const *answers, size_t n)
{
    Cairn__Native__StatusDocument status = CAIRN__NATIVE__STATUS_DOCUMENT__INIT;
    json_t *out;

    status.status = answers[0];
    out = message_json(&status);
    if (answers[0]->n_shards == 0) { /* the user may not describe the cluster */
        json_object_update_new(out, json_pack("{s:n, s:n, s:n}", "topics", "partitions", "partitions_without_leader"));
    }
    for (size_t i = 0; i < answers[0]->n_nodes; i++) {
        Cairn__Native__NodeDocument node = CAIRN__NATIVE__NODE_DOCUMENT__INIT;
        Cairn__Native__NodeLog log;
        struct document_log_dirs dirs;

        node.node = answers[0]->nodes[i];
        for (size_t k = 0; k < n; k++) {
            if (answers[k] != NULL && answers[k]->node == node.node->node && answers[k]->n_shards > 0) {
                log = document_log(answers[k]);
                node.log = &log;
                document_log_dirs(answers[k], &dirs);
                node.log_dirs = dirs.pointers;
                node.n_log_dirs = dirs.n;
                node.node_version = answers[k]->node_version;
                node.kafka_addresses = answers[k]->kafka_addresses;
                node.n_kafka_addresses = answers[k]->n_kafka_addresses;
            }
        }
        json_array_append_new(json_object_get(out, "nodes"), message_json(&node));
    }
    return out;
}

bool document_has_queues(const Cairn__Native__DescribeQueuesResponse *queues)
{
    return queues != NULL && (queues->n_queues > 0 || queues->retries);
}

json_t *document_group(const Cairn__Native__DescribeGroupsResponse *described,
                       const Cairn__Native__GroupLagResponse *lag, Cairn__Native__DescribeQueuesResponse *queues)
{
    Cairn__Native__GroupDocument d = CAIRN__NATIVE__GROUP_DOCUMENT__INIT;

    d.group = described->groups[0];
    for (size_t i = 0; i < d.group->n_members; i++) {
        d.classic_members += !d.group->members[i]->managed;
    }
    d.offsets = lag->groups[0]->partitions;
    d.n_offsets = lag->groups[0]->n_partitions;
    d.status = lag->groups[0]->status;
    d.alarms = lag->groups[0]->alarms;
    d.n_alarms = lag->groups[0]->n_alarms;
    d.objective_ms = lag->groups[0]->objective_ms;
    d.muted = lag->groups[0]->muted;
    d.muted_until_ms = lag->groups[0]->muted_until_ms;
    d.topics_hidden = lag->groups[0]->topics_hidden;
    d.account = lag->groups[0]->account;
    d.queues = document_has_queues(queues) ? queues : NULL;
    return message_json(&d);
}
