#include "client/cli/parser/help.h"

#include <string.h>
#include <unistd.h>

#include "client/cli/output/json.h"
#include "client/cli/output/ui.h"
#include "client/cli/parser/args.h"
#include "client/cli/parser/suggest.h"

#define LEFT_COLUMNS 34    /* column where the explanation of an option begins */
#define NARROW_COLUMNS 64  /* on a narrower terminal, the explanation gets its own line */
#define COMMAND_COLUMNS 24 /* column where the summary of a command begins */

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

void help_command(const struct command *command)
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
}

void help_all(const struct cli *cli)
{
    printf("cairn %s: the command line of a Cairn cluster\n\nUsage: cairn COMMAND [options]\n\nCommands:\n",
           cairn_version());
    for (const struct command *const *c = cli->commands; *c != NULL; c++) {
        row_print((*c)->name, (*c)->summary, COMMAND_COLUMNS);
    }
    printf("\nGlobal options:\n");
    for (const struct arg *a = cli_args; a->name != NULL; a++) {
        arg_print(a);
    }
    arg_print(&help_arg);
    arg_print(&(struct arg){.name = "version", .help = "show the version of this program"});
    printf("\nExit status:\n");
    row_print("0", "success, even if the output pipe was closed early, as by `head`", 8);
    row_print("1", "failure, or a partial result: some records were not written or not read", 8);
    row_print("2", "usage error: nothing was done", 8);
    row_print("3", "no answer within --timeout", 8);
    row_print("130", "stopped by SIGINT (Ctrl-C)", 8);
    row_print("143", "stopped by SIGTERM", 8);
    printf("\nMore: cairn help COMMAND\n");
}

static json_t *args_json(const struct arg *args)
{
    static const char *const kinds[] = {[ARG_FLAG] = "flag",  [ARG_TEXT] = "text", [ARG_U32] = "number",
                                        [ARG_U64] = "number", [ARG_SIZE] = "size", [ARG_DURATION_MS] = "duration",
                                        [ARG_LIST] = "list"};
    json_t *out = json_array();

    for (const struct arg *a = args; a != NULL && a->name != NULL; a++) {
        char letter[2] = {a->letter, '\0'};
        json_t *aliases = json_array();

        for (const struct arg_alias *alias = arg_aliases; alias->alias != NULL; alias++) {
            if (arg_has_alias(a, alias)) {
                json_array_append_new(aliases, json_string(alias->alias));
            }
        }
        json_array_append_new(out, json_pack("{s:s, s:s, s:s, s:s, s:s, s:o}", "name", a->name, "letter", letter,
                                             "kind", kinds[a->kind], "value", a->value != NULL ? a->value : "", "help",
                                             a->help, "aliases", aliases));
    }
    return out;
}

static bool name_begins(const struct command *command, const char *words)
{
    size_t n = strlen(words);

    return n == 0 || (strncmp(command->name, words, n) == 0 && (command->name[n] == ' ' || command->name[n] == '\0'));
}

static void commands_json(const struct cli *cli, const char *words)
{
    json_t *commands = json_array();

    for (const struct command *const *c = cli->commands; *c != NULL; c++) {
        if (name_begins(*c, words)) {
            json_t *options = args_json((*c)->args);
            json_t *confirm = args_json((*c)->confirm != NULL ? confirm_args : NULL);

            json_array_extend(options, confirm);
            json_decref(confirm);
            json_array_append_new(commands,
                                  json_pack("{s:s, s:s, s:s, s:s, s:s, s:o}", "name", (*c)->name, "summary",
                                            (*c)->summary, "operands", (*c)->operands != NULL ? (*c)->operands : "",
                                            "examples", (*c)->examples != NULL ? (*c)->examples : "", "notes",
                                            (*c)->notes != NULL ? (*c)->notes : "", "options", options));
        }
    }
    json_print(
        json_pack("{s:s, s:o, s:o}", "version", cairn_version(), "commands", commands, "options", args_json(cli_args)));
}

const struct command *command_find(const struct cli *cli, int argc, char **argv, int *words)
{
    for (const struct command *const *c = cli->commands; *c != NULL; c++) {
        char name[64];

        *words = strchr((*c)->name, ' ') != NULL ? 2 : 1;
        if (argc < *words) {
            continue;
        }
        snprintf(name, sizeof name, *words == 2 ? "%s %s" : "%s", argv[0], *words == 2 ? argv[1] : "");
        if (strcmp(name, (*c)->name) == 0) {
            return *c;
        }
    }
    return NULL;
}

int help_words(const struct cli *cli, int argc, char **argv)
{
    char words[64] = "";
    const struct command *command;
    size_t count = 0;
    int used;

    for (int i = 0; i < argc && i < 2; i++) {
        size_t at = strlen(words);
        snprintf(words + at, sizeof words - at, "%s%s", i > 0 ? " " : "", argv[i]);
    }
    for (const struct command *const *c = cli->commands; *c != NULL; c++) {
        count += name_begins(*c, words);
    }
    if (count == 0) {
        return suggest_command(cli, argc, argv);
    }
    command = command_find(cli, argc, argv, &used);
    if (cli->json) {
        commands_json(cli, words);
    } else if (argc == 0) {
        help_all(cli);
    } else if (command != NULL) {
        help_command(command);
    } else {
        printf("Usage: cairn %s COMMAND [options]\n\nCommands:\n", words);
        for (const struct command *const *c = cli->commands; *c != NULL; c++) {
            if (name_begins(*c, words)) {
                row_print((*c)->name, (*c)->summary, COMMAND_COLUMNS);
            }
        }
        printf("\nMore: cairn help COMMAND\n");
    }
    return EXIT_OK;
}
