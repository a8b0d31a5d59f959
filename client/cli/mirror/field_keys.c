#include "client/cli/mirror/field_keys.h"

#include <string.h>

#include "client/cli/cluster/own_rights.h"
#include "client/cli/mirror/exporter.h"
#include "client/cli/schemas/registry.h"

#define NAME_SIZE 2048
#define REPLAY_ADVICE                                                                                                  \
    "Do not replay the old primary's records of these subjects as they are, because consumers could not decrypt "      \
    "them. Encrypt them again first: see \"Conflicting keys\" in the manual's reference for mirrors.\n"

static const char *text_of(const json_t *key, const char *member)
{
    const char *text = json_string_value(json_object_get(key, member));

    return text != NULL ? text : "";
}

static bool is_kek(const json_t *key)
{
    return text_of(key, "kekName")[0] == '\0';
}

static const char *key_name(const json_t *key, char out[NAME_SIZE])
{
    if (is_kek(key)) {
        (void)snprintf(out, NAME_SIZE, "KEK \"%s\"", text_of(key, "name"));
    } else {
        (void)snprintf(out, NAME_SIZE, "DEK %lld of subject \"%s\" (KEK \"%s\", %s)",
                       (long long)json_integer_value(json_object_get(key, "version")), text_of(key, "subject"),
                       text_of(key, "kekName"), text_of(key, "algorithm"));
    }
    return out;
}

/* As registry_keys_conflict() on the nodes. */
static bool differ(const json_t *a, const json_t *b)
{
    static const char *const members[] = {"encryptedKeyMaterial", "kmsType", "kmsKeyId"};

    for (size_t i = 0; i < sizeof members / sizeof members[0]; i++) {
        if (strcmp(text_of(a, members[i]), text_of(b, members[i])) != 0) {
            return true;
        }
    }
    return false;
}

static void find_differences(struct field_keys *k)
{
    json_t *promoted = json_object();
    char name[NAME_SIZE];

    for (size_t i = 0; i < json_array_size(k->keys[PROMOTED]); i++) {
        json_t *key = json_array_get(k->keys[PROMOTED], i);
        (void)json_object_set(promoted, key_name(key, name), key);
    }
    for (size_t i = 0; i < json_array_size(k->keys[OLD_PRIMARY]); i++) {
        json_t *key = json_array_get(k->keys[OLD_PRIMARY], i);
        const json_t *other = json_object_get(promoted, key_name(key, name));

        if (other == NULL) {
            (void)json_array_append(k->missing, key);
        } else if (differ(key, other)) {
            (void)fprintf(stderr, "cairn: %s differs between the two clusters\n", escaped(name));
            if (is_kek(key)) {
                k->kek_conflict = true;
            } else {
                (void)json_object_set_new(k->subjects, text_of(key, "subject"), json_true());
            }
        }
    }
    json_decref(promoted);
}

int field_keys_compare(struct field_keys *k, struct cli *old_primary, struct cli *promoted)
{
    *k = (struct field_keys){.clusters = {old_primary, promoted}, .missing = json_array(), .subjects = json_object()};
    for (int side = 0; side < KEY_SIDES; side++) {
        struct cli *cli = k->clusters[side];

        cli_answered(cli); /* the time limit starts again */
        int rv = registry_list_keys(cli, &k->keys[side]);
        cli_limit(0);
        if (rv != EXIT_OK) {
            (void)fprintf(stderr, "cairn: the keys of encrypted fields could not be compared\n");
            return rv;
        }
        if (json_array_size(k->keys[side]) == 0) {
            break;
        }
        if (!own_rights_unlimited(cli, cli->timeout_ms)) {
            (void)fprintf(stderr, "warning: the keys of any subjects that ACLs hide from you in %s are not compared\n",
                          escaped(cli->bootstrap));
        }
    }
    find_differences(k);
    return EXIT_OK;
}

int field_keys_check(const struct field_keys *k, bool keep_both)
{
    if (k->kek_conflict) {
        return mirrors_fail("nothing was changed. This cluster cannot hold both KEKs, so keep it for reading "
                            "its own records, and mirror the promoted cluster into a new one");
    }
    if (json_object_size(k->subjects) > 0 && !keep_both) {
        return mirrors_fail("nothing was changed, because neither cluster could decrypt the other's records. Add "
                            "--keep-both-keys to store these keys in both clusters under new subjects, with which the "
                            "records of both stay readable");
    }
    return EXIT_OK;
}

static int import_keys(struct cli *cli, const json_t *keys)
{
    struct registry_import result = {0};

    cli_answered(cli);
    int rv = registry_import_keys(cli, keys, &result);
    cli_limit(0);
    if (rv != EXIT_OK || result.n_refused > 0) {
        (void)fprintf(stderr, "cairn: keys of encrypted fields could not be copied to %s: run the command again\n",
                      escaped(cli->bootstrap));
        return rv != EXIT_OK ? rv : EXIT_FAILED;
    }
    return EXIT_OK;
}

/* Deserializers derive TOPIC-key or TOPIC-value from a topic's name, so the cluster's id goes before that suffix. */
static const char *new_subject(const char *subject, const char *cluster_id, char out[NAME_SIZE])
{
    const char *suffix = strrchr(subject, '-');

    if (suffix == NULL || (strcmp(suffix, "-key") != 0 && strcmp(suffix, "-value") != 0)) {
        suffix = subject + strlen(subject);
    }
    (void)snprintf(out, NAME_SIZE, "%.*s.%.8s%s", (int)(suffix - subject), subject, cluster_id, suffix);
    return out;
}

/* Also the versions that do not conflict, so that the new subject reads all that this side has written. */
static int copy_to_new_subjects(const struct field_keys *k, int side)
{
    json_t *copies = json_array();
    char name[NAME_SIZE];
    const char *subject;
    json_t *unused;
    char id[37] = "";
    int rv = mirrors_cluster_id(k->clusters[side], id);

    for (size_t i = 0; i < json_array_size(k->keys[side]); i++) {
        json_t *key = json_array_get(k->keys[side], i);

        if (json_object_get(k->subjects, text_of(key, "subject")) != NULL) {
            json_t *copy = json_copy(key);
            (void)json_object_set_new(copy, "subject", json_string(new_subject(text_of(key, "subject"), id, name)));
            (void)json_array_append_new(copies, copy);
        }
    }
    for (int to = 0; to < KEY_SIDES && rv == EXIT_OK; to++) {
        rv = import_keys(k->clusters[to], copies);
    }
    json_decref(copies);
    if (rv != EXIT_OK) {
        return rv;
    }
    json_object_foreach (k->subjects, subject, unused) {
        (void)fprintf(stderr, "The %s's keys of subject \"%s\"", side == PROMOTED ? "promoted cluster" : "old primary",
                      escaped(subject));
        (void)fprintf(stderr, " are now in both clusters as \"%s\".\n", escaped(new_subject(subject, id, name)));
    }
    return EXIT_OK;
}

/* A new subject's DEK needs its KEK, which may be in either cluster only. */
static int copy_keks_back(const struct field_keys *k)
{
    json_t *keks = json_array();

    for (size_t i = 0; i < json_array_size(k->keys[PROMOTED]); i++) {
        if (is_kek(json_array_get(k->keys[PROMOTED], i))) {
            (void)json_array_append(keks, json_array_get(k->keys[PROMOTED], i));
        }
    }
    int rv = import_keys(k->clusters[OLD_PRIMARY], keks);
    json_decref(keks);
    return rv;
}

int field_keys_copy(const struct field_keys *k)
{
    size_t n = json_array_size(k->missing);
    int rv = n > 0 ? import_keys(k->clusters[PROMOTED], k->missing) : EXIT_OK;

    if (rv == EXIT_OK && n > 0) {
        (void)fprintf(stderr, "Copied %zu key%s of encrypted fields that the promoted cluster lacked.\n", n,
                      n == 1 ? "" : "s");
    }
    if (rv != EXIT_OK || json_object_size(k->subjects) == 0) {
        return rv;
    }
    rv = copy_keks_back(k);
    for (int side = 0; side < KEY_SIDES && rv == EXIT_OK; side++) {
        rv = copy_to_new_subjects(k, side);
    }
    if (rv == EXIT_OK) {
        (void)fprintf(stderr, "warning: to decrypt one cluster's records in the other, deserializers need these new "
                              "subjects. " REPLAY_ADVICE);
    }
    return rv;
}

void field_keys_free(struct field_keys *k)
{
    json_decref(k->keys[OLD_PRIMARY]);
    json_decref(k->keys[PROMOTED]);
    json_decref(k->missing);
    json_decref(k->subjects);
}

void field_keys_warn(struct cli *old_primary, struct cli *promoted)
{
    struct field_keys k;
    char name[NAME_SIZE];

    (void)field_keys_compare(&k, old_primary, promoted);
    if (k.kek_conflict || json_object_size(k.subjects) > 0) {
        (void)fputs(REPLAY_ADVICE, stderr);
    }
    for (size_t i = 0; i < json_array_size(k.missing); i++) {
        (void)fprintf(stderr, "warning: the promoted cluster lacks %s\n",
                      escaped(key_name(json_array_get(k.missing, i), name)));
    }
    if (json_array_size(k.missing) > 0) {
        (void)fprintf(stderr, "Before a replay, copy them with \"cairn schema export\" and \"cairn schema import\".\n");
    }
    field_keys_free(&k);
}
