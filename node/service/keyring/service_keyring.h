/* This node's keys for the objects in buckets. Hub thread; shards get copies. */
#ifndef CAIRN_SERVICE_KEYRING_H
#define CAIRN_SERVICE_KEYRING_H

#include "node/service/keyring/keyring_file.h"
#include "node/service/service.h"

void service_keyring_open(struct service *s, const struct keyring_params *params);
/* It keeps its address until the service is freed. Only a simulation, which has no file, may change it. */
struct keyring *service_keyring(const struct service *s);
const char *service_keyring_error(const struct service *s); /* empty: none */
/* Looks at the file now, instead of at the next tick. True: Vault is being asked for a key. */
bool service_keyring_refresh(struct service *s);
/* As keyring_find(), for bucket.key. */
int service_bucket_key(const struct service *s, struct bucket_key *out, char *errmsg) MUST_USE;

#endif
