#include "proto/api/json_scan.h"

#include <ctype.h>
#include <endian.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/utf8.h"

#define BYTES(c) (UINT64_C(0x0101010101010101) * (c))

static const char escape_letters[] = "\"\\bfnrt/";
static const char escaped_bytes[] = "\"\\\b\f\n\r\t/";

/* Returns NULL, which is how the copying functions fail. Otherwise they return the end of their output, which is never
 * beyond s->at. */
static char *fail(struct json_scan *s, const char *error)
{
    if (s->error == NULL) {
        s->error = s->at < s->end ? error : "the text ends too early";
    }
    return NULL;
}

static bool is_blank(char c)
{
    return c == ' ' || c == '\n' || c == '\r' || c == '\t';
}

struct json_scan json_scan_begin(struct json_span text)
{
    size_t mark = text.size >= 3 && memcmp(text.data, "\xef\xbb\xbf", 3) == 0 ? 3 : 0;

    return (struct json_scan){.at = text.data + mark, .end = text.data + text.size};
}

static inline char peek(struct json_scan *s)
{
    char *at = s->at;

    while (at < s->end && *at <= ' ' && is_blank(*at)) {
        at++;
    }
    s->at = at;
    return (char)(at < s->end ? *at : 0);
}

char json_scan_peek(struct json_scan *s)
{
    return (char)(s->error == NULL ? peek(s) : 0);
}

static inline bool take(struct json_scan *s, char c)
{
    bool found = peek(s) == c;

    s->at += found;
    return found;
}

/* ---- strings ---- */

/* The UTF-16 code unit of a \uXXXX at @at, or -1. */
static int code_unit(const char *at, const char *end)
{
    char digits[5] = "";

    if (end - at < 6 || at[0] != '\\' || at[1] != 'u') {
        return -1;
    }
    memcpy(digits, at + 2, 4);
    return strspn(digits, "0123456789abcdefABCDEF") == 4 ? (int)strtol(digits, NULL, 16) : -1;
}

static char *put_character(char *out, unsigned code)
{
    static const uint8_t leads[] = {0, 0xc0, 0xe0, 0xf0};
    const char *named = code < 0x80 ? memchr(escaped_bytes, (int)code, sizeof escaped_bytes - sizeof "/") : NULL;
    int more = (code >= 0x80) + (code >= 0x800) + (code >= 0x10000);

    if (named != NULL) {
        *out++ = '\\';
        *out++ = escape_letters[named - escaped_bytes];
    } else if (code < 0x20 || (code >= 0xd800 && code < 0xe000)) { /* UTF-8 has no half of a surrogate pair */
        *out++ = '\\';
        *out++ = 'u';
        for (int shift = 12; shift >= 0; shift -= 4) {
            *out++ = "0123456789ABCDEF"[code >> shift & 15];
        }
    } else {
        *out++ = (char)(leads[more] | code >> 6 * more);
        while (more-- > 0) {
            *out++ = (char)(0x80 | (code >> 6 * more & 63));
        }
    }
    return out;
}

static char *copy_escape(struct json_scan *s, char *out)
{
    const char *named = s->end - s->at > 1 ? memchr(escape_letters, s->at[1], sizeof escape_letters - 1) : NULL;
    int code = named != NULL ? escaped_bytes[named - escape_letters] : code_unit(s->at, s->end);

    if (code < 0) {
        return fail(s, "a string has an invalid escape");
    }
    s->at += named != NULL ? 2 : 6;
    int low = code >= 0xd800 && code < 0xdc00 ? code_unit(s->at, s->end) : -1;
    if (low >= 0xdc00 && low < 0xe000) {
        code = 0x10000 + ((code - 0xd800) << 10) + (low - 0xdc00);
        s->at += 6;
    }
    return put_character(out, (unsigned)code);
}

/* Copy ASCII up to a quote, a backslash or a control character, eight bytes at a time. */
static inline char *copy_plain(struct json_scan *s, char *out)
{
    const char *end = s->end;
    char *at = s->at;
    size_t plain = 8;

    while (plain == 8 && end - at >= 8) {
        uint64_t word = 0;
        memcpy(&word, at, 8);
        uint64_t x = le64toh(word);
        uint64_t special =
            (x | (x - BYTES(' ')) | ((x ^ BYTES('"')) - BYTES(1)) | ((x ^ BYTES('\\')) - BYTES(1))) & BYTES(0x80);

        plain = special != 0 ? (size_t)__builtin_ctzll(special) / 8 : 8;
        if (plain < 8 && at > out && at - out < 8) {
            break; /* the whole word would overwrite bytes that are still unread */
        }
        memcpy(out, &word, 8);
        at += plain;
        out += plain;
    }
    while (at < end && (int8_t)*at >= ' ' && *at != '"' && *at != '\\') {
        *out++ = *at++;
    }
    s->at = at;
    return out;
}

static char *copy_non_ascii(struct json_scan *s, char *out)
{
    size_t size = 0;

    while (s->at + size < s->end && (int8_t)s->at[size] < 0) {
        size++;
    }
    if (!utf8_is_valid((const uint8_t *)s->at, size)) {
        return fail(s, "a string is not UTF-8");
    }
    memmove(out, s->at, size);
    s->at += size;
    return out + size;
}

static char *copy_string(struct json_scan *s, char *out)
{
    *out++ = *s->at++;
    while (out != NULL) {
        out = copy_plain(s, out);
        if (s->at == s->end || (uint8_t)*s->at < ' ') {
            return fail(s, "a string contains a line break or another control character");
        }
        if (*s->at == '"') {
            *out++ = *s->at++;
            break;
        }
        out = *s->at == '\\' ? copy_escape(s, out) : copy_non_ascii(s, out);
    }
    return out;
}

/* ---- other values ---- */

static bool skip_one_of(struct json_scan *s, char a, char b)
{
    bool found = s->at < s->end && (*s->at == a || *s->at == b);

    s->at += found;
    return found;
}

static bool skip_digits(struct json_scan *s)
{
    const char *begin = s->at;

    while (s->at < s->end && *s->at >= '0' && *s->at <= '9') {
        s->at++;
    }
    return s->at > begin;
}

static bool skip_number(struct json_scan *s)
{
    skip_one_of(s, '-', '-');
    if ((!skip_one_of(s, '0', '0') && !skip_digits(s)) || (skip_one_of(s, '.', '.') && !skip_digits(s))) {
        return false;
    }
    if (!skip_one_of(s, 'e', 'E')) {
        return true;
    }
    skip_one_of(s, '+', '-');
    return skip_digits(s);
}

static bool skip_word(struct json_scan *s, const char *word)
{
    bool found = (size_t)(s->end - s->at) >= strlen(word) && memcmp(s->at, word, strlen(word)) == 0;

    s->at += found ? strlen(word) : 0;
    return found;
}

static char *copy_scalar(struct json_scan *s, char *out)
{
    const char *begin = s->at;

    if (!skip_word(s, "null") && !skip_word(s, "true") && !skip_word(s, "false") && !skip_number(s)) {
        return fail(s, "a value is expected");
    }
    while (begin < s->at) {
        *out++ = *begin++;
    }
    return out;
}

static inline char *copy_name(struct json_scan *s, char *out)
{
    out = peek(s) == '"' ? copy_string(s, out) : fail(s, "a name in double quotes is expected");
    if (out == NULL || !take(s, ':')) {
        return fail(s, "':' is expected");
    }
    *out++ = ':';
    return out;
}

/* NOLINTNEXTLINE(misc-no-recursion): the depth is limited */
static char *copy_value(struct json_scan *s, char *out, unsigned depth)
{
    char first = peek(s);
    char last = first == '{' ? '}' : ']';

    if (first != '{' && first != '[') {
        return first == '"' ? copy_string(s, out) : copy_scalar(s, out);
    }
    if (depth == JSON_SCAN_DEPTH_MAX) {
        return fail(s, "values are nested too deeply");
    }
    *out++ = *s->at++;
    for (bool any = false; !take(s, last); any = true) {
        if (any && !take(s, ',')) {
            return fail(s, "',' or a closing bracket is expected");
        }
        if (any) {
            *out++ = ',';
        }
        out = first == '{' ? copy_name(s, out) : out;
        out = out != NULL ? copy_value(s, out, depth + 1) : NULL;
        if (out == NULL) {
            return NULL;
        }
    }
    *out++ = last;
    return out;
}

struct json_span json_scan_value(struct json_scan *s)
{
    json_scan_peek(s);
    char *begin = s->at;
    const char *end = s->error == NULL ? copy_value(s, begin, 0) : NULL;

    return end != NULL ? (struct json_span){begin, (size_t)(end - begin)} : (struct json_span){0};
}

bool json_scan_enter(struct json_scan *s, char bracket)
{
    s->first = s->error == NULL && take(s, bracket);
    return s->first;
}

static bool has_item(struct json_scan *s, char last)
{
    bool first = s->first;

    s->first = false;
    if (s->error != NULL || take(s, last)) {
        return false;
    }
    if (!first && !take(s, ',')) {
        fail(s, "',' or a closing bracket is expected");
    }
    return s->error == NULL;
}

bool json_scan_element(struct json_scan *s)
{
    return has_item(s, ']');
}

bool json_scan_member(struct json_scan *s, struct json_span *name)
{
    if (!has_item(s, '}')) {
        return false;
    }
    name->data = s->at;
    const char *end = copy_name(s, name->data);
    name->size = end != NULL ? (size_t)(end - name->data) - strlen(":") : 0;
    return end != NULL && json_span_unquote(name);
}

/* ---- spans ---- */

bool json_span_is_null(struct json_span value)
{
    return value.data == NULL || value.data[0] == 'n';
}

bool json_span_integer(struct json_span value, int64_t *out)
{
    size_t sign = value.size > 0 && value.data[0] == '-';

    *out = 0;
    for (size_t i = sign; i < value.size; i++) {
        if (!isdigit((uint8_t)value.data[i]) || i - sign == 18) {
            return false;
        }
        *out = *out * 10 + (sign ? -1 : 1) * (value.data[i] - '0');
    }
    return value.size > sign;
}

bool json_span_unquote(struct json_span *value)
{
    if (value->data == NULL || value->data[0] != '"') {
        return false;
    }
    char *end = value->data + value->size - 1;
    char *out = memchr(value->data, '\\', value->size);

    out = out != NULL ? out : end;
    for (const char *at = out; at < end; out++) {
        int code = code_unit(at, end);

        if (code >= 0) {
            *out = (char)(code < 0x20 ? code : '?'); /* Java also writes half a surrogate pair as '?' */
            at += 6;
        } else if (*at == '\\') {
            *out = escaped_bytes[strchr(escape_letters, at[1]) - escape_letters];
            at += 2;
        } else {
            *out = *at++;
        }
    }
    *out = '\0';
    value->data++;
    value->size = (size_t)(out - value->data);
    return true;
}

bool json_span_equals(struct json_span span, const char *text)
{
    return span.size == strlen(text) && memcmp(span.data, text, span.size) == 0;
}

/* After a lost brace or quote, an object would never end. But the next one does not fit into it. */
static bool may_follow(char previous, char c)
{
    if (previous == '"') {
        return c == ':' || c == ',' || c == '}' || c == ']';
    }
    return c != '{' || previous == ':' || previous == ',' || previous == '[';
}

size_t json_frames_next(struct json_frames *f, const char *text, size_t size)
{
    while (f->seen < size) {
        char c = text[f->seen++];

        if (f->in_string) {
            f->in_string = f->escaped || c != '"';
            f->escaped = !f->escaped && c == '\\';
            if ((uint8_t)c < ' ') {
                return f->seen;
            }
            continue;
        }
        if (is_blank(c) || (f->depth == 0 && (int8_t)c < 0)) {
            continue;
        }
        if (f->depth > 0 ? !may_follow(f->previous, c) : c != '{') {
            return f->seen;
        }
        f->previous = c;
        f->in_string = c == '"';
        f->depth += c == '{';
        f->depth -= c == '}';
        if (f->depth == 0) {
            return f->seen;
        }
    }
    return 0;
}
