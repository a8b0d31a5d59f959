/* The waiting of "cairn erase now", which "cairn erase key" needs too. */
#ifndef CAIRN_CLI_CMD_ERASE_H
#define CAIRN_CLI_CMD_ERASE_H

#include <stdint.h>

struct cli;

/* Waits until no replica returns the records of @request. With @begins_round, it first hurries a round. Returns
 * EXIT_OK, or the exit code after it has printed the error. */
int erase_await_unreadable(struct cli *cli, uint64_t request, bool begins_round);

#endif
