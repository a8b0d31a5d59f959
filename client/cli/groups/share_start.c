#include "client/cli/groups/share_start.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "client/cli/groups/queue_print.h"
#include "client/src/admin/admin_reset.h"

static bool is_retry_topic(const char *group, const char *topic)
{
    return strncmp(topic, group, strlen(group)) == 0 && strcmp(topic + strlen(group), ".retry") == 0;
}

static bool is_chosen(const struct share_start *start, const char *topic)
{
    bool found = start->topics.count == 0;

    for (size_t i = 0; i < start->topics.count; i++) {
        found |= strcmp(start->topics.items[i], topic) == 0;
    }
    return found;
}

/* -1: there is none. */
static int64_t find_offset(const struct cairn_topic_partition *all, size_t count, const char *topic, uint32_t partition)
{
    for (size_t i = 0; i < count; i++) {
        if (all[i].partition == (int32_t)partition && strcmp(all[i].topic, topic) == 0) {
            return all[i].offset;
        }
    }
    return -1;
}

static int refuse_source(const struct share_start *start, const char *why)
{
    (void)fprintf(stderr, "cairn: nothing was changed: group \"%s\" %s\n", escaped(start->from_group), why);
    return EXIT_FAILED;
}

static int check_source(struct cli *cli, const struct share_start *start)
{
    struct cairn_group_description *d;
    struct cairn_error error;
    int rv = EXIT_OK;

    if (cairn_admin_describe_group(cli->client, start->from_group, cli->timeout_ms, &d, &error) != 0) {
        return cli_fail(&error);
    }
    if (group_type_of(d) == GROUP_SHARE) {
        rv = refuse_source(start, "is a share group, and --from-group needs a consumer group");
    } else if (d->member_count > 0) {
        rv = refuse_source(start, "has members. Stop them first, or both groups process the same records");
    }
    cairn_group_description_free(d);
    return rv;
}

/* Only the consumers knew their auto.offset.reset, so the user must say whether these records are wanted. */
static int plan_uncommitted(struct cli *cli, const struct share_start *start, struct cairn_topic_partition *p)
{
    struct cairn_offsets ends;
    struct cairn_error error;
    char why[512];

    if (cairn_admin_offsets(cli->client, p->topic, p->partition, cli->timeout_ms, &ends, &error) != 0) {
        return cli_fail(&error);
    }
    if (start->from == NULL && ends.high_watermark > ends.log_start) {
        (void)snprintf(why, sizeof why,
                       "has no offset in %s/%d, which has records. Add --from earliest to process the records of such "
                       "partitions, or --from latest to skip them",
                       p->topic, p->partition);
        return refuse_source(start, why);
    }
    p->offset = start->from != NULL && strcmp(start->from, "latest") == 0 ? ends.high_watermark : ends.log_start;
    return EXIT_OK;
}

static int plan_topic(struct cli *cli, struct share_start *start, const char *name)
{
    struct cairn_topic_info *topic;
    struct cairn_error error;
    int rv = EXIT_OK;

    if (cairn_admin_describe_topic(cli->client, name, cli->timeout_ms, &topic, &error) != 0) {
        return cli_fail(&error);
    }
    struct cairn_topic_partition *grown =
        realloc(start->offsets, (start->count + topic->partition_count) * sizeof *grown);
    if (grown == NULL) {
        (void)fputs("cairn: out of memory\n", stderr);
        rv = EXIT_FAILED;
    } else {
        start->offsets = grown;
    }
    for (uint32_t i = 0; rv == EXIT_OK && i < topic->partition_count; i++) {
        int64_t committed = find_offset(start->source->partitions, start->source->count, name, i);
        struct cairn_topic_partition *p = &start->offsets[start->count++];
        *p = (struct cairn_topic_partition){
            .topic = name, .partition = (int32_t)i, .offset = MAX(committed, topic->partitions[i].log_start)};
        if (committed < 0) {
            rv = plan_uncommitted(cli, start, p);
        }
    }
    cairn_topic_info_free(topic);
    return rv;
}

int share_start_plan(struct cli *cli, struct share_start *start)
{
    struct cairn_error error;

    if (start->from_group == NULL) {
        return EXIT_OK;
    }
    int rv = check_source(cli, start);
    if (rv != EXIT_OK) {
        return rv;
    }
    if (cairn_admin_group_offsets(cli->client, start->from_group, cli->timeout_ms, &start->source, &error) != 0) {
        return cli_fail(&error);
    }
    const struct cairn_topic_partition *all = start->source->partitions;
    for (size_t i = 0; rv == EXIT_OK && i < start->source->count; i++) {
        bool is_next_topic = i == 0 || strcmp(all[i].topic, all[i - 1].topic) != 0;
        if (is_next_topic && is_chosen(start, all[i].topic) && !is_retry_topic(start->from_group, all[i].topic)) {
            rv = plan_topic(cli, start, all[i].topic);
        }
    }
    for (size_t i = 0; rv == EXIT_OK && i < start->topics.count; i++) {
        if (find_offset(start->offsets, start->count, start->topics.items[i], 0) < 0) {
            rv = refuse_source(start, "has no offsets in a topic that --topic names");
        }
    }
    return rv == EXIT_OK && start->count == 0 ? refuse_source(start, "has no committed offsets") : rv;
}

int share_start_apply(struct cli *cli, const char *group, const struct share_start *start)
{
    struct cairn_error error;

    if (start->count > 0 &&
        admin_start_share_group(cli->client, group, start->offsets, start->count, cli->timeout_ms, &error) != 0) {
        int rv = cli_fail(&error);
        (void)fputs("cairn: some start offsets may not be set. Repeat the command before the group starts\n", stderr);
        return rv;
    }
    return EXIT_OK;
}

void share_start_close(struct share_start *start)
{
    free(start->offsets);
    cairn_group_offsets_free(start->source);
}

void share_start_check(const struct share_start *start, const char *group,
                       const Cairn__Native__DescribeQueuesResponse *m)
{
    size_t begun = 0;
    bool had_retries = false;

    for (size_t i = 0; i < m->n_queues; i++) {
        const Cairn__Native__QueueStatus *q = m->queues[i];
        begun += q->kind == SHARE_QUEUE && !is_retry_topic(group, q->topic) && is_chosen(start, q->topic) &&
                 q->start_offset != find_offset(start->offsets, start->count, q->topic, q->partition);
    }
    if (begun > 0) {
        cli_warnf("the group has already started in %zu partition%s, and continues there. To move it, use "
                  "\"cairn group reset-offsets\"",
                  begun, begun == 1 ? "" : "s");
    }
    for (size_t i = 0; start->source != NULL && i < start->source->count; i++) {
        had_retries |= is_retry_topic(start->from_group, start->source->partitions[i].topic);
    }
    if (had_retries) {
        cli_warnf("the waiting retries and dead letters of group \"%s\" stay with it. To count them, run "
                  "\"cairn group describe %s\"",
                  start->from_group, start->from_group);
    }
}
