#include "client/cli/cli.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/login/token_sources.h"
#include "client/cli/parser/help.h"
#include "client/cli/profiles/profiles.h"

#define ANSWER_MS 1000 /* a call that did not end at its timeout is ended after this additional time */

int cli_parse(struct cli *cli, const struct command *command, int argc, char **argv, void *target, int *operands)
{
    switch (args_parse(cli, command, argc, argv, target, operands)) {
    case ARGS_HELP:
        help_command(cli, command);
        return EXIT_OK;
    case ARGS_ERROR:
        return EXIT_USAGE;
    case ARGS_OK:
        break;
    }
    cli->timeout_given = cli->timeout_ms != 0;
    cli->timeout_ms = cli->timeout_given ? cli->timeout_ms : CLI_TIMEOUT_MS_DEFAULT;
    return -1;
}

int cli_begin(struct cli *cli, const struct command *command, int argc, char **argv, void *target, const char *what,
              const char **operand)
{
    int operands;
    int rv = cli_parse(cli, command, argc, argv, target, &operands);

    if (rv >= 0) {
        return rv;
    }
    return cli_begin_parsed(cli, command, argc - operands, (const char *const *)argv + operands, what, operand);
}

int cli_begin_parsed(struct cli *cli, const struct command *command, int count, const char *const *words,
                     const char *what, const char **operand)
{
    if (what != NULL) {
        if (count == 0) {
            return cli_usage(command, "which %s? NAME is missing", what);
        }
        if (count != 1) {
            bool is_json = strcmp(words[0], "json") == 0 || strcmp(words[1], "json") == 0; /* after another -o */
            return cli_usage(command, "one %s at a time%s", what, is_json ? "; for JSON, write --json" : "");
        }
        *operand = words[0];
    }
    int rv = cli_open(cli);
    if (rv == EXIT_OK && command->confirm_always) {
        rv = cli_confirm_at_terminal(cli, cli->yes, command->confirm, words[0]);
    } else if (rv == EXIT_OK && command->confirm != NULL) {
        rv = cli_confirm_if_wanted(cli, cli->yes, command->confirm, words[0]);
    }
    if (rv != EXIT_OK) {
        return rv;
    }
    cli_limit(cli->timeout_ms + ANSWER_MS);
    return -1;
}

int cli_partition(const struct command *command, char *text, uint32_t *partition)
{
    char *slash = strrchr(text, '/');
    int64_t number;
    int rv;

    if (slash == NULL || slash == text) {
        return cli_usage(command, "\"%s\" is not TOPIC/PARTITION, such as orders/0", text);
    }
    rv = cli_number(command, "PARTITION", slash + 1, 0, INT32_MAX, &number);
    *slash = '\0';
    *partition = (uint32_t)number;
    return rv;
}

int cli_number(const struct command *command, const char *option, const char *text, int64_t min, int64_t max,
               int64_t *out)
{
    char *end;

    errno = 0;
    *out = strtoll(text, &end, 10);
    if (*end != '\0' || end == text || errno != 0 || *out < min || *out > max) {
        const char *dashes = option[0] >= 'A' && option[0] <= 'Z' ? "" : "--"; /* operands are in capitals */
        return cli_usage(command, "%s%s: \"%s\" is not allowed, only a number from %lld to %lld", dashes, option, text,
                         (long long)min, (long long)max);
    }
    return EXIT_OK;
}

/* The value, if the item "name=value" of --option is the rack. That is an option of the client, not of its producer. */
static const char *rack_of(const char *item)
{
    bool is_rack = strncmp(item, "client.rack=", 12) == 0 || strncmp(item, "client_rack=", 12) == 0;

    return is_rack ? item + 12 : NULL;
}

int cli_open(struct cli *cli)
{
    return cli_open_in_rack(cli, NULL);
}

int cli_open_in_rack(struct cli *cli, const struct arg_list *given)
{
    return cli_open_as(cli, "", given);
}

int cli_open_as(struct cli *cli, const char *client_id, const struct arg_list *given)
{
    struct cairn_options *options = cairn_options_new();
    struct cairn_error error;

    (void)cairn_options_set(options, "client_id", client_id);
    int rv = profile_read(cli, options);
    for (size_t i = 0; given != NULL && i < given->count; i++) {
        const char *rack = rack_of(given->items[i]);
        if (rack != NULL) { /* it replaces the profile's, however that is spelled */
            (void)cairn_options_set(options, "client.rack", rack);
            (void)cairn_options_set(options, "client_rack", rack);
        }
    }
    profiles_choose_cluster(cli);
    if (rv == EXIT_OK && token_sources_open_client(cli, options, &error) != 0) {
        rv = cli_fail(&error);
    }
    cairn_options_free(options);
    cli->deadline_ns = clock_ns() + cli->timeout_ms * 1000000ull;
    return rv;
}

uint32_t cli_left_ms(const struct cli *cli)
{
    uint64_t now_ns = clock_ns();

    return now_ns + 1000000 < cli->deadline_ns ? (uint32_t)((cli->deadline_ns - now_ns) / 1000000) : 1;
}

void cli_answered(struct cli *cli)
{
    cli->deadline_ns = clock_ns() + cli->timeout_ms * 1000000ull;
    cli_limit(cli->timeout_ms + ANSWER_MS);
}

int cli_options(const struct command *command, const struct arg_list *list, struct cairn_options *options)
{
    for (size_t i = 0; i < list->count; i++) {
        const char *equals = strchr(list->items[i], '=');
        char name[64];

        if (equals == NULL || equals == list->items[i] || (size_t)(equals - list->items[i]) >= sizeof name) {
            return cli_usage(command, "\"%s\" is not NAME=VALUE with a name of up to %zu bytes", list->items[i],
                             sizeof name - 1);
        }
        snprintf(name, sizeof name, "%.*s", (int)(equals - list->items[i]), list->items[i]);
        if (rack_of(list->items[i]) == NULL) {
            (void)cairn_options_set(options, name, equals + 1);
        }
    }
    return EXIT_OK;
}

void cli_producer_options(const struct cli *cli, struct cairn_options *options)
{
    cli_option_set(options, "max_block_ms", cli->timeout_ms);
    (void)cairn_options_set(options, "delivery_timeout_ms", "30s");
    (void)cairn_options_set(options, "choose_partitions", "true"); /* no command leaves one unset */
}

const char *cli_option_given(const struct arg_list *list, const char *name)
{
    size_t length = strlen(name);

    for (size_t i = list->count; i-- > 0;) {
        if (strncmp(list->items[i], name, length) == 0 && list->items[i][length] == '=') {
            return list->items[i] + length + 1;
        }
    }
    return NULL;
}

void cli_option_set(struct cairn_options *options, const char *name, unsigned long long value)
{
    char text[32];

    snprintf(text, sizeof text, "%llu", value);
    (void)cairn_options_set(options, name, text);
}
