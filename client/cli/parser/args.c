#include "client/cli/parser/args.h"

#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/output/errors.h"
#include "client/cli/parser/suggest.h"
#include "client/cli/parser/times.h"
#include "proto/base/units.h"

#define LONG_ONLY 256 /* for options without a letter, getopt returns this plus their index */
#define NAME_SIZE 64

const struct arg_alias arg_aliases[] = {
    {"bootstrap-server", "bootstrap", NULL},
    {"bootstrap-servers", "bootstrap", NULL},
    {"brokers", "bootstrap", NULL},
    {"command-config", "source-config", NULL},
    {"context", "profile", NULL},
    {"replication-factor", "replication", NULL},
    {"replication-factor", "replicas", NULL},
    {"if-not-exists", "if-missing", NULL},
    {"from-beginning", "from", "earliest"},
    {"max-messages", "count", NULL},
    {"num", "count", NULL},
    {"broker-list", "bootstrap", NULL},
    {"topic-config", "config", NULL},
    {"compression-codec", "compression", NULL},
    {"under-replicated-partitions", "under-replicated", NULL},
    {"unavailable-partitions", "leaderless", NULL},
    {"num-records", "records", NULL},
    {"record-size", "size", NULL},
    {"no-confirm", "yes", NULL},
    {0},
};

const struct arg cli_args[] = {
    {"bootstrap", 'b', ARG_TEXT, offsetof(struct cli, bootstrap), "HOST:PORT[,..]",
     "bootstrap nodes (those of --profile, else CAIRN_BOOTSTRAP, else " CLI_BOOTSTRAP_DEFAULT ")"},
    {"profile", 0, ARG_TEXT, offsetof(struct cli, profile), "NAME|FILE",
     "the cluster, credentials and TLS settings (CAIRN_PROFILE, else the current profile)"},
    {"json", 0, ARG_FLAG, offsetof(struct cli, json), NULL,
     "write JSON, also for errors; a value X that is not UTF-8 is written as X_base64. Also -o json or --output json, "
     "unless the command has its own option of that name"},
    {"timeout", 0, ARG_DURATION_MS, offsetof(struct cli, timeout_ms), "TIME",
     "give up when the cluster has not answered for this long (10s)"},
    {0},
};

const struct arg confirm_args[] = {
    {"yes", 'y', ARG_FLAG, offsetof(struct cli, yes), NULL, "do not ask for confirmation"},
    {0},
};

/* `topic describe --topic orders`, as in Kafka's tools. The value stands for the operand. */
static const struct arg operand_args[][2] = {{{"topic", 0, ARG_TEXT, 0, "NAME", ""}},
                                             {{"group", 0, ARG_TEXT, 0, "NAME", ""}}};

/* `-o json`, as in kubectl. The second row is for commands that have their own -o. */
static const struct arg output_args[][2] = {{{"output", 'o', ARG_TEXT, 0, "json", ""}},
                                            {{"output", 0, ARG_TEXT, 0, "json", ""}}};

bool arg_has_alias(const struct arg *arg, const struct arg_alias *alias)
{
    return strcmp(arg->name, alias->name) == 0 &&
           (alias->value == NULL ||
            (arg->kind == ARG_TEXT && arg->help != NULL && strstr(arg->help, alias->value) != NULL));
}

struct slot {
    const struct arg *arg;
    uint8_t *base;                 /* the struct to which the offsets of the options belong */
    const struct arg_alias *alias; /* NULL: the option has its own name */
};

static int number_set(const struct command *command, const struct arg *arg, const char *value, void *target)
{
    uint64_t max = arg->kind == ARG_U64 ? UINT64_MAX : UINT32_MAX - 1; /* UINT32_MAX stands for "not given" */
    uint64_t n;

    if (!units_number(value, &n) || n > max) {
        return cli_usage(command, "--%s: \"%s\" is not allowed, only a number from 0 to %llu", arg->name, value,
                         (unsigned long long)max);
    }
    if (arg->kind == ARG_U64) {
        *(uint64_t *)target = n;
    } else {
        *(uint32_t *)target = (uint32_t)n;
    }
    return EXIT_OK;
}

static int output_set(const struct command *command, const char *value, struct cli *cli)
{
    const char *meant = suggest_translation(command, "-o");

    if (strcmp(value, "json") != 0) {
        return cli_usage(command, "--output: \"%s\" is not allowed, only json%s%s%s", value,
                         meant != NULL ? "; did you mean " : "", meant != NULL ? meant : "", meant != NULL ? "?" : "");
    }
    cli->json = true;
    cli->json_output_only = true;
    return EXIT_OK;
}

/* Returns EXIT_OK, or EXIT_USAGE after it has printed the error. */
static int slot_set(const struct command *command, const struct slot *slot, const char *value)
{
    const struct arg *arg = slot->arg;
    void *target = slot->base + arg->offset;
    struct arg_list *list = target;
    int64_t ms = WAIT_FOREVER_MS;

    if (arg == output_args[0] || arg == output_args[1]) {
        return output_set(command, value, target);
    }
    if (arg->kind == ARG_TEXT && strcmp(arg->name, "output") == 0 && strcmp(value, "json") == 0) {
        fprintf(stderr, "cairn: warning: this writes a file named \"json\"; for JSON output, write --json\n");
    }
    switch (arg->kind) {
    case ARG_FLAG:
    case ARG_FLAG_OFF:
        *(bool *)target = arg->kind == ARG_FLAG;
        break;
    case ARG_TEXT:
        *(const char **)target = value;
        break;
    case ARG_U32:
    case ARG_U64:
        return number_set(command, arg, value, target);
    case ARG_SIZE:
        if (!units_size(value, target)) {
            return cli_usage(command, "--%s: \"%s\" is not allowed, only a size such as 100, 64k, 10MiB or 2GB",
                             arg->name, value);
        }
        break;
    case ARG_DURATION_MS:
    case ARG_WAIT_MS:
        if (value != NULL && cli_duration(command, arg->name, value, INT32_MAX, &ms) != EXIT_OK) {
            return EXIT_USAGE;
        }
        *(uint32_t *)target = (uint32_t)ms;
        break;
    case ARG_LIST:
        if (list->count == ARG_LIST_MAX) {
            return cli_usage(command, "--%s can be given at most %d times", arg->name, ARG_LIST_MAX);
        }
        list->items[list->count++] = value;
        break;
    }
    return EXIT_OK;
}

static void slots_add(struct slot *slots, size_t *count, const struct arg *args, void *base)
{
    for (; args != NULL && args->name != NULL && *count < ARGS_MAX - 2; args++) {
        slots[(*count)++] = (struct slot){.arg = args, .base = base};
    }
}

static const struct slot *slot_named(const struct slot *slots, size_t count, const char *name)
{
    for (size_t i = 0; i < count; i++) {
        if (strcmp(slots[i].alias != NULL ? slots[i].alias->alias : slots[i].arg->name, name) == 0) {
            return &slots[i];
        }
    }
    return NULL;
}

static bool begins(const char *text, const char *word)
{
    return text != NULL && strncmp(text, word, strlen(word)) == 0;
}

static bool is_given(const char *name, int argc, char **argv)
{
    size_t length = strlen(name);

    for (int i = 1; i < argc; i++) {
        if (strncmp(argv[i], "--", 2) == 0 && strcspn(argv[i] + 2, "=") == length &&
            strncmp(argv[i] + 2, name, length) == 0) {
            return true;
        }
    }
    return false;
}

/* Only those that the user has spelled out, so that they make no abbreviation of an option ambiguous. */
static void aliases_add(struct slot *slots, size_t *count, int argc, char **argv)
{
    for (const struct arg_alias *a = arg_aliases; a->alias != NULL && *count < ARGS_MAX - 2; a++) {
        const struct slot *slot = slot_named(slots, *count, a->name);
        if (slot != NULL && arg_has_alias(slot->arg, a) && is_given(a->alias, argc, argv) &&
            slot_named(slots, *count, a->alias) == NULL) {
            slots[(*count)++] = (struct slot){slot->arg, slot->base, a};
        }
    }
}

/* getopt takes an optional value only after "=". */
static char *duration_take(int argc, char **argv)
{
    int64_t ms;

    return optind < argc && units_duration(argv[optind], 1000, &ms) ? argv[optind++] : NULL;
}

static const struct slot *slot_find(const struct slot *slots, size_t count, int value)
{
    if (value >= LONG_ONLY) {
        return &slots[value - LONG_ONLY];
    }
    for (size_t i = 0; i < count; i++) {
        if (slots[i].arg->letter == value) {
            return &slots[i];
        }
    }
    return NULL;
}

/* getopt's tables for @slots. */
static void tables_make(const struct slot *slots, size_t count, struct option *longs, char *letters)
{
    for (size_t i = 0; i < count; i++) {
        const struct arg *a = slots[i].arg;

        if (slots[i].alias != NULL) {
            bool bare = a->value == NULL || slots[i].alias->value != NULL;
            longs[i] = (struct option){.name = slots[i].alias->alias, .has_arg = !bare, .val = LONG_ONLY + (int)i};
            continue;
        }
        longs[i] = (struct option){.name = a->name,
                                   .has_arg = a->value == NULL ? no_argument : required_argument,
                                   .val = a->letter != 0 ? a->letter : LONG_ONLY + (int)i};
        if (a->kind == ARG_WAIT_MS) {
            longs[i].has_arg = optional_argument;
        }
        if (a->letter != 0) {
            *letters++ = a->letter;
            if (a->value != NULL) {
                *letters++ = ':';
            }
        }
    }
    longs[count] = (struct option){.name = "help", .val = 'h'};
    longs[count + 1] = (struct option){0};
    *letters++ = 'h';
    *letters = '\0';
}

/* The row that the help shows for @arg. */
static const struct arg *shown_row(const struct arg *arg)
{
    while (arg->help == NULL) {
        arg--;
    }
    return arg;
}

/* Suggests nothing if the nearest option is dangerous, because the second nearest is unlikely to be the intended one. */
static const char *option_nearest(const struct slot *slots, size_t count, const char *typed)
{
    unsigned nearest = SUGGEST_FAR;
    const char *meant = NULL;

    for (size_t i = 0; i < count; i++) {
        const struct arg *row = shown_row(slots[i].arg);
        unsigned distance = suggest_distance(typed, slots[i].arg->name);

        for (const struct arg_alias *a = arg_aliases; a->alias != NULL; a++) {
            if (arg_has_alias(slots[i].arg, a) && suggest_distance(typed, a->alias) < nearest) {
                nearest = suggest_distance(typed, a->alias);
                meant = arg_is_dangerous(row) ? NULL : a->alias;
            }
        }
        if (distance <= nearest && distance < SUGGEST_FAR) {
            nearest = distance;
            meant = arg_is_dangerous(row) ? NULL : row->name;
        }
    }
    return meant;
}

/* @given has its dashes. */
static void option_unknown(const struct command *command, const struct slot *slots, size_t count, const char *given)
{
    char typed[NAME_SIZE];

    (void)snprintf(typed, sizeof typed, "%.*s", (int)strcspn(given, "="), given);
    const char *meant = suggest_translation(command, typed);
    const char *dashes = "";
    if (meant == NULL && begins(typed, "--")) {
        meant = option_nearest(slots, count, typed + 2);
        dashes = "--";
    }
    if (meant == NULL) {
        (void)cli_usage(command, "%s is not an option of this command; --help lists its options", typed);
    } else {
        (void)cli_usage(command, "%s is not an option of this command; did you mean %s%s?", typed, dashes, meant);
    }
}

/* Prints why getopt did not accept an option. */
static void option_refused(const struct command *command, const struct slot *slots, size_t count, int value,
                           char **argv)
{
    const struct slot *slot = optopt != 0 ? slot_find(slots, count, optopt) : NULL;

    if (slot == NULL && optopt != 0 && optopt != 'h') {
        option_unknown(command, slots, count, (char[]){'-', (char)optopt, '\0'});
    } else if (slot == NULL) {
        option_unknown(command, slots, count, argv[optind - 1]);
    } else if (value == ':') {
        (void)cli_usage(command, "--%s needs a value: %s", slot->arg->name, slot->arg->value);
    } else {
        (void)cli_usage(command, "--%s takes no value", slot->alias != NULL ? slot->alias->alias : slot->arg->name);
    }
}

static enum args_result slots_parse(const struct command *command, struct slot *slots, size_t count, int argc,
                                    char **argv, bool first)
{
    struct option longs[ARGS_MAX + 1];
    char letters[2 * ARGS_MAX + 4];
    size_t begin = 0;
    int value;

    if (first) {
        letters[begin++] = '+'; /* stop at the first word that is not an option */
    }
    letters[begin++] = ':'; /* getopt then returns a code of its own for a missing value */
    aliases_add(slots, &count, argc, argv);
    tables_make(slots, count, longs, letters + begin);
    optind = 0; /* glibc: start from the beginning, because the way of parsing may have changed */
    opterr = 0;
    while ((value = getopt_long(argc, argv, letters, longs, NULL)) != -1) {
        const struct slot *slot;

        if (value == 'h') {
            return ARGS_HELP;
        }
        if (value == '?' || value == ':') {
            option_refused(command, slots, count, value, argv);
            return ARGS_ERROR;
        }
        slot = slot_find(slots, count, value);
        if (slot->alias != NULL && slot->alias->value != NULL) {
            optarg = (char *)(uintptr_t)slot->alias->value;
        }
        if (slot->arg->kind == ARG_WAIT_MS && optarg == NULL) {
            optarg = duration_take(argc, argv);
        }
        if (slot_set(command, slot, optarg) != EXIT_OK) {
            return ARGS_ERROR;
        }
    }
    return ARGS_OK;
}

/* Takes the first operands as the values of --topic, if that is missing. Returns false after an error. */
static bool topics_take(const struct command *command, const struct slot *topic, int argc, char **argv)
{
    const void *target = topic->base + topic->arg->offset;
    bool several = begins(command->operands, "[TOPIC...]");
    bool missing = topic->arg->kind == ARG_LIST ? ((const struct arg_list *)target)->count == 0
                                                : *(const char *const *)target == NULL;

    for (; optind < argc && (missing || several); missing = false) {
        if (slot_set(command, topic, argv[optind++]) != EXIT_OK) {
            return false;
        }
    }
    return true;
}

enum args_result args_parse(struct cli *cli, const struct command *command, int argc, char **argv, void *target,
                            int *operands)
{
    bool plain_topic = begins(command->operands, "[TOPIC]") || begins(command->operands, "[TOPIC...]");
    struct slot slots[ARGS_MAX];
    const struct slot *topic;
    char *named = NULL;
    size_t count = 0;
    enum args_result result;

    slots_add(slots, &count, command->args, target);
    slots_add(slots, &count, command->confirm != NULL ? confirm_args : NULL, cli);
    slots_add(slots, &count, cli_args, cli);
    if (slot_named(slots, count, "output") == NULL) {
        slots_add(slots, &count, output_args[slot_find(slots, count, 'o') != NULL], cli);
    }
    topic = slot_named(slots, count, "topic");
    for (size_t i = 0; i < sizeof operand_args / sizeof operand_args[0] && command->operands != NULL; i++) {
        const char *name = operand_args[i][0].name;
        if (begins(command->name, name) && is_given(name, argc, argv) && slot_named(slots, count, name) == NULL) {
            slots_add(slots, &count, operand_args[i], &named);
        }
    }
    result = slots_parse(command, slots, count, argc, argv, false);
    if (result != ARGS_OK) {
        return result;
    }
    if (named != NULL) {
        argv[--optind] = named; /* the place of an option that was read */
    }
    if (plain_topic && topic != NULL && !topics_take(command, topic, argc, argv)) {
        return ARGS_ERROR;
    }
    if (optind < argc && (command->operands == NULL || strcmp(command->operands, "[TOPIC]") == 0)) {
        (void)cli_usage(command, "\"%s\" is an unexpected argument", argv[optind]);
        return ARGS_ERROR;
    }
    *operands = optind;
    return result;
}

enum args_result args_parse_first(struct cli *cli, int argc, char **argv, int *words)
{
    struct slot slots[ARGS_MAX];
    size_t count = 0;
    enum args_result result;

    slots_add(slots, &count, cli_args, cli);
    slots_add(slots, &count, output_args[0], cli);
    result = slots_parse(NULL, slots, count, argc, argv, true);
    *words = optind;
    return result;
}
