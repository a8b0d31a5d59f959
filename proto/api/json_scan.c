#include "proto/api/json_scan.h"

#include <ctype.h>
#include <endian.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/utf8.h"

#define BYTES(c) (UINT64_C(0x0101010101010101) * (c))

static const char escape_letters[] = "\"\\bfnrt/";
static const char escaped_bytes[] = "\"\\\b\f\n\r\t/";

/* A value that is being rewritten. Bytes that need no change are only read, and are moved together when a blank or an
 * escape follows. So compact JSON is not written at all. */
struct rewrite {
    char *at;
    const char *end;
    char *kept; /* [kept, at) has been read and belongs at @out, which is never beyond @kept */
    char *out;
};

static void fail(struct json_scan *s, const char *error)
{
    if (s->error == NULL) {
        s->error = s->at < s->end ? error : "the text ends too early";
    }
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

static inline void move_kept(struct rewrite *w)
{
    size_t size = (size_t)(w->at - w->kept);

    if (w->out != w->kept) {
        memmove(w->out, w->kept, size);
    }
    w->out += size;
    w->kept = w->at;
}

/* Drop blanks, and return the next character; 0 at the end. */
static inline char drop_blanks(struct rewrite *w)
{
    if (w->at < w->end && *w->at > ' ') {
        return *w->at;
    }
    move_kept(w);
    while (w->at < w->end && is_blank(*w->at)) {
        w->at++;
    }
    w->kept = w->at;
    return (char)(w->at < w->end ? *w->at : 0);
}

/* ---- strings. The functions named read_ return an error's text, or NULL ---- */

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

static inline const char *read_escape(struct rewrite *w)
{
    const char *named = w->end - w->at > 1 ? memchr(escape_letters, w->at[1], sizeof escape_letters - 1) : NULL;
    int code = named != NULL ? escaped_bytes[named - escape_letters] : code_unit(w->at, w->end);

    if (code < 0) {
        return "a string has an invalid escape";
    }
    move_kept(w);
    w->at += named != NULL ? 2 : 6;
    int low = code >= 0xd800 && code < 0xdc00 ? code_unit(w->at, w->end) : -1;
    if (low >= 0xdc00 && low < 0xe000) {
        code = 0x10000 + ((code - 0xd800) << 10) + (low - 0xdc00);
        w->at += 6;
    }
    w->kept = w->at;
    w->out = put_character(w->out, (unsigned)code);
    return NULL;
}

/* Skip ASCII up to a quote, a backslash or a control character, eight bytes at a time. */
static inline char *skip_plain(char *at, const char *end)
{
    for (; end - at >= 8; at += 8) {
        uint64_t word = 0;
        memcpy(&word, at, 8);
        uint64_t x = le64toh(word);
        uint64_t special =
            (x | (x - BYTES(' ')) | ((x ^ BYTES('"')) - BYTES(1)) | ((x ^ BYTES('\\')) - BYTES(1))) & BYTES(0x80);

        if (special != 0) {
            return at + __builtin_ctzll(special) / 8;
        }
    }
    while (at < end && (int8_t)*at >= ' ' && *at != '"' && *at != '\\') {
        at++;
    }
    return at;
}

static inline const char *read_non_ascii(struct rewrite *w)
{
    size_t size = 0;

    while (w->at + size < w->end && (int8_t)w->at[size] < 0) {
        size++;
    }
    if (!utf8_is_valid((const uint8_t *)w->at, size)) {
        return "a string is not UTF-8";
    }
    w->at += size;
    return NULL;
}

static inline const char *read_string(struct rewrite *w)
{
    const char *error = NULL;

    w->at++;
    while (error == NULL) {
        w->at = skip_plain(w->at, w->end);
        if (w->at == w->end || (uint8_t)*w->at < ' ') {
            return "a string contains a line break or another control character";
        }
        if (*w->at == '"') {
            w->at++;
            break;
        }
        error = *w->at == '\\' ? read_escape(w) : read_non_ascii(w);
    }
    return error;
}

/* ---- other values ---- */

static inline bool skip_one_of(struct rewrite *w, char a, char b)
{
    bool found = w->at < w->end && (*w->at == a || *w->at == b);

    w->at += found;
    return found;
}

static inline bool skip_digits(struct rewrite *w)
{
    const char *begin = w->at;

    while (w->at < w->end && *w->at >= '0' && *w->at <= '9') {
        w->at++;
    }
    return w->at > begin;
}

static inline bool skip_number(struct rewrite *w)
{
    skip_one_of(w, '-', '-');
    if ((!skip_one_of(w, '0', '0') && !skip_digits(w)) || (skip_one_of(w, '.', '.') && !skip_digits(w))) {
        return false;
    }
    if (!skip_one_of(w, 'e', 'E')) {
        return true;
    }
    skip_one_of(w, '+', '-');
    return skip_digits(w);
}

static inline bool skip_word(struct rewrite *w, const char *word)
{
    bool found = (size_t)(w->end - w->at) >= strlen(word) && memcmp(w->at, word, strlen(word)) == 0;

    w->at += found ? strlen(word) : 0;
    return found;
}

static inline const char *read_scalar(struct rewrite *w)
{
    bool found = skip_word(w, "null") || skip_word(w, "true") || skip_word(w, "false") || skip_number(w);

    return found ? NULL : "a value is expected";
}

/* A member's name and its colon. */
static inline const char *read_name(struct rewrite *w)
{
    const char *error = drop_blanks(w) == '"' ? read_string(w) : "a name in double quotes is expected";

    if (error != NULL) {
        return error;
    }
    if (drop_blanks(w) != ':') {
        return "':' is expected";
    }
    w->at++;
    return NULL;
}

/* After an item: closes the objects and arrays that end there, and reads the comma before the next item. */
static inline const char *read_separator(struct rewrite *w, const char *closers, unsigned *depth)
{
    while (*depth > 0) {
        char c = drop_blanks(w);

        if (c != ',' && c != closers[*depth - 1]) {
            return "',' or a closing bracket is expected";
        }
        w->at++;
        if (c == ',') {
            break;
        }
        (*depth)--;
    }
    return NULL;
}

/* Without recursion, so that @w can stay in registers. */
static inline const char *read_value(struct rewrite *w)
{
    char closers[JSON_SCAN_DEPTH_MAX];
    unsigned depth = 0;
    const char *error = NULL;

    do {
        char first = drop_blanks(w);
        bool has_ended = true;

        if (first == '"') {
            error = read_string(w);
        } else if (first != '{' && first != '[') {
            error = read_scalar(w);
        } else if (depth == JSON_SCAN_DEPTH_MAX) {
            error = "values are nested too deeply";
        } else {
            closers[depth++] = first == '{' ? '}' : ']';
            w->at++;
            has_ended = drop_blanks(w) == closers[depth - 1];
        }
        if (error == NULL && has_ended) {
            error = read_separator(w, closers, &depth);
        }
        if (error == NULL && depth > 0 && closers[depth - 1] == '}') {
            error = read_name(w);
        }
    } while (error == NULL && depth > 0);
    return error;
}

/* Returns the bytes that @w has written, from @s->at on. */
static inline struct json_span end_rewrite(struct json_scan *s, struct rewrite *w, const char *error)
{
    char *begin = s->at;

    s->at = w->at;
    if (error != NULL) {
        fail(s, error);
        return (struct json_span){0};
    }
    move_kept(w);
    return (struct json_span){begin, (size_t)(w->out - begin)};
}

__attribute__((flatten)) struct json_span json_scan_value(struct json_scan *s)
{
    json_scan_peek(s);
    struct rewrite w = {.at = s->at, .end = s->end, .kept = s->at, .out = s->at};

    return end_rewrite(s, &w, s->error == NULL ? read_value(&w) : s->error);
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

__attribute__((flatten)) bool json_scan_member(struct json_scan *s, struct json_span *name)
{
    if (!has_item(s, '}')) {
        return false;
    }
    struct rewrite w = {.at = s->at, .end = s->end, .kept = s->at, .out = s->at};

    *name = end_rewrite(s, &w, read_name(&w));
    name->size -= name->data != NULL ? strlen(":") : 0;
    return json_span_unquote(name);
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
