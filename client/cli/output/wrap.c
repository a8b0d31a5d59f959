#include "client/cli/output/wrap.h"

#include <locale.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/param.h>
#include <unistd.h>
#include <wchar.h>

#include "proto/base/utf8.h"

#define SCREEN_COLUMNS_MIN 20
#define HANGING_INDENT 4

size_t screen_columns(void)
{
    struct winsize size;

    if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0 || size.ws_col == 0) {
        return 0;
    }
    return MAX(size.ws_col, SCREEN_COLUMNS_MIN);
}

/* The output is UTF-8 in any locale. An unknown character counts as wide, so that the line fits in either case. */
static size_t width_of(uint32_t code)
{
    static locale_t utf8;

    if (utf8 == NULL) {
        utf8 = newlocale(LC_CTYPE_MASK, "C.UTF-8", NULL);
    }
    locale_t before = uselocale(utf8);
    int width = wcwidth((wchar_t)code);
    (void)uselocale(before);
    return width < 0 ? 2 : (size_t)width;
}

size_t screen_char(const char *text, size_t *columns)
{
    uint32_t code = 0;

    if (text[0] == '\033' && text[1] == '[') {
        *columns = 0;
        return strnlen(text, strlen("\033[m") + strspn(text + 2, "0123456789;"));
    }
    size_t size = utf8_decode((const uint8_t *)text, strnlen(text, 4), &code);
    *columns = size > 1 ? width_of(code) : 1;
    return MAX(size, 1);
}

size_t screen_width(const char *text, size_t size)
{
    size_t width = 0;

    for (size_t at = 0, columns = 0; at < size; width += columns) {
        at += screen_char(text + at, &columns);
    }
    return width;
}

size_t wrap_point(const char *text, size_t columns)
{
    size_t point = 0;
    size_t used = 0;
    size_t at = 0;

    while (text[at] != '\0') {
        size_t width;
        size_t size = screen_char(text + at, &width);

        if (at > 0 && text[at - 1] != ' ' && (text[at] == ' ' || text[at - 1] == ',')) {
            point = at;
        }
        used += width;
        if (used > columns && at > 0) {
            return point > 0 ? point : at;
        }
        at += size;
    }
    return at;
}

/* The start of the command that continues at @point of @line, or NULL. Punctuation after a word ends a command. */
static const char *command_at(const char *line, const char *point)
{
    const char *command = NULL;

    for (const char *at = line; at < point; at++) {
        if ((at == line || at[-1] == ' ') && strncmp(at + (*at == '"'), "cairn ", strlen("cairn ")) == 0) {
            command = at;
        } else if ((strchr(";,.:)\"", at[0]) != NULL && at[1] == ' ') || strncmp(at, " (", 2) == 0) {
            command = NULL;
        }
    }
    return command;
}

void wrap_line(FILE *out, const char *line, size_t columns)
{
    size_t hanging = MIN(strspn(line, " ") + HANGING_INDENT, columns / 2);
    const char *rest = line;
    size_t indent = 0;

    for (size_t size = wrap_point(rest, columns); rest[size] != '\0'; size = wrap_point(rest, columns - indent)) {
        const char *command = command_at(line, rest + size);
        const char *continuation = "";
        size_t next_indent = hanging;

        if (command != NULL && command > rest + strspn(rest, " ")) {
            size = (size_t)(command - rest) - 1; /* it may fit on a line of its own */
        } else if (command != NULL) {
            /* A shell must not run the first half, which may lack an option such as --dry-run. */
            size = wrap_point(rest, columns - indent - strlen(" \\"));
            continuation = " \\";
            if (rest[size] != ' ') {
                continuation = "\\";
                next_indent = 0;
            }
        }
        indent = next_indent;
        (void)fprintf(out, "%.*s%s\n%*s", (int)size, rest, continuation, (int)indent, "");
        rest += size + strspn(rest + size, " ");
    }
    (void)fputs(rest, out);
}
