/* Shared by the commands that begin moves of partitions, and follow them. Functions that return an int return EXIT_OK,
 * or the exit code after they have printed the error. */
#ifndef CAIRN_CLI_MOVES_H
#define CAIRN_CLI_MOVES_H

#include "client/cli/cluster/survey.h"

/* The options --throttle and --concurrency. 0: not given. */
struct moves_pace {
    uint64_t throttle;
    uint32_t concurrency;
};
#define MOVES_THROTTLE_HELP "from now on, each node copies at most so many bytes per second, such as 50M"
#define MOVES_CONCURRENCY_HELP "from now on, each node moves at most N of the partitions that it leads at a time"
/* @paused: the new value of moves.paused; NULL: it stays. */
int moves_set_pace(struct cli *cli, const struct moves_pace *pace, const char *paused, bool dry_run);

/* Stores the goals, and names those that are refused on stderr and in @skipped (an array). */
int moves_begin(struct cli *cli, struct cairn_move *moves, size_t n, bool dry_run, json_t *skipped);
/* Draws a progress bar until the accepted ones of @moves have ended, and says why one stalls. It is an error if one
 * ends on other nodes. @moves NULL: until nothing moves. Sorts @moves. Ctrl-C ends only the display. */
int moves_follow(struct cli *cli, struct cairn_move *moves, size_t n);
/* Compares two struct cairn_move, in the order of the partitions of a survey. */
int moves_by_name(const void *a, const void *b);

#endif
