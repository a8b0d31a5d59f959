#include "proto/bucket/cipher.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "proto/base/cursor.h"
#include "proto/base/mutant.h"

#define NONCE_SIZE 12
#define UNCOPIED_MIN_BYTES 4096

bool encryption_decode(const Cairn__Bucket__Encryption *message, ProtobufCBinaryData mac, struct encryption *out)
{
    *out = (struct encryption){0};
    if (message == NULL) {
        return mac.len == 0;
    }
    if (message->salt.len != sizeof out->salt || mac.len != CIPHER_MAC_SIZE) {
        return false;
    }
    memcpy(out->salt, message->salt.data, sizeof out->salt);
    return key_id_decode(message->key_name, message->key_fingerprint, &out->key) && encryption_is_on(out);
}

Cairn__Bucket__Encryption *encryption_encode(const struct cipher *c, Cairn__Bucket__Encryption *out,
                                             ProtobufCBinaryData *mac)
{
    static const uint8_t placeholder[CIPHER_MAC_SIZE];

    if (!cipher_is_on(c)) {
        return NULL;
    }
    cairn__bucket__encryption__init(out);
    out->key_name = (char *)(uintptr_t)c->encryption.key.name;
    out->key_fingerprint = c->encryption.key.fingerprint;
    out->salt = (ProtobufCBinaryData){sizeof c->encryption.salt, (uint8_t *)(uintptr_t)c->encryption.salt};
    *mac = (ProtobufCBinaryData){sizeof placeholder, (uint8_t *)(uintptr_t)placeholder};
    return out;
}

int cipher_make(const struct bucket_key *key, const uint8_t salt[BUCKET_KEY_BYTES], struct cipher *out)
{
    *out = (struct cipher){.encryption.key = key->id};
    if (!cipher_is_on(out)) {
        return 0;
    }
    memcpy(out->encryption.salt, salt, BUCKET_KEY_BYTES);
    return key_derive(key->secret, salt, "cairn object keys", (uint8_t *)&out->keys, sizeof out->keys);
}

int cipher_find(const struct keyring *ring, const struct encryption *encryption, struct cipher *out, char *errmsg)
{
    struct bucket_key key;
    int rv = keyring_find(ring, &encryption->key, &key, errmsg);

    if (rv == 0 && cipher_make(&key, encryption->salt, out) != 0) {
        rv = ERR_NOMEM;
        (void)snprintf(errmsg, ERRMSG_SIZE, "%s", err_text(rv));
    }
    explicit_bzero(&key, sizeof key);
    return rv;
}

/* The nonce is the block's offset, so a block fails in any other place. NULL: out of memory. */
static EVP_CIPHER_CTX *begin_block(const struct cipher *c, bool encrypts, uint32_t offset)
{
    EVP_CIPHER_CTX *context = EVP_CIPHER_CTX_new();
    uint8_t nonce[NONCE_SIZE] = {0};
    struct writer w;

    assert(cipher_is_on(c));
    writer_init(&w, nonce, sizeof nonce);
    writer_u32(&w, MUTANT(NONCE_WITHOUT_OFFSET) ? 0 : offset);
    if (context != NULL && EVP_CipherInit_ex(context, EVP_aes_256_gcm(), NULL, c->keys.blocks, nonce, encrypts) != 1) {
        EVP_CIPHER_CTX_free(context);
        return NULL;
    }
    return context;
}

static bool transform(EVP_CIPHER_CTX *context, uint8_t *out, const uint8_t *in, size_t size)
{
    int n = 0;

    assert(size <= INT32_MAX);
    return size == 0 || EVP_CipherUpdate(context, out, &n, in, (int)size) == 1;
}

/* Small entries are copied first and encrypted together, because OpenSSL is slow with short pieces. */
int cipher_encrypt(const struct cipher *c, uint32_t offset, struct entry *const *entries, size_t n, uint8_t *out,
                   uint8_t tag[CIPHER_TAG_SIZE])
{
    EVP_CIPHER_CTX *context = begin_block(c, true, offset);
    bool ok = context != NULL;
    uint8_t *copied = out; /* from here up to @out, the bytes are not encrypted yet */
    int written = 0;

    for (size_t i = 0; ok && i < n; i++) {
        const struct entry *entry = entries[i];
        entry_encode_header(entry, out);
        out += ENTRY_HEADER_SIZE;
        if (entry->length >= UNCOPIED_MIN_BYTES) {
            ok = transform(context, copied, copied, (size_t)(out - copied)) &&
                 transform(context, out, entry->data, entry->length);
            copied = out + entry->length;
        } else if (entry->length > 0) {
            memcpy(out, entry->data, entry->length);
        }
        out += entry->length;
    }
    ok = ok && transform(context, copied, copied, (size_t)(out - copied)) &&
         EVP_CipherFinal_ex(context, out, &written) == 1 &&
         EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_GET_TAG, CIPHER_TAG_SIZE, tag) == 1;
    EVP_CIPHER_CTX_free(context);
    return ok ? 0 : ERR_NOMEM;
}

int cipher_decrypt(const struct cipher *c, uint32_t offset, uint8_t *bytes, uint32_t size,
                   const uint8_t tag[CIPHER_TAG_SIZE])
{
    EVP_CIPHER_CTX *context = begin_block(c, false, offset);
    int rv = ERR_NOMEM;
    int written = 0;

    if (context != NULL &&
        EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_SET_TAG, CIPHER_TAG_SIZE, (void *)(uintptr_t)tag) == 1 &&
        transform(context, bytes, bytes, size)) {
        rv = EVP_CipherFinal_ex(context, bytes + size, &written) == 1 ? 0 : ERR_CORRUPT;
    }
    EVP_CIPHER_CTX_free(context);
    return rv;
}

static int compute_mac(const struct cipher *c, const uint8_t *footer, size_t size, uint8_t out[CIPHER_MAC_SIZE])
{
    assert(cipher_is_on(c) && size > CIPHER_MAC_SIZE);
    return HMAC(EVP_sha256(), c->keys.footer, BUCKET_KEY_BYTES, footer, size - CIPHER_MAC_SIZE, out, NULL) != NULL
               ? 0
               : ERR_NOMEM;
}

int cipher_sign(const struct cipher *c, uint8_t *footer, size_t size)
{
    return compute_mac(c, footer, size, footer + size - CIPHER_MAC_SIZE);
}

int cipher_authenticate(const struct cipher *c, const uint8_t *footer, size_t size)
{
    uint8_t mac[CIPHER_MAC_SIZE];
    int rv = compute_mac(c, footer, size, mac);

    if (rv == 0 && CRYPTO_memcmp(mac, footer + size - sizeof mac, sizeof mac) != 0 && !MUTANT(FORGED_FOOTER_ACCEPTED)) {
        return ERR_AUTHENTICATION;
    }
    return rv;
}
