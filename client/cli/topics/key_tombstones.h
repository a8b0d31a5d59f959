/* The readers of a compacted topic keep a table, and learn of a deletion only through a tombstone. So "cairn erase key"
 * writes one wherever it has found a value: in the same partition, and with the same bytes as the key. */
#ifndef CAIRN_CLI_KEY_TOMBSTONES_H
#define CAIRN_CLI_KEY_TOMBSTONES_H

#include <jansson.h>

#include "client/cli/cli.h"

/* Updates @values, a JSON object, for the next @record of @partition. @producer: see struct read_range. */
void key_tombstones_note(json_t *values, int32_t partition, const struct cairn_record *record, int64_t producer);
/* Writes a tombstone for each of @values, and adds their number to *@n_written. @request is the number of the erasure.
 * Returns EXIT_OK, or the exit code after it has printed the error. */
int key_tombstones_write(struct cli *cli, const char *topic, json_t *values, uint64_t request, int64_t *n_written);

#endif
