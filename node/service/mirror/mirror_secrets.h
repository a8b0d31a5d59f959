/* The passwords and private keys of mirrors. They stay out of the metadata, which goes into backups: each node has them
 * in files of its data directory. A node that lacks one requests it from the others, so new and replaced nodes need no
 * attention.
 *
 * Hub thread. */
#ifndef CAIRN_SERVICE_MIRROR_SECRETS_H
#define CAIRN_SERVICE_MIRROR_SECRETS_H

#include "node/service/service.h"

#define MIRROR_SECRETS_MAX_BYTES (256u << 10)

/* Store a copy of @secrets under a new id, which is written to secrets->id. They are deleted again unless a mirror soon
 * names that id. Errors, with @errmsg: ERR_TOO_BIG, ERR_BUSY, ERR_NOMEM, ERR_SHUTDOWN. Otherwise @done runs later: with
 * 0 when they are durable, or with ERR_SHUTDOWN or an error of env's files. */
typedef void mirror_secrets_stored_cb(void *data, int error);
int service_mirror_store_secrets(struct service *s, Cairn__Native__MirrorSecrets *secrets, char *errmsg,
                                 mirror_secrets_stored_cb *done, void *data) MUST_USE;
const Cairn__Native__MirrorSecrets *mirror_secrets_find(const struct service *s, uint64_t id); /* NULL: not here */
/* The token for @secrets, which have `oauth` or `aws`. All users of stored secrets share one. Errors: those of
 * mirror_token_open(). */
struct mirror_token;
int mirror_secrets_token(struct service *s, const Cairn__Native__MirrorSecrets *secrets, struct mirror_token **out,
                         char *errmsg) MUST_USE;
/* Overwrites the passwords and the keys, before their memory is freed. NULL is allowed. */
void mirror_secrets_wipe(const Cairn__Native__MirrorSecrets *secrets);

#endif
