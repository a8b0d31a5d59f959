/* A consumer can read a record between the request to erase it and the round, and report it as failed. That report is a
 * new record, and a node cannot tell it from the failure of a later record with the same key. So the commands that show
 * the result of a request look for the checksums of its keys in its retry and dead-letter topics. */
#ifndef CAIRN_CLI_LATER_COPIES_H
#define CAIRN_CLI_LATER_COPIES_H

#include "client/cli/cli.h"
#include "proto/native/erase.pb-c.h"

#define LATER_COPIES_TEXT_SIZE 1024

/* Checks the requests of @status whose records are unreadable: all of them, or only those that have left the disks last
 * or not yet. @warning names the topics that have such records or could not be checked; "": there are none. */
void later_copies_find(struct cli *cli, const Cairn__Native__EraseResponse *status, bool all,
                       char warning[LATER_COPIES_TEXT_SIZE]);

#endif
