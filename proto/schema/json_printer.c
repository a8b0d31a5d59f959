#include "proto/schema/json_printer.h"

#include <stdint.h>
#include <stdlib.h>
#include <string.h>

int json_printer_open(struct json_printer *p, bool sorted)
{
    *p = (struct json_printer){.sorted = sorted};
    p->f = open_memstream(&p->text, &p->size);
    return p->f == NULL ? ERR_NOMEM : 0;
}

int json_printer_close(struct json_printer *p, char **out, size_t *size)
{
    bool failed = ferror(p->f) != 0 || p->failed;
    failed = fclose(p->f) != 0 || failed;
    if (failed) {
        free(p->text);
        return ERR_NOMEM;
    }
    *out = p->text;
    *size = p->size;
    return 0;
}

/* As Java writes it: with the fewest digits that are still this number, and with an exponent if it is large or small.
 */
static void print_real(FILE *f, double value)
{
    double size = value < 0 ? -value : value;
    bool plain = size == 0 || (size >= 1e-3 && size < 1e7);
    char text[40];
    char *exponent;
    for (int digits = 1; digits <= 20; digits++) {
        snprintf(text, sizeof text, plain ? "%.*f" : "%.*e", digits, value);
        if (strtod(text, NULL) == value) {
            break;
        }
    }
    exponent = strchr(text, 'e');
    if (exponent == NULL) {
        fputs(text, f);
    } else {
        fprintf(f, "%.*sE%d", (int)(exponent - text), text, atoi(exponent + 1));
    }
}

void json_printer_text(struct json_printer *p, const char *text)
{
    json_t *json = json_string(text);
    p->failed = json == NULL || json_dumpf(json, p->f, JSON_ENCODE_ANY | JSON_COMPACT) != 0 || p->failed;
    json_decref(json);
}

static void new_line(struct json_printer *p)
{
    if (p->indented) {
        fprintf(p->f, "\n%*s", (int)(2 * p->depth), "");
    }
}

static int by_text(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static bool is_one_of(const char *word, const char *const *words)
{
    while (*words != NULL) {
        if (strcmp(word, *words++) == 0) {
            return true;
        }
    }
    return false;
}

bool json_has_members(const json_t *object, const char *const *except)
{
    const char *key;
    json_t *value;
    json_object_foreach((json_t *)(uintptr_t)object, key, value)
    {
        if (!is_one_of(key, except)) {
            return true;
        }
    }
    return false;
}

void json_printer_members(struct json_printer *p, const json_t *object, const char *const *except, bool comma)
{
    const char **keys = calloc(json_object_size(object) + 1, sizeof *keys);
    const char *key;
    json_t *value;
    size_t n = 0;

    if (keys == NULL) {
        p->failed = true;
        return;
    }
    json_object_foreach((json_t *)(uintptr_t)object, key, value)
    {
        if (!is_one_of(key, except)) {
            keys[n++] = key;
        }
    }
    if (p->sorted) {
        qsort(keys, n, sizeof *keys, by_text);
    }
    for (size_t i = 0; i < n; i++) {
        if (comma || i > 0) {
            putc(',', p->f);
        }
        new_line(p);
        json_printer_text(p, keys[i]);
        fputs(p->indented ? ": " : ":", p->f);
        json_printer_value(p, json_object_get(object, keys[i]));
    }
    free(keys);
}

static void print_container(struct json_printer *p, const json_t *json)
{
    static const char *const none[] = {NULL};

    putc(json_is_array(json) ? '[' : '{', p->f);
    p->depth++;
    for (size_t i = 0; i < json_array_size(json); i++) {
        if (i > 0) {
            putc(',', p->f);
        }
        new_line(p);
        json_printer_value(p, json_array_get(json, i));
    }
    if (json_is_object(json)) {
        json_printer_members(p, json, none, false);
    }
    p->depth--;
    if (json_array_size(json) + json_object_size(json) > 0) {
        new_line(p);
    }
    putc(json_is_array(json) ? ']' : '}', p->f);
}

void json_printer_value(struct json_printer *p, const json_t *json)
{
    if (p->canonical_numbers && json_exact_is_number(json)) {
        json_number_print_canonical(json, p->f);
    } else if (json_big_literal(json) != NULL) {
        fputs(json_big_literal(json), p->f);
    } else if (json_is_real(json)) {
        print_real(p->f, json_real_value(json));
    } else if (json_is_array(json) || json_is_object(json)) {
        print_container(p, json);
    } else {
        p->failed = json_dumpf(json, p->f, JSON_ENCODE_ANY | JSON_COMPACT) != 0 || p->failed;
    }
}

char *json_printer_dump(const json_t *json, bool indented)
{
    struct json_printer p;
    char *text;
    size_t size;

    if (json_printer_open(&p, false) != 0) {
        return NULL;
    }
    p.indented = indented;
    json_printer_value(&p, json);
    return json_printer_close(&p, &text, &size) == 0 ? text : NULL;
}
