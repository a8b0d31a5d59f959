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

/* Scripts pass names on to other commands, so they get the invisible characters as they are. */
static bool is_harmless(uint32_t code)
{
    return !utf8_is_control(code) && !(utf8_is_invisible(code) && isatty(STDOUT_FILENO));
}

static bool is_among(const char *set, uint8_t byte)
{
    return byte != '\0' && strchr(set, byte) != NULL;
}

static void escape(const uint8_t *text, size_t size, const char *allowed, char *out)
{
    static const char named[] = "\n\r\t";

    for (const uint8_t *end = text + size; text < end;) {
        uint32_t code = 0;
        size_t length = utf8_decode(text, (size_t)(end - text), &code);

        if (length > 0 && (is_harmless(code) || is_among(allowed, *text))) {
            out = mempcpy(out, text, length);
        } else if (length > 1) {
            char piece[UTF8_ESCAPE_SIZE];
            out = mempcpy(out, piece, utf8_escape(code, piece));
        } else if (is_among(named, *text)) {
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
    escape((const uint8_t *)text, strlen(text), allowed, copy->text);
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
    return isatty(STDOUT_FILENO) ? escaped_except(text, ESCAPE_DOCUMENT) : text;
}

const char *escaped_json(const char *text)
{
    return isatty(STDOUT_FILENO) ? escaped_except(text, ESCAPE_JSON) : text;
}

void escape_write(FILE *out, const void *bytes, size_t size, const char *allowed)
{
    char *text = malloc(ESCAPE_BYTES_MAX * size + 1);

    if (text != NULL) {
        escape(bytes, size, allowed, text);
    }
    (void)fputs(text != NULL ? text : "?", out);
    free(text);
}
