#include "client/cli/output/warnings.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "client/cli/base/context.h"
#include "client/cli/output/escape.h"

static struct {
    const struct cli *cli;
    json_t *pending; /* an array of texts */
    json_t *printed; /* the warnings of the last document, which the command may repeat afterwards */
} warnings;

void warnings_init(const struct cli *cli)
{
    warnings.cli = cli;
    json_decref(warnings.pending);
    warnings.pending = json_array();
}

static void print_warning(const char *text)
{
    (void)fprintf(stderr, "cairn: warning: %s\n", escaped(text));
}

static bool contains(const json_t *list, const json_t *text)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        if (json_equal(json_array_get(list, i), text)) {
            return true;
        }
    }
    return false;
}

/* False: out of memory. */
static bool keep_for_document(const char *text)
{
    json_t *item = json_string(text);

    if (item == NULL) {
        item = json_string(escaped(text)); /* it is not UTF-8 */
    }
    if (contains(warnings.pending, item) || contains(warnings.printed, item)) {
        json_decref(item);
        return true;
    }
    return json_array_append_new(warnings.pending, item) == 0;
}

void cli_warn(const char *text)
{
    if (text == NULL) {
        return;
    }
    if (!warnings.cli->json || !keep_for_document(text)) {
        print_warning(text);
    }
}

void cli_warn_on_stderr(const char *text)
{
    if (warnings.cli->terminal_err && isatty(STDOUT_FILENO)) {
        cli_warn(text);
    } else if (text != NULL) {
        print_warning(text);
    }
}

void cli_warnf(const char *format, ...)
{
    char *text;
    va_list args;

    va_start(args, format);
    int size = vasprintf(&text, format, args);
    va_end(args);
    if (size >= 0) {
        cli_warn(text);
        free(text);
    }
}

/* False: @object has no place for them. */
static bool add_pending(json_t *object)
{
    if (json_object_get(object, "warnings") == NULL && json_array_size(warnings.pending) > 0) {
        (void)json_object_set_new(object, "warnings", json_array());
    }
    json_t *list = json_object_get(object, "warnings");
    if (!json_is_array(list)) {
        return false;
    }
    for (size_t i = 0; i < json_array_size(warnings.pending); i++) {
        if (!contains(list, json_array_get(warnings.pending, i))) {
            (void)json_array_append(list, json_array_get(warnings.pending, i));
        }
    }
    json_decref(warnings.printed);
    warnings.printed = json_incref(list);
    return true;
}

void warnings_add_to(json_t *document)
{
    bool is_taken = add_pending(document);

    for (size_t i = 0; i < json_array_size(document); i++) {
        is_taken |= add_pending(json_array_get(document, i));
    }
    if (is_taken) {
        (void)json_array_clear(warnings.pending);
    }
}

void warnings_flush(void)
{
    for (size_t i = 0; i < json_array_size(warnings.pending); i++) {
        print_warning(json_string_value(json_array_get(warnings.pending, i)));
    }
    (void)json_array_clear(warnings.pending);
}
