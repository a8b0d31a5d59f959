#include "client/cli/topics/once_options.h"

#include "client/cli/parser/times.h"

int once_options_parse(const struct command *command, const struct once_args *a, struct cairn_setting *settings,
                       size_t *count, char window[24])
{
    int64_t ms;

    if (a->by != NULL) {
        settings[(*count)++] = (struct cairn_setting){.name = "once.by", .value = a->by};
    }
    if (a->window != NULL) {
        if (cli_duration(command, "window", a->window, INT64_MAX, &ms) != EXIT_OK) {
            return EXIT_USAGE;
        }
        (void)snprintf(window, 24, "%lld", (long long)ms);
        settings[(*count)++] = (struct cairn_setting){.name = "once.window.ms", .value = window};
    }
    if (a->refuse) {
        settings[(*count)++] = (struct cairn_setting){.name = "once.repeat", .value = "refuse"};
    }
    if (a->partitioner != NULL) {
        settings[(*count)++] = (struct cairn_setting){.name = "once.partitioner", .value = a->partitioner};
    }
    return EXIT_OK;
}
