/* Reads a plan of document_plan(). People see, files keep and "rebalance apply" runs the same document. */
#ifndef CAIRN_CLI_PLAN_DOCUMENT_H
#define CAIRN_CLI_PLAN_DOCUMENT_H

#include "client/cli/cluster/survey.h"
#include "proto/plan/plan.h"
#include "proto/plan/planner.h"

/* The tables of moves and of nodes, only on a terminal. */
void plan_preview(const struct cli *cli, const json_t *document);
/* The tables, warnings and a summary. Without moves, @if_empty replaces the summary, unless it is NULL. Scripts rely on the
 * format, so standard output has the reasons, fills and unmet goals only on a terminal, or if @wide. */
void plan_print(const struct cli *cli, const json_t *document, bool wide, const char *if_empty);
/* Why a move was chosen cannot be computed again, so the printed moves take that from the file. */
void plan_copy_reasons(const json_t *saved, const json_t *shown);
/* Adds a warning to @document if it lowers a replication factor, which is easy to overlook in an edited file. */
void plan_warn_of_fewer_replicas(const json_t *document);
/* The goals and the nodes to empty that @saved was made for. If it names no goals, all count. */
struct plan_params plan_saved_request(const json_t *saved, uint32_t removed[PLAN_NODES_MAX]);
/* The moves of a document, which they borrow from; free() them. NULL: it is no plan, or there is no memory. */
struct cairn_move *plan_moves(const json_t *document, size_t *n);

#endif
