/* Builds the document of cairn export. Its order depends only on its content, so that two exports can be compared. */
#include "client/cli/apply/export.h"

#include <stdlib.h>

#include "client/cli/cluster/own_rights.h"
#include "proto/schema/json_printer.h"

#define PARTITIONER "once.partitioner"
#define KEEPS_FAILURES "errors.deadletterqueue.group.enable"
#define ISOLATION "share.isolation.level"

static void leave_out(struct export *e, bool is_failure, const char *text)
{
    if (e->live.status == EXIT_OK) {
        json_array_append_new(e->left_out, json_string(escaped(text)));
        e->incomplete |= is_failure;
    }
}

static json_t *section(struct export *e, const char *key, json_t *empty)
{
    json_object_set_new(e->document, key, empty);
    return empty;
}

/* Takes over @value. Jansson refuses texts that are not UTF-8, and so does YAML. */
static json_t *add(struct export *e, json_t *to, const char *key, json_t *value, const char *what, const char *name)
{
    if ((key != NULL ? json_object_set_new(to, key, value) : json_array_append_new(to, value)) == 0) {
        return value;
    }
    leave_out(e, true, apply_format("%s %s, because it is not valid UTF-8", what, name));
    return NULL;
}

static const char *unless(const char *text, const char *usual)
{
    return text_is(text, usual) ? NULL : text;
}

static int by_key(const struct item *a, const struct item *b)
{
    return strcmp(a->key, b->key);
}

static void sort(struct item **table)
{
    HASH_SORT(*table, by_key);
}

/* The cluster checks some rules only when a value is set, so later changes can leave a state that it would refuse. */
static void conflict(struct export *e, const char *text)
{
    json_array_append_new(e->conflicts, json_string(escaped(text)));
}

static long long number_of(const struct export *e, const Topic *t, const char *key)
{
    const Topic defaults = {.configs = e->live.definitions->defaults, .n_configs = e->live.definitions->n_defaults};
    const char *value = topic_config(t, key) != NULL ? topic_config(t, key) : topic_config(&defaults, key);

    return value != NULL ? strtoll(value, NULL, 10) : 0;
}

/* Returns its target, if it is a schedule topic. */
static const Topic *check_topic(struct export *e, const Topic *t)
{
    const char *name = topic_config(t, "schedule.target");
    const Topic *target = name != NULL ? item_value(e->live.topics, name) : NULL;

    if (name != NULL && (target == NULL || target->mirrored)) {
        conflict(e, apply_format("topic %s until you create its target %s", t->name, name));
    }
    if (number_of(e, t, "min.compaction.lag.ms") > number_of(e, t, "max.compaction.lag.ms")) {
        conflict(e, apply_format("topic %s, whose min.compaction.lag.ms exceeds its max.compaction.lag.ms", t->name));
    }
    return target;
}

static void export_topics(struct export *e)
{
    json_t *list = section(e, "topics", json_array());

    sort(&e->live.topics);
    item_for_each (item, e->live.topics) {
        const Topic *t = item->value;
        struct item *sorted = NULL;
        if (t->mirrored || t->configs_hidden) {
            leave_out(e, !t->mirrored,
                      apply_format("topic %s, because %s", t->name,
                                   t->mirrored ? "a mirror manages it" : "you may not read its configs"));
            continue;
        }
        json_t *topic = add(e, list, NULL,
                            json_pack("{s:s, s:i, s:o*}", "name", t->name, "partitions", (int)t->partitions,
                                      "replication", t->replication > 0 ? json_integer(t->replication) : NULL),
                            "topic", t->name);
        item_add(&e->topics, t->name, topic);
        if (t->replication == 0) {
            leave_out(e, false, apply_format("the replication of topic %s, because its partitions differ", t->name));
        }
        for (size_t i = 0; i < t->n_configs; i++) {
            if (!text_is(t->configs[i]->key, MANAGED_BY) && t->configs[i]->value[0] != '\0') {
                item_add(&sorted, t->configs[i]->key, t->configs[i]->value);
            }
        }
        const Topic *target = check_topic(e, t);
        if (target != NULL && topic_config(target, PARTITIONER) != NULL && topic_config(t, PARTITIONER) == NULL) {
            item_add(&sorted, PARTITIONER, admin_borrow("")); /* or cairn apply would give it that of its target */
        }
        sort(&sorted);
        json_t *configs = sorted != NULL ? add(e, topic, "configs", json_object(), "topic", t->name) : NULL;
        item_for_each (config, sorted) {
            add(e, configs, config->key, json_string(config->value), "a config of topic", t->name);
        }
    }
    if (e->live.definitions->some_hidden) {
        leave_out(e, true, "the topics that you may not describe");
    }
}

/* The size of NAME in the key group.NAME.CONFIG. 0: it is no config of a group. */
static size_t group_size(struct item *patterns, const char *key)
{
    size_t size = 0;

    item_for_each (pattern, text_begins(key, "group.") ? patterns : NULL) {
        size_t rest = strlen(key) - strlen("group.");
        if (rest > strlen(pattern->key) && text_ends(key, pattern->key) &&
            (size == 0 || rest - strlen(pattern->key) < size)) {
            size = rest - strlen(pattern->key);
        }
    }
    return size;
}

static void keep_unprepared(struct export *e, const char *name)
{
    json_t *topic = item_value(e->topics, name);

    if (topic != NULL && json_object_get(json_object_get(topic, "configs"), KEEPS_FAILURES) == NULL) {
        json_object_update_recursive(topic, apply_keep_json(json_pack("{s:{s:s}}", "configs", KEEPS_FAILURES, "")));
    }
}

/* Switching retries on implies other values. Where somebody has reset one since, "" says so. */
static void complete_group(struct export *e, const char *name, json_t *configs)
{
    const struct live_config *c = item_value(e->live.configs, "errors.deadletterqueue.topic.name.prefix");
    const char *dead = member_text(configs, "errors.deadletterqueue.topic.name");

    if (c == NULL) {
        return;
    }
    const char *prefix = c->value[0] != '\0' ? c->value : c->fallback;
    if (dead[0] != '\0' && !text_begins(dead, prefix)) {
        conflict(e, apply_format("group %s, whose topic %s lacks the present prefix for dead letters", name, dead));
    }
    if (text_is(member_text(configs, "retries.enable"), "true")) {
        json_object_update_missing_new(configs, json_pack("{s:s}", ISOLATION, ""));
        keep_unprepared(e, apply_format("%s.failed", name));
        keep_unprepared(e, apply_format("%s.retry", name));
        keep_unprepared(e, dead[0] != '\0' ? dead : apply_format("%s%s", prefix, name));
    }
}

static void export_configs(struct export *e)
{
    json_t *configs = section(e, "configs", json_object());
    json_t *list = section(e, "groups", json_array());
    struct item *patterns = NULL;
    struct item *groups = NULL;

    item_for_each (item, e->live.configs) {
        if (text_begins(item->key, "group.*.")) {
            item_add(&patterns, item->key + strlen("group.*"), NULL);
        }
    }
    item_for_each (item, e->live.configs) {
        const char *value = ((const struct live_config *)item->value)->value;
        size_t size = group_size(patterns, item->key);
        const char *name = size > 0 ? apply_copy(item->key + strlen("group."), size) : "";
        bool is_derived = text_begins(item->key, MANAGED_BY ".") || text_is(item->key, "bucket.key.fingerprint");
        if (value[0] == '\0' || is_derived || text_is(item->key, "cluster.name")) { /* a copy needs its own name */
            continue;
        }
        if (size == 0) {
            add(e, configs, item->key, json_string(value), "config", item->key);
            continue;
        }
        if (item_find(groups, name) == NULL) {
            item_add(&groups, name,
                     add(e, list, NULL, json_pack("{s:s, s:{}}", "name", name, "configs"), "group", name));
        }
        add(e, json_object_get(item_value(groups, name), "configs"), item->key + strlen("group..") + size,
            json_string(value), "config", item->key);
    }
    item_for_each (group, groups) {
        complete_group(e, group->key, json_object_get(group->value, "configs"));
    }
}

static bool differ_in_operation_only(const Acl *a, const Acl *b)
{
    return text_is(a->user, b->user) && text_is(a->role, b->role) && a->resource == b->resource &&
           text_is(a->name, b->name) && a->prefixed == b->prefixed && a->deny == b->deny && text_is(a->host, b->host);
}

static void export_roles(struct export *e)
{
    json_t *list = section(e, "roles", json_array());
    struct item *entries = NULL;

    sort(&e->live.roles);
    item_for_each (item, e->live.roles) {
        const RoleMember *member = role_item_member(item);
        const char *name = member != NULL ? member->role : item->key;
        if (item_find(entries, name) == NULL) {
            item_add(&entries, name, add(e, list, NULL, json_pack("{s:s}", "name", name), "role", name));
        }
        json_t *entry = item_value(entries, name);
        if (member == NULL) {
            json_object_set_new(entry, "admin", json_true());
            continue;
        }
        const char *key = member->deny_only ? "deny_only" : "members";
        json_object_update_missing_new(entry, json_pack("{s:[]}", key));
        add(e, json_object_get(entry, key), NULL, json_string(member->user), "a member of role", name);
    }
}

static void export_rules(struct export *e)
{
    json_t *users = section(e, "users", json_array());
    json_t *acls = section(e, "acls", json_array());
    const Acl *last = NULL;
    json_t *entry = NULL;
    size_t n_passwords = 0;

    sort(&e->live.users);
    item_for_each (item, e->live.users) {
        const struct live_user *user = item->value;
        add(e, users, NULL,
            json_pack("{s:s, s:o*}", "name", item->key, "admin", user->admin != NULL ? json_true() : NULL), "user",
            item->key);
        n_passwords += user->credentials[0] != NULL || user->credentials[1] != NULL;
    }
    if (n_passwords > 0) {
        leave_out(
            e, false,
            apply_format("the passwords of %zu user%s; add \"password: {file: PATH}\" or \"password: {env: NAME}\"",
                         n_passwords, n_passwords == 1 ? "" : "s"));
    }
    item_for_each (item, e->live.acls) {
        const Acl *a = item->value;
        bool of_role = a->role[0] != '\0';
        const char *who = of_role ? a->role : a->user;
        if (last == NULL || !differ_in_operation_only(a, last)) {
            entry =
                add(e, acls, NULL,
                    json_pack("{s:s, s:s, s:s*, s:o*, s:[], s:s*, s:o*}", of_role ? "role" : "user", who, "resource",
                              acl_resource_name(a->resource), "name", a->resource != ACL_CLUSTER ? a->name : NULL,
                              "prefixed", a->prefixed ? json_true() : NULL, "operations", "host",
                              unless(a->host, ACL_EVERY), "deny", a->deny ? json_true() : NULL),
                    of_role ? "an ACL of role" : "an ACL of user", who);
        }
        json_array_append_new(json_object_get(entry, "operations"), json_string(acl_operation_name(a->operation)));
        last = a;
    }
    if (e->live.roles != NULL) {
        export_roles(e);
    }
}

static void export_quotas(struct export *e)
{
    json_t *list = section(e, "quotas", json_array());
    const Quota *last = NULL;
    json_t *entry = NULL;

    item_for_each (item, e->live.quotas) {
        const Quota *q = item->value;
        bool is_whole = q->value < 1e18 && q->value == (double)(json_int_t)q->value;
        if (last == NULL || !text_is(q->user, last->user) || !text_is(q->client, last->client) ||
            !text_is(q->address, last->address)) {
            entry = add(e, list, NULL,
                        json_pack("{s:s*, s:s*, s:s*}", "user", unless(q->user, ""), "client", unless(q->client, ""),
                                  "address", unless(q->address, "")),
                        "the quota of", apply_format("%s %s", q->user, q->client));
        }
        json_object_set_new(entry, quota_kind_name(q->kind),
                            is_whole ? json_integer((json_int_t)q->value) : json_real(q->value));
        last = q;
    }
}

/* ---- schemas ---- */

/* An entry with the settings that the subject has itself. "": the registry, with those that are not the defaults. */
static json_t *subject_entry(struct export *e, const char *name)
{
    const json_t *own = live_settings(&e->live, name);
    bool is_registry = name[0] == '\0';

    if (json_object_get(own, "hidden") != NULL) {
        leave_out(e, true,
                  apply_format("the settings of %s%s, because you may not read them",
                               is_registry ? "the registry" : "subject ", name));
    }
    return json_pack("{s:s*, s:s*, s:O*, s:s*}", "subject", unless(name, ""), "compatibility",
                     unless(unless(member_text(own, "compatibility"), ""), is_registry ? "BACKWARD" : ""), "normalize",
                     json_object_get(own, "normalize"), "mode",
                     unless(unless(member_text(own, "mode"), ""), is_registry ? "READWRITE" : ""));
}

static json_t *version_entry(struct export *e, json_t *version)
{
    static const char *const contract[] = {"metadata", "ruleSet"};
    const char *type = unless(member_text(version, "schemaType"), "");
    json_t *entry = json_pack("{s:O, s:O, s:s, s:O*, s:s}", "version", json_object_get(version, "version"), "id",
                              json_object_get(version, "id"), "type", type != NULL ? type : "AVRO", "references",
                              json_object_get(version, "references"), "schema", live_schema_text(&e->live, version));

    for (size_t i = 0; i < 2; i++) {
        char *text = json_printer_dump(json_object_get(version, contract[i]), false);
        json_object_set_new(entry, contract[i], json_string(text));
        free(text);
    }
    return entry;
}

static void export_schemas(struct export *e)
{
    json_t *list = section(e, "schemas", json_array());
    const json_t *contexts = live_registry(&e->live, "GET", NULL, "/contexts");

    for (size_t i = 0; i < json_array_size(contexts); i++) { /* the default context comes first */
        json_t *entry = apply_keep_json(
            subject_entry(e, i == 0 ? "" : apply_format(":%s:", json_string_value(json_array_get(contexts, i)))));
        if (json_object_size(entry) > (i > 0)) {
            json_array_append(list, entry);
        }
    }
    if (json_array_size(live_registry(&e->live, "GET", NULL, "/dek-registry/v1/keks")) > 0) {
        leave_out(e, false,
                  "the KEKs and DEKs of the schema registry, without which encrypted fields cannot be read; a backup "
                  "or a mirror copies them");
    }
    item_for_each (item, e->live.settings) { /* a subject may get its settings before its first version */
        bool is_context =
            item->key[0] == '\0' || (text_begins(item->key, ":.") && text_is(strchr(item->key + 1, ':'), ":"));
        if (!is_context && item_find(e->live.subjects, item->key) == NULL) {
            item_add(&e->live.subjects, item->key, apply_alloc(sizeof(struct live_subject)));
        }
    }
    sort(&e->live.subjects);
    item_for_each (item, e->live.subjects) {
        const struct live_subject *s = item->value;
        json_t *versions = apply_keep_json(json_array());
        for (size_t i = 0; i < s->n; i++) {
            if (version_is_deleted(s->versions[i])) {
                leave_out(e, false,
                          apply_format("version %u of subject %s, because it is deleted",
                                       member_number(s->versions[i], "version"), item->key));
            } else {
                e->incomplete |= json_array_append_new(versions, version_entry(e, s->versions[i])) != 0;
            }
        }
        json_t *entry = apply_keep_json(subject_entry(e, item->key));
        if (json_array_size(versions) > 0) {
            json_object_set(entry, "versions", versions);
        }
        if (json_object_size(entry) != 1) {
            add(e, list, NULL, json_incref(entry), "subject", item->key);
        }
    }
}

/* A file cannot declare keys, and producers would create others under the same names. */
static void leave_out_keys(struct export *e)
{
    const json_t *keks = live_registry(&e->live, "GET", NULL, "/dek-registry/v1/keks");

    for (size_t i = 0; i < json_array_size(keks); i++) {
        const char *kek = json_string_value(json_array_get(keks, i));
        const json_t *subjects = live_registry(&e->live, "GET", NULL, "/dek-registry/v1/keks/%s/deks", kek);
        leave_out(e, false,
                  apply_format("KEK %s of encrypted fields; before producers start, copy it and its DEKs with \"cairn "
                               "schema export\" and \"cairn schema import\"",
                               kek));
        for (size_t k = 0; k < json_array_size(subjects); k++) {
            leave_out(e, false,
                      apply_format("the DEKs of subject %s under KEK %s",
                                   json_string_value(json_array_get(subjects, k)), kek));
        }
    }
}

int export_read(struct export *e)
{
    static const struct {
        bool (*read)(struct live *l);
        void (*write)(struct export *e);
        const char *denied;
    } parts[] = {
        {live_read_topics, export_topics, "topics"},
        {live_read_configs, export_configs, "configs and groups, which need describe-configs on the cluster"},
        {live_read_rules, export_rules, "users and ACLs, which need describe on the cluster"},
        {live_read_quotas, export_quotas, "quotas, which need describe-configs on the cluster"},
        {live_read_subjects, export_schemas, "schemas"},
    };

    e->document = apply_keep_json(json_object());
    e->left_out = apply_keep_json(json_array());
    e->conflicts = apply_keep_json(json_array());
    for (size_t i = 0; i < sizeof parts / sizeof parts[0] && e->live.status == EXIT_OK; i++) {
        if (parts[i].read(&e->live)) {
            parts[i].write(e);
        } else {
            leave_out(e, true, parts[i].denied);
        }
    }
    if (e->live.status == EXIT_OK) {
        leave_out_keys(e);
    }
    if (e->live.status == EXIT_OK && !own_rights_unlimited(e->live.cli, e->live.cli->timeout_ms)) {
        leave_out(e, false, "any topics and subjects that ACLs hide from you");
    }
    return e->live.status;
}
