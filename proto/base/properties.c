/* The syntax is that of java.util.Properties.load(), and of the StreamTokenizer in Kafka's JaasConfig. */
#include "proto/base/properties.h"

#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/text.h"

#define FILE_MAX_BYTES (4u << 20)
#define BLANKS " \t\f"

/* ---- .properties ---- */

/* Copies the logical line at *@in to @out, and returns the end of the copy. Escapes other than those of line ends
 * stay. */
static char *join_lines(const char **in, char *out, unsigned *line)
{
    const char *at = *in;

    while (*at != '\0' && *at != '\n') {
        if (at[0] != '\\') {
            *out++ = *at++;
        } else if (at[1] == '\n') {
            at += 2;
            at += strspn(at, BLANKS);
            (*line)++;
        } else if (at[1] == '\0') {
            at++;
        } else {
            *out++ = *at++;
            *out++ = *at++;
        }
    }
    *out = '\0';
    *in = at;
    return out;
}

/* Consumes a \uXXXX. 0: there is none. */
static uint32_t take_code_unit(const char **in)
{
    char digits[5] = "";

    if (strncmp(*in, "\\u", 2) != 0 || strspn(*in + 2, "0123456789abcdefABCDEF") < 4) {
        return 0;
    }
    memcpy(digits, *in + 2, 4);
    *in += 6;
    return (uint32_t)strtoul(digits, NULL, 16);
}

/* Converts the \uXXXX at *@in, or a surrogate pair of them. NULL: it is malformed. */
static char *unescape_unicode(const char **in, char *out)
{
    static const uint8_t lead[] = {0, 0xc0, 0xe0, 0xf0};
    uint32_t code = take_code_unit(in);

    if ((code & 0xfc00) == 0xd800) {
        uint32_t low = take_code_unit(in);
        if ((low & 0xfc00) != 0xdc00) {
            return NULL;
        }
        code = 0x10000 + ((code & 0x3ff) << 10 | (low & 0x3ff));
    } else if (code == 0 || (code & 0xfc00) == 0xdc00) {
        return NULL;
    }
    size_t more = (size_t)(code >= 0x80) + (code >= 0x800) + (code >= 0x10000);
    *out++ = (char)(lead[more] | code >> (6 * more));
    while (more > 0) {
        more--;
        *out++ = (char)(0x80 | (code >> (6 * more) & 0x3f));
    }
    return out;
}

static char unescaped(char letter)
{
    switch (letter) {
    case 'f':
        return '\f';
    case 'n':
        return '\n';
    case 'r':
        return '\r';
    case 't':
        return '\t';
    default:
        return letter;
    }
}

/* In place. False: a \u is malformed. */
static bool unescape_all(char *text)
{
    const char *in = text;
    char *out = text;

    while (out != NULL && *in != '\0') {
        if (in[0] != '\\' || in[1] == '\0') {
            *out++ = *in++;
        } else if (in[1] == 'u') {
            out = unescape_unicode(&in, out);
        } else {
            *out++ = unescaped(in[1]);
            in += 2;
        }
    }
    if (out != NULL) {
        *out = '\0';
    }
    return out != NULL;
}

static bool split(char *line, struct property *out)
{
    char *end = line;
    char *value;

    while (*end != '\0' && strchr("=:" BLANKS, *end) == NULL) {
        end += end[0] == '\\' && end[1] != '\0' ? 2 : 1;
    }
    value = end + strspn(end, BLANKS);
    value += *value == '=' || *value == ':';
    *end = '\0';
    if (!unescape_all(line) || !unescape_all(value)) {
        return false;
    }
    out->key = line;
    out->value = text_trim(value);
    return true;
}

static int parse(const char *in, struct properties *p, char *errmsg)
{
    char *out = p->text;

    for (unsigned line = 1; *in != '\0'; line++) {
        in += strspn(in, BLANKS);
        if (*in == '#' || *in == '!') {
            in += strcspn(in, "\n");
        } else if (*in != '\n' && *in != '\0') {
            struct property *item = &p->items[p->count++];
            char *begin = out;

            item->line = line;
            out = join_lines(&in, out, &line) + 1;
            if (!split(begin, item)) {
                snprintf(
                    errmsg, ERRMSG_SIZE,
                    "line %u: \\u must be followed by the four hex digits of a character; write a backslash as \\\\",
                    item->line);
                return ERR_MALFORMED;
            }
        }
        in += *in == '\n';
    }
    return 0;
}

int properties_read(const char *path, struct properties *out, char *errmsg)
{
    size_t lines = 1;
    char *text;
    int rv;

    *out = (struct properties){0};
    rv = text_read_file(path, FILE_MAX_BYTES, &text, errmsg);
    if (rv != 0) {
        return rv;
    }
    for (const char *c = text; *c != '\0'; c++) {
        lines += *c == '\n';
    }
    out->size = strlen(text) + 1;
    out->text = malloc(out->size);
    out->items = calloc(lines, sizeof *out->items);
    if (out->text == NULL || out->items == NULL) {
        snprintf(errmsg, ERRMSG_SIZE, "%s", err_text(ERR_NOMEM));
        rv = ERR_NOMEM;
    } else {
        rv = parse(text, out, errmsg);
    }
    free(text);
    return rv;
}

void properties_close(struct properties *p)
{
    if (p->text != NULL) {
        explicit_bzero(p->text, p->size);
    }
    free(p->text);
    free(p->items);
}

const char *properties_take(struct properties *p, const char *key)
{
    const char *value = NULL;

    for (size_t i = 0; i < p->count; i++) {
        if (strcmp(p->items[i].key, key) == 0) {
            p->items[i].used = true;
            value = p->items[i].value;
        }
    }
    return value;
}

/* ---- JAAS ---- */

struct tokens {
    char *at;
    char pending; /* a '=' or ';' that was overwritten by the end of the word before it */
};

enum token { TOKEN_END, TOKEN_TEXT, TOKEN_EQUALS, TOKEN_UNCLOSED };

static char *skip_blanks_and_comments(char *at)
{
    for (;;) {
        at += strspn(at, BLANKS "\r\n");
        if (strncmp(at, "//", 2) == 0) {
            at += strcspn(at, "\n");
        } else if (strncmp(at, "/*", 2) == 0 && strstr(at + 2, "*/") != NULL) {
            at = strstr(at + 2, "*/") + 2;
        } else {
            return at;
        }
    }
}

static enum token next_quoted(struct tokens *t, const char **text)
{
    char quote = *t->at++;
    char *out = t->at;

    *text = out;
    while (*t->at != quote) {
        if (*t->at == '\0') {
            return TOKEN_UNCLOSED;
        }
        if (t->at[0] == '\\' && t->at[1] != '\0') {
            *out++ = unescaped(t->at[1]);
            t->at += 2;
        } else {
            *out++ = *t->at++;
        }
    }
    t->at++;
    *out = '\0';
    return TOKEN_TEXT;
}

static enum token next_token(struct tokens *t, const char **text)
{
    char c = t->pending;

    t->pending = '\0';
    if (c != '=' && c != ';') {
        t->at = skip_blanks_and_comments(t->at);
        c = *t->at;
        t->at += c == '=' || c == ';';
    }
    if (c == '\0' || c == ';') {
        return TOKEN_END;
    }
    if (c == '=') {
        return TOKEN_EQUALS;
    }
    if (c == '"' || c == '\'') {
        return next_quoted(t, text);
    }
    *text = t->at;
    t->at += strcspn(t->at, "=;\r\n" BLANKS);
    t->pending = *t->at;
    if (*t->at != '\0') {
        *t->at++ = '\0';
    }
    return TOKEN_TEXT;
}

const char *jaas_parse(char *line, struct jaas_login *out)
{
    static const char syntax[] = "it must have the form MODULE required username=\"...\" password=\"...\";";
    struct tokens t = {.at = line};
    const char *name = "";
    enum token token;

    *out = (struct jaas_login){0};
    if (next_token(&t, &out->module) != TOKEN_TEXT || next_token(&t, &name) != TOKEN_TEXT) {
        return syntax;
    }
    for (token = next_token(&t, &name); token == TOKEN_TEXT; token = next_token(&t, &name)) {
        const char *value = NULL;

        if (next_token(&t, &value) != TOKEN_EQUALS) {
            return syntax;
        }
        token = next_token(&t, &value);
        if (token != TOKEN_TEXT) {
            return token == TOKEN_UNCLOSED ? "a quote is not closed" : syntax;
        }
        if (out->n_options == JAAS_OPTIONS_MAX) {
            return "it has too many options";
        }
        out->options[out->n_options++] = (struct property){.key = name, .value = value};
    }
    return token == TOKEN_END ? NULL : syntax;
}
