#include "node/fsm/access/access_state.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/crc32c.h"
#include "proto/base/mutant.h"
#include "proto/native/state.pb-c.h"

/* ---- the order of each table. Items that compare as equal replace each other. ------------------------------------ */

static int order(uint32_t a, uint32_t b)
{
    return (a > b) - (a < b);
}

static int compare_acls(const void *left, const void *right)
{
    const Acl *a = left;
    const Acl *b = right;
    int rv = strcmp(a->user, b->user);

    rv = rv != 0 ? rv : order(a->resource, b->resource);
    rv = rv != 0 ? rv : order(a->prefixed != 0, b->prefixed != 0);
    rv = rv != 0 ? rv : strcmp(a->name, b->name);
    rv = rv != 0 ? rv : order(a->operation, b->operation);
    rv = rv != 0 ? rv : order(a->deny != 0, b->deny != 0);
    rv = rv != 0 ? rv : strcmp(a->role, b->role); /* this late: see access_decide.c */
    return rv != 0 ? rv : strcmp(a->host, b->host);
}

static int compare_credentials(const void *left, const void *right)
{
    const Credential *a = left;
    const Credential *b = right;
    int rv = strcmp(a->user, b->user);

    return rv != 0 ? rv : order(a->mechanism, b->mechanism);
}

static int compare_admins(const void *left, const void *right)
{
    const Admin *a = left;
    const Admin *b = right;
    int rv = strcmp(a->user, b->user);

    return rv != 0 ? rv : strcmp(a->role, b->role);
}

static int compare_members(const void *left, const void *right)
{
    const RoleMember *a = left;
    const RoleMember *b = right;
    int rv = strcmp(a->user, b->user);

    return rv != 0 ? rv : strcmp(a->role, b->role);
}

static int compare_quotas(const void *left, const void *right)
{
    const Quota *a = left;
    const Quota *b = right;
    int rv = strcmp(a->address, b->address);

    rv = rv != 0 ? rv : strcmp(a->user, b->user);
    rv = rv != 0 ? rv : strcmp(a->client, b->client);
    return rv != 0 ? rv : order(a->kind, b->kind);
}

static int (*const compare[ACCESS_TABLES])(const void *, const void *) = {
    compare_acls, compare_credentials, compare_admins, compare_quotas, compare_members};

/* ---- reading ----------------------------------------------------------------------------------------------------- */

bool access_same_key(enum access_table table, const void *a, const void *b)
{
    return compare[table](a, b) == 0;
}

size_t access_seek(const struct access *a, enum access_table table, const void *key)
{
    size_t begin = 0;
    size_t end = a->tables[table].n;

    while (begin < end) {
        size_t middle = (begin + end) / 2;
        if (compare[table](a->tables[table].items[middle], key) < 0) {
            begin = middle + 1;
        } else {
            end = middle;
        }
    }
    return begin;
}

static const void *find(const struct access *a, enum access_table table, const void *key)
{
    const struct access_list *list = &a->tables[table];
    size_t at = access_seek(a, table, key);

    return at < list->n && compare[table](list->items[at], key) == 0 ? list->items[at] : NULL;
}

static char *borrow(const char *text)
{
    return (char *)(uintptr_t)text;
}

const Credential *access_credential(const struct access *a, const char *user, enum scram_hash hash)
{
    return find(a, ACCESS_CREDENTIALS, &(Credential){.user = borrow(user), .mechanism = hash});
}

const Admin *access_admin(const struct access *a, const char *user)
{
    return find(a, ACCESS_ADMINS, &(Admin){.user = borrow(user), .role = borrow("")});
}

void access_memberships(const struct access *a, const char *user, size_t *begin, size_t *end)
{
    const struct access_list *list = &a->tables[ACCESS_MEMBERS];
    size_t limit = list->n;

    *begin = *end = access_seek(a, ACCESS_MEMBERS, &(RoleMember){.user = borrow(user), .role = borrow("")});
    while (*end < limit) {
        size_t middle = (*end + limit) / 2;
        if (strcmp(((const RoleMember *)list->items[middle])->user, user) == 0) {
            *end = middle + 1;
        } else {
            limit = middle;
        }
    }
}

const Quota *access_quota(const struct access *a, const char *user, const char *client, const char *address,
                          enum quota_kind kind)
{
    return find(a, ACCESS_QUOTAS,
                &(Quota){.user = borrow(user), .client = borrow(client), .address = borrow(address), .kind = kind});
}

/* ---- changing ---------------------------------------------------------------------------------------------------- */

static size_t pack(const ProtobufCMessage *item, uint8_t out[ACCESS_ITEM_PACKED_MAX])
{
    assert(protobuf_c_message_get_packed_size(item) <= ACCESS_ITEM_PACKED_MAX);
    return protobuf_c_message_pack(item, out);
}

static bool drop(struct access *a, enum access_table table, const ProtobufCMessage *key)
{
    struct access_list *list = &a->tables[table];
    size_t at = access_seek(a, table, key);

    if (at == list->n || compare[table](list->items[at], key) != 0) {
        return false;
    }
    protobuf_c_message_free_unpacked(list->items[at], NULL);
    list->n--;
    memmove(&list->items[at], &list->items[at + 1], (list->n - at) * sizeof list->items[0]);
    return true;
}

static int put(struct access *a, enum access_table table, const ProtobufCMessage *item)
{
    struct access_list *list = &a->tables[table];
    uint8_t bytes[ACCESS_ITEM_PACKED_MAX];
    ProtobufCMessage *copy;
    size_t at;

    if (list->n == list->capacity) {
        ProtobufCMessage **items = realloc(list->items, (2 * list->n + 16) * sizeof *items);
        if (items == NULL) {
            return ERR_NOMEM;
        }
        list->items = items;
        list->capacity = 2 * list->n + 16;
    }
    copy = protobuf_c_message_unpack(item->descriptor, NULL, pack(item, bytes), bytes);
    if (copy == NULL) {
        return ERR_NOMEM;
    }
    const ProtobufCMessage *old = find(a, table, item);
    if (old != NULL) { /* it keeps its creator. Swapped, because each message frees its own text */
        char *creator = *access_manager(old);
        *access_manager(old) = *access_manager(copy);
        *access_manager(copy) = creator;
    }
    (void)drop(a, table, item);
    at = access_seek(a, table, item);
    memmove(&list->items[at + 1], &list->items[at], (list->n - at) * sizeof list->items[0]);
    list->items[at] = copy;
    list->n++;
    return 0;
}

static int check(const struct access *a, const Cairn__Native__AccessChange *change, char *text)
{
    if (!a->used && change->secret.len != ACCESS_SECRET_SIZE) {
        snprintf(text, ERRMSG_SIZE, "the first change of users or rights needs a secret");
        return ERR_INVALID;
    }
    for (enum access_table table = 0; table < ACCESS_TABLES; table++) {
        size_t total = a->tables[table].n;
        size_t n;
        ProtobufCMessage **items = access_items(change->put, table, &n);
        for (size_t i = 0; i < n; i++) {
            if (access_check(table, items[i], text) != 0) {
                return ERR_INVALID;
            }
            total += find(a, table, items[i]) == NULL;
        }
        if (total > ACCESS_ITEMS_MAX) {
            snprintf(text, ERRMSG_SIZE, "a cluster has at most %u %s: remove some first", ACCESS_ITEMS_MAX,
                     cairn__native__access_items__descriptor.fields[table].name);
            return ERR_TOO_BIG;
        }
    }
    return 0;
}

/* Every release deletes a user by removing both verifiers and the administrator, whichever of them exist. */
bool access_deletes_user(const AccessItems *remove, const char *user)
{
    unsigned mechanisms = 0;

    for (size_t i = 0; i < remove->n_credentials; i++) {
        const Credential *c = remove->credentials[i];
        if ((c->mechanism == SCRAM_SHA_256 || c->mechanism == SCRAM_SHA_512) && strcmp(c->user, user) == 0) {
            mechanisms |= c->mechanism;
        }
    }
    return mechanisms == (SCRAM_SHA_256 | SCRAM_SHA_512);
}

/* A certificate or a token can still have a deleted user's name. It keeps what its roles deny, and loses the rest. */
static void limit_deleted_members(struct access *a, const AccessItems *remove, int64_t *removed)
{
    for (size_t i = 0; remove != NULL && i < remove->n_admins; i++) {
        size_t at;
        size_t end;
        access_memberships(a, remove->admins[i]->user, &at, &end);
        bool deleted = at < end && access_deletes_user(remove, remove->admins[i]->user);
        for (; deleted && at < end; at++) {
            RoleMember *member = (RoleMember *)a->tables[ACCESS_MEMBERS].items[at];
            *removed += !member->deny_only;
            member->deny_only = true;
        }
    }
}

int access_apply(struct access *a, const Cairn__Native__AccessChange *change, int64_t *removed, char *text)
{
    int rv = check(a, change, text);

    if (rv == 0 && !a->used) {
        memcpy(a->secret, change->secret.data, sizeof a->secret);
        a->used = true;
    }
    if (rv == 0) {
        limit_deleted_members(a, change->remove, removed);
    }
    for (enum access_table table = 0; rv == 0 && table < ACCESS_TABLES; table++) {
        size_t n;
        ProtobufCMessage **items = access_items(change->remove, table, &n);
        for (size_t i = 0; i < n; i++) {
            *removed += drop(a, table, items[i]);
        }
        items = access_items(change->put, table, &n);
        for (size_t i = 0; rv == 0 && i < n; i++) {
            rv = put(a, table, items[i]);
        }
    }
    return rv;
}

/* ---- the whole state --------------------------------------------------------------------------------------------- */

void access_close(struct access *a)
{
    for (enum access_table table = 0; table < ACCESS_TABLES; table++) {
        for (size_t i = 0; i < a->tables[table].n; i++) {
            protobuf_c_message_free_unpacked(a->tables[table].items[i], NULL);
        }
        free(a->tables[table].items);
    }
}

uint32_t access_digest(const struct access *a, uint32_t crc)
{
    uint8_t bytes[ACCESS_ITEM_PACKED_MAX];

    for (enum access_table table = 0; table < ACCESS_TABLES; table++) {
        for (size_t i = 0; i < a->tables[table].n; i++) {
            crc = crc32c(crc, bytes, pack(a->tables[table].items[i], bytes));
        }
    }
    return a->used ? crc32c(crc, a->secret, sizeof a->secret) : crc;
}

/* Item 0 has the secret. The items of all tables follow. */
int access_encode(const struct access *a, struct snapshot *s, bool *done)
{
    Cairn__State__MetadataItem item = CAIRN__STATE__METADATA_ITEM__INIT;
    Cairn__Native__AccessChange change = CAIRN__NATIVE__ACCESS_CHANGE__INIT;
    AccessItems one = CAIRN__NATIVE__ACCESS_ITEMS__INIT;
    enum access_table table = 0;
    size_t at = s->i;
    int rv;

    while (table < ACCESS_TABLES && at > a->tables[table].n) {
        at -= a->tables[table++].n;
    }
    *done = !a->used || table == ACCESS_TABLES;
    if (*done) {
        return 0;
    }
    if (at == 0) {
        change.secret = (ProtobufCBinaryData){sizeof a->secret, (uint8_t *)(uintptr_t)a->secret};
    } else {
        access_items_set(&one, table, &a->tables[table].items[at - 1], 1);
        change.put = table == ACCESS_ACLS && one.acls[0]->deny && MUTANT(SNAPSHOT_LOSES_DENY) ? NULL : &one;
    }
    item.kind_case = CAIRN__STATE__METADATA_ITEM__KIND_ACCESS;
    item.access = &change;
    rv = snapshot_put(s, &item.base);
    s->i += rv == 0;
    return rv;
}
