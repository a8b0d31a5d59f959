/* What --json prints. proto/api writes all that the HTTP API has too, from the answers of the nodes. */
#ifndef CAIRN_CLI_JSON_H
#define CAIRN_CLI_JSON_H

#include "client/src/admin/admin_answer.h"
#include "proto/api/documents.h"

/* Prints a document to standard output, indented and with the command's warnings, and frees it. */
void json_print(json_t *document);
/* Like json_dumpf(), but safe for a terminal. */
void json_write(const json_t *document, FILE *out, size_t flags);

#endif
