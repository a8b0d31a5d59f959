#include "client/cli/records/hidden_records.h"

#include <unistd.h>

#include "client/cli/records/range_reader.h"
#include "client/src/admin/admin_answer.h"

#define POLL_US 50000

struct producers {
    int64_t first; /* it has the open transaction; -1: no record was read yet */
    bool has_others;
};

/* NULL: the leader has not answered. */
static const Cairn__Native__KeptRecords *kept_of(const struct cairn_topic_info *topic, uint32_t partition)
{
    const Cairn__Native__DescribeTopicResponse *answer = admin_answer_of(topic);

    return partition < answer->topic->n_partitions ? answer->topic->partitions[partition]->kept : NULL;
}

static bool note_producer(void *data, const struct cairn_record *record, int64_t producer)
{
    struct producers *producers = data;

    if (producers->first < 0) {
        producers->first = producer;
    }
    producers->has_others = producer < 0 || producer != producers->first;
    return !producers->has_others;
}

/* True also if the records cannot be read. */
static bool has_other_producers(struct cli *cli, struct read_range range)
{
    struct cairn_options *options = cairn_options_new();
    struct cairn_consumer *consumer = NULL;
    struct producers producers = {.first = -1};

    range.data = &producers;
    range.record = note_producer;
    (void)cairn_options_set(options, "isolation", "uncommitted");
    bool is_read =
        cairn_consumer_open(cli->client, options, &consumer, NULL) == 0 && range_read(cli, consumer, &range) == EXIT_OK;
    (void)cairn_consumer_close(consumer);
    cairn_options_free(options);
    return !is_read || producers.has_others;
}

static bool is_readable(struct cli *cli, const struct read_range *range)
{
    struct cairn_topic_info *now;

    if (cairn_admin_describe_topic(cli->client, range->topic, cli->timeout_ms, &now, NULL) != 0) {
        return false;
    }
    const Cairn__Native__KeptRecords *kept = kept_of(now, (uint32_t)range->partition);
    bool is_stable = kept != NULL && kept->high_watermark - kept->unstable_records >= range->end;
    cairn_topic_info_free(now);
    return is_stable;
}

bool hidden_records_remain(struct cli *cli, const struct cairn_topic_info *topic, uint32_t partition,
                           uint64_t deadline_ns)
{
    const Cairn__Native__KeptRecords *kept = kept_of(topic, partition);

    if (kept == NULL || kept->unstable_records == 0) {
        return false;
    }
    const struct read_range range = {.topic = topic->name,
                                     .partition = (int32_t)partition,
                                     .begin = kept->high_watermark - kept->unstable_records,
                                     .end = kept->high_watermark};
    if (!has_other_producers(cli, range)) {
        return false;
    }
    while (!is_readable(cli, &range)) {
        if (clock_ns() >= deadline_ns || cli_interrupted(cli)) {
            return true;
        }
        (void)usleep(POLL_US);
    }
    return false;
}
