#include "proto/bucket/keyring.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include <openssl/core_names.h>
#include <openssl/kdf.h>
#include <openssl/params.h>

#include "proto/base/cursor.h"

bool key_name_is_valid(const char *name)
{
    size_t n = strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-");

    return n > 0 && n <= BUCKET_KEY_NAME_MAX && name[n] == '\0';
}

bool key_id_decode(const char *name, uint64_t fingerprint, struct key_id *out)
{
    *out = (struct key_id){.fingerprint = fingerprint};
    memcpy(out->name, name, strnlen(name, BUCKET_KEY_NAME_MAX));
    return fingerprint == 0 ? name[0] == '\0' : key_name_is_valid(name);
}

int key_derive(const uint8_t secret[BUCKET_KEY_BYTES], const uint8_t salt[BUCKET_KEY_BYTES], const char *purpose,
               uint8_t *out, size_t size)
{
    static char digest[] = "SHA256";
    const OSSL_PARAM params[] = {
        OSSL_PARAM_construct_utf8_string(OSSL_KDF_PARAM_DIGEST, digest, 0),
        OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_KEY, (void *)(uintptr_t)secret, BUCKET_KEY_BYTES),
        OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_SALT, (void *)(uintptr_t)salt, BUCKET_KEY_BYTES),
        OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_INFO, (void *)(uintptr_t)purpose, strlen(purpose)),
        OSSL_PARAM_construct_end()};
    EVP_KDF *kdf = EVP_KDF_fetch(NULL, "HKDF", NULL);
    EVP_KDF_CTX *context = kdf != NULL ? EVP_KDF_CTX_new(kdf) : NULL;
    bool ok = context != NULL && EVP_KDF_derive(context, out, size, params) == 1;

    EVP_KDF_CTX_free(context);
    EVP_KDF_free(kdf);
    return ok ? 0 : ERR_NOMEM;
}

int key_make(const char *name, const uint8_t secret[BUCKET_KEY_BYTES], struct bucket_key *out)
{
    static const uint8_t no_salt[BUCKET_KEY_BYTES];
    uint8_t fingerprint[sizeof out->id.fingerprint] = {0};
    struct cursor c;
    int rv = key_derive(secret, no_salt, "cairn key fingerprint", fingerprint, sizeof fingerprint);

    cursor_init(&c, fingerprint, sizeof fingerprint);
    (void)key_id_decode(name, cursor_u64(&c) | 1, &out->id);
    memcpy(out->secret, secret, BUCKET_KEY_BYTES);
    return rv;
}

const struct bucket_key *keyring_named(const struct keyring *ring, const char *name)
{
    for (size_t i = 0; i < ring->n; i++) {
        if (strcmp(ring->keys[i].id.name, name) == 0) {
            return &ring->keys[i];
        }
    }
    return NULL;
}

static int explain_absence(const struct keyring *ring, const struct key_id *id, char *errmsg)
{
    const struct bucket_key *namesake = keyring_named(ring, id->name);

    if (id->name[0] == '\0') {
        (void)snprintf(errmsg, ERRMSG_SIZE,
                       "there is a keyring, but no key was chosen: run \"cairn config alter bucket.key=NAME\", or for "
                       "plaintext \"cairn config alter bucket.key= --force\"");
    } else if (namesake != NULL) {
        (void)snprintf(errmsg, ERRMSG_SIZE,
                       "the keyring has the wrong key \"%s\": its fingerprint is %016" PRIx64 " instead of %016" PRIx64,
                       id->name, namesake->id.fingerprint, id->fingerprint);
    } else {
        (void)snprintf(errmsg, ERRMSG_SIZE, "the keyring lacks key \"%s\" (fingerprint %016" PRIx64 ")%s%.145s",
                       id->name, id->fingerprint, ring->problem[0] != '\0' ? ": " : "", ring->problem);
    }
    return ERR_CONFIG;
}

int keyring_find(const struct keyring *ring, const struct key_id *id, struct bucket_key *out, char *errmsg)
{
    size_t i = 0;

    while (i < ring->n && ring->keys[i].id.fingerprint != id->fingerprint) {
        i++;
    }
    if (out != NULL) {
        *out = i < ring->n ? ring->keys[i] : (struct bucket_key){0};
        out->id = *id; /* the cluster's name for it counts */
    }
    return i < ring->n || id->fingerprint == 0 ? 0 : explain_absence(ring, id, errmsg);
}

/* ---- uses ---- */

struct key_use *key_uses_find(const struct key_uses *uses, uint64_t fingerprint)
{
    for (size_t i = 0; i < uses->n; i++) {
        if (uses->items[i].key.fingerprint == fingerprint) {
            return &uses->items[i];
        }
    }
    return NULL;
}

struct key_use *key_uses_add(struct key_uses *uses, const struct key_id *key)
{
    struct key_use *found = key_uses_find(uses, key->fingerprint);
    struct key_use *items = found != NULL ? NULL : realloc(uses->items, (uses->n + 1) * sizeof *items);

    if (items == NULL) {
        return found;
    }
    uses->items = items;
    items[uses->n] = (struct key_use){.key = *key};
    return &items[uses->n++];
}

Cairn__Bucket__KeyUse **key_uses_encode(const struct key_uses *uses)
{
    void **pointers = (void **)calloc(uses->n + 1, sizeof(void *) + sizeof(Cairn__Bucket__KeyUse));

    for (size_t i = 0; pointers != NULL && i < uses->n; i++) {
        Cairn__Bucket__KeyUse *message = (Cairn__Bucket__KeyUse *)(pointers + uses->n) + i;
        struct key_use *use = &uses->items[i];
        cairn__bucket__key_use__init(message);
        message->name = use->key.name;
        message->fingerprint = use->key.fingerprint;
        message->written = use->written;
        message->needed = use->needed;
        message->segments = use->segments;
        message->segment_bytes = use->segment_bytes;
        pointers[i] = message;
    }
    return (Cairn__Bucket__KeyUse **)pointers;
}

int key_uses_merge(struct key_uses *uses, Cairn__Bucket__KeyUse *const *messages, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        struct key_id key;
        if (!key_id_decode(messages[i]->name, messages[i]->fingerprint, &key)) {
            return ERR_MALFORMED;
        }
        struct key_use *use = key_uses_add(uses, &key);
        if (use == NULL) {
            return ERR_NOMEM;
        }
        use->written = MAX(use->written, messages[i]->written);
        use->needed = MAX(use->needed, messages[i]->needed);
        use->segments += messages[i]->segments;
        use->segment_bytes += messages[i]->segment_bytes;
    }
    return 0;
}
