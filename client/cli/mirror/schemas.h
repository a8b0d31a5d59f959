/* Reads all schemas of a registry that has Confluent's REST API. */
#ifndef CAIRN_CLI_MIRROR_SCHEMAS_H
#define CAIRN_CLI_MIRROR_SCHEMAS_H

#include "client/cli/mirror/connection.h"

/* *@records gets the schemas and compatibility settings as "cairn schema export" writes them; free() it. Returns
 * EXIT_OK, or the exit code after it has printed the error. */
int schemas_download(struct cli *cli, const struct registry_source *registry, char **records, size_t *n_schemas);

#endif
