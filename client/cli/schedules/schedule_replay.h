/* Scheduled records on their way from "cairn mirror export" or "cairn mirror reverse" to "cairn produce --replay".
 *
 * Written one by one, an overdue record would be delivered before its cancellation arrives, and an old tombstone would
 * cancel a newer timer. So the export adds a field to the records of a schedule topic and to its deliveries:
 *
 *     "schedule": {"topic": NAME, "partition": N, "since": OFFSET}
 *
 * The replay writes only the last record of each key to that partition. It skips all records and deliveries of a key
 * that the partition has got from @since on: there it was delivered, cancelled or rescheduled. -1: it skips none. */
#ifndef CAIRN_CLI_SCHEDULE_REPLAY_H
#define CAIRN_CLI_SCHEDULE_REPLAY_H

#include <jansson.h>

#include "client/cli/cli.h"
#include "client/cli/records/record_read.h"
#include "proto/base/err.h"

/* Set @cli, and zero the others. */
struct schedule_replay {
    struct cli *cli;
    json_t *held;    /* by partition and key: the last line */
    json_t *written; /* by partition: the offset from which it was read, and each key's last offset */
    bool is_flushing;
    unsigned long long n_replaced;
    unsigned long long n_skipped;
};

/* *@send: whether to write the record of @line now. Returns EXIT_OK, or the exit code after it has printed the error.
 */
int schedule_replay_take(struct schedule_replay *r, const char *line, size_t size, const struct record_read *record,
                         const struct cairn_message *m, bool *send) MUST_USE;
/* At the end of a complete input: passes the lines that were held back to @take, which calls schedule_replay_take()
 * again. Returns false as soon as that does. */
bool schedule_replay_flush(struct schedule_replay *r, bool (*take)(void *data, const char *line, size_t size),
                           void *data) MUST_USE;
/* Prints what was not written to standard error. */
void schedule_replay_close(struct schedule_replay *r);

#endif
