/* The passwords and private keys of mirrors, and connections that use them. They stay out of the metadata, which goes
 * into backups: each node has them in files of its data directory. A node that lacks one asks the other nodes, so new
 * and replaced nodes need no attention.
 *
 * Hub thread. */
#ifndef CAIRN_SERVICE_MIRROR_SECRETS_H
#define CAIRN_SERVICE_MIRROR_SECRETS_H

#include "node/mirror/mirror_client.h"
#include "node/service/service.h"

#define MIRROR_SECRETS_MAX_BYTES (256u << 10)

/* Store @secrets durably under a new id, which is written to secrets->id. They are deleted again unless a mirror soon
 * names that id. Errors, with @errmsg: ERR_TOO_BIG, ERR_BUSY, ERR_NOMEM, those of env's files. */
int service_mirror_store_secrets(struct service *s, Cairn__Native__MirrorSecrets *secrets, char *errmsg) MUST_USE;

/* Make a client for @spec. @secrets NULL: the stored ones, if it needs any. @pool may be NULL. Errors, with @errmsg:
 * ERR_NOT_FOUND this node has not received the secrets yet; ERR_CONFIG; ERR_NOMEM. */
int service_mirror_connect(struct service *s, const Cairn__Native__MirrorSpec *spec,
                           const Cairn__Native__MirrorSecrets *secrets, struct buf_pool *pool,
                           struct mirror_client **out, char *errmsg) MUST_USE;

/* Changes whenever service_mirror_connect() would give another result: also when missing secrets arrive. Never 0. */
uint64_t service_mirror_connection_version(struct service *s, const Cairn__Native__MirrorSpec *spec);

#endif
