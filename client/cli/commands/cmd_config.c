/* cairn config describe|alter: the configs of the whole cluster. */
#include <cairn/operate.h>
#include <fnmatch.h>
#include <string.h>

#include "client/cli/apply/config_loss.h"
#include "client/cli/cli.h"
#include "client/cli/commands/commands.h"
#include "client/cli/output/json.h"
#include "client/cli/topics/topic_configs.h"
#include "client/src/admin/admin_config.h"
#include "proto/native/merge.h"
#include "proto/native/operate.pb-c.h"

static const char *source_of(const struct cairn_config *c)
{
    return c->is_set ? "cluster" : "default";
}

static const char *or_else(const char *text, const char *other)
{
    return text[0] != '\0' ? text : other;
}

static const char *value_named(const struct cairn_config_list *list, const char *name)
{
    for (const struct cairn_config *c = list->configs; c < list->configs + list->count; c++) {
        if (strcmp(c->name, name) == 0) {
            return c->value;
        }
    }
    return "";
}

/* The row with "*" that applies to @name, such as group.*.share.order. NULL: none does, or @name begins a listed one. */
static const struct cairn_config *pattern_of(const struct cairn_config_list *list, const char *name)
{
    const struct cairn_config *found = NULL;

    for (const struct cairn_config *c = list->configs; c < list->configs + list->count; c++) {
        bool is_longer_prefix = c->is_set && strstr(c->name, "*.lag.") != NULL &&
                                (found == NULL || strlen(c->name) > strlen(found->name));
        if (strncmp(c->name, name, strlen(name)) == 0) {
            return NULL;
        }
        if ((is_longer_prefix || (!c->is_set && found == NULL)) && fnmatch(c->name, name, FNM_NOESCAPE) == 0) {
            found = c;
        }
    }
    return found;
}

/* The default of @name, which matches @pattern. Retries change three of a group's (node/fsm/metadata/queue_rules.c). */
static const char *default_of(const struct cairn_config_list *list, const struct cairn_config *pattern, const char *name)
{
    static char text[1024];
    const char *key = strchr(pattern->name, '*');

    if (strncmp(pattern->name, "group.*", strlen("group.*")) != 0) {
        return pattern->value_default;
    }
    int length = (int)(strlen(name) - strlen(++key) - strlen("group."));
    const char *group = name + strlen("group.");
    (void)snprintf(text, sizeof text, "group.%.*s.retries.enable", length, group);
    if (strcmp(value_named(list, text), "true") != 0) {
        return pattern->value_default;
    }
    if (strcmp(key, ".errors.deadletterqueue.topic.name") == 0) {
        (void)snprintf(text, sizeof text, "%s%.*s", value_named(list, "errors.deadletterqueue.topic.name.prefix"), length, group);
        return text;
    }
    if (strcmp(key, ".share.delivery.count.limit") == 0) {
        return "24";
    }
    return strcmp(key, ".retry.backoff.ms") == 0 ? "1000" : pattern->value_default;
}

/* Shows the configs whose names begin with @prefix. A single one is explained, too. */
static int show(const struct cli *cli, const struct cairn_config_list *list, const char *prefix)
{
    static const char *const titles[] = {"CONFIG", "VALUE", "SOURCE", "DEFAULT"};
    const Cairn__Native__ClusterConfigResponse *answer = admin_answer_of(list);
    struct table *t = table_new(titles, "lllT");
    json_t *out = json_array();
    const struct cairn_config *pattern = pattern_of(list, prefix);
    const char *help = NULL;

    for (size_t i = 0; i < list->count; i++) {
        struct cairn_config row = list->configs[i];
        const struct cairn_config *c = &row;
        if (&list->configs[i] == pattern) {
            row.name = prefix;
            row.value_default = default_of(list, pattern, prefix);
            row.value = row.is_set ? row.value : row.value_default;
        }
        if (strncmp(c->name, prefix, strlen(prefix)) == 0) {
            const char *inherited = answer->configs[i]->inherited;
            const char *value = or_else(c->value, inherited);
            json_t *item = json_pack("{s:s, s:s, s:s}", "source", source_of(c), "default", c->value_default, "help", c->help);
            json_text_set(item, "name", c->name);
            json_text_set(item, "value", c->value);
            json_text_set(item, "effective", value);
            json_array_append_new(out, item);
            table_add(t, c->name, or_else(value, "-"), source_of(c), or_else(c->value_default, or_else(inherited, "-")));
            help = c->help;
        }
    }
    if (help == NULL) {
        fprintf(stderr, "cairn: no config begins with \"%s\". To list them: cairn config describe\n", prefix);
    } else if (cli->json) {
        json_print(json_incref(out));
    } else {
        table_print(t, cli);
        printf("\n%s\n", json_array_size(out) == 1 ? help : "To describe one: cairn config describe NAME");
    }
    json_decref(out);
    table_free(t);
    return help != NULL ? EXIT_OK : EXIT_FAILED;
}

static int run_get(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct cairn_config_list *list;
    struct cairn_error error;
    int operands;
    int rv = cli_parse(cli, command, argc, argv, NULL, &operands);

    if (rv >= 0) {
        return rv;
    }
    rv = argc - operands > 1 ? cli_usage(command, "one name at a time") : cli_open(cli);
    if (rv != EXIT_OK) {
        return rv;
    }
    const char *prefix = operands < argc ? argv[operands] : "";
    if (admin_get_configs(cli->client, prefix, cli_left_ms(cli), &list, &error) != 0) {
        return cli_fail(&error);
    }
    if (list->stale) {
        fprintf(stderr, "cairn: the metadata group did not answer, so these values may be stale\n");
    }
    rv = show(cli, list, prefix);
    cairn_config_list_free(list);
    return rv;
}

const struct command command_config_describe = {
    .name = "config describe",
    .summary = "Show the cluster-wide configs and the source of each value",
    .operands = "[NAME]",
    .examples = "  cairn config describe\n  cairn config describe moves.concurrency\n"
                "  cairn config describe moves. --json\n",
    .notes = "A prefix of a name is enough. The source \"cluster\" means that the value was set explicitly. Per-node "
             "settings, such as addresses and disks, are in each node's cairnd.conf. A default that comes from there is "
             "that of the node that answers.",
    .run = run_get,
};

struct set_args {
    bool dry_run;
    bool force;
    bool yes;
};

static const struct arg set_table[] = {
    {"dry-run", 0, ARG_FLAG, offsetof(struct set_args, dry_run), NULL, "only validate the values, and show what they delete"},
    {"force", 0, ARG_FLAG, offsetof(struct set_args, force), NULL, "apply the change even if it looks unsafe",
     ARG_DANGEROUS},
    {"yes", 'y', ARG_FLAG, offsetof(struct set_args, yes), NULL, "do not ask before a change that deletes records"},
    {0},
};

static void tell_changes(const struct cli *cli, const struct cairn_setting *changes, size_t n, bool dry_run,
                         json_t *losses)
{
    config_loss_warn(losses);
    if (cli->json) {
        json_print(json_pack("{s:b, s:O*}", "changed", !dry_run, "losses", dry_run ? losses : NULL));
        return;
    }
    for (size_t i = 0; i < n; i++) {
        printf("%s %s %s.\n", escaped(changes[i].name), dry_run ? "could be set to" : "is now",
               changes[i].value[0] != '\0' ? escaped(changes[i].value) : "its default");
    }
}

static int run_set(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct set_args a = {0};
    struct cairn_setting changes[ARG_LIST_MAX];
    Cairn__Native__ClusterConfigResponse *response = NULL;
    struct cairn_error error;
    size_t n = 0;
    int operands;
    int rv = cli_parse(cli, command, argc, argv, &a, &operands);

    if (rv >= 0) {
        return rv;
    }
    if (operands == argc) {
        return cli_usage(command, "nothing to change: give NAME=VALUE");
    }
    if (argc - operands > ARG_LIST_MAX) {
        return cli_usage(command, "one command can change at most %d configs, not %d", ARG_LIST_MAX, argc - operands);
    }
    if (argc - operands == 2 && strchr(argv[operands], '=') == NULL) { /* rpk's NAME VALUE */
        changes[n++] = (struct cairn_setting){.name = argv[operands], .value = argv[operands + 1]};
        operands = argc;
    }
    for (int i = operands; i < argc; i++) {
        char *equals = strchr(argv[i], '=');
        if (equals == NULL) {
            return cli_usage(command, "\"%s\" is not NAME=VALUE", argv[i]);
        }
        *equals = '\0';
        changes[n++] = (struct cairn_setting){.name = argv[i], .value = equals + 1};
    }
    if (strcmp(changes[0].name, "log.level") == 0) {
        fprintf(stderr, "cairn: each node has its own log level: cairn node log-level NODE LEVEL\n");
        return EXIT_FAILED;
    }
    rv = cli_open(cli);
    if (rv != EXIT_OK) {
        return rv;
    }
    json_t *losses = config_loss_find(cli, NULL, changes, n);
    unsigned flags = (a.dry_run ? CAIRN_CONFIG_DRY_RUN : 0u) | (a.force ? CAIRN_CONFIG_FORCE : 0u);
    bool asks = !a.yes && !a.dry_run && config_loss_needs_confirmation(cli, losses);

    /* A change that the cluster refuses needs no confirmation. */
    if (asks && cairn_admin_set_configs(cli->client, changes, n, flags | CAIRN_CONFIG_DRY_RUN, cli_left_ms(cli), &error) != 0) {
        rv = cli_fail(&error);
    } else {
        rv = config_loss_confirm(cli, !asks, losses);
    }
    flags |= a.yes || asks ? ADMIN_CONFIG_CONFIRMED : 0U;
    if (rv == EXIT_OK && admin_set_configs(cli->client, changes, n, flags, cli_left_ms(cli), &response, &error) != 0) {
        rv = cli_fail(&error);
    }
    if (rv == EXIT_OK) {
        cli_warn_review(response->review, changes, 0);
        tell_changes(cli, changes, n, a.dry_run, losses);
    }
    message_free(response);
    json_decref(losses);
    return rv;
}

const struct command command_config_alter = {
    .name = "config alter",
    .summary = "Change cluster-wide configs without a restart",
    .operands = "NAME=VALUE...",
    .examples = "  cairn config alter moves.concurrency=8\n  cairn config alter moves.concurrency=\n",
    .notes = "NAME= resets a config to its default. All changes of one command are applied atomically. "
             CONFIG_LOSS_NOTE,
    .args = set_table,
    .run = run_set,
};
