/* Compares the log starts of a topic in two clusters. They normally differ a little, because each cluster applies the
 * retention at its own times. So records that the retention is about to delete count only if a group needs them. */
#include <stdlib.h>
#include <string.h>

#include "client/cli/mirror/reversal.h"
#include "proto/native/merge.h"

#define CLOCK_SKEW_MS 5000

struct comparison {
    struct cli *holder;
    struct cairn_topic_info *held;
    struct cairn_topic_info *other;
    struct cairn_error error;
    bool *missing;
    size_t n; /* partitions */
};

static bool starts_later(const struct comparison *c, size_t i)
{
    return i < c->n && c->other->partitions[i].log_start > c->held->partitions[i].log_start;
}

/* -1: no limit. */
static int64_t limit_of(const TopicDescription *topic, const char *key)
{
    return strstr(mirrors_topic_config(topic, "cleanup.policy"), "delete") != NULL
               ? strtoll(mirrors_topic_config(topic, key), NULL, 10)
               : -1;
}

/* This and the next function return false after an error. */
static bool find_retained(struct comparison *c)
{
    TopicDescription *topic;

    if (mirrors_describe_topic(c->holder, c->held->name, &topic, &c->error) != 0) {
        return false;
    }
    int64_t ms = limit_of(topic, "retention.ms");
    int64_t bytes = limit_of(topic, "retention.bytes");

    message_free(topic);
    for (size_t i = 0; i < c->n; i++) {
        const struct cairn_partition_info *other = &c->other->partitions[i];
        int64_t kept = c->held->partitions[i].log_start;

        /* The size limit is not kept to the byte. */
        if (!starts_later(c, i) ||
            (bytes >= 0 && c->held->partitions[i].bytes > bytes && other->bytes >= bytes - bytes / 10)) {
            continue;
        }
        if (ms >= 0 && ms < wall_clock_ms() &&
            cairn_admin_offset_at(c->holder->client, c->held->name, (int32_t)i, wall_clock_ms() - ms + CLOCK_SKEW_MS,
                                  c->holder->timeout_ms, &kept, &c->error) != 0) {
            return false;
        }
        c->missing[i] = kept >= 0 && kept < other->log_start;
    }
    return true;
}

static bool find_unread(struct comparison *c)
{
    struct cairn_group_list *list = NULL;
    bool ok = cairn_admin_list_groups(c->holder->client, c->holder->timeout_ms, &list, &c->error) == 0;

    for (size_t g = 0; ok && g < list->count; g++) {
        struct cairn_group_offsets *offsets = NULL;

        ok = cairn_admin_group_offsets(c->holder->client, list->groups[g].name, c->holder->timeout_ms, &offsets,
                                       &c->error) == 0;
        for (size_t k = 0; ok && k < offsets->count; k++) {
            const struct cairn_topic_partition *p = &offsets->partitions[k];
            size_t i = (size_t)p->partition;

            if (strcmp(p->topic, c->held->name) == 0 && starts_later(c, i) && p->offset >= 0) {
                c->missing[i] |= p->offset < c->other->partitions[i].log_start;
            }
        }
        cairn_group_offsets_free(offsets);
    }
    cairn_group_list_free(list);
    return ok;
}

int missing_records_find(struct cli *holder, struct cli *other, const char *topic, bool *missing, size_t n)
{
    struct comparison c = {.holder = holder, .missing = missing};
    bool ok = cairn_admin_describe_topic(holder->client, topic, holder->timeout_ms, &c.held, &c.error) == 0 &&
              cairn_admin_describe_topic(other->client, topic, other->timeout_ms, &c.other, &c.error) == 0;
    bool differs = false;
    int rv = ok ? EXIT_OK : cli_fail(&c.error);

    memset(missing, 0, n * sizeof *missing);
    for (; rv == EXIT_OK && c.n < n && c.n < c.held->partition_count && c.n < c.other->partition_count; c.n++) {
        int64_t held_start = c.held->partitions[c.n].log_start;
        int64_t other_start = c.other->partitions[c.n].log_start;

        differs |= other_start > held_start;
        if (other_start != 0 && (held_start < 0 || other_start < 0)) {
            rv = mirrors_fail("%s/%zu has no leader: try again", topic, c.n);
        }
    }
    if (rv == EXIT_OK && differs && !(find_retained(&c) && find_unread(&c))) {
        rv = cli_fail(&c.error);
    }
    cairn_topic_info_free(c.held);
    cairn_topic_info_free(c.other);
    return rv;
}
