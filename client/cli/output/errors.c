#include "client/cli/output/errors.h"

#include <stdarg.h>

#include "client/cli/output/escape.h"

int cli_fail(const struct cairn_error *error)
{
    fprintf(stderr, "cairn: %s\n", escaped(error->text));
    switch (error->code) {
    case CAIRN_ERR_INVALID:
    case CAIRN_ERR_CONFIG:
        return EXIT_USAGE;
    case CAIRN_ERR_TIMEOUT:
    case CAIRN_ERR_LEADER_NOT_READY:
        return EXIT_UNREACHABLE;
    default:
        return EXIT_FAILED;
    }
}

int cli_usage(const struct command *command, const char *format, ...)
{
    const char *space = command != NULL ? " " : "";
    const char *name = command != NULL ? command->name : "";
    char text[2048];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    fprintf(stderr, "cairn%s%s: %s\nTry: cairn%s%s --help\n", space, name, escaped(text), space, name);
    return EXIT_USAGE;
}
