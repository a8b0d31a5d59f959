/* What cairnd does for security and for the safety of the data before there is a node. */
#ifndef CAIRN_NODE_SAFETY_H
#define CAIRN_NODE_SAFETY_H

#include "node/cluster/identity.h"
#include "node/config/config.h"

/* Opens /dev/null for each closed standard descriptor. Otherwise a socket or a data file could get its number. */
void safety_open_standard_files(void);
const char *safety_tls_dir(const struct config *c, char out[ENV_PATH_MAX]);
/* For --check-config: the files in tls.dir can be used, and a new node has those that its ports need.
 * Errors: ERR_CONFIG with @errmsg. */
int safety_check(const struct config *c, char *errmsg) MUST_USE;
struct identity_params safety_identity_params(const struct config *c); /* without an env */
/* Whether log.dirs holds all logs of the node. It comes before any test of permissions: the advice to change the owner
 * of a directory would be wrong for an empty mount point. Errors, with @errmsg: those of identity_check_dirs(). */
int safety_check_log_dirs(const struct config *c, char *errmsg) MUST_USE;
/* For --check-config: whether node.id or shards does not fit the node in data.dir. It is only a warning, because the
 * file may be meant for another machine. */
bool safety_identity_warning(const struct config *c, char *text);
/* config_resolve_shards(), with the number that the node in the data directory needs. Errors, with @errmsg: its own, ERR_NOMEM, and
 * those of env_uv_new(). */
int safety_resolve_shards(struct config *c, char *errmsg) MUST_USE;
void safety_forbid_core_dumps(void);

#endif
