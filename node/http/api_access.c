/* The routes for users and ACLs. The native calls DescribeAccess and AlterAccess authorize and audit them. */
#include <stdlib.h>
#include <string.h>

#include "node/http/api_internal.h"
#include "node/service/access/service_access.h"
#include "node/service/access/service_session.h"
#include "node/service/service_rights.h"
#include "node/service/service_view.h"
#include "proto/auth/acl_text.h"
#include "proto/auth/sasl.h"
#include "proto/auth/scram.h"

#define MECHANISMS 2 /* SCRAM_SHA_256 and SCRAM_SHA_512 */

void api_alter_access(struct api_call *c, AccessItems *remove, AccessItems *put)
{
    Cairn__Native__AlterAccessRequest m = CAIRN__NATIVE__ALTER_ACCESS_REQUEST__INIT;

    m.remove = remove;
    m.put = put;
    m.timeout_ms = API_CHANGE_TIMEOUT_MS;
    api_ask(c, &m);
}

const Cairn__Native__DescribeAccessResponse *api_described(const struct api_call *c)
{
    return c->parts[0].answer;
}

struct access api_access_of(const AccessItems *all)
{
    struct access access = {0};

    for (enum access_table table = 0; table < ACCESS_TABLES; table++) {
        access.tables[table].items = access_items(all, table, &access.tables[table].n);
    }
    return access;
}

json_t *api_access_removed(struct api_call *c)
{
    const Cairn__Native__AlterAccessResponse *response = c->parts[0].answer;

    return response->removed > 0 ? message_json(response)
                                 : api_fail(c, ERR_NOT_FOUND, "no such user, ACL, quota or member of a role");
}

/* ---- users ---- */

/* The role that makes @user an administrator, or "". */
static const char *admin_role_of(const struct access *a, const char *user)
{
    const Admin *admin = access_find_admin(a, user, ACL_EVERY, (struct access_names){"", NULL});

    return admin != NULL ? admin->role : "";
}

/* False: out of memory. */
static bool add_user(Cairn__Native__UserList *list, const struct access *a, const char *name)
{
    Cairn__Native__UserDocument *user = message_add(list, "users");

    if (!api_set_text(user, "name", name)) {
        return false;
    }
    user->scram_sha_256 = access_credential(a, name, SCRAM_SHA_256) != NULL;
    user->scram_sha_512 = access_credential(a, name, SCRAM_SHA_512) != NULL;
    user->admin = access_admin(a, name) != NULL;
    return api_set_text(user, "admin_role", admin_role_of(a, name));
}

bool api_add_admin_roles(void *list, const AccessItems *all)
{
    bool ok = list != NULL;

    for (size_t i = 0; ok && i < all->n_admins && all->admins[i]->role[0] != '\0'; i++) { /* roles sort first */
        ok = api_set_text(list, "admin_roles", all->admins[i]->role);
    }
    return ok;
}

static int by_name(const void *a, const void *b)
{
    return strcmp(((const Cairn__Native__UserDocument *)a)->name, ((const Cairn__Native__UserDocument *)b)->name);
}

/* Adds @name if only a role makes it an administrator, and it has no password. False: out of memory. */
static bool add_role_admin(Cairn__Native__UserList *list, const struct access *a, const char *name)
{
    const char *role = admin_role_of(a, name);
    bool is_listed = list->n_role_admins > 0 && strcmp(list->role_admins[list->n_role_admins - 1]->name, name) == 0;
    bool has_password =
        access_credential(a, name, SCRAM_SHA_256) != NULL || access_credential(a, name, SCRAM_SHA_512) != NULL;

    if (role[0] == '\0' || is_listed || has_password) {
        return true;
    }
    Cairn__Native__RoleAdmin *admin = message_add(list, "role_admins");
    return api_set_text(admin, "name", name) && api_set_text(admin, "admin_role", role);
}

/* Users have a password, or were made administrators by name. */
json_t *api_users(struct api_call *c)
{
    Cairn__Native__UserList *list = message_new(c->route->shown);
    const AccessItems *all = api_described(c)->items;
    const struct access a = api_access_of(all);
    bool ok = api_add_admin_roles(list, all);
    json_t *json = NULL;

    for (size_t i = 0; ok && i < all->n_credentials; i++) {
        ok = add_user(list, &a, all->credentials[i]->user);
    }
    for (size_t i = 0; ok && i < all->n_admins; i++) {
        ok = all->admins[i]->role[0] != '\0' || add_user(list, &a, all->admins[i]->user);
    }
    for (size_t i = 0; ok && i < all->n_members; i++) { /* they are sorted by user */
        ok = add_role_admin(list, &a, all->members[i]->user);
    }
    if (ok) {
        message_sort(list, "users", by_name, true);
        json = message_json(api_page(c, list, "users"));
    }
    message_free(list);
    return json;
}

/* @verifiers NULL: the password stays. */
static void put_user(struct api_call *c, struct scram_verifier *verifiers)
{
    const Cairn__Native__UserChange *m = c->request;
    AccessItems remove = CAIRN__NATIVE__ACCESS_ITEMS__INIT;
    AccessItems put = CAIRN__NATIVE__ACCESS_ITEMS__INIT;
    Admin admin = CAIRN__NATIVE__ADMIN__INIT;
    Admin *admins = &admin;
    Credential credentials[MECHANISMS];
    Credential *pointers[MECHANISMS];

    for (size_t i = 0; verifiers != NULL && i < MECHANISMS; i++) {
        credentials[i] = scram_to_credential(m->name, &verifiers[i]);
        pointers[put.n_credentials++] = &credentials[i];
    }
    put.credentials = pointers;
    admin.user = m->name;
    put.admins = remove.admins = &admins;
    put.n_admins = m->admin ? 1 : 0;
    remove.n_admins = !m->admin && api_is_given(c, "admin") ? 1 : 0;
    api_alter_access(c, &remove, &put);
}

/* Hashing a password takes milliseconds, so a worker does it. */
struct hashing {
    struct env_work work;
    struct api_call *call;
    const char *password;
    struct scram_verifier verifiers[MECHANISMS];
    int error;
};

static void hash_password(struct env_work *work)
{
    struct hashing *h = container_of(work, struct hashing, work);

    for (size_t i = 0; h->error == 0 && i < MECHANISMS; i++) {
        h->error = scram_derive(&h->verifiers[i], h->password, NULL);
    }
}

static void password_hashed(struct env_work *work)
{
    struct hashing *h = container_of(work, struct hashing, work);
    struct api_call *c = h->call;

    c->error = h->error;
    if (c->error == 0) {
        put_user(c, h->verifiers);
    }
    explicit_bzero(h, sizeof *h);
    free(h);
    api_release(c);
}

static void begin_hashing(struct api_call *c, const char *password)
{
    struct hashing *h = malloc(sizeof *h);

    if (h == NULL) {
        c->error = ERR_NOMEM;
        return;
    }
    *h = (struct hashing){.work = {.run = hash_password, .done = password_hashed}, .call = c, .password = password};
    for (size_t i = 0; h->error == 0 && i < MECHANISMS; i++) {
        uint8_t salt[SCRAM_RANDOM_SIZE];

        h->error = service_random(c->service, salt, sizeof salt);
        scram_verifier_init(&h->verifiers[i], i == 0 ? SCRAM_SHA_256 : SCRAM_SHA_512, salt);
    }
    c->pending++;
    env_work(service_env(c->service), ENV_QUEUE_POOL, &h->work);
}

void api_ask_put_user(struct api_call *c)
{
    const Cairn__Native__UserChange *m = c->request;

    if (!api_is_given(c, "password") && !api_is_given(c, "admin")) {
        api_fail(c, ERR_INVALID, "give \"password\", \"admin\" or both");
    } else if (!api_is_given(c, "password")) {
        put_user(c, NULL);
    } else if (m->password[0] == '\0' || strlen(m->password) >= SASL_PASSWORD_SIZE) {
        api_fail(c, ERR_INVALID, "a password must have 1 to %d bytes", SASL_PASSWORD_SIZE - 1);
    } else {
        /* AlterAccess checks this too, but only after a worker has spent its time. */
        c->error = service_authorize_as(c->service, c->ctx, ACL_ALTER, ACL_CLUSTER, ACL_CLUSTER_NAME);
        if (c->error == 0) {
            begin_hashing(c, m->password);
        }
    }
}

/* As in "cairn user delete", deny ACLs stay, because a certificate or a token can have the same name. */
void api_ask_delete_user(struct api_call *c)
{
    const struct access_list *acls = &service_access_state(c->service)->tables[ACCESS_ACLS];
    char *name = ((Cairn__Native__UserChange *)c->request)->name;
    AccessItems remove = CAIRN__NATIVE__ACCESS_ITEMS__INIT;
    Credential sha_256 = CAIRN__NATIVE__CREDENTIAL__INIT;
    Credential sha_512 = CAIRN__NATIVE__CREDENTIAL__INIT;
    Credential *credentials[MECHANISMS] = {&sha_256, &sha_512};
    Admin admin = CAIRN__NATIVE__ADMIN__INIT;
    Admin *admins = &admin;

    remove.acls = (Acl **)calloc(acls->n + 1, sizeof(void *));
    if (remove.acls == NULL) {
        c->error = ERR_NOMEM;
        return;
    }
    for (size_t i = 0; i < acls->n; i++) {
        Acl *acl = (Acl *)acls->items[i];

        if (!acl->deny && acl->role[0] == '\0' && strcmp(acl->user, name) == 0) {
            remove.acls[remove.n_acls++] = acl;
        }
    }
    sha_256.user = sha_512.user = admin.user = name;
    sha_256.mechanism = SCRAM_SHA_256;
    sha_512.mechanism = SCRAM_SHA_512;
    remove.credentials = credentials;
    remove.n_credentials = MECHANISMS;
    remove.admins = &admins;
    remove.n_admins = 1;
    api_alter_access(c, &remove, NULL);
    free((void *)remove.acls);
}

/* ---- ACLs ---- */

bool api_describe_acl(Cairn__Native__AclDocument *out, const Acl *acl)
{
    if (out == NULL) {
        return false;
    }
    out->prefixed = acl->prefixed;
    return api_set_text(out, "user", acl->user) && api_set_text(out, "permission", acl->deny ? "deny" : "allow") &&
           api_set_text(out, "operation", acl_operation_name(acl->operation)) &&
           api_set_text(out, "resource", acl_resource_name(acl->resource)) && api_set_text(out, "name", acl->name) &&
           api_set_text(out, "host", acl->host) && api_set_text(out, "role", acl->role);
}

json_t *api_acls(struct api_call *c)
{
    Cairn__Native__AclList *list = message_new(c->route->shown);
    const AccessItems *all = api_described(c)->items;
    bool ok = list != NULL && api_set_text(list, "not_enforced", api_described(c)->not_enforced);
    json_t *json;

    for (size_t i = 0; ok && i < all->n_acls; i++) {
        ok = api_describe_acl(message_add(list, "acls"), all->acls[i]);
    }
    json = ok ? message_json(api_page(c, list, "acls")) : NULL;
    if (c->page.limit == 0) { /* the whole list equals the JSON of "cairn acl list", which has no warnings */
        json_object_del(json, "not_enforced");
    }
    message_free(list);
    return json;
}

/* @out borrows the strings of @m. */
static bool read_acl(struct api_call *c, const Cairn__Native__AclDocument *m, Acl *out)
{
    uint32_t operation = access_number_of(acl_operation_name, m->operation);
    uint32_t resource = access_number_of(acl_resource_name, m->resource);

    if (strcmp(m->permission, "allow") != 0 && strcmp(m->permission, "deny") != 0) {
        api_fail(c, ERR_INVALID, "\"permission\" must be \"allow\" or \"deny\"");
    } else if (resource == 0) {
        api_fail(c, ERR_INVALID, "\"resource\" must be topic, group, transactional-id, subject or cluster");
    } else if (operation == 0) {
        api_fail(c, ERR_INVALID, "unknown operation \"%.40s\"", m->operation);
    } else {
        *out = acl_make(m->user, operation, resource, resource == ACL_CLUSTER ? ACL_CLUSTER_NAME : m->name,
                        m->host[0] != '\0' ? m->host : ACL_EVERY);
        out->role = m->role;
        out->prefixed = m->prefixed;
        out->deny = strcmp(m->permission, "deny") == 0;
    }
    return c->error == 0;
}

static bool has_pattern(const char *name)
{
    return strchr(name, '*') != NULL && strcmp(name, ACL_EVERY) != 0;
}

void api_check_principal(struct api_call *c, const char *user, const char *role)
{
    if (strncmp(user, "User:", strlen("User:")) == 0 || (has_pattern(user) && user[strlen(user) - 1] == '*')) {
        api_fail(c, ERR_INVALID, "give the user's full name without \"User:\", or * for all users");
    } else if (strncmp(role, ACL_ROLE_PREFIX, strlen(ACL_ROLE_PREFIX)) == 0 ||
               (has_pattern(role) && role[strlen(role) - 1] == '*')) {
        api_fail(c, ERR_INVALID, "give the role's full name without \"" ACL_ROLE_PREFIX "\"");
    }
}

/* Like "cairn acl allow", it rejects an ACL that would be stored but never match what its author means. */
static void check_new_acl(struct api_call *c, const Acl *acl)
{
    if (acl->operation != ACL_ALL && (acl_operations_of(acl->resource) >> acl->operation & 1) == 0) {
        api_fail(c, ERR_INVALID, "a %s has no operation \"%s\"", acl_resource_name(acl->resource),
                 acl_operation_name(acl->operation));
    } else if (acl_has_plain_star(acl->name, acl->prefixed)) {
        api_fail(c, ERR_INVALID, "a * inside a resource name is not a wildcard: use a prefixed ACL");
    } else {
        api_check_principal(c, acl->user, acl->role);
    }
}

static void add_acls(struct api_call *c, Cairn__Native__AclDocument *const *documents, size_t n)
{
    AccessItems put = CAIRN__NATIVE__ACCESS_ITEMS__INIT;
    Acl *acls = calloc(n, sizeof *acls);

    put.acls = (Acl **)calloc(n, sizeof(void *));
    c->error = acls == NULL || put.acls == NULL ? ERR_NOMEM : 0;
    for (size_t i = 0; c->error == 0 && i < n && read_acl(c, documents[i], &acls[i]); i++) {
        check_new_acl(c, &acls[i]);
        put.acls[put.n_acls++] = &acls[i];
    }
    if (c->error == 0) {
        api_alter_access(c, NULL, &put);
    }
    free((void *)put.acls);
    free(acls);
}

void api_ask_add_acl(struct api_call *c)
{
    Cairn__Native__AclDocument *document = c->request;

    add_acls(c, &document, 1);
}

void api_ask_add_acls(struct api_call *c)
{
    const Cairn__Native__AclList *m = c->request;

    if (m->n_acls == 0) {
        api_fail(c, ERR_INVALID, "\"acls\" must have at least one ACL");
    } else {
        add_acls(c, m->acls, m->n_acls);
    }
}

void api_ask_delete_acl(struct api_call *c)
{
    AccessItems remove = CAIRN__NATIVE__ACCESS_ITEMS__INIT;
    Acl acl;
    Acl *acls = &acl;

    if (read_acl(c, c->request, &acl)) {
        remove.acls = &acls;
        remove.n_acls = 1;
        api_alter_access(c, &remove, NULL);
    }
}
