/* Reads all schemas of a registry that has Confluent's REST API. */
#ifndef CAIRN_CLI_MIRROR_SCHEMAS_H
#define CAIRN_CLI_MIRROR_SCHEMAS_H

#include "client/cli/mirror/connection.h"
#include "proto/native/mirror_calls.pb-c.h"

/* *@records gets the schemas and compatibility settings as "cairn schema export" writes them; free() it. Returns
 * EXIT_OK, or the exit code after it has printed the error. */
int schemas_download(struct cli *cli, const struct registry_source *registry, char **records, size_t *n_schemas);
/* Sets *@found if both clusters have registered a version of @records, one of them in its own range of ids, or if a
 * schema has another version number here. Only the nodes can import such records, because they renumber versions and
 * references. Returns as above. */
int schemas_find_shared_version(struct cli *cli, const char *records, bool *found);
/* Returns true, after a warning, if @registry says that it belongs to the cluster of @cli. */
bool schemas_warn_of_own_registry(struct cli *cli, const struct registry_source *registry);
/* Has the nodes go on copying from @registry, or stop if it has no URL. Returns as above. */
int schemas_set_registry(const struct registry_source *registry, Cairn__Native__ChangeMirrorRequest *request);
/* Has the nodes copy from the registry that a Cairn source has named in @seen, with the login and the certificates of
 * @connection. Does nothing if there is none, or if the password would be exposed. Returns as above. */
int schemas_set_named_registry(const struct connection *connection, const Cairn__Native__CheckMirrorResponse *seen,
                               Cairn__Native__ChangeMirrorRequest *request);

#endif
