#include "client/cli/output/json.h"

#include <stdlib.h>

#include "client/cli/output/escape.h"
#include "client/cli/output/warnings.h"
#include "proto/schema/json_printer.h"

void json_print(json_t *document)
{
    warnings_add_to(document);
    char *text = json_dumps(document, JSON_INDENT(2));
    if (text == NULL) { /* a schema's metadata can have numbers that Jansson cannot write */
        text = json_printer_dump(document, true);
    }
    puts(text != NULL ? escaped_json(text) : "");
    free(text);
    json_decref(document);
}

void json_write(const json_t *document, FILE *out, size_t flags)
{
    char *text = json_dumps(document, flags);

    if (text != NULL) {
        (void)fputs(out == stdout ? escaped_json(text) : text, out);
    }
    free(text);
}
