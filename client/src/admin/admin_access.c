#include "client/src/admin/admin_access.h"

#include <stdlib.h>
#include <string.h>

#include <openssl/rand.h>

#include "client/src/admin/admin_result.h"
#include "proto/auth/sasl.h"
#include "proto/auth/scram.h"
#include "proto/base/arena.h"

typedef Cairn__Native__DescribeAccessResponse Answer;

/* ---- changes ----------------------------------------------------------------------------------------------------- */

static int derive(const char *password, enum scram_hash hash, struct scram_verifier *v)
{
    uint8_t salt[SCRAM_RANDOM_SIZE];

    if (password == NULL || password[0] == '\0' || strlen(password) >= SASL_PASSWORD_SIZE) {
        return ERR_INVALID;
    }
    if (RAND_bytes(salt, sizeof salt) != 1) {
        return ERR_IO;
    }
    scram_verifier_init(v, hash, salt);
    return scram_derive(v, password, NULL);
}

static int fail(struct cairn_error *error, int rv)
{
    return error_set(error, rv, "%s", rv == ERR_INVALID ? "a password has 1 to 1023 bytes" : err_text(rv));
}

int cairn_make_verifier(const char *password, char out[CAIRN_VERIFIER_SIZE], struct cairn_error *error)
{
    struct scram_verifier v;
    int rv = derive(password, SCRAM_SHA_256, &v);

    if (rv != 0) {
        return fail(error, rv);
    }
    scram_format(&v, out);
    return 0;
}

static Acl acl_out(const struct cairn_acl *in)
{
    uint32_t resource = access_number_of(acl_resource_name, in->resource);
    Acl acl = acl_make(admin_borrow(in->user), access_number_of(acl_operation_name, in->operation), resource,
                       resource == ACL_CLUSTER ? ACL_CLUSTER_NAME : admin_borrow(in->name),
                       in->host != NULL ? in->host : ACL_EVERY);

    acl.prefixed = in->prefixed;
    acl.deny = in->deny;
    return acl;
}

/* One side of a change, while it is built. */
struct side {
    AccessItems items;
    struct arena arena;
    size_t capacity; /* of each list */
    void *taken;     /* from the arena, last */
    int error;
};

static void *take(struct side *s, size_t n, size_t size)
{
    s->error = s->error != 0 ? s->error : arena_alloc(&s->arena, n, size, &s->taken);
    return s->error == 0 ? s->taken : NULL;
}

static void add(struct side *s, enum access_table table, const ProtobufCMessage *item)
{
    size_t n;
    ProtobufCMessage **list = access_items(&s->items, table, &n);
    void *copy = take(s, 1, item->descriptor->sizeof_message);

    list = list != NULL ? list : take(s, s->capacity, sizeof *list);
    if (s->error == 0) {
        list[n] = memcpy(copy, item, item->descriptor->sizeof_message);
        access_items_set(&s->items, table, list, n + 1);
    }
}

static void add_user(struct side *s, const struct cairn_user *user, bool puts)
{
    Admin admin = CAIRN__NATIVE__ADMIN__INIT;

    admin.user = admin_borrow(user->name);
    if (user->admin) {
        add(s, ACCESS_ADMINS, &admin.base);
    }
    for (enum scram_hash hash = SCRAM_SHA_256; hash <= SCRAM_SHA_512; hash++) {
        bool wanted = hash == SCRAM_SHA_256 ? user->scram_sha_256 : user->scram_sha_512;
        struct scram_verifier *v = wanted ? take(s, 1, sizeof *v) : NULL;
        if (v != NULL) {
            Credential credential;
            *v = (struct scram_verifier){.hash = hash};
            s->error = puts ? derive(user->password, hash, v) : 0;
            credential = scram_to_credential(admin.user, v);
            add(s, ACCESS_CREDENTIALS, &credential.base);
        }
    }
}

static void add_role(struct side *s, const struct cairn_role *role)
{
    RoleMember member = CAIRN__NATIVE__ROLE_MEMBER__INIT;
    Admin admin = CAIRN__NATIVE__ADMIN__INIT;

    s->capacity = role->acl_count + role->member_count + 1;
    member.role = admin.role = admin_borrow(role->name);
    for (size_t i = 0; i < role->acl_count; i++) {
        Acl acl = acl_out(&role->acls[i]);
        acl.user = admin_borrow("");
        acl.role = admin.role;
        add(s, ACCESS_ACLS, &acl.base);
    }
    for (size_t i = 0; i < role->member_count; i++) {
        member.user = admin_borrow(role->members[i]);
        add(s, ACCESS_MEMBERS, &member.base);
    }
    if (role->admin) {
        add(s, ACCESS_ADMINS, &admin.base);
    }
}

static void side_init(struct side *s, struct access_side from, bool puts)
{
    const struct cairn_access *in = from.access;

    *s = (struct side){.items = CAIRN__NATIVE__ACCESS_ITEMS__INIT};
    arena_init(&s->arena, 64u << 20);
    if (from.role != NULL) {
        add_role(s, from.role);
        return;
    }
    if (in == NULL) {
        return;
    }
    s->capacity = in->acl_count + 2 * in->user_count + in->quota_count;
    for (size_t i = 0; i < in->acl_count; i++) {
        Acl acl = acl_out(&in->acls[i]);
        add(s, ACCESS_ACLS, &acl.base);
    }
    for (size_t i = 0; i < in->user_count; i++) {
        add_user(s, &in->users[i], puts);
    }
    for (size_t i = 0; i < in->quota_count; i++) {
        Quota quota = CAIRN__NATIVE__QUOTA__INIT;
        quota.user = admin_borrow(in->quotas[i].user);
        quota.client = admin_borrow(in->quotas[i].client);
        quota.address = admin_borrow(in->quotas[i].address);
        quota.kind = access_number_of(quota_kind_name, in->quotas[i].kind);
        quota.value = in->quotas[i].value;
        add(s, ACCESS_QUOTAS, &quota.base);
    }
}

int admin_change_access(struct cairn_client *client, struct access_side remove, struct access_side put,
                        uint32_t timeout_ms, Cairn__Native__AlterAccessResponse **response, struct cairn_error *error)
{
    Cairn__Native__AlterAccessRequest m = CAIRN__NATIVE__ALTER_ACCESS_REQUEST__INIT;
    struct side sides[2];
    int rv;

    side_init(&sides[0], remove, false);
    side_init(&sides[1], put, true);
    m.remove = &sides[0].items;
    m.put = &sides[1].items;
    m.timeout_ms = timeout_ms;
    rv = sides[0].error != 0 ? sides[0].error : sides[1].error;
    *response = NULL;
    rv = rv != 0 ? fail(error, rv) : admin_ask(client, &m, timeout_ms, "change access", response, error);
    arena_close(&sides[0].arena);
    arena_close(&sides[1].arena);
    return rv;
}

static int change(struct cairn_client *client, struct access_side remove, struct access_side put, uint32_t timeout_ms,
                  size_t *removed, struct cairn_error *error)
{
    Cairn__Native__AlterAccessResponse *response;
    int rv = admin_change_access(client, remove, put, timeout_ms, &response, error);

    if (rv == 0 && removed != NULL) {
        *removed = response->removed;
    }
    protobuf_c_message_free_unpacked((ProtobufCMessage *)response, NULL);
    return rv;
}

int cairn_admin_change_access(struct cairn_client *client, const struct cairn_access *remove,
                              const struct cairn_access *put, uint32_t timeout_ms, size_t *removed,
                              struct cairn_error *error)
{
    return change(client, (struct access_side){.access = remove}, (struct access_side){.access = put}, timeout_ms,
                  removed, error);
}

int cairn_admin_change_role(struct cairn_client *client, const struct cairn_role *remove, const struct cairn_role *put,
                            uint32_t timeout_ms, size_t *removed, struct cairn_error *error)
{
    return change(client, (struct access_side){.role = remove}, (struct access_side){.role = put}, timeout_ms, removed,
                  error);
}

/* ---- answers ----------------------------------------------------------------------------------------------------- */

/* It points into the answers of the nodes, and owns them. */
struct result {
    struct cairn_access access;
    struct cairn_acl *acls;
    struct cairn_user *users;
    struct cairn_quota *quotas;
    struct cairn_role_member *members;
    const AccessItems *items; /* what the lists were made from; none for missing rules */
    struct admin_part *parts;
    size_t n_parts;
};

static const AccessItems none = CAIRN__NATIVE__ACCESS_ITEMS__INIT;

static const AccessItems *items_of(const struct cairn_access *access)
{
    return access != NULL ? ((const struct result *)access)->items : &none;
}

const char *admin_access_not_enforced(const struct cairn_access *access)
{
    const struct result *r = (const struct result *)access;
    const Cairn__Native__DescribeAccessResponse *in = r->n_parts > 0 ? (void *)r->parts[0].answer : NULL;

    return in != NULL ? in->not_enforced : "";
}

const char *cairn_access_acl_role(const struct cairn_access *access, size_t index)
{
    return index < items_of(access)->n_acls ? items_of(access)->acls[index]->role : "";
}

const char *cairn_access_admin_role(const struct cairn_access *access, size_t index)
{
    const AccessItems *in = items_of(access); /* roles come first */

    return index < in->n_admins && in->admins[index]->role[0] != '\0' ? in->admins[index]->role : NULL;
}

const struct cairn_role_member *cairn_access_members(const struct cairn_access *access, size_t *count)
{
    if (count != NULL) {
        *count = items_of(access)->n_members;
    }
    return access != NULL ? ((const struct result *)access)->members : NULL;
}

void cairn_access_free(struct cairn_access *access)
{
    struct result *r = (struct result *)access;

    if (r != NULL) {
        admin_parts_free(r->parts, r->n_parts);
        free(r->acls);
        free(r->users);
        free(r->quotas);
        free(r->members);
        free(r);
    }
}

/* Each list gets room for @n items. Takes over @parts. NULL: out of memory. */
static struct result *result_new(struct admin_part *parts, size_t n_parts, size_t n)
{
    struct result *r = calloc(1, sizeof *r);

    if (r == NULL) {
        admin_parts_free(parts, n_parts);
        return NULL;
    }
    r->parts = parts;
    r->n_parts = n_parts;
    r->access.acls = r->acls = calloc(n + 1, sizeof *r->acls);
    r->access.users = r->users = calloc(n + 1, sizeof *r->users);
    r->access.quotas = r->quotas = calloc(n + 1, sizeof *r->quotas);
    r->members = calloc(n + 1, sizeof *r->members);
    r->items = &none;
    if (r->acls == NULL || r->users == NULL || r->quotas == NULL || r->members == NULL) {
        cairn_access_free(&r->access);
        return NULL;
    }
    return r;
}

static const char *or_unknown(const char *name)
{
    return name != NULL ? name : "unknown";
}

static struct cairn_acl acl_in(const Acl *in, uint64_t count)
{
    return (struct cairn_acl){in->user,
                              or_unknown(acl_operation_name(in->operation)),
                              or_unknown(acl_resource_name(in->resource)),
                              in->name,
                              in->host,
                              in->prefixed,
                              in->deny,
                              count};
}

/* Merges two sorted lists. */
static void users_in(struct result *r, const AccessItems *in)
{
    struct cairn_user *user = NULL;

    for (size_t c = 0, a = 0; c < in->n_credentials || a < in->n_admins;) {
        bool admin =
            c == in->n_credentials || (a < in->n_admins && strcmp(in->admins[a]->user, in->credentials[c]->user) < 0);
        const char *name = admin ? in->admins[a++]->user : in->credentials[c]->user;
        uint32_t hash = admin ? 0 : in->credentials[c++]->mechanism;
        if (admin && name[0] == '\0' && in->admins[a - 1]->role[0] != '\0') {
            continue;
        }
        if (user == NULL || strcmp(user->name, name) != 0) {
            user = &r->users[r->access.user_count++];
            user->name = name;
        }
        user->admin |= admin;
        user->scram_sha_256 |= hash == SCRAM_SHA_256;
        user->scram_sha_512 |= hash == SCRAM_SHA_512;
    }
}

static int describe(struct cairn_client *client, const Cairn__Native__DescribeAccessRequest *m, const char *what,
                    struct cairn_access **out, struct cairn_error *error)
{
    struct admin_part *part = calloc(1, sizeof *part);
    int rv = part == NULL ? fail(error, ERR_NOMEM) : ARGUMENTS(what, error, {"out", out});
    const AccessItems *in;
    struct result *r;

    rv = rv != 0 ? rv : admin_ask(client, m, m->timeout_ms, what, &part->answer, error);
    if (rv != 0) {
        free(part);
        return rv;
    }
    in = ((Answer *)part->answer)->items != NULL ? ((Answer *)part->answer)->items : &none;
    r = result_new(part, 1, in->n_acls + in->n_credentials + in->n_admins + in->n_quotas + in->n_members);
    if (r == NULL) {
        return fail(error, ERR_NOMEM);
    }
    r->access.allowed = ((Answer *)part->answer)->allowed;
    for (size_t i = 0; i < in->n_acls; i++) {
        r->acls[r->access.acl_count++] = acl_in(in->acls[i], 0);
    }
    for (size_t i = 0; i < in->n_quotas; i++) {
        const Quota *q = in->quotas[i];
        r->quotas[r->access.quota_count++] =
            (struct cairn_quota){q->user, q->client, q->address, or_unknown(quota_kind_name(q->kind)), q->value};
    }
    for (size_t i = 0; i < in->n_members; i++) {
        const RoleMember *member = in->members[i];
        r->members[i] = (struct cairn_role_member){member->role, member->user, member->deny_only};
    }
    if (m->check != NULL || (m->tables >> ACCESS_CREDENTIALS & 1) != 0) {
        users_in(r, in);
    }
    r->items = in;
    *out = &r->access;
    return 0;
}

int cairn_admin_list_access(struct cairn_client *client, unsigned parts, uint32_t timeout_ms, struct cairn_access **out,
                            struct cairn_error *error)
{
    Cairn__Native__DescribeAccessRequest m = CAIRN__NATIVE__DESCRIBE_ACCESS_REQUEST__INIT;

    m.tables = ((parts & CAIRN_ACCESS_ACLS) != 0 ? 1u << ACCESS_ACLS : 0) |
               ((parts & CAIRN_ACCESS_USERS) != 0 ? 1u << ACCESS_CREDENTIALS | 1u << ACCESS_ADMINS : 0) |
               ((parts & CAIRN_ACCESS_ROLES) != 0 ? 1u << ACCESS_MEMBERS | 1u << ACCESS_ADMINS : 0) |
               ((parts & CAIRN_ACCESS_QUOTAS) != 0 ? 1u << ACCESS_QUOTAS : 0);
    m.timeout_ms = timeout_ms;
    return describe(client, &m, "list access", out, error);
}

int cairn_admin_check_access(struct cairn_client *client, const struct cairn_acl *asked, uint32_t timeout_ms,
                             struct cairn_access **out, struct cairn_error *error)
{
    return cairn_admin_check_access_with_roles(client, asked, NULL, 0, timeout_ms, out, error);
}

int cairn_admin_check_access_with_roles(struct cairn_client *client, const struct cairn_acl *asked,
                                        const char *const *roles, size_t role_count, uint32_t timeout_ms,
                                        struct cairn_access **out, struct cairn_error *error)
{
    Cairn__Native__DescribeAccessRequest m = CAIRN__NATIVE__DESCRIBE_ACCESS_REQUEST__INIT;
    int rv = ARGUMENTS("check access", error, {"asked", asked});
    Acl acl;

    if (rv == 0 && role_count > 0) {
        rv = ARGUMENTS("check access", error, {"roles", roles});
    }
    if (rv != 0) {
        return rv;
    }
    acl = acl_out(asked);
    m.check = &acl;
    m.roles = (char **)(uintptr_t)roles;
    m.n_roles = role_count;
    m.timeout_ms = timeout_ms;
    return describe(client, &m, "check access", out, error);
}

/* ---- missing rules: each node knows its own ---------------------------------------------------------------------- */

static int compare_missing(const void *left, const void *right)
{
    const struct cairn_acl *a = left;
    const struct cairn_acl *b = right;
    int order = strcmp(a->user, b->user);

    order = order != 0 ? order : strcmp(a->resource, b->resource);
    order = order != 0 ? order : strcmp(a->name, b->name);
    return order != 0 ? order : strcmp(a->operation, b->operation);
}

static void missing_in(struct result *r)
{
    size_t *kept = &r->access.acl_count;
    size_t n = 0;

    for (size_t i = 0; i < r->n_parts; i++) {
        const Answer *in = (const Answer *)r->parts[i].answer;
        r->access.incomplete |= in == NULL || in->missing_incomplete;
        for (size_t k = 0; in != NULL && k < in->n_missing && in->missing[k]->acl != NULL; k++) {
            r->acls[n++] = acl_in(in->missing[k]->acl, in->missing[k]->count);
        }
    }
    qsort(r->acls, n, sizeof *r->acls, compare_missing);
    for (size_t i = 0; i < n; i++) {
        if (*kept > 0 && compare_missing(&r->acls[*kept - 1], &r->acls[i]) == 0) {
            r->acls[*kept - 1].count += r->acls[i].count;
        } else {
            r->acls[(*kept)++] = r->acls[i];
        }
    }
}

static int collect_missing(struct cairn_client *client, const Cairn__Native__DescribeAccessRequest *m,
                           struct cairn_access **out, struct cairn_error *error)
{
    struct admin_part *parts;
    struct result *r;
    size_t n_parts;
    size_t n = 0;
    int rv = admin_ask_nodes(client, m, m->timeout_ms, "missing rules", &parts, &n_parts, error);

    if (rv != 0) {
        return rv;
    }
    for (size_t i = 0; i < n_parts; i++) {
        n += parts[i].answer != NULL ? ((const Answer *)parts[i].answer)->n_missing : 0;
    }
    r = result_new(parts, n_parts, n);
    if (r == NULL) {
        return fail(error, ERR_NOMEM);
    }
    missing_in(r);
    *out = &r->access;
    return 0;
}

int cairn_admin_missing_acls(struct cairn_client *client, uint32_t timeout_ms, struct cairn_access **out,
                             struct cairn_error *error)
{
    Cairn__Native__DescribeAccessRequest m = CAIRN__NATIVE__DESCRIBE_ACCESS_REQUEST__INIT;
    int rv;

    m.timeout_ms = timeout_ms;
    rv = describe(client, &m, "missing rules", out, error); /* a refusal must not look like nodes that are silent */
    if (rv != 0) {
        return rv;
    }
    cairn_access_free(*out);
    *out = NULL;
    m.missing = true;
    return collect_missing(client, &m, out, error);
}

int admin_own_missing_acls(struct cairn_client *client, const char *name, uint32_t timeout_ms,
                           struct cairn_access **out, struct cairn_error *error)
{
    Cairn__Native__DescribeAccessRequest m = CAIRN__NATIVE__DESCRIBE_ACCESS_REQUEST__INIT;
    Acl own = acl_make("", ACL_NOTHING, 0, name, "");

    m.timeout_ms = timeout_ms;
    m.missing = true;
    m.check = &own;
    return collect_missing(client, &m, out, error);
}
