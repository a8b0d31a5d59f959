#include "client/cli/mirror/keystore.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/pkcs12.h>
#include <openssl/provider.h>
#include <openssl/sha.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/cursor.h"
#include "proto/base/text.h"

#define FILE_MAX_BYTES (4u << 20)
#define PEM_COLUMNS 64
#define CONVERT "convert it: keytool -importkeystore -srckeystore FILE -destkeystore new.p12 -deststoretype PKCS12"

static int fail(char *errmsg, int error, const char *text)
{
    snprintf(errmsg, ERRMSG_SIZE, "%s", text);
    ERR_clear_error();
    return error;
}

/* Takes over @certificate, which may be NULL. */
static bool add_certificate(struct keystore *k, X509 *certificate)
{
    if (k->certificates == NULL) {
        k->certificates = sk_X509_new_null();
    }
    if (certificate == NULL || k->certificates == NULL || sk_X509_push(k->certificates, certificate) == 0) {
        X509_free(certificate);
        return false;
    }
    return true;
}

static bool needs_key(const struct keystore *k)
{
    return k->wants_key && k->key == NULL;
}

/* ---- PEM ---- */

/* Writes the block from @begin to @end again, with the line breaks that OpenSSL needs. */
static void write_block(BIO *out, const char *begin, const char *body, const char *end)
{
    const char *label = begin + strlen("-----BEGIN ");
    unsigned column = 0;

    BIO_printf(out, "%.*s\n", (int)(body - begin), begin);
    if (memchr(body, ':', (size_t)(end - body)) != NULL) { /* OpenSSL's old encryption has headers */
        body += strspn(body, " \t\n");
        BIO_write(out, body, (int)(end - body));
        BIO_printf(out, "-----END %.*s-----\n", (int)strcspn(label, "-"), label);
        return;
    }
    for (; body < end; body++) {
        if (strchr(" \t\r\n", *body) == NULL) {
            BIO_write(out, body, 1);
            if (++column % PEM_COLUMNS == 0) {
                BIO_puts(out, "\n");
            }
        }
    }
    BIO_printf(out, "%s-----END %.*s-----\n", column % PEM_COLUMNS != 0 ? "\n" : "", (int)strcspn(label, "-"), label);
}

static int add_block(struct keystore *k, const char *begin, const char *body, const char *end, const char *password,
                     char *errmsg)
{
    size_t size = (size_t)(body - begin);
    BIO *block = BIO_new(BIO_s_secmem());
    int rv = 0;

    if (block == NULL) {
        return fail(errmsg, ERR_NOMEM, err_text(ERR_NOMEM));
    }
    write_block(block, begin, body, end);
    if (memmem(begin, size, "CERTIFICATE-", strlen("CERTIFICATE-")) != NULL) {
        if (!add_certificate(k, PEM_read_bio_X509_AUX(block, NULL, NULL, (void *)(uintptr_t)""))) {
            rv = fail(errmsg, ERR_MALFORMED, "a certificate in it is damaged");
        }
    } else if (needs_key(k) && memmem(begin, size, "PRIVATE KEY", strlen("PRIVATE KEY")) != NULL) {
        k->key = PEM_read_bio_PrivateKey(block, NULL, NULL, (void *)(uintptr_t)(password != NULL ? password : ""));
        if (k->key == NULL) {
            rv =
                fail(errmsg, ERR_AUTHENTICATION, "the private key is damaged, or ssl.key.password is missing or wrong");
        }
    }
    BIO_free(block);
    return rv;
}

int keystore_add_pem(struct keystore *k, const char *text, const char *password, char *errmsg)
{
    const char *begin = strstr(text, "-----BEGIN ");
    int rv = begin == NULL ? fail(errmsg, ERR_MALFORMED, "it is not PEM: -----BEGIN is missing") : 0;

    while (rv == 0 && begin != NULL) {
        const char *dashes = strstr(begin + strlen("-----BEGIN "), "-----");
        const char *end = dashes != NULL ? strstr(dashes + 5, "-----END ") : NULL;

        if (end == NULL) {
            return fail(errmsg, ERR_MALFORMED,
                        "-----END is missing; in a .properties file, each line of a value but the last ends with \\");
        }
        rv = add_block(k, begin, dashes + 5, end, password, errmsg);
        begin = strstr(end, "-----BEGIN ");
    }
    return rv;
}

/* ---- PKCS12 ---- */

static int add_pkcs12(struct keystore *k, PKCS12 *store, const char *password, char *errmsg)
{
    /* Java 8 encrypts with RC2. */
    OSSL_PROVIDER *legacy = OSSL_PROVIDER_try_load(NULL, "legacy", 1);
    STACK_OF(X509) *others = NULL;
    EVP_PKEY *key = NULL;
    X509 *own = NULL;
    bool ok = PKCS12_parse(store, password, &key, &own, &others) == 1;
    bool wrong_password = !ok && ERR_GET_REASON(ERR_peek_last_error()) == PKCS12_R_MAC_VERIFY_FAILURE;

    if (own != NULL) {
        ok = add_certificate(k, own);
    }
    while (sk_X509_num(others) > 0) {
        ok = add_certificate(k, sk_X509_shift(others)) && ok;
    }
    sk_X509_free(others);
    if (needs_key(k)) {
        k->key = key;
    } else {
        EVP_PKEY_free(key);
    }
    if (legacy != NULL) {
        OSSL_PROVIDER_unload(legacy);
    }
    if (wrong_password) {
        return fail(errmsg, ERR_AUTHENTICATION, "the store's password is missing or wrong");
    }
    return ok ? 0
              : fail(errmsg, ERR_MALFORMED,
                     "OpenSSL cannot decrypt this PKCS12 store; with Java 17 or later, " CONVERT);
}

/* ---- JKS. Its only specification is OpenJDK's JavaKeyStore and KeyProtector. ---- */

#define JKS_MAGIC 0xfeedfeedu
#define JCEKS_MAGIC 0xcecececeu
#define JKS_PRIVATE_KEY 1
#define JKS_CERTIFICATE 2

/* SHA-1 of the password in UTF-16, @text and @data. */
static bool jks_digest(const char *password, const char *text, const uint8_t *data, size_t size,
                       uint8_t out[SHA_DIGEST_LENGTH])
{
    EVP_MD_CTX *md = EVP_MD_CTX_new();
    int length = 0;
    uint8_t *wide = OPENSSL_utf82uni(password, -1, NULL, &length); /* big-endian, and ends with two zeros */
    bool ok = md != NULL && wide != NULL && EVP_DigestInit(md, EVP_sha1()) == 1 &&
              EVP_DigestUpdate(md, wide, (size_t)length - 2) == 1 && EVP_DigestUpdate(md, text, strlen(text)) == 1 &&
              EVP_DigestUpdate(md, data, size) == 1 && EVP_DigestFinal(md, out, NULL) == 1;

    OPENSSL_clear_free(wide, (size_t)length);
    EVP_MD_CTX_free(md);
    return ok;
}

/* @data is a salt, the key XORed with a chain of digests that starts from the salt, and a digest of the key. */
static EVP_PKEY *jks_decrypt(const uint8_t *data, size_t size, const char *password)
{
    uint8_t digest[SHA_DIGEST_LENGTH];
    size_t length = size > 2 * sizeof digest ? size - 2 * sizeof digest : 0;
    uint8_t *plain = length > 0 ? malloc(length) : NULL;
    const uint8_t *at = plain;
    EVP_PKEY *key = NULL;
    bool ok = true;

    if (plain == NULL) {
        return NULL;
    }
    memcpy(digest, data, sizeof digest);
    for (size_t i = 0; i < length; i++) {
        if (i % sizeof digest == 0) {
            ok = ok && jks_digest(password, "", digest, sizeof digest, digest);
        }
        plain[i] = data[sizeof digest + i] ^ digest[i % sizeof digest];
    }
    if (ok && jks_digest(password, "", plain, length, digest) &&
        memcmp(digest, data + size - sizeof digest, sizeof digest) == 0) {
        key = d2i_AutoPrivateKey(NULL, &at, (long)length);
    }
    explicit_bzero(plain, length);
    free(plain);
    return key;
}

static EVP_PKEY *jks_key(const uint8_t *der, size_t size, const char *password)
{
    X509_SIG *encrypted = d2i_X509_SIG(NULL, &der, (long)size); /* EncryptedPrivateKeyInfo has this shape */
    const ASN1_OCTET_STRING *data;
    EVP_PKEY *key;

    if (encrypted == NULL) {
        return NULL;
    }
    X509_SIG_get0(encrypted, NULL, &data);
    key = jks_decrypt(ASN1_STRING_get0_data(data), (size_t)ASN1_STRING_length(data), password);
    X509_SIG_free(encrypted);
    return key;
}

static uint32_t jks_number(struct cursor *c, size_t size)
{
    const uint8_t *bytes = cursor_bytes(c, size);
    uint32_t n = 0;

    for (size_t i = 0; !cursor_failed(c) && i < size; i++) {
        n = n << 8 | bytes[i];
    }
    return n;
}

static void jks_skip_text(struct cursor *c)
{
    (void)cursor_bytes(c, jks_number(c, 2));
}

static bool jks_certificates(struct keystore *k, struct cursor *c, uint32_t count, bool keep)
{
    for (uint32_t i = 0; i < count; i++) {
        const uint8_t *der;
        uint32_t size;

        jks_skip_text(c); /* its type */
        size = jks_number(c, 4);
        der = cursor_bytes(c, size);
        if (cursor_failed(c) || (keep && !add_certificate(k, d2i_X509(NULL, &der, size)))) {
            return false;
        }
    }
    return true;
}

/* Of a key store, only the first key and its chain are kept. */
static int jks_entry(struct keystore *k, struct cursor *c, const char *key_password, char *errmsg)
{
    uint32_t kind = jks_number(c, 4);
    bool keep = !k->wants_key;
    uint32_t count = 1;

    jks_skip_text(c);         /* its alias */
    (void)cursor_bytes(c, 8); /* its time */
    if (kind == JKS_PRIVATE_KEY) {
        uint32_t size = jks_number(c, 4);
        const uint8_t *der = cursor_bytes(c, size);

        count = jks_number(c, 4);
        if (!cursor_failed(c) && needs_key(k)) {
            keep = true;
            k->key = jks_key(der, size, key_password);
            if (k->key == NULL) {
                return fail(errmsg, ERR_AUTHENTICATION, "ssl.key.password is missing or wrong");
            }
        }
    }
    if ((kind != JKS_PRIVATE_KEY && kind != JKS_CERTIFICATE) || cursor_failed(c) ||
        !jks_certificates(k, c, count, keep)) {
        return fail(errmsg, ERR_MALFORMED, "this JKS store is damaged; if Java can read it, " CONVERT);
    }
    return 0;
}

static int add_jks(struct keystore *k, const uint8_t *data, size_t size, struct keystore_passwords passwords,
                   char *errmsg)
{
    uint8_t digest[SHA_DIGEST_LENGTH];
    struct cursor c;
    uint32_t count;
    int rv = 0;

    cursor_init(&c, data, size);
    (void)cursor_bytes(&c, 8); /* magic and version */
    count = jks_number(&c, 4);
    for (uint32_t i = 0; i < count && rv == 0; i++) {
        rv = jks_entry(k, &c, passwords.key != NULL ? passwords.key : "", errmsg);
    }
    /* Like Java, read a store without its password, but never with a wrong one. */
    if (rv != ERR_MALFORMED && passwords.store != NULL &&
        (size < sizeof digest || !jks_digest(passwords.store, "Mighty Aphrodite", data, size - sizeof digest, digest) ||
         memcmp(digest, data + size - sizeof digest, sizeof digest) != 0)) {
        return fail(errmsg, ERR_AUTHENTICATION, "the store's password is wrong, or the store is damaged");
    }
    return rv;
}

/* ---- files ---- */

static int add_der(struct keystore *k, const uint8_t *data, size_t size, const char *password, char *errmsg)
{
    const uint8_t *at = data;
    PKCS12 *store = d2i_PKCS12(NULL, &at, (long)size);
    int rv;

    if (store == NULL) {
        ERR_clear_error();
        return add_certificate(k, d2i_X509(NULL, &data, (long)size))
                   ? 0
                   : fail(errmsg, ERR_MALFORMED,
                          "it is not PEM in UTF-8, PKCS12 or JKS; if Java can read it, " CONVERT);
    }
    rv = add_pkcs12(k, store, password, errmsg);
    PKCS12_free(store);
    return rv;
}

static int add_bytes(struct keystore *k, const uint8_t *data, size_t size, struct keystore_passwords passwords,
                     char *errmsg)
{
    struct cursor c;
    uint32_t magic;
    char *text;
    int rv;

    cursor_init(&c, data, size);
    magic = jks_number(&c, 4);
    if (magic == JKS_MAGIC) {
        return add_jks(k, data, size, passwords, errmsg);
    }
    if (magic == JCEKS_MAGIC) {
        return fail(errmsg, ERR_MALFORMED, "JCEKS stores are not supported; " CONVERT " -srcstoretype JCEKS");
    }
    if (text_decode(data, size, &text, errmsg) != 0) {
        return add_der(k, data, size, passwords.store != NULL ? passwords.store : passwords.key, errmsg);
    }
    rv = keystore_add_pem(k, text, passwords.key, errmsg);
    explicit_bzero(text, strlen(text));
    free(text);
    return rv;
}

int keystore_add_file(struct keystore *k, const char *path, struct keystore_passwords passwords, char *errmsg)
{
    FILE *file = fopen(path, "rbe");
    uint8_t *data;
    size_t size;
    int rv;

    if (file == NULL) {
        return fail(errmsg, errno == ENOENT ? ERR_NOT_FOUND : ERR_IO, strerror(errno));
    }
    data = malloc(FILE_MAX_BYTES + 1);
    size = data != NULL ? fread(data, 1, FILE_MAX_BYTES + 1, file) : 0;
    passwords.key = passwords.key != NULL ? passwords.key : passwords.store;
    if (data == NULL || ferror(file)) {
        rv = fail(errmsg, ERR_IO, strerror(errno));
    } else if (size > FILE_MAX_BYTES) {
        rv = fail(errmsg, ERR_TOO_BIG, "it is larger than 4 MiB");
    } else {
        rv = add_bytes(k, data, size, passwords, errmsg);
    }
    fclose(file);
    free(data);
    return rv;
}

void keystore_close(struct keystore *k)
{
    EVP_PKEY_free(k->key);
    sk_X509_pop_free(k->certificates, X509_free);
}

/* ---- results ---- */

bool keystore_order_chain(struct keystore *k)
{
    for (int i = 0; k->key != NULL && i < sk_X509_num(k->certificates); i++) {
        if (EVP_PKEY_eq(X509_get0_pubkey(sk_X509_value(k->certificates, i)), k->key) == 1) {
            return sk_X509_unshift(k->certificates, sk_X509_delete(k->certificates, i)) > 0;
        }
    }
    return false;
}

static char *take_text(BIO *bio, bool ok)
{
    char *data = NULL;
    long size = ok && BIO_write(bio, "", 1) == 1 ? BIO_get_mem_data(bio, &data) : 0;
    char *text = size > 1 ? strdup(data) : NULL;

    BIO_free(bio);
    return text;
}

char *keystore_certificates_pem(const struct keystore *k)
{
    BIO *bio = BIO_new(BIO_s_mem());
    bool ok = bio != NULL;

    for (int i = 0; ok && i < sk_X509_num(k->certificates); i++) {
        ok = PEM_write_bio_X509(bio, sk_X509_value(k->certificates, i)) == 1;
    }
    return take_text(bio, ok);
}

char *keystore_key_pem(const struct keystore *k)
{
    BIO *bio = BIO_new(BIO_s_secmem());

    return take_text(bio, bio != NULL && PEM_write_bio_PrivateKey(bio, k->key, NULL, NULL, 0, NULL, NULL) == 1);
}
