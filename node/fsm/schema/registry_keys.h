/* The DEK registry: the keys with which clients encrypt fields. A key encryption key (KEK) only names a key in the
 * clients' KMS. A data encryption key (DEK) belongs to a KEK and a subject, and arrives wrapped by that KEK.
 *
 * Records cannot be read without their DEK, so the first registration wins and nothing is ever changed or removed. */
#ifndef CAIRN_FSM_REGISTRY_KEYS_H
#define CAIRN_FSM_REGISTRY_KEYS_H

#include "node/fsm/snapshot.h"
#include "proto/native/command.pb-c.h"

#define REGISTRY_KEYS_MAX 100000u
#define REGISTRY_KEYS_MAX_BYTES (64u << 20)
#define REGISTRY_KEY_MAX_BYTES 8192u
#define REGISTRY_KEK_NAME_MAX 256u
#define REGISTRY_KEY_NAME_SIZE 256

typedef Cairn__Command__RegistryKey RegistryKey;

/* The numbers are replicated. A KEK has none. */
enum dek_algorithm { DEK_NO_ALGORITHM, DEK_AES128_GCM, DEK_AES256_GCM, DEK_AES256_SIV, DEK_ALGORITHM_END };
extern const char *const dek_algorithm_names[DEK_ALGORITHM_END];

/* Sorted by KEK, subject, algorithm and version, so each KEK precedes its DEKs. Zeroed: empty. */
struct registry_keys {
    RegistryKey **items;
    size_t n;
    size_t size_bytes;
};

static inline bool registry_key_is_kek(const RegistryKey *key)
{
    return key->subject[0] == '\0';
}

/* A key to search with. It borrows the names. */
RegistryKey registry_key_id(const char *kek, const char *subject, uint32_t algorithm, uint32_t version);
size_t registry_keys_seek(const struct registry_keys *all, const RegistryKey *id); /* the first that is not before it */
/* NULL: there is none. For a DEK, version 0 stands for the latest. */
const RegistryKey *registry_keys_find(const struct registry_keys *all, const RegistryKey *id);
/* Whether @all has another key in the place of @key. Descriptions and times do not count. */
bool registry_keys_conflict(const struct registry_keys *all, const RegistryKey *key);
const char *registry_key_name(const RegistryKey *key, char out[REGISTRY_KEY_NAME_SIZE]); /* for messages */

/* Adds a copy of @key, unless it is there already. Errors, with @text (ERRMSG_SIZE), after which nothing has changed:
 * ERR_INVALID; ERR_NOT_FOUND its KEK is missing; ERR_EXISTS a conflict; ERR_TOO_BIG; ERR_NOMEM. */
int registry_keys_add(struct registry_keys *all, const RegistryKey *key, char *text) MUST_USE;
void registry_keys_free(struct registry_keys *all);
uint32_t registry_keys_digest(const struct registry_keys *all, uint32_t crc);
/* Encode the next item; *done if there is none. Errors: ERR_NOMEM. */
int registry_keys_encode(const struct registry_keys *all, struct snapshot *s, bool *done) MUST_USE;

#endif
