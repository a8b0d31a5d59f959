/* Reads a plan of document_plan(). People see, files keep and "rebalance apply" runs the same document. */
#ifndef CAIRN_CLI_PLAN_DOCUMENT_H
#define CAIRN_CLI_PLAN_DOCUMENT_H

#include "client/cli/cluster/survey.h"

void plan_print(const struct cli *cli, const json_t *document);
/* The moves of a document, which they borrow from; free() them. NULL: it is no plan, or there is no memory. */
struct cairn_move *plan_moves(const json_t *document, size_t *n);

#endif
