/* What cairnd does for security before there is a node. */
#ifndef CAIRN_NODE_SAFETY_H
#define CAIRN_NODE_SAFETY_H

#include "node/config/config.h"

const char *safety_tls_dir(const struct config *c, char out[ENV_PATH_MAX]);
/* For --check-config: the files in tls.dir can be used, and a new node has those that its ports need.
 * Errors: ERR_CONFIG with @errmsg. */
int safety_check(const struct config *c, char *errmsg) MUST_USE;
void safety_forbid_core_dumps(void);

#endif
