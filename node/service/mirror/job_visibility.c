/* The step of the readiness report that finds out whether the source hides something from the mirror's user. Kafka
 * leaves groups and topics out of its lists, without an error, if the user may not describe them. It checks permissions
 * before it looks for a resource, so a request for a name that nobody uses shows whether the user may describe all. */
#include "node/service/mirror/mirror_readiness.h"
#include "node/service/mirror/source_support.h"
#include "proto/kafka/kafka_error.h"
#include "proto/kafka/messages/describe_groups.h"
#include "proto/kafka/messages/describe_log_dirs.h"

/* Older brokers refuse with an empty list. With Describe on the cluster, all groups are listed, and those that cannot
 * be read are reported by name. */
static void log_dirs_received(struct task *task, struct mirror_request *request)
{
    const struct kafka_describe_log_dirs_response *m = request->response;

    if (request->error != 0 && request->error != ERR_VERSION) {
        round_fail(task->state, NULL, -1, "cannot check the permissions at the source: %s", request->text);
    } else if (request->error != 0 || m->error_code != 0 || m->results_count == 0) {
        round_block(task->state, "groups_hidden", NULL, -1,
                    "the mirror's user may not describe all groups, so the source may have groups whose offsets are "
                    "not copied");
    }
}

static void group_received(struct task *task, struct mirror_request *request)
{
    static const struct kafka_describe_log_dirs_request no_topics;
    const struct kafka_describe_groups_response *m = request->response;
    struct mirror_round *round = task->state;

    if (request->error != 0 && request->error != ERR_VERSION) {
        round_fail(round, NULL, -1, "cannot check the permissions at the source: %s", request->text);
    }
    if (request->error != 0 || m->groups_count == 0 ||
        m->groups[0].error_code != KAFKA_ERROR_GROUP_AUTHORIZATION_FAILED) {
        return;
    }
    struct source_request *r = round_alloc(round, 1, sizeof *r);
    if (r != NULL) {
        r->request = (struct mirror_request){.api = KAFKA_API_DESCRIBE_LOG_DIRS, .body = &no_topics};
        round_send(round, r, log_dirs_received);
    }
}

/* It does not block: a user with permissions for a prefix is common, and the operator sees which topics are copied. */
static void topic_received(struct task *task, struct mirror_request *request)
{
    if (topic_probe_is_refused(request)) {
        round_note(task->state, "topics_hidden", NULL, -1,
                   "the mirror's user may not describe all topics, so the source may have matching topics that are "
                   "not copied: compare the mirror's topics with the source's");
    }
}

void job_check_visibility(struct task *task)
{
    struct mirror_round *round = task->state;
    struct {
        struct source_request group_request, topic_request;
        struct kafka_describe_groups_request groups;
        struct topic_probe topics;
    } *probe = round_alloc(round, 1, sizeof *probe);

    if (probe == NULL) {
        return;
    }
    topic_probe_prepare(&probe->topics, &probe->topic_request.request);
    probe->groups = (struct kafka_describe_groups_request){.groups = &probe->topics.topic.name, .groups_count = 1};
    probe->group_request.request = (struct mirror_request){.api = KAFKA_API_DESCRIBE_GROUPS, .body = &probe->groups};
    round_send(round, &probe->group_request, group_received);
    round_send(round, &probe->topic_request, topic_received);
}
