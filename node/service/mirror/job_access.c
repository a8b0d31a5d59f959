/* The jobs that copy the source's ACLs and quotas. From Cairn, the members of roles come with the ACLs.
 *
 * With spec.sync_acls or spec.sync_quotas, each round adds and removes items. A copied item carries the mirror's id, so
 * the items that were made here stay. With spec.copy_acls, one round adds rules and clears the request; later rounds
 * only report the rules that cannot be copied. With neither, a round every minute warns if the source has rules. Rules
 * of a Cairn source that this cluster lacks always stop a promotion. */
#include <stdio.h>
#include <stdlib.h>

#include "node/service/access/rule_warnings.h"
#include "node/service/access/service_access.h"
#include "node/service/admin/mirror_ownership.h"
#include "node/service/mirror/local_changes.h"
#include "node/service/mirror/local_items.h"
#include "node/service/mirror/mirror_sync.h"
#include "node/service/mirror/source_roles.h"
#include "node/service/service_guard.h"
#include "proto/auth/acl_text.h"
#include "proto/kafka/kafka_error.h"
#include "proto/kafka/messages/describe_client_quotas.h"
#include "proto/native/merge.h"

#define ITEMS_AT_ONCE 300 /* the longest ones still fit into a command */
#define COUNT_PAUSE_MS 60000
#define USER_PREFIX "User:"

/* Kafka's numbers. */
enum { FILTER_ANY = 1 };
enum { PATTERN_LITERAL = 3, PATTERN_PREFIXED };
enum { PERMISSION_DENY = 2, PERMISSION_ALLOW };

/* In this order, nobody has more rights in between than before or after. Quotas count as rules that allow. */
enum access_phase {
    PUT_DENIALS,
    REMOVE_GRANTS,
    PUT_MEMBERS,
    REMOVE_MEMBERS,
    PUT_GRANTS,
    REMOVE_DENIALS,
    ACCESS_PHASES
};

struct item_list {
    ProtobufCMessage **items; /* in the round's memory */
    size_t n;
};

/* Only the first two members outlast a round. */
struct access_copy {
    struct mirror_job job;
    struct local_changes local;
    enum access_table table;
    const char *what; /* "ACLs" or "quotas" */
    bool syncs;
    bool once;
    bool counts;        /* it only counts the rules that are missing here */
    bool removes;       /* @source is all that the source has, ... */
    bool with_subjects; /* ... including its rules for schema subjects */
    uint32_t count_pause_ms;
    uint64_t spec_revision;
    struct item_list source;
    struct item_list members; /* of the source's roles; without items: it has not shown them */
    size_t n_skipped;
    struct item_list changes[ACCESS_PHASES];
    enum access_phase phase;
    size_t n_stored; /* of that phase */
    struct service_access access;
    struct task_op storing;
};

static void access_copy_check(const struct task *t)
{
    const struct access_copy *c = t->state;

    assert(c->phase == ACCESS_PHASES || c->n_stored <= c->changes[c->phase].n);
    assert(c->syncs || !c->removes);
}

static void access_copy_free(struct task *t)
{
    local_changes_close(&((struct access_copy *)t->state)->local);
}

static bool make_list(struct mirror_round *round, struct item_list *list, size_t room)
{
    list->items = (ProtobufCMessage **)round_alloc(round, room, sizeof(ProtobufCMessage *));
    return list->items != NULL;
}

/* False: the round has ended. */
static bool was_read(struct mirror_round *round, const struct mirror_request *request, int16_t error_code)
{
    const struct access_copy *c = round->state;

    if (request->error == 0 && error_code == 0) {
        return true;
    }
    round_fail(round, NULL, -1, "cannot read the source's %s: %s", c->what,
               request->error != 0 ? request->text : kafka_error_name(error_code));
    job_end_round(round->task);
    return false;
}

/* A NUL would shorten the name. As in kafka_text(), it becomes \1, which no rule accepts. */
static char *name_text(struct mirror_round *round, struct kafka_string name)
{
    char *text = round_text(round, name);

    for (int32_t i = 0; text != NULL && i < name.length; i++) {
        text[i] = (char)(text[i] == '\0' ? '\1' : text[i]);
    }
    return text;
}

/* ---- reading ACLs ---- */

/* What an operator must do before a rule for a "Group:" principal is copied. NULL: nothing. */
static const char *role_remedy(const struct mirror_round *round, const Acl *rule)
{
    const struct access_copy *c = round->state;

    /* Another product's groups may have other members than the roles here, so an operator must ask for their rules. */
    if (c->members.items == NULL && !round_mirror(round)->spec->role_acls) {
        return "copy such rules as those of roles with \"cairn mirror alter --role-acls\"";
    }
    /* The only copy may have skipped it for one of the reasons above. */
    if (rule->deny && !c->syncs && !c->once && !c->counts && round_find_access(round, ACCESS_ACLS, rule) == NULL) {
        return "copy the ACLs again with \"cairn mirror alter --acls\"";
    }
    return NULL;
}

static void take_rule(struct mirror_round *round, const struct kafka_describe_acls_response_resource *resource,
                      const char *name, const struct kafka_describe_acls_response_acl *from)
{
    struct access_copy *c = round->state;
    const char *principal = name_text(round, from->principal);
    const char *host = name_text(round, from->host);
    Acl *rule = round_alloc(round, 1, sizeof *rule);
    char why[ERRMSG_SIZE] =
        "only literal or prefixed rules for \"" USER_PREFIX "\" and \"" ACL_ROLE_PREFIX "\" principals can be copied";

    if (round->job->ended) {
        return;
    }
    bool is_user = strncmp(principal, USER_PREFIX, strlen(USER_PREFIX)) == 0;
    *rule =
        acl_make(is_user ? principal + strlen(USER_PREFIX) : "", from->operation, resource->resource_type, name, host);
    bool is_role = strncmp(principal, ACL_ROLE_PREFIX, strlen(ACL_ROLE_PREFIX)) == 0;
    rule->role = is_role ? (char *)(uintptr_t)principal + strlen(ACL_ROLE_PREFIX) : rule->role;
    rule->prefixed = resource->pattern_type == PATTERN_PREFIXED;
    rule->deny = from->permission_type == PERMISSION_DENY;
    bool valid = (is_user || is_role) && (rule->prefixed || resource->pattern_type == PATTERN_LITERAL) &&
                 (rule->deny || from->permission_type == PERMISSION_ALLOW) &&
                 access_check(ACCESS_ACLS, &rule->base, why) == 0;
    const char *remedy = valid && is_role ? role_remedy(round, rule) : NULL;
    if (remedy != NULL) {
        (void)snprintf(why, sizeof why, "it is for a role");
    }
    valid = valid && remedy == NULL;
    c->n_skipped += !valid;
    if (valid && c->syncs && metadata_mirror_skips_rule(rule)) {
        round_note(round, MIRROR_SYNC_DIFFERS, NULL, -1,
                   "the ACL that denies all users to write to \"%.100s\" is not copied, so that producers can move "
                   "here; add it after the promotion if it is meant to stay",
                   name);
    } else if (valid) {
        c->source.items[c->source.n++] = &rule->base;
        if (!c->counts && acl_has_false_wildcard(rule, why)) {
            round_note(round, MIRROR_FALSE_WILDCARD, NULL, -1, "as at the source, %s", why);
        }
    } else if (!c->counts) {
        struct mirror_note *note = (rule->deny ? round_block : round_note)(
            round, round->code, NULL, -1, "the ACL that %s \"%.100s\" access to \"%.100s\" was skipped: %s",
            rule->deny ? "denies" : "allows", principal, name, why);
        mirror_note_needs_operator(rule->deny ? note : NULL);
        mirror_note_set_remedy(note, "%s", remedy != NULL ? remedy : "");
    }
}

/* Not the rules of the mirror's own user, and not those for topics that stay at the source. */
static bool is_needed(const struct mirror_round *round, const Acl *rule)
{
    const char *own_user = round_mirror(round)->spec->source->sasl_user;
    bool applies = rule->resource != ACL_TOPIC;

    for (uint32_t i = 0; i < round->n_topics && !applies; i++) {
        applies = acl_covers_name(rule, round->topics[i].name);
    }
    return applies && !metadata_mirror_skips_rule(rule) && (own_user[0] == '\0' || strcmp(rule->user, own_user) != 0);
}

static void block_if_lacking(struct mirror_round *round)
{
    const struct access_copy *c = round->state;
    size_t n = 0;

    for (size_t i = 0; i < c->source.n; i++) {
        const Acl *rule = (const Acl *)c->source.items[i];
        n += round_find_access(round, ACCESS_ACLS, rule) == NULL && is_needed(round, rule);
    }
    for (size_t i = 0; i < c->members.n; i++) {
        n += round_find_access(round, ACCESS_MEMBERS, c->members.items[i]) == NULL;
    }
    if (n > 0) {
        struct mirror_note *note = round_block(round, MIRROR_SYNC_OFF, NULL, -1,
                                               "the standby lacks %zu of the primary's ACLs and role members", n);
        mirror_note_needs_operator(note);
        mirror_note_set_remedy(note, "run \"cairn mirror alter %s --sync-acls\"", round_mirror(round)->spec->name);
    }
}

/* The job rests between two counts, so that no promotion waits for them. */
static void finish_count(struct mirror_round *round)
{
    const struct access_copy *c = round->state;
    size_t n = c->n_skipped;

    for (size_t i = 0; i < c->source.n; i++) {
        const Acl *rule = (const Acl *)c->source.items[i];
        n += !metadata_mirror_skips_rule(rule) && round_find_access(round, ACCESS_ACLS, rule) == NULL;
    }
    if (n > 0) {
        round_note(round, MIRROR_SYNC_OFF, NULL, -1,
                   "ACLs of the source that this cluster lacks: %zu. To copy them, run \"cairn mirror alter %s "
                   "--sync-acls\"",
                   n, round_mirror(round)->spec->name);
    }
    round_start(round, false);
    job_schedule(round->job, c->count_pause_ms);
}

static void note_service_names(struct mirror_round *round)
{
    const struct access_copy *c = round->state;
    char text[ERRMSG_SIZE];

    if (!round->job->ended &&
        (rules_name_services(round->service, ACCESS_ACLS, c->source.items, c->source.n, text) ||
         rules_name_services(round->service, ACCESS_MEMBERS, c->members.items, c->members.n, text))) {
        round_note(round, MIRROR_SYNC_LOCAL, NULL, -1, "%s", text);
    }
}

static void rules_received(struct task *task, struct mirror_request *request)
{
    struct mirror_round *round = task->state;
    const struct kafka_describe_acls_response *m = request->response;
    struct access_copy *c = round->state;
    int16_t error_code = request->error == 0 ? m->error_code : 0;
    size_t n = 0;

    bool is_cairn = mirror_source_is_cairn(round_mirror(round)->spec);
    if (c->counts && is_cairn && request->error != 0) {
        round_keep_notes(round, MIRROR_SYNC_OFF);
    } else if (c->counts && (request->error != 0 || error_code != 0)) {
        c->count_pause_ms = error_code != 0 ? JOB_NEVER : COUNT_PAUSE_MS; /* a broker logs each refusal */
        return;
    }
    if (error_code == KAFKA_ERROR_SECURITY_DISABLED) {
        round_note(round, round->code, NULL, -1, "the source has no ACLs, because it runs without an authorizer");
        return;
    }
    if (!was_read(round, request, error_code)) {
        return;
    }
    for (int32_t i = 0; i < m->resources_count; i++) {
        n += (size_t)m->resources[i].acls_count;
    }
    c->removes = make_list(round, &c->source, n) && c->syncs;
    c->with_subjects = m->with_subjects;
    if (m->roles_claim.length >= 0 && make_list(round, &c->members, (size_t)m->members_count)) {
        c->members.n = source_roles_take_members(round, m, c->members.items);
    }
    for (int32_t i = 0; i < m->resources_count; i++) {
        const char *name = name_text(round, m->resources[i].resource_name);
        for (int32_t k = 0; k < m->resources[i].acls_count; k++) {
            take_rule(round, &m->resources[i], name, &m->resources[i].acls[k]);
        }
    }
    if (!c->counts) {
        source_roles_compare(round, m, c->source.items, c->source.n);
        note_service_names(round);
    }
}

static bool follows(const struct metadata_topic *t, int64_t wall_ms)
{
    return topic_follows(&t->mirroring);
}

static void read_rules(struct task *task)
{
    static const struct kafka_describe_acls_request standard = {
        .resource_type_filter = FILTER_ANY,
        .resource_name_filter = {NULL, -1},
        .pattern_type_filter = FILTER_ANY,
        .principal_filter = {NULL, -1},
        .host_filter = {NULL, -1},
        .operation = FILTER_ANY,
        .permission_type = FILTER_ANY,
    };
    struct mirror_round *round = task->state;
    struct kafka_describe_acls_request *all = round_alloc(round, 1, sizeof *all);
    struct source_request *r = round_alloc(round, 1, sizeof *r);
    const struct metadata_mirror *mirror = round_mirror(round);
    struct access_copy *c = round->state;

    *c = (struct access_copy){.job = c->job,
                              .local = c->local,
                              .table = ACCESS_ACLS,
                              .what = "ACLs",
                              .syncs = mirror->spec->sync_acls && mirror_syncs(mirror),
                              .once = mirror->spec->copy_acls,
                              .count_pause_ms = COUNT_PAUSE_MS,
                              .spec_revision = mirror->spec_revision};
    c->counts = !c->syncs && !c->once && mirror_syncs(mirror) &&
                (!mirror->spec->acls_copied || mirror_source_is_cairn(mirror->spec));
    round_list_topics(round, "acls_not_copied", c->counts ? follows : NULL);
    round_start(round, c->syncs || c->once || c->counts || (mirror->spec->acls_copied && mirror_syncs(mirror)));
    if (!round->job->ended) {
        *all = standard;
        all->with_subjects = mirror_source_is_cairn(mirror->spec);
        all->with_roles = all->with_subjects;
        r->request = (struct mirror_request){.api = KAFKA_API_DESCRIBE_ACLS, .body = all};
        round_send(round, r, rules_received);
    }
}

/* ---- reading quotas ---- */

/* False: it has a type that Cairn does not know. */
static bool take_entity(struct mirror_round *round, const struct kafka_describe_client_quotas_response_entry *from,
                        Quota *q)
{
    for (int32_t i = 0; i < from->entity_count; i++) {
        struct kafka_string type = from->entity[i].entity_type;
        struct kafka_string name = from->entity[i].entity_name;
        char *text = name_text(round, name.length < 0 ? kafka_string(QUOTA_DEFAULT) : name);

        if (kafka_string_equal(type, kafka_string("user"))) {
            q->user = text;
        } else if (kafka_string_equal(type, kafka_string("client-id"))) {
            q->client = text;
        } else if (kafka_string_equal(type, kafka_string("ip"))) {
            q->address = text;
        } else {
            return false;
        }
        if (name.length == 0) { /* here that would mean "any" */
            return false;
        }
    }
    return true;
}

static void take_quotas(struct mirror_round *round, const struct kafka_describe_client_quotas_response_entry *from)
{
    struct access_copy *c = round->state;
    Quota entity = CAIRN__NATIVE__QUOTA__INIT;
    bool known = take_entity(round, from, &entity);

    for (int32_t i = 0; i < from->values_count; i++) {
        const char *key = round_text(round, from->values[i].key);
        Quota *q = round_alloc(round, 1, sizeof *q);
        char why[ERRMSG_SIZE] = "Cairn does not support it";

        if (round->job->ended) {
            return;
        }
        *q = entity;
        q->kind = access_number_of(quota_kind_name, key);
        q->value = from->values[i].value;
        if (known && q->kind != QUOTA_NONE && access_check(ACCESS_QUOTAS, &q->base, why) == 0) {
            c->source.items[c->source.n++] = &q->base;
        } else {
            round_note(round, MIRROR_SYNC_DIFFERS, NULL, -1,
                       "the quota %.64s (user \"%.64s\", client id \"%.64s\", IP \"%.64s\") is not copied: %s", key,
                       q->user, q->client, q->address, why);
        }
    }
}

static void quotas_received(struct task *task, struct mirror_request *request)
{
    struct mirror_round *round = task->state;
    const struct kafka_describe_client_quotas_response *m = request->response;
    struct access_copy *c = round->state;
    size_t n = 0;

    if (!was_read(round, request, request->error == 0 ? m->error_code : 0)) {
        return;
    }
    for (int32_t i = 0; i < m->entries_count; i++) {
        n += (size_t)m->entries[i].values_count;
    }
    c->removes = make_list(round, &c->source, n);
    for (int32_t i = 0; i < m->entries_count; i++) {
        take_quotas(round, &m->entries[i]);
    }
}

static void read_quotas(struct task *task)
{
    static const struct kafka_describe_client_quotas_request all;
    struct mirror_round *round = task->state;
    struct source_request *r = round_alloc(round, 1, sizeof *r);
    const struct metadata_mirror *mirror = round_mirror(round);
    struct access_copy *c = round->state;

    *c = (struct access_copy){.job = c->job,
                              .local = c->local,
                              .table = ACCESS_QUOTAS,
                              .what = "quotas",
                              .syncs = mirror->spec->sync_quotas && mirror_syncs(mirror)};
    round_list_topics(round, "quotas_not_copied", NULL);
    round_start(round, c->syncs);
    if (!round->job->ended) {
        r->request = (struct mirror_request){.api = KAFKA_API_DESCRIBE_CLIENT_QUOTAS, .body = &all};
        round_send(round, r, quotas_received);
    }
}

/* ---- comparing ---- */

static bool has_members(enum access_phase phase)
{
    return phase == PUT_MEMBERS || phase == REMOVE_MEMBERS;
}

static uint64_t *owner_of(const struct access_copy *c, ProtobufCMessage *item)
{
    if (c->table == ACCESS_MEMBERS) {
        return &((RoleMember *)item)->mirror;
    }
    return c->table == ACCESS_ACLS ? &((Acl *)item)->mirror : &((Quota *)item)->mirror;
}

static void add_change(struct access_copy *c, ProtobufCMessage *item, bool removes)
{
    static const enum access_phase phases[2][2] = {{PUT_GRANTS, PUT_DENIALS}, {REMOVE_GRANTS, REMOVE_DENIALS}};
    struct item_list *list = &c->changes[phases[removes][c->table == ACCESS_ACLS && ((Acl *)item)->deny]];

    if (c->table == ACCESS_MEMBERS) {
        list = &c->changes[removes ? REMOVE_MEMBERS : PUT_MEMBERS];
    }
    list->items[list->n++] = item;
}

/* Whether a mirror keeps @item in sync. */
static bool has_owner(const struct mirror_round *round, ProtobufCMessage *item)
{
    const struct access_copy *c = round->state;
    const struct metadata_mirror *owner = metadata_fsm_mirror(service_metadata(round->service), *owner_of(c, item));

    return owner != NULL && owner->state != MIRROR_PROMOTED &&
           (c->table != ACCESS_QUOTAS ? owner->spec->sync_acls : owner->spec->sync_quotas);
}

/* Equal for items with the same key if neither needs to replace the other. @item may be NULL. */
static uint64_t value_of(const struct access_copy *c, const ProtobufCMessage *item)
{
    uint64_t value = item != NULL;

    if (item != NULL && c->table == ACCESS_QUOTAS) {
        memcpy(&value, &((const Quota *)item)->value, sizeof value);
    } else if (item != NULL && c->table == ACCESS_MEMBERS) {
        value += ((const RoleMember *)item)->deny_only != 0;
    }
    return value;
}

/* The same item that was made here becomes the mirror's. One that another mirror keeps in sync stays with that one. */
static bool must_put(struct mirror_round *round, ProtobufCMessage *here, const ProtobufCMessage *wanted)
{
    const struct access_copy *c = round->state;

    if (here == NULL || !c->syncs) {
        return here == NULL && (c->syncs || c->once);
    }
    if (*owner_of(c, here) == round->job->key) {
        return value_of(c, here) != value_of(c, wanted);
    }
    return !has_owner(round, here);
}

/* One of @here and @wanted may be NULL. */
static void change_item(struct mirror_round *round, ProtobufCMessage *here, ProtobufCMessage *wanted)
{
    struct access_copy *c = round->state;
    char name[LOCAL_ITEM_NAME_SIZE];

    (void)local_item_name(c->table, here != NULL ? here : wanted, name);
    if ((c->syncs && local_changes_keep(&c->local, round, name, value_of(c, here), value_of(c, wanted))) ||
        here == wanted) {
        return;
    }
    /* A copy, because the table changes while the round stores. */
    ProtobufCMessage *item = wanted != NULL ? wanted : task_own(round->task, message_copy(here), message_free);
    if (item != NULL) {
        add_change(c, item, wanted == NULL);
    }
}

/* Kafka does not show the rules for schema subjects. */
static void compare_local_item(struct mirror_round *round, ProtobufCMessage *item, struct local_items *report)
{
    const struct access_copy *c = round->state;
    bool copied = *owner_of(c, item) == round->job->key;
    bool shown = c->table != ACCESS_ACLS || ((Acl *)item)->resource != ACL_SUBJECT || c->with_subjects;

    change_item(round, item, copied && shown ? NULL : item);
    if (!copied && shown && !has_owner(round, item)) {
        local_items_add_access(report, c->table, item);
    }
}

static void compare_table(struct mirror_round *round, const struct item_list *source, struct local_items *report)
{
    struct access_copy *c = round->state;
    const struct access *all = metadata_fsm_access(service_metadata(round->service));
    const struct access_list *here = &all->tables[c->table];
    bool *at_source = round_alloc(round, here->n, sizeof *at_source);

    for (size_t i = 0; i < ACCESS_PHASES; i++) {
        if (has_members(i) == (c->table == ACCESS_MEMBERS)) {
            (void)make_list(round, &c->changes[i], here->n + source->n);
        }
    }
    for (size_t i = 0; !round->job->ended && i < source->n; i++) {
        ProtobufCMessage *item = source->items[i];
        size_t at = access_seek(all, c->table, item);
        ProtobufCMessage *found =
            at < here->n && access_same_key(c->table, here->items[at], item) ? here->items[at] : NULL;

        if (found != NULL) {
            at_source[at] = true;
        }
        *owner_of(c, item) = c->syncs ? round->job->key : 0;
        if (must_put(round, found, item)) {
            change_item(round, found, item);
        } else if (found != NULL) {
            change_item(round, found, found);
        }
    }
    for (size_t i = 0; !round->job->ended && c->removes && i < here->n; i++) {
        if (!at_source[i]) {
            compare_local_item(round, here->items[i], report);
        }
    }
}

static void compare(struct task *task)
{
    struct mirror_round *round = task->state;
    struct access_copy *c = round->state;

    if (c->counts && c->source.items != NULL && mirror_source_is_cairn(round_mirror(round)->spec)) {
        block_if_lacking(round);
        job_end_round(task);
        return;
    }
    if (c->counts) {
        finish_count(round);
        return;
    }
    struct local_items report = local_items_begin(round, c->what);

    local_changes_begin(&c->local);
    compare_table(round, &c->source, &report);
    if (c->members.items != NULL) {
        c->table = ACCESS_MEMBERS;
        compare_table(round, &c->members, &report);
        c->table = ACCESS_ACLS;
    }
    local_items_end(&report);
}

/* ---- storing ---- */

static int next_change(struct service_access *a)
{
    struct access_copy *c = container_of(a, struct access_copy, access);
    const struct item_list *list = &c->changes[c->phase];
    size_t n = list->n - c->n_stored < ITEMS_AT_ONCE ? list->n - c->n_stored : ITEMS_AT_ONCE;
    bool removes = c->phase == REMOVE_GRANTS || c->phase == REMOVE_MEMBERS || c->phase == REMOVE_DENIALS;

    if (c->storing.task->status != TASK_RUNNING) {
        return ERR_SHUTDOWN;
    }
    access_items_set(removes ? &a->remove : &a->put, has_members(c->phase) ? ACCESS_MEMBERS : c->table,
                     &list->items[c->n_stored], n);
    c->n_stored += n;
    return 0;
}

static void change_stored(struct service_access *a)
{
    struct access_copy *c = container_of(a, struct access_copy, access);
    struct task_op *op = &c->storing;

    if (task_op_end(op) && a->error != 0) {
        round_fail(op->task->state, NULL, -1, "cannot store the source's %s: %s", c->what, a->text);
        job_end_round(op->task);
    }
}

static void store_changes(struct task *task)
{
    static const struct service_context own = {
        .who = &service_identity_node, .listener = "", .client = "mirror", .address = ""};
    struct mirror_round *round = task->state;
    struct access_copy *c = round->state;

    while (c->phase < ACCESS_PHASES && c->n_stored == c->changes[c->phase].n) {
        c->phase++;
        c->n_stored = 0;
    }
    if (!c->once && !mirror_syncs(round_mirror(round))) {
        job_end_round(task);
    } else if (c->phase < ACCESS_PHASES) {
        c->access = (struct service_access){.tables = 1u << c->table, .change = next_change, .done = change_stored};
        task_op_begin(task, &c->storing, NULL);
        job_repeat(task, 0, 0);
        service_access(round->service, &own, &c->access);
    }
}

static void log_changes(struct task *task)
{
    struct mirror_round *round = task->state;
    struct access_copy *c = round->state;
    size_t n_put = c->changes[PUT_DENIALS].n + c->changes[PUT_GRANTS].n + c->changes[PUT_MEMBERS].n;
    size_t n_removed = c->changes[REMOVE_DENIALS].n + c->changes[REMOVE_GRANTS].n + c->changes[REMOVE_MEMBERS].n;

    assert(c->phase == ACCESS_PHASES);
    if (c->syncs) {
        local_changes_commit(&c->local, round);
    }
    if (c->syncs && n_put + n_removed > 0) {
        log_event(round->service->env->logger, LOG_INFO, "mirror_access_changed",
                  "mirror=%s table=%s stored=%zu removed=%zu", round_mirror(round)->spec->name, c->what, n_put,
                  n_removed);
    }
}

/* After an error, the next round copies again. */
static void clear_request(struct task *task)
{
    struct mirror_round *round = task->state;
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Native__SetMirror set = CAIRN__NATIVE__SET_MIRROR__INIT;
    Cairn__Native__MirrorSpec spec = *round_mirror(round)->spec;
    const struct access_copy *c = round->state;

    if (!c->once) {
        return;
    }
    log_event(round->service->env->logger, c->n_skipped > 0 ? LOG_WARN : LOG_INFO, "mirror_acls_copied",
              "mirror=%s copied=%zu skipped=%zu", spec.name, c->source.n, c->n_skipped);
    spec.copy_acls = false;
    spec.acls_copied = true;
    set.id = round->job->key;
    set.spec_revision = c->spec_revision;
    set.spec = &spec;
    set.time_ms = service_wall_ms(round->service);
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_SET_MIRROR;
    command.set_mirror = &set;
    task_propose(task, &command, MIRROR_SYNC_TIMEOUT_MS, NULL);
}

static const struct job_step acl_steps[] = {
    {"read_rules", read_rules},       {"compare", compare},
    {"store", store_changes},         {"log_changes", log_changes},
    {"clear_request", clear_request}, {0},
};

static const struct job_step quota_steps[] = {
    {"read_quotas", read_quotas}, {"compare", compare}, {"store", store_changes}, {"log_changes", log_changes}, {0},
};

const struct job_kind mirror_acls_job = {
    MIRROR_SYNC_JOB(struct access_copy), .name = "mirror_acls", .steps = acl_steps, .instance.free = access_copy_free,
    .instance.check = access_copy_check,
};

const struct job_kind mirror_quotas_job = {
    MIRROR_SYNC_JOB(struct access_copy),
    .name = "mirror_quotas",
    .steps = quota_steps,
    .instance.free = access_copy_free,
    .instance.check = access_copy_check,
};
