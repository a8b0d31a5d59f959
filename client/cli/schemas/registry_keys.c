/* Exports and imports the DEK registry, as records beside those of the topic _schemas. */
#include "client/cli/schemas/registry.h"

#define KEKS "/dek-registry/v1/keks"

static int list_versions(struct cli *cli, const char *kek, const char *subject, const char *algorithm, json_t *keys)
{
    json_t *versions = NULL;
    int rv = registry_ask(cli, "GET", NULL, false, &versions, KEKS "/%s/deks/%s/versions?algorithm=%s", kek, subject,
                          algorithm);

    for (size_t i = 0; i < json_array_size(versions) && rv == EXIT_OK; i++) {
        int version = (int)json_integer_value(json_array_get(versions, i));
        json_t *dek;
        rv = registry_ask(cli, "GET", NULL, false, &dek, KEKS "/%s/deks/%s/versions/%u?algorithm=%s", kek, subject,
                          (unsigned)version, algorithm);
        if (rv == EXIT_OK) {
            (void)json_array_append_new(keys, dek);
        }
    }
    json_decref(versions);
    return rv;
}

static int list_kek(struct cli *cli, const char *name, json_t *keys)
{
    static const char *const algorithms[] = {"AES128_GCM", "AES256_GCM", "AES256_SIV"};
    json_t *subjects = NULL;
    json_t *kek;
    int rv = registry_ask(cli, "GET", NULL, false, &kek, KEKS "/%s", name);

    if (rv != EXIT_OK) {
        return rv;
    }
    (void)json_array_append_new(keys, kek);
    rv = registry_ask(cli, "GET", NULL, false, &subjects, KEKS "/%s/deks", name);
    for (size_t i = 0; i < json_array_size(subjects); i++) {
        for (size_t k = 0; k < sizeof algorithms / sizeof algorithms[0] && rv == EXIT_OK; k++) {
            rv = list_versions(cli, name, json_string_value(json_array_get(subjects, i)), algorithms[k], keys);
        }
    }
    json_decref(subjects);
    return rv;
}

int registry_list_keys(struct cli *cli, json_t **keys)
{
    json_t *keks = NULL;
    int rv = registry_ask(cli, "GET", NULL, false, &keks, KEKS);

    *keys = json_array();
    for (size_t i = 0; i < json_array_size(keks) && rv == EXIT_OK; i++) {
        rv = list_kek(cli, json_string_value(json_array_get(keks, i)), *keys);
    }
    json_decref(keks);
    return rv;
}

int registry_export_keys(struct cli *cli)
{
    json_t *keys;
    int rv = registry_list_keys(cli, &keys);

    cli_limit(0); /* a slow reader may take its time */
    /* Confluent's registry fails on a record of an unknown type, but does not look at the value of this one. */
    for (size_t i = 0; i < json_array_size(keys); i++) {
        registry_write_record(stdout, json_pack("{s:s, s:i}", "keytype", "NOOP", "magic", 0),
                              json_incref(json_array_get(keys, i)));
    }
    json_decref(keys);
    return rv;
}

int registry_import_keys(struct cli *cli, const json_t *keys, struct registry_import *result)
{
    int rv = EXIT_OK;

    for (size_t i = 0; i < json_array_size(keys) && rv == EXIT_OK; i++) {
        json_t *key = json_incref(json_array_get(keys, i));
        const char *kek = json_string_value(json_object_get(key, "kekName"));
        bool refused = false;

        rv = kek != NULL ? registry_try(cli, "POST", key, &refused, KEKS "/%s/deks", kek)
                         : registry_try(cli, "POST", key, &refused, KEKS);
        result->n_refused += refused;
        result->n_keys += rv == EXIT_OK && !refused;
    }
    return rv;
}
