/* Tells the operator what a restore does not bring. */
#ifndef CAIRN_CLI_RESTORE_NOTES_H
#define CAIRN_CLI_RESTORE_NOTES_H

#include "client/cli/output/json.h"
#include "proto/native/restore.pb-c.h"

/* The source's cluster configs that this cluster lacks, as commands that set them. */
void restore_print_missing_configs(const Cairn__Native__RestoreResponse *response);
void restore_print_warnings(const Cairn__Native__RestoreResponse *response); /* to stderr */
void restore_add_notes(json_t *document, const Cairn__Native__RestoreResponse *response);

#endif
