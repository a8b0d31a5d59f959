/* The definition of a command and its options. The parser, the help and completion all read these tables. */
#ifndef CAIRN_CLI_COMMAND_H
#define CAIRN_CLI_COMMAND_H

#include <stdbool.h>
#include <stddef.h>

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

#endif
