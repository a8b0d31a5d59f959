#include "client/cli/records/range_reader.h"

#include "client/src/admin/admin_mirror.h"

#define POLL_MS 50

/* False: the caller wants no more. */
static bool take_poll(const struct read_range *range, struct cairn_records *records)
{
    struct cairn_record record;

    while (cairn_records_next(records, &record)) {
        if (record.offset < range->end && !range->record(range->data, &record, admin_transactional_producer(records))) {
            return false;
        }
    }
    return true;
}

static int read_assigned(const struct cli *cli, struct cairn_consumer *consumer, const struct read_range *range)
{
    uint64_t quiet_ns = cli->timeout_ms * 1000000ull;
    uint64_t deadline_ns = clock_ns() + quiet_ns;

    for (;;) {
        struct cairn_records *records;
        struct cairn_error error;
        int64_t position;

        if (cairn_consumer_poll(consumer, POLL_MS, &records, &error) != 0) {
            return cli_fail(&error);
        }
        if (records != NULL) {
            if (!take_poll(range, records)) {
                return EXIT_OK;
            }
            deadline_ns = clock_ns() + quiet_ns;
        }
        if (cairn_consumer_position(consumer, range->topic, range->partition, &position) == 0 &&
            position >= range->end) {
            return EXIT_OK;
        }
        if (clock_ns() > deadline_ns) {
            fprintf(stderr, "cairn: %s/%d returns no more records before its end: is a transaction open there?\n",
                    range->topic, range->partition);
            return EXIT_FAILED;
        }
    }
}

int range_read(const struct cli *cli, struct cairn_consumer *consumer, const struct read_range *range)
{
    struct cairn_error error;
    int rv;

    if (range->begin >= range->end) {
        return EXIT_OK;
    }
    if (cairn_consumer_assign(consumer, range->topic, range->partition, range->begin, &error) != 0) {
        return cli_fail(&error);
    }
    rv = read_assigned(cli, consumer, range);
    (void)cairn_consumer_unassign(consumer, range->topic, range->partition);
    return rv;
}

int range_read_stored(const struct cli *cli, struct read_range range)
{
    struct cairn_consumer *consumer = NULL;
    struct cairn_offsets offsets;
    struct cairn_error error;

    if (cairn_admin_offsets(cli->client, range.topic, range.partition, cli->timeout_ms, &offsets, &error) != 0 ||
        cairn_consumer_open(cli->client, NULL, &consumer, &error) != 0) {
        return cli_fail(&error);
    }
    range.begin = range.begin > offsets.log_start ? range.begin : offsets.log_start;
    range.end = range.end >= 0 ? range.end : offsets.high_watermark;
    int rv = range_read(cli, consumer, &range);
    (void)cairn_consumer_close(consumer);
    return rv;
}
