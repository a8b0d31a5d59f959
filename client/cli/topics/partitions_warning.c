#include "client/cli/topics/partitions_warning.h"

#include <string.h>
#include <sys/param.h>

#include "client/cli/cli.h"
#include "client/src/admin/admin_answer.h"
#include "client/src/admin/admin_result.h"
#include "proto/native/merge.h"

#define STEP_MS 3000

/* A node that does not answer must not use up the command's time. */
static uint32_t step_ms(const struct cli *cli)
{
    uint32_t left_ms = cli_left_ms(cli);

    return MIN((left_ms / 4) + 1, STEP_MS);
}

static void warn_of_compaction(struct cli *cli, const char *topic)
{
    const char *subject = "if the topic is compacted"; /* the user may not be allowed to read its configs */
    struct cairn_topic_info *info;

    if (cairn_admin_describe_topic(cli->client, topic, step_ms(cli), &info, NULL) == 0) {
        const Cairn__Native__DescribeTopicResponse *answer = admin_answer_of(info);
        for (size_t i = 0; i < answer->topic->n_effective_configs; i++) {
            const Cairn__Native__EffectiveConfig *config = answer->topic->effective_configs[i];
            if (strcmp(config->key, "cleanup.policy") == 0) {
                subject = strstr(config->value, "compact") != NULL ? "since the topic is compacted" : NULL;
            }
        }
        cairn_topic_info_free(info);
    }
    if (subject != NULL) {
        cli_warnf(
            "%s, a key that moves stays in two partitions: neither a new value nor a tombstone removes its old one",
            subject);
    }
}

/* False: some of its lag is not known. */
static bool warn_of_group(const Cairn__Native__GroupLag *group, const char *topic)
{
    bool is_known = group->error == 0;
    long long lag = 0;

    for (size_t i = 0; i < group->n_partitions; i++) {
        if (strcmp(group->partitions[i]->topic, topic) == 0) {
            is_known &= group->partitions[i]->lag >= 0;
            lag += MAX(group->partitions[i]->lag, 0);
        }
    }
    if (lag > 0) {
        cli_warnf("group \"%s\" still has a lag of %lld record%s in this topic", group->group, lag,
                  lag == 1 ? "" : "s");
    }
    return is_known;
}

static void warn_of_lag(struct cli *cli, const char *topic)
{
    Cairn__Native__GroupLagRequest request = CAIRN__NATIVE__GROUP_LAG_REQUEST__INIT;
    struct cairn_error error;
    struct admin_part *parts;
    bool is_known = true;
    size_t count;

    request.long_answer = true;
    if (admin_ask_nodes(cli->client, &request, step_ms(cli), "cannot check the groups' lag", &parts, &count, &error) !=
        0) {
        cli_warn(error.text);
        return;
    }
    for (size_t i = 0; i < count; i++) {
        const Cairn__Native__GroupLagResponse *answer = (const void *)parts[i].answer;
        is_known &= answer != NULL;
        for (size_t k = 0; answer != NULL && k < answer->n_groups; k++) {
            is_known &= warn_of_group(answer->groups[k], topic);
        }
    }
    admin_parts_free(parts, count);
    if (!is_known) {
        cli_warn("the lag of some groups could not be checked: see cairn group list");
    }
}

void partitions_warn(struct cli *cli, const char *topic)
{
    cli_warn("adding partitions moves keys to other partitions, so a group with lag can read a key's records out of "
             "order; --keep-order prevents that");
    warn_of_compaction(cli, topic);
    warn_of_lag(cli, topic);
}
