#include "client/cli/commands/complete.h"

#include <stdlib.h>
#include <string.h>

#include "client/cli/parser/lookup.h"
#include "client/cli/profiles/profiles.h"

#define ANSWER_MS 2000 /* the shell waits meanwhile */
#define TABLES 3

struct line {
    struct cli *cli;
    char *words[2];                /* the first two that are no option */
    int count;                     /* of such words */
    const struct command *command; /* NULL: its name is not complete */
    int operands;
    const char *current;
    int kept; /* bytes of @current before the value: "--topic=" */
};

static bool begins(const char *text, const char *start)
{
    return text != NULL && strncmp(text, start, strlen(start)) == 0;
}

static void offer(const struct line *l, const char *word, const char *description)
{
    if (begins(word, l->current + l->kept) && escaped(word) == word) {
        printf("%.*s%s%s%s\n", l->kept, l->current, word, description != NULL ? "\t" : "",
               description != NULL ? description : "");
    }
}

/* ---- options ----------------------------------------------------------------------------------------------------- */

/* May be NULL. */
static const struct arg *table_of(const struct line *l, unsigned i)
{
    if (i == TABLES - 1) {
        return cli_args;
    }
    if (l->command == NULL) {
        return NULL;
    }
    if (i == 0) {
        return l->command->args;
    }
    return l->command->confirm != NULL ? confirm_args : NULL;
}

static bool is_named(const char *word, const char *name)
{
    return begins(word, "--") && strcspn(word + 2, "=") == strlen(name) && begins(word + 2, name);
}

/* The name of the option @word, if that takes a value. Otherwise NULL. */
static const char *option_with_value(const struct line *l, const char *word)
{
    for (unsigned i = 0; i < TABLES; i++) {
        for (const struct arg *a = table_of(l, i); a != NULL && a->name != NULL; a++) {
            bool found = is_named(word, a->name) || (a->letter != 0 && word[1] == a->letter && word[2] == '\0');
            for (const struct arg_alias *alias = arg_aliases; alias->alias != NULL; alias++) {
                found = found || (alias->value == NULL && arg_has_alias(a, alias) && is_named(word, alias->alias));
            }
            if (found) {
                return a->value != NULL && a->kind != ARG_WAIT_MS ? a->name : NULL;
            }
        }
    }
    return strcmp(word, "-o") == 0 || is_named(word, "output") ? "output" : NULL;
}

static void offer_options(const struct line *l)
{
    char word[64];

    for (unsigned i = 0; i < TABLES; i++) {
        for (const struct arg *a = table_of(l, i); a != NULL && a->name != NULL; a++) {
            snprintf(word, sizeof word, "--%s", a->name);
            if (a->help != NULL) {
                offer(l, word, a->help);
            }
        }
    }
    offer(l, "--help", "show the help");
}

/* ---- names ------------------------------------------------------------------------------------------------------- */

/* @kind: "topic", "group" or "profile"; for anything else nothing is offered. */
static void offer_names(const struct line *l, const char *kind)
{
    struct cli *cli = l->cli;
    struct cairn_topic_list *topics;
    struct cairn_group_list *groups;
    struct dirent **profiles;

    if (strcmp(kind, "profile") == 0) {
        int count = profiles_list(&profiles);
        for (int i = 0; i < count; i++) {
            offer(l, profiles[i]->d_name, NULL);
            free(profiles[i]);
        }
        free((void *)profiles);
    } else if (strcmp(kind, "topic") == 0 && cli_open(cli) == EXIT_OK &&
               cairn_admin_list_topics(cli->client, ANSWER_MS, &topics, NULL) == 0) {
        for (size_t i = 0; i < topics->count; i++) {
            offer(l, topics->topics[i].name, NULL);
        }
        cairn_topic_list_free(topics);
    } else if (strcmp(kind, "group") == 0 && cli_open(cli) == EXIT_OK &&
               cairn_admin_list_groups(cli->client, ANSWER_MS, &groups, NULL) == 0) {
        for (size_t i = 0; i < groups->count; i++) {
            offer(l, groups->groups[i].name, NULL);
        }
        cairn_group_list_free(groups);
    }
}

static const char *operand_kind(const struct line *l)
{
    static const char *const kinds[][2] = {
        {"topic ", "topic"}, {"group ", "group"}, {"dead ", "group"}, {"profile ", "profile"}, {"schedule ", "topic"}};
    const struct command *c = l->command;

    if (begins(c->operands, "[TOPIC...]") || begins(c->operands, "TOPIC...") ||
        (l->operands == 0 && begins(c->operands, "[TOPIC]"))) {
        return "topic";
    }
    if (c->operands == NULL || (l->operands > 0 && strcmp(c->operands, "NAME...") != 0) ||
        strstr(c->name, " create") != NULL) {
        return "";
    }
    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
        if (begins(c->name, kinds[i][0])) {
            return kinds[i][1];
        }
    }
    return "";
}

/* Commands with the same first word follow each other in the table. */
static void offer_commands(const struct line *l)
{
    char before[32] = "";

    for (const struct command *const *c = l->cli->commands; *c != NULL; c++) {
        const char *verb = strchr((*c)->name, ' ');
        char noun[32];

        snprintf(noun, sizeof noun, "%.*s", (int)strcspn((*c)->name, " "), (*c)->name);
        if (l->count == 0 && strcmp(noun, before) != 0) {
            offer(l, noun, verb == NULL ? (*c)->summary : NULL);
        } else if (l->count == 1 && verb != NULL && strcmp(noun, l->words[0]) == 0) {
            offer(l, verb + 1, (*c)->summary);
        }
        memcpy(before, noun, sizeof before);
    }
    if (l->count == 0) {
        offer(l, "help", "Show help for commands");
    }
}

/* ---- the line ---------------------------------------------------------------------------------------------------- */

/* `restore` is a command, and also the first word of others. */
static bool has_whole_name(const struct line *l)
{
    return l->command != NULL && (l->count == 2 || l->command->operands != NULL);
}

static void word_take(struct line *l, char *word)
{
    int used;

    if (has_whole_name(l)) {
        l->operands++;
    } else if (l->count < 2 && (l->count > 0 || strcmp(word, "help") != 0)) {
        l->words[l->count++] = word;
        l->command = command_find(l->cli, l->count, l->words, &used);
    }
}

/* Names come from the cluster that the finished line will reach. */
static void value_take(struct line *l, const char *option, const char *value)
{
    if (strcmp(option, "bootstrap") == 0) {
        l->cli->bootstrap = value;
    } else if (strcmp(option, "profile") == 0) {
        l->cli->profile = value;
    } else if (strcmp(option, "topic") == 0 && begins(l->command->operands, "[TOPIC]")) {
        l->operands++;
    }
}

void complete(struct cli *cli, int argc, char **argv)
{
    struct line l = {.cli = cli, .current = argc > 0 ? argv[argc - 1] : ""};
    const char *option = NULL; /* waits for its value */

    for (int i = 0; i < argc - 1; i++) {
        if (option != NULL) {
            value_take(&l, option, argv[i]);
            option = NULL;
        } else if (argv[i][0] != '-') {
            word_take(&l, argv[i]);
        } else if (strchr(argv[i], '=') == NULL) {
            option = option_with_value(&l, argv[i]);
        } else if (option_with_value(&l, argv[i]) != NULL) {
            value_take(&l, option_with_value(&l, argv[i]), strchr(argv[i], '=') + 1);
        }
    }
    if (option == NULL && begins(l.current, "--") && strchr(l.current, '=') != NULL) {
        option = option_with_value(&l, l.current);
        l.kept = (int)strcspn(l.current, "=") + 1;
    }
    cli->timeout_ms = ANSWER_MS;
    if (option != NULL) {
        offer_names(&l, option);
    } else if (l.current[0] == '-') {
        offer_options(&l);
    } else if (has_whole_name(&l)) {
        offer_names(&l, operand_kind(&l));
    } else {
        offer_commands(&l);
    }
}
