/* The definition of a command and its options. The parser, the help and completion all read these tables. */
#ifndef CAIRN_CLI_COMMAND_H
#define CAIRN_CLI_COMMAND_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define ARG_LIST_MAX 64
#define WAIT_FOREVER_MS UINT32_MAX

enum arg_kind {
    ARG_FLAG,        /* bool */
    ARG_FLAG_OFF,    /* bool, which it clears */
    ARG_TEXT,        /* const char * */
    ARG_U32,         /* uint32_t */
    ARG_U64,         /* uint64_t */
    ARG_SIZE,        /* uint64_t bytes: units_size() */
    ARG_DURATION_MS, /* uint32_t: cli_duration() */
    ARG_WAIT_MS,     /* uint32_t: the same, but without a value it is WAIT_FOREVER_MS */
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
    const char *value; /* the name of the value in the help; NULL: it takes none */
    const char *help;  /* NULL: Kafka's or rpk's spelling of the row above; not in the help or completion */
    bool dangerous;    /* it destroys more, grants more or skips a safeguard, so it is never suggested */
};
#define ARG_DANGEROUS true /* ends the row of such an option. --yes needs no mark */
/* The rows of the other options leave the last field out. */
#pragma GCC diagnostic ignored "-Wmissing-field-initializers"

/* A command that can wait has both --wait and --no-wait. These rows restate its default. */
#define ARG_DEFAULT_NO_WAIT(wait_offset) {"no-wait", 0, ARG_FLAG_OFF, wait_offset, NULL, "do not wait (the default)"}
#define ARG_DEFAULT_WAIT(no_wait_offset) {"wait", 'w', ARG_FLAG_OFF, no_wait_offset, NULL, "wait until it has finished (the default)"}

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
    bool confirm_always;  /* it asks at every terminal, so it uses cli_confirm_at_terminal() instead */
    bool dangerous;       /* it destroys or grants something, so it is never suggested; @confirm implies that */
    const struct arg *args;
    int (*run)(struct cli *cli, const struct command *command, int argc, char **argv);
};

static inline bool arg_is_dangerous(const struct arg *arg)
{
    return arg->dangerous || arg->letter == 'y';
}

static inline bool command_is_dangerous(const struct command *command)
{
    return command->dangerous || command->confirm != NULL;
}

#endif
