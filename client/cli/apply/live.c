#include "client/cli/apply/live.h"

#include <cairn/operate.h>
#include <stdlib.h>

#include "client/cli/schemas/registry.h"
#include "client/src/admin/admin_config.h"
#include "proto/native/operate.pb-c.h"
#include "proto/schema/json_printer.h"

#define SETTINGS_PAGE 500u /* subjects; so that an answer fits in a frame */

static void fail(struct live *l, int status, const char *why)
{
    l->status = status;
    l->why = apply_format("%s", why);
    if (!l->quiet) {
        (void)fprintf(stderr, "cairn: %s\n", why);
    }
}

static bool succeeded(struct live *l, int rv, const struct cairn_error *error)
{
    if (rv != 0 && l->quiet) {
        fail(l, EXIT_FAILED, error->text);
    } else if (rv != 0 && rv != CAIRN_ERR_FORBIDDEN) {
        l->status = cli_fail(error);
    }
    cli_limit(0); /* the work between two calls may take long */
    return rv == 0;
}

static const void *ask(struct live *l, const ProtobufCMessage *request, const char *what)
{
    ProtobufCMessage *answer;
    struct cairn_error error;

    if (l->status != EXIT_OK) {
        return NULL;
    }
    cli_answered(l->cli);
    int rv = admin_ask(l->cli->client, request, l->cli->timeout_ms, what, (void *)&answer, &error);
    return succeeded(l, rv, &error) ? apply_keep_message(answer) : NULL;
}

bool live_read_topics(struct live *l)
{
    Cairn__Native__ListTopicsRequest m = CAIRN__NATIVE__LIST_TOPICS_REQUEST__INIT;

    m.definitions = true;
    m.long_answer = true;
    l->definitions = ask(l, &m.base, "list topics");
    if (l->status == EXIT_OK && l->definitions == NULL) {
        fail(l, EXIT_FAILED, "you may not list the topics");
    }
    for (size_t i = 0; l->status == EXIT_OK && l->definitions != NULL && i < l->definitions->n_topics; i++) {
        item_add(&l->topics, l->definitions->topics[i]->name, l->definitions->topics[i]);
    }
    return l->status == EXIT_OK;
}

const ChangeReview *live_review_of(const ProtobufCMessage *answer)
{
    const ProtobufCFieldDescriptor *f =
        answer != NULL ? protobuf_c_message_descriptor_get_field_by_name(answer->descriptor, "review") : NULL;

    return f != NULL ? *(ChangeReview *const *)(const void *)((const char *)answer + f->offset) : NULL;
}

const ChangeReview *live_review(struct cli *cli, const char *topic, Topic changes, const char **why)
{
    Cairn__Native__AlterTopicRequest alter = CAIRN__NATIVE__ALTER_TOPIC_REQUEST__INIT;
    Cairn__Native__ClusterConfigRequest config = CAIRN__NATIVE__CLUSTER_CONFIG_REQUEST__INIT;
    struct live trial = {.cli = cli, .quiet = true, .why = "the node has not reviewed it"};
    const ProtobufCMessage *request = topic != NULL ? &alter.base : &config.base;

    alter.trial = admin_borrow(topic);
    alter.configs = changes.configs;
    alter.n_configs = changes.n_configs;
    config.changes = changes.configs;
    config.n_changes = changes.n_configs;
    config.validate_only = true;
    config.force = true; /* the real request says whether that is needed */
    config.long_answer = true;
    const ChangeReview *review = live_review_of(ask(&trial, request, "trial"));
    *why = trial.why;
    return review;
}

bool live_read_configs(struct live *l)
{
    struct cairn_config_list *list;
    struct cairn_error error;
    const char *wanted = l->needs_only_group_configs ? "group." : "";

    cli_answered(l->cli);
    if (l->status != EXIT_OK ||
        !succeeded(l, admin_get_configs(l->cli->client, wanted, l->cli->timeout_ms, &list, &error), &error)) {
        return false;
    }
    if (list->stale) {
        fail(l, EXIT_UNREACHABLE, "the metadata group does not answer: run \"cairn cluster check\"");
    }
    for (const struct cairn_config *c = list->configs; c < list->configs + list->count; c++) {
        struct live_config *config = apply_alloc(sizeof *config);
        config->value = config->after = c->is_set ? apply_format("%s", c->value) : "";
        config->fallback = apply_format("%s", c->value_default);
        item_add(&l->configs, apply_format("%s", c->name), config);
    }
    cairn_config_list_free(list);
    return l->status == EXIT_OK;
}

const Cairn__Native__DescribeAccessResponse *live_describe_access(struct live *l,
                                                                  Cairn__Native__DescribeAccessRequest *m)
{
    m->timeout_ms = l->cli->timeout_ms;
    const Cairn__Native__DescribeAccessResponse *answer = ask(l, &m->base, "list access");

    if (answer != NULL && (answer->items == NULL || answer->caller == NULL || answer->n_equal != m->n_compare)) {
        fail(l, EXIT_FAILED, "list access: the answer is incomplete");
    }
    return l->status == EXIT_OK ? answer : NULL;
}

/* A user counts as created by an apply only if all that it has was. */
static struct live_user *user_of(struct live *l, const char *name, const char *owner)
{
    struct live_user *user = item_value(l->users, name);

    if (user == NULL) {
        user = item_add(&l->users, name, apply_alloc(sizeof *user))->value;
        user->owner = owner;
    }
    user->owner = text_is(user->owner, owner) ? owner : "";
    return user;
}

static bool read_access(struct live *l, uint32_t tables)
{
    Cairn__Native__DescribeAccessRequest m = CAIRN__NATIVE__DESCRIBE_ACCESS_REQUEST__INIT;

    m.tables = tables;
    const Cairn__Native__DescribeAccessResponse *answer = live_describe_access(l, &m);
    if (answer == NULL) {
        return false;
    }
    const AccessItems *all = answer->items;
    l->caller = (tables & 1u << ACCESS_ACLS) != 0 ? answer->caller : l->caller;
    for (size_t i = 0; i < all->n_acls; i++) {
        item_add(&l->acls, access_key(&all->acls[i]->base), all->acls[i]);
    }
    for (size_t i = 0; i < all->n_quotas; i++) {
        item_add(&l->quotas, access_key(&all->quotas[i]->base), all->quotas[i]);
    }
    for (size_t i = 0; i < all->n_credentials; i++) {
        Credential *c = all->credentials[i];
        user_of(l, c->user, c->managed_by)->credentials[c->mechanism == SCRAM_SHA_512] = c;
    }
    for (size_t i = 0; i < all->n_admins; i++) {
        if (all->admins[i]->role[0] != '\0') {
            item_add(&l->roles, access_key(&all->admins[i]->base), all->admins[i]);
        } else {
            user_of(l, all->admins[i]->user, all->admins[i]->managed_by)->admin = all->admins[i];
        }
    }
    for (size_t i = 0; i < all->n_members; i++) {
        item_add(&l->roles, access_key(&all->members[i]->base), all->members[i]);
    }
    return true;
}

bool live_read_rules(struct live *l)
{
    return read_access(l, 1u << ACCESS_ACLS | 1u << ACCESS_CREDENTIALS | 1u << ACCESS_ADMINS | 1u << ACCESS_MEMBERS);
}

bool live_read_quotas(struct live *l)
{
    return read_access(l, 1u << ACCESS_QUOTAS);
}

struct item *live_deleted_topics(struct live *l)
{
    Cairn__Native__DeletedTopicsRequest m = CAIRN__NATIVE__DELETED_TOPICS_REQUEST__INIT;
    struct item *deleted = NULL;

    m.long_answer = true;
    m.timeout_ms = l->cli->timeout_ms;
    const Cairn__Native__DeletedTopicsResponse *answer = ask(l, &m.base, "list deleted topics");
    for (size_t i = answer != NULL ? answer->n_topics : 0; i > 0; i--) { /* the latest deletion of a name counts */
        if (item_find(deleted, answer->topics[i - 1]->name) == NULL) {
            item_add(&deleted, answer->topics[i - 1]->name, answer->topics[i - 1]);
        }
    }
    return deleted;
}

static void read_settings(struct live *l)
{
    for (unsigned offset = 0;; offset += SETTINGS_PAGE) {
        const json_t *page =
            live_registry(l, "GET", NULL, "/subjects?namesOnly=false&offset=%u&limit=%u", offset, SETTINGS_PAGE);
        for (size_t i = 0; json_is_object(json_array_get(page, i)); i++) {
            item_add(&l->settings, member_text(json_array_get(page, i), "subject"), json_array_get(page, i));
        }
        if (!json_is_object(json_array_get(page, SETTINGS_PAGE - 1))) {
            return;
        }
    }
}

const json_t *live_settings(struct live *l, const char *subject)
{
    json_t *own = item_value(l->settings, subject);

    if (own != NULL) {
        return own;
    }
    const json_t *config = live_registry(l, "GET", NULL, "/config/%s", subject);
    const json_t *mode = live_registry(l, "GET", NULL, "/mode/%s", subject);
    own = apply_keep_json(json_pack("{s:O*, s:O*, s:O*, s:o*}", "compatibility",
                                    json_object_get(config, "compatibilityLevel"), "normalize",
                                    json_object_get(config, "normalize"), "mode", json_object_get(mode, "mode"),
                                    "hidden", registry_error(config) / 100 == 403 ? json_true() : NULL));
    item_add(&l->settings, subject, own);
    return own;
}

/* In a listing, a subject without a context is in the default one. In a request, it may be in that of @version. */
static void qualify_references(json_t *version)
{
    const json_t *references = json_object_get(version, "references");

    for (size_t i = 0; text_begins(member_text(version, "subject"), ":.") && i < json_array_size(references); i++) {
        json_t *reference = json_array_get(references, i);
        const char *subject = member_text(reference, "subject");
        if (!text_begins(subject, ":.")) {
            json_object_set_new(reference, "subject", json_sprintf(DEFAULT_CONTEXT "%s", subject));
        }
    }
}

bool live_read_subjects(struct live *l)
{
    json_t *all = NULL;

    cli_answered(l->cli);
    l->status = l->status == EXIT_OK ? registry_list(l->cli, true, &all) : l->status;
    cli_limit(0);
    all = l->status == EXIT_OK ? apply_keep_json(all) : NULL;
    for (size_t i = 0; i < json_array_size(all); i++) {
        json_t *version = json_array_get(all, i);
        struct live_subject *s = item_value(l->subjects, member_text(version, "subject"));
        if (s == NULL) {
            s = item_add(&l->subjects, member_text(version, "subject"), apply_alloc(sizeof *s))->value;
        }
        APPEND(s->versions, s->n, version);
        qualify_references(version);
    }
    read_settings(l);
    return l->status == EXIT_OK;
}

json_t *live_registry(struct live *l, const char *method, const json_t *body, const char *format, ...)
{
    Cairn__Native__RegistryRequest m = CAIRN__NATIVE__REGISTRY_REQUEST__INIT;
    char *text = json_printer_dump(body, false);
    char target[REGISTRY_TARGET_MAX];
    va_list args;

    va_start(args, format);
    registry_target(target, format, args);
    va_end(args);
    m.method = admin_borrow(method);
    m.target = target;
    m.body = (ProtobufCBinaryData){text != NULL ? strlen(text) : 0, (uint8_t *)text};
    const Cairn__Native__RegistryResponse *in = ask(l, &m.base, "schema registry");
    free(text);
    json_t *answer =
        in != NULL ? apply_keep_json(json_exact_load((const char *)in->body.data, in->body.len, JSON_ALLOW_NUL, NULL))
                   : NULL;
    if (l->status == EXIT_OK && (answer == NULL || in->status >= 500)) {
        (void)fprintf(stderr, "cairn: the schema registry has failed: %s\n", escaped(member_text(answer, "message")));
        l->status = EXIT_FAILED;
    }
    return l->status == EXIT_OK ? answer : NULL;
}

const char *live_schema_text(struct live *l, json_t *version)
{
    if (json_object_get(version, "schema") == NULL) {
        const json_t *answer = live_registry(l, "GET", NULL, "/subjects/%s/versions/%u?deleted=true",
                                             member_text(version, "subject"), member_number(version, "version"));
        if (json_object_set(version, "schema", json_object_get(answer, "schema")) != 0 && l->status == EXIT_OK) {
            problem(NULL, "subject %s: %s", member_text(version, "subject"), member_text(answer, "message"));
        }
    }
    return json_string_value(json_object_get(version, "schema"));
}
