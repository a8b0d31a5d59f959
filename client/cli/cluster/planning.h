/* Runs the planner for the commands that change where replicas are. Functions that return an int return EXIT_OK, or the
 * exit code after they have printed the error. */
#ifndef CAIRN_CLI_PLANNING_H
#define CAIRN_CLI_PLANNING_H

#include "client/cli/cluster/survey.h"
#include "proto/plan/plan.h"

#define PLANNING_FORCE_HELP "start even if the plan does not fit; copies then wait for room, or share a rack"

/* What @moves would do. Either all have nodes, or all have a number of replicas. Those that the cluster would skip are
 * left out. @request says by which goals they are judged. NULL: out of memory. */
json_t *planning_describe(const struct cairn_survey *s, const struct cairn_move *moves, size_t n,
                          struct plan_params request);
/* Refuses a plan that does not fit, and says what would help. With @force, that is only a warning. */
int planning_check_fit(const json_t *plan, bool force);
/* The same, and it warns of the goals that the plan misses. For commands that do not print the whole plan. */
int planning_check(const json_t *plan, bool force);
/* For a move to nodes that the user has named. It is not refused, because the next move of a script may make the room.
 * It also warns if the room could not be checked. */
void planning_warn_of_room(struct cli *cli, const struct cairn_move *move);
/* @moves have numbers of replicas, and no nodes. Gives them the nodes of *@plan, which the caller checks and frees. If
 * the cluster refuses one of them anyway, nothing is chosen and *@plan is NULL. Returns 0, or the code of @error. */
int planning_choose_nodes(struct cli *cli, struct cairn_move *moves, size_t n, json_t **plan,
                          struct cairn_error *error);
/* Does that, and checks the plan. A @dry_run also shows it on a terminal. */
int planning_set_replicas(struct cli *cli, struct cairn_move *moves, size_t n, bool force, bool dry_run);

#endif
