#include "proto/tls/tls_issue.h"

#include <openssl/pem.h>
#include <string.h>

#include "proto/tls/openssl.h"

#define SERIAL_BITS 127
#define HOSTS_TEXT_SIZE 8192

static bool extend(X509 *certificate, X509 *issuer, int what, const char *value)
{
    X509_EXTENSION *extension;
    X509V3_CTX ctx = {0};
    bool ok;

    X509V3_set_ctx(&ctx, issuer, certificate, NULL, NULL, 0);
    extension = X509V3_EXT_nconf_nid(NULL, &ctx, what, value);
    ok = extension != NULL && X509_add_ext(certificate, extension, -1);
    X509_EXTENSION_free(extension);
    return ok;
}

static bool name_hosts(X509 *certificate, const char *hosts)
{
    char text[HOSTS_TEXT_SIZE] = "";
    size_t n = 0;

    while (*hosts != '\0' && n < sizeof text) {
        size_t size = strcspn(hosts, ",");
        bool numeric = memchr(hosts, ':', size) != NULL || strspn(hosts, "0123456789.") == size;
        n += (size_t)snprintf(text + n, sizeof text - n, "%s%s:%.*s", n > 0 ? "," : "", numeric ? "IP" : "DNS",
                              (int)size, hosts);
        hosts += size + (hosts[size] == ',');
    }
    return n < sizeof text && extend(certificate, certificate, NID_subject_alt_name, text);
}

static bool limit_use(X509 *c, X509 *issuer, const struct tls_order *order)
{
    if (order->authority == NULL) {
        return extend(c, issuer, NID_basic_constraints, "critical,CA:TRUE,pathlen:0") &&
               extend(c, issuer, NID_key_usage, "critical,keyCertSign,cRLSign");
    }
    return extend(c, issuer, NID_basic_constraints, "critical,CA:FALSE") &&
           extend(c, issuer, NID_key_usage, "critical,digitalSignature") &&
           extend(c, issuer, NID_authority_key_identifier, "keyid") &&
           extend(c, issuer, NID_ext_key_usage, order->hosts != NULL ? "serverAuth,clientAuth" : "clientAuth") &&
           (order->hosts == NULL || name_hosts(c, order->hosts));
}

static bool describe(X509 *c, EVP_PKEY *key, X509 *issuer, const struct tls_order *order)
{
    const unsigned char *name = (const unsigned char *)order->common_name;
    BIGNUM *serial = BN_new();
    bool ok = serial != NULL && BN_rand(serial, SERIAL_BITS, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) &&
              BN_to_ASN1_INTEGER(serial, X509_get_serialNumber(c)) != NULL;

    BN_free(serial);
    return ok && X509_set_version(c, X509_VERSION_3) && X509_set_pubkey(c, key) &&
           X509_NAME_add_entry_by_txt(X509_get_subject_name(c), "CN", MBSTRING_UTF8, name, -1, -1, 0) &&
           X509_set_issuer_name(c, X509_get_subject_name(issuer)) &&
           ASN1_TIME_set(X509_getm_notBefore(c), (time_t)(order->from_ms / 1000)) != NULL &&
           ASN1_TIME_set(X509_getm_notAfter(c), (time_t)(order->until_ms / 1000)) != NULL &&
           extend(c, issuer, NID_subject_key_identifier, "hash") && limit_use(c, issuer, order);
}

/* Of the certificate, or of the key if there is none. */
static char *pem_of(X509 *certificate, EVP_PKEY *key)
{
    BIO *bio = BIO_new(BIO_s_secmem());
    char *text = NULL;

    if (bio != NULL && (certificate != NULL ? PEM_write_bio_X509(bio, certificate)
                                            : PEM_write_bio_PrivateKey(bio, key, NULL, NULL, 0, NULL, NULL)) &&
        BIO_write(bio, "", 1) == 1 && BIO_get_mem_data(bio, &text) > 0) {
        text = strdup(text);
    }
    BIO_free(bio);
    return text;
}

int tls_issue(const struct tls_order *order, struct tls_pair *out, char *errmsg)
{
    const struct tls_pair *authority = order->authority;
    STACK_OF(X509) *issuers = authority != NULL ? openssl_certificates(authority->certificate) : NULL;
    EVP_PKEY *issuer_key = authority != NULL ? openssl_key(authority->key) : NULL;
    EVP_PKEY *key = EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256");
    X509 *certificate = X509_new();
    X509 *issuer = authority != NULL ? sk_X509_value(issuers, 0) : certificate;
    struct tls_pair pair = {0};
    int rv = ERR_INVALID;

    if (authority != NULL && (issuer == NULL || issuer_key == NULL || X509_check_private_key(issuer, issuer_key) != 1)) {
        snprintf(errmsg, ERRMSG_SIZE, "the authority's certificate or key is damaged, or they do not fit each other");
    } else if (key == NULL || certificate == NULL || !describe(certificate, key, issuer, order) ||
               X509_sign(certificate, authority != NULL ? issuer_key : key, EVP_sha256()) <= 0 ||
               (pair.certificate = pem_of(certificate, NULL)) == NULL || (pair.key = pem_of(NULL, key)) == NULL) {
        snprintf(errmsg, ERRMSG_SIZE, "no certificate can be made for %.80s: %s", order->common_name, openssl_reason());
        tls_pair_close(&pair);
    } else {
        *out = pair;
        rv = 0;
    }
    sk_X509_pop_free(issuers, X509_free);
    EVP_PKEY_free(issuer_key);
    EVP_PKEY_free(key);
    X509_free(certificate);
    return rv;
}

void tls_pair_close(struct tls_pair *pair)
{
    if (pair->key != NULL) {
        explicit_bzero(pair->key, strlen(pair->key));
    }
    free(pair->key);
    free(pair->certificate);
    *pair = (struct tls_pair){0};
}

bool tls_issued_by(const char *certificate, const struct tls_pair *authority)
{
    STACK_OF(X509) *own = openssl_certificates(certificate);
    STACK_OF(X509) *issuers = openssl_certificates(authority->certificate);
    bool issued = own != NULL && issuers != NULL &&
                  X509_verify(sk_X509_value(own, 0), X509_get0_pubkey(sk_X509_value(issuers, 0))) == 1;

    sk_X509_pop_free(own, X509_free);
    sk_X509_pop_free(issuers, X509_free);
    return issued;
}

char *tls_hosts_of(const char *certificate)
{
    STACK_OF(X509) *chain = openssl_certificates(certificate);
    char *hosts = chain != NULL ? openssl_hosts(sk_X509_value(chain, 0)) : NULL;

    sk_X509_pop_free(chain, X509_free);
    return hosts;
}
