/* Names what the source of a promoted mirror has, and the promoted cluster lacks. */
#include <string.h>
#include <sys/param.h>

#include "client/cli/mirror/exporter.h"
#include "client/cli/mirror/mirrors.h"
#include "client/cli/schedules/schedules.h"
#include "client/src/queue_describe.h"
#include "proto/native/merge.h"
#include "proto/schema/topic_regex.h"

#define QUEUE_OF_READ_TOPIC 0 /* QueueStatus.kind */
#define FAILED_SUFFIX ".failed"

/* As on the nodes. @unsure is the result for a pattern that cannot be compiled here. */
static bool matches(const char *pattern, const char *name, bool unsure)
{
    uint8_t bit = 0;

    return topic_regex_match(pattern, name, 1, &bit) == 0 ? bit != 0 : unsure;
}

static bool matches_any(char *const *patterns, size_t n, const char *name, bool unsure)
{
    for (size_t i = 0; i < n; i++) {
        if (matches(patterns[i], name, unsure)) {
            return true;
        }
    }
    return false;
}

bool mirrors_selects(const MirrorStatus *m, const char *topic)
{
    return matches_any(m->patterns, m->n_patterns, topic, true) &&
           !matches_any(m->excluded, m->n_excluded, topic, false) && strncmp(topic, "__", 2) != 0;
}

int mirrors_warn_of_source_topics(struct cli *source, const MirrorStatus *m, const char *consequence, json_t *names)
{
    json_t *copied = json_object();
    struct cairn_topic_list *list;
    struct cairn_error error;
    size_t n = 0;

    if (cairn_admin_list_topics(source->client, source->timeout_ms, &list, &error) != 0) {
        json_decref(copied);
        return cli_fail(&error);
    }
    for (size_t i = 0; i < m->n_topics; i++) {
        (void)json_object_set_new(copied, m->topics[i]->name, json_true());
    }
    fflush(stdout);
    for (const struct cairn_topic_info *t = list->topics; t < list->topics + list->count; t++) {
        if (json_object_get(copied, t->name) != NULL || !mirrors_selects(m, t->name)) {
            continue;
        }
        if (n++ == 0) {
            fprintf(stderr, "warning: these topics match the mirror, but were NOT copied, or have left it. %s\n",
                    consequence);
        }
        fprintf(stderr, "  %s\n", escaped(t->name));
        (void)json_array_append_new(names, json_string(t->name));
    }
    cairn_topic_list_free(list);
    json_decref(copied);
    return EXIT_OK;
}

static int warn_of_group(struct cli *source, struct cli *promoted, const json_t *topics, const char *group)
{
    struct cairn_group_offsets *here = NULL;
    struct cairn_group_offsets *there = NULL;
    struct cairn_error error;

    if (cairn_admin_group_offsets(source->client, group, source->timeout_ms, &here, &error) != 0 ||
        cairn_admin_group_offsets(promoted->client, group, source->timeout_ms, &there, &error) != 0) {
        cairn_group_offsets_free(here);
        return cli_fail(&error);
    }
    for (size_t i = 0; i < here->count; i++) {
        const struct cairn_topic_partition *p = &here->partitions[i];
        bool known = json_object_get(topics, p->topic) == NULL;

        for (size_t k = 0; k < there->count && !known; k++) {
            known = there->partitions[k].partition == p->partition && strcmp(there->partitions[k].topic, p->topic) == 0;
        }
        if (!known) {
            fprintf(
                stderr,
                "warning: the offset of group %s in %s/%d (%lld) is dropped, because the promoted cluster has none. "
                "Unless it was deleted on purpose, set it there with \"cairn group reset-offsets\".\n",
                escaped(group), p->topic, p->partition, (long long)p->offset);
        }
    }
    cairn_group_offsets_free(here);
    cairn_group_offsets_free(there);
    return EXIT_OK;
}

int mirrors_warn_of_source_offsets(struct cli *source, struct cli *promoted, const json_t *topics)
{
    struct cairn_group_list *list;
    struct cairn_error error;
    int rv = EXIT_OK;

    if (cairn_admin_list_groups(source->client, source->timeout_ms, &list, &error) != 0) {
        return cli_fail(&error);
    }
    for (size_t i = 0; i < list->count && rv == EXIT_OK; i++) {
        rv = warn_of_group(source, promoted, topics, list->groups[i].name);
    }
    if (list->nodes_silent > 0) {
        fprintf(stderr, "warning: some nodes did not list their groups, so more groups may lose offsets\n");
    }
    cairn_group_list_free(list);
    return rv;
}

/* How many copied records of a partition come from @offset on. */
static json_int_t count_unread(const MirrorStatus *m, const json_t *topics, const char *topic, size_t partition,
                               int64_t offset)
{
    const MirrorTopic *t = mirrors_find_topic(m, topic);

    if (t == NULL || (topics != NULL && json_object_get(topics, topic) == NULL) ||
        mirror_promotion_of(t->promotion) != PROMOTION_FORCED || partition >= t->n_partitions || offset < 0) {
        return 0;
    }
    return MAX(t->partitions[partition]->end - offset, 0);
}

/* The most records that @group can get again. -1: not known. */
static json_int_t count_repeats(struct cli *cli, const MirrorStatus *m, const json_t *topics,
                                const struct cairn_group_info *group)
{
    Cairn__Native__DescribeQueuesResponse *queues = NULL;
    struct cairn_group_offsets *offsets = NULL;
    struct cairn_error error;
    json_int_t n = 0;
    int rv = strcmp(group->protocol_type, "share") == 0
                 ? admin_describe_queues(cli->client, group->name, cli->timeout_ms, &queues, &error)
                 : cairn_admin_group_offsets(cli->client, group->name, cli->timeout_ms, &offsets, &error);

    for (size_t i = 0; queues != NULL && i < queues->n_queues; i++) {
        const Cairn__Native__QueueStatus *q = queues->queues[i];
        n += q->kind == QUEUE_OF_READ_TOPIC ? count_unread(m, topics, q->topic, q->partition, q->start_offset) : 0;
    }
    for (size_t i = 0; offsets != NULL && i < offsets->count; i++) {
        const struct cairn_topic_partition *p = &offsets->partitions[i];
        n += count_unread(m, topics, p->topic, (size_t)p->partition, p->offset);
    }
    message_free(queues);
    cairn_group_offsets_free(offsets);
    return rv == 0 ? n : -1;
}

/* Retries continue at the oldest one that was waiting, so all later reports in GROUP.failed are processed again. */
static bool warn_of_failure_reports(struct cli *cli, const MirrorStatus *m, const json_t *topics)
{
    struct cairn_error error;
    bool ok = true;

    for (size_t i = 0; i < m->n_topics; i++) {
        const MirrorTopic *t = m->topics[i];
        size_t length = strlen(t->name) - MIN(strlen(t->name), strlen(FAILED_SUFFIX));
        Cairn__Native__DescribeQueuesResponse *queues = NULL;
        char group[256];
        json_int_t n = 0;

        if (length == 0 || strcmp(t->name + length, FAILED_SUFFIX) != 0) {
            continue;
        }
        (void)snprintf(group, sizeof group, "%.*s", (int)length, t->name);
        ok &= admin_describe_queues(cli->client, group, cli->timeout_ms, &queues, &error) == 0;
        for (size_t k = 0; queues != NULL && queues->retries && k < t->n_partitions; k++) {
            n += count_unread(m, topics, t->name, k, 0);
        }
        if (n > 0) {
            fprintf(stderr,
                    "warning: group %s may get retries and dead letters a second time, also letters that were redriven "
                    "or discarded. Check \"cairn dead list\" before you redrive.\n",
                    escaped(group));
        }
        message_free(queues);
    }
    return ok;
}

/* A timer is pending here until its tombstone is copied, which the source writes after the delivery. */
static void warn_of_timers(struct cli *cli, const MirrorStatus *m, const json_t *topics)
{
    Cairn__Native__DescribeSchedulesResponse *all = NULL;
    struct cairn_error error;

    if (schedules_describe(cli, NULL, NULL, cli->timeout_ms, &all, &error) != 0) {
        (void)fprintf(stderr, "warning: if the mirror has schedule topics, their timers may be delivered again.\n");
        return;
    }
    for (size_t i = 0; i < all->n_schedules; i++) {
        const MirrorTopic *t = mirrors_find_topic(m, all->schedules[i]->name);

        if (t != NULL && (topics == NULL || json_object_get(topics, t->name) != NULL) &&
            mirror_promotion_of(t->promotion) == PROMOTION_FORCED) {
            (void)fprintf(stderr,
                          "warning: the timers of %s may be delivered again: this cluster does not know what the "
                          "source has delivered or cancelled since the last copied record.\n",
                          t->name);
        }
    }
    message_free(all);
}

json_t *mirrors_warn_of_repeats(struct cli *promoted, const MirrorStatus *m, const json_t *topics, int64_t age_ms)
{
    json_t *groups = json_array();
    struct cairn_group_list *list = NULL;
    struct cairn_error error;
    bool ok = cairn_admin_list_groups(promoted->client, promoted->timeout_ms, &list, &error) == 0;

    for (size_t i = 0; list != NULL && i < list->count; i++) {
        const char *name = list->groups[i].name;

        if ((m->n_groups > 0 && !matches_any(m->groups, m->n_groups, name, true)) ||
            matches_any(m->excluded_groups, m->n_excluded_groups, name, false)) {
            continue;
        }
        json_int_t n = count_repeats(promoted, m, topics, &list->groups[i]);
        ok = ok && n >= 0;
        if (n > 0) {
            fprintf(stderr, "warning: group %s may repeat up to %lld record%s.\n", escaped(name), (long long)n,
                    n == 1 ? "" : "s");
            (void)json_array_append_new(groups, json_pack("{s:s, s:I}", "group", name, "records", n));
        }
    }
    ok &= warn_of_failure_reports(promoted, m, topics);
    warn_of_timers(promoted, m, topics);
    if (!ok || list == NULL || list->nodes_silent > 0) {
        fprintf(stderr, "warning: not all groups could be checked for repeats: see \"cairn group list\".\n");
    }
    if (json_array_size(groups) > 0 && age_ms >= 0) {
        fprintf(stderr, "Their offsets were copied %.1f s before the promotion.\n", (double)age_ms / 1000);
    }
    if (age_ms < 0 && (list == NULL || list->count > 0)) {
        fprintf(stderr, "warning: the age of the copied group offsets is unknown. If a partition was far behind, an "
                        "application that writes to it may skip input whose output is missing.\n");
    }
    fprintf(stderr, "warning: exactly-once ends at a forced promotion. A job that repeats its input also repeats its "
                    "transactional output, unless that topic has once.by.\n");
    cairn_group_list_free(list);
    return groups;
}
