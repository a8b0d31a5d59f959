/* The jobs that copy the source's ACLs and quotas.
 *
 * With spec.sync_acls or spec.sync_quotas, each round adds and removes items. A copied item carries the mirror's id, so
 * the items that were made here stay. With spec.copy_acls, one round adds rules and clears the request; later rounds
 * only report the rules that cannot be copied. */
#include <stdio.h>
#include <stdlib.h>

#include "node/service/access/service_access.h"
#include "node/service/mirror/mirror_sync.h"
#include "node/service/service_internal.h"
#include "proto/kafka/kafka_error.h"
#include "proto/kafka/messages/describe_acls.h"
#include "proto/kafka/messages/describe_client_quotas.h"
#include "proto/native/merge.h"

#define ITEMS_AT_ONCE 300 /* the longest ones still fit into a command */
#define USER_PREFIX "User:"

/* Kafka's numbers. */
enum { FILTER_ANY = 1 };
enum { PATTERN_LITERAL = 3, PATTERN_PREFIXED };
enum { PERMISSION_DENY = 2, PERMISSION_ALLOW };

/* In this order, nobody has more rights in between than before or after. Quotas count as rules that allow. */
enum access_phase { PUT_DENIALS, REMOVE_GRANTS, PUT_GRANTS, REMOVE_DENIALS, ACCESS_PHASES };

struct item_list {
    ProtobufCMessage **items; /* in the round's memory */
    size_t n;
};

/* Only @job outlasts a round. */
struct access_copy {
    struct mirror_job job;
    enum access_table table;
    const char *what; /* "ACLs" or "quotas" */
    bool syncs;
    bool once;
    bool removes; /* @source is all that the source has */
    uint64_t spec_revision;
    struct item_list source;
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

/* ---- reading ACLs ---- */

/* With such a rule an operator stops the source's producers before a promotion. Here it would stop them as well. */
static bool stops_producers(const Acl *rule)
{
    return rule->deny && rule->resource == ACL_TOPIC && rule->operation == ACL_WRITE &&
           strcmp(rule->user, ACL_EVERY) == 0 && strcmp(rule->host, ACL_EVERY) == 0;
}

static void take_rule(struct mirror_round *round, const struct kafka_describe_acls_response_resource *resource,
                      const char *name, const struct kafka_describe_acls_response_acl *from)
{
    struct access_copy *c = round->state;
    const char *principal = round_text(round, from->principal);
    const char *host = round_text(round, from->host);
    Acl *rule = round_alloc(round, 1, sizeof *rule);
    char why[ERRMSG_SIZE] = "only literal or prefixed rules for \"" USER_PREFIX "\" principals are supported";

    if (round->job->ended) {
        return;
    }
    bool is_user = strncmp(principal, USER_PREFIX, strlen(USER_PREFIX)) == 0;
    *rule =
        acl_make(is_user ? principal + strlen(USER_PREFIX) : "", from->operation, resource->resource_type, name, host);
    rule->prefixed = resource->pattern_type == PATTERN_PREFIXED;
    rule->deny = from->permission_type == PERMISSION_DENY;
    bool valid = is_user && (rule->prefixed || resource->pattern_type == PATTERN_LITERAL) &&
                 (rule->deny || from->permission_type == PERMISSION_ALLOW) &&
                 access_check(ACCESS_ACLS, &rule->base, why) == 0;
    c->n_skipped += !valid;
    if (valid && c->syncs && stops_producers(rule)) {
        round_note(round, MIRROR_SYNC_DIFFERS, NULL, -1,
                   "the ACL that denies all users to write to \"%.100s\" is not copied, so that producers can move "
                   "here; add it after the promotion if it is meant to stay",
                   name);
    } else if (valid) {
        c->source.items[c->source.n++] = &rule->base;
    } else if (rule->deny) {
        round_wait(round, NULL, -1, "the ACL that denies \"%.100s\" access to \"%.100s\" was skipped: %s", principal,
                   name, why);
    } else {
        round_note(round, round->code, NULL, -1, "the ACL that allows \"%.100s\" access to \"%.100s\" was skipped: %s",
                   principal, name, why);
    }
}

static void rules_received(struct task *task, struct mirror_request *request)
{
    struct mirror_round *round = task->state;
    const struct kafka_describe_acls_response *m = request->response;
    struct access_copy *c = round->state;
    int16_t error_code = request->error == 0 ? m->error_code : 0;
    size_t n = 0;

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
    for (int32_t i = 0; i < m->resources_count; i++) {
        const char *name = round_text(round, m->resources[i].resource_name);
        for (int32_t k = 0; k < m->resources[i].acls_count; k++) {
            take_rule(round, &m->resources[i], name, &m->resources[i].acls[k]);
        }
    }
}

static void read_rules(struct task *task)
{
    static const struct kafka_describe_acls_request all = {
        .resource_type_filter = FILTER_ANY,
        .resource_name_filter = {NULL, -1},
        .pattern_type_filter = FILTER_ANY,
        .principal_filter = {NULL, -1},
        .host_filter = {NULL, -1},
        .operation = FILTER_ANY,
        .permission_type = FILTER_ANY,
    };
    struct mirror_round *round = task->state;
    struct source_request *r = round_alloc(round, 1, sizeof *r);
    const struct metadata_mirror *mirror = round_mirror(round);
    struct access_copy *c = round->state;

    *c = (struct access_copy){.job = c->job,
                              .table = ACCESS_ACLS,
                              .what = "ACLs",
                              .syncs = mirror->spec->sync_acls && mirror_syncs(mirror),
                              .once = mirror->spec->copy_acls,
                              .spec_revision = mirror->spec_revision};
    round_list_topics(round, "acls_not_copied", NULL);
    round_start(round, c->syncs || c->once || (mirror->spec->acls_copied && mirror_syncs(mirror)));
    /* Without spec.acls_copied, only the notes name the rules that were skipped. */
    round->keeps_notes = c->job.idle && metadata_fsm_version(service_metadata(round->service)) < MIRROR_SYNC_VERSION;
    if (!round->job->ended) {
        r->request = (struct mirror_request){.api = KAFKA_API_DESCRIBE_ACLS, .body = &all};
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
        char *text = round_text(round, name.length < 0 ? kafka_string(QUOTA_DEFAULT) : name);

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

static uint64_t *owner_of(const struct access_copy *c, ProtobufCMessage *item)
{
    return c->table == ACCESS_ACLS ? &((Acl *)item)->mirror : &((Quota *)item)->mirror;
}

static void add_change(struct access_copy *c, ProtobufCMessage *item, bool removes)
{
    static const enum access_phase phases[2][2] = {{PUT_GRANTS, PUT_DENIALS}, {REMOVE_GRANTS, REMOVE_DENIALS}};
    struct item_list *list = &c->changes[phases[removes][c->table == ACCESS_ACLS && ((Acl *)item)->deny]];

    list->items[list->n++] = item;
}

/* The same item that was made here becomes the mirror's. One that another mirror keeps in sync stays with that one. */
static bool must_put(struct mirror_round *round, ProtobufCMessage *here, const ProtobufCMessage *wanted)
{
    const struct access_copy *c = round->state;

    if (here == NULL || !c->syncs) {
        return here == NULL && (c->syncs || c->once);
    }
    if (*owner_of(c, here) == round->job->key) {
        return c->table == ACCESS_QUOTAS && ((const Quota *)here)->value != ((const Quota *)wanted)->value;
    }
    const struct metadata_mirror *owner = metadata_fsm_mirror(service_metadata(round->service), *owner_of(c, here));
    return owner == NULL || owner->state == MIRROR_PROMOTED ||
           !(c->table == ACCESS_ACLS ? owner->spec->sync_acls : owner->spec->sync_quotas);
}

/* The table changes while the round stores. NULL: out of memory. */
static ProtobufCMessage *copy_item(struct mirror_round *round, const ProtobufCMessage *item)
{
    size_t size = protobuf_c_message_get_packed_size(item);
    uint8_t *bytes = round_alloc(round, size, 1);

    if (bytes == NULL) {
        return NULL;
    }
    protobuf_c_message_pack(item, bytes);
    return task_own(round->task, protobuf_c_message_unpack(item->descriptor, NULL, size, bytes), message_free);
}

static void compare(struct task *task)
{
    struct mirror_round *round = task->state;
    struct access_copy *c = round->state;
    const struct access *all = metadata_fsm_access(service_metadata(round->service));
    const struct access_list *here = &all->tables[c->table];
    bool *at_source = round_alloc(round, here->n, sizeof *at_source);
    size_t n_own = 0;

    for (size_t i = 0; i < ACCESS_PHASES; i++) {
        (void)make_list(round, &c->changes[i], here->n + c->source.n);
    }
    for (size_t i = 0; !round->job->ended && i < c->source.n; i++) {
        ProtobufCMessage *item = c->source.items[i];
        size_t at = access_seek(all, c->table, item);
        bool found = at < here->n && access_same_key(c->table, here->items[at], item);

        if (found) {
            at_source[at] = true;
        }
        *owner_of(c, item) = c->syncs ? round->job->key : 0;
        if (must_put(round, found ? here->items[at] : NULL, item)) {
            add_change(c, item, false);
        }
    }
    for (size_t i = 0; !round->job->ended && c->removes && i < here->n; i++) {
        bool copied = *owner_of(c, here->items[i]) == round->job->key;
        ProtobufCMessage *gone = copied && !at_source[i] ? copy_item(round, here->items[i]) : NULL;

        if (gone != NULL) {
            add_change(c, gone, true);
        }
        n_own += !copied && !at_source[i];
    }
    if (n_own > 0) {
        round_note(round, MIRROR_SYNC_DIFFERS, NULL, -1,
                   "%s that the source does not have, and that stay because this mirror has not copied them: %zu",
                   c->what, n_own);
    }
}

/* ---- storing ---- */

static int next_change(struct service_access *a)
{
    struct access_copy *c = container_of(a, struct access_copy, access);
    const struct item_list *list = &c->changes[c->phase];
    size_t n = list->n - c->n_stored < ITEMS_AT_ONCE ? list->n - c->n_stored : ITEMS_AT_ONCE;
    bool removes = c->phase == REMOVE_GRANTS || c->phase == REMOVE_DENIALS;

    if (c->storing.task->status != TASK_RUNNING) {
        return ERR_SHUTDOWN;
    }
    access_items_set(removes ? &a->remove : &a->put, c->table, &list->items[c->n_stored], n);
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
    const struct access_copy *c = round->state;
    size_t n_put = c->changes[PUT_DENIALS].n + c->changes[PUT_GRANTS].n;
    size_t n_removed = c->changes[REMOVE_DENIALS].n + c->changes[REMOVE_GRANTS].n;

    assert(c->phase == ACCESS_PHASES);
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
    spec.acls_copied = metadata_fsm_version(service_metadata(round->service)) >= MIRROR_SYNC_VERSION;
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
    MIRROR_SYNC_JOB(struct access_copy),
    .name = "mirror_acls",
    .steps = acl_steps,
    .instance.check = access_copy_check,
};

const struct job_kind mirror_quotas_job = {
    MIRROR_SYNC_JOB(struct access_copy),
    .name = "mirror_quotas",
    .steps = quota_steps,
    .instance.check = access_copy_check,
};
