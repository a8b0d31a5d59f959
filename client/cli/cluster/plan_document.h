/* Reads a plan of document_plan(). People see, files keep and "rebalance apply" runs the same document. */
#ifndef CAIRN_CLI_PLAN_DOCUMENT_H
#define CAIRN_CLI_PLAN_DOCUMENT_H

#include "client/cli/cluster/survey.h"

void plan_print_changes(const struct cli *cli, const json_t *document); /* the tables of moves and of nodes */
/* Also its summary, or @if_empty if it has no moves. */
void plan_print(const struct cli *cli, const json_t *document, const char *if_empty);
/* The moves of a document, which they borrow from; free() them. NULL: it is no plan, or there is no memory. */
struct cairn_move *plan_moves(const json_t *document, size_t *n);

#endif
