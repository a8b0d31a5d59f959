#include "client/cli/output/escape.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "proto/base/utf8.h"

#define ESCAPE_BYTES_MAX 4 /* for one byte */

/* Few names need a copy, so the copies are kept until the command ends. */
static struct copy {
    struct copy *next;
    char text[];
} *copies;

/* Returns the length of the character at @text, or 0 if it is invalid. */
static size_t decode(const uint8_t *text, unsigned *code)
{
    size_t length = 1 + (text[0] >= 0xc0) + (text[0] >= 0xe0) + (text[0] >= 0xf0);

    if (!utf8_is_valid(text, strnlen((const char *)text, length))) {
        return 0;
    }
    *code = length == 1 ? text[0] : text[0] & (0x7fU >> length);
    for (size_t i = 1; i < length; i++) {
        *code = *code << 6 | (text[i] & 0x3fU);
    }
    return length;
}

static bool is_harmless(unsigned code)
{
    bool control = code < ' ' || (code >= 0x7f && code <= 0x9f);
    bool rearranges = (code >= 0x2028 && code <= 0x202e) || (code >= 0x2066 && code <= 0x2069);

    return !control && !rearranges;
}

static void escape(const uint8_t *text, const char *allowed, char *out)
{
    static const char named[] = "\n\r\t";

    while (*text != '\0') {
        unsigned code = 0;
        size_t length = decode(text, &code);

        if (length > 0 && (is_harmless(code) || strchr(allowed, *text) != NULL)) {
            out = mempcpy(out, text, length);
        } else if (length > 1) {
            out += sprintf(out, "\\u%04x", code);
        } else if (strchr(named, *text) != NULL) {
            out += sprintf(out, "\\%c", "nrt"[strchr(named, *text) - named]);
        } else {
            out += sprintf(out, "\\x%02x", *text);
        }
        text += length > 0 ? length : 1;
    }
    *out = '\0';
}

/* The control characters in @allowed are copied unchanged. */
static const char *escaped_except(const char *text, const char *allowed)
{
    struct copy *copy = malloc(sizeof *copy + ESCAPE_BYTES_MAX * strlen(text) + 1);

    if (copy == NULL) {
        return "?";
    }
    escape((const uint8_t *)text, allowed, copy->text);
    if (strcmp(copy->text, text) == 0) {
        free(copy);
        return text;
    }
    copy->next = copies;
    copies = copy;
    return copy->text;
}

const char *escaped(const char *text)
{
    return escaped_except(text, "");
}

const char *escaped_document(const char *text)
{
    return isatty(STDOUT_FILENO) ? escaped_except(text, "\n\t") : text;
}
