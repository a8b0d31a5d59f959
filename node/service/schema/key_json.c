#include "node/service/schema/key_json.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "proto/base/base64.h"
#include "proto/schema/json_exact.h"

/* The properties in which the KMS drivers take credentials. */
static const char *const secret_props[] = {"secret",
                                           "old.secret",
                                           "secret.access.key",
                                           "ssl.keystore.password",
                                           "client.secret",
                                           "private.key",
                                           "approle.secret.id",
                                           "token.id",
                                           NULL};
static const char *const kek_members[] = {"name", "kmsType", "kmsKeyId", "kmsProps", "doc", "ts", NULL};
static const char *const dek_members[] = {"kekName", "subject", "version", "algorithm", "encryptedKeyMaterial",
                                          "ts",      NULL};

static bool is_one_of(const char *text, const char *const *words)
{
    while (*words != NULL && strcmp(text, *words) != 0) {
        words++;
    }
    return *words != NULL;
}

__attribute__((format(printf, 2, 3))) static bool refuse(struct parsed_key *out, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    (void)vsnprintf(out->errmsg, sizeof out->errmsg, format, args);
    va_end(args);
    return false;
}

enum dek_algorithm dek_algorithm_named(const char *name)
{
    for (enum dek_algorithm a = DEK_AES128_GCM; a < DEK_ALGORITHM_END; a++) {
        if (strcmp(name, dek_algorithm_names[a]) == 0) {
            return a;
        }
    }
    return DEK_NO_ALGORITHM;
}

/* NULL: it is missing or null. */
static json_t *member_of(const json_t *json, const char *name)
{
    json_t *value = json_object_get(json, name);

    return json_is_null(value) ? NULL : value;
}

/* Leaves *@text as it is if the member is missing. */
static bool read_text(const json_t *json, const char *name, bool required, char **text, struct parsed_key *out)
{
    const json_t *value = member_of(json, name);

    if (value == NULL && !required) {
        return true;
    }
    *text = (char *)(uintptr_t)json_exact_string(value);
    if (*text == NULL || strlen(*text) != json_string_length(value) || (required && (*text)[0] == '\0')) {
        return refuse(out, "\"%s\" is missing or is not a string", name);
    }
    return true;
}

static bool check_members(json_t *json, const char *const *known, struct parsed_key *out)
{
    const char *name;
    json_t *value;

    json_object_foreach (json, name, value) {
        if (is_one_of(name, known) || json_is_null(value) || json_is_false(value)) {
            continue;
        }
        if (strcmp(name, "shared") == 0) {
            return refuse(out, "shared KEKs are not supported, because Cairn never unwraps a key: set \"shared\" to "
                               "false, and give the clients access to the KMS");
        }
        return refuse(out, "the field \"%.60s\" is not supported", name);
    }
    return true;
}

static bool read_props(json_t *props, bool is_copy, struct parsed_key *out)
{
    const char *name;
    json_t *value;
    void *next;

    if (props != NULL && !json_is_object(props)) {
        return refuse(out, "\"kmsProps\" must map names to strings");
    }
    json_object_foreach_safe (props, next, name, value) {
        if (is_one_of(name, secret_props) && !is_copy) {
            return refuse(out,
                          "\"kmsProps\" must not hold the credential \"%s\", because every client can read it: "
                          "configure it in the clients",
                          name);
        }
        if (is_one_of(name, secret_props) || json_is_null(value)) {
            (void)json_object_del(props, name);
        } else if (!json_is_string(value)) {
            return refuse(out, "\"kmsProps\" must map names to strings");
        }
    }
    size_t size =
        json_object_size(props) == 0 ? 0 : json_dumpb(props, out->kms_props, sizeof out->kms_props, JSON_COMPACT);
    if (size >= sizeof out->kms_props) {
        return refuse(out, "a key has at most %u bytes", REGISTRY_KEY_MAX_BYTES);
    }
    out->kms_props[size] = '\0';
    out->key.kms_props = out->kms_props;
    return true;
}

static bool is_kek_name(const char *name)
{
    for (const unsigned char *c = (const unsigned char *)name; *c != '\0'; c++) {
        if (*c < 0x80 && !isalnum(*c) && strchr("_-.", *c) == NULL) {
            return false;
        }
    }
    return name[0] != '.' && strlen(name) <= REGISTRY_KEK_NAME_MAX;
}

static bool read_kek(const json_t *json, bool is_copy, struct parsed_key *out)
{
    RegistryKey *key = &out->key;

    if (!read_text(json, "name", true, &key->kek, out) || !read_text(json, "kmsType", true, &key->kms_type, out) ||
        !read_text(json, "kmsKeyId", true, &key->kms_key_id, out) || !read_text(json, "doc", false, &key->doc, out)) {
        return false;
    }
    if (!is_kek_name(key->kek)) {
        return refuse(out, "a KEK's name has up to %u letters, digits, '_', '-' and '.', and does not begin with '.'",
                      REGISTRY_KEK_NAME_MAX);
    }
    return read_props(member_of(json, "kmsProps"), is_copy, out);
}

static bool read_dek(const json_t *json, struct parsed_key *out)
{
    const json_t *version = member_of(json, "version");
    json_int_t number = version != NULL ? json_integer_value(version) : 1;
    char *algorithm = (char *)(uintptr_t)dek_algorithm_names[DEK_AES256_GCM];
    RegistryKey *key = &out->key;
    uint8_t material[REGISTRY_KEY_MAX_BYTES];
    size_t size;

    if (!read_text(json, "algorithm", false, &algorithm, out) ||
        !read_text(json, "encryptedKeyMaterial", true, &key->material, out)) {
        return false;
    }
    if (number < 1 || number > INT32_MAX) {
        return refuse(out, "\"version\" must be a number from 1 to %d", INT32_MAX);
    }
    key->version = (uint32_t)number;
    key->algorithm = dek_algorithm_named(algorithm);
    if (key->algorithm == DEK_NO_ALGORITHM) {
        return refuse(out, "\"algorithm\" must be AES128_GCM, AES256_GCM or AES256_SIV");
    }
    if (!base64_decode(BASE64_PADDED, key->material, strlen(key->material), material, sizeof material, &size)) {
        return refuse(out, "\"encryptedKeyMaterial\" must be base64, and a key has at most %u bytes",
                      REGISTRY_KEY_MAX_BYTES);
    }
    return true;
}

bool key_json_read(json_t *json, const char *kek, const char *subject, bool is_copy, struct parsed_key *out)
{
    const json_t *ts = member_of(json, "ts");

    out->key = registry_key_id(kek != NULL ? kek : "", kek != NULL ? subject : "", DEK_NO_ALGORITHM, 0);
    out->key.created_ms = json_integer_value(ts);
    if (ts != NULL && out->key.created_ms <= 0) {
        return refuse(out, "\"ts\" must be a time in milliseconds since 1970");
    }
    if (!is_copy && !check_members(json, kek != NULL ? dek_members : kek_members, out)) {
        return false;
    }
    return kek != NULL ? read_dek(json, out) : read_kek(json, is_copy, out);
}

json_t *key_json_write(const RegistryKey *key)
{
    if (registry_key_is_kek(key)) {
        json_t *props = json_loads(key->kms_props[0] != '\0' ? key->kms_props : "{}", JSON_ALLOW_NUL, NULL);
        return json_pack("{s:s, s:s, s:s, s:o, s:s*, s:b, s:I}", "name", key->kek, "kmsType", key->kms_type, "kmsKeyId",
                         key->kms_key_id, "kmsProps", props, "doc", key->doc[0] != '\0' ? key->doc : NULL, "shared",
                         false, "ts", (json_int_t)key->created_ms);
    }
    return json_pack("{s:s, s:s, s:I, s:s, s:s, s:I}", "kekName", key->kek, "subject", key->subject, "version",
                     (json_int_t)key->version, "algorithm", dek_algorithm_names[key->algorithm], "encryptedKeyMaterial",
                     key->material, "ts", (json_int_t)key->created_ms);
}
