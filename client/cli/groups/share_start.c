#include "client/cli/groups/share_start.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "client/cli/groups/queue_print.h"
#include "client/cli/groups/retry_topics.h"
#include "client/src/admin/admin_reset.h"

#define COUNTING_MS 3000U /* then the count is incomplete */
#define COUNTED_TOPICS_MAX 100
#define NAMED_TOPICS_MAX 5

static bool is_own_topic(const char *group, const char *topic, const char *suffix)
{
    return strncmp(topic, group, strlen(group)) == 0 && strcmp(topic + strlen(group), suffix) == 0;
}

static bool is_retry_topic(const char *group, const char *topic)
{
    return is_own_topic(group, topic, ".retry");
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

/* ---- the offsets of a consumer group ----------------------------------------------------------------------------- */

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

/* ---- the records that a group skips ------------------------------------------------------------------------------ */

static bool has_begun(const Cairn__Native__DescribeQueuesResponse *m, const char *topic, uint32_t partition)
{
    for (size_t i = 0; i < m->n_queues; i++) {
        const Cairn__Native__QueueStatus *q = m->queues[i];
        if (q->kind == SHARE_QUEUE && q->partition == partition && strcmp(q->topic, topic) == 0) {
            return true;
        }
    }
    return false;
}

/* False: some of its records may not be counted. */
static bool count_topic(struct cli *cli, const Cairn__Native__DescribeQueuesResponse *m, const char *name,
                        uint64_t deadline_ns, json_t *skipped)
{
    struct cairn_topic_info *topic;
    uint64_t now_ns = clock_ns();
    json_int_t records = 0;
    bool is_complete = true;

    if (now_ns >= deadline_ns ||
        cairn_admin_describe_topic(cli->client, name, (uint32_t)((deadline_ns - now_ns) / 1000000) + 1, &topic, NULL) !=
            0) {
        return false;
    }
    for (uint32_t i = 0; i < topic->partition_count && !retry_topic_keeps_failures(topic); i++) {
        if (!has_begun(m, name, i)) {
            records += topic->partitions[i].high_watermark - topic->partitions[i].log_start;
            is_complete &= topic->partitions[i].high_watermark >= 0;
        }
    }
    if (records > 0) {
        json_array_append_new(skipped, json_pack("{s:s, s:I}", "topic", name, "records", records));
    }
    cairn_topic_info_free(topic);
    return is_complete;
}

static void describe_skipped(const json_t *skipped, bool is_complete, char text[SKIPPED_TEXT_SIZE])
{
    size_t n = json_array_size(skipped);
    int at = snprintf(text, SKIPPED_TEXT_SIZE,
                      "a new share group would skip the records that wait in the topics that it reads");

    for (size_t i = 0; i < MIN(n, NAMED_TOPICS_MAX); i++) {
        const json_t *row = json_array_get(skipped, i);
        at += snprintf(text + at, SKIPPED_TEXT_SIZE - (size_t)at, "%s %" JSON_INTEGER_FORMAT " in \"%.249s\"",
                       i == 0 ? ":" : ",", json_integer_value(json_object_get(row, "records")),
                       json_string_value(json_object_get(row, "topic")));
    }
    (void)snprintf(text + at, SKIPPED_TEXT_SIZE - (size_t)at,
                   ".%s To choose the start, add --from earliest, --from latest or --from-group NAME",
                   is_complete && n <= NAMED_TOPICS_MAX ? "" : " There may be more: name its topics with --topic.");
}

/* A group that has not started has told nobody which topics it will read. */
json_t *share_start_count_skipped(struct cli *cli, const struct share_start *start, const char *group,
                                  const Cairn__Native__DescribeQueuesResponse *m, char text[SKIPPED_TEXT_SIZE])
{
    uint64_t deadline_ns = clock_ns() + COUNTING_MS * UINT64_C(1000000);
    struct cairn_topic_list *list = NULL;
    json_t *skipped = json_array();
    bool is_complete = true;

    for (size_t i = 0; i < start->topics.count; i++) {
        is_complete &= count_topic(cli, m, start->topics.items[i], deadline_ns, skipped);
    }
    if (start->topics.count == 0 && !has_share_queue(m)) {
        is_complete =
            cairn_admin_list_topics(cli->client, COUNTING_MS, &list, NULL) == 0 && list->count <= COUNTED_TOPICS_MAX;
    }
    for (size_t i = 0; list != NULL && i < MIN(list->count, COUNTED_TOPICS_MAX); i++) {
        const char *name = list->topics[i].name;
        if (strncmp(name, "__", 2) != 0 && !is_own_topic(group, name, ".retry") &&
            !is_own_topic(group, name, ".failed")) {
            is_complete &= count_topic(cli, m, name, deadline_ns, skipped);
        }
    }
    cairn_topic_list_free(list);
    if (is_complete && json_array_size(skipped) == 0) {
        json_decref(skipped);
        return NULL;
    }
    describe_skipped(skipped, is_complete, text);
    return skipped;
}
