/* The rights that calls on this node have lacked, for `cairn acl missing`. They are kept in memory only. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/service/service_guard.h"
#include "proto/auth/host.h"

struct missing {
    Acl asked; /* points into this struct */
    struct access_names names; /* the roles are those of the last such call */
    uint64_t count;
    bool is_told; /* to its user, since the last such call */
    UT_hash_handle hh;
    char host[HOST_SIZE]; /* of the last such call */
    char key[];           /* operation, resource, user, NUL, name, NUL, alias, NUL */
};

static void forget(struct service_guard *g, struct missing *m)
{
    HASH_DEL(g->missing, m);
    role_list_release(m->names.roles);
    free(m);
}

static struct missing *add(struct service_guard *g, const Acl *asked, const char *key, size_t size)
{
    struct missing *m = calloc(1, sizeof *m + size);

    if (m == NULL) {
        return NULL;
    }
    if (HASH_COUNT(g->missing) == SERVICE_MISSING_MAX) {
        forget(g, g->missing); /* the oldest */
        g->missing_incomplete = true;
    }
    memcpy(m->key, key, size);
    m->asked = acl_make(m->key + 2, asked->operation, asked->resource, m->key + strlen(m->key) + 1, m->host);
    m->names.alias = m->asked.name + strlen(m->asked.name) + 1;
    HASH_ADD_KEYPTR(hh, g->missing, m->key, size, m);
    if (m->hh.tbl == NULL) {
        free(m);
        return NULL;
    }
    return m;
}

void missing_note(struct service *s, const Acl *asked, struct access_names names)
{
    char key[2 + 2 * ACCESS_PRINCIPAL_SIZE + ACL_NAME_MAX + 1];
    size_t size = 1 + (size_t)snprintf(key, sizeof key, "%c%c%s%c%.*s%c%s", (int)asked->operation,
                                       (int)asked->resource, asked->user, 0, ACL_NAME_MAX, asked->name, 0, names.alias);
    struct missing *m;

    HASH_FIND(hh, s->guard->missing, key, size, m);
    m = m != NULL ? m : add(s->guard, asked, key, size);
    if (m != NULL) {
        role_list_release(m->names.roles);
        m->names.roles = role_list_ref(names.roles);
        m->count++;
        m->is_told = false;
        host_of(asked->host, m->host);
    }
}

static bool is_denied(const struct service *s, const struct missing *m)
{
    return access_decide(service_access_state(s), &m->asked, m->names) != NULL;
}

/* What a rule denies is meant to fail. */
bool missing_for(const struct service *s, const char *user)
{
    for (const struct missing *m = s->guard->missing; m != NULL; m = m->hh.next) {
        if (strcmp(m->asked.user, user) == 0 && !guard_allows(s, &m->asked, m->names) && !is_denied(s, m)) {
            return true;
        }
    }
    return false;
}

bool service_missing(struct service *s, void (*each)(void *data, Acl *asked, uint64_t count), void *data)
{
    struct missing *m;
    struct missing *next;

    HASH_ITER (hh, s->guard->missing, m, next) {
        if (guard_allows(s, &m->asked, m->names)) {
            forget(s->guard, m);
        } else {
            m->asked.deny = is_denied(s, m);
            each(data, &m->asked, m->count);
        }
    }
    return !s->guard->missing_incomplete;
}

void missing_tell_user(struct service *s, const char *user, const char *name,
                       void (*each)(void *data, Acl *asked, uint64_t count), void *data)
{
    for (struct missing *m = s->guard->missing; m != NULL; m = m->hh.next) {
        if (m->is_told || strcmp(m->asked.user, user) != 0 || strcmp(m->asked.name, name) != 0) {
            continue;
        }
        m->is_told = true;
        /* Write on a topic includes it, and that is listed under the topic's name. */
        if (m->asked.operation != ACL_IDEMPOTENT_WRITE && !guard_allows(s, &m->asked, m->names)) {
            m->asked.deny = is_denied(s, m);
            each(data, &m->asked, m->count);
        }
    }
}

void missing_free(struct service_guard *g)
{
    while (g->missing != NULL) {
        forget(g, g->missing);
    }
}
