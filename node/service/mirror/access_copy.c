#include "node/service/mirror/access_copy.h"

#include "node/service/mirror/local_items.h"
#include "node/service/service_guard.h"
#include "proto/kafka/kafka_error.h"
#include "proto/native/merge.h"

#define ITEMS_AT_ONCE 300 /* the longest ones still fit into a command */

void access_copy_check(const struct task *t)
{
    const struct access_copy *c = t->state;

    assert(c->phase == ACCESS_PHASES || c->n_stored <= c->changes[c->phase].n);
    assert(c->syncs || !c->removes);
}

void access_copy_free(struct task *t)
{
    local_changes_close(&((struct access_copy *)t->state)->local);
}

bool access_copy_make_list(struct mirror_round *round, struct item_list *list, size_t room)
{
    list->items = (ProtobufCMessage **)round_alloc(round, room, sizeof(ProtobufCMessage *));
    return list->items != NULL;
}

bool access_copy_was_read(struct mirror_round *round, const struct mirror_request *request, int16_t error_code)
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
char *access_copy_name(struct mirror_round *round, struct kafka_string name)
{
    char *text = round_text(round, name);

    for (int32_t i = 0; text != NULL && i < name.length; i++) {
        text[i] = (char)(text[i] == '\0' ? '\1' : text[i]);
    }
    return text;
}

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
            (void)access_copy_make_list(round, &c->changes[i], here->n + source->n);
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

void access_copy_compare(struct task *task)
{
    struct mirror_round *round = task->state;
    struct access_copy *c = round->state;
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

void access_copy_store(struct task *task)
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

void access_copy_log(struct task *task)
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
