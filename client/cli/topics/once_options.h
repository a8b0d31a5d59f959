/* The option --once-by and its companions, of the commands that create or alter a topic. */
#ifndef CAIRN_CLI_ONCE_OPTIONS_H
#define CAIRN_CLI_ONCE_OPTIONS_H

#include "client/cli/cli.h"

struct once_args {
    const char *by;
    const char *window;
    const char *partitioner;
    bool refuse;
};

#define ARGS_ONCE(type)                                                                                                \
    {"once-by", 0,                                                                                                     \
     ARG_TEXT,  offsetof(type, once.by),                                                                               \
     "WHAT",    "deduplicate records by header:NAME or key: only the first with each value is written"},               \
        {"window", 0, ARG_TEXT, offsetof(type, once.window), "TIME", "the deduplication window (7d)"},                 \
        {"refuse", 0,                                                                                                  \
         ARG_FLAG, offsetof(type, once.refuse),                                                                        \
         NULL,     "reject duplicates with an error instead of acknowledging them"},                                   \
        {"partitioner", 0,                                                                                             \
         ARG_TEXT,      offsetof(type, once.partitioner),                                                              \
         "HASH",        "with --once-by, all producers must use it: murmur2, crc32 or fnv1a (murmur2)"}

#define ONCE_SETTINGS 4

/* Adds the settings that these options stand for, at most ONCE_SETTINGS. One of them points to @window. Returns
 * EXIT_OK, or EXIT_USAGE after it has printed the error. */
int once_options_parse(const struct command *command, const struct once_args *a, struct cairn_setting *settings,
                       size_t *count, char window[24]);

#endif
