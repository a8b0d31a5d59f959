/* Reads the committed records in a range of offsets of one partition. */
#ifndef CAIRN_CLI_RECORDS_RANGE_READER_H
#define CAIRN_CLI_RECORDS_RANGE_READER_H

#include "client/cli/cli.h"

struct read_range {
    const char *topic;
    int32_t partition;
    int64_t begin;
    int64_t end;
    void *data;
    /* @producer is -1 outside transactions. False: stop reading. */
    bool (*record)(void *data, const struct cairn_record *record, int64_t producer);
};

/* Waits for open transactions, so that none is left out silently. Returns EXIT_OK, or the exit code after it has
 * printed the error. */
int range_read(const struct cli *cli, struct cairn_consumer *consumer, const struct read_range *range);
/* The same with a consumer of its own, from the log's start at the earliest. An end of -1 is that of the partition. */
int range_read_stored(const struct cli *cli, struct read_range range);

#endif
