/* The state of one run of `cairn`: its global options, its command and its client. */
#ifndef CAIRN_CLI_CONTEXT_H
#define CAIRN_CLI_CONTEXT_H

#include <cairn/cairn.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "client/cli/base/command.h"

/* Documented in `cairn help --all`. After a signal: 128 + its number. */
enum cli_exit { EXIT_OK = 0, EXIT_FAILED = 1, EXIT_USAGE = 2, EXIT_UNREACHABLE = 3 };

#define CLI_BOOTSTRAP_DEFAULT "127.0.0.1:7400"
#define CLI_BOOTSTRAP_MAX_BYTES 40000 /* enough for 128 of the longest host names */
#define CLI_TIMEOUT_MS_DEFAULT 10000
#define CLI_SMALL_CLUSTER_NODES 16 /* of a larger cluster, commands show summaries */
#define CLI_REPEATED_LINES_MAX 50  /* messages of one kind, one for each partition; the others are counted */

struct cli {
    const char *bootstrap;    /* without --bootstrap, NULL until cli_open() */
    const char *profile;      /* --profile */
    const char *profile_used; /* its name or file, also from the environment; NULL: none */
    char profile_bootstrap[CLI_BOOTSTRAP_MAX_BYTES];
    bool profile_confirm; /* confirm = true */
    char cluster[512];    /* for people, after cli_open(): the addresses, and where they come from */
    bool yes;             /* of a command with @confirm */
    bool json;
    bool json_output_only; /* -o json, which unlike --json says nothing about the input */
    uint32_t timeout_ms;
    bool timeout_given;                    /* by the user */
    bool colour_out;                       /* stdout is a terminal */
    bool terminal_err;                     /* stderr is a terminal, so progress is shown there */
    const struct command *const *commands; /* all of them; ends with NULL */
    const struct command *command;
    struct cairn_client *client;
    uint64_t deadline_ns;    /* for the answers that the command waits for; begins with cli_open */
    int stop_fd;             /* readable after SIGINT or SIGTERM */
    _Atomic int stop_signal; /* the signal that came; 0: none */
    _Atomic int result;      /* the command's exit code; -1: it still works */
};

#endif
