#include "client/cli/groups/held_topics.h"

#include <string.h>
#include <sys/param.h>

#include "client/src/admin_call.h"
#include "proto/native/merge.h"

#define ANSWER_MS 3000 /* so that a node that hangs does not hold up the status */
#define OLD_MS 30000

/* A held partition is "keeping up" although the group has read nothing in it, or its records grow old. Few others are,
 * so most groups need no request. */
static bool may_be_held(const Cairn__Native__PartitionLag *p)
{
    return p->partition > 0 && p->lag > 0 && (p->offset <= 0 || p->lag_ms >= OLD_MS) && p->status != NULL &&
           strcmp(p->status->status, "keeping_up") == 0;
}

/* False: the topic could not be described. */
static bool print_hold(struct cli *cli, const char *topic)
{
    Cairn__Native__DescribeTopicRequest request = CAIRN__NATIVE__DESCRIBE_TOPIC_REQUEST__INIT;
    Cairn__Native__DescribeTopicResponse *response = NULL;
    uint32_t timeout_ms = MIN(ANSWER_MS, cli_left_ms(cli) / 2 + 1);
    struct cairn_error error;

    request.name = admin_borrow(topic);
    if (admin_ask(cli->client, &request, timeout_ms, "describe a topic", (void *)&response, &error) != 0) {
        return false;
    }
    if (response->topic != NULL && response->topic->hold != NULL) {
        printf("The partitions of %s from %u on are held, so no group can read them yet. Waiting for %s.\n",
               escaped(topic), response->topic->hold->first_partition, escaped(response->topic->hold->waits_for));
    }
    message_free(response);
    return true;
}

void held_topics_print(struct cli *cli, const Cairn__Native__GroupLag *group)
{
    const char *described = "";

    for (size_t i = 0; i < group->n_partitions; i++) {
        const Cairn__Native__PartitionLag *p = group->partitions[i];

        if (!may_be_held(p) || strcmp(p->topic, described) == 0) {
            continue;
        }
        described = p->topic;
        if (!print_hold(cli, p->topic)) {
            return;
        }
    }
}
