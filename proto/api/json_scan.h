/* Reads JSON without building a tree, for request bodies whose values are stored as they are. Jansson takes ten times
 * as long for that, and rounds or refuses large numbers.
 *
 * The scanner rewrites each value in place: without blanks, and with only the escapes that JSON requires. So the bytes
 * of a key, and with them its partition, do not depend on the client's JSON library. Pure; any thread. */
#ifndef CAIRN_API_JSON_SCAN_H
#define CAIRN_API_JSON_SCAN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define JSON_SCAN_DEPTH_MAX 1000

struct json_span {
    char *data; /* NULL: absent */
    size_t size;
};

struct json_scan {
    char *at;
    char *end;
    const char *error; /* static. Once it is set, all calls fail, and @at stays where the error is */
    bool first;        /* no item of the innermost open object or array has been read */
};

struct json_scan json_scan_begin(struct json_span text); /* skips a byte order mark */
char json_scan_peek(struct json_scan *s);                /* the next character that is no blank; 0 at the end */
/* Enter the object or array that begins with @bracket. False: something else comes next, and nothing was read. */
bool json_scan_enter(struct json_scan *s, char bracket);
/* Whether the open array or object has another item, whose value must be read next. @name is unquoted. */
bool json_scan_element(struct json_scan *s);
bool json_scan_member(struct json_scan *s, struct json_span *name);
struct json_span json_scan_value(struct json_scan *s); /* absent after an error */

/* For values of json_scan_value(). An absent one counts as null. */
bool json_span_is_null(struct json_span value);
bool json_span_integer(struct json_span value, int64_t *out); /* false: it is none, or has more than 18 digits */
/* Replace a string by its text, with a NUL after it. False: it is no string. */
bool json_span_unquote(struct json_span *value);
bool json_span_equals(struct json_span span, const char *text);

/* Finds the ends of concatenated JSON objects in a stream, before they are scanned. Zeroed to begin with. */
struct json_frames {
    size_t seen; /* bytes that need not be looked at again */
    uint32_t depth;
    bool in_string;
    bool escaped;
    char previous; /* the last character outside strings, apart from blanks */
};
/* Returns the offset after the next object or obvious syntax error, or 0 if more bytes are needed. */
size_t json_frames_next(struct json_frames *f, const char *text, size_t size);

#endif
