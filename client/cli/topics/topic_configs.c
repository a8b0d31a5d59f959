#include "client/cli/topics/topic_configs.h"

#include <string.h>

int topic_configs_parse(const struct command *command, const struct arg_list *list, struct cairn_setting *settings,
                        char (*names)[TOPIC_CONFIG_NAME_SIZE])
{
    for (size_t i = 0; i < list->count; i++) {
        const char *equals = strchr(list->items[i], '=');

        if (equals == NULL || (size_t)(equals - list->items[i]) >= sizeof names[0]) {
            return cli_usage(command, "--config: \"%s\" is not NAME=VALUE with a name of up to %zu bytes",
                             list->items[i], sizeof names[0] - 1);
        }
        (void)snprintf(names[i], sizeof names[i], "%.*s", (int)(equals - list->items[i]), list->items[i]);
        settings[i] = (struct cairn_setting){.name = names[i], .value = equals + 1};
    }
    return EXIT_OK;
}
