/* Shared by the commands of `cairn`: the global options, the client, messages for people, and exit codes. */
#ifndef CAIRN_CLI_H
#define CAIRN_CLI_H

#include <cairn/cairn.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "client/cli/args.h"
#include "client/cli/escape.h"

/* Documented in `cairn --help`. After a signal: 128 + its number. */
enum cli_exit { EXIT_OK = 0, EXIT_FAILED = 1, EXIT_USAGE = 2, EXIT_UNREACHABLE = 3 };

#define CLI_BOOTSTRAP_DEFAULT "127.0.0.1:7400"
#define CLI_BOOTSTRAP_MAX_BYTES 40000 /* enough for 128 of the longest host names */
#define CLI_TIMEOUT_MS_DEFAULT 10000
#define CLI_SMALL_CLUSTER_NODES 16 /* of a larger cluster, commands show summaries */
#define CLI_REPEATED_LINES_MAX 50  /* messages of one kind, one for each partition; the others are counted */

struct cli {
    const char *bootstrap; /* without --bootstrap, NULL until cli_open() */
    const char *profile;      /* --profile */
    const char *profile_used; /* its name or file, also from the environment; NULL: none */
    char profile_bootstrap[CLI_BOOTSTRAP_MAX_BYTES];
    bool profile_confirm; /* confirm = true */
    char cluster[512]; /* for people, after cli_open(): the addresses, and where they come from */
    bool yes;          /* of a command with @confirm */
    bool json;
    uint32_t timeout_ms;
    bool timeout_given; /* by the user */
    bool colour_out;   /* stdout is a terminal */
    bool terminal_err; /* stderr is a terminal, so progress is shown there */
    const struct command *command;
    struct cairn_client *client;
    uint64_t deadline_ns;    /* for the answers that the command waits for; begins with cli_open */
    int stop_fd;             /* readable after SIGINT or SIGTERM */
    _Atomic int stop_signal; /* the signal that came; 0: none */
    _Atomic int result;      /* the command's exit code; -1: it still works */
};

extern const struct arg cli_args[];
extern const struct command *const cli_commands[]; /* ends with NULL */

/* Parses the options into @target. *operands: index of the first operand. Returns -1 to continue, otherwise the exit
 * code; the message was printed. */
int cli_parse(struct cli *cli, const struct command *command, int argc, char **argv, void *target, int *operands);
/* The same, and also reads the one operand and connects. @what says what the operand is ("topic"); NULL: there is no
 * operand. */
int cli_begin(struct cli *cli, const struct command *command, int argc, char **argv, void *target, const char *what,
              const char **operand);
/* Reads a number from @min to @max from @text, the value of an option. Returns EXIT_OK, or EXIT_USAGE after it has
 * printed the error. */
int cli_number(const struct command *command, const char *option, const char *text, int64_t min, int64_t max,
               int64_t *out);
/* Cuts "orders/3" into the topic "orders" and the partition 3. Returns like cli_number(). */
int cli_partition(const struct command *command, char *text, uint32_t *partition);
/* Connects; the time of --timeout begins. Returns EXIT_OK, or the exit code after it has printed the error. */
int cli_open(struct cli *cli);
/* The same, with the client's rack from @given, the items of --option. */
int cli_open_in_rack(struct cli *cli, const struct arg_list *given);
/* Adds the lines of the profile to @options. Returns EXIT_OK, or EXIT_USAGE after it has printed the error. */
int profile_read(struct cli *cli, struct cairn_options *options);
/* Takes one setting of a profile. Returns what is wrong with it, or NULL. */
const char *profile_set(struct cli *cli, const char *name, const char *value, struct cairn_options *options);
/* Prints "cairn: <text>" to stderr and returns the exit code for @error. */
int cli_fail(const struct cairn_error *error);
/* @command NULL: `cairn` itself. */
int cli_usage(const struct command *command, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* What is left of --timeout, at least 1. */
uint32_t cli_left_ms(const struct cli *cli);
/* The cluster has answered, and the command has more questions: --timeout begins anew. */
void cli_answered(struct cli *cli);
/* Asks @question at the terminal, unless @yes (--yes). Returns EXIT_OK to go on, or the exit code after a message. */
int cli_confirm(struct cli *cli, bool yes, const char *question);
/* The same for `@action "@name"`, but without a terminal it only names the cluster, and goes on. */
int cli_confirm_at_terminal(struct cli *cli, bool yes, const char *action, const char *name);
/* The same, but only if the profile has confirm = true. For commands that a release ran without a question: a script
 * that is started from a terminal would wait for the answer. */
int cli_confirm_if_wanted(struct cli *cli, bool yes, const char *action, const char *name);

/* SIGINT or SIGTERM came. */
bool cli_interrupted(struct cli *cli);
/* After a signal, the command has @grace_ms to end by itself. Then the process ends, whatever the command waits for.
 * @tell finishes the line "cairn produce: stopped by SIGTERM" with stop_text and stop_number. It may only do what is
 * allowed in a signal handler. NULL: the line ends with " before it was done". */
void cli_on_stop(uint32_t grace_ms, void (*tell)(void *arg), void *arg);
void stop_text(const char *text);
void stop_number(uint64_t n);
/* After @ms, ends the process with "no answer", or with the command's exit code if it has one. 0: no limit. */
void cli_limit(uint32_t ms);
/* For main: handles signals. Returns @code, or the exit code for the signal that came. */
void stop_init(struct cli *cli);
int stop_end(struct cli *cli, int code);
/* Adds items "name=value" to @options, except the client's rack. Returns EXIT_OK, or EXIT_USAGE after it has printed
 * the error. */
int cli_options(const struct command *command, const struct arg_list *list, struct cairn_options *options);
void cli_option_set(struct cairn_options *options, const char *name, unsigned long long value);

/* A table for people. Cells are strings. Columns are as wide as necessary, and numbers are aligned on the right. */
struct table;
struct table *table_new(const char *const *titles,
                        const char *alignment /* 'l' (left) or 'r' (right) for each column */);
void table_add(struct table *t, ...); /* one const char * for each column; copied and escaped */
/* A terminal gets only the first rows of a very long table, and a line that says how many are left out. */
void table_print(struct table *t, const struct cli *cli);
void table_free(struct table *t);

/* Say that a command has succeeded: "Deleted topic NAME.", or {"topic": NAME, "deleted": true}. Returns EXIT_OK. */
int cli_done(const struct cli *cli, const char *kind, const char *name, const char *done);

/* Tells whoever asks for two replicas what that means. */
void cli_warn_replicas(size_t replicas);

/* @text in a colour if the output is a terminal, otherwise without. Writes to @out, which can be a cell of a table. */
enum colour { COLOUR_GOOD, COLOUR_BAD, COLOUR_DIM, COLOUR_BOLD };
const char *coloured(const struct cli *cli, enum colour colour, const char *text, char out[128]);

#define HUMAN_SIZE 32
const char *human_bytes(double bytes, char out[HUMAN_SIZE]);  /* 1.2 MB: powers of 1000 */
const char *human_count(double count, char out[HUMAN_SIZE]);  /* 1.2 M */
const char *human_time(double seconds, char out[HUMAN_SIZE]); /* 01:02:03 */
const char *human_utc(int64_t time_ms, char out[HUMAN_SIZE]); /* 2026-12-24 18:00:00 UTC */
void id_text(const uint8_t id[CAIRN_ID_SIZE], char out[37]);

/* The width of the terminal @fd in columns, or 80. */
unsigned terminal_columns(int fd);

uint64_t clock_ns(void);
int64_t wall_clock_ms(void);

/* A line on stderr that is replaced at most ten times per second. Prints nothing if stderr is not a terminal. */
struct progress {
    const struct cli *cli;
    uint64_t begin_ns;
    uint64_t drawn_ns;
    uint64_t total; /* how many units there are in total; 0: not known */
    bool bytes;     /* the units */
    bool partitions; /* @records of progress_draw() are partitions that still move */
};
void progress_begin(struct progress *p, const struct cli *cli, uint64_t total, bool bytes);
void progress_draw(struct progress *p, uint64_t done, uint64_t records, uint64_t acknowledged);
void progress_end(struct progress *p);

#endif
