#include "client/examples/common/program.h"

#include <ctype.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <time.h>

#include "client/examples/common/loop.h"

static struct setting *all_settings;
static const char *command_name = "";

static void say_list(const char *format, va_list arguments) __attribute__((format(printf, 1, 0)));
static void say_list(const char *format, va_list arguments)
{
    char line[1024];

    vsnprintf(line, sizeof line, format, arguments);
    fprintf(stderr, "%.3f %s: %s\n", (double)wall_ms() / 1000, command_name, line);
}

void say(const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    say_list(format, arguments);
    va_end(arguments);
}

void die(const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    say_list(format, arguments);
    va_end(arguments);
    _Exit(1);
}

void *must(void *pointer)
{
    if (pointer == NULL) {
        die("out of memory");
    }
    return pointer;
}

static void *must_allocate(size_t size)
{
    return must(malloc(size));
}

static int64_t clock_us(clockid_t id)
{
    struct timespec now;

    clock_gettime(id, &now);
    return (int64_t)now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

int64_t wall_ms(void)
{
    return clock_us(CLOCK_REALTIME) / 1000;
}

int64_t steady_us(void)
{
    return clock_us(CLOCK_MONOTONIC);
}

uint64_t random_bits(void)
{
    uint64_t bits;

    if (getrandom(&bits, sizeof bits, 0) != sizeof bits) {
        die("get random bytes: %m");
    }
    return bits;
}

bool same(const char *a, const char *b)
{
    return strcmp(a, b) == 0;
}

bool is_name(const char *text)
{
    size_t length = strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-.:");

    return length > 0 && length < NAME_SIZE && text[length] == '\0' && text[0] != '.'; /* names go into URLs */
}

const char *text_of(const json_t *object, const char *field)
{
    const char *text = json_string_value(json_object_get(object, field));

    return text != NULL ? text : "";
}

int64_t number_of(const json_t *object, const char *field)
{
    return json_integer_value(json_object_get(object, field));
}

const char *program_command(void)
{
    return command_name;
}

static struct setting *setting_find(const char *name)
{
    for (struct setting *s = all_settings; s->name != NULL; s++) {
        if (same(s->name, name)) {
            return s;
        }
    }
    fprintf(stderr, "There is no option --%s. Try --help.\n", name);
    _Exit(2);
}

const char *setting(const char *name)
{
    const struct setting *s = setting_find(name);

    if (s->value == NULL) {
        fprintf(stderr, "%s needs --%s=...: %s.\n", command_name, name, s->help);
        _Exit(2);
    }
    return s->value;
}

int64_t setting_number(const char *name)
{
    char *end;
    int64_t number = strtoll(setting(name), &end, 10);

    if (end == setting(name) || *end != '\0' || number < 0 || number > INT32_MAX) {
        fprintf(stderr, "--%s=%s: this must be a number from 0 to %d.\n", name, setting(name), INT32_MAX);
        _Exit(2);
    }
    return number;
}

static void read_environment(struct setting *s)
{
    char name[NAME_SIZE];

    snprintf(name, sizeof name, "CAIRN_%s", s->name);
    for (char *c = name; *c != '\0'; c++) {
        *c = *c == '-' ? '_' : (char)toupper(*c);
    }
    s->value = getenv(name) != NULL ? getenv(name) : s->value;
}

static int usage(const char *program, const struct command *commands, const char *argument)
{
    FILE *out = same(argument, "--help") ? stdout : stderr;

    fprintf(out, "Usage: %s COMMAND [--OPTION=VALUE]...\n\nCommands:\n", program);
    for (const struct command *c = commands; c->name != NULL; c++) {
        fprintf(out, "  %-16s %s\n", c->name, c->help);
    }
    fprintf(out, "\nOptions, with their defaults in parentheses:\n");
    for (const struct setting *s = all_settings; s->name != NULL; s++) {
        fprintf(out, "  --%-14s %s (%s)\n", s->name, s->help, s->value != NULL && *s->value ? s->value : "none");
    }
    return out == stdout ? 0 : 2;
}

int program_run(char **argv, const struct command *commands, struct setting *settings)
{
    const struct command *command = commands;

    all_settings = settings;
    command_name = argv[1] != NULL ? argv[1] : "";
    while (command->name != NULL && !same(command->name, command_name)) {
        command++;
    }
    if (command->name == NULL) {
        return usage(argv[0], commands, command_name);
    }
    for (char **argument = argv + 2; *argument != NULL; argument++) {
        if (strncmp(*argument, "--", 2) != 0 || strchr(*argument, '=') == NULL) {
            return usage(argv[0], commands, *argument);
        }
    }
    for (struct setting *s = settings; s->name != NULL; s++) {
        read_environment(s);
    }
    for (char **argument = argv + 2; *argument != NULL; argument++) {
        char *name = must(strndup(*argument + 2, strcspn(*argument + 2, "=")));

        setting_find(name)->value = strchr(*argument, '=') + 1;
        free(name);
    }
    signal(SIGPIPE, SIG_IGN);
    json_set_alloc_funcs(must_allocate, free); /* so no call of jansson fails for lack of memory */
    loop_init();
    command->start();
    loop_run();
    return 0;
}
