/* What the shells offer at the Tab key. Their scripts (cairn completion) only pass the words on. */
#ifndef CAIRN_CLI_COMPLETE_H
#define CAIRN_CLI_COMPLETE_H

#include "client/cli/cli.h"

/* @argv: the words after "cairn", up to the one at the cursor, which may be empty. Prints one line for each way to
 * complete that word: the whole word, and perhaps a tab and a description. */
void complete(struct cli *cli, int argc, char **argv);

#endif
