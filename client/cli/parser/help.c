#include "client/cli/parser/help.h"

#include <string.h>
#include <unistd.h>

#include "client/cli/output/json.h"
#include "client/cli/output/ui.h"
#include "client/cli/parser/args.h"
#include "client/cli/parser/lookup.h"
#include "client/cli/parser/suggest.h"

#define LEFT_COLUMNS 34    /* column where the explanation of an option begins */
#define NARROW_COLUMNS 64  /* on a narrower terminal, the explanation gets its own line */
#define COMMAND_COLUMNS 26 /* column where the summary of a command begins */

/* `cairn --help`. It names the first word of every command, and fits on 24 lines of 80 columns. */
static const char *const overview[][2] = {
    {NULL, "Write and read records"},
    {"produce, consume, trace", "Write records; print, search or trace them"},
    {NULL, "Build applications"},
    {"try", "Run a temporary cluster on this machine"},
    {"topic, schedule, erase", "Manage topics, delay records, erase a customer"},
    {"group, dead", "Consumer groups, their lag and their dead letters"},
    {"schema, txn", "The schema registry, and transactions"},
    {NULL, "Run a cluster"},
    {"cluster, node, config", "Health, upgrades, nodes and cluster-wide configs"},
    {"partition, rebalance", "Move, recover and balance partitions"},
    {"user, role, acl, quota", "Users, roles, permissions and quotas"},
    {"export, apply", "Keep topics, ACLs and schemas in YAML files"},
    {"client, bench", "List connections, and measure performance"},
    {NULL, "Protect your data"},
    {"backup, bucket, restore", "Back up to object storage, and restore from it"},
    {"mirror", "Migrate from Kafka, or keep a standby cluster"},
    {NULL, "Set up this command"},
    {"login, logout, whoami", "Single sign-on, and your user and roles"},
    {"profile, completion", "Saved clusters and credentials; shell completion"},
};
#define OVERVIEW_COLUMNS 27

static const char *const exit_statuses[][2] = {
    {"0", "success, even if the output pipe was closed early, as by `head`"},
    {"1", "failure, or a partial result: some records were not written or not read"},
    {"2", "usage error: nothing was done"},
    {"3", "no answer within --timeout"},
    {"130", "stopped by SIGINT (Ctrl-C)"},
    {"143", "stopped by SIGTERM"},
};

static const struct arg help_arg = {.name = "help", .letter = 'h', .help = "show this text"};

/* Prints @text in lines as wide as the terminal, each after @indent spaces. The caller has already begun the first
 * line. */
static void wrap_print(const char *text, unsigned indent)
{
    unsigned columns = terminal_columns(STDOUT_FILENO);
    unsigned at = indent;

    while (*text != '\0') {
        unsigned word = (unsigned)strcspn(text, " ");

        if (at > indent && at + 1 + word > columns) {
            printf("\n%*s", (int)indent, "");
            at = indent;
        } else if (at > indent) {
            printf(" ");
            at++;
        }
        printf("%.*s", (int)word, text);
        at += word;
        text += word + (text[word] == ' ');
    }
    printf("\n");
}

/* Prints @left, and @text beside it. If the terminal is narrow or @left is long, @text goes below. */
static void row_print(const char *left, const char *text, unsigned indent)
{
    bool narrow = terminal_columns(STDOUT_FILENO) < NARROW_COLUMNS;

    if (narrow || strlen(left) + 4 > indent) {
        indent = narrow ? 8 : indent;
        printf("  %s\n%*s", left, (int)indent, "");
    } else {
        printf("  %-*s", (int)indent - 2, left);
    }
    wrap_print(text, indent);
}

static void arg_print(const struct arg *a)
{
    char letter[8] = "    ";
    char left[80];
    char help[1024];

    if (a->help == NULL) {
        return;
    }
    if (a->letter != 0) {
        snprintf(letter, sizeof letter, "-%c, ", a->letter);
    }
    snprintf(left, sizeof left, "%s--%s%s%s", letter, a->name, a->value != NULL ? " " : "",
             a->value != NULL ? a->value : "");
    snprintf(help, sizeof help, "%s", a->help);
    for (const struct arg_alias *alias = arg_aliases; alias->alias != NULL; alias++) {
        if (arg_has_alias(a, alias)) { /* the first is the usual one */
            snprintf(help + strlen(help), sizeof help - strlen(help), "; also --%s%s%s", alias->alias,
                     alias->value != NULL ? " for " : "", alias->value != NULL ? alias->value : "");
            break;
        }
    }
    row_print(left, help, LEFT_COLUMNS);
}

/* The commands that begin with @words, and have more words. */
static void subcommands_print(const struct cli *cli, const char *words)
{
    const char *heading = "\nCommands:\n";

    for (const struct command *const *c = cli->commands; *c != NULL; c++) {
        if (command_is_under(*c, words) && strcmp((*c)->name, words) != 0) {
            printf("%s", heading);
            heading = "";
            row_print((*c)->name, (*c)->summary, COMMAND_COLUMNS);
        }
    }
}

void help_command(const struct cli *cli, const struct command *command)
{
    printf("%s\n\nUsage: cairn %s [options]%s%s\n", command->summary, command->name,
           command->operands != NULL ? " " : "", command->operands != NULL ? command->operands : "");
    if (command->confirm != NULL || (command->args != NULL && command->args[0].name != NULL)) {
        printf("\nOptions, with their defaults in parentheses:\n");
        for (const struct arg *a = command->args; a != NULL && a->name != NULL; a++) {
            arg_print(a);
        }
        if (command->confirm != NULL) {
            arg_print(confirm_args);
        }
    }
    printf("\nGlobal options:\n");
    for (const struct arg *a = cli_args; a->name != NULL; a++) {
        arg_print(a);
    }
    arg_print(&help_arg);
    if (command->examples != NULL) {
        printf("\nExamples:\n%s", command->examples);
    }
    if (command->notes != NULL) {
        printf("\n");
        wrap_print(command->notes, 0);
    }
    subcommands_print(cli, command->name);
}

static void overview_print(void)
{
    printf("Usage: cairn COMMAND [options]\n");
    for (size_t i = 0; i < sizeof overview / sizeof overview[0]; i++) {
        if (overview[i][0] == NULL) {
            printf("%s:\n", overview[i][1]);
        } else {
            row_print(overview[i][0], overview[i][1], OVERVIEW_COLUMNS);
        }
    }
    printf("\n");
    wrap_print("Options: --bootstrap HOST:PORT, --profile NAME, --json, --timeout TIME", 0);
    wrap_print("More: cairn topic, cairn topic create --help, cairn help --all, cairn --version", 0);
}

void help_all(const struct cli *cli)
{
    printf("cairn %s: the command line of a Cairn cluster\n\nUsage: cairn COMMAND [options]\n", cairn_version());
    subcommands_print(cli, "");
    printf("\nGlobal options:\n");
    for (const struct arg *a = cli_args; a->name != NULL; a++) {
        arg_print(a);
    }
    arg_print(&help_arg);
    arg_print(&(struct arg){.name = "version", .help = "show the version of this program"});
    printf("\nExit status:\n");
    for (size_t i = 0; i < sizeof exit_statuses / sizeof exit_statuses[0]; i++) {
        row_print(exit_statuses[i][0], exit_statuses[i][1], 8);
    }
    printf("\nMore: cairn help COMMAND\n");
}

static json_t *args_json(const struct arg *args)
{
    static const char *const kinds[] = {[ARG_FLAG] = "flag",  [ARG_TEXT] = "text", [ARG_U32] = "number",
                                        [ARG_U64] = "number", [ARG_SIZE] = "size", [ARG_DURATION_MS] = "duration",
                                        [ARG_LIST] = "list",  [ARG_FLAG_OFF] = "flag", [ARG_WAIT_MS] = "duration"};
    json_t *out = json_array();
    json_t *aliases = NULL; /* of the last option in @out */

    for (const struct arg *a = args; a != NULL && a->name != NULL; a++) {
        char letter[2] = {a->letter, '\0'};

        if (a->help == NULL) {
            json_array_append_new(aliases, json_string(a->name));
            continue;
        }
        aliases = json_array();
        for (const struct arg_alias *alias = arg_aliases; alias->alias != NULL; alias++) {
            if (arg_has_alias(a, alias)) {
                json_array_append_new(aliases, json_string(alias->alias));
            }
        }
        json_array_append_new(out, json_pack("{s:s, s:s, s:s, s:s, s:s, s:o, s:b}", "name", a->name, "letter", letter,
                                             "kind", kinds[a->kind], "value", a->value != NULL ? a->value : "", "help",
                                             a->help, "aliases", aliases, "dangerous", arg_is_dangerous(a)));
    }
    return out;
}

static json_t *aliases_json(const struct command *command)
{
    json_t *out = json_array();

    for (const struct command_alias *a = command_aliases; a->alias != NULL; a++) {
        if (strcmp(a->name, command->name) == 0) {
            json_array_append_new(out, json_string(a->alias));
        }
    }
    return out;
}

static void commands_json(const struct cli *cli, const char *words)
{
    json_t *commands = json_array();

    for (const struct command *const *c = cli->commands; *c != NULL; c++) {
        if (command_is_under(*c, words)) {
            json_t *options = args_json((*c)->args);
            json_t *confirm = args_json((*c)->confirm != NULL ? confirm_args : NULL);

            json_array_extend(options, confirm);
            json_decref(confirm);
            json_array_append_new(commands,
                                  json_pack("{s:s, s:s, s:s, s:s, s:s, s:o, s:o, s:b}", "name", (*c)->name, "summary",
                                            (*c)->summary, "operands", (*c)->operands != NULL ? (*c)->operands : "",
                                            "examples", (*c)->examples != NULL ? (*c)->examples : "", "notes",
                                            (*c)->notes != NULL ? (*c)->notes : "", "options", options, "aliases",
                                            aliases_json(*c), "dangerous", command_is_dangerous(*c)));
        }
    }
    json_print(
        json_pack("{s:s, s:o, s:o}", "version", cairn_version(), "commands", commands, "options", args_json(cli_args)));
}

bool help_has_group(const struct cli *cli, const char *word)
{
    for (const struct command *const *c = cli->commands; *c != NULL; c++) {
        if (command_is_under(*c, word)) {
            return true;
        }
    }
    return false;
}

int help_words(const struct cli *cli, int argc, char **argv)
{
    int used;
    const struct command *command = command_find(cli, argc, argv, &used);
    const char *words = "";

    if (command != NULL) {
        words = command->name;
    } else if (argc == 1 && help_has_group(cli, argv[0])) {
        words = argv[0];
    } else if (argc > 0) {
        return suggest_command(cli, argc, argv);
    }
    if (cli->json) {
        commands_json(cli, words);
    } else if (argc == 0) {
        overview_print();
    } else if (command != NULL) {
        help_command(cli, command);
    } else {
        printf("Usage: cairn %s COMMAND [options]\n", words);
        subcommands_print(cli, words);
        printf("\nMore: cairn %s COMMAND --help\n", words);
    }
    return EXIT_OK;
}
