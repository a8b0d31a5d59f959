#include "client/cli/parser/lookup.h"

#include <string.h>

#define NAME_SIZE 64

const struct command_alias command_aliases[] = {
    /* Without a name, it lists them all. */
    {"config list", "config describe"},
    {"config ls", "config describe"},
    /* rpk's names, where the same arguments have the same effect. suggest.c has the others. */
    {"cluster config get", "config describe"},
    {"cluster config list", "config describe"},
    {"cluster config set", "config alter"},
    {"cluster connections list", "client list"},
    {"cluster health", "cluster check"},
    {"cluster info", "cluster describe"},
    {"cluster maintenance disable", "node undrain"},
    {"cluster maintenance enable", "node drain"},
    {"cluster metadata", "cluster describe"},
    {"cluster partitions list", "partition list"},
    {"cluster partitions move-status", "rebalance describe"},
    {"cluster quotas describe", "quota list"},
    {"cluster txn describe", "txn describe"},
    {"cluster txn list", "txn list"},
    {"debug bundle", "cluster report"},
    {"group offset-delete", "group delete-offsets"},
    {"node describe", "node list"},
    {"registry schema get", "schema describe"},
    {"registry schema list", "schema list"},
    {"registry subject list", "schema list"},
    {"security acl list", "acl list"},
    {"security user create", "user create"},
    {"security user delete", "user delete"},
    {"security user list", "user list"},
    {"topic alter-config", "topic alter"},
    {"topic consume", "consume"},
    {"topic produce", "produce"},
    {0},
};

/* These hold after any first word: `topic show` is `topic describe`. */
static const struct command_alias verb_aliases[] = {
    {"get", "describe"}, {"show", "describe"}, {"status", "describe"}, {"info", "describe"},
    {"set", "alter"},    {"update", "alter"},  {"ls", "list"},         {0},
};

int words_match(const char *name, int argc, char **argv)
{
    for (int i = 0; i < argc; i++) {
        size_t length = strcspn(name, " ");

        if (strlen(argv[i]) != length || strncmp(name, argv[i], length) != 0) {
            return 0;
        }
        if (name[length] == '\0') {
            return i + 1;
        }
        name += length + 1;
    }
    return 0;
}

bool command_is_under(const struct command *command, const char *words)
{
    size_t n = strlen(words);

    return n == 0 || (strncmp(command->name, words, n) == 0 && (command->name[n] == ' ' || command->name[n] == '\0'));
}

static const struct command *command_named(const struct cli *cli, const char *name)
{
    for (const struct command *const *c = cli->commands; *c != NULL; c++) {
        if (strcmp((*c)->name, name) == 0) {
            return *c;
        }
    }
    return NULL;
}

static const char *standard_verb(const char *verb)
{
    for (const struct command_alias *a = verb_aliases; a->alias != NULL; a++) {
        if (strcmp(a->alias, verb) == 0) {
            return a->name;
        }
    }
    return verb;
}

const struct command *command_find(const struct cli *cli, int argc, char **argv, int *words)
{
    char name[NAME_SIZE];

    for (const struct command_alias *a = command_aliases; a->alias != NULL; a++) {
        *words = words_match(a->alias, argc, argv);
        if (*words > 0) {
            return command_named(cli, a->name);
        }
    }
    if (argc == 0 || strchr(argv[0], ' ') != NULL) {
        return NULL;
    }
    if (argc > 1) {
        (void)snprintf(name, sizeof name, "%s %s", argv[0], standard_verb(argv[1]));
        if (command_named(cli, name) != NULL) {
            *words = 2;
            return command_named(cli, name);
        }
    }
    *words = 1;
    return command_named(cli, argv[0]);
}
