#include "client/cli/json.h"

void json_print(json_t *document)
{
    json_dumpf(document, stdout, JSON_INDENT(2));
    printf("\n");
    json_decref(document);
}
