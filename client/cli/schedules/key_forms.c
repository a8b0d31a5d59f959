#include "client/cli/schedules/key_forms.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/records/coded.h"
#include "client/cli/schemas/registry.h"
#include "proto/api/json_scan.h"
#include "proto/base/base64.h"
#include "proto/base/units.h"
#include "proto/base/utf8.h"
#include "proto/schema/json_printer.h"

int key_args_check(const struct command *command, const struct key_args *a, char **keys, int count)
{
    if (key_format_named(a->format) == KEY_FORMATS) {
        return cli_usage(
            command, "--key-format: \"%s\" is not allowed, only text, json, int, long, uuid, hex or base64", a->format);
    }
    if (a->format != NULL && a->schema != NULL) {
        return cli_usage(command, "give either --key-format or --key-schema");
    }
    for (int i = 0; i < count; i++) {
        if (keys[i][0] == '\0') {
            return cli_usage(command, "a key cannot be empty");
        }
    }
    return EXIT_OK;
}

static void *allocated(void *memory)
{
    if (memory == NULL) {
        (void)fprintf(stderr, "cairn: out of memory\n");
        exit(EXIT_FAILED);
    }
    return memory;
}

static bool has(const struct key_list *list, const void *bytes, size_t size)
{
    for (size_t i = 0; i < list->n; i++) {
        if (list->items[i].len == size && memcmp(list->items[i].data, bytes, size) == 0) {
            return true;
        }
    }
    return false;
}

/* The copy is followed by a NUL. */
static void add(struct key_list *list, const void *bytes, size_t size)
{
    if (!has(list, bytes, size)) {
        list->items = allocated(realloc(list->items, (list->n + 1) * sizeof *list->items));
        list->items[list->n++] = (ProtobufCBinaryData){size, memcpy(allocated(calloc(size + 1, 1)), bytes, size)};
    }
}

static void list_free(struct key_list *list)
{
    for (size_t i = 0; i < list->n; i++) {
        free(list->items[i].data);
    }
    free(list->items);
    *list = (struct key_list){0};
}

void key_forms_close(struct key_forms *key)
{
    list_free(&key->exact);
    list_free(&key->similar);
}

/* Kafka's UUIDSerializer writes the text in lower case. Others write it in upper case, or its 16 bytes. */
static void add_parsed(struct key_forms *key, enum key_format format)
{
    size_t length = strlen(key->text);
    uint8_t *bytes = allocated(malloc(length + sizeof(int64_t)));
    size_t size;

    bool is_valid = key_format_parse(format, key->text, bytes, &size);
    if (is_valid && format == KEY_UUID) {
        char spelling[KEY_SHOWN_SIZE(0)];
        for (int is_upper = 0; is_upper < 2; is_upper++) {
            for (size_t i = 0; i < length; i++) {
                spelling[i] = (char)(is_upper ? toupper : tolower)(key->text[i]);
            }
            add(&key->exact, spelling, length);
        }
        add(&key->exact, key->text, length);
    }
    if (is_valid) {
        add(&key->exact, bytes, size);
    }
    free(bytes);
}

void key_forms_add(struct key_forms *key, const void *bytes, size_t size)
{
    add(&key->exact, bytes, size);
}

/* ---- JSON ---- */

/* How JSON libraries write the same value. None of them changes a number. */
static const struct style {
    unsigned escapes_from; /* the lowest code point that is escaped without need */
    bool lower_case;       /* of the digits in \u escapes */
    bool blanks;           /* after commas and colons */
} styles[] = {
    {0x110000, false, false}, /* the HTTP APIs */
    {0x110000, true, false},  /* JavaScript, and Python without ensure_ascii */
    {0x110000, true, true},   /* the same with Python's default separators */
    {0x10000, false, false},  /* Jackson */
    {0x7f, true, false},      /* Python */
    {0x7f, true, true},       /* the same with its default separators */
};

/* Writes the character at @text, which is valid UTF-8. Returns its length. */
static size_t write_character(FILE *out, const struct style *style, const uint8_t *text)
{
    size_t length = 1 + (text[0] >= 0xc0) + (text[0] >= 0xe0) + (text[0] >= 0xf0);
    unsigned code = length == 1 ? text[0] : text[0] & (0x7fU >> length);

    for (size_t i = 1; i < length; i++) {
        code = code << 6 | (text[i] & 0x3fU);
    }
    if (code < style->escapes_from) {
        (void)fwrite(text, 1, length, out);
        return length;
    }
    if (code >= 0x10000) {
        (void)fprintf(out, style->lower_case ? "\\u%04x" : "\\u%04X", 0xd800 | (code - 0x10000) >> 10);
        code = 0xdc00 | (code & 0x3ff);
    }
    (void)fprintf(out, style->lower_case ? "\\u%04x" : "\\u%04X", code);
    return length;
}

/* @compact is valid JSON without blanks. */
static void add_in_style(struct key_list *list, const char *compact, const struct style *style)
{
    char *text = NULL;
    size_t size = 0;
    FILE *out = allocated(open_memstream(&text, &size));
    bool in_string = false;

    for (const uint8_t *at = (const uint8_t *)compact; *at != '\0';) {
        if (*at == '\\') {
            size_t length = at[1] == 'u' ? sizeof "\\u0000" - 1 : 2;

            for (size_t i = 0; i < length; i++) {
                (void)putc(i < 2 ? at[i] : (style->lower_case ? tolower : toupper)(at[i]), out);
            }
            at += length;
        } else if (style->blanks && !in_string && (*at == ',' || *at == ':')) {
            (void)fprintf(out, "%c ", *at++);
        } else {
            in_string = in_string != (*at == '"');
            at += write_character(out, style, at);
        }
    }
    bool is_complete = fclose(out) == 0;
    add(list, allocated(is_complete ? text : NULL), size);
    free(text);
}

/* Adds @text and its other spellings, if it is JSON. NULL is allowed. */
static void add_spellings(struct key_list *list, const char *text)
{
    if (text == NULL || !utf8_is_valid((const uint8_t *)text, strlen(text))) {
        return;
    }
    char *copy = allocated(strdup(text));
    struct json_scan scan = json_scan_begin((struct json_span){copy, strlen(copy)});
    struct json_span compact = json_scan_value(&scan);

    if (compact.data != NULL && json_scan_peek(&scan) == 0) {
        compact.data[compact.size] = '\0';
        add(list, text, strlen(text));
        for (size_t i = 0; i < sizeof styles / sizeof styles[0]; i++) {
            add_in_style(list, compact.data, &styles[i]);
        }
    }
    free(copy);
}

/* With @as_string, the text stands for a string, whose quotes a shell would have removed. */
static void add_json(struct key_forms *key, bool as_string)
{
    json_t *json = as_string ? json_string(key->text) : json_loads(key->text, JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);
    char *rewritten = json_printer_dump(json, false); /* with doubles, as Jackson writes them */

    add_spellings(&key->exact, as_string ? rewritten : key->text);
    add_spellings(&key->similar, rewritten);
    free(rewritten);
    json_decref(json);
}

/* ---- schemas ---- */

/* A key need not fit each version. JSON Schema stores the text as it is, so each spelling counts. */
static void add_encoded(struct key_list *list, const struct key_list *texts, struct coded *coded,
                        char why[CODED_WHY_SIZE])
{
    for (size_t i = 0; i < texts->n; i++) {
        const void *bytes = texts->items[i].data;
        size_t size = texts->items[i].len;

        if (!coded_write(coded, CODED_KEY, &bytes, &size, why)) {
            return;
        }
        add(list, bytes, size);
        void *old = coded_old_key(coded, bytes, &size);
        if (old != NULL) {
            add(list, old, size);
        }
        free(old);
    }
}

/* A key while the versions of its subject are tried. */
struct readings {
    struct key_forms json;
    struct key_forms string; /* it counts only if no version takes the text as JSON: 7 must not cancel "7" too */
    struct key_list encoded_string;
    char why[CODED_WHY_SIZE];
};

static void try_version(struct key_forms *key, struct readings *r, struct coded *coded)
{
    char ignored[CODED_WHY_SIZE];

    add_encoded(&r->encoded_string, &r->string.exact, coded, r->why);
    add_encoded(&key->exact, &r->json.exact, coded, r->why);
    add_encoded(&key->similar, &r->json.similar, coded, ignored);
}

static int add_versions(struct cli *cli, const char *subject, struct key_forms *forms, int count)
{
    struct coded *coded = allocated(coded_new(cli, false, AVRO_BYTES_GUESS));
    struct readings *readings = allocated(calloc((size_t)count, sizeof *readings));
    json_t *versions = NULL;
    int rv = registry_ask(cli, "GET", NULL, false, &versions, "/subjects/%s/versions", subject);

    for (int i = 0; i < count; i++) {
        readings[i].json.text = readings[i].string.text = forms[i].text;
        add_json(&readings[i].json, false);
        add_json(&readings[i].string, true);
    }
    for (size_t v = 0; rv == EXIT_OK && v < json_array_size(versions); v++) {
        char number[UNITS_NUMBER_SIZE];

        (void)snprintf(number, sizeof number, "%lld", json_integer_value(json_array_get(versions, v)));
        cli_answered(cli);
        rv = coded_use_version(coded, CODED_KEY, subject, number);
        for (int i = 0; rv == EXIT_OK && i < count; i++) {
            try_version(&forms[i], &readings[i], coded);
        }
    }
    for (int i = 0; i < count; i++) {
        struct readings *r = &readings[i];
        struct key_list *to = forms[i].exact.n == 0 ? &forms[i].exact : &forms[i].similar;

        for (size_t k = 0; k < r->encoded_string.n; k++) {
            add(to, r->encoded_string.items[k].data, r->encoded_string.items[k].len);
        }
        if (rv == EXIT_OK && forms[i].exact.n == 0 && r->why[0] != '\0') {
            (void)fprintf(stderr, "cairn: %s: %s\n", escaped(forms[i].text), r->why);
            rv = EXIT_FAILED;
        }
        list_free(&r->encoded_string);
        key_forms_close(&r->json);
        key_forms_close(&r->string);
    }
    free(readings);
    json_decref(versions);
    coded_free(coded);
    return rv;
}

/* ---- keys ---- */

static void remove_exact_from_similar(struct key_forms *key)
{
    struct key_list all = key->similar;

    key->similar = (struct key_list){0};
    for (size_t i = 0; i < all.n; i++) {
        if (!has(&key->exact, all.items[i].data, all.items[i].len)) {
            add(&key->similar, all.items[i].data, all.items[i].len);
        }
    }
    list_free(&all);
}

int key_forms_new(struct cli *cli, const struct key_args *a, char **keys, int count, struct key_forms **out)
{
    struct key_forms *forms = allocated(calloc((size_t)count, sizeof *forms));
    enum key_format format = key_format_named(a->format);

    *out = forms;
    for (int i = 0; i < count; i++) {
        forms[i].text = keys[i];
        forms[i].is_serialized = format == KEY_JSON || a->schema != NULL;
        if (format == KEY_JSON) {
            add_json(&forms[i], false);
            if (forms[i].exact.n == 0) {
                add_json(&forms[i], true);
            }
        } else if (format != KEY_TEXT) {
            add_parsed(&forms[i], format);
        } else if (a->schema == NULL) {
            add(&forms[i].exact, keys[i], strlen(keys[i]));
        }
    }
    int rv = a->schema != NULL ? add_versions(cli, a->schema, forms, count) : EXIT_OK;
    for (int i = 0; rv == EXIT_OK && i < count; i++) {
        remove_exact_from_similar(&forms[i]);
        if (forms[i].exact.n == 0) {
            (void)fprintf(stderr, "cairn: key \"%s\" is not valid %s\n", escaped(keys[i]),
                          a->schema != NULL ? "for that subject" : a->format);
            rv = EXIT_USAGE;
        }
    }
    return rv;
}

void key_forms_free(struct key_forms *forms, int count)
{
    for (int i = 0; i < count; i++) {
        key_forms_close(&forms[i]);
    }
    free(forms);
}

char *key_show(const void *bytes, size_t size, const char **format)
{
    char *text = memcpy(allocated(calloc(BASE64_SIZE(size) + 1, 1)), bytes, size);
    bool is_visible =
        size > 0 && strlen(text) == size && strcmp(escaped(text), text) == 0 && text[0] != ' ' && text[size - 1] != ' ';

    if (is_visible && text[0] != '-') { /* that would be an option */
        *format = "text";
    } else {
        *format = "base64";
        (void)base64_encode(BASE64_PADDED, bytes, size, text);
    }
    return text;
}
