/* Confluent's DEK registry, in which serializers keep the wrapped keys of encrypted fields. They rely on 404 for a
 * missing key, and on 409 if another client has registered it first. */
#include <stdlib.h>
#include <string.h>

#include "node/registry/rest_internal.h"
#include "node/service/admin/mirror_ownership.h"
#include "node/service/schema/key_json.h"
#include "node/service/service_rights.h"
#include "node/service/service_view.h"

#define BODY_MAX_BYTES ((size_t)8 * REGISTRY_KEY_MAX_BYTES) /* with the escapes that JSON needs */

static const struct registry_keys *keys_of(const struct rest *r)
{
    return &service_registry(r->service)->keys;
}

static void answer_key(struct rest *r, const RegistryKey *key)
{
    json_t *json = key_json_write(key);

    r->out.failed |= json_dumpf(json, rest_write(r), JSON_COMPACT) != 0;
    json_decref(json);
    rest_finish(r);
}

/* NULL: the request has been answered. */
static const RegistryKey *find_key(struct rest *r, RegistryKey id)
{
    const RegistryKey *key = registry_keys_find(keys_of(r), &id);

    if (key == NULL) {
        rest_fail(r, REST_NO_KEY, "Key '%.512s' not found", registry_key_is_kek(&id) ? id.kek : id.subject);
    }
    return key;
}

static const RegistryKey *find_kek(struct rest *r)
{
    return find_key(r, registry_key_id(r->kek, "", DEK_NO_ALGORITHM, 0));
}

/* ---- reading ---- */

void rest_get_keks(struct rest *r)
{
    const struct registry_keys *all = keys_of(r);
    const char *listed = "";

    rest_list_begin(r);
    for (size_t i = 0; i < all->n; i++) {
        const RegistryKey *key = all->items[i];
        if (strcmp(key->kek, listed) == 0) {
            continue;
        }
        if (r->query.prefix[0] == '\0' ||
            (!registry_key_is_kek(key) && rest_has_prefix(key->subject, r->query.prefix) &&
             service_may(r->service, &r->ctx, ACL_DESCRIBE, ACL_SUBJECT, key->subject))) {
            listed = key->kek;
            if (rest_list_next(r)) {
                json_printer_text(&r->out, listed);
            }
        }
    }
    rest_list_end(r);
}

void rest_get_kek(struct rest *r)
{
    const RegistryKey *kek = find_kek(r);

    if (kek != NULL) {
        answer_key(r, kek);
    }
}

void rest_get_dek_subjects(struct rest *r)
{
    const struct registry_keys *all = keys_of(r);
    const RegistryKey *kek = find_kek(r);

    if (kek == NULL) {
        return;
    }
    rest_list_begin(r);
    for (size_t i = registry_keys_seek(all, kek) + 1; i < all->n && !registry_key_is_kek(all->items[i]); i++) {
        const char *subject = all->items[i]->subject;
        if (strcmp(subject, all->items[i - 1]->subject) != 0 &&
            service_may(r->service, &r->ctx, ACL_DESCRIBE, ACL_SUBJECT, subject) && rest_list_next(r)) {
            json_printer_text(&r->out, subject);
        }
    }
    rest_list_end(r);
}

/* The DEKs that the address names. False: the request has been answered. */
static bool read_dek_id(struct rest *r, RegistryKey *id)
{
    const char *algorithm = r->query.algorithm;

    *id = registry_key_id(r->kek, r->args[0], algorithm != NULL ? dek_algorithm_named(algorithm) : DEK_AES256_GCM, 1);
    if (id->algorithm == DEK_NO_ALGORITHM) {
        rest_fail(r, REST_BAD_PARAMETER, "the parameter \"algorithm\" must be AES128_GCM, AES256_GCM or AES256_SIV");
        return false;
    }
    return (r->args[1] == NULL || rest_version_number(r, r->args[1], &id->version)) && find_kek(r) != NULL;
}

void rest_get_dek_versions(struct rest *r)
{
    const struct registry_keys *all = keys_of(r);
    RegistryKey id;

    if (!read_dek_id(r, &id)) {
        return;
    }
    size_t begin = registry_keys_seek(all, &id);
    id.version = UINT32_MAX;
    size_t end = registry_keys_seek(all, &id);
    rest_list_begin(r);
    for (size_t i = begin; i < end; i++) {
        if (rest_list_next(r)) {
            (void)fprintf(rest_write(r), "%u", all->items[i]->version);
        }
    }
    rest_list_end(r);
}

void rest_get_dek(struct rest *r)
{
    RegistryKey id;

    if (!read_dek_id(r, &id)) {
        return;
    }
    /* A version never changes, so consumers get it even without a majority. But a newer one may exist. */
    if (id.version == 0 && !r->confirmed) {
        rest_fail(r, REST_NO_KEY, "not found"); /* confirms, and runs again */
        return;
    }
    const RegistryKey *dek = find_key(r, id);
    if (dek != NULL) {
        answer_key(r, dek);
    }
}

/* ---- registering ---- */

static void refuse_existing(struct rest *r, const RegistryKey *key)
{
    char name[REGISTRY_KEY_NAME_SIZE];

    rest_fail(r, REST_KEY_EXISTS, "%s already exists%s", registry_key_name(key, name),
              registry_keys_conflict(keys_of(r), key) ? " with another value" : "");
}

static void registered(struct rest *r)
{
    const RegistryKey *key = &r->key->key;

    if (r->schema.reply.value == 0 && !r->imports_key) {
        refuse_existing(r, key);
    } else {
        answer_key(r, key);
    }
}

/* A serializer registers its key before the topic refuses its record. The source's key could then never be copied. */
static bool check_not_mirrored(struct rest *r, const char *subject)
{
    char topic[METADATA_NAME_MAX + 1];
    char text[ERRMSG_SIZE];

    if (registry_topic_of(subject, topic, sizeof topic) != NULL &&
        mirror_check_new_name(service_metadata(r->service), topic, true, text) != 0) {
        rest_fail(r, REST_NOT_PERMITTED, "the keys of subject \"%.512s\" must come from the mirror's source: %s",
                  subject, text);
        return false;
    }
    return true;
}

/* Consumers of the target would try to decrypt the delivered records with the target's key. */
static bool check_not_schedule(struct rest *r, const char *subject)
{
    char name[METADATA_NAME_MAX + 1];
    const struct metadata_topic *topic = registry_topic_of(subject, name, sizeof name) != NULL
                                             ? metadata_fsm_topic_named(service_metadata(r->service), name)
                                             : NULL;

    if (topic != NULL && topic->rules.schedule.enabled) {
        const char *target = metadata_topic_config(topic, "schedule.target");
        char named[METADATA_NAME_MAX + 8] = "";

        if (service_sees_topic(r->service, &r->ctx, target)) {
            (void)snprintf(named, sizeof named, ", \"%s\"", target);
        }
        rest_fail(r, REST_NOT_PERMITTED,
                  "\"%s\" is a schedule topic, and consumers of its target could not decrypt with its key: give the "
                  "serializer the target's name%s",
                  name, named);
        return false;
    }
    return true;
}

/* A key that brings its time "ts" is an import, which can be repeated. */
static void register_key(struct rest *r)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;

    if (!key_json_read(r->key_body, r->kek, r->args[0], false, r->key)) {
        rest_fail(r, REST_INVALID_KEY, "%s", r->key->errmsg);
        return;
    }
    RegistryKey *key = &r->key->key;
    const RegistryKey *here = registry_keys_find(keys_of(r), key);
    r->imports_key = key->created_ms != 0;
    if (r->imports_key && !rest_authorize(r, ACL_ALTER_CONFIGS, NULL)) {
        return;
    }
    if (here != NULL && r->imports_key && !registry_keys_conflict(keys_of(r), key)) {
        answer_key(r, here);
    } else if (here != NULL) {
        refuse_existing(r, key);
    } else if (!r->imports_key && !service_schema_may_register(r->service)) {
        rest_fail(r, REST_TOO_MANY, "more registrations than schema.registrations.per.second allows, try again");
    } else if (r->imports_key || (check_not_mirrored(r, key->subject) && check_not_schedule(r, key->subject))) {
        key->created_ms = r->imports_key ? key->created_ms : service_wall_ms(r->service);
        command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_REGISTER_KEY;
        command.register_key = key;
        rest_change(r, &command, registered);
    }
}

/* False: the request has been answered. */
static bool read_body(struct rest *r)
{
    if (r->call->body_size > BODY_MAX_BYTES) {
        rest_fail(r, REST_INVALID_KEY, "a key has at most %u bytes", REGISTRY_KEY_MAX_BYTES);
        return false;
    }
    if (r->key_body == NULL) {
        r->key_body = json_loadb(r->call->body, r->call->body_size, 0, NULL);
    }
    if (!json_is_object(r->key_body)) { /* The parser's message could quote a key. */
        rest_fail(r, REST_INVALID_BODY, "the request is not a JSON object");
        return false;
    }
    r->key = r->key != NULL ? r->key : malloc(sizeof *r->key);
    if (r->key == NULL) {
        rest_fail(r, REST_STORE, "%s", err_text(ERR_NOMEM));
        return false;
    }
    return true;
}

/* Serializers register their KEK on first use, and nothing in that request names a subject. */
void rest_register_kek(struct rest *r)
{
    if (!service_may_some(r->service, &r->ctx, ACL_WRITE, ACL_SUBJECT) &&
        service_authorize_as(r->service, &r->ctx, ACL_ALTER_CONFIGS, ACL_CLUSTER, ACL_CLUSTER_NAME) != 0) {
        rest_fail(r, REST_FORBIDDEN,
                  "user %s is not authorized for \"write\" on any subject, or for \"alter-configs\" on the cluster",
                  r->ctx.who->principal);
    } else if (read_body(r)) {
        register_key(r);
    }
}

/* Older clients name the subject only in the body. False: the request has been answered. */
static bool read_subject(struct rest *r)
{
    const char *sent = json_string_value(json_object_get(r->key_body, "subject"));
    const char *around = r->args[0] != NULL ? r->args[0] : r->query.subject;
    char context[REGISTRY_SUBJECT_MAX + 1];

    if (sent == NULL) {
        if (r->args[0] == NULL) {
            rest_fail(r, REST_INVALID_KEY, "\"subject\" is missing or is not a string");
            return false;
        }
        return true;
    }
    (void)snprintf(context, sizeof context, "%.*s", (int)registry_context_size(around), around);
    char *subject = rest_qualify(service_registry(r->service), context, sent);
    if (subject == NULL) {
        rest_fail(r, REST_STORE, "%s", err_text(ERR_NOMEM));
        return false;
    }
    if (r->args[0] != NULL && strcmp(subject, r->args[0]) != 0) {
        free(subject);
        rest_fail(r, REST_INVALID_KEY, "\"subject\" differs from the subject in the address");
        return false;
    }
    free(r->subject);
    r->args[0] = r->subject = subject;
    return rest_authorize(r, ACL_WRITE, subject);
}

void rest_register_dek(struct rest *r)
{
    if (read_body(r) && read_subject(r) && rest_check_name(r, false) && find_kek(r) != NULL) {
        register_key(r);
    }
}

void rest_refuse_key_change(struct rest *r)
{
    rest_fail(r, REST_NOT_PERMITTED,
              "keys cannot be changed, deleted or tested, because records and backups may need them and Cairn never "
              "contacts a KMS. To stop using a key, name a new KEK in the rule; to revoke it, disable it in the KMS");
}
