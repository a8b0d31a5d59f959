/* This node's keys for the objects in buckets. Hub thread; shards get copies. */
#ifndef CAIRN_SERVICE_KEYRING_H
#define CAIRN_SERVICE_KEYRING_H

#include "node/service/keyring/keyring_file.h"
#include "node/service/service.h"

/* The value of bucket.key.fingerprint once an operator has reset bucket.key with force, and so chosen plaintext. */
#define KEYRING_PLAINTEXT_CHOSEN "none"

void service_keyring_open(struct service *s, const struct keyring_params *params);
/* It keeps its address until the service is freed. Only a simulation, which has no file, may change it. */
struct keyring *service_keyring(const struct service *s);
const char *service_keyring_error(const struct service *s); /* empty: none */
/* Looks at the file now, instead of at the next tick. True: Vault is being asked for a key. */
bool service_keyring_refresh(struct service *s);
bool service_has_keyring(const struct service *s); /* bucket.keys.file is set, even if the file has no key */
/* The key of new objects. If this node has a keyring, but neither a key nor plaintext was chosen, it is one without a
 * name that no keyring has, so that the node uploads nothing. */
struct key_id service_upload_key(const struct service *s);
/* As keyring_find(), for that key. */
int service_bucket_key(const struct service *s, struct bucket_key *out, char *errmsg) MUST_USE;

#endif
