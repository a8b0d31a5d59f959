/* "cairn consume" without a group: which partitions it reads, and whether it has reached their ends. */
#include <stdlib.h>
#include <string.h>

#include "client/cli/commands/consume.h"
#include "client/cli/records/hidden_records.h"

#define END_NOT_READ (-2)
#define END_UNKNOWN (-1) /* the partition has not answered yet */

static bool partition_wanted(const struct consume_args *a, uint32_t partition)
{
    for (size_t i = 0; i < a->partitions.count; i++) {
        if (strtoul(a->partitions.items[i], NULL, 10) == partition) {
            return true;
        }
    }
    return a->partitions.count == 0;
}

static int64_t first_offset(const struct consume *c, const struct source *s, int64_t from)
{
    for (size_t i = 0; c->peeked != NULL && i < c->peeked->count; i++) {
        const struct cairn_topic_partition *committed = &c->peeked->partitions[i];

        if (committed->partition == s->partition && strcmp(committed->topic, s->topic) == 0) {
            return committed->offset;
        }
    }
    return from;
}

int consume_assign(struct consume *c, int64_t from)
{
    struct source *s = c->sources = calloc((size_t)c->partition_count + 1, sizeof *c->sources);

    for (size_t t = 0; s != NULL && t < c->topics.count; t++) {
        for (uint32_t i = 0; i < c->topics.partition_counts[t]; i++, s++) {
            *s = (struct source){c->topics.names[t], (int32_t)i, END_NOT_READ};
            int64_t offset = first_offset(c, s, from);
            if (!partition_wanted(c->args, i) || (offset == CAIRN_OFFSET_LATEST && !c->args->follow)) {
                continue;
            }
            s->end = END_UNKNOWN;
            c->reads++;
            if (cairn_consumer_assign(c->consumer, s->topic, s->partition, offset, &c->error) != 0) {
                return cli_fail(&c->error);
            }
        }
    }
    return s != NULL ? EXIT_OK : EXIT_FAILED;
}

/* The end of source @i when it first answered. END_UNKNOWN: it has not answered yet. */
static int64_t end_of(struct consume *c, uint32_t i)
{
    if (c->sources[i].end == END_UNKNOWN) {
        (void)cairn_consumer_high_watermark(c->consumer, c->sources[i].topic, c->sources[i].partition,
                                            &c->sources[i].end);
    }
    return c->sources[i].end;
}

int64_t consume_end_of(struct consume *c, const char *topic, int32_t partition)
{
    uint32_t first = 0;

    for (size_t t = 0; strcmp(c->topics.names[t], topic) != 0; t++) {
        first += c->topics.partition_counts[t];
    }
    return end_of(c, first + (uint32_t)partition);
}

static bool partition_done(struct consume *c, uint32_t i)
{
    int64_t end = end_of(c, i);
    int64_t position;

    return end == END_NOT_READ ||
           (end >= 0 &&
            cairn_consumer_position(c->consumer, c->sources[i].topic, c->sources[i].partition, &position) == 0 &&
            position >= end);
}

bool consume_done(struct consume *c)
{
    if (c->args->follow) {
        return false;
    }
    if (c->args->group != NULL) {
        return consume_group_done(c, false);
    }
    while (c->done < c->partition_count && partition_done(c, c->done)) {
        c->done++;
    }
    return c->done == c->partition_count;
}

int consume_tell_silent(struct consume *c)
{
    size_t answered = 0;
    size_t silent = 0;

    if (c->args->group != NULL) {
        size_t count;
        (void)consume_group_done(c, true);
        cairn_consumer_assignment(c->consumer, c->assigned, c->partition_count, &count);
        return count > 0 ? EXIT_FAILED : EXIT_UNREACHABLE;
    }
    for (uint32_t i = 0; i < c->partition_count; i++) {
        bool known = end_of(c, i) >= 0;

        answered += known;
        if (c->sources[i].end == END_UNKNOWN || (!c->args->follow && !partition_done(c, i))) {
            silent++;
            c->incomplete = true;
            if (silent > CLI_REPEATED_LINES_MAX) {
                continue;
            }
            fprintf(stderr,
                    "cairn: %s partition %u %s in %u ms: does it have a leader and a majority of its replicas? "
                    "If the topic is tiered, can its bucket be read? To see why: cairn cluster check\n",
                    c->sources[i].topic, (unsigned)c->sources[i].partition,
                    known ? "returned no more records" : "did not answer", c->cli->timeout_ms);
        }
    }
    if (silent > CLI_REPEATED_LINES_MAX) {
        fprintf(stderr, "cairn: %zu partitions are silent in all\n", silent);
    }
    return silent == 0 ? EXIT_OK : answered > 0 ? EXIT_FAILED : EXIT_UNREACHABLE;
}

int consume_out_of_range(struct consume *c)
{
    struct cairn_error error = c->error;
    bool found = false;

    for (uint32_t i = 0; !c->args->follow && c->sources != NULL && i < c->partition_count; i++) {
        struct cairn_offsets offsets;
        struct cairn_error ignored;
        int64_t position;

        if (end_of(c, i) == END_UNKNOWN &&
            cairn_consumer_position(c->consumer, c->sources[i].topic, c->sources[i].partition, &position) == 0 &&
            position >= 0 &&
            cairn_admin_offsets(c->cli->client, c->sources[i].topic, c->sources[i].partition, cli_left_ms(c->cli),
                                &offsets, &ignored) == 0 &&
            position >= offsets.high_watermark) {
            (void)cairn_consumer_unassign(c->consumer, c->sources[i].topic, c->sources[i].partition);
            c->sources[i].end = END_NOT_READ;
            c->behind_end++;
            c->highest_end = offsets.high_watermark > c->highest_end ? offsets.high_watermark : c->highest_end;
            found = true;
        }
    }
    return found ? EXIT_OK : cli_fail(&error);
}

int consume_await_hidden(struct consume *c)
{
    uint64_t deadline_ns = c->args->count == UINT64_MAX ? clock_ns() + c->cli->timeout_ms * 1000000ull : 0;

    for (size_t t = 0; t < c->topics.count && c->hidden[0] == '\0'; t++) {
        struct cairn_topic_info **topic = &c->topics.descriptions[t];

        if (*topic == NULL &&
            cairn_admin_describe_topic(c->cli->client, c->topics.names[t], c->cli->timeout_ms, topic, &c->error) != 0) {
            return cli_fail(&c->error);
        }
        for (uint32_t i = 0; i < (*topic)->partition_count && c->hidden[0] == '\0'; i++) {
            if (partition_wanted(c->args, i) && hidden_records_remain(c->cli, *topic, i, deadline_ns)) {
                snprintf(c->hidden, sizeof c->hidden, "%.200s partition %u", (*topic)->name, i);
            }
        }
    }
    c->cli->deadline_ns = clock_ns() + c->cli->timeout_ms * 1000000ull;
    return EXIT_OK;
}
