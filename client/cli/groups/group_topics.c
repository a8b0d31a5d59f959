#include "client/cli/groups/group_topics.h"

#include <string.h>

#include "client/src/admin/admin_answer.h"
#include "client/src/admin_call.h"
#include "client/src/queue_describe.h"

#define OWN_TOPICS 3 /* of a group: for dead letters, retries and failures */

static bool is_among(const struct arg_list *list, const char *topic)
{
    for (size_t i = 0; i < list->count; i++) {
        if (strcmp(list->items[i], topic) == 0) {
            return true;
        }
    }
    return false;
}

/* A group whose offsets are gone, or cannot be read, may have read anything. */
static bool may_read(struct cli *cli, const char *group, const struct arg_list *own, const struct arg_list *sources)
{
    struct cairn_group_lag *lag = NULL;
    struct cairn_error error;
    bool reads_others = false;

    if (cairn_admin_group_lag(cli->client, group, cli->timeout_ms, &lag, &error) != 0) {
        return true;
    }
    const Cairn__Native__GroupLagResponse *response = admin_answer_of(lag);
    bool reads = response->groups[0]->topics_hidden;
    for (size_t i = 0; i < lag->count; i++) {
        reads = reads || is_among(sources, lag->partitions[i].topic);
        reads_others = reads_others || !is_among(own, lag->partitions[i].topic);
    }
    cairn_group_lag_free(lag);
    return reads || !reads_others;
}

/* False: the group's topics are not known. */
static bool judge_group(struct cli *cli, const char *group, const struct arg_list *sources, json_t *verdicts)
{
    Cairn__Native__DescribeQueuesResponse *queues = NULL;
    char retry[CLIENT_TOPIC_NAME_MAX + sizeof ".failed"];
    char failed[sizeof retry];
    struct cairn_error error;

    if (admin_describe_queues(cli->client, group, cli->timeout_ms, &queues, &error) != 0) {
        return false;
    }
    (void)snprintf(retry, sizeof retry, "%s.retry", group);
    (void)snprintf(failed, sizeof failed, "%s.failed", group);
    const struct arg_list own = {{queues->dead_topic, retry, failed}, OWN_TOPICS};
    for (size_t i = 0; i < own.count; i++) {
        const json_t *verdict = json_object_get(verdicts, own.items[i]);
        if (verdict != NULL && !json_is_true(verdict)) {
            json_object_set_new(verdicts, own.items[i], json_boolean(may_read(cli, group, &own, sources)));
        }
    }
    message_free(queues);
    return true;
}

void group_topics_judge(struct cli *cli, const struct arg_list *sources, json_t *names)
{
    struct cairn_group_list *list = NULL;
    struct cairn_error error;

    if (json_object_size(names) == 0 || cairn_admin_list_groups(cli->client, cli->timeout_ms, &list, &error) != 0) {
        return;
    }
    json_t *verdicts = json_copy(names);
    bool is_complete = list->nodes_silent == 0;
    for (size_t i = 0; i < list->count && is_complete; i++) {
        is_complete = judge_group(cli, list->groups[i].name, sources, verdicts);
    }
    if (is_complete) {
        json_object_update(names, verdicts);
    }
    json_decref(verdicts);
    cairn_group_list_free(list);
}
