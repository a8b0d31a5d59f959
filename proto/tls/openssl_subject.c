/* Writes the subject of a certificate as text: as OpenSSL spells it, which is the name that Cairn shows, and as Java's
 * X500Principal spells it, which is the name in the ACLs of a Kafka cluster. Both follow RFC 2253, but they differ in
 * attribute names, escaping, and the order within a multi-valued RDN. */
#include <arpa/inet.h>
#include <string.h>

#include "proto/tls/openssl.h"

#define REPLACEMENT_CHARACTER "\xef\xbf\xbd"

/* Frees @bio. False: @written is false, or the text does not fit. */
static bool take_text(BIO *bio, bool written, char out[TLS_NAME_SIZE])
{
    int n = written ? (int)BIO_pending(bio) : 0;
    bool fits = written && n < TLS_NAME_SIZE && (n == 0 || BIO_read(bio, out, n) == n);

    out[fits ? n : 0] = '\0';
    BIO_free(bio);
    return fits;
}

bool openssl_name(const X509 *certificate, char out[TLS_NAME_SIZE])
{
    const unsigned long flags = XN_FLAG_RFC2253 & ~ASN1_STRFLGS_ESC_MSB;
    BIO *bio = BIO_new(BIO_s_mem());

    return take_text(bio, bio != NULL && X509_NAME_print_ex(bio, X509_get_subject_name(certificate), 0, flags) >= 0,
                     out);
}

/* ---- without a subject ------------------------------------------------------------------------------------------- */

/* The first alternative name of @type, or NULL. Of the "other" names only Microsoft's user principal name counts. */
static const ASN1_STRING *first_of(const GENERAL_NAMES *names, int type)
{
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);
        if (name->type == type && type != GEN_OTHERNAME) {
            return name->d.ia5;
        }
        if (name->type == type && OBJ_obj2nid(name->d.otherName->type_id) == NID_ms_upn &&
            name->d.otherName->value->type == V_ASN1_UTF8STRING) {
            return name->d.otherName->value->value.utf8string;
        }
    }
    return NULL;
}

void openssl_alternative_name(const X509 *certificate, char out[TLS_NAME_SIZE])
{
    static const struct {
        int type;
        const char *prefix;
    } kinds[] = {{GEN_URI, "URI="}, {GEN_OTHERNAME, "UPN="}, {GEN_EMAIL, "EMAIL="}, {GEN_DNS, "DNS="}};
    GENERAL_NAMES *names = X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);
    BIO *bio = BIO_new(BIO_s_mem());
    bool written = false;

    for (size_t i = 0; bio != NULL && i < sizeof kinds / sizeof kinds[0]; i++) {
        const ASN1_STRING *value = first_of(names, kinds[i].type);
        if (value != NULL) {
            written = BIO_puts(bio, kinds[i].prefix) > 0 &&
                      ASN1_STRING_print_ex(bio, value, ASN1_STRFLGS_RFC2253 & ~ASN1_STRFLGS_ESC_MSB) > 0;
            break;
        }
    }
    (void)take_text(bio, written, out);
    GENERAL_NAMES_free(names);
}

/* A name with a comma, a blank or a NUL is no host name, so no client can depend on it. */
static void add_host(FILE *out, const GENERAL_NAME *name)
{
    const ASN1_STRING *value = name->type == GEN_DNS || name->type == GEN_IPADD ? name->d.ia5 : NULL;
    int size = value != NULL ? ASN1_STRING_length(value) : 0;
    const char *host = size > 0 ? (const char *)ASN1_STRING_get0_data(value) : NULL;
    char address[INET6_ADDRSTRLEN];

    if (name->type == GEN_IPADD) {
        bool is_address = size == sizeof(struct in_addr) || size == sizeof(struct in6_addr);
        host = is_address
                   ? inet_ntop(size == sizeof(struct in_addr) ? AF_INET : AF_INET6, host, address, sizeof address)
                   : NULL;
    } else if (host != NULL && strcspn(host, ", ") != (size_t)size) {
        host = NULL;
    }
    if (host != NULL) {
        (void)fprintf(out, "%s%s", ftell(out) > 0 ? "," : "", host);
    }
}

char *openssl_hosts(const X509 *certificate)
{
    GENERAL_NAMES *names = X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);
    char *hosts = NULL;
    size_t size;
    FILE *out = open_memstream(&hosts, &size);

    for (int i = 0; out != NULL && i < sk_GENERAL_NAME_num(names); i++) {
        add_host(out, sk_GENERAL_NAME_value(names, i));
    }
    GENERAL_NAMES_free(names);
    if (out != NULL && fclose(out) != 0) {
        free(hosts);
        return NULL;
    }
    return hosts;
}

/* ---- Kafka's spelling -------------------------------------------------------------------------------------------- */

/* RFC 2253, section 2.3. Java writes every other attribute as its OID. */
static const char *keyword_of(int nid)
{
    switch (nid) {
    case NID_commonName:
    case NID_localityName:
    case NID_stateOrProvinceName:
    case NID_organizationName:
    case NID_organizationalUnitName:
    case NID_countryName:
    case NID_domainComponent:
    case NID_userId:
        return OBJ_nid2sn(nid);
    case NID_streetAddress:
        return "STREET";
    default:
        return NULL;
    }
}

/* The length of the UTF-8 sequence at @text. If it is malformed, that of the bytes which one U+FFFD replaces. */
static int sequence_length(const uint8_t *text, int size, bool *valid)
{
    uint8_t lead = text[0];
    int length = 1 + (lead >= 0xc2) + (lead >= 0xe0) + (lead >= 0xf0);
    uint8_t low = 0x80 + (lead == 0xe0) * 0x20 + (lead == 0xf0) * 0x10; /* of the second byte */
    uint8_t high = lead == 0xf4 ? 0x8f : 0xbf;
    int n = 1;

    while (lead <= 0xf4 && n < length && n < size && text[n] >= low && text[n] <= high) {
        low = 0x80;
        high = 0xbf;
        n++;
    }
    *valid = lead < 0x80 || (n == length && n > 1 && !(lead == 0xed && text[1] >= 0xa0));
    return n;
}

/* Java reads the bytes of every string type as UTF-8, which garbles BMPString and TeletexString. False: the garbled
 * text would pass for an ordinary name, which may be somebody else's. */
static bool put_string(BIO *bio, const ASN1_STRING *value)
{
    const uint8_t *text = ASN1_STRING_get0_data(value);
    int size = ASN1_STRING_length(value);
    int begin = (int)strspn((const char *)text, " ");
    int end = size;
    bool looks_garbled = false;
    bool ok = true;

    while (end > 0 && text[end - 1] == ' ') {
        end--;
    }
    for (int i = 0; ok && i < size;) {
        bool valid;
        int n = sequence_length(text + i, size - i, &valid);
        if (!valid || text[i] == '\0') {
            looks_garbled = true;
            ok = BIO_puts(bio, valid ? "\\00" : REPLACEMENT_CHARACTER) > 0;
        } else {
            bool escaped = i < begin || i >= end || strchr(",=+<>#;\"\\", text[i]) != NULL;
            ok = (!escaped || BIO_puts(bio, "\\") > 0) && BIO_write(bio, text + i, n) == n;
        }
        i += n;
    }
    return ok && (ASN1_STRING_type(value) != V_ASN1_BMPSTRING || looks_garbled);
}

static bool put_der(BIO *bio, const ASN1_STRING *value)
{
    uint8_t *der = NULL;
    int size = i2d_ASN1_PRINTABLE(value, &der);
    bool ok = size > 0 && BIO_puts(bio, "#") > 0;

    for (int i = 0; ok && i < size; i++) {
        ok = BIO_printf(bio, "%02x", der[i]) > 0;
    }
    OPENSSL_free(der);
    return ok;
}

static bool put_attribute(BIO *bio, const X509_NAME_ENTRY *entry)
{
    const unsigned long strings =
        B_ASN1_PRINTABLESTRING | B_ASN1_T61STRING | B_ASN1_IA5STRING | B_ASN1_BMPSTRING | B_ASN1_UTF8STRING;
    const ASN1_OBJECT *type = X509_NAME_ENTRY_get_object(entry);
    const ASN1_STRING *value = X509_NAME_ENTRY_get_data(entry);
    const char *keyword = keyword_of(OBJ_obj2nid(type));
    char oid[TLS_NAME_SIZE];

    if (OBJ_obj2txt(oid, sizeof oid, type, 1) <= 0 || BIO_printf(bio, "%s=", keyword != NULL ? keyword : oid) <= 0) {
        return false;
    }
    if (keyword != NULL && (ASN1_tag2bit(ASN1_STRING_type(value)) & strings) != 0) {
        return put_string(bio, value);
    }
    return put_der(bio, value);
}

static int rdn_of(const X509_NAME *name, int index)
{
    return X509_NAME_ENTRY_set(X509_NAME_get_entry(name, index));
}

/* The last RDN comes first, but the attributes within one RDN keep their order. */
void openssl_kafka_name(const X509 *certificate, char out[TLS_NAME_SIZE])
{
    const X509_NAME *name = X509_get_subject_name(certificate);
    BIO *bio = BIO_new(BIO_s_mem());
    bool ok = bio != NULL;

    for (int end = X509_NAME_entry_count(name); ok && end > 0;) {
        int begin = end - 1;
        while (begin > 0 && rdn_of(name, begin - 1) == rdn_of(name, begin)) {
            begin--;
        }
        for (int i = begin; ok && i < end; i++) {
            ok = (i == begin || BIO_puts(bio, "+") > 0) && put_attribute(bio, X509_NAME_get_entry(name, i));
        }
        ok = ok && (begin == 0 || BIO_puts(bio, ",") > 0);
        end = begin;
    }
    (void)take_text(bio, ok, out);
}
