/* Parses the command line. Each command has a table with its options: where their values go, and what they mean.
 * Help and error messages use the same table. */
#ifndef CAIRN_CLI_ARGS_H
#define CAIRN_CLI_ARGS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define ARGS_MAX 64 /* options of one command, including the global ones and aliases */
#define ARG_LIST_MAX 64

enum arg_kind {
    ARG_FLAG,        /* bool */
    ARG_TEXT,        /* const char * */
    ARG_U32,         /* uint32_t */
    ARG_U64,         /* uint64_t */
    ARG_SIZE,        /* uint64_t bytes: units_size() */
    ARG_DURATION_MS, /* uint32_t: cli_duration() */
    ARG_LIST         /* struct arg_list: may be given more than once */
};

struct arg_list {
    const char *items[ARG_LIST_MAX];
    size_t count;
};

struct arg {
    const char *name; /* long name; NULL: end of the table */
    char letter;      /* short, 0: none */
    enum arg_kind kind;
    size_t offset;     /* of the value in the command's struct */
    const char *value; /* the name of the value in the help */
    const char *help;
};

/* Another name for an option: the one that Kafka's tools use. It holds for each command that has the option, and cannot
 * be abbreviated. */
struct arg_alias {
    const char *alias; /* NULL: end of the table */
    const char *name;
    const char *value; /* NULL: it takes one as the option does */
};

extern const struct arg_alias arg_aliases[];
bool arg_has_alias(const struct arg *arg, const struct arg_alias *alias);

extern const struct arg confirm_args[]; /* --yes, for commands with @confirm */

struct cli;

struct command {
    const char *name; /* "topic create" */
    const char *summary;
    /* What follows the options, as the help shows it; NULL: nothing may follow. If it begins with "[TOPIC]" or
     * "[TOPIC...]", the parser takes these as the values of --topic. */
    const char *operands;
    const char *examples; /* lines that work as they are; a test runs the first one */
    const char *notes;    /* other things to know; may be NULL */
    const char *confirm;  /* "Delete topic": for cli_confirm_if_wanted(); NULL: it destroys nothing */
    bool confirm_always;  /* it has asked since its first release, so it uses cli_confirm_at_terminal() instead */
    const struct arg *args;
    int (*run)(struct cli *cli, const struct command *command, int argc, char **argv);
};

enum args_result { ARGS_OK, ARGS_HELP, ARGS_ERROR };

/* Parses argv[1..] into @target (the command's struct) and @cli. *operands becomes the index of the first operand.
 * Prints the help or the error. */
enum args_result args_parse(struct cli *cli, const struct command *command, int argc, char **argv, void *target,
                            int *operands);
/* Parses the options before the command's name: `cairn --json topic list`. *words becomes the index of the first
 * word. */
enum args_result args_parse_first(struct cli *cli, int argc, char **argv, int *words);

#endif
