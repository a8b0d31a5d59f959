#include "node/service/mirror/local_items.h"

#include <stdio.h>

#include "node/service/mirror/mirror_sync.h"
#include "node/service/service_view.h"
#include "proto/auth/acl_text.h"

#define NAMED_MAX 20
#define COMMAND_SIZE 300 /* it must fit into a note */
#define PLAIN "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-.,:/@="

struct shell_command {
    char text[COMMAND_SIZE];
    size_t size;
    bool unusable; /* it is too long, or would mean another item */
};

static void append(struct shell_command *c, const char *text)
{
    size_t size = strlen(text);

    c->unusable = c->unusable || c->size + size >= sizeof c->text;
    if (!c->unusable) {
        memcpy(c->text + c->size, text, size + 1);
        c->size += size;
    }
}

/* Appends @before as it is, and @word quoted for a shell. */
static void append_word(struct shell_command *c, const char *before, const char *word)
{
    const char *quote = word[strspn(word, PLAIN)] == '\0' ? "" : "'";

    append(c, before);
    append(c, quote);
    for (const char *p = word; *p != '\0'; p++) {
        append(c, *p == '\'' ? "'\"'\"'" : (char[]){*p, '\0'});
    }
    append(c, quote);
}

static const char *code_of(const struct local_items *l)
{
    return l->reversed ? MIRROR_SYNC_LOCAL : MIRROR_SYNC_DIFFERS;
}

static void add(struct local_items *l, const char *name, const struct shell_command *c)
{
    l->n++;
    if (l->n <= NAMED_MAX) {
        round_note(l->round, code_of(l), NULL, -1, "%.140s exists only in this cluster%s%s%s", name,
                   c->unusable ? "" : ". If the source has removed it, run \"", c->unusable ? "" : c->text,
                   c->unusable ? "" : "\"");
    }
}

struct local_items local_items_begin(struct mirror_round *round, const char *what)
{
    const struct metadata_fsm *m = service_metadata(round->service);
    struct local_items l = {.round = round, .what = what};

    list_for_each (pos, metadata_fsm_topics(m)) {
        const struct topic_mirroring *t = &list_entry(pos, struct metadata_topic, link)->mirroring;
        l.reversed = l.reversed || (t->mirror != NULL && t->mirror->id == round->job->key && t->reversal != 0);
    }
    for (uint32_t i = 0; !l.reversed && i < metadata_fsm_mirrors(m); i++) {
        const struct metadata_mirror *other = metadata_fsm_mirror_at(m, i);
        l.shared = l.shared || (other->id != round->job->key && other->state != MIRROR_PROMOTED);
    }
    return l;
}

void local_items_end(const struct local_items *l)
{
    if (l->n > NAMED_MAX) {
        round_note(l->round, code_of(l), NULL, -1, "further %s that exist only in this cluster: %zu", l->what,
                   l->n - NAMED_MAX);
    }
}

/* ---- the kinds of items ---- */

const char *local_item_name(enum access_table table, const ProtobufCMessage *item, char out[LOCAL_ITEM_NAME_SIZE])
{
    assert(table == ACCESS_ACLS || table == ACCESS_QUOTAS || table == ACCESS_MEMBERS);
    if (table == ACCESS_MEMBERS) {
        const RoleMember *m = (const RoleMember *)item;
        (void)snprintf(out, LOCAL_ITEM_NAME_SIZE, "the member \"%s\" of role \"%s\"", m->user, m->role);
        return out;
    }
    if (table == ACCESS_QUOTAS) {
        const Quota *q = (const Quota *)item;
        (void)snprintf(out, LOCAL_ITEM_NAME_SIZE, "the quota %s (user \"%s\", client id \"%s\", IP \"%s\")",
                       quota_kind_name(q->kind), q->user, q->client, q->address);
        return out;
    }
    const Acl *a = (const Acl *)item;
    (void)snprintf(out, LOCAL_ITEM_NAME_SIZE, "the ACL that %s %s\"%s%s\" %s on %s %s\"%s\" (host %s)",
                   a->deny ? "denies" : "allows", a->role[0] != '\0' ? "role " : "", a->role, a->user,
                   acl_operation_name(a->operation), acl_resource_name(a->resource), a->prefixed ? "prefix " : "",
                   a->name, a->host);
    return out;
}

static void revoke_rule(struct shell_command *c, const Acl *a)
{
    char resource[ACL_RESOURCE_TEXT_SIZE];

    (void)acl_resource_text(acl_resource_name(a->resource), a->name, a->prefixed, resource);
    bool of_role = a->role[0] != '\0';
    append_word(c, of_role ? "cairn acl revoke --role " : "cairn acl revoke ", of_role ? a->role : a->user);
    append_word(c, a->deny ? " --deny --" : " --", acl_operation_name(a->operation));
    append_word(c, " ", resource);
    if (strcmp(a->host, ACL_EVERY) != 0) {
        append_word(c, " --host ", a->host);
    }
}

static void reset_quota(struct shell_command *c, const Quota *q)
{
    static const char *const kinds[QUOTA_KIND_END] = {
        [QUOTA_PRODUCE] = "produce",         [QUOTA_FETCH] = "consume",
        [QUOTA_PARTITIONS] = "partitions",   [QUOTA_CONNECTION_RATE] = "new-connections",
        [QUOTA_CONNECTIONS] = "connections",
    };
    const char *const names[][2] = {{" --user ", q->user}, {" --client ", q->client}, {" --address ", q->address}};

    append(c, "cairn quota set");
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        c->unusable = c->unusable || strcmp(names[i][1], "*") == 0;
        if (names[i][1][0] != '\0') {
            append_word(c, names[i][0], strcmp(names[i][1], QUOTA_DEFAULT) == 0 ? "*" : names[i][1]);
        }
    }
    append_word(c, " --", kinds[q->kind]);
    append(c, " none");
}

void local_items_add_access(struct local_items *l, enum access_table table, const ProtobufCMessage *item)
{
    struct shell_command c = {.size = 0};
    char name[LOCAL_ITEM_NAME_SIZE];

    if (table == ACCESS_ACLS) {
        revoke_rule(&c, (const Acl *)item);
    } else if (table == ACCESS_MEMBERS) {
        append_word(&c, "cairn role revoke ", ((const RoleMember *)item)->role);
        append_word(&c, " ", ((const RoleMember *)item)->user);
    } else {
        reset_quota(&c, (const Quota *)item);
    }
    add(l, local_item_name(table, item, name), &c);
}

void local_items_add_config(struct local_items *l, const char *key)
{
    struct shell_command c = {.size = 0};
    char name[LOCAL_ITEM_NAME_SIZE];

    if (!l->shared) {
        append_word(&c, "cairn config set ", key);
        append(&c, "=");
        (void)snprintf(name, sizeof name, "the config %s", key);
        add(l, name, &c);
    }
}

void local_items_add_schema(struct local_items *l, const char *subject, uint32_t version)
{
    struct shell_command c = {.size = 0};
    char text[LOCAL_ITEM_NAME_SIZE];

    if (!l->shared) {
        append_word(&c, "cairn schema delete ", subject);
        (void)snprintf(text, sizeof text, " --version %u", version);
        append(&c, text);
        (void)snprintf(text, sizeof text, "version %u of subject \"%s\"", version, subject);
        add(l, text, &c);
    }
}
